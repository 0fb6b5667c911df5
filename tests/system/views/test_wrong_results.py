"""Readers of a flow that may have wrong values get a warning, or an error if they require current rows."""
import json

from support.harness import Server, wait_for
from support.statements import settled


def warnings_of(server, name):
    status, _, answer = server.sql_answer(f"SELECT * FROM {name}")
    assert status == 200, answer
    return " ".join(json.loads(answer).get("warnings", []))


def test_wrong_results_warn_after_a_restart_and_until_the_cure():
    large = ("CREATE OR REPLACE MATERIALIZED VIEW large AS "
             "SELECT n FROM (SELECT sum(j ->> 'q') AS n FROM s) WHERE n > 1.5")
    days = "CREATE MATERIALIZED VIEW {} AS SELECT bucket(ts, '1d', zone) AS d, count(*) AS n FROM s {} GROUP BY 1"
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, zone TEXT, j JSON)")
        server.sql(large + " SEMANTICS 7")
        server.sql("CREATE MATERIALIZED VIEW above AS SELECT count(*) AS n FROM large")
        server.sql(days.format("known", "WHERE zone <> 'Nowhere'"))
        server.sql(days.format("earlier", ""))  # A replay does not build this one from the events.
        server.sql("INSERT INTO s (ts, zone) VALUES ('2024-01-01', 'Nowhere'), ('2024-01-01', 'Asia/Tokyo')")
        server.sql(days.format("days", ""))
        settled(server)
        for stop in (server.kill, server.stop):
            stop()
            server.start()
            assert "SEMANTICS 8" in warnings_of(server, "LARGE")
            assert "large may have wrong values" in warnings_of(server, "above")
            assert "unknown time zone" in warnings_of(server, "days")
            assert "unknown time zone" in warnings_of(server, "earlier")
            assert server.sql_answer("SELECT * FROM above", require_current=True)[0] == 409
            assert warnings_of(server, "s") == warnings_of(server, "known") == ""
        server.sql("DELETE FROM s WHERE zone = 'Nowhere' KEEP RESULTS")
        server.sql(large + " FROM RETAINED SEMANTICS 8")
        server.sql("ALTER MATERIALIZED VIEW days REBUILD")
        wait_for(lambda: warnings_of(server, "above, days") == "", "the cure")
