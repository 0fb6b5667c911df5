"""Alerts with a real webhook: users' queries, and each built-in alert from its cause to its resolution."""
import contextlib
import glob
import hashlib
import http.client
import json
import os
import time
from collections.abc import Iterator
from typing import Any

import pytest

from support.alerts import LEVELS, QUICK, alert_row, create_levels, send, wait_for_checks
from support.harness import Server, becomes_true, preloaded, problem, wait_for
from support.kafka import batch, delete_records, produce
from support.kafka_port import KafkaServer, Wire
from support.listeners import Chat
from support.neighbours import certificate
from support.sharded import Sharded
from support.three_nodes import FAULTS_SOURCE, Cluster
from support.tls import TlsServer

# While the file WEIR_TEST_FULL exists, 200 MiB are free. While WEIR_TEST_STUCK exists, writes to view.db wait.
DISK_SOURCE = r"""
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>
int statvfs(const char* path, struct statvfs* out) {
    memset(out, 0, sizeof *out);
    out->f_frsize = 1 << 20;
    out->f_bavail = access(getenv("WEIR_TEST_FULL"), F_OK) == 0 ? 200 : 100000;
    return 0;
}
ssize_t pwrite64(int fd, const void* bytes, size_t size, off64_t at) {
    char link[64], path[4096] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, 4095) > 0 && strstr(path, "view.db") != NULL)
        while (access(getenv("WEIR_TEST_STUCK"), F_OK) == 0) usleep(5000);
    return syscall(SYS_pwrite64, fd, bytes, size, at);
}
"""


@contextlib.contextmanager
def existing(path: str) -> Iterator[None]:
    open(path, "w").close()
    try:
        yield
    finally:
        os.unlink(path)


def test_alerts_follow_a_view_and_tell_each_change_once() -> None:
    with Chat() as chat, Server(env=chat.env(lake="file:///nowhere")) as server:
        create_levels(server)
        for name, status, words in (("nobody", 404, b"no connection"), ("lake", 400, b"a webhook")):
            answer = server.sql_answer("CREATE ALERT a AS SELECT 1 TO " + name)
            assert answer[0] == status and words in answer[2], answer
        wrong = "CREATE ALERT a AS SELECT m FROM s_level"
        assert problem(server.sql_answer(wrong))[2] == wrong.index("m FROM")
        server.sql("TEST ALERT TO ops")
        assert chat.states("sys.test") == ["test"]

        # With this EVERY, only a change of the view can cause a check.
        create = "CREATE ALERT high AS SELECT id, n FROM s_level WHERE n > 10 EVERY 1d TO ops"
        server.sql(create)
        assert problem(server.sql_answer(create))[0] == 409
        assert alert_row(server, "high", "state, statement") == ["ok", create]
        send(server, id="a", n=11)
        first = chat.hears("high", "firing")
        assert (first["message"], first["rows"]) == ("id=a, n=11", [{"id": "a", "n": 11}])
        assert server.metric('weir_alerts_firing{alert="high"}') == 1
        send(server, id="a", n=1)
        send(server, id="a", n=-12)
        assert chat.hears("high", "firing", "resolved")["since"] == first["since"]

        chat.status = 503
        send(server, id="b", n=20)
        wait_for(lambda: len(chat.attempts("high")) >= 4, "a retry")
        send(server, id="b", n=-20)
        wait_for(lambda: alert_row(server, "high", "undelivered") == [2], "a second message waits")
        assert "answered 503" in alert_row(server, "high", "delivery_error")[0]
        server.kill()
        chat.status = 204
        server.start()
        assert "Resolved after" in chat.hears("high", *["firing", "resolved"] * 2)["text"]
        wait_for(lambda: alert_row(server, "high", "undelivered, delivery_error") == [0, None], "all is delivered")

        server.sql("CREATE OR REPLACE ALERT high AS SELECT id FROM s_level WHERE n > 10 EVERY 100ms TO ops")
        server.sql("DROP VIEW s_level")
        assert "The query failed" in chat.hears("high", *["firing", "resolved"] * 2, "firing")["text"]
        server.sql("DROP ALERT high")
        last = chat.hears("high", *["firing", "resolved"] * 3)
        assert "dropped or replaced" in last["text"]
        assert last["message"].startswith("Resolved after")
        assert problem(server.sql_answer("DROP ALERT high"))[0] == 404
        server.sql("DROP ALERT IF EXISTS high")


