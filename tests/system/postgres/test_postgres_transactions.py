"""The changes of a transaction see its earlier rows, as those of PostgreSQL do."""
import collections
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.databases import Postgres
from support.postgres import PostgresServer, connect, driver, failure, rows, state

TABLES = ("CREATE TABLE a (id bigint PRIMARY KEY, n bigint)", "CREATE TABLE b (id bigint PRIMARY KEY, n bigint)",
          "CREATE TABLE notes (id bigint, n bigint)", "CREATE VIEW of_a AS SELECT id, n FROM a WHERE id > 0",
          "CREATE VIEW nested (id, n) AS WITH w AS (SELECT * FROM of_a) SELECT w.id, b.n FROM w JOIN b USING (id)",
          "CREATE VIEW of_notes AS SELECT id, n FROM notes")


def change(rng: random.Random) -> str:
    target = rng.choice("ab")
    other = rng.choices(("a", "b", "notes", "of_a", "nested", "of_notes"), (5, 5, 3, 2, 2, 3))[0]
    keyed, id, n = rng.choice("ab"), rng.randrange(8), rng.randrange(4)
    value = rng.choice((str(n), str(n), f"(SELECT count(*) FROM {other})",
                        f"(SELECT max(o.n) FROM {other} o WHERE o.id <> {id})"))
    condition = rng.choice((f"t.id = {id}", f"t.id NOT IN (SELECT id FROM {other})",
                            f"t.n IN (SELECT o.n FROM {other} o WHERE o.id > {id})",
                            f"NOT EXISTS (SELECT 1 FROM {other} o WHERE o.id = t.id + {n})",
                            f"t.id >= (SELECT max(o.id) FROM {other} o JOIN {keyed} k ON k.n = o.n)"))
    upsert = f"INSERT INTO {target} VALUES ({id}, {value}), ({id + 1}, {n}) ON CONFLICT (id) DO "
    return rng.choice((
        upsert + "NOTHING", upsert + "UPDATE SET n = excluded.n",
        upsert + f"UPDATE SET n = (SELECT min(o.n) FROM {other} o WHERE o.id > excluded.id)",
        f"INSERT INTO notes VALUES ({id}, {value})",
        f"UPDATE {target} t SET n = {value} WHERE {condition}",
        f"UPDATE {target} t SET n = o.n + 1 FROM {keyed} o WHERE o.id = t.id + {n}",
        f"DELETE FROM {target} t WHERE {condition}",
        f"DELETE FROM {target} t USING {other} o WHERE o.id = t.id AND o.n = {n}"))


def test_postgres_transactions_leave_the_rows_that_postgres_leaves() -> None:
    rng, outcomes = random.Random(1), collections.Counter[str]()
    with PostgresServer() as server, connect(server.postgres) as ours, Postgres() as database, \
            driver().connect(database.address, autocommit=True) as theirs:
        for statement in TABLES:
            ours.execute(statement), theirs.execute(statement)
        ours.execute("SET weir.careful = on")
        for _ in range(60):
            statements, end = ["BEGIN", *(change(rng) for _ in range(rng.randint(2, 5)))], "COMMIT"
            for statement in statements:
                try:
                    count = ours.execute(statement).rowcount
                except driver().Error as error:
                    assert "of_notes" in statement and "may not see rows" in str(error), (statements, error)
                    end = "ROLLBACK"
                    break
                assert count == theirs.execute(statement).rowcount, (statement, statements)
            ours.execute(end), theirs.execute(end)
            outcomes[end] += 1
            for table in "a", "b", "notes":
                query = f"SELECT id, n FROM {table} ORDER BY 1, 2"
                assert rows(ours, query) == rows(theirs, query), (table, statements)
    assert outcomes["COMMIT"] >= 40 and outcomes["ROLLBACK"] > 0, outcomes


