#!/usr/bin/env python3
"""A mirror of a PostgreSQL table: how fast the first copy is, and how soon a commit is in a view.

usage: mirror.py path/to/weir [ROWS [SECONDS]]      default 500,000 rows, and 10 seconds of commits

It needs PostgreSQL and psycopg. Exit code 1: a target is missed.
"""
import os
import statistics
import sys
import threading
import time

import psycopg

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
import harness  # noqa: E402
from harness import Server, wait_for, wait_live  # noqa: E402
from targets import settings  # noqa: E402
from test_mirrors import LogicalPostgres  # noqa: E402

COLUMNS = "(id bigint PRIMARY KEY, name text, path text, amount float8, ts timestamptz)"
COMMITS_A_SECOND = 200


def seconds_of(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def first_copy(server, postgres, rows):
    """Its rate over that of \\copy, which also has to fill a table with a key."""
    def mirror():
        server.sql("CREATE SOURCE a FROM pg('a') INTO a")
        wait_for(lambda: time.sleep(0.05) or server.sql("SELECT state FROM sys.sources") == [["running"]], "it", 600)
        assert server.sql(f"SELECT id FROM a WHERE id = {rows}") == [[rows]]
    postgres.rows(f"CREATE TABLE a {COLUMNS}; CREATE TABLE b {COLUMNS}; INSERT INTO a SELECT n, 'customer-' || n, "
                  f"'/shop/item/' || n % 5000, n % 997 / 4.0, to_timestamp(1.7e9 + n) "
                  f"FROM generate_series(1, {rows}) n")
    out = seconds_of(lambda: postgres.rows(f"\\copy a TO '{postgres.folder}/rows'"))
    into = seconds_of(lambda: postgres.rows(f"\\copy b FROM '{postgres.folder}/rows'"))
    ours = seconds_of(mirror)
    assert server.sql("SELECT count(*) FROM a") == [[rows]]
    server.sql("DROP SOURCE a")
    print(f"first copy: {rows / ours:,.0f} rows/s; \\copy into a table: {rows / into:,.0f} rows/s, ratio "
          f"{into / ours:.2f}; \\copy to a file: {rows / out:,.0f} rows/s, ratio {out / ours:.2f}")
    return into / ours


def delay(server, database, seconds):
    """From sending a commit to seeing its row counted."""
    database.execute(f"CREATE TABLE live {COLUMNS}")
    server.sql("CREATE SOURCE live FROM pg('live') INTO live")
    server.sql("CREATE MATERIALIZED VIEW paths AS SELECT path, count(*) AS n FROM live GROUP BY path")
    wait_live(server, "paths")
    wait_for(lambda: server.sql("SELECT state FROM sys.sources") == [["running"]], "the source")
    count, sent, took = seconds * COMMITS_A_SECOND, [], []

    def send():
        began = time.monotonic()
        for at in range(count):
            time.sleep(max(0, began + at / COMMITS_A_SECOND - time.monotonic()))
            sent.append(time.monotonic())
            database.execute("INSERT INTO live VALUES (%s, 'a', '/', 1, now())", [at])
    sender = threading.Thread(target=send)
    sender.start()
    while len(took) < count:
        seen = sum(n for _, n in server.sql("SELECT * FROM paths"))
        took += [time.monotonic() - began for began in sent[len(took):seen]]
        time.sleep(0.002)
    sender.join()
    print(f"from a commit to the view: median {statistics.median(took) * 1000:.0f} ms, "
          f"p99 {statistics.quantiles(took, n=100)[98] * 1000:.0f} ms")
    return statistics.median(took)


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    rows, seconds = [*map(int, sys.argv[2:]), *(500_000, 10)[len(sys.argv) - 2:]]
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server, \
            psycopg.connect(postgres.address, autocommit=True) as database:
        median = delay(server, database, seconds)
        server.sql("DROP SOURCE live")
        return 0 if first_copy(server, postgres, rows) >= 0.5 and median <= 0.05 else 1


if __name__ == "__main__":
    sys.exit(main())
