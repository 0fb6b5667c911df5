"""The manual's limits of the Kafka port, each just below it and far beyond it."""
import concurrent.futures
import contextlib
import gzip
import select
import struct
import time
from collections.abc import Callable, Iterable
from typing import Any

import pytest

from support.caps import capped
from support.foreign import varint as unsigned
from support.harness import noise, wait_for
from support.hooks import KEYS
from support.hurry import seconds_until
from support.kafka import PRODUCE, TOPIC, batch, crc32c, new_producer, retried
from support.kafka_port import JOIN_GROUP, OFFSET_FETCH, SYNC_GROUP, KafkaServer, Wire, pack
from support.kafka_transactions import (ADD_PARTITIONS, CONCURRENT, TXN_OFFSET_COMMIT, Producer, ask_flexible, compact,
                                        patiently)

MIB = 1 << 20
TOO_LARGE, COMMIT_TOO_LARGE, INVALID_CONFIG, POLICY_VIOLATION, MEMBER_ID_REQUIRED, GROUP_FULL = 10, 28, 40, 44, 79, 81
CONSUMER_HEARTBEAT = 68


def in_parallel(server: KafkaServer, ask: Callable[[Wire, int], Any], numbers: range, wires: int = 32) -> list[Any]:
    """The answers, in the order of the numbers."""
    def share(first: int) -> list[Any]:
        with contextlib.closing(Wire(address)) as wire:
            return [ask(wire, number) for number in numbers[first::wires]]
    address = server.kafka
    with concurrent.futures.ThreadPoolExecutor(wires) as pool:
        shares = list(pool.map(share, range(wires)))
    return [shares[index % wires][index // wires] for index in range(len(numbers))]


def create_topics(server: KafkaServer, names: Iterable[str], partitions: int) -> None:
    for name in names:
        server.sql(f"CREATE STREAM {name} {TOPIC.format(partitions)}")


def with_attributes(plain: bytes, attributes: int, records: bytes) -> bytes:
    checked = pack("h", attributes) + plain[23:61] + records
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def produce_to(wire: Wire, topic: str, partitions: Iterable[int], records: bytes, transaction: Any = None) -> Any:
    """For each partition, the code, the offset and the message."""
    body = pack("ShiA", transaction, -1, 60_000, [pack("SA", topic, [pack("iB", n, records) for n in partitions])])
    return [(one[1], one[2], one[-1]) for one in wire.ask(PRODUCE, 8, body, "[S[ihqqq[iS]S]]i")[0][0][1]]


def add_partitions(producer: Producer, topic: str, count: int) -> int:
    """It does not try again."""
    body = producer.claim() + pack("A", [pack("SA", topic, [pack("i", n) for n in range(count)])])
    return int(max(code for _, code in producer.wire.ask(ADD_PARTITIONS, 2, body, "i[S[ih]]")[1][0][1]))


def join(wire: Wire, group: str, size: int = 0, version: int = 1) -> Any:
    """The code, the generation and the member's id."""
    body = pack("SiiSSA", group, 600_000, 600_000, "", "consumer", [pack("SB", "range", bytes(size))])
    throttle = "i" if version > 1 else ""
    found = patiently(lambda: wire.ask(JOIN_GROUP, version, body, throttle + "hiSSS[SB]")[len(throttle):])
    return found[0], found[1], found[4]


def assign(wire: Wire, group: str, size: int) -> Any:
    code, generation, member = join(wire, group)
    body = pack("SiSA", group, generation, member, [pack("SB", member, bytes(size))])
    return wire.ask(SYNC_GROUP, 0, body, "hB") if code == 0 else [code, b""]


def subscribe(wire: Wire, member: str, pattern: str) -> tuple[int, bytes]:
    """With group.protocol=consumer. Returns the code and the whole response."""
    body = compact("g") + compact(member) + pack("ibbib", 0, 0, 0, 600_000, 0) + compact(pattern) + b"\0\1"

    def ask() -> tuple[int, bytes]:
        answer = ask_flexible(wire, CONSUMER_HEARTBEAT, 1, body)
        return struct.unpack_from(">h", answer)[0], answer
    code, answer = patiently(ask)
    return code, answer


# limit: Sending: a Kafka record batch
# limit: Sending: one value in it
# limit: Kafka: a Fetch
@pytest.mark.slow
def test_limits_of_a_kafka_batch_and_of_its_largest_value() -> None:
    def zipped(plain: bytes) -> bytes:
        return with_attributes(plain, 1, gzip.compress(plain[61:], 1))
    with KafkaServer() as server, capped(server), contextlib.closing(Wire(server.kafka)) as wire:
        assert wire.create("usual") == wire.create("most", max_message_bytes=str(10 * MIB)) == 0
        assert wire.create("more", max_message_bytes=str(100 * MIB)) == INVALID_CONFIG
        usual, most, beyond = (batch([(None, b"1" * size)]) for size in (9_999_900, 10 * MIB - 100, 16_000_000))
        for topic, fits, limit in ("usual", usual, 10_000_000), ("most", most, 10 * MIB):
            assert [produce_to(wire, topic, [0], one)[0][:2] for one in (fits, zipped(fits))] == [(0, 0), (0, 1)]
            for too_large in fits * 6, zipped(beyond), *([most, zipped(most)] if topic == "usual" else []):
                [(code, _, message)] = produce_to(wire, topic, [0], too_large)
                assert code == TOO_LARGE and str(limit) in message, (topic, message)
            assert server.sql(f"SELECT count(*), min(length(_value)) FROM {topic}") == [[2, limit - 100]]
        assert wire.fetch("most", 0, bytes_max=1000) == (0, 2, [range(1)])


# limit: Sending: idempotent Kafka producers
@pytest.mark.slow
def test_limit_of_idempotent_producers() -> None:
    def send(producer: int) -> set[int]:
        return {offset for _, offset, _ in produce_to(wire, "t", range(250), batch([(None, b"1")], (producer, 0, 0)))}
    with KafkaServer() as server, capped(server, cpu_seconds=120), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, "t", 250)
        producers = [retried(lambda: new_producer(server.kafka))[1] for _ in range(1200)]
        assert [send(one) for one in producers[:400]] == [{offset} for offset in range(400)]
        assert send(producers[0]) == {0}
        assert [send(one) for one in producers[400:]] == [{offset} for offset in range(400, 1200)]
        assert send(producers[800]) == {800} and send(producers[0]) == {1200}


# limit: Kafka: elements in a request
# limit: Kafka: a response
@pytest.mark.costly
def test_limits_of_the_elements_of_a_kafka_request_and_of_its_response() -> None:
    def response_bytes(partition: int, times: int) -> int:
        with contextlib.closing(Wire(server.kafka)) as asker:
            asker.send(OFFSET_FETCH, 2, pack("SiSi", "g", 1, "t", times) + pack("i", partition) * times)
            return len(asker.input.read(int.from_bytes(asker.input.read(4), "big")))
    with KafkaServer() as server, capped(server), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, "t", 2)
        assert patiently(lambda: [wire.commit("g", "t", 0, note="x" * 4096)]) == [0]
        assert response_bytes(1, 249_999) == 17 + 249_999 * 16 and response_bytes(1, 5_000_000) == 0
        assert response_bytes(0, 12_200) == 17 + 12_200 * 4112 and response_bytes(0, 249_999) == 0
        assert wire.metadata()["controller"] == 1


