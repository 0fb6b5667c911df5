"""HTTPS with real clients, and new certificates while the server runs."""
import json
import os
import re
import shutil
import socket
import ssl
import subprocess

from support.harness import wait_for
from support.neighbours import HOST, certificate, curl, program
from support.tls import TlsServer, read_until


def post_of(body, fields=""):
    return (f"POST /v1/streams/t/events HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n{fields}"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def test_tls_bodies_and_results_of_any_size_pass_unchanged():
    with TlsServer() as server:
        url = f"https://{HOST}:{server.port}"
        for words in (["--tlsv1.3"], ["--tls-max", "1.2"], ["--http1.0"]):
            event = json.dumps({"event_id": words[0]})
            status, body = curl(url + "/v1/streams/small/events", "--cacert", server.cert, "-d", event, *words)
            assert (status, json.loads(body)["accepted"]) == (200, 1)
        lines = [json.dumps({"event_id": str(i), "pad": f"{i:04}" * 1500}) for i in range(1000)]
        assert server.post("t", "\n".join(lines))[1]["accepted"] == 1000
        assert sorted(row[0] for row in server.sql("SELECT CAST(_value AS TEXT) FROM t")) == sorted(lines)
        chunks = iter([b'{"event_id":', b'"chunked"}'])
        assert server.post("t", chunks)[1]["accepted"] == 1


def test_tls_requests_that_are_already_decrypted_are_served_while_the_socket_is_silent():
    with TlsServer() as server, socket.create_connection(("127.0.0.1", server.port), timeout=60) as raw:
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        session = server.trust.wrap_bio(incoming, outgoing, server_hostname=HOST)

        def pumped(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    raw.sendall(outgoing.read())
                    more = raw.recv(1 << 16)
                    assert more, "the server closed the connection without ending the TLS session"
                    incoming.write(more)

        pumped(session.do_handshake)
        # One send has the end of the handshake, and more requests than the server keeps while it is busy.
        for i in range(100):
            event = json.dumps({"event_id": str(i), "pad": "x" * 1000})
            session.write(post_of(event, "Connection: close\r\n" if i == 99 else ""))
        answers = b"".join(iter(lambda: pumped(lambda: session.read(1 << 16)), b""))
        assert answers.count(b'"accepted":1,') == 100


def test_tls_carries_tails_and_websockets():
    with TlsServer() as server, server.socket() as tail, server.socket() as ws:
        server.post("t", '{"event_id":"first"}')
        tail.sendall(b"GET /v1/streams/t/tail HTTP/1.1\r\nHost: localhost\r\n\r\n")
        read_until(tail, b"event: live")
        message = b'{"op":"sub","id":1,"topic":"streams/t","credit":1000}'
        ws.sendall(b"GET /v1/ws HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                   b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n"
                   + bytes([0x81, 0x80 | len(message), 0, 0, 0, 0]) + message)
        read_until(ws, b'"subscribed"')
        # More than the sockets hold, so the server has to wait for each reader.
        events = [json.dumps({"event_id": f"e{i}", "pad": "x" * 20_000}) for i in range(400)]
        server.post("t", "\n".join(events))
        server.post("t", '{"event_id":"last"}')
        for reader in (tail, ws):
            assert read_until(reader, b'"last"').count(b'"pad"') == 400


def test_tls_refuses_plain_http_and_old_protocols_and_says_why():
    with TlsServer() as server:
        status, body = curl(f"http://127.0.0.1:{server.port}/livez")
        assert (status, json.loads(body)["code"]) == (400, "https_required")

        def s_client(*words):
            command = [program("openssl", "openssl"), "s_client", "-connect", f"127.0.0.1:{server.port}", "-CAfile",
                       server.cert, "-verify_return_error", "-quiet", *words]
            done = subprocess.run(command, input="GET /livez HTTP/1.0\r\n\r\n", capture_output=True, text=True,
                                  timeout=60)
            return done.returncode, done.stdout + done.stderr

        code, said = s_client()
        assert code == 0 and "200 OK" in said, said
        assert "alert protocol version" in s_client("-tls1_1", "-cipher", "ALL:@SECLEVEL=0")[1]
        assert "alert handshake failure" in s_client("-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-SHA")[1]
        assert server.metric('weir_http_refused_total{reason="tls"}') == 3


def test_tls_a_reload_takes_a_good_certificate_and_keeps_the_old_one_otherwise():
    with TlsServer() as server, server.socket() as before:
        cert, key = certificate(server.data, "new")
        shutil.copy(cert, server.cert)
        status, _, body = server.request("POST", "/v1/config/reload")
        assert status == 400 and b"is not the key of the first certificate" in body, body
        assert server.request("GET", "/livez")[0] == 200
        os.replace(key, server.key)
        status, _, body = server.request("POST", "/v1/config/reload")
        assert (status, json.loads(body)["changed"]) == (200, ["tls.cert_file"])
        server.trust = ssl.create_default_context(cafile=cert)

        def is_served():
            try:
                return server.request("GET", "/livez")[0] == 200
            except ssl.SSLCertVerificationError:
                return False

        wait_for(is_served, "the new certificate")
        with server.socket() as after:
            expiry = ssl.cert_time_to_seconds(after.getpeercert()["notAfter"])
        assert server.metric("weir_tls_certificate_expiry_timestamp_seconds") == expiry
        before.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
        read_until(before, b"ok\n")


def test_tls_a_renewed_certificate_is_noticed_without_a_reload():
    listener = '[{ address = "127.0.0.1:0", stream = "s", tls = true }]'
    with TlsServer(env={"WEIR_TCP_LISTENERS": listener}) as server:
        cert, key = certificate(server.data, "new")
        shutil.copy(cert, server.cert)
        shutil.copy(key, server.key)
        server.trust = ssl.create_default_context(cafile=cert)

        def is_served(port):
            try:
                server.socket(port).close()
            except ssl.SSLCertVerificationError:
                return False
            return True

        with open(server.log.name) as log:
            lines_port = int(re.search(r":(\d+) \(TLS\)", log.read()).group(1))
        wait_for(lambda: is_served(server.port) and is_served(lines_port), "the new certificate")
