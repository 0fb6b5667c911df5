"""Subqueries, unions, DISTINCT and functions give the same rows from the fast scan as with NOT INDEXED.

The queries run on both ports, over streams, a table, a view and plain views. WEIR_SHAPES_SEED sets the seed.
"""
import json
import os
import random
from collections.abc import Callable
from typing import Any

import pytest

from support.decimals import wait_for_column_files
from support.harness import wait_live
from support.postgres import PostgresServer, connect, driver

ROWS = 2100  # SQLite reads fewer than 2,000 by itself
COLUMNS = "k INTEGER, code TEXT, price REAL, amount DECIMAL(9, 3), doc JSON, ts TIMESTAMP"
ITEMS = "id, k, code, price, amount, doc, ts"
DEFINITIONS = (
    f"CREATE STREAM sales (id INTEGER, {COLUMNS}, EVENT TIME ts) PARTITIONS 2",
    f"CREATE STREAM refunds (id INTEGER, {COLUMNS}, EVENT TIME ts) PARTITIONS 1",
    f"CREATE TABLE stock (id INTEGER PRIMARY KEY, {COLUMNS})",
    f"CREATE TABLE few (id INTEGER PRIMARY KEY, {COLUMNS})",
    f"CREATE MATERIALIZED VIEW copied AS SELECT {ITEMS} FROM stock",
    "CREATE MATERIALIZED VIEW members AS SELECT id, doc ->> 'x' AS k, code, price, amount, doc, ts FROM stock",
    f"CREATE VIEW every AS SELECT {ITEMS} FROM sales UNION ALL SELECT {ITEMS} FROM refunds",
    f"CREATE VIEW mixed AS SELECT {ITEMS} FROM refunds WHERE k > 3 UNION ALL SELECT {ITEMS} FROM stock",
)
# The PostgreSQL port has no NOT INDEXED. The name rowid has the same effect.
WITHOUT_SCAN = {"HTTP": "WITH plain AS (SELECT 1 FROM few NOT INDEXED) ", "PostgreSQL": "WITH rowid AS (SELECT 1) "}
STORED = ("sales", "refunds", "stock", "copied", "members", "few")


def load(server: PostgresServer, rng: random.Random) -> None:
    for statement in DEFINITIONS:
        server.sql(statement)
    for name, count, keys in ("sales", ROWS, 90), ("refunds", ROWS, 60), ("stock", ROWS, 70), ("few", 40, 90):
        events = []
        for i in range(count):
            k = rng.randrange(keys)
            values = {"k": k, "code": rng.choice([str(k), f"0{k}", f"Kö{k}"]), "price": rng.randrange(-999, 9999) / 200,
                      "amount": rng.randrange(10 ** 6) / 1000, "doc": {"x": rng.choice([k, k, str(k), k + 0.5])}}
            present = {column: value for column, value in values.items() if rng.random() > 0.05}
            events.append(json.dumps({"id": i, "ts": 1_780_000_000_000 + i * 61_234, **present}))
        _, sent = server.post(name, "\n".join(events))
        assert sent["accepted"] == count
        server.sql("SELECT 1", min_index=sent["applied_index"])
    wait_live(server, "copied")
    wait_live(server, "members")
    wait_for_column_files(server, "SELECT sum(price) FROM sales")


def key(rng: random.Random) -> str:
    return rng.choice(["@.k", "@.k", "@.code", "@.k + 1", "lower(@.code)", "@.doc ->> 'x'", "date_trunc('hour', @.ts)"])


def condition(rng: random.Random) -> str:
    return rng.choice(["@.price > 5", "@.k < 40", "@.code <> '7'", "@.id >= 0", "@.k > 1000"])


def with_subquery(rng: random.Random) -> str:
    inner, outer = rng.choice(STORED), rng.choice((*STORED, "every"))
    own = key(rng)
    other = rng.choice([own, own, "@.doc ->> 'x'"]) if own in ("@.k", "@.code") else own
    rows = f"FROM {inner} i WHERE {condition(rng).replace('@', 'i')}"
    partners = f"{rows} AND {own.replace('@', 'i')} = {other.replace('@', 'o')}"
    value = f"(SELECT {rng.choice(['avg(i.price)', 'count(*)', 'max(i.price) - min(i.price)', 'sum(i.k)'])} {partners})"
    negation = rng.choice(["", "NOT "])
    test = rng.choice([f"o.price < {value}", f"{negation}EXISTS (SELECT 1 {partners})",
                       f"{own.replace('@', 'o')} {negation}IN (SELECT {own.replace('@', 'i')} {rows})"])
    some = f"FROM {outer} o WHERE o.id % 60 = 0"  # the reference takes quadratic time
    return rng.choice([f"SELECT o.id, {value} {some}", f"SELECT o.id {some} AND {test}",
                       f"SELECT o.id, o.price {some} AND {test} ORDER BY o.price DESC, 1 LIMIT 3",
                       f"SELECT o.k % 3, count(*) {some} AND {test} GROUP BY 1"])


