"""Keys in the catalog, and logins by cookie."""
import base64
import contextlib
import hashlib
import http.server
import json
import os
import shutil
import ssl
import subprocess
import tempfile
import threading
import urllib.parse

from support import harness
from support.harness import Server, wait_for
from support.kafka_port import Wire, kafka_address
from support.logins import KEYS, OWN_PAGE, add_key, bearer, key_command, log_in, rows, status_for
from support.neighbours import certificate
from support.networks import ForwardProxy, Http
from support.postgres import PostgresServer, connect, driver
from support.sharded import Sharded
from support.tls import TlsServer


def write_keys(path, **roles):
    """Each key's secret is its name."""
    with open(path, "w") as file:
        file.write("[auth]\nkeys = [\n")
        for name, role in roles.items():
            digest = hashlib.sha256(name.encode()).hexdigest()
            file.write(f'{{ name = "{name}", role = "{role}", sha256 = "{digest}" }},\n')
        file.write("]\n")


def test_a_stored_key_and_its_login_end_together():
    with Server(env=KEYS) as server:
        def status(method, path, headers, body=None):
            return server.request(method, path, body, headers)[0]

        for name in ("shop", "payroll"):
            assert status("POST", "/v1/sql", bearer("ops"), f"CREATE STREAM {name} (id TEXT)") == 200
            board = {"title": name, "tiles": [{"title": "n", "sql": f"SELECT count(*) FROM {name}"}]}
            assert status("PUT", "/v1/dashboards/" + name, bearer("ops"), json.dumps(board)) == 200
        key = add_key(server, "team?role=admin&streams=shop")
        assert [status("GET", "/v1/streams/" + name, bearer(key)) for name in ("shop", "payroll")] == [200, 404]
        assert [status("GET", "/v1/dashboards/" + name, bearer(key)) for name in ("shop", "payroll")] == [200, 404]
        assert status("POST", "/v1/keys/more?role=admin", bearer(key)) == 403
        assert status("POST", "/v1/sql", bearer(key), "SELECT * FROM sys.keys") == 403
        for name in ("ops", "team"):
            assert status("POST", f"/v1/keys/{name}?role=reader", bearer("ops")) == 409

        answer = server.request("POST", "/login", None, bearer(key))
        headers = {name.lower(): value for name, value in answer[1].items()}
        assert "HttpOnly; SameSite=Strict" in headers["set-cookie"]
        cookie = {"Cookie": headers["set-cookie"].split(";")[0]}
        assert status("GET", "/v1/streams", cookie | OWN_PAGE) == 200
        assert status("GET", "/v1/streams", cookie) == 401
        assert status("GET", "/v1/streams", cookie | {"Origin": "http://127.0.0.1:1"}) == 403
        assert status("POST", "/login", cookie | OWN_PAGE) == 400

        assert status("DELETE", "/v1/keys/team", bearer("ops")) == 200
        wait_for(lambda: status("GET", "/v1/streams", bearer(key)) == 401, "the end of the key")
        assert status("GET", "/v1/streams", cookie | OWN_PAGE) == 401


def test_a_server_without_keys_stores_none():
    with Server() as server:
        assert server.request("POST", "/v1/keys/first?role=admin")[0] == 409


