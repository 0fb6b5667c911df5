"""MQTT sources with what real devices send, and with brokers that are stopped, full or less strict than Mosquitto."""
import contextlib
import itertools
import json
import pathlib
import re
import signal
import socket
import threading
from collections.abc import Iterator
from typing import Any

import pytest

from support.harness import PATIENCE, Server, preloaded, wait_for, wait_live
from support.health import answer, warnings
from support.mqtt import Mosquitto
from support.networks import Listener, relay
from support.statements import refusal
from support.targets import PostgresTarget, becomes, settings
from support.three_nodes import FAULTS_SOURCE
from support.topic_mirrors import shows

TESTS = pathlib.Path(__file__).parents[1]
GUIDE = (TESTS.parents[1] / "web-ui/manual/sensors.md").read_text()
DEVICES = json.loads((TESTS / "files/mqtt_devices.json").read_text())
SOURCE = "CREATE SOURCE m FROM broker('n/{device}') INTO s"
COUNT = "SELECT count(*), count(DISTINCT value) FROM s"


@contextlib.contextmanager
def following_the_guide() -> Iterator[tuple[Any, Any]]:
    with Mosquitto(*re.findall(r"```text\n(.*?)```", GUIDE, re.S)[0].splitlines()) as broker, \
            Server(env=settings(None, broker=broker.url)) as server:
        yield server, broker


def publish(server: Any, broker: Any, *payloads: bytes) -> None:
    before = server.sql("SELECT count(*) FROM s")[0][0]
    for payload in payloads:
        broker.publish("n/a", payload)
    shows(server, "SELECT count(*) FROM s", [[before + len(payloads)]])


def codes(server: Any, statement: str) -> list[str]:
    return [f"{one['class']}.{one['code']}" for one in answer(server, statement).get("warning_codes", [])]


@pytest.mark.parametrize("stream", DEVICES)
def test_mqtt_guide_gives_the_last_state_and_the_means_of_common_devices(stream: str) -> None:
    case = DEVICES[stream]
    with following_the_guide() as (server, broker):
        block, = (text for text in re.findall(r"```text\n(.*?)```", GUIDE, re.S) if f"INTO {stream};" in text)
        for statement in block.split(";")[:-1]:
            assert warnings(server, statement) == []
        server.stop()  # so the last state must be right after a backlog
        for topic, payload in *case.get("ignored", []), *case["messages"]:
            text = payload if isinstance(payload, str) else json.dumps(payload, separators=(",", ":"))
            broker.publish(topic, text.encode())
        server.start()
        shows(server, f"SELECT count(*) FROM {stream}", [[len(case["messages"])]])
        becomes(lambda: sorted(server.sql(f"SELECT * FROM {stream}_states")), case["states"], "the last states")
        assert warnings(server, f"SELECT * FROM {stream}_states") == []
        (field, search, split), = re.findall(rf"\| `{stream}` \| `(.*?)` \| `(.*?)` \| `(.*?)` \|", GUIDE)
        means = server.sql(f"SELECT {split}, avg({field}) FROM {stream} WHERE search('{search}') "
                           f"AND typeof({field}) IN ('integer', 'real') GROUP BY 1")
        assert dict(means) == case["means"]


def test_mqtt_guide_keeps_messages_at_qos_0_through_a_restart() -> None:
    with following_the_guide() as (server, broker):
        server.sql(SOURCE)
        broker.publish("n/a", [str(n) for n in range(100)], qos=0)
        shows(server, COUNT, [[100, 100]])
        server.stop()
        broker.publish("n/a", [str(n) for n in range(100, 200)], qos=0)
        server.start()
        shows(server, COUNT, [[200, 200]])
        assert server.sql("SELECT warning FROM sys.sources") == [[None]]


