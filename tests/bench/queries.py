#!/usr/bin/env python3
"""Asks Weirhouse and DuckDB the same questions about the same events: equal answers, times, and bytes per event.

The events replay the visits of examples/events.ndjson.gz over one day. All go into a declared stream, and the first
fifth also into an undeclared one. Every tenth event has an order in a second stream. DuckDB has every member as a typed
column. Its CPU time is that of one thread, and its wall time that of all cores. There are three sets of questions,
each with its targets: a dashboard's, an analyst's, and window functions over all events.
"""
import argparse
import dataclasses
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
harness: Any = importlib.import_module("support.harness")

Rows = list[Any]
Request = tuple[str, str, str, str, str]  # MEMBERS, as JSON text
Questions = dict[str, tuple[str, str]]  # name: (ours, DuckDB's if that differs)
# Times DuckDB's CPU time: the geometric mean, and the worst.
TARGETS = {"dashboard": (1.0, 4.0), "analyst": (2.0, 10.0), "windows": (2.0, 4.0)}
BYTES_MAX = 140
SHORT_S = 0.010  # added to both times of a query if both are shorter, so that a few milliseconds decide nothing
START_MS, DAY_MS = 1_772_323_200_000, 86_400_000
STREAM = """CREATE STREAM access (event_id TEXT, event_type TEXT, user_id TEXT, ts TIMESTAMP FROM '$.timestamp',
  method TEXT FROM '$.properties.method', path TEXT FROM '$.properties.path', status INTEGER FROM '$.properties.status',
  bytes INTEGER FROM '$.properties.bytes', duration_ms INTEGER FROM '$.properties.duration_ms',
  EVENT TIME ts DELAY 1m, DEDUP KEY (event_id) WITHIN 7d) PARTITIONS 4 BY user_id RETAIN 30d"""
TABLE = """CREATE TABLE access AS SELECT event_id, event_type, user_id, timestamp AS ts, unnest(properties)
  FROM read_json(?, format = 'newline_delimited', columns = {event_id: 'TEXT', event_type: 'TEXT', user_id: 'TEXT',
  timestamp: 'TIMESTAMP', properties:
  'STRUCT(method TEXT, path TEXT, status INT, bytes BIGINT, duration_ms INT, referrer TEXT, agent TEXT)'})"""
ORDERS = """CREATE STREAM orders (order_id INTEGER, event_id TEXT, user_id TEXT, ts TIMESTAMP, country TEXT, price REAL,
  quantity INTEGER, tags JSON, EVENT TIME ts DELAY 1m) PARTITIONS 4 BY user_id RETAIN 30d"""
ORDERS_TABLE = """CREATE TABLE orders AS FROM read_json(?, format = 'newline_delimited', columns = {order_id: 'BIGINT',
  event_id: 'TEXT', user_id: 'TEXT', ts: 'TIMESTAMP', country: 'TEXT', price: 'DOUBLE', quantity: 'INT',
  tags: 'TEXT[]'})"""
COUNTRIES = ("US", "US", "US", "DE", "DE", "FR", "GB", "IN", "BR", "JP")
TAGS = ("gift", "sale", "express", "new", "bulk", "return", "mobile", "coupon")
MEMBERS = (("method",), ("path",), ("status",), ("bytes",), ("referrer", "agent"))
CODES = {200: "ok", 206: "ok", 301: "redirect", 304: "cached", 403: "refused", 404: "refused", 500: "failed"}


def members_of(request: dict[str, Any], names: tuple[str, ...]) -> str:
    return json.dumps({name: request[name] for name in names}, separators=(",", ":"))[1:-1]


def visits() -> list[list[Request]]:
    by_user: dict[str, list[Request]] = {}
    for line in harness.example_lines():
        try:
            event = json.loads(line)
            request = event["properties"]
            method, path, status, size, rest = (members_of(request, names) for names in MEMBERS)
        except (ValueError, KeyError, TypeError):
            continue  # the file has bad lines on purpose
        if isinstance(request["status"], int) and isinstance(request["bytes"], int | None):
            by_user.setdefault(event.get("user_id"), []).append((method, path, status, size, rest))
    return [requests[i:i + 30] for requests in by_user.values() for i in range(0, len(requests), 30)]


