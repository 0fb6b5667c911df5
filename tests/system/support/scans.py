"""Events that fill segments, and the files that a server makes of them."""
import glob
import json
import os
from typing import Any


def send(server: Any, first: int, last: int) -> None:
    """In batches that are too small to be compressed before their segment is."""
    for start in range(first, last, 30):
        lines = (json.dumps({"id": str(n), "n": n, "kind": "abc"[n % 3], "text": "x" * 150})
                 for n in range(start, start + 30))
        assert server.post("s", "\n".join(lines))[1]["accepted"] == 30


def files(folder: str, pattern: str) -> list[str]:
    return sorted(glob.glob(os.path.join(folder, "d", "shards", "0", pattern)))
