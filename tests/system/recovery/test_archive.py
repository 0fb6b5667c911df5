"""The continuous backup, in a folder. tests/interop/archive.py repeats the loss of a cluster with S3."""
import contextlib
import datetime
import json
import os
import re
import shutil
import socket
import subprocess

import pytest

from support import harness
from support.archived_streams import COUNT, DAY, ahead, begin, refused_start, send
from support.archives import (Vault, index_of, loses_only_the_last_uploads, stored_numbers,
                              survives_a_drop_and_the_loss_of_all_disks, wait_for_alert, wait_for_state)
from support.databases import LogicalPostgres
from support.deletions import files_with, wait_slowly
from support.disks import fill, flip, segments, small_disk, wait_until_full
from support.harness import PATIENCE, Server, problem, wait_for
from support.kafka import batch, produce
from support.kafka_port import KafkaServer, Wire
from support.logins import KEYS, add_key, bearer, key_command, log_in, rows, status_for
from support.postgres import PostgresServer, connect, driver
from support.sharded import Sharded
from support.targets import Receiver, becomes, settings, workers_of
from support.three_nodes import STREAM, VIEW, Cluster, events, reserve_port


@pytest.mark.slow
def test_archive_survives_a_killed_leader_a_drop_and_wiped_disks():
    with Vault() as vault:
        survives_a_drop_and_the_loss_of_all_disks(vault)


@pytest.mark.slow
def test_archive_lacks_only_the_last_uploads_after_a_kill_of_all_nodes():
    with Vault() as vault:
        loses_only_the_last_uploads(vault)


def test_archive_restores_to_a_time_and_uploads_at_a_mark_and_at_a_stop():
    with Vault(every="30s") as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        for statement in STREAM, VIEW.format("v"), "CREATE STREAM other (n INTEGER)":
            server.sql(statement)
        send(server, range(5))
        (moment,), = server.sql("SELECT max(_append_time) FROM s")
        server.sql("DROP STREAM other")
        wait_for(lambda: vault.objects("marks"), "the mark")
        send(server, range(5, 8))
        assert server.stop() == 0
        assert vault.restored(COUNT) == [[8]]
        assert vault.restored(COUNT, "--to", moment) == [[5]]
        assert "end of the history" in vault.restore("--to", "2999-01-01T00:00:00Z")[1]
        assert "does not go back that far" in vault.restore("--to", "2001-01-01 00:00:00 UTC", code=5)[1]
        assert "does not go back that far" in vault.restore("--to", "2001-01-01T00:00:00Z", code=5)[1]
        assert "ends before that" in vault.restore("--to", "0:99999", code=5)[1]
        vault.restore("--shard", "1", code=5)
        vault.restore("--history", "none", code=5)
        vault.restore("--to", "yesterday", code=2)
        assert "holds the data of a node" in vault.run("restore", "--data", server.data + "/d", code=6)
        server.start()
        send(server, range(8, 9))
        assert server.stop() == 0
        assert len(vault.rows("end")) == 1 and not vault.rows("gap") and vault.restored(COUNT) == [[9]]


def test_archive_never_restores_a_flipped_bit_or_a_missing_object():
    with Vault() as vault:
        with Server(env=vault.env) as server:
            begin(vault, server)
            server.sql("DROP MATERIALIZED VIEW v")
            vault.wait_for(server)
            send(server, range(10, 12))
            assert server.stop() == 0
        base, = vault.objects("bases")
        needed = next(path for path in vault.objects("log") if int(path[-20:]) > int(base[-20:]))
        before_drop = ["--to", vault.rows("drop")[0]["index"]]
        for path in base, needed, vault.objects("pieces")[0], vault.objects("marks")[0]:
            name = os.path.relpath(path, vault.path)
            flip(path)
            assert name + " is damaged" in vault.run("verify", code=1)
            data, said = vault.restore(*before_drop, "--history", name.split("/")[0], code=1)
            assert name + " is damaged" in said, said
            if path == base:
                assert "DROP MATERIALIZED VIEW v" in vault.run("ls", code=1)
            if path == needed:
                assert "was interrupted" in refused_start(data)
                interrupted = data
            flip(path)
            os.rename(path, path + ".gone")
            assert re.search("is missing|no complete base", vault.run("verify", code=1))
            if "/marks/" not in path:
                vault.restore(code=5 if path == base else 1)
            os.rename(path + ".gone", path)
        vault.run("verify")
        vault.run("restore", "--data", interrupted + "/d")
        with Server(data=interrupted) as copy:
            assert copy.sql(COUNT) == [[12]]
        assert copy.cli("doctor", "--data", interrupted + "/d").returncode == 0


