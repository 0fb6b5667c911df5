"""Views with a KEEP of their own, which go on counting the windows that their source removes."""
import random

from support.harness import Server, wait_for
from support.row_steps import warnings_of
from support.row_views import START, create, refusal, send
from support.statements import settled
from support.targets import Receiver, becomes, held_rows, settings
from support.three_nodes import Cluster

MINUTE, HOUR = 60_000, 3_600_000
EVENTS = ("CREATE STREAM s (g INTEGER, n INTEGER, d DATE, m DECIMAL(9, 2), ts TIMESTAMP, EVENT TIME ts DELAY 0) "
          "PARTITIONS 1")
MINUTES = ("SELECT window_start, g, count(*) AS events, sum(n) AS n, max(d) AS d, sum(m) AS m "
           "FROM TUMBLE(s, 1m) GROUP BY 1, 2")
ROLLUPS = {
    "hours": "SELECT g, bucket(window_start, '1h') AS hour, sum(events) AS events, sum(m) AS m, avg(m) AS mean, "
             "min(n) AS low, max(d) AS d, first(n) AS first_n, last(m) AS last_m, arg_max(window_start, n) AS best, "
             "median(n) AS middle, count(DISTINCT d) AS days FROM {} GROUP BY g, hour",
    "months": "SELECT date_trunc('month', window_start, 'Asia/Tokyo') AS month, d, max(m) AS m, count(*) AS n FROM {} "
              "WHERE n IS NOT 2 GROUP BY 1, 2 HAVING count(*) > 1"}
COUNTS = "SELECT g, sum(events) AS events FROM minutes GROUP BY g, bucket(window_start, '1h')"


def define(server):
    server.sql(EVENTS)
    create(server, "minutes", MINUTES + " KEEP 5m")


def define_rollups(server):
    define(server)
    create(server, "all_minutes", MINUTES)
    for (name, select), keep in zip(ROLLUPS.items(), ("400d", "FOREVER")):
        create(server, name, f"{select.format('minutes')} KEEP {keep}")


def send_round(server, number):
    """Sends events of the next 17 minutes, and waits until KEEP has removed most of their windows."""
    rng = random.Random(number)

    def maybe(value):
        return value if rng.random() < 0.8 else None
    first = START + 17 * MINUTE * number
    send(server, "s", [{"g": maybe(rng.randrange(2)), "n": maybe(rng.randrange(5)), "ts": first + 20_000 * i,
                        "d": maybe(f"2024-02-2{rng.randrange(7, 10)}"), "m": maybe(rng.choice(["0.1", "2", "-1.25"]))}
                       for i in range(-6, 51)])
    wait_until_removed(server, first + 9 * MINUTE)


def wait_until_removed(server, before_ms):
    wait_for(lambda: not server.sql(f"SELECT 1 FROM minutes WHERE window_start < {before_ms}"), "KEEP removes windows")


def check(ask):
    for name, select in ROLLUPS.items():
        got, wanted = ask(f"SELECT * FROM {name}"), ask(select.format("all_minutes"))
        assert got and sorted(got, key=repr) == sorted(wanted, key=repr), (name, got, wanted)


def test_rollups_equal_their_select_over_all_of_their_input():
    with Server() as server:
        define_rollups(server)
        for number in range(6):
            send_round(server, number)
            if number in (1, 3):
                server.kill() if number == 1 else server.stop()
                server.start()
            check(server.sql)
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0, doctor.stdout + doctor.stderr
        assert b"KEEP has removed rows that it has counted" in doctor.stdout, doctor.stdout


def test_rollups_are_the_same_on_three_nodes_over_a_leader_change():
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        define_rollups(follower)
        send_round(leader, 0)
        leader.kill()
        cluster.start()
        send_round(follower, 1)
        check(cluster.same_rows)


def kept_items(server, view):
    return int(str(server.sql(f"EXPLAIN VIEW {view}")).split("its steps keep ")[1].split()[0])


