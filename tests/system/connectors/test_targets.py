"""What single targets and the Kafka source promise: whole records, evicted keys, names, and the memory budget."""
import base64
import glob
import json
import random

from support.harness import Server
from support.kafka import TOPIC, batch, produce, varint
from support.kafka_port import KafkaServer, kcat
from support.registry import avro, register, registry
from support.sinks import follows_restores_of_an_older_and_a_newer_backup
from support.targets import Folder, PostgresTarget, Redis, becomes, events, settings


def state_of(server, name, columns="state", table="sinks"):
    return server.sql(f"SELECT {columns} FROM sys.{table} WHERE name = '{name}'")[0]


def test_kafka_source_stores_whole_records_once():
    def records_of(server, topic, partition):
        return kcat(server.kafka, "-C", "-e", "-q", "-t", topic, "-p", str(partition), "-f", "%K %k %S %s %h %T;")

    with KafkaServer() as other, KafkaServer(env=settings(None, old="kafka://" + other.kafka)) as server:
        other.sql("CREATE STREAM t " + TOPIC.format(2))
        schema = {"type": "record", "name": "r", "fields": [{"name": "n", "type": "int"}]}
        assert registry(server, "POST", "subjects/strict-value/versions", {"schema": json.dumps(schema)}) == {"id": 1}
        for name, definition in [("whole", TOPIC.format(2)),
                                 ("strict", "(n INTEGER NOT NULL) PARTITIONS 1 ON ERROR REJECT"),
                                 ("keyed", TOPIC.format(1) + " WITH ('cleanup.policy' = 'compact', "
                                                             "'max.message.bytes' = '70')")]:
            server.sql(f"CREATE STREAM {name} {definition}")
            server.sql(f"CREATE SOURCE {name} FROM old('t') INTO {name}")
        sent = [(b"avro", b"\0\0\0\0\1\n"), (b"gone", None), (None, b'{\n"n": 7}\n'), (b"", b""), (b"\xff", b"\r\n")]
        for rounds in 1, 2:
            for partition in 0, 1:
                assert produce(other.kafka, "t", batch(sent), partition)[0] == 0
            for name, stored in [("whole", 10), ("strict", 4), ("keyed", 8)]:
                becomes(lambda: server.sql(f"SELECT count(*) FROM {name}"), [[stored * rounds]], name)
                becomes(lambda: state_of(server, name, "written, refused", "sources"),
                        [stored * rounds, (10 - stored) * rounds], "the counts of " + name)
            if rounds == 1:
                server.kill()
                server.start()
        for partition in 0, 1:
            assert records_of(server, "whole", partition) == records_of(other, "t", partition) != b""
        assert server.sql("SELECT n, count(*) FROM strict GROUP BY n ORDER BY n") == [[5, 4], [7, 4]]
        assert server.sql("SELECT partition, offset FROM sys.source_errors WHERE error LIKE '%needs a key' "
                          "ORDER BY 1, 2") == [[0, 2], [0, 7], [1, 2], [1, 7]]


