#!/usr/bin/env python3
"""The CPU time of this program as a ratio to that of the last release, for five loads and five queries.

A pair is a fresh server of each program. The two share one core and get the same requests in turns, so a disturbance
meets both. The time includes worker processes, column files and the last checkpoint, but not the start.
Exit code 1: the answers differ, or a median is above 1.03.
"""
import argparse
import contextlib
import os
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from typing import NamedTuple

import avro_ingest
import flows
import queries
from queries import cpu_of, harness
from support.kafka_port import KafkaServer
from support.last_release import build_last_release
from support.three_nodes import Cluster

RATIO_MAX, BATCH, LAST_BATCH = 1.03, 2000, 12_000
IDLE_SECONDS = 2.5  # longer than the compactor's pause
IDLE_SHARE = 0.03  # of a core; an idle node uses about a third of that
QUERY_SECONDS = 0.3  # a query is repeated until it has used so much CPU time
QUESTIONS = queries.dashboard_questions("") | queries.join_questions() | queries.sequence_questions()
QUERIES = {"top-10": "top 10 paths", "percentile": "p95 by path", "json-member": "undeclared member",
           "query-join": "join: two streams", "sessions": "sessions: length"}


class Load(NamedTuple):
    statements: list[str]
    requests: list[tuple[str, bytes]]  # the stream, and the body
    result: str  # a query that shows what they have left
    nodes: int = 1
    is_avro: bool = False


