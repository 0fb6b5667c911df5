"""Kafka's transactions: the protocol's rules by hand, and a real client that copies between two shards.

KAFKA_KILLS=20 kills that many leaders under the client, instead of 2."""
import contextlib
import glob
import hashlib
import os
import struct
import tempfile
import threading
from typing import Any

import pytest

from support import three_nodes
from support.harness import PATIENCE, wait_for
from support.kafka import INIT_PRODUCER_ID, PRODUCE, TOPIC, batch, confluent_kafka, produce
from support.kafka_port import LEAVE_GROUP, LIST_OFFSETS, OFFSET_FETCH, KafkaServer, Wire, kcat, one_partition, pack
from support.kafka_transactions import (CONCURRENT, END_TXN, FENCED, NOT_ALLOWED, OLD_EPOCH, WRONG_PRODUCER,
                                        WRONG_STATE, Producer, ask_flexible, compact, patiently)
from support.sharded import Sharded
from support.targets import settings

DESCRIBE_PRODUCERS, DESCRIBE_TRANSACTIONS, LIST_TRANSACTIONS = 61, 65, 66
NO_LEADER, UNKNOWN_PRODUCER = 5, 59
COMPACTED = TOPIC.format(1) + " WITH ('cleanup.policy' = 'compact')"


def stable_offset(wire: Wire, group: str, topic: str) -> tuple[int, int]:
    """The offset and the error code."""
    body = compact(group) + b"\2" + compact(topic) + b"\2" + pack("i", 0) + b"\0\1"
    answer = ask_flexible(wire, OFFSET_FETCH, 7, body)
    offset, _, _, code = struct.unpack(">qibh", answer[-20:-5])
    return offset, code


def values_of(server: KafkaServer, topic: str) -> list[bytes]:
    wait_for(lambda: server.sql("SELECT count(*) FROM sys.transactions WHERE state <> 'open'") == [[0]], "commits")
    return kcat(server.kafka, "-C", "-t", topic, "-e", "-q", "-X", "check.crcs=true",
                "-X", "fetch.wait.max.ms=10").split()


def add_kafka_port(node: three_nodes.Node, addresses: list[str]) -> None:
    node.held.append(three_nodes.reserve_port())
    addresses.append(f"127.0.0.1:{node.held[-1].getsockname()[1]}")
    node.extra += ["--kafka", addresses[-1]]


def test_kafka_transactions_commit_abort_fence_and_time_out() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        server.sql("CREATE STREAM ids (id TEXT NOT NULL, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1")
        server.sql("CREATE STREAM gone " + TOPIC.format(1))
        assert Producer(wire, "p", 86_400_001).code == 50
        slow, first, other = Producer(wire, "slow", 1), Producer(wire, "p"), Producer(wire, "other")
        assert (first.code, first.epoch, first.end(True), first.add("none")) == (0, 0, WRONG_STATE, 3)
        assert slow.add("t") == first.add("t") == other.add("t") == 0
        assert first.send("ids", b"{}")[0] == WRONG_STATE
        assert [first.send("t", b"a", b"b"), first.send("t", b"c"), first.send("t", b"c", again=True)] == \
            [(0, 0), (0, 2), (0, 2)]
        assert other.send("t", b"aborted")[0] == first.add("ids") == first.add("gone") == 0
        assert first.send("ids", b'{"id":"1"}', b'{"id":"1"}', b"bad")[0] == first.send("gone", b"x")[0] == 0
        assert values_of(server, "t") == [] and server.sql("SELECT sum(received) FROM sys.counters") == [[0]]
        staged = "SELECT transactional_id, state, records FROM sys.transactions WHERE bytes > 0 ORDER BY 1"
        wait_for(lambda: server.sql(staged) == [["other", "open", 1], ["p", "open", 7]], "the rows")
        listed = ask_flexible(wire, LIST_TRANSACTIONS, 0, b"\2" + compact("Ongoing") + b"\2" + pack("q", first.id))
        assert listed == b"\0\0\1\2" + compact("p") + pack("q", first.id) + compact("Ongoing") + b"\0\0"
        described = ask_flexible(wire, DESCRIBE_TRANSACTIONS, 0, b"\2" + compact("other"))
        assert described.startswith(b"\2\0\0" + compact("other") + compact("Ongoing") + pack("i", 600_000))
        assert described.endswith(pack("qh", other.id, 0) + b"\2" + compact("t") + b"\2" + pack("i", 0) + b"\0\0\0")
        writers = ask_flexible(wire, DESCRIBE_PRODUCERS, 0, b"\2" + compact("t") + b"\2" + pack("i", 0) + b"\0")
        assert pack("qii", first.id, 0, 2) in writers and pack("qii", other.id, 0, 0) in writers

        server.sql("DROP STREAM gone")
        assert [other.end(False), other.end(False), other.end(True)] == [0, 0, WRONG_STATE]
        assert [first.end(True), first.end(True), first.end(False)] == [0, 0, WRONG_STATE]
        assert values_of(server, "t") == [b"a", b"b", b"c"]
        wait_for(lambda: server.sql("SELECT stored, duplicate, dead_lettered FROM sys.counters WHERE stream = 'ids'")
                 == [[1, 1, 1]], "the counts")
        assert server.metric("weir_transactions_refused_records_total") == 1

        assert first.add("t") == 0 and first.send("t", b"fenced") == (0, 3)
        second = Producer(wire, "p")
        assert second.id == first.id and second.epoch > 0
        assert (first.send("t", b"late")[0], first.add("t"), first.end(True)) == (OLD_EPOCH, FENCED, FENCED)
        assert second.add("t") == 0 and second.send("t", b"d") == (0, 3) and second.end(True) == 0
        second.id += 1
        assert second.end(True) == WRONG_PRODUCER
        wait_for(lambda: server.sql("SELECT count(*) FROM sys.transactions") == [[0]], "the timeout")
        assert slow.end(True) == FENCED and server.metric("weir_transactions_timed_out_total") == 1
        assert values_of(server, "t") == [b"a", b"b", b"c", b"d"]


