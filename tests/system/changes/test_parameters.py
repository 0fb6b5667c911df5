"""Parameters in changes, and the types of parameters. laws/parameters.py generates more."""
import json

from support.harness import Server, wait_for


def answer(server, statement, *values, **members):
    status, _, body = server.sql_answer(statement, params=values, **members)
    return status, [code["code"] for code in json.loads(body).get("warning_codes", ()) if code["class"] == "doubt"]


def test_parameters_delete_what_their_literals_delete():
    with Server() as server:
        server.sql("CREATE STREAM visits (n INTEGER, email TEXT, ts TIMESTAMP)")
        server.sql("INSERT INTO visits VALUES (1, 'a', now() - 40d), (2, 'b', now() - 1d), (3, 'c', now() - 1h), "
                   "(4, 'd', now() + 1h)")
        old = "DELETE FROM visits WHERE ts < now() - ?"
        for statement, values, careful, want, left in (
                (old, ["30 days"], True, (200, []), [2, 3, 4]),
                (old, ["thirty days"], False, (400, []), [2, 3, 4]),
                (old, [30], True, (400, []), [2, 3, 4]),
                (old, [0.5], True, (400, []), [2, 3, 4]),
                ("DELETE FROM visits WHERE n < ?", [""], True, (400, []), [2, 3, 4]),
                ("DELETE FROM visits WHERE n < ?", ["1,000"], False, (400, []), [2, 3, 4]),
                ("DELETE FROM visits WHERE NOT (n = ?1 OR email = ?1)", ["b"], True, (400, []), [2, 3, 4]),
                ("DELETE FROM visits WHERE n = ?1 OR email = ?1", ["x"], False, (200, ["unequal_to_numbers"]),
                 [2, 3, 4]),
                (old, ["7200000"], False, (400, []), [2, 3, 4]),
                (old + " * 1ms", ["7200000"], True, (200, []), [3, 4]),
                (old, [30], False, (400, []), [3, 4]),
                (old + " * 1ms", [30], True, (200, []), [4])):
            assert answer(server, statement, *values, careful=careful) == want, (statement, values)
            assert [row[0] for row in server.sql("SELECT n FROM visits ORDER BY 1")] == left, (statement, values)
        for quoted in "now() - '30'", "now() - 1s - ('2592000')", "ts + '30'", "current_date - '30'":
            assert answer(server, "DELETE FROM visits WHERE ts < " + quoted)[0] == 400, quoted
        assert server.sql("SELECT n FROM visits WHERE ?1 = '' OR ts > ?1", params=[""]) == [[4]]
        assert server.sql("SELECT json_array(?, ?, ?)", params=[True, 1, None]) == [["[true,1,null]"]]


def test_parameters_delete_the_rows_that_version_0_7_deleted():
    """Each list has the rows that version 0.7 leaves. Only the word beside a number has a doubt."""
    members = 7, "007", "7", True, 30
    with Server() as server:
        for number, (condition, value, left) in enumerate((
                ("c <> ?", "007", [0, 1]), ("c = ?", "030", [0, 1, 2, 3]),
                ("c = ? AND id IN (0, 3, 4)", True, [0, 1, 2, 4]),
                ("id + 0 IN (?, 1)", "new", [0, 2, 3, 4]),
                ("now() - ? * 1ms > now() - 1d", "31536000000", [0, 1, 2, 3, 4]))):
            server.post(f"s{number}", "\n".join(json.dumps({"id": id, "c": c}) for id, c in enumerate(members)))
            status, doubts = answer(server, f"DELETE FROM s{number} WHERE {condition}", value)
            assert status == 200 and (value is True or doubts == ["unequal_to_numbers"] * (value == "new")), condition
            assert [row[0] for row in server.sql(f"SELECT id FROM s{number} ORDER BY 1")] == left, condition


