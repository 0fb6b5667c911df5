"""Changing a running pipeline: DEFAULT from now on, RENAME COLUMN under its readers, and ALTER TABLE."""
import glob
import http.client
import json
import os
import tempfile
import threading

import pytest

from support.connectors import state_of, stops
from support.databases import LogicalPostgres
from support.decimals import wait_for_column_files
from support.evolving import columns_of, doctor, iceberg_fields, send, statement_of, warnings_of
from support.harness import FORMAT, Server, preloaded, wait_for, wait_live
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.mirrors import Case
from support.postgres import PostgresServer, connect
from support.released import CLOCK_SOURCE, WITH_DELETIONS, recorded, unpack
from support.sharded import Sharded
from support.statements import refusal, settled
from support.targets import Folder, PostgresTarget, becomes, settings
from support.three_nodes import Cluster


def test_evolving_a_default_from_now_leaves_stored_events_alone():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, c TEXT DEFAULT 'a', twin TEXT FROM '$.c', x INTEGER) PARTITIONS 2 BY n")
        grouped = "SELECT c, count(*) AS events, sum(x) AS x FROM s GROUP BY c"
        server.sql("CREATE MATERIALIZED VIEW early AS " + grouped)
        changes = ["c SET DEFAULT 'b', ALTER x SET DEFAULT 1", "c DROP DEFAULT", "c SET DEFAULT 'a' FROM NOW"]
        send(server, "s", *({"n": n} for n in range(3000)))
        for change in changes:
            assert warnings_of(server, "ALTER STREAM s ALTER " + change) == ""
            send(server, "s", *({"n": n} for n in range(1000)), {"n": 0, "c": "own", "x": 0})
        server.sql("ALTER STREAM s ALTER c SET DEFAULT 'a' FROM NOW")
        assert server.sql("SELECT count(*) FROM sys.changes WHERE statement LIKE 'ALTER%'") == [[len(changes)]]
        want = [[None, 1000, 1000], ["a", 4000, 1000], ["b", 1000, 1000], ["own", 3, 0]]
        server.kill()
        server.start()
        server.sql("CREATE MATERIALIZED VIEW later AS " + grouped)
        server.sql("CREATE STREAM copy AS SELECT * FROM s")
        for name in "later", "copy":
            wait_live(server, name)
        wait_for_column_files(server, grouped)
        for query in grouped, "SELECT * FROM early", "SELECT * FROM later", grouped.replace("FROM s", "FROM copy"):
            assert server.sql(query + " ORDER BY 1") == want, query
        assert server.sql("SELECT count(twin) FROM s") == [[3]]
        doctor(server)
        assert "early reads the column c" in refusal(server, "ALTER STREAM s ALTER c SET DEFAULT 'z' FROM BEGINNING")
        assert "BY" in refusal(server, "ALTER STREAM s ALTER n SET DEFAULT 1 FROM NOW")
        refusal(server, "ALTER STREAM s ALTER c DROP DEFAULT, ALTER c SET DEFAULT 'z' FROM NOW", 400)
        for flow in "MATERIALIZED VIEW early", "MATERIALIZED VIEW later", "STREAM copy":
            server.sql("DROP " + flow)
        shown = statement_of(server, "s")
        server.sql(shown.replace("CREATE STREAM", "CREATE OR REPLACE STREAM"))
        assert server.sql(grouped + " ORDER BY 1") == want
        server.sql(shown.replace("STREAM s", "STREAM fresh"))  # its events have no past
        send(server, "fresh", {"n": 1})
        assert server.sql("SELECT c, x FROM fresh") == [["a", 1]]
        server.sql("CREATE STREAM whole AS SELECT * FROM fresh")
        assert "whole copies whole events" in refusal(server, "ALTER STREAM fresh ALTER c DROP DEFAULT FROM NOW")
        server.sql("ALTER STREAM s ALTER c SET DEFAULT 'z' FROM BEGINNING")
        assert server.sql("SELECT c, count(*) FROM s GROUP BY c ORDER BY c") == [["own", 3], ["z", 6000]]
        for number in range(15):
            server.sql(f"ALTER STREAM s ALTER x SET DEFAULT {number + 2} FROM NOW")
            send(server, "s", {"n": 1})
        assert "limit" in refusal(server, "ALTER STREAM s ALTER x DROP DEFAULT FROM NOW", 413)


