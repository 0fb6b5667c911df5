"""Views that group the events of a stream before a join."""
import json

DAY = 86_400_000
SPELLINGS = {
    "by_name": "SELECT k, count(*) AS n, sum(e.m) AS m FROM e JOIN a USING (k) GROUP BY k",
    "naturally": "SELECT t, count(*) AS n FROM (SELECT k, t FROM a) NATURAL JOIN (SELECT k, t, n FROM e) GROUP BY 1",
    "crossed": "SELECT a.t, count(*) AS n FROM a CROSS JOIN e GROUP BY 1",
    "no_key": "SELECT a.t, count(*) AS n FROM e JOIN a ON a.k = e.k GROUP BY 1",
    "elements": "SELECT a.t, count(*) AS n, sum(e.m) AS m FROM e, json_each(e.j -> 'list') x JOIN a ON a.id = x.value "
                "GROUP BY 1",
    "member": "SELECT a.t, count(*) AS n FROM a JOIN e ON e.j.v = a.id GROUP BY 1",
    "semi": "SELECT e.t, avg(e.n) AS n FROM e SEMI JOIN a ON a.k = e.k AND e.n < a.n GROUP BY 1",
    "anti": "SELECT e.t, count(*) AS n FROM e ANTI JOIN f ON f.k = e.k AND f.n = e.n AND f.id = e.id GROUP BY 1",
    "looked_up": "SELECT (SELECT t FROM a WHERE a.id = e.k + 1) AS t, count(*) AS n FROM e GROUP BY 1",
    "aliased": "SELECT e.n + a.n AS s, count(*) AS c FROM a, e WHERE a.id = e.k AND s > 1 GROUP BY s",
    "starred": "SELECT t, count(*) AS c FROM (SELECT e.* FROM e JOIN a ON a.k = e.k) GROUP BY 1",
    "nested": "SELECT b.t, sum(x.m) AS m FROM b LEFT JOIN (SELECT e.m, a.n FROM e JOIN a ON a.id = e.k) x "
              "ON x.n = b.n GROUP BY 1",
    "listed": "SELECT a.t, string_agg(DISTINCT e.t, '' ORDER BY e.t) AS ts FROM a JOIN e ON e.k = a.k GROUP BY 1",
    "shares": "SELECT a.t, sum(count(*)) OVER () AS n FROM a JOIN e ON e.k = a.k GROUP BY (a.t)",
    "in_pairs": "SELECT k, t, count(*) AS n FROM e GROUP BY (1, 2)",
    "latest": "SELECT DISTINCT ON (k) k, n, at FROM e ORDER BY k, at DESC",
    "latest_two": "SELECT DISTINCT ON (1) k, id FROM a ORDER BY 1, n DESC, id LIMIT 2",
    "either": "SELECT k, t FROM e UNION ALL SELECT k, t FROM a UNION SELECT k, t FROM f",
    "second": "SELECT * FROM a ORDER BY 3 DESC, 1 LIMIT 3",
    "doubled": "SELECT id, n + 1 AS more, more * 2 AS twice FROM a",
    "ratio": "SELECT t, sum(n) AS s, count(*) AS c, 1.0 * s / c AS mean, mean + s AS rest FROM e GROUP BY t",
    "summed": "SELECT n + 1 AS more, more * 2 AS twice, count(*) AS c FROM e GROUP BY 1, 2",
    "candles": "SELECT k, first(n, at) AS open, last(n, at) - first(n, at) AS change FROM e GROUP BY k",
}


def warnings_of(server, statement):
    status, _, answer = server.sql_answer(statement)
    assert status == 200, (statement, answer)
    return " | ".join(json.loads(answer).get("warnings", []))


def rows(server, view):
    return sorted(server.sql(f"SELECT * FROM {view}"), key=repr)


def with_clause(views):
    return {name: select + (" FOLLOW TABLES" if " JOIN " in select else "") for name, select in views.items()}
