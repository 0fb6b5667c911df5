#!/usr/bin/env python3
"""Asks Weirhouse and DuckDB the same questions about the same events: equal answers, CPU time, and bytes per event.

The events replay the visits of examples/events.ndjson.gz over one day. All go into a declared stream, and the first
fifth also into an undeclared one. DuckDB has every member as a typed column, and one thread.
"""
import argparse
import datetime
import importlib
import json
import math
import os
import pathlib
import random
import sys
import tempfile
import time
from typing import Any, Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
harness: Any = importlib.import_module("harness")

Rows = list[Any]
MEAN_MAX, WORST_MAX, BYTES_MAX = 1.0, 4.0, 140
FLOOR_S = 0.010  # added to both sides of a ratio, so that a few milliseconds decide nothing
START_MS, DAY_MS = 1_772_323_200_000, 86_400_000
STREAM = """CREATE STREAM access (event_id TEXT, event_type TEXT, user_id TEXT, ts TIMESTAMP FROM '$.timestamp',
  method TEXT FROM '$.properties.method', path TEXT FROM '$.properties.path', status INTEGER FROM '$.properties.status',
  bytes INTEGER FROM '$.properties.bytes', duration_ms INTEGER FROM '$.properties.duration_ms',
  EVENT TIME ts DELAY 1m, DEDUP KEY (event_id) WITHIN 7d) PARTITIONS 4 BY user_id RETAIN 30d"""
TABLE = """CREATE TABLE access AS SELECT event_id, event_type, user_id, timestamp AS ts, unnest(properties)
  FROM read_json(?, format = 'newline_delimited', columns = {event_id: 'TEXT', event_type: 'TEXT', user_id: 'TEXT',
  timestamp: 'TIMESTAMP', properties:
  'STRUCT(method TEXT, path TEXT, status INT, bytes BIGINT, duration_ms INT, referrer TEXT, agent TEXT)'})"""
MEMBERS = ("method", "path", "status", "bytes", "referrer", "agent")
CODES = {200: "ok", 206: "ok", 301: "redirect", 304: "cached", 403: "refused", 404: "refused", 500: "failed"}


def visits() -> list[list[dict[str, Any]]]:
    by_user: dict[str, list[dict[str, Any]]] = {}
    for line in harness.example_lines():
        try:
            event = json.loads(line)
            request = {name: event["properties"][name] for name in MEMBERS}
        except (ValueError, KeyError, TypeError):
            continue  # the file has bad lines on purpose
        if isinstance(request["status"], int) and isinstance(request["bytes"], int | None):
            by_user.setdefault(event.get("user_id"), []).append(request)
    return [requests[i:i + 30] for requests in by_user.values() for i in range(0, len(requests), 30)]