@pytest.mark.costly
def test_archive_that_is_away_gets_the_kept_log_or_a_gap_and_a_new_base():
    with Vault() as vault, Server(env=vault.env | {"WEIR_STORAGE_WAL_KEEP": "1MiB"}) as server:
        def send_while_away(numbers):
            with vault.unmounted():
                for at in range(0, len(numbers), 1000):
                    send(server, numbers[at:at + 1000], compressible=False)
                wait_for_alert(server, True)
                assert server.sql("SELECT state, lag_ms > 0, error LIKE '%vault%' FROM sys.archive") == [
                    ["retrying", 1, 1]]
                assert server.stop() == 0  # it makes a checkpoint
            server.start()
            vault.wait_for(server)
            wait_for_alert(server, False)

        begin(vault, server)
        send_while_away(range(10, 20))
        assert len(vault.rows("base", "gap")) == 1 and vault.restored(COUNT) == [[20]]
        send_while_away(range(20, 8000))
        becomes(lambda: server.sql("SELECT object FROM sys.alert_firings WHERE name = 'sys.archive_gap'"), [["n1"]],
                "the alert about the gap")
        gap, = vault.rows("gap")
        assert len(vault.rows("base")) == 2 and server.metric("weir_archive_gaps_total") == 1
        assert "never uploaded" in vault.run("verify")
        assert gap["index"] in vault.restore("--to", f"0:{index_of(gap) + 1}", code=5)[1]
        assert vault.restored(COUNT, "--to", gap["index"]) == [[20]] and vault.restored(COUNT) == [[8000]]


def test_archive_lag_is_the_age_of_the_oldest_change_also_after_a_restart():
    with Vault() as vault, Server(env=vault.env) as server:
        begin(vault, server)
        with vault.unmounted():
            send(server, [10])
            assert server.stop() == 0
            with Server(data=server.data, env=vault.env | ahead(vault, 1)) as later:
                becomes(lambda: later.sql(f"SELECT state, lag_ms / 1000 / {DAY} FROM sys.archive"), [["retrying", 1]],
                        "the lag")
                assert later.metric("weir_archive_failing") == 1


def test_archive_lags_until_a_base_follows_its_gap():
    with Vault() as vault, Server(env=vault.env | {"WEIR_STORAGE_WAL_KEEP": "1MiB"}) as server:
        begin(vault, server)
        pieces = os.path.dirname(os.path.dirname(vault.objects("bases")[0])) + "/pieces"
        with vault.unmounted():
            for at in range(10, 8010, 1000):
                send(server, range(at, at + 1000), compressible=False)
            assert server.stop() == 0  # it makes a checkpoint
        os.rename(pieces, pieces + ".away")
        open(pieces, "w").close()
        server.start()
        becomes(lambda: server.sql("SELECT error LIKE 'the base failed%', lag_ms > 0 FROM sys.archive"), [[1, 1]],
                "the lag")
        assert server.metric("weir_archive_gaps_total") == 1
        os.remove(pieces)
        os.rename(pieces + ".away", pieces)
        becomes(lambda: server.sql("SELECT state, lag_ms FROM sys.archive"), [["running", 0]], "the new base")


