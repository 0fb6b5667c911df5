"""The limits of 4 GiB and 32 GiB on the state of a flow, at their real values.

So much state would take minutes to make. So each test stops its server, and raises the stored count of the flow's bytes
until 1 MB is left. The flow is then filled to its limit, and gets much more.
"""
import contextlib
import ctypes
import json
import pathlib
import sqlite3
import struct
from typing import Any

import pytest

from support.connectors import state_of, stops
from support.harness import Server, wait_for, wait_live
from support.kafka import crc32c
from support.services import Service
from support.targets import becomes, settings

pytestmark = pytest.mark.capped
GIB, ROOM = 1 << 30, 1_000_000
START_MS, HOUR_MS = 1_767_225_600_000, 3_600_000
STREAM = "CREATE STREAM {} (k INTEGER, text TEXT, ts TIMESTAMP, EVENT TIME ts{}) PARTITIONS 1"
WAITING, PROMPT = STREAM.format("s", " DELAY 30d"), STREAM.format("s", "")
TABLE = "CREATE TABLE s (k INTEGER PRIMARY KEY, text TEXT)"
VIEW = "CREATE MATERIALIZED VIEW v AS SELECT "
OVER = "CREATE STREAM v AS SELECT k, length(lag(text) OVER ({} ORDER BY ts)) AS n FROM s LATENESS 1s"


class Bytes(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("data", ctypes.c_void_p)]


def raise_count(server: Server, wanted: int) -> None:
    """A flow's records of totals have a count of items and then one of bytes. This finds the one with the texts."""
    lmdb = ctypes.CDLL("liblmdb.so.0")
    env, txn, cursor, table = ctypes.c_void_p(), ctypes.c_void_p(), ctypes.c_void_p(), ctypes.c_uint()
    key, value, totals = Bytes(), Bytes(), []
    assert lmdb.mdb_env_create(ctypes.byref(env)) == 0
    assert lmdb.mdb_env_open(env, f"{server.data}/d/shards/0/state".encode(), 0, 0o600) == 0
    assert lmdb.mdb_txn_begin(env, None, 0, ctypes.byref(txn)) == 0
    assert lmdb.mdb_dbi_open(txn, None, 0, ctypes.byref(table)) == 0
    assert lmdb.mdb_cursor_open(txn, table, ctypes.byref(cursor)) == 0
    while lmdb.mdb_cursor_get(cursor, ctypes.byref(key), ctypes.byref(value), 8) == 0:  # MDB_NEXT
        name, record = ctypes.string_at(key.data, key.size), ctypes.string_at(value.data, value.size)
        if name.startswith(b"o") and len(record) in (24, 32, 40):
            count, = struct.unpack_from("<Q", record, 16)
            totals += [(count, name, record)] if 10_000 < count < 100_000 else []
    _, name, record = max(totals)
    covered = record[4:16] + struct.pack("<Q", wanted) + record[24:]
    record = struct.pack("<I", crc32c(name + covered)) + covered
    key, value = (Bytes(len(one), ctypes.cast(one, ctypes.c_void_p)) for one in (name, record))
    assert lmdb.mdb_put(txn, table, ctypes.byref(key), ctypes.byref(value), 0) == 0 and lmdb.mdb_txn_commit(txn) == 0
    lmdb.mdb_env_close(env)


def raise_held_count(server: Server, wanted: int) -> None:
    """Each page of that database ends with a checksum, which Python's SQLite does not write."""
    path = pathlib.Path(server.data, "d/shards/0/view.db")
    with contextlib.closing(sqlite3.connect(path)) as database, database:
        assert database.execute("UPDATE _held_rows SET bytes = ?", [wanted]).rowcount == 1
        size, = database.execute("PRAGMA page_size").fetchone()
    pages = bytearray(path.read_bytes())
    for at in range(0, len(pages), size):
        first, second = at // size + 1, 0
        for one, other in struct.iter_unpack("<II", pages[at:at + size - 8]):
            first = (first + one + second) % 2 ** 32
            second = (second + other + first) % 2 ** 32
        struct.pack_into(">II", pages, at + size - 8, first, second)
    path.write_bytes(pages)


def send(server: Server, first: int, end: int, stream: str = "s") -> None:
    """Each event has 10 KB, and its own key and hour."""
    events = (json.dumps({"k": k, "ts": START_MS + k * HOUR_MS, "text": "x" * 10_000}) for k in range(first, end))
    status, answer = server.post(stream, "\n".join(events))
    assert status == 200 and not answer["rejected"], answer
    server.sql("SELECT 1", min_index=answer["applied_index"])


def flow(server: Server, columns: str) -> Any:
    return server.sql(f"SELECT {columns} FROM sys.views WHERE name = 'v'")[0]


