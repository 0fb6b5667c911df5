"""Rows that change or go, in the targets of sinks: tables and views in Iceberg, and tombstones.

tests/interop/connectors.py reads such Iceberg tables with other programs.
"""
import glob
import json
import os

from support.harness import Server, wait_for
from support.kafka import batch, produce
from support.kafka_port import KafkaServer
from support.sinks import verify
from support.targets import Folder, PostgresTarget, becomes, iceberg_table, range_files, settings
from support.three_nodes import Cluster


def summary(folder):
    return iceberg_table(folder)["snapshots"][-1]["summary"]


def fields(folder):
    table = iceberg_table(folder)
    schema = next(one for one in table["schemas"] if one["schema-id"] == table["current-schema-id"])
    return [(field["id"], field["name"], field["type"]) for field in schema["fields"]]


def has_rows(server, sink, count):
    """The Iceberg table has that many rows, and each is as the sink's relation has it."""
    def compare():
        return verify(server, sink), server.sql(f"SELECT target_rows FROM sys.sink_verifications WHERE sink = '{sink}'")
    becomes(compare, ({}, [[count]]), f"the rows of {sink}")


def refusal(server, statement):
    status, _, answer = server.sql_answer(statement)
    assert status == 400, (statement, answer)
    return json.loads(answer)["detail"]


def send(server, rows):
    body = "".join(json.dumps(row) + "\n" for row in rows)
    wait_for(lambda: server.post("t", body)[0] == 200, "the rows are accepted")


def test_changing_rows_replace_only_their_files():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        folder = files.path + "/t"
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)")
        send(server, ({"id": n, "n": n} for n in range(50_010)))
        server.sql("CREATE SINK lake FROM t INTO out('t') FORMAT ICEBERG EVERY 10ms")
        becomes(lambda: list(range_files(folder).values()), [25_000, 25_000, 10], "three files")
        first = list(range_files(folder))
        server.sql("INSERT OR REPLACE INTO t VALUES (50005, -1), (60000, 1)")
        becomes(lambda: list(range_files(folder).values()), [25_000, 25_000, 11], "the last file changes")
        assert list(range_files(folder))[:2] == first[:2]
        assert [summary(folder)[name] for name in ("operation", "added-data-files", "deleted-records")] == [
            "overwrite", "1", "10"]

        # The next run finds the one file that differs.
        server.sql("PAUSE SINK lake")
        send(server, [{"id": 7, "_deleted": True}])
        server.kill()
        server.start()
        before = list(range_files(folder))
        server.sql("RESUME SINK lake")
        becomes(lambda: list(range_files(folder).values()), [24_999, 25_000, 11], "the first file changes")
        assert list(range_files(folder))[1:] == before[1:]
        becomes(lambda: server.sql("SELECT written FROM sys.sinks"), [[50_010 + 11 + 24_999]], "the written rows")

        send(server, ({"id": n, "_deleted": True} for n in range(25_000, 50_000)))
        has_rows(server, "lake", 25_010)
        assert list(range_files(folder).values()) == [24_999, 11]


def test_changing_rows_follow_columns_and_keep_refused_rows():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        folder = files.path + "/t"
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, old TEXT, amount DECIMAL(*, 9))")
        server.sql("CREATE SINK lake FROM t INTO out('t') FORMAT ICEBERG EVERY 10ms")
        has_rows(server, "lake", 0)
        server.sql("INSERT INTO t VALUES (1, 10, 'a', 1.5), (2, 20, 'b', NULL)")
        has_rows(server, "lake", 2)
        before = range_files(folder)
        server.sql("ALTER TABLE t RENAME COLUMN n TO pieces")
        server.sql("ALTER TABLE t ADD COLUMN note TEXT")
        becomes(lambda: [field[:2] for field in fields(folder)],
                [(1, "id"), (2, "pieces"), (3, "old"), (4, "amount"), (5, "note")], "the new names")
        assert range_files(folder) == before
        server.sql("ALTER TABLE t DROP COLUMN old")
        assert not json.loads(server.sql_answer("ALTER TABLE t ALTER COLUMN pieces TYPE TEXT")[2]).get("warnings")
        becomes(lambda: fields(folder), [(1, "id", "long"), (6, "pieces", "string"), (4, "amount", "decimal(38, 9)"),
                                         (5, "note", "string")], "the new type")
        has_rows(server, "lake", 2)

        def letters():
            return server.sql("SELECT key FROM sys.sink_dead_letters ORDER BY key")
        server.post("t", "".join(f'{{"id":{n},"amount":{"9" * 31}}}\n' for n in (2, 3, 4)))
        becomes(letters, [['{"id":2}'], ['{"id":3}'], ['{"id":4}']], "the refused rows")
        becomes(lambda: summary(folder)["total-records"], "1", "the table lacks them")
        send(server, [{"id": 2, "amount": 1}, {"id": 3, "_deleted": True}])
        becomes(letters, [['{"id":4}']], "one is corrected, and one deleted")
        server.sql("PAUSE SINK lake")
        send(server, [{"id": 4, "_deleted": True}])
        server.sql("RESUME SINK lake")
        becomes(letters, [], "the last was deleted during a pause")
        has_rows(server, "lake", 2)