def test_archive_makes_a_new_base_when_its_pieces_are_gone():
    with Vault() as vault, Server(env=vault.env) as server:
        begin(vault, server)
        server.stop()  # a start checks the history at once
        for folder in {os.path.dirname(piece) for piece in vault.objects("pieces")}:
            shutil.rmtree(folder)
        vault.restore(code=1)
        server.start()
        becomes(lambda: server.metric("weir_archive_bases_total"), 1, "a new base")
        vault.wait_for(server)
        assert vault.restored(COUNT) == [[10]]


@pytest.mark.costly
def test_archive_of_a_leader_without_the_setting_fails_and_leaves_no_gap():
    with Vault() as vault, Cluster(env=vault.env) as cluster:
        first, _, bare = cluster.nodes
        del bare.env["WEIR_ARCHIVE_TO"]
        cluster.start()
        cluster.make_leader(first)
        begin(vault, first)
        becomes(lambda: first.sql("SELECT name FROM sys.nodes WHERE warning LIKE '%archive%'"), [["n3"]], "the warning")
        cluster.make_leader(bare)
        send(bare, range(10, 20))
        wait_for_alert(bare, True)
        becomes(lambda: first.sql("SELECT state, lag_ms > 0, error LIKE 'the leader n3 has no%' FROM sys.archive"),
                [["off", 1, 1]], "the state")
        first.stop()  # it makes a checkpoint
        cluster.start()
        cluster.make_leader(first)
        vault.wait_for(first)
        wait_for_alert(first, False)
        assert not vault.rows("gap") and vault.restored(COUNT) == [[20]]


def test_archive_warns_of_a_folder_that_is_not_shared_or_is_inside_the_data():
    with Vault() as vault, Vault() as other, Cluster(env=vault.env) as cluster:
        first, _, apart = cluster.nodes
        apart.env |= other.env
        cluster.start()
        cluster.make_leader(first)
        begin(vault, first)
        # If n3 was the first leader, the others had checked before.
        query = "SELECT name FROM sys.nodes WHERE warning LIKE '%same network folder%'"
        wait_for(lambda: first.sql(query) == [["n3"]], "the warning", 3 * PATIENCE)
        assert b"warning: n3: the archive's folder" in first.cli("status").stdout
        for data, warns in (vault.folder, True), (vault.folder + "/", True), (vault.folder + "/v", False):
            done = subprocess.run([harness.WEIR, "config", "check"], capture_output=True, text=True,
                                  env=dict(os.environ, WEIR_NODE_DATA_DIR=data, **vault.env))
            assert done.returncode == 0 and ("inside node.data_dir" in done.stdout + done.stderr) == warns, done


def test_archive_whose_bucket_never_answers_stops_nothing():
    with reserve_port() as held, socket.create_server(held.getsockname()) as silent:
        url = f"s3://key@lake/weir?endpoint=http://127.0.0.1:{silent.getsockname()[1]}"
        with Vault((url, "secret")) as vault, Server(env=vault.env) as server:
            server.sql(STREAM)
            for number in range(20):
                send(server, [number])
            becomes(lambda: server.sql("SELECT state, lag_ms > 500 FROM sys.archive"), [["starting", 1]], "the lag")
            silent.close()
            wait_for_alert(server, True)
            send(server, [20])
            assert server.sql(COUNT) == [[21]] and server.stop() == 0


def test_archive_begins_a_new_history_when_an_old_disk_is_put_back():
    with Vault() as vault, Server(env=vault.env) as server:
        begin(vault, server)
        assert server.stop() == 0
        shutil.copytree(server.data + "/d", vault.folder + "/snapshot")
        server.start()
        send(server, range(10, 15))
        assert server.stop() == 0
        first, = vault.rows("end")
        shutil.rmtree(server.data + "/d")
        os.rename(vault.folder + "/snapshot", server.data + "/d")
        with vault.unmounted():  # so that its log is the longer one when it looks
            server.start()
            for number in range(100, 110):
                send(server, [number])
        becomes(lambda: server.sql("SELECT state, error LIKE 'another copy of this data directory%' FROM sys.archive"),
                [["running", 1]], "the new history")
        (second,), = server.sql("SELECT history FROM sys.archive")
        assert second != first["history"] and first in vault.rows("end")
        said = vault.restore(code=2)[1]
        assert "several histories" in said and "--shard" not in said, said
        assert [vault.restored(COUNT, "--history", one) for one in (first["history"], second)] == [[[15]], [[20]]]
        vault.run("verify")