def test_kafka_transactions_let_a_producer_go_on_after_its_timeout() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        def renew() -> tuple[int, int, int]:
            body = compact("p") + pack("iqh", 600_000, producer.id, producer.epoch)
            return tuple(patiently(lambda: struct.unpack(">hqh", ask_flexible(wire, INIT_PRODUCER_ID, 4, body)[:-1])))

        server.sql("CREATE STREAM t " + TOPIC.format(1))
        producer = Producer(wire, "p", 1)
        assert producer.add("t") == 0
        wait_for(lambda: server.metric("weir_transactions_timed_out_total") == 1, "the timeout")
        assert producer.add("t") == producer.add_group("g") == UNKNOWN_PRODUCER
        assert producer.send("t", b"late")[0] == OLD_EPOCH
        assert [producer.end(True), producer.end(False), producer.end(True)] == [FENCED, 0, FENCED]
        assert renew() == renew() == (0, producer.id, 1)
        producer.epoch = 1
        assert producer.add("t") == 0 and producer.send("t", b"a") == (0, 0)
        producer.epoch = 0
        assert producer.end(False) == 0  # and changes nothing
        producer.epoch = 1
        assert producer.end(True) == 0 and values_of(server, "t") == [b"a"]

        assert Producer(wire, "p").epoch == 2  # a producer that was replaced stays fenced
        assert (producer.add("t"), producer.end(False), renew()[0]) == (FENCED, FENCED, FENCED)


def test_kafka_transactions_give_javas_producer_its_epoch_back_after_a_timeout() -> None:
    api_versions, abortable = 18, 120
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        ask_flexible(wire, api_versions, 3, compact("apache-kafka-java") + compact("4.1.0"))
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        producer = Producer(wire, "p", 1)
        for timeouts in 1, 2:
            assert producer.add("t") == 0
            wait_for(lambda: server.metric("weir_transactions_timed_out_total") == timeouts, "the timeout")
            assert [producer.add("t"), producer.add("t")] == [abortable, UNKNOWN_PRODUCER]
            assert [producer.end(True), producer.end(False), producer.end(False)] == [FENCED, 0, 0]
        assert producer.add("t") == 0
        assert Producer(wire, "p").epoch > 0 and (producer.end(False), producer.add("t")) == (FENCED, FENCED)


def test_kafka_transactions_fetch_finds_a_topic_by_its_id() -> None:
    fetch, metadata, unknown_topic_id = 1, 3, 100
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        def fetched(topic_id: bytes) -> tuple[int, bool]:
            body = pack("iiiibii", -1, 0, 1, 1 << 20, 0, 0, -1) + b"\2" + topic_id
            body += b"\2" + pack("iiqiqi", 0, -1, 0, -1, -1, 1 << 20) + b"\0\0\1\1"
            answer = ask_flexible(wire, fetch, 13, body)
            assert answer[7:23] == topic_id
            return struct.unpack_from(">h", answer, 28)[0], b"a value" in answer

        wire.create("shop")
        produce(server.kafka, "shop", batch([(None, b"a value")]))
        described = ask_flexible(wire, metadata, 12, b"\2" + bytes(16) + compact("shop") + b"\0\0\0")
        first = described.split(compact("shop"))[1][:16]
        assert fetched(first) == (0, True)
        wire.delete("shop")
        wire.create("shop")
        assert fetched(first) == (unknown_topic_id, False)


