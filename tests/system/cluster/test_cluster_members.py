"""How nodes become members of a cluster: founding, growing, copies, and directories that are lost or damaged."""
import glob
import os
import shutil
import tarfile
import time

import pytest

from support import harness
from support.harness import wait_for, wait_live
from support.released import RELEASED, gives_the_recorded_answers, knows_its_events
from support.three_nodes import VIEW, Cluster, Load


@pytest.mark.costly
def test_cluster_is_not_founded_by_mistake():
    with Cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        for node in n1, n1, n2, n3:  # n1 has run alone twice, and is still empty
            with harness.Server(node.data) as single:
                if node is not n1:
                    single.post("of_" + node.name, '{"event_id":"1"}')
        right = n3.members
        n3.members = right.replace("n1@", "m1@")
        for node in cluster.nodes:
            node.start()
        n2.wait_for_output("start all nodes with the same list")
        n3.stop()
        n3.members = right
        n3.start()
        for node in cluster.nodes:
            node.wait_for_output("waiting: n2 and n3 have data")
        n3.wipe()
        cluster.start()
        assert cluster.same_rows("SELECT name FROM sys.streams") == [["of_n2"]]

        # Two wiped nodes do not found a new cluster while the one with the data is down, nor when it is back.
        n2.stop()
        for node in n1, n3:
            node.wipe()
        for node in n1, n3:
            node.start()
        for node in n1, n3:
            node.wait_for_output("n2 has not answered")
        n2.start()
        for node in n1, n3:
            node.wait_for_output("weir node replace " + node.name)
            assert "cluster_founded" not in node.output()
        wait_for(lambda: n2.state() and n2.state()["shards"][0]["ready"], "its tables")
        assert n2.sql("SELECT count(*) FROM of_n2") == [[1]]
        assert n2.post("of_n2", '{"event_id":"2"}')[0] == 503

        # No majority can readmit them. The way out is a new cluster from a backup of the last node.
        refused = n2.cli("node", "replace", "n1")
        assert refused.returncode == 6 and b"weir backup create" in refused.stderr, refused
        backup = os.path.join(cluster.folder, "backup")
        created = n2.cli("backup", "create", backup)
        assert created.returncode == 0 and b"may miss acknowledged events" in created.stderr, created
        n2.wipe()
        n2.command("backup", "restore", "--resume", backup, "--data", n2.dir)
        cluster.start()
        assert n1.post("of_n2", '{"event_id":"1"}')[1]["duplicates"] == 1
        assert cluster.same_rows("SELECT count(*) FROM of_n2") == [[1]]


@pytest.mark.costly
def test_cluster_grows_from_released_data_while_it_takes_writes():
    with Cluster(with_faults=True) as cluster:
        n1, founder, n3 = cluster.nodes
        with tarfile.open(os.path.join(RELEASED, "killed.tar.xz")) as tar:
            tar.extractall(founder.dir)
            written = max(member.mtime for member in tar)
        for node in cluster.nodes:  # before its events expire
            node.env["WEIR_TEST_SECONDS_AHEAD"] = str(int(written - time.time()))
        with n3.hung_disk("incoming"):
            for node in cluster.nodes:
                node.start()
            wait_for(founder.is_ready, "the founder")
            n1.wait_for_output("copy_installed")
            gives_the_recorded_answers(founder)
            load = Load(cluster, through=founder).start()
            load.goes_on([founder])
            first = len(load.sent)
            assert "not yet highly available" in founder.cli("status").stdout.decode().lower()
        cluster.wait_until_whole()
        load.goes_on()
        assert all(sent.status == 200 for sent in load.sent[first:] if sent.node is founder)
        load.check()
        cluster.make_leader(n1)
        knows_its_events(n3)


