"""What a change says about a view's rows, and ALTER MATERIALIZED VIEW, which keeps them."""
import json
import random

import pytest

from support.applying import alter, applies, change, edited, matches_its_definitions, planned, refuses
from support.evolving import columns_of, doctor, send
from support.harness import Server, wait_for
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.postgres import PostgresServer, connect
from support.replacing import EVENTS, HOUR, START, TIMED_EVENTS, assert_follow, expire_all, replace
from support.sharded import Sharded
from support.statements import refusal, settled
from support.targets import Folder, PostgresTarget, becomes, settings
from support.three_nodes import Cluster

HOUR_NUMBER = f"(epoch_ms(window_start) - {START}) / {HOUR}"


def at(server, hour, g, n, stream="s"):
    send(server, stream, {"g": g, "h": n % 3, "n": n, "ts": START + hour * HOUR + 1})


@pytest.mark.hurried
def test_view_columns_a_filter_in_front_needs_a_clause_when_events_are_gone():
    script = (TIMED_EVENTS.format("s") + "; CREATE MATERIALIZED VIEW daily AS SELECT window_start, count(*) AS n, "
              "sum(n) AS total, max(n) AS most FROM TUMBLE(s, 1h) GROUP BY window_start")
    filtered = "CREATE STREAM humans AS SELECT * FROM s WHERE g = 1; " + edited(script, "TUMBLE(s", "TUMBLE(humans")
    with Server() as server:
        applies(server, script)
        for event in (0, 1, 1), (0, 2, 2), (1, 1, 3):
            at(server, *event)
        expire_all(server, "s")
        for event in (2, 1, 4), (2, 2, 5), (3, 1, 6):
            at(server, *event)
        refuses(server, filtered, "daily", "the oldest events of s have expired")
        step = planned(server, filtered + " FROM RETAINED")["daily"]
        assert step["rows"] == "lost" and "the oldest events of s have expired" in step["notice"], step

        kept = edited(filtered, "count(*) AS n", "COUNT(*) AS visits", ", max(n) AS most", "") + " KEEP HISTORY"
        step = planned(server, kept)["daily"]
        assert step["rows"] == "lost" and "lose the values of most," in step["notes"][0], step
        assert applies(server, kept) == ["create humans", "rebuild daily"] and applies(server, kept) == []
        rows = [[0, 2, 3], [1, 1, 3], [2, 1, 4], [3, 1, 6]]
        hours = f"SELECT {HOUR_NUMBER}, visits, total FROM daily ORDER BY 1"
        assert server.sql(hours) == rows
        # No event of its new stream has expired, but it still has rows that nothing can compute again.
        assert "KEEP HISTORY has kept" in refusal(server, "ALTER MATERIALIZED VIEW daily REBUILD")
        assert "older windows are kept" in alter(server, "daily", "REBUILD KEEP HISTORY")[0]
        assert server.sql(hours) == rows

        # A view in between is no way around it.
        replace(server, "young", "SELECT g, count(*) AS n FROM s GROUP BY g")
        server.sql(EVENTS.format("t"))
        replace(server, "counts", "SELECT g, count(*) AS n FROM t GROUP BY g")
        replace(server, "total", "SELECT sum(n) AS n FROM counts")
        send(server, "t", {"g": 1})
        expire_all(server, "t")
        replace(server, "recent", "SELECT g, count(*) AS n FROM t GROUP BY g")
        assert "events of t have expired" in refusal(
            server, "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM recent")
        replace(server, "total", "SELECT sum(n) + 1 AS n FROM counts")


