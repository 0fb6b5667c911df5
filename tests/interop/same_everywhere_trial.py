"""One combination of same_everywhere.py on its way: it does the same in Weirhouse and in PostgreSQL, and compares."""
import base64
import collections
import dataclasses
import itertools
import json
import os
import re
import threading
import urllib.parse
import urllib.request
from decimal import Decimal

import confluent_kafka
import duckdb
import psycopg
import psycopg.types.json
from same_everywhere_cases import CARRIERS, EXCUSES, ROLES, SINKS, TYPES, WAYS_IN, WAYS_OUT, Role, excused
from support.harness import wait_for
from support.targets import range_files

PATIENCE = 90  # seconds
ZONE = "America/New_York"  # Every session on the PostgreSQL port has this zone.
# These warnings explain no difference.
NO_EXCUSE = "as duplicates|_dead_letters|WHERE leaves changes out|whose partner has not been found"
FOR_KAFKA = "does not round to the scale"  # This one counts only where the sender cannot be warned.


class Refused(Exception):
    """The product answered with an error."""


def loads(text):
    return json.loads(text, parse_float=Decimal)


def until(ready, what):
    wait_for(lambda: ready() or threading.Event().wait(0.2), what, PATIENCE)


def sec(row_id):
    """Returns the second of a row. Rows above 1,000 only fill a column file, and are no duplicates."""
    return 10**9 + (row_id if row_id > 1000 else 0)


def spell(kind, v, form):
    """Writes a value as json or csv, or as a literal for http or for the port."""
    if v is None:
        return "" if form == "csv" else "null"
    if TYPES[kind].is_bare or (kind, form) == ("JSON", "json"):
        return v
    if kind == "BLOB" and form == "http":
        return f"x'{v[2:]}'"
    if kind == "BLOB" and form != "port":
        v = base64.b64encode(bytes.fromhex(v[2:])).decode()
    quote = '"' if form == "csv" else "'"
    return json.dumps(v, ensure_ascii=False) if form == "json" else quote + v.replace(quote, quote * 2) + quote


def event(kind, row_id, v):
    return f'{{"id":{row_id},"sec":{sec(row_id)},"v":{spell(kind, v, "json")}}}'


@dataclasses.dataclass
class Relation:
    """A stream or table that takes rows. PostgreSQL has its twin, whose column is always v."""
    name: str
    twin: str
    type: str
    is_table: bool
    key: str
    column: str = "v"


