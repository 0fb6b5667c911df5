"""RETAIN ... MIN: a stream gives up its oldest events before the disk is full."""
import concurrent.futures
import contextlib
import glob
import json
import os
import time

import pytest

from support.applying import applies
from support.archives import Vault
from support.disks import fill, free_mib, is_allocated, leave_free, small_disk, wait_until_full
from support.harness import Server, becomes_true, noise, wait_for
from support.kafka_port import KafkaServer, Wire
from support.statements import refusal
from support.targets import Folder, becomes, settings
from support.three_nodes import Cluster

MIB = 1 << 20
ONE_MIB = "\n".join(json.dumps({"a": noise(MIB // 8 - 10, seed)}) for seed in range(8))


def send(server, mib, stream="s"):
    for _ in range(mib):
        status, answer = server.post(stream, ONE_MIB)
        assert (status, answer.get("accepted")) == (200, 8), answer


def info(server, stream="s"):
    return json.loads(server.request("GET", f"/v1/streams/{stream}")[2])


def first_offset(server, stream="s"):
    return info(server, stream)["partitions"][0]["start_offset"]


def grow_until(server, condition, stream="plain"):
    """Returns the MiB that it took."""
    server.sql(f"CREATE STREAM IF NOT EXISTS {stream} (a TEXT) PARTITIONS 1")
    for sent in range(40):
        if becomes_true(condition, 0.3):
            return sent
        send(server, 1, stream)
    raise AssertionError("nothing was cut")


def warnings_of(server, query):
    return [one["code"] for one in json.loads(server.sql_answer(query)[2]).get("warning_codes", [])]


def test_disk_cuts_statements():
    with Server() as server:
        server.sql("CREATE STREAM s (a TEXT) RETAIN 30d MIN 3d MAX 1GB")
        server.sql("CREATE STREAM d AS SELECT a FROM s RETAIN 9d MIN 1d")
        server.sql("CREATE STREAM e AS SELECT a FROM s")
        assert [info(server, name)["settings"].get("retain_min") for name in "sde"] == ["3d", "1d", None]
        for statement, why in [("ALTER STREAM s SET RETAIN 3d MIN 3d", "shorter than RETAIN"),
                               ("CREATE STREAM n (a TEXT) MIN 3d WITH ('cleanup.policy' = 'compact')", "compacted"),
                               ("CREATE TABLE t (k TEXT PRIMARY KEY) RETAIN 9d MIN 1d", "a table"),
                               ("CREATE TABLE t AS SELECT a FROM s PRIMARY KEY (a) RETAIN 9d MIN 1d", "a table")]:
            assert why in refusal(server, statement, 400), statement
        assert "MIN would become 1d" in refusal(server, "CREATE OR REPLACE STREAM s (a TEXT) RETAIN 30d MIN 1d MAX 1GB")
        assert applies(server, "CREATE STREAM s (a TEXT) RETAIN 30d MIN NONE") == ["ALTER STREAM s SET MIN NONE"]
        for name, retain, said in (("e", "30d MIN 3d", "if the disk is nearly full, the oldest events of e are deleted "
                                    "early. Those of the last 3d are kept"), ("d", "2d MIN 1h", "RETAIN would become")):
            answer = json.loads(server.sql_answer(f"ALTER STREAM {name} SET RETAIN {retain}")[2])
            assert said in answer["notice"], answer
        server.sql("ALTER STREAM s SET RETAIN FOREVER MIN 2d")
        server.sql("ALTER STREAM s SET PROTECTED")
        assert "protected" in refusal(server, "ALTER STREAM s SET MIN 1d")
        server.sql("ALTER STREAM s SET MIN 5d")
        assert info(server)["settings"]["retain_min"] == "5d"


@pytest.mark.slow
def test_disk_cuts_let_a_sender_write_five_times_the_disk():
    with small_disk("400m") as point, Server(data=point, env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        server.sql("CREATE STREAM young (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1d")
        server.sql("CREATE STREAM plain (a TEXT) PARTITIONS 1")
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 2 RETAIN 30d MIN 200ms")
        send(server, 9, "young")
        send(server, 9, "plain")
        for _ in range(250):
            # On a busy machine, the sender could get more CPU time than the checkpoints.
            wait_for(lambda: free_mib(point) > 120, "free space")
            send(server, 8)
        assert first_offset(server, "young") == first_offset(server, "plain") == 0
        assert server.sql("SELECT stream, epoch_ms(last_cut_at) - epoch_ms(kept_since) >= 200, "
                          "kept_since <= (SELECT max(_append_time) FROM s) FROM sys.disk_cuts")[0][:2] == ["s", 1]
        assert "kept_since" in info(server) and server.metric("weir_disk_cut_events_total") > 12_000
        wait_for(lambda: server.sql("SELECT 1 FROM sys.conditions WHERE name = 'sys.disk_cuts'"), "the condition")


def test_disk_cuts_take_only_what_the_server_adds_and_hide_no_statement_from_undo():
    with small_disk("400m") as point, Vault() as vault, Server(data=point, env=vault.env) as server:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1d")
        send(server, 48)
        server.post("s", '{"a": "wrong"}')
        vault.wait_for(server)
        server.sql("DELETE FROM s WHERE a = 'wrong'")
        wait_for(lambda: not server.sql("SELECT 1 FROM sys.deletions WHERE NOT done"), "the deletion")
        # As a running backup does, this keeps the space of the files that are cut.
        copy = os.path.join(point, "d/shards/0.outgoing/backup")
        os.makedirs(copy)
        for path in glob.glob(point + "/d/shards/0/streams/*/p0/*.log"):
            os.link(path, os.path.join(copy, os.path.basename(path)))
        leave_free(point, 190)
        server.sql("ALTER STREAM s SET MIN 1ms")
        sent_mib = grow_until(server, lambda: first_offset(server) >= 8 * 6)
        vault.wait_for(server)
        assert "MIN of s" in json.dumps(vault.rows("disk"))
        assert vault.undo(server, "s", "--yes")[1]["s"][0] == 1
        assert first_offset(server) <= 8 * (sent_mib + 4)


def test_disk_cuts_take_only_the_dead_letters_that_are_older_than_min():
    def letters(stream):
        return server.sql(f"SELECT count(*) FROM {stream}_dead_letters", allow_stale=True)[0][0]
    with small_disk("400m") as point, Server(data=point) as server:
        for stream, least in ("young", "1d"), ("s", "1ms"):
            server.sql(f"CREATE STREAM {stream} (n INTEGER NOT NULL) PARTITIONS 1 RETAIN 30d MIN {least}")
            for _ in range(2):
                assert server.post(stream, ONE_MIB)[1]["rejected"] == 8
        becomes(lambda: letters("s"), 16, "the dead letters")
        leave_free(point, 190)
        grow_until(server, lambda: letters("s") == 0)
        assert letters("young") == 16


def test_disk_cuts_spare_what_a_lossless_sink_has_not_written():
    with small_disk("400m") as point, Folder() as lake, Server(data=point, env=settings(None, lake=lake.url)) as server:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        server.sql("CREATE SINK cold FROM s INTO lake('s') FORMAT RECORDS LOSSLESS EVERY 100ms")
        send(server, 1)
        becomes(lambda: server.sql("SELECT written, lag FROM sys.sinks"), [[8, 0]], "the first file")
        server.sql("PAUSE SINK cold")
        becomes(lambda: server.sql("SELECT state FROM sys.sinks"), [["paused"]], "the pause")
        send(server, 6)
        leave_free(point, 190)
        grow_until(server, lambda: server.sql("SELECT held_bytes > 0 FROM sys.sinks") == [[1]])
        assert first_offset(server) <= 8
        server.sql("RESUME SINK cold")
        grow_until(server, lambda: first_offset(server) == 8 * 7)
        becomes(lambda: server.sql("SELECT written FROM sys.sinks"), [[8 * 7]], "all events")


@pytest.mark.slow
def test_disk_cuts_follow_a_build_that_ends_on_a_full_disk():
    slow = "SELECT count(*) AS n, sum(length(regexp_replace(a, '[a-m]', 'xx', 'g'))) AS size FROM s"
    with small_disk("400m") as point, Server(data=point) as server, concurrent.futures.ThreadPoolExecutor() as pool:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1d")
        send(server, 12)
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[8 * 12]], "the segments")
        wait_for(lambda: is_allocated(point + "/d/weir.reserve"), "the reserve")  # later, it would add to the shortfall
        leave_free(point, 180)
        created = pool.submit(server.sql, f"CREATE MATERIALIZED VIEW v AS {slow}")
        wait_for(lambda: server.sql("SELECT 1 FROM sys.views"), "the view")
        leave_free(point, 90)
        server.sql("ALTER STREAM s SET MIN 1ms")
        wait_for(lambda: first_offset(server) == 8 * 12, "the cuts")
        created.result()
        becomes(lambda: server.sql("SELECT n FROM v"), [[8 * 12]], "all events")


@pytest.mark.costly
def test_disk_cuts_wait_for_a_majority_and_are_equal_on_all_nodes():
    with contextlib.ExitStack() as stack:
        points = [stack.enter_context(small_disk("400m")) for _ in range(3)]
        cluster = stack.enter_context(Cluster(disks=points))
        cluster.start()
        leader, follower, _ = cluster.roles()
        leader.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        leave_free(leader.data, 190)
        send(leader, 20)
        assert first_offset(leader) == 0
        leave_free(follower.data, 190)
        grow_until(leader, lambda: first_offset(leader) == 8 * 20)
        assert cluster.same_rows("SELECT stream, events FROM sys.disk_cuts") == [["s", 8 * 20]]


def test_disk_cuts_ignore_the_peak_of_another_program_and_tell_readers_of_a_cut():
    env = {"WEIR_ALERTS_EVERY": "100ms"}
    with small_disk("400m") as point, Server(data=point, env=env) as server:
        server.sql("CREATE STREAM s (a TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1 RETAIN 30d MIN 1ms")
        now_ms = int(time.time() * 1000) - 1000
        for _ in range(12):
            assert server.post("s", ONE_MIB.replace('{"a"', f'{{"ts": {now_ms}, "a"'))[1]["accepted"] == 8
        # Enough events for a scan that filters them itself.
        assert server.post("s", f'{{"ts": {now_ms}}}\n' * 3000)[1]["accepted"] == 3000
        # Segments that are written after the disk has filled would be the server's own growth.
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[8 * 12 + 3000]], "the segments")
        leave_free(point, 50)
        wait_until_full(server, "s")
        assert not becomes_true(lambda: first_offset(server) > 0, 2)
        os.unlink(os.path.join(point, "ballast"))
        wait_for(lambda: server.request("GET", "/readyz")[0] == 200, "room")
        leave_free(point, 190)
        sent_mib = grow_until(server, lambda: first_offset(server) > 0)
        assert min(first_offset(server), 8 * 12) <= 8 * sent_mib  # the events after those are tiny
        assert "must not grow" in next(line for line in open(server.log.name) if "disk_cut" in line)
        for query, is_warned in [("ts > now() - 7d", True), ("_append_time > now() - 7d", True), ("true", False),
                                 ("ts > now()", False), ("ts < now()", False),
                                 ("ts BETWEEN now() - 50d AND now() - 40d", False),
                                 ("ts BETWEEN now() - 9d AND now() - 6d", False),
                                 (f"ts > epoch_ms({now_ms})", False)]:
            for hint in "", "NOT INDEXED":
                warnings = warnings_of(server, f"SELECT count(*) FROM s {hint} WHERE {query}")
                assert ("cut_events" in warnings) == is_warned, (query, hint, warnings)
        condition = "SELECT * FROM sys.conditions WHERE name = 'sys.disk_cuts'"
        wait_for(lambda: "the server has" in str(server.sql(condition)), "the condition")
        server.sql("ALTER STREAM s SET MIN NONE")
        assert "cut_events" in warnings_of(server, "SELECT count(*) FROM s WHERE ts > now() - 7d")


@pytest.mark.hurried
def test_disk_cuts_count_only_growth_that_lasts_and_by_its_size_on_the_disk():
    with small_disk("400m") as point, Server(data=point) as server:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        for name in "imported", "dropped":
            server.sql(f"CREATE STREAM {name} (a TEXT) PARTITIONS 1")
        send(server, 16)
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[8 * 16]], "the segments")
        wait_for(lambda: is_allocated(point + "/d/weir.reserve"), "the reserve")
        leave_free(point, 194)
        for _ in range(60):
            assert server.post("imported", (json.dumps({"a": "x" * 1000}) + "\n") * 1000)[0] == 200
        assert not becomes_true(lambda: first_offset(server) > 0, 0.5)
        send(server, 7, "imported")
        wait_for(lambda: first_offset(server) > 0, "the cut for the last 7 MiB")
        assert not becomes_true(lambda: first_offset(server) > 8 * 7, 1)
        send(server, 6, "dropped")
        becomes(lambda: server.sql("SELECT count(*) FROM dropped"), [[8 * 6]], "its segments")
        # This comes last, because it also frees a file of the WAL, which can end the shortage.
        server.sql("DROP STREAM dropped")
        assert not becomes_true(lambda: first_offset(server) > 8 * 7, 1)


