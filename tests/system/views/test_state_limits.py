"""The limits on the state of a flow, at their real sizes. Each flow is filled to its limit, and then gets more."""
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest

from support.caps import capped
from support.harness import Server, wait_live
from support.targets import becomes

START_MS, HOUR_MS = 1_767_225_600_000, 3_600_000
MILLION = 10 ** 6
STREAM = "CREATE STREAM {} (k INTEGER, text TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 30d) PARTITIONS 1"
VIEW = "CREATE MATERIALIZED VIEW v AS SELECT "
OVER = "CREATE STREAM v AS SELECT k, {} AS n FROM s LATENESS 1s"


def each_hour(count: int) -> Callable[[int], str]:
    """So many events share a time. Each has its own k."""
    return lambda k: f'{{"k":{k},"ts":{START_MS + k // count * HOUR_MS}}}\n'


def send(server: Server, event: Callable[[int], str], first: int, end: int) -> None:
    """Waits until each request is applied."""
    step = min(250_000, 16_000_000 // len(event(first)), max((end - first) // 10, 1))
    for begin in range(first, end, step):
        status, answer = server.post("s", "".join(map(event, range(begin, min(begin + step, end)))))
        assert status == 200 and not answer["rejected"], answer
        server.sql("SELECT 1", min_index=answer["applied_index"])


def flow(server: Server, columns: str) -> Any:
    return server.sql(f"SELECT {columns} FROM sys.views WHERE name = 'v'")[0]


class Full(NamedTuple):
    create: str
    event: Callable[[int], str]
    below: int  # events
    beyond: int
    named: str  # in sys.views
    then: str  # why it stops, or a condition on its rows after the oldest state has gone


def fill(server: Server, case: Full) -> None:
    server.sql(STREAM.format("s"))
    server.sql(STREAM.format("other"))
    server.sql(case.create)
    wait_live(server, "v")
    send(server, case.event, 0, case.below)
    state, nearest, used, late = flow(server, "state, nearest_limit, limit_used, late")
    assert (state, nearest, late or 0) == ("live", case.named, 0) and 0.95 < used <= 1, used


CLOSING = {
    # limit: Views: open groups or sessions
    "groups": Full(VIEW + "window_start, k, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY 1, 2 EMIT FINAL",
                   each_hour(100_000), 10 * MILLION, 12 * MILLION, "10,000,000 open groups",
                   "count(*) = 2000000 AND sum(n) = 2000000 AND max(k) = 1999999"),
    # limit: Views: open groups or sessions
    "sessions": Full(VIEW + "window_start, k, count(*) AS n FROM SESSION(s, 1m) GROUP BY 1, 2 "
                            "LATENESS 0 EMIT FINAL",
                     each_hour(100_000), 10 * MILLION, 12 * MILLION, "10,000,000 open sessions",
                     "count(*) >= 2000000 AND sum(n) = count(*) AND max(k) = count(*) - 1"),
    # limit: Views: open windows
    "windows": Full(VIEW + "window_start, count(*) AS n FROM HOP(s, 1000s, 1s) GROUP BY 1 EMIT FINAL",
                    lambda k: f'{{"ts":{START_MS + k * MILLION}}}\n', 1000, 2000, "1,000,000 open windows",
                    "count(*) = 1000000 AND sum(n) = 1000000"),
    # limit: Derived streams and tables: events that wait for
    "over": Full(OVER.format("count(*) OVER (ORDER BY ts ROWS 1 PRECEDING)"), each_hour(100_000),
                 10 * MILLION, 11 * MILLION, "10,000,000 waiting events", "count(*) = 1000000 AND sum(n) = 1999999"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", CLOSING)
def test_state_limits_close_the_oldest_state(name: str) -> None:
    case = CLOSING[name]
    with Server() as server, capped(server, mib=1000, cpu_seconds=600):
        fill(server, case)
        assert server.sql("SELECT count(*) FROM v") == [[0]]
        send(server, case.event, case.below, case.beyond)
        assert server.sql(f"SELECT {case.then} FROM v") == [[True]], server.sql("SELECT count(*), sum(n) FROM v")
        send(server, case.event, 0, 1)
        assert flow(server, "state, late, limit_used <= 1") == ["live", 1, True]


# limit: Views: groups, distinct values and state of a view without a window
@pytest.mark.slow
def test_state_limits_stop_a_view_without_a_window() -> None:
    case = Full(VIEW + "count(DISTINCT k) AS n FROM s", each_hour(MILLION), 10 * MILLION, 11 * MILLION,
                "10,000,000 distinct values", "more than 10000000 distinct values")
    with Server() as server, capped(server, mib=1000, cpu_seconds=600):
        fill(server, case)
        send(server, case.event, case.below, case.beyond)
        [state] = flow(server, "state")
        assert state.startswith("stopped") and case.then in state, state
        assert server.post("other", each_hour(1)(0))[0] == 200
        becomes(lambda: server.sql("SELECT count(*) FROM other"), [[1]], "another stream")


# limit: Derived streams and tables: pairs of one join key that such
@pytest.mark.parametrize("below", [pytest.param(5000, marks=pytest.mark.slow), 8])
def test_state_limits_leave_out_a_join_key_before_it_compares_too_many_pairs(below: int) -> None:
    """To compare 10 million pairs takes longer than the cap on the keys that are left out."""
    def insert(table: str, key: int, count: int) -> None:
        rows = "".join(f'{{"g":{key},"k":{k}}}\n' for k in range(count))
        server.sql("SELECT 1", min_index=server.post(table, rows)[1]["applied_index"])
    with Server() as server:
        for table in "ab":
            server.sql(f"CREATE TABLE {table} (g INTEGER, k INTEGER, PRIMARY KEY (g, k))")
        server.sql(VIEW + "a.g, count(*) AS n FROM a JOIN b ON a.g = b.g AND a.k * b.k = 7 GROUP BY 1")
        wait_live(server, "v")
        insert("a", 0, below)
        insert("b", 0, 2000)
        assert server.sql("SELECT * FROM v", require_current=True) == [[0, 2]]
        for key, left, right in (1, 5001, 2000), (2, 20_000, 20_000):
            insert("a", key, left)
            with capped(server, cpu_seconds=3):
                insert("b", key, right)
        assert server.sql("SELECT * FROM v") == [[0, 2]]
        assert b"may compare 10 times as many" in server.sql_answer("SELECT * FROM v", require_current=True)[2]
