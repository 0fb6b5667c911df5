"""Rate limits on each door, sys.usage and sys.audit."""
import contextlib
import json
import os
import signal
import socket
import tempfile
import time
import urllib.parse
from pathlib import Path

from support.foreign import rsyslog
from support.harness import FORMAT, Server, wait_for
from support.kafka import PRODUCE, batch
from support.kafka_port import KafkaServer, Wire, one_partition, pack
from support.keys import Client
from support.named_keys import digest, keys, post
from support.tcp import connect, events, port_of
from support.three_nodes import Cluster

USAGE = "SELECT key, sum(events), sum(bytes), sum(queries), sum(throttled) FROM sys.usage GROUP BY key ORDER BY key"


def restart(server: Server) -> None:
    """A server that stops writes its sums without waiting for the ten seconds."""
    assert server.stop() == 0
    server.start()


def test_activity_http_refuses_a_key_in_debt_until_its_limit_is_raised() -> None:
    def configure(limit: str) -> None:
        listed = [("ops", "admin", ""), ("noisy", "sender", limit), ("wide", "sender", ', bytes_per_second = "10B"')]
        lines = [f'{{ name = "{name}", role = "{role}", sha256 = "{digest(name)}"{more} }}'
                 for name, role, more in listed]
        Path(config.name).write_text(f"[auth]\nkeys = [{', '.join(lines)}]\n")

    path, body = "/v1/streams/s/events", events(0, 1000)
    with tempfile.NamedTemporaryFile(suffix=".toml") as config:
        configure(", events_per_second = 1")
        with Server(extra=["--config", config.name]) as server:
            ops = Client(server, "ops")
            assert post(server, "noisy", path, body)[0] == 200
            status, fields, answer = post(server, "noisy", path, events(1000, 1001))
            assert (status, fields["connection"], json.loads(answer)["code"]) == (429, "close", "rate_limited")
            assert 800 < int(fields["retry-after"]) <= 999 and b"(noisy) may send 1 event per second" in answer
            for foreign, want in ("/v1/logs", 429), ("/es/s/_bulk", 429), ("/write?db=s", 503):
                status, fields, _ = post(server, "noisy", foreign, b"{}\n", "application/json")
                assert status == want and int(fields["retry-after"]) > 800, (foreign, status)
            assert [post(server, "wide", path, body)[0] for _ in range(2)] == [200, 429]
            assert ops.send("s")[0] == 200 and ops.sql("SELECT count(*) FROM s") == [[1001]]
            assert 'weir_key_throttled_total{key="noisy"} 4\n' in ops.ask("GET", "/metrics")[1]
            configure("")
            assert json.loads(ops.ask("POST", "/v1/config/reload")[1])["changed"] == ["auth.keys"]
            wait_for(lambda: post(server, "noisy", path + "?dry_run=true", b"{}")[0] == 200, "the limit is gone")
            restart(server)
            noisy, admin, wide = ops.sql(USAGE)
            assert noisy[:4] == ["noisy", 1000, len(body), 0] and noisy[4] >= 4
            assert (admin, wide) == (["ops", 1, 10, 1, 0], ["wide", 1000, len(body), 0, 1])


def test_activity_weir_produce_and_rsyslog_lose_nothing_to_a_limit() -> None:
    with Server(env=keys(till="writer:events_per_second=200")) as server:
        ops = Client(server, "ops")
        with tempfile.NamedTemporaryFile() as key:
            Path(key.name).write_text("till")
            done = server.cli("produce", "s", "--batch", "100", "--api-key-file", key.name, input=events(0, 500))
        assert done.returncode == 0 and ops.sql("SELECT count(*) FROM s") == [[500]], done
        with rsyslog(server.port, "till", 'bulkmode="on"') as send:
            wait_for(lambda: post(server, "till", "/v1/streams/s/events", events(0, 500))[0] == 200, "a debt")
            send(range(100))
            wait_for(lambda: '"rows":[[100]]' in ops.attempt("SELECT count(*) FROM system")[1], "all are stored")