# limit: Kafka: time to log in
# limit: Kafka: time to send a request
@pytest.mark.slow
def test_limits_of_the_time_to_log_in_to_send_and_to_read() -> None:
    def closed(reason: str) -> int:
        metrics = server.request("GET", "/metrics", None, {"Authorization": "Bearer ops"})[2].decode()
        return int(metrics.split(f'weir_kafka_closed_total{{reason="{reason}"}} ')[1].split()[0])
    with KafkaServer(env=KEYS) as server, capped(server):
        sender, reader, idle = (Wire(server.kafka) for _ in range(3))
        assert [one.log_in("ops", "ops") for one in (sender, reader, idle)] == [0, 0, 0] and idle.create("t") == 0
        assert patiently(lambda: [idle.commit("g", "t", 0, note="x" * 4096)]) == [0]
        begun, silent = time.monotonic(), Wire(server.kafka)
        sender.socket.sendall(pack("i", 1000) + bytes(500))
        reader.send(OFFSET_FETCH, 2, pack("SiSi", "g", 1, "t", 3000) + bytes(4 * 3000))
        assert 9.9 <= seconds_until(lambda: closed("login"), "the end of the login", begun) < 60
        assert seconds_until(lambda: closed("deadline"), "the end of a slow client", begun) >= 119
        wait_for(lambda: closed("deadline") == 2, "the end of the other one")
        assert silent.is_closed_by_server() and sender.is_closed_by_server() and idle.metadata()["controller"] == 1


