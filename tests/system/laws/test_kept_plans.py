"""A prepared statement gives what it gives unprepared: the same rows, counts, notices and errors, byte for byte.

The subject prepares a text once, or parses the same text again, so it gets kept plans. The reference parses a new text
for each execution, and never has one. Only the subject gets indexes. WEIR_PLANS_SEED sets the seed, and
WEIR_PLANS_COUNT the number of steps.
"""
import json
import os
import random
import socket
import struct
from collections.abc import Callable, Sequence

import pytest

from support.harness import PATIENCE
from support.keys import Client, keys_variable
from support.postgres import PostgresServer

SEED = int(os.environ.get("WEIR_PLANS_SEED", "1"))
COUNT = int(os.environ.get("WEIR_PLANS_COUNT", "120"))
BOOL, BYTEA, INT8, INT2, TEXT, FLOAT8, DATE, TIMESTAMP, TIMESTAMPTZ, NUMERIC, UUID, JSONB = (
    16, 17, 20, 21, 25, 701, 1082, 1114, 1184, 1700, 2950, 3802)
TABLES = (
    "CREATE TABLE t (id bigint PRIMARY KEY, name varchar(8), n integer DEFAULT 7 CHECK (n <> 13), price float8, "
    "amount numeric(8, 2), paid boolean, at timestamptz, local timestamp, day date, ref uuid, doc jsonb, raw bytea)",
    "CREATE TABLE pairs (shop text, day date, n bigint NOT NULL, at timestamptz(6), PRIMARY KEY (shop, day))",
    "CREATE TABLE moments (at timestamptz(6), ref uuid, total numeric, PRIMARY KEY (at, ref))",
    "ALTER TABLE pairs SET PER CUSTOMER (shop)",
    "CREATE STREAM s (id bigint, name text DEFAULT 'none', at timestamptz) PARTITIONS 1",
    "CREATE STREAM once (id bigint, name text, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1",
    "CREATE MATERIALIZED VIEW totals AS SELECT name, count(*) AS n, sum(amount) AS amount FROM t GROUP BY name")
DUMPS = ("SELECT * FROM t ORDER BY id", "SELECT * FROM pairs ORDER BY 1, 2", "SELECT * FROM moments ORDER BY 1, 2",
         "SELECT * FROM s ORDER BY _offset", "SELECT * FROM once ORDER BY _offset",
         # A tombstone is there until the next round of erasure, which each server begins at its own time.
         "SELECT id, n, amount FROM \"t (changes)\" WHERE _deleted IS NOT TRUE ORDER BY id, _offset")
ALTERS = ("ALTER TABLE t ALTER COLUMN n SET DEFAULT 9", "ALTER TABLE pairs ADD COLUMN note text DEFAULT 'new'",
          "ALTER TABLE pairs RENAME COLUMN at TO seen", "ALTER TABLE pairs DROP COLUMN note",
          "ALTER TABLE pairs RENAME COLUMN seen TO at", "ALTER STREAM s ALTER COLUMN name SET DEFAULT 'other'")
SETTINGS = ("SET TIME ZONE 'Europe/Berlin'", "SET TIME ZONE 'UTC'", "SET weir.strict = on", "RESET ALL", "RESET ALL",
            "SET weir.careful = on", "SET default_transaction_read_only = on", "RESET ALL")
REF = "6f1c2b9e-0000-4000-8000-00000000000"
# For each name: the types that a driver may declare, the usual values, and odd ones.
VALUES: dict[str, tuple[Sequence[int], Sequence[str | None], Sequence[str | None]]] = {
    "id": ((0, INT8, INT2), [str(i) for i in range(-2, 30)], (None, "x", "1.5", " 3", "", "9223372036854775807")),
    "name": ((0, TEXT), ("a", "b's", "Zoë", "", "7", None), ("much too long", "\\", "null")),
    "n": ((0, INT8, INT2), ("0", "1", "-5", "20", None), ("13", "2147483647", "9223372036854775807", "2.5", "")),
    "price": ((0, FLOAT8, NUMERIC), ("0.25", "-3", "1e10", "19.99", None), ("NaN", "Infinity", "1e308", "cheap")),
    "amount": ((0, NUMERIC, INT8), ("1", "-20", "300", None), ("0.005", "12.34", "99999999", "NaN", "1e2")),
    "cents": ((0, NUMERIC, FLOAT8), ("0.10", "-2.5", "7", "0.005"), ("0.1234567890123456789012", None)),
    "paid": ((0, BOOL), ("t", "false", None), ("yes", "2")),
    "at": ((0, TIMESTAMPTZ), ("2026-03-29 02:30:00+02", "2026-03-01T10:00:00.123456Z", "2026-03-29 02:30:00"),
           (None, "2026-03-01", "soon", "1772359200", "2026-03-01 10:00 Europe/Berlin")),
    "local": ((0, TIMESTAMP), ("2026-03-29 02:30:00", "2026-10-25 02:30:00.5", None), ("2026-03-01 10:00+05", "")),
    "day": ((0, DATE), ("2026-03-01", "2026-03-02", "2026-03-03"), (None, "2026-03-01 +01", "2026-03", "20260301")),
    "ref": ((0, UUID, TEXT), (REF + "1", REF + "2"), (None, REF.upper() + "1", "nobody")),
    "doc": ((0, JSONB), ('{"a": [1, 2.50]}', '"text"', "3", None), ("null", "{a,b}", "{broken")),
    "raw": ((0, BYTEA), ("\\x00ff10", "\\x", None), ("abcd", "a b")),
    "shop": ((0, TEXT), ("north", "south"), (None, "")),
    "limit": ((0, INT8), ("1", "21"), ("0", None, "-1"))}
