#!/usr/bin/env python3
"""How far a view over another stream lags while a large table gains and loses a column, loses a row, and is dropped.

Each statement is followed until its background work has ended. The server's data is in the current folder.
Exit code 1: the view lagged by more than a second.
"""
import argparse
import concurrent.futures
import os
import sys
import tempfile
import time

from upserts import written_bytes

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402

BATCH, LAG_SECONDS_MAX, QUIET_SECONDS = 5000, 1, 3
STATEMENTS = ["ALTER TABLE t ADD COLUMN tier TEXT DEFAULT 'gold'", "ALTER TABLE t DROP COLUMN mail",
              "DELETE FROM t WHERE id = 7", "DROP TABLE t"]


def load(server: harness.Server, rows: int) -> None:
    server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT, note TEXT)")
    for first in range(0, rows, BATCH):
        body = "\n".join(f'{{"id":{k},"mail":"user{k}@example.com","note":"{k:060}"}}'
                         for k in range(first, min(first + BATCH, rows)))
        while (status := server.post("t", body)[0]) == 503:
            time.sleep(0.01)
        assert status == 200, status
    harness.wait_for(lambda: server.sql("SELECT rows FROM sys.views WHERE name = 't'") == [[rows]], "the rows", 600)


def lag_seconds(server: harness.Server) -> float:
    began, number = time.monotonic(), time.monotonic_ns() // 1000
    assert server.post("other", f'{{"n":{number}}}')[0] == 200
    harness.wait_for(lambda: server.sql("SELECT n FROM latest") == [[number]], "the view", 600)
    return time.monotonic() - began


def measure(server: harness.Server, statement: str) -> float:
    began = busy = time.monotonic()
    written, slices, lag = written_bytes(server.pid()), 0.0, 0.0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        answer = pool.submit(server.sql, statement, timeout_ms=60_000)
        while time.monotonic() - busy < QUIET_SECONDS:
            lag = max(lag, lag_seconds(server))
            before, slices = slices, server.metric("weir_table_slices_total")
            if slices != before or not answer.done():
                busy = time.monotonic()
            time.sleep(0.05)
        answer.result()
    print(f"{statement:52}{lag:8.2f}{busy - began:10.1f}{(written_bytes(server.pid()) - written) / 1e6:12.0f}",
          flush=True)
    return lag


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--rows", type=int, default=3_000_000)
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    with tempfile.TemporaryDirectory(dir=".") as folder, harness.Server(os.path.abspath(folder)) as server:
        server.sql("CREATE STREAM other (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW latest AS SELECT max(n) AS n FROM other")
        load(server, options.rows)
        print(f"{'':52}{'lag, s':>8}{'work, s':>10}{'written, MB':>12}")
        return 0 if max(measure(server, statement) for statement in STATEMENTS) <= LAG_SECONDS_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
