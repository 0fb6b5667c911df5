#!/usr/bin/env python3
"""The manual's recipe for OTLP by gRPC: Python's SDK sends to a real Collector, which is started here, on loopback.

usage: collector.py path/to/weir [name-part ...]

It needs opentelemetry-sdk and opentelemetry-exporter-otlp-proto-grpc from PyPI. Unless `otelcol` is in PATH,
collector_install.sh builds it into build/collector, which needs Go.
"""
import contextlib
import functools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.harness import Server, Skip, free_ports  # noqa: E402
from support.keys import Client, keys_variable  # noqa: E402
from support.manual import MANUAL, blocks  # noqa: E402
from support.neighbours import running  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.targets import becomes  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
BUILT = HERE.parents[1] / "build" / "collector"
COUNT = 300


@functools.cache
def otelcol():
    path = shutil.which("otelcol") or BUILT / "bin" / "otelcol"
    if not os.path.exists(path):
        done = subprocess.run([HERE / "collector_install.sh", BUILT], capture_output=True, text=True)
        if done.returncode != 0:
            raise Skip(f"otelcol is not in PATH, and Go cannot build it: {done.stderr.strip()[-200:]}")
    return path


@contextlib.contextmanager
def collector(server):
    """Yields its address for gRPC. The Collector's own metrics are switched off, because they have a fixed port."""
    recipe, = [text for _, _, text in blocks(os.path.join(MANUAL, "telemetry.md")) if "grpc:" in text]
    port, = free_ports(1)
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        file.write(recipe.replace(":4317", f":{port}").replace(":8080", f":{server.port}").replace("KEY", "till"))
        file.write("  telemetry: { metrics: { level: none }, logs: { level: warn } }\n")
        file.flush()
        with running([otelcol(), "--config", file.name], port):
            yield f"http://127.0.0.1:{port}"


def send(address):
    """Runs this file as a program that knows only the manual's variable."""
    subprocess.run([sys.executable, __file__, "--send"], env=dict(os.environ, OTEL_EXPORTER_OTLP_ENDPOINT=address),
                   check=True, timeout=harness.PATIENCE)


def instrumented_program():
    from opentelemetry.exporter.otlp.proto.grpc.log_exporter import OTLPLogExporter
    from opentelemetry.exporter.otlp.proto.grpc.metric_exporter import OTLPMetricExporter
    from opentelemetry.exporter.otlp.proto.grpc.trace_exporter import OTLPSpanExporter
    from opentelemetry.sdk.logs import LoggerProvider
    from opentelemetry.sdk.logs.export import BatchLogRecordProcessor
    from opentelemetry.sdk.metrics import MeterProvider
    from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor
    resource = Resource.create({"service.name": "shop"})
    traces, logs = TracerProvider(resource=resource), LoggerProvider(resource=resource)
    traces.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
    logs.add_log_record_processor(BatchLogRecordProcessor(OTLPLogExporter()))
    metrics = MeterProvider([PeriodicExportingMetricReader(OTLPMetricExporter())], resource)
    orders = metrics.get_meter("test").create_counter("orders")
    for n in range(COUNT):
        with traces.get_tracer("test").start_as_current_span("pay", attributes={"n": n}):
            logs.get_logger("test").emit(body=f"order {n}")
            orders.add(1)
    for provider in traces, logs, metrics:
        provider.shutdown()


def all_arrive(server):
    for statement, rows in {
        "SELECT key, event_type, count(*), sum(payload ->> '$.attributes.n') FROM otel_traces GROUP BY 1, 2":
            [["shop", "pay", COUNT, sum(range(COUNT))]],
        "SELECT count(*) FROM otel_logs l JOIN otel_traces t ON l.payload ->> 'span_id' = t.payload ->> 'span_id' "
        "WHERE l.payload ->> 'body' = 'order ' || (t.payload ->> '$.attributes.n')": [[COUNT]],
        "SELECT key, max(payload ->> 'value') FROM otel_metrics WHERE event_type = 'orders' GROUP BY 1":
            [["shop", COUNT]],
    }.items():
        path = "/v1/sql?" + urllib.parse.urlencode({"query": statement})
        becomes(lambda: Client(server, "ops").get(path)["rows"], rows, statement)


def test_logs_traces_and_metrics_arrive_through_a_collector():
    with Server(env=keys_variable()) as server, collector(server) as address:
        send(address)
        all_arrive(server)


def test_the_collector_keeps_what_is_sent_while_the_server_is_down():
    with Server(env=keys_variable()) as server, collector(server) as address:
        server.listen = f"127.0.0.1:{server.port}"
        server.kill()
        send(address)
        server.start()
        all_arrive(server)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    if sys.argv[1] == "--send":
        instrumented_program()
        sys.exit()
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
