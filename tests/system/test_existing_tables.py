"""The one scenario for each kind of sink that has a table. tests/interop/existing_tables.py runs it for the others.

The other system's own tools make the table `theirs`. It requires `n`, which has 32 bits, and `owner`, which the stream
lacks. It also has `extra`, and is partitioned by `g`. These are the calls of such a table:

    columns()      the names, types and constraints, as a dict
    rows()         n, g and extra of each row
    allow_owner()  follows the sink's advice. It is None if the system gives every column a default
    backup()       returns a function that restores the table
"""
import json

from support.harness import Server
from support.targets import STREAM, Folder, PostgresTarget, becomes, events, settings
from test_after_restore import warnings_of
from test_http_sinks import server_of_format_5
from test_sink_options import verify


def sink_says(server, column, part, name="a"):
    becomes(lambda: part in (text := server.sql(f"SELECT {column} FROM sys.sinks WHERE name = '{name}'")[0][0] or "")
            or text, True, f"{column} of {name}")


def respects_its_table(target, table):
    with Server(env=settings(getattr(target, "folder", None), out=target.url)) as server:
        def has(*ranges):
            becomes(lambda: sorted(table.rows()), [(n, n // 40, None) for part in ranges for n in part], "the rows")
            becomes(lambda: server.sql("SELECT state, lag FROM sys.sinks"), [["running", 0]], "the sink")

        def warns(of_loss):
            becomes(lambda: "a RESEND MISSING EVENTS" in str(server.sql("SELECT warning FROM sys.sinks")), of_loss,
                    "the warning")
        columns = table.columns()
        server.sql(STREAM)
        server.post("s", events(range(50)))
        target.stop()
        server.sql("CREATE SINK a FROM s INTO out" + target.into("theirs"))
        target.start()
        if table.allow_owner:
            sink_says(server, "state || error", "requires a value in the column owner, which s does not have")
            assert (table.columns(), table.rows()) == (columns, [])
            table.allow_owner()
            columns = table.columns()
            server.sql("RESUME SINK a")
        has(range(50))

        server.post("s", events([-1], n=2**31) + events([-2], n=None))
        becomes(lambda: server.sql("SELECT dead_letters, lag FROM sys.sinks"), [[2, 0]], "too wide, and NULL")
        restore = table.backup()
        server.post("s", events(range(50, 70)))
        has(range(70))
        warns(False)

        # The sink goes on, so the gap is in the middle.
        restore()
        server.post("s", events(range(70, 90)))
        has(range(50), range(70, 90))
        warns(True)
        server.kill()
        server.start()
        server.post("s", events(range(90, 100)))
        has(range(50), range(70, 100))
        warns(True)
        for _ in range(2):
            server.sql("ALTER SINK a RESEND MISSING EVENTS")
            has(range(100))
            warns(False)
        server.post("s", events([100]))
        has(range(101))
        assert verify(server, "a")["missing"] == 2

        # A start notices it without any new event. This time the rows are meant to be gone.
        server.sql("PAUSE SINK a")
        restore()
        server.sql("RESUME SINK a")
        warns(True)
        server.sql("ALTER SINK a DISCARD MISSING EVENTS")
        warns(False)
        server.sql("RESUME SINK a")
        server.post("s", events([101]))
        has(range(50), [101])
        warns(False)
        assert columns.items() <= table.columns().items()


class PostgresTable:
    def __init__(self, postgres):
        self.run = postgres.rows
        self.run("CREATE TABLE theirs (n int NOT NULL, g smallint, ts timestamp, owner text NOT NULL, extra text, "
                 "_partition int, _offset bigint) PARTITION BY LIST (g); "
                 "CREATE TABLE first PARTITION OF theirs FOR VALUES IN (0); "
                 "CREATE TABLE others PARTITION OF theirs DEFAULT")

    def columns(self):
        return dict(line.split("|", 1) for line in self.run(
            "SELECT attname, atttypid, attnotnull FROM pg_attribute WHERE attrelid = 'theirs'::regclass"))

    def rows(self):
        return [tuple(json.loads(line)) for line in self.run("SELECT json_build_array(n, g, extra) FROM theirs")]

    def allow_owner(self):
        self.run("ALTER TABLE theirs ALTER owner SET DEFAULT 'shop'")

    def backup(self):
        self.run("CREATE TABLE saved AS TABLE theirs")
        return lambda: self.run("TRUNCATE theirs; INSERT INTO theirs TABLE saved")


def test_existing_table_of_postgres_is_respected():
    with PostgresTarget() as postgres:
        respects_its_table(postgres, PostgresTable(postgres))


def test_existing_table_is_read_by_create_and_a_trigger_may_fill_it():
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        table = PostgresTable(postgres)
        server.sql(STREAM)

        def create():  # on a busy machine, CREATE may answer before the sink has started
            server.sql("DROP SINK IF EXISTS a")
            return warnings_of(server, "CREATE SINK a FROM s INTO out('theirs')")
        becomes(lambda: "has stopped: the table \"theirs\" requires a value" in create(), True, "the answer")
        postgres.rows("CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS "
                      "'BEGIN NEW.owner = 1; RETURN NEW; END'; "
                      "CREATE TRIGGER fill BEFORE INSERT ON first FOR EACH ROW EXECUTE FUNCTION fill()")
        becomes(lambda: "has no column for id" in create(), True, "the answer")
        server.post("s", events([1]))
        becomes(table.rows, [(1, 0, None)], "the row")

        server.sql("CREATE SINK keyed FROM s INTO out('keyed') KEY (id)")
        assert b"without KEY" in server.sql_answer("ALTER SINK keyed RESEND MISSING EVENTS")[2]


def test_existing_table_gets_missing_events_only_from_format_7_on():
    with Folder() as files, server_of_format_5(files.folder, settings(None, out=files.url)) as server:
        server.sql(STREAM)
        server.sql("CREATE SINK a FROM s INTO out('t') FORMAT ICEBERG")
        assert b"needs data format 7" in server.sql_answer("ALTER SINK a RESEND MISSING EVENTS")[2]
