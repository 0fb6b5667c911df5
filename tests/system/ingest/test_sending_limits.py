"""The manual's limits on sending, each just below it and far beyond it."""
import concurrent.futures
import contextlib
import gzip
import json
import pathlib
import resource
import select
import socket
import time
from collections.abc import Iterator
from typing import Any

import pytest

from support.caps import capped
from support.file_formats import parquet_of_zeros, workbook
from support.foreign import START_NS, field, loki_stream, series, snappy
from support.harness import PATIENCE, Server, Skip, noise, wait_for
from support.hooks import KEYS, beacon, deliver, hook_table, public_key, rows, signed
from support.hurry import seconds_until
from support.services import Service

MIB = 1 << 20
SNAPPY = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}


def event_of(size: int) -> bytes:
    return b'{"x":"%s"}' % (b"a" * (size - 8))


def post_and_wait(server: Server, body: bytes | str, headers: dict[str, str] | None = None) -> int:
    """Sends to the stream s. Applying a large body can take longer than the second that a query waits by itself."""
    status, answer = server.post("s", body, headers=headers)
    server.sql("SELECT 1", min_index=answer["applied_index"])
    return int(status)


def answer_to(server: Server, request: bytes) -> str:
    """The server may answer, and close the connection, before it has the whole request."""
    with socket.create_connection(("127.0.0.1", server.port), PATIENCE) as link:
        with contextlib.suppress(ConnectionError):
            link.sendall(request)
        return link.recv(10_000).decode()


# limit: Sending: an event
# limit: Sending: nesting in an event
@pytest.mark.costly
def test_limits_of_an_event() -> None:
    def nested(levels: int) -> str:
        return '{"x":"deep","a":' + "[" * (levels - 1) + "]" * (levels - 1) + "}"
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (x TEXT)")
        for event in event_of(10_000_000), event_of(60_000_000), nested(64), nested(1_000_000):
            post_and_wait(server, event)
        assert server.sql("SELECT length(x) FROM s ORDER BY _offset") == [[9_999_992], [4]]
        large, deep = server.sql("SELECT reason, message FROM s_dead_letters ORDER BY id")
        assert large[0] == "too_large" and "the limit is 10000000" in large[1]
        assert deep[0] == "too_deep" and "64 levels" in deep[1]


# limit: Sending: a request, after decompression
@pytest.mark.costly
def test_limit_of_a_request_however_it_is_sent() -> None:
    line, zipped = event_of(MIB - 1) + b"\n", {"Content-Encoding": "gzip"}
    head = b"POST /v1/streams/s/events HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n"
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (x TEXT)")
        assert post_and_wait(server, line * 64) == post_and_wait(server, gzip.compress(line) * 64, zipped) == 200
        status, answer = server.post("s", gzip.compress(line) * 6400, headers=zipped)
        assert status == 413 and "64 MiB" in answer["detail"], answer
        for rest in (b"Content-Length: %d\r\n\r\n" % (6400 * MIB),
                     b"Transfer-Encoding: chunked\r\n\r\n" + b"%x\r\n%s\r\n" % (MIB, line) * 200):
            said = answer_to(server, head + rest)
            assert " 413 " in said and f"{64 * MIB} bytes" in said, said
        assert server.sql("SELECT count(*), min(length(x)) FROM s") == [[128, MIB - 9]]


# limit: Sending: events in a request
# limit: Sending: rejected events in a request
@pytest.mark.costly
@pytest.mark.parametrize(("line", "below", "relation", "named"), [
    ("{}\n", 500_000, "s", "500000 events"), ("{\n", 100_000, "s_dead_letters", "100000 rejected events")],
    ids=["accepted", "rejected"])
def test_limits_of_the_events_in_a_request(line: str, below: int, relation: str, named: str) -> None:
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (x TEXT)")
        post_and_wait(server, line * below)
        status, answer = server.post("s", line * 20_000_000)
        assert status == 413 and named in answer["detail"], answer
        assert server.sql(f"SELECT count(*) FROM {relation}") == [[below]]


