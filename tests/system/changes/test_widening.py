"""A wider type under flows and sinks."""
import random

import pytest

from support.connectors import stops
from support.evolving import doctor, send, warnings_of
from support.harness import Server
from support.statements import refusal, settled
from support.targets import Folder, PostgresTarget, becomes, settings
from support.three_nodes import Cluster

HOUR = 3_600_000
START = 1_700_000_000_000 // HOUR * HOUR
# Each @ becomes the prefix of one pipeline.
FLOWS = {
    "sums": "MATERIALIZED VIEW @sums AS SELECT g, count(*) AS c, sum(n) AS total, avg(n) AS mean, min(n) AS least, "
            "max(n * 2) AS most, sum(n + 1) FILTER (WHERE n > 3) AS some, last(n) AS latest, count(DISTINCT g) AS one, "
            "sum(n) - 1 AS less, max(d) AS dearest, sum(d) AS money FROM @s WHERE n <> 13 GROUP BY g",
    "hours": "MATERIALIZED VIEW @hours AS SELECT window_start, sum(n) AS total, percentile_disc(0.5) WITHIN GROUP "
             "(ORDER BY n) AS middle FROM TUMBLE(@s, 1h) GROUP BY window_start LATENESS 1h EMIT FINAL "
             "SEMANTICS 11",
    "visits": "MATERIALIZED VIEW @visits AS SELECT window_start, g, sum(n) AS total FROM SESSION(@s, 2h) "
              "GROUP BY window_start, g",
    "early": "MATERIALIZED VIEW @early AS SELECT window_start, sum(n) AS total, max(n) AS most FROM TUMBLE(@s, 1d) "
             "GROUP BY window_start SEMANTICS 1",
    "unread": "MATERIALIZED VIEW @unread AS SELECT g, count(*) AS c FROM @s GROUP BY g",
    "whole": "STREAM @whole AS SELECT * FROM @s",
    "twice": "STREAM @twice AS SELECT g, n * 2 AS m, d, ts FROM @whole",
    "latest": "TABLE @latest AS SELECT g, m, d FROM @twice PRIMARY KEY (g)",
    "top": "MATERIALIZED VIEW @top AS SELECT s.g, total + m AS together FROM @sums s JOIN @latest l ON l.g = s.g",
    "overall": "MATERIALIZED VIEW @overall AS SELECT sum(together) AS together FROM @top",
    "priced": "MATERIALIZED VIEW @priced AS SELECT s.g, sum(w) AS w FROM @s s "
              "JOIN @t FOR SYSTEM_TIME AS OF PROCTIME() t ON t.k = s.g GROUP BY s.g",
    "weights": "MATERIALIZED VIEW @weights AS SELECT sum(w) AS w, max(w) AS most FROM @t",
    "beside": "STREAM @beside AS SELECT s.g, c FROM @s s JOIN @sums v ON v.g = s.g",
}


def create_pipeline(server, prefix, whole, decimal):
    server.sql(f"CREATE STREAM {prefix}s (g INTEGER, n {whole} DEFAULT 0, d {decimal}, ts TIMESTAMP, EVENT TIME ts) "
               "PARTITIONS 2 BY g")
    server.sql(f"CREATE TABLE {prefix}t (k INTEGER PRIMARY KEY, w {whole})")
    for flow in FLOWS.values():
        server.sql("CREATE " + flow.replace("@", prefix))
        settled(server)


def send_to_both(server, chance, hour, fraction=0, groups=5):
    weight = {"k": chance.randrange(5), "w": chance.randrange(9) + fraction}
    events = [{"g": chance.randrange(groups), "n": chance.randrange(-5, 40) + fraction, "d": chance.randrange(999) / 4,
               "ts": START + hour * HOUR + i} for i in range(20)]
    for prefix in "a_", "b_":
        send(server, prefix + "t", weight)
        send(server, prefix + "s", *events)


def widen(server):
    server.sql("ALTER STREAM a_s ALTER n TYPE REAL, ALTER d TYPE DECIMAL(12, 2)")
    server.sql("ALTER TABLE a_t ALTER w TYPE REAL")


def assert_alike(rows_of):
    """The widened pipeline equals one that always had the types, also in which numbers are REALs."""
    for name in FLOWS:
        for query in "SELECT * FROM {}", "DESCRIBE {}":
            widened, born = (sorted(map(repr, rows_of(query.format(prefix + name)))) for prefix in ("a_", "b_"))
            assert widened and widened == born, (name, widened[:3], born[:3])


@pytest.mark.costly
def test_widening_flows_keep_their_state_and_widen_in_turn():
    chance = random.Random(1)
    with Server() as server:
        create_pipeline(server, "a_", "INTEGER", "DECIMAL(8, 2)")
        create_pipeline(server, "b_", "REAL", "DECIMAL(12, 2)")
        for hour in range(3):
            send_to_both(server, chance, hour)
        doctor(server)  # some state is in the store, and the rest in memory
        send_to_both(server, chance, 3, groups=3)
        widen(server)
        assert_alike(server.sql)
        send_to_both(server, chance, 3, 0.5, groups=3)
        server.kill()
        server.start()
        for hour in 4, 7:
            send_to_both(server, chance, hour, 0.25)
            assert_alike(server.sql)
            said = doctor(server)
        assert "it was replaced or widened" in said


