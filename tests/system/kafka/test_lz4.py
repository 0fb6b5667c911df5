"""The batches of Kafka's producers are stored with LZ4, and go out in that form to the clients that read it."""
import contextlib
import json
import random
import struct
import subprocess
import tempfile
from collections.abc import Iterable

import pytest

from support.batches import LZ4, MARK, ZSTD, batches_of, codecs, fetch, introduce, stored
from support.damage import scrub
from support.disks import flip, segments
from support.harness import FORMAT, PATIENCE, wait_for
from support.kafka import PRODUCE, TOPIC, batch, consume, crc32c, produce, retried
from support.kafka_port import KafkaServer, Wire, kafka_address, one_partition, pack
from support.kafka_transactions import Producer
from support.released import WITH_CUSTOMERS, unpack
from support.three_nodes import Cluster

CREATE = "CREATE STREAM t " + TOPIC.format(1)
LIBRDKAFKA, JAVA = "librdkafka", "apache-kafka-java"
CODEC = "ALTER STREAM t SET ('compression.type' = {})"
ONLY_FULL_BATCHES = "linger.ms=60000"  # a batch leaves when it has batch.num.messages, however slowly kcat reads


def event(n: int) -> bytes:
    return json.dumps({"n": n, "id": random.Random(n).randbytes(16).hex(), "text": "the same words " * 12}).encode()


def send(address: str, first: int, count: int = 100) -> bytes:
    """Each record's offset is its number, and 150 keys take turns."""
    sent = batch([(b"k%d" % (n % 150), event(n)) for n in range(first, first + count)])
    assert retried(lambda: produce(address, "t", sent)) == (0, first)
    return sent


def stored_codecs(server: KafkaServer) -> list[int]:
    server.sql("SELECT count(*) FROM t")  # it waits for what was acknowledged
    return codecs(stored(server.data + "/d"))


def fetched_by(address: str, software: str | None, offset: int = 0, bytes_max: int = 1 << 20) -> bytes:
    with contextlib.closing(Wire(address)) as wire:
        return fetch(introduce(wire, software) if software else wire, "t", offset, bytes_max)


def check_consumers(address: str, numbers: Iterable[int]) -> None:
    """librdkafka gets LZ4, unless it has no name."""
    wanted = [b"%d %s" % (n, event(n)) for n in numbers]
    for software in LIBRDKAFKA, "unknown":
        words = ["-X", "check.crcs=true", "-X", "client.software.name=" + software, "-f", "%o %s\n"]
        assert consume(address, "t", *words) == wanted, software


def frame_of(number: int, records: bytes) -> bytes:
    return pack("B", pack("hhiSShiA", PRODUCE, 3, number, "wire", None, -1, 30_000,
                          one_partition("t", pack("iB", 0, records))))


def test_lz4_goes_only_to_clients_that_certainly_read_it() -> None:
    with KafkaServer() as server:
        server.sql(CREATE)
        sent = [send(server.kafka, 0), send(server.kafka, 100, 1), send(server.kafka, 101, 900)]
        assert stored_codecs(server) == [MARK | LZ4, 0, MARK | LZ4]
        size = sum(map(len, sent))
        assert server.sql("SELECT bytes FROM sys.streams") == [[size]]
        for software in None, "kafkajs", "aiokafka", "kgo", JAVA:
            got = fetched_by(server.kafka, software)
            assert codecs(got) == [0] * 3 and [one[43:] for one in batches_of(got)] == [one[43:] for one in sent]
        for software in LIBRDKAFKA, "confluent-kafka-python", "rust-rdkafka":
            assert codecs(fetched_by(server.kafka, software)) == [LZ4, 0, LZ4]
        assert len(fetched_by(server.kafka, LIBRDKAFKA)) < size / 3
        for limit, count in (1, 1), (size - 1, 2), (size, 3):
            assert len(batches_of(fetched_by(server.kafka, LIBRDKAFKA, 50, limit))) == count
        check_consumers(server.kafka, range(1001))
        server.sql(CODEC.format("'lz4'"))
        assert codecs(fetched_by(server.kafka, JAVA)) == [LZ4, 0, LZ4]
        assert codecs(fetched_by(server.kafka, "kafkajs")) == [0] * 3


def test_lz4_and_zstd_share_a_topic_through_kills_and_restarts() -> None:
    with KafkaServer() as server:
        server.sql(CREATE)
        send(server.kafka, 0)
        assert server.post("t", b"\n".join(map(event, range(100, 200))))[0] == 200
        server.sql(CODEC.format("'zstd'"))
        send(server.kafka, 200)
        server.kill()
        server.start()
        send(server.kafka, 300)
        server.sql(CODEC.format("DEFAULT"))
        assert server.stop() == 0
        server.start()
        send(server.kafka, 400)
        assert stored_codecs(server) == [MARK | codec for codec in (LZ4, ZSTD, ZSTD, ZSTD, LZ4)]
        assert codecs(fetched_by(server.kafka, LIBRDKAFKA)) == [LZ4, 0, 0, 0, LZ4]
        check_consumers(server.kafka, range(500))
        assert server.sql("SELECT count(*), sum(payload->>'n') FROM t") == [[500, sum(range(500))]]


