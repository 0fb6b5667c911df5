#!/usr/bin/env python3
"""Searches generated log lines with and without the word index, beside ClickHouse's engine, and measures its cost.

Each line has a random trace id, and one of 20,000 names. ClickHouse keeps the lines in a table that is ordered by time
and has no text index. With --log, it only measures the index's size for those files.
"""
import argparse
import functools
import importlib
import json
import os
import pathlib
import random
import re
import tempfile
import time
from typing import Any

from queries import best_of, cpu_of, harness

STREAM = "CREATE STREAM logs (ts TIMESTAMP, level TEXT, message TEXT, EVENT TIME ts DELAY 1m) PARTITIONS 1"
START_MS, CHUNK_LINES, REQUEST_BYTES = 1_772_323_200_000, 100_000, 1 << 20
UNFILED_MAX = 2_000  # so many of the newest events may have no column file
SERVICES = (b"checkout", b"catalog", b"gateway", b"billing")
MESSAGES = (b"request completed", b"cache miss, asking the database", b"connection timeout, will retry",
            b"session refreshed", b"payment authorized by the provider")
LINE = (b'{"ts":%s%05d,"level":"%s","service":"%s","host":"web-%d","trace_id":"%s","message":"%s for customer %s",'
        b'"http":{"method":"GET","path":"/api/orders/%d","status":200,"duration_ms":%d}}\n')
TIME_MARKS, ID_MARKS = bytes(range(8)), bytes(range(128, 256))


@functools.cache
def template() -> bytes:
    """A chunk of lines, with marks in the place of the ids' digits and of the times' first digits."""
    chance = random.Random(1)
    names = [bytes(chance.choices(b"aeioulnrstmk", k=8)) for _ in range(20_000)]
    return b"".join(LINE % (TIME_MARKS, n, b"info" if n % 50 else b"error", chance.choice(SERVICES),
                            chance.randrange(40), chance.randbytes(32).translate(ID_MARKS * 2), chance.choice(MESSAGES),
                            names[int(len(names) ** chance.random())], chance.randrange(100_000), chance.randrange(900))
                    for n in range(CHUNK_LINES))


