"""The limits of the manual, each just below it and far beyond it, where a quick error names the limit."""
import contextlib
import gzip
import json
import re
import struct
import zlib
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import pytest

from support import kafka, kafka_port, serving
from support.caps import cpu_seconds_of
from support.foreign import field, label_fields, series, snappy, varint
from support.harness import QUERY_MS, Server, peak_memory, wait_for, wait_live
from support.kafka_port import KafkaServer, pack
from support.kafka_transactions import TXN_OFFSET_COMMIT, Producer, ask_flexible, compact, patiently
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
        if isinstance(one, list):
            status, answer = send(server, one)
        elif callable(one):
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


def gives(query: str, want: Any, **members: Any) -> Callable[[Any], Answer]:
    """`want` is the first value of the first row. Another result is neither a success nor a refusal."""
    def ask(server: Any) -> Answer:
        status, _, answer = server.sql_answer(query, **members)
        is_wrong = status == 200 and json.loads(answer)["rows"][0][0] != want
        return (500 if is_wrong else status), answer[:2000].decode()
    return ask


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
    return push(series("up", {f"l{n}": "x" for n in range(count - 1)}, [(1_700_000_000_000, 1)]))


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


def add_connection(name: str, headers: int = 0, **members: str) -> Callable[[Any], Answer]:
    return lambda server: send(server, Request("PUT", f"/v1/connections/{name}", {
        "url": server.receiver, "headers": [f"X-{n}: a" for n in range(headers)], **members}))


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


def join_with(size: int) -> Callable[[Any], Answer]:
    body = pack("SiSSA", f"large{size}", 60_000, "", "consumer", [pack("SB", "range", bytes(size))])
    return on_kafka(lambda wire: patiently(lambda: wire.ask(kafka_port.JOIN_GROUP, 0, body, "hiSSS[SB]"))[0])


def stage_offsets(count: int) -> Callable[[Any], Answer]:
    def ask(wire: kafka_port.Wire) -> int:
        producer = Producer(wire, f"staging{count}")
        assert producer.add_group("staged") == 0
        offsets = [pack("iqS", partition, 0, "x" * 4096) for partition in range(count)]
        body = pack("SSqhA", producer.name, "staged", producer.id, producer.epoch, [pack("SA", "topic", offsets)])
        return int(patiently(lambda: wire.ask(TXN_OFFSET_COMMIT, 0, body, "i[S[ih]]")[1][0][1][0][1:])[0])
    return on_kafka(ask)


