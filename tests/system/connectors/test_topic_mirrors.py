"""A source that mirrors a Kafka cluster. A second server is that cluster here, and DELETE makes its gaps.

tests/interop/moving.py moves Apache Kafka."""
import contextlib
import glob
import hashlib
import json
import struct
import tempfile

from support.alerts import QUICK
from support.applying import alter, definitions, matches_its_definitions, planned
from support.harness import Server
from support.kafka import TOPIC, batch, create_partitions, delete_records, offset_of, produce, varint
from support.kafka_port import DELETE_GROUPS, LEAVE_GROUP, KafkaServer, Wire, pack
from support.listeners import Chat
from support.registry import avro, framed, json_schema, register, registry
from support.sharded import Sharded
from support.targets import becomes, settings
from support.three_nodes import Cluster
from support.topic_mirrors import definition, records, refusal, shows, verified, warnings

NO_LEADER, LOADING = 5, 14


@contextlib.contextmanager
def both(**env):
    """The old cluster, a connection to it, the new one, and the folder of its connection `files`."""
    with KafkaServer() as old, contextlib.closing(Wire(old.kafka)) as wire, tempfile.TemporaryDirectory() as folder:
        kafka = {"url": "kafka://" + old.kafka, "registry": f"http://127.0.0.1:{old.port}/registry"}
        with KafkaServer(env=settings(None, kafka=kafka, files="file://" + folder) | env) as new:
            yield old, wire, new, folder


def send(server, topic, numbers, partition=0):
    return produce(server.kafka, topic, batch([(b"%d" % n, b'{"n":%d}' % n) for n in numbers]), partition)


def test_topic_mirror_keeps_offsets_for_every_reader_until_it_is_promoted():
    with both() as (old, wire, new, folder):
        assert [wire.create("t", 2, retention_ms="-1"), wire.create("emptied")] == [0, 0]
        send(old, "t", range(100))
        send(old, "emptied", range(5))
        produce(old.kafka, "t", batch([(None, b""), (b"gone", None)]), 1)
        assert [delete_records(old.kafka, "t", 10), delete_records(old.kafka, "emptied", 5)] == [(10, 0), (5, 0)]
        old.sql("DELETE FROM t WHERE payload->>'n' IN (10, 50, 51, 99)")
        kept = [n for n in range(11, 99) if n not in (50, 51)]
        assert warnings(new, "CREATE SOURCE old FROM kafka('*')") == "[]"
        new.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, sum(CAST(payload->>'n' AS INTEGER)) AS s FROM t")
        new.sql("CREATE SINK out FROM t INTO files('t') FORMAT RECORDS EVERY 100ms")
        shows(new, "SELECT topic, state, lag FROM sys.source_topics", [["emptied", "running", 0], ["t", "running", 0]])
        new.sql("PAUSE SOURCE old")
        send(old, "t", range(100, 110))
        old.sql("DELETE FROM t WHERE payload->>'n' IN (100, 105, 109)")
        kept += [101, 102, 103, 104, 106, 107, 108]
        assert "paused" in refusal(new, "ALTER SOURCE old PROMOTE ALL") and "paused" in warnings(new, "SELECT * FROM v")
        new.sql("RESUME SOURCE old")
        count = len(kept) + 2
        for end in new.kill, new.stop:
            shows(new, "SELECT n, s FROM v", [[count, sum(kept)]])
            end()
            if end == new.stop:
                done = new.cli("doctor", "--data", new.data + "/d")
                assert done.returncode == 0, done.stdout.decode()
            new.start()
            assert new.sql("SELECT count(*) FROM t") == new.sql("SELECT written FROM sys.sources") == [[count]]
            assert new.sql("SELECT _offset FROM t WHERE _partition = 0 ORDER BY 1") == [[n] for n in kept]
        assert records(new.kafka, "t") == records(old.kafka, "t")
        shows(new, "SELECT state, written, lag FROM sys.sinks", [["running", count, 0]])
        assert glob.glob(folder + "/t/*") and verified(new) == ["equal", count, 0, 0, 0]

        assert send(new, "t", [0])[0] == NO_LEADER and new.post("t", "{}")[0] == 503
        assert "PROMOTE" in refusal(new, "ALTER STREAM emptied RENAME TO u")
        assert "no mirrored topic matches 'u'" in refusal(new, "ALTER SOURCE old PROMOTE ('t', 'u')")
        send(old, "t", [110])
        new.sql("ALTER SOURCE old PROMOTE 't'")
        assert send(new, "t", [111]) == (0, 111) and send(new, "emptied", [0])[0] == NO_LEADER
        new.sql("DELETE FROM t WHERE payload->>'n' = 20 KEEP RESULTS")
        send(old, "t", [7])
        assert verified(new) == ["different", count, 2, 0, 0]
        assert "since the promotion" in new.sql("SELECT warning FROM sys.sources")[0][0]
        assert "emptied" in warnings(new, "DROP SOURCE old")
        becomes(lambda: send(new, "emptied", [5]), (0, 5), "the topic is open")


