"""Joins of two streams against a computation in Python."""
import random

from support.harness import Server, problem, wait_for
from support.row_views import send
from support.three_nodes import Cluster

START, DELAY, LATENESS = 1_711_497_600_000, 1000, 20_000
STREAMS = [f"CREATE STREAM {name} (id INTEGER, k {kind}, ts TIMESTAMP, EVENT TIME ts DELAY 1s) PARTITIONS 1"
           for name, kind in (("orders", "INTEGER"), ("payments", "TEXT"))]
ON = "CAST(p.k AS INTEGER) = o.k AND p.ts BETWEEN o.ts - 5s AND o.ts + 10s AND (o.id + p.id) % 3 <> 0"
JOINS = {"paid": f"SELECT o.id AS a, p.id AS b FROM orders o JOIN payments p ON {ON}",
         "every": f"SELECT o.id AS a, p.id AS b FROM orders o LEFT JOIN payments p ON {ON}",
         "unpaid": f"SELECT o.* FROM orders o LEFT JOIN payments p ON {ON} WHERE p.id IS NULL"}


def create_joins(server, suffix=""):
    for name, select in JOINS.items():
        server.sql(f"CREATE STREAM {name}{suffix} AS {select} LATENESS 20s")
    for name in JOINS:
        wait_for(lambda: server.sql(f"SELECT state FROM sys.views WHERE name = '{name}{suffix}'") == [["live"]],
                 "the join is live")


def random_events(seed, count=200):
    """A payment's key is the text of a number. The last event of each stream is far ahead, and ends all waiting."""
    rng = random.Random(seed)

    def stream(key):
        return [{"id": i, "k": key(rng.randrange(8)) if rng.random() < 0.9 else None,
                 "ts": START + 1000 * (i - rng.choice((0, rng.randrange(30))))} for i in range(count)]
    return {"orders": stream(int), "payments": stream(str) + [{"id": count, "k": None, "ts": START + 3_600_000}]}


def check_joins(ask, events, suffix=""):
    taken, late = {"orders": [], "payments": []}, []
    for stream, kept in taken.items():
        highest = 0
        for offset, event in enumerate(events[stream]):
            if event["ts"] + LATENESS < highest - DELAY:
                late.append([stream, offset])
            else:
                kept.append(event)
            highest = max(highest, event["ts"])
    pairs = [[o["id"], p["id"]] for o in taken["orders"] for p in taken["payments"]
             if str(o["k"]) == p["k"] and -5000 <= p["ts"] - o["ts"] <= 10_000 and (o["id"] + p["id"]) % 3]
    alone = [o["id"] for o in taken["orders"] if all(o["id"] != a for a, _ in pairs)]
    assert pairs and alone and len({stream for stream, _ in late}) == 2
    assert ask(f"SELECT a, b FROM paid{suffix} ORDER BY 1, 2") == pairs
    assert ask(f"SELECT a, coalesce(b, -1) FROM every{suffix} ORDER BY 1, 2") == \
        sorted(pairs + [[a, -1] for a in alone])
    assert ask(f"SELECT id, epoch_ms(ts) FROM unpaid{suffix} ORDER BY _offset") == \
        sorted(([a, events["orders"][a]["ts"]] for a in alone), key=lambda row: row[::-1])
    assert ask(f"SELECT stream, offset FROM paid{suffix}_late ORDER BY 1, 2") == late
    assert ask(f"SELECT seen, late, unmatched FROM sys.views WHERE name = 'every{suffix}'") == \
        [[sum(map(len, events.values())), len(late), len(alone)]]


def test_stream_joins_equal_a_computation_for_any_request_size_over_kills_and_when_built():
    for size, payments_wait in ((7, False), (90, True)):
        events = random_events(size)
        requests = [(stream, events[stream][i:i + size]) for i in range(0, 201, size) for stream in events]
        if payments_wait:
            requests.sort(key=lambda request: request[0])
        with Server() as server:
            for statement in STREAMS:
                server.sql(statement)
            create_joins(server)
            for i, request in enumerate(requests):
                send(server, *request)
                if i == 1:
                    server.stop()
                    server.start()
                if i in (3, 40):
                    server.kill()
                    server.start()
            check_joins(server.sql, events)
            create_joins(server, "_built")
            check_joins(server.sql, events, "_built")
            assert server.sql("SELECT _offset, * FROM every") == server.sql("SELECT _offset, * FROM every_built")
            server.stop()
            doctor = server.cli("doctor", "--data", server.data + "/d")
            assert doctor.returncode == 0 and b"not compared" not in doctor.stdout, doctor.stdout + doctor.stderr


def test_stream_joins_have_the_same_offsets_on_three_nodes_over_a_leader_change():
    events = random_events(3)
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        for statement in STREAMS:
            follower.sql(statement)
        create_joins(follower)
        for stream in events:
            send(leader, stream, events[stream][:100])
        leader.kill()
        cluster.start()
        for stream in events:
            send(follower, stream, events[stream][100:])
        check_joins(cluster.same_rows, events)
        assert cluster.same_rows("SELECT _offset, _append_time, * FROM every")