def test_evolving_a_rebuild_after_a_compaction_needs_from_retained():
    with Server() as server:
        server.sql("CREATE STREAM t (k TEXT, n INTEGER) PARTITIONS 1 BY k WITH ('cleanup.policy' = 'compact')")
        view = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT sum(n) AS {} FROM t"
        send(server, "t", *[{"k": "a", "n": 1}] * 10)
        for name in "total", "sum_of_n":
            server.sql(view.format(name))
            becomes(lambda: columns_of(server, "v"), [name], "the view")
        server.sql("ALTER STREAM t COMPACT")
        becomes(lambda: server.sql("SELECT count(*) FROM t"), [[1]], "the compaction")
        assert "compacted" in refusal(server, view.format("total"))
        assert server.sql("SELECT * FROM v") == [[10]]
        server.sql(view.format("total") + " FROM RETAINED")
        becomes(lambda: server.sql("SELECT total FROM v"), [[1]], "the rebuilt view")


# Each reads `{s}` and the table `{t}`. The pipelines a and b are the same, but only a's columns are renamed.
PIPELINES = "a_", "b_"
READERS = [
    "MATERIALIZED VIEW {p}sums AS SELECT g, sum(n) AS n, max(n) - min(n) AS spread, count(*) FILTER (WHERE n > 2) AS "
    "large, count(DISTINCT (g, n)) AS kinds FROM {s} WHERE n > 0 GROUP BY g HAVING n > 1 AND count(g) > 0",
    "MATERIALIZED VIEW {p}hours AS SELECT window_start, count(*) AS events, last(email) AS who FROM TUMBLE({s}, 1h) "
    "GROUP BY window_start, upper(g) HAVING upper(g) <> 'Z'",
    "MATERIALIZED VIEW {p}old AS SELECT window_start, g, sum(n) FROM TUMBLE({s}, 1h) GROUP BY 1, 2 SEMANTICS 2",
    "MATERIALIZED VIEW {p}labels AS SELECT label, sum(e.n) AS total FROM {s} e "
    "JOIN {t} FOR SYSTEM_TIME AS OF PROCTIME() l ON l.k = e.g GROUP BY label",
    "MATERIALIZED VIEW {p}best AS SELECT *, row_number() OVER (PARTITION BY g ORDER BY n DESC) AS rank FROM {s} "
    "QUALIFY rank <= 2",
    "MATERIALIZED VIEW {p}nested AS WITH w AS (SELECT g, n + 1, email FROM {s}) SELECT g, sum(\"n + 1\") AS total, "
    "min(email) AS who FROM w GROUP BY g",
    "MATERIALIZED VIEW {p}rows AS SELECT l.*, v.n FROM {t} l JOIN {p}sums v ON v.g = l.k",
    "STREAM {p}lines AS SELECT g, n * 2 AS twice, label, extract(hour FROM ts) AS hour FROM {s} LEFT JOIN {t} ON k = g",
    "STREAM {p}whole AS SELECT * FROM {s} WHERE n > 1",
    "STREAM {p}both AS SELECT n FROM {s} UNION ALL SELECT -n FROM {s} WHERE g = 'x'",
    "STREAM {p}pairs AS SELECT a.n, b.n AS m FROM {s} a JOIN {s} b ON a.g = b.g AND b.ts - a.ts BETWEEN 1 AND 1h "
    "LATENESS 1d",
    "STREAM {p}running AS SELECT n, sum(n) OVER (PARTITION BY g ORDER BY ts) AS so_far FROM {s} LATENESS 0",
    "TABLE {p}latest AS SELECT g, n FROM {s} PRIMARY KEY (g) DELETE WHEN n = 4",
    "VIEW {p}star AS SELECT * FROM {s} ORDER BY n",
    "VIEW {p}plain AS SELECT g, n + 1, email, (SELECT max(n) FROM {s} i WHERE i.g = o.g) AS most, label FROM {s} o "
    "JOIN {t} ON k = g WHERE n > 1 ORDER BY n",
    "VIEW {p}above AS SELECT g, count(*) AS events FROM {p}star GROUP BY g",
    "VIEW {p}history AS SELECT k, label FROM \"{t} (changes)\"",
]