def test_keys_by_command_outlast_a_restart_and_old_secrets_stay_dead():
    with Server(env=KEYS) as server:
        def add(*words):
            done = key_command(server, "add", *words)
            assert done.returncode == 0, done
            return done.stdout.splitlines()[0]

        old = add("team", "--role", "reader", "--streams", "shop_*", "--expires", "90d")
        old_login = log_in(server, old)
        listed = key_command(server, "ls").stdout
        assert "team" in listed and "shop_*" in listed and old not in listed, listed
        removed = [key_command(server, "rm", name).returncode == 0 for name in ("team", "team", "ops")]
        assert removed == [True, False, False]
        new = add("team", "--role", "admin")
        kept, ended = log_in(server, new), log_in(server, new)
        assert server.request("DELETE", "/login", None, ended)[0] == 200
        brief = add("brief", "--role", "reader", "--expires", "1s")
        wait_for(lambda: status_for(server, bearer(brief)) == 401, "the key expires")
        assert b"the API key brief expired at" in server.request("GET", "/v1/streams", None, bearer(brief))[2]

        callers = [bearer(new), kept, bearer(old), old_login, ended, bearer(brief), {}]
        assert [status_for(server, one) for one in callers] == [200] * 2 + [401] * 5
        server.kill()
        server.start()
        assert [status_for(server, one) for one in callers] == [200] * 2 + [401] * 5
        for wrong in ("streams=", "streams=,", "groups=", "expires=", "expires=2020-01-01", "stream=shop"):
            assert server.request("POST", "/v1/keys/x?role=admin&" + wrong, None, bearer("ops"))[0] == 400, wrong


def test_the_login_cookie_is_secure_over_tls():
    with TlsServer(env=KEYS) as server:
        assert server.request("POST", "/login", None, bearer("ops"))[1]["set-cookie"].endswith("; Secure")


def test_a_removed_key_loses_its_kafka_and_postgres_connections():
    with PostgresServer(["--kafka", "127.0.0.1:0"], env=KEYS) as server, open(server.log.name) as log:
        for name in ("shop", "payroll"):
            rows(server, "ops", f"CREATE STREAM {name} (id TEXT)")
        key = add_key(server, "team?role=reader&streams=shop")
        with contextlib.closing(Wire(kafka_address(log.read()))) as wire, \
                contextlib.closing(connect(server.postgres, "team", password=key)) as session:
            def has_ended():
                try:
                    session.execute("SELECT count(*) FROM shop")
                except driver().OperationalError:
                    return True
                return False

            assert wire.log_in("team", key) == 0
            assert [wire.metadata(name)["codes"][name] == 0 for name in ("shop", "payroll")] == [True, False]
            assert not has_ended()
            assert key_command(server, "rm", "team").returncode == 0
            add_key(server, "team?role=admin")
            assert wire.is_closed_by_server()
            wait_for(has_ended, "the end of the session")


def test_stored_keys_are_off_while_the_settings_have_no_admin():
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "weir.toml")
        write_keys(path, ops="admin")
        with Server(extra=["--config", path]) as server:
            key = add_key(server, "team?role=admin")
            login = log_in(server, key)
            write_keys(path)
            assert server.request("POST", "/v1/config/reload", None, bearer("ops"))[0] != 200
            assert status_for(server, {}) == 401
            write_keys(path, guest="reader")
            assert b"has no admin key" in server.cli("config", "check", "--config", path).stderr
            server.stop()
            server.start()
            callers = [bearer("guest"), bearer(key), login, {}]
            assert [status_for(server, one) for one in callers] == [200, 401, 401, 401]


def test_a_server_with_stored_keys_does_not_fall_open():
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "weir.toml")
        write_keys(path, ops="admin")
        with Server(extra=["--config", path]) as server:
            add_key(server, "team?role=reader")
            server.stop()
            refused = subprocess.run([harness.WEIR, "serve", "--data", server.data + "/d", "--http", "127.0.0.1:0"],
                                     capture_output=True, text=True, timeout=120)
            assert refused.returncode != 0 and "has stored API keys" in refused.stderr, refused.stderr
            with open(path, "w") as file:
                file.write('[auth]\nmode = "none"\n')
            server.start()
            assert status_for(server, {}) == 200


def test_a_restored_backup_with_stored_keys_does_not_fall_open():
    with tempfile.TemporaryDirectory() as folder, Server(env=KEYS) as server:
        for name in ("plain", "keyed"):
            if name == "keyed":
                add_key(server, "team?role=reader")
            backup, data = f"{folder}/{name}.backup", f"{folder}/{name}"
            env = dict(os.environ, WEIR_SERVER=f"http://127.0.0.1:{server.port}", WEIR_API_KEY="ops")
            for words in (["create", backup], ["restore", backup, "--data", data]):
                subprocess.run([harness.WEIR, "backup", *words], env=env, capture_output=True, timeout=120, check=True)
        assert not os.path.exists(f"{folder}/plain/weir.keys-required")
        refused = subprocess.run([harness.WEIR, "serve", "--data", f"{folder}/keyed", "--http", "127.0.0.1:0"],
                                 capture_output=True, text=True, timeout=120)
        assert refused.returncode != 0 and "has stored API keys" in refused.stderr, refused.stderr


