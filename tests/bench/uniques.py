#!/usr/bin/env python3
"""Measures what hll() costs for an event, and asks for the unique visitors of a month beside DuckDB.

usage: uniques.py WEIR [EVENTS]

The events are the visits of 30 days to five pages, by a tenth as many users as there are events. The cost of hll() is
the CPU time of building an hourly view with it, less that of one with count(*). DuckDB has the raw events in memory,
and one thread. The run fails if a count from sketches is more than three standard errors from the exact one.
"""
import functools
import importlib
import os
import random
import sys
import tempfile
import time
from typing import Any

from queries import best_of, cpu_of, harness, wait_until_idle

ERROR_MAX, RUNS, BATCH_EVENTS = 3 * 0.0081, 3, 5000
START_MS, MONTH_MS = 1_711_929_600_000, 30 * 86_400_000
AGGREGATES = {"counts": "count(*)", "sketches": "hll(user_id)"}
DAYS = """CREATE MATERIALIZED VIEW days AS SELECT bucket(window_start, '1d') AS day, page, hll_merge(n) AS n
  FROM sketches GROUP BY 1, 2 KEEP FOREVER"""
QUESTIONS = {"exact, over events": "SELECT count(DISTINCT user_id) FROM clicks",
             "hll, over events": "SELECT hll_count(hll(user_id)) FROM clicks",
             "merged hours": "SELECT hll_count(hll_merge(n)) FROM sketches",
             "merged days": "SELECT hll_count(hll_merge(n)) FROM days"}


def load(server: Any, count: int, copy: Any) -> None:
    chance = random.Random(1)
    for sent in range(0, count, BATCH_EVENTS):
        body = "".join(f'{{"user_id":"user-{chance.randrange(count // 10)}","page":"/{chance.randrange(5)}",'
                       f'"ts":{START_MS + i * MONTH_MS // count}}}\n'
                       for i in range(sent, min(count, sent + BATCH_EVENTS)))
        copy.write(body)
        harness.wait_for(lambda lines=body: server.post("clicks", lines)[0] == 200, "the server accepts events", 120)
    copy.flush()


def build_seconds(server: Any, name: str) -> float:
    before = cpu_of(server.pid())
    server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT window_start, page, {AGGREGATES[name]} AS n "
               "FROM TUMBLE(clicks, 1h) GROUP BY 1, 2")
    harness.wait_live(server, name)
    return cpu_of(server.pid()) - before


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    count = int(sys.argv[2]) if len(sys.argv) > 2 else 5_000_000
    duck = importlib.import_module("duckdb").connect(config={"threads": 1})
    with harness.Server() as server, tempfile.NamedTemporaryFile("w", suffix=".ndjson") as copy:
        server.sql("CREATE STREAM clicks (user_id TEXT, page TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        load(server, count, copy)
        duck.execute("CREATE TABLE clicks AS SELECT * FROM read_json(?)", [copy.name])
        harness.wait_for(lambda: "column file" in str(server.sql("EXPLAIN " + QUESTIONS["hll, over events"])),
                         "column files", 300)
        wait_until_idle(server)
        costs = {name: build_seconds(server, name) * 1e9 / count for name in AGGREGATES}
        for name, cost in costs.items():
            print(f"a view with {AGGREGATES[name]:24}{cost:7.0f} ns for an event, {cost - costs['counts']:+.0f}",
                  flush=True)
        server.sql(DAYS)
        harness.wait_live(server, "days")
        wait_until_idle(server)
        results = {name: best_of(RUNS, functools.partial(server.sql, query, timeout_ms=60_000),
                                 lambda: cpu_of(server.pid())) for name, query in QUESTIONS.items()}
    results["DuckDB, approximate"] = best_of(
        RUNS, lambda: duck.execute("SELECT approx_count_distinct(user_id) FROM clicks").fetchall(), time.process_time)
    errors = {name: rows[0][0] / results["exact, over events"][0][0][0] - 1 for name, (rows, _, _) in results.items()}
    print(f"{'':22}{'users':>9}{'error %':>9}{'CPU ms':>9}")
    for name, (rows, cpu, _) in results.items():
        print(f"{name:22}{rows[0][0]:9}{errors[name] * 100:9.2f}{cpu * 1000:9.1f}")
    return 0 if all(abs(errors[name]) <= ERROR_MAX for name in QUESTIONS) else 1


if __name__ == "__main__":
    sys.exit(main())
