"""Replacing and rebuilding a view under its readers and sinks, and KEEP HISTORY."""
import json
import pathlib
import random

import pytest

from support.evolving import columns_of, doctor, send, warnings_of
from support.harness import Server, wait_live
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.postgres import PostgresServer, connect
from support.replacing import EVENTS, HOUR, START, TIMED_EVENTS, assert_follow, expire_all, replace
from support.sharded import Sharded
from support.statements import refusal, settled
from support.targets import Folder, PostgresTarget, becomes, settings


@pytest.mark.costly
def test_replacing_readers_get_the_new_rows_and_lose_the_old_ones():
    readers = {
        "total": "SELECT sum(n) AS n, count(*) AS groups FROM v",
        "by_g": "SELECT g, max(n) AS most, string_agg(CAST(n AS TEXT), ',' ORDER BY n) AS every FROM v GROUP BY g",
        "named": "SELECT label, sum(n) AS n FROM v LEFT JOIN labels ON k = g GROUP BY label",
        "share": "SELECT g, sum(most - n) AS behind FROM v JOIN by_g USING (g) GROUP BY g",
        "above": "SELECT g, most FROM by_g ORDER BY most DESC, g LIMIT 2",
    }
    definitions = [
        "SELECT count(*) AS events, sum(n * 2) AS n, g FROM s WHERE g < 3 GROUP BY g",
        "SELECT h, g, sum(n) AS n FROM s GROUP BY g, h",
        "SELECT window_start, max(n) AS n, g FROM TUMBLE(other, 1h) GROUP BY window_start, g",
        "SELECT k AS g, weight AS n FROM labels",
        "SELECT g, n FROM deep WHERE n > 0",
        "SELECT g, 0 AS unread, sum(n) AS n FROM s GROUP BY g",
    ]
    chance = random.Random(1)
    with Server() as server:
        def more_events():
            for stream in "s", "other":
                send(server, stream, *({"g": chance.randrange(5), "h": chance.randrange(3), "n": chance.randrange(99),
                                        "ts": START + chance.randrange(3 * HOUR)} for _ in range(20)))
            send(server, "labels", {"k": chance.randrange(5), "label": chance.choice("ab"), "weight": 7})
        for stream in "s", "other":
            server.sql(TIMED_EVENTS.format(stream))
        server.sql("CREATE TABLE labels (k INTEGER PRIMARY KEY, label TEXT, weight INTEGER)")
        replace(server, "v", definitions[-1])
        for name, query in readers.items():
            replace(server, name, query)
        replace(server, "young", "SELECT g, min(n) + 1 AS n FROM other GROUP BY g")
        replace(server, "deep", "SELECT g, n FROM young")
        more_events()
        for number, query in enumerate(definitions):
            replace(server, "v", query)
            assert_follow(server, readers)
            if number % 2 == 0:
                more_events()
                server.kill()
                server.start()
            else:
                assert "differ" not in doctor(server)
            more_events()
            assert_follow(server, readers if "TUMBLE" in query else {"v": query, **readers})
        assert server.sql("SELECT source FROM sys.lineage WHERE target = 'share' ORDER BY 1") == [["by_g"], ["v"]]
        replace(server, "v", definitions[2])
        server.sql("DROP STREAM s")
        assert server.sql("SELECT DISTINCT stream FROM sys.views WHERE name IN ('total', 'above')") == [["other"]]
        doctor(server)
        assert_follow(server, readers)
        server.sql("DROP STREAM other CASCADE")
        assert server.sql("SELECT name FROM sys.views") == [["labels"]]


