"""API keys whose secret is their name, and requests with them."""
import hashlib
from typing import Any

from support.harness import Server


def digest(name: str) -> str:
    return hashlib.sha256(name.encode()).hexdigest()


def keys(**others: str) -> dict[str, str]:
    """The admin `ops`, and keys such as bi="reader:shop_*". The secret of a key is its name."""
    entries = []
    for name, rights in {"ops": "admin", **others}.items():
        role, colon, rest = rights.partition(":")
        entries.append(f"{name}:{role}:{digest(name)}{colon}{rest}")
    return {"WEIR_AUTH_KEYS": ",".join(entries)}


def post(server: Server, key: str, path: str, body: bytes, kind: str = "application/x-ndjson") -> Any:
    return server.request("POST", path, body, {"Authorization": f"Bearer {key}", "Content-Type": kind})
