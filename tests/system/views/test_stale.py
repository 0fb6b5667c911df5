"""Stopped or incomplete rows fail a statement unless it allows them. What single events cause only warns."""
import json
import threading

from support.applying import applies, definitions, matches_its_definitions
from support.databases import LogicalPostgres
from support.harness import Server, wait_for, wait_live
from support.health import PAIRS, stale_error, too_many_pairs, unhealthy
from support.mirrors import Case, agrees, begin
from support.postgres import FLAG, PostgresServer, connect, driver, port_in, state
from support.sharded import Sharded
from support.statements import answer_of
from support.targets import becomes, settings

READ = "SELECT n FROM known"


def stop_a_view(server, shard=""):
    """`known` stays at 1 where the truth is above 1,000."""
    server.sql(f"CREATE TABLE cards (id INTEGER PRIMARY KEY, k INTEGER) {shard}")
    server.sql(f"CREATE TABLE copy (id INTEGER PRIMARY KEY, k INTEGER) {shard}")
    server.sql("CREATE MATERIALIZED VIEW known AS " + PAIRS.format("cards"))
    wait_live(server, "known")
    server.sql("INSERT INTO cards VALUES (0, 0)")
    server.sql(too_many_pairs("cards"))
    wait_for(lambda: unhealthy(server) == {"known": "stopped"}, "the view stops")


def test_stale_rows_fail_over_http_and_in_the_cli_until_they_are_allowed():
    with Server() as server:
        stop_a_view(server)
        server.sql("CREATE VIEW plain AS " + READ)
        for query in READ, READ + " LIMIT 1", "SELECT * FROM plain", "SELECT (SELECT n FROM known)":
            assert "ALLOW STALE" in stale_error(server, query)
            for ending in " ALLOW STALE", " allow\nstale; -- why":
                rows, warnings = answer_of(server, query + ending)
                assert rows == [[1]] and "has stopped" in warnings[0], query
            assert server.sql(query, allow_stale=True) == [[1]]
        for form in "csv", "ndjson", "parquet":
            assert server.request("POST", f"/v1/sql?format={form}", READ)[0] == 409
        assert "ALLOW STALE" not in stale_error(server, READ + " ALLOW STALE", require_current=True)
        assert [server.cli("sql", *flag, READ).returncode for flag in ([], ["--allow-stale"])] == [6, 0]
        assert server.sql("EXPLAIN QUERY PLAN " + READ) and server.sql("DESCRIBE known")

        for change in "INSERT INTO copy SELECT n, 0 FROM known", "UPDATE copy SET k = (SELECT n FROM known)":
            before = server.sql("SELECT * FROM copy")
            stale_error(server, change)
            assert server.sql("SELECT * FROM copy") == before
            server.sql(change + " ALLOW STALE")
        assert server.sql("SELECT * FROM copy") == [[1, 1]]
        for kind in "VIEW v", "MATERIALIZED VIEW v":
            assert "cannot have ALLOW STALE" in server.sql_answer(f"CREATE {kind} AS {READ} ALLOW STALE")[2].decode()

        # An erasure needs no option, and the parameter does not stand in for a DELETE's own clause.
        stale_error(server, "DELETE FROM copy WHERE id IN (SELECT n FROM known)", allow_stale=True)
        server.sql("DELETE FROM cards WHERE id > 0 CASCADE")
        assert server.sql("SELECT count(*) FROM cards") == [[1]]


def test_stale_rows_fail_on_the_postgres_port_until_they_are_allowed():
    with PostgresServer() as server, connect(server.postgres) as session:
        stop_a_view(server)
        insert = "INSERT INTO copy SELECT n + {}, 0 FROM known"
        assert state(session, READ) == state(session, insert.format(0)) == "55000"
        assert session.execute(READ + " WHERE n = %s ALLOW STALE", [1]).fetchall() == [(1,)]
        assert session.execute(insert.format(0) + " ALLOW STALE").rowcount == 1
        assert session.execute(insert.format(1) + " RETURNING id ALLOW STALE").fetchall() == [(2,)]
        assert session.execute("UPDATE copy SET k = n FROM known WHERE id = n ALLOW STALE").rowcount == 1
        with session.cursor().copy(f"COPY ({READ} ALLOW STALE) TO STDOUT") as copy:
            assert list(copy.rows()) == [("1",)]
        assert state(session, f"CREATE VIEW v AS {READ} ALLOW STALE") is not None
        session.execute("SET weir.allow_stale = on")
        assert session.execute(READ).fetchall() == [(1,)] and state(session, insert.format(2)) is None


