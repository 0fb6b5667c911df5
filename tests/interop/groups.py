#!/usr/bin/env python3
"""The Java client, librdkafka and franz-go in groups with group.protocol=consumer.

usage: groups.py path/to/weir [name-part ...]

It needs Java, Maven, Go and its module proxy, and confluent-kafka 2.12 or later from PyPI. What is missing is skipped.

A member is a process with the arguments NAME PROTOCOL BROKER..., where the protocol is consumer, eager or cooperative.
It reads the topic s in the group g, and leaves when its input ends. All members append to one file, which therefore has
their lines in the order of time: NAME takes|gives|loses PARTITION, and NAME reads PARTITION OFFSET.
"""
import collections
import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
from typing import Any

from connectors import module
from jars import java

from support import harness
from support.harness import Server, Skip, wait_for
from support.kafka_port import KafkaServer, kafka_address
from support.neighbours import program
from support.scripts import run_all
from support.three_nodes import Cluster

HERE = os.path.dirname(os.path.abspath(__file__))
BUILT = tempfile.TemporaryDirectory(prefix="weir-members-")
PATIENCE = 180
PARTITIONS = 6
TIMERS = {"WEIR_KAFKA_GROUP_SESSION_TIMEOUT": "15s", "WEIR_KAFKA_GROUP_HEARTBEAT_INTERVAL": "1s"}


@functools.cache
def java_member() -> list[str]:
    *words, jars = java("kafka")
    source = os.path.join(HERE, "kafka-java", "Member.java")
    subprocess.run([program("javac", "default-jdk-headless"), "-cp", jars, "-d", BUILT.name, source], check=True)
    return [*words, f"{jars}:{BUILT.name}", "Member"]


@functools.cache
def franz_go_member() -> list[str]:
    folder = shutil.copytree(os.path.join(HERE, "franz-go"), os.path.join(BUILT.name, "franz-go"), dirs_exist_ok=True)
    prepared = subprocess.run(["bash", "prepare.sh"], cwd=folder, capture_output=True, text=True)
    if prepared.returncode == 77:
        raise Skip(prepared.stdout.strip())
    subprocess.run(["go", "build", "-mod=mod", "-o", "one_member", "./member"], cwd=folder, check=True)
    return [os.path.join(folder, "one_member")]


def rdkafka_member() -> list[str]:
    if module("confluent_kafka").libversion()[1] < 0x020C0000:
        raise Skip("librdkafka is older than 2.12")
    return [sys.executable, os.path.join(HERE, "rdkafka_member.py")]


