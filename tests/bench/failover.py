#!/usr/bin/env python3
"""How long writes pause when a node of three fails under load, and whether anything is lost.

usage: failover.py path/to/weir [KILLS]

The gap of a fault is the longest time in which no write was acknowledged. Exit code 1: a target is missed.
"""
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.three_nodes import Cluster, Load  # noqa: E402

LEADER, FOLLOWER = 0, 1


def gaps(cluster, load, role, fault, times):
    found = []
    for _ in range(times):
        victim = cluster.roles()[role]
        others = cluster.others(victim)
        load.goes_on()
        first = len(load.sent)
        with load.undisturbed(others):
            if fault == "hang":
                with victim.hung_disk():
                    cluster.leader(among=others)
                    load.goes_on(others)
            else:
                getattr(victim, fault)()
            load.goes_on(others, requests=50)
        ends = sorted(sent.ended for sent in load.sent[first:] if sent.status == 200)
        found.append(max(later - earlier for earlier, later in zip(ends, ends[1:])))
        cluster.start()
    return found


def main():
    if len(sys.argv) not in (2, 3):
        print(__doc__, file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(sys.argv[1])
    kills = int(sys.argv[2]) if len(sys.argv) == 3 else 30
    rows = [("the leader is killed", LEADER, "kill", kills, 1.2, 2.5),
            ("the leader is stopped", LEADER, "stop", 5, 1.2, 2.5),
            ("a follower is killed", FOLLOWER, "kill", 10, 0.25, 0.25),
            ("the leader's disk hangs", LEADER, "hang", 5, 4, 4)]
    is_missed = False
    began = time.monotonic()
    with Cluster(with_faults=True) as cluster:
        cluster.start()
        load = Load(cluster, pause=0.004).start()
        print(f"{'gap in seconds when':26}times  median (target)  longest (target)")
        for what, role, fault, times, median_max, longest_max in rows:
            found = gaps(cluster, load, role, fault, times)
            median, longest = statistics.median(found), max(found)
            misses = median > median_max or longest > longest_max
            is_missed |= misses
            print(f"{what:26}{times:5}  {median:6.3f} ({median_max:4.2f})    {longest:7.3f} ({longest_max:4.2f})"
                  + ("  MISSED" if misses else ""), flush=True)
        load.close()
        seconds = time.monotonic() - began
        acknowledged = sum(len(sent.numbers) for sent in load.sent if sent.status == 200)
        load.check()
    print(f"{acknowledged} events were acknowledged in {seconds:.0f} s. Each is stored once, at its offset, on all "
          "nodes, also after everything was sent again.")
    return 1 if is_missed else 0


if __name__ == "__main__":
    sys.exit(main())