def order_of(number: int, event_id: str, user: str, stamp: str, chance: random.Random) -> dict[str, Any]:
    return {"order_id": number, "event_id": event_id, "user_id": user, "ts": stamp,
            "country": chance.choice(COUNTRIES), "price": round(chance.lognormvariate(3, 1), 2),
            "quantity": chance.randint(1, 5), "tags": chance.sample(TAGS, chance.randrange(4))}


def write_events(path: str, orders_path: str, count: int) -> None:
    """2,000 visitors at a time; a fifth of their requests go to a long tail of paths."""
    chance, order_chance, all_visits = random.Random(1), random.Random(2), visits()
    seconds = [time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(START_MS // 1000 + i)) for i in range(DAY_MS // 1000)]

    def visitor() -> tuple[str, list[Request]]:
        n = int(count // 10 * chance.random() ** 2) * 2654435761 % (1 << 24)
        return f"10.{n >> 16}.{n >> 8 & 255}.{n & 255}", chance.choice(all_visits)[::-1]

    active = [visitor() for _ in range(2000)]
    with open(path, "w") as out, open(orders_path, "w") as orders:
        for i in range(count):
            slot = chance.randrange(len(active))
            user, left = active[slot]
            method, page, status, size, rest = left.pop()
            duration_ms = int(chance.lognormvariate(3.5, 1.1))
            if not left:
                active[slot] = visitor()
            if chance.random() < 0.2:
                page = f'"path":"/items/{int(200_000 ** chance.random())}"'
                size = f'"bytes":{2000 + chance.getrandbits(15)}'
            ms = max(0, i * DAY_MS // count - chance.getrandbits(11))
            stamp, event_id = f"{seconds[ms // 1000]}.{ms % 1000:03}Z", f"{chance.getrandbits(104):026x}"
            out.write(f'{{"event_id":"{event_id}","event_type":"http_access","timestamp":"{stamp}","user_id":"{user}",'
                      f'"properties":{{{method},{page},{status},{size},{rest},"duration_ms":{duration_ms}}}}}\n')
            if i % 10 == 9:
                order = order_of(i // 10, event_id, user, stamp, order_chance)
                orders.write(json.dumps(order, separators=(",", ":")) + "\n")


def dashboard_questions(user: str) -> Questions:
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


def aggregate_questions() -> Questions:
    busiest = "SELECT path, count(*), {} FROM access GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
    per_user = "SELECT count(*), sum(x) FROM (SELECT {} AS x FROM access GROUP BY user_id)"
    return {
        "aggregate: stddev": (busiest.format("stddev(duration_ms)"), ""),
        "aggregate: variance": ("SELECT country, var_pop(price), avg(price) FROM orders GROUP BY 1", ""),
        "aggregate: corr": ("SELECT method, corr(bytes, duration_ms) FROM access WHERE status = 200 AND method = 'GET' "
                            "GROUP BY 1", ""),
        "aggregate: arg_max": (per_user.format("arg_max(duration_ms, event_id)"), ""),
        "aggregate: arg_min": ("SELECT status, arg_min(path, event_id) FROM access GROUP BY 1", ""),
        "aggregate: FILTER": ("SELECT date_trunc('hour', ts), count(*) FILTER (WHERE status >= 400), "
                              "avg(duration_ms) FILTER (WHERE bytes > 10000 AND status = 200) FROM access "
                              "GROUP BY 1", ""),
        "aggregate: bool_or": (per_user.format("CAST(bool_or(status = 404) AS INTEGER)"), ""),
        "aggregate: mode": ("SELECT date_part('hour', ts), mode(status) FROM access GROUP BY 1", ""),
        "aggregate: sum DISTINCT": ("SELECT method, sum(DISTINCT duration_ms) FROM access GROUP BY 1", ""),
    }


def expression_questions() -> Questions:
    return {
        "expression: product": ("SELECT status, sum(bytes * duration_ms) FROM access GROUP BY 1", ""),
        "expression: ratio": ("SELECT method, avg(bytes * 1.0 / (duration_ms + 1)) FROM access GROUP BY 1", ""),
        "expression: ten sums": ("SELECT " + ", ".join(f"sum(bytes % {i + 2})" for i in range(10)) + " FROM access",
                                 ""),
        "expression: length": ("SELECT status, avg(length(path)), max(length(event_id)) FROM access GROUP BY 1", ""),
        "expression: key": ("SELECT (bytes + duration_ms) % 100, count(*) FROM access GROUP BY 1", ""),
        "expression: filter": ("SELECT count(*) FROM access WHERE bytes > duration_ms * 500 OR status = 404", ""),
        "expression: CASE": ("SELECT CASE WHEN duration_ms > 200 THEN 'slow' WHEN bytes > 30000 THEN 'large' "
                             "ELSE 'usual' END, sum(CASE WHEN method = 'GET' THEN bytes ELSE 0 END) FROM access "
                             "GROUP BY 1", ""),
        "expression: revenue": ("SELECT country, sum(price * quantity) FROM orders GROUP BY 1", ""),
    }


def join_questions() -> Questions:
    return {
        "join: two streams": ("SELECT o.country, count(*), avg(a.duration_ms) FROM access a "
                              "JOIN orders o ON o.event_id = a.event_id GROUP BY 1", ""),
        "join: USING": ("SELECT meaning, count(*) FROM access JOIN codes USING (status) GROUP BY 1", ""),
        "join: LEFT": ("SELECT a.method, count(*), count(o.order_id) FROM access a "
                       "LEFT JOIN orders o ON o.event_id = a.event_id WHERE a.status = 200 GROUP BY 1", ""),
        "join: funnel": ("SELECT count(DISTINCT a.user_id) FROM access a JOIN access b ON b.user_id = a.user_id "
                         "AND b.ts > a.ts WHERE a.path = '/' AND b.status = 404", ""),
        "join: funnel of steps": ("WITH seen AS (SELECT user_id, min(ts) AS since FROM access GROUP BY 1) "
                                  "SELECT country, count(DISTINCT o.user_id) FROM seen JOIN orders o "
                                  "ON o.user_id = seen.user_id AND o.ts > since GROUP BY 1", ""),
        "join: IN": ("SELECT status, count(*) FROM access WHERE user_id IN "
                     "(SELECT user_id FROM orders WHERE price > 200) GROUP BY 1", ""),
        "join: a grouped subquery": ("SELECT o.n, count(*), sum(bytes) FROM access a LEFT JOIN (SELECT user_id, "
                                     "count(*) AS n FROM orders GROUP BY 1) o ON o.user_id = a.user_id GROUP BY 1", ""),
        "join: a star": ("SELECT meaning, o.country, count(DISTINCT path), sum(bytes * o.n) FROM access a "
                         "JOIN codes c ON c.status = a.status JOIN (SELECT user_id, min(country) AS country, "
                         "count(*) AS n FROM orders GROUP BY 1) o ON o.user_id = a.user_id GROUP BY 1, 2", ""),
        "join: cohorts": ("WITH cohorts AS (SELECT user_id, min(date_part('hour', ts)) AS cohort FROM access "
                          "GROUP BY 1) SELECT cohort, date_part('hour', ts), count(DISTINCT a.user_id) FROM access a "
                          "JOIN cohorts c ON c.user_id = a.user_id GROUP BY 1, 2", ""),
    }


def window_questions() -> Questions:
    ranked = ("SELECT count(*), sum(duration_ms) FROM (SELECT duration_ms, row_number() OVER "
              "(PARTITION BY {} ORDER BY {} DESC, event_id) AS n FROM access) WHERE n <= {}")
    tags = "SELECT {}, count(*), sum(quantity) FROM orders, {} GROUP BY 1"
    return {
        "window: latest of a user": (ranked.format("user_id", "ts", 1), ""),
        "window: top 3 of a group": (ranked.format("status", "duration_ms", 3), ""),
        "window: named": ("SELECT date_trunc('minute', ts), sum(count(*)) OVER w, max(count(*)) OVER w FROM access "
                          "GROUP BY 1 WINDOW w AS (ORDER BY date_trunc('minute', ts) ROWS 9 PRECEDING)", ""),
        "window: lag": ("SELECT count(*) FROM (SELECT price - lag(price) OVER (PARTITION BY user_id ORDER BY order_id) "
                        "AS rise FROM orders) WHERE rise > 10", ""),
        "json_each: tags": (tags.format("t.value", "json_each(tags) t"), tags.format("tag", "unnest(tags) t(tag)")),
    }


def sequence_questions() -> Questions:
    """No answer depends on how ties are broken, because DuckDB leaves that open."""
    visit, pages = "(PARTITION BY user_id ORDER BY ts)", "(PARTITION BY user_id ORDER BY ts, path)"
    starts = (f"WITH starts AS (SELECT user_id, ts, CASE WHEN ts - lag(ts) OVER {visit} <= INTERVAL '30 minutes' "
              "THEN 0 ELSE 1 END AS is_new FROM access)")
    top = "GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 10"
    questions = {
        "sessions: count": f"{starts} SELECT sum(is_new) FROM starts",
        "sessions: length": f"""{starts},
            numbered AS (SELECT user_id, ts, sum(is_new) OVER {visit} AS visit FROM starts)
            SELECT count(*), avg(ms), avg(n) FROM (SELECT epoch_ms(max(ts)) - epoch_ms(min(ts)) AS ms, count(*) AS n
            FROM numbered GROUP BY user_id, visit)""",
        "paths: next page": f"""SELECT path, next_path, count(*) FROM (SELECT path, lead(path) OVER {pages} AS next_path
            FROM access) WHERE next_path IS NOT NULL {top}""",
        "paths: entry and exit": f"""SELECT entry, final, count(*) FROM (SELECT first_value(path) OVER w AS entry,
            last_value(path) OVER (w ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING) AS final,
            row_number() OVER w AS n FROM access WINDOW w AS {pages}) WHERE n = 1 {top}""",
        "paths: time on a page": f"""SELECT path, avg(ms), count(*) FROM (SELECT path,
            lead(epoch_ms(ts)) OVER {pages} - epoch_ms(ts) AS ms FROM access) GROUP BY 1 ORDER BY 3 DESC, 1 LIMIT 10""",
        "funnel within an hour": f"""WITH home AS (SELECT user_id, ts, path, status,
            max(CASE WHEN path = '/' THEN ts END) OVER {visit} AS began FROM access),
            item AS (SELECT *, max(CASE WHEN path LIKE '/items/%' THEN began END) OVER {visit} AS went_on FROM home)
            SELECT count(DISTINCT user_id) FROM item WHERE status = 404 AND ts - went_on <= INTERVAL '1 hour'""",
        "retention by hour": """SELECT cohort, seen, count(DISTINCT user_id) FROM (SELECT user_id,
            date_part('hour', ts) AS seen, min(date_part('hour', ts)) OVER (PARTITION BY user_id) AS cohort FROM access)
            GROUP BY 1, 2""",
        "running total": f"""SELECT count(*) FROM (SELECT sum(bytes) OVER {visit} AS so_far FROM access)
            WHERE so_far > 1000000""",
        "above the average": """SELECT status, count(*) FROM (SELECT status, duration_ms,
            avg(duration_ms) OVER (PARTITION BY path) AS usual FROM access) WHERE duration_ms > 4 * usual GROUP BY 1""",
        "ranks in few partitions": """SELECT status, avg(place), max(step) FROM (SELECT status, rank() OVER w AS place,
            dense_rank() OVER w AS step FROM access WINDOW w AS (PARTITION BY status ORDER BY duration_ms DESC))
            GROUP BY 1""",
        "one partition": """SELECT max(ms), avg(ms) FROM (SELECT epoch_ms(ts) - lag(epoch_ms(ts)) OVER (ORDER BY ts)
            AS ms FROM access)""",
        "two orders": f"""SELECT count(*) FROM (SELECT rank() OVER {visit} AS of_user,
            count(*) OVER (PARTITION BY path) AS of_path FROM access) WHERE of_user > of_path""",
    }
    return {name: (text, "") for name, text in questions.items()}


def children_of(thread: pathlib.Path) -> list[int]:
    try:
        return [int(child) for child in (thread / "children").read_text().split()]
    except OSError:  # the thread has just ended
        return []


def cpu_of(pid: int) -> float:
    """Seconds, of a process and its children, including those that have ended."""
    try:
        children = [child for thread in pathlib.Path(f"/proc/{pid}/task").iterdir() for child in children_of(thread)]
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        ended = (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
        return time.clock_gettime(~pid << 3 | 2) + ended + sum(map(cpu_of, children))
    except OSError:
        return 0


def best_of(runs: int, run: Callable[[], Rows], cpu: Callable[[], float]) -> tuple[Rows, float, float]:
    """The rows, CPU seconds and elapsed seconds."""
    times = []
    for _ in range(runs):
        cpu_before, before = cpu(), time.perf_counter()
        rows = run()
        times.append((cpu() - cpu_before, time.perf_counter() - before))
    return rows, min(used for used, _ in times), min(elapsed for _, elapsed in times)


def comparable(rows: Rows) -> Rows:
    def plain(value: Any) -> Any:
        if isinstance(value, datetime.datetime):
            return value.isoformat(timespec="milliseconds") + "Z"
        if value is None or isinstance(value, str):
            return value
        return int(value) if value == int(value) else float(f"{value:.9g}")
    return sorted(([plain(value) for value in row] for row in rows), key=repr)


def has_same_rows(got: Rows, want: Rows) -> bool:
    return bool(want) and comparable(got) == comparable(want)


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


@dataclasses.dataclass
class Ratios:
    """Our times over DuckDB's. They are infinite if we fail, or if the answers differ."""
    cpu: float = math.inf
    wall: float = math.inf


def ratio_of(ours: float, theirs: float) -> float:
    added = SHORT_S if max(ours, theirs) < SHORT_S else 0
    return (ours + added) / (theirs + added)


def print_heading() -> None:
    print(f"{'':26}{'CPU ms':>9}{'DuckDB':>9}{'ratio':>7}{'wall ms':>11}{'DuckDB':>9}{'ratio':>7}")


def compare(server: Any, duck: Any, runs: int, name: str, texts: tuple[str, str],
            is_same: Callable[[Rows, Rows], bool]) -> Ratios:
    ours, theirs = texts

    def ask_duckdb(threads: int) -> tuple[Rows, float, float]:
        duck.execute(f"SET threads = {threads}")
        return best_of(runs, lambda: duck.execute(theirs or ours).fetchall(), time.process_time)

    want, their_cpu, _ = ask_duckdb(1)
    their_wall = ask_duckdb(len(os.sched_getaffinity(0)))[2]
    try:
        got, cpu, wall = best_of(runs, lambda: server.sql(ours, timeout_ms=60_000, max_rows=1_000_000),
                                 lambda: cpu_of(server.pid()))
    except (AssertionError, TimeoutError) as error:
        print(f"{name:26}failed: {str(error)[:200]}", flush=True)
        return Ratios()
    is_right = is_same(got, want)
    ratios = Ratios(ratio_of(cpu, their_cpu), ratio_of(wall, their_wall))
    print(f"{name:26}{cpu * 1000:9.0f}{their_cpu * 1000:9.0f}{ratios.cpu:7.1f}{wall * 1000:11.0f}"
          f"{their_wall * 1000:9.0f}{ratios.wall:7.1f}", "" if is_right else "another answer", flush=True)
    return ratios if is_right else Ratios()


def summarise(title: str, ratios: list[Ratios], targets: tuple[float, float] | None) -> bool:
    """Returns whether all answers were right, and the CPU times are within the targets."""
    def mean_of(numbers: list[float]) -> float:
        return math.exp(sum(map(math.log, numbers)) / len(numbers))

    cpu, wall = [each.cpu for each in ratios], [each.wall for each in ratios]
    mean_note, worst_note = (f" (target {target})" for target in targets) if targets else ("", "")
    print(f"{title}: {mean_of(cpu):.2f} times DuckDB's CPU time{mean_note}, {max(cpu):.1f} at worst{worst_note}; "
          f"{mean_of(wall):.2f} times its wall time on {len(os.sched_getaffinity(0))} cores, {max(wall):.1f} at worst")
    return math.isfinite(max(cpu)) and (not targets or (mean_of(cpu) <= targets[0] and max(cpu) <= targets[1]))


def load(server: Any, duck: Any, folder: str, count: int) -> None:
    events, orders = os.path.join(folder, "events"), os.path.join(folder, "orders")
    write_events(events, orders, count)
    duck.execute(TABLE, [events])
    duck.execute(ORDERS_TABLE, [orders])
    duck.execute(f"CREATE TABLE raw AS FROM access LIMIT {count // 5}")
    duck.execute("CREATE TABLE codes (status INT, meaning TEXT)")
    duck.executemany("INSERT INTO codes VALUES (?, ?)", list(CODES.items()))
    duck.execute("CHECKPOINT")
    server.sql(STREAM)
    server.sql(ORDERS)
    server.sql("CREATE STREAM codes (status INTEGER, meaning TEXT) PARTITIONS 1")
    server.post("codes", "\n".join(json.dumps({"status": code, "meaning": text}) for code, text in CODES.items()))
    send(server, "access", events, count)
    send(server, "orders", orders, count // 10)
    send(server, "raw", events, count // 5)
    os.unlink(events)
    os.unlink(orders)
    wait_until_idle(server)


def ask(server: Any, duck: Any, only: list[str], runs: int) -> bool:
    """Whether the targets are met."""
    user = duck.execute("SELECT user_id FROM access LIMIT 1").fetchone()[0]
    sets = {"dashboard": dashboard_questions(user),
            "analyst": aggregate_questions() | expression_questions() | join_questions() | window_questions(),
            "windows": sequence_questions()}
    are_met = []
    print_heading()
    for title, questions in sets.items():
        ratios = [compare(server, duck, runs, name, texts, has_same_rows) for name, texts in questions.items()
                  if not only or title in only or any(part in name for part in only)]
        if ratios:
            are_met.append(summarise(f"{title}, {len(ratios)} questions", ratios, TARGETS[title]))
    return bool(are_met) and all(are_met)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--events", type=int, default=5_000_000)
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME", help="a set, or a part of a question's name")
    parser.add_argument("--runs", type=int, default=5, help="the best of so many counts")
    parser.add_argument("--keep", metavar="FOLDER", help="keep the data there, for later runs")
    arguments = parser.parse_args()
    harness.WEIR = os.path.abspath(arguments.weir)
    with tempfile.TemporaryDirectory(prefix="weir-queries-") as temporary:
        folder = arguments.keep or temporary
        os.makedirs(folder, exist_ok=True)
        is_loaded = os.path.exists(os.path.join(folder, "duck.db"))
        with harness.Server(folder) as server:
            duck = importlib.import_module("duckdb").connect(os.path.join(folder, "duck.db"))
            duck.execute("SET enable_progress_bar = false")
            if not is_loaded:
                load(server, duck, folder, arguments.events)
            are_met = ask(server, duck, arguments.only, arguments.runs)
            each = bytes_per_event(folder, *server.sql("SELECT sum(events), sum(bytes) FROM sys.streams")[0])
    print(f"{each:.0f} bytes per event (target {BYTES_MAX})")
    return int(not are_met or each > BYTES_MAX)


if __name__ == "__main__":
    sys.exit(main())
