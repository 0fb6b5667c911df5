"""Sketches of distinct values through restarts, on three nodes, in rollups, for customers and in sinks."""
import base64
import glob
import json
import pathlib
import tempfile
from typing import Any

import pytest
from support import postgres
from support.applying import alter, applies, edited, matches_its_definitions
from support.harness import Server, wait_for
from support.row_views import START, create, send
from support.statements import answer_of, settled
from support.targets import becomes, settings
from support.three_nodes import Cluster

MINUTE = 60_000
STREAM = "CREATE STREAM s (g INTEGER, u TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 0) PARTITIONS 1"
MINUTES = "SELECT window_start, g, hll(u) AS us FROM TUMBLE(s, 1m) GROUP BY 1, 2"
HOURS = "SELECT bucket(window_start, '1h') AS hour, g, hll_merge(us) AS us FROM minutes GROUP BY 1, 2 KEEP FOREVER"
FROM_EVENTS = "SELECT bucket(ts, '1h'), g, hll(u) FROM s GROUP BY 1, 2 ORDER BY 1, 2"
FROM_ROLLUP = "SELECT * FROM hours ORDER BY 1, 2"


def define(server: Any, keep: str = " KEEP 5m") -> None:
    server.sql(STREAM)
    create(server, "minutes", MINUTES + keep)
    create(server, "hours", HOURS)


