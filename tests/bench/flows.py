#!/usr/bin/env python3
"""What each kind of flow costs: events per CPU second of the server, as a ratio to ingest with one tumbling view.

Each flow gets a fresh server in the current folder, and its result is checked. Exit code 1: a target is missed.
"""
import argparse
import concurrent.futures
import json
import os
import random
import statistics
import sys
import tempfile
import time
from typing import NamedTuple

from ingest import cpu_by_thread

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402

BATCH, CONNECTIONS, PRODUCTS = 1000, 4, 100_000
OVERTAKING = 8  # requests that may pass an earlier one. Each holds a second of events, so none is late
START_MS = 1_763_672_400_000
STREAMS = [
    "CREATE STREAM orders (id INTEGER, sku TEXT, visitor INTEGER, kind INTEGER, cents INTEGER, ts TIMESTAMP, "
    "EVENT TIME ts DELAY 1s) PARTITIONS 4 BY id",
    "CREATE STREAM payments (id INTEGER, cents INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 1s) PARTITIONS 4 BY id"]


class Flow(NamedTuple):
    target: float
    statement: str
    rows_an_order: float = 1  # that the result counts
    parts: tuple[str, ...] = ()  # flows that it reads
    wanted: str = ""  # a query that gives the result's rows, if it does not count the orders
    waiting: int = 0  # orders at the end that it cannot have written yet


def view(source: str, by: str = "window_start, kind") -> str:
    return f"CREATE MATERIALIZED VIEW result AS SELECT {by}, count(*) AS n, sum(cents) AS c FROM {source} GROUP BY {by}"


def changing(select: str, *parts: str, wanted: str = "", target: float = 0.4) -> Flow:
    return Flow(target, "CREATE MATERIALIZED VIEW result AS " + select, parts=parts, wanted=wanted or select)


def over(call: str) -> Flow:
    return Flow(0.4, f"CREATE STREAM result AS SELECT id, {call} AS x FROM orders LATENESS 10s", waiting=11_100)


LATEST = "CREATE TABLE latest AS SELECT sku, kind, cents FROM orders PRIMARY KEY (sku)"
FLOWS = {
    "tumbling": Flow(1, view("TUMBLE(orders, 1m)")),
    "no-window": Flow(0.9, view("orders", "kind")),
    "calendar": Flow(0.9, view("TUMBLE(orders, 1d) ZONE 'Europe/Berlin'")),
    "hop": Flow(0.6, view("HOP(orders, 10m, 1m)"), 10),
    "sessions": Flow(0.5, view("SESSION(orders, 30s)", "window_start, visitor") + " LATENESS 10s"),
    "filter": Flow(0.8, "CREATE STREAM result AS SELECT * FROM orders WHERE kind = 0", 0.1),
    "map": Flow(0.5, "CREATE STREAM result AS SELECT id, sku, cents * 2 AS doubled, ts FROM orders"),
    "lookup": Flow(0.6, view("TUMBLE(orders, 1m) o JOIN products FOR SYSTEM_TIME AS OF PROCTIME() p ON p.sku = o.sku",
                             "window_start, p.shelf")),
    # Payments are up to ten seconds out of order, and requests overtake each other.
    "join": Flow(0.3, "CREATE STREAM result AS SELECT o.id, p.cents FROM orders o JOIN payments p "
                      "ON p.id = o.id AND p.ts BETWEEN o.ts AND o.ts + 10s LATENESS 20s"),
    # What keeping the last order of each product costs by itself. The three that read it include that.
    "table": Flow(0, LATEST.replace("latest", "result"),
                  wanted="SELECT sku, last(kind), last(cents) FROM orders GROUP BY 1"),
    "table-filter": changing("SELECT sku, cents FROM latest WHERE kind = 0", LATEST, target=0.15),
    "table-sum": changing("SELECT kind, count(*) AS n, sum(cents) AS c FROM latest GROUP BY kind", LATEST,
                          target=0.15),
    "table-join": changing("SELECT l.sku, l.cents, p.shelf FROM latest l JOIN products p ON p.sku = l.sku", LATEST,
                           target=0.07),
    "view-of-view": changing("SELECT kind, sum(n) AS n, max(c) AS c FROM minutes GROUP BY kind",
                             view("TUMBLE(orders, 1m)").replace("result", "minutes")),
    "top-n": changing("SELECT kind, cents FROM (SELECT kind, cents, row_number() OVER (PARTITION BY kind "
                      "ORDER BY cents DESC) AS place FROM orders) WHERE place <= 10"),
    "union": Flow(0.4, "CREATE STREAM result AS SELECT id, cents, ts FROM orders UNION ALL "
                       "SELECT id, cents, ts FROM payments", 2),
    "lag": over("cents - lag(cents) OVER (PARTITION BY visitor ORDER BY ts)"),
    "moving-sum": over("sum(cents) OVER (PARTITION BY visitor ORDER BY ts RANGE 5s PRECEDING)"),
    "asof": Flow(0.4, view("TUMBLE(orders, 1m) o ASOF JOIN tiers FOR SYSTEM_TIME AS OF PROCTIME() t ON t.low <= o.id",
                           "window_start, t.shelf")),
}