def test_topic_mirror_follows_topics_and_says_what_it_leaves_out():
    with both() as (old, wire, new, _):
        assert wire.create("shop.a", retention_ms="-1") == wire.create("shop.c", cleanup_policy="compact") == 0
        assert not any(wire.create(name) for name in ("shop.used", "shop.own", "shop.not", "other"))
        for name in "used", "own":
            new.sql(f'CREATE STREAM "shop.{name}" {TOPIC.format(1)}')
        send(new, "shop.used", [1])
        assert "without INTO" in refusal(new, """CREATE SOURCE s FROM kafka('a') INTO "shop.own" WITH GROUPS""")
        assert "PREFIX" in refusal(new, "CREATE SOURCE s FROM kafka('*') PREFIX p")
        said = warnings(new, "CREATE SOURCE old FROM kafka('shop.*') EXCEPT ('*.not')")
        assert "shop.used is skipped" in said and "events of its own" in said, said
        assert "source old already mirrors it" in warnings(new, "CREATE SOURCE second FROM kafka('shop.a')")
        new.sql("DROP SOURCE second")
        assert "a DEDUP KEY" in refusal(new, 'ALTER STREAM "shop.a" SET DEDUP KEY (key) WITHIN 1h')
        assert wire.create("shop.later", 3) == create_partitions(old.kafka, "shop.a", 2) == 0
        old.sql("""ALTER STREAM "shop.c" SET ('segment.ms' = '5000')""")
        send(old, "shop.a", [1, 2], 1)
        for name in "shop.a", "shop.later":
            becomes(lambda name=name: definition(new, name), definition(old, name), name)
        becomes(lambda: "'5000'" in definition(new, "shop.c"), True, "the new setting")
        shows(new, 'SELECT key FROM "shop.a"', [["1"], ["2"]])

        new.sql("PAUSE SOURCE old")
        assert wire.delete("shop.a") == wire.create("shop.a", 2) == wire.delete("shop.later") == 0
        send(old, "shop.a", [3, 4, 5], 1)
        new.sql("RESUME SOURCE old")
        shows(new, "SELECT substr(topic, 6), state FROM sys.source_topics",
              [["a", "stopped"], ["c", "running"], ["later", "stopped"], ["own", "running"], ["used", "skipped"]])
        assert "recreated" in refusal(new, "ALTER SOURCE old PROMOTE ALL")
        assert "recreated" in refusal(new, 'SELECT * FROM "shop.a"')
        new.sql('DROP STREAM "shop.a"')
        shows(new, 'SELECT key FROM "shop.a" ALLOW STALE', [["3"], ["4"], ["5"]])

        new.sql("PAUSE SOURCE old")
        send(old, "shop.a", [6])
        new.sql("ALTER SOURCE old DROP TOPIC 'shop.later'")
        new.sql("RESUME SOURCE old")
        becomes(lambda: send(new, "shop.later", [0]), (0, 0), "the topic is open")
        shows(new, 'SELECT count(*) FROM "shop.a"', [[4]])
        new.sql("PAUSE SOURCE old")
        send(old, "shop.a", [7, 8, 9])
        delete_records(old.kafka, "shop.a", 3)
        new.sql("RESUME SOURCE old")
        shows(new, 'SELECT _offset, key FROM "shop.a" WHERE _partition = 0', [[0, "6"], [3, "9"]])
        assert new.sql("""SELECT key, "offset" FROM sys.source_errors""") == [["shop.a", 1]]


