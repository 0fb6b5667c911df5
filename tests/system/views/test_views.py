"""What views can say, and when they say it."""
import collections
import itertools
import json
import math
import random
import time
from fractions import Fraction

from support.harness import Server, example_lines, wait_for, wait_live


def wait_applied(server):
    """A query waits only one second by itself."""
    wait_for(lambda: "x-behind" not in server.sql_answer("SELECT 1")[1], "apply")


def test_view_distinct_first_last_and_having_equal_a_recomputation():
    """The table of a view is what its stream's rows come to, however they were sent, also over kill -9."""
    view = ("CREATE MATERIALIZED VIEW wide AS SELECT window_start, status, count(*) AS n, count(DISTINCT user_id) AS users, "
            "count(DISTINCT bytes % 7) AS sevenths, first(path) AS opened, last(bytes) AS closed, first(ts) AS since FROM TUMBLE(access, 5m) "
            "GROUP BY window_start, status HAVING n > 2 AND count(DISTINCT path) < 8 LATENESS 7d EMIT CHANGES")
    lines = example_lines()

    def recomputed(server):
        groups = collections.defaultdict(list)
        for window, *row in server.sql("SELECT bucket(ts, '5m'), status, epoch_ms(ts), _weir_arrival, _offset, user_id, path, bytes, ts FROM access",
                                       max_rows=1000000):
            groups[window, row[0]].append(row[1:])
        table = []
        for (window, status), rows in groups.items():
            rows.sort(key=lambda r: r[:3])          # event time, entry and partition, offset
            paths = [r[4] for r in rows if r[4] is not None]
            sizes = [r[5] for r in rows if r[5] is not None]
            if len(rows) > 2 and len(set(paths)) < 8:
                table.append([window, status, len(rows), len({r[3] for r in rows if r[3] is not None}), len({s % 7 for s in sizes}),
                              paths[0] if paths else None, sizes[-1] if sizes else None, rows[0][6]])
        return sorted(table)

    for size, kills in ((37, 0), (500, 0), (len(lines), 0), (200, 4)):
        with Server() as server:
            server.create_access()
            server.sql(view)
            rng = random.Random(size)
            for i in range(0, len(lines), size):
                assert server.post("access", b"\n".join(lines[i:i + size]))[0] in (200, 400)
                if kills and rng.random() < 0.15:
                    kills -= 1
                    server.kill()
                    server.start()
            wait_applied(server)
            wanted = recomputed(server)
            assert len(wanted) > 50
            assert sorted(server.sql("SELECT * FROM wide", max_rows=1000000)) == wanted
            assert server.sql("SELECT rows FROM sys.views WHERE name = 'wide'") == [[len(wanted)]]
            server.kill()
            server.start()
            assert sorted(server.sql("SELECT * FROM wide", max_rows=1000000)) == wanted


def test_view_arg_max_and_approx_quantile_equal_a_recomputation():
    """Fed or built, over kill -9: the row that an extreme picks, and quantiles within 1 %."""
    view = ("CREATE MATERIALIZED VIEW {} AS SELECT window_start, status, arg_max(path, bytes) AS top, arg_min(user_id, bytes) AS least, "
            "approx_quantile(bytes, 0.5) AS p50, approx_quantile(bytes, 0.99) AS p99 FROM TUMBLE(access, 30m) GROUP BY window_start, status "
            "HAVING arg_max(path, bytes) <> '/nowhere' OR p50 IS NULL LATENESS 7d EMIT CHANGES")
    lines = example_lines()
    with Server() as server:
        server.create_access()
        server.sql(view.format("fed"))
        for i in range(0, len(lines), 400):
            assert server.post("access", b"\n".join(lines[i:i + 400]))[0] in (200, 400)
            if i in (800, 2400):
                server.kill()
                server.start()
        server.sql(view.format("built"))
        wait_live(server, "built")

        groups = collections.defaultdict(list)
        for window, status, *row in server.sql("SELECT bucket(ts, '30m'), status, epoch_ms(ts), _weir_arrival, _offset, bytes, path, user_id FROM access",
                                               max_rows=1000000):
            groups[window, status].append(row)
        wanted = []
        for (window, status), rows in sorted(groups.items()):
            rows = [r for r in sorted(rows, key=lambda r: r[:3]) if r[3] is not None]
            sizes = sorted(r[3] for r in rows)
            quantiles = [sizes[max(1, math.ceil(q * len(sizes))) - 1] if sizes else None for q in (0.5, 0.99)]
            # Of equal ones max() and min() keep the first.
            wanted.append([window, status, max(rows, key=lambda r: r[3])[4] if rows else None, min(rows, key=lambda r: r[3])[5] if rows else None, *quantiles])
        assert len(wanted) > 50 and max(len(rows) for rows in groups.values()) > 20
        for _ in range(2):
            for name in ("fed", "built"):
                table = server.sql(f"SELECT * FROM {name} ORDER BY window_start, status", max_rows=1000000)
                assert [row[:4] for row in table] == [row[:4] for row in wanted], name
                for row, exact in zip(table, wanted):
                    for got, want in zip(row[4:], exact[4:]):
                        assert got is want is None or abs(got - want) <= 0.01 * want, (name, row, exact)
            server.kill()
            server.start()


