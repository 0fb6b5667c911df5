#!/usr/bin/env python3
"""TPC-H's 22 queries, unchanged, as views. They must equal DuckDB after inserts, updates, a kill and deletions.

usage: tpch.py path/to/weir [scale]

It needs duckdb and duckdb-extension-tpch from PyPI, which supply the queries and the data.
The scale is 0.01 by default. The server is started here, on loopback.
"""
import datetime
import decimal
import json
import math
import os
import pathlib
import re
import sys

import duckdb
import duckdb_extension_tpch

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.scripts import run_all  # noqa: E402

KEYS = {"region": "r_regionkey", "nation": "n_nationkey", "supplier": "s_suppkey", "customer": "c_custkey",
        "part": "p_partkey",
        "partsupp": "ps_partkey, ps_suppkey", "orders": "o_orderkey", "lineitem": "l_orderkey, l_linenumber"}
# Small data have no rows for the rarest conditions of the queries. These changes make some.
UPDATES = [
    ("supplier", "s_nationkey = [3, 20, 7, 6, 2, 8, 3, 20, 7][s_suppkey % 9 + 1]", "s_suppkey % 10 <> 0"),
    ("supplier", "s_comment = 'Customer has Complaints'", "s_suppkey % 7 = 0"),
    ("customer", "c_nationkey = [6, 7, 8, 2][c_custkey % 4 + 1]", "c_custkey % 5 < 2"),
    ("part", "p_brand = 'Brand#23', p_container = 'MED BOX', p_size = 5, p_name = 'forest green'",
     "p_partkey % 11 = 0"),
    ("part", "p_type = 'ECONOMY ANODIZED STEEL'", "p_partkey % 11 = 1"),
    ("part", "p_type = 'LARGE PLATED BRASS', p_size = 15", "p_partkey % 11 = 2"),
    ("partsupp", "ps_supplycost = ps_supplycost + 100.01", "ps_partkey % 3 = 0 AND ps_suppkey % 2 = 0"),
    ("orders", "o_custkey = o_custkey % 50 + 1, o_orderdate = o_orderdate + 40", "o_orderkey % 13 = 0"),
    ("lineitem", "l_quantity = l_quantity + 40, l_shipdate = l_shipdate - 9", "l_orderkey % 29 = 0"),
    ("lineitem", "l_shipmode = 'AIR', l_shipinstruct = 'DELIVER IN PERSON'", "l_partkey % 22 = 0")]
DELETIONS = {"lineitem": "(l_orderkey + l_linenumber) % 9 = 0", "orders": "o_custkey % 10 = 1",
             "customer": "c_custkey % 17 = 0",
             "partsupp": "(ps_partkey + ps_suppkey) % 19 = 0", "part": "p_partkey % 23 = 0",
             "supplier": "s_suppkey = 5"}
SCALE = 0.01


def has_applied(server, index):
    return server.sql_answer("SELECT count(*) FROM region", min_index=index)[0] == 200


def send(server, duck, table, where="true", **more):
    rows = duck.execute(f"SELECT * FROM {table} WHERE {where}")
    names = [column[0] for column in rows.description]
    while batch := rows.fetchmany(1000):
        lines = "\n".join(json.dumps(dict(zip(names, row), **more), default=str) for row in batch)
        answer = server.post(table, lines)
        assert answer[0] == 200, answer
        index = answer[1]["applied_index"]
        harness.wait_for(lambda index=index: has_applied(server, index), "the views have the rows", 600)


def plain(value):
    if isinstance(value, (decimal.Decimal, int)):
        return float(value)
    return str(value) if isinstance(value, datetime.date) else value


def is_same(got, wanted):
    is_number = isinstance(wanted, float) and got is not None
    return math.isclose(float(got), wanted, rel_tol=1e-7) if is_number else got == wanted


def compare(server, duck, queries, stage):
    """Returns the numbers of the queries that have values."""
    filled = set()
    for number, query in queries.items():
        wanted = [[plain(value) for value in row] for row in duck.execute(query).fetchall()]
        # A view has no order, so the query's own is applied to it.
        order = re.search(r"ORDER BY([^()]*?)(LIMIT \d+)?;", query)
        got = server.sql(f"SELECT * FROM q{number}" + (" ORDER BY" + order[1] if order else ""))
        assert len(got) == len(wanted), (stage, number, len(got), len(wanted))
        for own, other in zip(got, wanted):
            assert len(own) == len(other) and all(map(is_same, own, other)), (stage, number, own, other)
        if wanted and wanted[0][0] is not None:
            filled.add(number)
    print(f"  {stage}: {len(queries)} views are equal, and {len(filled)} have values", flush=True)
    return filled


def test_tpch_queries_as_views_equal_duckdb():
    duck = duckdb.connect()
    extension = next(pathlib.Path(duckdb_extension_tpch.__path__[0]).rglob("tpch.duckdb_extension"))
    duck.execute(f"LOAD '{extension}'; CALL dbgen(sf = {SCALE})")
    queries = dict(duck.execute("SELECT query_nr, query FROM tpch_queries()").fetchall())
    with harness.Server() as server:
        for table, key in KEYS.items():
            columns = ", ".join(f"{name} {kind}" for name, kind, *_ in duck.execute(f"DESCRIBE {table}").fetchall())
            server.sql(f"CREATE TABLE {table} ({columns}, PRIMARY KEY ({key}))")
            # At the smallest scales, the generator repeats keys of partsupp.
            duck.execute(f"DELETE FROM {table} WHERE rowid NOT IN (SELECT min(rowid) FROM {table} GROUP BY {key})")
            send(server, duck, table, f"hash({key}) % 4 = 0")
        for number, query in queries.items():
            status, _, answer = server.sql_answer(f"CREATE MATERIALIZED VIEW q{number} AS {query}")
            assert status == 200 and not harness.doubts_of(json.loads(answer)), (number, answer)
            harness.wait_live(server, f"q{number}")
        for table, key in reversed(KEYS.items()):
            send(server, duck, table, f"hash({key}) % 4 <> 0")
        compare(server, duck, queries, "inserts")
        for table, change, where in UPDATES:
            duck.execute(f"UPDATE {table} SET {change} WHERE {where}")
            send(server, duck, table, where)
        assert compare(server, duck, queries, "updates") == set(range(1, 23))
        server.kill()
        server.start()
        compare(server, duck, queries, "a kill")
        for table, where in DELETIONS.items():
            send(server, duck, table, where, _deleted=True)
            duck.execute(f"DELETE FROM {table} WHERE {where}")
        compare(server, duck, queries, "deletions")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    SCALE = float(sys.argv[2]) if len(sys.argv) > 2 else SCALE
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], []))
