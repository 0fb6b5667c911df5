"""Real systems for sinks to write to, each on loopback, and the one scenario that every target must pass.

A target here has `url`, stop() and start(), refuses the event whose n is REFUSED if `refuses` says so, and tells what
it holds: numbers() of the events, notes() of the column that is added later, and counts() of the view.
"""
import atexit
import base64
import collections
import contextlib
import glob
import hashlib
import hmac
import http.server
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import tempfile
import threading
from typing import Any

from support import harness
from support.databases import Postgres, user_of
from support.harness import PATIENCE, becomes_true, children_of, is_running, wait_for
from support.manual import block_with
from support.neighbours import accepts, program
from support.three_nodes import Cluster, reserve_port

REFUSED = 13
STREAM = "CREATE STREAM s (id TEXT, n INTEGER, g INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1d)"
# A group leaves the view again, so its row must be deleted.
VIEW = "CREATE MATERIALIZED VIEW v AS SELECT g, count(*) AS events FROM s GROUP BY g HAVING count(*) < 30"


def settings(folder, **connections):
    """Variables for a server with these connections. Each is a URL, a URL and a secret, or a dict of its settings.

    In a dict, a key that ends in secret_file has the secret itself. Its file goes into `folder`, which can be None."""
    tables = []
    for name, said in connections.items():
        keys = dict(said if isinstance(said, dict) else zip(("url", "secret_file"), said) if isinstance(said, tuple)
                    else {"url": said})
        for key in (key for key in keys if key.endswith("secret_file")):
            if folder is None:
                folder = tempfile.mkdtemp(prefix="weir-secrets-", dir=harness.RUN_FOLDER)
                atexit.register(shutil.rmtree, folder, ignore_errors=True)
            path = os.path.join(folder, f"{name}.{key.removesuffix('_file')}")
            with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as file:
                file.write(keys[key])
            keys[key] = path
        tables.append(f"{name} = {{ " + ", ".join(f'{key} = "{value}"' for key, value in keys.items()) + " }")
    return {"WEIR_CONNECTIONS": "{ " + ", ".join(tables) + " }"}


def becomes(read, want, what):
    """Reading may fail until the target has its table."""
    seen = []

    def is_there():
        try:
            seen[:] = [read()]
        except Exception as error:
            seen[:] = [repr(error)]
        return seen[0] == want or threading.Event().wait(0.1)
    assert becomes_true(is_there, PATIENCE), f"{what}: {str(seen[0])[-600:]}, not {str(want)[-600:]}"


def held_rows(server):
    """Returns the number of rows that KEEP has removed, and that a sink has yet to write."""
    path = glob.glob(server.data + "/**/view.db", recursive=True)[0]
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as database:
        return database.execute("SELECT coalesce(sum(rows), 0) FROM _held_rows").fetchone()[0]


def iceberg_table(folder):
    with open(folder + "/metadata/version-hint.text") as hint, \
            open(f"{folder}/metadata/v{hint.read()}.metadata.json") as table:
        return json.load(table)


def range_files(folder):
    """The data files of an Iceberg table whose rows change, in the order of their keys, with their numbers of rows."""
    snapshots = iceberg_table(folder)["snapshots"]
    if not snapshots:
        return {}
    with open(snapshots[-1]["summary"]["weir.ranges"].removeprefix("file://"), "rb") as file:
        after_key = file.read().split(b"weir.ranges", 1)[1]
    # The value of Avro's metadata follows its length, and a zero ends the map.
    ranges = after_key.lstrip(bytes(range(128, 256)))[1:].split(b"\0")[0].decode().splitlines()
    return {name: int(rows) for name, _, rows, _, _ in map(str.split, ranges)}


def workers_of(pid):
    def is_worker(child):
        with contextlib.suppress(OSError), open(f"/proc/{child}/cmdline") as file:
            return "connector-worker" in file.read()
    return [child for child in children_of(pid) if is_worker(child)]


@contextlib.contextmanager
def stepped_worker(server):
    """Stops the server's only worker, and kills it after the block.

    The block gets a function like becomes(), which lets the worker and the server run in turns. So the worker has not
    read the answer to the request that brought the wanted result.
    """
    def run_until(read, want, what):
        def take_turns():
            os.kill(worker, signal.SIGSTOP)
            server.process.send_signal(signal.SIGCONT)
            if read() == want:
                return True
            server.process.send_signal(signal.SIGSTOP)
            os.kill(worker, signal.SIGCONT)
            return False
        assert becomes_true(take_turns, PATIENCE, backs_off=False), what

    becomes(lambda: len(workers_of(server.process.pid)), 1, "the number of workers")
    worker, = workers_of(server.process.pid)
    os.kill(worker, signal.SIGSTOP)
    try:
        yield run_until
    finally:
        os.kill(worker, signal.SIGKILL)
        server.process.send_signal(signal.SIGCONT)


