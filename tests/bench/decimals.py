#!/usr/bin/env python3
"""Compares the CPU time of sums over a DECIMAL column with that of the same sums over a REAL column, in column files.

usage: decimals.py WEIR [EVENTS]

Both columns read the same member of each event. The run fails if a plain sum over DECIMAL takes more than twice as
long, or if it is not exact. The sum of products has no target.
"""
import functools
import random
import sys
from decimal import Decimal
from typing import Any

from queries import best_of, cpu_of, harness, wait_until_idle

RATIO_MAX, RUNS, BATCH_EVENTS = 2.0, 7, 5000
STREAM = """CREATE STREAM sales (shop INTEGER, exact DECIMAL(12, 2) FROM '$.price', near REAL FROM '$.price',
  quantity INTEGER) PARTITIONS 4"""
# Each has its text, and whether the target applies.
QUESTIONS = {"sum": ("SELECT sum({}) FROM sales", True),
             "sum by shop": ("SELECT shop, sum({}) FROM sales GROUP BY shop", True),
             "sum of products": ("SELECT sum({} * quantity) FROM sales", False)}


def load(server: Any, count: int) -> Decimal:
    """Sends the events, and returns the sum of their prices."""
    chance, total_cents = random.Random(1), 0
    for sent in range(0, count, BATCH_EVENTS):
        prices = [int(chance.lognormvariate(8, 1)) for _ in range(min(BATCH_EVENTS, count - sent))]
        total_cents += sum(prices)
        body = "\n".join(f'{{"shop":{chance.randrange(50)},"price":{cents // 100}.{cents % 100:02},'
                         f'"quantity":{chance.randint(1, 5)}}}' for cents in prices)
        harness.wait_for(lambda: server.post("sales", body)[0] == 200, "the server accepts events", 120)
    return Decimal(total_cents) / 100


def cpu_seconds(server: Any, query: str) -> float:
    return best_of(RUNS, functools.partial(server.sql, query, timeout_ms=60_000), lambda: cpu_of(server.pid()))[1]


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = sys.argv[1]
    with harness.Server() as server:
        server.sql(STREAM)
        total = load(server, int(sys.argv[2]) if len(sys.argv) > 2 else 5_000_000)
        harness.wait_for(lambda: "column file" in str(server.sql("EXPLAIN SELECT sum(exact) FROM sales")),
                         "column files", 300)
        wait_until_idle(server)
        is_met = Decimal(server.sql("SELECT sum(exact)::text FROM sales")[0][0]) == total
        print(f"{'CPU ms':18}{'DECIMAL':>9}{'REAL':>9}{'ratio':>7}", "" if is_met else "the sum is not exact")
        for name, (query, has_target) in QUESTIONS.items():
            exact, near = (cpu_seconds(server, query.format(column)) for column in ("exact", "near"))
            print(f"{name:18}{exact * 1000:9.1f}{near * 1000:9.1f}{exact / near:7.2f}", flush=True)
            is_met = is_met and (not has_target or exact <= RATIO_MAX * near)
    print("the target is met" if is_met else "the target is missed")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
