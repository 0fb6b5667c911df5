"""A sink's target that a source reads into the sink's own relation. A second server is the old Kafka here."""
import contextlib
import glob
import os
import tempfile

from support.connectors import put_file, state_of, stops
from support.harness import Server, counters, wait_for
from support.kafka import TOPIC, batch, produce
from support.kafka_port import KafkaServer, Wire
from support.networks import Store
from support.old_events import SINK, STREAM, send_files
from support.targets import Folder, becomes, settings
from support.topic_mirrors import shows, warnings


@contextlib.contextmanager
def with_old_kafka(*topics):
    """The connection `alias` names the same broker by another address."""
    with KafkaServer() as old, contextlib.closing(Wire(old.kafka)) as wire:
        for topic in topics:
            assert wire.create(topic) == 0
            assert produce(old.kafka, topic, batch([(b"%d" % n, b'{"n":%d}' % n) for n in range(10)]))[0] == 0
        url = "kafka://" + old.kafka
        with Server(env=settings(None, kafka=url, other=url, alias=url.replace("127.0.0.1", "127.1"))) as new:
            yield old, new


def waits(server, sink, words):
    becomes(lambda: words in state_of(server, sink)[1], True, sink)


def sends_only_a_new_event(old, new, topic, sink):
    wait_for(lambda: new.post(topic, '{"n":10}')[0] == 200, "the topic is open")
    becomes(lambda: state_of(new, sink, "state, written, lag"), ["running", 1, 0], sink)
    assert old.sql(f"SELECT count(*) FROM {topic}") == [[11]]


def test_circle_a_sink_into_a_mirrored_topic_waits_for_the_promotion():
    with with_old_kafka("t", "u") as (old, new):
        new.sql(f"CREATE STREAM u {TOPIC.format(1)}")
        assert warnings(new, "CREATE SINK first FROM u INTO alias('u') FORMAT RECORDS FROM NOW") == "[]"
        new.sql("CREATE SOURCE old FROM kafka('*')")
        assert "the sink waits until" in warnings(new, "CREATE SINK back FROM t INTO other('t') FORMAT RECORDS")
        for sink in "back", "first":
            waits(new, sink, "ALTER SOURCE old PROMOTE")
        assert warnings(new, "ALTER SOURCE old PROMOTE ALL").count("moves past the mirrored records") == 2
        for topic, sink in ("t", "back"), ("u", "first"):
            sends_only_a_new_event(old, new, topic, sink)
            assert "moved past 10 offsets" in state_of(new, sink, "warning")[0]


def test_circle_mirrored_records_are_remembered_after_their_source_has_gone():
    with with_old_kafka("t", "u") as (old, new):
        new.sql("CREATE SOURCE old FROM kafka('t', 'u')")
        shows(new, "SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM u)", [[10, 10]])
        new.sql("CREATE SINK waiting FROM u INTO kafka('u')")
        new.sql("ALTER SOURCE old DROP TOPIC 'u'")
        sends_only_a_new_event(old, new, "u", "waiting")
        new.sql("DROP SOURCE old")
        new.sql("CREATE SINK later FROM t INTO kafka('t')")
        sends_only_a_new_event(old, new, "t", "later")
        new.sql("RESUME SINK later FROM BEGINNING OVERWRITE")
        shows(old, "SELECT count(*) FROM t", [[22]])


def test_circle_a_topic_that_was_created_again_gets_the_mirrored_records():
    with with_old_kafka("t") as (old, new), contextlib.closing(Wire(old.kafka)) as wire:
        new.sql("CREATE SOURCE old FROM kafka('t')")
        shows(new, "SELECT count(*) FROM t", [[10]])
        new.sql("DROP SOURCE old")
        wait_for(lambda: new.post("t", '{"n":10}')[0] == 200, "the topic is open")
        assert wire.delete("t") == 0 and wire.create("t") == 0
        new.sql("CREATE SINK refill FROM t INTO kafka('t') FORMAT RECORDS")
        shows(old, "SELECT count(*) FROM t", [[11]])


