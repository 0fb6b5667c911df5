#!/usr/bin/python3
"""Three nodes with every feature in use, and kills: the counts must be exact, and memory and open files stay level.

usage: soak.py path/to/weir [MINUTES [RATE]]

The default is 60 minutes, with 100 events per second through each of eight ways in. Every few minutes n1 or n2 is
killed, mostly as the leader. n3 is never killed and leads for the rest of the time, so a leak shows there: its last
quarter is compared with its second. Needs Debian's postgresql, redis-server, python3-confluent-kafka and
python3-pymongo, and `mongod` in PATH.
"""
import concurrent.futures
import contextlib
import glob
import gzip
import hashlib
import http.client
import itertools
import json
import os
import re
import secrets
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time

import confluent_kafka

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = os.path.join(TESTS, "system"), os.path.join(TESTS, "interop")
import harness  # noqa: E402
from connectors import Mongo  # noqa: E402
from targets import PostgresTarget, Receiver, Redis, becomes, settings  # noqa: E402
from three_nodes import PATIENCE, Cluster, reserve_port  # noqa: E402

KEY = secrets.token_hex(16)
AVRO = json.dumps({"type": "record", "name": "Order", "fields": [{"name": "n", "type": "long"}]})
BROKEN = (OSError, http.client.HTTPException)

# Each of these streams gets every number n once. Events, ids and windows expire within the first quarter of an hour.
FED = ["clicks", "imports", "logs", "documents", "points", "lines", "orders", "drops"]
ONCE = "DEDUP KEY (n) WITHIN 5m"
TIMED = f"ts TIMESTAMP, EVENT TIME ts DELAY 5s IDLE AFTER 10s, {ONCE}"
PIPELINE = f"""
CREATE STREAM clicks (n INTEGER CHECK (n >= 0), user INTEGER, {TIMED}) PARTITIONS 4 BY user RETAIN 10m;
CREATE STREAM imports (n INTEGER) RETAIN 10m;
CREATE STREAM logs (n INTEGER FROM '$.attributes.n', {ONCE}) RETAIN 10m;
CREATE STREAM documents (n INTEGER, {ONCE}) RETAIN 10m;
CREATE STREAM points (n INTEGER FROM '$.fields.n', {ONCE}) RETAIN 10m;
CREATE STREAM lines (n INTEGER, {TIMED}) RETAIN 10m;
CREATE STREAM orders (n INTEGER) PARTITIONS 2 RETAIN 10m SCHEMA 'orders-value';
CREATE STREAM drops (n INTEGER) RETAIN 10m;
CREATE STREAM copies (n INTEGER) RETAIN 10m;
CREATE STREAM echoes (n INTEGER, {ONCE}) RETAIN 10m;
CREATE STREAM otel_traces (name TEXT) RETAIN 10m;
CREATE STREAM syslog (message TEXT) RETAIN 10m;
CREATE TABLE users (id INTEGER PRIMARY KEY, tier INTEGER);
CREATE STREAM enriched AS SELECT c.n, u.tier FROM clicks c LEFT JOIN users u ON u.id = c.user;
CREATE STREAM rare AS SELECT n FROM clicks WHERE n % 100 = 0;
CREATE STREAM pairs AS SELECT c.n FROM clicks c JOIN lines l ON l.n = c.n AND l.ts BETWEEN c.ts AND c.ts LATENESS 2m;
CREATE MATERIALIZED VIEW by_user AS SELECT user, count(*) AS events FROM clicks GROUP BY user;
CREATE MATERIALIZED VIEW hops AS SELECT window_start, count(DISTINCT user) AS users, approx_quantile(n, 0.9) AS p90
  FROM HOP(clicks, 1m, 10s) GROUP BY window_start LATENESS 1m KEEP 5m;
CREATE MATERIALIZED VIEW visits AS SELECT window_start, user, count(*) AS events
  FROM SESSION(clicks, 2s) GROUP BY window_start, user LATENESS 1m KEEP 5m;
CREATE SOURCE files FROM lake('in/*.csv') INTO drops;
CREATE SOURCE from_kafka FROM broker('imports') INTO copies FROM BEGINNING;
CREATE SINK to_kafka FROM imports INTO broker('echoes');
CREATE SINK to_mongodb FROM rare INTO mongodb('rare');
CREATE SINK to_postgres FROM enriched INTO postgres('enriched');
CREATE SINK to_redis FROM by_user INTO redis('user');
CREATE SINK to_webhook FROM rare INTO hook;
CREATE SINK to_iceberg FROM orders INTO lake('orders') FORMAT ICEBERG EVERY 10s;
CREATE ALERT flapping AS SELECT events FROM clicks_total WHERE events / 1000 % 2 = 1 TO ops
"""
COUNTED = FED + ["enriched", "pairs", "copies", "echoes"]
TOTALS = "".join(f"CREATE MATERIALIZED VIEW {name}_total AS SELECT count(*) AS events, sum(n) AS total FROM {name};"
                 for name in COUNTED)
