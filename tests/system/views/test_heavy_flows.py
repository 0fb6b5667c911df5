"""One view that costs more than the machine has slows only its own senders."""
import concurrent.futures
import json
import random
import statistics
import threading
import time
from collections.abc import Sequence

import pytest

from support.harness import Server, wait_for
from support.kafka import PRODUCE, batch
from support.kafka_port import METADATA, KafkaServer, Wire, kafka_address, one_partition, pack
from support.keys import Client, keys_variable
from support.three_nodes import Cluster

ENV = {"WEIR_ALERTS_EVERY": "500ms"}
ROWS = 5_000


def create_heavy_view(leader: Server) -> None:
    leader.sql("CREATE TABLE players (id INTEGER PRIMARY KEY, points INTEGER)")
    assert leader.post("players", "\n".join(json.dumps({"id": n, "points": n}) for n in range(ROWS)))[0] == 200
    wait_for(lambda: leader.sql("SELECT count(*) FROM players") == [[ROWS]], "the rows")
    leader.sql("CREATE MATERIALIZED VIEW ranks AS SELECT id, rank() OVER (ORDER BY points) AS place FROM players")


def overload_one_view(leader: Server, nodes: Sequence[Server], limited: Client | None = None) -> None:
    leader.sql("CREATE STREAM other (n INTEGER) PARTITIONS 1")
    create_heavy_view(leader)
    is_over = threading.Event()
    start = threading.Barrier(50)

    def update(seed: int) -> None:
        chance = random.Random(seed)
        start.wait()
        while not is_over.is_set():
            row = {"id": chance.randrange(ROWS), "points": chance.randrange(ROWS)}
            status, answer = nodes[seed % len(nodes)].post("players", json.dumps(row))
            assert (status, answer.get("accepted")) == (200, 1), answer

    def lag_of_other() -> float:
        """Sends one event, and returns how long a query has to wait for it."""
        began = time.monotonic()
        status, answer = leader.post("other", '{"n": 1}')
        assert status == 200, answer
        acknowledgements.append(time.monotonic() - began)
        leader.sql("SELECT count(*) FROM other", min_index=answer["applied_index"])
        return time.monotonic() - began

    acknowledgements: list[float] = []
    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        try:
            senders = [pool.submit(update, seed) for seed in range(50)]
            lags = [lag_of_other()]
            while leader.metric("weir_delayed_acknowledgements_total") == 0:
                assert not any(sender.done() for sender in senders) and len(lags) < 10_000, lags
                lags.append(lag_of_other())
            steady = sorted(lag_of_other() for _ in range(5))
            # The target is five seconds. The rest is for a busy machine.
            assert steady[2] < 8 and max(lags + steady) < 15, (lags, steady)
            assert statistics.median(acknowledgements) < 1, acknowledgements
            print(max(lags), steady)
            wait_for(lambda: "ranks takes" in str(leader.sql_answer("SELECT count(*) FROM other")[2]), "the warning")
            wait_for(lambda: "REFRESH EVERY" in str(leader.sql(
                "SELECT * FROM sys.conditions WHERE name = 'sys.heavy_flow' AND object = 'ranks'")), "the condition")
            assert leader.metric('weir_flow_apply_ratio{flow="ranks"}') > 0
            if isinstance(leader, KafkaServer):
                wire, began = Wire(leader.kafka), time.monotonic()
                for _ in range(20):  # as a new client of librdkafka does
                    wire.send(METADATA, 1, pack("A", [pack("S", "other")]))
                for _ in range(20):
                    assert wire.receive("[iSiS]i[hSb[hii[i][i]]]")[2][0][:2] == [0, "other"]
                assert time.monotonic() - began < 20  # each would wait for two or three seconds
            if limited is not None:
                for query in "SELECT 1", "SELECT * FROM sys.conditions", "SELECT * FROM sys.views":
                    status, answer = limited.attempt(query)
                    assert status == 200 and "ranks" not in answer, answer
            leader.sql("DROP VIEW ranks")
        finally:
            is_over.set()
    for sender in senders:
        sender.result()


@pytest.mark.slow
def test_a_heavy_flow_slows_only_its_senders() -> None:
    with KafkaServer(env=ENV) as server:
        overload_one_view(server, [server])


@pytest.mark.costly
def test_inserts_beside_a_heavy_flow_do_not_run_out_of_time() -> None:
    def update(seed: int) -> None:
        chance = random.Random(seed)
        while not is_over.is_set():
            assert server.post("players", json.dumps({"id": seed, "points": chance.randrange(ROWS)}))[0] == 200

    def insert(number: int) -> int:
        return server.sql_answer(f"INSERT INTO players VALUES ({ROWS + number}, 0)", timeout_ms=3_000)[0]

    is_over = threading.Event()
    with Server() as server, concurrent.futures.ThreadPoolExecutor(65) as pool:
        create_heavy_view(server)
        try:
            senders = [pool.submit(update, seed) for seed in range(50)]
            wait_for(lambda: server.metric("weir_delayed_acknowledgements_total") > 0, "the overload")
            # There are five threads for them, so the last ones wait for longer than their time limit.
            assert list(pool.map(insert, range(15))) == [200] * 15
            server.sql("DROP VIEW ranks")
        finally:
            is_over.set()
        for sender in senders:
            sender.result()


def test_slowed_requests_of_a_kafka_connection_wait_at_the_same_time() -> None:
    with Cluster(env={"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}, with_faults=True) as cluster:
        cluster.start()
        node, second, third = cluster.roles()
        node.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        wire = Wire(kafka_address(node.output()))
        body = pack("ShiA", None, -1, 30_000, one_partition("s", pack("iB", 0, batch([(None, b"{}")]))))
        with node.slow_disk(700), second.slow_disk(700), third.slow_disk(700):
            for _ in range(320):
                wire.send(PRODUCE, 3, body)
            assert [wire.receive("[S[ihqq]]i")[0][0][1][0][1:3] for _ in range(320)] == [[0, n] for n in range(320)]
        wait_for(lambda: node.sql("SELECT count(*) FROM s") == [[320]], "the events")
        # Sixteen at a time, they would need twenty entries.
        assert node.sql("SELECT count(DISTINCT _append_time) FROM s")[0][0] < 16


@pytest.mark.slow
def test_a_heavy_flow_slows_only_its_senders_in_a_cluster() -> None:
    with Cluster(env=ENV | keys_variable(), headers={"Authorization": "Bearer ops"}) as cluster:
        cluster.start()
        leader = cluster.leader()
        overload_one_view(leader, cluster.nodes, Client(leader, "shop_reader"))
