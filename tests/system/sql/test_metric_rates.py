"""counter_rate(), counter_increase() and histogram_percentile()."""
import collections
import json
import math
import random
import time

from support.foreign import series, snappy
from support.harness import Server
from support.postgres import PostgresServer, connect, failure, rows
from support.senders import PROTOBUF

START = 1_767_225_600  # 2026-01-01T00:00:00Z
DELTA, CUMULATIVE = 1, 2
MINUTE, CODE = "bucket(event_time, '1m')", "payload ->> '$.attributes.code'"


def write(server, name, labels, samples):
    """A sample is its seconds after START, and its value."""
    body = snappy(series(name, labels, [(round((START + at) * 1000), value) for at, value in samples]))
    assert server.request("POST", "/api/v1/write", body, {**PROTOBUF, "Content-Encoding": "snappy"})[0] == 204


def export(server, name, kind, temporality, points, is_monotonic=True, scope="shop", process="web"):
    """A point is its start, its end and its members."""
    points = [{"startTimeUnixNano": str((START + start) * 10**9), "timeUnixNano": str((START + end) * 10**9), **members}
              for start, end, members in points]
    data = {"dataPoints": points, "aggregationTemporality": temporality, "isMonotonic": is_monotonic}
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": process}}]}
    scoped = {"scope": {"name": scope}, "metrics": [{"name": name, kind: data}]}
    body = {"resourceMetrics": [{"resource": resource, "scopeMetrics": [scoped]}]}
    assert server.request("POST", "/v1/metrics", json.dumps(body), {"Content-Type": "application/json"})[0] == 200


def between(start, finish):
    return f"event_time >= to_timestamp({START + start}) AND event_time < to_timestamp({START + finish})"


def rounded(found):
    return [[round(value, 6) if isinstance(value, float) else value for value in row] for row in found]


def by_minute(server, name, call, where="true", stream="prometheus_metrics"):
    return [value for _, value in rounded(server.sql(
        f"SELECT {MINUTE}, {call} FROM {stream} WHERE event_type = '{name}' AND {where} GROUP BY 1 ORDER BY 1"))]


