"""SQL means what it says, or warns: joins that filter, groups, JSON and UUIDs by value, and forms of other dialects."""
import itertools
import json
import random

from support.decimals import answer_to, comes_to, refusal, shown
from support.harness import Server
from support.targets import becomes

LOWER = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
UPPER = LOWER.upper()
OTHER = "00000000-0000-4000-8000-00000000000b"


def warnings_of(server, statement):
    return " | ".join(answer_to(server, statement).get("warnings", []))


def run(server, *statements):
    for statement in statements:
        server.sql(statement)


def send(server, stream, *events):
    status, answer = server.post(stream, "\n".join(events))
    assert status == 200 and answer["rejected"] == 0, answer


def check(server, cases):
    for statement, rows in cases:
        assert shown(server, statement) == rows, (statement, shown(server, statement))


def test_a_column_that_is_neither_grouped_nor_aggregated_is_refused():
    with Server() as server:
        run(server, "CREATE STREAM o (cust TEXT, status TEXT, qty INTEGER, ts TIMESTAMP, payload JSON FROM '$')",
            "CREATE TABLE c (id TEXT, name TEXT, PRIMARY KEY (id))")
        send(server, "o", *['{"cust":"a","status":"new","qty":6,"kind":"k"}'] * 2)
        hidden = "SELECT cust, sum(qty) AS qty FROM o GROUP BY cust HAVING qty > 10"
        assert shown(server, hidden) == ["a|12"] and warnings_of(server, hidden) == ""
        assert shown(server, "SELECT any_value(status), count(*) FROM o") == ["new|2"]
        for query, name in [
            ("SELECT status, count(*) FROM o", "status"),
            ("SELECT lower(o.status), sum(qty) FROM o GROUP BY cust", "o.status"),
            ("SELECT kind, count(*) FROM o GROUP BY 'x'", "kind"),
            ("SELECT cust FROM o GROUP BY cust ORDER BY ts", "ts"),
            ("SELECT * FROM o GROUP BY cust", "status"),
            ("SELECT n FROM (SELECT qty, count(*) AS n FROM o GROUP BY qty / 10)", "qty"),
            ("SELECT status, min(qty), max(qty) FROM o", "status"),
        ]:
            assert refusal(server, query).startswith(f"{name} is neither in GROUP BY nor in an aggregate"), query
        for query in [
            "SELECT cust, sum(qty) AS total FROM o GROUP BY 1 HAVING total > 10 ORDER BY total + 1",
            "SELECT cust, sum(qty) AS qty FROM o GROUP BY cust HAVING sum(qty) > 10 ORDER BY qty",
            "SELECT UPPER(o.cust) || '!', qty / 10 AS tens, count(*) FROM o GROUP BY upper(cust), tens",
            "SELECT kind, payload->>'$.kind', count(*), true FROM o GROUP BY payload->>'kind'",
            "SELECT status, max(qty) FROM o",
            "SELECT status, count(*) FROM o WHERE status = 'new'",
            "SELECT c.name, count(*) FROM o JOIN c ON c.id = o.cust GROUP BY o.cust",
            "SELECT cust, rank() OVER (ORDER BY sum(qty)) FROM o GROUP BY cust",
            "SELECT (SELECT count(*) + length(c.name) FROM o WHERE cust = c.id) FROM c",
            "SELECT cust, status, count(*) FROM o GROUP BY ROLLUP (cust, status)",
            "SELECT cust, status, count(*) FROM o GROUP BY ALL",
            "SELECT status, count(*) OVER () FROM o",
        ]:
            assert warnings_of(server, query) == "", (query, warnings_of(server, query))


