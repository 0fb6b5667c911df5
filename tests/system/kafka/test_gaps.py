"""Every reader of a compacted topic, compared with a model of the records that are left."""
import contextlib
import glob
import json
import os
import signal
import subprocess
import threading

from support.disks import diagnosis
from support.harness import PATIENCE, Server, wait_for, wait_live
from support.kafka import batch, produce
from support.kafka_port import FETCH, KafkaServer, Wire, kcat, one_partition, pack
from support.listeners import Tail
from support.neighbours import program
from support.sinks import verify
from support.targets import Folder, PostgresTarget, Receiver, becomes, settings, workers_of


class Topic:
    """One partition. A record's value has its offset as `n`, and its time is 1000 + that."""

    def __init__(self, server, **configs):
        self.server = server
        self.left = {}  # offset: key, and whether it has a value
        self.end = 0
        with contextlib.closing(Wire(server.kafka)) as wire:
            assert wire.create("t", cleanup_policy="compact", **configs) == 0

    def send(self, keys, has_values=True):
        offsets = range(self.end, self.end + len(keys))
        records = [(str(key).encode(), self.value(n) if has_values else None) for key, n in zip(keys, offsets)]
        assert produce(self.server.kafka, "t", batch(records, ms=1000 + self.end)) == (0, self.end)
        self.left.update((n, (key, has_values)) for key, n in zip(keys, offsets))
        self.end = offsets.stop

    @staticmethod
    def value(n):
        return b'{"n":%d,"text":"<%d>"}' % (n, n)

    def compact(self, keeps_tombstones=True):
        last = {key: n for n, (key, _) in self.left.items()}
        self.left = {n: (key, has) for n, (key, has) in self.left.items()
                     if last[key] == n and (has or keeps_tombstones)}
        self.server.sql("ALTER STREAM t COMPACT")
        becomes(lambda: self.server.sql("SELECT events FROM sys.streams WHERE name = 't'"), [[len(self.left)]],
                "the rewrite")

    def offsets(self):
        return sorted(self.left)


def get(server, path):
    status, _, answer = server.request("GET", "/v1/streams" + path)
    assert status == 200, answer
    return json.loads(answer)


def paged(server, query):
    found, page = [], {"next": "beginning", "at_end": False}
    while not page["at_end"]:
        page = get(server, f"/t/events?from={page['next']}&{query}")
        assert "skipped" not in page
        found += [event["offset"] for event in page["events"]]
    return found


def check_queries(server, left):
    for table in ("t", "t NOT INDEXED"):
        assert server.sql(f"SELECT count(*) FROM {table}") == [[len(left)]]
        assert server.sql(f"SELECT count(*), sum(_value->>'n'), sum(_offset), count(_append_time) FROM {table}") == \
            [[len(left), sum(left), sum(left), len(left)]]
        assert server.sql(f"SELECT _offset FROM {table} ORDER BY _value->>'n' NULLS FIRST LIMIT 5") == \
            [[n] for n in left[:5]]


def test_gaps_at_the_start_in_the_middle_and_at_the_end_for_all_readers():
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        topic = Topic(server, delete_retention_ms="0")
        server.sql("CREATE MATERIALIZED VIEW older AS SELECT count(*) AS events FROM t")
        for keys in (range(20), range(100, 120), range(20, 40), range(200, 220)):
            topic.send(keys)
        assert wire.commit("g", "t", 0) == 0
        topic.compact()
        topic.send([*range(40), *range(200, 220, 3)])
        topic.send([38, 39], has_values=False)
        topic.compact(keeps_tombstones=False)
        left = topic.offsets()
        assert left[0] == 20 and left[-1] == topic.end - 3

        check_queries(server, left)
        assert paged(server, "limit=7") == left
        assert paged(server, "limit=7&where=_offset%252%3D0") == [n for n in left if n % 2 == 0]
        assert [event["offset"] for event in get(server, "/t/events?last=50")["events"]] == left[-50:]
        with Tail(server, "/v1/streams/t/tail?from=beginning") as tail:
            assert [(kind, event["offset"]) for kind, event in tail.until_live()] == [("", n) for n in left]
        assert server.request("GET", "/v1/streams/t/event?partition=0&offset=3")[0] == 404
        assert get(server, "/t/histogram")["events"] == get(server, "")["streams"][0]["events"] == len(left)
        assert get(server, "/t")["partitions"][0]["removed"] == topic.end - len(left)

        for start in (0, 45, topic.end - 1):
            read = kcat(server.kafka, "-C", "-t", "t", "-o", str(start), "-e", "-q", "-f", "%o %s\n",
                        "-X", "check.crcs=true")
            assert read.splitlines() == [b"%d %s" % (n, topic.value(n)) for n in left if n >= start]
        assert [wire.offset_at("t", ms) for ms in (-2, 1000, 1045, 1000 + topic.end - 1, -1)] == \
            [(0, offset) for offset in (0, 20, 61, -1, topic.end)]
        assert wire.commit("g", "t", left[-1] + 1) == 0
        assert server.sql("SELECT lag, lag_ms FROM sys.group_offsets") == [[0, 0]]

        server.sql("CREATE MATERIALIZED VIEW newer AS SELECT count(*) AS events, sum(payload->>'n') AS n FROM t")
        server.sql("CREATE STREAM derived AS SELECT payload->>'n' AS n FROM t")
        wait_live(server, "newer")
        assert server.sql("SELECT * FROM newer") == [[len(left), sum(left)]]
        becomes(lambda: server.sql("SELECT n FROM derived ORDER BY n"), [[n] for n in left], "the derived stream")
        server.stop()
        checks = diagnosis(server.data + "/d")
        assert not [check for check in checks.values() if check["result"] == "failed"], checks
        about = {name.split()[-1]: str(check) for name, check in checks.items() if "recomputed" in str(check)}
        assert about.keys() == {"newer", "derived"}, checks


