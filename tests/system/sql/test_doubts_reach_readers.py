"""The doubts of a definition reach its author, and whoever looks at it later."""
import json
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from support import harness
from support.postgres import PostgresServer, connect, failure
from support.statements import refusal
from support.stored_sql import Keyed, answer_of, read, run, token_for

STREAM = "CREATE STREAM s (k TEXT, n INTEGER, d DATE, ts TIMESTAMP, EVENT TIME ts)"
DOUBTFUL = ["ts > ts - 30", "n <> ''"]
REFUSED = ["d + d > 0", "ts > ts - 3600", "n = 3 OR 4", "ts > ts - INTERVAL '6M'", "k = n", "CAST(d AS INTEGER) > 0",
           "k ->> 'at' < '30 days'"]
DEFINITIONS = [
    "MATERIALIZED VIEW {0} AS SELECT k, count(*) AS c FROM s WHERE {1} GROUP BY k",
    "MATERIALIZED VIEW {0} AS SELECT window_start, window_end, count(*) FROM TUMBLE(s, 1h) WHERE {1} GROUP BY 1, 2",
    "MATERIALIZED VIEW {0} AS SELECT max(c) AS c FROM (SELECT k, count(*) AS c FROM s WHERE {1} GROUP BY k)",
    "MATERIALIZED VIEW {0} AS SELECT k FROM s WHERE {1} REFRESH EVERY 1h",
    "STREAM {0} AS SELECT k FROM s WHERE {1}",
    "TABLE {0} (k TEXT PRIMARY KEY, d DATE, ts TIMESTAMP, n INTEGER CHECK ({1}))"]


def doubts(server: Any, statement: str) -> list[str]:
    return list(harness.doubts_of(answer_of(server.sql_answer(statement))))


def test_doubts_of_a_definition_are_those_of_its_query() -> None:
    with harness.Server() as server:
        server.sql(STREAM)
        for c, condition in enumerate(["n > 0", *DOUBTFUL]):
            want = doubts(server, f"SELECT k FROM s WHERE {condition}")
            assert len(want) == (c > 0), (condition, want)
            for f, form in enumerate(DEFINITIONS):
                name = f"v{c}_{f}"
                assert doubts(server, "CREATE " + form.format(name, condition)) == want, (form, condition)
                assert server.sql(f"SELECT doubts FROM sys.views WHERE name = '{name}' AND doubts NOTNULL") == [
                    [text] for text in want], form
                lines = [line for line, in server.sql(f"EXPLAIN VIEW {name}")]
                assert all("warning: " + text in lines for text in want), lines
            for kind in "VIEW", "QUERY", "ALERT":
                said = doubts(server, f"CREATE {kind} {kind.lower()}{c} AS SELECT k FROM s WHERE {condition}")
                assert len(said) == len(want) and all(map(str.endswith, said, want)), (kind, said)


def test_doubts_that_refuse_a_query_refuse_its_definitions() -> None:
    with harness.Server() as server:
        server.sql(STREAM)
        for condition in REFUSED:
            want = refusal(server, f"SELECT k FROM s WHERE {condition}", 400)
            saved = [kind + " {0} AS SELECT k FROM s WHERE {1}" for kind in ("VIEW", "QUERY", "ALERT")]
            for form in DEFINITIONS + saved:
                assert want in refusal(server, "CREATE " + form.format("v", condition), 400), (form, condition)
        assert server.sql("SHOW TABLES") == [["s", "stream"]]


def test_doubts_of_hidden_members_stay_in_sys_views() -> None:
    with harness.Server() as server:
        assert server.post("raw", '{"page": "/a", "user": 1}')[0] == 200
        server.sql("CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, plan TEXT)")
        joined = "FROM raw JOIN users u ON u.id = user"
        flows = (("b", "STREAM", f"SELECT page, email {joined}", 1),
                 ("c", "MATERIALIZED VIEW", f"SELECT email, count(*) {joined} GROUP BY 1", 1),
                 ("d", "STREAM", f"SELECT page, plan {joined}", 0),
                 ("e", "MATERIALIZED VIEW", "SELECT lower(page) AS page, count(*) FROM raw GROUP BY page", 0))
        for name, kind, query, _ in flows:
            assert doubts(server, f"CREATE {kind} {name} AS {query}") == [], name
        assert server.post("raw", '{"page": "/a", "user": 1, "email": "a@x"}')[0] == 200
        for name, kind, query, count in flows:
            [[kept]] = server.sql(f"SELECT doubts FROM sys.views WHERE name = '{name}'")
            assert len((kept or "").splitlines()) == count, (name, kept)
            assert not count or kept in refusal(server, f"CREATE {kind} again AS {query}", 400), name


