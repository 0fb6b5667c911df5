"""Avro, Protobuf and JSON Schema records from the Kafka port, as columns."""
import decimal
import json
import os
import struct
import subprocess

from support.harness import wait_for
from support.kafka import batch, new_producer, produce, retried, varint
from support.kafka_port import KafkaServer, Wire, kafka_address, kcat
from support.neighbours import python_with
from support.registry import COUNT, TOPIC_EXISTS, avro, framed, json_schema, register, registry, send, string
from support.three_nodes import Cluster


def agrees(ours, theirs):
    if isinstance(theirs, dict) and "float" in theirs:
        return float(ours) == theirs["float"] or struct.unpack("f", struct.pack("f", ours))[0] == theirs["float"]
    if isinstance(theirs, dict) and "decimal" in theirs:
        return ours == decimal.Decimal(theirs["decimal"])
    if isinstance(theirs, dict):
        return list(ours) == list(theirs) and all(agrees(ours[name], theirs[name]) for name in theirs)
    if isinstance(theirs, list):
        return len(ours) == len(theirs) and all(map(agrees, ours, theirs))
    return type(ours) is type(theirs) and ours == theirs


def test_schemas_the_avro_reader_agrees_with_apaches_on_random_schemas():
    python = python_with("avro", "python3-avro")
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "avro_cases.py")
    cases = json.loads(subprocess.check_output([python, script, os.environ.get("SEED", "1"), "100"]))
    with KafkaServer() as server:
        registry(server, "PUT", "config", {"compatibility": "NONE"})
        values = []
        for case in cases:
            number = register(server, "any-value", {"schema": json.dumps(case["schema"])})
            values += [framed(number, bytes.fromhex(value["hex"])) for value in case["values"]]
        assert Wire(server.kafka).create("any") == 0
        send(server.kafka, "any", values)
        rows = server.sql("SELECT hex(payload) FROM \"any\" ORDER BY _offset")
        wanted = [(case["schema"], value["json"]) for case in cases for value in case["values"]]
        for (payload,), (schema, theirs) in zip(rows, wanted, strict=True):
            ours = json.loads(bytes.fromhex(payload), parse_float=decimal.Decimal)
            assert agrees(ours, theirs), (schema, ours, theirs)


