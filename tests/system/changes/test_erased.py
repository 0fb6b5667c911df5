"""Erased means erased: DELETE beside damage, a tight disk and sinks, its notes, and what DROP and RETAIN leave."""
import glob
import os
import re
import shutil
import threading
from typing import Any

import pytest

from support.deletions import (ANN, ERASE, ORDERS, TOTALS, delete, files_with, log_of, order, send, wait_slowly,
                               wait_until_done)
from support.disks import flip, flip_text, small_disk
from support.harness import Server, noise, wait_for, wait_live
from support.targets import Folder, settings, workers_of
from support.three_nodes import Cluster

MIB = 1 << 20


def notes(server: Any, statement: str) -> dict[str, str]:
    return {name: note or "" for name, _, _, note in server.sql(statement)}


def test_erased_with_damage_on_each_of_three_nodes() -> None:
    with Cluster() as cluster:
        cluster.start()
        first = cluster.nodes[0]
        first.sql(ORDERS.replace("PARTITIONS 1", "PARTITIONS 3 BY id"))
        for start in range(0, 300, 100):
            send(first, "orders", map(order, range(start, start + 100)))
        cluster.same_rows("SELECT count(*) FROM orders")
        for node in cluster.nodes:
            node.stop()
        cluster.start()
        # The search meets the leader's damage, and only the rewrite that of the others.
        leader, *followers = cluster.roles()
        for partition, node in enumerate(followers):
            flip(*glob.glob(f"{node.dir}/shards/0/streams/*/p{partition}/*.log"))
        flip_text(*glob.glob(f"{leader.dir}/shards/0/streams/*/p2/*.log"), b'"customer"')
        wait_for(lambda: leader.sql_answer(ERASE)[0] == 200, "the DELETE")
        wait_until_done(leader)
        cluster.wait_until_whole()
        assert send(leader, "orders", [order(301)])["accepted"] == 1
        assert cluster.same_rows("SELECT id FROM orders ORDER BY 1") == [[n] for n in range(302) if n % 5]
        for node in cluster.nodes:
            assert "file_healed" in node.output() and "needs_copy" not in node.output()
            assert files_with(node) == []


def test_erased_ids_survive_damage_in_other_pages_of_their_file() -> None:
    with Server() as server:
        server.sql(ORDERS)
        send(server, "orders", map(order, range(1000)))
        assert delete(server)["orders"] == 200
        assert server.stop() == 0
        flip(*glob.glob(server.data + "/d/shards/0/streams/*/dedup/*.dd"), 100)
        server.start()
        # Nothing but the backup meets the damage.
        wait_slowly(lambda: server.cli("backup", "create", server.data + "/b").returncode == 0
                    or shutil.rmtree(server.data + "/b", ignore_errors=True), "a backup")
        assert "dedup_ids_lost" in log_of(server)
        assert send(server, "orders", (order(n) for n in range(1000) if n % 5))["duplicates"] == 800
        assert send(server, "orders", map(order, range(0, 1000, 5)))["duplicates"] > 100  # one page of six is lost


def test_erased_rewrite_waits_for_room_and_says_how_much() -> None:
    with small_disk("400m") as point, Server(data=point) as server:
        server.sql(ORDERS)
        server.sql("CREATE STREAM other (n INTEGER)")
        send(server, "orders", (order(n, text=noise(500_000, n)) for n in range(24)))
        assert server.stop() == 0
        server.start()
        ballast = point + "/ballast"
        with open(ballast, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(point).free - 106 * MIB)
        deleting = threading.Thread(target=lambda: server.sql(ERASE))
        deleting.start()
        to_do = "SELECT to_do FROM sys.deletions WHERE to_do LIKE '%disk space%'"
        wait_for(lambda: server.sql(to_do), "it waits")
        needed = int(re.findall(r"needs (\d+) MiB free", server.sql(to_do)[0][0])[0])
        assert 106 < needed < 112 and send(server, "other", [{"n": 1}])["accepted"] == 1
        os.truncate(ballast, os.path.getsize(ballast) - (needed * MIB - shutil.disk_usage(point).free))
        wait_until_done(server)
        deleting.join()
        assert log_of(server).count("rewrite_failed") == 1 and "disk_full" not in log_of(server)
        assert server.sql("SELECT count(*) FROM orders") == [[19]]


@pytest.mark.hurried
def test_erased_events_leave_the_open_file_of_a_sink() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(ORDERS)
        server.sql("CREATE SINK k FROM orders INTO out('events') FORMAT NDJSON EVERY 20s")
        wait_for(lambda: workers_of(server.pid()), "the sink runs")
        send(server, "orders", map(order, range(10)))
        assert delete(server)["orders"] == 2
        is_written = bool(files.events())  # on a machine so slow that the DELETE came too late
        wait_slowly(files.events, "the file")
        assert is_written or sorted(event["id"] for event in files.events()) == [n for n in range(10) if n % 5]


