"""OTLP, Elasticsearch and Influx requests, and envelopes. tests/interop/senders.py runs the real programs."""
import base64
import contextlib
import gzip
import json

from support.foreign import START_NS, export_request, field, log_record, rsyslog
from support.harness import Server, wait_for
from support.keys import keys_variable
from support.senders import JSON, PROTOBUF, START, query
from support.three_nodes import Cluster


def bulk(server, lines, path="/es/_bulk", headers=None):
    body = "".join((line if isinstance(line, str) else json.dumps(line)) + "\n" for line in lines)
    status, fields, answer = server.request("POST", path, body, {**JSON, **(headers or {})})
    assert (status, fields["x-elastic-product"]) == (200, "Elasticsearch"), answer
    answer = json.loads(answer)
    statuses = [item[action]["status"] for item in answer["items"] for action in item]
    assert all(isinstance(item[action]["_index"], str) for item in answer["items"] for action in item)
    assert answer["errors"] == any(one != 201 for one in statuses)
    return statuses


def test_senders_otlp():
    with Server() as server:
        body = gzip.compress(export_request(log_record(START_NS + n, f"line {n}") for n in range(2000)))
        status, headers, answer = server.request("POST", "/v1/logs", body, {**PROTOBUF, "Content-Encoding": "gzip"})
        assert (status, headers["content-type"], answer) == (200, "application/x-protobuf", b"")
        assert query(server, "SELECT event_time, event_type, key, count(DISTINCT payload ->> 'body') FROM otel_logs "
                             "GROUP BY 1, 2, 3") == [[START, "INFO", "shop", 2000]]

        body = export_request([log_record(START_NS, "good"), b"\x0a\x05", log_record(START_NS, b"\xff")])
        status, _, answer = server.request("POST", "/v1/logs", body, {**PROTOBUF, "Weir-Stream": "app"})
        assert status == 200 and b"\x08\x02\x12" in answer and b"2 of 3 records" in answer, answer
        assert query(server, "SELECT count(*), min(hex(raw)) FROM app_dead_letters") == [[2, "0A05"]]
        assert server.request("POST", "/v1/logs", b"\x0a\x05", PROTOBUF)[0] == 400
        assert server.request("POST", "/v1/logs", b"", PROTOBUF)[0] == 200
        assert server.request("POST", "/v1/logs", b"{}")[0] == 415

        span = {"traceId": "01", "spanId": "02", "name": "pay", "startTimeUnixNano": str(START_NS)}
        body = json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": [span, span, {"spanId": "x"}]}]}]})
        answer = json.loads(server.request("POST", "/v1/traces", body, JSON)[2])
        assert answer["partialSuccess"]["rejectedSpans"] == "1", answer
        assert query(server, "SELECT event_id, event_type, event_time FROM otel_traces") == [["01-02", "pay", START]]

        points = [{"timeUnixNano": START_NS, "asInt": n} for n in (1, 2, 1)]
        metrics = [{"name": "orders", "sum": {"dataPoints": points}}]
        body = json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]})
        assert server.request("POST", "/v1/metrics", body, JSON)[::2] == (200, b"{}")
        assert query(server, "SELECT min(event_time), sum(payload ->> 'value') FROM otel_metrics") == [[START, 3]]


def test_senders_events_that_grow_in_translation():
    with Server() as server:
        def send(count):
            body = export_request([b""] * count, service="s" * 100_000)
            return server.request("POST", "/v1/logs", body, PROTOBUF)[0]
        assert (send(25), send(400)) == (200, 413)
        assert query(server, "SELECT count(*) FROM otel_logs") == [[25]]


