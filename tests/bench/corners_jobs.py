"""The jobs of corners.py. Every system has the orders twice: `events` without a key, and `orders` with one."""
import dataclasses
import random
import resource
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from corners_systems import WORDS, Data, System, WeirHttp
from queries import COUNTRIES, Rows, harness

PORT, HTTP, POSTGRES, DUCK = "port", "HTTP", "PostgreSQL", "DuckDB"


@dataclasses.dataclass
class Job:
    name: str
    run: Callable[[System], Rows]
    ways: Sequence[str]  # into Weirhouse
    peers: Sequence[str]  # the fastest one counts; none: Weirhouse's own time for `baseline`
    target: float = 3
    check: str = ""  # a query for the result of a job that writes. Such a job runs once, and with its background work
    baseline: str = ""
    prepare: Callable[[System], Any] = lambda _: None


def query(name: str, text: str, peers: Sequence[str], target: float = 3, **others: str) -> Job:
    """`others` has the text for those systems that need another one."""
    return Job(name, lambda system: system.sql(others.get(system.name, text)), (HTTP, PORT), peers, target)


def each(text: str, rows: Sequence[Sequence[Any]]) -> Callable[[System], Rows]:
    return lambda system: [row for values in rows for row in system.sql(text, values)]


def batch(text: str, rows: Sequence[Sequence[Any]]) -> Callable[[System], Rows]:
    return lambda system: system.many(text, rows) or []


def table_queries(chance: random.Random) -> Iterator[Job]:
    price, country = chance.randint(10, 40), chance.choice(COUNTRIES)
    for name, text in {
        "GROUP BY": f"SELECT country, count(*), sum(price) FROM orders WHERE price > {price} GROUP BY 1",
        "top users": "SELECT user_id, sum(quantity) FROM orders GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
        "top N": f"SELECT id, price FROM orders WHERE country = '{country}' ORDER BY price DESC, id LIMIT 10",
        "LIKE": f"SELECT count(*) FROM orders WHERE note LIKE '%{chance.choice(WORDS)}%'",
        "by day": "SELECT max(n) FROM (SELECT count(*) AS n FROM orders GROUP BY date_trunc('day', ts)) d",
        "count": "SELECT count(*) FROM orders",
    }.items():
        yield query(f"table: {name}", text, [POSTGRES], 1)


def stream_queries(data: Data, chance: random.Random) -> Iterator[Job]:
    price, one, other = chance.randint(10, 40), *chance.sample(sorted(set(COUNTRIES)), 2)
    both = (f"(SELECT id, country, price FROM events WHERE quantity < 3 UNION ALL "
            f"SELECT id, note, price FROM events WHERE price > {price}) u")
    users = "SELECT user_id FROM events WHERE country = '{}'".format
    listed = ", ".join(f"'{data.user(chance)}'" for _ in range(1000))
    for name, text in {
        "GROUP BY": f"SELECT country, count(*), sum(price) FROM events WHERE price > {price} GROUP BY 1",
        "distinct users": "SELECT country, count(DISTINCT user_id) FROM events GROUP BY 1",
        "correlated average": "SELECT count(*) FROM events e "
                              "WHERE price > (SELECT avg(price) FROM events f WHERE f.country = e.country)",
        "GROUP BY over UNION ALL": f"SELECT country, count(*), max(price) FROM {both} GROUP BY 1",
        "top N over UNION ALL": f"SELECT id, price FROM {both} ORDER BY price DESC, id LIMIT 10",
        "DISTINCT": "SELECT DISTINCT country, quantity FROM events",
        "EXCEPT": f"SELECT count(*) FROM ({users(one)} EXCEPT {users(other)}) x",
        "NOT IN": f"SELECT count(*) FROM events WHERE user_id NOT IN ({users(one)})",
        "WITH, read twice": "WITH s AS (SELECT user_id, sum(quantity) AS n FROM events GROUP BY 1) "
                            "SELECT count(*) FROM s WHERE n > (SELECT avg(n) FROM s)",
        "round": "SELECT round(price * 1.19), count(*) FROM events GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5",
        "extract": "SELECT extract(hour FROM ts), count(*) FROM events GROUP BY 1",
        "cast to DECIMAL": "SELECT country, sum(CAST(price AS DECIMAL(12, 2))) FROM events GROUP BY 1",
        "IN with 1,000 values": f"SELECT count(*) FROM events WHERE user_id IN ({listed})",
        "latest of each user": "SELECT sum(quantity) FROM (SELECT quantity, row_number() OVER (PARTITION BY user_id "
                               "ORDER BY id DESC) AS r FROM events) x WHERE r = 1",
    }.items():
        yield query(f"stream: {name}", text, [DUCK], 4)
    top = "GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
    yield query("array: items", f"SELECT i.value ->> 'sku', count(*) FROM events, json_each(items) i {top}", [DUCK], 8,
                port=f"SELECT i ->> 'sku', count(*) FROM events, jsonb_array_elements(items) i {top}",
                DuckDB=f"SELECT i, count(*) FROM (SELECT unnest(items ->> '$[*].sku') AS i FROM events) {top}")
    yield query("array: length", "SELECT json_array_length(items), count(*) FROM events GROUP BY 1", [DUCK], 8,
                port="SELECT jsonb_array_length(items), count(*) FROM events GROUP BY 1")
    yield query("array: first item", "SELECT count(DISTINCT items -> 0 ->> 'sku') FROM events", [DUCK], 8)


