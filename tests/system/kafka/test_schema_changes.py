"""A new version of a schema is followed, or its readers fail. Dropped fields and undecoded records only warn."""
import json
import struct

from support.applying import matches_its_definitions
from support.decimals import wait_for_column_files
from support.evolving import doctor, warnings_of
from support.health import stale_error
from support.kafka import batch, delete_records, new_producer, produce, retried, varint
from support.kafka_port import KafkaServer, Wire, kafka_address
from support.registry import field, framed, json_schema, publish, record, register, registry, send, string
from support.statements import refusal, settled
from support.targets import becomes
from support.three_nodes import Cluster

COUNTS = "SELECT schema_id, cause, records FROM sys.undecoded ORDER BY 1, 2"


def part(*fields):
    return {"type": "record", "name": "Part", "fields": list(fields)}


def proto(text):
    return {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; ' + text}


def topic(server, schema):
    assert Wire(server.kafka).create("t") == 0
    return register(server, "t-value", schema)


def views(server, **selects):
    for name, select in selects.items():
        server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT {select}")
    settled(server)


def has(server, source, value, warning=""):
    becomes(lambda: server.sql(f"SELECT * FROM {source}"), [[value]], source)
    said = warnings_of(server, f"SELECT * FROM {source}")
    assert warning in said if warning else said == "", (source, said)


def test_schema_changes_a_dropped_field_has_its_default_at_any_depth():
    def order(*more, price="int"):
        return record(field("price", price), *more, field("m", ["null", part(field("x", "int"), *more)]))

    with KafkaServer() as server:
        first = topic(server, order(field("qty", "int", default=1)))
        server.sql("CREATE STREAM whole AS SELECT * FROM t")
        views(server, total="sum(price * qty) AS v FROM t", inside="sum(m ->> 'qty') AS v FROM whole")
        publish(server, first, b"".join(map(varint, (10, 2, 1, 0, 5))))
        publish(server, register(server, "t-value", order()), b"".join(map(varint, (30, 1, 0))))
        has(server, "total", 50)
        server.kill()
        server.start()
        publish(server, register(server, "t-value", order(price="long")), varint(100) + varint(0))
        has(server, "total", 150)
        has(server, "(SELECT sum(price * qty) FROM t)", 150)
        has(server, "inside", 6)
        doctor(server)


def test_schema_changes_a_nested_type_widens_a_column_and_marks_what_computes_with_its_json():
    def schema(kind):
        return record(field("m", part(field("v", kind), field("n", "int"))))

    with KafkaServer() as server:
        first = topic(server, schema("long"))
        server.sql("ALTER STREAM t ADD COLUMN v INTEGER FROM '$.m.v'")
        server.sql("CREATE STREAM whole AS SELECT * FROM t")
        server.sql("CREATE TABLE latest FROM TOPIC t")
        server.sql("CREATE STREAM parts AS SELECT m FROM t")
        views(server, total="sum(v) AS s FROM t", other="sum(m.n + (payload -> 'm' ->> 'n')) AS s FROM whole",
              **{f"of_{name}": f"count(m ->> 'v') AS s FROM {name}" for name in ("t", "whole", "latest", "parts")})
        publish(server, first, varint(10) + varint(1), b"a")
        publish(server, register(server, "t-value", schema("double")), struct.pack("<d", 9.5) + varint(1), b"b")
        has(server, "total", 19.5)
        has(server, "other", 4)
        for name in "t", "whole", "latest", "parts":
            has(server, "of_" + name, 2, "changed $.m.v from INTEGER to REAL")


def test_schema_changes_a_renamed_enum_value_is_incomplete_until_it_is_accepted():
    def schema(values):
        return proto(f"enum S {{ NEW = 0; {values} }} message M {{ S s = 1; int32 c = 2; }}")

    with KafkaServer() as server:
        topic(server, schema("PAID = 1;"))
        views(server, paid="sum(c) AS v FROM t WHERE s = 'PAID'", total="sum(c) AS v FROM t")
        publish(server, register(server, "t-value", schema("PAID = 1; SENT = 2;")), b"\0\x08\x01\x10\x05")
        has(server, "paid", 5)
        publish(server, register(server, "t-value", schema("SETTLED = 1; SENT = 2;")), b"\0\x08\x01\x10\x07")
        has(server, "paid", 5, "renamed the value PAID of $.s to SETTLED")
        has(server, "(SELECT max(payload ->> 's') FROM t)", "SETTLED", "affects this query")
        has(server, "total", 12)
        server.sql("ALTER STREAM t ACCEPT SCHEMA CHANGES")
        server.kill()
        server.start()
        has(server, "paid", 5)
        assert server.sql("SELECT count(*) FROM sys.changes WHERE statement LIKE '%ACCEPT%'") == [[1]]


def test_schema_changes_a_replaced_field_is_incomplete_in_each_format():
    formats = {"plain": lambda name, n: record(field(name, "long")),
               "zero": lambda name, n: record(field(name, "long", default=0)),
               "nullable": lambda name, n: record(field(name, ["null", "long"], default=None)),
               "proto": lambda name, n: proto(f"message M {{ int64 {name} = {n}; }}"),
               "object": lambda name, n: json_schema({"properties": {name: {"type": "integer"}}})}
    with KafkaServer() as server:
        registry(server, "PUT", "config", {"compatibility": "NONE"})
        for name, schema in formats.items():
            assert Wire(server.kafka).create(name) == 0
            register(server, f"{name}-value", schema("amount", 1))
            register(server, f"{name}-value", schema("amount_cents", 2))
            has(server, f"(SELECT sum(amount) FROM {name})", None, "dropped $.amount and added amount_cents")
            has(server, f"(SELECT sum(amount_cents) FROM {name})", None)


def test_schema_changes_a_producer_without_an_optional_field_fails_no_reader():
    def seen(logical):
        return field("seen", {"type": "long", "logicalType": logical})

    with KafkaServer() as server:
        first = topic(server, record(field("note", ["null", "string"], default=None), seen("timestamp-micros")))
        publish(server, first, varint(1) + string("a") + varint(1))
        views(server, notes="count(note) AS v FROM t")
        publish(server, register(server, "t-value", record(seen("timestamp-micros"))), varint(2))
        for source in "notes", "(SELECT count(note) FROM t)", "(SELECT count(payload ->> 'note') FROM t)":
            has(server, source, 1, "dropped $.note")
            stale_error(server, f"SELECT * FROM {source}", require_current=True)
        register(server, "t-value", record(seen("time-micros")))
        has(server, "(SELECT count(payload ->> 'seen') FROM t)", 2, "from timestamp to time-micros")
        stale_error(server, "SELECT count(seen) FROM t", require_current=True)


def test_schema_changes_a_time_of_day_is_no_timestamp():
    def schema(logical, **more):
        return record(field("seen", {"type": "long", "logicalType": logical}, **more))

    with KafkaServer() as server:
        publish(server, topic(server, schema("timestamp-micros")), varint(1_700_000_000_000_000))
        views(server, times="count(seen) AS v FROM t")
        for doc in "ab":
            publish(server, register(server, "t-value", schema("time-micros", doc=doc)), varint(34_200_000_000))
        has(server, "times", 1, "from timestamp to time-micros")
        assert server.sql("SELECT seen, seen_v2 FROM t WHERE _offset > 0") == [[None, 34_200_000_000]] * 2
        doctor(server)


def test_schema_changes_of_the_event_time_warn_readers_that_do_not_name_it():
    def seen(logical):
        return field("seen", {"type": "long", "logicalType": logical}, default=0)

    for fields, warning in ([seen("time-micros")], "from timestamp to time-micros"), ([], "dropped $.seen"):
        with KafkaServer() as server:
            server.sql("CREATE STREAM t (n INTEGER, seen TIMESTAMP) PARTITIONS 1 EVENT TIME seen")
            server.sql("CREATE STREAM below AS SELECT n FROM t")
            views(server, **{f"of_{name}": f"window_start, count(*) AS v FROM TUMBLE({name}, 1h) GROUP BY window_start"
                             for name in ("t", "below")})
            first = register(server, "t-value", record(field("n", "int"), seen("timestamp-micros")))
            publish(server, first, varint(1) + varint(1_700_000_000_000_000))
            register(server, "t-value", record(field("n", "int"), *fields))
            for source in "(SELECT v FROM of_t)", "(SELECT v FROM of_below)", "(SELECT last(n) FROM t)":
                has(server, source, 1, warning)
            server.sql("ALTER STREAM t ACCEPT SCHEMA CHANGES")
            has(server, "(SELECT v FROM of_below)", 1)


def test_schema_changes_the_default_of_a_dropped_key_makes_no_duplicates():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (id INTEGER, n INTEGER) DEDUP KEY (id) WITHIN 1h PARTITIONS 1")
        first = register(server, "t-value", record(field("id", "int", default=0), field("n", "int")))
        publish(server, first, varint(1) + varint(1))
        second = register(server, "t-value", record(field("n", "int")))
        for n in 2, 3, 4:
            publish(server, second, varint(n))
        has(server, "(SELECT count(*) + (SELECT count(*) FROM t_dead_letters) FROM t)", 4, "dropped $.id")


def test_schema_changes_a_field_behind_a_built_in_column_gets_its_own():
    with KafkaServer() as server:
        time = {"type": "long", "logicalType": "timestamp-millis"}
        first = topic(server, record(field("event_time", time), field("key", "int"), field("payload", "string")))
        publish(server, first, varint(1000) + varint(7) + string("p"))
        for name, value in ("event_time", "1970-01-01T00:00:01.000Z"), ("key", 7), ("payload", "p"):
            has(server, f"(SELECT {name}_field FROM t)", value)
            assert f"read {name}_field" in warnings_of(server, f"SELECT {name} FROM t")
        assert warnings_of(server, "SELECT *, key, key_field FROM t") == ""
        assert server.sql("SELECT key FROM t", require_current=True) == [["k"]]
        assert "read key_field" in warnings_of(server, "CREATE MATERIALIZED VIEW v AS SELECT max(key) AS k FROM t")
        matches_its_definitions(server)


def test_schema_changes_undecoded_records_are_counted_and_decoded_again():
    with KafkaServer() as server:
        first = topic(server, record(field("n", "int")))
        by_name = register(server, "com.acme.R", record(field("n", "int", doc="by its name")))
        late = by_name + 1
        server.sql("CREATE STREAM whole AS SELECT * FROM t")
        views(server, total="sum(n) AS v FROM t", events="count(*) AS v FROM t", below="sum(n) AS v FROM whole")
        send(server.kafka, "t", [framed(first, varint(5)), framed(first, b""), framed(by_name, varint(20)), None,
                                 struct.pack(">q", 7), framed(late, b""), *[framed(late, varint(1))] * 6000])
        has(server, "total", 5, "sys.undecoded")
        has(server, "events", 6006)
        assert server.sql(COUNTS) == [[first, "invalid", 1], [by_name, "other_subject", 1], [late, "unknown_id", 6001]]
        assert server.metric("weir_undecoded_records") == 6003
        assert register(server, "t-value", record(field("n", "long"))) == late
        server.kill()
        server.start()
        assert server.sql(COUNTS)[2] == [late, "late_schema", 6001]
        wait_for_column_files(server, "SELECT sum(n) FROM t")
        said = warnings_of(server, "ALTER STREAM t DECODE AGAIN")
        assert all(text in said for text in ("total REBUILD", "whole lacks", "below lacks", "do not fit")), said
        assert "events" not in said, said
        assert server.sql(COUNTS) == [[first, "invalid", 1], [late, "invalid", 1]]
        has(server, "(SELECT sum(n) FROM t)", 6025, "do not fit")
        assert "name the stream" in refusal(server, "ALTER STREAM whole DECODE AGAIN")
        doctor(server)
        server.sql("ALTER MATERIALIZED VIEW total REBUILD")
        settled(server)
        server.sql("ALTER STREAM t ACCEPT SCHEMA CHANGES")
        send(server.kafka, "t", [framed(by_name, varint(100))])
        has(server, "total", 6125)


# limit: Schemas: a stream's ids in
def test_schema_changes_a_view_stays_incomplete_when_undecoded_records_are_gone():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (k TEXT FROM KEY, n INTEGER) PARTITIONS 1 ON ERROR KEEP")
        views(server, total="count(n) AS v FROM t")
        send(server.kafka, "t", [framed(schema_id, b"") for schema_id in range(1, 151)])
        has(server, "(SELECT count(n) FROM t)", 0, "no schema with id 1.")
        assert server.sql("SELECT count(*), count(schema_id), sum(records) FROM sys.undecoded") == [[101, 100, 150]]
        assert delete_records(server.kafka, "t", 150) == (150, 0)
        has(server, "(SELECT count(n) FROM t)", 0)
        has(server, "total", 0, "expired before they were decoded")


def test_schema_changes_a_window_that_only_counts_is_warned_of_undecoded_event_times():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (ts TIMESTAMP) EVENT TIME ts PARTITIONS 1 ON ERROR KEEP")
        views(server, w="window_start, count(*) AS n FROM TUMBLE(t, 1m) GROUP BY 1")
        send(server.kafka, "t", [framed(1, varint(1_700_000_000_000))])
        has(server, "(SELECT n FROM w)", 1, "no schema with id 1.")
        time = field("ts", {"type": "long", "logicalType": "timestamp-millis"})
        assert register(server, "t-value", record(time)) == 1
        server.sql("ALTER STREAM t DECODE AGAIN")
        server.sql("ALTER MATERIALIZED VIEW w REBUILD")
        settled(server)
        register(server, "t-value", record(time, field("n", "int", default=0)))
        has(server, "(SELECT n FROM w)", 1, "wrong window")
        server.sql("ALTER STREAM t ACCEPT SCHEMA CHANGES")
        has(server, "(SELECT n FROM w)", 1)


def test_schema_changes_all_nodes_decode_again_at_the_same_entry():
    with Cluster(env={"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}) as cluster:
        cluster.start()
        leader, follower, away = cluster.roles()
        leader.sql("CREATE STREAM t (payload JSON FROM '$') PARTITIONS 1 ON ERROR KEEP")
        views(leader, total="sum(payload ->> 'n') AS v FROM t")
        producer = retried(lambda: new_producer(kafka_address(cluster.leader().output())))[1]
        records = batch([(None, framed(1, varint(7)))], (producer, 0, 0))
        assert retried(lambda: produce(kafka_address(cluster.leader().output()), "t", records))[0] == 0
        away.kill()
        assert register(follower, "t-value", record(field("n", "int"))) == 1
        becomes(lambda: follower.sql(COUNTS), [[1, "late_schema", 1]], "the count")
        said = json.loads(follower.sql_answer("ALTER STREAM t DECODE AGAIN")[2])["warnings"]
        assert len(said) == 1 and "total REBUILD" in said[0], said
        cluster.start()
        for node in cluster.nodes:
            has(node, "(SELECT sum(n) FROM t)", 7)
            has(node, "total", None, "total REBUILD")
        follower.sql("ALTER MATERIALIZED VIEW total REBUILD")
        for node in cluster.nodes:
            has(node, "total", 7)


def test_schema_changes_a_topic_of_another_registry_is_current_until_a_flow_reads_its_values():
    with KafkaServer() as server:
        unhealthy = "SELECT name FROM sys.health WHERE health <> 'current' ORDER BY 1"
        assert Wire(server.kafka).create("t") == 0
        views(server, events="count(*) AS v FROM t")
        send(server.kafka, "t", [framed(99, varint(1))])
        has(server, "events", 1)
        has(server, "(SELECT payload FROM t)", None, "no schema with id 99")
        assert len(server.sql("SELECT * FROM t", require_current=True)) == 1 and server.sql(unhealthy) == []
        views(server, total="count(payload) AS v FROM t")
        assert server.sql(unhealthy) == [["t"], ["total"]]
