"""A time zone gives the right days on both ports, or the statement is refused with what to write."""
import json
from typing import Any

from support.harness import wait_for, wait_live
from support.postgres import PostgresServer, connect, failure, rows
from support.statements import settled

BERLIN = {"time_zone": "Europe/Berlin"}


def fill_instants(server: Any) -> None:
    server.sql("CREATE STREAM e (qty INTEGER, ts TIMESTAMP(6), EVENT TIME ts) RETAIN FOREVER")
    server.sql("INSERT INTO e VALUES (1, '2020-12-31 12:00+01'), (10, '2021-01-01 00:30+01'), "
               "(100, '2021-01-01 12:00+01')")


def why_refused(server: Any, statement: str, **members: Any) -> str:
    status, _, body = server.sql_answer(statement, **members)
    assert status == 400, (statement, body)
    return json.loads(body)["detail"]


def test_no_zone_moves_a_time_that_has_none() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM r (id bigint, at timestamp, ts timestamptz)")
        session.execute("INSERT INTO r VALUES (1, '2020-12-31 23:30', '2020-12-31 23:30Z')")
        server.sql("INSERT INTO r VALUES (2, '2021-01-01 00:30', '2021-01-01 00:30')", **BERLIN)
        session.execute("CREATE MATERIALIZED VIEW ported AS SELECT id, max(at) AS at FROM r GROUP BY 1")
        session.execute("CREATE VIEW ported_plain AS SELECT id, at FROM r")
        server.sql("CREATE MATERIALIZED VIEW grouped AS SELECT id, max(at) AS at FROM r GROUP BY 1")
        settled(server)
        server.sql("CREATE MATERIALIZED VIEW chained AS SELECT id, at + INTERVAL '1 second' AS at FROM grouped")
        server.sql("CREATE STREAM derived AS SELECT id, date_trunc('minute', at) AS at FROM r")
        server.sql("CREATE VIEW plain AS SELECT * FROM r")
        settled(server)
        for name in "r", "ported", "ported_plain", "grouped", "chained", "derived", "plain":
            wait_for(lambda: server.sql(f"SELECT count(*) FROM {name}") == [[2]], name)
            days = f"SELECT id, at::date::text, extract(hour FROM at)::int FROM {name} ORDER BY id"
            later = f"SELECT id FROM {name} WHERE at >= '2021-01-01'"
            for zone in "Europe/Berlin", "America/Lima":
                session.execute(f"SET TIME ZONE '{zone}'")
                assert server.sql(days, time_zone=zone) == [[1, "2020-12-31", 23], [2, "2021-01-01", 0]], name
                assert rows(session, days) == [(1, "2020-12-31", 23), (2, "2021-01-01", 0)], name
                assert server.sql(later, time_zone=zone) == [[2]] and rows(session, later) == [(2,)], name

        session.execute("SET TIME ZONE 'Europe/Berlin'")
        for query, want in {
            "SELECT id FROM r WHERE at = ts": [2],
            "SELECT id FROM r WHERE at < TIMESTAMPTZ '2020-12-31 23:00Z'": [1],
            "SELECT id FROM r WHERE ts - at = INTERVAL '1 hour'": [1],
            "SELECT id FROM r WHERE bucket(at, '1mo') = '2021-01-01'": [2],
            "SELECT id FROM r WHERE date_trunc('day', at, 'Europe/Berlin') = '2021-01-01'": [2],
            "SELECT id FROM r WHERE date_diff('day', at, DATE '2021-01-01') = 1": [1],
            "SELECT id FROM r WHERE search('at>=2021-01-01')": [2],
            "SELECT id FROM r WHERE at AT TIME ZONE 'UTC' = ts": [1],
            "SELECT id FROM r WHERE at::timestamp AT TIME ZONE 'Europe/Berlin' = ts": [2],
            "SELECT extract(hour FROM coalesce(at, ts))::int FROM r ORDER BY id": [23, 0],
            "SELECT extract(hour FROM x)::int FROM (SELECT CASE WHEN at < '2021-01-01' THEN ts END AS x FROM r) q "
            "WHERE x IS NOT NULL": [0],
            "SELECT extract(hour FROM x)::int FROM (SELECT at AS x FROM r UNION ALL SELECT ts FROM r) q ORDER BY 1":
                [0, 0, 0, 23],
        }.items():
            assert [row[0] for row in server.sql(query, **BERLIN)] == want, query
            assert [row[0] for row in rows(session, query)] == want, query
        assert "at::timestamp AT TIME ZONE" in why_refused(server, "SELECT at AT TIME ZONE 'Asia/Tokyo' FROM r")
        for members in {}, BERLIN:
            assert server.sql("SELECT extract(hour FROM at AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo') FROM r "
                              "WHERE id = 1", **members) == [[8]]
            columns = json.loads(server.sql_answer("SELECT at, bucket(at, '1d'), ts FROM r", **members)[2])["columns"]
            assert [(one.get("local"), one.get("time_zone")) for one in columns] == [(True, None)] * 2 + [(None, None)]


