"""Definitions from the PostgreSQL port, when a mirror's column gets another type and when a sink writes them."""
from support.databases import LogicalPostgres
from support.mirrors import Case, agrees, begin, table_is
from support.postgres import PostgresServer, connect, failure, rows
from support.targets import PostgresTarget, becomes, settings


def test_a_migration_waits_for_the_definitions_that_would_keep_the_old_type() -> None:
    with LogicalPostgres() as postgres, PostgresServer(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "s")
        begin(t, "CREATE TABLE a (id int PRIMARY KEY, cents int); INSERT INTO a VALUES (1, 150), (2, 250);"
                 "CREATE TABLE b (id int PRIMARY KEY, at timestamp); INSERT INTO b VALUES (1, '2026-12-31 23:30')")
        agrees(t, "a")
        agrees(t, "b", "id")
        session = connect(server.postgres)
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        views = {"euros": "SELECT sum(cents / 100) AS n FROM s_a", "days": "SELECT at::date AS day FROM s_b"}
        session.execute("CREATE MATERIALIZED VIEW cents AS SELECT sum(cents) AS n FROM s_a")
        for name, query in views.items():
            session.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        t.there("SET TIME ZONE 'UTC'; ALTER TABLE @.a ALTER cents TYPE numeric(10, 2);"
                "ALTER TABLE @.b ALTER at TYPE timestamptz")
        table_is(t, "a", "stopped", "euros came from the PostgreSQL port", "as an integer")
        table_is(t, "b", "stopped", "days came from the PostgreSQL port", "without a zone")
        for name in views:
            session.execute(f"DROP MATERIALIZED VIEW {name}")
        t.here("RESUME SOURCE @")
        types = "SELECT type FROM sys.columns WHERE \"table\" IN ('s_a', 's_b') AND position = 2 ORDER BY 1"
        becomes(lambda: t.here(types), [["DECIMAL(10, 2)"], ["TIMESTAMP(6)"]], "the new types")
        for name, query in views.items():
            session.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        answer = "SELECT e.n::integer, c.n::integer, day FROM euros e CROSS JOIN cents c CROSS JOIN days"
        becomes(lambda: t.here(answer), [[4, 400, "2027-01-01"]], "the views")


def test_a_new_type_is_refused_under_a_plain_view_that_divides() -> None:
    with PostgresServer() as server:
        session = connect(server.postgres)
        session.execute("CREATE STREAM s (cents int, other int)")
        session.execute("INSERT INTO s VALUES (150, 1)")
        session.execute("CREATE VIEW v AS SELECT cents / 100 AS euros FROM s")
        session.execute("ALTER STREAM s ALTER COLUMN other TYPE REAL")
        assert "v came from the PostgreSQL port" in failure(session, "ALTER STREAM s ALTER COLUMN cents TYPE REAL")
        assert rows(session, "SELECT euros FROM v") == [(1,)]


def test_a_sink_gives_the_local_times_of_a_view_no_zone() -> None:
    with PostgresTarget() as postgres, PostgresServer(env=settings(None, out=postgres.url)) as server:
        session = connect(server.postgres)
        session.execute("CREATE TABLE t (id int PRIMARY KEY, at timestamptz)")
        session.execute("INSERT INTO t VALUES (1, '2026-12-31 23:30Z')")
        session.execute("CREATE MATERIALIZED VIEW v AS SELECT date_trunc('month', at AT TIME ZONE 'Europe/Berlin') "
                        "AS month, count(*) AS n FROM t GROUP BY 1")
        session.execute("CREATE SINK k FROM v INTO out('v')")
        becomes(lambda: server.sql("SELECT written FROM sys.sinks"), [[1]], "the sink")
        assert postgres.rows("SET timezone = 'America/New_York'; SELECT month FROM v")[-1:] == ["2027-01-01 00:00:00"]
