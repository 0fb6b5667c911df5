"""A name that hides a member refuses changes and definitions, and the queries that it would make wrong."""
import json
import os
import tempfile

from support.postgres import PostgresServer, connect, failure
from support.statements import answer_of, refusal, settled
from support.stored_sql import JSON, Keyed, read, token_for
from support.targets import becomes

TABLES = ("CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, created_at TIMESTAMP, n INTEGER)",
          "INSERT INTO users VALUES (1, 'a@x', now(), 0), (2, 'b@x', now(), 0), (3, 'c@x', now(), 0)",
          "CREATE TABLE vans (van TEXT PRIMARY KEY, carrier TEXT)",
          "INSERT INTO vans VALUES ('v1', 'ann'), ('v2', 'bob')",
          "CREATE TABLE copies (id INTEGER PRIMARY KEY)",
          "CREATE VIEW all_bounces AS SELECT * FROM bounces")
EVENTS = {"bounces": [{"email": "A@x"}],
          "logins": [{"user_id": 1, "created_at": "2020-01-01T00:00:00Z", "id": 9}],
          "stops": [{"van": "v1", "page": "/ann", "owner": "ann"}, {"van": "v2", "page": "/bob", "owner": "bob"}],
          "shop": [{"id": 7, "type": "order", "items": [1, 2]}]}
# Conditions on users, and the code of the doubt that refuses each.
REFUSED = (("email IN (SELECT lower(email) FROM bounces)", "outer_result"),
           ("email = ANY (SELECT trim(email) || '' FROM all_bounces)", "outer_result"),
           ("email IN (SELECT e FROM (SELECT lower(email) AS e FROM bounces) AS b)", "outer_result"),
           ("id IN (SELECT abs(id) FROM vans)", "outer_result"),
           ("email = (SELECT lower(email) FROM bounces LIMIT 1)", "self_comparison"),
           ("EXISTS (SELECT 1 FROM bounces WHERE lower(email) = lower(users.email))", "self_comparison"),
           ("EXISTS (SELECT 1 FROM bounces WHERE starts_with(email, users.email))", "self_comparison"),
           ("EXISTS (SELECT 1 FROM bounces WHERE CASE users.email WHEN email THEN true END)", "self_comparison"),
           ("EXISTS (SELECT 1 FROM vans WHERE id = users.id)", "self_comparison"),
           ("EXISTS (SELECT 1 FROM logins WHERE created_at > now() - INTERVAL '90 days')", "hidden_member"))


def fill(server):
    for stream, events in EVENTS.items():
        assert server.post(stream, "\n".join(map(json.dumps, events)))[0] == 200
    for statement in TABLES:
        server.sql(statement)


def codes_of(server, statement, **members):
    status, _, body = server.sql_answer(statement, **members)
    assert status == 200, (statement, body)
    return [one["code"] for one in json.loads(body).get("warning_codes", []) if one["class"] == "doubt"]


def test_the_table_of_a_semi_join_does_not_hide_a_doubt_in_a_later_join():
    with PostgresServer() as server:
        fill(server)
        first = "SELECT 1 FROM logins l SEMI JOIN copies c ON c.id = l.user_id "
        assert codes_of(server, first + "JOIN users u ON l.id = id") == ["hidden_member"]
        assert codes_of(server, "DESCRIBE " + first + "ANTI JOIN shop s ON id = s.id") == ["self_comparison"]
        assert codes_of(server, "SELECT 1 FROM logins l ANTI JOIN copies c ON l.user_id = id "
                                "JOIN users u ON u.id = l.id") == ["hidden_member"]
        anti = "SELECT 1 FROM users ANTI JOIN (SELECT email AS bad FROM bounces) b ON bad = 'x'"
        assert codes_of(server, "DESCRIBE " + anti) == ["hidden_member"]
        status, _, body = server.sql_answer(anti)
        assert status == 400 and b"write bounces.payload ->> 'email'" in body, body


