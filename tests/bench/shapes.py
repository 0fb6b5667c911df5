#!/usr/bin/env python3
"""The CPU time of queries over views and subqueries, divided by that of the same question in one piece.

Each pair must give the same answer, except where it compares a local day with a day in UTC. The queries are sent to the
PostgreSQL port. LD_LIBRARY_PATH can give the server another SQLite, whose plans may differ.
"""
import argparse
import importlib
import json
import os
import random
import sys
import tempfile
from typing import Any

import queries
from queries import best_of, cpu_of, harness
from spellings import Pairs, report

postgres: Any = importlib.import_module("support.postgres")
RATIO_MAX = 2.0
USERS = 20_000
MEMBERS = ("(payload ->> 'user')::bigint AS user_id, (payload ->> 'amount')::float8 AS amount, "
           "payload ->> 'kind' AS kind")
DEFINITIONS = (
    "CREATE STREAM raw (ts TIMESTAMP, payload JSON FROM '$', EVENT TIME ts) PARTITIONS 1",
    "CREATE STREAM sales (ts TIMESTAMP, user_id INTEGER, code TEXT, kind TEXT, amount INTEGER, EVENT TIME ts)",
    "CREATE TABLE users (id INTEGER PRIMARY KEY, country TEXT)",
    f"CREATE VIEW staged AS SELECT ts, {MEMBERS} FROM raw",
    "CREATE VIEW sorted AS SELECT * FROM sales ORDER BY ts DESC",
)


def staged_pairs() -> Pairs:
    user, amount = "(payload ->> 'user')::bigint", "(payload ->> 'amount')::float8"
    return {
        "casts: a filter": (
            "SELECT count(*) FROM staged WHERE amount > 900 AND kind = 'k1'",
            f"SELECT count(*) FROM raw WHERE {amount} > 900 AND payload ->> 'kind' = 'k1'"),
        "casts: a join": (
            "SELECT country, sum(amount) FROM staged JOIN users ON id = user_id GROUP BY 1",
            f"SELECT country, sum({amount}) FROM raw JOIN users ON id = {user} GROUP BY 1"),
        "casts: newest rows": (
            "SELECT ts, user_id, amount FROM staged ORDER BY ts DESC LIMIT 20",
            f"SELECT ts, {user}, {amount} FROM raw ORDER BY ts DESC LIMIT 20"),
        "view with ORDER BY": (
            "SELECT kind, count(*), sum(amount) FROM sorted GROUP BY 1",
            "SELECT kind, count(*), sum(amount) FROM sales GROUP BY 1"),
    }


def joined_pairs() -> Pairs:
    ranked = ("(SELECT user_id, sum(amount) AS spent{} FROM sales GROUP BY 1) a JOIN (SELECT user_id, count(*) AS n{} "
              "FROM sales GROUP BY 1) b ON b.user_id = a.user_id")
    ranks = ", rank() OVER (ORDER BY sum(amount)) AS by_sum", ", rank() OVER (ORDER BY count(*)) AS by_count"
    totals = "(SELECT {}, sum(amount) AS spent FROM sales GROUP BY 1) s"
    by_country = "SELECT country, sum(spent) FROM {} JOIN users u ON {} = u.id GROUP BY 1"
    last = "(SELECT user_id, max(ts) AS seen FROM sales GROUP BY 1) l"
    return {
        "join of ranked groups": (
            f"SELECT max(by_sum - by_count) FROM {ranked.format(*ranks)}",
            "SELECT max(by_sum - by_count) FROM (SELECT rank() OVER (ORDER BY spent) AS by_sum, "
            f"rank() OVER (ORDER BY n) AS by_count FROM {ranked.format('', '')}) ranked"),
        "expression and table": (
            by_country.format(totals.format("code"), "s.code::numeric"),
            by_country.format(totals.format("user_id"), "s.user_id")),
        "expression and groups": (
            f"SELECT sum(spent), max(seen) FROM {totals.format('code')} JOIN {last} ON s.code::numeric = l.user_id",
            f"SELECT sum(spent), max(seen) FROM {totals.format('user_id')} JOIN {last} ON s.user_id = l.user_id"),
    }


def zone_pairs() -> Pairs:
    query = "SELECT count(*) FROM sales GROUP BY to_char({}, 'YYYY-MM-DD')"
    return {zone: (query.format(f"ts AT TIME ZONE '{zone}'"), query.format("ts"))
            for zone in ("America/New_York", "Asia/Kolkata")}


def load(server: Any, count: int) -> None:
    def has_column_files(stream: str) -> bool:
        words = str(server.sql(f"EXPLAIN SELECT max(ts) FROM {stream}")).partition(" of the events are in")
        return bool(words[1]) and int(words[0].split()[-1]) > count * 0.95
    for statement in DEFINITIONS:
        server.sql(statement)
    server.post("users", "\n".join(json.dumps({"id": i, "country": f"c{i % 30}"}) for i in range(USERS)))
    chance = random.Random(1)
    with tempfile.NamedTemporaryFile("w", prefix="weir-shapes-") as events:
        for i in range(count):
            user = chance.randrange(USERS)
            print(json.dumps({"ts": queries.START_MS + i * 30 * queries.DAY_MS // count, "user": user, "user_id": user,
                              "code": str(user), "kind": f"k{i % 5}", "amount": chance.randrange(1000)}), file=events)
        events.flush()
        for stream in ("raw", "sales"):
            queries.send(server, stream, events.name, count)
    while not (has_column_files("raw") and has_column_files("sales")):
        queries.wait_until_idle(server)


def compare(server: Any, pairs: Pairs, runs: int, has_same_answers: bool = True) -> bool:
    def run(query: str) -> tuple[Any, float, float]:
        return best_of(runs, lambda: sorted(session.execute(query).fetchall()), lambda: cpu_of(server.pid()))
    are_met = []
    with postgres.connect(server.postgres, "weir") as session:
        for name, (query, flat) in pairs.items():
            (rows, used, _), (want, least, _) = run(query), run(flat)
            differs = has_same_answers and rows != want
            are_met.append(report(name, used * 1000, least * 1000, RATIO_MAX, "another answer" if differs else ""))
    return all(are_met)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--events", type=int, default=200_000)
    parser.add_argument("--runs", type=int, default=5, help="the best of so many counts")
    arguments = parser.parse_args()
    harness.WEIR = os.path.abspath(arguments.weir)
    with postgres.PostgresServer() as server:
        load(server, arguments.events)
        print(f"{'CPU ms':24}{'this':>9}{'flat':>9}{'ratio':>8}{'target':>8}")
        are_met = [compare(server, staged_pairs(), arguments.runs), compare(server, joined_pairs(), arguments.runs),
                   compare(server, zone_pairs(), arguments.runs, has_same_answers=False)]
    return int(not all(are_met))


if __name__ == "__main__":
    sys.exit(main())
