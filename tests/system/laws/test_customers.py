"""A customer gets the answers of a server that has only that customer's rows, and the common ones."""
import json
import os
import random
import tempfile
from typing import Any

import pytest

from support.customers import IDS, access, answer, flows, queries, relations, result, rows_of, send, token_of
from support.harness import Server, wait_for
from support.serving import KEYS, bearer, mint, sql
from support.sharded import Sharded

SEED = int(os.environ.get("WEIR_CUSTOMERS_SEED", "1"))


def wait_until_current(server: Any) -> None:
    """Until all events are applied, and no flow or replacement is being built."""
    def is_current() -> bool:
        status, said = answer(server, "SELECT 1 FROM sys.views WHERE state <> 'live' OR replacement_progress >= 0")
        assert status == 200, said
        return not said["rows"] and not said.get("behind")
    wait_for(is_current, "apply and the builds")


class Twins:
    """Only `shared` gets the rows of other customers. `readers` are its nodes."""

    def __init__(self, alone: Any, shared: Any, seed: int, kind: str, places: tuple[str, str] = ("", "")) -> None:
        self.alone, self.shared, self.readers, self.seed, self.ids = alone, shared, [shared], seed, IDS[kind]
        rng = random.Random(seed)
        for own, placed in zip(relations(kind), relations(kind, *places)):
            sql(alone, own)
            sql(shared, placed)
        self.send(0, 2_100)  # enough for scans to take over the work
        self.flows = flows(rng)
        self.both(*self.flows.values(), "CREATE VIEW everything AS SELECT sum(n) AS total FROM events")
        self.queries = {f"q{q}": text for q, text in enumerate(queries(rng, 24))}
        self.both(*[f"CREATE QUERY {name} AS {text}" for name, text in self.queries.items()],
                  *[f'CREATE QUERY of_{name} AS SELECT * FROM "{name}"' for name in self.flows])

    def both(self, *statements: str) -> None:
        for server in self.alone, self.shared:
            for statement in statements:
                sql(server, statement)
            wait_until_current(server)

    def send(self, day: int, others: int) -> None:
        own = rows_of(self.seed, self.ids[0], 0, day, 40)
        hostile = [rows_of(self.seed, org, number, day, count)
                   for number, (org, count) in enumerate([(self.ids[1], others), (self.ids[2], 30), (None, 10)], 1)]
        for name, rows in own.items():
            send(self.alone, name, rows)
            mixed = [row for one in hostile for row in one[name]] + rows
            send(self.shared, name, sorted(mixed, key=lambda row: row.get("ts", 0)))
        for server in self.alone, self.shared:
            wait_until_current(server)

    def check(self) -> None:
        decided = access(self.alone)
        assert access(self.shared) == decided
        closed = [name for name in self.flows if decided[name] == "closed"]
        assert len(closed) < len(self.flows) / 2, closed
        for name in closed:
            assert mint(self.shared, queries=[f"of_{name}"], customers=self.ids[:1], parameters=None)[0] == 400, name
        of_flows = {f"of_{name}": self.flows[name] for name in self.flows if name not in closed}
        for texts in self.queries, of_flows:
            tokens = [token_of(server, self.ids[:1], queries=list(texts)) for server in (self.alone, self.shared)]
            for name, text in texts.items():
                def in_order(got: Any, is_ordered: bool = texts is self.queries) -> Any:
                    return got if isinstance(got, int) or is_ordered else (sorted(got[0], key=json.dumps), got[1])

                want = in_order(result(self.alone, tokens[0], name))
                assert in_order(result(self.alone, "ops", name))[0] == want[0], (self.seed, text)
                for node in self.readers:
                    assert in_order(result(node, tokens[1], name)) == want, (self.seed, text, want)

    def change(self) -> None:
        self.both("ALTER TABLE users RENAME COLUMN org TO account", "ALTER TABLE notes RENAME COLUMN org TO account",
                  "ALTER STREAM events ADD COLUMN more TEXT", "ALTER MATERIALIZED VIEW hours ADD COLUMN top AS max(n)",
                  "CREATE OR REPLACE MATERIALIZED VIEW pages AS SELECT org, page, user_id, count(*) AS x FROM events "
                  "WHERE n < 8 GROUP BY 1, 2, 3",
                  "CREATE OR REPLACE STREAM tagged AS SELECT e.org, t.value AS x FROM events e, json_each(e.tags) t "
                  "WHERE e.n > 1 FROM NOW")
        # The earlier events of a flow stay, so a correction must not open one that was closed.
        before = access(self.shared)
        corrected = ("CREATE OR REPLACE STREAM named AS SELECT e.org, e.id, u.name AS x FROM events e JOIN users u "
                     "ON u.id = e.user_id AND u.account = e.org FROM NOW")
        assert [answer(server, corrected)[0] for server in (self.alone, self.shared)] == [200, 200]
        assert access(self.shared) == before
        assert [before[name] for name in ("users", "hours", "rolled", "pages", "tagged")] == ["account"] + ["org"] * 4
        self.send(1, 50)


def test_customers_get_the_same_answers_also_after_changes_and_a_restore() -> None:
    with Server(env=KEYS) as alone, Server(env=KEYS) as shared, tempfile.TemporaryDirectory() as folder:
        twins = Twins(alone, shared, SEED, list(IDS)[SEED % len(IDS)])
        twins.check()
        twins.change()
        twins.check()
        backup, restored = os.path.join(folder, "backup"), os.path.join(folder, "restored")
        for words in ("create", backup, "--api-key", "ops"), ("restore", backup, "--data", os.path.join(restored, "d")):
            done = shared.cli("backup", *words)
            assert done.returncode == 0, done
        with Server(restored, env=KEYS) as second:
            twins.shared, twins.readers = second, [second]
            twins.check()


@pytest.mark.slow
def test_customers_get_the_same_answers_on_followers_and_across_shards() -> None:
    with tempfile.NamedTemporaryFile("w") as secret:
        secret.write(os.urandom(32).hex())
        secret.flush()
        env = {**KEYS, "WEIR_AUTH_TOKEN_SECRET_FILE": secret.name}
        with Server(env=KEYS) as alone, Sharded((1, 3), env=env, headers=bearer("ops")) as cluster:
            cluster.start()
            twins = Twins(alone, cluster.shards[0][0], SEED + 1, list(IDS)[(SEED + 1) % len(IDS)],
                          (" SHARD 1", " SHARD 0"))
            twins.change()
            twins.readers = cluster.nodes
            wait_for(lambda: all(access(node) == access(alone) for node in cluster.nodes), "the decisions")
            twins.check()
