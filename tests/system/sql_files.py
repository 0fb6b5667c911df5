#!/usr/bin/env python3
"""Runs files of tests/sql in each way that their first line asks for: with `weir test`, through the PostgreSQL port,
and on a real PostgreSQL. tests/sql/README.md describes them.

usage: sql_files.py path/to/weir FILE...
"""
import contextlib
import dataclasses
import datetime
import decimal
import json
import math
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from support import harness
from support.databases import Postgres
from support.postgres import PostgresServer, connect, driver

MARKS = {"": {"http"}, "standard": {"http", "port", "postgres"}, "standard, port only": {"port", "postgres"},
         "port only": {"port"}}
TOKEN = re.compile(r"""--[^\n]*|/\*.*?\*/|[eE]'(?:\\.|''|[^'])*'|'[^']*'|"[^"]*"|(\$\w*\$).*?\1|\w+|\S""", re.S)
CELL = re.compile(r'\s*("(?:\\.|[^"\\])*"|[^|]*?)\s*\|')
FACT = re.compile(r"(error|warning|changed|sqlstate|dead letters):\s*(.+)|(no rows|no warnings)")
BOOLEAN, EXACT, FLOATS, JSONS, TIMESTAMPS = 16, (20, 21, 23, 1700), (700, 701), (114, 3802), (1114, 1184)


@dataclasses.dataclass
class Step:
    line: int
    text: str = ""
    is_ordered: bool = False
    rows: list[list[str]] = dataclasses.field(default_factory=list)  # as they are written, with the names first
    facts: list[tuple[str, str]] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Outcome:
    error: str = ""
    sqlstate: str = ""
    tag: str = ""  # such as UPDATE 2
    names: list[str] = dataclasses.field(default_factory=list)
    types: list[int] = dataclasses.field(default_factory=list)
    rows: list[list[str | None]] = dataclasses.field(default_factory=list)  # as text
    warnings: list[str] = dataclasses.field(default_factory=list)

    def changes(self) -> bool:
        return self.tag.startswith(("INSERT", "UPDATE", "DELETE"))


def ways_of(path: Path) -> set[str]:
    text = path.read_text()
    mark = re.search(r"^-- *test:(.*)", text, re.M)
    name = mark[1].strip() if mark else ""
    assert not mark or (name in MARKS and text.startswith("-- test: ")), f"{path}: an unknown or misplaced mark"
    return MARKS[name]


def steps_of(path: Path) -> list[Step]:
    text = path.read_text()
    steps: list[Step] = []
    begin, depth = None, 0
    for token in TOKEN.finditer(text):
        word = token[0]
        if word.startswith("-->"):
            assert steps and begin is None, f"{path}: `{word}` must follow a statement that ends with `;`"
            if fact := FACT.fullmatch(word[3:].strip()):
                steps[-1].facts.append((fact[1] or fact[3], fact[2] or ""))
            else:
                steps[-1].rows.append(CELL.findall(word[3:] + "|"))
        elif word == ";":
            begin, depth = None, 0
        elif not word.startswith(("--", "/*")):
            if begin is None:
                begin = token.start()
                steps.append(Step(text.count("\n", 0, begin) + 1))
            depth += (word == "(") - (word == ")")
            steps[-1].is_ordered |= depth == 0 and word.upper() == "ORDER"
            steps[-1].text = text[begin:token.end()]
    assert any(step.rows or step.facts for step in steps), f"{path}: the file has no expectation"
    return steps


def outcome_of(session: Any, statement: str) -> Outcome:
    outcome = Outcome()

    def on_notice(notice: Any) -> None:
        outcome.warnings.append(notice.message_primary)

    session.add_notice_handler(on_notice)
    try:
        cursor = session.execute(statement, prepare=False)
    except driver().Error as error:
        if error.sqlstate is None:  # the connection has ended, which no test may expect
            raise
        return Outcome(error=str(error), sqlstate=error.sqlstate)
    finally:
        session.remove_notice_handler(on_notice)
    result, outcome.tag = cursor.pgresult, cursor.statusmessage
    columns = range(result.nfields)
    outcome.names, outcome.types = [result.fname(c).decode() for c in columns], [result.ftype(c) for c in columns]
    for r in range(result.ntuples):
        values = [result.get_value(r, c) for c in columns]
        outcome.rows.append([None if value is None else value.decode() for value in values])
    return outcome


def unquoted(cell: str) -> str:
    return str(json.loads(cell)) if cell.startswith('"') else cell


def instant(text: str) -> datetime.datetime:
    time = datetime.datetime.fromisoformat(text)
    return time if time.tzinfo else time.replace(tzinfo=datetime.timezone.utc)


def is_same_value(cell: str, value: str | None, kind: int) -> bool:
    if cell == "NULL" or value is None:
        return cell == "NULL" and value is None
    if kind == BOOLEAN:
        return cell == {"t": "true", "f": "false"}[value]
    with contextlib.suppress(ValueError, decimal.InvalidOperation):
        # PostgreSQL gives a quotient or an average as a numeric with 16 or more decimals, where we give a float.
        if kind in FLOATS or (kind in EXACT and len(value.partition(".")[2]) >= 16):
            return cell == value or math.isclose(float(cell), float(value), rel_tol=1e-12)
        if kind in EXACT:
            return decimal.Decimal(cell) == decimal.Decimal(value)
        if kind in TIMESTAMPS:
            return instant(unquoted(cell)) == instant(value)
        if kind in JSONS:
            return bool(json.loads(value) == unquoted(cell) or json.loads(value) == json.loads(unquoted(cell)))
    return kind not in EXACT + FLOATS and unquoted(cell) == value


