"""Links and clauses that would let one customer see or harm another."""
import json
from typing import Any

from support.applying import applies, edited, matches_its_definitions, refuses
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


def refused(server: Any, statement: str, key: str = "ops") -> str:
    status, body = answer(server, statement, key=key)
    assert status == 400, (statement, body)
    return str(body["detail"])


def test_a_link_shows_all_customers_only_if_its_admin_says_so() -> None:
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
        shared = "/shared?link=" + json.loads(call("POST", "/link")[2])["link"]
        sql(server, "ALTER STREAM rides SET PER CUSTOMER (fleet)")
        assert json.loads(call("GET")[2])["per_customer"] == ["rides"]
        for method, end in ("POST", "/link?customer=7"), ("POST", "/link?weir.customer="), \
                ("GET", shared + "&customer=7"):
            status, detail = refusal(call(method, end))
            assert status == 400 and "POST /v1/tokens" in detail, (end, detail)
        with_body = server.request("POST", "/v1/dashboards/board/link", '{"customers": [7]}', bearer("ops"))
        assert "POST /v1/tokens" in refusal(with_body)[1]
        assert "per_customer" not in json.loads(call("GET", shared)[2])
        assert [call("GET", shared + end)[0] for end in ("&tile=0", "~all&tile=0")] == [403, 404]
        status, detail = refusal(call("POST", "/link"))
        assert status == 403 and "all customers in rides. If that is intended, add all_customers=true" in detail, detail
        for choices in "", "&range=7d":
            shared = "/shared?link=" + json.loads(call("POST", "/link?all_customers=true" + choices)[2])["link"]
            assert json.loads(call("GET", shared + "&tile=0")[2])["rows"] == [[2]]
            assert json.loads(call("GET", shared)[2]).get("chosen", "") == choices[1:]
        sql(server, "CREATE VIEW plain AS SELECT place FROM rides")
        sql(server, "CREATE MATERIALIZED VIEW mixed AS SELECT place, count(*) AS n FROM rides GROUP BY 1")
        sql(server, "CREATE MATERIALIZED VIEW total FOR ALL CUSTOMERS ALLOW MIXING AS SELECT count(*) AS n FROM rides")
        for relation, want in ("plain", "rides"), ("mixed", "mixed"), ("RIDES", "rides"), ("rides_dead_letters",) * 2:
            assert save("SELECT * FROM " + relation) == [want], relation
        assert save("SELECT * FROM total") is None


def test_a_link_ends_when_a_writer_changes_what_it_shows() -> None:
    path, tiles = "/v1/dashboards/board", [{"title": "A", "sql": "SELECT 1"}, {"title": "B", "sql": "SELECT :v"}]
    board = {"title": "B", "range": "1d", "variables": [{"name": "v", "default": "a"}], "tiles": tiles}
    with Server(env=KEYS) as server:
        def survives(key: str, status: int = 200, **changes: Any) -> bool:
            assert server.request("PUT", path, json.dumps(board), bearer("ops"))[0] == 200
            link = json.loads(server.request("POST", path + "/link", None, bearer("ops"))[2])["link"]
            saved = server.request("PUT", path, json.dumps(board | changes), bearer(key))
            opens = bool(server.request("GET", f"{path}/shared?tile=0&link={link}")[0] == 200)
            assert saved[0] == status and (b"has ended" in saved[2]) != opens, saved
            return opens

        for changes in {"tiles": [*tiles, {"title": "C", "sql": "SELECT 2"}]}, {"range": "30d"}, \
                {"variables": [{"name": "v", "default": "b"}]}:
            assert survives("ops", **changes) and not survives("app", **changes), changes
        assert survives("app", title="Moved", tiles=[tiles[1] | {"width": 2}, tiles[0]])
        assert survives("app", 400, tiles=[{"title": "C", "sql": "DROP STREAM s"}])


def test_a_key_without_the_customers_column_needs_consent() -> None:
    unique = "PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS"
    with Server(env=KEYS) as server:
        for create in "TABLE t (id INTEGER PRIMARY KEY, org INTEGER)", \
                "STREAM t (id TEXT, org INTEGER, DEDUP KEY (id) WITHIN 1h)":
            kind = create.split()[0]
            assert refused(server, f"CREATE {create} PER CUSTOMER (org)").endswith("write " + unique)
            sql(server, f"CREATE {create}")
            assert "KEY of t lacks org" in refused(server, f"ALTER {kind} t SET PER CUSTOMER (org)")
            sql(server, f"ALTER {kind} t SET {unique}")
            sql(server, f"CREATE OR REPLACE {create}")
            assert unique in json.loads(server.request("GET", "/v1/streams/t", None, bearer("ops"))[2])["settings"][
                "statement"]
            # This is how a relation of version 0.9 is stored. It can still be altered.
            sql(server, f"ALTER {kind} t SET PER CUSTOMER (org)")
            sql(server, f"ALTER {kind} t ADD COLUMN more INTEGER, RENAME COLUMN org TO owner")
            assert "lacks more" in refused(server, f"ALTER {kind} t SET PER CUSTOMER (more)")
            sql(server, f"ALTER {kind} t SET PER CUSTOMER NONE")
            sql(server, f"DROP {kind} t")
        sql(server, "CREATE TABLE by_uuid (id UUID PRIMARY KEY, org INTEGER) PER CUSTOMER (org)")
        sql(server, "CREATE STREAM s (id TEXT, org INTEGER, DEDUP KEY (org, id) WITHIN 1h) PER CUSTOMER (org)")
        assert "DEDUP KEY of s lacks org" in refused(server, "ALTER STREAM s SET DEDUP KEY (id) WITHIN 1h")
        assert "leave it out" in refused(server, f"CREATE STREAM d {unique} AS SELECT org FROM s")


