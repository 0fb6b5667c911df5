"""Links and clauses that would let one customer see or harm another."""
import json
from typing import Any

from support.customers import answer, send, token_of, wait_until_live
from support.harness import Server
from support.serving import KEYS, ask, bearer, mint, refusal, rows, sql

RIDES = "CREATE STREAM rides (fleet INTEGER, place TEXT) PER CUSTOMER (fleet)"
NOTES = "CREATE TABLE notes (driver INTEGER PRIMARY KEY, fleet INTEGER, body TEXT) "


def texts_with(body: Any, words: str) -> list[str]:
    found = [(text, code) for text, code in zip(body.get("warnings", []), body.get("warning_codes", []))
             if words in text]
    assert all(code["class"] == "notice" for _, code in found), found
    return [text for text, _ in found]


def warned(server: Any, statement: str, words: str, key: str = "ops") -> list[str]:
    status, body = answer(server, statement, "?careful=true", key)
    assert status == 200, (statement, body)
    wait_until_live(server)
    return texts_with(body, words)


def test_links_say_that_they_show_all_customers() -> None:
    with Server(env=KEYS) as server:
        def call(method: str, end: str = "") -> Any:
            return server.request(method, "/v1/dashboards/board" + end, None, bearer("ops"))

        def save(query: str) -> Any:
            board = json.dumps({"title": "B", "tiles": [{"title": "A", "sql": query}]})
            sql(server, f"CREATE OR REPLACE DASHBOARD board AS '{board}'")
            return json.loads(call("GET")[2]).get("per_customer")

        sql(server, "CREATE STREAM rides (fleet INTEGER, place TEXT)")
        sql(server, "INSERT INTO rides VALUES (7, 'a'), (8, 'b')")
        assert save("SELECT count(*) AS n FROM rides") is None
        made = json.loads(call("POST", "/link")[2])
        assert "warnings" not in made
        sql(server, "ALTER STREAM rides SET PER CUSTOMER (fleet)")
        assert json.loads(call("GET")[2])["per_customer"] == ["rides"]
        shared = "/shared?link=" + made["link"]
        for method, end in ("POST", "/link?customer=7"), ("POST", "/link?weir.customer="), \
                ("GET", shared + "&customer=7"):
            status, detail = refusal(call(method, end))
            assert status == 400 and "POST /v1/tokens" in detail, (end, detail)
        with_body = server.request("POST", "/v1/dashboards/board/link", '{"customers": [7]}', bearer("ops"))
        assert "POST /v1/tokens" in refusal(with_body)[1]
        assert "per_customer" not in json.loads(call("GET", shared)[2])
        assert json.loads(call("GET", shared + "&tile=0")[2])["rows"] == [[2]]
        assert texts_with(json.loads(call("POST", "/link")[2]), "shows the rows of all customers in rides.")
        sql(server, "CREATE VIEW plain AS SELECT place FROM rides")
        sql(server, "CREATE MATERIALIZED VIEW mixed AS SELECT place, count(*) AS n FROM rides GROUP BY 1")
        sql(server, "CREATE MATERIALIZED VIEW total FOR ALL CUSTOMERS ALLOW MIXING AS SELECT count(*) AS n FROM rides")
        for relation in "plain", "mixed", "RIDES", "rides_dead_letters":
            assert save("SELECT * FROM " + relation) == ["rides"], relation
        assert save("SELECT * FROM total") is None


