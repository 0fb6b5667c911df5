"""INSERT, DELETE and scripts on the PostgreSQL port."""
import datetime
import decimal
import hashlib
import json
import subprocess

from support.harness import wait_for
from support.neighbours import program
from support.postgres import (CHECKED, FLAG, PostgresServer, Wire, connect, driver, failure, notices_of, numbers,
                              port_in, state)
from support.sharded import Sharded


def test_postgres_changes_delete_removes_what_select_shows() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=America/Los_Angeles") as session:
        notices = notices_of(session)
        server.sql("CREATE STREAM s (n INTEGER, name TEXT, at TIMESTAMP, payload JSON FROM '$')")
        server.sql("CREATE MATERIALIZED VIEW names AS SELECT name, count(*) AS n FROM s GROUP BY name")
        server.post("s", "\n".join(json.dumps({"n": n, "name": name, "at": at, "user": "u"}) for n, name, at in (
            (1, "test1", None), (2, "Test2", None), (3, "TEST3", None), (4, "a", "2026-01-01T07:59:00Z"),
            (5, "b", "2026-01-01T08:00:00Z"), (6, "c", None), (7, "d", None), ("bad", "test4", None),
            ("bad", "Test5", None))))
        assert "did you mean payload ->> 'user'?" in failure(session, "DELETE FROM s WHERE usr IS NULL")
        notices.clear()
        assert session.execute("""DELETE FROM "public"."s" AS x WHERE x.name LIKE 'test%' CASCADE""").rowcount == 1
        assert notices[:3] == ["s (stream): 1", "s_dead_letters (dead letters): 1", "names (view): 1"], notices
        assert session.execute("DELETE FROM s WHERE at >= %s KEEP RESULTS", ["2026-01-01"]).rowcount == 1
        assert session.execute("DELETE FROM s WHERE n = ANY(%s) KEEP RESULTS", [[6, 60]]).rowcount == 1
        assert session.execute("DELETE FROM s WHERE name GLOB 'd*' AND n = %s KEEP RESULTS", [7]).rowcount == 1
        for wrong, want in ("n IN (SELECT n FROM nothing)", "42P01"), ("n = = 1", "42601"), ("n < ''", "22P02"):
            assert want in failure(session, "DELETE FROM s WHERE " + wrong), wrong
        assert numbers(server) == [2, 3, 4]
        logged = server.sql("SELECT detail FROM sys.audit UNION ALL SELECT statement FROM sys.deletions")
        assert "DELETE" in str(logged) and "test" not in str(logged), logged


def test_postgres_changes_delete_refuses_a_name_that_no_event_has() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.post("users", "\n".join(json.dumps({"user_id": n}) for n in range(5)))
        said = failure(session, "DELETE FROM users WHERE customer_id IS NULL")
        assert said.startswith("42703") and "no recent event has such a member" in said, said
        assert "42703" in failure(session, "DELETE FROM users WHERE gone IS NULL AND user_id > %s", [[1]])
        assert "write payload ->> 'user_id'" in failure(session, "DELETE FROM users WHERE user_id = 1")
        assert session.execute("DELETE FROM users WHERE (payload ->> 'user_id')::int = %s", [1]).rowcount == 1
        assert session.execute("DELETE FROM users WHERE payload ->> '$.customer_id' IS NULL").rowcount == 4


