"""Prepared statements that run from a kept plan. laws/test_kept_plans.py compares them with unprepared ones."""
import datetime
import hashlib
import json
import threading
from collections.abc import Iterator
from typing import Any

import pytest

from support.harness import wait_for
from support.postgres import PostgresServer, connect, driver, failure, rows

TABLE = "CREATE TABLE t (id bigint PRIMARY KEY, n integer CHECK (n >= 0), at timestamptz)"
INSERT = "INSERT INTO t (id, n) VALUES (%s, %s)"
UPSERT = INSERT + " ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n RETURNING n"
ADD = "UPDATE t SET n = n + %s WHERE id = %s"
LOOK_UP = "SELECT n FROM t WHERE id = %s"


@pytest.fixture
def server() -> Iterator[PostgresServer]:
    with PostgresServer() as one:
        connect(one.postgres).execute(TABLE)
        yield one


def planned(server: PostgresServer) -> int:
    lines = server.request("GET", "/metrics")[2].decode().splitlines()
    return next(int(float(line.split()[1])) for line in lines if line.startswith("weir_postgres_planned_total"))


def look_up(session: Any, key: Any, statement: str = LOOK_UP) -> list[tuple[Any, ...]]:
    return list(session.execute(statement, [key], prepare=True).fetchall())


def test_each_statement_of_a_batch_has_its_own_result_and_change(server: PostgresServer) -> None:
    session = connect(server.postgres)
    cursor = session.cursor()
    cursor.executemany(UPSERT, [(1, 1), (2, 5), (1, 2), (1, 3)], returning=True)
    results = [cursor.fetchall()]
    while cursor.nextset():
        results.append(cursor.fetchall())
    assert results == [[(1,)], [(5,)], [(3,)], [(6,)]]
    assert planned(server) == 3
    cursor.executemany(ADD, [(1, 1), (1, 99), (1, 2), (1, 1)])
    assert cursor.rowcount == 3
    assert server.sql('SELECT n FROM "t (changes)" WHERE id = 1 ORDER BY _offset') == [[1], [3], [6], [7], [8]]


def test_an_upsert_returns_its_rows_in_the_order_of_its_values(server: PostgresServer) -> None:
    session = connect(server.postgres)
    session.execute("INSERT INTO t VALUES (1, 0, NULL)")
    upsert = "INSERT INTO t (id, n) VALUES (%s, 0), (1, 0) ON CONFLICT (id) DO UPDATE SET n = t.n + 1 RETURNING id, n"
    assert [look_up(session, key, upsert) for key in (4, 5)] == [[(4, 0), (1, 1)], [(5, 0), (1, 2)]]
    assert planned(server) == 1


def test_a_batch_whose_middle_statement_fails(server: PostgresServer) -> None:
    session = connect(server.postgres)
    assert failure(session, INSERT, [(1, 1), (2, 2), (3, 3), (2, 4), (5, 5)]).startswith("23505 duplicate key")
    assert rows(session, "SELECT * FROM t") == []
    session.cursor().executemany(INSERT, [(i, 1) for i in range(5)])
    error = failure(session, ADD, [(1, 0), (1, 1), (1, 2), (-9, 3), (1, 4)])
    assert error.startswith("23514") and "stays" not in error
    assert rows(session, "SELECT n FROM t") == [(1,)] * 5


def test_a_look_up_sees_its_transaction_and_obeys_for_update(server: PostgresServer) -> None:
    session, other = connect(server.postgres), connect(server.postgres)
    session.cursor().executemany(INSERT, [(1, 10), (2, 20), (3, 30)])
    assert look_up(session, 1) == [(10,)]
    session.execute("BEGIN")
    session.cursor().executemany("DELETE FROM t WHERE id = %s", [(99,), (3,)])
    session.execute("UPDATE t SET n = 11 WHERE id = 1")
    assert look_up(session, 99, LOOK_UP + " FOR UPDATE") == []
    before = planned(server)
    assert [look_up(session, key) for key in (1, 2, 3)] == [[(11,)], [(20,)], []]
    assert look_up(session, 2, LOOK_UP + " FOR UPDATE") == [(20,)]
    assert planned(server) == before + 4
    other.execute("UPDATE t SET n = 21 WHERE id = 2")
    assert failure(session, "COMMIT").startswith("40001")
    assert [look_up(session, key) for key in (1, 2, 3)] == [[(10,)], [(21,)], [(30,)]]