def test_gaps_a_fetch_skips_batches_that_have_nothing_from_its_offset_on():
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        topic = Topic(server, delete_retention_ms="0")
        for keys in (range(10), range(10, 20), range(20, 30), [*range(10), *range(13, 30)]):
            topic.send(keys)
        topic.compact()
        assert topic.offsets()[:4] == [10, 11, 12, 30]
        # With room for one byte, a response has exactly one batch.
        for offset, wanted in (0, range(10, 13)), (12, range(10, 13)), (13, range(30, 57)), (29, range(30, 57)):
            assert wire.fetch("t", offset, bytes_max=1) == (0, 57, [wanted])
        server.sql("DELETE FROM t WHERE _offset >= 30")
        assert wire.fetch("t", 0) == (0, 57, [range(10, 13)])
        assert wire.fetch("t", 13) == (0, 57, [range(56, 57)])  # a marker
        assert kcat(server.kafka, "-C", "-t", "t", "-o", "13", "-e", "-q", "-X", "check.crcs=true") == b""
        wire.send_fetch("t", 13, wait_ms=30_000)  # the marker is no reason to answer early
        topic.send([1])
        assert wire.fetched() == (0, 58, [range(57, 58)])


def test_gaps_at_the_end_are_sent_in_a_form_that_each_client_skips():
    def old_fetch(client_id):
        with contextlib.closing(Wire(server.kafka)) as wire:
            partitions = one_partition("t", pack("iqi", 0, 1, 1000))
            wire.socket.sendall(pack("B", pack("hhiSiiiibA", FETCH, 4, 1, client_id, -1, 0, 1, 1000, 0, partitions)))
            return wire.receive("i[S[ihqq[qq]B]]")[1][0][1][0][-1]

    with KafkaServer() as server:
        Topic(server).send(range(5))
        server.sql("DELETE FROM t WHERE _offset > 0")
        for level in "read_committed", "read_uncommitted":
            # librdkafka doubles its fetch size after each response that seems cut off, and fails at 1 GiB.
            done = subprocess.run([program("kcat", "kcat"), "-b", server.kafka, "-C", "-t", "t", "-o", "1", "-e",
                                   "-d", "fetch", "-X", "isolation.level=" + level, "-X", "fetch.wait.max.ms=10"],
                                  capture_output=True, timeout=PATIENCE, check=True)
            assert done.stdout == b"" and b"at offset 5: exiting" in done.stderr, done
            assert b"Increasing max fetch bytes" not in done.stderr
        assert len(old_fetch("other")) == 61 and old_fetch("kafka-python-2.0.2") == b""  # a header alone, and nothing


def test_gaps_column_files_are_made_again_without_removed_values():
    def stored():
        found = b""
        for path in glob.glob(server.data + "/d/shards/0/columns/*/p0/*"):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                found += file.read()
        return found

    def uses_files():
        server.sql(question)
        return "column file" in server.sql("EXPLAIN " + question)[0][0]

    question = "SELECT min(_value->>'text'), count(*) FROM t"
    with KafkaServer() as server:
        topic = Topic(server)
        topic.send(range(2500))
        wait_for(uses_files, "column files")
        assert b"<0>" in stored()
        topic.send(range(0, 2500, 5))
        topic.compact()
        check_queries(server, topic.offsets())
        wait_for(uses_files, "new column files")
        assert b"<0>" not in stored() and server.sql(question) == [["<1001>", 2500]]
        check_queries(server, topic.offsets())


