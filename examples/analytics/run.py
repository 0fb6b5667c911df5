#!/usr/bin/env python3
"""Runs Weirhouse, two small sites and each site's page of visits, until Ctrl+C. usage: run.py [path/to/weir]"""
import http.server
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent
WEIR = sys.argv[1] if len(sys.argv) > 1 else "weir"
SITES = ("shop.localhost", "blog.localhost")
PAGE = """<!doctype html><title>A site</title><script src="/track.js" data-to="{to}"></script>
<p>Each page that you leave counts as a visit: <a href="/">home</a>, <a href="/news">news</a>,
<a href="/prices">prices</a>.<p><a href="/customer">See the visits of this site</a>"""


class Backend(http.server.BaseHTTPRequestHandler):
    weir = public_key = backend_key = ""

    def do_GET(self) -> None:
        if self.path == "/track.js":
            self.answer("text/javascript", (HERE / "track.js").read_text())
        elif self.path == "/customer":
            self.answer("text/html", (HERE / "customer.html").read_text())
        else:
            self.answer("text/html", PAGE.format(to=f"{self.weir}/v1/public/visits?key={self.public_key}"))

    def do_POST(self) -> None:
        """Makes a token. This example has no logins; a real backend takes the site from the user's session."""
        host = self.headers["Host"]
        site = host.partition(":")[0]
        if self.path != "/token" or site not in SITES:
            self.send_error(404)
            return
        wanted = {"queries": ["top_pages"], "dashboard": "site_visits", "tails": ["visits"], "customers": [site],
                  "origins": [f"http://{host}"], "expires": "1h"}
        request = urllib.request.Request(f"{self.weir}/v1/tokens", json.dumps(wanted).encode(),
                                         {"Authorization": f"Bearer {self.backend_key}"})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as made:
                self.answer("application/json", json.dumps({"server": self.weir, "token": json.load(made)["token"]}))
        except urllib.error.HTTPError as refused:
            print(f"Weirhouse refused a token for {site}: {refused.read().decode()}", file=sys.stderr)
            self.send_error(502)

    def answer(self, kind: str, text: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_: object) -> None:
        pass


def address_when_ready(server: "subprocess.Popen[bytes]", log: Path) -> str:
    while "ready in" not in log.read_text():
        if server.poll() is not None:
            sys.exit(log.read_text())
        time.sleep(0.05)
    return str(re.findall(r"http://127\.0\.0\.1:\d+", log.read_text())[0])


def set_up(folder: Path, origins: list[str]) -> None:
    """Makes an admin's key, applies the SQL file, and makes the keys of the sites and of the backend."""
    def weir(*words: str) -> str:
        done = subprocess.run([WEIR, *words, "--server", Backend.weir], capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(done.stderr)
        return done.stdout.strip()

    key_file = folder / "admin.key"
    key_file.touch(0o600)
    key_file.write_text(weir("key", "add", "ops", "--role", "admin", "--token-file", f"{folder}/data/weir.token"))
    admin = ("--api-key-file", str(key_file))
    weir("apply", str(HERE / "analytics.sql"), *admin)
    Backend.public_key = weir("key", "add", "sites", "--role", "public", "--streams", "visits",
                              "--origins", ",".join(origins), *admin)
    Backend.backend_key = weir("key", "add", "backend", "--role", "reader", "--streams", "visits",
                               "--per-customer", *admin)


def main(folder: Path) -> None:
    backend = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Backend)
    origins = [f"http://{site}:{backend.server_port}" for site in SITES]
    (folder / "vault").mkdir()
    config = folder / "weir.toml"
    config.write_text(f'[connections.vault]\nurl = "file://{folder}/vault"\n\n[archive]\nto = "vault"\n')
    with open(folder / "log", "w") as log:
        server = subprocess.Popen([WEIR, "serve", "--config", config, "--data", folder / "data",
                                   "--http", "127.0.0.1:0"], stdout=log, stderr=log)
    try:
        Backend.weir = address_when_ready(server, folder / "log")
        set_up(folder, origins)
        print(f"Weirhouse runs at {Backend.weir}, and its admin key is in {folder}/admin.key.\n"
              f"Open {origins[0]} and {origins[1]} in a browser. Ctrl+C ends the example.\n"
              "To use `weir` with this server, run this in a second terminal:\n"
              f"  export WEIR_SERVER={Backend.weir} WEIR_API_KEY_FILE={folder}/admin.key WEIR_CONFIG={config}",
              flush=True)
        backend.serve_forever()
    except KeyboardInterrupt:
        pass
    finally:
        server.terminate()
        server.wait()


if __name__ == "__main__":
    for name in ("WEIR_API_KEY", "WEIR_API_KEY_FILE"):  # a key in the environment belongs to another server
        os.environ.pop(name, None)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="weir-analytics-") as temporary:
        main(Path(temporary))
