"""Statements that PostgreSQL's users send to create, change and rename things."""
import hashlib
import json
import tempfile

from support.applying import applies
from support.kafka import batch, new_producer, produce
from support.kafka_port import KafkaServer
from support.postgres import PostgresServer, connect, failure, notices_of as later_notices_of, rows, state
from support.postgres_notices import notices_of


def test_postgres_habits_concatenate_jsonb() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, j JSONB)")
        session.execute("""INSERT INTO t VALUES (1, '{"a": {"x": 1}, "b": 9007199254740993, "c": "q\\""}')""")
        kept = {"b": 9007199254740993, "c": 'q"'}
        for expression, want in (
                ("""j || '{"a": {"y": null}, "d": null}'""", {"a": {"y": None}, "d": None, **kept}),
                ("""'{"a": 0, "z": true}' || j""", {"a": {"x": 1}, "z": True, **kept}),
                ("'[1, [2]]'::jsonb || '[]' || (j -> 'a') || (j -> 'c')", [1, [2], {"x": 1}, 'q"']),
                ("jsonb_build_object('n', (j -> 'a') || jsonb_build_object('y', id))", {"n": {"x": 1, "y": 1}}),
                ("'[' || (j -> 'a') || ']'", '[{"x":1}]'),
                ("j || NULL::jsonb", None), ("'a: ' || (j -> 'a')", 'a: {"x":1}')):
            assert rows(session, f"SELECT {expression} FROM t") == [(want,)], expression
        for given, want in (('{"k": 2}', '{"k":2,"x":1}'), ("a: ", 'a: {"x":1}'), (None, None)):
            got = session.execute("SELECT %s || (j -> 'a') FROM t", [given]).fetchall()
            assert got == [(want,)], got
        session.execute("UPDATE t SET j = %s || j", ['{"a": 0, "k": 2}'])
        kept["k"] = 2
        assert rows(session, "SELECT j FROM t") == [({"a": {"x": 1}, **kept},)]
        session.execute("""INSERT INTO t VALUES (1, '{"a": 2}') ON CONFLICT (id) DO UPDATE SET j = t.j || excluded.j""")
        assert rows(session, "SELECT j FROM t") == [({"a": 2, **kept},)]


def test_postgres_habits_set_a_list_of_columns() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b INTEGER DEFAULT 7, c TEXT)")
        for statement, want in (
                ("INSERT INTO t VALUES (1, 2, 3, 'x')", (2, 3, "x")),
                ("UPDATE t SET (a, b) = (b, a), c = 'y' WHERE id = 1", (3, 2, "y")),
                ("UPDATE t SET c = 'z', (a, b) = ROW(a + 1, DEFAULT)", (4, 7, "z")),
                ("INSERT INTO t VALUES (1, 8, 9, 'w') ON CONFLICT (id) DO UPDATE SET (a, c) = (excluded.a, excluded.c)",
                 (8, 7, "w"))):
            session.execute(statement)
            assert rows(session, "SELECT a, b, c FROM t") == [want], statement
        for values in "(1)", "(1, 2, 3)", "(SELECT 1, 2)":
            assert state(session, f"UPDATE t SET (a, b) = {values}") is not None


def test_postgres_habits_make_a_stream_of_a_table_without_a_key() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        assert "is a stream" in notices_of(session, 'CREATE TABLE frame (n BIGINT, "primary" NUMERIC(5, 2)); -- end')
        session.execute("CREATE TABLE IF NOT EXISTS frame (n BIGINT)")
        session.execute("INSERT INTO frame (n) VALUES (2), (1), (2)")
        assert rows(session, "SELECT n FROM frame") == [(2,), (1,), (2,)]
        assert b"FOREVER" in server.request("GET", "/v1/definitions")[2]
        assert "needs a key" in failure(session, "CREATE TABLE other (n BIGINT) RETAIN 1d")
        assert "is a stream" not in notices_of(session, "CREATE TABLE keyed (n BIGINT, PRIMARY KEY (n))")


