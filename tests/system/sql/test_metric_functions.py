"""Rates and percentiles of OpenTelemetry metrics, sent over OTLP."""
import json
import math

from support.harness import Server

START = 1_767_225_600  # 2026-01-01T00:00:00Z
DELTA, CUMULATIVE = 1, 2


def point(start, end, route="/", **members):
    times = {"timeUnixNano": str((START + end) * 10**9)}
    if start is not None:
        times["startTimeUnixNano"] = str((START + start) * 10**9)
    return {**times, "attributes": [{"key": "route", "value": {"stringValue": route}}], **members}


def send(server, name, kind, temporality, points, monotonic=True):
    data = {"dataPoints": points, "aggregationTemporality": temporality, "isMonotonic": monotonic}
    body = {"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": name, kind: data}]}]}]}
    assert server.request("POST", "/v1/metrics", json.dumps(body), {"Content-Type": "application/json"})[0] == 200


def per_minute(server, name, measure):
    rows = server.sql(f"""SELECT bucket(event_time, '1m'), {measure} FROM (
        SELECT event_time, otel_delta(_value, lag(_value) OVER (PARTITION BY otel_series(_value) ORDER BY event_time),
                                      '2026-01-01T00:00:00Z') AS delta
        FROM otel_metrics WHERE event_type = '{name}') GROUP BY 1 ORDER BY 1""")
    return [None if value is None else round(value, 6) for _, value in rows]


def test_the_rate_of_a_counter_survives_resets_and_sums_series():
    def counted(*points):
        return [point(start, end, *route, asInt=str(value)) for start, end, value, *route in points]

    cases = {  # temporality, points, the increase and the rate of each minute
        "steady": (CUMULATIVE, counted((0, 50, 100), (0, 20, 40), (0, 80, 190), (0, 110, 280)), [100, 180], [2, 3]),
        "older": (CUMULATIVE, counted((-900, 20, 5000), (-900, 80, 5060)), [None, 60], [None, 1]),
        "restart": (CUMULATIVE, counted((0, 10, 10), (0, 70, 70), (70, 100, 150)), [10, 210], [1, 2.333333]),
        "no_start": (CUMULATIVE, counted((None, 10, 500), (None, 70, 30), (None, 130, 90)), [None, 30, 60],
                     [None, 0.5, 1]),
        "series": (CUMULATIVE, counted((-50, 10, 7, "/a"), (-20, 40, 900, "/b"), (-50, 70, 67, "/a"),
                                       (-20, 100, 1020, "/b")), [None, 180], [None, 3]),
        "delta": (DELTA, counted((0, 20, 20), (20, 40, 60), (40, 100, 6)), [80, 6], [2, 0.1]),
    }
    with Server() as server:
        for name, (temporality, points, increases, rates) in cases.items():
            send(server, name, "sum", temporality, points)
            assert per_minute(server, name, "sum(delta ->> 'value')") == increases, name
            assert per_minute(server, name, "otel_rate(delta)") == rates, name
        send(server, "falls", "sum", CUMULATIVE, counted((0, 10, 100), (0, 70, 40)), monotonic=False)
        assert per_minute(server, "falls", "otel_rate(delta)") == [10, -1]
        assert server.sql("SELECT event_type, otel_rate(_value) FROM otel_metrics WHERE event_type = 'delta' "
                          "GROUP BY 1") == [["delta", 0.86]]
        status, _, answer = server.request("POST", "/v1/sql", "SELECT otel_rate(_value) FROM otel_metrics",
                                           {"Content-Type": "text/plain"})
        assert status == 400 and b"otel_delta" in answer, answer
        assert server.sql("SELECT otel_rate('[]'), otel_percentile(NULL, 0.5), otel_delta('{}', NULL, NULL)") == [
            [None, None, None]]


def test_percentiles_of_explicit_and_exponential_histograms():
    def explicit(end, counts, bounds=(10, 100), **more):
        return point(0, end, count=sum(counts), bucketCounts=counts, explicitBounds=bounds, **more)

    def exponential(end, scale, offset, counts, side="positive", zeros=0):
        return point(0, end, count=sum(counts) + zeros, scale=scale, zeroCount=zeros,
                     **{side: {"offset": offset, "bucketCounts": counts}})

    cases = {  # kind, temporality, points, the median of each minute
        "grows": ("histogram", CUMULATIVE, [explicit(10, [4, 0, 0]), explicit(70, [4, 8, 0]), explicit(130, [4, 8, 2]),
                                            explicit(190, [4, 8, 2])], [5, 55, 100, None]),
        "reset": ("histogram", CUMULATIVE, [explicit(10, [4, 0, 0]), explicit(70, [0, 8, 0])], [5, 55]),
        "ends": ("histogram", DELTA, [explicit(10, [0, 0, 2], min=200, max=400)], [300]),
        "bounds": ("histogram", DELTA, [explicit(10, [10, 0, 0]), explicit(10, [20, 0], [40], route="/b")], [10]),
        "rescaled": ("exponentialHistogram", CUMULATIVE,
                     [exponential(10, 1, 2, [2, 2]), exponential(70, 0, 1, [4, 0, 6])], [round(math.sqrt(8), 6), 12]),
        "small": ("exponentialHistogram", CUMULATIVE,
                  [exponential(10, 1, -3, [2]), exponential(70, 0, -2, [2, 2])], [0.426777, 0.75]),
        "negative": ("exponentialHistogram", DELTA,
                     [exponential(10, 0, 1, [4], "negative"), exponential(70, 0, 1, [1], zeros=3)], [-3, 0]),
    }
    with Server() as server:
        for name, (kind, temporality, points, medians) in cases.items():
            send(server, name, kind, temporality, points)
            assert per_minute(server, name, "otel_percentile(delta, 0.5)") == medians, name
        assert per_minute(server, "ends", "otel_percentile(delta, 0)") == [200]
        assert per_minute(server, "ends", "otel_percentile(delta, 1)") == [400]
        assert per_minute(server, "grows", "otel_rate(delta)") == [0.4, 0.133333, 0.033333, 0]
