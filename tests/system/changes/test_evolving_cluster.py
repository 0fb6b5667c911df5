"""Every change of a running pipeline on three nodes, while a sender goes on and leaders are killed."""
import contextlib
import http.client
import json
import threading

import pytest

from support.evolving import iceberg_fields
from support.harness import FORMAT, PATIENCE, wait_for
from support.sinks import verify
from support.statements import settled
from support.targets import Folder, PostgresTarget, becomes, settings
from support.three_nodes import Cluster

SUMS = "MATERIALIZED VIEW sums AS SELECT {} FROM pay GROUP BY g"
PIPELINE = [
    "STREAM pay (shop TEXT, id INTEGER, g INTEGER, n DECIMAL(9, 2), DEDUP KEY (id) WITHIN 1h) PARTITIONS 1",
    "TABLE rates (gone TEXT, k INTEGER PRIMARY KEY, w INTEGER)",
    SUMS.format("g, count(*) AS events, max(n) AS most"),
    "MATERIALIZED VIEW weighted AS SELECT g, events * w AS score FROM sums JOIN rates ON k = g",
    "MATERIALIZED VIEW total AS SELECT sum(score) AS score FROM weighted",
    "MATERIALIZED VIEW paid AS SELECT sum(n) AS n FROM pay",
    "STREAM lines AS SELECT id, n, events FROM pay LEFT JOIN sums ON sums.g = pay.g",
    "SINK pay_pg FROM pay INTO pg('pay')",
    "SINK pay_ice FROM pay INTO lake('pay') FORMAT ICEBERG EVERY 200ms",
    "SINK sums_pg FROM sums INTO pg('sums')",
    "SINK weighted_pg FROM weighted INTO pg('weighted')",
    "SINK sums_ice FROM sums INTO lake('sums') FORMAT ICEBERG EVERY 200ms",
]
# The leader is killed after each list, while its last change may still be at work.
CHANGES = [
    ["ALTER STREAM pay RENAME n TO amount", "ALTER TABLE rates DROP gone, RENAME w TO weight, ADD note TEXT",
     "CREATE OR REPLACE " + SUMS.format("min(id) AS first_id, 2 * count(*) AS events, max(amount) AS most, g")],
    ["ALTER STREAM pay ALTER amount TYPE DECIMAL(15, 2)", "ALTER STREAM pay SET DEDUP KEY (shop, id) WITHIN 1h"],
    ["DELETE FROM pay WHERE shop = 'import' KEEP RESULTS FORGET IDS"],
    ["ALTER MATERIALIZED VIEW paid REBUILD", "ALTER MATERIALIZED VIEW sums REBUILD"],
]


def store(cluster, event):
    """Sends the event again until a node has answered that it is stored, and returns that answer."""
    answers = []

    def is_stored():
        for node in cluster.nodes:
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, answer = node.post("pay", json.dumps(event))
                if status == 200:
                    answers.append(answer)
                    return True
        return False
    wait_for(is_stored, "an event is stored", 3 * PATIENCE)
    return answers[0]


@pytest.mark.slow
def test_evolving_each_change_leaves_flows_and_sinks_equal_to_the_events():
    with PostgresTarget() as postgres, Folder() as folder, \
            Cluster(env=settings(None, pg=postgres.url, lake=folder.url)) as cluster:
        cluster.start()
        wait_for(lambda: cluster.nodes[0].sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the raise")
        for statement in PIPELINE:
            cluster.leader().sql("CREATE " + statement)
        cluster.leader().sql("INSERT INTO rates VALUES ('x', 0, 10), ('y', 1, 100)")
        imported = {"shop": "import", "id": -1, "g": 0, "n": 500}
        store(cluster, imported)
        becomes(lambda: cluster.leader().sql("SELECT written FROM sys.sinks WHERE relation = 'pay'"), [[1], [1]],
                "the sinks have the import")
        sent, stop = [], threading.Event()

        def run():
            while not stop.wait(0.05):
                event = {"shop": "a", "id": len(sent), "g": len(sent) % 2, "n": 1}
                store(cluster, event)
                sent.append(event)

        def more_events():
            count = len(sent)
            wait_for(lambda: len(sent) > count + 2, "more events", 3 * PATIENCE)
        sender = threading.Thread(target=run)
        sender.start()
        try:
            for changes in CHANGES:
                more_events()
                leader = cluster.leader()
                for change in changes:
                    settled(leader)
                    cluster.others(leader)[0].sql(change)
                leader.kill()
                more_events()
                leader.start()
                cluster.wait_until_whole()
        finally:
            stop.set()
            sender.join()
        assert store(cluster, sent[0])["duplicates"] == 1
        # The deleted event can be loaded again, and another shop may use an id with a wider amount.
        for event in imported, {"shop": "b", "id": 0, "g": 1, "n": 10**12}:
            store(cluster, event)
            sent.append(event)
        settled(cluster.leader())

        ids = [[event["id"]] for event in sent]
        assert cluster.same_rows("SELECT id FROM pay ORDER BY _offset") == ids
        assert cluster.same_rows("SELECT id FROM lines ORDER BY _offset") == [[-1], *ids]
        groups = [[event for event in sent if event["g"] == g] for g in (0, 1)]
        sums = [[g, 2 * len(events), min(event["id"] for event in events)] for g, events in enumerate(groups)]
        scores = [[0, 10 * sums[0][1]], [1, 100 * sums[1][1]]]
        assert cluster.same_rows("SELECT g, events, first_id FROM sums ORDER BY g") == sums
        assert cluster.same_rows("SELECT * FROM weighted ORDER BY g") == scores
        assert cluster.same_rows("SELECT score, CAST(n AS INTEGER) FROM total, paid") == [
            [scores[0][1] + scores[1][1], sum(event["n"] for event in sent)]]
        assert cluster.same_rows("SELECT events FROM lines ORDER BY _offset DESC LIMIT 1") == [[sums[1][1]]]

        def lines_of(rows):
            return ["|".join(map(str, row)) for row in rows]
        # A stream's sinks keep a deleted event.
        events = sorted([event["id"], event["n"]] for event in [imported, *sent])
        for query, rows in (("id, amount::bigint FROM pay ORDER BY 1, 2", events),
                            ("g, events, first_id FROM sums ORDER BY 1", sums),
                            ("g, score FROM weighted ORDER BY 1", scores)):
            becomes(lambda: postgres.rows("SELECT " + query), lines_of(rows), query)
        becomes(lambda: cluster.leader().sql("SELECT written FROM sys.sinks WHERE name = 'pay_ice'"), [[len(events)]],
                "the events in Iceberg")
        assert iceberg_fields(folder, "pay") == {"shop": 1, "id": 2, "g": 3, "amount": 4}
        for name, found in ("pay_ice", {"unchecked": 1}), ("sums_ice", {}):  # the deleted event cannot be compared
            becomes(lambda: verify(cluster.leader(), name), found, "the table of " + name)
        assert "first_id" in iceberg_fields(folder, "sums")
