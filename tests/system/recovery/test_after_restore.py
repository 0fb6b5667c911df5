"""Sinks, producers, links and copies after a restore, and the one writer of a history."""
import contextlib
import shutil

import pytest

from support.archived_streams import COUNT, begin, refused_start, send
from support.archives import Vault, wait_for_alert, wait_for_state
from support.dashboards import BOARD, ask
from support.databases import LogicalPostgres
from support.harness import Server, wait_for
from support.kafka import batch, new_producer, produce
from support.kafka_port import KafkaServer, Wire
from support.restores import go_on_without_a_gap, last_moment
from support.targets import Folder, PostgresTarget, Receiver, Redis, becomes

OUT_OF_ORDER = 45


class OwnKafka(KafkaServer):
    has_views = False

    @property
    def url(self):
        return "kafka://" + self.kafka

    def into(self, name):
        self.sql(f"CREATE STREAM {name} (n INTEGER)")
        return f"('{name}')"

    def numbers(self):
        return [number for number, in self.sql("SELECT n FROM events ORDER BY n")]


@pytest.mark.costly
def test_after_restore_each_sink_goes_on_without_a_gap():
    with PostgresTarget() as pg, Redis() as redis, Receiver() as hook, Folder() as files, OwnKafka() as kafka:
        go_on_without_a_gap(["hook", "files", "kafka"], pg=pg, redis=redis, hook=hook, files=files, kafka=kafka)


def test_after_restore_a_producer_goes_on_with_its_sequence():
    with Vault() as vault:
        with KafkaServer(env=vault.env) as server, contextlib.closing(Wire(server.kafka)) as wire:
            wire.create("t")
            producer = new_producer(server.kafka)[1]
            records = [batch([(None, b"%d" % sequence)], (producer, 0, sequence)) for sequence in range(6)]
            assert produce(server.kafka, "t", records[0]) == (0, 0)
            moment = last_moment(vault, server)
            assert produce(server.kafka, "t", records[2])[0] == OUT_OF_ORDER
            assert produce(server.kafka, "t", records[1]) == (0, 1)
        with KafkaServer(data=vault.restore("--to", moment)[0]) as copy:
            copy.cli("archive", "resume", "--yes")
            answers = [produce(copy.kafka, "t", records[sequence]) for sequence in (0, 2, 2, 4, 3)]
            assert answers == [(0, 0), (0, 1), (0, 1), (OUT_OF_ORDER, -1), (0, 2)], answers


def test_after_restore_a_revoked_dashboard_link_stays_revoked():
    with Vault() as vault:
        with Server(env=vault.env) as server:
            links = {}
            for name in "stays", "revoked", "replaced", "deleted":
                assert ask(server, "PUT", f"/v1/dashboards/{name}", BOARD)[0] == 200
                links[name] = ask(server, "POST", f"/v1/dashboards/{name}/link")[1]["link"]
            moment = last_moment(vault, server)
            for method, path in ("DELETE", "revoked/link"), ("POST", "replaced/link"), ("DELETE", "deleted"):
                assert ask(server, method, "/v1/dashboards/" + path)[0] == 200
        data, said = vault.restore("--to", moment)
        assert "no longer work: deleted, replaced, revoked" in said, said
        with Server(data=data) as copy:
            def opened():
                return [name for name, link in links.items()
                        if ask(copy, "GET", f"/v1/dashboards/{name}/shared?link={link}")[0] == 200]
            assert opened() == []
            assert b"stays" in copy.cli("archive", "resume", "--yes").stdout
            assert opened() == ["stays"]


@pytest.mark.costly
def test_after_restore_a_copy_leaves_the_slot_of_the_original_alone():
    slots = "SELECT slot_name, active_pid FROM pg_replication_slots WHERE slot_name = '{}'"
    published = "SELECT tablename FROM pg_publication_tables WHERE pubname = '{}' ORDER BY 1"
    with LogicalPostgres() as postgres, Receiver() as hook, Vault(pg=postgres.url, hook=hook.url) as vault, \
            Server(env=vault.env) as server:
        postgres.rows("CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (LIKE a INCLUDING ALL)")
        for statement in ("CREATE SOURCE a FROM pg('public.a')", "CREATE SOURCE b FROM pg('public.b')",
                          "CREATE STREAM s (n INTEGER)", "CREATE SINK out FROM s INTO hook",
                          "CREATE ALERT any AS SELECT n FROM s EVERY 100ms TO hook"):
            server.sql(statement)
        postgres.rows("INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)")
        becomes(lambda: server.sql("SELECT count(*) FROM a JOIN b USING (id)"), [[1]], "the mirrors")
        becomes(lambda: server.sql("SELECT DISTINCT state FROM sys.sources"), [["running"]], "the sources")
        vault.wait_for(server)
        (slot,), = server.sql("SELECT DISTINCT slot FROM sys.sources")
        before = postgres.table(slots.format(slot))
        env = vault.env | {"WEIR_ARCHIVE_TO": ""}

        with Server(data=vault.restore()[0], env=env) as copy:
            copy.cli("archive", "resume", "--yes")
            becomes(lambda: copy.sql("SELECT DISTINCT error LIKE '%Stop it first%' FROM sys.sources"), [[1]], "both")
            copy.sql("DROP SOURCE b")
            assert b"Stop it first" in copy.sql_answer("DROP SOURCE a")[2]
        with Server(data=vault.restore()[0], env=env) as copy:
            assert copy.cli("archive", "resume", "--yes", "--detach").returncode == 0
            assert copy.sql("SELECT state FROM sys.sources UNION SELECT state FROM sys.sinks") == [["paused"]]
            copy.sql("INSERT INTO s VALUES (1)")
            becomes(lambda: copy.sql("SELECT state FROM sys.alerts WHERE name = 'any'"), [["firing"]], "the alert")
            copy.sql("DROP SOURCE b")
            copy.sql("RESUME SOURCE a FROM BEGINNING")
            postgres.rows("INSERT INTO a VALUES (2)")
            for one in server, copy:
                becomes(lambda: one.sql("SELECT count(*) FROM a"), [[2]], "the new row")
            copy.sql("DROP SOURCE a")
        assert postgres.table(slots.format(slot)) == before and not hook.messages
        assert postgres.table(published.format(slot)) == [["a"], ["b"]]
        assert postgres.table("SELECT count(*) FROM pg_replication_slots") == [[1]]


