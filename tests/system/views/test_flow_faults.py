"""The health of flows that wait for a quiet partition, and of views that count deleted events."""
from support.harness import Server, wait_for
from support.health import stale_error, unhealthy, warnings
from support.row_views import START, send
from support.three_nodes import Cluster

QUICK = {"WEIR_ALERTS_EVERY": "50ms"}
HOUR = 3_600_000
READINGS = "CREATE STREAM {} (dev INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 4 BY dev"
STEPS = "CREATE STREAM {} AS SELECT dev, ts - lag(ts) OVER (PARTITION BY dev ORDER BY ts) AS gap FROM {} LATENESS 0"


def report(server, stream, devices, after_ms):
    send(server, stream, [{"dev": dev, "ts": START + after_ms + 100 * dev} for dev in devices])


def becomes_behind(server, *names):
    wait_for(lambda: unhealthy(server) == dict.fromkeys(names, "behind"), f"only {names} are behind")


def test_flow_faults_a_quiet_partition_makes_waiting_flows_behind():
    with Server(env=QUICK) as server:
        for name in ("r", "quiet"):
            server.sql(READINGS.format(name))
            assert f"give {name} an IDLE AFTER" in str(warnings(server, STEPS.format(name + "_steps", name)))
        server.sql("CREATE MATERIALIZED VIEW gaps AS SELECT count(*) AS n FROM r_steps")
        for name, rest in (("final", "TUMBLE(r, 1m) GROUP BY 1 EMIT FINAL"), ("early", "TUMBLE(r, 1m) GROUP BY 1"),
                           ("open", "TUMBLE(r, 365d) GROUP BY 1 EMIT FINAL"),
                           ("visits", "SESSION(r, 1m) GROUP BY 1 LATENESS 0 EMIT FINAL")):
            told = warnings(server, f"CREATE MATERIALIZED VIEW {name} AS SELECT window_start, count(*) FROM {rest}")
            assert ("IDLE AFTER" in str(told)) == (name != "early"), told
        for name in ("quiet", "r"):
            report(server, name, range(16), 0)
        report(server, "r", [0], HOUR)
        becomes_behind(server, "r_steps", "gaps", "final", "visits")
        [[slowest]] = server.sql(
            "SELECT partition FROM sys.watermarks WHERE view = 'r_steps' ORDER BY watermark LIMIT 1")
        [told] = warnings(server, "SELECT * FROM gaps")
        assert f"partition {slowest} of r " in told and "IDLE AFTER" in told, told
        assert server.sql_answer("SELECT * FROM gaps", require_current=True)[0] == 409
        wait_for(lambda: "r_steps" in str(server.sql("SELECT * FROM sys.alerts WHERE state = 'firing'")), "the alert")
        server.stop()
        server.start()
        server.sql("FLUSH final")
        becomes_behind(server, "r_steps", "gaps", "visits")
        assert warnings(server, "SELECT * FROM gaps") == [told]
        server.sql("ALTER STREAM r SET IDLE AFTER 1m")
        assert "needs a recent one" in str(warnings(server, "SELECT * FROM gaps"))
        report(server, "r", range(16), HOUR)
        becomes_behind(server)


def test_flow_faults_a_left_join_is_behind_only_while_an_event_without_a_partner_waits():
    with Server(env=QUICK) as server:
        for name in ("asked", "silent", "answered"):
            server.sql(f"CREATE STREAM {name} (dev INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        for name, join in (("matched", "LEFT JOIN answered"), ("pairs", "JOIN silent"), ("waits", "LEFT JOIN silent")):
            told = warnings(server, f"CREATE STREAM {name} AS SELECT a.dev FROM asked a {join} b "
                                    "ON b.dev = a.dev AND b.ts BETWEEN a.ts AND a.ts + 1m LATENESS 0")
            assert ("IDLE AFTER" in str(told)) == (name != "pairs"), told
        report(server, "answered", [1], 0)
        report(server, "asked", [1], 0)
        report(server, "asked", [2], HOUR)
        becomes_behind(server, "waits")
        report(server, "asked", [3], 2 * HOUR)
        becomes_behind(server, "waits", "matched")
        server.sql("ALTER STREAM silent SET IDLE AFTER 100ms")
        becomes_behind(server, "matched")


def test_flow_faults_are_the_same_on_three_nodes_over_a_leader_change():
    with Cluster(env=QUICK) as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        leader.sql(READINGS.format("r"))
        leader.sql(STEPS.format("steps", "r"))
        report(leader, "r", range(16), 0)
        report(leader, "r", [0], HOUR)
        becomes_behind(follower, "steps")
        health = cluster.same_rows("SELECT * FROM sys.health")
        leader.kill()
        cluster.start()
        assert cluster.same_rows("SELECT * FROM sys.health") == health
        report(follower, "r", range(16), HOUR)
        becomes_behind(leader)


def test_flow_faults_a_view_that_counts_a_corrected_event_twice_warns_until_it_is_rebuilt_or_accepted():
    with Server(env=QUICK) as server:
        server.sql("CREATE STREAM pay (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1d)")
        for view in ("total AS SELECT sum(n) AS s FROM pay", "twice AS SELECT 2 * s AS s FROM total",
                     "kept AS SELECT count(*) AS c FROM pay", "by_id AS SELECT id, sum(n) AS s FROM pay GROUP BY id"):
            server.sql("CREATE MATERIALIZED VIEW " + view)
        server.sql("INSERT INTO pay VALUES ('a', 10)")
        server.sql("EXPLAIN DELETE FROM pay WHERE id = 'a' KEEP RESULTS FORGET IDS")
        server.sql("DELETE FROM pay WHERE id = 'none' FORGET IDS")
        assert unhealthy(server) == {}
        server.sql("DELETE FROM pay WHERE id = 'a' CASCADE FORGET IDS")
        server.sql("INSERT INTO pay VALUES ('a', 12)")
        server.sql("ALTER MATERIALIZED VIEW kept ADD COLUMN most AS max(n) ALLOW PARTIAL")
        server.sql("ALTER MATERIALIZED VIEW kept RENAME TO counted")
        server.kill()
        server.start()
        assert unhealthy(server) == dict.fromkeys(("total", "twice", "counted"), "incomplete")
        assert "ALTER MATERIALIZED VIEW total REBUILD" in stale_error(server, "SELECT * FROM twice")
        server.sql("ALTER MATERIALIZED VIEW total REBUILD")
        for _ in range(2):
            server.sql("ALTER MATERIALIZED VIEW counted ACCEPT DELETED EVENTS")
        wait_for(lambda: unhealthy(server) == {}, "all are current")
        assert server.sql("SELECT s, c FROM total, counted") == [[12, 2]]

        server.sql("DELETE FROM pay WHERE id = 'a' KEEP RESULTS FORGET IDS")
        assert unhealthy(server)["by_id"] == "incomplete"
        server.sql("DELETE FROM pay WHERE id = 'a' CASCADE")  # that health must not keep anybody from erasing
        assert server.sql("SELECT * FROM by_id ALLOW STALE") == []
