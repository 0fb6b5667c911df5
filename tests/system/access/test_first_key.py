"""The first key of a server, made with the one-time token in its data directory."""
import concurrent.futures
import hashlib
import json
import os
import pathlib
import stat
import subprocess
import tempfile

from support import harness
from support.harness import Server
from support.keys import Client
from support.three_nodes import Cluster

OTHER_ADMIN = {"WEIR_AUTH_KEYS": f"boss:admin:{hashlib.sha256(b'boss').hexdigest()}"}


def token_file(server):
    return pathlib.Path(server.data, "d", "weir.token")


def redeem(server, token, name="ops"):
    status, _, answer = server.request("POST", "/v1/first-key", json.dumps({"name": name, "token": token}))
    return status, json.loads(answer)


def first_admin(server):
    status, answer = redeem(server, token_file(server).read_text())
    assert status == 200, answer
    return Client(server, answer["key"])


def is_open(server):
    return server.request("GET", "/v1/streams")[0] == 200


def assert_does_not_start(data, why, *more):
    done = subprocess.run([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0", *more],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode != 0 and why in done.stderr, done
    assert not os.path.exists(os.path.join(data, "weir.token"))


def test_first_key_needs_the_token_and_closes_the_server_for_good():
    with Server() as server:
        file = token_file(server)
        token = file.read_text()
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        hint = server.cli("key", "add", "ops", "--role", "admin").stderr.decode()
        assert "senders without a key will stop" in hint and f"--token-file {file}" in hint, hint
        assert server.cli("key", "add", "ops", "--role", "reader", "--token-file", file).returncode != 0
        assert [redeem(server, wrong)[0] for wrong in ("", token[:-2], None)] == [403, 403, 400]
        assert redeem(server, token, "root")[0] == 400 and is_open(server)

        made = server.cli("key", "add", "ops", "--role", "admin", "--token-file", file)
        assert made.returncode == 0 and b"without a key are refused" in made.stderr, made
        assert "stored_key_off" not in pathlib.Path(server.log.name).read_text()
        admin = Client(server, made.stdout.decode().strip())
        assert not is_open(server) and not file.exists() and redeem(server, token, "second")[0] == 409
        sender = Client(server, json.loads(admin.ask("POST", "/v1/keys/till?role=sender")[1])["key"])
        assert admin.sql("SELECT name, origin, state FROM sys.keys ORDER BY name") == \
            [["ops", "first", "active"], ["till", "catalog", "active"]]
        audit = str(admin.sql("SELECT * FROM sys.audit"))
        assert "first_key" in audit and token.strip() not in audit
        assert admin.ask("DELETE", "/v1/keys/ops")[0] == 409
        assert admin.ask("POST", "/v1/config/reload")[0] == 200 and not is_open(server)

        server.kill()
        server.start()
        assert not is_open(server) and not file.exists()
        assert admin.get("/v1/streams") and sender.send("orders")[0] == 200
        server.stop()
        data = str(file.parent)
        assert admin.key not in pathlib.Path(data, "weir.first-key").read_text()
        assert_does_not_start(data, "only this node has the first key", "--cluster", "n1@127.0.0.1:1",
                              "--advertise", "127.0.0.1:1")
        pathlib.Path(data, "weir.first-key").write_text("ops\n")
        assert_does_not_start(data, "weir.first-key is damaged")
        os.remove(os.path.join(data, "weir.first-key"))
        assert_does_not_start(data, "has stored API keys")


def test_first_key_is_made_once_and_only_with_the_token_of_this_start():
    with Server() as server:
        old = token_file(server).read_text()
        server.stop()
        server.start()
        assert redeem(server, old)[0] == 403
        token = token_file(server).read_text()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            statuses = pool.map(lambda n: redeem(server, token, f"ops{n}")[0], range(4))
        assert sorted(statuses) == [200, 409, 409, 409]


def test_first_key_is_not_made_if_the_settings_cannot_be_read_again():
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as settings, \
            Server(extra=["--config", settings.name]) as server:
        for text in ("nonsense", 'auth.mode = "none"'):
            pathlib.Path(settings.name).write_text(text)
            status, answer = redeem(server, token_file(server).read_text())
            assert status in (400, 409) and "no key was made" in answer["detail"] and is_open(server), answer
        assert server.request("GET", "/v1/first-key")[0] == 409
        pathlib.Path(settings.name).write_text("")
        assert server.request("POST", "/v1/config/reload")[0] == 200
        assert first_admin(server).sql("SELECT name FROM sys.keys") == [["ops"]]


def test_first_key_can_be_removed_once_the_settings_have_an_admin_and_stays_removed():
    with Server() as server:
        first = first_admin(server)
        server.stop()
        server.env.update(OTHER_ADMIN)
        server.start()
        assert first.sql("SELECT origin FROM sys.keys WHERE name = 'ops'") == [["catalog"]]
        assert Client(server, "boss").ask("DELETE", "/v1/keys/ops")[0] == 200
        assert first.ask("GET", "/v1/streams")[0] == 401
        server.stop()
        assert_does_not_start(os.path.join(server.data, "d"), "has stored API keys")


def test_first_key_keeps_a_restored_backup_from_starting_open():
    with Server() as server, tempfile.TemporaryDirectory() as folder:
        key = pathlib.Path(folder, "key")
        key.touch(0o600)
        key.write_text(first_admin(server).key)
        assert server.cli("backup", "create", f"{folder}/b", "--api-key-file", key).returncode == 0
        restored = server.cli("backup", "restore", f"{folder}/b", "--data", f"{folder}/d")
        assert restored.returncode == 0 and b"stored API keys: ops" in restored.stderr, restored
        assert_does_not_start(f"{folder}/d", "has stored API keys")


def test_first_key_is_not_offered_with_keys_or_in_a_cluster():
    for env in (OTHER_ADMIN, {"WEIR_AUTH_MODE": "none"}):
        with Server(env=env) as server:
            assert not token_file(server).exists() and redeem(server, "")[0] == 409
    with Cluster() as cluster:
        cluster.start()
        node = cluster.nodes[0]
        status, answer = redeem(node, "")
        assert status == 409 and "settings of every node" in answer["detail"], answer
        assert not os.path.exists(os.path.join(node.dir, "weir.token"))


def test_a_limited_key_runs_a_saved_query_with_parameters_from_the_command_line():
    with Server() as server:
        admin = first_admin(server)
        for name in "own", "other":
            admin.sql(f"CREATE STREAM {name} (site INTEGER)")
            admin.sql(f"INSERT INTO {name} VALUES (1), (2)")
            admin.sql(f"CREATE QUERY of_{name} (:site INTEGER) AS SELECT site FROM {name} WHERE site = :site")
        key = json.loads(admin.ask("POST", "/v1/keys/backend?role=reader&streams=own")[1])["key"]
        own, other = (server.cli("query", "run", name, "site=2", "-o", "csv", f"--api-key={key}")
                      for name in ("of_own", "of_other"))
        assert own.stdout == b"site\n2\n", own
        assert other.returncode == 5 and not other.stdout, other
        for name in "own", "other":
            admin.sql(f"CREATE QUERY all_{name} AS SELECT count(*) AS n FROM {name}")
        own, other, greedy = (server.cli("query", "run", *words, "-o", "csv", f"--api-key={key}")
                              for words in (["all_own"], ["all_other"], ["all_own", "--timeout", "1h"]))
        assert own.stdout == b"n\n2\n", own
        assert (other.returncode, greedy.returncode) == (5, 4), (other, greedy)
