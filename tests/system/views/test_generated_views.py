"""Every form of the generators of views on three nodes, through changes of the tables, kills and expiry.

A view goes on counting events that have expired. So a second server gets the same changes, keeps them all, and runs
the SELECTs. SEED chooses other views, and SCALE multiplies their number.
"""
import os

from support import generated_joins, generated_steps, generated_streams
from support.harness import Server, wait_for
from support.row_steps import now_ms
from support.row_views import create, send
from support.stream_joins import SPELLINGS, with_clause
from support.three_nodes import Cluster

SEED = int(os.environ.get("SEED", 5))
SCALE = int(os.environ.get("SCALE", 1))


def check(cluster, reference, views):
    """Compares each view on each node with its SELECT, at the view's own clock."""
    for node in cluster.nodes:
        assert node.sql("SELECT name, state FROM sys.views WHERE state <> 'live'") == []
        filled = 0
        for name, select in views.items():
            rows = node.sql(f"SELECT c.clock, v.* FROM sys.views c LEFT JOIN (SELECT 1 AS is_row, * FROM {name}) v "
                            f"ON true WHERE c.name = '{name}'", max_rows=100_000)
            got = [row[2:] for row in rows if row[1]]
            query = getattr(select, "query", select).replace("now()", f"TIMESTAMP '{rows[0][0]}'")
            wanted = reference.sql(query, max_rows=100_000)
            assert sorted(got, key=repr) == sorted(wanted, key=repr), (node.name, select, got, wanted)
            filled += bool(got)
        assert filled > len(views) / 2


def expire(server, sources):
    """Removes all events of the streams, and all changes of the tables."""
    relations = [statement.split()[1:3] for statement in sources]
    for kind, name in relations:
        server.sql(f"ALTER {kind} {name} SET RETAIN 1ms")
    for kind, name in relations:
        events = name if kind == "STREAM" else f'"{name} (changes)"'
        wait_for(lambda: server.sql(f"SELECT count(*) FROM {events}") == [[0]], "the expiry")
        server.sql(f"ALTER {kind} {name} SET RETAIN 1d")


def follow_through_expiry(sources, changes, views, definitions):
    with Cluster() as cluster, Server() as reference:
        def change(number, count):
            for name, rows in changes(10 * SEED + number, count, now_ms(reference)).items():
                send(cluster.leader(), name, rows)
                send(reference, name, rows)

        cluster.start()
        for statement in sources:
            cluster.leader().sql(statement)
            reference.sql(statement)
        for name in list(views)[::2]:
            create(cluster.leader(), name, definitions[name])
        change(1, 20)
        for name in list(views)[1::2]:
            create(cluster.leader(), name, definitions[name])
        expire(cluster.leader(), sources)
        change(2, 5)
        check(cluster, reference, views)

        # One node misses changes and their expiry. Then all nodes recover without the expired events.
        cluster.leader().kill()
        change(3, 10)
        expire(cluster.leader(), sources)
        cluster.start()
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        change(4, 10)
        check(cluster, reference, views)


def test_generated_views_of_streams_and_tables_outlive_their_events():
    def changes(seed, count, _):
        return generated_joins.changes(seed, count) | generated_streams.events(seed, count)
    views = generated_streams.views(SEED, 20 * SCALE) | SPELLINGS | generated_joins.range_views(SEED, 9 * SCALE)
    follow_through_expiry(generated_joins.SOURCES + generated_streams.SOURCES, changes, views,
                          {name: select if name.startswith(f"r{SEED}_") else with_clause({name: select})[name]
                           for name, select in views.items()})


def test_generated_views_with_windows_and_the_clock_outlive_their_events():
    views = (generated_steps.views(SEED, 15 * SCALE) | generated_steps.time_views(SEED, 8 * SCALE)
             | generated_steps.day_views(SEED, 12 * SCALE))
    follow_through_expiry(generated_steps.SOURCES, generated_steps.changes, views, views)
