"""A node raises the data format to the last release's before it serves. It raises the newest one when every node can
read it, and storage.hold_format postpones that.

tests/interop/upgrade.py shows the same with the last release's program.
"""
import json
import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest

from support import harness
from support.archives import Vault
from support.harness import FORMAT, SERVED_FORMAT, Server, free_ports, preloaded, wait_for
from support.released import (CLOCK_SOURCE, LAST_RELEASE, RELEASED, WITH_ARCHIVE, WITH_CLUSTERS, WITH_CUSTOMERS,
                              gives_the_recorded_answers, recorded, unpack, unpack_cluster)
from support.three_nodes import PATIENCE, Cluster, Load

HOLD = "WEIR_STORAGE_HOLD_FORMAT"


def directory_format(data: str) -> int:
    return int(Path(data, "d", "weir.identity").read_text().splitlines()[0].split()[-1])


def backup_version(server: Server, folder: str) -> int:
    assert server.cli("backup", "create", folder).returncode == 0
    return Path(folder, "complete").read_bytes()[len("weircopy")]


def doctor_says(data: str) -> str:
    ran = subprocess.run([harness.WEIR, "doctor", "--data", os.path.join(data, "d")], capture_output=True, text=True)
    assert ran.returncode == 0, ran
    return ran.stdout


def save_query(server: Server, name: str) -> None:
    assert server.request("PUT", f"/v1/queries/{name}", json.dumps({"sql": f"SELECT '{name}'"}))[0] == 200


def test_format_is_not_blamed_for_a_statement_that_arrives_while_the_node_starts() -> None:
    class Starting(Server):
        def is_up(self, log: str) -> bool:
            return "Metrics" in log

    with Starting() as server:
        while (answer := server.sql_answer("CREATE TABLE prices (id TEXT PRIMARY KEY, p DECIMAL(9, 2))"))[0] != 200:
            assert answer[0] == 503 and "still applying" in str(answer), answer
        server.sql("INSERT INTO prices VALUES ('a', 1.5)")
        assert "DECIMAL" in str(server.sql("DESCRIBE prices"))
        server.kill()
        server.start()
        while (answer := server.sql_answer("ALTER TABLE prices ADD COLUMN note TEXT"))[0] != 200:
            assert answer[0] == 503 and "still applying" in str(answer), answer


def test_format_of_a_single_node_is_raised_at_its_start_unless_it_is_held() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        with Server(data, env={HOLD: "true"}) as held:
            save_query(held, "before")
            assert held.sql("SELECT format, format_max FROM sys.nodes") == [[SERVED_FORMAT, FORMAT]]
            status = held.cli("status").stdout.decode()
            assert f"data format {SERVED_FORMAT} is not raised yet: storage.hold_format is set" in status
            assert backup_version(held, data + "/held") == SERVED_FORMAT
        assert directory_format(data) == SERVED_FORMAT and f"data format {SERVED_FORMAT}" in doctor_says(data)

        with Server(data) as raised:
            assert raised.sql("SELECT format FROM sys.nodes") == [[FORMAT]] and directory_format(data) == FORMAT
            assert b"not raised" not in raised.cli("status").stdout
            save_query(raised, "after")
            raised.kill()
        with Server(data, env={HOLD: "true"}) as held:  # the format never goes down
            assert held.sql("SELECT format FROM sys.nodes") == [[FORMAT]]
            assert held.sql("SELECT name FROM sys.queries ORDER BY 1") == [["after"], ["before"]]
            assert backup_version(held, data + "/newest") == FORMAT
            for backup, wanted in ("held", SERVED_FORMAT), ("newest", FORMAT):
                target = f"{data}/from_{backup}"
                restore = [harness.WEIR, "backup", "restore", f"{data}/{backup}", "--data", target + "/d"]
                subprocess.run(restore, env={**os.environ, HOLD: "true"}, check=True, capture_output=True)
                assert directory_format(target) == wanted
        assert f"data format {FORMAT}" in doctor_says(data)


