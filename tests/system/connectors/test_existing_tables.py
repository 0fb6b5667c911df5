"""The one scenario for each kind of sink that has a table. tests/interop/existing_tables.py runs it for the others.

The other system's own tools make the table `theirs`. It requires `n`, which has 32 bits, and `owner`, which the stream
lacks. It also has `extra`, and is partitioned by `g`. These are the calls of such a table:

    columns()      the names, types and constraints, as a dict
    rows()         n, g and extra of each row
    allow_owner()  follows the sink's advice. It is None if the system gives every column a default
    backup()       returns a function that restores the table
"""
import json

import pytest

from support.harness import Server
from support.restores import warnings_of
from support.sinks import has_written, respects_its_table, sink_says, verify
from support.targets import STREAM, Folder, PostgresTarget, becomes, events, iceberg_table, settings


class PostgresTable:
    def __init__(self, postgres):
        self.run = postgres.rows
        self.run("CREATE TABLE theirs (n int NOT NULL, g smallint, ts timestamp, owner text NOT NULL, extra text, "
                 "id text, _partition int, _offset bigint) PARTITION BY LIST (g); "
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


@pytest.mark.costly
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
        assert "has stopped" not in create()
        server.post("s", events([1]))
        becomes(table.rows, [(1, 0, None)], "the row")

        server.sql("CREATE SINK keyed FROM s INTO out('keyed') KEY (id)")
        assert b"without KEY" in server.sql_answer("ALTER SINK keyed RESEND MISSING EVENTS")[2]


def test_existing_table_that_would_lose_values_stops_a_new_sink():
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        postgres.rows("CREATE TABLE t (user_id text, price numeric(9, 1), at date DEFAULT '2026-01-01')")
        server.sql("CREATE STREAM s (userId TEXT, price DECIMAL(9, 2))")
        server.sql("INSERT INTO s VALUES ('u', 1.26)")
        relation = "s"
        for why in "no column for userId, and nothing fills its own user_id.", "its values would be rounded":
            server.sql(f"CREATE SINK a FROM {relation} INTO out('t')")
            sink_says(server, "error", why)
            advice = server.sql("SELECT error FROM sys.sinks")[0][0].split("a derived stream of ")[1]
            assert postgres.rows("TABLE t") == []
            server.sql("DROP SINK a")
            relation += "s"
            server.sql(f"CREATE STREAM {relation} AS {advice}")
        server.sql(f"CREATE SINK a FROM {relation} INTO out('t')")
        becomes(lambda: postgres.rows("TABLE t"), ["|1.3|2026-01-01"], "the row")


def test_a_sink_gives_a_local_timestamp_no_zone():
    with PostgresTarget() as postgres, Folder() as files, \
            Server(env=settings(None, out=postgres.url, lake=files.url)) as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, wall TIMESTAMP LOCAL, at TIMESTAMP)")
        server.sql("INSERT INTO t VALUES (1, '2026-03-01 12:00:00', '2026-03-01 12:00:00')")
        server.sql("CREATE SINK a FROM t INTO out('t')")
        server.sql("CREATE SINK b FROM t INTO lake('t') FORMAT ICEBERG EVERY 10ms")
        for name in "ab":
            has_written(server, name, 1)
            assert verify(server, name) == {}
        assert postgres.rows("SET timezone = 'Asia/Tokyo'; SELECT wall, at FROM t")[-1:] == [
            "2026-03-01 12:00:00|2026-03-01 21:00:00+09"]
        fields = iceberg_table(files.path + "/t")["schemas"][-1]["fields"]
        assert [field["type"] for field in fields] == ["long", "timestamp", "timestamptz"]