def chunk(first: int) -> bytes:
    """The lines from this one on. One line in two million has the rare word."""
    digits = b"%d" % ((START_MS + first) // CHUNK_LINES)
    digits += bytes(random.Random(first).sample(b"0123456789abcdef" * 8, len(ID_MARKS)))
    text = template().translate(bytes.maketrans(TIME_MARKS + ID_MARKS, digits))
    return text if first % 2_000_000 else text.replace(b"customer", b"zeppelin", 1)


def wait_for_files(server: Any, lines: int, is_indexed: bool) -> None:
    def is_done() -> bool:
        plan = str(server.sql("EXPLAIN SELECT count(*) FROM logs WHERE search('zeppelin')"))
        found = re.search(r"index covers (\d+)" if is_indexed else r"(\d+) of the events are in", plan)
        return found is not None and int(found[1]) > lines - UNFILED_MAX
    deadline = time.monotonic() + 600
    while not is_done():
        assert time.monotonic() < deadline, "the column files were not written"
        time.sleep(0.5)


def ask_for_index(server: Any, lines: int) -> None:
    server.sql("SELECT count(*) FROM logs WHERE search('zeppelin')")
    wait_for_files(server, lines, True)


def send(server: Any, text: bytes) -> int:
    at = accepted = 0
    while at < len(text):
        end = text.find(b"\n", at + REQUEST_BYTES) + 1 or len(text)
        status, answer = server.post("logs", text[at:end])
        assert status in (200, 503), answer
        if status == 200:
            at, accepted = end, accepted + answer["accepted"]
    return accepted


def load(server: Any, first: int, last: int) -> None:
    for start in range(first, last, CHUNK_LINES):
        assert send(server, chunk(start)) == CHUNK_LINES


def load_peer(peer: Any, lines: int) -> None:
    peer.query("CREATE TABLE logs (ts Int64, line String) ENGINE MergeTree ORDER BY ts")
    peer.query("SYSTEM STOP MERGES")
    with tempfile.NamedTemporaryFile(prefix="weir-search-") as file:
        for start in range(0, lines, CHUNK_LINES):
            os.pwrite(file.fileno(), chunk(start), 0)  # all chunks have one size
            peer.query("INSERT INTO logs SELECT toInt64(substring(line, 7, 13)), line "
                       f"FROM file('{file.name}', LineAsString)")


def disk_bytes(server: Any) -> int:
    shard = pathlib.Path(server.data, "d", "shards", "0")
    return sum(path.stat().st_size for files in ("streams/*/p*/*.log*", "columns/*/*/*") for path in shard.glob(files))


def ingest_cost(server: Any, lines: int, is_indexed: bool) -> tuple[float, float]:
    """CPU microseconds and bytes on the disk for each line, with the column files."""
    first = CHUNK_LINES
    server.sql(STREAM)
    load(server, 0, first)
    wait_for_files(server, first, False)
    if is_indexed:
        ask_for_index(server, first)
    clock = ~server.pid() << 3 | 2  # without the workers, which answer EXPLAIN
    before = time.clock_gettime(clock)
    load(server, first, lines)
    wait_for_files(server, lines, is_indexed)
    return (time.clock_gettime(clock) - before) * 1e6 / (lines - first), disk_bytes(server) / lines


def compare(server: Any, peer: Any, name: str, form: str, search: str, runs: int) -> float:
    """Prints both times, and returns our elapsed seconds."""
    ours = form.format(time="epoch_ms(ts)", line="_value", where=f"search('{search}')")
    theirs = form.format(time="ts", line="line", where=f"positionCaseInsensitive(line, '{search}') > 0")
    got, cpu, wall = best_of(runs, lambda: server.sql(ours, timeout_ms=60_000), lambda: cpu_of(server.pid()))
    want, peer_cpu, peer_wall = best_of(1, lambda: json.loads(peer.query(theirs, "JSONCompact").bytes())["data"],
                                        time.process_time)
    assert got and [list(map(str, row)) for row in got] == [list(map(str, row)) for row in want], name
    print(f"{name:34}{cpu:9.3f}{peer_cpu:12.3f}{wall:9.3f}{peer_wall:12.3f}", flush=True)
    return wall


def judge(name: str, value: float, most: float, unit: str) -> None:
    print(f"{name}: {value:.2f} {unit}; the target of {most:g} is {'met' if value <= most else 'MISSED'}", flush=True)


def measure(peer: Any, lines: int) -> None:
    sample = max(lines // 20 // CHUNK_LINES, 2) * CHUNK_LINES
    with harness.Server() as server:
        plain = ingest_cost(server, sample, False)
        _, cpu, _ = best_of(1, lambda: server.sql("SELECT count(*) FROM logs WHERE search('zeppelin')"),
                            lambda: sum(map(cpu_of, harness.children_of(server.pid()))))
        print(f"without the index, a rare word takes {cpu * 1e6 / sample:.2f} us of CPU time a line")
    with harness.Server() as server:
        indexed = ingest_cost(server, sample, True)
        for name, without, with_index, most in zip(("ingest, CPU us", "disk, bytes"), plain, indexed, (20, 10)):
            judge(f"{name} a line, from {without:.2f} to {with_index:.2f}", (with_index / without - 1) * 100, most, "%")
        load(server, sample, lines)
        load_peer(peer, lines)
        wait_for_files(server, lines, True)
        trace = json.loads(server.sql(f"SELECT _value FROM logs WHERE _offset = {lines // 3}")[0][0])["trace_id"]
        newest = "SELECT {time}, {line} FROM logs WHERE {where} ORDER BY ts DESC LIMIT 200"
        print(f"{f'{lines:,} lines':34}{'CPU s':>9}{'ClickHouse':>12}{'wall s':>9}{'ClickHouse':>12}")
        common = compare(server, peer, "newest 200 of a common word", newest, "timeout", 3)
        rare = compare(server, peer, "a rare word", newest, "zeppelin", 3)
        compare(server, peer, "a bare trace id", newest, trace, 3)
        compare(server, peer, "a word that is not indexed", "SELECT count(*) FROM logs WHERE {where}", "facade", 1)
        judge("newest 200 of a common word", common, 0.4, "s")
        judge("a rare word, scaled to 50 million lines", rare * 50e6 / lines, 1, "s")


def measure_file(path: pathlib.Path) -> None:
    with harness.Server() as server:
        server.sql("CREATE STREAM logs (message TEXT) PARTITIONS 1")
        text = path.read_bytes()
        if not text.startswith(b"{"):
            text = "\n".join(json.dumps({"message": line}) for line in text.decode().splitlines()).encode()
        lines = send(server, text)
        assert lines > UNFILED_MAX, f"{path} has too few lines"
        wait_for_files(server, lines, False)
        before = disk_bytes(server)
        ask_for_index(server, lines)
        added = disk_bytes(server) - before
        judge(f"{path.name}, {lines:,} lines, {added / lines:.2f} more bytes a line", added / before * 100, 10, "%")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--lines", type=int, default=20_000_000, help="a multiple of 100,000, from 200,000 on")
    parser.add_argument("--log", type=pathlib.Path, nargs="+", default=[], metavar="FILE")
    arguments = parser.parse_args()
    harness.WEIR = os.path.abspath(arguments.weir)
    for path in arguments.log:
        measure_file(path)
    if not arguments.log:
        with tempfile.TemporaryDirectory(prefix="weir-search-") as folder:
            with importlib.import_module("chdb.session").Session(folder) as peer:
                measure(peer, arguments.lines)


if __name__ == "__main__":
    main()
