"""The addresses, logins and limited users that hosted databases and brokers have."""
import json
import os
import shutil
import socket
import ssl
import tempfile

from support.databases import Postgres, user_of
from support.harness import Server
from support.kafka_port import KafkaServer
from support.neighbours import certificate, free_port
from support.networks import Listener, relay
from support.sinks import has_written, sink_says
from support.targets import Redis, becomes, events, settings

STREAM = "CREATE STREAM s (n INTEGER) PARTITIONS 1"


class PostgresWithTls(Postgres):
    def start(self) -> None:
        self.port = free_port()
        self.address += f" port={self.port}"
        self.certificate, key = certificate(self.folder)
        if self.user:
            shutil.chown(key, self.user)
        self.run("pg_ctl", "start", "-l", "log", "-o",
                 f"-h 127.0.0.1 -p {self.port} -k {self.folder} -c fsync=off -c ssl=on "
                 f"-c ssl_cert_file={self.certificate} -c ssl_key_file={key}")
        self.rows("".join(user_of("sinks.md")))


def said_by_test(server: Server, connection: str) -> str:
    done = server.cli("connection", "test", connection)
    return str((done.stdout + done.stderr).decode())


def test_postgresql_with_verify_full_trusts_the_systems_certificates() -> None:
    with PostgresWithTls() as postgres:
        host = f"127.0.0.1:{postgres.port}"
        url, other = f"postgresql://weir@{host}/postgres?", certificate(postgres.folder, "other")[0]
        good = {"full": url + "sslmode=verify-full", "both": url + "sslmode=verify-full&sslrootcert=system",
                "system": url + "sslrootcert=system&channel_binding=prefer"}
        env = {"HOME": postgres.folder, "WEIR_OUTBOUND_ALLOW": host, **settings(
            None, **good, own=f"{good['full']}&sslrootcert={other}", ca={"url": good["both"], "ca_file": other},
            name=url.replace("127.0.0.1", "other.example") + "hostaddr=127.0.0.1&sslmode=require&sslrootcert=system")}
        with Server(env=env | {"SSL_CERT_FILE": postgres.certificate}) as server:
            for name, address in good.items():
                assert "works" in said_by_test(server, name)
                assert server.request("PUT", "/v1/connections/form", json.dumps({"url": address}))[0] == 200
            assert "certificate verify failed" in said_by_test(server, "own")
            assert "certificate verify failed" in said_by_test(server, "ca")
            assert "does not match host name" in said_by_test(server, "name")
        with Server(env=env) as server:
            assert "certificate verify failed" in said_by_test(server, "full")
            os.mkdir(postgres.folder + "/.postgresql")  # libpq's own place for certificates
            shutil.copy(postgres.certificate, postgres.folder + "/.postgresql/root.crt")
            assert "works" in said_by_test(server, "full")
            assert "certificate verify failed" in said_by_test(server, "both")


def test_postgresql_on_another_machine_needs_tls_unless_its_url_says_otherwise() -> None:
    with PostgresWithTls() as postgres:
        # This is the same server, under a name that does not count as loopback.
        host, port = f"127.1:{postgres.port}", postgres.port
        url, bare = f"postgresql://weir@{host}/postgres", f"postgresql://weir@/postgres?port={port}"
        far = {"far": url, "by_option": bare + "&host=127.1", "by_variable": bare,
               "by_address": bare + "&host=localhost&hostaddr=127.1",
               "by_name": bare + "&host=other.example&hostaddr=127.0.0.1",
               "among": f"postgresql://weir@localhost:{port},{host}/postgres"}
        free = {"trusted": url + "?sslmode=disable", "near": url.replace("127.1", "127.0.0.1"),
                "named": url.replace("127.1", "localhost"), "socket": f"{bare}&host={postgres.folder}"}
        env = {"HOME": postgres.folder, "WEIR_OUTBOUND_ALLOW": f"127.0.0.1:{port}",
               **settings(None, **far, **free)}
        stricter = {"PGSSLMODE": "verify-full", "PGSSLROOTCERT": postgres.certificate}
        with Server(env=env | stricter) as server:
            assert "does not match host name" in said_by_test(server, "by_name")
        with Server(env=env | {"PGHOST": "127.1"}) as server:
            for name in far:
                assert "works" in said_by_test(server, name), name
            assert server.request("PUT", "/v1/connections/form", json.dumps({"url": url}))[0] == 200
            postgres.crash()
            postgres.run("pg_ctl", "start", "-l", "log", "-o",
                         f"-h 127.0.0.1 -p {port} -k {postgres.folder} -c fsync=off -c ssl=off")
            for name in *far, "form":
                assert "write ?sslmode=disable" in said_by_test(server, name), name
            for name in free:
                assert "works" in said_by_test(server, name), name


