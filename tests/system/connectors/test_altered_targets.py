"""A PostgreSQL table that its owner alters, or gives other types. tests/interop/altered_tables.py has other systems."""
import json

import pytest

from support.altered_targets import follows_its_owner, keeps_meanings, notes_of
from support.databases import LogicalPostgres
from support.harness import Server
from support.sinks import has_written, sink_says, verify
from support.targets import PostgresTarget, becomes, settings


class PostgresOwner:
    follows_ids = guesses_renames = False
    integers = "smallint", "int", "bigint"

    def __init__(self, postgres):
        self.run = postgres.rows

    def create(self, table, columns, keyed):
        own = "PRIMARY KEY (id)" if keyed else "_partition int, _offset bigint"
        self.run(f"CREATE TABLE {table} ({', '.join(map(' '.join, columns.items()))}, {own})")

    def rename(self, table, pairs):
        self.run(";".join(f"ALTER TABLE {table} RENAME {old} TO {new}" for old, new in pairs))

    def drop(self, table, column):
        self.run(f"ALTER TABLE {table} DROP {column}")

    def add(self, table, column):
        self.run(f"ALTER TABLE {table} ADD {column} text")

    def retype(self, table, column, kind):
        self.run(f"ALTER TABLE {table} ALTER {column} TYPE {kind}")

    def rows(self, table):
        return [json.loads(line) for line in self.run(f"SELECT to_json(x) FROM {table} x")]

    def texts(self, table, columns):
        return self.run(f"SET TimeZone = 'UTC'; SELECT {', '.join(columns)} FROM {table}")[0].split("|")


def serving(postgres):
    return Server(env=settings(None, out=postgres.url))


@pytest.mark.costly
def test_postgres_sink_follows_the_owner_of_its_table():
    with PostgresTarget() as postgres:
        follows_its_owner(postgres, PostgresOwner(postgres))


def test_postgres_verify_takes_all_digits_of_a_large_real_as_the_same_number():
    with PostgresTarget() as postgres, serving(postgres) as server:
        postgres.rows("CREATE TABLE large (a text, b jsonb, c numeric)")
        server.sql("CREATE STREAM s (a REAL, b REAL, c REAL)")
        server.post("s", json.dumps(dict.fromkeys("abc", 2.0**62)))
        server.sql("CREATE SINK a FROM s INTO out('large')")
        has_written(server, "a", 1)
        assert [float(text) for text in postgres.rows("SELECT * FROM large")[0].split("|")] == [2.0**62] * 3
        assert verify(server, "a") == {}


def test_postgres_sink_writes_a_number_as_seconds_and_says_so():
    with PostgresTarget() as postgres, serving(postgres) as server:
        postgres.rows("CREATE TABLE waits (took interval)")
        server.sql("CREATE STREAM s (took INTEGER)")
        server.post("s", '{"took": 90}')
        server.sql("CREATE SINK a FROM s INTO out('waits')")
        has_written(server, "a", 1)
        assert postgres.rows("SELECT * FROM waits") == ["00:01:30"]
        assert "reads a number as seconds" in server.sql("SELECT warning FROM sys.sinks")[0][0]


def test_postgres_sink_keeps_the_meaning_of_each_pair_of_types():
    uuid = "00112233-4455-6677-8899-aabbccddeeff"
    with PostgresTarget() as postgres:
        postgres.rows("CREATE TYPE mood AS ENUM ('true', '12'); CREATE DOMAIN span AS interval(0)")
        notes = keeps_meanings(postgres, PostgresOwner(postgres), {
            "INTEGER": {"int": "1700000000", "numeric(12, 2)": "1700000000.00", "real": "1.7e+09", "oid": "1700000000",
                        "text": "1700000000", "jsonb": "1700000000", "timestamptz": "2023-11-14 22:13:20+00"},
            "REAL": {"float8": "1.25", "numeric(3, 1)": "1.3", "money": "$1.25", "varchar(9)": "1.25", "json": "1.25"},
            "DECIMAL(9, 2)": {"numeric": "-12.75", "real": "-12.75", "text": "-12.75", "jsonb": "-12.75"},
            "BOOLEAN": {"boolean": "t", "smallint": "1", "text": "true", "jsonb": "true", "mood": "true"},
            "TEXT": {"int": "12", "char(3)": "12 ", "name": "12", "bytea": "\\x3132", "mood": "12", "xml": "12"},
            "TIMESTAMP": {"timestamptz": "2026-03-01 23:30:00.25+00", "timestamp(0)": "2026-03-01 23:30:00",
                          "date": "2026-03-01", "bigint": "1772407800250", "text": "2026-03-01T23:30:00.250Z",
                          "jsonb": '"2026-03-01T23:30:00.250Z"'},
            "TIMESTAMP(6)": {"timestamp": "1969-12-31 23:59:59.000001", "date": "1969-12-31"},
            "DATE": {"date": "2026-03-01", "timestamp": "2026-03-01 00:00:00", "jsonb": '"2026-03-01"'},
            "TIME": {"time": "23:30:00.25", "interval": "23:30:00.25"},
            "INTERVAL": {"interval": "-25:00:00.5", "span": "-25:00:01", "int": "-90000500", "text": "-90000500"},
            "UUID": {"uuid": uuid, "text": uuid},
            "JSON": {"jsonb": "[1, 2]", "int[]": "{1,2}"},
            "BLOB": {"bytea": "\\x01ff", "text": "\\x01ff", "jsonb": '"Af8="'},
        }, [("INTERVAL", "time"), ("INTERVAL", "interval day"), ("BOOLEAN", "xid")])
        assert "only as exactly as the type numeric(3,1) holds" in notes
        assert "only after the sink's own conversion to the type integer[]" in notes