def test_view_columns_plans_and_answers_say_what_becomes_of_the_rows():
    view = ("SELECT s.g, sum(n * price) AS due FROM s JOIN prices FOR SYSTEM_TIME AS OF PROCTIME() p ON p.g = s.g "
            "GROUP BY s.g")
    script = (f"{EVENTS.format('s')}; CREATE TABLE prices (g INTEGER PRIMARY KEY, price INTEGER); "
              f"CREATE STREAM doubled AS SELECT n * 2 AS n FROM s; CREATE MATERIALIZED VIEW v AS {view}")
    with Server() as server:
        assert {step["rows"] for step in planned(server, script).values()} == {""}
        applies(server, script)
        server.sql("INSERT INTO prices VALUES (1, 10), (2, 1)")
        server.sql("SELECT * FROM prices")
        send(server, "s", {"g": 1, "n": 1}, {"g": 2, "n": 2})
        assert alter(server, "v", "REBUILD") == ("the rows of v are computed again to the same values", "")
        other = edited(script, "n * 2 AS n FROM s", "n * 3 AS n FROM s FROM NOW",
                       "GROUP BY s.g", "WHERE n > 0 GROUP BY s.g", "n INTEGER)", "n INTEGER, x TEXT)")
        steps = planned(server, other)
        assert [steps[name]["rows"] for name in ("s", "doubled", "v")] == ["kept", "kept", "may_differ"], steps
        assert "only to later events" in steps["doubled"]["notice"] and not steps["v"]["notes"], steps

        server.sql("INSERT OR REPLACE INTO prices VALUES (1, 20)")
        refuses(server, other, "v", "WITH CURRENT TABLES")
        other += " WITH CURRENT TABLES"
        step = planned(server, other)["v"]
        assert step["rows"] == "may_differ" and "prices has changed" in step["notice"], step
        assert "prices has changed" in server.cli("apply", "-", "--dry-run", input=other.encode()).stderr.decode()

        wider = edited(script, "AS due", "AS due, count(*) AS sales")
        refuses(server, wider, "v", "ALLOW PARTIAL")
        assert applies(server, wider + " ALLOW PARTIAL") == [
            "ALTER MATERIALIZED VIEW v ADD COLUMN sales AS count(*) ALLOW PARTIAL"]
        send(server, "s", {"g": 1, "n": 1})
        assert server.sql("SELECT * FROM v ORDER BY g") == [[1, 30, 1], [2, 2, 0]]
        refuses(server, script, "v", "--allow-drop v")
        assert planned(server, script, "--allow-drop", "v")["v"]["rows"] == "lost"

        assert b"WITH CURRENT TABLES" in server.sql_answer(f"CREATE OR REPLACE MATERIALIZED VIEW v AS {view}")[2]
        notice, _ = change(server, f"CREATE OR REPLACE MATERIALIZED VIEW v AS {view} WITH CURRENT TABLES")
        assert "may differ, because prices has changed" in notice
        assert server.sql("SELECT * FROM v ORDER BY g") == [[1, 40], [2, 2]]
        assert change(server, f"CREATE OR REPLACE MATERIALIZED VIEW v AS {view}") == ("", "")
        assert "are lost" in server.cli("sql", "DROP VIEW v").stderr.decode()


