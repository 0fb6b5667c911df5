#!/usr/bin/env python3
"""Runs each job at a usual size and at ten times that, and prints the ratio of the server's CPU times.

The times include the server's worker processes, and its background work until it has stopped. The target is a ratio of
at most 12. A view's groups and distinct values may cost three times as much for an event, which is a ratio of 30.
Servers run in the current folder. `transaction` needs the Python package psycopg.
"""
import argparse
import importlib
import os
import random
import resource
import tempfile
from collections.abc import Callable
from typing import Any, NamedTuple

from consumers import written_bytes
from ingest import harness

postgres: Any = importlib.import_module("support.postgres")
BATCH_EVENTS = 10_000


def send_ids(server: Any, count: int, seed: int) -> None:
    chance = random.Random(seed)
    for first in range(0, count, BATCH_EVENTS):
        lines = (f'{{"user":"{chance.getrandbits(64):016x}","n":1}}\n' for _ in range(min(BATCH_EVENTS, count - first)))
        body = "".join(lines)
        harness.wait_for(lambda: server.post("s", body)[0] == 200, "the server to take a batch", 3600)


def view_of_ids(select: str, total: str) -> Callable[[Any, int, int], None]:
    def job(server: Any, count: int, seed: int) -> None:
        server.sql("CREATE STREAM s (user TEXT, n INTEGER)")
        server.sql(f"CREATE MATERIALIZED VIEW v AS {select}")
        harness.wait_live(server, "v")
        send_ids(server, count, seed)
        harness.wait_for(lambda: server.sql(total) == [[count]], "the view's rows", 3600)
    return job


def apply_file(server: Any, count: int, _seed: int) -> None:
    with tempfile.NamedTemporaryFile("w", suffix=".sql") as file:
        for i in range(count // 2):
            file.write(f"CREATE STREAM s{i} (k TEXT, n INTEGER);\n"
                       f"CREATE MATERIALIZED VIEW v{i} AS SELECT k, sum(n) AS n FROM s{i} GROUP BY k;\n")
        file.flush()
        done = server.cli("apply", file.name)
    assert done.returncode == 0, done.stderr


def transaction(server: Any, count: int, _seed: int) -> None:
    server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, n INTEGER)")
    server.post("t", "".join(f'{{"id":{i},"name":"row {i}","n":0}}\n' for i in range(count)))
    with postgres.connect(server.postgres, autocommit=False) as session:
        for i in range(count):
            session.execute("UPDATE t SET n = n + 1 WHERE id = %s", [i])
    assert server.sql("SELECT sum(n) FROM t") == [[count]]


def cascade(server: Any, count: int, _seed: int) -> None:
    server.sql("CREATE STREAM s (user TEXT, n INTEGER)")
    for i in range(count):
        server.sql(f"CREATE MATERIALIZED VIEW v{i} AS SELECT user, sum(n + {i}) AS n FROM s GROUP BY user")
    server.post("s", "".join(f'{{"user":"u{i}","n":1}}\n' for i in range(100)))
    harness.wait_live(server, f"v{count - 1}")
    server.sql("DELETE FROM s WHERE user = 'u1' CASCADE", timeout_ms=10_000)  # the default
    assert server.sql(f"SELECT count(*) FROM v{count - 1}") == [[99]]


class Dimension(NamedTuple):
    job: Callable[[Any, int, int], None]
    usual_size: int
    ratio_max: int


DIMENSIONS = {
    "groups": Dimension(view_of_ids("SELECT user, sum(n) AS n FROM s GROUP BY user",
                                    "SELECT rows FROM sys.views WHERE name = 'v'"), 100_000, 30),
    "distinct": Dimension(view_of_ids("SELECT count(DISTINCT user) AS users FROM s", "SELECT users FROM v"),
                          100_000, 30),
    "apply": Dimension(apply_file, 100, 12),
    "transaction": Dimension(transaction, 400, 12),
    "cascade": Dimension(cascade, 40, 12),
}


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(name: str, size: int, seed: int) -> float:
    before = children_cpu_seconds()
    with tempfile.TemporaryDirectory(prefix="weir-growth-", dir=".") as folder:
        with postgres.PostgresServer(data=os.path.abspath(folder)) as server:
            DIMENSIONS[name].job(server, size, seed)
            written = written_bytes(server.pid())
            assert server.stop() == 0
    seconds = children_cpu_seconds() - before
    print(f"{name:12}{size:12,}{seconds:9.2f} CPU s{seconds / size * 1e6:10.1f} us each{written / 1e6:9.0f} MB written",
          flush=True)
    return seconds


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("weir")
    parser.add_argument("--only", nargs="+", choices=DIMENSIONS, default=list(DIMENSIONS))
    parser.add_argument("--times", type=int, default=10, help="the large size, as a multiple of the usual one")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    missed = 0
    for name in options.only:
        _, size, ratio_max = DIMENSIONS[name]
        usual, large = (measure(name, one, options.seed) for one in (size, size * options.times))
        target = ratio_max * options.times / 10
        missed += large > usual * target
        print(f"{name:12}ratio {large / usual:.1f}, target {target:.0f}", flush=True)
    return int(missed > 0)


if __name__ == "__main__":
    raise SystemExit(main())