def create_pipeline(server, p):
    server.sql(f"CREATE STREAM {p}s (x TEXT, g TEXT, n INTEGER CHECK (n > 0), ts TIMESTAMP, payload JSON FROM '$', "
               "EVENT TIME ts) PARTITIONS 1")
    server.sql(f"CREATE TABLE {p}t (k TEXT PRIMARY KEY, label TEXT)")
    for reader in READERS:
        server.sql("CREATE " + reader.format(p=p, s=p + "s", t=p + "t"))
        settled(server)


def assert_same_pipelines(server):
    for reader in READERS:
        name = reader.partition("{p}")[2].split()[0]
        a, b = (json.loads(server.sql_answer(f"SELECT * FROM {p}{name}")[2]) for p in PIPELINES)
        assert a["rows"] and a["columns"] == b["columns"], (name, a, b)
        assert sorted(a["rows"], key=str) == sorted(b["rows"], key=str), (name, a, b)


@pytest.mark.costly
def test_evolving_readers_follow_a_rename_and_keep_their_columns():
    with Server() as server:
        for p in PIPELINES:
            create_pipeline(server, p)
        sent, members = [], {}

        def go_on():
            for _ in range(3):
                n = len(sent) + 1
                sent.append({"x": "x", "g": "xy"[n % 2], "n": n, "ts": f"2026-01-01T10:{n:02}:00Z", "email": f"{n}@x"})
            for p in PIPELINES:
                send(server, p + "t", {"k": sent[-1]["g"], "label": f"l{len(sent)}"})
                send(server, p + "s", *(one | members for one in sent[-3:]))
            assert_same_pipelines(server)
        go_on()
        server.sql('ALTER STREAM a_s RENAME n TO amount, RENAME g TO "the group", RENAME ts TO at')
        go_on()
        server.sql("ALTER TABLE a_t RENAME k TO g, RENAME label TO caption")
        server.sql("ALTER STREAM a_s RENAME payload TO event, RENAME x TO y, RENAME amount TO x, RENAME y TO amount")
        members.update(amount="x")  # the column that was x has given up that name
        go_on()
        for end in server.kill, server.stop:
            end()
            server.start()
            go_on()
        assert columns_of(server, "a_s")[:5] == ["amount", "the group", "x", "at", "event"]
        assert "sum(x)" in str(server.sql("EXPLAIN VIEW a_sums"))
        assert server.post("a_s", '{"n":0,"ts":"2026-01-01"}')[1]["errors"][0]["code"] == "check_failed"
        doctor(server)


