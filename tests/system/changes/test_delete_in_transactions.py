"""A table's DELETE in a transaction, with RETURNING or in a strict session erases the history of its rows."""
from typing import Any

import pytest

from support.deletions import ANN, check_doctor, files_with, wait_until_done
from support.harness import Server, wait_for, wait_live
from support.kafka_port import KafkaServer, Wire, kcat
from support.postgres import PostgresServer, connect, failure, notices_of, port_in
from support.three_nodes import Cluster

PEOPLE = "CREATE TABLE people (id TEXT PRIMARY KEY, address TEXT, n INTEGER)"
STREET = "12 Quince Street"
PUT = "INSERT OR REPLACE INTO people VALUES (%s, %s, %s)"
ERASE = "DELETE FROM people WHERE id = %s"


def fill(server: Any, *ids: str) -> None:
    """Gives each of these rows two versions with the street, and adds bob's."""
    server.sql(PEOPLE)
    server.sql("CREATE INDEX ON people (address)")
    for n in 1, 2:
        rows = ", ".join(f"('{one}', '{STREET}', {n})" for one in ids)
        server.sql(f"INSERT OR REPLACE INTO people VALUES {rows}, ('bob', 'b', {n})")


def history(server: Any) -> list[Any]:
    """Without the tombstones, which stay until their round."""
    return list(server.sql('SELECT id, n FROM "people (changes)" WHERE n IS NOT NULL ORDER BY id, n'))


def hurry_round(server: Any) -> None:
    """Any new definition closes the round."""
    server.sql("CREATE STREAM passing (n INTEGER)")
    server.sql("DROP STREAM passing")
    wait_until_done(server)


def test_each_way_to_delete_a_row_erases_it_after_a_kill() -> None:
    with PostgresServer() as server:
        batch = [f"{ANN}{n}" for n in range(12)]
        fill(server, ANN, "again", "returned", "strict", "blind", *batch)
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM people")
        wait_live(server, "total")
        with connect(server.postgres, autocommit=False) as session:
            told = notices_of(session)
            session.execute("UPDATE people SET address = %s, n = 3 WHERE id = %s", [STREET, ANN])
            session.execute("INSERT INTO people VALUES ('brief', %s, 3)", [STREET])
            assert session.execute("DELETE FROM people WHERE n = 3").rowcount == 2
            session.execute(ERASE, ["again"])
            session.execute("INSERT INTO people VALUES ('again', 'new', 9)")
            session.execute("SAVEPOINT p; DELETE FROM people WHERE id = 'bob'; ROLLBACK TO p")
            session.cursor().executemany(ERASE, [[one] for one in batch[:6]])
            session.commit()
            session.execute(PUT, ["blind", STREET, 4])  # This transaction reads no stored row.
            session.execute(ERASE, ["blind"])
            session.commit()
            assert told == []
        assert server.sql("DELETE FROM people WHERE id LIKE 'ret%' RETURNING n") == [[2]]
        with connect(server.postgres, options="-c weir.strict=on") as strict:
            strict.execute(ERASE, ["strict"])
            strict.cursor().executemany(ERASE, [[one] for one in batch[6:]])
        left = [["again", 9], ["bob", 1], ["bob", 2]]
        assert history(server) == left
        server.kill()
        server.start()
        assert history(server) == left
        hurry_round(server)
        assert server.sql('SELECT id, n FROM "people (changes)" ORDER BY id, n') == left
        assert server.sql("SELECT id, n FROM people ORDER BY id") == [["again", 9], ["bob", 2]]
        assert server.sql("SELECT n FROM total") == [[2]]
        assert files_with(server) == files_with(server, STREET) == []
        check_doctor(server)


@pytest.mark.costly
def test_a_committed_delete_is_erased_within_a_minute_without_any_other_statement() -> None:
    with PostgresServer() as server, connect(server.postgres, autocommit=False) as session:
        fill(server, ANN)
        session.execute(ERASE, [ANN])
        session.commit()
        server.kill()
        server.start()
        wait_for(lambda: server.sql("SELECT deleted, done FROM sys.deletions") == [[1, True]], "the round", 60)
        assert files_with(server) == files_with(server, STREET) == []
        assert ANN not in str(server.sql("SELECT statement FROM sys.deletions"))


def test_keep_history_and_a_rollback_erase_nothing() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(server, ANN)
        keep = f"DELETE FROM people WHERE id = '{ANN}' KEEP HISTORY"
        erase = "DELETE FROM people WHERE id = 'bob'"
        for first, second in (keep, erase), (erase, keep):
            session.execute("BEGIN; " + first)
            assert "with and without KEEP HISTORY" in failure(session, second)
            session.execute("ROLLBACK")
        session.execute(f"BEGIN; UPDATE people SET n = 3; SAVEPOINT p; {erase}; ROLLBACK TO p; {keep}; COMMIT")
        assert history(server) == [[who, n] for who in (ANN, "bob") for n in (1, 2, 3)]
        assert server.sql("SELECT id FROM people") == [["bob"]] and server.sql("SELECT * FROM sys.deletions") == []


