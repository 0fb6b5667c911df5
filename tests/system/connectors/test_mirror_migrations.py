"""Migrations that give a name or a number to another column: the mirror and its views must get the right values."""
import concurrent.futures
import contextlib
import json
import os
import random
import signal
import subprocess

import pytest

from support.alerts import send, wait_for_checks
from support.databases import LogicalPostgres
from support.harness import Server
from support.migrations import Application
from support.mirrors import (EQUAL, ORDERS, Case, agrees, begin, begin_with_view, columns_of, has_sum, open_transaction,
                             side_by_side, table_is, table_of, verified)
from support.targets import becomes, settings, stepped_worker, workers_of

REPLACE = ["ALTER TABLE @.a ADD total_new {}; UPDATE @.a SET total_new = total::int + 250",
           "ALTER TABLE @.a DROP total", "ALTER TABLE @.a RENAME total_new TO total"]


def replace_in_steps(t, new_type, after_adding=None):
    """The source sees each statement before the next one comes."""
    t.there(REPLACE[0].format(new_type))
    becomes(lambda: columns_of(t, "a"), ["id", "total", "total_new"], "the new column")
    if after_adding:
        t.here(after_adding)
    t.there(REPLACE[1])
    becomes(lambda: "total was dropped" in (table_of(t, "a", "warning")[0] or ""), True, "the dropped column")
    t.there(REPLACE[2])


def has_followed(t, more=1):
    has_sum(t, "sum", 510)
    t.there(f"INSERT INTO @.a VALUES (3, {more})")
    has_sum(t, "sum", 510 + more)
    table_is(t, "a", "running")
    agrees(t, "a")
    assert verified(t) == EQUAL and table_of(t, "a", "warning") == [None]
    assert t.here("SELECT DISTINCT health FROM sys.health WHERE name IN ('@_a', '@_sum')") == [["current"]]


def same_type(t):
    begin_with_view(t)
    replace_in_steps(t, "bigint", "CREATE MATERIALIZED VIEW @_early AS SELECT sum(total_new) AS total FROM @_a")
    has_followed(t)
    has_sum(t, "early", 511)


def other_type(t):
    begin_with_view(t)
    replace_in_steps(t, "numeric(12, 2)")
    has_followed(t, 0.25)


def in_one_transaction(t):
    begin_with_view(t)
    t.there("; ".join(REPLACE).format("numeric(12, 2)"))
    has_followed(t, 0.25)


def reader_in_the_way(t):
    begin_with_view(t)
    t.here("CREATE STREAM @_clicks (id INTEGER)")
    t.here("CREATE STREAM @_rich AS SELECT c.id, a.total FROM @_clicks c JOIN @_a a ON a.id = c.id")
    replace_in_steps(t, "numeric(12, 2)")
    advice = t.own("DROP STREAM @_rich CASCADE")
    table_is(t, "a", "stopped", advice, t.own("@_rich cannot follow"), t.own("RESUME SOURCE @"))
    t.here(advice)
    t.here("RESUME SOURCE @")
    has_followed(t, 0.25)


def own_table(t):
    t.here("CREATE TABLE @_a (id INTEGER PRIMARY KEY, total INTEGER, total_new INTEGER)")
    begin_with_view(t)
    replace_in_steps(t, "bigint")
    has_sum(t, "sum", 510)
    table_is(t, "a", "running")
    assert verified(t) == EQUAL and "total_new was dropped" in table_of(t, "a", "warning")[0]


def swapped_names(t):
    t.here("CREATE TABLE @_a (id INTEGER PRIMARY KEY, x TEXT, y TEXT)")
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, x text, y text); INSERT INTO a VALUES (1, 'x', 'y')")
    t.there("ALTER TABLE @.a RENAME x TO z; ALTER TABLE @.a RENAME y TO x; ALTER TABLE @.a RENAME z TO y")
    assert verified(t) == ["different", 0, 0, 0, [t.own("column @.a x"), t.own("column @.a y")]]