@pytest.mark.costly
def test_evolving_flows_of_version_0_3_go_on_after_all_their_columns_are_renamed():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        age = unpack(WITH_DELETIONS, "clean", os.path.join(folder, "d"))
        clock = {"LD_PRELOAD": preloaded(folder, CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
        with Server(folder, env=clock) as server:
            wait_for(lambda: server.sql("SELECT format FROM sys.nodes") == [[FORMAT]], "the raise")
            streams = {name: statement_of(server, name) for name, in server.sql("SELECT name FROM sys.streams")}
            declared = {name: "TABLE" if text.startswith("CREATE TABLE") else "STREAM"
                        for name, text in streams.items() if " AS SELECT " not in text}
            columns = {name: [one for one in columns_of(server, f'"{name}"') if one[0] != "_"] for name in declared}

            def rename_all(old, new):
                for name, kind in declared.items():
                    changes = ", ".join(f'RENAME "{old}{one}" TO "{new}{one}"' for one in columns[name])
                    server.sql(f'ALTER {kind} "{name}" {changes}')
            rename_all("", "new ")
            server.stop()
            server.start()
            for stream in "payments", "orders":
                with open(os.path.join(WITH_DELETIONS, f"after.{stream}.ndjson")) as events:
                    assert server.post(stream, events.read())[1]["rejected"] == 0
            rename_all("new ", "")
            for statement, rows in recorded("answers.after.json.gz", WITH_DELETIONS).items():
                assert server.sql(statement) == rows, statement


def test_evolving_a_rename_that_cannot_be_followed_is_refused_whole():
    with Server() as server:
        server.sql("CREATE STREAM s (g TEXT, n INTEGER, m INTEGER, payload JSON FROM '$')")
        server.sql("CREATE TABLE t (g TEXT PRIMARY KEY, label TEXT)")
        for reader in ("MATERIALIZED VIEW fine AS SELECT sum(n) AS n FROM s",
                       "MATERIALIZED VIEW hidden AS SELECT count(*) AS total FROM s GROUP BY n HAVING total > 1",
                       "MATERIALIZED VIEW member AS SELECT * FROM (SELECT max(email) AS who, sum(n) AS n FROM s)",
                       "STREAM joined AS SELECT n, label FROM s JOIN t ON t.g = s.g",
                       "VIEW by_name AS SELECT label FROM s JOIN t USING (g)",
                       "VIEW above AS SELECT (SELECT s.m FROM by_name) AS m FROM s"):
            server.sql("CREATE " + reader)
        definitions = "SELECT statement FROM sys.changes UNION ALL SELECT sql FROM sys.plain_views"
        before = server.sql(definitions), statement_of(server, "s")
        for change, names in (("n TO total", ["hidden"]), ("n TO email", ["member"]), ("n TO label", ["joined"]),
                              ("g TO k", ["by_name", "USING"]),
                              ("n TO total, RENAME g TO k", ["hidden", "by_name"])):
            said = refusal(server, "ALTER STREAM s RENAME " + change)
            assert all(name in said for name in names) and "fine" not in said, said
        said = refusal(server, "ALTER STREAM s DROP COLUMN n")
        assert all(f"{name} reads the column n" in said for name in ("fine", "hidden", "member", "joined")), said
        assert (server.sql(definitions), statement_of(server, "s")) == before
        server.sql("CREATE ALERT high AS SELECT g FROM s WHERE n > 9")
        server.sql("CREATE ALERT other AS SELECT g FROM s WHERE m > 9")
        assert server.request("PUT", "/v1/queries/sums", json.dumps({"sql": "SELECT sum(n) FROM s"}))[0] == 200
        assert not warnings_of(server, "ALTER STREAM s RENAME n TO amount, RENAME m TO k")
        assert server.sql("SELECT sql FROM sys.stored_sql WHERE name <> 'by_name' ORDER BY name") == [
            ["SELECT (SELECT s.k FROM by_name) AS m FROM s"], ["SELECT g FROM s WHERE amount > 9"],
            ["SELECT g FROM s WHERE k > 9"], ['SELECT sum(amount) AS "sum(n)" FROM s']]


@pytest.mark.slow
def test_evolving_a_table_changes_under_its_readers():
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER) PARTITIONS 1")
        server.sql("CREATE TABLE t (gone TEXT, k INTEGER PRIMARY KEY, n INTEGER, d DECIMAL(4, 2), ok BOOLEAN, "
                   "label TEXT NOT NULL)")
        server.sql("CREATE STREAM joined AS SELECT label FROM s JOIN t ON t.k = s.k")
        server.sql("CREATE MATERIALIZED VIEW best AS SELECT k, label FROM t ORDER BY label DESC LIMIT 2")
        server.sql("CREATE MATERIALIZED VIEW counts AS SELECT length(label) AS size, count(*) AS n FROM t GROUP BY 1")
        rows = {k: f"l{k:04}" for k in range(3000)}
        send(server, "t", *({"gone": "x", "k": k, "n": k, "d": 1.5, "ok": True, "label": rows[k]} for k in rows))
        looked_up = []

        def go_on():
            k = len(looked_up) + 10
            rows[k] = f"new {k}"
            del rows[k + 100]
            send(server, "t", {"k": k, "label": rows[k]}, {"k": k + 100, "_deleted": True})
            send(server, "s", {"k": k}, {"k": k + 100}, {"k": 7})
            looked_up.extend([[rows[k]], [rows[7]]])
            assert server.sql("SELECT * FROM joined") == looked_up
            assert server.sql("SELECT label FROM best ORDER BY 1") == [[label] for label in sorted(rows.values())[-2:]]
            assert server.sql("SELECT sum(n), sum(n * size) FROM counts") == [[len(rows), len("".join(rows.values()))]]
        for change, row, restart in (
                ("ADD COLUMN c TEXT DEFAULT 'x'", ["x", 7, 7, 1.5, True, "l0007", "x"], None),
                ("DROP COLUMN gone, RENAME label TO caption", [7, 7, 1.5, True, "l0007", "x"], server.kill),
                ("ALTER n TYPE REAL, ALTER d TYPE DECIMAL(9, 2)", [7, 7.0, 1.5, True, "l0007", "x"], server.stop),
                ("ALTER d TYPE TEXT, ALTER ok TYPE TEXT, DROP n", [7, "1.50", "true", "l0007", "x"], None),
                ("RENAME k TO id, ADD gone INTEGER, ALTER c SET DEFAULT 'y'",
                 [7, "1.50", "true", "l0007", "x", None], server.kill)):
            server.sql("ALTER TABLE t " + change)
            go_on()
            if restart:
                restart()
                server.start()
                go_on()
            assert server.sql("SELECT * FROM t LIMIT 1 OFFSET 7") == [row], change
        server.sql("INSERT INTO t (id, caption) VALUES (-1, 'inserted')")
        assert server.sql("SELECT caption, c FROM t WHERE id = -1") == [["inserted", "y"]]
        assert server.post("t", '{"k":1}')[1]["errors"][0]["code"] == "check_failed"
        assert "its columns were changed" in doctor(server)
        server.sql("DELETE FROM t WHERE id = -1")
        for change, why in (("DROP id", "PRIMARY KEY"), ("ALTER id TYPE TEXT", "PRIMARY KEY"),
                            ("DROP caption", "joined reads the column caption"),
                            ("ALTER d TYPE INTEGER", "can only become"), ("DROP _deleted", "_deleted"),
                            ("ALTER c SET FROM '$.e'", "add a column"), ("RENAME TO u", "cannot be renamed")):
            assert why in refusal(server, "ALTER TABLE t " + change), change
        assert "ALTER TABLE" in refusal(server, "ALTER STREAM t ADD e TEXT", 400)
        assert "it is a stream" in refusal(server, "ALTER TABLE s FOLLOW MIGRATIONS ON", 404)
        server.sql("ALTER TABLE t ADD label TEXT FROM '$.other'")
        server.sql("CREATE MATERIALIZED VIEW fresh AS SELECT c, count(*) AS n FROM t GROUP BY c")
        settled(server)
        doctor(server)
        go_on()
        assert server.sql("SELECT * FROM fresh ORDER BY c") == server.sql("SELECT c, count(*) FROM t GROUP BY c")


def test_evolving_a_tail_of_a_table_begins_again_with_its_new_columns():
    with Server() as server:
        server.sql("CREATE TABLE t (gone TEXT, k INTEGER PRIMARY KEY, n INTEGER)")
        send(server, "t", {"gone": "x", "k": 1, "n": 2})
        with Tail(server, "/v1/views/t/tail") as tail:
            tail.until_live()
            for change, row in ("DROP gone", {"k": 1, "n": 2}), ("RENAME n TO m", {"k": 1, "m": 2}):
                server.sql("ALTER TABLE t " + change)
                assert tail.next()[0] == "resync"
                with Tail(server, "/v1/views/t/tail") as later:
                    assert [data["row"] for _, data in later.until_live()] == [row]
                assert [data["row"] for _, data in tail.until_live()] == [row]


def test_evolving_a_table_as_select_gains_columns_for_later_changes():
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, at TIMESTAMP, n INTEGER, m INTEGER) PARTITIONS 1")
        table = "CREATE OR REPLACE TABLE t AS SELECT k, at, {} FROM s PRIMARY KEY (k, at) DELETE WHEN n = 0 FROM NOW"
        server.sql(table.format("n"))
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT * FROM t")
        send(server, "s", *({"k": "a", "at": f"2026-01-0{n}", "n": n, "m": 9} for n in (1, 2, 3)))
        for other in "n + 1 AS n", "n + 1 AS n, m", "m, n":
            refusal(server, table.format(other) + " KEEP RESULTS")
        assert "OR REPLACE TABLE" in refusal(server, "ALTER TABLE t ADD m INTEGER", 400)
        server.sql(table.format("n, m") + " KEEP RESULTS")
        send(server, "s", {"k": "a", "at": "2026-01-02", "n": 5, "m": 6}, {"k": "a", "at": "2026-01-03", "n": 0})
        for _ in range(2):
            assert server.sql("SELECT n, m FROM t ORDER BY at") == [[1, None], [5, 6]]
            assert columns_of(server, "v") == ["k", "at", "n"] and server.sql("SELECT sum(n) FROM v") == [[6]]
            server.kill()
            server.start()


