"""Saved queries as addresses, and tokens for one customer."""
import base64
import json
import os
import re
import tempfile
import urllib.parse
from collections.abc import Iterator
from typing import Any

import pytest

from support.harness import ROOT, Server, wait_for
from support.health import PAIRS, too_many_pairs
from support.kafka_port import Wire, kafka_address
from support.postgres import connect, driver, port_in
from support.serving import (BOARD, DEFINITIONS, ENDLESS, KEYS, OWN, ask, bearer, begin, mint, refusal, rows,
                             running_for_tokens, serving, sql, token)
from support.sharded import Sharded


def test_serving_binds_typed_parameters_and_names_a_wrong_one() -> None:
    with serving() as server:
        assert rows(server, "app", "top", "site=1") == rows(server, "app", "pages", "site=1") == OWN
        assert rows(server, "app", "top", "site=1&count=1") == [["/a", 2]]
        assert rows(server, "app", "top", "site=1&from=2026-03-01") == [["/a", 1], ["/b", 1]]
        assert rows(server, "app", "pages", "site=1&after=" + urllib.parse.quote("0' OR site = 2 --")) == []
        sql(server, "CREATE QUERY kinds (:r REAL DEFAULT -1.5, :b BOOLEAN DEFAULT TRUE, :t TIMESTAMP DEFAULT NULL) AS "
                    "SELECT :r * 2, iif(:b, 'yes', 'no'), :free || ':r', count(*) FROM secret_visits "
                    "WHERE at >= coalesce(:t, ago('3650d'))")
        assert rows(server, "app", "kinds", "free=007") == [[-3.0, "yes", "007:r", 4]]
        assert rows(server, "app", "kinds", "free=&r=1e2&b=false&t=2026-02-01T00:00:00Z") == [[200.0, "no", ":r", 3]]
        for query, url, said in (
                ("top", "", "parameter site is missing"), ("top", "site=1x", "parameter site must be an integer"),
                ("top", "site=1&site=2", "parameter site is given twice"), ("top", "site=1&Site=2", "parameter Site"),
                ("top", "site=1&from=soon", "parameter from must be a time"), ("kinds", "free=%ff", "parameter free"),
                ("top", "site=1&format=parquet", "parameter format"), ("kinds", "free=&r=nan", "parameter r"),
                ("kinds", "free=&b=1", "parameter b"), ("kinds", "free=" + "x" * 4097, "parameter free")):
            status, detail = refusal(ask(server, "app", query, url))
            assert status == 400 and said in detail, (url, status, detail)
        assert ask(server, "app", "absent")[0] == 404 and ask(server, "till", "top", "site=1")[0] == 403
        assert rows(server, "limited", "top", "site=1") == rows(server, "limited", "pages", "site=1") == OWN
        for query in ("top", "pages"):  # the first has a kept result, and the loop reads the second itself
            for url in ("site=1", ""):
                assert refusal(ask(server, "other", query, url)) == (404, f"there is no saved query named {query}")
        for declared, said in (("(:a INTEGER DEFAULT 'x')", "default of"), ("(:a TEXT, :b TEXT)", "does not use"),
                               ("(:a TEXT, :a TEXT)", "twice"), ("MAX AGE 6m", "at most 5m")):
            answer = server.request("POST", "/v1/sql", f"CREATE QUERY bad {declared} AS SELECT :a", bearer("ops"))
            assert answer[0] == 400 and said in refusal(answer)[1], answer


