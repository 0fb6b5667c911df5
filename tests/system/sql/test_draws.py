"""random() is drawn once for a row. Each check is certain if that holds, or fails by chance once in 10^12 runs."""
import json
from typing import Any

from support.postgres import PostgresServer, connect

ROWS = 2_100  # enough for a scan
# {r} is a whole number from 0 to 99, and {t} has the column id. Each query must give true.
QUERIES = [
    "WITH s AS (SELECT id, {r} AS r FROM {t}) SELECT max(r) < 10 FROM s WHERE r < 10",
    "SELECT count(*) = 0 FROM (SELECT r AS a, r AS b FROM (SELECT {r} AS r FROM {t}) s) s WHERE a <> b",
    "SELECT count(*) = 0 FROM (SELECT {r} AS r FROM {t} LIMIT 500) s WHERE r <> r + 0",
    "SELECT max(r) < 10 FROM (SELECT {r} AS r FROM {t} UNION ALL SELECT {r} FROM {t}) s WHERE r < 10",
    "SELECT count(*) = count(DISTINCT r) FROM (SELECT {r} AS r FROM {t}, two GROUP BY 1) s",
    "SELECT count(*) = count(DISTINCT r) FROM (SELECT {r} AS r, count(*) FROM {t} GROUP BY r) s",
    "SELECT count(*) = count(DISTINCT r) FROM (SELECT {r} + 1 AS r, count(*) FROM {t} GROUP BY {r}) s",
    "SELECT count(*) > 90 AND count(*) = count(DISTINCT r) FROM (SELECT {r} AS r, count(*) FROM {t} GROUP BY ALL) s",
    "SELECT max(r) < 50 FROM (SELECT {r} AS r FROM {t} GROUP BY {r} HAVING {r} < 50) s",
    "SELECT max(r) < 10 FROM (SELECT {r} AS r FROM {t} ORDER BY {r} LIMIT 20) s",
    "SELECT count(*) = count(DISTINCT r) FROM (SELECT DISTINCT ON ({r}) {r} AS r, id FROM {t}) s",
    "SELECT count(DISTINCT r) > 90 FROM (SELECT {r} AS r FROM two RIGHT JOIN {t} ON id = n GROUP BY 1) s",
    "WITH s AS (SELECT {r} AS r, id FROM {t}) SELECT count(*) = 0 FROM s a JOIN s b USING (id) WHERE a.r <> b.r",
    "WITH s AS (SELECT n, {r} AS r FROM two) "
    "SELECT count(DISTINCT (SELECT r FROM s WHERE n = 1 + id * 0)) = 1 FROM {t}",
    "SELECT count(*) = 0 FROM (SELECT id FROM two, (SELECT id FROM {t} WHERE {r} < 50) s "
    "GROUP BY 1 HAVING count(*) = 1) s",
    "SELECT count(*) > 0 FROM (SELECT id FROM {t}, two WHERE {r} < 50 GROUP BY 1 HAVING count(*) = 1) s",
    "SELECT count(*) > 0 FROM (SELECT id FROM {t} JOIN two ON {r} < 50 GROUP BY 1 HAVING count(*) = 1) s",
    "SELECT count(*) BETWEEN 1 AND 2099 FROM (SELECT id FROM two JOIN {t} ON {r} < 50 GROUP BY 1) s",
    "SELECT count(*) = 0 FROM (VALUES ({r})) AS v(r), {t} WHERE r <> r + 0",
    # Calls that are written twice are two draws.
    "SELECT count(*) > 0 FROM (SELECT {r} AS a, {r} AS b FROM {t}) s WHERE a <> b",
    "SELECT min(r) < 20 AND max(r) > 80 FROM (SELECT {r} AS r FROM {t} ORDER BY random() LIMIT 500) s",
    "SELECT count(*) = 0 AND {r} IS NOT NULL FROM {t}, two WHERE id < 0 AND {r} < 50",
]
OF_OUR_DIALECT = [
    "SELECT max(r) < 10 FROM (SELECT id, {r} AS r FROM {t} WHERE r < 10)",
    "SELECT count(*) = 0 FROM (SELECT {r} AS r, r + 1 AS next FROM {t}) WHERE next <> r + 1",
    "SELECT max(r) < 10 FROM (SELECT {r} AS r FROM {t} QUALIFY r < 10 AND row_number() OVER () > 0)",
    "SELECT max(r) < 10 FROM (SELECT {r} AS r FROM {t} ORDER BY r + 0 LIMIT 20)",
    "SELECT max(b) < '2' FROM (SELECT hex(randomblob(4)) AS b FROM {t} WHERE b < '2')",
]
# The translator prints these operands more than once.
OF_THE_PORT = [
    "SELECT count(to_json(nullif(random() < 0.5, true))) BETWEEN 850 AND 1250 FROM {t}",
    "SELECT bool_and((ARRAY[1, 2, 3])[1 + floor(random() * 3)::int] IS NOT NULL) FROM {t}",
    "SELECT bool_and((timestamptz '2026-01-10' + random() * INTERVAL '9 days')::text LIKE '%+01') FROM {t}",
    "SELECT v LIKE '%+01' FROM (VALUES ((timestamptz '2026-01-10' + random() * INTERVAL '9 days')::text)) AS t(v)",
]