def test_topic_mirror_imports_each_schema_before_its_records():
    with both() as (old, wire, new, _):
        def send_avro(schema_id, *numbers):
            value = struct.pack(">bi", 0, schema_id) + b"".join(map(varint, numbers))
            assert produce(old.kafka, "t", batch([(None, value)]))[0] == 0
        wire.create("t")
        register(old, "z", avro(("x", "long"), name="Part"))
        whole = avro(("part", "Part")) | {"references": [{"name": "Part", "subject": "z", "version": 1}]}
        assert register(old, "a", whole) == 2 and registry(old, "DELETE", "subjects/a") == [1]
        registry(old, "PUT", "config/t-value", {"compatibility": "FULL"})
        send_avro(register(old, "t-value", avro(("n", "long"))), 7)
        assert warnings(new, "CREATE SOURCE old FROM kafka('t')") == "[]"
        send_avro(register(old, "t-value", avro(("m", "long", 0), ("n", "long"))), 1, 8)
        shows(new, "SELECT sum(n), sum(m) FROM t", [[15, 1]])
        for path in "subjects", "subjects?deleted=true", "schemas/ids/2", "schemas/ids/4", "config/t-value":
            assert registry(new, "GET", path) == registry(old, "GET", path), path

        registry(old, "PUT", "config/t-value", {"compatibility": "BACKWARD"})
        registry(old, "DELETE", "subjects/t-value/versions/1")
        for path in "config/t-value", "subjects/t-value/versions":
            becomes(lambda path=path: registry(new, "GET", path), registry(old, "GET", path), path)

        send_avro(999, 1)
        becomes(lambda: "999" in warnings(new, "SELECT sum(n) FROM t"), True, "the record is counted as undecoded")

        assert register(new, "own", avro(("other", "string"))) == 5
        send_avro(register(old, "t-value", avro(("k", "long", 0), ("n", "long"))), 1, 9)
        shows(new, "SELECT state FROM sys.sources WHERE error LIKE '%id 5 belongs to another schema%'", [["stopped"]])
        assert new.sql("SELECT count(*) FROM t ALLOW STALE") == [[3]]


def test_topic_mirror_gives_a_group_its_newest_position_until_it_commits():
    with both() as (old, wire, new, _), contextlib.closing(Wire(new.kafka)) as here:
        def position(group):
            answers = []
            becomes(lambda: answers.append(offset_of(here, group, "t")) or answers[-1][0], 0, "the position")
            return answers[-1][1]
        wire.create("t")
        send(old, "t", range(10))
        assert wire.commit("idle", "t", 2, note="kept") == 0
        new.sql("CREATE SOURCE old FROM kafka('t') WITH GROUPS")
        becomes(lambda: here.committed("idle"), {"t": (2, "kept")}, "the copy of a position")
        assert wire.commit("idle", "t", 4) == 0 and position("idle") == 4 and position("unknown") == -1
        assert wire.commit("idle", "t", 12) == 0 and offset_of(here, "idle", "t") == (LOADING,)
        shows(new, "SELECT name FROM sys.source_groups WHERE reason LIKE '%reset the group%'", [["idle"]])
        send(old, "t", range(10, 15))
        assert position("idle") == 12

        there, member = wire.join_alone("g", "t"), here.join_alone("g", "t")
        assert wire.commit("g", "t", 5, there) == 0 and offset_of(here, "g", "t") == (LOADING,)
        shows(new, "SELECT reason FROM sys.source_groups WHERE name = 'g'", [["it still has members in Kafka"]])
        assert wire.commit("g", "t", 6, there) == 0 and wire.ask(LEAVE_GROUP, 0, pack("SS", "g", there[1]), "h") == [0]
        assert position("g") == 6 and here.commit("g", "t", 8, member) == wire.commit("g", "t", 1) == 0
        new.sql("ALTER SOURCE old PROMOTE ALL")
        assert wire.commit("idle", "t", 13) == 0 and position("idle") == 13
        shows(new, "SELECT name, state FROM sys.source_groups", [["g", "moved"], ["idle", "ready"]])
        new.sql("PAUSE SOURCE old")
        assert position("g") == 8


