"""Joins and subqueries in views over changing rows, each against its own SELECT run as a query."""
import json
import random
import re

from support.harness import Server, wait_for
from support.health import unhealthy, warnings
from support.keys import Client, keys_variable
from support.row_joins import change, check, define, follow_changes
from support.row_views import START, create, refusal, send
from support.targets import Receiver, becomes, settings

# Forms that the grammar in laws/ does not make.
SPELLINGS = {
    "inner_using": "SELECT * FROM (SELECT id, k FROM a) x JOIN (SELECT k, t FROM b) y USING (k) WHERE k > 0",
    "full_using": "SELECT *, x.k AS xk, y.k AS yk FROM (SELECT id, k FROM a) x FULL JOIN (SELECT t, k FROM b) y "
                  "USING (k) WHERE k IS NOT 1",
    "right_using": "SELECT k, a.id, c.n FROM a RIGHT JOIN b USING (k) LEFT JOIN c USING (k)",
    "naturally": "SELECT * FROM (SELECT id, t FROM a) NATURAL LEFT JOIN (SELECT t, d FROM c)",
    "reordered": "SELECT * FROM (SELECT id AS i, t FROM a) x, (SELECT id AS j, k FROM b) y WHERE x.i = y.k",
    "renamed": "SELECT many, count(*) AS n FROM (SELECT a.id, count(b.id) FROM a LEFT JOIN b ON b.k = a.id GROUP BY "
               "1) AS x (id, many) "
               "GROUP BY many ORDER BY n",
    "crossed": "SELECT a.id, b.n FROM a CROSS JOIN b",
    "any_and_all": "SELECT id FROM a WHERE n = ANY (SELECT k FROM b) OR k <> ALL (SELECT id FROM c)",
    "by_alias": "SELECT id, (SELECT count(*) FROM b WHERE b.k = a.id) AS many FROM a WHERE many < 2",
    "in_aggregate": "SELECT t, sum((SELECT max(n) FROM b WHERE b.t = a.t)) AS n FROM a GROUP BY t",
    "listed": "SELECT id, (SELECT string_agg(t, '' ORDER BY id) FROM b WHERE b.k = a.id) AS ts, "
              "(SELECT array_agg(t ORDER BY id) FROM b WHERE b.k = a.id) || '' AS list FROM a",
    "shared": "WITH w AS (SELECT k, sum(m) AS m FROM b GROUP BY k) SELECT k FROM w WHERE m = (SELECT max(m) FROM w)",
    "as_text": "SELECT a.id, x.id AS other FROM a JOIN (SELECT id, '0' || n AS n FROM b) x "
               "ON CAST(x.n AS INTEGER) = a.k",
    "caseless": "SELECT a.id, b.id AS other FROM a JOIN b ON upper(a.t) = b.t COLLATE NOCASE",
    "seen": "SELECT id FROM a WHERE EXISTS (SELECT 1 FROM s WHERE s.k = a.id AND s.t <> a.t) AND k NOT IN (SELECT k "
            "+ 3 FROM s)",
    "united": "SELECT id FROM a WHERE k NOT IN (SELECT k FROM b WHERE k > 2 UNION ALL SELECT id FROM c WHERE id = 0)",
    "elements": "SELECT a.id, b.n FROM a, json_each(json_array(a.k, a.n)) e, b WHERE b.id = e.value AND a.n > 0",
    "ranked": "SELECT id, rank() OVER (PARTITION BY t ORDER BY (SELECT count(*) FROM b WHERE b.k = a.k)) AS r FROM a",
    "bounded": "SELECT a.id, x.r FROM a FULL JOIN (SELECT k, row_number() OVER (PARTITION BY k ORDER BY id) AS r "
               "FROM b) x ON x.k = a.k WHERE x.r <= 2",
    "over_pairs": "SELECT v.id, count(*) AS n FROM crossed v JOIN crossed w ON v.n = w.id GROUP BY 1",
    "latest": "SELECT id, (SELECT t FROM s WHERE s.k = a.id ORDER BY ts DESC LIMIT 1) AS t FROM a",
}


