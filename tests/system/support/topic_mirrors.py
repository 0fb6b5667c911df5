"""Checks of a source that mirrors a Kafka cluster."""
import json

from support.kafka_port import kcat
from support.targets import becomes


def records(address, topic):
    return sorted(kcat(address, "-C", "-t", topic, "-e", "-q", "-Z", "-X", "fetch.wait.max.ms=10",
                       "-f", "%p %o %T %k %h %s\n").splitlines())


def warnings(server, statement):
    status, _, body = server.sql_answer(statement)
    assert status == 200, body
    return json.dumps(json.loads(body).get("warnings", []))


def refusal(server, statement):
    status, _, body = server.sql_answer(statement)
    assert 400 <= status < 500, (statement, status, body)
    return json.loads(body)["detail"]


def definition(server, stream):
    return json.loads(server.request("GET", "/v1/streams/" + stream)[2])["settings"]["statement"]


def shows(server, query, rows):
    becomes(lambda: server.sql(query), rows, query)


def verified(server):
    server.sql("ALTER SOURCE old VERIFY")
    shows(server, "SELECT count(*) FROM sys.source_verifications WHERE time IS NOT NULL", [[1]])
    return server.sql("SELECT state, rows, missing, extra, changed FROM sys.source_verifications")[0]