@pytest.mark.hurried
def test_disk_cuts_warn_the_readers_of_a_refreshed_view():
    with small_disk("400m") as point, Server(data=point) as server:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        send(server, 12)
        for name, query in [("week", "count(*) AS n FROM s WHERE _append_time > now() - 7d"),
                            ("whole", "count(*) AS n FROM s"), ("second", "n FROM week")]:
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT {query} REFRESH EVERY 1h")
        leave_free(point, 190)
        grow_until(server, lambda: first_offset(server) > 0)
        assert warnings_of(server, "SELECT * FROM week") == []  # its rows are from before the cut
        for name, codes in ("week", ["cut_events"]), ("whole", []), ("second", ["cut_events"]):
            server.sql(f"REFRESH MATERIALIZED VIEW {name}")
            for query in f"SELECT * FROM {name}", f"SELECT sum(n) FROM {name}":
                assert warnings_of(server, query) == codes, query
        assert server.sql("SELECT DISTINCT health FROM sys.health") == [["current"]]
        os.unlink(os.path.join(point, "ballast"))
        server.sql("ALTER STREAM s SET RETAIN 10ms")  # now RETAIN would have removed them as well
        server.sql("REFRESH MATERIALIZED VIEW week")
        assert warnings_of(server, "SELECT * FROM week") == []


