"""Moving frames of window functions. PostgreSQL is the oracle, because SQLite gets FILTER wrong with min and max."""
import json
import math
import random

from support.databases import Postgres
from support.harness import Server

COLUMNS = "id INTEGER, k INTEGER, n INTEGER, r DOUBLE PRECISION, d DECIMAL(12, 2), t TEXT, ts TIMESTAMP"
QUARTERS = "CAST(n AS DOUBLE PRECISION) / 4"  # exact, because PostgreSQL rounds the edges of a RANGE in another way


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
    unit, key = chance.choice(["ROWS", "RANGE", "GROUPS"]), chance.choice(["n", QUARTERS, "ts", "id"])
    function = chance.choice(["sum", "avg", "min", "max", "count", "first_value", "last_value"])
    picks = function.endswith("_value")
    if picks and unit != "ROWS":
        key = "id"  # ties have no order

    def bound(side):
        distance = chance.choice([0, 1, 2, 7, 30])
        if unit == "RANGE" and key in ("ts", QUARTERS):
            distance = f"INTERVAL '{distance} minutes'" if key == "ts" else distance / 4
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


def test_frames_do_not_depend_on_the_size_of_a_stream():
    chance = random.Random(1)
    events = [{"id": i, "k": i % 30, "r": chance.randrange(-30, 30) / 10,
               "ns": 2**60 + chance.randrange(9) * 10**9 + chance.randrange(3)} for i in range(2100)]
    frames = [f"ORDER BY {key} {order} RANGE BETWEEN {distance} {start} AND {distance} {end}"
              for key, distance in (("r", "0.3"), ("ns", "1e9")) for order in ("ASC", "DESC")
              for start, end in (("PRECEDING", "PRECEDING"), ("PRECEDING", "FOLLOWING"), ("FOLLOWING", "FOLLOWING"))]
    frames += [f"ORDER BY ns {order} RANGE BETWEEN 0.5 PRECEDING AND 0.5 FOLLOWING" for order in ("ASC", "DESC")]
    statement = f"SELECT {', '.join(f'sum(id) OVER ({frame})' for frame in frames)} FROM {{}} WHERE k = 0 ORDER BY id"
    with Server() as server:
        for stream, part in (("large", events), ("small", events[::30])):
            server.sql(f"CREATE STREAM {stream} (id INTEGER, k INTEGER, r REAL, ns INTEGER)")
            server.post(stream, "\n".join(map(json.dumps, part)))
            plan = str(server.sql("EXPLAIN " + statement.format(stream)))
            assert ("computes window functions" in plan) == (stream == "large")
        assert server.sql(statement.format("large")) == server.sql(statement.format("small"))


def test_frames_measure_the_key_of_a_named_window():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, ts TIMESTAMP, fine TIMESTAMP(6), day DATE, d DECIMAL(9, 2))")
        for i in (1, 2, 4):
            time = f"'2026-01-01T00:0{i}:00Z'"
            server.sql(f"INSERT INTO s VALUES ({i}, {time}, {time}, '2026-01-0{i}', {i})")
        minute = "INTERVAL '1 minute'"
        for key, distance in (("ts", minute), ("fine", minute), ("day", "INTERVAL '1 day'"), ("d", "1")):
            frame, named = f"RANGE {distance} PRECEDING", f"FROM s WINDOW w AS (ORDER BY {key})"
            for statement in (f"SELECT sum(id) OVER (w {frame}) {named} ORDER BY id",
                              f"SELECT sum(id) OVER (v {frame}) {named}, v AS (w) ORDER BY id",
                              f"SELECT sum(id) OVER v {named}, v AS (w {frame}) ORDER BY id"):
                assert server.sql(statement) == [[1], [3], [4]], statement
            assert server.sql(f"SELECT id {named} ORDER BY count(*) OVER (w {frame}), id") == [[1], [4], [2]], key


def test_frames_a_moving_sum_does_not_drift():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, r REAL)")
        server.post("s", "\n".join(json.dumps({"id": i, "r": 1e30 if i % 100 == 0 else 0.1}) for i in range(2500)))
        assert server.sql("SELECT DISTINCT total FROM (SELECT sum(r) OVER (ORDER BY id ROWS 9 PRECEDING) AS total "
                          "FROM s) ORDER BY 1") == [[1], [1e30]]
