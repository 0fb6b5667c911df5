"""Files that are deleted or cut, mostly under a running server."""
import contextlib
import glob
import http.client
import os

from support.damage import scrub
from support.disks import flip_text
from support.harness import PATIENCE, Server, wait_for
from support.three_nodes import VIEW, Cluster, events

STREAM = "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1 RETAIN 7d MAX 1MB"
TOTALS = "SELECT count(id), sum(n) FROM s"


def fill(node):
    """Three segments or more."""
    node.sql(STREAM)
    for first in range(0, 1000, 100):
        assert node.post("s", events(range(first, first + 100)))[0] == 200


def segment_names(server):
    folder, = glob.glob(server.data + "/d/shards/0/streams/*/p0")
    return sorted({f"{folder}/{name[:20]}" for name in os.listdir(folder) if ".log" in name})


def remove_segment(name):
    for suffix in ".log", ".log.zst", ".idx":
        with contextlib.suppress(FileNotFoundError):
            os.remove(name + suffix)


def test_missing_segment_gives_no_wrong_answer_and_is_given_up_alone():
    with Server() as server:
        fill(server)
        assert server.sql(TOTALS) == [[1000, sum(range(1000))]]
        names = segment_names(server)
        remove_segment(names[1])
        first, end = (int(name[-20:]) for name in names[1:3])
        for where in f"_offset = {first}", f"ts = {1_700_000_000_000 + first}":
            status, _, body = server.sql_answer(f"SELECT count(id) FROM s WHERE {where}")
            # A column file may have the answer.
            assert status == 500 or b"[[1]]" in b"".join(body.split()), (where, status, body)

        scrub(server, "--give-up")
        wait_for(lambda: server.sql("SELECT damaged_files FROM sys.nodes") == [[0]], "it is gone")
        left = [n for n in range(1000) if not first <= n < end]
        assert server.sql(TOTALS) == [[len(left), sum(left)]]
        server.sql(VIEW.format("v"))
        wait_for(lambda: server.sql_answer("SELECT * FROM v")[0] == 200, "the view is built")
        assert server.sql("SELECT sum(total) FROM v") == [[sum(left)]]

        remove_segment(names[0])
        status, _, body = server.sql_answer(TOTALS)
        assert status == 500 and b"is missing" in body, (status, body)


def test_missing_state_stops_a_single_node():
    with Server() as server:
        fill(server)
        os.remove(server.data + "/d/shards/0/state/data.mdb")
        with contextlib.suppress(OSError, http.client.HTTPException):  # a checkpoint may come first
            server.post("s", events([1000]))
        server.process.terminate()
        assert server.process.wait(PATIENCE) == 74 and "data.mdb is missing" in open(server.log.name).read()


def test_missing_log_identity_and_index_heal_on_a_single_node():
    def newest_log():
        return max(glob.glob(server.data + "/d/wal/*.wal"), key=lambda path: int(os.path.basename(path)[:-4]))

    def healed():
        return server.sql("SELECT healed_files FROM sys.nodes")[0][0]

    def flip_and_scrub(path):
        flip_text(path, b"WalMark")
        scrub(server)

    with Server() as server:
        fill(server)
        assert server.sql(TOTALS)[0][0] == 1000
        index = segment_names(server)[0] + ".idx"
        entries = open(index, "rb").read()
        os.remove(index)
        scrub(server)
        assert open(index, "rb").read() == entries
        for number, damage in enumerate((os.remove, lambda path: os.truncate(path, 9000), flip_and_scrub)):
            before = healed()
            assert server.post("s", events([1000 + 2 * number]))[0] == 200
            damage(newest_log())
            assert server.post("s", events([1001 + 2 * number]))[0] == 200
            wait_for(lambda: healed() > before, "the log heals")
        server.kill()
        os.remove(server.data + "/d/weir.identity")
        server.start()
        assert server.sql(TOTALS) == [[1006, sum(range(1006))]]


def test_missing_database_and_log_heal_in_a_cluster():
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        fill(leader)
        totals = cluster.same_rows(TOTALS)
        os.remove(follower.dir + "/shards/0/view.db")
        wait_for(lambda: leader.cli("node", "scrub").returncode == 0, "a scrub")
        wait_for(lambda: "copy_installed" in follower.output().partition("needs_copy")[2], "a copy")
        cluster.wait_until_whole()
        assert cluster.same_rows(TOTALS) == totals

        follower.kill()
        for path in [follower.dir + "/weir.identity", *glob.glob(follower.dir + "/wal/*.wal")]:
            os.remove(path)
        cluster.start()
        assert "copy_installed" in follower.output() and cluster.same_rows(TOTALS) == totals
