"""DELETE refuses names that are valid SQL and would match more than was meant."""
import json
from typing import Any

from support.postgres import PostgresServer, connect, failure, notices_of
from support.statements import answer_of, refusal


def fill(server: Any) -> None:
    server.sql('CREATE STREAM d (id INTEGER, "user" TEXT, geo JSON)')
    for stream in "d", "u":
        server.post(stream, "\n".join(json.dumps({"id": n, "user": user, "geo": {"city": "A"}})
                                      for n, user in enumerate(("ann", "bob", "cy"), 1)))


def left(server: Any) -> list[list[int]]:
    return [[row[0] for row in server.sql(f"SELECT id FROM {stream} ORDER BY id")] for stream in ("d", "u")]


def test_delete_guard_checks_members_below_a_column() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        for rest, meant, spelling in (("d WHERE geo.cty IS NULL", "geo.city", "geo ->> '$.cty'"),
                                      ("d WHERE d.geo.cty = 'A' OR id = 1", "geo.city", "geo ->> '$.cty'"),
                                      ("u WHERE payload.usr IS NULL", "payload.user", "payload ->> '$.usr'"),
                                      ("u WHERE geo.cty IS NULL", "geo.city", "payload ->> '$.geo.cty'")):
            said = refusal(server, "DELETE FROM " + rest, 400)
            assert f"did you mean {meant}?" in said and "write " + spelling in said, said
            assert failure(session, "DELETE FROM " + rest).startswith("42703"), rest
        assert "because they lack it" in refusal(server, "DELETE FROM d WHERE geo.altitude IS NULL", 400)
        assert left(server) == [[1, 2, 3]] * 2
        server.sql("DELETE FROM d WHERE geo ->> '$.cty' IS NULL AND geo.city = 'A' AND id = 1 OR geo.altitude = 5")
        server.sql("DELETE FROM u WHERE payload ->> '$.usr' IS NULL AND payload.user = 'bob'")
        assert left(server) == [[2, 3], [1, 3]]


def test_delete_guard_refuses_a_subquery_that_selects_an_outer_name() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        server.sql("CREATE TABLE bl (uid INTEGER, who TEXT, PRIMARY KEY (uid))")
        server.sql("INSERT INTO bl VALUES (1, 'ann')")
        server.sql("CREATE VIEW plain AS SELECT uid FROM bl")
        for rest in ("d WHERE id IN (SELECT id FROM bl)", "u WHERE id IN (SELECT id FROM bl)",
                     "d WHERE id IN (SELECT id FROM u)", "d WHERE id = ANY (SELECT id FROM plain)",
                     "d WHERE id IN (SELECT uid FROM bl UNION SELECT id FROM bl)",
                     "d WHERE id IN (WITH w AS (SELECT uid FROM bl) SELECT id FROM w)"):
            assert f"write {rest[0]}.id" in refusal(server, "DELETE FROM " + rest, 400), rest
            said = failure(session, "DELETE FROM " + rest)
            assert said.startswith("42702") and "write d.id" in said if rest[0] == "d" else said.startswith("42703"), \
                said
        assert left(server) == [[1, 2, 3]] * 2
        notices = notices_of(session)
        for where, want in (("id IN (SELECT d.id FROM bl WHERE uid = id)", 1), ("id IN (SELECT id FROM d)", 3),
                            ("id IN (SELECT uid FROM plain)", 1), ("id IN (SELECT u.id FROM u)", 3),
                            ("id IN (SELECT id FROM (SELECT uid AS id FROM bl) AS b)", 1),
                            ("EXISTS (SELECT id FROM bl WHERE uid = id)", 1)):
            rows, warnings = answer_of(server, "EXPLAIN DELETE FROM d WHERE " + where)
            session.execute("EXPLAIN DELETE FROM d WHERE " + where.replace("u.id", "(u.payload ->> 'id')::int"))
            assert rows[0][2] == want and "refused" not in str(warnings + notices), (where, rows, warnings, notices)
        assert session.execute('DELETE FROM d WHERE id IN (SELECT uid FROM bl WHERE who = "user")').rowcount == 1
        assert left(server) == [[2, 3], [1, 2, 3]]


def test_delete_guard_refuses_the_sessions_user_in_place_of_a_column() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        for stream in "d", "u", "public.u":
            said = failure(session, f"DELETE FROM {stream} WHERE user <> 'ann'")
            advice = '"user"' if stream == "d" else "payload ->> 'user'"
            assert said.startswith("42702") and advice in said and "current_user" in said, said
        assert session.execute("DELETE FROM d WHERE current_user = 'nobody'").rowcount == 0
        assert session.execute("DELETE FROM u WHERE payload ->> 'user' <> 'ann'").rowcount == 2
        assert left(server) == [[1, 2, 3], [1]]
        server.post("other", '{"n":1}')
        assert session.execute("DELETE FROM other WHERE user <> 'nobody'").rowcount == 1


def test_delete_guard_is_reported_by_explain() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        for where in "usr IS NULL", "id IN (SELECT id FROM (SELECT 1 AS n) AS one)", "geo.cty IS NULL":
            rows, warnings = answer_of(server, "EXPLAIN DELETE FROM u WHERE " + where)
            assert "would be refused" in rows[0][3] and warnings[-1].startswith("this DELETE would be refused: "), where
        assert "did you mean payload ->> 'user'?" in failure(session, "EXPLAIN DELETE FROM u WHERE usr IS NULL")
        assert "refused" not in str(answer_of(server, "EXPLAIN DELETE FROM u WHERE user IS NOT NULL"))