def test_stale_rows_of_another_shard_fail_a_change_until_the_session_allows_them():
    with Sharded(extra=FLAG) as cluster:
        cluster.start()
        (here,), (there,) = cluster.shards
        stop_a_view(there, "SHARD 1")
        there.sql("CREATE STREAM notes (body TEXT) SHARD 1")
        there.sql("CREATE MATERIALIZED VIEW long AS SELECT string_agg(body, '') AS text FROM notes")
        wait_live(there, "long")
        for _ in range(5):
            there.post("notes", json.dumps({"body": "x" * 900_000}))
        wait_for(lambda: unhealthy(there).get("long") == "incomplete", "the text is too long")
        with connect(port_in(here.output())) as session:
            insert = "INSERT INTO copy SELECT n, 0 FROM known"
            assert state(session, READ) == state(session, insert) == "55000"
            assert state(session, "SELECT text FROM long") is None
            session.execute("SET weir.allow_stale = on")
            assert session.execute(insert).rowcount == 1


def test_stale_rows_of_a_saved_query_and_of_an_alert():
    with Server() as server:
        stop_a_view(server)
        saved = "CREATE QUERY q (:least INTEGER) AS SELECT n, k FROM known LEFT JOIN copy ON id = n WHERE n >= :least"
        server.sql(saved)
        address = "/v1/queries/q/rows?least=1"
        assert [server.request("GET", address + more)[0] for more in ("", "&allow_stale=true")] == [409, 200]
        assert server.cli("query", "run", "q", "least=1", "--allow-stale").returncode == 0
        assert applies(server, definitions(server).replace(">= :least", ">= :least ALLOW STALE"))
        server.sql("ALTER TABLE copy RENAME COLUMN k TO kind")
        assert "ALLOW STALE" in matches_its_definitions(server)
        status, headers, _ = server.request("GET", address)
        assert (status, headers["weir-health"]) == (200, "stopped")
        assert server.request("GET", address + "&require_current=true")[0] == 409

        for name, ending in ("strict", ""), ("lenient", "ALLOW STALE"):
            server.sql(f"CREATE ALERT {name} AS SELECT n FROM known WHERE n > 5 {ending} EVERY 1s")
        becomes(lambda: server.sql("SELECT name, state FROM sys.alerts WHERE name IN ('strict', 'lenient') ORDER BY 1"),
                [["lenient", "ok"], ["strict", "firing"]], "the alerts")


def test_stale_a_value_that_a_mirror_cannot_hold_warns_the_readers_of_its_column():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "s")
        begin(t, "CREATE TABLE a (id int PRIMARY KEY, f float8); INSERT INTO a VALUES (1, 2), (2, 'NaN')")
        agrees(t, "a", "id")
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(f) AS f FROM s_a")
        server.sql("CREATE MATERIALIZED VIEW hourly AS SELECT sum(f) AS f FROM s_a REFRESH EVERY 1h")
        wait_live(server, "total")
        becomes(lambda: len(unhealthy(server)), 3, "the health")
        for query in "SELECT sum(f) FROM s_a", "SELECT f FROM total", "SELECT f FROM hourly":
            rows, warnings = answer_of(server, query)
            assert rows == [[2]] and "its column f cannot hold" in warnings[0], query
            stale_error(server, query, require_current=True)
        assert answer_of(server, "SELECT count(*) FROM s_a") == ([[2]], [])
        server.sql("CREATE STREAM visits (id INTEGER)")
        stale_error(server, "DELETE FROM visits WHERE id NOT IN (SELECT id FROM s_a WHERE f > 0)")
        server.sql("DELETE FROM visits WHERE id NOT IN (SELECT id FROM s_a WHERE f > 0) ALLOW STALE")
        server.sql("DELETE FROM visits WHERE id NOT IN (SELECT id FROM s_a)")
        server.sql("PAUSE SOURCE s")
        assert "is paused" in str(answer_of(server, "SELECT f FROM total")[1])
        server.sql("RESUME SOURCE s")

        server.sql("ALTER SOURCE s ACCEPT ERRORS")
        server.sql("REFRESH MATERIALIZED VIEW hourly")
        becomes(lambda: unhealthy(server), {}, "the health")
        t.there("INSERT INTO s.a VALUES (3, 'NaN')")
        becomes(lambda: unhealthy(server).get("total"), "incomplete", "the health")


