"""A flow that makes more of one request than the disk holds stops, and the node goes on."""
import contextlib
import json
import pathlib
import tempfile
from collections.abc import Iterator
from typing import Any

import pytest

from support.disks import free_mib, is_allocated, leave_free, small_disk
from support.harness import Server, noise, wait_for, wait_live
from support.targets import becomes
from support.three_nodes import Cluster

DISK = "280m"
STREAM = "CREATE STREAM visits (who TEXT, list JSON) PARTITIONS 1"
HOPPING = ("CREATE MATERIALIZED VIEW v AS SELECT window_start, who, count(*) AS n FROM HOP(visits, 1d, 5m) "
           "GROUP BY window_start, who")
EACH = "SELECT who, e.value AS item FROM visits, json_each(list) AS e"
EVENTS = 100


def send_visits(server: Any) -> None:
    """One request of 650 KB, of which each flow here makes 200 MB or more."""
    lines = [json.dumps({"who": f"{n:04}" * 900, "list": list(range(600))}) for n in range(EVENTS)]
    assert server.post("visits", "\n".join(lines))[0] == 200


def wait_until_flow_waits(server: Any) -> None:
    log = pathlib.Path(getattr(server, "log_path", None) or server.log.name)
    wait_for(lambda: "flow_waits_for_disk" in log.read_text(), "a flow that waits")


def has_stopped(server: Any, flow: str, why: str = "the disk had no room") -> bool:
    status, _, answer = server.sql_answer(f"SELECT state FROM sys.views WHERE name = '{flow}'")
    return bool(status == 200 and why in answer.decode())


def check_goes_on(server: Any) -> None:
    wait_for(lambda: server.request("GET", "/readyz")[0] == 200, "a ready node")
    wait_for(lambda: server.post("other", '{"a": 1}')[0] == 200, "an accepted event")
    # A query waits only a few seconds for apply, which may still be removing a large flow.
    becomes(lambda: server.sql("SELECT count(*) > 0 FROM other"), [[1]], "the event")
    assert server.sql("SELECT count(*) FROM visits") == [[EVENTS]]


@contextlib.contextmanager
def node_with(*statements: str, disk: str = DISK, **options: Any) -> Iterator[Any]:
    with small_disk(disk) as point, Server(data=point, **options) as server:
        for statement in STREAM, *statements:
            server.sql(statement)
        for name, in server.sql("SELECT name FROM sys.views"):
            wait_live(server, name)
        yield server


def test_outgrown_disk_stops_the_view_and_its_readers_but_no_other_flow() -> None:
    """rule: a flow stops, and never the node: senders and other views go on, also after a crash"""
    with node_with(HOPPING, "CREATE MATERIALIZED VIEW behind AS SELECT count(*) AS n FROM v",
                   "CREATE MATERIALIZED VIEW beside AS SELECT count(*) AS n FROM visits", disk="380m") as server:
        send_visits(server)
        wait_for(lambda: has_stopped(server, "v"), "a stopped view")
        for _ in range(2):
            check_goes_on(server)
            assert has_stopped(server, "behind", "v, which it reads, has stopped")
            assert server.sql("SELECT n FROM beside") == [[EVENTS]]
            assert server.sql_answer("SELECT count(*) FROM v")[0] != 200
            server.kill()
            server.start()
        check_goes_on(server)
        server.sql("DROP VIEW v CASCADE")


@pytest.mark.costly
@pytest.mark.parametrize("flow", [HOPPING, f"CREATE STREAM v AS {EACH}"], ids=["view", "stream"])
def test_outgrown_disk_stops_the_flow_in_the_replay_after_a_crash(flow: str) -> None:
    with node_with(flow) as server:
        send_visits(server)
        wait_until_flow_waits(server)
        server.kill()
        server.start()
        wait_for(lambda: has_stopped(server, "v"), "a stopped flow")
        server.sql("DROP VIEW v" if flow == HOPPING else "DROP STREAM v")
        check_goes_on(server)


@pytest.mark.costly
@pytest.mark.parametrize(("room_mib", "crashes"), [(126, False), (126, True), (360, False)])
def test_outgrown_disk_gets_its_space_back_from_rows_far_larger_than_their_state(room_mib: int, crashes: bool) -> None:
    """A row with a key of 700 bytes takes two pages of view.db, so these would take 260 MB, and as much for a copy."""
    with small_disk(f"{room_mib + 110}m") as point, Server(data=point) as server:
        server.sql(STREAM)
        server.sql(HOPPING)
        wait_live(server, "v")
        wait_for(lambda: is_allocated(f"{point}/d/weir.reserve"), "the reserve")
        leave_free(point, room_mib)
        lines = [json.dumps({"who": noise(700, n)}) for n in range(EVENTS)]
        assert server.post("visits", "\n".join(lines))[0] == 200
        if crashes:
            wait_until_flow_waits(server)
            server.kill()
            server.start()
        wait_for(lambda: has_stopped(server, "v"), "a stopped view")
        assert server.sql_answer("SELECT count(*) FROM v")[0] == 409
        server.sql("DROP VIEW v")
        wait_for(lambda: free_mib(point) > 0.85 * room_mib, "the space of the view")
        check_goes_on(server)


class Replaying(Server):
    """Its start returns when the port is open."""

    def is_up(self, log: str) -> bool:
        return "/v1/streams" in log


@pytest.mark.costly
@pytest.mark.parametrize(("holds_format", "still_holds"), [("false", "false"), ("true", "false"), ("true", "true")],
                         ids=["newest", "upgraded", "held"])
