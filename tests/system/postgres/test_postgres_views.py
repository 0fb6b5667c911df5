"""A definition from the PostgreSQL port means what its SELECT means there."""
import datetime
import subprocess
from typing import Any

import pytest

from support.applying import apply, matches_its_definitions
from support.databases import Postgres
from support.harness import wait_for
from support.neighbours import program
from support.postgres import PostgresServer, connect, driver, failure, rows, state
from support.postgres_notices import notices_of
from support.statements import settled

COLUMNS = "id bigint, k text, ms bigint, at timestamptz, props jsonb"
ROWS = ("""(1, 'apple', 1, '2024-03-09 03:30Z', '{"paid": true}'), (2, 'Avocado', 0, '2024-03-10 23:00Z', """
        """'{"paid": false}'), (3, NULL, 0, '2024-03-11 02:00Z', '{}'), (4, 'fig', 1, NULL, '{"paid": 1}')""")
QUERIES = (
    "SELECT sum(ms) / count(*) AS mean FROM s", "SELECT k FROM s WHERE k LIKE 'a%'",
    "SELECT count(*) FROM s WHERE random() BETWEEN 0 AND 1", "SELECT props ->> 'paid' AS paid, k::varchar(3) FROM s",
    "SELECT k FROM s ORDER BY k DESC LIMIT 1",
    "SELECT (at AT TIME ZONE 'UTC')::date AS utc, at::date d, at::text FROM s",
    "SELECT id FROM s WHERE at >= '2024-03-09' AND at < timestamp '2024-03-10 21:00'",
    "SELECT date_trunc('day', at), at + interval '1 day' AS later, extract(epoch FROM at::date) AS day FROM s",
    "SELECT id FROM s WHERE at AT TIME ZONE 'Asia/Tokyo' >= date '2024-03-10' + interval '33 hours'",
    "SELECT id, extract(hour FROM at) / 2 AS half, round(ms * 2.5)::int AS rounded FROM s",
    "WITH w AS (SELECT *, ms / 4.0 AS part FROM s) SELECT * FROM w ORDER BY part, id LIMIT 3",
    "SELECT at::time, CASE WHEN ms > 0 THEN time '08:00' ELSE '09:30' END t, "
    "('0' || id || ':15')::time + '1 hour' u FROM s",
    "SELECT x::date a, x::timestamp::date b, to_char(x::timestamp, 'DD HH24') c, extract(hour FROM x::timestamp) d "
    "FROM (VALUES ('2024-03-10T02:00:00Z'), ('2024-03-11 01:00+03'), ('2024-03-12 01:00 UTC')) v (x)",
    "SELECT x::timestamp AT TIME ZONE 'UTC' a, x::timestamp AT TIME ZONE 'Asia/Tokyo' b, x::timestamp::text c "
    "FROM (VALUES ('2024-03-10T02:30:00Z'), ('2024-07-01 12:00')) v (x)",
    "SELECT id, date_trunc('day', at::timestamp) + interval '9 hours' > at AS early, "
    "to_char(at::date + time '02:30', 'HH24') a, (at::timestamp + id * interval '5 hours')::text b, "
    "date_bin('2 hours', at::timestamp, '2024-01-01')::time c, timestamp '2024-03-10 02:30' - at::timestamp d, "
    "(date_trunc('day', at::timestamp) + interval '9 hours')::timestamptz e FROM s",
    "SELECT id, greatest(at::timestamp, at AT TIME ZONE '+02') "
    "- greatest(at::timestamp, greatest(at::timestamp, at::timestamp)) AS d FROM s",
    "SELECT id, at::date + time '02:30' < at::date + time '03:10' a, date_trunc('hour', at::date + time '02:30') b, "
    "make_timestamp(2024, 3, 10, 2, 30, 0) c, date_trunc('hour', timestamp '2024-03-10 02:30') d FROM s",
    "SELECT extract(hour FROM x) h, x::text t FROM (SELECT at::date + time '02:30' x FROM s) q",
    "SELECT id, date '19970101' AS d FROM s WHERE at >= '20240309'",
    "SELECT * FROM (SELECT id, k FROM s) a (x, y) UNION ALL SELECT 0.5, 'z'", "VALUES (1, 1.5), (2, NULL)", "TABLE s")