def test_doubts_of_unknown_members_reach_the_author_of_a_saved_query() -> None:
    """The holder of a token never gets them."""
    with harness.Server() as server:
        assert server.post("orders", '{"id": 2}')[0] == 200
        assert server.post("visits", '{"id": 0, "user_id": 2}')[0] == 200
        create = "CREATE OR REPLACE QUERY q AS SELECT v.id FROM visits v WHERE EXISTS (SELECT 1 FROM orders WHERE {})"
        [said] = doubts(server, create.format("user_id = id"))
        assert said.startswith("user_id is no column of orders"), said
        assert doubts(server, create.format("v.user_id = id")) == []


def test_doubts_of_a_parameter_check_refuse_its_query() -> None:
    with Keyed() as server:
        for declared in ":p TIMESTAMP CHECK (:p < ago('6M'))", ":p DATE CHECK (:p + :p > 0)":
            create = f"CREATE OR REPLACE QUERY q ({declared}) AS SELECT 'x' AS page WHERE :p IS NOT NULL"
            assert refusal(server, create, 400).startswith("CHECK ("), declared
        assert server.sql_answer("CREATE QUERY r (:p TIMESTAMP CHECK (:p > now() - 30)) AS SELECT :p")[0] == 400


def test_doubts_of_the_last_refresh_reach_readers() -> None:
    with harness.Server() as server:
        assert server.post("raw", '{"amount": 5}')[0] == 200
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT sum(amount) AS a, count(tax) AS b FROM raw REFRESH EVERY 1h")
        server.sql("CREATE MATERIALIZED VIEW later AS SELECT a FROM v")
        server.kill()
        server.start()
        for query in "SELECT * FROM v", "SELECT * FROM v LIMIT 1", "SELECT * FROM later LIMIT 1":
            assert "at its last refresh, tax is no column of raw" in doubts(server, query)[0]
        server.sql("ALTER STREAM raw ADD COLUMN tax REAL")
        server.sql("REFRESH MATERIALIZED VIEW v")
        assert doubts(server, "SELECT * FROM v") == []
        assert server.post("raw", '{"amount": "1,5"}')[0] == 200
        server.sql("REFRESH MATERIALIZED VIEW v")
        assert "'1,5'" in doubts(server, "SELECT * FROM v")[0]


def test_doubts_of_stored_sql_whose_column_was_created_again() -> None:
    view = "CREATE OR REPLACE VIEW v AS SELECT a FROM t"
    table = "CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT, b TEXT)"
    with Keyed() as server:
        run(server, f"{table}; {view}; CREATE QUERY q AS SELECT a FROM t LIMIT 5")
        run(server, "ALTER TABLE t DROP COLUMN b; ALTER TABLE t ADD COLUMN b TEXT")
        assert doubts(server, "SELECT * FROM v") == []
        for change in f"DROP TABLE t; {table}", "ALTER TABLE t DROP COLUMN a; ALTER TABLE t ADD COLUMN a TEXT":
            run(server, change)
            assert "view v reads column a of t" in doubts(server, "SELECT * FROM v")[0]
            assert "was created again" in answer_of(server.request("GET", "/v1/queries/q/rows"))["warnings"][0]
            status, _, body = server.sql_answer("DELETE FROM t WHERE a IN (SELECT a FROM v)")
            assert status == 400 and b"save the SQL again" in body, body
            run(server, f"{view}; CREATE OR REPLACE QUERY q AS SELECT a FROM t LIMIT 5")
            assert doubts(server, "SELECT * FROM v") == []
            assert "warnings" not in answer_of(server.request("GET", "/v1/queries/q/rows"))


