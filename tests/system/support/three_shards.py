"""A cluster of three shards, each with a stream and a view."""
import contextlib
import json
from collections.abc import Iterator
from typing import Any

from support.harness import wait_for
from support.sharded import Sharded
from support.three_nodes import Node

COLUMNS = "(id TEXT, n INTEGER, g TEXT, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1d)"


def numbered(numbers: range, pad: int = 0) -> str:
    return "".join(json.dumps({"id": f"e{n}", "n": n, "g": f"g{n % 3}", "ts": 1_700_000_000_000 + n, "pad": "x" * pad})
                   + "\n" for n in numbers)


@contextlib.contextmanager
def three_shards(**options: Any) -> Iterator[tuple[Sharded, list[Node]]]:
    """One node each. Shard k has the stream sK with 30 events, and the view vK."""
    with Sharded(sizes=(1, 1, 1), **options) as cluster:
        cluster.start()
        nodes = [shard[0] for shard in cluster.shards]
        for k in range(3):
            nodes[k - 1].sql(f"CREATE STREAM s{k} {COLUMNS} SHARD {k}")
            nodes[k - 2].sql(f"CREATE MATERIALIZED VIEW v{k} AS SELECT g, count(*) AS events FROM s{k} GROUP BY g")
            status, answer = nodes[k - 1].post(f"s{k}", numbered(range(30)))
            assert (status, answer["accepted"], answer["applied_index"][:2]) == (200, 30, f"{k}:"), answer
            wait_for(lambda: nodes[k].sql_answer(f"SELECT * FROM v{k}")[0] == 200, "the view is built")
        yield cluster, nodes
