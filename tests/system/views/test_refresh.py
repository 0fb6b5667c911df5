"""Views with REFRESH EVERY. tests/sql/refreshed_views.sql has their statements."""
import datetime
import json
import threading

import pytest

from support.applying import applies, definitions, refuses
from support.archived_streams import ahead
from support.archives import Vault, wait_for_state
from support.deletions import ANN, check_doctor, delete, files_with, wait_until_done
from support.harness import PATIENCE, Server, wait_for
from support.keys import Client, keys_variable
from support.postgres import PostgresServer, connect
from support.sharded import Sharded
from support.targets import PostgresTarget, Receiver, Redis, becomes, range_files, settings
from support.three_nodes import Cluster

TABLE = "CREATE TABLE t (g INTEGER PRIMARY KEY, events INTEGER)"
ENDLESS = "WITH RECURSIVE r(i) AS (SELECT g FROM t UNION ALL SELECT i + 1 FROM r) "


def create(server, name, query, clauses="100ms"):
    server.sql(f"CREATE MATERIALIZED VIEW {name} AS {query} REFRESH EVERY {clauses}")


def gives(server, query, rows):
    becomes(lambda: server.sql(query), rows, query)


def refusal(server, statement, **members):
    status, _, answer = server.sql_answer(statement, **members)
    assert status >= 400, (statement, answer)
    return json.loads(answer)["detail"]


def has_health(server, name, health):
    gives(server, f"SELECT health FROM sys.health WHERE name = '{name}'", [[health]])


def test_refresh_runs_only_after_a_change_or_for_the_clock():
    with Server() as server:
        server.sql(TABLE)
        create(server, "v", "SELECT g FROM t")
        create(server, "above", "SELECT sum(g) AS total FROM v")
        create(server, "ticking", "SELECT now() AS moment")
        server.sql("INSERT INTO t VALUES (1, 1), (2, 2)")
        gives(server, "SELECT * FROM above", [[3]])

        def runs_after_ticks():
            seen = set()
            wait_for(lambda: seen.add(server.sql("SELECT * FROM ticking")[0][0]) or len(seen) > 5, "five runs")
            return server.sql("SELECT refreshed_at FROM sys.views WHERE name IN ('v', 'above') ORDER BY name")
        assert runs_after_ticks() == runs_after_ticks()
        server.kill()
        server.start()
        assert server.sql("SELECT * FROM above") == [[3]]
        server.sql("DELETE FROM t WHERE g = 1 KEEP HISTORY")
        gives(server, "SELECT * FROM above", [[2]])
        check_doctor(server)


# limit: Views: time of a refresh
def test_refresh_that_fails_keeps_the_rows_and_says_so():
    with Server(env={"WEIR_ALERTS_EVERY": "200ms"}) as server:
        server.sql(TABLE)
        server.sql("INSERT INTO t VALUES (1, 1)")
        create(server, "v", "SELECT events FROM t", "1h PRIMARY KEY (events)")
        server.sql("INSERT INTO t VALUES (2, 1)")
        assert server.sql("SELECT * FROM v", require_current=True) == [[1]]
        assert "events" in refusal(server, "REFRESH MATERIALIZED VIEW v")
        assert "has failed" in refusal(server, "SELECT * FROM v", require_current=True)
        gives(server, "SELECT state FROM sys.alerts WHERE name = 'sys.view_stopped'", [["firing"]])
        create(server, "above", "SELECT * FROM v", "1h")
        assert server.sql("SELECT * FROM above") == [[1]]
        server.sql("UPDATE t SET events = g")
        server.sql("REFRESH MATERIALIZED VIEW v")
        has_health(server, "v", "current")
        has_health(server, "above", "behind")
        server.sql("REFRESH MATERIALIZED VIEW above")
        has_health(server, "above", "current")
        replace = f"CREATE OR REPLACE MATERIALIZED VIEW above AS {ENDLESS}"
        assert "TIMEOUT" in refusal(server, replace + "SELECT max(i) AS i FROM r REFRESH EVERY 1h TIMEOUT 1s")
        large = "SELECT i, hex(zeroblob(50000)) AS padding FROM r LIMIT 200 REFRESH EVERY 1h"
        assert "16 MiB" in refusal(server, replace + large)
        assert server.sql("SELECT sum(events) FROM above") == [[3]]
        assert b"breaks materialized view v" in server.sql_answer("ALTER TABLE t DROP COLUMN events")[2]


