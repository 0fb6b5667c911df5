#!/usr/bin/env python3
"""One partition beside four: the wall time of ingest, of ingest with its background work, and of queries.

Each run has a fresh server in the current folder, which gets the same events from four clients. With --before, the
older program has the four partitions. Exit code 1: the answers differ, or one partition takes a tenth longer in the
median. All queries together count as one case, because a single short one varies by more than that.
"""
import argparse
import concurrent.futures
import glob
import os
import statistics
import sys
import tempfile
import time

import ingest
import queries
from queries import harness

RATIO_MAX, BATCH, CLIENTS = 1.1, 1000, 4
BOTH_TEXTS = queries.dashboard_questions("") | queries.aggregate_questions()
QUESTIONS = {name: ours for name, (ours, _) in BOTH_TEXTS.items() if "FROM access" in ours and "JOIN" not in ours}
QUESTIONS["last of each user"] = "SELECT max(p) FROM (SELECT last(path) AS p FROM access GROUP BY user_id)"
JUDGED = "ingest", "ingest and compaction", "all queries"


def bodies_of(count: int) -> list[bytes]:
    with tempfile.NamedTemporaryFile("rb") as access, tempfile.NamedTemporaryFile("rb") as orders:
        queries.write_events(access.name, orders.name, count)
        lines = access.readlines()
    return [b"".join(lines[at:at + BATCH]) for at in range(0, len(lines), BATCH)]


def run(program: str, partitions: int, bodies: list[bytes]) -> tuple[dict[str, float], queries.Rows]:
    """Returns the seconds of each case, and totals that show which events were stored."""
    harness.WEIR = program
    with tempfile.TemporaryDirectory(prefix="weir-partitions-", dir=".") as folder, \
            harness.Server(os.path.abspath(folder)) as server:
        server.sql(queries.STREAM.replace("PARTITIONS 4 BY user_id", f"PARTITIONS {partitions}"))
        server.sql("SELECT sum(bytes) FROM access")

        def send(body: bytes) -> None:
            harness.wait_for(lambda: server.post("access", body)[0] == 200, "the server accepts events", 120)

        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
            list(clients.map(send, bodies))
        ends = server.sql("SELECT _partition, max(_offset) + 1 FROM access GROUP BY 1")
        seconds = {"ingest": time.monotonic() - began}
        stream = max(glob.glob(f"{folder}/d/shards/0/streams/*/p0/*.log*"), key=os.path.getsize).split("/")[-3]
        harness.wait_for(lambda: ingest.has_caught_up(folder, stream, ends), "the compactor", 600)
        seconds["ingest and compaction"] = time.monotonic() - began
        for name, text in QUESTIONS.items():
            times = []
            for _ in range(4):
                began = time.monotonic()
                server.sql(text, timeout_ms=60_000)
                times.append(time.monotonic() - began)
            seconds[name] = min(times)
        seconds["all queries"] = sum(seconds.get(name, 0) for name in QUESTIONS)
        return seconds, server.sql("SELECT count(*), sum(bytes), count(DISTINCT user_id) FROM access")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--before", metavar="WEIR", help="the program for four partitions; default: the same")
    parser.add_argument("--events", type=int, default=2_000_000)
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    programs = {4: os.path.abspath(options.before or options.weir), 1: os.path.abspath(options.weir)}
    bodies = bodies_of(options.events)
    runs: dict[int, list[dict[str, float]]] = {4: [], 1: []}
    totals = []
    for number in range(options.runs):
        for partitions in (1, 4) if number % 2 else (4, 1):
            seconds, total = run(programs[partitions], partitions, bodies)
            runs[partitions].append(seconds)
            totals.append(total)
    if any(total != totals[0] for total in totals):
        sys.exit(f"The answers differ: {totals}")
    print(f"{'ms':36}{'four':>10}{'one':>10}{'ratio':>8}")
    is_met = True
    for case in runs[1][0]:
        four, one = (statistics.median(seconds[case] for seconds in runs[count]) * 1000 for count in (4, 1))
        is_slower = case in JUDGED and one > RATIO_MAX * four
        is_met = is_met and not is_slower
        print(f"{case:36}{four:10.1f}{one:10.1f}{one / four:8.2f}{'  SLOWER' if is_slower else ''}")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
