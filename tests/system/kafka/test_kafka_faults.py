"""Ordinary setups of the Kafka port that once lost a record, stalled a client or showed a key too much."""
import contextlib
import json
from typing import Any

import pytest

from support import kafka_port as kafka
from support.harness import wait_for
from support.kafka import (CREATE_ACLS, DELETE_ACLS, DESCRIBE_ACLS, DESCRIBE_GROUPS, PRODUCE, batch, consume, logged_in,
                           new_producer, offset_of, produce, retried)
from support.kafka_port import KafkaServer, Wire, kafka_address, kcat, one_partition, pack
from support.keys import Client, keys_variable
from support.registry import register, registry
from support.sharded import Sharded


def test_kafka_faults_an_undeclared_stream_delivers_a_record_or_refuses_it() -> None:
    with KafkaServer() as server:
        assert server.post("orders", '{"event_id":"1"}')[0] == 200
        for value in b"hello", b"", b"[1]", b"7", b"\0\0\0\0\1\n", b'{"a":"\xff"}':
            assert produce(server.kafka, "orders", batch([(None, b"{}"), (None, value)])) == (87, -1), value
        assert produce(server.kafka, "orders", batch([(None, b'{"n":1}'), (b"k", None)]))[0] == 0
        assert sorted(consume(server.kafka, "orders", "-Z")) == [b"NULL", b'{"event_id":"1"}', b'{"n":1}']
        assert server.sql("SELECT count(*) FROM orders_dead_letters") == [[0]]


def test_kafka_faults_an_unknown_producer_begins_with_its_oldest_batch() -> None:
    with KafkaServer() as server, KafkaServer() as other, contextlib.closing(Wire(server.kafka)) as wire:
        def send(sequence: int) -> Any:
            records = batch([(None, b"%d" % sequence)], (99, 0, sequence))
            body = pack("ShiA", None, -1, 30_000, one_partition("t", pack("iB", 0, records)))
            return wire.ask(PRODUCE, 3, body, "[S[ihqq]]i")[0][0][1][0][1]
        assert [send(40), wire.create("t"), send(41), send(40), send(41), send(43)] == [3, 0, 7, 0, 0, 45]
        assert consume(server.kafka, "t") == [b"40", b"41"]
        # The id's upper bits come from the data's own random number.
        assert max(new_producer(server.kafka)[1], new_producer(other.kafka)[1]) >> 52 > 0


def test_kafka_faults_a_suffix_is_reserved_only_beside_its_stream_or_view() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        assert [wire.create(name) for name in ("a_dead_letters", "A", "b", "b_Dead_Letters", "b_late")] == [
            0, 17, 0, 17, 0]
        assert wire.metadata("b_dead_letters", "c_late", create=True)["codes"] == {"b_dead_letters": 17, "c_late": 0}
        assert produce(server.kafka, "a_dead_letters", batch([(None, b"x")])) == (0, 0)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM a_dead_letters")
        for statement in ("CREATE MATERIALIZED VIEW c AS SELECT count(*) AS n FROM b", "CREATE STREAM v_late (n TEXT)",
                          "CREATE STREAM c AS SELECT key FROM b", "CREATE STREAM IF NOT EXISTS a (n TEXT)"):
            assert server.request("POST", "/v1/sql", statement)[0] == 400, statement
        assert server.post("b_dead_letters", "{}")[0] == 400
        ran = server.cli("tail", "b_dead_letters")
        assert ran.returncode == 2 and b"dead letters are a table" in ran.stderr, ran
        server.kill()
        server.start()
        assert server.sql("SELECT _value FROM a_dead_letters") == [["x"]]
        server.sql("DROP STREAM b")
        assert server.post("b_dead_letters", "{}")[0] == 200