def test_postgres_changes_insert_reads_times_in_the_sessions_zone() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=America/New_York") as session:
        session.execute("CREATE STREAM s (n INTEGER, at TIMESTAMPTZ, own TIMESTAMP ZONE 'Europe/Berlin', "
                        "form TIMESTAMP FORMAT '%Y-%m-%d %H:%M', t TEXT)")
        wall = datetime.datetime(2026, 1, 1, 10)
        session.execute("INSERT INTO s VALUES (1, '2026-01-01 10:00', '2026-01-01 10:00', '2026-01-01 10:00', "
                        "'2026-01-01 10:00')")
        assert server.sql("SELECT * FROM s") == [
            [1, "2026-01-01T15:00:00.000Z", "2026-01-01T09:00:00.000Z", "2026-01-01T10:00:00.000Z", "2026-01-01 10:00"]]
        for n, value in enumerate(("2026-01-01 10:00", wall, wall.replace(hour=15, tzinfo=datetime.timezone.utc)), 2):
            session.execute("INSERT INTO s (n, at) VALUES (%s, %s)", [n, value])
        session.execute("INSERT INTO s (n, at) VALUES (5, '2026-01-01 16:00+01'), "
                        "(6, TIMESTAMP '2026-01-01 10:00+09'), "
                        "(7, DATE '2026-01-01' + INTERVAL '10 hours'), (8, to_timestamp(1767279600)), "
                        "(9, '2026-01-01 10:00:00.000123'), (10, '1767279600'), (11, '2026-01-01 16:00 Europe/Berlin')")
        session.execute("INSERT INTO s (n, at) SELECT 12, t FROM s WHERE at = '2026-01-01 10:00' AND n = 1")
        session.execute("INSERT INTO s (n, at) SELECT 13, at::timestamp FROM s WHERE n = 1 ORDER BY 2")
        session.execute("SET TIME ZONE 5.5; INSERT INTO s (n, at) VALUES (14, '2026-01-01 20:30')")
        assert server.sql("SELECT at, count(*) FROM s GROUP BY 1 ORDER BY 1") == [
            ["2026-01-01T15:00:00.000Z", 13], ["2026-01-01T15:00:00.000123Z", 1]]


def test_postgres_changes_insert_takes_postgresql_values() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (t TEXT, ok BOOLEAN, raw BLOB, doc JSON, price REAL FORMAT 'money', "
                        "exact DECIMAL(20, 2)) PARTITIONS 1; CREATE STREAM b (t TEXT)")
        session.execute(r"""INSERT INTO "public"."s" AS x (t, ok, raw, doc)
                            VALUES (E'a\\b', 'yes', '\x00ff', '{"a": 1}'),
                            ($$it's$$, 1 > 2, '\x01'::bytea, '[1]'::jsonb)""")
        session.execute("INSERT INTO s (t, doc, price, exact) VALUES ('A', %s, %s, %s)",
                        [[1, 2], "$1,200.50", decimal.Decimal("123456789012345678.91")])
        assert session.execute("SELECT t, ok, raw, doc, price FROM s").fetchall() == [
            ("a\\b", True, b"\0\xff", {"a": 1}, None), ("it's", False, b"\1", [1], None),
            ("A", None, None, [1, 2], 1200.5)]
        assert session.execute("INSERT INTO b SELECT * FROM public.s WHERE t LIKE 'A%'").rowcount == 1
        assert "123456789012345678.91" in server.sql("SELECT _value FROM b")[0][0]  # it was a copy
        session.execute("CREATE STREAM spans (long INTERVAL)")
        for mark, value in ("%b", datetime.timedelta(hours=26)), ("%t", "1 day 02:00:00"):
            session.execute(f"INSERT INTO spans VALUES ({mark})", [value])
        assert server.sql("SELECT long FROM spans") == [[93_600_000]] * 2
        for setting, want in ("off", [25, 16, 701]), ("on", [25, 25, 25]):
            session.execute(f"SET weir.text_parameters = {setting}")
            session.pgconn.prepare(b"", b"INSERT INTO s (t, ok, price) VALUES ($1, $2, $3)")
            described = session.pgconn.describe_prepared(b"")
            assert [described.param_type(i) for i in range(3)] == want


def test_postgres_changes_delete_refuses_a_value_in_place_of_a_condition() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER, at TIMESTAMP, payload JSON FROM '$')")
        server.post("s", '{"n":1,"paid":true}\n{"n":2,"at":"2026-01-01"}\n{"n":3}')
        for wrong in ("n = 2 OR 3", "n", "at", "n = 2 OR n", "n = 2 OR NOT (n > 0 AND -1)", "n - 1", "n GLOB '2' OR 3",
                      "at > now() - 1h OR 3", "n = 2 OR abs(n)", "n IN (SELECT n FROM s WHERE n = 2 OR 3)",
                      "payload ->> 'paid'"):
            assert failure(session, "DELETE FROM s WHERE " + wrong).startswith("42804"), wrong
        for wrong in "n = 2 OR '3'", "n = 2 OR n < ''", "n > '7.5'":
            assert failure(session, "DELETE FROM s WHERE " + wrong).startswith("22P02"), wrong
        assert failure(session, "DELETE FROM s WHERE NOT paid").startswith("42703")
        assert session.execute("DELETE FROM s WHERE (payload ->> 'paid')::boolean").rowcount == 1
        assert numbers(server) == [2, 3]