def test_alerts_wait_for_their_duration_and_for_silences() -> None:
    with Chat() as chat, Server(env=chat.env()) as server:
        create_levels(server)
        for name, wait in (("patient", "1d"), ("prompt", "200ms"), ("hushed", "0")):
            server.sql(f"CREATE ALERT {name} AS SELECT n FROM s WHERE n > 0 EVERY 100ms FOR {wait} TO ops")
        server.sql("SILENCE ALERT hushed FOR 1d")
        send(server, n=1)
        chat.hears("prompt", "firing")
        wait_for_checks(server, 6)
        assert alert_row(server, "patient") == ["pending"]
        assert alert_row(server, "hushed", "state, silenced_until > now(), undelivered") == ["firing", 1, 0]
        assert chat.told("patient") == chat.told("hushed") == []
        server.sql("SILENCE ALERT hushed FOR 0")
        chat.hears("hushed", "firing")


def test_alerts_keep_the_scope_of_their_key_and_have_their_own_worker() -> None:
    keys = (("ops", "admin", ""), ("third", "admin", ""), ("shop", "admin", ":shop_*"), ("viewer", "reader", ":shop_*"))
    listed = ",".join(f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{scope}" for name, role, scope in keys)

    class Keyed(Server):
        key = "ops"

        def request(self, method: str, path: str, body: Any = None, headers: Any = None, timeout: int = 60) -> Any:
            return super().request(method, path, body, {**(headers or {}), "Authorization": "Bearer " + self.key})

        def sql_answer(self, statement: str) -> Any:
            return super().sql_answer(statement, timeout_ms=10_000)  # Only an admin may ask for more.

    with Chat() as chat, Keyed(env={**chat.env(), **QUICK, "WEIR_AUTH_KEYS": listed}) as server:
        for stream in ("shop_a", "pay"):
            create_levels(server, stream)
        for name, query in (("own", "1 FROM shop_a_level"), ("other", "1 FROM pay"), ("both", "1 FROM shop_a, pay"),
                            ("all_names", "name FROM sys.streams, shop_a_dead_letters")):
            server.sql(f"CREATE ALERT {name} AS SELECT {query}")
        for stream in ("shop_a", "pay"):
            server.sql(f"SILENCE ALERT sys.dead_letters ON '{stream}' FOR 1h")
        server.key = "shop"
        server.sql("CREATE ALERT shop_names AS SELECT name FROM sys.streams TO ops")
        assert chat.hears("shop_names", "firing")["rows"] == [{"name": "shop_a"}]
        for statement, status in (("CREATE ALERT shop_b AS SELECT 1 FROM pay", 404), ("DROP ALERT other", 404),
                                  ("CREATE OR REPLACE ALERT other AS SELECT 1", 403),
                                  ("SILENCE ALERT both FOR 1h", 404), ("SILENCE ALERT sys.dead_letters FOR 1h", 403),
                                  ("SILENCE ALERT sys.dead_letters ON 'pay' FOR 0", 403)):
            assert problem(server.sql_answer(statement))[0] == status, statement
        server.key = "viewer"
        assert problem(server.sql_answer("DROP ALERT own"))[0] == 403
        assert server.sql("SELECT name FROM sys.alerts WHERE about IS NULL ORDER BY 1") == [["own"], ["shop_names"]]
        wait_for(lambda: server.sql("SELECT DISTINCT object FROM sys.alerts WHERE object NOT NULL") == [["shop_a"]],
                 "only its own objects")
        server.key = "ops"
        chat.fires("sys.dead_letters", "pay", "pay_dead_letters", lambda: (
            server.sql("SILENCE ALERT sys.dead_letters ON 'pay' FOR 0"), send(server, "pay", 20, n="x")))
        server.key = "viewer"
        assert "pay" not in str(server.sql("SELECT * FROM sys.alerts"))
        assert "pay" not in str(server.sql("SHOW CONDITIONS"))
        assert not {"pay", "other", "both"} & set(sum(server.sql("SELECT name, object FROM sys.alert_firings"), []))

        server.key = "ops"
        server.sql("CREATE ALERT often AS SELECT 1 EVERY 100ms")
        endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"
        with contextlib.ExitStack() as stack:
            for running, key in enumerate(("ops", "ops", "shop", "shop", "third"), 1):
                client = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)))
                client.request("POST", "/v1/sql", json.dumps({"query": endless, "timeout_ms": 600_000}),
                               {"Content-Type": "application/json", "Authorization": "Bearer " + key})
                wait_for(lambda: sum("running" in row for row in server.sql("SHOW QUERIES")) == running, "a worker")
            wait_for_checks(server, 3)


