"""Sources that subscribe to a real Mosquitto."""
import contextlib
import itertools
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import threading

import pytest

from support.archives import Vault
from support.disks import fill, small_disk, wait_until_full
from support.harness import Server, preloaded, wait_for
from support.health import unhealthy, warnings
from support.mqtt import Mosquitto
from support.neighbours import certificate, program
from support.statements import refusal
from support.targets import becomes, settings, workers_of
from support.three_nodes import FAULTS_SOURCE, Cluster
from support.topic_mirrors import shows

NUMBERS = "CREATE STREAM s (n INTEGER, DEDUP KEY (n) WITHIN 1d) PARTITIONS 3"
SOURCE = "CREATE SOURCE m FROM broker('n/#') INTO s"
COUNT = "SELECT count(*), count(DISTINCT n) FROM s"
STATE = "SELECT state FROM sys.sources"


def connection(url):
    return settings(None, broker=url)


@contextlib.contextmanager
def server_and_broker(*lines, options=""):
    with Mosquitto(*lines) as broker, Server(env=connection(broker.url + options)) as server:
        yield server, broker


def says(server, column, text):
    becomes(lambda: text in (said := server.sql(f"SELECT {column} FROM sys.sources")[0][0]) or said, True, text)


def test_mqtt_levels_become_columns_and_every_payload_is_kept():
    with server_and_broker() as (server, broker):
        broker.publish("home/hall/door", b"1", "-r")
        assert warnings(server, "CREATE SOURCE m FROM broker('home/{room}/{sensor}') INTO readings") == []
        broker.publish("elsewhere/a/b", b"2")
        for payload in b"21.5", b'{"t":3}', b"ON", b"", b"\xff\0":
            broker.publish("home/küche/t", payload)
        spoofed = ["-V", "5", *"-D publish user-property room x -D publish user-property unit C".split()]
        broker.publish("home//t", b"4", *spoofed, qos=2)
        columns = "room, sensor, value, payload->>'t', hex(_value), retained"
        shows(server, f"SELECT {columns} FROM readings ORDER BY _offset", [
            ["hall", "door", 1, None, "31", True], ["küche", "t", 21.5, None, b"21.5".hex().upper(), False],
            ["küche", "t", None, 3, b'{"t":3}'.hex().upper(), False], ["küche", "t", None, None, "4F4E", False],
            ["küche", "t", None, None, "", False], ["küche", "t", None, None, "FF00", False],
            ["", "t", 4, None, "34", False]])
        server.sql("ALTER STREAM readings ADD COLUMN unit TEXT FROM HEADER 'unit'")
        assert server.sql("SELECT topic, unit FROM readings WHERE unit IS NOT NULL") == [["home//t", "C"]]
        assert server.sql("SELECT count(*), count(_value) FROM readings WHERE event_time = _append_time") == [[7, 6]]
        shows(server, "SELECT state, written, lag, lag_ms, warning, errors FROM sys.sources",
              [["running", 7, None, None, None, 0]])
        assert server.metric('weir_source_lag{source="m"}') is None

        broker.publish("home/big/t", bytes(11 << 20))
        broker.publish("home/last/t", b"5")
        shows(server, "SELECT written, refused, errors FROM sys.sources", [[8, 1, 1]])
        assert server.sql("SELECT key FROM sys.source_errors WHERE error LIKE '%the limit is%'") == [["home/big/t"]]


def test_mqtt_a_leading_zero_byte_is_no_schema_id():
    with server_and_broker() as (server, broker):
        server.sql("CREATE STREAM keyed (topic TEXT FROM KEY, value REAL FROM '$', DEDUP KEY (topic) WITHIN 1d) "
                   "ON ERROR KEEP")
        for name in "created", "keyed":
            server.sql(f"CREATE SOURCE into_{name} FROM broker('n/#') INTO {name}")
            server.sql(f"CREATE MATERIALIZED VIEW of_{name} AS SELECT sum(value) AS total FROM {name}")
        broker.publish("n/a", bytes([0, 0, 0, 1, 44, 7]))
        broker.publish("n/b", b"2")
        for name in "created", "keyed":
            shows(server, f"SELECT hex(_value) FROM {name} ORDER BY 1", [["000000012C07"], ["32"]])
            assert warnings(server, f"SELECT total FROM of_{name}") == []
        assert server.sql("SELECT * FROM sys.undecoded") == []


