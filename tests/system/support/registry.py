"""Registers schemas, and produces records that name them."""
import base64
import json
import struct
import urllib.parse

from support.harness import wait_for
from support.kafka import batch, produce, varint

COUNT = {"type": "object", "properties": {"n": {"type": "integer", "minimum": 0}}, "additionalProperties": False}
TOPIC_EXISTS = 36


def avro(*fields, name="Order"):
    """A field is (name, type) or (name, type, default)."""
    listed = [dict(zip(("name", "type", "default"), field)) for field in fields]
    return {"schema": json.dumps({"type": "record", "name": name, "fields": listed})}


def json_schema(schema):
    return {"schemaType": "JSON", "schema": json.dumps(schema)}


def registry(server, method, path, body=None, key=None):
    """The answer, or the error code. An election makes it ask again."""
    headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
    if key:
        headers["Authorization"] = "Basic " + base64.b64encode(f"{key}:{key}".encode()).decode()
    text, answers = None if body is None else json.dumps(body), []
    wait_for(lambda: answers.append(server.request(method, "/registry/" + path, text, headers))
             or answers[-1][0] not in (503, 504), "an answer of the registry")
    status, _, answer = answers[-1]
    return json.loads(answer) if status == 200 else json.loads(answer).get("error_code", status)


def register(server, subject, schema, key=None):
    answer = registry(server, "POST", f"subjects/{urllib.parse.quote(subject, safe='')}/versions", schema, key)
    return answer["id"] if isinstance(answer, dict) else -answer


def string(text):
    return varint(len(text.encode())) + text.encode()


def framed(schema_id, body):
    return struct.pack(">bi", 0, schema_id) + body


def send(address, topic, values):
    assert produce(address, topic, batch([(None, value) for value in values]))[0] == 0


def record(*fields):
    return {"schema": json.dumps({"type": "record", "name": "R", "fields": list(fields)})}


def field(name, kind, **more):
    return {"name": name, "type": kind, **more}


def publish(server, schema_id, body, key=b"k"):
    assert produce(server.kafka, "t", batch([(key, framed(schema_id, body))]))[0] == 0
