"""Session views against a computation in Python."""
import collections
import random
import statistics

from support.harness import Server, wait_for
from support.row_views import send
from support.statements import settled
from support.three_nodes import Cluster

MINUTE = 60_000
START = 1_711_497_600_000
GAP, DELAY = 10 * MINUTE, 5 * MINUTE
STREAM = "CREATE STREAM s (k TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 5m) PARTITIONS 1"
COLUMNS = ("window_start, window_end, k, count(*) AS c, count(DISTINCT n) AS kinds, last(n) AS latest, "
           "sum(n) FILTER (WHERE n > 6) AS large, variance(n) AS spread")
# name: (clauses, lateness)
KINDS = {"open": ("", None), "strict": ("LATENESS 20m", 20 * MINUTE), "final": ("LATENESS 20m EMIT FINAL", 20 * MINUTE)}


def create_views(server, suffix=""):
    for name, (clauses, _) in KINDS.items():
        server.sql(f"CREATE MATERIALIZED VIEW {name}{suffix} AS SELECT {COLUMNS} FROM SESSION(s, 10m) WHERE n <> 9 "
                   f"GROUP BY window_start, k HAVING c <> 2 {clauses}")


def random_events(seed, count=400):
    """Half of them out of order, each time once."""
    rng = random.Random(seed)
    return [{"k": rng.choice("abc"), "n": rng.randrange(10),
             "ts": START + (2 * i - rng.choice((0, rng.randrange(50)))) * MINUTE + i} for i in range(count)]


def sessions_of(events, lateness):
    """Lists of (time, key, n), the offsets of late events, and the watermark."""
    groups, late, highest = collections.defaultdict(list), [], 0
    for offset, event in enumerate(events):
        if event["n"] != 9 and lateness is not None and event["ts"] + lateness < highest - DELAY:
            late.append([offset])
        elif event["n"] != 9:
            groups[event["k"]].append((event["ts"], event["k"], event["n"]))
        highest = max(highest, event["ts"])
    sessions = []
    for members in map(sorted, groups.values()):
        for i, member in enumerate(members):
            if i == 0 or member[0] - members[i - 1][0] > GAP:
                sessions.append([])
            sessions[-1].append(member)
    return sorted(sessions), late, highest - DELAY


def check_views(ask, events, suffix=""):
    for name, (clauses, lateness) in KINDS.items():
        sessions, late, watermark = sessions_of(events, lateness)
        rows, still_open = [], 0
        for members in sessions:
            ns, end = [n for _, _, n in members], members[-1][0] + GAP
            is_open = lateness is None or watermark <= end + lateness
            still_open += is_open
            if len(ns) != 2 and not (is_open and "FINAL" in clauses):
                rows.append([members[0][0], end, members[0][1], len(ns), len(set(ns)), ns[-1],
                             sum(n for n in ns if n > 6) or None,
                             round(statistics.variance(ns), 6) if len(ns) > 1 else None])
        view = name + suffix
        assert rows and bool(late) == (lateness is not None), view
        found = ask("SELECT epoch_ms(window_start), epoch_ms(window_end), k, c, kinds, latest, large, spread "
                    f"FROM {view} ORDER BY 1")
        assert [row[:-1] + [row[-1] and round(row[-1], 6)] for row in found] == rows, view
        assert ask(f"SELECT offset FROM {view}_late ORDER BY 1") == late, view
        assert ask(f"SELECT rows, late, windows FROM sys.views WHERE name = '{view}'") == \
            [[len(rows), len(late), "session"]], view
        assert f"state: {still_open} open session" in str(ask(f"EXPLAIN VIEW {view}")), view


def test_sessions_equal_a_computation_for_any_request_size_and_when_built():
    for size in (7, 150):
        events = random_events(size)
        with Server() as server:
            server.sql(STREAM)
            create_views(server)
            for first in range(0, len(events), size):
                send(server, "s", events[first:first + size])
            create_views(server, "_built")
            settled(server)
            for suffix in "", "_built":
                check_views(server.sql, events, suffix)
            assert server.sql("SELECT DISTINCT windows FROM sys.views") == [["session"]]


def test_sessions_are_equal_on_three_nodes_over_a_leader_change():
    events = random_events(3)
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        follower.sql(STREAM)
        create_views(follower)
        send(leader, "s", events[:200])
        leader.kill()
        cluster.start()
        send(follower, "s", events[200:])
        check_views(cluster.same_rows, events)


def test_sessions_of_a_quiet_stream_close_by_idle_after_and_go_by_keep():
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 0 IDLE AFTER 100ms) PARTITIONS 1")
        select = "SELECT window_start, k FROM SESSION(s, 200ms) GROUP BY window_start, k"
        server.sql(f"CREATE MATERIALIZED VIEW closed AS {select} LATENESS 0 EMIT FINAL")
        server.sql(f"CREATE MATERIALIZED VIEW kept AS {select} KEEP 200ms")
        send(server, "s", [{"k": "a", "ts": START}])
        wait_for(lambda: server.sql("SELECT k FROM closed") == [["a"]], "the session is written")
        wait_for(lambda: server.sql("SELECT k FROM kept") == [], "its row is removed")
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0, doctor.stdout + doctor.stderr
