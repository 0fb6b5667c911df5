"""Hopping, calendar and windowless views against a computation in Python, and OR REPLACE beside a running view."""
import collections
import datetime
import random

import pytest

from support.harness import Server, wait_for
from support.listeners import Tail
from support.row_views import send
from support.statements import settled
from support.three_nodes import Cluster

HOUR, DAY = 3_600_000, 86_400_000
UTC = datetime.timezone.utc
STREAM = "CREATE STREAM s (k TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 1h) PARTITIONS 1"
COLUMNS = ("k, count(*) AS c, count(*) FILTER (WHERE n > 6) AS large, sum(n) * 1.0 / count(*) AS mean, "
           "count(DISTINCT n % 4) AS kinds, last(n) FILTER (WHERE n < 5) AS small, "
           "arg_max(n, ts) FILTER (WHERE n % 2 = 0) AS even, upper(k) || max(n) AS label")


def ms(year, month, day, hour=0):
    year, month = year + (month - 1) // 12, (month - 1) % 12 + 1
    return int(datetime.datetime(year, month, day, hour, tzinfo=UTC).timestamp()) * 1000


def berlin(local):
    """A local midnight of 2024 as UTC."""
    return local - (2 if ms(2024, 3, 31) < local <= ms(2024, 10, 27) else 1) * HOUR


def spans(first, step, size, place=lambda t: t):
    return [(place(t), place(t + size)) for t in range(first, ms(2024, 6, 1), step)]


# name: (source, all windows that events may fall in, lateness)
KINDS = {
    "hop": ("HOP(s, 10h, 3h) OFFSET 1h", spans(ms(2024, 3, 1) + HOUR, 3 * HOUR, 10 * HOUR), None),
    "strict": ("HOP(s, 12h, 3h)", spans(ms(2024, 3, 1), 3 * HOUR, 12 * HOUR), 2 * HOUR),
    "days": ("TUMBLE(s, 1d) ZONE 'Europe/Berlin'", spans(ms(2024, 3, 1), DAY, DAY, berlin), 0),
    "three_days": ("HOP(s, 3d, 1d) ZONE 'Europe/Berlin'", spans(ms(2024, 3, 1), DAY, 3 * DAY, berlin), None),
    "weeks": ("TUMBLE(s, 1w)", spans(ms(2024, 3, 4), 7 * DAY, 7 * DAY), None),
    "months": ("HOP(s, 2mo, 1mo) ZONE 'Europe/Berlin'",
               [(berlin(ms(2024, m, 1)), berlin(ms(2024, m + 2, 1))) for m in range(1, 6)], None),
    "totals": ("s", [(0, ms(2030, 1, 1))], None),
}


def create_views(server, suffix=""):
    for name, (source, _, lateness) in KINDS.items():
        bounds, by = ("0 AS a, 0 AS b", "k") if source == "s" else \
            ("epoch_ms(window_start) AS a, epoch_ms(window_end) AS b", "window_start, k")
        server.sql(f"CREATE MATERIALIZED VIEW {name}{suffix} AS SELECT {bounds}, {COLUMNS} FROM {source} WHERE n <> 9 "
                   f"GROUP BY {by} HAVING mean > 1" + ("" if lateness is None else f" LATENESS {lateness}ms"))


