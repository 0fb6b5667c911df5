#!/usr/bin/env python3
"""Looks for responses that contradict the OpenAPI description, with requests that schemathesis generates from it.

    pip install schemathesis
    tests/interop/openapi.py build/release/weir [--seconds 600] [--seed 1]

The server is the script's own: a single node on loopback, with a key. It can call no other address, whatever is
generated, because sinks, sources, alerts and sign-on reach only what the settings name, and its settings name nothing.
The script asserts that before it begins.
"""
import argparse
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "system"))
from support import harness  # noqa: E402

KEY = "the-key-of-this-run"
BEARER = {"Authorization": f"Bearer {KEY}"}
CHECKS = ["not_a_server_error", "status_code_conformance", "content_type_conformance", "response_headers_conformance",
          "response_schema_conformance"]
ENDLESS = ["followStream", "followView"]  # their 200 has no end
HOOKS = 'import schemathesis\nschemathesis.serializer.alias(["application/x-ndjson", "text/csv"], "text/plain")\n'

# What the description's examples name, so that requests also succeed.
EXAMPLES = [
    ("POST", "/v1/sql", "CREATE STREAM orders (id TEXT NOT NULL, total DECIMAL(10, 2) CHECK (total >= 0), "
                        "at TIMESTAMP ZONE 'Europe/Berlin', EVENT TIME at DELAY 1m, DEDUP KEY (id) WITHIN 1d)"),
    ("POST", "/v1/sql", "CREATE MATERIALIZED VIEW per_minute AS SELECT window_start, count(*) AS n "
                        "FROM TUMBLE(orders, 1m) GROUP BY window_start"),
    ("POST", "/v1/streams/orders/events", '[{"id":"1","total":9.5,"at":"2026-01-31T18:00:00Z"},{"total":-1}]'),
    ("PUT", "/v1/queries/revenue", '{"sql":"SELECT sum(total) FROM orders","display":{"chart":"number"}}'),
    ("PUT", "/v1/dashboards/shop", '{"title":"Shop","tiles":[{"title":"Orders","sql":"SELECT * FROM per_minute"}]}'),
    ("POST", "/v1/groups/billing/reset?to=beginning&stream=orders", None),
    ("POST", "/registry/subjects/orders-value/versions", '{"schema":"\\"string\\""}'),
]


def close_objects(part: Any) -> None:
    """Makes a member that the description lacks a contradiction. Clients are told to expect new ones."""
    if isinstance(part, dict) and part.get("type") == "object" and "properties" in part:
        part.setdefault("additionalProperties", False)
    for inner in part.values() if isinstance(part, dict) else part if isinstance(part, list) else []:
        close_objects(inner)


def run(program: str, seed: int, seconds: int, phases: str) -> int:
    keys = {"WEIR_AUTH_KEYS": f"ops:admin:{hashlib.sha256(KEY.encode()).hexdigest()}"}
    with harness.Server(env=keys) as server, tempfile.TemporaryDirectory() as folder:
        def ask(method: str, path: str, body: str | None = None) -> Any:
            status, _, answer = server.request(method, path, body, BEARER)
            assert status == 200, (path, status, answer)
            return json.loads(answer)

        assert ask("POST", "/v1/sql", "SELECT name FROM sys.connections")["rows"] == []
        assert ask("GET", "/login") == {"single_sign_on": False}
        for example in EXAMPLES:
            ask(*example)
        description = ask("GET", "/openapi.json")
        close_objects(description)
        pathlib.Path(folder, "openapi.json").write_text(json.dumps(description))
        pathlib.Path(folder, "hooks.py").write_text(HOOKS)
        command = [program, "run", "openapi.json", "--url", f"http://127.0.0.1:{server.port}", "--seed", str(seed),
                   "--header", f"Authorization: Bearer {KEY}", "--checks", ",".join(CHECKS), "--phases", phases,
                   "--max-time", str(seconds), "--max-redirects", "0", "--request-timeout", "60",
                   "--generation-database", "none", "--suppress-health-check", "all", "--warnings", "off"]
        for operation in ENDLESS:
            command += ["--exclude-operation-id", operation]
        code = subprocess.run(command, cwd=folder, env=dict(os.environ, SCHEMATHESIS_HOOKS="hooks")).returncode
        assert server.process.poll() is None, "the server has ended"
        return code


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("weir")
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--phases", default="examples,coverage,fuzzing", help="those of schemathesis")
    asked = parser.parse_args()
    program = shutil.which("schemathesis")
    if program is None:
        print("schemathesis is not installed: pip install schemathesis")
        return 77
    harness.WEIR = os.path.abspath(asked.weir)
    # The server must not get a connection, a provider or a proxy from the environment.
    for name in [name for name in os.environ if name.startswith("WEIR_") or name.lower().endswith("_proxy")]:
        del os.environ[name]
    return run(program, asked.seed, asked.seconds, asked.phases)


if __name__ == "__main__":
    sys.exit(main())
