"""One table of doubts decides on every port. tests/sql/refused_doubts.sql has the cases that need only SQL."""
import json

import pytest

from support.harness import Server
from support.postgres import PostgresServer, connect, rows, state
from support.statements import answer_of, refusal


def test_refused_doubts_have_their_sqlstates_and_spare_what_the_translator_writes() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE TABLE t (id bigint PRIMARY KEY, k text, at timestamptz, day date)")
        session.execute("INSERT INTO t VALUES (1, 'a', '2026-03-01 10:00:00.0006Z', '2026-03-01'), (2, 'a', NULL, "
                        "NULL)")
        for statement, expected in (("SELECT k, at FROM t GROUP BY k", "42803"),
                                    ("SELECT (SELECT id FROM t)", "21000"),
                                    ("SELECT id FROM t WHERE k = NULL", "42601"),
                                    ("SELECT id * 9223372036854775807 FROM t", "22003"),
                                    ("UPDATE t SET id = k::bigint", "22P02")):
            assert state(session, statement) == expected, statement
        for sent in ("%s", "%s::text"):
            assert session.execute(f"SELECT id FROM t WHERE k = {sent}", [None]).fetchall() == []
        assert rows(session, "SELECT id FROM t WHERE NULL IS NULL OR k = NULL ORDER BY id") == [(1,), (2,)]
        for value in ("at::timestamptz(3)", "at::timestamp(0)", "at + interval '1 month 1 day 1 second'",
                      "date_bin('15 minutes', at, '2026-01-01 00:01Z')", "day + 1", "day + time '10:00'",
                      "at + id * interval '1 second'", "at + make_interval(secs => 5)", "at + (at - at) / 2"):
            assert state(session, f"SELECT {value} FROM t") is None, value
            assert state(session, f"UPDATE t SET k = k WHERE {value} IS NULL") is None, value


def test_refused_doubts_treat_a_parameter_beside_a_time_as_its_literal() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP)")
        server.sql("INSERT INTO s VALUES (1, now() - 1h)")
        status, _, body = server.sql_answer("DELETE FROM s WHERE ts < now() - ?", params=[60000])
        assert status == 400 and "60000ms" in json.loads(body)["detail"]
        server.sql("DELETE FROM s WHERE ts < now() - ? * 1ms", params=[7200000])
        assert server.sql("SELECT n FROM s WHERE ts < now() - ? AND n <> ?", params=[60000, ""]) == [[1]]
        assert b"excludes no row" in server.sql_answer("SELECT n FROM s WHERE n <> ?", params=["none"])[2]
        assert server.sql("SELECT n FROM s WHERE ?1 = 'all' OR n <> ?1", params=["all"]) == [[1]]
        assert server.sql("SELECT n FROM s WHERE n = ?", params=[None]) == []


def test_refused_doubts_leave_stored_sql_alone_when_a_sender_adds_a_member() -> None:
    with Server() as server:
        server.sql("CREATE TABLE users (id INTEGER PRIMARY KEY, active BOOLEAN)")
        server.sql("INSERT INTO users VALUES (1, true)")
        server.post("bounces", '{"user": 1}')
        query = "SELECT id FROM users WHERE id IN (SELECT b.payload ->> 'user' FROM bounces b WHERE active)"
        server.sql(f"CREATE VIEW bounced AS {query}")
        server.post("bounces", '{"user": 2, "active": false}')
        server.sql("SELECT * FROM bounces")
        assert "reads nothing of the subquery" in refusal(server, query, 400)
        found, warnings = answer_of(server, "SELECT * FROM bounced")
        assert found == [[1]] and "is ambiguous" in warnings[0]


@pytest.mark.costly
def test_refused_doubts_keep_a_large_insert_from_storing_its_first_batches() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        insert = "INSERT INTO s SELECT {}(iif(value = 12000, 'x', value) AS INTEGER) FROM generate_series(1, 12000)"
        assert "Nothing was changed" in refusal(server, insert.format("CAST"), 400)
        assert server.sql("SELECT count(*) FROM s") == [[0]]
        server.sql(insert.format("TRY_CAST"))
        assert server.sql("SELECT count(*), count(DISTINCT n) FROM s") == [[12000, 11999]]
