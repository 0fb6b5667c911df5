"""Stored SQL and flows keep their results and their tokens when the data format is raised, or are listed."""
import hashlib
import json
import tempfile
from pathlib import Path
from typing import Any

import pytest
from support.applying import applies, apply, definitions, edited, refuses
from support.harness import FORMAT, wait_for
from support.postgres import PostgresServer, connect
from support.stored_sql import JSON, Keyed, answer_of, run
from support.three_nodes import Cluster

# Each has another result by the new rules.
CHANGED = [
    "SELECT sum(n) / count(*) FROM s",
    "SELECT doc.v / 2 AS x FROM s ORDER BY n",
    "SELECT total / 2 AS x FROM totals",
    "SELECT 5.5 % 2 AS x",
    "SELECT abs(random()) > 1 AS x",
    "SELECT n * 100 || 0 + 1 AS x FROM s ORDER BY n",
    "SELECT 1 AS x UNION SELECT 2 INTERSECT SELECT 2",
    "SELECT count(DISTINCT doc.u) AS x FROM s",
    "SELECT count(*) AS x FROM s GROUP BY doc.u",
    "SELECT DISTINCT doc.u AS x FROM s",
    "SELECT count(*) AS x FROM s a JOIN s b ON a.doc.u = b.doc.u",
    "SELECT count(*) AS x FROM s WHERE doc.ok = true",
    "SELECT count(*) OVER (ORDER BY day RANGE 20 PRECEDING) AS x FROM s ORDER BY n",
    "SELECT last(n) AS x FROM (SELECT n, paid_at FROM s)",
    "SELECT doc || '{}' AS x FROM s ORDER BY n",
    "SELECT avg(ts) AS x FROM s -- a comment",
]
SAME = ["SELECT n / 2 AS x FROM s ORDER BY n", "SELECT k, sum(n) / 2.0 AS x FROM s GROUP BY k", "SELECT 1 AS x",
        "SELECT extract(epoch FROM max(ts)) / 3600 AS x FROM s"]
QUERIES = CHANGED + SAME
MEAN = "SELECT k, sum(n) / count(*) AS mean FROM s GROUP BY k"
BOARD = {"title": "d", "tiles": [{"title": f"t{n}", "sql": query} for n, query in enumerate(QUERIES)]}
PIPELINE = f"""
CREATE STREAM s (k TEXT, n INTEGER, day DATE, ts TIMESTAMP, paid_at TIMESTAMP, doc JSON, EVENT TIME ts);
CREATE VIEW totals AS SELECT sum(n) AS total FROM s;
CREATE VIEW plain AS {MEAN};
CREATE MATERIALIZED VIEW flow AS {MEAN};
CREATE MATERIALIZED VIEW refreshed AS {MEAN} REFRESH EVERY 1h;
CREATE STREAM halves AS SELECT doc ->> 'v' / 2 AS half FROM s;
CREATE ALERT whole AS SELECT k FROM s GROUP BY k HAVING sum(n) / count(*) = 3 EACH (k) EVERY 1s;
CREATE QUERY mean AS {MEAN};
"""
EVENTS = """INSERT INTO s VALUES ('a', 3, '2026-03-01', '2026-03-01 10:00', '2026-03-09', '{"v":3,"u":9,"ok":true}'),
  ('a', 4, '2026-03-11', '2026-03-01 11:30', '2026-03-08', '{"v":3,"u":"9","ok":7}')"""
HOLD = {"WEIR_STORAGE_HOLD_FORMAT": "true"}
UNSETTLED = "SELECT name FROM sys.stored_sql WHERE binding ->> 'semantics' IS NULL"
FIRING = "SELECT name, object, since FROM sys.alerts WHERE name = 'whole' AND state = 'firing'"


def put(server: Any, path: str, body: Any) -> None:
    answer = server.request("PUT", "/v1/" + path, json.dumps(body), JSON)
    assert answer[0] in (200, 201), answer


def token(server: Any, **opens: Any) -> str:
    body = json.dumps({"parameters": "none", "requests_per_second": 1000, **opens})
    return str(answer_of(server.request("POST", "/v1/tokens", body, JSON))["token"])


def served(server: Any, path: str, key: str) -> Any:
    answer = answer_of(server.request("GET", "/v1/" + path, None, {"Authorization": f"Bearer {key}"}))
    return [column["name"] for column in answer["columns"]], answer["rows"]


def store_everywhere(server: Any) -> str:
    """Stores each query as a saved query, a view and a tile. Returns a token for them."""
    run(server, PIPELINE + EVENTS)
    for n, query in enumerate(QUERIES):
        put(server, f"queries/q{n}", {"sql": query})
        server.sql(f"CREATE VIEW v{n} AS {query}")
    put(server, "dashboards/d", BOARD)
    return token(server, queries=[f"q{n}" for n in range(len(QUERIES))], dashboard="d")


def stored_results(server: Any, key: str) -> Any:
    return [(served(server, f"queries/q{n}/rows", key), served(server, f"dashboards/d/embedded?tile={n}", key),
             server.sql(f"SELECT * FROM v{n}")) for n in range(len(QUERIES))]


