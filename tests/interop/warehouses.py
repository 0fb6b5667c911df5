#!/usr/bin/env python3
"""Sinks into ClickHouse, and through outside Iceberg catalogs, read back by other people's clients.

usage: warehouses.py path/to/weir [name-part ...]

It needs what warehouse_servers.py names, from PyPI also clickhouse-connect, boto3, duckdb and its extensions avro,
httpfs and iceberg. What is missing is skipped. All servers are started here, on loopback.
"""
import collections
import copy
import datetime
import glob
import json
import os
import sys
import tempfile
import urllib.parse
import uuid
from decimal import Decimal

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import duckdb_with_iceberg, module  # noqa: E402
from support import harness  # noqa: E402
from support.harness import Server, wait_for  # noqa: E402
from support.networks import FlakyHttp, FlakyTcp, Store, forward  # noqa: E402
from support.restores import go_on_without_a_gap  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.silence import SilentRelay, outlives_silence  # noqa: E402
from support.sinks import has_written, sink_says, three_differences, verify  # noqa: E402
from support.targets import REFUSED, STREAM, VIEW, becomes, events, settings, survives_faults  # noqa: E402
from warehouse_servers import CatalogFront, ClickHouse, IcebergCatalog, failing  # noqa: E402

EVENTS_TABLE = f"""CREATE TABLE events (n Int32, ts DateTime, CONSTRAINT lucky CHECK n != {REFUSED}) ENGINE = MergeTree
    ORDER BY n SETTINGS non_replicated_deduplication_window = 100"""


def serving(target, **more):
    return Server(env=settings(getattr(target, "folder", None), out=target.url, **more))


def run(server, *statements):
    for statement in statements:
        server.sql(statement)


def test_clickhouse_front_is_understood_by_the_official_client():
    with ClickHouse() as house:
        client = module("clickhouse_connect").get_client(
            host="127.0.0.1", port=house.port, username="weir", password=house.password, database="shop",
            compress=False, autogenerate_session_id=False)
        client.command("CREATE TABLE t (n Int32) ENGINE = MergeTree ORDER BY n "
                       "SETTINGS non_replicated_deduplication_window = 10")
        for block in b"1\n", b"2\n":
            client.raw_insert("t", ["n"], block, {"insert_deduplication_token": "one"}, "TabSeparated")
        assert client.raw_query("SELECT n FROM t") == b"1\n"


def test_clickhouse_survives_faults_behind_a_flaky_proxy():
    with ClickHouse() as house, FlakyTcp(("127.0.0.1", house.port)) as proxy, failing(proxy):
        house.sql(EVENTS_TABLE)
        house.url = house.url_at(proxy.address)
        survives_faults({"house": house})
        assert proxy.failures >= 3


def test_clickhouse_loses_a_row_that_an_earlier_run_inserts_after_the_pass():
    with ClickHouse() as house, serving(house) as server:
        run(server, STREAM, VIEW, "CREATE SINK a FROM v INTO out('counts') EVERY 10ms")
        server.post("s", events([0]))
        becomes(house.counts, {0: 1}, "the first run's row")
        house.sql("CREATE TABLE late ENGINE = Memory AS SELECT * REPLACE (99 AS g, 'late' AS _key) FROM counts")
        server.kill()
        server.start()
        server.post("s", events([1]))
        becomes(house.counts, {0: 2}, "the second run's row")
        server.post("s", events([2]))
        becomes(house.counts, {0: 3}, "a change after its pass")
        house.sql("INSERT INTO counts SELECT * FROM late")
        becomes(house.counts, {0: 3}, "the table without the late row")


def test_clickhouse_gets_a_batch_once_if_the_sink_dies_before_the_answer():
    """The second time, the sink dies between the parts of a refused batch, and the table then takes all rows."""
    with ClickHouse() as house, serving(house) as server:
        house.sql(EVENTS_TABLE)
        answer = house.answer

        def dies_after_insert(numbers, while_down=lambda: None):
            def answer_and_die(request):
                before = len(house.numbers())
                result = answer(request)
                if len(house.numbers()) > before:
                    house.answer = answer
                    return server.kill()
                return result
            run(server, "PAUSE SINK a")
            server.post("s", events(numbers))
            house.answer = answer_and_die
            try:
                run(server, "RESUME SINK a")
            except OSError:
                pass  # The server may be gone before it answers.
            wait_for(lambda: server.process.poll() is not None, "the insert", 60)
            while_down()
            server.start()
        run(server, STREAM, "CREATE SINK a FROM s INTO out('events') EVERY 10ms")
        dies_after_insert(range(5))
        server.post("s", events([5]))
        has_written(server, "a", 6)
        dies_after_insert(range(6, 16), lambda: house.sql("ALTER TABLE events DROP CONSTRAINT lucky"))
        has_written(server, "a", 16)
        assert house.numbers() == list(range(16)) and max(collections.Counter(house.inserts).values()) > 1
        assert verify(server, "a") == {}