def test_view_a_row_that_stops_to_satisfy_having_is_gone():
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, k, count(*) AS c FROM TUMBLE(s, 1h) GROUP BY window_start, k "
                   "HAVING sum(n) BETWEEN 10 AND 20 LATENESS 1d")

        def send(k, n):
            assert server.post("s", json.dumps({"k": k, "n": n, "ts": "2024-01-01T00:30:00Z"}))[0] == 200
            rows = server.sql("SELECT k, c FROM v ORDER BY k")
            assert server.sql("SELECT rows FROM sys.views") == [[len(rows)]], rows
            return rows

        assert send("a", 9) == []
        assert send("a", 1) == [["a", 2]]
        assert send("b", 15) == [["a", 2], ["b", 1]]
        assert send("a", 11) == [["b", 1]]
        server.kill()
        server.start()
        assert server.sql("SELECT k, c FROM v") == [["b", 1]]
        assert send("a", -5) == [["a", 4], ["b", 1]]
        assert send("b", None) == [["a", 4], ["b", 2]]


def test_view_a_sum_beyond_64_bits_is_real_and_never_null():
    """Partial sums may overflow: the sum is the exact integer where it fits, else the nearest REAL, which its type tells."""
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 3 BY k")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS total FROM TUMBLE(s, 1h) GROUP BY window_start LATENESS 1d")
        most = 2 ** 63 - 1

        def send(k, n):
            assert server.post("s", json.dumps({"k": k, "n": n, "ts": "2024-01-01T00:30:00Z"}))[0] == 200
            return server.sql("SELECT total, typeof(total) FROM v")

        assert send("a", most) == [[most, "integer"]]
        assert send("b", most) == [[2.0 ** 64, "real"]]
        assert send("c", 5) == [[2.0 ** 64, "real"]]
        assert send("c", -most) == [[2.0 ** 63, "real"]]
        server.kill()
        server.start()
        assert send("b", -7) == [[most - 2, "integer"]]
        # A query is asked by somebody who can be told.
        status, _, body = server.sql_answer("SELECT sum(n) FROM s WHERE n > 0")
        assert status == 400 and "overflow" in json.loads(body)["detail"], (status, body)