@pytest.mark.costly
def test_evolving_sinks_follow_a_rename_or_keep_filling_the_old_column():
    with PostgresTarget() as postgres, Folder() as folder, \
            Server(env=settings(None, pg=postgres.url, lake=folder.url)) as server:
        postgres.rows("CREATE TABLE theirs (id text PRIMARY KEY, a int CHECK (a <> 13), b int)")
        server.sql("CREATE STREAM s (old TEXT, id TEXT, a INTEGER, b INTEGER) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM s GROUP BY id")
        sinks = {"own": "pg('own')", "theirs": "pg('theirs') KEY (id)", "ice": "lake('ice') FORMAT ICEBERG EVERY 100ms",
                 "files": "lake('files') FORMAT PARQUET EVERY 100ms"}
        for name, target in sinks.items():
            server.sql(f"CREATE SINK {name} FROM s INTO {target}")
        server.sql("CREATE SINK groups FROM v INTO pg('groups')")
        assert "groups" in refusal(server, "ALTER STREAM s RENAME id TO key")
        server.sql("DROP SINK groups")

        def arrives(count, **event):
            send(server, "s", event)
            passed = "SELECT written + dead_letters FROM sys.sinks"
            becomes(lambda: server.sql(passed), [[count]] * len(sinks), "the sinks")
        arrives(1, id="1", a=13, b=2)
        first = iceberg_fields(folder, "ice")
        server.sql("PAUSE SINK own")
        server.sql("ALTER STREAM s DROP old, RENAME a TO c, RENAME b TO a, RENAME c TO b, RENAME id TO key")
        server.sql("RESUME SINK own")
        arrives(2, id="2", b=3, a=4)
        server.kill()
        server.start()
        server.sql("ALTER STREAM s RENAME b TO old, ADD COLUMN id INTEGER FROM '$.serial'")
        arrives(3, id="3", b=5, a=6, serial=7)
        # The name `old` is taken by the dropped column.
        assert postgres.rows("SELECT key, b, a, id FROM own ORDER BY 1") == ["1|13|2|", "2|3|4|", "3|5|6|7"]
        assert iceberg_fields(folder, "ice") == {"old": first["old"], "key": first["id"], "b": first["a"],
                                                 "a": first["b"], "id": iceberg_fields(folder, "ice")["id"]}
        for name, kept in ("own", "old as b"), ("ice", "old as b"), ("theirs", "key as id"), ("files", "a as b"):
            becomes(lambda: kept in state_of(server, name, "warning")[0], True, "the warning of " + name)
        for path in glob.glob(folder.path + "/files/*/*.parquet"):
            with open(path, "rb") as file:
                assert b"key" not in file.read(), path
        postgres.rows("ALTER TABLE theirs DROP CONSTRAINT theirs_a_check")
        server.sql("ALTER SINK theirs RESEND DEAD LETTERS")
        becomes(lambda: postgres.rows("SELECT * FROM theirs ORDER BY 1"), ["1|13|2|", "2|3|4|", "3|5|6|7"], "theirs")
        for name in "own", "ice":
            assert server.cli("sink", "verify", name).returncode == 0
        assert "own" in warnings_of(server, "ALTER STREAM s ALTER a TYPE TEXT")
        assert "column a has changed" in stops(server, "own")