def test_postgres_changes_insert_takes_default_and_long_numbers_and_says_why_it_fails() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER NOT NULL CHECK (n > 0), t TEXT DEFAULT 'web') PARTITIONS 1")
        session.execute("INSERT INTO s VALUES (1, DEFAULT), (2, 12345678901234567890.10), (3, -1.50)")
        assert server.sql("SELECT t FROM s ORDER BY n") == [["web"], ["12345678901234567890.10"], ["-1.50"]]
        for value, want in (("DEFAULT", "23502"), ("0", "23514"), ("'x'", "22P02"), ("abs(DEFAULT)", "42601"),
                            ("'a: CHECK (b'", "22P02"), ("'a: NOT NULL, but b'", "22P02")):
            assert failure(session, f"INSERT INTO s (n) VALUES ({value})").startswith(want), value


def test_postgres_changes_a_sqlstate_does_not_depend_on_the_text_that_an_error_quotes() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER, t TEXT CHECK (t <> 'a: NOT NULL, but b'))")
        session.execute("INSERT INTO s VALUES (9223372036854775807, 'no such table (')")
        for statement, want in (("SELECT now() AT TIME ZONE t FROM s", "22023"),
                                ("SELECT 'a' ~ t FROM s", "2201B"),
                                ("SELECT decode(t, 'hex') FROM s", "22P02"),
                                ("SELECT t::json ->> 'a' FROM s", "22P02"),
                                ("SELECT convert_from('\\xff', 'UTF8')", "22021"),
                                ("SELECT n FROM s WHERE sum(n) > 1", "42803"),
                                ("SELECT 1 1 'not supported'", "42601"),
                                ("SELECT n FROM s AS x 'too deeply'", "42601"),
                                ("SELECT n FROM s FOR UPDATE", "0A000"),
                                ("INSERT INTO s VALUES (1, 'a: NOT NULL, but b')", "23514"),
                                ("INSERT INTO s SELECT 1, 'a' FROM generate_series(now(), now(), '1d', 'x')", "42883"),
                                ("DELETE FROM s WHERE absent(n)", "42883"),
                                ("CREATE STREAM u (n INTEGER CHECK (_offset > 0))",
                                 "42703 CHECK of column n: _offset cannot be read here")):
            said = failure(session, statement)
            assert said.startswith(want), (statement, said)


def test_postgres_changes_a_transaction_holds_its_rows() -> None:
    with PostgresServer() as server, connect(server.postgres, autocommit=False) as session:
        server.sql(CHECKED)
        server.sql("CREATE TABLE t (n INTEGER PRIMARY KEY)")
        session.cursor().executemany("INSERT INTO s VALUES (%s)", [[1], [2]])
        assert session.execute("INSERT INTO t VALUES (1), (2)").rowcount == 2
        assert session.execute("SELECT n FROM s ORDER BY n").fetchall() == [(1,), (2,)] and numbers(server) == []
        wait_for(lambda: server.sql("SELECT held_rows FROM sys.postgres_sessions") == [[4]], "held rows")
        session.execute("SAVEPOINT p; INSERT INTO s VALUES (3)")
        assert "row 2 does not fit s" in failure(session, "INSERT INTO s VALUES (4), (-4)")
        session.execute("ROLLBACK TO p; INSERT INTO s VALUES (4)")
        session.commit()
        assert (numbers(server), numbers(server, "t")) == ([1, 2, 4], [1, 2])
        assert server.sql("SELECT count(*) FROM s_dead_letters") == [[0]]
        assert server.sql("SELECT count(*) FROM sys.audit WHERE detail LIKE 'COMMIT of changes to rows of t%'") == [[1]]

        for ending in "ROLLBACK", "DELETE FROM s WHERE n = 1", "DROP STREAM s", "INSERT INTO s SELECT * FROM s":
            session.execute("INSERT INTO s VALUES (5)")
            assert state(session, ending) == (None if ending == "ROLLBACK" else "25001")
            session.commit()
        with connect(server.postgres) as lost:
            lost.execute("BEGIN; INSERT INTO s VALUES (6)")
            lost.close()
        server.sql("CREATE STREAM gone (n INTEGER)")
        session.execute("INSERT INTO s VALUES (7); INSERT INTO gone VALUES (7)")
        server.sql("DROP STREAM gone")
        assert "gone was dropped" in failure(session, "COMMIT") and state(session, "SELECT 1") is None
        assert numbers(server) == [1, 2, 4]


