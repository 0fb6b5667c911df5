"""Events count in the order in which they were sent, and neither a fast clock nor a missing time makes others late."""
import json
import os

import pytest

from support.harness import Server, wait_live
from support.statements import refusal
from support.targets import PostgresTarget, becomes, settings

STATES = "new", "paid", "sent"
MINUTE = 60_000
PAST = 1_767_225_600_000
MINUTES = "SELECT window_start, count(*) AS n FROM TUMBLE({}, 1m) GROUP BY 1"


def send(server, stream, *events):
    status, answer = server.post(stream, "\n".join(one if isinstance(one, str) else json.dumps(one) for one in events))
    assert status == 200 and answer["accepted"] == len(events), answer
    return answer["applied_index"]


def create(server, kind, name, select):
    server.sql(f"CREATE {kind} {name} AS {select}")
    wait_live(server, name)


def restart_after_doctor(server):
    server.stop()
    done = server.cli("doctor", "--data", os.path.join(server.data, "d"))
    assert done.returncode == 0, done
    server.start()


@pytest.mark.parametrize("clause", ["", "PARTITIONS 4"], ids=["default", "four"])
def test_event_order_100_orders_that_change_within_a_second_end_as_sent(clause):
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql(f"CREATE STREAM orders (id INTEGER, state TEXT, ts TIMESTAMP, EVENT TIME ts) {clause}")
        create(server, "TABLE", "latest", "SELECT id, state FROM orders PRIMARY KEY (id)")
        create(server, "MATERIALIZED VIEW", "lasts", "SELECT id, last(state) AS state FROM orders GROUP BY id")
        server.sql("CREATE SINK copy FROM orders INTO pg('orders') KEY (id)")
        for order in range(100):
            for state in STATES:
                send(server, "orders", {"id": order, "state": state, "ts": "2026-01-01T12:00:00Z"})
        becomes(lambda: postgres.rows("SELECT state, count(*) FROM orders GROUP BY 1"), ["sent|100"], "the target")
        restart_after_doctor(server)
        for rows in "latest", "lasts", "(SELECT last(state) AS state FROM orders GROUP BY id)":
            assert server.sql(f"SELECT state, count(*) FROM {rows} GROUP BY 1") == [["sent", 100]], rows


def test_event_order_a_sink_with_key_is_refused_if_its_keys_are_spread():
    columns = "event_id TEXT, id INTEGER, shop TEXT"
    dedup = ", DEDUP KEY (event_id) WITHIN 1h"
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        for name, definition in {"by_shop": f"({columns}) PARTITIONS 4 BY shop", "one": f"({columns}{dedup})",
                                 "by_event": f"({columns}{dedup}) PARTITIONS 4",
                                 "by_id": f"({columns}{dedup}) PARTITIONS 4 BY id"}.items():
            server.sql(f"CREATE STREAM {name} {definition}")
        create(server, "STREAM", "derived", "SELECT id, shop FROM by_event")
        create(server, "STREAM", "derived_by_id", "SELECT id, shop FROM by_id")

        def sink(stream, key):
            return f"CREATE SINK {stream}_copy FROM {stream} INTO pg('{stream}') KEY ({key})"

        assert "by_shop is partitioned by (shop)" in refusal(server, sink("by_shop", "id"), 400)
        assert "by_event is partitioned by its DEDUP KEY (event_id)" in refusal(server, sink("derived", "id"), 400)
        advice = refusal(server, sink("by_event", "id"), 400).rpartition("wins: ")[2]
        for stream, key in ("by_shop", "shop, id"), ("one", "id"), ("by_id", "id"), ("derived_by_id", "id"):
            server.sql(sink(stream, key))

        server.sql(advice)
        server.sql("CREATE SINK advised FROM name INTO pg('advised')")
        for state in STATES:
            send(server, "by_event", *({"event_id": f"{state}{n}", "id": n, "shop": state} for n in range(20)))
        becomes(lambda: postgres.rows("SELECT shop, count(*) FROM advised GROUP BY 1"), ["sent|20"], "the advice")


def test_event_order_a_sink_with_key_is_refused_if_tombstones_would_become_nulls():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM s (id TEXT FROM KEY, n INTEGER) WITH ('cleanup.policy' = 'compact')")
        for name, select in (("listed", "id, n FROM s"), ("below", "* FROM listed"), ("whole", "* FROM s"),
                             ("filtered", "id, n FROM s WHERE _value IS NOT NULL")):
            create(server, "STREAM", name, "SELECT " + select)
        sink = "CREATE SINK {0}_copy FROM {0} INTO pg('{0}') KEY (id)"
        for name in "listed", "below":
            assert "listed turns the tombstones of s into NULLs" in refusal(server, sink.format(name), 400)
        for name in "s", "whole", "filtered":
            server.sql(sink.format(name))
        server.sql("CREATE TABLE t AS SELECT id, n FROM s PRIMARY KEY (id) DELETE WHEN _value IS NULL")


