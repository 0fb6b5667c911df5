#!/usr/bin/env python3
"""Healthy load on three nodes fires no built-in alert, and an alert on a view reaches its webhook within a second.

usage: alerts.py path/to/weir [SECONDS [RATE]]      default 600 seconds, 5,000 events a second

All alerts have their default settings. Exit code 1: a target is missed.
"""
import contextlib
import json
import os
import statistics
import sys
import threading
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.harness import wait_for  # noqa: E402
from support.kafka_port import Wire, kafka_address  # noqa: E402
from support.targets import Receiver, settings  # noqa: E402
from support.three_nodes import Cluster, Node  # noqa: E402

PIPELINE = """
CREATE STREAM clicks (id TEXT, user_id TEXT, status INTEGER, ts TIMESTAMP, DEDUP KEY (id) WITHIN 10m,
  EVENT TIME ts DELAY 5s) PARTITIONS 4 RETAIN 1d;
CREATE MATERIALIZED VIEW per_minute AS SELECT window_start, status, count(*) AS n FROM TUMBLE(clicks, 1m)
  GROUP BY window_start, status EMIT FINAL;
CREATE MATERIALIZED VIEW by_status AS SELECT status, count(*) AS n FROM clicks GROUP BY status;
CREATE SINK archive FROM clicks INTO lake('clicks') EVERY 1m;
CREATE ALERT probe AS SELECT n FROM by_status WHERE status = 500 AND n % 2 = 1 EVERY 1h TO ops
"""


class Timed(Receiver):
    def __init__(self) -> None:
        self.arrivals: dict[str, tuple[float, Any]] = {}
        super().__init__()

    def status_of(self, headers: Any, body: bytes) -> int:
        self.arrivals.setdefault(headers["webhook-id"], (time.monotonic(), json.loads(body)))
        return 204

    def of_probe(self) -> list[tuple[float, Any]]:
        return [one for one in list(self.arrivals.values()) if one[1]["alert"] == "probe"]


def click(name: str, number: int, status: Any) -> str:
    event = {"id": name, "user_id": f"u{number % 997}", "status": status, "ts": int(time.time() * 1000)}
    return json.dumps(event) + "\n"


def load(nodes: list[Node], rate: int, until: float) -> None:
    """One event in a thousand is rejected. A consumer group keeps up with the first partition."""
    began, sent = time.monotonic(), 0
    with contextlib.closing(Wire(kafka_address(nodes[0].output()))) as wire:
        for turn in range(sys.maxsize):
            if time.monotonic() > until:
                return
            body = "".join(click(f"e{n}", n, "x" if n % 1000 == 0 else 200) for n in range(sent, sent + rate // 10))
            sent += rate // 10
            nodes[turn % len(nodes)].post("clicks", body)
            if turn % 10 == 0:
                wire.commit("billing", "clicks", wire.offset_at("clicks", -1)[1])
            time.sleep(max(0.0, began + sent / rate - time.monotonic()))


def main() -> int:
    harness.WEIR = os.path.abspath(sys.argv[1])  # type: ignore[assignment]
    seconds = float(sys.argv[2]) if len(sys.argv) > 2 else 600
    rate = int(sys.argv[3]) if len(sys.argv) > 3 else 5000
    with Timed() as hook:
        env = {**settings(hook.folder, ops=hook.url, lake=f"file://{hook.folder}"), "WEIR_ALERTS_TO": "ops",
               "WEIR_KAFKA_LISTEN": "127.0.0.1:0"}
        with Cluster(env=env) as cluster:
            cluster.start()
            nodes = list(cluster.roles())
            for statement in PIPELINE.split(";"):
                nodes[0].sql(statement)
            until = time.monotonic() + seconds
            sender = threading.Thread(target=load, args=(nodes, rate, until))
            sender.start()
            latencies: list[float] = []
            while time.monotonic() < until and sender.is_alive():
                time.sleep(0.7)
                began, count = time.monotonic(), len(latencies)
                assert nodes[count % 3].post("clicks", click(f"probe{count}", count, 500))[0] == 200
                wait_for(lambda: len(hook.of_probe()) > count, "the message")
                latencies.append(hook.of_probe()[count][0] - began)
            has_lasted = time.monotonic() >= until
            sender.join()
            stored, lag = nodes[0].sql("SELECT stored, (SELECT max(lag) FROM sys.group_offsets) FROM sys.counters")[0]
    states = [body["state"] for _, body in hook.of_probe()]
    is_once_each = states == [("firing", "resolved")[i % 2] for i in range(len(latencies))]
    others = [body["text"] for _, body in hook.arrivals.values() if body["alert"] != "probe"]
    print(f"{stored:,} events in {seconds:.0f} s; the group's lag: {lag}; messages of built-in alerts: {len(others)}",
          *others, sep="\n  ")
    print(f"event to webhook, {len(latencies)} changes: median {statistics.median(latencies) * 1000:.0f} ms, "
          f"slowest {max(latencies) * 1000:.0f} ms; one message for each: {is_once_each}")
    is_met = has_lasted and not others and is_once_each and max(latencies) < 1
    print("all targets are met" if is_met else "MISSED")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