def test_postgres_transactions_refuse_a_change_that_misses_their_rows() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in (*TABLES, "CREATE MATERIALIZED VIEW kept AS SELECT id, max(n) AS n FROM a GROUP BY id",
                          "CREATE STREAM once (id INTEGER, DEDUP KEY (id) WITHIN 1h)",
                          "INSERT INTO b VALUES (1, 1), (2, 2)"):
            session.execute(statement)
        for held, read, is_seen in ("a", "a", True), ("a", "notes", True), ("notes", "kept", True), \
                ("a", "nested", True), ("a", "kept", False), ("notes", "of_notes", False), ("once", "once", False):
            session.execute(f"BEGIN; INSERT INTO {held} (id) VALUES (1)")
            refusal = state(session, f"DELETE FROM b WHERE id NOT IN (SELECT id FROM {read})")
            session.execute("ROLLBACK")
            assert refusal == (None if is_seen else "0A000"), (held, read)
        session.execute("BEGIN; INSERT INTO a VALUES (1, 0)")
        assert state(session, "SELECT id FROM b WHERE id IN (SELECT id FROM kept) FOR UPDATE") == "0A000"
        session.execute("ROLLBACK")
        session.execute("BEGIN; INSERT INTO a VALUES (1, 0)")
        assert rows(session, "SELECT id FROM b WHERE id IN (SELECT id FROM a) FOR UPDATE") == [(1,)]
        session.execute("DELETE FROM b WHERE id NOT IN (SELECT id FROM a); COMMIT")
        assert rows(session, "SELECT id FROM b") == [(1,)]


def test_postgres_transactions_refuse_a_query_that_misses_their_rows() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in (*TABLES, "CREATE MATERIALIZED VIEW kept AS SELECT id, max(n) AS n FROM a GROUP BY id",
                          "CREATE STREAM once (id INTEGER, DEDUP KEY (id) WITHIN 1h)"):
            session.execute(statement)
        for held, read in ("notes", "id FROM of_notes"), ("notes", "_offset FROM notes"), ("once", "id FROM once"), \
                ("a", "id FROM kept"):
            session.execute(f"BEGIN; INSERT INTO {held} (id) VALUES (1)")
            assert rows(session, "SELECT count(*) FROM b, pg_class") == [(0,)]
            assert "COMMIT before this query" in failure(session, "SELECT " + read), read
            session.execute("ROLLBACK")
        session.execute("BEGIN; INSERT INTO a VALUES (1, 0); INSERT INTO once VALUES (1)")
        assert rows(session, "SELECT id FROM of_a") == [(1,)]
        session.execute("COMMIT")
        assert rows(session, "SELECT id FROM once") == [(1,)]


def test_postgres_transactions_above_read_committed_fail_if_what_they_read_changes() -> None:
    levels = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
    cases = (  # a statement, another client's change, and how many of the levels commit
        ("SELECT * FROM a", "INSERT INTO notes VALUES (1, 1)", 3), ("SELECT * FROM of_a", "UPDATE a SET n = n + 1", 1),
        ("SELECT * FROM kept", "UPDATE a SET n = n + 1", 1), ("SELECT * FROM a", "DELETE FROM a WHERE id = 1", 1),
        ("COPY a TO STDOUT", "TRUNCATE a", 1), ("UPDATE b SET n = (SELECT max(n) FROM a)", "UPDATE a SET n = 7", 1),
        ("SELECT * FROM notes", "INSERT INTO notes VALUES (1, 1)", 2), ("TABLE notes", "DELETE FROM notes", 2),
        ("UPDATE a SET n = 1 WHERE n = 5", "UPDATE a SET n = 5", 2))
    with PostgresServer() as server, connect(server.postgres) as session, connect(server.postgres) as other:
        for statement in (*TABLES, "CREATE TABLE c (id bigint PRIMARY KEY, n bigint)",
                          "CREATE MATERIALIZED VIEW kept AS SELECT id, max(n) AS n FROM c GROUP BY id"):
            session.execute(statement)
        for read, changed, commits in cases:
            for place, level in enumerate(levels):
                other.execute("INSERT OR REPLACE INTO a VALUES (1, 0); INSERT OR REPLACE INTO c VALUES (1, 0);"
                              "INSERT INTO notes VALUES (1, 1)")
                session.execute(f"BEGIN ISOLATION LEVEL {level}; COMMIT AND CHAIN")
                if read.startswith("COPY"):
                    with session.cursor().copy(read) as copy:
                        assert len(list(copy)) == 1
                else:
                    session.execute(read)
                other.execute(changed.replace(" a ", " c ") if "kept" in read else changed)
                session.execute("INSERT OR REPLACE INTO b VALUES (1, 1)")
                assert state(session, "COMMIT") == (None if place < commits else "40001"), (read, changed, level)

        session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        for _ in range(3):  # the last one has a kept plan
            assert session.execute("SELECT n FROM c WHERE id = %s", [1], prepare=True).fetchall() == [(0,)]
        other.execute("UPDATE c SET n = 1")
        assert rows(session.cursor("fdw"), "SELECT n FROM c") == [(1,)]
        with pytest.raises(driver().errors.SerializationFailure, match="c has changed since this transaction read it"):
            session.execute("SELECT n FROM c WHERE id = %s", [1], prepare=True)
        session.execute("ROLLBACK; BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM c")
        other.execute("UPDATE c SET n = 2")
        session.execute("COMMIT")