def fill(session: Any) -> None:
    session.execute(f"CREATE STREAM s ({COLUMNS})")
    session.execute(f"INSERT INTO s VALUES {ROWS}")


def result(session: Any, query: str) -> Any:
    answer = session.execute(query)
    return [column.name for column in answer.description], sorted(answer, key=lambda row: str(row[0]))


@pytest.mark.costly
def test_postgres_views_equal_those_of_postgresql_for_readers_in_each_zone() -> None:
    with PostgresServer() as server, connect(server.postgres) as session, Postgres() as database, \
            driver().connect(database.address, autocommit=True) as oracle:
        fill(session)
        oracle.execute(f"CREATE TABLE s ({COLUMNS}); INSERT INTO s VALUES {ROWS}")
        session.execute("SET TimeZone = 'Asia/Kolkata'")
        for number, query in enumerate(QUERIES):
            assert notices_of(session, f"CREATE VIEW v{number} AS {query}") == "", query
        for zone in "UTC", "America/New_York":
            for one in session, oracle:
                one.execute(f"SET TimeZone = '{zone}'")
            for number, query in enumerate(QUERIES):
                assert result(session, f"TABLE v{number}") == result(oracle, query), (zone, query)


def test_postgres_views_keep_the_spelling_of_names_and_follow_new_columns() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("""SELECT 1;
            CREATE VIEW named AS SELECT id AS UserId, K, ms Took, upper(k), $$x$$ AS "A b" FROM s;
            CREATE VIEW listed (First) AS SELECT id, k FROM s WHERE k ~~ 'a%';
            CREATE VIEW starred AS WITH w AS (SELECT s.*, -id AS Back FROM s) SELECT * FROM w ORDER BY back LIMIT 1""")
        assert "gets no new ones" in notices_of(session, "CREATE VIEW joined AS SELECT * FROM s JOIN "
                                                         "(SELECT 1 AS id) one USING (id)")
        server.sql("ALTER STREAM s ADD COLUMN extra TEXT")
        for view, names in (("named", "UserId,K,Took,upper,A b"), ("listed", "First,k"),
                            ("starred", "id,k,ms,at,props,extra,Back"), ("joined", "id,k,ms,at,props")):
            assert ",".join(row[0] for row in server.sql(f"DESCRIBE {view}")) == names
        server.sql("ALTER STREAM s RENAME COLUMN k TO fruit")
        assert server.sql("SELECT Back FROM starred") == [[-4]] and server.sql("SELECT * FROM listed") == [[1, "apple"]]


def test_postgres_views_have_the_types_of_their_results() -> None:
    query = ("SELECT NULL::bigint a, NULL::date b, NULL::timestamptz c, NULL::boolean d, NULL::jsonb e, "
             "NULL::numeric f, NULL::interval g, sum(ms) h, floor(sum(ms)::float8) i, max(at)::time j FROM s")
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute(f"CREATE VIEW v AS {query}")
        through_view, direct = ([column.type_code for column in session.execute(one).description]
                                for one in ("TABLE v", query))
        assert through_view == direct
        assert "is JSON" in notices_of(session, "CREATE VIEW parts AS SELECT string_to_array('a,b', ',') AS p")
        assert "cast the time to text" in failure(session, "CREATE VIEW z AS SELECT to_char(at, 'HH24 TZ') FROM s")
        assert rows(session, "SELECT unnest(p) FROM parts") == [("a",), ("b",)]


def test_postgres_views_give_each_function_its_value_for_a_reader_in_another_zone() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("SET TimeZone = 'America/New_York'")
        calls = [f"{name}({arguments})" for name, in server.sql("SELECT DISTINCT name FROM sys.functions")
                 for arguments
                 in ("", "at", "at::timestamp", "at, '1d'", "at, '1h'", "at::timestamp, '1d'", "'%H', at",
                     "'%H', at::timestamp", "'day', at, at + interval '3 hours'", "'hour', at, at + interval '2 days'")]
        differing, compared = [], set()
        for call in calls:
            query = f"SELECT {call}::text AS result FROM s WHERE id = 1"
            # These read the clock or chance, or show how a value is held.
            is_unstable = call.endswith("()") or call.startswith(("quote(", "typeof("))
            if not is_unstable and state(session, query) is None:
                session.execute(f"CREATE OR REPLACE VIEW v AS {query}")
                compared.add(call.partition("(")[0])
                differing += [call] * (rows(session, "TABLE v") != rows(session, query))
        assert not differing, " ".join(differing)
        assert {"bucket", "datetime", "strftime", "unixepoch"} <= compared