def test_row_joins_other_spellings_equal_their_queries():
    follow_changes(SPELLINGS)


def explained(server, view):
    return [line for line, in server.sql(f"EXPLAIN VIEW {view}") if line.startswith(("step", "one row"))]


def outline(line):
    """Returns the table that a step follows, or what it does with which steps."""
    words = line.split()
    return words[-1] if words[2] == "follows" else " ".join([words[2], *re.findall(r"step (\d+)", line)[1:]])


def test_row_joins_each_semantics_keeps_its_steps():
    """State is stored by step number, so none of these lists may ever change."""
    select = "SELECT a.id, b.t FROM a JOIN b ON b.id = a.k AND b.n > 1 WHERE a.n > 0"
    before = "a, b, joins 1 2, filters 3, filters 4"
    sixth = "a, b, filters 1, filters 2, joins 3 4, filters 5, computes 6"
    turned = "a, b, c, joins 3 2, filters 4, joins 5 1, filters 6, computes 7, computes 8"
    outer_join = ("a, b, joins 1 2, c, computes 4, groups 5, joins 3 6, c, computes 8, computes 9, groups 10, "
                  "filters 11, joins 7 12, "
                  "computes 13, c, computes 15, groups 16, joins 14 17, computes 18, filters 19")
    with Server() as server:
        define(server, {"v4": select + " SEMANTICS 4", "v5": select + " SEMANTICS 5", "v6": select,
                        "turned": "SELECT c.id, c.k, a.t FROM a, b, c WHERE a.id = b.k AND b.id = c.n",
                        "outer_join": "SELECT a.id, b.id AS b FROM a LEFT JOIN b ON b.k = a.id "
                                      "WHERE a.n NOT IN (SELECT n FROM c) AND a.m > (SELECT avg(m) FROM c WHERE c.k "
                                      "= a.k)"})
        server.kill()
        server.start()
        for view, steps, key in [("v4", before, "id"), ("v5", before, "id"), ("v6", sixth, "id"),
                                 ("turned", turned, "id, k"),
                                 ("outer_join", outer_join, "id, b, sides")]:
            *lines, last = explained(server, view)
            assert (", ".join(map(outline, lines)), last) == (steps, f"one row for each ({key})"), lines
        assert "'(order) 1' '210'" in server.sql("EXPLAIN VIEW turned")[1][0]


def test_row_joins_take_other_spellings_of_windows_and_ignore_an_order():
    with Server() as server:
        define(server, {})
        send(server, "s", [{"k": k, "ts": START + 25_000 * k} for k in range(5)])
        for i, window in enumerate(["TUMBLE(s, ts, INTERVAL '1' MINUTE)",
                                    "TABLE(TUMBLE(TABLE s, DESCRIPTOR(ts), INTERVAL '1' MINUTES))",
                                    "HOP(s, ts, 1m, 1m)"]):
            create(server, f"w{i}", f"SELECT max(n) AS most, count(*) AS n FROM (SELECT count(*) AS n FROM {window} "
                                    f"GROUP BY window_start)")
            assert server.sql(f"SELECT * FROM w{i}") == [[3, 2]]
        server.sql("ALTER STREAM s RENAME COLUMN ts TO at")
        server.kill()
        server.start()
        send(server, "s", [{"k": 1, "ts": START}])
        assert server.sql("SELECT * FROM w0") == server.sql("SELECT * FROM w1") == [[4, 2]]
        for i, select in enumerate(["SELECT id FROM a ORDER BY n",
                                    "SELECT k, count(*) AS n FROM a GROUP BY k ORDER BY n DESC",
                                    "SELECT count(*) AS n FROM s ORDER BY 1",
                                    "SELECT window_start, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY 1 ORDER BY 1 "
                                    "NULLS LAST KEEP 1d"]):
            status, _, answer = server.sql_answer(f"CREATE MATERIALIZED VIEW o{i} AS {select}")
            assert status < 300 and answer.count(b"ORDER BY without LIMIT is ignored") == 1, answer