def visits(first_minute: int, count: int = 3000) -> list[dict[str, Any]]:
    """Covers ten minutes. Two such calls give group 0 more values than a sketch lists, while group 1 has few."""
    return [{"g": int(i % 10 == 0), "u": f"u{i % 70 if i % 10 == 0 else first_minute * 250 + i}",
             "ts": START + first_minute * MINUTE + i * 10 * MINUTE // count} for i in range(count)]


def wait_until_removed(server: Any, minute: int) -> None:
    wait_for(lambda: not server.sql(f"SELECT 1 FROM minutes WHERE window_start < {START + minute * MINUTE}"), "KEEP")


def test_a_rollup_has_the_sketch_of_its_events_through_expiry_late_events_and_restarts() -> None:
    with Server() as server:
        define(server)
        for number, restart in enumerate((server.kill, server.stop)):
            send(server, "s", visits(10 * number))
            wait_until_removed(server, 10 * number + 3)
            send(server, "s", [{"g": g, "u": f"late{number}", "ts": START} for g in (0, 1)])
            restart()
            server.start()
            assert answer_of(server, FROM_ROLLUP) == (server.sql(FROM_EVENTS), [])
        # The windows that are left shrink, and the removed ones go on counting.
        server.sql(f"DELETE FROM s WHERE ts >= {START + 19 * MINUTE} REBUILD")
        settled(server)
        assert server.sql(FROM_ROLLUP) == server.sql(FROM_EVENTS)
        (many, exact_many), (few, exact_few) = server.sql(
            "SELECT hll_count(us), (SELECT count(DISTINCT u) FROM s WHERE s.g = h.g) FROM hours h ORDER BY g")
        assert few == exact_few == 9
        assert exact_many > 4096
        assert abs(many - exact_many) < 0.025 * exact_many
        assert "groups them as it reads" in str(server.sql("EXPLAIN " + FROM_EVENTS))


@pytest.mark.costly
def test_sketches_have_the_same_bytes_on_three_nodes_over_a_leader_change() -> None:
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        define(follower)
        send(leader, "s", visits(0))
        leader.kill()
        cluster.start()
        send(follower, "s", visits(10))
        wait_until_removed(follower, 13)
        assert len(cluster.same_rows("SELECT * FROM minutes ORDER BY 1, 2")) >= 10
        assert cluster.same_rows(FROM_ROLLUP) == cluster.same_rows(FROM_EVENTS)


def test_views_with_sketches_are_applied_altered_and_examined() -> None:
    with Server() as server:
        define(server, keep="")
        create(server, "exact", "SELECT g, uniq(u) AS n FROM s GROUP BY g")
        send(server, "s", visits(0, 200))
        script = matches_its_definitions(server)
        assert applies(server, edited(script, "count(DISTINCT u)", "approx_count_distinct(u)")) == []
        alter(server, "minutes", "ADD COLUMN names AS hll(upper(u))")
        assert applies(server, edited(matches_its_definitions(server), "hll(u)", "hll(substr(u, 1, 2))"))
        settled(server)
        assert server.sql(FROM_ROLLUP) == server.sql(FROM_EVENTS.replace("hll(u)", "hll(substr(u, 1, 2))"))
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0, doctor.stdout + doctor.stderr


def test_a_customer_merges_only_its_own_sketches_on_both_ports() -> None:
    merged = "SELECT hll_count(hll_merge(us)) FROM hours"
    with postgres.PostgresServer() as server, postgres.connect(server.postgres) as session:
        server.sql(STREAM + " PER CUSTOMER (g)")
        create(server, "minutes", MINUTES)
        session.execute("CREATE MATERIALIZED VIEW hours AS " + HOURS)
        settled(server)
        send(server, "s", visits(0, 200))
        status, _, body = server.request("POST", "/v1/sql?customer=1", merged, {"Content-Type": "text/plain"})
        assert (status, json.loads(body)["rows"]) == (200, [[7]])
        session.execute("SET weir.customer = '0'")
        assert postgres.rows(session, merged) == [(180,)]
        assert postgres.rows(session, "SELECT uniq(u), approx_count_distinct(u) FROM s") == [(180, 180)]
        [(sketch,)] = postgres.rows(session, "SELECT hll(u) FROM s")
        assert sketch == base64.b64decode(server.sql("SELECT us FROM hours WHERE g = 0")[0][0])
        assert session.execute("SELECT hll_count(%s)", [sketch]).fetchall() == [(180,)]
        assert session.execute("SELECT hll_count(%s)", ["\\x" + sketch.hex()]).fetchall() == [(180,)]
        assert "a BLOB that is not one" in postgres.failure(session, "SELECT hll_count('\\x0102'::bytea)")


def test_sketches_leave_through_a_sink_and_merge_again_without_a_bad_one() -> None:
    with tempfile.TemporaryDirectory() as folder, Server(env=settings(None, out="file://" + folder)) as server:
        server.sql(STREAM)
        create(server, "minutes", MINUTES + " EMIT FINAL")
        server.sql("CREATE SINK k FROM minutes INTO out('minutes') FORMAT NDJSON EVERY 100ms")
        send(server, "s", visits(0, 200))
        send(server, "s", [{"g": 0, "ts": START + 10 * MINUTE}])

        def delivered() -> list[Any]:
            paths = glob.glob(folder + "/minutes/**/*.ndjson", recursive=True)
            return [json.loads(line) for path in paths for line in pathlib.Path(path).read_text().splitlines()]
        becomes(lambda: len({(row["window_start"], row["g"]) for row in delivered()}), 20, "the rows")
        server.sql("CREATE STREAM back (us BLOB)")
        create(server, "total", "SELECT hll_merge(us) AS us FROM back")
        send(server, "back", [*delivered(), {"us": "AQID"}])
        rows, [warning] = answer_of(server, "SELECT us FROM total")
        assert rows == server.sql("SELECT hll(u) FROM s")
        assert "total" in warning


def test_views_with_sketches_wait_for_the_data_format() -> None:
    with Server(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        server.sql(STREAM)
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, b BLOB)")
        create(server, "v", "SELECT g, count(*) AS n FROM s GROUP BY g")
        for statement in ("CREATE MATERIALIZED VIEW w AS " + MINUTES,
                          "CREATE MATERIALIZED VIEW w AS SELECT uniq(u) + 1 AS n FROM s",
                          "CREATE MATERIALIZED VIEW w AS SELECT uniq(id) AS n FROM t",
                          "CREATE MATERIALIZED VIEW w AS SELECT hll(u) AS us FROM (SELECT u FROM s)",
                          "CREATE MATERIALIZED VIEW w AS SELECT id, hll_count(b) AS n FROM t",
                          "ALTER MATERIALIZED VIEW v ADD COLUMN us AS hll(u)"):
            status, _, body = server.sql_answer(statement)
            assert status in (400, 503) and b"SEMANTICS" in body, (statement, body)
        assert server.sql("SELECT hll_count(hll(u)) FROM s") == [[0]]
