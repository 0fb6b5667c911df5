"""A PostgreSQL source against a real PostgreSQL. Cases that need no restart share one, and run side by side."""
import os
import shutil
import subprocess

import pytest

from support.databases import LogicalPostgres
from support.harness import Server, wait_for
from support.mirrors import CHANGES, LARGE, Case, open_transaction, side_by_side
from support.sharded import Sharded
from support.targets import becomes, settings
from support.three_nodes import Cluster


def keys_and_truncate(t):
    t.there("CREATE TABLE @ (a int, b text, v text, PRIMARY KEY (b, a) INCLUDE (v));"
            "INSERT INTO @ VALUES (1, 'x', E'tab\\t\\\\N\\n'), (2, '', NULL), (3, 'x', 'ü'); "
            "CREATE TABLE @_child () INHERITS (@); INSERT INTO @_child VALUES (9, 'not', 'ours')")
    t.begin()
    assert "inherit from it are left out: keys_and_truncate_child" in t.source("warning")[0]
    t.there("UPDATE @_child SET a = 8; DROP TABLE @_child; UPDATE @ SET a = 7 WHERE a = 1; DELETE FROM @ WHERE a = 3")
    t.agrees()
    t.there("INSERT INTO @ VALUES (4, 'y', ''); TRUNCATE @; INSERT INTO @ VALUES (2, '', 'again')")
    t.agrees()
    t.is_refused("already the mirror", statement="CREATE SOURCE second FROM pg('@') INTO @")


def stream_of_changes(t):
    t.there(f"CREATE TABLE @ (id int PRIMARY KEY, n int, doc text); INSERT INTO @ VALUES (1, 0, {LARGE})")
    t.here("CREATE STREAM @ " + CHANGES)
    t.begin()
    doc = t.postgres.table(f"SELECT {LARGE}")[0][0]
    t.there("UPDATE @ SET n = 1; UPDATE @ SET id = 2; DELETE FROM @; INSERT INTO @ VALUES (3); TRUNCATE @;"
            "ALTER TABLE @ REPLICA IDENTITY FULL; INSERT INTO @ VALUES (4); UPDATE @ SET n = 5")
    empty = {"n": None, "doc": None}
    t.has_events(("r", None, {"id": 1, "n": 0, "doc": doc}), ("u", None, {"id": 1, "n": 1}, ["doc"]),
                 ("d", {"id": 1}, None), ("c", None, {"id": 2, "n": 1}, ["doc"]), ("d", {"id": 2}, None),
                 ("c", None, {"id": 3, **empty}), ("t", None, None), ("c", None, {"id": 4, **empty}),
                 ("u", {"id": 4, **empty}, {"id": 4, "n": 5, "doc": None}))


def unchanged_values(t):
    row = f"0, {LARGE}, to_jsonb({LARGE}), {LARGE}::bytea, string_to_array({LARGE}, 'a')"
    t.there("CREATE TABLE @ (id int PRIMARY KEY, n int, t text, j jsonb, b bytea, a text[]);"
            f"INSERT INTO @ VALUES (1, {row}), (2, {row})")
    t.begin()
    read = "SELECT t, j, b, a FROM @ ORDER BY id"
    becomes(lambda: len(t.here(read)), 2, "the copy")
    first = t.here(read)[0]
    t.there(f"INSERT INTO @ VALUES (3, {row}); UPDATE @ SET n = 1 WHERE id = 3; UPDATE @ SET id = 4 WHERE id = 1;"
            "UPDATE @ SET n = n + 1; UPDATE @ SET id = 1 WHERE id = 4")
    t.agrees("SELECT id, n, t FROM @ ORDER BY id")
    assert t.here(read) == [first] * 3 and None not in first
    t.pause()
    t.here("DELETE FROM @ WHERE id = 2")
    t.there("UPDATE @ SET n = 9 WHERE id = 2")
    t.here("RESUME SOURCE @")
    t.agrees("SELECT id, n, t FROM @ ORDER BY id")  # the missing values are selected by key


