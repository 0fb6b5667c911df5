"""The limits on running queries and on tails, at their defaults, each just below it and far beyond it."""
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import resource
import select
import socket
import urllib.parse
from typing import Any

import pytest

from support import harness, serving
from support.caps import capped
from support.customers import token_of, wait_until_live
from support.disks import small_disk
from support.harness import PATIENCE, QUERY_MS, Server, Skip, wait_for, wait_live
from support.listeners import Tail, WebSocket
from support.sharded import Sharded
from support.targets import becomes

KIB, MIB = 1 << 10, 1 << 20
WITHOUT_FILES = {"WEIR_LIMITS_QUERY_SPILL": "off"}  # a query then runs until its client has read the result


def lines(count: int, size: int, more: str = "") -> str:
    query = f"SELECT repeat('x', {size - 1}) AS t FROM generate_series(1, {count})"
    return "/v1/sql?" + urllib.parse.urlencode({"query": query, "format": "csv"}) + more


def begin(server: Server, path: str, key: str = "") -> Any:
    connection = http.client.HTTPConnection("127.0.0.1", server.port)
    connection.sock = socket.socket()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * KIB)
    connection.sock.settimeout(PATIENCE)
    connection.sock.connect(("127.0.0.1", server.port))
    connection.request("GET", path, headers=serving.bearer(key) if key else {})
    return connection


# limit: Queries: queries at a time
# limit: Queries: queries of one caller
@pytest.mark.costly
@pytest.mark.parametrize(("callers", "most"), [("a" * 20, 2), ("abcdefghijklmnopqrst", 5)], ids=["one", "all"])
def test_queries_beyond_those_that_may_run_wait(callers: str, most: int) -> None:
    def running() -> list[socket.socket]:
        return select.select(unread, [], [], 0)[0]
    keys = ",".join(f"{name}:admin:{hashlib.sha256(name.encode()).hexdigest()}" for name in set(callers))
    with Server(env=WITHOUT_FILES | {"WEIR_AUTH_KEYS": keys}) as server, capped(server):
        unread = [begin(server, lines(50_000, 2000, "&timeout_ms=600000"), key).sock for key in callers]
        while unread:
            becomes(lambda: len(running()), min(most, len(unread)), "the running queries")
            ended = running()[0]
            unread.remove(ended)
            ended.close()


# limit: Queries: more time after the first
@pytest.mark.slow
@pytest.mark.hurried
def test_a_long_result_has_a_minute() -> None:
    ended = "SELECT elapsed_ms, error FROM sys.query_log WHERE state = 'timed_out' AND sql LIKE 'SELECT repeat%'"
    with Server(env=WITHOUT_FILES) as server, capped(server):
        response = begin(server, lines(10 ** 9, 100)).getresponse()
        assert len(response.read(2 * MIB)) == 2 * MIB
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            for _ in range(90):
                harness.ON_LONG_WAIT()
                response.read(MIB)
            response.read()
        wait_for(lambda: server.sql(ended), "the end of the query")
        [[elapsed_ms, error]] = server.sql(ended)
        assert elapsed_ms > 59_000 and "time limit" in error, (elapsed_ms, error)


# limit: Queries: time to read such a file
@pytest.mark.slow
@pytest.mark.hurried
def test_a_result_that_waits_in_a_file_must_be_read_at_16_kib_a_second() -> None:
    def read_at(bytes_a_second: int) -> int:
        response, size = begin(server, lines(20_000, 2000, "&timeout_ms=600000")).getresponse(), 0
        wait_for(lambda: server.metric("weir_query_spill_bytes") > 0, "the file")
        becomes(lambda: server.sql("SELECT count(*) FROM sys.query_log WHERE state = 'running' AND rows > 0"), [[0]],
                "the end of the query")
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            while part := response.read(bytes_a_second):
                size += len(part)
                harness.ON_LONG_WAIT()
        return size
    with Server() as server, capped(server):
        assert read_at(20 * KIB) == 40_000_002
        assert read_at(4 * KIB) < 20_000_000


