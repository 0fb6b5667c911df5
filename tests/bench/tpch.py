#!/usr/bin/env python3
"""Asks Weirhouse and DuckDB the 22 queries of TPC-H: equal answers, CPU time and wall time.

The data and the texts come from the Python packages duckdb and duckdb-extension-tpch. Each table becomes a stream with
the same types. DuckDB's CPU time is that of one thread, and its wall time that of all cores. This is no audited run,
so its figures are not comparable to published results.

DuckDB answers in two ways: from its own tables, which it keeps in memory, and from Parquet files that it has written
with its defaults. Like Weirhouse, it decodes those again for each query.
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
import time
from typing import Any

import queries

TABLES = ("region", "nation", "supplier", "customer", "part", "partsupp", "orders", "lineitem")
# By scale, in times DuckDB's CPU time: the geometric mean, and the worst query.
TARGETS = {"memory": {0.05: (3.0, math.inf), 0.2: (4.5, math.inf), 1.0: (2.5, 10.0)},
           "Parquet": {1.0: (1.0, 4.0)}}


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


def open_parquet(duck: Any, folder: str) -> Any:
    """Returns another DuckDB, whose tables are views of Parquet files."""
    files = open_duckdb(":memory:")
    for table in TABLES:
        path = os.path.join(folder, f"{table}.parquet")
        if not os.path.exists(path):
            duck.execute(f"COPY {table} TO '{path}'")
        files.execute(f"CREATE VIEW {table} AS FROM '{path}'")
    return files


def is_same(ours: Any, theirs: Any) -> bool:
    if isinstance(theirs, decimal.Decimal | float | int) and ours is not None:
        return math.isclose(float(ours), float(theirs), rel_tol=1e-9)
    return bool(ours == (theirs.isoformat() if isinstance(theirs, datetime.date) else theirs))


def has_same_rows(got: queries.Rows, want: queries.Rows) -> bool:
    return len(got) == len(want) and all(all(map(is_same, ours, theirs)) for ours, theirs in zip(got, want))


def ask_duckdb(duck: Any, threads: int, runs: int, text: str) -> tuple[queries.Rows, float, float]:
    duck.execute(f"SET threads = {threads}")
    return queries.best_of(runs, lambda: duck.execute(text).fetchall(), time.process_time)


def compare(server: Any, ducks: dict[str, Any], runs: int, number: int, text: str) -> dict[str, queries.Ratios]:
    ratios = {name: queries.Ratios() for name in ducks}
    try:
        got, cpu, wall = queries.best_of(runs, lambda: server.sql(text, timeout_ms=60_000, max_rows=1_000_000),
                                         lambda: queries.cpu_of(server.pid()))
    except (AssertionError, TimeoutError) as error:
        print(f"q{number:<3} failed: {str(error)[:200]}", flush=True)
        return ratios
    cpus, walls, fault = f"{cpu * 1000:11.0f}", f"{wall * 1000:11.0f}", ""
    for name, duck in ducks.items():
        want, their_cpu, _ = ask_duckdb(duck, 1, runs, text)
        their_wall = ask_duckdb(duck, len(os.sched_getaffinity(0)), runs, text)[2]
        if has_same_rows(got, want):
            ratios[name] = queries.Ratios(queries.ratio_of(cpu, their_cpu), queries.ratio_of(wall, their_wall))
        else:
            fault = " another answer"
        cpus += f"{their_cpu * 1000:9.0f}{ratios[name].cpu:7.1f}"
        walls += f"{their_wall * 1000:9.0f}{ratios[name].wall:7.1f}"
    print(f"q{number:<3}{cpus}{walls}{fault}", flush=True)
    return ratios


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
            ducks = {"memory": duck, "Parquet": open_parquet(duck, folder)}
            theirs = "".join(f"{name:>9}{'ratio':>7}" for name in ducks)
            print(f"{'CPU ms':>15}{theirs}{'wall ms':>11}{theirs}")
            ratios = [compare(server, ducks, arguments.runs, number, text)
                      for number, text in duck.execute("FROM tpch_queries()").fetchall()
                      if not arguments.only or number in arguments.only]
    are_met = [queries.summarise(f"TPC-H, DuckDB from {name}", [each[name] for each in ratios],
                                 targets.get(arguments.scale)) for name, targets in TARGETS.items()]
    return int(not all(are_met))


if __name__ == "__main__":
    sys.exit(main())