class Target:
    refuses = True
    has_views = True
    clauses = ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    def into(self, name):
        return f"('{name}'){self.clauses}"


class Program(Target):
    """A server that keeps its port and its folder."""

    def __init__(self):
        self.held = reserve_port()
        self.port = self.held.getsockname()[1]
        self.folder = tempfile.mkdtemp(prefix="weir-target-")
        self.process = None

    def start(self):
        self.process = subprocess.Popen(self.command(), cwd=self.folder, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)
        wait_for(lambda: self.process.poll() is not None or accepts(self.port), "the target listens")
        assert self.process.poll() is None, self.command()

    def stop(self):
        self.process.kill()
        self.process.wait()


class PostgresTarget(Target):
    """`url` has the user that the manual creates."""

    def __init__(self):
        self.database = Postgres()
        self.folder, self.rows, self.start = self.database.folder, self.database.rows, self.database.start
        self.url = self.database.url_of("weir")
        self.rows("".join(user_of("sinks.md")) + f"CREATE TABLE events (n int CHECK (n <> {REFUSED}), ts timestamptz)")

    def stop(self):
        if os.path.exists(os.path.join(self.folder, "data", "postmaster.pid")):
            self.database.crash()

    def numbers(self):
        return sorted(map(int, self.rows("SELECT n FROM events")))

    def notes(self):
        return self.rows("SELECT note FROM events WHERE note IS NOT NULL")

    def counts(self):
        return dict(map(int, line.split("|")) for line in self.rows("SELECT g, events FROM counts"))


class Redis(Program):
    """The default user has the rights that the manual gives to a sink, unless `words` give it a password."""
    refuses = False

    def __init__(self, *words):
        self.words = [program("redis-server", "redis-server"), "--bind", "127.0.0.1", "--appendonly", "yes", *words]
        self.words += ["--user", "admin", "on", "nopass", "~*", "+@all"]
        if "--requirepass" not in words:
            rights = block_with("sinks.md", "ACL SETUSER weir").split(">PASSWORD")[1]
            self.words += ["--user", "default", "on", "nopass", *rights.replace("~orders*", "~*").split()]
        super().__init__()
        self.url = f"redis://127.0.0.1:{self.port}"
        self.start()

    def command(self):
        return [*self.words, "--tls-port" if "--tls-cert-file" in self.words else "--port", str(self.port)]

    def ask(self, *words):
        done = subprocess.run(["redis-cli", "-h", "127.0.0.1", "-p", str(self.port), "--user", "admin", "--pass", "-",
                               "--json", *words], check=True, capture_output=True)
        return json.loads(done.stdout)

    def events(self):
        return [json.loads(fields[1]) for _, fields in self.ask("XRANGE", "events", "-", "+")]

    def numbers(self):
        return sorted(event["n"] for event in self.events())

    def notes(self):
        return [event["note"] for event in self.events() if "note" in event]

    def counts(self):
        return {int(key[7:]): int(self.ask("HGET", key, "events")) for key in self.ask("KEYS", "counts:*")}


class Receiver(Target):
    """A webhook's receiver that checks signatures. `messages`: headers and body of each request, as they came."""
    headers: dict[str, str] = {}  # of each response

    def __init__(self):
        self.key = os.urandom(24)
        self.held = reserve_port()
        self.port = self.held.getsockname()[1]
        self.folder = tempfile.mkdtemp(prefix="weir-target-")
        self.url = (f"http://127.0.0.1:{self.port}/a-token", "whsec_" + base64.b64encode(self.key).decode())
        self.messages = []
        self.server = None
        self.start()

    def status_of(self, headers, body):
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        digest = hmac.digest(self.key, signed, hashlib.sha256)
        if headers["webhook-signature"] != "v1," + base64.b64encode(digest).decode():
            return 400
        if f'"n": {REFUSED},'.encode() in body:
            return 400
        self.messages.append((headers, body))
        return 204

    def start(self):
        receiver = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                size = int(self.headers["Content-Length"])
                if len(body := self.rfile.read(size)) == size:
                    with contextlib.suppress(OSError):
                        self.send_response(receiver.status_of(self.headers, body))
                        for name, value in {"Content-Length": "0", **receiver.headers}.items():
                            self.send_header(name, value)
                        self.end_headers()

            def log_message(self, *_):
                pass
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()

    def into(self, name):
        return ""

    def events(self):
        by_id = {}
        for headers, body in list(self.messages):
            if "weir-pass" not in headers:
                assert by_id.setdefault(headers["webhook-id"], body) == body, "one id, two bodies"
        return [event for body in by_id.values() for event in json.loads(body)]

    numbers = Redis.numbers
    notes = Redis.notes

    def counts(self):
        return {key: row["events"] for key, row in self.rows_by("g").items()}

    def rows_by(self, column: str) -> dict[Any, Any]:
        """The rows of a view or table with this key, kept as the manual tells a receiver to."""
        rows, newest = {}, [0]
        for headers, body in list(self.messages):
            this = [int(part) for part in headers.get("weir-pass", "-").split("-") if part]
            if this < newest:
                continue
            newest = this
            for change in json.loads(body):
                rows[change["key"][column]] = (this, change["row"])
            if "weir-pass-complete" in headers:
                rows = {key: row for key, row in rows.items() if row[0] == this}
        return {key: row for key, (_, row) in rows.items() if row}


