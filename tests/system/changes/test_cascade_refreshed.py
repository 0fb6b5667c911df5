"""Removing one customer's data shows no reader a state that exists only on the way to another one."""
import contextlib
import http.client
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.archives import Vault, wait_for_state
from support.deletions import ANN, check_doctor, delete, files_with, wait_until_done
from support.harness import Server, wait_for, wait_live
from support.targets import Receiver, becomes, settings
from support.three_nodes import Cluster
from support.undoing import run

# A run takes as long as `work` says, and fails if that is no JSON.
PAYING = ("CREATE MATERIALIZED VIEW paying AS WITH RECURSIVE r(i) AS (SELECT CAST(json(steps) AS INTEGER) FROM work "
          "UNION ALL SELECT i - 1 FROM r WHERE i > 0) SELECT id AS g, email, 1 + (SELECT min(i) FROM r) AS events "
          "FROM members REFRESH EVERY 1h PRIMARY KEY (g)")
FLOWS = {
    "listed": "MATERIALIZED VIEW listed AS SELECT g, email FROM paying",
    "latest": "MATERIALIZED VIEW latest AS SELECT DISTINCT g, email FROM paying REFRESH EVERY 1h PRIMARY KEY (g)",
    "billed": "STREAM billed AS SELECT p.n FROM plays p JOIN paying m ON m.g = p.member",
    "unbilled": "STREAM unbilled AS SELECT p.n FROM plays p ANTI JOIN listed m ON m.g = p.member",
    "counted": "MATERIALIZED VIEW counted AS SELECT p.member, count(*) AS n FROM plays p "
               "JOIN latest FOR SYSTEM_TIME AS OF PROCTIME() m ON m.g = p.member GROUP BY p.member",
}
ERASE_ANN = "DELETE FROM members WHERE id = 1 CASCADE"
ENDLESS = "UPDATE work SET steps = '1000000000000'"


def create_pipeline(server):
    run(server, "CREATE TABLE members (id INTEGER PRIMARY KEY, email TEXT)",
        f"INSERT INTO members VALUES (1, '{ANN}'), (2, '2.{ANN}'), (3, '3.{ANN}'), (8, 'bob'), (9, 'eve')",
        "CREATE TABLE work (id INTEGER PRIMARY KEY, steps TEXT)", "INSERT INTO work VALUES (1, '0')",
        "CREATE STREAM plays (n INTEGER, member INTEGER, DEDUP KEY (n) WITHIN 1d) PARTITIONS 1", PAYING,
        *("CREATE " + flow for flow in FLOWS.values()), "CREATE SINK out FROM paying INTO hook IN PARTS")


def answer_of(server, statement, **members):
    return json.loads(server.sql_answer(statement, **members)[2])


def codes(answer):
    return [one["code"] for one in answer.get("warning_codes", [])]


def unhealthy(server):
    return dict(server.sql("SELECT name, health FROM sys.health WHERE health <> 'current'"))


def deleted_keys(hook):
    return {change["key"]["g"] for _, body in list(hook.messages) for change in json.loads(body) if not change["row"]}


