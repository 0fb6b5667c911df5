#!/usr/bin/env python3
"""Real senders deliver to a follower while the leader is killed. usage: senders.py WEIR FOLDER [COUNT [NAME-PART ...]]

senders_install.sh fills FOLDER. Run this with FOLDER/py/bin/python. Each sender gets COUNT records (100,000), never
more at once than its default queue holds, and none of them may be missing afterwards.
"""
import contextlib
import functools
import json
import logging
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.parse
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from support import foreign, harness  # noqa: E402
from support.keys import keys_variable  # noqa: E402
from support.neighbours import free_port, running  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.three_nodes import Cluster  # noqa: E402

KEY = "till"  # it can only send
CHUNK, AHEAD_MAX = 1000, 5000
START = "2023-11-14T22:13:20.000Z"


@contextlib.contextmanager
def configured(name, suffix, config, port):
    with tempfile.NamedTemporaryFile("w", suffix=suffix) as file:
        file.write(config)
        file.flush()
        with running([os.path.join(sys.argv[2], "bin", name), "--config", file.name], port):
            yield


@contextlib.contextmanager
def collector(url):
    port = free_port()
    pipeline = {"receivers": ["otlp"], "exporters": ["otlp_http"]}
    config = {"receivers": {"otlp": {"protocols": {"http": {"endpoint": f"127.0.0.1:{port}"}}}},
              "exporters": {"otlp_http": {"endpoint": url, "headers": {"Authorization": f"Bearer {KEY}"}}},
              "service": {"telemetry": {"metrics": {"level": "none"}, "logs": {"level": "warn"}},
                          "pipelines": {"logs": pipeline}}}

    def send(numbers):
        body = foreign.export_request(foreign.log_record(foreign.START_NS + n, f"message {n}") for n in numbers)
        request = urllib.request.Request(f"http://127.0.0.1:{port}/v1/logs", body,
                                         {"Content-Type": "application/x-protobuf"})
        urllib.request.urlopen(request).close()
    with configured("otelcol", ".yaml", json.dumps(config), port):
        yield send


@contextlib.contextmanager
def telegraf(output, url):
    port = free_port()
    config = f'[[inputs.socket_listener]]\nservice_address = "tcp://127.0.0.1:{port}"\n{output.replace("URL", url)}\n'
    with configured("telegraf", ".conf", config, port), socket.create_connection(("127.0.0.1", port)) as connection:
        yield lambda numbers: connection.sendall(
            b"".join(b"cpu n=%di %d\n" % (n, foreign.START_NS + n) for n in numbers))


def rsyslog(url):
    return foreign.rsyslog(urllib.parse.urlsplit(url).port, KEY, 'bulkmode="on"')


@contextlib.contextmanager
def python_otel(url):
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor
    provider = TracerProvider()
    exporter = OTLPSpanExporter(url + "/v1/traces", headers={"Authorization": f"Bearer {KEY}"})
    provider.add_span_processor(BatchSpanProcessor(exporter))
    tracer = provider.get_tracer("test")

    def send(numbers):
        for n in numbers:
            tracer.start_span("work", start_time=foreign.START_NS + n, attributes={"n": n}).end()
        provider.force_flush()
    yield send
    provider.shutdown()


@contextlib.contextmanager
def python_elasticsearch(url):
    from elasticsearch import Elasticsearch, helpers
    with Elasticsearch(url + "/es", api_key=KEY) as client:
        client.info()
        yield lambda numbers: helpers.bulk(client, ({"_index": "docs", "@timestamp": START, "n": n} for n in numbers))


@contextlib.contextmanager
def python_influx(url):
    from influxdb_client import InfluxDBClient
    with InfluxDBClient(url, token=KEY, org="any") as client, client.write_api() as writer:
        assert client.ping()
        yield lambda numbers: writer.write("points", record=[f"cpu n={n}i {foreign.START_NS + n}" for n in numbers])


@contextlib.contextmanager
def node_logger(logger, url):
    script = f"""const host = "{url}", key = "{KEY}", logger = {logger};
        Date.now = () => {foreign.START_NS // 10**6};
        require("readline").createInterface(process.stdin).on("line", (line) => logger.info(line));"""
    with subprocess.Popen(["node", "-e", script], cwd=sys.argv[2], stdin=subprocess.PIPE, text=True) as child:
        try:
            yield lambda numbers: print(*(f"message {n}" for n in numbers), sep="\n", file=child.stdin, flush=True)
        finally:
            child.kill()