def test_avro_values_and_other_bytes_reach_postgres_unchanged():
    def schema(scale):
        return avro(("amount", {"type": "bytes", "logicalType": "decimal", "precision": 22, "scale": scale}),
                    ("seen", ["null", {"type": "long", "logicalType": "timestamp-micros"}]))

    with PostgresTarget() as postgres, KafkaServer(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        assert register(server, "t-value", schema(2)) == 1
        value = b"\0\0\0\0\1" + varint(8) + (1234567890123456789).to_bytes(8, "big") + b"\2" + varint(1772698500123456)
        sent = [value, b"plain", b"\xfe\0", b"", b"null", None]
        assert produce(server.kafka, "t", batch([(b"k", one) for one in sent]))[0] == 0
        server.sql("CREATE SINK k FROM t INTO pg('t')")
        becomes(lambda: state_of(server, "k", "written, refused"), [6, 0], "the sink")
        assert postgres.rows("SELECT amount, seen AT TIME ZONE 'UTC' FROM t WHERE _offset = 0") == [
            "12345678901234567.89|2026-03-05 08:15:00.123456"]
        assert postgres.rows("SELECT coalesce(payload::text, 'NULL') FROM t WHERE _offset > 0 ORDER BY _offset") == [
            '"plain"', '{"base64": "/gA="}', '""', "null", "NULL"]
        assert server.sql("SELECT amount::text, seen FROM t WHERE amount > 0") == [
            ["12345678901234567.89", "2026-03-05T08:15:00.123456Z"]]
        registry(server, "PUT", "config/t-value", {"compatibility": "NONE"})
        assert register(server, "t-value", schema(4)) == 2
        assert server.sql("SELECT count(amount_v2) FROM t ALLOW STALE") == [[1]]  # the first column would round


def test_redis_sink_stops_when_redis_has_evicted_its_keys():
    with Redis() as redis, Server(env=settings(None, cache=redis.url)) as server:
        def stops_at(number, key):
            server.post("s", events([number]))
            becomes(lambda: state_of(server, "r"), ["stopped"], "the sink")
            assert f"has evicted or lost the key {key}," in state_of(server, "r", "error")[0]

        assert b"warning" not in server.cli("connection", "test", "cache").stdout
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SINK r FROM s INTO cache('events')")
        server.post("s", events(range(3)))
        becomes(redis.numbers, [0, 1, 2], "the events")
        redis.ask("FLUSHALL")
        server.post("s", events([3]))
        becomes(redis.numbers, [0, 1, 2, 3], "an emptied database")

        position, = redis.ask("KEYS", "weir:*")
        redis.ask("DEL", position)
        stops_at(4, position)
        assert redis.numbers() == [0, 1, 2, 3]
        server.sql("RESUME SINK r FROM NOW")
        server.post("s", events([5]))
        becomes(redis.numbers, [0, 1, 2, 3, 5], "the resumed sink")

        redis.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        assert b"warning: with maxmemory-policy allkeys-lru" in server.cli("connection", "test", "cache").stdout
        redis.ask("CONFIG", "SET", "maxmemory", "1")
        becomes(lambda: redis.ask("DBSIZE"), 0, "evicted keys")
        redis.ask("CONFIG", "SET", "maxmemory", "0")
        stops_at(6, position)
        assert redis.numbers() == []


def test_redis_follows_restores_of_an_older_and_a_newer_backup():
    with Redis() as redis:
        spare = [1, 2]

        def back_up():
            database = str(spare.pop())
            for key in redis.ask("KEYS", "*"):
                redis.ask("COPY", key, key, "DB", database)
            return lambda: redis.ask("SWAPDB", "0", database)
        follows_restores_of_an_older_and_a_newer_backup(redis, back_up)


def test_postgres_follows_restores_of_an_older_and_a_newer_backup():
    with PostgresTarget() as postgres:
        spare = ["older", "newer"]

        def back_up():
            name = spare.pop()
            postgres.rows(f"CREATE TABLE {name} AS TABLE counts; CREATE TABLE {name}_sinks AS TABLE weir_sinks")
            return lambda: postgres.rows(f"DELETE FROM weir_sinks; INSERT INTO weir_sinks TABLE {name}_sinks; "
                                         f"DELETE FROM counts; INSERT INTO counts TABLE {name}")
        follows_restores_of_an_older_and_a_newer_backup(postgres, back_up)


# limit: Connectors: rows that all sinks of a node hold
def test_file_sinks_share_one_memory_budget():
    """A quarter of the memory is 16 MiB. Each sink alone could hold its 9 MB until EVERY is over."""
    noise = random.Random(1)
    with Folder() as files, Server(env={**settings(None, out=files.url), "WEIR_LIMITS_MEMORY": "64MiB"}) as server:
        server.sql("CREATE STREAM s (day TEXT)")
        for _ in range(9):
            lines = (json.dumps({"day": "Monday", "x": base64.b64encode(noise.randbytes(75_000)).decode()}) + "\n"
                     for _ in range(10))
            assert server.post("s", "".join(lines))[0] == 200
        for name in "abc":
            server.sql(f"CREATE SINK {name} FROM s INTO out('{name}') FORMAT NDJSON EVERY 1h")
        becomes(lambda: bool(glob.glob(files.path + "/*/event_day=*/*.ndjson")), True, "a file before EVERY is over")
        for name in "abc":
            server.sql(f"PAUSE SINK {name}")
        becomes(lambda: server.metric("weir_sinks_memory_bytes"), 0, "the memory of paused sinks")
