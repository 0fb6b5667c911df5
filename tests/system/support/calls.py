"""Streams, connections and sinks for the tests of RETURNING INTO."""
import json

from support.targets import becomes

PAYMENTS = "CREATE STREAM payments (n INTEGER, card TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 1m, " \
           "DEDUP KEY (n) WITHIN 1d) PARTITIONS 3 BY card"
SCORE = "CREATE SINK score FROM payments INTO scorer RETURNING INTO scored"
ANSWERED = "SELECT input ->> '$.n' AS n FROM scored ORDER BY 1"
LETTERS = "SELECT data ->> '$.n' FROM sys.sink_dead_letters ORDER BY 1"


def connection(url, more=""):
    return {"WEIR_CONNECTIONS": f'{{ scorer = {{ url = "{url}"{more} }} }}'}


def payments(numbers, cards=1000):
    return "".join(json.dumps({"n": n, "card": f"c{n % cards}", "ts": 1_700_000_000_000 + 1000 * n}) + "\n"
                   for n in numbers)


def doubled(request):
    return {"score": 2 * request.json["n"]}


def has(server, query, numbers):
    becomes(lambda: server.sql(query), [[n] for n in numbers], query)


def sink(server, columns):
    return server.sql(f"SELECT {columns} FROM sys.sinks WHERE name = 'score'")[0]


def refusal(server, statement):
    status, _, body = server.sql_answer(statement)
    assert status in (400, 409), (statement, status, body)
    return json.loads(body)["detail"]
