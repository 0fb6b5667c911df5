"""Sources of several PostgreSQL tables: one slot, copies in pieces, VERIFY, migrations and odd values."""
import json

import pytest

from support.databases import LogicalPostgres
from support.harness import Server, wait_for
from support.keys import Client, keys_variable
from support.mirrors import (LARGE, Case, agrees, begin, columns_of, open_transaction, side_by_side, table_is, table_of,
                             verified)
from support.postgres import PostgresServer, connect
from support.sharded import Sharded
from support.targets import becomes, settings


def is_alerted(t, words):
    becomes(lambda: t.here("SELECT count(*) FROM sys.alerts WHERE name = 'sys.connector_failing' AND object LIKE '%@' "
                           f"AND message LIKE '%{words}%'"), [[1]], "the alert")


def patterns(t):
    t.here("CREATE TABLE @_filled (id INTEGER PRIMARY KEY)")
    t.here("INSERT INTO @_filled VALUES (9)")
    t.there("CREATE SCHEMA @_2; CREATE TABLE @_2.a (id int PRIMARY KEY); CREATE TABLE @_2.\"A\" (id int PRIMARY KEY);"
            "CREATE TABLE @_2.filled (id int PRIMARY KEY); CREATE TABLE @_2.keyless (id int)")
    t.is_refused("would both have", statement="CREATE SOURCE @ FROM pg('@_2.*') PREFIX @_")
    t.is_refused("has rows", "OVERWRITE", statement="CREATE SOURCE @ FROM pg('@_2.filled') PREFIX @_")
    t.is_refused("has no key", statement="CREATE SOURCE @ FROM pg('@_2.a', '@_2.keyless') PREFIX @_")
    assert t.here("SELECT count(*) FROM sys.tables WHERE lower(name) = '@_a'") == [[0]]
    warnings = begin(t, "CREATE TABLE a (id int PRIMARY KEY, v text); CREATE TABLE filled (id int PRIMARY KEY);"
                        "CREATE TABLE keyless (id int); CREATE TABLE secret (id int PRIMARY KEY);"
                        "CREATE VIEW v AS TABLE a; INSERT INTO a VALUES (1, 'x'); INSERT INTO filled VALUES (1)",
                     "OVERWRITE EXCEPT ('@.secret')")
    assert "patterns.keyless is skipped" in warnings and "keyless: skipped" in t.source("warning")[0]
    assert t.here("SELECT relation, state, created FROM sys.source_tables WHERE source = '@' ORDER BY 1") == [
        ["patterns_a", "running", True], ["patterns_filled", "running", False], ["patterns_keyless", "skipped", False]]
    agrees(t, "a")
    agrees(t, "filled")

    t.here("CREATE TABLE @_taken (id INTEGER PRIMARY KEY)")
    t.here("INSERT INTO @_taken VALUES (9)")
    t.there("SET search_path = @; CREATE TABLE later (id int PRIMARY KEY); INSERT INTO later VALUES (1);"
            "INSERT INTO keyless VALUES (1); UPDATE keyless SET id = 2; ALTER TABLE keyless ADD PRIMARY KEY (id);"
            "CREATE TABLE taken (id int PRIMARY KEY); CREATE TABLE \"A\" (id int PRIMARY KEY)")
    agrees(t, "later")
    agrees(t, "keyless")
    table_is(t, "taken", "skipped", "has rows")
    table_is(t, "A", "skipped", "patterns.a has the mirror")

    t.here("DROP TABLE @_later")
    t.here("CREATE VIEW @_reader AS SELECT id FROM @_filled")
    t.there("INSERT INTO @.later VALUES (2); DROP TABLE @.filled; INSERT INTO @.a VALUES (2)")
    table_is(t, "later", "skipped", "FROM BEGINNING")
    table_is(t, "filled", "stopped", "has no table")
    is_alerted(t, "patterns.filled")
    assert t.server.metric('weir_source_stopped_tables{source="patterns"}') == 1
    agrees(t, "a")
    t.is_in("running")
    assert t.here("SELECT * FROM @_filled") == [[1]]
    t.here("RESUME SOURCE @ FROM BEGINNING")
    agrees(t, "later")


