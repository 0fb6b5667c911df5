"""Prometheus remote write, Loki's push, and the explanation for gRPC. tests/interop/senders.py runs Loki's clients."""
import gzip
import hashlib
import json
import math
import signal
import socket
import urllib.parse
import urllib.request
from pathlib import Path

import pytest

from support.alerts import QUICK
from support.foreign import START_NS, field, label_fields, loki_stream, prometheus, series, snappy
from support.harness import Server, counters, peak_memory, wait_for
from support.keys import keys_variable
from support.listeners import Chat
from support.senders import ADMIN, JSON, PROTOBUF, START, query
from support.three_nodes import Cluster
from support.three_shards import three_shards

WRITE, PUSH = "/api/v1/write", "/loki/api/v1/push"
SNAPPY = {**PROTOBUF, "Content-Encoding": "snappy"}
START_MS = START_NS // 10**6
SAMPLE = series("up", {"job": "shop"}, [(START_MS, 1)])
LINE = loki_stream({"app": "shop"}, [(START_NS, "paid", {"order_id": "7"})])


def send(server, path, plain, headers=None):
    return server.request("POST", path, snappy(plain), {**SNAPPY, **(headers or {})})[0]


def measure(server, name, call, condition="true"):
    return server.sql(f"""SELECT {call} FROM (
        SELECT otel_delta(_value, lag(_value) OVER (PARTITION BY otel_series(_value) ORDER BY event_time), NULL) delta
        FROM prometheus_metrics WHERE event_type = '{name}' AND {condition})""")[0][0]


def test_agents_a_repeated_request_stores_nothing_twice():
    with Server() as server:
        assert [send(server, WRITE, body) for body in (b"", SAMPLE, SAMPLE)] == [204] * 3
        assert send(server, WRITE, series("", {}, [(START_MS, 1)]) + series("up", {}, [(START_MS, math.nan)])) == 400
        assert server.sql("SELECT count(*), min(event_time), max(key), avg(value) FROM prometheus_metrics") == [
            [2, START, "shop", 1]]
        assert server.sql("SELECT message FROM prometheus_metrics_dead_letters") == [
            ["invalid series: it needs the label __name__"]]

        stream = {"stream": {"app": "shop"}, "values": [[str(START_NS), "paid", {"order_id": "7"}]]}
        for body, headers in (snappy(LINE * 2), PROTOBUF), (json.dumps({"streams": [stream] * 2}).encode(), JSON):
            assert server.request("POST", PUSH, body, headers)[0] == 204
            assert server.request("POST", PUSH, gzip.compress(body), {**headers, "Content-Encoding": "gzip"})[0] == 204
        assert server.sql("SELECT event_time, message, app, order_id FROM loki_logs") == [
            [START, "paid", "shop", "7"]] * 2


def test_agents_a_stream_of_samples_keeps_ids_for_an_hour_in_any_shard():
    with three_shards(env={"WEIR_STREAMS_SPREAD": "true"}) as (_, nodes):
        for name in "abc":
            assert [send(node, WRITE, SAMPLE, {"Weir-Stream": name}) for node in nodes] == [204] * 3
            assert nodes[0].get(f"/v1/streams/{name}")["settings"]["dedup_within"] == "1h"
            assert nodes[0].sql(f"SELECT count(*) FROM {name}") == [[1]]


def test_agents_lines_of_one_millisecond_keep_their_order_in_any_shard():
    lines = [f"at frame {i}" for i in range(20)]
    trace = loki_stream({"app": "shop"}, [(START_NS, line, {}) for line in lines])
    with three_shards(env={"WEIR_STREAMS_SPREAD": "true"}) as (_, nodes):
        for name in "abc":
            assert [send(node, PUSH, trace, {"Weir-Stream": name}) for node in nodes] == [204] * 3
            shown = nodes[0].sql(f"SELECT _value ->> 'message' FROM {name} ORDER BY event_time, _partition, _offset")
            assert shown == [[line] for line in lines]


def test_agents_bad_requests_get_plain_errors_within_bounded_memory():
    version_2 = {"Content-Type": "application/x-protobuf;proto=io.prometheus.write.v2.Request"}
    long_series = field(1, label_fields(1, {"__name__": "m" * 100_000}) + field(2, b"") * 100_000)
    long_stream = loki_stream({"app": "a" * 100_000}, [(1, "", {})] * 1000)
    cases = [(WRITE, snappy(SAMPLE), version_2, 415, "remote write 1.0"),
             (WRITE, b"x", {"Content-Encoding": "zstd"}, 415, "snappy"),
             (WRITE, snappy(long_series), {}, 413, "64 MiB"), (PUSH, snappy(long_stream), {}, 413, "64 MiB"),
             (PUSH, b'{"streams":[', JSON, 400, "see byte 12")]
    for path in WRITE, PUSH:
        cases += [(path, b"\xff\xff\xff\xff\x0f", {}, 400, "snappy"), (path, snappy(b"\x0a\x05"), {}, 400, "is not a"),
                  (path, snappy(bytes(33 << 20)), {}, 413, "32 MiB"),
                  (path, None, {"Content-Length": str(1 << 30)}, 413, "larger than 67108864 bytes")]
    with Server() as server:
        for path, body, headers, status, text in cases:
            got, fields, answer = server.request("POST", path, body, {**SNAPPY, **headers})
            assert (got, fields["content-type"]) == (status, "text/plain; charset=utf-8"), answer
            assert text in answer.decode(), answer
        assert peak_memory(server.pid()) < 512 << 20
        assert [counters(server, name)["stored"] for name in ("prometheus_metrics", "loki_logs")] == [0, 0]