def test_view_emit_final_shows_a_window_once_it_is_final():
    """S20: with EMIT FINAL a row comes when the least watermark has passed the window's end, and what LATENESS lets in corrects it."""
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 5m) PARTITIONS 2 BY k")
        for name, lateness in (("once", "0s"), ("corrected", "2h")):
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT window_start, count(*) AS c, last(k) AS newest FROM TUMBLE(s, 1h) "
                       f"GROUP BY window_start LATENESS {lateness} EMIT FINAL")
        where = {}
        for k in "abcdefgh":
            where.setdefault(server.post("s", json.dumps({"k": k, "ts": "2024-01-01T00:00:00Z"}))[1]["partitions"][0]["partition"], k)
        one, other = where[0], where[1]

        def send(k, time):
            assert server.post("s", json.dumps({"k": k, "ts": f"2024-01-01T{time}Z"}))[0] == 200
            return [server.sql(f"SELECT window_start, c, newest FROM {view} ORDER BY 1") for view in ("once", "corrected")]

        assert send(one, "01:30:00") == [[], []]        # one partition alone says nothing
        assert send(one, "00:20:00") == [[], []]        # late where nothing is allowed, a correction elsewhere
        assert send(other, "01:04:59") == [[], []]      # DELAY: the watermark is 00:59:59
        final = ["2024-01-01T00:00:00.000Z"]
        once, corrected = send(other, "01:05:00")
        assert once == [final + [8, once[0][2]]] and corrected == [final + [9, one]], (once, corrected)
        server.kill()
        server.start()
        assert send(other, "00:50:00") == [once, [final + [10, other]]]
        assert server.sql("SELECT count(*) FROM once_late") == [[2]]
        assert server.sql("SELECT count(*) FROM corrected_late") == [[0]]
        assert dict(server.sql("SELECT name, rows FROM sys.views")) == {"once": 1, "corrected": 1}


def test_view_emit_final_agrees_with_emit_changes_on_the_example():
    lines = example_lines()
    with Server() as server:
        server.create_access()
        for name, emit in (("c", "CHANGES"), ("f", "FINAL")):
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT window_start, window_end, status, count(*) AS n, sum(bytes) AS bytes "
                       f"FROM TUMBLE(access, 10m) GROUP BY window_start, status LATENESS 7d EMIT {emit}")
        for i in range(0, len(lines), 700):
            server.post("access", b"\n".join(lines[i:i + 700]))
        wait_applied(server)
        # One snapshot: both views, and the least watermark.
        final, changes, total = server.sql(
            "WITH least AS (SELECT min(coalesce(epoch_ms(watermark), -1)) AS w FROM sys.watermarks WHERE view = 'f') "
            "SELECT (SELECT count(*) FROM f), (SELECT count(*) FROM c, least WHERE epoch_ms(window_end) <= w), (SELECT count(*) FROM c)")[0]
        assert 100 < final == changes < total, (final, changes, total)
        assert server.sql("SELECT count(*) FROM (SELECT * FROM f EXCEPT SELECT * FROM c)") == [[0]]
        server.kill()
        server.start()
        assert server.sql("SELECT count(*) FROM f")[0][0] >= final      # ticks may have closed more
        assert server.sql("SELECT count(*) FROM (SELECT * FROM f EXCEPT SELECT * FROM c)") == [[0]]


def test_view_emit_changes_every_holds_rows_back_and_a_tick_brings_them():
    """S21: EVERY writes at the first entry, data or tick, whose append time has come to the next boundary."""
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW slow AS SELECT window_start, k, count(*) AS c FROM TUMBLE(s, 1h) GROUP BY window_start, k "
                   "LATENESS 1d EMIT CHANGES EVERY 36500d")
        server.sql("CREATE MATERIALIZED VIEW quick AS SELECT window_start, k, count(*) AS c FROM TUMBLE(s, 1h) GROUP BY window_start, k "
                   "LATENESS 1d EMIT CHANGES EVERY 300ms")
        for i in range(40):
            assert server.post("s", json.dumps({"k": str(i % 4), "ts": "2024-01-01T00:30:00Z"}))[0] == 200
        # Nobody sends any more: the last rows come with a tick.
        wanted = [[str(k), 10] for k in range(4)]
        wait_for(lambda: server.sql("SELECT k, c FROM quick ORDER BY k") == wanted, "the rows of quick")
        assert server.sql("SELECT * FROM slow") == []
        server.kill()
        server.start()
        assert server.sql("SELECT k, c FROM quick ORDER BY k") == wanted
        for i in range(8):
            assert server.post("s", json.dumps({"k": str(i % 4), "ts": "2024-01-01T00:30:00Z"}))[0] == 200
        server.kill()           # what is held back is in the log
        server.start()
        wanted = [[str(k), 12] for k in range(4)]
        wait_for(lambda: server.sql("SELECT k, c FROM quick ORDER BY k") == wanted, "the rows of quick after a kill")
        # A window whose state goes has its rows at once.
        assert server.post("s", json.dumps({"k": "9", "ts": "2024-01-03T00:30:00Z"}))[0] == 200
        assert server.sql("SELECT k, c FROM slow ORDER BY k") == wanted
        assert dict(server.sql("SELECT name, rows FROM sys.views"))["slow"] == 4