def test_postgres_habits_name_a_way_out() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in ("CREATE STREAM s (a INTEGER, b TEXT, c TEXT)", "CREATE STREAM d AS SELECT a, c FROM s",
                          "CREATE VIEW p AS SELECT a FROM s", "CREATE TABLE t (id INTEGER PRIMARY KEY)"):
            session.execute(statement)
        for statement, advice in (
                ("ALTER VIEW IF EXISTS p RENAME COLUMN a TO b", "p is a plain view"),
                ("ALTER TABLE p RENAME TO q", "p is a plain view"),
                ("ALTER TABLE t RENAME TO u", "CREATE VIEW u AS SELECT * FROM t"),
                ("CREATE OR REPLACE STREAM d AS SELECT a, b, c FROM s", "at the end of the SELECT"),
                ("ALTER TABLE t ADD COLUMN at TEXT DEFAULT now()", "needs a TIMESTAMP"),
                ("CREATE TABLE u (at TIMESTAMP DEFAULT now() PRIMARY KEY)", "Send the value"),
                ("CREATE UNIQUE INDEX ON s (a)", "PRIMARY KEY"),
                ("CREATE TABLE u (id BIGINT, UNIQUE (id))", "PRIMARY KEY"),
                ("TRUNCATE s", "DELETE FROM s WHERE true"),
                ("DROP TABLE s", "use DROP STREAM"),
                ("ALTER TABLE t ADD COLUMN u UUID DEFAULT gen_random_uuid()", "send the value"),
                ("DELETE FROM s", "WHERE true"),
                ("SELECT '5000000000' > 0", "cast it to bigint")):
            assert advice in failure(session, statement), failure(session, statement)
        session.execute("ALTER STREAM s RENAME COLUMN b TO label")
        session.execute("ALTER STREAM s ADD COLUMN b TEXT")
        session.execute("INSERT INTO s (label, b) VALUES ('old', 'new')")
        assert rows(session, "SELECT label, b FROM s") == [("old", "new")]


def test_postgres_habits_change_and_drop_a_table_without_a_key() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE frame (n BIGINT, a TEXT, b TEXT); INSERT INTO frame VALUES (1, NULL, 'b')")
        assert "no effect" in notices_of(session, 'CREATE INDEX ix_frame_n ON public.frame ("n")')
        assert state(session, "CREATE INDEX ON absent (n)") == "42P01"
        for change in "ADD c BIGINT DEFAULT 7", "RENAME COLUMN n TO m", "DROP COLUMN b", "ALTER a SET DEFAULT 'x'":
            session.execute("ALTER TABLE frame " + change)
        session.execute("INSERT INTO frame (m) VALUES (2)")
        assert rows(session, "SELECT * FROM frame") == [(1, None, 7), (2, "x", 7)]
        session.execute("CREATE TABLE keyed (m BIGINT PRIMARY KEY); INSERT INTO keyed VALUES (1), (2)")
        for name in "frame", "keyed":
            assert session.execute(f"DELETE FROM {name} -- all").statusmessage == "DELETE 2"
            session.execute(f"INSERT INTO {name} (m) VALUES (3)")
            assert session.execute(f"TRUNCATE TABLE {name} RESTART IDENTITY CASCADE;").statusmessage == "TRUNCATE TABLE"
            assert rows(session, f"SELECT m FROM {name}") == []
        session.execute("CREATE STREAM events (n BIGINT) PARTITIONS 1 RETAIN FOREVER; INSERT INTO events VALUES (1)")
        session.execute("CREATE STREAM copy AS SELECT * FROM frame")
        assert "use DROP STREAM" in failure(session, "DROP TABLE copy")
        session.execute("DROP STREAM copy")
        for name in "frame", "events":
            session.execute(f"DROP TABLE IF EXISTS {name}")
        assert state(session, "SELECT * FROM frame") == "42P01"
        assert rows(session, "SELECT n FROM events") == [(1,)]


