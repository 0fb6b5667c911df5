"""A plain view from the PostgreSQL port means what its SELECT means there."""
from typing import Any

import pytest

from support.applying import apply, matches_its_definitions
from support.databases import Postgres
from support.postgres import PostgresServer, connect, driver, failure, rows, state
from support.postgres_notices import notices_of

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
        assert "UTC to every reader" in notices_of(session, "CREATE VIEW z AS SELECT to_char(at, 'HH24 TZ') FROM s")
        assert "UTC to every reader" in notices_of(session, "CREATE VIEW y AS SELECT to_char(at, 'HH24 tz') FROM s")
        assert "zone of each reader" in notices_of(session, "CREATE VIEW x AS SELECT datetime(at) FROM s")
        assert rows(session, "SELECT unnest(p) FROM parts") == [("a",), ("b",)]


def test_postgres_views_name_each_function_that_differs_for_a_reader_in_another_zone() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("SET TimeZone = 'America/New_York'")
        calls = [f"{name}({arguments})" for name, in server.sql("SELECT DISTINCT name FROM sys.functions")
                 for arguments in ("at", "at, '1d'", "'%H', at", "'day', at, at + interval '3 hours'")]
        differing = set()
        for call in calls:
            query = f"SELECT {call}::text AS result FROM s WHERE id = 1"
            if state(session, query) is None:
                notices = notices_of(session, f"CREATE OR REPLACE VIEW v AS {query}")
                if rows(session, "TABLE v") != rows(session, query):
                    assert notices, call
                    differing.add(call.partition("(")[0])
        assert {"bucket", "datetime", "strftime"} <= differing


def test_postgres_views_with_a_local_time_say_how_to_read_it_in_another_zone() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("SET TimeZone = 'America/New_York'")
        for statement in ("CREATE VIEW v AS SELECT at AT TIME ZONE 'Asia/Tokyo' AS local FROM s WHERE id = 1",
                          "SELECT extract(hour FROM local) FROM v"):
            assert "AT TIME ZONE 'UTC'" in notices_of(session, statement), statement
        advised = "SELECT extract(hour FROM local AT TIME ZONE 'UTC') FROM v"
        assert rows(session, advised) == [(12,)] and notices_of(session, advised) == ""


def test_postgres_views_that_are_stored_as_typed_stay_so_until_a_drop() -> None:
    create = "CREATE OR REPLACE VIEW v AS SELECT count(*), sum(ms) / count(*) AS Mean FROM {}s WHERE k LIKE 'a%'"
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        server.sql(create.format(" " * len("public.")))  # This is what version 0.8 stored from this port.
        said = notices_of(session, create.format("public."))
        assert "DROP it and create it again" in said and "ignores letter case" in said, said
        assert result(session, "TABLE v") == (["count(*)", "Mean"], [(2, 0)])
        assert server.sql("SELECT revision FROM sys.plain_views") == [["1"]]
        session.execute("DROP VIEW v")
        assert notices_of(session, create.format("")) + notices_of(session, create.format("")) == ""
        assert result(session, "TABLE v") == (["count", "Mean"], [(1, 1)])
        assert server.sql("SELECT revision FROM sys.plain_views") == [["1"]]


def test_postgres_views_keep_their_meaning_in_a_plan_unless_it_warns() -> None:
    view = "CREATE OR REPLACE VIEW v (n) AS SELECT count(*) FROM s WHERE k LIKE 'a%'"
    with PostgresServer() as server, connect(server.postgres) as session:
        def notes(script: str, *words: str) -> str:
            code, _, steps = apply(server, script, *words)
            assert code == 0 or words, steps
            return " ".join(note for step in steps for note in step["notes"])
        fill(session)
        session.execute(view)
        assert "keeps PostgreSQL's meaning" in notes(view.replace("SELECT", "select -- all\n"))
        printed = next(one for one in matches_its_definitions(server).split(";") if "VIEW" in one)
        session.execute("DROP VIEW v")
        assert notices_of(session, printed) == "" and "keeps" in notes(view)
        assert server.sql("SELECT * FROM v") == [[1]]
        changed = view + " AND id > 0"
        assert "gets Weirhouse's" in notes(changed, "--dry-run")
        session.execute(changed)
        assert "gets Weirhouse's" not in notes(changed)
        assert server.sql("SELECT * FROM v") == [[1]]
        assert "gets Weirhouse's" in notes(view)
        assert server.sql("SELECT * FROM v") == [[2]]


