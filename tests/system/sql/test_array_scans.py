"""Arrays in column files, and json_each in the fast scan, give the answers of SQLite over the log."""
import json
import random
import tempfile
from typing import Any

import pytest

from support.both_paths import agreed, plan_of
from support.harness import Server, wait_for
from support.postgres import PostgresServer, connect
from support.scans import files

UNNESTS = "unnests their arrays"
ODD = ["null", "[]", "[ ]", "5", '"text"', '"[1]"', '{"a": 1, "sku": [2]}', "[[1, [2]], {}]", "[true, false, null]",
       "[0.1, 1e3, -0, 1.50]", "[9223372036854775807, 92233720368547758070]", r'["a\u0000b", "\u00e4", "q\"\\ \n"]',
       r'[{"sku": "a \" b", "qty": "2"}]', r'["{\"sku\": \"inner\"}"]']
ARRAYS = ["items", "payload->'lines'", "payload->>'$.lines'", "payload->'$.deep.list'", "payload->'absent'"]
OF_ROWS = ["json_array_length({x})", "{x}->0", "{x}->>0", "{x}->0->>'sku'", "{x}->>'$[1].qty'", "{x}->>'$[#-1]'",
           "items[0]", "payload->>'$.lines[0].sku'", "json_extract(payload, '$.deep.list[1]')", "json({x})"]
OF_ELEMENTS = ["e.value", "e.key", "e.type", "e.atom", "CASE e.type WHEN 'object' THEN e.value->>'sku' END", "kind",
               "CASE WHEN e.type = 'object' THEN e.value->>'$.qty' ELSE e.atom END", "payload->>'kind'"]
CONDITIONS = ["true", "n > 2000", "n < 0", "kind IS NULL", "e.key = 1", "e.value = 'a'", "e.value > 1", "e.atom = kind",
              "e.type = 'object' AND n % 3 = 0", "e.key = 0 OR n < 50", "e.value IS NULL", "search('inner', s)"]
FORMS = ["SELECT {r}, count(*) FROM s @ GROUP BY 1",
         "SELECT n, {r} FROM s @ WHERE {r} IS NOT NULL AND n % 5 = 0",
         "SELECT {e}, count(*), sum(n), count({f}) FROM s @, json_each({x}) e WHERE {c} GROUP BY 1",
         "SELECT count(*), count(DISTINCT {e}), max(n) FROM s @ CROSS JOIN json_each({x}) AS e WHERE {c}",
         "SELECT n, {e}, {f} FROM s @ LEFT JOIN json_each({x}) e ON true WHERE ({c}) AND n % 4 = 0",
         "SELECT n, e.key, {e} FROM s @, json_each({x}) e WHERE {c} ORDER BY n DESC, 2 LIMIT 7",
         "SELECT name, count(*), count({e}) FROM s @, json_each({x}) e JOIN names ON code = e.key WHERE {c} GROUP BY 1",
         "SELECT n, name FROM s @, json_each({x}) e JOIN names ON code = n AND e.key < 2 WHERE {c}",
         "SELECT v, count(*) FROM (SELECT {e} AS v FROM s @, json_each({x}) e WHERE {c}) GROUP BY 1",
         "SELECT json_array(e.value), e.fullkey FROM s @, json_each({x}) e WHERE n < 99"]


def fill(server: Any) -> random.Random:
    chance = random.Random(187)
    server.sql("CREATE STREAM s (n INTEGER, org INTEGER, kind TEXT, items JSON, payload JSON FROM '$') "
               "PER CUSTOMER (org) PARTITIONS 1")
    server.sql("CREATE TABLE names (code INTEGER PRIMARY KEY, name TEXT) FOR ALL CUSTOMERS")
    server.sql("INSERT INTO names VALUES (0, 'even'), (1, 'odd'), (2, 'even'), (77, NULL)")

    def array(is_odd: bool) -> str:
        if chance.random() < 0.1:
            return chance.choice([text for text in ODD if is_odd or text.startswith("[")])
        if chance.random() < 0.3:
            return json.dumps(chance.choices(["a", "b", 1, 2], k=chance.randrange(4)))
        count = chance.choices([1, 2, 12, 200], [60, 35, 4, 0.2])[0]
        return json.dumps([{"sku": f"s{chance.randrange(9)}", "qty": chance.randrange(4)} for _ in range(count)])

    def event(n: int) -> str:
        members = [f'"kind": "{chance.choice("ab")}"', f'"items": {array(False)}', f'"lines": {array(False)}',
                   f'"deep": {{"list": {array(True)}}}']
        return "{" + ", ".join([f'"n": {n}, "org": {n % 3}'] + [one for one in members if chance.random() < 0.9]) + "}"
    assert server.post("s", "\n".join(map(event, range(2_100))))[1]["accepted"] == 2_100
    return chance


