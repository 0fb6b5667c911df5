#!/usr/bin/env python3
"""Generated pairs of schemas: a view has the values that the format's own library reads, or it has a warning.

usage: schema_pairs.py path/to/weir [PAIRS [SEED]]

It needs `avro` and `protobuf` from PyPI. Each leaf of the first version gets a view, which reads it through a column or
through JSON. The library reads the records of both versions as a consumer of the first one. A view of a field that has
not changed must have no warning, so warning about everything does not pass.
"""
import base64
import collections
import copy
import dataclasses
import datetime
import io
import json
import os
import random
import sys
from typing import Any, Iterator

import avro.errors
import avro.io
import avro.schema
from google.protobuf import descriptor_pb2, descriptor_pool, message, message_factory

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.evolving import warnings_of  # noqa: E402
from support.kafka import batch, produce  # noqa: E402
from support.kafka_port import KafkaServer, Wire  # noqa: E402
from support.registry import framed, register, registry  # noqa: E402
from support.statements import settled  # noqa: E402
from support.targets import becomes  # noqa: E402

UNREADABLE = object()
RECORDS = 4  # of each version


@dataclasses.dataclass
class Field:
    name: str
    number: int
    kind: str
    shape: str = "one"  # or "optional", or "array"
    has_default: bool = False
    aliases: list[str] = dataclasses.field(default_factory=list)
    symbols: list[str] = dataclasses.field(default_factory=lambda: ["A", "B", "C"])
    fields: list["Field"] = dataclasses.field(default_factory=list)
    is_changed: bool = False


def ways(fields: list[Field]) -> Iterator[list[Field]]:
    for field in fields:
        yield [field]
        yield from ([field, *way] for way in ways(field.fields))


def generate(rng: random.Random, kinds: list[str], parent: int = 0) -> list[Field]:
    fields = []
    for number in range(10 * parent + 1, 10 * parent + 3):
        kind = "record" if parent < 10 and rng.random() < 0.35 else rng.choice(kinds)
        fields.append(Field(f"f{number}", number, kind, rng.choice(["one", "one", "one", "optional", "array"]),
                            rng.random() < 0.6, fields=generate(rng, kinds, number) if kind == "record" else []))
    return fields


def mutate(rng: random.Random, kinds: list[str], fields: list[Field]) -> None:
    *above, field = rng.choice(list(ways(fields)))
    siblings = above[-1].fields if above else fields
    change = rng.choice(["drop", "drop", "add", "rename", "alias", "widen", "widen", "type", "shape", "swap", "order"])
    field.is_changed |= change not in ("add", "order")
    if field.kind == "enum" and rng.random() < 0.6:
        field.symbols, field.is_changed = list(rng.choice(["ABX", "ACB", "AB", "ABCD"])), True
    elif change == "drop":
        siblings.remove(field)
    elif change == "add":
        number = 1000 + max(way[-1].number for way in ways(fields))
        siblings.insert(0, Field(f"f{number}", number, rng.choice(kinds), has_default=True))
    elif change in ("rename", "alias"):
        field.aliases += [field.name] * (change == "alias")
        field.name += "x"
    elif change in ("widen", "type") and field.kind != "record":
        field.kind = rng.choice(kinds) if change == "type" else kinds[(kinds.index(field.kind) + 1) % len(kinds)]
    elif change == "shape":
        field.shape = rng.choice(["one", "optional", "array"])
    elif change == "swap":
        field.name, siblings[0].name, siblings[0].is_changed = siblings[0].name, field.name, True
    else:
        siblings.reverse()


def value_of(rng: random.Random, field: Field, is_item: bool = False) -> Any:
    if field.shape == "array" and not is_item:
        return [value_of(rng, field, True) for _ in range(rng.randrange(3))]
    if field.shape == "optional" and rng.random() < 0.3:
        return None
    if field.kind == "record":
        return {one.name: value_of(rng, one) for one in field.fields}
    n = rng.randrange(0 if field.kind.startswith(("u", "fixed")) else -9, 10)
    time = datetime.datetime(2020, 1, 10 + n, 9, 30, tzinfo=datetime.timezone.utc)
    return {"enum": rng.choice(field.symbols), "string": f"s{n}", "bytes": b"b%d" % n, "float": n / 4, "double": n / 4,
            "bool": n > 0, "boolean": n > 0, "timestamp-millis": time, "timestamp-micros": time,
            "time-micros": time.time()}.get(field.kind, n)


