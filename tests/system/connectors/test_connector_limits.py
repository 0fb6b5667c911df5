"""The manual's limits of sinks, sources and the archive, each just below it and far beyond it."""
import contextlib
import glob
import json
import os
import pathlib
import shutil
import socket
import struct
import threading
from typing import Any

import pytest

from support import mirrors
from support.archives import Vault
from support.caps import capped
from support.connectors import put_file, state_of, stops
from support.databases import LogicalPostgres
from support.disks import small_disk
from support.file_formats import parquet_of_zeros
from support.harness import PATIENCE, Server, noise, preloaded, wait_for, wait_live
from support.kafka import TOPIC
from support.kafka_port import KafkaServer, Wire
from support.mysql import MariaDb, in_turn
from support.networks import Listener
from support.released import CLOCK_SOURCE
from support.services import Service
from support.sinks import has_written, iceberg_summaries
from support.statements import refusal
from support.targets import Folder, becomes, settings

pytestmark = pytest.mark.capped
MIB = 1 << 20
# A ten thousandth of each: 10 remembered files, 20 compared ones with 800 records each, and 100 in a verification.
FEW_FILES = {"WEIR_TEST_FILE_LIMITS": "1"}


def with_folder(files: Folder) -> Server:
    return Server(env=settings(None, out=files.url) | FEW_FILES)


# limit: Connectors: files that a source remembers
@pytest.mark.costly
def test_limit_of_the_files_that_a_source_remembers() -> None:
    with Folder() as files, with_folder(files) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        for n in range(10):
            put_file(f"{files.path}/{n}.ndjson", b"{}\n")
        server.sql("CREATE SOURCE a FROM out('*.ndjson') INTO s")
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[10]], "the files")
        becomes(lambda: state_of(server, "a", table="sources"), ["running", None], "the source")
        for n in range(10, 100):
            put_file(f"{files.path}/{n}.ndjson", b"{}\n")
        assert "100,000 files that are still there" in stops(server, "a", "sources")


# limit: Sending: such a file in `weir produce`
@pytest.mark.costly
def test_limit_of_what_a_file_unpacks_to(monkeypatch: pytest.MonkeyPatch) -> None:
    """With a ten thousandth of the 1 GiB, the factor decides. A row has about 1,000 bytes, so each byte allows one."""
    size = len(parquet_of_zeros(1, 1, 3000, "c" * 1000))
    below, named = size * 98 // 100, "1 GiB and 1,000 times its size"
    monkeypatch.setenv(*FEW_FILES, "1")
    with Folder() as files, with_folder(files) as server, capped(server):
        for name, rows in ("below", below), ("beyond", 50 * size):
            path = f"{files.path}/{name}.parquet"
            put_file(path, parquet_of_zeros(1, 1, rows, "c" * 1000))
            for stream in "sent", "loaded":
                server.sql(f"CREATE STREAM {stream}_{name} (n INTEGER) PARTITIONS 1")
            server.sql(f"CREATE SOURCE {name} FROM out('{name}.*') INTO loaded_{name} FORMAT PARQUET")
            done = server.cli("produce", f"sent_{name}", path)
            assert (done.returncode != 0, named in done.stderr.decode()) == (name == "beyond",) * 2, done.stderr
        for stream in "sent", "loaded":
            becomes(lambda one=stream: server.sql(f"SELECT count(*) FROM {one}_below"), [[below]], "all rows")
        wait_for(lambda: named in str(server.sql("SELECT * FROM sys.source_errors WHERE source = 'beyond'")), named)
        becomes(lambda: server.sql_answer("SELECT 1 FROM loaded_beyond")[1].get("weir-health"), "incomplete", "health")
        assert state_of(server, "below", table="sources") == ["running", None]


