"""Time: ticks, FLUSH, background builds."""
import http.client
import json
import re
import threading

import pytest

from support.harness import Server, wait_for, wait_live

MINUTES = "SELECT window_start, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY window_start"


def test_time_flush_closes_windows_and_what_comes_after_is_late():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 10s, DEDUP KEY (id) WITHIN 1h) PARTITIONS 3")
        server.sql(f"CREATE MATERIALIZED VIEW v AS {MINUTES} LATENESS 0s")
        server.post("s", "\n".join(json.dumps({"id": f"a{i}", "ts": f"2026-01-01T00:{i:02d}:30Z"}) for i in range(20)))
        server.sql("FLUSH v")
        marks = server.sql("SELECT watermark FROM sys.watermarks WHERE view = 'v'")
        assert marks == [["2026-01-01T00:19:20.000Z"]] * 3, marks
        server.post("s", '{"id":"late","ts":"2026-01-01T00:05:00Z"}')
        assert server.sql("SELECT seen, windowed, late FROM sys.views") == [[21, 20, 1]]
        before = server.sql("SELECT * FROM v ORDER BY 1")
        server.kill()
        server.start()
        assert server.sql("SELECT watermark FROM sys.watermarks WHERE view = 'v'") == marks
        assert server.sql("SELECT * FROM v ORDER BY 1") == before
        status, _, body = server.sql_answer("FLUSH s")
        assert status == 404 and b"it is a stream" in body, (status, body)


def test_time_flush_is_named_only_where_it_closes_a_window():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, k TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 10s, DEDUP KEY (id) WITHIN 1h) PARTITIONS 4 BY k")
        server.sql(f"CREATE MATERIALIZED VIEW v AS {MINUTES}")
        for second, closes in ((50, False), (65, False), (75, True)):      # only the last is behind the first minute, less DELAY
            events = [("behind", 30)] * 4 + [("ahead", second)]
            server.post("s", "\n".join(json.dumps({"id": f"{second}-{i}", "k": k, "ts": 1767225600000 + at * 1000}) for i, (k, at) in enumerate(events)))
            plan = "\n".join(row[0] for row in server.sql("EXPLAIN VIEW v"))
            assert "00:00:00.000Z to 2026-01-01T00:01:00.000Z is not final" in plan and ("FLUSH v" in plan) == closes, plan
            first = "SELECT state FROM sys.open_windows WHERE window_start = '2026-01-01T00:00:00Z'"
            server.sql("FLUSH v")
            assert (server.sql(first) == [["open"]]) != closes, (second, server.sql("SELECT * FROM sys.open_windows"))


def test_time_an_idle_partition_goes_on_by_ticks():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, k TEXT, ts TIMESTAMP, EVENT TIME ts IDLE AFTER 200ms, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1 BY k")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 500ms) GROUP BY window_start LATENESS 0s")
        server.post("s", '{"id":"1","ts":"2026-01-01T00:00:00.100Z"}')
        wait_for(lambda: server.sql("SELECT watermark >= '2026-01-01T00:00:00.500Z', idle FROM sys.watermarks") == [[1, 1]], "a tick")
        server.post("s", '{"id":"2","ts":"2026-01-01T00:00:00.200Z"}')
        assert server.sql("SELECT windowed, late FROM sys.views") == [[1, 1]]
        server.kill()
        server.start()
        assert server.sql("SELECT windowed, late FROM sys.views") == [[1, 1]]
        # Nothing is open: no more ticks.
        entries = lambda: int(re.search(rb"^weir_entries_total (\d+)", server.request("GET", "/metrics")[2], re.M).group(1))
        before = entries()
        server.sql("SELECT count(*) FROM s")
        assert entries() - before <= 1, "a second of counts at most"


def test_time_a_quiet_partition_is_shown_idle_though_no_window_closes():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts IDLE AFTER 200ms, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1")
        server.sql(f"CREATE MATERIALIZED VIEW v AS {MINUTES.replace('1m', '1d')}")
        server.post("s", '{"id":"1","ts":"2026-01-01T00:00:00Z"}')
        wait_for(lambda: server.sql("SELECT idle FROM sys.watermarks") == [[1]], "the partition is idle")
        assert "00:00:00.000Z, idle" in str(server.sql("EXPLAIN VIEW v"))


