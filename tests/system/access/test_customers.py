"""PER CUSTOMER and FOR ALL CUSTOMERS, and the tokens that name customers."""
import json
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.applying import applies, edited, matches_its_definitions, refuses
from support.customers import access, answer, relations, result, rows_of, send, token_of, wait_until_live
from support.harness import Server, wait_for
from support.health import STOPPING
from support.serving import KEYS, ask, bearer, mint, refusal, rows, sql, token

SLIPS = [
    "SELECT page FROM events",
    "SELECT page FROM events WHERE org = 7 AND page LIKE '/a%' OR page LIKE '/%'",
    "SELECT u.name FROM events e JOIN users u ON u.id = e.user_id WHERE e.org = 7",
    "SELECT page FROM events UNION ALL SELECT name FROM users WHERE org = 7",
    "SELECT page FROM events WHERE org = org",
    "SELECT page FROM events WHERE org >= 7",
    "SELECT page FROM events WHERE org LIKE '7%'",
    "SELECT page FROM events WHERE NOT org <> 7 OR org IS NULL",
    "SELECT e.page FROM events e LEFT JOIN users u ON u.id = e.user_id AND e.org = 7",
    "SELECT (SELECT max(page) FROM events) AS page FROM users WHERE org = 7",
    "SELECT name FROM users WHERE id IN (SELECT user_id FROM events WHERE org = 7)",
    "SELECT name FROM users u WHERE EXISTS (SELECT 1 FROM events WHERE org = 7)",
    "SELECT max(page) AS page FROM events GROUP BY user_id HAVING min(org) = 7",
    "SELECT before FROM (SELECT org, lag(page) OVER (ORDER BY ts) AS before FROM events) WHERE org = 7",
    "WITH own AS (SELECT * FROM events WHERE org = 7) SELECT page FROM events",
    "SELECT u.name FROM users u, users mine WHERE mine.org = 7",
    "SELECT page FROM events WHERE id IN ('0 0 1', '1 0 1', '1 0 2', '1 0 3', '1 0 4', '1 0 5', '1 0 6')",
    "SELECT _value FROM events",
    "SELECT page FROM all_pages",
    "SELECT page FROM pages ORDER BY page DESC LIMIT 5",
    "SELECT t.value FROM events, json_each(tags) t",
    "SELECT note FROM notes WHERE user_id = 1 LIMIT 10"]
PAGES = "CREATE MATERIALIZED VIEW pages AS SELECT org, page, count(*) AS n FROM events GROUP BY 1, 2"
JOINED = "STREAM named AS SELECT e.org, u.name FROM events e JOIN users u ON u.id = e.user_id"


def filled(others: int = 40, kind: str = "INTEGER") -> Any:
    server: Any = Server(env=KEYS | {"WEIR_ALERTS_EVERY": "200ms"})
    try:
        for statement in *relations(kind), PAGES:
            sql(server, statement)
        for number, (org, count) in enumerate([(7, 40), (8, others), (70, 20), (None, 20)]):
            for name, events in rows_of(1, org, number, 0, count).items():
                if events:
                    send(server, name, events)
    except BaseException:
        server.close()
        raise
    return server


def refused(server: Any, statement: str, status: int, key: str = "ops", url: str = "") -> str:
    got, body = answer(server, statement, url, key)
    assert got == status, (statement, got, body)
    return str(body["detail"])


def said(server: Any, statement: str) -> str:
    status, body = answer(server, statement)
    assert status == 200, (statement, body)
    wait_until_live(server)
    return "\n".join(text for text, code in zip(body.get("warnings", []), body.get("warning_codes", []))
                     if code["code"] == "customers")


def preview(server: Any, query: str, *customers: str) -> Any:
    status, body = answer(server, query, "?" + "&".join("customer=" + one for one in customers))
    assert status == 200, (query, body)
    return body["rows"]