@pytest.mark.slow
def test_disk_cuts_go_on_when_a_second_disk_fills_beside_a_stuck_one():
    with contextlib.ExitStack() as stack:
        points = [stack.enter_context(small_disk(size)) for size in ("1200m", "500m", "400m")]
        cluster = stack.enter_context(Cluster(disks=points))
        cluster.start()
        leader, second, stuck = cluster.nodes
        cluster.make_leader(leader)
        leader.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        fill(stuck.data)
        for _ in range(60):
            wait_for(lambda: free_mib(second.data) > 120, "free space", 30)
            send(leader, 8)
        assert 0 < first_offset(leader) < 8 * 450


def test_disk_cuts_warn_a_group_by_the_time_that_the_disk_can_hold():
    with small_disk("400m") as point, KafkaServer(data=point, env={"WEIR_ALERTS_EVERY": "100ms"}) as server, \
            contextlib.closing(Wire(server.kafka)) as wire:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        assert wire.commit("g", "s", 0) == 0
        send(server, 12)
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[8 * 12]], "the segments")
        wait_for(lambda: is_allocated(point + "/d/weir.reserve"), "the reserve")  # later, it would add to the shortfall
        condition = "SELECT object FROM sys.conditions WHERE name = 'sys.group_retention'"
        assert not becomes_true(lambda: server.sql(condition), 1)
        leave_free(point, 202)
        becomes(lambda: server.sql(condition), [["g/s"]], "the condition")
        assert first_offset(server) == 0


@pytest.mark.slow
def test_disk_cuts_make_room_for_a_large_request_that_is_refused():
    with small_disk("900m") as point, Server(data=point) as server:
        server.sql("CREATE STREAM s (a TEXT) PARTITIONS 1 RETAIN 30d MIN 1ms")
        server.sql("CREATE STREAM b (a TEXT) PARTITIONS 1")
        for name in "vw":
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT a, count(*) AS n FROM b GROUP BY a")
        send(server, 100)
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[800]], "the segments")
        leave_free(point, 205)
        large = "\n".join([ONE_MIB] * 8)
        assert server.post("b", large)[0] == 503
        # The cut waits for a minute, because another program has taken the space.
        wait_for(lambda: becomes_true(lambda: first_offset(server) > 0, 20) and server.post("b", large)[0] == 200,
                 "room for the request")
