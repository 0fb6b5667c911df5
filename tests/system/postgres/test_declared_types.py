"""An `integer` and a `timestamp` mean what they mean in PostgreSQL, in a stream and in a mirror as in a table."""
from typing import Any

import pytest

from support.databases import LogicalPostgres
from support.mirrors import Case, agrees, begin, has_sum, table_of
from support.postgres import PostgresServer, connect, driver, rows
from support.postgres_notices import notices_of
from support.targets import becomes, settings

COLUMNS = "id int, n smallint, big bigint, t timestamp, tz timestamptz"
ROWS = "(1, 7, 7, '2026-03-07 23:30', '2026-03-07 23:30'), (2, 0, 0, '2026-03-08 02:30', '2026-03-08 07:30Z')"
QUERIES = ("SELECT pg_typeof(id)::text, pg_typeof(n)::text, pg_typeof(t)::text, t::text, tz::text FROM {} ORDER BY id",
           "SELECT sum(n) / 2, (sum(big) / 2)::float8 FROM {}",
           "SELECT t::date, count(*) FROM {} GROUP BY 1 ORDER BY 1",
           "SELECT (t AT TIME ZONE 'UTC' AT TIME ZONE 'Europe/Berlin')::text FROM {} ORDER BY id")


def types_of(server: Any, relation: str) -> list[str]:
    return [row[0] for row in server.sql(f"SELECT type FROM sys.columns WHERE \"table\" = '{relation}'")]


@pytest.mark.costly
def test_declared_types_of_a_stream_and_a_mirror_give_the_results_of_postgres() -> None:
    with LogicalPostgres() as postgres, PostgresServer(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "s")
        begin(t, f"SET TimeZone = 'America/New_York'; CREATE TABLE a ({COLUMNS}, PRIMARY KEY (id));"
                 f"INSERT INTO a VALUES {ROWS}")
        agrees(t, "a", "id, n")
        with connect(server.postgres) as ours, driver().connect(postgres.address, autocommit=True) as theirs:
            ours.execute(f"SET TimeZone = 'America/New_York'; CREATE STREAM e ({COLUMNS}); INSERT INTO e VALUES {ROWS}")
            for session in ours, theirs:
                session.execute("SET TimeZone = 'Asia/Tokyo'; SET DateStyle = ISO")
            for query in QUERIES:
                for relation in "e", "s_a":
                    assert rows(ours, query.format(relation)) == rows(theirs, query.format("s.a")), (query, relation)

        t.here("CREATE MATERIALIZED VIEW @_sum AS SELECT sum(n) AS total FROM @_a")
        has_sum(t, "sum", 7)
        t.there("ALTER TABLE @.a ALTER id TYPE bigint, ALTER n TYPE int, ALTER t TYPE timestamptz, ADD later timestamp,"
                "ADD m int; INSERT INTO @.a (id, n) VALUES (5000000000, 100000)")
        agrees(t, "a", "id, n")
        has_sum(t, "sum", 100_007)
        becomes(lambda: types_of(server, "s_a"), ["INTEGER", "INTEGER BITS 32", "INTEGER", "TIMESTAMP(6)",
                                                  "TIMESTAMP(6)", "TIMESTAMP(6) LOCAL", "INTEGER BITS 32"], "the types")
        assert table_of(t, "a", "error") == [None]


def test_declared_types_leave_instants_and_stored_columns_as_they_are() -> None:
    create = ("STREAM {} (n integer, at timestamp, t timestamp, own timestamp ZONE 'UTC', got timestamp FROM TIMESTAMP,"
              " EVENT TIME at)")
    with PostgresServer() as server, connect(server.postgres) as session:
        assert "as the EVENT TIME" in notices_of(session, "CREATE " + create.format("new"))
        server.sql("CREATE " + create.format("old"))
        for name in "new", "old":
            session.execute("CREATE OR REPLACE " + create.format(name))
        session.execute("ALTER STREAM new ADD COLUMN m int, ADD COLUMN u timestamp(6)")
        session.execute("ALTER STREAM old ALTER COLUMN t TYPE timestamp(6)")
        assert types_of(server, "new") == ["INTEGER BITS 32", "TIMESTAMP(6)", "TIMESTAMP(6) LOCAL", "TIMESTAMP(6)",
                                           "TIMESTAMP(6)", "INTEGER BITS 32", "TIMESTAMP(6) LOCAL"]
        assert types_of(server, "old") == ["INTEGER", "TIMESTAMP", "TIMESTAMP(6)", "TIMESTAMP", "TIMESTAMP"]


def test_declared_times_keep_their_microseconds() -> None:
    times = ["2026-03-01 10:00:00.000001", "2026-03-01 10:00:00.000002"]
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (at timestamp with time zone PRIMARY KEY, t timestamp, ms timestamptz(3))")
        session.cursor().executemany("INSERT INTO t (at, t) VALUES (%(t)s::timestamptz, %(t)s::timestamp) "
                                     "ON CONFLICT DO NOTHING", [{"t": time} for time in times])
        assert rows(session, "SELECT at::text, t::text FROM t ORDER BY at") == [(t + "+00", t) for t in times]
        zoned, local = f"'{times[0]}'::timestamptz + interval '1h'", f"'{times[0]}'::timestamp + interval '2h'"
        session.execute(f"INSERT INTO t (at, t) VALUES ({zoned}, {local}), ({local}, {zoned})")
        assert rows(session, "SELECT to_char(at, 'HH.US'), to_char(t, 'HH.US') FROM t ORDER BY at OFFSET 2") == [
            ("11.000001", "12.000001"), ("12.000001", "11.000001")]
        server.sql("CREATE TABLE old (id INTEGER PRIMARY KEY, at TIMESTAMP)")
        session.execute("CREATE TABLE IF NOT EXISTS old (id bigint PRIMARY KEY, at timestamptz)")
        for table, column in ("t", "ms"), ("t", "at"), ("old", "at"):
            before = types_of(server, table)
            session.execute(f"ALTER TABLE {table} ALTER COLUMN {column} TYPE timestamptz")
            assert types_of(server, table) == before


def test_a_flow_of_the_port_makes_times_and_multiplies_exactly() -> None:
    query = "SELECT make_timestamp(2026, 3, 1, 1, 0, n / 20.0)::text t, ceil(n * 1.1)::int up FROM s"
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute(f"CREATE STREAM s (n int); INSERT INTO s VALUES (50); CREATE STREAM d AS {query}")
        for asked in query, "TABLE d":
            becomes(lambda asked=asked: rows(session, asked), [("2026-03-01 01:00:02.5", 55)], asked)


def test_declared_types_of_a_derived_stream_hold_for_a_choice_of_numbers() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (n int, r float8); INSERT INTO s VALUES (1, 0.5)")
        session.execute("CREATE STREAM d AS SELECT iif(n = 1, n, n::real) a, coalesce(n, n::real) b, "
                        "iif(n = 2, n, r) c FROM s")
        becomes(lambda: rows(session, "TABLE d"), [(1.0, 1.0, 0.5)], "the derived row")