def test_mqtt_statements_refuse_or_warn():
    with server_and_broker() as (server, broker):
        server.sql(NUMBERS)
        for statement, why in {"CREATE SOURCE m FROM broker('a/#/b') INTO t": "# is the last",
                               "CREATE SOURCE m FROM broker('a', 'b')": "needs INTO",
                               "CREATE SOURCE m FROM broker('a') INTO t FROM NOW": "keeps no history",
                               "CREATE SOURCE m FROM broker('a') INTO t FORMAT CSV": "only for files",
                               "CREATE SINK m FROM s INTO broker('a')": "only sources can use"}.items():
            assert why in refusal(server, statement, 400)
        assert server.sql("SELECT name FROM sys.streams") == [["s"]]
        payloads, levels = warnings(server, "CREATE SOURCE m FROM broker('n/{room}') INTO s")
        assert "ON ERROR KEEP" in payloads and "FROM HEADER 'room'" in levels
        assert "keeps no history" in refusal(server, "RESUME SOURCE m FROM BEGINNING", 400)
        for payload in b"21.5", b"", b'{"n":1}':
            broker.publish("n/a", payload)
        shows(server, "SELECT (SELECT count(*) FROM s), count(*) FROM s_dead_letters", [[1, 2]])

        why = refusal(server, "ALTER STREAM s RENAME TO t", 409)
        assert "used by source m:" in why and "MQTT misses the messages" in why

        assert "max_queued_messages" in warnings(server, "PAUSE SOURCE m")[0]
        broker.publish_numbers("n/a", [2])
        server.sql("DROP STREAM s")
        server.sql("RESUME SOURCE m")
        says(server, "error", "create the stream again")
        server.sql(NUMBERS)
        server.sql("RESUME SOURCE m")
        shows(server, "SELECT n FROM s WHERE n = 2", [[2]])

        client = re.search(r" as (weir\w+) ", broker.log()).group(1)
        server.sql("PAUSE SOURCE m")
        broker.publish_numbers("n/a", [3])
        assert "discarded" in warnings(server, "DROP SOURCE m")[0]
        broker.stop()
        with open(broker.folder + "/mosquitto.db", "rb") as kept:
            assert client.encode() not in kept.read()
        assert "has not subscribed yet" in warnings(server, SOURCE)[-1]
        assert unhealthy(server) == {"s": "behind"}
        assert warnings(server, "DROP SOURCE m") == []


def test_mqtt_stores_a_backlog_of_more_than_one_batch_in_order():
    with server_and_broker() as (server, broker):
        server.sql("CREATE SOURCE m FROM broker('n/#') INTO s")
        server.sql("PAUSE SOURCE m")
        broker.publish("n/a", [str(n) for n in range(12_000)])
        server.sql("RESUME SOURCE m")
        shows(server, "SELECT written FROM sys.sources", [[12_000]])
        assert server.sql("SELECT count(*) FROM s WHERE value = _offset") == [[12_000]]


def test_mqtt_acknowledges_nothing_while_the_disk_hangs():
    """rule: a broker is told only what is stored: the server is killed while it syncs a batch"""
    with Mosquitto("log_type all") as broker:
        gate = pathlib.Path(broker.folder, "gate")
        hanging = {"LD_PRELOAD": preloaded(broker.folder, FAULTS_SOURCE), "WEIR_TEST_HANG": str(gate)}
        with Server(env=connection(broker.url) | hanging) as server:
            def acknowledgements():
                return broker.log().count("Received PUBACK from weir")
            server.sql(NUMBERS)
            server.sql(SOURCE)
            broker.publish_numbers("n/a", [0])
            becomes(acknowledgements, 1, "the first acknowledgement")
            gate.touch()
            broker.publish_numbers("n/a", range(1, 300))
            wait_for(lambda: "a sync hangs" in pathlib.Path(server.log.name).read_text(), "the batch is being written")
            server.kill()
            wait_for(lambda: re.search(r"[Cc]lient weir\w+ (closed|disconnected)", broker.log()), "the source is gone")
            assert acknowledgements() == 1
            gate.unlink()
            server.start()
            shows(server, COUNT, [[300, 300]])