@pytest.mark.costly
def test_stored_sql_keeps_its_results_and_tokens_when_the_format_is_raised() -> None:
    numbers = range(len(QUERIES))

    def results(server: Any) -> Any:
        return stored_results(server, key)

    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        with Keyed(data, **HOLD) as held:
            key = store_everywhere(held)
            before = results(held)
            assert [held.sql(query) for query in QUERIES] == [rows for _, _, rows in before]
            assert held.sql_answer("CREATE VIEW early AS SELECT 1 SEMANTICS 11")[0] == 503
            wait_for(lambda: held.sql(FIRING), "the alert")
            firing = held.sql(FIRING)

        with Keyed(data) as raised:
            assert results(raised) == before  # the review may not have run yet
            wait_for(lambda: not raised.sql(UNSETTLED), "the review")
            assert results(raised) == before
            for query, (_, _, rows) in zip(QUERIES, before):
                status, _, body = raised.sql_answer(query)
                assert (status == 200 and json.loads(body)["rows"] == rows) == (query in SAME), query
            stored = dict(raised.sql("SELECT name, sql FROM sys.queries"))
            assert [stored[f"q{n}"].replace(" SEMANTICS 11", "") for n in numbers] == QUERIES
            assert ["SEMANTICS 11" in stored[f"q{n}"] for n in numbers] == [query in CHANGED for query in QUERIES]
            listed = raised.sql("SELECT name FROM sys.outdated_sql WHERE problem = 'old result'")
            wanted = [name for n in range(len(CHANGED)) for name in (f"q{n}", f"v{n}", "d")]
            assert sorted(name for name, in listed) == sorted(wanted + ["plain", "flow", "refreshed", "whole", "mean",
                                                                        "halves"])
            raised.sql("REFRESH MATERIALIZED VIEW refreshed")
            for name in "plain", "flow", "refreshed":
                assert raised.sql(f"SELECT mean FROM {name}") == [[3]], name
            assert raised.sql(FIRING) == firing

            raised.sql("ALTER STREAM s RENAME COLUMN n TO amount")
            raised.kill()
            raised.start()
            assert results(raised) == before
            assert raised.sql(FIRING) == firing