@pytest.mark.parametrize("query, change, cure", [
    ("SELECT g, events FROM t", "ALTER TABLE t ALTER COLUMN events TYPE REAL", "ALTER MATERIALIZED VIEW v REBUILD"),
    ("SELECT * FROM t", "ALTER TABLE t DROP COLUMN events", "ALTER MATERIALIZED VIEW v REBUILD"),
    ("SELECT g FROM t WHERE events > 0", "ALTER TABLE t DROP COLUMN events",
     "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT g FROM t REFRESH EVERY 1h"),
    ("SELECT g FROM plain", "DROP VIEW plain", "CREATE VIEW plain AS SELECT g FROM t")])
def test_refresh_whose_query_is_refused_stops_its_readers(query, change, cure):
    with Server() as server:
        server.sql(TABLE)
        server.sql("INSERT INTO t VALUES (1, 1)")
        server.sql("CREATE VIEW plain AS SELECT g FROM t")
        create(server, "v", query, "1h")
        server.sql("CREATE MATERIALIZED VIEW above AS SELECT sum(g) AS g FROM v")
        server.sql(change)
        server.sql("INSERT INTO t (g) VALUES (2)")
        refusal(server, "REFRESH MATERIALIZED VIEW v")
        for name in "v", "above":
            has_health(server, name, "stopped")
            assert "its query was refused" in refusal(server, f"SELECT g FROM {name}")
            gives(server, f"SELECT sum(g) FROM {name} ALLOW STALE", [[1]])
        server.sql(cure)
        server.sql("REFRESH MATERIALIZED VIEW v")
        has_health(server, "above", "current")
        gives(server, "SELECT g FROM above", [[3]])


def test_refresh_that_is_slow_is_behind_and_ends_with_its_view():
    with Server() as server:
        server.sql(TABLE)
        create(server, "slow", ENDLESS + "SELECT max(i) AS i FROM r")
        create(server, "v", "SELECT count(*) AS n FROM t")
        server.sql("CREATE MATERIALIZED VIEW live AS SELECT count(*) AS n FROM t")
        server.sql("INSERT INTO t VALUES (1, 1)")
        has_health(server, "slow", "behind")
        server.sql("INSERT INTO t VALUES (2, 2)")
        assert server.sql("SELECT * FROM live") == [[2]]
        server.sql("DROP VIEW slow")
        gives(server, "SELECT * FROM v", [[2]])
        has_health(server, "v", "current")


def test_refresh_is_erased_by_cascade():
    with Server() as server:
        server.sql("CREATE STREAM orders (customer TEXT)")
        server.sql(f"INSERT INTO orders VALUES ('{ANN}'), ('bob'), ('eve')")
        create(server, "v", "SELECT 'to ' || customer AS label FROM orders GROUP BY 1", "1h")
        create(server, "above", "SELECT string_agg(label, ',' ORDER BY label) AS labels FROM v", "1h")
        server.sql("CREATE MATERIALIZED VIEW live AS SELECT label, count(*) AS n FROM v GROUP BY label")
        assert "not reached" in delete(server, "DELETE FROM orders WHERE customer = 'eve'")["v"]
        assert server.sql("SELECT count(*) FROM v") == [[3]] and files_with(server)
        delete(server, f"DELETE FROM orders WHERE customer = '{ANN}' CASCADE")
        wait_until_done(server)
        gives(server, "SELECT * FROM above, live", [["to bob", "to bob", 1]])
        has_health(server, "above", "current")
        assert files_with(server) == []
        check_doctor(server)


