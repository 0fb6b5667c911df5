"""The Kafka port without Produce: metadata, reading, administration, keys, TLS and bad clients."""
import hashlib
import json
import os
import resource
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from support import harness, kafka_port as kafka
from support.harness import Server, Skip, example_lines, forget_peak_memory, peak_memory, resident_bytes, wait_for
from support.kafka_port import KafkaServer, Wire, kcat, pack
from support.neighbours import certificate


def with_numbers(server: Server, batches: int = 3) -> None:
    """The stream `s`, in batches of ten. The event at offset n has the time 1,700,000,000,000 + 1000 n."""
    server.sql("CREATE STREAM IF NOT EXISTS s (at TIMESTAMP, EVENT TIME at) PARTITIONS 1")
    first = server.sql("SELECT count(*) FROM s")[0][0]
    for base in range(first, first + 10 * batches, 10):
        events = [{"at": 1_700_000_000_000 + 1000 * n} for n in range(base, base + 10)]
        assert server.post("s", "\n".join(map(json.dumps, events)))[0] == 200


def test_kafka_kcat_reads_http_events_and_derived_streams_byte_for_byte() -> None:
    lines = example_lines()[:2000]
    with KafkaServer() as server:
        server.sql("CREATE STREAM access (event_id TEXT) PARTITIONS 3")
        server.sql("CREATE STREAM derived AS SELECT * FROM access")
        stored = [line for line in lines if line.startswith(b"{") and line.endswith(b"}")]
        assert server.post("access", b"\n".join(stored))[1]["accepted"] == len(stored)
        assert b'topic "access" with 3 partitions' in kcat(server.kafka, "-L")
        wait_for(lambda: server.sql("SELECT count(*) FROM derived") == [[len(stored)]], "the derived stream")
        for topic in "access", "derived":
            read = kcat(server.kafka, "-C", "-t", topic, "-e", "-q", "-X", "check.crcs=true")
            assert sorted(read.splitlines()) == sorted(stored)


def test_kafka_settings_are_checked() -> None:
    for variables, want in (({"LISTEN": "0.0.0.0:9092"}, "other machines can reach this address"),
                            ({"LISTEN": "127.0.0.1:9092", "TLS": "true"}, "needs tls.cert_file"),
                            ({"ADVERTISE": "0.0.0.0:9092"}, "an address that clients can reach"),
                            ({"LISTEN": "127.0.0.1:9092", "GROUP_SESSION_TIMEOUT": "5s"}, "must be shorter than"),
                            ({"GROUP_HEARTBEAT_INTERVAL": "1h"}, "a duration from 50ms to 30m"),
                            ({"PARTITIONS": "257"}, "a number from 1 to 256")):
        env = {"WEIR_KAFKA_" + name: value for name, value in variables.items()}
        done = subprocess.run([harness.WEIR, "config", "check"], env=env, capture_output=True, text=True)
        assert done.returncode != 0 and want in done.stderr, done


def test_kafka_api_versions_of_the_future_get_the_table_in_version_0() -> None:
    with KafkaServer() as server:
        wire = Wire(server.kafka)
        code, table = wire.ask(kafka.API_VERSIONS, 99, b"\0\0\0", "h[hhh]")
        assert code == 35 and [18, 0, 4] in table and [1, 4, 13] in table
        assert wire.ask(kafka.API_VERSIONS, 0, b"", "h[hhh]") == [0, table]
        _, code, _, _, host, port = wire.ask(kafka.FIND_COORDINATOR, 1, pack("Sb", "transaction", 1), "ihSiSi")
        assert code == 0 and f"{host}:{port}" == server.kafka


