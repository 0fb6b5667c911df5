"""Later programs open what a released one stored, and accept what it accepted.

released/COMMIT/ belongs to the program built from that commit. clean.tar.xz is a data directory whose server was stopped with SIGTERM,
killed.tar.xz one whose server was killed. answers.json.gz maps statements to the rows that both gave.
From 533dc04 on, answers.killed.json.gz is that of the killed server. cluster.tar.xz has the directories n1, n2 and n3 of a cluster and a backup of it,
with answers.cluster.json.gz. From ab9975a on, after.*.ndjson are events that meet open joins, sessions and windows, and answers.after.json.gz
has the rows after them. From 14ec06f on, archive.tar.xz has the folder vault of an archive, with answers.archive.json.gz.
The last release also has help.json.gz, which is `weir --help=json`, for tests/last_release.py.
"""
import json
import os
import subprocess
import tempfile

import pytest

from support import harness
from support.applying import matches_its_definitions
from support.harness import Server, preloaded
from support.released import (CLOCK_SOURCE, LAST_RELEASE, RELEASED, WITH_ARCHIVE, WITH_CLUSTERS, WITH_CUSTOMERS,
                              WITH_DELETIONS, WITH_FLOWS, WITH_JOINED_REFRESHES, WITH_REFRESHED_VIEWS, WITH_STORED_TABLES,
                              gives_the_recorded_answers, knows_its_events, recorded, unpack, unpack_cluster)
from support.targets import settings
from support.three_nodes import Cluster


def check_health(folder):
    ran = subprocess.run([harness.WEIR, "doctor", "--data", os.path.join(folder, "d"), "-o", "json"], capture_output=True, text=True, timeout=120)
    assert ran.returncode == 0 and json.loads(ran.stdout)["healthy"], ran


def opens(release, kind, keyed_at, answers="answers.json.gz"):
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        age = unpack(release, kind, os.path.join(folder, "d"))
        serves(release, folder, age, recorded(answers, release), keyed_at)


