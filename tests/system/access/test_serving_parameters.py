"""The types, lists, CHECKs and limits of saved queries, and how /openapi.json describes their rows."""
import json
import os
import pathlib
import tempfile
import uuid
from typing import Any

from support.harness import Server, wait_for
from support.serving import (BOARD, ENDLESS, KEYS, OWN, ask, bearer, begin, mint, refusal, rows, running_for_tokens,
                             serving, sql, token)
from support.sharded import Sharded

IDS = [str(uuid.UUID(int=0xABCDEF << 100 | n)) for n in range(100)]
# A type, the values of the rows 1 to 3, and a wrong value. The DECIMALs are equal as doubles.
TYPES = [("INTEGER", [str(2**63 - n) for n in (1, 2, 3)], "1.5"), ("REAL", ["0.1", "0.30000000000000004", "3"], "inf"),
         ("TEXT", ["a,b", 'c"d', "007"], "%ff"), ("DATE", ["2026-03-01", "2026-03-02", "2026-03-03"], "2026-02-30"),
         ("DECIMAL", [f"12345678901234567890.{n}0" for n in (1, 2, 3)], "1x"),
         ("UUID", [one.upper().replace("-", "") for one in IDS[:3]], "abc"),
         ("TIMESTAMP", [f"2026-03-01T0{n}:00:00-02:00" for n in (1, 2, 3)], "soon")]
CHART = ("CREATE QUERY chart (:site INTEGER, :from TIMESTAMP, :to TIMESTAMP) AS SELECT count(*) AS n FROM ("
         "SELECT time_bucket_gapfill('1d', at), count(*) FROM secret_visits "
         "WHERE site = :site AND at >= :from AND at < :to GROUP BY 1)")


def test_parameters_of_each_type_find_their_rows_alone_and_in_lists() -> None:
    with serving() as server:
        for kind, values, wrong in TYPES:
            sql(server, f"CREATE STREAM s_{kind} (n INTEGER, v {kind})")
            sql(server, f"CREATE MATERIALIZED VIEW v_{kind} AS SELECT v, sum(n) AS n FROM s_{kind} GROUP BY v")
            sql(server, f"INSERT INTO s_{kind} VALUES " + ", ".join(f"({n}, '{v}')" for n, v in enumerate(values, 1)))
            for table in (f"s_{kind}", f"v_{kind}"):
                for name, declared, test in (("one", kind, "v = :v"), ("others", f"{kind}[]", "v NOT IN (:v)"),
                                             ("some", f"{kind}[] DEFAULT NULL", ":v IS NULL OR v IN (:v)"),
                                             ("listed", f"{kind}[] DEFAULT ('{values[2]}')", "v IN (:v)")):
                    sql(server, f"CREATE OR REPLACE QUERY {name} (:v {declared}) AS "
                                f"SELECT n FROM {table} WHERE {test} ORDER BY n LIMIT 9")
                two = f"v={values[0]}&v={values[1]}"
                cases = [("one", f"v={values[1]}", [2]), ("some", two, [1, 2]), ("some", "", [1, 2, 3]),
                         ("others", two, [3]), ("listed", "", [3]), ("listed", two, [1, 2]), ("listed", "v=", []),
                         ("listed", two.replace("&v=", ","), [] if kind == "TEXT" else [1, 2])]
                for query, url, want in cases:
                    assert rows(server, "app", query, url) == [[n] for n in want], (table, query, url)
            for query in ("one", "some"):
                status, detail = refusal(ask(server, "app", query, f"v={wrong}"))
                assert status == 400 and "parameter v must be" in detail, (kind, detail)
        sql(server, "CREATE QUERY sums (:d DATE, :m DECIMAL DEFAULT 0.10000000000000000001) AS SELECT :d + 1, :m * 3")
        answer = ask(server, "app", "sums", "d=2026-02-28")
        assert b'[["2026-03-01",0.30000000000000000003]]' in answer[2], answer