def test_replacing_streams_join_the_new_rows_from_then_on():
    with Server() as server:
        for stream in "s", "asks":
            server.sql(EVENTS.format(stream))
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT g, sum(n) AS total, 'old' AS word FROM s GROUP BY g")
        server.sql("CREATE STREAM answers AS SELECT a.n, total, word FROM asks a LEFT JOIN v ON v.g = a.g")
        server.sql("CREATE STREAM below AS SELECT a.n, total FROM asks a ASOF JOIN v ON v.g <= a.g")
        server.sql("CREATE MATERIALIZED VIEW summed AS SELECT word, sum(total) AS total FROM asks a JOIN v "
                   "FOR SYSTEM_TIME AS OF PROCTIME() ON v.g = a.g GROUP BY word")
        settled(server)
        send(server, "s", {"g": 1, "n": 1}, {"g": 2, "n": 2})
        send(server, "asks", {"g": 1, "n": 1}, {"g": 2, "n": 2})
        # The new view is younger than its readers, and reads their stream too. They must see its rows of that entry.
        replace(server, "v", "SELECT 'new' AS word, max(h) AS more, sum(n * 10) AS total, g FROM asks WHERE g = 1 "
                             "GROUP BY g")
        send(server, "asks", {"g": 1, "n": 3}, {"g": 2, "n": 4})
        server.kill()
        server.start()
        send(server, "asks", {"g": 1, "n": 5})
        server.sql("ALTER MATERIALIZED VIEW v REBUILD")
        settled(server)
        doctor(server)
        send(server, "asks", {"g": 1, "n": 6})
        assert server.sql("SELECT * FROM answers ORDER BY n") == [
            [1, 1, "old"], [2, 2, "old"], [3, 40, "new"], [4, None, None], [5, 90, "new"], [6, 150, "new"]]
        assert server.sql("SELECT total FROM below ORDER BY n") == [[1], [2], [40], [40], [90], [150]]
        assert server.sql("SELECT * FROM summed ORDER BY 1") == [["new", 280], ["old", 3]]


def test_replacing_under_a_reader_whose_stream_has_lost_a_column():
    with Server() as server:
        server.sql(EVENTS.format("s"))
        server.sql("CREATE STREAM asks (gone TEXT, g INTEGER, n INTEGER)")
        replace(server, "v", "SELECT g, sum(n) AS total FROM s GROUP BY g")
        replace(server, "best", "SELECT a.n, total FROM (SELECT g, n FROM asks ORDER BY n DESC LIMIT 2) a "
                                "JOIN v ON v.g = a.g")
        send(server, "s", {"g": 1, "n": 10})
        send(server, "asks", {"g": 1, "n": 2})
        server.sql("ALTER STREAM asks DROP gone, RENAME n TO m")
        replace(server, "v", "SELECT sum(n * 2) AS total, g FROM s GROUP BY g")
        send(server, "asks", {"gone": "x", "g": 1, "n": 3})
        assert server.sql("SELECT * FROM best ORDER BY 1") == [[2, 20], [3, 20]]