def test_event_order_a_fast_clock_makes_no_event_late():
    with Server() as server:
        now = server.sql("SELECT epoch_ms(now())")[0][0]
        server.sql("CREATE STREAM declared (timestamp TIMESTAMP, EVENT TIME timestamp DELAY 5m)")
        server.sql("CREATE STREAM untimed (timestamp TIMESTAMP)")
        create(server, "STREAM", "timed", "SELECT timestamp FROM untimed EVENT TIME timestamp")
        for stream, read in ("declared", "declared"), ("undeclared", "undeclared"), ("untimed", "timed"):
            send(server, stream, {"timestamp": now - MINUTE})
            create(server, "MATERIALIZED VIEW", f"of_{stream}", MINUTES.format(read) + " LATENESS 5m")
            sent = send(server, stream, {"timestamp": now + 59 * MINUTE}, {"timestamp": now})
            assert server.sql(f"SELECT sum(n) FROM of_{stream}", min_index=sent) == [[3]], stream


def test_event_order_an_event_without_a_time_makes_no_import_late():
    flows = {"tumbling": ("MATERIALIZED VIEW", MINUTES.format("s") + " LATENESS 0s"),
             "chained": ("MATERIALIZED VIEW", MINUTES.format("derived") + " LATENESS 0s"),
             "of_listed": ("MATERIALIZED VIEW", MINUTES.format("listed") + " LATENESS 0s"),
             "of_relisted": ("MATERIALIZED VIEW", MINUTES.format("relisted") + " LATENESS 0s"),
             "sessions": ("MATERIALIZED VIEW", MINUTES.format("s").replace("TUMBLE", "SESSION") + " LATENESS 0s"),
             "joined": ("MATERIALIZED VIEW", "SELECT window_start, count(t.name) AS n FROM TUMBLE(s, 1m) "
                                             "LEFT JOIN t FOR SYSTEM_TIME AS OF PROCTIME() "
                                             "ON t.name = event_type GROUP BY 1 LATENESS 0s"),
             "running": ("STREAM", "SELECT count(*) OVER (ORDER BY event_time) AS n FROM s LATENESS 0s")}
    with Server() as server:
        send(server, "s", {"timestamp": PAST})
        server.sql("CREATE TABLE t (name TEXT PRIMARY KEY)")
        create(server, "STREAM", "derived", "SELECT * FROM s")
        create(server, "STREAM", "listed", "SELECT event_type FROM s")
        create(server, "STREAM", "relisted", "SELECT event_type FROM listed")
        for name, (kind, select) in flows.items():
            create(server, kind, name, select)
        send(server, "s", {"timestamp": "yesterday"}, {"timestamp": PAST + MINUTE}, {"timestamp": "2999-01-01"})
        send(server, "s", {})
        restart_after_doctor(server)
        send(server, "s", {})
        send(server, "s", {"timestamp": PAST + 2 * MINUTE})
        send(server, "s", {"timestamp": PAST})  # this one is really late
        for name, (kind, select) in flows.items():
            create(server, kind, name + "_built", select)
            for flow in name, name + "_built":
                assert server.sql(f"SELECT epoch_ms(event_time) FROM {flow}_late") == [[PAST]], flow
        assert server.sql("SELECT sum(n) FROM tumbling") == [[7]]
        create(server, "STREAM", "listed_later", "SELECT event_type FROM s")
        create(server, "MATERIALIZED VIEW", "of_later", MINUTES.format("listed_later") + " LATENESS 0s")
        assert server.sql("SELECT sum(n) FROM of_later") == [[7]]


def test_event_order_arrival_moves_the_watermark_only_while_no_event_has_a_time():
    with Server() as server:
        server.sql("CREATE STREAM kept (ts TIMESTAMP, EVENT TIME ts) ON ERROR KEEP")
        server.sql(r"CREATE STREAM lines (ts TIMESTAMP FROM '$.line' MATCH '^(\d+)', EVENT TIME ts)")
        send(server, "timeless", {})
        for stream in "kept", "lines", "timeless":
            create(server, "MATERIALIZED VIEW", f"of_{stream}", MINUTES.format(stream) + " LATENESS 0s")
        send(server, "kept", {"ts": "the header"}, {"ts": PAST})
        for line in str(PAST), "a stack trace", str(PAST):
            sent = send(server, "lines", {"line": line})
        [[arrival]] = server.sql("SELECT epoch_ms(_append_time) FROM timeless", min_index=sent)
        assert server.sql("SELECT view, epoch_ms(watermark) FROM sys.watermarks ORDER BY 1") == [
            ["of_kept", PAST], ["of_lines", PAST], ["of_timeless", arrival]]


def test_event_order_over_takes_ties_as_sent_and_forgets_deleted_events():
    select = "SELECT id, state, lag(state) OVER (PARTITION BY id ORDER BY ts) AS earlier FROM orders LATENESS 1m"
    with Server() as server:
        server.sql("CREATE STREAM orders (id INTEGER, state TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 4")
        create(server, "STREAM", "steps", select)
        for state in STATES:
            for order in range(5):
                send(server, "orders", {"id": order, "state": state, "ts": PAST})
            restart_after_doctor(server)
        server.sql("DELETE FROM orders WHERE id = 1 KEEP RESULTS")
        create(server, "STREAM", "built", select)
        for name in "steps", "built":
            server.sql(f"FLUSH {name}")
            assert server.sql(f"SELECT state, earlier, count(*) FROM {name} GROUP BY 1, 2 ORDER BY 1") == \
                [["new", None, 4], ["paid", "new", 4], ["sent", "paid", 4]], name
            assert server.sql(f"SELECT id, state, _partition FROM {name} ORDER BY 1, 2") == \
                server.sql("SELECT id, state, _partition FROM orders ORDER BY 1, 2"), name
