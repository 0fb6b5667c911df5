"""`weir demo --nodes 3`, used as its banner says; and `weir status` and `weir node` against it."""
import json
import os
import re
import signal
import subprocess

import pytest

from support.commands import Demo
from support.harness import WEIR, is_running, wait_for


def weir(server, *words):
    return subprocess.run([WEIR, *words, "--server", server], capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.slow
def test_demo_of_three_nodes_survives_the_kill_that_it_suggests():
    with Demo("--nodes", "3") as demo:
        listed = re.findall(r"(n\d)  (http://\S+)  pid (\d+)  (\w+)", demo.log())
        assert sorted(role for *_, role in listed) == ["follower", "follower", "leader"], demo.log()
        victim, victim_url, pid, _ = next(node for node in listed if node[3] == "leader")
        assert re.findall(r"kill -9 (\d+)", demo.log()) == [pid], demo.log()
        server = demo.server()
        assert server != victim_url, "the page must outlive the leader"

        def stored():
            return demo.sql("SELECT sum(stored) FROM sys.counters")[0][0]

        os.kill(int(pid), signal.SIGKILL)
        wait_for(lambda: "Writes continue" in demo.log() and "is the new leader" in demo.log(), "the failover")
        assert f"{victim} is down. It was the leader" in demo.log(), demo.log()
        before = stored()
        wait_for(lambda: stored() > before, "more events")
        status = weir(server, "status")
        assert status.returncode == 0 and re.search(r"last election: n\d at .*, term \d+ \(.+\)", status.stdout), status

        wait_for(lambda: "All three nodes are up" in demo.log(), "the killed node's return")
        assert f"{victim} is back and has caught up" in demo.log(), demo.log()
        count = json.loads(weir(victim_url, "sql", "-o", "json", "SELECT sum(stored) FROM sys.counters").stdout)
        assert count["rows"][0][0] > before, count
        nodes = json.loads(weir(victim_url, "node", "ls", "-o", "json").stdout)
        assert sorted(node["role"] for node in nodes) == ["follower", "follower", "leader"], nodes
        assert weir(server, "node", "replace", victim).returncode == 6, "a node that has its data is not replaced"
        assert weir(server, "node", "transfer-leader", "n9").returncode == 5
        assert weir(server, "node", "transfer-leader", victim).returncode == 0
        wait_for(lambda: f"To kill the leader, {victim}" in demo.log(), "the old leader to lead again")

        below = demo.processes()
        assert int(re.findall(r"kill -9 (\d+)", demo.log())[-1]) in below, demo.log()
        demo.process.send_signal(signal.SIGINT)
        assert demo.process.wait(timeout=60) == 0, demo.log()
        wait_for(lambda: not any(is_running(pid) for pid in below), "the end of its processes")
        assert os.listdir(demo.folder) == ["log"], os.listdir(demo.folder)