def test_clickhouse_gets_exact_types_in_a_table_that_the_sink_creates():
    columns = ("i INTEGER, r REAL, t TEXT, ok BOOLEAN, d DATE, at TIME, ms TIMESTAMP, us TIMESTAMP(6), "
               "price DECIMAL(12, 2), wide DECIMAL(38, 18), free DECIMAL, u UUID, j JSON, b BLOB, _version TEXT, "
               '"a`\\b" TEXT')
    event = ('{"id":1,"i":-9223372036854775808,"r":0.30000000000000004,"t":"é\\u0000\\n","ok":true,"d":"1969-12-31",'
             '"at":"08:15:00.5","ms":"1969-12-31T23:59:59.999Z","us":"2026-03-05T00:00:00.000001Z","price":-0.05,'
             '"wide":-12345678901234567890.123456789012345678,"free":0.123456789012345678901234567891,'
             '"u":"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11","j":{"a":[1]},"b":"AP8=","_version":"own"}\n{"id":2}\n')
    utc = datetime.timezone.utc
    want = {"id": 1, "i": -2**63, "r": 0.1 + 0.2, "t": "é\0\n".encode(), "ok": True, "d": datetime.date(1969, 12, 31),
            "at": b"08:15:00.5", "ms": datetime.datetime(1969, 12, 31, 23, 59, 59, 999000, utc),
            "us": datetime.datetime(2026, 3, 5, 0, 0, 0, 1, utc), "price": Decimal("-0.05"),
            "wide": Decimal("-12345678901234567890.123456789012345678"),
            "free": Decimal("0.123456789012345678901234567891"), "u": b"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
            "j": b'{"a":[1]}', "b": b"\0\xff", "a`\\b": None}
    with ClickHouse() as house, serving(house) as server:
        assert b"ClickHouse 2" in server.cli("connection", "test", "out").stdout
        run(server, f"CREATE STREAM s (id INTEGER, {columns})", f"CREATE TABLE t (id INTEGER PRIMARY KEY, {columns})")
        for name in "st":
            server.post(name, event)
            assert b"rounded to 30 places" in server.sql_answer(f"CREATE SINK {name} FROM {name} INTO out('{name}')")[2]
            has_written(server, name, 2)
            assert sorted(house.records(name), key=lambda row: row["id"]) == [want, dict.fromkeys(want) | {"id": 2}]
            assert house.sql(f"SELECT toTypeName(u), toTypeName(price) FROM {name} LIMIT 1") == [
                ["Nullable(UUID)", "Nullable(Decimal(12, 2))"]]
            assert verify(server, name) == {}
        assert house.sql("SELECT _key, _own_version FROM t FINAL WHERE id = 1") == [['{"id":1}', "own"]]
        assert server.sql("SELECT DISTINCT warning FROM sys.sinks") == [[None]]


def test_clickhouse_fills_an_existing_table_and_refuses_what_does_not_fit():
    with ClickHouse() as house, serving(house) as server:
        house.sql("CREATE TABLE e (N UInt8, big UInt64, kind Enum8('a' = 1, 'b' = 2), tags Array(String), ip IPv4, "
                  "city LowCardinality(String) DEFAULT 'none', at DateTime('Asia/Tokyo'), price Decimal(4, 1), "
                  "mood Nullable(Enum8('ok' = 1)), twice UInt16 MATERIALIZED N * 2) ENGINE = MergeTree ORDER BY N")
        run(server, "CREATE STREAM s (n INTEGER, big DECIMAL, kind TEXT, tags JSON, ip TEXT, city TEXT, at TIMESTAMP, "
            "price REAL, mood TEXT, more TEXT)")
        good = {"n": 1, "big": 2**64 - 1, "kind": "b", "tags": ['it\'s "é"\n'], "ip": "10.0.0.1", "city": "Oslo",
                "at": 1_700_000_000_999, "price": 1.25, "mood": "ok"}
        bad = [{"n": 256}, {"n": -1}, {"big": 2**64}, {"big": 0.5}, {"kind": "c"}, {"ip": "x"}, {"tags": {"a": 1}},
               {"at": "1960-01-01T00:00:00Z"}, {"price": 1000}]
        server.post("s", "".join(json.dumps(event) + "\n" for event in [good, *bad, {"n": 2}]))
        run(server, "CREATE SINK a FROM s INTO out('shop.e') EVERY 10ms")
        sink_says(server, "state || error", "stoppedthe table `shop`.`e` does not deduplicate")
        assert house.sql("SELECT count() FROM e") == [[0]]
        house.sql(server.sql("SELECT error FROM sys.sinks")[0][0].split("Run ")[1].split(" in ClickHouse")[0])
        run(server, "RESUME SINK a")
        becomes(lambda: server.sql("SELECT written, dead_letters, error FROM sys.sinks"), [[2, len(bad), None]], "rows")
        assert house.sql("SELECT N, big, kind, tags, ip, city, toUInt32(at), price, mood, twice FROM e "
                         "ORDER BY N") == [
            [1, 2**64 - 1, "b", good["tags"], "10.0.0.1", "Oslo", 1_700_000_000, Decimal("1.3"), "ok", 2],
            [2, 0, "a", [], "0.0.0.0", "none", 0, 0, None, 4]]
        for part in "no column for more", "may store NULL":
            sink_says(server, "warning", part)
        house.sql("ALTER TABLE e MODIFY COLUMN kind Enum8('a' = 1, 'b' = 2, 'c' = 3)")
        run(server, "ALTER SINK a RESEND DEAD LETTERS")
        becomes(lambda: server.sql("SELECT written, dead_letters FROM sys.sinks"), [[3, len(bad) - 1]], "the resend")
        assert house.sql("SELECT count() FROM e WHERE kind = 'c'") == [[1]]