# limit: Sending: such a file in `weir produce`
@pytest.mark.slow
def test_limit_of_what_a_small_file_unpacks_to_in_a_source() -> None:
    """Each row has about 1,000 bytes, and the factor alone would allow neither file."""
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        for name, page_mib in ("below", 4), ("beyond", 40):
            put_file(f"{files.path}/{name}.parquet", parquet_of_zeros(1, page_mib, page_mib * 250_000, "c" * 1000))
            server.sql(f"CREATE STREAM {name} (n INTEGER) PARTITIONS 1")
            server.sql(f"CREATE SOURCE {name}_file FROM out('{name}.*') INTO {name} FORMAT PARQUET")
        becomes(lambda: server.sql("SELECT count(*) FROM below"), [[1_000_000]], "all rows")
        errors = "SELECT source, error LIKE '%1 GiB and 1,000 times its size%' FROM sys.source_errors"
        becomes(lambda: server.sql(errors), [["beyond_file", True]], "the refusal")


def write_files(server: Server, first: int, end: int) -> None:
    """Each event goes into a folder of its own."""
    assert server.post("s", "".join(f'{{"n":{n}}}\n' for n in range(first, end)))[0] == 200
    has_written(server, "k", end)


# limit: Connectors: files in a lossless sink's verification
@pytest.mark.costly
def test_limit_of_the_files_in_a_verification() -> None:
    with Folder() as files, with_folder(files) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        server.sql("CREATE SINK k FROM s INTO out('k') FORMAT PARQUET PARTITION BY (n) EVERY 100ms LOSSLESS")
        write_files(server, 0, 100)
        assert server.cli("sink", "verify", "k").returncode == 0
        write_files(server, 100, 300)
        done = server.cli("sink", "verify", "k")
        assert done.returncode != 0 and b"more than 1,000,000 files" in done.stdout + done.stderr, done


# limit: Connectors: files that a source of RECORDS compares
@pytest.mark.costly
def test_limits_of_the_files_that_a_source_of_records_compares() -> None:
    def load(name: str, ranges: list[tuple[int, int]]) -> str:
        os.mkdir(f"{files.path}/{name}")
        for first, end in ranges:
            put_file(f"{files.path}/{name}/{stem}-{first}-{end}.ndjson", b"".join(lines[first:end]))
        server.sql(f"CREATE STREAM {name} (n INTEGER) PARTITIONS 1")
        server.sql(f"CREATE SOURCE {name} FROM out('{name}/*') INTO {name} FORMAT RECORDS")
        return f"SELECT count(*), (SELECT max(error) FROM sys.source_errors WHERE source = '{name}') FROM {name}"
    with Folder() as files, with_folder(files) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        assert server.post("s", "".join(f'{{"n":{n}}}\n' for n in range(4000)))[0] == 200
        server.sql("CREATE SINK k FROM s INTO out('k') FORMAT RECORDS EVERY 100ms")
        has_written(server, "k", 4000)
        paths = sorted(glob.glob(f"{files.path}/k/**/*.ndjson", recursive=True))
        stem = os.path.basename(paths[0]).rsplit("-", 2)[0]
        lines = [line for path in paths for line in open(path, "rb")]
        below = load("below", [(0, 400), (0, 800)])
        becomes(lambda: server.sql(below)[0][0], 800, "each record once")
        for name, ranges, words in [("long", [(0, 400), (0, 4000)], "too many records to compare"),
                                    ("many", [(n, n + 1) for n in range(60)], "more than 200,000 files match")]:
            query = load(name, ranges)
            wait_for(lambda: words in str(server.sql(query) + state_of(server, name, "warning", "sources")), words)


# limit: Connectors: `sys.sink_errors`
@pytest.mark.costly
def test_limit_of_a_connectors_errors() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (text TEXT) PARTITIONS 1")
        server.sql("CREATE SINK k FROM s INTO out('k') PARTITION BY (text) EVERY 100ms")
        for more, total in (100, 100), (900, 1000):
            assert server.post("s", f'{{"text":"{"x" * 1000}"}}\n{{"text":"fits"}}\n' * more)[0] == 200
            becomes(lambda: server.sql("SELECT refused, (SELECT count(*) FROM sys.sink_errors) FROM sys.sinks"),
                    [[total, 100]], "the refusals")


