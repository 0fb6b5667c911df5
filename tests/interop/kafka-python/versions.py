"""Sends every version of every request that the server offers, encoded by Apache Kafka's own definitions.

Each response must have exactly the fields of its version, and the error codes that are expected.
"""
import importlib.resources
import io
import json
import re
import socket
import struct
import sys
from collections.abc import Iterator
from typing import Any

CONSUMER_PROTOCOL = 68, 69  # kafka-python has no definitions of these requests
NUMBERS = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "bool": "?", "uuid": "16s"}
# By the name of a field. Others get their default, and an array of structs gets one element.
VALUES: dict[str, Any] = {
    "Name": "versions", "Topic": "versions", "ResourceName": "versions", "ResourceType": 2, "GroupId": "versions",
    "Key": "versions", "CoordinatorKeys": ["versions"], "GroupsNames": ["versions"], "TopicNames": ["versions"],
    "PartitionIndexes": [0], "Partitions": [0], "Groups": ["versions"], "Mechanism": "PLAIN", "Acks": -1,
    "AuthBytes": b"\0user\0password", "SessionTimeoutMs": 1000, "RebalanceTimeoutMs": 1, "ProtocolType": "other",
    "NumPartitions": -1, "ReplicationFactor": -1, "TimeoutMs": 30000, "TransactionalId": None, "Count": 1,
    "AllowAutoTopicCreation": True, "IncludeSynonyms": True, "Configs": [], "Assignments": [],
}
FETCHED: dict[str, Any] = {}  # the topic's id, by which newer versions fetch
EXPECTED = {"Produce": {2, 87}, "JoinGroup": {79}, "SyncGroup": {25}, "Heartbeat": {25}, "LeaveGroup": {25},
            "CreateTopics": {36}, "DeleteTopics": {3}, "DeleteGroups": {69}, "SaslAuthenticate": {34},
            "CreatePartitions": {37, 39}, "OffsetDelete": {69}, "DescribeAcls": {54}, "CreateAcls": {54},
            "DeleteAcls": {54}, "AddPartitionsToTxn": {49}, "AddOffsetsToTxn": {49}, "EndTxn": {49},
            "TxnOffsetCommit": {49}, "DescribeTransactions": {105}, "AlterPartitionReassignments": {39}}


def holds(versions: str, version: int) -> bool:
    low, _, high = versions.replace("+", "-999").replace("none", "999").partition("-")
    return int(low) <= version <= int(high or low)


class Codec:
    def __init__(self, version: int, is_flexible: bool, values: dict[str, Any]) -> None:
        self.version, self.is_flexible, self.values = version, is_flexible, values

    def fields(self, of: Any) -> list[Any]:
        return [field for field in of["fields"] if holds(field["versions"], self.version) and "tag" not in field]

    def length(self, letter: str, size: int) -> bytes:
        assert size < 127
        return bytes([size + 1]) if self.is_flexible else struct.pack(">" + letter, size)

    def write_struct(self, of: Any) -> bytes:
        out = b""
        for field in self.fields(of):
            value = self.values.get(field["name"], field.get("default"))
            if "fields" in field:
                out += self.length("i", 0) if value == [] else self.length("i", 1) + self.write_struct(field)
            else:
                out += self.write(field["type"], None if value == "null" else value, field["name"] in self.values)
        return out + (b"\0" if self.is_flexible else b"")

    def write(self, kind: str, value: Any, is_given: bool = False) -> bytes:
        if kind.startswith("[]"):
            return self.length("i", len(value or [])) + b"".join(self.write(kind[2:], one) for one in value or [])
        if kind == "uuid":
            return bytes(value if is_given else 16)
        if kind in NUMBERS:
            number = {"true": 1, "false": 0, "none": 0}.get(str(value).lower())
            number = int(str(value), 0) if number is None else number
            return struct.pack(">" + NUMBERS[kind], number)
        data = value.encode() if isinstance(value, str) else value or b""
        return self.length("h" if kind == "string" else "i", -1 if is_given and value is None else len(data)) + data

    def read_length(self, letter: str, source: io.BytesIO) -> int:
        if not self.is_flexible:
            return int(struct.unpack(">" + letter, source.read(struct.calcsize(letter)))[0])
        byte = source.read(1)[0]
        return (byte if byte < 128 else byte - 128 + (self.read_length(letter, source) + 1 << 7)) - 1

    def read(self, kind: str, field: Any, source: io.BytesIO) -> Iterator[int]:
        """Yields the error codes."""
        if kind in NUMBERS:
            value = struct.unpack(">" + NUMBERS[kind], source.read(struct.calcsize(">" + NUMBERS[kind])))[0]
            yield from [value] if field["name"].endswith("ErrorCode") else []
        elif kind.startswith("[]") or kind in ("string", "bytes", "records"):
            size = self.read_length("h" if kind == "string" else "i", source)
            assert size >= 0 or holds(field.get("nullableVersions", "none"), self.version), field["name"]
            for _ in range(size):
                yield from self.read(kind[2:], field, source) if kind.startswith("[]") else source.read(1)[:0]
        else:
            for member in self.fields(field):
                yield from self.read(member["type"], member, source)
            assert not self.is_flexible or source.read(1) == b"\0"


