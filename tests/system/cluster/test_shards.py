"""Shards are added, removed, saved and restored, and every name has one owner whatever is killed."""
import concurrent.futures
import contextlib
import functools
import http.client
import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from typing import Any

import pytest

from support import harness
from support.harness import PATIENCE, wait_for
from support.sharded import Sharded
from support.three_nodes import Node

# The file WEIR_TEST_HANG.kill says "N PID PART": the Nth sync of a path with that part kills PID (0: this process).
KILL_SOURCE = r"""
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static void count(int fd) {
    char name[4096], link[64], path[4096] = {0}, text[256] = {0}, part[256];
    int nth, pid;
    snprintf(name, sizeof name, "%s.kill", getenv("WEIR_TEST_HANG"));
    const int plan = open(name, O_RDWR | O_APPEND | O_CLOEXEC);
    if (plan < 0) return;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (read(plan, text, 255) > 0 && sscanf(text, "%d %d %s", &nth, &pid, part) == 3 &&
        readlink(link, path, 4095) > 0 && strstr(path, part) != NULL &&
        write(plan, " ", 1) == 1 && lseek(plan, 0, SEEK_CUR) == 64 + nth)
        kill(pid == 0 ? getpid() : pid, SIGKILL);
    close(plan);
}
int fsync(int fd) { count(fd); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { count(fd); return syscall(SYS_fdatasync, fd); }
"""


@contextlib.contextmanager
def killable(*sizes: int) -> Iterator[Sharded]:
    with tempfile.TemporaryDirectory() as folder:
        with Sharded(sizes, env={"LD_PRELOAD": harness.preloaded(folder, KILL_SOURCE)}) as cluster:
            cluster.start()
            yield cluster


@contextlib.contextmanager
def kill_at_sync(node: Node, nth: int, part: str, victim: Node | None = None) -> Iterator[None]:
    with open(node.gate + ".new", "w") as plan:
        plan.write(f"{nth} {victim.process.pid if victim else 0} {part}".ljust(64))
    os.rename(node.gate + ".new", node.gate + ".kill")
    try:
        yield
    finally:
        os.unlink(node.gate + ".kill")


def attempt(node: Node, statement: str) -> tuple[int, str]:
    """Status 0: the node died."""
    try:
        status, _, body = node.sql_answer(statement)
    except (OSError, http.client.HTTPException):
        return 0, ""
    return status, body.decode()


def succeed(node: Node, statement: str) -> None:
    wait_for(lambda: attempt(node, statement)[0] == 200, statement)


def shards_of(node: Node) -> list[dict[str, Any]]:
    return list((node.state() or {}).get("shards", []))


def stored_streams(node: Node) -> int:
    """How many streams the node's own shard has, whatever the directory says."""
    state = node.get("/v1/cluster")
    own = next(one["shard"] for one in state["nodes"] if one["name"] == node.name)
    return int(next(one["streams"] for one in state["shards"] if one["shard"] == own))


def fails(node: Node, code: int, text: str, *words: str) -> None:
    done = node.cli(*words)
    assert done.returncode == code and text in done.stderr.decode(), done