# limit: Connectors: `sys.sink_errors`
@pytest.mark.costly
def test_limit_of_a_sources_errors() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server, capped(server):
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SOURCE a FROM out('*') INTO s FORMAT PARQUET")
        for first, end in (0, 100), (100, 300):
            for n in range(first, end):
                put_file(f"{files.path}/{n}.parquet", b"no Parquet")
            becomes(lambda: server.sql("SELECT errors, (SELECT count(*) FROM sys.source_errors) FROM sys.sources"),
                    [[end, 100]], "the errors")


# limit: Connectors: a line of such a file
@pytest.mark.costly
def test_limit_of_a_line_of_a_followed_file() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server, capped(server):
        server.sql("CREATE STREAM s (text TEXT) PARTITIONS 1")
        put_file(f"{files.path}/a.log", b"".join(b'{"text":"%s"}\n' % (b"x" * n) for n in (8 * MIB - 12, 80 * MIB, 1)))
        server.sql("CREATE SOURCE a FROM out('*.log') INTO s FORMAT NDJSON FOLLOW")
        becomes(lambda: server.sql("SELECT length(text) FROM s ORDER BY _offset"), [[8 * MIB - 12], [1]], "the lines")
        wait_for(lambda: "longer than 8 MiB" in str(server.sql("SELECT error FROM sys.source_errors")), "the report")


# limit: Connectors: rows that all sinks of a node hold
@pytest.mark.slow
def test_limit_of_the_rows_that_all_sinks_hold() -> None:
    """A quarter of the memory is 128 MiB, and each sink has 24 MB to write."""
    def create(names: str) -> None:
        for name in names:
            server.sql(f"CREATE SINK {name} FROM s INTO out('{name}') FORMAT NDJSON EVERY 1h")

    def written() -> list[str]:
        return glob.glob(files.path + "/**/*.ndjson", recursive=True)
    with Folder() as files, Server(env=settings(None, out=files.url)) as server, capped(server):
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        for n in range(24):
            assert server.post("s", (json.dumps({"text": noise(100_000, n)}) + "\n") * 10)[0] == 200
        create("abcd")
        wait_for(lambda: server.metric("weir_sinks_memory_bytes") > 90_000_000, "the rows in memory")
        assert not written()
        create("efghijkl")
        wait_for(written, "a file before EVERY is over")
        wait_for(lambda: server.metric("weir_sinks_memory_bytes") <= 128 * MIB, "the sinks to keep their budget")


# limit: Connectors: a row for Kafka
@pytest.mark.costly
def test_limit_of_a_row_for_kafka() -> None:
    with KafkaServer() as other, Server(env=settings(None, kafka="kafka://" + other.kafka)) as server, capped(server):
        other.sql("CREATE STREAM t " + TOPIC.format(1) + " WITH ('max.message.bytes' = '100000')")
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        for size in 99_000, 5_000_000:
            assert server.post("s", json.dumps({"text": noise(size)}))[0] == 200
        server.sql("CREATE SINK k FROM s INTO kafka('t')")
        becomes(lambda: state_of(server, "k", "written, refused"), [1, 1], "both rows")
        assert other.sql("SELECT length(_value) FROM t") == [[99_012]]
        wait_for(lambda: server.sql("SELECT error FROM sys.sink_errors"), "the error")
        assert "max.message.bytes" in server.sql("SELECT error FROM sys.sink_errors")[0][0]


