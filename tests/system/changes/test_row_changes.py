"""INSERT, UPDATE and DELETE on both ports: against PostgreSQL, at their limits, and with rows that are not current.

WEIR_TEST_CHANGES sets the number of generated statements, and is their seed.
"""
import json
import os
import random
from typing import Any

import pytest

from support.databases import LogicalPostgres, Postgres
from support.harness import Server, wait_for, wait_live
from support.health import PAIRS, mirror_with_views, too_many_pairs, unhealthy, warnings
from support.keys import Client, keys_variable
from support.mirrors import Case
from support.postgres import FLAG, PostgresServer, connect, driver, failure, notices_of, port_in
from support.sharded import Sharded
from support.targets import settings

INT2, INT4, TEXT, UUID = 21, 23, 25, 2950


def generated_change(chance: random.Random) -> str:
    """A change of t. A join has at most one match for a row, because any of several may count."""
    pick, number = chance.choice, lambda: str(chance.randrange(12))
    verb = pick(["INSERT", "INSERT", "UPDATE", "UPDATE", "DELETE"])
    own = pick(["t", "x"])
    target = "t" if own == "t" else "t AS x" if verb == "INSERT" else pick(["t x", "t AS x"])
    joined = "" if verb == "INSERT" else pick([
        "", "", "o", "(SELECT a AS id, max(id) AS a, count(*) AS c FROM o GROUP BY 1) o",
        f"(VALUES (1, {number()}, 2), (4, NULL, 5), (7, 8, {number()})) AS o (id, a, c)",
        "o LEFT JOIN (SELECT id AS k FROM o) p ON p.k = o.a"])
    names = [f"{own}.id", f"{own}.a", f"{own}.b"] + (["o.id", "o.a", "c", "b"] if joined else [])

    def value(*more: str) -> str:
        a, b = pick([*names, *more]), pick([*names, *more, number()])
        return pick([a, f"{a} + {b}", f"coalesce({a}, {b})", f"CASE WHEN {a} > {b} THEN {a} % 5 END"])

    def condition() -> str:
        return pick([f"{value()} > {number()}", f"{value()} IS NOT NULL", f"{own}.id IN (SELECT i.a FROM o i)",
                     f"NOT EXISTS (SELECT 1 FROM o i WHERE i.c = {own}.a)"])

    def assignments(*more: str) -> str:
        return pick([f"a = {value(*more)}", f"b = {value(*more)}, a = DEFAULT", f"(a, b) = ({value(*more)}, {value()})",
                     f"b = (SELECT max(i.c) FROM o i WHERE i.id < {own}.id)"])

    items = chance.sample(["*", f"{own}.*", value(), value() + " AS v", pick(names), "o.*" if joined else "a"], 3)
    returning = pick(["", " RETURNING " + items[0], " RETURNING " + ", ".join(items)])
    where = f" WHERE {f'o.id = {own}.id AND ' if joined else ''}{condition()}"
    if verb == "UPDATE":
        return f"UPDATE {target} SET {assignments()}{joined and ' FROM ' + joined}{where}{returning}"
    if verb == "DELETE":
        return f"DELETE FROM {target}{joined and ' USING ' + joined}{where}{returning}"
    rows = ", ".join(f"({key}, {pick([number(), 'NULL', 'DEFAULT'])}, {number()})"
                     for key in chance.sample(range(12), 4))
    action = pick(["NOTHING", "UPDATE SET " + assignments("excluded.a", "excluded.b") + pick(["", where])])
    return f"INSERT INTO {target} VALUES {rows} ON CONFLICT (id) DO {action}{returning}"


def result_of(session: Any, statement: str) -> tuple[int, list[str], list[list[Any]]]:
    done = session.execute(statement)
    rows = sorted(map(list, done), key=repr) if done.description else []
    return done.rowcount, [column.name for column in done.description or []], rows


