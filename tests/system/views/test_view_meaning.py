"""Answers that must be the same in a view and in a query, and totals over windows that expire."""
from support.harness import Server, wait_for
from support.row_views import START, create, refusal, send
from support.stream_joins import DAY, rows, warnings_of

HOUR = 3_600_000
HOURS = ["CREATE STREAM s (k TEXT, v INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1",
         "CREATE MATERIALIZED VIEW hours AS SELECT window_start, k, sum(v) AS v FROM TUMBLE(s, 1h) "
         "GROUP BY 1, 2 KEEP 2h"]


def test_view_meaning_a_number_from_json_equals_a_text_key_after_a_flow():
    with Server() as server:
        server.sql("CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT)")
        server.sql("INSERT INTO users VALUES ('7', 'a'), ('8', 'b'), ('x', 'c')")
        send(server, "raw", [{"uid": 7}, {"uid": "x"}, {"uid": 9}])
        create(server, "by_uid", "SELECT uid, count(*) AS n, max(uid + 0) AS number FROM raw GROUP BY uid")
        create(server, "copied", "SELECT uid FROM raw", "STREAM")
        for number, (rest, wanted) in enumerate([
                ("users u JOIN by_uid v ON u.id = v.uid", "ac"), ("by_uid v JOIN users u ON v.uid = u.id", "ac"),
                ("users u JOIN copied v ON u.id = v.uid", "ac"), ("users u JOIN by_uid v ON v.uid IS u.id", "ac"),
                ("users u JOIN by_uid v ON v.uid IN (u.id, u.name)", "ac"),
                ("users u JOIN by_uid v ON CAST(v.number AS TEXT) = u.id", "a"),
                ("users u JOIN by_uid v ON CASE v.uid WHEN u.id THEN true END", "ac"),
                ("users u JOIN by_uid v ON (v.uid, 1) = (u.id, v.n)", "ac"),
                ("users u WHERE id IN (SELECT uid FROM by_uid)", "ac"),
                ("users u WHERE id NOT IN (SELECT uid FROM by_uid)", "b"),
                ("users u WHERE id IN (SELECT CAST(number AS TEXT) FROM by_uid)", "a"),
                ("users u WHERE id = (SELECT uid FROM by_uid ORDER BY uid LIMIT 1)", "a"),
                ("users u WHERE EXISTS (SELECT 1 FROM by_uid v WHERE v.uid = u.id)", "ac")]):
            select = f"SELECT u.name FROM {rest} GROUP BY 1"
            create(server, f"v{number}", select)
            assert sorted(server.sql(select)) == rows(server, f"v{number}") == [[name] for name in wanted], rest
        assert server.sql("SELECT count(*) FROM by_uid WHERE uid IN (SELECT id FROM users)") == [[2]]
        assert "write ON" in warnings_of(server, "SELECT * FROM users JOIN (SELECT uid AS id FROM by_uid) USING (id)")
        create(server, "named", "SELECT u.name FROM copied v JOIN users u ON u.id = v.uid", "STREAM")
        assert rows(server, "named") == [["a"], ["c"]]


def test_view_meaning_aliases_and_spellings_in_queries():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, n INTEGER)")
        server.sql("INSERT INTO t VALUES (1, 'x', 2), (2, 'x', 2), (3, 'y', 3)")
        send(server, "raw", [{"ms": 5000}])
        for select, wanted in [
                ("SELECT a, sum(n) AS n FROM t GROUP BY a HAVING n > 3", [["x", 4]]),
                ("SELECT a, sum(n) AS n FROM t GROUP BY a ORDER BY n + 0 DESC LIMIT 1", [["x", 4]]),
                ("SELECT count(*) AS n FROM t GROUP BY t.n HAVING n > 2", [[1]]),
                ("SELECT n + 1 AS b, b * 2 AS c, b * c AS d FROM t WHERE id = 3", [[4, 8, 32]]),
                ("SELECT id + 5 AS n, n * 2 AS c FROM t WHERE id = 3", [[8, 6]]),
                ("SELECT ms / 1000 AS ms, count(*) AS n FROM raw GROUP BY 1 ORDER BY n LIMIT 1", [[5, 1]]),
                ("SELECT substring('abcde' FOR n) AS s, substring('abcde' FOR 2 FROM n) AS u FROM t WHERE id = 3",
                 [["abc", "cd"]]),
                ("SELECT convert_from(CAST(a AS BLOB), 'utf8') AS a FROM t WHERE id = 3", [["y"]])]:
            assert server.sql(select) == wanted and warnings_of(server, select) == "", select
            create(server, "v", select)
            assert rows(server, "v") == wanted, select
            server.sql("DROP MATERIALIZED VIEW v")
        create(server, "old", "SELECT substring('abcde' FOR n) AS s FROM t WHERE id = 3 SEMANTICS 6")
        assert rows(server, "old") == [["cde"]]
        assert server.sql("SELECT generate_series(1, 3)") == [[1], [2], [3]]
        assert server.sql("SELECT id, 10 * generate_series(2, n) AS g FROM t WHERE id > 1 ORDER BY id, g") == [
            [2, 20], [3, 20], [3, 30]]
        assert "in FROM" in refusal(server, "SELECT sum(n), generate_series(1, 2) FROM t")[0]
        doubling = ", ".join(f"x{i} + x{i} AS x{i + 1}" for i in range(40))
        assert "too many aliases" in refusal(server, f"SELECT 1 AS x0, {doubling}")[0]


