"""What a stream gets for the clauses that its statement omits, when it is new and when it is stored."""
import json
import re

import pytest

from support.applying import applies, apply, definitions, matches_its_definitions
from support.commands import append, following
from support.evolving import doctor
from support.harness import Server, noise, preloaded
from support.hooks import KEYS, OPS, otlp_logs, public_key
from support.kafka_port import KafkaServer, Wire
from support.released import CLOCK_SOURCE, LAST_RELEASE, unpack
from support.sharded import Sharded
from support.statements import refusal
from support.targets import becomes

DAY = 86_400_000
WEEK = 7 * DAY
TIMED = "CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts)"
ADD_KEY = "/v1/keys/site?role=public&streams=s&origins=*"


class AdminsServer(Server):
    def request(self, method, path, body=None, headers=None, **more):
        return super().request(method, path, body, OPS | (headers or {}), **more)


def retentions(server):
    return {name: rest for name, *rest in server.sql("SELECT stream, retain_ms, max_bytes, min_ms FROM sys.retention")}


def stored(server):
    return {name: json.loads(server.request("GET", "/v1/streams/" + name)[2])["settings"]["statement"]
            for name in retentions(server)}


def create_one_of_each(server, folder):
    server.sql("CREATE STREAM declared (id TEXT, ts TIMESTAMP, EVENT TIME ts)")
    server.sql("CREATE TABLE prices (id TEXT PRIMARY KEY)")
    assert server.post("undeclared", "{}")[0] == 200
    assert server.request("POST", "/v1/logs", otlp_logs({}), {"Content-Type": "application/json"})[0] == 200
    assert Wire(server.kafka).create("topic") == 0
    append(f"{folder}/log", b'{"n":1}\n')
    with following(f"http://127.0.0.1:{server.port}", str(folder), f"{folder}/log"):
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[1]], "the followed line")


def test_defaults_keep_a_new_stream_forever_in_one_partition(tmp_path):
    with KafkaServer() as server:
        create_one_of_each(server, tmp_path)
        forever, week, while_there_is_space = [None] * 3, [WEEK, None, None], [None, None, WEEK]
        assert retentions(server) == {"declared": forever, "undeclared": forever, "prices": week, "topic": week,
                                      "otel_logs": while_there_is_space, "s": while_there_is_space}
        assert server.sql("SELECT DISTINCT partitions FROM sys.streams") == [[1]]
        assert all("CLOCKS UNTRUSTED" in text for name, text in stored(server).items() if name != "prices")
        before = stored(server)
        server.kill()
        server.start()
        assert stored(server) == before
        # The MIN that the server has added is in nobody's way, and flows do not fill the disk in its stream's place.
        server.sql("CREATE STREAM copy AS SELECT key FROM s")
        server.sql("CREATE TABLE latest AS SELECT key FROM s PRIMARY KEY (key)")
        server.sql("CREATE STREAM whole AS SELECT key FROM s RETAIN FOREVER")
        server.sql("ALTER STREAM otel_logs SET RETAIN 3d")
        assert [retentions(server)[name] for name in ("copy", "latest", "whole", "otel_logs")] == \
            [while_there_is_space, week, forever, [3 * DAY, None, None]]
        matches_its_definitions(server)


def test_defaults_follow_the_setting(tmp_path):
    with KafkaServer(env={"WEIR_STREAMS_RETAIN": "2d"}) as server:
        create_one_of_each(server, tmp_path)
        found = retentions(server)
        assert found.pop("prices") == [WEEK, None, None]
        assert list(found.values()) == [[2 * DAY, None, None]] * 5
        assert "shorter than RETAIN 2d" in refusal(server, "CREATE STREAM other (a TEXT) MIN 3d", 400)