def test_mqtt_value_reads_bare_numbers_and_members_and_tells_what_it_hides() -> None:
    with following_the_guide() as (server, broker):
        server.sql(SOURCE)
        server.sql("CREATE MATERIALIZED VIEW mean AS SELECT avg(value) AS value FROM s")
        server.sql("CREATE STREAM copy AS SELECT * FROM s")
        publish(server, broker, b"10", b'{"time":1,"value":30}', b'{"value":null}', b'{"other":5}', b"ON")
        for relation in "s", "mean", "copy":
            shows(server, f"SELECT avg(value) FROM {relation}", [[20]])
        assert server.sql("SELECT count(*) FROM s WHERE search('value:>5')") == [[2]]
        assert codes(server, "SELECT avg(value) FROM s") == []

        publish(server, broker, b'{"value":true}')
        for query in "SELECT avg(value) FROM s", "SELECT max(t.value) FROM (SELECT * FROM s) t":
            becomes(lambda query=query: codes(server, query), ["notice.unread_member"], query)
        assert "payload ->> 'value'" in warnings(server, "SELECT avg(value) FROM s")[0]
        assert codes(server, "SELECT * FROM s") == codes(server, "SELECT payload ->> 'value' FROM s") == []

        server.sql("DELETE FROM s WHERE value = 30 CASCADE")
        shows(server, "SELECT avg(value) FROM copy", [[10]])
        assert "contains the other" in refusal(server, "ALTER STREAM s ALTER COLUMN value ADD FROM '$.v'")
        assert "contains the other" in refusal(server, "CREATE STREAM t (j JSON FROM '$.j' OR '$')", 400)
        server.sql("ALTER STREAM s SET MASK ('$.pin' AS NULL, '$.value' AS NULL)")
        publish(server, broker, b'{"value":7,"pin":1}')
        server.stop()
        server.start()
        assert server.sql("SELECT sum(value), max(payload ->> 'pin') FROM s") == [[10, None]]


def test_mqtt_text_payloads_are_the_same_in_queries_and_flows() -> None:
    with following_the_guide() as (server, broker):
        server.sql(SOURCE)
        server.sql("CREATE TABLE names (device TEXT, name TEXT, PRIMARY KEY (device))")
        server.sql("INSERT INTO names VALUES ('a', 'lamp')")
        publish(server, broker, b"OFF", "grün".encode(), b"")
        views = {"plain": "SELECT device, last(_value) AS state, count(*) FILTER (WHERE _value = 'ON') AS n FROM s "
                          "GROUP BY device",
                 "keyed": "SELECT _value AS state, count(*) AS n FROM s WHERE _value LIKE 'O%' GROUP BY 1",
                 "joined": "SELECT name, max(s._value) AS state FROM s JOIN names USING (device) "
                           "WHERE length(s._value) > 2 GROUP BY name",
                 "stepped": "SELECT count(*) AS n FROM (SELECT DISTINCT _value AS state FROM s WHERE _value LIKE 'O%')"}
        for name, select in views.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS {select}")
            wait_live(server, name)
        server.sql("CREATE STREAM texts AS SELECT _value AS state FROM s")
        server.sql("CREATE TABLE latest AS SELECT device, _value AS state FROM s PRIMARY KEY (device)")
        shows(server, "SELECT * FROM latest", [["a", "grün"]])  # an empty message replaces no state
        shows(server, "SELECT state FROM plain", [["grün"]])
        server.sql("ALTER STREAM s ADD COLUMN humidity REAL")
        server.stop()
        server.start()
        publish(server, broker, b"\xff\0", b'"ON"', b"ON")
        for name, select in views.items():
            shows(server, f"SELECT * FROM {name} ORDER BY 1", sorted(server.sql(select)))
        assert server.sql("SELECT * FROM plain") == [["a", "ON", 1]]
        shows(server, "SELECT state FROM texts ORDER BY _offset", [["OFF"], ["grün"], [None], [None], ['"ON"'], ["ON"]])
        shows(server, "SELECT * FROM latest", [["a", "ON"]])
        server.sql("DELETE FROM s WHERE _value = 'ON' KEEP RESULTS")
        server.sql("ALTER MATERIALIZED VIEW plain REBUILD")
        shows(server, "SELECT * FROM plain", [["a", '"ON"', 0]])

        for condition in "payload = 'ON'", "s.payload <> 'ON'", "payload IN ('ON', 'OFF')", \
                         "CASE payload WHEN 'ON' THEN 1 END", "payload LIKE 'ON'", "payload NOT ILIKE 'of%'", \
                         "payload GLOB 'O*'":
            assert "compare _value" in refusal(server, "SELECT count(*) FROM s WHERE " + condition, 400)
        assert "compare _value" in refusal(
            server, "CREATE MATERIALIZED VIEW wrong AS SELECT count(*) AS n FROM s WHERE payload = 'ON'", 400)
        server.sql("CREATE MATERIALIZED VIEW quoted AS SELECT last(payload) AS state FROM s")
        assert "state ->> '$'" in refusal(server, "SELECT * FROM quoted WHERE state = 'ON'", 400)
        shows(server, "SELECT count(*) FROM quoted WHERE state ->> '$' = 'ON'", [[1]])
        for condition in "payload = '\"ON\"'", "payload = '21.5'", "payload <> ''", "_value = 'ON'", \
                         "payload LIKE '%ON%'", "payload LIKE 'tr%'", "_value LIKE 'ON'":
            assert warnings(server, "SELECT count(*) FROM s WHERE " + condition) == []


