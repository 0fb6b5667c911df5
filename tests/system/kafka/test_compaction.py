"""Compacted topics: every node ends with the last record of each key, whatever happens to it meanwhile."""
import glob
import gzip
import json
import struct
import tempfile
from collections.abc import Callable
from typing import Any

import pytest

from support.disks import flip, segments
from support.harness import FORMAT, noise, wait_for
from support.kafka import TOPIC, batch, crc32c, new_producer, produce, retried
from support.kafka_port import KafkaServer, kafka_address, kcat
from support.targets import Folder, settings, workers_of
from support.three_nodes import Cluster

CREATE = "CREATE STREAM t " + TOPIC.format(1) + " WITH ('cleanup.policy' = 'compact'{})"
RECORDS = "SELECT _offset, key, payload->>'n' FROM t ORDER BY _offset"


def gzipped(plain: bytes) -> bytes:
    checked = b"\0\1" + plain[23:61] + gzip.compress(plain[61:])
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


class Topic:
    """Sends updates, and knows the last one of each key."""

    def __init__(self, address: Callable[[], str]) -> None:
        self.address = address
        self.producer = retried(lambda: new_producer(address()))[1]
        self.end = 0
        self.last: dict[str, int] = {}

    def send(self, batches: int, size: int = 20, padding: int = 0) -> None:
        for number in range(batches):
            offsets = range(self.end, self.end + size)
            keys = [f"once{n}" if n % 97 == 0 else f"k{n * n % 53}" for n in offsets]
            values = [json.dumps({"n": n, "pad": noise(padding, n)}) for n in offsets]
            records = [(key.encode(), value.encode()) for key, value in zip(keys, values)]
            plain = batch(records, (self.producer, 0, self.end))
            packed = gzipped(plain) if number % 3 == 1 else plain
            assert retried(lambda: produce(self.address(), "t", packed)) == (0, self.end)
            self.last.update(zip(keys, offsets))
            self.end += size

    def rows(self) -> list[list[Any]]:
        return sorted([offset, key, offset] for key, offset in self.last.items())

    def wait_for(self, *nodes: Any) -> None:
        for node in nodes:
            wait_for(lambda: node.sql(RECORDS) == self.rows(), "only the last records are left")
            wait_for(lambda: node.sql("SELECT waiting FROM sys.compactions") == [[0]], "nothing waits")

    def check_consumer(self, address: str) -> None:
        lines = kcat(address, "-C", "-t", "t", "-e", "-q", "-X", "check.crcs=true", "-f", "%o %k %h\n").decode()
        assert lines.splitlines() == [f"{offset} {key} h=7" for offset, key, _ in self.rows()]


def check_with_doctor(node: Any, data: str) -> None:
    done = node.cli("doctor", "--data", data)
    assert done.returncode == 0, done


def test_compaction_runs_by_itself_and_goes_on_in_a_restored_backup() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with KafkaServer(data=folder) as server:
            topic = Topic(lambda: server.kafka)
            server.sql("CREATE STREAM plain (n INTEGER)")
            assert b"keeps every version" in server.sql_answer("ALTER STREAM plain COMPACT")[2]
            server.sql(CREATE.format(", 'max.compaction.lag.ms' = '1'"))
            topic.send(10)
            topic.wait_for(server)
            removed = topic.end - len(topic.last)
            assert server.sql("SELECT stream, compacted_below, removed FROM sys.compactions") == [["t", 200, removed]]
            assert server.metric("weir_removed_events_total") == removed
            topic.check_consumer(server.kafka)

            server.sql("ALTER STREAM t SET ('max.compaction.lag.ms' = DEFAULT)")
            topic.send(200, size=1)
            server.sql("ALTER STREAM t COMPACT")
            assert server.cli("backup", "create", folder + "/backup").returncode == 0
            assert server.cli("backup", "verify", folder + "/backup").returncode == 0
            topic.wait_for(server)
            wait_for(lambda: glob.glob(folder + "/d/shards/0/streams/*/journal/*_*.jnl"), "a thin journal")
            server.kill()
        assert server.cli("backup", "restore", "--resume", folder + "/backup",
                          "--data", folder + "/restored/d").returncode == 0
        for data in folder, folder + "/restored":
            with KafkaServer(data=data) as server:
                topic.wait_for(server)
                topic.check_consumer(server.kafka)
                server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c, sum(payload->>'n') AS n "
                           "FROM TUMBLE(t, 1h) GROUP BY window_start")
                wait_for(lambda: server.sql("SELECT state FROM sys.views") == [["live"]], "the view")
                assert server.sql("SELECT c, n FROM v") == [[len(topic.last), sum(topic.last.values())]]
                assert server.stop() == 0
            check_with_doctor(server, data + "/d")