def test_refresh_of_dead_letters_is_erased_by_cascade():
    with Server() as server:
        server.sql("CREATE STREAM orders (n INTEGER NOT NULL)")
        for customer in (ANN, "bob"):
            assert server.post("orders", json.dumps({"customer": customer}))[0] == 400
        gives(server, "SELECT count(*) FROM orders_dead_letters", [[2]])
        server.sql("CREATE VIEW refused AS SELECT raw ->> 'customer' AS customer FROM orders_dead_letters")
        create(server, "v", "SELECT customer FROM refused", "1h")
        create(server, "above", "SELECT string_agg(customer, ',') AS customers FROM v", "1h")
        create(server, "of_events", "SELECT count(*) AS n FROM orders", "1h")
        statement = f"DELETE FROM orders_dead_letters WHERE raw LIKE '%{ANN}%'"
        assert "not reached" in delete(server, "EXPLAIN " + statement)["v"]
        assert "of_events" not in delete(server, statement + " CASCADE")
        wait_until_done(server)
        gives(server, "SELECT * FROM v, above", [["bob", "bob"]])
        assert files_with(server) == []


@pytest.mark.costly
def test_refresh_that_races_a_cascade_brings_nothing_back():
    # The query reads the clock and takes longer than its interval, so a run is always under way.
    query = ("WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 500000) "
             "SELECT customer, now() AS moment, (SELECT max(i) FROM r) AS n FROM orders")
    with Server() as server:
        server.sql("CREATE STREAM orders (customer TEXT)")
        server.sql(f"INSERT INTO orders VALUES ('{ANN}'), ('bob')")
        create(server, "v", query)
        first = server.sql("SELECT moment FROM v")
        wait_for(lambda: server.sql("SELECT moment FROM v") != first, "a scheduled run")
        delete(server, f"DELETE FROM orders WHERE customer = '{ANN}' CASCADE")
        wait_until_done(server)
        moments = set()

        def has_run_twice():
            for customer, moment in server.sql("SELECT customer, moment FROM v"):
                assert customer == "bob", customer
                moments.add(moment)
            return len(moments) > 1
        wait_for(has_run_twice, "two more runs")
        assert files_with(server) == []


def test_refresh_is_never_a_mix_while_leaders_die():
    # Each run gives all rows one new random number.
    query = ("WITH one AS MATERIALIZED (SELECT CAST(random() * 1000000 AS INTEGER) AS n) "
             "SELECT g, n * events AS events FROM t, one")
    with Receiver() as hook, Cluster(env=settings(hook.folder, hook=hook.url)) as cluster:
        cluster.start()
        first = cluster.roles()[1]
        first.sql(TABLE)
        first.sql("INSERT INTO t VALUES " + ", ".join(f"({g}, 1)" for g in range(50)))
        create(first, "v", query, "100ms PRIMARY KEY (g)")
        first.sql("CREATE SINK out FROM v INTO hook IN PARTS")

        def see_new_results(nodes):
            seen, sent = set(), len(hook.messages)

            def look():
                for node in nodes:
                    rows = node.sql("SELECT events, count(*) FROM v GROUP BY 1")
                    assert [count for _, count in rows] == [50], rows
                    seen.add(rows[0][0])
                return len(seen) > 4 and len(hook.messages) > sent + 3
            wait_for(look, "new results")
        for _ in range(2):
            see_new_results(cluster.nodes)
            leader = cluster.leader()
            leader.kill()
            see_new_results(cluster.others(leader))
            leader.start()
            cluster.wait_until_whole()
        for changes in filter(None, (json.loads(body) for _, body in list(hook.messages))):
            assert len(changes) == 50 and len({change["row"]["events"] for change in changes}) == 1, changes
        first.sql(f"CREATE OR REPLACE MATERIALIZED VIEW v AS {query} REFRESH EVERY 1h PRIMARY KEY (g)")
        cluster.roles()[1].sql("REFRESH MATERIALIZED VIEW v")
        becomes(hook.counts, dict(cluster.same_rows("SELECT * FROM v ORDER BY g")), "the sink has the last result")


class FailingReceiver(Receiver):
    """Notes its rows after each request that it accepts."""

    def __init__(self):
        self.fails, self.has_failed, self.states = False, threading.Event(), []
        super().__init__()

    def status_of(self, headers, body):
        if self.fails:
            self.has_failed.set()
            return 503
        status = super().status_of(headers, body)
        self.states.append(self.counts())
        return status


