"""What webhooks and calls have in common: their limits, getting past a bad event, and OAuth2."""
import base64
import collections
import json
import tempfile
import threading
import urllib.parse

import pytest

from support.applying import applies
from support.calls import LETTERS, connection, has, refusal, sink
from support.harness import PATIENCE, Server, wait_for
from support.services import Service
from support.sinks import connections, private_file
from support.targets import becomes

STREAM = "CREATE STREAM s (n INTEGER) PARTITIONS 1"
HOOK = "CREATE SINK score FROM s INTO scorer"


def send(server, numbers):
    assert server.post("s", "".join(json.dumps({"n": n}) + "\n" for n in numbers))[0] == 200


def numbers_in(request):
    return [event["n"] for event in (request.json if isinstance(request.json, list) else [request.json])]


@pytest.mark.costly
def test_http_sinks_get_past_an_event_that_always_fails():
    ended, accepted = threading.Event(), collections.defaultdict(list)

    def answer(request):
        name = request.headers["weir-sink"]
        if 5 in numbers_in(request):
            return ended.wait(PATIENCE) if name.endswith("silent") else (int(name[-3:]), {}, {})
        accepted[name].extend(numbers_in(request))
        return {}
    with Service(answer) as service, \
            Server(env=connections(one={"url": service.url, "batch": False}, many={"url": service.url})) as server:
        server.sql(STREAM)
        send(server, range(100))
        sinks = {"batch_403": "many", "batch_500": "many"}
        for fault in "403", "429", "500", "504", "silent":
            sinks |= {f"call_{fault}": f"one RETURNING INTO answers_{fault}", f"hook_{fault}": "one CONCURRENCY 8"}
        for name, rest in sinks.items():
            server.sql(f"CREATE SINK {name} FROM s INTO {rest} ATTEMPTS 2 TIMEOUT 3s FROM BEGINNING")
        becomes(lambda: server.sql("SELECT name, state, written, refused FROM sys.sinks ORDER BY 1"),
                [[name, "running", 99, 1] for name in sorted(sinks)], "the sinks")
        ended.set()
        has(server, LETTERS, [5] * len(sinks))
        has(server, "SELECT count(*) FROM answers_429", [99])
        assert all(sorted(accepted[name]) == [n for n in range(100) if n != 5] for name in sinks), accepted


def test_http_sinks_get_past_a_bad_event_in_every_batch():
    bad, accepted = range(20, 2100, 100), collections.defaultdict(list)

    def answer(request):
        name = request.headers["weir-sink"]
        if any(n in bad for n in numbers_in(request)):
            return int(name[-3:]), {}, {}
        accepted[name].extend(numbers_in(request))
        return {}
    with Service(answer) as service, Server(env=connection(service.url)) as server:
        server.sql(STREAM)
        send(server, range(3000))
        sinks = {"many_500": " CONCURRENCY 8", "one_500": ""}
        for name, more in sinks.items():
            server.sql(f"CREATE SINK {name} FROM s INTO scorer ATTEMPTS 3{more} FROM BEGINNING")
        becomes(lambda: server.sql("SELECT name, state, written, refused FROM sys.sinks ORDER BY 1"),
                [[name, "running", 3000 - len(bad), len(bad)] for name in sinks], "the sinks")
        assert all(sorted(accepted[name]) == [n for n in range(3000) if n not in bad] for name in sinks)


def test_http_sinks_keep_the_id_of_a_batch_that_may_have_been_stored():
    ended, attempts = threading.Event(), collections.defaultdict(list)

    def answer(request):
        name = request.headers["weir-sink"]
        attempts[name].append(request.headers["webhook-id"])
        if len(attempts[name]) > 2:
            return {}
        return ended.wait(PATIENCE) if name == "silent" else (int(name[-3:]), {}, {})
    with Service(answer) as service, Server(env=connection(service.url)) as server:
        server.sql(STREAM)
        send(server, range(8))
        sinks = "hook_429", "hook_502", "hook_503", "hook_504", "silent"
        for name in sinks:
            server.sql(f"CREATE SINK {name} FROM s INTO scorer ATTEMPTS 1 TIMEOUT 1s FROM BEGINNING")
        has(server, "SELECT written FROM sys.sinks", [8] * len(sinks))
        ended.set()
        assert [len(set(attempts[name])) for name in sinks] == [1] * len(sinks), attempts


def test_http_sinks_a_webhook_waits_through_an_outage_that_answers_500():
    def answer(_):
        return (500 if len(service.requests) < 12 else 200), {}, {}
    with Service(answer) as service, Server(env=connection(service.url)) as server:
        server.sql(STREAM)
        send(server, range(8))
        server.sql(HOOK + " ATTEMPTS 1 FROM BEGINNING")
        becomes(lambda: sink(server, "written, refused"), [8, 0], "the sink")


def test_http_sinks_repeat_a_timeout_on_a_reused_connection_only_by_their_limits():
    gate = threading.Event()
    with Service(lambda r: r.json["n"] == 0 or gate.wait(PATIENCE)) as service, \
            Server(env=connection(service.url)) as server:
        server.sql(STREAM)
        send(server, range(2))
        server.sql(HOOK + " RETURNING INTO scored CONCURRENCY 1 TIMEOUT 1s RATE 1 PER 3s FROM BEGINNING")
        wait_for(lambda: len(service.requests) > 2, "a second attempt")
        gate.set()
        assert service.requests[2].at - service.requests[1].at > 1.5


