#!/usr/bin/env python3
"""Compares the results and the CPU time of moving frames with those of DuckDB on one thread.

usage: frames.py WEIR [EVENTS]

The run fails if a result differs, or if a query takes more than 1.5 times as long.
"""
import functools
import importlib
import math
import random
import sys
import tempfile
import time
from typing import Any

from queries import best_of, cpu_of, harness, wait_until_idle

RATIO_MAX, RUNS, BATCH_EVENTS = 1.5, 3, 5000
COLUMNS = "shop INTEGER, ts TIMESTAMP, quantity INTEGER, weight DOUBLE, price DECIMAL(12, 2)"
BY_SHOP = "PARTITION BY shop ORDER BY ts"
CALLS = {"sum of INTEGERs": f"sum(quantity) OVER ({BY_SHOP} ROWS 99 PRECEDING)",
         "sum of REALs": f"sum(weight) OVER ({BY_SHOP} ROWS 99 PRECEDING)",
         "mean of REALs": f"avg(weight) OVER ({BY_SHOP} ROWS BETWEEN 3 PRECEDING AND 3 FOLLOWING)",
         "sum of DECIMALs": f"sum(price) OVER ({BY_SHOP} ROWS 99 PRECEDING)",
         "maximum": f"max(weight) OVER ({BY_SHOP} ROWS 99 PRECEDING)",
         "sum of an hour": f"sum(quantity) OVER ({BY_SHOP} RANGE INTERVAL '1 hour' PRECEDING)",
         "one partition": "max(quantity) OVER (ORDER BY ts ROWS 9 PRECEDING)"}


def load(server: Any, duck: Any, count: int) -> None:
    chance = random.Random(1)
    server.sql(f"CREATE STREAM sales ({COLUMNS}, EVENT TIME ts)")
    duck.execute(f"CREATE TABLE sales ({COLUMNS})")
    with tempfile.NamedTemporaryFile("w", suffix=".json") as copy:
        for first in range(0, count, BATCH_EVENTS):
            body = "".join(f'{{"shop":{chance.randrange(1000)},"ts":{1_767_225_600_000 + 100 * i},'
                           f'"quantity":{chance.randrange(1000)},"weight":{chance.random() * 100:.3f},'
                           f'"price":{chance.randrange(10**5) / 100}}}\n'
                           for i in range(first, min(first + BATCH_EVENTS, count)))
            harness.wait_for(lambda: server.post("sales", body)[0] == 200, "the server accepts events", 120)
            copy.write(body)
        copy.flush()
        duck.execute(f"INSERT INTO sales SELECT shop, epoch_ms(ts), quantity, weight, price FROM '{copy.name}'")
    wait_until_idle(server)


def measure(server: Any, duck: Any) -> bool:
    is_met = True
    print(f"{'CPU ms':18}{'ours':>8}{'DuckDB':>8}{'ratio':>7}")
    for name, call in CALLS.items():
        query = f"SELECT sum(x) FROM (SELECT {call} AS x FROM sales)"
        rows, ours, _ = best_of(RUNS, functools.partial(server.sql, query), lambda: cpu_of(server.pid()))
        wanted, theirs, _ = best_of(RUNS, lambda: duck.execute(query).fetchall(), time.process_time)
        is_equal = math.isclose(float(rows[0][0]), float(wanted[0][0]))
        print(f"{name:18}{ours * 1000:8.0f}{theirs * 1000:8.0f}{ours / theirs:7.2f}", "" if is_equal else "differs")
        is_met = is_met and is_equal and ours <= RATIO_MAX * theirs
    return is_met


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = sys.argv[1]
    duck = importlib.import_module("duckdb").connect(config={"threads": 1})
    with harness.Server() as server:
        load(server, duck, int(sys.argv[2]) if len(sys.argv) > 2 else 2_000_000)
        is_met = measure(server, duck)
    print("the target is met" if is_met else "the target is missed")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
