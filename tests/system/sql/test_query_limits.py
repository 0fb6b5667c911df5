"""The limits of the manual, each just below it and far beyond it, where a quick error names the limit."""
import contextlib
import gzip
import json
import re
import struct
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import pytest

from support import kafka, kafka_port, serving
from support.foreign import series, snappy
from support.harness import QUERY_MS, Server, peak_memory, wait_for, wait_live
from support.kafka_port import KafkaServer, pack
from support.kafka_transactions import Producer, ask_flexible, compact, patiently
from support.listeners import WebSocket
from support.postgres import PostgresServer, Wire, connect
from support.services import Service


def listed(item: str, count: int, between: str = ", ") -> str:
    return between.join(item.replace("#", str(n)) for n in range(count))


def nested(before: str, count: int, after: str, middle: str = "1") -> str:
    return listed(before, count, "") + middle + after * count


def chain(create: str, count: int) -> list[str]:
    """Each `@` reads the one before it, which is `$`."""
    names = ["s"] + [f"{create.split()[1].lower()}_{count}_{n}" for n in range(count)]
    return [create.replace("@", name).replace("$", source) for source, name in zip(names, names[1:])]


class Request(NamedTuple):
    method: str
    path: str
    body: Any = None


Answer = tuple[int, str]
Sent = str | Request | Callable[[Any], Answer] | list[Any]


def send(server: Any, sent: Sent) -> Answer:
    """Of a list, it returns the first answer that is an error, or else the last one."""
    for one in sent if isinstance(sent, list) else [sent]:
        if callable(one):
            status, answer = one(server)
        else:
            method, path, body = Request("POST", "/v1/sql", {"query": one, "timeout_ms": QUERY_MS}) if isinstance(
                one, str) else one
            kind = "text/plain" if isinstance(body, bytes) else "application/json"
            status, _, got = server.request(method, path, body if isinstance(body, bytes | None) else json.dumps(body),
                                            {"Content-Type": kind, **getattr(server, "login", {})})
            answer = got[:2000].decode(errors="replace")
        if status >= 300:
            break
    return status, answer


def finds(query: str) -> Callable[[Any], Answer]:
    """For a limit that refuses no request: a row of the query counts as the refusal."""
    def look(server: Any) -> Answer:
        rows = server.sql(query)
        return (400 if rows else 200), json.dumps(rows)
    return look


def schema(subject: str, definition: Any, references: Iterable[str] = ()) -> Request:
    return Request("POST", f"/registry/subjects/{subject}/versions",
                   {"schemaType": "JSON", "schema": json.dumps(definition),
                    "references": [{"name": name, "subject": name, "version": 1} for name in references]})


def schema_of_parts(name: str, count: int, size: int) -> list[Request]:
    parts = [f"{name}{n}" for n in range(count)]
    return [*(schema(part, {"description": part + "x" * size}) for part in parts),
            schema(f"{name}_of_{count}", {"anyOf": [{"$ref": part} for part in parts]}, parts)]


def dashboard(name: str, size: int) -> Request:
    tiles = [{"title": "t", "sql": f"SELECT '{'x' * (size // 10)}'"}] * 10
    return Request("PUT", f"/v1/dashboards/{name}", {"title": "t", "tiles": tiles})


def numbers(count: int) -> str:
    return f"(WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < {count}) SELECT i FROM r)"


def send_labels(count: int) -> Callable[[Any], Answer]:
    body = snappy(series("up", {f"l{n}": "x" for n in range(count - 1)}, [(1_700_000_000_000, 1)]))
    headers = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}

    def write(server: Any) -> Answer:
        status, _, answer = server.request("POST", "/api/v1/write", body, headers)
        return status, answer.decode()
    return write


def propose_columns(count: int) -> Callable[[Any], Answer]:
    def ask(server: Any) -> Answer:
        body = json.dumps({f"c{n}": n for n in range(count)})
        proposal = json.loads(server.request("POST", "/v1/streams/new/proposal", body)[2])
        return (200 if len(proposal["columns"]) >= count else 400), json.dumps(proposal["notes"])
    return ask