def test_agents_keys_scopes_and_rate_limits():
    env = keys_variable()
    for name in "shop_a", "shop_b":
        env["WEIR_AUTH_KEYS"] += f",{name}:sender:{hashlib.sha256(name.encode()).hexdigest()}:events_per_second=1"
    with Server(env=env) as server:
        for name, path, body, throttled in ("shop_a", WRITE, SAMPLE, 503), ("shop_b", PUSH, LINE, 429):
            asked = {"wrong": 401, "analyst": 403, "shop_till": 404}
            assert {key: send(server, path, body, {"Authorization": f"Bearer {key}"}) for key in asked} == asked
            assert send(server, path, body, {"Authorization": "Bearer shop_till", "Weir-Stream": name}) == 204
            headers = {"Authorization": f"Bearer {name}", "Weir-Stream": name}
            assert [send(server, path, body * 500, headers) for _ in range(2)] == [204, throttled]
        assert query(server, "SELECT name FROM sys.streams ORDER BY 1") == [["shop_a"], ["shop_b"]]


def test_agents_a_percentile_counts_only_whole_scrapes():
    with Server() as server:
        def scrape(second, counts, host="a"):
            for le, count in counts.items():
                body = series("t_bucket", {"host": host, "le": le}, [(START_MS + second * 1000, count)])
                assert send(server, WRITE, body) == 204

        def percentiles():
            return [round(measure(server, "t_bucket", f"otel_percentile(delta, {q})"), 6) for q in (0.25, 0.75, 1)]
        scrape(0, {"2": 500, "10": 500, "+Inf": 500})
        scrape(1, {"2": 510, "10": 520, "+Inf": 520})
        assert percentiles() == [1, 6, 10]
        scrape(2, {"+Inf": 540, "10": 540})
        assert percentiles() == [1, 6, 10]
        scrape(2, {"2": 530})
        assert percentiles() == [0.666667, 2, 10]
        scrape(3, {"2": 0, "10": 40, "+Inf": 40})  # after a restart
        assert percentiles() == [1.333333, 6.8, 10]
        scrape(0, {"5e1": 0, "+Inf": 0}, "b")
        scrape(1, {"5e1": 0, "+Inf": 40}, "b")
        assert percentiles() == [2, 50, 50]


@pytest.mark.costly
def test_agents_prometheus_loses_and_doubles_nothing_through_a_killed_leader():
    def ask(expression, at_ms):
        parameters = urllib.parse.urlencode({"query": expression, "time": at_ms / 1000})
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query?{parameters}") as answer:
            return json.load(answer)["data"]["result"]

    def rows(statement):
        found = query(node, statement)
        return found if isinstance(found, list) else []

    def scrapes():
        return rows("SELECT epoch_ms(event_time) FROM prometheus_metrics WHERE event_type = 'up' ORDER BY 1")

    with Cluster(env=keys_variable(), headers=ADMIN) as cluster:
        cluster.start()
        leader, node, _ = cluster.roles()
        with prometheus(node.port, "till") as port:
            wait_for(lambda: len(scrapes()) >= 2, "the first scrapes")
            # A stopped leader leaves requests unanswered, so some are under way when it dies.
            leader.process.send_signal(signal.SIGSTOP)
            wait_for(lambda: node.metric("weir_http_body_bytes_in_flight") or len(scrapes()) >= 5, "a request")
            leader.kill()
            wait_for(lambda: len(scrapes()) >= 8, "later scrapes")
            (first,), (last,) = scrapes()[1], scrapes()[-1]
            theirs = sorted((sorted(one["metric"].items()), round(time * 1000), repr(float(value)))
                            for one in ask('{job="self"}[1h]', last) for time, value in one["values"])
            statement = (f"SELECT epoch_ms(event_time), CAST(_value AS TEXT) FROM prometheus_metrics "
                         f"WHERE epoch_ms(event_time) <= {last} AND _value ->> 'flags' IS NULL")
            wait_for(lambda: rows(f"SELECT count(*) FROM ({statement})") >= [[len(theirs)]], "every sample")
            events = [(ms, json.loads(text)) for ms, text in node.sql(statement, max_rows=100_000)]
            assert theirs == sorted((sorted({"__name__": one["event_type"], **one["attributes"]}.items()), ms,
                                     repr(float(one.get("value", one.get("non_finite"))))) for ms, one in events)

            span = f"epoch_ms(event_time) BETWEEN {first} AND {last} AND _value ->> '$.attributes.handler' = '/metrics'"
            for name, call, outer in (("prometheus_http_requests_total", "otel_rate(delta)", "sum("),
                                      ("prometheus_http_request_duration_seconds_bucket",
                                       "otel_percentile(delta, 0.9)", "histogram_quantile(0.9, ")):
                answer = ask(f'{outer}rate({name}{{handler="/metrics"}}[{last - first + 1}ms]))', last)
                assert math.isclose(measure(node, name, call, span), float(answer[0]["value"][1]), rel_tol=0.01)


def test_agents_grpc_is_explained():
    advice = "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf"
    with Chat() as chat, Server(env={**chat.env(), **QUICK}) as server:
        for _ in range(2):
            with socket.create_connection(("127.0.0.1", server.port), timeout=60) as client:
                client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
                assert advice in client.makefile().read()
        assert Path(server.log.name).read_text().count(advice) == 1
        chat.fires("sys.grpc_sender", "n1", advice)
        chat.resolves("sys.grpc_sender", "n1")