def test_a_name_has_one_owner_wherever_create_and_drop_are_killed() -> None:
    with killable(1, 1) as cluster:
        home, owner = cluster.nodes
        owner.sql("CREATE STREAM kept (n INTEGER) SHARD 1")
        assert owner.post("kept", '{"n":7}')[0] == 200
        # CREATE is a claim in shard 0 and two entries in shard 1. DROP is three entries there, then the release.
        steps = [("CREATE", home, 1, home), ("CREATE", home, 1, owner), ("CREATE", owner, 1, owner),
                 ("CREATE", owner, 2, owner), ("DROP", owner, 1, owner), ("DROP", owner, 2, owner),
                 ("DROP", owner, 3, owner), ("DROP", owner, 3, home), ("DROP", home, 1, home)]
        answers = {}
        for number, (verb, watched, nth, victim) in enumerate(steps):
            create = f"CREATE STREAM s{number} (n INTEGER) SHARD 1"
            if verb == "DROP":
                succeed(owner, create)
            with kill_at_sync(watched, nth, ".wal", victim):
                status = attempt(owner, create if verb == "CREATE" else f"DROP STREAM s{number}")[0]
                victim.process.wait(PATIENCE)
            answers[f"s{number}"] = verb, status
            cluster.start()

        # Each name either is in shard 1, or becomes free for shard 0.
        def is_settled(name: str) -> bool:
            if attempt(owner, f"SELECT count(*) FROM {name}")[0] != 200:
                attempt(home, f"CREATE STREAM {name} (n INTEGER) SHARD 0")
            return attempt(owner, f"SELECT count(*) FROM {name}")[0] == 200
        for name in answers:
            wait_for(functools.partial(is_settled, name), f"an owner for {name}")
        rows = home.sql("SELECT name, shard FROM sys.streams")
        owners = dict(rows)
        assert len(rows) == len(owners) == stored_streams(home) + stored_streams(owner) == len(steps) + 1, rows
        for name, (verb, status) in answers.items():
            assert status != 200 or owners[name] == (1 if verb == "CREATE" else 0), (name, verb, rows)
            assert attempt(cluster.nodes[1 - owners[name]], f"CREATE STREAM {name} (n INTEGER)")[0] == 409
        assert owner.sql("SELECT n FROM kept") == [[7]]


def test_of_shards_that_race_for_a_name_one_wins() -> None:
    with Sharded((1, 1, 1), env={"WEIR_STREAMS_SPREAD": "true"}) as cluster:
        cluster.start()
        for number in range(6):
            cluster.nodes[number % 2].sql(f"CREATE STREAM spread{number} (n INTEGER)")
        assert [stored_streams(node) for node in cluster.nodes] == [2, 2, 2]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            for winners in range(4):
                statements = [f"CREATE STREAM {name} (n INTEGER) SHARD {shard}"
                              for shard, name in enumerate(("race", "Race", "RACE"))]
                statuses = [status for status, _ in pool.map(attempt, cluster.nodes, statements)]
                assert sorted(statuses) == [200, 409, 409], (winners, statuses)
                assert sum(stored_streams(node) for node in cluster.nodes) == 7
                cluster.nodes[0].sql("DROP STREAM " + statements[statuses.index(200)].split()[2])

        first, second, third = cluster.nodes
        third.sql("CREATE STREAM orders (n INTEGER) SHARD 1")
        first.sql("CREATE TABLE prices (n INTEGER, PRIMARY KEY (n)) SHARD OF orders")
        first.sql("CREATE STREAM big AS SELECT n FROM orders WHERE n > 9")
        third.sql("CREATE MATERIALIZED VIEW totals AS SELECT n, count(*) AS c FROM orders GROUP BY n")
        assert first.sql("SELECT shard FROM sys.streams WHERE name IN ('orders', 'big')") == [[1], [1]]
        for name in "prices", "big", "totals":
            assert attempt(first, f"CREATE STREAM {name} (n INTEGER) SHARD 0")[0] == 409
        for statement, why in (("STREAM other (n INTEGER) SHARD 7", "there is no shard 7"),
                               ("STREAM other (n INTEGER) SHARD OF none", "named none"),
                               ("OR REPLACE STREAM orders (n INTEGER) SHARD 2", "cannot move")):
            refusal = attempt(first, "CREATE " + statement)[1]
            assert why in refusal, refusal
        second.sql("DROP STREAM orders CASCADE")
        for name in "orders", "big", "totals":
            third.sql(f"CREATE STREAM {name} (n INTEGER) SHARD 2")