def test_parameters_a_scan_skips_the_rows_outside_of_a_list() -> None:
    with Server() as server:
        server.sql("CREATE STREAM many (site INTEGER)")
        events = "".join(f'{{"site":{n % 100}}}\n' for n in range(60_000))
        assert server.request("POST", "/v1/streams/many/events", events,
                              {"Content-Type": "application/x-ndjson"})[0] == 200
        server.sql("CREATE QUERY counted (:sites INTEGER[]) AS SELECT count(*) FROM many WHERE site IN (:sites)")
        wait_for(lambda: rows(server, "any", "counted", "sites=1,2,2,100") == [[1200]], "the events")
        ran = server.sql("SELECT sql FROM sys.query_log WHERE sql LIKE '/* counted%'")[0][0]
        assert "may skip" in str(server.sql("EXPLAIN " + ran, params=["[1]"]))


def test_parameters_a_token_fixes_a_list() -> None:
    with serving() as server:
        sql(server, "CREATE QUERY sites (:site INTEGER[]) MAX AGE 5m AS "
                    "SELECT page, n FROM secret_pages WHERE site IN (:site) ORDER BY 1")
        many = [1, *(-2**63 + n for n in range(199))]
        holder = token(server, "limited", queries=["sites"], parameters={"site": many})
        assert rows(server, holder, "sites") == OWN and ask(server, holder, "sites", "site=2")[0] == 403
        assert rows(server, token(server, "limited", queries=["sites"], parameters={"site": ["2"]}), "sites") == [
            ["/secret", 1]]
        wrong: list[Any] = [[], [None], [""], [[1]], [1, "x"], 1, "[1]", [1] * 1001]
        for value in wrong:
            assert mint(server, queries=["sites"], parameters={"site": value})[0] == 400, value
        assert mint(server, queries=["sites"], parameters={"site": many * 2})[0] == 413
        assert "one value" in refusal(mint(server, queries=None, dashboard="board", parameters={"site": [1]}))[1]
        assert "at most 1000" in refusal(ask(server, "app", "sites", "site=" + "1," * 1001))[1]
        sql(server, "CREATE QUERY owns (:id UUID, :ids UUID[]) AS SELECT 'yes' AS owns WHERE :id IN (:ids)")
        holder = token(server, queries=["owns"], parameters={"ids": IDS[1:]})
        assert [rows(server, holder, "owns", f"id={one}") for one in (IDS[0], IDS[99].upper())] == [[], [["yes"]]]


def test_parameters_must_pass_their_checks() -> None:
    with serving() as server:
        sql(server, "CREATE QUERY span (:site INTEGER, :from DATE, :to DATE DEFAULT NULL, "
                    "CHECK (:to <= :from + INTERVAL '1 year'), :pages TEXT[] CHECK (json_array_length(:pages) < 3) "
                    "DEFAULT ('/a')) AS SELECT count(*) AS n FROM secret_visits "
                    "WHERE at >= :from AND at < :to AND page IN (:pages) AND site = :site")
        holder = token(server, queries=["span"])
        assert rows(server, holder, "span", "from=2026-01-01&to=2027-01-01") == [[2]]
        assert rows(server, holder, "span", "from=2026-01-01") == [[0]], "a CHECK that is NULL passes"
        said = "the query does not allow these values of parameters to and from"
        assert refusal(ask(server, holder, "span", "from=2026-01-01&to=2027-01-02")) == (400, said)
        assert refusal(ask(server, "app", "span", "site=1&from=2026-01-01&to=2027-01-02")) == (
            400, said + ": CHECK (:to <= :from + INTERVAL '1 year')")
        assert "parameter pages" in refusal(ask(server, holder, "span", "from=2026-01-01" + "&pages=x" * 3))[1]
        sql(server, "CREATE QUERY page (:n INTEGER CHECK (:n BETWEEN 1 AND 2)) AS "
                    "SELECT page, n FROM secret_pages WHERE site = 1 ORDER BY page LIMIT :n")
        assert rows(server, "app", "page", "n=2") == OWN and ask(server, "app", "page", "n=3")[0] == 400
        for declared, said in (("(:a TEXT CHECK (a > 1))", "write :a"), ("(:a TEXT CHECK (:b > 1))", "not a declared"),
                               ("(:a TEXT CHECK (:a IN (SELECT 1)))", "subquery"), ("(:a TEXT CHECK ())", "CHECK"),
                               ("(:a DATE CHECK (:a - :a <= INTERVAL '365 days'))", "days between"),
                               ("(:a DATE CHECK (:a - :a BETWEEN 0 AND 365d))", "days between"),
                               ("(:a TIMESTAMP CHECK (:a - :a <= INTERVAL '1 year'))", "no fixed length"),
                               ("(:a TEXT CHECK (lenght(:a) < 9))", "lenght"),
                               ("(:a TEXT[])", "IN (:a)"), ("(:a DATE[] DEFAULT (1))", "default of"),
                               ("(:a DECIMAL(9, 2))", "no size"), ("TIMEOUT 11s", "to 10s"), ("TIMEOUT 0", "to 10s")):
            answer = server.request("POST", "/v1/sql", f"CREATE QUERY bad {declared} AS SELECT :a", bearer("ops"))
            assert answer[0] == 400 and said in refusal(answer)[1], (declared, answer)


