"""The six tables of same_everywhere.py. A new type, port, flow, statement or sink adds a row to one of them.

The functions in the tables get a Trial (same_everywhere_trial.py).
"""
import base64
import glob
import itertools
import json
import re
import uuid
from collections.abc import Callable
from datetime import date, datetime, time, timezone
from decimal import Decimal
from typing import Any, NamedTuple


def only(x, *types):
    if type(x) not in types:
        raise ValueError("another type")
    return x


def number(x):
    return Decimal(str(only(x, int, float, Decimal)))


def parsed(kind):
    return lambda x: kind.fromisoformat(x) if isinstance(x, str) else only(x, kind)


def moment(x):
    at = parsed(datetime)(x)
    return at.replace(tzinfo=at.tzinfo or timezone.utc).astimezone(timezone.utc)


def document(x):
    return json.dumps(x, sort_keys=True, ensure_ascii=False, default=lambda d: int(d) if d == int(d) else f"<{d}>")


def blob(x):
    return base64.b64decode(x, validate=True) if isinstance(x, str) else only(x, bytes)


class Type(NamedTuple):
    postgres: str
    read: Callable[[Any], Any]  # It makes any client's value comparable, and fails if that is of another type.
    # NULL is added. DELETE takes the first value, which only the last may equal. WHERE uses the first two, and min,
    # max and sum take neighbours.
    values: list[str]
    is_bare: bool = False  # JSON and SQL write it without quotes.
    partner: str = ""  # The key of a mixed join has this type.


TYPES = {
    "INTEGER": Type("bigint", number, [
        "9007199254740993", "7", "9007199254740992", "-9223372036854775808", "9223372036854775807", "0", "25"],
        is_bare=True, partner="DECIMAL(12,2)"),
    "REAL": Type("float8", lambda x: float(number(x)), [
        "0.30000000000000004", "0.25", "0.3", "7", "-0.0", "0", "5e-324", "1.7976931348623157e308", "-1.125"],
        is_bare=True, partner="INTEGER"),
    "TEXT": Type('text COLLATE "C"', lambda x: only(x, str), [
        "a", "7", "A", "a ", "007", "", "NULL", "true", '{"a":1}', 'it\'s "é😀",\n\\', "2026-03-05"]),
    "BOOLEAN": Type("boolean", lambda x: only(x, bool), ["true", "false", "false", "true"], is_bare=True),
    "DATE": Type("date", parsed(date), [
        "2026-03-05", "1970-01-01", "2024-02-29", "1969-12-31", "0001-01-01", "9999-12-31", "2026-03-06"],
        partner="TIMESTAMP"),
    "TIME": Type("time", parsed(time), [
        "08:15:00.5", "08:15", "08:15:00.000", "00:00:00", "23:59:59.999999", "08:15:00.000001", "12:00:00"]),
    "TIMESTAMP": Type("timestamptz", moment, [
        "2026-01-01 10:00:00.001", "1970-01-01T00:00:00Z", "2026-03-05T00:00:00Z", "2026-03-05T09:00:00+09:00",
        "1969-12-31T23:59:59.999Z", "9999-12-31T23:59:59.999Z", "2026-11-01T05:30:00.123999Z"], partner="DATE"),
    "TIMESTAMP(6)": Type("timestamptz", moment, [
        "2026-03-05T00:00:00.000001Z", "1970-01-01T00:00:00Z", "2026-03-05T00:00:00.000002Z",
        "1969-12-31T23:59:59.999999Z", "9999-12-31T23:59:59.999999Z", "2026-03-05T09:00:00+09:00"],
        partner="TIMESTAMP"),
    "DECIMAL(12,2)": Type("numeric(12,2)", number, [
        "19.99", "0.10", "0.1", "0.20", "1.005", "25.00", "-9999999999.99", "7"], is_bare=True, partner="INTEGER"),
    "DECIMAL(38,18)": Type("numeric(38,18)", number, [
        "12345678901234567890.123456789012345678", "0.1", "12345678901234567890.123456789012345679",
        "-0.000000000000000001", "0.10", "7"], is_bare=True, partner="DECIMAL(12,2)"),
    "UUID": Type("uuid", lambda x: uuid.UUID(str(x)), [
        "c2345678-1234-1234-1234-123456789012", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
        "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", str(uuid.UUID(int=0)), str(uuid.UUID(int=2**128 - 1))]),
    "JSON": Type("jsonb", document, [
        '{"a":1}', '[1,{"b":null},"é"]', '[1, {"b": null}, "é"]', '"7"', "7", "true", "1", '"{\\"a\\":1}"',
        '{"n":12345678901234567890.5}', "[]"]),
    "BLOB": Type("bytea", blob, ["\\x6100ff", "\\x61", "\\x6100", "\\x", "\\x00", "\\xd76df8", "\\xfffe"]),
}

