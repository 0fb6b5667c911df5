"""What ORMs need of the PostgreSQL port: keys and views in the catalog, and their ways to write some types."""
import uuid

import pytest

from support.postgres import PostgresServer, connect, driver, rows, state
from support.postgres_notices import notices_of


def test_postgres_models_find_primary_keys_and_definitions() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in ("CREATE TABLE t (n INTEGER, b TEXT, a TEXT, PRIMARY KEY (a, b))",
                          "CREATE STREAM s (id TEXT, DEDUP KEY (id) WITHIN 1h)", "CREATE VIEW p AS SELECT n FROM t",
                          "CREATE MATERIALIZED VIEW m AS SELECT id, count(*) AS n FROM s GROUP BY id"):
            server.sql(statement)
        for statement, want in (
                ("SELECT relname FROM pg_class WHERE reltype > 0 ORDER BY 1", [("m",), ("p",), ("s",), ("t",)]),
                ("SELECT c.relname, a.attname, k.place FROM (SELECT indrelid, indexrelid, unnest(indkey) AS number, "
                 "generate_subscripts(indkey, 1) AS place FROM pg_index WHERE indisprimary) k "
                 "JOIN pg_class c ON c.oid = k.indexrelid JOIN pg_am ON pg_am.oid = c.relam "
                 "JOIN pg_attribute a ON a.attrelid = k.indrelid AND a.attnum = k.number ORDER BY 3",
                 [("t_pkey", "a", 0), ("t_pkey", "b", 1)]),
                ("SELECT conname, conkey, indkey[0] FROM pg_constraint JOIN pg_index ON indexrelid = conindid "
                 "WHERE connamespace = 'public'::regnamespace", [("t_pkey", [3, 2], 3)]),
                ("SELECT c.table_name, constraint_type, column_name FROM information_schema.table_constraints c JOIN "
                 "information_schema.key_column_usage USING (constraint_name) ORDER BY ordinal_position",
                 [("t", "PRIMARY KEY", "a"), ("t", "PRIMARY KEY", "b")]),
                ("SELECT attname, place FROM (SELECT attname, attnum, (information_schema._pg_expandarray(indkey)).n "
                 "AS place, information_schema._pg_expandarray(indkey) AS keys FROM pg_index JOIN pg_attribute "
                 "ON attrelid = indrelid) k WHERE attnum = (k.keys).x ORDER BY place", [("a", 1), ("b", 2)]),
                ("SELECT pg_get_indexdef(indexrelid) FROM pg_index",
                 [("CREATE UNIQUE INDEX t_pkey ON public.t USING btree (a, b)",)]),
                ("SELECT unnest(ARRAY[7]), generate_subscripts(ARRAY['a', 'b'], 1)", [(7, 1), (None, 2)]),
                ("SELECT pg_get_viewdef('p'), pg_get_viewdef('t'::regclass, true)", [("SELECT n FROM t", None)]),
                ("SELECT viewname, definition ILIKE 'select%from s%group by%' FROM pg_views "
                 "JOIN information_schema.views ON view_definition = definition ORDER BY 1",
                 [("m", True), ("p", False)])):
            assert rows(session, statement) == want, (statement, rows(session, statement))


def test_postgres_models_find_not_null_defaults_and_the_columns_of_an_index() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (n INTEGER NOT NULL, k TEXT PRIMARY KEY, s TEXT DEFAULT 'new', i INTEGER DEFAULT 7)")
        for statement, want in (
                ("SELECT is_nullable, column_default FROM information_schema.columns ORDER BY ordinal_position",
                 [("NO", None), ("NO", None), ("YES", "'new'::text"), ("YES", "7")]),
                ("SELECT attnotnull, atthasdef, pg_get_expr(adbin, adrelid) FROM pg_attribute LEFT JOIN pg_attrdef "
                 "ON adrelid = attrelid AND adnum = attnum WHERE attname IN ('n', 'i') ORDER BY attnum",
                 [(True, False, None), (False, True, "7")]),
                ("SELECT pg_get_indexdef(indexrelid, 1, false) FROM pg_index", [("k",)])):
            assert rows(session, statement) == want, (statement, rows(session, statement))


