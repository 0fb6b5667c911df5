"""The load of soak.py: a pipeline with every feature, the clients that use it, and the right answers."""
import collections
import contextlib
import gzip
import http.client
import itertools
import json
import os
import re
import secrets
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

import confluent_kafka
import psycopg

from support.harness import Server
from support.sharded import Sharded
from support.three_nodes import Node

KEY, OPS_KEY = secrets.token_hex(16), secrets.token_hex(16)  # the first has a rate limit, so it cannot add keys
PATIENCE = 240  # seconds; less than the streams remember their ids, so a retry is never stored twice
AVRO = json.dumps({"type": "record", "name": "Order", "fields": [{"name": "n", "type": "long"}]})

# Events, ids and windows expire within ten minutes, so the state is level from the second quarter of the hour on.
ONCE = "DEDUP KEY (n) WITHIN 5m"
TIMED = f"ts TIMESTAMP, EVENT TIME ts DELAY 5s IDLE AFTER 10s, {ONCE}"
STREAMS = f"""
CREATE STREAM clicks (n INTEGER CHECK (n >= 0), user INTEGER, {TIMED}) PARTITIONS 4 BY user RETAIN 10m;
CREATE STREAM lines (n INTEGER, {TIMED}) RETAIN 10m;
CREATE STREAM imports (n INTEGER) PARTITIONS 1 RETAIN 10m;
CREATE STREAM logs (n INTEGER FROM '$.attributes.n', {ONCE}) RETAIN 10m;
CREATE STREAM drops (n INTEGER) RETAIN 10m;
CREATE STREAM typed (n INTEGER, {ONCE}) PARTITIONS 1 RETAIN 10m;
CREATE STREAM ledger0 (n INTEGER) PARTITIONS 1 RETAIN 10m;
CREATE STREAM otel_traces (name TEXT) RETAIN 10m;
CREATE STREAM syslog (message TEXT) RETAIN 10m;
CREATE TABLE users (id INTEGER PRIMARY KEY, tier INTEGER);

CREATE STREAM documents (n INTEGER, ts TIMESTAMP, EVENT TIME ts, {ONCE}) PARTITIONS 1 RETAIN 10m SHARD 1;
CREATE STREAM points (n INTEGER FROM '$.fields.n', {ONCE}) RETAIN 10m SHARD 1;
CREATE STREAM orders (n INTEGER) PARTITIONS 2 RETAIN 10m SCHEMA 'orders-value' SHARD 1;
CREATE STREAM stock (sku TEXT FROM KEY, n INTEGER) PARTITIONS 1 SHARD 1
  WITH ('cleanup.policy' = 'compact', 'max.compaction.lag.ms' = '30000', 'delete.retention.ms' = '60000');
CREATE STREAM people (n INTEGER, customer TEXT, email TEXT, card TEXT, {ONCE}) RETAIN 10m SHARD 1
  MASK ('$.password' AS NULL, '$.email' AS HASH, '$.card' AS LAST 4);
CREATE STREAM payments (n INTEGER FROM '$.after.n') PARTITIONS 1 RETAIN 10m SHARD 1;
CREATE STREAM followed (n INTEGER) RETAIN 10m SHARD 1;
CREATE STREAM inserted (n INTEGER, {ONCE}) PARTITIONS 1 RETAIN 10m SHARD 1;
CREATE STREAM ledger1 (n INTEGER) PARTITIONS 1 RETAIN 10m SHARD 1;
CREATE STREAM copies (n INTEGER) RETAIN 10m SHARD 1;
CREATE STREAM echoes (n INTEGER, {ONCE}) RETAIN 10m SHARD 1;
CREATE TABLE accounts (id INTEGER PRIMARY KEY, cents INTEGER) SHARD 1;

CREATE STREAM enriched AS SELECT c.n, u.tier FROM clicks c LEFT JOIN users u ON u.id = c.user;
CREATE STREAM rare AS SELECT n FROM clicks WHERE n % 100 = 0;
CREATE STREAM pairs AS SELECT c.n FROM clicks c JOIN lines l ON l.n = c.n AND l.ts BETWEEN c.ts AND c.ts LATENESS 5m;
CREATE STREAM halves AS SELECT n FROM logs WHERE n % 2 = 0 UNION ALL SELECT n FROM imports WHERE n % 2 = 1;
CREATE STREAM steps AS SELECT n - lag(n, 1, -1) OVER (ORDER BY ts) AS step FROM documents LATENESS 0;
"""
# Each of these gets every number n once.
COUNTED = ("clicks lines imports logs drops typed ledger0 documents points orders stock people payments followed "
           "inserted ledger1 copies echoes enriched pairs halves").split()