WAYS_IN = {
    "http-json": lambda trial, to, rows: trial.post_json(to, rows),
    "csv": lambda trial, to, rows: trial.post_csv(to, rows),
    "kafka-producer": lambda trial, to, rows: trial.produce(to, rows),
    "http-insert": lambda trial, to, rows: trial.insert(to, rows, "http"),
    "port-insert": lambda trial, to, rows: trial.insert(to, rows, "port"),
    "port-copy": lambda trial, to, rows: trial.copy_from(to, rows),
    "mirror": lambda trial, to, rows: trial.mirror(to, rows),
}


class Role(NamedTuple):
    # The columns v, low, high and total have the type under test. The others are integers.
    select: str = "a.id, a.{v} AS v"
    rest: str = ""
    group: str = ""
    key: str = ""


ROLES = {
    "plain": Role(),
    "computed": Role("a.id, coalesce(a.{v}, a.{v}) AS v"),
    "moved": Role("a.id, a.{v} + INTERVAL '16 hours' AS v"),
    "hour": Role("a.id, a.{v} AS v, extract(hour FROM DATE '2026-03-05' + a.{v})::int AS n"),
    "dedup-key": Role(key="dedup"),
    "primary-key": Role(key="primary"),
    "group-key": Role("min(a.id) AS id, a.{v} AS v, count(*) AS n", group="a.{v}"),
    "join-key": Role("a.id, a.{v} AS v, k.id AS n", "JOIN {keys} k ON k.v = a.{v}"),
    "mixed-join": Role("a.id, a.{v} AS v, k.id AS n", "JOIN {keys} k ON k.v = a.{v}"),
    "min-max": Role("a.id % 100 AS n, min(a.{v}) AS low, max(a.{v}) AS high", group="a.id % 100"),
    "sum": Role("a.id % 100 AS n, sum(a.{v}) AS total", group="a.id % 100"),
    "partition-key": Role("a.id, a.{v} AS v, count(*) OVER (PARTITION BY a.{v}) AS n"),
    "where-literal": Role(rest="WHERE a.{v} = {0} OR a.{v} {below} {1}"),
    "where-parameter": Role(rest="WHERE a.{v} = {0} OR a.{v} {below} {1}"),
}

# The flows above the relation that is written. The last one takes the role if it can, and otherwise the reader does.
CARRIERS = {
    "stream": [],
    "column-files": [],
    "table": [],
    "derived-stream": ["STREAM"],
    "derived-table": ["TABLE"],
    "view": ["MATERIALIZED VIEW"],
    "view-over-view": ["MATERIALIZED VIEW", "MATERIALIZED VIEW"],
}

# All combinations with one change share a server, and are a Batch.
CHANGES = {
    "none": lambda batch: None,
    "kill-9": lambda batch: batch.node.crash(),
    "rename-column": lambda batch: batch.each(lambda trial: trial.alter("RENAME COLUMN v TO w", "w")),
    "add-column": lambda batch: batch.each(lambda trial: trial.alter("ADD COLUMN extra TEXT", "v")),
    "drop-column": lambda batch: batch.each(lambda trial: (trial.alter("ADD COLUMN extra TEXT DEFAULT 'x'", "v"),
                                                           trial.alter("DROP COLUMN extra", "v"))),
    "new-dedup-key": lambda batch: batch.each(lambda trial: [trial.alter(f"SET DEDUP KEY ({key}) WITHIN 1d", "v")
                                                             for key in ("id", trial.case.dedup_key())]),
    "wider-type": lambda batch: batch.each(lambda trial: trial.widen("DECIMAL(20,2)")),
    "delete": lambda batch: batch.each(lambda trial: trial.delete()),
    "forget-ids": lambda batch: batch.each(lambda trial: trial.delete(forgets_ids=True)),
    "copy-events": lambda batch: batch.each(lambda trial: trial.copy("SELECT *")),
    "copy-columns": lambda batch: batch.each(lambda trial: trial.copy("(id, sec, v) SELECT id, sec, v")),
    "restore": lambda batch: batch.node.restore(),
}

