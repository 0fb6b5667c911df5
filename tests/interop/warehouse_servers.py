"""ClickHouse's engine behind an HTTP front, and Apache Iceberg's REST catalog. Both are targets as in targets.py.

The first needs chdb from PyPI. The second needs Java, Maven and pyiceberg[pyarrow].
"""
import base64
import contextlib
import decimal
import json
import os
import re
import shutil
import tempfile
import threading
import urllib.parse
import uuid

from connectors import module
from jars import java
from support.manual import block_with
from support.networks import Http, forward
from support.targets import Program, Redis, Target

HERE = os.path.dirname(os.path.abspath(__file__))


class ClickHouse(Http, Target):
    """A process can have only one at a time. `before(statement)` may answer in place of the engine.

    Requests run as the user that the manual creates. The cluster `own` has one shard, which is this engine.
    """
    clauses = " EVERY 100ms"
    password = "pass: wörd"
    OWN_PARAMETERS = "database", "query", "query_id", "wait_end_of_query"  # all others are settings
    STATUSES = {60: 404, 62: 400, 81: 404, 115: 404, 497: 403, 516: 403}
    # A server lets every user read these, and asks for a grant for most others. The library never asks.
    OPEN_SYSTEM_TABLES = {"one", "databases", "tables", "columns", "functions", "settings"}
    CONFIG = """<clickhouse><tcp_port>{port}</tcp_port>
        <remote_servers><own><shard><replica><host>127.0.0.1</host><port>{port}</port></replica></shard></own>
        </remote_servers>
        <user_directories><users_xml><path>{folder}/config.xml</path></users_xml><memory/></user_directories>
        <access_control_improvements><allow_impersonate_user>1</allow_impersonate_user></access_control_improvements>
        <profiles><default/></profiles>
        <users><default><password/><access_management>1</access_management></default></users></clickhouse>"""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="weir-target-")
        session = module("chdb.session").Session
        self.is_up, self.inserts, self.before = True, [], lambda statement: None
        super().__init__()
        with open(self.folder + "/config.xml", "w") as file:
            file.write(self.CONFIG.format(port=self.port, folder=self.folder))
        self.engine, self.limited = (session(f"{self.folder}/data?config-file={self.folder}/config.xml")
                                     for _ in range(2))
        for statement in "CREATE DATABASE shop", *block_with("clickhouse.md", "CREATE USER weir").splitlines():
            self.engine.query(statement)
        # A server puts a request without a database into `default`. Here that takes a USE, which needs a grant.
        self.engine.query("GRANT SHOW DATABASES ON default.* TO weir")
        self.limited.query("EXECUTE AS weir")
        self.url = self.url_at(self.address)

    def __exit__(self, *_):
        super().__exit__()
        with self.lock:
            self.is_up = False
            self.limited.close()
            self.engine.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def url_at(self, address):
        return f"clickhouse://weir@{address}/shop", self.password

    def stop(self):
        self.is_up = False

    def start(self):
        self.is_up = True

    def exception(self, text):
        code = int(re.search(r"Code: (\d+)", text)[1])
        return self.STATUSES.get(code, 500), text, {"X-ClickHouse-Exception-Code": code}

    def answer(self, request):
        if not self.is_up:
            return None
        if request.headers["Authorization"] != "Basic " + base64.b64encode(f"weir:{self.password}".encode()).decode():
            return self.exception("Code: 516. DB::Exception: weir: Authentication failed")
        given = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(request.path).query))
        text = (given["query"].encode() + b"\n" if "query" in given else b"") + request.body
        insert = re.match(rb"(INSERT INTO .*?) FORMAT (\w+)\n", text, re.DOTALL)
        statement = (insert[1] if insert else text).decode()
        if own := self.before(statement):
            return own
        for table in set(re.findall(r"\bsystem\.(\w+)", statement)) - self.OPEN_SYSTEM_TABLES:
            return self.exception(f"Code: 497. DB::Exception: weir: Not enough privileges to read system.{table}")
        settings = {name: value for name, value in given.items() if name not in self.OWN_PARAMETERS}
        with self.lock:
            if insert:
                with open(self.folder + "/rows", "wb") as file:
                    file.write(memoryview(text)[insert.end():])
                self.inserts.append(settings.get("insert_deduplication_token"))
                statement += f" FROM INFILE '{self.folder}/rows' FORMAT {insert[2].decode()}"
            try:
                result = self.run(statement, given.get("database", "default"), settings, self.limited)
            except RuntimeError as error:
                return self.exception(str(error))
        return 200, result, {"X-ClickHouse-Query-Id": uuid.uuid4()}

    def run(self, statement, database="shop", settings=None, session=None):
        session = session or self.engine
        form = re.search(r"\sFORMAT (\w+)$", statement)
        try:
            session.query(f"USE `{database}`")
            if settings:
                session.query("SET " + ", ".join(f"{name} = '{value}'" for name, value in settings.items()))
            return session.query(statement, form[1] if form else "TabSeparated").bytes()
        finally:
            if settings:
                session.query("SET " + ", ".join(f"{name} = DEFAULT" for name in settings))

    def sql(self, statement):
        with self.lock:
            lines = self.run(statement + " FORMAT JSONCompactEachRow" * statement.startswith("SELECT"))
        return [json.loads(line, parse_float=decimal.Decimal) for line in lines.splitlines()]

    def records(self, table):
        """The rows as Python's values, read through Arrow."""
        types = dict(self.sql(f"SELECT name, type FROM system.columns WHERE database = 'shop' AND table = '{table}'"))
        columns = [f"toString({name}) AS {name}" if "UUID" in kind else json.dumps(name)
                   for name, kind in types.items() if not name.startswith("_")]
        with self.lock:
            arrow = self.run(f"SELECT {', '.join(columns)} FROM {table}{' FINAL' * ('_deleted' in types)} "
                             "SETTINGS output_format_arrow_string_as_string = 0 FORMAT ArrowStream")
        return module("pyarrow.ipc").open_stream(arrow).read_all().to_pylist()

    def numbers(self):
        return [n for n, in self.sql("SELECT n FROM events ORDER BY n")]

    def notes(self):
        return [note for note, in self.sql("SELECT note FROM events WHERE note IS NOT NULL")]

    def counts(self):
        return dict(self.sql("SELECT g, events FROM counts FINAL"))