@pytest.mark.costly
def test_alerts_survive_a_failover_and_report_nodes() -> None:
    with Chat() as chat, Cluster(env={**chat.env(), **QUICK}) as cluster:
        cluster.start()
        leader, second, third = cluster.roles()
        create_levels(second)
        second.sql("CREATE ALERT high AS SELECT n FROM s_level WHERE n > 10 EVERY 1d TO ops")
        chat.status = 503
        send(third, id="a", n=11)
        chat.hears("high", "firing")
        leader.kill()
        chat.status = 204
        wait_for(lambda: chat.states("sys.node_down", leader.name)[-1:] == ["firing"], "a node is down")
        assert "weir node replace " + leader.name in chat.told("sys.node_down", leader.name)[-1]["text"]
        for node in second, third:
            wait_for(lambda: alert_row(node, "high", "state, undelivered") == ["firing", 0], "a delivery")
        assert chat.states("high") == ["firing"] and len(chat.attempts("high")) > 1
        wait_for(lambda: second.post("s", '{"id":"a","n":-11}')[0] == 200, "a write")
        chat.hears("high", "firing", "resolved")

        third.kill()
        wait_for(lambda: chat.states("sys.no_majority", second.name)[-1:] == ["firing"], "its own message")
        assert chat.told("sys.no_majority", second.name)[-1]["node"] == second.name
        cluster.start()
        chat.resolves("sys.no_majority", second.name)
        chat.resolves("sys.node_down", leader.name)


def test_alerts_run_in_the_shard_that_they_read_and_report_a_lost_shard() -> None:
    with Chat() as chat, Sharded(sizes=(1, 1), env={**chat.env(), **QUICK}) as cluster:
        cluster.start()
        [first], [second] = cluster.shards
        first.sql("CREATE STREAM s (id TEXT, n INTEGER) SHARD 1")
        first.sql(LEVELS.format("s", "s"))
        first.sql("CREATE ALERT high AS SELECT n FROM s_level WHERE n > 10 EVERY 1d TO ops")
        send(first, id="a", n=11)
        assert chat.hears("high", "firing")["node"] == second.name
        assert first.sql("SELECT state FROM sys.alerts WHERE name = 'high'") == [["firing"]]
        first.sql("DROP ALERT high")
        chat.hears("high", "firing", "resolved")
        cluster.kill(1)
        wait_for(lambda: chat.states("sys.node_down", second.name)[-1:] == ["firing"], "a lost shard")
        cluster.start()
        chat.resolves("sys.node_down", second.name)