def check_generated_changes(server: Any, port: int, count: int, clause: str = "") -> None:
    chance = random.Random(count)
    with Postgres() as postgres, driver().connect(postgres.address, autocommit=True) as real, connect(port) as ours:
        def on_both(statement: str) -> None:
            got, want = result_of(ours, statement), result_of(real, statement)
            assert got == want, (statement, got, want)

        for table in ("t (id bigint PRIMARY KEY, a bigint DEFAULT 3, b bigint)",
                      "o (id bigint PRIMARY KEY, a bigint, c bigint)"):
            real.execute("CREATE TABLE " + table)
            ours.execute("CREATE TABLE " + table + clause)
        on_both("INSERT INTO o SELECT n, nullif(n * 5 % 7, 3), n * n % 11 FROM generate_series(0, 9) n")
        for _ in range(count // 3):
            way = chance.choice(["HTTP", "HTTP", "port", "COMMIT", "COMMIT", "ROLLBACK"])
            statements = [generated_change(chance) for _ in range(3)]
            first = f"SELECT id, a FROM t ORDER BY 2 DESC, id LIMIT 2 OFFSET {chance.randrange(3)} FOR UPDATE"
            # In another shard, a change that cannot see the earlier ones of its transaction is refused.
            transaction = ["BEGIN", *statements[:1 if clause else None], first, way]
            for statement in statements if way in ("HTTP", "port") else transaction:
                if way != "HTTP":
                    on_both(statement)
                    continue
                got, (changed, names, rows) = server.sql(statement), result_of(real, statement)
                assert sorted(got, key=repr) == rows if names else changed in got[0], (statement, got, changed, rows)
            assert result_of(ours, "SELECT * FROM t") == result_of(real, "SELECT * FROM t"), statements


def test_row_changes_equal_those_of_postgres() -> None:
    with PostgresServer() as server:
        check_generated_changes(server, server.postgres, int(os.environ.get("WEIR_TEST_CHANGES", 90)))


def test_row_changes_equal_those_of_postgres_in_another_shard() -> None:
    with Sharded(extra=FLAG) as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        check_generated_changes(node, port_in(node.output()), 30, " SHARD 1")


@pytest.mark.costly
def test_row_changes_update_40_columns_of_1000_rows_from_values() -> None:
    names = [f"c{n}" for n in range(40)]
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(f"CREATE TABLE t (id INTEGER PRIMARY KEY, {', '.join(name + ' INTEGER' for name in names)})")
        server.sql("INSERT INTO t (id) SELECT value FROM generate_series(0, 999)")
        for shift, send in enumerate([server.sql, session.execute]):
            rows = [[key, *((key + n + shift) % 10 for n in range(40))] for key in range(1000)]
            values = ",".join(f"({','.join(map(str, row))})" for row in rows)
            send(f"UPDATE t SET {', '.join(f'{name} = v.{name}' for name in names)} "
                 f"FROM (VALUES {values}) AS v (id, {', '.join(names)}) WHERE v.id = t.id")
            assert server.sql("SELECT * FROM t ORDER BY id") == rows


def test_row_changes_for_update_takes_only_the_rows_within_its_limit() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)")
        session.execute("INSERT INTO t SELECT n, 0 FROM generate_series(1, 100001) n")
        with session.transaction():
            assert session.execute("SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE").fetchall() == [(1,)]
            server.sql("UPDATE t SET n = 2 WHERE id = 2")
            session.execute("UPDATE t SET n = 1 WHERE id = 1")
        assert server.sql("SELECT n FROM t WHERE id < 4 ORDER BY id") == [[1], [2], [0]]


def test_row_changes_return_members_and_take_parameters_anywhere() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, doc JSON)")
        assert server.sql("INSERT INTO t VALUES (?, 'column', ?) RETURNING doc.name, id + ?",
                          params=[1, '{"name": "member"}', 10]) == [["member", 11]]
        assert server.sql("UPDATE t SET doc = ? FROM (SELECT id + ? AS k, doc AS old FROM t) o "
                          "WHERE doc ? 'name' AND k = ? RETURNING doc.name, o.old.name, k * ?",
                          params=['{"name": "new"}', 2, 3, 4]) == [["new", "member", 12]]
        assert b"ambiguous" in server.sql_answer("UPDATE t SET name = 'x' FROM t o RETURNING name")[2]
        # RETURNING is computed before anything is stored.
        assert server.sql_answer("UPDATE t SET name = 'x' RETURNING name ~ ('(' || name)")[0] == 400
        deleted = session.execute("DELETE FROM t x WHERE doc ->> 'name' = %s RETURNING upper(x.name)", ["new"])
        assert deleted.fetchall() == [("COLUMN",)]


