"""EXPLAIN counts a change, some doubts refuse it, and with `careful` all do."""
import json
import os
import tempfile

from support.postgres import PostgresServer, connect, failure, notices_of
from support.statements import refusal
from support.stored_sql import Keyed, answer_of, read, token_for

UNCHANGED = [[1, "Ann", 1], [2, "ann", 2], [3, "7", 3]]
CAST = "UPDATE users SET n = CAST(name AS INTEGER)"
# These have a doubt that is only a warning.
UPDATE = "UPDATE users SET n = 0 WHERE n <> ''"
VIEW = "CREATE VIEW v AS SELECT id FROM users WHERE n <> ''"


def fill(server):
    server.sql("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, n INTEGER, seen TIMESTAMP)")
    server.sql("INSERT INTO users VALUES (1, 'Ann', 1, now()), (2, 'ann', 2, now()), (3, '7', 3, now())")
    server.sql("CREATE STREAM numbers (n INTEGER)")


def users(server):
    return server.sql("SELECT id, name, n FROM users ORDER BY id")


def test_explain_counts_each_kind_of_change():
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        notices = notices_of(session)
        for change, notice in (("DELETE FROM users WHERE id > 1", "this removes 2 of 3 rows of users"),
                               ("DELETE FROM users WHERE id = 1 KEEP HISTORY", "this removes 1 of 3 rows of users"),
                               ("DELETE FROM users WHERE id > 5 RETURNING id", "this removes 0 of 3 rows of users"),
                               ("UPDATE users SET n = 0", "this changes 3 of 3 rows of users"),
                               ("UPDATE users SET n = 0 WHERE id = 1 RETURNING *",
                                "this changes 1 of 3 rows of users")):
            assert answer_of(server.sql_answer("EXPLAIN " + change))["notice"] == notice, change
            session.execute("EXPLAIN " + change)
        assert notices[-1] == "this changes 1 of 3 rows of users", notices
        server.sql("ALTER TABLE users SET PROTECTED")
        for change, why in (("DELETE FROM users WHERE true", "protected"),
                            ("DELETE FROM users WHERE true KEEP HISTORY", "protected"),
                            ("UPDATE users SET n = 0 WHERE seen < now() - 30", "milliseconds")):
            last = answer_of(server.sql_answer("EXPLAIN " + change))["warnings"][-1]
            assert last.startswith(f"this {change[:6]} would be refused: ") and why in last, last
        assert users(server) == UNCHANGED


def test_changes_with_a_wrong_literal_are_refused_without_careful():
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        for condition, why in ("n < '1,000'", "not a number"), ("seen < now() - 30", "milliseconds"):
            for head in "DELETE FROM users", "UPDATE users SET n = 0", "INSERT INTO numbers SELECT n FROM users":
                assert why in refusal(server, f"{head} WHERE {condition}", 400), (head, condition)
        for change in (CAST, "DELETE FROM users WHERE name::int = 7",
                       "INSERT INTO numbers SELECT name::int FROM users"):
            assert failure(session, change).startswith("22P02"), change
        server.sql("DELETE FROM users WHERE n > '1000' OR seen > now() - 30ms + 1d OR id = ?1", params=["none"])
        assert users(server) == UNCHANGED and server.sql("SELECT * FROM numbers") == []


def test_a_failed_insert_says_what_it_has_stored():
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        said = failure(session, "INSERT INTO numbers SELECT (CASE WHEN v = 10500 THEN 'x' ELSE '1' END)::int "
                                "FROM generate_series(1, 11000) AS g(v)")
        assert "Nothing was changed" in said, said
        said = refusal(server, "INSERT INTO numbers VALUES (1) RETURNING abs(-9223372036854775807 - n)", 400)
        assert "overflow" in said and "stored" not in said, said
        assert server.sql("SELECT count(*) FROM numbers") == [[0]]


def test_a_change_may_read_an_outer_column_with_a_quote_in_its_name():
    with PostgresServer() as server:
        server.sql('CREATE TABLE parts (id INTEGER PRIMARY KEY, "size""" TEXT)')
        server.sql("INSERT INTO parts VALUES (1, 'a'), (2, 'b')")
        server.post("sold", '{"size":"a"}')
        server.sql('DELETE FROM parts WHERE EXISTS (SELECT 1 FROM sold s WHERE s.size = "size""")')
        assert server.sql("SELECT id FROM parts") == [[2]]


def test_changes_refuse_only_literals_that_no_numeric_column_reads():
    with PostgresServer() as server:
        server.sql("CREATE TABLE prices (id INTEGER PRIMARY KEY, r REAL, d DECIMAL(9, 2))")
        server.sql("INSERT INTO prices VALUES (7, 7, 7)")
        for column in "id", "r", "d":
            for form in "{} < '1,000'", "{} NOT IN ('7', 'x')", "CASE {} WHEN 'x' THEN true END":
                assert "not a number" in refusal(server, "DELETE FROM prices WHERE " + form.format(column), 400), form
            for literal in ".5", "+7", " 7", "7.":
                assert server.sql(f"UPDATE prices SET r = 7 WHERE {column} >= '{literal}'") == [[1]], literal
        assert server.sql("UPDATE prices SET r = 7 WHERE id <> ''") == [[1]]