@pytest.mark.costly
def test_cascade_takes_nothing_from_other_customers_while_the_leader_dies():
    with Receiver() as hook, Cluster(env=settings(hook.folder, hook=hook.url)) as cluster, \
            ThreadPoolExecutor() as pool:
        cluster.start()
        node = cluster.roles()[1]
        create_pipeline(node)
        becomes(lambda: len(hook.counts()), 5, "the sink's first rows")
        sent, stop = [], threading.Event()

        def send():
            while not stop.wait(0.01):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    if node.post("plays", json.dumps({"n": len(sent), "member": 8 + len(sent) % 2}))[0] == 200:
                        sent.append(len(sent))

        def goes_on():
            wanted = len(sent) + 5
            wait_for(lambda: len(sent) >= wanted or sending.done(), "more events")

        sending = pool.submit(send)
        try:
            for member in 3, 7:
                goes_on()
                node.sql(f"DELETE FROM members WHERE id = {member} CASCADE")
            wait_until_done(node)
            # The leader dies in a run that two DELETEs wait for, and nobody sends them again.
            node.sql(ENDLESS)
            deleting, listed = [], "SELECT count(DISTINCT id) FROM sys.deletions WHERE NOT done"
            for member in 1, 2:  # Each answers only at its time limit, which must also cover its search.
                erase = f"DELETE FROM members WHERE id = {member} CASCADE"
                deleting.append(pool.submit(node.sql, erase, timeout_ms=10_000))
                wait_for(lambda: node.sql(listed) == [[len(deleting)]] or deleting[-1].done(), "the DELETE waits")
            for answer in deleting:
                notes = {row[0]: row[3] for row in answer.result()}
                assert notes["paying"].startswith("not done yet"), notes
            becomes(lambda: node.sql("SELECT DISTINCT to_do FROM sys.deletions WHERE NOT done"),
                    [["wait for the run of a refreshed view"]], "what each node reports")
            assert "a DELETE waits" in answer_of(node, "CREATE MATERIALIZED VIEW v AS SELECT g FROM listed")["detail"]
            node.sql("UPDATE work SET steps = '0'")
            cluster.leader().kill()
            for one in cluster.nodes:
                if not one.is_running():
                    one.start()
            cluster.wait_until_whole()
            goes_on()
            wait_until_done(node)
            goes_on()
        finally:
            stop.set()
        sending.result()
        plays = cluster.same_rows("SELECT n FROM plays ORDER BY n")
        assert len(plays) >= len(sent) and cluster.same_rows("SELECT n FROM billed ORDER BY n") == plays
        assert cluster.same_rows("SELECT count(*) FROM unbilled") == [[0]]
        assert cluster.same_rows("SELECT sum(n) FROM counted") == [[len(plays)]]
        becomes(hook.counts, {8: 1, 9: 1}, "the sink has the other customers")
        assert deleted_keys(hook) <= {1, 2, 3} and unhealthy(node) == {}
        assert [files_with(one) for one in cluster.nodes] == [[], [], []]


def test_cascade_whose_refresh_fails_stops_the_readers_and_erases():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        create_pipeline(server)
        becomes(lambda: len(hook.counts()), 5, "the sink's first rows")
        run(server, "INSERT INTO plays VALUES (1, 8)", "UPDATE work SET steps = 'none'")
        assert server.sql_answer("REFRESH MATERIALIZED VIEW paying")[0] == 409
        erase = "DELETE FROM members WHERE id < 4 CASCADE"
        assert "stops_flows" in codes(answer_of(server, "EXPLAIN " + erase))
        assert "has failed" in delete(server, erase)["paying"]
        wait_until_done(server)
        assert files_with(server) == []
        assert unhealthy(server) == dict.fromkeys(["paying", "listed", "latest"], "incomplete") | \
            dict.fromkeys(["billed", "unbilled", "counted"], "stopped")
        server.sql("INSERT INTO plays VALUES (2, 8)")
        assert server.sql("SELECT count(*) FROM unbilled ALLOW STALE") == [[0]]
        assert "empty result" \
            in answer_of(server, "ALTER MATERIALIZED VIEW counted REBUILD WITH CURRENT TABLES")["detail"]
        becomes(lambda: "has no result" in str(server.sql("SELECT error FROM sys.sinks")), True, "the sink waits")
        assert len(hook.counts()) == 5

        run(server, "UPDATE work SET steps = '0'", "REFRESH MATERIALIZED VIEW paying",
            "REFRESH MATERIALIZED VIEW latest", "ALTER MATERIALIZED VIEW counted REBUILD WITH CURRENT TABLES")
        becomes(lambda: server.sql("SELECT * FROM counted ALLOW STALE"), [[8, 2]], "the rebuilt view")
        becomes(hook.counts, {8: 1, 9: 1}, "the sink goes on")
        server.kill()
        server.start()
        assert set(unhealthy(server)) == {"billed", "unbilled"}
        check_doctor(server)