def test_view_what_cannot_be_is_refused_with_its_reason():
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, x REAL, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        start = "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c FROM TUMBLE(s, 1h) GROUP BY window_start "
        for clause, word in (("HAVING nothing > 1", "HAVING can only use"), ("HAVING random() > c", "random"), ("HAVING c = now()", "now"),
                             ("HAVING sin(avg(x)) > 0 SEMANTICS 3", "mathematics"), ("HAVING window_start > 'soon'", "a time"), ("EMIT FINAL EVERY 1s", "EVERY"),
                             ("EMIT CHANGES EVERY 0s", "above zero"), ("EMIT SOMETIMES", "CHANGES"), ("HAVING c > 1 HAVING c > 2", "twice")):
            status, _, body = server.sql_answer(start + clause)
            assert status == 400 and word in json.loads(body)["detail"], (clause, status, body)
        assert server.sql("SHOW VIEWS") == []


def test_view_expressions_give_what_the_same_query_gives():
    """Numbers of JSON as text, and SQLite's functions of time, in a view and over the events."""
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP CHECK (strftime('%Y', ts) = '2024' AND date(ts) <= '2024-12-30'), p JSON FROM '$', EVENT TIME ts) PARTITIONS 1")
        events = [{"ts": f"2024-01-01T{hour:02}:30:00Z", "price": price, "when": when}
                  for hour, price, when in ((0, 1.5, "2024-02-03"), (13, 1.5, "now"), (13, 15, "soon"), (23, 0.1, "12:00"), (23, "1.5", None), (23, 1e21, ""))]
        assert server.post("s", "\n".join(map(json.dumps, events)))[1]["accepted"] == 6
        assert server.post("s", '{"ts":"2023-12-31T23:59:59Z"}\n{"ts":"2024-12-31T00:00:00Z"}')[1]["rejected"] == 2
        for expression in ("(p->>'$.price') || ''", "p->>'$.price' LIKE '1%'", "strftime('%H', ts)", "date(ts, '+1 day')",
                           "CASE WHEN p->>'$.when' <> 'now' THEN datetime(p->>'$.when') END", "json_array(p->>'$.price', printf('%05d', p->>'$.price'))"):
            server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT window_start, {expression} AS x, count(*) AS n FROM TUMBLE(s, 1d) GROUP BY window_start, {expression}")
            wanted = server.sql(f"SELECT {expression} AS x, count(*) FROM s GROUP BY 1 ORDER BY 1")
            if expression.startswith("json_"):  # computed JSON is text in a query's result, and JSON in a view
                wanted = sorted(([json.loads(x), n] for x, n in wanted), key=lambda row: (row[0][1], -row[1]))
            order = "x->>1, n DESC" if expression.startswith("json_") else "1"
            wait_for(lambda: server.sql(f"SELECT x, n FROM v ORDER BY {order}") == wanted, f"{expression} as in a query: {wanted}")
            server.sql("DROP MATERIALIZED VIEW v")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, date(p->>'$.when') AS x, count(*) AS n FROM TUMBLE(s, 1d) GROUP BY window_start, date(p->>'$.when')")
        wait_for(lambda: server.sql("SELECT x, n FROM v ORDER BY 1") == [[None, 4], ["2000-01-01", 1], ["2024-02-03", 1]], "'now' in an event is no time")
        server.post("s", '{"ts": "2024-01-01T23:40:00Z", "when": "7"}')  # without any number, the sum is refused
        server.sql("CREATE MATERIALIZED VIEW sums AS SELECT window_start, p->>'$.when' AS x, sum(p->>'$.when') AS n FROM TUMBLE(s, 1d) GROUP BY window_start, x")
        wanted = server.sql("SELECT p->>'$.when' AS x, sum(p->>'$.when'), typeof(sum(p->>'$.when')) FROM s GROUP BY 1 ORDER BY 1")
        wait_for(lambda: server.sql("SELECT x, n, typeof(n) FROM sums ORDER BY 1") == wanted, f"sums of text as in a query: {wanted}")
        # SQLite would call it column2, so nobody could read it.
        for name in ('"true"', "False"):
            statement = f"CREATE MATERIALIZED VIEW w AS SELECT window_start, count(*) AS {name} FROM TUMBLE(s, 1d) GROUP BY window_start"
            status, _, body = server.sql_answer(statement)
            told = json.loads(body)
            assert status == 400 and "another name with AS" in told["detail"] and told["position"] == statement.index("count("), body