def test_replacing_is_refused_whole_and_names_what_is_in_the_way():
    with Server() as server:
        server.sql(EVENTS.format("s"))
        send(server, "s", {"g": 1, "h": 1, "n": 5})
        replace(server, "v", "SELECT g, sum(n) AS n, count(*) AS events FROM s GROUP BY g")
        replace(server, "copied", "SELECT g, n FROM v")
        replace(server, "busy", "SELECT count(*) AS groups FROM v WHERE events > 1")
        server.sql("CREATE STREAM joined AS SELECT s.h, v.n FROM s JOIN v ON v.g = s.g")
        settled(server)

        def refused(query, status=409):
            return refusal(server, "CREATE OR REPLACE MATERIALIZED VIEW v AS " + query, status)
        said = refused("SELECT g, max(h) AS h FROM s GROUP BY g")
        for part in "copied reads the column n, which would be gone", "busy reads the column events", "joined reads":
            assert part in said, said
        said = refused("SELECT g, avg(n) AS n, count(*) AS events FROM s GROUP BY g")
        assert "copied reads the column n, which would be REAL instead of INTEGER" in said and "busy" not in said, said
        said = refused("SELECT g, h, sum(n) AS n, count(*) AS events FROM s GROUP BY g, h")
        assert "copied takes its key from it" in said and "joined joins it by the key (g)" in said, said
        assert "cannot read itself" in refused("SELECT g, n, events FROM v")
        assert "copied reads v" in refused("SELECT g, n, n AS events FROM copied")
        assert "joined reads v" in refused("SELECT h AS g, sum(n) AS n, count(*) AS events FROM joined GROUP BY h")
        replace(server, "c1", "SELECT g, sum(n) AS n FROM s GROUP BY g")
        for number in range(2, 8):
            replace(server, f"c{number}", f"SELECT g, n FROM c{number - 1}")
        assert "chain of more than 8" in refused("SELECT g, n, n AS events FROM c7", 413)
        assert server.sql("SELECT * FROM v, busy") == [[1, 5, 1, 0]]
        # A column may get another type where its reader keeps its own.
        replace(server, "v", "SELECT g, sum(n) AS n, count(*) * 1.5 AS events FROM s GROUP BY g")
        assert server.sql("SELECT * FROM busy") == [[1]]

        # After a replacement, an old stream can close a cycle through a table that is older still.
        server.sql("CREATE TABLE latest AS SELECT h, n FROM joined PRIMARY KEY (h)")
        settled(server)
        server.sql("CREATE STREAM copy AS SELECT g, n FROM s")
        settled(server)
        replace(server, "v", "SELECT g, sum(n) AS n, count(*) AS events FROM copy GROUP BY g")
        assert "latest reads copy" in refusal(
            server, "CREATE OR REPLACE STREAM copy AS SELECT g, s.n FROM s JOIN latest ON latest.h = s.h FROM NOW")

        for name in "s", "latest", "absent":
            assert "no materialized view" in refusal(server, f"ALTER MATERIALIZED VIEW {name} REBUILD", 404)
        server.sql("ALTER MATERIALIZED VIEW IF EXISTS absent REBUILD")
        server.sql("CREATE MATERIALIZED VIEW recent AS SELECT count(*) AS n FROM s FROM NOW")
        assert "FROM NOW" in refusal(server, "ALTER MATERIALIZED VIEW recent REBUILD")
        assert "TUMBLE or HOP" in refusal(server, "ALTER MATERIALIZED VIEW v REBUILD KEEP HISTORY")


def test_replacing_a_rebuild_forgets_deleted_events_and_takes_the_present_table():
    with Server() as server:
        server.sql(EVENTS.format("s"))
        server.sql("CREATE TABLE prices (g INTEGER PRIMARY KEY, price INTEGER)")
        server.sql("INSERT INTO prices VALUES (1, 10)")
        replace(server, "v", "SELECT s.g, sum(n * price) AS due FROM s "
                             "JOIN prices FOR SYSTEM_TIME AS OF PROCTIME() p ON p.g = s.g GROUP BY s.g")
        replace(server, "total", "SELECT sum(due) AS due FROM v")
        send(server, "s", {"g": 1, "n": 1}, {"g": 1, "n": 500})
        server.sql("DELETE FROM s WHERE n = 500 KEEP RESULTS")
        server.sql("INSERT OR REPLACE INTO prices VALUES (1, 20)")
        assert server.sql("SELECT * FROM total") == [[5010]]
        with Tail(server, "/v1/views/total/tail") as tail:
            tail.until_live()
            server.sql("ALTER MATERIALIZED VIEW V REBUILD WITH CURRENT TABLES")
            assert tail.next()[1]["row"] == {"due": 20}
        server.sql("ALTER MATERIALIZED VIEW total REBUILD")
        settled(server)
        assert server.sql("SELECT * FROM v, total") == [[1, 20, 20]]
        assert server.sql("SELECT count(*) FROM sys.changes WHERE statement LIKE '%REBUILD%'") == [[2]]
        # CASCADE reaches a reader that is older than the view.
        replace(server, "shown", "SELECT g, due FROM v")
        server.sql("ALTER MATERIALIZED VIEW v REBUILD WITH CURRENT TABLES")
        settled(server)
        server.sql("DELETE FROM s WHERE g = 1 CASCADE")
        assert server.sql("SELECT count(*) FROM shown") == [[0]]