def test_postgres_changes_a_batch_holds_its_rows() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(CHECKED)
        server.sql("CREATE STREAM strict (n INTEGER CHECK (n > 0), DEDUP KEY (n) WITHIN 1h) ON ERROR REJECT")
        assert "does not fit s" in failure(session, "INSERT INTO s VALUES (%s)", [[1], [2], [0]])
        assert "42P01" in failure(session, "INSERT INTO s VALUES (1); INSERT INTO nothing VALUES (1)")
        assert "so nothing was inserted" in failure(session, "INSERT INTO strict VALUES (1), (0)")
        session.execute("INSERT INTO s VALUES (1); ROLLBACK")
        assert numbers(server) == numbers(server, "strict") == []
        assert [session.execute("INSERT INTO strict VALUES (%s)", [1]).rowcount for _ in range(2)] == [1, 0]

        said = failure(session, "INSERT INTO s VALUES (1), (2); TABLE s; INSERT INTO s VALUES (3); TABLE nothing")
        assert said.endswith("stays: INSERT INTO s (2 rows)") and numbers(server) == [1, 2], said
        wire = Wire(server.postgres)
        for kind, body in ("P", b"\0INSERT INTO s VALUES (4)\0\0\0"), ("B", bytes(8)), ("E", bytes(5)):
            wire.send(kind, body)
        wait_for(lambda: server.sql("SELECT sum(held_rows) FROM sys.postgres_sessions") == [[1]], "the row")
        assert numbers(server) == [1, 2]
        wire.send("S")
        assert wire.read() == "12CZ" and numbers(server) == [1, 2, 4]
        wire.close()
        session.execute("INSERT INTO s VALUES (5); INSERT INTO s VALUES ((SELECT max(n) + 1 FROM s))")
        assert numbers(server) == [1, 2, 4, 5, 6]


def test_postgres_changes_held_rows_have_a_limit() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER, t TEXT)")
        large = "INSERT INTO s VALUES " + ", ".join(["(1, repeat('x', 900000))"] * 7) + ";"
        assert "54000 a transaction holds at most" in failure(session, "BEGIN;" + large * 3)
        session.execute("COMMIT")
        assert numbers(server) == []
        assert "INSERT INTO s (21 rows)" in failure(session, large * 3 + "INSERT INTO s VALUES (2, ''); TABLE nothing")
        assert numbers(server) == [1] * 21


def test_postgres_changes_a_long_insert_is_stored_as_a_whole() -> None:
    """pandas and ORMs send a thousand rows in one statement."""
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER, t TEXT) ON ERROR REJECT")
        text = "), (" + "x" * 1000
        insert = "INSERT INTO s (n, t) VALUES " + ", ".join(f"({n}, '{text}')" for n in range(250))
        for last, want in ("('bad', '')", "22P02"), ("(1, 2 3)", "42601"):
            assert state(session, f"{insert}, {last}") == want
        session.execute(f"BEGIN; {insert}; ROLLBACK")
        assert numbers(server) == []
        assert session.execute(insert + " RETURNING n").fetchall() == [(n,) for n in range(250)]
        marks = "INSERT INTO s VALUES " + ", ".join(["(%s, %s)"] * 250)
        with session.transaction():
            assert session.execute(marks, [one for n in range(250, 500) for one in (n, text)]).rowcount == 250
        assert numbers(server) == list(range(500)) and server.sql("SELECT DISTINCT t FROM s") == [[text]]
        rows = ", ".join(f"(${n}, '{text}')" for n in range(1, 151))
        session.pgconn.prepare(b"", f"INSERT INTO s VALUES {rows}".encode())
        described = session.pgconn.describe_prepared(b"")
        assert [described.param_type(i) for i in range(150)] == [20] * 150


def test_postgres_changes_insert_stores_what_postgresql_would() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Europe/Berlin") as session:
        session.execute("CREATE STREAM s (n INTEGER, at TIMESTAMPTZ(6), t TEXT)")
        session.execute("INSERT INTO s VALUES (1, '2024-10-27 02:30', %s)", [True])
        assert session.execute("SELECT t FROM s WHERE at = '2024-10-27 02:30'").fetchall() == [("true",)]
        exact = datetime.datetime(2024, 7, 1, 3, 0, 0, 123456, datetime.timezone.utc)
        session.execute("INSERT INTO s (n, at) SELECT * FROM unnest(%s::bigint[], %s::timestamptz[])", [[2], [exact]])
        assert session.execute("SELECT at FROM s WHERE n = 2").fetchall() == [(exact,)]
        assert session.execute("SELECT (DATE '2024-02-01' + INTERVAL '1 month - 1 day')::date").fetchall() == [
            (datetime.date(2024, 2, 29),)]