def test_doubts_about_types_and_assignments_are_refused_without_careful():
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        server.sql("CREATE TABLE people (id INTEGER PRIMARY KEY, n INTEGER, born DATE)")
        server.sql("INSERT INTO people VALUES (1, 1, NULL)")
        for statement in ("DELETE FROM users WHERE id = 3 OR 4", "UPDATE users SET n = 0 WHERE name = id",
                          "UPDATE people SET n = born", "INSERT INTO numbers SELECT born FROM people",
                          "INSERT INTO numbers VALUES (DATE '2026-01-01' * 2)",
                          "INSERT INTO numbers SELECT n FROM users WHERE seen > ago('6M')",
                          "CREATE STREAM v AS SELECT n FROM numbers WHERE n = 3 OR 4"):
            assert refusal(server, statement, 400).endswith("Nothing was changed"), statement
            failure(session, statement)
        assert users(server) == UNCHANGED and server.sql("SELECT * FROM numbers") == []
        assert server.sql("SELECT n FROM people") == [[1]] and server.sql_answer("SELECT * FROM v")[0] != 200


def test_careful_refuses_every_doubt_before_anything_changes():
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        server.post("clicks", '{"user": "ann"}')
        for statement in (UPDATE, VIEW, "DELETE FROM users WHERE n <> ''",
                          "INSERT INTO numbers SELECT n FROM users WHERE n <> ''",
                          "CREATE MATERIALIZED VIEW v AS SELECT plan, count(*) AS n FROM clicks GROUP BY plan",
                          "CREATE QUERY q AS SELECT id FROM users WHERE seen + 7 > now()"):
            status, _, body = server.sql_answer(statement, careful=True)
            assert status == 400 and "because careful is on" in json.loads(body)["detail"], (statement, body)
        assert b"because careful is on" in server.cli("sql", "--careful", UPDATE).stderr
        assert answer_of(server.sql_answer("SELECT 1 <> ''", careful=True))["warnings"]
        session.execute("SET weir.careful = on")
        assert "does not exist" in failure(session, "DELETE FROM users WHERE name LIKE 'Ann%' AND seen < 1d")
        assert users(server) == UNCHANGED and server.sql("SELECT * FROM numbers") == []
        assert server.sql_answer("SELECT * FROM v")[0] != 200
        for statement in "UPDATE users SET n = 5 WHERE id = 1", "CREATE STREAM d AS SELECT user FROM clicks":
            server.sql(statement, careful=True)


def test_careful_as_a_setting_and_for_a_key():
    with PostgresServer(env={"WEIR_CAREFUL": "true"}) as server, connect(server.postgres) as session:
        fill(server)
        assert "careful" in refusal(server, UPDATE, 400)
        assert session.execute("SHOW weir.careful").fetchall() == [("on",)]
        assert server.sql(UPDATE, careful=False) == [[3]]
    with Keyed() as server:
        fill(server)
        key = answer_of(server.request("POST", "/v1/keys/app?role=writer&careful=true"))["key"]
        bearer = {"Authorization": "Bearer " + key}
        assert server.sql("SELECT name FROM sys.keys WHERE careful") == [["app"]]
        assert server.request("POST", "/v1/sql", UPDATE, bearer)[0] == 400 and users(server) == UNCHANGED
        server.sql("CREATE QUERY q AS SELECT name AS page FROM users WHERE name = :owner AND n <> ''")
        body = json.dumps({"queries": ["q"], "parameters": {"owner": "ann"}})
        status, _, problem = server.request("POST", "/v1/tokens", body, bearer)
        assert status == 400 and b"because careful is on" in problem, problem
        assert read(server, "/v1/queries/q/rows", token_for(server, queries=["q"])) == [["ann"]]


def test_careful_never_refuses_a_token_for_the_values_of_events():
    with Keyed() as server:
        key = answer_of(server.request("POST", "/v1/keys/app?role=reader&careful=true"))["key"]
        server.sql("CREATE STREAM sales (shop INTEGER, payload JSON FROM '$')")
        server.sql("CREATE QUERY q (:shop INTEGER) AS SELECT count(*) AS page FROM sales "
                   "WHERE CAST(price AS REAL) > 0 AND shop = :shop")

        def check(want):
            body = json.dumps({"queries": ["q"], "parameters": {"shop": 1}})
            token = answer_of(server.request("POST", "/v1/tokens", body, {"Authorization": "Bearer " + key}))["token"]
            assert read(server, "/v1/queries/q/rows", token) == [[want]]

        def send(*events):
            answer_of(server.request("POST", "/v1/streams/sales/events", json.dumps(events)))

        send({"shop": 3})
        check(0)  # the sample has no price
        send({"shop": 1, "price": 5}, {"shop": 2, "price": "undefined"}, {"shop": 1, "price": "undefined"})
        check(1)
        server.sql("DELETE FROM sales WHERE shop = 3")
        check(1)


def test_careful_in_apply_and_test():
    with PostgresServer() as server, tempfile.TemporaryDirectory() as folder:
        pipeline, test = os.path.join(folder, "pipeline.sql"), os.path.join(folder, "test.sql")
        with open(pipeline, "w") as file, open(test, "w") as other:
            file.write(f"CREATE TABLE users (id INTEGER PRIMARY KEY, n INTEGER);\n{VIEW};\n")
            other.write("SELECT count(*) AS n FROM v;\n--> n\n--> 0\n")
        done = server.cli("apply", pipeline, "--careful")
        assert done.returncode == 6 and b"because careful is on" in done.stderr, done
        assert server.sql("SELECT name FROM sys.streams") == []
        assert [server.cli("test", pipeline, test, *flag).returncode for flag in ([], ["--careful"])] == [0, 1]
