"""Each limit of the manual names its test. Here are those that fit neither a table of sizes nor a feature's file."""
import concurrent.futures
import contextlib
import hashlib
import json
import os
import pathlib
import re
import resource
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

import pytest

from support import harness, serving
from support.apply_gate import ApplyGate
from support.caps import capped, cpu_seconds_of
from support.customers import token_of
from support.file_formats import parquet_of_zeros
from support.harness import PATIENCE, Server, Skip, children_of, noise, peak_memory, wait_for, wait_live
from support.hooks import KEYS, deliver, hook_table, signed
from support.hurry import seconds_until
from support.kafka_port import API_VERSIONS, KafkaServer, Wire, pack
from support.kafka_transactions import patiently
from support.listeners import Tail
from support.manual_limits import faults_of_names, named_limits
from support.services import Service
from support.targets import becomes

pytestmark = pytest.mark.capped
MIB = 1 << 20
ENDLESS = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT max(i) AS i FROM r"


def test_each_limit_of_the_manual_names_a_test() -> None:
    page = pathlib.Path(harness.ROOT, "web-ui/manual/limits.md").read_text()
    faults = faults_of_names(page, named_limits())
    assert not faults, "\n".join(faults)


def test_a_limit_without_a_test_and_a_name_without_a_limit_are_found() -> None:
    page = "## A\n| what | limit |\n|---|---|\n| [rows](x.md) | 1 |\n| rows of a page | 2 |\n| bytes | 3 |\n"
    assert faults_of_names(page, ["A: rows", "A: rows of", "A: by"]) == []
    assert ["A: bytes" in fault for fault in faults_of_names(page, ["A: rows", "A: rows of"])] == [True]
    assert len(faults_of_names(page, ["A: rows", "A: rows of", "A: bytes", "A: row", "B: rows"])) == 2


def check_settings(name: str, value: str) -> str:
    done = subprocess.run([str(harness.WEIR), "config", "check"], env=os.environ | KEYS | {name: value},
                          capture_output=True, text=True, timeout=PATIENCE, check=False)
    return "" if done.returncode == 0 else done.stdout + done.stderr


# limit: Sending: hooks
# limit: Connectors: connections
# limit: Definitions: API keys in the settings
@pytest.mark.parametrize(("name", "item", "below"), [
    ("WEIR_HOOKS", "h# = " + hook_table("github"), 100),
    ("WEIR_CONNECTIONS", 'c# = { url = "file:///var/c#" }', 100),
    ("WEIR_AUTH_KEYS", "", 256)], ids=["hooks", "connections", "keys"])
def test_limits_of_the_settings(name: str, item: str, below: int) -> None:
    def value(count: int) -> str:
        if item:
            return "{ " + ", ".join(item.replace("#", str(n)) for n in range(count)) + " }"
        return ",".join(f"k{n}:admin:{hashlib.sha256(bytes(n)).hexdigest()}" for n in range(count))
    assert check_settings(name, value(below)) == ""
    assert re.search(rf"\b{below}\b", check_settings(name, value(4 * below)))


# limit: Sending: the body of a hook
def test_limit_of_a_hooks_body() -> None:
    with Server(env=KEYS | {"WEIR_HOOKS": "{ gh = " + hook_table("github") + " }"}) as server, capped(server):
        serving.sql(server, "CREATE STREAM events (id TEXT)")
        body = b'{"id":"%s"}' % (b"x" * (4 * MIB - 9))
        assert deliver(server, "gh", body, signed("github", body)) == 200
        status, _, answer = server.request("POST", "/v1/hooks/gh", None,
                                           {**signed("github", b""), "Content-Length": str(40 * MIB)})
        assert status == 413 and str(4 * MIB).encode() in answer, answer


