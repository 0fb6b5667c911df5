"""Consumer groups: real consumers, their lag, restarts, failovers and the data format."""
import contextlib
import json
import shlex
from collections.abc import Callable
from typing import Any

import pytest

from support import kafka_port as kafka
from support.harness import Server, becomes_true, wait_for
from support.kafka import batch, confluent_kafka, delete_records, produce
from support.kafka_port import KafkaServer, Wire, kafka_address, kcat, one_partition, pack
from support.three_nodes import Cluster, Node


def send_numbers(server: Server, numbers: range, partitions: int = 1) -> None:
    server.sql(f"CREATE STREAM IF NOT EXISTS s (n INTEGER) PARTITIONS {partitions} BY n")
    assert server.post("s", "\n".join(json.dumps({"n": n}) for n in numbers))[0] == 200


def group_command(server: Server, *words: str) -> Any:
    done = server.cli("group", *words, "-o", "json")
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def test_kafka_two_consumers_share_partitions_and_read_each_event_once() -> None:
    confluent = confluent_kafka()
    with KafkaServer() as server:
        send_numbers(server, range(1), partitions=4)
        settings = {"bootstrap.servers": server.kafka, "group.id": "g", "auto.offset.reset": "earliest",
                    "heartbeat.interval.ms": 100, "fetch.wait.max.ms": 50}
        consumers = [confluent.Consumer(settings) for _ in range(2)]
        seen: list[int] = []

        def poll() -> list[int]:
            for consumer in consumers:
                for message in consumer.consume(1000, 0.01):
                    seen.append(json.loads(message.value())["n"])
                    consumer.commit(message, asynchronous=True)
            return [len(consumer.assignment()) for consumer in consumers]
        for consumer in consumers:
            consumer.subscribe(["s"])
        wait_for(lambda: poll() == [2, 2], "two partitions each")
        assert server.sql("SELECT state, members FROM sys.groups") == [["Stable", 2]]
        assert server.sql("SELECT count(DISTINCT member), count(*) FROM sys.group_offsets") == [[2, 4]]
        send_numbers(server, range(1, 100))
        wait_for(lambda: poll() and len(set(seen)) == 100, "all events")
        assert sorted(n for n in seen if n > 0) == list(range(1, 100))  # the first one may be read amid a rebalance
        consumers.pop().close()
        wait_for(lambda: poll() == [4], "one consumer with all partitions")
        consumers.pop().close()
        wait_for(lambda: server.sql("SELECT state FROM sys.groups") == [["Empty"]], "an empty group")
        assert server.sql("SELECT sum(committed), sum(lag), max(lag_ms) FROM sys.group_offsets") == [[100, 0, 0]]


def test_kafka_lag_is_shown_and_a_stopped_group_is_reset() -> None:
    with KafkaServer() as server:
        send_numbers(server, range(10))
        wire = Wire(server.kafka)
        member = wire.join_alone("a/b c", "s")
        assert wire.commit("a/b c", "s", 4, member) == 0
        row = server.sql("SELECT * FROM sys.group_offsets")[0]
        assert row[:6] == ["a/b c", "s", 0, 4, 10, 6] and 0 <= row[6] < 600_000 and row[7] == member[1]
        assert server.sql("SELECT client_id, host FROM sys.group_members") == [["wire", "127.0.0.1"]]
        assert server.metric('weir_group_lag_events{group="a/b c",stream="s"}') == 6
        assert [(one["name"], one["members"], one["lag"]) for one in group_command(server, "ls")] == [("a/b c", 1, 6)]
        assert group_command(server, "info", "a/b c")[0]["committed"] == 4

        forget = pack("SA", "a/b c", one_partition("s", pack("i", 0)))
        assert wire.ask(kafka.OFFSET_DELETE, 0, forget, "hi[S[ih]]")[2] == [["s", [[0, 86]]]]
        assert wire.ask(kafka.DELETE_GROUPS, 0, pack("A", [pack("S", "a/b c")]), "i[Sh]")[1] == [["a/b c", 68]]
        for words in (["reset", "a/b c", "--to", "end"], ["rm", "a/b c"]):
            refused = server.cli("group", *words)
            assert refused.returncode == 6 and b"stop its consumers" in refused.stderr, refused
        assert wire.ask(kafka.LEAVE_GROUP, 0, pack("SS", "a/b c", member[1]), "h") == [0]
        wait_for(lambda: group_command(server, "ls")[0]["state"] == "Empty", "an empty group")

        for where, want in ("--to=end", 10), ("--to=1h", 0), ("--offset=99", 10), ("--offset=8", 8):
            assert group_command(server, "reset", "a/b c", where)[0]["committed"] == want
        assert group_command(server, "reset", "a/b c", "--to", "beginning", "--dry-run")[0]["lag"] == 10
        assert [server.cli("group", "reset", "a/b c", *words).returncode for words in ([], ["--to", "soon"])] == [2, 1]
        assert kcat(server.kafka, "-G", "a/b c", "-e", "-q", "s") == b'{"n": 8}\n{"n": 9}\n'
        wait_for(lambda: server.cli("group", "rm", "a/b c").returncode == 0, "the group's end")
        assert wire.groups() == [] and server.cli("group", "info", "a/b c").returncode == 5


