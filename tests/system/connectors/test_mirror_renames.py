"""Sources through renamed and dropped tables, names that another column takes, and copies into a stream of changes."""
import re

import pytest

from support.mirrors import (CHANGES, EQUAL, ORDERS, begin, begin_with_view, columns_of, has_sum, side_by_side,
                             table_is, table_of, verified, warnings_of)
from support.targets import becomes

SWAP = ["ALTER TABLE @.a ADD total_new int; UPDATE @.a SET total_new = total + 250",
        "ALTER TABLE @.a RENAME total TO total_old", "ALTER TABLE @.a RENAME total_new TO total"]


def has_tables(t, *want):
    read = "SELECT target || ' ' || relation || ' ' || state FROM sys.source_tables WHERE source = '@' ORDER BY 1"
    becomes(lambda: t.here(read), [[t.own(one)] for one in want], f"the tables of {t.name}")


def health_is(t, name, want):
    """Returns its message."""
    read = f"SELECT health, message FROM sys.health WHERE name = '@_{name}'"
    becomes(lambda: t.here(read)[0][0], want, f"the health of {t.name}_{name}")
    return t.here(read)[0][1]


def renamed(t):
    begin_with_view(t)
    t.there("ALTER TABLE @.a RENAME TO b; ALTER TABLE @.b ADD note text; INSERT INTO @.b VALUES (3, 1)")
    has_sum(t, "sum", 11)
    has_tables(t, "@.b @_a running")
    t.pause()
    t.there("CREATE SCHEMA @_2; ALTER TABLE @.b SET SCHEMA @_2; CREATE VIEW @.b AS TABLE @_2.b;"
            "INSERT INTO @.b VALUES (4, 1)")
    t.here("RESUME SOURCE @")
    has_sum(t, "sum", 12)
    has_tables(t, "@_2.b @_a running")
    assert verified(t) == EQUAL and t.here("SELECT copies FROM sys.source_tables WHERE source = '@'") == [[1]]
    t.here("ALTER SOURCE @ DROP TABLE '@.*', ADD TABLE '@_2.b'")
    t.there("INSERT INTO @.b VALUES (5, 1)")
    has_sum(t, "sum", 13)


def renamed_away(t):
    begin_with_view(t)
    t.there("ALTER TABLE @.a RENAME TO old")
    has_tables(t, "@.old @_a running")
    t.there("CREATE TABLE @.next (id int PRIMARY KEY, total int); INSERT INTO @.next VALUES (1, 7)")
    has_tables(t, "@.next @_next running", "@.old @_a running")
    t.there("ALTER TABLE @.next RENAME TO a")
    has_tables(t, "@.a @_a stopped", "@.next @_next retired", "@.old @_old running")
    table_is(t, "a", "stopped", "was replaced")
    t.here("RESUME SOURCE @")
    has_sum(t, "sum", 7)


def renamed_with_into(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY)")
    t.begin()
    t.there("ALTER TABLE @ RENAME TO @_2")
    has_tables(t, "public.@_2 @ running")
    t.here("RESUME SOURCE @ FROM BEGINNING")
    t.there("INSERT INTO @_2 VALUES (1)")
    becomes(lambda: t.here("SELECT id FROM @"), [[1]], "the mirror")


def dropped(t):
    begin(t, ORDERS.format("int") + "; CREATE TABLE b (id int PRIMARY KEY); CREATE TABLE c (id int PRIMARY KEY)")
    t.here("CREATE MATERIALIZED VIEW @_view AS SELECT count(*) AS n FROM @_b")
    t.here("CREATE QUERY @_query AS SELECT id FROM @_c")
    t.there("DROP TABLE @.a, @.b, @.c")
    has_tables(t, "@.a @_a retired", "@.b @_b stopped", "@.c @_c stopped")
    assert "dropped_query reads" in table_of(t, "c", "error")[0]
    assert "is retired" in warnings_of(t, "SELECT * FROM @_a") and t.here("SELECT sum(total) FROM @_a") == [[10]]
    t.here("DROP MATERIALIZED VIEW @_view")
    t.here("DROP QUERY @_query")
    has_tables(t, "@.a @_a retired", "@.b @_b retired", "@.c @_c retired")
    assert t.source("state, warning") == ["running", None] and verified(t) == EQUAL
    becomes(lambda: t.here("SELECT name FROM sys.alerts WHERE object LIKE '%@%' AND state = 'firing'"), [], "no alarm")
    assert t.server.metric('weir_unhealthy_relations{health="stopped"}') == 0
    t.there("CREATE TABLE @.a (id int PRIMARY KEY)")
    table_is(t, "a", "stopped", "was replaced")


@pytest.mark.costly
def test_mirror_renames_of_tables_are_followed_and_dropped_ones_retire():
    side_by_side(renamed, renamed_away, renamed_with_into, alone=[dropped])


def swap_at_once(t):
    begin_with_view(t)
    t.there("; ".join(SWAP))
    becomes(lambda: columns_of(t, "a"), ["id", "total_old", "total"], "the columns")
    assert "VIEW swap_at_once_sum with total in the place of total_old" in health_is(t, "sum", "incomplete")
    assert "KEEP COLUMN" in warnings_of(t, "SELECT * FROM @_sum")
    t.here("CREATE OR REPLACE MATERIALIZED VIEW @_sum AS SELECT sum(total) AS total FROM @_a")
    has_sum(t, "sum", 510)
    health_is(t, "sum", "current")


