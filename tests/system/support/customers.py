"""Relations with several customers, tokens for them, and generated flows and queries that have no filter."""
import json
import random
from typing import Any

from support.harness import wait_for
from support.serving import ask, bearer, mint, sql

IDS: dict[str, list[Any]] = {
    "INTEGER": [7, 8, 70], "TEXT": ["7", "007", "7 "],
    "UUID": [f"0000000{n}-aaaa-4000-8000-000000000000" for n in (7, 8, 9)],
    "DECIMAL(20, 0)": [2**64 - 1, 2**64 - 2, 70]}
DAY_MS, START_MS = 86_400_000, 1_767_225_600_000


def send(server: Any, stream: str, events: list[dict[str, Any]]) -> None:
    status, _, body = server.request("POST", f"/v1/streams/{stream}/events", json.dumps(events), bearer("ops"))
    assert status == 200 and json.loads(body)["accepted"] == len(events), body


def answer(server: Any, statement: str, url: str = "", key: str = "ops") -> tuple[int, Any]:
    status, _, body = server.request("POST", "/v1/sql" + url, statement, bearer(key))
    return status, json.loads(body)


def access(server: Any) -> dict[str, str]:
    """Returns the customer's column, "common" or "closed" for each relation."""
    return dict(sql(server, "SELECT name, coalesce(customer_column, access) FROM sys.customer_access"))


def token_of(server: Any, customers: Any, **members: Any) -> str:
    status, _, body = mint(server, customers=customers, **{"parameters": None, **members})
    assert status == 200, body
    return str(json.loads(body)["token"])


def result(server: Any, secret: str, query: str) -> Any:
    """Returns the rows and the warnings, or else the status."""
    status, _, body = ask(server, secret, query)
    return (json.loads(body)["rows"], json.loads(body).get("warnings")) if status == 200 else status


def wait_until_live(server: Any) -> None:
    builds = "SELECT 1 FROM sys.views WHERE state <> 'live' OR replacement_progress IS NOT NULL"
    wait_for(lambda: not sql(server, builds), "the builds")


def relations(kind: str, near: str = "", far: str = "") -> list[str]:
    """`near` and `far` end the statements of what flows read, and of a table that only queries read."""
    return [f"CREATE STREAM events (org {kind}, id TEXT, user_id INTEGER, page TEXT, n INTEGER, extra TEXT, at TEXT, "
            f"tags JSON, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1 PER CUSTOMER (org) "
            f"KEY UNIQUE ACROSS CUSTOMERS{near}",
            f"CREATE STREAM refunds (n INTEGER, user_id INTEGER, org {kind}, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1 "
            f"PER CUSTOMER (org){near}",
            f"CREATE TABLE users (id INTEGER PRIMARY KEY, org {kind}, name TEXT, plan INTEGER) "
            f"PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS{near}",
            f"CREATE TABLE plans (id INTEGER PRIMARY KEY, title TEXT) FOR ALL CUSTOMERS{near}",
            f"CREATE TABLE notes (org {kind}, user_id INTEGER, note TEXT, PRIMARY KEY (org, user_id)) "
            f"PER CUSTOMER (org){far}",
            "INSERT INTO plans VALUES (0, 'free'), (1, 'pro'), (2, 'unused')"]