def test_an_update_erases_the_key_that_it_replaces() -> None:
    with Server() as server:
        server.sql("CREATE TABLE readers (email TEXT PRIMARY KEY)")
        server.sql(f"INSERT INTO readers VALUES ('{ANN}')")
        server.sql("UPDATE readers SET email = 'new'")
        hurry_round(server)
        assert server.sql("SELECT * FROM readers") == [["new"]] and files_with(server) == []


def test_a_consumer_group_gets_the_tombstone_after_the_round() -> None:
    with KafkaServer() as server:
        fill(server, ANN)
        assert Wire(server.kafka).commit("copy", "people", 4) == 0
        server.sql(f"DELETE FROM people WHERE id = '{ANN}' RETURNING n")
        hurry_round(server)
        records = kcat(server.kafka, "-C", "-t", "people", "-e", "-q").decode().splitlines()
        assert [one for one in records if ANN in one] == [f'{{"id":"{ANN}","_deleted":true}}']
        assert files_with(server, STREET) == []
        server.sql(f"DELETE FROM people WHERE id = '{ANN}' CASCADE")
        wait_until_done(server)
        assert files_with(server) == []


def test_a_delete_says_that_a_held_format_keeps_the_history() -> None:
    with PostgresServer(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server, \
            connect(server.postgres, autocommit=False) as session:
        fill(server, ANN)
        told = notices_of(session)
        session.execute(ERASE, [ANN])
        session.commit()
        assert "until the data format is 11" in told[-1]
        assert server.sql("SELECT id FROM people") == [["bob"]] and len(history(server)) == 4


@pytest.mark.costly
def test_a_delete_that_meets_a_build_is_erased_after_it() -> None:
    """Whether the view is still being built or not, it gets the same rows."""
    with Server() as server:
        fill(server, ANN, "cem")
        server.sql("CREATE STREAM visits (who TEXT)")
        server.sql("INSERT INTO visits SELECT 'bob' FROM generate_series(1, 200000)")
        server.sql("CREATE MATERIALIZED VIEW seen AS SELECT p.address, count(*) AS n FROM visits v "
                   "JOIN people p ON p.id = v.who GROUP BY 1")
        server.sql(f"DELETE FROM people WHERE address = '{STREET}' RETURNING n")
        server.sql("CREATE STREAM other (n INTEGER)")
        wait_live(server, "seen")
        hurry_round(server)
        assert server.sql("SELECT * FROM seen") == [["b", 200000]]
        assert files_with(server) == files_with(server, STREET) == []


@pytest.mark.costly
def test_a_delete_that_waits_for_a_build_is_not_done_with_a_later_one() -> None:
    """The build is slow, and the DROP ends it. However far it is, a DELETE that is done has left no bytes."""
    with Server() as server:
        fill(server, ANN)
        server.sql("CREATE STREAM other (n INTEGER)")
        server.sql("INSERT INTO other VALUES (1)")
        server.sql("CREATE STREAM visits (who TEXT, n INTEGER)")
        server.sql("INSERT INTO visits SELECT 'bob', 300 FROM generate_series(1, 200000)")
        server.sql("CREATE MATERIALIZED VIEW seen AS SELECT p.n, max(md5(replace(repeat(v.who, v.n), 'b', 'ab'))) "
                   "AS hash FROM visits v JOIN people p ON p.id = v.who GROUP BY 1")
        server.sql(f"DELETE FROM people WHERE address = '{STREET}' RETURNING n")
        server.sql("DELETE FROM other WHERE n = 1")
        wait_for(lambda: server.sql("SELECT done FROM sys.deletions WHERE relation = 'other'") == [[True]], "other")
        [[is_done, to_do]] = server.sql("SELECT done, to_do FROM sys.deletions WHERE relation = 'people'")
        assert files_with(server, STREET) == [] if is_done else to_do
        server.sql("DROP MATERIALIZED VIEW seen")
        hurry_round(server)
        assert files_with(server) == files_with(server, STREET) == []


@pytest.mark.costly
def test_a_transaction_through_a_follower_is_erased_on_every_node_after_a_failover() -> None:
    with Cluster(env={"WEIR_POSTGRES_LISTEN": "127.0.0.1:0"}) as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        fill(follower, ANN, "again")
        with connect(port_in(follower.output()), autocommit=False) as session:
            session.execute("DELETE FROM people WHERE address = %s", [STREET])
            session.execute("INSERT INTO people VALUES ('again', 'new', 9)")
            session.commit()
        leader.kill()
        cluster.start()
        cluster.roles()
        hurry_round(follower)
        assert cluster.same_rows('SELECT id, n FROM "people (changes)" ORDER BY id, n') == [
            ["again", 9], ["bob", 1], ["bob", 2]]
        assert [files_with(node) + files_with(node, STREET) for node in cluster.nodes] == [[], [], []]