class Folder(Target):
    refuses = has_views = False
    clauses = " FORMAT NDJSON EVERY 100ms"

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="weir-target-")
        self.path = os.path.join(self.folder, "disk")
        self.url = "file://" + self.path
        os.mkdir(self.path)

    def stop(self):
        with contextlib.suppress(FileNotFoundError):
            os.rename(self.path, self.path + ".away")

    def start(self):
        os.rename(self.path + ".away", self.path)

    def events(self):
        return [json.loads(line) for path in glob.glob(self.path + "/events/day=*/*.ndjson") for line in open(path)]

    numbers = Redis.numbers
    notes = Redis.notes


def events(numbers, **more):
    """Groups fill up one after the other, over three days."""
    made = ({"id": f"e{n}", "n": n, "g": n // 40, "ts": 1_700_000_000_000 + n * 600_000, **more} for n in numbers)
    return "".join(json.dumps(event) + "\n" for event in made)


def survives_faults(targets, down_seconds=0):
    """The targets are down, the leader is killed, an old leader wakes up, a row is refused, and a column is added."""
    sent = []

    def send(node, count, **more):
        numbers = range(len(sent), len(sent) + count)
        # The stream's DEDUP KEY makes it safe to send again.
        wait_for(lambda: node.post("s", events(numbers, **more))[0] == 200, "events are accepted")
        sent.extend(numbers)

    def all_arrive(when):
        counts = {g: count for g, count in collections.Counter(n // 40 for n in sent).items() if count < 30}
        for name, target in targets.items():
            becomes(target.numbers, [n for n in sent if n != REFUSED or not target.refuses], f"{name} {when}")
            if target.has_views:
                becomes(target.counts, counts, f"{name}'s view {when}")

    def states(node):
        return {state for state, in node.sql("SELECT state FROM sys.sinks WHERE relation = 's'")}

    with tempfile.TemporaryDirectory() as folder, \
            Cluster(env=settings(folder, **{name: target.url for name, target in targets.items()})) as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        for statement in STREAM, VIEW:
            follower.sql(statement)
        becomes(lambda: leader.sql("SELECT state FROM sys.views"), [["live"]], "the view")
        for name, target in targets.items():
            follower.sql(f"CREATE SINK {name} FROM s INTO {name}{target.into('events')}")
            if target.has_views:
                follower.sql(f"CREATE SINK {name}_view FROM v INTO {name}{target.into('counts')}")
        send(follower, 50)
        all_arrive("at first")
        send(follower, 45)
        all_arrive("after a row left the view")

        for target in targets.values():
            target.stop()
        send(follower, 40)
        becomes(lambda: states(follower), {"retrying"}, "the sinks' states")
        threading.Event().wait(down_seconds)
        for target in targets.values():
            target.start()
        all_arrive("after it was down")

        send(leader, 40)
        leader.kill()
        send(follower, 40)
        cluster.start()
        all_arrive("after the leader was killed")

        # Its processes sleep too, with rows that they have read or are about to read.
        leader = cluster.leader()
        becomes(lambda: len(workers_of(leader.process.pid)), len(leader.sql("SHOW SINKS")), "running sinks")
        send(leader, 40)
        late = workers_of(leader.process.pid)
        with leader.suspended():
            for pid in late:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGSTOP)
            follower = cluster.leader(among=cluster.others(leader))
            send(follower, 40)
            all_arrive("while the old leader sleeps")
            for pid in late:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGCONT)
        wait_for(lambda: not any(map(is_running, late)), "the old processes end")

        follower.sql("ALTER STREAM s ADD COLUMN note TEXT")
        send(follower, 1, note="tab\t, quote', \\ and ü")
        all_arrive("after the old leader woke up")
        for name, target in targets.items():
            becomes(target.notes, ["tab\t, quote', \\ and ü"], f"{name}'s new column")
            refused = int(target.refuses)
            becomes(lambda: leader.sql(f"SELECT state, written, refused, lag FROM sys.sinks WHERE name = '{name}'"),
                    [["running", len(sent) - refused, refused, 0]], f"sys.sinks of {name}")
            for table in "sink_errors", "sink_dead_letters":
                assert leader.sql(f"SELECT key FROM sys.{table} WHERE sink = '{name}'") == [[f"e{REFUSED}"]] * refused
