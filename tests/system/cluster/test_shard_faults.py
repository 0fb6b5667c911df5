"""One shard has a wrong clock, is down, or goes back to a backup."""
import json
import os
import time

from support.harness import wait_for
from support.kafka import offset_of, retried
from support.kafka_port import Wire, kafka_address
from support.sharded import Sharded


def test_shard_faults_a_missing_shard_is_named_and_a_wrong_clock_expires_nothing() -> None:
    with Sharded(with_faults=True) as cluster:
        cluster.start()
        home, other = cluster.nodes
        home.sql("CREATE STREAM here (n INTEGER) SHARD 0")
        other.sql("CREATE STREAM there (n INTEGER) RETAIN 7d SHARD 1")
        assert other.post("there", '{"n":1}')[0] == 200
        other.stop()

        said = home.cli("status").stdout.decode()
        assert "1 or more streams" in said and "shard 1 does not answer" in said and "\nhere " in said, said
        alerts = json.loads(home.sql_answer("SELECT name FROM sys.alerts")[2])
        assert alerts["rows"] and "shard 1" in alerts["warnings"][0], alerts
        assert home.get("/v1/streams?partial=true")["missing_shards"] == [1]
        assert home.request("GET", "/v1/streams")[0] == home.sql_answer("SELECT count(*) FROM sys.streams")[0] == 503

        # It begins alone, so nobody can correct its clock at first.
        other.env["WEIR_TEST_SECONDS_AHEAD"] = str(8 * 86_400)
        with home.suspended():
            other.start()
            wait_for(other.is_ready, "its start")
        wait_for(lambda: "the clock of n2 is 8 days ahead" in str(home.state()), "a warning")
        assert other.post("there", '{"n":2}')[0] == 200
        [[count, seconds]] = other.sql("SELECT count(*), max(unixepoch(_append_time)) FROM there")
        assert count == 2 and abs(seconds - time.time()) < 3600, (count, seconds)

        other.stop()
        for name in "weir.identity", "wal/identity":
            with open(os.path.join(other.dir, name), "a") as identity:
                identity.write("x")
        other.start()
        other.wait_for_refusal("weir node replace n2")


def test_shard_faults_a_group_skips_nothing_after_a_restore() -> None:
    with Sharded(extra=["--kafka", "127.0.0.1:0"]) as cluster:
        cluster.start()
        home, other = cluster.nodes
        backup = os.path.join(cluster.folder, "backup")
        other.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1 SHARD 1")

        def send(count: int) -> None:
            assert other.post("s", '{"n":1}\n' * count)[1]["accepted"] == count

        def commit(group: str, offset: int) -> None:
            assert retried(lambda: (wire.commit(group, "s", offset),)) == (0,)

        def offsets_are(wanted: dict[str, int]) -> None:
            for group, offset in wanted.items():
                wait_for(lambda: offset_of(wire, group, "s") == (0, offset, 0), f"{group} at {offset}")
            assert dict(home.sql("SELECT group_name, committed FROM sys.group_offsets")) == wanted

        wire = Wire(kafka_address(home.output()))
        send(100)
        home.command("backup", "create", backup)
        send(100)
        commit("slow", 60)
        commit("fast", 200)
        other.wipe()
        other.command("backup", "restore", "--resume", backup + "/shard-1", "--data", other.dir)
        other.start()
        other.wait_for_output("holds a restored shard 1")
        cluster.form([other])
        cluster.wait_until_whole()
        offsets_are({"slow": 60, "fast": 100})
        send(150)
        offsets_are({"slow": 60, "fast": 100})
        # Each shard has its own append clock, and a commit counts as new once it is younger than the new events.
        wait_for(lambda: commit("fast", 200) or offset_of(wire, "fast", "s") == (0, 200, 0), "the new commit")
        offsets_are({"slow": 60, "fast": 200})