def test_mqtt_says_what_the_broker_may_have_lost():
    with server_and_broker("max_queued_messages 10", "persistence false") as (server, broker):
        server.sql(NUMBERS)
        server.sql(SOURCE)
        broker.publish("n/careless", b'{"n":-1}', qos=0)
        says(server, "warning", "upgrade_outgoing_qos true")
        assert server.sql("SELECT key FROM sys.source_errors") == [["n/careless"]]

        server.sql("PAUSE SOURCE m")
        broker.publish_numbers("n/a", range(50))
        server.sql("RESUME SOURCE m")
        says(server, "warning", "the broker has dropped messages")
        says(server, "warning", "PAUSE SOURCE and RESUME SOURCE may bring them")
        shows(server, COUNT, [[11, 11]])
        # The broker tells its count once a second, so the 40 can come in parts.
        shows(server, "SELECT sum(regexp_extract(error, 'dropped ([0-9]+) message', 1)::INTEGER) "
                      "FROM sys.source_errors WHERE error LIKE '%has dropped%'", [[40]])
        assert server.sql("SELECT errors FROM sys.sources") == [[0]]

        broker.stop()
        shows(server, "SELECT state, lag, lag_ms IS NOT NULL FROM sys.sources", [["retrying", None, 1]])
        broker.start()
        shows(server, "SELECT state, errors FROM sys.sources", [["running", 1]])
        assert server.sql("SELECT key FROM sys.source_errors WHERE error LIKE '%lost the session%'") == [["n/#"]]
        broker.publish_numbers("n/a", [100])
        shows(server, COUNT, [[12, 12]])


def test_mqtt_3_1_1_keeps_its_session_and_gets_retained_messages_once():
    with server_and_broker(options="?version=3.1.1") as (server, broker):
        broker.publish("n/a", b"0", "-r")
        assert "max_inflight_messages" in warnings(server, SOURCE)[0]
        shows(server, "SELECT count(*) FROM s", [[1]])
        wait_for(lambda: "(p2, c0" in broker.log(), "a login with MQTT 3.1.1")
        server.sql("PAUSE SOURCE m")
        broker.publish("n/a", [str(n) for n in range(1, 100)])
        broker.stop()
        broker.start()
        server.sql("RESUME SOURCE m")
        shows(server, "SELECT count(DISTINCT value) FROM s", [[100]])
        broker.publish("n/a", b"100")
        shows(server, "SELECT count(*) FROM s WHERE value IN (0, 100)", [[2]])
        assert server.sql("SELECT errors FROM sys.sources") == [[0]]


def test_mqtt_logs_in_with_tls_a_password_and_a_certificate():
    with tempfile.TemporaryDirectory() as folder:
        (cert, key), (own_cert, own_key) = certificate(folder), certificate(folder, "client", "client.example")
        passwords = folder + "/passwords"
        subprocess.run([program("mosquitto_passwd", "mosquitto"), "-b", "-c", passwords, "weir", "hunter2"], check=True)
        subprocess.run([program("mosquitto_passwd", "mosquitto"), "-b", passwords, "device", "hunter2"], check=True)
        with Mosquitto(f"certfile {cert}", f"keyfile {key}", f"cafile {own_cert}", "require_certificate true",
                       f"password_file {passwords}", "allow_anonymous false") as broker:
            broker.login = ["--cafile", cert, "--cert", own_cert, "--key", own_key, "-u", "device", "-P", "hunter2"]
            right = {"url": f"mqtts://weir@{broker.address}", "secret_file": "hunter2", "ca_file": cert,
                     "cert_file": own_cert, "key_file": own_key}
            wrong = {"password": (right | {"secret_file": "hunter3"}, "refused the login"),
                     "authority": (right | {"ca_file": own_cert}, "certificate verify failed"),
                     "name": (right | {"url": f"mqtts://weir@localhost:{broker.port}"}, "host name verification"),
                     "key": (right | {"key_file": folder + "/none"}, "none cannot be read"),
                     "anonymous": ({"url": right["url"], "ca_file": cert}, "certificate"),
                     "plain": (broker.url, "mqtts://")}
            env = settings(folder, broker=right, **{name: said for name, (said, _) in wrong.items()})
            with Server(env=env) as server:
                tried = server.cli("connection", "test", "broker")
                assert tried.returncode == 0 and b"MQTT 5" in tried.stdout + tried.stderr, tried
                for name, (_, why) in wrong.items():
                    tried = server.cli("connection", "test", name)
                    assert tried.returncode and why in tried.stderr.decode() and b"hunter" not in tried.stderr, tried
                server.sql(NUMBERS)
                server.sql(SOURCE)
                broker.publish_numbers("n/a", range(1000))
                server.sql("PAUSE SOURCE m")
                broker.publish_numbers("n/b", range(1000, 3000))
                server.sql("RESUME SOURCE m")
                shows(server, COUNT, [[3000, 3000]])