class Trial:
    """A row is an id and a value, as PostgreSQL reads it from text."""

    def __init__(self, case, n, node):
        self.case, self.n, self.node, self.role = case, n, node, ROLES[case.role]
        self.base = Relation(f"s{n}", f"s{n}", case.type, case.writes_table(), self.role.key)
        self.top = ""  # The relation that is read, once the flows are built.
        self.steps, self.differences = [], []
        self.sent, self.rejected = {}, {}  # values and reasons, by id
        self.refusals = []  # PostgreSQL leaves out what was refused, and the rest must still be equal.
        self.warnings = []  # After a warning, a difference is not silent.
        self.is_unreached = self.has_ended = False
        values = TYPES[case.type].values
        self.first = list(enumerate([*values[:-1], None]))
        self.second = list(enumerate(values[2:] + values[:1], 101))

    # -- Statements --

    def oracle(self, text, params=None, zone="UTC"):
        self.node.oracle.execute(f"SET TIME ZONE '{zone}'")
        cursor = self.node.oracle.cursor(row_factory=psycopg.rows.dict_row).execute(text, params)
        return cursor.fetchall() if cursor.description else []

    def typed(self, text, zone):
        return self.oracle(f"SELECT %s::{TYPES[self.case.type].postgres} AS x", [text], zone)[0]["x"]

    def on_port(self, text, params):
        said = []
        values = [self.typed(p, ZONE) for p in params]
        with psycopg.connect(self.node.postgres, autocommit=True, row_factory=psycopg.rows.dict_row) as port:
            port.execute(f"SET TIME ZONE '{ZONE}'; SET weir.allow_stale = on")  # the trial judges the warnings
            port.add_notice_handler(lambda notice: said.append(notice.message_primary or ""))
            try:
                wrapped = [psycopg.types.json.Jsonb(x) if self.case.type == "JSON" else x for x in values]
                cursor = port.execute(text, wrapped or None)
            except psycopg.Error as error:
                raise Refused(error.diag.message_primary) if error.sqlstate else error
            return cursor.fetchall() if cursor.description else [], said

    def sql(self, text, form="http", params=()):
        """Runs a statement over HTTP or on the port, and notes it and its warnings."""
        if " VALUES " not in text:
            self.steps.append(text + (f" with {params}" if params else "") + (f" (port, {ZONE})" * (form == "port")))
        if form == "port":
            rows, said = self.on_port(text, params)
        else:
            rows, said = self.node.records(text, params if TYPES[self.case.type].is_bare else map(json.dumps, params))
        if text.startswith("DELETE"):
            told = "\n".join(map(str, rows + said))
            self.is_unreached = bool(re.search(rf"\b(f{self.n}_\d|sink{self.n})\b[^\n]*ot reached", told))
        else:
            ignored = NO_EXCUSE if self.case.way_in == "kafka-producer" else f"{NO_EXCUSE}|{FOR_KAFKA}"
            self.warnings += [warning for warning in said if not re.search(ignored, warning)]
        return rows

    def first_row(self, text):
        return next(iter(self.node.records(text)[0]), {})

    def declare(self, relation, inside=""):
        columns = ", ".join(f"{name} {kind}" + (f" FROM '${inside}.{name}'" if inside else "")
                            for name, kind in (("id", "INTEGER"), ("sec", "INTEGER"), ("v", relation.type)))
        if relation.is_table:
            self.sql(f"CREATE TABLE {relation.name} ({columns}, PRIMARY KEY ({'v' if relation.key else 'id'}))")
            return
        if self.case.has_windows():
            columns += f", ts TIMESTAMP FROM '${inside}.sec', EVENT TIME ts"
        if relation.key == "dedup":
            key = self.case.dedup_key()
            columns += f", DEDUP KEY ({key}) WITHIN 1d"
        self.sql(f"CREATE STREAM {relation.name} ({columns}) PARTITIONS 1")

    def select(self, role, source, column, form, group=""):
        """Writes the role as a SELECT. `group` is for a view of a stream, which must have a GROUP BY."""
        kind = self.case.type
        probes = [spell(kind, v, "port" if form == "oracle" else form) for v in TYPES[kind].values[:2]]
        if self.case.role == "where-parameter" and form != "oracle":
            probes = ["?1", "?2"] if form == "http" else ["%s", "%s"]
        group = role.group or group
        text = f"SELECT {role.select} FROM {source} a {role.rest}".strip() + (f" GROUP BY {group}" if group else "")
        return text.format(*probes, v=column, keys=f"keys{self.n}", below="=" if kind == "JSON" else "<")

    # -- Ways in --

    def write(self, to, way, rows):
        """Sends rows to Weirhouse, and those that it does not refuse to the twin."""
        self.oracle(f"CREATE TABLE IF NOT EXISTS {to.twin} (id bigint, sec bigint, v {TYPES[to.type].postgres}, "
                    f"gone bool, UNIQUE ({'v, sec' if to.key else 'id'}))")
        self.rejected.clear()
        WAYS_IN[way](self, to, rows)
        for letter in self.node.records(f"SELECT raw, message FROM {to.name}_dead_letters")[0]:
            self.rejected[int(re.findall(r'"id": ?"?(\d+)', letter["raw"])[0])] = letter["message"]
        if to is self.base:
            self.sent.update(rows)
        self.steps.append(f"-- {way}: rows {rows[0][0]} to {rows[-1][0]} into {to.name}")
        kept = [(i, sec(i), excused(self.case._replace(type=to.type), v)) for i, v in rows]
        kept = [row for row in kept if row[2] is not None or not to.key]  # No key is NULL, on either side.
        self.refusals += [self.rejected[i] for i, _, _ in kept if i in self.rejected]
        self.node.oracle.execute(f"SET TIME ZONE '{ZONE if way.startswith('port-') else 'UTC'}'")
        again = "(v, sec) DO UPDATE SET id = excluded.id, gone = false" if to.key == "primary" else "DO NOTHING"
        self.node.oracle.cursor().executemany(f"INSERT INTO {to.twin} VALUES (%s, %s, %s, false) ON CONFLICT {again}",
                                              [row for row in kept if row[0] not in self.rejected])

    def post(self, to, kind, lines):
        answer = self.node.send(f"/v1/streams/{to.name}/events", kind, "\n".join(lines) + "\n")
        self.warnings += [warning["message"] for warning in answer.get("warnings", [])]

    def post_json(self, to, rows):
        self.post(to, "application/x-ndjson", [event(to.type, *row) for row in rows])

    def post_csv(self, to, rows):
        self.post(to, "text/csv", ["id,sec,v"] + [f"{i},{sec(i)},{spell(to.type, v, 'csv')}" for i, v in rows])

    def produce(self, to, rows):
        producer, errors = confluent_kafka.Producer({**self.node.kafka, "message.timeout.ms": 30000}), []
        for row in rows:
            producer.produce(to.name, event(to.type, *row).encode(), partition=0,
                             on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if any(errors):
            raise Refused(next(filter(None, errors)).str())

    def insert(self, to, rows, form):
        for i, v in rows:
            try:
                values = f"{i}, {sec(i)}, {spell(to.type, v, form)}"
                self.sql(f"INSERT INTO {to.name} (id, sec, {to.column}) VALUES ({values})", form)
            except Refused as error:
                self.rejected[i] = str(error)

    def copy_from(self, to, rows):
        with psycopg.connect(self.node.postgres, autocommit=True) as port:
            port.execute(f"SET TIME ZONE '{ZONE}'; SET weir.allow_stale = on")  # the trial judges the warnings
            port.add_notice_handler(lambda notice: self.warnings.extend(
                text for text in [notice.message_primary] if not re.search(NO_EXCUSE, text)))
            for i, v in rows:
                try:
                    with port.cursor().copy(f"COPY {to.name} (id, sec, {to.column}) FROM STDIN") as stream:
                        stream.write_row((i, sec(i), v))
                except psycopg.Error as error:
                    if not error.sqlstate:
                        raise
                    self.rejected[i] = error.diag.message_primary

    def mirror(self, to, rows):
        """The first rows come by the first copy, and later ones by replication. The source creates a table itself."""
        name, key = f"source{self.n}", "v" if to.is_table and to.key else "id"
        rows = [row for row in rows if row[1] is not None or key == "id"]
        if to.is_table:
            progress, goal = f"SELECT max(id) AS n FROM {to.name}", rows[-1][0]
        else:
            progress = f"SELECT received AS n FROM sys.counters WHERE stream = '{to.name}'"
            goal = self.first_row(progress)["n"] + len(rows)
        self.oracle(f"CREATE TABLE IF NOT EXISTS {name} (id bigint, sec bigint, v {TYPES[to.type].postgres}, "
                    f"PRIMARY KEY ({key}))")
        self.node.oracle.cursor().executemany(
            f"INSERT INTO {name} VALUES (%s, %s, %s) ON CONFLICT ({key}) DO UPDATE SET id = excluded.id",
            [(i, sec(i), excused(self.case, v)) for i, v in rows])
        if not self.sent:
            self.sql(f"CREATE SOURCE {name} FROM pg('public.{name}') INTO {to.name}")

        def have_arrived():
            source = self.first_row(f"SELECT * FROM sys.sources WHERE name = '{name}'")
            if source["state"] == "stopped":
                raise Refused(source["error"])
            self.warnings += filter(None, [source["warning"]])
            return source["state"] == "running" and (self.first_row(progress)["n"] or 0) >= goal
        until(have_arrived, "the rows are in the mirror")

    # -- Steps --

    def begin(self):
        case = self.case
        if "join" in case.role:
            kind = TYPES[case.type].partner if case.role == "mixed-join" else case.type
            keys = Relation(f"keys{self.n}", f"keys{self.n}", kind, True, "primary")
            self.declare(keys)
            self.write(keys, "http-json", list(enumerate(TYPES[kind].values)))
        if case.way_in != "mirror" or not self.base.is_table:
            self.declare(self.base, ".after" if case.way_in == "mirror" else "")
        self.write(self.base, case.way_in, self.first)
        if case.carrier == "column-files":  # A partition gets a column file from 2,000 events on.
            filling = [(1099 + 100 * i, self.first[1][1]) for i in range(2100)]
            self.write(self.base, "mirror" if case.way_in == "mirror" else "http-json", filling)
        if "copy" not in case.change:
            self.build()

    def build(self):
        self.top, column, flows = self.base.name, self.base.column, CARRIERS[self.case.carrier]
        for level, kind in enumerate(flows, 1):
            role = self.role if level == len(flows) and not self.case.reader_has_role() else Role()
            has_groups = "VIEW" in kind and level == 1 and not self.base.is_table
            source = f"TUMBLE({self.top}, 1d)" if self.case.has_windows() else self.top
            text = self.select(role, source, column, "http", re.sub(r" AS \w+", "", role.select) if has_groups else "")
            if self.case.has_windows():
                text = text.replace("SELECT", "SELECT window_start,").replace("GROUP BY", "GROUP BY window_start,")
                text += " EMIT FINAL"
            if kind == "TABLE":
                text += f" PRIMARY KEY ({'v' if self.role.key == 'primary' else 'id'})"
            self.top, column = f"f{self.n}_{level}", "v"
            self.sql(f"CREATE {kind} {self.top} AS {text}")
        if self.case.way_out in SINKS:
            self.sql(f"CREATE SINK sink{self.n} FROM {self.top} INTO {SINKS[self.case.way_out].format(self.n)}")

    def settle(self):
        def is_drained():
            sink = self.first_row(f"SELECT * FROM sys.sinks WHERE name = 'sink{self.n}'")
            if sink["state"] == "stopped":
                raise Refused(sink["error"])
            refused = sink["refused"] and f"the sink's target refused {sink['refused']} rows"
            self.warnings += filter(None, [sink["warning"], refused])
            return sink["state"] == "running" and sink["lag"] == 0
        if self.top and self.case.way_out in SINKS:
            until(is_drained, "the sink has no lag")
        if self.case.carrier == "column-files":
            explain = f"EXPLAIN SELECT max(id) FROM {self.base.name}"
            until(lambda: "column file" in str(self.node.records(explain)), "there is a column file")

    def alter(self, action, column):
        try:
            self.sql(f"ALTER {'TABLE' if self.base.is_table else 'STREAM'} {self.base.name} {action}")
            self.base.column = column
        except Refused as error:
            self.refusals.append(str(error))

    def widen(self, kind):
        """After the change, the later rows also have a value that only the wider type holds."""
        refusals = len(self.refusals)
        self.alter(f"ALTER COLUMN v TYPE {kind}", "v")
        if len(self.refusals) > refusals or self.case.way_in == "mirror":  # Its source keeps the narrow type.
            return
        self.oracle(f"ALTER TABLE {self.base.twin} ALTER COLUMN v TYPE {kind}")
        self.second.append((self.second[-1][0] + 1, "123456789012345678.91"))

    def delete(self, forgets_ids=False):
        """Deletes row 0 by its value. The twin only marks it if its DEDUP KEY is to stay known."""
        form, v = "port" if "port" in self.case.way_in + self.case.way_out else "http", self.first[0][1]
        clauses = "CASCADE FORGET IDS" if forgets_ids else "CASCADE"
        self.sql(f"DELETE FROM {self.base.name} WHERE v = {spell(self.case.type, v, form)} {clauses}", form)
        removal = f"DELETE FROM {self.base.twin}" if forgets_ids else f"UPDATE {self.base.twin} SET gone = true"
        self.oracle(f"{removal} WHERE v = %s", [v], ZONE if form == "port" else "UTC")

    def copy(self, how):
        old, self.base = self.base, dataclasses.replace(self.base, name=f"copy{self.n}")
        self.declare(self.base, ".after" if self.case.way_in == "mirror" and not old.is_table else "")
        self.sql(f"INSERT INTO {self.base.name} {how} FROM {old.name}")

    def go_on(self):
        case = self.case
        if not self.top:
            self.build()
        if case.change == "restore" and case.way_out in SINKS:
            self.sql(f"RESUME SINK sink{self.n} FROM {'NOW' if case.ends_in_stream() else 'BEGINNING'}")
        # A source feeds no copy, and stops after a restore.
        if case.way_in != "mirror" or not re.match("copy|restore", case.change):
            self.write(self.base, case.way_in, self.second)
        if case.has_windows():  # A later event closes the window.
            values = f"{sec(10**6)}, {spell(case.type, self.first[1][1], 'http')}"
            self.sql(f"INSERT INTO {self.base.name} (sec, {self.base.column}) VALUES ({values})")

    # -- Ways out --

    def query(self, form):
        if not self.case.reader_has_role():
            scan = " WHERE id >= 0" if self.case.carrier == "column-files" else ""  # Without it, the log is read.
            return self.sql(f"SELECT * FROM {self.top}{scan}", form)
        params = TYPES[self.case.type].values[:2] if self.case.role == "where-parameter" else []
        column = self.base.column if self.top == self.base.name else "v"
        return self.sql(self.select(self.role, self.top, column, form), form, params)

    def tail(self):
        path = f"streams/{self.top}/tail?from=beginning" if self.case.ends_in_stream() else f"views/{self.top}/tail"
        if self.case.reader_has_role():
            where = self.select(self.role, "", self.base.column, "http").partition("WHERE")[2].replace("a.", "")
            path += f"&where={urllib.parse.quote(where)}"
        self.steps.append(f"GET /v1/{urllib.parse.unquote(path)}")
        with urllib.request.urlopen(f"http://127.0.0.1:{self.node.port}/v1/{path}", timeout=PATIENCE) as lines:
            stored = itertools.takewhile(lambda line: line != b"event: live\n", lines)
            messages = [loads(line[5:]) for line in stored if line.startswith(b"data:")]
        return [message.get("value") or message["row"] for message in messages if "health" not in message]

    def consume(self):
        consumer = confluent_kafka.Consumer({**self.node.kafka, "group.id": "check", "enable.partition.eof": True,
                                             "enable.auto.commit": False})
        consumer.assign([confluent_kafka.TopicPartition(self.top, 0, confluent_kafka.OFFSET_BEGINNING)])
        records = []
        while (message := consumer.poll(30)) is not None and not message.error():
            records.append(loads(message.value() or b"{}"))
        consumer.close()
        return records

    def iceberg_files(self):
        folder = f"{self.node.folder}/sink{self.n}"
        if not os.path.exists(folder + "/metadata/version-hint.text"):
            return []
        return [f"{folder}/data/{name}" for name in range_files(folder)]

    def parquet(self, files):
        if not files:
            return []
        reader = duckdb.connect(config={"threads": 1})
        result = reader.execute("SELECT * FROM read_parquet(?, union_by_name = true)", [files])
        names = [column[0] for column in result.description]
        return self.decoded(dict(zip(names, row)) for row in result.fetchall())

    def decoded(self, records):
        """A target may have JSON as text, and text as bytes."""
        def value(name, x):
            x = x.decode() if isinstance(x, bytes) and self.case.type != "BLOB" else x
            return loads(x) if name in ("v", "w") and self.case.type == "JSON" else x
        return [{name: value(name, x) for name, x in record.items() if x is not None} for record in records]

    # -- The verdict --

    def comparable(self, record, name):
        x = record.get(name, record.get("w") if name == "v" else None)
        if x is None or name in ("id", "n"):
            return x
        try:
            for excuse in EXCUSES.values():
                x = excuse.read(self, x) if excuse.applies(self.case) else x
            return TYPES[self.case.type].read(x)
        except (ValueError, psycopg.DataError):
            return f"{x!r} ({type(x).__name__})"

    def compare(self):
        names = re.findall(r"(?:^a\.| AS )(\w+)(?=,|$)", self.role.select)

        def bag(records):
            rows = [tuple(self.comparable(record.get("after", record), name) for name in names) for record in records]
            return collections.Counter(row for row in rows if row[0] != 0 or not self.is_unreached)

        def shown(rows, first):
            return " ".join(f"({', '.join(map(str, row))})" for row in rows if row[0] == first) or "no such row"

        def inputs(first):
            return " and ".join(f"row {i} = {v!r}" for i, v in self.sent.items()
                                if first == (i if names[0] == "id" else i % 100))

        zone = ZONE if self.case.way_out == "port-query" and self.case.reader_has_role() else "UTC"
        twin = f"(SELECT * FROM {self.base.twin} WHERE NOT gone)"
        want = bag(self.oracle(self.select(self.role, twin, "v", "oracle"), zone=zone))
        got = bag(WAYS_OUT[self.case.way_out](self))
        missing, extra = want - got, got - want
        self.differences = [f"sent {inputs(i)[:150]}: PostgreSQL has {shown(missing, i)}, Weirhouse {shown(extra, i)}"
                            for i in sorted({row[0] for row in missing + extra}, key=lambda i: (i is None, i))]

    def outcome(self):
        if self.differences and not self.warnings:
            return "silently different"
        return "refused" if self.differences or self.refusals else "equal"
