"""Producing through the Kafka port: kcat, and requests written by hand where a test needs exact bytes or error codes.

KAFKA_KILLS=20 kills that many leaders under an idempotent producer, instead of 3."""
import base64
import contextlib
import json
import os
import pathlib
import subprocess
import threading
import time
from collections.abc import Sequence

from support import harness, three_nodes
from support.evolving import doctor
from support.harness import wait_for
from support.kafka import (NO_OFFSET, PRODUCE, TOPIC, Record, ask, batch, consume, create_partitions, delete_records,
                           new_producer, produce, retried)
from support.kafka_port import KafkaServer, Wire, kcat, one_partition, pack
from support.neighbours import program


def send_lines(server: KafkaServer, topic: str, lines: Sequence[bytes], *words: str) -> None:
    path = pathlib.Path(server.data, "lines")
    path.write_bytes(b"\n".join(lines) + b"\n")
    kcat(server.kafka, "-P", "-t", topic, *words, "-l", str(path))


def test_kafka_batches_in_every_codec_reach_views_queries_and_consumers() -> None:
    with KafkaServer() as server:
        at = server.kafka
        server.sql('CREATE STREAM "1-t" ' + TOPIC.format(1))
        totals = "SELECT count(*) AS records, count(key) AS keys, sum(payload->>'$.n') AS total FROM \"1-t\""
        server.sql(f"CREATE MATERIALIZED VIEW live AS {totals}")
        lines = [b'k%d|{"n":%d,"text":"%s"}' % (n, n, b"abc" * 30) for n in range(1000)]
        codecs = ("none", "gzip", "snappy", "lz4", "zstd")
        for codec in codecs:
            send_lines(server, "1-t", lines, "-K", "|", "-z", codec, "-X", "batch.num.messages=400")
        assert server.sql("SELECT bytes FROM sys.streams")[0][0] < 2.5 * len(b"".join(lines))  # still compressed
        assert consume(at, "1-t", "-K", "|", "-X", "check.crcs=true") == lines * len(codecs)
        server.sql(f"CREATE MATERIALIZED VIEW built AS {totals}")
        harness.wait_live(server, "built")
        want = [[5000, 5000, 5 * sum(range(1000))]]
        assert [server.sql(totals), server.sql("SELECT * FROM live"), server.sql("SELECT * FROM built")] == [want] * 3
        send_lines(server, "1-t", lines[:100], "-X", "acks=0", "-X", "batch.num.messages=10")
        wait_for(lambda: server.sql('SELECT count(*) FROM "1-t"') == [[5100]], "the records of acks=0")
        assert server.stop() == 0
        checked = server.cli("doctor", "--data", os.path.join(server.data, "d"))
        assert checked.returncode == 0, checked.stdout


def test_kafka_topics_keep_any_bytes_and_show_them() -> None:
    with KafkaServer() as server:
        at = server.kafka
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        server.sql("ALTER STREAM t ADD COLUMN h INTEGER FROM HEADER 'h', ADD COLUMN n INTEGER DEFAULT 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(payload) AS payloads, sum(n) AS n, sum(h) AS h FROM t")
        records = [(b"k", b'{"n":10}'), (b"\xff", b"\xfe"), (None, b"text"), (b"k", None), (b"", b"")]
        assert produce(at, "t", batch(records)) == (0, 0)
        ff, fe = (base64.b64encode(raw).decode() for raw in (b"\xff", b"\xfe"))
        assert server.sql("SELECT key, _key, payload, _value, n FROM t") == [
            ["k", "k", {"n": 10}, '{"n":10}', 10], [None, ff, None, fe, 1], [None, None, None, "text", 1],
            ["k", "k", None, None, None], ["", "", None, "", 1]]
        assert server.sql("SELECT count(payload), sum(n), sum(h) FROM t") == [[1, 13, 35]]
        assert server.sql("SELECT * FROM v") == [[1, 13, 35]]
        assert server.sql("SELECT _offset FROM t WHERE at > '1970-01-01T00:00:05.003Z'") == [[4]]
        events = json.loads(server.request("GET", "/v1/streams/t/events")[2])["events"]
        assert [(event["value"], event.get("encoding")) for event in events] == [
            ({"n": 10}, None), (fe, "base64"), ("text", "text"), (None, None), ("", "text")]


