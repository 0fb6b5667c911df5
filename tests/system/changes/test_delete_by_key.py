"""A table's DELETE by whole keys: it hides the history at once, and a shared round erases the bytes."""
import json
import os
import random
import tempfile
import uuid
from typing import Any

import pytest

from support.archives import Vault, wait_for_state
from support.deletions import ANN, check_doctor, delete, files_having, files_with, send, wait_until_done
from support.harness import Server, wait_for, wait_live
from support.kafka_port import KafkaServer, kcat
from support.postgres import PostgresServer, connect
from support.targets import Receiver, becomes, settings
from support.three_nodes import Cluster

PEOPLE = "CREATE TABLE people (id TEXT PRIMARY KEY, address TEXT, n INTEGER)"
STREET = "12 Quince Street"
ERASE = f"DELETE FROM people WHERE id = '{ANN}'"


def fill(server: Any) -> None:
    server.sql(PEOPLE)
    server.sql("CREATE INDEX ON people (address)")
    for n in range(3):
        send(server, "people", [{"id": "bob", "address": "b", "n": n}, {"id": ANN, "address": STREET, "n": n}])
    send(server, "people", [{"id": ANN, "address": STREET, "n": 3}])


def history(server: Any) -> list[Any]:
    return list(server.sql('SELECT id, n FROM "people (changes)" ORDER BY n, id'))


def hurry_round(server: Any) -> None:
    """Any new definition closes the round."""
    server.sql("CREATE STREAM passing (n INTEGER)")
    server.sql("DROP STREAM passing")
    wait_until_done(server)


def test_delete_by_key_hides_the_history_from_every_reader_and_keeps_a_new_row() -> None:
    with KafkaServer() as server:
        fill(server)
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM people")
        wait_live(server, "total")
        assert delete(server, ERASE)["people"] == 1 and delete(server, ERASE)["people"] == 0
        assert server.sql("SELECT n FROM total") == [[1]]
        send(server, "people", [{"id": ANN, "address": "new", "n": 9}])
        for _ in range(2):
            assert history(server) == [["bob", 0], ["bob", 1], ["bob", 2], [ANN, 9]]
            assert server.sql('SELECT count(*) FROM "people (changes)"') == [[4]]
            events = server.request("GET", "/v1/streams/people/events")[2].decode()
            records = kcat(server.kafka, "-C", "-t", "people", "-e", "-q").decode()
            for text in events, records:
                assert STREET not in text and (text.count("bob"), text.count(ANN)) == (3, 1), text
            hurry_round(server)
        assert server.sql("SELECT deleted FROM sys.deletions ORDER BY time, deleted DESC") == [[1], [0]]
        assert server.sql("SELECT id, n FROM people ORDER BY n") == [["bob", 2], [ANN, 9]]
        assert files_with(server, STREET) == []
        check_doctor(server)


@pytest.mark.costly
@pytest.mark.parametrize("is_killed", [False, True])
def test_delete_by_key_erases_within_a_minute_without_any_other_statement(is_killed: bool) -> None:
    with Server() as server:
        fill(server)
        delete(server, ERASE)
        if is_killed:
            server.kill()
            server.start()
            assert history(server) == [["bob", 0], ["bob", 1], ["bob", 2]]
        wait_for(lambda: server.sql("SELECT done FROM sys.deletions") == [[True]], "the round", 60)
        assert files_with(server) == files_with(server, STREET) == []


@pytest.mark.costly
def test_delete_by_key_hides_the_row_from_a_sink_that_resumes_before_the_bytes_are_gone() -> None:
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        def wait_for_equal_rows() -> None:
            becomes(lambda: {key: row["address"] for key, row in hook.rows_by("id").items()},
                    dict(server.sql("SELECT id, address FROM people")), "the target")

        server.sql(PEOPLE)
        server.sql("CREATE SINK out FROM people INTO hook")
        send(server, "people", [{"id": name, "address": "old"} for name in (ANN, "bob", "cem")])
        wait_for_equal_rows()
        server.sql("PAUSE SINK out")
        # The target has two of the deleted keys, and one of those comes back.
        send(server, "people", [{"id": name, "address": STREET} for name in (ANN, "cem", "dora")])
        send(server, "people", [{"id": "bob", "address": "moved"}])
        assert delete(server, f"DELETE FROM people WHERE id IN ('{ANN}', 'cem', 'dora')")["people"] == 3
        send(server, "people", [{"id": "cem", "address": "new"}])
        server.sql("RESUME SINK out")  # This does not close the round.
        wait_for_equal_rows()
        hurry_round(server)
        send(server, "people", [{"id": "eve", "address": "last"}])
        wait_for_equal_rows()
        assert sorted(hook.rows_by("id")) == ["bob", "cem", "eve"]
        assert [body for _, body in hook.messages if STREET.encode() in body] == []
        assert files_with(server, STREET) == []


def test_delete_by_key_leaves_a_sound_directory_with_an_open_round() -> None:
    with Server() as server:
        fill(server)
        delete(server, ERASE)
        check_doctor(server)


