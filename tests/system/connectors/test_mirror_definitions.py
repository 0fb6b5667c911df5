"""Which mirrors `weir definitions` prints, and what a new server makes of them."""
import re

from support.applying import applies, definitions, edited, matches_its_definitions
from support.databases import LogicalPostgres
from support.harness import Server
from support.mirrors import Case, agrees, begin, columns_of
from support.targets import becomes, settings

CHANGES = {"renamed": "RENAME COLUMN price TO cents", "added": "ADD COLUMN note TEXT",
           "retyped": "ALTER COLUMN price TYPE TEXT", "checked": "ALTER COLUMN price SET CHECK (price > 0)"}
KINDS = ("CREATE TABLE kinds (a uuid, b numeric(10), c numeric, d numeric(12, 2), e timestamptz, f timestamp(3),"
         'g date, h time, i jsonb, j bytea, k bool, "L m" float8, _key text, PRIMARY KEY (b, a));')


def test_definitions_print_the_mirrors_that_differ_from_new_ones():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "s")
        begin(t, KINDS + "".join(f"CREATE TABLE {name} (id int PRIMARY KEY, price int, n int);"
                                 f"INSERT INTO {name} VALUES (1, 4, 1);" for name in (*CHANGES, "migrated")))
        for name in (*CHANGES, "migrated"):
            agrees(t, name)
        t.there("ALTER TABLE @.migrated RENAME price TO cost;"
                "ALTER TABLE @.migrated ADD z int DEFAULT 7, ALTER n TYPE boolean USING n > 0")
        becomes(lambda: sorted(columns_of(t, "migrated")), ["cost", "id", "n", "z"], "the migration")
        agrees(t, "migrated", "id, cost, n, z")
        becomes(lambda: "CREATE TABLE" in definitions(server), False, "no mirror is printed")
        for name, change in CHANGES.items():
            t.here(f"ALTER TABLE @_{name} {change}")
        t.here("CREATE VIEW v AS SELECT cents FROM @_renamed")
        script = matches_its_definitions(server)
        assert sorted(re.findall(r"CREATE TABLE s_(\w+)", script)) == sorted(CHANGES)
        t.here("ALTER TABLE @_migrated RENAME COLUMN cost TO amount")
        printed = server.cli("definitions")
        assert re.search(rb"column amount of s_migrated would get no values.*'\$\.cost'", printed.stderr), printed
        script = edited(printed.stdout.decode(), "amount INTEGER BITS 32 FROM '$.price'",
                        "amount INTEGER BITS 32 FROM '$.cost'")
        t.here("DROP SOURCE @")
        with Server(env=settings(None, pg=postgres.url)) as new:
            applies(new, script)
            becomes(lambda: new.sql("SELECT cents FROM v"), [[4]], "the renamed column")
            becomes(lambda: new.sql("SELECT amount, n, z FROM s_migrated"), [[4, True, 7]], "the migrated columns")
            assert applies(new, script) == []


def test_definitions_keep_a_dropped_column_of_a_mirror_away_from_a_new_server():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "s")
        begin(t, "CREATE TABLE a (id int PRIMARY KEY, email text); INSERT INTO a VALUES (1, 'ann@example.com')")
        agrees(t, "a")
        t.here("ALTER TABLE @_a DROP COLUMN email")
        script = matches_its_definitions(server)
        assert "FOLLOW MIGRATIONS OFF" in script and "dropped column email" in script, script
        t.here("DROP SOURCE @")
        with Server(env=settings(None, pg=postgres.url)) as new:
            applies(new, script)
            becomes(lambda: new.sql("SELECT * FROM s_a"), [[1]], "the copy")