def test_topic_mirror_follows_a_group_that_goes_back_or_gets_another_topic():
    with both() as (old, wire, new, _), contextlib.closing(Wire(new.kafka)) as here:
        def starts_at(topic, offset):
            answers = []
            becomes(lambda: answers.append(offset_of(here, "g", topic)) or answers[-1][0], 0, "the position")
            assert answers[-1][1] == offset, answers
        for topic in "t", "later":
            assert wire.create(topic) == send(old, topic, range(10))[0] == wire.commit("g", topic, 3) == 0
        new.sql("CREATE SOURCE old FROM kafka('t') WITH GROUPS")
        starts_at("t", 3)
        member = here.join_alone("g", "t")
        assert here.commit("g", "t", 5, member) == 0
        new.sql("ALTER SOURCE old ADD TOPIC 'later'")
        shows(new, "SELECT count(*) FROM sys.source_topics WHERE state = 'running'", [[2]])
        starts_at("later", 3)
        starts_at("t", 5)

        assert wire.commit("g", "t", 8) == 0
        starts_at("t", 8)
        assert here.commit("g", "t", 1, member) == 0  # a reset here is not overwritten
        starts_at("t", 1)
        shows(new, "SELECT count(*) FROM sys.sources WHERE warning LIKE '%group g%repeats those records%'", [[1]])
        assert verified(new)[0] == "different"
        new.sql("PAUSE SOURCE old")
        starts_at("t", 1)
        new.sql("RESUME SOURCE old")
        assert "repeats those records" in warnings(new, "ALTER SOURCE old PROMOTE ALL")


def test_topic_mirror_keeps_what_kafka_keeps_until_no_group_needs_it():
    with both() as (old, wire, new, _), contextlib.closing(Wire(new.kafka)) as here:
        # The old server has one segment, and keeps that whatever its size, as Kafka does.
        assert wire.create("t") == 0 and old.post("t", (json.dumps({"x": "x" * 10_000}) + "\n") * 500)[0] == 200
        old.sql("ALTER STREAM t SET ('retention.bytes' = '1000000')")
        assert wire.commit("slow", "t", 2) == 0
        new.sql("CREATE SOURCE old FROM kafka('t') WITH GROUPS")
        becomes(lambda: here.committed("slow"), {"t": (2, "")}, "the copy of a position")
        new.stop()
        new.start()  # which applies the limits
        assert verified(new) == ["different", 500, 0, 0, 0]
        said = refusal(new, "ALTER SOURCE old PROMOTE ALL")
        assert "group slow has not read t" in said and "SET ('retention.bytes'" in said and "ACCEPT LOSS" in said, said
        assert wire.commit("slow", "t", 499) == 0
        new.sql("ALTER SOURCE old PROMOTE ALL")
        send(new, "t", [500])
        shows(new, "SELECT min(_offset) BETWEEN 400 AND 499 FROM t", [[1]])


def test_topic_mirror_only_warns_of_a_group_that_kafka_no_longer_has():
    with both() as (old, wire, new, _), contextlib.closing(Wire(new.kafka)) as here:
        assert wire.create("t") == 0 and old.post("t", (json.dumps({"x": "x" * 10_000}) + "\n") * 500)[0] == 200
        old.sql("ALTER STREAM t SET ('retention.bytes' = '1000000')")
        assert [wire.create("other"), wire.commit("slow", "t", 2)] == [0, 0]
        new.sql("CREATE SOURCE old FROM kafka('t', 'other') WITH GROUPS")
        becomes(lambda: here.committed("slow"), {"t": (2, "")}, "the copy of a position")
        said = warnings(new, "ALTER SOURCE old DROP TOPIC 'other'")
        assert "not promoted" in said and "remove now: other\"" in said, said
        assert "group slow has not read t" in refusal(new, "ALTER SOURCE old PROMOTE ALL")
        assert wire.ask(DELETE_GROUPS, 0, pack("A", [pack("S", "slow")]), "i[Sh]")[1] == [["slow", 0]]
        assert "these groups in t: slow" in warnings(new, "ALTER SOURCE old PROMOTE ALL")
        assert here.committed("slow") == {"t": (2, "")}