def test_serving_reads_a_timestamp_parameter_as_a_time_in_every_expression() -> None:
    with serving() as server:
        sql(server, "CREATE QUERY times (:a TIMESTAMP, :b TIMESTAMP DEFAULT '2026-03-01T09:00:00Z') AS "
                    "SELECT :a, :b - :a, iif(:a < :b, 'before', 'after'), greatest(:a, max(at)) FROM secret_visits")
        assert rows(server, "app", "times", "a=2026-03-01T10:00:00%2B02:00") == [
            ["2026-03-01T08:00:00.000Z", 3_600_000, "before", "2026-03-02T00:00:00.000Z"]]
        sql(server, "CREATE QUERY recent (:since TIMESTAMP) AS "
                    "SELECT count(*) FROM secret_visits WHERE at >= greatest(:since, '2026-02-01'::timestamp)")
        assert rows(server, "app", "recent", "since=2020-01-01") == [[3]]
        sql(server, "CREATE MATERIALIZED VIEW times_seen AS SELECT at, count(*) AS n FROM secret_visits GROUP BY 1")
        sql(server, "CREATE QUERY page (:since TIMESTAMP) AS SELECT n FROM times_seen WHERE at >= :since LIMIT 9")
        wait_for(lambda: rows(server, "app", "page", "since=2026-03-02T01:00:00%2B02:00") == [[3]], "the view")


def test_serving_has_formats_an_etag_and_never_cuts_a_result() -> None:
    with serving() as server:
        assert ask(server, "app", "pages", "site=1&format=csv")[2] == b"page,n\n/a,2\n/b,1\n"
        assert ask(server, "app", "pages", "site=1&format=ndjson")[2] == b'{"page":"/a","n":2}\n{"page":"/b","n":1}\n'
        tag = ask(server, "app", "pages", "site=1")[1]["etag"]
        sql(server, "INSERT INTO secret_visits (site, page) VALUES (2, '/secret2')")
        assert ask(server, "app", "pages", "site=1", If_None_Match=tag)[::2] == (304, b"")
        assert rows(server, "app", "top", "site=1") == OWN
        sql(server, "INSERT INTO secret_visits (site, page) VALUES (1, '/c')")
        status, headers, body = ask(server, "app", "pages", "site=1", If_None_Match=tag)
        assert status == 200 and headers["etag"] != tag and json.loads(body)["rows"] == [*OWN, ["/c", 1]]
        assert rows(server, "app", "top", "site=1") == OWN, "MAX AGE"
        assert rows(server, "ops", "top", "site=1") == [*OWN, ["/c", 1]], "another key has its own results"
        sql(server, "CREATE OR REPLACE QUERY top MAX AGE 5m AS SELECT :site")
        assert rows(server, "app", "top", "site=1") == [["1"]]
        sql(server, "CREATE QUERY many (:n INTEGER) AS WITH RECURSIVE r(i) AS "
                    "(SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < :n) SELECT i FROM r")
        assert len(rows(server, "app", "many", "n=10001")) == 10_001


def test_serving_describes_each_query_to_a_caller_who_may_run_it() -> None:
    def described(headers: dict[str, str]) -> dict[str, list[str]]:
        status, _, body = server.request("GET", "/openapi.json", None, headers)
        assert status == 200, body
        return {path.split("/")[3]: [one["name"] for one in item["get"]["parameters"] if one["in"] == "query"]
                for path, item in json.loads(body)["paths"].items() if re.fullmatch(r"/v1/queries/\w+/rows", path)}

    with serving() as server:
        both = {"pages": ["site", "after", "format"], "top": ["site", "from", "count", "format"]}
        assert described(bearer("app")) == described(bearer("limited")) == both
        assert described({}) == described(bearer("wrong")) == described(bearer("other")) == {}
        assert described(bearer("till")) == {}
        assert described(bearer(token(server, queries=["pages"]))) == {"pages": ["after", "format"]}


