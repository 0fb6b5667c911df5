"""What fills a disk is named, and its space comes back when it is removed."""
import json
import os
import shutil
import subprocess

import pytest

from support.deletions import check_doctor
from support.disks import small_disk
from support.harness import Server, noise, wait_for, wait_live

MIB = 1 << 20
QUICK = {"WEIR_ALERTS_EVERY": "100ms"}
STREAM = "CREATE STREAM s (k INTEGER, a TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
TABLE = "CREATE TABLE t (k INTEGER PRIMARY KEY, a TEXT, b TEXT)"
DISTINCT = "CREATE MATERIALIZED VIEW {} AS SELECT count(DISTINCT a) AS n FROM s"
# Each event goes into 20 windows.
HOPS = "CREATE MATERIALIZED VIEW {} AS SELECT window_start, count(DISTINCT a) AS n FROM HOP(s, 20d, 1d) GROUP BY 1"


def send(server, relation, count, width, **more):
    for first in range(0, count, 250):
        events = ({"k": k, "a": noise(width, k), "ts": "2026-01-01"} | more for k in range(first, first + 250))
        status, answer = server.post(relation, "\n".join(map(json.dumps, events)))
        assert status == 200, answer
        server.sql("SELECT 1", min_index=answer["applied_index"])


def sizes(server):
    return dict(server.sql("SELECT name, bytes FROM sys.storage"))


def condition(server, name):
    return " ".join(row[0] for row in server.sql(f"SELECT message FROM sys.conditions WHERE name = '{name}'"))


def is_ready(server):
    return server.request("GET", "/readyz")[0] == 200


def leave_free(point, free_mib):
    with open(point + "/ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(point).free - free_mib * MIB)


def settle(server):
    """A restart leaves nothing in memory, or in SQLite's log."""
    assert server.stop() == 0
    server.start()
    wait_for(lambda: sizes(server)["reserve for a full disk"] > 0, "the reserve")


def fill_with(server, point, name, free_mib=88):
    settle(server)
    leave_free(point, free_mib)
    wait_for(lambda: not is_ready(server), "a full disk")
    wait_for(lambda: f"Largest: {name} (" in condition(server, "sys.disk_space"), "the alert names " + name)


def test_room_sizes_add_up_and_include_the_state_of_flows():
    with Server() as server:
        for statement in STREAM, TABLE, DISTINCT.format("v"):
            server.sql(statement)
        wait_live(server, "v")
        send(server, "s", 10_000, 400)
        send(server, "t", 5000, 400)
        settle(server)
        wait_for(lambda: sizes(server)["v"] > 4 * MIB and sizes(server)["t"] > 2 * MIB, "the sizes")
        shown = sizes(server)
        used = int(subprocess.check_output(["du", "-sB1", server.data + "/d"]).split()[0])
        assert abs(sum(shown.values()) - used) < used / 10 and shown["other files"] < MIB, (shown, used)
        # A start measures the view again, so its size can change between two reads.
        wait_for(lambda: server.sql("SELECT bytes FROM sys.views WHERE name = 'v'")[0][0] == sizes(server)["v"]
                 == server.metric('weir_object_bytes{kind="view",object="v"}'), "one size everywhere")


@pytest.mark.costly
def test_room_of_a_view_comes_back_although_no_copy_of_the_others_fits():
    with small_disk("700m") as point, Server(data=point, env=QUICK) as server:
        for statement in STREAM, HOPS.format("dropped"), HOPS.format("stays").replace("20d", "18d"):
            server.sql(statement)
        wait_live(server, "stays")
        send(server, "s", 1000, 1500)
        fill_with(server, point, "view dropped", 50)
        server.sql("DROP VIEW dropped")
        wait_for(lambda: is_ready(server), "a ready node")
        wait_for(lambda: "of free disk space to rewrite the state" in condition(server, "sys.cleanup_waits"), "a wait")
        os.remove(point + "/ballast")
        send(server, "s", 250, 1500)  # the same values again, which it finds in its state
        assert server.sql("SELECT DISTINCT n FROM stays") == [[1000]]
        wait_for(lambda: not condition(server, "sys.cleanup_waits"), "its end")
        assert os.path.getsize(point + "/d/shards/0/state/data.mdb") < 1.1 * sizes(server)["stays"]
        check_doctor(server)


@pytest.mark.slow
def test_room_of_late_rows_comes_back():
    with small_disk("500m") as point, Server(data=point, env=QUICK) as server:
        server.sql(STREAM)
        server.sql(HOPS.format("v") + " LATENESS 1m")
        wait_live(server, "v")
        server.post("s", '{"ts": "2026-06-01"}')
        send(server, "s", 3000, 600)
        fill_with(server, point, "view v")
        server.sql("DROP VIEW v")
        wait_for(lambda: is_ready(server), "a ready node")


@pytest.mark.slow
def test_room_of_a_table_comes_back_after_a_delete_and_a_dropped_column():
    with small_disk("500m") as point, Server(data=point, env=QUICK) as server:
        server.sql(TABLE)
        send(server, "t", 20_000, 3000, b="stays")
        fill_with(server, point, "table t")
        server.sql("DELETE FROM t WHERE k % 2 = 0")
        wait_for(lambda: is_ready(server), "a ready node after the DELETE")
        os.remove(point + "/ballast")
        fill_with(server, point, "table t")
        server.sql("ALTER TABLE t DROP COLUMN a")
        wait_for(lambda: is_ready(server), "a ready node after DROP COLUMN")
        wait_for(lambda: os.path.getsize(point + "/d/shards/0/view.db") < 3 * MIB, "a small view.db")
        assert server.sql("SELECT count(*), min(b), max(b) FROM t") == [[10_000, "stays", "stays"]]
        assert server.sql("SELECT rows FROM sys.views") == [[10_000]]
        check_doctor(server)
