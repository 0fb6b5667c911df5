"""One list of what is wrong, with hung and slow disks in it."""
import contextlib
import ctypes
import http.client
import itertools
import json
import os
import pty
import re
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest

from support import harness
from support.alerts import QUICK
from support.disks import fill, small_disk
from support.harness import Server, Skip, becomes_true, children_of, wait_for
from support.listeners import Chat
from support.named_keys import keys, post
from support.statements import DEAF
from support.stored_sql import Keyed
from support.tcp import port_of
from support.three_nodes import Cluster


@contextlib.contextmanager
def loop_disk() -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        image, point = folder + "/image", folder + "/mount"
        os.mkdir(point)
        for words in (["fsfreeze", "--version"], ["truncate", "-s", "1G", image], ["mkfs.ext4", "-q", image],
                      ["mount", "-o", "loop", image, point]):
            if shutil.which(words[0]) is None or subprocess.run(words, capture_output=True).returncode != 0:
                raise Skip(f"cannot run {words[0]}")
        try:
            yield point
        finally:
            subprocess.run(["umount", "--lazy", point], check=True)


@contextlib.contextmanager
def frozen(point: str) -> Iterator[None]:
    """Another process thaws it: at the end, if this one dies, or after 90 seconds."""
    loop_major = 7
    assert os.path.ismount(point) and os.major(os.stat(point).st_dev) == loop_major, "this would freeze the machine"
    script = 'fsfreeze -f "$0" || exit; trap \'fsfreeze -u "$0"\' EXIT; echo frozen; read -t 90'
    with subprocess.Popen(["bash", "-c", script, point], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as keeper:
        assert keeper.stdout and keeper.stdout.readline() == b"frozen\n"
        yield


def listed(server: Server, name: str) -> list[str]:
    return [row[1] for row in server.sql("SHOW CONDITIONS") if row[0] == name]


def shows(server: Server, name: str) -> list[str]:
    """The objects of a condition. SQL, the metric and the status must agree on them."""
    objects = listed(server, name)
    metrics = server.request("GET", "/metrics")[2].decode()
    assert re.findall(rf'weir_condition.*name="{name}",object="(\w+)"}} 1', metrics) == objects
    faults = json.loads(server.cli("status", "-o", "json").stdout)["faults"]
    assert [one["object"] for one in faults if one["name"] == name] == objects
    return objects


@pytest.mark.slow
def test_conditions_a_frozen_single_node_is_not_ready_alerts_and_recovers() -> None:
    with Chat() as chat, loop_disk() as point, contextlib.ExitStack() as stack:
        env = {**chat.env(), "WEIR_ALERTS_TO": "ops"}
        servers = {name: stack.enter_context(Server(f"{point}/{name}", ["--node-id", name], env))
                   for name in ("idle", "busy")}
        assert servers["busy"].post("s", '{"n":1}')[0] == 200
        with frozen(point), contextlib.closing(http.client.HTTPConnection("127.0.0.1", servers["busy"].port)) as sender:
            sender.request("POST", "/v1/streams/s/events", '{"n":2}')
            assert not becomes_true(lambda: chat.attempts("sys.disk_hung"), 5)
            assert servers["busy"].request("GET", "/readyz")[0] == 200
            wait_for(lambda: all(chat.told("sys.disk_hung", name) for name in servers), "both alerts", 25)
            for name, server in servers.items():
                assert [server.request("GET", path)[0] for path in ("/readyz", "/livez")] == [503, 200]
                assert server.metric(f'weir_condition{{local="true",name="sys.disk_hung",object="{name}"}}') == 1
            status = servers["busy"].cli("status")
            assert status.returncode == 1 and b"the disk does not respond" in status.stdout, status
        for name, server in servers.items():
            chat.resolves("sys.disk_hung", name)
            assert server.request("GET", "/readyz")[0] == 200 and server.post("s", '{"n":3}')[0] == 200
        assert servers["busy"].sql("SELECT count(*) FROM s") == [[3]]


@pytest.mark.hurried
def test_conditions_are_sent_although_the_log_is_frozen_too() -> None:
    with Chat() as chat, loop_disk() as point:
        with mock.patch("tempfile.tempdir", point):  # for the data and the log
            server = Server(env={**chat.env(), "WEIR_ALERTS_TO": "ops"})
        with server:
            with frozen(point):
                assert server.request("POST", "/v1/config/reload", timeout=10)[0] == 200  # it logs a line
                chat.fires("sys.disk_hung", "n1", "Check the device")
                assert server.request("GET", "/readyz")[0] == 503
            chat.resolves("sys.disk_hung", "n1")
            wait_for(lambda: "alert_firing alert=sys.disk_hung" in Path(server.log.name).read_text(), "the log's line")


@pytest.mark.slow
def test_conditions_name_the_frozen_node_of_a_cluster() -> None:
    with Chat() as chat, loop_disk() as point:
        disks = [point, chat.folder + "/n2", chat.folder + "/n3"]
        with Cluster({**chat.env(), "WEIR_ALERTS_TO": "ops"}, disks=disks) as cluster:
            cluster.start()
            sick, *others = cluster.nodes
            cluster.make_leader(sick)
            with frozen(point):
                chat.fires("sys.disk_hung", "n1", "Check the device")
                assert cluster.leader(others).post("s", "{}")[0] == 200 and not sick.is_ready()
                wait_for(lambda: listed(others[0], "sys.disk_hung"), "another node learns of it")
                assert shows(others[0], "sys.disk_hung") == ["n1"]
            chat.resolves("sys.disk_hung", "n1")
            cluster.wait_until_whole()
            assert chat.states("sys.disk_hung", "n1") == ["firing", "resolved"]


@pytest.mark.slow
def test_conditions_a_slow_leader_hands_over_only_to_a_quick_disk() -> None:
    with Chat() as chat, Cluster({**chat.env(), "WEIR_ALERTS_TO": "ops"}, with_faults=True) as cluster:
        cluster.start()
        leader, second, third = cluster.roles()
        assert leader.post("s", "{}")[0] == 200
        with leader.slow_disk(700), second.slow_disk(700):
            with third.slow_disk(700):
                for node in cluster.nodes:
                    chat.fires("sys.disk_slow", node.name, "IOPS", lambda: leader.post("s", "{}"))
                assert cluster.leader() is leader and all(node.is_ready() for node in cluster.nodes)
            wait_for(lambda: cluster.leader() is third, "the quick node leads")
            assert shows(third, "sys.disk_slow") == sorted([leader.name, second.name])
            assert "its disk is slow" in third.output()
        chat.resolves("sys.disk_slow", leader.name)


LIST = "SELECT name, object, kind, link FROM sys.conditions WHERE name <> 'sys.disk_space' ORDER BY 1, 2"


def test_conditions_name_pauses_and_tell_a_limited_key_only_that_its_rows_are_behind() -> None:
    with Chat() as chat, Keyed(**chat.env(lake=f"file://{chat.folder}"), **keys(shop="reader:shop_*")) as server:
        for statement in ("CREATE STREAM shop_in (n INTEGER)", "CREATE STREAM pay (n INTEGER)",
                          "CREATE STREAM shop_copy AS SELECT n FROM shop_in",
                          "CREATE SOURCE files FROM lake('*.csv') INTO shop_in",
                          "CREATE SINK out FROM pay INTO lake('out')", "PAUSE SOURCE files", "PAUSE SINK out"):
            server.sql(statement)
        assert server.sql(LIST) == [["sys.paused", "files", "source", "/connectors"],
                                    ["sys.paused", "out", "sink", "/connectors"]]
        status = server.cli("status").stdout.decode()
        assert "sink out is paused: " in status and "source files is paused: " in status, status
        assert "sys.paused" not in server.request("GET", "/metrics")[2].decode()
        seen = post(server, "shop", "/v1/sql", b"SHOW CONDITIONS", "text/plain")[2].decode()
        assert [row[:3] + row[5:] for row in json.loads(seen)["rows"]] == [
            ["sys.not_current", "shop_in", "behind", "/s/shop_in", "relation", "shop_in"]]
        assert "files" not in seen
        server.sql("RESUME SOURCE files")
        server.sql("RESUME SINK out")
        assert server.sql(LIST) == []


def test_conditions_that_are_silenced_have_their_own_table() -> None:
    with Keyed(**keys(shop="reader:shop_*")) as server:
        server.sql("CREATE STREAM pay (n INTEGER)")
        server.sql("CREATE ALERT few AS SELECT count(*) AS n FROM pay EVERY 100ms")
        firing, silenced = [["few", None, None, "/alerts/few"]], LIST.replace("sys.cond", "sys.silenced_cond")
        wait_for(lambda: server.sql(LIST) == firing, "the alert fires")
        assert server.sql(silenced) == []
        server.sql("SILENCE ALERT few FOR 1h")
        assert (server.sql(LIST), server.sql(silenced)) == ([], firing)
        assert json.loads(post(server, "shop", "/v1/sql", silenced.encode(), "text/plain")[2])["rows"] == []


@pytest.mark.costly
def test_conditions_are_on_every_node_and_a_node_that_is_cut_off_says_so() -> None:
    with Chat() as chat, Cluster(env=chat.env(lake=f"file://{chat.folder}")) as cluster:
        cluster.start()
        cluster.restart_behind_proxies()
        leader, follower, other = cluster.roles()
        for statement in "CREATE STREAM s (n INTEGER)", "CREATE SINK out FROM s INTO lake('out')", "PAUSE SINK out":
            leader.sql(statement)
        paused = ["sys.paused", "out", "sink", "/connectors"]

        def lists(node: Server, *down: str) -> bool:
            rows = [row for row in node.sql(LIST) if row[0] in ("sys.node_down", "sys.paused")]
            return rows == [*(["sys.node_down", name, None, "/cluster"] for name in sorted(down)), paused]

        wait_for(lambda: all(lists(node) for node in cluster.nodes), "each node lists the pause")
        with cluster.cut(follower, leader, other):
            wait_for(lambda: lists(leader, follower.name) and lists(other, follower.name), "the others miss it")
            wait_for(lambda: lists(follower, leader.name, other.name), "it misses the others")
            wait_for(lambda: not follower.is_ready(), "it is not ready")
        wait_for(lambda: all(lists(node) for node in cluster.nodes), "it is back")


def test_conditions_name_a_follower_that_lacks_a_connection() -> None:
    name = "sys.connection_missing"
    with Chat() as chat, Cluster() as cluster:
        first, second, bare = cluster.nodes
        for node in first, second:
            node.env.update({**chat.env(lake=f"file://{chat.folder}"), **QUICK})
        cluster.start()
        cluster.make_leader(first)
        chat.fires(name, "n3", "ops (for alerts.to)")
        first.sql("CREATE STREAM s (n INTEGER)")
        first.sql("CREATE SINK out FROM s INTO lake('out')")
        assert shows(bare, name) == ["n3"]
        second.stop()
        second.env.update(chat.env())
        cluster.start()
        chat.fires(name, "n2", "lake (for sink out)")
        first.sql(f"SILENCE ALERT {name} ON 'n3' FOR 1h")
        assert shows(first, name) == ["n2"]
        first.sql("DROP SINK out")
        chat.resolves(name, "n2")


def test_conditions_name_the_cause_of_incomplete_rows() -> None:
    with Chat() as chat, Server(env={**chat.env(), **QUICK}) as server:
        server.sql("CREATE STREAM pay (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1h)")
        for view, query in ("total", "sum(n) AS s FROM pay"), ("twice", "2 * sum(s) AS s FROM total"):
            server.sql(f"CREATE MATERIALIZED VIEW {view} AS SELECT {query}")
            harness.wait_live(server, view)
        server.sql("INSERT INTO pay VALUES ('a', 1)")
        server.sql("DELETE FROM pay WHERE id = 'a' CASCADE FORGET IDS")
        chat.fires("sys.incomplete", "total", "REBUILD")
        assert shows(server, "sys.incomplete") == ["total"]
        server.sql("ALTER MATERIALIZED VIEW total REBUILD")
        chat.resolves("sys.incomplete", "total")


def test_conditions_of_senders_at_their_rate_limits() -> None:
    listener = '[{ address = "127.0.0.1:0", stream = "syslog", format = "syslog", bytes_per_second = 1 }]'
    env = {**QUICK, **keys(noisy="sender:events_per_second=1"), "WEIR_TCP_LISTENERS": listener,
           "WEIR_ALERTS_EVERY": "100ms"}
    with Chat() as chat, Server(env={**chat.env(), **env}) as server, socket.socket(type=socket.SOCK_DGRAM) as udp:
        port = port_of(server, "syslog")
        chat.fires("sys.syslog_dropped", f"127.0.0.1:{port}", "tcp_dropped",
                   lambda: udp.sendto(b"<14>" + b"x" * 996, ("127.0.0.1", port)))
        chat.fires("sys.key_throttled", "noisy", "raise the limit",
                   lambda: post(server, "noisy", "/v1/streams/s/events", b"{}\n" * 100))
        chat.resolves("sys.syslog_dropped", f"127.0.0.1:{port}")
        chat.resolves("sys.key_throttled", "noisy")


def test_conditions_of_many_wrong_keys() -> None:
    with Chat() as chat, Server(env={**chat.env(), **QUICK, **keys(), "WEIR_ALERTS_EVERY": "300ms"}) as server:
        chat.fires("sys.keys_refused", "n1", "sys.audit",
                   lambda: [post(server, "wrong", "/v1/streams/s/events", b"{}") for _ in range(25)])
        chat.resolves("sys.keys_refused", "n1")


@pytest.mark.costly
def test_conditions_a_full_disk_is_not_an_overload() -> None:
    with Chat() as chat, small_disk("320m") as point, Server(point, env={**chat.env(), **QUICK}) as server:
        def is_overloaded() -> bool:
            assert {server.post("s", "{}")[0] for _ in range(5)} == {503}
            return bool(chat.attempts("sys.overloaded"))

        assert server.post("s", "{}")[0] == 200
        ballast = fill(point)
        chat.fires("sys.disk_full", "n1", "Add space", lambda: server.post("s", "{}"))
        assert shows(server, "sys.disk_full") == ["n1"]
        assert not becomes_true(is_overloaded, 2.5, backs_off=False)
        os.unlink(ballast)
        chat.resolves("sys.disk_full", "n1")


def test_conditions_of_a_stalled_source_and_a_failing_webhook() -> None:
    with Chat() as chat:
        folder, chat.status = chat.folder + "/in", 500
        with Server(env={**chat.env(drops="file://" + folder), **QUICK, "WEIR_ALERTS_LAG": "200ms"}) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            server.sql("CREATE SOURCE lost FROM drops('*.csv') INTO s")
            chat.fires("sys.source_lag", "lost", "SHOW SOURCES")
            chat.fires("sys.alerts_undelivered", "n1", "Check the webhook")
            chat.status = 204
            faults = json.loads(server.cli("status", "-o", "json").stdout)["faults"]
            assert [(one["name"], one["state"]) for one in faults if "lost" in (one["name"], one["object"])] == [
                ("lost", "retrying"), ("sys.source_lag", "firing")]
            os.mkdir(folder)
            chat.resolves("sys.alerts_undelivered", "n1")
            chat.resolves("sys.source_lag", "lost")


def test_conditions_of_a_wrong_clock_many_elections_and_lost_nodes() -> None:
    with Chat() as chat, Cluster({**chat.env(), **QUICK, "WEIR_ALERTS_EVERY": "300ms"}, with_faults=True) as cluster:
        first, second, third = cluster.nodes
        third.env["WEIR_TEST_SECONDS_AHEAD"] = "120"
        cluster.start()
        chat.fires("sys.node_problem", "n3", "NTP")
        assert not chat.attempts("sys.elections")
        leaders = itertools.cycle([second, first])
        chat.fires("sys.elections", "leader", "Cluster screen", lambda: cluster.make_leader(next(leaders)))
        # A slow election also fires this alert, and that message names no lost node.
        majority = "SELECT state, undelivered FROM sys.alerts WHERE name = 'sys.no_majority'"
        wait_for(lambda: first.sql(majority) == [["ok", 0]], "the end of earlier alerts")
        chat.messages.clear()
        second.kill()
        third.kill()
        chat.fires("sys.no_majority", "n1", "n2, n3")
        assert shows(first, "sys.node_down") == ["n2", "n3"]


def test_conditions_come_first_in_a_short_status_on_a_terminal() -> None:
    with Server(env={"WEIR_ALERTS_EVERY": "50ms"}) as server:
        for n in range(20):
            assert server.post(f"s{n:02}", json.dumps({"pad": harness.noise(1000 * n)}))[0] == 200
        server.sql("CREATE ALERT small AS SELECT 's01' AS stream EACH (stream)")
        wait_for(lambda: "small" in str(server.sql("SHOW CONDITIONS")), "the alert")
        screen, terminal = pty.openpty()
        with subprocess.Popen([str(harness.WEIR), "status", "--server", f"127.0.0.1:{server.port}"], stdout=terminal):
            os.close(terminal)
            text = ""
            with contextlib.suppress(OSError), open(screen) as lines:
                for line in lines:
                    text += line
        assert re.findall(r"^s(\d\d)", text, re.M) == [f"{n:02}" for n in (1, *range(19, 5, -1))], text
        assert "and 5 more: see weir stream ls" in text
        assert len(re.findall(rb"^s\d\d", server.cli("status").stdout, re.M)) == 20


@pytest.mark.slow
def test_a_worker_that_is_slow_to_die_is_reaped() -> None:
    ptrace_seize = 0x4206  # its parent learns of its end only after the tracer has
    with Server() as server:
        server.sql("SELECT count(*) FROM sys.streams")
        worker, = children_of(server.pid())
        if ctypes.CDLL(None).ptrace(ptrace_seize, worker, None, None) != 0:
            raise Skip("cannot trace a process")
        assert server.sql_answer(DEAF, timeout_ms=100)[0] == 408
        assert not becomes_true(lambda: not os.path.exists(f"/proc/{worker}"), 5)
        assert os.WTERMSIG(os.waitpid(worker, 0)[1]) == signal.SIGKILL
        wait_for(lambda: not os.path.exists(f"/proc/{worker}"), "the worker is reaped", 5)
