"""Three nodes as their clients see them: any node serves any request, also while the leader changes."""
import contextlib
import hashlib
import http.client
import json
import os
import tempfile
import threading

import pytest

from support.harness import PATIENCE, wait_for, wait_live
from support.three_nodes import VIEW, Cluster, Load


@contextlib.contextmanager
def tail(node, path, last_id=None):
    """Yields the messages of a tail as (id, event, data)."""
    def messages(response):
        fields = {}
        for line in iter(response.readline, b""):
            name, _, value = line.decode().rstrip("\n").partition(": ")
            fields[name] = value
            if line == b"\n" and "data" in fields:
                yield fields.get("id"), fields.get("event"), json.loads(fields.pop("data"))
                fields = {}

    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE)) as connection:
        connection.request("GET", path, headers={**node.headers, **({"Last-Event-ID": last_id} if last_id else {})})
        response = connection.getresponse()
        assert response.status == 200, (node.name, path, response.status, response.read())
        yield messages(response)


def pairs(nodes):
    return [(one, other) for one in nodes for other in nodes if one is not other]


def own_writes_are_on_every_node(nodes, stream):
    """Nothing waits between a write through one node and a read through another."""
    last_id = None
    for number, (writer, reader) in enumerate(pairs(nodes) * 3):
        name = f"{stream}{number}"
        writer.sql(f"CREATE STREAM {name} (id TEXT)")
        with tail(reader, f"/v1/streams/{name}/tail"):
            writer.sql(f"DROP STREAM {name}")
        assert reader.request("GET", f"/v1/streams/{name}")[0] == 404

        status, answer = writer.post(stream, f'{{"event_id":"{number}"}}\n' * 2)
        assert (status, answer["accepted"], answer["duplicates"]) == (200, 1, 1), answer
        with tail(writer, f"/v1/streams/{stream}/tail" + ("" if last_id else "?from=beginning"), last_id) as messages:
            last_id, _, event = next(message for message in messages if "value" in message[2])
        assert event["value"] == {"event_id": str(number)}, event
        with tail(reader, f"/v1/streams/{stream}/tail", last_id):
            pass
        assert reader.sql(f"SELECT count(*) FROM {stream}") == [[number + 1]]
        assert writer.sql(f"SELECT count(*) FROM {stream}", min_index=answer["applied_index"]) == [[number + 1]]

        query = {"sql": f"SELECT {number}", "description": name}
        assert writer.request("PUT", "/v1/queries/q", json.dumps(query))[0] in (200, 201)
        assert reader.get("/v1/queries/q")["sql"] == query["sql"]


def test_cluster_any_node_serves_any_request_also_after_a_failover():
    """With a secret between the nodes, and an API key."""
    key = "the key of this test"
    with tempfile.NamedTemporaryFile("w", prefix="weir-secret-") as secret:
        print(os.urandom(32).hex(), file=secret, flush=True)
        env = {"WEIR_CLUSTER_SECRET_FILE": secret.name,
               "WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(key.encode()).hexdigest()}
        with Cluster(env, {"Authorization": "Bearer " + key}) as cluster:
            cluster.start()
            leader, follower, other = cluster.roles()
            assert follower.post("t", "{}", headers={"Authorization": "Bearer another"})[0] == 401
            own_writes_are_on_every_node(cluster.nodes, "t")
            once = {"Idempotency-Key": "k"}
            first = follower.post("t", '{"event_id":"keyed"}', headers=once)
            assert first[1]["accepted"] == 1, first
            assert other.request("GET", "/v1/streams/t/tail?from=0:999999:0")[0] == 400  # of another log
            page = leader.get("/v1/streams/t/events?from=beginning&limit=10")

            def answers_alike(node):
                assert node.post("t", '{"event_id":"keyed"}', headers=once) == first
                assert node.post("t", '{"event_id":"else"}', headers=once)[0] == 422
                status, _, body = node.request("POST", "/v1/streams/t/events?dry_run=true",
                                               '[{"event_id":"keyed"},{"event_id":"never"}]')
                assert (status, json.loads(body)["accepted"], json.loads(body)["duplicates"]) == (200, 1, 1), body
                rest = node.get("/v1/streams/t/events?from=" + page["next"])["events"]
                ids = [event["value"]["event_id"] for event in page["events"] + rest]
                assert ids == [str(number) for number in range(18)] + ["keyed"], ids

            for node in cluster.nodes:
                answers_alike(node)
            with tail(follower, "/v1/streams/t/tail") as messages:
                leader.kill()
                for node in follower, other:
                    answers_alike(node)
                assert other.post("t", '{"event_id":"after"}')[0] == 200
                assert next(data for _, _, data in messages if "value" in data)["value"] == {"event_id": "after"}
            own_writes_are_on_every_node([follower, other], "u")
            state = follower.state()
            assert state["elections"][0]["reason"] == f"{leader.name} was lost", state
            assert state["outlook"] == "If one more node fails, writes stop and queries continue.", state
            assert other.sql("SELECT name FROM sys.nodes WHERE role = 'away'") == [[leader.name]]


def test_cluster_nodes_are_killed_and_stopped_under_load():
    with Cluster() as cluster:
        cluster.start()
        load = Load(cluster).start()
        for role in 0, 1:
            for end in "kill", "stop":
                victim = cluster.roles()[role]
                with load.undisturbed(cluster.others(victim)):
                    getattr(victim, end)()
                    load.goes_on(cluster.others(victim))
                    cluster.start()
        load.goes_on()
        for node in cluster.nodes:  # a power failure
            node.process.kill()
        for node in cluster.nodes:
            node.process.wait()
        cluster.start()
        load.goes_on()
        load.check()


@pytest.mark.slow
def test_cluster_statements_survive_the_node_that_ran_them():
    with Cluster() as cluster:
        cluster.start()
        load = Load(cluster).start()

        # A stream that was dropped does not come back, also not with a node that restarts.
        leader, follower, _ = cluster.roles()
        leader.post("dropped", '{"event_id":"1"}')
        follower.sql("DROP STREAM dropped")
        leader.kill()
        cluster.start()
        assert cluster.same_rows("SELECT name FROM sys.streams") == [["s"]]

        # A view is built while the leader changes.
        assert load.send(leader, 20_000).status == 200
        leader, follower, _ = cluster.roles()
        creating = threading.Thread(target=follower.sql, args=(VIEW.format("later"),))
        creating.start()
        wait_for(lambda: leader.sql("SELECT name FROM sys.views WHERE name = 'later'"), "the build")
        leader.kill()
        creating.join()
        wait_live(follower, "later")
        load.views.append("later")
        cluster.start()

        # CREATE and DROP take two entries each. Their node dies at some point of a series, and the others finish.
        for role in 0, 1:
            victim = cluster.roles()[role]
            done = []

            def create_and_drop():
                with contextlib.suppress(OSError, http.client.HTTPException):
                    while True:
                        done.append(victim.sql("CREATE STREAM half (id TEXT)"))
                        victim.sql("DROP STREAM half")
            series = threading.Thread(target=create_and_drop)
            series.start()
            wait_for(lambda: len(done) > 3, "some statements")
            victim.kill()
            series.join()
            survivor = cluster.others(victim)[0]
            survivor.sql("CREATE STREAM IF NOT EXISTS half (id TEXT)")
            assert survivor.post("half", '{"id":"1"}')[1]["accepted"] == 1
            survivor.sql("DROP STREAM half")
            cluster.start()
            assert cluster.same_rows("SELECT name FROM sys.streams") == [["s"]]
        load.check()