def random_events(seed, count=400):
    """Over the change to summer time and the end of March, some of them far out of order, each time once."""
    rng = random.Random(seed)
    return [{"k": rng.choice("abc"), "n": rng.randrange(10),
             "ts": ms(2024, 3, 27) + (i - rng.choice((0, 0, 0, rng.randrange(40)))) * HOUR // 2 + i}
            for i in range(count)]


def check_views(ask, events, suffix=""):
    for name, (source, windows, lateness) in KINDS.items():
        groups, late, highest = collections.defaultdict(list), [], 0
        for offset, event in enumerate(events):
            for start, end in windows if event["n"] != 9 else ():
                if not start <= event["ts"] < end:
                    continue
                if lateness is not None and end + lateness <= highest - HOUR:
                    late.append([offset, start])
                else:
                    groups[start, 0 if source == "s" else end, event["k"]].append((event["ts"], event["n"]))
            highest = max(highest, event["ts"])
        rows = []
        for key, members in sorted(groups.items()):
            ns = [n for _, n in sorted(members)]
            if sum(ns) > len(ns):
                rows.append([*key, len(ns), sum(n > 6 for n in ns), sum(ns) / len(ns), len({n % 4 for n in ns}),
                             ([None] + [n for n in ns if n < 5])[-1], ([None] + [n for n in ns if n % 2 == 0])[-1],
                             key[2].upper() + str(max(ns))])
        view = name + suffix
        assert rows and bool(late) == (lateness is not None), view
        assert ask(f"SELECT * FROM {view} ORDER BY 1, 3") == rows, view
        assert ask(f"SELECT offset, epoch_ms(window_start) FROM {view}_late ORDER BY 1, 2") == late, view
        assert ask(f"SELECT rows, late, seen - filtered - windowed - late FROM sys.views WHERE name = '{view}'") == \
            [[len(rows), len({offset for offset, _ in late}), 0]], view


def test_windows_equal_a_computation_for_any_request_size_and_when_built():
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
            assert server.sql("SELECT kind, windows FROM sys.views WHERE name IN ('hop', 'totals', 'weeks') "
                              "ORDER BY name") == [["view", "hop"], ["view", None], ["view", "tumble"]]
            assert "that start every 3h" in str(server.sql("EXPLAIN VIEW hop"))
            assert "no window" in str(server.sql("EXPLAIN VIEW totals"))


def test_windows_are_equal_on_three_nodes_over_a_leader_change_and_a_replacement():
    events = random_events(3)
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        follower.sql(STREAM)
        create_views(follower)
        follower.sql("CREATE MATERIALIZED VIEW one AS SELECT count(*) AS x FROM s")
        send(leader, "s", events[:200])
        leader.kill()
        cluster.start()
        send(follower, "s", events[200:])
        check_views(cluster.same_rows, events)
        follower.sql("CREATE OR REPLACE MATERIALIZED VIEW one AS SELECT sum(n) AS x FROM s")
        old, new = [[len(events)]], [[sum(event["n"] for event in events)]]
        for node in cluster.nodes:
            def is_replaced():
                rows = node.sql("SELECT x FROM one")
                assert rows in (old, new)
                return rows == new
            wait_for(is_replaced, "the new view answers")
        follower.sql("DROP VIEW one")


def test_windows_of_new_kinds_are_written_when_final_and_removed_by_keep():
    events = sorted(random_events(5), key=lambda event: event["ts"])
    watermark = events[-1]["ts"] - HOUR
    with Server() as server:
        server.sql(STREAM)
        names = ("hop", "days", "three_days", "months")
        for name in names:
            select = f"SELECT window_start, count(*) AS c FROM {KINDS[name][0]} GROUP BY window_start"
            server.sql(f"CREATE MATERIALIZED VIEW {name}_final AS {select} EMIT FINAL")
            server.sql(f"CREATE MATERIALIZED VIEW {name}_kept AS {select} KEEP 2d")
        send(server, "s", events)
        for name in names:
            counts = [(start, end, sum(start <= e["ts"] < end for e in events)) for start, end in KINDS[name][1]]
            final = [[start, c] for start, end, c in counts if c and end <= watermark]
            kept = [[start, c] for start, end, c in counts if c and end >= watermark - 2 * DAY]
            assert final and len(kept) < sum(c > 0 for _, _, c in counts), name
            rows = f"SELECT epoch_ms(window_start), c FROM {name}_{{}} ORDER BY 1"
            assert server.sql(rows.format("final")) == final, name
            wait_for(lambda: server.sql(rows.format("kept")) == kept, f"KEEP removes the old rows of {name}")
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0, doctor.stdout + doctor.stderr


def test_windows_of_new_kinds_and_sessions_reach_their_tails():
    sources = {name: KINDS[name][0] for name in ("hop", "days", "totals")} | {"sessions": "SESSION(s, 2h)"}
    events = random_events(6, 120)
    with Server() as server:
        server.sql(STREAM)
        for name, source in sources.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT k, count(*) AS c, sum(epoch_ms(ts)) AS t "
                       f"FROM {source} GROUP BY k" + ("" if source == "s" else ", window_start"))
        tails = {name: (Tail(server, f"/v1/views/{name}/tail"), {}) for name in sources}
        deleted = set()
        for i in range(0, len(events), 20):
            send(server, "s", events[i:i + 20])
            for name, (tail, rows) in tails.items():
                wanted = sorted(server.sql(f"SELECT * FROM {name}"))
                while sorted(list(row.values()) for row in rows.values()) != wanted:
                    event, data = tail.next()
                    if event == "" and data["row"] is not None:
                        rows[data["key"]] = data["row"]
                    elif event == "" and rows.pop(data["key"], None):
                        deleted.add(name)
        assert deleted == {"sessions"}
        for tail, _ in tails.values():
            tail.close()


@pytest.mark.hurried
def test_windows_are_replaced_from_retained_events_only_when_the_statement_says_so():
    view = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT sum({}) AS x FROM HOP(s, 2d, 1d) GROUP BY window_start"
    with Server() as server:
        server.sql(STREAM + " RETAIN 1s")
        server.sql(view.format("n"))
        send(server, "s", [{"n": 1, "ts": ms(2024, 3, 27)}])
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[0]], "RETAIN removes the event")
        server.sql("ALTER STREAM s SET RETAIN 1d")
        send(server, "s", [{"n": 2, "ts": ms(2024, 3, 27)}])
        assert "FROM RETAINED" in str(server.sql_answer(view.format("n * 10")))
        assert server.sql("SELECT x FROM v") == [[3], [3]]
        server.sql(view.format("n * 10") + " FROM RETAINED")
        wait_for(lambda: server.sql("SELECT x FROM v") == [[20], [20]], "the new view answers")