def test_rollups_keep_only_the_expired_value_that_can_win():
    with Server() as server:
        define(server)
        create(server, "v", "SELECT min(n) AS low, max(n) AS high, last(n) AS n FROM minutes "
               "GROUP BY bucket(window_start, '1d') KEEP 9d")
        send(server, "s", [{"n": i, "ts": START + MINUTE * i} for i in range(300)])
        wait_until_removed(server, START + 290 * MINUTE)
        assert server.sql("SELECT * FROM v") == [[0, 299, 299]]
        assert kept_items(server, "v") < 60


def test_rollups_count_the_rows_that_their_source_held_back_until_keep_removed_them():
    clauses = ("EMIT CHANGES EVERY 1d", "EMIT FINAL", "LATENESS 1d EMIT FINAL", "LATENESS 1d EMIT CHANGES EVERY 1d")
    with Server() as server:
        server.sql(EVENTS)
        for i, clause in enumerate(clauses):
            create(server, f"m{i}", f"{MINUTES} KEEP 5m {clause}")
            create(server, f"v{i}", COUNTS.replace("minutes", f"m{i}") + " KEEP FOREVER")
        for minute in (0, 0, 1, 30):
            send(server, "s", [{"g": int(minute == 30), "ts": START + minute * MINUTE}])
        for i, clause in enumerate(clauses):
            becomes(lambda: server.sql(f"SELECT events FROM v{i} WHERE g = 0"), [[3]], clause)


def test_rollups_remove_old_groups_which_sinks_keep():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        define(server)
        create(server, "v", COUNTS + " KEEP 2h")
        create(server, "reader", "SELECT g FROM v")
        server.sql("CREATE SINK out FROM v INTO hook")
        send(server, "s", [{"g": 1, "ts": START}, {"g": 2, "ts": START + HOUR}, {"g": 3, "ts": START + 3 * HOUR - 1}])
        becomes(hook.counts, {1: 1, 2: 1, 3: 1}, "all groups")
        send(server, "s", [{"g": 4, "ts": START + 3 * HOUR}])
        assert server.sql("SELECT g FROM v ORDER BY g") == [[2], [3], [4]]
        assert server.sql("SELECT count(*) FROM reader") == [[3]]
        becomes(hook.counts, {1: 1, 2: 1, 3: 1, 4: 1}, "KEEP is no deletion")
        server.sql("DELETE FROM v WHERE g = 2")
        becomes(hook.counts, {1: 1, 3: 1, 4: 1}, "DELETE is one")
        wait_for(lambda: held_rows(server) == 0, "the sink has logged that it has the removed group")
        server.stop()
        hook.messages.clear()
        server.start()
        becomes(lambda: {said["weir-kept-before"] for said, _ in list(hook.messages) if "weir-pass-complete" in said},
                {str(START + 1)}, "a pass leaves the removed groups in the target")


def test_rollups_remove_groups_while_the_stream_is_quiet():
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts DELAY 0 IDLE AFTER 100ms) PARTITIONS 1")
        create(server, "parts", "SELECT window_start, count(*) AS n FROM TUMBLE(s, 100ms) GROUP BY 1 KEEP 100ms")
        create(server, "v", "SELECT bucket(window_start, '500ms') AS t, sum(n) AS n FROM parts GROUP BY 1 KEEP 1s")
        create(server, "ever",
               "SELECT bucket(window_start, '500ms') AS t, sum(n) AS n FROM parts GROUP BY 1 KEEP FOREVER")
        send(server, "s", [{"ts": START}])
        wait_for(lambda: server.sql("SELECT (SELECT count(*) FROM v), sum(n) FROM ever") == [[0, 1]], "the group goes")


def test_rollups_delete_erases_their_groups():
    with Server() as server:
        define(server)
        create(server, "v", COUNTS + " KEEP 9d")
        send(server, "s", [{"g": g, "ts": START + MINUTE * minute} for minute in (0, 30) for g in (1, 2, 3)])
        wait_until_removed(server, START + MINUTE)
        server.sql("DELETE FROM s WHERE g = 1 CASCADE")
        server.sql("DELETE FROM v WHERE g = 2")
        server.kill()
        server.start()
        assert server.sql("SELECT * FROM v") == [[3, 2]]
        server.sql("DELETE FROM minutes WHERE g = 2 KEEP RESULTS")
        send(server, "s", [{"g": 2, "ts": START + 31 * MINUTE}])
        assert server.sql("SELECT * FROM v ORDER BY g") == [[2, 1], [3, 2]]


