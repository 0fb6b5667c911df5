"""Groups with group.protocol=consumer, request by request. tests/interop/groups.py has them with real clients."""
import json
import os
import struct
import tempfile
from typing import Any

from support import kafka_port as kafka
from support.disks import fill, small_disk, wait_until_full
from support.harness import wait_for
from support.kafka import DESCRIBE_GROUPS, logged_in
from support.kafka_port import KafkaServer, Wire, kafka_address, pack
from support.kafka_transactions import Producer, ask_flexible
from support.keys import Client, keys_variable
from support.sharded import Sharded

CONSUMER_HEARTBEAT, CONSUMER_DESCRIBE = 68, 69
LOADING, NOT_AVAILABLE, NOT_COORDINATOR, ILLEGAL_GENERATION, UNKNOWN_MEMBER, REBALANCING = 14, 15, 16, 22, 25, 27
TOPIC_REFUSED, GROUP_REFUSED, INVALID_REQUEST, NO_SUCH_GROUP = 29, 30, 42, 69
FENCED_EPOCH, UNRELEASED_INSTANCE, UNSUPPORTED_ASSIGNOR, STALE_EPOCH, INVALID_PATTERN = 110, 111, 112, 113, 128
UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID = 3, 100
LONG_SESSIONS = {"WEIR_KAFKA_GROUP_SESSION_TIMEOUT": "10m"}
Partitions = dict[bytes, list[int]]  # by topic id


def counted(items: list[bytes] | None) -> bytes:
    """An array of a flexible version."""
    assert len(items or []) < 127
    return b"\0" if items is None else bytes([len(items) + 1]) + b"".join(items)


def text(value: str | None) -> bytes:
    return counted(None if value is None else [bytes([byte]) for byte in value.encode()])


def read_flexible(types: str, data: bytes) -> list[Any]:
    """struct's letters, and: S a string, U an id, [] an array, () a struct, <> one that can be null, . empty tags."""
    at = 0

    def take(size: int) -> bytes:
        nonlocal at
        at += size
        return data[at - size:at]

    def varint() -> int:
        byte = take(1)[0]
        return byte if byte < 128 else byte - 128 + (varint() << 7)

    def read(letters: str) -> list[Any]:
        values: list[Any] = []
        while letters:
            end = next(i for i in range(1, len(letters) + 1)
                       if sum(map(letters[:i].count, "[(<")) == sum(map(letters[:i].count, "])>")))
            letter, inner, letters = letters[0], letters[1:end - 1], letters[end:]
            if letter == ".":
                assert take(1) == b"\0", (types, data)
            elif letter == "[":
                values.append([read(inner) if len(inner) > 1 else read(inner)[0] for _ in range(varint() - 1)])
            elif letter in "(<":
                values.append(read(inner)[0] if letter == "(" or take(1) == b"\1" else None)
            elif letter in "SU":
                values.append(take(16) if letter == "U" else take(max(varint() - 1, 0)).decode())
            else:
                values.append(struct.unpack(">" + letter, take(struct.calcsize(">" + letter)))[0])
        return values

    result = read(types)
    assert at == len(data), (types, data)
    return result


def ask(wire: Wire, key: int, version: int, body: bytes, types: str) -> list[Any]:
    """The fields of the response after its throttle time."""
    return read_flexible(types + ".", ask_flexible(wire, key, version, body))


def topic_id(wire: Wire, name: str) -> Any:
    body = counted([bytes(16) + text(name) + b"\0"]) + b"\0\0"
    return ask(wire, kafka.METADATA, 12, body, "[iSiS.]Si[hSUb[hiii[i][i][i].]i.]")[3][0][2]


def describe(wire: Wire, group: str) -> Any:
    member = "[SSSiSS[S]S([US[i].].)([US[i].].)b.]"
    return ask(wire, CONSUMER_DESCRIBE, 1, counted([text(group)]) + b"\0", f"[hSSSiiS{member}i.]")[0][0]


def list_groups(wire: Wire, *types: str) -> Any:
    return ask(wire, kafka.LIST_GROUPS, 5, counted([]) + counted([text(one) for one in types]), "h[SSSS.]")[1]