def test_clickhouse_gets_maps_arrays_and_the_defaults_of_their_columns():
    with ClickHouse() as house, serving(house) as server:
        house.sql("CREATE TABLE e (n UInt8, labels Map(LowCardinality(String), String) DEFAULT map('a', 'b'), "
                  "sizes Map(UInt16, Array(Nullable(UInt8))), times Array(DateTime64(3, 'Asia/Tokyo')), "
                  "kinds Array(Enum8('a' = 1, 'b' = 2)), level Enum8('low' = 1, 'high' = 2) DEFAULT 'high', "
                  "seen Array(UInt8) DEFAULT [n]) ENGINE = MergeTree ORDER BY n "
                  "SETTINGS non_replicated_deduplication_window = 100")
        run(server, "CREATE STREAM s (n INTEGER, labels JSON, sizes JSON, times JSON, kinds JSON, level TEXT, "
            "seen JSON)")
        good = {"n": 1, "labels": {"é'": "x\n", "port": 80, "on": True, "deep": [1]}, "sizes": {"7": [255, None]},
                "times": ["1970-01-01T01:00:01+01:00", 1_700_000_000], "kinds": ["b"], "level": "low", "seen": []}
        bad = [{"sizes": {"7": [256]}}, {"sizes": {"x": []}}, {"labels": [1]}, {"labels": 5}, {"kinds": ["c"]}]
        server.post("s", "".join(json.dumps(event) + "\n" for event in [good, *bad, {"n": 2}]))
        run(server, "CREATE SINK a FROM s INTO out('e') EVERY 10ms")
        becomes(lambda: server.sql("SELECT written, dead_letters, error FROM sys.sinks"), [[2, len(bad), None]], "rows")
        assert house.sql("SELECT labels, sizes, arrayMap(t -> toUInt32(t), times), kinds, level FROM e ORDER BY n") == [
            [{"é'": "x\n", "port": "80", "on": "true", "deep": "[1]"}, {"7": [255, None]}, [1, 1_700_000_000], ["b"],
             "low"], [{"a": "b"}, {}, [], [], "high"]]
        sink_says(server, "warning", "the DEFAULT of seen is not a constant")


def test_clickhouse_is_verified_and_a_pass_repairs_it():
    with ClickHouse() as house, serving(house) as server:
        run(server, STREAM + " PARTITIONS 1", "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)",
            "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')", "CREATE SINK a FROM s INTO out('events') EVERY 10ms",
            "CREATE SINK b FROM t INTO out('t') EVERY 10ms")
        server.post("s", events(range(10)))
        has_written(server, "a", 10)
        has_written(server, "b", 3)
        for table, change, gone in ("events", "g = 9 WHERE n = 7", "n = 8"), ("t", "v = 'x' WHERE id = 1", "id = 2"):
            house.sql(f"ALTER TABLE {table} UPDATE {change}, DELETE WHERE {gone} SETTINGS mutations_sync = 1")
        house.sql("INSERT INTO events (n, _offset) VALUES (0, 10)")
        house.sql("INSERT INTO t (id, _key) VALUES (9, '{\"id\":9}')")
        assert verify(server, "a") == three_differences("0:7", "0:10", "0:8")
        assert verify(server, "b") == three_differences('{"id":1}', '{"id":9}', '{"id":2}')
        run(server, "DROP SINK b", "CREATE SINK b FROM t INTO out('t') EVERY 10ms")
        sink_says(server, "error", "RESUME SINK b OVERWRITE", "b")
        run(server, "DELETE FROM t WHERE id = 3", "RESUME SINK b OVERWRITE")
        becomes(lambda: house.sql("SELECT id, v FROM t FINAL ORDER BY id"), [[1, "a"], [2, "b"]], "the pass")

        # A sink of another cluster has lower run numbers, and must still replace the rows.
        with serving(house) as other:
            run(server, "DROP SINK b")
            run(other, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)", "INSERT INTO t VALUES (2, 'new')",
                "CREATE SINK b FROM t INTO out('t')")
            becomes(lambda: house.sql("SELECT id, v FROM t FINAL"), [[2, "new"]], "the other cluster's rows")