def test_schemas_a_producer_goes_from_version_1_to_3_across_a_change_of_leader():
    shop, amount = ("shop", "string"), ("amount", "int")
    versions = [(avro(shop, amount), string("a") + varint(1)),
                (avro(shop, amount, ("note", ["null", "string"], None)),
                 string("a") + varint(10) + varint(1) + string("é")),
                (avro(shop, ("amount", "double")), string("a") + struct.pack("<d", 100))]
    with Cluster(env={"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}) as cluster:
        cluster.start()
        sent, producer = [], retried(lambda: new_producer(kafka_address(cluster.leader().output())))[1]
        for number, (schema, body) in enumerate(versions, 1):
            leader, follower, _ = cluster.roles()
            assert register(follower, "orders-value", schema) == number
            sent.append(framed(number, body))
            if number == 1:
                wait_for(lambda: Wire(kafka_address(leader.output())).create("orders") in (0, TOPIC_EXISTS),
                         "the topic")
                follower.sql("CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount) AS total "
                             "FROM orders GROUP BY 1")
            # With a producer id, a retry after an unplanned election stores nothing twice.
            records = batch([(None, sent[-1])], (producer, 0, number - 1))
            assert retried(lambda: produce(kafka_address(cluster.leader().output()), "orders", records))[0] == 0
            if number == 2:
                leader.kill()
                cluster.leader()
                cluster.start()
        status, _, body = follower.request("POST", "/registry/subjects/orders-value/versions",
                                           json.dumps(avro(shop, ("amount", "string"))))
        assert status == 409 and "$.amount" in body.decode() and "TYPE_MISMATCH" in body.decode(), body
        assert kcat(kafka_address(follower.output()), "-C", "-t", "orders", "-e", "-D", "") == b"".join(sent)
        for node in cluster.nodes:
            wait_for(lambda: node.sql("SELECT shop, total FROM totals") == [["a", 111]], "the total")
            assert node.sql("SELECT amount, note, amount_v3 FROM orders ORDER BY _offset") == [
                [1, None, 1.0], [10, "é", 10.0], [100, None, 100.0]]
            assert node.sql("SELECT count(*) FROM sys.changes WHERE statement LIKE '%COLUMN amount_v3 REAL%'") == [[1]]


def test_schemas_kafka_records_are_validated_or_kept_and_doctor_agrees():
    with KafkaServer() as server:
        text = 'syntax = "proto3"; message M { int32 n = 1; }'
        proto = register(server, "p", {"schemaType": "PROTOBUF", "schema": text})
        count = register(server, "j", json_schema(COUNT))
        server.sql("CREATE STREAM p (n INTEGER, DEDUP KEY (n) WITHIN 1h) PARTITIONS 1 SCHEMA 'p'")
        server.sql("CREATE STREAM j (n INTEGER) PARTITIONS 1 SCHEMA 'j'")
        good, cut = framed(proto, b"\0\x08\x07"), framed(proto, b"\0\x08")
        send(server.kafka, "p", [good, good, cut, framed(count, b'{"n":1}'), b'{"n":1}'])
        assert server.sql("SELECT n, hex(_value) FROM p") == [[7, good.hex().upper()]]
        assert server.sql("SELECT reason, count(*) FROM p_dead_letters GROUP BY 1") == [["schema_violation", 3]]
        send(server.kafka, "j", [framed(count, b'{"n":1}'), framed(count, b'{"n":-1}')])
        assert server.sql("SELECT message FROM j_dead_letters") == [["$.n: -1 violates minimum 0"]]

        # The id is not a version of the topic's subject until the second record has arrived.
        assert Wire(server.kafka).create("t") == 0
        server.sql("CREATE STREAM copy AS SELECT * FROM t")
        send(server.kafka, "t", [good, cut])
        assert register(server, "t-value", registry(server, "GET", f"schemas/ids/{proto}")) == proto
        send(server.kafka, "t", [good, cut])
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS total FROM TUMBLE(t, 1d) GROUP BY 1")
        wait_for(lambda: server.sql("SELECT state FROM sys.views") == [["live"]] * 2, "the view is live")
        assert server.sql("SELECT n FROM t ORDER BY _offset") == [[None], [None], [7], [None]]
        assert server.sql("SELECT sum(total) FROM v") == [[7]]
        assert server.sql("SELECT _value FROM copy WHERE _offset = 2") == [['{"n":7}']]
        assert server.stop() == 0
        doctor = server.cli("doctor", "--data", os.path.join(server.data, "d"))
        assert doctor.returncode == 0, doctor


def test_schemas_a_decimal_may_gain_digits_but_not_lose_them():
    with KafkaServer() as server:
        def status_of(precision, scale):
            price = {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}
            schema = json.dumps({"type": "record", "name": "Car", "fields": [{"name": "price", "type": price}]})
            return server.request("POST", "/registry/subjects/cars-value/versions", json.dumps({"schema": schema}))[0]

        assert [status_of(6, 2), status_of(12, 2), status_of(9, 2), status_of(14, 3)] == [200, 200, 409, 409]


def test_schemas_set_schema_refuses_the_ids_of_the_former_subject():
    with KafkaServer() as server:
        old, new = register(server, "old", avro(("n", "int"))), register(server, "new", avro(("n", "long")))
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1 SCHEMA 'old'")
        send(server.kafka, "s", [framed(old, varint(1))])
        server.sql("ALTER STREAM s SET SCHEMA 'new'")
        send(server.kafka, "s", [framed(old, varint(2)), framed(new, varint(3))])
        assert server.sql("SELECT n FROM s ORDER BY _offset") == [[1], [3]]
        assert server.sql("SELECT message FROM s_dead_letters") == [["schema id 1 is not a version of subject new"]]


def test_schemas_a_deleted_schema_that_is_registered_again_gives_columns():
    with KafkaServer() as server:
        register(server, "t-value", avro(("n", "int")))
        assert registry(server, "DELETE", "subjects/t-value") == [1]
        assert Wire(server.kafka).create("t") == 0
        send(server.kafka, "t", [framed(register(server, "t-value", avro(("n", "int"))), varint(7))])
        assert server.sql("SELECT n FROM t") == [[7]]


def test_schemas_a_column_that_reads_into_an_encoded_key_gets_a_warning():
    with KafkaServer() as server:
        assert register(server, "parts-key", avro(("id", "int"))) > 0
        for name, warns in (("parts", True), ("tools", False)):
            assert server.request("POST", "/v1/sql", f"CREATE STREAM {name} (n INTEGER)")[0] == 200
            alter = f"ALTER STREAM {name} ADD COLUMN id TEXT FROM KEY '$.id'"
            status, _, answer = server.request("POST", "/v1/sql", alter)
            assert (status, b"keys are not decoded" in answer) == (200, warns), answer
            server.sql(f"DROP STREAM {name}")
            status, _, answer = server.request("POST", "/v1/sql", f"CREATE STREAM {name} (id TEXT FROM KEY '$.id')")
            assert (status, b"keys are not decoded" in answer) == (200, warns), answer


def test_schemas_a_field_that_would_break_a_join_is_decoded_without_a_column():
    with KafkaServer() as server:
        register(server, "t-value", avro(("n", "int")))
        assert Wire(server.kafka).create("t") == 0
        server.sql("CREATE TABLE names (id INTEGER PRIMARY KEY, name TEXT)")
        server.sql("CREATE STREAM named AS SELECT n, name FROM t LEFT JOIN names ON id = n")
        second = register(server, "t-value", avro(("n", "int"), ("name", "string", "")))
        send(server.kafka, "t", [framed(second, varint(7) + string("a"))])
        assert server.sql("SELECT n, payload->>'$.name' FROM t") == [[7, "a"]]
        assert server.sql("SELECT n, name FROM named") == [[7, None]]
        assert server.sql("SELECT count(*) FROM sys.changes WHERE statement LIKE '%got no columns%'") == [[1]]


def test_schemas_decode_by_the_subjects_of_record_types():
    with KafkaServer() as server:
        order = register(server, "shop-com.acme.Order", avro(("n", "long")))
        Wire(server.kafka).create("shop")
        refund = register(server, "shop-Refund", avro(("why", "string"), name="Refund"))
        other = register(server, "shop-eu-com.acme.Order", avro(("m", "long")))
        send(server.kafka, "shop", [framed(order, varint(7)), framed(refund, string("late")), framed(other, varint(1))])
        assert server.post("shop", '{"plain":1}')[0] == 200
        for _ in range(2):
            rows = server.sql("SELECT payload ->> 'n', payload ->> 'why', payload IS NULL FROM shop ORDER BY _offset")
            assert rows == [[7, None, 0], [None, "late", 0], [None, None, 1], [None, None, 0]], rows
            server.kill()
            server.start()
