"""The manual's limits on schemas and their values, each just below it and far beyond it."""
import concurrent.futures
import json
from typing import Any

import pytest

from support import foreign
from support.caps import capped
from support.evolving import warnings_of
from support.harness import Server, wait_for
from support.kafka import varint
from support.kafka_port import KafkaServer, Wire
from support.named_keys import keys
from support.registry import field, framed, json_schema, record, register, registry, send
from support.serving import bearer
from support.targets import becomes


def proto(text: str) -> dict[str, str]:
    return {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; ' + text}


def refusal_of(server: Server, subject: str, schema: Any, key: str = "") -> str:
    """It is empty if the schema is registered."""
    status, _, answer = server.request("POST", f"/registry/subjects/{subject}/versions", json.dumps(schema),
                                       {"Content-Type": "application/json", **(bearer(key) if key else {})})
    assert status in (200, 422), answer
    return "" if status == 200 else str(json.loads(answer)["message"])


# limit: Schemas: nesting in a schema
def test_limit_of_the_nesting_in_a_schema_of_each_type() -> None:
    def nested(before: str, middle: str, levels: int) -> str:
        return before * levels + middle + "}" * levels
    with Server() as server, capped(server):
        for name, schema, below in [
                ("json", lambda n: {"schemaType": "JSON", "schema": nested('{"not":', "true", n)}, 64),
                ("avro", lambda n: {"schema": nested('{"type":"array","items":', '"int"', n)}, 64),
                ("protobuf", lambda n: proto(nested("message M {", "", n)), 31)]:
            assert refusal_of(server, name, schema(below)) == ""
            assert str(below) in refusal_of(server, name + "_deep", schema(10_000))


# limit: Schemas: ids
# limit: Schemas: size of all schemas
@pytest.mark.costly
def test_limits_of_the_registry_and_its_shares() -> None:
    quarter, size, share, whole = 16, 258_000, "4 MiB", "16 MiB"

    def refusals(key: str, first: int, count: int) -> set[str]:
        def one(n: int) -> str:
            return refusal_of(server, f"s{n}", json_schema({"description": f"{n:{size}}"}), key)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            return set(pool.map(one, range(first, first + count)))
    with Server(env=keys(**dict.fromkeys("abcd", "writer"))) as server, capped(server):
        for number, key in enumerate("abc"):
            assert refusals(key, number * quarter, quarter) == {""}
            assert [share in said for said in refusals(key, 10 ** 6, 16)] == [True]
        assert ["only an admin key" in said for said in refusals("d", 10 ** 6, 16)] == [True]
        assert refusals("ops", 3 * quarter, quarter) == {""}
        assert [whole in said for said in refusals("ops", 10 ** 6, 16) - {""}] == [True]
        for query in "", "?permanent=true":
            assert registry(server, "DELETE", "subjects/s0" + query, key="ops") == [1]
        assert refusals("ops", 2 * 10 ** 6, 1) == {""}


# limit: Schemas: ids
@pytest.mark.costly
def test_limits_of_the_shares_of_the_ids() -> None:
    """Here they are quarters of a hundredth of the limit."""
    def refusals(key: str, first: int, count: int) -> set[str]:
        return {refusal_of(server, f"s{n}", json_schema({"title": str(n)}), key) for n in range(first, first + count)}
    env = keys(**dict.fromkeys("abcd", "writer")) | {"WEIR_TEST_REGISTRY_SHARES": "1"}
    with Server(env=env) as server, capped(server):
        for number, key in enumerate("abc"):
            assert refusals(key, 25 * number, 25) == {""}
            assert ["a key's share is 25 " in said for said in refusals(key, 1000, 100)] == [True]
        assert ["only an admin key" in said for said in refusals("d", 1000, 100)] == [True]
        assert refusals("ops", 75, 25) == {""}


def chain(levels: int) -> bytes:
    """Protobuf messages, each inside the next."""
    heads, size = [], 0
    for _ in range(levels - 1):
        heads.append(b"\x0a" + foreign.varint(size))
        size += len(heads[-1])
    return b"\0" + b"".join(reversed(heads))


NAME = "m" * 1000
# A schema, a value of some size, a size just below the limit, and one far beyond it.
VALUES = {
    # limit: Schemas: an Avro or Protobuf value as JSON
    "avro_size": (record(field("a", "string")), lambda n: varint(n) + b"\1" * n, 1_666_000, 3_000_000),
    "protobuf_size": (proto("message M { string a = 1; }"), lambda n: b"\0" + foreign.field(1, b"\1" * n),
                      1_666_000, 3_000_000),
    # limit: Schemas: nesting in such a value
    "avro_depth": (record(field("a", ["null", "R"])), lambda n: b"\2" * (n - 1) + b"\0", 64, 100_000),
    "protobuf_depth": (proto("message M { M a = 1; }"), chain, 64, 100_000),
    # limit: Schemas: growth of such a value
    "avro_growth": (record(field("a", {"type": "array", "items": "null"}), field("b", "string")),
                    lambda n: varint(n) + b"\0" + varint(1000) + b"x" * 1000, 26_000, 1_000_000),
    "protobuf_growth": (proto(f"message M {{ repeated P a = 1; }} message P {{ int32 {NAME} = 1; }}"),
                        lambda n: b"\0" + b"\x0a\0" * n, 8, 5000)}


@pytest.mark.slow
def test_limits_of_a_value_that_is_decoded() -> None:
    """A control character takes six bytes as JSON."""
    with KafkaServer() as server, capped(server):
        for name, (schema, value, below, beyond) in VALUES.items():
            assert Wire(server.kafka).create(name) == 0
            schema_id = register(server, f"{name}-value", schema)
            send(server.kafka, name, [framed(schema_id, value(below)), framed(schema_id, value(beyond))])
            decoded = f"SELECT a IS NOT NULL FROM {name} ORDER BY _offset"
            wait_for(lambda query=decoded: len(server.sql(query)) == 2 and warnings_of(server, query), "the warning")
            assert server.sql(decoded) == [[1], [0]], name
            assert "10 MB or 128 times its size as JSON, 64 levels" in warnings_of(server, decoded)


# limit: Schemas: values in an event
# limit: Schemas: steps to validate an event
@pytest.mark.costly
def test_limits_of_a_validation() -> None:
    """Each level of `doubling` checks the one below twice."""
    def doubling(levels: int) -> Any:
        definitions = {f"d{n + 1}": {"allOf": [{"$ref": f"#/$defs/d{n}"}] * 2} for n in range(levels)}
        return {"$ref": f"#/$defs/d{levels}", "$defs": {"d0": {"type": "object"}, **definitions}}

    def fault(name: str, schema: Any, event: Any) -> str:
        register(server, name, json_schema(schema))
        server.sql(f"CREATE STREAM {name} (k INTEGER) SCHEMA '{name}'")
        server.post(name, json.dumps(event))
        letters = server.sql(f"SELECT reason || ': ' || message FROM {name}_dead_letters")
        assert server.sql(f"SELECT count(*) FROM {name}") == [[1 - len(letters)]]
        return "".join(text for text, in letters)
    with Server() as server, capped(server):
        assert fault("most", {"type": "object"}, {"a": [0] * 999_990}) == ""
        assert "a million values" in fault("many", {"type": "object"}, {"a": [0] * 3_000_000})
        assert fault("short", doubling(7), {}) == fault("long", doubling(14), {"a": "x" * 10_000}) == ""
        for name, levels, event in ("twice", 8, {}), ("endless", 60, {"a": "x" * 10_000}):
            subschemas, size = 4 + 3 * levels, len(json.dumps(event))  # with `true` and `false`
            said = fault(name, doubling(levels), event)
            assert said.startswith("schema_violation") and f"is {1000 + 32 * size + 8 * subschemas} steps" in said, said


# limit: Schemas: a stream's changed paths
@pytest.mark.costly
@pytest.mark.parametrize(("count", "length", "is_all"), [
    (125, 1000, False), (230, 1000, True), (1000, 1, False), (5000, 1, True)])
def test_limits_of_the_changed_paths(count: int, length: int, is_all: bool) -> None:
    """A path counts twice, as it was and as it is."""
    def schema(kind: str) -> Any:
        changing = [field(f"f{n}".ljust(length, "x"), kind) for n in range(count)]
        return record(field("n", "int"), field("m", {"type": "record", "name": "M", "fields": changing}))
    with KafkaServer() as server, capped(server):
        assert Wire(server.kafka).create("t") == 0
        for kind in "string", "bytes":
            send(server.kafka, "t", [framed(register(server, "t-value", schema(kind)), varint(1) + bytes(count))])
        becomes(lambda: server.sql("SELECT sum(n) FROM t"), [[2]], "both events")
        said = warnings_of(server, "SELECT sum(n) FROM t")
        assert "1,000 paths" in said and "256 KiB" in said if is_all else said == "", said


# limit: Schemas: rows of a stream in
def test_limit_of_the_length_of_a_sampled_path() -> None:
    with Server() as server, capped(server):
        server.post("s", json.dumps({"a" * 198: 1, "b" * 100_000: 1}))
        query = "SELECT field FROM sys.fields WHERE stream = 's' AND field LIKE '$._%'"
        wait_for(lambda: server.sql(query), "the sample")
        assert server.sql(query) == [["$." + "a" * 198]]