@pytest.mark.costly
def test_mqtt_streams_of_version_0_8_go_on_unchanged() -> None:
    with Mosquitto() as broker:
        states = "CREATE MATERIALIZED VIEW states AS SELECT device, last(_value) AS state FROM s GROUP BY device"
        with Server(env=settings(None, broker=broker.url)) as server:
            server.sql("CREATE STREAM s (event_time TIMESTAMP FROM TIMESTAMP, topic TEXT FROM KEY, "
                       "device TEXT FROM HEADER 'device', value REAL FROM '$', payload JSON FROM '$', "
                       "EVENT TIME event_time IDLE AFTER 10s) PARTITIONS 1 ON ERROR KEEP")
            server.sql(SOURCE)
            publish(server, broker, b"10", b'{"time":1,"value":30}')
            shows(server, "SELECT count(*), avg(value) FROM s", [[2, 10]])
            becomes(lambda: codes(server, "SELECT avg(value) FROM s"), ["notice.unread_member"], "the notice")
            server.sql(states)
            server.sql("ALTER STREAM s ALTER COLUMN value SET FROM '$.value' OR '$'")
            publish(server, broker, b"ON")
            assert server.sql("SELECT avg(value) FROM s") == [[20]]
            shows(server, "SELECT state FROM states", [["ON"]])


def test_mqtt_a_clean_stop_acknowledges_the_batch_that_is_being_written() -> None:
    with Mosquitto() as broker:
        gate = pathlib.Path(broker.folder, "gate")
        hanging = {"LD_PRELOAD": preloaded(broker.folder, FAULTS_SOURCE), "WEIR_TEST_HANG": str(gate)}
        with Server(env=settings(None, broker=broker.url) | hanging) as server:
            def logs(text: str) -> None:
                wait_for(lambda: text in pathlib.Path(server.log.name).read_text(), text)
            server.sql(SOURCE)
            publish(server, broker, b"0")
            shows(server, "SELECT written FROM sys.sources", [[1]])
            gate.touch()
            broker.publish("n/a", [str(n) for n in range(1, 300)])
            logs("a sync hangs")
            server.process.terminate()
            logs("stopping")
            gate.unlink()
            assert server.process.wait(PATIENCE) == 0
            server.start()
            broker.publish("n/a", b"300")
            shows(server, "SELECT max(value) FROM s", [[300]])
            assert server.sql(COUNT) == [[301, 301]]


@pytest.mark.costly
def test_mqtt_stops_and_pauses_under_load_double_no_message() -> None:
    with following_the_guide() as (server, broker):
        server.sql("CREATE STREAM s (value REAL FROM '$') PARTITIONS 3 ON ERROR KEEP")
        server.sql("CREATE SOURCE m FROM broker('n/#') INTO s")
        published, has_ended = [0], threading.Event()

        def send() -> None:
            for first in itertools.count(0, 2000):
                broker.publish(f"n/{first % 7}", [str(n) for n in range(first, first + 2000)])
                published[0] = first + 2000
                if has_ended.is_set():
                    return
        publisher = threading.Thread(target=send)
        publisher.start()
        try:
            for turn in range(10):
                stored = server.sql("SELECT count(*) FROM s")
                wait_for(lambda stored=stored: server.sql("SELECT count(*) FROM s") != stored, "more messages")
                if turn % 2:
                    server.sql("PAUSE SOURCE m")
                    server.sql("RESUME SOURCE m")
                else:
                    server.stop()
                    server.start()
        finally:
            has_ended.set()
            publisher.join()
        shows(server, "SELECT count(DISTINCT value) FROM s", [published])
        assert server.sql("SELECT count(*) FROM s") == [published]