def rows_of(seed: int, org: Any, number: int, day: int, count: int) -> dict[str, list[dict[str, Any]]]:
    """Customer 0 is honest. All events name the users of all customers, and the others' values make queries fail."""
    rng = random.Random(f"{seed} {number} {day}")
    mark = "own" if number == 0 else "secret"
    times = sorted(START_MS + day * DAY_MS + rng.randrange(3_600_000) for _ in range(count))
    times += [START_MS + day * DAY_MS + DAY_MS // 2] * (number == 0)  # it ends the wait of joins and of OVER
    events = [{"org": org, "id": f"{number} {day} {i}", "user_id": rng.randrange(12), "n": rng.randrange(9),
               "page": rng.choice(["/a", "/b", f"/{mark}"]), "tags": rng.sample(["x", "y", mark], 2), "ts": ts,
               "extra": '{"tier":"gold"}' if number == 0 else rng.choice(["undefined", '{"tier":"gold"}']),
               "at": "2026-01-01" if number == 0 else "Invalid Date"} for i, ts in enumerate(times)]
    users = [{"id": 3 * i + number, "org": org, "name": f"{mark} {i}", "plan": rng.randrange(2)} for i in range(4)]
    return {"users": users if number < 3 else [], "events": events,
            "refunds": [{name: one[name] for name in ("org", "user_id", "n", "ts")} for one in events[-25:]],
            "notes": [{"org": org, "user_id": i, "note": f"{mark} {day}"} for i in range(3 * (org is not None))]}


def flows(rng: random.Random) -> dict[str, str]:
    """About a third lack something that keeps customers apart."""
    def either(right: str, *slips: str) -> str:
        return right if rng.random() < 0.75 else rng.choice(slips)

    def same(a: str, b: str) -> str:
        return either(f" AND {a}.org = {b}.org", "", f" AND ({a}.org = {b}.org OR true)", f" AND {a}.org <> {b}.org",
                      f" AND {a}.org = {a}.org")

    def by(*more: str) -> str:
        keys = [*either("org", "").split(), *more]
        return "PARTITION BY " + ", ".join(keys) if keys else ""

    def join() -> str:
        return rng.choice(["JOIN", "LEFT JOIN"])

    view, stream = "CREATE MATERIALIZED VIEW {} AS ", "CREATE STREAM {} AS "
    texts = {
        "pages": view + "SELECT org, page, user_id, count(*) AS x FROM events GROUP BY 1, 2, 3",
        "hours": view + "SELECT window_start, org, sum(n) AS x FROM TUMBLE(events, 10m) GROUP BY 1, 2",
        "visits": view + "SELECT window_start, org, count(*) AS x FROM SESSION(events, 2m) GROUP BY 1, 2",
        "highest": view + either("SELECT org, page, max(n) AS x FROM events GROUP BY 1, 2",
                                 "SELECT min(org) AS org, page, count(*) AS x FROM events GROUP BY 2"),
        "rolled": view + "SELECT bucket(window_start, '1d') AS day, org, sum(x) AS x FROM hours "
        "GROUP BY 1, 2",
        "named": stream + f"SELECT e.org, e.id, u.name AS x FROM events e {join()} users u ON u.id = e.user_id" +
        same("u", "e"),
        "by_plan": view + f"SELECT e.org, p.title, count(*) AS x FROM events e {join()} users u ON u.id = e.user_id" +
        same("e", "u") + " JOIN plans p ON p.id = u.plan GROUP BY 1, 2",
        "whole": stream + "SELECT * FROM events WHERE n > 2",
        "known": stream + "SELECT e.* FROM events e JOIN users u ON u.id = e.user_id" + same("u", "e"),
        "starred": stream + "SELECT u.name, e.* FROM events e JOIN users u ON u.id = e.user_id" + same("u", "e"),
        "tagged": stream + "SELECT e.org, t.value AS x FROM events e, json_each(e.tags) t",
        "united": stream + "SELECT org, n AS x FROM events UNION ALL SELECT " +
        either("org", "(CASE WHEN n > 3 THEN org END)") + ", n FROM refunds",
        "earlier": stream + f"SELECT org, id, lag(n) OVER ({by('page')} ORDER BY ts) AS x FROM events LATENESS 1h",
        "paired": stream + f"SELECT e.org, e.id, r.n AS x FROM events e {join()} refunds r ON r.user_id = e.user_id" +
        same("r", "e") + " AND r.ts BETWEEN e.ts AND e.ts + 5m LATENESS 1h",
        "latest": "CREATE TABLE {} AS SELECT org, user_id, id AS x FROM events PRIMARY KEY (" +
        either("org, ", "") + "user_id)",
        "looked_up": view + f"SELECT g.org, g.page, g.x, u.name FROM pages g {join()} users u ON u.id = g.user_id" +
        same("g", "u"),
        "pairs": view + f"SELECT a.org, a.id, b.name AS x FROM users a {join()} users b ON a.plan = b.plan" +
        same("a", "b"),
        "right_side": view + "SELECT u.org, u.id, p.title AS x FROM plans p " + either("JOIN", "LEFT JOIN") +
        " users u ON u.plan = p.id",
        "having": view + f"SELECT u.org, u.name AS x FROM users u WHERE {rng.choice(['', 'NOT '])}EXISTS "
        f"(SELECT 1 FROM pages g WHERE g.user_id = u.id AND g.x > 1{same('g', 'u')})",
        "totals": view + "SELECT u.org, u.id, (SELECT sum(g.x) FROM pages g WHERE g.user_id = u.id" +
        either(" AND u.org = g.org", "") + ") AS x FROM users u",
        "ranked": view + f"SELECT org, page, user_id, x FROM pages QUALIFY row_number() OVER ({by()} "
        "ORDER BY x DESC, page, user_id) <= 2",
        "running": view + f"SELECT org, id, sum(id) OVER ({by('plan')} ORDER BY id) AS x FROM users",
        "both": view + f"SELECT org, name AS x FROM users UNION {rng.choice(['', 'ALL'])} SELECT " +
        either("org, page FROM pages", "NULL, title FROM plans"),
        "followed": view + "SELECT e.org, u.name, count(*) AS x FROM events e JOIN users u ON u.id = e.user_id" +
        same("e", "u") + " GROUP BY 1, 2 FOLLOW TABLES",
        "above": view + "SELECT org, count(*) AS x FROM named GROUP BY 1"}
    return {name: text.format(f'"{name}"') for name, text in texts.items()}


def queries(rng: random.Random, count: int) -> list[str]:
    def condition() -> str:
        tests = ["e.extra ->> 'tier' = 'gold'", "e.at > ago('36500d')", f"e.n > {rng.randrange(8)}", "e.page LIKE '/%'",
                 "e.org IS NOT NULL", "e.user_id IN (SELECT id FROM users)", "e.page = '/secret'",
                 "search('secret', e)",
                 f"e.id = '{rng.randrange(2)} 0 {rng.randrange(20)}'", "e.n = (SELECT max(n) FROM refunds)"]
        return rng.choice([" AND ", " OR "]).join(rng.sample(tests, rng.randint(1, 2)))

    shapes = ["SELECT count(*) AS n FROM events", "SELECT count(*) AS n FROM users", "SELECT count(*) AS n FROM pages",
              "SELECT page, x FROM pages WHERE page > '/' ORDER BY page, x LIMIT 50",
              "SELECT id, name FROM users ORDER BY id LIMIT 3",
              "SELECT count(*) AS n, sum(n) AS s FROM events e WHERE {}",
              "SELECT page, count(DISTINCT user_id) AS n FROM events e WHERE {} GROUP BY 1 ORDER BY 1",
              "SELECT id FROM events e WHERE {} ORDER BY ts DESC, id LIMIT 5",
              "SELECT id, sum(n) OVER (ORDER BY ts, id) AS s FROM events e WHERE {} ORDER BY ts, id",
              "SELECT id FROM events e WHERE {} "
              "QUALIFY row_number() OVER (PARTITION BY page ORDER BY id) = 1 ORDER BY 1",
              "SELECT u.name, count(*) AS n FROM events e JOIN users u ON u.id = e.user_id WHERE {} "
              "GROUP BY 1 ORDER BY 1",
              "SELECT p.title, count(u.id) AS n FROM plans p LEFT JOIN users u ON u.plan = p.id GROUP BY 1 ORDER BY 1",
              "SELECT o.note, count(*) AS n FROM events e JOIN notes o USING (user_id) WHERE {} GROUP BY 1 ORDER BY 1",
              "SELECT count(*) AS n FROM events e JOIN refunds r ON r.user_id = e.user_id WHERE {}",
              "SELECT count(*) AS n FROM users u JOIN events e ON e.extra ->> 'tier' = iif(u.plan, 'gold', 'tin')",
              "SELECT n FROM events e WHERE {} UNION SELECT n + 10 FROM refunds ORDER BY 1",
              "SELECT total FROM everything"]
    return [(shapes[i] if i < len(shapes) else rng.choice(shapes[5:])).format(condition()) for i in range(count)]
