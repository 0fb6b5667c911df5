"""The programs of the manual's programs.md send batches, retry, and store each event once."""
import hashlib
import http.server
import os
import shutil
import subprocess
import tempfile
import threading

import pytest

from support.harness import Server, Skip
from support.manual import MANUAL, blocks

KEY = "the-secret-of-a-sender"


def unreliable_proxy(server, batch_ids):
    """It turns the first request away, and loses the response to the second after the server has stored its events."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            batch_ids.append(self.headers["Idempotency-Key"])
            status, answer = 503, b"busy"
            if len(batch_ids) > 1:
                status, _, answer = server.request("POST", self.path, body, dict(self.headers))
            if len(batch_ids) == 2:
                return
            self.send_response(status)
            if status == 503:
                self.send_header("Retry-After", "0")
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        def log_message(self, *_):
            pass

    return http.server.HTTPServer(("127.0.0.1", 0), Handler)


def check_program(language, name, command):
    if not shutil.which(command[0]):
        raise Skip(f"{command[0]} is not installed")
    [program] = [text for _, how, text in blocks(os.path.join(MANUAL, "programs.md")) if how == language]
    keys = {"WEIR_AUTH_KEYS": f"app:writer:{hashlib.sha256(KEY.encode()).hexdigest()}"}
    batch_ids = []
    with Server(env=keys) as server, tempfile.TemporaryDirectory() as folder, \
            unreliable_proxy(server, batch_ids) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        with open(os.path.join(folder, name), "w") as file:
            file.write(program.replace(":8080/", f":{proxy.server_port}/").replace("examples = 3", "examples = 1200"))

        def run(key):
            return subprocess.run([*command, name], cwd=folder, env=dict(os.environ, WEIR_API_KEY=key),
                                  capture_output=True, text=True, timeout=300)

        try:
            done = run(KEY)
            attempts = list(batch_ids)
            refused = run("another")
        finally:
            proxy.shutdown()
        assert done.stdout.splitlines() == [f"{n} stored, 0 duplicates, 0 rejected" for n in (500, 500, 200)], done
        assert len(attempts) == 5 and len(set(attempts[:3])) == 1 and len(set(attempts)) == 3, attempts
        assert refused.returncode != 0 and "does not know the API key" in refused.stderr, refused
        assert len(batch_ids) == 6, "a wrong key is not tried again"
        counted = server.request("POST", "/v1/sql?format=csv", "SELECT count(*), count(DISTINCT event_id) FROM orders",
                                 {"Authorization": f"Bearer {KEY}"})[2]
        assert counted.splitlines()[1] == b"1200,1200", counted


@pytest.mark.costly
def test_programs_javascript_batches_retries_and_stores_once():
    check_program("js", "send.mjs", ["node"])


def test_programs_python_batches_retries_and_stores_once():
    check_program("python", "send.py", ["python3"])


@pytest.mark.costly
def test_programs_go_batches_retries_and_stores_once():
    check_program("go", "send.go", ["go", "run"])
