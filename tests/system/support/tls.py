"""A server with HTTPS."""
import contextlib
import http.client
import socket
import ssl
import tempfile

from support.harness import PATIENCE, Server
from support.neighbours import HOST, certificate


class TlsServer(Server):
    PORT = r"https://127\.0\.0\.1:(\d+)/v1/streams"

    def __init__(self, env=None, **more):
        data = tempfile.mkdtemp(prefix="weir-test-")
        self.cert, self.key = certificate(data)
        self.trust = ssl.create_default_context(cafile=self.cert)
        self.trust.options &= ~getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
        files = {"WEIR_TLS_CERT_FILE": self.cert, "WEIR_TLS_KEY_FILE": self.key, "WEIR_HTTP_HOSTS": HOST,
                 "WEIR_INSECURE": "true"}
        super().__init__(data=data, env={**files, **(env or {})}, **more)
        self.own = True

    def connection(self):
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE, context=self.trust)

    def request(self, method, path, body=None, headers=None, timeout=PATIENCE):
        with contextlib.closing(self.connection()) as connection:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, {k.lower(): v for k, v in answer.getheaders()}, answer.read()

    def socket(self, port=None):
        raw = socket.create_connection(("127.0.0.1", port or self.port), timeout=PATIENCE)
        return self.trust.wrap_socket(raw, server_hostname=HOST, suppress_ragged_eofs=False)


def read_until(connection, part):
    got = bytearray()
    while part not in got[-(1 << 15):]:  # one recv returns at most one TLS record of 16 KiB
        more = connection.recv(1 << 16)
        assert more, got
        got += more
    return got
