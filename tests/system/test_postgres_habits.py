"""Statements that PostgreSQL's users send to create, change and rename things."""
from test_postgres_changes import failure
from test_postgres_models import notices_of
from test_postgres_port import PostgresServer, connect, state
from test_postgres_tools import rows


def test_postgres_habits_concatenate_jsonb() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, j JSONB)")
        session.execute("""INSERT INTO t VALUES (1, '{"a": {"x": 1}, "b": 9007199254740993, "c": "q\\""}')""")
        kept = {"b": 9007199254740993, "c": 'q"'}
        for expression, want in (
                ("""j || '{"a": {"y": null}, "d": null}'""", {"a": {"y": None}, "d": None, **kept}),
                ("""'{"a": 0, "z": true}' || j""", {"a": {"x": 1}, "z": True, **kept}),
                ("'[1, [2]]'::jsonb || '[]' || (j -> 'a') || (j -> 'c')", [1, [2], {"x": 1}, 'q"']),
                ("jsonb_build_object('n', (j -> 'a') || jsonb_build_object('y', id))", {"n": {"x": 1, "y": 1}}),
                ("j || NULL::jsonb", None), ("'a: ' || (j -> 'a')", 'a: {"x":1}')):
            assert rows(session, f"SELECT {expression} FROM t") == [(want,)], expression
        assert session.execute("SELECT %s || (j -> 'a') FROM t", ['{"k": 2}']).fetchall() == [({"k": 2, "x": 1},)]
        session.execute("""INSERT INTO t VALUES (1, '{"a": 2}') ON CONFLICT (id) DO UPDATE SET j = t.j || excluded.j""")
        assert rows(session, "SELECT j FROM t") == [({"a": 2, **kept},)]


def test_postgres_habits_set_a_list_of_columns() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b INTEGER DEFAULT 7, c TEXT)")
        for statement, want in (
                ("INSERT INTO t VALUES (1, 2, 3, 'x')", (2, 3, "x")),
                ("UPDATE t SET (a, b) = (b, a), c = 'y' WHERE id = 1", (3, 2, "y")),
                ("UPDATE t SET c = 'z', (a, b) = ROW(a + 1, DEFAULT)", (4, 7, "z")),
                ("INSERT INTO t VALUES (1, 8, 9, 'w') ON CONFLICT (id) DO UPDATE SET (a, c) = (excluded.a, excluded.c)",
                 (8, 7, "w"))):
            session.execute(statement)
            assert rows(session, "SELECT a, b, c FROM t") == [want], statement
        for values in "(1)", "(1, 2, 3)", "(SELECT 1, 2)":
            assert state(session, f"UPDATE t SET (a, b) = {values}") is not None


def test_postgres_habits_make_a_stream_of_a_table_without_a_key() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        assert "is a stream" in notices_of(session, 'CREATE TABLE frame (n BIGINT, "primary" NUMERIC(5, 2)); -- end')
        session.execute("CREATE TABLE IF NOT EXISTS frame (n BIGINT)")
        session.execute("INSERT INTO frame (n) VALUES (2), (1), (2)")
        assert rows(session, "SELECT n FROM frame") == [(2,), (1,), (2,)]
        assert b"FOREVER" in server.request("GET", "/v1/definitions")[2]
        assert "needs a key" in failure(session, "CREATE TABLE other (n BIGINT) RETAIN 1d")
        assert "is a stream" not in notices_of(session, "CREATE TABLE keyed (n BIGINT, PRIMARY KEY (n))")


def test_postgres_habits_name_a_way_out() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in ("CREATE STREAM s (a INTEGER, b TEXT, c TEXT)", "CREATE STREAM d AS SELECT a, c FROM s",
                          "CREATE VIEW p AS SELECT a FROM s", "CREATE TABLE t (id INTEGER PRIMARY KEY)"):
            session.execute(statement)
        for statement, advice in (
                ("ALTER VIEW p RENAME TO q", "p is a plain view"),
                ("ALTER VIEW IF EXISTS p RENAME TO q", "p is a plain view"),
                ("ALTER TABLE p RENAME TO q", "p is a plain view"),
                ("ALTER TABLE t RENAME TO u", "CREATE VIEW u AS SELECT * FROM t"),
                ("CREATE OR REPLACE STREAM d AS SELECT a, b, c FROM s", "at the end of the SELECT"),
                ("ALTER TABLE t ADD COLUMN at TIMESTAMP DEFAULT now()", "now() in the INSERT"),
                ("ALTER TABLE t ADD COLUMN u UUID DEFAULT gen_random_uuid()", "send the value"),
                ("DELETE FROM s", "WHERE true"),
                ("SELECT '5000000000' > 0", "cast it to bigint")):
            assert advice in failure(session, statement), failure(session, statement)
        session.execute("ALTER STREAM s RENAME COLUMN b TO label")
        assert "as column label does" in notices_of(session, "ALTER STREAM s ADD COLUMN b TEXT")
        session.execute("ALTER STREAM s ALTER COLUMN b SET FROM '$.b2'")
        session.execute("INSERT INTO s (label, b) VALUES ('old', 'new')")
        assert rows(session, "SELECT label, b FROM s") == [("old", "new")]