def test_parameters_and_timeouts_are_printed_planned_and_kept() -> None:
    create = ("CREATE QUERY q (:a TEXT[] DEFAULT ('it''s', 'b'), :b DECIMAL DEFAULT '1.50' CHECK (:b > 0) "
              "CHECK ('b' IN (:a)), :c BOOLEAN[] DEFAULT ()) TIMEOUT 9s AS\n  SELECT 'b' IN (:a), :b, TRUE IN (:c)")
    with Server() as server:
        server.sql(create)
        server.kill()
        server.start()
        assert create in server.cli("definitions").stdout.decode()
        for text, code in ((create, 0), (create.replace("9s", "8s"), 7), (create.replace("> 0", "> 1"), 7)):
            done = server.cli("apply", "-", "--dry-run", input=text.encode())
            assert done.returncode == code and b"fails" not in done.stdout + done.stderr, done
        assert server.sql("SELECT timeout FROM sys.queries") == [["9s"]]
        assert rows(server, "any", "q", "c=true") == [[1, 1.5, 1]]
        server.sql(f"CREATE QUERY endless (:site INTEGER) TIMEOUT 50ms AS {ENDLESS}")
        assert server.request("GET", "/v1/queries/endless/rows?site=1", timeout=8)[0] == 504


def test_parameters_openapi_has_the_type_of_each_column() -> None:
    columns = {"page": "string", "count(*)": "integer", "avg(site)": "number", "max(at)": "string", ":day": "string",
               "sum(site) * :price": "number", "CAST(1 AS BOOLEAN)": "boolean", "max(at) - min(at)": "number",
               "sum(site)": "integer", "sum(json_object('a', site) ->> 'a')": "number", "json_array(1)": "string",
               "json_array(1) ->> 0": None}
    with serving() as server:
        items = ", ".join(f"{one} AS c{n}" for n, one in enumerate(columns))
        sql(server, f"CREATE QUERY typed (:site INTEGER[], :day DATE, :price DECIMAL) AS SELECT {items} "
                    "FROM secret_visits WHERE site IN (:site) GROUP BY 1")
        sql(server, "CREATE QUERY early AS SELECT * FROM secret_absent")
        sql(server, CHART)
        holder = token(server, queries=["typed", "early", "chart"], parameters="none")
        body = server.request("GET", "/openapi.json", None, bearer(holder))[2]
        typed, early, chart = (json.loads(body)["paths"][f"/v1/queries/{name}/rows"]["get"]
                               for name in ("typed", "early", "chart"))
        assert "not known" in early["responses"]["200"]["description"] and b"secret_absent" not in body
        assert "prefixItems" in str(chart)
        assert typed["parameters"][2]["schema"]["items"]["type"] == "integer"
        arrays, objects = typed["responses"]["200"]["content"]["application/json"]["schema"]["oneOf"]
        described = objects["properties"]["data"]["items"]["properties"]
        assert list(described.values()) == arrays["properties"]["rows"]["items"]["prefixItems"]
        assert [one.get("type") for one in described.values()] == [
            kind and [kind, "null"] for kind in columns.values()], described
        result = json.loads(ask(server, holder, "typed", "site=1&day=2026-01-01&price=1.25&format=JSON")[2])
        assert list(result) == objects["required"] and list(result["data"][0]) == list(described)
        allowed = {"string": [str], "integer": [int], "number": [int, float], "boolean": [bool]}
        for kind, value in zip(columns.values(), result["data"][0].values(), strict=True):
            assert kind is None or type(value) in allowed[kind], result


