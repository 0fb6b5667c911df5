"""Creates views, sends them events, and reads why one is refused."""
import json

from support.harness import wait_live

START = 1_711_497_600_000


def create(server, name, select, kind="MATERIALIZED VIEW"):
    server.sql(f"CREATE {kind} {name} AS {select}")
    wait_live(server, name)


def send(server, stream, events):
    """Returns when the views show the events, which can take longer than a query waits by itself."""
    if events:
        status, answer = server.post(stream, "\n".join(map(json.dumps, events)))
        assert status == 200, answer
        server.sql("SELECT 1", min_index=answer["applied_index"])


def refusal(server, statement):
    """What it says, and the text from its position on."""
    answer = server.sql_answer(statement)
    assert 400 <= answer[0] < 500, answer
    said = json.loads(answer[2])
    return said["detail"], statement[said.get("position", 0):]