def test_changing_rows_of_views_survive_a_new_leader():
    with Folder() as files, Cluster(env=settings(None, out=files.url)) as cluster:
        cluster.start()
        leader, node, _ = cluster.roles()
        node.sql("CREATE STREAM t (g INTEGER, ts TIMESTAMP, EVENT TIME ts)")
        views = {"few": "g, count(*) AS n FROM t GROUP BY g HAVING count(*) < 2", "total": "count(*) AS n FROM t",
                 "days": "window_start, count(*) AS n FROM TUMBLE(t, 1d) GROUP BY window_start"}
        for name, query in views.items():
            node.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT {query}")
            node.sql(f"CREATE SINK {name} FROM {name} INTO out('{name}') FORMAT ICEBERG EVERY 10ms")
        send(node, ({"g": g, "ts": "2024-05-01T00:00:00Z"} for g in (None, 1, 2)))
        has_rows(node, "few", 3)
        leader.kill()
        cluster.leader()
        send(node, ({"g": g, "ts": "2024-05-02T00:00:00Z"} for g in (None, 1)))
        for name, count in ("few", 1), ("total", 1), ("days", 2):
            has_rows(node, name, count)
        assert node.get("/iceberg/v1/namespaces/out/tables/few")["metadata"]["partition-specs"][0]["fields"] == []


def test_changing_rows_need_a_table_of_their_own():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        folder = files.path + "/t"
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY)")
        server.sql("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts)")
        server.sql("CREATE MATERIALIZED VIEW kept AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) "
                   "GROUP BY window_start KEEP 1d")
        assert "needs FORMAT ICEBERG" in refusal(server, "CREATE SINK k FROM t INTO out('t')")
        assert "FROM BEGINNING" in refusal(server, "CREATE SINK k FROM t INTO out('t') FORMAT ICEBERG FROM NOW")
        assert "without KEEP" in refusal(server, "CREATE SINK k FROM kept INTO out('t') FORMAT ICEBERG")

        def stops(sink, words):
            query = f"SELECT state, instr(error, '{words}') > 0 FROM sys.sinks WHERE name = '{sink}'"
            becomes(lambda: server.sql(query), [["stopped", 1]], words)
        server.sql("CREATE SINK events FROM s INTO out('days') FORMAT ICEBERG")
        wait_for(lambda: glob.glob(files.path + "/days/metadata/version-hint.text"), "the table")
        server.sql("DROP SINK events")
        server.sql("CREATE SINK days FROM t INTO out('days') FORMAT ICEBERG OVERWRITE")
        stops("days", "has partitions")

        def commit_as_other(change):
            table = iceberg_table(folder)
            change(table)
            with open(folder + "/next", "w") as file:
                json.dump(table, file)
            os.rename(folder + "/next", f"{folder}/metadata/v{len(glob.glob(folder + '/metadata/v*.json')) + 1}"
                                        ".metadata.json")
        server.sql("INSERT INTO t VALUES (1)")
        server.sql("CREATE SINK lake FROM t INTO out('t') FORMAT ICEBERG EVERY 10ms")
        has_rows(server, "lake", 1)
        before = range_files(folder)
        commit_as_other(lambda table: table["snapshots"][-1].update({"summary": {"operation": "replace"}}))
        server.sql("RESUME SINK lake")
        becomes(lambda: range_files(folder) not in ({}, before), True, "all files are written again")
        server.sql("DROP SINK lake")
        commit_as_other(lambda table: table["properties"].clear())
        server.sql("CREATE SINK lake FROM t INTO out('t') FORMAT ICEBERG")
        stops("lake", "OVERWRITE")
        server.sql("RESUME SINK lake OVERWRITE")
        has_rows(server, "lake", 1)


def test_changing_rows_a_sink_refuses_a_decimal_that_its_files_would_round():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, rate DECIMAL, price DECIMAL(10, 2))")
        advice = refusal(server, "CREATE SINK lake FROM t INTO out('t') FORMAT ICEBERG").split("view of ")[1]
        assert advice == "SELECT id, CAST(rate AS DECIMAL(38, 9)) AS rate, price FROM t"
        server.sql("CREATE MATERIALIZED VIEW v AS " + advice)
        server.sql("CREATE SINK lake FROM v INTO out('t') FORMAT ICEBERG")


def test_changing_rows_a_tombstone_deletes_its_row_in_postgres():
    with PostgresTarget() as postgres, KafkaServer(env=settings(None, pg=postgres.url)) as server:
        def warnings(statement):
            status, _, answer = server.sql_answer(statement)
            assert status == 200, answer
            return " ".join(json.loads(answer).get("warnings", []))

        def rows(table):
            return postgres.rows(f"SELECT sku, n FROM {table} ORDER BY sku")
        server.sql("CREATE STREAM s (sku TEXT FROM KEY, n INTEGER) PARTITIONS 1 WITH ('cleanup.policy' = 'compact')")
        assert "needs KEY" in refusal(server, "CREATE SINK k FROM s INTO pg('t') DELETE ON TOMBSTONE")
        assert "FROM KEY" in refusal(server, "CREATE SINK k FROM s INTO pg('t') KEY (n)")
        assert not warnings("CREATE SINK deletes FROM s INTO pg('deletes') KEY (sku)")
        assert not warnings("CREATE SINK says FROM s INTO pg('says') KEY (sku) DELETE ON TOMBSTONE")
        one, two = b'{"n":1}', b'{"n":2}'
        assert produce(server.kafka, "s", batch([(b"a", one), (b"b", one), (b"c", one), (b"b", None)]))[0] == 0
        becomes(lambda: rows("deletes"), ["a|1", "c|1"], "a row that comes and goes in one batch")
        assert produce(server.kafka, "s", batch([(b"a", None), (b"c", None), (b"c", two), (b"never", None)]))[0] == 0
        becomes(lambda: rows("deletes"), ["c|2"], "a row that goes and comes")
        becomes(lambda: rows("says"), ["c|2"], "the sink with the clause")
        assert verify(server, "deletes") == {}
        postgres.rows("INSERT INTO deletes (sku) VALUES ('a')")
        assert verify(server, "deletes") == {"extra": 1, "differences": ["extra a"]}