def test_activity_kafka_throttles_and_shares_the_debt_with_http() -> None:
    def produce(wire: Wire, count: int) -> int:
        records = pack("iB", 0, batch([(None, b"{}")] * count))
        topics, throttle_ms = wire.ask(PRODUCE, 8, pack("ShiA", None, -1, 30_000, one_partition("t", records)),
                                       "[S[ihqqq[iS]S]]i")
        assert topics[0][1][0][1] == 0
        return int(throttle_ms)

    with KafkaServer(env=keys(slow="sender:events_per_second=1", quick="sender:events_per_second=100")) as server, \
            contextlib.ExitStack() as stack:
        admin, slow, quick, again = (stack.enter_context(contextlib.closing(Wire(server.kafka))) for _ in range(4))
        for wire, name in (admin, "ops"), (slow, "slow"), (quick, "quick"), (again, "quick"):
            assert wire.log_in(name, name) == 0
        assert admin.create("t") == 0
        assert 800_000 < produce(slow, 1000) <= 999_000 and produce(admin, 1000) == 0
        assert Client(server, "slow").send("t")[0] == 429
        # Neither the same connection nor a new one gets ahead of the limit: 100 are saved up, then 100 a second.
        began = time.monotonic()
        for wire, count, earliest in (quick, 150, 0), (quick, 50, 0.5), (again, 1, 1):
            produce(wire, count)
            assert time.monotonic() - began >= earliest - 0.01
        assert admin.delete("t") == 0
        trail = Client(server, "ops").sql("SELECT key, object, substr(detail, 1, 13) FROM sys.audit ORDER BY time")
        assert trail == [["ops", "t", "CREATE STREAM"], ["ops", "t", "DROP STREAM t"]]


def test_activity_a_tcp_listener_reads_at_its_limit_and_drops_only_udp() -> None:
    listed = ('[{ address = "127.0.0.1:0", stream = "lines", events_per_second = 10000 },'
              ' { address = "127.0.0.1:0", stream = "syslog", format = "syslog", bytes_per_second = 1 }]')
    with Server(env={"WEIR_TCP_LISTENERS": listed}) as server:
        began = time.monotonic()
        with connect(server) as connection:
            connection.sendall(events(0, 25_000))
            assert any(json.loads(line) == {"received": 25_000} for line in connection.makefile())
        assert time.monotonic() - began >= 1  # 10,000 are saved up, and the last read has fewer than 5,000
        lines, syslog = (f"127.0.0.1:{port_of(server, name)}" for name in ("lines", "syslog"))
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            for _ in range(3):
                udp.sendto(b"<14>" + b"x" * 996, ("127.0.0.1", port_of(server, "syslog")))
        wait_for(lambda: server.metric(f'weir_tcp_dropped_total{{listener="{syslog}"}}') == 2, "two are dropped")
        restart(server)
        used = {row[0]: row[1:3] for row in server.sql(USAGE)}
        assert used == {"tcp:" + lines: [25_000, len(events(0, 25_000))], "tcp:" + syslog: [1, 1000]}


