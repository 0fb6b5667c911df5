"""Statements as people write them for other systems: each refusal or notice names a way out, and that way works."""
import pytest

from support.harness import Server, wait_for, wait_live
from support.postgres import PostgresServer, connect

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


def test_other_dialects_a_view_has_the_value_of_the_session() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Asia/Tokyo") as session:
        server.sql("CREATE STREAM s (qty INTEGER, r REAL, t TEXT, j JSON, ts TIMESTAMP, EVENT TIME ts)")
        server.sql("INSERT INTO s VALUES " + ", ".join(
            f"""({qty}, 2.75, 'ab', '{{"n":{8 + qty}}}', '2024-01-01T17:00:00Z')""" for qty in (1, 2, 2, 2)))
        for number, select in enumerate([
                "sum(qty) / count(*) FROM s", "100 * coalesce(sum(qty), 0) / 8 AS x FROM s", "sum(r % 2) FROM s",
                "total / 2 FROM (SELECT sum(qty) AS total FROM s) q", "sum(CAST(r AS INTEGER)) FROM s",
                "count(*) FROM s WHERE t LIKE 'A%'", "max(ts::date) FROM s", "max(extract(hour FROM ts)) FROM s",
                "max(date_trunc('month', ts)) FROM s", "max(j ->> 'n') FROM s", "max((qty > 1)::text) FROM s",
                "count(*) FROM s WHERE ts >= '2024-01-02'", "max(ts AT TIME ZONE 'Asia/Kolkata') FROM s",
                "DISTINCT ON (t) t, nullif(qty, 2) AS n FROM s ORDER BY t, n",
                "max(2.5::float8::int), max(date_trunc('day', qty * interval '25 hours')) AS d, "
                "max(r::real / 3) AS e FROM s"]):
            wanted = session.execute(f"SELECT {select}").fetchall()
            session.execute(f"{VIEW}{number} AS SELECT {select}; CREATE VIEW p{number} AS SELECT {select}")
            wait_live(server, f"v{number}")
            for name in f"v{number}", f"p{number}":
                assert session.execute(f"TABLE {name}").fetchall() == wanted, (name, select)
