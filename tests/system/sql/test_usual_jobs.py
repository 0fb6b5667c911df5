"""Jobs that people bring from PostgreSQL, TimescaleDB and ksqlDB. PostgreSQL gives the right value where it can."""
import json

import pytest

from support.evolving import doctor, send, warnings_of
from support.harness import Server, wait_for
from support.postgres import PostgresServer, connect, notices_of
from support.statements import refusal, settled
from support.targets import PostgresTarget, becomes

COLUMNS = "car TEXT, km INTEGER, ts TIMESTAMP"
ROWS = """INSERT INTO trips VALUES ('a', 1, '2024-01-01 10:00:00'), ('a', 2, '2024-01-01 10:30:00'),
    ('a', 4, '2024-01-01 11:30:00'), ('b', 8, '2024-01-01 11:40:00'), ('B', 16, '2024-01-01 13:00:00')"""


def lines(server, query):
    return sorted("|".join("" if value is None else str(value) for value in row) for row in server.sql(query))


def test_usual_jobs_clauses_of_views_and_joins():
    views = [
        ("who, total", "AS SELECT car, sum(km) FROM trips GROUP BY car WITH DATA"),
        ("km, car", "AS SELECT car, sum(km) km FROM trips GROUP BY car HAVING sum(km) > 7"),
        ("who", "AS (SELECT lower(car) AS low, count(*) AS n FROM trips GROUP BY low) WITH DATA"),
        ("km, car", "AS SELECT DISTINCT ON (car) car, km FROM trips ORDER BY car, km DESC"),
        ("who, n", "AS WITH data AS (SELECT car, sum(km) AS s FROM trips GROUP BY car) "
                   "SELECT car, s FROM data ORDER BY s DESC LIMIT 2 WITH DATA")]
    frame = ("SELECT km, lag(km) OVER (PARTITION BY car ORDER BY ts "
             "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING) AS earlier FROM trips")
    pairs = "SELECT a.km AS x, b.km AS y FROM trips a JOIN trips b {} ON a.car = b.car"
    with PostgresTarget() as postgres, Server() as server:
        postgres.rows(f"CREATE TABLE trips ({COLUMNS}); {ROWS}")
        server.sql(f"CREATE STREAM trips ({COLUMNS}, EVENT TIME ts) PARTITIONS 1")
        server.sql(ROWS)
        for number, (names, query) in enumerate(views):
            statement = f"CREATE MATERIALIZED VIEW v{number} ({names}) {query}"
            server.sql(statement)
            settled(server)
            postgres.rows(statement)
            read = f"SELECT {names}, * FROM v{number}"
            assert lines(server, read) == sorted(postgres.rows(read)), statement
        wrong = "CREATE MATERIALIZED VIEW w (first_name, b) AS SELECT car, sum(miles) FROM trips GROUP BY car"
        assert json.loads(server.sql_answer(wrong)[2])["position"] == wrong.index("miles")
        server.sql("CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous, timescaledb.materialized_only = "
                   "false) AS SELECT time_bucket('1 hour', ts) AS hour, sum(km) AS km FROM trips GROUP BY hour")
        becomes(lambda: server.sql("SELECT km FROM hourly ORDER BY hour"), [[3], [12], [16]], "the hours")
        server.sql(f"CREATE STREAM moves AS {frame} LATENESS 1m")
        settled(server)
        server.sql("FLUSH moves")
        becomes(lambda: lines(server, "SELECT * FROM moves"), sorted(postgres.rows(frame)), "lag()")
        for name, within, after in (("near", "WITHIN 1 HOUR", "1 hour"),
                                    ("past", "WITHIN (1 HOUR, 0 SECONDS) GRACE PERIOD 5 HOURS", "0")):
            server.sql(f"CREATE STREAM {name} AS {pairs.format(within)} EMIT CHANGES")
            between = f" AND b.ts BETWEEN a.ts - interval '1 hour' AND a.ts + interval '{after}'"
            becomes(lambda: lines(server, f"SELECT * FROM {name}"), sorted(postgres.rows(pairs.format("") + between)),
                    within)


