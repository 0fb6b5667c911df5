"""What the tests of windows and sessions share: one stream `s`, whose views are compared with a computation."""
import contextlib
import json
from typing import Any, Callable, Iterable, Iterator

from support.harness import Server, wait_live

Events = list[dict[str, Any]]


def send(server: Any, events: Events) -> None:
    assert server.post("s", "\n".join(map(json.dumps, events)))[0] == 200


@contextlib.contextmanager
def over_kills_and_when_built(stream: str, views: Iterable[str], create: Callable[..., None],
                              check: Callable[..., None], events: Events, size: int) -> Iterator[Any]:
    """Sends `size` events at a time to a server that is stopped and killed in between. Checks views that ran from the
    start and views that are built afterwards, yields the server, and then lets doctor compare everything."""
    with Server() as server:
        server.sql(stream)
        create(server)
        for i in range(0, len(events), size):
            send(server, events[i:i + size])
            if i // size == 1:
                server.stop()
                server.start()
            if i // size in (2, 40):
                server.kill()
                server.start()
        check(server.sql, events)
        create(server, "_built")
        for name in views:
            wait_live(server, name + "_built")
        check(server.sql, events, "_built")
        yield server
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0 and b"not compared" not in doctor.stdout, doctor.stdout + doctor.stderr
