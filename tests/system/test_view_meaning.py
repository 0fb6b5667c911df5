"""Answers that must be the same in a view and in a query, and totals over windows that expire."""
from harness import Server, wait_for
from test_row_views import START, create, refusal, send
from test_stream_joins import DAY, rows, warnings_of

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
                ("users u JOIN by_uid v ON v.number = u.id", "a"),
                ("users u JOIN by_uid v ON CASE v.uid WHEN u.id THEN true END", "ac"),
                ("users u JOIN by_uid v ON (v.uid, 1) = (u.id, v.n)", "ac"),
                ("users u WHERE id IN (SELECT uid FROM by_uid)", "ac"),
                ("users u WHERE id NOT IN (SELECT uid FROM by_uid)", "b"),
                ("users u WHERE id IN (SELECT number FROM by_uid)", "a"),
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


def test_view_meaning_warns_wherever_keep_shrinks_a_total():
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
            said = warnings_of(server, f"CREATE MATERIALIZED VIEW v{number} AS {select}")
            assert ("shrink when the KEEP of" in said) == shrinks, (select, said)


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
                    "GROUP BY 1 KEEP 9d")[0]
