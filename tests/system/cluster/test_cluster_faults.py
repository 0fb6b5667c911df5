"""Three nodes under load, with faults that end no process: suspensions, cut links, bad disks, wrong clocks."""
import contextlib
import http.client
import json
import os
import time

import pytest

from support.disks import fill, small_disk
from support.harness import PATIENCE, wait_for
from support.three_nodes import Cluster, Load


def count_and_staleness(node):
    status, headers, body = node.sql_answer("SELECT count(*) FROM s")
    assert status == 200, body
    return json.loads(body)["rows"][0][0], headers.get("weir-stale-ms")


def refuses_writes(load, node, missing):
    wait_for(lambda: all(node.view_of(one)["role"] == "away" for one in missing), "the others are away")
    refused = load.send(node, 1)
    assert refused.status == 503 and all(one.name in refused.answer["detail"] for one in missing), refused
    assert not node.is_ready()


@pytest.mark.costly
def test_cluster_a_suspended_leader_does_not_answer_from_the_past():
    with Cluster() as cluster:
        cluster.start()
        load = Load(cluster).start()
        for number in range(3):
            leader, *others = cluster.roles()
            assert leader.post("marks", f'{{"event_id":"before {number}"}}')[0] == 200
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", leader.port, timeout=PATIENCE)) as reader:
                with load.undisturbed(others), leader.suspended():
                    cluster.leader(among=others)
                    assert others[0].post("marks", f'{{"event_id":"during {number}"}}')[0] == 200
                    if number == 0:  # long enough for its links to be closed
                        wait_for(lambda: others[0].view_of(leader)["last_contact_ms"] > 3500, "silence")
                    reader.request("POST", "/v1/sql", "SELECT count(*) FROM marks")  # the first thing that it sees
                answer = reader.getresponse()
                assert json.loads(answer.read())["rows"] == [[2 * number + 2]], answer.getheaders()
            cluster.wait_until_whole()
        load.check()


@pytest.mark.slow
def test_cluster_links_are_cut():
    with Cluster() as cluster:
        cluster.start()
        load = Load(cluster).start()
        cluster.restart_behind_proxies()

        # A connection loses requests and breaks, and the leader stays. They are sent again.
        leader, follower, other = cluster.roles()
        for _ in range(3):
            with load.undisturbed(cluster.nodes), cluster.cut(leader, follower) as proxies:
                wait_for(lambda: sum(proxy.lost_bytes for proxy in proxies) > 4000, "lost requests")

        # Two nodes cannot reach each other, so the third one has to lead.
        leader, follower, other = cluster.roles()
        with cluster.cut(leader, follower), load.undisturbed([leader, other]):
            load.goes_on()
            assert cluster.leader() is other
        cluster.wait_until_whole()

        # The leader is cut off. It does not know at once, and must not pass off its old rows as current.
        leader, *others = cluster.roles()
        with load.undisturbed(others), cluster.cut(leader, *others):
            assert count_and_staleness(leader)[1] is not None
            cluster.leader(among=others)
            load.goes_on(others)
            refuses_writes(load, leader, others)
        cluster.wait_until_whole()
        load.goes_on()
        load.check()


def test_cluster_a_node_that_is_behind_inserts_no_part_of_a_query() -> None:
    with Cluster() as cluster:
        cluster.start()
        for name in "source", "target":
            cluster.leader().sql(f"CREATE STREAM {name} (n INTEGER)")
        cluster.restart_behind_proxies()
        leader, follower, other = cluster.roles()
        cluster.same_rows("SELECT count(*) FROM source, target")
        inserts = "INSERT INTO target SELECT n FROM source", "INSERT INTO target SELECT * FROM source"
        with cluster.cut(follower, leader, other):
            assert leader.post("source", '{"n":1}\n' * 10)[1]["accepted"] == 10
            for insert in inserts:
                status, _, body = follower.sql_answer(insert)
                assert status == 503 and b"nothing was inserted" in body, body
        cluster.wait_until_whole()
        assert cluster.same_rows("SELECT count(*) FROM source") == [[10]]
        assert [follower.sql(insert) for insert in inserts] == [[[10]], [[10]]]


