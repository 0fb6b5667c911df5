"""API keys for a server, and a client that uses one."""
import hashlib
import json

from support.listeners import WebSocket

# name: role and streams. The secret of a key is its name.
KEYS = {"ops": "admin", "analyst": "reader", "till": "sender", "shop_till": "sender:shop_*",
        "shop_reader": "reader:shop_*:returns", "shop_admin": "admin:shop_*"}


def keys_variable():
    def entry(name, rights):
        role, colon, streams = rights.partition(":")
        return f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{colon}{streams}"
    return {"WEIR_AUTH_KEYS": ",".join(entry(*key) for key in KEYS.items())}


class Client:
    def __init__(self, server, key):
        self.server, self.key = server, key

    def ask(self, method, path, body=None):
        status, _, answer = self.server.request(method, path, body, {"Authorization": f"Bearer {self.key}"})
        return status, answer.decode()

    def get(self, path):
        status, answer = self.ask("GET", path)
        assert status == 200, (path, status, answer)
        return json.loads(answer)

    def send(self, stream, event='{"id":"1"}'):
        return self.ask("POST", f"/v1/streams/{stream}/events", event)

    def attempt(self, statement, options=""):
        return self.ask("POST", "/v1/sql" + options, statement.encode())

    def sql(self, statement, allow_stale=False):
        status, answer = self.attempt(statement, "?allow_stale=true" * allow_stale)
        assert status == 200, (statement, status, answer)
        return json.loads(answer).get("rows")

    def socket(self):
        return WebSocket(self.server, [f"Authorization: Bearer {self.key}"])