def test_row_joins_refusals_say_where_why_and_what_works():
    with Server() as server:
        define(server, {})
        for select, where, words in [
                ("SELECT (SELECT n FROM b WHERE b.k = a.k) AS n FROM a", "(SELECT n", "LIMIT 1"),
                ("SELECT a.id, a.t, count(*) AS n FROM a JOIN b ON b.k = a.id GROUP BY a.id", "a.t",
                 "add it to GROUP BY"),
                ("SELECT (SELECT n FROM c WHERE c.id = a.k) AS n FROM a", "(SELECT n", "whole key"),
                ("SELECT (SELECT max(n) FROM b WHERE b.k < a.k) AS n FROM a", "b.k <", "only by ="),
                ("SELECT (SELECT max(n + a.n) FROM b) AS n FROM a", "a.n)", "conditions of its WHERE"),
                ("SELECT id FROM a WHERE EXISTS (SELECT 1 FROM b WHERE EXISTS (SELECT 1 FROM c WHERE c.k = a.k))",
                 "a.k", "right around it"),
                ("SELECT id FROM a WHERE k IN (SELECT id, k FROM b)", "SELECT id, k", "has 2 columns"),
                ("SELECT id FROM a WHERE k > ALL (SELECT id FROM b)", ">", "max()"),
                ("SELECT id FROM a WHERE EXISTS (SELECT nothing_here FROM b)", "nothing_here", "no such column"),
                ("SELECT a.id FROM a LEFT JOIN b ON a.k + b.k IN (SELECT n FROM c)", "IN (", "one side"),
                ("SELECT a.id FROM a, b WHERE k = 1", "k = 1", "ambiguous"),
                ("SELECT a.id FROM a JOIN b USING (nothing_here)", "USING", "both sides"),
                ("SELECT count(*) AS n FROM s WHERE k IN (SELECT id FROM a) SEMANTICS 6", "IN (", "CREATE STREAM"),
                ("SELECT id FROM a ORDER BY nothing_here", "nothing_here", "no such column"),
                ("SELECT max(n) AS n FROM (SELECT count(*) AS n FROM TUMBLE(s, k, 1m) GROUP BY window_start)", "k, 1m",
                 "follow ts")]:
            detail, rest = refusal(server, "CREATE MATERIALIZED VIEW v AS " + select)
            assert words in detail and rest.startswith(where), (select, detail, rest)


def test_row_joins_leave_out_a_key_with_too_many_pairs():
    with Server() as server:
        define(server, {"pairs": "SELECT count(*) AS n FROM a JOIN b AS partners ON partners.k = a.k",
                        "tested": "SELECT id FROM a WHERE EXISTS (SELECT 1 FROM b WHERE b.id > a.id) SEMANTICS 6",
                        "fine": "SELECT count(*) AS n FROM a JOIN b ON b.id = a.k"})
        for table in "ab":
            send(server, table, [{"id": i, "k": 1} for i in range(1001)] + [{"id": -1, "k": 2}, {"id": -2, "k": 2}])
        for _ in range(2):
            wait_for(lambda: unhealthy(server) == {"pairs": "incomplete", "tested": "incomplete"}, "their health")
            assert server.sql("SELECT * FROM pairs UNION ALL SELECT * FROM fine") == [[4], [1003]]
            server.kill()
            server.start()
        server.stop()
        assert server.cli("doctor", "--data", server.data + "/d").returncode == 0


