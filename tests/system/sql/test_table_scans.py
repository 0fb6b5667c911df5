"""The fast scan over tables and materialized views gives the answers of SQLite, and leaves look-ups to indexes."""
import json
import random
from typing import Any

import pytest

from support.both_paths import agreed, plan_of
from support.harness import Server, wait_live
from support.postgres import PostgresServer, connect

IN_BLOCKS = "in blocks"
KEYS = ["kind", "org", "n % 7", "price", "amount", "day", "paid", "date_trunc('day', ts)", "bucket(ts, '6h')",
        "doc->>'a'", "doc->'b'->>0", "upper(kind)", "coalesce(n, -1) / 10", "n IS NULL", "doc", "tag"]
AGGREGATES = ["count(*)", "count(n)", "sum(n)", "avg(price)", "sum(amount)", "avg(amount)", "min(kind)", "max(ts)",
              "count(DISTINCT n)", "median(price)", "sum(n) FILTER (WHERE paid)", "sum(n * price)", "max(doc->>'a')",
              "sum(json_array_length(doc->'b'))", "sum(amount * 2)", "min(day)"]
CONDITIONS = ["true", "n > 20", "n > 1000", "kind = 'b'", "kind IS NULL", "price BETWEEN 2 AND 9", "amount < 7.5",
              "kind LIKE 'a%' OR n < 3", "id > 1500", "day >= '2026-01-03'", "doc->>'a' = 1", "n IN (1, 2, 3)",
              "NOT paid", "n > (SELECT avg(n) FROM t)", "ts < '2026-01-02'", "n IN (SELECT id FROM names)"]
FORMS = ["SELECT {k}, {a}, {b} FROM t @ WHERE {c} GROUP BY 1",
         "SELECT {k}, {l}, {a} FROM t @ WHERE ({c}) AND ({d}) GROUP BY 1, 2 HAVING count(*) > 1 ORDER BY 1, 2",
         "SELECT {a}, {b}, count(DISTINCT kind) FROM t @ WHERE {c}",
         "SELECT {k}, sum(n) FROM t @ WHERE {c} GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 3",
         "SELECT DISTINCT {k}, {l} FROM t @ WHERE {c}",
         "SELECT count(*), max(x) FROM (SELECT {k}, sum(n) AS x FROM t @ WHERE {c} GROUP BY 1)",
         "SELECT name, {a} FROM t @ JOIN (SELECT id AS code, name FROM names) ON code = n WHERE {c} GROUP BY 1",
         "SELECT name, {k}, {a} FROM t @ LEFT JOIN (SELECT id % 9 AS code, name FROM names) ON code = n WHERE {c} "
         "GROUP BY 1, 2",
         "SELECT id, rank() OVER (PARTITION BY {k} ORDER BY n), sum(n) OVER (PARTITION BY {k}) FROM t @ WHERE {c}",
         "SELECT id FROM (SELECT id, kind, row_number() OVER (PARTITION BY kind ORDER BY price DESC, id) AS r FROM t @ "
         "WHERE {c}) WHERE r <= 2 AND kind > 'a'",
         "SELECT e.value, {a} FROM (SELECT * FROM t @) t, json_each(doc->'b') e GROUP BY 1",
         "SELECT e.value, {a} FROM t @, json_each(doc->'b') e WHERE n > 20 GROUP BY 1"]


def fill(server: Any, rows: int = 2_400) -> random.Random:
    chance = random.Random(187)
    server.sql("CREATE TABLE t (id INTEGER, org INTEGER, kind TEXT, n INTEGER, price REAL, "
               "amount DECIMAL(9, 2), day DATE, ts TIMESTAMP, paid BOOLEAN, doc JSON, tag BLOB, "
               "PRIMARY KEY (id, org)) PER CUSTOMER (org)")
    server.sql("CREATE TABLE names (id INTEGER PRIMARY KEY, name TEXT) FOR ALL CUSTOMERS")
    server.sql("INSERT INTO names VALUES " + ", ".join(f"({i}, 'name {i % 5}')" for i in range(30)))

    def row(number: int) -> str:
        day = f"2026-01-0{chance.randint(1, 5)}"
        values = {"kind": chance.choice(["a", "b", "ab", "", "7"]),
                  "n": chance.randrange(40), "price": chance.randrange(40) / 4, "amount": chance.randrange(60) / 4,
                  "day": day, "ts": f"{day}T{chance.randrange(24):02}:00:00Z", "paid": chance.random() < 0.5,
                  "doc": {"a": chance.choice([1, 2, None]), "b": list(range(chance.randrange(3)))},
                  "tag": chance.choice(["AA==", "AQI="])}
        present = {name: value for name, value in values.items() if chance.random() < 0.9}
        return json.dumps({"id": number, "org": number % 4} | present)
    assert server.post("t", "\n".join(map(row, range(rows))))[1]["accepted"] == rows
    return chance


