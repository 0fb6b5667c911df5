"""What was deleted only from a flow stays deleted when it has expired there, and its source still has it."""
from pathlib import Path

import pytest

from support.calendars import DAY, Calendar
from support.harness import Server, wait_for
from support.statements import refusal, settled


@pytest.mark.costly
def test_erased_rows_stay_erased_after_expiry_in_a_derived_stream(tmp_path: Path) -> None:
    calendar = Calendar(tmp_path)
    with Server(env=calendar.env) as server:
        for statement in ("STREAM s (who TEXT) PARTITIONS 1 RETAIN FOREVER", "STREAM a AS SELECT who FROM s",
                          "STREAM b AS SELECT who FROM s", "TABLE t AS SELECT who FROM s PRIMARY KEY (who)",
                          "MATERIALIZED VIEW v AS SELECT who, count(*) AS n FROM b GROUP BY who"):
            server.sql("CREATE " + statement)
        settled(server)
        server.sql("INSERT INTO s VALUES ('ann'), ('bob')")
        for name in "a", "v", "t":
            server.sql(f"DELETE FROM {name} WHERE who = 'bob'")
        for name in "STREAM a", "STREAM b", "TABLE t":
            server.sql(f"ALTER {name} SET RETAIN 1d")
        calendar.skip(2 * DAY)
        left = 'SELECT who FROM a UNION ALL SELECT who FROM b UNION ALL SELECT who FROM "t (changes)"'
        wait_for(lambda: server.sql(left) == [], "the expiry")
        server.kill()
        server.start()
        assert "because s still has their events" in refusal(server, "ALTER STREAM a REBUILD FROM RETAINED")
        for name, flow in ("STREAM b", "v"), ("TABLE t", "t"):
            assert f"expired on their way to {flow}" in refusal(server, f"ALTER {name} REBUILD FROM RETAINED")
        server.sql("DELETE FROM s WHERE who = 'bob' CASCADE")
        for name in "STREAM a", "STREAM b", "TABLE t":
            server.sql(f"ALTER {name} SET RETAIN FOREVER")
        server.sql("DROP MATERIALIZED VIEW v")
        for name in "a", "b":
            server.sql(f"ALTER STREAM {name} REBUILD")
            assert server.sql(f"SELECT who FROM {name}") == [["ann"]]