@pytest.mark.hurried
def test_replacing_with_keep_history_keeps_the_windows_that_lost_events():
    hours = f"SELECT (epoch_ms(window_start) - {START}) / {HOUR}, g, total, events FROM v ORDER BY 1, 2"
    later = ("SELECT count(*) AS events, g, window_start, window_end, sum(n * 10) AS total FROM TUMBLE(s, 1h) "
             "GROUP BY window_start, window_end, G")
    with Server() as server:
        def at(hour, g, n):
            send(server, "s", {"g": g, "n": n, "ts": START + hour * HOUR + 1})
        server.sql(TIMED_EVENTS.format("s"))
        replace(server, "v", "SELECT window_start, sum(n) AS total FROM TUMBLE(s, 1h) GROUP BY window_start, g")
        replace(server, "hop", "SELECT window_start, sum(n) AS n FROM HOP(s, 2h, 1h) GROUP BY window_start KEEP 5h")
        replace(server, "all_time", "SELECT sum(total) AS total FROM v")
        replace(server, "hops", "SELECT count(*) AS windows FROM hop SEMANTICS 11")  # a total that KEEP shrinks
        for event in (0, 1, 1), (0, 2, 2), (1, 1, 3):
            at(*event)
        expire_all(server, "s")

        def refused(query):
            return refusal(server, "CREATE OR REPLACE MATERIALIZED VIEW v AS " + query)
        assert "KEEP HISTORY" in refused(later) and "FROM RETAINED" in refusal(server, "ALTER VIEW v REBUILD")
        assert "is not final yet" in refused(later + " KEEP HISTORY")
        for event in (1, 1, 4), (2, 1, 5), (3, 1, 6):
            at(*event)
        for old, new, said in (("1h", "2h", "TUMBLE(s, 1h)"), (", G", ", G, h", "same GROUP BY"),
                               ("sum(n * 10)", "max(ts)", "total would be TIMESTAMP")):
            assert said in refused(later.replace(old, new) + " KEEP HISTORY")
        replace(server, "v", later + " KEEP HISTORY")
        want = [[0, 1, 1, None], [0, 2, 2, None], [1, 1, 7, None], [2, 1, 50, 1], [3, 1, 60, 1]]
        assert server.sql(hours) == want
        assert server.sql("SELECT DISTINCT epoch_ms(window_end) - epoch_ms(window_start) FROM v") == [[HOUR]]
        assert server.sql("SELECT rows, late FROM sys.views WHERE name = 'v'") == [[5, 0]]
        server.kill()
        server.start()
        at(1, 1, 100)
        at(2, 1, 1)
        want[3] = [2, 1, 60, 2]
        assert server.sql(hours) == want and server.sql("SELECT count(*) FROM v_late") == [[1]]
        assert "KEEP HISTORY" in doctor(server)
        server.sql("ALTER MATERIALIZED VIEW v REBUILD KEEP HISTORY")
        settled(server)
        assert server.sql(hours) == want and server.sql("SELECT * FROM all_time") == [[130]]

        # KEEP still removes the rows that were kept.
        at(5, 1, 0)
        expire_all(server, "s")
        at(7, 1, 0)
        becomes(lambda: server.sql("SELECT * FROM hops"), [[7]], "KEEP")
        before = server.sql("SELECT * FROM hop ORDER BY 1")
        server.sql("ALTER MATERIALIZED VIEW hop REBUILD KEEP HISTORY")
        settled(server)
        assert server.sql("SELECT * FROM hop ORDER BY 1") == before
        at(30, 1, 0)
        becomes(lambda: server.sql("SELECT windows, (SELECT count(*) FROM hop) FROM hops"), [[2, 2]], "KEEP")
        server.sql("ALTER MATERIALIZED VIEW v REBUILD FROM RETAINED")
        settled(server)
        assert [row[0] for row in server.sql(hours)] == [7, 30] and server.sql("SELECT * FROM all_time") == [[0]]


