"""Statements as people write them for other systems: each refusal or notice names a way out, and that way works."""
import pytest

from support.harness import Server, wait_for
from support.postgres import PostgresServer, connect, failure, notices_of

TRIPS = "CREATE STREAM trips (car TEXT, km INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
VIEW = "CREATE MATERIALIZED VIEW v"
TOTALS = "AS SELECT car, sum(km) AS km FROM trips GROUP BY car"


def refusal(server: Server, statement: str) -> str:
    answer = server.sql_answer(statement)
    assert answer[0] >= 400, (statement, answer)
    return str(answer[2].decode())


def test_other_dialects_are_refused_with_a_way_out() -> None:
    pairs = "CREATE STREAM x AS SELECT a.km FROM trips a JOIN trips b "
    counts = VIEW + " AS SELECT count(*) AS n FROM trips GROUP BY "
    earlier = "CREATE STREAM y AS SELECT lag(km) OVER (ORDER BY ts {}) AS km FROM trips LATENESS 1m"
    with Server() as server:
        server.sql(TRIPS)
        server.sql("CREATE TABLE cars (car TEXT PRIMARY KEY, seats INTEGER)")
        for statement, advice in [
                ("CREATE TABLE t (km INTEGER)", "use CREATE STREAM"),
                ("CREATE TABLE t (n INTEGER PRIMARY KEY, car TEXT REFERENCES cars)", "no foreign keys"),
                ("CREATE TABLE t (car TEXT PRIMARY KEY, FOREIGN KEY (car) REFERENCES cars)", "no foreign keys"),
                ("CREATE STREAM t (car TEXT, CONSTRAINT c FOREIGN KEY (car) REFERENCES cars)", "no foreign keys"),
                (f"{VIEW} WITH (timescaledb.continuous, timescaledb.materialized_only) {TOTALS}", "leave it out"),
                (f"{VIEW} WITH (fillfactor = 70) {TOTALS}", "leave it out"),
                (f"{VIEW} (a, b, c) {TOTALS}", "more names"),
                (f"{VIEW} (a) AS SELECT * FROM cars", "instead of *"),
                (f"{VIEW} (car) AS SELECT sum(km) FROM trips GROUP BY car", "name of its source"),
                (f"{VIEW} {TOTALS} WITH DATA WITH DATA", "only once"),
                (f"{VIEW} {TOTALS} WITH NO DATA", "leave out WITH NO DATA"),
                (pairs + "WITHIN 1 HOUR GRACE PERIOD 1 HOUR ON a.car = b.car LATENESS 1m", "leave one out"),
                (pairs.replace("JOIN", "LEFT JOIN") + "WITHIN 1 HOUR ON a.car = b.car", "needs LATENESS"),
                (pairs.replace("trips b", "cars b") + "WITHIN 1 HOUR ON a.car = b.car", "leave WITHIN out"),
                (VIEW + " AS SELECT count(*) AS n FROM trips a JOIN trips b WITHIN (1 HOUR, 0 SECONDS) "
                 "ON a.car = b.car", "CREATE STREAM"),
                (counts + "TUMBLE(ts, INTERVAL '1' MINUTE)", "FROM TUMBLE(stream, 1m)"),
                (counts + "hop(INTERVAL '5 seconds', INTERVAL '15 seconds')", "FROM HOP(stream, 15m, 5m)"),
                (earlier.format("ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING") + " SEMANTICS 5", "leave it out")]:
            assert advice in refusal(server, statement), statement
        ranked = VIEW + " AS SELECT car, {} OVER (ORDER BY seats) AS n FROM cars"
        assert "REFRESH EVERY" in refusal(server, ranked.format("ntile(2)"))
        assert "REFRESH EVERY" not in refusal(server, ranked.format("lagInFrame(seats)"))
        server.sql(pairs + "ON b.car = a.car AND b.ts BETWEEN a.ts - 1h AND a.ts + 1h LATENESS 10m")
        server.sql(earlier.format(""))
        server.sql(VIEW + " AS SELECT window_start, count(*) FROM HOP(trips, 15m, 5m) GROUP BY window_start")


@pytest.mark.hurried
def test_other_dialects_advice_after_expiry_keeps_the_rows() -> None:
    with Server() as server:
        server.sql(TRIPS + " RETAIN 1s")
        server.sql(f"{VIEW} {TOTALS}")
        server.sql("INSERT INTO trips VALUES ('a', 7, '2024-01-01')")
        wait_for(lambda: server.sql("SELECT count(*) FROM trips") == [[0]], "RETAIN 1s")
        wider = "CREATE OR REPLACE MATERIALIZED VIEW v " + TOTALS.replace(" FROM", ", count(*) AS n FROM")
        assert "To add, drop or rename columns" in refusal(server, wider)
        assert "ADD COLUMN" in refusal(server, wider + " KEEP HISTORY")
        assert "loses the results" in refusal(server, "ALTER STREAM trips ALTER COLUMN km TYPE TEXT")
        server.sql("ALTER MATERIALIZED VIEW v ADD COLUMN n AS count(*) ALLOW PARTIAL")
        assert server.sql("SELECT car, km FROM v") == [["a", 7]]


