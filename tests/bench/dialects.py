#!/usr/bin/env python3
"""Throughput of each foreign format beside NDJSON, for the same records.

usage: dialects.py WEIR [RECORDS [NAME-PART ...]]

Each format gets a new server and an undeclared stream. Bodies of 1,000 records are built first, and then sent on four
connections. The bytes are those of the bodies. "per CPU s" divides by the server's CPU time instead of the clock's.
Prometheus sends samples instead of log records. Snappy compresses its bodies and Loki's Protobuf, so compare records.
"""
import concurrent.futures
import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from support import foreign, harness  # noqa: E402

BATCH = 1000
TIME = "2023-11-14T22:13:20.123Z"


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def message(n):
    return f"GET /products/{n * 7919 % 100_000}/reviews?page={n % 9} answered with 200 after {n % 977} ms for {n}"


def labels(n):
    return {"host": f"web-{n % 20}", "region": "eu-central-1", "user": f"user-{n % 5000}", "request": f"{n:032x}"}


def event(n, time_member="timestamp"):
    return {time_member: TIME, "message": message(n), **labels(n)}


def ndjson(numbers):
    return "".join(compact(event(n)) + "\n" for n in numbers)


def ndjson_with_ids(numbers):
    return "".join(compact({"event_id": str(n), **event(n)}) + "\n" for n in numbers)


def envelope(numbers):
    return compact({"metrics": [event(n) for n in numbers]})


def bulk(numbers):
    return "".join('{"create":{"_index":"bench"}}\n' + compact(event(n, "@timestamp")) + "\n" for n in numbers)


def otlp_protobuf(numbers):
    return foreign.export_request(foreign.log_record(foreign.START_NS + n, message(n), labels(n)) for n in numbers)


def otlp_json(numbers):
    records = [{"timeUnixNano": str(foreign.START_NS + n), "severityNumber": 9, "body": {"stringValue": message(n)},
                "attributes": [{"key": key, "value": {"stringValue": value}} for key, value in labels(n).items()]}
               for n in numbers]
    return compact({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]})


def influx(numbers):
    return "".join("http," + ",".join(map("=".join, labels(n).items()))
                   + f' message="{message(n)}" {foreign.START_NS + n}\n' for n in numbers)


def loki_streams(numbers):
    """The host and the region are labels, and the rest is structured metadata."""
    streams = {}
    for n in numbers:
        rest = labels(n)
        shared = tuple((name, rest.pop(name)) for name in ("host", "region"))
        streams.setdefault(shared, []).append((foreign.START_NS + n, message(n), rest))
    return [(dict(shared), entries) for shared, entries in streams.items()]


def loki_protobuf(numbers):
    return foreign.snappy(b"".join(foreign.loki_stream(*stream) for stream in loki_streams(numbers)))


def loki_json(numbers):
    return compact({"streams": [{"stream": shared, "values": [[str(ns), *rest] for ns, *rest in entries]}
                                for shared, entries in loki_streams(numbers)]})


def sample(n):
    """Name, labels, milliseconds and value, of 10,000 counters that are scraped every 15 seconds."""
    scrape, at = divmod(n, 10_000)
    pairs = {"code": str(200 + at % 2 * 300), "handler": f"/api/route-{at // 2 % 10}",
             "instance": f"web-{at // 1000}:9100", "job": "shop"}
    return (f"shop_step_{at // 20 % 50}_requests_total", pairs, foreign.START_NS // 10**6 + scrape * 15_000,
            (scrape + at) * 100 + n * 7919 % 97)


def ndjson_samples(numbers):
    return "".join(compact({"event_id": str(n), "event_type": name, "timestamp": ms, "value": value, **pairs}) + "\n"
                   for n in numbers for name, pairs, ms, value in [sample(n)])


def prometheus(numbers):
    return foreign.snappy(b"".join(foreign.series(name, pairs, [point])
                                   for name, pairs, *point in map(sample, numbers)))


# The body, its path and type, and the NDJSON to compare with: an id costs a look-up.
FORMATS = [
    (ndjson, "/v1/streams/bench/events", "application/x-ndjson", ndjson),
    (envelope, "/v1/streams/bench/events?each=$.metrics", "application/json", ndjson),
    (bulk, "/es/_bulk", "application/x-ndjson", ndjson),
    (otlp_protobuf, "/v1/logs", "application/x-protobuf", ndjson),
    (otlp_json, "/v1/logs", "application/json", ndjson),
    (ndjson_with_ids, "/v1/streams/bench/events", "application/x-ndjson", ndjson_with_ids),
    (influx, "/write?db=bench", "text/plain", ndjson_with_ids),
    (loki_protobuf, "/loki/api/v1/push", "application/x-protobuf", ndjson_with_ids),
    (loki_json, "/loki/api/v1/push", "application/json", ndjson_with_ids),
    (ndjson_samples, "/v1/streams/bench/events", "application/x-ndjson", ndjson_samples),
    (prometheus, "/api/v1/write", "application/x-protobuf", ndjson_samples),
]


def measure(make, path, kind, count):
    """Bytes, seconds, and seconds of the server's CPU."""
    bodies = [make(range(first, min(first + BATCH, count))) for first in range(0, count, BATCH)]
    bodies = [body.encode() if isinstance(body, str) else body for body in bodies]
    with harness.Server() as server, concurrent.futures.ThreadPoolExecutor(4) as pool:
        def send(body):
            status, _, answer = server.request("POST", path, body, {"Content-Type": kind, "Weir-Stream": "bench"})
            assert status in (200, 204), answer
        send(bodies.pop())  # creates the stream
        began, ticks = time.monotonic(), harness.cpu_ticks(server.pid())
        list(pool.map(send, bodies))
        seconds = time.monotonic() - began
        harness.wait_for(lambda: harness.counters(server, "bench")["stored"] == count, "every record", 60)
        ticks = max(harness.cpu_ticks(server.pid()) - ticks, 1)
        return sum(map(len, bodies)), seconds, ticks / os.sysconf("SC_CLK_TCK")


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    count = max(int(sys.argv[2]) if len(sys.argv) > 2 else 1_000_000, 2 * BATCH)
    wanted = {one for make, _, _, base in FORMATS for one in (make, base)
              if any(part in make.__name__ for part in sys.argv[3:] or [""])}
    print(f"{'format':16}{'records/s':>11}{'of NDJSON':>11}{'MB/s':>8}{'of NDJSON':>11}{'MB per CPU s':>14}"
          f"{'of NDJSON':>11}{'CPU us a record':>17}")
    rates = {}
    for make, path, kind, base in (one for one in FORMATS if one[0] in wanted):
        size, seconds, cpu_seconds = measure(make, path, kind, count)
        own = rates[make] = (count - BATCH) / seconds, size / seconds / 1e6, size / cpu_seconds / 1e6
        shares = [rate / other for rate, other in zip(own, rates[base])]
        print(f"{make.__name__:16}{own[0]:11,.0f}{shares[0]:11.2f}{own[1]:8.1f}{shares[1]:11.2f}{own[2]:14.1f}"
              f"{shares[2]:11.2f}{cpu_seconds / (count - BATCH) * 1e6:17.2f}", flush=True)


if __name__ == "__main__":
    main()