def test_parameters_a_new_token_warns_of_columns_that_show_their_sql() -> None:
    with serving() as server:
        assert "warnings" not in json.loads(mint(server, dashboard="board")[2])
        text = "SELECT sum(site * 7) FROM secret_visits WHERE site = :site"
        sql(server, f"CREATE QUERY bare AS {text}")
        sql(server, f"CREATE DASHBOARD bare AS '{json.dumps({**BOARD, 'tiles': [{'title': 'Sum', 'sql': text}]})}'")
        made = json.loads(mint(server, queries=["top", "bare"], dashboard="bare")[2])
        assert sorted(one.split(":")[0] for one in made["warnings"] if "sum(site * 7)" in one) == [
            "query bare", 'tile "Sum"']
        assert json.loads(ask(server, made["token"], "bare")[2])["columns"][0]["name"] == "sum(site * 7)"


def test_parameters_two_slow_customers_do_not_keep_a_third_waiting() -> None:
    with serving() as server:
        sql(server, f"CREATE QUERY endless (:site INTEGER) AS {ENDLESS}")
        slow = [begin(server, token(server, queries=["endless"], parameters={"site": n}), "endless") for n in (8, 9)]
        wait_for(lambda: running_for_tokens(server) == 2, "the slow queries")
        assert rows(server, token(server), "top") == OWN
        assert running_for_tokens(server) == 2
        for connection in slow:
            connection.close()


# limit: Definitions: buckets of gap filling
def test_parameters_gap_filling_is_limited_and_secrets_are_compared_across_shards() -> None:
    with tempfile.TemporaryDirectory() as folder:
        def give_secret(node: Any) -> None:
            path = pathlib.Path(folder, node.name)
            path.touch(0o600)
            path.write_text(os.urandom(32).hex())
            node.env["WEIR_AUTH_TOKEN_SECRET_FILE"] = str(path)

        with Sharded((1, 1), env=KEYS, headers=bearer("ops"), prepare=give_secret) as cluster:
            cluster.start()
            near, far = cluster.nodes
            key = pathlib.Path(folder, "key")
            key.touch(0o600)
            key.write_text("ops")
            said = f"warning: {far.name} has a different token secret".encode()

            def warned() -> list[bool]:
                return [said in node.cli("status", "--api-key-file", str(key)).stdout for node in cluster.nodes]

            wait_for(lambda: all(warned()), "the warning")
            pathlib.Path(folder, far.name).write_text(pathlib.Path(folder, near.name).read_text())
            assert far.request("POST", "/v1/config/reload")[0] == 200
            wait_for(lambda: not any(warned()), "the end of the warning")

            sql(far, "CREATE STREAM secret_visits (site INTEGER, at TIMESTAMP) SHARD 1")
            sql(far, CHART.replace("INTEGER", "INTEGER[] CHECK (1 IN (:site))").replace("= :site", "IN (:site)"))
            holder = token(near, queries=["chart"], parameters={"site": [1, *range(2**62, 2**62 + 199)]})
            assert rows(far, holder, "chart", "from=2026-01-01&to=2027-01-01") == [[365]]
            status, detail = refusal(ask(far, holder, "chart", "from=0001-01-01&to=9999-01-01"))
            assert status == 413 and "shorter time range" in detail, detail
            assert rows(far, "app", "chart", "site=1&from=2000-01-01&to=2280-01-01") == [[102_268]]
            assert b"prefixItems" in far.request("GET", "/openapi.json", None, bearer(holder))[2]