def test_without_shard_0_the_others_take_writes_and_new_names_wait() -> None:
    with Sharded((1, 1, 1)) as cluster:
        cluster.start()
        _, second, third = cluster.nodes
        for name in "far", "old":
            second.sql(f"CREATE STREAM {name} (n INTEGER) SHARD 1")
        cluster.kill(0)
        wait_for(lambda: third.post("far", '{"n":1}')[0] == 200, "a write through another shard")
        third.kill()
        third.start()
        wait_for(lambda: third.is_ready() and third.post("far", '{"n":2}')[0] == 200, "one after a restart")
        status, text = attempt(second, "CREATE STREAM near (n INTEGER) SHARD 1")
        assert status == 503 and "shard 0" in text, text
        second.sql("DROP STREAM old")
        listed = third.cli("shard", "ls")
        assert listed.returncode == 6 and b"no node of shard 0 (n1) can be reached" in listed.stdout, listed
        assert third.sql("SELECT shard, state, streams FROM sys.shards WHERE shard <> 1") == \
            [[0, "unavailable", None], [2, "ready", 0]]
        assert b'weir_cluster_shard_up{shard="0"} 0' in third.request("GET", "/metrics")[2]
        cluster.start()
        succeed(third, "CREATE STREAM old (n INTEGER) SHARD 2")
        assert second.sql("SELECT sum(n) FROM far") == [[3]]


@pytest.mark.costly
def test_shard_add_goes_on_wherever_it_is_killed() -> None:
    with killable(1) as cluster:
        home, = cluster.nodes
        home.sql("CREATE STREAM kept (n INTEGER)")
        nodes = cluster.new_nodes(3)
        for node in nodes:
            node.start()
        fails(home, 1, "3 or 5 different nodes", "shard", "add", "n2", "n3")
        fails(home, 6, "n1 is a node of shard 0", "shard", "add", "n1", "n2", "n3")
        while len(home.get("/v1/cluster")["shards"]) == 1:  # again if another entry came first
            for node in nodes[:2]:
                if not node.is_running():
                    node.start()
            wait_for(lambda: len(home.get("/v1/cluster")["waiting"]) == 3, "three waiting nodes")
            with kill_at_sync(home, 1, ".wal"):
                assert home.cli("shard", "add", "n2", "n3", "n4").returncode != 0
                home.process.wait(PATIENCE)
            for node in nodes[:2]:
                node.kill()
            home.start()
            wait_for(home.is_ready, "shard 0")

        # The founder and a node that joins die at ever later syncs of their start.
        def is_ready() -> bool:
            return bool(home.get("/v1/cluster")["shards"][1]["state"] != "forming")
        nth = 1
        while not is_ready():
            with kill_at_sync(nodes[0], nth, "/"), kill_at_sync(nodes[1], nth, "/"):
                for node in nodes[:2]:
                    node.start()
                wait_for(lambda: is_ready() or not all(node.is_running() for node in nodes), "a step")
                for node in nodes[:2]:
                    node.kill()
            nth += 1 + nth // 3
        assert nth > 8
        cluster.shards.append(nodes)
        cluster.start()
        assert "shard 1 is ready" in home.cli("shard", "add", "n2", "n3", "n4").stderr.decode()
        nodes[1].sql("CREATE STREAM s (n INTEGER) SHARD 1")
        assert nodes[2].post("s", '{"n":1}')[1]["applied_index"].startswith("1:")
        assert home.sql("SELECT name, shard, voter FROM sys.nodes ORDER BY 1") == \
            [["n1", 0, True], ["n2", 1, True], ["n3", 1, True], ["n4", 1, True]]
        assert len({one["number"] for one in home.get("/v1/cluster")["nodes"]}) == 4

        # Its nodes are managed through any other shard.
        replica, = cluster.new_nodes(1)
        replica.start()
        wait_for(lambda: home.cli("node", "add", replica.name, "--shard", "1").returncode == 0, "n5")
        cluster.wait_until_whole()
        assert os.listdir(os.path.join(replica.dir, "shards")) == ["1"]
        fails(home, 6, "n5 is a node of shard 1", "node", "add", replica.name, "--shard", "0")
        cluster.leader(nodes).kill()
        wait_for(lambda: replica.post("s", '{"n":2}')[0] == 200, "a write after the leader's death")
        assert replica.sql("SELECT max(n) FROM s") == [[2]]


