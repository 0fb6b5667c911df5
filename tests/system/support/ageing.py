"""A shop's pipeline on three nodes with a real PostgreSQL, and a model that knows what each of its relations has.

Sales flow all the time, and are kept only briefly. The model computes each relation from what was sent and from
PostgreSQL's tables, and shares no code with the server. check() holds every node to two rules:

1. An answer equals the model's, or has a warning that names the true cause.
2. A relation that is right has no warning about its health.
"""
import collections
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import struct
import threading

from support.archives import Vault
from support.databases import LogicalPostgres
from support.harness import wait_for
from support.kafka import batch, new_producer, produce, retried, varint
from support.kafka_port import Wire, kafka_address
from support.registry import TOPIC_EXISTS, avro, framed, register, string
from support.targets import becomes
from support.three_nodes import Cluster

HOUR = 3_600_000
DAY = 24 * HOUR
START = 1_700_000_000_000 // DAY * DAY
SKUS = [f"sku{n}" for n in range(5)]

SHOP = """
CREATE TABLE products (sku text PRIMARY KEY, kind text, cents int, colour text, story text);
INSERT INTO products SELECT 'sku' || n, 'kind' || n % 2, 100 + n, 'red', 'short' FROM generate_series(0, 4) n;
CREATE SCHEMA reports;
"""
# The file for `weir apply`. `{qty}` is the present name of that column.
SALES = ("CREATE STREAM sales (id INTEGER, customer INTEGER, sku TEXT, {qty} INTEGER FROM '$.qty', ts TIMESTAMP, "
         "EVENT TIME ts) PARTITIONS 1 RETAIN 2s")
VIEWS = {
    "totals": "SELECT sku, count(*) AS n, sum({qty}) AS sold FROM sales GROUP BY sku",
    "buyers": "SELECT customer, sum({qty}) AS sold FROM sales GROUP BY customer",
    "hourly": "SELECT window_start, sum({qty}) AS sold FROM TUMBLE(sales, 1h) GROUP BY window_start KEEP 1d",
    "daily": "SELECT bucket(window_start, '1d') AS day, sum(sold) AS sold FROM hourly GROUP BY day KEEP FOREVER",
    "worth": "SELECT p.kind, sum(t.sold * p.cents) AS cents FROM totals t JOIN products p ON p.sku = t.sku "
             "GROUP BY p.kind",
    "colours": "SELECT colour, count(*) AS n FROM products GROUP BY colour",
    "stories": "SELECT kind, string_agg(story, '' ORDER BY sku) AS text FROM products GROUP BY kind",
    "longest": "SELECT max(length(text)) AS letters FROM stories",
    "paid": "SELECT shop, sum(amount) AS amount FROM payments GROUP BY shop",
}
SINKS = ["totals", "worth"]
OF_PRODUCTS = ("products", "worth", "colours", "stories", "longest")

Sale = collections.namedtuple("Sale", "id customer sku qty ts")


def summed(pairs):
    totals = collections.Counter()
    for key, value in pairs:
        totals[key] += value
    return sorted(map(list, totals.items()))