def test_change_that_reads_an_outdated_refreshed_view_has_a_doubt():
    with Server() as server:
        run(server, "CREATE TABLE members (id INTEGER PRIMARY KEY)", "INSERT INTO members VALUES (1)",
            "CREATE TABLE cards (id INTEGER PRIMARY KEY, n INTEGER)", "INSERT INTO cards VALUES (2, 0)",
            "CREATE MATERIALIZED VIEW good AS SELECT id FROM members REFRESH EVERY 1h",
            "CREATE MATERIALIZED VIEW above AS SELECT id FROM good", "CREATE VIEW plain AS SELECT id FROM above")
        changes = ["DELETE FROM cards WHERE id NOT IN (SELECT id FROM good)",
                   "DELETE FROM cards WHERE id NOT IN (SELECT id FROM good) KEEP HISTORY",
                   "UPDATE cards SET n = 1 WHERE id NOT IN (SELECT id FROM plain)",
                   "INSERT INTO cards SELECT id, 0 FROM above"]
        explained = "EXPLAIN " + changes[0]
        assert codes(answer_of(server, explained, require_current=True)) == []
        for change in "INSERT INTO members VALUES (2)", "DELETE FROM members WHERE id = 1":
            server.sql(change)
            for statement in changes:
                refusal = answer_of(server, statement, require_current=True)
                assert "REFRESH MATERIALIZED VIEW good" in refusal["detail"], (statement, refusal)
            assert server.sql("SELECT * FROM cards") == [[2, 0]]
            assert codes(answer_of(server, explained)) == ["outdated_view", "would_be_refused"]
            assert codes(answer_of(server, explained + " ALLOW STALE")) == []
            assert codes(answer_of(server, "SELECT * FROM good", require_current=True)) == []
            server.sql("REFRESH MATERIALIZED VIEW good")
            assert codes(answer_of(server, explained)) == []
        server.sql("INSERT INTO members VALUES (3)")
        assert "REFRESH MATERIALIZED VIEW good" in answer_of(server, changes[2])["detail"]
        assert server.sql("SELECT id FROM good") == [[2]]


def test_flow_says_that_it_has_joined_a_table_between_truncate_and_load():
    with Server() as server:
        load, empty = "INSERT INTO members VALUES (1)", "DELETE FROM members WHERE true"
        run(server, "CREATE TABLE members (id INTEGER PRIMARY KEY)", load, "CREATE STREAM plays (member INTEGER)",
            "CREATE MATERIALIZED VIEW listed AS SELECT id FROM members",
            "CREATE STREAM billed AS SELECT p.member FROM plays p JOIN members m ON m.id = p.member",
            "CREATE MATERIALIZED VIEW counted AS SELECT p.member, count(*) AS n FROM plays p "
            "JOIN listed FOR SYSTEM_TIME AS OF PROCTIME() m ON m.id = p.member GROUP BY p.member",
            "INSERT INTO plays VALUES (1)")
        warning, = answer_of(server, empty)["warnings"]
        assert "billed" in warning and "counted" in warning
        run(server, load, "INSERT INTO plays VALUES (1)", "INSERT INTO members VALUES (2)")
        assert unhealthy(server) == {}
        run(server, empty, "INSERT INTO plays VALUES (1)", load)
        assert unhealthy(server) == {"billed": "incomplete", "counted": "incomplete"}
        run(server, "ALTER STREAM billed ACCEPT PARTIAL JOINS", "ALTER STREAM billed RESEND UNMATCHED EVENTS",
            "ALTER MATERIALIZED VIEW counted REBUILD WITH CURRENT TABLES")
        becomes(lambda: (unhealthy(server), server.sql("SELECT n FROM counted ALLOW STALE")), ({}, [[3]]), "the cure")


def test_undo_of_a_drop_refreshes_a_view_before_a_flow_joins_it():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE members (id INTEGER PRIMARY KEY, email TEXT)", "INSERT INTO members VALUES (1, 'a')",
            "CREATE TABLE work (id INTEGER PRIMARY KEY, steps TEXT)", "INSERT INTO work VALUES (1, '200000')",
            "CREATE STREAM plays (n INTEGER, member INTEGER)", PAYING,
            "CREATE " + FLOWS["counted"].replace("latest", "paying"), "INSERT INTO plays VALUES (1, 1)",
            "DROP TABLE members CASCADE")
        vault.undo(server, "members")
        wait_live(server, "counted")
        assert server.sql("SELECT * FROM counted") == [[1, 1]]