def test_kafka_records_are_checked_and_deduplicated_as_events_are() -> None:
    with KafkaServer() as server:
        at = server.kafka
        columns = ("(id TEXT, n INTEGER CHECK (n > 0), ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) "
                   "PARTITIONS 2 BY id")
        server.sql(f"CREATE STREAM s {columns}")
        server.sql(f"CREATE STREAM strict {columns} ON ERROR REJECT")

        def event(name: str, n: int = 1) -> Record:
            return b"key", json.dumps({"id": name, "n": n, "ts": "2020-01-01T00:00:00Z"}).encode()
        assert server.post("s", event("a")[1])[0] == 200
        start = server.sql("SELECT count(*) FROM s WHERE _partition = 1")[0][0]
        assert produce(at, "s", batch([event("b"), event("c")]), 1) == (0, start)
        assert produce(at, "s", batch([event("a"), event("d"), event("e", 0), (b"gone", None)]), 1) == (0, NO_OFFSET)
        assert server.sql(f"SELECT id, _partition, _offset - {start} FROM s WHERE _key = 'key'") == [
            ["b", 1, 0], ["c", 1, 1], ["d", 1, 2]]
        assert set(consume(at, "s", "-f", "%T\\n")) == {b"1577836800000"}
        assert server.sql("SELECT reason, _key, _headers, raw IS NULL FROM s_dead_letters") == [
            ["check_failed", "key", [["h", "7"]], 0], ["missing_dedup_key", "gone", [["h", "7"]], 1]]
        assert produce(at, "strict", batch([event("a"), event("b", 0)])) == (87, -1)
        assert produce(at, "strict", batch([event("a")])) == (0, 0)
        counters = "SELECT stored, duplicate, dead_lettered, refused FROM sys.counters ORDER BY stream"
        wait_for(lambda: server.sql(counters) == [[4, 1, 2, 0], [1, 0, 0, 2]], "the counters")


def test_kafka_refuses_batches_with_the_codes_that_clients_know() -> None:
    with KafkaServer() as server:
        at = server.kafka
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        server.sql("ALTER STREAM t SET ('cleanup.policy' = 'compact', 'max.message.bytes' = '200')")
        good = batch([(b"k", b"v")])
        assert [produce(at, "t", records)[0] for records in (
            good[:-1] + b"8", good[:-1], b"", batch([(None, b"v")]), batch([(b"k", b"v" * 200)]),
            batch([(b"k", b"v")], ms=int(time.time() + 7200) * 1000))] == [2, 87, 87, 87, 10, 32]
        assert produce(at, "T", good) == produce(at, "t", good, 1) == (3, -1)
        assert produce(at, "t", good, acks=2) == (21, -1)
        old = pack("hiA", 1, 0, one_partition("t", pack("iB", 0, good)))
        assert ask(at, PRODUCE, 2, old, "[S[ihqq]]i")[0] == [["t", [[0, 35, -1, -1]]]]
        assert new_producer(at, "a transaction") == (50, -1)  # it has no timeout
        assert delete_records(at, "t", 0) == (-1, 44)
        assert produce(at, "t", good) == (0, 0)
        # One connection: acks=0 gets no response, and the others come in order, whichever is ready first.
        with contextlib.closing(Wire(at)) as wire:
            for acks, records in ((-1, good), (-1, b""), (0, good), (1, good)):
                wire.send(PRODUCE, 3, pack("ShiA", None, acks, 30_000, one_partition("t", pack("iB", 0, records))))
            answers = [wire.receive("[S[ihqq]]i")[0][0][1][0][1:3] for _ in range(2)]
            wire.received += 1
            assert answers + [wire.receive("[S[ihqq]]i")[0][0][1][0][1:3]] == [[0, 1], [87, -1], [0, 3]]


def test_kafka_deletes_records_adds_partitions_and_knows_producers_after_a_kill() -> None:
    with KafkaServer() as server:
        at = server.kafka
        server.sql("CREATE STREAM t " + TOPIC.format(1) + " WITH ('retention.bytes' = '1000000')")
        server.sql("CREATE STREAM keyed (id TEXT) PARTITIONS 1 BY id")
        producer = new_producer(at)[1]
        ten = batch([(None, b"%d" % n) for n in range(10)], (producer, 0, 0))
        assert produce(at, "t", ten) == (0, 0)
        assert [delete_records(at, "t", offset) for offset in (4, 2, 11)] == [(4, 0), (4, 0), (-1, 1)]
        assert [create_partitions(at, "t", 1), create_partitions(at, "keyed", 2), create_partitions(at, "no", 2),
                create_partitions(at, "keyed", 2, True), create_partitions(at, "t", 9, True)] == [37, 37, 3, 37, 0]
        assert create_partitions(at, "t", 3) == 0
        assert produce(at, "t", ten, 2) == (0, 0)
        server.kill()
        server.start()
        at = server.kafka
        assert json.loads(server.request("GET", "/v1/streams/t")[2])["settings"]["retain_bytes"] == 3000000
        assert produce(at, "t", ten) == produce(at, "t", ten, 2) == (0, 0)
        assert produce(at, "t", batch([(None, b"x")], (producer, 0, 11))) == (45, -1)
        assert produce(at, "t", batch([(None, b"x")], (producer, 1, 0))) == (0, 10)
        assert produce(at, "t", ten) == (47, -1)
        assert new_producer(at)[1] > producer
        assert consume(at, "t", "-p", "0") == b"4 5 6 7 8 9 x".split()
        assert server.sql("SELECT _partition, min(_offset), count(*) FROM t GROUP BY 1") == [[0, 4, 7], [2, 0, 10]]
        assert delete_records(at, "t", -1) == (11, 0)