def test_clickhouse_keeps_a_view_in_an_existing_table_and_the_windows_that_keep_removes():
    with ClickHouse() as house, serving(house) as server:
        run(server, STREAM + " PARTITIONS 1",
            "CREATE MATERIALIZED VIEW v AS SELECT window_start, g, count(*) AS events "
            "FROM TUMBLE(s, 1h) GROUP BY window_start, g LATENESS 0 KEEP 2h")
        for engine, error in ("MergeTree ORDER BY g", "needs the columns _version"), \
                ("ReplacingMergeTree(_version, _deleted) ORDER BY g", "ordered by all columns of the key"), \
                ("ReplacingMergeTree(_version, _deleted) ORDER BY (g, window_start, events)", "by events"), \
                ("ReplacingMergeTree(_version, _deleted) PARTITION BY toYear(window_start) ORDER BY (g, window_start)",
                 ""):
            house.sql("CREATE OR REPLACE TABLE v (window_start DateTime, g Int32, events UInt64, _version UInt256, "
                      f"_deleted UInt8) ENGINE = {engine}")
            run(server, "CREATE SINK IF NOT EXISTS a FROM v INTO out('v') EVERY 10ms", "RESUME SINK a")
            sink_says(server, "error", error)

        def total():
            return house.sql("SELECT sum(events) FROM v FINAL")[0][0]
        for end in 6, 12, 60:
            server.post("s", events(range(end - 6, end)))
            becomes(total, min(end, 18), "the windows")
        becomes(lambda: server.sql("SELECT sum(events) < 18 FROM v"), [[1]], "KEEP")
        sweeps = []
        house.before = lambda statement: sweeps.extend([statement] * ("FINAL WHERE _version" in statement))
        run(server, "RESUME SINK a")
        wait_for(lambda: any(statement.startswith("INSERT") for statement in sweeps), "the sweep", 60)
        assert verify(server, "a") == {} and total() == 18


def test_clickhouse_follows_alter():
    with ClickHouse() as house, serving(house) as server:
        run(server, "CREATE STREAM s (id INTEGER, v DECIMAL(5, 2), gone TEXT)",
            "CREATE TABLE t (id INTEGER PRIMARY KEY, v DECIMAL(5, 2), gone TEXT)")
        for kind, name in ("STREAM", "s"), ("TABLE", "t"):
            run(server, f"INSERT INTO {name} VALUES (1, 1.5, 'a')",
                f"CREATE SINK {name} FROM {name} INTO out('{name}') EVERY 10ms")
            has_written(server, name, 1)
            run(server, *(f"ALTER {kind} {name} {change}" for change in (
                "RENAME COLUMN v TO w", "ALTER COLUMN w TYPE DECIMAL(20, 2)", "DROP COLUMN gone", "ADD COLUMN u UUID")))
            run(server, f"INSERT INTO {name} (id, w, u) VALUES (2, 123456789012345678.91, '{uuid.UUID(int=1)}')")
            becomes(lambda: house.sql(f"SELECT id, w, u FROM {name}{' FINAL' * (name == 't')} ORDER BY id"),
                    [[1, Decimal("1.5"), None], [2, Decimal("123456789012345678.91"), str(uuid.UUID(int=1))]], name)
            assert verify(server, name) == {}
        run(server, "ALTER TABLE t DROP COLUMN u", "ALTER TABLE t ADD COLUMN u INTEGER",
            "INSERT INTO t (id, u) VALUES (3, 7)")
        becomes(lambda: house.sql("SELECT u FROM t FINAL ORDER BY id"), [[None], [None], [7]], "another type")
        assert server.sql("SELECT DISTINCT state, warning FROM sys.sinks") == [["running", None]]


def test_clickhouse_errors_are_retried_and_make_no_dead_letters():
    with ClickHouse() as house, serving(house, wrong=(house.url[0], "another")) as server:
        assert b"Authentication failed" in (done := server.cli("connection", "test", "wrong")).stdout + done.stderr
        house.sql(EVENTS_TABLE)
        house.sql("CREATE MATERIALIZED VIEW copy ENGINE = Memory AS SELECT throwIf(n = 2) AS n FROM events")
        house.before = lambda statement: statement.startswith("INSERT") and house.exception("Code: 252. Too many parts")
        run(server, STREAM, "CREATE SINK a FROM s INTO out('events')")
        server.post("s", events(range(4)))
        sink_says(server, "error", "Too many parts")
        house.before = lambda statement: None
        sink_says(server, "error", "a materialized view of the table refuses rows")
        house.sql("DROP VIEW copy")
        has_written(server, "a", 4)
        assert house.numbers() == [0, 1, 2, 3] and len(set(house.inserts)) == 1