def test_postgres_transactions_above_read_committed_never_show_two_moments() -> None:
    with PostgresServer() as server, connect(server.postgres) as session, connect(server.postgres) as other:
        session.execute(";".join(TABLES[:2]))
        for changes, want in (("UPDATE a SET n = 1", None), ("UPDATE b SET n = 1", None),
                              ("UPDATE a SET n = 1; UPDATE b SET n = 1", "40001"),
                              ("UPDATE a SET n = 1; DELETE FROM b WHERE n = 0", "40001"), ("UPDATE a SET n = 1", None)):
            other.execute("INSERT OR REPLACE INTO a VALUES (1, 0); INSERT OR REPLACE INTO b VALUES (1, 0)")
            session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM a")
            other.execute(changes)
            assert state(session, "SELECT * FROM b") == want, changes
            session.execute("ROLLBACK")


def test_postgres_transactions_store_no_table_if_a_later_one_has_a_conflict() -> None:
    with PostgresServer() as server, connect(server.postgres) as session, connect(server.postgres) as other:
        session.execute(";".join((*TABLES[:2], "INSERT INTO a VALUES (1, 0)", "INSERT INTO b VALUES (1, 0), (2, 0)")))
        for changed, want, n in (1, "40001", 0), (2, None, 1):
            session.execute("BEGIN; UPDATE a SET n = n + 1; UPDATE b SET n = n - 1 WHERE id = 1")
            other.execute(f"UPDATE b SET n = 5 WHERE id = {changed}")
            assert state(session, "COMMIT") == want
            assert rows(session, "SELECT n FROM a") == [(n,)]


USAGE = "CREATE STREAM usage (org integer, id text, DEDUP KEY (org, id) WITHIN 30d)"


@pytest.mark.parametrize("is_prepared", [False, True])
@pytest.mark.parametrize("clause", ["RETURNING id", "ON CONFLICT DO NOTHING", "ON CONFLICT DO NOTHING RETURNING id"])
def test_postgres_transactions_count_an_event_once(clause: str, is_prepared: bool) -> None:
    def insert(*ids: str) -> list[str | None]:
        values = ", ".join(["(1, %s)"] * len(ids))
        cursor = session.execute(f"INSERT INTO usage VALUES {values} {clause}", ids, prepare=is_prepared)
        return [row[0] for row in cursor] if cursor.description else [None] * cursor.rowcount

    def check(ids: tuple[str, ...], *want: str) -> None:
        assert insert(*ids) == (list(want) if "RETURNING" in clause else [None] * len(want)), ids

    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute(USAGE)
        check(("old",), "old")
        session.execute("BEGIN")
        for id in "abcd":
            check((id,), id)
            check((id,))
        check(("a", "old", "e", "e", "f"), "e", "f")
        session.execute("SAVEPOINT p")
        check(("g",), "g")
        check(("g",))
        session.execute("ROLLBACK TO p")
        check(("g",), "g")
        check(("a",))
        session.execute("COMMIT")
        assert rows(session, "SELECT count(*), count(DISTINCT id) FROM usage") == [(8, 8)]
        cursor = session.cursor()
        cursor.executemany(f"INSERT INTO usage VALUES (2, %s) {clause}", [[str(i % 20)] for i in range(50)])
        assert cursor.rowcount == 20