ALL = "id name n price amount paid at local day ref doc raw"
ROW = ", ".join(f"${i + 1}" for i in range(12))
CHANGES = (
    (f"INSERT INTO t VALUES ({ROW}) RETURNING *", ALL),
    (f"INSERT OR REPLACE INTO t VALUES ({ROW})", ALL),
    ("INSERT INTO t (id, name) VALUES ($1::bigint, $2::varchar), ($3, DEFAULT) RETURNING id, n", "id name id"),
    ("INSERT INTO t (id, n, paid) VALUES ($1, $2, true) ON CONFLICT DO NOTHING RETURNING n", "id n"),
    ("INSERT INTO t AS o (id, name, n, doc) VALUES ($1, $2, $3, $4) ON CONFLICT (id) DO UPDATE "
     "SET name = excluded.name, n = o.n + excluded.n, doc = excluded.doc RETURNING *", "id name n doc"),
    ("UPDATE t SET n = n - $1, amount = amount + $2, price = $3 + price WHERE id = $4", "n cents price id"),
    ("UPDATE t SET name = $1, at = $2, local = $3, day = $4, ref = $5, raw = $6 WHERE t.id = $7 RETURNING *",
     "name at local day ref raw id"),
    ("UPDATE t SET n = $1, amount = $2, price = 1.5 WHERE id = $3 AND n = 7 RETURNING n AS m", "n amount id"),
    ("DELETE FROM t WHERE id = $1 RETURNING name, amount", "id"),
    ("INSERT INTO pairs (shop, day, n) VALUES ($1, $2, $3) ON CONFLICT (shop, day) DO UPDATE SET n = pairs.n + 1",
     "shop day n"),
    ("UPDATE pairs SET at = $1 WHERE day = $2 AND shop = $3 RETURNING *", "at day shop"),
    ("INSERT INTO moments VALUES ($1, $2, $3) ON CONFLICT (at, ref) DO UPDATE SET total = moments.total + "
     "excluded.total RETURNING total", "at ref cents"),
    ("INSERT INTO s VALUES ($1, $2, $3) RETURNING name", "id name at"),
    ("INSERT INTO s (id) VALUES ($1)", "id"),
    ("INSERT INTO once VALUES ($1, $2) ON CONFLICT DO NOTHING", "id name"))
ONLY_IN_BLOCKS = (("DELETE FROM pairs WHERE shop = $1 AND day = $2", "shop day"),
                  ("SELECT n, name FROM t WHERE id = $1 FOR UPDATE", "id"))
OF_CUSTOMERS = (("SELECT * FROM pairs WHERE shop = $1 AND day = $2", "shop day"),
                ("SELECT n, day FROM pairs WHERE day = $1 ORDER BY n DESC, day LIMIT 50", "day"))
QUERIES = (
    ("SELECT * FROM t WHERE id = $1", "id"),
    ("SELECT x.name AS who, x.doc FROM public.t x WHERE (x.id = $1 AND x.paid = $2) ORDER BY id LIMIT $3",
     "id paid limit"),
    ("SELECT id FROM t WHERE name = $1 ORDER BY amount DESC, id LIMIT 3", "name"),
    ("SELECT total FROM moments WHERE $1 = at AND ref = $2", "at ref"),
    ("SELECT * FROM totals WHERE name = $1", "name"), *OF_CUSTOMERS)
