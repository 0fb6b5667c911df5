"""Input and checks for the tests of `weir archive undo`."""
import select
import socket

from support.networks import Listener

HOUR = 3_600_000
START = 1_700_000_000_000 // HOUR * HOUR


class Gate(Listener):
    """Stands before a server, and shows `look` each piece of a request first."""

    def __init__(self, server, look):
        self.upstream, self.look = server.port, look
        super().__init__(lambda client, *_: self.serve(client))

    def serve(self, client):
        with socket.create_connection(("127.0.0.1", self.upstream)) as server:
            while True:
                for source in select.select([client, server], [], [])[0]:
                    piece = source.recv(1 << 20)
                    if not piece:
                        return
                    if source is client:
                        self.look(piece)
                    (server if source is client else client).sendall(piece)


def send(server, stream, lines):
    status, answer = server.post(stream, "\n".join(lines))
    assert status == 200, answer
    return answer


def run(server, *statements):
    for statement in statements:
        server.sql(statement)


def assert_sound(server):
    assert server.stop() == 0
    checked = server.cli("doctor", "--data", server.data + "/d")
    assert checked.returncode == 0, checked