def test_lz4_waits_for_a_topic_of_an_earlier_format_to_ask_for_it() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        unpack(WITH_CUSTOMERS, "clean", folder + "/d")  # it has format 9
        with KafkaServer(data=folder) as server, contextlib.closing(Wire(server.kafka)) as wire:
            introduce(wire, LIBRDKAFKA)
            for setting, codec in ("RETAIN 30d", 0), ("('compression.type' = DEFAULT)", 0), \
                    ("('compression.type' = 'lz4')", LZ4):
                server.sql("ALTER STREAM ledger SET " + setting)
                sent = batch([(b"k", event(n)) for n in range(100)])
                code, offset = retried(lambda: produce(server.kafka, "ledger", sent))
                server.sql("SELECT count(*) FROM ledger")  # it waits for what was acknowledged
                assert code == 0 and codecs(fetch(wire, "ledger", offset)) == [codec], setting


def test_lz4_batches_that_the_server_has_rebuilt_reach_views_and_consumers() -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (n INTEGER, DEDUP KEY (n) WITHIN 1h) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS events, sum(n) AS total FROM t")
        for numbers in range(100), range(50, 200):
            assert produce(server.kafka, "t", batch([(None, event(n)) for n in numbers]))[0] == 0
        assert stored_codecs(server) == [MARK | LZ4] * 2
        server.kill()
        server.start()
        check_consumers(server.kafka, range(200))
        assert server.sql("SELECT * FROM v") == [[200, sum(range(200))]]


def test_lz4_segments_count_plain_bytes_for_max_and_are_compressed_again() -> None:
    with KafkaServer() as server:
        server.sql(CREATE + " RETAIN 7d MAX 8MiB")  # segments of 1 MiB
        lines = b"\n".join(map(event, range(10_000)))
        subprocess.run(["kcat", "-b", server.kafka, "-P", "-t", "t", "-X", "batch.num.messages=500", "-X",
                        ONLY_FULL_BATCHES, "-X", "enable.idempotence=true"], input=lines, check=True, timeout=PATIENCE)
        assert server.sql("SELECT count(*) FROM t") == [[10_000]]
        assert server.sql("SELECT bytes FROM sys.streams")[0][0] > len(lines)
        assert server.stop() == 0  # only what a checkpoint lists is compressed
        server.start()
        wait_for(lambda: [path.endswith(".zst") for path in segments(server.data + "/d")] == [True, True, False],
                 "the sealed segments are compressed")
        assert set(codecs(fetched_by(server.kafka, LIBRDKAFKA))) == {LZ4}
        check_consumers(server.kafka, range(10_000))
        server.sql("ALTER STREAM t SET RETAIN 7d MAX 2MB")
        wait_for(lambda: server.sql("SELECT min(_offset) FROM t") != [[0]], "MAX removes a segment")
        assert server.sql("SELECT min(_offset) FROM t") == [[4000]]
        check_consumers(server.kafka, range(4000, 10_000))


def test_lz4_batches_lose_erased_and_compacted_records() -> None:
    with KafkaServer() as server:
        server.sql(CREATE)
        for first in 0, 100, 200:
            send(server.kafka, first)
        server.sql("DELETE FROM t WHERE _offset % 7 = 3 AND _offset >= 150")
        wait_for(lambda: len(consume(server.kafka, "t")) < 300, "the segment is rewritten")
        left = [n for n in range(300) if n % 7 != 3 or n < 150]
        check_consumers(server.kafka, left)
        server.sql("ALTER STREAM t SET ('cleanup.policy' = 'compact')")
        server.sql("ALTER STREAM t COMPACT")
        left = sorted({n % 150: n for n in left}.values())
        wait_for(lambda: len(consume(server.kafka, "t")) == len(left), "the topic is compacted")
        check_consumers(server.kafka, left)
        assert codecs(fetched_by(server.kafka, LIBRDKAFKA)) == [LZ4] * 3
        assert server.sql("SELECT _offset FROM t ORDER BY 1") == [[n] for n in left]
        assert server.sql("SELECT bytes FROM sys.streams")[0][0] > sum(len(event(n)) for n in left)
        assert server.stop() == 0
        assert server.cli("doctor", "--data", server.data + "/d").returncode == 0


def test_lz4_batches_of_a_transaction_appear_with_its_commit() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        server.sql(CREATE)
        producer = Producer(wire, "p")
        for numbers, commits in (range(100), True), (range(500, 600), False), (range(100, 200), True):
            assert producer.add("t") == 0 and producer.send("t", *map(event, numbers))[0] == 0
            assert producer.end(commits) == 0
        check_consumers(server.kafka, range(200))
        assert codecs(fetched_by(server.kafka, LIBRDKAFKA)) == [LZ4] * 2