def test_kafka_fetch_and_offsets_at_their_edges() -> None:
    with KafkaServer() as server:
        with_numbers(server)
        wire = Wire(server.kafka)
        assert wire.offset_at("s", -1) == (0, 30) and wire.offset_at("s", -2) == (0, 0)
        assert wire.offset_at("s", 1_700_000_012_001) == (0, 13) and wire.offset_at("s", 1_800_000_000_000) == (0, -1)
        assert wire.fetch("s", 15) == (0, 30, [range(10, 20), range(20, 30)])
        assert wire.fetch("s", 0, bytes_max=1) == (0, 30, [range(10)])
        assert wire.fetch("s", 30, wait_ms=20) == (0, 30, [])
        assert [wire.fetch("s", 31)[0], wire.fetch("s", -5)[0], wire.fetch("S", 0)[0]] == [1, 1, 3]
        epoch = wire.metadata("s")["partitions"]["s"][0][3]
        assert [wire.fetch("s", 0, epoch=epoch + more)[0] for more in (-1, 0, 1)] == [74, 0, 75]

        # A commit wakes a waiting fetch, and the request behind it keeps its place.
        wire.send_fetch("s", 30, wait_ms=30_000)
        wire.send(kafka.API_VERSIONS, 0, b"")
        with_numbers(server, 1)
        assert wire.fetched() == (0, 40, [range(30, 40)]) and wire.receive("h[hhh]")[0] == 0
        for end in range(41, 61):  # what was acknowledged is never beyond the end
            server.post("s", '{"at": 1700000000000}')
            assert wire.fetch("s", end)[0] == 0 and wire.offset_at("s", -1) == (0, end)


def test_kafka_a_restore_keeps_the_ids_and_tells_where_the_old_epoch_ended() -> None:
    with tempfile.TemporaryDirectory() as folder:
        with KafkaServer() as server:
            with_numbers(server, 2)
            before = Wire(server.kafka).metadata("s")
            assert Wire(server.kafka).commit("g", "s", 7) == 0
            assert server.cli("backup", "create", folder + "/backup").returncode == 0
            assert server.cli("backup", "restore", "--resume", folder + "/backup",
                              "--data", folder + "/d").returncode == 0
        with KafkaServer(data=folder) as server:
            with_numbers(server, 3)
            wire = Wire(server.kafka)
            after = wire.metadata("s")
            old, new = (said["partitions"]["s"][0][3] for said in (before, after))
            assert after["cluster"] == before["cluster"] and new > old
            assert [wire.epoch_end("s", epoch) for epoch in (old, new, new + 1)] == [20, 50, -1]
            assert wire.committed("g") == {"s": (7, "")}


def test_kafka_topics_are_created_altered_and_deleted() -> None:
    with KafkaServer(env={"WEIR_KAFKA_PARTITIONS": "2"}) as server:
        wire = Wire(server.kafka)
        assert wire.metadata("auto")["codes"] == {"auto": 3}
        assert len(wire.metadata("auto", create=True)["partitions"]["auto"]) == 2
        assert wire.metadata("AUTO", "a/b", "sys.x", create=True)["codes"] == {"AUTO": 17, "a/b": 17, "sys.x": 17}
        assert wire.create("t", 3, retention_ms="86400000") == 0
        assert [wire.create("t"), wire.create("T"), wire.create("u", 0), wire.create("u", nope="1")] == [36, 17, 37, 40]

        def settings() -> object:
            return json.loads(server.request("GET", "/v1/streams/t")[2])["settings"]["retain"]

        def alter(name: str, operation: int, value: str | None) -> object:
            body = pack("Ab", [pack("bSA", 2, "t", [pack("SbS", name, operation, value)])], False)
            return wire.ask(kafka.ALTER_CONFIGS, 0, body, "i[hSbS]")[1][0][0]
        assert settings() == "1d"
        assert alter("retention.ms", 1, None) == 0 and settings() == "7d"
        assert alter("cleanup.policy", 2, "compact") == 0 and settings() == "7d"
        assert alter("cleanup.policy", 3, "delete") == 0 and settings() == "FOREVER"
        assert alter("retention.ms", 2, "1") == 40

        server.sql("CREATE MATERIALIZED VIEW v AS SELECT key, count(*) AS n FROM t GROUP BY key")
        assert [wire.delete("t"), wire.delete("auto"), wire.delete("auto"), wire.create("v")] == [44, 0, 3, 17]
    with KafkaServer(env={"WEIR_STREAMS_UNDECLARED": "deny"}) as server:
        assert Wire(server.kafka).metadata("auto", create=True)["codes"] == {"auto": 3}


