"""Buckets with an offset, an origin or a zone, in queries, in views and on the PostgreSQL port."""
import json

import pytest

from support.harness import Server, wait_for
from support.postgres import PostgresServer, connect
from support.statements import settled
from support.targets import PostgresTarget

ROWS = """INSERT INTO readings VALUES (1, '2024-03-30T14:50:00Z'), (2, '2024-03-30T15:00:00Z'),
    (4, '2024-03-30T15:00:00.999750Z'), (8, '2024-03-30T15:00:01Z'), (16, '2024-03-31T05:59:59Z'),
    (32, '2024-03-31T22:30:00Z'), (64, '2019-12-31T23:59:59.000250Z'), (128, NULL)"""
# Each is followed by the same in PostgreSQL.
BUCKETS = [
    ("time_bucket('1 hour', ts, '+1 second'::INTERVAL) + '-1 second'::INTERVAL",
     "date_bin('1 hour', ts, '2000-01-01 00:00:01Z') - interval '1 second'"),
    ("time_bucket(INTERVAL '1 day', ts, INTERVAL '-6 hours')", "date_bin('1 day', ts, '2000-01-01 18:00Z')"),
    ("time_bucket('1 month', ts, INTERVAL '30 days')",
     "date_trunc('month', ts - interval '720 hours', 'UTC') + interval '720 hours'"),
    ("time_bucket('1 week', ts, TIMESTAMPTZ '2023-01-01')", "date_bin('1 week', ts, '2023-01-01 00:00Z')"),
    ("time_bucket('7 minutes', ts, '2023-01-01 00:30')", "date_bin('7 minutes', ts, '2023-01-01 00:30Z')"),
    ("date_bin('7 minutes', ts, '2023-01-01 00:30:00+02:00')", "date_bin('7 minutes', ts, '2023-01-01 00:30+02')"),
    ("time_bucket('1 day', ts, 'Europe/Berlin')", "date_trunc('day', ts, 'Europe/Berlin')"),
]
NAMED = [
    ("time_bucket('1 month', ts, timezone => 'Europe/Berlin')", "date_trunc('month', ts, 'Europe/Berlin')"),
    ("time_bucket('1 day', ts, \"offset\" => '6 hours')", "date_bin('1 day', ts, '2000-01-01 06:00Z')"),
    ("time_bucket('5 hours', ts, origin => '2023-01-01')", "date_bin('5 hours', ts, '2023-01-01 00:00Z')"),
]
GROUPS = "SELECT {} AS b, sum(n) AS n FROM readings GROUP BY b"
SHOWN = "SELECT (extract(epoch FROM b) * 1000000)::bigint, n FROM ({}) AS q ORDER BY n"


def text_of(rows):
    return ["|".join("" if value is None else str(value) for value in row) for row in rows]


def test_time_buckets_with_offset_origin_or_zone():
    with PostgresTarget() as postgres, PostgresServer() as server, connect(server.postgres) as client:
        postgres.rows(f"CREATE TABLE readings (n INTEGER, ts TIMESTAMPTZ); {ROWS}")
        server.sql("CREATE STREAM readings (n INTEGER, ts TIMESTAMP(6))")
        server.sql(ROWS)
        for number, (ours, theirs) in enumerate(BUCKETS + NAMED):
            right, query = postgres.rows(SHOWN.format(GROUPS.format(theirs))), GROUPS.format(ours)
            assert text_of(client.execute(SHOWN.format(query)).fetchall()) == right, ours
            if number >= len(BUCKETS):
                continue
            assert text_of(server.sql(SHOWN.format(query))) == right, ours
            server.sql(f"CREATE MATERIALIZED VIEW v{number} AS {query}")
            settled(server)
            assert text_of(server.sql(SHOWN.format(f"SELECT * FROM v{number}"))) == right, ours


@pytest.mark.hurried
def test_time_buckets_new_column_after_expiry():
    with Server() as server:
        server.sql("CREATE STREAM readings (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1 RETAIN 1s")
        server.sql("CREATE MATERIALIZED VIEW v AS " + GROUPS.format("date_bin('1 day', ts, '2020-01-01 06:00')"))
        server.sql("INSERT INTO readings VALUES (1, '2024-01-01T07:00:00Z')")
        wait_for(lambda: server.sql("SELECT count(*) FROM readings") == [[0]], "RETAIN 1s")
        server.sql("ALTER STREAM readings SET RETAIN 1d")
        server.sql("INSERT INTO readings VALUES (2, '2024-01-02T05:00:00Z'), (4, '2024-01-02T06:00:00Z')")
        settled(server)
        answer = server.sql_answer("ALTER MATERIALIZED VIEW v ADD COLUMN most AS max(n)")[2]
        assert b"is NULL in the older buckets" in answer, answer
        settled(server)
        assert server.sql("SELECT n, most FROM v ORDER BY b") == [[3, None], [4, 4]]


def test_time_buckets_refusals_name_the_cause():
    view = "CREATE MATERIALIZED VIEW v AS SELECT "
    with Server() as server:
        server.sql("CREATE STREAM readings (n INTEGER, ts TIMESTAMP, EVENT TIME ts)")
        for statement, words in [
                ("SELECT time_bucket('3 months', ts, DATE '2020-02-01') FROM readings", "not months"),
                ("SELECT time_bucket('1 day', ts, n * INTERVAL '1 hour') FROM readings", "offset must be constant"),
                ("SELECT date_bin('1 day', ts, ts) FROM readings", "constant origin"),
                ("SELECT ts, sum(n) FROM readings SAMPLE BY 1h", "time_bucket('1h', ts)"),
                ("SELECT * FROM readings LATEST ON ts PARTITION BY n", "DISTINCT ON"),
                (view + "window_end, earliest(n) AS x FROM TUMBLE(readings, 1h) GROUP BY window_end", "first(x, ts)"),
                (view + "n, summ(ts) AS x FROM readings GROUP BY n ORDER BY n LIMIT 3", "no function summ()"),
                (view + "ts, abs(n) AS x, count(*) AS c FROM readings GROUP BY ts", "nor in GROUP BY")]:
            status, _, body = server.sql_answer(statement)
            assert status >= 400 and words.encode() in body, (statement, body)


def test_time_buckets_bars_with_other_names_of_arg_max():
    bars = ("SELECT time_bucket('1 day', ts, INTERVAL '6 hours') AS b, min_by(n, ts) AS open, argMax(n, ts) AS close, "
            "max_by(n, ts) - argMin(n, ts) AS gain FROM readings WHERE ts > '2024-01-01' GROUP BY b")
    with Server() as server:
        server.sql("CREATE STREAM readings (n INTEGER, ts TIMESTAMP)")
        server.sql(ROWS)
        for name, query in ("grouped", bars), ("ranked", bars + " ORDER BY b LIMIT 5"):
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            settled(server)
            assert server.sql(f"SELECT open, close, gain FROM {name} ORDER BY b") == [[1, 16, 15], [32, 32, 0]]


def test_time_buckets_offset_follows_the_local_clock():
    query = ("SELECT time_bucket('1d', ts, INTERVAL '6 hours'), time_bucket('1 month', ts, INTERVAL '726 hours'), "
             "date_bin('1d', ts, '2024-01-01') FROM (SELECT TIMESTAMP '2024-03-31T04:30:00Z' AS ts)")
    with Server() as server:
        status, _, body = server.request("POST", "/v1/sql?time_zone=Europe/Berlin", query)
        assert status == 200 and json.loads(body)["rows"] == [
            ["2024-03-31T04:00:00.000Z", "2024-03-31T04:00:00.000Z", "2024-03-30T23:00:00.000Z"]], body
