"""Record batches and single Kafka requests, written by hand."""
import contextlib
import importlib
import struct
from collections.abc import Callable, Sequence
from typing import Any

from support import harness, kafka_port as kafka
from support.harness import wait_for
from support.kafka_port import KafkaServer, Wire, kcat, one_partition, pack

TOPIC = ("(key TEXT FROM KEY, at TIMESTAMP FROM TIMESTAMP, payload JSON FROM '$', EVENT TIME at) "
         "PARTITIONS {} ON ERROR KEEP")
PRODUCE, DELETE_RECORDS, INIT_PRODUCER_ID, CREATE_PARTITIONS = 0, 21, 22, 37
NO_OFFSET = -2**31
Record = tuple[bytes | None, bytes | None]
DESCRIBE_GROUPS, DESCRIBE_ACLS, CREATE_ACLS, DELETE_ACLS = 15, 29, 30, 31


def varint(number: int) -> bytes:
    number, out = number << 1 ^ number >> 63, b""
    while number > 127:
        number, out = number >> 7, out + bytes([number & 127 | 128])
    return out + bytes([number])


def crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc = crc >> 8 ^ CRC_TABLE[crc & 255 ^ byte]
    return crc ^ 0xffffffff


def batch(records: Sequence[Record], producer: tuple[int, int, int] = (-1, -1, -1), ms: int = 5000) -> bytes:
    """`producer`: id, epoch and sequence. Each record has the header h=7. The latest time is wrong."""
    body = b""
    for number, parts in enumerate(records):
        record = b"\0" + varint(number) * 2 + b"".join(varint(-1) if p is None else varint(len(p)) + p for p in parts)
        body += varint(len(record) + 5) + record + b"\2\2h\0027"
    checked = struct.pack(">hiqqqhii", 0, len(records) - 1, ms, 0, *producer, len(records)) + body
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def ask(address: str, key: int, version: int, body: bytes, types: str) -> list[Any]:
    with contextlib.closing(Wire(address)) as wire:
        return wire.ask(key, version, body, types)


def produce(address: str, topic: str, records: bytes, partition: int = 0, acks: int = -1) -> tuple[int, ...]:
    """The error code and the base offset."""
    body = pack("ShiA", None, acks, 30_000, one_partition(topic, pack("iB", partition, records)))
    return tuple(ask(address, PRODUCE, 8, body, "[S[ihqqq[iS]S]]i")[0][0][1][0][1:3])


def new_producer(address: str, transaction: str | None = None) -> tuple[int, ...]:
    """The error code and the id."""
    return tuple(ask(address, INIT_PRODUCER_ID, 0, pack("Si", transaction, 0), "ihqh")[1:3])


def delete_records(address: str, topic: str, offset: int) -> tuple[int, ...]:
    """The new start and the error code."""
    body = pack("Ai", one_partition(topic, pack("iq", 0, offset)), 30_000)
    return tuple(ask(address, DELETE_RECORDS, 0, body, "i[S[iqh]]")[1][0][1][0][1:])


def create_partitions(address: str, topic: str, count: int, only_checks: bool = False) -> Any:
    body = pack("Aib", [pack("SiA", topic, count, None)], 30_000, only_checks)
    return ask(address, CREATE_PARTITIONS, 0, body, "i[ShS]")[1][0][1]


def retried(request: Callable[[], tuple[int, ...]]) -> tuple[int, ...]:
    """The first answer whose code does not mean "try again"."""
    answers = []

    def is_final() -> bool:
        answers.append(request())
        return answers[-1][0] not in (3, 5, 6, 7, 14)
    wait_for(is_final, "a final answer")
    return answers[-1]


def consume(address: str, topic: str, *words: str) -> list[bytes]:
    return kcat(address, "-C", "-t", topic, "-e", "-q", *words).splitlines()


def logged_in(server: KafkaServer, key: str) -> Wire:
    wire = Wire(server.kafka)
    assert wire.log_in(key, key) == 0
    return wire


def offset_of(wire: Wire, group: str, topic: str) -> tuple[int, ...]:
    """The code of the group, then the offset and the code of partition 0."""
    topics, code = wire.ask(kafka.OFFSET_FETCH, 2, pack("SA", group, one_partition(topic, pack("i", 0))),
                            "[S[iqSh]]h")
    return (code, *topics[0][1][0][1::2]) if topics else (code,)


def confluent_kafka() -> Any:
    try:
        return importlib.import_module("confluent_kafka")
    except ImportError:
        raise harness.Skip("this Python has no confluent_kafka (Debian: python3-confluent-kafka)") from None
