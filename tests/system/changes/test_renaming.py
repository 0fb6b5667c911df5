"""A field gets another name or a wider type while its senders and readers go on."""
import struct

from support.applying import applies, apply, matches_its_definitions
from support.connectors import state_of
from support.decimals import wait_for_column_files
from support.evolving import columns_of, doctor, send, statement_of, warnings_of
from support.harness import Server
from support.kafka import batch, produce, varint
from support.kafka_port import KafkaServer, Wire
from support.registry import field, framed, publish, record, register, registry, string
from support.statements import refusal, settled
from support.targets import Folder, PostgresTarget, becomes, settings
from support.three_nodes import Cluster

TRIPS = """CREATE STREAM s (car TEXT, km INTEGER, email TEXT) PARTITIONS 1 MASK ('$.email' AS HASH);
           CREATE STREAM whole AS SELECT * FROM s WHERE km > 0;
           CREATE STREAM twice AS SELECT * FROM whole;
           CREATE STREAM few AS SELECT car, km, email FROM s;
           CREATE TABLE latest AS SELECT car, km FROM twice PRIMARY KEY (car);
           CREATE MATERIALIZED VIEW by_km AS SELECT km, count(*) AS n FROM s GROUP BY km;
           CREATE MATERIALIZED VIEW total AS SELECT sum(km) AS total FROM twice;"""


def test_renaming_old_and_new_senders_reach_every_flow_and_so_does_delete():
    with Server() as server:
        applies(server, TRIPS)
        send(server, "s", {"car": "a", "km": 1, "email": "ann@example.com"})
        assert warnings_of(server, "ALTER STREAM s RENAME COLUMN km TO distance, RENAME COLUMN email TO mail") == ""
        send(server, "s", {"car": "b", "km": 5, "email": "bo@example.com"},
             {"car": "c", "distance": 7, "mail": "ann@example.com"})
        server.kill()
        server.start()
        send(server, "s", {"car": "d", "km": None, "distance": 5}, {"car": "e", "distance": 1000, "km": 2})
        rows = [["a", 1], ["b", 5], ["c", 7], ["d", 5], ["e", 2]]
        assert server.sql("SELECT car, distance FROM s ORDER BY 1") == rows
        for flow in ("whole", "twice", "few", "latest"):
            assert server.sql(f"SELECT car, km FROM {flow} ORDER BY 1") == rows, flow
        assert server.sql("SELECT total FROM total") == [[20]]
        assert server.sql("SELECT car FROM twice WHERE email = mask_hash('ann@example.com')") == [["a"], ["c"]]
        assert server.sql("SELECT count(*) FROM s WHERE _value LIKE '%@%'") == [[0]]
        assert "not compared" not in doctor(server)

        answer = server.sql("DELETE FROM s WHERE s.distance = 5 AND distance IN (SELECT distance FROM s) CASCADE")
        assert {row[0]: row[2] for row in answer if row[2]} == {
            "s": 2, "whole": 2, "twice": 2, "few": 2, "latest": 2, "by_km": 1}, answer
        for flow in ("whole", "twice", "few", "latest", "by_km"):
            assert server.sql(f"SELECT km FROM {flow} ORDER BY 1") == [[1], [2], [7]], flow
        matches_its_definitions(server)


def test_renaming_delete_does_not_mistake_a_column_that_has_the_old_name():
    with Server() as server:
        server.sql("CREATE STREAM s (a INTEGER, b INTEGER) PARTITIONS 1")
        server.sql("CREATE STREAM copy AS SELECT a, b FROM s")
        server.sql("CREATE STREAM only_a AS SELECT a FROM s")
        send(server, "s", {"a": 1, "b": 2}, {"a": 2, "b": 1})
        assert warnings_of(server, "ALTER STREAM s RENAME a TO x, RENAME b TO a") == ""
        assert warnings_of(server, "ALTER STREAM s RENAME x TO b") == ""
        server.sql("DELETE FROM s WHERE a = 1 CASCADE")
        assert server.sql("SELECT * FROM copy") == server.sql("SELECT * FROM s") == [[1, 2]]
        assert server.sql("SELECT * FROM only_a") == [[1]]