def test_cluster_a_minority_reads_and_says_who_is_missing():
    with Cluster(with_faults=True) as cluster:
        cluster.start()
        load = Load(cluster)
        leader, alone, other = cluster.roles()
        load.send(leader, 10)
        assert count_and_staleness(alone) == (10, None)
        leader.kill()
        other.kill()
        for seconds_down in 0, 3600:
            if seconds_down:
                alone.kill()
                alone.env["WEIR_TEST_SECONDS_AHEAD"] = str(seconds_down)
                alone.start()
                wait_for(lambda: alone.state() and alone.state()["shards"][0]["ready"], "its tables")
            refuses_writes(load, alone, [leader, other])
            count, stale_ms = count_and_staleness(alone)
            assert count == 10 and int(stale_ms) > seconds_down * 1000
            headers = alone.request("GET", "/v1/streams/s/events?from=beginning")[1]
            assert "weir-stale-ms" in headers and headers["x-behind"] == "true", headers
            for statement in "CREATE STREAM t (id TEXT)", "DROP STREAM IF EXISTS t":
                assert alone.sql_answer(statement)[0] == 503, statement
        alone.stop()
        del alone.env["WEIR_TEST_SECONDS_AHEAD"]
        cluster.start()
        load.check()


@pytest.mark.costly
def test_cluster_a_hung_disk_stops_only_its_node():
    with Cluster(with_faults=True) as cluster:
        cluster.start()
        load = Load(cluster).start()
        for role in 0, 1:
            victim = cluster.roles()[role]
            others = cluster.others(victim)
            with load.undisturbed(others), victim.hung_disk():
                wait_for(lambda: others[0].view_of(victim).get("problem") == "its disk does not respond",
                         "the others know")
                cluster.leader(among=others)
                load.goes_on(others)
                assert not victim.is_ready() and not others[0].state()["highly_available"]
            cluster.wait_until_whole()
        load.check()


@pytest.mark.slow
def test_cluster_full_disks_stop_writes_only_without_a_majority():
    with small_disk("400m") as a, small_disk("400m") as b, small_disk("400m") as c, Cluster(disks=[a, b, c]) as cluster:
        cluster.start()
        load = Load(cluster).start()

        def is_known_as_full(node):
            return cluster.others(node)[0].view_of(node).get("problem") == "its disk is full"

        for role in 0, 1:
            victim = cluster.roles()[role]
            others = cluster.others(victim)
            with load.undisturbed(others):
                ballast = fill(victim.data)
                wait_for(lambda: is_known_as_full(victim), "the others know")
                cluster.leader(among=others)
                assert not victim.is_ready()
            os.unlink(ballast)
            cluster.wait_until_whole()

        ballasts = [fill(node.data) for node in cluster.nodes]
        wait_for(lambda: all(map(is_known_as_full, cluster.nodes)), "all know")
        for node in cluster.nodes:
            refused = load.send(node, 1)
            assert (refused.status, refused.answer["code"]) == (503, "disk_full"), refused
            assert count_and_staleness(node)[0] > 0
        for ballast in ballasts:
            os.unlink(ballast)
        load.goes_on()
        load.check()


def test_cluster_one_wrong_clock_does_not_move_the_log():
    def stamps_the_present(node):
        status, answer = node.post("t", json.dumps({"ts": int(time.time() * 1000)}))
        assert (status, answer["accepted"]) == (200, 1), (node.name, answer)
        [[seconds]] = node.sql("SELECT max(unixepoch(_append_time)) FROM t")
        assert abs(seconds - time.time()) < 3600, (node.name, seconds - time.time())

    with Cluster(with_faults=True) as cluster:
        wrong, right, third = cluster.nodes  # the first one founds the cluster
        for days in 2, -2:
            wrong.env["WEIR_TEST_SECONDS_AHEAD"] = str(days * 86_400)
            cluster.start()
            wrong.sql("CREATE STREAM IF NOT EXISTS t (ts TIMESTAMP, EVENT TIME ts MAX FUTURE 1h)")
            warning = f"the clock of n1 is 2 days {'ahead of' if days > 0 else 'behind'}"
            for node in cluster.nodes:
                wait_for(lambda: warning in node.command("status") and warning in node.output(), "a warning")
                assert [one["name"] for one in node.state()["nodes"] if "warning" in one] == ["n1"]
                assert abs(node.sql("SELECT now() + 0")[0][0] / 1000 - time.time()) < 3600
            for leader in right, wrong:
                cluster.make_leader(leader)
                for node in cluster.nodes:
                    stamps_the_present(node)
            third.kill()  # of two clocks that differ, the one that the majority agreed with still counts
            for leader in right, wrong:
                cluster.make_leader(leader)
                for node in right, wrong:
                    stamps_the_present(node)
            wrong.stop()
