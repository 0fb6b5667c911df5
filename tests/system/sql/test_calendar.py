"""Days, times of day and the time zone of a query. A real PostgreSQL says what is right."""
import json
import os
import re
import tempfile

from support.databases import Postgres
from support.harness import Server, wait_for, wait_live

ZONES = ["America/Los_Angeles", "Europe/Berlin", "Asia/Kolkata", "Pacific/Auckland"]
# Around the changes of the clocks in those zones, and around a new year.
ROWS = [("2025-03-09T07:59:59Z", "2025-03-09", "00:00"), ("2025-03-09T10:30:00Z", "2025-03-10", "13:08"),
        ("2025-03-30T22:15:00Z", "2025-03-30", "23:59:59.5"), ("2025-04-05T11:00:00Z", "2025-04-06", "09:05:07"),
        ("2025-10-26T22:30:00Z", "2025-10-26", "12:00"), ("2025-11-03T07:30:00Z", "2025-11-02", "22:30"),
        ("2025-12-31T18:30:00Z", "2026-01-01", "17:00")]

IN_A_ZONE = """
ts::date | ts::time | date(ts) | fine::date | fine::time | date_trunc('day', ts) | date_trunc('hour', ts)
date_trunc('week', ts) | date_trunc('month', fine) | date_trunc('year', ts) | date_trunc('month', d)
extract(hour FROM ts) | extract(dow FROM ts) | extract(epoch FROM ts) | extract(day FROM d) | extract(hour FROM fine)
to_char(ts, 'YYYY-MM-DD HH24:MI') | ts >= '2025-03-31' | ts < '2025-03-09 00:00' | fine >= '2025-03-31 00:15'
ts BETWEEN '2025-04-06' AND '2025-10-26 23:59' | ts >= '2025-03-30T23:00:00Z' | ts >= d | fine < d | ts::date = d
d::timestamptz | (d + t)::timestamptz | (d + INTERVAL '3 days')::timestamptz | d + 1 | d - DATE '2025-01-01'
ts + INTERVAL '1 day' | ts - INTERVAL '1 week' | ts + INTERVAL '24 hours' | fine + INTERVAL '1 month'
fine - INTERVAL '2 days' | d::text::timestamptz
date_trunc('day', ts) - INTERVAL '1 day' | ts - d | ts - TIMESTAMPTZ '2025-03-01' | greatest(ts, d)
(ts AT TIME ZONE 'UTC')::date | (ts AT TIME ZONE 'Asia/Tokyo')::date | extract(hour FROM ts AT TIME ZONE 'Asia/Tokyo')
date_trunc('day', ts, 'Asia/Tokyo') | (d + t)::timestamp AT TIME ZONE 'Asia/Tokyo' | d >= '2025-03-30'
(d + t) AT TIME ZONE 'Asia/Tokyo' | (d + t) AT TIME ZONE 'UTC' | ts::timestamp AT TIME ZONE 'Asia/Tokyo'
to_timestamp(d::text, 'YYYY-MM-DD') | to_date(d::text, 'YYYY-MM-DD') | current_date - now()::date
date_trunc('day', ts) IN (SELECT d FROM s) | d IN (SELECT date_trunc('day', ts) FROM s)
date_trunc('day', fine) = ANY (SELECT d FROM s) | CASE date_trunc('day', ts) WHEN d THEN 1 ELSE 0 END
(SELECT min(x) FROM (SELECT d AS x FROM s UNION ALL SELECT ts FROM s) AS u)
(SELECT max(g) FROM generate_series(TIMESTAMPTZ '2025-03-01', '2025-04-30', INTERVAL '1 day') AS g WHERE g <= ts)
"""
TIMES_OF_DAY = """
t + INTERVAL '90 minutes' | INTERVAL '12 hours' + t | t - INTERVAL '1 day 1 second' | t - TIME '9:30' | t::interval
d + t | t + d | d + t + INTERVAL '1 hour' | ts + t | extract(hour FROM t) | extract(minute FROM t)
extract(second FROM t) | extract(epoch FROM t) | to_char(t, 'HH12:MI AM') | t > '1:00 PM' | t = '23:59:59.500'
t BETWEEN '9:05:07' AND '17:00' | t IN ('0:00', '12:00') | t > INTERVAL '12 hours' | (t + INTERVAL '2 hours') - t
(d + t) AT TIME ZONE 'Europe/Berlin' | t * 2 | t - '9:30'
greatest(t, '12:30') | ts::time | fine::time | fine::time + INTERVAL '1 hour' | t::text::time
(ts - d::timestamptz)::time
"""
OVER_ROWS = "min(t) | max(t) | sum(t) | max(t) - min(t) | extract(hour FROM max(t)) | round(extract(epoch FROM avg(t)))"