@pytest.mark.costly
def test_mqtt_a_stop_does_not_wait_long_for_a_broker_that_hangs() -> None:
    with following_the_guide() as (server, broker):
        server.sql(SOURCE)
        publish(server, broker, b"1")
        broker.process.send_signal(signal.SIGSTOP)
        try:
            server.process.terminate()
            assert server.process.wait(15) == 0  # the source's own limit for a response is 20 s
        finally:
            broker.process.send_signal(signal.SIGCONT)


class Garbling:
    """A socket that receives `character` in place of ~. Mosquitto refuses such topics, and other brokers do not."""

    def __init__(self, wrapped: socket.socket, character: bytes) -> None:
        self.fileno, self.sendall = wrapped.fileno, wrapped.sendall
        self.recv = lambda size: wrapped.recv(size).replace(b"n~", b"n" + character)


@contextlib.contextmanager
def garbled(character: bytes) -> Iterator[tuple[Any, Any]]:
    with Mosquitto() as broker:
        def serve(client: socket.socket, *_: Any) -> None:
            with socket.create_connection(("127.0.0.1", broker.port)) as upstream:
                relay(client, Garbling(upstream, character))
        with Listener(serve) as proxy, Server(env=settings(None, broker="mqtt://" + proxy.address)) as server:
            server.sql(SOURCE)
            yield server, broker


@pytest.mark.parametrize(("character", "device"), [(b"\r", "kitchen\r"), (b"\xff", None)], ids=["control", "latin"])
def test_mqtt_stores_a_topic_that_the_library_would_refuse(character: bytes, device: str | None) -> None:
    with garbled(character) as (server, broker):
        broker.publish("n/kitchen~", b"1")
        broker.publish("n/hall", b"2", "-V", "5", "-D", "publish", "user-property", "unit", "in~")
        shows(server, "SELECT device, value FROM s ORDER BY _offset", [[device, 1], ["hall", 2]])
        assert server.sql("SELECT hex(_key) FROM s WHERE value = 1") == [[(b"n/kitchen" + character).hex().upper()]]


def test_mqtt_names_the_remedy_for_a_zero_byte_in_a_topic() -> None:
    with garbled(b"\0") as (server, broker):
        broker.publish("n/kitchen~", b"1")
        shows(server, "SELECT error LIKE '%remove that one message%client weir%' FROM sys.sources", [[True]])


def test_mqtt_an_empty_message_neither_replaces_nor_deletes_a_row() -> None:
    with Mosquitto() as broker, PostgresTarget() as postgres, \
            Server(env=settings(None, broker=broker.url, pg=postgres.url)) as server:
        broker.publish("n/a", b"21.5", "-r")
        server.sql(SOURCE)
        shows(server, "SELECT count(*) FROM s", [[1]])
        server.sql("CREATE STREAM listed AS SELECT topic, value FROM s")
        server.sql("CREATE TABLE of_topic FROM TOPIC s")
        server.sql("CREATE TABLE of_listed AS SELECT topic, value FROM listed PRIMARY KEY (topic)")
        for stream in "s", "listed":
            server.sql(f"CREATE SINK {stream}_copy FROM {stream} INTO pg('{stream}') KEY (topic)")
        publish(server, broker, b"")
        shows(server, "SELECT sum(lag) FROM sys.sinks", [[0]])
        broker.publish("n/b", b"1")
        for table in "of_topic", "of_listed":
            shows(server, f"SELECT topic, value FROM {table} ORDER BY 1", [["n/a", 21.5], ["n/b", 1]])
        for stream in "s", "listed":
            becomes(lambda table=stream: postgres.rows(f"SELECT topic, value FROM {table} ORDER BY 1"),
                    ["n/a|21.5", "n/b|1"], stream)
            assert server.cli("sink", "verify", stream + "_copy").returncode == 0
