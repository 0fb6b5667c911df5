"""Headers and queries for the tests of OTLP, Elasticsearch, Influx, Prometheus and Loki requests."""
import json
import urllib.parse

START = "2023-11-14T22:13:20.000Z"
PROTOBUF = {"Content-Type": "application/x-protobuf"}
JSON = {"Content-Type": "application/json"}
ADMIN = {"Authorization": "Bearer ops"}


def query(server, statement):
    status, _, body = server.request("GET", "/v1/sql?query=" + urllib.parse.quote(statement), None, ADMIN)
    return json.loads(body)["rows"] if status == 200 else status