# For each index, the look-up that can use it.
INDEXES = {"t (name)": QUERIES[2], "t (n, paid)": ("SELECT * FROM t WHERE n = $1 AND paid = $2 ORDER BY id", "n paid"),
           "t (at)": ("SELECT id, at FROM t WHERE at = $1 ORDER BY id DESC", "at"), "pairs (day)": OF_CUSTOMERS[1],
           "totals (n)": ("SELECT name, amount FROM totals WHERE n = $1 ORDER BY name", "n")}
LOOK_UPS = (*QUERIES, *INDEXES.values())
# Each key replaces the one before it: its role, and its streams.
RIGHTS = (("admin", "t,pairs"), ("reader", "t,pairs"), ("reader", "pairs"))
OF_STORES = (b"\0Rnotice.changed_values\0", b"\0Rnotice.duplicates\0")
Execution = tuple[str, tuple[int, ...], list[str | None]]


def message(kind: str, body: bytes = b"") -> bytes:
    return kind.encode() + struct.pack(">i", len(body) + 4) + body


def states_of(answers: list[bytes]) -> list[bytes]:
    return [field[1:] for answer in answers if answer.startswith(b"E")
            for field in answer[1:].split(b"\0") if field.startswith(b"C")]


def with_stores_last(answers: list[bytes]) -> list[bytes]:
    """A planned batch stores its rows together, and then gives each notice about them once."""
    of_stores = {answer for answer in answers if answer.startswith(b"N") and any(code in answer for code in OF_STORES)}
    return [answer for answer in answers if answer not in of_stores] + sorted(of_stores)


class Side:
    def __init__(self, server: PostgresServer, prepares: bool, user: str = "ann", key: str = "") -> None:
        self.server, self.prepares = server, prepares
        self.names: dict[tuple[str, tuple[int, ...]], bytes] = {}
        self.texts = 0
        self.socket = socket.create_connection(("127.0.0.1", server.postgres), PATIENCE)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(message("", struct.pack(">i", 3 << 16) + f"user\0{user}\0\0".encode()))
        if key:
            assert self.input.read(9) == message("R", struct.pack(">i", 3))
        self.ask(message("p", key.encode() + b"\0") if key else b"")

    def ask(self, messages: bytes) -> list[bytes]:
        """The answers up to ReadyForQuery, without ParseComplete."""
        self.socket.sendall(messages)
        answers: list[bytes] = []
        while not answers or not answers[-1].startswith(b"Z"):
            head = self.input.read(5)
            assert head, answers
            answers.append(head[:1] + self.input.read(int.from_bytes(head[1:], "big") - 4))
        return [answer for answer in answers if answer != b"1"]

    def simple(self, sql: str) -> list[bytes]:
        return self.ask(message("Q", sql.encode() + b"\0"))

    def batch(self, executions: list[Execution], is_binary: bool, is_named: bool) -> list[bytes]:
        messages, parsed = b"", []
        for sql, types, values in executions:
            self.texts += 1
            name = self.names.get((sql, types)) if is_named else None
            if name is None:
                name = f"p{self.texts}".encode() if self.prepares and is_named else b""
                text = f"{sql} -- {0 if self.prepares else self.texts}\0".encode()
                messages += message("P", name + b"\0" + text + struct.pack(f">h{len(types)}i", len(types), *types))
                if name:
                    self.names[sql, types] = name
                    parsed.append((sql, types))
            packed = b"".join(struct.pack(">i", -1) if value is None else
                              struct.pack(">i", len(value.encode())) + value.encode() for value in values)
            messages += message("B", b"\0" + name + b"\0" + struct.pack(">hh", 0, len(values)) + packed +
                                struct.pack(">hh", 1, is_binary))
            messages += message("D", b"P\0") + message("E", b"\0\0\0\0\0")
        answers = self.ask(messages + message("S"))
        if states_of(answers):  # A Parse may have been skipped.
            for statement in parsed:
                del self.names[statement]
        if any(b"cached plan must not change" in answer for answer in answers):
            self.names.clear()
        return with_stores_last(answers)

    def planned(self) -> float:
        lines = self.server.request("GET", "/metrics", None, {"Authorization": "Bearer ops"})[2].decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith("weir_postgres_planned_total"))