def test_activity_audit_lists_changes_at_once_and_sums_refusals_and_reads() -> None:
    env = {**keys(bi="reader", app="writer", shop="admin:shop_*"), "WEIR_AUDIT_READS": "true"}
    with Server(env=env) as server:
        ops, bi = Client(server, "ops"), Client(server, "bi")
        statements = ["CREATE STREAM s (id TEXT)", "CREATE STREAM id (s TEXT)", "ALTER STREAM s SET RETAIN 1d"]
        for statement in statements + ["CREATE STREAM IF NOT EXISTS s (id TEXT)"]:
            ops.sql(statement)
        assert ops.attempt("DROP STREAM none")[0] == 404
        assert Client(server, "app").ask("PUT", "/v1/queries/q", '{"sql":"SELECT 1"}')[0] == 200
        assert ops.ask("POST", "/v1/config/reload")[0] == 200
        Path(server.data, "key").touch(0o600)
        Path(server.data, "key").write_text("ops")
        backup = server.cli("backup", "create", server.data + "/backup", "--api-key-file", server.data + "/key")
        assert backup.returncode == 0, backup
        os.kill(server.pid(), signal.SIGHUP)
        wait_for(lambda: ops.sql("SELECT count(*) FROM sys.audit WHERE action = 'reload'") == [[2]], "the signal's row")
        here = "127.0.0.1"
        changes = [["statement", "ops", here, name, text] for name, text in zip(["s", "id", "s"], statements)] + [
            ["save_query", "app", here, "q", "PUT /v1/queries/q"],
            ["reload", "ops", here, None, '{"changed":[],"at_next_start":[]}'],
            ["backup", "ops", here, None, "POST /v1/backup"], ["reload", None, None, None, "SIGHUP; changed: "]]
        assert sorted(ops.sql("SELECT action, key, address, object, detail FROM sys.audit"), key=str) == \
            sorted(changes, key=str)

        for key in "bi", "shop":
            assert Client(server, key).attempt("SELECT count(*) FROM sys.audit")[0] == 403
        assert bi.attempt("SELECT count(*) FROM _audit")[0] != 200
        hidden = urllib.parse.quote("(SELECT count(*) FROM sys.audit) > 0")
        assert bi.ask("GET", f"/v1/streams/s/events?where={hidden}")[0] == 400
        for _ in range(200):
            assert Client(server, "guess").send("s")[0] == 401
        for statement in ("SELECT id FROM s", "SELECT count(*) FROM S, s_dead_letters",
                          "WITH s AS (SELECT 1) SELECT * FROM s"):
            bi.sql(statement)
        bi.get("/v1/streams/id/events")
        assert bi.ask("HEAD", "/v1/streams/s/tail")[0] == 200
        restart(server)
        assert ops.sql("SELECT action, key, object, detail, sum(count) FROM sys.audit WHERE key IS NULL AND address "
                       "IS NOT NULL OR key = 'bi' GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3") == [
            ["query", "bi", "s", None, 2], ["query", "bi", "s_dead_letters", None, 1], ["read", "bi", "id", None, 1],
            ["refused", None, "/v1/streams/{stream}/events", "wrong_key", 200],
            ["refused", "bi", "sys.audit", "role", 1], ["tail", "bi", "s", None, 1]]
        assert ops.sql("SELECT count(*) < 20 FROM sys.audit WHERE action = 'refused'") == [[1]]
        assert Client(server, "shop").sql("SELECT * FROM sys.usage") == [] and bi.sql("SELECT * FROM sys.usage") != []


def test_activity_writes_nothing_when_idle() -> None:
    def entries_of_a_restart() -> int:
        before = ops.get("/v1/cluster")["shards"][0]["committed"]
        restart(server)
        return int(ops.get("/v1/cluster")["shards"][0]["committed"] - before)

    with Server(env=keys()) as server:
        ops = Client(server, "ops")
        assert ops.ask("GET", "/metrics")[0] == 200
        assert entries_of_a_restart() <= 1, "only the entry that begins a term"
        assert ops.sql("SELECT 1") == [[1]]
        restart(server)
        assert ops.sql("SELECT key, queries FROM sys.usage") == [["ops", 1]]


def test_activity_of_every_node_reaches_all_nodes_within_its_period() -> None:
    with Cluster(env=keys(till="sender"), headers={"Authorization": "Bearer ops"}) as cluster:
        cluster.start()
        wait_for(lambda: all(node.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]] for node in cluster.nodes),
                 "the format")
        for node in cluster.nodes:
            node.sql(f"CREATE STREAM {node.name} (n INTEGER)")
            assert node.post(node.name, events(0, 10), headers={"Authorization": "Bearer till"})[0] == 200
        cluster.nodes[0].request("GET", "/v1/streams", None, {"Authorization": "Bearer till"})
        want = [[f"n{n}", "statement", "ops"] for n in (1, 2, 3)] + [["n1", "refused", "till"]]
        for node in cluster.nodes:
            def is_there(at: Server = node) -> bool:
                trail = at.sql("SELECT node, action, key FROM sys.audit ORDER BY action DESC, node")
                return bool(trail == want and at.sql("SELECT sum(events) FROM sys.usage WHERE key = 'till'") == [[30]])
            wait_for(is_there, f"{node.name} has all rows")