def test_customers_ordinary_slips_show_no_row_of_another() -> None:
    with filled() as server:
        sql(server, "CREATE VIEW all_pages AS SELECT page FROM events")
        for q, text in enumerate(SLIPS):
            sql(server, f"CREATE QUERY q{q} MAX AGE 5m AS {text}")
        own, other = (token_of(server, [org], queries=[f"q{q}" for q in range(len(SLIPS))]) for org in (7, 8))
        for q, text in enumerate(SLIPS):
            assert "secret" in json.dumps(rows(server, "ops", f"q{q}")), text
            assert "own" not in json.dumps(rows(server, other, f"q{q}")), text  # it also fills the cache
            got = rows(server, own, f"q{q}")
            assert got and "secret" not in json.dumps(got), text


def test_customers_are_compared_as_shown_and_everything_else_is_closed() -> None:
    uuid = "0000000a-aaaa-4000-8000-000000000000"
    with filled() as server:
        count = "SELECT count(*) FROM events"
        for customers, want in (["7"], 41), (["007"], 0), (["7.0"], 0), (["7", "70", "x"], 61), (["-0"], 0):
            assert preview(server, count, *customers) == [[want]], customers
        sql(server, "CREATE TABLE t (org TEXT PRIMARY KEY) PER CUSTOMER (org)")
        sql(server, "CREATE STREAM u (org UUID) PER CUSTOMER (org)")
        send(server, "t", [{"org": one} for one in (7, "007", "Acme", "acme")])
        send(server, "u", [{"org": uuid.upper()}])
        assert preview(server, "SELECT org FROM t ORDER BY 1", "7", "acme") == [["7"], ["acme"]]
        assert [preview(server, "SELECT * FROM u", one) for one in (uuid, uuid.upper())] == [[[uuid]]] * 2
        sql(server, "CREATE STREAM private (org INTEGER)")
        for query in ["SELECT * FROM private", "SELECT * FROM events_dead_letters", "SELECT * FROM pages_late",
                      'SELECT * FROM "users (changes)"', 'SELECT * FROM "pages (keys)"', "SELECT * FROM sys.streams",
                      "SELECT * FROM sys.config", "SELECT * FROM sys.query_log", "SELECT * FROM sys.fields",
                      "SELECT * FROM sys.dashboards", "SHOW STREAMS", "EXPLAIN " + count, "EXPLAIN VIEW pages",
                      "DESCRIBE private", "EXPLAIN EVENTS FROM events", "DELETE FROM users WHERE id = 1",
                      "INSERT INTO t VALUES ('x')"]:
            status, body = answer(server, query, "?customer=7")
            assert status in (400, 403) and "customer" in body["detail"], (query, body)
        [[table]] = sql(server, "SELECT 'v' || replace(id, ':', '_') FROM sys.streams WHERE name = 'users'")
        assert answer(server, f"SELECT count(*) FROM users, main.{table}", "?customer=7")[0] != 200
        refused(server, count, 400, url="?customer=")


def check_column_files(server: Any) -> None:
    query = "SELECT count(*), sum(n) FROM events WHERE extra ->> 'tier' = 'gold' AND n >= 0"
    want = sql(server, "SELECT count(*), sum(n) FROM events WHERE org = 7")
    wait_for(lambda: "column file" in str(sql(server, "EXPLAIN SELECT sum(n) FROM events WHERE org = 7")), "files")
    assert preview(server, query, "7") == preview(server, query, "7", "9") == want
    assert preview(server, query, "007") == [[0, None]]
    assert preview(server, "SELECT count(*) FROM events WHERE search('secret')", "7") == [[0]]


def test_customers_are_filtered_in_column_files() -> None:
    with filled(2_500) as server:
        check_column_files(server)