def test_view_columns_equal_a_view_that_had_them_from_the_start():
    columns = {"c": "count(*)", "total": "sum(n)", "kinds": "count(DISTINCT n)", "hs": "count(DISTINCT h)",
               "mid": "median(n)", "high": "percentile_disc(0.9) WITHIN GROUP (ORDER BY n)", "late": "last(n)",
               "word": "max(CAST(n AS TEXT))", "mean": "sum(n) * 1.0 / count(*)", "spread": "stddev_pop(n)",
               "cents": "avg(CAST(n AS DECIMAL(9, 2)))", "odd": "count(*) FILTER (WHERE n % 2 = 1)"}
    forms = {"plain": ("g", "s GROUP BY g"), "alone": ("min(g) AS g", "s"),
             "hop": ("window_start, g", "HOP(s, 2h, 1h) GROUP BY window_start, g HAVING count(*) > 1"),
             "closed": ("window_end, g", "TUMBLE(s, 1h) GROUP BY window_end, g LATENESS 1h EMIT FINAL")}
    chance = random.Random(2)
    with Server() as server:
        server.sql(TIMED_EVENTS.format("s").replace("PARTITIONS 1", "PARTITIONS 2 BY h"))
        names = ["kinds", "mid"]
        for form, (keys, rest) in forms.items():
            for name, some in (form, names), (form + "_all", columns):
                replace(server, name, f"SELECT {keys}, {', '.join(f'{columns[c]} AS {c}' for c in some)} FROM {rest} "
                                      "SEMANTICS 11")  # it has percentiles with every window
        for step, (added, dropped) in enumerate((("hs c", ""), ("high mean cents", "kinds"), ("kinds late", "mid c"),
                                                 ("word odd spread total", "hs"), ("", "mean"))):
            def more_events():
                send(server, "s", *({"g": chance.randrange(3), "h": chance.randrange(4), "n": chance.randrange(9),
                                     "ts": START + int((step + 2 * chance.random()) * HOUR)} for _ in range(30)))
            more_events()
            actions = [f"DROP COLUMN {c}" for c in dropped.split()]
            actions += [f"ADD COLUMN {c} AS {columns[c]}{' FIRST' * (step % 2)}" for c in added.split()]
            names = [c for c in names if c not in dropped.split()] + added.split()
            for form in forms:
                assert alter(server, form, ", ".join(actions)) == (f"the rows of {form} are kept", "")
            if step == 1:
                server.kill()
                server.start()
            if step == 3:
                assert "columns in place" in doctor(server)
            more_events()
            for form, (keys, _) in forms.items():
                shown = ", ".join([keys.replace("min(g) AS ", ""), *names])
                rows = server.sql(f"SELECT {shown} FROM {form} ORDER BY 1, 2")
                assert rows == server.sql(f"SELECT {shown} FROM {form}_all ORDER BY 1, 2"), (step, form)
        counts = server.sql("SELECT rows, seen, late FROM sys.views ORDER BY name")
        assert counts[::2] == counts[1::2] and all(row[0] > 0 for row in counts), counts
        assert server.sql("SELECT count(*) FROM closed_late") == server.sql("SELECT count(*) FROM closed_all_late")


@pytest.mark.hurried
def test_view_columns_are_null_in_windows_whose_events_are_gone():
    with Server() as server:
        server.sql(TIMED_EVENTS.format("s"))
        replace(server, "v", "SELECT window_start, count(*) AS n, sum(n) AS total FROM TUMBLE(s, 1h) "
                             "GROUP BY window_start, g KEEP 10h")
        replace(server, "days", "SELECT bucket(window_start, '1d') AS day, sum(n) AS n FROM v GROUP BY day "
                                "KEEP FOREVER")
        for event in (0, 1, 1), (1, 1, 3):
            at(server, *event)
        expire_all(server, "s")
        for event in (1, 1, 5), (2, 1, 7), (2, 1, 8):
            at(server, *event)
        notice, warnings = alter(server, "v", "ADD most AS max(n), ADD mean AS sum(n) / count(*), ADD g AS g, "
                                              "ADD share AS max(n) * 100 / sum(n) AFTER n")
        since = server.sql(f"SELECT DISTINCT since FROM sys.columns WHERE epoch_ms(since) = {START + 2 * HOUR}")[0][0]
        assert "NULL in the older windows" in notice
        assert f"most is NULL in the windows that start before {since}" in warnings
        assert server.sql('SELECT "column" FROM sys.columns WHERE since IS NOT NULL') == [["share"], ["most"]]
        at(server, 0, 1, 9)
        at(server, 2, 1, 5)
        hours = f"SELECT {HOUR_NUMBER}, n, share, total, most, mean, g FROM v ORDER BY 1"
        rows = [[0, 2, None, 10, None, 5, 1], [1, 2, None, 8, None, 4, 1], [2, 3, 40, 20, 8, 20 / 3, 1]]
        assert server.sql(hours) == rows
        server.kill()
        server.start()
        assert server.sql(hours) == rows
        at(server, 11, 1, 1)
        becomes(lambda: server.sql("SELECT count(*) FROM v"), [[3]], "KEEP")
        assert "share are lost" in alter(server, "v", "DROP COLUMN share")[0]
        alter(server, "v", "RENAME n TO visits")
        alter(server, "days", "RENAME n TO visits")
        assert "KEEP has removed" in refusal(server, "ALTER MATERIALIZED VIEW days ADD hours AS count(*)")
        assert server.sql("SELECT sum(visits) FROM days") == [[8]]
        server.sql("DELETE FROM s WHERE g = 1 CASCADE")
        assert server.sql("SELECT count(*) FROM v") == [[0]]