def test_senders_elasticsearch():
    with Server(env={"WEIR_HTTP_ELASTICSEARCH_VERSION": "9.1.0"}) as server:
        for path in ("/es", "/es/"):
            assert json.loads(server.request("GET", path)[2])["version"]["number"] == "9.1.0"
        assert json.loads(server.request("GET", "/es/_license?human=false")[2])["license"]["status"] == "active"
        for method, path in (("HEAD", "_index_template/filebeat-9.1.0"), ("GET", "_ilm/policy/filebeat"),
                             ("GET", "_nodes/http"), ("PUT", "_ingest/pipeline/p"), ("PUT", "logs")):
            assert server.request(method, "/es/" + path)[0] == 200, path
        for method, path in (("GET", "logs/_search"), ("POST", "logs/_update/1"), ("POST", "logs"), ("DELETE", "logs")):
            status, headers, _ = server.request(method, "/es/" + path)
            assert (status, headers["content-type"]) == (400, "application/json"), path

        one, other = {"@timestamp": START, "timestamp": "2001-01-01T00:00:00Z"}, {"@timestamp": START, "n": 2}
        action = {"create": {"_index": "logs-2023.11.14", "_id": "a"}}
        lines = [action, one, {"index": {}}, {"time": START}, action, one, action, other, action, "{broken",
                 {"delete": {"_index": "logs", "_id": "a"}}, {"index": {"_index": "sys"}}, {}]
        assert bulk(server, lines, "/es/audit/_bulk") == [201, 201, 201, 201, 400, 400, 400]
        assert query(server, "SELECT event_id, event_time FROM logs") == [["a", START]] * 2
        assert query(server, "SELECT event_time FROM audit") == [[START]]
        assert query(server, "SELECT count(*) FROM logs_dead_letters") == [[2]]
        assert server.request("POST", "/es/_bulk", "nonsense\n", JSON)[0] == 400

        # A stream that a deletion creates also reads @timestamp.
        assert bulk(server, [{"delete": {"_id": "a"}}], "/es/emptied/_bulk") == [400]
        assert bulk(server, [{"index": {}}, other], "/es/emptied/_bulk") == [201]
        assert query(server, "SELECT event_time FROM emptied") == [[START]]

        statuses = [server.request("PUT", "/es/logs/_doc/b%2Fc", body, JSON)[0] for body in ("{\n}", "{\n}", "[")]
        assert statuses == [201, 200, 400]
        assert query(server, "SELECT count(*) FROM logs WHERE event_id = 'b/c'") == [[1]]

        # More than the loop decodes, and more errors than a native response lists.
        server.sql("CREATE STREAM typed (n INTEGER CHECK (n % 2 = 0))")
        lines = [line for n in range(3000) for name in ("many", "typed")
                 for line in ({"index": {"_index": name}}, {"n": n, "pad": "x" * 20})]
        assert bulk(server, lines) == [201, 201, 201, 400] * 1500
        assert query(server, "SELECT (SELECT count(*) FROM many), count(*) FROM typed") == [[3000, 1500]]


def test_senders_elasticsearch_answers_have_their_required_members():
    with Server() as server:
        def ask(method, path, body=None):
            return json.loads(server.request(method, "/es/" + path, body, JSON)[2])

        shards = {"total": 1, "successful": 1, "failed": 0}
        assert ask("PUT", "logs") == {"acknowledged": True, "shards_acknowledged": True, "index": "logs"}
        assert ask("PUT", "logs/_doc/a", "{}") == {"_index": "logs", "_id": "a", "_version": 1, "result": "created",
                                                   "_shards": shards, "_seq_no": 0, "_primary_term": 1}
        items = ask("POST", "logs/_bulk", '{"index":{}}\n{}\n')["items"]
        assert items == [{"index": {"_index": "logs", "status": 201}}]
        assert ask("POST", "logs/_refresh") == {"_shards": shards}
        assert set(ask("GET", "")["version"]) == {
            "number", "build_date", "build_flavor", "build_hash", "build_snapshot", "build_type", "lucene_version",
            "minimum_index_compatibility_version", "minimum_wire_compatibility_version"}
        assert set(ask("GET", "_cluster/health")) == {
            "cluster_name", "status", "timed_out", "number_of_nodes", "number_of_data_nodes", "active_primary_shards",
            "active_shards", "relocating_shards", "initializing_shards", "unassigned_shards",
            "unassigned_primary_shards", "delayed_unassigned_shards", "number_of_pending_tasks",
            "number_of_in_flight_fetch", "task_max_waiting_in_queue_millis", "active_shards_percent_as_number"}


def test_senders_influx():
    with Server() as server:
        assert (server.request("GET", "/ping")[0], server.request("GET", "/health")[0]) == (204, 200)
        assert server.request("POST", "/query", "q=CREATE+DATABASE+%22telegraf%22")[0] == 200
        assert server.request("GET", "/query?q=SELECT+1")[0] == 400
        assert server.request("POST", "/write?db=m", "cpu v=1i\ncpu v=1i")[0] == 204
        for path in ("/write?db=m&precision=s", "/api/v2/write?org=o&bucket=m/autogen&precision=s"):
            assert server.request("POST", path, "mem,host=a v=1i 1700000000\nmem,host=b v=2i 1700000000")[0] == 204
        assert query(server, "SELECT event_type, sum(payload ->> '$.fields.v') FROM m GROUP BY 1 ORDER BY 1") == \
            [["cpu", 2], ["mem", 3]]
        assert query(server, "SELECT DISTINCT event_time FROM m WHERE event_type = 'mem'") == [[START]]
        status, _, answer = server.request("POST", "/write?db=m", 'disk v=1\n{"v":1}')
        assert status == 400 and json.loads(answer)["error"].startswith("partial write: 1 of 2"), answer
        assert query(server, "SELECT raw FROM m_dead_letters") == [['{"v":1}']]
        assert server.request("POST", "/write?db=m&precision=d", "cpu v=1")[0] == 400