# limit: Kafka: time that a Fetch waits
@pytest.mark.costly
@pytest.mark.hurried
def test_limit_of_the_wait_of_a_fetch() -> None:
    with KafkaServer() as server, capped(server), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, "t", 1)
        assert wire.fetch("t", 0) == (0, 0, [])
        begun = time.monotonic()
        wire.send_fetch("t", 0, wait_ms=2 * 10 ** 9)
        assert seconds_until(lambda: select.select([wire.socket], [], [], 0)[0], "the response", begun) >= 30
        assert wire.fetched() == (0, 0, [])


# limit: Kafka: groups
@pytest.mark.slow
def test_limit_of_groups() -> None:
    with KafkaServer() as server, capped(server, cpu_seconds=60), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, "t", 1)
        assert patiently(lambda: [wire.commit("g0", "t", 0)]) == [0]
        assert set(in_parallel(server, lambda one, n: one.commit(f"g{n}", "t", n), range(10_000))) == {0}
        assert assign(wire, "g0", 1) == [0, b"\0"] and assign(wire, "more", 1)[0] == GROUP_FULL
        codes = set(in_parallel(server, lambda one, n: one.commit(f"g{n}", "t", n), range(10_000, 15_000)))
        assert codes == {COMMIT_TOO_LARGE}
        assert wire.committed("g9999") == {"t": (9999, "")}
        assert server.sql("SELECT count(*) FROM sys.groups") == [[10_000]]


# limit: Kafka: members of a group
@pytest.mark.slow
def test_limit_of_the_members_of_a_group() -> None:
    with KafkaServer(env={"WEIR_KAFKA_GROUP_SESSION_TIMEOUT": "10m"}) as server, capped(server, cpu_seconds=60):
        create_topics(server, "t", 256)
        assert set(in_parallel(server, lambda wire, n: subscribe(wire, f"m{n}", "t")[0], range(1000))) == {0}
        for code, answer in in_parallel(server, lambda wire, n: subscribe(wire, f"m{n}", "t"), range(1000, 5000)):
            assert code == GROUP_FULL and b"1000 members" in answer
        assert server.sql("SELECT members FROM sys.groups") == [[1000]]
        codes = in_parallel(server, lambda wire, _: join(wire, "classic", version=4)[0], range(5000), 1)
        assert codes == [MEMBER_ID_REQUIRED] * 1000 + [GROUP_FULL] * 4000


# limit: Kafka: a member's subscription
# limit: Kafka: all subscriptions and assignments
@pytest.mark.slow
def test_limits_of_subscriptions_and_assignments() -> None:
    with KafkaServer() as server, capped(server):
        assert in_parallel(server, lambda wire, n: assign(wire, f"a{n}", n * MIB), range(1, 11, 9), 2) == [
            [0, bytes(MIB)], [TOO_LARGE, b""]]
        assert set(in_parallel(server, lambda wire, n: join(wire, f"g{n}", MIB - 1000)[0], range(31))) == {0}
        assert set(in_parallel(server, lambda wire, n: join(wire, f"g{n}", MIB - 1000)[0], range(31, 320))) == {
            GROUP_FULL}
        assert assign(Wire(server.kafka), "last", MIB)[0] == GROUP_FULL


# limit: Kafka: a subscription with
@pytest.mark.slow
def test_limit_of_the_partitions_of_a_subscription() -> None:
    with KafkaServer() as server, capped(server, 1000, 240), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, [f"a{n}" for n in range(800)], 250)
        create_topics(server, [f"b{n}" for n in range(200)], 250)
        code, answer = subscribe(wire, "all", ".*")
        assert code == GROUP_FULL and b"200000 partitions" in answer
        code, answer = subscribe(wire, "most", "a.*")
        assert code == 0 and answer.count(unsigned(251) + b"".join(pack("i", n) for n in range(250))) == 800