def test_metric_rates_of_prometheus_counters():
    cases = {  # samples, and the increase of each minute
        "steady": ([(0, 0), (30, 30), (60, 60), (90, 120), (120, 180)], [60, 120]),
        "slow": ([(0, 0), (45, 45), (90, 90), (135, 135), (180, 180)], [60, 60, 60]),
        "reset": ([(0, 500), (60, 560), (120, 30)], [60, 30]),
        "gap": ([(30, 0), (210, 180)], [30, 60, 60, 30]),
        "not_a_number": ([(0, 0), (30, math.nan), (60, 6)], [6]),
        "alone": ([(10, 900)], []),
    }
    with PostgresServer() as server:
        for name, (samples, increases) in cases.items():
            write(server, name, {}, samples)
            assert by_minute(server, name, "counter_increase(value)") == increases, name
            assert by_minute(server, name, "counter_rate(value) * 60") == increases, name
        assert by_minute(server, "slow", "counter_increase(value)", between(50, 130)) == [10, 60, 10]
        assert by_minute(server, "slow", "counter_rate(value)", between(50, 130)) == [1, 1, 1]

        write(server, "hits", {"code": "200"}, [(at, at) for at in range(0, 601, 15)])
        write(server, "hits", {"code": "500"}, [(300, 0), (315, 15), (330, 30)])
        hits = f"FROM prometheus_metrics WHERE event_type = 'hits' AND {between(0, 600)}"
        assert rounded(server.sql(f"SELECT {CODE}, counter_rate(value) {hits} GROUP BY ROLLUP (1) ORDER BY 2")) == [
            ["500", 0.05], ["200", 1], [None, 1.05]]
        assert server.sql(f"SELECT counter_increase(value) FILTER (WHERE {CODE} = '500'), counter_increase(value) "
                          f"{hits} HAVING counter_rate(value) > 1") == [[30, 630]]
        assert server.sql(f"SELECT time_bucket_gapfill('5m', event_time), counter_increase(value) {hits} "
                          f"AND {CODE} = '500' GROUP BY 1")[0][1] is None
        with connect(server.postgres) as session:
            found = rows(session, "SELECT date_trunc('minute', event_time), counter_rate((payload ->> 'value')::float) "
                                  f"{hits} GROUP BY 1 ORDER BY 2 DESC LIMIT 2")
            assert [rate for _, rate in found] == [1.5, 1]
            # As in grafana.md, with the macros replaced.
            found = rows(session, "SELECT time_bucket('1m', event_time) AS time, counter_rate(value) AS per_second "
                                  f"{hits} AND event_time BETWEEN '2000-01-01T00:00:00Z' AND '2100-01-01T00:00:00Z' "
                                  "GROUP BY 1 ORDER BY 2 DESC LIMIT 2")
            assert [rate for _, rate in found] == [1.5, 1]

        # The day on which Berlin's clocks move forward has 23 hours.
        write(server, "days", {}, [(at, at) for at in range(85 * 86400, 90 * 86400, 7200)])
        assert rounded(server.sql("SELECT bucket(event_time, '1d', 'Europe/Berlin'), counter_increase(value) / 3600, "
                                  "counter_rate(value) FROM prometheus_metrics WHERE event_type = 'days' GROUP BY 1 "
                                  "ORDER BY 1 LIMIT 3 OFFSET 1"))[1][1:] == [23, 1]

        server.sql("CREATE STREAM other (n INTEGER, ts TIMESTAMP, EVENT TIME ts)")
        server.sql("INSERT INTO other VALUES (1, '2026-01-01T00:00:00Z')")
        for statement, words in (("SELECT counter_rate(value) FROM prometheus_metrics", "needs a length of time"),
                                 (f"SELECT counter_rate(value), count(*) {hits}", "count() cannot be in one SELECT"),
                                 (f"SELECT date(event_time), counter_rate(value) {hits} GROUP BY 1", "one bucket("),
                                 (f"SELECT counter_rate(value) {hits} GROUP BY bucket(timestamp, '1m')", "one bucket("),
                                 (f"SELECT counter_rate(value) {hits} AND hour(event_time) = 0", "its range of time"),
                                 (f"SELECT {MINUTE} m, counter_rate(value) {hits} AND m > ago('1h') GROUP BY 1",
                                  "its range of time"),
                                 (f"SELECT counter_rate(value) OVER () {hits}", "without OVER"),
                                 (f"SELECT histogram_percentile(value) {hits}", "one constant"),
                                 ("SELECT counter_increase(n) FROM other", "reads another event")):
            status, _, answer = server.sql_answer(statement)
            assert status == 400 and words in answer.decode(), (statement, answer)


def test_metric_rates_tell_members_from_aliases_and_labels():
    with Server() as server:
        write(server, "a_total", {"timestamp": "x"}, [(0, 0), (60, 6)])
        for items, rest, wanted in (
                ("counter_increase(value) AS value", "WHERE value >= 0 HAVING counter_increase(value) = value", [[6]]),
                ("type || '!' AS type, counter_increase(value)", "WHERE type = 'sum' GROUP BY type", [["sum!", 6]]),
                ("type || '!' AS type, sum(value) AS value", "GROUP BY ROLLUP (1) ORDER BY 1 NULLS LAST",
                 [["sum!", 6], [None, 6]]),
                ("attributes.timestamp, counter_increase(value)", "WHERE attributes.timestamp = 'x' GROUP BY 1",
                 [["x", 6]])):
            assert server.sql(f"SELECT {items} FROM prometheus_metrics {rest}") == wanted, items