def no_key(t):
    t.is_refused("has no table")
    t.there("CREATE TABLE @ (id int); INSERT INTO @ VALUES (1)")
    t.is_refused("REPLICA IDENTITY")
    t.there("ALTER TABLE @ ADD CONSTRAINT k PRIMARY KEY (id) DEFERRABLE")
    t.is_refused("REPLICA IDENTITY")
    t.there("UPDATE @ SET id = 2; ALTER TABLE @ DROP CONSTRAINT k, REPLICA IDENTITY FULL")
    t.is_refused("into a stream")
    t.is_refused("FROM BEGINNING", statement="CREATE SOURCE @ FROM pg('@') INTO @ FROM NOW")
    t.here("CREATE STREAM @ " + CHANGES)
    t.begin("FROM NOW")
    t.there("DELETE FROM @")
    t.has_events(("d", {"id": 2}, None))


def partitions(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v text) PARTITION BY RANGE (id);"
            "CREATE TABLE @_a PARTITION OF @ FOR VALUES FROM (0) TO (10);"
            "CREATE TABLE @_b (v text, id int NOT NULL); ALTER TABLE @ ATTACH PARTITION @_b DEFAULT;"
            "INSERT INTO @ VALUES (1, 'a'), (2, 'b'), (11, 'c'); ALTER TABLE @_a REPLICA IDENTITY NOTHING")
    t.is_refused("partitions_a has no key")
    t.there("ALTER TABLE @_a REPLICA IDENTITY DEFAULT")
    t.begin()
    for change in "UPDATE @ SET id = 12 WHERE id = 2; INSERT INTO @_b VALUES ('d', 13)", "TRUNCATE @_a":
        t.there(change)
        t.agrees()


def json_nulls(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, doc jsonb, kept jsonb); INSERT INTO @ VALUES (1, NULL, 'null')")
    t.here("CREATE TABLE @ (id INTEGER PRIMARY KEY, doc JSON, kept TEXT)")
    t.begin()
    assert t.source("warning") == [None]
    t.there("INSERT INTO @ VALUES (2, 'null', NULL)")
    becomes(lambda: t.source("warning"),
            ["column doc has NULL where PostgreSQL has a JSON null. To keep those, drop it here and add it as TEXT"],
            "a warning")
    t.here("ALTER TABLE @ DROP COLUMN doc")
    t.here("ALTER TABLE @ ADD COLUMN doc TEXT")
    becomes(lambda: t.here("SELECT doc, kept FROM @ ORDER BY id"), [[None, "null"], ["null", None]], "the texts")
    becomes(lambda: t.source("warning"), [None], "no warning")


def test_a_mirror_warns_of_a_json_null_and_keeps_it_as_text():
    side_by_side(json_nulls)


def new_columns(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED);"
            "INSERT INTO @ VALUES (1), (2)")
    t.here("CREATE TABLE @ (id INTEGER PRIMARY KEY, tier TEXT)")
    t.begin()
    assert t.source("warning") == ["column tier gets no values from PostgreSQL; "
                                   "column twice is left out, because it is generated. Compute it in a view"]
    t.there("ALTER TABLE @ ADD COLUMN tier text DEFAULT 'gold', ADD COLUMN more int DEFAULT 7")
    t.agrees("SELECT id, tier FROM @ ORDER BY id")
    t.there("ALTER TABLE @ ALTER COLUMN tier TYPE text USING upper(tier)")
    t.agrees("SELECT id, tier FROM @ ORDER BY id")
    assert "column more is left out" in t.source("warning")[0]
    t.here("DROP TABLE @")
    t.here("RESUME SOURCE @ FROM BEGINNING")
    t.agrees("SELECT id, tier, more FROM @ ORDER BY id")


