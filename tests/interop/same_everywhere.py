#!/usr/bin/env python3
"""A value means the same wherever two features meet. A real PostgreSQL says what is right.

usage: same_everywhere.py path/to/weir [word ...]

A combination takes one entry from each table of same_everywhere_cases.py: a type, a way in, a role, a carrier, a change
and a way out. It writes some rows, builds its flows and its sink, makes its change, writes more rows, and reads. Each
pair of entries from two tables is in some combination.

Words limit a table to the entries that they name, as `decimal sink` does, and the variable SEED picks other
combinations. The run fails on any difference that no error or warning has announced. A whole run also fails if more
than a quarter of its combinations are refused.

It needs Debian's postgresql, and from PyPI psycopg[binary], confluent-kafka, duckdb and pytz. The sinks to
ClickHouse and to an Iceberg catalog need what warehouse_servers.py names.
"""
import collections
import concurrent.futures
import contextlib
import json
import os
import random
import shlex
import signal
import subprocess
import sys
import tempfile
import threading

import psycopg
import psycopg.types.json

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from same_everywhere_cases import CHANGES, SINKS, TABLES, cover  # noqa: E402
from same_everywhere_trial import Refused, Trial, loads, until  # noqa: E402
from support import harness  # noqa: E402
from support.databases import Postgres  # noqa: E402
from support.kafka_port import kafka_address  # noqa: E402
from support.postgres import port_in  # noqa: E402
from support.targets import settings  # noqa: E402
from warehouse_servers import ClickHouse, IcebergCatalog  # noqa: E402

SERVERS_AT_ONCE = 4
SINK_NUMBERS_AGE = 2  # seconds; sys.sinks may be a second behind


class Oracle(Postgres):
    def __init__(self):
        super().__init__()
        self.url = f"postgresql://postgres@/postgres?host={self.folder}"
        for name, better in ("min", "least"), ("max", "greatest"):  # PostgreSQL lacks them for boolean, uuid and bytea.
            self.rows(f"CREATE FUNCTION {name}2(anyelement, anyelement) RETURNS anyelement "
                      f"AS 'SELECT {better}($1, $2)' LANGUAGE sql;"
                      f"CREATE AGGREGATE {name}(anyelement) (sfunc = {name}2, stype = anyelement)")

    def start(self):
        self.run("pg_ctl", "start", "-l", "log", "-o",
                 f"-c listen_addresses= -c fsync=off -k {self.folder} -c wal_level=logical -c max_wal_senders=200 "
                 "-c max_replication_slots=200 -c max_connections=300")


class Node(harness.Server):
    """A server with all its ports, and with connections to PostgreSQL, to its folder, and to the warehouses given."""

    def __init__(self, url, folder, house, catalog):
        self.house, self.catalog = house, catalog
        warehouses = {"house": house.url} if house else {}
        if catalog:
            warehouses["catalog"] = {"url": f"iceberg+http://127.0.0.1:{catalog.port}", "storage": catalog.warehouse}
        self.folder, self.oracle = folder, psycopg.connect(url, autocommit=True, prepare_threshold=None)
        super().__init__(folder, ["--kafka", "127.0.0.1:0", "--postgres", "127.0.0.1:0"],
                         settings(folder, pg=url, lake=f"file://{folder}", **warehouses))

    def start(self):
        super().start()
        with open(self.log.name) as file:
            log = file.read()
        self.kafka = {"bootstrap.servers": kafka_address(log), "log_level": 0}
        self.postgres = f"postgresql://check@127.0.0.1:{port_in(log)}/weir"

    def send(self, path, kind, body):
        answers = []

        def is_answered():
            answers[:] = self.request("POST", path, body.encode(), {"Content-Type": kind})
            return answers[0] != 503
        until(is_answered, f"{path} is available")
        status, _, text = answers
        assert status < 500, (status, text)
        answer = loads(text)
        if status != 200 and "accepted" not in answer:
            raise Refused(answer["detail"])
        return answer

    def records(self, text, params=()):
        """Returns the rows by their columns' names, and the warnings. A parameter is a piece of JSON."""
        body = f'{{"query":{json.dumps(text)},"params":[{",".join(params)}],"timeout_ms":60000}}'
        answer = self.send("/v1/sql?allow_stale=true", "application/json", body)
        names = [column["name"] for column in answer["columns"]]
        return [dict(zip(names, row)) for row in answer["rows"]], answer.get("warnings", [])

    def crash(self):
        self.kill()
        self.start()

    def restore(self):
        backup = os.path.join(self.folder, "backup")
        self.cli("backup", "create", backup).check_returncode()
        self.stop()
        self.data = tempfile.mkdtemp(dir=self.folder)
        subprocess.run([harness.WEIR, "backup", "restore", "--resume", backup, "--data", os.path.join(self.data, "d")],
                       check=True, capture_output=True)
        self.start()


