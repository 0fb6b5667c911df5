"""The load of `soak.py --age`: a pipeline that stays, objects that come and go, and the right answers.

The calendar moves by half an hour each second. So seven days are 336 seconds, which is longer than a client retries.
"""
import contextlib
import itertools
import json
import os
import secrets
from collections.abc import Callable, Iterator
from typing import Any

import confluent_kafka
import psycopg

from soak_load import KEY, Client, NotYet, becomes, ndjson, patiently
from support.three_nodes import Cluster

ONCE = "DEDUP KEY (n) WITHIN 7d"
QUIET = ("quiet1", "quiet2", "quiet3")
QUIET_EVERY = 20  # seconds
PIPELINE = f"""
CREATE STREAM sales (n INTEGER, shop INTEGER, {ONCE}) PARTITIONS 2 RETAIN 7d;
CREATE STREAM brief (n INTEGER) PARTITIONS 1 RETAIN 6h;
CREATE STREAM quiet1 (n INTEGER, {ONCE}) RETAIN FOREVER;
CREATE STREAM quiet2 (n INTEGER, {ONCE}) PARTITIONS 1 RETAIN FOREVER;
CREATE STREAM quiet3 (n INTEGER, {ONCE}) PARTITIONS 1 RETAIN FOREVER;
CREATE TABLE accounts (id INTEGER PRIMARY KEY, cents INTEGER);
CREATE STREAM rare AS SELECT n FROM sales WHERE n % 100 = 0;
CREATE MATERIALIZED VIEW sales_total AS SELECT count(*) AS events, sum(n) AS total FROM sales;
CREATE MATERIALIZED VIEW brief_newest AS SELECT max(n) AS n FROM brief;
CREATE MATERIALIZED VIEW by_shop AS SELECT shop, count(*) AS events FROM sales GROUP BY shop;
CREATE MATERIALIZED VIEW hourly AS SELECT window_start, shop, count(*) AS events FROM TUMBLE(sales, 1h)
  GROUP BY window_start, shop KEEP 7d;
CREATE SOURCE mirror FROM postgres('public.accounts') INTO accounts;
CREATE SINK to_postgres FROM rare INTO postgres('rare');
CREATE SINK to_redis FROM by_shop INTO redis('shop');
CREATE ALERT flapping AS SELECT events FROM sales_total WHERE events / 5000 % 2 = 1 TO ops
"""
SHOPS = 7
NUMBERS = range(100, 300)  # of each passing stream
TOTAL = [[len(NUMBERS), sum(NUMBERS)]]
MISTAKES = ("SELECT stream FROM sys.counters WHERE received <> stored + duplicate + dead_lettered + refused "
            "UNION ALL SELECT 'by_shop' FROM sales_total WHERE events <> (SELECT sum(events) FROM by_shop)")