@pytest.mark.costly
def test_stored_sql_keeps_its_results_and_tokens_on_every_node_of_a_cluster(tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.touch(0o600)
    secret.write_text(hashlib.sha256(b"tokens").hexdigest())
    keys = {"WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(b"ops").hexdigest(),
            "WEIR_AUTH_TOKEN_SECRET_FILE": str(secret)}
    listed = "SELECT kind, name, problem FROM sys.outdated_sql ORDER BY 1, 2, 3"
    with Cluster(env={**keys, **HOLD}, headers={"Authorization": "Bearer ops"}) as cluster:
        cluster.start()
        first = cluster.leader()
        put(first, "queries/ungrouped", {"sql": "SELECT k, n FROM s GROUP BY k"})  # unchecked without its stream
        key = store_everywhere(first)
        before = stored_results(first, key)
        wait_for(lambda: first.sql(FIRING), "the alert")

        for node in cluster.nodes:  # the last one raises the format
            node.stop()
            del node.env["WEIR_STORAGE_HOLD_FORMAT"]
            cluster.start()
            assert stored_results(node, key) == before, node.name
        for node in cluster.nodes:
            wait_for(lambda node=node: node.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format")
            wait_for(lambda node=node: not node.sql(UNSETTLED), "the review")
        outdated = cluster.same_rows(listed)
        assert ["query", "ungrouped", "refused"] in outdated
        assert {name for _, name, problem in outdated if problem == "old result"} == {
            "d", "plain", "flow", "refreshed", "whole", "mean", "halves",
            *(f"{kind}{n}" for kind in "qv" for n in range(len(CHANGED)))}

        cluster.leader().kill()
        leader = cluster.leader()
        cluster.start()
        leader.sql("REFRESH MATERIALIZED VIEW refreshed")
        for node in cluster.nodes:
            assert stored_results(node, key) == before, node.name
            assert node.sql(MEAN) == [["a", 3.5]]
            assert [node.sql(f"SELECT mean FROM {name}") for name in ("plain", "flow", "refreshed")] == [[[3]]] * 3
        assert cluster.same_rows(listed) == outdated
        assert cluster.same_rows("SELECT count(*) FROM sys.alerts WHERE name = 'whole' AND state = 'firing'") == [[1]]


@pytest.mark.costly
def test_plan_removes_an_old_semantics_only_with_consent() -> None:
    def means(server: Any) -> list[Any]:
        saved = answer_of(server.request("GET", "/v1/queries/mean/rows"))["rows"][0][1]
        return [saved, *(server.sql(f"SELECT mean FROM {name}")[0][0] for name in ("plain", "flow", "refreshed"))]

    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        with Keyed(data, **HOLD) as held:
            run(held, PIPELINE + EVENTS + "; REFRESH MATERIALIZED VIEW refreshed")
        with Keyed(data) as server:
            wait_for(lambda: not server.sql(UNSETTLED), "the review")
            code, changes, steps = apply(server, PIPELINE)
            noted = {step["name"] for step in steps if "SEMANTICS 11" in str(step.get("notes"))}
            assert (code, changes, noted) == (0, [], {"plain", "whole", "mean"})
            assert applies(server, definitions(server)) == []
            with Keyed() as other:
                applies(other, definitions(server))
                run(other, EVENTS + "; REFRESH MATERIALIZED VIEW refreshed")
                assert means(other) == [3, 3, 3, 3] and other.sql("SELECT half FROM halves") == [[1], [1]]
            refuses(server, edited(PIPELINE, "EVERY 1s", "EVERY 2s"), "whole", "--allow-drop whole")
            refuses(server, edited(PIPELINE, "QUERY mean", "QUERY mean MAX AGE 1s"), "mean", "--allow-drop mean")
            assert means(server) == [3, 3, 3, 3]

            assert applies(server, PIPELINE, "--allow-drop", "mean") == ["alter mean"]
            newer = edited(PIPELINE, f"plain AS {MEAN}", f"plain AS {MEAN} SEMANTICS 12")
            assert applies(server, newer) == ["alter plain"] and applies(server, newer) == []
            assert means(server) == [3.5, 3.5, 3, 3]
            run(server, f"CREATE OR REPLACE MATERIALIZED VIEW refreshed AS {MEAN} REFRESH EVERY 2h")
            assert means(server)[3] == 3
            run(server, f"CREATE OR REPLACE MATERIALIZED VIEW refreshed AS {MEAN} REFRESH EVERY 2h SEMANTICS 12;"
                        f"CREATE OR REPLACE MATERIALIZED VIEW flow AS {MEAN} SEMANTICS 12")
            wait_for(lambda: means(server) == [3.5] * 4, "the new results")
            assert server.sql("SELECT name FROM sys.outdated_sql") == [["whole"], ["halves"]]


@pytest.mark.costly
def test_stored_sql_of_a_later_stream_keeps_its_rules_and_refused_sql_is_listed() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        with Keyed(data, **HOLD) as held:
            put(held, "queries/mean", {"sql": MEAN})
            put(held, "queries/chain", {"sql": "SELECT k, n FROM s GROUP BY k"})
            put(held, "queries/one", {"sql": "SELECT (SELECT n FROM s) AS any, (SELECT max(n) FROM s) AS top"})
        with Keyed(data) as server:
            run(server, PIPELINE.split(";")[0] + ";" + EVENTS)
            assert answer_of(server.request("GET", "/v1/queries/mean/rows"))["rows"] == [["a", 3]]
            wait_for(lambda: not server.sql(UNSETTLED), "the review")
            refusal = json.loads(server.request("GET", "/v1/queries/chain/rows")[2])["detail"]
            listed = server.sql("SELECT name, problem, reason FROM sys.outdated_sql ORDER BY 1")
            assert [row[:2] for row in listed] == [["chain", "refused"], ["mean", "old result"],
                                                   ["one", "may be refused"]]
            assert listed[0][2] in refusal and listed[2][2].startswith("if (SELECT n FROM s) gives several rows")
            broken = "SELECT object FROM sys.alerts WHERE name = 'sys.broken_sql' AND state = 'firing'"
            wait_for(lambda: server.sql(broken) == [["saved query chain"]], "the built-in alert")


def test_events_are_explained_by_the_rules_of_an_old_flow() -> None:
    with Keyed() as server:
        run(server, PIPELINE.split(";")[0] + ";" + EVENTS + ";"
            "CREATE MATERIALIZED VIEW halves AS SELECT k, count(*) AS c FROM s WHERE doc ->> 'v' / 2 = 1 GROUP BY k "
            "SEMANTICS 11")
        wait_for(lambda: server.sql("SELECT * FROM halves") == [["a", 2]], "the view")
        steps = server.sql("EXPLAIN EVENTS FROM s WHERE n = 3")
        assert ["counted" in step for step in steps if "halves" in step] == [True], steps


def test_postgres_port_keeps_its_own_results() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id integer PRIMARY KEY, n integer, big bigint, doc jsonb)")
        session.execute("""INSERT INTO t VALUES (1, 3, 3, '{"a":1}'), (2, 4, 4, '{"a":2}')""")
        server.sql("CREATE VIEW counted AS SELECT sum(id) AS total FROM t")
        for query, wanted in [("SELECT sum(n) / count(*) FROM t", 3), ("SELECT sum(big) / count(*) FROM t", 3.5),
                              ("SELECT total / 2 FROM (SELECT sum(n) AS total FROM t) s", 3),
                              ("SELECT total::bigint / 2 FROM counted", 1),
                              ("SELECT round(n * 1.0 / 3, 2) || '%' FROM t WHERE id = 1", "1.00%"),
                              ("SELECT jsonb_object_agg('k', id) FROM t", {"k": 2}),
                              ("SELECT doc::text || '{}' LIKE '%}{}' FROM t LIMIT 1", True),
                              ("SELECT bool_and(random() BETWEEN 0 AND 1) FROM t", True)]:
            assert session.execute(query).fetchall() == [(wanted,)], query