def builds() -> Iterator[Job]:
    selects = {"totals": "SELECT country, count(*) AS n, sum(quantity) AS q FROM events GROUP BY country",
               "days": "SELECT date_trunc('day', ts) AS day, country, count(*) AS n, max(price) AS p FROM events "
                       "GROUP BY 1, 2",
               "users": "SELECT user_id, count(*) AS n FROM events GROUP BY user_id",
               "uniques": "SELECT country, count(DISTINCT user_id) AS n FROM events GROUP BY country"}
    for name, select in selects.items():
        def build(system: System, view: str = name, text: str = select) -> Rows:
            assert isinstance(system, WeirHttp)
            system.sql(f"CREATE MATERIALIZED VIEW {view} AS {text}")
            state = f"SELECT state FROM sys.views WHERE name = '{view}'"
            harness.wait_for(lambda: system.settle() or system.sql(state) == [["live"]], "the view", 600)
            return []
        yield Job(f"new view: {name}", build, [HTTP], [], 10, f"SELECT sum(n) FROM {name}",
                  f"SELECT sum(n) FROM ({select})")


def small_statements(data: Data, chance: random.Random) -> Iterator[Job]:
    def ids(count: int) -> list[tuple[int]]:
        return [(number,) for number in chance.sample(range(data.rows), count)]

    def new_rows(numbers: Sequence[int]) -> list[tuple[Any, ...]]:
        return [(number, data.user(chance), round(chance.random() * 99, 2), chance.randint(1, 5)) for number in numbers]

    def write(name: str, run: Callable[[System], Rows], target: float, table: str = "orders") -> Job:
        return Job(name, run, [PORT], [POSTGRES], target, f"SELECT count(*), sum(quantity), sum(id) FROM {table}")

    by_key = "SELECT user_id, price FROM orders WHERE id = %s"
    yield Job("look-up by key", each(by_key, ids(2000)), [HTTP, PORT], [POSTGRES])
    yield write("CREATE INDEX", lambda system: system.sql("CREATE INDEX by_user ON orders (user_id)"), 3)
    yield Job("look-up by index", each("SELECT id, price FROM orders WHERE user_id = %s",
                                       [(data.user(chance),) for _ in range(40)]), [HTTP, PORT], [POSTGRES])
    insert = "INSERT INTO {} (id, user_id, price, quantity) VALUES (%s, %s, %s, %s)".format
    change = "UPDATE orders SET quantity = quantity + 1 WHERE id = %s"
    delete = "DELETE FROM orders WHERE id = %s"
    end = data.rows
    yield write("batch: INSERT", batch(insert("orders"), new_rows(range(end, end + 2000))), 3)
    upsert = insert("orders") + " ON CONFLICT (id) DO UPDATE SET quantity = excluded.quantity"
    yield write("batch: upsert", batch(upsert, new_rows([number for number, in ids(2000)])), 10)
    yield write("batch: UPDATE", batch(change, ids(2000)), 10)
    yield write("single: INSERT", each(insert("orders"), new_rows(range(end + 2000, end + 2500))), 3)
    yield write("single: UPDATE", each(change, ids(500)), 10)
    deleted = ids(300)

    def delete_and_erase(system: System) -> Rows:
        each(delete, deleted)(system)
        while system.name == PORT and system.sql("SELECT 1 FROM sys.deletions WHERE NOT done LIMIT 1"):
            time.sleep(5)  # The bytes are erased in a later round, which belongs to the cost.
        return []
    yield write("single: DELETE", delete_and_erase, 7)
    yield write("UPDATE of a twentieth", each("UPDATE orders SET quantity = quantity + 1 WHERE id < %s",
                                              [(data.rows // 20,)]), 3)


def transfers(data: Data) -> Iterator[Job]:
    def load(name: str, ways: Sequence[str], ours: Callable[[Any, str], Any], has_key: bool = False) -> Job:
        table = "into_" + "".join(filter(str.isalpha, name)).lower()

        def run(system: System) -> Rows:
            ours(system, table) if system.name in ways else system.load(table)
            return []
        return Job(f"load: {name}", run, ways, [POSTGRES, DUCK], 3, f"SELECT count(*), sum(quantity) FROM {table}",
                   prepare=lambda system: system.create(table, has_key))

    yield load("NDJSON", [HTTP], lambda system, table: system.load(table))
    yield load("CSV", [HTTP], lambda system, table: system.post(table, data.csv, "text/csv"))
    yield load("COPY", [PORT], lambda system, table: system.load(table))
    yield load("COPY into a table", [PORT], lambda system, table: system.load(table), True)
    yield load("Kafka producer", [HTTP], lambda system, table: system.kcat("-P", "-t", table, "-l", data.ndjson))

    def load_wide(system: System) -> Rows:
        if not isinstance(system, WeirHttp):
            return system.sql(f"CREATE TABLE wide AS FROM '{data.wide}'; CHECKPOINT")
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        done = system.server.cli("produce", "wide", data.wide)
        assert done.returncode == 0, done.stderr
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        system.client_cpu += after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        return []
    yield Job("load: wide Parquet", load_wide, [HTTP], [DUCK], 5, "SELECT count(*) FROM wide")

    def consume(system: System) -> Rows:
        if isinstance(system, WeirHttp):
            return [[len(system.kcat("-C", "-t", "events", "-e", "-q", "-f", "."))]]
        return [[system.export("events")]]
    for name in "events", "orders":
        yield Job(f"export: {name} as CSV", lambda system, table=name: [[system.export(table)]], [HTTP, PORT],
                  [POSTGRES, DUCK])
    yield Job("export: Kafka consumer", consume, [HTTP], [POSTGRES, DUCK])


def all_jobs(data: Data) -> list[Job]:
    """Those that change `orders` come after all that compare it with DuckDB's."""
    chance = random.Random(data.seed)
    return [*table_queries(chance), *stream_queries(data, chance), *transfers(data), *builds(),
            *small_statements(data, chance)]