def test_gaps_sinks_that_are_behind_write_what_is_left_once():
    def offsets(events):
        return sorted(event["n"] for event in events)

    with Folder() as files, PostgresTarget() as postgres, \
            KafkaServer(env=settings(None, out=files.url, pg=postgres.url)) as server:
        def all_is_written(count):
            becomes(lambda: server.sql("SELECT DISTINCT written, lag, error FROM sys.sinks"), [[count, 0, None]], "all")

        def tell_all(verb):
            for name in sinks:
                server.sql(f"{verb} SINK {name}")

        sinks = {"lines": "out('events') FORMAT NDJSON EVERY 10ms", "lake": "out('t') FORMAT ICEBERG EVERY 10ms",
                 "copy": "pg('copy')"}
        topic = Topic(server, delete_retention_ms="0")
        topic.send(range(10))
        for name, target in sinks.items():
            server.sql(f"CREATE SINK {name} FROM t INTO {target} FROM BEGINNING")
        all_is_written(10)
        tell_all("PAUSE")
        for keys in (range(5, 15), range(5, 15), range(12, 20)):
            topic.send(keys)
        topic.send([19], has_values=False)
        topic.compact(keeps_tombstones=False)
        tell_all("RESUME")
        written = sorted({*range(10), *topic.left})
        all_is_written(len(written))
        assert offsets(files.events()) == sorted(map(int, postgres.rows("SELECT _offset FROM copy"))) == written
        assert verify(server, "lake") == verify(server, "copy") == {"unchecked": 5}
        assert server.sql("SELECT DISTINCT warning LIKE '%delete.retention.ms%' FROM sys.sinks") == [[1]]

        tell_all("PAUSE")  # only a gap is left to pass
        topic.send([99], has_values=False)
        topic.compact(keeps_tombstones=False)
        tell_all("RESUME")
        all_is_written(len(written))
        topic.send([1])
        all_is_written(len(written) + 1)
        assert offsets(files.events()) == [*written, topic.end - 1]


def test_gaps_a_logged_range_keeps_its_id_after_a_rewrite():
    class Held(Receiver):
        gate = threading.Event()

        def status_of(self, headers, body):
            status = super().status_of(headers, body)
            self.gate.wait(PATIENCE)
            return status

    with Held() as hook, KafkaServer(env=settings(hook.folder, hook=hook.url)) as server:
        topic = Topic(server)
        topic.send(range(6))
        server.sql("CREATE SINK a FROM t INTO hook FROM BEGINNING")
        wait_for(lambda: hook.messages, "the first attempt")
        topic.send([0, 3, 5])
        topic.compact()
        os.kill(workers_of(server.pid())[0], signal.SIGKILL)
        hook.gate.set()
        becomes(lambda: server.sql("SELECT written, lag, warning FROM sys.sinks"), [[6, 0, None]], "the sink")
        sent = [(headers["webhook-id"].split("-")[-2:], [event["n"] for event in json.loads(body)])
                for headers, body in hook.messages]
        assert sent[0] == (["0", "6"], [0, 1, 2, 3, 4, 5])
        assert sent[-2:] == [(["0", "6"], [1, 2, 4]), (["6", "9"], [6, 7, 8])]


def test_gaps_after_delete_in_many_partitions_and_in_dead_letters():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, status INTEGER NOT NULL) PARTITIONS 20 BY n")
        for first in range(0, 300, 100):
            server.post("s", "".join(f'{{"n":{n},"status":1}}\n' for n in range(first, first + 100)))
        server.post("s", "".join(f'{{"n":{n},"status":"?"}}\n' for n in range(1000, 1006)))
        server.sql("DELETE FROM s WHERE n < 1000 AND (n >= 190 OR n % 3 = 0)")
        server.sql("DELETE FROM s_dead_letters WHERE id IN (0, 3, 5)")
        left = [n for n in range(190) if n % 3]
        in_order = [event["value"]["n"] for event in get(server, "/s/events?limit=1000")["events"]]
        assert sorted(in_order) == left
        assert [event["value"]["n"] for event in get(server, "/s/events?last=70")["events"]] == in_order[-70:]
        exported = server.cli("sql", "-o", "csv", "SELECT n FROM s ORDER BY n").stdout.split()
        assert list(map(int, exported[1:])) == left
        assert server.cli("dead-letters", "resend", "s", "--set", "status=1").returncode == 0
        assert server.sql("SELECT n FROM s WHERE n >= 190 ORDER BY n") == [[1001], [1002], [1004]]
