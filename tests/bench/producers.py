#!/usr/bin/env python3
"""Produces JSON through Kafka's port, and prints the peak rate, the sustained rate, and each thread's CPU time.

The peak ends with the last acknowledgement. The sustained rate also waits until the sealed segments are compressed
again. Each of four connections has a partition. The server runs in the current folder.
"""
import argparse
import concurrent.futures
import contextlib
import glob
import os
import random
import tempfile
import time

from consumers import create, events, produce
from ingest import cpu_by_thread, harness, thread_table
from support.kafka_port import KafkaServer, Wire

PARTITIONS, BATCH_EVENTS, DIFFERENT_BATCHES = 4, 1000, 50


def measure(count: int) -> str:
    chance = random.Random(1)
    batches = [events(chance, BATCH_EVENTS) for _ in range(DIFFERENT_BATCHES)]
    with tempfile.TemporaryDirectory(prefix="weir-producers-", dir=".") as folder, \
            KafkaServer(data=os.path.abspath(folder)) as server:
        def send(partition: int) -> None:
            with contextlib.closing(Wire(server.kafka)) as wire:
                for number in range(count // PARTITIONS // BATCH_EVENTS):
                    assert produce(wire, "topic", batches[number % len(batches)], partition) == 0

        with contextlib.closing(Wire(server.kafka)) as creator:
            create(creator, "topic", PARTITIONS)
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(PARTITIONS) as pool:
            list(pool.map(send, range(PARTITIONS)))
        peak = count / (time.monotonic() - began)
        topic = os.path.dirname(glob.glob(f"{folder}/d/shards/0/streams/*/p{PARTITIONS - 1}")[0])
        harness.wait_for(lambda: len(glob.glob(topic + "/p*/*.log")) <= PARTITIONS,
                         "the compression of the sealed segments", 600)
        rate, used = count / (time.monotonic() - began), cpu_by_thread(server.pid())
    return (f"sustained {rate:,.0f} events/s, peak {peak:,.0f}; CPU {used.total() / count:.2f} us an event\n"
            + thread_table(used, count))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("weir", nargs="+")
    parser.add_argument("--events", type=int, default=20_000_000)
    options = parser.parse_args()
    for program in options.weir:
        harness.WEIR = os.path.abspath(program)
        print(f"{program}: {measure(options.events)}", flush=True)


if __name__ == "__main__":
    main()
