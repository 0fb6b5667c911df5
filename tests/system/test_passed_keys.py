"""Joins that pass keys between streams, tables and views, and subqueries that run on their own."""
import json
from typing import Any

from support.harness import Server

# {x} becomes NOT INDEXED, or nothing.
QUERIES = [
    "SELECT name, count(*) FROM sales {x} JOIN shops ON shops.id = shop WHERE city = 'c1' GROUP BY 1 ORDER BY 1",
    "SELECT name, count(n) FROM shops LEFT JOIN sales {x} ON code = shops.id WHERE shops.id < ?1 GROUP BY 1 ORDER BY 1",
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


def load(server: Any) -> None:
    server.sql("CREATE STREAM sales (n INTEGER, shop INTEGER, code TEXT, city_id INTEGER, price DECIMAL(9, 2), "
               "ts TIMESTAMP) PARTITIONS 2")
    server.sql("CREATE TABLE shops (id INTEGER PRIMARY KEY, name TEXT, city TEXT, town INTEGER, opened DATE)")
    server.sql("CREATE MATERIALIZED VIEW by_city AS SELECT town AS city_id, count(*) AS shops FROM shops GROUP BY town")
    server.sql("CREATE VIEW early AS SELECT id FROM shops WHERE opened < '2026-01-05'")
    server.sql("INSERT INTO shops VALUES " + ", ".join(
        f"({i}, 'shop {i}', 'c{i % 4}', {i % 4}, '2026-01-{i % 28 + 1:02}')" for i in range(29)))
    lines = (json.dumps({"n": n, "shop": None if n % 11 == 0 else n % 40, "code": f"{n % 40:02}", "city_id": n % 5,
                         "price": n % 50 / 2, "ts": f"2026-01-{n % 27 + 1:02}T00:00:{n // 1080:02}Z"})
             for n in range(2400))
    assert server.post("sales", "\n".join(lines))[1]["accepted"] == 2400


def answer(server: Any, text: str) -> Any:
    status, _, body = server.sql_answer(text, params=[9] if "?1" in text else [], timeout_ms=60_000)
    assert status == 200, (text, body)
    return json.loads(body)["columns"], json.loads(body)["rows"]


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
        assert server.sql("SELECT count(*) FROM sales", timeout_ms=60_000) == [[2400]]