def test_format_of_the_last_release_stays_while_it_is_held_and_is_then_raised() -> None:
    answers = recorded("answers.json.gz", LAST_RELEASE)
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        age = unpack(LAST_RELEASE, "clean", data + "/d")
        clock = {"LD_PRELOAD": preloaded(data, CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
        for hold, wanted in ("true", SERVED_FORMAT), ("false", FORMAT):
            with Server(data, env=clock | {HOLD: hold}) as server:
                assert server.sql("SELECT format, format_max FROM sys.nodes") == [[wanted, FORMAT]]
                gives_the_recorded_answers(server, answers)
                assert backup_version(server, f"{data}/backup_{hold}") == wanted
            assert directory_format(data) == wanted and f"data format {wanted}" in doctor_says(data)


@pytest.mark.parametrize("release, its_format", [(RELEASED, 2), (WITH_CUSTOMERS, 9)], ids=["2", "9"])
def test_format_that_is_older_cannot_be_held_and_the_node_changes_nothing(release: str, its_format: int) -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        def files() -> dict[Path, int]:
            return {path: path.stat().st_mtime_ns for path in Path(data, "d").rglob("*") if path.name != "LOCK"}
        unpack(release, "killed", data + "/d")
        before = files()
        ran = subprocess.run([harness.WEIR, "serve", "--data", data + "/d", "--http", "127.0.0.1:0"], text=True,
                             env=os.environ | {HOLD: "true"}, capture_output=True, timeout=PATIENCE)
        assert ran.returncode != 0 and f"format {its_format}, which storage.hold_format cannot keep" in ran.stderr, ran
        assert files() == before


def test_format_of_an_old_cluster_is_raised_by_a_majority_and_nothing_is_served_before() -> None:
    answers = recorded("answers.cluster.json.gz", WITH_CLUSTERS)
    with Cluster(with_faults=True) as cluster:
        unpack_cluster(WITH_CLUSTERS, cluster)
        n1, n2, lost = cluster.nodes
        ports = free_ports(2)
        n1.extra = ["--kafka", f"127.0.0.1:{ports[0]}", "--postgres", f"127.0.0.1:{ports[1]}"]
        n1.start()
        n1.wait_for_output("That needs a majority of the nodes, and these are missing: n2")
        assert n1.request("GET", "/livez")[0] == 200
        status, _, body = n1.sql_answer("SELECT 1")
        assert status == 503 and b"raised from format 2 to format 10" in body, body
        for port in ports:
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", port))
        n1.stop()
        assert directory_format(n1.data) == 2

        n1.start()
        n2.start()
        for node in n1, n2:
            wait_for(node.is_ready, f"{node.name} is ready")
            assert node.view_of(node)["format"] == SERVED_FORMAT
            gives_the_recorded_answers(node, answers)
        for port in ports:
            socket.create_connection(("127.0.0.1", port)).close()
        assert n2.post("plain", '{"event_id":"new"}')[1]["accepted"] == 1

        shutil.rmtree(lost.dir)
        wait_for(lambda: n1.cli("node", "replace", lost.name).returncode == 0, "its removal")
        cluster.start()
        wait_for(lambda: n1.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format")
        assert cluster.same_rows("SELECT count(*) FROM plain WHERE event_id = 'new'") == [[1]]


@pytest.mark.costly
def test_format_reaches_an_old_member_that_has_missed_more_than_the_log_with_a_copy() -> None:
    with Cluster({"WEIR_STORAGE_WAL_KEEP": "1MiB"}, with_faults=True) as cluster:
        unpack_cluster(WITH_CLUSTERS, cluster)
        *others, late = cluster.nodes
        for node in others:
            node.start()
        wait_for(lambda: all(node.is_ready() for node in others), "a majority")
        load = Load(cluster)
        for _ in range(10):
            assert load.send(others[0], 1000, compressible=False).status == 200
        for node in others:  # a stop makes a checkpoint, and that cuts the log
            node.stop()
            node.start()
            wait_for(node.is_ready, f"{node.name} is ready")
        cluster.start()
        assert "copy_installed" in late.output()
        assert len(load.check_tables()) == 10_000


@pytest.mark.costly
def test_format_of_an_old_history_does_not_stop_an_undo() -> None:
    with Vault() as vault:
        age = unpack(WITH_ARCHIVE, "archive", vault.folder)
        env = {"LD_PRELOAD": preloaded(vault.folder, CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
        deletion = next(row for row in vault.rows("delete") if "people" in row["what"])
        people = "SELECT id, total FROM people ORDER BY 1, 2"
        with Server(vault.restore("--to", deletion["index"])[0], env=env) as earlier:
            before = earlier.sql(people)
        with Server(vault.restore()[0], env=env) as server:
            assert len(server.sql(people)) < len(before)
            assert server.cli("archive", "resume", "--yes").returncode == 0
            vault.undo(server, "people", "--to", deletion["index"], "--yes")
            assert [row for row in before if row not in server.sql(people)] == []


@pytest.mark.costly
def test_format_of_a_cluster_waits_for_a_node_that_holds_it_or_is_away() -> None:
    with Cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        n3.env[HOLD] = "true"
        cluster.start()
        load = Load(cluster).start()
        save_query(n2, "before")

        def waits_for(reason: str) -> None:
            wait_for(lambda: n1.get("/v1/cluster").get("format_waits_for") == reason, reason, PATIENCE)
            load.goes_on([n1, n2], requests=20)
            assert n1.get("/v1/cluster")["format"] == SERVED_FORMAT
            assert [directory_format(node.data) for node in cluster.nodes] == [SERVED_FORMAT] * 3

        waits_for("n3 has storage.hold_format set")
        n3.stop()
        waits_for("n3 is away. If its data is lost, start it with an empty data directory and run "
                  "`weir node replace n3`")
        del n3.env[HOLD]
        cluster.start()
        wait_for(lambda: n1.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format", PATIENCE)
        assert [directory_format(node.data) for node in cluster.nodes] == [FORMAT] * 3
        load.check()

        n2.wipe()  # its replacement learns the format from its copy
        wait_for(lambda: n1.cli("node", "replace", "n2").returncode == 0, "n2 is removed", PATIENCE)
        cluster.start()
        assert directory_format(n2.data) == FORMAT
        assert cluster.same_rows("SELECT name FROM sys.queries") == [["before"]]