def test_postgres_models_read_their_own_writes_in_a_transaction() -> None:
    key = "0b9f6a52-3c1d-4e7f-8a90-1b2c3d4e5f60"
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (a INTEGER, b UUID, d DECIMAL(9, 2), j JSON, at TIMESTAMP(6), PRIMARY KEY (a, b))")
        server.sql("CREATE STREAM s (a INTEGER, ok BOOLEAN DEFAULT true)")
        server.sql("CREATE STREAM once (a INTEGER, DEDUP KEY (a) WITHIN 1h)")
        for a in 1, 2, 3:
            session.execute(f"INSERT INTO t VALUES ({a}, '{key}', 9.5, '[{a}]', '2026-01-01 00:00:00.000123')")
        session.execute("INSERT INTO s VALUES (1, false)")
        session.execute("BEGIN; UPDATE t SET d = d + 1 WHERE a = 1; UPDATE t SET d = d * 2 WHERE a = 1")
        session.execute(f"DELETE FROM t WHERE a = 2; INSERT INTO t (a, b, d) VALUES (4, '{key}', 0.1)")
        session.execute("INSERT INTO s (a) VALUES (4); INSERT INTO once VALUES (1)")
        session.execute("SAVEPOINT p; DELETE FROM t WHERE a > 0")
        assert rows(session, "SELECT count(*) FROM t") == [(0,)]
        session.execute("ROLLBACK TO p")
        assert state(session, "SELECT * FROM once") == "0A000"
        session.execute("ROLLBACK TO p")
        assert notices_of(session, "SELECT * FROM t, s") == ""
        assert server.sql("SELECT a FROM t ORDER BY a") == [[1], [2], [3]]
        for ending in "COMMIT", "SELECT 1":
            for statement, want in (
                    ("SELECT a, d::text, j ->> 0 FROM t ORDER BY t.d",
                     [(4, "0.10", None), (3, "9.50", "3"), (1, "21.00", "1")]),
                    (f"SELECT sum(d)::text FROM t WHERE b = '{key.upper()}'", [("30.60",)]),
                    ("SELECT a FROM t WHERE at = '2026-01-01 00:00:00.000123' ORDER BY a", [(1,), (3,)]),
                    ("SELECT a, ok FROM t JOIN s USING (a) WHERE a IN (SELECT a FROM t) ORDER BY a",
                     [(1, False), (4, True)])):
                assert rows(session, statement) == want, (ending, statement, rows(session, statement))
            session.execute(ending)


def test_postgres_models_read_a_plain_view_in_the_zone_of_the_session() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in ("CREATE STREAM s (ts TIMESTAMP)", "INSERT INTO s VALUES ('2026-03-01T02:00:00Z')",
                          "CREATE VIEW p AS SELECT ts, ts::date AS day, extract(hour FROM ts) AS h FROM s",
                          "CREATE VIEW q AS WITH w AS (SELECT ts::date AS day FROM p) SELECT day FROM w",
                          "CREATE TABLE t (day DATE PRIMARY KEY)"):
            server.sql(statement)
        for zone, day, hour in (("'UTC'", "2026-03-01", 2), ("'America/Lima'", "2026-02-28", 21),
                                ("-3", "2026-02-28", 23)):
            session.execute(f"SET TIME ZONE {zone}")
            for statement, want in (
                    ("SELECT day::text, h::int, extract(hour FROM ts)::int FROM p", (day, hour, hour)),
                    ("WITH m AS (SELECT ts::date AS day FROM s) SELECT q.day::text FROM q JOIN m USING (day)", (day,)),
                    ("SELECT count(*) FROM s WHERE ts::date IN (SELECT day FROM p)", (1,))):
                assert rows(session, statement) == [want], (zone, statement, rows(session, statement))
        session.execute("INSERT INTO t SELECT day FROM p")
        assert server.sql("SELECT day FROM t") == [["2026-02-28"]]


