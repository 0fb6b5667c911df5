"""Slow queries: seen while they run, cancelled, and remembered."""
import json
import re
from concurrent.futures import ThreadPoolExecutor

from support.harness import Server, wait_for
from support.keys import Client, keys_variable

COUNTING = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) "
ENDLESS = COUNTING + "SELECT count(*) FROM c"


def listed(client, state=None):
    answer = json.loads(client.attempt("SHOW QUERIES")[1])
    names = [column["name"] for column in answer["columns"]]
    return [query for query in (dict(zip(names, row)) for row in answer["rows"]) if state in (None, query["state"])]


def test_query_log_lists_running_queries_and_cancels_them():
    with ThreadPoolExecutor(3) as threads, Server(env=keys_variable()) as server:
        ops, analyst, shop = (Client(server, key) for key in ("ops", "analyst", "shop_admin"))
        # The analyst has no turn left, and can still list and cancel.
        answers = [threads.submit(analyst.attempt, ENDLESS) for _ in range(2)]
        wait_for(lambda: len(listed(analyst, "running")) == 2, "two running queries")
        first, second = listed(ops, "running")
        assert (first["key"], first["sql"], first["rows"], first["error"]) == ("analyst", ENDLESS, 0, None), first
        assert re.fullmatch(r"127\.0\.0\.1:\d+", first["client"])
        assert listed(shop) == [] and shop.attempt(f"CANCEL QUERY {first['id']}")[0] == 404
        analyst.sql(f"CANCEL QUERY {first['id']}")
        ops.sql(f"cancel query {second['id']};")
        refusals = [answer.result() for answer in answers]
        assert [status for status, _ in refusals] == [409, 409], refusals
        problems = [json.loads(text) for _, text in refusals]
        assert sorted((p["code"], p["detail"]) for p in problems) == [
            ("cancelled", f"the query was cancelled by the key {key}") for key in ("analyst", "ops")]
        assert [query["state"] for query in listed(ops)] == ["cancelled", "cancelled"]
        assert ops.attempt(f"CANCEL QUERY {first['id']}")[0] == 404
        assert analyst.sql("SELECT 1") == [[1]]


def test_query_log_remembers_outcomes_and_logs_timeouts():
    with Server(env=keys_variable()) as server:
        analyst = Client(server, "analyst")
        analyst.sql(COUNTING + "SELECT i FROM c LIMIT 7")
        assert analyst.attempt("SELECT * FROM absent")[0] == 404
        for _ in range(2):
            assert analyst.attempt(ENDLESS, "?timeout_ms=100")[0] == 408
        assert analyst.sql("SELECT state, rows FROM sys.query_log ORDER BY id") == [
            ["done", 7], ["failed", 0], ["timed_out", 0], ["timed_out", 0], ["running", 0]]
        assert all(query["elapsed_ms"] >= 90 for query in listed(analyst, "timed_out"))

        def lines():
            with open(server.log.name) as log:
                return [line for line in log if "query_timed_out" in line]
        wait_for(lambda: len(lines()) == 2, "a log line for each")
        assert all("key=analyst" in line and ENDLESS in line for line in lines()), lines()