def reserved_names(t):
    """A sink's table has the key _key, and applications mark soft deletions with _deleted."""
    def has(columns, rows):
        becomes(lambda: columns_of(t, "a"), columns, "the columns")
        becomes(lambda: t.here("SELECT * FROM @_a ORDER BY 1"), rows, "the rows")
    begin(t, "CREATE TABLE a (_key text PRIMARY KEY, _deleted bool, n int);"
             "INSERT INTO a VALUES ('x', true, 1), ('y', false, 2)")
    has(["_own_key", "_own_deleted", "n"], [["x", True, 1], ["y", False, 2]])
    t.there("ALTER TABLE @.a ADD _offset int DEFAULT 7, ADD _headers text; ALTER TABLE @.a RENAME n TO _value;"
            "DELETE FROM @.a WHERE _key = 'y'; INSERT INTO @.a VALUES ('z', true, 3, 8, 'h')")
    becomes(lambda: sorted(columns_of(t, "a")),
            ["_own_deleted", "_own_headers", "_own_key", "_own_offset", "_own_value"], "the new names")
    t.there("ALTER TABLE @.a RENAME _deleted TO gone; ALTER TABLE @.a DROP _headers")
    has(["_own_key", "gone", "_own_value", "_own_offset"], [["x", True, 1, 7], ["z", True, 3, 8]])
    table_is(t, "a", "running")
    assert verified(t) == EQUAL and table_of(t, "a", "warning") == [None]


def test_mirror_migrations_give_reserved_names_a_prefix():
    side_by_side(reserved_names)


@pytest.mark.slow
def test_mirror_migrations_give_readers_the_column_that_takes_a_name():
    side_by_side(same_type, other_type, in_one_transaction, reader_in_the_way, own_table, swapped_names)


def customers_column(t):
    def seen():
        status, _, body = t.server.request("POST", "/v1/sql?customer=4", t.own("SELECT id FROM @_a ORDER BY id"))
        return json.loads(body)["rows"] if status == 200 else status
    begin_with_view(t)
    assert seen() == 400
    t.here("ALTER TABLE @_a SET PER CUSTOMER (total) KEY UNIQUE ACROSS CUSTOMERS")
    t.there("INSERT INTO @.a VALUES (3, 4)")
    becomes(seen, [[1], [3]], "the customer's rows")
    replace_in_steps(t, "bigint")
    has_sum(t, "sum", 764)
    assert seen() == 400
    becomes(lambda: "a migration has changed" in str(t.here("SELECT message FROM sys.conditions")), True, "the alert")
    t.here("ALTER TABLE @_a SET PER CUSTOMER (total) KEY UNIQUE ACROSS CUSTOMERS")
    assert seen() == []


def customers_name_is_taken(t):
    def access():
        return t.here("SELECT access, customer_column FROM sys.customer_access WHERE name = '@_a'")[0]
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, org int, org_new bigint); INSERT INTO a VALUES (1, 4, 5)")
    t.here("ALTER TABLE @_a SET PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS")
    t.there("ALTER TABLE @.a RENAME org TO org_old")
    becomes(access, ["per customer", "org_old"], "the clause follows a rename")
    t.there("ALTER TABLE @.a RENAME org_new TO org")
    becomes(access, ["closed", None], "the mirror closes")
    t.here("ALTER TABLE @_a SET PER CUSTOMER (org_old) KEY UNIQUE ACROSS CUSTOMERS")
    t.there("ALTER TABLE @.a ADD note text")
    becomes(lambda: "note" in columns_of(t, "a"), True, "the next migration")
    assert access() == ["per customer", "org_old"]


def customers_name_is_taken_in_own_table(t):
    t.here("CREATE TABLE @_a (id INTEGER PRIMARY KEY, org INTEGER) PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS")
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, org int); INSERT INTO a VALUES (1, 4)")
    t.there("ALTER TABLE @.a RENAME org TO org_old; ALTER TABLE @.a ADD org int")
    becomes(lambda: t.here("SELECT access FROM sys.customer_access WHERE name = '@_a'"), [["closed"]], "the mirror")
    table_is(t, "a", "running")


def test_mirror_migrations_of_the_customers_column_close_the_mirror():
    side_by_side(customers_column, customers_name_is_taken, customers_name_is_taken_in_own_table)


def constant_defaults(t):
    begin(t, ORDERS.format("int"))
    table_is(t, "a", "running")
    copies = table_of(t, "a", "copies")
    defaults = ["int DEFAULT -5", "text DEFAULT 'it''s, \"so\"'", "text DEFAULT ''", "boolean DEFAULT true",
                "numeric(8, 2) DEFAULT 1.5", "float8 DEFAULT 0.1", "timestamptz DEFAULT now()",
                "date DEFAULT '2020-02-29'", "jsonb DEFAULT '{}'", "bytea DEFAULT 'ab'", "uuid DEFAULT md5('')::uuid"]
    # The mirror gets the columns before it reads the first INSERT.
    t.there("INSERT INTO @.a VALUES (3, 1); ALTER TABLE @.a "
            + ", ".join(f"ADD c{n} {one}" for n, one in enumerate(defaults))
            + "; ALTER TABLE @.a ALTER c0 SET DEFAULT 6; INSERT INTO @.a (id, c1, c3) VALUES (4, NULL, NULL)")
    agrees(t, "a", "id, c0, c1")
    assert verified(t) == EQUAL and table_of(t, "a", "copies") == copies
    t.there("ALTER TABLE @.a ALTER c3 TYPE text, ALTER c0 TYPE numeric, ADD other float8 DEFAULT random()")
    becomes(lambda: "other" in columns_of(t, "a"), True, "the copied column")
    table_is(t, "a", "running")
    assert verified(t) == EQUAL and table_of(t, "a", "copies") > copies