def test_kafka_keys_have_their_roles_and_scopes_and_are_revoked() -> None:
    keys = {"ops": 'role = "admin"', "till": 'role = "sender"', "shop": 'role = "reader", streams = ["shop*"]',
            "app": 'role = "writer", streams = ["shop*"], groups = ["app-*"]'}
    with tempfile.TemporaryDirectory() as folder:
        cert, cert_key = certificate(folder)

        def configure(more: str = "") -> None:
            rows = [f'{{ name = "{name}", sha256 = "{hashlib.sha256(name.upper().encode()).hexdigest()}", {rest} }}'
                    for name, rest in keys.items()]
            with open(folder + "/weir.toml", "w") as file:
                file.write(f"[auth]\nkeys = [{', '.join(rows)}]\n{more}")
        configure()
        with KafkaServer(["--config", folder + "/weir.toml"]) as server:
            ops, till, shop, app, stranger, impostor, old = (Wire(server.kafka) for _ in range(7))
            stranger.send(kafka.METADATA, 1, pack("A", None))
            assert stranger.is_closed_by_server()
            assert impostor.log_in("ops", "TILL") == 58 and impostor.is_closed_by_server()
            assert old.ask(kafka.SASL_HANDSHAKE, 0, pack("S", "GSSAPI"), "h[S]")[0] == 33
            assert old.ask(kafka.SASL_HANDSHAKE, 0, pack("S", "PLAIN"), "h[S]")[0] == 0
            old.socket.sendall(pack("B", "\0ops\0OPS"))
            assert old.input.read(4) == bytes(4) and old.metadata()["codes"] == {}
            for name, wire in zip(("ops", "till", "shop", "app"), (ops, till, shop, app)):
                assert wire.log_in(name, name.upper()) == 0

            assert [ops.create("pay"), app.create("shop1"), app.create("x"), shop.create("shop2")] == [0, 0, 29, 29]
            assert shop.metadata()["codes"] == {"shop1": 0}
            assert shop.metadata("pay", "none", "shop3", create=True)["codes"] == {"pay": 29, "none": 29, "shop3": 3}
            assert [wire.fetch("pay", 0)[0] for wire in (ops, till, shop)] == [0, 29, 29]
            assert [wire.commit("shop-g", "shop1", 0) for wire in (shop, app, till)] == [0, 30, 30]
            assert [app.commit("app-g", "shop1", 0), app.commit("app-g", "pay", 0)] == [0, 29]
            assert ops.commit("app-g", "pay", 0) == 0 and list(app.committed("app-g")) == ["shop1"]
            assert [wire.groups() for wire in (ops, app, till)] == [["app-g", "shop-g"], ["app-g"], []]
            assert [app.delete("shop1"), ops.delete("none")] == [29, 3]

            as_app = {"Authorization": "Bearer APP"}
            listed = json.loads(server.request("GET", "/v1/groups", headers=as_app)[2])["groups"]
            assert [(group["name"], group["streams"]) for group in listed] == [("app-g", ["shop1"])]
            assert server.request("DELETE", "/v1/groups/shop-g", headers=as_app)[0] == 403
            assert server.request("POST", "/v1/groups/app-g/reset?to=end&stream=pay", headers=as_app)[0] == 404
            assert b"pay" not in server.request("POST", "/v1/sql", "SELECT * FROM sys.group_offsets", as_app)[2]

            del keys["shop"]
            configure()
            assert server.request("POST", "/v1/config/reload", headers={"Authorization": "Bearer OPS"})[0] == 200
            assert shop.is_closed_by_server() and app.groups() == ["app-g"]

        configure(f'[tls]\ncert_file = "{cert}"\nkey_file = "{cert_key}"\n[kafka]\ntls = true\n')
        with KafkaServer(["--config", folder + "/weir.toml"]) as server:
            settings = ["security.protocol=sasl_ssl", f"ssl.ca.location={cert}", "sasl.mechanism=PLAIN",
                        "sasl.username=ops", "sasl.password=OPS"]
            assert b"1 brokers" in kcat(server.kafka, "-L", *(word for one in settings for word in ("-X", one)))