# limit: Sending: what a request adds to the log
@pytest.mark.costly
def test_limit_of_what_a_request_adds_to_the_log() -> None:
    """The key of each event is stored beside it."""
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (k TEXT) PARTITIONS 2 BY k")
        event = json.dumps({"k": "x" * (MIB - 20)}) + "\n"
        assert server.post("s", event * 37)[0] == 200
        status, answer = server.post("s", event * 63)
        assert status == 413 and str(76 * MIB) in answer["detail"], answer
        assert server.sql("SELECT count(*) FROM s") == [[37]]


def unpack(server: Server, file: bytes) -> tuple[int, str]:
    status, _, answer = server.request("POST", "/v1/unpack", file)
    return status, answer[:500].decode()


# limit: Sending: a Parquet file or a workbook in the page
# limit: Sending: one Parquet page
# limit: Sending: memory to read such a file
@pytest.mark.slow
def test_limits_of_a_parquet_file_in_the_page() -> None:
    with Server() as server:
        for below, beyond, named in [
                (parquet_of_zeros(1, 1, 60_000, "c" * 1000), parquet_of_zeros(1, 1, 250_000, "c" * 1000), "64 MiB"),
                (parquet_of_zeros(1, 250), parquet_of_zeros(1, 1000), "256 MiB"),
                (parquet_of_zeros(5, 100), parquet_of_zeros(10, 100), "768 MiB of memory")]:
            assert unpack(server, below)[0] == 200, named
            status, answer = unpack(server, beyond)
            assert status in (400, 413) and named in answer, answer
        assert server.request("POST", "/v1/unpack", None, {"Content-Length": str(640 * MIB)})[0] == 413
        assert peak_memory(server.pid()) < 400 * MIB


def readers_of(server: Server) -> list[int]:
    found = []
    for child in children_of(server.pid()):
        with contextlib.suppress(OSError):
            found += [int(child)] if "unpack" in pathlib.Path(f"/proc/{child}/cmdline").read_text() else []
    return found


# limit: Sending: time to read such a file
@pytest.mark.costly
@pytest.mark.hurried
def test_limit_of_the_time_to_read_a_file() -> None:
    with Server() as server, concurrent.futures.ThreadPoolExecutor() as pool:
        assert unpack(server, parquet_of_zeros(1, 1))[0] == 200
        wait_for(lambda: not readers_of(server), "the end of its process")
        answer = pool.submit(unpack, server, parquet_of_zeros(5, 100))
        wait_for(lambda: readers_of(server), "the process that reads it")
        os.kill(readers_of(server)[0], signal.SIGSTOP)
        wait_for(answer.done, "the end of its time")
        assert answer.result()[0] >= 400 and "60 s" in answer.result()[1], answer.result()


# limit: Sending: such a file in `weir produce`
# limit: Sending: an envelope of
@pytest.mark.slow
def test_limits_of_weir_produce(tmp_path: pathlib.Path) -> None:
    def produce(content: bytes, *words: str) -> tuple[int, str]:
        path = tmp_path / ("f.parquet" if content.startswith(b"PAR1") else "f.json")
        path.write_bytes(content)
        done = subprocess.run([str(harness.WEIR), "produce", "s", str(path), "--server", sink.url, *words],
                              capture_output=True, text=True, timeout=PATIENCE, check=False)
        return done.returncode, done.stderr

    def accept(request: Any) -> Any:
        count = request.body.count(b"\n")
        sink.requests.clear()
        return {"accepted": count, "duplicates": 0, "rejected": 0}

    def envelope(count: int) -> bytes:
        return json.dumps({"Records": [{"text": "x" * (MIB - 20)}] * count}).encode()
    with Service(accept) as sink:
        assert produce(envelope(59), "--each", "Records")[0] == 0
        code, said = produce(envelope(200), "--each", "Records")
        assert code != 0 and "an envelope can have 60 MiB" in said, said
        assert produce(parquet_of_zeros(1, 4, 1_000_000, "c" * 1000))[0] == 0
        code, said = produce(parquet_of_zeros(1, 40, 10_000_000, "c" * 1000))
        assert code != 0 and "1 GiB and 1,000 times its size" in said, said