def test_renaming_a_file_needs_only_one_of_the_paths_and_is_warned_of_another():
    before = "CREATE STREAM s (email TEXT, n INTEGER) MASK ('$.email' AS HASH)"
    with Server() as server:
        applies(server, before)
        send(server, "s", {"email": "a", "n": 1}, {"email": "b", "n": 2}, {"m": 3})
        renamed = before.replace("email TEXT", "mail TEXT FROM '$.email'")
        assert applies(server, renamed) == ["ALTER STREAM s RENAME COLUMN email TO mail"]
        for script in (renamed, before.replace("email TEXT", "mail TEXT"), before.replace("email", "mail")):
            assert applies(server, script) == []
            server.sql(script.replace("CREATE", "CREATE OR REPLACE"))
            assert "MASK ('$.email' AS HASH, '$.mail' AS HASH)" in statement_of(server, "s")
        code, (step,), _ = apply(server, renamed.replace("n INTEGER", "n INTEGER FROM '$.m'"), "--dry-run")
        assert code == 7 and "hides 2 stored values of column n" in step["notes"][0], step
        both = renamed.replace("n INTEGER", "n INTEGER FROM '$.n' OR '$.m'")
        assert applies(server, both) == ["ALTER STREAM s ALTER COLUMN n ADD FROM '$.m'"] and applies(server, both) == []
        assert server.sql("SELECT sum(n) FROM s") == [[6]]


def test_renaming_says_why_it_does_not_add_the_name():
    with Server() as server:
        server.sql("CREATE STREAM s (a INTEGER, b TEXT, c JSON) MASK ('$.secret' AS NULL, '$.c.cards[*].n' AS LAST 2)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT sum(a) AS a FROM s")
        send(server, "s", {"a": 1}, {"x": 10})
        assert warnings_of(server, "ALTER STREAM s RENAME a TO x") == ""
        assert "has a MASK that the column does not have" in refusal(server, "ALTER STREAM s RENAME b TO secret")
        assert "contains the other" in refusal(server, "ALTER STREAM s ALTER x ADD FROM '$.a.b'")
        assert server.sql("SELECT sum(x) FROM s") == [[1]]
        server.sql("ALTER STREAM s ALTER x ADD FROM '$.x'")
        server.sql("ALTER STREAM s RENAME c TO d")
        send(server, "s", {"x": 100, "d": {"cards": [{"n": "1234"}]}})
        assert server.sql("SELECT sum(x), (SELECT a FROM v) FROM s") == [[111, 101]]
        assert "12" not in server.sql("SELECT d FROM s WHERE x = 100")[0][0]
        doctor(server)


def test_renaming_is_refused_if_the_column_could_not_read_its_new_name():
    columns = "(k INTEGER{}, km INTEGER, trip INTEGER FROM '$.distance', car TEXT FROM '$.user.car')"
    with Server() as server:
        for kind, name, key in ("STREAM", "s", ""), ("TABLE", "t", " PRIMARY KEY"):
            server.sql(f"CREATE {kind} {name} {columns.format(key)}")
            server.sql(f"CREATE MATERIALIZED VIEW {name}_sum AS SELECT sum(km) AS total FROM {name}")
            send(server, name, {"k": 1, "km": 1})
            alter = f"ALTER {kind} {name} RENAME COLUMN"
            assert "column car reads '$.user.car'" in refusal(server, f'{alter} km TO "user"')
            said = refusal(server, f"{alter} km TO distance")
            assert "column trip reads '$.distance'" in said, said
            server.sql(said[said.index(alter):])
            server.sql(f'{alter} car TO "user"')  # it was declared with its FROM, so its name does not matter
            send(server, name, {"k": 2, "km": 2, "distance": 20, "user": {"car": "a"}}, {"k": 3, "distance": 30})
            assert server.sql(f"SELECT * FROM {name} ORDER BY k") == [
                [1, 1, None, None], [2, 2, 20, "a"], [3, None, 30, None]]
            becomes(lambda: server.sql(f"SELECT total FROM {name}_sum"), [[3]], "the view")