def requests_of(events: dict[str, list[str]]) -> list[tuple[str, bytes]]:
    """Each stream's events are spread over the whole load."""
    parts = max(map(len, events.values())) // BATCH
    return [(stream, "\n".join(lines[part * len(lines) // parts:(part + 1) * len(lines) // parts]).encode())
            for part in range(parts) for stream, lines in events.items()]


def web_load(count: int, nodes: int) -> Load:
    with tempfile.NamedTemporaryFile("r") as access, tempfile.NamedTemporaryFile("r") as orders:
        queries.write_events(access.name, orders.name, count)
        lines = access.read().splitlines()
        # A few last events of a partition would get no column file, and how many depends on the compactor's timing.
        last = [("access", "\n".join(lines[-LAST_BATCH:]).encode()), ("orders", orders.read().encode())]
    view = ("CREATE MATERIALIZED VIEW result AS SELECT window_start, status, count(*) AS n, sum(bytes) AS bytes "
            "FROM TUMBLE(access, 1h) GROUP BY 1, 2")
    return Load([queries.STREAM, queries.ORDERS, view], requests_of({"access": lines[:-LAST_BATCH]}) + last,
                "SELECT * FROM result", nodes)


def flow_load(count: int, name: str, *streams: str) -> Load:
    events = flows.make_events(count)
    return Load([*flows.STREAMS, flows.FLOWS[name].statement], requests_of({one: events[one] for one in streams}),
                "SELECT count(*), sum(cents) FROM result")


def avro_load(count: int) -> Load:
    request = avro_ingest.request_of([avro_ingest.both_encodings(n)[1] for n in range(BATCH)])
    return Load([], [("hits", request)] * (count // BATCH), "SELECT * FROM v", is_avro=True)


LOADS: dict[str, Callable[[], Load]] = {
    "one-node": lambda: web_load(150_000, 1),
    "three-nodes": lambda: web_load(50_000, 3),
    "avro": lambda: avro_load(200_000),
    "table": lambda: flow_load(100_000, "table", "orders"),
    "join": lambda: flow_load(60_000, "join", "orders", "payments"),
}


def pin(pid: int) -> None:
    """Moves a running server to the last core. The cores of a virtual machine differ in speed from second to second."""
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(int(thread), {max(os.sched_getaffinity(0))})
    for child in harness.children_of(pid):
        with contextlib.suppress(FileNotFoundError):
            pin(child)


class Side:
    """The servers of one program in a pair."""

    def __init__(self, program: str, load: Load, stack: contextlib.ExitStack) -> None:
        harness.WEIR = program
        if load.nodes == 1:
            self.server = stack.enter_context(KafkaServer())
            self.nodes = [self.server]
        else:
            cluster = stack.enter_context(Cluster())
            cluster.start()
            self.server, self.nodes = cluster.leader(), cluster.nodes
        harness.wait_for(lambda: self.server.sql("SELECT min(format = format_max) FROM sys.nodes")[0][0], "the format")
        for statement in load.statements:
            self.server.sql(statement)
        self.wire = stack.enter_context(contextlib.closing(avro_ingest.prepare(self.server))) if load.is_avro else None
        for node in self.nodes:
            pin(node.process.pid)
        self.uncounted = self.cpu()

    def cpu(self) -> float:
        return sum(cpu_of(node.process.pid) for node in self.nodes)

    def send(self, stream: str, body: bytes) -> None:
        if self.wire:
            self.wire.send(avro_ingest.PRODUCE, 3, body)
            avro_ingest.expect_success(self.wire)
        else:
            harness.wait_for(lambda: self.server.post(stream, body)[0] == 200, "the server accepts events", 120)

    def ask(self, query: str) -> tuple[queries.Rows, float]:
        """The rows, and the CPU seconds. Those do not count for the load."""
        before = self.cpu()
        rows = self.server.sql(query, timeout_ms=60_000)
        used = self.cpu() - before
        self.uncounted += used
        return rows, used

    def stop(self) -> float:
        """Returns the CPU seconds of the load."""
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        for node in self.nodes:
            node.stop()
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before - self.uncounted


def wait_until_idle(sides: list[Side]) -> None:
    samples: list[float] = []
    while len(samples) < 11 or samples[-1] - samples[-11] > IDLE_SHARE * IDLE_SECONDS:
        if len(samples) > 1000:
            sys.exit("The servers are still busy four minutes after their load, so its CPU time cannot be measured.")
        samples.append(statistics.mean(side.cpu() / len(side.nodes) for side in sides))
        time.sleep(IDLE_SECONDS / 10)


def check_answers(sides: list[Side], query: str) -> None:
    one, other = (side.ask(query)[0] for side in sides)
    if not queries.has_same_rows(one, other):
        sys.exit(f"The answers differ for {query}\n{one[:5]}\n{other[:5]}")


def query_seconds(sides: list[Side], query: str) -> list[float]:
    check_answers(sides, query)  # this also starts the workers
    runs: dict[Side, list[float]] = {side: [] for side in sides}
    while len(runs[sides[0]]) < 4 or sum(runs[sides[0]]) < QUERY_SECONDS:
        for side in sides:
            runs[side].append(side.ask(query)[1])
    return [statistics.mean(runs[side]) for side in sides]


def run_pair(programs: list[str], name: str, load: Load, asked: list[str]) -> dict[str, list[float]]:
    """The CPU seconds of each program, for the load and for each query."""
    with contextlib.ExitStack() as stack:
        sides = [Side(program, load, stack) for program in programs]
        for request in load.requests:
            for side in sides:
                side.send(*request)
        wait_until_idle(sides)
        check_answers(sides, load.result)
        seconds = {query: query_seconds(sides, QUESTIONS[QUERIES[query]][0]) for query in asked}
        return {name: [side.stop() for side in sides]} | seconds


def report(case: str, pairs: list[list[float]]) -> bool:
    ratios = sorted(new / old for old, new in pairs)
    old_ms, new_ms = (statistics.median(seconds) * 1000 for seconds in zip(*pairs))
    median = statistics.median(ratios)
    print(f"{case:14}{old_ms:12.1f}{new_ms:12.1f}{median:8.3f}{ratios[0]:8.3f}{ratios[-1]:9.3f}"
          f"{'  SLOWER' if median > RATIO_MAX else ''}", flush=True)
    return median <= RATIO_MAX


def main() -> int:
    cases = [*LOADS, *QUERIES]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--before", metavar="WEIR", help="the older program; default: the last release, built from git")
    parser.add_argument("--pairs", type=int, default=4)
    parser.add_argument("--only", nargs="+", choices=cases, default=cases, metavar="CASE", help=", ".join(cases))
    options = parser.parse_args()
    if options.pairs < 1:
        parser.error("--pairs must be at least 1")
    programs = [os.path.abspath(options.before or build_last_release()), os.path.abspath(options.weir)]
    print(f"{'CPU ms':14}{'before':>12}{'now':>12}{'ratio':>8}{'lowest':>8}{'highest':>9}", flush=True)
    are_met = []
    for name, make_load in LOADS.items():
        asked = [query for query in QUERIES if query in options.only and name == "one-node"]
        if name not in options.only and not asked:
            continue
        load, pairs = make_load(), []
        for number in range(options.pairs):
            order = -1 if number % 2 else 1  # which program starts first
            pair = run_pair(programs[::order], name, load, asked)
            pairs.append({case: seconds[::order] for case, seconds in pair.items()})
        are_met += [report(case, [pair[case] for pair in pairs]) for case in pairs[0] if case in options.only]
    return 0 if all(are_met) else 1


if __name__ == "__main__":
    sys.exit(main())