def test_a_restore_ends_logins_and_names_the_stored_keys():
    with tempfile.TemporaryDirectory() as folder, Server(env=KEYS) as server:
        def backup(*words):
            env = dict(os.environ, WEIR_SERVER=f"http://127.0.0.1:{server.port}", WEIR_API_KEY="ops")
            return subprocess.run([harness.WEIR, "backup", *words], env=env, capture_output=True, text=True,
                                  timeout=120, check=True).stderr

        key = add_key(server, "team?role=reader")
        add_key(server, "till?role=sender")
        rows(server, "ops", "CREATE STREAM shop (id TEXT)")
        logins = [log_in(server, key), log_in(server, "ops")]
        backup("create", folder + "/b")
        assert key_command(server, "rm", "team").returncode == 0
        server.stop()
        shutil.rmtree(server.data + "/d")
        said = backup("restore", folder + "/b", "--data", server.data + "/d")
        assert "stored API keys: team, till." in said and "logins in the backup have ended" in said, said
        assert server.cli("doctor", "--data", server.data + "/d").returncode == 0
        server.start()
        assert status_for(server, bearer(key)) == 401  # on hold
        assert server.cli("archive", "resume", "--yes", "--api-key", "ops").returncode == 0
        server.kill()
        for _ in range(2):
            server.start()
            assert [status_for(server, one) for one in (*logins, bearer(key))] == [401, 401, 200]
            assert status_for(server, log_in(server, "ops")) == 200
            assert rows(server, "ops", "SELECT count(*) FROM shop") == [[0]]
            server.kill()


def test_a_key_with_a_removed_name_does_not_see_its_queries():
    seen = "SELECT count(*) FROM sys.query_log WHERE sql = 'SELECT 4711'"
    with Server(env=KEYS) as server:
        first = add_key(server, "guest?role=reader")
        rows(server, first, "SELECT 4711")
        wait_for(lambda: rows(server, first, seen) == [[1]], "the query in the log")
        assert server.request("DELETE", "/v1/keys/guest", None, bearer("ops"))[0] == 200
        assert rows(server, add_key(server, "guest?role=reader"), seen) == [[0]]
        assert rows(server, "ops", seen) == [[1]]


def test_a_limited_key_lists_only_its_sinks_and_dashboards():
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "weir.toml")
        with open(path, "w") as file:
            file.write(f'[connections.out]\nurl = "file://{folder}/out"\n')
        with Server(extra=["--config", path], env=KEYS) as server:
            for name in ("shop", "payroll"):
                rows(server, "ops", f"CREATE STREAM {name} (id TEXT)")
                rows(server, "ops", f"CREATE SINK {name}_out FROM {name} INTO out('{name}')")
                board = {"title": name, "tiles": [{"title": "n", "sql": f"SELECT count(*) FROM {name}"}]}
                assert server.request("PUT", "/v1/dashboards/" + name, json.dumps(board), bearer("ops"))[0] == 200
            key = add_key(server, "team?role=reader&streams=shop")
            assert rows(server, key, "SELECT name FROM sys.sinks") == [["shop_out"]]
            boards = server.request("GET", "/v1/dashboards", None, bearer(key))[2]
            assert b"shop" in boards and b"payroll" not in boards, boards
            assert rows(server, key, "SELECT name, json_array_length(tiles) FROM sys.dashboards") == [["shop", 1]]