def test_customers_can_be_whole_decimals_as_mysql_has_them() -> None:
    largest = str(2**64 - 1)
    with filled(2_500, "DECIMAL(20, 0)") as server:
        check_column_files(server)
        sql(server, f"INSERT INTO users VALUES (90, {largest}, 'largest', 0), (91, {2**64 - 2}, 'next', 0)")
        assert preview(server, "SELECT name FROM users", largest) == [["largest"]]
        for customers, want in (["7"], 41), (["7", "70", "x"], 61), (["007", "7.0", "+7", "7e0", "-0", "7e999999"], 0):
            for query in "SELECT count(*) FROM events", "SELECT coalesce(sum(n), 0) FROM pages":
                assert preview(server, query, *customers) == [[want]], (query, customers)
        sql(server, "CREATE QUERY top AS SELECT page, n FROM pages ORDER BY page LIMIT 9")
        assert rows(server, token_of(server, [7], queries=["top"]), "top") == \
            sql(server, "SELECT page, n FROM pages WHERE org = 7 ORDER BY 1")
        join = "SELECT e.org, u.name FROM {} e JOIN users u ON u.id = e.user_id AND u.org = e.org"
        assert not said(server, "CREATE STREAM named AS " + join.format("events"))
        sql(server, "CREATE STREAM texts (org TEXT, user_id INTEGER) PER CUSTOMER (org)")
        assert "CAST one side" in refused(server, "CREATE STREAM mixed AS " + join.format("texts"), 400)
        assert "the scale 0" in refused(server, "CREATE STREAM cents (org DECIMAL(9, 2)) PER CUSTOMER (org)", 400)


def test_customers_a_token_names_them_and_each_has_its_own_rate() -> None:
    with filled() as server:
        sql(server, "CREATE QUERY top AS SELECT page, n FROM pages ORDER BY page LIMIT 9")
        sql(server, "CREATE QUERY pages (:site INTEGER) AS SELECT count(*) AS n FROM events WHERE n = :site")
        for lost in [], "", "7", 7, [""], [None], [True], [1.5], {}, ["x" * 257], list(range(201)):
            assert "customers must be" in refusal(mint(server, customers=lost))[1], lost
        for body in {"customers": None}, {"customers": None, "parameters": "none"}, {}, \
                {"customers": [7], "parameters": None}:
            text = json.dumps({"queries": ["top"], **body})
            assert server.request("POST", "/v1/tokens", text, bearer("app"))[0] == 400, body
        assert rows(server, token(server, queries=["pages"], customers=["7"]), "pages") == \
            sql(server, "SELECT count(*) FROM events WHERE n = 1 AND org = 7")
        want = sql(server, "SELECT page, n FROM pages WHERE org = 7 ORDER BY 1")
        assert rows(server, "app", "top", "weir.customer=7") == want
        shown = server.cli("query", "run", "top", "--customer", "7", "-o", "json", "--api-key", "ops")
        assert json.loads(shown.stdout)["rows"] == want, shown
        slow, other = (token_of(server, [org], queries=["top"], requests_per_second=1) for org in (8, 7))
        assert ask(server, other, "top", "weir.customer=8")[0] == 400
        wait_for(lambda: ask(server, slow, "top")[0] == 429, "the rate limit", backs_off=False)
        assert rows(server, other, "top") == want
        assert b'"page"' in server.request("GET", "/openapi.json", None, bearer(other))[2]

        assert [mint(server, queries=["pages"], customers=one)[0] for one in (None, [7])] == [403, 200]

        board = {"title": "B", "variables": [{"name": "page", "sql": "SELECT DISTINCT page FROM pages ORDER BY 1"}],
                 "tiles": [{"title": "All", "sql": "SELECT count(*) AS n FROM events"}]}
        sql(server, f"CREATE DASHBOARD board AS '{json.dumps(board)}'")
        holder = token_of(server, [7], queries=["top"], dashboard="board")
        for part, shown in ("tile=0", [[41]]), ("choices=page", [["/a"], ["/b"], ["/own"]]):
            got = server.request("GET", "/v1/dashboards/board/embedded?" + part, None, bearer(holder))
            assert json.loads(got[2])["rows"] == shown, got
        assert "customers cannot read pages" in said(server, "ALTER STREAM events SET PER CUSTOMER NONE")
        assert result(server, holder, "top") == 400
        status, detail = refusal(mint(server, queries=None, dashboard="board", customers=[7], parameters=None))
        assert status == 400 and 'tile "All": events is closed to customers' in detail, detail


