"""What tools ask the PostgreSQL port when they connect, list streams or stop a query. None of the tools runs here."""
import concurrent.futures
import contextlib
import datetime
import hashlib
from typing import Any

from support.decimals import wait_for_column_files
from support.harness import PATIENCE, wait_for
from support.postgres import ENDLESS, PostgresServer, connect, driver, refusal, rows, state

IS_NEW = "age({}.xmin) <= coalesce(nullif(greatest(age('1'::varchar::xid), -1), -1), 2147483647)"


def running(server: Any, count: int) -> None:
    wait_for(lambda: server.sql("SELECT count(*) FROM sys.query_log WHERE state = 'running' AND sql LIKE 'SELECT "
                                "count(*) FROM numbers%'") == [[count]], f"{count} slow queries")


def test_postgres_tools_npgsql_learns_the_types() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for join in "JOIN", "LEFT JOIN":  # of its versions 4 and 8
            found = rows(session, f"""
                SELECT t.typname, CASE WHEN p.proname = 'array_recv' THEN 'a' ELSE t.typtype END,
                       CASE WHEN p.proname = 'array_recv' THEN t.typelem WHEN t.typtype = 'r' THEN rngsubtype ELSE 0 END
                FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace {join} pg_proc p ON p.oid = t.typreceive
                LEFT JOIN pg_class c ON c.oid = t.typrelid LEFT JOIN pg_range ON pg_range.rngtypid = t.oid""")
            assert {("int8", "b", 0), ("_int8", "a", 20), ("void", "p", 0)} <= set(found)
            assert [(len(found),)] == rows(session, "SELECT count(*) FROM pg_type")
        assert rows(session, "SELECT character_set_name FROM INFORMATION_SCHEMA.character_sets") == [("UTF8",)]
        assert rows(session, "SELECT pg_get_function_result(oid) FROM pg_proc") == []


def test_postgres_tools_pgadmin_and_datagrip_list_the_streams() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (n INTEGER)")
        for statement, want in (
                ("SELECT set_config('bytea_output', 'hex', false) FROM pg_show_all_settings() "
                 "WHERE name = 'bytea_output'", [("hex",)]),
                ("SELECT CASE WHEN usesuper AND pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END "
                 "FROM pg_user WHERE usename = current_user", [(False,)]),
                ("SELECT 'pg_signal_backend' = ANY(ARRAY(WITH RECURSIVE held AS (SELECT oid, rolname FROM pg_roles "
                 "WHERE oid = r.oid UNION ALL SELECT m.roleid, o.rolname FROM held h JOIN pg_auth_members m "
                 "ON m.member = h.oid JOIN pg_roles o ON o.oid = m.roleid) SELECT rolname FROM held)) FROM pg_roles r",
                 [(False,)]),
                ("SELECT c.relname, (SELECT count(*) FROM pg_trigger WHERE tgrelid = c.oid), "
                 "CASE WHEN c.relkind = 'p' THEN true ELSE false END FROM pg_class c "
                 "WHERE c.relkind IN ('r', 's', 't', 'p') AND c.relnamespace = 2200::oid AND NOT c.relispartition",
                 [("s", 0, False)]),
                ("SELECT round(extract(epoch FROM pg_postmaster_start_time() AT TIME ZONE 'UTC')) "
                 "BETWEEN 1e9 AND extract(epoch FROM now()) + 1", [(True,)]),
                ("SELECT datname FROM pg_database WHERE oid > 16383::oid", [("weir",)]),
                ("SELECT name FROM pg_timezone_names UNION DISTINCT SELECT abbrev FROM pg_timezone_abbrevs "
                 "ORDER BY 1 LIMIT 1", [("Africa/Abidjan",)]),
                ("SELECT (txid_current() % 4294967296)::varchar::bigint > 0", [(True,)]),
                ("SELECT transactionid::varchar::bigint FROM pg_locks ORDER BY age(transactionid) DESC LIMIT 1", []),
                ("SELECT nspname FROM pg_namespace n WHERE n.xmin > 0 AND n.oid = 2200", [("public",)]),
                ("SELECT e.xmin FROM pg_extension e LEFT JOIN (SELECT name, array_agg(version) AS versions "
                 "FROM pg_available_extension_versions() GROUP BY name) v ON e.extname = v.name", []),
                ("SELECT translate(relkind, 'rmvpf', 'rmvrf'), relname, (SELECT array_agg(inhparent::bigint "
                 "ORDER BY inhseqno)::varchar FROM pg_inherits WHERE inhrelid = t.oid) FROM pg_class t "
                 f"WHERE {IS_NEW.format('t')}", [("r", "s", None)]),
                (f"SELECT attname FROM pg_attribute a WHERE {IS_NEW.format('a')}", [("n",)])):
            assert rows(session, statement) == want, statement