@pytest.mark.costly
def test_after_restore_an_empty_node_follows_its_line_of_histories():
    with Vault() as vault:
        with Server(env=vault.env) as server:
            begin(vault, server)
        first = vault.rows("end")[0]["history"]
        env = vault.env | {"WEIR_ARCHIVE_RESTORE": first}
        with Server(env=env) as server:
            assert server.sql("SELECT state FROM sys.archive") == [["held"]]
        env["WEIR_ARCHIVE_RESUME"] = "true"
        histories = []
        for count in 10, 11, 12:
            with Server(env=env) as server:
                assert server.sql(COUNT) == [[count]]
                send(server, [count])
                vault.wait_for(server)
                histories += server.sql("SELECT history FROM sys.archive")[0]
                assert server.stop() == 0
                server.start()  # it has data now
                assert server.sql("SELECT history FROM sys.archive") == [histories[-1:]]
            if count == 11:
                for ended in first, histories[0]:
                    shutil.rmtree(f"{vault.path}/{ended}")
        with Server(data=vault.restore("--history", histories[2])[0], env=vault.env) as staging:
            assert staging.cli("archive", "resume", "--yes", "--detach").returncode == 0
            send(staging, [100])
            vault.wait_for(staging)
        with Server(env=env | {"WEIR_ARCHIVE_RESUME": "false"}) as server:
            assert server.sql(COUNT) == [[13]]
        empty = vault.folder + "/empty"
        assert "nor a successor" in refused_start(empty, env | {"WEIR_ARCHIVE_RESTORE": "none"})
        with Vault() as new:
            assert "leave archive.restore unset" in refused_start(empty, new.env | {"WEIR_ARCHIVE_RESTORE": first})
        with vault.unmounted():
            assert "archive.restore" in refused_start(empty, env)
        with Server(data=vault.restore("--history", histories[1])[0], env=vault.env) as fork:
            fork.cli("archive", "resume", "--yes")
            vault.wait_for(fork)
        assert "side by side" in refused_start(empty, env)


def test_after_restore_a_clone_begins_its_own_history():
    with Vault() as vault, Server(env=vault.env) as server:
        begin(vault, server)
        assert server.stop() == 0
        shutil.copytree(server.data + "/d", vault.folder + "/clone/d")
        server.start()
        with Server(data=vault.folder + "/clone", env=vault.env) as clone:
            send(server, range(10, 15))
            vault.wait_for(server)
            send(clone, range(100, 103))
            wait_for_alert(clone, True)
            send(server, range(15, 20))
            wait_for(lambda: len({row["history"] for row in vault.rows("base")}) == 2, "the clone's base")
            (own, error), = clone.sql("SELECT history, error FROM sys.archive")
            wait_for_state(server, "running")
            (first,), = server.sql("SELECT history FROM sys.archive")
            assert f"has written to history {first}" in error and own != first
        assert server.stop() == 0
        assert vault.run("verify").count("is intact") == 2
        assert [vault.restored(COUNT, "--history", one) for one in (first, own)] == [[[20]], [[13]]]


def test_after_restore_deleted_events_are_never_shown():
    with Vault() as vault:
        with Server(env=vault.env) as server:
            server.sql("CREATE STREAM s (n INTEGER, text TEXT) PARTITIONS 8")
            vault.wait_for(server)
            server.sql("INSERT INTO s SELECT value, hex(randomblob(500)) FROM generate_series(1, 4000)")
            vault.wait_for(server)
            server.sql("DELETE FROM s WHERE n % 2 = 0")
            moment = last_moment(vault, server)
        with Server(data=vault.restore("--to", moment)[0]) as copy:
            assert copy.sql("SELECT count(*) FROM s") == [[2000]]