def test_archive_reuses_pieces_and_expires_unless_the_clock_has_jumped():
    def later(days):
        """Starts so many days later, and waits for the new base and for the expiry after it."""
        orphan = os.path.join(os.path.dirname(vault.objects("pieces")[0]), "0" * 64)
        open(orphan, "w").close()
        with Server(data=vault.folder, env=env | ahead(vault, days)) as server:
            send(server, [1000 + days])
            after = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days - 1)
            becomes(lambda: vault.rows("base")[-1]["time"] > after.isoformat(), True, "a base of that day")
            wait_for(lambda: not os.path.exists(orphan), "the expiry")
            if days == 4:
                becomes(lambda: vault.rows("base")[0]["time"] > first["time"] and not vault.objects("marks"), True,
                        "the oldest base expires")

    with Vault() as vault:
        env = vault.env | {"WEIR_ARCHIVE_KEEP": "1d"}
        with Server(data=vault.folder, env=env) as server:
            begin(vault, server)
            server.sql("ALTER STREAM s SET RETAIN 1000d")
            server.sql("DROP MATERIALIZED VIEW v")
            server.sql("CREATE STREAM quiet (n INTEGER) RETAIN 1000d")
            assert server.post("quiet", '{"n":1}')[0] == 200
        first, = vault.rows("drop")
        later(2)
        later(4)
        vault.restore("--to", first["index"], code=5)
        kept = vault.rows("base")
        folders = {int(path.split("/")[-2]) for path in vault.objects("pieces")}
        digests = [os.path.basename(path) for path in vault.objects("pieces")]
        assert len(set(digests)) == len(digests) and min(folders) < index_of(kept[-1])
        later(50)  # retention is paused for a day
        assert vault.rows("base")[:len(kept)] == kept
        vault.run("verify")
        assert vault.restored("SELECT count(*) FROM s UNION ALL SELECT count(*) FROM quiet") == [[13], [1]]


def test_archive_hold_keeps_expired_events_and_runs_nothing():
    with Receiver() as hook, Vault() as vault:
        inbox = vault.folder + "/inbox"
        os.mkdir(inbox)
        vault.env |= settings(vault.folder, vault="file://" + vault.path, hook=hook.url, inbox="file://" + inbox)
        with Server(env=vault.env) as server:
            begin(vault, server)
            for statement in ["ALTER STREAM s SET RETAIN 1d", "CREATE STREAM files (n INTEGER)",
                              "CREATE SOURCE reader FROM inbox('*.ndjson') INTO files",
                              "CREATE SINK writer FROM files INTO hook",
                              "CREATE ALERT any AS SELECT n FROM files EVERY 100ms TO hook"]:
                server.sql(statement)
            assert server.cli("archive", "resume", "--yes").returncode == 6
        with open(inbox + "/a.ndjson", "w") as file:
            file.write('{"n":1}\n')
        os.utime(inbox + "/a.ndjson", (1, 1))
        uploaded = vault.objects("*")
        with Server(data=vault.restore()[0], env=vault.env | ahead(vault, 3)) as copy:
            for _ in range(2):
                status, headers, body = copy.request("POST", "/v1/streams/s/events", events([99]))
                assert status == 503 and "retry-after" in headers and b"weir archive resume" in body, body
                assert copy.sql_answer("INSERT INTO files VALUES (1)")[0] == 503
                assert copy.request("GET", "/readyz")[0] == 200
                assert copy.sql("SELECT state FROM sys.archive") == [["held"]]
                assert copy.sql("SELECT state FROM sys.sinks UNION ALL SELECT state FROM sys.sources") == [["held"]] * 2
                status = copy.cli("status")
                assert status.returncode == 0 and b"on hold" in status.stdout.splitlines()[0], status
                copy.sql("CREATE STREAM IF NOT EXISTS new (n INTEGER)")
                copy.sql("DELETE FROM s WHERE n = 0 KEEP RESULTS")
                assert copy.sql(COUNT) == [[9]] and not workers_of(copy.pid())
                copy.kill()
                copy.start()
            listed = copy.cli("archive", "resume", "-o", "ndjson")
            starts = [(row["kind"], row["name"]) for row in map(json.loads, listed.stdout.splitlines())]
            assert listed.returncode == 6, listed
            assert starts == [("source", "reader"), ("alert", "any"), ("stream", "s")], starts
            assert copy.sql(COUNT + " UNION ALL SELECT count(*) FROM files") == [[9], [0]]
            assert not hook.messages and vault.objects("*") == uploaded

            assert copy.cli("archive", "resume", "--yes").returncode == 0
            becomes(lambda: copy.sql(COUNT + " UNION ALL SELECT count(*) FROM files"), [[0], [1]], "RETAIN, the source")
            wait_for(lambda: hook.messages, "the alert's message")
            becomes(lambda: copy.sql("SELECT state, error LIKE '%RESUME SINK%' FROM sys.sinks"), [["stopped", 1]],
                    "the sink waits")
            wait_for_state(copy, "running")
            assert copy.sql("SELECT count(*) FROM sys.audit WHERE action = 'resume'") == [[1]]