@pytest.mark.costly
def test_time_a_view_is_built_in_the_background_and_a_restart_goes_on():
    count = 200_000
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 2")
        for first in range(0, count, 10_000):
            lines = "\n".join(json.dumps({"id": str(i), "ts": 1_767_225_600_000 + i, "pad": "x" * 200}) for i in range(first, first + 10_000))
            assert server.post("s", lines)[0] == 200

        def create():
            try:
                server.sql_answer(f"CREATE MATERIALIZED VIEW v AS {MINUTES} LATENESS 1h")
            except (OSError, http.client.HTTPException):
                pass                                     # killed before it answered

        created = threading.Thread(target=create)
        created.start()
        wait_for(lambda: server.sql("SELECT count(*) FROM sys.views") == [[1]], "the view is there")
        state, progress = server.sql("SELECT state, progress FROM sys.views")[0]
        assert state in ("building", "live") and 0 <= progress <= 1
        if state == "building":
            status, headers, body = server.sql_answer("SELECT * FROM v")
            assert (status, json.loads(body)["code"]) == (503, "building") or server.sql("SELECT state FROM sys.views") == [["live"]], (status, body)
        server.kill()
        created.join()
        server.start()
        if server.sql("SELECT count(*) FROM sys.views") == [[0]]:
            server.sql(f"CREATE MATERIALIZED VIEW v AS {MINUTES} LATENESS 1h")      # the kill came before its entry
        _, more = server.post("s", '{"id":"more","ts":1767225600000}')
        wait_live(server, "v")
        assert server.sql("SELECT sum(n) FROM v", min_index=more["applied_index"]) == [[count + 1]]
        server.sql(f"CREATE MATERIALIZED VIEW w AS {MINUTES} LATENESS 1h FROM NOW")
        assert server.sql("SELECT state, seen FROM sys.views WHERE name = 'w'") == [["live", 0]]
        _, more = server.post("s", '{"id":"more2","ts":1767225600000}')
        assert server.sql("SELECT sum(n) FROM w", min_index=more["applied_index"]) == [[1]]


@pytest.mark.slow
def test_time_a_build_goes_on_from_where_a_stop_found_it_though_nothing_comes_in():
    count = 300_000
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        for first in range(0, count, 50_000):
            assert server.post("s", "\n".join('{"id":"%d","ts":%d}' % (i, 1_767_225_600_000 + i) for i in range(first, first + 50_000)))[0] == 200
        progress = "SELECT state, progress FROM sys.views"
        created = threading.Thread(target=server.sql_answer, args=(
            "CREATE MATERIALIZED VIEW v AS SELECT window_start, id, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY window_start, id",))
        created.start()
        wait_for(lambda: (server.sql(progress) or [["", 0]])[0][1] > 0.3, "a third is built")
        created.join()
        before = server.sql(progress)[0]
        server.stop()
        server.start()
        after = server.sql(progress)[0]
        assert after[0] == "live" or after[1] >= before[1], (before, after)
        wait_live(server, "v")
        assert server.sql("SELECT count(*), sum(n) FROM v") == [[count, count]]


def test_time_is_compared_as_one_wherever_a_query_or_a_view_gives_it_on():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, status INTEGER, until TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, ts + 1 AS next, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY window_start, ts + 1 LATENESS 9999d")
        server.sql("CREATE MATERIALIZED VIEW w AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) "
                   "WHERE ts > until OR status = 500 GROUP BY window_start LATENESS 9999d")
        for event in ((1, 200, "2025-06-01", "2024-01-01T00:00:00Z"), (2, 500, "never", "2024-01-01T00:00:01Z"),
                      (3, 200, "2025-06-01", "2026-01-01T00:00:00Z"), (4, 200, "soon", "2026-01-01T00:00:01Z")):
            assert server.post("s", json.dumps(dict(zip(("id", "status", "until", "ts"), event))))[0] == 200
        late = "> '2025-01-01'"
        for query in (f"SELECT count(*) FROM (SELECT ts + 1 AS t FROM s) WHERE t {late}", f"SELECT sum(n) FROM v WHERE next {late}",
                      f"SELECT count(*) FROM (SELECT coalesce(ts, until) AS t FROM s) WHERE t {late}",
                      f"SELECT count(*) FROM (SELECT '2020-01-01' AS t UNION ALL SELECT ts FROM s) WHERE t {late}"):
            assert server.sql(query) == [[2]], query
        assert server.sql("SELECT n FROM w ORDER BY window_start") == [[1], [1]]       # until = 'never' hides no status of 500
        for query in ("SELECT count(*) FROM s a JOIN (SELECT until AS ts FROM s) b USING (ts)", "SELECT ts FROM s INTERSECT SELECT until FROM s"):
            status, _, body = server.sql_answer(query)
            assert status == 400 and "never equals" in json.loads(body)["detail"], (query, status, body)