@pytest.mark.parametrize("is_prepared", [False, True])
def test_postgres_transactions_fail_if_another_client_stores_their_new_event(is_prepared: bool) -> None:
    with PostgresServer() as server, connect(server.postgres) as session, connect(server.postgres) as other:
        session.execute(f"{USAGE}; {TABLES[0]}; INSERT INTO a VALUES (1, 0)")
        for org, (clause, taken, charges, want) in enumerate((
                ("ON CONFLICT DO NOTHING", "d", True, "40001"), ("ON CONFLICT DO NOTHING", "d", False, "40001"),
                ("RETURNING id", "d", True, "40001"), ("ON CONFLICT DO NOTHING", "x", True, None),
                ("", "d", True, None))):
            other.execute(f"UPDATE a SET n = 0; INSERT INTO usage VALUES ({org}, 'a')")
            session.execute("BEGIN")
            for id in "abcd":
                insert = f"INSERT INTO usage VALUES (%s, %s) {clause}"
                assert session.execute(insert, [org, id], prepare=is_prepared).rowcount == (id != "a")
            if charges:
                session.execute("UPDATE a SET n = n + 1")
            other.execute(f"INSERT INTO usage VALUES ({org}, '{taken}')")
            assert state(session, "COMMIT") == want, org
            stored = {id for id, in rows(session, f"SELECT id FROM usage WHERE org = {org}")}
            assert stored == {taken, *("a" if want else "abcd")}, org
            assert rows(session, "SELECT n FROM a") == [(0 if want else 1,)], org


def test_postgres_transactions_that_commit_together_charge_an_event_once() -> None:
    with PostgresServer() as server, connect(server.postgres) as one, connect(server.postgres) as two, \
            ThreadPoolExecutor(2) as pool:
        one.execute(f"{USAGE}; {TABLES[0]}")
        for id in range(10):
            for place, session in enumerate((one, two)):
                session.execute(f"BEGIN; INSERT INTO usage VALUES (1, '{id}') ON CONFLICT DO NOTHING;"
                                f"INSERT INTO a VALUES ({2 * id + place}, 9)")
            assert set(pool.map(state, (one, two), ["COMMIT"] * 2)) == {None, "40001"}
        assert rows(one, "SELECT count(*) FROM a") == [(10,)]


def test_postgres_transactions_that_are_serializable_have_no_write_skew() -> None:
    with PostgresServer() as server, connect(server.postgres) as one, connect(server.postgres) as two, \
            ThreadPoolExecutor(2) as pool:
        for statement in TABLES[:2]:
            one.execute(statement)
        for id in range(20):
            for session, table in (one, "a"), (two, "b"):
                session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM a, b;"
                                f"INSERT INTO {table} VALUES ({id}, 0)")
            assert set(pool.map(state, (one, two), ["COMMIT"] * 2)) == {None, "40001"}


def test_postgres_transactions_say_that_a_create_stays() -> None:
    create = "BEGIN; CREATE TABLE IF NOT EXISTS {} (id bigint PRIMARY KEY)"
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute(create.format("t"))
        assert failure(session, "ROLLBACK").startswith("0A000 ROLLBACK cannot undo this, so it stays: CREATE TABLE")
        session.execute(create.format("t"))
        session.execute("ROLLBACK")
        session.execute(create.format("u"))
        assert failure(session, "INSERT INTO u VALUES (NULL)").endswith("and stays: CREATE TABLE")
        session.execute("ROLLBACK")