def test_postgres_habits_default_to_now() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, "
                        "at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP)")
        session.execute("SET TimeZone = 'Asia/Tokyo'")
        [(before, local)] = rows(session, "SELECT now(), localtimestamp")
        [(first,)] = rows(session, "INSERT INTO t (id, n) VALUES (1, 0) RETURNING at")
        session.execute("UPDATE t SET n = 1")
        session.execute("INSERT INTO t (id, n) VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n")
        assert first >= local and rows(session, "SELECT n, at FROM t") == [(6, first)]
        session.execute("INSERT INTO t VALUES (2, 0, '2020-01-01')")
        [(reset,)] = rows(session, "UPDATE t SET at = DEFAULT WHERE id = 2 RETURNING at")
        assert reset >= first and rows(session, "SELECT at FROM t WHERE id = 2") == [(reset,)]
        session.execute("INSERT INTO t (id) SELECT 3; INSERT INTO t VALUES (4, 0, DEFAULT)")
        assert rows(session, "SELECT count(*) FROM t WHERE at BETWEEN now() - interval '1 hour' AND now()") == [(4,)]
        assert state(session, "COPY t (id) FROM STDIN") == "0A000"
        session.execute("RESET TimeZone")
        session.execute("CREATE STREAM s (n INTEGER, at TIMESTAMPTZ DEFAULT (now())) PARTITIONS 1")
        body = b'[{ }, {"at": null , "n": 2}, {"n": 3, "x": {"at": 1}}, {"at": "2020-01-01T00:00:00Z"}]'
        for _ in range(2):
            status = server.request("POST", "/v1/streams/s/events", body,
                                    {"Content-Type": "application/json", "Idempotency-Key": "once"})[0]
            assert status == 200, status
        assert [at >= before for at, in rows(session, "SELECT at FROM s")] == [True, True, True, False]
        for name in "s", "t":
            session.execute(f"ALTER TABLE {name} ADD COLUMN added TIMESTAMPTZ NOT NULL DEFAULT now()")
            [(added,)] = rows(session, f"SELECT DISTINCT added FROM {name}")
            assert added >= before
        stored = [server.sql(f"SELECT * FROM {name}") for name in "st"]
        server.kill()
        server.start()
        assert [server.sql(f"SELECT * FROM {name}") for name in "st"] == stored


def test_postgres_habits_default_to_now_with_empty_text_renames_and_avro() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (n INTEGER, at TIMESTAMP NOT NULL DEFAULT now())")
        session.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, at TIMESTAMP DEFAULT now())")
        for name in "st":
            assert server.post(name, '{"at": "" , "n": 1}')[1]["accepted"] == 1
            assert "goes on reading" not in notices_of(session, f"ALTER TABLE {name} RENAME COLUMN at TO made")
            session.execute(f"INSERT INTO {name} VALUES (2, DEFAULT), (3, '2020-01-01')")
            assert server.post(name, '{"made": "2020-01-01", "n": 4}')[1]["accepted"] == 1
            assert rows(session, f"SELECT n FROM {name} WHERE made > '2021-01-01' ORDER BY n") == [(1,), (2,)]
        schema = json.dumps({"schema": json.dumps({"type": "record", "name": "r", "fields": []})})
        headers = {"Content-Type": "application/json"}
        assert server.request("POST", "/registry/subjects/a-value/versions", schema, headers)[0] == 200
        assert "Avro" in failure(session, "CREATE STREAM a (at TIMESTAMP DEFAULT now())")
        session.execute("CREATE STREAM a (at TIMESTAMP)")
        for change in "a ADD made TIMESTAMP DEFAULT now()", "a ALTER at SET DEFAULT now()", "s SET SCHEMA 'a-value'":
            assert "Avro" in failure(session, "ALTER STREAM " + change), change


def test_postgres_habits_default_to_now_for_kafka_producers() -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM s (n INTEGER, at TIMESTAMP NOT NULL DEFAULT now()) PARTITIONS 1")
        records = batch([(b"k", b'{"n": 1}'), (None, b'{"n": 2, "at": "2020-01-01"}')],
                        (new_producer(server.kafka)[1], 0, 0))
        assert produce(server.kafka, "s", records)[0] == produce(server.kafka, "s", records)[0] == 0
        assert server.sql("SELECT n, iif(at > ago('1d'), 'now', 'own') FROM s") == [[1, "now"], [2, "own"]]