def test_lz4_padding_stays_on_disk_and_makes_room_to_give_up_damage() -> None:
    with KafkaServer() as server:
        server.sql(CREATE)
        # These shrink to less than their empty records need, because their times are equal too.
        for _ in range(3):
            subprocess.run(["kcat", "-b", server.kafka, "-P", "-t", "t", "-X", "batch.num.messages=1000", "-X",
                            ONLY_FULL_BATCHES], check=True,
                           input=b"\n".join([b'{"n":1,"text":"the same words"}'] * 1000), timeout=PATIENCE)
        assert stored_codecs(server) == [MARK | LZ4] * 3
        assert len(fetched_by(server.kafka, LIBRDKAFKA)) < len(stored(server.data + "/d"))
        assert len(consume(server.kafka, "t", "-X", "check.crcs=true")) == 3000
        assert server.stop() == 0
        flip(segments(server.data + "/d")[0])
        server.start()
        assert codecs(fetched_by(server.kafka, LIBRDKAFKA)) == [LZ4]
        with contextlib.closing(introduce(Wire(server.kafka), LIBRDKAFKA)) as wire:
            assert wire.fetch("t", 1000) == (56, 3000, [])  # KAFKA_STORAGE_ERROR
        scrub(server)
        wait_for(lambda: server.sql("SELECT damaged_files FROM sys.nodes") == [[1]], "it is found")
        scrub(server, "--give-up")
        wait_for(lambda: server.sql("SELECT damaged_files FROM sys.nodes") == [[0]], "it is gone")
        assert server.sql("SELECT count(payload), max(_offset) FROM t") == [[2000, 2999]]
        assert consume(server.kafka, "t", "-Z").count(b"NULL") == 1000


def test_lz4_of_a_client_is_checked_as_a_client_s_also_with_the_server_s_mark() -> None:
    with KafkaServer() as server:
        server.sql(CREATE)
        send(server.kafka, 0)
        assert stored_codecs(server) == [MARK | LZ4]
        own = stored(server.data + "/d")

        def with_tail(tail: bytes) -> bytes:
            checked = own[21:] + tail
            return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
        assert produce(server.kafka, "t", with_tail(b"no frame")) == (87, -1)  # INVALID_RECORD
        assert produce(server.kafka, "t", with_tail(b"")) == (0, 100)
        assert stored_codecs(server) == [MARK | LZ4, LZ4]
        assert consume(server.kafka, "t", "-X", "check.crcs=true") == [event(n) for n in range(100)] * 2


def test_a_large_batch_is_checked_in_whatever_pieces_it_arrives() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        server.sql(CREATE)
        good = batch([(None, event(n)) for n in range(1000)])
        bad = good[:-9] + b"!" + good[-8:]
        requests = b"".join(frame_of(number, records) for number, records in enumerate([good, bad, good], 1))
        chance = random.Random(1)
        while requests:
            size = chance.choice([1, 3, 4000, 70_000, 300_000])
            wire.socket.sendall(requests[:size])
            requests = requests[size:]
            server.sql("SELECT 1")  # the server reads the piece meanwhile
        answers = [wire.receive("[S[ihqq]]i")[0][0][1][0][1:3] for _ in range(3)]
        assert answers == [[0, 0], [2, -1], [0, 1000]]  # 2: CORRUPT_MESSAGE
        assert consume(server.kafka, "t", "-X", "check.crcs=true") == [event(n) for n in range(1000)] * 2


@pytest.mark.costly
def test_lz4_is_stored_alike_on_all_nodes_is_healed_and_goes_on_under_another_leader() -> None:
    with Cluster() as cluster:
        def address() -> str:
            return kafka_address(cluster.leader().output())

        def are_all(wanted: list[int]) -> bool:
            with contextlib.suppress(FileNotFoundError):
                files = {stored(node.dir) for node in cluster.nodes}
                return len(files) == 1 and codecs(files.pop()) == wanted
            return False
        for node in cluster.nodes:
            node.extra = ["--kafka", "127.0.0.1:0"]
        cluster.start()
        wait_for(lambda: cluster.leader().sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format")
        cluster.leader().sql(CREATE)
        send(address(), 0)
        cluster.leader().kill()
        cluster.start()
        send(address(), 100)
        cluster.leader().sql("DELETE FROM t WHERE _offset % 2 = 1")
        wait_for(lambda: len(consume(address(), "t")) == 100 and are_all([MARK | LZ4] * 2), "equal segments")
        follower = cluster.others(cluster.leader())[0]
        flip(segments(follower.dir)[0])
        scrub(follower)
        wait_for(lambda: are_all([MARK | LZ4] * 2), "the segment is healed")
        cluster.make_leader(follower)
        check_consumers(address(), range(0, 200, 2))