@pytest.mark.slow
def test_cluster_a_node_that_missed_more_than_the_log_returns_by_itself():
    with Cluster({"WEIR_STORAGE_WAL_KEEP": "1MiB"}, with_faults=True) as cluster:
        cluster.start()
        load = Load(cluster).start()
        away = cluster.roles()[1]
        others = cluster.others(away)
        away.kill()
        for _ in range(10):
            load.send(others[0], 1000, compressible=False)
        for node in others:  # a stop makes a checkpoint, and that cuts the log
            node.stop()
            node.start()
            load.goes_on(others)

        with away.hung_disk("incoming/files/"):
            with load.undisturbed(others):  # the receiver dies during its copy
                away.start()
                away.wait_for_output("a sync hangs")
                away.kill()
                away.start()
                away.wait_for_output("a sync hangs")
            # Then the sender dies. The receiver neither votes nor acknowledges, so there is no majority.
            sender = next(node for node in others if f"copy of the data from {node.name}" in away.output())
            [last] = cluster.others(away, sender)
            sender.kill()
            wait_for(lambda: load.send(last, 1).status == 503, "writes are refused")
            assert last.view_of(away)["role"] == "copying"
            sender.start()
        away.wait_for_output("copy_installed")
        cluster.wait_until_whole()
        load.goes_on()
        load.check()


@pytest.mark.slow
def test_cluster_a_lost_directory_is_replaced():
    with Cluster() as cluster:
        cluster.start()
        load = Load(cluster).start()
        leader, follower, _ = cluster.roles()
        refused = follower.cli("node", "replace", leader.name)
        assert refused.returncode == 6 and b"nothing to replace" in refused.stderr, refused

        # The new node starts first, and says what to type.
        with load.undisturbed(cluster.others(leader)):
            leader.wipe()
            leader.start()
            command = "weir node replace " + leader.name
            leader.wait_for_output(command)
            wait_for(lambda: command in follower.view_of(leader).get("problem", ""), "the hint")
            follower.command(*command.split()[1:])
            cluster.wait_until_whole()

        # A node without its log has forgotten its votes. The command comes first, and the old directory is refused.
        leader, lost, _ = cluster.roles()
        old = lost.dir + ".old"
        with load.undisturbed(cluster.others(lost)):
            lost.stop()
            shutil.copytree(lost.dir, old)
            shutil.rmtree(os.path.join(lost.dir, "wal"))
            lost.start()
            lost.wait_for_refusal("weir node replace " + lost.name)
            leader.command("node", "replace", lost.name)
            new, lost.dir = lost.dir, old
            lost.start()
            lost.wait_for_refusal("data directory")

        # Until the new node votes, no second one can be given up.
        leader = cluster.leader()
        [second] = cluster.others(leader, lost)
        second.kill()
        assert leader.request("POST", f"/v1/cluster/nodes/{second.name}/replace")[0] in (409, 503)
        shutil.rmtree(new)
        lost.dir = new
        cluster.start()

        with load.undisturbed(cluster.others(lost)):
            lost.stop()
            lost.dir = old
            lost.start()
            lost.wait_for_refusal("data directory")
            lost.dir = new
            cluster.start()
        load.check()


@pytest.mark.slow
def test_cluster_a_damaged_node_gets_a_copy():
    with Cluster() as cluster:
        cluster.start()
        load = Load(cluster).start()
        damaged = cluster.nodes[2]
        others = cluster.others(damaged)
        load.send(damaged, 5000)

        # It has acknowledged events that only a dead node has as well. It keeps them beside the older copy.
        behind, dead = others
        behind.kill()
        load.goes_on([damaged, dead])
        dead.kill()
        damaged.stop()
        os.unlink(os.path.join(damaged.dir, "shards", "0", "view.db"))
        behind.start()
        damaged.start()
        damaged.wait_for_output("getting a copy of the data from " + behind.name)
        load.goes_on([damaged, behind])
        assert "copy_installed" in damaged.output()
        cluster.start()

        with load.undisturbed(others):
            # Nothing reads an old part of a segment until a view is built from it, and only without column files.
            damaged.stop()
            shutil.rmtree(os.path.join(damaged.dir, "shards", "0", "columns"), ignore_errors=True)
            segment = max(glob.glob(damaged.dir + "/shards/0/streams/**/*.log", recursive=True), key=os.path.getsize)
            with open(segment, "r+b") as file:
                file.seek(os.path.getsize(segment) // 2)
                file.write(b"damage")
            cluster.start()
            cluster.make_leader(damaged)
            others[0].sql(VIEW.format("later"))
            load.views.append("later")
            damaged.wait_for_output("copy_installed")
            wait_live(others[0], "later")
        load.check()
        damaged.stop()
        damaged.command("doctor", "--data", damaged.dir)
