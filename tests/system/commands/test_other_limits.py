"""Limits that the manual has on other pages than limits.md, each just below it and far beyond it."""
import concurrent.futures
import contextlib
import hashlib
import json
import os
import resource
import socket
import struct
import subprocess
import threading
import uuid
from typing import Any

import pytest

from support import calls, harness, serving, tcp
from support.caps import capped
from support.harness import PATIENCE, Server, Skip, wait_for, wait_live
from support.mqtt import Mosquitto
from support.neighbours import certificate
from support.postgres import PostgresServer, Wire, connect, driver, failure, state
from support.services import Service
from support.statements import refusal
from support.targets import becomes, settings
from support.tls import TlsServer

pytestmark = pytest.mark.capped
MIB = 1 << 20


def allow_many_files() -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if limit < 16_384:
        raise Skip("the system allows fewer than 16,384 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))


def is_closed(port: int) -> bool:
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as one, contextlib.suppress(ConnectionError):
        return one.recv(1) == b""
    return True


def listeners(count: int) -> str:
    return "[" + ", ".join(f'{{ address = "127.0.0.1:0", stream = "s{n}" }}' for n in range(count)) + "]"


def recipients(count: int) -> str:
    to = ",".join(f"p{n}@a.example" for n in range(count))
    return f'{{ mail = {{ url = "smtp://127.0.0.1?from=weir@a.example&to={to}" }} }}'


@pytest.mark.parametrize(("name", "value", "below"), [
    ("WEIR_TCP_LISTENERS", listeners, 64), ("WEIR_CONNECTIONS", recipients, 50),
    ("WEIR_UI_LABEL", lambda n: "é" * n, 40)], ids=["listeners", "recipients", "label"])
def test_other_limits_of_the_settings(name: str, value: Any, below: int) -> None:
    def check(count: int) -> Any:
        return subprocess.run([str(harness.WEIR), "config", "check"], env=os.environ | {name: value(count)},
                              capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert check(below).returncode == 0, check(below)
    done = check(4 * below)
    assert done.returncode != 0 and f" {below} " in done.stdout + done.stderr, done


# limit: Connectors: connections from requests
def test_limit_of_the_certificates_of_a_connection(tmp_path: Any) -> None:
    def put(size: int) -> Any:
        body = {"url": f"https://127.0.0.1:{receiver.port}", "ca": pem * (size // len(pem))}
        return server.request("PUT", "/v1/connections/c?test=false", json.dumps(body))
    with open(certificate(str(tmp_path))[0]) as file:
        pem = file.read()
    with Service(lambda _: {}) as receiver, Server(env={"WEIR_OUTBOUND_ALLOW": f"127.0.0.1:{receiver.port}"}) as server:
        assert put(256 << 10)[0] < 300
        status, _, answer = put(480 << 10)
        assert status == 400 and b"256 KiB" in answer, answer


@pytest.mark.costly
def test_limit_of_the_answer_to_a_call() -> None:
    with Service(lambda request: {"a": "x" * (request.json["n"] - 9)}) as service, Server(
            env=calls.connection(service.url)) as server, capped(server):
        server.sql(calls.PAYMENTS)
        server.sql(calls.SCORE)
        assert server.post("payments", calls.payments([MIB, 20 * MIB]))[0] == 200
        calls.has(server, calls.ANSWERED, [MIB])
        calls.has(server, calls.LETTERS, [20 * MIB])
        assert "1 MiB" in str(server.sql("SELECT * FROM sys.sink_dead_letters"))


@pytest.mark.costly
def test_limit_of_tcp_connections() -> None:
    allow_many_files()
    with Server(env=tcp.listeners("lines")) as server, capped(server):
        address = ("127.0.0.1", tcp.port_of(server, "lines"))
        senders = [socket.create_connection(address, PATIENCE) for _ in range(2048)]
        for sender in senders:
            sender.sendall(b"a line\n")
        tcp.wait_for_lines(server, 2048, "lines")
        assert all(is_closed(address[1]) for _ in range(500))
        senders[0].sendall(b"a line\n")
        tcp.wait_for_lines(server, 2049, "lines")


@pytest.mark.slow
def test_limit_of_postgres_connections() -> None:
    allow_many_files()
    with PostgresServer() as server, capped(server):
        sessions = [Wire(server.postgres) for _ in range(1000)]
        assert all(is_closed(server.postgres) for _ in range(500))
        sessions[-1].send("Q", b"SELECT 1\0")
        assert sessions[-1].read() == "TDCZ"


@pytest.mark.slow
def test_limits_of_postgres_statements_and_rows() -> None:
    def case(count: int) -> str:
        return "SELECT " + "CASE WHEN k = 0 THEN 0 ELSE " * count + "k" + " END" * count + " FROM (SELECT 7 AS k) t"

    def copy(size: int) -> None:
        with session.cursor().copy("COPY s (text) FROM STDIN") as rows:
            rows.write_row(["x" * size])
    with PostgresServer() as server, capped(server), connect(server.postgres) as session:
        # limit: Queries: levels of nesting
        for statement, below in (case, 122), (lambda n: "SELECT 7" + " * 1" * n, 245):
            assert session.execute(statement(below)).fetchall() == [(7,)]
            assert "250 levels" in failure(session, statement(500))

        wide = "SELECT repeat('x', {0}), repeat('y', {0})"
        assert session.execute(wide.format(8_380_000)).fetchall() == [("x" * 8_380_000, "y" * 8_380_000)]
        error = failure(session, wide.format(16_000_000))
        assert error.startswith("54000") and "16 MiB" in error, error

        server.sql("CREATE STREAM s (k INTEGER, text TEXT)")
        copy(9_990_000)
        with pytest.raises(driver().errors.ProgramLimitExceeded, match="10 MB"):
            copy(15_000_000)
        assert server.sql("SELECT length(text) FROM s") == [[9_990_000]]

        for count, size, named in (100_000, 1, "100,000 rows"), (165, 100_000, "16.0 MiB"):
            insert = f"INSERT INTO s SELECT {count}, repeat('x', {size}) FROM generate_series(1, {count});"
            session.execute(f"BEGIN; {insert} COMMIT")
            assert named in failure(session, "BEGIN;" + 10 * insert)
            session.execute("ROLLBACK")
            assert server.sql(f"SELECT count(*) FROM s WHERE k = {count}") == [[count]]


@pytest.mark.slow
def test_limit_of_https_connections() -> None:
    """A connection counts before its handshake. Near the limit idle ones are closed, so it may take more of them."""
    def is_refused(more: int) -> bool:
        others.extend(socket.create_connection(("127.0.0.1", server.port), PATIENCE) for _ in range(more))
        with open(server.log.name) as log:
            return any("too_many_connections" in line and "4096" in line for line in log)
    allow_many_files()
    others: list[socket.socket] = []
    with TlsServer() as server, capped(server):
        assert not is_refused(4095) and server.request("GET", "/readyz")[0] == 200 and not is_refused(0)
        wait_for(lambda: is_refused(500 if len(others) < 12_000 else 0), "the refusal")


@pytest.mark.costly
@pytest.mark.parametrize(("users", "most"), [("aaaaaaaa", 3), ("abcdefgh", 4)], ids=["one", "all"])
def test_limit_of_postgres_statements_at_a_time(users: str, most: int) -> None:
    def running() -> list[int]:
        texts = serving.sql(server, "SELECT sql FROM sys.query_log WHERE state = 'running' AND sql LIKE 'WITH%'")
        return [int(text.rpartition(" ")[2]) for text, in texts]
    endless = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT max(i) FROM r WHERE i > "
    keys = "".join(f",{name}:admin:{hashlib.sha256(name.upper().encode()).hexdigest()}" for name in set(users))
    with concurrent.futures.ThreadPoolExecutor(len(users)) as pool, PostgresServer(
            env={"WEIR_AUTH_KEYS": serving.KEYS["WEIR_AUTH_KEYS"] + keys}) as server:
        sessions = [connect(server.postgres, user) for user in users]
        ended = [pool.submit(state, session, endless + str(n)) for n, session in enumerate(sessions)]
        for left in range(len(users), 0, -1):
            becomes(lambda: len(running()), min(most, left), "the running statements")
            number = running()[0]
            sessions[number].cancel()
            assert ended[number].result(PATIENCE) == "57014"
            wait_for(lambda cancelled=number: cancelled not in running(), "the end of the statement")


def test_limit_of_a_postgres_message_before_the_login() -> None:
    def answer_to(size: int) -> bytes:
        with socket.create_connection(("127.0.0.1", server.postgres), PATIENCE) as client:
            body = b"user\0ann\0application_name\0".ljust(min(size, 10_000) - 10, b"x") + b"\0\0"
            client.sendall(struct.pack(">ii", size, 3 << 16) + (body if size <= 10_000 else b""))
            return client.makefile("rb").read(1 if size <= 10_000 else None)
    with PostgresServer() as server, capped(server):
        assert answer_to(10_000) == b"R"
        for size in 10_001, 10 ** 9:
            assert b"54000" in (answer := answer_to(size)) and b"the limit is 10000" in answer, answer


@pytest.mark.costly
def test_limit_of_the_files_of_unread_postgres_results() -> None:
    """The first results stay in memory."""
    def files() -> int:
        count = 0
        for name in os.listdir(folder := f"/proc/{server.pid()}/fd"):
            with contextlib.suppress(OSError):
                count += "/spool-" in os.readlink(f"{folder}/{name}")
        return count
    with PostgresServer() as server, capped(server), connect(server.postgres, autocommit=False) as session:
        declare = "DECLARE c{0} CURSOR FOR SELECT repeat('x', 1000) FROM generate_series(1, 200); FETCH 1 FROM c{0}"
        for number in range(400):
            session.execute(declare.format(number))
            if number >= 249 and files() == 250:
                break
        with connect(server.postgres) as other:
            error = failure(other, "SELECT repeat('x', 1000) FROM generate_series(1, 2000)")
            assert error.startswith("53400") and "250 files" in error, error
            assert len(session.execute(f"FETCH ALL FROM c{number}").fetchall()) == 199
            session.rollback()
            wait_for(lambda: files() == 0, "the closed files")
            assert state(other, "SELECT repeat('x', 1000) FROM generate_series(1, 2000)") is None


def test_limit_of_a_secret_in_a_file(tmp_path: Any) -> None:
    def check(size: int) -> Any:
        env = settings(str(tmp_path), db=("postgresql://weir@127.0.0.1/shop", "x" * size))
        return subprocess.run([str(harness.WEIR), "config", "check"], env=os.environ | env, capture_output=True,
                              text=True, timeout=PATIENCE, check=False)
    assert check(65_536).returncode == 0, check(65_536)
    for size in 65_537, 20 * MIB:
        done = check(size)
        assert done.returncode != 0 and "64 KiB" in done.stdout + done.stderr, done


def test_limit_of_the_uuids_of_a_token() -> None:
    def token(count: int) -> Any:
        body = {"queries": ["q"], "customers": [str(uuid.UUID(int=n)) for n in range(count)]}
        return server.request("POST", "/v1/tokens", json.dumps(body),
                              serving.bearer("ops") | {"Content-Type": "application/json"})
    with Server(env=serving.KEYS) as server, capped(server):
        serving.sql(server, "CREATE TABLE t (org UUID PRIMARY KEY) PER CUSTOMER (org)")
        serving.sql(server, f"INSERT INTO t VALUES ('{uuid.UUID(int=99)}'), ('{uuid.UUID(int=100)}')")
        serving.sql(server, "CREATE QUERY q AS SELECT org FROM t")
        answer = server.request("GET", "/v1/queries/q/rows", None, serving.bearer(json.loads(token(100)[2])["token"]))
        assert json.loads(answer[2])["rows"] == [[str(uuid.UUID(int=99))]], answer
        for count, named in (200, b"8000"), (2000, b"16384"):
            status, _, body = token(count)
            assert status in (400, 413) and named in body, body


def test_limit_of_a_patch_in_a_flow() -> None:
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (n INTEGER, patch TEXT)")
        server.sql("CREATE STREAM e AS SELECT n, length(json_patch(patch, patch)) AS size FROM s")
        wait_live(server, "e")
        for size in 4096, 60_000:
            assert server.post("s", json.dumps({"n": size, "patch": '{"a":"' + "x" * (size - 8) + '"}'}))[0] == 200
        becomes(lambda: server.sql("SELECT n FROM e", allow_stale=True), [[4096]], "the event below the limit")
        named = "SELECT message LIKE '%a JSON patch of 4 KiB%' FROM e_dead_letters"
        becomes(lambda: server.sql(named), [[True]], "the dead letter")


@pytest.mark.slow
def test_limit_of_the_events_that_one_correction_or_rebuild_reads() -> None:
    """Each flow reads five million events, so ten of them reach the limit."""
    def add_views(first: int, end: int) -> None:
        for n in range(first, end):
            server.sql(f"CREATE MATERIALIZED VIEW v{n} AS SELECT count(*) + {n} AS n FROM d")
            wait_live(server, f"v{n}")

    def is_not_refused(statement: str) -> None:
        """On a busy machine, the work outlasts the 30 s for which a statement waits."""
        status, _, body = server.sql_answer(statement)
        assert status == 200 or b"outcome_unknown" in body, body
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        for body in ['{"n":0}\n' * 499_999 + f'{{"n":{n}}}\n' for n in range(1, 11)]:
            assert server.post("s", body)[0] == 200
        server.sql("CREATE STREAM d AS SELECT n FROM s")
        wait_live(server, "d")
        add_views(0, 9)
        is_not_refused("ALTER STREAM d REBUILD")
        rebuilt = "SELECT count(*) FROM d WHERE _offset >= 5000000"
        becomes(lambda: server.sql(rebuilt), [[5_000_000]], "the new events")
        add_views(9, 10)
        is_not_refused("DELETE FROM s WHERE n = 1 REBUILD")
        becomes(lambda: server.sql("SELECT n FROM v0 UNION ALL SELECT n - 9 FROM v9"), [[4_999_999]] * 2, "the counts")
        add_views(10, 30)
        with capped(server, cpu_seconds=10):
            assert "the limit is 50 million" in refusal(server, "ALTER STREAM d REBUILD", 413)
            assert "at most 50 million events" in refusal(server, "DELETE FROM s WHERE n = 2 REBUILD", 400)
        assert server.sql("SELECT count(*) FROM s UNION ALL SELECT n - 29 FROM v29") == [[4_999_999]] * 2


def test_limit_of_the_named_levels_of_an_mqtt_filter() -> None:
    def source(count: int) -> str:
        return "CREATE SOURCE m FROM broker('" + "/".join(f"{{n{n}}}" for n in range(count)) + "') INTO s"
    with Mosquitto() as broker, Server(env=settings(None, broker=broker.url)) as server, capped(server):
        assert "32 can have names" in refusal(server, source(80), 400)
        server.sql(source(32))
        assert server.sql("SELECT count(n31) FROM s", allow_stale=True) == [[0]]


@pytest.mark.slow
def test_limit_of_the_calls_behind_a_slow_one() -> None:
    """The events are equal but for the first and two marks, so the cache answers nearly all."""
    def called() -> set[int]:
        return {request.json["n"] for request in service.requests}
    may_answer = threading.Event()
    with Service(lambda request: (request.json["n"] != 1 or may_answer.wait(PATIENCE)) and {}) as service, Server(
            env=calls.connection(service.url)) as server, capped(server):
        server.sql("CREATE STREAM payments (n INTEGER) PARTITIONS 1")
        marks = {0: 1, 9999: 2, 11_000: 3}
        assert server.post("payments", "".join(f'{{"n":{marks.get(n, 0)}}}\n' for n in range(30_000)))[0] == 200
        server.sql(calls.SCORE + " BODY (n) CACHE 1h TIMEOUT 5m FROM BEGINNING")
        becomes(called, {0, 1, 2}, "the calls of the next 10,000 events")
        assert server.sql("SELECT count(*) FROM scored", allow_stale=True) == [[0]] and 3 not in called()
        may_answer.set()
        becomes(lambda: server.sql("SELECT count(*) FROM scored"), [[30_000]], "all answers")


@pytest.mark.costly
def test_limit_of_the_cache_of_calls() -> None:
    def calls_after(numbers: Any) -> int:
        sent.extend(numbers)
        assert server.post("payments", "".join(f'{{"n":{n}}}\n' for n in numbers))[0] == 200
        becomes(lambda: server.sql("SELECT count(*) FROM scored"), [[len(sent)]], "the answers")
        return len(service.requests)
    sent: list[int] = []
    with Service(lambda _: {"a": "x" * 1_000_000}) as service, Server(
            env=calls.connection(service.url)) as server, capped(server):
        server.sql("CREATE STREAM payments (n INTEGER) PARTITIONS 1")
        server.sql(calls.SCORE + " BODY (n) CACHE 1h")
        assert [calls_after([0]), calls_after(range(1, 33)), calls_after([0])] == [1, 33, 33]
        assert [calls_after(range(33, 70)), calls_after([0])] == [70, 71]
