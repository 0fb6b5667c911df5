"""What is removed leaves the metrics."""
import re
import tempfile
from pathlib import Path

from support.harness import Server, wait_for
from support.hooks import KEYS, OPS, beacon, deliver, hook_table, public_key, rows, signed


def test_removed_series_of_keys_public_keys_and_hooks() -> None:
    def named() -> set[str]:
        shown = set(re.findall(r'[{,](?:key|hook)="([^"]+)"', server.request("GET", "/metrics", None, OPS)[2].decode()))
        return shown - {"ops"}

    with tempfile.NamedTemporaryFile(suffix=".toml") as config:
        Path(config.name).write_text(f"[hooks]\ngithub = {hook_table('github')}\n")
        with Server(extra=["--config", config.name], env=KEYS) as server:
            rows(server, "CREATE STREAM visits (n INTEGER) MAX 1GB")
            rows(server, "CREATE STREAM events (n INTEGER)")
            for name in "till", "stays":
                assert server.request("POST", f"/v1/keys/{name}?role=sender", None, OPS)[0] == 200
            assert beacon(server, public_key(server), b'{"n":1}')[0] == 200
            assert deliver(server, "github", b"{}", signed("github", b"{}")) == 200
            assert named() == {"till", "stays", "site", "github", "hook:github"}

            for name in "till", "site":
                assert server.request("DELETE", f"/v1/keys/{name}", None, OPS)[0] == 200
            Path(config.name).write_text("")
            assert server.request("POST", "/v1/config/reload", None, OPS)[0] == 200
            assert named() == {"stays"}
            usage = "SELECT key, sum(events) FROM sys.usage WHERE events > 0 GROUP BY 1 ORDER BY 1"
            assert server.stop() == 0
            server.start()
            wait_for(lambda: server.request("POST", "/v1/sql", usage, OPS)[0] == 200, "the keys")
            assert rows(server, usage) == [["hook:github", 1], ["site", 1]]