def migrations(t):
    t.there("""CREATE TYPE @_state AS ENUM ('new'); CREATE DOMAIN @_states AS @_state[];
        CREATE TABLE "My.""@" (id int PRIMARY KEY, code int NOT NULL CONSTRAINT @_code UNIQUE, s @_states);
        INSERT INTO "My.""@" VALUES (1, 1, '{new}'), (2, 2, NULL); CREATE VIEW @ AS TABLE "My.""@" """)
    t.here("""CREATE SOURCE @ FROM pg('public."My.""@"') INTO @""")
    t.agrees("SELECT id, code FROM @ ORDER BY id")
    t.there("ALTER TYPE @_state RENAME VALUE 'new' TO 'open'")
    becomes(lambda: t.here("SELECT s ->> 0 FROM @ WHERE id = 1"), [["open"]], "the renamed value")
    t.there("""ALTER TABLE "My.""@" REPLICA IDENTITY USING INDEX @_code; UPDATE @ SET id = 3 WHERE id = 1;
        DELETE FROM @ WHERE id = 2; ALTER TABLE "My.""@" REPLICA IDENTITY DEFAULT""")
    t.agrees("SELECT id, code FROM @ ORDER BY id")


def stream_misses_nothing(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v text); INSERT INTO @ VALUES (1), (2);"
            "INSERT INTO @ VALUES (3, repeat('x', 34000000))")
    t.here("CREATE STREAM @ " + CHANGES)
    t.here("CREATE SOURCE @ FROM pg('@') INTO @")
    t.is_in("stopped", "32 MiB")
    t.there("DELETE FROM @ WHERE id > 1; ALTER TABLE @ DROP COLUMN v")
    t.here("RESUME SOURCE @")
    seen = [("d", {"id": 2}, None), ("d", {"id": 3}, None), ("r", None, {"id": 1})]
    t.has_events(*seen)
    t.pause()
    t.there("INSERT INTO @ VALUES (4); ALTER TABLE @ ADD COLUMN n int DEFAULT 7; DELETE FROM @ WHERE id = 1")
    t.here("RESUME SOURCE @")
    seen += [("c", None, {"id": 4}), ("d", {"id": 1}, None), ("r", None, {"id": 4, "n": 7})]
    t.has_events(*seen)
    t.there("UPDATE @ SET n = 8")
    t.has_events(*seen, ("u", None, {"id": 4, "n": 8}))


def rejected_rows(t):
    """They also interrupt a copy and a large transaction at a known place."""
    def insert(first, last):
        t.there(f"INSERT INTO @ SELECT n, repeat('x', 1000), {last} - n FROM generate_series({first}, {last}) n")
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v text, n int)")
    insert(1, 1500)
    t.here("CREATE TABLE @ (id INTEGER PRIMARY KEY, v TEXT, n INTEGER CHECK (n <> 0))")
    t.here("CREATE SOURCE @ FROM pg('@') INTO @")
    t.is_in("stopped", "rejects a row", '{"id":1500}')
    becomes(lambda: t.here("SELECT count(*) > 100 FROM @"), [[1]], "the rows before it")
    t.there("DELETE FROM @ WHERE id <= 100 OR n = 0")
    t.here("RESUME SOURCE @")
    t.is_in("running")
    t.agrees("SELECT count(*), sum(id) FROM @")
    insert(2001, 7000)
    stored = 'SELECT count(*), count(DISTINCT id) FROM "@ (changes)" WHERE id > 2000'
    t.is_in("stopped", '{"id":7000}')
    becomes(lambda: t.here(stored), [[4999, 4999]], "the rows before it")
    t.here("RESUME SOURCE @")
    t.is_in("stopped", '{"id":7000}')
    assert t.here(stored) == [[4999, 4999]] and t.here("SELECT count(*) FROM @_dead_letters") == [[0]]
    t.here("RESUME SOURCE @ ON ERROR CONTINUE")
    t.is_in("running")
    assert t.here("SELECT n FROM @ WHERE id = 7000") == [[None]] and t.source("refused") == [1]


