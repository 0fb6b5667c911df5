"""PostgreSQL's meaning of a query, compared with a real PostgreSQL that has the same rows; and its catalog."""
import base64
import decimal
import json
import os
import subprocess
from typing import Any

from neighbours import program
from test_export import Postgres
from test_postgres_port import PostgresServer, connect, driver, state

STREAM = "id INTEGER, name TEXT, n INTEGER, price REAL, paid BOOLEAN, at TIMESTAMP, doc JSON, raw BLOB, userName TEXT"
TABLE = 'id int8, name text, n int8, price float8, paid bool, at timestamptz, doc jsonb, raw bytea, "userName" text'
ROWS = [
    [1, "Zoë 'x' \"y\" \\", 2**63 - 1, 0.1, True, "2026-03-29T00:30:00.123Z", {"b": {"c": "x"}, "n": 10}, "AP8Q",
     "Ann"],
    [2, "", -7, 8.0, False, "1999-12-31T23:59:59.500Z", {"a": [], "n": 9}, "YQ==", "a_n"],
    [3, None, None, None, None, None, None, None, None],
    [4, "50%", 2, -2.5, True, "2026-03-29T22:30:00Z", {"n": 100}, None, "ann"]]
NUMBERS, TEXTS = (20, 21, 23, 26, 700, 701, 1700), (18, 19, 25, 1042, 1043)


def answer(session: Any, question: str) -> tuple[list[Any], list[Any]]:
    """The names and kinds of the columns, and the rows with 12 digits of each fraction."""
    cursor = session.execute("SET TIME ZONE 'UTC'; " + question)
    while cursor.nextset():
        pass
    columns = [(c.name, "number" if c.type_code in NUMBERS else "text" if c.type_code in TEXTS else c.type_code)
               for c in cursor.description]
    rows = [[float(f"{v:.12g}") if isinstance(v, (float, decimal.Decimal)) else v for v in row] for row in cursor]
    return columns, rows if "ORDER BY" in question else sorted(rows, key=str)


def test_postgres_dialect_gives_the_answers_of_postgresql() -> None:
    with open(os.path.join(os.path.dirname(__file__), "postgres_questions.sql"), encoding="utf-8") as file:
        questions = file.read().split("\n\n")[1:]
    names = [column.split()[0] for column in STREAM.split(", ")]
    with Postgres() as postgres, PostgresServer() as server, connect(server.postgres) as ours, \
            driver().connect(postgres.address, autocommit=True) as theirs:
        ours.execute(f"CREATE STREAM kinds ({STREAM})")
        theirs.execute(f"CREATE TABLE kinds ({TABLE})")
        for row in ROWS:
            event: dict[str, Any] = {name: value for name, value in zip(names, row) if value is not None}
            assert server.post("kinds", json.dumps(event))[0] == 200
            doc, raw = event.get("doc"), event.get("raw")
            theirs.execute(f"INSERT INTO kinds VALUES ({', '.join(['%s'] * len(row))})",
                           [*row[:6], doc and json.dumps(doc), raw and base64.b64decode(raw), row[8]])
        answers = [(question, answer(ours, question), answer(theirs, question)) for question in questions]
        assert [all_three for all_three in answers if all_three[1] != all_three[2]] == []


def test_postgres_dialect_lists_streams_tables_and_views() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in (
                'CREATE STREAM "shop-orders" (id INTEGER NOT NULL, price REAL, at TIMESTAMP, EVENT TIME at)',
                "CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT)",
                'CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM TUMBLE("shop-orders", 1h) '
                "GROUP BY window_start",
                'CREATE VIEW dear AS SELECT id, at AS "bought at" FROM "shop-orders" WHERE price > 100'):
            session.execute(statement)
        commands = [r"\d", r'\d "shop-orders"', r"\d+ hours", r"\d people", r"\d dear", r"\di", r"\df", r"\du", r"\l"]
        lines = subprocess.run(
            [program("psql", "postgresql-client"), "-XAtq", "-v", "ON_ERROR_STOP=1",
             f"postgresql://ann@127.0.0.1:{server.postgres}/weir", *(word for c in commands for word in ("-c", c))],
            stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout.splitlines()
        assert lines[:7] == [
            "public|dear|view|ann", "public|hours|view|ann", "public|people|table|ann", "public|shop-orders|table|ann",
            "id|bigint||not null|", "price|double precision|||", "at|timestamp with time zone|||"]
        assert {"n|bigint||||plain|", "name|text|||", "bought at|timestamp with time zone|||"} <= set(lines), lines
        assert session.execute('SELECT "bought at" FROM dear').fetchall() == []
        assert session.execute("SELECT count(*) FROM sys.streams WHERE name LIKE 'shop%'").fetchall() == [(1,)]
        assert state(session, "SELECT 'nothing'::regclass") == "42P01"


def test_postgres_dialect_finds_a_type_by_a_parameter() -> None:
    """SQLAlchemy asks psycopg for hstore whenever it connects."""
    with PostgresServer() as server, connect(server.postgres) as session:
        question = "SELECT typname FROM pg_type t WHERE t.oid = to_regtype(%s)"
        assert session.execute(question, ["hstore"]).fetchall() == []
        assert session.execute(question, ["bigint"]).fetchall() == [("int8",)]


def test_postgres_dialect_does_not_call_a_local_time_utc() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        question = "SELECT to_char(TIMESTAMPTZ '2026-01-01 10:00Z', '{}')"
        assert session.execute(question.format("HH24OF")).fetchall() == [("10+00",)]
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        assert [state(session, question.format(letters)) for letters in ("HH24OF", "HH24 tz")] == ["0A000"] * 2
        assert session.execute(question.format('HH24 "of" DD')).fetchall() == [("11 of 01",)]