def test_the_days_of_a_zone_are_not_read_as_the_days_before() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill_instants(server)
        windows = "FROM TUMBLE(e, 1d) ZONE 'Europe/Berlin' GROUP BY window_start"
        server.sql(f"CREATE MATERIALIZED VIEW days AS SELECT window_start, sum(qty) AS q {windows}")
        wait_live(server, "days")
        months = "SELECT bucket(window_start, '1mo'{}) AS month, sum(q) AS q FROM days GROUP BY month"
        for statement in (months.format(""), f"CREATE MATERIALIZED VIEW m AS {months.format('')} KEEP FOREVER",
                          "SELECT window_start::date FROM days", "SELECT extract(month FROM window_start) FROM days",
                          "SELECT to_char(window_start, 'YYYY-MM') FROM days",
                          f"CREATE MATERIALIZED VIEW m AS SELECT window_start::date AS day, count(*) {windows}"):
            advice = "bucket(window_start, '1mo', 'Europe/Berlin')"
            assert advice in why_refused(server, statement), statement
            assert "is midnight in Europe/Berlin" in failure(session, statement), statement
        assert "in America/Lima is still" in why_refused(server, months.format(""), time_zone="America/Lima")

        named = months.format(", 'Europe/Berlin'")
        server.sql(f"CREATE MATERIALIZED VIEW m AS {named} KEEP FOREVER")
        wait_live(server, "m")
        wait_for(lambda: server.sql("SELECT q FROM m ORDER BY month") == [[1], [110]], "the rollup")
        assert [row[1] for row in server.sql(months.format("") + " ORDER BY 1", **BERLIN)] == [1, 110]
        assert server.sql("SELECT max((window_start AT TIME ZONE 'Europe/Berlin')::date) FROM days") == [["2021-01-01"]]
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        assert rows(session, "SELECT max(window_start::date)::text FROM days") == [("2021-01-01",)]


def test_the_port_does_not_count_days_in_utc_for_a_session_in_another_zone() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill_instants(server)
        sums = "SELECT sum(qty) FROM e GROUP BY {} ORDER BY 1"
        months = sums.format("bucket(ts, '1mo')")
        assert rows(session, months) == [(11,), (100,)]
        session.execute("SET TIME ZONE 'Europe/Berlin'")
        assert "bucket(x, '1d', 'UTC')" in failure(session, months)
        assert "would count in UTC" in failure(
            session, "CREATE MATERIALIZED VIEW m AS SELECT bucket(ts, '1d') AS day, count(*) FROM e GROUP BY 1")
        for key in "strftime('%m', ts)", "datetime(ts)", "date_diff('month', ts, now())":
            assert "x::timestamp" in failure(session, sums.format(key)), key
        for key in "date_trunc('month', ts)", "bucket(ts, '1mo', 'Europe/Berlin')", "strftime('%m', ts::timestamp)":
            assert rows(session, sums.format(key)) == [(1,), (110,)], key
        assert rows(session, sums.format("bucket(ts, '1h')")) == [(1,), (10,), (100,)]
        session.execute(f"CREATE VIEW v AS {months}")
        assert rows(session, "TABLE v") == [(1,), (110,)]


def test_a_definition_keeps_the_zone_that_it_is_sent_with_or_is_refused() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        fill_instants(server)
        months = "SELECT date_trunc('month', ts{}) AS m, sum(qty) AS q FROM e GROUP BY 1"
        plain, named = months.format(""), months.format(", 'Europe/Berlin'")
        days = "SELECT window_start, sum(qty) AS q FROM TUMBLE(e, 1d) {} GROUP BY 1"
        server.sql(f"CREATE VIEW v AS {plain}", **BERLIN)
        server.sql("CREATE MATERIALIZED VIEW h AS SELECT bucket(ts, '1h') AS h, count(*) FROM e GROUP BY 1", **BERLIN)
        for statement, advice in {
            f"CREATE MATERIALIZED VIEW a AS {plain}": "date_trunc('day', ts, 'Europe/Berlin')",
            "CREATE MATERIALIZED VIEW a AS SELECT * FROM v": "name it in the SQL",
            f"CREATE MATERIALIZED VIEW a AS {days.format('')}": "write ZONE 'Europe/Berlin' after it",
            "CREATE MATERIALIZED VIEW a AS SELECT window_start, max(ts::date) FROM TUMBLE(e, 1mo) ZONE 'Asia/Tokyo' "
            "GROUP BY 1": "name it in the SQL",
            f"CREATE MATERIALIZED VIEW a AS {plain} REFRESH EVERY 1h": "write ZONE 'Europe/Berlin' after REFRESH",
            "CREATE STREAM a AS SELECT qty FROM e WHERE ts >= '2021-01-01'": "its offset",
            "CREATE ALERT a AS SELECT q FROM v WHERE q > 100": "name it in the SQL",
            f"CREATE QUERY a AS {plain}": "name it in the SQL",
            "ALTER MATERIALIZED VIEW h ADD COLUMN day AS max(ts::date)": "name it in the SQL",
        }.items():
            assert advice in why_refused(server, statement, **BERLIN), statement
        for name, rest in {"a": f"AS {named}", "b": "AS " + days.format("ZONE 'Europe/Berlin'"),
                           "c": f"AS {plain} REFRESH EVERY 1h ZONE 'Europe/Berlin'"}.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} {rest}", **BERLIN)
            wait_live(server, name)
            wait_for(lambda: server.sql(f"SELECT q FROM {name} ORDER BY q") == [[1], [110]], name)

        session.execute("SET TIME ZONE 'Europe/Berlin'")
        session.execute(f"CREATE QUERY saved AS {plain} ORDER BY 1")
        for options, want in ("", [1, 110]), ("&weir.max_rows=9", [1, 110]), ("&weir.time_zone=UTC", [11, 100]):
            body = server.request("GET", f"/v1/queries/saved/rows?format=ndjson{options}")[2]
            assert [json.loads(line)["q"] for line in body.splitlines()] == want, body