def test_only_an_empty_or_a_lost_shard_is_removed() -> None:
    with Sharded((1, 1, 1)) as cluster:
        cluster.start()
        home, second, third = cluster.nodes
        second.sql("CREATE STREAM a (n INTEGER) SHARD 1")
        third.sql("CREATE STREAM b (n INTEGER) SHARD 2")
        fails(home, 6, "shard 1 still has a", "shard", "rm", "1")
        fails(home, 6, "is running", "shard", "rm", "1", "--force")
        fails(home, 6, "cannot be removed", "shard", "rm", "0")
        fails(home, 5, "there is no shard 9", "shard", "rm", "9")
        second.sql("DROP STREAM a")
        wait_for(lambda: third.cli("shard", "rm", "1").returncode == 0, "the removal")
        second.wait_for_refusal("removed by `weir shard rm`")

        # Empty nodes never found a shard again, because it would seem to have no streams.
        third.wipe()
        third.start()
        third.wait_for_output("weir shard rm 2 --force")
        fails(home, 6, "nobody can tell whether it is empty", "shard", "rm", "2")
        home.command("shard", "rm", "2", "--force")
        home.sql("CREATE STREAM b (n INTEGER)")
        refusal = attempt(home, "CREATE STREAM IF NOT EXISTS c (n INTEGER) SHARD 2")[1]
        assert "there is no shard 2" in refusal, refusal
        cluster.forget(second)
        cluster.form([third])
        cluster.wait_until_whole()
        listed = third.command("shard", "ls", "-o", "ndjson").splitlines()
        assert [json.loads(line)["shard"] for line in listed] == [0, 3]


def test_each_shard_is_restored_from_its_own_copy() -> None:
    with Sharded((1, 1)) as cluster:
        cluster.start()
        home, other = cluster.nodes
        backup = os.path.join(cluster.folder, "backup")
        for shard, name in (0, "a"), (1, "b"), (1, "moved"):
            cluster.nodes[shard].sql(f"CREATE STREAM {name} (n INTEGER) SHARD {shard}")
            assert cluster.nodes[shard].post(name, '{"n":1}')[0] == 200
        home.command("backup", "create", backup)
        assert home.cli("backup", "verify", backup).stderr.count(b"intact") == 2
        fails(home, 1, "shard-0", "backup", "restore", backup, "--data", backup + ".restored")
        fails(home, 5, "there is no backup in", "backup", "verify", home.dir)

        def restore(node: Node, shard: int, *more: str) -> None:
            node.wipe()
            node.command("backup", "restore", "--resume", f"{backup}/shard-{shard}", "--data", node.dir, *more)
            node.command("doctor", "--data", node.dir)
            node.start()

        # Shard 0 goes back to before `later` was claimed, and shard 1 claims it again.
        other.sql("CREATE STREAM later (n INTEGER) SHARD 1")
        restore(home, 0, "--rejoin")
        cluster.wait_until_whole()
        wait_for(lambda: attempt(home, "SELECT count(*) FROM later")[0] == 200, "the claim")

        # Shard 1 goes back too: `later` becomes free, and `moved` now has two owners.
        other.sql("DROP STREAM moved")
        succeed(home, "CREATE STREAM moved (n INTEGER) SHARD 0")
        other.stop()
        old = shutil.copytree(other.dir, other.dir + ".old")
        restore(other, 1)
        other.wait_for_output("holds a restored shard 1")
        cluster.form([other])
        cluster.wait_until_whole()
        succeed(home, "CREATE STREAM later (n INTEGER) SHARD 0")
        other.wait_for_output("name_has_two_owners")
        other.sql("DROP STREAM moved")
        wait_for(lambda: not any("problem" in one for one in shards_of(home)), "one owner")
        assert [home.sql(f"SELECT count(*) FROM {name}") for name in ("a", "b", "moved")] == [[[1]], [[1]], [[0]]]

        other.wipe()
        os.rename(old, other.dir)
        other.start()
        other.wait_for_refusal("has been restored from a backup")
