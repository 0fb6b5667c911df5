"""Three nodes: real processes that elect a leader, replicate, and lose it."""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time

import harness
from harness import wait_for


def free_ports(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


class Node(harness.Server):
    """One of a cluster: its own data, and the port that it had before after a restart."""

    def start(self):
        super().start()
        self.listen = f"127.0.0.1:{self.port}"

    def is_up(self, log):
        return re.search(self.PORT, log) is not None


class Cluster:
    def __init__(self, env=None, data=None):
        self.data = data or tempfile.mkdtemp(prefix="weir-cluster-")
        self.env = env
        self.names = ["n1", "n2", "n3"]
        listed = ",".join(f"{name}@127.0.0.1:{port}" for name, port in zip(self.names, free_ports(3)))
        self.nodes = {}
        threads = [threading.Thread(target=self.begin, args=(name, listed)) for name in self.names]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        assert len(self.nodes) == 3, "not all nodes came up"
        self.wait_until_whole()

    def begin(self, name, listed):
        self.nodes[name] = Node(os.path.join(self.data, name), ["--node-id", name, "--cluster", listed], self.env)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes.values():
            if node.process.poll() is None:
                node.process.kill()
                node.process.wait()
            if os.path.exists(node.log.name):
                node.forget_log()
        shutil.rmtree(self.data, ignore_errors=True)

    def state(self, name):
        return json.loads(self.nodes[name].request("GET", "/v1/cluster")[2])

    def wait_until_whole(self):
        def is_whole(name):
            try:
                return self.state(name)["highly_available"] and self.nodes[name].request("GET", "/readyz")[0] == 200
            except OSError:  # its door is closed while it gets a copy
                return False
        wait_for(lambda: all(is_whole(name) for name in self.names), "three voters", 60)

    def tables(self, query):
        """What each node answers; they must agree."""
        rows = [self.nodes[name].sql(query, max_rows=1_000_000) for name in self.living()]
        assert all(one == rows[0] for one in rows), rows
        return rows[0]

    def living(self):
        return [name for name in self.names if self.nodes[name].process.poll() is None]

    def leader(self):
        said = {}

        def agreed():
            for name in self.living():
                said[name] = json.loads(self.nodes[name].request("GET", "/v1/cluster")[2])["leader"]
            leaders = {said[name] for name in self.living()}
            return len(leaders) == 1 and leaders <= set(self.living())
        wait_for(agreed, "one leader", 30)
        return said[self.living()[0]]


def test_three_nodes_serve_as_one():
    """Whichever node is asked: events, statements and queries go through, and each event is there once."""
    with Cluster() as cluster:
        follower, other = [name for name in cluster.names if name != cluster.leader()]
        cluster.nodes[follower].sql("CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1h)")
        for number, name in enumerate(cluster.names):
            node = cluster.nodes[name]
            status, answer = node.post("s", f'{{"id":"{name}","n":{number}}}\n{{"id":"{name}","n":{number}}}\n')
            assert (status, answer["accepted"], answer["duplicates"]) == (200, 1, 1), answer
            shard, index = answer["applied_index"].split(":")
            for reader in cluster.names:
                rows = cluster.nodes[reader].sql("SELECT id FROM s ORDER BY n", min_index=f"{shard}:{index}")
                assert [row[0] for row in rows] == cluster.names[:number + 1], (reader, rows)
        # The same id again is a duplicate on any node.
        status, answer = cluster.nodes[other].post("s", '{"id":"n1","n":7}')
        assert answer["duplicates"] == 1, answer
        # A key has one answer, wherever it is asked again.
        first = cluster.nodes[follower].post("s", '{"id":"k","n":9}', headers={"Idempotency-Key": "k"})
        again = cluster.nodes[other].post("s", '{"id":"k","n":9}', headers={"Idempotency-Key": "k"})
        assert first == again and first[1]["accepted"] == 1, (first, again)


def test_the_leader_dies_and_nothing_is_lost():
    """Under load, kill -9 of the leader: who asks a living node sees no error, and each event is stored once."""
    with Cluster() as cluster:
        cluster.nodes["n1"].post("load", '{"event_id":"first"}')
        stop, acknowledged, wrong = threading.Event(), [], []
        victim = cluster.leader()
        living = [name for name in cluster.names if name != victim]

        def send(sender, name):
            number = 0
            while not stop.is_set():
                ids = [f"{sender}-{number}-{i}" for i in range(3)]
                number += 1
                status, answer = cluster.nodes[name].post("load", "".join(f'{{"event_id":"{i}"}}\n' for i in ids))
                if status == 200 and answer["accepted"] == 3:
                    acknowledged.extend(ids)
                else:
                    wrong.append((status, answer))
        senders = [threading.Thread(target=send, args=(n, living[n % 2])) for n in range(4)]
        for t in senders:
            t.start()
        wait_for(lambda: len(acknowledged) > 300, "load", 30)
        cluster.nodes[victim].process.send_signal(signal.SIGKILL)
        cluster.nodes[victim].process.wait()
        before = len(acknowledged)
        wait_for(lambda: len(acknowledged) > before + 300, "writes to go on", 30)
        stop.set()
        for t in senders:
            t.join()
        assert not wrong, wrong[:3]
        assert cluster.leader() in living

        cluster.nodes[victim].forget_log()
        cluster.nodes[victim].start()  # and comes back by itself
        _, last = cluster.nodes[living[0]].post("load", '{"event_id":"last"}')
        expected = sorted(acknowledged + ["first", "last"])
        tables = []
        for name in cluster.names:
            node = cluster.nodes[name]
            wait_for(lambda node=node: node.request("GET", "/readyz")[0] == 200, f"{name} to be ready", 30)
            rows = node.sql("SELECT event_id, _partition, _offset FROM load ORDER BY 2, 3", max_rows=1_000_000, timeout_ms=30_000,
                            min_index=last["applied_index"])
            assert sorted(row[0] for row in rows) == expected, name
            tables.append(rows)
        assert tables[0] == tables[1] == tables[2]


def test_a_minority_reads_and_says_who_is_missing():
    with Cluster() as cluster:
        _, sent = cluster.nodes["n1"].post("s", '{"event_id":"1"}')
        alone = cluster.nodes["n3"]
        alone.sql("SELECT count(*) FROM s", min_index=sent["applied_index"])
        for name in ("n1", "n2"):
            cluster.nodes[name].process.send_signal(signal.SIGKILL)
            cluster.nodes[name].process.wait()
        wait_for(lambda: {n["role"] for n in json.loads(alone.request("GET", "/v1/cluster")[2])["nodes"] if n["name"] != "n3"} == {"away"},
                 "the others to be away", 30)
        begin = time.monotonic()
        status, answer = alone.post("s", '{"event_id":"2"}')
        assert status == 503 and time.monotonic() - begin < 5, (status, time.monotonic() - begin)
        assert "n1" in answer["detail"] and "n2" in answer["detail"], answer
        assert alone.sql("SELECT count(*) FROM s") == [[1]]


def numbered(first, count):
    return "".join(json.dumps({"id": str(n), "n": n, "ts": 1_700_000_000_000 + n * 1000, "pad": "x" * 200}) + "\n"
                   for n in range(first, first + count))


def create_counted(node):
    node.sql("CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1d)")
    node.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c, sum(n) AS total "
             "FROM TUMBLE(s, 1h) GROUP BY window_start")


