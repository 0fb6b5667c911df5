"""Sinks name what they leave out. One with LOSSLESS leaves out nothing, and retention waits for it."""
import base64
import glob
import itertools
import json
import os
import tempfile

import pytest

from support.applying import applies
from support.archives import Vault
from support.connectors import state_of, stops
from support.harness import Server, noise, wait_for
from support.kafka import TOPIC, batch, delete_records, new_producer, produce, retried
from support.kafka_port import KafkaServer, kafka_address, kcat
from support.networks import Store
from support.sinks import has_written, verify
from support.targets import Folder, becomes, settings
from support.three_nodes import Cluster
from support.topic_mirrors import refusal, shows, warnings

SINK = "CREATE SINK cold FROM s INTO lake('s') FORMAT RECORDS LOSSLESS EVERY 100ms"
HOLDS = "SELECT count(*) FROM sys.conditions WHERE name = 'sys.sink_holds_events'"


def send(server, numbers, stream="s"):
    assert server.post(stream, "".join(json.dumps({"n": n}) + "\n" for n in numbers))[0] == 200


def expires_until(server, query, rows):
    """Each ALTER makes the leader look for expired events at once."""
    spans = itertools.cycle(["1s", "1100ms"])
    becomes(lambda: server.sql("ALTER STREAM s SET RETAIN " + next(spans)) and None or server.sql(query), rows, query)


def is_held(server):
    expires_until(server, "SELECT max(held_bytes) > 0 FROM sys.sinks", [[1]])


def loaded_back(server, count):
    server.sql("CREATE STREAM back (n INTEGER)")
    server.sql("CREATE SOURCE back FROM lake('s/day=*/*') INTO back FORMAT RECORDS")
    shows(server, "SELECT count(*) FROM back", [[count]])
    return [n for n, in server.sql("SELECT n FROM back ORDER BY n")]