def produce_plain(size: int) -> Callable[[Any], Answer]:
    records = kafka.batch([(None, b"1" * (size // 4))] * 4)
    body = pack("ShiA", None, -1, 30_000, kafka_port.one_partition("small", pack("iB", 0, records)))
    return on_kafka(lambda wire: wire.ask(kafka.PRODUCE, 8, body, "[S[ihqqq[iS]S]]i")[0][0][1][0][1])


def push(body: bytes) -> Callable[[Any], Answer]:
    def write(server: Any) -> Answer:
        headers = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}
        status, _, answer = server.request("POST", "/api/v1/write", snappy(body), headers)
        return status, answer.decode()
    return write


def native_histogram(span: int) -> bytes:
    """It has one observation in each of two buckets, at the ends of the span."""
    def number(tag: int, value: int) -> Any:
        return varint(tag << 3) + varint(value)
    spans = b"".join(field(11, number(1, 2 * gap) + number(2, 1)) for gap in (0, span - 2))
    histogram = number(1, 2) + spans + number(12, 2) + number(12, 0) + number(15, 1_700_000_000_000)
    return bytes(field(1, label_fields(1, {"__name__": "h"}) + field(4, histogram)))


def follow_where(size: int) -> Callable[[Any], Answer]:
    def ask(server: Any) -> Answer:
        with WebSocket(server) as socket:
            socket.say(op="sub", id=1, topic="streams/s", where=f"k = length('{'x' * (size - 14)}')")
            while (heard := socket.hear()).get("id") != 1:
                pass
        return (200 if heard["op"] == "subscribed" else 400), json.dumps(heard)
    return ask


def live(*names: str) -> Callable[[Any], Answer]:
    def wait(server: Any) -> Answer:
        for name in names:
            wait_live(server, name)
        return 200, ""
    return wait


def caught_up(server: Any) -> Answer:
    """A query waits only a second for what was acknowledged before it."""
    wait_for(lambda: not json.loads(server.sql_answer("SELECT count(*) FROM s")[2]).get("behind"), "apply")
    return 200, ""


def over_table(select: str, rows: list[dict[str, Any]], want: Any) -> list[Sent]:
    """A view over a new table, which is `$`. `want` is its largest x. An incomplete view refuses its reader."""
    events = "".join(json.dumps({"k": n, "g": 0, **row}) + "\n" for n, row in enumerate(rows))
    name = f"r{zlib.crc32(select.encode())}_{len(events)}"
    return [f"CREATE TABLE {name} (k INTEGER PRIMARY KEY, g INTEGER, text TEXT, list JSON)",
            lambda server: (server.post(name, events)[0], ""), caught_up,
            f"CREATE MATERIALIZED VIEW {name}_v AS {select.replace('$', name)}", live(f"{name}_v"),
            gives(f"SELECT max(x) FROM {name}_v", want, require_current=True)]


def over_rows(select: str, rows: int, size: int, want: Any) -> list[Sent]:
    return over_table(select, [{"text": "x" * size}] * rows, want)


def over_pairs(select: str, rows: int, want: int) -> list[Sent]:
    """The rows come last, because a CREATE that computes their pairs may not end in its time."""
    table, post, wait, view, is_live, read = over_rows(select, rows, 0, want)
    return [table, view, is_live, post, wait, read]


def derived(select: str, events: list[dict[str, Any]], want: int) -> list[Sent]:
    """A stream derived from a new one, which is `$`. `want` is the sum of its x. A dead letter is the refusal.

    The last event comes in a request of its own.
    """
    lines = [json.dumps({"ts": 1_700_000_000_000, **event}) + "\n" for event in events]
    name = f"d{zlib.crc32(''.join([select, *lines]).encode())}"

    def post(server: Any) -> Answer:
        for body in filter(None, ["".join(lines[:-1]), lines[-1]]):
            status, answer = server.post(name, body)
            assert status == 200, answer
            server.sql("SELECT 1", min_index=answer["applied_index"])
        return 200, ""
    return [f"CREATE STREAM {name} (k INTEGER, text TEXT, list JSON, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1",
            f"CREATE STREAM {name}_d AS {select.replace('$', name)}", live(f"{name}_d"), post,
            finds(f"SELECT reason, message FROM {name}_d_dead_letters"), gives(f"SELECT sum(x) FROM {name}_d", want)]


def with_partners(count: int, size: int) -> list[Sent]:
    """The last event finds all the others."""
    return derived("SELECT length(b.text) AS x FROM $ a JOIN $ b ON a.ts = b.ts AND a.k = b.k + 1 "
                   "AND b.ts BETWEEN a.ts AND a.ts + 1s LATENESS 1h",
                   [{"k": 0, "text": "x" * size}] * count + [{"k": 1}], count * size)


def with_three_texts(size: int) -> list[Sent]:
    name = f"texts{size}"
    return [f"CREATE STREAM {name} (a TEXT, b TEXT, c TEXT)",
            f"CREATE MATERIALIZED VIEW {name}_v AS SELECT max(a) AS a, max(b) AS b, max(c) AS c FROM {name}",
            live(f"{name}_v"), Request("POST", f"/v1/streams/{name}/events", {"a": "x" * size}), caught_up,
            gives(f"SELECT length(a) FROM {name}_v", size, require_current=True)]


def updated(count: int, size: int) -> list[Sent]:
    name, events = f"updated{count}", "".join(f'{{"k":{n}}}\n' for n in range(count))
    return [f"CREATE TABLE {name} (k INTEGER PRIMARY KEY, text TEXT)",
            lambda server: (server.post(name, events)[0], ""), caught_up,
            f"UPDATE {name} SET text = repeat('x', {size})", caught_up,
            gives(f"SELECT sum(length(text)) FROM {name}", count * size)]


def send_publicly(events: Any) -> Callable[[Any], Answer]:
    def post(server: Any) -> Answer:
        body = json.dumps(events)
        made = send(server, Request("POST", f"/v1/keys/page{len(body)}?role=public&streams=visits&origins=*"))[1]
        status, _, answer = server.request("POST", f"/v1/public/visits?key={json.loads(made)['key']}", body)
        return status, answer[:2000].decode()
    return post


def refreshed(count: int, size: int) -> list[Sent]:
    return [f"CREATE MATERIALIZED VIEW rows{count} AS SELECT i, repeat('x', {size}) AS text FROM {numbers(count)} "
            "REFRESH EVERY 1h", caught_up, gives(f"SELECT count(*) FROM rows{count}", count)]


def with_defaults(count: int) -> list[Sent]:
    steps: list[Sent] = [f"CREATE STREAM defaults{count} (k INTEGER, a INTEGER DEFAULT 0) PARTITIONS 1"]
    for n in range(1, count + 1):
        steps += [Request("POST", f"/v1/streams/defaults{count}/events", {"k": n}),
                  f"ALTER STREAM defaults{count} ALTER COLUMN a SET DEFAULT {n}"]
    return steps


def reading_wide_streams(count: int) -> list[Sent]:
    """Each of the streams has some 48 KB of column names."""
    columns = listed(f"c#_{'x' * 236} TEXT", 200)
    return [*(f"CREATE STREAM IF NOT EXISTS named{n} ({columns})" for n in range(count)),
            f"CREATE QUERY bound{count} AS {listed('SELECT * FROM named#', count, ' UNION ALL ')}"]


class Limit(NamedTuple):
    sized: Callable[[int], Sent]
    below: int
    beyond: int
    named: str


SQL_LIMITS = [
    # limit: Queries: a statement
    Limit(lambda n: gives(f"SELECT length('{'x' * n}') AS n", n), 16_700_000, 30_000_000, "16777216 bytes"),
    Limit(lambda n: gives("SELECT length(?) + length(?)", 2 * n, params=["x" * n] * 2), 8_350_000, 15_000_000,
          "16777216 bytes"),
    # limit: Queries: words
    Limit(lambda n: gives(f"SELECT {n - 1} IN ({listed('#', n)})", True), 124_000, 1_000_000, "250000 words"),
    # limit: Queries: columns of a result
    Limit(lambda n: gives(f"SELECT {listed('1', n)}", 1), 2000, 20_000, "2000 columns"),
    Limit(lambda n: f"SELECT 1 AS n ORDER BY {listed('n', n)}", 500, 4000, "2000 terms"),
    # limit: Queries: levels of nesting
    Limit(lambda n: gives("SELECT " + nested("(", n, " OR 0)"), True), 245, 20_000, "250 levels"),
    Limit(lambda n: gives("SELECT " + nested("0 OR (", n, ")"), True), 122, 20_000, "250 levels"),
    # limit: Queries: operators
    Limit(lambda n: gives("SELECT " + listed("1", n, " + "), n), 590, 20_000, "600 operators"),
    # limit: Queries: subqueries
    Limit(lambda n: gives(nested("SELECT * FROM (", n, ")", "SELECT 1"), 1), 14, 60, "15 subqueries"),
    Limit(lambda n: gives("SELECT " + nested("abs(", n, ")"), 1), 28, 200, "30 function calls"),
    Limit(lambda n: gives("SELECT " + nested("2 - (", n, ")"), 1), 28, 100, "30 function calls"),
    # limit: Queries: arguments
    Limit(lambda n: gives(f"SELECT max({listed('#', n)})", n - 1), 127, 1000, "127 arguments"),
    # limit: Queries: queries joined
    Limit(lambda n: gives(f"SELECT count(*) FROM ({listed('SELECT #', n, ' UNION ')})", n), 500, 5000, "500 queries"),
    # limit: Queries: a pattern for LIKE
    Limit(lambda n: gives(f"SELECT repeat('a', {n}) LIKE '{'a' * n}'", True), 50_000, 500_000, "50000 bytes"),
    # limit: Queries: a regular expression
    Limit(lambda n: gives(f"SELECT 'a' ~ '{'a' * n}'", False), 32_768, 500_000, "32768 bytes"),
    # limit: Queries: instructions
    Limit(lambda n: gives(f"SELECT repeat('a', {n}) ~ '{'b' * 20_000}'", False), 99_000, 900_000,
          r"can search at most 99\d{3}"),
    # limit: Queries: searches for all
    Limit(lambda n: gives(f"SELECT regexp_replace(repeat('a', {n}), 'a.z+y|a', '', 'g')", ""), 45_000, 900_000,
          "1073741824 bytes"),
    # limit: Queries: a value
    Limit(lambda n: gives(f"SELECT length(zeroblob({n}))", n), 16 << 20, 10 ** 9, "16777216 bytes"),
    Limit(lambda n: gives(f"SELECT length(lpad('x', {n}))", n), 16_700_000, 10 ** 9, "16777216 bytes"),
]
DEFINITION_LIMITS = [
    # limit: Definitions: columns of a stream
    Limit(lambda n: f"CREATE STREAM wide{n} ({listed('c# TEXT', n)})", 200, 2000, "200 columns"),
    # limit: Definitions: partitions of a stream
    Limit(lambda n: f"CREATE STREAM split{n} (a TEXT) PARTITIONS {n}", 256, 10 ** 6, "256"),
    # limit: Definitions: a name
    Limit(lambda n: f"CREATE STREAM {'n' * n} (a TEXT)", 249, 50_000, "249"),
    # limit: Definitions: a CREATE
    Limit(lambda n: f"CREATE STREAM long{n} (a TEXT DEFAULT '{'x' * n}')", 99_000, 5_000_000, "100000 bytes"),
    # limit: Queries: parentheses
    Limit(lambda n: f"CREATE STREAM deep{n} AS SELECT {nested('(', n, ' OR k = 1)', 'k = 0')} AS x FROM s",
          200, 2000, "200 levels"),
    Limit(lambda n: f"CREATE STREAM sum{n} AS SELECT {listed('k', n, ' + ')} AS x FROM s", 490, 590, "499"),
    # limit: Definitions: steps in
    Limit(lambda n: f"CREATE STREAM path{n} (a TEXT FROM '${'.a' * n}')", 16, 1000, "16"),
    # limit: Definitions: SQL of a plain view
    Limit(lambda n: f"CREATE VIEW plain{n} AS SELECT '{'x' * n}' AS a", 32_000, 90_000, "32"),
    # limit: Views: `HOP`
    Limit(lambda n: f"CREATE MATERIALIZED VIEW hop{n} AS SELECT window_start, count(*) AS n FROM HOP(s, {n}s, 1s) "
                    "GROUP BY window_start", 1000, 10 ** 6, "1000"),
    # limit: Derived streams and tables: SELECTs of
    Limit(lambda n: f"CREATE STREAM union{n} AS {listed('SELECT k FROM s', n, ' UNION ALL ')}", 16, 1000, "16"),
    # limit: Derived streams and tables: columns of a table
    Limit(lambda n: f"CREATE STREAM items{n} AS SELECT {listed('k AS c#', n)} FROM s", 199, 2000, "199 columns"),
    Limit(lambda n: f"CREATE TABLE columns{n} ({listed('c# TEXT', n)}, PRIMARY KEY (c0))", 199, 2000, "199 columns"),
    # limit: Derived streams and tables: calls with
    Limit(lambda n: f"CREATE STREAM over{n} AS SELECT {listed('lag(k, 1#) OVER (ORDER BY ts) AS c#', n)} FROM s "
                    "LATENESS 1s", 32, 150, "32"),
    # limit: Definitions: joins in
    Limit(lambda n: f"CREATE STREAM joins{n} AS SELECT s.k FROM s {listed('JOIN t AS t# ON t#.k = s.k', n, ' ')}",
          8, 200, "8"),
    # limit: Derived streams and tables: rows of a view's
    Limit(lambda n: f"CREATE MATERIALIZED VIEW top{n} AS SELECT k FROM t ORDER BY k LIMIT {n}", 10_000, 10 ** 9,
          "10000"),
    Limit(lambda n: f"CREATE MATERIALIZED VIEW first{n} AS SELECT k FROM t "
                    f"QUALIFY row_number() OVER (PARTITION BY k % 2 ORDER BY k) <= {n}", 10_000, 10 ** 9, "10000"),
    # limit: Definitions: flows in a chain
    Limit(lambda n: chain("CREATE STREAM @ AS SELECT k FROM $", n), 8, 80, "8"),
    # limit: Definitions: plain views in a chain
    Limit(lambda n: chain("CREATE VIEW @ AS SELECT k FROM $", n), 8, 80, "8"),
    # limit: Views: time of a refresh
    Limit(lambda n: f"CREATE MATERIALIZED VIEW slow{n} AS SELECT count(*) AS n FROM s REFRESH EVERY 1h TIMEOUT {n}m",
          60, 6000, "1h"),
    # limit: Views: interval of
    Limit(lambda n: f"CREATE MATERIALIZED VIEW often{n} AS SELECT count(*) AS n FROM t REFRESH EVERY {n}ms",
          100, 1, "100 ?ms"),
    # limit: Alerts: the query of an alert
    Limit(lambda n: f"CREATE ALERT long{n} AS SELECT 1 FROM s WHERE k = length('{'x' * n}')", 16_000, 90_000, "16"),
    # limit: Alerts: columns of
    Limit(lambda n: f"CREATE ALERT each{n} AS SELECT {listed('k AS c#', n)} FROM s EACH ({listed('c#', n)})",
          8, 100, "8"),
    # limit: Definitions: SQL of a saved query
    Limit(lambda n: f"CREATE QUERY long{n} AS SELECT length('{'x' * n}') AS n", 65_000, 99_000, "64 KiB"),
    # limit: Definitions: declared parameters
    Limit(lambda n: f"CREATE QUERY declared{n} ({listed(':p# INTEGER', n)}) AS SELECT {listed(':p# AS c#', n)}",
          32, 100, "32"),
    # limit: Definitions: earlier DEFAULTs
    Limit(with_defaults, 16, 160, "16 earlier DEFAULTs"),
    # limit: Definitions: the column lists
    Limit(reading_wide_streams, 20, 40, "1 MiB"),
    # limit: Derived streams and tables: steps of a view
    Limit(lambda n: f"CREATE MATERIALIZED VIEW steps{n} AS SELECT k, "
                    f"{listed('rank() OVER (ORDER BY k + #) AS r#', n)} FROM t", 49, 190, "100 steps"),
]
REQUEST_LIMITS = [
    # limit: Definitions: a parameter's value
    Limit(lambda n: ["CREATE OR REPLACE QUERY q (:a TEXT) AS SELECT :a AS a",
                     Request("GET", f"/v1/queries/q/rows?a={'x' * n}")], 4096, 8000, "4096"),
    # limit: Definitions: values in a list
    Limit(lambda n: ["CREATE OR REPLACE QUERY q (:a INTEGER[]) AS SELECT 1 IN (:a) AS a",
                     Request("GET", f"/v1/queries/q/rows?a={listed('1', n, ',')}")], 1000, 2000, "1000"),
    # limit: Queries: parameters
    Limit(lambda n: gives("SELECT ?65535", 65_534, params=list(range(n))), 65_535, 1_000_000, "65535"),
    # limit: Schemas: a subject's name
    Limit(lambda n: schema("n" * n, {"type": "object"}), 255, 5000, "255"),
    # limit: Schemas: a schema
    Limit(lambda n: schema(f"long{n}", {"description": "x" * n}), 250_000, 900_000, "256"),
    # limit: Schemas: nesting in a schema
    Limit(lambda n: schema(f"deep{n}", json.loads(nested('{"not":', n, "}", "{}"))), 60, 500, "64"),
    # limit: Schemas: patterns
    Limit(lambda n: schema(f"patterns{n}", {"anyOf": [{"pattern": f"a{i}"} for i in range(n)]}), 200, 2000, "200"),
    # limit: Schemas: references
    Limit(lambda n: schema_of_parts("small", n, 0), 100, 150, "100"),
    # limit: Schemas: a schema with its
    Limit(lambda n: schema_of_parts("large", n, 200_000), 5, 10, "1 MiB"),
    # limit: Definitions: parameters of a saved
    Limit(lambda n: [f"CREATE QUERY many{n} AS SELECT 1 IN ({listed(':p#', n)}) AS a",
                     Request("GET", f"/v1/queries/many{n}/rows?{listed('p#=1', n, '&')}")], 64, 640, "64"),
    # limit: Definitions: size of a dashboard
    Limit(lambda n: dashboard("large", n), 125_000, 500_000, "128 KiB"),
    # limit: Definitions: a file for
    Limit(lambda n: Request("POST", "/v1/plan", b"-- " + b"x" * n), 16_000_000, 30_000_000, "16777216"),
    # limit: Sending: a sample for
    Limit(lambda n: Request("POST", "/v1/streams/new/proposal", b'{"a": "%s"}\n' % (b"x" * 990) * (n // 1000)),
          5_200_000, 20_000_000, "5242880"),
    # limit: Sending: proposed columns
    Limit(propose_columns, 199, 2000, "199"),
    # limit: Sending: a request that resends
    Limit(lambda n: Request("POST", "/v1/streams/s/dead-letters/resend", {"set": [{"path": "$.k", "value": "x" * n}]}),
          1_000_000, 5_000_000, "1048576"),
    # limit: Sending: changes in such
    Limit(lambda n: Request("POST", "/v1/streams/s/dead-letters/resend", {"set": [{"path": "$.k", "value": 1}] * n}),
          32, 1000, "32"),
    # limit: Sending: dead letters that it
    Limit(resend_letters, 500, 5000, "500"),
    # limit: Sending: labels of
    Limit(send_labels, 1000, 10_000, "1000 labels"),
    # limit: Following: subscriptions of one WebSocket
    Limit(subscribe, 64, 640, "64"),
    Limit(lambda n: add_connection("headers", n), 20, 200, "20 headers"),
    Limit(lambda n: add_connection("secret", secret="x" * n), 8192, 80_000, "8 KiB"),
    # limit: Definitions: tiles of a dashboard
    Limit(lambda n: Request("PUT", "/v1/dashboards/tiles",
                            {"title": "t", "tiles": [{"title": "t", "sql": "SELECT 1"}] * n}), 24, 1000, "24 tiles"),
    # limit: Sending: buckets that a native histogram spans
    Limit(lambda n: push(native_histogram(n)), 65_536, 10 ** 9, "65536 buckets"),
    # limit: Sending: Protobuf from Prometheus
    Limit(lambda n: push(field(15, bytes(n))), 33_000_000, 60_000_000, "32 MiB"),
    # limit: Following: a `where` condition
    Limit(follow_where, 4096, 40_000, "4096"),
]
POINT = "'timestamp', '2026-01-01T00:00:00Z', 'temporality', 'delta', 'count', 1"
DATA_LIMITS = [
    # limit: Queries: steps of one LIKE
    Limit(lambda n: gives(f"SELECT repeat('a', {n}) LIKE '%{'a_' * 5000}b%'", False), 24_000, 9_000_000,
          "200000000 steps"),
    # limit: Queries: series or buckets
    Limit(lambda n: f"SELECT otel_rate(json_object({POINT}, 'attributes', i)) FROM {numbers(n)}",
          100_000, 1_000_000, "100000 series"),
    Limit(lambda n: f"SELECT otel_percentile(json_object({POINT}, 'explicit_bounds', json_array(i), 'bucket_counts', "
                    f"json_array(1, 0)), 0.5) FROM {numbers(n)}", 99_000, 1_000_000, "100000 series or histogram"),
    # limit: Views: result of a refreshed
    Limit(lambda n: refreshed(n, 0), 100_000, 1_000_000, "100000"),
    Limit(lambda n: refreshed(n, 100_000), 167, 50_000, "16 MiB"),
    # limit: Derived streams and tables: partitions of those
    Limit(lambda n: [f"CREATE STREAM parts{n} (k INTEGER) PARTITIONS {n // 2}",
                     f"CREATE STREAM both{n} AS {listed(f'SELECT k FROM parts{n}', 2, ' UNION ALL ')}"],
          256, 512, "256"),
    # limit: Views: a text that a function
    Limit(lambda n: derived("SELECT length(repeat('a', k)) AS x FROM $", [{"k": n}], n), 65_536, 10 ** 9, "64 KiB"),
    Limit(lambda n: derived("SELECT length(repeat(text, k)) AS x FROM $", [{"k": n, "text": "x" * 100_000}],
                            100_000 * n), 16, 10_000, "16 times"),
    # limit: Schemas: values in an event
    Limit(lambda n: [schema("list", {"items": {"type": "integer"}}),
                     "CREATE STREAM IF NOT EXISTS checked (k INTEGER) SCHEMA 'list'",
                     Request("POST", "/v1/streams/checked/events", {"a": [0] * n}), caught_up,
                     finds("SELECT reason FROM checked_dead_letters")], 990_000, 3_000_000, "schema_violation"),
    # limit: Queries: distinct buckets of one group
    Limit(lambda n: f"SELECT weir_histogram_percentile(0.5, 1, i, i + 1, NULL, NULL) FROM {numbers(n)}",
          100_000, 1_000_000, "100000"),
]
EACH = "FROM $ t, json_each(t.list) AS e"
FLOW_LIMITS = [
    # limit: Derived streams and tables: output of one event
    Limit(lambda n: derived(f"SELECT e.value AS x {EACH}", [{"list": [1] * n}], n), 10_000, 90_000, "10000 events"),
    Limit(lambda n: derived(f"SELECT e.value AS x, text {EACH}", [{"list": [1] * n, "text": "x" * 100_000}], n),
          167, 9000, "16 MiB"),
    # limit: Derived streams and tables: rows that `json_each` makes of one event
    Limit(lambda n: derived(f"SELECT e.key AS x {EACH} WHERE e.key = k", [{"k": n - 1, "list": [0] * n}], n - 1),
          100_000, 1_000_000, "100000 rows"),
    # limit: Derived streams and tables: one result of
    Limit(lambda n: over_rows("SELECT g, length(string_agg(text, '' ORDER BY k)) AS x FROM $ GROUP BY g", n, 50_000,
                              n * 50_000), 83, 400, "4 MiB"),
    # limit: Derived streams and tables: the first rows of one partition
    Limit(lambda n: over_rows("SELECT k AS x, text FROM $ ORDER BY k LIMIT 1000", n, 50_000, n - 1),
          330, 600, "16 MiB"),
    # limit: Derived streams and tables: pairs of one join key that such
    Limit(lambda n: over_rows("SELECT a.g, count(*) AS x FROM $ a JOIN $ b ON a.g = b.g AND a.k * b.k = 7 GROUP BY 1 "
                              "MAX 10 PAIRS PER KEY", n, 0, 2), 1000, 20_000, "pairs"),
]
# Each of these takes some seconds.
LARGE_FLOW_LIMITS = [
    # limit: Views: texts of a row
    Limit(with_three_texts, 5 << 20, 9_900_000, "too long"),
    # limit: Derived streams and tables: partners that an event finds
    Limit(lambda n: with_partners(n, 1), 10_000, 50_000, "10000 possible partners"),
    Limit(lambda n: with_partners(n, 100_000), 167, 400, "16 MiB of them"),
    # limit: Derived streams and tables: rows that `json_each` makes of one event
    Limit(lambda n: derived(f"SELECT length(f.value) AS x {EACH}, json_each(t.list) AS f",
                            [{"list": ["x" * 100_000] * n}], 100_000 * n * n), 17, 90, "32 MiB"),
]
PAIRS = "SELECT a.g, count(*) AS x FROM $ a JOIN $ b ON a.g = b.g {} GROUP BY 1 {}"
LARGE_LIMITS = [
    # limit: Queries: the distinct values of one `mode`
    Limit(lambda n: gives(f"SELECT length(mode(hex(zeroblob(500000 + i % 1000)))) FROM {numbers(n)}", 1_000_002),
          400, 10_000, "limits.query_memory"),
    Limit(lambda n: gives(f"SELECT length(string_agg(hex(zeroblob(50000)), '' ORDER BY i)) FROM {numbers(n)}",
                          100_000 * n), 167, 100_000, "(limits.query_memory|16777216 bytes)"),
    Limit(lambda n: gives(f"SELECT json_array_length(array_agg(hex(zeroblob(50000)) ORDER BY i)) FROM {numbers(n)}", n),
          167, 100_000, "(limits.query_memory|16777216 bytes)"),
    # limit: Derived streams and tables: rows that `json_each` makes of one row
    Limit(lambda n: over_table(f"SELECT count(*) AS x {EACH}", [{"list": [0] * n}], n),
          100_000, 1_000_000, "json_each of one row"),
    Limit(lambda n: over_table(f"SELECT sum(length(text) + e.value) AS x {EACH}",
                               [{"list": [0] * n, "text": "x" * 100_000}], 100_000 * n),
          330, 90_000, "json_each of one row"),
    Limit(lambda n: over_rows("SELECT g, json_array_length(array_agg(text ORDER BY k)) AS x FROM $ GROUP BY g", n,
                              50_000, n), 83, 400, "4 MiB"),
    # limit: Derived streams and tables: the results of those functions
    Limit(lambda n: over_table("SELECT k, length(first_value(text) OVER (ORDER BY k)) AS x FROM $",
                               [{"text": "x" * 60_000}] + [{}] * (n - 1), 60_000), 1110, 50_000, "64 MiB"),
]
PAIR_LIMITS = [
    # limit: Derived streams and tables: pairs of one join key that has
    Limit(lambda n: over_pairs(PAIRS.format("AND a.k + b.k >= 0", ""), n, n * n), 1000, 5000, "pairs"),
    Limit(lambda n: over_pairs("SELECT max(a.k + b.k) AS x FROM $ a JOIN $ b ON a.g = b.g", n, 2 * n - 2),
          1000, 20_000, "pairs"),
    # Each row has 20 pairs, which is 10 for each row of the two sides.
    Limit(lambda n: over_rows(PAIRS.format(f"AND a.k / {n} - b.k / {n} = 0", "MAX 10 PAIRS PER KEY"), 200, 0, 200 * n),
          20, 200, "pairs"),
]
PARTITION_LIMITS = [
    # limit: Derived streams and tables: a partition of a view's window functions
    Limit(lambda n: over_rows("SELECT k, rank() OVER (ORDER BY k) AS x FROM $", n, 0, n), 100_000, 200_000, "100000"),
    Limit(lambda n: over_table("SELECT k, length(a || b) + rank() OVER (ORDER BY k) AS x "
                               "FROM (SELECT k, text AS a, upper(text) AS b FROM $)",
                               [{"text": "x" * 30_000}] * n, 60_000 + n), 1100, 2100, "64 MiB"),
    # limit: Queries: samples with the label `le`
    Limit(lambda n: f"SELECT otel_percentile(json_object({POINT}, 'value', 1, 'attributes', "
                    f"json_object('le', '1')), 0.5) FROM {numbers(n)}", 2_000_000, 20_000_000, "2000000"),
]
KEY_LIMITS = [
    # limit: Definitions: queries that a token names
    Limit(lambda n: [*(f"CREATE OR REPLACE QUERY q{i} AS SELECT 1 AS a" for i in range(n)),
                     Request("POST", "/v1/tokens", {"queries": [f"q{i}" for i in range(n)], "parameters": "none"})],
          32, 100, "32"),
    # limit: Definitions: parameters that a token fixes
    Limit(lambda n: [f"CREATE QUERY fixed{n} ({listed(':p# INTEGER', n)}) AS SELECT {listed(':p# AS c#', n)}",
                     Request("POST", "/v1/tokens", {"queries": [f"fixed{n}"],
                                                    "parameters": {f"p{i}": 1 for i in range(n)}})], 8, 32, "8"),
    # limit: Definitions: size of that result
    Limit(lambda n: [f"CREATE QUERY result{n} AS SELECT repeat('x', 1000) AS a FROM {numbers(n)}",
                     read_with_token(f"result{n}")], 8000, 10_000, "8 MiB"),
    # limit: Definitions: rows that a token gets
    Limit(lambda n: [f"CREATE QUERY rows{n} AS SELECT i FROM {numbers(n)}", read_with_token(f"rows{n}")],
          10_000, 1_000_000, "10000"),
    # limit: Definitions: lifetime of a token
    Limit(lambda n: Request("POST", "/v1/tokens", {"queries": ["q0"], "parameters": "none", "expires": f"{n}d"}),
          30, 3000, "30d"),
]
PATH = "'$.p#'"
# The manual has these on the pages that their comments name.
OTHER_LIMITS = [
    # altering.md
    Limit(lambda n: f"CREATE STREAM paths{n} (a TEXT FROM {listed(PATH, n, ' OR ')})", 8, 1000, "8 paths"),
    # calls.md
    Limit(lambda n: [add_connection("service"), f"CREATE SINK calls{n} FROM s INTO service RETURNING INTO answers{n} "
                                                f"CONCURRENCY {n}"], 256, 100_000, "256"),
    # dashboards.md
    Limit(lambda n: Request("PUT", "/v1/dashboards/variables", {
        "title": "t", "variables": [{"name": f"v{i}"} for i in range(n)], "tiles": []}), 8, 1000, "at most 8"),
    Limit(lambda n: Request("POST", f"/v1/dashboards/variables/link?v.v0={'x' * n}"), 2000, 7000, "2048"),
    # flows.md
    Limit(lambda n: f"CREATE MATERIALIZED VIEW frame{n} AS SELECT k, median(k) OVER (ORDER BY k ROWS {n - 1} "
                    "PRECEDING) AS m FROM t", 1000, 10 ** 6, "1000 ROWS"),
    # search.md
    Limit(lambda n: gives(f"SELECT count(*) FROM s WHERE search('{listed('w#', n, ' ')}')", 0), 100, 1000, "100"),
    Limit(lambda n: gives(f"SELECT count(*) FROM s WHERE search('{('x' * 127 + ' ') * n}')", 0), 64, 10_000,
          "(8192|8 KiB)"),
    Limit(lambda n: gives(f"SELECT count(*) FROM s WHERE search('{'x' * n}')", 0), 950, 8000, "980 bytes"),
    # sql.md
    Limit(lambda n: gives(f"SELECT length((CAST('{'9' * n}' AS DECIMAL) * CAST('{'9' * n}' AS DECIMAL))::text)", 2 * n),
          500, 1000, "1000 digits"),
    # streams.md
    Limit(lambda n: f"CREATE STREAM digits{n} (a DECIMAL({n}, 0))", 38, 900, "38"),
    Limit(lambda n: f"CREATE STREAM masks{n} (a TEXT) MASK ({listed(PATH + ' AS NULL', n)})", 64, 1000, "64"),
]
CHANGE_LIMITS = [
    # sql.md
    Limit(lambda n: updated(n, 1), 100_000, 300_000, "100000 rows"),
    Limit(lambda n: updated(n, 100_000), 166, 5000, "16.0 MiB"),
]
OTHER_KEY_LIMITS = [
    # serving.md
    Limit(lambda n: f"CREATE QUERY timed{n} TIMEOUT {n}s AS SELECT 1 AS a", 10, 1000, "10 ?s(econds)?"),
    Limit(lambda n: Request("POST", "/v1/tokens", {"queries": ["timed10"], "customers": list(range(n))}),
          200, 2000, "200"),
    # tracking.md
    Limit(lambda n: ["CREATE STREAM IF NOT EXISTS visits (a TEXT) MAX 1GB",
                     Request("POST", f"/v1/keys/sites{n}?role=public&streams=visits&origins="
                                     + listed("https://s#.example", n, ","))], 32, 300, "32 origins"),
    Limit(lambda n: send_publicly([{}] * n), 500, 10_000, "500"),
    Limit(lambda n: send_publicly({"a": "x" * (n - 9)}), 65_536, 10 ** 6, "65536"),
]
# Kafka's errors are codes.
KAFKA_LIMITS = [
    # limit: Kafka: partitions and offsets of one transaction
    Limit(stage_offsets, 250, 256, "code 28"),
    # limit: Sending: such a batch, after
    Limit(lambda n: produce_zipped(n, 1_000_000), 16, 60, "code 10"),
    # limit: Sending: one value in it
    Limit(lambda n: produce_zipped(1, n), 9_900_000, 16_000_000, "code 10"),
    # limit: Sending: records in such
    Limit(lambda n: produce_zipped(n, 1), 500_000, 600_000, "code 10"),
    # limit: Kafka: a group's name
    Limit(lambda n: commit("g" * n), 255, 5000, "code 24"),
    # limit: Kafka: metadata of an offset
    Limit(lambda n: commit("noted", note=n), 4096, 30_000, "code 12"),
    # limit: Kafka: size of all committed
    Limit(lambda n: [commit(f"large{i}", 256, 4000) for i in range(n)], 15, 150, "code 28"),
    # limit: Kafka: `session.timeout.ms`
    Limit(join, 1_800_000, 10 ** 9, "code 26"),
    Limit(join, 1000, 1, "code 26"),
    # limit: Kafka: the pattern of
    Limit(join_by_pattern, 1000, 10_000, "code 128"),
    # limit: Kafka: `transaction.timeout.ms`
    Limit(lambda n: on_kafka(lambda wire: Producer(wire, "slow", n).code), 86_400_000, 2 * 10 ** 9, "code 50"),
    # limit: Kafka: transactional ids
    Limit(lambda n: on_kafka(lambda wire: Producer(wire, "t" * n).code), 255, 5000, "code 42"),
    # limit: Sending: a Kafka record batch
    Limit(lambda n: [f"CREATE STREAM IF NOT EXISTS small {kafka.TOPIC.format(1)} WITH ('max.message.bytes' = '20000')",
                     produce_plain(n)], 19_800, 200_000, "code 10"),
    # limit: Kafka: a member's subscription
    Limit(join_with, 1_048_000, 10_000_000, "code 10"),
]


def counted(one: Callable[[int], Sent], below: int, named: str) -> Limit:
    """The objects that were made below the limit are still there beyond it."""
    return Limit(lambda n: [one(i) for i in range(0 if n == below else below, n)], below, below + 1000, named)


# Each of these leaves no room for others of its kind.
TOTALS = {
    # limit: Definitions: views, derived
    "flows": counted(lambda i: f"CREATE TABLE t{i} (k INTEGER PRIMARY KEY)", 999, "1000"),
    # limit: Definitions: plain views
    "plain_views": counted(lambda i: f"CREATE VIEW v{i} AS SELECT 1 AS a", 1000, "1000"),
    # limit: Definitions: SQL of all plain views
    "plain_view_bytes": counted(lambda i: f"CREATE VIEW v{i} AS SELECT '{'x' * 32_000}' AS a", 255, "8 MiB"),
    # limit: Definitions: stored API keys
    "stored_keys": counted(lambda i: Request("POST", f"/v1/keys/k{i}?role=reader"), 1000, "1000"),
    # limit: Schemas: ids
    # limit: Schemas: subjects
    # limit: Schemas: versions of all subjects
    "subjects": counted(lambda i: schema(f"s{i}", {"description": str(i)}), 10_000, "10000"),
    # limit: Connectors: sinks and sources together
    "connectors": counted(lambda i: [add_connection("out"), f"CREATE SINK k{i} FROM s INTO out",
                                     f"PAUSE SINK k{i}"][i > 0:], 100, "100"),
    # limit: Definitions: dashboards
    "dashboards": counted(lambda i: dashboard(f"d{i}", 0), 200, "200"),
    # limit: Definitions: size of all dashboards
    "dashboard_bytes": counted(lambda i: dashboard(f"d{i}", 125_000), 64, "8 MiB"),
    # limit: Schemas: versions of one subject
    "versions": counted(lambda i: [Request("PUT", "/registry/config", {"compatibility": "NONE"}),
                                   schema("one", {"description": str(i)})][i > 0], 1001, "1000"),
    # limit: Schemas: size of all schemas
    "schema_bytes": counted(lambda i: schema(f"s{i}", {"description": f"{i:250000}"}), 64, "16 MiB"),
    # limit: Connectors: connections from requests
    "connections": counted(lambda i: add_connection(f"c{i}"), 100, "100"),
    # limit: Alerts: alerts of a shard
    "alerts": counted(lambda i: f"CREATE ALERT a{i} AS SELECT 1 FROM s EVERY 1h", 200, "200"),
    # limit: Alerts: silences
    "silences": counted(lambda i: f"SILENCE ALERT sys.stream_silent ON 's{i}' FOR 1h", 100, "100"),
    # limit: Kafka: committed offsets
    "offsets": counted(lambda i: commit(f"g{i}", 250), 800, "code 28"),
}
TABLES = {"queries": SQL_LIMITS, "definitions": DEFINITION_LIMITS, "requests": REQUEST_LIMITS, "data": DATA_LIMITS,
          "flow_data": FLOW_LIMITS, "partitions": PARTITION_LIMITS, "keys": KEY_LIMITS, "kafka": KAFKA_LIMITS,
          "large": LARGE_LIMITS, "large_flow_data": LARGE_FLOW_LIMITS, "pairs": PAIR_LIMITS,
          "others": OTHER_LIMITS, "changes": CHANGE_LIMITS, "other_keys": OTHER_KEY_LIMITS,
          **{name: [limit] for name, limit in TOTALS.items()}}
SLOW = ("flows", "versions", "offsets", "subjects", "stored_keys", "partitions", "connectors", "large", "pairs",
        "changes", "large_flow_data")


@pytest.mark.parametrize("table", [
    pytest.param(name, marks=pytest.mark.slow if name in SLOW else pytest.mark.costly) for name in TABLES])
def test_query_limits_give_their_number(table: str) -> None:
    """A query's own process is held to its memory, and each request to its time limit."""
    has_keys = table in ("keys", "stored_keys", "other_keys")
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
            began = cpu_seconds_of(server.pid())
            status, answer = send(server, limit.sized(limit.beyond))
            if cpu_seconds_of(server.pid()) - began > (120 if table in SLOW else 20):
                faults.append(f"beyond {limit.below}: the refusal is slow")
            if status not in (400, 409, 413, 422) or not re.search(rf"\b{limit.named}\b", answer.replace(",", "")):
                faults.append(f"beyond {limit.below}: {answer[:500]}")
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
                              ("split_part(t, ',', 0)", "counts parts from 1"), ("encode(t, 'hx')", "'hex'"),
                              ("level_name(t, 'odd')", "scale"), ("json('{')", "JSON")]:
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