def test_doubtful_names_refuse_queries_changes_and_definitions():
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        for condition, code in REFUSED:
            query = "SELECT id FROM users WHERE " + condition
            assert code in codes_of(server, "DESCRIBE " + query), condition
            assert "write users." in refusal(server, query, 400), condition
            assert failure(session, query).startswith("42702"), condition
            for change in ("DELETE FROM users WHERE " + condition, f"DELETE FROM users WHERE {condition} KEEP HISTORY",
                           "UPDATE users SET n = 1 WHERE " + condition, "INSERT INTO copies " + query,
                           "CREATE VIEW v AS " + query, f"CREATE MATERIALIZED VIEW v AS {query} REFRESH EVERY 1h"):
                assert "Nothing was changed" in refusal(server, change, 400), change
                assert failure(session, change).startswith("42702"), change
            assert "write users." in refusal(server, "CREATE QUERY q AS " + query, 400), condition
            assert server.request("PUT", "/v1/queries/q", json.dumps({"sql": query}), JSON)[0] == 400, condition
        assert server.sql("SELECT count(*), sum(n), (SELECT count(*) FROM copies) FROM users") == [[3, 0, 0]]


def test_doubtful_names_that_may_be_meant_only_warn():
    with PostgresServer() as server:
        fill(server)
        for statement in ("SELECT id FROM shop, json_each(items) WHERE type = 'order'",
                          "SELECT 'x' AS page FROM stops WHERE page = '/ann'",
                          "SELECT van FROM stops s JOIN vans v ON s.van = v.van"):
            assert set(codes_of(server, statement)) == {"hidden_member"}, statement
        for statement in ("CREATE STREAM lines AS SELECT id FROM shop, json_each(items) e",
                          "UPDATE users SET n = 1 WHERE EXISTS (SELECT 1 FROM logins l WHERE l.user_id = id)",
                          "DELETE FROM users USING logins l WHERE l.user_id = users.id AND id = 5"):
            assert "is ambiguous" in refusal(server, statement, 400), statement
        warning = answer_of(server, "SELECT e.value, id FROM shop, json_each(items) e")[1][0]
        assert "write shop.payload ->> 'id'" in warning and "write e.id" in warning, warning
        for statement in ("SELECT carrier, page FROM stops s JOIN vans v ON s.van = v.van",
                          "SELECT count(*) AS page FROM stops HAVING page > 0 ORDER BY page + 1",
                          "SELECT payload ->> 'page' AS page FROM stops WHERE page = '/ann' GROUP BY page",
                          "SELECT lower(page) AS low FROM stops WHERE low <> page",
                          "SELECT id FROM users WHERE lower(email) <> users.email",
                          "SELECT id FROM users JOIN copies USING (id) WHERE id = users.id",
                          "SELECT count(*) FROM users, stops WHERE stops.van = email HAVING max(id) > min(users.id)",
                          "SELECT van FROM stops s SEMI JOIN vans v ON s.van = v.van",
                          "SELECT id FROM users WHERE id IN (SELECT count(*) + n FROM vans)",
                          "SELECT a.id FROM users a JOIN users b ON a.id = b.id",
                          "DELETE FROM users WHERE email IN (SELECT b.email FROM bounces b)",
                          "UPDATE users SET n = (SELECT n + 1 FROM vans LIMIT 1)"):
            assert codes_of(server, statement) == [], statement