def test_kafka_transactions_refuse_an_end_that_was_delayed_on_an_old_connection() -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        for commits, value in (True, b"a"), (False, b"b"):
            with contextlib.closing(Wire(server.kafka)) as old:
                producer = Producer(old, "p")
                assert producer.add("t") == 0
                with contextlib.closing(Wire(server.kafka)) as producer.wire:
                    assert producer.end(commits) == producer.add("t") == producer.send("t", value)[0] == 0
                    old.send(END_TXN, 2, producer.claim() + pack("b", commits))
                    assert old.is_closed_by_server()
                    assert producer.end(not commits) == 0
        assert values_of(server, "t") == [b"b"]


def end_of(wire: Wire, topic: str, reads_committed: bool = False) -> tuple[int, ...]:
    """The error code and the offset."""
    body = pack("ibA", -1, reads_committed, one_partition(topic, pack("iq", 0, -1)))
    return tuple(wire.ask(LIST_OFFSETS, 2, body, "i[S[ihqq]]")[1][0][1][0][1::2])


def test_kafka_transactions_hold_back_only_the_end_of_a_changelog_whose_owner_is_gone() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        topics = {"plain": TOPIC.format(1), "compacted": COMPACTED, "app-changelog": TOPIC.format(1)}
        producer, member = Producer(wire, "p"), wire.join_alone("g", "plain")
        for name, definition in topics.items():
            server.sql(f'CREATE STREAM "{name}" {definition}')
            assert producer.add(name) == producer.send(name, b"a")[0] == 0
        assert producer.add_group("g") == 0 and [end_of(wire, name) for name in topics] == [(0, 0)] * 3
        assert producer.stage_offset("g", "plain", 1, member) == 0
        assert [end_of(wire, name) for name in topics] == [(0, 0)] * 3

        assert wire.ask(LEAVE_GROUP, 0, pack("SS", "g", member[1]), "h") == [0]
        assert end_of(wire, "plain") == end_of(wire, "compacted", True) == end_of(wire, "app-changelog", True) == (0, 0)
        wire.send(LIST_OFFSETS, 1, pack("iA", -1, [one_partition(name, pack("iq", 0, -1))[0] for name in topics]))
        assert [partitions[0][1] for _, partitions in wire.receive("[S[ihqq]]")[0]] == [0, NO_LEADER, NO_LEADER]
        assert producer.end(True) == 0 and [end_of(wire, name) for name in topics] == [(0, 1)] * 3


def test_kafka_transactions_commit_only_returns_once_a_shard_that_was_down_has_the_records() -> None:
    addresses: list[str] = []
    with Sharded((1, 1), prepare=lambda node: add_kafka_port(node, addresses)) as cluster:
        cluster.start()
        first, second = cluster.nodes
        first.sql("CREATE STREAM t " + COMPACTED + " SHARD 1")
        with contextlib.closing(Wire(addresses[0])) as coordinator, contextlib.closing(Wire(addresses[1])) as leader:
            producer = Producer(coordinator, "p")
            assert producer.add("t") == producer.add_group("g") == 0
            producer.wire = leader
            assert producer.send("t", b"same key: old")[0] == 0
            producer.wire = coordinator
            assert producer.stage_offset("g", "t", 1, coordinator.join_alone("g", "t")) == 0
            wait_for(lambda: end_of(leader, "t") == (0, 0), "the coordinator's word on the owner")

            second.kill()
            coordinator.send(END_TXN, 2, producer.claim() + pack("b", True))
            first.wait_for_output("transaction_waits_for_shard")
            second.start()
            code = coordinator.receive("ih")[1]
            assert code == 0 or (code == CONCURRENT and producer.end(True) == 0)  # the restart took more than 25 s
            assert coordinator.committed("g")["t"][0] == 1
        assert produce(addresses[1], "t", batch([(b"same key", b"same key: new")])) == (0, 1)


