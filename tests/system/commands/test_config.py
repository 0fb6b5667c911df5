"""Configuration and API keys."""
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time

from support.harness import ROOT, WEIR, Server, children_of, problem, wait_for

KEYS = {"reader": "read-" + "r" * 30, "writer": "write-" + "w" * 30, "admin": "own-" + "a" * 30}


def auth_config(folder, text=""):
    """A configuration file with a key a role."""
    import hashlib
    path = os.path.join(folder, "weir.toml")
    keys = ", ".join('{ name = "%s", role = "%s", sha256 = "%s" }' % (r, r, hashlib.sha256(k.encode()).hexdigest()) for r, k in KEYS.items())
    with open(path, "w") as f:
        f.write(f"{text}[auth]\nkeys = [{keys}]\n")
    return path


def bearer(role):
    return {"Authorization": "Bearer " + KEYS[role]} if role else {}


def weir(*words, **env):
    """A command without a server: (exit code, stdout, stderr)."""
    done = subprocess.run([WEIR, *words], capture_output=True, text=True, timeout=60, env=dict(os.environ, **env))
    return done.returncode, done.stdout, done.stderr


def test_config_a_flag_wins_over_a_variable_over_the_file_over_the_default():
    folder = tempfile.mkdtemp(prefix="weir-config-")
    try:
        path = os.path.join(folder, "weir.toml")
        with open(path, "w") as f:
            f.write('[node]\nid = "file-1"\n[limits]\nmemory = "256MiB"\ndedup_memory = "8MiB"\n[http]\nlisten = "127.0.0.1:1"\nhosts = ["weir.example"]\n')
        env = {"WEIR_CONFIG": path, "WEIR_LIMITS_MEMORY": "1GiB", "WEIR_HTTP_LISTEN": "127.0.0.1:2", "WEIR_INSECURE": "true"}
        with Server(env=env) as server:          # says --data and --http
            got = {key: (value, origin) for key, value, origin in server.sql("SELECT key, value, origin FROM sys.config")}
            assert got["node.id"] == ("file-1", "file"), got
            assert got["limits.memory"] == ("1GiB", "env") and got["limits.dedup_memory"] == ("8MiB", "file"), got
            assert got["http.listen"] == ("127.0.0.1:0", "flag") and got["node.data_dir"][1] == "flag", got
            assert got["storage.wal_bytes"] == ("1GiB", "default"), got
            assert server.sql("SELECT source, default_value FROM sys.config WHERE origin = 'env' AND key <> 'insecure'") == [["WEIR_LIMITS_MEMORY", "512MiB"]]
            assert server.sql("SELECT source FROM sys.config WHERE key = 'node.id'") == [[path + ":2"]]
            # ... and each is what the server does.
            server.post("t", '{"event_id":"1"}')
            assert server.sql("SELECT leader FROM sys.streams") == [["file-1"]]
            assert server.request("GET", "/livez", headers={"Host": "weir.example"})[0] == 200
            assert server.request("GET", "/livez", headers={"Host": "other.example"})[0] == 421
        code, out, err = weir("config", "print", "--origin", "--node-id", "flag-1", **env)
        assert code == 0 and not err, (code, err)
        lines = {line.split(" = ")[0]: line for line in out.splitlines()}
        assert lines["node.id"].startswith('node.id = "flag-1"') and lines["node.id"].endswith("# flag --node-id"), lines
        assert lines["limits.memory"].endswith("# env WEIR_LIMITS_MEMORY"), lines
        assert lines["limits.dedup_memory"].endswith(f"# file {path}:5"), lines
        assert lines["storage.wal_bytes"].endswith("# default"), lines
        code, out, _ = weir("config", "print", **env)
        again = os.path.join(folder, "again.toml")
        open(again, "w").write(out)
        assert code == 0 and weir("config", "print", "--config", again)[1] == out, "what is printed is a file that says the same"
    finally:
        shutil.rmtree(folder)


