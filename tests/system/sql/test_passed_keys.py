"""Joins that pass keys between streams, tables and views, and subqueries that run on their own."""
from support.harness import Server
from support.passed_keys import answer, load

# {x} becomes NOT INDEXED, or nothing.
QUERIES = [
    "SELECT name, count(*) FROM sales {x} JOIN shops ON shops.id = shop WHERE city = 'c1' GROUP BY 1 ORDER BY 1",
    "SELECT name, count(n) FROM shops LEFT JOIN sales {x} ON shop = shops.id WHERE shops.id < ?1 GROUP BY 1 ORDER BY 1",
    "SELECT sum(n) FROM sales {x} JOIN by_city USING (city_id) WHERE shops > 7",
    "SELECT sum(price) FROM sales {x} JOIN shops ON shops.id = price WHERE city = 'c2'",
    "SELECT count(*) FROM sales {x} JOIN shops ON opened = ts WHERE city = 'c0'",
    "SELECT count(*) FROM sales {x} JOIN early ON early.id = _value->>'shop'",
    "SELECT count(*) FROM sales {x} WHERE shop IN (SELECT max(id) FROM shops WHERE id < ?1 GROUP BY city)",
    "SELECT shop, count(*) FROM sales {x} WHERE n > (SELECT avg(n) FROM sales) GROUP BY 1 ORDER BY 1",
    "SELECT * FROM shops FULL JOIN (SELECT shop + ?1 AS id, sum(price) AS total, max(ts) FROM sales {x} GROUP BY 1) "
    "USING (id) ORDER BY id",
    "SELECT a.id, b.id, b.day FROM shops a {x} FULL JOIN (SELECT id, date(opened) AS day FROM shops) b "
    "ON b.id = a.id + 3 ORDER BY 1, 2",
    "SELECT name, count(*) FROM sales {x} ASOF LEFT JOIN shops ON opened <= ts GROUP BY 1 ORDER BY 1",
    "SELECT name, n FROM shops ASOF JOIN sales {x} ON shop = id AND ts <= opened WHERE city = 'c1' ORDER BY 1",
]


def test_passed_keys_of_tables_and_views_keep_the_answers() -> None:
    with Server() as server:
        load(server)
        for text in QUERIES:
            columns, rows = answer(server, text.format(x=""))
            assert rows and rows[0] not in ([0], [None]), text
            assert (columns, rows) == answer(server, text.format(x="NOT INDEXED")), text
        plan = server.sql("EXPLAIN " + QUERIES[0].format(x=""))
        assert "may skip the rows without a partner in shops" in plan[0][0], plan
        plan = server.sql("EXPLAIN " + QUERIES[9].format(x=""))
        assert ["SCAN b BY AN INDEX MADE FOR THE QUERY"] in plan, plan


def test_passed_keys_wait_for_a_subquery_only_until_the_deadline() -> None:
    with Server() as server:
        load(server)
        endless = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT max(i) FROM r"
        for test in ("n >", "n IN"):
            status, _, body = server.sql_answer(f"SELECT count(*) FROM sales WHERE {test} ({endless})", timeout_ms=300)
            assert status != 200 and b"time" in body, body
        assert server.sql("SELECT count(*) FROM sales") == [[2400]]