VIEWS = "".join(f"CREATE MATERIALIZED VIEW {name}_total AS SELECT count(n) AS events, sum(n) AS total FROM {name};"
                for name in COUNTED) + """
CREATE MATERIALIZED VIEW by_user AS SELECT user, count(*) AS events FROM clicks GROUP BY user;
CREATE MATERIALIZED VIEW by_digit AS SELECT user % 10 AS digit, sum(events) AS events FROM by_user GROUP BY digit;
CREATE MATERIALIZED VIEW top_users AS SELECT user, events FROM by_user ORDER BY events DESC, user LIMIT 10;
CREATE MATERIALIZED VIEW hops AS SELECT window_start, count(DISTINCT user) AS users, approx_quantile(n, 0.9) AS p90
  FROM HOP(clicks, 1m, 10s) GROUP BY window_start LATENESS 1m KEEP 5m;
CREATE MATERIALIZED VIEW visits AS SELECT window_start, user, count(*) AS events
  FROM SESSION(clicks, 2s) GROUP BY window_start, user LATENESS 1m KEEP 5m;
CREATE MATERIALIZED VIEW by_step AS SELECT step, count(*) AS events FROM steps GROUP BY step;
CREATE MATERIALIZED VIEW by_customer AS SELECT customer, count(*) AS events FROM people GROUP BY customer;
CREATE MATERIALIZED VIEW balance AS SELECT count(*) AS accounts, sum(cents) AS cents FROM accounts;
"""
CONNECTORS = """
CREATE SOURCE files FROM lake('in/*.csv') INTO drops;
CREATE SOURCE log_file FROM lake('app/app.log') INTO followed FORMAT NDJSON FOLLOW;
CREATE SOURCE from_kafka FROM broker('imports') INTO copies FROM BEGINNING;
CREATE SOURCE mirror FROM postgres('public.accounts') INTO accounts;
CREATE SOURCE changes FROM postgres('public.payments') INTO payments FROM NOW;
CREATE SINK to_kafka FROM imports INTO broker('echoes');
CREATE SINK to_mongodb FROM rare INTO mongodb('rare');
CREATE SINK to_postgres FROM enriched INTO postgres('enriched');
CREATE SINK to_redis FROM by_user INTO redis('user');
CREATE SINK to_webhook FROM rare INTO hook;
CREATE SINK to_iceberg FROM orders INTO lake('orders') FORMAT ICEBERG EVERY 10s;
CREATE ALERT flapping AS SELECT events FROM clicks_total WHERE events / 1000 % 2 = 1 TO ops
"""
POSTGRES = """
CREATE TABLE enriched (n bigint CONSTRAINT unlucky CHECK (n % 1000 <> 13), tier bigint);
CREATE TABLE accounts (id bigint PRIMARY KEY, cents bigint);
CREATE TABLE payments (n bigint PRIMARY KEY)
"""
# They find no row, at any moment.
MISTAKES = [
    "SELECT stream FROM sys.counters WHERE received <> stored + duplicate + dead_lettered + refused",
    "SELECT events FROM clicks_total WHERE events <> (SELECT sum(events) FROM by_digit)",
    "SELECT * FROM top_users EXCEPT SELECT * FROM (SELECT * FROM by_user ORDER BY events DESC, user LIMIT 10)",
    "SELECT * FROM balance WHERE cents <> (SELECT sum(cents) FROM accounts)",
    "SELECT n FROM ledger0 WHERE n <> _offset", "SELECT n FROM ledger1 WHERE n <> _offset",
    "SELECT name FROM sys.views WHERE state = 'stopped'", "SELECT name FROM sys.sinks WHERE state = 'stopped'",
    "SELECT name FROM sys.sources WHERE state = 'stopped'"]