def test_postgres_changes_a_view_may_read_from_the_schema_public() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for n, name in enumerate(("t", "u", '"public.u"'), 1):
            server.sql(f"CREATE STREAM {name} (n INTEGER)")
            server.sql(f"INSERT INTO {name} VALUES ({n})")
        session.execute("CREATE VIEW y AS SELECT * FROM public.t")
        session.execute("CREATE MATERIALIZED VIEW m AS SELECT count(*) AS c FROM public.t")
        assert session.execute("TABLE y").fetchall() == [(1,)]
        session.execute("""DROP VIEW y; CREATE VIEW y AS SELECT public.t.n, 'FROM public.t' AS said, x.n AS other
                           FROM public.u x, "public"."t" WHERE t.n IN (SELECT n FROM public.t)""")
        assert session.execute("TABLE y").fetchall() == [(1, "FROM public.t", 2)]
        assert "public." in failure(session, "CREATE VIEW z AS SELECT * FROM public.absent")
        session.execute("CREATE VIEW z AS WITH t AS (SELECT 5) SELECT * FROM public.t")
        assert session.execute("TABLE z").fetchall() == [(1,)]


def test_postgres_changes_mistakes_in_definitions_have_their_sqlstates() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM e (id INTEGER); CREATE TABLE t (id INTEGER, n INTEGER, PRIMARY KEY (id))")
        session.execute("CREATE MATERIALIZED VIEW v AS SELECT id, count(*) AS n FROM e GROUP BY id")
        session.execute("CREATE MATERIALIZED VIEW w AS SELECT n, count(*) AS ids FROM v GROUP BY n")
        for statement, want in (
                ("INSERT INTO e (id, nope) VALUES (1, 2)", "42703"), ("ALTER TABLE t DROP COLUMN nope", "42703"),
                ("CREATE TABLE x (a INTEGER, PRIMARY KEY (b))", "42703"),
                ("ALTER TABLE t ADD COLUMN n INTEGER", "42701"), ("CREATE STREAM x (a TEXT, a TEXT)", "42701"),
                ("ALTER STREAM e ADD COLUMN a nope", "42704"), ("CREATE STREAM x (a nope)", "42704"),
                ("CREATE STREAM x (a 5)", "42601"), ("DROP STREAM e", "2BP01"), ("DROP MATERIALIZED VIEW v", "2BP01")):
            assert state(session, statement) == want, statement


def test_postgres_changes_a_script_is_checked_before_it_drops() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for name in "orders", "s":
            session.execute(f"CREATE STREAM {name} (n INTEGER); INSERT INTO {name} VALUES (1)")
        ran = subprocess.run([program("psql", "postgresql-client"), f"postgresql://127.0.0.1:{server.postgres}", "-Xc",
                              "DROP STREAM orders; CREAT STREAM orders (n REAL)"], capture_output=True, check=False)
        assert ran.returncode == 1 and b"CREAT" in ran.stderr, ran
        for first in "DROP STREAM orders", "DELETE FROM orders WHERE n = 1", "ALTER STREAM orders RENAME TO old":
            for later, want in (
                    ("SELECT * FORM s", "42601"), ("CREATE VIEW v AS SELECT * FORM s", "42601"),
                    ("INSERT INTO s VALUES (1,)", "42601"), ("UPDATE s SET m = 1", "42703"),
                    ("TABLE absent", "42P01"), ("SELECT m FROM s", "42703"), ("INSERT INTO s (m) VALUES (1)", "42703"),
                    ("DELETE FROM s WHERE m = 1", "42703"), ("ALTER STREAM absent RENAME TO orders", "42P01"),
                    ("CREATE VIEW v AS SELECT * FROM absent", "42P01"), ("DROP SINK nothing", "42P01"),
                    ("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) FROM absent GROUP BY n", "42P01"),
                    ("DROP STREAM s; INSERT INTO s VALUES (1)", "42P01")):
                assert state(session, f"{first}; {later}") == want, (first, later)
        assert numbers(server, "orders") == numbers(server) == [1]
        try:
            session.execute("DROP STREAM orders; SELECT 'é', m FROM s")
        except driver().Error as error:
            assert error.diag.statement_position == "33" and "DROP STREAM has not run" in str(error), error
        session.execute("""
            DROP STREAM orders; CREATE STREAM orders (m REAL); INSERT INTO orders (m) VALUES (2);
            ALTER STREAM s RENAME COLUMN n TO m; ALTER STREAM s RENAME TO u; DROP VIEW IF EXISTS v;
            CREATE VIEW v AS SELECT m FROM u; INSERT INTO orders (m) SELECT m FROM v; TABLE orders_dead_letters""")
        assert server.sql("SELECT m FROM orders ORDER BY m") == [[1], [2]]
        assert "stays: DROP VIEW" in failure(session, "DROP VIEW v; CREATE STREAM u (n INTEGER)")


