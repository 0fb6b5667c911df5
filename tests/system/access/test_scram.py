"""SCRAM on the Kafka and PostgreSQL ports, with kcat, confluent-kafka, psql, psycopg and single messages."""
import base64
import hashlib
import hmac
import os
import subprocess
import tempfile

from support import harness
from support.harness import PATIENCE, wait_for
from support.kafka import confluent_kafka
from support.kafka_port import SASL_AUTHENTICATE, SASL_HANDSHAKE, KafkaServer, Wire, kafka_address, kcat, pack
from support.logins import KEYS, add_key, bearer, key_command, rows
from support.neighbours import program
from support.postgres import PostgresServer, connect, driver, port_in, state
from support.sharded import Sharded

MECHANISMS = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}
FAILED = 58  # SASL_AUTHENTICATION_FAILED


def verifier_of(key):
    done = subprocess.run([harness.WEIR, "key", "scram"], input=key, capture_output=True, text=True, timeout=120)
    return done.stdout.strip() if done.returncode == 0 else done.returncode


def entry(name, key, more=""):
    return f"{name}:reader:{hashlib.sha256(key.encode()).hexdigest()}{more}"


def log_of(server):
    with open(server.log.name) as log:
        return log.read()


class Scram:
    """A login on a new connection, up to the server's first message. Handshake 0 sends tokens without a header."""

    def __init__(self, address, user, mechanism="SCRAM-SHA-256", version=1):
        self.wire, self.hash, self.version = Wire(address), MECHANISMS[mechanism], version
        assert self.wire.ask(SASL_HANDSHAKE, version, pack("S", mechanism), "h[S]")[0] == 0
        self.first = f"n={user},r=ours"
        code, _, self.challenge = self.send("n,," + self.first)
        assert code == 0
        self.fields = dict(field.split("=", 1) for field in self.challenge.split(","))

    def send(self, token):
        if self.version == 1:
            code, message, answer = self.wire.ask(SASL_AUTHENTICATE, 0, pack("B", token), "hSB")
            return code, message, answer.decode()
        self.wire.socket.sendall(pack("B", token))
        return 0, "", self.wire.input.read(int.from_bytes(self.wire.input.read(4), "big")).decode()

    def finish(self, password):
        """Returns the code and the message, after checking the server's signature."""
        salt, rounds = base64.b64decode(self.fields["s"]), int(self.fields["i"])
        salted = hashlib.pbkdf2_hmac(self.hash, password.encode(), salt, rounds)
        own, servers = (hmac.digest(salted, name, self.hash) for name in (b"Client Key", b"Server Key"))
        final = "c=biws,r=" + self.fields["r"]
        said = f"{self.first},{self.challenge},{final}".encode()
        proof = bytes(a ^ b for a, b in zip(own, hmac.digest(hashlib.new(self.hash, own).digest(), said, self.hash)))
        code, message, answer = self.send(f"{final},p={base64.b64encode(proof).decode()}")
        assert answer == ("" if code else "v=" + base64.b64encode(hmac.digest(servers, said, self.hash)).decode())
        return code, message


def test_scram_kcat_and_confluent_kafka_log_in_with_both_hashes():
    confluent = confluent_kafka()
    with KafkaServer(env=KEYS) as server:
        for name in ("shop", "payroll"):
            rows(server, "ops", f"CREATE STREAM {name} (n INTEGER)")
        key = add_key(server, "team?role=writer&streams=shop")
        for count, mechanism in enumerate(MECHANISMS, 1):
            login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism, "sasl.username": "team",
                     "sasl.password": key}
            producer = confluent.Producer(login | {"bootstrap.servers": server.kafka})
            producer.produce("shop", b'{"n":1}')
            assert producer.flush(PATIENCE) == 0 and list(producer.list_topics(timeout=PATIENCE).topics) == ["shop"]
            options = [f"-X{name}={value}" for name, value in login.items()]
            assert kcat(server.kafka, *options, "-C", "-t", "shop", "-e", "-q") == b'{"n":1}\n' * count