def test_postgres_tools_list_the_time_zones() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        zones = {name: (offset / datetime.timedelta(hours=1), is_dst)
                 for name, offset, is_dst in rows(session, "SELECT name, utc_offset, is_dst FROM pg_timezone_names")}
        assert len(zones) > 500 and zones["UTC"] == (0, False) and zones["Asia/Kolkata"] == (5.5, False)
        assert zones["America/New_York"] in ((-5, False), (-4, True))
        assert zones["Australia/Sydney"] in ((10, False), (11, True))


def test_postgres_tools_migrate_a_table() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement, tag in (
                ("CREATE TABLE t (id INT, constraint TEXT, a INT, b INT, CONSTRAINT t_pk PRIMARY KEY (id))",
                 "CREATE TABLE"),
                ("INSERT INTO t (id, a) VALUES (1, 5)", "INSERT 0 1"),
                ("CREATE MATERIALIZED VIEW v AS SELECT sum(a) AS a FROM t", "CREATE MATERIALIZED VIEW"),
                ("ALTER TABLE public.t ADD COLUMN n INTEGER DEFAULT '-100' NOT NULL", "ALTER TABLE"),
                ("""ALTER TABLE IF EXISTS ONLY "public"."t" ADD COLUMN r REAL DEFAULT '1.5'""", "ALTER TABLE"),
                ("ALTER TABLE ONLY t ADD yes BOOLEAN DEFAULT 'true', ADD code TEXT DEFAULT '007'", "ALTER TABLE"),
                ('ALTER TABLE t DROP COLUMN b CASCADE, DROP COLUMN "constraint" RESTRICT', "ALTER TABLE"),
                ("ALTER MATERIALIZED VIEW public.v REBUILD", "ALTER MATERIALIZED VIEW"),
                ("CREATE TABLE only (constraint TEXT PRIMARY KEY)", "CREATE TABLE"),
                ("ALTER TABLE only ADD COLUMN n INT", "ALTER TABLE")):
            assert session.execute(statement).statusmessage == tag, statement
        for statement, advice in (
                ("ALTER TABLE t DROP COLUMN a CASCADE", "v reads the column a"),
                ("ALTER TABLE t ADD COLUMN m INTEGER DEFAULT '1.5'", "'1.5' is not a valid INTEGER"),
                ("ALTER TABLE t ADD COLUMN m SERIAL", "as INTEGER"),
                ("TRUNCATE v", "DELETE FROM v WHERE true")):
            try:
                session.execute(statement)
                raise AssertionError(statement)
            except driver().Error as error:
                assert advice in error.diag.message_primary, error
        session.execute("INSERT INTO t (id) SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM t WHERE id = 1)")
        assert rows(session, "SELECT * FROM t") == [(1, 5, -100, 1.5, True, "007")]
        wait_for(lambda: server.sql("SELECT state FROM sys.views WHERE name = 'v'") == [["live"]], "the view")
        assert rows(session, "SELECT a FROM v") == [(5,)]
        assert session.execute("DELETE FROM t WHERE true").statusmessage == "DELETE 1"