def test_semi_and_anti_joins_filter_in_queries_and_flows():
    with Server() as server:
        run(server, "CREATE TABLE users (id INTEGER, name TEXT, PRIMARY KEY (id))",
            "CREATE TABLE paid (bill INTEGER, user_id INTEGER, name TEXT, PRIMARY KEY (bill))",
            "CREATE STREAM visits (id INTEGER, page TEXT)",
            "INSERT INTO users VALUES (1, 'ann'), (2, 'bob'), (3, 'cy')",
            "INSERT INTO paid VALUES (10, 1, 'x'), (11, 1, 'y'), (12, NULL, 'z')")
        unpaid, paying = (f"SELECT * FROM users {kind} JOIN paid ON id = user_id" for kind in ("ANTI", "SEMI"))
        check(server, [
            (unpaid, ["2|bob", "3|cy"]),
            (paying, ["1|ann"]),
            ("SELECT name FROM users u LEFT ANTI JOIN paid p ON u.id = p.user_id WHERE id = 1 OR id = 3", ["cy"]),
            ("SELECT count(*) FROM users SEMI JOIN (SELECT user_id AS id FROM paid) USING (id)", ["1"]),
            ("SELECT u.id, v.name FROM users u ANTI JOIN paid p ON p.user_id = u.id "
             "SEMI JOIN users w ON w.id = u.id + 1 JOIN users v ON v.id = u.id - 1 ORDER BY 1", ["2|ann"]),
            ("SELECT semi.name FROM users semi JOIN paid ON semi.id = user_id", ["ann", "ann"]),  # it is an alias here
        ])
        assert "ambiguous" in refusal(server, "SELECT 1 FROM users SEMI JOIN paid ON name = 'x'")
        assert "only LEFT" in refusal(server, "SELECT 1 FROM users RIGHT ANTI JOIN paid ON id = user_id")
        assert "is an alias" in refusal(server, "SELECT 1 FROM users ANY LEFT JOIN paid ON id = user_id")
        assert "SEMANTICS 5" in refusal(server, f"CREATE MATERIALIZED VIEW old AS {unpaid} SEMANTICS 4")
        run(server, f"CREATE MATERIALIZED VIEW unpaid AS {unpaid}", f"CREATE MATERIALIZED VIEW paying AS {paying}",
            "CREATE STREAM strangers AS SELECT * FROM visits ANTI JOIN users ON users.id = visits.id",
            "CREATE MATERIALIZED VIEW known AS SELECT id, count(*) AS n FROM visits v SEMI JOIN users u ON u.id = v.id "
            "GROUP BY id",
            "INSERT INTO visits VALUES (1, 'a'), (1, 'b'), (7, 'c')")
        comes_to(server, "SELECT * FROM unpaid", ["2|bob", "3|cy"])
        comes_to(server, "SELECT * FROM strangers", ["7|c"])
        comes_to(server, "SELECT * FROM known", ["1|2"])
        server.kill()
        server.start()
        for change, rows in [("INSERT OR REPLACE INTO paid VALUES (10, 2, 'x')", ["3|cy"]),
                             ("INSERT OR REPLACE INTO paid VALUES (11, 3, 'y')", ["1|ann"])]:
            server.sql(change)
            comes_to(server, "SELECT * FROM unpaid", rows)
            assert shown(server, "SELECT * FROM paying") == shown(server, paying)


def test_first_and_last_are_the_same_in_a_view_and_in_its_query():
    items = ("g, last(p) AS a, first(p) AS b, last(p ORDER BY n) AS c, first(p ORDER BY n) AS d, "
             "first(p ORDER BY n DESC) AS e")
    columns = "id INTEGER, g INTEGER, p INTEGER, n INTEGER, at TIMESTAMP"
    rnd = random.Random(1)
    events = [json.dumps({"id": i, "g": i % 7, "p": rnd.choice([None, i, i]), "n": rnd.choice([None, 1, 2, 3]),
                          "at": f"2026-01-01T00:00:0{rnd.randrange(6)}Z"}) for i in range(70)]
    with Server() as server:
        run(server, f"CREATE TABLE t ({columns}, PRIMARY KEY (id))", f"CREATE STREAM s ({columns}, EVENT TIME at)",
            "CREATE TABLE prices (id INTEGER, p INTEGER, at TIMESTAMP, PRIMARY KEY (id))",
            "INSERT INTO prices VALUES (1, 20, '2026-02-01'), (2, 10, '2026-01-01')",
            "CREATE MATERIALIZED VIEW by_time AS SELECT last(p) AS p, last(p ORDER BY id) AS q FROM prices",
            "CREATE MATERIALIZED VIEW by_key AS SELECT last(p) AS p FROM prices SEMANTICS 4")
        comes_to(server, "SELECT * FROM by_time, by_key", ["20|10|10"])
        for source in "t", "s":
            query = f"SELECT {items} FROM {source} GROUP BY g"
            server.sql(f"CREATE MATERIALIZED VIEW of_{source} AS {query}")
            send(server, source, *events)
            comes_to(server, f"SELECT * FROM of_{source} ORDER BY g", shown(server, query + " ORDER BY g"))
        assert "SEMANTICS 5" in refusal(server, "CREATE MATERIALIZED VIEW old AS SELECT last(p ORDER BY n) FROM s "
                                                "SEMANTICS 4")


