"""A write does what PostgreSQL does, or fails. tests/sql has the single statements; these need senders or restarts."""
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.applying import applies, apply
from support.databases import LogicalPostgres
from support.evolving import doctor, send, warnings_of
from support.harness import Server
from support.postgres import PostgresServer, connect, driver, failure, state
from support.statements import refusal
from support.targets import becomes, settings


def copied(session, statement, numbers):
    """Returns the SQLSTATE, or None."""
    try:
        with session.cursor().copy(statement) as copy:
            copy.write("".join(f"{n}\t{n}\n" for n in numbers))
    except driver().Error as error:
        return error.sqlstate
    return None


@pytest.mark.costly
def test_safe_writes_check_large_inserts_and_copies_batch_by_batch():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)")
        assert server.sql("INSERT INTO t SELECT value, 0 FROM generate_series(1, 21000)") == [[21000]]
        said = failure(session, "INSERT INTO t SELECT 30000 + n % 10500, 0 FROM generate_series(1, 11000) n")
        assert said.startswith("23505") and "10,000 rows" in said, said
        assert copied(session, "COPY t FROM STDIN", [0, 1]) == "23505"
        assert copied(session, "COPY t FROM STDIN", [-1, -2]) is None
        assert copied(session, "COPY t FROM STDIN (ON_CONFLICT replace)", [0, 1]) is None
        assert server.sql("SELECT count(*), sum(n) FROM t") == [[31003, -2]]
        assert server.sql("SELECT count(*) FROM sys.query_log WHERE error LIKE '%(id)=%'") == [[0]]


def test_safe_writes_give_a_key_to_only_one_of_several_clients():
    with PostgresServer() as server, ThreadPoolExecutor(4) as pool:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, client INTEGER)")

        def insert_all(client):
            with connect(server.postgres) as session:
                states = [state(session, f"INSERT INTO t VALUES ({key}, {client})") for key in range(10)]
            assert set(states) <= {None, "23505"}, states
            return [[key, client] for key, one in enumerate(states) if one is None]
        assert sorted(sum(pool.map(insert_all, range(4)), [])) == server.sql("SELECT * FROM t ORDER BY id")


def test_safe_writes_store_no_row_of_a_batch_that_repeats_a_key():
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id integer PRIMARY KEY)")
        for statement in "INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); INSERT INTO t VALUES (1)", \
                "INSERT OR REPLACE INTO t VALUES (1); INSERT INTO t VALUES (1)":
            assert state(session, statement) == "23505"
        assert failure(session, "INSERT INTO t VALUES (%s)", [[1], [2], [2]]).startswith("23505")
        assert server.sql("SELECT * FROM t") == []


def test_safe_writes_read_later_events_by_a_new_name_and_keep_stored_values():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, km INTEGER) PARTITIONS 2 BY n")
        server.sql("CREATE STREAM whole AS SELECT * FROM s")
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(km) AS total FROM s")
        send(server, "s", {"n": 1, "km": 1}, {"n": 2, "distance": 999})
        assert warnings_of(server, "ALTER STREAM s RENAME COLUMN km TO distance") == ""
        send(server, "s", {"n": 3, "distance": 3}, {"n": 4, "km": 4})
        assert warnings_of(server, "ALTER STREAM s ADD COLUMN km TEXT") == ""
        send(server, "s", {"n": 5, "km": "far"}, {"n": 6, "distance": 6, "km": "near"})
        want = [[1, 1, None], [2, None, None], [3, 3, None], [4, 4, None], [5, None, "far"], [6, 6, "near"]]
        for end in server.kill, server.stop:
            assert server.sql("SELECT * FROM s ORDER BY n") == want
            assert server.sql("SELECT n, km FROM whole ORDER BY n") == [row[:2] for row in want]
            assert server.sql("SELECT * FROM total") == [[14]]
            end()
            server.start()
        server.sql("ALTER MATERIALIZED VIEW total REBUILD")
        assert server.sql("SELECT * FROM total") == [[14]]
        doctor(server)


def test_safe_writes_keep_the_default_that_has_replaced_a_stored_null():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, c TEXT DEFAULT 'a')")
        send(server, "s", {"n": 1, "c": None})
        server.sql("ALTER STREAM s ALTER COLUMN c SET DEFAULT 'a' IF ABSENT")
        send(server, "s", {"n": 2, "c": None}, {"n": 3})
        assert server.sql("SELECT c FROM s ORDER BY n") == [["a"], [None], ["a"]]


