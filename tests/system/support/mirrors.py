"""Mirrors of PostgreSQL tables: cases that share one database, and comparisons with it."""
import concurrent.futures
import contextlib
import json
import subprocess

from support.databases import LogicalPostgres
from support.harness import Server
from support.targets import becomes, settings

CHANGES = "(op TEXT, before JSON, after JSON, unchanged JSON, ts_ms TIMESTAMP, EVENT TIME ts_ms) PARTITIONS 1"
LARGE = "(SELECT string_agg(md5(n::text), E'\"\\n') FROM generate_series(1, 300) n)"  # PostgreSQL stores it apart
ORDERS = "CREATE TABLE a (id int PRIMARY KEY, total {}); INSERT INTO a VALUES (1, 4), (2, 6)"
EQUAL = ["equal", 0, 0, 0, []]


class Case:
    """A table of PostgreSQL, a source and its relation, all of one name."""

    def __init__(self, postgres, server, name, connection="pg"):
        self.postgres, self.server, self.name, self.connection = postgres, server, name, connection

    def own(self, statement):
        return statement.replace("@", self.name).replace(" pg(", f" {self.connection}(")

    def there(self, statements):
        return self.postgres.rows(statements.replace("@", self.name))

    def here(self, statement):
        """The cases also look at a mirror while it is stopped, and right after a RESUME."""
        return self.server.sql(self.own(statement), allow_stale=True)

    def source(self, columns):
        return self.here(f"SELECT {columns} FROM sys.sources WHERE name = '@'")[0]

    def is_in(self, state, *words):
        def read():
            now, error = self.source("state, error")
            return now == state and all(word in error for word in words) or (now, error)
        becomes(read, True, f"source {self.name} is {state} with {words}")

    def begin(self, clauses=""):
        self.here("CREATE SOURCE @ FROM pg('public.@') INTO @ " + clauses)
        self.is_in("running")

    def is_refused(self, *words, statement="CREATE SOURCE @ FROM pg('@') INTO @"):
        status, _, answer = self.server.sql_answer(self.own(statement))
        assert status in (400, 409) and all(word in answer.decode() for word in words), answer

    def agrees(self, query="SELECT * FROM @ ORDER BY 1, 2"):
        want = self.postgres.table(query.replace("@", self.name))
        becomes(lambda: self.here(query), want, f"the mirror {self.name}")

    def events(self):
        found = [json.loads(event) for event, in self.here("SELECT _value FROM @ ORDER BY _offset")]
        return [tuple(value for name, value in event.items() if name != "ts_ms") for event in found]

    def has_events(self, *want):
        becomes(self.events, list(want), f"the events of {self.name}")

    def pause(self):
        self.here("PAUSE SOURCE @")
        slot, = self.source("slot")
        becomes(lambda: self.there(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{slot}'"), ["f"], slot)
        return slot


def side_by_side(*cases, alone=()):
    """Each case has a connection of its own, and so its own slot."""
    def run(case):
        case(Case(postgres, server, case.__name__, case.__name__))
    with LogicalPostgres() as postgres:
        connections = {case.__name__: postgres.url for case in (*cases, *alone)}
        with Server(env={"WEIR_ALERTS_EVERY": "200ms", **settings(None, **connections)}) as server:
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                list(pool.map(run, cases))
            for case in alone:
                run(case)


@contextlib.contextmanager
def open_transaction(t, statements):
    with subprocess.Popen(t.postgres.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
        print(f"BEGIN; {statements.replace('@', t.name)}; SELECT 'done';", file=session.stdin, flush=True)
        assert session.stdout.readline() == "done\n"
        yield
        print("COMMIT;", file=session.stdin)


def warnings_of(t, statement):
    status, _, body = t.server.sql_answer(t.own(statement), allow_stale=True)
    assert status == 200, body
    return " ".join(json.loads(body).get("warnings", []))


def table_of(t, table, columns):
    return t.here(f"SELECT {columns} FROM sys.source_tables WHERE source = '@' AND target = '@.{table}'")[0]


def table_is(t, table, state, *words):
    def read():
        now, error = table_of(t, table, "state, coalesce(error, '')")
        return now == state and all(word in error for word in words) or (now, error)
    becomes(read, True, f"{table} is {state} with {words}")


def begin(t, tables, clauses=""):
    """The tables are in a schema of the case's name, and their mirrors have that name as their prefix."""
    t.there("CREATE SCHEMA @; SET search_path = @; " + tables)
    warnings = warnings_of(t, "CREATE SOURCE @ FROM pg('@.*') PREFIX @_ " + clauses)
    t.is_in("running")
    return warnings


def agrees(t, table, columns="*"):
    want = t.postgres.table(f"SELECT {columns} FROM {t.name}.{table} ORDER BY 1")
    becomes(lambda: t.here(f"SELECT {columns} FROM @_{table} ORDER BY 1"), want, f"the mirror of {table}")


def columns_of(t, table):
    return [row[0] for row in t.here(f"DESCRIBE @_{table}")]


def verified(t):
    t.here("ALTER SOURCE @ VERIFY")
    read = "SELECT state, missing, extra, changed, differences FROM sys.source_verifications WHERE source = '@'"
    becomes(lambda: t.here(read)[0][0] in ("waiting", "running"), False, "the verification ends")
    *counts, differences = t.here(read)[0]
    return [*counts, sorted((differences or "").splitlines())]


def has_sum(t, view, want):
    becomes(lambda: t.here(f"SELECT total FROM @_{view}"), [[want]], f"the view {view} of {t.name}")


def begin_with_view(t, old_type="int"):
    begin(t, ORDERS.format(old_type))
    t.here("CREATE MATERIALIZED VIEW @_sum AS SELECT sum(total) AS total FROM @_a")
    has_sum(t, "sum", 10)
