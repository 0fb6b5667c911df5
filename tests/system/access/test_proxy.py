"""A server behind real nginx, under a host name of its own. The headers are those that browsers send."""
import json
import os
import re
import socket
import ssl
import tempfile

from support.harness import ROOT, Server
from support.neighbours import HOST, certificate, curl, free_port, nginx
from support.tls import read_until


def proxy(folder, server, port, listen="", lines=""):
    return nginx(folder, f"server {{ listen 127.0.0.1:{port} {listen}; "
                         f"location / {{ proxy_pass http://127.0.0.1:{server.port}; {lines} }} }}", port)


def query_from_page(url, origin, *words):
    return curl(url + "/v1/sql", "-d", "SELECT 42", "-H", f"Origin: {origin}", *words)


def test_proxy_one_line_is_enough_over_https():
    port = free_port()
    url = f"https://{HOST}:{port}"
    with tempfile.TemporaryDirectory() as folder, Server(extra=["--insecure"]) as server:
        cert, key = certificate(folder)
        with proxy(folder, server, port, f"ssl; ssl_certificate {cert}; ssl_certificate_key {key}"):
            status, body = curl(url + "/", "--cacert", cert, "-H", "Accept: text/html")
            assert status == 200 and "<script" in body
            status, body = query_from_page(url, url, "--cacert", cert, "-H", "Sec-Fetch-Site: same-origin")
            assert (status, json.loads(body)["rows"]) == (200, [[42]])
            for site in ("same-site", "cross-site"):
                words = ["--cacert", cert, "-H", f"Sec-Fetch-Site: {site}"]
                assert query_from_page(url, "https://a.example.com", *words)[0] == 403


def test_proxy_over_plain_http_the_refusal_names_the_two_lines_that_help():
    port = free_port()
    url = f"http://{HOST}:{port}"
    with tempfile.TemporaryDirectory() as folder:
        with Server(extra=["--insecure"]) as server, proxy(folder, server, port):
            status, body = query_from_page(url, url)
        assert status == 403
        line, entry = re.findall(r"`([^`]+)`", json.loads(body)["detail"])
        config = os.path.join(folder, "weir.toml")
        with open(config, "w") as f:
            f.write(entry.replace("] ", "]\n", 1))
        with Server(extra=["--config", config, "--insecure"]) as server, proxy(folder, server, port, lines=line):
            assert query_from_page(url, url)[0] == 200
            assert query_from_page(url, "http://a.example.com")[0] == 403


def test_proxy_the_configuration_in_the_manual_carries_large_bodies_tails_and_websockets():
    port = free_port()
    with open(os.path.join(ROOT, "web-ui", "manual", "tls.md")) as f:
        text = re.findall(r"```nginx\n(.*?)```", f.read(), re.S)[-1]
    with tempfile.TemporaryDirectory() as folder, Server(env={"WEIR_HTTP_HOSTS": HOST}, extra=["--insecure"]) as server:
        cert, _ = certificate(folder)
        text = text.replace("listen 443", f"listen 127.0.0.1:{port}").replace(":8080", f":{server.port}")

        def send(target, fields, body=""):
            raw = socket.create_connection(("127.0.0.1", port), timeout=60)
            connection = ssl.create_default_context(cafile=cert).wrap_socket(raw, server_hostname=HOST)
            connection.sendall(f"{target} HTTP/1.1\r\nHost: {HOST}:{port}\r\nOrigin: https://{HOST}:{port}\r\n"
                               f"{fields}\r\n{body}".encode())
            return connection

        with nginx(folder, text.replace("/etc/nginx", folder), port):
            event = json.dumps({"event_id": "large", "pad": "x" * 2_000_000})
            with send("POST /v1/streams/t/events", f"Content-Length: {len(event)}\r\n", event) as connection:
                read_until(connection, b'"accepted":1')
            with send("GET /v1/streams/t/tail", "") as tail:
                read_until(tail, b"event: live")
                server.post("t", '{"event_id":"next"}')
                read_until(tail, b'"next"')
            with send("GET /v1/ws", "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                                    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n") as ws:
                assert read_until(ws, b"\r\n\r\n").startswith(b"HTTP/1.1 101")


def test_proxy_a_server_without_keys_obeys_no_forwarded_request():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        for name in "X-Forwarded-For", "X-Forwarded-Proto", "Forwarded", "X-Real-IP", "Via":
            status, _, body = server.request("POST", "/v1/sql", "DROP STREAM s", {name: "192.0.2.1"})
            assert status == 403 and b"came through a proxy" in body, (name, body)
        forwarded = {"X-Forwarded-For": "192.0.2.1"}
        assert server.post("s", '{"n": 1}', headers=forwarded)[0] == 503
        assert server.request("POST", "/v1/logs", "{}", forwarded | {"Content-Type": "application/json"})[0] == 503
        assert server.sql("SELECT count(*) FROM s") == [[0]]
        assert server.request("GET", "/readyz", None, forwarded)[0] == 200
        port = free_port()
        with tempfile.TemporaryDirectory() as folder, proxy(folder, server, port, lines="proxy_http_version 1.0;"):
            assert curl(f"http://127.0.0.1:{port}/v1/sql", "-d", "DROP STREAM s")[0] == 403
        with tempfile.TemporaryDirectory() as folder, \
                proxy(folder, server, port, lines="proxy_set_header X-Forwarded-For $remote_addr;"):
            made = server.cli("key", "add", "ops", "--role", "admin", "--token-file", server.data + "/d/weir.token",
                              "--server", f"http://127.0.0.1:{port}")
        assert made.returncode == 0, made
        key = {"Authorization": "Bearer " + made.stdout.decode().strip()}
        assert server.post("s", '{"n": 1}', headers=forwarded | key)[0] == 200
    with Server(extra=["--insecure"]) as server:
        assert server.post("s", '{"n": 1}', headers=forwarded)[0] == 200
