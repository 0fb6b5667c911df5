"""A flow equals its SELECT over the events that were not deleted, unless a statement has said otherwise."""
import os
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from laws.corrections import BY_K, RESULTS, STREAMS, TABLE, History
from laws.kept_rows import KeptRows
from laws.late_partners import LatePartners
from support.calendars import Calendar
from support.deletions import check_doctor
from support.harness import Server, wait_for
from support.targets import PostgresTarget, becomes, settings
from support.three_nodes import Cluster

SEED = int(os.environ.get("WEIR_CORRECTIONS_SEED", "1"))


def begin(history: History) -> None:
    for kind in STREAMS[0], *history.rng.sample(STREAMS[1:], 2), TABLE:
        history.add_flow(kind)
    history.send()


@pytest.mark.costly
def test_flows_equal_a_model_after_deletions_backfills_and_expiry(tmp_path: Path) -> None:
    calendar = Calendar(tmp_path)
    with Server(env=calendar.env) as server:
        history = History(SEED, lambda: server)
        for kind in history.rng.sample(RESULTS, 4):
            history.add_flow(kind)
        begin(history)
        for kind in RESULTS:
            history.add_flow(kind)
        later: list[Callable[[], Any]] = [history.erase_in_flow, history.keep_results, history.add_flow,
                                          history.rebuild_chain, lambda: history.expire(calendar)]
        history.rng.shuffle(later)
        for step in history.send, history.rebuild_chain, *[history.rebuild] * 2, *later, history.rebuild_chain:
            for each in step, history.send, history.rebuild:
                each()
                history.check()
            if history.rng.random() < 0.3:
                server.kill()
                server.start()
                history.check()
        history.check_erased([server])
        assert history.tally["rebuilt"] >= 4, history.tally
        assert history.tally["spared"] >= 1, history.tally
        check_doctor(server)


@pytest.mark.costly
def test_corrections_reach_a_postgresql_sink_through_kills_of_the_leader() -> None:
    with PostgresTarget() as postgres, Cluster(env=settings(None, out=postgres.url)) as cluster:
        cluster.start()
        asked = [cluster.roles()[1]]
        history = History(SEED, lambda: asked[0])
        begin(history)
        view, table, events = history.add_flow(BY_K), history.relations[-2], history.relations[1]
        history.add_flow()
        for name in view.name, table.name, events.name:
            history.run(f"CREATE SINK out_{name} FROM {name} INTO out('{name}')")
        delivered: list[int] = [row["origin"] for row in events.rows]

        def rows_there(query: str) -> list[list[int]]:
            return sorted([int(value) for value in line.split("|")] for line in postgres.rows(query))

        def check() -> None:
            history.check()
            for one in view, table:
                query = f"SELECT {one.kind.columns} FROM {one.name}"
                becomes(lambda query=query: rows_there(query), sorted(one.expected()), query)
            becomes(lambda: rows_there(f"SELECT (extract(epoch FROM ts) * 1000)::bigint FROM {events.name}"),
                    [[origin] for origin in sorted(delivered)], "each derived event once")

        def kill_the_leader(deletion: Callable[[], Any]) -> None:
            leader, asked[0], _ = cluster.roles()
            applied = leader.metric("weir_applied_entries_total") + history.rng.randrange(1, 4)
            thread = threading.Thread(target=deletion)
            thread.start()
            wait_for(lambda: not thread.is_alive() or leader.metric("weir_applied_entries_total") >= applied, "entries",
                     backs_off=False)
            leader.kill()
            cluster.start()
            thread.join()

        history.during = kill_the_leader
        history.consumers = " CONSUMERS FROM NOW"
        for step in history.rebuild, lambda: history.rebuild_chain(events), history.erase, history.rebuild:
            before = len(events.rows)
            history.send()
            delivered.extend(row["origin"] for row in events.rows[before:])
            check()
            step()
            check()
        for asked[0] in cluster.nodes:
            history.check()
        history.check_erased(cluster.nodes)


@pytest.mark.costly
def test_flows_equal_a_model_with_late_partners_through_kills_of_the_leader() -> None:
    with Cluster() as cluster:
        cluster.start()
        asked = [cluster.roles()[1]]
        history = LatePartners(SEED, lambda: asked[0])
        history.send()
        for clause in history.rng.sample(["WAIT 1h", ""], 2):
            history.add_joiner(clause)
        for kind in TABLE, *history.rng.sample(RESULTS, 3):
            history.add_flow(kind)
        for deletion in history.rng.sample([history.rebuild, history.erase_in_flow, history.keep_results], 3):
            for step in history.send, deletion, history.add_partner:
                step()
                history.check()
            if deletion != history.keep_results:
                leader, asked[0], _ = cluster.roles()
                leader.kill()
                cluster.start()
        assert history.tally["late partners"] >= 4, history.tally
        for asked[0] in cluster.nodes:
            history.check()
        history.check_erased(cluster.nodes)


@pytest.mark.costly
def test_sinks_get_the_rows_that_keep_removes_and_their_corrections() -> None:
    with PostgresTarget() as postgres, Cluster(env=settings(None, out=postgres.url)) as cluster:
        cluster.start()
        asked = [cluster.roles()[1]]
        history = KeptRows(SEED, lambda: asked[0], postgres)

        def kill_the_leader() -> None:
            leader, asked[0], _ = cluster.roles()
            leader.kill()
            cluster.start()
            asked[0] = cluster.leader()

        history.backfill()
        history.check()
        steps: list[Callable[[], Any]] = [history.correct, lambda: history.correct(newest=True), history.reprice,
                                          history.replace, kill_the_leader]
        for step in history.rng.sample(steps, len(steps)):
            history.pause(history.rng.choice("hr"))
            for each in history.backfill, step, history.backfill, history.resume:
                each()
                history.check()
