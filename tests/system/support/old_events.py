"""A lossless sink's bucket, and the histories after which its files must give each event back once."""
import collections
import json
import shutil

from support.connectors import state_of, stops
from support.harness import wait_for
from support.targets import becomes
from support.topic_mirrors import shows

STREAM = "CREATE STREAM s (n INTEGER) PARTITIONS {}"
SINK = "CREATE SINK {} FROM s INTO lake('s') FORMAT RECORDS LOSSLESS EVERY 50ms"


def send(server, numbers):
    body = "".join(json.dumps({"n": n}) + "\n" for n in numbers)
    assert server.post("s", body)[0] == 200


def catches_up(server):
    def is_written():
        server.sql("SELECT count(*) FROM s ALLOW STALE")  # which waits for the acknowledged events
        return server.sql("SELECT DISTINCT state, lag FROM sys.sinks WHERE relation = 's'")
    becomes(is_written, [["running", 0]], "the sinks")


def send_files(server, *files):
    for numbers in files:
        send(server, numbers)
        catches_up(server)


def load_back(server, name="back", pattern="s/day=*/*"):
    """Returns how often each number came back."""
    server.sql(f"CREATE STREAM {name} (n INTEGER)")
    server.sql(f"CREATE SOURCE {name} FROM lake('{pattern}') INTO {name} FORMAT RECORDS")
    shows(server, f"SELECT state, lag FROM sys.sources WHERE name = '{name}'", [["running", 0]])
    return collections.Counter(n for n, in server.sql(f"SELECT n FROM {name}", max_rows=100_000))


def once(numbers):
    return collections.Counter(set(numbers))


def take_snapshot(server):
    """Copies the data directory, as a snapshot of the disk would. Returns a function that goes back to it."""
    data, copy = server.data + "/d", server.data + "/snapshot"
    server.kill()
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(data, copy)
    server.start()

    def go_back():
        server.kill()
        shutil.rmtree(data)
        shutil.copytree(copy, data)
        server.start()
    return go_back


def follow_advice(server, sink):
    """Runs the first RESUME that the error of a stopped sink names, and returns it."""
    words = stops(server, sink).split("RESUME SINK ", 1)[1].replace(".", " .").split()
    statement = " ".join(["RESUME SINK", words[0], *(word for word in words[1:3] if word.isupper() and word.isalpha())])
    server.sql(statement)
    wait_for(lambda: state_of(server, sink)[0] != "stopped", "the sink goes on")
    return statement