class Avro:
    kinds = ["int", "long", "double", "float", "enum", "string", "bytes", "boolean", "timestamp-millis",
             "timestamp-micros", "time-micros"]
    defaults = {"int": 1, "long": 2, "float": 0.5, "double": 1.5, "string": "d", "enum": "A", "boolean": True}

    def __init__(self, fields: list[Field]):
        self.fields, self.posted = fields, {"schema": json.dumps(self.record(fields, "R"))}
        self.schema = avro.schema.parse(self.posted["schema"])

    def record(self, fields: list[Field], name: str) -> dict[str, Any]:
        listed = []
        for field in fields:
            kind: Any = {"type": "long", "logicalType": field.kind} if "-" in field.kind else field.kind
            if field.kind == "record":
                kind = self.record(field.fields, f"R{field.number}")
            if field.kind == "enum":
                kind = {"type": "enum", "name": f"E{field.number}", "symbols": field.symbols, "default": "A"}
            kind = {"one": kind, "optional": [kind, "null"], "array": {"type": "array", "items": kind}}[field.shape]
            listed.append({"name": field.name, "type": kind, "aliases": field.aliases})
            if field.has_default and field.kind in self.defaults:
                default = self.defaults[field.kind]
                listed[-1]["default"] = [default] if field.shape == "array" else default
        return {"type": "record", "name": name, "fields": listed}

    def write(self, value: dict[str, Any]) -> bytes:
        out = io.BytesIO()
        avro.io.DatumWriter(self.schema).write(value, avro.io.BinaryEncoder(out))
        return out.getvalue()

    def read(self, way: list[Field], writer: "Avro", body: bytes) -> Any:
        """The reader has only this path. Like a column, it allows null and any number. The library lacks aliases."""
        way, written = copy.deepcopy(way), writer.fields
        for depth, field in enumerate(way):
            same = [one for one in written if one.name == field.name] + [
                one for one in written if field.name in one.aliases]
            field.name, written = (same[0].name, same[0].fields) if same else (field.name, [])
            field.fields = way[depth + 1:depth + 2]
            if same and {field.shape, same[0].shape} == {"one", "optional"}:
                field.shape = same[0].shape
            if same and {field.kind, same[0].kind} <= set(self.kinds[:4]):
                field.kind = same[0].kind
        try:
            value: Any = avro.io.DatumReader(writer.schema, Avro(way[:1]).schema).read(
                avro.io.BinaryDecoder(io.BytesIO(body)))
        except avro.errors.AvroException:
            return UNREADABLE
        for field in way:
            value = value and value[field.name]
            if field.shape == "array":
                value = value[0] if value else None
        return value


class Protobuf:
    kinds = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "float", "double", "string", "bytes",
             "bool", "enum"]

    def __init__(self, fields: list[Field]):
        file = descriptor_pb2.FileDescriptorProto(name="pair.proto", syntax="proto3")
        self.describe(file.message_type.add(name="R"), fields)
        self.fields = fields
        self.posted = {"schemaType": "PROTOBUF", "schema": base64.b64encode(file.SerializeToString()).decode()}
        built = descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString())
        self.type = message_factory.GetMessageClass(built.message_types_by_name["R"])

    def describe(self, into: Any, fields: list[Field]) -> None:
        for field in fields:
            made = into.field.add(name=field.name, number=field.number, label=3 if field.shape == "array" else 1,
                                  type="TYPE_" + field.kind.replace("record", "message").upper())
            if field.shape == "optional":
                made.proto3_optional, made.oneof_index = True, len(into.oneof_decl)
                into.oneof_decl.add(name="_" + field.name)
            if field.kind == "record":
                made.type_name = f"R{field.number}"
                self.describe(into.nested_type.add(name=made.type_name), field.fields)
            if field.kind == "enum":
                made.type_name = f"R{field.number}.E"
                values = [{"name": name, "number": number} for number, name in enumerate(field.symbols)]
                into.nested_type.add(name=f"R{field.number}").enum_type.add(name="E", value=values)

    def write(self, value: dict[str, Any]) -> bytes:
        return b"\0" + bytes(self.type(**value).SerializeToString())

    def read(self, way: list[Field], writer: "Protobuf", body: bytes) -> Any:
        """The reader has only this path. A number that its enum lacks has the writer's name."""
        way = copy.deepcopy(way)
        for depth, field in enumerate(way):
            field.fields = way[depth + 1:depth + 2]
        try:
            value = Protobuf(way[:1]).type.FromString(body[1:])
        except message.DecodeError:
            return UNREADABLE
        for field in way:
            if value.DESCRIPTOR.fields_by_name[field.name].has_presence and not value.HasField(field.name):
                return None
            value = getattr(value, field.name)
            if field.shape == "array":
                if not value:
                    return None
                value = value[0]
        return dict(enumerate("ABCD")).get(value, value) if way[-1].kind == "enum" else value