class IcebergCatalog(Program):
    """Its tables are in `warehouse`, by default a folder. `access`: what a reader needs to reach them."""

    def __init__(self, warehouse=None, access=None):
        self.java = java("iceberg-catalog")
        super().__init__()
        self.warehouse = warehouse or "file://" + self.folder
        self.start()
        self.client = module("pyiceberg.catalog.rest").RestCatalog("test", uri=f"http://127.0.0.1:{self.port}",
                                                                   **(access or {}))

    def command(self):
        return [*self.java, "-XX:+UseSerialGC", HERE + "/iceberg-catalog/Catalog.java", str(self.port), self.warehouse]

    def records(self, table):
        return self.client.load_table(table).scan().to_arrow().to_pylist()


class CatalogFront(Http, Target):
    """The way to a catalog, which a test can close or watch. `on_request(request, send)` answers."""
    refuses = False

    def __init__(self, catalog):
        self.catalog, self.is_up, self.on_request = catalog, True, lambda request, send: send()
        super().__init__()
        self.endpoint, self.url = self.url, self.url_at(self.address)

    def url_at(self, address):
        return {"url": f"iceberg+http://{address}", "storage": self.catalog.warehouse}

    def answer(self, request):
        return self.on_request(request, lambda: forward(request, self.catalog.port, request.path)) \
            if self.is_up else None

    stop, start = ClickHouse.stop, ClickHouse.start

    def into(self, name):
        return f"('shop.{name}') FORMAT ICEBERG EVERY 100ms"

    def events(self):
        return self.catalog.records("shop.events")

    numbers = Redis.numbers

    def notes(self):
        return [event["note"] for event in self.events() if event.get("note")]

    def counts(self):
        return {row["g"]: row["events"] for row in self.catalog.records("shop.counts")}


@contextlib.contextmanager
def failing(proxy):
    """Makes a FlakyTcp drop a connection now and then."""
    ended = threading.Event()

    def fail():
        while not ended.wait(1.5):
            proxy.fail(not proxy.countdowns)
    threading.Thread(target=fail, daemon=True).start()
    try:
        yield proxy
    finally:
        ended.set()