class Model:
    """`relations` maps a name to a query, and to a function that makes its rows from the first so many sales."""

    def __init__(self, postgres):
        self.postgres = postgres
        self.sales = []
        self.payments = []
        self.products = []
        self.colour = "colour"  # the column of the products that has it
        self.erased = {}  # customer: the sales before this number are gone from `buyers`
        self.relations = {
            "totals": ("SELECT sku, n, sold FROM totals", self.totals),
            "buyers": ("SELECT customer, sold FROM buyers", self.buyers),
            "daily": ("SELECT unixepoch(day) * 1000, sold FROM daily",
                      lambda sales: summed((sale.ts // DAY * DAY, sale.qty) for sale in sales)),
            "worth": ("SELECT kind, cents FROM worth", self.worth),
            "products": ("SELECT sku, kind, cents FROM products",
                         lambda _: sorted([row["sku"], row["kind"], row["cents"]] for row in self.products)),
            "colours": ("SELECT colour, n FROM colours", self.colours),
            "longest": ("SELECT letters FROM longest", self.longest),
            "paid": ("SELECT shop, amount FROM paid", lambda _: summed(self.payments)),
        }

    def read_products(self):
        self.products = json.loads("".join(self.postgres.rows("SELECT json_agg(p) FROM products p")))

    def totals(self, sales):
        counts = collections.Counter(sale.sku for sale in sales)
        return [[sku, counts[sku], sold] for sku, sold in summed((sale.sku, sale.qty) for sale in sales)]

    def buyers(self, sales):
        return summed((sale.customer, sale.qty) for sale in sales if sale.id >= self.erased.get(sale.customer, 0))

    def worth(self, sales):
        by_sku = {row["sku"]: row for row in self.products}
        return summed((by_sku[sale.sku]["kind"], sale.qty * by_sku[sale.sku]["cents"]) for sale in sales)

    def colours(self, _):
        return summed((row[self.colour], 1) for row in self.products)

    def longest(self, _):
        return [[max(letters for _, letters in summed((row["kind"], len(row["story"])) for row in self.products))]]


class Till:
    """Sends batches of sales, each until some node acknowledges it. A sale is 20 minutes after the one before."""

    def __init__(self, cluster, sales, seed):
        self.sales, self.chance = sales, random.Random(seed)
        self.nodes = itertools.cycle(cluster.nodes)
        self.spellings = ["qty"]  # Each sender names the quantity by one of these.
        self.acknowledged = 0
        self.turn = threading.Lock()
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        while not self.is_over.wait(0.1):
            with self.turn:
                self.send()

    def send(self):
        if self.acknowledged == len(self.sales):
            self.sales.extend([Sale(n, self.chance.randrange(8), self.chance.choice(SKUS), self.chance.randint(1, 9),
                                    START + n * HOUR // 3) for n in range(self.acknowledged, self.acknowledged + 3)])
        events = [sale._asdict() for sale in self.sales[self.acknowledged:]]
        for event in events:
            event[self.spellings[event["id"] % len(self.spellings)]] = event.pop("qty")
        with contextlib.suppress(OSError, http.client.HTTPException):
            once = {"Idempotency-Key": f'"{self.acknowledged}"'}
            if next(self.nodes).post("sales", "\n".join(map(json.dumps, events)), headers=once)[0] == 200:
                self.acknowledged = len(self.sales)

    @contextlib.contextmanager
    def paused(self):
        with self.turn:
            wait_for(lambda: self.acknowledged == len(self.sales) or self.send(), "the last sales")
            yield

    def goes_on(self):
        goal = self.acknowledged + 6
        wait_for(lambda: self.acknowledged >= goal, "more sales")


class Pipeline:
    def __init__(self, stack, seed):
        self.chance = random.Random(seed)
        self.postgres = stack.enter_context(LogicalPostgres())
        self.vault = stack.enter_context(Vault(pg=self.postgres.url))
        self.cluster = stack.enter_context(Cluster(env=self.vault.env | {"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}))
        self.model = Model(self.postgres)
        self.till = Till(self.cluster, self.model.sales, seed)
        stack.callback(self.till.is_over.set)
        self.views, self.qty = dict(VIEWS), "qty"
        self.causes = {}  # relation: its health, and the name that its warning must have
        self.schema = self.amount_type = None

    def open(self):
        self.postgres.rows(SHOP)
        self.model.read_products()
        self.cluster.start()
        self.sql("CREATE SOURCE shop FROM pg('public.*')")
        self.use_schema("long")
        wait_for(lambda: Wire(self.kafka()).create("payments") in (0, TOPIC_EXISTS), "the topic")
        self.deploy()
        self.pay()
        self.till.thread.start()

    def node(self):
        return self.chance.choice([node for node in self.cluster.nodes if node.is_running()])

    def kafka(self):
        return kafka_address(self.cluster.leader().output())

    def answer(self, statement):
        """Asks again while the cluster says that nothing was changed yet."""
        answers = []
        wait_for(lambda: answers.append(self.node().sql_answer(statement)) or answers[-1][0] != 503, statement)
        return answers[-1][0], json.loads(answers[-1][2])

    def sql(self, statement):
        status, answer = self.answer(statement)
        assert status == 200, (statement, answer)
        return answer

    def change_shop(self, statements):
        self.postgres.rows(statements)
        self.model.read_products()

    def use_schema(self, amount_type):
        self.amount_type = amount_type
        self.schema = register(self.node(), "payments-value", avro(("shop", "string"), ("amount", amount_type)))

    def pay(self):
        """Quarters add up exactly in any order."""
        shop, whole = self.chance.choice("ab"), self.chance.randrange(100)
        amount, encoded = (whole, varint(whole)) if self.amount_type == "long" else (
            whole + 0.25, struct.pack("<d", whole + 0.25))
        producer = retried(lambda: new_producer(self.kafka()))[1]
        records = batch([(None, framed(self.schema, string(shop) + encoded))], (producer, 0, 0))
        assert retried(lambda: produce(self.kafka(), "payments", records))[0] == 0
        self.model.payments.append((shop, amount))

    def apply(self, *words, more=(), **changed):
        """Runs `weir apply`. Its file has these further statements, and other SELECTs for the views that are named."""
        views = [f"CREATE MATERIALIZED VIEW {name} AS {query}" for name, query in (self.views | changed).items()]
        sinks = [f"CREATE SINK {name}_out FROM {name} INTO pg('reports.{name}')" for name in SINKS]
        file = pathlib.Path(self.cluster.folder, "pipeline.sql")
        file.write_text(";\n".join([SALES, *more, *views, *sinks]).format(qty=self.qty))
        done = self.node().cli("apply", str(file), *words)
        return done.returncode, (done.stdout + done.stderr).decode()

    def deploy(self, *words):
        """Returns what the command said."""
        code, said = self.apply(*words)
        assert code == 0, said
        code, again = self.apply("--dry-run")
        assert code == 0, f"a second run has more to do: {again}"
        return said

    def fault_of(self, name, read):
        """Reads a relation, and returns what is wrong with the answer, or None."""
        first = self.till.acknowledged
        rows, warnings = read()
        # The query of the products reads none of the columns that lose their meaning.
        if name in self.causes and (name, self.causes[name][0]) != ("products", "incomplete"):
            health, cause = self.causes[name]
            return None if any(cause in warning for warning in warnings) else f"it is {health}, but says {warnings}"
        sales = list(self.model.sales)
        wanted = [self.model.relations[name][1](sales[:count]) for count in range(first, len(sales) + 1, 3)]
        return None if sorted(rows, key=repr) in [sorted(one, key=repr) for one in wanted] and not warnings else (
            f"{rows} with {warnings}, not {wanted[0]}")

    def check_node(self, node):
        for name, (query, _) in self.model.relations.items():
            def read():
                status, headers, body = node.sql_answer(query, allow_stale=True)
                assert status == 200 and "x-behind" not in headers, body
                return json.loads(body)["rows"], json.loads(body).get("warnings", [])
            becomes(lambda: self.fault_of(name, read), None, f"{name} on {node.name}")
        ill = {name: health for name, (health, _) in self.causes.items()}
        becomes(lambda: dict(node.sql("SELECT name, health FROM sys.health WHERE health <> 'current'")), ill,
                f"the health on {node.name}")

    def check(self):
        """While sales go on."""
        self.till.goes_on()
        for node in self.cluster.nodes:
            if node.is_running():
                self.check_node(node)

    def check_sinks(self):
        with self.till.paused():
            for name in SINKS:
                query, rows = self.model.relations[name]
                becomes(lambda: sorted(self.postgres.table(query.replace(" FROM ", " FROM reports."))),
                        rows(self.model.sales), f"the sink of {name}")

    @contextlib.contextmanager
    def ill(self, health, cause, names=OF_PRODUCTS):
        """After the block, these relations must have that health, and their warnings must name the cause."""
        yield
        self.causes = dict.fromkeys(names, (health, cause))
        self.check()
        self.causes = {}