def test_postgres_views_keep_a_time_without_a_zone() -> None:
    query = "SELECT id, date_trunc('day', at AT TIME ZONE 'America/New_York') AS day FROM s WHERE id = 1"
    day = datetime.datetime.fromisoformat("2024-03-08")
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute(f"""SET TimeZone = 'America/New_York'; CREATE VIEW plain AS {query};
            CREATE VIEW stacked AS SELECT * FROM plain; CREATE STREAM derived AS {query};
            CREATE MATERIALIZED VIEW grouped AS {query} GROUP BY 1, 2; CREATE VIEW over_flow AS TABLE grouped;
            CREATE MATERIALIZED VIEW refreshed AS {query} REFRESH EVERY 1h;
            CREATE TABLE t (id int PRIMARY KEY, day timestamp); INSERT INTO t {query};
            CREATE TABLE keyless (id int, day timestamp(6) without time zone DEFAULT NULL)""")
        session.execute("INSERT INTO keyless VALUES (1, %s)", [day])
        with session.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write("2\t2024-03-08 00:00:00\n")
        session.execute("INSERT INTO t VALUES (3, '2024-03-08'); UPDATE t SET day = day + interval '0 hours'")
        settled(server)
        for zone in "America/New_York", "Asia/Tokyo":
            session.execute(f"SET TimeZone = '{zone}'")
            for name in "plain", "stacked", "derived", "grouped", "over_flow", "refreshed", "t", "keyless":
                assert {row[1] for row in rows(session, f"TABLE {name}")} == {day}, (zone, name)
            twice = "SELECT DISTINCT day AT TIME ZONE 'UTC' AT TIME ZONE 'America/New_York' FROM t"
            session.execute(f"CREATE OR REPLACE VIEW twice AS {twice}")
            assert rows(session, twice) == rows(session, "TABLE twice") == [(day - datetime.timedelta(hours=5),)]
        session.execute("ALTER MATERIALIZED VIEW grouped RENAME COLUMN day TO night")
        server.kill()
        server.start()
        local = server.sql("SELECT DISTINCT \"table\" FROM sys.columns WHERE type LIKE 'TIMESTAMP% LOCAL'")
        assert {"derived", "grouped", "keyless", "plain", "refreshed", "t"} <= {name for name, in local}


def test_postgres_definitions_of_each_kind_have_the_meaning_of_their_select() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("""SET TimeZone = 'America/New_York';
            CREATE MATERIALIZED VIEW totals AS SELECT (sum(ms) / count(*) * 100)::int AS share FROM s;
            CREATE MATERIALIZED VIEW days AS SELECT at::date AS day, count(*) FROM s WHERE k LIKE 'a%' GROUP BY day;
            CREATE MATERIALIZED VIEW top AS SELECT k FROM s GROUP BY k ORDER BY k DESC LIMIT 1;
            CREATE STREAM paid AS SELECT id, props ->> 'paid' AS paid FROM s WHERE id < 3 RETAIN 30d;
            CREATE TABLE latest AS SELECT id, CAST(ms * 2.5 AS int) AS n FROM s
              PRIMARY KEY (id) DELETE WHEN k NOT LIKE 'a%';
            CREATE ALERT fruit AS SELECT k FROM s WHERE k LIKE 'a%' EACH (k) EVERY 100ms;
            CREATE QUERY mean (:ids INTEGER[], :top INTEGER DEFAULT 1) AS
              SELECT sum(ms) / count(*) AS mean FROM s WHERE id IN (:ids) AND k LIKE '%' LIMIT :top""")
        settled(server)
        session.execute("ALTER MATERIALIZED VIEW days ADD COLUMN part AS CAST(sum(ms) * 2.5 AS int) + count")
        settled(server)
        for name, wanted in (("totals", [[50]]), ("days", [["2024-03-08", 1, 4]]), ("top", [[None]]),
                             ("paid", [[1, "true"], [2, "false"]]), ("latest", [[1, 3], [3, 0]])):
            wait_for(lambda name=name, wanted=wanted: server.sql(f"SELECT * FROM {name} ORDER BY 1") == wanted, name)
        assert b'"rows":[[0.5]]' in server.request("GET", "/v1/queries/mean/rows?ids=1&ids=2")[2]
        firing = "SELECT object FROM sys.alerts WHERE name = 'fruit' AND state = 'firing'"
        wait_for(lambda: len(server.sql(firing)) == 1, "the alert")