def test_mqtt_a_restored_copy_takes_no_message_from_the_original():
    with Mosquitto() as broker, Vault(broker=broker.url) as vault, Server(env=vault.env) as server:
        def logins():
            return re.findall(r" as (weir\w+) ", broker.log())
        server.sql(NUMBERS)
        server.sql(SOURCE)
        broker.publish_numbers("n/a", range(10))
        shows(server, COUNT, [[10, 10]])
        vault.wait_for(server)
        held, detached, taking_over = (vault.restore()[0] for _ in range(3))
        backup = vault.folder + "/backup"
        assert server.cli("backup", "create", backup).returncode == 0
        assert server.cli("backup", "restore", "--resume", backup, "--data", vault.folder + "/copy/d").returncode == 0
        server.sql("PAUSE SOURCE m")
        broker.publish_numbers("n/a", range(10, 20))
        original, = logins()

        with Server(data=vault.folder + "/copy", env=connection(broker.url)) as copy:
            says(copy, "error", "would take messages away from the original")
            copy.sql("DROP SOURCE m")
            assert logins() == [original]
            copy.sql(SOURCE)
        with Server(data=held, env=connection(broker.url)) as copy:
            copy.sql("RESUME SOURCE m")
            assert copy.sql(STATE) == [["held"]]
            copy.sql("DROP SOURCE m")
            assert logins().count(original) == 1
        with Server(data=detached, env=connection(broker.url)) as copy:
            assert copy.sql(STATE) == [["held"]]
            assert copy.cli("archive", "resume", "--yes", "--detach").returncode == 0
            copy.sql("RESUME SOURCE m")
            shows(copy, "SELECT state, errors FROM sys.sources", [["running", 1]])
            copy.sql("DROP SOURCE m")
        assert logins().count(original) == 1
        server.sql("RESUME SOURCE m")
        shows(server, COUNT, [[20, 20]])

        server.kill()
        broker.publish_numbers("n/a", range(20, 30))
        with Server(data=taking_over, env=connection(broker.url)) as copy:
            assert copy.cli("archive", "resume", "--yes").returncode == 0
            shows(copy, STATE, [["stopped"]])
            assert "after the restored moment" in warnings(copy, "RESUME SOURCE m")[-1]
            shows(copy, "SELECT count(*) FROM s WHERE n >= 20", [[10]])


@pytest.mark.slow
def test_mqtt_stores_each_message_once_through_kills_a_full_disk_and_a_restart_of_the_broker():
    with contextlib.ExitStack() as stack:
        broker = stack.enter_context(Mosquitto())
        disks = [stack.enter_context(small_disk("256m")) for _ in range(3)]
        cluster = stack.enter_context(Cluster(env=connection(broker.url), disks=disks))
        cluster.start()
        cluster.leader().sql(NUMBERS)
        cluster.leader().sql("CREATE STREAM t (event_id TEXT)")
        cluster.leader().sql(SOURCE)
        published, has_ended, publishing = [], threading.Event(), threading.Lock()

        def publish():
            for first in itertools.count(0, 200):
                with publishing:
                    broker.publish_numbers(f"n/{first % 7}", range(first, first + 200))
                    published.extend(range(first, first + 200))
                if has_ended.wait(0.02):
                    return

        def more_is_published():
            enough = len(published) + 1000
            wait_for(lambda: len(published) >= enough, "more messages")

        def source_goes_on():
            enough = len(published) + 400
            becomes(lambda: cluster.leader().sql(COUNT)[0][0] >= enough, True, "more events")
        publisher = threading.Thread(target=publish)
        publisher.start()
        stack.callback(publisher.join)
        stack.callback(has_ended.set)

        for _ in range(5):
            source_goes_on()
            for worker in workers_of(cluster.leader().process.pid):
                os.kill(worker, signal.SIGKILL)
        for _ in range(2):
            source_goes_on()
            cluster.leader().kill()
            source_goes_on()
            cluster.start()
        leader, *followers = cluster.roles()
        with leader.suspended():
            wait_for(lambda: any(workers_of(node.process.pid) for node in followers), "another run")
            more_is_published()
        source_goes_on()
        ballasts = [fill(disk) for disk in disks]
        wait_until_full(cluster.leader())
        more_is_published()
        for ballast in ballasts:
            os.unlink(ballast)
        source_goes_on()
        cluster.leader().sql("PAUSE SOURCE m")
        more_is_published()
        cluster.leader().sql("RESUME SOURCE m")
        source_goes_on()
        with publishing:
            broker.stop()
            broker.start()
        source_goes_on()
        has_ended.set()
        publisher.join()
        want = [[len(published), len(published), sum(published)]]
        becomes(lambda: cluster.same_rows("SELECT count(*), count(DISTINCT n), sum(n) FROM s"), want, "all messages")
        assert cluster.same_rows("SELECT count(*) FROM sys.source_errors") == [[0]]