class Law:
    def __init__(self, subject: Side, reference: Side) -> None:
        self.subject, self.reference = subject, reference
        self.random = random.Random(SEED)
        self.types: dict[str, list[tuple[int, ...]]] = {}
        self.executed = self.failed = 0
        self.indexes: set[str] = set()

    def same(self, what: object, ask: Callable[[Side], list[bytes]]) -> list[bytes]:
        got, wanted = ask(self.subject), ask(self.reference)
        assert got == wanted, f"seed {SEED}: {what}\nsubject: {got}\nreference: {wanted}"
        return got

    def simple(self, sql: str) -> list[bytes]:
        return self.same(sql, lambda side: side.simple(sql))

    def define(self, sql: str) -> None:
        assert not states_of(self.simple(sql)), sql

    def execution(self, sql: str, names: str, odd_share: float) -> Execution:
        kinds = [VALUES[name] for name in names.split()]
        forms = self.types.setdefault(sql, [tuple(self.random.choice(kind[0]) for kind in kinds) for _ in range(2)])
        return (sql, self.random.choice(forms),
                [self.random.choice(kind[2 if self.random.random() < odd_share else 1]) for kind in kinds])

    def batch(self, statements: Sequence[tuple[str, str]]) -> None:
        chosen = self.random.sample(statements, self.random.choice((1, 1, 2)))
        odd_share = self.random.choice((0, 0, 0.1))
        executions = [self.execution(*self.random.choice(chosen), odd_share) for _ in range(self.random.randint(1, 12))]
        is_binary, is_named = self.random.random() < 0.3, self.random.random() < 0.7
        answers = self.same(executions, lambda side: side.batch(executions, is_binary, is_named))
        self.executed += sum(answer.startswith(b"C") for answer in answers)
        self.failed += bool(states_of(answers))

    def repeat(self, sql: str, *values: str) -> list[bytes]:
        """Runs a statement often enough to get a plan and use it. Returns the SQLSTATEs of its errors."""
        executions: list[Execution] = [(sql, (), list(values))] * 4
        return states_of(self.same(sql, lambda side: side.batch(executions, False, True)))

    def switch_index(self, target: str) -> None:
        """Creates or drops an index between two runs of its look-up, whose plan is kept."""
        name = "by_" + "".join(filter(str.isalpha, target))
        self.batch([INDEXES[target]] * 2)
        answers = self.subject.simple(f"DROP INDEX {name}" if name in self.indexes else
                                      f"CREATE INDEX {name} ON {target}")
        assert [answer[:1] for answer in answers] == [b"C", b"Z"], answers  # An index without effect gives a notice.
        self.indexes ^= {name}
        self.batch([INDEXES[target]] * 2)

    def step(self) -> None:
        kind = self.random.random()
        if kind < 0.06:
            self.simple(self.random.choice(SETTINGS))
            self.simple("SET weir.uuid = off")  # It follows weir.strict, and a prepared result cannot change its types.
            self.batch(CHANGES)
            self.simple("SET default_transaction_read_only = off")
        elif kind < 0.16:
            for shop in self.random.choices(("north", "south", "west"), k=3):
                self.simple(f"SET weir.customer = '{shop}'")
                self.batch(OF_CUSTOMERS + QUERIES[:1])
            self.simple("RESET weir.customer")
        elif kind < 0.5:
            self.simple("BEGIN")
            for _ in range(4):
                self.simple("SAVEPOINT before")
                self.batch(self.random.choice((CHANGES, CHANGES + ONLY_IN_BLOCKS * 3, LOOK_UPS)))
                if self.simple("SELECT 1")[-1] == b"ZE" or self.random.random() < 0.1:
                    self.simple("ROLLBACK TO before")
            self.simple(self.random.choice(("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")))
        else:
            self.batch(self.random.choice((CHANGES, CHANGES, LOOK_UPS)))