def test_a_view_without_keys_counts_zero_before_its_first_event():
    query = "SELECT count(*) AS n, count(DISTINCT x) AS kinds, sum(x) AS total, last(x) AS x FROM s WHERE x > 5"
    with Server() as server:
        run(server, "CREATE STREAM s (x INTEGER)", f"CREATE MATERIALIZED VIEW empty AS {query}",
            "INSERT INTO s VALUES (1)", f"CREATE MATERIALIZED VIEW built AS {query}",
            f"CREATE MATERIALIZED VIEW recent AS {query} FROM NOW",
            f"CREATE MATERIALIZED VIEW held AS {query} EMIT CHANGES EVERY 100ms",
            f"CREATE MATERIALIZED VIEW some AS {query} HAVING count(*) > 0",
            f"CREATE MATERIALIZED VIEW old AS {query} SEMANTICS 4",
            "CREATE MATERIALIZED VIEW reader AS SELECT n + 1 AS more FROM empty")
        for restart in None, server.kill, server.stop:
            if restart:
                restart()
                server.start()
            for view in "empty", "built", "recent", "held":
                comes_to(server, f"SELECT * FROM {view}", ["0|0||"])
            check(server, [("SELECT * FROM some", []), ("SELECT * FROM old", []), ("SELECT * FROM reader", ["1"])])
        server.stop()
        checked = server.cli("doctor", "--data", server.data + "/d")
        assert checked.returncode == 0, checked.stdout
        server.start()
        server.sql("INSERT INTO s VALUES (6), (6)")
        for view in "empty", "built", "recent", "held", "some", "old":
            comes_to(server, f"SELECT * FROM {view}", ["2|1|12|6"])


def test_a_member_called_payload_gets_a_warning_with_its_path():
    with Server() as server:
        send(server, "github", '{"event_id":"1","type":"Issue","payload":{"action":"opened"}}')
        for name in "payload.action", "payload->>'action'", "g.payload->>'$.action'", "action":
            query = f"SELECT count(*) FROM github g WHERE {name} = 'opened'"
            becomes(lambda query=query: "payload.payload.action" in warnings_of(server, query), True, query)
        right = "SELECT payload.type, payload->>'rare' FROM github WHERE payload.payload.action = 'opened'"
        assert shown(server, right) == ["Issue|"] and warnings_of(server, right) == ""
        assert "payload.payload.action" in warnings_of(
            server, "CREATE STREAM opened AS SELECT event_id FROM github WHERE payload.action = 'opened'")


def test_alter_says_how_many_stored_values_the_new_type_cannot_read():
    with Server() as server:
        server.sql("CREATE STREAM s (amount TEXT, n TEXT)")
        send(server, "s", '{"amount":"1.5","n":"1"}', '{"amount":"n/a"}', '{"amount":"12 EUR"}', '{"amount":null}')
        assert warnings_of(server, "ALTER STREAM s ALTER COLUMN n TYPE INTEGER") == ""
        warning = warnings_of(server, "ALTER STREAM s ALTER COLUMN amount TYPE REAL ACCEPT LOSS")
        assert "column amount cannot read 2 stored values as REAL, such as '12 EUR'" in warning, warning
        assert len(shown(server, warning[warning.index("SELECT"):])) == 2
        assert "3 stored values" in warnings_of(server, "ALTER STREAM s ALTER COLUMN n SET FROM '$.amount'")


def test_add_column_warns_of_stored_values_that_do_not_fit():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT)")
        send(server, "s", '{"n":1,"load":3}', '{"n":"","load":0.5}', '{"n":null}')
        assert warnings_of(server, "ALTER STREAM s ADD COLUMN n INTEGER") == ""
        assert "as INTEGER, such as '0.5'" in warnings_of(server, "ALTER STREAM s ADD COLUMN load INTEGER")
        assert warnings_of(server, "ALTER STREAM s ALTER COLUMN load TYPE REAL") == ""
        assert server.sql("SELECT sum(load) FROM s") == [[3.5]]