def test_batches_without_begin_lose_no_update_and_never_fail_for_a_conflict(server: PostgresServer) -> None:
    connect(server.postgres).execute("INSERT INTO t VALUES (1, 0, NULL), (2, 0, NULL)")

    def add() -> None:
        cursor = connect(server.postgres).cursor()
        for _ in range(4):
            cursor.executemany(ADD, [(1, 1 + i % 2) for i in range(10)])

    threads = [threading.Thread(target=add) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert server.sql("SELECT n FROM t") == [[60], [60]]


def test_a_plan_follows_the_table_of_its_name_and_the_clock(server: PostgresServer) -> None:
    session, other = connect(server.postgres), connect(server.postgres)
    session.cursor().executemany(INSERT, [(1, 10), (2, 20)])
    assert [look_up(session, key) for key in (1, 2)] == [[(10,)], [(20,)]]
    other.execute("DROP TABLE t")
    with pytest.raises(driver().errors.UndefinedTable):
        look_up(session, 1)
    other.execute("CREATE TABLE t (at timestamptz, n integer, id bigint PRIMARY KEY)")
    session.cursor().executemany(INSERT, [(1, 11), (2, 21)])
    assert [look_up(session, key) for key in (1, 2)] == [[(11,)], [(21,)]]
    before = planned(server)
    for _ in range(3):
        earlier = rows(other, "SELECT now()")[0][0]
        at: datetime.datetime = look_up(session, 1, "UPDATE t SET at = now() WHERE id = %s RETURNING at")[0][0]
        assert earlier <= at <= rows(other, "SELECT now()")[0][0]
    assert planned(server) == before + 2


def test_a_parameter_that_raises_a_doubt_still_does(server: PostgresServer) -> None:
    session = connect(server.postgres)
    session.execute("CREATE TABLE files (id bigint PRIMARY KEY, raw bytea)")
    with pytest.raises(driver().Error, match="base64"):
        session.cursor().executemany("INSERT INTO files VALUES (%s, %s)", [(1, "\\x00"), (2, "\\x01"), (3, "abcd")])
    assert planned(server) == 1


def test_a_plan_ends_with_the_rights_of_its_key() -> None:
    keys = {"WEIR_AUTH_KEYS": "ops:admin:" + hashlib.sha256(b"OPS").hexdigest()}
    with PostgresServer(env=keys) as server:
        def as_admin(method: str, path: str) -> Any:
            status, _, answer = server.request(method, path, None, {"Authorization": "Bearer OPS"})
            assert status < 300, answer
            return json.loads(answer or "null")

        admin = connect(server.postgres, "ops")
        admin.execute(TABLE)
        admin.execute("INSERT INTO t VALUES (1, 10, NULL)")
        secret = as_admin("POST", "/v1/keys/app?role=reader&streams=t")["key"]
        session = connect(server.postgres, "app", password=secret)
        assert [look_up(session, 1) for _ in range(3)] == [[(10,)]] * 3
        # The key has the new table's name, but not that of its source.
        admin.execute("DROP TABLE t")
        admin.execute("CREATE STREAM secret (id bigint, n integer)")
        admin.execute("CREATE TABLE t AS SELECT id, n FROM secret PRIMARY KEY (id)")
        assert failure(session, LOOK_UP, [(1,)]).startswith("42")
        admin.execute("DROP TABLE t")
        admin.execute(TABLE)
        assert [look_up(session, 1) for _ in range(3)] == [[]] * 3
        as_admin("DELETE", "/v1/keys/app")

        def is_ended() -> bool:
            try:
                look_up(session, 1)
            except driver().OperationalError:
                return True
            return False

        wait_for(is_ended, "the session to end")


def test_a_look_up_over_http_needs_no_worker_and_obeys_the_customer(server: PostgresServer) -> None:
    server.sql("CREATE TABLE orders (id INTEGER PRIMARY KEY, shop TEXT, code TEXT) "
               "PER CUSTOMER (shop) KEY UNIQUE ACROSS CUSTOMERS")
    server.sql("INSERT INTO orders VALUES (1, 'north', '7'), (2, 'south', '007')")

    def ask(statement: str, options: str = "", params: Any = ()) -> Any:
        body = json.dumps({"query": statement, "params": params})
        status, _, answer = server.request("POST", "/v1/sql" + options, body, {"Content-Type": "application/json"})
        return status, json.loads(answer).get("rows"), json.loads(answer).get("warnings")

    assert server.sql("SELECT count(*) FROM orders") == [[2]]
    for options in ("", "?customer=north", "?customer=south"):
        for value in (1, 2, 3, 1.0, "1", "x", None):
            look = "SELECT * FROM orders WHERE id = ?"
            assert ask(look, options, [value]) == ask(look + " AND 1 = 1", options, [value]), (options, value)
        for value in (7, "7", 7.0):
            look = "SELECT id FROM orders WHERE id = 2 AND code = ?"
            assert ask(look, options, [value]) == ask(look + " AND 1 = 1", options, [value]), (options, value)
    assert ask("SELECT shop FROM orders WHERE id = 1", "?customer=north")[1] == [["north"]]
    assert ask("SELECT shop FROM orders WHERE id = 1", "?customer=south")[1] == []
    assert server.sql("SELECT * FROM sys.query_log WHERE sql LIKE 'SELECT shop%'") == []
