"""The sources of the views of generated_steps.py, and changes to them."""
import json

from support import generated_steps
from support.row_views import create, send


def now_ms(server):
    return server.sql("SELECT CAST(round(extract(epoch FROM now()) * 1000) AS INTEGER)")[0][0]


def define(server, views):
    for statement in generated_steps.SOURCES:
        server.sql(statement)
    for name, select in views.items():
        create(server, name, select)


def change(server, seed, count):
    for source, rows in generated_steps.changes(seed, count, now_ms(server)).items():
        send(server, source, rows)


def warnings_of(server, statement):
    status, _, body = server.sql_answer(statement)
    assert status == 200, body
    return " ".join(json.loads(body).get("warnings", []))