def test_kafka_a_dead_letter_does_not_keep_the_journal_of_removed_events() -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM t (n INTEGER NOT NULL) MAX 1GB")
        assert [server.post("t", event)[1]["accepted"] for event in ("{}", '{"n": 1}')] == [0, 1]
        assert delete_records(server.kafka, "t", -1) == (1, 0)
        server.stop()
        server.start()
        wait_for(lambda: not list(pathlib.Path(server.data).glob("d/shards/0/streams/*/journal/*.jnl")), "no journal")
        assert server.sql("SELECT count(*) FROM t_dead_letters") == [[1]]
        assert server.post("t", '{"n": 2}')[0] == 200 and server.sql("SELECT n FROM t") == [[2]]
        doctor(server)


def test_kafka_idempotent_producer_loses_and_repeats_nothing_through_leader_kills() -> None:
    with three_nodes.Cluster() as cluster:
        addresses = {}
        for node in cluster.nodes:
            node.held.append(three_nodes.reserve_port())
            addresses[node] = f"127.0.0.1:{node.held[-1].getsockname()[1]}"
            node.extra = ["--kafka", addresses[node]]
        command = [program("kcat", "kcat"), "-b", ",".join(addresses.values()), "-m", "60", "-P", "-E", "-q", "-t", "t",
                   "-K", "|", "-X", "enable.idempotence=true", "-X", "linger.ms=1", "-X", "batch.num.messages=20",
                   "-X", "reconnect.backoff.max.ms=200", "-X", "topic.metadata.refresh.interval.ms=1000"]
        cluster.start()
        leader, follower, _ = cluster.roles()
        create = "CREATE STREAM IF NOT EXISTS t " + TOPIC.format(3)
        wait_for(lambda: leader.sql_answer(create)[0] == 200, "format 3")
        leader.sql("CREATE STREAM by_hand " + TOPIC.format(1))
        producer = retried(lambda: new_producer(addresses[follower]))[1]

        def send_by_hand(sequence: int) -> tuple[int, ...]:
            records = batch([(None, b"x")], (producer, 0, sequence))
            return retried(lambda: produce(addresses[cluster.leader()], "by_hand", records))

        def stored() -> int:
            status, _, answer = cluster.leader().sql_answer("SELECT count(*) FROM t")
            return int(json.loads(answer)["rows"][0][0]) if status == 200 else 0

        sent, is_over = 0, threading.Event()
        with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as client:
            def feed() -> None:
                nonlocal sent
                assert client.stdin
                with client.stdin:
                    while not is_over.wait(0.01):
                        client.stdin.write(b"".join(b"%d|%d\n" % (n, n) for n in range(sent, sent + 3)))
                        client.stdin.flush()
                        sent += 3
            feeder = threading.Thread(target=feed, daemon=True)
            feeder.start()
            try:
                for turn in range(int(os.environ.get("KAFKA_KILLS", "3"))):
                    before = sent
                    wait_for(lambda: stored() > before, "the producer to catch up")
                    assert send_by_hand(turn) == (0, turn)
                    cluster.leader().kill()
                    assert send_by_hand(turn) == (0, turn)  # as if the first answer had been lost
                    cluster.start()
                is_over.set()
                assert client.wait(120) == 0
            finally:
                is_over.set()
                client.kill()
        totals = cluster.same_rows("SELECT count(*), count(DISTINCT key), max(payload + 0) FROM t")
        assert totals == [[sent, sent, sent - 1]]
        order = "SELECT payload - lag(payload) OVER (PARTITION BY _partition ORDER BY _offset) AS step FROM t"
        assert cluster.same_rows(f"SELECT count(*) FROM ({order}) WHERE step <= 0") == [[0]]


def test_kafka_bench_reads_back_what_it_produced() -> None:
    with KafkaServer() as server:
        at = server.kafka
        words = ["bench", "kafka", "--json", "--events", "1001", "--batch", "100", "--connections", "3"]
        for more in (["--dir", server.data], ["--broker", at, "--web-events", "--topic-config", "flush.messages=1"]):
            done = server.cli(*words, *more)
            assert done.returncode == 0, done.stderr
            assert json.loads(done.stdout)["consume"]["events_per_s"] > 0
        assert server.sql("SHOW STREAMS") == []
        refused = server.cli(*words, "--broker", at, "--topic-config", "no.such=1")
        assert refused.returncode != 0 and b"no topic config no.such" in refused.stderr, refused.stderr