SORT = ("SELECT sum(n = value) FROM (SELECT value, row_number() OVER (ORDER BY printf('%01000d', value)) AS n "
        "FROM generate_series(1, #))")
GROUPS = "SELECT count(*) FROM (SELECT count(*) FROM s WHERE id <= # GROUP BY printf('%04000d', id))"
JOIN = ("SELECT count(*) FROM (SELECT printf('%04000d', id) AS t FROM s WHERE id <= #) a "
        "JOIN (SELECT printf('%04000d', id) AS t FROM s WHERE id <= #) b ON a.t = b.t")
MEDIAN = "SELECT 2 * median(value) - 1 FROM generate_series(#, 1, -1)"


@pytest.mark.slow
@pytest.mark.parametrize(("query", "below", "beyond"), [
    # limit: Queries: sorts and temporary tables
    pytest.param(SORT, 25_000, 700_000, id="sort"),
    # limit: Queries: groups of a query
    pytest.param(GROUPS, 15_000, 80_000, id="groups"),
    # limit: Queries: hash tables of joins
    pytest.param(JOIN, 7000, 80_000, id="join"),
    # limit: Queries: numbers of one percentile
    pytest.param(MEDIAN, 262_144, 10_000_000, id="percentile")])
def test_a_query_spills_only_beyond_its_share_of_the_memory(query: str, below: int, beyond: int) -> None:
    """Each query returns its size."""
    with Server() as server, capped(server, cpu_seconds=120):
        server.sql("CREATE STREAM s (id INTEGER) PARTITIONS 1")
        assert server.post("s", "".join(f'{{"id":{n}}}\n' for n in range(1, 80_001)))[0] == 200
        for size in below, beyond:
            assert server.sql(query.replace("#", str(size)), timeout_ms=2 * QUERY_MS) == [[size]]
            assert (server.metric("weir_query_spilled_bytes_total") > 0) == (size == beyond)


# limit: Queries: what all running queries spill
@pytest.mark.slow
def test_queries_that_spill_leave_a_gib_of_the_disk_free() -> None:
    with small_disk("1500m") as disk, Server(data=disk) as server, capped(server):
        assert server.sql(SORT.replace("#", "100000")) == [[100_000]]
        assert server.metric("weir_query_spilled_bytes_total") > 0
        status, _, answer = server.sql_answer(SORT.replace("#", "10000000"))
        assert status == 413 and b"the last 1GiB" in answer, answer


# limit: Queries: rows that a query fetches
@pytest.mark.slow
def test_limit_of_the_rows_from_other_shards() -> None:
    with Sharded() as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        node.sql("CREATE STREAM near (k INTEGER) SHARD 0")
        node.sql("CREATE TABLE far (k INTEGER PRIMARY KEY, text TEXT) SHARD 1")
        query = "SELECT sum(length(text)), (SELECT count(*) FROM near) FROM far"
        for first in range(0, 150, 6):
            rows = "".join(json.dumps({"k": first + n, "text": "x" * 1_000_000}) + "\n" for n in range(6))
            assert node.post("far", rows)[0] == 200
            if first == 60:
                becomes(lambda: node.sql(query), [[66_000_000, 0]], "all rows")
        status, _, answer = node.sql_answer(query)
        assert status == 413 and b"64 MiB" in answer, answer


def subscribe(connection: WebSocket, number: int, **more: str) -> Any:
    connection.say(op="sub", id=number, topic="streams/s", **more)
    while (heard := connection.hear()).get("id") != number:
        pass
    return heard


# limit: Following: tails and subscriptions
# limit: Following: tails and subscriptions with
@pytest.mark.costly
@pytest.mark.parametrize(("most", "more"), [(2048, {}), (256, {"where": "k = 1"})], ids=["all", "where"])
def test_limits_of_tails_and_subscriptions(most: int, more: dict[str, str]) -> None:
    with Server() as server, capped(server), contextlib.ExitStack() as stack:
        server.sql("CREATE STREAM s (k INTEGER) PARTITIONS 1")
        path = "/v1/streams/s/tail?" + urllib.parse.urlencode(more)
        tail = stack.enter_context(Tail(server, path))
        tail.until_live()
        for number in range(1, 2 * most):
            if number % 64 == 1:
                connection = stack.enter_context(WebSocket(server))
            heard = subscribe(connection, number, **more)
            assert heard["op"] == "subscribed" if number < most else heard["code"] == "overloaded", (number, heard)
        assert f"{most} tails" in heard["detail"]
        status, detail = serving.refusal(server.request("GET", path))
        assert status == 503 and f"{most} tails" in detail
        server.post("s", '{"k": 1}')
        assert tail.values(1) == [{"k": 1}]