def test_safe_writes_apply_refuses_a_lossy_type_before_it_drops_a_view():
    script = "CREATE STREAM s (code TEXT); CREATE MATERIALIZED VIEW v AS SELECT max(code) AS code FROM s;"
    with Server() as server:
        applies(server, script)
        send(server, "s", {"code": "7"}, {"code": "n/a"})
        limited, typed = script.replace("TEXT", "VARCHAR(3)"), script.replace("TEXT", "INTEGER")
        assert applies(server, limited) == []  # a column that was stored without a limit stays so
        code, steps, _ = apply(server, typed)
        assert code != 0 and "such as 'n/a'" in json.dumps(steps), steps
        assert server.sql("SELECT * FROM v") == [["n/a"]]
        assert apply(server, typed, "--allow-drop", "s")[0] == 0
        assert server.sql("SELECT * FROM v") == [[7]]


def test_safe_writes_new_limits_survive_apply_and_or_replace():
    script = "CREATE STREAM s (code VARCHAR(3), price DECIMAL(4, 2))"
    with Server() as server:
        applies(server, script)
        assert applies(server, script) == []
        server.sql(script.replace("CREATE", "CREATE OR REPLACE"))
        server.kill()
        server.start()
        answer = server.post("s", '{"code": "abcd"}\n{"price": 100}\n{"code": "abc", "price": 99.99}')[1]
        assert (answer["accepted"], answer["rejected"]) == (1, 2), answer


@pytest.mark.costly
def test_safe_writes_only_its_source_writes_to_a_mirror():
    with LogicalPostgres() as postgres, PostgresServer(env=settings(None, pg=postgres.url)) as server, \
            connect(server.postgres) as session:
        postgres.rows("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
        server.sql("CREATE SOURCE shop FROM pg('public.t')")
        becomes(lambda: server.sql("SELECT * FROM t"), [[1, 1]], "the mirror")
        for verb in "INSERT", "INSERT OR REPLACE":
            assert "is a mirror" in refusal(server, verb + " INTO t VALUES (2, 2)")
        assert copied(session, "COPY t FROM STDIN", [2]) == "55000"
        assert server.post("t", '{"id": 2}')[0] == 409
        postgres.rows("INSERT INTO t VALUES (3, 3)")
        becomes(lambda: server.sql("SELECT id FROM t ORDER BY id"), [[1], [3]], "the source's row")
        server.sql("DROP SOURCE shop")
        assert server.sql("INSERT INTO t VALUES (2, 2)") == [[1]]


def test_safe_writes_a_commit_never_deletes_the_rows_of_its_own_copy():
    with PostgresServer() as server, connect(server.postgres) as session:
        for name in "t", "other":
            server.sql(f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, n INTEGER)")
        server.sql("INSERT INTO t VALUES (1, 1), (2, 2)")
        for change, options, want in (("TRUNCATE t", "", "23505"), ("TRUNCATE t", "(ON_CONFLICT replace)", "0A000"),
                                      ("UPDATE T SET n = 0", "(ON_CONFLICT replace)", "0A000"),
                                      ("INSERT INTO other VALUES (1, 1)", "(ON_CONFLICT replace)", None)):
            session.execute("BEGIN")
            session.execute(change)
            assert copied(session, f"COPY t FROM STDIN {options}", [1, 2]) == want, change
            session.execute("COMMIT")
            assert server.sql("SELECT * FROM t ORDER BY id") == [[1, 1], [2, 2]], change
        session.execute("BEGIN; TRUNCATE t")
        assert copied(session, "COPY t FROM STDIN", [3]) is None
        session.execute("COMMIT")
        assert server.sql("SELECT * FROM t") == [[3, 3]]


def test_safe_writes_a_copy_is_refused_if_an_earlier_name_or_default_would_change_a_value():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, currency TEXT, km INTEGER) PARTITIONS 2")
        send(server, "s", {"id": 1, "currency": "EUR", "km": 1, "distance": 100})
        send(server, "s", {"id": 2})
        server.sql("ALTER STREAM s ALTER COLUMN currency SET DEFAULT 'USD'")
        server.sql("ALTER STREAM s RENAME COLUMN km TO distance")
        send(server, "s", {"id": 3, "distance": 3})
        server.sql("CREATE STREAM copy (id INTEGER, currency TEXT DEFAULT 'USD' IF ABSENT, distance INTEGER)")
        for target in "copy", "s":
            said = refusal(server, f"INSERT INTO {target} SELECT * FROM s WHERE id > 1", 409)
            assert "column currency would get other values" in said
        said = refusal(server, "INSERT INTO copy SELECT * FROM s WHERE id <> 2", 409)
        assert "column distance would get other values" in said
        server.sql("INSERT INTO copy SELECT * FROM s WHERE id = 3")
        server.sql("INSERT INTO copy (id, currency, distance) SELECT * FROM s WHERE id < 3")
        for name in "copy", "s":
            assert server.sql(f"SELECT * FROM {name} ORDER BY id") == [[1, "EUR", 1], [2, None, None], [3, "USD", 3]]