def values_of_types(t):
    t.there("CREATE DOMAIN @_cents AS bigint; CREATE TYPE @_mood AS ENUM ('ok');"
            "CREATE TABLE @ (id numeric, at timestamptz, n numeric(30, 2), f float8, ts timestamp, d date, ok bool,"
            "a text[], m @_cents[], j json, b bytea, e @_mood, i interval, PRIMARY KEY (id, at))")
    row = """INSERT INTO @ VALUES (1234567890123456789012345{}, '2026-03-05 09:15:00.123456+01',
        1234567890123456789012345678.91, 0.1, '2026-03-05 08:15:00.000001', '2026-03-05', true,
        ARRAY['a "b"', NULL, 'NULL', ''], '[0:1][1:1]={{{{9007199254740993}},{{NULL}}}}', E'{{"a":\\n1}}', '\\x00ff',
        'ok', '1 day 2 hours')"""
    t.there(row.format(1))
    t.begin()
    t.there(row.format(2))
    want = ('{"id":1234567890123456789012345%d,"at":"2026-03-05T08:15:00.123456Z","n":1234567890123456789012345678.91,'
            '"f":0.1,"ts":"2026-03-05T08:15:00.000001Z","d":"2026-03-05","ok":true,"a":["a \\"b\\"",null,"NULL",""],'
            '"m":[[9007199254740993],[null]],"j":{"a": 1},"b":"AP8=","e":"ok","i":93600000}')
    becomes(lambda: t.here('SELECT _value FROM "@ (changes)" ORDER BY _offset'), [[want % 1], [want % 2]], "the rows")
    assert t.here('SELECT id, at FROM @ ORDER BY id') == [
        [int(f"1234567890123456789012345{last}"), "2026-03-05T08:15:00.123456Z"] for last in (1, 2)]
    t.there("""UPDATE @ SET ts = 'infinity', f = 'NaN'""")
    t.is_in("stopped", "rejects a row")
    for key, state in ("REAL", ["stopped", "id must be DECIMAL"]), ("TEXT", ["running"]):
        t.here('DROP TABLE @')
        t.here(f'CREATE TABLE @ (id {key}, at TEXT, f TEXT, ts TEXT, PRIMARY KEY (id, at))')
        t.here('RESUME SOURCE @ FROM BEGINNING')
        t.is_in(*state)
    assert t.here('SELECT f, ts FROM @') == [["NaN", "infinity"]] * 2


def lost_slots(t):
    def copies_again(*words):
        t.is_in("stopped", *words, "RESUME SOURCE lost_slots FROM BEGINNING")
        t.here("RESUME SOURCE @ FROM BEGINNING")
        t.is_in("running")
        t.agrees()
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (1), (2), (3)")
    t.begin()
    for row, call, words in [(1, "pg_drop_replication_slot('{}')", "is gone"),
                             (2, "pg_replication_slot_advance('{}', pg_current_wal_lsn())", "is ahead")]:
        slot = t.pause()
        t.there(f"DELETE FROM @ WHERE id = {row}")
        t.there("SELECT " + call.format(slot))
        t.here("RESUME SOURCE @")
        copies_again(words)
    t.there("DROP TABLE @; CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (4)")
    t.is_in("stopped", "was replaced", "RESUME SOURCE lost_slots")
    t.here("RESUME SOURCE @")
    t.is_in("running")
    t.agrees()
    t.here("DROP SOURCE @")
    assert t.there(f"SELECT 1 FROM pg_replication_slots WHERE slot_name = '{slot}' UNION "
                   f"SELECT 1 FROM pg_publication WHERE pubname = '{slot}'") == []


@pytest.mark.slow
def test_mirrors_keep_every_row_and_value():
    side_by_side(lost_slots, stream_misses_nothing, rejected_rows, new_columns, values_of_types,
                 keys_and_truncate, stream_of_changes, unchanged_values, no_key, partitions, migrations)


def is_unpublished(t, slot):
    becomes(lambda: t.there(f"SELECT 1 FROM pg_publication_tables WHERE pubname = '{slot}'"), [], "the publication")
    t.there("UPDATE @ SET v = v + 1; DELETE FROM @ WHERE id = 1")


def loses_its_key(t):
    t.there("CREATE TABLE @ (id int CONSTRAINT @_key PRIMARY KEY, v int); INSERT INTO @ VALUES (1, 0), (2, 0)")
    t.begin()
    slot, = t.source("slot")
    for pauses in False, True:
        if pauses:
            t.pause()
        t.there("ALTER TABLE @ DROP CONSTRAINT @_key")
        is_unpublished(t, slot)
        t.is_in("stopped", "has no key", "RESUME SOURCE")
        t.there("ALTER TABLE @ ADD CONSTRAINT @_key PRIMARY KEY (id)")
        t.here("RESUME SOURCE @")
        t.is_in("running")
        t.agrees()
    t.there("ALTER TABLE @ RENAME TO @_old")
    t.there("ALTER TABLE @_old REPLICA IDENTITY NOTHING; CREATE VIEW @ AS TABLE @_old")
    t.is_in("stopped", "has no key")
    is_unpublished(t, slot)


