#!/usr/bin/env python3
"""Views that join invoices to ten years of daily rates: ten times the invoices take at most 15 times the CPU time.

Usage: invoices.py WEIR [INVOICES], where INVOICES is the larger number.
"""
import datetime
import json
import os
import random
import sys
import tempfile
from typing import Any

import queries

GROWTH_MAX = 15
DAYS = 3653
JOINS = {
    "range": "JOIN rates r ON r.currency = i.currency AND i.day >= r.valid_from AND i.day < r.valid_to",
    "ASOF": "ASOF JOIN rates r ON r.currency = i.currency AND r.valid_from <= i.day",
}


def send(server: Any, path: str, table: str, rows: list[dict[str, Any]]) -> None:
    with open(path, "w") as out:
        out.writelines(json.dumps(row) + "\n" for row in rows)
    queries.send(server, table, path, len(rows))


def cpu_seconds(join: str, count: int) -> float:
    """Returns the server's CPU time from the first invoice until the view has all."""
    chance = random.Random(count)
    dates = [str(datetime.date(2015, 1, 1) + datetime.timedelta(number)) for number in range(DAYS + 1)]
    days = [chance.randrange(DAYS) for _ in range(count)]
    with tempfile.TemporaryDirectory(prefix="weir-invoices-") as folder, queries.harness.Server(folder) as server:
        path = os.path.join(folder, "rows")
        server.sql("CREATE TABLE invoices (id INTEGER PRIMARY KEY, currency TEXT, day DATE, amount INTEGER)")
        server.sql("CREATE TABLE rates (currency TEXT, valid_from DATE, valid_to DATE, rate INTEGER, "
                   "PRIMARY KEY (currency, valid_from))")
        server.sql("CREATE MATERIALIZED VIEW revenue AS SELECT count(*) AS invoices, sum(amount * rate) AS total "
                   "FROM invoices i " + join)
        send(server, path, "rates", [{"currency": "EUR", "valid_from": dates[day], "valid_to": dates[day + 1],
                                      "rate": day} for day in range(DAYS)])
        before = queries.cpu_of(server.pid())
        send(server, path, "invoices", [{"id": i, "currency": "EUR", "day": dates[day], "amount": 2}
                                        for i, day in enumerate(days)])
        queries.harness.wait_for(lambda: server.sql("SELECT * FROM revenue") == [[count, 2 * sum(days)]],
                                 "the view has all invoices", 600)
        return queries.cpu_of(server.pid()) - before


def main() -> int:
    queries.harness.WEIR = os.path.abspath(sys.argv[1])
    count = int(sys.argv[2]) if len(sys.argv) > 2 else 1_000_000
    worst = 0.0
    print(f"{'CPU ms for invoices':22}{count // 10:9}{count:9}{'ratio':>7}")
    for name, join in JOINS.items():
        few, many = cpu_seconds(join, count // 10), cpu_seconds(join, count)
        print(f"{name:22}{few * 1000:9.0f}{many * 1000:9.0f}{many / few:7.1f}", flush=True)
        worst = max(worst, many / few)
    return int(worst > GROWTH_MAX)


if __name__ == "__main__":
    sys.exit(main())