def test_config_a_mistake_stops_the_start_and_is_told_with_its_line():
    folder = tempfile.mkdtemp(prefix="weir-config-")
    try:
        path = os.path.join(folder, "weir.toml")
        data = os.path.join(folder, "data")
        for text, want in (
                ('[http]\nlistn = "127.0.0.1:1"\n', ":2: unknown key http.listn; did you mean http.listen?"),
                ('[htp]\nlisten = "127.0.0.1:1"\n', ":2: unknown key htp.listen; did you mean http.listen?"),
                ('[mqtt]\nlisten = "127.0.0.1:1883"\n', ":2: unknown key mqtt.listen; this version has the sections"),
                ("[limits]\n\nmemory = 512\n", ":3: limits.memory = 512: expected a size in quotes, with its unit"),
                ('[limits]\nmemory = "512 mb"\n', ':2: limits.memory = "512 mb": expected a size such as 512MiB, at least 64MiB'),
                ('[limits]\nmemory = "1MiB"\n', ":2: limits.memory = \"1MiB\": expected a size such as 512MiB, at least 64MiB"),
                ('insecure = "no"\n', ":1: insecure = no: expected a boolean (true or false), not a string"),
                ("[http\n", ":1:6: not TOML: "),
                ('[auth]\nkeys = [\n{ name = "a", role = "god", sha256 = "00" }]\n', ":3: auth.keys: expected keys with")):
            open(path, "w").write(text)
            for words in (("serve", "--data", data, "--http", "127.0.0.1:0"), ("config", "check"), ("config", "print")):
                code, out, err = weir(*words, "--config", path)
                assert code == 2 and not out and err.startswith(f"error: {path}{want}"), (text, words, code, err)
            assert not os.path.exists(data)
        open(path, "w").write('[node]\nid = "n9"\n')
        code, out, err = weir("config", "check", "--config", path)
        assert code == 0 and not out and err.startswith(f"good: 1 setting from {path}, "), (code, err)
        code, _, err = weir("config", "check", "--config", os.path.join(folder, "absent.toml"))
        assert code == 2 and "absent.toml: No such file or directory" in err, err
        code, _, err = weir("config", "check", "--config", os.path.join(ROOT, "config", "weir.toml"))
        assert code == 0, err
    finally:
        shutil.rmtree(folder)


def test_config_an_address_that_others_can_reach_needs_keys_or_the_word_insecure():
    folder = tempfile.mkdtemp(prefix="weir-config-")
    try:
        for address in ("0.0.0.0:0", "[::]:0"):
            code, out, err = weir("serve", "--data", os.path.join(folder, "d"), "--http", address)
            assert code == 2 and "there are no API keys" in err and "auth.keys" in err and "insecure = true" in err, (code, err)
        assert not os.path.exists(os.path.join(folder, "d"))

        def serves(words, env, headers):
            log = os.path.join(folder, "log")
            with open(log, "w") as f:
                process = subprocess.Popen([WEIR, "serve", "--data", os.path.join(folder, "d"), "--http", "0.0.0.0:0", *words],
                                           stdout=subprocess.DEVNULL, stderr=f, env=dict(os.environ, **env))
            try:
                wait_for(lambda: "ready in" in open(log).read() or process.poll() is not None, "the server is ready")
                text = open(log).read()
                assert process.poll() is None, text
                port = int(re.search(r"http://0\.0\.0\.0:(\d+)/v1/streams", text).group(1))
                connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
                connection.request("GET", "/v1/streams", headers=headers)
                status = connection.getresponse().status
                connection.close()
                return status, text
            finally:
                process.terminate()
                process.wait(timeout=60)

        assert serves(["--insecure"], {}, {})[0] == 200
        path = auth_config(folder)
        assert serves(["--config", path], {}, {})[0] == 401
        status, text = serves([], {"WEIR_CONFIG": path}, bearer("reader"))
        assert status == 200 and "unencrypted" in text, (status, text)
        # Nobody is asked for keys that are switched off: they count as none.
        code, _, err = weir("serve", "--data", os.path.join(folder, "d"), "--http", "0.0.0.0:0", WEIR_CONFIG=path, WEIR_AUTH_MODE="none")
        assert code == 2 and "there are no API keys" in err, err
    finally:
        shutil.rmtree(folder)


