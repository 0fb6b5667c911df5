"""The rows that KEEP removes wait for the sinks of their view."""
import contextlib
import json
from collections.abc import Iterator
from typing import Any

import pytest

from support.deletions import files_with, wait_until_done
from support.harness import Server, wait_for
from support.statements import refusal, settled
from support.targets import PostgresTarget, becomes, held_rows, settings

pytestmark = pytest.mark.costly
DAYS = "MATERIALIZED VIEW v AS SELECT window_start, who, sum(n) AS n FROM TUMBLE(s, 1d) GROUP BY 1, 2 KEEP 2d"


def send(server: Server, *days: int, who: str = "ann") -> None:
    server.post("s", "\n".join(json.dumps({"ts": f"2020-01-{day:02}", "who": who, "n": day}) for day in days))
    older = f"SELECT count(*) FROM v WHERE window_start < '2020-01-{max(days) - 3:02}'"
    becomes(lambda: server.sql(older), [[0]], "KEEP")


def has_days(postgres: Any, days: Any, table: str = "v") -> None:
    becomes(lambda: postgres.rows(f"SELECT n FROM {table} ORDER BY window_start"), [str(day) for day in days], table)


@contextlib.contextmanager
def paused_sink() -> Iterator[tuple[Server, Any]]:
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        server.sql("CREATE STREAM s (who TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE " + DAYS)
        server.sql("CREATE SINK out FROM v INTO out('v')")
        send(server, 1, 2, 3, 4, 5)
        has_days(postgres, range(1, 6))
        server.sql("PAUSE SINK out")
        yield server, postgres


def test_held_rows_wait_for_the_slowest_sink_through_a_kill_and_changes_of_the_view() -> None:
    with paused_sink() as (server, postgres):
        server.sql("CREATE SINK other FROM v INTO out('other')")
        send(server, *range(6, 15))
        becomes(lambda: postgres.rows("SELECT count(*) FROM other WHERE n > 5"), ["9"], "the running sink")
        server.kill()
        server.start()
        for statement in "ALTER MATERIALIZED VIEW v ADD COLUMN most AS max(n)", "ALTER MATERIALIZED VIEW v REBUILD":
            server.sql(statement)
            settled(server)
            assert held_rows(server) >= 5
        server.sql("RESUME SINK out")
        has_days(postgres, range(1, 15))
        wait_for(lambda: held_rows(server) == 0, "the rows are released")
        server.sql("PAUSE SINK out")
        send(server, 20)
        assert held_rows(server) > 0
        server.sql("DROP SINK out")
        wait_for(lambda: held_rows(server) == 0, "nobody needs them")
        has_days(postgres, range(1, 15))


def test_held_rows_are_shown_until_the_sink_has_written_them() -> None:
    with paused_sink() as (server, _):
        send(server, *range(6, 15))
        rows = held_rows(server)
        [[shown, warning]] = server.sql("SELECT held_rows, warning FROM sys.sinks")
        assert shown == rows == server.metric('weir_sink_held_rows{sink="out"}') and rows >= 5
        assert f"holds {rows} rows that KEEP has removed" in warning
        server.sql("RESUME SINK out")
        becomes(lambda: server.sql("SELECT held_rows, warning FROM sys.sinks"), [[0, None]], "the release")


def test_held_rows_are_erased_by_delete() -> None:
    with paused_sink() as (server, postgres):
        send(server, 6, 7, who="bob-q7")
        send(server, 20)
        notes = {row[0]: row[3] for row in server.sql("DELETE FROM s WHERE who = 'bob-q7' CASCADE")}
        assert "Not reached: the rows in its target that KEEP has removed" in notes["out"]
        wait_until_done(server)
        assert not files_with(server, "bob-q7")
        server.sql("RESUME SINK out")
        has_days(postgres, [1, 2, 3, 4, 5, 20])


def test_held_rows_of_lost_events_are_not_computed_again() -> None:
    with paused_sink() as (server, postgres):
        send(server, 6, 6, 7, 20)
        server.sql("RESUME SINK out")
        has_days(postgres, [1, 2, 3, 4, 5, 12, 7, 20])
        wait_for(lambda: held_rows(server) == 0, "the rows are released")
        server.sql("DELETE FROM s WHERE _offset IN (0, 5) KEEP RESULTS")
        said = refusal(server, "DELETE FROM s WHERE n = 2 REBUILD", 400)
        assert "is closed" in said and said.endswith("KEEP RESULTS OF v")
        server.sql("CREATE OR REPLACE " + DAYS.replace("sum(n)", "sum(n * 10)") + " FROM RETAINED")
        has_days(postgres, [1, 2, 3, 4, 5, 12, 70, 200])


def test_held_rows_of_a_rollup_by_dates_stay_in_the_target_through_a_pass() -> None:
    with paused_sink() as (server, postgres):
        server.sql("DROP SINK out")
        server.sql("CREATE MATERIALIZED VIEW r AS SELECT CAST(window_start AS DATE) AS window_start, sum(n) AS n "
                   "FROM v GROUP BY 1 KEEP 3d FROM RETAINED")
        server.sql("CREATE SINK dates FROM r INTO out('r')")
        send(server, *range(6, 15))
        wait_for(lambda: held_rows(server) == 0, "the rows are released")
        server.sql("PAUSE SINK dates")
        server.sql("DELETE FROM r WHERE n = 13")
        server.sql("RESUME SINK dates")
        becomes(lambda: postgres.rows("SELECT n FROM r WHERE n > 5 ORDER BY n"),
                [str(day) for day in range(6, 15) if day != 13], "the pass")
