#!/usr/bin/env python3
"""A mirror of a PostgreSQL table: how fast the first copy is, and how soon a commit is in a view.

usage: mirror.py path/to/weir [ROWS [SECONDS [TABLES]]]

The default is 500,000 rows in one table, and 10 seconds of commits. With 0 seconds only the first copy is measured.
Several tables share the rows, and one statement mirrors them all.

It needs PostgreSQL and psycopg. Exit code 1: a target is missed.
"""
import os
import statistics
import subprocess
import sys
import threading
import time

import psycopg

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.databases import LogicalPostgres  # noqa: E402
from support.harness import Server, wait_for, wait_live  # noqa: E402
from support.targets import settings  # noqa: E402

COLUMNS = "(id bigint PRIMARY KEY, name text, path text, amount float8, ts timestamptz)"
COMMITS_A_SECOND = 200


def seconds_of(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def first_copy(server, postgres, rows, tables):
    """Its rate over that of \\copy, which also has to fill tables with a key."""
    names, each = [f"a{number}" for number in range(tables)], rows // tables
    rows = each * tables

    def copy(command):
        """One psql for all tables."""
        commands = [word for name in names for word in ("-c", command.format(name, f"'{postgres.folder}/{name}'"))]
        subprocess.run([*postgres.psql(), *commands], check=True)

    def mirror():
        server.sql("CREATE SOURCE a FROM pg('shop.*')")
        wait_for(lambda: time.sleep(0.05) or server.sql("SELECT state FROM sys.sources") == [["running"]], "it", 600)
        assert server.sql(f"SELECT id FROM {names[-1]} WHERE id = {each}") == [[each]]
    postgres.rows("CREATE SCHEMA shop; CREATE SCHEMA copies")
    for name in names:
        postgres.rows(f"CREATE TABLE shop.{name} {COLUMNS}; CREATE TABLE copies.{name} {COLUMNS}; "
                      f"INSERT INTO shop.{name} SELECT n, 'customer-' || n, '/shop/item/' || n % 5000, n % 997 / 4.0, "
                      f"to_timestamp(1.7e9 + n) FROM generate_series(1, {each}) n; ANALYZE shop.{name}")
    out = seconds_of(lambda: copy("\\copy shop.{} TO {}"))
    into = seconds_of(lambda: copy("\\copy copies.{} FROM {}"))
    ours = seconds_of(mirror)
    assert all(server.sql(f"SELECT count(*) FROM {name}") == [[each]] for name in names)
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
    rows, seconds, tables = [*map(int, sys.argv[2:]), *(500_000, 10, 1)[len(sys.argv) - 2:]]
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server, \
            psycopg.connect(postgres.address, autocommit=True) as database:
        median = delay(server, database, seconds) if seconds > 0 else 0
        server.sql("DROP SOURCE IF EXISTS live")
        return 0 if first_copy(server, postgres, rows, tables) >= 0.5 and median <= 0.05 else 1


if __name__ == "__main__":
    sys.exit(main())