def test_add_column_to_an_undeclared_stream_warns_of_later_values_that_do_not_fit():
    with Server() as server:
        send(server, "s", '{"load":1}')
        assert "NULL for a number such as 0.5" in warnings_of(server, "ALTER STREAM s ADD COLUMN load INTEGER")
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(load) AS load FROM s")
        answer = server.post("s", '{"load":0.5}\n{"load":2,"event_type":{}}\n{"load":null}\n{"load":1.25}')[1]
        [warning] = [one for one in answer["warnings"] if one["code"] == "unread_value"]
        assert warning["count"] == 2 and warning["message"].endswith("ALTER STREAM s ALTER COLUMN load TYPE REAL")
        assert server.request("POST", "/write?db=hosts", "cpu idle=1i")[0] == 204
        server.sql("ALTER STREAM hosts ADD COLUMN idle INTEGER FROM '$.fields.idle'")
        assert server.request("POST", "/write?db=hosts", "cpu idle=1.5")[0] == 204
        advice = "ALTER STREAM hosts ALTER COLUMN idle TYPE REAL"
        becomes(lambda: advice in open(server.log.name).read(), True, "the log")
        comes_to(server, "SELECT load FROM total", ["3"])
        assert "VIEW total REBUILD" in warnings_of(server, "ALTER STREAM s ALTER COLUMN load TYPE REAL")
        server.sql("ALTER MATERIALIZED VIEW total REBUILD")
        comes_to(server, "SELECT load FROM total", ["4.75"])


def test_add_column_names_the_path_of_a_member_with_dots():
    with Server() as server:
        send(server, "s", '{"attributes":{"http.response.status":503,"db.query":{"text":"q"}}}')
        for name, path, right, value in (
                ("status", "$.attributes.http.response.status", '$.attributes."http.response.status"', "503"),
                ("query", "$.attributes.db.query.text", '$.attributes."db.query".text', "q")):
            warning = warnings_of(server, f"ALTER STREAM s ADD COLUMN {name} TEXT FROM '{path}'")
            assert warning.endswith(f"ADD FROM '{right}'"), warning
            server.sql(warning[warning.index("ALTER STREAM"):])
            assert server.sql(f"SELECT {name} FROM s") == [[value]]
        assert warnings_of(server, "ALTER STREAM s ADD COLUMN other TEXT FROM '$.attributes.http.response'") == ""


def test_or_replace_warns_of_unread_values_as_add_column_does():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT)")
        send(server, "s", '{"fee":"$4.50","userId":7,"args":"{\\"to\\":1}"}')
        said = warnings_of(server, "CREATE OR REPLACE STREAM s (id TEXT, fee REAL, user_id INTEGER, "
                                   "callee INTEGER FROM '$.args.to')")
        for part in "such as '$4.50'", "FORMAT 'money'", "stored events have $.userId", "a string at $.args":
            assert part in said, said
        assert warnings_of(server, "ALTER STREAM s SET RETAIN 30d") == ""
        assert warnings_of(server, "ALTER STREAM s ALTER COLUMN fee TYPE REAL FORMAT 'money'") == ""
        assert server.sql("SELECT fee FROM s") == [[4.5]]


def test_the_advice_for_a_number_with_a_comma_gives_that_number():
    with Server() as server:
        for text, numbers in [("0,25", [0.25]), ("-12,5", [-12.5]), ("1.234,56", [1234.56]), ("1,234.5", [1234.5]),
                              ("1,234,567", [1234567]), ("1,234", [1234, 1.234]), ("0,250", [0.25]), ("a,b", [])]:
            rows = f" FROM (SELECT '{text}' AS x)"
            advice = warnings_of(server, "SELECT sum(x)" + rows).partition("; ")[2]
            forms = [part[:part.rindex(")") + 1] for part in advice.split(", and ") if part]
            assert [server.sql(f"SELECT sum({form}){rows}")[0][0] for form in forms] == numbers, (text, advice)


SPELLINGS = ['{"a": 1, "b": "é"}', '{"b":"\\u00e9","a":1.0}', '{"a":1,"b":"é"}']
OTHERS = ['{"a":2,"b":"é"}', "[12345678901234567890123]", "[12345678901234567890124]"]