def test_clickhouse_refuses_a_sharding_key_that_is_no_function_of_the_row():
    def shard_by(key):
        house.sql("CREATE OR REPLACE TABLE spread (n Int32, ts DateTime, id String DEFAULT toString(rand()), "
                  "`made at` DateTime DEFAULT now(), day Date MATERIALIZED toDate(`made at`), half Int32 DEFAULT n / 2)"
                  f" ENGINE = Distributed(own, shop, events, {key})")

    with ClickHouse() as house, serving(house) as server:
        house.sql(EVENTS_TABLE)
        house.sql("ALTER TABLE events ADD COLUMN id String, ADD COLUMN `made at` DateTime, ADD COLUMN day Date, "
                  "ADD COLUMN half Int32")
        shard_by("cityHash64(half, 'rand()') % 4")
        run(server, STREAM + " PARTITIONS 1", "CREATE SINK a FROM s INTO out('spread') EVERY 10ms")
        server.post("s", events([0]))
        has_written(server, "a", 1)

        # The sink exists and is running when its table gets such a key.
        shard_by("rand()")
        server.post("s", events([1]))
        sink_says(server, "state || error", "stoppedthe sharding key of `shop`.`spread` calls rand(), so")
        for key, why in [("n + rowNumberInBlock()", "calls rowNumberInBlock(), so"),
                         ("toYYYYMMDD(day)", "calls now() through the default of `made at`")]:
            shard_by(key)
            run(server, "RESUME SINK a")
            sink_says(server, "error", why)
        assert house.numbers() == [0]
        shard_by("sipHash64(id)")  # the events have an id, so its default is not used
        run(server, "RESUME SINK a")
        becomes(house.numbers, [0, 1], "the events")

        # Another shard may have its rows by now, and would store them again from smaller batches.
        server.post("s", events([2, REFUSED]))
        sink_says(server, "error", "a shard of the table refuses rows")
        house.sql("ALTER TABLE events DROP CONSTRAINT lucky")
        becomes(house.numbers, [0, 1, 2, REFUSED], "the refused batch")


def test_clickhouse_retries_are_checked_for_each_table_that_a_view_fills():
    def spread(key, item, table="spread"):
        for statement in ["DROP VIEW IF EXISTS second",
                          f"CREATE OR REPLACE TABLE {table} (n Int32, k UInt32 DEFAULT rand()) "
                          f"ENGINE = Distributed(own, shop, local, {key})",
                          f"CREATE MATERIALIZED VIEW second TO {table} AS SELECT {item} FROM `in between`"]:
            house.sql(statement)

    with ClickHouse() as house, serving(house) as server:
        for statement in [EVENTS_TABLE, "CREATE TABLE `in between` (n Int32) ENGINE = Null", "CREATE DATABASE other",
                          "CREATE TABLE local (n Int32, k UInt32) ENGINE = MergeTree ORDER BY n",
                          "CREATE MATERIALIZED VIEW first TO `in between` AS SELECT n FROM events"]:
            house.sql(statement)
        run(server, STREAM + " PARTITIONS 1", "CREATE SINK a FROM s INTO out('events') EVERY 10ms")
        server.post("s", events([0]))
        has_written(server, "a", 1)

        spread("rand()", "n")  # while the sink is running
        server.post("s", events([1]))
        sink_says(server, "state || error", "stoppedthe sharding key of `shop`.`spread`, which gets the rows of "
                                            "`shop`.`events`, calls rand(), so")
        for item, why in [("n", "calls rand() through the default of `k` in `shop`.`spread`"),
                          ("n, toUInt32(now()) AS k", "calls now() through `k` in the view `shop`.`second`")]:
            spread("k", item)
            run(server, "RESUME SINK a")
            sink_says(server, "error", why)
        house.sql("CREATE MATERIALIZED VIEW hidden ENGINE = Distributed(own, shop, local, rand()) "
                  "AS SELECT n FROM events")
        spread("cityHash64(n)", "n, rand() AS k")
        run(server, "RESUME SINK a")
        sink_says(server, "error", "the sharding key of `shop`.`.inner_id.")
        assert house.numbers() == [0]
        house.sql("DROP VIEW hidden")
        run(server, "RESUME SINK a")
        becomes(lambda: house.sql("SELECT n FROM local"), [[1]], "the view's rows")

        spread("rand()", "n", "other.spread")
        run(server, "PAUSE SINK a", "RESUME SINK a")
        sink_says(server, "warning", "cannot check whether a retry is safe for `other`.`spread`")
        house.sql("GRANT SHOW ON other.* TO weir")
        run(server, "PAUSE SINK a", "RESUME SINK a")
        sink_says(server, "error", "the sharding key of `other`.`spread`")