def test_renaming_in_a_file_confirms_the_old_path():
    before = "CREATE STREAM s (km INTEGER, trip INTEGER FROM '$.distance')"
    after = before.replace("km INTEGER", "distance INTEGER FROM '$.km'")
    with Server() as server:
        applies(server, before)
        assert applies(server, after) == [
            "ALTER STREAM s RENAME COLUMN km TO distance, ALTER COLUMN distance ADD FROM '$.km'"]
        assert applies(server, after) == []
        send(server, "s", {"km": 1, "distance": 10})
        assert server.sql("SELECT distance, trip FROM s") == [[1, 10]]


def test_renaming_in_a_file_leaves_a_member_with_the_column_that_lists_it():
    with Server() as server:
        for kind, name, key in ("STREAM", "s", ""), ("TABLE", "t", " PRIMARY KEY"):
            applies(server, f"CREATE {kind} {name} (k INTEGER{key}, a INTEGER, b INTEGER)")
            after = f"CREATE {kind} {name} (k INTEGER{key}, was INTEGER FROM '$.a', a INTEGER FROM '$.b')"
            assert len(applies(server, after)) == 1 and applies(server, after) == []
            send(server, name, {"k": 1, "a": 1, "b": 2}, {"k": 2, "a": 3})
            assert server.sql(f"SELECT was, a FROM {name} ORDER BY k") == [[1, 2], [3, None]]


def test_renaming_keeps_the_rows_of_a_table_and_of_its_sink():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, km INTEGER)")
        server.sql("CREATE SINK k FROM t INTO pg('t')")
        send(server, "t", {"id": 1, "km": 1}, {"id": 2, "km": 2})
        becomes(lambda: state_of(server, "k", "written > 0"), [1], "the sink")
        assert warnings_of(server, "ALTER TABLE t RENAME km TO distance, RENAME id TO car") == ""
        send(server, "t", {"car": 1, "distance": 7}, {"id": 3, "km": 3})
        assert server.sql("SELECT * FROM t ORDER BY 1") == [[1, 7], [2, 2], [3, 3]]
        becomes(lambda: postgres.rows("SELECT count(*) FROM t"), ["3"], "the sink")
        becomes(lambda: postgres.rows("SELECT car, distance FROM t ORDER BY 1"), ["1|7", "2|2", "3|3"], "the sink")


def test_renaming_reaches_followers_and_dedups_under_both_names():
    with Cluster() as cluster:
        cluster.start()
        leader, follower, away = cluster.roles()
        leader.sql("CREATE STREAM s (id TEXT, km INTEGER, DEDUP KEY (id) WITHIN 1h)")
        leader.sql("CREATE STREAM whole AS SELECT * FROM s")
        send(leader, "s", {"id": "a", "km": 1})
        away.kill()
        follower.sql("ALTER STREAM s RENAME km TO distance, RENAME id TO trip")
        send(follower, "s", {"trip": "a", "distance": 1}, {"trip": "b", "distance": 2})
        cluster.start()
        for node in cluster.nodes:
            becomes(lambda: node.sql("SELECT id, km FROM whole ORDER BY 1"), [["a", 1], ["b", 2]], "the copy")


def test_renaming_a_topic_follows_a_wider_type_an_alias_and_a_default():
    with KafkaServer() as server:
        first = register(server, "t-value", record(field("amt", "long")))
        assert Wire(server.kafka).create("t") == 0
        server.sql("CREATE STREAM whole AS SELECT * FROM t")
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(amt) AS total FROM whole")
        server.sql("CREATE TABLE now FROM TOPIC t")
        server.sql("CREATE MATERIALIZED VIEW stock AS SELECT sum(amt) AS total FROM now")
        settled(server)
        publish(server, first, varint(10), b"a")
        second = register(server, "t-value", record(field("amt", "double")))
        publish(server, second, struct.pack("<d", 9.5), b"b")
        third = register(server, "t-value", record(
            field("amount", "double", aliases=["amt"]), field("currency", ["string", "null"], default="EUR"),
            field("day", {"type": "int", "logicalType": "date"}, default=1), field("tag", "bytes", default="\u00ffa")))
        publish(server, third, struct.pack("<d", 0.25) + varint(1) + varint(2) + string(""), b"c")
        publish(server, first, varint(100), b"d")
        server.kill()
        server.start()
        old = ["EUR", "1970-01-02T00:00:00.000Z", "FF61"]
        rows = [[10, 10, *old], [9.5, 9.5, *old], [0.25, 0.25, None, "1970-01-03T00:00:00.000Z", ""], [100, 100, *old]]
        for relation in ("t", "now"):
            becomes(lambda: server.sql(f"SELECT amt, amount, currency, day, hex(tag) FROM {relation} ORDER BY key"),
                    rows, relation)
        assert server.sql("SELECT total FROM total") == server.sql("SELECT total FROM stock") == [[119.75]]
        assert "amt_v2" in columns_of(server, "t")
        matches_its_definitions(server)
        doctor(server)