QUERIES = ["SELECT user, count(*) FROM clicks GROUP BY 1", "SELECT * FROM hops ORDER BY window_start DESC LIMIT 5",
           "SELECT tier, count(*) FROM clicks JOIN users ON id = user GROUP BY 1", "SELECT max(n) FROM orders",
           "SELECT * FROM sys.fields", "SELECT * FROM sys.group_offsets", "SELECT count(*) FROM sys.audit"]
UNBALANCED = "SELECT stream FROM sys.counters WHERE received <> stored + duplicate + dead_lettered + refused"


def ndjson(events):
    return "".join(json.dumps(event) + "\n" for event in events).encode()


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


class Soak:
    def __init__(self, cluster, lake, seconds, rate):
        self.cluster, self.lake, self.seconds, self.rate = cluster, lake, seconds, rate
        self.count = seconds * rate
        self.has_failed = threading.Event()
        self.turn = itertools.count()
        self.samples = []  # of n3: bytes, open files
        self.kills = 0
        self.began = time.time()
        self.kafka = {"bootstrap.servers": ",".join(f"127.0.0.1:{node.kafka_port}" for node in cluster.nodes),
                      "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "soak",
                      "sasl.password": KEY, "log_level": 0}

    def ticks(self):
        """Once a second: the next numbers, and their time."""
        for second in range(self.seconds):
            if self.has_failed.wait(max(0, self.began + second - time.time())):
                return
            yield range(second * self.rate, (second + 1) * self.rate), int(self.began + second) * 1000

    def on_any_node(self, attempt):
        """Until the attempt returns something."""
        end, last = time.monotonic() + PATIENCE, None
        while time.monotonic() < end:
            try:
                return attempt(self.cluster.nodes[next(self.turn) % 3])
            except BROKEN as error:
                last = error
                time.sleep(0.1)
        raise AssertionError(f"no node answers: {last!r}")

    def post(self, path, body, kind="application/x-ndjson", **headers):
        headers = {"Content-Type": kind, **{name.replace("_", "-"): value for name, value in headers.items()}}

        def attempt(node):
            status, answer_headers, answer = node.request("POST", path, body, headers)
            if status == 504 or "retry-after" in answer_headers:
                raise ConnectionError(answer)
            assert status < 300, (node.name, path, body[:100], status, answer)
            return answer
        return self.on_any_node(attempt)

    def sql(self, statement):
        return json.loads(self.post("/v1/sql", statement, "text/plain"))["rows"]

    def send_native(self):
        for numbers, ts in self.ticks():
            clicks = [{"n": n, "user": n * n % 997, "ts": ts, "agent": "x" * 150} for n in numbers]
            body = gzip.compress(ndjson([*clicks, clicks[0], {"n": -1, "ts": ts}]))  # a duplicate and a dead letter
            self.post("/v1/streams/clicks/events", body, Content_Encoding="gzip")
            self.post("/v1/streams/users/events", ndjson({"id": n % 997, "tier": n % 3} for n in numbers[::20]))
            table = "n\n" + "".join(f"{n}\n" for n in numbers)
            self.post("/v1/streams/imports/events", table, "text/csv", Idempotency_Key=str(ts))

    def send_dialects(self):
        for numbers, ts in self.ticks():
            records = [{"attributes": [{"key": "n", "value": {"intValue": n}}]} for n in numbers]
            body = json.dumps({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]})
            self.post("/v1/logs", body, "application/json", Weir_Stream="logs")
            self.post("/es/documents/_bulk", ndjson(line for n in numbers for line in ({"index": {}}, {"n": n})))
            self.post("/write?db=points&precision=ms", "".join(f"m n={n}i {ts}\n" for n in numbers), "text/plain")

    def send_lines(self):
        for numbers, ts in self.ticks():
            def attempt(node):
                with socket.create_connection(("127.0.0.1", node.lines_port), PATIENCE) as connection:
                    connection.sendall(ndjson({"n": n, "ts": ts} for n in numbers))
                    connection.shutdown(socket.SHUT_WR)
                    if b'{"received":%d}' % len(numbers) not in connection.makefile("rb").read():
                        raise ConnectionError("not all lines were acknowledged")
                with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", node.syslog_port)) as log:
                    log.sendall(b"<13>1 - host soak - - - a second has passed\n")
            self.on_any_node(attempt)

    def send_files(self):
        waiting = []
        for numbers, ts in self.ticks():
            waiting += numbers
            if len(waiting) >= 10 * self.rate or numbers.stop == self.count:
                with open(f"{self.lake}/in/{ts}.csv", "w") as file:
                    file.write("n\n" + "".join(f"{n}\n" for n in waiting))
                waiting = []

    def produce(self):
        """The stream has no DEDUP KEY, so only the idempotent producer keeps it exact."""
        schema = json.loads(self.post("/registry/subjects/orders-value", json.dumps({"schema": AVRO}),
                                      "application/json"))["id"]
        producer = confluent_kafka.Producer({**self.kafka, "enable.idempotence": True, "compression.type": "lz4"})
        for numbers, _ in self.ticks():
            for n in numbers:
                producer.produce("orders", struct.pack(">bI", 0, schema) + varint(2 * n), str(n))
            producer.poll(0)
        assert producer.flush(PATIENCE) == 0, "records were not acknowledged"

    def is_in_time(self):
        assert time.time() < self.began + self.seconds + 3 * PATIENCE, "a reader has not seen all events"
        return not self.has_failed.is_set()

    def consume(self):
        consumer = confluent_kafka.Consumer({**self.kafka, "group.id": "soak", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        seen = bytearray(self.count)
        while 0 in seen and self.is_in_time():
            for record in consumer.consume(10_000, 0.5):
                if not record.error():
                    seen[int(record.key())] = 1
        consumer.close()

    def follow(self):
        """A tail that continues on the next node must neither miss nor repeat an event."""
        cursor, wanted = "beginning", set(range(0, self.count, 100))
        for node in itertools.cycle(self.cluster.nodes):
            if not wanted or not self.is_in_time():
                return
            connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=10)
            with contextlib.suppress(*BROKEN), contextlib.closing(connection):
                connection.request("GET", f"/v1/streams/rare/tail?from={cursor}", headers=node.headers)
                message = b""
                for line in connection.getresponse():
                    message += line
                    if line == b"\n":
                        for n in re.findall(rb'"n":(\d+)', message):
                            wanted.remove(int(n))
                        cursor = ([cursor] + re.findall(r"^id: ?(\S+)", message.decode(), re.M))[-1]
                        message = b""
                        if not wanted or self.has_failed.is_set():
                            break
            time.sleep(0.1)

    def ask(self):
        for query, _ in zip(itertools.cycle(QUERIES), self.ticks()):
            self.sql(query)
            assert self.sql(UNBALANCED) == [], "counters do not add up"

    def sample(self):
        steady = self.cluster.nodes[2]
        for _ in self.ticks():
            assert steady.is_running(), f"n3 ended with {steady.process.returncode}"
            with open(f"/proc/{steady.process.pid}/status") as status:
                memory = int(re.search(r"RssAnon:\s+(\d+)", status.read())[1]) << 10
            self.samples.append((memory, len(os.listdir(f"/proc/{steady.process.pid}/fd"))))

    def disturb(self):
        *victims, steady = self.cluster.nodes
        pause = min(180, self.seconds / 4)
        while time.time() + 1.5 * pause < self.began + self.seconds and not self.has_failed.wait(pause):
            victim = victims[self.kills % 2]
            if self.kills % 3 < 2:
                self.cluster.make_leader(victim)
                time.sleep(pause / 10)
            assert all(node.is_running() for node in victims), "a node has ended by itself"
            victim.kill()
            self.kills += 1
            time.sleep(pause / 10)
            self.cluster.start()
            self.cluster.make_leader(steady)
            steady.sql("CREATE MATERIALIZED VIEW passing AS SELECT user, max(n) AS n FROM clicks GROUP BY user")
            for words in ("create", f"{self.lake}/backup"), ("verify", f"{self.lake}/backup"):
                steady.command("backup", *words)
            shutil.rmtree(f"{self.lake}/backup")
            self.sql("DROP VIEW IF EXISTS passing")
            memory, files = self.samples[-1]
            print(f"{time.time() - self.began:5.0f} s: killed {victim.name}; n3 has {memory >> 20} MiB, {files} files",
                  flush=True)

    def run(self):
        jobs = (self.send_native, self.send_dialects, self.send_lines, self.send_files, self.produce, self.consume,
                self.follow, self.ask, self.sample, self.disturb)
        with concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
            try:
                for done in concurrent.futures.as_completed([pool.submit(job) for job in jobs]):
                    done.result()
            finally:
                self.has_failed.set()

    def check(self, postgres, redis, mongo, hook, ops):
        count, total = self.count, sum(range(self.count))
        for name in COUNTED:
            becomes(lambda: self.cluster.same_rows(f"SELECT * FROM {name}_total"), [[count, total]], name)
        self.cluster.same_rows("SELECT * FROM sys.counters WHERE stream NOT IN ('syslog', 'otel_traces') ORDER BY 1")
        self.cluster.same_rows("SELECT * FROM users ORDER BY 1")
        assert self.sql("SELECT count(*) > 0 FROM otel_traces") == [[1]], "no trace"
        assert self.sql(UNBALANCED) == [] and self.sql("SELECT name FROM sys.views WHERE state <> 'live'") == []
        [counters] = self.sql("SELECT duplicate, dead_lettered FROM sys.counters WHERE stream = 'clicks'")
        assert min(counters) >= self.seconds, counters
        becomes(lambda: postgres.rows("SELECT count(*), sum(n) FROM enriched"), [f"{count}|{total}"], "PostgreSQL")
        script = "local n = 0 for _, k in ipairs(redis.call('KEYS', 'user:*')) do " \
                 "n = n + redis.call('HGET', k, 'events') end return n"
        becomes(lambda: redis.ask("EVAL", script, "0"), count, "Redis")
        becomes(hook.numbers, list(range(0, count, 100)), "the webhook")
        becomes(lambda: sorted(row["n"] for row in mongo.database.rare.find()), list(range(0, count, 100)), "MongoDB")
        becomes(self.iceberg_rows, count, "Iceberg")
        assert count < 3000 or any(json.loads(body)["alert"] == "flapping" for _, body in ops.messages), "no alert"

    def iceberg_rows(self):
        newest = max(glob.glob(f"{self.lake}/orders/metadata/v*.json"), key=lambda p: int(re.findall(r"\d+", p)[-1]))
        with open(newest) as file:
            return int(json.load(file)["snapshots"][-1]["summary"]["total-records"])

    def is_level(self):
        quarter = len(self.samples) // 4
        early, late = ([statistics.median(column) for column in zip(*part)]
                       for part in (self.samples[quarter:2 * quarter], self.samples[-quarter:]))
        print(f"n3, second and last quarter: {early[0] / 2**20:.0f} and {late[0] / 2**20:.0f} MiB, "
              f"{early[1]:.0f} and {late[1]:.0f} open files")
        return late[0] <= early[0] * 1.1 + (16 << 20) and late[1] <= early[1] * 1.1 + 16


def add_listeners(node):
    node.held += [reserve_port() for _ in range(3)]
    node.kafka_port, node.lines_port, node.syslog_port = (held.getsockname()[1] for held in node.held[-3:])
    node.extra = ["--kafka", f"127.0.0.1:{node.kafka_port}"]
    node.env["WEIR_TCP_LISTENERS"] = (
        f'[{{ address = "127.0.0.1:{node.lines_port}", stream = "lines" }}, '
        f'{{ address = "127.0.0.1:{node.syslog_port}", stream = "syslog", format = "syslog" }}]')


def main():
    if len(sys.argv) not in (2, 3, 4):
        print(__doc__, file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(sys.argv[1])
    seconds = round(60 * float(sys.argv[2])) if len(sys.argv) > 2 else 3600
    rate = int(sys.argv[3]) if len(sys.argv) > 3 else 100
    os.environ["WEIR_API_KEY"] = KEY
    with tempfile.TemporaryDirectory(prefix="weir-soak-") as lake, PostgresTarget() as postgres, Redis() as redis, \
            Mongo() as mongo, Receiver() as hook, Receiver() as ops:
        os.mkdir(f"{lake}/in")
        config = f"{lake}/weir.toml"
        with open(config, "w") as file:
            file.write(f'alerts.to = "ops"\naudit.reads = true\ntraces = {{ to = "otel", one_in = 10 }}\n'
                       f'cluster.secret_file = "{lake}/otel.secret"\nauth.keys = [{{ name = "soak", role = "admin", '
                       f'sha256 = "{hashlib.sha256(KEY.encode()).hexdigest()}", events_per_second = {50 * rate} }}]\n')
        with Cluster({"WEIR_CONFIG": config}, {"Authorization": f"Bearer {KEY}"}) as cluster:
            steady = cluster.nodes[2]
            for node in cluster.nodes:
                add_listeners(node)
            # The cluster is its own Kafka and its own collector of traces, and its one key is also its secret.
            env = settings(lake, postgres=postgres.url, redis=redis.url, mongodb=mongo.url, hook=hook.url, ops=ops.url,
                           lake=f"file://{lake}", broker=(f"kafka://soak@127.0.0.1:{steady.kafka_port}", KEY),
                           otel=(f"http://127.0.0.1:{steady.port}", KEY))
            for node in cluster.nodes:
                node.env.update(env)
            cluster.start()
            cluster.make_leader(steady)
            assert steady.cli("schema", "register", "orders-value", "-", "--type", "avro", input=AVRO.encode()).stdout
            steady.command("sql", PIPELINE.replace("CREATE SOURCE", TOTALS + "CREATE SOURCE", 1))
            soak = Soak(cluster, lake, seconds, rate)
            soak.run()
            soak.check(postgres, redis, mongo, hook, ops)
            for node in cluster.nodes:
                node.stop()
                doctor = subprocess.run([harness.WEIR, "doctor", "--data", node.dir], capture_output=True, text=True)
                assert doctor.returncode == 0, doctor.stdout + doctor.stderr
    print(f"{soak.count} events through each of {len(FED)} ways in, {soak.kills} kills: all counts are exact")
    is_level = soak.is_level()
    print("passed" if is_level else "FAILED: memory or open files grow")
    return 0 if is_level else 1


if __name__ == "__main__":
    sys.exit(main())