def test_kafka_faults_configs_and_requests_are_answered_as_kafka_does() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        assert [wire.create("t", max_message_bytes=size) for size in ("52428800", "10000000")] == [40, 0]
        assert server.request("POST", "/v1/sql", "ALTER STREAM t SET ('max.message.bytes' = '10485761')")[0] == 400
        assert produce(server.kafka, "t", batch([(None, b"before")])) == (0, 0)
        server.sql("ALTER STREAM t SET ('message.timestamp.type' = 'LogAppendTime')")
        assert produce(server.kafka, "t", batch([(None, b"a"), (None, b"b")])) == (0, 1)
        read = kcat(server.kafka, "-C", "-t", "t", "-e", "-q", "-J", "-X", "check.crcs=true").splitlines()
        assert [(one["tstype"], one["ts"] > 5000) for one in map(json.loads, read)] == [
            ("create", False), ("logappend", True), ("logappend", True)]

        acl = pack("bSbSSbb", 2, "t", 3, "User:a", "*", 3, 3)
        assert wire.ask(DESCRIBE_ACLS, 1, acl, "ihS[b]")[1] == 54
        assert wire.ask(CREATE_ACLS, 1, pack("A", [acl]), "i[hS]")[1][0][0] == 54
        assert wire.ask(DELETE_ACLS, 1, pack("A", [acl]), "i[hS[b]]")[1][0][0] == 54