@pytest.mark.parametrize(("source", "event", "target", "why"), [
    ("km INTEGER", {"km": 1}, "distance INTEGER", "distance of b would get no values"),
    ("v INTEGER FROM '$.km' OR '$.v'", {"km": 1}, "v INTEGER", "v would get other values"),
    ("v INTEGER FROM '$.p.v'", {"p": {"v": 1}}, "v REAL", "v would get other values"),
    ("v INTEGER", {"v": 1}, "v INTEGER FROM '$.p.v'", "v would get other values"),
    ("v TEXT DEFAULT 'EUR'", {}, "v TEXT", "v would get other values"),
    ("v TEXT DEFAULT 'EUR'", {}, "v TEXT DEFAULT 'USD'", "v would get other values"),
    ("v TEXT", {}, "v TEXT DEFAULT 'USD' IF ABSENT", "v would get other values"),
    ("v TIMESTAMP ZONE 'Asia/Tokyo'", {"v": "2026-01-01 10:00"}, "v TIMESTAMP", "v would get other values"),
    ("v REAL FORMAT 'money'", {"v": "$5"}, "v REAL", "v would get other values"),
    ("v INTEGER FROM '$.km' OR '$.v'", {"v": 1}, "v INTEGER", None),
    ("v TEXT DEFAULT 'EUR'", {"v": "CHF"}, "v TEXT DEFAULT 'USD'", None),
    ("v INTEGER FROM '$.km'", {"km": 1}, "km REAL", None)])
def test_safe_writes_a_copy_shows_the_values_of_its_select_or_is_refused(source, event, target, why):
    with Server() as server:
        server.sql(f"CREATE STREAM a ({source})")
        server.sql(f"CREATE STREAM b ({target})")
        send(server, "a", event)
        statement = "INSERT INTO b SELECT * FROM a"
        if why:
            said = refusal(server, statement, 409)
            assert why in said
            statement = said.partition("as in ")[2].replace("...", "* FROM a")
        server.sql(statement)
        assert server.sql("SELECT * FROM b") == server.sql("SELECT * FROM a")


def test_safe_writes_a_copy_after_a_rename_is_refused_unless_the_target_has_the_old_path():
    with Server() as server:
        for name, column in ("a", "km INTEGER"), ("b", "distance INTEGER"), ("c", "distance INTEGER FROM '$.km'"):
            server.sql(f"CREATE STREAM {name} ({column})")
        send(server, "a", {"km": 1})
        server.sql("ALTER STREAM a RENAME COLUMN km TO distance")
        assert "distance would get other values" in refusal(server, "INSERT INTO b SELECT * FROM a", 409)
        server.sql("INSERT INTO c SELECT * FROM a")
        assert server.sql("SELECT * FROM b UNION ALL SELECT * FROM c") == [[1]]


def test_safe_writes_a_row_that_does_not_fit_fails_its_batch_of_an_insert():
    with Server() as server:
        server.sql("CREATE STREAM a (n INTEGER) PARTITIONS 2 BY n")
        server.sql("INSERT INTO a VALUES (1), (2), (0), (3)")
        server.sql("CREATE STREAM s (n INTEGER CHECK (n > 0)) PARTITIONS 2 BY n")
        server.sql("CREATE TABLE t (n INTEGER PRIMARY KEY CHECK (n > 0))")
        for target in "s", "t":
            for select in "* FROM a", "n FROM a":
                assert "nothing was inserted" in refusal(server, f"INSERT INTO {target} SELECT {select}", 400)
            assert server.sql(f"SELECT 1 FROM {target} UNION ALL SELECT 1 FROM {target}_dead_letters") == []
            assert server.sql(f"INSERT INTO {target} SELECT * FROM a WHERE n > 0") == [[3]]
        said = refusal(server, "INSERT INTO s SELECT 10002 - value FROM generate_series(1, 10002)", 409)
        assert "10000 were stored and stay: row 10002 does not fit s" in said


def test_safe_writes_a_dropped_column_of_a_table_without_a_key_does_not_come_back():
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in ("CREATE TABLE t (id int, a int, b int)", "INSERT INTO t VALUES (1, 1, 1)",
                          "ALTER TABLE t DROP COLUMN a", "ALTER TABLE t ADD COLUMN a int",
                          "ALTER TABLE t DROP COLUMN b, ADD COLUMN b int DEFAULT 7", "INSERT INTO t VALUES (2, 2, 2)"):
            session.execute(statement)
        assert session.execute("SELECT * FROM t ORDER BY id").fetchall() == [(1, None, 7), (2, 2, 2)]
        doctor(server)
