"""DISTINCT ON, QUALIFY, GROUP BY ALL, ROLLUP and ASOF JOIN give the rows that PostgreSQL gives."""
import json
from urllib.parse import quote

from support.databases import Postgres
from support.everyday_sql import COLUMNS, load, orders, same
from support.harness import Server, wait_live

PRICES = [{"name": name, "since": f"2026-{month:02}-10T00:00:00Z", "cents": month * 100 + len(name)}
          for name in ("Bea", "bob-7", "ada-x") for month in (3, 1, 2)]
LATEST = "LATERAL (SELECT * FROM p WHERE p.name = o.name AND since <= ts ORDER BY since DESC LIMIT 1) p"

# PostgreSQL has these.
COMMON = [
    "SELECT DISTINCT ON (name) name, id, ts FROM o ORDER BY name, ts DESC",
    "SELECT DISTINCT ON (1, paid) upper(name) AS u, id FROM o ORDER BY u DESC, paid, price LIMIT 4 OFFSET 1",
    "SELECT DISTINCT ON (name) * FROM p ORDER BY name, since DESC",
    "SELECT DISTINCT ON (name) * FROM (SELECT name, id FROM o) x JOIN p USING (name) ORDER BY name, id, cents",
    "SELECT DISTINCT ON (paid) paid, name, count(*) n FROM o GROUP BY 1, 2 ORDER BY 1, n DESC, min(id)",
    "SELECT DISTINCT ON (paid) id, rank() OVER (ORDER BY price) r FROM o ORDER BY paid, r DESC",
    "SELECT DISTINCT ON (paid) id FROM o ORDER BY paid, done DESC NULLS FIRST, id",
    "WITH l AS (SELECT DISTINCT ON (name) name, ts FROM o ORDER BY name, ts) "
    "SELECT DISTINCT ON (ts > '2026-01-01') l.* FROM l ORDER BY ts > '2026-01-01', ts",
    "SELECT id, (SELECT DISTINCT ON (name) cents FROM p WHERE p.name = o.name ORDER BY name, since) FROM o ORDER BY 1",
    "SELECT name, paid, count(*), sum(qty), max(ts) FROM o GROUP BY ROLLUP (name, paid) "
    "ORDER BY name NULLS LAST, paid NULLS LAST",
    "SELECT paid, date_trunc('month', done) m, grouping(paid, date_trunc('month', done)) g, avg(qty) FROM o "
    "WHERE id > 3 GROUP BY paid, ROLLUP (2) HAVING count(*) > 1 ORDER BY g, 1, m NULLS FIRST",
    "SELECT coalesce(o.name, 'all') AS label, count(name), sum(count(*)) OVER () FROM o GROUP BY ROLLUP (name) "
    "ORDER BY grouping(name), count(*) DESC, label",
    "SELECT name, paid, qty % 2, count(DISTINCT qty) FROM o GROUP BY ROLLUP ((name, paid)), ROLLUP (qty % 2) "
    "ORDER BY 1 NULLS FIRST, 2 NULLS FIRST, 3 NULLS FIRST",
    "SELECT name FROM o WHERE id < 0 GROUP BY ROLLUP (name)",
    "SELECT ts::date d, count(*) FROM o WHERE id < 3 GROUP BY ROLLUP (d) UNION ALL SELECT NULL, 0 ORDER BY 2, 1",
]
# Ours, and the same question in PostgreSQL's words.
TRANSLATED = [
    ("SELECT name, id FROM o QUALIFY row_number() OVER (PARTITION BY name ORDER BY ts DESC) = 1 ORDER BY ts",
     "SELECT name, id FROM (SELECT DISTINCT ON (name) * FROM o ORDER BY name, ts DESC) x ORDER BY ts"),
    ("SELECT name, sum(qty) AS n, rank() OVER w AS r FROM o GROUP BY name WINDOW w AS (ORDER BY sum(qty)) "
     "QUALIFY r > 1 AND lag(n) OVER (ORDER BY n, name) > 0 AND max(ts) > '2026-01-01' ORDER BY -n, 1",
     "SELECT * FROM (SELECT name, sum(qty) n, rank() OVER (ORDER BY sum(qty)) r FROM o GROUP BY 1) x WHERE r > 1 "
     "ORDER BY -n, 1"),
    ("SELECT id, row_number() OVER (ORDER BY qty, id) AS qty FROM o QUALIFY qty = 2",
     "SELECT id, 2 FROM o ORDER BY qty, id LIMIT 1 OFFSET 1"),
    ("SELECT name, sum(qty) AS qty FROM o GROUP BY 1 QUALIFY rank() OVER (ORDER BY qty) = 1 AND max(qty) > 0",
     "SELECT name, sum(qty) FROM o GROUP BY 1 ORDER BY 2 LIMIT 1"),
    ("SELECT DISTINCT paid FROM o QUALIFY count(*) OVER (PARTITION BY name) > 1 ORDER BY 1",
     "SELECT DISTINCT paid FROM o ORDER BY 1"),
    ("SELECT 'x', upper(name), countIf(paid), paid, median(qty) + 1 FROM o GROUP BY ALL ORDER BY 2, 4",
     "SELECT 'x', upper(name), count(*) FILTER (WHERE paid), paid, percentile_cont(0.5) WITHIN GROUP (ORDER BY qty) + 1"
     " FROM o GROUP BY 2, 4 ORDER BY 2, 4"),
    ("SELECT count(*), max(qty, 1) > 5 FROM o GROUP BY ALL ORDER BY 2",
     "SELECT count(*), qty > 5 FROM o GROUP BY 2 ORDER BY 2"),
    ("SELECT count(*) FROM o GROUP BY ALL", "SELECT count(*) FROM o"),
    ("SELECT paid, count(*) n FROM o GROUP BY ALL WITH ROLLUP QUALIFY rank() OVER (ORDER BY n DESC) < 3 ORDER BY n",
     "SELECT * FROM (SELECT paid, count(*) n FROM o GROUP BY ROLLUP (1) ORDER BY n DESC LIMIT 2) x ORDER BY n"),
    ("SELECT id, p.* FROM o ASOF JOIN p ON p.name = o.name AND since <= ts ORDER BY id",
     f"SELECT id, p.* FROM o, {LATEST} ORDER BY id"),
    ("SELECT id, cents FROM o ASOF LEFT JOIN p x ON x.cents < 300 AND o.ts >= x.since AND o.name = x.name ORDER BY 1",
     f"SELECT id, cents FROM o LEFT JOIN {LATEST} ON cents < 300 ORDER BY id"),
    ("SELECT * FROM (SELECT id, ts FROM o) a ASOF JOIN p ON since > ts ASOF LEFT JOIN (SELECT ts AS t FROM o) "
     "ON t < ts WHERE name IS NOT NULL ORDER BY id",
     "SELECT * FROM (SELECT id, ts FROM o) a CROSS JOIN LATERAL (SELECT * FROM p WHERE since > ts ORDER BY since, "
     "name = 'ada-x' DESC LIMIT 1) p LEFT JOIN LATERAL (SELECT max(ts) FROM o WHERE o.ts < a.ts) t ON true ORDER BY 1"),
]