# limit: Kafka: open transactions
# limit: Kafka: their partitions in one shard
@pytest.mark.slow
@pytest.mark.parametrize(("count", "partitions"), [(10_000, 1), (800, 250)], ids=["transactions", "partitions"])
def test_limits_of_the_open_transactions(count: int, partitions: int) -> None:
    def begin(wire: Wire, number: int) -> int:
        return add_partitions(Producer(wire, f"p{number}", 3_600_000), "t", partitions)
    with KafkaServer() as server, capped(server, cpu_seconds=120), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, "t", partitions)
        first = Producer(wire, "first", 3_600_000)
        assert add_partitions(first, "t", partitions) == 0
        assert set(in_parallel(server, begin, range(1, count))) == {0}
        assert set(in_parallel(server, begin, range(count, count + 1000))) == {CONCURRENT}
        assert first.send("t", b"1")[0] == first.end(True) == 0
        late = Producer(wire, "late")
        wait_for(lambda: add_partitions(late, "t", partitions) == 0, "room after the commit")
        wait_for(lambda: server.sql("SELECT count(*) FROM t") == [[1]], "the committed record")


# limit: Kafka: partitions and offsets of one transaction
@pytest.mark.costly
def test_limit_of_the_partitions_and_offsets_of_a_transaction() -> None:
    def stage(names: list[str], count: int) -> Any:
        offsets = [pack("iqS", partition, 7, "x" * 4096) for partition in range(count)]
        body = pack("SSqhA", "p", "g", producer.id, producer.epoch, [pack("SA", name, offsets) for name in names])
        return patiently(lambda: sorted({code for _, codes in wire.ask(TXN_OFFSET_COMMIT, 0, body, "i[S[ih]]")[1]
                                         for _, code in codes}))
    topics = [f"t{n}" for n in range(10)]
    with KafkaServer() as server, capped(server), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, topics, 256)
        producer = Producer(wire, "p")
        assert producer.add_group("g") == 0
        assert stage(topics, 256) == [COMMIT_TOO_LARGE] and stage(topics[:1], 253) == [0]
        codes = [patiently(lambda name=name: [add_partitions(producer, name, 256)])[0] for name in topics]
        assert codes == sorted(codes) and set(codes) == {0, POLICY_VIOLATION}
        assert producer.end(True) == 0
        wait_for(lambda: server.sql("SELECT count(*) FROM sys.group_offsets") == [[253]], "the committed offsets")


# limit: Kafka: records of one open transaction
# limit: Kafka: records of all open transactions
@pytest.mark.costly
def test_limits_of_the_records_of_open_transactions() -> None:
    """The settings are lowered, because the defaults would take 16 GiB of the disk. A batch is just under 64 KiB."""
    def fill(producer: Producer, sequences: range) -> set[tuple[int, str]]:
        said = set()
        for sequence in sequences:
            records = with_attributes(batch([(None, b"")], (producer.id, producer.epoch, sequence)), 0x10, one_record)
            said |= {(code, message) for code, _, message in produce_to(wire, "t", [0], records, producer.name)}
        return said

    def begin(name: str) -> Producer:
        producer = Producer(wire, name, 3_600_000)
        assert patiently(lambda: [add_partitions(producer, "t", 1)]) == [0]
        return producer

    def is_refused(said: set[tuple[int, str]], setting: str) -> bool:
        return any(code == POLICY_VIOLATION and setting in message for code, message in said)
    one_record = batch([(None, noise(65_000).encode())])[61:]
    env = {"WEIR_KAFKA_TRANSACTION_BYTES": "1MiB", "WEIR_KAFKA_STAGED_BYTES": "4MiB"}
    with KafkaServer(env=env) as server, capped(server), contextlib.closing(Wire(server.kafka)) as wire:
        create_topics(server, "t", 1)
        producers = [begin(f"p{n}") for n in range(5)]
        assert fill(producers[0], range(16)) == {(0, "")}
        assert is_refused(fill(producers[0], range(16, 17)), "kafka.transaction_bytes")
        assert [fill(producer, range(16)) for producer in producers[1:4]] == [{(0, "")}] * 3
        assert is_refused(fill(producers[4], range(1)), "kafka.staged_bytes")
        assert producers[0].end(False) == 0
        wait_for(lambda: fill(begin("late"), range(1)) == {(0, "")}, "room after the abort")