@pytest.mark.costly
def test_a_kept_plan_changes_no_answer() -> None:
    with PostgresServer() as one, PostgresServer() as other:
        law = Law(Side(one, True), Side(other, False))
        for sql in TABLES:
            law.define(sql)
        for alter in ALTERS:
            for target in law.random.sample(list(INDEXES), 3):
                law.switch_index(target)
            for _ in range(COUNT // len(ALTERS)):
                law.step()
            for sql in DUMPS:
                law.simple(sql)
            law.simple("RESET ALL")
            law.define(alter)
            # A driver prepares a statement again if its result has other columns.
            law.subject.names = {key: name for key, name in law.subject.names.items()
                                 if "pairs" not in alter or "pairs" not in key[0] or "*" not in key[0]}
        print(f"{law.executed} statements, {law.subject.planned():.0f} from a plan, {law.failed} failed batches")
        assert law.reference.planned() == 0
        assert law.subject.planned() > law.executed / 3
        assert law.failed > 0


@pytest.mark.costly
def test_a_kept_look_up_follows_its_index() -> None:
    with PostgresServer() as one, PostgresServer() as other:
        law = Law(Side(one, True), Side(other, False))
        law.define(TABLES[0])
        # Without an index, a look-up in so many rows is given up.
        law.define("INSERT INTO t (id, name, amount) SELECT i, 'n' || i % 1000, i % 7 "
                   "FROM generate_series(100, 10099) i")
        for has_index in False, True, False, True:
            if has_index != bool(law.indexes):
                law.switch_index("t (name)")
            for _ in range(COUNT // 40):
                law.batch(CHANGES[:9])
                name = f"n{law.random.randrange(1000)}"
                assert not law.repeat("UPDATE t SET name = $1 WHERE id = $2", name, str(law.random.randrange(100, 999)))
                before = law.subject.planned()
                assert not law.repeat(INDEXES["t (name)"][0], name)
                assert (law.subject.planned() > before) == has_index


def side_with_new_key(admin: Side, role: str, streams: str) -> Side:
    status, answer = Client(admin.server, "ops").ask("POST", f"/v1/keys/app?role={role}&streams={streams}")
    assert status < 300, answer
    return Side(admin.server, admin.prepares, "app", json.loads(answer)["key"])


@pytest.mark.costly
def test_a_kept_plan_gives_a_key_only_what_it_may_have_now() -> None:
    denied = [b"42501"]
    changes = [change for change in CHANGES if {"t", "pairs"} & set(change[0].split()[:5])]
    with PostgresServer(env=keys_variable()) as one, PostgresServer(env=keys_variable()) as other:
        admin = Law(Side(one, True, "ops", "ops"), Side(other, False, "ops", "ops"))
        for sql in TABLES:
            admin.define(sql)
        admin.define("INSERT INTO pairs (shop, day, n) VALUES ('north', '2026-03-01', 1), ('south', '2026-03-01', 2)")
        for role, streams in RIGHTS:
            app = Law(*(side_with_new_key(side, role, streams) for side in (admin.subject, admin.reference)))
            app.random = admin.random
            for clause in "NONE", "(shop)", "NONE", "(shop)":
                admin.define(f"ALTER TABLE pairs SET PER CUSTOMER {clause}")
                may_read_all = role == "admin" or clause == "NONE"
                before = app.subject.planned()
                assert app.repeat(OF_CUSTOMERS[0][0], "south", "2026-03-01") == ([] if may_read_all else denied)
                assert (app.subject.planned() > before) == may_read_all
                assert bool(app.repeat(QUERIES[0][0], "1")) == (streams == "pairs")
                assert app.repeat("UPDATE pairs SET n = n + 1 WHERE shop = $1 AND day = $2",
                                  "south", "2026-03-01") == ([] if role == "admin" else denied)
                app.simple("SET weir.customer = 'north'")
                assert app.repeat(OF_CUSTOMERS[0][0], "south", "2026-03-01") == (denied if clause == "NONE" else [])
                for _ in range(COUNT // 40):
                    admin.batch(changes)
                    app.simple(admin.random.choice(("SET weir.customer = 'north'", "SET weir.customer = 'south'",
                                                    "RESET weir.customer", "RESET weir.customer")))
                    app.batch(admin.random.choice((changes, OF_CUSTOMERS, LOOK_UPS)))
                # The next ALTER meets a plan that differs from the one it needs only by the catalog.
                app.simple("RESET weir.customer")
                app.repeat(OF_CUSTOMERS[0][0], "south", "2026-03-01")
            for side in app.subject, app.reference:
                assert Client(side.server, "ops").ask("DELETE", "/v1/keys/app")[0] < 300
                assert b"C57P01\0" in side.input.read()  # up to the end of the connection
        for sql in DUMPS:
            admin.simple(sql)
        assert admin.reference.planned() == 0


def test_a_kept_plan_refuses_a_timestamp_that_is_refused_without_it() -> None:
    with PostgresServer() as one, PostgresServer() as other:
        law = Law(Side(one, True), Side(other, False))
        law.define(TABLES[0])
        law.define("INSERT INTO t (id) VALUES (1)")
        update = "UPDATE t SET local = $1 WHERE id = $2"
        assert not law.repeat(update, "2026-03-01 10:00:00", "1")
        assert law.subject.planned() > 0
        for value, key in ("", "2"), ("soon", "2"), ("1772359200", "1"):
            assert law.repeat(update, value, key) == [b"22007"]