def test_rollups_follow_a_rebuilt_source_and_are_replaced_only_from_retained():
    with Server() as server:
        define_rollups(server)
        send_round(server, 0)
        for number, statement in enumerate(["ALTER MATERIALIZED VIEW minutes REBUILD",
                                            f"CREATE OR REPLACE MATERIALIZED VIEW minutes AS {MINUTES} KEEP 1h",
                                            f"CREATE OR REPLACE MATERIALIZED VIEW minutes AS {MINUTES} KEEP 4m"]):
            server.sql(statement)
            wait_for(lambda: not server.sql("SELECT 1 FROM sys.views WHERE replacement_progress >= 0"), "its build")
            check(server.sql)
            send(server, "s", [{"g": 1, "n": 9, "ts": START + MINUTE * (20 + 9 * number)}])
            check(server.sql)
        server.kill()
        server.start()
        check(server.sql)
        for select, words in [(MINUTES.replace("1m", "2m") + " KEEP 5m", "same GROUP BY"),
                              (MINUTES + ", n > 1 KEEP 5m", "same GROUP BY"),
                              (MINUTES + " KEEP 500d", "at least as long")]:
            assert words in refusal(server, "CREATE OR REPLACE MATERIALIZED VIEW minutes AS " + select)[0]
        for statement in ("ALTER MATERIALIZED VIEW hours REBUILD",
                          f"CREATE OR REPLACE MATERIALIZED VIEW hours AS {COUNTS} KEEP 9d"):
            assert "FROM RETAINED" in refusal(server, statement)[0]
        wait_until_removed(server, START + 30 * MINUTE)
        server.sql(f"CREATE OR REPLACE MATERIALIZED VIEW hours AS {COUNTS} KEEP 9d FROM RETAINED")
        settled(server)
        assert server.sql("SELECT sum(events) FROM hours") == server.sql("SELECT sum(events) FROM minutes")


def test_rollups_create_says_when_keep_is_missing_or_cannot_work():
    with Server() as server:
        define(server)
        create(server, "visits", "SELECT window_start, count(*) AS n FROM SESSION(s, 1m) GROUP BY 1 KEEP 5m")
        assert "KEEP FOREVER" in refusal(server, "CREATE MATERIALIZED VIEW follows AS " + COUNTS)[0]
        assert not warnings_of(server, f"CREATE MATERIALIZED VIEW keeps AS {COUNTS} KEEP FOREVER")
        create(server, "hourly", "SELECT bucket(window_start, '1h') AS h, sum(n) AS n FROM minutes GROUP BY 1 KEEP 9d")
        for select, words in [
                (COUNTS + " KEEP 1m", "at least as long"),
                ("SELECT sum(n) AS n FROM minutes GROUP BY g KEEP 1d", "bucket(window_start"),
                ("SELECT sum(n) AS n FROM minutes GROUP BY window_start KEEP 1d", "bucket(window_start"),
                (COUNTS + " ORDER BY 2 LIMIT 3 KEEP 1d", "only filters and groups"),
                ("SELECT sum(n) AS n FROM s GROUP BY bucket(ts, '1d') KEEP 1d", "KEEP needs a window"),
                ("SELECT sum(n) AS n FROM hourly GROUP BY bucket(h, '1d') KEEP 9d SEMANTICS 6", "needs SEMANTICS 7"),
                ("SELECT sum(n) AS n FROM visits GROUP BY bucket(window_start, '1d') KEEP 1d", "TUMBLE or HOP")]:
            detail = refusal(server, "CREATE MATERIALIZED VIEW v AS " + select)[0]
            assert words in detail, (select, detail)