def test_http_sinks_name_the_event_that_they_wait_for():
    with Service(lambda r: (403 if r.json["n"] == 1 else 200, {}, {})) as service, \
            Server(env=connection(service.url)) as server:
        server.sql(STREAM)
        server.sql(HOOK + " RETURNING INTO scored ATTEMPTS 1")
        send(server, range(3))
        becomes(lambda: sink(server, "error LIKE '%403%offset 1.%RESUME SINK score SKIP', refused"), [1, 0], "it waits")
        server.sql("RESUME SINK score SKIP")
        has(server, "SELECT input.n FROM scored ORDER BY 1", [0, 2])
        has(server, LETTERS, [1])


def test_http_sinks_repeat_each_batch_under_way_with_its_id():
    gate = threading.Event()
    with Service(lambda r: 1 in numbers_in(r) or gate.wait(PATIENCE)) as service, \
            Server(env=connection(service.url)) as server:
        server.sql(STREAM)
        server.sql(HOOK + " CONCURRENCY 3 TIMEOUT 2m")
        for n in range(4):
            send(server, [n, n + 10])
            becomes(lambda: len(service.requests), n + 1, "the batches")
        send(server, [4])
        server.kill()
        gate.set()
        server.start()
        becomes(lambda: sink(server, "written"), [9], "the sink")
        batches = {(r.headers["webhook-id"], *numbers_in(r)) for r in service.requests}
        assert sorted(batch[1:] for batch in batches) == [(0, 10), (1, 11), (2, 12), (3, 13), (4,)]


def test_http_sinks_have_limits_where_those_apply():
    gate = threading.Event()
    with Service(lambda _: gate.wait(PATIENCE)) as service, tempfile.TemporaryDirectory() as folder, \
            Server(env=connections(scorer={"url": service.url}, out={"url": "file://" + folder})) as server:
        script = f"{STREAM}; CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM s GROUP BY n; {HOOK}"
        for clauses in " CONCURRENCY 8 RATE 5 PER 1s ATTEMPTS 8", "", " TIMEOUT 1s":
            assert applies(server, script + clauses) and sink(server, "statement") == [HOOK + clauses]
        send(server, [1])
        has(server, "SELECT n FROM v", [1])  # during the first pass, it could be written twice
        server.sql("CREATE SINK rows FROM v INTO scorer TIMEOUT 1s")
        has(server, "SELECT count(*) FROM sys.sinks WHERE error LIKE '%within 1 s%'", [2])
        gate.set()
        has(server, "SELECT written FROM sys.sinks", [1, 1])
        for rest, why in [("s INTO scorer CACHE 1h", "needs RETURNING INTO"), ("v INTO scorer RATE 1", "for streams"),
                          ("s INTO out('f') TIMEOUT 1s", "HTTP address"),
                          ("s INTO scorer ATTEMPTS 0 RETURNING INTO a", "at least 1")]:
            assert why in refusal(server, "CREATE SINK other FROM " + rest), rest


def test_http_sinks_alerts_and_traces_log_in_with_oauth2():
    valid, heard, is_down = set(), set(), [True]

    def answer(request):
        said = request.headers.get("Authorization", "")
        if request.target != "/token":
            if said.removeprefix("Bearer ") not in valid:
                return 401, {}, {}
            heard.add(request.headers.get("weir-sink", request.target))
            return {}
        if is_down[0] or said != "Basic " + base64.b64encode(b"shop:s%26cret").decode():
            return 401, {"error": "invalid_client", "error_description": "not s&cret"}, {}
        assert dict(urllib.parse.parse_qsl(request.body.decode())) == {"grant_type": "client_credentials",
                                                                       "scope": "a b"}
        token = f"t{request.at}"
        valid.add(token)
        return {"token_type": "Bearer", "access_token": token, "expires_in": "3600"}
    with Service(answer) as service, tempfile.TemporaryDirectory() as folder:
        scorer = {"url": service.url, "token_url": service.url + "/token", "client_id": "shop", "scope": "a b",
                  "client_secret_file": private_file(folder + "/secret", "s&cret")}
        with Server(env={**connections(scorer=scorer), "WEIR_TRACES_TO": "scorer"}) as server:
            server.sql(STREAM)
            server.sql(HOOK + " RETURNING INTO scored ATTEMPTS 1")
            send(server, range(20))
            becomes(lambda: sink(server, "error LIKE '%OAuth2 server answered 401: not (hidden)%'"), [1], "the error")
            is_down[0] = False
            has(server, "SELECT count(*) FROM scored", [20])
            valid.clear()
            send(server, range(20))
            has(server, "SELECT count(*) FROM scored", [40])
            assert len({r.headers["Authorization"] for r in service.requests if "weir-sink" in r.headers}) == 2
            server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS c FROM s")
            server.sql("CREATE SINK events FROM s INTO scorer FROM BEGINNING")
            server.sql("CREATE SINK rows FROM v INTO scorer")
            server.sql("CREATE ALERT a AS SELECT 1 TO scorer")
            sampled = {"traceparent": f"00-{'1' * 32}-{'2' * 16}-01", "Content-Type": "application/json"}
            assert server.request("POST", "/v1/streams/s/events", "{}", sampled)[0] == 200
            becomes(lambda: heard, {"score", "events", "rows", "/", "/v1/traces"}, "all senders")
