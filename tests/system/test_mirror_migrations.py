"""Migrations that give a name or a number to another column: the mirror and its views must get the right values."""
import os
import subprocess

from harness import Server
from targets import becomes, settings
from test_mirror_sources import agrees, begin, columns_of, table_is, table_of, verified
from test_mirrors import Case, LogicalPostgres, side_by_side

ORDERS = "CREATE TABLE a (id int PRIMARY KEY, total {}); INSERT INTO a VALUES (1, 4), (2, 6)"
REPLACE = ["ALTER TABLE @.a ADD total_new {}; UPDATE @.a SET total_new = total::int + 250",
           "ALTER TABLE @.a DROP total", "ALTER TABLE @.a RENAME total_new TO total"]
EQUAL = ["equal", 0, 0, 0, []]


def has_sum(t, view, want):
    becomes(lambda: t.here(f"SELECT total FROM @_{view}"), [[want]], f"the view {view} of {t.name}")


def begin_with_view(t, old_type="int"):
    begin(t, ORDERS.format(old_type))
    t.here("CREATE MATERIALIZED VIEW @_sum AS SELECT sum(total) AS total FROM @_a")
    has_sum(t, "sum", 10)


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


def test_mirror_migrations_give_readers_the_column_that_takes_a_name():
    side_by_side(same_type, other_type, in_one_transaction, reader_in_the_way, own_table, swapped_names)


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
        postgres.run("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C")
        postgres.start()
        subprocess.run(postgres.psql(), input=dump, check=True, capture_output=True)
        assert t.there("SELECT '@'::regclass::oid") == oid
        t.here("RESUME SOURCE @ FROM BEGINNING")
        t.is_in("running")
        t.there("INSERT INTO @ VALUES (2, 'a2', 'b2')")
        becomes(lambda: t.here("SELECT * FROM seen ORDER BY id"), [[1, "a"], [2, "a2"]], "the view")
        t.agrees()
        assert t.source("warning") == [None]
