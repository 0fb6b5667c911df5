"""Moving frames of window functions. PostgreSQL is the oracle, because SQLite gets FILTER wrong with min and max."""
import json
import math
import random

from support.databases import Postgres
from support.harness import Server

COLUMNS = "id INTEGER, k INTEGER, n INTEGER, r DOUBLE PRECISION, d DECIMAL(12, 2), t TEXT, ts TIMESTAMP"


def fill(server, postgres, chance, count):
    def maybe(value):
        return None if chance.random() < 0.15 else value

    events = [{"id": i, "k": maybe(chance.randrange(40)), "n": maybe(chance.randrange(-20, 20)),
               "r": maybe(chance.randrange(-50, 50) / 10), "d": maybe(chance.randrange(-999, 99999) / 100),
               "t": maybe(chance.choice("abcdefg") * chance.randrange(3)),
               "ts": maybe(f"2026-01-01T00:{chance.randrange(60):02}:00Z")} for i in range(count)]
    server.sql(f"CREATE STREAM s ({COLUMNS})")
    postgres.rows(f"CREATE TABLE s ({COLUMNS})")
    for first in range(0, count, 500):
        part = events[first:first + 500]
        assert server.post("s", "\n".join(map(json.dumps, part)))[1]["accepted"] == len(part)
        postgres.rows(f"INSERT INTO s SELECT * FROM json_populate_recordset(NULL::s, '{json.dumps(part)}')")


def generated_call(chance):
    unit, key = chance.choice(["ROWS", "RANGE", "GROUPS"]), chance.choice(["n", "r", "ts", "id"])
    function = chance.choice(["sum", "avg", "min", "max", "count", "first_value", "last_value"])
    picks = function.endswith("_value")
    if picks and unit != "ROWS":
        key = "id"  # ties have no order

    def bound(side):
        distance = chance.choice([0, 1, 2, 7, 30])
        if unit == "RANGE" and key in ("ts", "r"):
            distance = f"INTERVAL '{distance} minutes'" if key == "ts" else distance / 10
        return f"{distance} {side}"

    bounds = ["UNBOUNDED PRECEDING", bound("PRECEDING"), "CURRENT ROW", bound("FOLLOWING")]
    first = chance.randrange(4)
    ends = [bound("PRECEDING"), "CURRENT ROW", bound("FOLLOWING"), "UNBOUNDED FOLLOWING"][max(first - 1, 0):]
    value = chance.choice(["n", "r", "d"] + ([] if function in ("sum", "avg") else ["t"]))
    condition = "" if picks else chance.choice(["", " FILTER (WHERE n > 5)", " FILTER (WHERE t <> 'a')"])
    order = f"{key} {chance.choice(['ASC', 'DESC'])} NULLS {chance.choice(['FIRST', 'LAST'])}"
    return (f"{function}({value}){condition} OVER (PARTITION BY k ORDER BY {order}{', id' if unit == 'ROWS' else ''} "
            f"{unit} BETWEEN {bounds[first]} AND {chance.choice(ends)})")


def compare(server, postgres, calls, count):
    statement = f"SELECT id, {', '.join(f'{call} AS c{i}' for i, call in enumerate(calls))} FROM s ORDER BY id"
    assert "computes window functions" in str(server.sql("EXPLAIN " + statement)), statement
    theirs = [list(json.loads(row).values()) for row in postgres.rows(f"SELECT to_json(q) FROM ({statement}) q")]
    for ours, wanted in zip(server.sql(statement, max_rows=count), theirs, strict=True):
        for call, a, b in zip(calls, ours[1:], wanted[1:]):
            is_near = isinstance(b, (int, float)) and a is not None and math.isclose(a, b, rel_tol=1e-12, abs_tol=1e-11)
            assert a == b or is_near, (call, ours[0], a, b)


def test_frames_equal_those_of_postgres():
    chance, count = random.Random(1), 2500
    with Postgres() as postgres, Server() as server:
        fill(server, postgres, chance, count)
        for _ in range(10):
            compare(server, postgres, [generated_call(chance) for _ in range(4)], count)


def test_frames_a_moving_sum_does_not_drift():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, r REAL)")
        server.post("s", "\n".join(json.dumps({"id": i, "r": 1e30 if i % 100 == 0 else 0.1}) for i in range(2500)))
        assert server.sql("SELECT DISTINCT total FROM (SELECT sum(r) OVER (ORDER BY id ROWS 9 PRECEDING) AS total "
                          "FROM s) ORDER BY 1") == [[1], [1e30]]