def make_events(count: int) -> dict[str, list[str]]:
    """An order every millisecond, and its payment within ten seconds. A visitor stays for some ten seconds."""
    chance = random.Random(42)
    note = '"agent":"Mozilla/5.0 (X11; Linux x86_64)","referrer":"https://shop.example/search?q=green+tea"'
    return {
        "orders": [f'{{"id":{n},"sku":"s{chance.randrange(PRODUCTS)}","visitor":{n // 50 + chance.randrange(200)},'
                   f'"kind":{n % 10},"cents":{chance.randrange(9999)},"ts":{START_MS + n},{note}}}'
                   for n in range(count)],
        "payments": [f'{{"id":{n},"cents":{chance.randrange(9999)},"ts":{START_MS + n + chance.randrange(10_000)},'
                     f'{note}}}' for n in range(count)],
        "tiers": [f'{{"low":{n * 10},"shelf":{n % 10}}}' for n in range(PRODUCTS)],
        "products": [f'{{"sku":"s{n}","shelf":{n % 10}}}' for n in range(PRODUCTS)]}


def ingest_ticks(pid: int) -> int:
    """Leaves out column files and compression, because a short run ends before most of that work is done."""
    used = cpu_by_thread(pid)
    return (used.total() - used["weir-compact"]) * os.sysconf("SC_CLK_TCK") // 1_000_000


def send(server: harness.Server, events: dict[str, list[str]], streams: list[str]) -> tuple[float, int]:
    """The streams side by side, until SQL sees everything. Answers the seconds and the server's CPU ticks."""
    bodies = [(stream, "\n".join(events[stream][i:i + BATCH]).encode())
              for i in range(0, len(events[streams[0]]), BATCH) for stream in streams]

    def post(stream: str, body: bytes) -> None:
        while (status := server.post(stream, body)[0]) == 503:
            time.sleep(0.01)
        assert status == 200, status

    began, ticks = time.monotonic(), ingest_ticks(server.pid())
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        sent = []
        for request in bodies:
            sent.append(pool.submit(post, *request))
            if len(sent) > OVERTAKING:
                sent.pop(0).result()
        for request in sent:
            request.result()
    stored = f"SELECT min(stored) FROM sys.counters WHERE stream IN ({', '.join(map(repr, streams))})"
    harness.wait_for(lambda: server.sql(stored) == [[len(events[streams[0]])]], "all events are visible", 600)
    return time.monotonic() - began, ingest_ticks(server.pid()) - ticks


def measure(name: str, events: dict[str, list[str]]) -> dict[str, float]:
    flow = FLOWS[name]
    streams = ["orders", "payments"] if "payments" in flow.statement else ["orders"]
    with tempfile.TemporaryDirectory(prefix="weir-flows-", dir=".") as folder, \
            harness.Server(os.path.abspath(folder)) as server:
        for statement in STREAMS:
            server.sql(statement)
        for table, key in (("products", "sku TEXT"), ("tiers", "low INTEGER")):
            if table in flow.statement:
                server.sql(f"CREATE TABLE {table} ({key} PRIMARY KEY, shelf INTEGER)")
                send(server, events, [table])
        for statement in (*flow.parts, flow.statement):
            server.sql(statement)
        seconds, ticks = send(server, events, streams)
        if flow.wanted:
            for one, other in (("SELECT * FROM result", flow.wanted), (flow.wanted, "SELECT * FROM result")):
                assert server.sql(f"SELECT count(*) FROM ({one} EXCEPT {other})") == [[0]], name
        else:
            found = server.sql(f"SELECT {'sum(n)' if 'VIEW' in flow.statement else 'count(*)'} FROM result")[0][0]
            assert 0 <= round(flow.rows_an_order * len(events["orders"])) - found <= flow.waiting, (name, found)
    count = len(events["orders"]) * len(streams)
    return {"events_per_s": count / seconds, "events_per_cpu_s": count * os.sysconf("SC_CLK_TCK") / max(ticks, 1)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--events", type=int, default=1_000_000, help="orders; rounded to whole requests")
    parser.add_argument("--runs", type=int, default=3, help="of which the median is shown")
    parser.add_argument("--before", metavar="WEIR", help="another program, for its tumbling view")
    parser.add_argument("--json", choices=FLOWS, help="print this flow's figures, and keep the events as *.ndjson")
    options = parser.parse_args()
    harness.WEIR = os.path.abspath(options.weir)
    events = make_events(max(options.events // BATCH, 1) * BATCH)
    if options.json:
        for stream in ("orders", "payments"):
            with open(stream + ".ndjson", "w") as file:
                file.write("\n".join(events[stream]))
        print(json.dumps(measure(options.json, events)))
        return 0

    def median(name: str) -> float:
        runs = max(options.runs, 3) if name == "tumbling" else options.runs  # every ratio depends on it
        return statistics.median(measure(name, events)["events_per_cpu_s"] for _ in range(runs))

    def row(name: str, rate: float, ratio: float, target: float) -> bool:
        print(f"{name:14}{rate:22,.0f}{ratio:8.2f}{target:8.2f}{'  MISSED' if ratio < target else ''}", flush=True)
        return ratio >= target

    print(f"{'flow':14}{'events per CPU second':>22}{'ratio':>8}{'target':>8}")
    base, met = median("tumbling"), []
    for name, flow in FLOWS.items():
        rate = base if name == "tumbling" else median(name)
        met.append(row(name, rate, rate / base, flow.target))
    if options.before:
        harness.WEIR = os.path.abspath(options.before)
        rate = median("tumbling")
        met.append(row("before", rate, base / rate, 0.97))
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
