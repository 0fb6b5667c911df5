#!/usr/bin/env python3
"""Many updates of few keys: the size of a compacted topic, beside the size of its last versions.

kcat sends the updates. The topic's size is that of all its files: segments, indexes, journal and column files. It
fails if, once the server is quiet, that is not below three times the size of the last keys and values.
"""
import argparse
import contextlib
import os
import random
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.kafka_port import KafkaServer, Wire, kcat  # noqa: E402


def topic_bytes(data: str) -> int:
    total = 0
    for part in "streams", "columns":
        for folder, _, names in os.walk(f"{data}/d/shards/0/{part}"):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    total += os.path.getsize(f"{folder}/{name}")
    return total


def send(address: str, path: str, updates: int, keys: int, rate: int) -> dict[str, str]:
    """Returns the last value of each key."""
    chance, last = random.Random(1), {}
    with open(path, "w") as lines:
        for number in range(updates):
            key = f"key{chance.randrange(keys)}"
            last[key] = f'{{"n":{number},"token":"{chance.getrandbits(320):080x}"}}'
            lines.write(f"{key}={last[key]}\n")
    producer = subprocess.Popen(["kcat", "-b", address, "-P", "-t", "t", "-K", "=", "-X", "enable.idempotence=true"],
                                stdin=subprocess.PIPE)
    assert producer.stdin
    began, sent = time.monotonic(), 0
    with open(path, "rb") as source:
        while piece := source.readlines(1 << 17):
            producer.stdin.writelines(piece)
            sent += len(piece)
            time.sleep(max(began + sent / rate - time.monotonic(), 0))
    producer.stdin.close()
    assert producer.wait() == 0
    print(f"{updates:,} updates in {time.monotonic() - began:.1f} s")
    return last


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--updates", type=int, default=10_000_000)
    parser.add_argument("--keys", type=int, default=100_000)
    parser.add_argument("--partitions", type=int, default=1)
    parser.add_argument("--rate", type=int, default=10**9, help="updates a second, at most")
    asked = parser.parse_args()
    harness.WEIR = os.path.abspath(asked.weir)
    with tempfile.TemporaryDirectory(dir=".") as data, KafkaServer(data=data) as server:
        with contextlib.closing(Wire(server.kafka)) as wire:
            assert wire.create("t", asked.partitions, cleanup_policy="compact") == 0
        sizes, done = [0], threading.Event()

        def watch() -> None:
            while not done.wait(0.2):
                sizes.append(topic_bytes(data))
        threading.Thread(target=watch, daemon=True).start()
        last = send(server.kafka, data + "/updates", asked.updates, asked.keys, asked.rate)
        sent = len(sizes)  # old files wait for a checkpoint, which comes every 5 s
        harness.wait_for(lambda: len(sizes) > sent + 50 and len(set(sizes[-50:])) == 1, "a quiet server", 600)
        done.set()
        read = kcat(server.kafka, "-C", "-t", "t", "-e", "-q", "-f", "%k=%s\n").decode().splitlines()
        assert dict(line.split("=") for line in read) == last, "a consumer ends with other values"
    wanted = sum(len(key) + len(value) for key, value in last.items())
    print(f"last versions: {wanted:,} bytes of {len(last):,} keys")
    print(f"topic: {sizes[-1]:,} bytes in {len(read):,} records, {sizes[-1] / wanted:.2f} times that")
    print(f"while it was written: at most {max(sizes):,} bytes, {max(sizes) / wanted:.2f} times that")
    return 0 if sizes[-1] < 3 * wanted else 1


if __name__ == "__main__":
    sys.exit(main())