def test_doubtful_names_say_whether_a_flow_reads_the_alias_or_the_member():
    member, alias = "here it reads the member of stops, but in a query it would name the item owner.", "the item owner,"
    count = "SELECT owner AS page, count(*) AS n FROM stops "
    flows = (("STREAM", "SELECT owner AS page FROM stops WHERE page = '/ann'", member, ["ann"]),
             ("STREAM", "SELECT owner AS page FROM stops WHERE page > '/ann' AND page <> owner", member, ["bob"]),
             ("MATERIALIZED VIEW", count + "WHERE page = '/ann' GROUP BY owner", member, ["ann"]),
             ("MATERIALIZED VIEW", count + "GROUP BY page", alias, ["ann", "bob"]),
             ("MATERIALIZED VIEW", count + "WHERE page = 'bob' GROUP BY owner ORDER BY n LIMIT 3", alias, ["bob"]),
             ("MATERIALIZED VIEW", count + "JOIN vans v ON v.carrier = owner WHERE page = 'bob' GROUP BY owner", alias,
              ["bob"]))
    with PostgresServer() as server:
        server.sql("CREATE STREAM stops (payload JSON FROM '$')")
        server.sql(TABLES[2])
        server.sql(TABLES[3])
        for number, (kind, select, _, _) in enumerate(flows):  # no event has the member yet
            server.sql(f"CREATE {kind} f{number} AS {select}")
        server.post("stops", "\n".join(map(json.dumps, EVENTS["stops"])))
        for kind, select, meaning, _ in flows:
            assert meaning in refusal(server, f"CREATE {kind} again AS {select}", 400), select
        settled(server)
        for number, (_, select, _, pages) in enumerate(flows):
            becomes(lambda: [row[0] for row in server.sql(f"SELECT page FROM f{number} ORDER BY 1")], pages, select)


def test_doubtful_names_of_a_change_are_found_in_a_rare_member():
    with PostgresServer() as server:
        fill(server)
        server.post("visits", '{"user_id": 1}\n' * 30_000 + '{"user_id": 1, "n": 1}\n' + '{"user_id": 1}\n' * 30_000)
        assert "reads nothing of the subquery" in refusal(
            server, "DELETE FROM users WHERE id IN (SELECT user_id FROM visits WHERE n = 0)", 400)


def test_doubtful_names_do_not_let_a_token_see_other_customers():
    with Keyed() as server:
        alias = "SELECT page FROM (SELECT :owner AS owner, page FROM stops WHERE owner = :owner)"
        server.sql("CREATE QUERY early AS " + alias)  # stops could still get that column
        server.sql("CREATE TABLE vans (van TEXT PRIMARY KEY, carrier TEXT)")
        assert "with itself" in refusal(
            server, "CREATE QUERY q AS SELECT page FROM stops JOIN vans f ON van = f.van WHERE f.carrier = :owner", 400)
        server.post("stops", "\n".join(map(json.dumps, EVENTS["stops"])))
        assert "with itself" in refusal(server, "CREATE QUERY q AS " + alias, 400)
        for join in ("JOIN vans f ON coalesce(van, page) = f.van", "NATURAL JOIN vans f"):
            said = refusal(server, f"CREATE QUERY q AS SELECT page FROM stops {join} WHERE carrier = :o", 400)
            assert "read other customers' rows" in said, said
        assert "failed" in read(server, "/v1/queries/early/rows", token_for(server, queries=["early"]))

        server.sql("INSERT INTO vans VALUES ('v1', 'ann')")
        later = ("CREATE OR REPLACE QUERY later AS SELECT '/ann' AS page FROM vans WHERE EXISTS "
                 "(SELECT 1 FROM stops s WHERE s.van = vans.van AND carrier = :owner)")
        server.sql(later)
        token = token_for(server, queries=["later"])
        server.post("stops", '{"carrier": "anybody"}')
        assert read(server, "/v1/queries/later/rows", token) == [["/ann"]]
        assert codes_of(server, later) == ["hidden_member"]


def test_doubtful_names_refuse_a_plan_that_renames_their_column():
    script = ("CREATE TABLE trips (van TEXT PRIMARY KEY); CREATE TABLE fleet (plate TEXT PRIMARY KEY, owner TEXT);"
              "CREATE QUERY q AS SELECT t.van FROM trips t WHERE EXISTS (SELECT 1 FROM fleet WHERE van = t.van);")
    with PostgresServer() as server, tempfile.TemporaryDirectory() as folder:
        with open(os.path.join(folder, "pipeline.sql"), "w") as file:
            file.write(script)
        done = server.cli("apply", file.name)
        assert done.returncode == 6 and b"with itself" in done.stderr, done
