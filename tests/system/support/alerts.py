"""Streams that make alerts fire, and waiting for their checks."""
import json
from typing import Any

from support.harness import Server, wait_for
from support.listeners import Chat

QUICK = {"WEIR_ALERTS_TO": "ops", "WEIR_ALERTS_EVERY": "50ms"}
LEVELS = "CREATE MATERIALIZED VIEW {}_level AS SELECT id, sum(n) AS n FROM {} GROUP BY id"
DOWN = "SELECT host, sum(n) AS n FROM h GROUP BY host HAVING sum(n) > 0"


def alert_row(server: Server, name: str, columns: str = "state") -> Any:
    return server.sql(f"SELECT {columns} FROM sys.alerts WHERE name = '{name}'")[0]


def create_levels(server: Server, stream: str = "s") -> None:
    server.sql(f"CREATE STREAM {stream} (id TEXT, n INTEGER)")
    server.sql(LEVELS.format(stream, stream))


def send(server: Server, stream: str = "s", count: int = 1, **event: Any) -> None:
    assert server.post(stream, (json.dumps(event) + "\n") * count)[0] in (200, 400)


def wait_for_checks(server: Server, count: int) -> None:
    def checks() -> float:
        return float(server.metric('weir_alert_checks_total{result="ok"}'))
    enough = checks() + count
    wait_for(lambda: checks() >= enough, "more checks")


def change(server: Server, n: int, *hosts: str) -> None:
    """With n = 1 these hosts fail, and with -1 they return."""
    body = "".join(json.dumps({"host": host, "n": n}) + "\n" for host in hosts)
    wait_for(lambda: server.post("h", body)[0] == 200, "a write")


def hears(chat: Chat, host: str, *states: str) -> Any:
    wait_for(lambda: len(chat.states("down", host)) >= len(states), f"{host}: {states}")
    assert chat.states("down", host) == list(states)
    return chat.told("down", host)[-1]