def test_evolving_a_tables_sink_and_a_mirror_follow_alter_table():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "parts")
        t.there("CREATE TABLE @ (id int PRIMARY KEY, gone text, n int); INSERT INTO @ VALUES (1, 'x', 5), (2, 'y', 6)")
        t.begin()
        t.here("CREATE SINK out FROM @ INTO pg('out')")
        becomes(lambda: t.there("SELECT id, n FROM out ORDER BY 1"), ["1|5", "2|6"], "the first rows")
        assert "is a mirror" in warnings_of(server, t.own("ALTER TABLE @ DROP gone, RENAME n TO pieces, "
                                                          "RENAME id TO part"))
        t.there("ALTER TABLE @ ADD note text DEFAULT 'new'")
        t.there("UPDATE @ SET n = 7 WHERE id = 1; DELETE FROM @ WHERE id = 2")
        becomes(lambda: t.here("SELECT * FROM @"), [[1, 7, "new"]], "the mirror")
        becomes(lambda: t.there("SELECT part, pieces, note FROM out"), ["1|7|new"], "the sink")
        t.here("ALTER TABLE @ ALTER pieces TYPE TEXT")
        becomes(lambda: t.there("SELECT pieces, pg_typeof(pieces) FROM out"), ["7|text"], "the new type")