def test_postgres_views_say_why_they_are_not_translated() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        server.post("raw", '{"user": "ann", "n": 1}')
        long = ", ".join(f"props ->> 'paid' AS c{number}" for number in range(300))
        for query, why, first in (
                ("SELECT n FROM raw", 'column "n" does not exist', "1"), ("SELECT user FROM raw", "each reader", "ann"),
                ("SELECT to_char(at AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo', 'HH24') FROM s WHERE id = 1",
                 "twice", "12"),
                ("WITH w AS (SELECT at AT TIME ZONE 'UTC' AS utc FROM s WHERE id = 1) "
                 "SELECT to_char(utc AT TIME ZONE 'Asia/Tokyo', 'HH24') FROM w", "twice", "12"),
                (f"SELECT {long} FROM s WHERE id = 1", "32 KiB", "1")):
            said = notices_of(session, f"CREATE OR REPLACE VIEW v AS {query}")
            assert "stored as Weirhouse's SQL" in said and why in said, said
            assert str(rows(session, "TABLE v")[0][0]) == first
        for query, why in (("SELECT current_user", "reader"), ("SELECT current_setting('TimeZone')", "reader"),
                           ("SELECT age(at) FROM s", "months"), ("SELECT relname FROM pg_class", "table of sys")):
            assert why in failure(session, f"CREATE VIEW refused AS {query}")


def test_postgres_views_truncate_a_divided_sum_of_unknown_width() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("""CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE keyless (n int);
            INSERT INTO t VALUES (1, 1), (2, 0); INSERT INTO keyless VALUES (1), (0);
            CREATE VIEW staged AS SELECT n FROM t;
            CREATE VIEW counted AS SELECT count(nullif(n, 0)) AS n FROM t GROUP BY id""")
        for relation, cast, in_query, in_view in (
                ("t", "", 0.5, 0), ("keyless", "", 0.5, 0), ("staged", "", 0.5, 0), ("counted", "", 0.5, 0.5),
                ("t", "::bigint", 0, 0), ("t", "::numeric", 0.5, 0.5)):
            query = f"SELECT total{cast} / 2 AS half FROM (SELECT sum(n) AS total FROM {relation}) sums"
            for statement in query, f"CREATE OR REPLACE VIEW v AS {query}":
                assert ("sum(x)::numeric" in notices_of(session, statement)) == (in_query != in_view), statement
            assert (rows(session, query), rows(session, "TABLE v")) == ([(in_query,)], [(in_view,)]), query


def test_postgres_views_in_our_dialect_get_notices_whose_advice_works() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("SET weir.strict = on; SET weir.careful = on")
        for number, item in enumerate(("k::varchar(3)", "props ->> 'paid'")):
            create = f"CREATE OR REPLACE MATERIALIZED VIEW m{number} AS SELECT {{}} AS x, count(*) n FROM s GROUP BY 1"
            advice = notices_of(session, create.format(item)).split("For PostgreSQL's result, write ")[1]
            assert "PostgreSQL's result" not in notices_of(session, create.format(advice))
            query = f"SELECT {item} AS x, count(*) AS n FROM s GROUP BY 1"
            assert result(session, f"TABLE m{number}") == result(session, query)
        advice = notices_of(session, "CREATE QUERY q AS SELECT random() AS r").split("write ")[1]
        assert 0 <= server.sql(f"SELECT {advice}")[0][0] < 1


def test_postgres_views_are_copied_with_their_meaning_and_compute_in_utc() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill(session)
        session.execute("CREATE VIEW p AS SELECT at::date AS day FROM s WHERE k LIKE 'a%' "
                        "AND at >= current_date - interval '36500 days'; SET TimeZone = 'America/New_York'")
        said = notices_of(session, "CREATE MATERIALIZED VIEW m AS SELECT day, count(*) AS n FROM p GROUP BY 1")
        assert "in its copy of view p" in said and "counts in UTC" in said, said
        assert server.sql("SELECT * FROM m") == [["2024-03-09", 1]]
        dumped = "CREATE MATERIALIZED VIEW d AS SELECT m.n FROM ((public.m JOIN public.m n ON true) JOIN s ON true)"
        assert "without parentheses" in failure(session, dumped)