def test_alerts_built_in_about_events_and_views() -> None:
    env = {**QUICK, "WEIR_ALERTS_LAG": "1m", "WEIR_ALERTS_SILENT_AFTER": "500ms"}
    with Chat() as chat, Server(env={**chat.env(), **env}) as server:
        server.sql("CREATE STREAM s (id TEXT, n INTEGER) PARTITIONS 4 BY id")
        chat.fires("sys.dead_letters", "s", "FROM s_dead_letters", lambda: send(server, count=20, n="x"))
        chat.resolves("sys.dead_letters", "s")
        chat.fires("sys.hot_partition", "s", "partition key", lambda: send(server, count=400, id="a", n=1))
        chat.resolves("sys.hot_partition", "s")
        chat.fires("sys.field_type", "s.n", "from number to string", lambda: send(server, n="12"))
        chat.resolves("sys.field_type", "s.n")

        def send_and_pause() -> None:
            """On a busy machine the events may not be regular enough the first time."""
            becomes_true(lambda: send(server, "beats", n=1), 0.8, backs_off=False)
            becomes_true(lambda: bool(chat.told("sys.stream_silent", "beats")), 3)
        chat.fires("sys.stream_silent", "beats", "Check its senders", send_and_pause)
        chat.resolves("sys.stream_silent", "beats", lambda: send(server, "beats", n=1))

        server.sql("CREATE STREAM t (id TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 2 BY id")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(t, 1s) "
                   "GROUP BY window_start EMIT FINAL")

        def send_to_both(ts: int) -> None:
            assert server.post("t", "".join(f'{{"id":"{i}","ts":{ts}}}\n' for i in range(20)))[0] == 200
        hour_ago = int(time.time() - 3600) * 1000
        send_to_both(hour_ago)
        send(server, "t", id="a", ts=hour_ago + 120_000)
        chat.fires("sys.view_lag", "v", "IDLE AFTER")
        send_to_both(hour_ago + 120_000)
        chat.resolves("sys.view_lag", "v")
        chat.fires("sys.late_events", "v", "v_late", lambda: send_to_both(hour_ago))
        chat.resolves("sys.late_events", "v")

        server.sql("CREATE STREAM torn (id TEXT, n INTEGER) PARTITIONS 1")
        send(server, "torn", 100, id="damaged")
        server.sql("SELECT count(*) FROM torn")
        for path in glob.glob(server.data + "/d/shards/0/streams/*/p0/*.log"):
            with open(path, "r+b") as file:
                if (at := file.read().find(b"damaged")) > 0:
                    file.seek(at)
                    file.write(b"?")
        server.sql_answer(LEVELS.format("torn", "torn"))
        chat.fires("sys.view_stopped", "torn_level", "create it again")
        server.sql("DROP VIEW torn_level")
        chat.resolves("sys.view_stopped", "torn_level")


def test_alerts_built_in_about_groups_and_sinks() -> None:
    with Chat() as chat, KafkaServer(env={**chat.env(out=f"file://{chat.folder}/out"), **QUICK,
                                          "WEIR_ALERTS_LAG": "200ms"}) as server, \
            contextlib.closing(Wire(server.kafka)) as wire:
        server.sql("CREATE STREAM s (n INTEGER, note TEXT) PARTITIONS 1 RETAIN 7d MAX 1MiB")
        server.sql("CREATE SINK archive FROM s INTO out('s') FORMAT NDJSON EVERY 10ms")  # its folder is missing
        assert wire.commit("billing", "s", 0) == 0
        send(server, n=1)
        chat.fires("sys.connector_failing", "archive", "cannot open the folder")
        os.mkdir(chat.folder + "/out")
        chat.resolves("sys.connector_failing", "archive")
        wait_for(lambda: server.sql("SELECT written FROM sys.sinks") == [[1]], "the sink has a position")
        server.sql("PAUSE SINK archive")
        send(server, count=700, n=1, note="x" * 1000)
        causes = [("sys.group_lag", "billing/s", "Start more consumers"), ("sys.sink_lag", "archive", "SHOW SINKS"),
                  ("sys.group_retention", "billing/s", "RETAIN"), ("sys.sink_retention", "archive", "Raise MAX")]
        for cause in causes:
            chat.fires(*cause)
        assert wire.commit("billing", "s", 701) == 0
        server.sql("RESUME SINK archive")
        for alert, about, _ in causes:
            chat.resolves(alert, about)


def test_alerts_built_in_about_a_paused_sink_that_has_missed_events() -> None:
    with Chat() as chat, KafkaServer(env={**chat.env(out=f"file://{chat.folder}"), **QUICK}) as server:
        def send_to(partition: int, count: int) -> None:
            assert produce(server.kafka, "s", batch([(None, b"{}")] * count), partition=partition)[0] == 0
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 2")
        server.sql("CREATE SINK archive FROM s INTO out('s') FORMAT NDJSON EVERY 10ms")
        send_to(1, 500)  # written and still stored, so the backlog is smaller than the stream
        wait_for(lambda: server.sql("SELECT written FROM sys.sinks") == [[500]], "the first events")
        server.sql("PAUSE SINK archive")
        wait_for(lambda: server.sql("SELECT state, missed FROM sys.sinks") == [["paused", 0]], "the pause")
        send_to(1, 5)
        send_to(0, 100)
        assert delete_records(server.kafka, "s", 60) == (60, 0)
        chat.fires("sys.sink_missed", "archive", "may have missed 60 events of s")
        assert "has lost 60 events" in server.sql("SELECT warning FROM sys.sinks")[0][0]
        server.sql("RESUME SINK archive")
        wait_for(lambda: server.sql("SELECT state, missed FROM sys.sinks") == [["stopped", 60]], "the stop")
        server.sql("RESUME SINK archive FROM BEGINNING")
        chat.resolves("sys.sink_missed", "archive")