class Member:
    """Sends every field in every heartbeat, and at once takes what it is told."""

    def __init__(self, wire: Wire, name: str, *topics: str, group: str = "g", **fields: str) -> None:
        self.wire, self.name, self.topics, self.group, self.fields = wire, name, topics, group, fields
        self.epoch = self.interval_ms = 0
        self.message = ""
        self.owned: Partitions = {}

    def send(self, epoch: int, version: int = 1) -> Any:
        owned = [topic + counted([pack("i", one) for one in numbers]) + b"\0" for topic, numbers in self.owned.items()]
        body = text(self.group) + text(self.name) + pack("i", epoch) + text(self.fields.get("instance")) + text(None)
        body += pack("i", 600_000) + counted([text(topic) for topic in self.topics])
        body += text(self.fields.get("pattern")) * version + text(self.fields.get("assignor")) + counted(owned)
        code, self.message, *answer = ask(self.wire, CONSUMER_HEARTBEAT, version, body, "hSSii<[U[i].].>")
        if code == 0:
            self.name, self.epoch, self.interval_ms = answer[:3]
            self.owned = dict(answer[3] or [])
        return code

    def beat(self) -> int:
        """Returns how many partitions it has then."""
        wait_for(lambda: (code := self.send(self.epoch)) not in (LOADING, NOT_COORDINATOR) and self.check(code),
                 "a coordinator")
        return sum(map(len, self.owned.values()))

    def check(self, code: int) -> bool:
        assert code == 0, (code, self.message)
        return True

    def commit(self, topic: str, partition: int, offset: int, epoch: int) -> Any:
        offsets = counted([text(topic) + counted([pack("iqi", partition, offset, -1) + text("") + b"\0"]) + b"\0"])
        body = text(self.group) + pack("i", epoch) + text(self.name) + text(None) + offsets
        return ask(self.wire, kafka.OFFSET_COMMIT, 9, body, "[S[ih.].]")[0][0][1][0][1]

    def committed(self, epoch: int) -> tuple[int, list[int]]:
        body = counted([text(self.group) + text(self.name) + pack("i", epoch) + counted(None) + b"\0"]) + b"\0"
        _, topics, code = ask(self.wire, kafka.OFFSET_FETCH, 9, body, "[S[S[iqiSh.].]h.]")[0][0]
        return code, [partition[1] for _, partitions in topics for partition in partitions]


def settle(*members: Member) -> list[int]:
    """Returns how many partitions each has in the end. No two ever have the same."""
    for member in members * 5:
        member.beat()
        held = [(topic, one) for each in members for topic, numbers in each.owned.items() for one in numbers]
        assert len(held) == len(set(held)), held
    return [member.beat() for member in members]


