"""Damage at rest: it is found, never copied, and healed in a cluster."""
import glob
import os
import re
import shutil
import tempfile

import pytest

from support import harness
from support.damage import refusal, scrub
from support.disks import flip, flip_text, segments
from support.harness import Server, wait_for
from support.three_nodes import Cluster

# MAX makes segments of 64 KiB or more, so that a few batches seal some.
STREAM = "CREATE STREAM s (id TEXT, n INTEGER) PARTITIONS 1 RETAIN 7d MAX 1MB"
TOTALS = "SELECT count(id), sum(n) FROM s"


def send(node, batches, first=0, compressible=True):
    for batch in range(first, first + batches):
        lines = "".join(f'{{"id":"e{n}","n":{n},"pad":"{"x" * 900 if compressible else harness.noise(900, n)}"}}\n'
                        for n in range(batch * 50, batch * 50 + 50))
        assert node.post("s", lines)[0] == 200


def test_damage_on_a_single_node_is_named_and_not_copied():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = folder + "/d"
        with Server(data=folder) as server:
            server.sql(STREAM)
            send(server, 8)
            scrub(server)
            assert server.sql("SELECT damaged_files, scrubbed_at IS NOT NULL FROM sys.nodes") == [[0, 1]]
            assert server.cli("backup", "create", folder + "/good").returncode == 0
            assert server.cli("backup", "verify", folder + "/good").returncode == 0
            assert server.stop() == 0
        damaged = segments(data)[1]
        flip(damaged)
        with Server(data=folder) as server:
            backup = server.cli("backup", "create", folder + "/bad")
            assert backup.returncode != 0 and damaged.removesuffix(".zst") in backup.stderr.decode(), backup
            wait_for(lambda: server.sql("SELECT damaged_files FROM sys.nodes") == [[1]], "it is found")
            (damage,), = server.sql("SELECT damage FROM sys.nodes")
            assert "of partition 0 of stream s cannot be read" in damage and "--give-up" in damage, damage
            first, last = map(int, re.search(r"Offsets (\d+) to (\d+)", damage).groups())
            scrub(server, "--give-up")
            wait_for(lambda: server.sql("SELECT damaged_files FROM sys.nodes") == [[0]], "it is gone")
            left = [n for n in range(400) if not first <= n <= last]
            assert 0 < first <= last < 399 and server.sql(TOTALS) == [[len(left), sum(left)]]
            server.post("s", '{"id":"the last one"}')
            server.kill()
        flip_text(data + "/wal/0.wal", b"the last one")
        assert "wal" in refusal(data)


def test_damage_in_the_rows_of_a_view_gives_no_answer():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with Server(data=folder) as server:
            server.sql("CREATE STREAM s (id TEXT)")
            server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, max(id) AS top "
                       "FROM TUMBLE(s, 1h) GROUP BY window_start")
            server.post("s", '{"id":"1234567"}')
            assert server.sql("SELECT top FROM v") == [["1234567"]]
            assert server.stop() == 0
        path = folder + "/d/shards/0/view.db"
        with open(path, "r+b") as file:
            changed = file.read().replace(b"1234567", b"1234568")
            file.seek(0)
            file.write(changed)
        with Server(data=folder) as server:
            status, _, body = server.sql_answer("SELECT top FROM v")
            assert status == 500 and b"view.db" in body, body


def test_damage_in_a_cluster_heals():
    with Cluster() as cluster:
        cluster.start()
        n1, n2, n3 = cluster.nodes
        n1.sql(STREAM)
        send(n1, 12)
        totals = cluster.same_rows(TOTALS)
        for number, damage in enumerate((flip, os.remove, lambda path: os.truncate(path, 100))):
            cluster.nodes[number].stop()
            damage(segments(cluster.nodes[number].dir)[number])
        for node in cluster.nodes:
            node.start()
        wait_for(lambda: n3.cli("node", "scrub").returncode == 0 and "file_healed" in n1.output(), "a scrub")
        for node in cluster.nodes:
            node.wait_for_output("file_healed")
        cluster.wait_until_whole()
        assert cluster.same_rows(TOTALS) == totals
        assert not any("copy_installed" in node.output() for node in cluster.nodes)

        # A read finds it in the last segment, which is healed in place.
        n2.stop()
        flip(segments(n2.dir)[-1])
        cluster.start()
        cluster.make_leader(n2)
        assert n2.sql_answer(TOTALS)[0] == 500
        wait_for(lambda: n2.sql_answer(TOTALS)[0] == 200, "the segment is healed")
        assert cluster.same_rows(TOTALS) == totals and "copy_installed" not in n2.output()

        # Only a copy heals a journal.
        flip(glob.glob(n2.dir + "/shards/0/streams/*/journal/*.jnl")[0])
        assert n2.cli("node", "scrub").returncode == 0
        n2.wait_for_output("copy_installed")
        cluster.wait_until_whole()

        n3.stop()
        flip_text(n3.dir + "/wal/0.wal", b"WalMark")
        send(n1, 1, 12)
        cluster.start()
        send(n1, 1, 13, compressible=False)
        totals = cluster.same_rows(TOTALS)
        n3.stop()
        flip_text(n3.dir + "/wal/0.wal", b'"e660"')
        cluster.start()
        assert "copy_installed" in n3.output() and cluster.same_rows(TOTALS) == totals


@pytest.mark.costly
def test_damage_at_the_end_of_a_log_elects_no_leader_without_its_events():
    with Cluster() as cluster:
        cluster.start()
        n1, n2, n3 = cluster.nodes
        n1.sql(STREAM)
        cluster.make_leader(n1)
        cluster.same_rows(TOTALS)
        n3.kill()
        send(n1, 1, compressible=False)
        n1.kill()
        n2.kill()
        flip_text(n2.dir + "/wal/0.wal", b'"e49"')
        n2.start()
        n3.start()
        wait_for(lambda: n2.state() and n3.state(), "both run")
        assert n3.post("s", '{"id":"early"}')[0] == 503
        cluster.start()
        assert cluster.same_rows(TOTALS) == [[50, sum(range(50))]]


def test_damage_by_an_older_folder_stops_the_node_with_another_history():
    with Cluster() as cluster:
        cluster.start()
        n1, n2, n3 = cluster.nodes
        n1.sql(STREAM)
        cluster.same_rows(TOTALS)
        for node in cluster.nodes:
            node.kill()
        shutil.copytree(n2.dir, n2.dir + ".old")
        for first, pair in enumerate(((n1, n2), (n2, n3))):
            for node in pair:
                node.start()
            wait_for(lambda: all(node.is_ready() for node in pair), "a majority")
            send(n2, 1, first)
            for node in pair:
                wait_for(lambda: node.sql(TOTALS)[0][0] == 50, "it has applied them")
            if first == 0:
                n1.stop()
                n2.wipe()
                os.rename(n2.dir + ".old", n2.dir)
        n1.start()
        n1.wait_for_refusal("put back to an older copy")
        assert "copy_installed" not in n1.output() and n3.sql(TOTALS) == [[50, sum(range(50, 100))]]