def pieces(t):
    """A transaction has written before the table was published, so the copy waits for it."""
    begin(t, "CREATE TABLE first (id int PRIMARY KEY)")
    t.there("CREATE TABLE @ (b text, a int, doc text, n int, PRIMARY KEY (a, b));"
            "INSERT INTO @ SELECT E'it''s \\\\' || i % 3, i / 3, NULL, 0 FROM generate_series(1, 3000) i;"
            f"UPDATE @ SET doc = {LARGE} WHERE a = 900")
    with open_transaction(t, "UPDATE @ SET n = 1 WHERE a = 5"):
        t.here("CREATE SOURCE @_2 FROM pg('@') INTO @")
        becomes(lambda: t.there("SELECT count(*) FROM pg_publication_tables WHERE tablename = '@'"), ["1"], "published")
        t.there("UPDATE @ SET n = 2 WHERE a = 900; INSERT INTO @.first VALUES (1)")
        agrees(t, "first")
        becomes(lambda: t.here("SELECT state FROM sys.sources WHERE name = '@_2'"), [["copying"]], "the second")
    t.agrees("SELECT a, b, doc, n FROM @ ORDER BY a, b")
    becomes(lambda: t.here("SELECT state, copies, copied_rows FROM sys.source_tables WHERE source = '@_2'"),
            [["running", 1, 3000]], "the copy's end")


def verify(t):
    begin(t, """CREATE TABLE a (id int PRIMARY KEY, n numeric(9, 2), u numeric, f float8, at timestamptz,
        ms timestamp(3), j jsonb, b bytea, d date, ok bool, list int[], s text); CREATE TABLE b (id text PRIMARY KEY);
        INSERT INTO a SELECT i, i / 4.0, 1.50, i / 3.0, now(), now(), CASE i WHEN 1 THEN '1' WHEN 2 THEN '"x"'
        ELSE '{"a": 1.0}' END::jsonb, '\\x00', now(), true, '{1}', '007' FROM generate_series(1, 300) i;
        INSERT INTO a (id, f) VALUES (0, '-0'), (-1, 2); INSERT INTO b VALUES ('x')""")
    assert verified(t) == ["equal", 0, 0, 0, []]
    assert t.here("SELECT rows, target_rows FROM sys.source_verifications WHERE source = '@'") == [[303, 303]]
    t.here("DELETE FROM @_a WHERE id = 7")
    assert verified(t) == ["different", 1, 0, 0, ['missing verify.a {"id":7}']]
    slot, = t.source("slot")
    t.here("RESUME SOURCE @ FROM BEGINNING")
    t.is_in("running")
    assert t.source("written, slot") == [1, slot] and verified(t) == ["equal", 0, 0, 0, []]
    t.here("PAUSE SOURCE @")
    t.is_refused("is paused", statement="ALTER SOURCE @ VERIFY")


@pytest.mark.slow
def test_mirror_sources_take_schemas_copy_in_pieces_and_verify():
    side_by_side(patterns, pieces, verify)


def columns_follow(t):
    def migrate(statements, copies, *columns):
        before, = table_of(t, "a", "copies")
        t.there(f"SET search_path = @; {statements}; INSERT INTO a (id) SELECT max(id) + 1 FROM a")
        becomes(lambda: columns_of(t, "a"), list(columns), "the columns")
        agrees(t, "a", ", ".join(columns))
        table_is(t, "a", "running")
        assert copies is None or (table_of(t, "a", "copies")[0] > before) == copies, statements
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, x text, y text, n int); INSERT INTO a VALUES (1, 'x', 'y', 1)")
    migrate("ALTER TABLE a ADD z text; UPDATE a SET z = 'z'", False, "id", "x", "y", "n", "z")
    migrate("UPDATE a SET x = 'x1'; ALTER TABLE a RENAME x TO t; ALTER TABLE a RENAME y TO x;"
            "ALTER TABLE a RENAME t TO y; UPDATE a SET x = 'y1' WHERE id = 1", False, "id", "y", "x", "n", "z")
    migrate("ALTER TABLE a DROP x", False, "id", "y", "n", "z")
    migrate("ALTER TABLE a ADD x int DEFAULT 5", False, "id", "y", "n", "z", "x")
    migrate("UPDATE a SET z = 'old'; ALTER TABLE a DROP z, ADD z text", True, "id", "y", "n", "x", "z")
    migrate("ALTER TABLE a ALTER n TYPE numeric(9, 2) USING n / 4.0", True, "id", "y", "n", "x", "z")
    t.pause()
    t.there("SET search_path = @; UPDATE a SET y = 'later'; ALTER TABLE a DROP x; ALTER TABLE a RENAME y TO w")
    t.here("RESUME SOURCE @")
    migrate("UPDATE a SET z = 'last'", None, "id", "w", "n", "z")
    assert verified(t) == ["equal", 0, 0, 0, []] and table_of(t, "a", "warning") == [None]