def test_kafka_consumer_protocol_hands_partitions_over_and_survives_a_crash() -> None:
    with KafkaServer(env=LONG_SESSIONS) as server:
        wire = Wire(server.kafka)
        assert wire.create("t", 4) == 0
        a, b, t = Member(wire, "a", "t"), Member(wire, "b", "t"), topic_id(wire, "t")
        assert settle(a) == [4] and (a.epoch, a.interval_ms, a.owned) == (1, 5000, {t: [0, 1, 2, 3]})
        assert [b.beat(), a.beat(), b.beat()] == [0, 2, 0] and (a.epoch, b.epoch, b.interval_ms) == (1, 2, 500)
        assert server.sql("SELECT * FROM sys.groups") == [["g", "Reconciling", 2, 2, "consumer"]]
        assert server.sql("SELECT member, epoch FROM sys.group_members ORDER BY 1") == [["a", 1], ["b", 2]]
        assert a.commit("t", 3, 7, epoch=1) == 0  # it has not said yet that it gave this one up

        server.kill()
        server.start()
        a.wire = b.wire = wire = Wire(server.kafka)
        assert b.beat() == 0 and settle(a, b) == [2, 2] and (a.owned, b.owned) == ({t: [0, 1]}, {t: [2, 3]})
        epoch = a.epoch
        assert [a.commit("t", 0, 5, epoch=1), a.commit("t", 3, 8, epoch=1)] == [0, STALE_EPOCH]
        assert [b.committed(epoch), b.committed(-1), b.committed(1)] == [(0, [5, 7]), (0, [5, 7]), (STALE_EPOCH, [])]
        producer = Producer(wire, "copier")
        assert producer.add_group("g") == 0
        assert [producer.stage_offset("g", "t", 6, (1, name)) for name in ("b", "a")] == [ILLEGAL_GENERATION, 0]
        assert [a.send(epoch + 1), Member(wire, "c").send(epoch), Member(wire, "c", group="none").send(1)] == [
            FENCED_EPOCH, UNKNOWN_MEMBER, UNKNOWN_MEMBER]

        code, _, _, state, group_epoch, _, assignor, members, _ = describe(wire, "g")
        assert (code, state, group_epoch, assignor) == (0, "Stable", epoch, "uniform")
        assert members[1] == ["b", "", "", epoch, "wire", "/127.0.0.1", ["t"], "", *[[[t, "t", [2, 3]]]] * 2, 1]
        as_classic = wire.ask(DESCRIBE_GROUPS, 0, pack("A", [pack("S", "g")]), "[hSSSS[SSSBB]]")[0][0]
        assert as_classic[2:5] == ["Stable", "consumer", "uniform"]
        assert as_classic[5][1][4] == pack("hAB", 0, [pack("SA", "t", [pack("i", 2), pack("i", 3)])], b"")
        shown = json.loads(server.request("GET", "/v1/groups/g")[2])
        assert (shown["type"], shown["state"], shown["generation"]) == ("consumer", "Stable", epoch)
        assert [one["epoch"] for one in shown["consumers"]] == [epoch, epoch]
        assert [one["member"] for one in shown["offsets"]] == ["a", "a", "b", "b"]
        assert server.metric('weir_group_members{group="g",type="consumer"}') == 2
        assert server.cli("group", "rm", "g").returncode == 6

        assert b.send(-1) == 0 and settle(a) == [4] and a.send(-1) == 0
        assert list_groups(wire, "Consumer") == [["g", "consumer", "Empty", "consumer"]]
        assert list_groups(wire, "classic") == [] and describe(wire, "g")[3] == "Empty"
        assert wire.ask(kafka.DELETE_GROUPS, 0, pack("A", [pack("S", "g")]), "i[Sh]")[1] == [["g", 0]]
        assert describe(wire, "g")[0] == NO_SUCH_GROUP and server.sql("SELECT * FROM sys.groups") == []


def test_kafka_consumer_protocol_converts_a_classic_group_and_replaces_static_members() -> None:
    with KafkaServer(env=LONG_SESSIONS) as server:
        wire = Wire(server.kafka)
        assert wire.create("t", 2) == 0
        generation, old = wire.join_alone("g", "t")
        assert wire.commit("g", "t", 3, (generation, old)) == 0 and describe(wire, "g")[0] == NO_SUCH_GROUP
        assert server.sql("SELECT type, epoch FROM sys.groups, sys.group_members") == [["classic", None]]
        new, t = Member(wire, "", "t", instance="one"), topic_id(wire, "t")
        assert new.send(0, version=0) == 0 and new.owned == {t: [1]} and new.committed(new.epoch) == (0, [3])
        assert wire.heartbeat("g", (generation, old)) == REBALANCING

        protocols = [pack("SB", "range", pack("hAB", 0, [pack("S", "t")], None))]
        joined = wire.ask(kafka.JOIN_GROUP, 0, pack("SiSSA", "g", 600_000, old, "consumer", protocols), "hiSSS[SB]")
        assert joined == [0, new.epoch, "range", "", old, []]
        assert wire.ask(kafka.SYNC_GROUP, 0, pack("SiSA", "g", new.epoch, old, []), "hB") == [
            0, pack("hAB", 0, kafka.one_partition("t", pack("i", 0)), b"")]
        assert [wire.heartbeat("g", (epoch, old)) for epoch in (new.epoch, generation)] == [0, ILLEGAL_GENERATION]
        assert wire.ask(kafka.LEAVE_GROUP, 0, pack("SS", "g", old), "h") == [0] and settle(new) == [2]

        successor, epoch = Member(wire, "next", "t", instance="one"), new.epoch
        assert [successor.send(0), new.send(-2)] == [UNRELEASED_INSTANCE, 0]
        assert (successor.beat(), successor.epoch) == (2, epoch)
        assert successor.send(-1) == 0 and wire.join_alone("g", "t")[0] > epoch
        assert server.sql("SELECT type, members FROM sys.groups") == [["classic", 1]]


