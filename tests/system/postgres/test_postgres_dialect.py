"""PostgreSQL's meaning of a query, compared with a real PostgreSQL that has the same rows; and its catalog."""
import base64
import datetime
import decimal
import json
import os
import struct
import subprocess
import uuid
from typing import Any

import pytest

from support import harness
from support.databases import Postgres
from support.harness import wait_for
from support.neighbours import program
from support.postgres import PostgresServer, connect, driver, state

STREAM = "id INTEGER, name TEXT, n INTEGER, price REAL, paid BOOLEAN, at TIMESTAMP, doc JSON, raw BLOB, userName TEXT"
TABLE = 'id int8, name text, n int8, price float8, paid bool, at timestamptz, doc jsonb, raw bytea, "userName" text'
ROWS = [
    [1, "Zoë 'x' \"y\" \\", 2**63 - 1, 0.1, True, "2026-03-29T00:30:00.123Z", {"b": {"c": "x"}, "n": 10}, "AP8Q",
     "Ann"],
    [2, "", -7, 8.0, False, "1999-12-31T23:59:59.500Z", {"a": [], "n": 9}, "YQ==", "a_n"],
    [3, None, None, None, None, None, None, None, None],
    [4, "50%", 2, -2.5, True, "2026-03-29T22:30:00Z", {"n": 100}, None, "ann"]]
NUMBERS, TEXTS = (20, 21, 23, 26, 700, 701, 1700), (18, 19, 25, 1042, 1043)
ZONES = ("UTC", "Europe/Berlin", "Asia/Kolkata")
MANUAL = os.path.join(harness.ROOT, "web-ui", "manual", "postgres.md")


def answer(session: Any, zone: str, question: str) -> Any:
    """Returns the names and kinds of the columns and the rows, with 12 digits of each fraction; or else the error."""
    try:
        cursor = session.execute(f"SET TIME ZONE '{zone}'; " + question)
    except driver().Error as error:
        return f"{error.sqlstate} {error}"
    while cursor.nextset():
        pass
    columns = [(c.name, "number" if c.type_code in NUMBERS else "text" if c.type_code in TEXTS else c.type_code)
               for c in cursor.description]
    # Python calls two times equal if one zone shows the same for both.
    rows = [[float(f"{v:.12g}") if isinstance(v, (float, decimal.Decimal)) else
             v.isoformat() if isinstance(v, datetime.datetime) else v for v in row] for row in cursor]
    return columns, rows if "ORDER BY" in question else sorted(rows, key=str)


def is_as_promised(question: str, ours: Any, theirs: Any, manual: str) -> bool:
    if isinstance(theirs, str):
        return False
    if question.startswith("-- Not supported"):
        return isinstance(ours, str) and ours.startswith("0A000") and "supported" in ours
    if question.startswith("-- Differs: "):
        return ours != theirs and not isinstance(ours, str) and question.splitlines()[0][12:] in manual
    return bool(ours == theirs)


@pytest.mark.slow
def test_postgres_dialect_gives_the_answers_of_postgresql() -> None:
    with open(os.path.join(os.path.dirname(__file__), "postgres_questions.sql"), encoding="utf-8") as file:
        questions = file.read().split("\n\n")[1:]
    with open(MANUAL, encoding="utf-8") as file:
        manual = file.read()
    names = [column.split()[0] for column in STREAM.split(", ")]
    with Postgres() as postgres, PostgresServer() as server, connect(server.postgres) as ours, \
            driver().connect(postgres.address, autocommit=True) as theirs:
        server.sql(f"CREATE STREAM kinds ({STREAM})")
        theirs.execute(f"CREATE TABLE kinds ({TABLE})")
        for row in ROWS:
            event: dict[str, Any] = {name: value for name, value in zip(names, row) if value is not None}
            assert server.post("kinds", json.dumps(event))[0] == 200
            doc, raw = event.get("doc"), event.get("raw")
            theirs.execute(f"INSERT INTO kinds VALUES ({', '.join(['%s'] * len(row))})",
                           [*row[:6], doc and json.dumps(doc), raw and base64.b64decode(raw), row[8]])
        answers = [(zone, question, answer(ours, zone, question), answer(theirs, zone, question))
                   for zone in ZONES for question in questions]
        wrong = ["\n".join(map(str, one)) for one in answers if not is_as_promised(*one[1:], manual)]
        assert not wrong, "\n\n".join(wrong)