def test_auth_every_route_wants_its_role():
    folder = tempfile.mkdtemp(prefix="weir-auth-")
    try:
        with Server(extra=["--config", auth_config(folder)]) as server:
            roles = (None, "wrong", "reader", "writer", "admin")

            def status(role, method, path, body=None, kind="text/plain"):
                headers = {"Authorization": "Bearer wrong"} if role == "wrong" else bearer(role)
                return server.request(method, path, body, {**headers, **({"Content-Type": kind} if body else {})})

            event = '{"event_id":"1"}'
            view = "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(t, 1h) GROUP BY window_start"
            # From which role on a request is answered, and how.
            for method, path, body, kind, least, want in (
                    ("GET", "/livez", None, None, 0, 200),
                    ("GET", "/readyz", None, None, 0, 200),
                    ("POST", "/v1/streams/t/events", event, "application/json", 3, 200),     # makes the stream
                    ("GET", "/", None, None, 0, 200),                                        # the page holds no data
                    ("GET", "/s/t", None, None, 0, 200),
                    ("GET", "/v1/streams", None, None, 2, 200),
                    ("GET", "/v1/streams/t", None, None, 2, 200),
                    ("GET", "/v1/streams/t/events", None, None, 2, 200),
                    ("GET", "/v1/views", None, None, 2, 200),
                    ("GET", "/v1/cluster", None, None, 2, 200),
                    ("GET", "/metrics", None, None, 2, 200),
                    ("GET", "/v1/metrics/history", None, None, 2, 200),
                    ("GET", "/nothing", None, None, 2, 404),
                    ("DELETE", "/v1/sql", None, None, 2, 405),
                    ("POST", "/v1/sql", "SELECT count(*) FROM t", None, 2, 200),
                    ("POST", "/v1/sql", "SHOW STREAMS", None, 2, 200),
                    ("POST", "/v1/sql", "SELECT value FROM sys.config", None, 2, 200),
                    ("POST", "/v1/sql?max_rows=10001", "SELECT 1", None, 2, 200),
                    ("POST", "/v1/sql?timeout_ms=10001", "SELECT 1", None, 4, 200),
                    ("POST", "/v1/sql", "CREATE STREAM made (a TEXT)", None, 4, 200),
                    ("POST", "/v1/sql", view, None, 4, 200),
                    ("POST", "/v1/sql", "DROP VIEW v", None, 4, 200),
                    ("POST", "/v1/sql", "DROP STREAM made", None, 4, 200)):
                for at, role in enumerate(roles):
                    expected = want if at >= least else 401 if at < 2 else 403
                    got, headers, answer = status(role, method, path, body, kind or "text/plain")
                    assert got == expected, (method, path, body, role, got, answer)
                    assert ("www-authenticate" in headers) == (expected in (401, 403)), (path, role, headers)
                    if expected in (401, 403):
                        problem = json.loads(answer)
                        assert problem["code"] == ("unauthorised" if expected == 401 else "forbidden"), problem
                        needed = {3: "writer", 4: "admin"}.get(least)
                        assert expected == 401 or f"needs the role {needed}" in problem["detail"], problem
            assert [r[0] for r in json.loads(status("reader", "POST", "/v1/sql", "SHOW STREAMS")[2])["rows"]] == ["t"]
            assert json.loads(status("reader", "POST", "/v1/sql", "SELECT count(*) FROM t")[2])["rows"] == [[1]]
            # Whatever a page or a probe sends, the key is looked at only where it stands.
            assert server.request("GET", "/v1/streams?access_token=" + KEYS["admin"])[0] == 401
            assert server.request("GET", "/v1/streams", headers={"Cookie": "key=" + KEYS["admin"]})[0] == 401
    finally:
        shutil.rmtree(folder)


def test_auth_failures_are_counted_and_logged_without_what_was_presented():
    folder = tempfile.mkdtemp(prefix="weir-auth-")
    try:
        with Server(extra=["--config", auth_config(folder)]) as server:
            begin = time.monotonic()
            for i in range(200):
                secret = "guessed-secret-%d" % i if i % 2 else "a" * 2000
                status, headers, body = server.request("GET", "/v1/streams", headers={"Authorization": "Bearer " + secret})
                assert status == 401 and secret.encode() not in body and 'error="invalid_token"' in headers["www-authenticate"], (headers, body)
            assert server.request("GET", "/v1/streams")[0] == 401
            assert server.request("POST", "/v1/sql", "DROP STREAM x", bearer("writer"))[0] == 403
            seconds = time.monotonic() - begin
            text = server.request("GET", "/metrics", headers=bearer("reader"))[2].decode()
            for reason, count in (("wrong_key", 200), ("missing", 1), ("role", 1), ("malformed", 0)):
                assert f'weir_auth_failures_total{{reason="{reason}"}} {count}\n' in text, (reason, text)
            wait_for(lambda: " auth_failed " in open(server.log.name).read(), "a line about it")
            log = open(server.log.name).read()
            lines = [line for line in log.splitlines() if " auth_failed " in line]
            assert 1 <= len(lines) <= seconds + 2 and "reason=wrong_key" in lines[0] and "peer=127.0.0.1:" in lines[0], lines
            everything = log + open(f"/proc/{server.process.pid}/cmdline").read() + json.dumps(json.loads(
                server.request("POST", "/v1/sql", "SELECT * FROM sys.config", bearer("reader"))[2]))
            for secret in ("guessed-secret", "aaaaaaaa", *KEYS.values()):
                assert secret not in everything, secret
            for digest in re.findall(r"[0-9a-f]{64}", open(os.path.join(folder, "weir.toml")).read()):
                assert digest not in everything and digest not in weir("config", "print", "--origin", WEIR_CONFIG=os.path.join(folder, "weir.toml"))[1]
            # A good user is served all the while.
            assert server.request("GET", "/v1/streams", headers=bearer("reader"))[0] == 200
    finally:
        shutil.rmtree(folder)


