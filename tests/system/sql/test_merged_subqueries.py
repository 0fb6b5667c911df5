"""Queries whose plain views and subqueries are merged: their plans, errors and warnings, and customers' rows."""
import json
from typing import Any

from support.customers import answer
from support.harness import Server
from support.postgres import PostgresServer, connect
from support.serving import KEYS, sql

STREAM = "CREATE STREAM s (org INTEGER, n INTEGER, raw TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
# Only the events with n = 0 have a `raw` that is neither a number nor JSON. They belong to customer 8.
EVENTS = [{"org": 7 if i % 5 else 8, "n": i % 5, "raw": str(i % 3) if i % 5 else "oops",
           "ts": f"2026-03-0{1 + i % 3}T10:{i % 60:02}:00Z"} for i in range(2_100)]


def load(server: Any) -> None:
    server.sql(STREAM)
    server.sql("CREATE TABLE names (n INTEGER PRIMARY KEY, name TEXT)")
    server.sql("INSERT INTO names VALUES (1, 'one'), (2, 'two')")
    server.sql("CREATE VIEW named AS SELECT name, raw, ts FROM s JOIN names USING (n)")
    server.sql("CREATE VIEW staged AS WITH source AS (SELECT * FROM s), renamed AS (SELECT n AS kind, "
               "raw::int AS amount, ts AS at FROM source WHERE n > 0) SELECT * FROM renamed")
    assert server.post("s", json.dumps(EVENTS), "application/json")[0] == 200


def plan_of(server: Any, query: str) -> str:
    return "\n".join(line for line, in server.sql("EXPLAIN " + query))


def test_merged_subqueries_keep_their_rows_errors_and_warnings() -> None:
    def said(query: str) -> Any:
        status, _, body = server.sql_answer(query)
        return status, *(json.loads(body).get(member) for member in ("columns", "rows", "warnings", "detail"))
    with Server() as server:
        load(server)
        joined = "(SELECT name, raw, ts FROM s {x} JOIN names USING (n))"
        for query, status, warns in [
                # The scan converts `raw` before the join, also in the rows that have no partner.
                (f"SELECT name, sum(raw::int) FROM {joined} GROUP BY 1", 200, False),
                (f"SELECT name, max(json(raw) || '') FROM {joined} GROUP BY 1", 200, False),
                ("SELECT sum(raw::int) FILTER (WHERE n > 0) FROM (SELECT * FROM s {x})", 200, False),
                ("SELECT count(*) FROM (SELECT * FROM s {x} WHERE n > 0) WHERE raw::int > 0", 200, False),
                ("SELECT count(*) FROM (SELECT * FROM s {x} WHERE n IN (SELECT n FROM names)) WHERE raw ->> '$' > 0",
                 200, False),
                ("SELECT n, sum(x) FROM (SELECT n, raw::int AS x FROM s {x}) GROUP BY 1", 200, True),
                ("SELECT max(x) FROM (SELECT json(raw) || '' AS x FROM s {x})", 400, False)]:
            found = said(query.format(x=""))
            assert found == said(query.format(x="NOT INDEXED")), query
            assert (found[0], "oops" in str(found[3])) == (status, warns), (query, found)
            assert "is not merged" not in plan_of(server, query.format(x="")), query


def test_merged_subqueries_keep_an_ungrouped_column_over_no_rows() -> None:
    with Server() as server:
        load(server)
        for query, row in [
                ("SELECT c, max(n) FROM (SELECT 'x' AS c, n FROM s) WHERE n > 9", ["x", None]),
                ("SELECT c, max(n) FROM (SELECT coalesce(raw, 'none') AS c, n FROM s WHERE n > 9)", ["none", None]),
                ("SELECT coalesce(raw, 'none'), max(n) FROM (SELECT * FROM s WHERE n > 9)", ["none", None]),
                ("SELECT c, max(n) FROM (SELECT raw IS NULL AS c, n FROM s WHERE n > 9)", [1, None])]:
            assert server.sql(query) == [row], query
            assert "a column is outside of the aggregates" in plan_of(server, query), query


def test_merged_subqueries_explain_says_what_stays_slower() -> None:
    with PostgresServer() as server, connect(server.postgres, "weir") as session:
        load(server)
        for query in ("SELECT kind, sum(amount) FROM staged GROUP BY 1", "SELECT name, count(*) FROM named GROUP BY 1",
                      "SELECT count(*) FROM staged WHERE amount > 0 AND kind = 1",
                      "SELECT n, count(*) FROM (SELECT * FROM s ORDER BY ts) sorted GROUP BY 1",
                      "SELECT floor(extract(epoch FROM at) / 300) * 300, count(*) FROM staged GROUP BY 1"):
            for plan in plan_of(server, query), str(session.execute("EXPLAIN " + query).fetchall()):
                assert "groups them as it reads" in plan and "slower" not in plan, (query, plan)
        for query, words in [
                ("SELECT sum(n) FROM (SELECT n FROM s LIMIT 5) some_rows",
                 "some_rows is not merged into the query that reads it, because it has DISTINCT or LIMIT"),
                ("SELECT string_agg(raw, '') FROM (SELECT * FROM s ORDER BY n)", "may depend on that order"),
                ("SELECT count(*) FROM (SELECT * FROM s) WHERE raw ->> 'a' > 0 AND n = 1", "a condition can fail"),
                ("SELECT count(*) FROM (SELECT * FROM s) a FULL JOIN names ON a.n = names.n", "a RIGHT or FULL JOIN"),
                ("SELECT count(*) FROM (SELECT * FROM s) a JOIN names USING (n)", "a join with USING"),
                ("SELECT sum(n) FROM s NOT INDEXED", "does not use the fast scan, because it has NOT INDEXED"),
                ("SELECT name, count(raw) FROM names LEFT JOIN s USING (n) GROUP BY 1",
                 "the rows of s are grouped after the scan, because an outer join")]:
            last = plan_of(server, query).splitlines()[-1]
            assert last.startswith("slower: ") and words in plan_of(server, query), (query, last)
        assert "slower" not in plan_of(server, "SELECT count(*) FROM (SELECT * FROM names NOT INDEXED LIMIT 1)")


def test_merged_subqueries_show_a_customer_nothing_of_the_others() -> None:
    with Server(env=KEYS) as server:
        sql(server, STREAM.replace(" PARTITIONS", " PER CUSTOMER (org) PARTITIONS"))
        sql(server, "CREATE VIEW parsed AS SELECT n, json(raw) || '' AS doc, raw::int AS amount FROM s")
        assert server.post("s", json.dumps(EVENTS), "application/json", {"Authorization": "Bearer ops"})[0] == 200
        for query, rows in [("SELECT count(*), min(n), max(doc), max(amount) FROM parsed", [[1_680, 1, "2", 2]]),
                            ("SELECT count(*) FROM parsed WHERE doc <> '' OR amount > 0", [[1_680]])]:
            assert "groups them as it reads" in str(sql(server, "EXPLAIN " + query)), query
            status, body = answer(server, query, "?customer=7")
            assert (status, body["rows"], body.get("warnings", [])) == (200, rows, []), (query, body)
            assert answer(server, query, "?customer=8")[0] == 400, query
