#!/usr/bin/env python3
"""ASOF, FULL and RIGHT JOIN of ten times the rows take at most 15 times the CPU time.

Usage: joins.py WEIR [ROWS], where ROWS is the size of the smaller streams.
"""
import json
import os
import random
import sys
import tempfile
from typing import Any

import queries

GROWTH_MAX = 15
JOINS = {
    "ASOF, 10 keys": "{o} o ASOF JOIN {p} p ON p.sku = o.sku AND p.ts <= o.ts",
    "ASOF, no key": "{o} o ASOF LEFT JOIN {p} p ON p.ts >= o.ts",
    "FULL, a stream": "{o} o FULL JOIN {p} p ON p.id = o.id",
    "FULL, a subquery": "{o} o FULL JOIN (SELECT id, sum(n) AS n FROM {p} GROUP BY id) p ON p.id = o.id",
    "RIGHT, an expression": "{o} o RIGHT JOIN (SELECT id + 1 AS id, n FROM {p}) p ON p.id - 1 = o.id",
}


def load(server: Any, path: str, stream: str, rows: int) -> None:
    chance = random.Random(stream)
    server.sql(f"CREATE STREAM {stream} (id INTEGER, sku TEXT, ts TIMESTAMP, n INTEGER) PARTITIONS 1")
    with open(path, "w") as out:
        for _ in range(rows):
            print(json.dumps({"id": chance.randrange(rows), "sku": f"sku-{chance.randrange(10)}", "n": 1,
                              "ts": queries.START_MS + chance.randrange(queries.DAY_MS)}), file=out)
    queries.send(server, stream, path, rows)


def cpu_seconds(server: Any, join: str, rows: int) -> float:
    text = "SELECT count(*), sum(o.n + p.n) FROM " + join.format(o=f"orders_{rows}", p=f"prices_{rows}")
    return queries.best_of(3, lambda: server.sql(text, timeout_ms=60_000), lambda: queries.cpu_of(server.pid()))[1]


def main() -> int:
    queries.harness.WEIR = os.path.abspath(sys.argv[1])
    rows = int(sys.argv[2]) if len(sys.argv) > 2 else 20_000
    worst = 0.0
    with tempfile.TemporaryDirectory(prefix="weir-joins-") as folder, queries.harness.Server(folder) as server:
        for size in (rows, rows * 10):
            for name in ("orders", "prices"):
                load(server, os.path.join(folder, "rows"), f"{name}_{size}", size)
        queries.wait_until_idle(server)
        print(f"{'CPU ms for rows':22}{rows:9}{rows * 10:9}{'ratio':>7}")
        for name, join in JOINS.items():
            few, many = cpu_seconds(server, join, rows), cpu_seconds(server, join, rows * 10)
            print(f"{name:22}{few * 1000:9.0f}{many * 1000:9.0f}{many / few:7.1f}", flush=True)
            worst = max(worst, many / few)
    return int(worst > GROWTH_MAX)


if __name__ == "__main__":
    sys.exit(main())
