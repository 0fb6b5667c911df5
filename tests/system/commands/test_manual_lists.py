"""The manual's generated lists agree with the program."""
import re
import tomllib
from pathlib import Path

from support.harness import ROOT, Server
from support.manual import MANUAL
from support.manual_limits import with_numbers
from support.manual_lists import outdated_pages, with_rows


def test_manual_lists_are_up_to_date():
    with Server() as server:
        outdated = [path.name for path in outdated_pages(server)]
    assert not outdated, f"run tests/system/write_lists.py to write {outdated} again"
    tables = Path(MANUAL, "system-tables.md").read_text().splitlines()
    assert not [line for line in tables if line.endswith("| |")], "say what one row of each system table is for"


def test_manual_lists_each_excuse_of_the_last_release_names_a_line_of_the_checklist() -> None:
    lines = re.findall(r"^- \*\*(.+?)\.\*\*", Path(MANUAL, "changes.md").read_text(), re.M)
    excuses = tomllib.loads(Path(ROOT, "tests", "last-release.toml").read_text())["may_fail"]
    assert not excuses.keys() - set(lines), "changes.md has no line with this bold beginning"


def test_manual_lists_keep_what_was_written_by_hand():
    head = "| a | b | notes |\n|---|---|---|\n"
    page = with_rows(head + "| x | old | p \\| q |\n| gone | 2 | r |\n\nText.\n", "| a | b | notes |",
                     iter([["new", "3"], ["x", "1"]]))
    assert page == head + "| new | 3 | |\n| x | 1 | p \\| q |\n\nText.\n", page
    cell = with_numbers("1 MiB (`k8`), 2 or 3 million, for 4 seconds",
                        "body_bytes_max - table_keys_max sql_timeout_ms_default")
    assert cell == "64 MiB (`k8`), 2 or 50 million, for 10 seconds", cell