def test_archive_hold_accepts_no_stored_key_and_removed_keys_stay_removed():
    with Vault() as vault:
        with Server(env=vault.env | KEYS) as server:
            becomes(lambda: rows(server, "ops", "SELECT state FROM sys.archive"), [["running"]], "the first base")
            stays, goes = add_key(server, "stays?role=reader"), add_key(server, "goes?role=reader")
            shop = add_key(server, "shop?role=admin&streams=shop")
            login = log_in(server, "ops")
            for key in stays, shop:
                assert rows(server, key, "SELECT * FROM sys.archive") == []
                assert server.request("POST", "/v1/archive/resume", headers=bearer(key))[0] == 403
            rows(server, "ops", "CREATE STREAM shop (n INTEGER)")
            rows(server, "ops", "DROP STREAM shop")
            assert key_command(server, "rm", "goes").returncode == 0
        drop, key = vault.rows("drop", "key")
        data, said = vault.restore("--to", drop["index"])
        assert key["what"] == "goes" and "stay removed: goes" in said, said
        assert "has stored API keys" in refused_start(data)
        with Server(data=data, env=KEYS) as copy:
            callers = [login, bearer(goes), bearer(stays), bearer(shop)]
            assert [status_for(copy, one) for one in callers] == [401] * 4
            status, _, body = copy.request("POST", "/v1/keys/new?role=reader", headers=bearer("ops"))
            assert status == 409 and b"weir archive resume" in body, body
            assert key_command(copy, "rm", "shop").returncode == 0
            answer = json.loads(copy.request("POST", "/v1/archive/resume?yes=true", headers=bearer("ops"))[2])
            assert answer["resumed"] and [one["name"] for one in answer["starts"]] == ["stays"], answer
            becomes(lambda: [status_for(copy, one) for one in callers], [401, 401, 200, 401], "the stored key")