def test_postgres_definitions_keep_their_meaning_in_a_plan_and_in_their_printed_text() -> None:
    script = """CREATE VIEW v (n) AS SELECT count(*) FROM s WHERE k LIKE 'a%';
        CREATE MATERIALIZED VIEW m AS SELECT count(*) AS n FROM s WHERE k LIKE 'a%';
        CREATE MATERIALIZED VIEW r AS SELECT count(*) AS n FROM s WHERE k LIKE 'a%' REFRESH EVERY 1h;
        CREATE STREAM d AS SELECT id AS n FROM s WHERE k LIKE 'a%';
        CREATE ALERT a AS SELECT id FROM s WHERE k LIKE 'a%' EACH (id);
        CREATE QUERY q AS SELECT id FROM s WHERE k LIKE 'a%';"""
    with PostgresServer() as server, connect(server.postgres) as session:
        def actions(text: str) -> set[str]:
            code, _, steps = apply(server, text)
            assert code == 0, steps
            return {step["action"] for step in steps}
        fill(session)
        session.execute("SET TimeZone = 'Asia/Tokyo'; " + script)
        assert actions(script) == {"unchanged"}
        printed = matches_its_definitions(server)
        assert printed.count("GLOB 'a*'") == 6, printed
        with PostgresServer() as other, connect(other.postgres) as second:
            second.execute(printed)
            assert matches_its_definitions(other) == printed
        assert "unchanged" not in actions(script.replace("'a%'", "'A%'").replace("'A%';\n        CREATE ALERT",
                                                                                 "'A%' FROM NOW; CREATE ALERT"))
        assert matches_its_definitions(server).count("GLOB 'A*'") == 6


def test_printed_definitions_mean_the_same_through_psql() -> None:
    with PostgresServer() as server, PostgresServer() as other:
        for statement in ("CREATE STREAM s (n INTEGER, k TEXT DEFAULT 'a', at TIMESTAMP, small INTEGER BITS 16)",
                          "CREATE TABLE t (id INTEGER PRIMARY KEY, k TEXT DEFAULT 'a', at TIMESTAMP LOCAL)",
                          "CREATE VIEW v AS SELECT n FROM s WHERE k LIKE 'A%'",
                          "CREATE MATERIALIZED VIEW m AS SELECT k, sum(n) / count(*) AS mean FROM s GROUP BY k",
                          "CREATE STREAM d AS SELECT n FROM s WHERE k LIKE 'A%'",
                          "CREATE ALERT a AS SELECT n FROM s WHERE k LIKE 'A%' EACH (n)",
                          "CREATE QUERY q AS SELECT n FROM s WHERE k LIKE 'A%'"):
            server.sql(statement)
        printed = matches_its_definitions(server)
        ran = subprocess.run([program("psql", "postgresql-client"), f"postgresql://127.0.0.1:{other.postgres}", "-Xv",
                              "ON_ERROR_STOP=1"], input=printed, text=True, capture_output=True, check=False)
        assert ran.returncode == 0, ran.stderr
        assert matches_its_definitions(other) == printed
        other.sql("INSERT INTO s (n) VALUES (5000000000)")
        assert other.sql("SELECT n FROM v") == [[5_000_000_000]]


