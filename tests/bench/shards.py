#!/usr/bin/env python3
"""More nodes take more writes, and each stores less: 3, 6 and 12 nodes, each with a limited link.

usage: shards.py path/to/weir [SECONDS [MBIT]]

Each node gets a network namespace whose output is limited to MBIT (100) Mbit/s, so the link is the limit and not the
CPU. Clients send to twelve spread streams through random nodes: first at one fixed rate, then as fast as they can, for
SECONDS (20) each. It needs root, ip and tc. It changes nothing outside its own namespaces, and removes those.
Exit code 1: a ratio is missed, there was an election, or the streams do not hold what was acknowledged.
"""
import contextlib
import glob
import hashlib
import http.client
import itertools
import json
import os
import random
import secrets
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support.harness import cpu_ticks, wait_for  # noqa: E402
from support.three_nodes import events  # noqa: E402

# nodes: at least this rate, and at most these bytes and this CPU of the busiest node, as ratios to three nodes
WANTED = {6: (1.6, 0.55, 0.7), 12: (3.0, 0.3, 0.4)}
STREAMS, CLIENTS_PER_STREAM, BATCH = 12, 3, 500
COLUMNS = "(id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 10m)"
EVENTS_PER_MBIT = 100  # of the fixed rate: half of what three nodes take
HTTP_PORT, PEER_PORT, PATIENCE = 8080, 7400, 120
KEY = secrets.token_hex(16)
TEMPLATE = events(range(BATCH)).replace('"id":"e', '"id":"@@@@@@@@').encode()
request_numbers = itertools.count()


class Measured(NamedTuple):
    rate: float
    stored_bytes: int  # of the fullest node, after the fixed rate
    cpu_seconds: float  # of the busiest node, during it
    elections: int
    is_exact: bool


def host(number: int) -> str:
    return f"10.44.0.{number}"


@contextlib.contextmanager
def network(prefix: str, mbit: int) -> Iterator[None]:
    """The namespace PREFIX0 has a bridge and the clients. PREFIX1 to PREFIX12 have one link to it each."""
    def run(command: str) -> None:
        subprocess.run(command.split(), check=True)
    with contextlib.ExitStack() as made:
        for number in range(max(WANTED) + 1):
            run(f"ip netns add {prefix}{number}")
            made.callback(run, f"ip netns delete {prefix}{number}")
        hub = f"ip -n {prefix}0"
        run(f"{hub} link add hub type bridge")
        run(f"{hub} address add {host(254)}/24 dev hub")
        run(f"{hub} link set hub up")
        for number in range(1, max(WANTED) + 1):
            space = f"{prefix}{number}"
            run(f"{hub} link add to{number} type veth peer name eth0 netns {space}")
            run(f"{hub} link set to{number} master hub up")
            run(f"ip -n {space} address add {host(number)}/24 dev eth0")
            run(f"ip -n {space} link set eth0 up")
            run(f"ip -n {space} link set lo up")
            run(f"tc -n {space} qdisc add dev eth0 root tbf rate {mbit}mbit burst 128kb latency 50ms")
        yield


def ask(number: int, method: str, path: str, body: str = "") -> Any:
    """The JSON of a response with status 200, else None."""
    with contextlib.closing(http.client.HTTPConnection(host(number), HTTP_PORT, timeout=PATIENCE)) as connection:
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request(method, path, body or None, {"Authorization": f"Bearer {KEY}"})
            response = connection.getresponse()
            return json.loads(response.read()) if response.status == 200 else None
    return None


def until_done(number: int, path: str, body: str = "") -> None:
    wait_for(lambda: ask(number, "POST", path, body) is not None, body or path, PATIENCE)


def start_node(weir: str, prefix: str, number: int, folder: str, secret: str) -> "subprocess.Popen[bytes]":
    words = ["--data", f"{folder}/n{number}", "--http", f"{host(number)}:{HTTP_PORT}", "--node-id", f"n{number}",
             "--cluster", ",".join(f"n{k}@{host(k)}:{PEER_PORT}" for k in (1, 2, 3))]
    if number > 3:
        words += ["--advertise", f"{host(number)}:{PEER_PORT}"]
    env = dict(os.environ, WEIR_CLUSTER_SECRET=secret, WEIR_CLUSTER_COMPRESSION="none", WEIR_STREAMS_SPREAD="true",
               WEIR_AUTH_KEYS=f"bench:admin:{hashlib.sha256(KEY.encode()).hexdigest()}")
    with open(f"{folder}/n{number}.log", "wb") as log:
        return subprocess.Popen(["ip", "netns", "exec", f"{prefix}{number}", weir, "serve", *words], env=env,
                                stdout=log, stderr=log)