def agrees(ours: Any, theirs: Any) -> bool:
    if isinstance(theirs, datetime.datetime):
        return isinstance(ours, str) and ours[:19] == theirs.isoformat()[:19]
    if isinstance(theirs, datetime.time):
        theirs = (theirs.hour * 60 + theirs.minute) * 60_000_000
    return bool(ours == (base64.b64encode(theirs).decode() if isinstance(theirs, bytes) else theirs))


def expression(rng: random.Random, server: Any, topic: str, way: list[Field]) -> str:
    path, leaf = "".join(f".{field.name}" + "[0]" * (field.shape == "array") for field in way), way[-1]
    within = path[1 + len(way[0].name):]
    if leaf.kind == "bytes" or rng.random() < 0.4:
        return f"{way[0].name} ->> '${within}'" if within and rng.random() < 0.5 else f"payload ->> '${path}'"
    if not within:
        return leaf.name
    kind = {"enum": "TEXT", "string": "TEXT", "float": "REAL", "double": "REAL", "bool": "BOOLEAN",
            "boolean": "BOOLEAN", "timestamp": "TIMESTAMP"}.get(leaf.kind.split("-")[0], "INTEGER")
    server.sql(f"ALTER STREAM {topic} ADD COLUMN c{leaf.number} {kind} FROM '${path}'")
    return f"c{leaf.number}"


def check_pair(server: Any, form: Any, seed: int) -> Iterator[str]:
    """Yields what became of each view."""
    rng, topic = random.Random(seed), f"{form.__name__.lower()}{seed}"
    old = form(generate(rng, form.kinds))
    fields = copy.deepcopy(old.fields)
    for _ in range(rng.randint(1, 2)):
        mutate(rng, form.kinds, fields)
    new = form(fields)
    unchanged = {way[-1].number for way in ways(fields) if not any(field.is_changed for field in way)}
    assert Wire(server.kafka).create(topic) == 0 and register(server, f"{topic}-value", old.posted) > 0
    views = {f"{topic}_{way[-1].name}": way for way in ways(old.fields) if way[-1].kind != "record"}
    reads = {name: expression(rng, server, topic, way) for name, way in views.items()}
    for name, read in reads.items():
        server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT key, max({read}) AS v FROM {topic} GROUP BY key")
    settled(server)
    sent: list[tuple[Any, bytes]] = []
    for writer in old, new:
        schema_id = register(server, f"{topic}-value", writer.posted)
        bodies = [writer.write({one.name: value_of(rng, one) for one in writer.fields}) for _ in range(RECORDS)]
        records = [(b"%d" % n, framed(schema_id, body)) for n, body in enumerate(bodies, len(sent))]
        assert schema_id > 0 and produce(server.kafka, topic, batch(records))[0] == 0
        sent += [(writer, body) for body in bodies]
    becomes(lambda: server.sql(f"SELECT count(*) FROM {topic}"), [[len(sent)]], "the records")
    for name, way in views.items():
        ours = [row[0] for row in server.sql(f"SELECT v FROM {name} ORDER BY key")]
        theirs = [old.read(way, writer, body) for writer, body in sent]
        warning, is_unchanged = warnings_of(server, f"SELECT v FROM {name}"), way[-1].number in unchanged
        if is_unchanged if warning else len(ours) != len(theirs) or not all(map(agrees, ours, theirs)):
            print(name, reads[name], ours, theirs, warning, old.fields, fields, sep="\n  ")
            yield "wrong"
        else:
            yield "warned" if warning else "unchanged" if is_unchanged else "followed"
    server.sql(f"DROP STREAM {topic} CASCADE")


def main(program: str, pairs: str = "200", seed: str = "1") -> int:
    harness.WEIR = os.path.abspath(program)
    failed = 0
    with KafkaServer() as server:
        registry(server, "PUT", "config", {"compatibility": "NONE"})
        for form in Avro, Protobuf:
            seeds = range(int(seed), int(seed) + int(pairs))
            outcomes = collections.Counter(outcome for one in seeds for outcome in check_pair(server, form, one))
            print(f"{form.__name__}: {pairs} pairs, with these views: {dict(outcomes)}")
            failed += outcomes["wrong"] > 0
    print(f"{2 - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if 2 <= len(sys.argv) <= 4 else __doc__)