def test_evolving_stays_within_a_keys_scope_and_works_on_the_postgres_port():
    with Server(env=keys_variable()) as server:
        ops, admin = Client(server, "ops"), Client(server, "shop_admin")
        for name in "shop_t", "secret":
            ops.sql(f"CREATE TABLE {name} (k TEXT PRIMARY KEY, n INTEGER)")
        assert admin.attempt("ALTER TABLE secret ADD m TEXT")[0] == 404
        for reader in "VIEW hidden", "MATERIALIZED VIEW hidden":
            ops.sql(f"CREATE {reader} AS SELECT a.n FROM shop_t a JOIN secret b ON a.k = b.k")
            status, said = admin.attempt("ALTER TABLE shop_t RENAME n TO m")[:2]
            assert status == 403 and "hidden" not in str(said), said
            ops.sql("DROP " + reader)
        admin.sql("CREATE VIEW shop_v AS SELECT n FROM shop_t")
        admin.sql("ALTER TABLE shop_t RENAME n TO m")
        assert admin.sql("SELECT sql FROM sys.plain_views") == [["SELECT m AS n FROM shop_t"]]
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER); INSERT INTO t VALUES (1, 2)")
        assert session.execute("ALTER TABLE t ADD COLUMN c TEXT DEFAULT 'x'").statusmessage == "ALTER TABLE"
        session.execute('ALTER TABLE "t" RENAME COLUMN "n" TO "m"')
        assert session.execute("SELECT m, c FROM t").fetchall() == [(2, "x")]


def test_evolving_a_plain_view_in_another_shard_is_named_by_a_rename():
    with Sharded((1, 1)) as cluster:
        cluster.start()
        home = cluster.shards[0][0]
        home.sql("CREATE TABLE t (k TEXT PRIMARY KEY, n INTEGER, m INTEGER) SHARD 1")
        home.sql("CREATE VIEW v AS SELECT n FROM t")
        assert "breaks plain view v" in warnings_of(home, "ALTER TABLE t RENAME n TO x")
        home.sql("ALTER TABLE t RENAME x TO n")
        home.sql("ALTER TABLE t RENAME m TO x, ADD c TEXT DEFAULT 'c'")
        home.sql("INSERT INTO t (k, n, x) VALUES ('a', 1, 2)")
        assert home.sql("SELECT * FROM t, v") == [["a", 1, 2, "c", 1]]