def test_serving_a_token_shows_only_its_customers_rows() -> None:
    with serving() as server:
        first, second = token(server, dashboard="board"), token(server, "limited", parameters={"site": "2"})
        for query in ("top", "pages"):
            for holder, own in ((second, [["/secret", 1]]), (first, OWN)) * 2:
                assert rows(server, holder, query) == own
            assert rows(server, token(server, parameters={"site": 2}), query) == [["/secret", 1]]
            for url, status in (("site=2", 403), ("site=1", 403), ("%73ite=2", 403), ("site=", 403), ("SITE=2", 400),
                                (":site=2", 400), ("v.site=2", 400), ("site%00=2", 400), ("site[]=2", 400),
                                ("params=[2]", 400), ("query=SELECT+1", 400), ("max_rows=1", 400)):
                answer = ask(server, first, query, url)
                assert answer[0] == status and b"secret" not in answer[2], (url, answer)
        assert rows(server, first, "top", "count=-1") == OWN

        def embedded(url: str) -> Any:
            answer = server.request("GET", "/v1/dashboards/board/embedded?" + url, None, bearer(first))
            assert b"secret" not in answer[2] and b"SELECT" not in answer[2], (url, answer)
            return json.loads(answer[2]) if answer[0] == 200 else answer[0]

        assert embedded("") == {"title": "Visits", "range": "3650d", "variables": [{"name": "page", "parameters": []}],
                                "tiles": [{"title": "Views", "parameters": ["page", "from", "to"]}]}
        assert [embedded(f"tile=0&{url}")["rows"] for url in ("", "v.page=", "v.page=/a", "v.page=/secret",
                                                              "v.from=2026-03-01")] == [[[n]] for n in (3, 3, 2, 0, 2)]
        assert embedded("choices=page")["rows"] == [["/a"], ["/b"]]
        assert [embedded(url) for url in ("tile=0&v.site=2", "tile=0&v.site=", "choices=page&v.site=", "tile=0&site=2",
                                          "choices=site", "tile=1", "v.page=x")] == [403] * 3 + [400] * 4


def test_serving_refuses_a_token_that_would_open_too_much() -> None:
    with serving() as server:
        sql(server, "CREATE QUERY everything AS SELECT ':site' FROM secret_visits /* :site */")
        for name, change in (("tile", {"tiles": [{"title": "All", "sql": "SELECT 1"}]}),
                             ("choices", {"variables": [{"name": "site"}, {"name": "page", "sql": "SELECT 1"}]})):
            sql(server, f"CREATE DASHBOARD {name} AS '{json.dumps({**BOARD, **change})}'")
            status, detail = refusal(mint(server, dashboard=name))
            assert status == 400 and name in detail and "does not use :site" in detail, detail
        assert "does not use :site" in refusal(mint(server, queries=["top", "everything"]))[1]
        wrong: list[dict[str, Any]] = [
            *({"parameters": one} for one in (None, {}, {"site": None}, {"site": ""}, {"site": "x"}, {"site": [1]})),
            {"queries": []}, {"expires": "31d"}, {"expires": 60}, {"origins": ["https://a.example; script-src *"]},
            {"requests_per_second": 0}, {"role": "admin"}]
        for members in wrong:
            assert mint(server, **members)[0] == 400, members
        assert [mint(server, key)[0] for key in ("other", "till", token(server))] == [404, 403, 401]
        assert rows(server, token(server, parameters="none"), "top", "site=2") == [["/secret", 1]]
    with Server() as server:
        assert mint(server)[0] == 409 and ask(server, "weirtoken.x", "top", Origin="https://a.example")[0] == 401


def test_serving_a_token_reports_its_real_expiry_and_is_not_taken_for_a_wrong_key() -> None:
    with serving() as server:
        key = json.loads(server.request("POST", "/v1/keys/brief?role=reader&expires=2h", None, bearer("ops"))[2])
        long, short = (json.loads(mint(server, key["key"], expires=lifetime)[2]) for lifetime in ("7d", "1m"))
        assert short["expires_at"] < long["expires_at"] == key["expires_at"]
        assert rows(server, long["token"], "top") == OWN
        for path in "/v1/sql", "/v1/queries/top/rows":
            status, detail = refusal(server.request("POST", path, "SELECT 1", bearer(long["token"])))
            assert status == 401 and "GET /v1/queries/NAME/rows" in detail, detail