def test_auth_what_a_role_may_not_is_logged_with_its_peer():
    folder = tempfile.mkdtemp(prefix="weir-auth-")
    try:
        # By the route and by the statement. One line a second is written, so each has a server that says it first.
        for role, statement in (("reader", None), ("writer", "DROP STREAM x")):
            with Server(extra=["--config", auth_config(folder)]) as server:
                path, body = ("/v1/sql", statement) if statement else ("/v1/streams/x/events", "{}")
                assert server.request("POST", path, body, bearer(role))[0] == 403
                wait_for(lambda: " auth_failed " in open(server.log.name).read(), "a line about it")
                line = next(line for line in open(server.log.name) if " auth_failed " in line)
                assert f"reason=role key={role} " in line and " peer=127.0.0.1:" in line, line
    finally:
        shutil.rmtree(folder)


def test_auth_the_command_line_presents_a_key_and_says_4_without_one():
    folder = tempfile.mkdtemp(prefix="weir-auth-")
    try:
        root = os.path.join(folder, "root.key")
        with open(os.open(root, os.O_CREAT | os.O_WRONLY, 0o600), "w") as f:
            f.write("root-" + "0" * 30 + "\n")
        key_file = os.path.join(folder, "writer.key")
        with open(os.open(key_file, os.O_CREAT | os.O_WRONLY, 0o600), "w") as f:
            f.write(KEYS["writer"] + "\n")
        path = auth_config(folder)
        with Server(extra=["--config", path], env={"WEIR_AUTH_ROOT_KEY_FILE": root}) as server:
            at = {"WEIR_SERVER": f"http://127.0.0.1:{server.port}"}
            events = os.path.join(folder, "events.ndjson")
            open(events, "w").write('{"event_id":"1"}\n{"event_id":"2"}\n')
            commands = (("sql", "SELECT 1"), ("tail", "t", "-n", "1"), ("stream", "ls"), ("stream", "info", "t"), ("status",), ("produce", "t", events))
            for words in commands:
                code, out, err = weir(*words, **at)
                assert code == 4 and "API key" in err, (words, code, err)
                code, out, err = weir(*words, "--api-key", "nonsense", **at)
                assert code == 4 and "nonsense" not in err, (words, code, err)
            assert weir("produce", "t", events, "--api-key", KEYS["reader"], **at)[0] == 4
            assert weir("produce", "t", events, "--api-key-file", key_file, **at)[0] == 0
            for words in commands:
                code, out, err = weir(*words, WEIR_API_KEY=KEYS["writer"], **at)
                assert code == 0, (words, code, err)
            code, _, err = weir("sql", "DROP STREAM t", WEIR_API_KEY_FILE=key_file, **at)
            assert code == 4 and "needs the role admin; this key (writer) is a writer" in err, (code, err)
            assert weir("sql", "DROP STREAM t", WEIR_API_KEY_FILE=root, **at)[0] == 0
        code, _, err = weir("config", "check", "--config", path, WEIR_AUTH_ROOT_KEY_FILE=events)
        assert code == 2 and "can be read by others" in err, err
    finally:
        shutil.rmtree(folder)