def test_view_meaning_spellings_of_windows():
    with Server() as server:
        server.sql(HOURS[0])
        send(server, "s", [{"k": "a", "v": i, "ts": START + 200_000 * i} for i in range(3)])
        counts = "SELECT window_start, count(*) AS n, n * 2 AS twice FROM {} GROUP BY window_start"
        create(server, "plain", counts.format("TUMBLE(s, ts, '5 minutes')"))
        create(server, "nested", f"WITH w AS ({counts.format('TUMBLE(s, 1m)')}) "
                                 "SELECT sum(n) AS n FROM TUMBLE(w, w.window_start, '5 minutes') GROUP BY window_start")
        assert [row[1:] for row in rows(server, "plain")] == [[2, 4], [1, 2]] and rows(server, "nested") == [[1], [2]]
        sessions = ("SELECT count(*) AS n FROM TABLE(SESSION(TABLE s PARTITION BY {}, DESCRIPTOR(ts), "
                    "INTERVAL '5' MINUTES)) GROUP BY window_start, window_end, k")
        create(server, "sessions", sessions.format("k"))
        assert rows(server, "sessions") == [[3]]
        assert "same columns" in refusal(server, "CREATE MATERIALIZED VIEW v AS " + sessions.format("(k, v)"))[0]


def test_view_meaning_refuses_wherever_keep_shrinks_a_total():
    with Server() as server:
        for statement in HOURS:
            server.sql(statement)
        server.sql("CREATE TABLE names (k TEXT PRIMARY KEY, name TEXT)")
        for number, (select, shrinks) in enumerate([
                ("SELECT window_start AS hour, name, v FROM names JOIN hours USING (k)", False),
                ("SELECT hour, sum(v) AS v FROM v0 GROUP BY 1", False),
                ("SELECT hour::date AS day, sum(v) AS v FROM v1 GROUP BY 1", True),
                ("SELECT name, sum(v) AS v FROM v0 GROUP BY 1", True),
                ("SELECT window_start::date AS day, sum(v) AS v FROM hours GROUP BY 1", True),
                ("SELECT hour, sum(v) OVER (ORDER BY hour) AS v FROM v1", True),
                ("SELECT hour, name, sum(v) OVER (PARTITION BY hour) AS v FROM v0", False),
                ("SELECT sum(v) AS v FROM hours WHERE window_start > now() - 1h", False),
                ("SELECT window_start::date AS day, sum(v) AS v FROM hours GROUP BY 1 KEEP 3d", False),
                ("SELECT sum(v) AS v FROM v8", True)]):
            statement = f"CREATE MATERIALIZED VIEW v{number} AS {select}"
            if shrinks:
                assert "shrink when the KEEP of" in refusal(server, statement)[0], select
            else:
                server.sql(statement)


def test_view_meaning_a_rollup_groups_by_date_and_reads_a_rollup():
    with Server() as server:
        for statement in HOURS:
            server.sql(statement)
        create(server, "days", "SELECT k, window_start::date AS day, sum(v) AS v FROM hours GROUP BY 1, 2 KEEP 2d")
        create(server, "months", "SELECT date_trunc('month', day) AS month, sum(v) AS v, max(v) AS best FROM days "
                                 "GROUP BY 1 KEEP 40d")
        create(server, "years", "SELECT date_trunc('year', month) AS year, sum(v) AS v FROM months GROUP BY 1 "
                                "KEEP FOREVER")
        for day in range(8):  # from 27 March on
            send(server, "s", [{"k": "a", "v": day + 1, "ts": START + day * DAY + hour * HOUR} for hour in (1, 9)])
            if day == 4:
                server.kill()
                server.start()
        wait_for(lambda: len(rows(server, "days")) == 3, "the old days go")
        assert [row[1:] for row in rows(server, "months")] == [[30, 10], [42, 16]]
        send(server, "s", [{"k": "a", "v": 100, "ts": START + 60 * DAY}])
        wait_for(lambda: [row[1:] for row in rows(server, "months")] == [[42, 16], [100, 100]], "March goes")
        assert [row[1] for row in rows(server, "years")] == [172]
        assert "drop it first" in refusal(
            server, "CREATE OR REPLACE MATERIALIZED VIEW days AS SELECT k, window_start::date AS day, sum(v + 0) AS v "
                    "FROM hours GROUP BY 1, 2 KEEP 2d FROM RETAINED")[0]
        assert "bucket of days" in refusal(
            server, "CREATE MATERIALIZED VIEW v AS SELECT bucket(k, '1d') AS b, sum(v) AS v FROM days "
                    "GROUP BY 1 KEEP 9d FROM RETAINED")[0]