def test_parameters_can_switch_a_comparison_with_a_word_off():
    fine, doubtful, refused = (200, []), (200, ["unequal_to_numbers"]), (400, [])
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, price DECIMAL(6, 2))")
        for condition, values, want, left in (
                ("?1 = 'all' OR n < ?1", ["all"], fine, []),
                ("n < ?1 OR ?1 IN ('any', 'all')", ["all"], fine, []),
                ("?1 = 'all' OR price < ?1", ["all"], fine, []),
                ("?1 = 'all' OR id IN (SELECT id FROM t WHERE n < ?1)", ["all"], fine, []),
                ("?1 <> 'none' AND n < ?1", ["none"], fine, [1, 2]),
                ("NOT ?2 AND n < ?1 OR id = 2", ["x", True], fine, [1]),
                ("CASE ?2 WHEN 'n' THEN n < ?1 ELSE id = 1 END", ["x", "id"], fine, [2]),
                ("iif(?1 = 'all', true, n < ?1)", ["all"], fine, []),
                ("lower(?1) = 'all' OR n < ?1", ["ALL"], doubtful, []),
                ("?1 = 'all' OR n < ?1", ["2"], fine, [2]),
                ("?1 = 'all' OR n <> ?1", ["all"], fine, []),
                ("n <> ?", ["undefined"], refused, [1, 2]),
                ("price <> ?", [""], refused, [1, 2]),
                ("n NOT IN (?, 1)", ["new"], refused, [1, 2]),
                ("n IS DISTINCT FROM ?", ["null"], refused, [1, 2]),
                ("id NOT IN (SELECT id FROM t WHERE n = ?)", ["x"], refused, [1, 2]),
                ("?1 = 'all' OR n < ?1", ["1,000"], refused, [1, 2]),
                ("?1 IS NULL OR ?1 NOT IN ('1,000') OR n < ?1", ["1,000"], refused, [1, 2]),
                ("?1 = 'all' AND n < ?1", ["all"], refused, [1, 2]),
                ("id = ?2 OR n < ?1", ["all", 1], refused, [1, 2]),
                ("CASE ?2 WHEN 'n' THEN n < ?1 ELSE id = 1 END", ["x", "n"], refused, [1, 2])):
            for head, rest in ("UPDATE t SET n = 0", "WHERE n > 0"), ("DELETE FROM t", ""):
                server.sql("INSERT OR REPLACE INTO t VALUES (1, 1, 1), (2, 2, 2)")
                assert answer(server, f"{head} WHERE {condition}", *values) == want, (head, condition, values)
                assert [one for one, in server.sql(f"SELECT id FROM t {rest} ORDER BY 1")] == left, (head, condition)


def test_parameters_in_ordinary_statements_raise_no_doubt():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, price DECIMAL(6, 2), name TEXT, paid BOOLEAN, day DATE, "
                   "ts TIMESTAMP)")
        for statement, *values in (
                ("INSERT INTO t VALUES (?, ?, ?, ?, ?, ?)", 1, "9.90", "007", True, "2026-03-01", "2026-03-01T10:00Z"),
                ("SELECT * FROM t WHERE id IN (?, ?) AND name = ? AND paid = ? LIMIT ?", 1, "2", "007", True, 10),
                ("SELECT * FROM t WHERE day BETWEEN ? AND ? AND day >= ?", "2026-01-01", "2026-03-31", "2026-03"),
                ("SELECT price * ?, day + ? FROM t WHERE ?3 IS NULL OR name LIKE ?3", "1.19", 7, None),
                ("SELECT bucket(ts, ?), count(*) FROM t WHERE ts > ? AND ts < ago(?) GROUP BY 1",
                 "1h", 1769902200, "1d"),
                ("UPDATE t SET price = price + ?, name = coalesce(?, name) WHERE paid IS DISTINCT FROM ?",
                 1, None, False),
                ("UPDATE t SET paid = search('day:>=2026-03') WHERE id = ?", "1"),
                ("DELETE FROM t WHERE ts < now() - ? * INTERVAL '1 day'", "36500"),
                ("DELETE FROM t WHERE ts < now() - ? OR ts < now() - ? * 1ms", "100 years", "3153600000000")):
            assert answer(server, statement, *values, careful=True) == (200, []), statement


def test_parameters_of_saved_queries_work_in_arrays_and_subqueries():
    query = "CREATE QUERY listed (:p INTEGER) AS SELECT id FROM t WHERE id = ANY (ARRAY[:p, 1]) ORDER BY 1"
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY)")
        server.sql("INSERT INTO t VALUES (1), (2), (3)")
        server.sql(query)
        assert json.loads(server.request("GET", "/v1/queries/listed/rows?p=3")[2])["rows"] == [[1], [3]]
        server.sql("CREATE QUERY among (:p TEXT) AS SELECT id FROM t WHERE id IN (SELECT :p)")
        server.sql("CREATE QUERY in_list (:p TEXT[]) AS SELECT id FROM t WHERE id IN (:p)")
        assert b"TEXT is matched with a number" in server.request("GET", "/v1/queries/among/rows?p=2")[2]
        found = json.loads(server.request("GET", "/v1/queries/in_list/rows?p=2")[2])
        assert (found["rows"], found.get("warnings")) == ([[2]], None)