def test_mirror_migrations_need_no_copy_for_a_constant_default():
    side_by_side(constant_defaults)


def dropped_default(t):
    begin(t, ORDERS.format("int"))
    table_is(t, "a", "running")
    t.there("ALTER TABLE @.a ADD fee int DEFAULT 5; INSERT INTO @.a VALUES (3, 1)")
    agrees(t, "a")
    t.here("CREATE MATERIALIZED VIEW @_sum AS SELECT sum(fee) AS total FROM @_a")
    t.there("ALTER TABLE @.a DROP fee; INSERT INTO @.a VALUES (4, 1)")
    agrees(t, "a", "id")
    assert t.here("SELECT fee FROM @_a ORDER BY id") == [[5], [5], [5], [None]]


def later_partition(t):
    begin(t, "CREATE TABLE a (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE b (id int PRIMARY KEY);"
             "CREATE TABLE a1 PARTITION OF a FOR VALUES FROM (0) TO (10); INSERT INTO a VALUES (1)")
    table_is(t, "a", "running")
    # The rows of b delay the source, so the partition comes after the mirror's column and before its second row.
    t.pause()
    t.there("INSERT INTO @.b SELECT generate_series(1, 40000); INSERT INTO @.a VALUES (2);"
            "ALTER TABLE @.a ADD fee int DEFAULT 5")
    t.here("RESUME SOURCE @")
    becomes(lambda: columns_of(t, "a"), ["id", "fee"], "the new column")
    t.there("CREATE TABLE @.a2 PARTITION OF @.a FOR VALUES FROM (10) TO (20)")
    agrees(t, "a")


def test_mirror_migrations_give_a_default_only_to_the_rows_that_have_it():
    side_by_side(dropped_default, later_partition)


def waiting_commit(t):
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, x int, y int); INSERT INTO a VALUES (1, 2, 3);"
             "CREATE TABLE b (id int PRIMARY KEY)")
    table_is(t, "a", "running")
    table_is(t, "b", "running")
    for statement in ("ALTER SYSTEM SET synchronous_commit = local",
                      "ALTER SYSTEM SET synchronous_standby_names = absent", "SELECT pg_reload_conf()", "CHECKPOINT"):
        t.there(statement)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(t.there, "SET synchronous_commit = on; ALTER TABLE @.a DROP x; INSERT INTO @.a VALUES (4, 5);"
                             "INSERT INTO @.b VALUES (1)")
        try:
            becomes(lambda: t.here("SELECT id FROM @_b"), [[1]], "the commit that no session sees yet")
        finally:
            t.there("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
    agrees(t, "a")


def test_mirror_migrations_follow_a_drop_whose_commit_waits_for_a_standby():
    side_by_side(waiting_commit)


def sink_has(t, table, query):
    want = t.postgres.table(query.format(f"{t.name}.a"))
    becomes(lambda: t.postgres.table(query.format(f"{t.name}_{table}_out")), want, f"the sink of {table}")


def add_sink(t, table):
    t.here(f"CREATE SINK @_{table}_out FROM @_{table} INTO pg('@_{table}_out')")


def new_types(t):
    """A view of a view, a star, a stream that only compares the column, and sinks follow each type."""
    begin_with_view(t)
    t.here("CREATE MATERIALIZED VIEW @_all AS SELECT * FROM @_a")
    t.here("CREATE MATERIALIZED VIEW @_top AS SELECT max(total) AS total FROM @_all")
    t.here("CREATE STREAM @_clicks (id INTEGER)")
    t.here("CREATE STREAM @_large AS SELECT c.id FROM @_clicks c JOIN @_a a ON a.id = c.id WHERE a.total > 6")
    t.here("INSERT INTO @_clicks VALUES (2)")
    for table in "a", "all":
        add_sink(t, table)
        sink_has(t, table, "SELECT id, total FROM {} ORDER BY id")
    for kind, value, total, top in [("numeric(10, 2)", "total + 0.25", 10.5, 6.25),
                                    ("numeric(10, 4)", "total", 10.5, 6.25), ("int", "total * 4", 42, 25)]:
        t.there(f"ALTER TABLE @.a ALTER total TYPE {kind} USING {value}")
        own_kind = kind.replace("numeric", "DECIMAL").replace("int", "INTEGER")
        becomes(lambda: t.here("DESCRIBE @_a")[1][1], own_kind, "the type")
        has_sum(t, "sum", total)
        has_sum(t, "top", top)
        for table in "a", "all":
            sink_has(t, table, "SELECT id, total, pg_typeof(total) = 'numeric'::regtype FROM {} ORDER BY id")
    t.here("INSERT INTO @_clicks VALUES (1)")
    becomes(lambda: t.here("SELECT id FROM @_large"), [[1]], "the events after the migration")
    assert verified(t) == EQUAL and t.here("SELECT count(*) FROM sys.sink_errors WHERE sink LIKE '@%'") == [[0]]


def no_null(t):
    """An open transaction holds the copy up, so the time between the migration and the switch can be seen."""
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, size text); INSERT INTO a VALUES (1, 'S'), (2, 'XL')")
    add_sink(t, "a")
    sink_has(t, "a", "SELECT id, size FROM {} ORDER BY id")
    t.pause()
    t.there("ALTER TABLE @.a ALTER size TYPE int USING length(size), ADD tier text DEFAULT 'gold'")
    with open_transaction(t, "INSERT INTO @.a VALUES (4, 4)"):
        t.here("RESUME SOURCE @")
        t.there("INSERT INTO @.a VALUES (3, 3)")
        becomes(lambda: "waits until these transactions" in table_of(t, "a", "warning")[0], True, "the reason")
        assert t.here("SELECT id, size FROM @_a ORDER BY id") == [[1, "S"], [2, "XL"]]
        assert "tier" not in columns_of(t, "a")
    agrees(t, "a")
    sink_has(t, "a", "SELECT id, size, tier FROM {} ORDER BY id")
    assert columns_of(t, "a") == ["id", "size", "tier"]
    assert t.there("SELECT count(*) FROM pg_attribute WHERE attrelid = '@_a_out'::regclass AND attnum > 0") == ["4"]