def test_renaming_a_protobuf_field_keeps_its_column():
    def schema(name):
        return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; message M {{ int32 {name} = 1; }}'}

    with KafkaServer() as server:
        first = register(server, "t-value", schema("km"))
        server.sql("CREATE STREAM t (km INTEGER) PARTITIONS 1")
        publish(server, first, b"\0\x08\x01")
        publish(server, register(server, "t-value", schema("distance")), b"\0\x08\x02")
        assert server.sql("SELECT km FROM t") == [[1], [2]]
        assert applies(server, "CREATE STREAM t (km INTEGER) PARTITIONS 1") == []


def test_renaming_a_nested_field_or_its_parent_keeps_a_column():
    def proto(outer, inner):
        return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; message P {{ int32 {inner} = 1; }} '
                                                    f'message M {{ repeated P {outer} = 1; }}'}

    def avro(outer, inner):
        part = {"type": "record", "name": "P", "fields": [field(inner, "int", aliases=["n"])]}
        return record(field(outer, ["null", {"type": "array", "items": part}], aliases=["a"]))

    for_proto = [bytes([2, 2, 10, 2, 8, n]) for n in (1, 2, 4)]
    for_avro = [bytes([2, 2, 2 * n, 0]) for n in (1, 2, 4)]
    with KafkaServer() as server:
        for topic, schema, bodies in ("p", proto, for_proto), ("v", avro, for_avro):
            server.sql(f"CREATE STREAM {topic} (x INTEGER FROM '$.a[0].n') PARTITIONS 1")
            server.sql(f"CREATE MATERIALIZED VIEW {topic}_sum AS SELECT sum(x) AS x FROM {topic}")
            for names, body in zip(("an", "am", "bm"), bodies):
                schema_id = register(server, f"{topic}-value", schema(*names))
                assert produce(server.kafka, topic, batch([(b"k", framed(schema_id, body))]))[0] == 0
        server.kill()
        server.start()
        for topic in "pv":
            sums = f"SELECT sum(x), (SELECT x FROM {topic}_sum) FROM {topic}"
            assert server.sql(sums) == [[7, 7]] and warnings_of(server, sums) == "", (topic, server.sql(sums))


def test_renaming_a_member_of_a_json_column_marks_the_flows_that_miss_it():
    def avro(name):
        members = [field(name, "int", aliases=["zip"]), field("city", "int")]
        return record(field("address", {"type": "record", "name": "A", "fields": members}))

    def view(name, value):
        server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT {value} AS v, count(*) AS n FROM t GROUP BY 1")

    both = "coalesce(address ->> '$.code', address ->> '$.zip')"
    with KafkaServer() as server:
        assert Wire(server.kafka).create("t") == 0
        publish(server, register(server, "t-value", avro("zip")), bytes([2, 4]))
        for name, value in ("zips", "address ->> 'zip'"), ("cities", "address ->> 'city'"), ("ready", both):
            view(name, value)
        server.sql("CREATE STREAM copied AS SELECT t.address -> '$.zip' AS zip FROM t")
        publish(server, register(server, "t-value", avro("code")), bytes([2, 4]))
        server.kill()
        server.start()
        for name in "zips", "copied":
            assert both in warnings_of(server, f"SELECT * FROM {name}"), name
        assert warnings_of(server, "SELECT * FROM t, cities, ready") == ""
        server.sql("DROP MATERIALIZED VIEW zips")
        view("zips", both)
        assert server.sql("SELECT n FROM zips") == [[2]] and warnings_of(server, "SELECT * FROM zips") == ""


