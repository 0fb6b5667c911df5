"""The limits of the manual, each just below it and far beyond it, where a quick error names the limit."""
import contextlib
import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest

from support.harness import Server, peak_memory, wait_for, wait_live
from support.postgres import PostgresServer, Wire, connect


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


def send(server: Any, sent: str | Request | list[Any]) -> tuple[int, str]:
    """Of a list, it returns the first answer that is an error, or else the last one."""
    for one in sent if isinstance(sent, list) else [sent]:
        status, _, answer = server.sql_answer(one) if isinstance(one, str) else server.request(
            one.method, one.path, one.body and json.dumps(one.body), {"Content-Type": "application/json"})
        if status >= 300:
            break
    return status, answer[:2000].decode(errors="replace")


def schema(subject: str, definition: Any) -> Request:
    return Request("POST", f"/registry/subjects/{subject}/versions",
                   {"schemaType": "JSON", "schema": json.dumps(definition)})


class Limit(NamedTuple):
    sized: Callable[[int], str | Request | list[Any]]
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
]


@pytest.mark.costly
@pytest.mark.parametrize("limits", [SQL_LIMITS, DEFINITION_LIMITS, REQUEST_LIMITS],
                         ids=["queries", "definitions", "requests"])
def test_query_limits_give_their_number(limits: list[Limit]) -> None:
    """A query's own process is held to its memory, and each request to its time limit."""
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, ts TIMESTAMP) EVENT TIME ts PARTITIONS 1")
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY)")
        faults = []
        for limit in limits:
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