def test_lossless_other_sinks_name_the_fields_that_they_leave_out():
    with Folder() as lake, KafkaServer(env=settings(None, lake=lake.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER, user JSON, city TEXT FROM '$.geo.city') PARTITIONS 1")
        event = b'{"n":1,"trace_id":"t","user":{"id":1},"geo":{"city":"Oslo","zip":"0150"}}'
        assert retried(lambda: produce(server.kafka, "s", batch([(b"k", event)])))[0] == 0
        shows(server, "SELECT count(*) > 0 FROM sys.fields WHERE stream = 's'", [[1]])
        left_out = "geo.zip, trace_id, _key, header.h"
        for name, clause, names in (("a", "PARQUET", left_out), ("b", "ICEBERG", left_out), ("c", "RECORDS", None),
                                    ("d", "PARQUET LOSSLESS", None)):
            said = warnings(server, f"CREATE SINK {name} FROM s INTO lake('{name}') FORMAT {clause}")
            assert f"leaves out {names}." in said if names else said == "[]", said
            assert state_of(server, name, "left_out") == [names]
        server.sql("ALTER STREAM s ADD COLUMN trace_id TEXT, ADD COLUMN h TEXT FROM HEADER 'h'")
        assert state_of(server, "a", "left_out") == ["geo.zip, _key"]


@pytest.mark.costly
def test_lossless_sink_outlasts_an_outage_and_its_leader():
    """rule: a lossless sink misses no event: an outage of the bucket is longer than RETAIN, and the leader is killed"""
    with tempfile.TemporaryDirectory() as folder, Store() as store:
        lake = {"url": f"s3://weir@lake?endpoint={store.url}", "secret_file": store.secrets["weir"],
                "list_every": "100ms"}
        with Cluster(env=settings(folder, lake=lake) | {"WEIR_ALERTS_EVERY": "200ms"}) as cluster:
            for node in cluster.nodes:
                node.extra = ["--kafka", "127.0.0.1:0"]
            cluster.start()
            leader, follower, _ = cluster.roles()
            for statement in (f"CREATE STREAM s {TOPIC.format(2)} RETAIN 1s", f"CREATE STREAM back {TOPIC.format(2)}",
                              "CREATE STREAM other (n INTEGER)", SINK):
                follower.sql(statement)

            def address():
                return kafka_address(cluster.leader().output())
            producer = retried(lambda: new_producer(address()))[1]
            sent = [[], []]

            def send_records():
                for partition, before in enumerate(sent):
                    number = str(len(before)).encode()
                    records = [(b"k" + number, b'{ "n" : %s,\n "trace_id":"\xc3\xa9"}' % number),
                               (b"\xff" + number, bytes(range(256))), (None, b""), (b"gone", None)]
                    one = batch(records, (producer, 0, len(before)))
                    assert retried(lambda: produce(address(), "s", one, partition))[0] == 0
                    before += records
                wait_for(lambda: follower.post("other", '{"n":1}')[0] == 200, "another stream takes events")

            send_records()
            has_written(follower, "cold", 8)
            store.forbidden = ("",)
            send_records()
            is_held(leader)
            shows(leader, HOLDS, [[1]])
            send_records()
            leader.kill()
            cluster.leader(among=cluster.others(leader))
            send_records()
            cluster.start()
            is_held(leader)
            expires_until(follower, "SELECT min(_offset), count(*) FROM s", [[4, 24]])

            store.forbidden = ()
            follower.sql("RESUME SINK cold")  # it need not wait for its next attempt
            has_written(follower, "cold", 32)
            shows(follower, "SELECT count(*) FROM s", [[0]])
            assert all(name.endswith(".ndjson.zst") and content.startswith(b"\x28\xb5\x2f\xfd")
                       for name, content in store.under("s/").items())
            follower.sql("CREATE SOURCE back FROM lake('s/day=*/*') INTO back FORMAT RECORDS")
            shows(follower, "SELECT count(*) FROM back", [[32]])
            for partition, records in enumerate(sent):
                want = b"".join(b"".join(b"-1:" if part is None else b"%d:%s" % (len(part), part) for part in record)
                                + b" h=7;" for record in records)
                assert kcat(address(), "-C", "-t", "back", "-p", str(partition), "-e", "-q",
                            "-f", "%K:%k%S:%s %h;") == want


# limit: Connectors: expired events that a lossless sink holds
def test_lossless_sink_at_its_limit_stops_only_its_own_stream():
    with Folder() as lake, Server(env=settings(None, lake=lake.url) | {"WEIR_ALERTS_EVERY": "100ms"}) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1 MAX 1KB")
        server.sql("CREATE STREAM other (n INTEGER)")
        server.sql(SINK + " MAX HELD 1GB")
        server.sql("PAUSE SINK cold")
        for n in range(4):  # each is a segment
            assert server.post("s", json.dumps({"n": n, "text": noise(100_000, n)}))[0] == 200
        server.sql("ALTER STREAM s SET MAX 2KB")
        server.sql("ALTER SINK cold SET MAX HELD 100KB")
        answers = []
        wait_for(lambda: answers.append(server.post("s", "{}")) or answers[-1][0] == 503, "the limit")
        assert "until sink cold has written them" in answers[-1][1]["detail"] and "MAX HELD" in answers[-1][1]["detail"]
        send(server, [1], "other")
        assert server.sql("SELECT n FROM s WHERE n IS NOT NULL") == [[0], [1], [2], [3]]
        shows(server, HOLDS, [[1]])
        assert server.metric('weir_sink_held_bytes{sink="cold"}') >= 100_000
        assert server.metric('weir_sink_held_limit_bytes{sink="cold"}') == 100_000

        stream = "CREATE STREAM s (n INTEGER) PARTITIONS 1 MAX 2KB; CREATE STREAM other (n INTEGER)"
        assert applies(server, f"{stream}; {SINK};") == ["ALTER SINK cold SET MAX HELD NONE"]
        wait_for(lambda: server.post("s", "{}")[0] == 200, "events are accepted")
        server.sql("DELETE FROM s WHERE n = 1")
        server.sql("RESUME SINK cold")
        shows(server, "SELECT lag, held_bytes FROM sys.sinks", [[0, 0]])
        shows(server, "SELECT count(*) FROM s WHERE n < 3", [[0]])
        shows(server, HOLDS, [[0]])
        assert [n for n in loaded_back(server, len(answers) + 3) if n is not None] == [0, 2, 3]


def test_lossless_sink_does_not_wait_for_its_interval_near_its_limit():
    with Folder() as lake, Server(env=settings(None, lake=lake.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        server.sql("CREATE SINK cold FROM s INTO lake('s') FORMAT RECORDS LOSSLESS MAX HELD 100KB EVERY 1h")
        assert server.post("s", json.dumps({"n": 0, "text": noise(30_000)}))[0] == 200
        has_written(server, "cold", 1)
        send(server, range(3))  # too few for a file
        shows(server, "SELECT lag FROM sys.sinks", [[3]])
        assert "gives up at most 3 events of s that sink cold has not written" in warnings(server, "DROP STREAM s")


@pytest.mark.hurried
def test_lossless_statements_say_how_many_events_they_give_up():
    with Folder() as lake, KafkaServer(env=settings(None, lake=lake.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        server.sql(SINK)
        send(server, range(2))
        has_written(server, "cold", 2)
        server.sql("PAUSE SINK cold")
        send(server, range(2, 10))
        assert delete_records(server.kafka, "s", 5) == (5, 0)
        assert "lost 3 events" in state_of(server, "cold", "warning")[0]
        server.sql("RESUME SINK cold")
        assert "lost 3 events" in stops(server, "cold")
        assert "gives up 3 events" in warnings(server, "RESUME SINK cold SKIP")
        has_written(server, "cold", 7)
        assert state_of(server, "cold", "lag, warning") == [0, None]
        assert loaded_back(server, 7) == [0, 1, 5, 6, 7, 8, 9]

        for count, statement, gives_up in ((2, "RESUME SINK cold FROM NOW", True),
                                           (3, "RESUME SINK cold FROM '2000-01-01'", False)):
            server.sql("PAUSE SINK cold")
            send(server, range(count))
            assert (f"gives up at most {count} events" in warnings(server, statement)) == gives_up
        has_written(server, "cold", 10)
        server.sql("PAUSE SINK cold")
        send(server, range(4))
        is_held(server)
        assert "ACCEPT LOSS" in refusal(server, "DROP SINK cold")
        assert "gives up at most 4 events" in warnings(server, "DROP SINK cold ACCEPT LOSS")
        shows(server, "SELECT count(*) FROM s", [[0]])


def test_lossless_columns_have_the_whole_record_and_null_for_a_value_that_does_not_fit():
    with Folder() as lake, KafkaServer(env=settings(None, lake=lake.url)) as server:
        server.sql("CREATE STREAM s (price DECIMAL) PARTITIONS 1")
        for name in "parquet", "iceberg":
            server.sql(f"CREATE SINK {name} FROM s INTO lake('{name}') FORMAT {name} LOSSLESS EVERY 100ms")
        assert "use FORMAT RECORDS" in warnings(server, "CREATE SINK plain FROM s INTO lake('plain') LOSSLESS")
        kept = [(b"\xff", b'{"price": 1.50, "trace_id":"t"}'), (b"k", b'{"price":1%s}' % (b"0" * 33)),
                (None, b'{"note":"n"}')]
        assert retried(lambda: produce(server.kafka, "s", batch(kept[:2])))[0] == 0
        for name in "parquet", "iceberg":
            becomes(lambda: state_of(server, name, "lag, dead_letters, nulled"), [0, 0, 1], name)
            assert "1 value of price" in state_of(server, name, "warning")[0]
            assert server.metric(f'weir_sink_nulled_total{{sink="{name}"}}') == 1
        server.sql("ALTER STREAM s ADD COLUMN note TEXT")
        assert produce(server.kafka, "s", batch(kept[2:]))[0] == 0
        want = [[key and base64.b64encode(key).decode(), base64.b64encode(value).decode()] for key, value in kept]
        for name in "parquet", "iceberg":
            has_written(server, name, 3)
            for path in glob.glob(f"{lake.path}/{name}/**/*.parquet", recursive=True):
                assert server.cli("produce", name + "_back", path).returncode == 0, os.path.basename(path)
            rows = sorted((json.loads(text) for text, in server.sql(f"SELECT '' || _value FROM {name}_back")),
                          key=lambda row: row["_offset"])
            headers = [json.loads(one) if isinstance(one := row["_record_headers"], str) else one for row in rows]
            assert [[row.get("_record_key"), row["_record_value"]] for row in rows] == want, rows
            assert headers == [[["h", "7"]]] * 3 and rows[2]["note"] == "n", rows
            assert [row.get("price") is None for row in rows] == [False, True, True] and verify(server, name) == {}


def test_lossless_restored_copy_waits_for_its_sink_unless_it_is_detached():
    with Folder() as lake, Vault(lake=lake.url) as vault:
        with Server(env=vault.env) as server:
            server.sql("CREATE STREAM s (n INTEGER) RETAIN 1s")
            server.sql(SINK)
            server.sql("PAUSE SINK cold")
            send(server, range(5))
            vault.wait_for(server)
        env = settings(None, lake=lake.url)
        with Server(data=vault.restore()[0], env=env) as clone:
            said = clone.cli("archive", "resume", "--yes", "--detach")
            assert b"expire without waiting for it" in said.stdout + said.stderr, said
            expires_until(clone, "SELECT count(*) FROM s", [[0]])
            assert state_of(clone, "cold", "state, held_bytes") == ["paused", None]
        with Server(data=vault.restore()[0], env=env) as copy:
            said = copy.cli("archive", "resume", "--yes")
            assert b"keeps the events of s from expiring" in said.stdout + said.stderr, said
            is_held(copy)
            copy.sql("RESUME SINK cold")
            assert loaded_back(copy, 5) == list(range(5))


def test_lossless_is_refused_where_it_cannot_keep_its_promise():
    with Folder() as lake:
        env = settings(None, lake=lake.url, hook="http://127.0.0.1:1/")
        with Server(env=env) as server:
            for statement in ("CREATE STREAM s (n INTEGER)", "CREATE TABLE t (n INTEGER PRIMARY KEY)",
                              f"CREATE STREAM c {TOPIC.format(1)} WITH ('cleanup.policy' = 'compact')",
                              "CREATE STREAM d AS SELECT n FROM s",
                              "CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM s"):
                server.sql(statement)
            for rest, why in (("c INTO lake('x') LOSSLESS", "is compacted"), ("s INTO hook LOSSLESS", "sink of files"),
                              ("s INTO lake('x') FORMAT NDJSON LOSSLESS", "FORMAT RECORDS, PARQUET or ICEBERG"),
                              ("s INTO lake('x') MAX HELD 1GB", "only for a sink with LOSSLESS"),
                              *((f"{name} INTO lake('x') FORMAT ICEBERG LOSSLESS", "that events are sent to")
                                for name in "tdv")):
                assert why in refusal(server, "CREATE SINK x FROM " + rest), rest
            server.sql(f"CREATE STREAM k {TOPIC.format(1)}")
            server.sql("CREATE SINK x FROM k INTO lake('x') FORMAT RECORDS LOSSLESS")
            assert state_of(server, "x", "statement")[0].endswith("FORMAT records LOSSLESS EVERY 10m")
            assert "sink x is LOSSLESS" in refusal(server, "ALTER STREAM k SET ('cleanup.policy' = 'compact')")