def test_kafka_a_group_survives_a_crash_and_its_offsets_go_with_their_stream() -> None:
    with KafkaServer() as server:
        send_numbers(server, range(10))
        wire = Wire(server.kafka)
        member = wire.join_alone("g", "s")
        assert [wire.commit("g", "s", 1), wire.commit("g", "s", 1, (9, member[1]))] == [25, 22]
        assert wire.commit("", "s", 1) == 24
        assert [wire.commit("g", "none", 1, member), wire.commit("g", "s", 1, member, "x" * 4097)] == [3, 12]
        for offset, end in ((3, server.stop), (4, server.kill)):
            assert wire.commit("g", "s", offset, member, "note") == 0
            end()
            server.start()
            wire = Wire(server.kafka)
            assert wire.heartbeat("g", member) == 0 and wire.committed("g") == {"s": (offset, "note")}
        server.sql("DROP STREAM s")
        send_numbers(server, range(10))
        assert wire.committed("g") == {} and server.sql("SELECT * FROM sys.group_offsets") == []


@pytest.mark.hurried
def test_kafka_a_group_learns_of_the_records_that_it_has_missed() -> None:
    with KafkaServer(env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        def missed() -> Any:
            return {name: rest for name, *rest in server.sql("SELECT group_name, lag, missed FROM sys.group_offsets")}

        def conditions() -> Any:
            return sorted(server.sql("SELECT object FROM sys.conditions WHERE name = 'sys.group_missed'"))
        send_numbers(server, range(100))
        wire = Wire(server.kafka)
        for group, offset in ("live", 10), ("moved", 10), ("current", 10), ("current", 100), ("slow", 10):
            assert wire.commit(group, "s", offset) == 0
        server.sql("ALTER STREAM s SET RETAIN 1s")
        wait_for(lambda: missed()["live"] == [0, 90], "the expiry")
        server.sql("ALTER STREAM s SET RETAIN 1d")
        send_numbers(server, range(5))
        for group, offset in ("live", 102), ("live", 103), ("slow", 30), ("moved", 100), ("new", 0), ("current", 0):
            assert wire.commit(group, "s", offset) == 0
        group_command(server, "reset", "moved", "--to", "end")
        server.kill()
        server.start()
        assert missed() == {"live": [2, 90], "moved": [0, 0], "current": [5, 0], "slow": [5, 70], "new": [5, 0]}
        assert Wire(server.kafka).commit("current", "s", 101) == 0 and missed()["current"] == [4, 0]
        assert json.loads(server.request("GET", "/v1/groups/live")[2])["missed"] == 90
        wait_for(lambda: conditions() == [["live/s"], ["slow/s"]], "the conditions")
        assert server.cli("group", "rm", "live").returncode == 0
        assert Wire(server.kafka).commit("live", "s", 104) == 0 and missed()["live"] == [1, 0]
        wait_for(lambda: conditions() == [["slow/s"]], "the end of one")


@pytest.mark.hurried
def test_kafka_a_group_also_misses_records_in_a_partition_without_a_commit() -> None:
    with KafkaServer(env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        def missed() -> Any:
            return server.sql("SELECT group_name, partition, committed, missed FROM sys.group_offsets WHERE missed > 0")

        def commit(group: str, partition: int, offset: int, member: tuple[int, str] = (-1, "")) -> None:
            body = pack("SiSA", group, *member, one_partition("s", pack("iqS", partition, offset, "")))
            assert wire.ask(kafka.OFFSET_COMMIT, 5, body, "i[S[ih]]")[1][0][1][0][1] == 0

        def send(count: int) -> None:
            assert produce(server.kafka, "s", batch([(None, b"{}")] * count))[0] == 0
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 2 RETAIN 1d MAX 1GB")
        wire = Wire(server.kafka)
        send(7)  # before the groups began
        for group in "away", "back", "moved":
            member = wire.join_alone(group, "s")  # it is assigned partition 0
            commit(group, 1, 0, member)
            assert wire.ask(kafka.LEAVE_GROUP, 0, pack("SS", group, member[1]), "h") == [0]
        commit("unassigned", 1, 0)
        wire.join_alone("never_commits", "s")
        send(50)
        server.sql("ALTER STREAM s SET RETAIN 1s")
        wait_for(lambda: missed() == [[group, 0, None, 50] for group in ("away", "back", "moved")], "the expiry")
        server.sql("ALTER STREAM s SET RETAIN 1d")
        send(3)
        commit("back", 0, 58)
        commit("back", 0, 60)
        group_command(server, "reset", "moved", "--to", "end")
        assert missed() == [["away", 0, None, 50], ["back", 0, 60, 50]]
        conditions = "SELECT object FROM sys.conditions WHERE name = 'sys.group_missed' ORDER BY 1"
        wait_for(lambda: server.sql(conditions) == [["away/s"], ["back/s"]], "the conditions")


@pytest.mark.parametrize("reset, first, skipped", [("latest", 1000, 985), ("earliest", 15, 0)])
def test_kafka_a_group_learns_of_the_stored_records_that_it_has_skipped(reset: str, first: int, skipped: int) -> None:
    confluent, name = confluent_kafka(), "Jo's bills"
    with KafkaServer(env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        def read_to(end: int, on_eof: Callable[[], Any]) -> list[int]:
            consumer = confluent.Consumer({"bootstrap.servers": server.kafka, "group.id": name, "fetch.wait.max.ms": 50,
                                           "auto.offset.reset": reset, "enable.partition.eof": True})
            consumer.subscribe(["s"])
            offsets: list[int] = []

            def poll() -> bool:
                for message in consumer.consume(2000, 0.05):
                    if not message.error():
                        offsets.append(message.offset())
                    elif message.offset() < end:
                        on_eof()
                return end - 1 in offsets
            wait_for(poll, "the last record")
            consumer.close()  # LeaveGroup is answered before the empty group is stored
            wait_for(lambda: server.sql("SELECT state FROM sys.groups") == [["Empty"]], "an empty group")
            return offsets
        send_numbers(server, range(1000))
        assert Wire(server.kafka).commit(name, "s", 10) == 0
        assert delete_records(server.kafka, "s", 15) == (15, 0)
        assert read_to(1003, lambda: send_numbers(server, range(3))) == list(range(first, 1003))
        server.kill()
        server.start()
        assert server.sql("SELECT committed, missed, skipped FROM sys.group_offsets") == [[1003, 5, skipped]]
        assert [(row["missed"], row["skipped"]) for row in group_command(server, "info", name)] == [(5, skipped)]
        conditions = "SELECT message FROM sys.conditions WHERE name LIKE 'sys.group%ed' ORDER BY name"
        wait_for(lambda: len(server.sql(conditions)) == (2 if skipped else 1), "the conditions")
        assert "missed 5 records" in server.sql(conditions)[0][0]
        if skipped > 0:
            message = server.sql(conditions)[1][0]
            assert "skipped up to 985 records" in message
            assert server.cli(*shlex.split(message.split("`")[1])[1:]).returncode == 0
            assert read_to(1003, lambda: None) == list(range(15, 1003))
            wait_for(lambda: not server.sql(conditions), "the end of the conditions")
        assert b"has skipped no records" in server.cli("group", "reset", name, "--to", "skipped").stderr


def test_kafka_skipped_records_follow_the_fetches_and_the_start_of_the_partition() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        def skipped() -> Any:
            return dict(server.sql("SELECT group_name, skipped FROM sys.group_offsets WHERE stream = 's'"))
        send_numbers(server, range(100))
        server.sql("CREATE STREAM other (n INTEGER) PARTITIONS 1")
        assert server.post("other", "{}\n{}")[0] == 200
        for group in "ahead", "unknown", "back", "moved", "reset":
            assert wire.commit(group, "s", 10) == wire.commit(group, "other", 2) == 0
        assert wire.fetch("s", 10)[0] == 0
        assert delete_records(server.kafka, "s", 15) == (15, 0)
        assert wire.commit("ahead", "s", 50) == 0  # it had fetched them before they were removed
        assert wire.fetch("s", 10)[0] == 1
        for group, offset in ("unknown", 90), ("back", 90), ("back", 40), ("back", 95), ("moved", 90):
            assert wire.commit(group, "s", offset) == 0
        assert wire.fetch("s", 60)[0] == wire.commit("reset", "s", 100) == 0
        assert skipped() == {"ahead": 0, "unknown": 75, "back": 25, "moved": 75, "reset": 45}
        moved = group_command(server, "reset", "moved", "--to", "skipped")
        assert [(row["stream"], row["before"], row["committed"]) for row in moved] == [("s", 90, 15)]
        assert delete_records(server.kafka, "s", 50) == (50, 0)
        assert skipped() == {"ahead": 0, "unknown": 40, "back": 0, "moved": 0, "reset": 10}
        assert json.loads(server.request("GET", "/v1/groups/reset")[2])["skipped"] == 10
        assert server.sql("SELECT DISTINCT missed FROM sys.group_offsets WHERE skipped > 0") == [[5]]


def under_one_leader(cluster: Cluster, steps: Callable[[Node], Any]) -> Any:
    """Runs the steps with the leader. Again if they fail and there was an election, as on an overloaded machine."""
    def term() -> Any:
        return cluster.leader().get("/v1/cluster")["elections"][0]["term"]
    for tries_left in reversed(range(5)):
        before = term()
        try:
            return steps(cluster.leader())
        except AssertionError:
            if tries_left == 0 or not becomes_true(lambda: term() != before, 5):
                raise


def test_kafka_a_failover_causes_no_rebalance() -> None:
    with Cluster(env={"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}) as cluster:
        cluster.start()
        ports = {node: kafka_address(node.output()) for node in cluster.nodes}
        names = (f"g{number}" for number in range(10))

        def join(leader: Node) -> tuple[Node, str, tuple[int, str], dict[str, Any]]:
            wire, follower, group = Wire(ports[leader]), Wire(ports[cluster.others(leader)[0]]), next(names)
            wait_for(lambda: follower.create("s") in (0, 36), "a topic that a follower creates")
            wait_for(lambda: set(follower.metadata()["brokers"].values()) == set(ports.values()), "brokers")
            assert leader.post("s", '{"n": 1}')[0] == 200
            wait_for(lambda: wire.commit(group, "s", 0) not in (14, 15, 16), "a coordinator")
            said = follower.metadata("s")
            assert said["brokers"].get(said["controller"]) == ports[leader]
            assert [follower.fetch("s", 0)[0], follower.commit(group, "s", 1), follower.groups()] == [6, 16, []]
            member = wire.join_alone(group, "s")
            assert wire.commit(group, "s", 1, member) == 0
            return leader, group, member, said
        old_leader, group, member, before = under_one_leader(cluster, join)
        old_leader.kill()

        def go_on(leader: Node) -> None:
            wire = Wire(ports[leader])
            wait_for(lambda: wire.heartbeat(group, member) not in (14, 16), "a new coordinator")
            assert wire.heartbeat(group, member) == 0
            assert wire.committed(group) == {"s": (1, "")} and wire.fetch("s", 0)[2][0] == range(1)
            after = wire.metadata("s")
            assert after["cluster"] == before["cluster"]
            assert after["partitions"]["s"][0][3] > before["partitions"]["s"][0][3]  # the epoch
        under_one_leader(cluster, go_on)
        last, other = cluster.others(old_leader)
        statement = f"SELECT generation, members FROM sys.groups WHERE group_name = '{group}'"
        for node in last, other:
            wait_for(lambda: node.sql(statement) == [[member[0], 1]], "the same generation")
        other.kill()
        wire = Wire(ports[last])
        wait_for(lambda: wire.metadata("s")["partitions"]["s"][0][:3] == [5, 0, -1], "no leader")
        assert wire.ask(kafka.LIST_GROUPS, 0, b"", "h[SS]") == [14, []]