def generated(chance: random.Random, form: str) -> str:
    (k, other), (a, b), (c, d) = (chance.sample(choices, 2) for choices in (KEYS, AGGREGATES, CONDITIONS))
    return form.format(k=k, l=other, a=a, b=b, c=c, d=d)


@pytest.mark.costly
def test_table_scans_give_what_not_indexed_gives() -> None:
    with Server() as server:
        chance = fill(server)
        scanned = 0
        for text in (generated(chance, form) for form in FORMS * 10):
            assert not isinstance(agreed(server, text), int), text
            scanned += IN_BLOCKS in plan_of(server, text)
        assert scanned > 95


def test_table_scans_give_a_customer_only_its_rows() -> None:
    with Server() as server:
        chance = fill(server)
        by_org = "SELECT org, count(*), sum(n) FROM t @ GROUP BY 1"
        assert IN_BLOCKS in plan_of(server, by_org)
        own = [row for row in agreed(server, by_org)[1] if row.startswith(("[1,", "[3,"))]
        assert agreed(server, by_org, "/v1/sql?customer=1&customer=3")[1] == own and len(own) == 2
        assert agreed(server, by_org, "/v1/sql?customer=9")[1] == []
        for form in FORMS:
            assert not isinstance(agreed(server, generated(chance, form), "/v1/sql?customer=2"), int)


def test_table_scans_follow_changes_of_rows_and_columns() -> None:
    with Server() as server:
        fill(server)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT id, kind, sum(n) AS n, avg(price) AS p FROM t GROUP BY 1, 2")
        wait_live(server, "v")
        of_table = "SELECT kind, count(*), sum(n) FROM t @ GROUP BY 1"
        of_view = of_table.replace("t @", "v @")
        seen = []
        for change in ("DELETE FROM t WHERE n = 5", "UPDATE t SET kind = 'z' WHERE n = 6", "ALTER TABLE t DROP day"):
            server.sql(change)
            seen.append(agreed(server, of_table))
            assert agreed(server, of_view)[1] == seen[-1][1]
            assert IN_BLOCKS in plan_of(server, of_table) and IN_BLOCKS in plan_of(server, of_view)
        assert seen[0] != seen[1] == seen[2]
        server.sql("ALTER TABLE t ADD COLUMN later INTEGER")
        server.sql("INSERT INTO t (id, org, later, paid) VALUES (-1, 0, 4, true)")
        assert "[true, 4]" in agreed(server, "SELECT paid, sum(later) FROM t @ GROUP BY 1")[1]


def test_table_scans_see_the_rows_of_their_transaction() -> None:
    with PostgresServer() as server:
        fill(server)
        query = "SELECT kind, count(*), sum(n) FROM t WHERE kind IN ('a', 'new') GROUP BY 1 ORDER BY 1"
        with connect(server.postgres, autocommit=False) as session:
            assert IN_BLOCKS in str(session.execute("EXPLAIN " + query).fetchall())
            before = session.execute(query).fetchall()
            session.execute("INSERT INTO t (id, org, kind, n) VALUES (-1, 0, 'new', 5)")
            session.execute("DELETE FROM t WHERE kind = 'a'")
            assert session.execute(query).fetchall() == [("new", 1, 5)]
            session.rollback()
            assert session.execute(query).fetchall() == before != []


def test_table_scans_leave_look_ups_to_the_key() -> None:
    with Server() as server:
        fill(server)
        for text in ("SELECT kind, sum(n) FROM t WHERE id = 7 GROUP BY 1", "SELECT sum(n) FROM t WHERE id IN (1, 2)",
                     "SELECT max(id) FROM t", "SELECT count(*) FROM t", "SELECT id, sum(n) FROM t GROUP BY 1 LIMIT 2",
                     "SELECT name, sum(n) FROM names JOIN t USING (id) GROUP BY 1",
                     "SELECT value FROM t, json_each(doc) WHERE t.id = 7"):
            plan = plan_of(server, text)
            assert IN_BLOCKS not in plan and "INDEX" in plan, text


@pytest.mark.costly
def test_table_scans_read_many_blocks_of_long_rows() -> None:
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, text TEXT)")
        for first in range(0, 70_000, 10_000):
            rows = ({"id": n, "text": str(n % 1_000) * (30 if n % 9 else 400)} for n in range(first, first + 10_000))
            assert server.post("t", "\n".join(map(json.dumps, rows)))[0] == 200
        # The second one outgrows its block, which then comes again in pieces.
        for key in ("substr(text, 1, 2)", "length(repeat(text || id, 9) || '') % 5", "id % 3"):
            assert agreed(server, f"SELECT {key}, count(*), sum(id) FROM t @ GROUP BY 1")[1]
        assert len(agreed(server, "SELECT max(repeat(text, 300)) = '', sum(id) FROM t @ GROUP BY id % 2")[1]) == 2
