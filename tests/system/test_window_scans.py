"""A query gives the same rows whether a scan or SQLite computes its window functions."""
import json

from harness import Server

LAG = "lag(id) OVER (PARTITION BY n ORDER BY id DESC)"
RANKS = "SELECT id, row_number() OVER (ORDER BY n) AS a, row_number() OVER (ORDER BY t) AS b FROM {s}"
IN_THE_SCAN = (
    RANKS + " ORDER BY n",
    f"SELECT id, {LAG} AS a FROM {{s}} ORDER BY a",
    # The subquery must not be merged into its reader.
    f"SELECT * FROM (SELECT id, {LAG} FROM {{s}} LIMIT 5) ORDER BY id",
    f"SELECT DISTINCT t FROM (SELECT t, {LAG} FROM {{s}} ORDER BY id) LIMIT 2")
IN_SQLITE = (
    # ORDER BY changes the ties.
    RANKS + " ORDER BY a",
    RANKS + " ORDER BY id, 2",
    RANKS + " UNION ALL SELECT 1, 2, 3 ORDER BY 2",
    f"SELECT * FROM ({RANKS} ORDER BY a) ORDER BY id",
    # The scan gives up after the first rows were sent.
    "SELECT id FROM {s} WHERE n = 1 UNION ALL SELECT lag(id, 1 - 2) OVER (ORDER BY n) FROM {s}",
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