def test_parameters_beside_a_time_keep_the_zone_and_their_meaning_in_any_place():
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, length INTERVAL)")
        server.sql("INSERT INTO s VALUES ('2026-01-31T23:30:00Z', INTERVAL '1 hour')")
        for time, value in ("ts - ?", "60000"), ("ts - ? * 60000", "1"), ("ts + -?", "60000"), \
                ("ts - coalesce(?, '1 day')", "1 minute"), ("ts - coalesce(?, '1 day')", "60000"), \
                ("ts - coalesce(NULL, '1 minute')", None), ("ts - CASE WHEN ts IS NOT NULL THEN ? END", "1m"), \
                ("ts - (?)", "1 minute"), ("? + ts", "-1 minute"), ("? - INTERVAL '1 minute'", 1769902200), \
                ("? - 1m", 1769902200000):
            status, _, body = server.sql_answer(f"SELECT strftime('%d %H:%M', {time}) FROM s WHERE ts > {time}".replace(
                "?", "?1"), params=[value] if value else [], time_zone="Europe/Berlin", careful=True)
            assert (status, json.loads(body).get("rows")) == (200, [["01 00:29"]]), (time, body)
        assert answer(server, "DELETE FROM s WHERE ts < now() - coalesce(?, '1 day')", "soon")[0] == 400
        assert server.sql("SELECT date(ts) - coalesce(?, '1 day'), ts::timestamp(6) - 1s FROM s", params=[3]) == [
            ["2026-01-28", "2026-01-31T23:29:59.000Z"]]
        assert answer(server, "SELECT ts - greatest('2 days', '10 days') FROM s") == (200, ["unreadable_value"])
        assert answer(server, "SELECT length + ? FROM s", "1 month") == (400, [])
        assert answer(server, "DELETE FROM s WHERE search('ts:2026-02')") == (200, [])
        assert server.sql("SELECT count(*) FROM s") == [[1]]
        assert answer(server, "DELETE FROM s WHERE search('ts:2026-01')") == (200, [])
        assert server.sql("SELECT count(*) FROM s") == [[0]]


def test_parameters_of_a_search_change_the_rows_of_the_whole_period():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, day DATE, n INTEGER)")
        server.sql("INSERT INTO t VALUES (1, '1995-02-10', 0), (2, '1995-03-10', 0), (3, '1995-04-01', 0)")
        update = "UPDATE t SET n = ? WHERE search(?, day) AND id > ?"
        assert answer(server, update, 5, "day:[1995-01 TO 1995-03]", 0, careful=True) == (200, [])
        assert server.sql("SELECT n FROM t ORDER BY id") == [[5], [5], [0]]
        update = "UPDATE t SET n = CASE WHEN search(?, day) THEN ? ELSE n END"
        assert answer(server, update, "day:<=1995-03", 7, careful=True) == (200, [])
        assert server.sql("SELECT n FROM t ORDER BY id") == [[7], [7], [0]]


def test_parameters_of_type_interval_and_periods_in_flows():
    query = "CREATE QUERY q (:age INTERVAL DEFAULT '1 day') AS SELECT count(*) AS n FROM s WHERE day > now() - :age"
    view = "CREATE OR REPLACE MATERIALIZED VIEW {} AS SELECT count(*) AS n FROM s WHERE search('day:<=1995-03')"
    stream = "CREATE OR REPLACE STREAM {} AS SELECT day FROM s WHERE search('day:<=1995-03')"
    with Server() as server:
        server.sql("CREATE STREAM s (day DATE)")
        server.sql("INSERT INTO s VALUES ('1995-02-10'), ('1995-03-10')")
        for statement in query, view.format("old") + " SEMANTICS 9", stream.format("old_days") + " SEMANTICS 9", \
                view.format("new"), stream.format("new_days"):
            server.sql(statement)
        wait_for(lambda: not server.sql("SELECT 1 FROM sys.views WHERE state <> 'live' OR replacement_progress >= 0"),
                 "the builds")
        assert server.sql("SELECT (SELECT n FROM old), (SELECT count(*) FROM old_days), (SELECT n FROM new), "
                          "(SELECT count(*) FROM new_days)") == [[1, 1, 2, 2]]
        for url, status, rows in ("", 200, [[0]]), ("?age=100+years", 200, [[2]]), ("?age=30", 400, None):
            found, _, body = server.request("GET", "/v1/queries/q/rows" + url)
            assert (found, json.loads(body).get("rows")) == (status, rows), body
