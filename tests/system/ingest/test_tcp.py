"""The TCP door with real senders: sockets, logger, rsyslog and nginx."""
import json
import os
import re
import socket
import ssl
import subprocess
import tempfile
import threading

import pytest

from support.harness import Server, counters, wait_for
from support.neighbours import HOST, certificate, curl, free_port, nginx, program, running
from support.tcp import connect, events, listeners, port_of, wait_for_lines
from support.three_nodes import Cluster
from support.tls import TlsServer


def messages(server, count):
    wait_for_lines(server, count, "syslog")
    return [json.loads(row[0]) for row in server.sql("SELECT CAST(_value AS TEXT) FROM syslog")]


def test_tcp_a_client_that_resends_after_its_last_acknowledgement_loses_nothing_in_kill_9():
    """rule: an acknowledged event is fsynced: lines that were counted in `received` are there after kill -9"""
    total, done = 60_000, 0
    with Server(env=listeners("lines")) as server:
        server.sql("CREATE STREAM lines (event_id TEXT, n INTEGER, DEDUP KEY (event_id) WITHIN 1h) PARTITIONS 1")
        for kills_left in (2, 1, 0):
            with connect(server) as connection, connection.makefile() as answers:
                def send(first=done):
                    try:
                        connection.sendall(events(first, total))
                        connection.shutdown(socket.SHUT_WR)
                    except OSError:
                        pass

                sender = threading.Thread(target=send)
                sender.start()
                done += json.loads(answers.readline() if kills_left else answers.readlines()[-1])["received"]
                if kills_left:
                    server.kill()
                    server.start()
                sender.join()
            assert server.sql(f"SELECT count(*) FROM lines WHERE n < {done}") == [[done]]
        assert server.sql("SELECT count(*), sum(n = _offset) FROM lines") == [[total, total]]


def test_tcp_lines_to_a_follower_survive_the_death_of_the_leader_over_encrypted_links():
    with tempfile.NamedTemporaryFile("w") as secret:
        print("s" * 32, file=secret, flush=True)
        with Cluster(env={**listeners("lines"), "WEIR_CLUSTER_SECRET_FILE": secret.name}) as cluster:
            cluster.start()
            leader, follower, _ = cluster.roles()
            port = int(re.search(r":(\d+) \(TCP\)", follower.output()).group(1))
            total, done = 30_000, 0
            while done < total:
                first = done
                with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
                    connection.sendall(events(first, total))
                    connection.shutdown(socket.SHUT_WR)
                    for answer in map(json.loads, connection.makefile()):
                        assert answer.get("error") in (None, "outcome_unknown"), answer
                        done = first + answer["received"]
                        if leader.is_running():
                            leader.kill()
            assert counters(follower, "lines")["stored"] == total


def test_tcp_bad_lines_are_dead_letters_and_count_as_received():
    with Server(env=listeners("lines")) as server, connect(server) as connection:
        connection.sendall(b'{"n":1}\r\n\nnot JSON\n{"pad":"' + b"x" * 11_000_000 + b'"}\n{"n":2}')
        connection.shutdown(socket.SHUT_WR)
        assert json.loads(connection.makefile().readlines()[-1]) == {"received": 5}
        assert counters(server, "lines")["stored"] == 2
        assert server.sql("SELECT reason FROM lines_dead_letters ORDER BY 1") == [["malformed_json"], ["too_large"]]


@pytest.mark.costly
def test_tcp_a_client_that_never_reads_is_served_and_so_are_others():
    with Server(env=listeners("lines")) as server, socket.socket() as deaf:
        # The smallest buffer holds less than its window, and Linux 6.18 then stops sending from that socket too.
        deaf.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
        deaf.connect(("127.0.0.1", port_of(server, "lines")))
        for i in range(200):  # more acknowledgements than its socket holds
            deaf.sendall(events(i, i + 1))
            wait_for_lines(server, i + 1, "lines")
        with connect(server) as other:
            other.sendall(events(200, 201))
            assert other.recv(100) == b'{"received":1}\n'


def test_tcp_a_stream_that_cannot_take_events_is_reported_or_waited_for():
    with Server(env={**listeners("lines", "syslog"), "WEIR_STREAMS_UNDECLARED": "deny"}) as server:
        with connect(server) as connection:
            connection.sendall(events(0, 1))
            answer = json.loads(connection.makefile().read())
            assert (answer["received"], answer["error"]) == (0, "not_found")
        with connect(server, "syslog") as connection:
            connection.sendall(b"<14>early\n")
        wait_for(lambda: server.metric(f'weir_tcp_retries_total{{listener="127.0.0.1:{port_of(server, "syslog")}"}}'),
                 "a retry")
        server.sql("CREATE STREAM syslog (message TEXT)")
        assert messages(server, 1)[0]["message"] == "early"