def test_serving_a_token_is_for_its_origins() -> None:
    with serving() as server:
        good, holder = "https://app.example", token(server, origins=["https://app.example"], dashboard="board")
        status, headers, _ = server.request("OPTIONS", "/v1/queries/top/rows", None, {"Origin": good})
        assert status == 204 and "Authorization" in headers["access-control-allow-headers"]
        status, headers, _ = ask(server, holder, "top", Origin=good, Sec_Fetch_Site="cross-site")
        assert (status, headers["access-control-allow-origin"]) == (200, good)
        for secret, origin in ((holder, "https://app.example.org"), (holder, "null"), (token(server), good),
                               ("app", good)):
            status, headers, _ = ask(server, secret, "top", Origin=origin)
            assert status == 403 and "access-control-allow-origin" not in headers, (secret, origin)
        assert ask(server, holder, "top", Host="other.example")[0] == 421
        status, headers, _ = server.request("GET", f"/embed/board?token={holder}")
        assert status == 200 and f"frame-ancestors {good};" in headers["content-security-policy"]
        assert [server.request("GET", path)[0] for path in ("/embed/board", f"/embed/other?token={holder}",
                                                            "/embed/board?token=ops")] == [401, 403, 401]


def test_serving_a_token_ends_with_its_sql_its_key_its_time_and_its_secret() -> None:
    with serving() as server, tempfile.TemporaryDirectory() as folder:
        holder = token(server, dashboard="board")
        signed = base64.urlsafe_b64decode(holder.partition(".")[2] + "==")
        for at in range(0, len(signed), 3):
            changed = signed[:at] + bytes([signed[at] ^ 3]) + signed[at + 1:]
            assert ask(server, "weirtoken." + base64.urlsafe_b64encode(changed).decode(), "top")[0] == 401, at
        brief = token(server, expires="50ms")
        wait_for(lambda: refusal(ask(server, brief, "top")) == (401, "this token has expired; get a new one"), "expiry")

        def add_key() -> str:
            return str(json.loads(server.request("POST", "/v1/keys/stored?role=reader", None, bearer("ops"))[2])["key"])

        of_stored = token(server, add_key())
        assert rows(server, of_stored, "top") == OWN
        assert server.request("DELETE", "/v1/keys/stored", None, bearer("ops"))[0] == 200
        assert ask(server, of_stored, "top")[0] == 401
        assert rows(server, token(server, add_key()), "top") == OWN and ask(server, of_stored, "top")[0] == 401

        assert rows(server, holder, "top") == OWN
        wider = json.dumps({"sql": "SELECT page FROM secret_visits WHERE site = :site OR 1"})
        assert server.request("PUT", "/v1/queries/top", wider, bearer("app"))[0] == 200
        board = json.dumps(BOARD).replace("site = :site ORDER", ":site IS NOT NULL ORDER")
        assert server.request("PUT", "/v1/dashboards/board", board, bearer("app"))[0] == 200
        assert ask(server, holder, "top")[0] == 401
        assert server.request("GET", "/v1/dashboards/board/embedded?choices=page", None, bearer(holder))[0] == 401
        server.kill()
        server.start()
        assert rows(server, holder, "pages") == OWN

        path = os.path.join(server.data, "d", "weir.token-secret")
        with open(path, "rb") as file:
            secret = file.read().strip()
        assert len(secret) == 64 and os.stat(path).st_mode & 0o77 == 0
        with open(os.open(f"{folder}/key", os.O_WRONLY | os.O_CREAT, 0o600), "w") as key:
            key.write("ops")
        assert server.cli("backup", "create", f"{folder}/backup", "--api-key-file", f"{folder}/key").returncode == 0
        for at_folder, _, names in os.walk(folder):
            for name in names:
                with open(os.path.join(at_folder, name), "rb") as file:
                    assert secret not in file.read(), name
        assert server.cli("backup", "restore", "--resume", f"{folder}/backup", "--data", f"{folder}/d").returncode == 0
        with Server(data=folder, env=KEYS) as restored:
            assert ask(restored, holder, "pages")[0] == 401
            assert rows(restored, token(restored, queries=["pages"]), "pages") == OWN