def test_kafka_faults_keys_neither_see_nor_delete_more_of_a_group_than_over_http() -> None:
    with KafkaServer(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for statement in ("CREATE STREAM secret (n INTEGER)", "CREATE STREAM shop_a (n INTEGER) SHARD OF secret",
                          "CREATE STREAM shop_hidden AS SELECT n FROM secret",
                          "CREATE MATERIALIZED VIEW shop_view AS SELECT count(*) AS n FROM secret"):
            ops.sql(statement)
        theirs, ours, reader = (logged_in(server, key) for key in ("ops", "shop_admin", "analyst"))

        def delete(wire: Wire, group: str) -> Any:
            return wire.ask(kafka.DELETE_GROUPS, 0, pack("A", [pack("S", group)]), "i[Sh]")[1][0][1]
        for group, topic in ("shop_both", "secret"), ("shop_both", "shop_a"), ("shop_own", "shop_a"):
            assert theirs.commit(group, topic, 0) == 0
        forget = pack("SA", "shop_own", one_partition("shop_a", pack("i", 0)))
        assert reader.ask(kafka.OFFSET_DELETE, 0, forget, "hi[S[ih]]")[0] == 30
        assert [delete(reader, "shop_own"), delete(ours, "shop_both"), delete(ours, "shop_own")] == [30, 30, 0]
        assert shop.ask("DELETE", "/v1/groups/shop_both")[0] == 403
        assert sorted(theirs.committed("shop_both")) == ["secret", "shop_a"]
        assert theirs.commit("shop_own", "shop_a", 0) == 0 and shop.ask("DELETE", "/v1/groups/shop_own")[0] == 200

        theirs.join_alone("shop_g1", "secret")
        theirs.join_alone("shop_g2", "shop_a")
        body = pack("A", [pack("S", "shop_g1"), pack("S", "shop_g2")])
        shown, whole = (repr(wire.ask(DESCRIBE_GROUPS, 0, body, "[hSSSS[SSSBB]]")) for wire in (ours, theirs))
        assert [shown.count("secret"), shown.count("shop_a"), whole.count("secret")] == [0, 2, 2]

        def answers(name: str) -> list[Any]:
            status, refusal = shop.attempt(f"CREATE STREAM shop_new (n INTEGER) SHARD OF {name}")
            return [status, json.loads(refusal)["detail"].replace(name, ""), offset_of(ours, "shop_both", name),
                    ours.delete(name), ours.metadata(name)["codes"][name], ours.commit("shop_both", name, 0)]
        assert answers("shop_hidden") == answers("shop_view") == answers("shop_none")
        assert answers("secret") == answers("none")
        assert "secret" not in str(shop.sql("SELECT * FROM sys.changes")) + str(shop.get("/v1/streams/shop_a"))
        assert len(shop.sql("SELECT * FROM sys.changes")) == 1


@pytest.mark.costly
def test_kafka_faults_each_key_has_a_share_of_streams_and_schemas() -> None:
    keys = keys_variable()
    keys["WEIR_AUTH_KEYS"] = keys["WEIR_AUTH_KEYS"].replace("analyst:reader", "analyst:writer")
    with KafkaServer(env=keys) as server:
        large = {name: "1000".rjust(4096) for name in (
            "flush_ms", "flush_messages", "segment_ms", "segment_bytes", "segment_jitter_ms", "segment_index_bytes",
            "index_interval_bytes", "delete_retention_ms", "file_delete_delay_ms", "min_compaction_lag_ms")}
        wire = logged_in(server, "analyst")
        count = next(n for n in range(110) if wire.create(f"t{n}", 1, **large) != 0)
        assert 95 < count < 103  # 4 MiB
        assert server.stop() == 0
        server.start()
        wire = logged_in(server, "analyst")
        assert [wire.create("more", 1, **large), logged_in(server, "ops").create("free", 1, **large)] == [44, 0]
        assert Client(server, "till").send("other")[0] == 200
        Client(server, "ops").sql("DROP STREAM t0")
        assert wire.create("more", 1, **large) == 0

        def add(key: str, topic: int, number: int) -> Any:
            schema = {"type": "fixed", "name": f"n{number}", "size": 1, "doc": "x" * 260_000}
            return register(server, f"t{topic}-value", {"schema": json.dumps(schema)}, key)
        for first in 1, 18, 35:  # more than senders may hold at once, although streams had them all
            assert [add("till", 1 + n, first + n) for n in range(17)] == [*range(first, first + 16), -42209]
            assert add("analyst", 17, first + 16) == first + 16
            for topic in range(1, 18):
                for how in "", "?permanent=true":
                    assert registry(server, "DELETE", f"subjects/t{topic}-value{how}", key="ops") == [1]


def test_kafka_faults_only_what_needs_a_silent_shard_fails() -> None:
    with Sharded(extra=["--kafka", "127.0.0.1:0"]) as cluster:
        cluster.start()
        first, second = cluster.nodes
        for name, shard in ("s0", 0), ("s1", 1), ("gone", 1), ("x_dead_letters", 1), ("y_dead_letters", 0):
            first.sql(f"CREATE STREAM {name} (n INTEGER) SHARD {shard}")
        for name, shard in ("x", 0), ("y", 1), ("s0_dead_letters", 1), ("s1_dead_letters", 0):
            assert first.sql_answer(f"CREATE STREAM {name} (n INTEGER) SHARD {shard}")[0] == 400, name
        wire = Wire(kafka_address(first.output()))
        for topic in "s0", "s1", "gone":
            assert retried(lambda: (wire.commit("g", topic, 0),)) == (0,)
        first.sql("DROP STREAM gone")
        first.sql("CREATE STREAM later (n INTEGER) SHARD 1")
        assert sorted(wire.committed("g")) == ["s0", "s1"]
        second.kill()
        assert sorted(wire.committed("g")) == ["s0", "s1"]
        first.kill()
        first.start()
        wait_for(lambda: first.is_ready() and "Kafka " in first.output(), "its restart")
        wire = Wire(kafka_address(first.output()))
        wait_for(lambda: offset_of(wire, "g", "s0") == (0, 0, 0), "the offset in shard 0")
        assert offset_of(wire, "g", "s1") == (15,)
        resets = [first.request("POST", f"/v1/groups/g/reset?to=end&stream={name}")[0] for name in ("s0", "s1")]
        assert resets == [200, 503]

        cluster.start()
        wire = Wire(kafka_address(second.output()))
        wait_for(lambda: wire.ask(kafka.LIST_GROUPS, 0, b"", "h[SS]") == [0, []], "a coordinator")
        first.kill()
        assert wire.ask(kafka.LIST_GROUPS, 0, b"", "h[SS]") == [14, []]
