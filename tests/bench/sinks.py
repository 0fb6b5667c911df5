#!/usr/bin/env python3
"""A sink into PostgreSQL: how fast it catches up, how soon a row arrives, and what a dead target costs ingest.

usage: sinks.py path/to/weir [EVENTS]      default 1,000,000

It needs PostgreSQL and psycopg. Exit code 1: a target is missed.
"""
import json
import os
import statistics
import sys
import threading
import time

import psycopg

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.harness import Server, resident_bytes, wait_for  # noqa: E402
from support.targets import PostgresTarget, settings  # noqa: E402

COLUMNS = "(id TEXT, n INTEGER, path TEXT, amount REAL, ts TIMESTAMP, EVENT TIME ts)"


def body(first, count):
    return "".join(json.dumps({"id": f"event-{n:016x}", "n": n, "path": f"/shop/item/{n % 5000}", "amount": n % 997 / 4,
                               "ts": 1_700_000_000_000 + n}) + "\n" for n in range(first, first + count)).encode()


def seconds_of(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def ingest(server, stream, bodies):
    def send(share):
        for one in share:
            assert server.post(stream, one)[0] == 200
    senders = [threading.Thread(target=send, args=(bodies[at::4],)) for at in range(4)]
    return seconds_of(lambda: ([sender.start() for sender in senders], [sender.join() for sender in senders]))


def catching_up(server, postgres, database, events):
    """The sink's rate over that of \\copy."""
    def is_done():
        time.sleep(0.02)
        return database.execute("SELECT to_regclass('weir_sinks')").fetchone()[0] and \
            database.execute("SELECT 1 FROM weir_sinks WHERE position LIKE %s", [f"{events} %"]).fetchone()
    sink = seconds_of(lambda: (server.sql("CREATE SINK a FROM s INTO pg('a')"), wait_for(is_done, "the sink", 600)))
    server.sql("DROP SINK a")
    postgres.rows(f"\\copy a TO '{postgres.folder}/rows'")
    postgres.rows("CREATE TABLE b (LIKE a)")
    copy = seconds_of(lambda: postgres.rows(f"\\copy b FROM '{postgres.folder}/rows'"))
    print(f"catching up: {events / sink:,.0f} rows/s; \\copy: {events / copy:,.0f} rows/s")
    return copy / sink


def latency(server, database, seconds):
    """From sending an event to seeing its row, at 10,000 events a second."""
    server.sql(f"CREATE STREAM live {COLUMNS}")
    database.execute("CREATE TABLE live (id text, n bigint PRIMARY KEY, path text, amount float8, ts timestamptz)")
    server.sql("CREATE SINK live FROM live INTO pg('live')")
    bodies, sent, took = [body(at * 100, 100) for at in range(seconds * 100)], [], []

    def send():
        began = time.monotonic()
        for at, one in enumerate(bodies):
            time.sleep(max(0, began + at / 100 - time.monotonic()))
            sent.append(time.monotonic())
            assert server.post("live", one)[0] == 200
    threading.Thread(target=send, daemon=True).start()
    while len(took) < len(bodies):
        time.sleep(0.002)
        arrived = (database.execute("SELECT coalesce(max(n), -1) FROM live").fetchone()[0] + 1) // 100
        took += [time.monotonic() - at for at in sent[len(took):arrived]]
    server.sql("DROP SINK live")
    return statistics.median(took)


def with_dead_target(server, postgres, bodies):
    """Ingest's rate over that without a sink, and the memory that it takes more."""
    postgres.stop()
    seconds, memory = {False: [], True: []}, {False: [], True: []}
    for has_sink in (False, True) * 3:
        server.sql(f"CREATE STREAM d {COLUMNS}")
        if has_sink:
            server.sql("CREATE SINK d FROM d INTO pg('d')")
        seconds[has_sink].append(ingest(server, "d", bodies))
        memory[has_sink].append(resident_bytes(server))
        server.sql("DROP SINK IF EXISTS d")
        server.sql("DROP STREAM d")
    median = statistics.median
    return median(seconds[False]) / median(seconds[True]), median(memory[True]) - median(memory[False])


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    bodies = [body(first, 1000) for first in range(0, int(sys.argv[2]) if len(sys.argv) > 2 else 1_000_000, 1000)]
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql(f"CREATE STREAM s {COLUMNS}")
        ingest(server, "s", bodies)
        with psycopg.connect(postgres.url, autocommit=True) as database:
            ratio = catching_up(server, postgres, database, len(bodies) * 1000)
            delay = latency(server, database, max(1, min(10, len(bodies) // 100)))
        kept, grown = with_dead_target(server, postgres, bodies)
    print(f"catching up reaches {ratio:.2f} of \\copy (target: 0.5)\n"
          f"at 10,000 events/s a row arrives after {delay * 1000:.0f} ms (p50; target: 100 ms)\n"
          f"with a dead target, ingest keeps {kept:.2f} of its rate (target: 0.95) and takes {grown / 2**20:+.0f} MiB")
    return int(ratio < 0.5 or delay > 0.1 or kept < 0.95)


if __name__ == "__main__":
    sys.exit(main())