def test_delete_by_key_is_erased_before_a_backup() -> None:
    with Server() as server, tempfile.TemporaryDirectory() as folder:
        fill(server)
        delete(server, ERASE)
        assert server.cli("backup", "create", folder + "/b").returncode == 0
        assert files_having(ANN.encode(), folder) == [] and files_having(b"bob", folder) != []


@pytest.mark.costly
def test_delete_by_key_is_erased_in_a_copy_that_is_on_hold() -> None:
    with Vault() as vault:
        with Server(env=vault.env) as server:
            wait_for_state(server, "running")
            fill(server)
            delete(server, ERASE)
            wait_for(lambda: vault.rows("delete"), "the upload of the DELETE")
        data, said = vault.restore()
        assert "on hold" in said, said
        with Server(data) as copy:
            assert delete(copy, "DELETE FROM people WHERE id = 'bob'")["people"] == 1
            assert history(copy) == []
            wait_until_done(copy)
            assert files_with(copy) == files_with(copy, STREET) == []


def test_delete_by_key_also_erases_a_dead_letter_and_outlasts_an_alter() -> None:
    with Server() as server:
        fill(server)
        send(server, "people", [{"id": "bob", "n": "no number"}])
        assert delete(server, "DELETE FROM people WHERE id = 'bob'")["people_dead_letters"] == 1
        assert server.sql("SELECT count(*) FROM people_dead_letters") == [[0]]
        delete(server, ERASE)
        server.sql("ALTER TABLE people RENAME COLUMN id TO name")
        assert server.sql('SELECT count(*) FROM "people (changes)"') == [[0]]
        wait_until_done(server)
        assert files_with(server) == []


def test_delete_by_key_takes_the_parameters_of_a_driver() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (org bigint, id uuid, PRIMARY KEY (org, id))")
        one = "0f0e0d0c-0b0a-4908-8706-050403020100"
        session.execute("INSERT INTO t VALUES (-1, %s), (2, %s), (3, %s)", [one] * 3)
        notices: list[str] = []
        session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for statement, values, count, goes_by_keys in (
                ("DELETE FROM t WHERE org = %s AND id = %s", [-1, uuid.UUID(one)], 1, True),
                ("DELETE FROM t WHERE org = %s AND id = %s", [-1, one], 0, True),
                (f"DELETE FROM t WHERE t.id = '{one}' AND org IN (2, 3, 4)", None, 2, True),
                ("DELETE FROM t WHERE org = 2", None, 0, False)):
            notices.clear()
            session.execute("EXPLAIN " + statement, values)
            assert ("goes by whole keys" in " ".join(notices)) == goes_by_keys, (statement, notices)
            assert session.execute(statement, values).rowcount == count


@pytest.mark.costly
def test_delete_by_key_reaches_every_node_after_a_failover() -> None:
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        fill(leader)
        assert delete(follower, ERASE)["people"] == 1
        leader.kill()
        cluster.start()
        cluster.roles()
        assert cluster.same_rows('SELECT count(*) FROM "people (changes)"') == [[3]]
        hurry_round(follower)
        assert [files_with(node) for node in cluster.nodes] == [[], [], []]


@pytest.mark.costly
def test_delete_by_key_gives_the_results_of_any_other_condition() -> None:
    """`AND true` takes the other way. Both tables must then have the same rows, changes and readers' rows."""
    chance = random.Random(int(os.environ.get("WEIR_TEST_SEED", "1")))
    with Server() as server:
        for name in "fast", "slow":
            server.sql(f"CREATE TABLE {name} (a INTEGER, b TEXT, n INTEGER, PRIMARY KEY (a, b))")
            server.sql(f"CREATE MATERIALIZED VIEW {name}_sums AS SELECT a, sum(n) AS n FROM {name} GROUP BY a")
            wait_live(server, name + "_sums")
        for turn in range(14):
            events = [{"a": chance.randrange(-2, 3), "b": chance.choice("xyz"), "n": turn * 10 + n,
                       "_deleted": chance.random() < 0.2} for n in range(8)]
            numbers = ", ".join(str(chance.randrange(-2, 4)) for _ in range(2))
            where = chance.choice([f"a = {chance.randrange(-2, 3)}", f"a IN ({numbers})"]) + chance.choice(
                [" AND b = 'x'", " AND 'y' = b", " AND (b IN ('y', 'z'))"])
            counts = []
            for name, more in ("fast", ""), ("slow", " AND true"):
                send(server, name, events)
                assert bool(server.sql(f"EXPLAIN DELETE FROM {name} WHERE {where}{more}")[0][3]) == (name == "fast")
                counts.append(delete(server, f"DELETE FROM {name} WHERE {where}{more}")[name])
                if name == "fast" and turn % 5 == 4:
                    server.kill()
                    server.start()
                found = [server.sql(query.format(name)) for query in (
                    "SELECT * FROM {} ORDER BY n", 'SELECT n FROM "{} (changes)" ORDER BY n',
                    "SELECT * FROM {}_sums ORDER BY a")]
                counts.append(json.dumps(found))
            assert counts[:2] == counts[2:], where