def test_scram_fails_alike_for_all_wrong_logins_and_the_log_says_why():
    with KafkaServer(env=KEYS) as server:
        key = add_key(server, "team?role=reader")
        assert rows(server, "ops", "SELECT name FROM sys.keys WHERE scram") == [["team"]]
        answers = set()
        for user, password, why in (("team", "ops", "password is wrong"), ("ops", "ops", "no SCRAM verifier"),
                                    ("nobody", key, "no key has the user's name")):
            def is_logged():  # the log has one such line a second
                login = Scram(server.kafka, user)
                answers.add((*login.finish(password), len(login.challenge)))
                assert login.wire.is_closed_by_server()
                return why in log_of(server)
            wait_for(is_logged, why)
        assert [code for code, _, _ in answers] == [FAILED], answers

        def salts():
            return [Scram(server.kafka, user).fields["s"] for user in ("team", "ops", "nobody", "other")]
        before = salts()
        server.kill()
        server.start()
        assert salts() == before and len(set(before)) == 4

        early, old, late = (Scram(server.kafka, "team", "SCRAM-SHA-512", version) for version in (1, 0, 1))
        early.wire.send(3, 1, pack("A", None))  # Metadata, in the middle of the login
        assert early.wire.is_closed_by_server()
        assert old.finish(key)[0] == 0 and old.wire.metadata()["codes"] == {}
        assert key_command(server, "rm", "team").returncode == 0
        assert old.wire.is_closed_by_server() and late.finish(key)[0] == FAILED
    with KafkaServer() as server:
        assert Wire(server.kafka).ask(SASL_HANDSHAKE, 1, pack("S", "SCRAM-SHA-256"), "h[S]") == [33, [["PLAIN"]]]


def test_scram_psql_and_psycopg_log_in_with_stored_keys_and_keys_of_the_settings():
    secret = "a key, with = and spaces"
    keys = f"{KEYS['WEIR_AUTH_KEYS']},{entry('bi', secret, ':scram=' + verifier_of(secret + chr(10)))}"
    with PostgresServer(env={"WEIR_AUTH_KEYS": keys, "WEIR_POSTGRES_AUTH": "scram"}) as server:
        for name in ("shop", "payroll"):
            rows(server, "ops", f"CREATE STREAM {name} (n INTEGER)")
        key, sender = add_key(server, "team?role=reader&streams=shop"), add_key(server, "till?role=sender")
        done = subprocess.run([program("psql", "postgresql-client"), "-XAtc", "SELECT count(*) FROM payroll",
                               f"postgresql://bi@127.0.0.1:{server.postgres}/weir"], capture_output=True, text=True,
                              env=dict(os.environ, PGPASSWORD=secret), timeout=PATIENCE)
        assert done.stdout == "0\n", done
        with connect(server.postgres, "team", password=key) as session:
            assert [state(session, f"SELECT * FROM {name}") for name in ("shop", "payroll")] == [None, "42P01"]
        for user, password, why in (("team", secret, "authentication failed"), ("ops", "ops", "authentication failed"),
                                    ("nobody", key, "authentication failed"), ("till", sender, "the role reader")):
            try:
                connect(server.postgres, user, password=password)
                raise AssertionError(user + " has logged in")
            except driver().OperationalError as error:
                assert why in str(error), error


def test_scram_a_verifier_in_the_settings_must_be_that_of_its_key():
    assert [verifier_of(wrong) for wrong in ("", "ü", "a\nb", "k" * 1025)] == [2] * 4
    verifier = verifier_of("k" * 1024)
    assert not set(verifier) & set(":, ") and verifier != verifier_of("k" * 1024)
    with tempfile.NamedTemporaryFile("w") as file:
        for key, scram, why in (("k" * 1024, verifier, ""), ("new", verifier, "made from another key"),
                                ("k" * 1024, verifier[:-4], "weir key scram"), ("k" * 1024, "", "weir key scram")):
            digest = hashlib.sha256(key.encode()).hexdigest()
            with open(file.name, "w") as out:
                out.write(f'[auth]\nkeys = [{{ name = "a", role = "admin", sha256 = "{digest}", scram = "{scram}" }}]')
            done = subprocess.run([harness.WEIR, "config", "check", "--config", file.name], capture_output=True,
                                  text=True, timeout=120)
            assert (done.returncode != 0) == bool(why) and why in done.stderr, done


def test_scram_works_in_every_shard():
    ports = {"WEIR_KAFKA_LISTEN": "127.0.0.1:0", "WEIR_POSTGRES_LISTEN": "127.0.0.1:0", "WEIR_POSTGRES_AUTH": "scram"}
    with Sharded(env=KEYS | ports, headers=bearer("ops")) as cluster:
        cluster.start()
        wait_for(lambda: rows(cluster.nodes[1], "ops", "SELECT count(*) FROM sys.nodes WHERE format >= 5") == [[2]],
                 "format 5 in both shards")
        key = add_key(cluster.nodes[1], "team?role=reader")
        made_up = set()
        for node in cluster.nodes:
            address = kafka_address(node.output())
            assert Scram(address, "team").finish(key)[0] == 0
            connect(port_in(node.output()), "team", password=key).close()
            made_up.add(Scram(address, "nobody").fields["s"])
        assert len(made_up) == 1