def serves(release, folder, age, answers, keyed_at, is_held=False):
    """`keyed_at`: the index of the request with an Idempotency-Key."""
    check_health(folder)
    clock = {"LD_PRELOAD": preloaded(folder, CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
    with Server(data=folder, env=clock) as server:
        gives_the_recorded_answers(server, answers)
        if is_held:
            assert server.cli("archive", "resume", "--yes").returncode == 0
        matches_its_definitions(server)
        knows_its_events(server, keyed_at)
        takes_new_events(server)
        continues_its_flows(server, release)
        assert server.stop() == 0
    check_health(folder)


def takes_new_events(server):
    """Views decide what is late as they did when they were created."""
    # In the releases with more events, the window of the first day is final, so that event is late too.
    is_final = server.sql("SELECT count(*) FROM access_final WHERE window_start = '2015-05-17T00:00:00Z'") == [[1]]
    for day in "2015-05-17", "2015-05-09":
        event = {"event_id": f"of {day}", "timestamp": f"{day}T10:30:00Z", "properties": {"method": "GET", "status": 200, "bytes": 1}}
        status, answer = server.post("access", json.dumps(event))
        assert (status, answer["accepted"]) == (200, 1), answer
    assert server.sql("SELECT n FROM access_1h ORDER BY window_start LIMIT 1") == [[75]]
    assert server.sql("SELECT name, late FROM sys.views WHERE stream = 'access' ORDER BY name") == [["access_1h", 1], ["access_final", 1 + is_final], ["access_status", 1]], server.sql("SELECT name, late FROM sys.views")
    for stream in "typed", "plain":
        status, answer = server.post(stream, '{"id":"new","event_id":"new"}')
        assert (status, answer["accepted"]) == (200, 1), answer


def continues_its_flows(server, release):
    if release in (RELEASED, WITH_CLUSTERS):
        return
    for stream in "payments", "orders", *["remarks"] * (release == LAST_RELEASE):
        with open(os.path.join(release, f"after.{stream}.ndjson")) as events:
            status, answer = server.post(stream, events.read())
        assert (status, answer["rejected"]) == (200, 0), answer
    gives_the_recorded_answers(server, recorded("answers.after.json.gz", release))


@pytest.mark.costly
def test_released_clean_data_open_with_the_same_answers():
    opens(RELEASED, "clean", "0:81")
    opens(WITH_CLUSTERS, "clean", "0:87")
    opens(WITH_FLOWS, "clean", "0:98")
    opens(WITH_DELETIONS, "clean", "0:98")
    opens(WITH_ARCHIVE, "clean", "0:99")
    opens(WITH_STORED_TABLES, "clean", "0:99")
    opens(WITH_REFRESHED_VIEWS, "clean", "0:99")
    opens(WITH_JOINED_REFRESHES, "clean", "0:101")
    opens(WITH_CUSTOMERS, "clean", "0:99")
    opens(LAST_RELEASE, "clean", "0:100")


@pytest.mark.costly
def test_released_killed_data_open_with_the_same_answers():
    """Another SQLite refuses only entries after a checkpoint. These have no checkpoint, or nothing after it."""
    opens(RELEASED, "killed", "0:81")
    opens(WITH_CLUSTERS, "killed", "0:87", "answers.killed.json.gz")
    opens(WITH_FLOWS, "killed", "0:97", "answers.killed.json.gz")
    opens(WITH_DELETIONS, "killed", "0:97", "answers.killed.json.gz")
    opens(WITH_ARCHIVE, "killed", "0:100", "answers.killed.json.gz")
    opens(WITH_STORED_TABLES, "killed", "0:100", "answers.killed.json.gz")
    opens(WITH_REFRESHED_VIEWS, "killed", "0:99", "answers.killed.json.gz")
    opens(WITH_JOINED_REFRESHES, "killed", "0:99", "answers.killed.json.gz")
    opens(WITH_CUSTOMERS, "killed", "0:100", "answers.killed.json.gz")
    opens(LAST_RELEASE, "killed", "0:99", "answers.killed.json.gz")


def restores(release, keyed_at):
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        age = unpack(release, "cluster", folder)
        subprocess.run([harness.WEIR, "backup", "restore", "--resume", os.path.join(folder, "backup"), "--data", os.path.join(folder, "d")], capture_output=True, check=True)
        serves(release, folder, age, recorded("answers.cluster.json.gz", release), keyed_at)


def starts_as_a_cluster(release, keyed_at):
    with Cluster(with_faults=True) as cluster:
        unpack_cluster(release, cluster)
        cluster.start()
        for node in cluster.nodes:
            harness.wait_for(lambda: node.view_of(node)["format"] == harness.FORMAT, "the newest format", 60)
            gives_the_recorded_answers(node, recorded("answers.cluster.json.gz", release))
        follower = cluster.roles()[1]
        knows_its_events(follower, keyed_at)
        takes_new_events(follower)
        continues_its_flows(follower, release)
        for node in cluster.nodes:
            node.stop()
            check_health(node.data)


@pytest.mark.costly
def test_released_backup_is_restored_with_the_same_answers():
    restores(WITH_CLUSTERS, "0:92")
    restores(WITH_FLOWS, "0:101")
    restores(WITH_DELETIONS, "0:102")
    restores(WITH_ARCHIVE, "0:103")
    restores(WITH_STORED_TABLES, "0:104")
    restores(WITH_REFRESHED_VIEWS, "0:103")
    restores(WITH_JOINED_REFRESHES, "0:104")
    restores(WITH_CUSTOMERS, "0:104")
    restores(LAST_RELEASE, "0:104")


def restores_its_archive(release, keyed_at):
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        age = unpack(release, "archive", folder)
        restore = [harness.WEIR, "archive", "restore", "vault", "--data", os.path.join(folder, "d")]
        subprocess.run(restore, env={**os.environ, **settings(None, vault=f"file://{folder}/vault")}, capture_output=True, check=True)
        serves(release, folder, age, recorded("answers.archive.json.gz", release), keyed_at, is_held=True)


@pytest.mark.costly
def test_released_archive_is_restored_with_the_same_answers():
    restores_its_archive(WITH_ARCHIVE, "0:100")
    restores_its_archive(WITH_STORED_TABLES, "0:101")
    restores_its_archive(WITH_REFRESHED_VIEWS, "0:100")
    restores_its_archive(WITH_JOINED_REFRESHES, "0:101")
    restores_its_archive(WITH_CUSTOMERS, "0:100")
    restores_its_archive(LAST_RELEASE, "0:100")


@pytest.mark.slow
def test_released_cluster_starts_with_the_same_answers():
    starts_as_a_cluster(WITH_CLUSTERS, "0:92")
    starts_as_a_cluster(WITH_FLOWS, "0:101")
    starts_as_a_cluster(WITH_DELETIONS, "0:102")
    starts_as_a_cluster(WITH_ARCHIVE, "0:103")
    starts_as_a_cluster(WITH_STORED_TABLES, "0:104")
    starts_as_a_cluster(WITH_REFRESHED_VIEWS, "0:103")
    starts_as_a_cluster(WITH_JOINED_REFRESHES, "0:104")
    starts_as_a_cluster(WITH_CUSTOMERS, "0:104")
    starts_as_a_cluster(LAST_RELEASE, "0:104")