def gains_a_partition_without_a_key(t):
    t.there("CREATE TABLE @ (id int, v int) PARTITION BY RANGE (id); ALTER TABLE @ REPLICA IDENTITY FULL")
    t.here("CREATE STREAM @ " + CHANGES)
    t.begin()
    t.there("CREATE TABLE @_a PARTITION OF @ DEFAULT; INSERT INTO @ VALUES (1, 0)")
    is_unpublished(t, *t.source("slot"))
    t.is_in("stopped", "_a has no key")


def generated_columns(t):
    """Only PostgreSQL 18 and later refuse these UPDATEs, and have virtual columns."""
    t.there("CREATE TABLE @ (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (v * 2) STORED, v int);"
            "ALTER TABLE @ REPLICA IDENTITY FULL; INSERT INTO @ (id, v) VALUES (1, 0), (2, 0), (3, 0)")
    t.here("CREATE TABLE @ (id INTEGER PRIMARY KEY, twice INTEGER, v INTEGER)")
    t.begin()
    t.there("UPDATE @ SET v = 1; DELETE FROM @ WHERE id = 3")
    t.agrees("SELECT id, v FROM @ ORDER BY id")
    assert t.source("written") == [3 + 4] and t.here("SELECT count(twice) FROM @") == [[0]]
    if int(t.there("SHOW server_version_num")[0]) < 180000:
        return
    slot = t.pause()
    t.there(f"ALTER PUBLICATION {slot} SET (publish_generated_columns = none)")  # as version 0.3 made it
    becomes(lambda: t.there(f"SELECT pubgencols FROM pg_publication WHERE pubname = '{slot}'"), ["s"], "the option")
    t.there("ALTER TABLE @ ADD COLUMN thrice int GENERATED ALWAYS AS (v * 3) VIRTUAL")
    is_unpublished(t, slot)
    t.is_in("stopped", "virtual column thrice")
    t.is_refused("virtual column thrice", statement="RESUME SOURCE @ FROM BEGINNING")


def is_copied_after(t, migration):
    def copies():
        return t.here("SELECT copies FROM sys.source_tables WHERE source = '@'")[0][0]

    def confirms():
        end, = t.there("SELECT pg_current_wal_lsn()")
        becomes(lambda: t.there(f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots "
                                f"WHERE slot_name = '{slot}'"), ["t"], "the slot")
    before, (slot,) = copies(), t.source("slot")
    t.there(migration)
    for _ in range(2):  # an idle source confirms only when it has inspected the table
        t.there("SELECT pg_logical_emit_message(true, 'test', '')")
        confirms()
    t.is_in("running")
    t.agrees("SELECT id, v FROM @ ORDER BY id")
    return copies() > before


def harmless_migrations(t):
    t.there("CREATE TYPE @_state AS ENUM ('new'); CREATE TABLE @ (id int PRIMARY KEY, v varchar(5), s @_state);"
            "INSERT INTO @ VALUES (1, 'a')")
    t.begin()
    assert not is_copied_after(t, "ALTER TABLE @ ALTER v SET DEFAULT 'b', ALTER v SET NOT NULL;"
                                  "ALTER TABLE @ ALTER v TYPE varchar(9);"
                                  "GRANT SELECT (v) ON @ TO PUBLIC; ALTER TYPE @_state ADD VALUE 'old' BEFORE 'new';"
                                  "INSERT INTO @ VALUES (2)")
    assert not is_copied_after(t, "CLUSTER @ USING @_pkey")
    assert is_copied_after(t, "ALTER TABLE @ ALTER v TYPE varchar(9) USING upper(v)")