def test_clickhouse_refuses_a_partition_that_a_retry_could_change():
    def partition_by(key, window=100):
        house.sql("CREATE OR REPLACE TABLE events (n Int32, g Int32 DEFAULT toMinute(now()), ts DateTime DEFAULT now(),"
                  " came DateTime DEFAULT now(), day Date MATERIALIZED dateTrunc('day', ts)) ENGINE = MergeTree "
                  f"PARTITION BY {key} ORDER BY n SETTINGS non_replicated_deduplication_window = {window}")

    with ClickHouse() as house, serving(house) as server:
        partition_by("toYYYYMM(came)")
        run(server, STREAM + " PARTITIONS 1", "CREATE SINK a FROM s INTO out('events') EVERY 10ms")
        why = "the partition key of `shop`.`events` calls now() through the default of `came` in `shop`.`events`"
        sink_says(server, "state || error", "stopped" + why)
        house.sql("CREATE TABLE spread (n Int32) ENGINE = Distributed(own, shop, events, n)")
        run(server, "CREATE SINK b FROM s INTO out('spread') EVERY 10ms")
        sink_says(server, "error", "`events`, which gets the rows of `shop`.`spread`, calls now()", "b")

        # The sink fills these columns, so only a NULL would get a default.
        partition_by("(day, g)")
        run(server, "DROP SINK b", "RESUME SINK a")
        server.post("s", events([0]) + events([1], g=None) + events([2]))
        becomes(house.numbers, [0, 2], "the events")
        becomes(lambda: server.sql("SELECT offset, error LIKE '%g cannot be NULL, because the partition key%' "
                                   "FROM sys.sink_dead_letters"), [[1, True]], "the dead letter")

        partition_by("toYYYYMM(came)", window=0)  # it stores each retry anyway
        server.post("s", events([3]))
        becomes(house.numbers, [3], "the event")
        sink_says(server, "warning", "a batch can arrive twice")


def test_clickhouse_is_looked_at_by_idle_sinks():
    with ClickHouse() as house, serving(house) as server:
        def add(n):
            run(server, f"INSERT INTO t VALUES ({n})", f"INSERT INTO s VALUES ({n})")
            for name in "st":
                has_written(server, name, n)
        run(server, "CREATE TABLE t (n INTEGER PRIMARY KEY)", "CREATE STREAM s (n INTEGER)",
            *(f"CREATE SINK {name} FROM {name} INTO out('{name}') EVERY 10ms" for name in "st"))
        add(1)
        for name in "st":
            house.sql(f"CREATE TABLE saved_{name} CLONE AS {name}")
        add(2)
        for name in "st":
            house.sql(f"ALTER TABLE {name} REPLACE PARTITION tuple() FROM saved_{name}")
        becomes(lambda: house.sql("SELECT count() FROM t FINAL"), [[2]], "the table's rows")
        sink_says(server, "warning", "RESEND MISSING EVENTS", "s")


def test_clickhouse_gets_one_insert_in_each_interval():
    with ClickHouse() as house, serving(house) as server:
        run(server, STREAM, "CREATE SINK a FROM s INTO out('events') EVERY 30s")
        server.post("s", events([0]))
        has_written(server, "a", 1)
        for n in range(1, 20):
            server.post("s", events([n]))
        becomes(lambda: server.sql("SELECT state, lag FROM sys.sinks"), [["running", 19]], "the backlog")
        assert len(house.inserts) == 1


def test_catalog_survives_faults_behind_a_flaky_proxy():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front, FlakyHttp(front.port) as proxy:
        front.url = front.url_at(proxy.address)
        survives_faults({"lake": front})
        assert set(proxy.met) == set(FlakyHttp.FAULTS)
        with tempfile.TemporaryDirectory() as folder:
            reader = duckdb_with_iceberg(folder)
            module("duckdb_extensions").import_extension("httpfs", con=reader)
            reader.execute("LOAD httpfs")
            reader.execute(f"ATTACH '' AS c (TYPE iceberg, ENDPOINT '{front.endpoint}', AUTHORIZATION_TYPE 'none')")
            assert [n for n, in reader.execute("SELECT n FROM c.shop.events ORDER BY n").fetchall()] == front.numbers()
            assert dict(reader.execute("SELECT g, events FROM c.shop.counts").fetchall()) == front.counts()


def is_commit(request):
    return request.command == "POST" and b"add-snapshot" in request.body