@pytest.mark.hurried
def test_view_columns_count_from_now_without_windows_and_create_no_group():
    with Server() as server:
        server.sql(EVENTS.format("s"))
        send(server, "s", {"g": 9, "n": 9})
        server.sql("CREATE MATERIALIZED VIEW recent AS SELECT g, count(*) AS c FROM s GROUP BY g FROM NOW")
        replace(server, "v", "SELECT g, count(*) AS c FROM s GROUP BY g EMIT CHANGES EVERY 1h")
        send(server, "s", {"g": 1, "n": 100}, {"g": 1, "n": 100})
        assert "FROM NOW" in refusal(server, "ALTER MATERIALIZED VIEW recent ADD total AS sum(n)")
        alter(server, "recent", "ADD total AS sum(n) ALLOW PARTIAL")
        server.sql("DELETE FROM v WHERE g = 9")
        alter(server, "v", "ADD most AS max(n)")
        assert server.sql("SELECT * FROM v") == [[1, 2, 100]]
        expire_all(server, "s")
        assert alter(server, "recent", "ADD twice AS count(*) * 2") == ("the rows of recent are kept", "")
        assert "mean counts only the events that have arrived since 20" in alter(
            server, "recent", "ADD mean AS sum(n) / count(*) ALLOW PARTIAL")[1]
        assert server.sql("SELECT * FROM recent") == [[1, 2, None, 4, None]]
        send(server, "s", {"g": 1, "n": 6})
        doctor(server)
        send(server, "s", {"g": 1, "n": 8})
        assert server.sql("SELECT * FROM recent") == [[1, 4, 14, 8, 7]]
        alter(server, "v", "DROP most")
        assert server.sql("SELECT * FROM v") == [[1, 4]]
        assert "REVISION" not in matches_its_definitions(server)
        alter(server, "v", "ADD least AS min(n) ALLOW PARTIAL")
        alter(server, "v", "REBUILD FROM RETAINED")
        assert server.sql("SELECT * FROM v") == [[1, 2, 6]]
        assert server.sql("SELECT DISTINCT \"table\" FROM sys.columns WHERE since IS NOT NULL") == [["recent"]]