def test_json_is_compared_by_value():
    wanted = "'" + SPELLINGS[2] + "'"
    with Server() as server:
        run(server, "CREATE STREAM s (id INTEGER, v JSON, ts TIMESTAMP, EVENT TIME ts)",
            "CREATE STREAM r (id INTEGER, v JSON, ts TIMESTAMP, EVENT TIME ts)",
            "CREATE TABLE t (id INTEGER, v JSON, PRIMARY KEY (id))",
            "CREATE MATERIALIZED VIEW groups AS SELECT v, count(*) AS n FROM s GROUP BY v",
            "CREATE MATERIALIZED VIEW old AS SELECT v, count(*) AS n FROM s GROUP BY v SEMANTICS 4",
            "CREATE MATERIALIZED VIEW kinds AS SELECT count(DISTINCT v) AS n FROM s",
            "CREATE MATERIALIZED VIEW rows_of_t AS SELECT v, count(*) AS n FROM t GROUP BY v",
            "CREATE MATERIALIZED VIEW distinct_t AS SELECT DISTINCT v FROM t",
            "CREATE MATERIALIZED VIEW joined AS SELECT t.id, g.n FROM t JOIN groups g ON g.v = t.v",
            f"CREATE STREAM filtered AS SELECT id FROM s WHERE v = {wanted}",
            "CREATE STREAM numbered AS SELECT id, row_number() OVER (PARTITION BY v ORDER BY ts) AS n FROM s "
            "LATENESS 0",
            "CREATE STREAM looked_up AS SELECT r.id, g.n FROM r JOIN groups g ON g.v = r.v",
            "CREATE STREAM pairs AS SELECT s.id FROM s JOIN r ON s.v = r.v AND r.ts BETWEEN s.ts AND s.ts + 1h "
            "LATENESS 1h")
        events = [f'{{"id":{i},"v":{v},"ts":"2026-01-01T00:00:00Z"}}' for i, v in enumerate(SPELLINGS + OTHERS)]
        send(server, "s", *events)
        send(server, "t", *events)
        comes_to(server, "SELECT n FROM groups ORDER BY 1", ["1", "1", "1", "3"])
        send(server, "r", events[1])
        server.sql("FLUSH numbered")
        for source in "s", "s NOT INDEXED", "t":
            for query, count in [
                (f"SELECT count(*) FROM {source} WHERE v = {wanted}", 3),
                (f"SELECT count(*) FROM {source} WHERE v <> {wanted}", 3),
                (f"SELECT count(*) FROM {source} WHERE v IN ('[]', '{SPELLINGS[0]}')", 3),
                (f"SELECT count(*) FROM {source} WHERE v IN (SELECT v FROM r)", 3),
                (f"SELECT count(*) FROM {source} WHERE v = json_object('b', 'é', 'a', 1)", 3),
                (f"SELECT count(*) FROM {source} WHERE v->'b' = '\"é\"'", 4),
                (f"SELECT count(*) FROM (SELECT v FROM {source}) a JOIN r ON a.v = r.v", 3),
                (f"SELECT count(DISTINCT v) FROM {source}", 4),
                (f"SELECT max(n) FROM (SELECT v, count(*) AS n FROM {source} GROUP BY v)", 3),
                (f"SELECT max(n) FROM (SELECT v AS w, count(*) AS n FROM {source} GROUP BY 1)", 3),
                (f"SELECT max(n) FROM (SELECT count(*) OVER (PARTITION BY v) AS n FROM {source})", 3),
                (f"SELECT count(*) FROM (SELECT DISTINCT v FROM {source})", 4),
                (f"SELECT count(*) FROM (SELECT v FROM {source} EXCEPT SELECT * FROM (SELECT v FROM r))", 3),
            ]:
                assert server.sql(query) == [[count]], query
        assert shown(server, "SELECT count(*) FROM s WHERE v = ?", json.dumps(SPELLINGS[0])) == ["3"]
        for query in "SELECT v FROM r GROUP BY v", "SELECT DISTINCT v FROM r", "SELECT v FROM groups WHERE n = 3":
            assert server.sql(query) == [[{"a": 1, "b": "é"}]], query
        assert shown(server, """SELECT json_canonical('[1e2, 0.50, -0, 1E+99, 12e-4, {"b":1, "a":[ ]}]')""") == [
            '[100,0.5,0,1e99,0.0012,{"a":[],"b":1}]']
        for query, rows in [("count(*) FROM old", 6), ("n FROM kinds", 4), ("max(n) FROM rows_of_t", 3),
                            ("count(*) FROM distinct_t", 4), ("sum(n) FROM joined", 12), ("count(*) FROM filtered", 3),
                            ("max(n) FROM numbered", 3), ("n FROM looked_up", 3), ("count(*) FROM pairs", 3)]:
            comes_to(server, "SELECT " + query, [str(rows)])
        server.sql(f"DELETE FROM t WHERE v = {wanted}")
        assert shown(server, "SELECT id FROM t") == ["3", "4", "5"]
        by_text = "as a key it is compared by its text"
        assert by_text in refusal(server, "CREATE TABLE k (v JSON, PRIMARY KEY (v))")
        assert by_text in warnings_of(server, "CREATE STREAM d (v JSON, DEDUP KEY (v) WITHIN 1h)")
        assert warnings_of(server, "CREATE TABLE c AS SELECT json_canonical(v) AS v, id FROM s PRIMARY KEY (v)") == ""


