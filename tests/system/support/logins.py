"""Keys in the catalog, and logins by cookie."""
import contextlib
import hashlib
import json
import os
import subprocess

from support import harness

KEYS = {"WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(b"ops").hexdigest()}
OWN_PAGE = {"Sec-Fetch-Site": "same-origin"}


def bearer(key):
    return {"Authorization": "Bearer " + key}


def add_key(server, path):
    status, _, body = server.request("POST", "/v1/keys/" + path, headers=bearer("ops"))
    assert status == 200, body
    return json.loads(body)["key"]


def log_in(server, key):
    status, headers, body = server.request("POST", "/login", None, bearer(key))
    assert status == 200, body
    return {"Cookie": headers["set-cookie"].split(";")[0]} | OWN_PAGE


def status_for(server, headers):
    """None: the request was under way when its key ended."""
    with contextlib.suppress(ConnectionError):
        return server.request("GET", "/v1/streams", None, headers)[0]
    return None


def rows(server, key, statement):
    status, _, body = server.request("POST", "/v1/sql", json.dumps({"query": statement}),
                                     bearer(key) | {"Content-Type": "application/json"})
    assert status == 200, body
    return json.loads(body)["rows"]


def key_command(server, *words):
    return subprocess.run([harness.WEIR, "key", *words], capture_output=True, text=True, timeout=120,
                          env=dict(os.environ, WEIR_SERVER=f"http://127.0.0.1:{server.port}", WEIR_API_KEY="ops"))