# limit: Connectors: changed keys that wait
@pytest.mark.slow
def test_limit_of_the_changed_keys_that_wait_for_a_sink() -> None:
    def keys(first: int, end: int) -> str:
        return "".join(json.dumps({"k": f"{n:06}" + "x" * 20_000}) + "\n" for n in range(first, end))

    def written(key: int) -> int:
        return sum(request.body.count(b'"k":"%06dx' % key) for request in target.requests)
    may_answer = threading.Event()
    may_answer.set()
    with Service(lambda _: may_answer.wait(PATIENCE) and {}) as target, Server(
            env=settings(None, out=target.url)) as server:
        server.sql("CREATE STREAM s (k TEXT)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM s GROUP BY k")
        wait_live(server, "v")
        server.post("s", keys(0, 1))
        server.sql("CREATE SINK k FROM v INTO out")
        wait_for(lambda: written(0), "the first row")
        first = 1
        for count, repeats in (700, False), (1400, True):
            may_answer.clear()
            target.requests.clear()
            server.post("s", keys(first, first + 1))
            wait_for(lambda: target.requests, "a request that hangs")
            for part in range(first + 1, first + 1 + count, 50):
                assert server.post("s", keys(part, part + 50))[0] == 200
                server.sql("SELECT 1 FROM v LIMIT 1")  # one row commit for each part
            first += count + 1
            may_answer.set()
            wait_for(lambda: written(first - 1), "the last row")
            assert bool(written(0)) == repeats


def answer_as_mongodb(client: socket.socket, *_: Any) -> None:
    """Says that each command has succeeded, for one document."""
    members = {"ok": 1, "n": 1, "maxWireVersion": 8, "minWireVersion": 0}
    body = b"".join(b"\x10" + name.encode() + b"\0" + struct.pack("<i", value) for name, value in members.items())
    body += b"\x08ismaster\0\1"
    document = struct.pack("<i", len(body) + 5) + body + b"\0"
    with client.makefile("rb") as commands:
        while head := commands.read(16):
            size, request_id, _, operation = struct.unpack("<iiii", head)
            commands.read(size - 16)
            is_message = operation == 2013
            reply = (bytes(5) if is_message else struct.pack("<iqii", 0, 0, 0, 1)) + document
            client.sendall(struct.pack("<iiii", 16 + len(reply), 1, request_id, 2013 if is_message else 1) + reply)


# limit: Connectors: a row for MongoDB
@pytest.mark.costly
def test_limit_of_a_row_for_mongodb() -> None:
    """An element of an array takes two bytes as JSON, and up to 17 as BSON."""
    with Listener(answer_as_mongodb) as mongo, Server(
            env=settings(None, mongo=f"mongodb://{mongo.address}/shop")) as server:
        server.sql("CREATE STREAM s (k INTEGER) PARTITIONS 1")
        server.sql("CREATE SINK k FROM s INTO mongo('s')")
        assert server.post("s", json.dumps({"list": [1] * 990_000}))[0] == 200
        has_written(server, "k", 1)
        assert server.post("s", json.dumps({"list": [1] * 3_000_000}))[0] == 200
        wait_for(lambda: "at most 16 MB" in str(state_of(server, "k") + server.sql("SELECT * FROM sys.sink_errors")),
                 "the refusal")


def large_rows(t: Any) -> None:
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v text, n int);"
            "INSERT INTO @ VALUES (1, repeat('x', 9990000), 1), (2, repeat('x', 25000000), 2)")
    t.begin("ON ERROR CONTINUE")
    becomes(lambda: t.here("SELECT id, length(v), n FROM @ ORDER BY id"), [[1, 9_990_000, 1], [2, None, 2]],
            "the mirror")
    errors = "SELECT error FROM sys.source_errors WHERE source = '@'"
    wait_for(lambda: t.here(errors), "the error")
    assert "10000000 bytes" in t.here(errors)[0][0], t.here(errors)


def large_changes(t: Any) -> None:
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v text);"
            "INSERT INTO @ VALUES (1, repeat('x', 9990000)), (2, repeat('x', 33000000))")
    t.here("CREATE STREAM @ " + mirrors.CHANGES)
    t.begin()
    becomes(lambda: t.here("SELECT after ->> 'id' FROM @ UNION ALL SELECT reason FROM @_dead_letters"),
            [[1], ["too_large"]], "the changes")
    t.there("INSERT INTO @ VALUES (3, repeat('x', 50000000))")
    t.is_in("stopped", "more than 32 MiB")


# limit: Connectors: a row of a database for a mirror
# limit: Connectors: such a row for a stream
@pytest.mark.costly
def test_limits_of_a_row_of_a_database() -> None:
    mirrors.side_by_side(large_rows, large_changes)