def test_catalog_commits_once_whatever_becomes_of_a_request():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front, serving(front) as server:
        commits, held, faults = [], [], []

        def on_request(request, send):
            if not is_commit(request):
                return send()
            commits.append(json.loads(request.body))
            return faults.pop(0)(request, send) if faults else send()

        def after_another_writer(request, send):
            table = catalog.client.load_table("shop.events")
            table.overwrite(table.scan().to_arrow())  # as a compaction does
            return send()

        def hold(request, send):
            held.append(copy.copy(request))
            return 504, ""

        def after_the_held_one(request, send):
            assert forward(held[0], catalog.port, held[0].path)[0] == 200
            return send()
        front.on_request = on_request
        run(server, STREAM, "CREATE SINK a FROM s INTO out" + front.into("events"))
        scenes = [([], 1), ([lambda _, send: send() and None], 1), ([lambda _, send: send() and (502, "")], 1),
                  ([lambda *_: (500, "")], 2), ([after_another_writer], 2), ([hold, after_the_held_one], 2)]
        for n, (planned, attempts) in enumerate(scenes):
            faults[:], commits[:] = planned, []
            server.post("s", events([n]))
            has_written(server, "a", n + 1)
            assert (front.numbers(), len(commits)) == (list(range(n + 1)), attempts), n
        assert {"assert-table-uuid", "assert-ref-snapshot-id"} < {one["type"] for one in commits[0]["requirements"]}

        table = catalog.client.load_table("shop.events")
        assert table.current_snapshot().summary["weir.position"].startswith("6 6 0 ")
        table.maintenance.expire_snapshots().older_than(datetime.datetime.now(datetime.timezone.utc)).commit()
        server.kill()
        server.start()
        server.post("s", events([6]))
        has_written(server, "a", 7)
        assert front.numbers() == list(range(7)) and verify(server, "a") == {}


def test_catalog_follows_alter_and_the_sink_removes_nothing():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front, serving(front) as server:
        assert b"lists its namespaces" in server.cli("connection", "test", "out").stdout
        run(server, "CREATE STREAM s (id INTEGER, v DECIMAL(5, 2))",
            "CREATE TABLE t (id INTEGER PRIMARY KEY, v DECIMAL(5, 2))")
        for kind, name in ("STREAM", "s"), ("TABLE", "t"):
            place = f"a.b c.{name}"
            run(server, f"INSERT INTO {name} VALUES (1, 1.5)",
                f"CREATE SINK {name} FROM {name} INTO out('{place}') FORMAT ICEBERG EVERY 10ms")
            has_written(server, name, 1)
            with catalog.client.load_table(place).transaction() as change:
                change.set_properties({"history.expire.max-snapshot-age-ms": "1",
                                       "write.data.path": f"{catalog.warehouse}/elsewhere/{name}"})
            run(server, *(f"ALTER {kind} {name} {change}" for change in (
                "RENAME COLUMN v TO w", "ALTER COLUMN w TYPE DECIMAL(20, 2)", "ADD COLUMN note TEXT")))
            run(server, f"INSERT INTO {name} (id, w, note) VALUES (2, 123456789012345678.91, 'new')")
            becomes(lambda: sorted((row["id"], row["w"], row["note"]) for row in catalog.records(place)),
                    [(1, Decimal("1.5"), None), (2, Decimal("123456789012345678.91"), "new")], name)
            assert verify(server, name) == {} and glob.glob(f"{catalog.folder}/elsewhere/{name}/**/*.parquet",
                                                            recursive=True)
            table = catalog.client.load_table(place)
            assert table.scan(snapshot_id=table.snapshots()[-1].snapshot_id).to_arrow().num_rows == 2
            assert table.snapshots()[0].parent_snapshot_id is None and len(table.snapshots()) > 1
        table.append(table.scan().to_arrow())
        becomes(lambda: len(catalog.records(place)), 2, "the sink has written its own rows again")
        for snapshot in catalog.client.load_table(place).snapshots():
            assert catalog.client.load_table(place).scan(snapshot_id=snapshot.snapshot_id).to_arrow().num_rows < 5
        catalog.client.drop_table(place)
        becomes(lambda: len(catalog.records(place)), 2, "the table is created again")