def test_a_difference_of_times_is_a_duration_and_verify_compares_meanings():
    with PostgresTarget() as postgres, serving(postgres) as server:
        postgres.rows("CREATE TABLE v (g int PRIMARY KEY, took interval, total numeric)")
        server.sql("CREATE STREAM s (g INTEGER, at TIMESTAMP)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT g, max(at) - min(at) AS took, count(*) AS total FROM s "
                   "GROUP BY g")
        server.sql("INSERT INTO s VALUES (1, '2026-01-01T00:00:00Z'), (1, '2026-01-01T00:01:30Z')")
        server.sql("CREATE SINK a FROM v INTO out('v')")
        becomes(lambda: postgres.rows("TABLE v"), ["1|00:01:30|2"], "the row")
        postgres.rows("UPDATE v SET total = 2.00, took = interval '1 day' - interval '23:58:30'")
        assert (verify(server, "a"), notes_of(server, "a")) == ({}, "")
        postgres.rows("UPDATE v SET took = '25:00:00'")
        assert verify(server, "a") == {"changed": 1, "differences": ["changed 1"]}


def test_verify_finds_a_value_that_the_target_misreads_and_says_what_it_left_unchecked():
    with PostgresTarget() as postgres, serving(postgres) as server:
        postgres.rows("CREATE TABLE s (n oid, c \"char\", _partition int, _offset bigint)")
        server.sql("CREATE STREAM s (n INTEGER, c TEXT) PARTITIONS 1")
        server.sql("INSERT INTO s VALUES (1, 'a')")
        server.sql("CREATE SINK a FROM s INTO out('s')")
        has_written(server, "a", 1)
        server.sql("ALTER STREAM s ADD COLUMN later INTEGER DEFAULT 1")
        assert server.cli("sink", "verify", "a").returncode == 7  # the row was written without that column
        server.sql("INSERT INTO s VALUES (2, 'b', 2)")
        has_written(server, "a", 2)
        server.sql("DELETE FROM s WHERE n = 1")
        assert "1 row unchecked: only in the target" in notes_of(server, "a")
        assert server.cli("sink", "verify", "a").returncode == 7
        assert server.sql("SELECT state FROM sys.sink_verifications") == [["unchecked"]]

        server.sql("INSERT INTO s VALUES (3, 'cut', 3), (-1, 'c', 3)")  # an oid wraps around
        has_written(server, "a", 3)
        assert verify(server, "a")["differences"] == ["changed 0:3", "missing 0:2"]
        assert "column n: values change their meaning in the type oid" in notes_of(server, "a")