# limit: Sending: events with an id in one request
def test_limit_of_the_ids_in_a_request() -> None:
    def ids(count: int) -> str:
        return "".join(f'{{"id":{n}}}\n' for n in range(count))
    with Server(env={"WEIR_LIMITS_DEDUP_MEMORY": "4MiB"}) as server, capped(server):
        server.sql("CREATE STREAM s (id INTEGER, DEDUP KEY (id) WITHIN 1h)")
        assert server.post("s", ids(4 * MIB // 256))[1]["accepted"] == 16_384
        status, answer = server.post("s", ids(200_000))
        assert status == 413 and "16384" in answer["detail"] and "dedup_memory" in answer["detail"], answer
        assert server.sql("SELECT count(*) FROM s") == [[16_384]]


# limit: Sending: the headers of a request
def test_limit_of_the_headers() -> None:
    def request(size: int) -> bytes:
        return b"GET /livez HTTP/1.1\r\nHost: localhost\r\nX: ".ljust(size - 4, b"x") + b"\r\n\r\n"
    with Server() as server, capped(server):
        assert " 200 " in answer_to(server, request(64 << 10))
        said = answer_to(server, request(MIB))
        assert " 431 " in said and "64 KiB" in said, said


# limit: Sending: streams in one Elasticsearch
@pytest.mark.costly
def test_limit_of_the_streams_in_a_bulk_request() -> None:
    def bulk(name: str, count: int) -> Any:
        body = "".join(f'{{"index":{{"_index":"{name}{n}"}}}}\n{{}}\n' for n in range(count))
        return server.request("POST", "/es/_bulk", body, {"Content-Type": "application/x-ndjson"})
    with Server() as server, capped(server):
        assert [item["index"]["status"] for item in json.loads(bulk("a", 100)[2])["items"]] == [201] * 100
        status, _, answer = bulk("b", 100_000)
        assert status == 413 and b"100 streams" in answer, answer
        assert server.sql("SELECT count(*), sum(stored) FROM sys.counters") == [[100, 100]]


# limit: Sending: Protobuf from Prometheus
# limit: Sending: labels of
@pytest.mark.costly
@pytest.mark.parametrize("path", ["/api/v1/write", "/loki/api/v1/push"], ids=["prometheus", "loki"])
def test_limits_of_prometheus_and_loki(path: str) -> None:
    def push(labels: int, unknown_bytes: int = 0) -> Any:
        pairs = {f"l{n}": "x" for n in range(labels - 1)}
        one = (loki_stream({"app": "a", **pairs}, [(START_NS, "line", {})]) if "loki" in path
               else series("up", pairs, [(START_NS // 10**6, 1)]))
        return server.request("POST", path, snappy(one + field(15, bytes(unknown_bytes))), SNAPPY)
    with Server() as server, capped(server):
        assert push(1000)[0] == push(1, 32 * MIB - 100)[0] == 204
        assert push(100_000)[0] == 400
        status, _, answer = push(1, 200 * MIB)
        assert status == 413 and b"32 MiB" in answer, answer
        [[stream, stored]] = server.sql("SELECT stream, stored FROM sys.counters")
        [[message]] = server.sql(f"SELECT message FROM {stream}_dead_letters")
        assert stored == 2 and "1000 labels" in message


# limit: Sending: bodies that are still arriving
# limit: Sending: such bodies from one address
@pytest.mark.slow
@pytest.mark.parametrize(("addresses", "fitting"), [(1, 6), (60, 16)], ids=["one_address", "all"])
def test_limits_of_the_bodies_that_arrive_for_hooks(addresses: int, fitting: int) -> None:
    """Each body lacks its last byte until the test sends that."""
    body = event_of(MIB - 1000)

    def begin(number: int) -> socket.socket:
        fields = {"Host": "a", "X-Forwarded-For": f"192.0.2.{1 + number % addresses}", "Content-Length": len(body),
                  **signed("github", body)}
        head = "POST /v1/hooks/gh HTTP/1.1\r\n" + "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        link = stack.enter_context(socket.create_connection(("127.0.0.1", server.port), PATIENCE))
        link.sendall(head.encode() + b"\r\n" + body[:-1])
        return link

    def answers(links: list[socket.socket]) -> Iterator[bytes]:
        for link in links:
            link.sendall(body[-1:])
            yield link.recv(10_000)
    env = {"WEIR_HOOKS": "{ gh = " + hook_table("github") + " }", "WEIR_HTTP_PROXIES": "127.0.0.1",
           "WEIR_INSECURE": "true"}
    with Server(env=KEYS | env) as server, capped(server), contextlib.ExitStack() as stack:
        rows(server, "CREATE STREAM events (x TEXT)")
        assert all(b" 200 " in answer for answer in answers([begin(n) for n in range(fitting)]))
        links = [begin(n) for n in range(60)]
        wait_for(lambda: len(select.select(links, [], [], 0)[0]) >= 60 - fitting, "the refusals")
        refused = select.select(links, [], [], 0)[0]
        said = [link.recv(10_000) for link in refused]
        assert any(b" 503 " in answer and b"16 MiB, and 6 MiB from one address" in answer for answer in said)
        assert deliver(server, "gh", b"{}", {"X-Forwarded-For": "192.0.2.1", **signed("github", b"{}")}) == 200


# limit: Sending: connections
@pytest.mark.slow
@pytest.mark.alone
def test_limit_of_connections() -> None:
    """It must open the last tenth before the others have been idle for 5 s."""
    def connect(count: int) -> list[socket.socket]:
        return [stack.enter_context(socket.create_connection(("127.0.0.1", server.port), PATIENCE))
                for _ in range(count)]

    def is_served(link: socket.socket) -> bool:
        with contextlib.suppress(ConnectionError):
            link.sendall(request)
            return b" 200 " in link.recv(1000)
        return False
    request = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files < 16_384:
        raise Skip("the system allows fewer than 16,384 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    with Server() as server, capped(server), contextlib.ExitStack() as stack:
        links = connect(10_800)
        assert is_served(links[-1])
        for link in links:
            link.sendall(request)
        links += connect(1200)
        assert is_served(links[-1]) and not any(map(is_served, connect(100)))
        assert "too_many_connections port=http limit=12000" in pathlib.Path(server.log.name).read_text()
        closed = select.poll()
        for link in links:
            closed.register(link, select.POLLRDHUP)
        wait_for(lambda: len(closed.poll(0)) >= 1200, "room from idle connections", 30)
        assert server.request("GET", "/livez")[0] == 200


# limit: Sending: the rest of a body that was refused early
@pytest.mark.slow
@pytest.mark.hurried
def test_limit_of_the_time_to_discard_a_refused_body() -> None:
    def is_closed() -> bool:
        try:
            link.send(b"x")
        except ConnectionError:
            return True
        return False
    with Server() as server, capped(server), socket.create_connection(("127.0.0.1", server.port), PATIENCE) as link:
        begun = time.monotonic()
        link.sendall(b"POST /v1/streams/s/events HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % 10**9)
        assert b" 413 " in link.recv(10_000)
        assert 300 <= seconds_until(is_closed, "the end of the connection", begun) < 400


# limit: Sending: a sample for
def test_limit_of_the_sample_that_a_client_sends(tmp_path: pathlib.Path) -> None:
    def sample_bytes(lines: int) -> int:
        path = tmp_path / "events.ndjson"
        path.write_bytes((event_of(999) + b"\n") * lines)
        server.cli("produce", "s", str(path), "--declare", "--server", other.url)
        return len([one for one in other.requests if "/proposal" in one.target][-1].body)
    with Server() as server, Service(lambda _: (404, {"code": "not_found"}, {})) as other:
        assert sample_bytes(4000) == 4_000_000
        assert 4_000_000 < sample_bytes(40_000) <= 4 * MIB


# limit: Sending: dead letters that it
@pytest.mark.costly
def test_limit_of_the_bytes_that_one_request_resends() -> None:
    with Server() as server, capped(server):
        for name, count, first in ("few", 40, 40), ("many", 400, 42):  # with the one that exceeds the limit
            server.sql(f"CREATE STREAM {name} (k INTEGER NOT NULL)")
            server.post(name, (event_of(100_000) + b"\n") * count)
            answer = json.loads(server.request("POST", f"/v1/streams/{name}/dead-letters/resend",
                                               '{"set": [{"path": "$.k", "value": 1}]}')[2])
            assert server.sql(f"SELECT sum(k) FROM {name}") == [[first]]
            assert bool(answer.get("next")) == (first < count)


def book_of_texts(count: int, rows_of_each: int) -> bytes:
    """Each text has 100 KB, and the first ones are in the sheet."""
    cell = '<row><c t="s"><v>0</v></c></row>'
    return bytes(workbook('<row><c t="str"><v>x</v></c></row>' + cell * rows_of_each,
                          ["<t>" + "x" * 100_000 + "</t>"] * count))


# limit: Sending: a Parquet file or a workbook in the page
# limit: Sending: one Parquet page
@pytest.mark.slow
def test_limits_of_a_workbook_and_of_a_files_size_in_the_page() -> None:
    small = parquet_of_zeros(1, 1)
    footer = 8 + int.from_bytes(small[-8:-4], "little")

    def padded(size: int) -> bytes:
        return small[:-footer].ljust(size - footer, b"\0") + small[-footer:]
    with Server() as server, capped(server, cpu_seconds=60):
        for below, lines, beyond, named in [
                (padded(64 * MIB), 1, padded(300 * MIB), f"{64 * MIB} bytes"),
                (book_of_texts(1, 670), 671, book_of_texts(1, 67_000), "64 MiB"),
                (book_of_texts(2680, 1), 2, book_of_texts(8000, 1), "256 MiB")]:
            status, _, answer = server.request("POST", "/v1/unpack", below)
            assert (status, answer.count(b"\n") - 1) == (200, lines), answer[:500]
            status, _, answer = server.request("POST", "/v1/unpack", beyond)
            assert status in (400, 413) and named in answer.decode(), answer[:500]


@pytest.mark.costly
@pytest.mark.parametrize(("clause", "room"), [("RETAIN 1d", 16 * MIB), ("MAX 20MB", 2_000_000)], ids=["size", "tenth"])
def test_a_public_key_fills_only_a_part_of_the_dead_letters(clause: str, room: int) -> None:
    size = 60_000
    with Server(env=KEYS) as server, capped(server), concurrent.futures.ThreadPoolExecutor(4) as pool:
        rows(server, f"CREATE STREAM visits (n INTEGER NOT NULL) {clause}")
        key = public_key(server, more="&per_address=1000000&bytes_per_second=1000000000")
        sent = pool.map(lambda seed: beacon(server, key, json.dumps({"x": noise(size, seed)})), range(3 * room // size))
        assert {status for status, _ in sent} == {400}
        [[kept]] = rows(server, "SELECT sum(length(raw)) FROM visits_dead_letters")
        assert 0.9 * room < kept <= room
        assert beacon(server, key, '{"n": 1}')[0] == 200