def check_counted(cluster, count):
    """Every node has each event once, and as the leader knows all of them as duplicates."""
    assert cluster.tables("SELECT count(*), sum(n) FROM s") == [[count, count * (count - 1) // 2]]
    assert cluster.tables("SELECT sum(c), sum(total) FROM v") == [[count, count * (count - 1) // 2]]
    for name in cluster.names:
        done = cluster.nodes["n1"].cli("node", "transfer-leader", name)
        assert done.returncode == 0, done.stderr
        assert cluster.nodes[name].post("s", numbered(0, count))[1]["duplicates"] == count


def test_cluster_grows_from_one_node_with_data():
    data = tempfile.mkdtemp(prefix="weir-cluster-")
    with harness.Server(os.path.join(data, "n2")) as single, harness.Server(os.path.join(data, "n1")):
        create_counted(single)
        single.post("s", numbered(0, 5000))
    with Cluster(data=data) as cluster:
        assert cluster.nodes["n3"].post("s", numbered(4000, 2000))[1]["accepted"] == 1000
        check_counted(cluster, 6000)


def test_cluster_a_node_that_missed_more_than_the_log_returns_by_itself():
    with Cluster({"WEIR_STORAGE_WAL_KEEP": "1MiB"}) as cluster:
        leader = cluster.nodes[cluster.leader()]
        away, other = [cluster.nodes[name] for name in cluster.names if name != cluster.leader()]
        create_counted(leader)
        leader.post("s", numbered(0, 1000))
        away.kill()
        for first in range(1000, 11000, 1000):
            leader.post("s", numbered(first, 1000))
        for node in (leader, other):  # a stop makes a checkpoint, and that cuts the log
            assert node.stop() == 0
            node.start()
        away.start()
        wait_for(lambda: "copy_installed" in open(away.log.name).read(), "a copy", 30)
        cluster.wait_until_whole()
        check_counted(cluster, 11000)


def test_cluster_a_wiped_node_returns_after_replace():
    with Cluster() as cluster:
        create_counted(cluster.nodes["n2"])
        cluster.nodes["n2"].post("s", numbered(0, 1000))
        refused = cluster.nodes["n2"].cli("node", "replace", "n3")
        assert refused.returncode == 6 and b"nothing to replace" in refused.stderr, refused
        wiped = cluster.nodes["n1"]
        wiped.kill()
        shutil.rmtree(wiped.data)
        starting = threading.Thread(target=wiped.start)
        starting.start()
        wait_for(lambda: "weir node replace n1" in cluster.state("n2")["nodes"][0].get("problem", ""), "the hint", 30)
        wait_for(lambda: "weir node replace n1" in open(wiped.log.name).read(), "the command in its output", 30)
        assert cluster.nodes["n3"].post("s", numbered(1000, 1000))[1]["accepted"] == 1000
        done = cluster.nodes["n3"].cli("node", "replace", "n1")
        assert done.returncode == 0, done.stderr
        starting.join()
        cluster.wait_until_whole()
        check_counted(cluster, 2000)


def test_cluster_a_damaged_node_gets_a_copy():
    with Cluster() as cluster:
        damaged = cluster.nodes["n3"]
        create_counted(damaged)
        damaged.post("s", numbered(0, 1000))
        assert damaged.stop() == 0
        os.unlink(os.path.join(damaged.data, "d", "shards", "0", "view.db"))
        damaged.start()
        cluster.wait_until_whole()
        check_counted(cluster, 1000)
        assert damaged.stop() == 0
        doctor = damaged.cli("doctor", "--data", os.path.join(damaged.data, "d"))
        assert doctor.returncode == 0, doctor