def new_keys(t):
    begin_with_view(t)
    t.here("CREATE MATERIALIZED VIEW @_all AS SELECT id, total FROM @_a")
    for table in "a", "all":
        add_sink(t, table)
    for migration in ["ALTER id TYPE text USING 'k' || id",
                      "DROP CONSTRAINT a_pkey, ADD n serial PRIMARY KEY; INSERT INTO @.a VALUES ('k1', 0)"]:
        t.there("ALTER TABLE @.a " + migration)
        for table in "a", "all":
            want = t.postgres.table(t.own("SELECT id, total FROM @.a ORDER BY total"))
            becomes(lambda: t.here(f"SELECT id, total FROM @_{table} ORDER BY total"), want, table)
            sink_has(t, table, "SELECT id, total FROM {} ORDER BY total")
    has_sum(t, "sum", 10)
    t.there("ALTER TABLE @.a DROP CONSTRAINT a_pkey")
    table_is(t, "a", "stopped", "has no key")
    t.there("ALTER TABLE @.a ADD PRIMARY KEY (total)")
    table_is(t, "a", "running")
    assert verified(t) == EQUAL


@pytest.mark.slow
def test_mirror_migrations_change_types_and_keys_under_views_and_sinks():
    side_by_side(new_types, no_null, new_keys)


def has_rows(t, query, want):
    """Without ALLOW STALE."""
    becomes(lambda: t.server.sql(t.own(query)), want, query)


def keeps_no_other_type(t, total_type, migration, query, want):
    begin(t, f"CREATE TABLE a (id text PRIMARY KEY, total {total_type}); INSERT INTO a VALUES ('9', 3), ('10', 5)")
    t.here("CREATE STREAM @_clicks (id TEXT)")
    t.here("CREATE STREAM @_rich AS SELECT a.id, a.total FROM @_clicks c LEFT JOIN @_a a ON a.id = c.id")
    t.there("ALTER TABLE @.a ALTER " + migration)
    advice = t.own("DROP STREAM @_rich CASCADE")
    table_is(t, "a", "stopped", "now needs the type INTEGER", advice)
    t.here(advice)
    t.here("RESUME SOURCE @")
    has_rows(t, query, [[want]])


def text_to_integer(t):
    keeps_no_other_type(t, "text", "total TYPE int USING total::int * 2", "SELECT max(total) FROM @_a", 10)


def decimal_to_integer(t):
    keeps_no_other_type(t, "numeric(10, 2)", "total TYPE int", "SELECT sum(total / 2) FROM @_a", 3)


def text_key_to_integer(t):
    keeps_no_other_type(t, "int", "id TYPE int USING id::int", "SELECT max(id) FROM @_a", 10)


