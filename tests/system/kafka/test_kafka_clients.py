"""What particular Kafka clients rely on: absent brokers, reassignments, configs that stay set, and null values."""
import json
import struct

from support import kafka_port as kafka
from support.harness import wait_for
from support.kafka import NO_OFFSET, batch, new_producer, produce
from support.kafka_configs import DYNAMIC, TOPIC, alter_config
from support.kafka_port import KafkaServer, Wire, kafka_address, kcat, pack
from support.three_nodes import Cluster

DESCRIBE_CONFIGS, REASSIGN, LIST_REASSIGNMENTS = 32, 45, 46
WEEK = "604800000"


def test_kafka_clients_only_librdkafka_sees_an_absent_node():
    with Cluster(env={"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}) as cluster:
        cluster.start()
        ports = {node: kafka_address(node.output()) for node in cluster.nodes}
        wires = {node: Wire(port) for node, port in ports.items()}
        wait_for(lambda: all(len(wire.metadata()["brokers"]) == 3 for wire in wires.values()), "brokers")
        dead = cluster.leader()
        wait_for(lambda: wires[dead].create("s") in (0, 36), "a topic")
        dead.kill()
        for node in cluster.others(dead):
            def has_failed_over():
                said = wires[node].metadata("s")
                return said["controller"] >= 0 and set(said["brokers"].values()) == set(ports.values()) - {ports[dead]}
            wait_for(has_failed_over, "two brokers")
            said = json.loads(kcat(ports[node], "-LJ"))
            ids = {broker["name"]: broker["id"] for broker in said["brokers"]}
            assert set(ids) == set(ports.values())
            partition = said["topics"][0]["partitions"][0]
            assert ids[ports[dead]] not in [partition["leader"], *(one["id"] for one in partition["isrs"])]


def reassign(wire, topic, replicas):
    """The code of partition 0, and the bytes after it. The request has only flexible versions."""
    listed = b"\0" if replicas is None else bytes([len(replicas) + 1]) + b"".join(pack("i", n) for n in replicas)
    name = bytes([len(topic) + 1]) + topic.encode()
    wire.send(REASSIGN, 0, b"\0" + pack("i", 1000) + b"\2" + name + b"\2" + pack("i", 0) + listed + b"\0\0\0")
    answer = wire.input.read(struct.unpack(">i", wire.input.read(4))[0])
    head = pack("ibih", wire.sent, 0, 0, 0) + b"\0\2" + name + b"\2" + pack("i", 0)
    assert answer.startswith(head) and answer.endswith(b"\0\0\0"), answer
    return struct.unpack_from(">h", answer, len(head))[0], answer[len(head) + 2:]


def test_kafka_clients_a_reassignment_says_which_replication_factor_to_use():
    with KafkaServer() as server:
        wire = Wire(server.kafka)
        table = wire.ask(kafka.API_VERSIONS, 0, b"", "h[hhh]")[1]
        assert [REASSIGN, 0, 0] in table and [LIST_REASSIGNMENTS, 0, 0] in table
        assert wire.create("t") == 0
        assert wire.metadata("t")["partitions"]["t"][0][4:6] == [[[1]], [[1]]]  # the replicas, and those in sync
        code, message = reassign(wire, "t", [1, 2, 3])
        assert code == 39 and b"set the replication factor to 1" in message
        assert [reassign(wire, *asked)[0] for asked in (("t", [1]), ("t", []), ("t", None), ("no", [1]))] == \
            [0, 39, 85, 3]


def set_configs(wire, topic):
    body = pack("Ab", [pack("bSA", TOPIC, topic, None)], False)
    configs = wire.ask(DESCRIBE_CONFIGS, 1, body, "i[hSbS[SSbbb[SSb]]]")[1][0][4]
    return {name: value for name, value, _, source, *_ in configs if source == DYNAMIC}


def test_kafka_clients_a_config_that_is_set_to_its_default_stays_set():
    with KafkaServer() as server:
        wire = Wire(server.kafka)
        assert wire.create("plain") == wire.create("t", retention_ms=WEEK, segment_ms=WEEK) == 0
        assert alter_config(wire, "t", "retention.bytes", "-1") == 0
        server.kill()
        server.start()
        wire = Wire(server.kafka)
        assert set_configs(wire, "plain") == {}
        assert set_configs(wire, "t") == {"retention.ms": WEEK, "retention.bytes": "-1", "segment.ms": WEEK}
        assert alter_config(wire, "t", "retention.ms", None) == 0
        assert set_configs(wire, "t") == {"retention.bytes": "-1", "segment.ms": WEEK}
        assert alter_config(wire, "t", "retention.bytes", None) == 0
        assert set_configs(wire, "t") == {"segment.ms": WEEK}


def test_kafka_clients_a_null_value_deletes_the_row_of_a_declared_table():
    with KafkaServer() as server:
        at, row = server.kafka, b'{"sku":"a","n":1}'
        compact = " WITH ('cleanup.policy' = 'compact')"
        for name, columns in ("t", "n INTEGER)"), ("strict", "n INTEGER NOT NULL)"), ("c", "n INTEGER)" + compact):
            server.sql(f"CREATE TABLE {name} (sku TEXT PRIMARY KEY FROM KEY, {columns}")
            server.sql(f"CREATE MATERIALIZED VIEW {name}_sum AS SELECT sum(n) AS n FROM {name}")
            assert produce(at, name, batch([(b"a", row), (b"b", row), (b"c", row)])) == (0, 0)
            changes = batch([(b"a", None), (b"b", None), (b"b", b'{"n":2}'), (b"x", None)], (new_producer(at)[1], 0, 0))
            assert produce(at, name, changes) == produce(at, name, changes) == (0, 3)  # a retry is a duplicate
        assert produce(at, "t", batch([(None, None)])) == (0, NO_OFFSET)
        server.sql("CREATE TABLE by_value (sku TEXT PRIMARY KEY, n INTEGER)" + compact)
        assert produce(at, "by_value", batch([(b"a", row)])) == (0, 0)
        assert produce(at, "by_value", batch([(b"a", None)])) == (0, NO_OFFSET)

        def check():
            for name in "t", "strict", "c":
                assert server.sql(f"SELECT * FROM {name} ORDER BY sku") == [["b", 2], ["c", 1]]
                assert server.sql(f"SELECT n FROM {name}_sum") == [[3]]
            assert server.sql("SELECT * FROM by_value") == [["a", 1]]
            for name in "t", "by_value":
                assert server.sql(f"SELECT reason FROM {name}_dead_letters") == [["not_null"]]

        check()
        server.kill()
        server.start()
        check()