# pino-loki never retries, so it loses a batch that is under way when the leader dies.
pino_loki = functools.partial(node_logger, """require("pino")({ transport: {
    target: require.resolve("pino-loki"), options: { host, basicAuth: { username: "app", password: key } } } })""")
winston_loki = functools.partial(node_logger, """require("winston").createLogger({
    transports: [new (require("winston-loki"))({ host, basicAuth: "app:" + key })] })""")


def telegraf_with(*lines):
    return functools.partial(telegraf, "\n".join(lines))


# name: the sender, its stream, and the path of what tells its records apart
SENDERS = {
    "collector": (collector, "otel_logs", "$.body"),
    "telegraf_v1": (telegraf_with("[[outputs.influxdb]]", 'urls = ["URL"]', 'username = "telegraf"',
                                  f'password = "{KEY}"'), "telegraf", "$.fields.n"),
    "telegraf_v2": (telegraf_with("[[outputs.influxdb_v2]]", 'urls = ["URL"]', f'token = "{KEY}"'),
                    "influx", "$.fields.n"),
    "telegraf_json": (telegraf_with("[[outputs.http]]", 'url = "URL/v1/streams/m/events?each=$.metrics"',
                                    f'password = "{KEY}"', 'data_format = "json"'), "m", "$.fields.n"),
    "rsyslog": (rsyslog, "system", "$.message"),
    "python_otel": (python_otel, "otel_traces", "$.attributes.n"),
    "python_elasticsearch": (python_elasticsearch, "docs", "$.n"),
    "python_influx": (python_influx, "points", "$.fields.n"),
    "pino_loki": (pino_loki, "loki_logs", "$.message"),
    "winston_loki": (winston_loki, "loki_logs", "$.message"),
}


def read(node, statement):
    """As the manual does it with pandas."""
    import pandas
    parameters = urllib.parse.urlencode({"format": "csv", "timeout_ms": 120_000, "query": statement})
    url = f"http://127.0.0.1:{node.port}/v1/sql?{parameters}"
    return pandas.read_csv(url, storage_options=node.headers).values.tolist()


def stored(node, stream):
    status, _, body = node.sql_answer(f"SELECT stored FROM sys.counters WHERE stream = '{stream}'")
    return sum(row[0] for row in json.loads(body)["rows"]) if status == 200 else 0


def deliver(sender, stream, path, count):
    with Cluster(env=keys_variable(), headers={"Authorization": "Bearer ops"}) as cluster:
        cluster.start()
        leader, node, _ = cluster.roles()
        pause = threading.Event()

        def wait_until_stored(least):
            harness.wait_for(lambda: stored(node, stream) >= least or pause.wait(0.1), f"{least} events", 120)

        with sender(f"http://127.0.0.1:{node.port}") as send:
            for first in range(0, count, CHUNK):
                is_middle = first == count // CHUNK // 2 * CHUNK
                if is_middle and sender is pino_loki:
                    wait_until_stored(first)
                    leader.kill()
                elif is_middle:
                    # A stopped leader leaves requests unanswered, so some are under way when it dies.
                    leader.process.send_signal(signal.SIGSTOP)
                    threading.Timer(1, leader.kill).start()
                send(range(first, min(first + CHUNK, count)))
                if first >= AHEAD_MAX:
                    wait_until_stored(first - AHEAD_MAX)
            wait_until_stored(count)
            statement = f"SELECT count(DISTINCT payload ->> '{path}'), min(event_time), max(event_time) FROM {stream}"
            harness.wait_for(lambda: read(node, statement) == [[count, START, START]], "every record", 30)
        assert cluster.leader() is not leader
        print(f"        {count} records, {stored(node, stream) - count} of them stored twice")


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    logging.basicConfig(level=logging.WARNING)
    harness.WEIR = os.path.abspath(sys.argv[1])
    count = int(sys.argv[3]) if len(sys.argv) > 3 else 100_000
    return run_all([(name, functools.partial(deliver, *one, count)) for name, one in SENDERS.items()], sys.argv[4:])


if __name__ == "__main__":
    sys.exit(main())