def test_delete_guard_also_sees_names_behind_an_alias() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        for alias in "AS x", "x":
            statement = f"DELETE FROM u {alias} WHERE x.usr IS NULL"
            assert "did you mean user?" in refusal(server, statement, 400)
            assert "did you mean payload ->> 'user'?" in failure(session, statement)
        server.sql("DELETE FROM u x WHERE x.id = 1")
        session.execute("DELETE FROM u AS x WHERE x.payload ->> 'id' = '2'")
        assert left(server) == [[1, 2, 3], [3]]


def test_delete_guard_refuses_a_join_in_which_a_column_hides_a_member() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        server.sql("CREATE TABLE bl (id INTEGER PRIMARY KEY, n INTEGER)")
        server.sql("INSERT INTO bl VALUES (1, 0), (9, 0)")
        server.sql("CREATE VIEW plain AS SELECT id FROM bl")
        for statement in ("DELETE FROM u USING bl WHERE id = bl.id", "DELETE FROM bl USING u WHERE bl.id = id",
                          "DELETE FROM u WHERE EXISTS (SELECT 1 FROM bl b WHERE b.id = id)",
                          "DELETE FROM u USING plain p WHERE id = p.id",
                          "DELETE FROM u USING bl WHERE abs(CAST(id AS INTEGER)) = bl.id",
                          "DELETE FROM u USING (VALUES (1)) AS v (id) WHERE id = v.id",
                          "UPDATE bl SET n = 1 FROM u WHERE id = bl.id"):
            for said in refusal(server, statement, 400), failure(session, statement):
                assert "with itself" in said and "write u.payload ->> '" in said, (statement, said)
        server.sql("DELETE FROM u USING bl WHERE u.payload ->> 'id' = bl.id")
        server.sql("DELETE FROM d WHERE id = id AND id = 3")
        assert left(server) == [[1, 2], [2, 3]]


def test_delete_guard_sees_a_hidden_member_in_every_kind_of_comparison() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.post("v", '{"name": "ann@a", "total": 5}\n{"name": "bob@b", "total": 6}\n{"name": "cy@c", "total": 7}')
        server.sql("CREATE TABLE bl (name TEXT PRIMARY KEY, total INTEGER, paid INTEGER)")
        server.sql("INSERT INTO bl VALUES ('ann@a', 100, 10)")
        for condition in ("name LIKE bl.name || '%'", "name IS NOT DISTINCT FROM bl.name", "name IN ('x', bl.name)",
                          "total < bl.total + 5", "total BETWEEN bl.paid AND bl.total", "strpos(name, bl.name) > 0"):
            for statement in (f"DELETE FROM v USING bl WHERE {condition}",
                              f"DELETE FROM v WHERE EXISTS (SELECT 1 FROM bl WHERE {condition})"):
                for said in refusal(server, statement, 400), failure(session, statement):
                    assert "with itself" in said and "write v.payload ->> '" in said, (statement, said)
        server.sql("DELETE FROM v USING bl WHERE v.payload ->> 'name' = bl.name AND bl.total - bl.paid > bl.total / 10 "
                   "AND substr(bl.name, instr(bl.name, '@')) = '@a'")
        assert server.sql("SELECT name FROM v ORDER BY name") == [["bob@b"], ["cy@c"]]


def test_delete_guard_refuses_a_join_that_reads_nothing_of_its_stream() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server)
        server.sql("CREATE TABLE bl (id INTEGER PRIMARY KEY, uid INTEGER)")
        server.sql("INSERT INTO bl VALUES (1, 2)")
        server.sql("CREATE VIEW plain AS SELECT id FROM bl")
        for rest in ("u USING bl WHERE id = 1", "u AS x USING bl WHERE uid = 2 AND id < 2",
                     "u USING bl WHERE id = uid - 1", "u USING plain WHERE id IN (1, 5)",
                     "u USING (VALUES (1)) AS v (id) WHERE id = 1"):
            for said in refusal(server, "DELETE FROM " + rest, 400), failure(session, "DELETE FROM " + rest):
                assert "reads no column of" in said and ".payload ->> 'id'" in said, (rest, said)
        assert left(server) == [[1, 2, 3]] * 2
        session.execute("DELETE FROM u USING bl WHERE CAST(payload ->> 'id' AS INTEGER) = uid AND bl.id = 1")
        assert "does not tie u" in refusal(server, "DELETE FROM u AS x USING plain WHERE x.user = 'cy' AND id = 1", 400)
        # No member is hidden here.
        for rest in "u USING bl WHERE uid = 2", "d USING bl WHERE bl.id = 1", "d USING bl WHERE d.id > 1 AND uid = 2":
            for said in refusal(server, "DELETE FROM " + rest, 400), failure(session, "DELETE FROM " + rest):
                assert "no condition connects bl" in said, (rest, said)
        assert "no condition connects d" in failure(session, "UPDATE bl SET uid = d.id FROM d")
        session.execute("UPDATE bl SET uid = d.id FROM d WHERE d.id = 3")
        server.sql("DELETE FROM u AS x WHERE x.user = 'cy' AND EXISTS (SELECT 1 FROM plain WHERE plain.id = 1)")
        session.execute("DELETE FROM d USING bl WHERE d.id = %(id)s AND bl.id = %(id)s", {"id": 1})
        assert left(server) == [[2, 3], [1]]