@pytest.mark.costly
@pytest.mark.hurried
def test_the_changes_of_a_mirror_stay_for_a_week(tmp_path: pathlib.Path) -> None:
    """The server first runs in the past. The stream `brief` tells when it has looked at the ages."""
    def hours_ago(hours: int) -> Server:
        past = {"LD_PRELOAD": clock, "WEIR_TEST_SECONDS_BACK": str(hours * 3600)} if hours else {}
        return Server(data=str(tmp_path), env=settings(None, pg=postgres.url) | past)

    def ids_of(relation: str) -> list[int]:
        return [one for one, in server.sql(f'SELECT id FROM "{relation}" ORDER BY 1', allow_stale=True)]
    clock = preloaded(str(tmp_path), CLOCK_SOURCE)
    with LogicalPostgres() as postgres:
        postgres.rows("CREATE TABLE m (id int PRIMARY KEY); INSERT INTO m VALUES (1)")
        with hours_ago(30 * 24) as server:
            server.sql("CREATE STREAM brief (id INTEGER) RETAIN 1h")
            mirrors.Case(postgres, server, "m").begin()
            becomes(lambda: ids_of("m (changes)"), [1], "the first change")
        with hours_ago(7 * 24 - 1) as server, capped(server):
            becomes(lambda: ids_of("m (changes)"), [], "its expiry")
            postgres.rows("INSERT INTO m VALUES (2)")
            becomes(lambda: ids_of("m (changes)"), [2], "the second change")
            assert server.post("brief", '{"id": 1}')[0] == 200
        with hours_ago(0) as server, capped(server):
            becomes(lambda: ids_of("brief"), [], "the look at the ages")
            assert (ids_of("m (changes)"), ids_of("m")) == ([2], [1, 2])


def create_tables(t: Any, first: int, end: int) -> None:
    t.there(f"DO $$ BEGIN FOR n IN {first}..{end - 1} LOOP "
            "EXECUTE format('CREATE TABLE @.t%s (id int PRIMARY KEY)', n); END LOOP; END $$")


def many_tables(t: Any) -> None:
    t.there("CREATE SCHEMA @")
    create_tables(t, 0, 1000)
    t.here("CREATE SOURCE @ FROM pg('@.*') PREFIX @_")
    t.here("DROP SOURCE @")
    create_tables(t, 1000, 2000)
    t.is_refused("2000 tables", "1000", statement="CREATE SOURCE @ FROM pg('@.*') PREFIX @_")


def full_slot(t: Any) -> None:
    """The last two sources write into streams, because a shard has only 1,000 tables."""
    t.there("CREATE SCHEMA @; CREATE TABLE last (id int PRIMARY KEY); CREATE TABLE more (id int PRIMARY KEY)")
    create_tables(t, 0, 999)
    t.here("CREATE SOURCE @ FROM pg('@.*') PREFIX @_")
    running = "SELECT count(*) FROM sys.source_tables WHERE source = '@' AND state = 'running'"
    wait_for(lambda: t.here(running) == [[999]], "the copies", 5 * PATIENCE)
    for name in "last", "more":
        t.here(f"CREATE STREAM {name} {mirrors.CHANGES}")
        t.here(f"CREATE SOURCE {name} FROM pg('public.{name}') INTO {name}")
    slots = dict(t.here("SELECT name, slot FROM sys.sources"))
    assert slots[t.name] == slots["last"] != slots["more"]
    create_tables(t, 999, 2000)
    wait_for(lambda: "a replication slot takes 1000 tables" in str(t.source("*")), "the warning")
    t.there("INSERT INTO @.t998 VALUES (1); INSERT INTO last VALUES (1); INSERT INTO more VALUES (1)")
    for relation in "@_t998", "last", "more":
        becomes(lambda one=relation: t.here(f"SELECT count(*) FROM {one}"), [[1]], relation)
    assert t.here(running) == [[999]]