def ask(request: Any, response: Any, version: int) -> io.BytesIO:
    name = request["name"].removesuffix("Request")
    values = {**VALUES, "Name": "none", "TopicNames": ["none"]} if name == "DeleteTopics" else VALUES
    if name == "Fetch":
        values = {**VALUES, **FETCHED}
    if name == "JoinGroup":
        values = {**VALUES, "GroupId": f"join-{version}"}
    if "Txn" in name or name == "DescribeTransactions":
        values = {**VALUES, "TransactionalId": "versions", "TransactionalIds": ["versions"],
                  "V3AndBelowTransactionalId": "versions"}
    codec = Codec(version, holds(request["flexibleVersions"], version), values)
    frame = struct.pack(">hhih", request["apiKey"], version, 7, 0) + bytes(codec.is_flexible)
    frame += codec.write_struct(request)
    host, port = sys.argv[1].split(":")
    with socket.create_connection((host, int(port)), timeout=60) as link, link.makefile("rb") as answers:
        link.sendall(struct.pack(">i", len(frame)) + frame)
        body = answers.read(int.from_bytes(answers.read(4), "big"))
    header = struct.pack(">i", 7) + bytes(codec.is_flexible and name != "ApiVersions")
    assert body.startswith(header), (name, version, body)
    source = io.BytesIO(body[len(header):])
    codes = set(codec.read("response", response, source))
    assert source.read() == b"" and codes <= {0, *EXPECTED.get(name, ())}, (name, version, codes, body)
    return io.BytesIO(body[len(header):])


def main() -> None:
    known: dict[tuple[int, str], Any] = {}
    for file in importlib.resources.files("kafka.protocol.schemas").joinpath("resources").iterdir():
        if file.name.endswith(".json"):
            message = json.loads(re.sub(r"^\s*//.*", "", file.read_text(), flags=re.M))
            known[message.get("apiKey"), message["type"]] = message
    ask(known[3, "request"], known[3, "response"], 4)  # creates the topic
    FETCHED["TopicId"] = ask(known[3, "request"], known[3, "response"], 12).read().partition(b"versions")[2][:16]
    table = ask(known[18, "request"], known[18, "response"], 0).read()[6:]
    asked = 0
    for key, low, high in struct.iter_unpack(">hhh", table):
        if key in CONSUMER_PROTOCOL:
            continue
        for version in range(max(low, 3) if key == 0 else low, high + 1):
            ask(known[key, "request"], known[key, "response"], version)
            asked += 1
    print(f"{asked} versions of {len(table) // 6} requests")


main()
