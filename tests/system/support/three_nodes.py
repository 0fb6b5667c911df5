"""What the cluster tests and tests/bench/failover.py share: three real nodes, their faults, load, and one checker."""
import collections
import contextlib
import http.client
import json
import os
import selectors
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time

from support import harness
from support.harness import PATIENCE, reserve_port, wait_for

# Shifts the wall clock. Holds syncs for as long as the file WEIR_TEST_HANG exists, if their path contains its text.
# If that text is a number, each sync takes so many milliseconds instead.
FAULTS_SOURCE = r"""
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* out) {
    const int failed = syscall(SYS_clock_gettime, clock, out);
    const char* ahead = clock == CLOCK_REALTIME ? getenv("WEIR_TEST_SECONDS_AHEAD") : NULL;
    if (ahead != NULL) out->tv_sec += atoll(ahead);
    return failed;
}
static void hang(int fd) {
    const char* gate = getenv("WEIR_TEST_HANG");
    const int in = gate == NULL ? -1 : open(gate, O_RDONLY | O_CLOEXEC);
    if (in < 0) return;
    char part[256] = {0}, link[64], path[4096] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const int matches = read(in, part, 255) >= 0 && readlink(link, path, 4095) > 0 && strstr(path, part) != NULL;
    close(in);
    if (*part != 0 && part[strspn(part, "0123456789")] == 0) return (void)usleep(atoi(part) * 1000);
    if (!matches) return;
    dprintf(2, "a sync hangs\n");
    while (access(gate, F_OK) == 0) usleep(5000);
}
int fsync(int fd) { hang(fd); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { hang(fd); return syscall(SYS_fdatasync, fd); }
"""