def resend_letters(count: int) -> Callable[[Any], Answer]:
    def resend(server: Any) -> Answer:
        server.sql(f"CREATE STREAM letters{count} (k INTEGER NOT NULL)")
        server.post(f"letters{count}", "{}\n" * count)
        path, body = f"/v1/streams/letters{count}/dead-letters/resend", '{"set": [{"path": "$.k", "value": 1}]}'
        answer = json.loads(server.request("POST", path, body)[2])
        [[stored]] = server.sql(f"SELECT count(*) FROM letters{count}")
        return (200 if stored == count else 400), f"{stored} are stored" if answer.get("next") else ""
    return resend


def subscribe(count: int) -> Callable[[Any], Answer]:
    def ask(server: Any) -> Answer:
        with WebSocket(server) as socket:
            for number in range(count):
                socket.say(op="sub", id=number + 1, topic="streams/s")
                while (heard := socket.hear()).get("id") != number + 1:
                    pass
                if heard["op"] != "subscribed":
                    return 400, json.dumps(heard)
        return 200, ""
    return ask


def read_with_token(query: str) -> Callable[[Any], Answer]:
    def read(server: Any) -> Answer:
        status, _, body = serving.ask(server, serving.token(server, "ops", queries=[query], parameters="none"), query)
        return status, body[:2000].decode()
    return read


def add_connection(name: str, headers: int = 0) -> Callable[[Any], Answer]:
    return lambda server: send(server, Request("PUT", f"/v1/connections/{name}", {
        "url": server.receiver, "headers": [f"X-{n}: a" for n in range(headers)]}))


def on_kafka(ask: Callable[[kafka_port.Wire], int]) -> Callable[[Any], Answer]:
    def run(server: Any) -> Answer:
        with contextlib.closing(kafka_port.Wire(server.kafka)) as wire:
            try:
                code = ask(wire)
            except (ConnectionError, struct.error):
                return 400, "closed"
        return (400 if code else 200), f"code {code}"
    return run


def produce_zipped(count: int, size: int) -> Callable[[Any], Answer]:
    def record(number: int) -> bytes:
        body = b"\0\0" + kafka.varint(number) + b"\1" + kafka.varint(size) + b"1" * size + b"\0"
        return kafka.varint(len(body)) + body
    records = gzip.compress(b"".join(map(record, range(count))), 1)
    checked = struct.pack(">hiqqqhii", 1, count - 1, 5000, 5000, -1, -1, -1, count) + records
    batch = struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, kafka.crc32c(checked)) + checked
    body = pack("ShiA", None, -1, 30_000, kafka_port.one_partition("topic", pack("iB", 0, batch)))
    return on_kafka(lambda wire: wire.ask(kafka.PRODUCE, 8, body, "[S[ihqqq[iS]S]]i")[0][0][1][0][1])


def commit(group: str, partitions: int = 1, note: int = 0) -> Callable[[Any], Answer]:
    offsets = [pack("iqS", partition, 0, "x" * note) for partition in range(partitions)]
    body = pack("SiSA", group, -1, "", [pack("SA", "topic", offsets)])
    return on_kafka(lambda wire: patiently(
        lambda: [max(code for _, code in wire.ask(kafka_port.OFFSET_COMMIT, 5, body, "i[S[ih]]")[1][0][1])])[0])


def join(session_ms: int) -> Callable[[Any], Answer]:
    body = pack("SiSSA", f"g{session_ms}", session_ms, "", "consumer", [pack("SB", "range", b"")])
    return on_kafka(lambda wire: patiently(lambda: wire.ask(kafka_port.JOIN_GROUP, 0, body, "hiSSS[SB]"))[0])


def join_by_pattern(size: int) -> Callable[[Any], Answer]:
    length = bytes([(size + 1) & 127 | 128, (size + 1) >> 7])
    body = compact("g") + compact(f"m{size}") + pack("ibbib", 0, 0, 0, 60_000, 0) + length + b"a" * size + b"\0\1"
    return on_kafka(lambda wire: patiently(lambda: struct.unpack_from(">h", ask_flexible(wire, 68, 1, body)))[0])


class Limit(NamedTuple):
    sized: Callable[[int], Sent]
    below: int
    beyond: int
    named: str


