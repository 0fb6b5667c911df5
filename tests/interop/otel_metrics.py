#!/usr/bin/env python3
"""A counter, a gauge and a histogram of Python's OpenTelemetry SDK, as the page's Metrics screen reads them.

usage: otel_metrics.py path/to/weir [name-part ...]

It needs opentelemetry-sdk and opentelemetry-exporter-otlp-proto-http from PyPI, and `npm ci` in web-ui.
web-ui/test/series.test.mjs checks the same screen with a real Prometheus.
"""
import json
import os
import pathlib
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter  # noqa: E402
from opentelemetry.sdk.metrics import Counter, Histogram, MeterProvider  # noqa: E402
from opentelemetry.sdk.metrics.export import AggregationTemporality, PeriodicExportingMetricReader  # noqa: E402
from support import harness  # noqa: E402
from support.harness import Server  # noqa: E402
from support.scripts import run_all  # noqa: E402

PAGE = pathlib.Path(__file__).resolve().parents[2] / "web-ui"
# Prints the cards of the screen. The page's own code writes and sends the queries.
READ_CARDS = """
import { modules } from "./test/modules.mjs";
const page = await modules(process.argv[1], ["server/metric-streams.ts", "pages/series.tsx"]), cards = {};
for (const stream of await page.loadMetricStreams())
  for (const one of await page.listOf(stream, "1h")) cards[one.name] = await page.smallChart(one, "1h");
console.log(JSON.stringify(cards));
"""


def send(url: str, temporality: AggregationTemporality) -> None:
    exporter = OTLPMetricExporter(f"{url}/v1/metrics",
                                  preferred_temporality={Counter: temporality, Histogram: temporality})
    provider = MeterProvider([PeriodicExportingMetricReader(exporter)])
    meter = provider.get_meter("shop")
    orders, queue = meter.create_counter("orders"), meter.create_gauge("queue", "By")
    delay = meter.create_histogram("delay", "ms")
    for _ in range(3):
        orders.add(100)
        queue.set(1024, {"till": "a"})
        queue.set(3072, {"till": "b"})
        for value in [20] * 90 + [200] * 9 + [250]:
            delay.record(value)
        assert provider.force_flush()
    provider.shutdown()


def check_cards(temporality: AggregationTemporality) -> None:
    with Server() as server:
        url = f"http://127.0.0.1:{server.port}"
        send(url, temporality)
        cards = json.loads(subprocess.run(["node", "--input-type=module", "-e", READ_CARDS, url], cwd=PAGE, check=True,
                                          stdout=subprocess.PIPE, timeout=harness.PATIENCE).stdout)
        assert server.sql("SELECT counter_increase(_value ->> 'value') FROM otel_metrics "
                          "WHERE event_type = 'orders'") == [[300]]
    assert {name: card["label"] for name, card in cards.items()} == {
        "orders": "Rate per second", "queue": "Mean", "delay": "95th percentile"}, cards
    values = {name: {value for value in card["values"] if value is not None} for name, card in cards.items()}
    assert values["queue"] == {2048} and cards["queue"]["last"].endswith("KiB"), cards
    # A tenth of the values is in the SDK's bucket from 100 to 250, so the 95th percentile is in its middle.
    assert {round(value) for value in values["delay"]} == {175} and cards["delay"]["last"].endswith("ms"), cards
    assert max(values["orders"]) > 0, cards


def test_the_metrics_screen_reads_cumulative_metrics() -> None:
    check_cards(AggregationTemporality.CUMULATIVE)


def test_the_metrics_screen_reads_deltas() -> None:
    check_cards(AggregationTemporality.DELTA)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
