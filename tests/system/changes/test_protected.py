"""PROTECTED on each port, in plans, in a cluster and for mirrors. tests/sql/protected.sql has the statements."""
import subprocess

import pytest

from support.applying import applies, apply, definitions
from support.databases import LogicalPostgres
from support.harness import Server
from support.kafka import batch, delete_records, produce
from support.kafka_configs import alter_config
from support.kafka_port import KafkaServer, Wire
from support.keys import Client, keys_variable
from support.mirrors import Case, side_by_side
from support.neighbours import program
from support.postgres import PostgresServer
from support.sharded import Sharded
from support.targets import becomes, settings
from support.three_nodes import Cluster

POLICY_VIOLATION = 44


def test_protected_topics_refuse_kafkas_removals_also_after_a_crash():
    with KafkaServer() as server:
        assert Wire(server.kafka).create("t") == 0
        assert produce(server.kafka, "t", batch([(b"k", b"1"), (b"k", b"2")])) == (0, 0)
        server.sql("ALTER STREAM t SET PROTECTED")
        server.kill()
        server.start()
        wire = Wire(server.kafka)
        assert wire.delete("t") == delete_records(server.kafka, "t", -1)[1] == POLICY_VIOLATION
        for config in (("retention.ms", "1"), ("retention.bytes", "1"), ("cleanup.policy", "compact")):
            assert alter_config(wire, "t", *config) == POLICY_VIOLATION, config
        assert alter_config(wire, "t", "retention.ms", "-1") == 0
        assert server.sql("SELECT count(*) FROM t") == [[2]]
        server.sql("ALTER STREAM t SET PROTECTED OFF")
        assert delete_records(server.kafka, "t", 1) == (1, 0) and wire.delete("t") == 0


def test_protected_refreshed_view_guards_its_topic_and_refusals_are_counted():
    with KafkaServer() as server:
        wire = Wire(server.kafka)
        assert wire.create("t") == wire.create("own") == 0
        server.sql("ALTER STREAM own SET PROTECTED")
        server.sql("CREATE MATERIALIZED VIEW r PROTECTED AS SELECT count(*) AS n FROM t REFRESH EVERY 1h")
        assert delete_records(server.kafka, "t", -1)[1] == wire.delete("own") == POLICY_VIOLATION
        assert alter_config(wire, "t", "retention.ms", "1") == POLICY_VIOLATION
        assert server.sql_answer("DROP STREAM t CASCADE")[0] == 409
        assert b"\nweir_protected_refused_total 4\n" in server.request("GET", "/metrics")[2]


def test_protected_tables_on_the_postgres_port():
    def error_of(*statements):
        command = [program("psql", "postgresql-client"), "-X", "-h", "127.0.0.1", "-p", str(server.postgres), "weir",
                   *(f"--command={statement}" for statement in statements)]
        return subprocess.run(command, capture_output=True, text=True).stderr.partition("ERROR")[2]

    with PostgresServer() as server:
        assert not error_of("CREATE TABLE t (id int PRIMARY KEY, v text) PROTECTED", "CREATE TABLE log (id int)",
                            "ALTER TABLE public.log SET PROTECTED", "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')",
                            "CREATE MATERIALIZED VIEW v PROTECTED AS SELECT count(*) AS n FROM t",
                            "CREATE MATERIALIZED VIEW r PROTECTED AS SELECT id FROM t REFRESH EVERY 1h")
        for statement in ("TRUNCATE t", "TRUNCATE log", "DELETE FROM t", "DELETE FROM t WHERE 1 = 1 RETURNING id",
                          "DROP TABLE t CASCADE", "DROP TABLE log", "ALTER TABLE t DROP COLUMN v",
                          "DROP MATERIALIZED VIEW v", "DROP MATERIALIZED VIEW r"):
            assert "is protected" in error_of(statement), statement
        for statement in ("TRUNCATE t", "DELETE FROM t"):
            assert "is protected" in error_of("BEGIN", statement, "COMMIT"), statement
        assert not error_of("DELETE FROM t WHERE id = 1", "BEGIN", "DELETE FROM t WHERE t.v = 'b'", "COMMIT")
        assert server.sql("SELECT id FROM t") == [[3]]


