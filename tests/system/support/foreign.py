"""Bodies in the formats of other systems, and real senders. For system tests, tests/interop and tests/bench."""
import contextlib
import ctypes
import json
import os
import socket
import struct
import tempfile

from support.neighbours import free_port, program, rsyslog_for_elasticsearch, running

START_NS = 1_700_000_000_000_000_000


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, value):
    """A protobuf field of text or bytes."""
    value = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(value)) + value


def attributes(number, pairs):
    return b"".join(field(number, field(1, key) + field(2, field(1, value))) for key, value in pairs.items())


def log_record(time_ns, body, pairs=None):
    return b"\x09" + struct.pack("<Q", time_ns) + b"\x10\x09" + field(5, field(1, body)) + attributes(6, pairs or {})


def export_request(records, service="shop"):
    scope = b"".join(field(2, record) for record in records)
    return field(1, field(1, attributes(1, {"service.name": service})) + field(2, scope))


def snappy(plain):
    size = ctypes.c_size_t(32 + 2 * len(plain))
    packed = ctypes.create_string_buffer(size.value)
    library = ctypes.CDLL("libsnappy.so.1")
    assert library.snappy_compress(plain, ctypes.c_size_t(len(plain)), packed, ctypes.byref(size)) == 0
    return packed[:size.value]


def label_fields(number, pairs):
    return b"".join(field(number, field(1, name) + field(2, value)) for name, value in pairs.items())


def series(name, labels, samples):
    """A part of a remote write request. A sample is its milliseconds and its value."""
    points = (field(2, b"\x09" + struct.pack("<d", value) + b"\x10" + varint(ms)) for ms, value in samples)
    return field(1, label_fields(1, {"__name__": name, **labels}) + b"".join(points))


def loki_stream(labels, entries):
    """A part of a Loki request. An entry is its nanoseconds, its line and its metadata."""
    text = "{" + ", ".join(f"{name}={json.dumps(value)}" for name, value in labels.items()) + "}"
    lines = (field(1, b"\x08" + varint(ns // 10**9) + b"\x10" + varint(ns % 10**9)) + field(2, line)
             + label_fields(3, metadata) for ns, line, metadata in entries)
    return field(1, field(1, text) + b"".join(field(2, line) for line in lines))


@contextlib.contextmanager
def prometheus(http_port, key):
    """A Prometheus that scrapes itself each second, and sends the samples on. Yields its port."""
    port = free_port()
    job = {"job_name": "self", "scrape_interval": "1s", "static_configs": [{"targets": [f"127.0.0.1:{port}"]}]}
    remote = {"url": f"http://127.0.0.1:{http_port}/api/v1/write", "authorization": {"credentials": key}}
    with tempfile.TemporaryDirectory(prefix="weir-prometheus-") as folder:
        with open(f"{folder}/prometheus.yml", "w") as f:
            json.dump({"scrape_configs": [job], "remote_write": [remote]}, f)
        with running([program("prometheus", "prometheus"), f"--config.file={folder}/prometheus.yml",
                      f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address=127.0.0.1:{port}",
                      "--log.level=error"], port):
            yield port


@contextlib.contextmanager
def rsyslog(http_port, key, options=""):
    """Yields a function that logs `message N` for each of some numbers."""
    rsyslogd, port = rsyslog_for_elasticsearch(), free_port()
    with tempfile.TemporaryDirectory(prefix="weir-rsyslog-") as folder:
        config = os.path.join(folder, "rsyslog.conf")
        with open(config, "w") as f:
            f.write(f'''global(workDirectory="{folder}")
                module(load="imtcp")
                module(load="omelasticsearch")
                input(type="imtcp" address="127.0.0.1" port="{port}" ruleset="forward")
                ruleset(name="forward") {{
                  action(type="omelasticsearch" server="http://127.0.0.1:{http_port}/es" uid="rsyslog" pwd="{key}"
                         {options})
                }}\n''')
        with running([rsyslogd, "-n", "-f", config, "-i", "NONE"], port), \
                socket.create_connection(("127.0.0.1", port)) as connection:
            yield lambda numbers: connection.sendall(
                b"".join(b"<38>1 2023-11-14T22:13:20Z web1 sshd 7 - - message %d\n" % n for n in numbers))