def test_stream_joins_with_a_quiet_stream_wait_for_flush_or_idle_after():
    with Server() as server:
        for statement in STREAMS:
            server.sql(statement)
        server.sql("CREATE STREAM unpaid AS SELECT o.id FROM orders o LEFT JOIN payments p "
                   "ON p.id = o.id AND p.ts >= o.ts AND p.ts < o.ts + INTERVAL '1 second' LATENESS 0")
        send(server, "orders", [{"id": 1, "ts": START}, {"id": 2, "ts": START + 5000}])
        send(server, "payments", [{"id": 3, "ts": START}])
        assert server.sql("SELECT id FROM unpaid") == []
        explained = str(server.sql("EXPLAIN VIEW unpaid"))
        assert "2 events wait" in explained and "FLUSH unpaid" in explained, explained
        server.sql("FLUSH unpaid")
        assert server.sql("SELECT id FROM unpaid") == [[1]]
        server.sql("ALTER STREAM payments SET DELAY 0")
        server.sql("ALTER STREAM payments SET IDLE AFTER 100ms")
        send(server, "payments", [{"id": 3, "ts": START + 5500}])
        wait_for(lambda: server.sql("SELECT id FROM unpaid") == [[1], [2]], "time goes on in the quiet stream")


def test_stream_joins_with_a_stream_that_never_had_an_event_go_on_by_idle_after() -> None:
    with Server() as server:
        server.sql(STREAMS[0])
        server.sql("CREATE STREAM payments (id INTEGER, ts TIMESTAMP, EVENT TIME ts IDLE AFTER 100ms) PARTITIONS 2")
        server.sql("CREATE STREAM unpaid AS SELECT o.id FROM orders o LEFT JOIN payments p "
                   "ON p.id = o.id AND p.ts BETWEEN o.ts AND o.ts + 200ms LATENESS 0")
        send(server, "orders", [{"id": 1, "ts": START}])
        wait_for(lambda: server.sql("SELECT id FROM unpaid") == [[1]], "time goes on without an event")
        server.stop()
        server.start()
        # Time continues from the first order's, so one that is a day later still waits.
        send(server, "orders", [{"id": 3, "ts": START + 500}, {"id": 2, "ts": START + 86_400_000}])
        wait_for(lambda: server.sql("SELECT id FROM unpaid") == [[1], [3]], "also after a restart")
        assert server.sql(f"SELECT stream, partition, watermark > {START}, epoch_ms(max_event_time) "
                          "FROM sys.watermarks WHERE view = 'unpaid' ORDER BY 1, 2") == \
            [["orders", 0, 1, START + 86_400_000], ["payments", 0, 1, None], ["payments", 1, 1, None]]
        assert [row[:2] for row in server.sql("SHOW WATERMARKS")] == \
            [["unpaid (orders)", 0], ["unpaid (payments)", 0], ["unpaid (payments)", 1]]
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0, doctor.stdout


def test_stream_joins_across_partitions_and_with_itself_equal_the_query():
    events = random_events(5)
    selects = [f"SELECT o.id AS a, p.id AS b FROM orders o LEFT JOIN {right} p ON {ON}"
               for right in ("payments", "orders")]
    with Server() as server:
        for statement, partitions in zip(STREAMS, ("3 BY id", "2 BY id")):
            server.sql(statement.replace("PARTITIONS 1", "PARTITIONS " + partitions))
        server.sql(f"CREATE STREAM j0 AS {selects[0]} LATENESS 1m")
        for stream in events:
            send(server, stream, events[stream])
        server.sql(f"CREATE STREAM j1 AS {selects[1]} LATENESS 1m")
        wait_for(lambda: server.sql("SELECT DISTINCT state FROM sys.views") == [["live"]], "the join is live")
        send(server, "orders", [{"id": 1000, "ts": START + 3_600_000}])
        for i, select in enumerate(selects):
            server.sql(f"FLUSH j{i}")
            assert server.sql(f"SELECT * FROM j{i} ORDER BY 1, 2") == \
                server.sql(f"{select} WHERE o.id < 1000 ORDER BY 1, 2")
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0 and b"not compared" not in doctor.stdout, doctor.stdout + doctor.stderr


def test_stream_joins_that_cannot_work_are_refused_with_the_reason():
    interval = "p.ts BETWEEN o.ts AND o.ts + 1h"
    start = "CREATE STREAM j AS SELECT o.id FROM orders o "
    join = f"JOIN payments p ON p.id = o.id AND {interval}"
    with Server() as server:
        for statement in STREAMS + ["CREATE STREAM timeless (id INTEGER)", f"{start}{join} LATENESS 1m",
                                    "CREATE STREAM copy AS SELECT * FROM j"]:
            server.sql(statement)
        other = start.replace(" j ", " k ")
        for statement, reason in [
                (other + join, "needs LATENESS"),
                (f"{other}JOIN payments p ON {interval} LATENESS 1m", "needs an equality"),
                (f"{other}JOIN payments p ON p.id = o.id AND p.ts > o.ts LATENESS 1m", "AND p.ts BETWEEN o.ts"),
                (f"{other}JOIN payments p ON p.id = o.id AND p.ts BETWEEN o.ts + 1h AND o.ts LATENESS 1m", "start"),
                (f"{other}JOIN timeless p ON p.id = o.id LATENESS 1m", "timeless has no EVENT TIME"),
                (f"{other}{join} JOIN payments q ON q.id = o.id LATENESS 1m", "joins nothing else"),
                (f"{start}{join} LATENESS 2m".replace("CREATE", "CREATE OR REPLACE"), "add REBUILD"),
                ("CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM TUMBLE(copy, 1h) GROUP BY window_start EMIT FINAL",
                 "out of order")]:
            answer = server.sql_answer(statement)
            assert 400 <= problem(answer)[0] < 500 and reason in str(answer), (statement, answer)
