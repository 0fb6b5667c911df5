"""Listeners of the TCP door, and connections to them."""
import re
import socket

from support.harness import wait_for


def listeners(*formats, tls=False):
    """Each listener sends to the stream that is named after its format."""
    tables = (f'{{ address = "127.0.0.1:0", stream = "{name}", format = "{name}", tls = {str(tls).lower()} }}'
              for name in formats)
    return {"WEIR_TCP_LISTENERS": f"[{', '.join(tables)}]"}


def port_of(server, stream):
    with open(server.log.name) as log:
        return int(re.search(rf":(\d+) \(.*\) to stream {stream}$", log.read(), re.M).group(1))


def connect(server, stream="lines"):
    return socket.create_connection(("127.0.0.1", port_of(server, stream)), timeout=60)


def events(first, end):
    return "".join(f'{{"event_id":"{i}","n":{i}}}\n' for i in range(first, end)).encode()


def wait_for_lines(server, count, stream):
    metric = f'weir_tcp_lines_total{{listener="127.0.0.1:{port_of(server, stream)}"}}'
    wait_for(lambda: server.metric(metric) >= count, f"{count} lines are stored")