def test_postgres_changes_stay_within_a_keys_scope() -> None:
    keys = ",".join(f"{name}:{role}:{hashlib.sha256(name.upper().encode()).hexdigest()}{streams}"
                    for name, role, streams in (("ops", "admin", ""), ("shop", "admin", ":shop_*"),
                                                ("till", "writer", ":shop_*"), ("ann", "reader", "")))
    with PostgresServer(env={"WEIR_AUTH_KEYS": keys}) as server, connect(server.postgres, "ops") as ops, \
            connect(server.postgres, "shop") as shop, connect(server.postgres, "till") as till, \
            connect(server.postgres) as ann:
        ops.execute("CREATE STREAM shop_a (n INTEGER); CREATE STREAM pay (n INTEGER); INSERT INTO pay VALUES (1)")
        till.execute("BEGIN; INSERT INTO shop_a VALUES (1), (2); COMMIT")
        for session, statement, want in (
                (till, "INSERT INTO {} VALUES (1)", "42P01"), (till, "INSERT INTO shop_a SELECT * FROM {}", "42P01"),
                (shop, "DELETE FROM shop_a WHERE n IN (SELECT n FROM {})", "42P01"),
                (shop, "DROP STREAM shop_a; DESCRIBE {}", "42P01"),
                (shop, "DROP STREAM shop_a; DROP STREAM {}", "42P01"),
                (till, "DELETE FROM shop_a WHERE n = 1", "42501"), (ann, "INSERT INTO shop_a VALUES (1)", "42501")):
            said = failure(session, statement.format("pay"))
            assert said.startswith(want), said
            assert said.replace("pay", "nil") == failure(session, statement.format("nil"))
        assert shop.execute("DELETE FROM shop_a WHERE n = 1").rowcount == 1
        assert ops.execute("TABLE shop_a").fetchall() == [(2,)]
        assert ops.execute("SELECT key FROM sys.audit WHERE detail ~ '^INSERT INTO shop_a'").fetchall() == [("till",)]


