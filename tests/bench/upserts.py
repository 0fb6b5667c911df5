#!/usr/bin/env python3
"""What a change of a table costs: CPU time and written bytes, for a first load and for random upserts.

Each program and size gets a fresh server in the current folder, and the rows are checked. The server is killed at the
end of the load and after the upserts. With two programs, the first one's figures are also divided by the second's.
Exit code 1: a target is missed.
"""
import argparse
import concurrent.futures
import os
import random
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from typing import NamedTuple

from ingest import cpu_by_thread

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402

BATCH, CONNECTIONS = 1000, 4
STEADY_BATCH, STEADY_RATE = 170, 1700
READY_SECONDS_MAX = 5


class Cost(NamedTuple):
    micros: float
    bytes: float
    rate: float


def written_bytes(pid: int) -> int:
    with open(f"/proc/{pid}/io") as file:
        return int(dict(line.split(": ") for line in file)["wchar"])


class Trial:
    def __init__(self, server: harness.Server, keys: int) -> None:
        self.server, self.keys = server, keys
        self.sent = 0
        self.chance = random.Random(42)
        server.sql("CREATE TABLE t (sku TEXT PRIMARY KEY, kind INTEGER, cents INTEGER)")

    def post(self, keys: list[int], cents: int) -> None:
        body = "\n".join(f'{{"sku":"s{key:09}","kind":{key % 10},"cents":{cents}}}' for key in keys)
        while (status := self.server.post("t", body)[0]) == 503:
            time.sleep(0.01)
        assert status == 200, status

    def send(self, batches: Iterable[list[int]]) -> None:
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            requests = []
            for keys in batches:
                self.sent += len(keys)
                requests.append(pool.submit(self.post, keys, self.sent))
                if len(requests) > 2 * CONNECTIONS:
                    requests.pop(0).result()
            for request in requests:
                request.result()

    def wait_until_visible(self) -> None:
        def is_visible() -> bool:
            time.sleep(0.05)
            status, _, answer = self.server.sql_answer("SELECT stored FROM sys.counters WHERE stream = 't'")
            return status == 200 and f"[[{self.sent}]]".encode() in answer
        harness.wait_for(is_visible, "all changes are visible", 3600)

    def load(self) -> None:
        self.send(list(range(at, min(at + BATCH, self.keys))) for at in range(0, self.keys, BATCH))

    def random_keys(self, count: int) -> list[int]:
        return [self.chance.randrange(self.keys) for _ in range(count)]

    def steady(self, seconds: int) -> None:
        began = time.monotonic()
        for at in range(seconds * STEADY_RATE // STEADY_BATCH):
            time.sleep(max(0, began + at * STEADY_BATCH / STEADY_RATE - time.monotonic()))
            self.sent += STEADY_BATCH
            self.post(self.random_keys(STEADY_BATCH), self.sent)

    def cost(self, work: Callable[[], None]) -> Cost:
        """Leaves out the CPU time of column files and compression, as flows.py does."""
        def now() -> tuple[float, ...]:
            used = cpu_by_thread(self.server.pid())
            return used.total() - used["weir-compact"], written_bytes(self.server.pid()), time.monotonic(), self.sent
        before = now()
        work()
        self.wait_until_visible()
        micros, written, seconds, changes = (b - a for a, b in zip(before, now()))
        return Cost(micros / changes, written / changes, changes / seconds)

    def kill_and_start(self) -> float:
        """Returns the seconds until the server is ready."""
        self.server.kill()
        began = time.monotonic()
        self.server.start()
        return time.monotonic() - began

    def check(self) -> None:
        self.wait_until_visible()
        assert self.server.sql("SELECT rows FROM sys.views WHERE name = 't'") == [[self.keys]]
        assert self.server.sql("SELECT count(*) FROM t", timeout_ms=120_000) == [[self.keys]]


def measure(keys: int, options: argparse.Namespace) -> tuple[dict[str, Cost], float]:
    """Returns the costs, and the seconds of the start after a kill in the first load."""
    with tempfile.TemporaryDirectory(prefix="weir-upserts-", dir=".") as folder, \
            harness.Server(os.path.abspath(folder)) as server:
        trial = Trial(server, keys)
        costs = {"first load": trial.cost(trial.load)}
        peak = harness.peak_memory(server.pid())
        assert server.stop() == 0  # so that the load's last checkpoint does not count below
        server.start()
        costs["steady"] = trial.cost(lambda: trial.steady(options.seconds))
        costs["burst"] = trial.cost(lambda: trial.send(trial.random_keys(BATCH) for _ in range(options.burst // BATCH)))
        peak = max(peak, harness.peak_memory(server.pid()))
        after_burst = trial.kill_and_start()
        trial.check()
        server.sql("DROP TABLE t")
        assert server.stop() == 0
        server.start()
        trial = Trial(server, min(keys, options.killed_at))
        trial.load()
        in_load = trial.kill_and_start()
        trial.check()
    for name, cost in costs.items():
        print(f"{keys:12,}  {name:12}{cost.micros:10.1f}{cost.bytes:12,.0f}{cost.rate:12,.0f}")
    print(f"{'':14}peak memory {peak >> 20} MiB; ready {after_burst:.1f} s after a kill in the burst, and "
          f"{in_load:.1f} s after one in a first load", flush=True)
    return costs, in_load


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("before", nargs="?", help="an earlier program")
    parser.add_argument("--keys", type=int, nargs="+", default=[100_000, 3_000_000])
    parser.add_argument("--seconds", type=int, default=20, help=f"of {STEADY_RATE} upserts a second")
    parser.add_argument("--burst", type=int, default=500_000, help="upserts that are sent as fast as possible")
    parser.add_argument("--killed-at", type=int, default=1_000_000, help="rows of the first load that is killed")
    options = parser.parse_args()
    results = []
    for program in filter(None, (options.weir, options.before)):
        harness.WEIR = os.path.abspath(program)
        print(f"{program}\n{'keys':>12}  {'changes':12}{'us each':>10}{'bytes each':>12}{'a second':>12}")
        results.append({keys: measure(keys, options) for keys in options.keys})
    for keys in options.keys if options.before else ():
        for name, cost in results[0][keys][0].items():
            old = results[1][keys][0][name]
            print(f"{keys:12,}  {name:12}{cost.micros / max(old.micros, 0.01):10.2f}{cost.bytes / old.bytes:12.2f}"
                  f"{cost.rate / old.rate:12.2f}  of the earlier program")
    return 0 if all(ready <= READY_SECONDS_MAX for _, ready in results[0].values()) else 1


if __name__ == "__main__":
    sys.exit(main())