def test_serving_errors_and_warnings_show_a_holder_no_names() -> None:
    with serving() as server:
        sql(server, "CREATE QUERY broken AS SELECT secret_column FROM secret_visits WHERE site = :site")
        sql(server, "CREATE TABLE secret_source (id INTEGER PRIMARY KEY, k INTEGER)")
        sql(server, "CREATE MATERIALIZED VIEW secret_sums AS " + PAIRS.format("secret_source"))
        sql(server, "CREATE QUERY sums AS SELECT n FROM secret_sums WHERE n > :site LIMIT 5 ALLOW STALE")
        holder = token(server, queries=["broken", "sums", "pages"])
        assert "secret_column" in refusal(ask(server, "app", "broken", "site=1"))[1]
        answer = ask(server, holder, "broken")
        assert answer[0] == 400 and "secret" not in str(answer), answer
        sql(server, too_many_pairs("secret_source"))
        wait_for(lambda: "health" in json.loads(ask(server, "app", "sums", "site=1")[2]), "the view's fault")
        assert "secret_sums" in json.loads(ask(server, "app", "sums", "site=1")[2])["warnings"][0]
        for url in ("", "format=csv"):
            answer = ask(server, holder, "sums", url)
            assert "weir-health" in answer[1] and "not current" in str(answer) and "secret" not in str(answer), answer
        sql(server, "DROP MATERIALIZED VIEW secret_pages")
        answer = ask(server, holder, "pages")
        assert answer[0] == 400 and "secret" not in str(answer), answer


def all_routes(server: Any) -> Iterator[tuple[str, str]]:
    """A unit test keeps the description equal to the table of routes."""
    names = {"stream": "secret_visits", "view": "secret_pages", "query": "top", "dashboard": "board", "key": "app"}
    for path, item in json.loads(server.request("GET", "/openapi.json")[2])["paths"].items():
        for method in item:
            yield method.upper(), re.sub(r"\{(\w+)\}", lambda found: names.get(found[1], "1"), path)


def test_serving_a_token_and_a_public_key_open_only_what_they_name() -> None:
    with serving(extra=["--kafka", "127.0.0.1:0", "--postgres", "127.0.0.1:0"]) as server:
        sql(server, "CREATE STREAM other (a TEXT)")
        sql(server, "CREATE QUERY unnamed AS SELECT :site")
        sql(server, f"CREATE DASHBOARD unnamed AS '{json.dumps(BOARD)}'")
        sql(server, "ALTER STREAM secret_visits SET MAX 1GB")
        made = server.request("POST", "/v1/keys/site?role=public&streams=secret_visits&origins=*", None, bearer("ops"))
        public, holder = json.loads(made[2])["key"], token(server, "ops", dashboard="board")
        routes = [*all_routes(server), ("GET", "/v1/queries/unnamed/rows"),
                  ("GET", "/v1/dashboards/unnamed/embedded"), ("GET", "/embed/unnamed")]
        assert len(routes) > 90

        def opened(secret: str) -> set[tuple[str, str]]:
            """The routes that treat `secret` otherwise than a wrong one, in any way of presenting it."""
            def status(method: str, path: str, shown: str, way: int) -> int:
                basic = "Basic " + base64.b64encode(f"x:{shown}".encode()).decode()
                encoded = base64.urlsafe_b64encode(shown.encode()).decode().rstrip("=")
                headers = [bearer(shown), {"Authorization": basic},
                           {"Sec-WebSocket-Protocol": f"weir, weir.key.{encoded}",
                            "Cookie": f"weir_login={shown}", "Weir-Page": "1"}][min(way, 2)]
                url = f"?{('key', 'token', 'p', 'link')[way - 2]}={shown}" if way >= 2 else ""
                return int(server.request(method, path + url, "{}" if method in ("POST", "PUT") else None, headers)[0])

            found = set()
            for method, path in routes:
                for way in range(6):
                    own = status(method, path, secret, way)
                    if own not in (401, 403) and own != status(method, path, "wrong", way):
                        found.add((method, path))
            return found

        found = opened(public)
        assert found == {("POST", "/v1/public/secret_visits"), ("OPTIONS", "/v1/public/secret_visits")}, found
        assert server.request("POST", f"/v1/public/other?key={public}", "{}")[0] == 404
        found = opened(holder)
        assert found == {("GET", "/v1/queries/top/rows"), ("GET", "/v1/dashboards/board/embedded"),
                         ("GET", "/embed/board")}, found
        with open(server.log.name) as log:
            text = log.read()
        assert Wire(kafka_address(text)).log_in("ops", "ops") == 0
        connect(port_in(text), "ops", password="ops").close()
        for user, secret in (("ops", holder), ("site", public)):
            assert Wire(kafka_address(text)).log_in(user, secret) == 58
            try:
                connect(port_in(text), user, password=secret)
            except driver().OperationalError as error:
                assert "password authentication failed" in str(error), error
            else:
                raise AssertionError(f"{user} has logged in")


