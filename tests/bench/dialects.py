#!/usr/bin/env python3
"""Throughput of each foreign format beside NDJSON, for the same records. usage: dialects.py WEIR [RECORDS]

Each format gets a new server and an undeclared stream. Bodies of 1,000 records are built first, and then sent on four
connections. The bytes are those of the bodies. "per CPU s" divides by the server's CPU time instead of the clock's.
"""
import concurrent.futures
import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
import foreign  # noqa: E402
import harness  # noqa: E402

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


# The body, its path and type, and the NDJSON to compare with: every Influx point has an id, which costs a look-up.
FORMATS = [
    (ndjson, "/v1/streams/bench/events", "application/x-ndjson", ndjson),
    (envelope, "/v1/streams/bench/events?each=$.metrics", "application/json", ndjson),
    (bulk, "/es/_bulk", "application/x-ndjson", ndjson),
    (otlp_protobuf, "/v1/logs", "application/x-protobuf", ndjson),
    (otlp_json, "/v1/logs", "application/json", ndjson),
    (ndjson_with_ids, "/v1/streams/bench/events", "application/x-ndjson", ndjson_with_ids),
    (influx, "/write?db=bench", "text/plain", ndjson_with_ids),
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
    print(f"{'format':16}{'records/s':>11}{'MB/s':>8}{'of NDJSON':>11}{'MB per CPU s':>14}{'of NDJSON':>11}")
    rates = {}
    for make, path, kind, base in FORMATS:
        size, seconds, cpu_seconds = measure(make, path, kind, count)
        rate, cpu_rate = rates[make] = size / seconds / 1e6, size / cpu_seconds / 1e6
        print(f"{make.__name__:16}{(count - BATCH) / seconds:11,.0f}{rate:8.1f}{rate / rates[base][0]:11.2f}"
              f"{cpu_rate:14.1f}{cpu_rate / rates[base][1]:11.2f}", flush=True)


if __name__ == "__main__":
    main()