def test_postgres_models_get_uuids_when_they_ask() -> None:
    one, other = uuid.UUID(int=1), uuid.UUID(int=2 << 100)
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (id UUID PRIMARY KEY)")
        for value, kind in (one, "uuid"), (str(other), "text"):
            with session.cursor().copy("COPY t FROM STDIN (FORMAT BINARY)") as copy:
                copy.set_types([kind])
                copy.write_row([value])
        described = "SELECT data_type FROM information_schema.columns"
        assert rows(session, "SELECT id FROM t ORDER BY id") == [(str(one),), (str(other),)]
        assert rows(session, described) == [("text",)]
        session.execute("SET weir.uuid = on")
        assert session.execute("SELECT * FROM t WHERE id = %b", [other], binary=True).fetchall() == [(other,)]
        assert rows(session, described) == [("uuid",)]
        assert rows(session, f"INSERT OR REPLACE INTO t VALUES ('{one}') RETURNING id") == [(one,)]


def test_postgres_models_compare_json_in_the_order_of_jsonb() -> None:
    ordered = ["[]", "null", '"10"', '"9"', "-1", "2", "2.5", "10", "false", "true", "[0]", "{}"]
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (place INTEGER, meta JSON)")
        server.post("s", "\n".join(f'{{"place":{place},"meta":{{"n":{text}}}}}' for place, text in enumerate(ordered)))
        server.post("s", '{"place":99,"meta":{}}')

        def places(condition: str, *values: str) -> list[int]:
            return [row[0] for row in session.execute(f"SELECT place FROM s WHERE {condition} ORDER BY 1", values)]
        for place in range(1, 10):
            assert places(f"meta -> 'n' > '{ordered[place]}'") == list(range(place + 1, 12))
            assert places("%s::jsonb >= meta -> 'n'", ordered[place]) == list(range(place + 1))
        assert places("meta -> 'n' BETWEEN '2.0' AND '10'") == [5, 6, 7]
        assert state(session, "SELECT meta > '[1]' FROM s") == "0A000"


def test_postgres_models_are_told_how_bytes_and_times_are_read() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, b bytea, at timestamptz)")
        assert "timestamptz" not in notices_of(session, "ALTER TABLE t ADD COLUMN later timestamp(3) with time zone")
        for computed in "INSERT INTO t (id, b) VALUES (1, lower('abcd'))", "UPDATE t SET b = id::text", \
                "INSERT INTO t (id, b) SELECT 1, relname FROM pg_class":
            assert state(session, computed) == "42804", computed
        assert state(session, "INSERT INTO t (id, b) VALUES (1, 'abcd')") == "22P02"
        session.execute("INSERT INTO t (id, b) VALUES (1, decode('abcd', 'base64'))")
        assert state(session, "UPDATE t SET b = 'test'") == "22P02"
        with pytest.raises(driver().Error, match="row 1 of COPY: .* base64"), \
                session.cursor().copy("COPY t (id, b) FROM STDIN") as copy:
            copy.write("5\ttest\n")
        assert notices_of(session, r"INSERT INTO t (id, b) VALUES (2, 'a b!'), (3, 'abcd'::bytea), (4, 'a\000')") == ""
        with session.cursor().copy("COPY t (id, b) FROM STDIN") as copy:
            copy.write("5\ta b!\n")
        assert rows(session, "SELECT b FROM t ORDER BY id") == [(b"i\xb7\x1d",), (b"a b!",), (b"abcd",), (b"a\0",),
                                                                (b"a b!",)]
        in_utc = "INSERT OR REPLACE INTO t (id, at) VALUES (6, now() at time zone 'utc')"
        assert notices_of(session, in_utc) == ""
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        assert "session's zone, Europe/Berlin" in notices_of(session, in_utc)
        assert notices_of(session, "INSERT OR REPLACE INTO t (id, at) VALUES (6, now()), (7, '2026-01-01 10:00')") == ""