class Batch:
    """The combinations that have one change."""

    def __init__(self, cases, node):
        self.node, self.trials = node, [Trial(case, n, node) for n, case in cases.items()]

    def each(self, step):
        """An error of the product ends a trial as refused. A crash or a hang counts as a difference."""
        for trial in (trial for trial in self.trials if not trial.has_ended):
            try:
                step(trial)
            except Refused as error:
                trial.refusals, trial.has_ended = [str(error)], True
            except Exception as error:
                trial.differences, trial.warnings, trial.has_ended = [f"did not finish: {error!r}"], [], True

    def settle(self):
        threading.Event().wait(SINK_NUMBERS_AGE)
        self.each(Trial.settle)

    def run(self):
        self.each(Trial.begin)
        self.settle()
        self.each(lambda trial: trial.steps.append(f"-- change: {trial.case.change}"))
        CHANGES[self.trials[0].case.change](self)
        self.each(Trial.go_on)
        self.settle()
        self.each(Trial.compare)
        late = [trial for trial in self.trials if trial.differences and trial.case.way_out in SINKS]
        if late:
            self.settle()
            self.each(lambda trial: trial in late and trial.compare())
        return self.trials


def run_all(cases):
    def run(numbered):
        with tempfile.TemporaryDirectory(prefix="weir-test-") as folder, \
                Node(oracle.url, folder, house, catalog) as node:
            return Batch(numbered, node).run()

    def if_needed(way_out, server):
        return server() if any(case.way_out == way_out for case in cases) else contextlib.nullcontext()

    batches = [{n: case for n, case in enumerate(cases) if case.change == change} for change in CHANGES]
    with Oracle() as oracle, if_needed("clickhouse-sink", ClickHouse) as house, \
            if_needed("catalog-sink", IcebergCatalog) as catalog, \
            concurrent.futures.ThreadPoolExecutor(SERVERS_AT_ONCE) as pool:
        return [trial for trials in pool.map(run, filter(None, batches)) for trial in trials]


def tables_named_by(words):
    entries = [entry for table in TABLES for entry in table]
    named = [[e for e in entries if e.lower() == word] or [e for e in entries if word in e.lower()]
             for word in map(str.lower, words)]
    if not all(named):
        sys.exit(f"{__doc__}\nThe entries are:\n" + "\n".join(" ".join(table) for table in TABLES))
    return [[entry for entry in table if any(entry in found for found in named)] or table for table in TABLES]


def report(trial):
    name = shlex.join(trial.case)
    if trial.outcome() == "refused":
        print(f"refused: {name}: {(trial.warnings if trial.differences else trial.refusals)[0][:160]}")
    if trial.outcome() == "silently different":
        print(f"\nSILENTLY DIFFERENT, in {len(trial.differences)} rows: {name}", *dict.fromkeys(trial.steps),
              *trial.differences[:3], sep="\n  ")


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR, words, seed = os.path.abspath(sys.argv[1]), sys.argv[2:], int(os.environ.get("SEED", 1))
    cases, impossible = cover(tables_named_by(words), random.Random(seed))
    if not cases:
        sys.exit("no combination of these entries is applicable")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))  # So the servers end too.
    psycopg.types.json.set_json_loads(loads)
    # A parameter is spelt like its literal.
    psycopg.types.json.set_json_dumps(lambda x: json.dumps(x, separators=(",", ":"), ensure_ascii=False))
    trials = sorted(run_all(cases), key=lambda trial: (trial.outcome(), trial.case))
    for trial in trials:
        report(trial)
    count = collections.Counter(trial.outcome() for trial in trials)
    print(f"\nseed {seed}, {len(trials)} combinations: {count['equal']} equal to PostgreSQL, "
          f"{count['refused']} clearly refused, {count['silently different']} silently different; "
          f"{impossible} pairs not applicable")
    failed = count["silently different"] + (count["refused"] if not words and count["refused"] > len(trials) / 4 else 0)
    print(f"{len(trials) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