def test_topic_mirror_imports_a_schema_that_it_cannot_validate_with():
    with both() as (old, wire, new, _):
        schema = json_schema({"type": "object", "unevaluatedProperties": False})
        assert wire.create("t") == 0 and register(old, "t-value", schema) == -42201
        registry(old, "PUT", "mode", {"mode": "IMPORT"})
        assert register(old, "t-value", schema | {"id": 7, "version": 1}) == 7
        produce(old.kafka, "t", batch([(None, framed(7, b'{"n":1}'))]))
        assert warnings(new, "CREATE SOURCE old FROM kafka('t')") == "[]"
        shows(new, "SELECT payload->>'n' FROM t", [[1]])
        assert json.loads(registry(new, "GET", "schemas/ids/7")["schema"]) == json.loads(schema["schema"])
        new.sql("ALTER SOURCE old PROMOTE ALL")
        assert register(new, "t-value", schema) == 7 and register(new, "other", avro(("n", "long"))) == 8
        assert register(new, "t-value", json_schema({"type": "object"})) == -409


def test_topic_mirror_verifies_starts_and_compacted_keys_and_refuses_a_loss():
    with both() as (old, wire, new, _):
        assert wire.create("t") == wire.create("c", cleanup_policy="compact") == 0
        assert send(old, "t", range(10))[0] == send(old, "c", [1, 2, 1])[0] == wire.commit("slow", "t", 2) == 0
        new.sql("CREATE SOURCE old FROM kafka('*') WITH GROUPS")
        assert verified(new) == ["equal", 13, 0, 0, 0]
        new.sql("DELETE FROM c WHERE _offset < 2")  # only key 1 has a later record
        new.sql("ALTER STREAM t SET RETAIN 1s")
        shows(new, "SELECT count(*) FROM t", [[0]])
        assert verified(new) == ["different", 1, 11, 0, 0]
        assert "group slow has not read t, partition 0 from offset 2" in refusal(new, "ALTER SOURCE old PROMOTE ALL")
        new.sql("ALTER SOURCE old PROMOTE 'c'")
        new.sql("ALTER SOURCE old PROMOTE ALL ACCEPT LOSS")
        assert send(new, "t", [10]) == (0, 10)


def test_topic_mirror_has_a_way_back_that_keeps_partitions():
    with both() as (old, wire, new, _):
        assert wire.create("t", 3) == wire.create("narrow") == 0
        new.sql("CREATE SOURCE old FROM kafka('t')")
        new.sql("ALTER SOURCE old PROMOTE ALL")
        assert "FORMAT RECORDS" in warnings(new, "CREATE SINK by_key FROM t INTO kafka('other')")
        back = warnings(new, "CREATE SINK back_t FROM t INTO kafka('t') FORMAT RECORDS")
        assert "moves past the mirrored records" in back and "FORMAT RECORDS" not in back, back
        assert warnings(new, "CREATE SINK back_narrow FROM t INTO kafka('narrow') FORMAT RECORDS") == "[]"
        send(new, "t", range(9), 2)
        shows(old, "SELECT _partition, count(*) FROM t GROUP BY 1", [[2, 9]])
        shows(new, "SELECT state FROM sys.sinks WHERE error LIKE '%narrow has no partition 2%'", [["stopped"]])
        new.sql("CREATE TABLE rows (n INTEGER PRIMARY KEY)")
        assert "for streams" in refusal(new, "CREATE SINK no FROM rows INTO kafka('rows') FORMAT RECORDS")