def test_stale_a_verification_of_a_source_fails_if_rows_were_unchecked():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "s")
        begin(t, "CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 0)")
        agrees(t, "a")
        assert server.cli("source", "verify", "s").returncode == 0
        has_ended = threading.Event()

        def change_the_row():
            with driver().connect(postgres.address, autocommit=True) as session:
                while not has_ended.is_set():
                    session.execute("UPDATE s.a SET n = n + 1")

        def has_unchecked_rows():
            done = server.cli("source", "verify", "s", "-o", "json")
            unchecked = json.loads(done.stdout)["unchecked"]
            assert done.returncode == (7 if unchecked else 0), done
            return unchecked > 0

        writer = threading.Thread(target=change_the_row)
        writer.start()
        try:
            wait_for(has_unchecked_rows, "the row changes during a verification")
        finally:
            has_ended.set()
            writer.join()
        assert server.sql("SELECT state FROM sys.source_verifications") == [["unchecked"]]


# limit: Derived streams and tables: rows that `json_each` makes of one row
def test_stale_one_row_with_too_many_elements_stops_no_view():
    def send(*rows):
        assert server.post("s", "\n".join(json.dumps({"id": n, "items": items}) for n, items in rows))[0] == 200

    def has(view, count, is_warned):
        def read():
            rows, warnings = answer_of(server, f"SELECT n FROM {view}")
            return rows, "json_each of one row" in str(warnings)
        becomes(read, ([[count]], is_warned), view)

    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, items JSON)")
        server.sql("CREATE TABLE t AS SELECT id, items FROM s PRIMARY KEY (id)")
        for source in "s", "t":
            server.sql(f"CREATE MATERIALIZED VIEW of_{source} AS "
                       f"SELECT count(*) AS n FROM {source}, json_each({source}.items) e")
            wait_live(server, f"of_{source}")
        send((1, [1, 2]), (2, [1]))
        has("of_t", 3, False)
        send((2, [0] * 100_001), (3, [1, 2]))
        has("of_s", 5, True)
        has("of_t", 4, True)
        server.kill()
        server.start()
        has("of_t", 4, True)
        send((2, [1, 2, 3]))
        has("of_s", 8, True)
        has("of_t", 7, False)
        server.sql("DELETE FROM s WHERE json_array_length(items) > 3 KEEP RESULTS")
        server.sql("ALTER MATERIALIZED VIEW of_s REBUILD")
        has("of_s", 8, False)


def test_stale_rows_of_a_stopped_source_still_fail_after_its_pause():
    with LogicalPostgres() as postgres, Server(env=settings(None, db=postgres.url)) as server:
        postgres.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        server.sql("CREATE SOURCE shop FROM db('public.t')")
        becomes(lambda: server.sql("SELECT state FROM sys.sources"), [["running"]], "the copy")
        server.sql("PAUSE SOURCE shop")
        wait_for(lambda: postgres.rows("SELECT active FROM pg_replication_slots") == ["f"], "an idle slot")
        postgres.rows("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots; INSERT INTO t VALUES (2)")
        server.sql("RESUME SOURCE shop")
        wait_for(lambda: unhealthy(server) == {"t": "stopped"}, "the source stops")
        server.sql("PAUSE SOURCE shop")
        assert "is gone" in stale_error(server, "SELECT count(*) FROM t")
        server.sql("RESUME SOURCE shop FROM BEGINNING")
        becomes(lambda: answer_of(server, "SELECT count(*) FROM t ALLOW STALE"), ([[2]], []), "the second copy")