@pytest.mark.hurried
@pytest.mark.slow
def test_replacing_keeps_history_without_a_build_when_all_events_are_gone():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts IDLE AFTER 1s) PARTITIONS 1")
        view = "SELECT window_start, sum(n) AS n{} FROM TUMBLE(s, 1s) GROUP BY window_start"
        replace(server, "v", view.format(""))
        send(server, "s", {"n": 5, "ts": START})
        expire_all(server, "s")
        statement = f"CREATE OR REPLACE MATERIALIZED VIEW v AS {view.format(', count(*) AS events')} KEEP HISTORY"
        becomes(lambda: server.sql_answer(statement)[0], 200, "the statement, once the idle stream's window is final")
        server.kill()
        server.start()
        send(server, "s", {"n": 6, "ts": START + HOUR})
        assert server.sql("SELECT n, events FROM v ORDER BY 1") == [[5, None], [6, 1]]
        replace(server, "v", view.format("").replace("sum(n)", "CAST(sum(n) AS REAL)") + " KEEP HISTORY")
        assert server.sql("SELECT n / 2, typeof(n) FROM v ORDER BY 1") == [[2.5, "real"], [3, "real"]]


def test_replacing_makes_the_sinks_write_all_rows_again():
    with PostgresTarget() as postgres, Folder() as folder, \
            Server(env=settings(None, pg=postgres.url, lake=folder.url)) as server:
        server.sql(EVENTS.format("s"))
        replace(server, "v", "SELECT g, sum(n) AS n FROM s GROUP BY g")
        replace(server, "large", "SELECT g, n FROM v WHERE n > 1")
        sinks = {"own": "v INTO pg('own')", "below": "large INTO pg('below')",
                 "ice": "v INTO lake('ice') FORMAT ICEBERG EVERY 100ms"}
        for name, rest in sinks.items():
            server.sql(f"CREATE SINK {name} FROM {rest}")
        send(server, "s", *({"g": g, "n": g} for g in (1, 2, 3)))
        becomes(lambda: postgres.rows("SELECT g, n FROM own ORDER BY 1"), ["1|1", "2|2", "3|3"], "the first rows")
        replace(server, "v", "SELECT count(*) AS events, sum(n * 2) AS n, g FROM s WHERE g < 3 GROUP BY g")
        becomes(lambda: postgres.rows("SELECT g, n, events FROM own ORDER BY 1"), ["1|2|1", "2|4|1"], "the new rows")
        becomes(lambda: postgres.rows("SELECT g, n FROM below ORDER BY 1"), ["1|2", "2|4"], "the reader's rows")
        for name in sinks:
            becomes(lambda: server.cli("sink", "verify", name).returncode, 0, "the target of " + name)


def test_replacing_warns_of_sinks_that_append_windows():
    view = "SELECT window_start, sum(n * {}) AS n FROM TUMBLE(s, 1h) GROUP BY window_start EMIT FINAL"
    with Folder() as folder, Server(env=settings(None, lake=folder.url)) as server:
        server.sql(TIMED_EVENTS.format("s"))
        assert warnings_of(server, "CREATE OR REPLACE MATERIALIZED VIEW v AS " + view.format(1)) == ""
        server.sql("CREATE SINK hours FROM v INTO lake('hours') FORMAT NDJSON EVERY 100ms")
        send(server, "s", *({"n": 1, "ts": START + hour * HOUR} for hour in range(2)))
        becomes(lambda: server.sql("SELECT written FROM sys.sinks"), [[1]], "the first window")
        for statement in "ALTER VIEW v REBUILD", "CREATE OR REPLACE MATERIALIZED VIEW v AS " + view.format(10):
            assert "(hours) keep the rows" in warnings_of(server, statement)
            settled(server)
        send(server, "s", {"n": 1, "ts": START + 2 * HOUR})

        def written():
            paths = pathlib.Path(folder.path).glob("hours/*/*.ndjson")
            return sorted(json.loads(line)["n"] for path in paths for line in path.read_text().splitlines())
        becomes(written, [1, 10], "the files")