def test_refresh_reaches_a_sink_whole_after_an_outage():
    with FailingReceiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        server.sql(TABLE)
        server.sql("INSERT INTO t VALUES (1, 9), (2, 0), (3, 0)")
        create(server, "v", "SELECT * FROM t WHERE events > 0", "1h PRIMARY KEY (g)")
        server.sql("CREATE SINK out FROM v INTO hook IN PARTS")
        wait_for(lambda: any("weir-pass-complete" in headers for headers, _ in hook.messages), "the first rows")
        hook.fails = True
        for g in (2, 3):
            server.sql(f"UPDATE t SET events = iif(g = {g}, 9, 0)")
            server.sql("REFRESH MATERIALIZED VIEW v")
            assert hook.has_failed.wait(PATIENCE)
        hook.fails = False
        becomes(hook.counts, {3: 9}, "the last result")
        assert all(list(state.values()) == [9] for state in hook.states), hook.states


def test_refresh_reaches_a_target_without_transactions_only_in_parts():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        query = "SELECT g, sum(events) AS events FROM t GROUP BY g"
        server.sql(TABLE)
        server.sql("INSERT INTO t VALUES (1, 9)")
        server.sql(f"CREATE MATERIALIZED VIEW v AS {query}")
        server.sql("CREATE SINK earlier FROM v INTO hook")
        becomes(hook.counts, {1: 9}, "the first rows")
        server.sql(f"CREATE OR REPLACE MATERIALIZED VIEW v AS {query} REFRESH EVERY 100ms")
        gives(server, "SELECT error LIKE '%with IN PARTS%' FROM sys.sinks", [[1]])
        assert b"a mix of two results" in server.cli("sql", "CREATE SINK out FROM v INTO hook").stderr
        server.sql("CREATE SINK out FROM v INTO hook IN PARTS")
        server.sql("UPDATE t SET events = 3")
        becomes(hook.counts, {1: 3}, "the next result")
        assert "INTO hook IN PARTS" in definitions(server)


# Each batch updates weir_sinks. For each of those updates, this notes what the table has at the commit.
NOTE_COMMITS = """
    CREATE TABLE commits (state text);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO commits SELECT concat_ws(' ', min(events), max(events), count(*)) FROM counts;
        RETURN NULL;
    END $$;
    CREATE CONSTRAINT TRIGGER note AFTER UPDATE ON weir_sinks INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()"""
REDIS_STATE = """
    local all = {}
    for i, key in ipairs(redis.call('KEYS', 'counts:*')) do all[i] = redis.call('HGET', key, 'events') end
    table.sort(all)
    return (all[1] or '') .. ' ' .. (all[#all] or '') .. ' ' .. #all"""


@pytest.mark.costly
def test_refresh_of_several_batches_is_one_transaction():
    # Each result removes 500 rows, adds 500, and changes the others. The small budget makes batches small.
    query = ("WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 2500) "
             "SELECT i + 500 * events AS g, events, hex(zeroblob(900)) AS padding FROM r, t")
    with PostgresTarget() as pg, Redis() as redis, Server(env={
            **settings(pg.folder, pg=pg.url, redis=redis.url, lake=f"file://{redis.folder}"),
            "WEIR_LIMITS_MEMORY": "64MiB"}) as server:
        def refresh(n):
            server.sql(f"UPDATE t SET events = {n}")
            server.sql("REFRESH MATERIALIZED VIEW v")

        def arrives(n, rows=2500):
            def is_in_redis():
                state = redis.ask("EVAL", REDIS_STATE, "0").split()
                assert state in (["0"], [state[0], state[0], "2500"]), state
                return state[0] == str(n)
            wait_for(is_in_redis, "the result in Redis")
            becomes(lambda: list(pg.counts().values()), [n] * rows, "the result in PostgreSQL")
        server.sql(TABLE)
        server.sql("INSERT INTO t VALUES (1, 1)")
        create(server, "v", query, "1h PRIMARY KEY (g)")
        for name in ("pg", "redis"):
            server.sql(f"CREATE SINK to_{name} FROM v INTO {name}('counts')")
        arrives(1)
        pg.rows(NOTE_COMMITS)
        refresh(2)
        arrives(2)
        assert pg.rows("SELECT count(*) > 1 FROM commits WHERE state = '2 2 2500'") == ["t"]

        for name in ("pg", "redis"):
            server.sql(f"PAUSE SINK to_{name}")
        refresh(3)
        server.kill()
        server.start()
        pg.rows("ALTER TABLE counts ADD CHECK (g <> 4000 OR events <> 3)")  # a dead letter does not split the rewrite
        for name in ("pg", "redis"):
            server.sql(f"RESUME SINK to_{name}")
        arrives(3, rows=2499)

        server.sql("CREATE SINK to_lake FROM v INTO lake('v') FORMAT ICEBERG EVERY 10ms")
        refresh(4)
        refresh(5)
        arrives(5)
        states = set(pg.rows("SELECT state FROM commits"))
        assert states - {"1 1 2500", "4 4 2500"} == {"2 2 2500", "3 3 2499", "5 5 2500"}, states
        becomes(lambda: sum(range_files(redis.folder + "/v").values()), 2500, "the result in Iceberg")
        server.sql("DELETE FROM t WHERE g = 1 KEEP HISTORY")
        server.sql("REFRESH MATERIALIZED VIEW v")
        becomes(lambda: (pg.counts(), range_files(redis.folder + "/v")), ({}, {}), "an empty result")


