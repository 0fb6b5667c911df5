"""A connector is healthy only while it makes progress, and says what it has skipped."""
import contextlib
import gzip
import json
import pathlib
import select
import socket
import struct
import tempfile

import pytest

from support.alerts import QUICK
from support.databases import LogicalPostgres, Postgres
from support.harness import Server
from support.health import warnings
from support.kafka import TOPIC, batch, produce
from support.kafka_port import KafkaServer
from support.listeners import Chat
from support.mqtt import Mosquitto
from support.mysql import MariaDb
from support.networks import Listener, Store
from support.services import Service
from support.sinks import connections
from support.targets import Redis, becomes, settings
from support.topic_mirrors import refusal, shows

PRODUCE, FETCH = 0, 1


class IdleBroker(Listener):
    """Forwards to a Kafka port, but closes each connection that produces or fetches."""

    def __init__(self):
        self.upstream = None
        super().__init__(lambda client, *_: self.serve(client))

    def serve(self, client):
        with socket.create_connection(self.upstream) as server, contextlib.suppress(OSError):
            while True:
                source = select.select([client, server], [], [])[0][0]
                if len(head := source.recv(4, socket.MSG_WAITALL)) < 4:
                    return
                body = source.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)
                if source is client and int.from_bytes(body[:2], "big") in (PRODUCE, FETCH):
                    return
                (server if source is client else client).sendall(head + body)


def refuse_as_mongodb(client, *_):
    """Answers the first command, which is an OP_QUERY, with {ok: 0}."""
    size, request_id = struct.unpack("<ii", client.recv(8, socket.MSG_WAITALL))
    client.recv(size - 8, socket.MSG_WAITALL)
    reply = struct.pack("<iqii", 0, 0, 0, 1) + struct.pack("<i", 13) + b"\x10ok\0" + bytes(5)
    client.sendall(struct.pack("<iiii", 16 + len(reply), 1, request_id, 1) + reply)


def bucket(folder, store, **more):
    lake = {"url": f"s3://weir@lake?endpoint={store.url}", "secret_file": store.secrets["weir"], "list_every": "100ms"}
    return settings(folder, lake=lake, **more)


def conditions(server):
    return {(name, subject) for name, subject in server.sql("SELECT name, object FROM sys.conditions")}


