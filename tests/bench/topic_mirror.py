#!/usr/bin/env python3
"""The first copy of a mirrored Kafka topic, beside kcat sending the same records to the Kafka port.

usage: topic_mirror.py path/to/weir [RECORDS]

The default is 3,000,000 records of about 250 bytes, in four partitions. A second server is the old cluster, and shares
the CPUs. Exit code 1: the copy has less than half the rate of the port.
"""
import os
import random
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.kafka import TOPIC  # noqa: E402
from support.kafka_port import KafkaServer, kcat  # noqa: E402
from support.targets import settings  # noqa: E402


def main(count):
    chance = random.Random(1)
    with KafkaServer() as old, KafkaServer(env=settings(None, kafka="kafka://" + old.kafka)) as new, \
            tempfile.NamedTemporaryFile("w") as lines:
        lines.writelines(f'{{"n":{n},"text":"{chance.randbytes(114).hex()}"}}\n' for n in range(count))
        lines.flush()
        old.sql("CREATE STREAM t " + TOPIC.format(4))
        began = time.monotonic()
        kcat(old.kafka, "-P", "-t", "t", "-X", "enable.idempotence=true", "-l", lines.name)
        port = count / (time.monotonic() - began)
        new.sql("CREATE SOURCE old FROM kafka('t')")
        began = time.monotonic()
        before = written = new.sql("SELECT written FROM sys.sources")[0][0]
        while written < count:
            time.sleep(0.05)
            [[written, error]] = new.sql("SELECT written, error FROM sys.sources")
            assert error is None, error
        copy = (count - before) / (time.monotonic() - began)
        assert new.sql("SELECT count(*) FROM t") == [[count]]
    print(f"Kafka port: {port:,.0f} records/s; copy: {copy:,.0f} records/s; ratio {copy / port:.2f} (target 0.50)")
    return int(copy < port / 2)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(main(int(sys.argv[2]) if len(sys.argv) > 2 else 3_000_000))