def test_customers_get_no_kept_result_after_a_change_of_a_clause() -> None:
    with Server(env=KEYS) as server:
        for statement in ["CREATE TABLE t (org INTEGER PRIMARY KEY) FOR ALL CUSTOMERS", "INSERT INTO t VALUES (7), (8)",
                          "CREATE QUERY top MAX AGE 5m AS SELECT org FROM t ORDER BY 1"]:
            sql(server, statement)
        holder = token_of(server, [7], queries=["top"])
        assert rows(server, holder, "top") == [[7], [8]]
        sql(server, "INSERT INTO t VALUES (9)")
        assert rows(server, holder, "top") == [[7], [8]]
        sql(server, "ALTER TABLE t SET PER CUSTOMER (org)")
        assert rows(server, holder, "top") == [[7]]
        sql(server, "ALTER TABLE t SET PER CUSTOMER NONE")
        assert result(server, holder, "top") == 400


def test_customers_flows_open_and_close_with_their_inputs_and_their_past() -> None:
    with filled() as server:
        assert "named is closed to customers: it joins users without org" in said(server, "CREATE " + JOINED)
        stated = "CREATE " + JOINED.replace("named", "n PER CUSTOMER (org)")
        assert "joins users without org" in refused(server, stated, 400)
        sql(server, "CREATE MATERIALIZED VIEW names AS SELECT org, name, count(*) AS n FROM named GROUP BY 1, 2")
        assert "earlier definition" in said(server, f"CREATE OR REPLACE {JOINED} AND u.org = e.org FROM NOW")
        assert "earlier definition" in refused(server, "ALTER STREAM named SET PER CUSTOMER (org)", 400)
        assert access(server)["names"] == "closed"
        status, _, plan = server.request("POST", "/v1/plan", "CREATE STREAM unrelated (n INTEGER)", bearer("ops"))
        assert status == 200 and b"unrelated" in plan and b"customers" not in plan, plan
        pairs = "CREATE MATERIALIZED VIEW pairs AS SELECT a.org, b.name FROM users a JOIN users b ON b.id = a.plan"
        assert "an equality of org on both sides" in said(server, pairs)
        sql(server, "DROP STREAM named CASCADE")
        assert not said(server, f"CREATE {JOINED} AND u.org = e.org")
        assert "SET PER CUSTOMER NONE" in refused(server, f"CREATE OR REPLACE {JOINED} FROM NOW", 409)
        assert not said(server, f"CREATE OR REPLACE {JOINED} AND u.org = e.org WHERE e.n > 0 FROM NOW")
        assert access(server)["named"] == "org"

        # A reader that keeps its results also keeps what a replaced input has given it.
        best = "MATERIALIZED VIEW best AS SELECT org, max(name) AS name FROM users GROUP BY 1"
        said(server, "CREATE " + best.replace("max(name)", "(SELECT max(name) FROM users)"))
        said(server, "CREATE STREAM greeted AS SELECT e.org, b.name FROM events e JOIN best b ON b.org = e.org")
        said(server, "CREATE MATERIALIZED VIEW following AS SELECT org, name FROM best")
        told = said(server, "CREATE OR REPLACE " + best)
        assert "customers can now read best, following" in told and "greeted is closed" in told, told
        said(server, "CREATE STREAM again AS SELECT e.org, b.name FROM events e JOIN best b ON b.org = e.org")
        assert not said(server, "CREATE OR REPLACE MATERIALIZED VIEW best PER CUSTOMER (org) ALLOW MIXING AS SELECT "
                        "org, (SELECT max(name) FROM users) AS name FROM users GROUP BY 1")
        assert "again is closed" in said(server, "CREATE OR REPLACE " + best)

        for change in "DROP COLUMN org", "ALTER COLUMN org TYPE TEXT", "ALTER COLUMN org SET FROM '$.n'", \
                "ALTER COLUMN org SET DEFAULT 7", "ALTER COLUMN org ADD FROM '$.n'":
            assert "can only be renamed" in refused(server, "ALTER STREAM refunds " + change, 409), change
        assert "has a MASK" in refused(server, "ALTER STREAM refunds SET MASK ('$.org' AS NULL)", 400)
        mixed = PAGES.replace("CREATE", "CREATE OR REPLACE").replace("org,", "user_id AS org,")
        assert "customers can read pages" in refused(server, mixed, 409)
        assert answer(server, "ALTER MATERIALIZED VIEW pages DROP COLUMN org")[0] in (400, 409)
        sql(server, "ALTER STREAM refunds RENAME COLUMN org TO account")
        sql(server, "ALTER MATERIALIZED VIEW pages RENAME COLUMN org TO account")
        sql(server, "CREATE STREAM spare (n INTEGER)")
        for swap in "spare SWAP WITH refunds", "refunds SWAP WITH spare":
            assert "ALTER STREAM spare SET PER CUSTOMER (column)" in refused(server, "ALTER STREAM " + swap, 409)
        sql(server, "ALTER STREAM spare SET FOR ALL CUSTOMERS")
        sql(server, "ALTER STREAM spare SWAP WITH refunds")
        assert [access(server)[name] for name in ("spare", "refunds", "pages")] == ["account", "common", "account"]
        sql(server, "ALTER STREAM refunds SET PER CUSTOMER NONE")

        sql(server, "ALTER MATERIALIZED VIEW pages SET PER CUSTOMER (account)")
        unique = "KEY UNIQUE ACROSS CUSTOMERS"
        sql(server, "ALTER STREAM spare SET PER CUSTOMER NONE")
        sql(server, "ALTER TABLE notes SET PER CUSTOMER (org) IGNORING (user_id)")
        by_user = f"ALTER STREAM events SET PER CUSTOMER (user_id) {unique} IGNORING (org)"
        assert "pages is closed" in said(server, by_user)
        wait_for(lambda: "cannot read pages" in str(sql(server, "SELECT message FROM sys.conditions")), "the condition")
        assert "can now read pages" in said(server, f"ALTER STREAM events SET PER CUSTOMER (org) {unique}")
        wait_for(lambda: "cannot read pages" not in str(sql(server, "SELECT message FROM sys.conditions")), "its end")
        decided = access(server)
        assert decided["named"] == "closed"  # its earlier SELECT is no longer known
        server.kill()
        server.start()
        assert access(server) == decided