def test_row_joins_with_a_low_limit_have_the_rows_of_all_other_keys():
    """Keys pass the limit and return while rows move between them."""
    joins = ["SELECT x.id, y.id AS other FROM {x} x JOIN {y} y ON y.k = x.k",
             "SELECT x.id, y.id AS other FROM {x} x FULL JOIN {y} y ON y.k = x.k",
             "SELECT x.id, y.id AS other FROM {x} x LEFT JOIN {y} y ON y.k = x.k AND y.id + x.id <> 9 {old}",
             "SELECT id FROM {x} x WHERE NOT EXISTS (SELECT 1 FROM {y} y WHERE y.k = x.k AND y.id > x.id) {old}"]
    large = ("SELECT l.k FROM l JOIN r ON r.k = l.k GROUP BY 1 "
             "HAVING count(*) > 12 AND count(DISTINCT l.id) > 1 AND count(DISTINCT r.id) > 1")
    small = {side: f"(SELECT * FROM {table} WHERE k IS NULL OR k NOT IN ({large}))" for side, table in ("xl", "yr")}
    chance, seen = random.Random(1), set()
    with Server() as server:
        for table in "lr":
            server.sql(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, k INTEGER)")
        for v, join in enumerate(joins):
            text = join.format(x="l", y="r", old="") + " MAX 12 PAIRS PER KEY" + " SEMANTICS 6" * ("{old}" in join)
            create(server, f"v{v}", text)
        for step in range(30):
            send(server, "lr"[step % 2], [{"id": chance.randrange(14), "k": chance.choice([1, 1, 2, 3, None])}
                                          for _ in range(5)])
            if step == 15:
                server.kill()
                server.start()
            for v, join in enumerate(joins):
                wanted = server.sql(join.format(**small, old=""))
                assert sorted(server.sql(f"SELECT * FROM v{v}"), key=repr) == sorted(wanted, key=repr), (step, join)
            has_large = bool(server.sql(large))
            wait_for(lambda: len(unhealthy(server)) == len(joins) * has_large, "their health")
            seen.add((step > 10, has_large))
        assert {(True, True), (True, False)} <= seen