def items_of(text):
    return [item.strip() for item in re.split(r"\n| \| ", text.strip())]


def load(server, postgres):
    rows = ", ".join(f"({n}, '{ts}', '{ts[:-1]}.000250Z', '{d}', '{t}')" for n, (ts, d, t) in enumerate(ROWS))
    server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, fine TIMESTAMP(6), d DATE, t TIME, EVENT TIME ts)")
    server.sql(f"INSERT INTO s VALUES {rows}")
    postgres.rows("CREATE TABLE s (n int, ts timestamptz, fine timestamptz, d date, t time)")
    postgres.rows(f"INSERT INTO s VALUES {rows}")


def differences(postgres, items, answers, zone="UTC"):
    """PostgreSQL reads each of our values as the type of its own result, and compares the two."""
    tail = "FROM s" if len(answers[0]) == 1 else "FROM s ORDER BY n"
    kinds = postgres.rows(f"SELECT {', '.join(f'pg_typeof({item})' for item in items)} FROM s LIMIT 1")[0].split("|")
    checks = []
    for item, kind, values in zip(items, kinds, answers):
        texts = [f"{v} ms" if kind == "interval" else v for v in values]
        ours = ", ".join("NULL" if v is None else f"'{v}'" for v in texts)
        theirs = f"ARRAY(SELECT {item} {tail})"
        checks.append(f"SELECT $${item}: {values}, not $$ || {theirs}::text WHERE {theirs} <> ARRAY[{ours}]::{kind}[]")
    return postgres.rows(f"SET TimeZone = '{zone}'; " + " UNION ALL ".join(checks))


def columns_of(rows):
    return [list(column) for column in zip(*rows)]


def test_a_query_follows_its_time_zone_as_postgres_does() -> None:
    items = items_of(IN_A_ZONE)
    with Server() as server, Postgres() as postgres:
        load(server, postgres)
        for zone in ZONES:
            rows = server.sql(f"SELECT {', '.join(items)} FROM s ORDER BY n", time_zone=zone)
            wrong = differences(postgres, items, columns_of(rows), zone)
            assert not wrong, "\n".join([zone, *wrong])
        berlin = {"time_zone": "Europe/Berlin"}
        assert server.sql("SELECT min(n) FROM s WHERE ts >= ?", params=["2025-03-31"], **berlin) == [[2]]
        assert server.sql("SELECT min(n) FROM s WHERE ts >= '2025-03-31'") == [[3]]
        assert server.cli("sql", "--time-zone", "Asia/Kolkata", "-o", "csv",
                          "SELECT max(ts)::date AS d FROM s").stdout == b"d\n2026-01-01\n"
        status, _, body = server.sql_answer("SELECT 1", time_zone="Mars/Olympus")
        assert status == 400 and b"there is no time zone 'Mars/Olympus'" in body, body

        server.sql("INSERT INTO s (n, ts) VALUES (9, '2024-07-01 12:00')", **berlin)
        assert server.sql("SELECT ts FROM s WHERE n = 9") == [["2024-07-01T10:00:00.000Z"]]
        server.sql("DELETE FROM s WHERE ts < '2025-03-31'", **berlin)
        assert server.sql("SELECT min(n), count(*) FROM s") == [[2, 5]]


def test_functions_that_show_a_time_follow_the_zone() -> None:
    wanted = {
        "strftime('%F', d)": "2025-06-01", "strftime('%a %F', ts::date)": "Sat 2025-05-31",
        "strftime('%F %H', '2025-06-01 10:00')": "2025-06-01 10", "strftime('%F %H', ts)": "2025-05-31 19",
        "strftime('%F %H', ts, 'start of month')": "2025-05-01 00", "datetime(ts)": "2025-05-31 19:00:00",
        "strftime('%F', day)": "2025-06-01", "strftime('%F %H', j ->> 'at')": "2025-05-31 19",
        "date(j ->> 'at')": "2025-05-31", "time(j ->> 'clock')": "08:15:00", "date(day)": "2025-06-01",
        "date('2025-06-01T04:00:00+02:00')": "2025-05-31", "now() < datetime('now', '+1 hour')": 1,
        "now() > datetime('now', '-1 hour')": 1, "strftime('%F', current_date) = current_date": 1,
        "date(j ->> 'seconds', 'unixepoch')": "1970-01-01",
        "strftime('%F', epoch_ms(ts) / 1000, 'unixepoch')": "2025-05-31"}
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, d DATE, day TEXT, j JSON)")
        at = "2025-06-01T02:00:00Z"
        members = {"at": at, "clock": "08:15", "seconds": 43200}
        server.post("s", json.dumps({"ts": at, "d": at[:10], "day": at[:10], "j": members}))
        row = server.sql(f"SELECT {', '.join(wanted)} FROM s", time_zone="America/Los_Angeles")[0]
        assert dict(zip(wanted, row)) == wanted, dict(zip(wanted, row))