def test_refresh_in_a_pipeline():
    script = f"""{TABLE}; CREATE VIEW plain AS SELECT g FROM t;
        CREATE MATERIALIZED VIEW v AS SELECT g FROM plain REFRESH EVERY 1h;
        CREATE MATERIALIZED VIEW live AS SELECT count(*) AS n FROM v;"""
    with Server() as server, Server() as copy:
        refuses(server, script.replace(" REFRESH EVERY 1h", " LIMIT 1 OFFSET 1"), "v", "REFRESH EVERY 1m")
        assert len(applies(server, script)) == 4
        assert applies(server, script) == applies(server, definitions(server)) == []
        server.sql("INSERT INTO t VALUES (1, 1)")
        assert applies(server, script.replace("1h", "2h")) == ["rebuild v"]
        assert server.sql("SELECT * FROM live") == [[1]]
        ran = copy.cli("sql", "-", input=definitions(server).encode())
        assert ran.returncode == 0 and definitions(copy) == definitions(server), ran


def test_refresh_keeps_the_meaning_and_zone_of_postgres():
    query = "SELECT ts::date AS day, sum(qty) / count(*) > 1.5 AS is_high, max(ts), sum(qty) FROM s GROUP BY 1"
    insert = "INSERT INTO s VALUES " + ", ".join(f"({qty}, '2026-01-01T23:30:00Z')" for qty in (1, 2, 2))
    with PostgresServer() as server, connect(server.postgres) as session, Server() as copy:
        server.sql("CREATE STREAM s (qty INTEGER, ts TIMESTAMP)")
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        session.execute(f"CREATE MATERIALIZED VIEW v AS {query} REFRESH EVERY 1h")
        session.execute(insert)
        session.execute("REFRESH MATERIALIZED VIEW v")
        rows = session.execute("SELECT * FROM v").fetchall()
        assert rows == session.execute(query).fetchall() and rows[0][0] == datetime.date(2026, 1, 2), rows
        assert rows[0][1] is True, rows
        applies(copy, definitions(server))
        copy.sql(insert)
        copy.sql("REFRESH MATERIALIZED VIEW v")
        assert copy.sql("SELECT * FROM v") == server.sql("SELECT * FROM v")


def test_refresh_keeps_local_times_and_the_zone_of_buckets():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (qty INTEGER, ts TIMESTAMP)")
        server.sql("INSERT INTO s VALUES (1, '2026-01-01T23:30:00Z')")
        session.execute("SET TIME ZONE 'America/New_York'")
        session.execute("CREATE MATERIALIZED VIEW v AS SELECT qty, date_trunc('day', max(ts) AT TIME ZONE 'Asia/Tokyo')"
                        " AS day FROM s GROUP BY qty REFRESH EVERY 1h")
        assert session.execute("SELECT day::timestamp FROM v").fetchall() == [(datetime.datetime(2026, 1, 2),)]
        assert ["one row for each (qty)"] in server.sql("EXPLAIN VIEW v")
        create(server, "days", "SELECT date_trunc('day', ts) AS day FROM s GROUP BY 1", "1h ZONE 'Asia/Tokyo'")
        column = json.loads(server.sql_answer("SELECT day FROM days")[2])["columns"][0]
        assert (column.get("bucket"), column.get("time_zone")) == ("1d", "Asia/Tokyo"), column


