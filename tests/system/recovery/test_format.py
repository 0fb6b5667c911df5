"""The data format is raised when every node can read it, and storage.hold_format postpones that.

tests/interop/upgrade.py shows the same with the last release's program.
"""
import json
import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from support import harness
from support.harness import FORMAT, Server, preloaded, wait_for
from support.released import (CLOCK_SOURCE, WITH_CUSTOMERS, WITH_JOINED_REFRESHES, WITH_REFRESHED_VIEWS,
                              gives_the_recorded_answers, recorded, unpack)
from support.three_nodes import PATIENCE, Cluster, Load

HOLD = "WEIR_STORAGE_HOLD_FORMAT"


def directory_format(data: str) -> int:
    return int(Path(data, "d", "weir.identity").read_text().splitlines()[0].split()[-1])


def backup_version(server: Server, folder: str) -> int:
    """Older programs read only backups of version 1."""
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
            assert held.sql("SELECT format, format_max FROM sys.nodes") == [[2, FORMAT]]
            assert b"data format 2 is not raised yet: storage.hold_format is set" in held.cli("status").stdout
            assert backup_version(held, data + "/backup2") == 1
        assert directory_format(data) == 1 and "data format 2" in doctor_says(data)

        with Server(data) as raised:
            assert raised.sql("SELECT format FROM sys.nodes") == [[FORMAT]] and directory_format(data) == FORMAT
            assert b"not raised" not in raised.cli("status").stdout
            save_query(raised, "after")
            raised.kill()
        with Server(data, env={HOLD: "true"}) as held:  # the format never goes down
            assert held.sql("SELECT format FROM sys.nodes") == [[FORMAT]]
            assert held.sql("SELECT name FROM sys.queries ORDER BY 1") == [["after"], ["before"]]
            assert backup_version(held, data + "/newest") == FORMAT
            for backup, wanted in ("backup2", 1), ("newest", FORMAT):
                target = f"{data}/from_{backup}"
                restore = [harness.WEIR, "backup", "restore", f"{data}/{backup}", "--data", target + "/d"]
                subprocess.run(restore, env={**os.environ, HOLD: "true"}, check=True, capture_output=True)
                assert directory_format(target) == wanted
        assert f"data format {FORMAT}" in doctor_says(data)


def stays_while_it_is_held_and_is_then_raised(release: str, its_format: int) -> None:
    answers = recorded("answers.json.gz", release)
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        age = unpack(release, "clean", data + "/d")
        clock = {"LD_PRELOAD": preloaded(data, CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
        for hold, wanted in ("true", its_format), ("false", FORMAT):
            with Server(data, env=clock | {HOLD: hold}) as server:
                assert server.sql("SELECT format, format_max FROM sys.nodes") == [[wanted, FORMAT]]
                gives_the_recorded_answers(server, answers)
                assert backup_version(server, f"{data}/backup_{hold}") == wanted
            assert directory_format(data) == wanted and f"data format {wanted}" in doctor_says(data)


@pytest.mark.costly
def test_format_7_of_released_data_stays_while_it_is_held_and_is_then_raised() -> None:
    stays_while_it_is_held_and_is_then_raised(WITH_REFRESHED_VIEWS, 7)


def test_format_8_of_released_data_stays_while_it_is_held_and_is_then_raised() -> None:
    stays_while_it_is_held_and_is_then_raised(WITH_JOINED_REFRESHES, 8)


def test_format_9_of_released_data_stays_while_it_is_held_and_is_then_raised() -> None:
    stays_while_it_is_held_and_is_then_raised(WITH_CUSTOMERS, 9)


def test_cascade_into_a_refreshed_view_that_a_flow_joins_waits_for_the_format() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        unpack(WITH_REFRESHED_VIEWS, "clean", data + "/d")
        with Server(data, env={HOLD: "true"}) as held:
            for statement in ("CREATE TABLE t (id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1), (2)",
                              "CREATE MATERIALIZED VIEW v AS SELECT id FROM t REFRESH EVERY 1h PRIMARY KEY (id)",
                              "DELETE FROM t WHERE id = 1 CASCADE", "REFRESH MATERIALIZED VIEW v",
                              "CREATE STREAM s (id INTEGER)",
                              "CREATE STREAM j AS SELECT s.id FROM s JOIN v ON v.id = s.id"):
                held.sql(statement)
            assert b"needs data format 8" in held.sql_answer("DELETE FROM t WHERE id = 2 CASCADE")[2]
            assert held.sql("SELECT id FROM v") == [[2]]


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
            assert n1.get("/v1/cluster")["format"] == 2
            assert [directory_format(node.data) for node in cluster.nodes] == [2, 2, 2]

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