# They only have to succeed.
QUERIES = ["SELECT * FROM hops ORDER BY window_start DESC LIMIT 5", "SELECT max(n) FROM orders",
           "SELECT tier, count(*) FROM clicks JOIN users ON id = user GROUP BY 1", "SELECT * FROM sys.fields",
           "SELECT * FROM sys.group_offsets", "SELECT count(*) FROM sys.audit", "SELECT * FROM sys.transactions"]


class NotYet(Exception):
    pass


def patiently(attempt: Callable[[], Any]) -> Any:
    """Repeats the attempt while a node is away, or until its answer is there."""
    end, pause = time.monotonic() + PATIENCE, 0.1
    while True:
        try:
            return attempt()
        except (NotYet, OSError, http.client.HTTPException, subprocess.TimeoutExpired):
            if time.monotonic() > end:
                raise
        time.sleep(pause)
        pause = min(1.5 * pause, 2)


def becomes(read: Callable[[], Any], want: Any, what: str) -> None:
    def compare() -> None:
        if (got := read()) != want:
            raise NotYet(f"{what}: {str(got)[:400]}, not {str(want)[:400]}")
    patiently(compare)


def ndjson(events: Any) -> bytes:
    return "".join(json.dumps(event) + "\n" for event in events).encode()


def varint(n: int) -> bytes:
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def user_of(n: int) -> int:
    return n * n % 997


class Client:
    """Asks the nodes in turn, and retries what the manual says to retry."""

    def __init__(self, cluster: Sharded) -> None:
        self.cluster = cluster
        self.nodes = itertools.cycle(cluster.nodes)
        self.admin = {"Authorization": f"Bearer {KEY}"}
        self.is_damaged = False  # a read may fail until the flipped bit is healed
        self.retries: collections.Counter[str] = collections.Counter()

    def once(self, node: Node, method: str, path: str, body: Any, headers: dict[str, str]) -> tuple[int, Any, bytes]:
        status, fields, answer = Server.request(node, method, path, body, headers, PATIENCE / 2)
        is_behind = "x-behind" in fields or "weir-stale-ms" in fields
        if is_behind or status in (408, 429, 503, 504) or (status == 500 and self.is_damaged):
            self.retries["behind" if is_behind else str(status)] += 1
            raise NotYet(node.name, path, status, answer[:400])
        return status, fields, answer

    def request(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None,
                node: Node | None = None, if_repeated: tuple[int, ...] = ()) -> Any:
        """`if_repeated`: the statuses that are right if an earlier attempt took effect."""
        attempts = itertools.count()

        def attempt() -> Any:
            asked, allowed = node or next(self.nodes), if_repeated if next(attempts) else ()
            status, _, answer = self.once(asked, method, path, body, {**self.admin, **(headers or {})})
            assert status < 300 or status in allowed, (asked.name, path, str(body)[:200], status, answer[:600])
            return json.loads(answer or "{}")
        return patiently(attempt)

    def post(self, path: str, body: Any, kind: str = "application/x-ndjson", **headers: str) -> Any:
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        return self.request("POST", path, body, {"Content-Type": kind, **named})

    def sql(self, statement: str, **how: Any) -> Any:
        body = json.dumps({"query": statement, "timeout_ms": 60_000})
        return self.request("POST", "/v1/sql", body, {"Content-Type": "application/json"}, **how).get("rows")

    def change(self, statement: str) -> None:
        self.sql(statement, if_repeated=(400, 404, 409))

    def answers(self, query: str, want: Any) -> None:
        assert (got := self.sql(query)) == want, f"{query}: {str(got)[:400]}, not {str(want)[:400]}"

    def shows(self, query: str, want: Any) -> None:
        """Every node gives this answer, sooner or later."""
        for node in self.cluster.nodes:
            becomes(lambda: self.sql(query, node=node), want, f"{node.name}, {query}")

    def command(self, *words: str, node: Node | None = None) -> None:
        def attempt() -> None:
            if (done := (node or next(self.nodes)).cli(*words)).returncode != 0:
                raise NotYet(done)
        patiently(attempt)

    def over_postgres(self, statement: str, *parameters: Any) -> Any:
        def attempt() -> Any:
            try:
                with psycopg.connect(host="127.0.0.1", port=next(self.nodes).postgres_port, user="soak", password=KEY,
                                     autocommit=True, connect_timeout=30) as session:
                    notices: list[str] = []
                    session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
                    result = session.execute(statement, parameters)
                    if any("is behind" in notice for notice in notices):
                        raise NotYet(notices)
                    return result.fetchall() if result.description else None
            except psycopg.Error as error:
                self.retries[f"SQLSTATE {error.sqlstate}"] += 1
                raise NotYet(error) if isinstance(error, psycopg.OperationalError) or self.is_damaged else error
        return patiently(attempt)


