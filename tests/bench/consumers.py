#!/usr/bin/env python3
"""What a Kafka consumer gets. Servers run in the current folder.

delay       200 records a second: the time from sending one until a waiting consumer has it, beside the producer's
            latency. A TARGET is a program, or the 127.0.0.1:PORT of any broker
compressed  fetching from a compressed segment, beside the newest one, which is not compressed
"""
import argparse
import contextlib
import glob
import os
import random
import statistics
import struct
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
import harness  # noqa: E402
from kafka_port import CREATE_TOPICS, KafkaServer, Wire, one_partition, pack  # noqa: E402
from test_kafka_produce import PRODUCE, batch  # noqa: E402

RATE = 200
SEGMENT_BYTES = 128 << 20


def produce(wire: Wire, topic: str, records: bytes) -> int:
    body = pack("ShiA", None, -1, 30_000, one_partition(topic, pack("iB", 0, records)))
    return int(wire.ask(PRODUCE, 3, body, "[S[ihqq]]i")[0][0][1][0][1])


def events(chance: random.Random, count: int) -> bytes:
    """A batch of web requests, about 250 bytes each."""
    paths = ["/", "/favicon.ico", "/docs/getting-started", "/assets/site.css"]
    values = [f'{{"event_id":"{chance.getrandbits(96):024x}","event_type":"http_access","timestamp":'
              f'{1_763_672_400_000 + chance.randrange(60_000)},"user_id":"10.{chance.randrange(78)}.0.'
              f'{chance.randrange(256)}","properties":{{"method":"GET","path":"{chance.choice(paths)}","status":200,'
              f'"bytes":{chance.randrange(200_000)},"referrer":"https://a.example/","agent":"Mozilla/5.0"}}}}'
              for _ in range(count)]
    return batch([(None, value.encode()) for value in values], ms=int(time.time() * 1000))


def create(wire: Wire, topic: str) -> None:
    body = pack("Aib", [pack("SihAA", topic, 1, 1, [], [])], 30_000, False)
    assert wire.ask(CREATE_TOPICS, 4, body, "i[ShS]")[1][0][1] == 0
    harness.wait_for(lambda: wire.fetch(topic, 0)[0] == 0, "the topic")


def delay(address: str, seconds: float) -> str:
    topic, record, count = f"delay_{time.time_ns()}", events(random.Random(42), 1), int(seconds * RATE)
    sent: list[float] = []
    acknowledged: list[float] = []
    received: list[float] = []
    with contextlib.closing(Wire(address)) as producer, contextlib.closing(Wire(address)) as consumer:
        def consume() -> None:
            while len(received) < count:
                code, _, batches = consumer.fetch(topic, len(received), wait_ms=500)
                assert code == 0, code
                received.extend([time.monotonic()] * len(batches))

        create(producer, topic)
        reader = threading.Thread(target=consume, daemon=True)
        reader.start()
        began = time.monotonic()
        for number in range(count):
            time.sleep(max(began + number / RATE - time.monotonic(), 0))
            sent.append(time.monotonic())
            assert produce(producer, topic, record) == 0
            acknowledged.append(time.monotonic())
        reader.join(60)
        producer.delete(topic)
    latency, seen = (statistics.quantiles([(end - start) * 1000 for start, end in zip(sent, ends, strict=True)], n=100)
                     for ends in (acknowledged, received))
    return (f"produce p50 {latency[49]:.2f} ms; produce to consume p50 {seen[49]:.2f} ms, p99 {seen[98]:.1f} ms; "
            f"ratio {seen[49] / latency[49]:.1f}")


def fetch_range(server: KafkaServer, offsets: range, seconds: float) -> tuple[float, float]:
    """Again and again. MB a second, and the server's CPU ms for one. Only the batches' headers are looked at."""
    began, ticks, total = time.monotonic(), harness.cpu_ticks(server.pid()), 0
    with contextlib.closing(Wire(server.kafka)) as wire:
        offset = offsets.start
        while time.monotonic() - began < seconds:
            wire.send_fetch("t", offset)
            response = wire.input.read(struct.unpack(">i", wire.input.read(4))[0])
            at = struct.calcsize(">iihiihsiihqqqiii")
            assert struct.unpack_from(">q", response, at)[0] == offset
            while at < len(response):
                offset += struct.unpack_from(">i", response, at + 57)[0]
                at += 12 + struct.unpack_from(">i", response, at + 8)[0]
            total += len(response)
            offset = offset if offset + 5_000 < offsets.stop else offsets.start
    cpu_ms = (harness.cpu_ticks(server.pid()) - ticks) * 1000 / os.sysconf("SC_CLK_TCK")
    return total / 1e6 / (time.monotonic() - began), cpu_ms / (total / 1e6)


def compressed(server: KafkaServer, seconds: float) -> str:
    chance = random.Random(42)
    batches = [events(chance, 1000) for _ in range(3)]  # they repeat beyond what compression sees
    count = int(1.5 * SEGMENT_BYTES / len(batches[0]))
    with contextlib.closing(Wire(server.kafka)) as wire:
        create(wire, "t")
        for number in range(count):
            assert produce(wire, "t", batches[number % 3]) == 0
    pattern = server.data + "/d/shards/0/streams/*/p0/*.log"
    harness.wait_for(lambda: (server.metric("weir_segments_compressed_total") or 0) > 0, "compression", 120)
    newest = max(int(os.path.basename(path)[:-4]) for path in glob.glob(pattern))
    plain_rate, plain_cpu = fetch_range(server, range(newest, count * 1000), seconds)
    rate, cpu = fetch_range(server, range(newest), seconds)
    return (f"uncompressed {plain_rate:,.0f} MB/s, CPU {plain_cpu:.2f} ms an MB; compressed {rate:,.0f} MB/s, CPU "
            f"{cpu:.2f} ms an MB; ratio of CPU {cpu / plain_cpu:.1f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["delay", "compressed"])
    parser.add_argument("targets", nargs="+", metavar="TARGET")
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement")
    options = parser.parse_args()
    for target in options.targets:
        if options.what == "delay" and not os.path.exists(target):
            delay(target, options.seconds / 2)  # for its JVM
            print(f"broker at {target}: {delay(target, options.seconds)}", flush=True)
            continue
        harness.WEIR = os.path.abspath(target)
        with tempfile.TemporaryDirectory(prefix="weir-consumers-", dir=".") as folder, \
                KafkaServer(data=os.path.abspath(folder)) as server:
            result = delay(server.kafka, options.seconds) if options.what == "delay" \
                else compressed(server, options.seconds)
        print(f"{target}: {result}", flush=True)


if __name__ == "__main__":
    main()