def test_kafka_logs_in_with_a_client_certificate() -> None:
    def serve(client: socket.socket, *_: object) -> None:
        with context.wrap_socket(client, server_side=True) as secured, \
                socket.create_connection(("127.0.0.1", int(broker.kafka.split(":")[1]))) as upstream:
            relay(secured, upstream)

    with tempfile.TemporaryDirectory() as folder, Listener(serve) as front, \
            KafkaServer(env={"WEIR_KAFKA_ADVERTISE": front.address}) as broker:
        (cert, key), (own_cert, own_key) = certificate(folder), certificate(folder, "client", "client.example")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=own_cert)
        context.load_cert_chain(cert, key)
        context.verify_mode = ssl.CERT_REQUIRED
        right = {"url": "kafka://" + front.address, "cert_file": own_cert, "key_file": own_key}
        with Server(env={"SSL_CERT_FILE": cert, **settings(
                None, out=right, wrong=right | {"key_file": folder + "/none"})}) as server:
            assert "ssl.key.location" in said_by_test(server, "wrong")
            broker.sql(STREAM)
            for statement in [STREAM, "CREATE STREAM back (n INTEGER)", "CREATE SINK a FROM s INTO out('s')",
                              "CREATE SOURCE b FROM out('s') INTO back", "INSERT INTO s VALUES (7)"]:
                server.sql(statement)
            becomes(lambda: server.sql("SELECT n FROM back"), [[7]], "the record")


def test_kafka_sink_does_not_compress_for_event_hubs() -> None:
    class Recorder(socket.socket):
        def sendall(self, data: bytes, flags: int = 0) -> None:
            sent.extend(data)
            super().sendall(data, flags)

    def serve(client: socket.socket, *_: object) -> None:
        with Recorder() as upstream:
            upstream.connect(("127.0.0.1", int(broker.kafka.split(":")[1])))
            relay(client, upstream)

    sent, text = bytearray(), "a" * 2000
    with Listener(serve) as front, KafkaServer(env={"WEIR_KAFKA_ADVERTISE": front.address}) as broker, \
            Server(env=settings(None, kafka=f"kafka://{front.address}",
                                hubs=f"kafka://$ConnectionString@{front.address}")) as server:
        for one in broker, server:
            one.sql(STREAM)
        server.post("s", events([1], text=text))
        for name in "kafka", "hubs":
            server.sql(f"CREATE SINK {name} FROM s INTO {name}('s')")
            has_written(server, name, 1)
            assert (text.encode() in sent) == (name == "hubs")


def test_redis_gets_no_event_twice_while_its_user_may_not_trim() -> None:
    with Redis() as redis, Server(env=settings(None, out=redis.url)) as server:
        redis.ask("ACL", "SETUSER", "default", "-xtrim")
        server.sql(STREAM)
        server.post("s", events(range(3)))
        server.sql("CREATE SINK a FROM s INTO out('events') MAXLEN 100")
        sink_says(server, "error", "can't run this command")
        redis.ask("ACL", "SETUSER", "default", "+xtrim")
        has_written(server, "a", 3)
        assert redis.numbers() == [0, 1, 2]
