#!/usr/bin/env python3
"""Compares rates and percentiles with those of Prometheus, and their CPU time with that of a plain average.

usage: rates.py WEIR

Both servers get 480,000 samples of 2,000 series, each with scrape times of its own. The run fails if the rate of 200
series takes more than three times as long as their average, or if a whole minute differs from Prometheus's by more
than 3%, or 6% for a percentile.
"""
import functools
import importlib
import json
import pathlib
import random
import sys
import tempfile
import urllib.parse
import urllib.request
from typing import Any, Iterator

from queries import best_of, cpu_of, harness, wait_until_idle

foreign: Any = importlib.import_module("support.foreign")

RATIO_MAX, RUNS = 3.0, 7
RATE_DIFFERENCE_MAX, PERCENTILE_DIFFERENCE_MAX = 0.03, 0.06
START, SAMPLES, INTERVAL_MS = 1_767_225_600, 240, 15_000
BOUNDS = ["0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "5", "+Inf"]
QUERY = ("SELECT epoch_ms(minute) / 1000, {label}, result FROM (SELECT bucket(event_time, '1m') AS minute, "
         "{key} AS code, {call} AS result FROM prometheus_metrics WHERE event_type = '{name}' "
         f"AND event_time >= to_timestamp({START + 60}) AND event_time < to_timestamp({START + 3540}) GROUP BY 1, 2)")
CODE = "payload ->> '$.attributes.code'"
# Each has its metric, its key, its call, the same in PromQL, and whether it is a rate.
QUESTIONS = {"rate": ("c0_total", "key", "counter_rate(value)", "sum(rate(c0_total[1m]))", True),
             "rate by code": ("c0_total", CODE, "counter_rate(value)", "sum by (code) (rate(c0_total[1m]))", True),
             "percentile": ("t_bucket", "key", "histogram_percentile(0.9)",
                            "histogram_quantile(0.9, sum by (le) (rate(t_bucket[1m])))", False)}


def scrapes() -> Iterator[bytes]:
    """Requests of remote write. Some counters are reset."""
    chance = random.Random(1)

    def times() -> range:
        first = START * 1000 + chance.randrange(INTERVAL_MS)
        return range(first, first + SAMPLES * INTERVAL_MS, INTERVAL_MS)

    for instance in range(200):
        labels = {"job": "shop", "instance": f"10.0.0.{instance}:9100"}
        body, scraped = b"", times()
        for metric in range(9):
            value, samples = 0, []
            for ms in scraped:
                value = chance.randrange(100, 200) + (0 if chance.random() < 0.002 else value)
                samples.append((ms, value))
            body += foreign.series(f"c{metric}_total", {"code": str(200 + instance % 5), **labels}, samples)
        counts = [0] * SAMPLES
        for le in BOUNDS if instance < 20 else []:
            added = 0
            for i in range(SAMPLES):
                added += chance.randrange(50, 100) * (le != "+Inf")
                counts[i] += added
            body += foreign.series("t_bucket", {"instance": labels["instance"], "job": "shop", "le": le},
                                   zip(scraped, counts))
        yield foreign.snappy(body)


def ask_prometheus(port: int, query: str) -> dict[tuple[int, str], float]:
    """By the start of each minute, and by code."""
    words = urllib.parse.urlencode({"query": query, "start": START + 120, "end": START + 3540, "step": 60})
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query_range?{words}") as answer:
        return {(end - 60, one["metric"].get("code", "")): float(value)
                for one in json.load(answer)["data"]["result"] for end, value in one["values"]}


def load(server: Any, port: int) -> None:
    headers = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}
    for body in scrapes():
        harness.wait_for(lambda: server.request("POST", "/api/v1/write", body, headers)[0] == 204, "a write", 120)
        urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}/api/v1/write", body, headers)).close()
    wait_until_idle(server)


def measure(server: Any, port: int) -> bool:
    is_met = True
    print(f"{'CPU ms':14}{'ours':>8}{'average':>9}{'ratio':>7}{'largest difference from Prometheus':>36}")
    for title, (name, key, call, promql, is_rate) in QUESTIONS.items():
        text = functools.partial(QUERY.format, name=name, key=key, label="code" if key == CODE else "''")
        (rows, ours, _), (_, plain, _) = (
            best_of(RUNS, functools.partial(server.sql, text(call=each)), lambda: cpu_of(server.pid()))
            for each in (call, "avg(value)"))
        theirs = ask_prometheus(port, promql)
        assert len(rows) == len(theirs)
        difference = max(abs(result / theirs[minute, code] - 1) for minute, code, result in rows)
        print(f"{title:14}{ours * 1000:8.1f}{plain * 1000:9.1f}{ours / plain:7.2f}{difference:36.2%}", flush=True)
        is_near = difference <= (RATE_DIFFERENCE_MAX if is_rate else PERCENTILE_DIFFERENCE_MAX)
        is_met = is_met and is_near and (not is_rate or ours <= RATIO_MAX * plain)
    return is_met


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = sys.argv[1]
    port = foreign.free_port()
    with harness.Server() as server, tempfile.TemporaryDirectory(prefix="weir-prometheus-") as folder:
        pathlib.Path(folder, "empty.yml").write_text("{}")
        with foreign.running([foreign.program("prometheus", "prometheus"), f"--config.file={folder}/empty.yml",
                              f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address=127.0.0.1:{port}",
                              "--web.enable-remote-write-receiver", "--log.level=error"], port):
            load(server, port)
            is_met = measure(server, port)
    print("the target is met" if is_met else "the target is missed")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