def generated(chance: random.Random, form: str) -> str:
    x, (e, f) = chance.choice(ARRAYS), chance.sample(OF_ELEMENTS, 2)
    return form.format(x=x, e=e, f=f, r=chance.choice(OF_ROWS).format(x=x), c=chance.choice(CONDITIONS))


def wait_for_files(server: Any) -> None:
    def has_files() -> bool:
        server.sql("SELECT sum(n) FROM s")
        return "column file" in plan_of(server, "SELECT sum(n) FROM s")
    wait_for(has_files, "column files")


@pytest.mark.costly
def test_array_scans_give_what_not_indexed_gives() -> None:
    with Server() as server:
        chance = fill(server)
        unnested = answered = 0
        for number, text in enumerate(generated(chance, form) for form in FORMS * 10):
            if number == 2 * len(FORMS):
                wait_for_files(server)
            answered += not isinstance(agreed(server, text), int)
            unnested += "json_each" in text and UNNESTS in plan_of(server, text)
        assert answered > 95 and unnested > 60


def test_array_scans_give_a_customer_only_its_elements() -> None:
    with Server() as server:
        fill(server)
        text = "SELECT org, count(*) FROM s @, json_each(items) GROUP BY 1"
        assert UNNESTS in plan_of(server, text)
        assert agreed(server, text, "/v1/sql?customer=1")[1] == agreed(server, text)[1][1:2]


def test_array_scans_answer_on_the_postgres_port() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        text = "SELECT i->>'sku', count(*) FROM s, jsonb_array_elements(items) i GROUP BY 1 ORDER BY 1"
        assert UNNESTS in str(session.execute("EXPLAIN " + text).fetchall())
        want = server.sql("SELECT count(*) FROM s NOT INDEXED, json_each(items) "
                          "WHERE CASE type WHEN 'object' THEN value->>'sku' = 's3' END")
        assert ("s3", want[0][0]) in session.execute(text).fetchall()


def test_array_scans_cut_a_long_array_into_blocks_and_report_malformed_json() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, text TEXT, items JSON) PARTITIONS 1")
        events = [{"n": n, "text": "[1]", "items": [n]} for n in range(2_000)]
        events[7] |= {"items": [1] * 70_000, "text": "[1,"}
        assert server.post("s", "\n".join(map(json.dumps, events)))[0] == 200
        assert agreed(server, "SELECT count(*), sum(key * n) FROM s @, json_each(items)")[1] == [
            json.dumps([71_999, 7 * sum(range(70_000))])]
        for text in "SELECT sum(value) FROM s @, json_each(text)", "SELECT sum(json_array_length(text)) FROM s @":
            assert agreed(server, text) == 400


@pytest.mark.costly
def test_arrays_in_column_files_are_masked_and_deleted() -> None:
    pins = "SELECT value->>'pin', value->>'who', count(*) FROM s @, json_each(items) GROUP BY 1, 2"
    with tempfile.TemporaryDirectory(prefix="weir-arrays-") as folder, Server(folder) as server:
        server.sql("CREATE STREAM s (n INTEGER, items JSON) MASK ('$.items.pin' AS LAST 2) PARTITIONS 1")
        events = ({"n": n, "items": [{"pin": "secret12", "who": "gone" if n == 7 else "kept"}] * 12}
                  for n in range(2_100))
        assert server.post("s", "\n".join(map(json.dumps, events)))[0] == 200
        wait_for_files(server)
        assert agreed(server, pins)[1] == ['["****12", "gone", 12]', '["****12", "kept", 25188]']
        old = set(files(folder, "columns/*/p0/*"))
        server.sql("DELETE FROM s WHERE n = 7")
        assert agreed(server, pins)[1] == ['["****12", "kept", 25188]']
        wait_for(lambda: not old & set(files(folder, "columns/*/p0/*")), "the file with the deleted array is gone")
        wait_for_files(server)
        assert agreed(server, pins)[1] == ['["****12", "kept", 25188]']