def test_postgres_transactions_read_a_plain_view_in_their_zone() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id bigint PRIMARY KEY, at timestamptz, doc jsonb, paid boolean)")
        session.execute("CREATE VIEW v AS SELECT extract(hour FROM at) AS hour, t.* FROM t -- all of them")
        session.execute("SET TIME ZONE 'Europe/Berlin'; BEGIN")
        session.execute("""INSERT INTO t VALUES (1, '2026-01-31T23:30:00Z', '{"a": 1}', true)""")
        held = rows(session, "SELECT * FROM v")
        session.execute("COMMIT")
        assert held == rows(session, "SELECT * FROM v") and held[0][:2] == (0, 1), held


def test_postgres_transactions_store_null_for_a_try_cast() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id bigint PRIMARY KEY, s text, o text)")
        session.execute("INSERT INTO t VALUES (1, 'x', ''), (2, '1', '')")
        assert "TRY_CAST" in failure(session, "UPDATE t SET o = s::bigint")
        session.execute("SET weir.careful = on")
        for type in "bigint", "float8", "numeric", "numeric(5, 2)", "boolean", "date", "timestamptz", "timestamp", \
                "interval", "jsonb", "uuid":
            for value, sent in ("s", None), ("'x'", None), ("%s", ["x"]):
                session.execute(f"UPDATE t SET o = TRY_CAST({value} AS {type})::text WHERE id = 1", sent)
                assert rows(session, "SELECT o FROM t WHERE id = 1") == [(None,)], type
        either = "SELECT id FROM t WHERE id = TRY_CAST(%(v)s AS bigint) OR s = %(v)s"
        assert [session.execute(either, {"v": value}).fetchall() for value in ("2", "x")] == [[(2,)], [(1,)]]
        session.execute("UPDATE t SET o = TRY_CAST(s AS bigint) + 1")
        assert rows(session, "SELECT o FROM t ORDER BY id") == [(None,), ("2",)]


def test_postgres_transactions_find_their_rows_by_any_spelling_of_the_key() -> None:
    token = "0f8fad5b-d9cb-469f-a165-70867728950e"
    conditions = (("id = 1 AND k = 'a'", None), ("'a' = t.k AND (1 = id) AND n >= 0", None),
                  ("k = %s AND id = %s", ["a", 1]),
                  ("id = %s AND k = %s", ["1", "a"]), ("id = 1.0 AND k = 'a'", None),
                  ("id = 0 + 1 AND k = lower('A')", None),
                  ("id = 1", None), ("id = 2 AND k = 'b' OR id = 1", None), ("id = 1.2::bigint AND k = 'a'", None))
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id bigint, k text, n bigint, PRIMARY KEY (id, k))")
        session.execute("CREATE TABLE u (id uuid PRIMARY KEY, n bigint)")
        session.execute("BEGIN")
        session.execute("INSERT INTO t VALUES (1, 'a', 0), (2, 'a', 0)")
        for condition, values in conditions:
            assert session.execute(f"UPDATE t SET n = n + 1 WHERE {condition}", values).rowcount == 1, condition
        session.execute("SAVEPOINT s")
        session.execute("DELETE FROM t WHERE id = 1 AND k = 'a'")
        assert session.execute("UPDATE t SET n = 100 WHERE id = 1 AND k = 'a'").rowcount == 0
        session.execute("ROLLBACK TO s")
        session.execute("INSERT INTO t VALUES (3, 'longer than before', 7)")
        assert session.execute("UPDATE t SET n = n + 1 WHERE id = 1 AND k = 'a'").rowcount == 1
        session.execute("INSERT INTO u VALUES (%s, 0)", [token])
        for spelling in token, token.upper(), token.replace("-", ""):
            assert session.execute("UPDATE u SET n = n + 1 WHERE id = %s", [spelling]).rowcount == 1, spelling
        session.execute("COMMIT")
        assert rows(session, "SELECT id, n FROM t ORDER BY id") == [(1, len(conditions) + 1), (2, 0), (3, 7)]
        assert rows(session, "SELECT n FROM u") == [(3,)]
