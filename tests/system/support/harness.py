"""What system tests share: a server as a process, an oracle that shares no code with it, waiting."""
import base64
import collections
import gzip
import http.client
import json
import os
import random
import re
import resource
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
EVENTS = os.path.join(ROOT, "examples", "events.ndjson.gz")
ACCESS_SQL = os.path.join(ROOT, "examples", "access.sql")
# conftest.py sets these three. Benchmarks set only the first, because they measure how long a wait takes.
WEIR = None
PAUSE_MAX = 0.005  # the longest pause between two polls, in seconds
RUN_FOLDER = None  # for what the tests of one run make only once
# A leader decodes its batches as a follower does, and a flow that reads a column which its plan lacks ends the server.
DECODING = {"WEIR_TEST_DECODING": "1"}
# hurry.py sets these two.
SERVER_ENV = {}
ON_LONG_WAIT = None  # called between two polls, from the second second of a wait on

FORMAT = 11  # the newest data format
SERVED_FORMAT = 10  # the last release's, which storage.hold_format keeps
PATIENCE = 120  # seconds; only a test that fails waits this long
QUERY_MS = 60_000  # the time limit of a query. It is below PATIENCE, so that a failure shows the server's own error.
RESERVED = []  # the sockets that hold the ports of free_ports()


class Skip(unittest.SkipTest):
    pass


class StillCopying(AssertionError):
    """A query was refused because a mirror lacks rows of its first copy. A wait goes on after that."""


def noise(length, seed=0):
    """Text that the server cannot compress to half, so its batches keep their size and their bytes on the disk."""
    return base64.b64encode(random.Random(seed).randbytes(length))[:length].decode()


def reserve_port():
    """A bound socket that does not listen. A server can listen on its port, and nothing else gets it in between."""
    held = socket.socket()
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return held


def free_ports(count):
    """They stay reserved until this process ends."""
    sockets = [reserve_port() for _ in range(count)]
    RESERVED.extend(sockets)
    return [one.getsockname()[1] for one in sockets]


class Server:
    PORT = r"http://127\.0\.0\.1:(\d+)/v1/streams"

    def __init__(self, data=None, extra=(), env=None, prefix=(), open_files=None):
        self.own = data is None
        self.data = data or tempfile.mkdtemp(prefix="weir-test-")
        self.extra = list(extra)
        self.env = os.environ | SERVER_ENV | (env or {})
        self.prefix = list(prefix)
        self.open_files = open_files
        self.listen = "127.0.0.1:0"
        self.process = None
        self.up = threading.Event()
        self.start()

    def start(self):
        self.log = tempfile.NamedTemporaryFile(mode="w+", prefix="weir-log-", delete=False)
        self.process = subprocess.Popen(
            self.prefix + [WEIR, "serve", "--data", os.path.join(self.data, "d"), "--http", self.listen] + self.extra,
            stdout=subprocess.DEVNULL, stderr=self.log, env=self.env,
            preexec_fn=(lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (self.open_files,) * 2)) if self.open_files else None)
        wait_for(lambda: self.is_up(open(self.log.name).read()) or self.process.poll() is not None, "the server to be up")
        text = open(self.log.name).read()
        assert self.process.poll() is None, f"the server ended with {self.process.returncode}: {text}"
        self.port = int(re.search(self.PORT, text).group(1))
        self.up.set()          # clients that wait for it go on

    def is_up(self, log):
        return "ready in" in log

    def pid(self):
        """Of the server itself, also below strace."""
        if not self.prefix:
            return self.process.pid
        return int(subprocess.run(["ps", "-o", "pid=", "--ppid", str(self.process.pid)], capture_output=True, text=True).stdout.split()[0])

    def kill(self):
        self.up.clear()
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.forget_log()

    def forget_log(self):
        os.unlink(self.log.name)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        code = self.process.wait(timeout=PATIENCE)
        self.forget_log()
        return code

    def close(self):
        if self.process.poll() is None:
            os.kill(self.pid(), signal.SIGTERM)
            try:
                self.process.wait(timeout=30)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        if os.path.exists(self.log.name):
            os.unlink(self.log.name)
        if self.own:
            shutil.rmtree(self.data, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    # -- requests --

    def request(self, method, path, body=None, headers=None, timeout=PATIENCE):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout)
        try:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, dict((k.lower(), v) for k, v in answer.getheaders()), answer.read()
        finally:
            connection.close()

    def post(self, stream, body, kind="application/x-ndjson", headers=None):
        if isinstance(body, str):
            body = body.encode()
        status, _, answer = self.request("POST", f"/v1/streams/{stream}/events", body, {"Content-Type": kind, **(headers or {})})
        return status, json.loads(answer)

    def sql_answer(self, statement, **members):
        body = json.dumps({"query": statement, "timeout_ms": QUERY_MS, **members})
        return self.request("POST", "/v1/sql", body, {"Content-Type": "application/json"})

    def sql(self, statement, **members):
        status, _, answer = self.sql_answer(statement, **members)
        if status == 409 and json.loads(answer).get("code") == "not_current" and b" is copying " in answer:
            raise StillCopying(f"{statement}: {answer}")
        assert status == 200, f"{statement}: {status} {answer}"
        return json.loads(answer)["rows"]

    def metric(self, name):
        found = re.search(rf"^{re.escape(name)} (\S+)$", self.request("GET", "/metrics")[2].decode(), re.M)
        return float(found.group(1)) if found else None

    def cli(self, *words, input=None):
        return subprocess.run([WEIR, *words], input=input, capture_output=True, timeout=PATIENCE,
                              env=dict(os.environ, WEIR_SERVER=f"http://127.0.0.1:{self.port}"))

    def create_access(self, lateness="7d"):
        for statement in open(ACCESS_SQL).read().replace("LATENESS 7d", f"LATENESS {lateness}").split(";"):
            if statement.strip():
                self.sql(statement)