def test_a_uuid_is_one_value_in_either_case():
    with Server() as server:
        run(server, "CREATE STREAM once (id UUID, DEDUP KEY (id) WITHIN 1h)", "CREATE STREAM s (id UUID, plain TEXT)",
            "CREATE TABLE t (id UUID, n INTEGER, PRIMARY KEY (id))",
            f"INSERT OR REPLACE INTO t VALUES ('{UPPER}', 1), ('{LOWER}', 2), ('{OTHER}', 3)",
            "CREATE MATERIALIZED VIEW groups AS SELECT id, count(*) AS n FROM s GROUP BY id",
            "CREATE MATERIALIZED VIEW copy_of_t AS SELECT * FROM t",
            f"CREATE STREAM joined AS SELECT s.id, t.n FROM s JOIN t ON t.id = s.plain WHERE s.id = '{UPPER}'")
        spellings = [UPPER, LOWER, "{" + UPPER + "}", UPPER.replace("-", ""), "Not-A-UUID"]
        for stream in "once", "s":
            send(server, stream, *(json.dumps({"id": text, "plain": text}) for text in spellings))
        check(server, [
            ("SELECT id FROM once ORDER BY 1", ["Not-A-UUID", LOWER]),
            (f"SELECT id FROM once WHERE id = '{UPPER}'", [LOWER]),
            (f"SELECT n FROM t WHERE id IN ('{UPPER}', '{OTHER.upper()}') ORDER BY n", ["2", "3"]),
            (f"SELECT count(*) FROM (SELECT id AS x FROM s) WHERE x = '{UPPER}'", ["4"]),
            ("SELECT count(*) FROM s JOIN t ON t.id = s.plain", ["4"]),
            ("SELECT count(*) FROM s WHERE plain IN (SELECT id FROM t)", ["4"]),
            (f"SELECT count(*) FROM s WHERE plain = '{UPPER}'", ["1"]),
            (f"SELECT count(*) FROM s WHERE coalesce(plain, id) = '{UPPER}'", ["1"]),
            (f"SELECT '{UPPER}'::uuid", [LOWER]),
            ("DESCRIBE s", ["id|UUID", "plain|TEXT"]),
        ])
        assert shown(server, "SELECT n FROM t WHERE id = ?", f'"{UPPER}"') == ["2"]
        comes_to(server, f"SELECT n FROM groups WHERE id = '{UPPER}'", ["4"])
        comes_to(server, f"SELECT n FROM copy_of_t WHERE id = '{UPPER}'", ["2"])
        comes_to(server, f"SELECT count(*), min(n) FROM joined WHERE id = '{UPPER}'", ["4|2"])
        server.sql(f"DELETE FROM t WHERE id = '{UPPER}'")
        assert shown(server, "SELECT n FROM t") == ["3"]

        # Version 0.3 stored a UUID column as TEXT.
        run(server, "CREATE STREAM old (id TEXT)", f"INSERT INTO old VALUES ('{UPPER}')",
            "CREATE OR REPLACE STREAM old (id UUID)", "CREATE OR REPLACE STREAM s (id UUID, plain TEXT)")
        assert shown(server, "SELECT id FROM old") == [UPPER]
        server.sql("ALTER STREAM old ALTER COLUMN id TYPE UUID")
        server.kill()
        server.start()
        assert shown(server, "SELECT id FROM old") == [LOWER]


def test_csv_keeps_json_strings_and_the_digits_of_amounts():
    values = ['"x"', '"12"', '"a \\"b\\", c"', '""', "12", "true", '{"a":[1]}']
    with Server() as server:
        for name in "a", "b":
            server.sql(f"CREATE STREAM {name} (id INTEGER, v JSON, d DECIMAL(12, 2), r REAL)")
        send(server, "a", *(f'{{"id":{i},"v":{v},"d":1e7,"r":1e7}}' for i, v in enumerate(values)))
        text = server.cli("sql", "SELECT * FROM a ORDER BY id", "-o", "csv").stdout.decode()
        assert text.splitlines()[1] == '0,"""x""",10000000.00,10000000.0', text
        assert server.post("b", text, "text/csv")[0] == 200
        assert server.sql("SELECT v FROM b ORDER BY id") == [[json.loads(v)] for v in values]
        text = server.cli("sql", "SELECT 0.00001, -1e20, 1e300, 0.0", "-o", "csv").stdout.decode()
        assert text.splitlines()[1] == "0.00001,-100000000000000000000.0,1e+300,0.0", text