class AgeLoad(Client):
    """`others`: PostgreSQL, Redis, Mosquitto and the webhooks, by the names of their connections."""

    def __init__(self, cluster: Cluster, lake: str, others: dict[str, Any], seconds: int, rate: int) -> None:
        super().__init__(cluster)
        self.lake, self.others, self.seconds, self.rate, self.count = lake, others, seconds, rate, seconds * rate
        self.generations = 0
        self.sinks = itertools.cycle((self.to_postgres, self.to_redis, self.to_webhook, self.to_files))
        self.sources = itertools.cycle((self.from_file, self.from_mqtt, self.from_postgres))
        self.jobs: dict[Callable[[range, int], None], int] = {
            self.send: 1, self.send_quietly: QUIET_EVERY, self.write_postgres: 10, self.ask: 10}

    def postgres(self, statement: str) -> Any:
        with psycopg.connect(self.others["postgres"].address, autocommit=True) as session:
            try:
                result = session.execute(statement)
            except psycopg.errors.UndefinedTable as error:
                raise NotYet(error) from error
            return list(map(list, result.fetchall())) if result.description else None

    def create(self) -> None:
        self.postgres("CREATE TABLE accounts (id bigint PRIMARY KEY, cents bigint)")
        for statement in PIPELINE.split(";"):
            self.change(statement)
        self.shows("SELECT DISTINCT state FROM sys.views", [["live"]])

    def send(self, numbers: range, _ts: int) -> None:
        self.post("/v1/streams/sales/events", ndjson({"n": n, "shop": n % SHOPS} for n in numbers))
        self.post("/v1/streams/brief/events", ndjson([{"n": numbers[0]}]))

    def send_quietly(self, numbers: range, _ts: int) -> None:
        for stream in QUIET:
            self.post(f"/v1/streams/{stream}/events", ndjson([{"n": numbers[0]}]))

    def write_postgres(self, numbers: range, _ts: int) -> None:
        self.postgres(f"INSERT INTO accounts SELECT n % 49, sum(n) FROM generate_series({numbers[0]}, {numbers[-1]}) n "
                      "GROUP BY 1 ON CONFLICT (id) DO UPDATE SET cents = accounts.cents + excluded.cents")

    def ask(self, _numbers: range, _ts: int) -> None:
        self.answers(MISTAKES, [])

    def define(self, kind: str, name: str, rest: str) -> None:
        """If a node dies within a CREATE, the name is taken a few seconds before the relation is there."""
        self.change(f"CREATE {kind} {name} {rest}")
        if kind in ("STREAM", "TABLE", "MATERIALIZED VIEW"):
            query = json.dumps({"query": f"DESCRIBE {name}"})
            headers = {**self.admin, "Content-Type": "application/json"}
            becomes(lambda: self.once(next(self.nodes), "POST", "/v1/sql", query, headers)[0], 200, name)

    @contextlib.contextmanager
    def having(self, kind: str, name: str, rest: str, dropping: str = "") -> Iterator[None]:
        self.define(kind, name, rest)
        try:
            yield
        finally:
            self.change(f"DROP {kind} {name} {dropping}")

    def gets(self, query: str, want: Any) -> None:
        becomes(lambda: self.sql(query), want, query)

    def come_and_go(self) -> None:
        """No name is used twice, so whatever a node keeps of a removed object adds up."""
        self.generations += 1
        name = f"g{self.generations}"
        retain = "FOREVER" if self.generations % 2 else "30d"
        total = "AS SELECT count(*) AS events, sum(n) AS total FROM"
        with (self.having("STREAM", name, f"(n INTEGER, {ONCE}) PARTITIONS 1 RETAIN {retain}", "CASCADE"),
              self.having("MATERIALIZED VIEW", f"{name}_total", f"{total} {name}"),
              self.having("ALERT", f"{name}_full", f"AS SELECT events FROM {name}_total WHERE events > 0 TO ops")):
            self.define("STREAM", f"{name}_odd", f"AS SELECT n FROM {name} WHERE n % 2 = 1")
            self.define("MATERIALIZED VIEW", f"{name}_odd_total", f"{total} {name}_odd")
            self.send_with_a_key(name)
            self.shows(f"SELECT * FROM {name}_total", TOTAL)
            self.gets(f"SELECT * FROM {name}_odd_total", [[len(NUMBERS[1::2]), sum(NUMBERS[1::2])]])
            self.read_as_a_group(name)
            next(self.sinks)(name)
            self.gets(f"SELECT state FROM sys.alerts WHERE name = '{name}_full'", [["firing"]])
        with self.having("STREAM", f"{name}_in", f"(n INTEGER, {ONCE}) PARTITIONS 1 RETAIN 30d", "CASCADE"):
            next(self.sources)(name)
        self.others["ops"].messages.clear()

    def send_with_a_key(self, name: str) -> None:
        paths = []

        def add() -> str:
            paths.append(f"/v1/keys/k{secrets.token_hex(4)}")  # a new name: the key of a lost response is unknown
            status, _, answer = self.once(next(self.nodes), "POST", f"{paths[-1]}?role=writer&streams={name}", None,
                                          self.admin)
            assert status == 200, (status, answer)
            return str(json.loads(answer)["key"])
        bearer = {"Authorization": f"Bearer {patiently(add)}", "Content-Type": "application/x-ndjson"}
        try:
            for node in self.cluster.nodes:
                becomes(lambda: self.once(node, "POST", f"/v1/streams/{name}/events",
                                          ndjson({"n": n} for n in NUMBERS), bearer)[0], 200, f"a key on {node.name}")
        finally:
            for path in paths:
                status = patiently(lambda: self.once(next(self.nodes), "DELETE", path, None, self.admin)[0])
                assert status in (200, 204, 404), status

    def read_as_a_group(self, name: str) -> None:
        consumer = confluent_kafka.Consumer({
            "bootstrap.servers": ",".join(f"127.0.0.1:{node.kafka_port}" for node in self.cluster.nodes),
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "soak",
            "sasl.password": KEY, "log_level": 0, "group.id": name, "auto.offset.reset": "earliest"})
        seen = set()

        def read_more() -> list[int]:
            seen.update(json.loads(one.value())["n"] for one in consumer.consume(len(NUMBERS), 1) if not one.error())
            return sorted(seen)
        with contextlib.closing(consumer):
            consumer.subscribe([name])
            becomes(read_more, list(NUMBERS), f"the group {name}")
        becomes(lambda: self.once(next(self.nodes), "DELETE", f"/v1/groups/{name}", None, self.admin)[0]
                in (200, 204, 404), True, f"the removal of the group {name}")

    def to_postgres(self, name: str) -> None:
        with self.having("SINK", f"{name}_out", f"FROM {name} INTO postgres('{name}')"):
            becomes(lambda: self.postgres(f"SELECT count(*), sum(n) FROM {name}"), TOTAL, f"PostgreSQL's {name}")
        self.postgres(f"DROP TABLE {name}")

    def to_redis(self, name: str) -> None:
        redis = self.others["redis"]
        with self.having("SINK", f"{name}_out", f"FROM {name} INTO redis('{name}')"):
            becomes(lambda: redis.ask("XLEN", name), len(NUMBERS), f"Redis's {name}")
        redis.ask("DEL", name)

    def to_webhook(self, name: str) -> None:
        hook = self.others["hook"]
        hook.messages.clear()
        with self.having("SINK", f"{name}_out", f"FROM {name} INTO hook FROM BEGINNING"):
            becomes(hook.numbers, list(NUMBERS), f"the webhook of {name}")

    def to_files(self, name: str) -> None:
        def numbers() -> list[int]:
            paths = [f"{folder}/{file}" for folder, _, files in os.walk(f"{self.lake}/{name}") for file in files]
            return sorted(json.loads(line)["n"] for path in paths if path.endswith(".ndjson") for line in open(path))
        with self.having("SINK", f"{name}_out", f"FROM {name} INTO lake('{name}') FORMAT NDJSON EVERY 1s"):
            becomes(numbers, list(NUMBERS), f"the files of {name}")

    def from_file(self, name: str) -> None:
        with open(f"{self.lake}/{name}.csv", "w") as file:
            file.write("n\n" + "".join(f"{n}\n" for n in NUMBERS))
        with self.having("SOURCE", f"{name}_source", f"FROM lake('{name}.csv') INTO {name}_in"):
            self.gets(f"SELECT count(*), sum(n) FROM {name}_in", TOTAL)

    def from_mqtt(self, name: str) -> None:
        def publish_and_count() -> Any:  # again and again, because the source may not have subscribed yet
            self.others["broker"].publish_numbers(name, NUMBERS)
            return self.sql(f"SELECT count(*), sum(n) FROM {name}_in")
        with self.having("SOURCE", f"{name}_source", f"FROM broker('{name}') INTO {name}_in"):
            becomes(publish_and_count, TOTAL, f"the messages of {name}")

    def from_postgres(self, name: str) -> None:
        self.postgres(f"CREATE TABLE {name}_rows (n bigint PRIMARY KEY); "
                      f"INSERT INTO {name}_rows SELECT generate_series({NUMBERS[0]}, {NUMBERS[-1]})")
        with (self.having("TABLE", f"{name}_rows", "(n INTEGER PRIMARY KEY)"),
              self.having("SOURCE", f"{name}_source", f"FROM postgres('public.{name}_rows') INTO {name}_rows")):
            self.gets(f"SELECT count(*), sum(n) FROM {name}_rows", TOTAL)
        self.postgres(f"DROP TABLE {name}_rows")

    def check_streams(self) -> None:
        firsts = range(0, self.count, self.rate)
        self.shows("SELECT * FROM sales_total", [[self.count, sum(range(self.count))]])
        self.shows("SELECT * FROM brief_newest", [[firsts[-1]]])
        self.shows("SELECT * FROM by_shop ORDER BY 1",
                   [[shop, len(range(shop, self.count, SHOPS))] for shop in range(SHOPS)])
        for stream in QUIET:
            self.shows(f"SELECT n FROM {stream} ORDER BY 1", [[n] for n in firsts[::QUIET_EVERY]])
        self.shows("SELECT count(*) FROM brief", [[0]])
        self.shows(MISTAKES, [])

    def check_connectors(self) -> None:
        rare = range(0, self.count, 100)
        self.shows("SELECT * FROM accounts ORDER BY 1", self.postgres("SELECT * FROM accounts ORDER BY 1"))
        becomes(lambda: self.postgres("SELECT count(*), sum(n) FROM rare"), [[len(rare), sum(rare)]], "PostgreSQL")
        becomes(lambda: sum(int(self.others["redis"].ask("HGET", f"shop:{shop}", "events")) for shop in range(SHOPS)),
                self.count, "Redis")
        becomes(lambda: self.postgres("SELECT count(*) FROM pg_replication_slots"), [[1]], "PostgreSQL's slots")
