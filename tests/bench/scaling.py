#!/usr/bin/env python3
"""Measures how grouping scales with the number of distinct values, and with a second thread.

It reads the events that `queries.py --keep FOLDER` has left. The targets are for ten million events on idle cores.
"""
import argparse
import os
import pathlib
import sys
from typing import Any

import queries

DISTINCT = {
    "count(DISTINCT)": "SELECT count(DISTINCT event_id) FROM access WHERE ts < '{}'",
    "GROUP BY an id": "SELECT count(*) FROM (SELECT event_id FROM access WHERE ts < '{}' GROUP BY 1)",
}
ENDS = ("2026-03-01T02:24:00Z", "2026-03-02T00:00:00Z")  # of a tenth of the events, and of all
GROUPED = {
    "top users": "SELECT user_id, count(*), avg(duration_ms) FROM access GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
    "top paths": "SELECT path, sum(bytes), max(duration_ms) FROM access GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
}
GROWTH_MAX, SPEEDUP_MIN, ALONE_MAX = 15, 1.7, 0.1


def measure(server: Any, runs: int, text: str) -> tuple[queries.Rows, float, float]:
    return queries.best_of(runs, lambda: server.sql(text, timeout_ms=60_000), lambda: queries.cpu_of(server.pid()))


def cpu_by_thread(server: Any) -> tuple[int, int]:
    """Nanoseconds of the workers' main threads, and of their other threads."""
    workers = [child for task in pathlib.Path(f"/proc/{server.pid()}/task").iterdir()
               for child in (task / "children").read_text().split()]
    used = [(task.name == worker, int((task / "schedstat").read_text().split()[0]))
            for worker in workers for task in pathlib.Path(f"/proc/{worker}/task").iterdir()]
    return sum(ns for is_main, ns in used if is_main), sum(ns for is_main, ns in used if not is_main)


def grows_linearly(server: Any, runs: int, name: str, text: str) -> bool:
    (few, short, _), (many, long, _) = (measure(server, runs, text.format(end)) for end in ENDS)
    print(f"{name}: {few[0][0]:,} values in {short:.2f} s of CPU time, {many[0][0]:,} in {long:.2f} s: "
          f"{long / short:.1f} times as long (target {GROWTH_MAX})", flush=True)
    return long / short <= GROWTH_MAX


def uses_two_threads(server: Any, runs: int, name: str, alone_s: float) -> bool:
    """The work in one thread is what the main thread does more than the other one."""
    before = cpu_by_thread(server)
    wall = measure(server, runs, GROUPED[name])[2]
    main_ns, other_ns = (after - earlier for after, earlier in zip(cpu_by_thread(server), before))
    share = max(main_ns - other_ns, 0) / (main_ns + other_ns)
    print(f"{name}: {alone_s:.2f} s on one thread, {wall:.2f} s on two: {alone_s / wall:.2f} times as fast "
          f"(target {SPEEDUP_MIN}), {share:.2f} of the work in one thread (target {ALONE_MAX})", flush=True)
    return alone_s / wall >= SPEEDUP_MIN and share <= ALONE_MAX


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("folder")
    parser.add_argument("--runs", type=int, default=3, help="the best of so many counts")
    arguments = parser.parse_args()
    queries.harness.WEIR = os.path.abspath(arguments.weir)
    with queries.harness.Server(arguments.folder, env={"WEIR_LIMITS_QUERY_THREADS": "1"}) as server:
        alone = {name: measure(server, arguments.runs, text)[2] for name, text in GROUPED.items()}
    with queries.harness.Server(arguments.folder, env={"WEIR_LIMITS_QUERY_THREADS": "2"}) as server:
        are_met = [uses_two_threads(server, arguments.runs, name, seconds) for name, seconds in alone.items()]
        are_met += [grows_linearly(server, arguments.runs, name, text) for name, text in DISTINCT.items()]
    return int(not all(are_met))


if __name__ == "__main__":
    sys.exit(main())