def load_prices(server):
    server.sql("CREATE STREAM p (name TEXT, since TIMESTAMP, cents INTEGER)")
    assert server.post("p", "\n".join(map(json.dumps, PRICES)))[0] == 200


def test_query_clauses_have_postgresqls_rows():
    questions = [(text, text) for text in COMMON] + TRANSLATED
    with Server() as server, Postgres() as postgres:
        load(server)
        load_prices(server)
        postgres.rows(f"CREATE TABLE o ({COLUMNS.format(real='float8', time='timestamptz', json='jsonb')}); "
                      f"INSERT INTO o SELECT * FROM json_populate_recordset(NULL::o, '{json.dumps(list(orders()))}'); "
                      "CREATE TABLE p (name TEXT, since timestamptz, cents INTEGER); "
                      f"INSERT INTO p SELECT * FROM json_populate_recordset(NULL::p, '{json.dumps(PRICES)}')")
        wrong = []
        for ours, theirs in questions:
            want = [line.split("|") for line in postgres.rows(f"SET timezone = 'UTC'; {theirs}", "-P", "null=NULL")]
            answer = json.loads(server.sql_answer(ours)[2])
            rows = answer.get("rows", [])
            if [*map(len, rows)] != [*map(len, want)] or not all(all(map(same, *pair)) for pair in zip(rows, want)):
                wrong.append(f"{ours}: {str(rows or answer)[:300]}, not {want[:6]}")
            assert want and "warnings" not in answer, (ours, answer)
        assert not wrong, "\n".join(wrong)