class Load(Client):
    """`others`: PostgreSQL, Redis, MongoDB and the webhooks, by the names of their connections."""

    def __init__(self, cluster: Sharded, lake: str, others: dict[str, Any], seconds: int, rate: int) -> None:
        super().__init__(cluster)
        self.lake, self.others, self.seconds, self.rate, self.count = lake, others, seconds, rate, seconds * rate
        self.is_over = threading.Event()
        self.sent: collections.Counter[str] = collections.Counter()  # the numbers below this are acknowledged
        self.stock: dict[str, int | None] = {}
        self.queries = zip(itertools.cycle(MISTAKES), itertools.cycle(QUERIES))
        self.kafka = {"bootstrap.servers": ",".join(f"127.0.0.1:{node.kafka_port}" for node in cluster.nodes),
                      "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "soak",
                      "sasl.password": KEY, "log_level": 0, "reconnect.backoff.max.ms": 1000}
        self.producer = confluent_kafka.Producer({**self.kafka, "enable.idempotence": True, "compression.type": "lz4"})
        slow = min(120, seconds // 4)
        # Each is called every so many seconds, with the numbers of those seconds and their time.
        self.jobs: dict[Callable[[range, int], None], int] = {
            self.send_native: 1, self.send_dialects: 1, self.send_lines: 1, self.produce: 1, self.write_log: 1,
            self.write_postgres: 2, self.ask: 3, self.write_file: 10, self.insert: 10, self.read_catalog: 30,
            self.join_and_spill: slow // 2, self.use_a_key: slow // 2, self.mask_and_delete: slow, self.alter: slow}
        self.readers = self.consume, self.copy_in_transactions, self.follow

    def create(self) -> None:
        for folder in "in", "app":
            os.mkdir(f"{self.lake}/{folder}")
        self.others["postgres"].rows(POSTGRES)
        self.schema = self.post("/registry/subjects/orders-value/versions", json.dumps({"schema": AVRO}),
                                "application/json")["id"]
        for statement in (STREAMS + VIEWS + CONNECTORS).split(";"):
            self.change(statement)
        self.shows("SELECT DISTINCT state FROM sys.sources", [["running"]])
        self.shows("SELECT DISTINCT state FROM sys.views", [["live"]])
        self.first_login = self.log_in(KEY)

    def send_native(self, numbers: range, ts: int) -> None:
        clicks = [{"n": n, "user": user_of(n), "ts": ts, "agent": "x" * 400} for n in numbers]
        body = gzip.compress(ndjson([*clicks, clicks[0], {"n": -1, "ts": ts}]))  # a duplicate and a dead letter
        self.post("/v1/streams/clicks/events", body, Content_Encoding="gzip")
        self.sent["clicks"] = numbers.stop
        self.post("/v1/streams/users/events", ndjson({"id": n % 997, "tier": n % 3} for n in numbers[::20]))
        table = "n\n" + "".join(f"{n}\n" for n in numbers)
        self.post("/v1/streams/imports/events", table, "text/csv", Idempotency_Key=str(ts))

    def send_dialects(self, numbers: range, ts: int) -> None:
        records = [{"attributes": [{"key": "n", "value": {"intValue": n}}]} for n in numbers]
        body = json.dumps({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]})
        self.post("/v1/logs", body, "application/json", Weir_Stream="logs")
        bulk = ndjson(line for n in numbers for line in ({"index": {}}, {"n": n, "ts": ts, "twice": 2 * n}))
        becomes(lambda: [item for item in self.post("/es/documents/_bulk", bulk)["items"]
                         if item["index"]["status"] >= 300], [], "items of _bulk that failed")
        self.sent["documents"] = numbers.stop
        self.post("/write?db=points&precision=ms", "".join(f"m n={n}i {ts}\n" for n in numbers), "text/plain")

    def send_lines(self, numbers: range, ts: int) -> None:
        def attempt() -> None:
            node = next(self.nodes)
            with socket.create_connection(("127.0.0.1", node.lines_port), PATIENCE / 4) as connection:
                connection.sendall(ndjson({"n": n, "ts": ts} for n in numbers))
                connection.shutdown(socket.SHUT_WR)
                if b'{"received":%d}' % len(numbers) not in connection.makefile("rb").read():
                    raise NotYet("not all lines were acknowledged")
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", node.syslog_port)) as log:
                log.sendall(b"<13>1 - host soak - - - a second has passed\n")
        patiently(attempt)
        self.sent["lines"] = numbers.stop

    def produce(self, numbers: range, _ts: int) -> None:
        """The streams have no DEDUP KEY, so only the idempotent producer keeps them exact."""
        for n in numbers:
            self.producer.produce("orders", struct.pack(">bI", 0, self.schema) + varint(2 * n), str(n))
        for sku, n in [*((f"s{n % 499}", n) for n in numbers), (f"s{numbers[0] % 499}", None)]:
            self.producer.produce("stock", None if n is None else json.dumps({"n": n}), sku)
            self.stock[sku] = n
        self.producer.poll(0)

    def write_log(self, numbers: range, ts: int) -> None:
        path = f"{self.lake}/app/app.log"
        with open(path, "ab") as log:
            log.write(ndjson({"n": n} for n in numbers))
        if ts // 1000 % 60 == 0:
            os.rename(path, f"{path}.{numbers.stop // self.rate}")

    def write_file(self, numbers: range, ts: int) -> None:
        with open(f"{self.lake}/in/{ts}.csv", "w") as file:
            file.write("n\n" + "".join(f"{n}\n" for n in numbers))

    def write_postgres(self, numbers: range, _ts: int) -> None:
        series = f"generate_series({numbers[0]}, {numbers[-1]}) n"
        with psycopg.connect(self.others["postgres"].address) as session:
            session.execute(f"INSERT INTO payments SELECT n FROM {series}; "
                            f"INSERT INTO accounts SELECT n % 499, sum(n) FROM {series} GROUP BY 1 "
                            "ON CONFLICT (id) DO UPDATE SET cents = accounts.cents + excluded.cents; "
                            f"DELETE FROM accounts WHERE id = {user_of(numbers[0]) % 499}")

    def insert(self, numbers: range, _ts: int) -> None:
        self.over_postgres("INSERT INTO typed VALUES " + ",".join(f"({n})" for n in numbers))
        got = self.over_postgres("SELECT count(*), sum(n) FROM typed WHERE n >= %s", numbers[0])
        assert got == [(len(numbers), sum(numbers))], (numbers, got)
        self.sql(f"INSERT INTO inserted SELECT * FROM typed WHERE n >= {numbers[0]}")
        self.answers(f"SELECT count(*) FROM inserted WHERE n >= {numbers[0]}", [[len(numbers)]])

    def ask(self, _numbers: range, _ts: int) -> None:
        mistakes, query = next(self.queries)
        self.answers(mistakes, [])
        self.sql(query)

    def newest(self, *streams: str) -> range:
        """The last numbers that all these streams have acknowledged."""
        becomes(lambda: all(self.sent[stream] for stream in streams), True, "the first events")
        end = min(self.sent[stream] for stream in streams)
        return range(max(0, end - 30 * self.rate), end)

    def join_and_spill(self, _numbers: range, _ts: int) -> None:
        some = self.newest("clicks", "lines")
        pairs = f"clicks c JOIN lines l ON l.n = c.n WHERE c.n BETWEEN {some[0]} AND {some[-1]}"
        self.answers(f"SELECT count(*), sum(c.user), (SELECT count(*) FROM points_total) FROM {pairs}",
                     [[len(some), sum(map(user_of, some)), 1]])
        times = 25_000 // len(some) + 1  # at 1,000 bytes a row, that is more than a sort may keep in memory
        self.answers("SELECT count(*), sum(k = place) FROM (SELECT k, row_number() OVER (ORDER BY printf('%01000d', k))"
                     f" AS place FROM (SELECT (c.n - {some[0]}) * {times} + value AS k "
                     f"FROM generate_series(1, {times}), {pairs}))", [[len(some) * times] * 2])

    def alter(self, _numbers: range, _ts: int) -> None:
        for change in ("ADD COLUMN twice TEXT", "ALTER COLUMN twice TYPE INTEGER", "RENAME COLUMN twice TO doubled"):
            self.change("ALTER STREAM documents " + change)
        try:
            some = self.newest("documents")
            self.answers(f"SELECT typeof(doubled), sum(doubled) FROM documents WHERE n BETWEEN {some[0]} AND {some[-1]}"
                         " GROUP BY 1", [["integer", 2 * sum(some)]])
        finally:
            self.change("ALTER STREAM documents DROP COLUMN doubled")

    def mask_and_delete(self, numbers: range, _ts: int) -> None:
        self.post("/v1/streams/people/events", ndjson(
            {"n": n, "customer": "stays" if n % 5 else "ERASED", "email": f"SECRET{n}@example.com",
             "card": "SECRET-1234", "password": "SECRET"} for n in numbers))
        self.sql("DELETE FROM people WHERE customer = 'ERASED' CASCADE")
        stay = [n for n in numbers if n % 5]
        self.shows("SELECT count(*), sum(n) FILTER (WHERE card = '****1234' AND email = mask_hash('SECRET' || n || "
                   f"'@example.com')) FROM people WHERE n >= {numbers[0]}", [[len(stay), sum(stay)]])
        self.answers("SELECT * FROM by_customer", [["stays", numbers.stop - len(range(0, numbers.stop, 5))]])

    def log_in(self, key: str) -> dict[str, str]:
        def attempt() -> dict[str, str]:
            status, fields, answer = self.once(next(self.nodes), "POST", "/login", None,
                                               {"Authorization": f"Bearer {key}"})
            assert status == 200, (status, answer)
            return {"Cookie": fields["set-cookie"].split(";")[0], "Sec-Fetch-Site": "same-origin"}
        return dict(patiently(attempt))

    def everywhere(self, caller: dict[str, str], stream: str, status: int) -> None:
        for node in self.cluster.nodes:
            becomes(lambda: self.once(node, "GET", f"/v1/streams/{stream}", None, caller)[0], status,
                    f"{node.name}, {stream} with {list(caller)}")

    def use_a_key(self, _numbers: range, _ts: int) -> None:
        ops = {"Authorization": f"Bearer {OPS_KEY}"}

        def add() -> tuple[str, str]:
            path = f"/v1/keys/k{secrets.token_hex(4)}"  # a new name, because the key of a lost response is unknown
            status, _, answer = self.once(next(self.nodes), "POST", path + "?role=reader&streams=orders&expires=1h",
                                          None, ops)
            assert status == 200, (status, answer)
            return path, json.loads(answer)["key"]
        path, key = patiently(add)
        bearer = {"Authorization": f"Bearer {key}"}
        self.everywhere(bearer, "orders", 200)
        login = self.log_in(key)
        for caller, stream, status in (login, "orders", 200), (login, "clicks", 404), (self.first_login, "clicks", 200):
            self.everywhere(caller, stream, status)
        self.request("DELETE", path, None, ops, if_repeated=(404,))
        for caller in bearer, login:
            self.everywhere(caller, "orders", 401)

    def iceberg_rows(self) -> int:
        metadata = self.request("GET", "/iceberg/v1/namespaces/lake/tables/to_iceberg")["metadata"]
        return int(metadata["snapshots"][-1]["summary"]["total-records"])

    def read_catalog(self, _numbers: range, _ts: int) -> None:
        [[written]] = self.sql("SELECT written FROM sys.sinks WHERE name = 'to_iceberg'")
        assert not written or written <= (rows := self.iceberg_rows()) <= self.count, (written, rows)

    def consume(self) -> None:
        consumer = confluent_kafka.Consumer({**self.kafka, "group.id": "soak", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        seen = bytearray(self.count)
        while 0 in seen and not self.is_over.is_set():
            for record in consumer.consume(10_000, 1):
                if not record.error():
                    seen[int(record.key())] = 1
        consumer.close()
        assert 0 not in seen, f"{seen.count(0)} records are missing, the first is {seen.index(0)}"

    def copy_in_transactions(self) -> None:
        """From `imports` to a stream in each shard. Every fourth transaction has wrong numbers, and aborts."""
        turns = itertools.count()
        while not self.is_over.is_set():
            consumer = confluent_kafka.Consumer({**self.kafka, "group.id": "copier", "enable.auto.commit": False,
                                                 "auto.offset.reset": "earliest"})
            producer = confluent_kafka.Producer({**self.kafka, "transactional.id": "copier"})
            with contextlib.closing(consumer), contextlib.suppress(confluent_kafka.KafkaException):  # starts again
                producer.init_transactions(60)
                consumer.assign([confluent_kafka.TopicPartition("imports", 0)])
                while not self.is_over.is_set():
                    got = [record for record in consumer.consume(10_000, 2) if not record.error()]
                    for commits in () if not got else (True,) if next(turns) % 4 else (False, True):
                        producer.begin_transaction()
                        for topic, record in itertools.product(("ledger0", "ledger1"), got):
                            producer.produce(topic, record.value() if commits else b'{"n":-1}')
                        producer.flush(60)
                        end = confluent_kafka.TopicPartition("imports", 0, got[-1].offset() + (1 if commits else 999))
                        producer.send_offsets_to_transaction([end], consumer.consumer_group_metadata(), 60)
                        (producer.commit_transaction if commits else producer.abort_transaction)(60)
                    if got and got[-1].offset() == self.count - 1:
                        return
            self.retries["transaction"] += 1

    def follow(self) -> None:
        """A tail that continues on the next node must neither miss nor repeat an event."""
        cursor, wanted = "beginning", set(range(0, self.count, 100))
        while wanted and not self.is_over.wait(0.5):
            connection = http.client.HTTPConnection("127.0.0.1", next(self.nodes).port, timeout=20)
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
                connection.request("GET", f"/v1/streams/rare/tail?from={cursor}", headers=self.admin)
                message = b""
                for line in connection.getresponse():
                    message += line
                    if line == b"\n":
                        for n in re.findall(rb'"n":(\d+)', message):
                            wanted.remove(int(n))
                        cursor = ([cursor] + re.findall(r"^id: ?(\S+)", message.decode(), re.M))[-1]
                        message = b""
                        if not wanted or self.is_over.is_set():
                            break
        assert not wanted, f"{len(wanted)} events are missing, the first is {min(wanted)}"

    def check_totals(self) -> None:
        assert self.producer.flush(PATIENCE) == 0, "records were not acknowledged"
        totals = ", ".join(f"(SELECT '{name} ' || events || ' ' || total FROM {name}_total "
                           f"WHERE (events, total) <> ({self.count}, {sum(range(self.count))}) OR events = 0)"
                           for name in COUNTED)
        self.shows(f"SELECT concat({totals})", [[""]])

    def check_counters(self) -> None:
        for mistakes in MISTAKES:
            self.shows(mistakes, [])
        counters = {name: rest for name, *rest in self.sql(
            "SELECT stream, stored, duplicate, dead_lettered FROM sys.counters")}
        for name in set(COUNTED) - {"stock"}:
            assert counters[name][0] == self.count and (name == "clicks" or not counters[name][2]), (name, counters)
        assert min(counters["clicks"]) >= self.seconds, counters["clicks"]
        assert counters["otel_traces"][0] and counters["syslog"][0], counters

    def check_views(self) -> None:
        users = collections.Counter(map(user_of, range(self.count)))
        digits = collections.Counter(user % 10 for user in users.elements())
        self.shows("SELECT * FROM by_digit ORDER BY 1", sorted(map(list, digits.items())))
        self.shows("SELECT * FROM top_users ORDER BY events DESC, user",
                   sorted(map(list, users.items()), key=lambda row: (-row[1], row[0]))[:10])
        self.shows("SELECT * FROM by_step", [[1, self.count - self.rate]])  # the last second waits for a watermark
        tiers = {n % 997: n % 3 for n in range(self.count) if n % self.rate % 20 == 0}
        self.shows("SELECT * FROM users ORDER BY 1", sorted(map(list, tiers.items())))

    def check_mirror(self) -> None:
        accounts = self.others["postgres"].table("SELECT * FROM accounts ORDER BY 1")
        self.shows("SELECT * FROM accounts ORDER BY 1", accounts)
        self.shows("SELECT * FROM balance", [[len(accounts), sum(cents for _, cents in accounts)]])

    def check_compaction(self) -> None:
        self.sql("ALTER STREAM stock COMPACT")
        self.shows("SELECT sku, n FROM stock WHERE n IS NOT NULL ORDER BY 1",
                   sorted([sku, n] for sku, n in self.stock.items() if n is not None))

    def check_refused_rows(self) -> None:
        postgres = self.others["postgres"]
        self.shows("SELECT sink, data ->> '$.n' FROM sys.sink_dead_letters ORDER BY 2",
                   [["to_postgres", n] for n in range(13, self.count, 1000)])
        postgres.rows("ALTER TABLE enriched DROP CONSTRAINT unlucky")
        self.change("ALTER SINK to_postgres RESEND DEAD LETTERS")
        becomes(lambda: postgres.rows("SELECT count(*), sum(n) FROM enriched"),
                [f"{self.count}|{sum(range(self.count))}"], "PostgreSQL")
        self.shows("SELECT * FROM sys.sink_dead_letters", [])

    def check_sinks(self) -> None:
        rare = list(range(0, self.count, 100))
        script = "local n = 0 for _, k in ipairs(redis.call('KEYS', 'user:*')) do " \
                 "n = n + redis.call('HGET', k, 'events') end return n"
        becomes(lambda: self.others["redis"].ask("EVAL", script, "0"), self.count, "Redis")
        becomes(self.others["hook"].numbers, rare, "the webhook")
        becomes(lambda: sorted(row["n"] for row in self.others["mongodb"].database.rare.find()), rare, "MongoDB")
        becomes(self.iceberg_rows, self.count, "Iceberg")
        for sink in "to_iceberg", "to_mongodb", "to_redis":
            def has_no_difference(name: str = sink) -> None:  # expired events are unchecked, which also gives 7
                done = next(self.nodes).cli("sink", "verify", name, "-o", "json")
                if done.returncode not in (0, 7) or json.loads(done.stdout)["differences"]:
                    raise NotYet(done)
            patiently(has_no_difference)
        alerts = {json.loads(body)["alert"] for _, body in self.others["ops"].messages}
        assert "flapping" in alerts or self.count < 3000, alerts

    def check_spill(self) -> None:
        assert any(node.metric("weir_query_spilled_bytes_total") for node in self.cluster.nodes), "no query spilled"

    def check_erasure(self) -> None:
        self.shows("SELECT * FROM sys.deletions WHERE NOT done", [])
        found = subprocess.run(["grep", "-rlE", "ERASED|SECRET", *(node.dir for node in self.cluster.nodes)],
                               capture_output=True, text=True).stdout
        assert not found, found
