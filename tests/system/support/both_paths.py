"""Compares what a query gives with the fast scan and with NOT INDEXED."""
import json
import re
from typing import Any

from support.harness import wait_for


def outcome(server: Any, text: str, path: str = "/v1/sql") -> Any:
    """The columns and the rows, which are sorted unless the query ends with an ORDER BY. Or the status of an error."""
    body = json.dumps({"query": text, "timeout_ms": 600_000})
    answers: list[Any] = []

    def is_current() -> bool:  # On a busy machine, apply can lack the last batch.
        answers.append(server.request("POST", path, body, {"Content-Type": "application/json"}))
        return "x-behind" not in answers[-1][1]
    wait_for(is_current, "apply")
    status, _, answer = answers[-1]
    if status != 200:
        return status
    result = json.loads(answer)
    rows = [json.dumps(row) for row in result["rows"]]
    return result["columns"], rows if re.search(r"ORDER BY [^()]*$", text) else sorted(rows)


def agreed(server: Any, text: str, path: str = "/v1/sql") -> Any:
    """Returns that outcome. In `text`, @ stands where NOT INDEXED would."""
    fast, slow = (outcome(server, text.replace("@", words), path) for words in ("", "NOT INDEXED"))
    assert fast == slow, text
    return fast


def plan_of(server: Any, text: str) -> str:
    return str(server.sql("EXPLAIN " + text.replace("@", "")))
