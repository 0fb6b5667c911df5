#!/usr/bin/env python3
"""What the archive costs. Servers and the archive are in the current folder. Exit code 1: a target is missed.

rate    ingest with the archive, as a ratio to ingest without it; the target is 0.85
memory  peak memory of the server and of the archive's processes during a large base, which needs twice its size on disk
"""
import argparse
import contextlib
import json
import os
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from ingest import result_of, start_load  # noqa: E402
from support import harness  # noqa: E402
from support.targets import settings, workers_of  # noqa: E402

MIB = 1 << 20
RATIO_MIN = 0.85
SERVER_BYTES_MAX, WORKER_BYTES_MAX = 512 * MIB, 128 * MIB


def with_archive(folder: str) -> dict[str, str]:
    os.mkdir(folder + "/vault")
    return {**settings(folder, vault=f"file://{folder}/vault"), "WEIR_ARCHIVE_TO": "vault"}


def is_current(server: harness.Server) -> bool:
    time.sleep(0.2)
    return bool(server.sql("SELECT 1 FROM sys.archive WHERE state = 'running' AND lag_ms = 0"))


def events_per_second(events: int, archives: bool) -> float:
    with tempfile.TemporaryDirectory(prefix="weir-archive-", dir=os.getcwd()) as folder, \
            harness.Server(folder, env=with_archive(folder) if archives else {}) as server:
        if archives:
            harness.wait_for(lambda: is_current(server), "the first base")
        measured = float(result_of(start_load(harness.WEIR, server, events))["events_per_s"])
        ended = time.monotonic()
        line = f"{'with' if archives else 'without'} the archive: {measured:,.0f} events/s"
        if archives:
            harness.wait_for(lambda: is_current(server), "the last upload", 600)
            assert server.metric("weir_archive_gaps_total") == 0, "the archive has a gap"
            line += f"; it had caught up {time.monotonic() - ended:.1f} s later"
        print(line, flush=True)
        return measured


def rate(events: int, runs: int) -> bool:
    pairs = [(events_per_second(events, False), events_per_second(events, True)) for _ in range(runs)]
    ratio = statistics.median(pair[1] for pair in pairs) / statistics.median(pair[0] for pair in pairs)
    print(f"ratio of the medians: {ratio:.2f}; the target is {RATIO_MIN}")
    return ratio >= RATIO_MIN


def stored_bytes(folder: str) -> int:
    total = 0
    for path, _, names in os.walk(folder + "/d/shards/0/streams"):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(path, name))
    return total


def memory(gigabytes: float) -> bool:
    with tempfile.TemporaryDirectory(prefix="weir-archive-", dir=os.getcwd()) as folder:
        with harness.Server(folder) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            while stored_bytes(folder) < gigabytes * 1e9:
                for _ in range(8):
                    body = "".join(json.dumps({"n": n, "pad": os.urandom(8000).hex()}) + "\n" for n in range(200))
                    harness.wait_for(lambda: server.post("s", body)[0] == 200, "room for events", 600)
        with harness.Server(folder, env=with_archive(folder)) as server:
            began, worker_peak = time.monotonic(), 0
            while not server.metric("weir_archive_bases_total"):
                assert not server.metric("weir_archive_failures_total"), server.sql("SELECT error FROM sys.archive")
                for worker in workers_of(server.pid()):
                    with contextlib.suppress(OSError, AttributeError):  # it has just ended
                        worker_peak = max(worker_peak, harness.peak_memory(worker))
                time.sleep(0.2)
            server_peak = harness.peak_memory(server.pid())
            print(f"a base of {stored_bytes(folder) / 1e9:.1f} GB in {time.monotonic() - began:.0f} s; peak memory: "
                  f"server {server_peak / MIB:.0f} MiB, a process of the archive {worker_peak / MIB:.0f} MiB")
            return bool(server_peak <= SERVER_BYTES_MAX and worker_peak <= WORKER_BYTES_MAX)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["rate", "memory"])
    parser.add_argument("weir")
    parser.add_argument("--events", type=int, default=3_000_000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--gigabytes", type=float, default=20)
    said = parser.parse_args()
    harness.WEIR = os.path.abspath(said.weir)
    sys.exit(0 if (rate(said.events, said.runs) if said.what == "rate" else memory(said.gigabytes)) else 1)