# limit: Connectors: tables of one replication slot
@pytest.mark.slow
def test_limit_of_the_tables_of_a_slot() -> None:
    mirrors.side_by_side(many_tables)


# limit: Connectors: tables of one replication slot
@pytest.mark.slow
def test_limit_of_a_slot_sends_a_new_source_to_another_and_leaves_later_tables_out() -> None:
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        full_slot(mirrors.Case(postgres, server, "many"))


@pytest.mark.slow
def test_limit_of_the_topics_of_a_source() -> None:
    with KafkaServer() as old, contextlib.closing(Wire(old.kafka)) as wire:
        assert {wire.create(f"{name}{n}") for name in "ab" for n in range(2000)} == {0}
        with KafkaServer(env=settings(None, kafka="kafka://" + old.kafka)) as new:
            said = refusal(new, "CREATE SOURCE every FROM kafka('*')")
            assert "4000 topics match, and a source mirrors at most 2000" in said, said
            new.sql("CREATE SOURCE most FROM kafka('a*')")
            assert old.post("a1999", "{}")[0] == 200
            becomes(lambda: new.sql("SELECT count(*) FROM a1999"), [[1]], "the last topic's record")
            becomes(lambda: new.sql("SELECT count(*) FROM sys.source_topics WHERE state = 'running'"), [[2000]], "all")


def large_cascades(t: Any) -> None:
    t.begin("CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users VALUES (1), (2), (3);"
            "CREATE TABLE orders (id int PRIMARY KEY, user int, "
            "  FOREIGN KEY (user) REFERENCES users (id) ON DELETE CASCADE);"
            "INSERT INTO orders SELECT seq, 1 + (seq > 100000) + (seq > 500000) FROM seq_1_to_500001")
    for user, left, copies in (0, 500_001, 1), (1, 400_001, 1), (2, 1, 2):
        t.there(f"DELETE FROM users WHERE id = {user}")
        becomes(lambda: t.here("SELECT count(*) FROM $_orders"), [[left]], "the orders that are left")
        t.table_is("orders", "running")
        assert t.of_table("orders", "copies") == copies


@pytest.mark.slow
def test_limit_of_the_rows_of_a_cascade_in_mysql() -> None:
    in_turn(MariaDb(), large_cascades)