def test_a_time_of_day_computes_as_in_postgres() -> None:
    items, totals = items_of(TIMES_OF_DAY), items_of(OVER_ROWS)
    named = ", ".join(f"{item} AS c{i}" for i, item in enumerate(items))
    names = ", ".join(f"c{i}" for i in range(len(items)))
    with Server() as server, Postgres() as postgres:
        load(server, postgres)
        server.sql(f"CREATE STREAM derived AS SELECT n, {named} FROM s")
        server.sql("CREATE MATERIALIZED VIEW totals AS SELECT " +
                   ", ".join(f"{item} AS c{i}" for i, item in enumerate(totals)) + " FROM s")
        wait_live(server, "totals")
        wait_for(lambda: server.sql_answer("SELECT 1 FROM derived")[0] == 200, "the derived stream")
        for asked, query in [(items, f"SELECT {named} FROM s ORDER BY n"), (totals, "SELECT * FROM totals"),
                             (items, f"SELECT {names} FROM derived ORDER BY n"),
                             (totals, f"SELECT {', '.join(totals)} FROM s")]:
            wrong = differences(postgres, asked, columns_of(server.sql(query)))
            assert not wrong, "\n".join([query[-30:], *wrong])
        recent = server.sql("SELECT count(*) OVER (ORDER BY t RANGE INTERVAL '90 minutes' PRECEDING) FROM s ORDER BY n")
        assert columns_of(recent) == [[1, 2, 2, 1, 1, 1, 1]]
        assert server.sql("SELECT date_trunc('hour', t) FROM s WHERE t = ?", params=["1:08 pm"]) == [["13:00:00"]]
        assert b"has only hour" in server.sql_answer("SELECT extract(day FROM t) FROM s")[2]


def refusal(server, statement):
    status, _, body = server.sql_answer(statement)
    assert 400 <= status < 500, (statement, body)
    return json.loads(body)["detail"]


def test_a_date_is_an_event_time() -> None:
    with Server() as server:
        server.sql("CREATE STREAM sales (d DATE FORMAT '%m/%d/%Y', x INTEGER, EVENT TIME d) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW months AS SELECT window_start, sum(x) FROM TUMBLE(sales, 1mo) GROUP BY 1")
        answer = server.post("sales", "d,x\n2/28/2025,1\n3/1/2025,2\n3/31/2025,4\n31/3/2025,8\n,16\n", "text/csv")[1]
        assert [error["code"] for error in answer["errors"]] == ["bad_event_time"] * 2, answer
        server.sql("INSERT INTO sales VALUES ('2025-04-01', 32)")
        # In Kiritimati, a day begins 14 hours earlier than in UTC.
        server.sql("INSERT INTO sales SELECT (now() + INTERVAL '14 hours')::date, 64")
        for _ in range(2):
            wait_live(server, "months")
            assert server.sql("SELECT * FROM months ORDER BY 1 LIMIT 3") == [
                ["2025-02-01T00:00:00.000Z", 1], ["2025-03-01T00:00:00.000Z", 6], ["2025-04-01T00:00:00.000Z", 32]]
            for where, want in [("d = '2025-03-01'", 2), ("d >= '2025-03'", 102), ("d < DATE '2025-03-31'", 3),
                                ("d >= (SELECT min(d) FROM sales)", 103)]:
                assert server.sql(f"SELECT sum(x) FROM sales WHERE {where}") == [[want]], where
            server.kill()
            server.start()
        server.sql("CREATE MATERIALIZED VIEW big AS SELECT window_start FROM months WHERE window_start > '2025-01-01'")
        wait_live(server, "big")
        for zone, view in [("America/Los_Angeles", "months"), ("Asia/Tokyo", "months"), ("America/Lima", "big")]:
            for where in ["window_start = '2025-03-01'", "window_start = DATE '2025-03-01'",
                          "extract(doy FROM window_start) = 60",
                          "window_start = date_trunc('month', DATE '2025-03-09')"]:
                assert server.sql("SELECT window_start::date, to_char(window_start, 'YYYY-MM') "
                                  f"FROM {view} WHERE {where} AND window_start < '2025-05-01'",
                                  time_zone=zone) == [["2025-03-01", "2025-03"]], (zone, where)
        assert "leave ZONE out" in refusal(server, "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) "
                                                   "FROM TUMBLE(sales, 1d) ZONE 'America/Lima' GROUP BY 1")
        assert "one TIMESTAMP column" in refusal(
            server, "CREATE STREAM o AS SELECT lag(x) OVER (ORDER BY d) AS y FROM sales")
        assert "has no ZONE" in refusal(server, "CREATE STREAM z (d DATE ZONE 'Asia/Tokyo')")


