"""Sinks that write files: whole records, and a change of their settings."""
import json
import pathlib
import subprocess

from support.applying import applies
from support.harness import Server
from support.kafka_port import KafkaServer, kcat
from support.manual import MANUAL, blocks
from support.restores import warnings_of
from support.targets import Folder, becomes, settings

TOPIC = "(key TEXT FROM KEY, at TIMESTAMP FROM TIMESTAMP, payload JSON FROM '$', EVENT TIME at) " \
        "PARTITIONS 2 ON ERROR KEEP"


def written(server, count):
    becomes(lambda: server.sql("SELECT written FROM sys.sinks WHERE name = 'out'"), [[count]], "the sink")


def test_records_come_back_whole_from_files():
    def produce(partition, lines, *words):
        subprocess.run(["kcat", "-b", server.kafka, "-P", "-t", "flights", "-p", str(partition), "-K|", *words],
                       input=lines, check=True, timeout=60)

    def records(topic):
        return sorted(kcat(server.kafka, "-C", "-t", topic, "-e", "-f", "%p %o %T %K %k %h %S %s\n").split(b"\n"))
    with Folder() as files, KafkaServer(env=settings(None, lake=files.url)) as server:
        for name in "flights", "back":
            server.sql(f"CREATE STREAM {name} {TOPIC}")
        assert not warnings_of(server, "CREATE SINK out FROM flights INTO lake('f') FORMAT RECORDS EVERY 100ms")
        produce(0, b'a|{"n": 1}\n\xff|\xfe\x00\nb|\nno key\nc|"\x00\\\n', "-H", "trace=1", "-H", "trace=", "-H", "none")
        produce(1, b"".join(b"k|%d\n" % n for n in range(4)))
        written(server, 9)
        produce(0, b"a|\n", "-Z")
        written(server, 10)
        with open(files.path + "/f/other.ndjson", "w") as other:
            other.write('{"n":1}\n')
        assert "erased" in warnings_of(
            server, "CREATE SOURCE restore FROM lake('f/**/*.ndjson') INTO back FORMAT RECORDS")
        becomes(lambda: server.sql("SELECT key, error FROM sys.source_errors"),
                [["f/other.ndjson", "line 1 is not as a sink with FORMAT RECORDS writes it"]], "the last file")
        becomes(lambda: records("back"), records("flights"), "the records")
        assert "lack key" in warnings_of(server, "CREATE SINK plain FROM flights INTO lake('p') FORMAT NDJSON")
        assert "no value for key" in warnings_of(server, "CREATE SOURCE lines FROM lake('p/*') INTO back")


def test_records_in_files_respect_masks():
    with Folder() as files, Server(env=settings(None, lake=files.url)) as server:
        for name, mask in ("s", "card"), ("back", "mail"):
            server.sql(f"CREATE STREAM {name} (card TEXT, mail TEXT) MASK ('$.{mask}' AS HASH)")
        server.sql("CREATE SINK out FROM s INTO lake('f') FORMAT RECORDS EVERY 100ms")
        server.post("s", '{"card": "secret-card", "mail": "secret-mail"}')
        written(server, 1)
        text = "".join(path.read_text() for path in pathlib.Path(files.path).rglob("*.ndjson"))
        assert "secret-mail" in text and "secret-card" not in text, text
        server.sql("CREATE SOURCE restore FROM lake('f/**/*.ndjson') INTO back FORMAT RECORDS")
        becomes(lambda: server.sql("SELECT length(mail), instr(_value, 'secret') FROM back"), [[40, 0]], "the event")


def test_a_file_sink_keeps_its_position_with_another_interval():
    script = "CREATE STREAM s (n INTEGER); CREATE SINK out FROM s INTO lake('events') FORMAT NDJSON EVERY "
    with Folder() as files, Server(env=settings(None, lake=files.url)) as server:
        applies(server, script + "100ms")
        server.post("s", '{"n":1}')
        written(server, 1)
        server.sql("ALTER SINK out SET EVERY 1h")
        server.post("s", '{"n":2}')
        assert applies(server, script + "200ms") == ["ALTER SINK out SET EVERY 200ms"]
        written(server, 2)
        assert sorted(event["n"] for event in files.events()) == [1, 2]
        assert not applies(server, script + "200ms")
        assert b"only for Redis" in server.sql_answer("ALTER SINK out SET TTL 1h")[2]
        assert "all stored events of s again" in warnings_of(server, "DROP SINK out")


def test_a_range_of_days_comes_back_as_the_guide_says():
    statements = next(text for _, _, text in blocks(MANUAL + "/old-events.md") if "CREATE SOURCE" in text).splitlines()
    with Folder() as files, Server(env=settings(None, lake=files.url)) as server:
        for day in "2026-03-04", "2026-03-05", "2026-03-31", "2026-04-02", "2026-04-03":
            value = json.dumps({"ts": day + "T08:00:00Z", "trace_id": day})
            folder = pathlib.Path(files.path, "logs", "day=" + day)
            folder.mkdir(parents=True)
            (folder / "1.ndjson").write_text(
                json.dumps({"partition": 0, "timestamp": 0, "key": None, "headers": [], "value": value}) + "\n")
        server.sql(statements[0])
        assert "erased" in warnings_of(server, statements[1])
        becomes(lambda: server.sql("SELECT _value ->> 'trace_id' FROM old_logs ORDER BY ts"),
                [["2026-03-05"], ["2026-03-31"], ["2026-04-02"]], "the days")
        backwards = "CREATE SOURCE b FROM lake('{2026-03-02..2026-03-01}/*') INTO old_logs"
        assert b"ends before it begins" in server.sql_answer(backwards)[2]