def test_metric_rates_go_on_while_the_next_point_is_due():
    with Server() as server:
        now = int(time.time()) - START  # the test may take minutes without a change in the results
        write(server, "hits", {}, [(now - ago, 5000 - 2 * ago) for ago in (1000, 800, 600, 400, 200, 10)])
        hits = "FROM prometheus_metrics WHERE event_time >= ago('5m')"
        assert rounded(server.sql(f"SELECT counter_rate(value) {hits}")) == [[2]]
        assert set(by_minute(server, "hits", "counter_rate(value)", "event_time >= ago('5m')")) == {2}
        assert server.sql("SELECT counter_increase(value) FROM prometheus_metrics") == [[1980]]


def test_metric_rates_add_up_over_labels_and_time():
    """There are enough samples for scans to compute it."""
    chance, wanted = random.Random(1), collections.Counter()
    with Server() as server:
        for number in range(60):
            at, value, samples, code = chance.randrange(400), 0, [], str(number % 3)
            while at < 1500:
                samples.append((at, value))
                step, grown = chance.choice([15] * 9 + [200]), chance.randrange(1, 50)
                value = grown if grown < value and chance.random() < 0.05 else value + grown
                for second in range(max(at, 310), min(at + step, 1250)):
                    wanted[(START + second // 60 * 60) * 1000, code] += grown / step
                at += step
            write(server, "hits", {"code": code, "instance": str(number)}, samples)
        hits = f"FROM prometheus_metrics WHERE {between(310, 1250)}"
        statement = (f"SELECT epoch_ms(m), c, n FROM (SELECT {MINUTE} m, {CODE} c, counter_increase(value) n {hits} "
                     "GROUP BY 1, 2)")
        assert "computes window functions" in str(server.sql(f"EXPLAIN SELECT histogram_percentile(0.5) {hits}"))
        assert "computes window functions" in str(server.sql("EXPLAIN " + statement))
        found = {(minute, code): increase for minute, code, increase in server.sql(statement)}
        assert found.keys() == wanted.keys() and all(math.isclose(found[key], wanted[key]) for key in wanted)
        assert math.isclose(server.sql(f"SELECT counter_rate(value) {hits}")[0][0], wanted.total() / 940)


def test_metric_rates_of_opentelemetry_points():
    def counted(*points):
        return [(start, end, {"asInt": str(value)}) for start, end, value in points]

    def explicit(*points):
        return [(0, end, {"count": sum(counts), "sum": 10 * sum(counts), "bucketCounts": counts,
                          "explicitBounds": [10, 100]}) for end, counts in points]

    def exponential(end, scale, offset, counts):
        return 0, end, {"count": sum(counts), "scale": scale, "positive": {"offset": offset, "bucketCounts": counts}}

    increase, median = "counter_increase(value)", "histogram_percentile(0.5)"
    grows = explicit((60, [4, 0, 0]), (120, [4, 8, 0]), (180, [4, 8, 2]), (240, [4, 8, 2]), (300, [0, 2, 0]))
    cases = [  # kind, temporality, points, a call and its result for each minute
        ("sum", CUMULATIVE, counted((0, 30, 30), (0, 90, 150)), increase, [90, 60]),
        ("sum", CUMULATIVE, counted((-900, 60, 5000), (-900, 120, 5060)), increase, [60]),
        ("sum", CUMULATIVE, counted((0, 60, 10), (70, 100, 150)), increase, [10, 150]),
        ("sum", DELTA, counted((0, 40, 20), (40, 100, 6), (130, 130, 7)), increase, [22, 4, 7]),
        ("histogram", CUMULATIVE, grows, median, [5, 55, 100, None, 55]),
        ("histogram", CUMULATIVE, grows, "counter_increase(sum) / counter_increase(count)", [10, 10, 10, None, 10]),
        ("histogram", DELTA, explicit((60, [0, 2, 0])), median, [55]),
        ("exponentialHistogram", CUMULATIVE, [exponential(60, 1, 2, [2, 2]), exponential(120, 0, 1, [4, 0, 6])], median,
         [round(math.sqrt(8), 6), 12]),
    ]
    with Server() as server:
        for number, (kind, temporality, points, call, wanted) in enumerate(cases):
            export(server, f"m{number}", kind, temporality, points, process=f"p{number}")
            assert by_minute(server, f"m{number}", call, stream="otel_metrics") == wanted, number
        export(server, "queue", "sum", CUMULATIVE, counted((0, 60, 100), (0, 120, 90)), is_monotonic=False,
               process="q")
        assert by_minute(server, "queue", increase, stream="otel_metrics") == [100, -10]


def test_a_first_point_counts_from_the_previous_export_of_its_process():
    def counted(start, *points):
        return [(start, end, {"asInt": str(value)}) for end, value in points]

    def histogram(end, counts):
        return -900, end, {"count": sum(counts), "bucketCounts": counts, "explicitBounds": [10, 100]}

    with Server() as server:
        def minutes(name, call="counter_increase(value)", where=between(0, 600)):
            return by_minute(server, name, call, where, "otel_metrics")

        for start in (-900, 10):  # one process is older than the range, and one begins in it
            export(server, f"requests{start}", "sum", CUMULATIVE, counted(start, *((t, t) for t in range(30, 400, 30))))
            export(server, f"errors{start}", "sum", CUMULATIVE, counted(start, (270, 900), (300, 900), (330, 930)))
            assert minutes(f"errors{start}") == [900, 30]
            assert minutes(f"errors{start}", where="true") == [900, 30]
            assert minutes(f"errors{start}", "counter_rate(value) * 60") == [900, 30]
            assert minutes(f"errors{start}", where=between(255, 300)) == [450]
        export(server, "waits", "histogram", CUMULATIVE, [histogram(270, [0, 2, 0])])
        assert minutes("waits", "histogram_percentile(0.5)") == [55]
        export(server, "failures", "sum", CUMULATIVE, counted(-893, (270, 900), (300, 910)), scope="another")
        assert minutes("failures") == [910]
        # Other processes have no earlier export.
        export(server, "old", "sum", CUMULATIVE, counted(-5000, (270, 900), (300, 930)))
        assert minutes("old") == [30]
        export(server, "young", "sum", CUMULATIVE, counted(120, (240, 100)))
        assert minutes("young") == [50, 50]
        # This series is not new, although the points near the range lack it.
        export(server, "back", "sum", CUMULATIVE, counted(-900, (-600, 5000), (270, 5000), (300, 5030)))
        assert minutes("back") == [30]
        # These two share a start time, but are not exported together.
        export(server, "early", "sum", CUMULATIVE, counted(-60, (10, 70), (70, 130)))
        export(server, "later", "sum", CUMULATIVE, counted(-60, (60, 120), (120, 180)))
        assert minutes("later") == [60, 60]


def test_metric_rates_percentiles_of_prometheus_buckets():
    with Server() as server:
        for le, counts in (("2", [0, 10, 10, 90]), ("10", [0, 20, 30]), ("+Inf", [0, 20, 30])):
            write(server, "t_bucket", {"le": le}, zip(range(0, 999, 60), counts))
        assert by_minute(server, "t_bucket", "histogram_percentile(0.75)") == [6, 8, None]  # the last scrape is partial
        for le in ("4", "+Inf"):  # another histogram, with other bounds
            write(server, "t_bucket", {"le": le, "job": "b"}, [(60, 0), (120, 60)])
        assert by_minute(server, "t_bucket", "histogram_percentile(0.2)")[1] == round(14 / 15, 6)
        assert "warnings" not in json.loads(
            server.sql_answer("SELECT histogram_percentile(0.5) FROM prometheus_metrics")[2])


def test_refresh_advice_is_checked_in_the_dialect_of_the_port():
    view, advice = "CREATE MATERIALIZED VIEW v AS SELECT {} FROM s EXCEPT SELECT 1", "REFRESH EVERY 1m"
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER, t TEXT)")
        assert advice in failure(session, view.format("n"))
        session.execute(view.format("n").replace(" v ", " w ") + " " + advice)
        assert advice in server.sql_answer(view.format("n + t"))[2].decode()
        assert advice not in failure(session, view.format("n + t"))
