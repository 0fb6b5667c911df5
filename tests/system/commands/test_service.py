"""What a service manager hears of a server: the protocol of sd_notify(3)."""
import os
import signal
import socket
import tempfile

from support.harness import Server, wait_for
from support.tls import TlsServer


def heard(manager, wanted):
    """Messages up to the first one that has the line `wanted`."""
    messages = []
    while not messages or wanted not in messages[-1].split("\n"):
        messages.append(manager.recv(4096).decode())
    return messages


def test_a_service_manager_hears_when_the_server_is_ready_alive_and_stopping():
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.settimeout(30)
        manager.bind(f"{folder}/notify")
        with Server(env={"NOTIFY_SOCKET": f"{folder}/notify", "WATCHDOG_USEC": "400000"}) as server:
            statuses = [message for message in heard(manager, "READY=1") if message != "WATCHDOG=1"]
            assert statuses[0].startswith("STATUS=recovering")
            assert server.request("GET", "/readyz")[0] == 200
            heard(manager, "WATCHDOG=1")
            heard(manager, "WATCHDOG=1")
            os.kill(server.pid(), signal.SIGTERM)
            heard(manager, "STOPPING=1")


def test_the_watchdog_is_neither_a_failed_handshake_nor_a_request():
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.settimeout(30)
        manager.bind(f"{folder}/notify")
        with TlsServer(env={"NOTIFY_SOCKET": f"{folder}/notify", "WATCHDOG_USEC": "400000"}) as server:
            heard(manager, "WATCHDOG=1")
            heard(manager, "WATCHDOG=1")
            assert server.metric('weir_http_refused_total{reason="tls"}') == 0
            assert server.metric('weir_http_request_duration_seconds_count{route="livez"}') == 0


def test_a_stop_delay_keeps_the_port_open_until_it_is_over_or_a_second_signal_comes():
    with Server(env={"WEIR_NODE_STOP_DELAY": "1m"}) as server:
        os.kill(server.pid(), signal.SIGTERM)
        wait_for(lambda: "node.stop_delay" in open(server.log.name).read(), "the server has the signal")
        assert server.post("t", '{"event_id":"1"}')[0] == 200 and server.sql("SELECT count(*) FROM t") == [[1]]
        os.kill(server.pid(), signal.SIGTERM)
        assert server.process.wait(30) == 0
    with Server(env={"WEIR_NODE_STOP_DELAY": "100ms"}) as server:
        os.kill(server.pid(), signal.SIGTERM)
        assert server.process.wait(30) == 0 and "node.stop_delay" in open(server.log.name).read()