def write_events(path: str, count: int) -> str:
    """2,000 visitors at a time; a fifth of their requests go to a long tail of paths. Returns one visitor's address."""
    chance, all_visits = random.Random(1), visits()

    def visitor() -> tuple[str, list[dict[str, Any]]]:
        n = int(count // 10 * chance.random() ** 2) * 2654435761 % (1 << 24)
        return f"10.{n >> 16}.{n >> 8 & 255}.{n & 255}", chance.choice(all_visits)[::-1]

    active = [visitor() for _ in range(2000)]
    someone = ""
    with open(path, "w") as out:
        for i in range(count):
            slot = chance.randrange(len(active))
            user, rest = active[slot]
            request = dict(rest.pop(), duration_ms=int(chance.lognormvariate(3.5, 1.1)))
            if not rest:
                active[slot] = visitor()
            if chance.random() < 0.2:
                request.update(path=f"/items/{int(200_000 ** chance.random())}", bytes=2000 + chance.getrandbits(15))
            ms = START_MS + max(0, i * DAY_MS // count - chance.getrandbits(11))
            stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ms // 1000)) + f".{ms % 1000:03}Z"
            event = {"event_id": f"{chance.getrandbits(104):026x}", "event_type": "http_access", "timestamp": stamp,
                     "user_id": user, "properties": request}
            out.write(json.dumps(event, separators=(",", ":")) + "\n")
            someone = someone or user
    return someone


def questions(user: str) -> dict[str, tuple[str, str]]:
    """name: (ours, DuckDB's if that differs)"""
    top = "SELECT {}, count(*) FROM {} GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
    minutes = "SELECT date_trunc('minute', ts), count(*) FROM access {} GROUP BY 1 ORDER BY 1"
    p95 = "SELECT path, count(*), {}_cont(duration_ms, 0.95) FROM access GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
    return {
        "count by status": ("SELECT status, count(*) FROM access GROUP BY 1", ""),
        "per minute": (minutes.format(""), ""),
        "per minute, last hour": (minutes.format("WHERE ts >= '2026-03-01T23:00:00Z'"), ""),
        "by hour of the day": ("SELECT date_part('hour', ts), avg(duration_ms), max(bytes) FROM access GROUP BY 1", ""),
        "top 10 paths": (top.format("path", "access"), ""),
        "distinct users": ("SELECT count(DISTINCT user_id) FROM access", ""),
        "p95 by path": (p95.format("percentile"), p95.format("quantile")),
        "error rate": ("SELECT method, avg(CASE WHEN status >= 400 THEN 1.0 ELSE 0 END) FROM access GROUP BY 1", ""),
        "requests per user": ("SELECT avg(n), max(n) FROM (SELECT count(*) AS n FROM access GROUP BY user_id)", ""),
        "one user": (f"SELECT ts, path, status FROM access WHERE user_id = '{user}' ORDER BY ts", ""),
        "ILIKE": ("SELECT count(*) FROM access WHERE path ILIKE '%wp-login%'", ""),
        "undeclared member": (top.format("_value->>'$.properties.agent'", "access"), top.format("agent", "access")),
        "newest 100": ("SELECT ts, event_id, path FROM access ORDER BY ts DESC, event_id LIMIT 100", ""),
        "slowest 10": ("SELECT duration_ms, event_id FROM access ORDER BY 1 DESC, 2 LIMIT 10", ""),
        "join": ("SELECT meaning, sum(bytes) FROM access a JOIN codes c ON c.status = a.status GROUP BY 1", ""),
        "raw: top 10 paths": (top.format("payload->>'$.properties.path'", "raw"), top.format("path", "raw")),
        "raw: one user": (f"SELECT event_time FROM raw WHERE payload->>'user_id' = '{user}'",
                          f"SELECT ts FROM raw WHERE user_id = '{user}'"),
    }


def cpu_of(pid: int) -> float:
    """Seconds, of a process and its children."""
    try:
        children = [int(child) for task in pathlib.Path(f"/proc/{pid}/task").iterdir()
                    for child in (task / "children").read_text().split()]
        return time.clock_gettime(~pid << 3 | 2) + sum(map(cpu_of, children))
    except OSError:
        return 0


def best_of_five(run: Callable[[], Rows], cpu: Callable[[], float]) -> tuple[Rows, float, float]:
    """The rows, CPU seconds and elapsed seconds."""
    times = []
    for _ in range(5):
        cpu_before, before = cpu(), time.perf_counter()
        rows = run()
        times.append((cpu() - cpu_before, time.perf_counter() - before))
    return rows, min(used for used, _ in times), min(elapsed for _, elapsed in times)


def comparable(rows: Rows) -> Rows:
    def plain(value: Any) -> Any:
        if isinstance(value, datetime.datetime):
            return value.isoformat(timespec="milliseconds") + "Z"
        return value if value is None or isinstance(value, str) else round(float(value), 4)
    return sorted(([plain(value) for value in row] for row in rows), key=repr)


def send(server: Any, stream: str, path: str, count: int) -> None:
    with open(path, "rb") as lines:
        for sent in range(0, count, 2000):
            body = b"".join(lines.readline() for _ in range(min(2000, count - sent)))
            harness.wait_for(lambda: server.post(stream, body)[0] == 200, "the server accepts events", 120)


def wait_until_idle(server: Any) -> None:
    """For longer than the time between two checkpoints, after which segments are compressed."""
    while True:
        before = cpu_of(server.pid())
        time.sleep(8)
        if cpu_of(server.pid()) - before < 0.2:
            return


def bytes_per_event(folder: str, events: int, raw_bytes: int) -> float:
    """Without the write-ahead log. Events in open segments count as those in compressed ones do."""
    sizes = {path: path.stat().st_size for path in pathlib.Path(folder, "d", "shards").rglob("*") if path.is_file()}
    plain, compressed = (sum(size for path, size in sizes.items() if path.suffix == end) for end in (".log", ".zst"))
    log = compressed / (raw_bytes - plain) * raw_bytes if compressed else plain
    return (sum(sizes.values()) - plain - compressed + log) / events


def compare(server: Any, duck: Any, name: str, ours: str, theirs: str) -> float:
    """Our CPU time over DuckDB's; infinite if the answers differ."""
    want, their_cpu, _ = best_of_five(lambda: duck.execute(theirs or ours).fetchall(), time.process_time)
    got, cpu, elapsed = best_of_five(lambda: server.sql(ours, timeout_ms=60_000), lambda: cpu_of(server.pid()))
    is_right = bool(want) and comparable(got) == comparable(want)
    ratio = (cpu + FLOOR_S) / (their_cpu + FLOOR_S)
    print(f"{name:24}{cpu * 1000:9.0f}{elapsed * 1000:12.0f}{their_cpu * 1000:9.0f}{ratio:7.1f}",
          "" if is_right else "another answer", flush=True)
    return ratio if is_right else math.inf


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--events", type=int, default=5_000_000)
    arguments = parser.parse_args()
    harness.WEIR, count = os.path.abspath(arguments.weir), arguments.events
    with tempfile.TemporaryDirectory(prefix="weir-queries-") as folder, harness.Server(folder) as server:
        events = os.path.join(folder, "events")
        user = write_events(events, count)
        duck = importlib.import_module("duckdb").connect(os.path.join(folder, "duck.db"))
        duck.execute(TABLE, [events])
        duck.execute(f"CREATE TABLE raw AS FROM access LIMIT {count // 5}")
        duck.execute("CREATE TABLE codes (status INT, meaning TEXT)")
        duck.executemany("INSERT INTO codes VALUES (?, ?)", list(CODES.items()))
        duck.execute("CHECKPOINT; SET threads = 1; SET enable_progress_bar = false")
        server.sql(STREAM)
        server.sql("CREATE STREAM codes (status INTEGER, meaning TEXT) PARTITIONS 1")
        server.post("codes", "\n".join(json.dumps({"status": code, "meaning": text}) for code, text in CODES.items()))
        send(server, "access", events, count)
        send(server, "raw", events, count // 5)
        wait_until_idle(server)
        print(f"{'':24}{'CPU ms':>9}{'elapsed ms':>12}{'DuckDB':>9}{'ratio':>7}")
        ratios = [compare(server, duck, name, *texts) for name, texts in questions(user).items()]
        each = bytes_per_event(folder, *server.sql("SELECT sum(events), sum(bytes) FROM sys.streams")[0])
    mean = math.exp(sum(map(math.log, ratios)) / len(ratios))
    print(f"{mean:.2f} times DuckDB's CPU time (target {MEAN_MAX}), {max(ratios):.1f} at worst (target {WORST_MAX}), "
          f"{each:.0f} bytes per event (target {BYTES_MAX})")
    return int(mean > MEAN_MAX or max(ratios) > WORST_MAX or each > BYTES_MAX)


if __name__ == "__main__":
    sys.exit(main())
