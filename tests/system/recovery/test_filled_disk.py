"""A node that fills its own disk can apply all that it has acknowledged."""
import json
import pathlib
import shutil

import pytest

from support.disks import small_disk
from support.harness import Server, noise, wait_for, wait_live
from support.kafka import batch, produce
from support.kafka_port import KafkaServer

PATIENCE = 120
TABLE = ["CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT)"]
STREAM = "CREATE STREAM t (k INTEGER, a TEXT)"


def view(name, windows="TUMBLE(t, 30d)"):
    return (f"CREATE MATERIALIZED VIEW {name} AS SELECT window_start, k, first(a) AS one, last(a) AS other "
            f"FROM {windows} GROUP BY window_start, k")


def send_until_refused(server, text, sizes):
    """Sends requests of each of these numbers of rows until one is refused. Returns how many rows were accepted."""
    sent = 0
    for rows in sizes:
        while True:
            status, answer = server.post("t", "\n".join(f'{{"k":{k},"a":"{text}"}}' for k in range(sent, sent + rows)))
            if status != 200:
                break
            assert answer["accepted"] == rows, answer
            sent += rows
        assert (status, answer["code"]) == (503, "disk_full"), answer
    return sent


def fills(disk, statements, text, sizes, counted, drop):
    """`counted` names a table or view with a row for each key."""
    def shows_all():
        status, _, answer = server.sql_answer(f"SELECT count(DISTINCT k) FROM {counted}", timeout_ms=60_000)
        return status == 200 and json.loads(answer)["rows"] == [[sent]]

    with small_disk(disk) as point, Server(data=point) as server:
        for statement in statements:
            server.sql(statement)
        for name, in server.sql("SELECT name FROM sys.views"):
            wait_live(server, name)
        sent = send_until_refused(server, text, sizes)
        assert sent >= sizes[0]
        wait_for(shows_all, "all acknowledged rows", PATIENCE)
        server.kill()
        server.start()
        wait_for(shows_all, "all rows after a restart", PATIENCE)
        server.sql(drop, timeout_ms=60_000)
        wait_for(lambda: server.request("GET", "/readyz")[0] == 200, "a ready node", PATIENCE)
        wait_for(lambda: server.post("other", '{"a": 1}')[0] == 200, "an accepted event", PATIENCE)


@pytest.mark.costly
def test_filled_disk_table_of_wide_rows_in_large_requests():
    fills("440m", TABLE, "x" * 6000, [7000, 500], "t", "DROP TABLE t")


def test_filled_disk_table_of_rows_that_overflow_a_page():
    fills("260m", TABLE, noise(1100), [8000, 200], "t", "DROP TABLE t")


@pytest.mark.costly
def test_filled_disk_views_of_wide_rows():
    fills("420m", [STREAM] + [view(f"v{n}") for n in range(4)], "x" * 3000, [2000, 100], "v3", "DROP STREAM t CASCADE")


def test_filled_disk_view_that_multiplies_small_requests():
    fills("320m", [STREAM, view("v", "HOP(t, 20d, 1d)")], "x" * 3000, [20], "v", "DROP VIEW v")


@pytest.mark.costly
def test_filled_disk_derived_streams_and_their_readers():
    derived = [STREAM, "CREATE STREAM d AS SELECT k, a FROM t", "CREATE STREAM e AS SELECT k, a FROM d",
               view("v", "TUMBLE(e, 30d)")]
    fills("360m", derived, noise(20_000), [500, 20], "v", "DROP STREAM t CASCADE")


@pytest.mark.slow
def test_filled_disk_table_in_the_largest_requests():
    fills("700m", TABLE, noise(64_000), [1040, 50], "t", "DROP TABLE t")


@pytest.mark.slow
def test_filled_disk_narrow_rows():
    counted = TABLE + ["CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k"]
    fills("260m", counted, "x", [80_000, 10_000], "v", "DROP TABLE t CASCADE")


def keyed_events(count, key_bytes):
    return "\n".join(f'{{"k":{k},"a":"{k:0{key_bytes}}"}}' for k in range(count))


def is_ready(server):
    return server.request("GET", "/readyz")[0] == 200