def test_erased_or_a_note_says_what_is_left() -> None:
    with Server() as server:
        server.sql(ORDERS)
        server.sql("CREATE MATERIALIZED VIEW people AS SELECT n, count(DISTINCT customer) AS c FROM orders GROUP BY n")
        wait_live(server, "people")
        server.post("orders", f"id,customer,n,ts\n1,c1,1,1700000000000\n2,{ANN},2,1700000000000,more\n",
                    headers={"Content-Type": "text/csv"})
        send(server, "orders", [order(5), order(6, n="x", friend=ANN)])
        answer = notes(server, ERASE)
        assert "1 that are not JSON objects, and 1 with a text of the condition" in answer["orders_dead_letters"]
        assert "count(DISTINCT ...) remembers" in answer["people"] and answer["orders"] == "", answer

        server.sql("CREATE STREAM signups (email TEXT)")
        send(server, "signups", [{"email": ANN}])
        server.sql("ALTER STREAM signups SET MASK ('$.email' AS HASH)")
        send(server, "signups", [{"email": ANN}])
        explain = "EXPLAIN DELETE FROM signups WHERE email IN ({})"
        clear, hashed = f"'{ANN}'", f"mask_hash('{ANN}')"
        assert "not reached: events in which email is stored as" in notes(server, explain.format(clear))["signups"]
        assert "not reached: events that were stored without" in notes(server, explain.format(hashed))["signups"]
        assert server.sql(explain.format(f"{clear}, {hashed}"))[0][2:] == [2, None]
        server.sql("ALTER STREAM signups DROP MASK '$.email'")
        assert "not reached: events that an earlier MASK" in notes(server, explain.format(clear))["signups"]


def test_erased_nothing_is_rewritten_if_nothing_matches() -> None:
    with Server() as server:
        server.sql(ORDERS)
        server.sql(TOTALS.format("totals"))
        wait_live(server, "totals")
        send(server, "orders", map(order, range(20)))

        def files() -> tuple[list[str], int]:
            state = os.stat(server.data + "/d/shards/0/state/data.mdb")
            return sorted(glob.glob(server.data + "/d/wal/*.wal")), state.st_ino
        before = files()
        assert delete(server, ERASE.replace(ANN, "nobody"))["orders"] == 0
        assert server.sql("SELECT done FROM sys.deletions") == [[True]] and files() == before
        # What a DROP has left waits for it, also after a restart.
        server.sql("DROP STREAM orders CASCADE")
        server.sql(ORDERS)
        assert server.stop() == 0
        server.start()
        assert delete(server)["orders"] == 0 and files_with(server) == []


@pytest.mark.hurried
def test_erased_by_drop_and_retain_on_a_quiet_server() -> None:
    with Server() as dropping, Server() as expiring:
        dropping.sql(ORDERS)
        dropping.sql(TOTALS.format("totals"))
        wait_live(dropping, "totals")
        send(dropping, "orders", map(order, range(20)))
        assert dropping.stop() == 0
        dropping.start()
        assert {"data.mdb", "view.db"} <= set(map(os.path.basename, files_with(dropping)))
        dropping.sql("DROP STREAM orders CASCADE")

        expiring.sql("CREATE STREAM orders (customer TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1 RETAIN 5s")
        expiring.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1m) "
                     "GROUP BY window_start LATENESS 1m")
        wait_live(expiring, "v")
        send(expiring, "orders", [order(1001)])
        send(expiring, "orders", [order(0)])  # late, so view.db has its bytes
        assert expiring.sql("SELECT count(*) FROM v_late") == [[1]]
        for server in dropping, expiring:
            wait_slowly(lambda one=server: not files_with(one), "the bytes are gone")
        assert expiring.sql("SELECT sum(n) FROM v") == [[1]]


@pytest.mark.costly
def test_erased_by_drop_keeps_the_log_that_an_absent_node_needs() -> None:
    with Cluster() as cluster:
        cluster.start()
        leader, _, away = cluster.roles()
        leader.sql(ORDERS)
        leader.sql(TOTALS.format("totals"))
        wait_live(leader, "totals")
        away.stop()
        send(leader, "orders", map(order, range(20)))
        leader.sql("DROP STREAM orders CASCADE")
        wait_slowly(lambda: all(name.endswith(".wal") for name in files_with(leader)), "only the log has the bytes")
        assert files_with(leader) != []
        cluster.start()
        for node in cluster.nodes:
            wait_slowly(lambda one=node: not files_with(one), "the bytes are gone")
        assert "copy_installed" not in away.output().rpartition("stopped")[2]
