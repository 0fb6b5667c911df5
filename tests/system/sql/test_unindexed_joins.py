"""Joins for which SQLite would make no index use a hash table, and keep their rows, errors and warnings."""
import itertools
import json
from typing import Any

from support.harness import Server, doubts_of

ROWS = 200
COLUMNS = "id INTEGER{}, k INTEGER, code TEXT, price DECIMAL(6, 2), at TIMESTAMP"
GROUPS = "(SELECT k, max(code) AS code, count(*) AS n FROM {} GROUP BY 1)"
RANKS = "(SELECT k, max(code) AS code, rank() OVER (ORDER BY count(*), k) AS n FROM {} GROUP BY 1)"
LATEST = "(SELECT DISTINCT ON (k) k, code, count(*) AS n FROM {} GROUP BY k, code ORDER BY k, code)"
COMPUTED = "(SELECT k + 0 AS k, max(code) AS code, count(*) AS n FROM {} GROUP BY 1)"
TABLE = "users"
JOINS = [
    (RANKS, "JOIN", RANKS, "ON a.k = b.k"),
    (RANKS, "LEFT JOIN", RANKS, "USING (k)"),
    (GROUPS, "JOIN", LATEST, "ON a.k = b.k AND a.n > b.n"),
    (LATEST, "CROSS JOIN", GROUPS, "WHERE a.n > 0 AND (a.k = b.k)"),
    (GROUPS, "LEFT JOIN", COMPUTED, "ON a.k = b.k"),
    (GROUPS, "JOIN", GROUPS, "ON a.code::numeric = b.k"),
    (GROUPS, "LEFT JOIN", GROUPS, "ON b.n > 1 AND upper(a.code) = upper(b.code)"),
    (GROUPS, "JOIN", TABLE, "ON a.code::numeric = b.id"),
    (GROUPS, "LEFT JOIN", TABLE, "ON a.k = b.code::int AND b.price > 2"),
    (TABLE, "FULL JOIN", TABLE, "ON a.k = b.id AND b.price > 2"),
    (GROUPS, "RIGHT JOIN", TABLE, "USING (k)"),
    (TABLE, "JOIN", TABLE, "ON a.price * 2 = b.code::numeric WHERE a.id < 50"),
]


def load(server: Any) -> None:
    server.sql(f"CREATE STREAM events ({COLUMNS.format('')}) PARTITIONS 1")
    server.sql(f"CREATE TABLE users ({COLUMNS.format(' PRIMARY KEY')})")
    for name, count in (("events", 2_100), ("users", ROWS)):
        rows = ({"id": i, "k": i % 60 if i % 11 else None, "code": f"{i % 70:0{i % 3}}" if i % 13 else None,
                 "price": i % 40 / 2, "at": "2026-03-01T00:00:00Z"} for i in range(count))
        assert server.post(name, "\n".join(map(json.dumps, rows)))[0] == 200


def is_hashed(server: Any, query: str) -> bool:
    return "SCAN b BY AN INDEX MADE FOR THE QUERY" in str(server.sql("EXPLAIN " + query))


def outcome(server: Any, query: str) -> Any:
    answer = json.loads(server.sql_answer(query)[2])
    return answer.get("columns"), sorted(answer.get("rows", []), key=repr), answer.get("detail"), doubts_of(answer)


def test_unindexed_joins_use_a_hash_table() -> None:
    with Server() as server:
        load(server)
        for (left, join, right, condition), source in itertools.product(JOINS, ("events", "users")):
            query = f"SELECT * FROM {left.format(source)} a {join} {right.format(source)} b {condition}"
            plain = f"WITH unread AS (SELECT 1 FROM users NOT INDEXED) {query}"
            found = outcome(server, query)
            assert found[1] and found == outcome(server, plain), query
            assert is_hashed(server, query) and not is_hashed(server, plain), query


def test_unindexed_joins_move_no_key_that_can_fail_or_is_guarded() -> None:
    with Server() as server:
        load(server)
        server.sql("INSERT INTO users (id, k, code) VALUES (1000, 99, 'oops')")
        groups = GROUPS.format("users")
        for condition, hashed, warns in [
                ("JOIN users b ON a.code::numeric = b.id", True, True),
                ("JOIN users b ON a.k < 99 AND a.code::numeric = b.id", True, False),
                ("JOIN users b ON b.id < 1000 AND a.k + 0 = b.code::numeric", True, False),
                ("LEFT JOIN users b ON a.k < 99 AND a.code::numeric = b.id", False, False),
                ("JOIN users b ON a.k < 0 AND json(a.code) = json(b.code)", False, False)]:
            query = f"SELECT count(*) FROM {groups} a {condition}"
            _, rows, error, doubts = outcome(server, query)
            assert (len(rows), error) == (1, None), query
            assert (is_hashed(server, query), "oops" in str(doubts)) == (hashed, warns), query


def test_unindexed_joins_compute_no_column_that_is_not_read() -> None:
    with Server() as server:
        load(server)
        server.sql("CREATE VIEW typed AS SELECT code::int AS n, ('x' || code)::numeric AS bad FROM users")
        query = "SELECT count(*) > 0 FROM typed a JOIN typed b ON a.n = b.n"
        assert is_hashed(server, query) and outcome(server, query)[1:] == ([[1]], None, [])
