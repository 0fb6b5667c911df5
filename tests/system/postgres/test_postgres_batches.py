"""A batch without BEGIN is one transaction, which no conflict fails, as in PostgreSQL."""
import struct
from collections.abc import Iterator, Sequence
from typing import Any

import pytest

from support.databases import Postgres
from support.harness import wait_for
from support.postgres import PostgresServer, Wire, connect, driver, failure, rows

TABLES = ("CREATE TABLE a (id bigint PRIMARY KEY, n bigint CHECK (n >= 0))",
          "CREATE TABLE b (id bigint PRIMARY KEY, n bigint CHECK (n >= 0))", "CREATE TABLE notes (id bigint, n bigint)",
          "INSERT INTO a VALUES (1, 1), (2, 2)", "INSERT INTO b VALUES (1, 1), (2, 2)")
UPSERT = "INSERT INTO a VALUES (%s, %s) ON CONFLICT (id) DO UPDATE SET n = a.n + excluded.n"
BATCHES = (
    (UPSERT % (1, 5), UPSERT % (3, 5), UPSERT % (3, 1) + " RETURNING n"),
    ("UPDATE a SET n = n + 1", "SELECT 1", "SELECT sum(n)::bigint FROM a", "UPDATE a SET n = n * 2 WHERE id = 1"),
    ("INSERT INTO notes VALUES (1, 1)", "UPDATE a SET n = n + 1 WHERE id = 2", "INSERT INTO notes VALUES (2, 2)"),
    ("UPDATE a SET n = n + 1", "UPDATE b SET n = (SELECT max(n) FROM a)", "UPDATE a SET n = n + 1 WHERE id = 1"),
    ("INSERT INTO b VALUES (7, 7)", "INSERT INTO a VALUES (7, (SELECT count(*) FROM b))"),
    ("DELETE FROM a WHERE id = 3 RETURNING n", "DELETE FROM a WHERE id = 7", "INSERT INTO a VALUES (7, 0)"),
    ("TRUNCATE a", "INSERT INTO a VALUES (1, 0)"))


@pytest.fixture
def server() -> Iterator[PostgresServer]:
    with PostgresServer() as one:
        connect(one.postgres).execute(";".join(TABLES))
        yield one


def outcome(session: Any, statements: Sequence[str], is_script: bool) -> list[Any]:
    """Returns the results or the SQLSTATE, and then the rows of all tables."""
    results: list[Any] = []
    try:
        if is_script:
            cursor = session.execute(";".join(statements))
            while not results or cursor.nextset():
                results.append((cursor.statusmessage, cursor.description and cursor.fetchall()))
        else:
            with session.pipeline():
                cursors = [session.execute(statement) for statement in statements]
            results = [(one.statusmessage, one.description and one.fetchall()) for one in cursors]
    except driver().Error as error:
        results = [error.sqlstate]
    return results + [rows(session, f"SELECT * FROM {table} ORDER BY 1, 2") for table in ("a", "b", "notes")]


def test_postgres_batches_leave_what_postgres_leaves(server: PostgresServer) -> None:
    with connect(server.postgres) as ours, Postgres() as database, \
            driver().connect(database.address, autocommit=True) as theirs:
        theirs.execute(";".join(TABLES))
        for is_script in True, False:
            for batch in BATCHES:
                for statements in (*batch, "UPDATE b SET n = -1"), batch:
                    assert outcome(ours, statements, is_script) == outcome(theirs, statements, is_script), statements


def test_postgres_batches_of_many_messages_store_all_or_nothing(server: PostgresServer) -> None:
    session = connect(server.postgres)
    many = [(i % 2000, 1) for i in range(3000)]
    said = failure(session, UPSERT, [*many, (1, -9)])
    assert said.startswith("23514") and "stays" not in said, said
    assert rows(session, "SELECT count(*), sum(n) FROM a") == [(2, 3)]
    session.cursor().executemany(UPSERT, many)
    assert rows(session, "SELECT count(*), sum(n) FROM a") == [(2000, 3003)]


@pytest.mark.parametrize("end, edits", (
    ("S", ("UPDATE a SET n = n + 10 WHERE id = 1", "UPDATE a SET n = n + 10 WHERE n > 100 RETURNING n")),
    ("HS", ("UPDATE a SET n = n + 10 WHERE id = 1", "UPDATE a SET n = n + 10 WHERE n > 100 RETURNING n")),
    ("S", (UPSERT % (1, 20), "SELECT 1"))))
def test_postgres_batches_run_again_after_a_conflict(server: PostgresServer, end: str, edits: Sequence[str]) -> None:
    other, wire = connect(server.postgres), Wire(server.postgres)
    for place, statement in enumerate(("INSERT INTO notes VALUES (1, 1)", *edits)):
        name = b"p%d\0" % place
        wire.send("P", name + statement.encode() + bytes(3))
        wire.send("B", b"\0" + name + struct.pack(">hhh", 0, 0, 0))
        wire.send("E", bytes(5))
    wait_for(lambda: server.sql("SELECT sum(held_rows) FROM sys.postgres_sessions") == [[2]], "the held rows")
    other.execute("UPDATE a SET n = n + 100 WHERE id = 1")
    for kind in end:
        wire.send(kind)
    assert wire.read() == "12C12C12DCZ"
    assert rows(other, "SELECT n FROM a ORDER BY id") == [(121,), (2,)] and rows(other, "TABLE notes") == [(1, 1)]
    wire.close()


def test_postgres_batches_report_a_failed_store_in_place_of_an_answer(server: PostgresServer) -> None:
    wire = Wire(server.postgres)
    for kind, body in ("P", b"\0UPDATE a SET n = 0\0\0\0"), ("B", bytes(8)), ("E", bytes(5)):
        wire.send(kind, body)
    wait_for(lambda: server.sql("SELECT sum(held_rows) FROM sys.postgres_sessions") == [[2]], "the held rows")
    server.sql("DROP TABLE a")
    wire.send("H")
    wire.send("S")
    assert wire.read() == "12EZ"
    wire.close()


def test_postgres_batches_store_early_for_what_cannot_wait(server: PostgresServer) -> None:
    session = connect(server.postgres)
    session.execute("CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM a")
    script = ("UPDATE a SET n = 5", "SELECT n FROM total", "SELECT 1")
    assert outcome(session, script, True)[1] == ("SELECT 1", [(10,)])
    said = failure(session, "UPDATE a SET n = 6; CREATE STREAM s (n INTEGER); UPDATE a SET n = 7; UPDATE b SET n = -1")
    assert said.endswith("stays: changes to a (2 rows), CREATE STREAM"), said
    session.execute("DELETE FROM a WHERE id = 1 KEEP HISTORY; DELETE FROM a WHERE id = 2 RETURNING n; SELECT 1")
    assert rows(session, "TABLE a") == []