def migrated_at_once(t):
    """The migration comes before the source's first inspection, because the slot's process waits for a stream."""
    t.there("CREATE SCHEMA @; CREATE TABLE @.a (id int PRIMARY KEY, old text, gone int, n int);"
            "INSERT INTO @.a VALUES (1, 'x', 2, 3); CREATE TABLE @ (id int PRIMARY KEY)")
    t.here("CREATE STREAM @ (op TEXT)")
    with open_transaction(t, "INSERT INTO @ VALUES (1)"):
        t.here("CREATE SOURCE @_events FROM pg('@') INTO @")
        becomes(lambda: t.there("SELECT count(*) FROM pg_replication_slots WHERE slot_name LIKE 'weir_@%'"), ["1"],
                "the slot is being created")
        t.here("CREATE SOURCE @ FROM pg('@.*') PREFIX @_")
        t.there("ALTER TABLE @.a RENAME old TO new; ALTER TABLE @.a DROP gone, ALTER n TYPE text")
    t.is_in("running")
    assert columns_of(t, "a") == ["id", "new", "n"]
    agrees(t, "a")


def columns_stay(t):
    t.here("CREATE TABLE @_a (id INTEGER PRIMARY KEY, old TEXT, gone TEXT, n INTEGER)")
    t.here("CREATE TABLE @_b (id INTEGER PRIMARY KEY, other INTEGER)")
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, old text, gone text, n int); INSERT INTO a VALUES (1, 'o', 'g', 1);"
             "CREATE TABLE b (id int PRIMARY KEY, other int NOT NULL)")
    t.there("SET search_path = @; ALTER TABLE a RENAME old TO new; ALTER TABLE a DROP gone, ADD more int;"
            "UPDATE a SET new = 'n', n = 2; INSERT INTO a (id) VALUES (2)")
    becomes(lambda: t.here("SELECT * FROM @_a ORDER BY id"), [[1, "n", "g", 2], [2, None, None, None]], "the mirror")
    table_is(t, "a", "running")
    t.there("UPDATE @.a SET n = 3 WHERE id = 1")
    becomes(lambda: t.here("SELECT * FROM @_a WHERE id = 1"), [[1, "n", "g", 3]], "the dropped column")
    warning, = table_of(t, "a", "warning")
    assert all(words in warning for words in ("more is left out", "old is called new", "gone was dropped")), warning
    t.there("ALTER TABLE @.a ADD gone text")
    becomes(lambda: t.here("SELECT gone FROM @_a"), [[None]] * 2, "the new column of that name")

    t.there("ALTER TABLE @.a ALTER n TYPE text USING n || 'x';"
            "ALTER TABLE @.b DROP CONSTRAINT b_pkey, ADD PRIMARY KEY (other)")
    table_is(t, "a", "stopped", "may not fit")
    table_is(t, "b", "stopped", "has changed to (other)")
    t.is_in("stopped")
    t.here("ALTER TABLE @_a ALTER n TYPE TEXT")
    t.here("RESUME SOURCE @")
    agrees(t, "a", "id, n")
    t.is_in("running")


def no_longer_generated(t):
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED, n int,"
             "last int GENERATED ALWAYS AS (3 * id) STORED); INSERT INTO a (id, n) VALUES (1, 7)")
    t.there("UPDATE @.a SET n = 8; ALTER TABLE @.a ALTER twice DROP EXPRESSION")
    agrees(t, "a", "id, twice, n")
    t.pause()
    t.there("ALTER TABLE @.a ALTER last DROP EXPRESSION")
    t.here("RESUME SOURCE @")
    becomes(lambda: t.here("SELECT id, twice, n, last FROM @_a"), [[1, 2, 8, 3]], "the values that were generated")


