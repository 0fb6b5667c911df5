#!/usr/bin/env python3
"""dbt tests a stream as a source, and checks its freshness, through the PostgreSQL port.

usage: dbt_sources.py path/to/weir

It needs dbt-postgres from PyPI, with `dbt` in PATH. The server is started here, on loopback.
"""
import json
import os
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from support import harness  # noqa: E402
from support.neighbours import program  # noqa: E402
from support.postgres import PostgresServer  # noqa: E402
from support.scripts import run_all  # noqa: E402

SOURCES = {"version": 2, "sources": [{"name": "shop", "schema": "public", "tables": [{
    "name": "orders",
    "config": {"loaded_at_field": "at", "freshness": {"error_after": {"count": 1, "period": "day"}}},
    "columns": [{"name": "id", "data_tests": ["not_null", "unique"]}]}]}]}


def test_dbt_tests_a_source_and_its_freshness():
    dbt = program("dbt", "dbt-postgres from PyPI")
    with PostgresServer() as server, tempfile.TemporaryDirectory() as folder:
        server.sql("CREATE STREAM orders (id INTEGER, at TIMESTAMP)")
        server.sql("INSERT INTO orders VALUES (1, now()), (1, now())")
        output = {"type": "postgres", "host": "127.0.0.1", "port": server.postgres, "user": "ann", "password": "ANN",
                  "dbname": "weir", "schema": "public"}
        os.mkdir(os.path.join(folder, "models"))
        for name, content in (("dbt_project.yml", {"name": "shop", "profile": "weir"}), ("models/shop.yml", SOURCES),
                              ("profiles.yml", {"weir": {"target": "it", "outputs": {"it": output}}})):
            with open(os.path.join(folder, name), "w") as file:
                json.dump(content, file)

        def results(command, report):
            done = subprocess.run([dbt, "--no-send-anonymous-usage-stats", *command], cwd=folder, capture_output=True,
                                  text=True, timeout=300)
            assert done.returncode in (0, 1), done.stdout
            with open(os.path.join(folder, "target", report)) as file:
                return [one["status"] for one in sorted(json.load(file)["results"], key=lambda one: one["unique_id"])]

        assert results(["test"], "run_results.json") == ["pass", "fail"]
        assert results(["source", "freshness"], "sources.json") == ["pass"]


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