def test_outgrown_disk_takes_a_drop_while_the_replay_waits(holds_format: str, still_holds: str) -> None:
    with small_disk(DISK) as point:
        with Server(data=point, env={"WEIR_STORAGE_HOLD_FORMAT": holds_format}) as server:
            server.sql(STREAM)
            server.sql(f"CREATE STREAM v AS {EACH}")
            wait_live(server, "v")
            send_visits(server)
            wait_until_flow_waits(server)
            server.kill()
        with Replaying(data=point, env={"WEIR_STORAGE_HOLD_FORMAT": still_holds}) as server:
            server.sql("DROP STREAM v")
            check_goes_on(server)


@pytest.mark.costly
def test_outgrown_disk_stops_a_build() -> None:
    with node_with() as server:
        send_visits(server)
        server.sql(HOPPING)
        wait_for(lambda: has_stopped(server, "v"), "a stopped view")
        check_goes_on(server)


@pytest.mark.costly
def test_outgrown_disk_is_ended_by_a_drop_before_format_11() -> None:
    with node_with(HOPPING, env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        send_visits(server)
        wait_until_flow_waits(server)
        wait_for(lambda: server.request("GET", "/readyz")[0] == 503, "a node that says so")
        server.sql("DROP VIEW v")
        check_goes_on(server)


@pytest.mark.costly
def test_outgrown_disk_stops_the_view_in_a_replay_before_format_11() -> None:
    with node_with(HOPPING, "CREATE MATERIALIZED VIEW beside AS SELECT count(*) AS n FROM visits",
                   env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        send_visits(server)
        wait_until_flow_waits(server)
        for _ in range(2):
            server.kill()
            server.start()
            wait_for(lambda: has_stopped(server, "v"), "a stopped view")
            assert server.sql("SELECT n FROM beside") == [[EVENTS]]
        server.sql("DROP VIEW v")
        check_goes_on(server)


@pytest.mark.slow
def test_outgrown_disk_takes_a_drop_on_three_nodes_that_all_restart_before_format_11() -> None:
    def drops(node: Any) -> bool:
        with contextlib.suppress(OSError):
            return bool(node.request("POST", "/v1/sql", "DROP VIEW IF EXISTS v", timeout=5)[0] == 200)
        return False
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(disks=[stack.enter_context(small_disk(DISK)) for _ in range(3)],
                                              env={"WEIR_STORAGE_HOLD_FORMAT": "true"}))
        cluster.start()
        leader = cluster.leader()
        leader.sql(STREAM)
        leader.sql(HOPPING)
        wait_live(leader, "v")
        send_visits(leader)
        for node in cluster.nodes:
            wait_until_flow_waits(node)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        wait_for(lambda: any(drops(node) for node in cluster.nodes), "the DROP")
        for node in cluster.nodes:
            check_goes_on(node)
        assert cluster.same_rows("SELECT count(*) FROM sys.views") == [[0]]


@pytest.mark.slow
def test_outgrown_disk_stops_the_view_on_three_nodes_that_all_restart() -> None:
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(disks=[stack.enter_context(small_disk(DISK)) for _ in range(3)]))
        cluster.start()
        leader = cluster.leader()
        leader.sql(STREAM)
        leader.sql(HOPPING)
        wait_live(leader, "v")
        send_visits(leader)
        wait_until_flow_waits(leader)
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        for node in cluster.nodes:
            wait_for(lambda: has_stopped(node, "v"), "a stopped view")  # noqa: B023
            check_goes_on(node)
        for _ in range(2):
            answers = {node.name: node.sql_answer("SELECT count(*) FROM v ALLOW STALE") for node in cluster.nodes}
            [shows] = [name for name, (status, _, _) in answers.items() if status == 200]
            assert sum(f"only node {shows} shows its rows" in body.decode() for _, _, body in answers.values()) == 2
            for node in cluster.nodes:
                node.stop()
            cluster.start()
        leader.sql("DROP VIEW v")
        assert cluster.same_rows("SELECT count(*) FROM sys.views") == [[0]]


@pytest.mark.slow
def test_outgrown_disk_of_one_follower_stops_no_view_and_is_ended_by_a_drop() -> None:
    with contextlib.ExitStack() as stack:
        roomy = [stack.enter_context(tempfile.TemporaryDirectory(prefix="weir-test-")) for _ in range(2)]
        cluster = stack.enter_context(Cluster(disks=[*roomy, stack.enter_context(small_disk(DISK))]))
        cluster.start()
        leader, _, small = cluster.nodes
        cluster.make_leader(leader)
        leader.sql(STREAM)
        leader.sql(HOPPING.replace("5m", "20m"))
        wait_live(leader, "v")
        send_visits(leader)
        wait_until_flow_waits(small)
        small.kill()
        small.start()
        wait_for(lambda: leader.sql("SELECT count(*) FROM v") == [[72 * EVENTS]], "all rows on the leader")
        leader.sql("DROP VIEW v")
        check_goes_on(small)


@pytest.mark.costly
def test_outgrown_disk_stops_a_join_in_the_entry_that_creates_it() -> None:
    with node_with("CREATE TABLE t (k INTEGER PRIMARY KEY, same INTEGER, a TEXT)") as server:
        send_visits(server)
        assert server.post("t",
                           "\n".join(json.dumps({"k": k, "same": 1, "a": "x" * 900}) for k in range(500)))[0] == 200
        server.sql_answer("CREATE MATERIALIZED VIEW v AS SELECT l.k, r.k AS other, l.a || r.a AS a FROM t l "
                          "JOIN t r ON l.same = r.same")
        wait_for(lambda: has_stopped(server, "v"), "a stopped view")
        server.kill()
        server.start()
        server.sql("DROP VIEW v")
        check_goes_on(server)
