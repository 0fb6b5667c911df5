"""A query gives the same rows on one thread and on eight, and as SQLite alone gives them."""
import json
import random

from support.harness import Server

KEYS = ("k", "t", "k % 3, t", "lower(t)", "id / 7", "doc->>'m'", "date_part('minute', ts)", "r > 0")
NUMBERS = ("r", "r * k", "r / (k + 1)", "id", "sqrt(abs(r))", "doc->>'x'")
AGGREGATES = ("sum({})", "avg({})", "total({})", "stddev({})", "median({})", "count(DISTINCT {})", "sum(DISTINCT {})",
              "corr({}, k)", "arg_max({}, k)", "last({})", "avg({}) FILTER (WHERE k < 9)", "sum(price * (1 - price))")
CONDITIONS = ("true", "k > 20", "t ILIKE 'a%'", "substr(t, 1, 1) IN ('a', 'B')", "_append_time > 0",
              "r < (SELECT avg(r) FROM s{hint}) OR k = 1", "t::integer IS NULL")


def event(number, chance):
    real = chance.choice((0.1, -1e17, 1e17, 1e-30, 3)) * chance.random()
    return json.dumps({"id": number, "k": chance.randrange(40), "t": chance.choice("aAbB") + str(chance.randrange(30)),
                       "r": real if number % 9 else None, "price": chance.randrange(10_000) / 100,
                       "ts": 1_772_323_200_000 + number * 100, "doc": {"m": chance.choice((1, "a", 2.5)), "x": real}})


def generated_query(chance):
    key, condition = chance.choice(KEYS), chance.choice(CONDITIONS)
    items = ", ".join(chance.choice(AGGREGATES).format(chance.choice(NUMBERS)) for _ in range(3))
    return chance.choice((f"SELECT {key}, {items} FROM s{{hint}} WHERE {condition} GROUP BY {key}",) * 3 + (
        f"SELECT {items} FROM s{{hint}} WHERE {condition}",
        f"SELECT DISTINCT {key} FROM s{{hint}} WHERE {condition}",
        f"SELECT id, r FROM s{{hint}} WHERE {condition} ORDER BY k DESC LIMIT 30",
        f"SELECT count(*), sum(x) FROM (SELECT avg(r) AS x FROM s{{hint}} WHERE {condition} GROUP BY {key})"))


def answers(server, queries, hint=""):
    """JSON has the shortest digits that read as the same REAL."""
    return [repr(server.sql(query.format(hint=hint))) for query in queries]


def test_query_threads_do_not_change_a_row_or_a_digit():
    chance = random.Random(1)
    queries = [generated_query(chance) for _ in range(24)]
    with Server(env={"WEIR_LIMITS_QUERY_THREADS": "1"}) as server:
        server.sql("CREATE STREAM s (id INTEGER, k INTEGER, t TEXT, r REAL, price DECIMAL(9, 2), ts TIMESTAMP, "
                   "doc JSON) PARTITIONS 16 BY id")
        assert server.post("s", "\n".join(event(number, chance) for number in range(2_100)))[0] == 200
        plain, alone = answers(server, queries, " NOT INDEXED"), answers(server, queries)
        server.stop()
        server.env["WEIR_LIMITS_QUERY_THREADS"] = "8"
        server.start()
        for query, *rows in zip(queries, plain, alone, answers(server, queries)):
            assert rows[0] == rows[1] == rows[2], query


def test_a_sum_beyond_64_bits_fails_with_advice_that_works():
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, n INTEGER)")
        assert server.post("s", "\n".join(json.dumps({"k": 1, "n": 2**62 + i}) for i in range(3)))[0] == 200
        for query in ("SELECT sum(n) FROM s", "SELECT k, sum(DISTINCT n) FROM s GROUP BY k",
                      "SELECT sum(n) OVER () FROM s"):
            status, _, body = server.request("POST", "/v1/sql", query)
            assert status == 400 and "Use sum(x::numeric)" in json.loads(body)["detail"], (query, body)
        assert server.sql("SELECT sum(n::numeric)::text, total(n) FROM s") == [[str(3 * 2**62 + 3), 3 * 2.0**62]]