def casts_keep_results(t):
    begin(t, ORDERS.format("int"))
    t.here("CREATE STREAM @_clicks (id INTEGER)")
    priced = "STREAM @_priced AS SELECT {} FROM @_clicks c JOIN @_a a ON a.id = c.id"
    t.here("CREATE " + priced.format("a.total"))
    t.here("INSERT INTO @_clicks VALUES (1)")
    has_rows(t, "SELECT * FROM @_priced", [[4]])
    t.there("ALTER TABLE @.a ALTER total TYPE numeric(10, 2) USING total + 1.25")
    table_is(t, "a", "stopped", "CREATE OR REPLACE ... FROM NOW", "old events with today's rows")
    casts = "CAST(a.total AS INTEGER) AS total, CAST(a.total AS DECIMAL(10, 2)) AS price"
    t.here(f"CREATE OR REPLACE {priced.format(casts)} FROM NOW")
    t.here("RESUME SOURCE @")
    has_rows(t, "SELECT total FROM @_a WHERE id = 1", [[5.25]])
    t.here("INSERT INTO @_clicks VALUES (1)")
    has_rows(t, "SELECT * FROM @_priced ORDER BY total", [[4, None], [5, 5.25]])


def test_mirror_migrations_stop_for_a_flow_that_cannot_follow_a_type():
    side_by_side(text_to_integer, decimal_to_integer, text_key_to_integer, casts_keep_results)


def stop_copy_at_last_row(t, migration):
    """The copy's first piece has 256 rows, and the mirror rejects a row of the second one."""
    t.here("CREATE TABLE @_a (id INTEGER PRIMARY KEY, total INTEGER, n INTEGER CHECK (n < 2)) FOLLOW MIGRATIONS ON")
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, total int, n int);"
             "INSERT INTO a SELECT generate_series(1, 300), 1, 1", "ON ERROR STOP")
    t.here("CREATE MATERIALIZED VIEW @_sum AS SELECT sum(total) AS total FROM @_a")
    has_sum(t, "sum", 300)
    t.there(f"ALTER TABLE @.a ALTER {migration}, ALTER n TYPE int USING 1 + id / 300")
    table_is(t, "a", "stopped", "rejects a row")
    t.pause()
    t.there("UPDATE @.a SET n = 1 WHERE id = 300")


@contextlib.contextmanager
def waiting_copy(t):
    with open_transaction(t, "INSERT INTO @.a VALUES (0, 0, 0)"):
        t.here("RESUME SOURCE @")
        becomes(lambda: "waits until these transactions" in table_of(t, "a", "warning")[0], True, "the copy waits")
        yield


def new_values(t):
    stop_copy_at_last_row(t, "total TYPE int USING total * 100")
    with waiting_copy(t):
        for query in "SELECT sum(total) FROM @_a", "SELECT * FROM @_sum":
            t.is_refused("incomplete", "values in column total", statement=query)
        has_rows(t, "SELECT count(id) FROM @_a", [[300]])
    has_rows(t, "SELECT * FROM @_sum", [[30000]])


def same_values(t):
    stop_copy_at_last_row(t, "total TYPE bigint")
    with waiting_copy(t):
        has_rows(t, "SELECT * FROM @_sum", [[300]])


def emptied_for_a_key(t):
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, total int, n int); INSERT INTO a VALUES (1, 4, 1), (2, 6, 1)")
    t.pause()
    t.there("ALTER TABLE @.a DROP CONSTRAINT a_pkey, ADD PRIMARY KEY (n, id)")
    with waiting_copy(t):
        t.is_refused("incomplete", "has changed the rows", statement="SELECT count(*) FROM @_a")
    has_rows(t, "SELECT count(*), sum(total) FROM @_a", [[3, 10]])


def test_mirror_migrations_refuse_readers_of_half_copied_values():
    side_by_side(new_values, same_values, emptied_for_a_key)


def own_cause(t):
    begin_with_view(t)
    t.here("CREATE QUERY @_saved AS SELECT total FROM @_a")
    t.there("ALTER TABLE @.a RENAME total TO total_old; ALTER TABLE @.a ADD total int")
    becomes(lambda: t.own("MATERIALIZED VIEW @_sum") in str(t.server.sql_answer(t.own("SELECT * FROM @_sum"))), True,
            "the view's own cure")


def test_mirror_migrations_tell_a_view_its_own_cure():
    side_by_side(own_cause)


