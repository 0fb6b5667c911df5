"""RETAIN waits for every sink, and a webhook says where it begins."""
import itertools
import json

import pytest

from support.applying import refuses
from support.connectors import state_of, stops
from support.disks import free_mib, leave_free, small_disk
from support.harness import Server, becomes_true, noise
from support.statements import refusal
from support.targets import Folder, Receiver, becomes, settings

SINK = "CREATE SINK k FROM s INTO out('events') FORMAT NDJSON EVERY 10ms"
COUNT = "SELECT count(*) FROM s"
QUICK = {"WEIR_ALERTS_EVERY": "100ms"}


def send(server, numbers, size=0):
    for n in numbers:
        assert server.post("s", json.dumps({"n": n, "text": noise(size, n)}))[0] == 200


def expires_until(server, query, rows):
    """Each ALTER makes the leader look for expired events at once. Those of `s` expire before those of `unheld`."""
    extras = itertools.cycle([0, 1])

    def look():
        extra = next(extras)
        for name, span in ("s", 1000), ("unheld", 1100):
            server.sql(f"ALTER STREAM {name} SET RETAIN {span + extra}ms")
        return server.sql(query)
    becomes(look, rows, query)


def hold_backlog(server, count, size=0, clauses=""):
    """Leaves a paused sink whose events are past RETAIN."""
    server.sql("CREATE STREAM s (n INTEGER)" + clauses)
    server.sql("CREATE STREAM unheld (n INTEGER)")
    server.sql(SINK)
    server.sql("PAUSE SINK k")
    send(server, range(count), size)
    assert server.post("unheld", "{}")[0] == 200
    expires_until(server, "SELECT count(*) FROM unheld", [[0]])


def condition(server, name):
    return server.sql(f"SELECT object FROM sys.conditions WHERE name = '{name}'")


def test_backlog_stays_until_the_sink_has_written_it():
    """rule: RETAIN waits for every sink: also while it is paused, and through a restart"""
    with Folder() as files, Server(env=settings(None, out=files.url) | QUICK) as server:
        hold_backlog(server, 5)
        server.kill()
        server.start()
        assert server.post("unheld", "{}")[0] == 200
        expires_until(server, "SELECT count(*) FROM unheld", [[0]])
        assert server.sql(COUNT) == [[5]] and state_of(server, "k", "held_ms > 0, retain_used, missed") == [1, 0, 0]
        becomes(lambda: condition(server, "sys.sink_holds_events"), [["k"]], "the alert")
        server.sql("RESUME SINK k")
        becomes(files.numbers, list(range(5)), "the backlog")
        expires_until(server, COUNT, [[0]])
        becomes(lambda: condition(server, "sys.sink_holds_events"), [], "the alert's end")
        server.sql("DROP SINK k")


def test_backlog_goes_with_its_sink_only_by_accept_loss():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        hold_backlog(server, 5)
        why = refusal(server, "DROP SINK k")
        assert "holds 5 expired events of s" in why and server.sql(COUNT) == [[5]]
        server.sql(why.split("or run ")[1])
        expires_until(server, COUNT, [[0]])


def test_backlog_is_cut_by_max_and_stops_no_sender():
    with Folder() as files, Server(env=settings(None, out=files.url) | QUICK) as server:
        hold_backlog(server, 20, 100_000, " MAX 1MB")
        expires_until(server, "SELECT count(*) BETWEEN 1 AND 12, max(n) FROM s", [[1, 19]])
        becomes(lambda: condition(server, "sys.sink_missed"), [["k"]], "the alert")
        send(server, [20])
        server.sql("RESUME SINK k")
        assert "expired before the sink could write them" in stops(server, "k")


@pytest.mark.costly
def test_backlog_is_cut_when_the_disk_is_about_to_fill():
    with small_disk("400m") as point, Folder() as files, \
            Server(data=point, env=settings(None, out=files.url) | QUICK) as server:
        hold_backlog(server, 16, 250_000)
        leave_free(point, 190)
        assert server.sql(COUNT) == [[16]]
        server.sql("CREATE STREAM other (n INTEGER)")
        mib = "\n".join(json.dumps({"text": noise(125_000, seed)}) for seed in range(8))
        for _ in range(60):
            if becomes_true(lambda: server.sql(COUNT) == [[0]], 0.3):
                break
            assert server.post("other", mib)[0] == 200
        assert server.sql(COUNT) == [[0]] and free_mib(point) > 100
        becomes(lambda: condition(server, "sys.sink_missed"), [["k"]], "the alert")


def test_backlog_of_a_new_webhook_needs_from():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SINK early FROM s INTO hook")
        send(server, [1])
        becomes(hook.numbers, [1], "the first event")
        server.sql("DROP SINK early")
        for rest in "", " RETURNING INTO answers":
            assert "FROM NOW" in refusal(server, "CREATE SINK k FROM s INTO hook" + rest, 400)
        refuses(server, "CREATE STREAM s (n INTEGER); CREATE SINK k FROM s INTO hook", "k", "FROM NOW")
        server.sql("CREATE SINK k FROM s INTO hook FROM NOW")
        send(server, [2])
        becomes(hook.numbers, [1, 2], "only the new event")
