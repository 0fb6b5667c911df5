"""INSERT ... ON CONFLICT, and the errors for a table's NOT NULL and for text that is not JSON."""
import json

from support.postgres import PostgresServer, connect
from support.upserts import check_refused, failure

STOCK = "CREATE TABLE stock (shop TEXT, id INTEGER, name TEXT, pieces INTEGER DEFAULT 7, PRIMARY KEY (shop, id))"
SET_ALL = "DO UPDATE SET name = EXCLUDED.name, pieces = excluded.pieces"
UPSERT = f"ON CONFLICT (id, shop) {SET_ALL}"


def test_upserts_replace_rows_and_drop_duplicates():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(STOCK)
        assert server.sql(f"INSERT INTO stock VALUES ('a', 1, 'mug', 1), ('b', 1, 'cup', 2) {UPSERT};") == [[2]]
        assert session.execute(f"INSERT INTO stock (shop, id) VALUES (%s, %s) {UPSERT} RETURNING stock.pieces",
                               ("a", 1)).fetchall() == [(7,)]
        with session.transaction():
            session.cursor().executemany(
                'INSERT INTO public.stock AS s VALUES (%s, %s, %s, %s) ON CONFLICT("shop", "id") '
                'DO UPDATE SET id = excluded.id, "name" = "excluded"."name", "pieces" = EXCLUDED."pieces"',
                [("b", 1, "pot", 3), ("b", 1, "pan", 4)])
        with session.transaction(force_rollback=True):
            session.execute(f"INSERT INTO stock VALUES ('b', 1, 'lost', 0) {UPSERT}")
        assert server.sql("SELECT * FROM stock ORDER BY shop") == [["a", 1, None, 7], ["b", 1, "pan", 4]]

        long = "INSERT INTO stock VALUES " + ", ".join(f"('c', {i}, '{'x' * 1000}', 1)" for i in range(120))
        assert failure(session, f"{long}, ('c', 120, '', NULL) {UPSERT}")[0] == "23502"
        assert session.execute(f"{long} {UPSERT}").rowcount == 120
        assert server.sql("SELECT count(*) FROM stock") == [[122]]

        server.sql("CREATE STREAM orders (id TEXT, conflict INTEGER, DEDUP KEY (id) WITHIN 1d)")
        assert server.sql("INSERT INTO orders VALUES ('a', 1), ('a', 2) ON CONFLICT DO NOTHING") == [[1]]
        assert session.execute("INSERT INTO orders VALUES ('a', 3), ('b', 4) ON CONFLICT (id) DO NOTHING "
                               "RETURNING id").fetchall() == [("b",)]
        session.execute("INSERT INTO orders SELECT 'c', pieces FROM orders JOIN stock ON conflict = pieces "
                        "WHERE shop = 'b'")
        assert server.sql("SELECT * FROM orders ORDER BY id") == [["a", 1], ["b", 4], ["c", 4]]


def test_upserts_that_postgres_would_answer_differently_are_refused():
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in (STOCK, "CREATE STREAM orders (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1d)",
                          "CREATE STREAM plain (id TEXT)",
                          "CREATE TABLE latest AS SELECT id, n FROM orders PRIMARY KEY (id)"):
            server.sql(statement)
        assert server.post("undeclared", '{"event_id": "a"}')[0] == 200
        row = "stock VALUES ('a', 1, 'mug', 1)"
        for rest, advice in (
                (f"{row} ON CONFLICT (id) {SET_ALL}", "write ON CONFLICT (shop, id)"),
                (f"{row} ON CONFLICT (shop, id, name) {SET_ALL}", "write ON CONFLICT (shop, id)"),
                (f"{row} ON CONFLICT {SET_ALL}", "write ON CONFLICT (shop, id)"),
                (f"{row} ON CONFLICT (lower(shop), id) {SET_ALL}", "only the names"),
                (f"{row} ON CONFLICT ON CONSTRAINT stock_pkey {SET_ALL}", "list the key's columns"),
                (f"{row} ON CONFLICT (shop, id) WHERE id > 0 {SET_ALL}", "does not support WHERE"),
                (f"{row} {UPSERT}, id = 2", "PRIMARY KEY"),
                (f"stock (shop, id, _deleted) VALUES ('a', 1, true) {UPSERT}", "_deleted"),
                ("orders VALUES ('a', 1) ON CONFLICT (id) DO UPDATE SET n = excluded.n", "needs a table"),
                ("orders VALUES ('a', 1) ON CONFLICT (n) DO NOTHING", "write ON CONFLICT (id)"),
                ("plain VALUES ('a') ON CONFLICT DO NOTHING", "DEDUP KEY"),
                ("undeclared (event_id) VALUES ('a') ON CONFLICT DO NOTHING", "declared DEDUP KEY")):
            check_refused(server, session, f"INSERT INTO {rest}", "0A000", advice)
        check_refused(server, session, f"INSERT INTO {row}, ('a', '1', 'cup', 2) {UPSERT}", "21000", "same key")
        check_refused(server, session, f"INSERT INTO {row}, ('a', 2, 'cup', NULL) {UPSERT}", "23502", "column pieces")
        derived = "INSERT INTO latest VALUES ('a', 1)"
        assert failure(session, f"{derived} ON CONFLICT (id) DO UPDATE SET n = excluded.n") == failure(session, derived)
        by_name = f"INSERT INTO {row} ON CONFLICT ON CONSTRAINT k {SET_ALL}"
        assert failure(session, f"DROP STREAM plain; {by_name}")[0] == "0A000"
        for name in "stock", "orders", "plain":
            assert server.sql(f"SELECT count(*) FROM {name}") == [[0]]


def test_error_names_a_tables_missing_not_null_column():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql('CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT NOT NULL CHECK (length(name) > 4), '
                   '"the doc" JSON NOT NULL, at TIMESTAMP NOT NULL, price DECIMAL(6, 2) NOT NULL)')
        for values, sqlstate, reason in (
                ("NULL, '1', now(), 1", "23502", "$.name: NOT NULL, but it has no value"),
                ("'spoon', NULL, now(), 1", "23502", 'doc": NOT NULL, but it has no value'),
                ("'spoon', '1', NULL, 1", "23502", "$.at: NOT NULL, but it has no value"),
                ("'spoon', '1', now(), NULL", "23502", "$.price: NOT NULL, but it has no value"),
                ("'null', '1', now(), 1", "23514", "$.name: CHECK (length(name) > 4) does not hold")):
            check_refused(server, session, f"INSERT INTO t VALUES (1, {values})", sqlstate, reason)
        server.sql("ALTER TABLE t RENAME COLUMN name TO title")
        message = server.post("t", '{"id": 1}')[1]["errors"][0]["message"]
        assert message == "$.name or $.title: NOT NULL, but it has no value"
        assert server.post("t", '{"id": 1, "_deleted": true}')[1]["accepted"] == 1


def test_error_for_text_that_is_not_json_gives_advice_that_works():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM lines (log TEXT)")
        server.sql("""INSERT INTO lines VALUES ('{"level": "warn"}'), ('starting')""")
        check_refused(server, session, "SELECT log::json ->> 'level' FROM lines", "22P02", "malformed JSON: ")
        message = failure(session, "SELECT count(*) FROM lines WHERE log::jsonb ->> 'level' = 'warn'")[1]
        assert json.loads(server.sql_answer("SELECT log ->> 'level' FROM lines")[2])["detail"] == message
        query = f"SELECT {message.split('as in ')[1]} FROM lines ORDER BY log"
        assert server.sql(query) == [[None], ["warn"]] and session.execute(query).fetchall() == [(None,), ("warn",)]