def test_postgres_tools_fill_the_gaps_of_a_chart() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM m (v REAL, ts TIMESTAMP)")
        session.execute("INSERT INTO m VALUES (1, '2026-03-01 00:01Z'), (3, '2026-03-01 00:17Z')")
        assert rows(session, """
            SELECT count(v), last_value(avg(v)) IGNORE NULLS OVER w, last_value(avg(v)) RESPECT NULLS OVER w,
                   lead(avg(v) IGNORE NULLS) OVER w
            FROM generate_series(timestamptz '2026-03-01 00:00Z', '2026-03-01 00:15Z', '5 minutes') AS t
            LEFT JOIN m ON bucket(ts, '5m') = t GROUP BY t WINDOW w AS (ORDER BY t) ORDER BY t""") == [
            (1, 1, 1, 3), (0, 1, None, 3), (0, 1, None, 3), (1, 3, 3, None)]
        assert state(session, "SELECT sum(v) IGNORE NULLS OVER () FROM m") is not None


def test_postgres_tools_settings_are_obeyed_or_harmless() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c random_page_cost=1.1") as session:
        assert rows(session, "SHOW random_page_cost") == [("1.1",)]
        assert "unrecognized" in refusal(server.postgres, "ann", options="-c no_such_setting=1")
        for offset, want in ("+00:00", "00:00:00+00"), ("+05:30", "05:30:00+05:30"), ("-08:00", "16:00:00-08"):
            session.execute(f"SET TIME ZONE INTERVAL '{offset}' HOUR TO MINUTE")
            assert rows(session, "SELECT '2026-01-02 00:00Z'::timestamptz::text")[0][0][11:] == want
        session.execute("SET intervalstyle = iso_8601")
        found = session.execute("SELECT interval '1 day 02:00:01.5', interval '0 s', interval '-90 minutes'").pgresult
        assert [found.get_value(0, i) for i in range(3)] == [b"P1DT2H1.5S", b"PT0S", b"PT-1H-30M"]
        assert rows(session, "SELECT interval 'P1DT2H3M1.5S' = interval '26:03:01.5', interval 'PT1M' = '60 s', "
                             "date '2026-01-01' + interval 'P1M' = '2026-02-01'") == [(True, True, True)]
        assert state(session, "SET intervalstyle = sql_standard") == "22023"