def test_flush_ends_the_wait_of_all_events_in_over():
    query = "SELECT x, lag(x) OVER (ORDER BY ts) AS before FROM s"
    with Server() as server:
        run(server, "CREATE STREAM s (x INTEGER, ts TIMESTAMP, EVENT TIME ts)",
            f"CREATE STREAM d AS {query} LATENESS 0",
            f"CREATE STREAM patient AS {query} LATENESS 1h", f"CREATE STREAM old AS {query} LATENESS 0 SEMANTICS 4",
            "INSERT INTO s VALUES (1, '2026-01-01T10:00:00Z'), (2, '2026-01-01T10:00:01Z')",
            "FLUSH d", "FLUSH patient", "FLUSH old")
        server.kill()
        server.start()
        comes_to(server, "SELECT * FROM old", ["1|"])
        run(server, "INSERT INTO s VALUES (3, '2026-01-01T10:00:02Z')", "FLUSH d", "FLUSH patient")
        for name in "d", "patient":
            comes_to(server, f"SELECT * FROM {name} ORDER BY x", ["1|", "2|1", "3|2"])


def test_forms_of_other_dialects_are_answered():
    with Server() as server:
        run(server, "CREATE TABLE t (id INTEGER, g TEXT, h TEXT, PRIMARY KEY (id))",
            "INSERT INTO t VALUES (1, 'b', 'x'), (2, 'a', 'x'), (3, 'b', 'y')",
            "CREATE VIEW both_ends AS (SELECT id FROM t ORDER BY id LIMIT 1) UNION (SELECT max(id) FROM t)",
            "CREATE MATERIALIZED VIEW gs AS SELECT string_agg(DISTINCT g, '+') AS gs, "
            "array_agg(DISTINCT h) AS hs FROM t")
        check(server, [
            ("SELECT b, u.a FROM (SELECT id, g FROM t) AS u (a, b) WHERE a = 2", ["a|2"]),
            ("SELECT a, h FROM t u(a) WHERE a = 3", ["3|y"]),
            ("SELECT n + m FROM (SELECT * FROM (VALUES (1, 2)) v(x, y)) w(n, m)", ["3"]),
            ("(SELECT id FROM t ORDER BY id DESC LIMIT 1) UNION ALL (SELECT id FROM t ORDER BY id LIMIT 1)",
             ["3", "1"]),
            ("SELECT 9 UNION (SELECT id FROM t INTERSECT SELECT 2) ORDER BY 1", ["2", "9"]),
            ("SELECT count(*) FROM ((SELECT 1) UNION (SELECT 2)) WHERE 2 IN ((SELECT 1) UNION (SELECT 2))", ["2"]),
            ("SELECT ((SELECT 1) + 2), ((SELECT 4))", ["3|4"]),
            ("(SELECT id FROM both_ends ORDER BY 1)", ["1", "3"]),
            ("SELECT g, h, count(*), grouping(g, h) FROM t GROUP BY CUBE (g, h) ORDER BY 4, 1, 2",
             ["a|x|1|0", "b|x|1|0", "b|y|1|0", "a||1|1", "b||2|1", "|x|2|2", "|y|1|2", "||3|3"]),
            ("SELECT string_agg(DISTINCT g, '+'), group_concat(DISTINCT h, '') FROM t", ["a+b|xy"]),
            ("SELECT id FROM t OFFSET 2", ["3"]),
            ("SELECT id FROM t ORDER BY id DESC OFFSET 1 ROWS", ["2", "1"]),
            ("SELECT id offset FROM t ORDER BY 1 OFFSET 1 LIMIT 1", ["2"]),
            ("SELECT strptime('05.03.2026 14:30 +0100', '%d.%m.%Y %H:%M %z')", ["2026-03-05T13:30:00.000Z"]),
            ("SELECT to_timestamp('5 Mar 2026 02:30 PM', 'DD Mon YYYY HH12:MI AM')", ["2026-03-05T14:30:00.000Z"]),
            ("SELECT to_date('03/05/2026', 'MM/DD/YYYY') + 1, to_date(20260305, 'yyyymmdd'), "
             "to_date('2026-03', 'YYYY-MM')", ["2026-03-06|2026-03-05|2026-03-01"]),
        ])
        assert shown(server, "SELECT id FROM t WHERE id > ? OFFSET ? LIMIT ?", "0, 2, 1") == ["3"]
        comes_to(server, "SELECT gs, hs || '' FROM gs", ['a+b|["x","y"]'])
        assert "not a time" in warnings_of(server, "SELECT to_date('31.02.2026', 'DD.MM.YYYY')")
        assert "no pattern Q" in refusal(server, "SELECT to_date('1', 'Q')")
        assert "has 3 columns" in refusal(server, "SELECT 1 FROM t u(a, b, c, d)")
        assert "at most 4" in refusal(server, "SELECT 1 FROM t GROUP BY CUBE (id, g, h, g || h, h || g)")
        run(server, "CREATE STREAM s (day TEXT)", "INSERT INTO s VALUES ('05.03.2026'), ('soon')",
            "CREATE STREAM days AS SELECT to_date(day, 'DD.MM.YYYY') AS day FROM s")
        comes_to(server, "SELECT day FROM days ORDER BY 1", ["2026-03-05"])
        comes_to(server, "SELECT reason FROM days_dead_letters", ["failed_expression"])