def test_protected_is_removed_only_by_an_admin_in_its_own_statement():
    keys = keys_variable()
    keys["WEIR_AUTH_KEYS"] = keys["WEIR_AUTH_KEYS"].replace("analyst:reader", "analyst:writer")
    with Server(env=keys) as server:
        ops, writer, shop = (Client(server, key) for key in ("ops", "analyst", "shop_admin"))
        ops.sql("CREATE TABLE secret (id INTEGER PRIMARY KEY) PROTECTED")
        assert [key.attempt("ALTER TABLE secret SET PROTECTED OFF")[0] for key in (writer, shop)] == [403, 404]
        assert writer.attempt("DELETE FROM secret WHERE true KEEP HISTORY")[0] == 409
        for clauses in ("SET PROTECTED OFF, RETAIN 1s", "SET RETAIN 1s, SET PROTECTED OFF"):
            assert "statement of its own" in ops.attempt("ALTER TABLE secret " + clauses)[1]
        assert [key.sql("SELECT name FROM sys.protected") for key in (writer, shop)] == [[["secret"]], []]


def test_protected_view_stops_a_limited_key_that_does_not_see_it():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        shop.sql("CREATE STREAM shop_s (a INTEGER, b INTEGER)")
        shop.sql("CREATE VIEW shop_p AS SELECT a FROM shop_s")
        ops.sql("CREATE STREAM secret (c INTEGER)")
        ops.sql("CREATE MATERIALIZED VIEW secret_r PROTECTED AS SELECT a, c FROM shop_p, secret REFRESH EVERY 1h")
        for statement in ("DROP VIEW shop_p", "CREATE OR REPLACE VIEW shop_p AS SELECT b AS a FROM shop_s",
                          "ALTER VIEW shop_p RENAME TO shop_q", "ALTER STREAM shop_s SET RETAIN 1s",
                          "DELETE FROM shop_s WHERE true", "DELETE FROM shop_s_dead_letters WHERE true",
                          "ALTER STREAM shop_s DROP COLUMN a", "DROP STREAM shop_s CASCADE"):
            status, answer = shop.attempt(statement)
            assert status in (403, 409) and "secret" not in answer, (statement, answer)
            assert "secret_r is protected" in ops.attempt(statement)[1], statement
        shop.sql("CREATE STREAM shop_own (a INTEGER) PROTECTED")
        assert "shop_own is protected" in shop.attempt("DROP STREAM shop_own")[1]
        assert shop.sql("SELECT * FROM sys.protected") == [["shop_own", "stream", None]]
        shop.sql("ALTER STREAM shop_own SET PROTECTED OFF")
        shop.sql("DROP STREAM shop_own")


def test_protected_view_stops_a_plan_that_replaces_its_plain_view():
    script = ("CREATE STREAM s (a INTEGER); CREATE VIEW p AS SELECT a FROM s WHERE a > 0;"
              "CREATE MATERIALIZED VIEW r PROTECTED AS SELECT a FROM p REFRESH EVERY 1h;")
    with Server() as server:
        applies(server, script)
        code, steps, _ = apply(server, script.replace("a > 0", "false"))
        assert code != 0 and "r is protected" in str(steps), steps
        assert applies(server, script) == []


def test_protected_is_added_by_a_plan_and_never_removed():
    script = ("CREATE STREAM s (a INTEGER, b TEXT) @; CREATE STREAM d @ AS SELECT a FROM s;"
              "CREATE MATERIALIZED VIEW v @ AS SELECT sum(a) AS a FROM s;"
              "CREATE MATERIALIZED VIEW w @ AS SELECT a FROM v;")
    plain = script.replace("@", "")
    with Server() as server:
        applies(server, plain)
        steps = applies(server, script.replace("@", "PROTECTED"))
        assert [step.endswith(" SET PROTECTED") for step in steps] == [True] * 4, steps
        assert applies(server, plain) == applies(server, definitions(server)) == []
        for less, name in ((plain.replace(", b TEXT", ""), "s"), (plain.rpartition("CREATE")[0], "w")):
            code, steps, _ = apply(server, less, "--allow-drop", name)
            assert code != 0 and f"{name} is protected" in str(steps), steps
        assert server.stop() == 0
        server.start()
        assert definitions(server).count("PROTECTED") == len(server.sql("SELECT * FROM sys.protected")) == 4


