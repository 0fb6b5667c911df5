"""Metrics by stream."""
import re

from support.harness import Server, wait_for
from support.sharded import Sharded
from support.three_nodes import Cluster


def test_stream_metrics_count_each_outcome_in_a_bounded_number_of_series() -> None:
    with Server() as server:
        def count(stream: str, result: str) -> float | None:
            server.sql("SELECT 1")  # waits until the tables show what was acknowledged
            return server.metric(f'weir_stream_events_total{{result="{result}",stream="{stream}"}}')

        server.sql("CREATE STREAM quiet (id TEXT)")
        server.post("orders", '{"event_id":"1"}\n{"event_id":"2"}\n{"event_id":"1"}\nnot JSON\n')
        assert [count("orders", result) for result in ("stored", "duplicate", "dead_lettered")] == [2, 1, 1]
        assert count("quiet", "stored") == 0 and count("(other)", "stored") is None

        for number in range(101):
            assert server.post(f"s{number}", "{}")[0] == 200
        assert (count("s97", "stored"), count("s98", "stored"), count("(other)", "stored")) == (1, None, 3)
        text = server.request("GET", "/metrics")[2].decode()
        assert len(re.findall(r"^weir_stream_events_total", text, re.M)) == 4 * 101

        server.sql("DROP STREAM orders")
        assert (count("orders", "stored"), count("s98", "stored")) == (None, 1)


def test_stream_metrics_are_on_every_node_of_a_cluster() -> None:
    with Cluster() as cluster:
        cluster.start()
        wait_for(lambda: cluster.leader().post("orders", '{"event_id":"1"}')[0] == 200, "an event is stored")
        series = 'weir_stream_events_total{result="stored",stream="orders"}'
        wait_for(lambda: [node.metric(series) for node in cluster.nodes] == [1, 1, 1], "all nodes count it")


def test_cluster_events_are_counted_once_on_the_nodes_of_every_shard() -> None:
    with Sharded((3, 1)) as cluster:
        cluster.start()
        home, far = cluster.nodes[0], cluster.nodes[-1]
        assert "Only one node votes" in far.state()["outlook"]
        for stream, shard, count in ("near", 0, 2), ("far", 1, 5):
            home.sql(f"CREATE STREAM {stream} (n INTEGER) SHARD {shard}")
            assert home.post(stream, '{"n":1}\n' * count + "not JSON\n")[1]["accepted"] == count

        def counts(result: str) -> list[float | None]:
            return [node.metric(f'weir_cluster_events_total{{result="{result}"}}') for node in cluster.nodes]
        wait_for(lambda: counts("stored") == [7] * 4 and counts("dead_lettered") == [2] * 4, "all count")