def test_archive_delete_waits_for_its_upload_and_replays_with_masks_and_alter():
    with Vault(every="30s") as vault:
        with Server(env=vault.env) as server:
            wait_for_state(server, "running")
            server.sql("CREATE STREAM s (name TEXT, card TEXT) MASK ('$.card' AS HASH)")
            assert server.post("s", '{"name":"ann-2468","card":"card-1357"}\n{"name":"bob","card":"x"}')[0] == 200
            server.sql("ALTER STREAM s ADD COLUMN n INTEGER")
            assert server.post("s", '{"name":"cy","n":3}')[0] == 200
            before = server.sql("SELECT * FROM s ORDER BY name")
            notes = {row[0]: row[3] for row in server.sql("DELETE FROM s WHERE name = 'ann-2468'")}
            assert "archive.keep" in notes["archive"], notes
            becomes(lambda: server.sql("SELECT done FROM sys.deletions"), [[True]], "the purge")
            assert files_with(server, "ann-2468") == []
            server.kill()
        deletion, = vault.rows("delete", "gap")
        assert deletion["what"] == "DELETE FROM s WHERE name = ?", deletion
        assert vault.restored("SELECT * FROM s ORDER BY name") == before[1:]
        data, said = vault.restore("--to", deletion["index"])
        assert "repeat it: DELETE FROM s WHERE name = ?" in said, said
        with Server(data=data) as copy:
            assert copy.sql("SELECT * FROM s ORDER BY name") == before
            assert files_with(copy, "ann-2468") and not files_with(copy, "card-1357")


def test_archive_of_three_nodes_has_no_gap_after_a_delete_and_a_stop_of_all():
    with Vault(every="30s") as vault, Cluster(env=vault.env) as cluster:
        cluster.start()
        _, follower, _ = cluster.roles()
        wait_for_state(follower, "running")
        follower.sql(STREAM)
        send(follower, range(10))
        follower.sql("DELETE FROM s WHERE n = 7")
        becomes(lambda: follower.sql("SELECT count(*) FROM sys.deletions WHERE done"), [[3]], "the purge")
        send(follower, range(10, 12))
        for node in cluster.nodes:
            node.process.terminate()
        assert [node.process.wait(PATIENCE) for node in cluster.nodes] == [0, 0, 0]
        assert [row["kind"] for row in vault.rows("delete", "gap")] == ["delete"] and vault.restored(COUNT) == [[11]]


@pytest.mark.slow
def test_archive_that_is_away_holds_up_a_delete_for_a_minute():
    with Vault() as vault, Server(env=vault.env) as server:
        begin(vault, server)
        assert server.post("s", '{"id":"ann-2468","n":77,"ts":1700000000000}')[0] == 200
        with vault.unmounted():
            server.sql("DELETE FROM s WHERE id = 'ann-2468' KEEP RESULTS", timeout_ms=5_000)
            assert server.sql("SELECT done FROM sys.deletions") == [[False]]
            wait_slowly(lambda: server.sql("SELECT done FROM sys.deletions") == [[True]], "the purge")
            assert files_with(server, "ann-2468") == []
        vault.wait_for(server)
        assert vault.rows("gap") and vault.restored(COUNT) == [[10]]


def test_archive_with_the_kafka_and_postgresql_ports():
    with Vault() as vault:
        with KafkaServer(env=vault.env) as server, contextlib.closing(Wire(server.kafka)) as wire:
            wait_for_state(server, "running")
            wire.create("latest", **{"cleanup.policy": "compact", "segment.ms": "100"})
            assert produce(server.kafka, "latest", batch([(b"k", b"1"), (b"k", b"2")]))[0] == 0
            wire.create("gone")
            wire.delete("gone")
        assert [row["what"] for row in vault.rows("drop")] == ["DROP STREAM gone"]
        with PostgresServer(data=vault.restore()[0], extra=["--kafka", "127.0.0.1:0"]) as copy:
            with open(copy.log.name) as log:
                kafka = re.findall(r"Kafka +(\S+)", log.read())[0]
            assert produce(kafka, "latest", batch([(b"k", b"3")]))[0] == 5  # LEADER_NOT_AVAILABLE
            copy.sql("CREATE STREAM s (n INTEGER)")
            with connect(copy.postgres) as session:
                try:
                    session.execute("INSERT INTO s VALUES (1)")
                    raise AssertionError("it was stored")
                except driver().Error as error:
                    assert error.sqlstate == "57P03" and "weir archive resume" in str(error), error
            assert copy.sql("SELECT _value FROM latest ORDER BY _offset DESC LIMIT 1") == [["2"]]
            assert copy.cli("archive", "resume", "--yes").returncode == 0
            assert produce(kafka, "latest", batch([(b"k", b"3")])) == (0, 2)