def test_postgres_dialect_lists_streams_tables_and_views() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in (
                'CREATE STREAM "shop-orders" (id BIGINT NOT NULL, price REAL, at TIMESTAMP, EVENT TIME at)',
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


def test_postgres_dialect_gives_the_seconds_of_a_time_as_an_integer() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        question = "SELECT unixepoch(t), unixepoch(t) / 2, unixepoch(t::date) FROM (SELECT %s::timestamptz AS t) one"
        assert session.execute(question, ["2024-02-29 01:00:01Z"]).fetchall() == [(1709168401, 854584200, 1709164800)]
        for value in ("TIME '01:00'", "INTERVAL '1 hour'"):
            assert type(session.execute(f"SELECT unixepoch({value})").fetchone()[0]) is int, value


def test_postgres_dialect_takes_long_arrays_as_parameters() -> None:
    """Such an array stays a parameter, and is not written into the statement."""
    ids = [str(uuid.UUID(int=i)) for i in range(3000)]
    start = datetime.datetime(2026, 3, 1, tzinfo=datetime.timezone.utc)
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER, id TEXT, price REAL, at TIMESTAMP)")
        server.post("s", "\n".join(json.dumps(event) for event in (
            {"n": 7, "id": ids[7], "price": 7.1, "at": "2026-03-07T23:00:00Z"}, {"n": -1, "id": 'a"b', "price": -1})))
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        for column, values in (
                ("n", list(range(3000))), ("id", ids), ("price", [i + 0.1 for i in range(3000)]),
                ("at", [start + datetime.timedelta(hours=i) for i in range(3000)]),
                ("at", [start.date() + datetime.timedelta(days=i) for i in range(3000)])):
            assert session.execute(f"SELECT n FROM s WHERE {column} = ANY(%s)", [values]).fetchall() == [(7,)], column
        assert session.execute("SELECT n FROM s WHERE id <> ALL(%s::text[])", [ids]).fetchall() == [(-1,)]
        assert session.execute("SELECT n FROM s WHERE id <> ALL(%s)", [[*ids, None]]).fetchall() == []
        assert session.execute("SELECT n FROM s WHERE id = ANY(%s) AND n = ANY(%s)",
                               [['a"b', *ids], list(range(-1, -3000, -1))]).fetchall() == [(-1,)]
        assert session.execute("SELECT count(*) FROM unnest(%s::text[])", [ids]).fetchall() == [(3000,)]


def test_postgres_dialect_gives_plain_views_their_exact_types() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM orders (ts TIMESTAMP, qty INTEGER, payload JSON FROM '$')")
        server.post("orders", '{"ts":"2026-03-01T10:00:00Z","qty":20,"tip":1.5}\n{"qty":1}')
        server.sql("CREATE VIEW v AS SELECT ts::date AS d, qty > 15 AS huge, json_object('q', qty) AS doc, "
                   "tip + 1 AS more FROM orders")
        server.sql("CREATE VIEW w (day, is_huge) AS SELECT d, huge FROM v")
        day = datetime.date(2026, 3, 1)
        assert session.execute("SELECT * FROM v WHERE huge").fetchall() == [(day, True, {"q": 20}, 2.5)]
        assert session.execute("SELECT day + 1, is_huge FROM w WHERE is_huge").fetchone() == (day.replace(day=2), True)
        assert session.execute("SELECT data_type FROM information_schema.columns WHERE table_name = 'w' "
                               "ORDER BY ordinal_position").fetchall() == [("date",), ("boolean",)]
        assert server.sql("DESCRIBE w") == [["day", "TEXT"], ["is_huge", "INTEGER"]]
        assert server.sql("SELECT * FROM w WHERE is_huge") == [["2026-03-01", 1]]


def test_postgres_dialect_needs_a_cast_to_make_a_member_a_number() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.post("sensors", '{"room":"a","temp":21.5}\n{"room":"a","temp":9}')
        for number, kind in enumerate(("VIEW", "MATERIALIZED VIEW")):
            create = f"CREATE {kind} cast{number} AS SELECT max({{0}}) AS hi, sum({{0}}) AS s FROM sensors"
            assert state(session, create.format("temp")) == "42703"
            assert state(session, create.format("payload ->> 'temp'")) == "42883"
            session.execute(create.format("(payload ->> 'temp')::float8"))
            wait_for(lambda: state(session, f"SELECT * FROM cast{number}") is None, "the view")
            assert session.execute(f"SELECT hi, s FROM cast{number}").fetchall() == [(21.5, 30.5)]