def test_query_clauses_keep_names_types_parameters_and_places():
    with Server() as server:
        load(server)
        load_prices(server)
        items = "o.name, paid, max(ts), qty + ? FROM o"
        plain = json.loads(server.sql_answer(f"SELECT {items} GROUP BY 1, 2, 4 LIMIT 1", params=[1])[2])
        for text in (f"SELECT {items} GROUP BY ALL", f"SELECT {items} GROUP BY ROLLUP (1, 2, 4)",
                     f"SELECT DISTINCT ON (1) {items} GROUP BY ALL QUALIFY 1"):
            answer = json.loads(server.sql_answer(text, params=[1])[2])
            assert answer.get("columns") == plain["columns"], (text, answer, plain)
        text = "SELECT DISTINCT ON (id % ?) id + ? FROM o WHERE id > ? ORDER BY id % 2, id * ? LIMIT ?"
        assert server.sql(text, params=[2, 100, 5, -1, 9]) == [[138], [139]]
        nested = "(SELECT id FROM o QUALIFY rank() OVER (ORDER BY id) = 2) + 1"
        answer = json.loads(server.sql_answer(f"SELECT {nested}")[2])
        assert answer["columns"][0]["name"] == nested and answer["rows"] == [[2]], answer
        for text, place, hint in [
            ("SELECT cents FROM p QUALIFY rank() OVER (ORDER BY nope) = 1", "nope", "no such column"),
            ("SELECT name, cents FROM p GROUP BY ROLLUP (name)", "cents", "neither in an aggregate nor in GROUP BY"),
            ("SELECT grouping(cents) FROM p GROUP BY ROLLUP (name)", "grouping", "terms of GROUP BY"),
            ("SELECT name, cents + count(*) FROM p GROUP BY ALL", "cents", "does not group by it"),
            ("CREATE MATERIALIZED VIEW v AS SELECT name, count(*) FROM p GROUP BY ALL", "ALL", "list the terms"),
            ("SELECT * FROM p GROUP BY ROLLUP (name)", "*", "name the columns"),
            ("SELECT 1 FROM o ASOF JOIN p ON p.name = o.name", "ASOF", "a comparison of times"),
            ("SELECT 1 FROM o ASOF FULL JOIN p ON since < ts", "ASOF", "LEFT JOIN"),
        ]:
            fault = json.loads(server.sql_answer(text)[2])
            assert hint in fault["detail"] and fault["position"] == text.index(place), (text, fault)
        assert "nope" in json.loads(server.sql_answer("SELECT DISTINCT ON (a) * FROM nope")[2])["detail"]


def test_query_clauses_asof_joins_as_a_flow_does():
    query = "SELECT o.id, t.cents FROM o ASOF LEFT JOIN t ON t.name = o.name AND t.since <= o.ts AND t.cents <> 203"
    with Server() as server:
        server.sql("CREATE TABLE t (name TEXT, since TIMESTAMP, cents INTEGER, PRIMARY KEY (name, since))")
        assert server.post("t", "\n".join(map(json.dumps, PRICES)))[0] == 200
        load(server)
        server.sql(f"CREATE STREAM d AS {query}")
        wait_live(server, "d")
        rows = server.sql(f"{query} ORDER BY 1")
        assert len(rows) == 40 and len({cents for _, cents in rows}) > 4
        assert rows == server.sql("SELECT * FROM d ORDER BY 1")


def test_query_clauses_of_other_systems_in_views_tails_and_formats():
    with Server() as server:
        load(server)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT paid, count(*) AS n FROM o WINDOW TUMBLING (SIZE 30 DAYS) "
                   "GROUP BY paid")
        wait_live(server, "v")
        want = server.sql("SELECT paid, count(*), bucket(ts, '30d') FROM o GROUP BY ALL ORDER BY 3, 1")
        assert len(want) > 4 and server.sql("SELECT * FROM v ORDER BY 3, 1") == want
        for where, status in (("payload ? 'user' AND id = 3", 200), ("payload ? ?", 400), ("id = ?", 400)):
            answer = server.request("GET", "/v1/streams/o/events?where=" + quote(where))
            assert answer[0] == status and (status == 400 or len(json.loads(answer[2])["events"]) == 1), answer
        assert b"strftime" in server.sql_answer("SELECT to_char(ts, '%Y-%m-%d') FROM o")[2]
