"""The answers and refusals of statements, waiting for builds, and a sender that runs beside a change."""
import contextlib
import json
import threading
from collections.abc import Iterator
from typing import Any

from support.harness import wait_for
from support.targets import becomes

# One function call that looks up each of 300,000 members among as many: SQLite checks no deadline for minutes.
MEMBERS = "'{' || replace(printf('%.*c', 300000, 'x'), 'x', '\"NAME\":1,') || '\"z\":1}'"
DEAF = f"SELECT length(json_patch({MEMBERS.replace('NAME', 'a')}, {MEMBERS.replace('NAME', 'z')}))"


def refusal(server: Any, statement: str, status: int = 409) -> str:
    answer = server.sql_answer(statement)
    assert answer[0] == status, (statement, answer)
    return str(json.loads(answer[2])["detail"])


@contextlib.contextmanager
def sender(server: Any, stream: str) -> Iterator[list[int]]:
    """Sends events with the ids s0, s1 ... before, during and after the block. None may be refused."""
    statuses: list[int] = []
    stop = threading.Event()

    def run() -> None:
        while not stop.is_set():
            status, answer = server.post(stream, json.dumps({"id": f"s{len(statuses)}", "amount": 1}))
            statuses.append(status if answer.get("accepted") == 1 else -status)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        wait_for(lambda: statuses, "the first event")
        yield statuses
        sent = len(statuses)
        wait_for(lambda: len(statuses) > sent + 1, "more events")
    finally:
        stop.set()
        thread.join()
    assert set(statuses) == {200}, statuses


def settled(server):
    """Waits until nothing is being built."""
    builds = "SELECT name FROM sys.views WHERE state <> 'live' OR replacement_progress IS NOT NULL"
    becomes(lambda: server.sql(builds), [], "the builds")


def answer_of(server: Any, statement: str) -> tuple[Any, list[str]]:
    status, _, body = server.sql_answer(statement)
    assert status == 200, (statement, body)
    return json.loads(body).get("rows"), json.loads(body).get("warnings", [])