def test_kafka_garbage_costs_only_its_own_connection() -> None:
    with KafkaServer() as server:
        good = Wire(server.kafka)
        header = pack("hhiS", kafka.METADATA, 1, 1, "x")
        garbage = [b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\x00", b"\xff" * 4, bytes(4), pack("i", (64 << 20) + 1),
                   pack("B", b"\0"), pack("B", header + pack("i", 2 ** 31 - 1)), pack("B", pack("hhiS", 71, 0, 1, "x")),
                   pack("B", pack("hhiS", kafka.FETCH, 3, 1, "x"))]
        for bytes_sent in garbage:
            bad = Wire(server.kafka)
            bad.socket.sendall(bytes_sent)
            assert bad.is_closed_by_server(), bytes_sent
        assert good.metadata()["controller"] == 1
        assert server.metric('weir_kafka_closed_total{reason="protocol"}') == len(garbage)


def test_kafka_idle_and_stuck_consumers_hold_little_and_slow_nobody() -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if limit < 4096:
        raise Skip("the system allows fewer than 4,096 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    with KafkaServer() as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        event = json.dumps({"text": os.urandom(250_000).hex()})
        assert server.post("s", "\n".join([event] * 18))[0] == 200
        assert Wire(server.kafka).offset_at("s", -1) == (0, 18)
        before = resident_bytes(server)
        idle = [Wire(server.kafka) for _ in range(1000)]
        for wire in idle:
            wire.send_fetch("s", 18, wait_ms=30_000)
        wait_for(lambda: server.metric('weir_kafka_requests_total{request="Fetch"}') == 1000, "all fetches")
        assert resident_bytes(server) - before < 40 << 20
        for wire in idle:
            wire.close()
        wait_for(lambda: server.metric("weir_kafka_connections") == 0, "closed connections")

        stuck = [Wire(server.kafka) for _ in range(30)]
        for wire in stuck * 3:
            wire.send_fetch("s", 0, bytes_max=50 << 20)
        wait_for(lambda: server.metric('weir_kafka_requests_total{request="Fetch"}') >= 1030, "more fetches")
        wait_for(lambda: server.metric("weir_kafka_sent_bytes_total") > 48 << 20, "responses that nobody reads")
        assert server.post("s", event)[0] == 200 and Wire(server.kafka).offset_at("s", -1) == (0, 19)
        assert server.request("GET", "/metrics")[0] == 200
        assert resident_bytes(server) - before < 200 << 20
        for wire in stuck:
            wire.close()


def test_kafka_large_requests_take_turns_within_the_memory_budget() -> None:
    with KafkaServer() as server:
        forget_peak_memory(server.pid())
        before, padding = peak_memory(server.pid()), bytes(10 << 20)
        wires = [Wire(server.kafka) for _ in range(12)]
        with ThreadPoolExecutor(len(wires)) as pool:
            codes = pool.map(lambda wire: wire.ask(kafka.API_VERSIONS, 0, padding, "h[hhh]")[0], wires)
            assert Wire(server.kafka).metadata()["controller"] == 1
            assert list(codes) == [0] * len(wires)
        assert peak_memory(server.pid()) - before < 90 << 20


def test_kafka_a_stop_answers_those_who_wait() -> None:
    with KafkaServer() as server:
        with_numbers(server, 1)
        member, fetching, joining = (Wire(server.kafka) for _ in range(3))
        member.join_alone("g", "s")
        fetching.send_fetch("s", 10, wait_ms=30_000)
        joining.send(kafka.JOIN_GROUP, 0, pack("SiSSA", "g", 600_000, "", "consumer", [pack("SB", "range", b"")]))
        for name, count in ("Fetch", 1), ("JoinGroup", 2):
            wait_for(lambda: server.metric(f'weir_kafka_requests_total{{request="{name}"}}') == count, name)
        assert server.stop() == 0
        assert fetching.fetched() == (0, 10, []) and joining.receive("hiSSS[SB]")[0] == 16