def test_postgres_changes_work_on_a_follower_and_in_another_shard() -> None:
    with Sharded((3, 1), extra=FLAG) as cluster:
        cluster.start()
        follower = next(node for node in cluster.shards[0] if node is not cluster.leader(cluster.shards[0]))
        with connect(port_in(follower.output()), options="-c TimeZone=Asia/Tokyo") as session:
            for shard, name in enumerate(("here", "there")):
                session.execute(f"CREATE STREAM {name} (n INTEGER CHECK (n > 0), t TEXT, at TIMESTAMPTZ) "
                                f"SHARD {shard}")
                insert = f"INSERT INTO {name} VALUES (%s, %s, '2026-01-01 09:00')"
                assert "does not fit" in failure(session, insert, [[1, "a"], [0, "a"]])
                session.execute(f"CREATE TABLE {name}_t (k INTEGER PRIMARY KEY, n INTEGER NOT NULL) SHARD {shard}")
                for rows, want in ("(1, NULL)", "23502"), ("(1, 'a: CHECK (b')", "22P02"):
                    assert state(session, f"INSERT INTO {name}_t VALUES {rows}") == want, (name, rows)
                with session.transaction():
                    session.cursor().executemany(insert, [[1, "a"], [2, "A"]])
                    assert numbers(follower, name) == []
                assert session.execute(f"DELETE FROM {name} WHERE t LIKE 'a' AND at = '2026-01-01 09:00'").rowcount == 1
                assert follower.sql(f"SELECT n, at FROM {name}") == [[2, "2026-01-01T00:00:00.000Z"]]
                assert state(session, f"DELETE FROM {name} WHERE n = 2; SELECT m FROM there") in ("42703", "42P01")
            for target, source, want in ("here", "there", 1), ("there", "here", 2):
                assert session.execute(f"INSERT INTO {target} SELECT * FROM {source} WHERE t LIKE 'A'").rowcount == want
            session.execute("CREATE VIEW far AS SELECT k FROM there_t; CREATE STREAM copied AS SELECT n FROM there")
            for held, read, want in ("there_t", "far", "0A000"), ("there", "copied", "0A000"), \
                    ("here_t", "there_t", None), ("there", "there_t", None):
                session.execute(f"BEGIN; INSERT INTO {held} VALUES (1, '1'{', NULL' * (held == 'there')})")
                assert state(session, f"TABLE {read}") == want, (held, read)
                session.execute("ROLLBACK")
            session.execute("CREATE STREAM once (id INTEGER, DEDUP KEY (id) WITHIN 1h) SHARD 1")
            session.execute("BEGIN; INSERT INTO here_t VALUES (1, 1)")
            insert = "INSERT INTO once VALUES (1) ON CONFLICT DO NOTHING"
            assert [session.execute(insert).rowcount for _ in range(2)] == [1, 0]
            follower.sql(insert)
            assert state(session, "COMMIT") == "40001" and follower.sql("SELECT k FROM here_t") == []
            for read, want in ("there_t", "0A000"), ("here_t", None):
                session.execute(f"BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE {read}; INSERT INTO here_t VALUES (1, 1)")
                assert state(session, "COMMIT") == want, read


def test_postgres_changes_for_update_loses_no_update() -> None:
    with PostgresServer() as server, connect(server.postgres) as one, connect(server.postgres) as other:
        server.sql("CREATE TABLE s (id INTEGER PRIMARY KEY, n INTEGER)")
        server.sql("CREATE STREAM log (n INTEGER)")
        one.execute("INSERT INTO s VALUES (1, 10), (2, 20)")
        read = one.execute("SELECT x.n + 1 m FROM s x WHERE id > %s ORDER BY n DESC LIMIT %s FOR UPDATE OF x", [0, 1])
        assert (read.fetchall(), read.statusmessage, read.description[0].name) == ([(21,)], "SELECT 1", "m")
        assert one.execute("SELECT * FROM s WHERE id = 3 FOR NO KEY UPDATE;").fetchall() == []

        one.execute("BEGIN; SELECT n FROM s WHERE id = 1 FOR UPDATE")
        other.execute("UPDATE s SET n = 15 WHERE id = 1")
        one.execute("UPDATE s SET n = 11 WHERE id = 1")
        assert failure(one, "COMMIT").startswith("40001")
        one.execute("BEGIN; SELECT n FROM s WHERE id = 1 FOR UPDATE")
        other.execute("UPDATE s SET n = 21 WHERE id = 2")
        one.execute("UPDATE s SET n = 16 WHERE id = 1")
        assert one.execute("SELECT n FROM s WHERE id = 1 FOR UPDATE").fetchall() == [(16,)]
        one.execute("COMMIT")
        one.execute("BEGIN; SELECT * FROM s FOR UPDATE; COMMIT")
        assert numbers(server) == [16, 21]

        one.execute("BEGIN; SELECT * FROM s FOR UPDATE; INSERT INTO log VALUES (1)")
        assert "takes no locks" in failure(one, "COMMIT") and numbers(server, "log") == []
        for rest in "FOR UPDATE SKIP LOCKED", "FOR SHARE", "JOIN log USING (n) FOR UPDATE":
            assert failure(one, "SELECT * FROM s " + rest).startswith("0A000"), rest


def test_postgres_changes_for_update_protects_rows_that_it_does_not_change() -> None:
    with PostgresServer() as server, connect(server.postgres) as one, connect(server.postgres) as other:
        server.sql("CREATE TABLE s (id INTEGER PRIMARY KEY, n INTEGER)")
        one.execute("INSERT INTO s VALUES (1, 10), (2, 20), (3, 30)")
        for change in "UPDATE s SET n = 0 WHERE id = 2", "INSERT INTO s VALUES (4, 0)":
            one.execute("BEGIN; SELECT n FROM s WHERE id = 1 FOR UPDATE")
            other.execute("UPDATE s SET n = n + 1 WHERE id = 1")
            one.execute(change)
            assert failure(one, "COMMIT").startswith("40001"), change
        one.execute("BEGIN; SELECT n FROM s WHERE id = 1 FOR UPDATE")
        other.execute("UPDATE s SET n = 31 WHERE id = 3")
        one.execute("UPDATE s SET n = 21 WHERE id = 2; COMMIT")
        assert numbers(server) == [12, 21, 31]