def test_catalog_takes_each_login_and_hands_out_keys():
    botocore = module("botocore.auth"), module("botocore.awsrequest"), module("botocore.credentials")
    with Store() as store, IcebergCatalog("s3://lake/house") as catalog, CatalogFront(catalog) as front:
        tokens, vended = {"a-token"}, []

        def is_signed(request):
            said = request.headers["Authorization"]
            names = said.split("SignedHeaders=")[1].split(",")[0].split(";")
            again = botocore[1].AWSRequest(request.command, front.endpoint + request.path, data=request.body,
                                           headers={name: request.headers[name] for name in names})
            again.context["timestamp"] = request.headers["x-amz-date"]
            signer = botocore[0].SigV4Auth(botocore[2].Credentials("weir", store.secrets["weir"]), "glue", "eu-west-1")
            return said.endswith(signer.signature(signer.string_to_sign(again, signer.canonical_request(again)), again))

        def on_request(request, send):
            said = request.headers.get("Authorization", "")
            if request.path == "/login":
                if dict(urllib.parse.parse_qsl(request.body.decode())) != {
                        "grant_type": "client_credentials", "client_id": "id", "client_secret": "s&=1", "scope": "all"}:
                    return 401, '{"error": "invalid_client"}'
                tokens.add(token := str(uuid.uuid4()))
                return 200, json.dumps({"access_token": token, "expires_in": 3600})
            if not (is_signed(request) if said.startswith("AWS4") else said.removeprefix("Bearer ") in tokens):
                return 401, json.dumps({"error": {"message": "not known: " + said}})
            if request.path == "/v1/config?warehouse=arn%3Aa%2Fb":
                return 200, '{"defaults": {}, "overrides": {"prefix": "arn%3Aa%2Fb"}}'
            if not request.path.startswith("/v1/arn%3Aa%2Fb/"):
                return 400, ""
            request.path = request.path.replace("/arn%3Aa%2Fb", "")
            status, body, _ = send()
            if request.command == "GET" and status == 200 and request.headers["X-Iceberg-Access-Delegation"]:
                vended.append(key := f"vended{len(vended)}")
                store.secrets[key] = "secret of " + key
                store.secrets.pop(f"vended{len(vended) - 4}", None)
                keys = {"s3.access-key-id": key, "s3.secret-access-key": store.secrets[key], "s3.session-token": "t",
                        "s3.session-token-expires-at-ms": "1"}
                body = json.dumps(json.loads(body) | {"config": {"s3.endpoint": store.url}, "storage-credentials": [
                    {"prefix": "s3://lake/house", "config": keys},
                    {"prefix": "s3://lake", "config": {"s3.access-key-id": "too wide"}}]})
            return status, body
        front.on_request = on_request
        url = f"iceberg+http://{front.address}?warehouse=arn:a/b"
        storage = {"storage": f"s3://weir@lake?endpoint={store.url}", "storage_secret_file": store.secrets["weir"]}
        with Server(env=settings(
                catalog.folder, bearer={"url": url, "secret_file": "a-token", **storage},
                signed={"url": url + "&sign=glue&region=eu-west-1", **storage},
                oauth=(url.replace("//", "//id@") + f"&scope=all&token_url={front.endpoint}/login", "s&=1"),
                wrong=(url, "another-token"))) as server:
            done = server.cli("connection", "test", "wrong")
            assert b"401: not known: Bearer (hidden)" in done.stdout + done.stderr
            run(server, STREAM)
            for count in 1, 2:
                server.post("s", events([count]))
                for name in "bearer", "signed", "oauth":
                    run(server, f"CREATE SINK IF NOT EXISTS {name} FROM s INTO {name}" + front.into(name))
                    has_written(server, name, count)
                    summary = catalog.client.load_table("shop." + name).current_snapshot().summary
                    assert summary["total-records"] == str(count) and verify(server, name) == {}
                tokens.intersection_update({"a-token"})
        assert {(path.split("/")[2], key[:4]) for path, (key, _) in store.writers.items()} == {
            ("bearer", "weir"), ("signed", "weir"), ("oauth", "vend")} and store.listings == 0


def test_catalog_cannot_lead_the_sink_out_of_its_folder():
    with IcebergCatalog() as catalog, CatalogFront(catalog) as front:
        front.url["storage"] += "/inner"
        with serving(front) as server:
            run(server, STREAM, "CREATE SINK a FROM s INTO out" + front.into("events"))
            sink_says(server, "error", "Set the connection's `storage` to a folder that contains it")
            assert not glob.glob(catalog.folder + "/*/")

            # A catalog that chooses no place gets one under `storage`.
            os.mkdir(catalog.folder + "/inner")
            front.on_request = lambda request, send: \
                (400, "") if b"stage-create" in request.body and b"location" not in request.body else send()
            run(server, "CREATE SINK b FROM s INTO out" + front.into("placed"))
            server.post("s", events([1]))
            has_written(server, "b", 1)
            assert catalog.client.load_table("shop.placed").location() == catalog.warehouse + "/inner/shop/placed"


def test_both_go_on_after_a_restore():
    with ClickHouse() as house, IcebergCatalog() as catalog, CatalogFront(catalog) as front:
        go_on_without_a_gap(["house"], house=house, catalog=front)


def test_both_outlive_a_silent_relay():
    with ClickHouse() as house, IcebergCatalog() as catalog, CatalogFront(catalog) as front, \
            SilentRelay(house.port) as to_house, SilentRelay(front.port) as to_catalog, \
            Server(env=settings(house.folder, house=house.url_at(to_house.address),
                                lake=front.url_at(to_catalog.address))) as server:
        run(server, STREAM, "CREATE SINK house FROM s INTO house('events')",
            "CREATE SINK lake FROM s INTO lake" + front.into("events"))
        server.post("s", events([1]))
        for name in "house", "lake":
            has_written(server, name, 1)
        outlives_silence(server, [to_house, to_catalog], lambda n: server.post("s", events([n])),
                         {"house": lambda: len(house.numbers()), "lake": lambda: len(front.numbers())})


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # the S3 clients ask only the server that the test starts
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