def new_partitions(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v text DEFAULT 'x') PARTITION BY LIST (id);"
            "CREATE TABLE @_1 PARTITION OF @ FOR VALUES IN (1); INSERT INTO @ VALUES (1)")
    t.begin()
    attach = "CREATE TABLE @_{0} (LIKE @ INCLUDING ALL); {1}; ALTER TABLE @ ATTACH PARTITION @_{0} FOR VALUES IN ({0})"
    assert not is_copied_after(t, "CREATE TABLE @_2 PARTITION OF @ FOR VALUES IN (2); INSERT INTO @ VALUES (2);" +
                               attach.format(3, ""))
    assert is_copied_after(t, attach.format(4, "INSERT INTO @_4 VALUES (4)"))
    assert t.here("SELECT copied_rows FROM sys.source_tables WHERE source = '@'") == [[1]]
    assert is_copied_after(t, "ALTER TABLE @ DETACH PARTITION @_2; UPDATE @_2 SET v = 'y';"
                              "ALTER TABLE @ ATTACH PARTITION @_2 FOR VALUES IN (2)")


def masked_key(t):
    def agrees():
        want = t.postgres.table(f"SELECT email, n, length(doc) FROM {t.name} ORDER BY n")
        hashed = [[t.here(f"SELECT mask_hash('{email}')")[0][0], *rest] for email, *rest in want]
        becomes(lambda: t.here("SELECT email, n, length(doc) FROM @ ORDER BY n"), hashed, "the mirror")
    t.there("CREATE TABLE @ (email text PRIMARY KEY, n int, doc text);"
            f"INSERT INTO @ SELECT 'user' || i, i, {LARGE} FROM generate_series(1, 4) i")
    t.here("CREATE TABLE @ (email TEXT PRIMARY KEY, n INTEGER, doc TEXT) MASK ('$.email' AS HASH)")
    t.begin()
    t.there("UPDATE @ SET n = 5 WHERE n = 1; UPDATE @ SET email = 'other' WHERE n = 2; DELETE FROM @ WHERE n = 3")
    agrees()
    t.pause()
    t.there("DELETE FROM @ WHERE n = 4")
    t.here("RESUME SOURCE @ FROM BEGINNING")
    t.is_in("running")
    agrees()
    assert t.source("written") == [1]  # a copy writes only what differs


def from_now(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY); INSERT INTO @ VALUES (0)")
    t.here("CREATE STREAM @ " + CHANGES)
    t.here("CREATE SOURCE @ FROM pg('@') INTO @ FROM NOW")
    assert t.source("state") == ["running"]
    t.there("INSERT INTO @ VALUES (1)")
    t.has_events(("c", None, {"id": 1}))