def test_mirror_migrations_raise_no_alert_about_a_new_type():
    """The stream gets its new type after the mirror, so its alert shows that both were checked."""
    with LogicalPostgres() as postgres:
        with Server(env={"WEIR_ALERTS_EVERY": "50ms", **settings(None, pg=postgres.url)}) as server:
            t = Case(postgres, server, "shop")
            begin(t, ORDERS.format("int"))
            send(server, n=1)
            server.sql("CREATE ALERT pace AS SELECT 1 WHERE false EVERY 1s")
            wait_for_checks(server, 3)  # a type is new only if it comes later than the first
            t.there("ALTER TABLE @.a ALTER id TYPE text USING 'k' || id")
            agrees(t, "a")

            def alerts():
                send(server, n="one")
                return t.here("SELECT object FROM sys.alerts WHERE name = 'sys.field_type' AND object <> ''")
            becomes(lambda: ["s.n"] in alerts(), True, "the stream's alert")
            assert alerts() == [["s.n"]]


def targets_of(t):
    targets = t.here("SELECT target FROM sys.source_tables WHERE source = '@' ORDER BY 1")
    return [name.split(".")[1] for name, in targets]


def other_tables(t):
    begin(t, "; ".join(f"CREATE TABLE {name} (id int PRIMARY KEY); INSERT INTO {name} VALUES (1)" for name in "abc"),
          "EXCEPT ('@.c')")
    t.here("ALTER SOURCE @ ADD TABLE '@.c', DROP TABLE '@.b'")
    assert columns_of(t, "c") == ["id"] and t.own("EXCEPT ('@.b')") in t.source("statement")[0]
    becomes(lambda: targets_of(t), ["a", "c"], "the tables")
    t.there("INSERT INTO @.b VALUES (2); ALTER TABLE @.c ADD v int; INSERT INTO @.c VALUES (2, 2)")
    agrees(t, "c")
    assert t.here("SELECT id FROM @_b") == [[1]] and table_of(t, "a", "copies") == [1]
    t.is_refused("has rows", "OVERWRITE", statement="ALTER SOURCE @ ADD TABLE '@.b'")
    t.is_refused("no table left", statement="ALTER SOURCE @ DROP TABLE '@.*'")
    file = os.path.join(t.postgres.folder, "pipeline.sql")
    with open(file, "w") as out:
        out.write(t.own("CREATE SOURCE @ FROM pg('@.a', '@.b') PREFIX @_ OVERWRITE ON REPLACE COPY"))
    for words in [], ["--dry-run"]:
        done = t.server.cli("apply", file, *words)
        assert done.returncode == 0, done.stdout + done.stderr
    agrees(t, "b")
    assert targets_of(t) == ["a", "b"]
    t.there("ALTER TABLE @.b ADD w int DEFAULT 3")
    agrees(t, "b", "id, w")

    t.here("CREATE VIEW @_reader AS SELECT id FROM @_a")
    t.there("DROP TABLE @.a")
    table_is(t, "a", "stopped", "has no table")
    assert verified(t) == ["different", 0, 0, 0, [t.own("stopped @.a")]]
    t.here("DROP VIEW @_reader")
    table_is(t, "a", "retired")
    t.there("CREATE TABLE @.a (v text, id int PRIMARY KEY); INSERT INTO @.a VALUES ('new', 5)")
    agrees(t, "a", "id, v")
    t.there("DROP TABLE @.a")
    t.here("DROP TABLE @_a")
    becomes(lambda: targets_of(t), ["b"], "the tables")
    assert verified(t) == EQUAL and t.source("warning") == [None]