def test_renaming_earlier_records_have_the_default_of_a_new_proto3_field():
    def schema(more):
        return {"schemaType": "PROTOBUF",
                "schema": f'syntax = "proto3"; enum E {{ FREE = 0; }} message M {{ int32 id = 1; {more} }}'}

    more = ("bool b = 2; int32 n = 3; string s = 4; E e = 5; repeated int32 r = 6; map<string, int32> m = 7; "
            "optional int32 o = 8; uint64 u = 9; double d = 10; bytes y = 11;")
    with KafkaServer() as server:
        assert Wire(server.kafka).create("t") == 0
        first = register(server, "t-value", schema(""))
        server.sql("CREATE TABLE latest FROM TOPIC t")
        publish(server, first, b"\0\x08\x01", b"before")
        publish(server, register(server, "t-value", schema(more)), b"\0\x08\x02", b"new")
        publish(server, first, b"\0\x08\x03", b"after")
        for source in "t", "latest":
            found = server.sql(f"SELECT NOT b, n, s, e, concat(r, m), o, u, d, length(y) FROM {source}")
            assert found == [[1, 0, "", "FREE", "[]{}", None, 0, 0, 0]] * 3, (source, found)
        assert produce(server.kafka, "t", batch([(b"gone", None)]))[0] == 0
        assert server.sql("SELECT n FROM t WHERE key = 'gone'") == [[None]]


def test_renaming_a_field_again_keeps_all_its_earlier_names():
    def proto(name):
        return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; message M {{ int32 {name} = 1; }}'}

    def avro(*aliases):
        return [record(field("a", "int")), record(field("b", "int", aliases=["a"])),
                record(field("c", "int", aliases=aliases, default=0))]

    with KafkaServer() as server:
        for topic, schemas in (("both", avro("a", "b")), ("last", avro("b")), ("proto", map(proto, "abc")),
                               ("late", avro("b"))):
            if topic != "late":
                assert Wire(server.kafka).create(topic) == 0
            ids = [register(server, f"{topic}-value", schema) for schema in schemas]
            if topic == "late":
                assert Wire(server.kafka).create(topic) == 0
            for schema_id, n in zip(ids, (1, 2, 4)):
                body = bytes([0, 8, n]) if topic == "proto" else varint(n)
                assert produce(server.kafka, topic, batch([(b"k", framed(schema_id, body))]))[0] == 0
            sums = f'SELECT sum(a), sum(b), sum(c) FROM "{topic}"'
            assert server.sql(sums) == [[7, 7, 7]] and warnings_of(server, sums) == "", (topic, server.sql(sums))


def test_renaming_a_field_beyond_the_limit_of_paths_is_incomplete():
    with KafkaServer() as server:
        assert Wire(server.kafka).create("t") == 0
        for n in range(1, 10):
            schema = record(field(f"f{n}", "int", aliases=[f"f{n - 1}"]))
            publish(server, register(server, "t-value", schema), varint(1))
            if n == 8:
                assert server.sql("SELECT sum(f8) FROM t") == [[8]] and warnings_of(server, "SELECT f8 FROM t") == ""
        assert server.sql("SELECT sum(f9) FROM t ALLOW STALE") == [[8]]
        warning = warnings_of(server, "SELECT f9 FROM t")
        assert "$.f1 to $.f2, which affects column f9" in warning and "at most 8 paths" in warning, warning


