#!/usr/bin/env python3
"""A lossless sink in a real S3 server behind nginx, through generated histories. Both are started here, on loopback.

usage: bucket.py path/to/weir [name-part ...]

It needs SeaweedFS's `weed` in PATH (conda-forge: seaweedfs), nginx, and boto3 from PyPI. WEIR_SEEDS says how many
histories run.
"""
import contextlib
import itertools
import json
import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import S3  # noqa: E402
from support import harness  # noqa: E402
from support.archives import Vault  # noqa: E402
from support.connectors import state_of  # noqa: E402
from support.harness import Server, free_ports, wait_for  # noqa: E402
from support.neighbours import nginx  # noqa: E402
from support.old_events import (SINK, STREAM, catches_up, follow_advice, load_back, once, send,  # noqa: E402
                                send_files, take_snapshot)
from support.scripts import run_all  # noqa: E402
from support.sinks import verify  # noqa: E402
from support.targets import becomes, settings  # noqa: E402
from support.three_nodes import Cluster  # noqa: E402


@contextlib.contextmanager
def behind_nginx():
    """Yields the server, and a function that gives a connection to a prefix. While the file `renamed` exists in the
    server's folder, nginx answers as it does for a site that it does not know."""
    port = free_ports(1)[0]
    with S3() as s3, nginx(s3.folder, f"""server {{ listen 127.0.0.1:{port}; client_max_body_size 0; location / {{
            if (-f {s3.folder}/renamed) {{ return 200; }}
            proxy_set_header Host $http_host; proxy_pass {s3.endpoint}; }} }}""", port):
        yield s3, lambda prefix: {"url": f"s3://{s3.key}@lake/{prefix}?endpoint=http://127.0.0.1:{port}",
                                  "secret_file": s3.secret, "list_every": "100ms"}


class History:
    """`expected` has the events that must come back. A step lets the sink write those that it takes back."""

    def __init__(self, seed, lake, stack):
        self.chance, self.lake, self.stack, self.numbers = random.Random(seed), lake, stack, itertools.count()
        self.server, self.expected = stack.enter_context(Server(env=self.new_archive())), set()
        self.server.sql(STREAM.format(2))
        self.server.sql(SINK.format("cold"))

    def new_archive(self):
        """A server that goes back gets one, so that each archive has one history."""
        self.vault = self.stack.enter_context(Vault(lake=self.lake))
        return self.vault.env

    def send(self):
        for _ in range(self.chance.randint(1, 3)):
            numbers = list(itertools.islice(self.numbers, self.chance.randint(1, 30)))
            send(self.server, numbers)
            self.expected.update(numbers)
            if self.chance.random() < 0.5:
                catches_up(self.server)

    def send_and_write(self):
        self.send()
        catches_up(self.server)

    def crash(self):
        self.server.kill()
        self.server.start()

    def snapshot(self):
        go_back = take_snapshot(self.server)
        self.send_and_write()
        self.server.env |= self.new_archive()
        go_back()

    def restore(self):
        self.vault.wait_for(self.server)
        data = self.vault.restore()[0]
        self.send_and_write()
        self.server.close()
        self.server = self.stack.enter_context(Server(data=data, env=self.new_archive()))
        assert self.server.cli("archive", "resume", "--yes").returncode == 0
        follow_advice(self.server, "cold")

    def undo(self):
        words = []
        if self.chance.random() < 0.5:
            words = ["--to", json.loads(self.server.sql_answer("SELECT count(*) FROM s")[2])["applied_index"]]
            self.send_and_write()
        self.vault.wait_for(self.server)
        self.server.sql("DROP STREAM s")
        self.vault.wait_for(self.server)
        self.vault.undo(self.server, "s", *words)
        follow_advice(self.server, "cold")

    def new_sink(self):
        self.server.sql("DROP SINK cold")
        self.server.sql(SINK.format("cold"))

    def from_beginning(self):
        self.server.sql("RESUME SINK cold FROM BEGINNING")


def test_generated_histories_give_each_event_back_once():
    steps = [History.crash, History.snapshot, History.restore, History.undo, History.new_sink, History.from_beginning]
    with behind_nginx() as (_, lake):
        for seed in range(int(os.environ.get("WEIR_SEEDS", 3))):
            with contextlib.ExitStack() as stack:
                history = History(seed, lake(f"h{seed}"), stack)
                order = history.chance.sample(steps * 2, 2 * len(steps))
                print(seed, *(step.__name__ for step in order), flush=True)
                for step in order:
                    history.send()
                    step(history)
                history.send_and_write()
                assert not verify(history.server, "cold").get("differences")
                assert load_back(history.server) == once(history.expected)
                assert history.server.sql("SELECT error FROM sys.source_errors") == []


def test_failovers_and_a_proxy_that_answers_by_itself_lose_nothing():
    with behind_nginx() as (s3, lake), Cluster(env=settings(s3.folder, lake=lake("f"))) as cluster:
        cluster.start()
        cluster.leader().sql(STREAM.format(2) + " RETAIN 1s")
        cluster.leader().sql(SINK.format("cold"))
        for first in range(0, 90, 30):
            leader = cluster.leader()
            send_files(leader, range(first, first + 10))
            with open(s3.folder + "/renamed", "w"):
                send(leader, range(first + 10, first + 20))
                becomes(lambda leader=leader: "not as S3 does" in state_of(leader, "cold")[1], True, "the error")
            os.remove(s3.folder + "/renamed")
            send(leader, range(first + 20, first + 30))
            leader.kill()
            cluster.leader(among=cluster.others(leader))
            cluster.start()
        catches_up(cluster.leader())
        assert load_back(cluster.leader()) == once(range(90))


def test_verify_finds_a_removed_and_a_changed_file_while_the_sink_writes():
    with behind_nginx() as (s3, lake), Server(env=settings(s3.folder, lake=lake("v"))) as server:
        server.sql(STREAM.format(1))
        server.sql(SINK.format("cold"))
        send_files(server, *(range(n, n + 100) for n in range(0, 500, 100)))
        keys = [one["Key"] for one in s3.client.list_objects_v2(Bucket="lake", Prefix="v/")["Contents"]]
        s3.client.delete_object(Bucket="lake", Key=keys[1])
        line = {"partition": 0, "offset": 300, "timestamp": 0, "key": None, "headers": [], "value": "{}"}
        s3.client.put_object(Bucket="lake", Key=keys[3], Body=json.dumps(line, separators=",:") + "\n")
        server.sql("ALTER SINK cold VERIFY")
        numbers = itertools.count(500)
        wait_for(lambda: send(server, [next(numbers)]) or
                 server.sql("SELECT state, missing, changed FROM sys.sink_verifications") == [["different", 199, 1]],
                 "the outcome")
        catches_up(server)
        assert len(load_back(server)) > 300
        assert "offsets 100 to 199" in state_of(server, "back", "warning", "sources")[0]


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