def test_topic_mirror_refuses_an_undo_that_would_take_its_offsets():
    with both(WEIR_ARCHIVE_TO="files", WEIR_ARCHIVE_EVERY="100ms") as (old, wire, new, folder):
        def undo(*flags):
            return new.cli("archive", "undo", "files", "--config", config, "--object", "t", "--yes", *flags)
        config = new.data + "/undo.toml"
        with open(config, "w") as file:
            file.write(f'[connections.files]\nurl = "file://{folder}"\n')
        wire.create("t")
        send(old, "t", range(3))
        new.sql("CREATE SOURCE old FROM kafka('t')")
        shows(new, "SELECT state, (SELECT count(*) FROM t) FROM sys.archive", [["running", 3]])
        new.sql("DELETE FROM t WHERE key = '1'")
        becomes(lambda: b"belong to Kafka" in undo().stderr, True, "the refusal")
        assert undo("--as", "copy").returncode == 0 and new.sql("SELECT count(*) FROM copy") == [[3]]
        send(old, "t", [3])
        new.sql("ALTER SOURCE old PROMOTE ALL")
        assert undo().returncode == 0
        shows(new, "SELECT _offset, key FROM t", [[0, "0"], [2, "2"], [3, "3"], [4, "1"]])


def test_topic_mirror_gives_an_earlier_sink_no_lag_for_offsets_that_never_came():
    with both() as (old, wire, new, _):
        wire.create("t")
        send(old, "t", range(10))
        delete_records(old.kafka, "t", 4)
        new.sql(f"CREATE STREAM t {TOPIC.format(1)}")
        new.sql("CREATE SINK live FROM t INTO files('t') EVERY 100ms")
        new.sql("CREATE SINK paused FROM t INTO kafka('back')")
        shows(new, "SELECT state, lag FROM sys.sinks", [["running", 0]] * 2)
        new.sql("PAUSE SINK paused")
        new.sql("CREATE SOURCE old FROM kafka('t')")
        shows(new, "SELECT count(*) FROM t", [[6]])
        new.sql("RESUME SINK paused")
        shows(new, "SELECT state, written, lag FROM sys.sinks", [["running", 6, 0]] * 2)


def test_topic_mirror_takes_offsets_that_never_came_for_no_loss():
    view = "MATERIALIZED VIEW v AS SELECT count(*) AS n{} FROM t"
    wider = view.format(", max(key) AS k")
    with both() as (old, wire, new, _):
        def page(start):
            return json.loads(new.request("GET", "/v1/streams/t/events?from=" + start)[2])

        def rebuilt():
            notice = alter(new, "v", "REBUILD")[0]
            assert new.sql("SELECT n FROM v") == new.sql("SELECT count(*) FROM t")
            return notice
        wire.create("t")
        send(old, "t", range(10))
        delete_records(old.kafka, "t", 4)
        old.sql("DELETE FROM t WHERE key = '6'")
        new.sql(f"CREATE STREAM t {TOPIC.format(1)}")
        new.sql("CREATE " + view.format(""))
        early = page("end")["next"]
        new.sql("CREATE SOURCE old FROM kafka('t')")
        shows(new, "SELECT n FROM v", [[5]])
        for end in new.kill, new.stop:
            end()
            new.start()
            assert "same values" in rebuilt()
            assert len(page(early)["events"]) == 5 and "skipped" not in page(early)
        assert planned(new, f"CREATE OR REPLACE {wider};")["v"]["notice"] == "the rows of v are kept"
        assert planned(new, f"CREATE OR REPLACE {wider} WHERE key > '';")["v"]["notice"].endswith("SELECT has changed")
        new.sql("CREATE OR REPLACE " + wider)
        shows(new, "SELECT n, k FROM v", [[5, "9"]])

        new.sql("DELETE FROM t WHERE key = '8' KEEP RESULTS")
        assert "KEEP RESULTS has removed" in rebuilt() and "skipped" not in page(early)
        assert delete_records(new.kafka, "t", 5) == (5, 0)
        assert "skipped" in page(early) and "FROM RETAINED" in refusal(new, "ALTER MATERIALIZED VIEW v REBUILD")