def test_defaults_an_omitted_clause_keeps_the_stored_value():
    with Server() as server:
        server.sql(TIMED + " CLOCKS TRUSTED PARTITIONS 3 RETAIN 30d MAX 1GB MIN 3d")
        before, script = stored(server), definitions(server)
        server.sql(TIMED.replace("CREATE", "CREATE OR REPLACE"))
        assert applies(server, TIMED) == [] and stored(server) == before
        assert "it keeps MAX 1GB" in str(apply(server, TIMED + " RETAIN 30d")[2])
        longer = TIMED.replace("CREATE", "CREATE OR REPLACE").replace("ts)", "ts, DEDUP KEY (id) WITHIN 1d)")
        assert "DEDUP KEY" in refusal(server, longer)
        assert applies(server, TIMED + " MAX NONE MIN NONE") == ["ALTER STREAM s SET MAX NONE, SET MIN NONE"]
        server.sql("DROP STREAM s")
        assert applies(server, script) == ["create s"] and stored(server) == before


@pytest.mark.costly
def test_defaults_a_file_of_the_last_release_changes_nothing(tmp_path):
    age = unpack(LAST_RELEASE, "clean", f"{tmp_path}/d")
    clock = {"LD_PRELOAD": preloaded(str(tmp_path), CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
    with Server(data=str(tmp_path), env=clock) as server:
        before = stored(server)
        printed = definitions(server).replace(" CLOCKS TRUSTED", "")  # as that version printed it
        written = re.sub(r" PARTITIONS 4(?! BY)| RETAIN 7d", "", printed)  # without its defaults
        assert all(default in printed for default in (" PARTITIONS 4 RETAIN", " RETAIN 7d", "EVENT TIME"))
        for script in printed, written:
            code, changes, steps = apply(server, script)
            assert (code, changes) == (0, []) and len(steps) >= len(before), changes
        plain = [text for text in written.split(";\n") if re.search(r"^CREATE STREAM \w+ \(", text, re.M)
                 and "SELECT" not in text]
        assert len(plain) > 3
        for text in plain:
            server.sql(text.replace("CREATE", "CREATE OR REPLACE", 1))
        assert stored(server) == before


def test_defaults_a_public_key_needs_a_limit_on_its_streams():
    with AdminsServer(env=KEYS) as server:
        server.sql("CREATE STREAM s (a TEXT)")
        status, _, body = server.request("POST", ADD_KEY, None, OPS)
        assert status == 409
        server.sql(re.search(r"Run (ALTER .*?),", json.loads(body)["detail"])[1])
        public_key(server, streams="s,later,undeclared")
        server.sql("CREATE STREAM other (a TEXT)")
        for statement in ("ALTER STREAM s SET MAX NONE", "ALTER STREAM s SET ('retention.bytes' = '-1')",
                          "CREATE OR REPLACE STREAM s (a TEXT) MAX NONE", "CREATE STREAM later (a TEXT)",
                          "ALTER STREAM other RENAME TO later", "ALTER STREAM other SWAP WITH s"):
            assert "public key site" in refusal(server, statement), statement
        server.sql("ALTER STREAM s SET RETAIN 90d, SET MAX NONE")
        server.sql("CREATE STREAM later (a TEXT) MIN 7d")
        assert server.post("undeclared", "{}")[0] == 200
        assert retentions(server)["undeclared"] == [None, None, WEEK]


def test_defaults_a_public_key_needs_a_limit_in_another_shard():
    with Sharded(env=KEYS, headers=OPS) as cluster:
        cluster.start()
        first, second = cluster.nodes
        first.sql("CREATE STREAM s (a TEXT) SHARD 1")
        assert first.request("POST", ADD_KEY, None, OPS)[0] == 409
        first.sql("ALTER STREAM s SET MIN 1d")
        public_key(first, streams="s")
        assert "public key site" in refusal(second, "ALTER STREAM s SET MIN NONE")


@pytest.mark.hurried
def test_defaults_max_removes_the_oldest_dead_letters_and_no_event_for_them():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER NOT NULL) MAX 1MB")
        assert server.post("s", '{"n": 1}')[0] == 200
        for seed in range(20):
            assert server.post("s", json.dumps({"text": noise(100_000, seed)}))[1]["rejected"] == 1
        becomes(lambda: server.sql("SELECT count(*) <= 10, max(id) FROM s_dead_letters"), [[1, 19]], "the cut")
        assert server.sql("SELECT count(*) > 5, max(id) FROM s_dead_letters") == [[1, 19]]
        assert server.sql("SELECT n FROM s") == [[1]]
        doctor(server)