def test_postgres_habits_return_expressions() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, price NUMERIC(8, 2), j JSONB)")
        assert rows(session, """INSERT INTO t VALUES (2, 0.1, '{"a": "x"}'), (1, 2, NULL)
                                RETURNING t.id, (price * 3)::text, j ->> 'a' AS a, true;""") == [
            (2, "0.30", "x", True), (1, "6.00", None, True)]
        changed = session.execute("UPDATE t u SET j = NULL WHERE id = %s RETURNING u.id + %s", [2, 40])
        assert changed.fetchall() == [(42,)]
        assert state(session, "DELETE FROM t WHERE id = 1 RETURNING absent + 1") == "42703"
        assert rows(session, "DELETE FROM t WHERE id = 1 RETURNING -id") == [(-1,)]
        assert rows(session, "DELETE FROM t WHERE id = 1 RETURNING -id") == []


def test_postgres_habits_rename_under_plain_views() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in ("CREATE STREAM s (s INTEGER)", "INSERT INTO s VALUES (4)",
                          "CREATE VIEW p (n) AS SELECT s.s FROM s", "CREATE VIEW a AS SELECT n + x.s AS m FROM p, s x"):
            session.execute(statement)
        server.sql("CREATE VIEW hidden AS WITH t AS (SELECT 1 AS s) SELECT s FROM s")
        said = server.sql_answer("ALTER TABLE s RENAME TO t")[2]
        assert b"now read t: p, a" in said and b"breaks plain view hidden" in said, said
        assert state(session, "ALTER VIEW p RENAME TO t") is not None
        session.execute("ALTER VIEW p RENAME TO q")
        assert rows(session, "SELECT n, m FROM q, a") == [(4, 8)]
        assert state(session, "SELECT * FROM p") == "42P01"


def test_postgres_habits_keep_null_beside_a_default() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for name, key in ("t", "PRIMARY KEY"), ("s", ""):
            session.execute(f"""CREATE TABLE IF NOT EXISTS "public"."{name}" (id INT {key}, n INT DEFAULT -5 NULL,
                s TEXT DEFAULT 'a,b'::character varying, d NUMERIC(20, 2) DEFAULT '123456789012345678.25',
                ok BOOLEAN DEFAULT true, at TIMESTAMPTZ DEFAULT now(), day DATE DEFAULT '2026-03-01')""")
            session.execute(f"ALTER TABLE public.{name} ADD j JSONB DEFAULT '[1]'::jsonb -- the last one")
            session.execute(f"INSERT INTO {name} VALUES (1{', NULL' * 7}), (2{', DEFAULT' * 7})")
            session.execute(f"INSERT INTO {name} (id) VALUES (3)")
            defaults = (-5, "a,b", "123456789012345678.25", True, True, "2026-03-01", [1])
            query = f"SELECT n, s, d::text, ok, at > '2026-01-01', day::text, j FROM {name} ORDER BY id"
            assert rows(session, query) == [(None,) * 7, defaults, defaults], rows(session, query)
        session.execute("INSERT INTO t (id, n) VALUES (1, DEFAULT), (2, NULL), (4, NULL) "
                        "ON CONFLICT (id) DO UPDATE SET n = excluded.n")
        session.execute("UPDATE t SET n = NULL WHERE id = 3")
        assert rows(session, "SELECT n FROM t ORDER BY id") == [(-5,), (None,), (None,), (None,)]
        session.execute("CREATE OR REPLACE VIEW public.v AS SELECT count(*) AS n FROM public.t")
        assert rows(session, "SELECT n FROM v") == [(4,)]


def test_postgres_habits_advise_null_for_nan() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (price DOUBLE PRECISION)")
        message = failure(session, "INSERT INTO t VALUES ('NaN')")
        assert "send NULL" in message and "TYPE TEXT" not in message, message
        notices = later_notices_of(session)
        for value in "%b", "%t::float8":
            assert "send NULL" in failure(session, f"INSERT INTO t VALUES ({value})", [[float("nan")]])
        assert "send NULL" in failure(session, "INSERT INTO t VALUES (%s), (%s)", [[1.5, float("nan")]])
        assert notices == [] and rows(session, "TABLE t") == []


