"""Sales, shops and cities for the tests of joins that look rows up."""
import json
from typing import Any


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
    status, _, body = server.sql_answer(text, params=[9] if "?1" in text else [])
    assert status == 200, (text, body)
    return json.loads(body)["columns"], json.loads(body)["rows"]
