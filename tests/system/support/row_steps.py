"""The sources of views with window functions, json_each and the clock, and changes to them."""
import datetime
import json
import random

from support.row_views import create, send

SOURCES = [
    f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, {places}), "
    "at TIMESTAMP, fine TIMESTAMP(6), j JSON)" for name, places in (("a", 2), ("b", 3))] + [
    "CREATE STREAM s (id INTEGER, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2), at TIMESTAMP, "
    "fine TIMESTAMP(6), j JSON) PARTITIONS 2 BY id"]
HOUR = 3_600_000


def text_of(ms):
    second = datetime.datetime.fromtimestamp(ms // 1000, datetime.timezone.utc)
    return f"{second:%Y-%m-%dT%H:%M:%S}.{ms % 1000:03}Z"


def changes(seed, count, now_ms):
    """Returns `count` changes for each source. Many times lie within two seconds of a limit that views have."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None

    def time():
        return text_of(now_ms + HOUR * rng.randrange(-2, 3) + rng.randrange(-500, 2000))

    def row():
        document = rng.choice([[], [1, "x", None], [2.5, [1], {"a": 1}, True], {"a": 1, "b": "y"}, {"b": [2]}, 7,
                               {"at": time()}])
        return {"id": rng.randrange(14), "k": maybe(rng.randrange(3)), "n": maybe(rng.randrange(6)),
                "t": maybe(rng.choice("xyz")),
                "d": maybe(text_of(now_ms + 24 * HOUR * rng.randrange(-3, 3))[:10]), "at": maybe(time()),
                "fine": maybe(time()[:-1] + rng.choice(["000Z", "001Z", "999Z"])), "j": maybe(document),
                "m": maybe(rng.choice(["0.1", "0.30", "2", "2.5", "-1.25"]))}
    return {name: [row() | ({} if name == "s" else {"_deleted": rng.random() < 0.2}) for _ in range(count)]
            for name in "abs"}


def now_ms(server):
    return server.sql("SELECT CAST(round(extract(epoch FROM now()) * 1000) AS INTEGER)")[0][0]


def define(server, views):
    for statement in SOURCES:
        server.sql(statement)
    for name, select in views.items():
        create(server, name, select)


def change(server, seed, count):
    for source, rows in changes(seed, count, now_ms(server)).items():
        send(server, source, rows)


def warnings_of(server, statement):
    status, _, body = server.sql_answer(statement)
    assert status == 200, body
    return " ".join(json.loads(body).get("warnings", []))