def test_view_an_event_without_a_time_is_a_dead_letter_and_never_now():
    """S1: an event time that is absent, null or unparsable is a dead letter, never the time of its arrival."""
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c FROM TUMBLE(s, 1h) GROUP BY window_start")
        status, answer = server.post("s", '{"ts":"2024-01-01T00:00:00Z"}\n{}\n{"ts":null}\n{"ts":"yesterday"}\n{"ts":true}\n{"ts":1e400}\n')
        assert status == 200 and answer["accepted"] == 1 and answer["rejected"] == 5, answer
        assert {e["code"] for e in answer["errors"]} == {"bad_event_time"}, answer
        assert server.sql("SELECT window_start, c FROM v") == [["2024-01-01T00:00:00.000Z", 1]]
        assert server.sql("SELECT reason, count(*) FROM s_dead_letters GROUP BY 1") == [["bad_event_time", 5]]
        assert server.sql("SELECT seen, late FROM sys.views") == [[1, 0]]


def test_view_append_times_never_go_back():
    """S2: an entry's append time is the leader's, and within a shard none is below one before it, over restarts too."""
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 3")
        for i in range(30):
            assert server.post("s", json.dumps({"n": i, "ts": "2024-01-01T00:00:00Z"}))[0] == 200
            if i % 10 == 9:
                server.kill()
                server.start()
        times = [row[0] for row in server.sql("SELECT epoch_ms(_append_time) FROM s ORDER BY n")]
        assert len(times) == 30 and times == sorted(times), times
        assert server.sql("SELECT count(*) FROM s WHERE epoch_ms(ts) > epoch_ms(_append_time)") == [[0]]


def test_view_counts_every_event_whatever_the_clocks_of_its_senders():
    """By default no event is late: of two web servers one is 300 ms behind the other, and a third sender is 59 minutes ahead."""
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY window_start")
        server.sql("CREATE MATERIALIZED VIEW strict AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY window_start LATENESS 0s")
        begin = 1767225600000
        for second in range(0, 300, 10):
            at = begin + second * 1000
            server.post("s", "\n".join(json.dumps({"id": f"a{at + i * 1000}", "ts": at + i * 1000}) for i in range(10)))
            server.post("s", "\n".join(json.dumps({"id": f"b{at + i * 1000}", "ts": at + i * 1000 - 300}) for i in range(10)))
        assert server.sql("SELECT sum(n) FROM v") == [[600]]
        server.post("s", "\n".join(json.dumps({"id": f"ahead{i}", "ts": begin + 600_000 + 59 * 60_000}) for i in range(20)))
        server.post("s", "\n".join(json.dumps({"id": f"c{i}", "ts": begin + 300_000 + i * 1000}) for i in range(60)))
        assert server.sql("SELECT sum(n) FROM v") == [[680]]
        assert server.sql("SELECT window_start, n FROM v EXCEPT SELECT bucket(ts, '1m'), count(*) FROM s GROUP BY 1") == []
        assert server.sql("SELECT name, late > 0 FROM sys.views ORDER BY 1") == [["strict", 1], ["v", 0]]


