#!/usr/bin/python3
"""Kafka transactions with librdkafka (Debian's python3-confluent-kafka). Servers run in the current folder.

rate   records a second with a commit every 100 ms, beside an Apache Kafka that syncs every append. Kafka comes from
       Maven, unless KAFKA_LIBS names a folder with its jars
large  one transaction of --mb megabytes: the server's peak memory, and another producer's latency during the commit
"""
import argparse
import contextlib
import glob
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

import confluent_kafka
import confluent_kafka.admin

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "system"))
from support import harness  # noqa: E402
from support.kafka_port import KafkaServer  # noqa: E402

RECORD = os.urandom(500).hex().encode()
PATIENCE = 120


@contextlib.contextmanager
def apache_kafka(folder: str) -> Iterator[str]:
    libs = os.environ.get("KAFKA_LIBS")
    if not libs:
        libs = folder + "/libs"
        subprocess.run(["mvn", "-q", "-B", "-f", HERE + "/peers/pom.xml", "dependency:copy-dependencies",
                        f"-DoutputDirectory={libs}", f"-DmarkersDirectory={folder}/markers"], check=True)
    port, controller = harness.free_ports(2)
    with open(folder + "/kafka.properties", "w") as file:
        file.write(f"""process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
controller.listener.names=CONTROLLER
log.dirs={folder}/kafka
log.flush.interval.messages=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
""")
    java = ["java", "-Xms1G", "-Xmx1G", "-cp", libs + "/*"]
    quiet: dict[str, Any] = {"cwd": folder, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg",
                    "-c", "kafka.properties"], check=True, **quiet)
    with subprocess.Popen([*java, "kafka.Kafka", "kafka.properties"], **quiet) as broker:
        try:
            yield f"127.0.0.1:{port}"
        finally:
            broker.kill()


def producer_of(address: str, topic: str, is_transactional: bool = True) -> Any:
    settings = {"bootstrap.servers": address, "log_level": 0, "reconnect.backoff.max.ms": 200}
    admin = confluent_kafka.admin.AdminClient(settings)
    admin.create_topics([confluent_kafka.admin.NewTopic(topic, 1, 1)], request_timeout=PATIENCE)[topic].result()
    settings |= {"transactional.id": topic, "transaction.timeout.ms": 600_000} if is_transactional else {"linger.ms": 0}
    producer = confluent_kafka.Producer({**settings, "queue.buffering.max.kbytes": 16 << 10})
    producer.list_topics(topic, PATIENCE)
    if is_transactional:
        producer.init_transactions(PATIENCE)
    return producer


def send_hundred(producer: Any, topic: str) -> None:
    for _ in range(100):
        while True:
            try:
                producer.produce(topic, RECORD)
                break
            except BufferError:
                producer.poll(0.001)
    producer.poll(0)


def rate_of(producer: Any, seconds: float) -> float:
    began, sent = time.monotonic(), 0
    while time.monotonic() < began + seconds:
        producer.begin_transaction()
        due = time.monotonic() + 0.1
        while time.monotonic() < due:
            send_hundred(producer, "rate")
            sent += 100
        producer.commit_transaction(PATIENCE)
    return sent / (time.monotonic() - began)


def rate(folder: str, seconds: float) -> None:
    with apache_kafka(folder) as kafka, KafkaServer(data=folder) as server:
        ours, theirs = producer_of(server.kafka, "rate"), producer_of(kafka, "rate")
        rate_of(theirs, seconds)  # warms up the JVM
        runs = [(rate_of(ours, seconds / 3), rate_of(theirs, seconds / 3)) for _ in range(3)]
        weir, other = (statistics.median(run[who] for run in runs) for who in (0, 1))
        print(f"records of {len(RECORD):,} bytes a second, with a commit every 100 ms: weir {weir:,.0f}, "
              f"Kafka that syncs {other:,.0f}, ratio {weir / other:.2f} (target 1)")


def large(folder: str, megabytes: int) -> None:
    with KafkaServer(data=folder) as server:
        producer, other = producer_of(server.kafka, "large"), producer_of(server.kafka, "other", False)
        records, began = megabytes * 1_000_000 // len(RECORD), time.monotonic()
        producer.begin_transaction()
        for _ in range(records // 100):
            send_hundred(producer, "large")
        producer.flush()
        staged, waits, is_over = time.monotonic(), [], threading.Event()

        def go_on() -> None:
            while not is_over.wait(0.005):
                before = time.monotonic()
                other.produce("other", b"x")
                other.flush()
                waits.append(time.monotonic() - before)
        thread = threading.Thread(target=go_on, daemon=True)
        thread.start()
        producer.commit_transaction(PATIENCE)
        harness.wait_for(lambda: server.sql("SELECT count(*) FROM sys.transactions") == [[0]], "the commit", 600)
        ended = time.monotonic()
        is_over.set()
        thread.join()
        assert server.sql("SELECT stored FROM sys.counters WHERE stream = 'large'") == [[records]]
        print(f"{megabytes:,} MB staged in {staged - began:.1f} s and committed in {ended - staged:.1f} s; "
              f"peak memory {harness.peak_memory(server.pid()) >> 20} MiB")
        print(f"another producer during the commit: {len(waits)} records, "
              f"median {statistics.median(waits) * 1000:.0f} ms, slowest {max(waits) * 1000:.0f} ms")
        harness.wait_for(lambda: not glob.glob(folder + "/d/shards/0/streams/32767_0/p*/*.log"),
                         "the staged files to go", PATIENCE)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["rate", "large"])
    parser.add_argument("weir")
    parser.add_argument("--seconds", type=float, default=12, help="of each broker")
    parser.add_argument("--mb", type=int, default=2000)
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    with tempfile.TemporaryDirectory(prefix="weir-transactions-", dir=os.getcwd()) as folder:
        rate(folder, options.seconds) if options.what == "rate" else large(folder, options.mb)


if __name__ == "__main__":
    main()