def test_row_changes_delete_does_not_decide_by_a_stopped_view() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE cards (id INTEGER PRIMARY KEY, k INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW known AS " + PAIRS.format("cards"))
        wait_live(server, "known")
        server.sql("CREATE VIEW plain AS SELECT n FROM known")
        server.sql("CREATE QUERY pairs AS SELECT n FROM known LIMIT 1")
        address = "/v1/queries/pairs/rows?require_current="
        assert server.request("GET", address + "true")[0] == 200
        server.sql(too_many_pairs("cards"))
        wait_for(lambda: unhealthy(server) == {"known": "stopped"}, "the view stops")
        assert [server.request("GET", address + flag)[0] for flag in ("false", "true", "yes")] == [409, 409, 400]
        unknown = "WHERE id < 3 AND -id NOT IN (SELECT n FROM known)"
        for rest in unknown, unknown + " RETURNING id", "USING plain WHERE id <> n":
            status, _, body = server.sql_answer("DELETE FROM cards " + rest)
            assert (status, json.loads(body)["code"]) == (409, "not_current") and b"ALLOW STALE" in body, body
            assert failure(session, "DELETE FROM cards " + rest).startswith("55000 nothing was deleted: known")
        assert "would be refused" in warnings(server, "EXPLAIN DELETE FROM cards " + unknown)[0]
        assert session.execute(f"DELETE FROM cards {unknown} ALLOW STALE").rowcount == 2
        assert server.sql("DELETE FROM cards WHERE id > 3 CASCADE", require_current=True)[0][2] == 998


def test_row_changes_delete_warns_of_a_paused_mirror_and_refuses_one_that_is_copied() -> None:
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        mirror_with_views(postgres, server)
        server.sql("CREATE TABLE cards (id INTEGER PRIMARY KEY)")
        server.sql("INSERT INTO cards VALUES (1), (3)")
        delete = "DELETE FROM cards WHERE id NOT IN (SELECT id FROM {})"
        late = Case(postgres, server, "late")
        late.there("CREATE TABLE @ (id int PRIMARY KEY)")
        with driver().connect(postgres.address) as unfinished:  # the copy waits for its transaction
            unfinished.execute("INSERT INTO late VALUES (1)")
            late.here("CREATE SOURCE @ FROM pg('@') INTO @")
            wait_for(lambda: "is copying" in str(server.sql("SHOW HEALTH")), "the copy begins")
            server.sql("CREATE MATERIALIZED VIEW ids AS SELECT id FROM late")
            wait_live(server, "ids")
            for name in "late", "ids":
                assert b"ALLOW STALE" in server.sql_answer(delete.format(name))[2]
            server.sql("CREATE STREAM visits (id INTEGER)")
            join = "CREATE STREAM {} AS SELECT v.id FROM visits v JOIN late l ON l.id = v.id"
            server.sql("INSERT INTO visits VALUES (1)")
            assert "still being copied" in str(warnings(server, join.format("known")))
        late.is_in("running")  # until then, the copy is the older fault
        assert server.sql("SELECT name FROM sys.health WHERE message LIKE '%PARTIAL JOINS'") == [["known"]]
        server.sql("PAUSE SOURCE orders")
        assert server.sql_answer(delete.format("orders"), require_current=True)[0] == 409
        assert "is paused" in warnings(server, delete.format("orders"))[0]
        assert server.sql("SELECT id FROM cards") == [[1]]
        assert server.sql("DELETE FROM orders WHERE id = 1", require_current=True)[0][2] == 1


def test_row_changes_strict_sessions_get_the_meaning_of_postgres() -> None:
    with PostgresServer() as server, connect(server.postgres) as plain, \
            connect(server.postgres, options="-c weir.strict=on") as strict:
        def types(session: Any, table: str) -> list[int]:
            return [column.type_code for column in session.execute("SELECT * FROM " + table).description]

        told, told_plain = notices_of(strict), notices_of(plain)
        for session, table in (strict, "t"), (plain, "loose"):
            session.execute(f"CREATE TABLE {table} (id integer PRIMARY KEY, n smallint NOT NULL, u uuid)")
        assert told == told_plain == []
        assert [types(strict, "t"), types(plain, "t"), types(strict, "loose")] == [
            [INT4, INT2, UUID], [INT4, INT2, TEXT], [INT4, INT2, UUID]]
        strict.execute("INSERT INTO t (id, n) VALUES (1, 1), (2, 2)")
        assert failure(strict, "INSERT INTO t (id, n) VALUES (2, 4)").startswith("23505")
        assert strict.execute("DELETE FROM t WHERE id = 1").rowcount == 1
        assert told == [] and server.sql("SELECT relation FROM sys.deletions") == [["t"]]
        server.kill()
        server.start()
        server.post("t", '{"id": 5, "n": 32768}')
        assert "out of range" in server.sql("SELECT message FROM t_dead_letters")[0][0]


def test_row_changes_a_key_or_the_settings_make_sessions_strict() -> None:
    def is_strict(port: int, user: str, password: str, **more: Any) -> bool:
        with connect(port, user, password=password, **more) as session:
            session.execute("DISCARD ALL")
            return bool(session.execute("SHOW weir.strict").fetchone() == ("on",))

    with PostgresServer(env=keys_variable()) as server:
        ops = Client(server, "ops")
        key = json.loads(ops.ask("POST", "/v1/keys/orm?role=writer&strict=true")[1])["key"]
        assert ops.sql("SELECT name FROM sys.keys WHERE strict") == [["orm"]]
        assert is_strict(server.postgres, "orm", key) and not is_strict(server.postgres, "ops", "ops")
    with PostgresServer(env={"WEIR_POSTGRES_STRICT": "true"}) as server:
        assert is_strict(server.postgres, "ann", "")
        assert not is_strict(server.postgres, "ann", "", options="-c weir.strict=off")
