"""A server with the PostgreSQL port, and sessions on it with psycopg or with single messages."""
import datetime
import importlib
import json
import re
import socket
import struct
import sys
from collections.abc import Sequence
from typing import Any

from support.harness import PATIENCE, Server, Skip

FLAG = ["--postgres", "127.0.0.1:0"]
KINDS = "CREATE STREAM kinds (id INTEGER, name TEXT, price REAL, paid BOOLEAN, at TIMESTAMP, doc JSON, raw BLOB)"
NAME = 'Zoë "x" \\ \t,\n'
FIRST = {"id": 1, "name": NAME, "price": 0.1, "paid": True, "at": "2026-03-29T00:30:00.123Z", "doc": {"a": [1]},
         "raw": "AP8Q"}
AT = datetime.datetime(2026, 3, 29, 0, 30, 0, 123000, datetime.timezone.utc)
ENDLESS = "SELECT count(*) FROM numbers a, numbers b, numbers c, numbers d, numbers e " \
    "WHERE a.id + b.id + c.id + d.id + e.id < 0"
CHECKED = "CREATE STREAM s (n INTEGER CHECK (n > 0)) PARTITIONS 1"


class PostgresServer(Server):
    PORT = Server.PORT.replace("http:", "https?:")

    def __init__(self, extra: Sequence[str] = (), env: dict[str, str] | None = None, **options: Any) -> None:
        # Longer than a test waits, so that a time limit cannot pass for a cancellation. Both have one SQLSTATE.
        super().__init__(extra=[*FLAG, *extra], env={"WEIR_POSTGRES_TIMEOUT": "10m", **(env or {})}, **options)
        with open(self.log.name) as log:
            self.postgres = port_in(log.read())

    def fill(self) -> None:
        self.sql(KINDS)
        self.sql("CREATE STREAM numbers (id INTEGER)")
        assert self.post("kinds", json.dumps(FIRST) + '\n{"id": 2}')[0] == 200
        assert self.post("numbers", "\n".join(f'{{"id": {i}}}' for i in range(150)))[0] == 200


def port_in(log: str) -> int:
    return int(re.findall(r"PostgreSQL 127\.0\.0\.1:(\d+)", log)[0])


def driver() -> Any:
    sys.path.append("/usr/lib/python3/dist-packages")  # Debian's psycopg is pure Python, so any python3 can use it
    try:
        return importlib.import_module("psycopg")
    except ImportError:
        raise Skip("psycopg 3 is not installed (Debian: python3-psycopg)") from None
    finally:
        sys.path.pop()


def connect(port: int, user: str = "ann", autocommit: bool = True, **more: Any) -> Any:
    more.setdefault("password", user.upper())
    return driver().connect(host="127.0.0.1", port=port, user=user, dbname="weir", autocommit=autocommit, **more)


def state(session: Any, statement: str) -> str | None:
    try:
        session.execute(statement)
    except driver().Error as error:
        return str(error.sqlstate)
    return None


def refusal(port: int, user: str, **more: Any) -> str:
    try:
        connect(port, user, **more).close()
    except driver().OperationalError as error:
        return str(error)
    return ""


class Wire:
    """A session on a server without keys."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE)
        self.input = self.socket.makefile("rb")
        self.send("", struct.pack(">i", 3 << 16) + b"user\0ann\0\0")
        assert self.read().endswith("Z")

    def send(self, kind: str, body: bytes = b"") -> None:
        self.socket.sendall(kind.encode() + struct.pack(">i", len(body) + 4) + body)

    def read(self) -> str:
        """The types of the messages up to ReadyForQuery, or to the end of the connection."""
        kinds = ""
        while not kinds.endswith("Z") and (head := self.input.read(5)):
            self.input.read(int.from_bytes(head[1:], "big") - 4)
            kinds += chr(head[0])
        return kinds

    def close(self) -> None:
        self.input.close()
        self.socket.close()


def notices_of(session: Any) -> list[str]:
    notices: list[str] = []
    session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    return notices


def failure(session: Any, statement: str, rows: Any = None) -> str:
    try:
        if rows is None:
            session.execute(statement)
        else:
            session.cursor().executemany(statement, rows)
    except driver().Error as error:
        return f"{error.sqlstate} {error.diag.message_primary}"
    raise AssertionError(statement + " did not fail")


def numbers(server: Any, stream: str = "s") -> list[int]:
    return [row[0] for row in server.sql(f"SELECT n FROM {stream} ORDER BY n")]


def rows(session: Any, statement: str) -> list[tuple[Any, ...]]:
    return list(session.execute(statement).fetchall())