class Group:
    """Its members' processes, and the events that they must read. `server` takes the events and the queries."""

    def __init__(self, server: Server, brokers: list[str]) -> None:
        self.server, self.brokers = server, brokers
        self.lines = tempfile.NamedTemporaryFile(prefix="weir-group-")
        self.output = open(self.lines.name, "a", buffering=1)
        self.members: dict[str, subprocess.Popen[bytes]] = {}
        self.sent = 0
        server.sql(f"CREATE STREAM s (n INTEGER) PARTITIONS {PARTITIONS} BY n")

    def __enter__(self) -> "Group":
        return self

    def __exit__(self, *_: object) -> None:
        for name in list(self.members):
            self.kill(name)
        self.output.close()
        self.lines.close()

    def send(self) -> None:
        status, answer = self.server.post("s", "\n".join(json.dumps({"n": self.sent + n}) for n in range(30)))
        assert status == 200, answer
        self.sent += 30

    def join(self, name: str, command: list[str], protocol: str = "consumer") -> None:
        self.members[name] = subprocess.Popen([*command, name, protocol, *self.brokers], stdin=subprocess.PIPE,
                                              stdout=self.output)
        self.send()

    def leave(self, name: str) -> None:
        self.send()
        self.members[name].communicate(timeout=PATIENCE)
        assert self.members.pop(name).returncode == 0, name

    def kill(self, name: str) -> None:
        member = self.members.pop(name)
        member.kill()
        member.communicate()
        self.output.write(f"{name} dies\n")

    def replay(self) -> tuple[dict[str, str], int, int]:
        """Checks the lines so far. Returns each partition's owner, the events that were read, and the moves."""
        owners: dict[str, str] = {}
        ends: dict[str, int] = collections.Counter()
        moves = 0
        with open(self.lines.name) as file:
            lines = file.read().split("\n")[:-1]
        for number, line in enumerate(lines, 1):
            name, what, *at = line.split()
            if what == "dies":
                owners = {partition: owner for partition, owner in owners.items() if owner != name}
            elif what == "takes":
                assert owners.setdefault(at[0], name) == name, ("two owners", lines[:number][-30:])
                moves += 1
            elif what == "gives":
                assert owners.pop(at[0], name) == name, ("not its own", lines[:number][-30:])
            else:
                assert what == "reads" and owners.get(at[0]) == name, ("lost, or not its own", lines[:number][-30:])
                assert int(at[1]) <= ends[at[0]], ("a record was skipped", lines[:number][-30:])
                ends[at[0]] = max(ends[at[0]], int(at[1]) + 1)
        return owners, sum(ends.values()), moves

    def settle(self, kind: str = "consumer") -> int:
        """Waits until the members share evenly, and have read and committed everything. Returns the moves so far."""
        def is_even() -> bool:
            assert all(member.poll() is None for member in self.members.values()), "a member has ended"
            shares = collections.Counter(self.replay()[0].values())
            return shares == {name: PARTITIONS // len(self.members) for name in self.members}
        wait_for(is_even, f"even shares of {list(self.members)}", PATIENCE)
        self.send()
        wait_for(lambda: is_even() and self.replay()[1] == self.sent, "all events", PATIENCE)
        state = "SELECT type, state, members, (SELECT sum(committed) FROM sys.group_offsets) FROM sys.groups"
        want = [[kind, "Stable", len(self.members), self.sent]]
        wait_for(lambda: self.server.sql(state) == want, f"{want} in sys.groups", PATIENCE)
        return self.replay()[2]


def survives_changes(command: list[str]) -> None:
    with Cluster(env={"WEIR_KAFKA_LISTEN": "127.0.0.1:0", **TIMERS}) as cluster:
        cluster.start()
        with Group(cluster.leader(), [kafka_address(node.output()) for node in cluster.nodes]) as group:
            group.join("a", command)
            group.settle()
            group.join("b", command)
            group.join("c", command)
            group.settle()
            group.leave("a")
            moves = group.settle()

            leader = cluster.leader()
            leader.kill()
            group.server = cluster.leader()
            assert group.settle() == moves, "the failover has moved a partition"
            leader.start()
            cluster.wait_until_whole()

            group.join("d", command)
            wait_for(lambda: group.server.sql("SELECT members FROM sys.groups") == [[3]], "a third member", PATIENCE)
            cluster.leader().kill()  # in the middle of the handover
            group.server = cluster.leader()
            group.settle()
            group.send()
            group.kill("b")
            group.settle()


def moves_over(command: list[str]) -> None:
    for protocol in "eager", "cooperative":
        with KafkaServer(env=TIMERS) as server, Group(server, [server.kafka]) as group:
            for name in "a", "b", "c":
                group.join(name, command, protocol)
            group.settle("classic")
            for name in "a", "b", "c":
                group.leave(name)
                group.join(name + "2", command)
                group.settle()


def test_java_members_join_leave_and_die_while_leaders_are_killed() -> None:
    survives_changes(java_member())


def test_rdkafka_members_join_leave_and_die_while_leaders_are_killed() -> None:
    survives_changes(rdkafka_member())


def test_franz_go_members_join_leave_and_die_while_leaders_are_killed() -> None:
    survives_changes(franz_go_member())


def test_java_classic_group_moves_over_one_member_at_a_time() -> None:
    moves_over(java_member())


def test_rdkafka_classic_group_moves_over_one_member_at_a_time() -> None:
    moves_over(rdkafka_member())


def test_franz_go_classic_group_moves_over_one_member_at_a_time() -> None:
    moves_over(franz_go_member())


def test_rdkafka_follows_a_pattern_commits_in_a_transaction_and_describes() -> None:
    rdkafka_member()
    confluent, admins = module("confluent_kafka"), module("confluent_kafka.admin")
    with KafkaServer(env=TIMERS) as server:
        address = {"bootstrap.servers": server.kafka}
        consumer = confluent.Consumer({**address, "group.id": "g", "group.protocol": "consumer",
                                       "group.remote.assignor": "range", "auto.offset.reset": "earliest",
                                       "enable.auto.commit": False})
        consumer.subscribe(["^shop_.*"])
        seen: list[Any] = []
        for name in "other", "shop_a", "shop_b":
            server.sql(f"CREATE STREAM {name} (n INTEGER) PARTITIONS 1")
            assert server.post(name, '{"n": 1}')[0] == 200

        def poll() -> list[str]:
            seen.extend(consumer.consume(10, 0.1))
            return sorted(message.topic() for message in seen if not message.error())
        wait_for(lambda: poll() == ["shop_a", "shop_b"], "the events of both streams", PATIENCE)
        producer = confluent.Producer({**address, "transactional.id": "copier"})
        producer.init_transactions(PATIENCE)
        producer.begin_transaction()
        producer.send_offsets_to_transaction(consumer.position(consumer.assignment()),
                                             consumer.consumer_group_metadata(), PATIENCE)
        producer.commit_transaction(PATIENCE)
        assert [one.offset for one in consumer.committed(consumer.assignment(), PATIENCE)] == [1, 1]

        admin = admins.AdminClient(address)
        assert server.cli("group", "reset", "classic", "--stream", "other", "--to", "end").returncode == 0
        new, old = (admin.describe_consumer_groups([name])[name].result(PATIENCE) for name in ("g", "classic"))
        assert (new.type.name, new.state.name, new.partition_assignor, old.type.name) == (
            "CONSUMER", "STABLE", "range", "CLASSIC")
        assert [one.topic for one in new.members[0].assignment.topic_partitions] == ["shop_a", "shop_b"]
        listed = admin.list_consumer_groups(types={confluent.ConsumerGroupType.CONSUMER}).result(PATIENCE)
        assert [one.group_id for one in listed.valid] == ["g"]
        server.sql("DROP STREAM shop_a")
        wait_for(lambda: poll() and len(consumer.assignment()) == 1, "one partition", PATIENCE)
        consumer.close()


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
