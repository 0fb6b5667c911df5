"""What the client of all outgoing HTTP sends, and where it does not go."""
import json
import tempfile
from typing import Any

from support.harness import Server
from support.logins import KEYS, bearer
from support.networks import Http, Listener
from support.sinks import connections, has_written
from support.targets import becomes, settings


class Recorder(Http):
    def __init__(self, *response: Any) -> None:
        self.response, self.seen = response, list[Any]()
        super().__init__()

    def answer(self, request: Any) -> Any:
        self.seen.append((request.path, request.headers))
        return self.response


def test_http_a_redirect_does_not_lead_past_the_allowed_hosts() -> None:
    with Recorder(200, "") as unlisted, Recorder(307, "", {"Location": unlisted.url}) as listed, \
            Server(env=KEYS | {"WEIR_OUTBOUND_ALLOW": listed.address}) as server:
        headers = bearer("ops") | {"Content-Type": "application/json"}
        status, _, body = server.request("PUT", "/v1/connections/hook", json.dumps({"url": listed.url}), headers)
        assert status == 409 and b"307, and redirects are not followed" in body, body
        assert listed.seen and not unlisted.seen


def test_http_a_request_has_the_path_as_written_and_ignores_the_proxy_variables() -> None:
    with Recorder(200, "") as hook, Recorder(200, "") as proxy:
        env = dict.fromkeys(["http_proxy", "all_proxy"], proxy.url) | {"no_proxy": "", "NO_PROXY": ""}
        path = "/a/../b%2f%2F//c?d=%7e&e"
        with Server(env=connections(hook={"url": hook.url + path, "headers": ["X-Empty:"]}) | env) as server:
            server.sql("TEST ALERT TO hook")
        (sent, headers), = hook.seen
        assert sent == path and not proxy.seen
        assert (headers["Host"], headers["X-Empty"]) == (hook.address, "")
        assert headers.get_all("Content-Type") == ["application/json"]
        assert headers["User-Agent"].startswith("Weirhouse/")


def test_http_a_port_of_another_protocol_is_named() -> None:
    def greet(client: Any, *_: Any) -> None:
        client.recv(65536)
        client.sendall(b"-ERR unknown command\r\n")
        client.recv(65536)

    with tempfile.TemporaryDirectory() as folder, Listener(greet) as other, \
            Server(env=settings(folder, hook=other.url)) as server:
        assert b"does not answer in HTTP" in server.cli("connection", "test", "hook").stderr


def test_http_a_header_line_without_a_colon_does_not_repeat_the_request() -> None:
    malformed = 200, "{}", {"X-Note": "a\r\nno colon"}
    with Recorder(*malformed) as hook, Recorder(*malformed) as service, \
            Server(env=settings(None, hook=hook.url, service=service.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("INSERT INTO s VALUES (1)")
        server.sql("CREATE SINK a FROM s INTO hook FROM BEGINNING")
        server.sql("CREATE SINK b FROM s INTO service RETURNING INTO answers FROM BEGINNING")
        has_written(server, "a", 1)
        becomes(lambda: server.sql("SELECT sink, error LIKE '%malformed header line%' FROM sys.sink_dead_letters"),
                [["b", True]], "the dead letter")
        assert (len(hook.seen), len(service.seen)) == (1, 1)