def test_customers_a_new_clause_keeps_the_meaning_of_an_older_view() -> None:
    with Server(env=KEYS) as server:
        sql(server, "CREATE STREAM flights (org INTEGER, day DATE) PER CUSTOMER (org)")
        sql(server, "INSERT INTO flights VALUES (7, '1995-01-01'), (7, '1995-03-31')")
        rest = "FROM flights WHERE search('day:[1995-01 TO 1995-03]') GROUP BY 1"
        said(server, f"CREATE MATERIALIZED VIEW v AS SELECT org, count(*) AS n {rest} SEMANTICS 9")
        replace = "CREATE OR REPLACE MATERIALIZED VIEW v PER CUSTOMER (org) AS SELECT org, count(*) AS n"
        said(server, f"{replace} {rest}")
        assert preview(server, "SELECT n FROM v", "7") == [[1]]
        assert "may differ" in answer(server, f"{replace}, max(day) AS last {rest}")[1]["notice"]
        wait_for(lambda: sql(server, "SELECT n FROM v") == [[2]], "the new meaning")


def test_customers_a_token_survives_an_invalid_default_of_a_dashboard() -> None:
    with Server(env=KEYS) as server:
        sql(server, "CREATE STREAM visits (org INTEGER, page TEXT) PER CUSTOMER (org)")
        board = {"title": "Visits", "variables": [{"name": "page", "default": "a\0b"}],
                 "tiles": [{"title": "Views", "sql": "SELECT count(*) AS n FROM visits WHERE page = :page"}]}
        sql(server, f"CREATE DASHBOARD board AS '{json.dumps(board)}'")
        assert token_of(server, [7], queries=None, dashboard="board")
        status, detail = refusal(mint(server, customers=[f"{n:036}" for n in range(200)], parameters=None,
                                      queries=None, dashboard="board"))
        assert status == 413 and "customers" in detail, detail