def test_replacing_leaves_the_dead_letters_of_a_sink_within_reach_of_delete():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        postgres.rows("CREATE TABLE sums (g int PRIMARY KEY CHECK (g <> 13), n int)")
        server.sql(EVENTS.format("s"))
        replace(server, "v", "SELECT g, sum(n) AS n FROM s GROUP BY g")
        server.sql("CREATE SINK out FROM v INTO pg('sums')")
        send(server, "s", {"g": 1, "n": 1}, {"g": 13, "n": 777})
        letters = "SELECT count(*) FROM sys.sink_dead_letters WHERE data LIKE '%777%'"
        becomes(lambda: server.sql(letters), [[1]], "the dead letter")
        server.sql("PAUSE SINK out")
        server.sql("ALTER MATERIALIZED VIEW v REBUILD")
        settled(server)
        assert "out" in [row[0] for row in server.sql("DELETE FROM v WHERE g = 13")]
        becomes(lambda: server.sql(letters), [[0]], "the dead letters")


def test_replacing_stays_within_a_keys_scope_and_works_on_each_port_and_shard():
    with Server(env=keys_variable()) as server:
        ops, admin = Client(server, "ops"), Client(server, "shop_admin")
        for name in "shop_t", "secret":
            ops.sql(f"CREATE TABLE {name} (k TEXT PRIMARY KEY, n INTEGER)")
        ops.sql("CREATE MATERIALIZED VIEW shop_v AS SELECT k, n FROM shop_t")
        ops.sql("CREATE MATERIALIZED VIEW hidden AS SELECT a.n FROM shop_v a JOIN secret b ON a.k = b.k")
        rebuild = "ALTER MATERIALIZED VIEW shop_v REBUILD"
        for statement in rebuild, "CREATE OR REPLACE MATERIALIZED VIEW shop_v AS SELECT k FROM shop_t":
            status, said = admin.attempt(statement)[:2]
            assert status == 403 and "hidden" not in str(said), said
        assert admin.attempt("ALTER MATERIALIZED VIEW hidden REBUILD")[0] == 404
        ops.sql("DROP VIEW hidden")
        admin.sql("CREATE MATERIALIZED VIEW shop_sum AS SELECT sum(n) AS n FROM shop_v")
        for _ in range(2):  # the second time, the reader is older than the view
            for statement in rebuild, "ALTER MATERIALIZED VIEW shop_sum REBUILD", rebuild:
                admin.sql(statement)
                settled(ops)
        ops.sql("CREATE OR REPLACE MATERIALIZED VIEW shop_v AS SELECT k, n FROM secret")
        settled(ops)
        assert admin.sql("SELECT name FROM sys.views") == [["shop_t"]]
        assert admin.attempt("DROP VIEW shop_sum")[0] == 404
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER); INSERT INTO t VALUES (1, 2)")
        session.execute("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t")
        session.execute("CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM v")
        session.execute("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT n * 2 AS n, k FROM t")
        assert session.execute("ALTER MATERIALIZED VIEW v REBUILD").statusmessage == "ALTER MATERIALIZED VIEW"
        assert session.execute("SELECT n FROM total").fetchall() == [(4,)]
    with Sharded((1, 1)) as cluster:
        cluster.start()
        home = cluster.shards[0][0]
        home.sql(EVENTS.format("s") + " SHARD 1")
        home.sql("CREATE MATERIALIZED VIEW v AS SELECT g, sum(n) AS n FROM s GROUP BY g")
        home.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM v")
        assert home.post("s", json.dumps({"g": 1, "n": 3}))[0] == 200
        home.sql("ALTER MATERIALIZED VIEW v REBUILD")
        settled(home)
        replace(home, "v", "SELECT sum(n * 2) AS n FROM s")
        wait_live(home, "v")
        assert home.sql("SELECT * FROM total") == [[6]] and columns_of(home, "v") == ["n"]
