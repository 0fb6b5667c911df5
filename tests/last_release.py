#!/usr/bin/env python3
"""Runs the last release's own tests against a program, to find what would break a user's programs.

usage: last_release.py path/to/weir [NAME ...]

It takes the files of tests/sql, the manual's statements and the system tests from the commit in last-release.txt, and
checks that the commands of that release still have their flags. With names, it runs only the tests whose names contain
one of them: `.sql` gives the files, `manual_blocks` the manual, and `flags` the flags. last-release.toml lists
the tests that may fail, under their lines of the upgrade's checklist.
"""
import collections
import gzip
import json
import os
import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
LISTS = tomllib.loads((HERE / "last-release.toml").read_text())
EXCUSES = {name: line for line, names in LISTS["may_fail"].items() for name in names} | LISTS["reworded"]
# Files of the release's tests that have a fault of their own. The present ones take their place.
MENDED: tuple[str, ...] = ()
WAIT_FOR_FIRST_COPY = """
    def holds():
        try:
            return condition()
        except AssertionError as error:
            if " is copying " not in str(error):
                raise
    while not holds():"""
# Fixes from the checklist, as (files, old, new). Without them, tests would end early and check nothing behind that.
UPGRADE_STEPS = (
    ("tests/system/**/*.py", '"backup", "restore", ', '"backup", "restore", "--resume", '),
    ("web-ui/manual/backup.md", "\nweir backup restore ", "\nweir backup restore --resume "),
    ("web-ui/manual/runbooks.md", "\nweir backup restore ", "\nweir backup restore --resume "),
    ("tests/system/support/harness.py", "\n    while not condition():", WAIT_FOR_FIRST_COPY),
    ("tests/system/support/tls.py", '"WEIR_HTTP_HOSTS"', '"WEIR_INSECURE": "true", "WEIR_HTTP_HOSTS"'),
    ("web-ui/manual/customers.md", "KEY, org INTEGER) PER CUSTOMER (org)",
     "KEY, org INTEGER) PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS"),
    ("web-ui/manual/http.md", "/event?partition=3&", "/event?partition=0&"),
    ("web-ui/manual/recipes.md", "NOT NULL PRIMARY KEY (device)", "NOT NULL PRIMARY KEY (device) DELETE WHEN false"),
    ("web-ui/manual/tracking.md", "\nMASK (", "\nRETAIN 7d MASK ("),
)
NEWEST_FORMAT = re.compile(r"^FORMAT = \d+", re.M)
COMMIT = (HERE / "last-release.txt").read_text().strip()
PYTEST = os.environ.get("PYTEST", "/usr/bin/pytest")
OUTCOMES = {"failure": "FAILED", "error": "FAILED", "skipped": "SKIPPED"}


def harness_of(tests):
    return next((tests / "system").rglob("harness.py"))