def test_customers_a_stopped_view_does_not_open_with_its_corrected_input() -> None:
    with Server(env=KEYS) as server:
        sql(server, "CREATE TABLE t (org INTEGER, id INTEGER, note TEXT, j JSON, PRIMARY KEY (org, id)) "
            "PER CUSTOMER (org)")
        sql(server, "INSERT INTO t VALUES (7, 1, 'own', '[1]'), (8, 1, 'secret', '[1]')")
        mixed = "MATERIALIZED VIEW v AS SELECT org, id, j, max(note) OVER () AS note FROM t"
        sql(server, "CREATE " + mixed)
        sql(server, "CREATE MATERIALIZED VIEW halted AS SELECT v.org, v.note, t.note AS own FROM v "
            "JOIN t ON t.org = v.org AND t.id = v.id, json_each(t.j) e" + STOPPING)
        sql(server, "CREATE MATERIALIZED VIEW below AS SELECT DISTINCT org, note FROM halted")
        send(server, "t", [{"org": 9, "id": 1, "note": "a" * 60_000, "j": ["y" * 100] * 1000}])
        wait_for(lambda: sql(server, "SELECT 1 FROM sys.views WHERE name = 'below' AND state <> 'live'"), "the stop")

        sql(server, "CREATE OR REPLACE " + mixed.replace("()", "(PARTITION BY org)"))
        assert ["secret"] in sql(server, "SELECT note FROM halted WHERE org = 7 ALLOW STALE")
        assert [access(server)[name] for name in ("v", "halted", "below")] == ["org", "closed", "closed"]
        assert "earlier definition" in refused(server, "SELECT * FROM halted ALLOW STALE", 400, url="?customer=7")

        sql(server, "DELETE FROM t WHERE org = 9")
        sql(server, "ALTER MATERIALIZED VIEW halted REBUILD")
        wait_until_live(server)
        for name in "halted", "below":
            assert preview(server, f"SELECT note FROM {name}", "7") == [["own"]]


def test_customers_a_flow_that_was_created_during_a_replacement_stays_closed() -> None:
    with Server(env=KEYS) as server, ThreadPoolExecutor() as pool:
        for statement in relations("INTEGER"):
            sql(server, statement)
        sql(server, "INSERT INTO users VALUES (1, 8, 'secret', 0)")
        sql(server, "CREATE STREAM hits (org INTEGER, user_id INTEGER) PER CUSTOMER (org)")
        for _ in range(15):  # so that the replacement's build takes a while
            send(server, "hits", [{"org": 7, "user_id": 1}] * 20_000)
        mixed = ("MATERIALIZED VIEW best AS SELECT h.org, max(u.name) AS name FROM hits h "
                 "JOIN users u ON u.id = h.user_id GROUP BY 1")
        sql(server, "CREATE " + mixed)
        wait_until_live(server)
        sql(server, "CREATE MATERIALIZED VIEW names AS SELECT org, name FROM best")
        replaced = pool.submit(sql, server, "CREATE OR REPLACE " + mixed.replace("GROUP", "AND u.org = h.org GROUP"))
        building = "SELECT 1 FROM sys.views WHERE replacement_progress IS NOT NULL"
        wait_for(lambda: replaced.done() or sql(server, building), "the build")
        greeted = "CREATE STREAM greeted AS SELECT r.org, n.name FROM refunds r JOIN names n ON n.org = r.org FROM NOW"
        want = "closed" if "is closed" in said(server, greeted) else "org"  # the build may have been quicker
        replaced.result()
        wait_for(lambda: access(server)["names"] == "org", "the replacement")
        assert access(server)["greeted"] == want
        sql(server, "ALTER STREAM refunds ADD COLUMN more TEXT")  # its readers are checked again
        assert access(server)["greeted"] == want