def send(count: int, seconds: float, rate: float | None) -> tuple[int, int, float]:
    """The events that were acknowledged, those with an unknown outcome, and the rate."""
    clients, began = STREAMS * CLIENTS_PER_STREAM, time.monotonic()
    headers = {"Authorization": f"Bearer {KEY}", "Content-Type": "application/x-ndjson"}

    def client(number: int) -> list[tuple[int, float]]:
        chance = random.Random(number)
        connections = [http.client.HTTPConnection(host(k + 1), HTTP_PORT, timeout=PATIENCE) for k in range(count)]
        answers: list[tuple[int, float]] = []
        while (due := (len(answers) * clients + number) * BATCH / rate if rate else time.monotonic() - began) < seconds:
            time.sleep(max(began + due - time.monotonic(), 0))
            connection = chance.choice(connections)
            try:
                connection.request("POST", f"/v1/streams/s{number % STREAMS}/events",
                                   TEMPLATE.replace(b"@@@@@@@@", b"%08d" % next(request_numbers)), headers)
                response = connection.getresponse()
                response.read()
                answers.append((response.status, time.monotonic() - began))
            except (OSError, http.client.HTTPException):
                connection.close()
                answers.append((504, time.monotonic() - began))
        for connection in connections:
            connection.close()
        return answers
    with ThreadPoolExecutor(clients) as pool:
        answers = list(itertools.chain.from_iterable(pool.map(client, range(clients))))
    times = [at for status, at in answers if status == 200]
    unknown = sum(status == 504 for status, _ in answers)
    return len(times) * BATCH, unknown * BATCH, len(times) * BATCH / max(times, default=1)


def stream_bytes(data: str) -> int:
    total = 0
    for path in glob.glob(f"{data}/shards/*/streams/**", recursive=True):
        with contextlib.suppress(FileNotFoundError):
            total += os.path.getsize(path) if os.path.isfile(path) else 0
    return total


def measure(weir: str, prefix: str, count: int, seconds: float, mbit: int) -> Measured:
    numbers, secret = range(1, count + 1), secrets.token_hex(32)
    with tempfile.TemporaryDirectory(prefix="weir-shards-", dir=".") as folder, contextlib.ExitStack() as running:
        nodes = []
        for number in numbers:
            nodes.append(start_node(weir, prefix, number, folder, secret))
            running.callback(nodes[-1].wait)
            running.callback(nodes[-1].kill)

        def is_whole(among: range) -> bool:
            for number, node in zip(numbers, nodes):
                with open(f"{folder}/n{number}.log") as log:
                    assert node.poll() is None, log.read()
            return all((ask(number, "GET", "/v1/cluster") or {}).get("highly_available") for number in among)

        def terms() -> set[tuple[int, int]]:
            return {((number - 1) // 3, election["term"]) for number in numbers
                    for election in ask(number, "GET", "/v1/cluster")["elections"]}

        def stored() -> int:
            return int(ask(1, "POST", "/v1/sql", "SELECT sum(stored) FROM sys.counters")["rows"][0][0])

        wait_for(lambda: is_whole(numbers[:3]), "the first shard", PATIENCE)
        for first in numbers[3::3]:
            until_done(1, f"/v1/cluster/shards?nodes=n{first},n{first + 1},n{first + 2}")
        wait_for(lambda: is_whole(numbers), "all shards", PATIENCE)
        for stream in range(STREAMS):
            until_done(1, "/v1/sql", f"CREATE STREAM IF NOT EXISTS s{stream} {COLUMNS}")
        before, ticks = terms(), [cpu_ticks(node.pid) for node in nodes]
        steady = send(count, seconds, mbit * EVENTS_PER_MBIT)
        stored()  # waits until each shard has applied everything
        cpu = max(cpu_ticks(node.pid) - began for node, began in zip(nodes, ticks)) / os.sysconf("SC_CLK_TCK")
        fullest = max(stream_bytes(f"{folder}/n{number}") for number in numbers)
        full = send(count, seconds, None)
        surplus = stored() - steady[0] - full[0]
        return Measured(full[2], fullest, cpu, len(terms() - before), 0 <= surplus <= steady[1] + full[1])


def compare(weir: str, prefix: str, seconds: float, mbit: int) -> int:
    is_good, three = True, None
    print("nodes   events/s  ratio   fullest node  ratio   busiest CPU  ratio   elections  counts")
    for count in 3, *WANTED:
        now = measure(weir, prefix, count, seconds, mbit)
        three = three or now
        rate, share, cpu = (now[i] / three[i] for i in range(3))
        least_rate, most_share, most_cpu = WANTED.get(count, (1, 1, 1))
        holds = rate >= least_rate and share <= most_share and cpu <= most_cpu and now.elections == 0 and now.is_exact
        print(f"{count:5} {now.rate:10,.0f} {rate:6.2f} {now.stored_bytes / 1e6:11.1f} MB {share:6.2f} "
              f"{now.cpu_seconds:11.2f} s {cpu:6.2f} {now.elections:11}  {'exact' if now.is_exact else 'WRONG'}"
              + ("" if holds else f"   MISSED: wanted {least_rate}, {most_share}, {most_cpu}"), flush=True)
        is_good = is_good and holds
    return 0 if is_good else 1


def main() -> int:
    if not 2 <= len(sys.argv) <= 4:
        print(__doc__, file=sys.stderr)
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that nodes and namespaces are removed
    seconds = float(sys.argv[2]) if len(sys.argv) > 2 else 20
    mbit = int(sys.argv[3]) if len(sys.argv) > 3 else 100
    if prefix := os.environ.get("SHARDS_NAMESPACES"):
        return compare(os.path.abspath(sys.argv[1]), prefix, seconds, mbit)
    prefix = f"weir-{os.getpid()}-"
    with network(prefix, mbit), subprocess.Popen(["ip", "netns", "exec", prefix + "0", sys.executable, *sys.argv],
                                                 env=dict(os.environ, SHARDS_NAMESPACES=prefix)) as inside:
        try:
            return inside.wait()
        finally:
            inside.terminate()


if __name__ == "__main__":
    sys.exit(main())