def test_view_columns_readers_follow_a_new_name():
    readers = {"copied": "SELECT g, n FROM v", "deep": "SELECT sum(n) AS n FROM copied",
               "top": "SELECT g, n * 2 AS twice FROM v ORDER BY twice DESC, g LIMIT 1"}
    with Server() as server:
        for stream in "s", "asks":
            server.sql(EVENTS.format(stream))
        replace(server, "v", "SELECT g, count(*) AS n, sum(n) AS total FROM s GROUP BY g HAVING n > 0 AND max(n) > 0")
        for name, query in readers.items():
            replace(server, name, query)
        server.sql("CREATE STREAM answers AS SELECT a.h, v.n FROM asks a JOIN v ON v.g = a.g")
        server.sql("CREATE VIEW plain AS SELECT * FROM v")
        send(server, "s", {"g": 1, "n": 5}, {"g": 1, "n": 5}, {"g": 2, "n": 1})
        with Tail(server, "/v1/views/v/tail") as tail:
            tail.until_live()
            assert alter(server, "v", "RENAME COLUMN n TO visits, RENAME g TO page") == ("the rows of v are kept", "")
            assert tail.next()[0] == "resync"
        send(server, "asks", {"g": 1, "h": 1})
        alter(server, "v", "ADD n AS min(n) FIRST")
        alter(server, "top", "RENAME twice TO doubled")
        alter(server, "copied", "RENAME n TO visits")
        alter(server, "copied", "ADD total AS total, DROP g")
        send(server, "s", {"g": 1, "n": 2})
        send(server, "asks", {"g": 1, "h": 2})
        for _ in range(2):
            assert columns_of(server, "v") == ["n", "page", "visits", "total"]
            assert_follow(server, {"copied": "SELECT visits, total FROM v", "deep": "SELECT sum(visits) FROM v"})
            assert server.sql("SELECT g, doubled FROM top") == [[1, 6]]
            assert server.sql("SELECT h, n FROM answers ORDER BY h") == [[1, 2], [2, 3]]
            assert server.sql("SELECT g, n FROM plain ORDER BY g") == [[1, 3], [2, 1]]
            server.kill()
            server.start()
        for what, status, said in (
                ("DROP visits", 400, "HAVING"), ("DROP total", 409, "copied reads the column total"),
                ("DROP absent", 400, "no column absent"), ("ADD total AS sum(h)", 400, "already has"),
                ("RENAME n TO total", 400, "already has"), ("ADD x AS h", 400, "terms of GROUP BY"),
                ("ADD x AS sum(absent)", 400, "absent"), ("ADD x INTEGER", 400, "instead of a type"),
                ("ADD x AS count(*), RENAME n TO m", 400, "two statements"), ("RENAME TO w", 409, "is read by")):
            assert said in refusal(server, "ALTER MATERIALIZED VIEW v " + what, status), what
        assert alter(server, "v", "ADD IF NOT EXISTS total AS sum(h), DROP IF EXISTS absent") == ("", "")
        assert "already exists" in refusal(server, "ALTER MATERIALIZED VIEW deep RENAME TO top")
        alter(server, "deep", "RENAME TO overall")
        replace(server, "deep", "SELECT count(*) AS n FROM s")
        send(server, "s", {"g": 1, "n": 2})
        doctor(server)
        assert server.sql("SELECT * FROM overall, deep") == [[5, 5]]


@pytest.mark.hurried
def test_view_columns_of_sessions_change_only_while_all_events_are_there():
    with Server() as server:
        server.sql(TIMED_EVENTS.format("s"))
        replace(server, "v", "SELECT window_start, count(*) AS c FROM SESSION(s, 1m) GROUP BY window_start")
        at(server, 0, 1, 4)
        assert "same values" in alter(server, "v", "ADD total AS sum(n)")[0]
        expire_all(server, "s")
        assert "have expired" in refusal(server, "ALTER MATERIALIZED VIEW v DROP total")
        alter(server, "v", "RENAME c TO events")
        assert server.sql("SELECT events, total FROM v") == [[1, 4]]


def test_view_columns_a_rebuild_keeps_flushed_windows():
    with Server() as server:
        server.sql(TIMED_EVENTS.format("s").replace("PARTITIONS 1", "PARTITIONS 2 BY g"))
        replace(server, "v", "SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY window_start EMIT FINAL")
        for hour in range(3):
            at(server, hour, 1, 1)
        server.sql("FLUSH v")
        for what in "REBUILD", "REBUILD", "ADD most AS max(n)":
            alter(server, "v", what)
            assert server.sql(f"SELECT {HOUR_NUMBER}, n FROM v ORDER BY 1") == [[0, 1], [1, 1]], what
            doctor(server)
        assert server.sql("SELECT most FROM v") == [[1], [1]]