def in_time(server: Server, method: str, path: str, body: Any) -> tuple[int, str]:
    """Hurries the server until it has answered."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(server.request, method, path, body)
        wait_for(answer.done, "the end of its time")
        return answer.result()[0], answer.result()[2].decode()


# limit: Queries: time
# limit: Alerts: time for one check
# limit: Definitions: time to make its plan
@pytest.mark.costly
@pytest.mark.hurried
def test_limits_of_the_time_of_a_query_a_check_and_a_plan() -> None:
    with Server() as server:
        status, answer = in_time(server, "POST", "/v1/sql", ENDLESS)
        assert status == 408 and "its time limit is 10s" in answer, answer
        server.sql(f"CREATE ALERT slow AS {ENDLESS} EVERY 1h")
        state = "SELECT message FROM sys.alerts WHERE name = 'slow' AND state = 'firing'"
        wait_for(lambda: b"its time limit is 10s" in server.sql_answer(state)[2], "the alert")
        server.sql("DROP ALERT slow")

        def plan(count: int) -> str:
            return "".join(f"CREATE STREAM s{n} (a TEXT CHECK (a <> '{n}'));\n" for n in range(count))
        assert server.request("POST", "/v1/plan", plan(10))[0] == 200
        status, answer = in_time(server, "POST", "/v1/plan", plan(19_000))
        assert status == 408 and "60 s" in answer, (status, answer)


# limit: Sending: time to read such a file
# limit: Definitions: time to make its plan
@pytest.mark.costly
@pytest.mark.hurried
def test_a_file_and_a_plan_can_take_almost_a_minute() -> None:
    def after_55_seconds(path: str, body: Any, has_begun: Callable[[], object], want: bytes) -> None:
        begun, answer = time.monotonic(), pool.submit(server.request, "POST", path, body)
        while not has_begun() and not answer.done():  # wait_for() would move the clock too
            concurrent.futures.wait([answer], 0.005)
        for _ in range(55):
            harness.ON_LONG_WAIT()
        status, _, said = answer.result()
        # A busy machine can take the other five seconds, and then a refusal is right.
        assert (status == 200 and want in said) or time.monotonic() - begun >= 5, said[:500]
    with Server() as server, capped(server), concurrent.futures.ThreadPoolExecutor() as pool:
        after_55_seconds("/v1/unpack", parquet_of_zeros(1, 30), lambda: readers_of(server), b'{"c0":0}')
        plan = "".join(f"CREATE STREAM s{n} (a TEXT CHECK (a <> '{n}'));\n" for n in range(40))
        idle = cpu_seconds_of(server.pid())
        after_55_seconds("/v1/plan", plan, lambda: cpu_seconds_of(server.pid()) > idle + 0.03, b"s39")


# limit: Alerts: time for one check
@pytest.mark.costly
@pytest.mark.hurried
def test_a_check_has_all_of_its_ten_seconds() -> None:
    with Server() as server:
        begun = time.monotonic()
        server.sql(f"CREATE ALERT slow AS {ENDLESS} EVERY 1h")
        state = "SELECT message FROM sys.alerts WHERE name = 'slow' AND state = 'firing'"
        assert seconds_until(lambda: b"time limit" in server.sql_answer(state)[2], "the alert", begun) >= 10


# limit: Queries: threads of a query
def test_limit_of_a_querys_threads() -> None:
    def scan_threads(setting: str) -> int:
        with Server(env={"WEIR_LIMITS_QUERY_THREADS": setting} if setting else {}) as server:
            server.post("s", "{}")
            server.sql("SELECT count(*) FROM s")
            threads = [pathlib.Path(f"/proc/{child}").glob("task/*/comm") for child in children_of(server.pid())]
            return max(sum(name.read_text() == "weir-scan\n" for name in names) for names in threads)
    assert scan_threads("16") == 15  # the main thread scans too
    assert scan_threads("") < min(len(os.sched_getaffinity(0)), 16)
    assert "0 to 64" in check_settings("WEIR_LIMITS_QUERY_THREADS", "100000")


# limit: Views: time of a refresh during which
@pytest.mark.slow
@pytest.mark.hurried
@pytest.mark.parametrize("first", ["time", "bytes"])
def test_limit_of_a_refresh_that_keeps_sqlites_log_from_being_emptied(first: str) -> None:
    """The refresh goes on while it has reached only one of the two."""
    def fails() -> bool:
        return b"more than 256 MiB" in server.sql_answer("SELECT * FROM v", require_current=True)[2]
    with Server() as server:
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, text TEXT)")
        up_to_key = ENDLESS.replace("FROM r)", "FROM r WHERE i < (SELECT max(k) FROM t))")
        server.sql(f"CREATE MATERIALIZED VIEW v AS {up_to_key} REFRESH EVERY 100ms TIMEOUT 1h")
        begun = time.monotonic()
        server.sql(f"INSERT INTO t VALUES ({2 ** 60}, '')")
        seconds = seconds_until(lambda: server.sql_answer("SELECT * FROM v", require_current=True)[0] != 200,
                                "a long refresh", begun)
        begun = time.monotonic()
        for part in range(14):
            rows = "".join(json.dumps({"k": 100 * part + n, "text": "x" * MIB}) + "\n" for n in range(20))
            assert server.post("t", rows)[0] == 200
            if part == 10 and first == "time":
                for _ in range(30):
                    harness.ON_LONG_WAIT()
                    assert not fails()
        seconds += seconds_until(fails, "the end of the refresh", begun)
        assert first == "time" or seconds >= 10


# limit: Derived streams and tables: a row in a stream
@pytest.mark.costly
def test_limit_of_a_row_in_a_stream_of_changes() -> None:
    """A control character takes six bytes as JSON."""
    with Server() as server:
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, text TEXT)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT k, replace(text, 'x', char(1)) AS text FROM t")
        wait_live(server, "v")
        server.sql("CREATE STREAM c AS CHANGES OF v")
        wait_live(server, "c")
        for key, size in (1, 1_660_000), (2, 5_000_000):
            assert server.post("t", json.dumps({"k": key, "text": "x" * size}))[0] == 200
        wait_for(lambda: server.sql("SELECT count(*) FROM c ALLOW STALE") == [[2]], "the row and the tombstone")
        assert server.sql("SELECT k, length(text) FROM c ORDER BY k ALLOW STALE") == [[1, 1_660_000], [2, None]]
        assert "more than 10 MB" in server.sql("SELECT message FROM c_dead_letters")[0][0]


# limit: Definitions: one result that
# limit: Definitions: all results that
@pytest.mark.costly
def test_limits_of_the_results_that_max_age_keeps() -> None:
    def is_kept(key: int, size: int, first: Any) -> bool:
        return bool(read(key, size) == first)

    def read(key: int, size: int) -> Any:
        return serving.rows(server, "app", "q", f"key={key}&size={size}")[0][0]
    with Server(env=serving.KEYS) as server, capped(server):
        serving.sql(server, "CREATE QUERY q (:key INTEGER, :size INTEGER) MAX AGE 5m AS "
                            "SELECT random() AS r, :key AS k, repeat('x', :size) AS text")
        assert not is_kept(0, 5_000_000, read(0, 5_000_000))
        first = [read(key, 1_040_000) for key in range(7)]  # each can take twice its size in memory
        assert is_kept(0, 1_040_000, first[0])
        last = [read(key, 1_040_000) for key in range(16, 48)]
        assert is_kept(47, 1_040_000, last[-1]) and not is_kept(16, 1_040_000, last[0])


# limit: Alerts: rows that an alert with
@pytest.mark.costly
def test_limit_of_the_rows_of_an_alert_with_each() -> None:
    with Server() as server:
        for count in 10_000, 1_000_000:
            server.sql(f"CREATE ALERT a{count} AS SELECT n % 2 AS g FROM generate_series(1, {count}) n EACH (g)")
            firing = f"SELECT * FROM sys.alerts WHERE name = 'a{count}' AND state = 'firing'"
            wait_for(lambda query=firing: server.sql(query), "its check")
            assert ("more than 10,000 rows" in str(server.sql(firing))) == (count > 10_000)


# limit: Alerts: groups of an alert
@pytest.mark.costly
def test_limit_of_the_groups_of_an_alert() -> None:
    with Server() as server:
        for count in 1000, 10_000:
            server.sql(f"CREATE ALERT a{count} AS SELECT n FROM generate_series(1, {count}) n EACH (n)")
            firing = f"FROM sys.alerts WHERE name = 'a{count}' AND state = 'firing'"
            becomes(lambda rest=firing: server.sql(f"SELECT count(object) {rest}"), [[1000]], "its groups")
            assert ("no room for 9" in str(server.sql(f"SELECT message {firing}"))) == (count > 1000)


# limit: Following: tails of all tokens
@pytest.mark.costly
def test_limit_of_the_tails_of_all_tokens() -> None:
    def holder(customer: int) -> dict[str, str]:
        return serving.bearer(token_of(server, [customer], queries=None, tails=["e"]))
    with Server(env=serving.KEYS) as server, contextlib.ExitStack() as stack:
        serving.sql(server, "CREATE STREAM e (org INTEGER) PER CUSTOMER (org)")
        for customer in range(8):
            headers = holder(customer)
            for _ in range(16):
                stack.callback(Tail(server, "/v1/streams/e/tail", headers=headers).close)
        for customer in range(8, 20):
            status, detail = serving.refusal(server.request("GET", "/v1/streams/e/tail", None, holder(customer)))
            assert status == 503 and "128 tails of streams" in detail, detail


def traces(server: Server, result: str) -> Any:
    return server.metric(f'weir_traces_total{{result="{result}"}}')


def send_traced(server: Server, requests: int) -> None:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda _: server.post("s", "{}")[0], range(requests))) == {200}


def tracing_to(collector: Service) -> dict[str, str]:
    return {"WEIR_CONNECTIONS": f'{{ otel = {{ url = "{collector.url}" }} }}', "WEIR_TRACES_TO": "otel",
            "WEIR_TRACES_ONE_IN": "1"}


# limit: Audit and usage: traces of a node that wait
@pytest.mark.slow
def test_limit_of_the_traces_that_wait_for_apply() -> None:
    gate = ApplyGate()
    with Service(lambda _: {}) as collector, Server(env=tracing_to(collector) | gate.env) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        with gate.closed():
            send_traced(server, 2000)
            assert traces(server, "dropped") == 0
            send_traced(server, 2500)
            assert traces(server, "dropped") > 0
        becomes(lambda: traces(server, "exported") + traces(server, "dropped"), 4500, "each trace is counted")


# limit: Audit and usage: traces of a node in one second
@pytest.mark.slow
def test_limits_of_the_traces_that_wait() -> None:
    may_answer = threading.Event()
    with Service(lambda _: may_answer.wait(PATIENCE) and {}) as collector, Server(env=tracing_to(collector)) as server:
        send_traced(server, 1)
        wait_for(lambda: collector.requests, "an export that hangs")
        send_traced(server, 2000)
        assert traces(server, "dropped") == 0
        send_traced(server, 2500)
        may_answer.set()
        becomes(lambda: traces(server, "exported") + traces(server, "dropped"), 4501, "each trace is counted")
        assert traces(server, "dropped") > 0
        assert max(request.body.count(b"POST /v1/streams") for request in collector.requests) == 2000


# limit: Kafka: a request
# limit: Kafka: a request before the login
# limit: Kafka: time to log in
@pytest.mark.costly
def test_limits_of_a_kafka_request_and_of_the_login() -> None:
    with KafkaServer(env=KEYS) as server, capped(server):
        silent, logged_in = Wire(server.kafka), Wire(server.kafka)
        assert logged_in.log_in("ops", "ops") == 0
        for size, logs_in in (512 << 10, False), (64 * MIB, True):
            wire = Wire(server.kafka)
            assert not logs_in or wire.log_in("ops", "ops") == 0
            assert wire.ask(API_VERSIONS, 0, bytes(size - 20), "h[hhh]")[0] == 0
            wire.socket.sendall(pack("i", 10 * size))
            assert wire.is_closed_by_server()
        assert silent.is_closed_by_server() and logged_in.metadata()["controller"] == 1


# limit: Kafka: a Fetch
# limit: Kafka: time that a Fetch waits
# limit: Kafka: time to send a request
@pytest.mark.costly
@pytest.mark.hurried
def test_limits_of_a_kafka_fetch() -> None:
    with KafkaServer() as server, concurrent.futures.ThreadPoolExecutor() as pool:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        for n in range(20):
            assert server.post("s", json.dumps({"text": noise(1_000_000, n)}))[0] == 200
        wire = Wire(server.kafka)
        assert wire.offset_at("s", -1) == (0, 20)
        assert [len(wire.fetch("s", first, bytes_max=1 << 30)[2]) for first in (12, 0)] == [8, 8]
        waiting = pool.submit(wire.fetch, "s", 20, wait_ms=2 * 10 ** 9)
        wait_for(waiting.done, "the end of the wait")
        assert waiting.result() == (0, 20, [])
        slow, begun = [Wire(server.kafka) for _ in range(3)], time.monotonic()
        for one in slow:  # together they want more than the memory for requests
            pool.submit(one.socket.sendall, pack("i", 60 * MIB) + bytes(50 * MIB))
        closed = 'weir_kafka_closed_total{reason="deadline"}'
        assert seconds_until(lambda: server.metric(closed), "the end of a slow request", begun) >= 9
        assert wire.metadata()["controller"] == 1
        for one in slow:
            with contextlib.suppress(OSError):
                one.socket.shutdown(socket.SHUT_RDWR)


# limit: Kafka: connections
@pytest.mark.costly
def test_limit_of_kafka_connections() -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if limit < 16_384:
        raise Skip("the system allows fewer than 16,384 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    with KafkaServer() as server:
        address = server.kafka
        wires = [Wire(address) for _ in range(4096)]
        becomes(lambda: server.metric("weir_kafka_connections"), 4096, "all connections")
        assert all(Wire(address).is_closed_by_server() for _ in range(1000))
        assert wires[-1].metadata()["controller"] == 1 and peak_memory(server.pid()) < 400 * MIB


# limit: Kafka: series of `weir_group_lag_events`
# limit: Kafka: series of `weir_group_members`
@pytest.mark.slow
def test_limits_of_the_series_of_consumer_groups() -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        address, made = server.kafka, 0

        def join(number: int) -> None:
            with contextlib.closing(Wire(address)) as wire:
                assert wire.commit(f"g{number}", "s", 0, wire.join_alone(f"g{number}", "s")) == 0
        patiently(lambda: [Wire(address).commit("g0", "s", 0)])
        for count in 1000, 1500:
            with concurrent.futures.ThreadPoolExecutor(250) as pool:
                list(pool.map(join, range(made, count)))
            made = count
            assert server.sql("SELECT count(*) FROM sys.groups UNION ALL SELECT count(*) FROM sys.group_offsets") == [
                [count], [count]]
            text = server.request("GET", "/metrics")[2]
            assert text.count(b"\nweir_group_lag_events{") == text.count(b"\nweir_group_members{") == 1000