def test_topic_mirror_counts_its_events_after_a_trim_among_gaps():
    counts = "SELECT events, (SELECT count(*) FROM t) FROM sys.streams"
    with both() as (old, wire, new, _):
        wire.create("t")
        for first in range(0, 100, 20):
            send(old, "t", range(first, first + 20))
        old.sql("DELETE FROM t WHERE payload->>'n' % 3 = 1")
        new.sql("CREATE SOURCE old FROM kafka('t')")
        shows(new, counts, [[67, 67]])
        for server in new, old:  # one has appended its gaps, and the other has rewritten its segment
            for start, left in (10, 60), (53, 32):
                assert delete_records(server.kafka, "t", start) == (start, 0)
                shows(server, counts, [[left, left]])
        new.stop()
        new.start()
        send(old, "t", [100])
        shows(new, counts, [[33, 33]])
        new.sql("DELETE FROM t WHERE key = '60'")
        shows(new, counts, [[32, 32]])


def api_keys(*keys):
    """Each is (name, role, streams). Its name is also its secret."""
    return {"WEIR_AUTH_KEYS": ",".join(f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{streams}"
                                       for name, role, streams in keys)}


def test_topic_mirror_logs_in_to_its_registry():
    with KafkaServer() as old, Server(env=api_keys(("sesame", "admin", ""))) as schemas, \
            tempfile.TemporaryDirectory() as folder:
        old.sql(f"CREATE STREAM t {TOPIC.format(1)}")
        value = struct.pack(">bi", 0, register(schemas, "t-value", avro(("n", "long")), "sesame")) + varint(7)
        produce(old.kafka, "t", batch([(None, value)]))
        kafka = {"url": "kafka://" + old.kafka, "registry": f"http://127.0.0.1:{schemas.port}/registry"}
        with Server(env=settings(folder, good=kafka | {"registry_secret_file": "sesame:sesame\n"},
                                 bad=kafka | {"registry_secret_file": "sesame:barley"})) as new:
            said = warnings(new, "CREATE SOURCE old FROM bad('t')")
            shows(new, "SELECT written FROM sys.sources WHERE error LIKE '%registry%401%'", [[0]])
            assert "barley" not in said + str(new.sql("SELECT * FROM sys.sources"))
            new.sql("DROP SOURCE old")
            new.sql("CREATE SOURCE old FROM good('t')")
            shows(new, "SELECT n FROM t", [[7]])


def test_topic_mirror_shows_a_limited_key_only_its_streams():
    with both(**api_keys(("boss", "admin", ""), ("team", "admin", ":shop"))) as (old, wire, new, _):
        def ask(key, statement):
            status, _, body = new.request("POST", "/v1/sql", statement, {"Authorization": "Bearer " + key})
            return json.loads(body)["rows"] if status == 200 else status
        for topic in "shop", "pay":
            assert wire.create(topic) == send(old, topic, [1])[0] == wire.commit(topic, topic, 1) == 0
        assert ask("team", "CREATE SOURCE shop FROM kafka('shop')") == 403
        ask("boss", "CREATE SOURCE old FROM kafka('*') WITH GROUPS")
        becomes(lambda: ask("team", "SELECT key FROM shop"), [["1"]], "its own stream")
        for table in "source_topics", "source_groups":
            query = "SELECT * FROM sys." + table
            becomes(lambda query=query: len(ask("boss", query)), 2, table)
            assert ask("team", query) in ([], 403), table
        for change in "PROMOTE ALL", "PROMOTE 'shop'", "DROP TOPIC 'pay'", "VERIFY":
            assert ask("team", "ALTER SOURCE old " + change) == 403, change