def truth(lines):
    """What the access stream makes of these lines: accepted, duplicates, rejected by reason, hourly table."""
    import datetime
    seen, accepted, duplicates = {}, [], 0
    reasons = collections.Counter()
    for line in lines:
        line = line.strip(b"\r")
        if not line.strip():
            continue
        try:
            event = json.loads(line)
        except ValueError:
            reasons["malformed_json"] += 1
            continue
        if not isinstance(event, dict):
            reasons["not_an_object"] += 1
            continue
        if event.get("event_id") is None:
            reasons["missing_dedup_key"] += 1
            continue
        stamp = event.get("timestamp")
        try:
            if "/" in stamp:  # as access logs have it
                at = datetime.datetime.strptime(stamp, "%d/%b/%Y:%H:%M:%S")
            else:
                at = datetime.datetime.fromisoformat(stamp.replace("Z", "+00:00"))
            at = at if at.tzinfo else at.replace(tzinfo=datetime.timezone.utc)
        except Exception:
            reasons["bad_event_time"] += 1
            continue
        properties = event.get("properties") or {}
        status, size = properties.get("status"), properties.get("bytes")
        if not isinstance(status, int) or isinstance(status, bool) or (size is not None and (not isinstance(size, int) or isinstance(size, bool))):
            reasons["wrong_type"] += 1
            continue
        if not 100 <= status <= 599 or (size or 0) < 0:
            reasons["check_failed"] += 1
            continue
        if event["event_id"] in seen:
            duplicates += 1
            continue
        seen[event["event_id"]] = True
        accepted.append((at, status, size))
    table = collections.defaultdict(lambda: [0, 0])
    for at, status, size in accepted:
        hour = at.astimezone(datetime.timezone.utc).replace(minute=0, second=0, microsecond=0)
        key = (hour.strftime("%Y-%m-%dT%H:%M:%S.000Z"), status)
        table[key][0] += 1
        table[key][1] += size or 0
    return len(accepted), duplicates, reasons, {k: tuple(v) for k, v in table.items()}