def test_postgres_habits_refuse_a_duplicate_key() -> None:
    with PostgresServer() as server, connect(server.postgres) as plain, connect(server.postgres) as session:
        plain.execute("CREATE TABLE t (id INT PRIMARY KEY, conflict INT); CREATE TABLE s (id INT)")
        plain.execute("INSERT INTO t VALUES (1, 0); INSERT OR REPLACE INTO t VALUES (1, 1)")
        for source in ("VALUES (2, 0), (1, 0); -- why", "VALUES (2, 0), (2, 1)", "VALUES (1, 0) RETURNING id",
                       "SELECT id, conflict FROM t", "SELECT * FROM t"):
            assert state(session, "INSERT INTO t " + source) == "23505", source
        assert rows(session, "INSERT INTO t VALUES (2, 2) RETURNING id") == [(2,)]
        session.execute("INSERT INTO t VALUES (2, 0) ON CONFLICT DO NOTHING; INSERT INTO s VALUES (1), (1)")
        session.execute("BEGIN; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (2, 20), (3, 3); SAVEPOINT a")
        for key in 1, 3:
            assert state(session, f"INSERT INTO t VALUES ({key}, 0)") == "23505"
            session.execute("ROLLBACK TO a")
        session.execute("INSERT INTO s VALUES (1); COMMIT")
        session.execute("BEGIN; INSERT INTO t VALUES (4, 0)")
        plain.execute("INSERT INTO t VALUES (4, 4)")
        assert state(session, "COMMIT") == "40001"
        assert rows(plain, "SELECT * FROM t ORDER BY id") == [(1, 1), (2, 20), (3, 3), (4, 4)]
        assert rows(plain, "SELECT count(*) FROM s") == [(3,)]


def test_postgres_habits_declare_the_same_table_as_apply() -> None:
    table = "CREATE TABLE {} (id BIGINT PRIMARY KEY, n BIGINT DEFAULT 5)"
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute(table.format("a"))
        assert applies(server, table.format("a")) == []
        applies(server, table.format("b"))
        session.execute(table.format("IF NOT EXISTS b"))
        server.sql(table.format("IF NOT EXISTS a"))
        assert applies(server, table.format("a") + ";" + table.format("b")) == []
        applies(server, table.format("a").replace("5", "6, m INTEGER"))
        session.execute("INSERT INTO a (id, n) VALUES (1, NULL), (2, DEFAULT)")
        assert rows(session, "SELECT n FROM a ORDER BY id") == [(None,), (6,)]


def test_postgres_habits_join_only_the_streams_of_a_key() -> None:
    keys = {"ops": 'role = "admin"', "shop": 'role = "admin", streams = ["shop*"]'}
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as config:
        listed = [f'{{ name = "{name}", sha256 = "{hashlib.sha256(name.upper().encode()).hexdigest()}", {rest} }}'
                  for name, rest in keys.items()]
        print(f'[auth]\nkeys = [{", ".join(listed)}]', file=config, flush=True)
        with PostgresServer(["--config", config.name]) as server, connect(server.postgres, "ops") as ops, \
                connect(server.postgres, "shop") as shop:
            for name, n in ("shop1", 1), ("shop2", 2), ("pay", 3):
                ops.execute(f"CREATE TABLE {name} (id INT PRIMARY KEY, n INT); INSERT INTO {name} VALUES (1, {n})")
            for statement in ("UPDATE {0} SET n = o.n FROM {1} o WHERE o.id = {0}.id",
                              "DELETE FROM {0} USING {1} o WHERE o.id = {0}.id AND o.n = 3",
                              "SELECT n FROM {0} WHERE id IN (SELECT id FROM {1}) FOR UPDATE"):
                for names in ("shop1", "pay"), ("pay", "shop1"):
                    assert state(shop, statement.format(*names)) in ("42P01", "42501"), (statement, names)
                assert state(shop, statement.format("shop1", "shop2")) is None, statement
            assert rows(ops, "SELECT shop1.n, pay.n FROM shop1, pay") == [(2, 3)]