@pytest.mark.slow
def test_evolving_three_nodes_stay_equal_while_senders_go_on_and_leaders_die():
    with PostgresTarget() as postgres, Folder() as folder, \
            Cluster(env=settings(None, pg=postgres.url, lake=folder.url)) as cluster:
        cluster.start()
        wait_for(lambda: cluster.nodes[0].sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the raise")
        for statement in ("STREAM s (id INTEGER, g INTEGER, n INTEGER DEFAULT 1, DEDUP KEY (id) WITHIN 1h)",
                          "TABLE t (gone TEXT, k INTEGER PRIMARY KEY, w INTEGER)",
                          "MATERIALIZED VIEW sums AS SELECT sum(n * w) AS total FROM s "
                          "JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON k = g",
                          "STREAM lines AS SELECT id, n FROM s", "VIEW plain AS SELECT sum(n) AS total FROM s",
                          "MATERIALIZED VIEW weights AS SELECT sum(w) AS w FROM t", "SINK pg FROM s INTO pg('pay')",
                          "SINK ice FROM s INTO lake('pay') FORMAT ICEBERG EVERY 200ms"):
            cluster.leader().sql("CREATE " + statement)
        cluster.leader().sql("INSERT INTO t VALUES ('x', 0, 10), ('y', 1, 10)")
        stored, stop = [], threading.Event()

        def run():
            while not stop.wait(0.05):
                for node in cluster.nodes:
                    try:
                        if node.post("s", json.dumps({"id": len(stored), "g": len(stored) % 2}))[0] == 200:
                            stored.append(len(stored))
                            break
                    except (OSError, http.client.HTTPException):
                        continue

        def more_events():
            count = len(stored)
            wait_for(lambda: len(stored) > count + 2, "more events")
        sender = threading.Thread(target=run)
        sender.start()
        try:
            for changes in (["STREAM s RENAME n TO amount, RENAME id TO event", "TABLE t DROP gone, ADD c TEXT"],
                            ["STREAM s ALTER amount SET DEFAULT 2 FROM NOW", "TABLE t RENAME w TO weight"]):
                more_events()
                leader = cluster.leader()
                for change in changes:
                    cluster.others(leader)[0].sql("ALTER " + change)
                leader.kill()
                more_events()
                leader.start()
                cluster.wait_until_whole()
        finally:
            stop.set()
            sender.join()
        events = cluster.same_rows("SELECT event, amount FROM s ORDER BY 1")
        amounts = [amount for _, amount in events]
        assert [event for event, _ in events][:len(stored)] == stored and len(events) <= len(stored) + 1
        assert amounts == sorted(amounts) and set(amounts) == {1, 2}
        assert cluster.same_rows("SELECT id, n FROM lines ORDER BY 1") == events
        assert cluster.same_rows("SELECT * FROM sums, plain, weights") == [[10 * sum(amounts), sum(amounts), 20]]
        assert cluster.same_rows("SELECT k, weight, c FROM t ORDER BY 1") == [[0, 10, None], [1, 10, None]]
        lines = [f"{event}|{amount}" for event, amount in events]
        becomes(lambda: postgres.rows("SELECT event, amount FROM pay ORDER BY 1"), lines, "the sink's table")
        becomes(lambda: cluster.leader().sql("SELECT written FROM sys.sinks"), [[len(events)]] * 2, "the sinks")
        assert iceberg_fields(folder, "pay") == {"event": 1, "g": 2, "amount": 3}
        assert cluster.leader().cli("sink", "verify", "ice").returncode == 0


def test_evolving_flows_of_the_newest_semantics_follow_a_wider_type() -> None:
    with Server() as server:
        server.sql("CREATE STREAM e (u TEXT, d INTEGER)")
        server.sql("CREATE STREAM f AS SELECT u, d FROM e")
        server.sql("CREATE TABLE t AS SELECT u, d FROM e PRIMARY KEY (u)")
        server.sql("ALTER STREAM e ALTER COLUMN d TYPE REAL")
        server.sql("INSERT INTO e VALUES ('a', 1.5)")
        wait_for(lambda: server.sql("SELECT d FROM f UNION ALL SELECT d FROM t") == [[1.5], [1.5]], "both flows")
