"""Clients that listen to a server: a tail, a WebSocket, and a receiver for alerts."""
import json
import os
import socket
from collections.abc import Callable
from typing import Any

from support.harness import becomes_true, wait_for
from support.targets import Receiver, settings


class Tail:
    """A reader of server-sent events over a raw socket, in HTTP/1.0: the body is the bytes up to the end."""

    def __init__(self, server, target, last_id=None, buffer=None, timeout=60, headers=None):
        self.id = last_id
        self.bytes = b""
        self.socket = socket.socket()
        if buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self.socket.settimeout(timeout)
        self.socket.connect(("127.0.0.1", server.port))
        again = f"Last-Event-ID: {last_id}\r\n" if last_id else ""
        again += "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        self.socket.sendall(f"GET {target} HTTP/1.0\r\nHost: localhost\r\n{again}\r\n".encode())
        while b"\r\n\r\n" not in self.bytes:
            self.more()
        head, self.bytes = self.bytes.split(b"\r\n\r\n", 1)
        assert b" 200 " in head, (head, self.bytes)

    def more(self):
        got = self.socket.recv(1 << 16)
        if not got:
            raise EOFError
        self.bytes += got

    def next(self):
        """(event, data); beats are passed over, ids are kept."""
        while True:
            while b"\n\n" not in self.bytes:
                self.more()
            block, self.bytes = self.bytes.split(b"\n\n", 1)
            event, data = "", []
            for line in block.decode().split("\n"):
                name, _, value = line.partition(":")
                value = value[1:] if value.startswith(" ") else value
                if name == "event":
                    event = value
                elif name == "id":
                    self.id = value
                elif name == "data":
                    data.append(value)
            if data:
                return event, json.loads("\n".join(data))

    def until_live(self):
        """What comes before `live`."""
        out = []
        while True:
            event, data = self.next()
            if event == "live":
                return out
            out.append((event, data))

    def values(self, count):
        out = []
        while len(out) < count:
            event, data = self.next()
            assert event in ("", "live"), (event, data)
            if event == "":
                out.append(data["value"])
        return out

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class WebSocket:
    """RFC 6455, the client's side, from the RFC and nothing else."""

    def __init__(self, server, headers=(), timeout=60):
        import base64
        import hashlib
        self.socket = socket.create_connection(("127.0.0.1", server.port), timeout=timeout)
        key = base64.b64encode(os.urandom(16)).decode()
        lines = ["GET /v1/ws HTTP/1.1", f"Host: 127.0.0.1:{server.port}", "Upgrade: websocket", "Connection: Upgrade",
                 f"Sec-WebSocket-Key: {key}", "Sec-WebSocket-Version: 13", *headers]
        self.socket.sendall(("\r\n".join(lines) + "\r\n\r\n").encode())
        self.bytes = b""
        while b"\r\n\r\n" not in self.bytes:
            self.more()
        head, self.bytes = self.bytes.split(b"\r\n\r\n", 1)
        self.status = int(head.split()[1])
        if self.status == 101:
            accept = base64.b64encode(hashlib.sha1((key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").encode()).digest())
            assert b"sec-websocket-accept: " + accept.lower() in head.lower(), head

    def more(self):
        got = self.socket.recv(1 << 16)
        if not got:
            raise EOFError
        self.bytes += got

    def take(self, n):
        while len(self.bytes) < n:
            self.more()
        out, self.bytes = self.bytes[:n], self.bytes[n:]
        return out

    def frame(self, opcode, payload, fin=True):
        mask = os.urandom(4)
        size = bytes([0x80 | len(payload)]) if len(payload) < 126 else b"\xfe" + len(payload).to_bytes(2, "big")
        self.socket.sendall(bytes([(0x80 if fin else 0) | opcode]) + size + mask
                            + bytes(b ^ mask[i % 4] for i, b in enumerate(payload)))

    def say(self, **message):
        self.frame(1, json.dumps(message).encode())

    def next(self):
        """(opcode, payload) of the next frame."""
        first, second = self.take(2)
        assert first & 0xf0 == 0x80 and second < 0x80, "whole frames, not masked"
        size = second if second < 126 else int.from_bytes(self.take(2 if second == 126 else 8), "big")
        return first & 15, self.take(size)

    def hear(self):
        """The next message; pings are answered."""
        while True:
            opcode, payload = self.next()
            if opcode == 9:
                self.frame(10, payload)
            elif opcode == 1:
                return json.loads(payload)
            else:
                assert opcode == 8, opcode
                return {"op": "close", "code": int.from_bytes(payload[:2], "big")}

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Chat(Receiver):
    """Checks signatures, and answers `status`. It also lists the messages that it did not accept."""
    status = 204

    def status_of(self, headers: Any, body: bytes) -> int:
        status = self.status
        assert super().status_of(headers, body) == 204, "a wrong signature"
        return status

    def env(self, **more: str) -> dict[str, str]:
        return {**settings(self.folder, ops=self.url, **more)}

    def attempts(self, alert: str) -> list[Any]:
        bodies = [(headers["webhook-id"], json.loads(body)) for headers, body in list(self.messages)]
        assert all(sent_as == body["id"] for sent_as, body in bodies)
        return [body for _, body in bodies if body["alert"] == alert]

    def told(self, alert: str, about: str | None = None) -> list[Any]:
        """Without retries."""
        by_id: dict[str, Any] = {}
        for body in self.attempts(alert):
            assert by_id.setdefault(body["id"], body) == body, "one id, two bodies"
        return [body for body in by_id.values() if body["object"] == about]

    def states(self, alert: str, about: str | None = None) -> list[str]:
        return [body["state"] for body in self.told(alert, about)]

    def hears(self, alert: str, *states: str) -> Any:
        wait_for(lambda: len(self.told(alert)) >= len(states), f"{alert}: {states}")
        assert self.states(alert) == list(states)
        return self.told(alert)[-1]

    def fires(self, alert: str, about: str, next_step: str, cause: Callable[[], Any] = lambda: None) -> None:
        """Repeats `cause` until then."""
        def has_fired() -> bool:
            cause()
            return becomes_true(lambda: bool(self.told(alert, about)), 0.1)
        wait_for(has_fired, f"{alert} fires for {about}")
        first = self.told(alert, about)[0]
        assert first["state"] == "firing" and about in first["text"] and next_step in first["text"], first

    def resolves(self, alert: str, about: str, cure: Callable[[], Any] = lambda: None) -> None:
        def has_resolved() -> bool:
            cure()
            return becomes_true(lambda: self.states(alert, about)[-1] == "resolved", 0.1)
        wait_for(has_resolved, f"{alert} resolves for {about}")