def test_postgres_sink_matches_names_after_a_dump_and_after_a_resume():
    with PostgresTarget() as postgres, serving(postgres) as server:
        def send(row, want):
            server.sql(f"INSERT INTO t VALUES ({row})")
            becomes(lambda: want in postgres.rows("TABLE t"), True, want)
        postgres.rows("CREATE TABLE t (gone int, id int PRIMARY KEY, a int, b int); ALTER TABLE t DROP gone")
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b INTEGER)")
        server.sql("CREATE SINK a FROM t INTO out('t')")
        send("1, 2, 3", "1|2|3")
        postgres.rows("CREATE TABLE copy (LIKE t INCLUDING ALL); INSERT INTO copy TABLE t; DROP TABLE t; "
                      "ALTER TABLE copy RENAME TO t")
        send("2, 3, 4", "2|3|4")
        postgres.rows("ALTER TABLE t ADD wide bigint; ALTER TABLE t RENAME a TO old; ALTER TABLE t RENAME wide TO a")
        send("3, 4, 5", "3||5|4")

        postgres.rows("ALTER TABLE t RENAME b TO c")
        server.sql("INSERT INTO t VALUES (4, 5, 6)")
        sink_says(server, "state || error", "b is now c")
        server.sql("RESUME SINK a")
        send("5, 6, 7", "5|||6")
        sink_says(server, "warning", "no column for b")


def test_a_pass_frees_unique_values_first_and_deletes_no_row_that_stays():
    with PostgresTarget() as postgres, serving(postgres) as server:
        def while_paused(*statements):
            for statement in "PAUSE SINK a", *statements, "RESUME SINK a":
                server.sql(statement)

        def has(*want):
            becomes(lambda: postgres.rows("SELECT * FROM t ORDER BY id"), list(want), "the rows")
        postgres.rows("CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE, boss int REFERENCES t); "
                      "CREATE TABLE notes (id int REFERENCES t ON DELETE CASCADE)")
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, email TEXT, boss INTEGER)")
        server.sql("INSERT INTO t VALUES (1, 'a', NULL), (2, 'b', NULL), (3, 'c', 2)")
        server.sql("CREATE SINK a FROM t INTO out('t') ON ERROR STOP")
        has("1|a|", "2|b|", "3|c|2")
        postgres.rows("INSERT INTO notes VALUES (3)")
        while_paused("DELETE FROM t WHERE id = 1", "INSERT INTO t VALUES (4, 'a', NULL)")
        has("2|b|", "3|c|2", "4|a|")
        while_paused("DELETE FROM t WHERE id = 2", "UPDATE t SET boss = 4 WHERE id = 3")
        has("3|c|4", "4|a|")

        while_paused("INSERT OR REPLACE INTO t VALUES (3, 'a', 4), (4, 'c', NULL)")
        sink_says(server, "error", "DEFERRABLE INITIALLY DEFERRED")
        postgres.rows("ALTER TABLE t DROP CONSTRAINT t_email_key, ADD UNIQUE (email) DEFERRABLE INITIALLY DEFERRED")
        has("3|a|4", "4|c|")
        assert postgres.rows("TABLE notes") == ["3"]


def test_a_running_sink_does_not_read_its_table_and_names_the_one_that_it_may_not_create():
    with PostgresTarget() as postgres:
        postgres.rows("CREATE USER app; CREATE TABLE s (n int, _partition int, _offset bigint); "
                      "GRANT ALL ON s TO app; ALTER USER app SET log_statement = 'all'")
        with Server(env=settings(None, out=postgres.database.url_of("app"))) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            server.sql("CREATE SINK a FROM s INTO out('s')")
            sink_says(server, "error", "while the sink created weir_sinks")
            statement = server.sql("SELECT error FROM sys.sinks")[0][0].split("that table: ")[1]
            postgres.rows(statement + "; GRANT SELECT, INSERT, UPDATE ON weir_sinks TO app")
            for n in range(1, 4):
                server.sql(f"INSERT INTO s VALUES ({n})")
                has_written(server, "a", n)
        with open(postgres.folder + "/log") as log:
            assert "SELECT count(*)" not in log.read()


def test_a_source_outwaits_autovacuum():
    with LogicalPostgres() as postgres, serving(postgres) as server:
        postgres.rows("CREATE TABLE t (id int PRIMARY KEY) WITH (autovacuum_vacuum_cost_delay = 100, "
                      "autovacuum_vacuum_cost_limit = 1); INSERT INTO t SELECT generate_series(1, 100000); "
                      "DELETE FROM t WHERE id > 1")
        postgres.rows("ALTER SYSTEM SET autovacuum_naptime = 1")
        postgres.rows("SELECT pg_reload_conf()")
        becomes(lambda: postgres.rows("SELECT relid::regclass FROM pg_stat_progress_vacuum"), ["t"], "autovacuum")
        server.sql("CREATE SOURCE t FROM out('public.t') INTO t")
        becomes(lambda: server.sql("SELECT id FROM t"), [[1]], "the mirror")
        with open(postgres.folder + "/log") as log:
            assert "canceling autovacuum task" in log.read()
