"""Bodies in the formats of other systems, and rsyslog as a sender. For system tests, tests/interop and tests/bench."""
import contextlib
import os
import socket
import struct
import tempfile

from neighbours import free_port, rsyslog_for_elasticsearch, running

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