def test_view_meaning_an_old_join_of_json_with_text_names_its_cure():
    with Server() as server:
        server.sql("CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT)")
        server.sql("INSERT INTO users VALUES ('7', 'a')")
        send(server, "raw", [{"uid": 7}])
        create(server, "by_uid", "SELECT uid, count(*) AS n FROM raw GROUP BY uid")
        view = "MATERIALIZED VIEW named AS SELECT u.name FROM by_uid v JOIN users u ON u.id = v.uid"
        assert "SEMANTICS 7 at its end" in warnings_of(server, f"CREATE {view} SEMANTICS 6")
        assert "SEMANTICS 7 at its end" in str(server.sql("EXPLAIN VIEW named"))
        assert rows(server, "named") == []
        assert b"its SEMANTICS has changed" in server.sql_answer(f"CREATE OR REPLACE {view} SEMANTICS 8")[2]
        wait_for(lambda: rows(server, "named") == [["a"]], "the new view is live")
        assert "warning" not in str(server.sql("EXPLAIN VIEW named"))


def test_view_meaning_a_number_is_compared_with_the_clock_as_in_a_query():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, r REAL, price DECIMAL(9, 2))")
        # The years 2100 and 2001 in seconds and in milliseconds, and a number that stands for "never".
        numbers = [4_102_444_800, 4_102_444_800_000, 10**9, 10**12, 2**63 - 1, None]
        send(server, "t", [{"id": i, "n": n, "r": n} for i, n in enumerate(numbers)])
        for column in "nr":
            select = f"SELECT id FROM t WHERE {column} > now() - 1h"
            create(server, f"by_{column}", select)
            assert rows(server, f"by_{column}") == sorted(server.sql(select)) == [[0], [1], [4]], column
        for condition in ["price > now()", "price >= current_date", "n >= current_date"]:
            detail, _ = refusal(server, f"CREATE MATERIALIZED VIEW v AS SELECT id FROM t WHERE {condition}")
            assert ("to_timestamp(n)" if "date" in condition else "CAST it to TIMESTAMP") in detail, condition
        create(server, "v", "SELECT id FROM t WHERE CAST(n AS TIMESTAMP) >= current_date AND id < 4")
        assert rows(server, "v") == [[0], [1]]


def test_view_meaning_having_reads_the_clock():
    with Server() as server:
        server.sql(HOURS[0])
        server.sql("CREATE TABLE t (k TEXT PRIMARY KEY)")
        server.sql("INSERT INTO t VALUES ('a'), ('b'), ('c')")
        server.sql("INSERT INTO s VALUES ('a', 1, now() - 3d), ('b', 1, now() - 3d), ('b', 1, now()), "
                   "('c', 0, now() - 3d)")
        views = {"quiet": "SELECT k FROM s GROUP BY k HAVING max(ts) < now() - 1d AND sum(v) > 0",
                 "joined": "SELECT t.k FROM t JOIN s ON s.k = t.k WHERE v > 0 GROUP BY 1 "
                           "HAVING max(ts) < current_date - 1",
                 "aliased": "SELECT k FROM (SELECT k, max(ts) AS seen FROM s WHERE v > 0 GROUP BY k "
                            "HAVING seen < now() - 1d)"}
        for name, select in views.items():
            create(server, name, select)
            assert rows(server, name) == server.sql(select) == [["a"]], name
        server.kill()
        server.start()
        server.sql("INSERT INTO s VALUES ('a', 1, now()), ('c', 1, now() - 4d)")
        for name in views:
            assert rows(server, name) == [["c"]], name


def test_view_meaning_messages_about_the_clock_and_delete_are_true():
    with Server() as server:
        server.sql(HOURS[0])
        server.sql("CREATE TABLE t (k TEXT PRIMARY KEY, kind TEXT)")
        server.sql("INSERT INTO t VALUES ('a', 'x')")
        server.sql("INSERT INTO s VALUES ('a', 1, now())")
        arrival = "FROM s JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON t.k = s.k WHERE ts > now() - 1d"
        for select, words in [
                (f"SELECT kind {arrival}", "Leave that out"),
                (f"SELECT kind, count(*) AS n {arrival} GROUP BY 1", "Leave that out"),
                ("SELECT count(*) FILTER (WHERE ts >= current_date) AS n FROM s", "REFRESH EVERY")]:
            assert words in refusal(server, f"CREATE MATERIALIZED VIEW v AS {select}")[0], select
        assert "no event ever leaves" in warnings_of(
            server, "CREATE MATERIALIZED VIEW due AS SELECT k FROM s WHERE ts < now() - 1h")
        create(server, "kinds", "SELECT kind, count(*) AS n FROM t JOIN s ON t.k = s.k GROUP BY 1")
        assert rows(server, "kinds") == [["x", 1]]
        notes = {row[0]: row[-1] for row in server.sql("DELETE FROM t WHERE k = 'a'")}
        assert notes["kinds"] == "it follows what it reads" and rows(server, "kinds") == []
        notes = {row[0]: row[-1] for row in server.sql("DELETE FROM s WHERE k = 'a' KEEP RESULTS")}
        assert notes["kinds"] == "not reached: KEEP RESULTS"