def test_widening_is_refused_whole_where_results_would_change():
    in_the_way = {
        "MATERIALIZED VIEW keyed AS SELECT count(*) AS c FROM s GROUP BY n": "as a key",
        "MATERIALIZED VIEW sets AS SELECT count(DISTINCT n + 1) AS c FROM s": "with DISTINCT",
        "MATERIALIZED VIEW halves AS SELECT max(n) / 2 AS h FROM s": "in a division",
        "MATERIALIZED VIEW below AS SELECT total % 7 AS h FROM fine": "in a division",
        "STREAM texts AS SELECT 'n' || n AS t FROM s": "as text",
        "TABLE by_n AS SELECT n, g FROM s PRIMARY KEY (n)": "as a key",
        "STREAM joined AS SELECT g, w FROM s JOIN t ON t.k = n": "as a key",
    }
    with Server() as server:
        server.sql("CREATE STREAM s (g INTEGER, n INTEGER, d DECIMAL(8, 2))")
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, w INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW fine AS SELECT g, sum(n) AS total, sum(d) AS d FROM s GROUP BY g")
        for flow in in_the_way:
            server.sql("CREATE " + flow)
            settled(server)
        send(server, "s", {"g": 1, "n": 3})
        said = refusal(server, "ALTER STREAM s ALTER n TYPE REAL")
        for flow, why in in_the_way.items():
            name = flow.split(" AS ")[0].split()[-1]
            assert any(part.startswith(name + " ") and why in part for part in said.split("; ")), (name, said)
        assert "same FROM" in said and "fine" not in said, said
        assert repr(server.sql("SELECT total FROM fine")) == "[[3]]"
        assert "same FROM" in refusal(server, "ALTER STREAM s ALTER d TYPE DECIMAL(12, 1)")
        assert "of their own" in refusal(server, "ALTER STREAM s ALTER d TYPE DECIMAL(12, 2), RENAME g TO h")


def test_widening_sinks_follow_or_stop():
    with PostgresTarget() as postgres, Folder() as folder, \
            Server(env=settings(None, pg=postgres.url, lake=folder.url)) as server:
        postgres.rows("CREATE TABLE theirs (n bigint, d numeric(4, 2))")
        server.sql("CREATE STREAM s (n INTEGER, d DECIMAL(4, 2)) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT sum(n) AS n FROM s")
        sinks = {"own": "s INTO pg('own')", "sums": "v INTO pg('sums')", "theirs": "s INTO pg('theirs')",
                 "ice": "s INTO lake('ice') FORMAT ICEBERG EVERY 100ms",
                 "files": "s INTO lake('files') FORMAT PARQUET EVERY 100ms"}
        for name, sink in sinks.items():
            server.sql(f"CREATE SINK {name} FROM {sink}")

        def have_written(count, *names):
            for name in names:
                becomes(lambda: server.sql(f"SELECT written FROM sys.sinks WHERE name = '{name}'"), [[count]], name)
        send(server, "s", {"n": 1, "d": -1.5})
        have_written(1, "own", "theirs", "ice", "files")
        becomes(lambda: postgres.rows("SELECT n FROM sums"), ["1"], "the sum")
        assert "files" in warnings_of(server, "ALTER STREAM s ALTER d TYPE DECIMAL(20, 2)")
        send(server, "s", {"n": 2, "d": 123456789012.25})
        have_written(2, "own", "ice")
        assert "DECIMAL(20, 2)" in stops(server, "files") and "wider type" in stops(server, "theirs")
        assert server.cli("sink", "verify", "ice").returncode == 0
        assert "sums" in warnings_of(server, "ALTER STREAM s ALTER n TYPE REAL")
        send(server, "s", {"n": 0.5})
        becomes(lambda: postgres.rows("SELECT n, d FROM own ORDER BY _offset"),
                ["1|-1.50", "2|123456789012.25", "0.5|"], "the events")
        becomes(lambda: postgres.rows("SELECT n FROM sums"), ["3.5"], "the sum")
        assert "from INTEGER to REAL" in stops(server, "ice")


@pytest.mark.costly
def test_widening_on_three_nodes_with_a_restart():
    chance = random.Random(2)
    with Cluster() as cluster:
        cluster.start()
        first = cluster.leader()
        through, away = cluster.others(first)
        create_pipeline(first, "a_", "INTEGER", "DECIMAL(8, 2)")
        create_pipeline(first, "b_", "REAL", "DECIMAL(12, 2)")
        for hour in range(4):
            send_to_both(first, chance, hour)
        away.stop()
        widen(through)
        send_to_both(first, chance, 3, 0.5)
        first.kill()
        away.start()
        send_to_both(cluster.leader([through, away]), chance, 7, 0.25)
        first.start()
        cluster.wait_until_whole()
        assert_alike(cluster.same_rows)
