"""Compares views with their own SELECT while their tables change."""
import json
import random

from support.harness import Server, wait_for
from support.row_views import START, create, send

TABLES = ("a", "b", "c")
SOURCES = [
    "CREATE TABLE a (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2))",
    "CREATE TABLE b (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 3))",
    "CREATE TABLE c (id INTEGER, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2), PRIMARY KEY (id, k))"]
EVENTS = "CREATE STREAM s (k INTEGER, t TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"


def changes(seed, count):
    """Returns `count` inserts, updates and deletions for each table. Values repeat often, and some are NULL."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None

    def row(table):
        return {"id": rng.randrange(4 if table == "c" else 9), "k": rng.randrange(3) if table == "c"
                else maybe(rng.randrange(5)),
                "n": maybe(rng.randrange(6)), "t": maybe(rng.choice("xyz")),
                "d": maybe(f"2024-02-{rng.randrange(26, 30)}"),
                "m": maybe(rng.choice(["0.1", "0.30", "2", "2.5", "-1.25"])), "_deleted": rng.random() < 0.25}
    return {table: [row(table) for _ in range(count)] for table in TABLES}


def define(server, views):
    for statement in [*SOURCES, EVENTS]:
        server.sql(statement)
    for name, select in views.items():
        create(server, name, select)


def check(ask, views):
    """Returns how many of the views have rows."""
    filled = 0
    for name, select in views.items():
        got, wanted = ask(f"SELECT * FROM {name}"), ask(select)
        assert sorted(got, key=repr) == sorted(wanted, key=repr), (select, got, wanted)
        filled += bool(got)
    return filled


def change(server, seed, count):
    """Changes all sources, and waits until the views have the changes."""
    for table, rows in changes(seed, count).items():
        send(server, table, rows)
    answer = server.post("s", json.dumps({"k": seed % 7, "t": "xyz"[seed % 3], "ts": START + 1000 * seed}))[1]
    wait_for(lambda: server.sql_answer("SELECT count(*) FROM s", min_index=answer["applied_index"])[0] == 200,
             "apply catches up")


def follow_changes(views, define=define, change=change, check=check, first_changes=20):
    early, late = dict(list(views.items())[::2]), dict(list(views.items())[1::2])
    with Server() as server:
        define(server, early)
        change(server, 1, first_changes)
        for name, select in late.items():
            create(server, name, select)
        assert check(server.sql, views) > len(views) / 2
        for seed in range(2, 8):
            change(server, seed, 2)
        check(server.sql, views)
        server.kill()
        server.start()
        change(server, 8, 30)
        check(server.sql, views)
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0 and b"not compared" not in doctor.stdout, doctor.stdout + doctor.stderr


def reason_for_stop(server, view):
    query = f"SELECT state FROM sys.views WHERE name = '{view}' AND state LIKE 'stopped%'"
    wait_for(lambda: server.sql(query), f"{view} stops")
    return server.sql(query)[0][0]
