"""A token for the customer 7 does not see the customer '007', and the other way round."""
import json
from typing import Any

from support.stored_sql import Keyed, read, run, token_for

CUSTOMERS = [7, "7", "007", "7.0", "7e0", " 7", "+7", '"7"', 8, "7 8", "x"]
OPERANDS = ["name", "customer", "payload ->> 'customer'", "document", "lower(name)"]
SINGLE = ["{} = :c", ":c IS NOT DISTINCT FROM {}", "NOT {} <> :c", "{} IN (:c, -1)", "({}, 1) = (:c, 1)",
          "CASE {} WHEN :c THEN true END", "{} = :c + 0", "{} = (SELECT :c)", ":c IN (SELECT {})",
          "{} = coalesce(:c, 0)", "EXISTS (WITH p AS (SELECT :c AS own) SELECT 1 FROM p WHERE own = {})"]


def fill(server: Any) -> None:
    run(server, "CREATE STREAM visits (page INTEGER, name TEXT FROM '$.customer', document JSON FROM '$.customer', "
                "payload JSON FROM '$'); CREATE MATERIALIZED VIEW pages AS "
                "SELECT payload ->> 'customer' AS customer, name, page, count(*) FROM visits GROUP BY 1, 2, 3")
    events = [json.dumps({"page": page, "customer": customer}) for page, customer in enumerate(CUSTOMERS)]
    assert server.post("visits", "\n".join(events))[0] == 200


def seen(server: Any, declared: str, value: Any, rest: str) -> list[Any]:
    run(server, f"CREATE OR REPLACE QUERY q (:c {declared}) AS SELECT page FROM {rest}")
    rows = read(server, "/v1/queries/q/rows", token_for(server, queries=["q"], parameters={"c": value}))
    assert isinstance(rows, list), (declared, rest, rows)
    return [CUSTOMERS[page] for page, in sorted(rows)]


def test_exact_parameters_numbers_equal_only_their_own_spelling() -> None:
    with Keyed() as server:
        fill(server)
        cases: list[tuple[str, Any, str]] = []
        for declared in "INTEGER", "REAL", "DECIMAL":
            for operand in OPERANDS:
                cases += [(declared, 7, "visits WHERE " + form.format(operand)) for form in SINGLE]
                cases.append((declared + "[]", [7, 9], f"visits WHERE {operand} IN (:c)"))
            cases += [(declared, 7, f"pages WHERE {column} = :c LIMIT 100") for column in ("customer", "name")]
        wrong = [(case, found) for case in cases if (found := seen(server, *case)) != [7, "7"]]
        assert not wrong, wrong
        assert "007" in seen(server, "DECIMAL", "7.00", "visits WHERE page < 4 AND CAST(name AS DECIMAL) = :c")


def test_exact_parameters_texts_equal_only_their_own_number() -> None:
    with Keyed() as server:
        fill(server)
        for value, want in ("7", [7, "7"]), ("007", ["007"]), ("7.0", ["7.0"]), ("7 8", ["7 8"]):
            for rest in "visits WHERE customer = :c", "pages WHERE customer = :c LIMIT 100", "visits WHERE name = :c", \
                    "visits WHERE customer = lower(:c)", "visits WHERE customer IN (:c, 'none')":
                assert seen(server, "TEXT", value, rest) == want, (value, rest)
            assert seen(server, "TEXT[]", [value], "visits WHERE customer IN (:c)") == want, value
