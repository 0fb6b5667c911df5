"""Columns under their usual types, the digits that sinks write of them, and windows that name their time column."""
import json

from support.harness import Server
from support.targets import PostgresTarget, becomes, settings


def test_sinks_write_the_digits_that_an_event_has() -> None:
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM s (id BIGINT, amount DECIMAL(20, 2) DEFAULT 0.5, at TIMESTAMP(6), "
                   "day DATE DEFAULT '02.03.2026', opens TIME, EVENT TIME at) PARTITIONS 1")
        server.post("s", '{"id":1,"amount":123456789012345678.91,"at":"2026-03-01T00:00:00.123456Z",'
                         '"day":"2026-03-01","opens":"9:00"}\n{"id":2,"at":1772323200000007}\n'
                         '{"id":3,"at":1772323200,"day":"2026-03-01 10:00"}')
        assert server.sql("SELECT amount * 2, at, day, opens FROM s WHERE id = 2") == \
            [[1.0, "2026-03-01T00:00:00.000007Z", "2026-03-02", None]]
        assert server.sql("SELECT count(*) FROM s_dead_letters") == [[1]]
        server.sql("CREATE SINK rows FROM s INTO pg('s')")
        becomes(lambda: postgres.rows("SELECT amount, extract(epoch FROM at), day + 1, opens FROM s ORDER BY id"),
                ["123456789012345678.91|1772323200.123456|2026-03-02|09:00:00",
                 "0.50|1772323200.000007|2026-03-03|"], "the digits")


def test_a_window_names_only_the_event_time_and_warns_of_the_weekday() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, other TIMESTAMP, EVENT TIME ts)")
        server.post("s", '{"ts":"2026-03-04T12:00:00Z"}')

        def create(source: str) -> tuple[int, str]:
            status, _, body = server.sql_answer(
                f"CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM {source} GROUP BY 1")
            return status, body.decode()
        status, text = create("TUMBLE(s, other, INTERVAL '1' WEEK)")
        assert status == 400 and "follow ts" in text, text
        assert "start on Thursday" in json.loads(create("TUMBLE(s, 1w) OFFSET 6h")[1])["warnings"][0]
        assert create("TUMBLE(s, TS, INTERVAL '1' WEEK) OFFSET MONDAY 6h")[0] == 200
        becomes(lambda: server.sql("SELECT * FROM v"), [["2026-03-02T06:00:00.000Z", 1]], "Monday's week")


def test_series_formats_and_mathematics_know_their_types() -> None:
    with Server() as server:
        assert server.sql("SELECT g, i FROM generate_series(1, 2) g, generate_series(g, 2) t(i) ORDER BY g, t.i") == \
            [[1, 1], [1, 2], [2, 2]]
        assert server.sql("SELECT max(d) FROM (SELECT * FROM generate_series(DATE '2026-01-31', DATE '2026-03-31', "
                          "INTERVAL '1 month') g(d))") == [["2026-03-28T00:00:00.000Z"]]
        server.sql("CREATE STREAM s (x REAL, a TIMESTAMP, b TIMESTAMP, tag TEXT DEFAULT (repeat('ab', 2)) "
                   "CHECK (md5(tag) <> ''))")
        items = "log10(x) AS l, pow(x, 0) AS p, to_char(b - a, 'HH24:MI') AS took, to_char(a, 'Dy') AS day, " \
                "to_char(x, 'FM9,999.0') AS shown, initcap(tag) AS tag"
        server.sql(f"CREATE STREAM d AS SELECT {items} FROM s")
        server.post("s", '{"x":1000,"a":"2026-03-01T00:00:00Z","b":"2026-03-02T02:30:00Z"}')
        want = [[3.0, 1.0, "26:30", "Sun", "1,000.0", "Abab"]]
        assert server.sql(f"SELECT {items} FROM s") == want
        becomes(lambda: server.sql("SELECT * FROM d"), want, "the derived event")
