#!/usr/bin/env python3
"""Asks Weirhouse and DuckDB the 22 queries of TPC-H: equal answers, CPU time and wall time.

The data and the texts come from the Python packages duckdb and duckdb-extension-tpch. Each table becomes a stream with
the same types. DuckDB's CPU time is that of one thread, and its wall time that of all cores. This is no audited run,
so its figures are not comparable to published results.
"""
import argparse
import datetime
import decimal
import importlib
import math
import os
import pathlib
import sys
import tempfile
from typing import Any

import queries

TABLES = ("region", "nation", "supplier", "customer", "part", "partsupp", "orders", "lineitem")
# By scale, in times DuckDB's CPU time: the geometric mean, and the worst query.
TARGETS = {0.05: (3.0, math.inf), 0.2: (4.5, math.inf), 1.0: (2.5, 10.0)}


def open_duckdb(path: str) -> Any:
    duck = importlib.import_module("duckdb").connect(path)
    package = pathlib.Path(str(importlib.import_module("duckdb_extension_tpch").__file__)).parent
    duck.load_extension(str(next(package.rglob("tpch.duckdb_extension"))))
    duck.execute("SET threads = 1; SET enable_progress_bar = false")
    return duck


def load(server: Any, duck: Any, folder: str, scale: float) -> None:
    duck.execute(f"CALL dbgen(sf = {scale}); CHECKPOINT")
    path = os.path.join(folder, "rows")
    for table in TABLES:
        columns = ", ".join(f"{name} {kind}" for name, kind, *_ in duck.execute(f"DESCRIBE {table}").fetchall())
        server.sql(f"CREATE STREAM {table} ({columns}) PARTITIONS 1")
        queries.send(server, table, path, duck.execute(f"COPY {table} TO '{path}' (FORMAT json)").fetchone()[0])
    os.unlink(path)
    queries.wait_until_idle(server)


def is_same(ours: Any, theirs: Any) -> bool:
    if isinstance(theirs, decimal.Decimal | float | int) and ours is not None:
        return math.isclose(float(ours), float(theirs), rel_tol=1e-9)
    return bool(ours == (theirs.isoformat() if isinstance(theirs, datetime.date) else theirs))


def has_same_rows(got: queries.Rows, want: queries.Rows) -> bool:
    return len(got) == len(want) and all(all(map(is_same, ours, theirs)) for ours, theirs in zip(got, want))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weir")
    parser.add_argument("--scale", type=float, default=0.05, help="1 is six million line items")
    parser.add_argument("--only", type=int, nargs="+", default=[], metavar="NUMBER")
    parser.add_argument("--runs", type=int, default=5, help="the best of so many counts")
    parser.add_argument("--keep", metavar="FOLDER", help="keep the data there, for later runs at the same scale")
    arguments = parser.parse_args()
    queries.harness.WEIR = os.path.abspath(arguments.weir)
    with tempfile.TemporaryDirectory(prefix="weir-tpch-") as temporary:
        folder = arguments.keep or temporary
        os.makedirs(folder, exist_ok=True)
        is_loaded = os.path.exists(os.path.join(folder, "duck.db"))
        with queries.harness.Server(folder) as server:
            duck = open_duckdb(os.path.join(folder, "duck.db"))
            if not is_loaded:
                load(server, duck, folder, arguments.scale)
            queries.print_heading()
            ratios = [queries.compare(server, duck, arguments.runs, f"q{number}", (text, ""), has_same_rows)
                      for number, text in duck.execute("FROM tpch_queries()").fetchall()
                      if not arguments.only or number in arguments.only]
    return int(not queries.summarise("TPC-H", ratios, TARGETS.get(arguments.scale)))


if __name__ == "__main__":
    sys.exit(main())