SQL_LIMITS = [
    Limit(lambda n: f"SELECT length('{'x' * n}') AS n", 2_000_000, 30_000_000, "16777216 bytes"),
    Limit(lambda n: f"SELECT 7 IN ({listed('#', n)})", 5000, 300_000, "250000 words"),
    Limit(lambda n: f"SELECT {listed('1', n)}", 2000, 4000, "2000 columns"),
    Limit(lambda n: f"SELECT 1 AS n ORDER BY {listed('n', n)}", 500, 4000, "2000 terms"),
    Limit(lambda n: "SELECT " + nested("(", n, " OR 0)"), 240, 20_000, "250 levels"),
    Limit(lambda n: "SELECT " + listed("1", n, " + "), 590, 20_000, "600 operators"),
    Limit(lambda n: nested("SELECT * FROM (", n, ")", "SELECT 1"), 14, 60, "15 subqueries"),
    Limit(lambda n: "SELECT " + nested("abs(", n, ")"), 28, 200, "30 function calls"),
    Limit(lambda n: f"SELECT coalesce({listed('1', n)})", 127, 1000, "127 arguments"),
    Limit(lambda n: listed("SELECT 1", n, " UNION "), 500, 5000, "500 queries"),
    Limit(lambda n: f"SELECT length(lpad('x', {n}))", 100_000, 10 ** 9, "16777216 bytes"),
    Limit(lambda n: f"SELECT 'a' LIKE '{'a' * n}'", 50_000, 500_000, "50000 bytes"),
    Limit(lambda n: f"SELECT 'a' ~ '{'a' * n}'", 32_768, 500_000, "32768 bytes"),
    Limit(lambda n: f"SELECT repeat('a', {n}) ~ '{'b' * 20_000}'", 70_000, 900_000, "can search at most"),
    Limit(lambda n: f"SELECT regexp_replace(repeat('a', {n}), 'a.z+y|a', '', 'g')", 10_000, 900_000,
          "1073741824 bytes"),
    Limit(lambda n: f"SELECT length(zeroblob({n}))", 16 << 20, 10 ** 9, "16777216 bytes"),
]
DEFINITION_LIMITS = [
    Limit(lambda n: f"CREATE STREAM wide{n} ({listed('c# TEXT', n)})", 200, 2000, "200 columns"),
    Limit(lambda n: f"CREATE STREAM split{n} (a TEXT) PARTITIONS {n}", 256, 10 ** 6, "256"),
    Limit(lambda n: f"CREATE STREAM {'n' * n} (a TEXT)", 249, 50_000, "249"),
    Limit(lambda n: f"CREATE STREAM long{n} (a TEXT DEFAULT '{'x' * n}')", 99_000, 5_000_000, "100000 bytes"),
    Limit(lambda n: f"CREATE STREAM deep{n} AS SELECT {nested('(', n, ' OR k = 1)', 'k = 0')} AS x FROM s",
          200, 2000, "200 levels"),
    Limit(lambda n: f"CREATE STREAM sum{n} AS SELECT {listed('k', n, ' + ')} AS x FROM s", 490, 590, "499"),
    Limit(lambda n: f"CREATE STREAM path{n} (a TEXT FROM '${'.a' * n}')", 16, 1000, "16"),
    Limit(lambda n: f"CREATE VIEW plain{n} AS SELECT '{'x' * n}' AS a", 32_000, 90_000, "32"),
    Limit(lambda n: f"CREATE MATERIALIZED VIEW hop{n} AS SELECT window_start, count(*) AS n FROM HOP(s, {n}s, 1s) "
                    "GROUP BY window_start", 1000, 10 ** 6, "1000"),
    Limit(lambda n: f"CREATE STREAM union{n} AS {listed('SELECT k FROM s', n, ' UNION ALL ')}", 16, 1000, "16"),
    Limit(lambda n: f"CREATE STREAM items{n} AS SELECT {listed('k AS c#', n)} FROM s", 199, 2000, "200 columns"),
    Limit(lambda n: f"CREATE STREAM over{n} AS SELECT {listed('lag(k, 1#) OVER (ORDER BY ts) AS c#', n)} FROM s "
                    "LATENESS 1s", 32, 150, "32"),
    Limit(lambda n: f"CREATE STREAM joins{n} AS SELECT s.k FROM s {listed('JOIN t AS t# ON t#.k = s.k', n, ' ')}",
          8, 200, "8"),
    Limit(lambda n: f"CREATE MATERIALIZED VIEW top{n} AS SELECT k FROM t ORDER BY k LIMIT {n}", 10_000, 10 ** 9,
          "10000"),
    Limit(lambda n: chain("CREATE STREAM @ AS SELECT k FROM $", n), 8, 80, "8"),
    Limit(lambda n: chain("CREATE VIEW @ AS SELECT k FROM $", n), 8, 80, "8"),
    Limit(lambda n: f"CREATE MATERIALIZED VIEW slow{n} AS SELECT count(*) AS n FROM s REFRESH EVERY 1h TIMEOUT {n}m",
          60, 6000, "1h"),
    Limit(lambda n: f"CREATE MATERIALIZED VIEW often{n} AS SELECT count(*) AS n FROM t REFRESH EVERY {n}ms",
          100, 1, "100 ?ms"),
    Limit(lambda n: f"CREATE ALERT long{n} AS SELECT 1 FROM s WHERE k = length('{'x' * n}')", 16_000, 90_000, "16"),
    Limit(lambda n: f"CREATE ALERT each{n} AS SELECT {listed('k AS c#', n)} FROM s EACH ({listed('c#', n)})",
          8, 100, "8"),
    Limit(lambda n: f"CREATE QUERY long{n} AS SELECT length('{'x' * n}') AS n", 65_000, 99_000, "64 KiB"),
    Limit(lambda n: f"CREATE QUERY declared{n} ({listed(':p# INTEGER', n)}) AS SELECT {listed(':p# AS c#', n)}",
          32, 100, "32"),
]
REQUEST_LIMITS = [
    Limit(lambda n: ["CREATE OR REPLACE QUERY q (:a TEXT) AS SELECT :a AS a",
                     Request("GET", f"/v1/queries/q/rows?a={'x' * n}")], 4096, 8000, "4096"),
    Limit(lambda n: ["CREATE OR REPLACE QUERY q (:a INTEGER[]) AS SELECT 1 IN (:a) AS a",
                     Request("GET", f"/v1/queries/q/rows?a={listed('1', n, ',')}")], 1000, 2000, "1000"),
    Limit(lambda n: Request("POST", "/v1/sql", {"query": "SELECT ?65535", "params": [0] * n}),
          65_535, 1_000_000, "65535"),
    Limit(lambda n: schema("n" * n, {"type": "object"}), 255, 5000, "255"),
    Limit(lambda n: schema(f"long{n}", {"description": "x" * n}), 250_000, 900_000, "256"),
    Limit(lambda n: schema(f"deep{n}", json.loads(nested('{"not":', n, "}", "{}"))), 60, 500, "64"),
    Limit(lambda n: schema(f"patterns{n}", {"anyOf": [{"pattern": f"a{i}"} for i in range(n)]}), 200, 2000, "200"),
    Limit(lambda n: schema_of_parts("small", n, 0), 100, 150, "100"),
    Limit(lambda n: schema_of_parts("large", n, 200_000), 5, 10, "1 MiB"),
    Limit(lambda n: [f"CREATE QUERY many{n} AS SELECT 1 IN ({listed(':p#', n)}) AS a",
                     Request("GET", f"/v1/queries/many{n}/rows?{listed('p#=1', n, '&')}")], 64, 640, "64"),
    Limit(lambda n: dashboard("large", n), 125_000, 500_000, "128 KiB"),
    Limit(lambda n: Request("POST", "/v1/plan", b"-- " + b"x" * n), 16_000_000, 30_000_000, "16777216"),
    Limit(lambda n: Request("POST", "/v1/streams/new/proposal", b'{"a": "%s"}\n' % (b"x" * 990) * (n // 1000)),
          5_200_000, 20_000_000, "5242880"),
    Limit(propose_columns, 199, 2000, "199"),
    Limit(lambda n: Request("POST", "/v1/streams/s/dead-letters/resend", {"set": [{"path": "$.k", "value": "x" * n}]}),
          1_000_000, 5_000_000, "1048576"),
    Limit(lambda n: Request("POST", "/v1/streams/s/dead-letters/resend", {"set": [{"path": "$.k", "value": 1}] * n}),
          32, 1000, "32"),
    Limit(resend_letters, 500, 5000, "500"),
    Limit(send_labels, 1000, 10_000, "1000 labels"),
    Limit(subscribe, 64, 640, "64"),
    Limit(lambda n: add_connection("headers", n), 20, 200, "20 headers"),
]
POINT = "'timestamp', '2026-01-01T00:00:00Z', 'temporality', 'delta', 'count', 1"
DATA_LIMITS = [
    Limit(lambda n: f"SELECT repeat('a', {n}) LIKE '%{'a_' * 5000}b%'", 12_000, 9_000_000, "200000000 steps"),
    Limit(lambda n: f"SELECT otel_rate(json_object({POINT}, 'attributes', i)) FROM {numbers(n)}",
          100_000, 1_000_000, "100000 series"),
    Limit(lambda n: f"SELECT otel_percentile(json_object({POINT}, 'explicit_bounds', json_array(i), 'bucket_counts', "
                    f"json_array(1, 0)), 0.5) FROM {numbers(n)}", 99_000, 1_000_000, "100000 series or histogram"),
    Limit(lambda n: f"CREATE MATERIALIZED VIEW rows{n} AS SELECT i FROM {numbers(n)} REFRESH EVERY 1h",
          100_000, 1_000_000, "100000"),
    Limit(lambda n: [f"CREATE STREAM parts{n} (k INTEGER) PARTITIONS {n // 2}",
                     f"CREATE STREAM both{n} AS {listed(f'SELECT k FROM parts{n}', 2, ' UNION ALL ')}"],
          256, 512, "256"),
    Limit(lambda n: ["CREATE STREAM IF NOT EXISTS made AS SELECT length(repeat('a', k)) AS n FROM s",
                     lambda server: wait_live(server, "made") or (200, ""), f"INSERT INTO s VALUES ({n}, now())",
                     finds("SELECT reason FROM made_dead_letters")], 65_536, 10 ** 9, "failed_expression"),
    Limit(lambda n: [schema("list", {"items": {"type": "integer"}}),
                     "CREATE STREAM IF NOT EXISTS checked (k INTEGER) SCHEMA 'list'",
                     Request("POST", "/v1/streams/checked/events", {"a": [0] * n}),
                     finds("SELECT reason FROM checked_dead_letters")], 990_000, 3_000_000, "schema_violation"),
]
KEY_LIMITS = [
    Limit(lambda n: [*(f"CREATE OR REPLACE QUERY q{i} AS SELECT 1 AS a" for i in range(n)),
                     Request("POST", "/v1/tokens", {"queries": [f"q{i}" for i in range(n)], "parameters": "none"})],
          32, 100, "32"),
    Limit(lambda n: [f"CREATE QUERY fixed{n} ({listed(':p# INTEGER', n)}) AS SELECT {listed(':p# AS c#', n)}",
                     Request("POST", "/v1/tokens", {"queries": [f"fixed{n}"],
                                                    "parameters": {f"p{i}": 1 for i in range(n)}})], 8, 32, "8"),
    Limit(lambda n: [f"CREATE QUERY result{n} AS SELECT repeat('x', 1000) AS a FROM {numbers(n)}",
                     read_with_token(f"result{n}")], 8000, 10_000, "8 MiB"),
]
# Kafka's errors are codes.
KAFKA_LIMITS = [
    Limit(lambda n: produce_zipped(n, 1_000_000), 16, 60, "code 10"),
    Limit(lambda n: produce_zipped(1, n), 9_900_000, 16_000_000, "code 10"),
    Limit(lambda n: produce_zipped(n, 1), 500_000, 600_000, "code 10"),
    Limit(lambda n: commit("g" * n), 255, 5000, "code 24"),
    Limit(lambda n: commit("noted", note=n), 4096, 30_000, "code 12"),
    Limit(lambda n: [commit(f"large{i}", 256, 4000) for i in range(n)], 15, 150, "code 28"),
    Limit(join, 1_800_000, 10 ** 9, "code 26"),
    Limit(join, 1000, 1, "code 26"),
    Limit(join_by_pattern, 1000, 10_000, "code 128"),
    Limit(lambda n: on_kafka(lambda wire: Producer(wire, "slow", n).code), 86_400_000, 2 * 10 ** 9, "code 50"),
    Limit(lambda n: on_kafka(lambda wire: Producer(wire, "t" * n).code), 255, 5000, "code 42"),
]


def counted(one: Callable[[int], Sent], below: int, named: str) -> Limit:
    """The objects that were made below the limit are still there beyond it."""
    return Limit(lambda n: [one(i) for i in range(0 if n == below else below, n)], below, below + 1000, named)


# Each of these leaves no room for others of its kind.
TOTALS = {
    "flows": counted(lambda i: f"CREATE TABLE t{i} (k INTEGER PRIMARY KEY)", 999, "1000"),
    "plain_views": counted(lambda i: f"CREATE VIEW v{i} AS SELECT 1 AS a", 1000, "1000"),
    "dashboards": counted(lambda i: dashboard(f"d{i}", 0), 200, "200"),
    "dashboard_bytes": counted(lambda i: dashboard(f"d{i}", 125_000), 64, "8 MiB"),
    "versions": counted(lambda i: [Request("PUT", "/registry/config", {"compatibility": "NONE"}),
                                   schema("one", {"description": str(i)})][i > 0], 1001, "1000"),
    "schema_bytes": counted(lambda i: schema(f"s{i}", {"description": f"{i:250000}"}), 64, "16 MiB"),
    "connections": counted(lambda i: add_connection(f"c{i}"), 100, "100"),
    "alerts": counted(lambda i: f"CREATE ALERT a{i} AS SELECT 1 FROM s EVERY 1h", 200, "200"),
    "silences": counted(lambda i: f"SILENCE ALERT sys.stream_silent ON 's{i}' FOR 1h", 100, "100"),
    "offsets": counted(lambda i: commit(f"g{i}", 250), 800, "code 28"),
}
TABLES = {"queries": SQL_LIMITS, "definitions": DEFINITION_LIMITS, "requests": REQUEST_LIMITS, "data": DATA_LIMITS,
          "keys": KEY_LIMITS, "kafka": KAFKA_LIMITS, **{name: [limit] for name, limit in TOTALS.items()}}


@pytest.mark.parametrize("table", [
    pytest.param(name, marks=pytest.mark.slow if name in ("flows", "versions", "offsets") else pytest.mark.costly)
    for name in TABLES])
def test_query_limits_give_their_number(table: str) -> None:
    """A query's own process is held to its memory, and each request to its time limit."""
    has_keys = table == "keys"
    with Service(lambda _: (200, b"", {})) as receiver, KafkaServer(
            env={"WEIR_OUTBOUND_ALLOW": f"127.0.0.1:{receiver.port}", **(serving.KEYS if has_keys else {})}) as server:
        vars(server).update(receiver=receiver.url, login=serving.bearer("ops") if has_keys else {})
        assert send(server, ["CREATE STREAM s (k INTEGER, ts TIMESTAMP) EVENT TIME ts PARTITIONS 1",
                             "CREATE TABLE t (k INTEGER PRIMARY KEY)",
                             "CREATE STREAM topic " + kafka.TOPIC.format(256)])[0] == 200
        faults = []
        for limit in TABLES[table]:
            status, answer = send(server, limit.sized(limit.below))
            if status >= 300:
                faults.append(f"below {limit.below}: {answer[:300]}")
            status, answer = send(server, limit.sized(limit.beyond))
            if status not in (400, 409, 413, 422) or not re.search(rf"\b{limit.named}\b", answer.replace(",", "")):
                faults.append(f"beyond {limit.below}: {answer[:300]}")
        assert not faults, "\n".join(faults)
        assert peak_memory(server.pid()) < 400 << 20


CHAINS = [
    (listed("k = #", 1100, " OR "), 1),
    (listed("k <> 1#", 1100, " AND "), 1),
    ("(" * 150 + "k = 0" + listed(" OR k = #)", 150, ""), 1),
    (nested("CASE WHEN k = # THEN # ELSE ", 100, " END", "-1"), 7),
    ("(" * 150 + "k" + " + 1)" * 150, 157),
    ("k" + " + k - 1" * 200, 1207),
    (f"length({listed('k', 300, ' || ')})", 300),
    ("length(lpad('a', 5000, 'x'))", 5000),
]


@pytest.mark.costly
def test_long_chains_work_on_both_ports_and_in_flows() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (k INTEGER)")
        server.post("s", '{"k": 7}')
        for number, (chain, want) in enumerate(CHAINS):
            assert server.sql(f"SELECT {chain} AS x FROM s") == [[want]], number
            assert session.execute(f"SELECT {chain} AS x FROM s").fetchall() == [(want,)], number
            server.sql(f"CREATE STREAM d{number} AS SELECT {chain} AS x FROM s")
            wait_live(server, f"d{number}")
            assert server.sql(f"SELECT x FROM d{number}") == [[want]], number


def test_a_flow_with_a_failing_constant_is_refused() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, t TEXT)")
        for constant, why in [("lpad('a', 500000, 'x')", "too big"), ("split_part('a', ',', 0)", "counts parts from 1"),
                              ("json('{')", "JSON")]:
            for create in [f"STREAM d AS SELECT k, t || {constant} AS x FROM s",
                           f"STREAM d AS SELECT k FROM s WHERE k > 5 AND t = {constant}",
                           f"MATERIALIZED VIEW d AS SELECT k, max({constant}) AS x FROM s GROUP BY k"]:
                status, answer = send(server, "CREATE " + create)
                assert status == 400 and "reads no column" in answer and why in answer, (create, answer)
        assert "for every short text" in send(server, "CREATE STREAM d AS SELECT lpad(t, 100000) AS t FROM s")[1]
        server.sql("CREATE STREAM d AS SELECT CASE WHEN k > 0 THEN t ELSE json('{') END AS t FROM s")
        wait_live(server, "d")
        server.post("s", '{"k": 1, "t": "a"}')
        assert server.sql("SELECT t FROM d") == [["a"]]


@pytest.mark.costly
def test_a_parameter_can_be_as_large_as_an_event() -> None:
    text, keys = "it's é" * 200_000, [f"{n:036}" for n in range(5000)]
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (k TEXT PRIMARY KEY, doc TEXT)")
        session.execute("INSERT INTO t VALUES (%s, %s)", ["a", text])
        server.sql("INSERT INTO t VALUES (?, ?)", params=["b", text[:600_000]])
        assert session.execute("SELECT k FROM t WHERE doc = %s", [text]).fetchall() == [("a",)]
        session.execute("UPDATE t SET doc = %s WHERE k = 'b'", [text[:300_000]])
        assert server.sql("SELECT length(doc) FROM t ORDER BY k") == [[len(text)], [300_000]]
        session.execute("UPDATE t SET doc = doc || %s WHERE k = 'b'", [text * 2])
        assert server.sql("SELECT length(doc) FROM t WHERE k = 'b'") == [[300_000 + 2 * len(text)]]
        server.sql("CREATE TABLE ids (k TEXT PRIMARY KEY)")
        server.sql("INSERT INTO ids (k) VALUES " + ", ".join(f"('{key}')" for key in keys))
        wait_for(lambda: server.sql("SELECT count(*) FROM ids") == [[5000]], "all rows")
        assert server.sql(f"SELECT count(*) FROM ids WHERE k IN ({listed('?', 5000)})", params=keys) == [[5000]]
        assert session.execute("DELETE FROM ids WHERE k = ANY(%s)", [keys]).rowcount == 5000
        assert "65535" in server.sql_answer("SELECT 1", params=[1] * 200_000)[2].decode()
        with contextlib.closing(Wire(server.postgres)) as wire:
            wire.socket.sendall(b"Q" + (200_000_000).to_bytes(4, "big"))
            assert b"the limit is 16777216" in wire.input.read()


@pytest.mark.costly
def test_stored_flows_take_long_patterns_from_the_raise_to_format_11() -> None:
    def send(server: Any, number: int) -> None:
        event = {"n": number, "body": "ab  " * 30_000, "rule": "%" + "ab  " * 40}
        assert server.post("s", json.dumps(event))[0] == 200

    with Server(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        server.sql("CREATE STREAM s (n INTEGER, body TEXT, rule TEXT)")
        server.sql(r"CREATE STREAM d AS SELECT n, length(regexp_replace(body, '\s+', ' ', 'g')) AS size, "
                   "body LIKE rule AS is_like FROM s")
        wait_live(server, "d")
        send(server, 1)
        server.stop()
        del server.env["WEIR_STORAGE_HOLD_FORMAT"]
        server.start()
        send(server, 2)
        for _ in range(2):
            assert server.sql("SELECT * FROM d ORDER BY n ALLOW STALE") == [[1, None, None], [2, 90_000, True]]
            server.kill()
            server.start()
