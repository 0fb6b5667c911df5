"""The same orders for a server and for PostgreSQL, and a comparison of their values."""
import json
import math
import random
import re
from datetime import datetime, timezone

COLUMNS = "id INTEGER, name TEXT, qty INTEGER, price {real}, paid BOOLEAN, ts {time}, done {time}, payload {json}"


def orders():
    chance = random.Random(3)
    for number in range(40):
        at = 1767000000 + number * 250_000 + chance.randrange(200_000)
        done = None if number % 7 == 0 else at + chance.randrange(300_000)
        ts, end = (t and datetime.fromtimestamp(t, timezone.utc).isoformat() for t in (at, done))
        yield {"id": number, "name": chance.choice(["Ada-12", "ada-x", "bob-7", "Bea", "Émile-3"]), "ts": ts,
               "qty": chance.randrange(1, 12), "price": chance.randrange(9000) / 100 + 0.003, "done": end,
               "paid": number % 3 == 0, "payload": {"score": str(chance.randrange(5, 15)), "paid": number % 2 == 0,
                                                    "user": 41 + number % 3, "at": at}}


def load(server):
    columns = COLUMNS.format(real="REAL", time="TIMESTAMP", json="JSON")
    assert server.sql_answer(f"CREATE STREAM o ({columns}, EVENT TIME ts MAX FUTURE 36500d)")[0] < 300
    body = "\n".join(json.dumps(order) for order in orders())
    assert server.request("POST", "/v1/streams/o/events", body, {"Content-Type": "application/x-ndjson"})[0] == 200


def same(ours, theirs):
    if ours is None or theirs == "NULL":
        return ours is None and theirs == "NULL"
    if isinstance(ours, (int, float)):
        return math.isclose(ours, float({"t": "1", "f": "0"}.get(theirs, theirs)), rel_tol=1e-11, abs_tol=1e-9)
    return ours == re.sub(r"^([-\d]{10}) ([:\d]{8})(\+00)?$", r"\1T\2.000Z", theirs)