def test_customers_set_beside_a_rename_means_the_column_that_now_has_the_name() -> None:
    with Server(env=KEYS) as server:
        sql(server, "CREATE STREAM s (org INTEGER, tenant INTEGER) PER CUSTOMER (org)")
        sql(server, "INSERT INTO s VALUES (7, 8)")
        sql(server, "ALTER STREAM s RENAME COLUMN org TO old, RENAME COLUMN tenant TO org, SET PER CUSTOMER (org)")
        assert [preview(server, "SELECT old, org FROM s", customer) for customer in ("7", "8")] == [[], [[7, 8]]]


def test_customers_mixing_needs_an_unlimited_admin() -> None:
    with filled() as server:
        limited = json.loads(server.request("POST", "/v1/keys/l?role=admin&streams=*", "", bearer("ops"))[2])["key"]
        ranks = "SELECT org, rank() OVER (ORDER BY count(*) DESC) AS place FROM events GROUP BY 1"
        create = f"CREATE MATERIALIZED VIEW ranks PER CUSTOMER (org) ALLOW MIXING AS {ranks} REFRESH EVERY 1h"
        assert "ALLOW MIXING" in refused(server, create, 403, limited)
        detail = refused(server, create.replace(" ALLOW MIXING", ""), 400)
        assert "plain view" in detail and "MIXING" not in detail, detail
        sql(server, create)
        assert preview(server, "SELECT * FROM ranks", "7") == [[7, 1]]
        said(server, "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM events")
        refused(server, "ALTER MATERIALIZED VIEW total SET FOR ALL CUSTOMERS", 400)
        sql(server, "ALTER MATERIALIZED VIEW total SET FOR ALL CUSTOMERS ALLOW MIXING")
        assert preview(server, "SELECT * FROM total", "7") == [[121]]
        refused(server, "ALTER MATERIALIZED VIEW total ADD COLUMN last AS max(page)", 403, limited)
        assert sql(server, "SELECT name FROM sys.customer_access WHERE allows_mixing ORDER BY 1") == \
            [["ranks"], ["total"]]
        refused(server, "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT max(page) AS n FROM events", 409)


def test_customers_in_a_file_of_definitions() -> None:
    script = f"""CREATE STREAM events (org INTEGER, page TEXT);
        CREATE TABLE plans (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS;
        {PAGES};
        CREATE STREAM copy PER CUSTOMER NONE AS SELECT * FROM events;"""
    opened = edited(script, "page TEXT)", "page TEXT) PER CUSTOMER (org)",
                    "VIEW pages", "VIEW pages PER CUSTOMER (org)")
    with Server() as server:
        applies(server, script)
        assert applies(server, opened) == ["ALTER STREAM events SET PER CUSTOMER (org)",
                                           "ALTER MATERIALIZED VIEW pages SET PER CUSTOMER (org)"]
        assert access(server) == {"events": "org", "plans": "common", "pages": "org", "copy": "closed"}
        assert matches_its_definitions(server).count("PER CUSTOMER (org)") == 2
        for name in "events", "pages":
            refuses(server, script, name, "--allow-drop " + name)
        server.sql("CREATE OR REPLACE STREAM events (org INTEGER, page TEXT)")
        assert access(server)["events"] == "org"
        assert len(applies(server, script, "--allow-drop", "events,pages")) == 2
        assert set(access(server).values()) == {"closed", "common"}