# limit: Derived streams and tables: pairs of one join key that has
def test_row_joins_count_the_pairs_that_pass_and_advise_a_limit():
    select = "SELECT x.k, count(*) AS n FROM t x JOIN t y ON y.k = x.k AND y.id <> x.id GROUP BY 1"
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, k INTEGER)")
        assert "MAX 10000 PAIRS PER KEY" in warnings(server, f"CREATE MATERIALIZED VIEW v AS {select}")[0]
        assert not warnings(server, f"CREATE OR REPLACE MATERIALIZED VIEW v AS {select} MAX 500 PAIRS PER KEY")
        wait_for(lambda: b"MAX 500 PAIRS PER KEY" in server.cli("definitions").stdout, "the replacement")
        send(server, "t", [{"id": i, "k": min(i // 3, 1)} for i in range(100)])
        assert server.sql("SELECT * FROM v") == [[0, 6]]
        wait_for(lambda: unhealthy(server) == {"v": "incomplete"}, "its health")
        server.sql("DELETE FROM t WHERE id > 12")
        assert server.sql("SELECT * FROM v ORDER BY k") == [[0, 6], [1, 90]] and not unhealthy(server)
        for text, words in [(select + " MAX 2000000 PAIRS PER KEY", "1000000"), (select + " MAX 9 PAIRS", "PER KEY"),
                            ("SELECT k, count(*) AS n FROM t GROUP BY 1 MAX 9 PAIRS PER KEY", "no join")]:
            assert words in refusal(server, "CREATE MATERIALIZED VIEW w AS " + text)[0], text


def test_row_joins_sources_of_subqueries_are_dependencies_and_need_the_key():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for table in ("shop_t", "secret"):
            ops.sql(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, n INTEGER)")
        for i, select in enumerate([
                "SELECT id FROM shop_t WHERE id IN (SELECT id FROM secret)",
                "SELECT (SELECT max(id) FROM secret) AS n FROM shop_t",
                "SELECT count(*) AS n FROM shop_t WHERE EXISTS (SELECT 1 FROM secret)",
                "SELECT id FROM shop_t GROUP BY id HAVING id > (SELECT count(*) FROM secret)",
                "SELECT a.id FROM shop_t a LEFT JOIN shop_t b ON b.id IN (SELECT id FROM secret)",
                "SELECT sum(n) FILTER (WHERE n IN (SELECT id FROM secret)) AS n FROM shop_t",
                "SELECT id FROM shop_t ORDER BY (SELECT n FROM secret s WHERE s.id = shop_t.id) LIMIT 3"]):
            assert shop.attempt(f"CREATE MATERIALIZED VIEW shop_v{i} AS {select}")[0] in (403, 404), select
            ops.sql(f"CREATE MATERIALIZED VIEW shop_v{i} AS {select}")
            assert shop.attempt(f"SELECT * FROM shop_v{i}")[0] == 404
        assert ops.sql("SELECT count(*) FROM sys.lineage WHERE source = 'secret'") == [[7]]
        assert "shop_v0" in ops.attempt("DROP TABLE secret")[1]


def test_row_joins_follow_renamed_columns_and_delete():
    with Server() as server:
        define(server, {"v": "SELECT a.id, b.id AS other FROM b, a WHERE b.id = a.k AND a.n NOT IN (SELECT n FROM c "
                             "WHERE c.k = a.id)",
                        "w": "SELECT a.id, b.id AS other FROM a FULL JOIN b ON a.k = b.k",
                        "seen": "SELECT g.k, a.id FROM a FULL JOIN (SELECT k FROM s GROUP BY k) g ON g.k = a.n",
                        "unshown": "SELECT id FROM a WHERE id IN (SELECT k FROM s)"})
        server.sql("INSERT INTO a (id, k, n) VALUES (1, 1, 1), (2, 1, 2)")
        server.sql("INSERT INTO b (id, k) VALUES (1, 1)")
        send(server, "s", [{"k": k, "ts": START} for k in (1, 2)])
        server.sql("ALTER TABLE c RENAME COLUMN n TO amount")
        assert "v" in refusal(server, "ALTER TABLE c DROP COLUMN amount")[0]
        server.kill()
        server.start()
        server.sql("INSERT INTO c (id, k, amount) VALUES (0, 2, 2)")
        assert server.sql("SELECT * FROM v") == [[1, 1]]
        notes = {row[0]: row[3] for row in server.sql("DELETE FROM s WHERE k = 1 CASCADE")}
        assert notes["unshown"] is None and server.sql("SELECT * FROM unshown") == [[2]], notes
        assert server.sql("SELECT * FROM seen ORDER BY id") == [[None, 1], [2, 2]]
        server.sql("DELETE FROM b WHERE id = 1")
        assert server.sql("SELECT * FROM w ORDER BY 1") == [[1, None], [2, None]]


def test_row_joins_keep_their_stored_rows_when_an_unread_column_is_dropped():
    views = {"turned": "SELECT a.id, rank() OVER (ORDER BY a.m) AS r FROM a JOIN b ON b.k = a.id",
             "outer_join": "SELECT a.id, b.m, c.id AS c FROM a RIGHT JOIN b ON b.k = a.k LEFT JOIN c ON c.k = a.id"}
    with Server() as server:
        define(server, views)
        change(server, 1, 20)
        for table in "ab":
            server.sql(f"ALTER TABLE {table} DROP COLUMN n")
        server.stop()
        server.start()
        change(server, 2, 20)
        assert check(server.sql, views) == 2


def test_row_joins_star_in_exists_reads_no_column():
    select = "SELECT id FROM a WHERE NOT EXISTS (SELECT * FROM b WHERE b.k = a.id)"
    with Server() as server:
        define(server, {"v": select, "w": "SELECT id FROM a WHERE EXISTS (SELECT b.* FROM b WHERE b.k = a.id)"})
        server.sql("CREATE VIEW plain AS " + select)
        server.sql("INSERT INTO a (id) VALUES (1), (2), (3)")
        server.sql("INSERT INTO b (id, k, n, t) VALUES (1, 1, 5, 'x'), (2, 2, 6, 'y')")
        server.sql("ALTER TABLE b RENAME COLUMN n TO amount")
        server.sql("ALTER TABLE b RENAME COLUMN k TO owner")
        server.sql("ALTER TABLE b DROP COLUMN t")
        assert "reads the column owner" in refusal(server, "ALTER TABLE b DROP COLUMN owner")[0]
        server.sql("INSERT OR REPLACE INTO b (id, owner) VALUES (1, 3)")
        assert server.sql("SELECT * FROM v") == server.sql("SELECT * FROM plain") == [[1]]
        server.kill()
        server.start()
        server.sql("DELETE FROM b WHERE id = 2")
        assert server.sql("SELECT * FROM v ORDER BY 1") == server.sql("SELECT * FROM plain ORDER BY 1") == [[1], [2]]
        assert server.sql("SELECT * FROM w") == [[3]]


def test_row_joins_reach_sinks_with_the_keys_of_both_sides():
    def received():
        rows = {}
        for _, body in list(hook.messages):
            rows.update({tuple(one["key"].items()): one["row"] for one in json.loads(body)})
        return {tuple(value for _, value in key): row["n"] for key, row in rows.items() if row}

    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        define(server, {"v": "SELECT a.id, b.id AS other, a.n FROM a LEFT JOIN b ON b.k = a.id"})
        server.sql("CREATE SINK out FROM v INTO hook")
        send(server, "a", [{"id": 1, "n": 5}])
        becomes(received, {(1, None, 1): 5}, "the row is alone")
        send(server, "b", [{"id": 1, "k": 1}, {"id": 2, "k": 1}])
        becomes(received, {(1, 1, 3): 5, (1, 2, 3): 5}, "it has two partners")
        send(server, "b", [{"id": 1, "_deleted": True}, {"id": 2, "k": 2}])
        becomes(received, {(1, None, 1): 5}, "it is alone again")


UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
KEY_VALUES = {
    "INTEGER": [7, 1, 0], "REAL": [7.0, 0.1, 1e300], "DECIMAL(20, 2)": ["7", "0.10", "1.5"], "BOOLEAN": [True, False],
    "ANY": [7, "7", 7.0, "x", 0.1, True], "TEXT": ["7", "07", "7.0", "x", "0.1", UUID.upper(), UUID, "2024-02-29"],
    "UUID": [UUID], "JSON": [{"a": 1, "b": 2}, {"b": 2, "a": 1.0}, [1]], "DATE": ["2024-02-29", "2024-03-01"],
    "TIMESTAMP": ["2024-02-29T00:00:00Z", "2024-02-29T00:00:00.001Z"],
    "TIMESTAMP(6)": ["2024-02-29T00:00:00Z", "2024-02-29T00:00:00.001Z", "2024-02-29T00:00:00.001001Z"]}
MIXED_KEYS = [("INTEGER", "REAL"), ("INTEGER", "DECIMAL(20, 2)"), ("REAL", "DECIMAL(20, 2)"),
              ("INTEGER", "ANY"), ("REAL", "ANY"), ("TEXT", "ANY"), ("INTEGER", "BOOLEAN"), ("TEXT", "UUID"),
              ("TEXT", "DATE"),
              ("DATE", "TIMESTAMP"), ("DATE", "TIMESTAMP(6)"), ("TIMESTAMP", "TIMESTAMP(6)")]


def test_row_joins_compare_keys_of_all_types_as_a_query_does():
    columns = {kind: f"c{i}" for i, kind in enumerate(KEY_VALUES)}
    terms = {**columns, "ANY": columns["ANY"] + " ->> '$'"}
    pairs = [(kind, kind) for kind in KEY_VALUES] + MIXED_KEYS + [pair[::-1] for pair in MIXED_KEYS]
    views = {f"v{i}": f"SELECT x.id, y.id AS other FROM t x LEFT JOIN t y ON x.{terms[left]} = y.{terms[right]}"
             for i, (left, right) in enumerate(pairs)}
    with Server() as server:
        declared = ", ".join(f"{name} {kind.replace('ANY', 'JSON')}" for kind, name in columns.items())
        server.sql(f"CREATE TABLE t (id INTEGER PRIMARY KEY, {declared})")
        rows = [{columns[kind]: values[i] for kind, values in KEY_VALUES.items() if i < len(values)} for i in range(8)]
        send(server, "t", [{"id": i, **row} for i, row in enumerate(rows)])
        for name, select in views.items():
            create(server, name, select)
        assert check(server.sql, views) == len(views)