def test_protected_holds_on_every_node_at_once():
    with Cluster() as cluster:
        cluster.start()
        first, second = cluster.others(cluster.leader())
        first.sql("CREATE STREAM s (a INTEGER)")
        first.sql("CREATE MATERIALIZED VIEW v AS SELECT sum(a) AS a FROM s")
        first.sql("ALTER MATERIALIZED VIEW v SET PROTECTED")
        for statement in ("DELETE FROM v WHERE true", "DROP STREAM s CASCADE"):
            assert b"v is protected" in second.sql_answer(statement)[2], statement


def test_protected_guards_its_sources_in_another_shard():
    with Sharded() as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        node.sql("CREATE STREAM s (a INTEGER) SHARD 1")
        node.sql("INSERT INTO s VALUES (1)")
        node.sql("CREATE MATERIALIZED VIEW m AS SELECT sum(a) AS a FROM s")
        node.sql("CREATE MATERIALIZED VIEW v PROTECTED AS SELECT a FROM m")
        for statement in ("DROP MATERIALIZED VIEW v", "DROP STREAM s CASCADE", "DELETE FROM s WHERE true",
                          "CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT sum(a) AS a FROM s WHERE a > 1",
                          "ALTER MATERIALIZED VIEW m REBUILD FROM RETAINED"):
            assert b"v is protected" in node.sql_answer(statement)[2], statement
        node.sql("ALTER MATERIALIZED VIEW m REBUILD")
        assert node.sql("SELECT a FROM v") == [[1]] and node.sql("SELECT name FROM sys.protected") == [["v"]]
        for statement in ("CREATE VIEW p AS SELECT a FROM s", "CREATE VIEW q AS SELECT a FROM p",
                          "CREATE MATERIALIZED VIEW r PROTECTED AS SELECT q.a FROM m, q REFRESH EVERY 1h",
                          "CREATE VIEW unread AS SELECT a FROM p", "DROP VIEW unread", "ALTER VIEW p RENAME TO p2"):
            node.sql(statement)
        for statement in ("CREATE OR REPLACE VIEW p2 AS SELECT 0 AS a", "DROP VIEW p2", "ALTER VIEW q RENAME TO q2"):
            assert b"ALTER MATERIALIZED VIEW r SET PROTECTED OFF" in node.sql_answer(statement)[2], statement


def protected_mirror(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, n int, note text);"
            "INSERT INTO @ VALUES (1, 1, 'a'), (2, 2, 'b'), (3, 3, 'c')")
    t.begin()
    t.here("ALTER TABLE @ SET PROTECTED")
    t.there("DELETE FROM @ WHERE id = 3")
    t.agrees()


def stops(t, why):
    t.is_in("stopped", "is protected", why)
    assert t.here("SELECT id, note FROM @ ORDER BY id") == [[1, "a"], [2, "b"]]


def follows_without_guard(t):
    t.here("ALTER TABLE @ SET PROTECTED OFF")
    t.here("RESUME SOURCE @")
    t.is_in("running")
    t.agrees("SELECT id, note FROM @ ORDER BY id")


def truncated(t):
    protected_mirror(t)
    t.there("TRUNCATE @")
    stops(t, "TRUNCATE")
    t.here("RESUME SOURCE @")
    stops(t, "this copy")
    follows_without_guard(t)


def rekeyed(t):
    protected_mirror(t)
    t.there("ALTER TABLE @ DROP CONSTRAINT @_pkey, ADD PRIMARY KEY (n)")
    stops(t, "new key")
    follows_without_guard(t)


def under_a_protected_view(t, removal="TRUNCATE @", why="TRUNCATE"):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, n int, note text); INSERT INTO @ VALUES (1, 1, 'a'), (2, 2, 'b')")
    t.begin()
    t.here("CREATE MATERIALIZED VIEW @_v PROTECTED AS SELECT count(*) AS n FROM @")
    t.there(removal)
    stops(t, why)
    assert t.here("SELECT n FROM @_v") == [[2]]
    t.here("ALTER MATERIALIZED VIEW @_v SET PROTECTED OFF")
    follows_without_guard(t)


def rekeyed_under_a_view(t):
    under_a_protected_view(t, "ALTER TABLE @ DROP CONSTRAINT @_pkey, ADD PRIMARY KEY (n)", "new key")