def example_lines():
    return gzip.open(EVENTS).read().split(b"\n")[:-1]


def view_table(server, view="access_1h"):
    return {(w, s): (n, b or 0) for w, s, n, b in
            server.sql(f"SELECT window_start, status, n, bytes FROM {view}", max_rows=1000000)}


def counters(server, stream="access"):
    row = server.sql(f"SELECT received, stored, duplicate, dead_lettered, refused FROM sys.counters WHERE stream = '{stream}'")[0]
    return dict(zip(("received", "stored", "duplicate", "dead_lettered", "refused"), row))


def holds(condition):
    try:
        return condition()
    except StillCopying:
        return False


def becomes_true(condition, seconds, backs_off=True):
    """Polls for up to so many seconds, because what another process does sends no signal.

    A poll costs CPU time, so the pause grows to a tenth of the time that has passed. A condition that also keeps the
    server busy needs backs_off=False.
    """
    begin = time.monotonic()
    while not holds(condition):
        passed = time.monotonic() - begin
        if passed > seconds:
            return False
        if passed > 1 and ON_LONG_WAIT:
            ON_LONG_WAIT()
        time.sleep(max(0.005, min(passed / 10, PAUSE_MAX) if backs_off else 0))
    return True


def preloaded(folder, source):
    """A library of this C source, for LD_PRELOAD."""
    compiler = shutil.which("cc") or shutil.which("gcc")
    if compiler is None:
        raise Skip("no C compiler")
    library = os.path.join(folder, "preloaded.so")
    subprocess.run([compiler, "-shared", "-fPIC", "-o", library, "-x", "c", "-", "-ldl"], input=source.encode(), check=True)
    return library


class Work:
    """Counts what clients begin. Who kills the server waits for the next few: kills then come amid work, on a fast machine and on a slow one."""

    def __init__(self):
        self.count = 0
        self.changed = threading.Condition()

    def begin(self):
        with self.changed:
            self.count += 1
            self.changed.notify_all()

    def wait_for_more(self, number, seconds=20):
        with self.changed:
            want = self.count + number
            return self.changed.wait_for(lambda: self.count >= want, seconds)


def wait_for(condition, what, seconds=PATIENCE, backs_off=True):
    assert becomes_true(condition, seconds, backs_off), "not within %d s: %s" % (seconds, what)


def wait_live(server, view):
    wait_for(lambda: server.sql(f"SELECT state FROM sys.views WHERE name = '{view}'") == [["live"]], f"view {view} is live")


def send_all(server, lines, size):
    total = collections.Counter()
    for i in range(0, len(lines), size):
        status, answer = server.post("access", b"\n".join(lines[i:i + size]) + b"\n")
        assert status in (200, 400), (status, answer)
        for key in ("accepted", "duplicates", "rejected"):
            total[key] += answer[key]
    return total


def doubts_of(answer):
    """Returns the warnings of a parsed answer that are doubts."""
    pairs = zip(answer.get("warnings", []), answer.get("warning_codes", []))
    return [text for text, code in pairs if code["class"] == "doubt"]


def problem(answer):
    """Status, code and position of a refused statement."""
    status, headers, body = answer
    assert headers["content-type"] == "application/problem+json", headers
    told = json.loads(body)
    return status, told.get("code"), told.get("position")


def children_of(pid):
    return [int(p) for p in subprocess.run(["ps", "-o", "pid=", "--ppid", str(pid)], capture_output=True, text=True).stdout.split()]


def cpu_ticks(pid):
    fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
    return int(fields[11]) + int(fields[12])


def is_running(pid):
    try:
        return open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


def resident_bytes(server):
    return int(open(f"/proc/{server.pid()}/statm").read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def forget_peak_memory(pid):
    """From here on peak_memory() is of what comes."""
    with open(f"/proc/{pid}/clear_refs", "w") as refs:
        refs.write("5")


def peak_memory(pid):
    return int(re.search(r"VmHWM:\s+(\d+) kB", open(f"/proc/{pid}/status").read()).group(1)) * 1024