def test_postgres_definitions_that_cannot_be_translated_are_refused() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        server.post("raw", '{"user": "ann", "n": 1}')
        for query, why in (
                ("SELECT n FROM raw", "payload ->> 'n'"), ("SELECT user FROM raw", "each reader"),
                ("SELECT at AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo' AS t FROM s", "leave out the first"),
                ("SELECT current_setting('TimeZone') FROM s", "reader"), ("SELECT age(at) FROM s", "months"),
                ("SELECT relname FROM pg_class", "table of sys"), ("SELECT `k` FROM s", "weir sql")):
            for kind in "VIEW", "MATERIALIZED VIEW", "STREAM", "ALERT", "QUERY":
                assert why in failure(session, f"CREATE {kind} refused AS {query}"), (kind, query)
        assert "refused" not in matches_its_definitions(server)
        said = failure(session, "CREATE MATERIALIZED VIEW days AS SELECT id, at AT TIME ZONE 'Asia/Tokyo' AS t FROM s")
        session.execute(said.split("write: ")[1].split(". To run")[0])
        session.execute("CREATE STREAM advised AS SELECT payload ->> 'n' AS n FROM raw")
        settled(server)
        wait_for(lambda: rows(session, "TABLE advised") == [("1",)], "the derived event")


def test_postgres_views_divide_a_sum_by_the_declared_width() -> None:
    with PostgresServer() as server, connect(server.postgres, prepare_threshold=None) as session:
        session.execute("""CREATE TABLE t (id int PRIMARY KEY, n int, big bigint); CREATE TABLE keyless (n int);
            INSERT INTO t VALUES (1, 1, 1), (2, 0, 0); INSERT INTO keyless VALUES (1), (0);
            CREATE VIEW staged AS SELECT * FROM t; CREATE MATERIALIZED VIEW kept AS SELECT id, n, big FROM t;
            CREATE VIEW counted AS SELECT count(nullif(n, 0)) AS n FROM t GROUP BY id""")
        settled(server)
        for relation, column, half in (("t", "n", 0), ("t", "big", 0.5), ("keyless", "n", 0), ("staged", "n", 0),
                                       ("staged", "big", 0.5), ("kept", "n", 0), ("counted", "n", 0.5)):
            query = f"SELECT total / 2 AS half FROM (SELECT sum({column}) AS total FROM {relation}) sums"
            assert notices_of(session, f"CREATE OR REPLACE VIEW v AS {query}") == ""
            assert rows(session, query) == rows(session, "TABLE v") == [(half,)], query
        session.execute("CREATE MATERIALIZED VIEW sums AS SELECT sum(n) AS n, sum(big) AS big FROM t")
        settled(server)
        assert rows(session, "SELECT n / 2, big / 2 FROM sums") == [(0, 0.5)]