@pytest.mark.slow
def test_progress_each_kind_of_connector_is_behind_while_its_work_is_refused():
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        folder = enter(tempfile.TemporaryDirectory(prefix="weir-test-"))
        postgres, store, chat = enter(LogicalPostgres()), enter(Store()), enter(Chat())
        redis, http = enter(Redis("--maxmemory", "1")), enter(Service(lambda _: (403, {}, {})))
        broker, mongo = enter(IdleBroker()), enter(Listener(refuse_as_mongodb))
        mqtt, mariadb = enter(Mosquitto("allow_anonymous false")), enter(MariaDb())
        kafka = enter(KafkaServer(env={"WEIR_KAFKA_ADVERTISE": broker.address}))
        broker.upstream = ("127.0.0.1", int(kafka.kafka.split(":")[1]))
        for topic in "given", "topic", "taken":
            kafka.sql(f"CREATE STREAM {topic} {TOPIC.format(1)}")
            assert produce(kafka.kafka, topic, batch([(None, b'{"n":1}')]))[0] == 0
        postgres.rows("CREATE ROLE guest LOGIN SUPERUSER; CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (1)")
        store.files["in/1.ndjson"], store.forbidden = b'{"n":1}\n', ("in/", "out/")
        pathlib.Path(folder, "file").touch()  # permissions would not stop root
        host = f"127.0.0.1:{http.port}"
        server = enter(Server(env={**QUICK, "WEIR_ALERTS_LAG": "1s", **bucket(
            folder, store, ops=chat.url, pg=f"postgresql://guest@/postgres?host={postgres.folder}", redis=redis.url,
            hook=http.url, kafka=f"kafka://{broker.address}", files=f"file://{folder}",
            mongo=f"mongodb://{mongo.address}/shop", clickhouse=f"clickhouse://{host}/shop",
            catalog=f"iceberg+http://{host}", mqtt=mqtt.url, my=(mariadb.url(), "secret"))}))

        server.sql("CREATE SOURCE pg FROM pg('t') PREFIX of_pg_")
        shows(server, "SELECT n FROM of_pg_t", [[1]])
        server.sql("PAUSE SOURCE pg")
        postgres.rows("ALTER ROLE guest NOSUPERUSER; INSERT INTO t VALUES (2); "
                      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'guest'")
        server.sql("RESUME SOURCE pg")
        mariadb.rows("CREATE DATABASE shop; CREATE TABLE shop.t (n int PRIMARY KEY); INSERT INTO shop.t VALUES (1)")
        server.sql("CREATE SOURCE my FROM my('shop.t') PREFIX of_my_")
        shows(server, "SELECT n FROM of_my_t", [[1]])
        server.sql("PAUSE SOURCE my")
        mariadb.rows("ALTER USER weir ACCOUNT LOCK; INSERT INTO shop.t VALUES (2)")
        server.sql("RESUME SOURCE my")
        server.sql("CREATE SOURCE topics FROM kafka('topic')")
        filled = {"pg": "of_pg_t", "my": "of_my_t", "topics": "topic", "calls": "answers"}
        for name, text in {"s3": "lake('in/*')", "kafka": "kafka('given')", "folder": "files('file/*')",
                           "follow": "files('file/*') FOLLOW", "mqtt": "mqtt('#')"}.items():
            server.sql(f"CREATE STREAM of_{name} (n INTEGER)")
            server.sql(f"CREATE SOURCE {name} FROM {text} INTO of_{name}")
            filled[name] = "of_" + name
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS events FROM s GROUP BY n")
        server.sql("INSERT INTO s VALUES (1)")
        sinks = {"calls": "s INTO hook RETURNING INTO answers", "to_hook": "s INTO hook", "view_hook": "v INTO hook",
                 "to_pg": "v INTO pg('counts')", "to_redis": "v INTO redis('counts')", "to_mongo": "v INTO mongo('v')",
                 "to_kafka": "v INTO kafka('taken')", "to_clickhouse": "v INTO clickhouse('counts')",
                 "to_s3": "s INTO lake('out') EVERY 100ms", "to_folder": "s INTO files('file/out') EVERY 100ms",
                 "to_iceberg": "v INTO lake('out/v') FORMAT ICEBERG EVERY 100ms",
                 "to_catalog": "v INTO catalog('shop.v') FORMAT ICEBERG EVERY 100ms"}
        for name, text in sinks.items():
            server.sql(f"CREATE SINK {name} FROM {text} FROM BEGINNING")

        def lagging():
            return sorted(subject for name, subject in conditions(server) if name in ("sys.sink_lag", "sys.source_lag"))
        becomes(lagging, sorted({*filled, *sinks}), "a condition for each")
        unhealthy = "SELECT name FROM sys.health WHERE health <> 'current' ORDER BY 1"
        shows(server, unhealthy, [[relation] for relation in sorted(filled.values())])
        for name, relation in filled.items():
            assert name in str(warnings(server, f"SELECT * FROM {relation}")), name
            assert server.request("POST", "/v1/sql?require_current=true", f"SELECT * FROM {relation}")[0] == 409


def test_progress_one_file_that_cannot_be_opened_keeps_its_source_behind():
    with tempfile.TemporaryDirectory() as folder, Store() as store, \
            Server(env=bucket(folder, store) | {"WEIR_ALERTS_LAG": "1s"}) as server:
        def is_behind():
            with store.lock:
                store.files[f"good{len(store.files)}"] = b'{"n":1}\n'
            return "behind" in str(warnings(server, "SELECT count(*) FROM s"))
        store.files["bad"], store.forbidden = b'{"n":0}\n', ("bad",)
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SOURCE drops FROM lake('*') INTO s")
        becomes(is_behind, True, "the warning")
        assert server.sql("SELECT errors FROM sys.sources WHERE warning LIKE '1 file cannot be opened%'") == [[0]]
        store.forbidden = ()
        shows(server, "SELECT count(*) FROM s", [[len(store.files)]])
        shows(server, "SELECT lag_ms, warning, (SELECT health FROM sys.health) FROM sys.sources",
              [[None, None, "current"]])


def test_progress_skipped_files_are_a_condition_until_they_are_accepted():
    with tempfile.TemporaryDirectory() as folder, Store() as store, Server(env=bucket(folder, store)) as server:
        def has_errors(count):
            shows(server, "SELECT errors, warning IS NOT NULL FROM sys.sources", [[count, int(count > 0)]])
            assert (("sys.source_errors", "drops") in conditions(server)) == (count > 0)
            status, _, body = server.sql_answer("SELECT count(*) FROM s")
            assert status == 200 and (b"has skipped data" in body) == (count > 0), body

        def export(n):
            with store.lock:
                store.files["export.ndjson"] = json.dumps({"n": n}).encode()
        store.files["cut.gz"] = gzip.compress(b'{"n":1}\n' * 1000)[:-12]
        export(1)
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SOURCE drops FROM lake('*') INTO s")
        has_errors(1)
        server.sql("ALTER SOURCE drops ACCEPT ERRORS")
        has_errors(0)
        for n in 2, 3:
            export(n)
            has_errors(1)
            server.stop()
            server.start()
            has_errors(1)
            server.sql("ALTER SOURCE drops ACCEPT ERRORS")
            has_errors(0)
        assert "no source named" in server.sql_answer("ALTER SOURCE other ACCEPT ERRORS")[2].decode()
        assert "expected" in refusal(server, "ALTER SINK drops ACCEPT ERRORS")


def test_the_sink_of_a_view_shows_no_lag_of_zero_while_its_target_is_down():
    with Postgres() as database, \
            Server(env=connections(db={"url": f"postgresql://postgres@/postgres?host={database.folder}"})) as server:
        state = "SELECT state, lag FROM sys.sinks WHERE name = '%s'"
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS events FROM s GROUP BY n")
        server.sql("INSERT INTO s (n) VALUES (1)")  # during the first pass, it could be written twice
        server.sql("CREATE SINK early FROM v INTO db('early')")
        shows(server, "SELECT written, lag FROM sys.sinks", [[1, 0]])
        server.sql("INSERT INTO s (n) VALUES (2)")  # it is written after the first pass
        shows(server, "SELECT written, lag FROM sys.sinks", [[2, 0]])
        database.crash()
        server.sql("INSERT INTO s (n) VALUES (3)")
        shows(server, state % "early", [["retrying", 1]])
        server.sql("CREATE SINK late FROM v INTO db('late')")
        shows(server, state % "late", [["retrying", None]])
        database.start()
        shows(server, "SELECT state, lag FROM sys.sinks", [["running", 0]] * 2)