def next_source(t):
    begin(t, "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
    t.here("ALTER TABLE @_b SET FOLLOW MIGRATIONS OFF")
    t.here("DROP SOURCE @")
    t.there("ALTER TABLE @.a ADD v int DEFAULT 1; ALTER TABLE @.b ADD v int")
    t.here("CREATE SOURCE @ FROM pg('@.*') PREFIX @_ OVERWRITE")
    agrees(t, "a")
    t.is_in("running")
    assert columns_of(t, "b") == ["id"]
    assert [table_of(t, name, "follows_migrations") for name in "ab"] == [[True], [False]]
    t.here("ALTER TABLE @_b SET FOLLOW MIGRATIONS ON")
    t.there("ALTER TABLE @.b ADD w int")
    becomes(lambda: columns_of(t, "b"), ["id", "w"], "the new column")


def column_list(t):
    if int(t.there("SHOW server_version_num")[0]) < 150000:
        return
    t.there("CREATE SCHEMA @; CREATE TABLE @.a (id int PRIMARY KEY, email text, city text, zip text);"
            "INSERT INTO @.a VALUES (1, 'secret', 'Bern', '3000'); CREATE PUBLICATION @_keyless FOR TABLE @.a (city)")
    t.is_refused("column list", "lacks id", statement="CREATE SOURCE @ FROM pg('@.a') PUBLICATION '@_keyless'")
    t.there("DROP PUBLICATION @_keyless; CREATE PUBLICATION @ FOR TABLE @.a (id, city)")
    t.here("CREATE SOURCE @ FROM pg('@.*') PUBLICATION '@' PREFIX @_")
    t.is_in("running")
    t.there("UPDATE @.a SET city = 'Basel'; INSERT INTO @.a VALUES (2, 'secret', 'Chur', '7000')")
    agrees(t, "a", "id, city")
    assert columns_of(t, "a") == ["id", "city"] and verified(t) == EQUAL
    t.there("ALTER PUBLICATION @ SET TABLE @.a (id, zip)")
    agrees(t, "a", "id, zip")
    assert columns_of(t, "a") == ["id", "zip"]


def values_and_advice(t):
    warnings = begin(t, "CREATE TYPE mood AS ENUM ('ok');"
                        "CREATE TABLE a (code char(4) PRIMARY KEY, name char(20), m mood);"
                        "INSERT INTO a VALUES ('en', 'English'); CREATE TABLE pairs (x int NOT NULL, y int NOT NULL);"
                        "CREATE UNIQUE INDEX \"Both\" ON pairs (x, y)")
    assert "as plain text here: m" in warnings and 'REPLICA IDENTITY USING INDEX "Both"' in warnings, warnings
    t.there("INSERT INTO @.a VALUES ('de', ' German'), ('x', ''); DELETE FROM @.a WHERE code = 'x'")
    becomes(lambda: t.here("SELECT code, name FROM @_a ORDER BY 1"), [["de", " German"], ["en", "English"]], "the rows")
    assert verified(t) == EQUAL


def keys_of_events(t):
    t.there("CREATE TABLE @ (id int, mail text, v int, PRIMARY KEY (id, mail)); INSERT INTO @ VALUES (1, 'a', 0)")
    t.here("CREATE STREAM @ (op TEXT, id INTEGER FROM KEY '$.id') PARTITIONS 1 MASK ('$.after.mail' AS HASH, "
           "'$.before.mail' AS HASH)")
    t.here("CREATE MATERIALIZED VIEW @_n AS SELECT id, count(*) AS n FROM @ GROUP BY id")
    t.begin()
    t.there("UPDATE @ SET v = 1; DELETE FROM @; TRUNCATE @")
    becomes(lambda: t.here("SELECT op, id FROM @ ORDER BY _offset"), [["r", 1], ["u", 1], ["d", 1], ["t", None]],
            "the events")
    (key, mail), = t.here("SELECT DISTINCT _key, (SELECT _value ->> '$.after.mail' FROM @ WHERE op = 'r') "
                          "FROM @ WHERE id = 1")
    assert json.loads(key) == {"id": 1, "mail": mail} and mail != "a"
    assert t.here("SELECT n FROM @_n WHERE id = 1") == [[3]]


def keys_of_late_events(t):
    """The source reads each change when the table already has another key."""
    t.there("CREATE TABLE @ (shop text, id int, v int, PRIMARY KEY (shop, id))")
    t.here("CREATE STREAM @ (op TEXT, v INTEGER FROM '$.after.v') PARTITIONS 8")
    t.begin("FROM NOW")
    t.pause()
    for statement in ["INSERT INTO @ VALUES ('a', 1, 1)", "ALTER TABLE @ REPLICA IDENTITY FULL", "UPDATE @ SET v = 2",
                      "ALTER TABLE @ RENAME shop TO store", "UPDATE @ SET v = 3"]:
        t.there(statement)
    t.here("RESUME SOURCE @")

    def keys():
        return [json.loads(key or "null") for key, in t.here("SELECT _key FROM @ ORDER BY v")]
    want = [{"shop": "a", "id": 1}] * 2 + [{"store": "a", "id": 1}]
    becomes(keys, want, "the keys")
    assert t.here("SELECT count(DISTINCT _partition) FROM @") == [[1]]
    t.pause()
    t.there("ALTER TABLE @ REPLICA IDENTITY DEFAULT; UPDATE @ SET v = 4")
    t.there("ALTER TABLE @ DROP CONSTRAINT @_pkey, ADD PRIMARY KEY (id); UPDATE @ SET v = 5")
    t.here("RESUME SOURCE @")
    becomes(keys, want + [{"store": "a", "id": 1}, {"id": 1}], "the keys")


def first_sources_at_once(t):
    """The slot waits for the open transaction, and the source says so."""
    t.there("CREATE SCHEMA @; CREATE TABLE @.a (id int PRIMARY KEY); CREATE TABLE @.b (id int PRIMARY KEY)")
    with open_transaction(t, "INSERT INTO @.a VALUES (1)"), concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda name: t.here(f"CREATE SOURCE @_{name} FROM pg('@.{name}') PREFIX @_"), "ab"))
        waiting = "SELECT count(*) > 0 FROM sys.sources WHERE name LIKE '@%' AND warning LIKE '%waits until%'"
        becomes(lambda: t.here(waiting), [[1]], "the reason")
    agrees(t, "a")
    assert t.here("SELECT count(DISTINCT slot) FROM sys.sources WHERE name LIKE '@%'") == [[1]]
    assert t.there("SELECT count(*) FROM pg_replication_slots WHERE slot_name LIKE 'weir_@%'") == ["1"]


