"""PostgreSQL behind PgBouncer. Each test ends with a comparison of the pool's sessions, which `PgBouncer` makes."""
import contextlib
import json

import pytest

from support.databases import LogicalPostgres
from support.harness import Server
from support.mirrors import Case
from support.poolers import POOL_SIZE, PgBouncer, passing_replication
from support.postgres import driver
from support.sinks import has_written, sink_says, verify
from support.targets import REFUSED, STREAM, VIEW, PostgresTarget, becomes, events, settings, survives_faults

TABLE = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)"
REFUSAL = "a pooler in transaction mode"


@pytest.mark.parametrize("rotates", [False, True])
def test_a_connection_test_and_a_refused_source_leave_the_pool_as_it_was(rotates: bool) -> None:
    """rule: a shared session is left as it was: by a test, the page's form and CREATE SOURCE"""
    with LogicalPostgres() as postgres, PgBouncer(postgres, rotates=rotates) as pooler, \
            passing_replication(postgres, pooler) as newer, \
            Server(env={"WEIR_OUTBOUND_ALLOW": pooler.host, **settings(None, old=pooler.url, new=newer)}) as server:
        postgres.rows(TABLE)
        assert server.request("PUT", "/v1/connections/form", json.dumps({"url": pooler.url}))[0] == 200
        assert not pooler.changes()
        for connection in "old", "new":
            said = server.cli("connection", "test", connection).stdout.decode()
            assert "works: PostgreSQL" in said and "sources cannot use it" in said and REFUSAL in said, said
            Case(postgres, server, "t", connection).is_refused(REFUSAL, statement="CREATE SOURCE @ FROM pg('t')")
        assert not postgres.rows("SELECT slot_name FROM pg_replication_slots UNION SELECT pubname FROM pg_publication")


def test_a_stored_source_waits_while_its_connection_leads_to_a_pooler_in_transaction_mode() -> None:
    with LogicalPostgres() as postgres, PgBouncer(postgres) as shared, PgBouncer(postgres, "session") as private, \
            passing_replication(postgres, shared) as refused, passing_replication(postgres, private) as accepted, \
            Server(env=settings(None, pg=accepted, old=private.url)) as server:
        def restart(url: str) -> None:
            server.stop()
            server.env.update(settings(None, pg=url))
            server.start()
        t = Case(postgres, server, "t")
        t.there(TABLE)
        t.is_refused("use PostgreSQL's own host and port", statement="CREATE SOURCE @ FROM old('t')")
        t.here("CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER)")
        t.begin()
        t.agrees()
        restart(refused)
        t.is_in("retrying", REFUSAL)
        t.there("UPDATE t SET v = 2")
        restart(postgres.url)
        t.agrees()


def test_sinks_and_their_verification_leave_the_pool_as_it_was() -> None:
    """rule: a shared session is left as it was: by a sink"""
    with PostgresTarget() as postgres, PgBouncer(postgres.database, rotates=True) as pooler, \
            Server(env=settings(None, pg=pooler.url)) as server:
        for statement in [STREAM, VIEW, "CREATE SINK a FROM s INTO pg('events')",
                          "CREATE SINK b FROM v INTO pg('counts')", "CREATE SINK c FROM s INTO pg('last') KEY (g)"]:
            server.sql(statement)
        server.post("s", events(range(50)))
        becomes(postgres.numbers, [n for n in range(50) if n != REFUSED], "the events")
        becomes(postgres.counts, {1: 10}, "the view")
        has_written(server, "c", 50)
        assert (verify(server, "a")["missing"], verify(server, "b"), verify(server, "c")) == (1, {}, {})


@pytest.mark.costly
def test_sinks_survive_faults_behind_a_pooler() -> None:
    with PostgresTarget() as postgres, PgBouncer(postgres.database) as pooler:
        postgres.url = pooler.url
        survives_faults({"pg": postgres})


def test_a_sink_does_not_follow_the_search_path_that_another_client_has_left() -> None:
    def set_in_all_sessions(statement: str) -> None:
        with contextlib.ExitStack() as stack:
            for client in [stack.enter_context(driver().connect(pooler.url)) for _ in range(POOL_SIZE)]:
                client.execute(statement)

    with PostgresTarget() as postgres, PgBouncer(postgres.database) as pooler, \
            Server(env=settings(None, pg=pooler.url)) as server:
        postgres.rows("CREATE SCHEMA tenant AUTHORIZATION weir")
        for statement in [STREAM, "CREATE SINK a FROM s INTO pg('events')", "CREATE SINK b FROM s INTO pg('public.b')"]:
            server.sql(statement)
        server.post("s", events([0]))
        has_written(server, "a", 1)
        set_in_all_sessions("SET search_path = tenant")
        server.post("s", events([1]))
        sink_says(server, "error", '"events" would be in the schema "tenant" instead of "public"')
        has_written(server, "b", 2)
        set_in_all_sessions("RESET search_path")
        becomes(postgres.numbers, [0, 1], "the events")
        assert postgres.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'tenant'") == []
