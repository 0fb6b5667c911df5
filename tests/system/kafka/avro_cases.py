"""Random Avro schemas and values from Debian's python3-avro. usage: /usr/bin/python3 avro_cases.py SEED COUNT

Prints a JSON list of {"schema", "values": [{"hex", "json"}]}. "json" is what Apache's reader makes of the bytes,
written as the manual says. Decimals are {"decimal": text}, and floats {"float": number}.
"""
import base64
import datetime
import decimal
import io
import json
import random
import sys

import avro.io
import avro.schema

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
LEAVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string", "enum", "fixed",
          "date", "time", "decimal"]


class Maker:
    """Makes a type, and a function that makes values of it."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.names = 0

    def name(self):
        self.names += 1
        return f"n{self.names}"

    def integer(self, bits):
        return self.random.getrandbits(self.random.randrange(1, bits)) ^ self.random.choice([0, -1])

    def text(self):
        return "".join(self.random.choices('ab "\\\n\0é€😀', k=self.random.randrange(6)))

    def leaf(self, kind):
        chance, size = self.random, self.random.randrange(5)
        return {
            "null": ("null", lambda: None),
            "boolean": ("boolean", lambda: chance.random() < 0.5),
            "int": ("int", lambda: self.integer(32)),
            "long": ("long", lambda: self.integer(64)),
            "float": ("float", lambda: chance.uniform(-1, 1) * 10 ** chance.randrange(-20, 20)),
            "double": ("double", lambda: chance.uniform(-1, 1) * 10.0 ** chance.randrange(-300, 300)),
            "bytes": ("bytes", lambda: chance.randbytes(chance.randrange(8))),
            "string": ("string", self.text),
            "enum": ({"type": "enum", "name": self.name(), "symbols": ["A", "B", "C"]}, lambda: chance.choice("ABC")),
            "fixed": ({"type": "fixed", "name": self.name(), "size": size}, lambda: chance.randbytes(size)),
            "date": ({"type": "int", "logicalType": "date"},
                     lambda: EPOCH.date() + datetime.timedelta(self.integer(18))),
            "time": ({"type": "long", "logicalType": "timestamp-micros"},
                     lambda: EPOCH + datetime.timedelta(microseconds=self.integer(54))),
            "decimal": ({"type": "bytes", "logicalType": "decimal", "precision": 28, "scale": size},
                        lambda: decimal.Decimal(self.integer(80)).scaleb(-size)),
        }[kind]

    def record(self, depth):
        fields = [(self.name(), *self.any(depth - 1)) for _ in range(self.random.randrange(1, 6))]
        schema = {"type": "record", "name": self.name(), "fields": [{"name": n, "type": t} for n, t, _ in fields]}
        return schema, lambda: {name: make() for name, _, make in fields}

    def any(self, depth):
        kind = self.random.choice(LEAVES + ["record", "array", "map", "union"] * 3 * (depth > 0))
        if kind == "record":
            return self.record(depth)
        if kind == "union":
            branches = [self.leaf(k) for k in self.random.sample(["null", "string", "long", "bytes"], 2)]
            branches.append(self.record(depth))
            self.random.shuffle(branches)
            return [schema for schema, _ in branches], lambda: self.random.choice(branches)[1]()
        if kind in LEAVES:
            return self.leaf(kind)
        part, make = self.any(depth - 1)
        if kind == "array":
            return {"type": "array", "items": part}, lambda: [make() for _ in range(self.random.randrange(4))]
        return {"type": "map", "values": part}, lambda: {self.text(): make() for _ in range(self.random.randrange(4))}


def plain(value):
    if isinstance(value, dict):
        return {name: plain(member) for name, member in value.items()}
    if isinstance(value, list):
        return [plain(item) for item in value]
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, datetime.datetime):
        return value.isoformat(timespec="microseconds").replace("+00:00", "Z")
    if isinstance(value, datetime.date):
        return value.isoformat()
    if isinstance(value, decimal.Decimal):
        return {"decimal": str(value)}
    return {"float": value} if isinstance(value, float) else value


def case(maker):
    schema, make = maker.record(3)
    parsed, values = avro.schema.parse(json.dumps(schema)), []
    for _ in range(5):
        out = io.BytesIO()
        avro.io.DatumWriter(parsed).write(make(), avro.io.BinaryEncoder(out))
        read = avro.io.DatumReader(parsed).read(avro.io.BinaryDecoder(io.BytesIO(out.getvalue())))
        values.append({"hex": out.getvalue().hex(), "json": plain(read)})
    return {"schema": schema, "values": values}


if __name__ == "__main__":
    source = Maker(int(sys.argv[1]))
    json.dump([case(source) for _ in range(int(sys.argv[2]))], sys.stdout)
