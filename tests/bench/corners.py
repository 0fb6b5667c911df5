#!/usr/bin/env python3
"""Times ordinary jobs through each interface, beside the fastest of PostgreSQL and DuckDB, and lists the worst last.

A figure is the CPU time of the server and its workers. A job that writes includes the background work that follows it,
and one that reads counts with the best of three tries. Beside it is the peak memory during the job, of the server and
of its largest worker. All systems must give the same rows. The seed decides the data and the constants of the queries,
so judge a change by a seed that you have not used for it. Servers run in the current folder. It needs PostgreSQL, psql,
kcat, and the Python packages psycopg and duckdb.
"""
import argparse
import contextlib
import math
import os
import pathlib
import tempfile
from typing import NamedTuple

from corners_jobs import Job, all_jobs
from corners_systems import Data, DuckDb, PostgreSql, System, start_weir
from queries import Rows, comparable, harness, ratio_of

READ_TRIES = 3
SLOW_S = 1  # a job that takes longer is tried once


class Timed(NamedTuple):
    seconds: float
    rows: Rows


def timed(job: Job, system: System) -> Timed:
    job.prepare(system)
    best = math.inf
    for _ in range(1 if job.check else READ_TRIES):
        before = system.cpu()
        rows = job.run(system)
        if job.check:
            system.settle()
        best = min(best, system.cpu() - before)
        if best > SLOW_S:
            break
    return Timed(best, comparable(system.sql(job.check) if job.check else rows))


def ratio_for(job: Job, system: System, best_peer: Timed | None) -> tuple[float, str]:
    try:
        theirs = best_peer or timed(Job("", lambda one: one.sql(job.baseline), [], []), system)
        ours = timed(job, system)
    except Exception as error:  # each client has errors of its own, and the other jobs are still of interest
        return math.inf, f" failed: {str(error)[:120]}"
    if ours.rows != theirs.rows:
        return math.inf, f" another answer: {ours.rows[:2]} for {theirs.rows[:2]}"
    ratio = ratio_of(ours.seconds, theirs.seconds)
    return ratio, f"{ours.seconds * 1000:9.0f}{theirs.seconds * 1000:8.0f}{ratio:8.1f}"


def take_peaks(server: int) -> str:
    """Returns the peak memory of the server and of its largest worker since the last call, in MiB."""
    peaks = []
    for pid in server, *harness.children_of(server):
        with contextlib.suppress(OSError, AttributeError):  # a worker can end at any time
            peaks.append(harness.peak_memory(pid) >> 20)
            pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    return f"{peaks[0]:6} +{max(peaks[1:], default=0):4}"


def measure(programs: list[str], data: Data, only: list[str]) -> list[tuple[float, float, str]]:
    """Returns the last program's ratio, the target and the name of each job."""
    results = []
    with contextlib.ExitStack() as stack:
        peers = {peer.name: peer for peer in (PostgreSql(data, stack), DuckDb(data))}
        weirs = [start_weir(data, program, os.path.join(data.folder, str(number)), stack)
                 for number, program in enumerate(programs)]
        for system in *peers.values(), *(http for http, _ in weirs):
            for name, has_key in ("events", False), ("orders", True):
                system.create(name, has_key)
                system.load(name)
            system.sql("VACUUM ANALYZE" if system.name in peers else "SELECT count(price) FROM events")
            system.settle()
        heads = f"{'CPU ms':>9}{'peer':>8}{'ratio':>8}{'MiB':>12}"
        print(f"{f'{data.rows:,} rows':34}{'way':6}{'peer':11}" + heads * len(weirs))
        for job in all_jobs(data):
            if only and not any(part in job.name for part in only):
                continue
            tried = {name: timed(job, peers[name]) for name in job.peers}
            peer = min(tried, key=lambda name: tried[name].seconds, default="its SELECT")
            for way in job.ways:
                line = f"{job.name:34}{way:6}{peer:11}"
                for program, systems in zip(programs, weirs):
                    harness.WEIR = program
                    ratio, text = ratio_for(job, next(one for one in systems if one.name == way), tried.get(peer))
                    line += text + take_peaks(systems[0].server.pid())
                print(line, flush=True)
                results.append((ratio, job.target, f"{job.name}, {way}, {data.rows:,} rows"))
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("weir", nargs="+", help="the last program is held against the targets")
    parser.add_argument("--rows", type=int, nargs="+", default=[20_000, 1_000_000])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME", help="a part of a job's name")
    options = parser.parse_args()
    results = []
    for rows in options.rows:
        with tempfile.TemporaryDirectory(prefix="weir-corners-", dir=os.getcwd()) as folder:
            results += measure(list(map(os.path.abspath, options.weir)), Data(folder, rows, options.seed), options.only)
    missed = sorted(result for result in results if result[0] > result[1])
    print(f"{len(results) - len(missed)} of {len(results)} meet their target")
    for ratio, target, name in missed:
        print(f"{ratio:8.1f} (target {target:g})  {name}")
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