def test_clauses_that_ignore_a_customers_column_get_a_warning() -> None:
    words = "also has the column fleet"
    with Server(env=KEYS) as server:
        for clause in "PER CUSTOMER (driver)", "FOR ALL CUSTOMERS":
            for first, second in (RIDES, NOTES + clause), (NOTES + clause, RIDES):
                assert not warned(server, first, words)
                [text] = warned(server, second, words)
                assert text.startswith("notes is " + clause) and "rides is PER CUSTOMER (fleet)" in text, text
                sql(server, "DROP STREAM rides")
                sql(server, "DROP TABLE notes")
        plan = server.cli("apply", "-", "--dry-run", "--api-key", "ops",
                          input=f"{NOTES} FOR ALL CUSTOMERS; {RIDES};".encode())
        assert words.encode() in plan.stdout + plan.stderr, plan

        sql(server, RIDES)
        assert not warned(server, NOTES, words)
        status, body = answer(server, "SELECT * FROM notes", "?customer=7")
        assert status == 400 and "FOR ALL CUSTOMERS only for rows that every customer may see" in body["detail"], body
        assert warned(server, "ALTER TABLE notes SET PER CUSTOMER (driver)", words)
        assert not warned(server, "CREATE MATERIALIZED VIEW bodies AS SELECT driver, body FROM notes", words)
        for name in "notes", "bodies", "rides":
            sql(server, f"CREATE QUERY {name} AS SELECT count(*) AS n FROM {name}")
            made = json.loads(mint(server, queries=[name], customers=[7], parameters=None)[2])
            assert len(texts_with(made, words)) == (name != "rides"), made
        path = "/v1/keys/backend?role=reader&per_customer=true&streams=notes"
        text = json.loads(server.request("POST", path, "", bearer("ops"))[2])["warning"]
        assert words + ", and another relation is" in text and "rides" not in text, text
        sql(server, "DROP MATERIALIZED VIEW bodies")
        assert not warned(server, "ALTER TABLE notes SET PER CUSTOMER (fleet)", "also has")
        for statement in ("CREATE TABLE fleets (id INTEGER PRIMARY KEY) PER CUSTOMER (id)",
                          "CREATE TABLE tariffs (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS"):
            assert not warned(server, statement, "also has")
        assert warned(server, "ALTER TABLE tariffs ADD COLUMN fleet INTEGER", words)

        limited = json.loads(server.request("POST", "/v1/keys/team?role=admin&streams=team_*", "", bearer("ops"))[2])
        assert not warned(server, "CREATE STREAM team_a (place TEXT) PER CUSTOMER (place)", "also has", limited["key"])


def test_tokens_read_a_uuid_as_its_column_does() -> None:
    uuid = "0000000a-aaaa-4000-8000-000000000000"
    with Server(env=KEYS) as server:
        for name, kind in ("u", "UUID"), ("t", "TEXT"):
            sql(server, f"CREATE STREAM {name} (org {kind}) PER CUSTOMER (org)")
            sql(server, f"CREATE TABLE {name}_table (org {kind} PRIMARY KEY) PER CUSTOMER (org)")
            sql(server, f"CREATE STREAM {name}_derived AS SELECT org FROM {name}")
            sql(server, f"CREATE MATERIALIZED VIEW {name}_view AS SELECT org, count(*) AS n FROM {name} GROUP BY 1")
            sql(server, f"CREATE MATERIALIZED VIEW {name}_rows AS SELECT org FROM {name}_table")
            wait_until_live(server)
            for target in name, name + "_table":
                send(server, target, [{"org": uuid}, {"org": uuid.replace("a", "b")}])
            for relation in (name + end for end in ("", "_table", "_derived", "_view", "_rows")):
                sql(server, f"CREATE QUERY {relation} AS SELECT org FROM {relation} ORDER BY org LIMIT 9")
                for customers, is_equal in ([uuid.upper()], False), ([uuid.upper(), uuid], True):
                    got = rows(server, token_of(server, customers, queries=[relation]), relation)
                    assert got == [[uuid]] * (is_equal or kind == "UUID"), (relation, customers, got)


def test_a_query_for_a_customer_names_no_member_of_another() -> None:
    with Server(env=KEYS) as server:
        sql(server, "CREATE STREAM s (org INTEGER, payload JSON FROM '$') PER CUSTOMER (org)")
        send(server, "s", [{"org": 7}, {"org": 8, "merger_with": "x"}])
        for query in "SELECT merger_wit AS m FROM s", "SELECT count(*) AS n FROM s WHERE search('merger_wit:x')":
            sql(server, "CREATE OR REPLACE QUERY q AS " + query)
            assert "merger_with" in json.dumps(answer(server, query)[1]), query
            assert "merger_with" not in json.dumps(answer(server, query, "?customer=7")[1]), query
            assert b"merger_with" not in ask(server, "ops", "q", "weir.customer=7")[2], query