def test_topic_mirror_takes_its_statements_on_a_follower():
    with KafkaServer() as old, Cluster(env=settings(None, kafka="kafka://" + old.kafka)) as cluster:
        old.sql(f"CREATE STREAM t {TOPIC.format(1)}")
        send(old, "t", range(10))
        delete_records(old.kafka, "t", 4)
        cluster.start()
        follower = cluster.others(cluster.leader())[0]
        follower.sql("CREATE SOURCE old FROM kafka('t') WITH GROUPS")
        shows(follower, "SELECT topic, state, lag FROM sys.source_topics", [["t", "running", 0]])
        assert verified(follower) == ["equal", 6, 0, 0, 0]
        follower.sql("ALTER SOURCE old PROMOTE ALL")
        assert follower.post("t", "{}")[0] == 200
        follower.sql("DROP SOURCE old")
        for node in cluster.nodes:
            shows(node, "SELECT min(_offset), max(_offset), count(*) FROM t", [[4, 10, 7]])


def test_topic_mirror_alerts_while_a_topic_is_stopped():
    with KafkaServer() as old, Chat() as chat, Server(env=chat.env(kafka="kafka://" + old.kafka) | QUICK) as new:
        def told():
            return chat.told("sys.connector_failing", "old")
        old.sql(f"CREATE STREAM t {TOPIC.format(1)}")
        new.sql("CREATE SOURCE old FROM kafka('t*')")
        shows(new, "SELECT state FROM sys.source_topics", [["running"]])
        new.sql("PAUSE SOURCE old")
        old.sql("DROP STREAM t")
        new.sql("RESUME SOURCE old")
        becomes(lambda: "stopped for t: Kafka no longer has the topic" in str(told()), True, "the alert")
        new.sql("DROP STREAM t")
        becomes(lambda: told()[-1]["state"], "resolved", "its end")


def test_topic_mirror_logs_in_to_kafka():
    with KafkaServer(env=api_keys(("sesame", "admin", ""))) as old, contextlib.closing(Wire(old.kafka)) as wire, \
            tempfile.TemporaryDirectory() as folder:
        assert wire.log_in("sesame", "sesame") == wire.create("t") == 0
        assert old.request("POST", "/v1/streams/t/events", "[{},{}]", {"Authorization": "Bearer sesame"})[0] == 200
        assert wire.commit("g", "t", 1) == 0
        env = settings(folder, kafka={"url": "kafka://sesame@" + old.kafka, "secret_file": "sesame"})
        with KafkaServer(env=env) as new, contextlib.closing(Wire(new.kafka)) as here:
            new.sql("CREATE SOURCE old FROM kafka('t') WITH GROUPS")
            becomes(lambda: here.committed("g"), {"t": (1, "")}, "the copy of a position")
            new.sql("ALTER SOURCE old PROMOTE ALL")
            assert verified(new) == ["equal", 2, 0, 0, 0]


def test_topic_mirror_runs_in_another_shard():
    with KafkaServer() as old, Sharded(env=settings(None, kafka="kafka://" + old.kafka)) as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        for topic in "t", "taken":
            old.sql(f"CREATE STREAM {topic} {TOPIC.format(1)}")
        send(old, "t", range(5))
        node.sql(f"CREATE STREAM taken {TOPIC.format(1)} SHARD 0")
        assert "needs SHARD 0" in refusal(node, "CREATE SOURCE old FROM kafka('*') WITH GROUPS SHARD 1")
        assert "taken is skipped" in warnings(node, "CREATE SOURCE old FROM kafka('*') SHARD 1")
        shows(node, "SELECT shard, events FROM sys.streams WHERE name = 't'", [[1, 5]])
        assert node.post("t", "{}")[0] == 503
        node.sql("ALTER SOURCE old PROMOTE 't'")
        assert node.post("t", "{}")[1]["partitions"][0]["base_offset"] == 5


def test_topic_mirror_s_changed_stream_is_among_the_definitions():
    with both() as (old, wire, new, _):
        assert wire.create("t") == wire.create("u") == 0
        new.sql("CREATE SOURCE old FROM kafka('*')")
        assert "CREATE STREAM" not in definitions(new)
        new.sql("ALTER STREAM t ADD COLUMN price INTEGER")
        script = matches_its_definitions(new)
        assert script.count("CREATE STREAM") == 1 and "price INTEGER" in script, script