# limit: Following: tails of all tokens
# limit: Following: tails of one customer
@pytest.mark.costly
def test_limits_of_the_tails_of_views_for_tokens() -> None:
    def is_refused(headers: dict[str, str], words: str) -> bool:
        status, detail = serving.refusal(server.request("GET", "/v1/views/v/tail", None, headers))
        return status == 503 and words in detail
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files < 4096:
        raise Skip("the system allows fewer than 4,096 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    with Server(env=serving.KEYS) as server, capped(server), contextlib.ExitStack() as stack:
        serving.sql(server, "CREATE STREAM e (org INTEGER) PER CUSTOMER (org)")
        serving.sql(server, "CREATE MATERIALIZED VIEW v AS SELECT org, count(*) AS n FROM e GROUP BY 1")
        wait_until_live(server)
        holders = [serving.bearer(token_of(server, [customer], queries=None, tails=["v"])) for customer in range(30)]
        for headers in holders[:8]:
            for _ in range(128):
                stack.enter_context(Tail(server, "/v1/views/v/tail", headers=headers))
            assert all(is_refused(headers, "128 tails" if headers != holders[7] else " tails") for _ in range(10))
        assert all(is_refused(headers, "1024 tails") for headers in holders[8:])
        Tail(server, "/v1/views/v/tail", headers=serving.bearer("ops")).close()


# limit: Following: a message to a WebSocket
def test_limit_of_a_message_to_a_websocket() -> None:
    with Server() as server, capped(server), WebSocket(server) as connection:
        server.sql("CREATE STREAM s (k INTEGER)")
        connection.frame(1, b'{"op":"sub","id":1,"topic":"streams/s"}', fin=False)
        connection.frame(0, b" " * (64 * KIB - 39))
        assert connection.hear()["op"] == "subscribed"
        connection.socket.sendall(b"\x81\xff" + (1 << 30).to_bytes(8, "big") + bytes(4))
        while (heard := connection.hear())["op"] != "close":
            pass
        assert heard["code"] == 1009


# limit: Derived streams and tables: events without a partner
@pytest.mark.slow
def test_limit_of_the_places_of_events_without_a_partner() -> None:
    """Each row of an event takes 24 bytes."""
    def send(events: int) -> dict[str, int]:
        body = (json.dumps({"items": list(range(10_000))}) + "\n") * events
        server.sql("SELECT 1", min_index=server.post("s", body)[1]["applied_index"])
        return dict(server.sql("SELECT reason, sum(count) FROM sys.omissions GROUP BY 1"))
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (items JSON) PARTITIONS 1")
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY)")
        server.sql("CREATE STREAM d AS SELECT t.k FROM s, json_each(items) e JOIN t ON t.k = e.value")
        wait_live(server, "d")
        assert send(139) == {"no_partner": 139}
        assert send(200) == {"no_partner": 139, "given_up": 200}


# limit: Queries: time
@pytest.mark.slow
@pytest.mark.hurried
def test_a_query_gets_all_of_its_ten_seconds() -> None:
    """A query that ends just in time would depend on the machine's load, so this asks how long one has run."""
    endless = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT max(i) AS i FROM r"
    ended = "SELECT elapsed_ms FROM sys.query_log WHERE state = 'timed_out' AND sql LIKE 'WITH%'"
    with Server() as server, capped(server), concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(server.request, "POST", "/v1/sql", endless)
        wait_for(answer.done, "the end of its time")
        assert answer.result()[0] == 408
        wait_for(lambda: server.sql(ended), "its row in the log")
        assert server.sql(ended)[0][0] > 9000