def test_ignore_nulls_counts_only_the_rows_with_a_value():
    rnd = random.Random(2)
    xs = [rnd.choice([None, i]) for i in range(30)]

    def nth(part, n):
        present = [x for x in part if x is not None]
        return present[n - 1 if n > 0 else n] if len(present) >= abs(n) else None

    near = "(ORDER BY id ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING)"
    cases = {
        "lag(x) IGNORE NULLS OVER w": lambda i: nth(xs[:i], -1),
        "lag(x, 2, -id IGNORE NULLS) OVER (w)": lambda i: -i if nth(xs[:i], -2) is None else nth(xs[:i], -2),
        "lead(x, 3) IGNORE NULLS OVER (ORDER BY id)": lambda i: nth(xs[i + 1:], 3),
        "lag(x) RESPECT NULLS OVER w": lambda i: xs[i - 1] if i else None,
        "last_value(x IGNORE NULLS) OVER w": lambda i: nth(xs[:i + 1], -1),
        f"last_value(x) IGNORE NULLS OVER {near}": lambda i: nth(xs[max(i - 2, 0):i + 2], -1),
        f"first_value(x) IGNORE NULLS OVER {near}": lambda i: nth(xs[max(i - 2, 0):i + 2], 1),
        f"nth_value(x, 2) IGNORE NULLS OVER {near}": lambda i: nth(xs[max(i - 2, 0):i + 2], 2),
    }
    with Server() as server:
        for name, kind in ("whole", "INTEGER"), ("exact", "DECIMAL(9, 0)"):
            server.sql(f"CREATE STREAM {name} (id INTEGER, x {kind}, "
                       "ts TIMESTAMP FORMAT '%s' FROM '$.id', EVENT TIME ts)")
            send(server, name, *(json.dumps({"id": i, "x": x}) for i, x in enumerate(xs)))
        for name, (call, wanted) in itertools.product(["whole", "exact"], cases.items()):
            rows = server.sql(f"SELECT {call} FROM {name} WINDOW w AS (ORDER BY id) ORDER BY id")
            assert rows == [[wanted(i)] for i in range(len(xs))], (name, call, rows)
        assert "belong to lag" in refusal(server, "SELECT sum(x) IGNORE NULLS OVER () FROM whole")
        call = "lag(x) IGNORE NULLS OVER (ORDER BY ts)"
        assert "only for queries" in refusal(server, f"CREATE STREAM d AS SELECT {call} AS x FROM whole LATENESS 0")
        for statement in [f"CREATE MATERIALIZED VIEW v AS SELECT {call} AS x, count(*) FROM whole",
                          f"CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM whole WHERE {call} > 0",
                          f"CREATE STREAM c (x INTEGER CHECK ({call} > 0), ts TIMESTAMP)"]:
            refusal(server, statement)
        # A plain view is also read as it was written, to find its columns.
        run(server, f"CREATE VIEW filled AS SELECT id, {call} AS x FROM whole OFFSET 1",
            "ALTER STREAM whole ADD COLUMN y TEXT", "ALTER STREAM whole RENAME COLUMN y TO z")
        assert server.sql("SELECT x FROM filled ORDER BY id") == [[nth(xs[:i], -1)] for i in range(1, len(xs))]
