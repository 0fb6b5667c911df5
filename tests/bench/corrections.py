#!/usr/bin/env python3
"""What it costs to correct one day of a long stream, beside building that day's windows and building all of them.

usage: corrections.py path/to/weir [EVENTS]

The default is 20 million events, over 40 days. Exit code 1: a total is wrong.
"""
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.harness import Server, wait_for  # noqa: E402

DAYS, DAY_MS, START_MS, BATCH = 40, 86_400_000, 20_000 * 86_400_000, 10_000
STREAM = "CREATE STREAM {} (account INTEGER, units INTEGER, note TEXT, ts TIMESTAMP, EVENT TIME ts)"
HOURS = ("CREATE MATERIALIZED VIEW {0}_hours AS SELECT window_start, account, sum(units) AS units "
         "FROM TUMBLE({0}, 1h) GROUP BY window_start, account")


def load(server: Server, stream: str, numbers: range, count: int) -> None:
    server.sql(STREAM.format(stream))
    for first in numbers[::BATCH]:
        body = "\n".join(f'{{"account":{n % 100},"units":1,"note":"request '
                         f'{n}","ts":{START_MS + n * DAYS * DAY_MS // count}}}'
                         for n in range(first, min(first + BATCH, numbers.stop)))
        wait_for(lambda body=body: server.post(stream, body)[0] == 200, "the events are accepted")
    wait_for(lambda: server.sql(f"SELECT count(*) FROM {stream}") == [[len(numbers)]], "the events", 3600)


def seconds_of(server: Server, statement: str) -> float:
    began = time.monotonic()
    server.sql(statement, timeout_ms=600_000)
    wait_for(lambda: not server.sql("SELECT 1 FROM sys.views WHERE state <> 'live'"), "the build", 3600,
             backs_off=False)
    return time.monotonic() - began


def main(count: int) -> int:
    day = range(count // 2, count // 2 + count // DAYS)
    with Server() as server:
        load(server, "usage", range(count), count)
        load(server, "one_day", day, count)
        for stream, what in ("one_day", "one day"), ("usage", "all days"):
            print(f"building {what}: {seconds_of(server, HOURS.format(stream)):.2f} s")
        delete = f"DELETE FROM usage WHERE _offset BETWEEN {day.start} AND {day.stop - 1} AND account = "
        print(f"DELETE ... REBUILD of an account's day: {seconds_of(server, delete + '7 REBUILD'):.2f} s")
        is_right = server.sql("SELECT sum(units) FROM usage_hours") == server.sql("SELECT count(*) FROM usage")
        print(f"the same with KEEP RESULTS: {seconds_of(server, delete + '8 KEEP RESULTS'):.2f} s")
    return int(not is_right)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(main(int(sys.argv[2]) if len(sys.argv) > 2 else 20_000_000))
