"""Orders to delete from, and a search for their bytes in all files, also in compressed ones."""
import contextlib
import ctypes
import glob
import json
import os
import re
import threading
import zlib
from collections.abc import Callable, Iterator
from typing import Any

from support import harness
from support.harness import Server, wait_for

ANN = "ann.q7@example.com"
ORDERS = ("CREATE STREAM orders (id INTEGER, customer TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, "
          "DEDUP KEY (id) WITHIN 1d) PARTITIONS 1")
TOTALS = "CREATE MATERIALIZED VIEW {} AS SELECT customer, sum(n) AS n FROM orders GROUP BY customer"
ERASE = f"DELETE FROM orders WHERE customer = '{ANN}' CASCADE"
MINUTE = 60_000
FRAME_BYTES_MAX = 1 << 20
ZEROS = bytes(1 << 20)  # most of a write-ahead file
zstd = ctypes.CDLL("libzstd.so.1")
zstd.ZSTD_findFrameCompressedSize.restype = zstd.ZSTD_decompress.restype = ctypes.c_ssize_t


def unpacked(data: bytes) -> Iterator[bytes]:
    """The bytes, and what each zstd or gzip frame in them holds, at any depth."""
    yield data
    for found in (*re.finditer(rb"\x28\xb5\x2f\xfd", data), *re.finditer(rb"\x1f\x8b\x08", data)):
        rest = data[found.start():found.start() + FRAME_BYTES_MAX]
        if rest[0] == 0x1f:
            with contextlib.suppress(zlib.error):
                yield from unpacked(zlib.decompressobj(31).decompress(rest))
        elif (size := zstd.ZSTD_findFrameCompressedSize(rest, ctypes.c_size_t(len(rest)))) > 0:
            out = ctypes.create_string_buffer(FRAME_BYTES_MAX)
            size = zstd.ZSTD_decompress(out, ctypes.c_size_t(len(out)), rest, ctypes.c_size_t(size))
            yield from unpacked(ctypes.string_at(out, max(size, 0)))


def files_with(server: Any, value: str = ANN) -> list[str]:
    found = []
    for folder, _, names in os.walk(server.data):
        for name in names:
            with contextlib.suppress(FileNotFoundError), open(os.path.join(folder, name), "rb") as file:
                data = b"".join(part for part in iter(lambda: file.read(len(ZEROS)), b"") if part != ZEROS)
                if any(value.encode() in part for part in unpacked(data)):
                    found.append(os.path.relpath(file.name, server.data))
    return found


def order(number: int, **more: Any) -> dict[str, Any]:
    customer = ANN if number % 5 == 0 else f"c{number % 3}"
    return {"id": number, "customer": customer, "n": number, "ts": 1_700_000_000_000 + number * MINUTE, **more}


def send(server: Any, stream: str, events: Any, **headers: str) -> Any:
    return server.post(stream, "\n".join(map(json.dumps, events)), headers=headers)[1]


def delete(server: Any, statement: str = ERASE) -> dict[str, Any]:
    """The count of each relation, or the note if it has none."""
    return {name: note if count is None else count for name, _, count, note in server.sql(statement)}


def wait_until_done(server: Any) -> None:
    wait_for(lambda: server.sql("SELECT min(done) FROM sys.deletions") == [[True]], "all nodes are done")


def check_doctor(server: Server) -> None:
    assert server.stop() == 0
    doctor = server.cli("doctor", "--data", os.path.join(server.data, "d"))
    assert doctor.returncode == 0, doctor.stdout.decode()


def wait_slowly(condition: Callable[[], Any], what: str) -> None:
    """For a condition that is expensive to check. In a hurried test, each poll skips a second instead."""
    wait_for(lambda: condition() or threading.Event().wait(0 if harness.ON_LONG_WAIT else 1), what)


def log_of(server: Server) -> str:
    with open(server.log.name) as file:
        return file.read()


def files_having(text: bytes, folder: str) -> list[str]:
    def has(path: str) -> bool:
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
            return any(text in part for part in unpacked(file.read()))
        return False
    return [path for path in glob.glob(os.path.join(folder, "**"), recursive=True) if has(path)]