WAYS_OUT = {
    "http-query": lambda trial: trial.query("http"),
    "port-query": lambda trial: trial.query("port"),
    "tail": lambda trial: trial.tail(),
    "kafka-consumer": lambda trial: trial.consume(),
    "postgres-sink": lambda trial: trial.oracle(f"SELECT * FROM sink{trial.n}"),
    "parquet-sink": lambda trial: trial.parquet(glob.glob(f"{trial.node.folder}/sink{trial.n}/*/*.parquet")),
    "iceberg-sink": lambda trial: trial.parquet(trial.iceberg_files()),
    "clickhouse-sink": lambda trial: trial.decoded(trial.node.house.records(f"sink{trial.n}")),
    "catalog-sink": lambda trial: trial.decoded(trial.node.catalog.records(f"shop.sink{trial.n}")),
}
SINKS = {"postgres-sink": "pg('sink{}')", "parquet-sink": "lake('sink{}') FORMAT PARQUET EVERY 1s",
         "iceberg-sink": "lake('sink{}') FORMAT ICEBERG EVERY 100ms", "clickhouse-sink": "house('sink{}') EVERY 100ms",
         "catalog-sink": "catalog('shop.sink{}') FORMAT ICEBERG EVERY 100ms"}

TABLES = [list(table) for table in (TYPES, WAYS_IN, ROLES, CARRIERS, CHANGES, WAYS_OUT)]


class Case(NamedTuple):
    type: str
    way_in: str
    role: str
    carrier: str
    change: str
    way_out: str

    def is_query(self):
        return self.way_out.endswith("query")

    def ends_in_stream(self):
        return self.carrier in ("stream", "column-files", "derived-stream")

    def dedup_key(self):
        """Rows that only fill a file or close a window repeat a value, and must not be duplicates."""
        return "v, sec" if self.carrier == "column-files" or self.has_windows() else "v"

    def has_windows(self):
        return (self.carrier, self.way_out) == ("view", "parquet-sink")  # Files take only final windows.

    def writes_table(self):
        needs_table = self.role == "primary-key" or self.way_in == "mirror" and self.role != "dedup-key"
        return self.carrier == "table" or "view" in self.carrier and needs_table

    def reader_has_role(self):
        role = ROLES[self.role]
        is_in_flow = "view" in self.carrier or "derived" in self.carrier and not role.group
        return role._replace(key="") != Role() and (self.role == "where-parameter" or not is_in_flow)