def test_doubts_are_shown_by_apply_and_test() -> None:
    with harness.Server() as server, tempfile.TemporaryDirectory() as folder:
        pipeline, test = Path(folder, "pipeline.sql"), Path(folder, "one.sql")
        pipeline.write_text(f"{STREAM};\nCREATE STREAM twice AS SELECT ts + 7 AS x FROM s;\n")
        test.write_text("CREATE VIEW v AS SELECT n <> '' AS x FROM s;\nSELECT * FROM twice;\n--> no rows\n")
        for _ in "created", "unchanged":
            done = server.cli("apply", str(pipeline))
            assert done.returncode == 0 and str(done.stderr).count("warning: twice: a number added to") == 1, done
        plan = answer_of(server.request("POST", "/v1/plan", pipeline.read_bytes(), {"Content-Type": "text/plain"}))
        codes = {step["name"]: step.get("doubt_codes") for step in plan["steps"]}
        assert codes == {"s": None, "twice": [{"code": "bare_number", "class": "doubt"}]}, plan
        done = subprocess.run([str(harness.WEIR), "test", pipeline, test], capture_output=True, text=True, timeout=120)
        assert done.returncode == 0 and "pipeline.sql: twice: a number added to" in done.stderr, done
        assert "one.sql:1: a number is compared with text" in done.stderr, done


def test_doubts_of_a_saved_query_are_shown_by_a_plan() -> None:
    with harness.Server() as server, tempfile.TemporaryDirectory() as folder:
        pipeline = Path(folder, "pipeline.sql")
        pipeline.write_text("CREATE TABLE t (id INTEGER PRIMARY KEY);\n"
                            "CREATE QUERY q AS SELECT (SELECT id FROM sys.nodes) AS x FROM t;\n")
        done = server.cli("apply", str(pipeline))
        assert done.returncode == 6 and b"a subquery selects id" in done.stderr, done


def test_doubts_parameters_that_are_amounts_compare_as_numbers() -> None:
    with Keyed() as server:
        run(server, "CREATE STREAM offers (page INTEGER, text TEXT FROM '$.price', payload JSON FROM '$');"
                    "CREATE MATERIALIZED VIEW prices AS SELECT page, text, count(*) FROM offers GROUP BY 1, 2")
        events = [json.dumps({"page": page, "price": price}) for page, price in enumerate(["9.90", "100", 9.9])]
        assert server.post("offers", "\n".join(events))[0] == 200
        for kind, condition in ("REAL", "= :p"), ("DECIMAL", "= :p"), ("REAL[]", "IN (:p)"), ("DECIMAL[]", "IN (:p)"):
            run(server, f"CREATE OR REPLACE QUERY q (:p {kind}) AS SELECT page FROM offers WHERE price {condition}")
            assert read(server, "/v1/queries/q/rows?p=9.90") == [[0], [2]], kind
            token = token_for(server, queries=["q"], parameters={"p": ["9.9"] if "[" in kind else "9.9"})
            assert read(server, "/v1/queries/q/rows", token) == [[2]], kind
        for rest in "offers WHERE text > ?", "prices WHERE text > ? LIMIT 5", "offers WHERE text BETWEEN ? AND 200":
            assert server.sql("SELECT page FROM " + rest, params=[10]) == [[1]], rest


def test_doubts_a_refreshed_view_from_psql_has_the_types_of_its_query() -> None:
    query = ("SELECT k, max(ts) - min(ts) AS span, max(ts)::time AS clock, sum(n) AS total, count(*) AS c, "
             "max(n)::float8 AS most, max(ts)::date AS day, bool_or(n > 2) AS has_more FROM s GROUP BY k")
    reader = "SELECT k, span, clock, total, total / c, most / 2, day, has_more FROM "
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(STREAM)
        server.sql("INSERT INTO s (k, n, ts) VALUES ('a', 2, '2026-01-01T10:00:00Z'), ('a', 3, '2026-03-04T11:30:00Z')")
        months = "CREATE MATERIALIZED VIEW v AS SELECT age(max(ts), min(ts)) FROM s REFRESH EVERY 1h"
        assert "cannot keep the months" in failure(session, months)
        session.execute(f"CREATE MATERIALIZED VIEW v AS {query} REFRESH EVERY 1h")
        want, got = session.execute(f"{reader}({query}) q"), session.execute(reader + "v")
        assert [column.type_code for column in got.description] == [column.type_code for column in want.description]
        assert got.fetchall() == want.fetchall()
        assert ["one row for each (k)"] in server.sql("EXPLAIN VIEW v")