def test_tcp_logger_in_each_format_and_transport():
    ways = [[rfc, *how] for rfc in ("--rfc5424", "--rfc3164") for how in (["-d"], ["-T"], ["-T", "--octet-count"])]
    with Server(env=listeners("syslog")) as server:
        command = [program("logger", "bsdutils"), "-n", "127.0.0.1", "-P", str(port_of(server, "syslog")),
                   "-t", "shop", "-p", "local3.err", "--id=77", "--sd-id", "order@1", "--sd-param", 'id="A7"']
        for way in ways:
            subprocess.run([*command, *way, "--", 'für "' + " ".join(way)], check=True)
        got = messages(server, len(ways))
        assert sorted(m["message"] for m in got) == sorted('für "' + " ".join(way) for way in ways)
        for m in got:
            fields = [m[name] for name in ("source", "facility", "severity", "app", "procid")]
            assert fields == ["127.0.0.1", "local3", "err", "shop", "77"] and m["host"], m
            assert "local_time" in m if "3164" in m["message"] else m["structured_data"]["order@1"] == {"id": "A7"}


def test_tcp_nginx_sends_its_access_log():
    port = free_port()
    with tempfile.TemporaryDirectory() as folder, Server(env=listeners("syslog")) as server:
        log = f"access_log syslog:server=127.0.0.1:{port_of(server, 'syslog')},tag=shop json;"
        with nginx(folder, """log_format json escape=json '{"path":"$uri","status":$status}';"""
                           f"server {{ listen 127.0.0.1:{port}; {log} return 204; }}", port):
            assert curl(f"http://{HOST}:{port}/cart")[0] == 204
            wait_for_lines(server, 1, "syslog")
        rows = server.sql("SELECT payload ->> 'app', payload ->> 'message' ->> 'path' FROM syslog")
        assert rows == [["shop", "/cart"]]


def test_tcp_rsyslog_forwards_over_tcp_and_tls():
    rsyslogd, port = program("rsyslogd", "rsyslog"), free_port()
    with Server(env=listeners("syslog")) as plain, TlsServer(env=listeners("syslog", tls=True)) as secure:
        config = os.path.join(plain.data, "rsyslog.conf")
        with open(config, "w") as f:
            f.write(f'''global(workDirectory="{plain.data}" DefaultNetstreamDriverCAFile="{secure.cert}")
                module(load="imtcp")
                input(type="imtcp" address="127.0.0.1" port="{port}" ruleset="forward")
                ruleset(name="forward") {{
                  action(type="omfwd" target="127.0.0.1" port="{port_of(plain, "syslog")}" protocol="tcp")
                  action(type="omfwd" target="127.0.0.1" port="{port_of(secure, "syslog")}" protocol="tcp"
                         template="RSYSLOG_SyslogProtocol23Format" TCP_Framing="octet-counted"
                         StreamDriver="ossl" StreamDriverMode="1" StreamDriverAuthMode="x509/name"
                         StreamDriverPermittedPeers="{HOST}")
                }}\n''')
        with running([rsyslogd, "-n", "-f", config, "-i", "NONE"], port):
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(b"".join(b"<38>1 2024-03-01T05:14:15Z web1 sshd 7 - - login %d\n" % i
                                            for i in range(1000)))
            for server in (plain, secure):
                got = sorted((m["host"], m["app"], m["procid"], m["message"]) for m in messages(server, 1000))
                assert got == sorted(("web1", "sshd", "7", f"login {i}") for i in range(1000))
        assert secure.sql("SELECT DISTINCT event_time FROM syslog") == [["2024-03-01T05:14:15.000Z"]]


def test_tcp_lines_over_tls_get_the_reloaded_certificate():
    with TlsServer(env=listeners("lines", tls=True)) as server:
        with connect(server) as plain:
            plain.sendall(events(0, 1))
            assert b"received" not in plain.makefile("rb").read()
        certificate(server.data)
        assert server.request("POST", "/v1/config/reload")[0] == 200
        server.trust = ssl.create_default_context(cafile=server.cert)
        with server.socket(port_of(server, "lines")) as connection:
            connection.sendall(events(0, 20_000))
            assert any(json.loads(line) == {"received": 20_000} for line in connection.makefile())
