"""Each operation that PostgreSQL refuses for its types is an error, a doubt, or a conversion that the manual has."""
import itertools
import json
from collections.abc import Iterator
from typing import Any

import pytest

from support.databases import Postgres
from support.harness import Server
from support.postgres import driver

# A column of each type, with a value that every conversion can read.
COLUMNS = {"n": ("INTEGER", "7"), "r": ("REAL", "2.5"), "e": ("DECIMAL(9, 2)", "1.25"), "b": ("BOOLEAN", "true"),
           "s": ("TEXT", "'1'"), "j": ("JSON", "'1'"), "ts": ("TIMESTAMP", "'2026-03-01T10:00:00Z'"),
           "d": ("DATE", "'2026-03-01'"), "t": ("TIME", "'10:00:00'"), "i": ("INTERVAL", "60000"),
           "x": ("BLOB", "'YWJj'")}
SUMS = ["{} + {}", "{} - {}"]
PRODUCTS = ["{} * {}"]
QUOTIENTS = ["{} / {}", "{} % {}"]
ORDERS = ["{} < {}", "{0} BETWEEN {1} AND {1}"]
EQUALITIES = ["{} = {}", "{} IN (SELECT {} FROM v)", "CASE {} WHEN {} THEN 1 END"]
RANKS = ["least({}, {})", "nullif({}, {})"]
CHOICES = ["coalesce({}, {})", "CASE WHEN b THEN {} ELSE {} END",
           "(SELECT count(*) FROM (SELECT {} FROM v UNION ALL SELECT {} FROM v) u)"]
TEXTS = ["{} || {}", "{} LIKE {}"]
BITS = ["{} & {}"]
OF_NUMBERS = ["-{}", "abs({})", "sqrt({})", "sum({})", "avg({})"]
OF_TIMES = ["extract(year FROM {})", "date_trunc('day', {})"]
CONDITIONS = ["NOT {}", "b AND {}", "{} IS TRUE", "count(*) FILTER (WHERE {})"]
CASTS = {name: [f"CAST({{}} AS {name})"] for name in ("INTEGER", "BOOLEAN", "TIMESTAMP", "DATE", "TIME", "INTERVAL")}
ASSIGNMENT = "UPDATE v SET {} = {}"
# PostgreSQL takes these, but their results differ here, so they deserve their doubt.
UNLIKE_POSTGRES = ["nullif(t, i)", "nullif(i, t)", "date_trunc('day', i)", "j || j",
                   "UPDATE v SET t = ts", "UPDATE v SET t = i", "UPDATE v SET i = t"]
NUMBER, READ = "n r e", "n r e b s j"
SHOWN = READ + " ts d t i"
# The rows of "Conversions" in the manual's sql.md: forms, one operand, and the other one.
DOCUMENTED = [
    (SUMS + PRODUCTS + QUOTIENTS, READ + " i t", READ), (QUOTIENTS + SUMS, "i t", "i t"),
    (SUMS, "ts d", NUMBER + " s j"), (QUOTIENTS, "ts", NUMBER + " i t"),
    (BITS, NUMBER + " b j", NUMBER + " b j"), (TEXTS, SHOWN, SHOWN), (TEXTS, "x", "s"),
    (ORDERS + EQUALITIES + RANKS, "j", SHOWN), (ORDERS + EQUALITIES + RANKS + CHOICES, NUMBER, "b i ts"),
    (ORDERS, "s", NUMBER), (ORDERS + EQUALITIES, "s", "ts d t i"), (RANKS, "s", "d t"), (CHOICES, "s j", SHOWN),
    (OF_NUMBERS, READ + " i t", ""), (["avg({})"], "ts", ""), (OF_TIMES, NUMBER + " s j", ""),
    (CONDITIONS, NUMBER + " j", ""), (["{} -> 'a'"], "s x", ""),
    (CASTS["INTEGER"], "ts i", ""), (CASTS["BOOLEAN"], NUMBER, ""), (CASTS["TIME"], "d j", ""),
    (CASTS["TIMESTAMP"] + CASTS["DATE"] + CASTS["INTERVAL"], NUMBER + " j", ""),
    ([ASSIGNMENT], SHOWN, "s j"), ([ASSIGNMENT], "x", "s j"), ([ASSIGNMENT], NUMBER, "b i ts")]


def operations() -> Iterator[tuple[str, str, str]]:
    for form in SUMS + PRODUCTS + QUOTIENTS + ORDERS + EQUALITIES + RANKS + CHOICES + TEXTS + BITS + [ASSIGNMENT]:
        yield from ((form, a, b) for a, b in itertools.product(COLUMNS, repeat=2))
    for form in OF_NUMBERS + OF_TIMES + CONDITIONS + ["{} -> 'a'"] + [forms[0] for forms in CASTS.values()]:
        yield from ((form, a, "") for a in COLUMNS)


def is_documented(form: str, a: str, b: str) -> bool:
    def fits(one: str, other: str, ones: str, others: str) -> bool:
        return one in ones.split() and other in (others.split() or [""])

    return any(form in forms and (fits(a, b, *sides) or fits(b, a, *sides)) for forms, *sides in DOCUMENTED)


def is_refused(session: Any, statement: str) -> bool:
    try:
        session.execute(statement, prepare=False)
    except driver().Error:
        return True
    return False


@pytest.mark.costly
def test_operand_types_that_postgres_refuses_are_documented_or_doubted() -> None:
    table = ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items())
    row = ", ".join(value for _, value in COLUMNS.values())
    counts = dict.fromkeys(("error", "doubt", "documented"), 0)
    silent, noisy = [], []
    with Server() as server, Postgres() as postgres, driver().connect(postgres.address, autocommit=True) as session:
        session.execute(f"CREATE TABLE v ({table.replace('BLOB', 'BYTEA').replace('JSON', 'JSONB')})")
        server.sql(f"CREATE TABLE v (k INTEGER PRIMARY KEY, {table})")
        server.sql(f"INSERT INTO v VALUES (1, {row})")
        for form, a, b in operations():
            statement = form.format(a, b) if form == ASSIGNMENT else f"SELECT {form.format(a, b)} FROM v"
            status, _, body = server.sql_answer(statement)
            # DESCRIBE names the doubts that refuse a query.
            said = body if status == 200 or form == ASSIGNMENT else server.sql_answer("DESCRIBE " + statement)[2]
            doubts = [one["code"] for one in json.loads(said).get("warning_codes", []) if one["class"] == "doubt"]
            if form == ASSIGNMENT and status == 200:
                server.sql(f"INSERT OR REPLACE INTO v VALUES (1, {row})")
            if not is_refused(session, statement):
                # PostgreSQL also joins bytes with any text, and writes them into a text column in hexadecimal.
                is_mixed = "mixed_types" in doubts or b"may mean nothing" in body
                if is_mixed and "x" not in (a, b) and form.format(a, b) not in UNLIKE_POSTGRES:
                    noisy.append(statement)
            elif status != 200 or doubts or is_documented(form, a, b):
                counts["doubt" if doubts else "error" if status != 200 else "documented"] += 1
            else:
                silent.append(statement)
    print(" ", counts)
    assert not silent and not noisy, (silent, noisy)
    assert min(counts.values()) > 50, counts
