#!/usr/bin/env python3
"""Three nodes get more than they can take: the leader must stay, and memory must keep its budget.

usage: overload.py path/to/weir [SECONDS]

Every node gets requests of 26 MB from three clients, and small ones from two more. Exit code 1: there was an election,
a node went beyond `limits.memory`, or the stream does not hold what was acknowledged.
"""
import collections
import http.client
import itertools
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.three_nodes import VIEW, Cluster, events  # noqa: E402

MEMORY_BUDGET = 512 << 20
STREAM = "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1m) RETAIN 1d MAX 1GB"
request_numbers = itertools.count()


def send_until(end, node, count, answers):
    template = events(range(count)).replace('"id":"e', '"id":"@@@@@@@@').encode()
    while time.monotonic() < end:
        body = template.replace(b"@@@@@@@@", b"%08d" % next(request_numbers))
        try:
            status = node.request("POST", "/v1/streams/s/events", body, {"Content-Type": "application/x-ndjson"})[0]
        except (OSError, http.client.HTTPException):
            status = 0
        answers.append((status, count))
        if status != 200:
            time.sleep(0.1)


def elections_of(cluster):
    """The reason of each, by its term."""
    return {election["term"]: election["reason"] for node in cluster.nodes for election in node.state()["elections"]}


def main():
    if len(sys.argv) not in (2, 3):
        print(__doc__, file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(sys.argv[1])
    seconds = int(sys.argv[2]) if len(sys.argv) == 3 else 600
    with Cluster() as cluster:
        cluster.start()
        leader = cluster.leader()
        for statement in STREAM, VIEW.format("v"):
            leader.sql(statement)
        first_term = max(elections_of(cluster))
        answers = []
        end = time.monotonic() + seconds
        clients = [threading.Thread(target=send_until, args=(end, node, count, answers))
                   for node in cluster.nodes for count in (100_000, 100_000, 100_000, 1_000, 1_000)]
        for client in clients:
            client.start()
        for client in clients:
            client.join()
        elections = [why for term, why in elections_of(cluster).items() if term > first_term]
        peaks = [harness.peak_memory(node.process.pid) for node in cluster.nodes]
        cluster.wait_until_whole()
        [[stored]] = cluster.same_rows("SELECT stored FROM sys.counters WHERE stream = 's'")
    acknowledged = sum(count for status, count in answers if status == 200)
    unknown = sum(count for status, count in answers if status in (0, 504))
    print(f"answers by status: {dict(collections.Counter(status for status, _ in answers))}")
    print(f"events: {acknowledged} acknowledged, {unknown} with an unknown outcome, {stored} stored")
    print(f"elections: {elections or 0}; most memory of each node: {[peak >> 20 for peak in peaks]} MiB")
    return 0 if not elections and max(peaks) <= MEMORY_BUDGET and 0 <= stored - acknowledged <= unknown else 1


if __name__ == "__main__":
    sys.exit(main())