def test_postgres_flows_keep_their_own_clauses() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("""CREATE STREAM o (id int, sku text, qty int, items jsonb, ts timestamptz, EVENT TIME ts);
            CREATE TABLE p (sku text PRIMARY KEY, kind text)""")
        view, count = "MATERIALIZED VIEW", "SELECT window_start, count(*) AS n FROM"
        for zone in "UTC", "Europe/Berlin":
            session.execute(f"SET TimeZone = '{zone}'")
            for number, (kind, query) in enumerate((
                    (view, f"{count} TUMBLE(o, 1d) ZONE 'Asia/Tokyo' OFFSET 6h GROUP BY 1 LATENESS 1h KEEP 90d"),
                    (view, f"{count} HOP(o, 10m, 1m) GROUP BY window_start EMIT FINAL HAVING n > 1"),
                    (view,
                     f"{count} TABLE(TUMBLE(TABLE o, DESCRIPTOR(ts), INTERVAL '1' HOUR)) x GROUP BY x.window_start"),
                    (view, "SELECT sku, last(qty) AS l, first(qty ORDER BY id) FROM o WINDOW TUMBLING (SIZE 1 HOUR) "
                           "GROUP BY sku EMIT CHANGES"),
                    (view, "SELECT window_end, kind, sum(qty) AS qty FROM SESSION(o, 30m) LEFT JOIN p "
                           "FOR SYSTEM_TIME AS OF PROCTIME() USING (sku) GROUP BY window_end, kind FROM NOW"),
                    (view,
                     f"SELECT bucket(window_start, '1d', 'Asia/Tokyo') AS day, sum(n) AS n FROM {zone[0]}0 "
                     "GROUP BY day KEEP 400d"),
                    (view, "SELECT sku, count(*) FROM o WHERE ts > now() - interval '1 hour' GROUP BY 1 WITH DATA"),
                    (view, "SELECT sku, count(*) FROM o WHERE ts::date > current_date - 30 GROUP BY 1"),
                    (view, "SELECT sku, count(*) FROM o WHERE ts > now() - 7d GROUP BY 1"),
                    (view, "SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY kind ORDER BY sku) AS i FROM p) x "
                           "WHERE i <= 3"),
                    (view, "SELECT kind, string_agg(sku, ',' ORDER BY sku), array_agg(sku) FROM p GROUP BY kind"),
                    (view, "SELECT sku, bool_or(qty > 1) FROM o WHERE search('sku:a') GROUP BY 1"),
                    ("STREAM", "SELECT id, i.value ->> 'sku' AS sku FROM o, jsonb_array_elements(items) i RETAIN 30d"),
                    ("STREAM", "SELECT o.id, i.key AS line FROM o, json_each(o.items) i RETAIN 7d MAX 10GB"),
                    ("STREAM", "SELECT a.id FROM o a JOIN o b ON a.id = b.id AND b.ts BETWEEN a.ts - 5s AND a.ts + 1h "
                               "LATENESS 10m"),
                    ("STREAM", "SELECT a.id FROM o a JOIN o b WITHIN 1 HOUR ON a.id = b.id"),
                    ("STREAM",
                     "SELECT id, ts - lag(ts) OVER w AS gap, sum(qty) OVER (w RANGE 1h PRECEDING) AS qty FROM o "
                     "WINDOW w AS (PARTITION BY sku ORDER BY ts) LATENESS 10s"),
                    ("STREAM", "SELECT * FROM o WHERE qty > 1 UNION ALL SELECT * FROM o WHERE qty < 0"),
                    ("STREAM", "SELECT id, ts + 1h AS later FROM o FROM NOW EVENT TIME later DELAY 5m"))):
                assert state(session, f"CREATE {kind} {zone[0]}{number} AS {query}") is None, \
                    (zone, query, failure(session, f"CREATE {kind} {zone[0]}{number} AS {query}"))


def test_postgres_flows_compare_with_the_clock_in_the_sessions_zone() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Pacific/Auckland") as session:
        session.execute("""CREATE STREAM o (ts timestamptz);
            INSERT INTO o SELECT date_trunc('day', now()) + n * interval '5 hours' FROM generate_series(-60, 9) n""")
        for number, condition in enumerate((
                "ts::date > current_date - 3", "ts >= current_date - interval '2 days'", "current_date = ts::date",
                "ts > now() - 7d", "date_trunc('day', now()) - interval '1 day' + 1h > ts")):
            query = f"SELECT count(*), bool_and(ts IS NOT NULL) FROM o WHERE {condition}"
            session.execute(f"CREATE MATERIALIZED VIEW v{number} AS {query}")
            settled(server)
            wait_for(lambda n=number, query=query: rows(session, f"TABLE v{n}") == rows(session, query), condition)
        assert "write it in hours" in failure(session, "CREATE MATERIALIZED VIEW refused AS SELECT count(*) FROM o "
                                                       "WHERE ts > now() - interval '1 month'")


def test_postgres_flows_copy_a_plain_view_only_if_the_zone_is_the_same() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("CREATE VIEW p AS SELECT at::date AS day FROM s WHERE k LIKE 'a%' "
                        "AND at >= current_date - interval '36500 days'; CREATE VIEW fruit AS SELECT k, at FROM s;"
                        "SET TimeZone = 'America/New_York'; CREATE MATERIALIZED VIEW kinds AS SELECT count(k) FROM "
                        "fruit")
        create = "CREATE MATERIALIZED VIEW m AS SELECT day, count(*) AS n FROM p GROUP BY 1"
        assert "SET TIME ZONE 'UTC'" in failure(session, create)
        session.execute("SET TIME ZONE 'UTC';" + create)
        settled(server)
        assert server.sql("SELECT * FROM m") == [["2024-03-09", 1]]
        session.execute("CREATE MATERIALIZED VIEW d AS SELECT m.n FROM ((public.m JOIN public.m n USING (day)) "
                        "JOIN kinds ON count > m.n)")
        settled(server)
        assert server.sql("SELECT * FROM d") == [[1]]