def test_settings_are_read_again_by_a_command_and_by_a_signal():
    import hashlib
    with tempfile.TemporaryDirectory(prefix="weir-config-") as folder:
        path = auth_config(folder)
        with Server(extra=["--config", path]) as server:
            at = {"WEIR_SERVER": f"http://127.0.0.1:{server.port}"}

            def status(role, **fields):
                return server.request("GET", "/v1/streams", headers={**bearer(role), **fields})[0]

            def reload(role):
                return weir("config", "reload", WEIR_API_KEY=KEYS[role], **at)

            assert server.request("POST", "/v1/sql", "CREATE STREAM s (a TEXT)", bearer("admin"))[0] == 200
            assert reload("admin") == (0, "", "settings reloaded; nothing has changed\n")
            assert reload("writer")[0] == 4
            # Who tails with a key that goes is cut off, and the others stay.
            tails = {role: subprocess.Popen([WEIR, "tail", "s", "--follow"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                            env=dict(os.environ, WEIR_API_KEY=KEYS[role], **at)) for role in ("reader", "admin")}
            wait_for(lambda: b"weir_tails 2\n" in server.request("GET", "/metrics", headers=bearer("admin"))[2], "two tails")
            text = open(path).read()
            new = hashlib.sha256(b"a new key").hexdigest()
            old = hashlib.sha256(KEYS["reader"].encode()).hexdigest()
            open(path, "w").write('[http]\nhosts = ["shop.example"]\n[limits]\nmemory = "1GiB"\n' + text.replace(old, new))
            assert status("reader") == 200 and status("admin", Host="shop.example") == 421
            code, out, err = reload("admin")
            assert code == 0 and re.findall(r"(\S+) +(now|from the next start)", out) == [
                ("http.hosts", "now"), ("auth.keys", "now"), ("limits.memory", "from the next start")], (code, out, err)
            assert status("reader") == 401 and status("admin", Host="shop.example") == 200
            assert server.request("GET", "/v1/streams", headers={"Authorization": "Bearer a new key"})[0] == 200
            assert tails["reader"].wait(60) == 4, tails["reader"].stderr.read()
            assert tails["admin"].poll() is None
            tails["admin"].terminate()
            for tail in tails.values():
                tail.communicate(timeout=60)
            shown = json.loads(server.request("POST", "/v1/sql", "SELECT key, value FROM sys.config WHERE origin = 'file' ORDER BY 1", bearer("admin"))[2])
            assert dict(shown["rows"])["http.hosts"] == "shop.example" and dict(shown["rows"]).get("limits.memory") != "1GiB", shown
            # A mistake, a file without its keys, or what is no file, changes nothing.
            os.unlink(path)
            os.mkfifo(path)
            assert reload("admin") == (2, "", f"error: {path} is not a regular file and cannot be read again; restart the server\n")
            os.unlink(path)
            for wrong, why in (("[auth]\nkeyz = 1\n", f"{path}:2: unknown key auth.keyz"), ("", "there is no API key in the settings any more")):
                open(path, "w").write(wrong)
                code, _, err = reload("admin")
                assert code == 2 and why in err, (code, err)
                server.process.send_signal(signal.SIGHUP)
                wait_for(lambda: why in "".join(line for line in open(server.log.name) if "settings_not_reloaded" in line), "a line about it")
                assert status("admin") == 200 and status(None) == 401
            open(path, "w").write(text)
            server.process.send_signal(signal.SIGHUP)
            wait_for(lambda: status("reader") == 200, "the first keys again")


def test_a_closed_terminal_stops_nothing():
    with Server() as server:
        assert server.post("t", '{"n":1}')[0] == 200
        server.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "settings_reloaded" in open(server.log.name).read(), "a line about it")
        assert server.post("t", '{"n":2}')[0] == 200 and server.sql("SELECT count(*) FROM t") == [[2]]
        # A terminal that closes tells the query workers too: the next query gets another.
        for worker in children_of(server.pid()):
            os.kill(worker, signal.SIGHUP)
        wait_for(lambda: server.sql_answer("SELECT count(*) FROM t")[0] == 200, "a query")
        assert server.stop() == 0


def test_keys_from_a_file_that_a_variable_names():
    with tempfile.TemporaryDirectory(prefix="weir-config-") as folder:
        import hashlib
        path = os.path.join(folder, "keys")
        open(path, "w").write("ops:admin:" + hashlib.sha256(KEYS["admin"].encode()).hexdigest() + "\n")
        with Server(env={"WEIR_AUTH_KEYS_FILE": path}) as server:
            assert server.request("GET", "/v1/streams")[0] == 401
            assert server.request("GET", "/v1/streams", headers=bearer("admin"))[0] == 200
        code, _, err = weir("config", "check", WEIR_AUTH_KEY_FILE=path)
        assert code == 2 and "unknown variable WEIR_AUTH_KEY_FILE; did you mean" in err, (code, err)
        code, _, err = weir("config", "check", "--config", "/dev/zero")
        assert code == 2 and "a configuration may have 1 MiB" in err, (code, err)


def test_a_port_that_is_taken_names_who_has_it():
    with Server() as server, tempfile.TemporaryDirectory(prefix="weir-config-") as folder:
        address = f"127.0.0.1:{server.port}"
        code, _, err = weir("serve", "--data", os.path.join(folder, "d"), "--http", address)
        assert code != 0 and f"error: port {server.port} is in use by weir (pid {server.pid()})\n  try: " in err, (code, err)