def odd_values(t):
    rows = """INSERT INTO @.a VALUES ({0} + 1, 'infinity', '-infinity', 'NaN', 'NaN', 'x'),
        ({0} + 2, '0044-03-15 BC', '10000-01-01', 'Infinity', 1, 'x'); INSERT INTO @.k VALUES ('infinity', {0});"""
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, at timestamptz, d date, f float8, n numeric, big text);"
             "CREATE TABLE k (at timestamp, id int, PRIMARY KEY (at, id));" + rows.format(0))
    t.there(rows.format(2) + "INSERT INTO @.a (id, f, big) VALUES (5, 1, repeat('x', 10000001)); DELETE FROM @.k")
    odd = [["9999-12-31T23:59:59.999999Z", "0001-01-01", None, None, "x"],
           ["0001-01-01T00:00:00.000Z", "9999-12-31", None, 1, "x"]]
    becomes(lambda: t.here("SELECT at, d, f, n, big FROM @_a ORDER BY id"), odd * 2 + [[None, None, 1, None, None]],
            "the values")
    becomes(lambda: t.source("refused"), [2 * 8 + 1], "the count")
    errors = t.here("SELECT key, error FROM sys.source_errors WHERE source = '@'")
    assert any(key == 'odd_values.a {"id":5}' and "column big" in error for key, error in errors), errors
    assert any(key.startswith("odd_values.k") and "left out" in error for key, error in errors), errors
    is_alerted(t, "sys.source_errors")
    assert verified(t) == ["different", 0, 0, 5, [f'refused odd_values.a {{"id":{n}}}' for n in range(1, 6)]]
    t.here("RESUME SOURCE @ ON ERROR STOP")
    t.there("UPDATE @.a SET f = 'NaN' WHERE id = 1")
    table_is(t, "a", "stopped", '{"id":1}')


@pytest.mark.slow
def test_mirror_sources_follow_migrations_and_replace_odd_values():
    side_by_side(columns_follow, columns_stay, no_longer_generated, odd_values, alone=[migrated_at_once])


def whole_transactions(t):
    """Each transaction moves an amount between the two tables."""
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, n int, doc text); CREATE TABLE b (id int PRIMARY KEY, n int);"
             f"INSERT INTO a VALUES (1, 0, {LARGE}); INSERT INTO b VALUES (1, 0)")
    t.there("""DO $$ BEGIN FOR i IN 1..200 LOOP UPDATE @.b SET n = n - 1; UPDATE @.a SET n = n + 1; COMMIT;
            PERFORM pg_sleep(0.002); END LOOP; END $$""")
    agrees(t, "a")
    agrees(t, "b")
    entries = 'SELECT _append_time, count(*) FROM "@_{} (changes)" WHERE n <> 0 GROUP BY 1 ORDER BY 1'
    assert t.here(entries.format("a")) == t.here(entries.format("b"))


def own_positions(t):
    def confirmed():
        return t.there(f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots WHERE slot_name = '{slot}'")
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, v int)")
    t.here("CREATE STREAM @ (op TEXT, id INTEGER, v INTEGER FROM '$.after.v') PARTITIONS 4")
    t.there("CREATE TABLE @ (id int PRIMARY KEY, v int); INSERT INTO @ SELECT generate_series(1, 20), 0")
    events = Case(t.postgres, t.server, t.name + "_events", t.connection)
    events.here(f"CREATE SOURCE @ FROM pg('{t.name}') INTO {t.name}")
    events.is_in("running")
    slot, = t.source("slot")
    assert events.source("slot") == [slot] and "column id is always NULL" in events.source("warning")[0]
    events.here("PAUSE SOURCE @")
    t.there("UPDATE @ SET v = 1; INSERT INTO @.a VALUES (1, 1)")
    end, = t.there("SELECT pg_current_wal_lsn()")
    agrees(t, "a")
    t.there("INSERT INTO @.a VALUES (2, 1)")
    agrees(t, "a")
    assert confirmed() == ["f"]
    events.here("RESUME SOURCE @")
    becomes(confirmed, ["t"], "the slot")
    becomes(lambda: t.here("SELECT count(*), sum(v) FROM @"), [[40, 20]], "each event once")
    assert t.here('SELECT count(*) FROM "@_a (changes)"') == [[2]]
    (keys, places, partitions), = t.here("""SELECT count(DISTINCT k), count(DISTINCT k || ' ' || p), count(DISTINCT p)
        FROM (SELECT _value ->> '$.after.id' AS k, _partition AS p FROM @)""")
    assert keys == places == 20 and partitions > 1
    t.here("DROP SOURCE @")
    becomes(lambda: t.there(f"SELECT tablename FROM pg_publication_tables WHERE pubname = '{slot}'"), [t.name],
            "the publication")
    events.here("DROP SOURCE @")
    assert confirmed() == []