def test_view_columns_stay_within_a_keys_scope_and_work_on_each_port_and_shard():
    with Server(env=keys_variable()) as server:
        ops, admin = Client(server, "ops"), Client(server, "shop_admin")
        for name in "shop_t", "secret":
            ops.sql(f"CREATE TABLE {name} (k TEXT PRIMARY KEY, n INTEGER)")
        ops.sql("CREATE MATERIALIZED VIEW shop_v AS SELECT k, n FROM shop_t")
        ops.sql("CREATE MATERIALIZED VIEW hidden AS SELECT a.n FROM shop_v a JOIN secret b ON a.k = b.k")
        status, said = admin.attempt("ALTER MATERIALIZED VIEW shop_v RENAME n TO m")[:2]
        assert status == 403 and "hidden" not in str(said), said
        assert admin.attempt("ALTER MATERIALIZED VIEW hidden DROP n")[0] == 404
        ops.sql("DROP VIEW hidden")
        assert admin.attempt("ALTER MATERIALIZED VIEW shop_v RENAME TO other")[0] == 403
        admin.sql("ALTER MATERIALIZED VIEW shop_v RENAME TO shop_w")
    with PostgresServer() as server, connect(server.postgres) as session:
        notices = []
        session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        session.execute("CREATE STREAM s (n INTEGER); CREATE MATERIALIZED VIEW v AS SELECT count(*) AS c FROM s")
        session.execute("ALTER MATERIALIZED VIEW v RENAME TO w; ALTER MATERIALIZED VIEW w ADD COLUMN total AS sum(n)")
        assert session.execute("SELECT c, total FROM w").fetchall() == [(0, None)]
        assert notices[-2:] == ["the rows of v are kept", "the rows of w are kept"], notices
    with Sharded((1, 1)) as cluster:
        cluster.start()
        home = cluster.shards[0][0]
        home.sql(EVENTS.format("s") + " SHARD 1")
        home.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS c FROM s")
        assert home.post("s", json.dumps({"n": 3}))[0] == 200
        alter(home, "v", "ADD total AS sum(n)")
        alter(home, "v", "RENAME TO w")
        home.sql(EVENTS.format("v") + " SHARD 0")
        assert home.sql("SELECT * FROM w") == [[1, 3]]


TOTALS = f"""{EVENTS.format('s')};
CREATE MATERIALIZED VIEW totals AS SELECT g, count(*) AS sales, sum(n) AS total FROM s GROUP BY g;
CREATE MATERIALIZED VIEW large AS SELECT g, total FROM totals WHERE total > 10;
CREATE MATERIALIZED VIEW overall AS SELECT sum(total) AS total FROM large;
CREATE SINK own FROM totals INTO pg('totals');
CREATE SINK below FROM large INTO pg('large');
CREATE SINK ice FROM totals INTO lake('ice') FORMAT ICEBERG EVERY 100ms;
"""