def test_alerts_built_in_about_a_sink_that_was_paused_at_once() -> None:
    with Chat() as chat, KafkaServer(env={**chat.env(out=f"file://{chat.folder}"), **QUICK}) as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        server.sql("CREATE SINK archive FROM s INTO out('s') FORMAT NDJSON EVERY 10ms")
        server.sql("PAUSE SINK archive")
        assert server.sql("SELECT state, missed FROM sys.sinks") == [["paused", 0]]
        assert produce(server.kafka, "s", batch([(None, b"{}")] * 100))[0] == 0
        assert delete_records(server.kafka, "s", 60) == (60, 0)
        chat.fires("sys.sink_missed", "archive", "may have missed 60 events of s")
        server.sql("RESUME SINK archive")
        wait_for(lambda: server.sql("SELECT state, missed FROM sys.sinks") == [["stopped", 60]], "the stop")


def test_alerts_a_start_with_a_wrong_clock_is_reported_and_leaves_no_trace() -> None:
    with Chat() as chat:
        env = {**chat.env(), **QUICK, "LD_PRELOAD": preloaded(chat.folder, FAULTS_SOURCE)}
        data = chat.folder + "/data"
        with Server(data=data, env=env) as server:
            server.sql("CREATE STREAM s (t TIMESTAMP)")
            server.sql("CREATE MATERIALIZED VIEW recent AS SELECT count(*) AS n FROM s WHERE t > now() - 1h")
            send(server, t=int(time.time() * 1000))
        for years, next_step in (5, "correct it now"), (-10, "use the log's time"):
            chat.messages.clear()
            with Server(data=data, env={**env, "WEIR_TEST_SECONDS_AHEAD": str(years * 365 * 86_400)}) as server:
                send(server, t=int(time.time() * 1000))
                wait_for(lambda: any(next_step in one["text"] for one in chat.attempts("sys.clock")),
                         next_step)
            with Server(data=data, env=env) as server:
                chat.resolves("sys.clock", "clock")
        with Server(data=data, env=env) as server:
            assert server.sql("SELECT count(*) FROM s WHERE _append_time BETWEEN now() - 1h AND now() + 1h") == [[3]]
            assert server.sql("SELECT n FROM recent") == [[3]]


def test_alerts_a_rename_names_the_alerts_and_saved_queries_that_read_the_old_name() -> None:
    with Server() as server:
        for name in "s", "other":
            server.sql(f"CREATE STREAM {name} (n INTEGER)")
            server.sql(f"CREATE ALERT alert_{name} AS SELECT n FROM {name} WHERE n > 1")
            server.sql(f"CREATE QUERY query_{name} (:n INTEGER) AS SELECT n FROM {name} WHERE n > :n")
        warnings = json.loads(server.sql_answer("ALTER STREAM s RENAME TO t")[2])["warnings"]
        assert len(warnings) == 1 and "breaks saved query query_s, alert alert_s: " in warnings[0], warnings


def test_alerts_built_in_about_the_node_itself() -> None:
    with Chat() as chat:
        full, stuck = chat.folder + "/full", chat.folder + "/stuck"
        env = {**chat.env(), **QUICK, "WEIR_ALERTS_LAG": "200ms", "LD_PRELOAD": preloaded(chat.folder, DISK_SOURCE),
               "WEIR_TEST_FULL": full, "WEIR_TEST_STUCK": stuck}
        with TlsServer(env=env) as server:
            send(server, n=1)
            with existing(full):
                chat.fires("sys.disk_space", "n1", "200 MiB free")
            chat.resolves("sys.disk_space", "n1")
            with existing(stuck):
                chat.fires("sys.query_lag", "n1", "CPU and disk", lambda: send(server, n=1))
            chat.resolves("sys.query_lag", "n1")

            # It is valid for two days. The next start knows what this one has told.
            chat.fires("sys.certificate", "n1", "tls.cert_file")
            send(server, n=1)
            server.sql("SELECT count(*) FROM s")
            assert server.stop() == 0
            certificate(server.data, days=90)
            server.start()
            chat.resolves("sys.certificate", "n1")
            assert chat.states("sys.certificate", "n1") == ["firing", "resolved"]