def test_renaming_a_column_with_all_its_paths_is_refused():
    with Server() as server:
        for name, create in (("s", "STREAM s (k INTEGER, f1 TEXT)"), ("t", "TABLE t (k INTEGER PRIMARY KEY, f1 TEXT)"),
                             ("m", "STREAM m (k INTEGER, f1 TEXT) MASK ('$.f1' AS HASH)")):
            alter = f"ALTER {create.split()[0]} {name}"
            server.sql("CREATE " + create)
            send(server, name, {"k": 1, "f1": "x"})
            for n in range(1, 8):
                server.sql(f"{alter} RENAME COLUMN f{n} TO f{n + 1}")
            said = refusal(server, f"{alter} RENAME COLUMN f8 TO f9")
            assert "column f8 has 8 paths" in said and "read coalesce(f8, f9)" in said, said
            for statement in said[said.index(alter):].split("; "):
                server.sql(statement)
            send(server, name, {"k": 2, "f8": "x"}, {"k": 3, "f9": "x"})
            value = "mask_hash('x')" if name == "m" else "'x'"
            assert server.sql(f"SELECT count(*) FROM {name} WHERE coalesce(f8, f9) = {value}") == [[3]], name
            server.sql(f"{alter} RENAME COLUMN f8 TO f1")  # it has that path


def test_renaming_a_masked_column_warns_of_clear_values():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, email TEXT) PARTITIONS 1 MASK ('$.email' AS HASH)")
        send(server, "s", {"id": 0, "email": "masked@x"}, {"id": 1, "mail": "early@x"})
        said = warnings_of(server, "ALTER STREAM s RENAME email TO mail")
        assert "leaves 1 stored value in clear text" in said, said
        server.sql(said[said.index("DELETE FROM"):])
        send(server, "s", {"id": 3, "mail": "new@x"})
        assert server.sql("SELECT id, _value LIKE '%@%' FROM s") == [[0, 0], [3, 0]]
        assert warnings_of(server, "ALTER STREAM s ALTER mail ADD FROM '$.address'") == ""
        server.sql("ALTER STREAM s ADD COLUMN other TEXT FROM '$.contact'")
        assert "ADD MASK ('$.contact' AS HASH)" in refusal(server, "ALTER STREAM s RENAME mail TO contact")


def test_renaming_a_column_stays_narrow_for_a_flow_or_a_sink_that_cannot_follow():
    with Folder() as folder, KafkaServer(env=settings(None, lake=folder.url)) as server:
        numbers = ("free", "grouped", "written")
        first = register(server, "t-value", record(*(field(name, "long") for name in numbers), field("s", "string")))
        assert Wire(server.kafka).create("t") == 0
        server.sql("CREATE MATERIALIZED VIEW sums AS SELECT sum(free) AS total FROM t")
        server.sql("CREATE MATERIALIZED VIEW groups AS SELECT grouped, count(*) AS n FROM t GROUP BY 1")
        server.sql("CREATE STREAM lake_rows AS SELECT written FROM t")
        server.sql("CREATE SINK k FROM lake_rows INTO lake('rows') EVERY 1s")
        publish(server, first, varint(1) * 3 + string("a"))
        becomes(lambda: state_of(server, "k", "written"), [1], "the sink")
        registry(server, "PUT", "config/t-value", {"compatibility": "NONE"})
        second = register(server, "t-value", record(*(field(name, "double") for name in numbers), field("s", "long")))
        publish(server, second, struct.pack("<d", 0.5) * 3 + varint(7))
        assert server.sql("SELECT free, grouped, written, written_v2, s FROM t WHERE free < 1 ALLOW STALE") == [
            [0.5, None, None, 0.5, "7"]]
        assert server.sql("SELECT total FROM sums") == [[1.5]]
        becomes(lambda: state_of(server, "k", "written, state"), [2, "running"], "the sink")
        assert warnings_of(server, "SELECT total, (SELECT sum(free + written_v2) FROM t) FROM sums") == ""
        assert "groups cannot follow the wider type" in warnings_of(server, "SELECT * FROM groups")
        assert "the target of sink k cannot take" in warnings_of(server, "SELECT * FROM lake_rows")

        server.sql("DROP SINK k")
        server.sql("ALTER STREAM t ALTER COLUMN written TYPE REAL")
        assert warnings_of(server, "SELECT written FROM t") == ""
        assert "lake_rows may have missed some" in warnings_of(server, "SELECT * FROM lake_rows")
        server.sql("DROP STREAM lake_rows")
        server.sql("CREATE STREAM lake_rows AS SELECT written FROM t")
        assert warnings_of(server, "SELECT * FROM lake_rows") == ""