def row_faults(step: Step, outcome: Outcome) -> list[str]:
    def is_same(cells: list[str], row: list[str | None]) -> bool:
        return len(cells) == len(row) and all(map(is_same_value, cells, row, outcome.types))

    names, *expected = step.rows
    if list(map(unquoted, names)) != outcome.names:
        return [f"expected the columns {names}, but got {outcome.names}"]
    missing, extra = [], list(outcome.rows)
    for cells in expected:
        if found := next((row for row in extra if is_same(cells, row)), None):
            extra.remove(found)
        else:
            missing.append(cells)
    if missing or extra:
        return [f"missing rows {missing}, unexpected rows {extra}"]
    if step.is_ordered and not all(map(is_same, expected, outcome.rows)):
        return [f"the order differs: {outcome.rows}"]
    return []


def step_faults(step: Step, outcome: Outcome, is_ours: bool) -> list[str]:
    """The texts of errors and warnings are ours, so PostgreSQL need not have them."""
    if outcome.error and not {"error", "sqlstate"} & dict(step.facts).keys():
        return [f"{outcome.sqlstate} {outcome.error}"]
    if outcome.names and not (step.rows or step.facts or outcome.changes()):
        return [f"the expected rows are missing: {outcome.names} {outcome.rows}"]
    faults = row_faults(step, outcome) if step.rows else []
    for key, value in step.facts:
        holds, got = {
            "error": (outcome.error and (value in outcome.error or not is_ours), outcome.error or "no error"),
            "sqlstate": (value == outcome.sqlstate, f"{outcome.sqlstate} {outcome.error or 'no error'}"),
            "changed": (outcome.changes() and outcome.tag.split()[-1] == value, outcome.tag),
            "warning": (not is_ours or any(value in warning for warning in outcome.warnings), outcome.warnings),
            "no warnings": (not is_ours or not outcome.warnings, outcome.warnings),
            "no rows": (outcome.names and not outcome.rows, outcome.rows),
            "dead letters": (False, "a file for the port, which must make none")}[key]
        if not holds:
            faults.append(f"expected {key} {value}, but got {got}")
    return faults


def disagreements(ours: Outcome, theirs: Outcome) -> list[str]:
    """Compares the count and the RETURNING rows of a change, even if the file does not state them."""
    if not (ours.changes() and theirs.changes()):
        return []
    if ours.tag != theirs.tag:
        return [f"the port says {ours.tag}, and PostgreSQL {theirs.tag}"]

    def cell(value: str | None, kind: int) -> str:
        if value is None or kind == BOOLEAN:
            return {None: "NULL", "t": "true", "f": "false"}[value]
        return value if kind in EXACT + FLOATS else json.dumps(value)

    rows = [list(map(cell, row, theirs.types)) for row in theirs.rows]
    return row_faults(Step(0, rows=[list(map(json.dumps, theirs.names)), *rows]), ours)


def for_postgres(statement: str) -> str:
    statement = re.sub(r"(?i)^(CREATE(?:\s+OR\s+REPLACE)?|DROP|ALTER)\s+MATERIALIZED\s+VIEW\b", r"\1 VIEW", statement)
    return re.sub(r"(?i)^(CREATE|DROP|ALTER)\s+STREAM\b", r"\1 TABLE", statement)


def wait_for_builds(server: PostgresServer) -> None:
    building = "SELECT name FROM sys.views WHERE state = 'building' OR replacement_progress IS NOT NULL"
    harness.wait_for(lambda: not server.sql(building), "all builds have ended")


def port_faults(path: Path, postgres: Postgres | None) -> list[str]:
    faults: list[str] = []
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(PostgresServer())
        port, real = stack.enter_context(contextlib.closing(connect(server.postgres))), None
        if postgres:
            real = stack.enter_context(contextlib.closing(driver().connect(postgres.address, autocommit=True)))
            real.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public; SET TIME ZONE 'UTC'")
        for step in steps_of(path):
            ours = outcome_of(port, step.text)
            found = {"the port": step_faults(step, ours, True)}
            if real:
                theirs = outcome_of(real, for_postgres(step.text))
                found["PostgreSQL"] = step_faults(step, theirs, False)
                found["unlike PostgreSQL"] = disagreements(ours, theirs)
            faults += [f"{path}:{step.line}: {who}: {fault}" for who, some in found.items() for fault in some]
            if ours.tag.startswith(("CREATE", "ALTER")):
                wait_for_builds(server)
        if letters := server.sql("SELECT stream, dead_lettered FROM sys.counters WHERE dead_lettered > 0"):
            faults.append(f"{path}: the port: dead letters: {letters}")
    return faults


def faults_on_ports(paths: list[Path]) -> list[str]:
    ways = {path: ways_of(path) for path in paths}
    with Postgres() if any("postgres" in some for some in ways.values()) else contextlib.nullcontext() as postgres:
        return [fault for path, some in ways.items() if "port" in some
                for fault in port_faults(path, postgres if "postgres" in some else None)]


def main() -> int:
    if len(sys.argv) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(sys.argv[1])
    code = subprocess.run([harness.WEIR, "test", *sys.argv[2:]]).returncode
    faults = faults_on_ports([Path(word) for word in sys.argv[2:]])
    print(*faults, f"{len(faults)} failures on the port and PostgreSQL", sep="\n")
    return 1 if code or faults else 0


if __name__ == "__main__":
    sys.exit(main())