def test_view_sums_of_reals_equal_the_querys_to_the_last_bit():
    """Rounded once: ten times 0.1 is 1.0, in a view, over rows, and where a query groups while it reads."""
    rng = random.Random(5)
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, x REAL, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 3")
        what = "sum(x) AS total, avg(x) AS mean, sum(x * 3) AS more"
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT window_start, k, {what} FROM TUMBLE(s, 1h) GROUP BY window_start, k")
        numbers = {0: [0.1] * 10, 1: [1e16, 1.0, -1e16], 2: [1e300, 0.3, -1e300], 3: [rng.uniform(-1e9, 1e9) * 10 ** rng.randrange(-9, 9) for _ in range(3000)]}
        events = [json.dumps({"k": k, "x": x, "ts": "2026-01-01T00:00:00Z"}) for k, all_of_k in numbers.items() for x in all_of_k]
        rng.shuffle(events)
        for at in range(0, len(events), 500):
            server.post("s", "\n".join(events[at:at + 500]))
        wait_applied(server)
        view = server.sql("SELECT k, total, mean FROM v ORDER BY k")
        assert view == [[k, float(sum(map(Fraction, x))), float(sum(map(Fraction, x)) / len(x))] for k, x in numbers.items()], view
        assert "groups them as it reads" in str(server.sql("EXPLAIN SELECT k, sum(x), avg(x) FROM s GROUP BY k"))
        assert server.sql("SELECT k, sum(x), avg(x) FROM s GROUP BY k ORDER BY k") == view
        assert server.sql("SELECT k, sum(x + 0), avg(x + 0) FROM s GROUP BY k ORDER BY k") == view
        assert server.sql("SELECT k, sum(x * 3) FROM s GROUP BY k ORDER BY k") == server.sql("SELECT k, more FROM v ORDER BY k")
        assert server.sql("SELECT typeof(sum(k)), total(k), sum(x) FILTER (WHERE k = 0) FROM s") == [["integer", float(sum(k * len(x) for k, x in numbers.items())), 1.0]]


def test_view_keep_removes_rows_for_good():
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY window_start KEEP 1d")
        assert "no event is late, KEEP 1d" in str(server.sql("EXPLAIN VIEW v"))
        ids = itertools.count()
        events = lambda: "\n".join(json.dumps({"id": str(next(ids)), "ts": 1767225600000 + day * 86_400_000}) for day in range(4))
        server.post("s", events())
        days = lambda: [row[0] for row in server.sql("SELECT (epoch_ms(window_start) - 1767225600000) / 86400000 FROM v ORDER BY 1")]
        wait_for(lambda: days() == [2, 3], "the tick that removes two rows")
        assert server.sql("SELECT rows FROM sys.views") == [[2]]
        server.post("s", events())
        for _ in range(2):
            assert days() == [2, 3]
            assert server.sql("SELECT seen, late FROM sys.views") == [[8, 2]]
            server.kill()
            server.start()


def test_view_one_bad_clock_makes_nothing_late():
    """S5: an event further ahead than MAX FUTURE is a dead letter and moves no watermark."""
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, ts TIMESTAMP, EVENT TIME ts MAX FUTURE 1m) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c FROM TUMBLE(s, 1h) GROUP BY window_start LATENESS 0s")
        assert server.post("s", '{"k":1,"ts":"2024-01-01T00:10:00Z"}')[0] == 200
        status, answer = server.post("s", '{"k":2,"ts":"2999-01-01T00:00:00Z"}')
        assert status == 400 and answer["errors"][0]["code"] == "future_event_time", answer
        assert server.post("s", '{"k":3,"ts":"2024-01-01T00:00:00Z"}')[0] == 200
        assert server.sql("SELECT c FROM v") == [[2]]
        assert server.sql("SELECT max_event_time FROM sys.watermarks") == [["2024-01-01T00:10:00.000Z"]]
        assert server.sql("SELECT reason FROM s_dead_letters") == [["future_event_time"]]