@pytest.mark.hurried
def test_usual_jobs_buckets_keep_their_history():
    def view(more="", where=""):
        return ("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT car, time_bucket('1 hour', ts) AS hour, "
                f"sum(km) AS km, count(DISTINCT km) AS kinds{more} FROM trips {where} GROUP BY car, hour")

    def add(*trips):
        send(server, "trips", *({"car": car, "km": km, "ts": f"2024-01-01T{time}:00Z"} for car, km, time in trips))

    def has(*rows):
        settled(server)
        assert [row[:1] + row[2:] for row in server.sql("SELECT * FROM v ORDER BY hour, car")] == list(rows)
    with Server() as server:
        server.sql("CREATE STREAM trips (car TEXT, km INTEGER, ts TIMESTAMP(6), EVENT TIME ts) PARTITIONS 1 RETAIN 1s")
        server.sql(view(where="WHERE car <> 'c'"))
        add(("a", 1, "10:00"), ("a", 2, "11:00"))
        wait_for(lambda: server.sql("SELECT count(*) FROM trips") == [[0]], "RETAIN 1s")
        server.sql("ALTER STREAM trips SET RETAIN 1d")
        add(("a", 4, "11:30"), ("c", 5, "11:30"), ("a", 8, "12:00"), ("b", 16, "12:10"), ("c", 32, "12:20"))
        assert "KEEP HISTORY" in refusal(server, "ALTER MATERIALIZED VIEW v REBUILD")
        server.sql("ALTER MATERIALIZED VIEW v REBUILD KEEP HISTORY")
        has(["a", 1, 1], ["a", 6, 2], ["a", 8, 1], ["b", 16, 1])
        assert "another name" in refusal(server, view().replace("sum(", "max(") + " KEEP HISTORY")
        assert "same FROM, GROUP BY" in refusal(server, view().replace("1 hour", "1 day") + " KEEP HISTORY")
        # The bucket of 11:00 has lost an event. That of 12:00 is whole, so it gets the new WHERE and the new column.
        server.sql(view(", max(km) AS top", "WHERE car <> 'b'") + " KEEP HISTORY")
        has(["a", 1, 1, None], ["a", 6, 2, None], ["a", 8, 1, 8], ["c", 32, 1, 32])
        add(("a", 1, "10:30"), ("c", 32, "12:30"))
        server.kill()
        server.start()
        add(("a", 64, "11:40"), ("a", 9, "12:40"))
        assert "NULL in the buckets" in warnings_of(server, "ALTER MATERIALIZED VIEW v ADD COLUMN n AS count(*)")
        has(["a", 2, 1, None, None], ["a", 70, 3, None, None], ["a", 17, 2, 9, 2], ["c", 64, 1, 32, 2])
        doctor(server)


def test_usual_jobs_a_decimal_gets_more_places_under_flows():
    totals = "SELECT book, sum(amount) AS total, max(amount * 2) AS top FROM {} GROUP BY book"
    with PostgresTarget() as postgres, Server() as server:
        def both(statement):
            postgres.rows(statement.replace("STREAM", "TABLE"))
            return warnings_of(server, statement)

        def agree():
            for view, source in ("of_s", "s"), ("of_t", "t"), ("of_copy", "s"):
                becomes(lambda: lines(server, f"SELECT book, total::text, top::text FROM {view}"),
                        sorted(postgres.rows(totals.format(source))), view)
        both("CREATE STREAM s (id INTEGER, book TEXT, amount DECIMAL(10, 2))")
        both("CREATE TABLE t (id INTEGER PRIMARY KEY, book TEXT, amount DECIMAL(10, 2))")
        server.sql("CREATE STREAM copy AS SELECT book, amount + 0 AS amount FROM s")
        for source in "s", "t", "copy":
            server.sql(f"CREATE MATERIALIZED VIEW of_{source} AS " + totals.format(source))
        server.sql("CREATE STREAM texts AS SELECT 'EUR ' || amount AS label FROM s")
        for source in "st":
            both(f"INSERT INTO {source} VALUES (1, 'a', 1.005), (2, 'b', 2.5)")
        change = "ALTER COLUMN amount TYPE DECIMAL(12, 4)"
        assert "as text" in refusal(server, "ALTER STREAM s " + change)
        server.sql("DROP STREAM texts")
        assert "flows keep the values" in both("ALTER STREAM s " + change)
        both("ALTER TABLE t " + change)
        for source in "st":
            both(f"INSERT INTO {source} VALUES (3, 'a', 0.00015), (4, 'b', 3.1234)")
        agree()
        server.kill()
        server.start()
        for source in "st":
            both(f"INSERT INTO {source} VALUES (5, 'a', 7.0001)")
        agree()
        doctor(server)


def test_usual_jobs_the_advice_for_a_member_works_under_flows():
    with Server() as server:
        server.sql("CREATE STREAM s (ACCOUNT TEXT, AMOUNT INTEGER)")
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, AMOUNT INTEGER)")
        for source in "st":
            server.sql(f"CREATE MATERIALIZED VIEW of_{source} AS SELECT sum(AMOUNT) AS total FROM {source}")
        assert "AMOUNT ADD FROM '$.Amount'" in refusal(server, "ALTER STREAM s ALTER AMOUNT SET FROM '$.Amount'")
        for source in "st":
            (warning,) = server.post(source, '{"id":1,"Account":"a","Amount":5}')[1]["warnings"]
            server.sql(warning["message"].split("run ")[1])
            send(server, source, {"id": 2, "Account": "a", "Amount": 7})
            assert server.sql(f"SELECT total FROM of_{source}") == [[7]]
        server.sql("ALTER MATERIALIZED VIEW of_s REBUILD")
        becomes(lambda: server.sql("SELECT total FROM of_s"), [[12]], "the rebuild")
        assert server.sql("SELECT DISTINCT ACCOUNT FROM s") == [["a"]]


def test_usual_jobs_a_rounding_notice_comes_once():
    with PostgresServer() as server, connect(server.postgres) as session:
        notices = notices_of(session)
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, amount DECIMAL(10, 2))")
        for statements in (["INSERT INTO t VALUES (1, 1.005)"], ["BEGIN", "INSERT INTO t VALUES (2, 1.005)", "COMMIT"],
                           ["UPDATE t SET amount = 2.005 WHERE id = 2"]):
            notices.clear()
            for statement in statements:
                session.execute(statement)
            assert sum("rounded" in notice for notice in notices) == 1, (statements, notices)
        assert session.execute("SELECT sum(amount)::text FROM t").fetchall() == [("3.02",)]