def unpack(folder, weir):
    """Puts the release into the folder, with the program in the place of its own. Returns that place."""
    source = subprocess.run(["git", "archive", COMMIT], cwd=HERE.parent, stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x"], input=source, cwd=folder, check=True)
    # The number of the newest data format is no promise, and many tests ask the harness for it.
    harness, present = harness_of(folder / "tests"), NEWEST_FORMAT.search(harness_of(HERE).read_text())[0]
    harness.write_text(NEWEST_FORMAT.sub(present, harness.read_text()))
    for pattern, old, new in UPGRADE_STEPS:
        paths = [path for path in folder.glob(pattern) if old in path.read_text()]
        assert paths, f"no file {pattern} has {old}"
        for path in paths:
            path.write_text(path.read_text().replace(old, new))
    for name in MENDED:
        (folder / "tests" / name).write_bytes((HERE / name).read_bytes())
    program = folder / "build" / "release" / "weir"
    program.parent.mkdir(parents=True)
    program.symlink_to(weir)
    return program


def run_sql_files(folder, program, is_wanted):
    """Yields (name, outcome, output). A statement that fails is named by its line, so that it excuses no other one."""
    for path in sorted((folder / "tests" / "sql").rglob("*.sql")):
        name = str(path.relative_to(folder))
        if path.name != "setup.sql" and is_wanted(name):
            done = subprocess.run([sys.executable, "tests/system/sql_files.py", program, name], cwd=folder, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            places = re.findall(rf"^({re.escape(name)}:\d+):", done.stdout, re.M) if done.returncode else []
            for place in dict.fromkeys(places) or [name]:
                yield place, "FAILED" if done.returncode else "ok", done.stdout


def run_system_tests(folder, program, is_wanted):
    """Yields (name, outcome, output). The manual's statements are among these tests."""
    def pytest(*words):
        return subprocess.run([PYTEST, "-q", *words], cwd=folder / "tests" / "system", text=True, errors="replace",
                              stdout=subprocess.PIPE, env=dict(os.environ, QUICKSTART_IS_BUILT="1", WEIR=str(program)))

    collected = pytest("--collect-only")
    if collected.returncode:
        yield "the collection of the system tests", "FAILED", collected.stdout
        return
    tests = {f"{path}::{name}": name for path, name in re.findall(r"^(\S+\.py)::(\w+)", collected.stdout, re.M)
             if is_wanted(name) and not {name, Path(path).name} & LISTS["left_out"].keys()}
    if not tests:
        return
    report = folder / "report.xml"
    done = pytest("-n", "auto", f"--junitxml={report}", *tests)
    missing = set(tests.values())
    for case in ElementTree.parse(report).iter("testcase") if report.exists() else ():
        name = case.get("name", "").partition("[")[0]
        missing.discard(name)
        ends = [(OUTCOMES[part.tag], part.text or "") for part in case if part.tag in OUTCOMES]
        yield name, *min(ends, default=("ok", ""))
    for name in sorted(missing):
        yield name, "FAILED", f"It gave no result, and pytest ended with {done.returncode}."


def check_flags(_folder, program, is_wanted):
    """Yields (name, outcome, output) for each command and flag that is gone or takes less, or else one success."""
    def flags_of(help_json):
        return {f"weir {command['name']} {name}".strip(): option for command in json.loads(help_json)["commands"]
                for option in [{"names": [""], "argument": "", "choices": []}, *command["options"]]
                for name in option["names"]}

    def is_kept(old, new):
        return new and bool(new["argument"]) == bool(old["argument"]) and \
            (not new["choices"] or set(old["choices"]) <= set(new["choices"]))

    if not is_wanted("flags"):
        return
    before = flags_of(gzip.decompress((HERE / "system" / "released" / COMMIT[:7] / "help.json.gz").read_bytes()))
    now = flags_of(subprocess.run([program, "--help=json"], stdout=subprocess.PIPE, check=True).stdout)
    lost = [(name, "FAILED", f"It was {old}.") for name, old in before.items() if not is_kept(old, now.get(name))]
    yield from lost or [("flags", "ok", "")]


def main():
    if len(sys.argv) < 2 or any(word.startswith("-") for word in sys.argv[1:]):
        print(__doc__, file=sys.stderr)
        return 2
    weir, parts = Path(sys.argv[1]).resolve(), sys.argv[2:]
    counts, unused = collections.Counter(), set(EXCUSES)

    def is_wanted(name):
        return not parts or any(part in name for part in parts)

    with tempfile.TemporaryDirectory(prefix="weir-last-release-") as folder:
        program = unpack(Path(folder), weir)
        for run in check_flags, run_sql_files, run_system_tests:
            for name, outcome, said in run(Path(folder), program, is_wanted):
                if outcome == "FAILED" and name in EXCUSES:
                    unused.discard(name)
                    outcome, said = "allowed", EXCUSES[name]
                counts[outcome] += 1
                print(f"{outcome:7} {name}" + f": {said.strip(' :').rstrip()}" * (outcome != "ok"), flush=True)
    for name in sorted(filter(is_wanted, unused)):
        print(f"{name} has not failed, so last-release.toml may no longer need it")
    skipped = f", {counts['SKIPPED']} skipped" if counts["SKIPPED"] else ""
    print(f"{counts['ok']} passed, {counts['FAILED']} failed{skipped}")
    return 1 if counts["FAILED"] or not counts else 0


if __name__ == "__main__":
    sys.exit(main())