def load(server: Any) -> None:
    for statement in ("CREATE STREAM events (id INTEGER) PARTITIONS 1", "CREATE TABLE users (id INTEGER PRIMARY KEY)",
                      "CREATE TABLE two (n INTEGER PRIMARY KEY)", "INSERT INTO two VALUES (1), (2)"):
        server.sql(statement)
    for name in ("events", "users"):
        assert server.post(name, "\n".join(json.dumps({"id": i}) for i in range(ROWS)))[0] == 200


def test_draws_are_made_once_for_a_row() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("SET timezone = 'Europe/Berlin'")
        load(server)
        for table in ("events", "users"):
            for query in QUERIES + OF_OUR_DIALECT:
                assert server.sql(query.format(r="CAST(random() * 100 AS INTEGER)", t=table)) == [[1]], (table, query)
            for query in QUERIES + OF_THE_PORT:
                found = session.execute(query.format(r="floor(random() * 100)", t=table)).fetchall()
                assert found == [(True,)], (table, query)


def test_draws_keep_names_stars_and_parameters() -> None:
    with PostgresServer() as server:
        load(server)
        query = "SELECT *, floor(random()), ? + floor(random()) AS r FROM two WHERE r = ? ORDER BY n"
        answer = json.loads(server.sql_answer(query, params=[7, 7])[2])
        assert [column["name"] for column in answer["columns"]] == ["n", "floor(random())", "r"]
        assert answer["rows"] == [[1, 0, 7], [2, 0, 7]]
        many = ", ".join(f"random() AS r{i}" for i in range(20))
        assert server.sql(f"SELECT min(r19) > 0 FROM (SELECT {many} FROM users WHERE r19 > 0 GROUP BY id)") == [[1]]
        endless = "SELECT r FROM (SELECT random() AS r FROM generate_series(1, 1000000000000)) WHERE r > 0 LIMIT 3"
        assert [r > 0 for r, in server.sql(endless)] == [True] * 3


def test_draws_split_rows_in_an_insert_and_through_a_view() -> None:
    with PostgresServer() as server:
        load(server)
        server.sql("CREATE VIEW drawn AS SELECT id, CAST(random() * 3 AS INTEGER) AS r FROM users")
        server.sql("CREATE TABLE split (id INTEGER PRIMARY KEY, r INTEGER, part INTEGER)")
        server.sql("INSERT INTO split SELECT id, r, CASE WHEN r = 0 THEN 0 WHEN r = 1 THEN 1 ELSE 2 END FROM drawn")
        assert server.sql("SELECT count(*), sum(r = part), count(DISTINCT part) FROM split") == [[ROWS, ROWS, 3]]
