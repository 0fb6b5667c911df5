"""A transactional Kafka producer, written by hand."""
import struct
from collections.abc import Callable
from typing import Any

from support.harness import wait_for
from support.kafka import INIT_PRODUCER_ID, PRODUCE, batch, crc32c
from support.kafka_port import Wire, one_partition, pack

ADD_PARTITIONS, ADD_OFFSETS, END_TXN, TXN_OFFSET_COMMIT = 24, 25, 26, 28
LOADING, OLD_EPOCH, WRONG_STATE, WRONG_PRODUCER, CONCURRENT, NOT_ALLOWED, FENCED = 14, 47, 48, 49, 51, 53, 90


def compact(text: str) -> bytes:
    return bytes([len(text) + 1]) + text.encode()


def ask_flexible(wire: Wire, key: int, version: int, body: bytes) -> bytes:
    """The response after its throttle time."""
    wire.send(key, version, b"\0" + body + b"\0")
    wire.received += 1
    return wire.input.read(struct.unpack(">i", wire.input.read(4))[0])[9:]


def patiently(ask: Callable[[], Any]) -> Any:
    """Asks again, as a client does, while the first field of the answer says so."""
    answer: list[Any] = []

    def is_final() -> bool:
        answer[:] = ask()
        return answer[0] not in (LOADING, CONCURRENT)
    wait_for(is_final, "an answer of the coordinator")
    return answer


class Producer:
    def __init__(self, wire: Wire, name: str, timeout_ms: int = 600_000) -> None:
        self.wire, self.name = wire, name
        self.sequences: dict[str, int] = {}
        self.code, self.id, self.epoch = patiently(
            lambda: wire.ask(INIT_PRODUCER_ID, 0, pack("Si", name, timeout_ms), "ihqh")[1:])

    def claim(self) -> bytes:
        return pack("Sqh", self.name, self.id, self.epoch)

    def add(self, topic: str) -> Any:
        body = self.claim() + pack("A", one_partition(topic, pack("i", 0)))
        return patiently(lambda: self.wire.ask(ADD_PARTITIONS, 2, body, "i[S[ih]]")[1][0][1][0][1:])[0]

    def send(self, topic: str, *values: bytes, again: bool = False) -> tuple[int, ...]:
        """The error code and the base offset. Each record's key is a checksum of the start of its value."""
        sequence = self.sequences.get(topic, 0) - (len(values) if again else 0)
        plain = batch([(b"%x" % crc32c(value[:8]), value) for value in values], (self.id, self.epoch, sequence))
        checked = b"\0\x10" + plain[23:]
        records = plain[:17] + struct.pack(">I", crc32c(checked)) + checked
        body = pack("ShiA", self.name, -1, 30_000, one_partition(topic, pack("iB", 0, records)))
        code, offset = self.wire.ask(PRODUCE, 8, body, "[S[ihqqq[iS]S]]i")[0][0][1][0][1:3]
        if code == 0:
            self.sequences[topic] = sequence + len(values)
        return code, offset

    def add_group(self, group: str) -> Any:
        return patiently(lambda: self.wire.ask(ADD_OFFSETS, 2, self.claim() + pack("S", group), "ih")[1:])[0]

    def stage_offset(self, group: str, topic: str, offset: int, member: tuple[int, str] = (-1, "")) -> int:
        body = compact(self.name) + compact(group) + pack("qhi", self.id, self.epoch, member[0]) + compact(member[1])
        body += b"\0\2" + compact(topic) + b"\2" + pack("iqi", 0, offset, -1) + b"\0\0\0"
        return int(patiently(
            lambda: struct.unpack(">h", ask_flexible(self.wire, TXN_OFFSET_COMMIT, 3, body)[-5:-3]))[0])

    def end(self, commits: bool) -> Any:
        return patiently(lambda: self.wire.ask(END_TXN, 2, self.claim() + pack("b", commits), "ih")[1:])[0]
