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
from support.sinks import respects_its_table
from support.targets import STREAM, PostgresTarget, becomes, events, settings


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
        becomes(lambda: "has no column for id" in create(), True, "the answer")
        server.post("s", events([1]))
        becomes(table.rows, [(1, 0, None)], "the row")

        server.sql("CREATE SINK keyed FROM s INTO out('keyed') KEY (id)")
        assert b"without KEY" in server.sql_answer("ALTER SINK keyed RESEND MISSING EVENTS")[2]