def test_serving_equal_requests_share_a_run_and_others_do_not() -> None:
    with serving() as server:
        sql(server, f"CREATE QUERY endless (:site INTEGER) AS {ENDLESS}")
        sql(server, "CREATE QUERY dice AS SELECT :site, :a, :b, random()")
        first, second = (token(server, queries=["endless", "dice"], parameters={"site": site}) for site in (1, 2))
        blocker = begin(server, first, "endless")  # a customer has one worker, so the next requests wait
        wait_for(lambda: running_for_tokens(server) == 1, "the endless query")
        equal = [begin(server, first, "dice", "a=x&b=y") for _ in range(12)]
        shifted = begin(server, first, "dice", "a=xy&b=")
        assert rows(server, second, "dice", "a=x&b=y")[0][:3] == ["2", "x", "y"]
        equal.pop(0).close()  # the run does not belong to the request that began it
        blocker.close()
        results = {tuple(json.loads(one.getresponse().read())["rows"][0]) for one in equal}
        assert {row[:3] for row in results} == {("1", "x", "y")}
        assert len(results) <= 2, "those that came after a write get the next run"
        assert json.loads(shifted.getresponse().read())["rows"][0][:3] == ["1", "xy", ""]
        assert tuple(rows(server, first, "dice", "a=x&b=y")[0]) not in results


# limit: Definitions: running queries of all tokens
# limit: Definitions: waiting queries of all tokens
@pytest.mark.costly
def test_serving_customers_cannot_keep_the_operators_out() -> None:
    with serving() as server:
        slow = [token(server, requests_per_second=1) for _ in range(2)]
        answers = [ask(server, slow[n % 2], "pages") for n in range(40)]  # a new token gets no new allowance
        assert [one[0] for one in answers[:5]] == [200] * 5 and {one[0] for one in answers} == {200, 429}
        assert all("retry-after" in one[1] for one in answers if one[0] == 429)
        assert rows(server, token(server, parameters={"site": 2}, requests_per_second=1), "pages")

        sql(server, f"CREATE QUERY endless (:site INTEGER) AS {ENDLESS}")
        holders = [token(server, queries=["endless"], parameters={"site": site}) for site in range(150)]
        flood = [begin(server, holder, "endless") for holder in holders]
        assert server.request("GET", "/livez")[0] == 200
        assert flood[-1].getresponse().status == 503
        wait_for(lambda: running_for_tokens(server) == 3, "the tokens' share of the workers, and one that overtakes")
        sent = server.request("POST", "/v1/streams/secret_visits/events", '{"site":3,"page":"/new"}', bearer("till"))
        assert sent[0] == 200 and rows(server, "app", "top", "site=3") == [["/new", 1]]
        assert running_for_tokens(server) == 3
        for connection in flood:
            connection.close()
        wait_for(lambda: ask(server, token(server), "top")[0] == 200 and running_for_tokens(server) == 0, "calm")