def test_archive_hold_leaves_the_slot_of_a_mirror_alone():
    slots = "SELECT count(*) FROM pg_replication_slots"
    with LogicalPostgres() as postgres, Vault(pg=postgres.url) as vault:
        postgres.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        with Server(env=vault.env) as server:
            server.sql("CREATE SOURCE t FROM pg('public.t') INTO t")
            becomes(lambda: server.sql("SELECT count(*) FROM t"), [[1]], "the copy")
            vault.wait_for(server)
            moment = vault.rows("end")[0]["index"]
            postgres.rows("INSERT INTO t VALUES (2)")
            written, = postgres.rows("SELECT pg_current_wal_lsn()")
            becomes(lambda: postgres.table(f"SELECT confirmed_flush_lsn >= '{written}' FROM pg_replication_slots"),
                    [[True]], "the slot moves on")
        with Server(data=vault.restore("--to", moment)[0], env=vault.env) as copy:
            copy.sql("DROP SOURCE t")
            assert postgres.table(slots) == [[1]]
        with Server(data=vault.restore("--to", moment)[0], env=vault.env) as copy:
            assert copy.cli("archive", "resume", "--yes").returncode == 0
            becomes(lambda: copy.sql("SELECT state, error LIKE '%FROM BEGINNING%' FROM sys.sources"), [["stopped", 1]],
                    "the source stops")


def test_archive_has_its_connection_to_itself():
    with Vault(hook="http://127.0.0.1:9/") as vault:
        def refusal(**env):
            return refused_start(vault.folder, vault.env | env)

        assert "no connection named other" in refusal(WEIR_ARCHIVE_TO="other")
        assert "S3 or to a folder" in refusal(WEIR_ARCHIVE_TO="hook")
        assert "from 100ms to 30s" in refusal(WEIR_ARCHIVE_EVERY="1h")
        assert "has a reader_key_id" in refusal(WEIR_CONNECTIONS='{vault = {url = "s3://k@lake?endpoint=http://'
                                                '127.0.0.1:9", reader_key_id = "r", reader_secret_file = "/none"}}')
        with Server(data=vault.folder, env=vault.env) as server:
            server.sql(STREAM)
            for statement in "CREATE SINK k FROM s INTO vault('s')", "CREATE SOURCE k FROM vault('*') INTO s":
                answer = server.sql_answer(statement)
                assert problem(answer)[0] == 400 and b"belongs to the archive" in answer[2], answer
            vault.wait_for(server)
            assert server.cli("backup", "create", vault.folder + "/b").returncode == 0
        assert server.cli("backup", "restore", "--resume", vault.folder + "/b",
                          "--data", vault.folder + "/r/d").returncode == 0
        with Server(data=vault.folder + "/r") as copy:
            send(copy, [1])
            assert copy.sql("SELECT * FROM sys.archive") == [[0, None, "off", None, None]]
        # The commands read a file too, and need none of the files that only a server reads.
        with open(vault.folder + "/weir.toml", "w") as file:
            file.write(f'[tls]\ncert_file = "/none"\n[connections.vault]\nurl = "file://{vault.path}"\n'
                       '[connections.db]\nurl = "postgresql://db/x"\nsecret_file = "/none"\n')
        vault.env = {}
        assert "is intact" in vault.run("verify", "--config", file.name)