def test_circle_is_not_closed_by_a_paused_source():
    with with_old_kafka("t") as (old, new):
        new.sql("CREATE STREAM s (n INTEGER)")
        new.sql("CREATE SOURCE earlier FROM kafka('t') INTO s")
        shows(new, "SELECT count(*) FROM s", [[10]])
        new.sql("PAUSE SOURCE earlier")
        new.sql("CREATE SINK out FROM s INTO kafka('t') FROM NOW")
        assert new.post("s", '{"n":10}')[0] == 200
        shows(old, "SELECT count(*) FROM t", [[11]])
        new.sql("RESUME SOURCE earlier")
        waits(new, "out", "source earlier reads into s")
        assert old.sql("SELECT count(*) FROM t") == [[11]]


def test_circle_of_files_that_a_dedup_key_ends_is_only_named():
    with Folder() as lake, Server(env=settings(None, lake=lake.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER, DEDUP KEY (n) WITHIN 1d)")
        server.sql("CREATE SOURCE back FROM lake('**/*.ndjson') INTO s")
        shows(server, "SELECT lag FROM sys.sources", [[0]])
        said = warnings(server, "CREATE SINK out FROM s INTO lake('s') FORMAT NDJSON EVERY 50ms")
        assert "do not go round without end" in said
        send_files(server, range(5))
        for path in glob.glob(lake.path + "/s/*/*"):
            os.utime(path, (1e9, 1e9))
        put_file(lake.path + "/z.ndjson", b'{"n":5}\n')
        becomes(lambda: counters(server, "s")["duplicate"] >= 5, True, "the events come back")
        shows(server, "SELECT count(*) FROM s", [[6]])
        assert state_of(server, "back", "state", "sources") == ["running"]


def test_circle_through_a_flow_is_only_named():
    with with_old_kafka("t", "u") as (old, new):
        new.sql("CREATE STREAM s (n INTEGER)")
        new.sql("CREATE STREAM retry AS SELECT n + 100 AS n FROM s WHERE n < 2")
        new.sql("CREATE SOURCE again FROM kafka('t') INTO s")
        assert "do not go round without end" in warnings(new, "CREATE SINK retries FROM retry INTO kafka('t')")
        shows(new, "SELECT count(*) FROM s", [[12]])
        assert warnings(new, "CREATE SINK elsewhere FROM s INTO kafka('u')") == "[]"
        assert "the sink waits" in warnings(new, "CREATE SINK direct FROM s INTO other('t')")
        waits(new, "direct", "source again reads into s")
        assert old.sql("SELECT count(*) FROM t") == [[12]]


def test_circle_of_files_stops_the_source_and_not_the_lossless_sink():
    with tempfile.TemporaryDirectory() as folder, Store() as store:
        lake = {"url": f"s3://weir@lake?endpoint={store.url}", "secret_file": store.secrets["weir"],
                "list_every": "100ms"}
        inner = lake | {"url": lake["url"].replace("lake?", "lake/s?")}
        with Server(env=settings(folder, lake=lake, inner=inner)) as server:
            server.sql(STREAM.format(1))
            server.sql(SINK.format("cold"))
            send_files(server, range(5), range(5, 10))
            source = "CREATE SOURCE {} FROM inner('{}/*') INTO s FORMAT RECORDS"
            assert "new stream" not in warnings(server, source.format("past", "day={2020-01-01..2020-01-02}"))
            assert "into a new stream" in warnings(server, source.format("back", "*"))
            assert "sink cold has written" in stops(server, "back", "sources")
            send_files(server, [10])
            server.sql("DROP SINK cold")
            server.sql("RESUME SOURCE back")
            assert "into a new stream" in stops(server, "back", "sources")
            assert server.sql("SELECT count(*), count(DISTINCT n) FROM s ALLOW STALE") == [[21, 11]]


def test_circle_of_followed_files_stops_the_source():
    with Folder() as lake:
        os.symlink(lake.path, lake.path + ".link")
        with Server(env=settings(None, lake=lake.url, link=lake.url + ".link")) as server:
            server.sql(STREAM.format(1))
            server.sql("CREATE SOURCE back FROM link('**/*.ndjson') INTO s FOLLOW")
            shows(server, "SELECT lag FROM sys.sources", [[0]])
            said = warnings(server, "CREATE SINK out FROM s INTO lake('s') FORMAT NDJSON EVERY 50ms")
            assert "the source stops" in said
            send_files(server, range(5))
            assert "sink out has written" in stops(server, "back", "sources")
            assert server.sql("SELECT count(*) FROM s ALLOW STALE") == [[5]]