def waits_for_no_lock(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (1, 0)")
    with open_transaction(t, "LOCK @ IN SHARE UPDATE EXCLUSIVE MODE"):
        t.here("CREATE SOURCE @ FROM pg('@') INTO @")
        t.is_in("retrying", "lock timeout")
    t.is_in("running")
    t.agrees()


def copy_is_older_than_changes(t):
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (1, 0)")
    t.here("CREATE STREAM @ " + CHANGES)
    with open_transaction(t, "INSERT INTO @ VALUES (2, 0)"):
        t.here("CREATE SOURCE @ FROM pg('@') INTO @")
        becomes(lambda: t.there("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'transactionid'"), ["1"],
                "the snapshot waits")
        waiting_ms, = t.there("SELECT floor(extract(epoch FROM now()) * 1000)::bigint")
    t.is_in("running")
    assert t.here(f"SELECT count(*) FROM @ WHERE op = 'r' AND _value ->> 'ts_ms' < {waiting_ms}") == [[2]]


@pytest.mark.costly
def test_mirrors_never_make_the_applications_statements_fail():
    side_by_side(loses_its_key, gains_a_partition_without_a_key, generated_columns, waits_for_no_lock)


@pytest.mark.costly
def test_mirrors_copy_again_only_if_they_must_and_then_keep_their_rows():
    side_by_side(harmless_migrations, new_partitions, masked_key, from_now, alone=[copy_is_older_than_changes])


@pytest.mark.costly
def test_mirrors_follow_a_promoted_standby_only_if_it_has_all_commits():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t, data = Case(postgres, server, "t"), os.path.join(postgres.folder, "data")

        def fail_over(lost_statements):
            """The standby is a copy of the files, so it has the slot, as a synchronised one has."""
            t.pause()
            postgres.run("pg_ctl", "stop")
            subprocess.run(["cp", "-a", data, data + ".standby"], check=True)
            if lost_statements:
                postgres.start()
                t.here("RESUME SOURCE @")
                t.there(lost_statements)
                t.agrees()
                t.pause()
                postgres.crash()
            shutil.rmtree(data)
            os.rename(data + ".standby", data)
            open(os.path.join(data, "standby.signal"), "w").close()
            postgres.start()
            postgres.run("pg_ctl", "promote")
            t.there("SELECT pg_switch_wal(); INSERT INTO @ SELECT max(id) + 1 FROM @")
            t.here("RESUME SOURCE @")
        t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (1)")
        t.begin()
        fail_over("")
        t.agrees()
        assert t.source("state, written") == ["running", 2]
        fail_over("INSERT INTO @ VALUES (100)")
        t.is_in("stopped", "failed over", "timeline 3", "FROM BEGINNING")
        t.here("RESUME SOURCE @ FROM BEGINNING")
        t.is_in("running")
        t.agrees()


def test_mirrors_are_placed_as_tables_are_whichever_node_is_asked():
    with LogicalPostgres() as postgres, Sharded(env=settings(None, pg=postgres.url)) as cluster:
        cluster.start()
        home, other = cluster.nodes
        placed, unplaced = Case(postgres, home, "placed"), Case(postgres, other, "unplaced")
        placed.here("CREATE TABLE @ (id INTEGER PRIMARY KEY, v INTEGER) SHARD 1")
        for t in placed, unplaced:
            t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (1, 2)")
            t.begin()
            t.agrees()
        becomes(lambda: home.sql("SELECT name, shard FROM sys.streams ORDER BY 1"), [["placed", 1], ["unplaced", 0]],
                "the shards")


@pytest.mark.costly
def test_mirrors_watch_the_wal_and_notice_a_restore():
    with LogicalPostgres("replica") as postgres, \
            Server(env={"WEIR_ALERTS_EVERY": "200ms", **settings(
                None, pg=postgres.url, plain=postgres.url_of("plain"))}) as server:
        def tested(connection):
            done = server.cli("connection", "test", connection)
            return (done.stdout + done.stderr).decode()

        def while_stopped(change):
            t.pause()
            postgres.run("pg_ctl", "stop")
            change()
            postgres.start()
            t.here("RESUME SOURCE @")
        t, data = Case(postgres, server, "t"), os.path.join(postgres.folder, "data")
        t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ VALUES (1); CREATE ROLE plain LOGIN")
        assert "works: PostgreSQL" in tested("pg") and "wal_level is replica" in tested("pg")
        t.is_refused("wal_level")
        postgres.level = "logical"
        postgres.run("pg_ctl", "stop")
        postgres.start()
        assert "cannot" not in tested("pg") and "REPLICATION" in tested("plain")
        t.there("ALTER ROLE plain REPLICATION")
        assert "works" in tested("plain") and "sources cannot" not in tested("plain")

        create = "CREATE SOURCE @ FROM plain('@') INTO @"
        for words, grant in [("may not create a publication", "GRANT CREATE ON DATABASE postgres TO plain"),
                             ("may not read", "GRANT SELECT ON @ TO plain"),
                             ("only the owner", "ALTER TABLE @ OWNER TO plain")]:
            t.is_refused(words, statement=create)
            t.there(grant)
        t.here(create)
        t.is_in("running")
        t.there("CREATE TABLE other AS SELECT 1")
        end, = t.there("SELECT pg_current_wal_lsn()")
        becomes(lambda: t.there(f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots"), ["t"],
                "the slot of a quiet table")

        while_stopped(lambda: subprocess.run(["cp", "-a", data, data + ".old"], check=True))
        t.there("SELECT pg_switch_wal(); INSERT INTO @ VALUES (2)")
        t.agrees()
        while_stopped(lambda: (shutil.rmtree(data), os.rename(data + ".old", data)))
        t.is_in("stopped", "was restored")
        t.here("RESUME SOURCE @ FROM BEGINNING")
        t.is_in("running")
        t.agrees()

        t.pause()
        t.there("ALTER SYSTEM SET max_slot_wal_keep_size = '16MB'")
        t.there("SELECT pg_reload_conf()")
        for row in 3, 4, 5:
            t.there(f"INSERT INTO @ VALUES ({row}); SELECT pg_switch_wal()")
        becomes(lambda: t.here("SELECT object FROM sys.alerts WHERE name = 'sys.source_slot' AND state = 'firing'"),
                [["t"]], "the alert")
        assert server.metric('weir_source_slot_bytes{source="t"}') > t.source("slot_limit")[0] == 8 << 20
        t.there("CHECKPOINT")
        t.here("RESUME SOURCE @")
        t.is_in("stopped", "invalidated")

        def replace():
            shutil.rmtree(data)
            postgres.run("initdb", "--no-sync", "--auth=trust", "--username=plain")
        while_stopped(replace)
        t.is_in("stopped", "another PostgreSQL")
        postgres.crash()
        t.is_refused("was dropped, but", "pg_drop_replication_slot", statement="DROP SOURCE @")
        assert t.here("SHOW SOURCES") == []


def test_mirrors_equal_their_tables_after_a_leader_and_postgres_fail_under_pgbench():
    """rule: a source's position is in the entry of its events: each change of PostgreSQL is stored once"""
    def pgbench(*words):
        return subprocess.Popen([os.path.join(postgres.programs, "pgbench"), *words, postgres.address],
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def goes_on():
        before = history.source("written")[0]
        wait_for(lambda: history.source("written")[0] > before + 20, "changes arrive")

    sums = "SELECT bid, count(*) AS n, sum(abalance) AS balance FROM pgbench_accounts GROUP BY bid"
    with LogicalPostgres() as postgres, Cluster(env=settings(None, pg=postgres.url)) as cluster:
        assert pgbench("-i", "-I", "dtp").wait() == 0
        postgres.rows("INSERT INTO pgbench_branches VALUES (1, 0); ALTER TABLE pgbench_history REPLICA IDENTITY FULL;"
                      "INSERT INTO pgbench_tellers SELECT generate_series(1, 10), 1, 0;"
                      "INSERT INTO pgbench_accounts SELECT n, n % 7, 0 FROM generate_series(1, 100000, 20) n")
        cluster.start()
        leader, follower, _ = cluster.roles()
        accounts, tellers, history = (Case(postgres, follower, "pgbench_" + name)
                                      for name in ("accounts", "tellers", "history"))
        history.here("CREATE STREAM @ " + CHANGES)
        load = pgbench("-n", "-T", "600", "-R", "200")
        try:
            for one in accounts, tellers, history:
                one.begin()
            accounts.here(f"CREATE MATERIALIZED VIEW sums AS {sums}")
            goes_on()
            leader.kill()
            cluster.start()
            goes_on()
            postgres.run("pg_ctl", "stop")
            load.wait()
            postgres.start()
            load = pgbench("-n", "-T", "600", "-R", "200")
            goes_on()
        finally:
            load.kill()
            load.wait()
        becomes(lambda: postgres.rows("SELECT 1 FROM pg_stat_activity WHERE application_name = 'pgbench'"), [],
                "pgbench has ended")
        accounts.agrees("SELECT aid, bid, abalance FROM @ ORDER BY aid")
        becomes(lambda: accounts.here("SELECT * FROM sums ORDER BY bid"), postgres.table(sums + " ORDER BY 1"), "sums")
        tellers.agrees("SELECT tid, tbalance FROM @ ORDER BY tid")
        becomes(lambda: history.here("SELECT count(*), sum(after ->> 'delta') FROM @"),
                postgres.table("SELECT count(*), sum(delta) FROM pgbench_history"), "each change once")
        for one in accounts, tellers, history:
            one.here("DROP SOURCE @")
        assert postgres.rows("SELECT slot_name FROM pg_replication_slots") == []
