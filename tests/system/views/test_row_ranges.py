"""Joins by ranges, ASOF JOIN and windows in views over tables: their limits, costs and refusals.

The generated views of laws/ compare their rows with queries.
"""
import datetime
import json

import pytest

from support import row_joins, row_steps
from support.harness import Server
from support.row_views import create, refusal, send

TABLES = ["CREATE TABLE invoices (id INTEGER PRIMARY KEY, currency TEXT, day DATE, at TIMESTAMP, amount INTEGER)",
          "CREATE TABLE rates (currency TEXT, valid_from DATE, valid_to DATE, rate INTEGER, "
          "PRIMARY KEY (currency, valid_from))"]
TOTAL = "SELECT count(*) AS n, sum(amount * rate) AS total FROM invoices i "
ON = "JOIN rates r ON r.currency = i.currency AND "
WITH_RATES = {
    "by_day": TOTAL + ON + "i.day >= r.valid_from AND i.day < r.valid_to",
    "by_time": TOTAL + ON + "i.at >= r.valid_from AND (r.valid_to IS NULL OR i.at < r.valid_to)",
    "as_of": TOTAL + "ASOF " + ON + "r.valid_from <= i.day",
}


def day(number):
    return str(datetime.date(2020, 1, 1) + datetime.timedelta(number))


def define(server):
    for statement in TABLES:
        server.sql(statement)


@pytest.mark.costly
def test_row_ranges_convert_values_as_their_conditions_do():
    times = ["{}.at", "{}.fine", "{}.d", "{}.j ->> 'at'", "CAST({}.at AS TEXT)"]
    numbers = ["{}.n", "{}.m", "{}.n / 2.0", "{}.j ->> 'a'", "CAST({}.k AS TEXT)"]
    pairs = [(x, y) for values in (times, numbers) for x in values for y in values]
    views = {f"v{i}": f"SELECT x.id, y.id AS other FROM a x JOIN b y ON {x.format('x')} <= {y.format('y')}"
                      + (f" AND {x.format('x')} >= {pairs[i - 1][1].format('y')}" if i % 3 == 2 else "")
             for i, (x, y) in enumerate(pairs)}
    with Server() as server:
        row_steps.define(server, {})
        row_steps.change(server, 1, 40)
        for name, select in views.items():
            create(server, name, select)
        assert row_joins.check(server.sql, views) > len(views) / 2


def test_row_ranges_invoices_meet_only_the_rate_of_their_day():
    """1,000 invoices and 1,100 rates would be more than a million pairs."""
    invoices = [{"id": i, "currency": "EUR", "day": day(i * 7 % 1100), "at": day(i * 7 % 1100) + "T12:00:00Z",
                 "amount": i} for i in range(1000)]
    rates = [{"currency": "EUR", "valid_from": day(d), "valid_to": day(d + 1), "rate": d} for d in range(1100)]
    total = sum(i * (i * 7 % 1100) for i in range(1000))
    with Server() as server:
        define(server)
        send(server, "rates", rates)
        for name, select in WITH_RATES.items():
            status, _, body = server.sql_answer(f"CREATE MATERIALIZED VIEW {name} AS {select}")
            assert status == 200 and not json.loads(body).get("warnings"), body
        create(server, "counts_all", WITH_RATES["by_day"] + " SEMANTICS 6")
        send(server, "invoices", invoices)
        assert server.sql("SELECT name, health FROM sys.health WHERE health <> 'current'") == [
            ["counts_all", "incomplete"]]
        for name in WITH_RATES:
            assert server.sql(f"SELECT * FROM {name}") == [[1000, total]], name
        server.kill()
        server.start()
        send(server, "rates", [rates[7] | {"rate": 1007}])  # the day of invoice 1
        for name in WITH_RATES:
            assert server.sql(f"SELECT * FROM {name}") == [[1000, total + 1000]], name
        assert server.sql("SELECT sum(expensive_changes) FROM sys.views WHERE name <> 'counts_all'") == [[0]]
        assert any("finds them by a range" in line for line, in server.sql("EXPLAIN VIEW by_time"))


