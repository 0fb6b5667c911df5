"""A follower whose disk is the first to fill."""
import contextlib
import json
import os

import pytest

from support.disks import is_allocated, small_disk
from support.harness import noise, wait_for
from support.three_nodes import Cluster

EVENTS = "\n".join(json.dumps({"a": noise((1 << 17) - 10, seed)}) for seed in range(8))


def fill_a_follower_and_free_it(statement: str) -> None:
    with contextlib.ExitStack() as stack:
        points = [stack.enter_context(small_disk(size)) for size in ("520m", "520m", "330m")]
        cluster = stack.enter_context(Cluster(disks=points))
        cluster.start()
        leader, _, small = cluster.nodes
        cluster.make_leader(leader)
        leader.sql("CREATE STREAM s (a TEXT) PARTITIONS 1")
        leader.sql("CREATE STREAM kept (a TEXT) PARTITIONS 1")
        assert leader.post("kept", '{"a": "before"}')[0] == 200
        while leader.post("s", EVENTS)[0] == 200:
            pass
        assert not small.is_ready()
        leader.sql(statement)
        cluster.wait_until_whole()
        assert small.post("kept", '{"a": "after"}')[0] == 200
        assert cluster.same_rows("SELECT a FROM kept") == [["before"], ["after"]]
        wait_for(lambda: is_allocated(os.path.join(small.dir, "weir.reserve")), "the reserve")


@pytest.mark.slow
def test_a_full_follower_recovers_after_a_drop() -> None:
    fill_a_follower_and_free_it("DROP STREAM s")


@pytest.mark.slow
def test_a_full_follower_recovers_after_a_shorter_retain() -> None:
    fill_a_follower_and_free_it("ALTER STREAM s SET RETAIN 1s")