def test_kafka_transactions_keep_a_committed_record_that_no_longer_fits() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        server.sql("CREATE STREAM t (id TEXT) PARTITIONS 1 ON ERROR REJECT")
        producer = Producer(wire, "p")
        assert producer.add("t") == producer.send("t", b'{"n":"x"}', b'{"n":2}')[0] == 0
        assert producer.send("t", b'{"n":"y"}')[0] == 0
        server.sql("ALTER STREAM t ADD COLUMN n INTEGER")
        assert producer.end(True) == 0 and values_of(server, "t") == [b'{"n":2}']
        wait_for(lambda: server.sql("SELECT raw FROM t_dead_letters ORDER BY 1") == [['{"n":"x"}'], ['{"n":"y"}']],
                 "the dead letters")


def test_kafka_transactions_keep_records_and_offsets_through_a_kill_and_a_backup() -> None:
    with tempfile.TemporaryDirectory() as folder, KafkaServer() as server:
        server.sql("CREATE STREAM t " + COMPACTED)
        wire = Wire(server.kafka)
        member = wire.join_alone("g", "t")
        producer = Producer(wire, "p")
        assert producer.add("t") == 0 and producer.send("t", b"a") == (0, 0)
        assert producer.stage_offset("g", "t", 7, member) == WRONG_STATE
        assert producer.add_group("g") == 0 and producer.stage_offset("g", "t", 9, (member[0] + 1, member[1])) == 22
        assert producer.stage_offset("g", "t", 6, member) == producer.stage_offset("g", "t", 7, member) == 0
        assert wire.committed("g") == {} and stable_offset(wire, "g", "t") == (-1, 88)
        for words in ("create",), ("verify",), ("restore", "--resume", "--data", folder + "/restored/d"):
            done = server.cli("backup", words[0], folder + "/backup", *words[1:])
            assert done.returncode == 0, done
        assert producer.send("t", b"b") == (0, 1)
        server.kill()
        server.start()
        with KafkaServer(data=folder + "/restored") as restored:
            for node, values in (server, [b"a", b"b"]), (restored, [b"a"]):
                wire, producer.wire = Wire(node.kafka), Wire(node.kafka)
                with contextlib.closing(wire), contextlib.closing(producer.wire):
                    wire.send(LIST_OFFSETS, 1, pack("iA", -1, one_partition("t", pack("iq", 0, -1))))
                    assert producer.end(True) == 0
                    # The end of a changelog is not told before the commit.
                    assert wire.receive("[S[ihqq]]")[0][0][1][0][1::2] in ([0, len(values)], [5, -1])
                    assert values_of(node, "t") == values and stable_offset(wire, "g", "t") == (7, 0)
        server.stop()
        done = server.cli("doctor", "--data", server.data + "/d")
        assert done.returncode == 0, done


# limit: Kafka: records of one open transaction
def test_kafka_transactions_have_limits_and_follow_the_groups_of_a_key() -> None:
    with tempfile.TemporaryDirectory() as folder:
        with open(folder + "/weir.toml", "w") as file:
            file.write(f'[kafka]\ntransaction_bytes = "1MiB"\n[auth]\nkeys = [{{ name = "app", role = "writer", '
                       f'sha256 = "{hashlib.sha256(b"APP").hexdigest()}", streams = ["t"], groups = ["app-*"] }}]\n')
        with KafkaServer(["--config", folder + "/weir.toml"]) as server, contextlib.closing(Wire(server.kafka)) as wire:
            assert wire.log_in("app", "APP") == wire.create("t") == 0
            assert Producer(wire, "other").code == NOT_ALLOWED
            producer = Producer(wire, "app-1")
            assert (producer.add("t"), producer.add("secret"), producer.add_group("other")) == (0, 29, 30)
            plain = batch([(None, b"x")], (producer.id, 0, 0))
            foreign = pack("ShiA", "other", -1, 30_000, one_partition("t", pack("iB", 0, plain)))
            assert wire.ask(PRODUCE, 8, foreign, "[S[ihqqq[iS]S]]i")[0][0][1][0][1] == NOT_ALLOWED
            assert producer.send("t", b"x")[0] == 0
            assert producer.send("t", b"x" * (1 << 20))[0] == 44
            assert producer.end(False) == 0 and wire.offset_at("t", -1) == (0, 0)