def test_other_dialects_a_view_names_its_differences_from_postgres() -> None:
    first = "DISTINCT ON (car) car, km FROM trips ORDER BY car, km"
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Asia/Tokyo") as session:
        notices = notices_of(session)
        server.sql(TRIPS)
        server.sql("INSERT INTO trips VALUES ('a', NULL, '2024-01-01T16:00:00Z'), ('a', 3, '2024-01-01T17:00:00Z')")
        for number, (select, notice) in enumerate([
                (first, "NULLS LAST"),
                (first + " NULLS LAST", None),
                ("count(*) AS n FROM trips WHERE car LIKE 'A%'", "letter case"),
                ("count(*) AS n FROM trips WHERE car <> 'like'", None),
                ("ts AT TIME ZONE 'Asia/Tokyo' AS t, count(*) AS n FROM trips GROUP BY 1", "cast it to date"),
                ("date_trunc('day', ts) AS d, count(*) AS n FROM trips GROUP BY 1", "'day', ts, 'Asia/Tokyo'"),
                ("bucket(ts, '1d', 'Asia/Tokyo') AS d, count(*) AS n FROM trips GROUP BY 1", None)]):
            notices.clear()
            session.execute(f"{VIEW}{number} AS SELECT {select}")
            told = [one for one in notices if one.startswith("its ")]
            assert len(told) == (notice is not None) and all(notice in one for one in told), (select, notices)
        assert session.execute("SELECT km FROM v1").fetchall() == [(3,)]
        assert session.execute("SELECT n FROM v6 WHERE d = '2024-01-02'").fetchall() == [(2,)]


def test_other_dialects_each_named_form_gives_a_view_the_value_of_the_session() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Asia/Tokyo") as session:
        notices = notices_of(session)
        server.sql("CREATE STREAM s (qty INTEGER, r REAL, t TEXT, j JSON, ts TIMESTAMP, EVENT TIME ts)")
        server.sql("INSERT INTO s VALUES " + ", ".join(
            f"""({qty}, 2.75, 'ab', '{{"n":{8 + qty}}}', '2024-01-01T17:00:00Z')""" for qty in (1, 2, 2, 2)))

        def create(select: str) -> list[str]:
            session.execute("DROP MATERIALIZED VIEW IF EXISTS v")
            notices.clear()
            session.execute(f"{VIEW} AS {select}")
            return [one for one in notices if one.startswith("its ")]

        for around, part in [
                ("{} AS x FROM s", "sum(qty) / count(*)"), ("{} AS x FROM s", "100 * coalesce(sum(qty), 0) / 8"),
                ("{} AS x FROM (SELECT sum(qty) AS total FROM s) q", "total / 2"), ("sum({}) AS x FROM s", "r % 2"),
                ("sum({}) AS x FROM s", "CAST(r AS INTEGER)"), ("count(*) AS x FROM s WHERE {}", "t LIKE 'A%'"),
                ("max({}) AS x FROM s", "ts::date"), ("max({}) AS x FROM s", "extract(hour FROM ts)"),
                ("max({}) AS x FROM s", "date_trunc('month', ts)"), ("{} AS x FROM s", "max(j ->> 'n')"),
                ("max({}::text) AS x FROM s", "(qty > 1)")]:
            select = "SELECT " + around
            wanted = session.execute(select.format(part)).fetchall()
            [told] = create(select.format(part))
            assert told.startswith(f"its {part} "), told
            assert session.execute("TABLE v", prepare=False).fetchall() != wanted, told
            assert create(select.format(told.split(" write ")[1])) == [], told
            assert session.execute("TABLE v", prepare=False).fetchall() == wanted, told

        session.execute("SET weir.strict = on")
        windows = "SELECT window_start, {} AS x FROM TUMBLE(s, 1h) GROUP BY 1 LATENESS 1m EMIT FINAL"
        assert create(windows.format("sum(r) / count(*) + max(qty) / 2 + sum(qty)::numeric / 2")) == []
        assert "sum(qty) * 1.0 / 2" in failure(session, f"{VIEW}2 AS " + windows.format("sum(qty) / 2"))
        assert "offset" in failure(session, "CREATE STREAM v2 AS SELECT qty FROM s WHERE ts >= '2024-01-02'")
        assert server.sql("SELECT name FROM sys.views") == [["v"]]