def test_filled_disk_takes_a_large_request_whose_views_read_little_of_it():
    with small_disk("400m") as point, Server(data=point) as server:
        server.sql(STREAM)
        for n in range(3):
            server.sql(f"CREATE MATERIALIZED VIEW v{n} AS SELECT k % 10 AS digit, count(*) AS n FROM t GROUP BY 1")
            wait_live(server, f"v{n}")
        events = keyed_events(10_000, 3000)
        assert server.post("t", events)[0] == 200
        wait_for(lambda: server.sql("SELECT sum(n) FROM v2") == [[10_000]], "all events")
        server.sql("CREATE MATERIALIZED VIEW wide AS SELECT a, count(*) AS n FROM t GROUP BY a FROM NOW")
        wait_live(server, "wide")
        status, answer = server.post("t", events)
        assert (status, answer["code"]) == (503, "disk_full"), answer


def test_filled_disk_counts_only_the_members_that_views_and_joins_read():
    with small_disk("250m") as point, KafkaServer(data=point) as server:
        server.sql("CREATE TABLE names (k INTEGER PRIMARY KEY, name TEXT)")
        assert server.post("t", '{"k": 0}')[0] == 200
        for n in range(40):
            joined = "LEFT JOIN names ON names.k = t.k" if n % 2 else ""
            server.sql(f"CREATE MATERIALIZED VIEW v{n} AS SELECT t.k % 10 AS digit, count(*) AS n "
                       f"FROM t {joined} GROUP BY 1")
            wait_live(server, f"v{n}")
        events = keyed_events(100, 9000)
        assert server.post("t", events)[0] == 200
        assert produce(server.kafka, "t", batch([(None, line.encode()) for line in events.split()]))[0] == 0
        wait_for(lambda: server.sql("SELECT sum(n) FROM v0") == [[201]], "all events")


@pytest.mark.costly
def test_filled_disk_refuses_a_new_type_for_which_the_table_is_too_large():
    with small_disk("700m") as point, Server(data=point) as server:
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER, a TEXT)")
        for part in range(12):
            assert server.post("t", keyed_events(10_000, 900).replace('"k":', f'"n":1,"k":{part + 1}0000'))[0] == 200
        wait_for(lambda: server.sql("SELECT count(*) FROM t") == [[120_000]], "all rows")
        wait_for(lambda: server.sql("SELECT bytes FROM sys.views")[0][0] > 100 << 20, "the table's size")
        server.stop()
        server.start()
        ballast = pathlib.Path(point, "ballast")
        ballast.write_bytes(bytes(shutil.disk_usage(point).free - (110 << 20)))
        alter = "ALTER TABLE t ALTER COLUMN n TYPE TEXT"
        status, _, answer = server.sql_answer(alter)
        assert status == 503 and b"rewrites all rows of t" in answer, answer
        assert is_ready(server)
        ballast.write_bytes(bytes(ballast.stat().st_size - (145 << 20)))
        server.sql(alter, timeout_ms=60_000)
        wait_for(lambda: server.sql("SELECT count(*) FROM t WHERE typeof(n) = 'text'") == [[120_000]], "the new type")
        wait_for(lambda: is_ready(server), "a ready node")


def test_filled_disk_view_that_multiplies_one_request_can_be_dropped():
    with small_disk("250m") as point, Server(data=point) as server:
        server.sql(STREAM)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, a, count(*) AS n "
                   "FROM HOP(t, 60m, 1m) GROUP BY 1, 2")
        wait_live(server, "v")
        assert server.post("t", keyed_events(1000, 900))[0] == 200
        wait_for(lambda: not is_ready(server), "a full disk")
        server.sql("DROP VIEW v")
        wait_for(lambda: is_ready(server), "a ready node")
        assert server.sql("SELECT count(*) FROM t") == [[1000]]


@pytest.mark.costly
def test_filled_disk_build_leaves_room_for_its_drop():
    with small_disk("250m") as point, Server(data=point) as server:
        server.sql(STREAM)
        for part in range(6):
            assert server.post("t", keyed_events(10_000, 900 + part))[0] == 200
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT a, count(*) AS n FROM t GROUP BY a")
        wait_for(lambda: not is_ready(server), "a full disk")
        server.kill()
        server.start()
        server.sql("DROP VIEW v")
        wait_for(lambda: is_ready(server), "a ready node")
        assert server.sql("SELECT count(*) FROM t") == [[60_000]]
