#!/usr/bin/env python3
"""The rate at which Avro records reach a view through the Kafka port, next to the same events as JSON.

usage: avro_ingest.py path/to/weir [EVENTS]

Both go to a topic with the same columns and the same view. Exit code 1: Avro has less than half the rate.
"""
import json
import os
import statistics
import struct
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.kafka import PRODUCE, batch, varint  # noqa: E402
from support.kafka_port import KafkaServer, Wire, one_partition, pack  # noqa: E402
from support.registry import avro, framed, register, string  # noqa: E402

BATCH, IN_FLIGHT, RUNS = 2000, 8, 3
SCHEMA = avro(("event_id", "string"), ("seen_at", {"type": "long", "logicalType": "timestamp-millis"}),
              ("path", "string"), ("agent", "string"), ("status", "int"), ("bytes", ["null", "long"]),
              ("seconds", "double"))


def both_encodings(i):
    event = {"event_id": f"{i:032x}", "seen_at": "2023-11-14T22:13:20.000Z", "path": f"/products/{i % 997}/reviews",
             "agent": "Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0", "status": (200, 200, 304, 404)[i % 4],
             "bytes": i * 37, "seconds": i / 1000}
    body = (string(event["event_id"]) + varint(1_700_000_000_000) + string(event["path"]) + string(event["agent"])
            + varint(event["status"]) + varint(1) + varint(event["bytes"]) + struct.pack("<d", event["seconds"]))
    return json.dumps(event, separators=(",", ":")).encode(), framed(1, body)


def prepare(server):
    """Creates the topic and its view, and returns a connection."""
    wire = Wire(server.kafka)
    assert register(server, "hits-value", SCHEMA) == 1 and wire.create("hits") == 0
    server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, status, count(bytes) AS n, sum(bytes) AS bytes "
               "FROM TUMBLE(hits, 1m) GROUP BY 1, 2")
    return wire


def request_of(values):
    records = batch([(None, value) for value in values])
    return pack("ShiA", None, -1, 30_000, one_partition("hits", pack("iB", 0, records)))


def expect_success(wire):
    assert wire.receive("[S[ihqq]]i")[0][0][1][0][1] == 0


def rate(values, batches):
    with KafkaServer() as server:
        wire, request = prepare(server), request_of(values)
        began = time.monotonic()
        for i in range(batches + IN_FLIGHT):
            if i >= IN_FLIGHT:
                expect_success(wire)
            if i < batches:
                wire.send(PRODUCE, 3, request)
        harness.wait_for(lambda: server.sql("SELECT sum(n) FROM v") == [[batches * BATCH]], "all events", 600)
        return batches * BATCH / (time.monotonic() - began)


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    batches = max(int(sys.argv[2]) // BATCH, 1) if len(sys.argv) > 2 else 2000
    as_json, as_avro = zip(*map(both_encodings, range(BATCH)))
    runs = [(rate(as_json, batches), rate(as_avro, batches)) for _ in range(RUNS)]
    json_rate, avro_rate = map(statistics.median, zip(*runs))
    print(f"JSON {json_rate:,.0f} events/s, Avro {avro_rate:,.0f} events/s, ratio {avro_rate / json_rate:.2f}")
    return 0 if avro_rate >= json_rate / 2 else 1


if __name__ == "__main__":
    sys.exit(main())