def test_postgres_changes_update_from_takes_all_values_from_one_match() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        columns = "a INTEGER, b INTEGER, j JSON, t TIMESTAMP(6), d DECIMAL(30, 2), f BOOLEAN, y BYTEA"
        server.sql(f"CREATE TABLE s (id INTEGER PRIMARY KEY, {columns})")
        server.sql(f"CREATE STREAM o (id INTEGER, {columns})")
        session.execute("INSERT INTO s (id) VALUES (1)")
        session.execute("""INSERT INTO o VALUES (1, 1, 9, '{"k": 1}', '2026-01-01 00:00:00.000001',
                           12345678901234567890.12, true, '\\x00ff'), (1, 9, 1, NULL, NULL, NULL, NULL, NULL)""")
        assert session.execute("UPDATE s SET a = o.a, b = o.b FROM (SELECT id, a, b FROM o GROUP BY 1, 2, 3) o "
                               "WHERE s.id = o.id RETURNING s.a, s.b").fetchall() == [(1, 9)]
        session.execute("UPDATE s SET a = s.a * o.a, j = o.j, t = o.t, d = o.d, f = o.f, y = o.y FROM o "
                        "WHERE s.id = o.id")
        assert (session.execute("SELECT * FROM s").fetchall()
                == session.execute("SELECT * FROM o WHERE a = 1").fetchall())


def test_postgres_changes_returning_star_has_the_joined_columns() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE s (id INTEGER PRIMARY KEY, n INTEGER)")
        session.execute("INSERT INTO s VALUES (1, 0)")
        update = "UPDATE s x SET n = 5 FROM (VALUES (7, 1)) v ({}, k) WHERE x.id = k RETURNING {}"
        assert session.execute(update.format("id", "x.*")).fetchall() == [(1, 5)]
        assert session.execute(update.format("other", "*")).fetchall() == [(1, 5, 7, 1)]
        assert session.execute(update.format("id", "*")).fetchall() == [(1, 5, 7, 1)]


def test_postgres_changes_update_from_and_delete_using() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE s (id INTEGER PRIMARY KEY, n INTEGER, note TEXT)")
        server.sql("CREATE STREAM sales (id INTEGER, n INTEGER)")
        session.execute("INSERT INTO s (id, n) VALUES (1, 10), (2, 20), (3, 30)")
        session.execute("INSERT INTO sales VALUES (1, 1), (1, 2), (9, 9)")
        assert session.execute("UPDATE s SET n = v.n, note = %s FROM (VALUES (2, 22), (4, 44)) v (id, n) "
                               "WHERE s.id = v.id RETURNING s.n, note", ["new"]).fetchall() == [(22, "new")]
        assert session.execute("UPDATE s x SET n = x.n - sold FROM (SELECT id, sum(n) AS sold FROM sales GROUP BY 1) y "
                               "WHERE x.id = y.id").rowcount == 1
        assert session.execute("UPDATE s SET n = s.n + 1 FROM sales WHERE s.id = sales.id").rowcount == 1
        assert failure(session, "UPDATE s SET n = sum(sales.n) FROM sales").startswith("42803")
        assert failure(session, "DELETE FROM s USING sales WHERE id = sales.id").startswith("42702")
        assert numbers(server) == [8, 22, 30]
        assert session.execute("DELETE FROM s USING sales o WHERE s.id = o.id").rowcount == 1
        assert numbers(server) == [22, 30]


def test_postgres_changes_a_replaced_view_gets_new_columns() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (n INTEGER); INSERT INTO s VALUES (1)")
        session.execute("CREATE VIEW v AS SELECT * FROM s")
        session.execute("ALTER STREAM s ADD COLUMN m INTEGER DEFAULT 2")
        session.execute("CREATE OR REPLACE VIEW v AS SELECT * FROM s")
        assert session.execute("SELECT * FROM v").fetchall() == [(1, 2)]