def test_postgres_dialect_takes_the_names_of_dbt() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.fill()
        for question in ('SELECT count(numbers.id) FROM "weir"."public"."numbers"',
                         "SELECT count(weir.public.numbers.id) FROM weir.public.numbers"):
            assert session.execute(question).fetchall() == [(150,)]
        for relation in "pg_catalog.pg_class", "information_schema.tables", "sys.streams":
            assert session.execute("SELECT count(*) FROM weir." + relation).fetchall() == [(2,)], relation
        assert state(session, "SELECT * FROM other.public.numbers") == "42P01"
        for question in "SELECT * FROM public.numbers WHERE id = ANY('{1}')", "SELECT * FROM numbers WHERE id GLOB '1'":
            assert "scan numbers" in session.execute("EXPLAIN " + question).fetchall()[0][0]
        assert state(session, "EXPLAIN SELECT nothing FROM public.numbers") == "42703"
        assert state(session, "EXPLAIN (FORMAT JSON) SELECT 1") == "0A000"
        assert state(session, 'CREATE VIEW "weir"."public"."x" AS SELECT 1') == "0A000"
        assert session.execute("DELETE FROM weir.public.numbers WHERE id = 3").rowcount == 1


def test_postgres_dialect_sends_intervals_with_months() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        def sent(question: str, is_binary: bool) -> bytes:
            return bytes(session.pgconn.exec_params(question.encode(), [], result_format=is_binary).get_value(0, 0))

        question = "SELECT age(TIMESTAMP '2026-03-04 05:00', TIMESTAMP '2025-01-01')"
        assert sent(question, False) == b"1 year 2 mons 3 days 05:00:00"
        assert struct.unpack("!qii", sent(question, True)) == (5 * 3600 * 10**6, 3, 14)
        assert sent("SELECT INTERVAL '-1 month 1 day'", False) == b"-1 mons +1 day"
        session.execute("SET intervalstyle = iso_8601")
        assert [sent(question, False), sent("SELECT INTERVAL '1 year'", False)] == [b"P1Y2M3DT5H", b"P1Y"]


def test_postgres_dialect_has_semi_anti_and_asof_joins() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM orders (id INTEGER, sku TEXT, day DATE)")
        server.sql("CREATE STREAM prices (sku TEXT, since TIMESTAMP, cents INTEGER)")
        server.sql("INSERT INTO orders VALUES (1, 'a', '2026-01-02'), (2, 'a', '2026-01-09'), (3, 'b', '2026-01-02'), "
                   "(4, NULL, '2026-01-02')")
        server.sql("INSERT INTO prices VALUES ('a', '2026-01-01', 10), ('a', '2026-01-05', 20), "
                   "(NULL, '2026-01-01', 30)")
        valid = "prices p ON p.sku = o.sku AND p.since <= o.day"
        for text, rows in (
                ("id FROM orders ANTI JOIN prices USING (sku)", [(3,), (4,)]),
                ("id, sku FROM orders o LEFT SEMI JOIN prices p ON p.sku = o.sku", [(1, "a"), (2, "a")]),
                ("* FROM (SELECT id, sku FROM orders) o SEMI JOIN prices USING (sku)", [(1, "a"), (2, "a")]),
                ("anti.id FROM orders anti JOIN prices USING (sku)", [(1,), (1,), (2,), (2,)]),
                (f"id, cents FROM orders o ASOF JOIN {valid}", [(1, 10), (2, 20)]),
                (f"id, cents FROM orders o ASOF LEFT JOIN {valid}", [(1, 10), (2, 20), (3, None), (4, None)])):
            assert session.execute(f"SELECT {text} ORDER BY 1").fetchall() == rows, text
        assert state(session, f"SELECT id FROM orders o ASOF RIGHT JOIN {valid}") == "0A000"
        assert state(session, "SELECT cents FROM orders SEMI JOIN prices USING (sku)") == "42703"