def test_refresh_respects_scopes():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for stream in ("shop_orders", "pay"):
            ops.sql(f"CREATE STREAM {stream} (id TEXT)")
        ops.sql("INSERT INTO pay VALUES ('hidden')")
        both = "SELECT id FROM shop_orders UNION SELECT id FROM pay"
        assert shop.attempt(f"CREATE MATERIALIZED VIEW shop_both AS {both} REFRESH EVERY 1h")[0] >= 400
        create(ops, "shop_both", both, "1h")
        for statement in ("SELECT * FROM shop_both", "REFRESH MATERIALIZED VIEW shop_both"):
            assert shop.attempt(statement)[0] >= 400, statement
        ops.sql("CREATE VIEW shop_plain AS SELECT id FROM shop_orders")
        create(shop, "shop_own", "SELECT * FROM shop_plain", "1h")
        ops.sql(f"CREATE OR REPLACE VIEW shop_plain AS {both}")
        assert "reads other tables" in shop.attempt("REFRESH MATERIALIZED VIEW shop_own")[1]
        assert shop.sql("SELECT * FROM shop_own ALLOW STALE") == []


def test_refresh_goes_on_after_an_undo():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        server.sql(TABLE)
        server.sql("INSERT INTO t VALUES (1, 1)")
        create(server, "v", "SELECT sum(events) AS n FROM t")
        server.sql("DROP TABLE t CASCADE")
        vault.undo(server, "t")
        gives(server, "SELECT * FROM v", [[1]])
        server.sql("INSERT INTO t VALUES (2, 2)")
        gives(server, "SELECT * FROM v", [[3]])


def test_refresh_on_hold_runs_only_when_a_statement_asks():
    with Vault() as vault:
        with Server(env=vault.env) as server:
            wait_for_state(server, "running")
            create(server, "ticking", "SELECT now() AS moment")
        with Server(data=vault.restore()[0], env=vault.env | ahead(vault, 3)) as copy:
            create(copy, "other", "SELECT 1 AS n")  # a view that is due would run before this one
            restored = copy.sql("SELECT * FROM ticking")
            assert copy.sql("SELECT moment < now() - INTERVAL '1 day' FROM ticking") == [[1]]
            copy.sql("REFRESH MATERIALIZED VIEW ticking")
            asked = copy.sql("SELECT * FROM ticking")
            assert asked != restored
            assert copy.cli("archive", "resume", "--yes").returncode == 0
            wait_for(lambda: copy.sql("SELECT * FROM ticking") != asked, "a run after the hold")


def test_refresh_follows_the_undo_of_a_delete():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        for name, definition in (("t", TABLE), ("s", "CREATE STREAM s (g INTEGER, events INTEGER)")):
            server.sql(definition)
            server.sql(f"INSERT INTO {name} VALUES (1, 1), (2, 2)")
            create(server, f"of_{name}", f"SELECT sum(events) AS n FROM {name}")
            delete(server, f"DELETE FROM {name} WHERE g = 2 CASCADE")
            gives(server, f"SELECT * FROM of_{name}", [[1]])
            assert vault.undo(server, name)[1][name][0] == 1
            gives(server, f"SELECT * FROM of_{name}", [[3]])
            has_health(server, f"of_{name}", "current")


def test_refresh_runs_in_the_shard_of_its_inputs():
    with Sharded((1, 1)) as cluster:
        cluster.start()
        home = cluster.nodes[0]
        home.sql(TABLE + " SHARD 1")
        home.sql("CREATE TABLE near (g INTEGER PRIMARY KEY) SHARD 0")
        home.sql("CREATE VIEW plain AS SELECT g FROM t")
        create(home, "v", "SELECT * FROM plain", "1h")
        home.sql("INSERT INTO t VALUES (1, 1)")
        home.sql("REFRESH MATERIALIZED VIEW v")
        assert home.sql("SELECT * FROM v") == [[1]]
        both = "CREATE MATERIALIZED VIEW w AS SELECT g FROM near EXCEPT SELECT g FROM t"
        assert "must share a shard" in refusal(home, both + " REFRESH EVERY 1h")
        assert "REFRESH EVERY" not in refusal(home, both)