def test_declare_proposes_days_and_an_event_time_of_two_columns() -> None:
    with Server() as server, tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "calls.csv")
        with open(path, "w") as file:
            file.write("Call date,Call time,Length\n3/29/2025,11:30 PM,3:45\n3/31/2025,12:30 AM,1:10\n")
        usual = server.cli("produce", "usual", path, "--declare")
        assert b"call_date TIMESTAMP" in usual.stderr and b"--dates" in usual.stderr, usual.stderr
        assert b"EVENT TIME (call_date, call_time)" in usual.stderr and b"--time-zone" in usual.stderr, usual.stderr
        assert usual.returncode == 0, usual.stderr
        made = server.cli("produce", "calls", path, "--declare", "--dates", "--time-zone", "Europe/Berlin")
        assert made.returncode == 0 and b"note:" not in made.stderr, made.stderr
        assert server.sql("SELECT * FROM calls") == [
            ["2025-03-29", "23:30:00", "3:45"], ["2025-03-31", "00:30:00", "1:10"]]
        server.sql("ALTER STREAM calls RENAME COLUMN call_time TO clock")
        assert "EVENT TIME" in refusal(server, "ALTER STREAM calls DROP COLUMN clock")
        server.kill()
        server.start()
        server.sql("CREATE STREAM copied AS SELECT * FROM calls")
        for stream, want in [("copied", ["2025-03-29T22:30:00.000Z", "2025-03-30T22:30:00.000Z"]),
                             ("usual", ["2025-03-29T23:30:00.000Z", "2025-03-31T00:30:00.000Z"])]:
            wait_for(lambda name=stream: server.sql_answer(f"SELECT 1 FROM {name}")[0] == 200, stream)
            server.sql(f"CREATE MATERIALIZED VIEW of_{stream} AS SELECT window_start "
                       f"FROM TUMBLE({stream}, 1m) GROUP BY 1")
            wait_live(server, f"of_{stream}")
            assert columns_of(server.sql(f"SELECT * FROM of_{stream} ORDER BY 1")) == [want]
        assert server.sql("SELECT first(length), last(length) FROM calls") == [["3:45", "1:10"]]


def test_a_derived_stream_declares_its_own_event_time() -> None:
    with Server() as server, tempfile.TemporaryDirectory() as folder:
        server.sql("CREATE STREAM raw (id INTEGER, said TEXT) PARTITIONS 1")
        server.sql("INSERT INTO raw VALUES (1, '2025-03-01 10:00'), (2, 'soon'), "
                   "(3, '2999-01-01'), (4, '2025-03-01 11:20')")
        timed = "CREATE STREAM timed AS SELECT id, TRY_CAST(said AS TIMESTAMP) AS ts FROM raw EVENT TIME ts DELAY 2h"
        server.sql(timed)
        wait_for(lambda: server.sql_answer("SELECT 1 FROM timed")[0] == 200, "the derived stream")
        server.sql("CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) FROM TUMBLE(timed, 1h) GROUP BY 1")
        server.sql("INSERT INTO raw VALUES (5, '2025-03-01 10:59')")
        server.kill()
        server.start()
        wait_live(server, "hours")
        assert server.sql("SELECT * FROM hours ORDER BY 1") == [
            ["2025-03-01T10:00:00.000Z", 2], ["2025-03-01T11:00:00.000Z", 1]]
        assert server.sql("SELECT id FROM timed WHERE ts < '2025-03-01 10:30'") == [[1]]
        assert server.sql("SELECT reason FROM timed_dead_letters") == [["bad_event_time"], ["future_event_time"]]
        server.sql("DELETE FROM raw WHERE id <= 2 CASCADE")
        assert server.sql("SELECT id FROM timed") == [[4], [5]]
        assert server.sql("SELECT reason FROM timed_dead_letters") == [["future_event_time"]]
        exported = server.cli("definitions").stdout.decode()
        assert "EVENT TIME ts DELAY 2h" in " ".join(exported.split()), exported
        path = os.path.join(folder, "all.sql")
        with open(path, "w") as file:
            file.write(exported)
        planned = server.cli("apply", "--dry-run", path)
        assert planned.returncode == 0 and b"the server matches the file" in planned.stderr, planned
        assert "CAST it" in refusal(server, "CREATE STREAM bad AS SELECT said FROM raw EVENT TIME said")
        assert "windows depend on it" in refusal(
            server, timed.replace("CREATE", "CREATE OR REPLACE").removesuffix("EVENT TIME ts DELAY 2h"))