def refusing_stream(t):
    """A compacted stream refuses events without a key. That stops only its own source."""
    begin(t, "CREATE TABLE a (id int PRIMARY KEY)")
    t.here("CREATE STREAM @ (op TEXT) WITH ('cleanup.policy' = 'compact')")
    events = Case(t.postgres, t.server, t.name + "_events", t.connection)
    events.here(f"CREATE SOURCE @ FROM pg('{t.name}.a') INTO {t.name} FROM NOW")
    t.there("INSERT INTO @.a VALUES (1)")
    events.is_in("stopped", "needs a key")
    agrees(t, "a")


def locked_without_a_key(t):
    """The lock of a VACUUM keeps the table in the publication, but must not make its UPDATEs fail."""
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY, v int);"
             "INSERT INTO a VALUES (1, 0); INSERT INTO b VALUES (1, 0)")
    with open_transaction(t, "ALTER TABLE @.a DROP CONSTRAINT a_pkey; COMMIT; BEGIN;"
                             "LOCK @.a IN SHARE UPDATE EXCLUSIVE MODE"):
        becomes(lambda: t.there("UPDATE @.a SET v = 1"), [], "the application's UPDATE")
        t.there("UPDATE @.b SET v = 1")
        table_is(t, "a", "stopped", "has no key")
    agrees(t, "b")
    table_is(t, "b", "running")
    t.there("UPDATE @.a SET v = 2; UPDATE @.b SET v = 2")
    agrees(t, "b")


@pytest.mark.costly
def test_mirror_sources_share_a_slot_in_the_order_of_commits():
    side_by_side(whole_transactions, own_positions, refusing_stream, locked_without_a_key)


def test_mirror_sources_need_only_select_and_replication_with_a_publication():
    with LogicalPostgres() as postgres, \
            Server(env=settings(None, pg=postgres.url_of("plain"))) as server:
        t = Case(postgres, server, "shop")
        t.there("""CREATE ROLE plain LOGIN REPLICATION; CREATE SCHEMA @; SET search_path = @;
            CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1);
            GRANT USAGE ON SCHEMA @ TO plain; GRANT SELECT ON a, b TO plain; CREATE PUBLICATION "Ours" FOR TABLE a;
            CREATE PUBLICATION inserts FOR TABLE a WITH (publish = insert);
            CREATE PUBLICATION filtered FOR TABLE a WHERE (id > 1)""")
        for table, publication, words in [("a", "none", "has no publication"), ("a", "inserts", "must publish"),
                                          ("a", "filtered", "row filter"), ("b", "Ours", "lacks shop.b")]:
            t.is_refused(words, statement=f"CREATE SOURCE @ FROM pg('@.{table}') PUBLICATION '{publication}'")
        t.here("CREATE SOURCE @ FROM pg('@.*') PUBLICATION 'Ours' PREFIX @_")
        t.is_in("running")
        assert t.here("SELECT relation FROM sys.source_tables") == [["shop_a"]]
        t.there("""UPDATE @.a SET v = 1; INSERT INTO @.b VALUES (1); ALTER PUBLICATION "Ours" ADD TABLE @.b""")
        agrees(t, "a")
        agrees(t, "b")
        t.there('ALTER PUBLICATION "Ours" DROP TABLE @.a')
        table_is(t, "a", "stopped", "lacks shop.a")
        t.here("DROP SOURCE @")
        assert t.there("SELECT count(*) FROM pg_publication UNION ALL SELECT count(*) FROM pg_replication_slots") == [
            "3", "0"]


def test_mirror_sources_get_rows_that_were_loaded_while_the_table_was_unlogged():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = Case(postgres, server, "bulk")
        t.there("CREATE PUBLICATION everything FOR ALL TABLES")
        begin(t, "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)", "PUBLICATION 'everything'")
        t.there("BEGIN; ALTER TABLE @.a SET UNLOGGED; UPDATE @.a SET id = 2; ALTER TABLE @.a SET LOGGED; COMMIT")
        becomes(lambda: t.here("SELECT id FROM @_a"), [[2]], "the mirror")


