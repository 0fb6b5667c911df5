#!/usr/bin/env python3
"""COPY FROM STDIN beside the same CSV over HTTP, and the server's memory during one long COPY.

usage: postgres_copy.py rate|memory path/to/weir [MEGABYTES]

rate sends 400 MB each way on one connection, and exits with 1 if COPY has less than half the rate of HTTP. memory sends
10,000 MB, and exits with 1 if the server exceeds its default of 512 MiB. It needs Debian's python3-psycopg.
"""
import os
import select
import statistics
import sys
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.postgres import PostgresServer, connect  # noqa: E402

ROWS, RUNS, MEMORY_MAX = 25_000, 3, 512 << 20
STREAM = ("CREATE STREAM hits (id TEXT, seen_at TIMESTAMP, path TEXT, agent TEXT, status INTEGER, bytes INTEGER, "
          "seconds REAL) RETAIN 1d MAX 1GB")
HEADER = b"id,seen_at,path,agent,status,bytes,seconds\n"
BODY = "".join(f'{i:032x},2023-11-14T22:13:20.000Z,/products/{i % 997}/reviews,"Mozilla/5.0 (X11, Linux)",'
               f"{(200, 200, 304, 404)[i % 4]},{i * 37},{i / 1000}\n" for i in range(ROWS)).encode()


def by_copy(server: PostgresServer, bodies: int) -> None:
    with connect(server.postgres) as session, session.cursor() as cursor:
        with cursor.copy("COPY hits FROM STDIN CSV") as stream:
            for _ in range(bodies):
                stream.write(BODY)
                while session.pgconn.flush():  # libpq would otherwise keep all that the server has not read yet
                    select.select([], [session.fileno()], [])
        assert cursor.rowcount == bodies * ROWS


def by_http(server: PostgresServer, bodies: int) -> None:
    for _ in range(bodies):
        assert server.post("hits", HEADER + BODY, "text/csv")[0] == 200


def measure(send: Callable[[PostgresServer, int], None], bodies: int) -> tuple[float, int]:
    """Returns the rows per second, and the server's peak memory in bytes."""
    with PostgresServer() as server:
        server.sql(STREAM)
        began = time.monotonic()
        send(server, bodies)
        seconds = time.monotonic() - began
        harness.wait_for(lambda: harness.counters(server, "hits")["stored"] == bodies * ROWS, "all rows", 600)
        return bodies * ROWS / seconds, harness.peak_memory(server.pid())


def main() -> int:
    if len(sys.argv) < 3 or sys.argv[1] not in ("rate", "memory"):
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[2])
    megabytes = int(sys.argv[3]) if len(sys.argv) > 3 else 400 if sys.argv[1] == "rate" else 10_000
    bodies = max(megabytes * 1_000_000 // len(BODY), 1)
    if sys.argv[1] == "memory":
        rate, peak = measure(by_copy, bodies)
        print(f"COPY of {megabytes:,} MB: {rate:,.0f} rows/s, peak memory {peak >> 20} MiB")
        return 0 if peak <= MEMORY_MAX else 1
    runs = [(measure(by_http, bodies)[0], measure(by_copy, bodies)[0]) for _ in range(RUNS)]
    http_rate, copy_rate = map(statistics.median, zip(*runs))
    print(f"CSV over HTTP {http_rate:,.0f} rows/s, COPY {copy_rate:,.0f} rows/s, ratio {copy_rate / http_rate:.2f}")
    return 0 if copy_rate >= http_rate / 2 else 1


if __name__ == "__main__":
    sys.exit(main())