def test_kafka_consumer_protocol_follows_the_catalog_within_the_key() -> None:
    with KafkaServer(env={**keys_variable(), **LONG_SESSIONS}) as server:
        ops, theirs, ours = Client(server, "ops"), logged_in(server, "ops"), logged_in(server, "shop_reader")
        for statement in ("CREATE STREAM secret (n INTEGER) PARTITIONS 1",
                          "CREATE STREAM shop_a (n INTEGER) PARTITIONS 1 SHARD OF secret",
                          "CREATE STREAM shop_hidden AS SELECT n FROM secret"):
            ops.sql(statement)
        every, named = Member(ours, "a", group="shop_1", pattern="s.*"), Member(ours, "a", "shop_b", group="shop_2")
        assert settle(every) == [1] and list(every.owned) == [topic_id(ours, "shop_a")]
        assert settle(named) == settle(Member(ours, "a", group="shop_3", pattern="shop")) == [0]
        assert theirs.create("shop_b", 3) == 0 and settle(every) == [4] and settle(named) == [3]
        ops.sql("ALTER STREAM shop_b SET PARTITIONS 5")
        assert settle(named) == [5]
        assert ops.attempt("ALTER STREAM shop_b RENAME TO shop_c")[0] == 409
        ops.sql("CREATE STREAM later (n INTEGER) PARTITIONS 4")
        ops.sql("ALTER STREAM later RENAME TO shop_c")
        assert settle(every) == [10]
        dropped = topic_id(ours, "shop_b")
        ops.sql("DROP STREAM shop_b")
        assert settle(every) == [5] and settle(named) == [0]
        answer = ask_flexible(ours, kafka.METADATA, 12, counted([dropped + text("") + b"\0"]) + b"\0\0")
        assert pack("h", UNKNOWN_TOPIC_ID) + text("") + dropped in answer  # a null name would stop Java's consumer

        def refusal(*topics: str, **fields: str) -> Any:
            return Member(ours, "b", *topics, **{"group": "shop_1", **fields}).send(0)
        assert [refusal("secret"), refusal("none"), refusal(group="g")] == [TOPIC_REFUSED, TOPIC_REFUSED, GROUP_REFUSED]
        assert [refusal(pattern="("), refusal(assignor="sticky")] == [INVALID_PATTERN, UNSUPPORTED_ASSIGNOR]
        assert [every.send(0), every.send(-3), describe(ours, "shop_1")[0]] == [INVALID_REQUEST, INVALID_REQUEST, 0]
        assert settle(every, Member(theirs, "b", "secret", group="shop_1")) == [5, 1]
        assert [describe(ours, "shop_1")[0], describe(theirs, "shop_1")[0]] == [TOPIC_REFUSED, 0]
        assert "secret" not in repr(ours.ask(DESCRIBE_GROUPS, 0, pack("A", [pack("S", "shop_1")]), "[hSSSS[SSSBB]]"))


def test_kafka_consumer_protocol_keeps_old_offsets_out_of_a_topic_that_was_created_again() -> None:
    with KafkaServer(env=LONG_SESSIONS) as server:
        wire = Wire(server.kafka)
        assert [wire.create(name, 1) for name in ("t", "kept", "unread")] == [0, 0, 0]
        member, producer = Member(wire, "a", "t", "kept"), Producer(wire, "copier")
        assert settle(member) == [2] and producer.add_group("g") == 0
        server.sql("DROP STREAM t")
        assert wire.create("t", 1) == 0
        for partitions in (1, 2):  # before the member is told to give the old topic up, and after that
            codes = [member.commit(name, 0, 3, member.epoch) for name in ("t", "kept", "unread")]
            assert codes == [UNKNOWN_TOPIC, 0, 0]
            assert producer.stage_offset("g", "t", 3, (member.epoch, "a")) == ILLEGAL_GENERATION
            assert member.beat() == partitions
        assert member.committed(member.epoch) == (0, [3, 3])
        assert member.commit("t", 0, 0, member.epoch) == 0