def test_row_ranges_follow_renamed_and_wider_columns_and_deletions():
    views = {"ranged": "SELECT i.id, r.rate FROM invoices i JOIN rates r ON i.amount BETWEEN r.rate AND r.rate + 1",
             "latest": "SELECT i.id, r.rate FROM invoices i ASOF LEFT JOIN rates r ON r.valid_from < i.at",
             "weeks": "SELECT window_start, count(*) AS n FROM HOP(invoices, invoices.at, 1d, 2d) GROUP BY 1"}
    with Server() as server:
        define(server)
        send(server, "rates", [{"currency": "EUR", "valid_from": day(d), "rate": d} for d in (1, 3)])
        send(server, "invoices", [{"id": i, "at": day(i), "amount": i} for i in (1, 2)])
        for name, select in views.items():
            create(server, name, select)
        assert "weeks" in refusal(server, "ALTER TABLE invoices DROP COLUMN at")[0]
        server.sql("ALTER TABLE invoices RENAME COLUMN at TO issued")
        server.sql("ALTER TABLE invoices ALTER COLUMN amount TYPE REAL")
        server.kill()
        server.start()
        send(server, "invoices", [{"id": 4, "issued": day(4), "at": day(4), "amount": 3.5}])
        server.sql("DELETE FROM rates WHERE rate = 1")
        assert server.sql("SELECT * FROM ranged") == [[4, 3]]
        assert server.sql("SELECT * FROM latest ORDER BY id") == [[1, None], [2, None], [4, 3]]
        assert server.sql("SELECT CAST(window_start AS DATE), n FROM weeks ORDER BY 1") == [
            [day(0), 1], [day(1), 2], [day(2), 1], [day(3), 1], [day(4), 1]]


def test_row_ranges_a_window_over_a_view_replaces_its_bounds():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        create(server, "hours", "SELECT window_start, sum(n) AS n FROM TUMBLE(s, 1h) GROUP BY window_start")
        create(server, "days", "SELECT window_start, window_end, max(n) AS n FROM "
                               "TABLE(TUMBLE(TABLE hours, DESCRIPTOR(window_start), INTERVAL '1' DAY)) GROUP BY 1, 2")
        send(server, "s", [{"n": n, "ts": f"{day(n // 3)}T0{n % 2}:30:00Z"} for n in range(5)])
        assert server.sql("SELECT CAST(window_start AS DATE), CAST(window_end AS DATE), n FROM days ORDER BY 1") == [
            [day(0), day(1), 2], [day(1), day(2), 4]]


def test_row_ranges_refusals_say_where_why_and_what_works():
    with Server() as server:
        row_steps.define(server, {})
        count = "SELECT window_start, count(*) AS n FROM {} GROUP BY window_start"
        over = "SELECT id, {} OVER (ORDER BY {} RANGE {} PRECEDING) AS r FROM a"
        for select, where, words in [
                ("SELECT x.id FROM a x ASOF JOIN a y ON x.k = y.k", "ASOF", "a comparison of times"),
                ("SELECT x.id FROM a x ASOF FULL JOIN a y ON x.at < y.at", "ASOF", "LEFT JOIN"),
                ("SELECT x.id FROM a x ASOF JOIN a y ON x.j ->> 'a' < y.j ->> 'a'", "ASOF", "CAST both"),
                ("SELECT x.id FROM a x ASOF JOIN a y ON x.at < y.at SEMANTICS 6", "ASOF", "SEMANTICS 7"),
                ("SELECT count(*) AS n FROM a ASOF JOIN s ON s.at < a.at", "s ON", "REFRESH EVERY"),
                (count.format("TUMBLE(a, at, 1mo)"), "TUMBLE", "date_trunc"),
                (count.format("TUMBLE(a, at, 1h)") + " KEEP 1d", "a, at", "KEEP"),
                (count.format("TUMBLE(a, 1h)"), "TUMBLE", "TUMBLE(a, ts, 1h)"),
                (count.format("TUMBLE(a, nope, 1h)"), "TUMBLE", "no such column: nope"),
                (count.format("TUMBLE(a, n, 1h)"), "TUMBLE", "needs a time"),
                (count.format("TUMBLE(a, at, 1h)") + " LATENESS 1h", "a, at", "cannot have LATENESS"),
                (count.format("TUMBLE(a, at, 1h)") + " EMIT FINAL", "a, at", "EMIT FINAL"),
                (over.format("sum(n)", "at", "INTERVAL '1 month'"), "INTERVAL", "fixed length"),
                (over.format("sum(n)", "d", "7") + " SEMANTICS 11", "7", "INTERVAL '7 days'"),
                (over.format("sum(n)", "t", "1") + " SEMANTICS 11", "t RANGE", "a number or a time"),
                (over.format("sum(n)", "n, id", "1"), "sum", "exactly one"),
                (over.format("median(n)", "n", "1"), "median", "whole partition")]:
            detail, rest = refusal(server, "CREATE MATERIALIZED VIEW v AS " + select)
            assert words in detail and rest.startswith(where), (select, detail, rest)