class Node(harness.Server):
    """One node of a cluster. It keeps its ports across restarts, and start() does not wait for it."""

    def __init__(self, name, folder, data, env, headers):
        self.name = name
        self.data = data
        self.dir = os.path.join(data, "d")
        self.held = [reserve_port(), reserve_port()]
        self.port, self.peer_port = (held.getsockname()[1] for held in self.held)
        self.gate = os.path.join(folder, name + ".hang")
        self.log_path = os.path.join(folder, name + ".log")
        self.log_start = 0
        self.env = dict(os.environ, WEIR_TEST_HANG=self.gate, **env)
        self.headers = headers
        self.members = None
        self.extra = []
        self.host = "127.0.0.1"
        self.process = None

    def start(self):
        with open(self.log_path, "ab") as log:
            self.log_start = log.tell()
            words = ["--data", self.dir, "--http", f"{self.host}:{self.port}", "--node-id", self.name]
            self.process = subprocess.Popen([harness.WEIR, "serve", *words, "--cluster", self.members, *self.extra],
                                            stdout=subprocess.DEVNULL, stderr=log, env=self.env)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def output(self):
        """Since its last start."""
        with open(self.log_path, "rb") as log:
            log.seek(self.log_start)
            return log.read().decode(errors="replace")

    def wait_for_output(self, text):
        wait_for(lambda: text in self.output(), f"{self.name} says '{text}'")

    def wait_for_refusal(self, text):
        assert self.process.wait(PATIENCE) != 0 and text in self.output(), self.output()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.terminate()
        assert self.process.wait(PATIENCE) == 0, self.output()

    def wipe(self):
        self.kill()
        shutil.rmtree(self.dir)

    @contextlib.contextmanager
    def suspended(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def hung_disk(self, path_part=""):
        with open(self.gate + ".new", "w") as gate:
            gate.write(path_part)
        os.rename(self.gate + ".new", self.gate)
        try:
            yield
        finally:
            os.unlink(self.gate)

    def slow_disk(self, sync_ms):
        return self.hung_disk(str(sync_ms))

    def request(self, method, path, body=None, headers=None, timeout=PATIENCE):
        return super().request(method, path, body, {**self.headers, **(headers or {})}, timeout)

    def get(self, path):
        status, _, body = self.request("GET", path)
        assert status == 200, (self.name, path, status, body)
        return json.loads(body)

    def state(self):
        """/v1/cluster; None while it is down, waits or copies."""
        try:
            status, _, body = self.request("GET", "/v1/cluster")
        except (OSError, http.client.HTTPException):
            return None
        assert status in (200, 503), (self.name, status, body)
        return json.loads(body) if status == 200 else None

    def view_of(self, other):
        return next(node for node in self.get("/v1/cluster")["nodes"] if node["name"] == other.name)

    def is_ready(self):
        try:
            return self.request("GET", "/readyz")[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def command(self, *words):
        done = self.cli(*words)
        assert done.returncode == 0, done
        return done.stdout.decode()


class Proxy:
    """Carries the connections that one node makes to another. While it is cut, bytes vanish and nobody is told."""

    def __init__(self, target_port):
        self.target_port = target_port
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.is_cut = self.is_closed = False
        self.lost_bytes = 0
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        waiting, other_end, broken = selectors.DefaultSelector(), {}, set()
        waiting.register(self.listener, selectors.EVENT_READ)

        def drop(end):
            for each in (end, other_end[end]) if end in other_end else ():
                waiting.unregister(each)
                del other_end[each]
                each.close()

        def accept():
            near = self.listener.accept()[0]
            try:
                far = socket.create_connection(("127.0.0.1", self.target_port))
            except OSError:
                return near.close()
            other_end.update({near: far, far: near})
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                waiting.register(end, selectors.EVENT_READ)

        def carry(end):
            with contextlib.suppress(OSError):
                piece = end.recv(1 << 16)
                if piece and (self.is_cut or end in broken):
                    self.lost_bytes += len(piece)
                    return broken.add(end)
                if piece:
                    return other_end[end].sendall(piece)
            drop(end)

        while not self.is_closed:
            for key, _ in waiting.select(0.05):
                if key.fileobj is self.listener:
                    accept()
                elif key.fileobj in other_end:
                    carry(key.fileobj)
            while broken and not self.is_cut:  # a connection that has lost bytes cannot go on
                drop(broken.pop())
        for end in list(other_end):
            drop(end)
        self.listener.close()

    def close(self):
        self.is_closed = True
        self.thread.join()


class Cluster:
    """Three nodes that are not started yet. `disks`: a folder for each. If a test fails, their output is printed."""

    def __init__(self, env=None, headers=None, disks=None, with_faults=False, count=3):
        self.folder = tempfile.mkdtemp(prefix="weir-cluster-")
        env = dict(env or {})
        if with_faults:
            env["LD_PRELOAD"] = harness.preloaded(self.folder, FAULTS_SOURCE)
        names = [f"n{number + 1}" for number in range(count)]
        disks = disks or [os.path.join(self.folder, name) for name in names]
        self.env = env
        self.removed = []
        self.nodes = [Node(name, self.folder, disk, env, headers or {}) for name, disk in zip(names, disks)]
        self.proxies = {}
        self.loads = []
        for node in self.nodes:
            node.members = ",".join(f"{other.name}@127.0.0.1:{other.peer_port}" for other in self.nodes)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        self.nodes += self.removed
        for node in self.nodes:
            if node.is_running():
                node.kill()
            if failure and os.path.exists(node.log_path):
                with open(node.log_path, errors="replace") as log:
                    print(f"---- {node.name}\n" + "".join([line for line in log if line[0] not in " \n"][-25:]))
        for part in [*self.loads, *self.proxies.values(), *(held for node in self.nodes for held in node.held)]:
            part.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def start(self):
        """Starts the nodes that do not run, and waits until any one may fail."""
        for node in self.nodes:
            if not node.is_running():
                node.start()
        self.wait_until_whole()

    def later_node(self, seed):
        """A node that is not started yet, and that finds the cluster through `seed` alone."""
        name = f"n{len(self.nodes) + len(self.removed) + 1}"
        node = Node(name, self.folder, os.path.join(self.folder, name), self.env, seed.headers)
        node.members = f"{seed.name}@127.0.0.1:{seed.peer_port}"
        node.extra = ["--advertise", f"127.0.0.1:{node.peer_port}"]
        self.nodes.append(node)
        return node

    def forget(self, node):
        self.nodes.remove(node)
        self.removed.append(node)

    def wait_until_whole(self):
        def is_whole(node):
            assert node.is_running(), f"{node.name} ended with {node.process.returncode}"
            state = node.state()
            return state and state["highly_available"] and len(state["nodes"]) == len(self.nodes) \
                and not any("problem" in one or "change" in one for one in state["nodes"]) and node.is_ready()
        wait_for(lambda: all(is_whole(node) for node in self.nodes), "nodes that are well")

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def leader(self, among=None):
        """Waits until these nodes, or all that run, agree that one of them leads."""
        among = among or [node for node in self.nodes if node.is_running()]
        found = []

        def agree():
            said = {(node.state() or {}).get("leader") for node in among}
            found[:] = [node for node in among if said == {node.name}]
            return found
        wait_for(agree, "one leader")
        return found[0]

    def roles(self):
        """The leader, and the two followers."""
        leader = self.leader()
        return leader, *self.others(leader)

    def make_leader(self, node):
        wait_for(lambda: node.request("POST", f"/v1/cluster/nodes/{node.name}/lead")[0] == 200,
                 f"{node.name} leads")

    def restart_behind_proxies(self):
        """One node after the other gets a list in which the others have new addresses."""
        for node in self.nodes:
            ports = {node: node.peer_port}
            for other in self.others(node):
                self.proxies[node, other] = Proxy(other.peer_port)
                ports[other] = self.proxies[node, other].port
            node.members = ",".join(f"{one.name}@127.0.0.1:{ports[one]}" for one in self.nodes)
            node.stop()
            self.start()

    @contextlib.contextmanager
    def cut(self, node, *others):
        proxies = [self.proxies[pair] for other in others for pair in ((node, other), (other, node))]
        for proxy in proxies:
            proxy.is_cut, proxy.lost_bytes = True, 0
        try:
            yield proxies
        finally:
            for proxy in proxies:
                proxy.is_cut = False

    def same_rows(self, query):
        """What every node answers; they must agree."""
        answers = []
        for node in self.nodes:
            def is_current():
                status, headers, body = node.sql_answer(query, max_rows=1_000_000)
                assert status == 200, (node.name, query, body)
                if "x-behind" not in headers:
                    answers.append(json.loads(body)["rows"])
                return "x-behind" not in headers
            wait_for(is_current, f"{node.name} has caught up")
        assert all(rows == answers[0] for rows in answers), (query, [(len(rows), rows[:3]) for rows in answers])
        return answers[0]


# A request of the load, which is sent once. status 0: its connection broke; answer: the JSON, or the exception.
Sent = collections.namedtuple("Sent", "node numbers began ended status answer")

STREAM = "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1d)"
VIEW = ("CREATE MATERIALIZED VIEW {} AS SELECT window_start, count(*) AS events, sum(n) AS total "
        "FROM TUMBLE(s, 1m) GROUP BY window_start")


def events(numbers, compressible=True):
    return "".join(f'{{"id":"e{n}","n":{n},"ts":{1_700_000_000_000 + n},'
                   f'"pad":"{"x" * 200 if compressible else harness.noise(200, n)}"}}\n' for n in numbers)


class Load:
    """Clients that send new events to the stream s, each request once, and the checker of what became of them."""

    def __init__(self, cluster, through=None, pause=0.01, clients=2):
        """`through`: the node that creates the stream and its view. `clients`: for each node."""
        self.cluster = cluster
        self.pause = pause
        self.clients = clients
        self.sent = []
        self.last_number = 0
        self.lock = threading.Lock()
        self.threads = []
        self.is_over = threading.Event()
        self.views = ["v"]
        for statement in STREAM, VIEW.format("v"):
            (through or cluster.nodes[0]).sql(statement)
        cluster.loads.append(self)

    def start(self, nodes=None):
        self.is_over.clear()
        for node in (nodes or self.cluster.nodes) * self.clients:
            self.threads.append(threading.Thread(target=self.run, args=(node,), daemon=True))
            self.threads[-1].start()
        return self

    def close(self):
        self.is_over.set()
        while self.threads:
            self.threads.pop().join()

    def run(self, node):
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE)
        while not self.is_over.wait(self.pause):
            try:
                if connection.sock is None:
                    connection.connect()
            except OSError:
                connection.close()
                self.is_over.wait(0.02)
                continue
            if self.send(node, 3, connection).status != 200:
                self.is_over.wait(0.02)
        connection.close()

    def send(self, node, count, connection=None, compressible=True):
        if connection is None:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE)) as own:
                return self.send(node, count, own, compressible)
        with self.lock:
            numbers = range(self.last_number + 1, self.last_number + 1 + count)
            self.last_number += count
        began = time.monotonic()
        try:
            connection.request("POST", "/v1/streams/s/events", events(numbers, compressible).encode(),
                               {"Content-Type": "application/x-ndjson", **node.headers})
            response = connection.getresponse()
            status, answer = response.status, json.loads(response.read())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            status, answer = 0, error
        sent = Sent(node, numbers, began, time.monotonic(), status, answer)
        self.sent.append(sent)
        return sent

    def goes_on(self, nodes=None, requests=5):
        """Waits until each of these nodes has acknowledged so many requests that begin from now on."""
        first, since = len(self.sent), time.monotonic()
        nodes = nodes or self.cluster.nodes

        def has_enough():
            counts = collections.Counter(s.node for s in self.sent[first:] if s.status == 200 and s.began > since)
            return all(counts[node] >= requests for node in nodes)
        wait_for(has_enough, f"writes through {[node.name for node in nodes]}")

    @contextlib.contextmanager
    def undisturbed(self, nodes):
        """Clients of these nodes see no error from what happens inside, and their writes continue after it."""
        self.goes_on(nodes)
        first = len(self.sent)
        yield
        self.goes_on(nodes)
        errors = [(s.node.name, s.status, s.answer) for s in self.sent[first:] if s.node in nodes and s.status != 200]
        assert not errors, errors[:3]

    def check(self):
        """Ends the load and checks all nodes. Then sends everything again, a part to each leader, and checks again."""
        self.close()
        self.cluster.wait_until_whole()
        for sent in self.sent:
            assert sent.status in (0, 200, 503, 504) and not isinstance(sent.answer, TimeoutError), sent
        stored = self.check_tables()
        for sent in self.sent:
            places = [stored[n] for n in sent.numbers if n in stored]
            if sent.status == 200:
                assert (sent.answer["accepted"], sent.answer["duplicates"]) == (len(sent.numbers), 0), sent
                told = [(part["partition"], part["base_offset"] + i)
                        for part in sent.answer["partitions"] for i in range(part["count"])]
                assert sorted(places) == sorted(told), f"acknowledged, but stored at {places}: {sent}"
            else:
                assert len(places) in (0, len(sent.numbers)), f"stored in part: {sent}"
                assert not places or sent.status != 503, f"refused, but stored: {sent}"
        everything = range(1, self.last_number + 1)
        voters = [node for node in self.cluster.nodes if node.view_of(node)["voter"]]
        for turn, node in enumerate(voters):
            self.cluster.make_leader(node)
            share = everything[turn::len(voters)]
            for numbers in (share[at:at + 10_000] for at in range(0, len(share), 10_000)):
                status, answer = self.cluster.nodes[turn - 1].post("s", events(numbers))
                known = sum(n in stored for n in numbers)
                assert (status, answer["accepted"], answer["duplicates"]) == (200, len(numbers) - known, known), answer
        again = self.check_tables()
        assert sorted(again) == list(everything) and stored.items() <= again.items()
        self.sent = [sent for sent in self.sent if sent.status == 200]

    def check_tables(self):
        """Returns the partition and offset of each event, by its number."""
        rows = self.cluster.same_rows("SELECT n, _partition, _offset FROM s ORDER BY 2, 3")
        stored = {n: (partition, offset) for n, partition, offset in rows}
        assert len(stored) == len(rows), "an event is stored twice"
        ends = collections.Counter()
        for _, partition, offset in rows:
            assert offset == ends[partition], f"partition {partition} has a gap before offset {offset}"
            ends[partition] += 1
        for view in self.views:
            windows = self.cluster.same_rows(f"SELECT events, total FROM {view} ORDER BY window_start")
            assert [sum(w[0] for w in windows), sum(w[1] for w in windows)] == [len(stored), sum(stored)], view
        assert self.cluster.same_rows("SELECT stored FROM sys.counters WHERE stream = 's'") == [[len(stored)]]
        return stored