def test_postgres_tools_see_and_stop_queries_with_the_rights_of_cancel_query() -> None:
    keys = ",".join(f"{name}:{role}:{hashlib.sha256(name.upper().encode()).hexdigest()}"
                    for name, role in (("ops", "admin"), ("ann", "reader"), ("bob", "reader")))
    with PostgresServer(env={"WEIR_AUTH_KEYS": keys}) as server, connect(server.postgres, "ops") as ops, \
            connect(server.postgres, "bob") as bob, connect(server.postgres) as ann, connect(server.postgres) as slow, \
            concurrent.futures.ThreadPoolExecutor() as threads:
        ops.execute("CREATE STREAM numbers (id INTEGER); INSERT INTO numbers SELECT * FROM generate_series(1, 150)")
        assert rows(ops, "SELECT query FROM pg_stat_activity WHERE pid = pg_backend_pid()")[0][0].startswith("SELECT q")
        pid = rows(slow, "SELECT pg_backend_pid()")[0][0]
        find = "SELECT pid FROM pg_stat_activity WHERE usename = 'ann' AND state = 'active' AND query LIKE '-- tile 7%'"
        for stopper, stop, want in (  # as Looker and Superset do it
                (ann, f"SELECT pg_cancel_backend({pid})", "57014"),
                (ops, f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid='{pid}'", "57P01")):
            ended = threads.submit(state, slow, "-- tile 7\n" + ENDLESS)
            wait_for(lambda: rows(ops, find) == [(pid,)], "the slow query")
            assert rows(bob, "SELECT usename FROM pg_stat_activity") == [("bob",)]
            assert rows(bob, f"SELECT pg_cancel_backend({pid}), pg_terminate_backend({pid})") == [(False, False)]
            assert rows(ann, find) == [(pid,)] and not ended.done()
            assert rows(stopper, stop) == [(True,)]
            assert ended.result(PATIENCE) in (want, "None")  # psycopg 3.1 has no state for a closed connection
        assert slow.closed
        wait_for(lambda: rows(ops, "SELECT count(*) FROM sys.query_log WHERE state = 'running'") == [(1,)], "its end")
        assert state(ops, "SELECT 1 FROM pg_stat_activity WHERE pg_cancel_backend(pid)") == "0A000"


def test_postgres_tools_statements_without_a_stream_do_not_wait_for_slow_panels() -> None:
    with PostgresServer() as server, connect(server.postgres) as session, contextlib.ExitStack() as stack:
        server.fill()
        threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        panels = [stack.enter_context(connect(server.postgres)) for _ in range(3)]
        ended = [threads.submit(state, panel, ENDLESS) for panel in panels]
        running(server, 3)
        assert session.execute("SELECT %s::date", ["2026-01-01"]).fetchall() == [(datetime.date(2026, 1, 1),)]
        assert rows(session, "SELECT count(*) FROM pg_tables") == [(2,)]
        assert rows(session, "INSERT INTO kinds (id) VALUES (3) RETURNING id") == [(3,)]
        assert len(rows(session, "SHOW STREAMS")) == 2 and not any(one.done() for one in ended)
        assert rows(session, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()") == [
            (True,)] * 3
        assert [one.result(PATIENCE) for one in ended] == ["57014"] * 3


def test_postgres_tools_a_view_of_fields_takes_a_name_with_a_zero_byte() -> None:
    with PostgresServer() as server:
        server.post("odd", '{"a\\u0000b": 1, "c": 2}')
        wait_for(lambda: server.sql("SELECT 1 FROM sys.fields WHERE field = '$.c'"), "the sample")
        server.sql("CREATE VIEW flat AS FIELDS OF odd")
        assert server.sql("SELECT a_b, c FROM flat") == [[1, 2]]


def test_postgres_tools_see_the_members_of_an_undeclared_stream() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.post("carts", '{"event_id": "a", "total": 12, "user": {"id": 9007199254740993, "a.b": "x"}, '
                             '"paid": true, "tags": [1], "mixed": true, "Total": "t", "user_id": "u", '
                             '"it\'s \\"q\\"": 1}\n'
                             '{"event_id": "b", "total": 0.5, "mixed": "no", "paid": null}')
        wait_for(lambda: server.sql("SELECT 1 FROM sys.fields WHERE type = 'null'"), "the sample")
        session.execute("CREATE VIEW flat AS FIELDS OF Carts")
        found = session.execute("SELECT * FROM flat ORDER BY event_id")
        first = dict(zip((one.name for one in found.description), found.fetchone()))
        assert first == {"event_id": "a", "event_type": None, "event_time": None, "key": None, "total": 12,
                         "paid": True, "mixed": "true", "Total_2": "t", "tags": [1], "user_a.b": "x",
                         "user_id_2": 9007199254740993, "user_id": "u", 'it\'s "q"': 1}, first
        assert rows(session, "SELECT sum(total) FROM flat WHERE paid IS NOT false") == [(12.5,)]
        assert rows(session, "SELECT data_type FROM information_schema.columns WHERE table_name = 'flat' "
                             "AND column_name IN ('paid', 'total', 'user_id_2') ORDER BY column_name") == [
            ("boolean",), ("double precision",), ("numeric",)]
        server.post("carts", '{"event_id": "c", "coupon": "A"}')
        wait_for(lambda: server.sql("SELECT 1 FROM sys.fields WHERE field = '$.coupon'"), "the new member")
        server.sql("CREATE OR REPLACE VIEW flat AS FIELDS OF carts")
        assert rows(session, "SELECT max(coupon) FROM flat") == [("A",)]
        server.post("carts", "\n".join(f'{{"total": {n}.5, "paid": true, "coupon": "B"}}' for n in range(12_000)))
        question = "SELECT coupon, paid, sum(total) FROM flat WHERE total > 1 GROUP BY 1, 2 ORDER BY 1"
        assert rows(session, question)[0] == ("B", True, 71_999_999.5)
        wait_for_column_files(server, question)
        session.execute("CREATE STREAM typed (n INTEGER); CREATE STREAM empty (payload JSON FROM '$')")
        for stream, want in ("nothing", "42P01"), ("typed", "42P01"), ("empty", "55000"):
            assert state(session, f"CREATE VIEW v AS FIELDS OF {stream}") == want
