"""What the tests of the Kafka port share: a server with the port, kcat, and a client of single requests."""
import re
import socket
import struct
import subprocess
from collections.abc import Iterable
from typing import Any

from support.harness import PATIENCE, Server
from support.neighbours import program

FETCH, LIST_OFFSETS, METADATA, OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 1, 2, 3, 8, 9, 10
JOIN_GROUP, HEARTBEAT, LEAVE_GROUP, SYNC_GROUP, LIST_GROUPS, SASL_HANDSHAKE, API_VERSIONS = 11, 12, 13, 14, 16, 17, 18
CREATE_TOPICS, DELETE_TOPICS, EPOCH_END, SASL_AUTHENTICATE, DELETE_GROUPS, ALTER_CONFIGS, OFFSET_DELETE = \
    19, 20, 23, 36, 42, 44, 47


def kafka_address(log: str) -> str:
    return str(re.findall(r"Kafka +(127\.0\.0\.1:\d+)", log)[0])


class KafkaServer(Server):
    PORT = Server.PORT.replace("http:", "https?:")

    def __init__(self, extra: Iterable[str] = (), **options: Any) -> None:
        super().__init__(extra=["--kafka", "127.0.0.1:0", *extra], **options)

    @property
    def kafka(self) -> str:
        with open(self.log.name) as log:
            return kafka_address(log.read())


def kcat(address: str, *words: str) -> bytes:
    done = subprocess.run([program("kcat", "kcat"), "-b", address, "-m", "30", *words], capture_output=True,
                          stdin=subprocess.DEVNULL, timeout=PATIENCE)
    assert done.returncode == 0, done
    return done.stdout


def pack(types: str, *values: Any) -> bytes:
    """struct's letters, and: S a string, B bytes, A an array of packed elements. None is null."""
    out = b""
    for letter, value in zip(types, values, strict=True):
        if letter not in "SBA":
            out += struct.pack(">" + letter, value)
            continue
        value = value.encode() if isinstance(value, str) else value
        out += struct.pack(">h" if letter == "S" else ">i", -1 if value is None else len(value))
        out += b"".join(value or []) if letter == "A" else value or b""
    return out


def unpack(types: str, data: bytes) -> list[Any]:
    """The letters of pack(), with an array's elements in brackets. All bytes must be used."""
    at = 0

    def take(letter: str) -> Any:
        nonlocal at
        if letter in "SB":
            size = max(take("h" if letter == "S" else "i"), 0)
            at += size
            return data[at - size:at].decode() if letter == "S" else data[at - size:at]
        at += struct.calcsize(">" + letter)
        return struct.unpack_from(">" + letter, data, at - struct.calcsize(">" + letter))[0]

    def read(letters: str) -> list[Any]:
        values: list[Any] = []
        while letters:
            end = next(i + 1 for i in range(len(letters)) if letters[:i + 1].count("[") == letters[:i + 1].count("]"))
            values.append([read(letters[1:end - 1]) for _ in range(take("i"))] if end > 1 else take(letters[0]))
            letters = letters[end:]
        return values

    result = read(types)
    assert at == len(data), (types, data)
    return result


def one_partition(topic: str, fields: bytes) -> list[bytes]:
    return [pack("SA", topic, [fields])]


