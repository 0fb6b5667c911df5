"""What people bring from Kafka: a default retention, records of 10 MiB, and consoles that ask what a key may do."""
import json
import pathlib

from support.applying import applies
from support.kafka import consume, logged_in
from support.kafka_configs import alter_config
from support.kafka_port import METADATA, KafkaServer, Wire, kcat, pack
from support.keys import Client, keys_variable

OPERATIONS = {3: "read", 4: "write", 5: "create", 6: "delete", 7: "alter", 8: "describe", 10: "describe_configs",
              11: "alter_configs", 12: "idempotent_write"}


def test_kafka_admin_the_default_retention_is_a_setting():
    def retentions():
        return {one["name"]: one["retain"] for one in
                json.loads(server.request("GET", "/v1/streams?fields=name,retain")[2])["streams"]}

    with KafkaServer(env={"WEIR_STREAMS_RETAIN": "forever"}) as server:
        wire = Wire(server.kafka)
        assert wire.create("topic") == wire.create("week", retention_ms="604800000") == 0
        assert wire.create("reset", retention_ms="5000") == alter_config(wire, "reset", "retention.ms", None) == 0
        assert wire.create("log", cleanup_policy="compact") == alter_config(wire, "log", "cleanup.policy", None) == 0
        assert server.post("undeclared", "{}")[0] == 200
        assert [applies(server, "CREATE STREAM s (a TEXT)") for _ in range(2)] == [["create s"], []]
        server.sql("CREATE OR REPLACE STREAM s (a TEXT, b TEXT)")
        before = {"week": "7d", **dict.fromkeys(["topic", "reset", "log", "undeclared", "s"], "FOREVER")}
        assert retentions() == before
        assert json.loads(server.request("GET", "/v1/cluster")[2])["default_retain"] == "FOREVER"
        assert server.stop() == 0
        server.env["WEIR_STREAMS_RETAIN"] = "1h"
        server.start()
        assert server.post("brief", "{}")[0] == 200
        server.sql("CREATE STREAM ids (id TEXT, DEDUP KEY (id) WITHIN 2d)")
        assert retentions() == {**before, "brief": "1h", "ids": "2d"}


def test_kafka_admin_a_topic_can_take_10_mib():
    with KafkaServer() as server:
        assert [Wire(server.kafka).create("t", max_message_bytes=size) for size in ("10485761", "10485760")] == [40, 0]
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT sum(payload ->> 'n') AS n FROM t")
        value = b'{"text": "%s", "n": 7}' % (b"x" * 10_485_000)
        path = pathlib.Path(server.data, "value")
        path.write_bytes(value)
        kcat(server.kafka, "-P", "-t", "t", "-X", "message.max.bytes=10485760", str(path))
        assert consume(server.kafka, "t") == [value]
        assert server.sql("SELECT payload ->> 'n' FROM t UNION ALL SELECT n FROM v") == [[7], [7]]


def test_kafka_admin_authorized_operations_follow_from_the_key():
    def allowed(key, asks=True):
        body = pack("Abbb", [pack("S", "shop_a")], False, asks, asks)
        *_, topics, cluster = logged_in(server, key).ask(METADATA, 8, body, "i[iSiS]Si[hSb[hiii[i][i][i]]i]i")
        return [" ".join(name for bit, name in OPERATIONS.items() if bits >> bit & 1)
                for bits in (topics[0][-1], cluster)]

    with KafkaServer(env=keys_variable()) as server:
        Client(server, "ops").sql("CREATE STREAM shop_a (a TEXT)")
        assert allowed("ops") == ["read write create delete alter describe describe_configs alter_configs",
                                  "create alter describe describe_configs idempotent_write"]
        assert allowed("analyst") == ["read describe describe_configs", "describe describe_configs"]
        assert allowed("shop_till") == ["write describe", "describe idempotent_write"]
        assert allowed("ops", asks=False) == ["", ""]
        Client(server, "ops").sql("ALTER STREAM shop_a SET PROTECTED")
        assert "delete" not in allowed("ops")[0]