NOT_APPLICABLE = {
    "only numbers have a sum": lambda c: c.role == "sum" and not re.match("INTEGER|REAL|DECIMAL", c.type),
    "these are the arithmetic of TIME": lambda c: c.role in ("moved", "hour") and c.type != "TIME",
    "a window function needs rows that can change":
        lambda c: c.role == "partition-key" and c.carrier in ("derived-stream", "derived-table", "view"),
    "JSON has no min and max": lambda c: c.role == "min-max" and c.type == "JSON",
    "no other type compares with it": lambda c: c.role == "mixed-join" and not TYPES[c.type].partner,
    "a stream has no primary key": lambda c: c.role == "primary-key" and c.ends_in_stream(),
    "only a DEDUP KEY can be set anew": lambda c: c.change == "new-dedup-key" and c.role != "dedup-key",
    "only a DEDUP KEY has ids to forget": lambda c: c.change == "forget-ids" and c.role != "dedup-key",
    "only this type widens with all its values unchanged":
        lambda c: c.change == "wider-type" and c.type != "DECIMAL(12,2)",
    "a mirror keeps a JSON key as TEXT": lambda c: (c.type, c.way_in, c.role) == ("JSON", "mirror", "primary-key"),
    "a table has no DEDUP KEY": lambda c: c.role == "dedup-key" and c.carrier == "table",
    "a query gives computed JSON as TEXT":
        lambda c: (c.type, c.role, c.way_out) == ("JSON", "computed", "http-query") and c.reader_has_role(),
    "HTTP has no BLOB parameter": lambda c: (c.type, c.role, c.way_out) == ("BLOB", "where-parameter", "http-query"),
    "only a query can do that": lambda c: c.reader_has_role() and not c.is_query()
        and (c.role, c.carrier, c.way_out) != ("where-literal", "stream", "tail"),
    "only queries read column files": lambda c: c.carrier == "column-files" and not c.is_query(),
    "a sink sees no RENAME below a flow":
        lambda c: c.change == "rename-column" and c.way_out in SINKS and c.carrier != "stream",
    "only streams are topics": lambda c: c.way_out == "kafka-consumer" and not c.ends_in_stream(),
    "a stream's files are those of the Parquet sink": lambda c: c.way_out == "iceberg-sink" and c.ends_in_stream(),
    "rows in files cannot change":
        lambda c: c.way_out == "parquet-sink" and not c.ends_in_stream() and (c.carrier != "view" or c.writes_table()),
}


class Excuse(NamedTuple):
    applies: Callable[[Case], bool]
    sent: Callable[[str], str] = lambda text: text  # PostgreSQL gets this in place of a value.
    read: Callable[[Any, Any], Any] = lambda trial, x: x  # This counts in place of a value in either result.


def milliseconds(text):
    return re.sub(r"(\.\d{3})\d+", r"\1", text)


# The manual lists these differences on purpose. Four more are built into the trials:
#   - NULL sorts first, and the rows of a view have no order (sql.md), so `compare` ignores the order.
#   - Text sorts by its bytes, and JSON not as jsonb does (postgres.md), so TYPES has COLLATE "C", and `select`
#     compares JSON only with =.
#   - A deleted id stays known, and DELETE names the totals and targets that it does not reach (deleting.md).
#   - A file that is written keeps the old name of a column (sinks.md), so `compare` reads both names.
EXCUSES = {
    "TIMESTAMP keeps milliseconds (streams.md)": Excuse(lambda c: c.type == "TIMESTAMP", sent=milliseconds),
    "a computed condition is 1 or 0 (sql.md)": Excuse(
        lambda c: c.type == "BOOLEAN" and c.role in ("min-max", "computed"),
        read=lambda trial, x: {0: False, 1: True}.get(x, x)),
    "an event keeps the bytes that were sent (streams.md)": Excuse(
        lambda c: c.carrier == "stream" and c.way_out in ("tail", "kafka-consumer")
        and c.type not in ("TEXT", "JSON", "BLOB"),
        read=lambda trial, x: trial.typed(excused(trial.case, str(x)), "UTC")),
}


def excused(case, text):
    for excuse in EXCUSES.values():
        if text is not None and excuse.applies(case):
            text = excuse.sent(text)
    return text


def cover(tables, rnd):
    """Chooses combinations greedily until every pair is in one. Also returns how many pairs no combination has."""
    def pairs(case):
        return set(itertools.combinations(enumerate(case), 2))

    wanted = list(itertools.combinations([(t, entry) for t, table in enumerate(tables) for entry in table], 2))
    rnd.shuffle(wanted)
    cases, covered, impossible = [], set(), 0
    for pair in wanted:
        given = dict(pair)
        if len(given) == 1 or pair in covered:
            continue
        open_entries = [[given[t]] if t in given else table for t, table in enumerate(tables)]
        options = [Case(*entries) for entries in itertools.product(*open_entries)]
        rnd.shuffle(options)
        fitting = list(itertools.islice((c for c in options if not any(no(c) for no in NOT_APPLICABLE.values())), 300))
        if fitting:
            cases.append(max(fitting, key=lambda c: len(pairs(c) - covered)))
            covered |= pairs(cases[-1])
        else:
            impossible += 1
    return cases, impossible