def swap_in_steps(t):
    begin_with_view(t)
    t.there("; ".join(SWAP[:2]))
    becomes(lambda: columns_of(t, "a"), ["id", "total_old", "total_new"], "the columns")
    health_is(t, "sum", "current")
    t.here("CREATE MATERIALIZED VIEW @_meant AS SELECT sum(total_old) AS total FROM @_a")
    t.there(SWAP[2])
    message = health_is(t, "sum", "incomplete")
    health_is(t, "meant", "current")
    t.here(message.split("To keep the old one: ")[1])
    health_is(t, "sum", "current")
    has_sum(t, "sum", 10)


def swap_under_a_plain_view(t):
    begin(t, ORDERS.format("int"))
    t.here("CREATE VIEW @_sum AS SELECT sum(total) AS total FROM @_a")
    t.there("; ".join(SWAP))
    becomes(lambda: "KEEP COLUMN" in warnings_of(t, "SELECT * FROM @_sum"), True, "the warning")


def swap_under_a_saved_query(t):
    begin(t, ORDERS.format("int"))
    t.here("CREATE QUERY @_sum AS SELECT sum(total) AS total FROM @_a")
    t.there("; ".join(SWAP))
    assert t.own("saved query @_sum still reads") in health_is(t, "a", "incomplete")


def swap_in_an_own_table(t):
    t.here("CREATE TABLE @_a (id INTEGER PRIMARY KEY, total INTEGER)")
    begin_with_view(t)
    t.there("; ".join(SWAP))
    for statement in re.findall("ALTER TABLE [^;]*", health_is(t, "sum", "incomplete")):
        t.here(statement)
    t.here("CREATE OR REPLACE MATERIALIZED VIEW @_sum AS SELECT sum(total) AS total FROM @_a")
    has_sum(t, "sum", 510)
    health_is(t, "sum", "current")


def composite(t):
    begin(t, "CREATE TYPE part AS (x int); CREATE TYPE whole AS (p part, y int);"
             "CREATE TABLE a (id int PRIMARY KEY, v whole); INSERT INTO a VALUES (1, ROW(ROW(1), 2))")
    for change in "whole ADD ATTRIBUTE z int", "part ADD ATTRIBUTE z int", "whole DROP ATTRIBUTE y":
        t.there("ALTER TYPE @." + change)
        becomes(lambda: t.here("SELECT v FROM @_a"), [t.there("SELECT v FROM @.a")], change)


@pytest.mark.costly
def test_mirror_renames_of_columns_warn_the_readers_whose_name_is_taken():
    side_by_side(swap_at_once, swap_in_steps, swap_under_a_plain_view, swap_under_a_saved_query, swap_in_an_own_table,
                 composite)


def begin_changes(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, total int, a text); INSERT INTO @ VALUES (1, 300, 'x')")
    t.here("CREATE STREAM @ " + CHANGES)
    t.begin()


def copies_after(t, migration):
    """The table's next name shows that the source has seen the migration."""
    (name,), = t.here("SELECT target FROM sys.source_tables WHERE source = '@'")
    t.there(f"ALTER TABLE {name} {migration}; ALTER TABLE {name} RENAME TO {name.split('.')[1]}_")
    has_tables(t, f"{name}_ @ running")
    return t.here("SELECT count(*) FROM @ WHERE op = 'r'")[0][0]


def counted(t):
    begin_changes(t)
    view = "CREATE MATERIALIZED VIEW @_{} AS SELECT count(*) AS total FROM @ {}"
    for name, where, warns in [("a", "", True), ("b", "WHERE op <> 'd'", True), ("c", "WHERE op <> 'r'", False),
                               ("d", "WHERE op IN ('c', 'u') AND after IS NOT NULL", False)]:
        assert ("ON MIGRATION CONTINUE" in warnings_of(t, view.format(name, where))) == warns, where
    assert "ON MIGRATION CONTINUE" in warnings_of(t, "CREATE SINK @_out FROM @ INTO pg('@_out')")
    assert [copies_after(t, "RENAME a TO b"), copies_after(t, "ADD c int")] == [1, 2]
    t.here("ALTER SOURCE @ ON MIGRATION CONTINUE")
    assert t.source("statement")[0].endswith("ON MIGRATION CONTINUE")
    assert "MIGRATION" not in warnings_of(t, view.format("e", "")) and copies_after(t, "ADD d int") == 2
    t.is_refused("INTO a stream", statement="CREATE SOURCE @_2 FROM pg('public.*') ON MIGRATION CONTINUE")


def kept(t):
    begin_changes(t)
    assert "MIGRATION" not in warnings_of(t, "CREATE TABLE @_last AS SELECT after.id AS id, after.c AS c FROM @ "
                                             "PRIMARY KEY (id)")
    assert [copies_after(t, "RENAME a TO b"), copies_after(t, "RENAME b TO c")] == [1, 2]
    becomes(lambda: t.here("SELECT c FROM @_last"), [["x"]], "the table")


def test_mirror_renames_copy_into_a_stream_only_for_a_reader_that_needs_it():
    side_by_side(counted, kept)
