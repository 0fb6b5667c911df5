"""Files that are deleted under a running server."""
import glob
import os

from harness import Server, wait_for
from test_damage import scrub
from three_nodes import PATIENCE, Cluster, events

STREAM = "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1 RETAIN 7d MAX 1MB"
TOTALS = "SELECT count(id), sum(n) FROM s"


def fill(node):
    """Three segments or more."""
    node.sql(STREAM)
    for first in range(0, 1000, 100):
        assert node.post("s", events(range(first, first + 100)))[0] == 200


def test_missing_segment_gives_no_wrong_answer():
    with Server() as server:
        fill(server)
        assert server.sql(TOTALS) == [[1000, sum(range(1000))]]
        folder, = glob.glob(server.data + "/d/shards/0/streams/*/p0")
        name = sorted({name[:20] for name in os.listdir(folder) if ".log" in name})[1]
        for suffix in ".log", ".log.zst":
            try:
                os.remove(f"{folder}/{name}{suffix}")
            except FileNotFoundError:
                pass
        first = int(name)
        for where in f"_offset = {first}", f"ts = {1_700_000_000_000 + first}":
            status, _, body = server.sql_answer(f"SELECT count(id) FROM s WHERE {where}")
            # A column file may have the answer.
            assert status == 500 or b"[[1]]" in b"".join(body.split()), (where, status, body)


def test_missing_state_is_found_by_a_scrub():
    with Server() as server:
        fill(server)
        os.remove(server.data + "/d/shards/0/state/data.mdb")
        scrub(server)
        assert "data.mdb is missing" in str(server.sql("SELECT damage FROM sys.nodes"))


def test_missing_database_heals_in_a_cluster():
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        fill(leader)
        totals = cluster.same_rows(TOTALS)
        os.remove(follower.dir + "/shards/0/view.db")
        wait_for(lambda: leader.cli("node", "scrub").returncode == 0, "a scrub", PATIENCE)
        follower.wait_for_output("copy_installed")
        cluster.wait_until_whole()
        assert cluster.same_rows(TOTALS) == totals