# limit: Kafka: records of all open transactions
def test_kafka_transactions_share_one_limit_of_staged_bytes() -> None:
    with KafkaServer(env={"WEIR_KAFKA_STAGED_BYTES": "1MiB"}) as server, contextlib.closing(Wire(server.kafka)) as wire:
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        first, second, value = Producer(wire, "first"), Producer(wire, "second"), b"x" * 50_000
        assert first.add("t") == second.add("t") == first.send("t", value * 20)[0] == 0
        assert second.send("t", value)[0] == 44
        assert first.end(False) == 0
        wait_for(lambda: second.send("t", value)[0] == 0, "room after the abort")
        assert second.end(True) == 0 and values_of(server, "t") == [value]


def copy_until(confluent: Any, addresses: str, is_over: threading.Event) -> None:
    """Copies `source` to `s0` and `s1`. Every fourth transaction adds a negative number, and aborts."""
    quiet = {"bootstrap.servers": addresses, "log_level": 0, "reconnect.backoff.max.ms": 200,
             "topic.metadata.refresh.interval.ms": 1000}
    turn = 0
    while not is_over.is_set():
        consumer = confluent.Consumer({**quiet, "group.id": "g", "enable.auto.commit": False,
                                       "auto.offset.reset": "earliest", "fetch.wait.max.ms": 50})
        producer = confluent.Producer({**quiet, "transactional.id": "copier"})
        with contextlib.closing(consumer), contextlib.suppress(confluent.KafkaException):  # then it starts again
            producer.init_transactions(PATIENCE)
            consumer.assign([confluent.TopicPartition("source", 0)])
            while not is_over.is_set():
                turn += 1
                got = [message for message in consumer.consume(20, 0.02) if not message.error()]
                if not got:
                    continue
                for commits in (False, True) if turn % 4 == 0 else (True,):
                    producer.begin_transaction()
                    for topic in "s0", "s1":
                        for message in got:
                            producer.produce(topic, message.value() if commits else b'{"n":-1}')
                    producer.flush(PATIENCE)
                    position = confluent.TopicPartition("source", 0, got[-1].offset() + (1 if commits else 1000))
                    producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata(), PATIENCE)
                    producer.commit_transaction(PATIENCE) if commits else producer.abort_transaction(PATIENCE)


@pytest.mark.slow
def test_kafka_transactions_copy_between_shards_once_through_leader_kills() -> None:
    confluent = confluent_kafka()
    addresses: list[str] = []
    with tempfile.TemporaryDirectory() as folder, \
            Sharded((3, 3), prepare=lambda node: add_kafka_port(node, addresses),
                    env=settings(folder, out="file://" + folder)) as cluster:
        cluster.start()
        first = cluster.nodes[0]
        for name, shard in ("source", 1), ("s0", 0), ("s1", 1):
            first.sql(f"CREATE STREAM {name} (n INTEGER) PARTITIONS 1 SHARD {shard}")
        first.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS c, min(n) AS least FROM s1")
        first.sql("CREATE SINK archive FROM s0 INTO out('s0') FORMAT NDJSON EVERY 200ms")
        sent, is_over = 0, threading.Event()

        def copied() -> int:
            return int(first.sql("SELECT count(*) FROM s1")[0][0])

        def archived() -> list[str]:
            lines: list[str] = []
            for path in glob.glob(folder + "/**/*.ndjson", recursive=True):
                with open(path) as file:
                    lines += file.readlines()
            return lines

        copier = threading.Thread(target=copy_until, args=(confluent, ",".join(addresses), is_over), daemon=True)
        copier.start()
        try:
            for turn in range(int(os.environ.get("KAFKA_KILLS", "2"))):
                victim = cluster.leader(cluster.shards[turn % 2])
                wait_for(lambda: copied() >= sent, "the copier to catch up")
                assert first.post("source", "\n".join(f'{{"n":{n}}}' for n in range(sent, sent + 200)))[0] == 200
                wait_for(lambda: copied() > sent, "the copier to go on")
                victim.kill()
                sent += 200
                cluster.leader(cluster.others(victim, *cluster.shards[1 - turn % 2]))
                cluster.start()
            wait_for(lambda: first.sql("SELECT committed FROM sys.group_offsets") == [[sent]], "the last commit")
        finally:
            is_over.set()
            copier.join(PATIENCE)
        for name in "s0", "s1":
            assert first.sql(f"SELECT count(*), sum(n = _offset) FROM {name}") == [[sent, sent]]
        assert first.sql("SELECT c, least FROM v") == [[sent, 0]]
        wait_for(lambda: len(archived()) >= sent, "the sink")
        assert len(archived()) == sent and not any(":-1" in line for line in archived())