def test_keys_and_logins_count_in_every_shard():
    with Sharded(env=KEYS, headers=bearer("ops")) as cluster:
        cluster.start()
        first, second = cluster.nodes
        first.headers = second.headers = {}

        def everywhere(headers, status):
            wait_for(lambda: [status_for(node, headers) for node in cluster.nodes] == [status] * 2, f"{status} on all")

        for shard, name in enumerate(("payroll", "shop")):
            rows(first, "ops", f"CREATE STREAM {name} (id TEXT) SHARD {shard}")
            board = {"title": name, "tiles": [{"title": "n", "sql": f"SELECT count(*) FROM {name}"}]}
            assert first.request("PUT", "/v1/dashboards/" + name, json.dumps(board), bearer("ops"))[0] == 200
        key = add_key(second, "team?role=reader&streams=shop")
        kept, ended = log_in(second, key), log_in(first, key)
        assert second.request("DELETE", "/login", None, ended)[0] == 200
        assert rows(second, "ops", "SELECT name FROM sys.keys ORDER BY name") == [["ops"], ["team"]]
        for headers, status in ((bearer(key), 200), (kept, 200), (ended, 401)):
            everywhere(headers, status)
        for node in cluster.nodes:
            assert rows(node, key, "SELECT name, (SELECT count(*) FROM shop) FROM sys.dashboards") == [["shop", 0]]
        second.kill()
        second.start()
        second.wait_for_output("ready in")
        everywhere(kept, 200)
        assert key_command(second, "rm", "team").returncode == 0
        everywhere(bearer(key), 401)
        everywhere(kept, 401)


def test_the_provider_gets_a_client_secret_with_any_characters():
    secret, seen = "a%b&c+d:e=", []

    class Provider(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            body = json.dumps({"issuer": issuer, "authorization_endpoint": issuer, "token_endpoint": issuer}).encode()
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            pair = base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
            seen.append([urllib.parse.unquote_plus(part) for part in pair.split(":")])
            self.do_GET()

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Provider) as provider, tempfile.NamedTemporaryFile("w") as file:
        threading.Thread(target=provider.serve_forever, args=(0.01,), daemon=True).start()
        issuer = f"http://127.0.0.1:{provider.server_port}/"
        print(secret, file=file, flush=True)
        oidc = {"ISSUER": issuer, "CLIENT_ID": "weir", "CLIENT_SECRET_FILE": file.name, "GROUPS": "ops=admin"}
        with Server(env=KEYS | {"WEIR_AUTH_OIDC_" + name: value for name, value in oidc.items()}) as server:
            _, headers, body = server.request("POST", "/sso", None, {"Origin": f"http://127.0.0.1:{server.port}"})
            state = urllib.parse.parse_qs(json.loads(body)["url"])["state"][0]
            server.request("GET", "/sso?code=c&state=" + state, None, {"Cookie": headers["set-cookie"].split(";")[0]})
        provider.shutdown()
    assert seen == [["weir", secret]]


def test_the_provider_is_reached_through_the_proxy():
    class Provider(Http):
        def get_request(self):
            client, address = super().get_request()
            return tls.wrap_socket(client, server_side=True), address

        def answer(self, request):
            return 200, json.dumps({"issuer": issuer, "authorization_endpoint": issuer + "/authorize"})

    with tempfile.TemporaryDirectory() as folder, Provider() as provider, ForwardProxy(provider.port) as proxy:
        issuer, (cert, key) = f"https://id.localhost:{provider.port}", certificate(folder, host="id.localhost")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cert, key)
        oidc = {"ISSUER": issuer, "CLIENT_ID": "weir", "CA_FILE": cert, "GROUPS": "ops=admin"}
        env = {"WEIR_AUTH_OIDC_" + name: value for name, value in oidc.items()}
        with Server(env=KEYS | env | {"https_proxy": proxy.login_url, "no_proxy": "a.example"}) as server:
            def begin():
                return server.request("POST", "/sso", None, {"Origin": f"http://127.0.0.1:{server.port}"})[2].decode()
            assert json.loads(begin())["url"].startswith(issuer + "/authorize?") and proxy.asked == [provider.port]
            proxy.ports = ()
            assert "add it to NO_PROXY" in begin()