def test_kafka_consumer_protocol_groups_are_in_a_backup() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with KafkaServer(env=LONG_SESSIONS) as server:
            wire = Wire(server.kafka)
            assert wire.create("t", 3) == 0
            a, b = Member(wire, "a", "t"), Member(wire, "b", "t")
            assert sorted(settle(b, a)) == [1, 2]
            before = a.epoch, a.owned, b.owned
            assert server.cli("backup", "create", folder + "/backup").returncode == 0
            assert server.cli("backup", "restore", "--resume", folder + "/backup",
                              "--data", folder + "/d").returncode == 0
        with KafkaServer(data=folder, env=LONG_SESSIONS) as server:
            a.wire = b.wire = Wire(server.kafka)
            settle(a, b)
            assert (a.epoch, a.owned, b.owned) == before


def test_kafka_consumer_protocol_removes_a_silent_member() -> None:
    timers = {"WEIR_KAFKA_GROUP_SESSION_TIMEOUT": "200ms", "WEIR_KAFKA_GROUP_HEARTBEAT_INTERVAL": "100ms"}
    with KafkaServer(env=timers) as server:
        member = Member(Wire(server.kafka), "a", "t")
        assert member.beat() == 0 and member.interval_ms == 100
        wait_for(lambda: server.sql("SELECT state FROM sys.groups") == [["Empty"]], "the session's end")
        assert member.send(member.epoch) == UNKNOWN_MEMBER


def test_kafka_consumer_protocol_keeps_the_partitions_of_a_shard_that_is_down() -> None:
    with Sharded(extra=["--kafka", "127.0.0.1:0"], env=LONG_SESSIONS) as cluster:
        cluster.start()
        first, second = cluster.nodes
        first.sql("CREATE STREAM s0 (n INTEGER) PARTITIONS 1 SHARD 0")
        member = Member(Wire(kafka_address(first.output())), "a", pattern="s.")
        assert member.beat() == 1
        first.sql("CREATE STREAM s1 (n INTEGER) PARTITIONS 1 SHARD 1")
        wait_for(lambda: member.beat() == 2, "the other shard's stream")
        before = member.epoch, member.owned
        second.kill()
        first.kill()
        first.start()
        first.wait_for_output("Kafka ")
        member.wire = Wire(kafka_address(first.output()))
        assert settle(member) == [2] and (member.epoch, member.owned) == before
        assert settle(member, Member(member.wire, "b", "s0", "s1")) == [1, 1]


def test_kafka_consumer_protocol_changes_nothing_on_a_full_disk() -> None:
    with small_disk("320m") as point, KafkaServer(data=point, env=LONG_SESSIONS) as server:
        wire = Wire(server.kafka)
        assert wire.create("t", 2) == 0
        a, b = Member(wire, "a", "t"), Member(wire, "b", "t")
        assert settle(a) == [2]
        ballast = fill(point)
        wait_until_full(server)
        assert [b.send(0), a.beat(), a.epoch, len(describe(wire, "g")[7])] == [NOT_AVAILABLE, 2, 1, 1]
        os.unlink(ballast)
        wait_for(lambda: b.send(0) == 0, "room on the disk")
        assert settle(a, b) == [1, 1]


def test_kafka_clients_cannot_create_consumer_offsets() -> None:
    name = "__consumer_offsets"
    with KafkaServer() as server:
        wire = Wire(server.kafka)
        assert wire.metadata(name, "other", create=True)["codes"] == {name: 3, "other": 0} and wire.create(name) == 17
        server.sql(f"CREATE STREAM {name} (n INTEGER)")
        assert wire.metadata(name)["codes"] == {name: 0}