def test_renaming_a_view_that_missed_values_is_incomplete_until_it_is_rebuilt():
    with KafkaServer() as server:
        first = register(server, "t-value", record(field("n", "long")))
        assert Wire(server.kafka).create("t") == 0
        server.sql("CREATE MATERIALIZED VIEW sums AS SELECT sum(n) AS total FROM t")
        server.sql("CREATE MATERIALIZED VIEW halves AS SELECT sum(n / 2) AS total FROM t")
        publish(server, first, varint(2))
        publish(server, register(server, "t-value", record(field("n", "double"))), struct.pack("<d", 0.5))
        assert "halves cannot follow" in warnings_of(server, "SELECT * FROM sums")
        server.sql("DROP MATERIALIZED VIEW halves")
        server.sql("ALTER STREAM t ALTER COLUMN n TYPE REAL")
        server.sql("ALTER MATERIALIZED VIEW sums ADD COLUMN events AS count(*)")
        settled(server)
        server.kill()
        server.start()
        assert server.sql("SELECT total FROM sums ALLOW STALE") == [[2]]
        assert "sums REBUILD" in warnings_of(server, "SELECT * FROM sums")
        server.sql("ALTER MATERIALIZED VIEW sums REBUILD")
        settled(server)
        assert server.sql("SELECT total FROM sums") == [[2.5]] and warnings_of(server, "SELECT * FROM sums") == ""


def test_renaming_a_decimal_gets_more_digits_and_its_file_stays_unchanged():
    def schema(digits):
        return record(field("d", {"type": "bytes", "logicalType": "decimal", "precision": digits, "scale": 2}))

    script = """CREATE STREAM t (d DECIMAL(4, 2)) PARTITIONS 1 ON ERROR KEEP;
                CREATE MATERIALIZED VIEW most AS SELECT max(d) AS d FROM t"""
    with KafkaServer() as server:
        applies(server, script)
        registry(server, "PUT", "config/t-value", {"compatibility": "NONE"})
        register(server, "t-value", schema(4))
        publish(server, register(server, "t-value", schema(9)), varint(4) + (123456789).to_bytes(4, "big"))
        assert server.sql("SELECT d::text FROM most") == [["1234567.89"]]
        assert applies(server, script) == []


def test_renaming_column_files_have_the_values_of_both_paths():
    with Server() as server:
        server.sql("CREATE STREAM s (km INTEGER, note TEXT) PARTITIONS 1")
        send(server, "s", *({"km": 1} for _ in range(3000)))
        server.sql("ALTER STREAM s RENAME km TO distance")
        send(server, "s", *({"distance": 2} for _ in range(3000)))
        wait_for_column_files(server, "SELECT sum(distance) FROM s")
        assert server.sql("SELECT sum(distance), count(*) FILTER (WHERE distance = 2) FROM s") == [[9000, 3000]]


def test_renaming_a_table_from_topic_reads_a_new_column_from_its_records():
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (n INTEGER) PARTITIONS 1")
        server.sql("CREATE TABLE now FROM TOPIC t")
        assert produce(server.kafka, "t", batch([(b"a", b'{"n":1,"m":2}'), (b"b", b'{"n":3}')]))[0] == 0
        server.sql("ALTER STREAM t ADD COLUMN m INTEGER DEFAULT 0, ADD COLUMN k TEXT FROM KEY")
        assert produce(server.kafka, "t", batch([(b"c", b'{"n":5,"m":6}')]))[0] == 0
        assert columns_of(server, "now") == ["key_bytes", "n", "value_bytes", "m", "k"]
        assert server.sql("SELECT k, n, m, length(value_bytes) FROM now ORDER BY 1") == [
            ["a", 1, 2, 13], ["b", 3, 0, 7], ["c", 5, 6, 13]]
        server.sql("CREATE OR REPLACE TABLE now FROM TOPIC t")
        matches_its_definitions(server)
        doctor(server)