@pytest.mark.slow
def test_archive_of_two_shards():
    with Vault() as vault, Sharded(env=vault.env) as cluster:
        cluster.start()
        home, other = cluster.nodes
        for shard, node in enumerate(cluster.nodes):
            node.sql(f"CREATE STREAM s{shard} (n INTEGER) SHARD {shard}")
            assert node.post(f"s{shard}", '{"n":1}')[0] == 200
        for node in cluster.nodes:
            becomes(lambda: node.sql("SELECT shard, state FROM sys.archive ORDER BY 1"),
                    [[0, "running"], [1, "running"]], "both shards")
            vault.wait_for(node)
        assert "--shard" in vault.restore(code=2)[1]
        # The base that knows of the other shard may still be on its way.
        becomes(lambda: bool(vault.restore("--shard", "0", "--rejoin")), True, "a base for --rejoin")
        home.wipe()
        vault.run("restore", "--data", home.dir, "--shard", "0", "--rejoin")
        cluster.start()
        becomes(lambda: other.sql("SELECT state FROM sys.archive ORDER BY shard"), [["held"], ["running"]], "the hold")
        assert [home.post(name, '{"n":2}')[0] for name in ("s0", "s1")] == [503, 200]
        wait_for(lambda: b"Shard 0 is on hold" in other.cli("status").stdout, "the other shard names it")
        elsewhere = other.cli("archive", "resume", "--yes")
        assert elsewhere.returncode == 6 and b"Shard 0 is still on hold" in elsewhere.stderr, elsewhere
        resumed = home.cli("archive", "resume", "--yes")
        assert resumed.returncode == 0 and b"still on hold" not in resumed.stderr, resumed
        vault.wait_for(other)
        other.wipe()
        vault.run("restore", "--data", other.dir, "--shard", "1")
        other.start()
        other.wait_for_output("holds a restored shard 1")
        cluster.form([other])
        cluster.wait_until_whole()
        assert other.post("s1", '{"n":3}')[0] == 503
        other.command("archive", "resume", "--yes")
        assert [home.sql(f"SELECT count(*) FROM {name}") for name in ("s0", "s1")] == [[[1]], [[2]]]


def test_archive_takes_no_base_of_damaged_files():
    with Vault() as vault:
        with Server(data=vault.folder) as server:
            server.sql("CREATE STREAM s (id TEXT, n INTEGER) PARTITIONS 1 RETAIN 7d MAX 1MB")
            for first in range(0, 1500, 300):
                send(server, range(first, first + 300))
        flip(segments(vault.folder + "/d")[1])
        with Server(data=vault.folder, env=vault.env) as server:
            wait_for_alert(server, True)
            assert "Damaged data is not copied" in server.sql("SELECT error FROM sys.archive")[0][0]
            assert not vault.objects("bases")


@pytest.mark.costly
@pytest.mark.hurried
def test_archive_gives_up_its_log_on_a_full_disk():
    with Vault() as vault, small_disk("400m") as point, Server(data=point, env=vault.env) as server:
        begin(vault, server)
        with vault.unmounted():
            send(server, range(10, 20))
            server.sql("CREATE STREAM gone (n INTEGER)")
            filler = fill(point)
            wait_until_full(server, "gone")
            server.sql("DROP STREAM gone")
            # A full disk keeps an entry for ten seconds at most.
            given_up = server.metric("weir_archive_lag_seconds") + 15
            wait_slowly(lambda: server.metric("weir_archive_lag_seconds") > given_up, "the log is given up")
        becomes(lambda: server.sql("SELECT error LIKE '%disk%' FROM sys.archive"), [[1]], "the base waits for room")
        os.unlink(filler)
        vault.wait_for(server)
        assert vault.rows("gap") and vault.restored(COUNT) == [[20]]


def test_archive_restore_replays_with_another_sqlite():
    with Vault() as vault:
        with Server(data=vault.folder) as server:
            for statement in STREAM, VIEW.format("v"):
                server.sql(statement)
        with Server(data=vault.folder, env=vault.env) as server:
            wait_for_state(server, "running")
            send(server, range(10))
        data = vault.restore()[0]
        other = {"LD_PRELOAD": harness.preloaded(data, 'const char* sqlite3_libversion(void) { return "3.99.9"; }')}
        marker = data + "/d/shards/0/restored.index"
        os.rename(marker, marker + ".away")
        assert "would be evaluated again" in refused_start(data, other)
        os.rename(marker + ".away", marker)
        with Server(data=data, env=other) as copy, open(copy.log.name) as log:
            assert stored_numbers(copy) == set(range(10)) and "sqlite_version_changed" in log.read()
