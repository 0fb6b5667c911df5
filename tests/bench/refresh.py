#!/usr/bin/env python3
"""The CPU that 20 idle refreshed views take, and how long events and other views wait beside a slow one."""
import argparse
import json
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402

SLOW = ("WITH RECURSIVE r(i) AS (SELECT count(*) FROM s UNION ALL SELECT i + 1 FROM r WHERE i < 5000000) "
        "SELECT count(*) AS n FROM r")
RUNS = 'weir_view_refreshes_total{result="ok"}'


def measure_idle(server, seconds, what):
    time.sleep(3)
    runs, ticks = server.metric(RUNS) or 0, harness.cpu_ticks(server.process.pid)
    time.sleep(seconds)
    share = (harness.cpu_ticks(server.process.pid) - ticks) / os.sysconf("SC_CLK_TCK") / seconds
    print(f"{what}: {share:.2%} of a core, {(server.metric(RUNS) or 0) - runs:.0f} runs")


def measure_delays(server, seconds, what):
    delays = {"ingest": [], "incremental": [], "refreshed": []}
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        number = int(began * 1000)
        assert server.post("s", json.dumps({"n": number}))[0] == 200
        delays["ingest"].append(time.monotonic() - began)
        for view in ("incremental", "refreshed"):
            while server.sql(f"SELECT n FROM {view}") != [[number]]:
                time.sleep(0.005)
            delays[view].append(time.monotonic() - began)
    for name, times in delays.items():
        print(f"{what}, {name}: median {statistics.median(times) * 1000:.0f} ms, longest {max(times) * 1000:.0f} ms")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--seconds", type=float, default=20, help="of each of the four measurements")
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    with harness.Server() as server:
        server.sql("CREATE STREAM quiet (n INTEGER)")
        server.sql("INSERT INTO quiet VALUES (1)")
        measure_idle(server, options.seconds, "no views")
        for number in range(20):
            server.sql(f"CREATE MATERIALIZED VIEW idle{number} AS SELECT n FROM quiet REFRESH EVERY 1s")
        measure_idle(server, options.seconds, "20 idle views")
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW incremental AS SELECT max(n) AS n FROM s")
        server.sql("CREATE MATERIALIZED VIEW refreshed AS SELECT max(n) AS n FROM s REFRESH EVERY 100ms")
        measure_delays(server, options.seconds, "alone")
        server.sql(f"CREATE MATERIALIZED VIEW slow AS {SLOW} REFRESH EVERY 100ms")
        measure_delays(server, options.seconds, "beside a slow view")
        print("its last run:", server.sql("SELECT refresh_ms FROM sys.views WHERE name = 'slow'")[0][0], "ms")


if __name__ == "__main__":
    main()