def fill(server: Server, source: str, create: str, gib: int = 4) -> None:
    for statement in source, STREAM.format("other", ""), *create.split(";"):
        server.sql(statement)
    wait_live(server, "v")
    send(server, *((600, 601) if source == WAITING else (-4, 0)))  # the window that closes last gets the raised count
    assert server.stop() == 0
    raise_count(server, gib * GIB - ROOM)
    server.start()
    send(server, 0, 95)
    assert flow(server, "state, nearest_limit, limit_used BETWEEN 0.9999 AND 1") == [
        "live", f"{gib}.0 GiB of state", True]


CLOSING = {
    # limit: Views: state of a view on disk
    "windows": VIEW + "window_start, k, length(max(text)) AS n FROM TUMBLE(s, 1h) GROUP BY 1, 2 EMIT FINAL",
    # limit: Views: open groups or sessions
    "sessions": VIEW + "window_start, k, length(max(text)) AS n FROM SESSION(s, 1m) GROUP BY 1, 2 "
                       "LATENESS 1s EMIT FINAL",
    # limit: Derived streams and tables: events that wait in a join
    "join": "CREATE STREAM v AS SELECT s.k, length(s.text || coalesce(o.text, '')) AS n FROM s "
            "LEFT JOIN other o ON o.k = s.k AND o.ts BETWEEN s.ts AND s.ts + 1s LATENESS 1s",
    # limit: Derived streams and tables: events that wait for
    "over": OVER.format(""),
}


@pytest.mark.costly
@pytest.mark.parametrize("name", CLOSING)
def test_state_bytes_beyond_the_limit_close_the_oldest_state(name: str) -> None:
    with Server() as server:
        fill(server, WAITING, CLOSING[name])
        assert server.sql("SELECT count(*) FROM v") == [[0]]
        send(server, 95, 600)
        [[count, last, size]] = server.sql("SELECT count(*), max(k), min(n) FROM v")
        assert 495 < count < 510 and (last, size) == (count - 1, 10_000)
        send(server, 0, 1, "other" if name == "join" else "s")
        assert flow(server, "state, late, limit_used <= 1") == ["live", 1, True]


STOPPING = {
    # limit: Views: groups, distinct values and state of a view without a window
    "groups": (WAITING, VIEW + "k, length(max(text)) AS n FROM s GROUP BY k", 4, "more than 4294967296 bytes"),
    # limit: Derived streams and tables: keys and values in the frames
    "frames": (PROMPT, OVER.format("PARTITION BY k"), 4, "4 GiB"),
    # limit: Derived streams and tables: rows and values that the steps
    "steps": (TABLE, VIEW + "k, text FROM s ORDER BY k LIMIT 1", 4, "more than 4 GiB"),
    # limit: Derived streams and tables: keys of a table
    "table": (PROMPT, "CREATE TABLE v AS SELECT k, text FROM s PRIMARY KEY (k)", 32, "more than 32 GiB"),
}


@pytest.mark.costly
@pytest.mark.parametrize("name", STOPPING)
def test_state_bytes_beyond_the_limit_stop_the_flow(name: str) -> None:
    source, create, gib, named = STOPPING[name]
    with Server() as server:
        fill(server, source, create, gib)
        send(server, 95, 600)
        [state] = flow(server, "state")
        assert state.startswith("stopped") and named in state, state
        assert server.post("other", json.dumps({"ts": START_MS}))[0] == 200
        becomes(lambda: server.sql("SELECT count(*) FROM other"), [[1]], "another stream")


# limit: Views: rows that KEEP has removed
@pytest.mark.costly
def test_state_bytes_beyond_the_limit_stop_the_sink_that_they_are_held_for() -> None:
    def held() -> Any:
        return state_of(server, "k", "held_rows")[0] or 0
    with Service(lambda _: {}) as target, Server(env=settings(None, out=target.url)) as server:
        server.sql(PROMPT)
        server.sql(VIEW + "window_start, k, max(text) AS text FROM TUMBLE(s, 1h) GROUP BY 1, 2 LATENESS 0s KEEP 1h")
        wait_live(server, "v")
        send(server, 0, 1)
        server.sql("CREATE SINK k FROM v INTO out")
        wait_for(lambda: state_of(server, "k", "written, lag") == [1, 0], "the first row")
        server.sql("PAUSE SINK k")
        send(server, 1, 8)
        wait_for(held, "the first held rows")
        assert server.stop() == 0
        raise_held_count(server, 4 * GIB - ROOM)
        server.start()
        send(server, 8, 100)
        wait_for(lambda: held() > 90, "the rows below the limit")
        send(server, 100, 600)
        wait_for(lambda: held() < 90, "the end of the hold")
        server.sql("RESUME SINK k")
        assert "FROM BEGINNING" in stops(server, "k")