@pytest.mark.slow
def test_mirror_migrations_change_the_tables_of_a_source():
    side_by_side(other_tables, next_source, column_list, values_and_advice, keys_of_events, keys_of_late_events,
                 alone=[first_sources_at_once])


@pytest.mark.slow
def test_mirror_migrations_from_a_generator_survive_kills():
    """SEED and MIGRATIONS choose others."""
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        def restart():
            server.kill()
            server.start()
        chance = random.Random(int(os.environ.get("SEED", 1)))
        application = Application(postgres, server.sql, chance)
        application.open()
        for _ in range(int(os.environ.get("MIGRATIONS", 12))):
            application.migrate(chance.choice([restart, application.wait_until_seen, lambda: None]))
            application.check()
        restart()
        application.check()


def test_mirror_migrations_know_a_new_column_although_the_next_table_ends_the_run():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "shop")
        begin(t, ORDERS.format("int") + "; CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (1)")
        agrees(t, "a")
        agrees(t, "b")
        workers = workers_of(server.process.pid)
        for worker in workers:
            os.kill(worker, signal.SIGSTOP)
        t.there("ALTER TABLE @.a ADD first_name int")
        t.here("DROP TABLE @_b")
        for worker in workers:
            os.kill(worker, signal.SIGCONT)
        becomes(lambda: columns_of(t, "a"), ["id", "total", "first_name"], "the new column")
        t.there("ALTER TABLE @.a RENAME first_name TO second_name")
        becomes(lambda: columns_of(t, "a"), ["id", "total", "second_name"], "the renamed column")


@pytest.mark.costly
def test_mirror_migrations_know_their_columns_after_a_kill_right_after_the_alter():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "shop")
        begin_with_view(t)
        for change, seen, later_change, last in [
                ("ADD next int", "total next", "RENAME next TO added", "total added"),
                ("RENAME total TO price", "price added", "RENAME price TO total", "total added"),
                # The source adds a staging column, and the kill comes after it has renamed that column.
                ("ADD luck float8 DEFAULT random()", "total added luck", "DROP luck", "total added")]:
            with stepped_worker(server) as run_until:
                t.there("ALTER TABLE @.a " + change)
                run_until(lambda: columns_of(t, "a")[1:], seen.split(), change)
                t.there(f"ALTER TABLE @.a {later_change}; UPDATE @.a SET total = total + 1, added = total")
            becomes(lambda: columns_of(t, "a")[1:], last.split(), later_change)
            agrees(t, "a")
            becomes(lambda: table_of(t, "a", "state, warning"), ["running", None], "the mirror")
        has_sum(t, "sum", 16)


@pytest.mark.costly
def test_mirror_migrations_match_columns_by_name_after_a_dump_and_restore():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "shop")
        t.there("CREATE TABLE @ (id int PRIMARY KEY, gone text, a text, b text); ALTER TABLE @ DROP gone;"
                "INSERT INTO @ VALUES (1, 'a', 'b')")
        oid = t.there("SELECT '@'::regclass::oid")
        t.begin()
        t.here("CREATE MATERIALIZED VIEW seen AS SELECT id, a FROM @")
        t.pause()
        dump = subprocess.run([os.path.join(postgres.programs, "pg_dump"), "--no-publications", postgres.address],
                              check=True, capture_output=True).stdout
        postgres.crash()
        os.rename(os.path.join(postgres.folder, "data"), os.path.join(postgres.folder, "old"))
        postgres.initialize()
        postgres.start()
        postgres.create_user()
        subprocess.run(postgres.psql(), input=dump, check=True, capture_output=True)
        assert t.there("SELECT '@'::regclass::oid") == oid
        t.here("RESUME SOURCE @ FROM BEGINNING")
        t.is_in("running")
        t.there("INSERT INTO @ VALUES (2, 'a2', 'b2')")
        becomes(lambda: t.here("SELECT * FROM seen ORDER BY id"), [[1, "a"], [2, "a2"]], "the view")
        t.agrees()
        assert t.source("warning") == [None]
