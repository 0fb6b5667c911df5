"""A cluster of several shards, for tests and benchmarks."""
from collections.abc import Callable, Sequence
from typing import Any

from support.harness import wait_for
from support.three_nodes import Cluster, Node


class Sharded(Cluster):
    """Shards of so many nodes, not started yet. `extra`: flags of every node. `prepare` gets each new node."""

    def __init__(self, sizes: Sequence[int] = (1, 1), extra: Sequence[str] = (),
                 prepare: Callable[[Node], None] = lambda node: None, **more: Any) -> None:
        super().__init__(count=sizes[0], **more)
        self.extra = list(extra)
        self.prepare = prepare
        self.shards: list[list[Node]] = [list(self.nodes)]
        self.unformed = list(sizes[1:])
        for node in self.nodes:
            node.extra = ["--advertise", f"127.0.0.1:{node.peer_port}", *self.extra]
            prepare(node)

    def new_nodes(self, count: int) -> list[Node]:
        """Nodes that are not started yet, and that know only the first node of shard 0."""
        nodes = [self.later_node(self.shards[0][0]) for _ in range(count)]
        for node in nodes:
            node.extra += self.extra
            self.prepare(node)
        return nodes

    def add_shard(self, count: int) -> list[Node]:
        nodes = self.new_nodes(count)
        for node in nodes:
            node.start()
        self.form(nodes)
        self.shards.append(nodes)
        self.wait_until_whole()
        return nodes

    def form(self, nodes: list[Node]) -> None:
        """`weir shard add`, again while the nodes are starting."""
        path = "/v1/cluster/shards?nodes=" + ",".join(node.name for node in nodes)

        def is_added() -> bool:
            status, _, body = self.shards[0][0].request("POST", path)
            assert status in (200, 404, 503, 504), body
            return bool(status == 200)
        wait_for(is_added, "the new shard")

    def start(self) -> None:
        """Starts the nodes that do not run, adds the shards that are not there yet, and waits until all are well."""
        super().start()
        while self.unformed:
            self.add_shard(self.unformed.pop(0))

    def kill(self, shard: int) -> None:
        for node in self.shards[shard]:
            node.kill()

    def wait_until_whole(self) -> None:
        def is_whole(node: Node) -> bool:
            assert all(one.is_running() for one in self.nodes), "a node has ended"
            state = node.state()
            return bool(state and len(state["nodes"]) == len(self.nodes)
                        and all(one["state"] == "ready" for one in state["shards"])
                        and not any("problem" in one or "change" in one for one in state["nodes"]) and node.is_ready())
        wait_for(lambda: all(is_whole(node) for node in self.nodes), "shards that are well")