def test_senders_envelopes_and_queries_by_get():
    with Server() as server:
        body = '{"metrics":[{"timestamp":1700000000},{"timestamp":1700000000}]}\n{"other":1}'
        for options in ("&dry_run=true", ""):
            answer = json.loads(server.request("POST", "/v1/streams/m/events?each=$.metrics" + options, body)[2])
            assert (answer["accepted"], [error["index"] for error in answer["errors"]]) == (2, [2]), answer
        assert server.request("POST", "/v1/streams/m/events?each=metrics", body)[0] == 400
        assert query(server, "DROP STREAM m") == 400
        assert query(server, "SELECT event_time FROM m") == [[START]] * 2
        assert server.request("GET", "/v1/sql?format=csv&query=SELECT+1+AS+n", None, JSON)[2].split() == [b"n", b"1"]
        assert server.request("GET", "/v1/sql")[0] == 400


def test_senders_keys_and_scopes():
    with Server(env=keys_variable()) as server:
        key = {"Authorization": "ApiKey " + base64.b64encode(b"id:shop_till").decode()}
        assert server.request("GET", "/es", None, key)[0] == 200
        assert bulk(server, [line for name in ("other", "shop_a") for line in ({"index": {"_index": name}}, {})],
                    headers=key) == [404, 201]
        assert bulk(server, [{"index": {"_index": "other"}}, {}], headers=key) == [404]
        logs = export_request([log_record(START_NS, "x")])
        assert server.request("POST", "/v1/logs", logs, {**PROTOBUF, **key})[0] == 404
        assert server.request("POST", "/v1/logs", logs, {**PROTOBUF, **key, "Weir-Stream": "shop_b"})[0] == 200
        status, _, answer = server.request("POST", "/v1/logs", logs, PROTOBUF)
        assert status == 401 and answer.startswith(b"\x08\x10\x12"), answer
        asked = {"db=shop_c&u=x&p=shop_till": 204, "db=other&p=shop_till": 404, "db=a&p=analyst": 403, "db=a&p=x": 401}
        assert {text: server.request("POST", "/write?" + text, "m v=1")[0] for text in asked} == asked
        assert query(server, "SELECT name FROM sys.streams ORDER BY 1") == [["shop_a"], ["shop_b"], ["shop_c"]]


def test_senders_through_a_follower():
    with Cluster() as cluster:
        cluster.start()
        follower = cluster.roles()[1]

        def is_answered():
            return follower.request("POST", "/v1/logs", export_request([field(12, "a"), b"\x0a"]), PROTOBUF)[0] == 200
        wait_for(is_answered, "a response that is not temporary")
        wait_for(lambda: query(follower, "SELECT DISTINCT hex(raw) FROM otel_logs_dead_letters") == [["0A"]],
                 "the dead letter")


def test_senders_rsyslog():
    with Server(env=keys_variable()) as server, contextlib.ExitStack() as stack:
        for stream, options, count in (("system", "", 5), ("syslog", 'bulkmode="on" searchIndex="syslog"', 500)):
            stack.enter_context(rsyslog(server.port, "till", options))(range(count))
            statement = f"SELECT min(event_time), count(DISTINCT payload ->> 'message') FROM {stream}"
            wait_for(lambda: query(server, statement) == [[START, count]], f"all messages in {stream}")


def test_senders_an_action_may_have_further_members():
    with Server() as server:
        action = {"index": {"_index": "logs-2026.03.05", "pipeline": None}, "attempts": 0}
        assert bulk(server, [action, {"message": "a"}, action, {"message": "b"}]) == [201, 201]
        assert server.request("POST", "/es/logs/_bulk", '{"index":{},"delete":{}}\n{}\n', JSON)[0] == 400
        assert query(server, "SELECT payload ->> 'message' FROM logs ORDER BY 1") == [["a"], ["b"]]
