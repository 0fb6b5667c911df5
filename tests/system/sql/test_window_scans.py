"""A query gives the same rows whether a scan or SQLite computes its window functions."""
import json

from support.harness import Server

LAG = "lag(id) OVER (PARTITION BY n ORDER BY id DESC)"
RANKS = "SELECT id, row_number() OVER (ORDER BY n) AS a, row_number() OVER (ORDER BY t) AS b FROM {s}"
IN_THE_SCAN = (
    RANKS + " ORDER BY n",
    f"SELECT id, {LAG} AS a FROM {{s}} ORDER BY a",
    "SELECT lag(id, 0) OVER w, lead(id, 2) OVER w, ntile(3) OVER w FROM {s} WINDOW w AS (ORDER BY n)",
    # The subquery must not be merged into its reader.
    f"SELECT * FROM (SELECT id, {LAG} FROM {{s}} LIMIT 5) ORDER BY id",
    f"SELECT DISTINCT t FROM (SELECT t, {LAG} FROM {{s}} ORDER BY id) LIMIT 2")
IN_SQLITE = (
    # ORDER BY changes the ties.
    RANKS + " ORDER BY a",
    RANKS + " ORDER BY id, 2",
    RANKS + " UNION ALL SELECT 1, 2, 3 ORDER BY 2",
    f"SELECT * FROM ({RANKS} ORDER BY a) ORDER BY id",
    # The count is not an integer literal.
    "SELECT id FROM {s} WHERE n = 1 UNION ALL SELECT lag(id, 1 - 2) OVER (ORDER BY n) FROM {s}",
    *("SELECT a.x, (SELECT max(v) FROM (SELECT id, " + call + " OVER (ORDER BY id) AS v FROM {s}) WHERE id = a.x "
      "AND a.x > 0) FROM (SELECT 0 AS x UNION ALL SELECT 5) a JOIN (SELECT 1 UNION ALL SELECT 2)"
      for call in ("lag(id, 2.0)", "lag(id, -1)", "lead(id, 1 - 2)", "lag(id, NULL)", "ntile('3')")),
    # The scan gives up after the first rows were sent.
    "SELECT 0 UNION ALL SELECT lag(v) OVER (ORDER BY id) FROM (SELECT id, t, json_extract(t, '$') AS v FROM {s}) "
    "WHERE t LIKE '1%'")


def test_window_scans_keep_the_rows_of_sorted_limited_and_compound_queries() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, n INTEGER, t TEXT) PARTITIONS 1")
        events = [json.dumps({"id": i, "n": i % 7, "t": "1abcd"[i % 5]}) for i in range(2100)]
        assert server.post("s", "\n".join(events))[1]["accepted"] == len(events)
        for query in IN_THE_SCAN + IN_SQLITE:
            assert server.sql(query.format(s="s")) == server.sql(query.format(s="s NOT INDEXED")) != [], query
        for query in IN_THE_SCAN:
            assert "computes window functions" in str(server.sql("EXPLAIN " + query.format(s="s"))), query
        for call in "lag(id, 2.0)", "lag(id, 1 - 2)", "ntile(0)":
            assert "computes window" not in str(server.sql(f"EXPLAIN SELECT {call} OVER (ORDER BY n) FROM s")), call