@pytest.mark.slow
def test_view_columns_apply_keeps_the_totals_of_expired_events_on_three_nodes():
    later = edited(TOTALS.replace("total ", "revenue ").replace("(total)", "(revenue)"), "AS sales,",
                   "AS sales, max(n) AS largest,", "GROUP BY g", "GROUP BY g ALLOW PARTIAL")
    with PostgresTarget() as postgres, Folder() as folder, \
            Cluster(env=settings(None, pg=postgres.url, lake=folder.url)) as cluster:
        cluster.start()
        leader, follower, away = cluster.roles()
        applies(follower, TOTALS)
        send(leader, "s", {"g": 1, "n": 30}, {"g": 2, "n": 5})
        becomes(lambda: postgres.rows("SELECT g, total FROM totals ORDER BY g"), ["1|30", "2|5"], "the first rows")
        expire_all(leader, "s")
        send(leader, "s", {"g": 1, "n": 4})
        away.kill()
        assert applies(follower, later) == [
            "ALTER MATERIALIZED VIEW totals RENAME COLUMN total TO revenue",
            "ALTER MATERIALIZED VIEW totals ADD COLUMN largest AS max(n) AFTER sales ALLOW PARTIAL",
            "ALTER MATERIALIZED VIEW large RENAME COLUMN total TO revenue",
            "ALTER MATERIALIZED VIEW overall RENAME COLUMN total TO revenue"]
        leader.kill()
        away.start()
        send(cluster.leader(), "s", {"g": 2, "n": 7})
        leader.start()
        for restarts in True, False:
            cluster.wait_until_whole()
            assert cluster.same_rows("SELECT * FROM totals ORDER BY g") == [[1, 2, None, 34], [2, 2, 7, 12]]
            assert cluster.same_rows("SELECT revenue FROM overall") == [[46]]
            assert applies(follower, later) == []
            becomes(lambda: postgres.rows("SELECT g, sales, revenue, largest FROM totals ORDER BY g"),
                    ["1|2|34|", "2|2|12|7"], "the sink")
            assert postgres.rows("SELECT 1 FROM information_schema.columns WHERE column_name = 'total'") == []
            becomes(lambda: postgres.rows("SELECT g, revenue FROM large ORDER BY g"), ["1|34", "2|12"], "the reader")
            for name in "own", "below", "ice":
                becomes(lambda: cluster.leader().cli("sink", "verify", name).returncode, 0, "the target of " + name)
            for step in ("stop", "start") if restarts else ():
                for node in cluster.nodes:
                    getattr(node, step)()


@pytest.mark.hurried
def test_view_columns_doctor_passes_flows_whose_events_have_all_expired():
    with Server() as server:
        server.sql("CREATE STREAM e (ts TIMESTAMP, v INTEGER, EVENT TIME ts) PARTITIONS 1 RETAIN 1s")
        script = """CREATE MATERIALIZED VIEW total AS SELECT sum(v) AS s, max(v) AS m FROM e;
                    CREATE MATERIALIZED VIEW groups AS SELECT v, count(*) AS n FROM e GROUP BY v;
                    CREATE MATERIALIZED VIEW hours AS SELECT window_start, sum(v) AS s FROM TUMBLE(e, 1h) GROUP BY 1;
                    CREATE STREAM copy AS SELECT v FROM e;
                    CREATE TABLE latest AS SELECT v, ts FROM e PRIMARY KEY (v)"""
        for statement in script.split(";"):
            server.sql(statement)
        settled(server)
        send(server, "e", {"ts": START, "v": 1}, {"ts": START + 5 * HOUR, "v": 2})
        wait_for(lambda: server.sql("SELECT count(*) FROM e") == [[0]], "the events to expire")
        assert "2 rows not compared" in doctor(server)
        assert server.sql("SELECT s FROM total") == [[3]]
        assert "use ALTER MATERIALIZED VIEW" in refusal(
            server, "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(v) AS m, max(v) AS s FROM e")
        assert "add REBUILD" in refusal(
            server, "CREATE OR REPLACE TABLE latest AS SELECT v, ts FROM e WHERE v > 0 PRIMARY KEY (v)")


@pytest.mark.hurried
def test_view_columns_a_loss_reaches_standard_error_once_in_every_format():
    formats = ("table", "csv", "ndjson", "json", "parquet")
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1 RETAIN 1s")
        items = ", ".join(f"sum(n + {i}) AS in_{name}" for i, name in enumerate(formats))
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, {items} FROM s")
        settled(server)
        send(server, "s", {"n": 1})
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[0]], "the event to expire")
        for name in formats:
            settled(server)
            ran = server.cli("sql", "-o", name, f"ALTER MATERIALIZED VIEW v DROP COLUMN in_{name}")
            assert ran.returncode == 0 and ran.stderr.decode().count(f"in_{name} are lost") == 1, ran
