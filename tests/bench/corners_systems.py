"""The systems that corners.py compares, behind one interface, and their data."""
import contextlib
import csv
import http.client
import importlib
import json
import os
import random
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from typing import Any

from queries import COUNTRIES, Rows, cpu_of, harness

databases: Any = importlib.import_module("support.databases")
postgres: Any = importlib.import_module("support.postgres")
kafka_port: Any = importlib.import_module("support.kafka_port")

START_S, SPAN_S = 1_772_323_200, 30 * 86_400
WIDE_COLUMNS = 152
COLUMNS = "id BIGINT{key}, user_id TEXT, country TEXT, ts {time}, price DOUBLE PRECISION, quantity BIGINT, " \
    "note TEXT, items {json}"
WORDS = "gift sale express fragile return mobile coupon parcel morning evening door locker".split()
TIMEOUT_S = 30


def with_marks(text: str, values: Sequence[Any]) -> str:
    return text.replace("%s", "?", len(values))


class Data:
    """Orders with many different users and prices, as NDJSON and as CSV."""

    def __init__(self, folder: str, rows: int, seed: int) -> None:
        self.folder, self.rows, self.seed = folder, rows, seed
        self.ndjson, self.csv, self.wide = (os.path.join(folder, name) for name in ("o.ndjson", "o.csv", "w.parquet"))
        chance = random.Random(seed)
        with open(self.ndjson, "w") as lines, open(self.csv, "w", newline="") as table:
            writer = csv.writer(table, lineterminator="\n")
            for number in range(rows):
                order = self.order(number, chance)
                if number == 0:
                    writer.writerow(order)
                lines.write(json.dumps(order, separators=(",", ":")) + "\n")
                writer.writerow((order | {"items": json.dumps(order["items"], separators=(",", ":"))}).values())

    def user(self, chance: random.Random) -> str:
        return f"u{chance.randrange(self.rows // 5) * 2654435761 % (1 << 32):08x}"

    def order(self, number: int, chance: random.Random) -> dict[str, Any]:
        at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(START_S + number * SPAN_S // self.rows))
        items = [{"sku": f"s{chance.randrange(5000)}", "n": chance.randint(1, 9)} for _ in range(chance.randrange(5))]
        return {"id": number, "user_id": self.user(chance), "country": chance.choice(COUNTRIES), "ts": at,
                "price": round(chance.lognormvariate(3, 1), 2), "quantity": chance.randint(1, 5),
                "note": " ".join(chance.sample(WORDS, 3)), "items": items}

    def pieces(self, path: str, has_header: bool) -> Iterator[bytes]:
        with open(path, "rb") as file:
            header = file.readline() if has_header else b""
            while lines := file.readlines(1 << 20):
                yield header + b"".join(lines)


class System:
    """One way to reach one database. Parameters are written as %s."""
    name = ""
    columns = COLUMNS.format(key="{key}", time="TIMESTAMP", json="JSON")

    def __init__(self, data: Data) -> None:
        self.data = data

    def cpu(self) -> float:
        raise NotImplementedError

    def sql(self, text: str, values: Sequence[Any] = ()) -> Rows:
        raise NotImplementedError

    def many(self, text: str, rows: Sequence[Sequence[Any]]) -> None:
        for values in rows:
            self.sql(text, values)

    def create(self, name: str, has_key: bool) -> None:
        self.sql(f"CREATE TABLE {name} ({self.columns.format(key=' PRIMARY KEY' if has_key else '')})")

    def load(self, name: str) -> None:
        raise NotImplementedError

    def export(self, name: str) -> int:
        """Returns the number of rows."""
        raise NotImplementedError

    def settle(self) -> None:
        """Returns when the work that was left for later has ended."""
        used = self.cpu()
        while True:
            time.sleep(1.5)
            before, used = used, self.cpu()
            if used - before < 0.015:
                return


class DuckDb(System):
    name = "DuckDB"

    def __init__(self, data: Data) -> None:
        super().__init__(data)
        self.duck = importlib.import_module("duckdb").connect(os.path.join(data.folder, "duck.db"))
        self.duck.execute("SET threads = 1; SET enable_progress_bar = false")
        kinds = ("hash(i, {0}) % 1000", "'w' || hash(i, {0}) % 5000", "hash(i, {0}) % 100000 / 100")
        columns = ", ".join(f"({kinds[n % 3].format(n + data.seed)})::{('INT', 'TEXT', 'DOUBLE')[n % 3]} AS c{n}"
                            for n in range(WIDE_COLUMNS))
        self.duck.execute(f"COPY (SELECT {columns} FROM range({data.rows // 10}) r(i)) TO '{data.wide}'")

    def cpu(self) -> float:
        return time.process_time()

    def sql(self, text: str, values: Sequence[Any] = ()) -> Rows:
        return list(self.duck.execute(with_marks(text, values), list(values)).fetchall())

    def load(self, name: str) -> None:
        self.duck.execute(f"COPY {name} FROM '{self.data.csv}' (HEADER); CHECKPOINT")

    def export(self, name: str) -> int:
        return int(self.sql(f"COPY {name} TO '{self.data.folder}/out.csv'")[0][0])

    def settle(self) -> None:
        pass


class Psycopg(System):
    columns = COLUMNS.format(key="{key}", time="TIMESTAMPTZ", json="JSONB")

    def __init__(self, data: Data, session: Any, pid: int) -> None:
        super().__init__(data)
        self.session, self.pid = session, pid
        session.execute(f"SET statement_timeout = '{TIMEOUT_S}s'")
        session.execute("SET TIME ZONE 'UTC'")

    def cpu(self) -> float:
        return cpu_of(self.pid)

    def sql(self, text: str, values: Sequence[Any] = ()) -> Rows:
        cursor = self.session.execute(text, values or None)
        return list(cursor) if cursor.description else []

    def many(self, text: str, rows: Sequence[Sequence[Any]]) -> None:
        self.session.cursor().executemany(text, rows)

    def load(self, name: str) -> None:
        with self.session.cursor().copy(f"COPY {name} FROM STDIN (FORMAT csv, HEADER)") as copy:
            for piece in self.data.pieces(self.data.csv, False):
                copy.write(piece)

    def export(self, name: str) -> int:
        info = self.session.info
        words = ["psql", f"postgresql://{info.user}@127.0.0.1:{info.port}/{info.dbname}", "-Xqc",
                 f"COPY (SELECT * FROM {name}) TO STDOUT (FORMAT csv)"]
        lines = subprocess.run(words, capture_output=True, check=True).stdout.count(b"\n")
        time.sleep(0.3)  # The time of a session's process counts only once its parent has seen it end.
        return lines


class SyncingPostgres(databases.Postgres):
    """With its defaults, and on TCP as Weirhouse is."""

    def start(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.run("pg_ctl", "start", "-l", "log", "-o", f"-h 127.0.0.1 -p {self.port} -k {self.folder}")


class PostgreSql(Psycopg):
    name = "PostgreSQL"

    def __init__(self, data: Data, stack: contextlib.ExitStack) -> None:
        server = stack.enter_context(SyncingPostgres())
        with open(os.path.join(server.folder, "data", "postmaster.pid")) as file:
            pid = int(file.readline())
        session = postgres.driver().connect(host="127.0.0.1", port=server.port, user="postgres", autocommit=True)
        super().__init__(data, stack.enter_context(session), pid)


class WeirPort(Psycopg):
    name = "port"

    def __init__(self, data: Data, server: Any) -> None:
        super().__init__(data, postgres.connect(server.postgres, "weir"), server.pid())

    def create(self, name: str, has_key: bool) -> None:
        if has_key:
            return super().create(name, True)
        self.sql(f"CREATE STREAM {name} ({self.columns.format(key='')}, EVENT TIME ts)")


class WeirHttp(System):
    name = "HTTP"

    def __init__(self, data: Data, server: Any) -> None:
        super().__init__(data)
        self.server = server
        self.connection, self.used_at = http.client.HTTPConnection("127.0.0.1", server.port), 0.0
        self.client_cpu = 0.0  # of jobs in which `weir` does a part of the work as a client

    def cpu(self) -> float:
        return cpu_of(self.server.pid()) + self.client_cpu

    def sql(self, text: str, values: Sequence[Any] = ()) -> Rows:
        body = json.dumps({"query": with_marks(text, values), "params": values, "timeout_ms": TIMEOUT_S * 1000})
        if time.monotonic() > self.used_at + 5:  # the server may have closed it
            self.connection.close()
        self.connection.request("POST", "/v1/sql", body, {"Content-Type": "application/json"})
        answer = json.load(self.connection.getresponse())
        self.used_at = time.monotonic()
        assert "rows" in answer, answer
        return list(answer["rows"])

    def create(self, name: str, has_key: bool) -> None:
        if has_key:
            return super().create(name, True)
        self.sql(f"CREATE STREAM {name} ({self.columns.format(key='')}, EVENT TIME ts)")

    def post(self, name: str, path: str, kind: str) -> None:
        for piece in self.data.pieces(path, kind == "text/csv"):
            harness.wait_for(lambda: self.server.post(name, piece, kind)[0] == 200, "the server to take a batch", 120)

    def load(self, name: str) -> None:
        self.post(name, self.data.ndjson, "application/x-ndjson")

    def export(self, name: str) -> int:
        done = self.server.cli("sql", "-o", "csv", f"SELECT * FROM {name}")
        return int(done.stdout.count(b"\n") - 1)

    def kcat(self, *words: str) -> bytes:
        return subprocess.run(["kcat", "-b", self.server.kafka, *words], capture_output=True, check=True).stdout


def start_weir(data: Data, program: str, folder: str, stack: contextlib.ExitStack) -> tuple[WeirHttp, WeirPort]:
    harness.WEIR = program
    os.mkdir(folder)
    server = stack.enter_context(kafka_port.KafkaServer(data=folder, extra=postgres.FLAG))
    with open(server.log.name) as log:
        server.postgres = postgres.port_in(log.read())
    return WeirHttp(data, server), WeirPort(data, server)