def test_result_columns_tell_their_buckets() -> None:
    def told(query, **members):
        column = json.loads(server.sql_answer(query, **members)[2])["columns"][0]
        return column.get("bucket"), column.get("time_zone")

    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, EVENT TIME ts)")
        server.sql("CREATE MATERIALIZED VIEW w AS SELECT window_start, count(*) AS n "
                   "FROM TUMBLE(s, 1mo) ZONE 'Asia/Tokyo' GROUP BY 1")
        server.sql("CREATE MATERIALIZED VIEW k AS SELECT date_trunc('year', ts) AS y, count(*) AS n FROM s GROUP BY 1")
        wait_live(server, "w")
        wait_live(server, "k")
        server.sql("CREATE MATERIALIZED VIEW r AS SELECT window_start AS m, n FROM w WHERE n > 1")
        wait_live(server, "r")
        for query, want in [
            ("SELECT date_trunc('year', ts) FROM s", ("12mo", "UTC")), ("SELECT ts FROM s", (None, None)),
            ("WITH a AS (SELECT bucket(ts, '1d', 'Asia/Tokyo') AS b FROM s) SELECT * FROM a", ("1d", "Asia/Tokyo")),
            ("SELECT date_trunc('hour', ts AT TIME ZONE 'Asia/Tokyo') FROM s", ("1h", None)),
            ("SELECT bucket(ts, '1d') + INTERVAL '1 hour' FROM s", (None, None)),
            ("SELECT bucket(ts, '1d') FROM s UNION ALL SELECT ts FROM s", (None, None)),
            ("SELECT * FROM w LIMIT 5", ("1mo", "Asia/Tokyo")), ("SELECT max(m) FROM r", ("1mo", "Asia/Tokyo")),
            ("SELECT y FROM k", ("12mo", "UTC")),
            ("SELECT g FROM generate_series(bucket(now(), '1d', 'Asia/Tokyo'), now(), INTERVAL '1 day') AS g",
             ("1d", "Asia/Tokyo")),
        ]:
            assert told(query) == want, query
        assert told("SELECT bucket(ts, '1d') FROM s", time_zone="America/Lima") == ("1d", "America/Lima")


def test_a_shared_dashboard_keeps_its_time_zone() -> None:
    tiles = [{"title": "Day", "sql": "SELECT TIMESTAMP '2025-01-01T12:00:00Z'::date"}]
    with Server() as server:
        for zone, want in [({}, "2025-01-01"), ({"time_zone": "Europe/Berlin"}, "2025-01-01"),
                           ({"time_zone": "viewer"}, "2025-01-02"), ({"time_zone": "Mars/Olympus"}, None)]:
            status = server.request("PUT", "/v1/dashboards/d", json.dumps({"title": "D", "tiles": tiles, **zone}),
                                    {"Content-Type": "application/json"})[0]
            assert (status == 400) == (want is None), zone
            if want is None:
                continue
            link = json.loads(server.request("POST", "/v1/dashboards/d/link")[2])["link"]
            body = server.request("GET", f"/v1/dashboards/d/shared?link={link}&tile=0&time_zone=Pacific/Auckland")[2]
            assert json.loads(body)["rows"] == [[want]], (zone, body)
        assert json.loads(server.cli("dashboard", "export", "d").stdout)["time_zone"] == "viewer"
