"""A relay that goes silent, and the scenario that each kind of sink and source must pass behind it."""
import contextlib
import functools
import select
import socket
import threading
from collections.abc import Callable
from typing import Any

from support.harness import Server, becomes_true
from support.networks import Listener

LAG_WITHIN = 30  # seconds, as the manual promises
RECOVERY_WITHIN = 150  # the longest deadline, and the longest pause between two attempts, with room to spare
CONNECTORS = "SELECT name, state, lag_ms, error FROM sys.sinks UNION ALL " \
             "SELECT name, state, lag_ms, error FROM sys.sources"


class SilentRelay(Listener):
    """Forwards to a port or a Unix socket. A silent connection stays open, and never forwards again."""

    def __init__(self, upstream: int | str | None = None, bytes_per_second: int | None = None) -> None:
        self.upstream, self.bytes_per_second = upstream, bytes_per_second
        self.first_pieces: dict[socket.socket, bytes] = {}  # of each client
        self.silent: set[socket.socket] = set()
        self.silences_new = False
        self.closing = threading.Event()
        super().__init__(lambda client, *_: self.serve(client))

    def __exit__(self, *_: object) -> None:
        self.closing.set()
        super().__exit__()

    def silence(self, containing: bytes = b"", also_new: bool = False) -> None:
        """Silences the open connections whose client began with `containing`."""
        with self.lock:
            self.silences_new = also_new
            self.silent |= {client for client, piece in self.first_pieces.items() if containing in piece}

    def serve(self, client: socket.socket) -> None:
        with self.lock:
            self.first_pieces[client] = b""
            if self.silences_new:
                self.silent.add(client)
        is_unix = isinstance(self.upstream, str)
        with socket.socket(socket.AF_UNIX if is_unix else socket.AF_INET) as server, contextlib.suppress(OSError):
            server.connect(self.upstream if isinstance(self.upstream, str) else ("127.0.0.1", self.upstream))
            while True:
                source = select.select([client, server], [], [])[0][0]
                if client in self.silent:
                    self.closing.wait()
                    return
                if not (piece := source.recv(16384)):
                    return
                if source is client and not self.first_pieces[client]:
                    self.first_pieces[client] = piece
                if source is client and self.bytes_per_second:
                    self.closing.wait(len(piece) / self.bytes_per_second)
                (server if source is client else client).sendall(piece)


def wait_for_each(conditions: dict[str, Callable[[], object]], seconds: float, describe: Callable[[], object]) -> None:
    """Each condition must be true at some time within `seconds`."""
    left = dict(conditions)

    def are_met() -> bool:
        for name, condition in list(left.items()):
            if condition():
                del left[name]
        return not left or threading.Event().wait(0.5)
    assert becomes_true(are_met, seconds), (list(left), describe())


def outlives_silence(server: Server, relays: list[SilentRelay], write: Callable[[int], object],
                     counts: dict[str, Callable[[], int]], silence: Callable[[], object] = lambda: None,
                     also: dict[str, Callable[[], object]] | None = None) -> None:
    """write(n) gives each connector one more row, and `counts` says by its name how many it has passed on.

    `relays` go silent for open and new connections. `silence` is called at the same time, for other relays.
    The conditions in `also` must become true while the connectors lag.
    """
    def connectors() -> dict[str, list[Any]]:
        return {name: rest for name, *rest in server.sql(CONNECTORS)}

    def wait_for_rows(rows: int) -> None:
        def is_current(name: str) -> bool:
            state, lag_ms, error = connectors()[name]
            return state == "running" and not lag_ms and error is None and counts[name]() == rows
        wait_for_each({name: functools.partial(is_current, name) for name in counts}, RECOVERY_WITHIN, connectors)

    def lags(name: str) -> bool:
        return (connectors()[name][1] or 0) >= 5000

    write(1)
    wait_for_rows(1)
    for relay in relays:
        relay.silence(also_new=True)
    silence()
    write(2)
    wait_for_each({name: functools.partial(lags, name) for name in counts} | (also or {}), LAG_WITHIN, connectors)
    for relay in relays:
        relay.silences_new = False
    wait_for_rows(2)