def narrowed(t):
    protected_mirror(t)
    t.there("ALTER TABLE @ DROP COLUMN note, ALTER COLUMN n TYPE text; UPDATE @ SET n = 'x'")
    t.agrees("SELECT id, n FROM @ ORDER BY id")
    t.there("ALTER TABLE @ ADD COLUMN note text")
    stops(t, "the dropped note")
    follows_without_guard(t)


def replaced_under_a_view(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, note text, spare int); INSERT INTO @ VALUES (1, 'a'), (2, 'b')")
    t.begin()
    t.here("CREATE MATERIALIZED VIEW @_v PROTECTED AS SELECT id, note FROM @")
    t.there("ALTER TABLE @ DROP COLUMN spare, ADD COLUMN spare int DEFAULT 7")
    t.agrees()
    t.there("ALTER TABLE @ DROP COLUMN note, ADD COLUMN note text")
    stops(t, "the dropped note")
    assert t.here("SELECT count(note) FROM @_v") == [[2]]
    t.here("ALTER MATERIALIZED VIEW @_v SET PROTECTED OFF")
    follows_without_guard(t)


def narrowed_under_a_refresh(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, note text, n int); INSERT INTO @ VALUES (1, 'a'), (2, 'b')")
    t.begin()
    t.here("CREATE VIEW @_p AS SELECT note FROM @")
    t.here("CREATE MATERIALIZED VIEW @_v PROTECTED AS SELECT * FROM @_p REFRESH EVERY 1h")
    t.there("ALTER TABLE @ DROP COLUMN note; UPDATE @ SET n = 1")
    t.agrees("SELECT id, n FROM @ ORDER BY id")
    t.there("ALTER TABLE @ ADD COLUMN note text")
    stops(t, "the dropped note")


def overwritten(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY)")
    t.here("CREATE TABLE @ (id INTEGER PRIMARY KEY) PROTECTED")
    t.here("INSERT INTO @ VALUES (1)")
    t.is_refused("is protected")
    t.is_refused("is protected", statement="CREATE SOURCE @ FROM pg('public.@') OVERWRITE")
    t.here("CREATE MATERIALIZED VIEW @_v PROTECTED AS SELECT count(*) AS n FROM @")
    t.here("ALTER TABLE @ SET PROTECTED OFF")
    t.is_refused("_v is protected", statement="CREATE SOURCE @ FROM pg('public.@') OVERWRITE")


@pytest.mark.costly
def test_protected_mirrors_stop_before_they_lose_data():
    side_by_side(truncated, rekeyed, under_a_protected_view, rekeyed_under_a_view, narrowed, overwritten,
                 replaced_under_a_view, narrowed_under_a_refresh)


def test_protected_mirror_names_no_hidden_view_to_a_limited_key():
    with LogicalPostgres() as postgres:
        with Server(env=keys_variable() | settings(None, pg=postgres.url) | {"WEIR_ALERTS_EVERY": "100ms"}) as server:
            t, shop = Case(postgres, Client(server, "ops"), "shop_items"), Client(server, "shop_admin")
            t.there("CREATE TABLE @ (id int PRIMARY KEY); INSERT INTO @ VALUES (1)")
            t.begin()
            t.here("CREATE TABLE other (id INTEGER PRIMARY KEY)")
            t.here("CREATE MATERIALIZED VIEW hidden_v PROTECTED AS SELECT a.id FROM @ a JOIN other b ON a.id = b.id")
            shop.sql("CREATE MATERIALIZED VIEW shop_r AS SELECT id FROM shop_items REFRESH EVERY 1h")
            t.there("TRUNCATE @")
            t.is_in("stopped", "hidden_v is protected")
            becomes(lambda: "hidden_v" in str(t.here("SELECT * FROM sys.alerts")), True, "the alert")
            tables = ["shop_items", "shop_r", "sys.sources", "sys.source_tables", "sys.source_errors", "sys.alerts",
                      "sys.streams", "sys.views", "sys.protected"]
            for statement in ("REFRESH MATERIALIZED VIEW shop_r", "SHOW SOURCES", "DELETE FROM shop_items WHERE true",
                              *(f"SELECT * FROM {table}" for table in tables)):
                assert "hidden_v" not in shop.attempt(statement)[1], statement
            for path in ("/v1/streams", "/v1/streams/shop_items", "/v1/views", "/v1/cluster"):
                assert "hidden_v" not in shop.ask("GET", path)[1], path