def test_compaction_lets_a_sink_that_is_behind_count_its_lag() -> None:
    with Folder() as files, KafkaServer(env=settings(None, out=files.url)) as server:
        topic = Topic(lambda: server.kafka)

        def written() -> list[int]:
            lines = []
            for path in glob.glob(files.path + "/**/[!._]*.ndjson", recursive=True):
                with open(path) as file:
                    lines += file.readlines()
            return sorted(json.loads(line)["n"] for line in lines)

        def catch_up(want: list[int]) -> None:
            wait_for(lambda: server.sql("SELECT lag FROM sys.sinks") == [[0]], "the sink")
            wait_for(lambda: written() == want, "its files")
            server.sql("PAUSE SINK k")
            wait_for(lambda: not workers_of(server.pid()), "the sink's process ends")

        server.sql(CREATE.format(""))
        server.sql("CREATE SINK k FROM t INTO out('t') FORMAT NDJSON EVERY 1s")
        topic.send(10, size=3)
        catch_up(list(range(30)))
        topic.send(50, size=3)
        server.sql("ALTER STREAM t COMPACT")
        topic.wait_for(server)
        wait_for(lambda: glob.glob(server.data + "/d/shards/0/streams/*/journal/*_*.jnl"), "a thin journal")
        server.sql("RESUME SINK k")
        catch_up(sorted({*range(30), *topic.last.values()}))
        topic.send(1, size=7)
        wait_for(lambda: server.sql("SELECT lag FROM sys.sinks") == [[7]], "its lag")


@pytest.mark.slow
def test_compaction_leaves_the_same_records_on_nodes_that_die_are_away_or_damaged() -> None:
    with Cluster({"WEIR_STORAGE_WAL_KEEP": "1MiB"}, with_faults=True) as cluster:
        for node in cluster.nodes:
            node.extra = ["--kafka", "127.0.0.1:0"]
        cluster.start()
        wait_for(lambda: cluster.nodes[0].sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the raise")
        topic = Topic(lambda: kafka_address(cluster.leader().output()))

        def send(*words: int) -> None:
            topic.send(*words)
            wait_for(lambda: cluster.leader().sql_answer("ALTER STREAM t COMPACT")[0] == 200, "COMPACT")

        cluster.nodes[0].sql(CREATE.format(""))
        # Killed while it writes the new segment, and before the checkpoint lists that.
        for step in "being-rewritten", "data.mdb":
            victim = cluster.roles()[1]
            with victim.hung_disk(step):
                send(5)
                if step == "data.mdb":
                    topic.wait_for(victim)
                else:
                    wait_for(lambda: "a sync hangs" in victim.output(), "the rewrite")
                victim.kill()
            send(2)
            cluster.start()
            topic.wait_for(*cluster.nodes)

        away = cluster.roles()[1]
        away.kill()
        send(4, 20, 40_000)
        for node in cluster.others(away):  # a stop makes a checkpoint, and that cuts the log
            node.stop()
            node.start()
        send(2)
        cluster.start()
        assert "copy_installed" in away.output()
        topic.wait_for(*cluster.nodes)

        away.stop()
        flip(segments(away.dir)[0])
        cluster.start()
        wait_for(lambda: away.cli("node", "scrub").returncode == 0, "a scrub")
        wait_for(lambda: "file_healed" in away.output() or "copy_installed" in away.output(), "healing")
        cluster.wait_until_whole()
        topic.wait_for(*cluster.nodes)
        topic.check_consumer(kafka_address(away.output()))
        for node in cluster.nodes:
            node.stop()
            check_with_doctor(node, node.dir)
