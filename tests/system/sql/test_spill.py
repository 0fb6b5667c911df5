"""Sorts, groups and percentiles that are larger than a query's memory spill to disk, within a budget."""
from support.harness import Server

SORT = ("SELECT count(*), sum(n = value) FROM (SELECT value, row_number() OVER (ORDER BY printf('%01000d', value)) "
        "AS n FROM generate_series(1, {}))")


# limit: Queries: sorts and temporary tables
# limit: Queries: what all running queries spill
def test_spill_answers_a_sort_beyond_memory_and_refuses_one_beyond_the_budget():
    with Server(env={"WEIR_LIMITS_QUERY_MEMORY": "64MiB", "WEIR_LIMITS_QUERY_SPILL": "200MiB"}) as server:
        assert server.sql(SORT.format(70_000)) == [[70_000, 70_000]]
        (spilled,), = server.sql("SELECT max(spilled_bytes) FROM sys.query_log")
        assert spilled > 50 << 20 and server.metric("weir_query_spilled_bytes_total") == spilled
        status, _, answer = server.sql_answer(SORT.format(300_000))
        assert status == 413 and b"limits.query_spill allows 200MiB" in answer, answer
        assert server.metric("weir_query_spill_refused_total") >= 1
        assert server.sql(SORT.format(20_000)) == [[20_000, 20_000]]
        assert server.sql("SELECT 1") == [[1]] and server.metric("weir_query_spill_bytes") == 0


# limit: Queries: numbers of one percentile
def test_spill_holds_the_numbers_of_an_exact_percentile():
    median = "SELECT median(value), count(*) FROM generate_series({}, 1, -1)"
    with Server(env={"WEIR_LIMITS_QUERY_MEMORY": "64MiB", "WEIR_LIMITS_QUERY_SPILL": "16MiB"}) as server:
        assert server.sql(median.format(800_000)) == [[400_000.5, 800_000]]
        assert server.metric("weir_query_spilled_bytes_total") > 0
        status, _, answer = server.sql_answer(median.format(2_000_000))
        assert status == 413 and b"limits.query_spill allows 16MiB" in answer, answer


# limit: Queries: groups of a query
def test_spill_holds_the_groups_that_a_scan_has_no_memory_for():
    with Server(env={"WEIR_LIMITS_QUERY_MEMORY": "64MiB"}) as server:
        server.sql("CREATE STREAM s (id TEXT) PARTITIONS 1")
        assert server.post("s", "\n".join(f'{{"id":"{i % 8_000}"}}' for i in range(9_000)))[0] == 200
        wide = "SELECT count(*), max(n) FROM (SELECT count(*) AS n FROM s GROUP BY rpad(id, 4000, 'x'))"
        assert server.sql(wide) == [[8_000, 2]]
        assert server.metric("weir_query_spilled_bytes_total") > 0


def test_spill_holds_a_window_partition_that_a_scan_has_no_memory_for():
    query = ("SELECT count(*), sum(earlier = printf('%02000d', id + 1)) FROM "
             "(SELECT id, lag(printf('%02000d', id)) OVER (ORDER BY id DESC) AS earlier FROM s)")
    with Server(env={"WEIR_LIMITS_QUERY_MEMORY": "64MiB", "WEIR_LIMITS_QUERY_THREADS": "8"}) as server:
        server.sql("CREATE STREAM s (id INTEGER) PARTITIONS 2")
        assert server.post("s", "\n".join(f'{{"id":{i}}}' for i in range(9_000)))[0] == 200
        assert "computes window functions; groups them" in server.sql("EXPLAIN " + query)[0][0]
        assert server.sql(query) == [[9_000, 8_999]]
        assert server.metric("weir_query_spilled_bytes_total") > 0
        assert server.sql("SELECT 1") == [[1]] and server.metric("weir_query_spill_bytes") == 0