def test_a_clause_that_ignores_a_customers_column_needs_consent() -> None:
    words = "also has the column fleet"
    with Server(env=KEYS) as server:
        for clause in "PER CUSTOMER (driver)", "FOR ALL CUSTOMERS":
            sql(server, RIDES)
            detail = refused(server, NOTES + clause)
            assert f"notes is {clause}, but it {words}, and rides is PER CUSTOMER (fleet)" in detail, detail
            assert not warned(server, NOTES + detail.partition("If both are right, write ")[2], words)
            sql(server, "DROP STREAM rides")
            sql(server, "ALTER TABLE notes SET " + clause)
            sql(server, refused(server, RIDES).partition("first run ")[2])
            assert not warned(server, RIDES, words)
            sql(server, "DROP STREAM rides")
            sql(server, "DROP TABLE notes")
        sql(server, RIDES)
        sql(server, NOTES)
        status, body = answer(server, "SELECT * FROM notes", "?customer=7")
        assert status == 400 and "FOR ALL CUSTOMERS only for rows that every customer may see" in body["detail"], body
        assert words in refused(server, "ALTER TABLE notes SET PER CUSTOMER (driver)")
        for statement in ("CREATE TABLE fleets (id INTEGER PRIMARY KEY) PER CUSTOMER (id)",
                          "CREATE TABLE tariffs (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS"):
            assert not warned(server, statement, "also has")
        assert words in refused(server, "ALTER TABLE tariffs ADD COLUMN fleet INTEGER")

        # A limited admin cannot correct what it does not see. Tokens and keys for that relation get a warning.
        limited = json.loads(server.request("POST", "/v1/keys/team?role=admin&streams=team_*", "", bearer("ops"))[2])
        detail = refused(server, "CREATE STREAM team_a (fleet INTEGER) FOR ALL CUSTOMERS", limited["key"])
        assert words + ", and another relation is" in detail and "rides" not in detail, detail
        assert not warned(server, "CREATE STREAM team_a (place TEXT) PER CUSTOMER (place)", "also has", limited["key"])
        sql(server, "CREATE MATERIALIZED VIEW counts AS SELECT fleet, count(*) AS n FROM rides GROUP BY 1")
        for name in "rides", "counts", "team_a":
            sql(server, f"CREATE QUERY {name} AS SELECT count(*) AS n FROM {name}")
            made = json.loads(mint(server, queries=[name], customers=[7], parameters=None)[2])
            assert len(texts_with(made, "also has the column place")) == (name != "team_a"), made
        path = "/v1/keys/backend?role=reader&per_customer=true&streams=rides"
        text = json.loads(server.request("POST", path, "", bearer("ops"))[2])["warning"]
        assert "place, and another relation is" in text and "team_a" not in text, text


def test_consents_in_a_file_of_definitions() -> None:
    script = f"""{RIDES};
        CREATE TABLE tariffs (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS;
        CREATE STREAM s (id TEXT, fleet INTEGER, DEDUP KEY (id) WITHIN 1h);"""
    with Server() as server:
        applies(server, script)
        with_column = edited(script, "KEY) FOR", "KEY, fleet INTEGER) FOR")
        refuses(server, with_column, "tariffs", "write FOR ALL CUSTOMERS IGNORING (fleet)")
        refuses(server, edited(script, "1h);", "1h) PER CUSTOMER (fleet);"), "s", "KEY UNIQUE ACROSS CUSTOMERS")
        script = edited(with_column, "ALL CUSTOMERS", "ALL CUSTOMERS IGNORING (fleet)",
                        "(id) WITHIN 1h);", "(fleet, id) WITHIN 1h) PER CUSTOMER (fleet);")
        assert len(applies(server, script, "--allow-drop", "s")) == 4
        assert applies(server, script) == []
        assert "IGNORING (fleet)" in matches_its_definitions(server)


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
        queries = ["SELECT merger_wit AS m FROM s", "SELECT count(*) AS n FROM s WHERE search('merger_wit:x')"]
        for number, query in enumerate(queries):  # with events, the near miss would refuse the CREATE
            sql(server, f"CREATE QUERY q{number} AS {query}")
        send(server, "s", [{"org": 7}, {"org": 8, "merger_with": "x"}])
        for number, query in enumerate(queries):
            assert "merger_with" in json.dumps(answer(server, query)[1]), query
            assert "merger_with" not in json.dumps(answer(server, query, "?customer=7")[1]), query
            assert b"merger_with" not in ask(server, "ops", f"q{number}", "weir.customer=7")[2], query


def test_compaction_by_a_key_that_customers_share_needs_consent() -> None:
    compact = " WITH ('cleanup.policy' = 'compact') PER CUSTOMER (org)"
    with Server(env=KEYS) as server:
        for columns in "(org TEXT, id TEXT FROM KEY)", "(org TEXT)", "(org TEXT, id TEXT) PARTITIONS 2 BY id":
            assert "KEY UNIQUE ACROSS CUSTOMERS" in refused(server, "CREATE STREAM s " + columns + compact)
        sql(server, "CREATE STREAM a (org TEXT, id TEXT FROM KEY)" + compact + " KEY UNIQUE ACROSS CUSTOMERS")
        sql(server, "CREATE STREAM b (org TEXT, id UUID) PARTITIONS 2 BY id" + compact)
        sql(server, "CREATE STREAM c (org TEXT) PARTITIONS 2 BY org" + compact)