class Wire:
    """One connection, in versions without tagged fields. It shares no code with the server or any client library."""

    def __init__(self, address: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", int(address.split(":")[1])), timeout=PATIENCE)
        self.input = self.socket.makefile("rb")
        self.sent = self.received = 0

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def is_closed_by_server(self) -> bool:
        try:
            return self.input.read(1) == b""
        except ConnectionResetError:
            return True

    def send(self, key: int, version: int, body: bytes) -> None:
        self.sent += 1
        self.socket.sendall(pack("B", pack("hhiS", key, version, self.sent, "wire") + body))

    def receive(self, types: str) -> list[Any]:
        self.received += 1
        number, *fields = unpack("i" + types, self.input.read(struct.unpack(">i", self.input.read(4))[0]))
        assert number == self.received
        return fields

    def ask(self, key: int, version: int, body: bytes, types: str) -> list[Any]:
        self.send(key, version, body)
        return self.receive(types)

    def log_in(self, user: str, password: str) -> Any:
        code, offered = self.ask(SASL_HANDSHAKE, 1, pack("S", "PLAIN"), "h[S]")
        assert code == 0 and offered in ([["PLAIN"]], [["PLAIN"], ["SCRAM-SHA-256"], ["SCRAM-SHA-512"]]), offered
        return self.ask(SASL_AUTHENTICATE, 0, pack("B", f"\0{user}\0{password}"), "hSB")[0]

    def metadata(self, *topics: str, create: bool = False) -> dict[str, Any]:
        body = pack("Ab", [pack("S", topic) for topic in topics] or None, create)
        _, brokers, cluster, controller, found = self.ask(METADATA, 7, body, "i[iSiS]Si[hSb[hiii[i][i][i]]]")
        return {"brokers": {number: f"{host}:{port}" for number, host, port, _ in brokers}, "cluster": cluster,
                "controller": controller, "codes": {name: code for code, name, *_ in found},
                "partitions": {name: partitions for _, name, _, partitions in found}}

    def send_fetch(self, topic: str, offset: int, wait_ms: int = 0, bytes_max: int = 1 << 20, epoch: int = -1) -> None:
        topics = one_partition(topic, pack("iiqqi", 0, epoch, offset, -1, bytes_max))
        self.send(FETCH, 11, pack("iiiibiiAAS", -1, wait_ms, 1, bytes_max, 1, 0, -1, topics, [], ""))

    def fetched(self) -> tuple[int, int, list[range]]:
        """The code, the end of the partition, and the offsets of each batch."""
        _, code, end, stable, _, aborted, _, records = self.receive("ihi[S[ihqqq[qq]iB]]")[3][0][1][0]
        assert stable == end and aborted == []
        batches = []
        while records:
            base, size = struct.unpack_from(">qi", records)
            batches.append(range(base, base + struct.unpack_from(">i", records, 57)[0]))
            records = records[12 + size:]
        return code, end, batches

    def fetch(self, topic: str, offset: int, **options: int) -> tuple[int, int, list[range]]:
        self.send_fetch(topic, offset, **options)
        return self.fetched()

    def offset_at(self, topic: str, time_ms: int) -> tuple[int, int]:
        body = pack("iA", -1, one_partition(topic, pack("iq", 0, time_ms)))
        _, code, _, offset = self.ask(LIST_OFFSETS, 1, body, "[S[ihqq]]")[0][0][1][0]
        return code, offset

    def epoch_end(self, topic: str, epoch: int) -> Any:
        body = pack("A", one_partition(topic, pack("iii", 0, -1, epoch)))
        return self.ask(EPOCH_END, 2, body, "i[S[hiiq]]")[1][0][1][0][3]

    def create(self, topic: str, partitions: int = 1, **configs: str) -> Any:
        listed = [pack("SS", name.replace("_", "."), value) for name, value in configs.items()]
        body = pack("Aib", [pack("SihAA", topic, partitions, 3, [], listed)], 30_000, False)
        return self.ask(CREATE_TOPICS, 4, body, "i[ShS]")[1][0][1]

    def delete(self, topic: str) -> Any:
        return self.ask(DELETE_TOPICS, 1, pack("Ai", [pack("S", topic)], 30_000), "i[Sh]")[1][0][1]

    def commit(self, group: str, topic: str, offset: int, member: tuple[int, str] = (-1, ""), note: str = "") -> Any:
        body = pack("SiSA", group, *member, one_partition(topic, pack("iqS", 0, offset, note)))
        return self.ask(OFFSET_COMMIT, 5, body, "i[S[ih]]")[1][0][1][0][1]

    def committed(self, group: str) -> dict[str, Any]:
        topics, code = self.ask(OFFSET_FETCH, 2, pack("SA", group, None), "[S[iqSh]]h")
        assert code == 0
        return {name: tuple(partitions[0][1:3]) for name, partitions in topics}

    def join_alone(self, group: str, topic: str) -> tuple[int, str]:
        """Becomes the only member, and takes partition 0. Returns the generation and the member's id."""
        protocols = [pack("SB", "range", pack("hAB", 0, [pack("S", topic)], None))]
        body = pack("SiSSA", group, 600_000, "", "consumer", protocols)
        code, generation, _, _, member, _ = self.ask(JOIN_GROUP, 0, body, "hiSSS[SB]")
        assert code == 0, code
        assignment = pack("hAB", 0, one_partition(topic, pack("i", 0)), None)
        body = pack("SiSA", group, generation, member, [pack("SB", member, assignment)])
        assert self.ask(SYNC_GROUP, 0, body, "hB") == [0, assignment]
        return generation, member

    def heartbeat(self, group: str, member: tuple[int, str]) -> Any:
        return self.ask(HEARTBEAT, 0, pack("SiS", group, *member), "h")[0]

    def groups(self) -> list[str]:
        return [name for name, _ in self.ask(LIST_GROUPS, 0, b"", "h[SS]")[1]]