def test_mirror_sources_in_another_shard_on_the_postgres_port_and_under_a_limited_key():
    with LogicalPostgres() as postgres:
        env = settings(None, pg=postgres.url)
        postgres.rows("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
        with PostgresServer(env=env) as server, connect(server.postgres) as session:
            assert b"there is no shard 1" in server.sql_answer("CREATE SOURCE db FROM pg('public.*') SHARD 1")[2]
            session.execute("CREATE SOURCE db FROM pg('public.*') PREFIX db_;"
                            "CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM db_a")
            becomes(lambda: session.execute("SELECT n FROM v").fetchall(), [(1,)], "the view")
            assert session.execute("ALTER SOURCE db VERIFY").statusmessage == "ALTER SOURCE"
        with Server(env={**env, **keys_variable()}) as server:
            ops, limited = Client(server, "ops"), Client(server, "shop_admin")
            ops.sql("CREATE SOURCE db FROM pg('public.*') PREFIX shop_")
            ops.sql("ALTER SOURCE db VERIFY")
            becomes(lambda: limited.sql("SELECT id FROM shop_a"), [[1]], "the mirror")
            for table in "source_tables", "source_verifications":
                assert len(ops.sql(f"SELECT * FROM sys.{table}")) == 1
                assert limited.sql(f"SELECT * FROM sys.{table}") == []
        with Sharded(env=env) as cluster:
            cluster.start()
            home, _ = cluster.nodes
            home.sql("CREATE SOURCE db FROM pg('public.*') SHARD 1")
            postgres.rows("CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (2)")
            becomes(lambda: home.sql("SELECT a.id, b.id FROM a, b"), [[1, 2]], "the mirrors")
            assert home.sql("SELECT name, shard FROM sys.streams ORDER BY 1") == [["a", 1], ["b", 1]]


def test_mirror_sources_refuse_queries_until_the_first_copy_has_ended():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        def refusal(statement):
            status, _, body = server.sql_answer(statement)
            assert status == 409, body
            return json.loads(body)["detail"]

        t = Case(postgres, server, "paid")
        t.there("CREATE TABLE @ (id int PRIMARY KEY); INSERT INTO @ SELECT generate_series(1, 9)")
        with open_transaction(t, "INSERT INTO @ VALUES (10)"):  # the copy waits for it
            t.here("CREATE SOURCE @ FROM pg('@') INTO @")
            t.here("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM @")
            t.here("CREATE MATERIALIZED VIEW hourly AS SELECT count(*) AS n FROM @ REFRESH EVERY 1h")
            becomes(lambda: t.here("SELECT n FROM hourly"), [[0]], "the first refresh")
            for name in "paid", "total", "hourly":
                assert "is copying public.paid. Wait for the copy" in refusal(f"SELECT count(*) FROM {name}")
            assert t.here("SELECT count(*) FROM @") == [[0]]
            assert t.here("SELECT name, kind FROM sys.conditions") == [["sys.not_current", "incomplete"]]
            t.here("PAUSE SOURCE @")
            assert "is paused" in refusal("SELECT count(*) FROM paid")
            t.here("RESUME SOURCE @")
        for query in "SELECT count(*) FROM paid", "SELECT n FROM total", "SELECT n FROM hourly":
            wait_for(lambda query=query: server.sql_answer(query)[0] == 200, query)
            assert server.sql(query) == [[10]]
        t.here("PAUSE SOURCE @")
        t.here("RESUME SOURCE @ FROM BEGINNING")  # a later copy keeps the rows
        assert server.sql("SELECT count(*) FROM paid") == [[10]]


def test_mirror_sources_never_show_a_later_table_without_its_rows():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        def is_answered():
            status, _, body = server.sql_answer("SELECT count(*) FROM shop_later")
            assert status in (404, 409) or json.loads(body)["rows"] == [[100]], body
            return status == 200

        t = Case(postgres, server, "shop")
        begin(t, "CREATE TABLE first (id int PRIMARY KEY)")
        t.there("BEGIN; CREATE TABLE @.later (id int PRIMARY KEY);"
                "INSERT INTO @.later SELECT generate_series(1, 100); COMMIT")
        wait_for(is_answered, "the mirror is read", backs_off=False)
