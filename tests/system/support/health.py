"""Pipelines that become unhealthy, and the warnings that their readers get."""
import json

from support.harness import wait_live
from support.mirrors import Case

ORDERS = "CREATE TABLE @ (id int PRIMARY KEY, total int, discount int); INSERT INTO @ VALUES (1, 10, 1), (2, 20, 2)"
# It pairs each row with the elements of an array. The pairs of the row with the id 1001 are too large, and stop a view
# that has the rules of STOPPING.
STOPPING = " SEMANTICS 11"
ELEMENTS = ("(SELECT id, repeat('x', iif(id = 1001, 60000, 0)) AS pad FROM {0}) a, "
            "json_each('[' || repeat('0,', iif(a.id = 1001, 1000, 0)) || '0]') e WHERE e.key <= length(a.pad)")
PAIRS = "SELECT count(*) AS n FROM " + ELEMENTS + STOPPING


def answer(server, statement):
    """Also of rows that are stopped or incomplete."""
    status, _, body = server.sql_answer(statement, allow_stale=True)
    assert status == 200, (statement, body)
    return json.loads(body)


def stale_error(server, statement, **members):
    status, _, body = server.sql_answer(statement, **members)
    assert (status, json.loads(body).get("code")) == (409, "not_current"), (statement, body)
    return json.loads(body)["detail"]


def warnings(server, statement):
    return answer(server, statement).get("warnings", [])


def unhealthy(server):
    return {name: health for name, _, health, *_ in server.sql("SHOW HEALTH")}


def mirror_with_views(postgres, server):
    t = Case(postgres, server, "orders")
    t.there(ORDERS)
    t.begin()
    server.sql("CREATE MATERIALIZED VIEW revenue AS SELECT sum(total) AS total FROM orders")
    wait_live(server, "revenue")
    server.sql("CREATE MATERIALIZED VIEW doubled AS SELECT 2 * total AS total FROM revenue")
    wait_live(server, "doubled")
    return t


def stop_mirror(t):
    t.there("CREATE TABLE away (LIKE orders INCLUDING ALL); INSERT INTO away TABLE orders; DROP TABLE orders")
    t.is_in("stopped", "has no table")


def too_many_pairs(table):
    return f"INSERT INTO {table} SELECT value, 1 FROM generate_series(1, 1001)"
