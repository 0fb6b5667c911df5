#!/usr/bin/env python3
"""TPC-DS's 99 queries as views. Their rows must equal the queries' after inserts, updates, a kill and deletions.

usage: tpcds.py path/to/weir [scale [number...]]

A view is incremental if the server accepts that. Otherwise its refusal must end with REFRESH EVERY, and it gets that.
It needs duckdb and duckdb-extension-tpcds from PyPI, which supply the queries and the data.
The scale is 0.01 by default. The server is started here, on loopback.
"""
import json
import math
import os
import pathlib
import re
import sys

import duckdb
import duckdb_extension_tpcds

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.scripts import run_all  # noqa: E402

# The key of each other table is its first column.
FACTS = {"store_sales": "ss_item_sk, ss_ticket_number", "store_returns": "sr_item_sk, sr_ticket_number",
         "catalog_sales": "cs_item_sk, cs_order_number", "catalog_returns": "cr_item_sk, cr_order_number",
         "web_sales": "ws_item_sk, ws_order_number", "web_returns": "wr_item_sk, wr_order_number",
         "inventory": "inv_date_sk, inv_item_sk, inv_warehouse_sk"}
UPDATES = [("item", "i_manager_id = 1, i_manufact_id = 128", "i_item_sk % 31 = 0"),
           ("store_sales", "ss_quantity = ss_quantity + 7, ss_sales_price = 2.5", "ss_ticket_number % 53 = 0"),
           ("web_sales", "ws_sold_date_sk = ws_sold_date_sk + 40", "ws_order_number % 29 = 0")]
ADVICE = "REFRESH EVERY 1m"
SCALE, NUMBERS = 0.01, range(1, 100)


def ask(server, statement, **members):
    body = json.dumps({"query": statement, "timeout_ms": 60_000, "max_rows": 1_000_000, **members})
    status, _, answer = server.request("POST", "/v1/sql", body, {"Content-Type": "application/json"}, 120)
    return status, json.loads(answer)


def unexpected_doubts(answer):
    """Query 8 groups by a name that is both a column and the alias of another expression."""
    return [doubt for doubt in harness.doubts_of(answer) if "GROUP BY ca_zip" not in doubt]


def rows_of(server, statement):
    status, answer = ask(server, statement)
    assert status == 200 and not unexpected_doubts(answer), (statement, answer)
    return answer["rows"]


def send(server, duck, table, where="true", **more):
    rows = duck.execute(f"SELECT * FROM {table} WHERE {where}")
    names = [column[0] for column in rows.description]
    while batch := rows.fetchmany(1000):
        answer = server.post(table, "\n".join(json.dumps(dict(zip(names, row), **more), default=str) for row in batch))
        assert answer[0] == 200, answer
        index = answer[1]["applied_index"]
        harness.wait_for(lambda index=index: ask(server, f"SELECT 1 FROM {table} LIMIT 1", min_index=index)[0] == 200,
                         "the views have the rows", 600)


def create(server, number, query):
    """Returns whether the view is a refreshed one."""
    statement = f"CREATE MATERIALIZED VIEW q{number} AS {query}"
    status, answer = ask(server, statement)
    assert not unexpected_doubts(answer), (number, answer)
    if status != 200:
        assert answer["detail"].endswith(ADVICE), (number, answer)
        rows_of(server, f"{statement}\nREFRESH EVERY 1h")
    state = f"SELECT state FROM sys.views WHERE name = 'q{number}'"
    harness.wait_for(lambda: ask(server, state)[1].get("rows") == [["live"]], f"q{number} is built", 600)
    return status != 200


def is_same(got, wanted):
    are_numbers = isinstance(got, (int, float)) and isinstance(wanted, (int, float))
    return math.isclose(got, wanted, rel_tol=1e-7, abs_tol=1e-9) if are_numbers else got == wanted


def rows_beyond(rows, others):
    others, beyond = list(others), []
    for row in rows:
        partner = next((other for other in others if len(other) == len(row) and all(map(is_same, row, other))), None)
        if partner is None:
            beyond.append(row)
        else:
            others.remove(partner)
    return beyond


def compare(server, queries, refreshed, stage):
    """Returns the differences."""
    filled, differences = 0, []
    for number, query in queries.items():
        if number in refreshed:
            rows_of(server, f"REFRESH MATERIALIZED VIEW q{number}")
        got, wanted = rows_of(server, f"SELECT * FROM q{number}"), rows_of(server, query)
        if len(got) != len(wanted) or rows_beyond(got, wanted):
            differences.append((stage, number, rows_beyond(got, wanted)[:2], rows_beyond(wanted, got)[:2]))
        filled += any(any(row) for row in wanted)
    print(f"  {stage}: {len(queries) - len(differences)} views are equal, and {filled} have values", flush=True)
    return differences


def test_tpcds_queries_as_views_equal_the_queries():
    duck = duckdb.connect()
    extension = next(pathlib.Path(duckdb_extension_tpcds.__path__[0]).rglob("tpcds.duckdb_extension"))
    duck.execute(f"LOAD '{extension}'; CALL dsdgen(sf = {max(SCALE, 0.01)})")
    queries = {number: query.strip().rstrip(";")
               for number, query in duck.execute("SELECT query_nr, query FROM tpcds_queries()").fetchall()
               if number in NUMBERS}
    words = set(re.findall(r"\w+", " ".join(queries.values()).lower()))
    tables = [table for table, in duck.execute("SHOW TABLES").fetchall() if table in words]
    facts = {table: key for table, key in FACTS.items() if table in tables}
    duck.execute("DELETE FROM date_dim WHERE d_year NOT BETWEEN 1997 AND 2004")  # no fact has such a day
    for table in facts:  # the generator has no scale below 0.01
        duck.execute(f"DELETE FROM {table} WHERE rowid % 100 >= {SCALE * 10_000}")
    with harness.Server() as server:
        for table in tables:
            columns = duck.execute(f"DESCRIBE {table}").fetchall()
            key = FACTS.get(table, columns[0][0])
            listed = ", ".join(f"{name} {kind}" for name, kind, *_ in columns)
            server.sql(f"CREATE TABLE {table} ({listed}, PRIMARY KEY ({key}))")
            send(server, duck, table, f"hash({key}) % 4 <> 0" if table in facts else "true")
        refreshed = [number for number, query in queries.items() if create(server, number, query)]
        print(f"  {len(queries) - len(refreshed)} views are incremental, and these are refreshed: {refreshed}")
        for table, key in facts.items():
            send(server, duck, table, f"hash({key}) % 4 = 0")
        differences = compare(server, queries, refreshed, "inserts")
        for table, change, where in UPDATES:
            if table in tables:
                duck.execute(f"UPDATE {table} SET {change} WHERE {where}")
                send(server, duck, table, where)
        server.kill()
        server.start()
        for table, key in facts.items():
            send(server, duck, table, f"hash({key}) % 17 = 0", _deleted=True)
        differences += compare(server, queries, refreshed, "updates, a kill and deletions")
        assert not differences, differences


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    SCALE = float(sys.argv[2]) if len(sys.argv) > 2 else SCALE
    NUMBERS = [int(word) for word in sys.argv[3:]] or NUMBERS
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], []))