# limit: Connectors: expired events that a lossless sink holds
@pytest.mark.costly
def test_limit_of_a_lossless_sink_is_the_free_space() -> None:
    """The sink holds about 30 MB. Of the free space, 96 MiB are the server's reserve."""
    def leave_free(mib: int) -> None:
        with open(f"{disk}/ballast{mib}", "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk).free - (96 + mib) * MIB)
        wait_for(lambda: server.metric('weir_sink_held_limit_bytes{sink="k"}') < (mib + 3) * MIB, "the new limit")
    with small_disk("400m") as disk, Folder() as files, Server(data=disk, env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1 MAX 1KB")
        server.sql("CREATE STREAM other (n INTEGER)")
        server.sql("CREATE SINK k FROM s INTO out('s') FORMAT RECORDS LOSSLESS EVERY 100ms")
        server.sql("PAUSE SINK k")
        for n in range(11):
            assert server.post("s", json.dumps({"text": noise(3_000_000, n)}))[0] == 200
        server.sql("ALTER STREAM s SET MAX 2KB")
        wait_for(lambda: server.metric('weir_sink_held_bytes{sink="k"}') > 20 * MIB, "the held events")
        leave_free(40)
        assert server.post("s", "{}")[0] == 200
        leave_free(12)
        wait_for(lambda: server.post("s", "{}")[0] == 503, "the refusal")
        detail = server.post("s", "{}")[1]["detail"]
        assert "its limit is" in detail and "free disk space" in detail, detail
        assert server.post("other", "{}")[0] == 200


# limit: Connectors: a file of an Iceberg table whose rows change
@pytest.mark.slow
def test_limit_of_such_a_file_while_other_sinks_hold_much() -> None:
    """All sinks may hold 16 MiB. What the others leave would allow files of 3 MiB, and a sink alone gets 8 MiB."""
    with Folder() as files, Server(env=settings(None, out=files.url) | {"WEIR_LIMITS_MEMORY": "64MiB"}) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        assert server.post("s", "".join(json.dumps({"text": noise(100_000, n)}) + "\n" for n in range(15)))[0] == 200
        for n in range(1, 8):
            server.sql(f"CREATE SINK other{n} FROM s INTO out('other{n}') FORMAT NDJSON EVERY 1h")
            wait_for(lambda held=n * 1_500_000: server.metric("weir_sinks_memory_bytes") >= held, "the rows in memory")
        for count, least, most in (40, 1, 1), (45, 2, 3), (160, 4, 9):
            server.sql(f"CREATE TABLE t{count} (k INTEGER PRIMARY KEY, text TEXT)")
            rows = (json.dumps({"k": n, "text": "x" * 100_000}) + "\n" for n in range(count))
            assert server.post(f"t{count}", "".join(rows))[0] == 200
            server.sql(f"CREATE SINK k{count} FROM t{count} INTO out('t{count}') FORMAT ICEBERG EVERY 100ms")
            has_written(server, f"k{count}", count)
            assert least <= int(iceberg_summaries(f"{files.path}/t{count}")[-1]["total-data-files"]) <= most, count
            server.sql(f"DROP SINK k{count}")


# limit: Connectors: a file of an Iceberg table whose rows change
@pytest.mark.costly
def test_limit_of_a_file_of_an_iceberg_table_whose_rows_change() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        for count in 49_000, 140_000:
            server.sql(f"CREATE TABLE t{count} (k INTEGER PRIMARY KEY)")
            assert server.post(f"t{count}", "".join(f'{{"k":{n}}}\n' for n in range(count)))[0] == 200
            server.sql(f"CREATE SINK k{count} FROM t{count} INTO out('t{count}') FORMAT ICEBERG EVERY 100ms")
            has_written(server, f"k{count}", count)
            written = int(iceberg_summaries(f"{files.path}/t{count}")[-1]["total-data-files"])
            assert written == 1 if count < 50_000 else written >= 3


# limit: Connectors: a file of an Iceberg table whose rows change
@pytest.mark.slow
def test_limit_of_the_bytes_of_such_a_file() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server, capped(server):
        for count in 300, 1000:
            server.sql(f"CREATE TABLE t{count} (k INTEGER PRIMARY KEY, text TEXT)")
            for first in range(0, count, 100):
                rows = (json.dumps({"k": first + n, "text": "x" * 100_000}) + "\n" for n in range(100))
                assert server.post(f"t{count}", "".join(rows))[0] == 200
            server.sql(f"CREATE SINK k{count} FROM t{count} INTO out('t{count}') FORMAT ICEBERG EVERY 100ms")
            has_written(server, f"k{count}", count)
            written = int(iceberg_summaries(f"{files.path}/t{count}")[-1]["total-data-files"])
            assert written == 1 if count == 300 else written >= 3


# limit: The archive: an object with a part of the log
# limit: The archive: an object with a part of a file
@pytest.mark.costly
def test_limits_of_the_objects_of_the_archive() -> None:
    def send(first: int, end: int) -> None:
        for n in range(first, end):
            assert server.post("s", json.dumps({"text": noise(3_000_000, n)}))[0] == 200
    with Vault() as vault:
        with Server() as server:
            server.own = False
            send(0, 4)
        with contextlib.closing(Server(data=server.data, env=vault.env)) as server:
            server.own = True
            vault.wait_for(server)
            with vault.unmounted():
                send(4, 18)
            vault.wait_for(server)
        sizes = {part: sorted(map(os.path.getsize, vault.objects(part))) for part in ("log", "pieces")}
        assert 8 * MIB < sizes["log"][-1] <= 16 * MIB + 1000 and sum(sizes["log"]) > 30_000_000, sizes
        assert 2 * MIB < sizes["pieces"][-1] <= 4 * MIB + 1000, sizes