def test_serving_queries_and_dashboards_are_part_of_a_pipelines_file() -> None:
    with Server() as server:
        def apply(script: str, *words: str) -> tuple[int, list[list[str]], str]:
            done = server.cli("apply", "-", "-o", "json", *words, input=script.encode())
            steps = json.loads(done.stdout)["steps"]
            return done.returncode, [[one["action"], one["name"]] for one in steps], done.stderr.decode()

        with open(os.path.join(ROOT, "examples", "analytics", "analytics.sql")) as file:
            script = file.read()
        names = ["visits", "page_views", "top_pages", "site_visits"]
        code, steps, said = apply(script)
        assert (code, steps) == (0, [["create", name] for name in names]) and "warning" not in said, said
        by_hand = {"sql": "SELECT :n, 'it''s'; -- a comment", "description": "it's", "display": {"chart": "bars"},
                   "parameters": [{"name": "n", "type": "real", "default": "2"}], "max_age": "60s"}
        assert server.request("PUT", "/v1/queries/by.hand", json.dumps(by_hand))[0] == 200
        printed = server.cli("definitions").stdout.decode()
        code, steps, _ = apply(printed, "--dry-run")
        assert code == 0 and len(steps) == 5 and {action for action, _ in steps} == {"unchanged"}, printed
        assert apply(script[:script.index("CREATE QUERY")])[0] == 0
        assert server.sql("SELECT name FROM sys.queries ORDER BY 1") == [["by.hand"], ["top_pages"]]
        code, steps, said = apply(script.replace("\nSELECT page,", "\nSELECT pgae,"), "--dry-run")
        assert code == 7 and steps[0] == ["alter", "top_pages"] and "pgae" in said, said
        code, steps, said = apply(script.replace('"columns": 2', '"columns": 9').replace("1s\n", "2s\n"))
        assert code == 6 and ["refused", "site_visits"] in steps and "columns" in said, said
        assert server.sql("SELECT max_age FROM sys.queries WHERE name = 'top_pages'") == [["1s"]]
        assert server.sql_answer("CREATE QUERY top_pages AS SELECT 1")[0] == 409
        assert server.request("POST", "/v1/dashboards/site_visits/link?all_customers=true")[0] == 200
        for statement in ("CREATE QUERY IF NOT EXISTS top_pages AS SELECT 1", "DROP QUERY top_pages",
                          "DROP QUERY IF EXISTS top_pages", "DROP DASHBOARD site_visits"):
            server.sql(statement)
        left = server.sql("SELECT name FROM sys.queries UNION ALL SELECT name FROM sys.dashboard_links")
        assert left == [["by.hand"]]


def test_serving_a_token_works_on_every_node_and_shard() -> None:
    with tempfile.NamedTemporaryFile("w") as secret:
        secret.write(os.urandom(32).hex())
        secret.flush()
        env = {**KEYS, "WEIR_AUTH_TOKEN_SECRET_FILE": secret.name}
        with Sharded((3, 1), env=env, headers=bearer("ops")) as cluster:
            cluster.start()
            far = cluster.shards[1][0]
            for statement in [DEFINITIONS[0] + " SHARD 1", *DEFINITIONS[1:]]:
                sql(far, statement)
            holder = token(far, "limited", dashboard="board", origins=["https://app.example"])
            for node in cluster.nodes:
                assert rows(node, holder, "top") == rows(node, holder, "pages") == OWN
                assert ask(node, holder, "top", "site=2")[0] == 403
                status, headers, _ = ask(node, holder, "pages", Origin="https://app.example")
                assert (status, headers["access-control-allow-origin"]) == (200, "https://app.example")
                assert ask(node, holder, "pages", If_None_Match=headers["etag"])[0] == 304
                tile = node.request("GET", "/v1/dashboards/board/embedded?tile=0", None, bearer(holder))
                assert json.loads(tile[2])["rows"] == [[3]]
                assert b"/v1/queries/top/rows" in node.request("GET", "/openapi.json", None, bearer(holder))[2]
            sql(far, "CREATE OR REPLACE QUERY pages AS SELECT :site")
            wait_for(lambda: all(ask(node, holder, "pages")[0] == 401 for node in cluster.nodes), "the token's end")
    with Sharded((1,), env=KEYS, headers=bearer("ops")) as cluster:
        cluster.start()
        status, detail = refusal(mint(cluster.nodes[0]))
        assert status == 409 and "auth.token_secret_file" in detail