def with_union(rng: random.Random) -> str:
    left, right, one = rng.choice(STORED), rng.choice(STORED), key(rng).replace("@", "o")
    where = condition(rng).replace("@", "o")
    united = rng.choice(["every", "mixed", f"(SELECT {ITEMS} FROM {left} UNION ALL SELECT {ITEMS} FROM {right})"])
    operator = rng.choice(["UNION", "EXCEPT", "INTERSECT"])
    column = rng.choice(["k", "code", "k, code", "amount"])
    return rng.choice([
        f"SELECT {one}, count(DISTINCT code), avg(price), sum(amount) FROM {united} o WHERE {where} GROUP BY 1",
        f"SELECT price, id FROM {united} o WHERE {where} ORDER BY price DESC, id LIMIT 7",
        f"SELECT id, price FROM {left} UNION ALL SELECT -id, price FROM {right} ORDER BY price, 1 LIMIT 200",
        f"SELECT k, count(DISTINCT code) FROM {left} GROUP BY 1 UNION ALL SELECT 0, count(DISTINCT k) FROM {right}",
        f"SELECT {column} FROM {left} {operator} SELECT {column} FROM {right} o WHERE {where}"])


def with_values(rng: random.Random) -> str:
    number, stored = rng.choice(["price", "amount", "k"]), rng.choice((*STORED[:4], "every"))
    listed = ", ".join(str(rng.randrange(-2000, 3000) * 7) for _ in range(2500)) + rng.choice(["", ", NULL"])
    value = rng.choice([f"round({number})", f"round(CAST({number} AS DECIMAL(12, 2)), 1)", "extract(second FROM ts)",
                        f"CAST({number} AS DOUBLE PRECISION)", "upper(code)", f"id IN ({listed})",
                        f"id NOT IN ({listed})"])
    return rng.choice([f"SELECT {value}, count(*) FROM {stored} GROUP BY 1",
                       f"SELECT DISTINCT k, {value} FROM {stored}"])


def answer(ask: Callable[[str], Any], query: str) -> Any:
    try:
        return sorted(map(repr, ask(query)))
    except (AssertionError, driver().Error):
        return None


@pytest.mark.costly
def test_the_shapes_of_queries_give_the_rows_of_not_indexed() -> None:
    rng = random.Random(int(os.environ.get("WEIR_SHAPES_SEED", "1")))
    count = int(os.environ.get("WEIR_SHAPES_COUNT", "30"))
    with PostgresServer() as server, connect(server.postgres) as session:
        load(server, rng)
        ports = {"HTTP": server.sql, "PostgreSQL": lambda query: session.execute(query.replace("%", "%%"), ())}
        for generate, mark in (with_subquery, "looks up the results"), (with_union, "; then "), (with_values, "groups"):
            answered = taken = 0
            for _ in range(count):
                query = generate(rng)
                for port, ask in ports.items():
                    want = answer(ask, WITHOUT_SCAN[port] + query)
                    assert answer(ask, query) == want, (port, query[:600])
                    answered += want is not None
                taken += mark in str(answer(server.sql, "EXPLAIN " + query))
            assert answered > 1.6 * count and taken > count / 4, (generate.__name__, answered, taken)


def test_a_correlated_average_reads_its_table_once() -> None:
    with PostgresServer() as server:
        server.sql("CREATE TABLE offers (id INTEGER PRIMARY KEY, shop INTEGER, price INTEGER)")
        server.sql("INSERT INTO offers SELECT value, value % 2, value FROM generate_series(1, 4000)")
        query = "SELECT count(*) FROM offers o WHERE price > (SELECT avg(price) FROM offers WHERE shop = o.shop)"
        assert server.sql(query) == [[2000]]
        plan = str(server.sql("EXPLAIN " + query))
        assert "looks up the results of subquery 1" in plan and "CORRELATED" not in plan, plan
        slower = str(server.sql("EXPLAIN " + query.replace("shop = o.shop", "shop < o.shop")))
        assert "a subquery runs once for each row" in slower, slower
