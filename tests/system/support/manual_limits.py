"""The numbers of the manual's limits.md, from the constants in src/ that manual_limits.toml names."""
import functools
import re
import tomllib
from pathlib import Path

from support.harness import ROOT

CONSTANTS = Path(__file__).with_suffix(".toml")
SIZES = {"": 1, " million": 10**6, " MB": 10**6, " KiB": 2**10, " MiB": 2**20, " GiB": 2**30}
SECONDS = {" ms": 0.001, " s": 1, " second": 1, " minute": 60, " hour": 3600, " day": 86400}
# Code spans and the addresses of links match too, so that their digits are passed over.
NUMBER = re.compile(rf"`[^`]*`|\]\([^)]*\)|\b\d+(?:,\d{{3}})*({'|'.join([*SIZES, *SECONDS][1:])}|)(?=s?\b)")


@functools.cache
def source(file: str) -> str:
    paths = list(Path(ROOT, "src").rglob(file))
    assert len(paths) == 1, f"{CONSTANTS.name}: {len(paths)} files below src/ are called {file}"
    code = re.sub(r"//.*|\b\w+::", "", paths[0].read_text())
    return re.sub(r"\w+_t\{([\d']+)\}", r"\1", code)


def value_of(expression: str, file: str) -> int:
    """Computes a C++ expression over the constants of `file` and of base/limits.h."""
    def constant(name: re.Match[str]) -> str:
        for place in file, "base/limits.h":
            if found := re.search(rf"(?:\b{name[0]} =|\{{{name[0]},)\s+([^;,}}]+)", source(place)):
                return str(value_of(found[1], place))
        raise AssertionError(f"{CONSTANTS.name}: {file} has no constant {name[0]}")

    plain = re.sub(r"(?<=\d)(?:'|[uUlL]+\b)", "", expression)
    return int(eval(re.sub(r"\b[A-Za-z]\w*", constant, plain)))


def with_numbers(cell: str, constants: str) -> str:
    file, wanted = "base/limits.h", []
    for word in constants.split():
        if word.endswith(":"):
            file = word[:-1]
        else:
            wanted.append((word, file))
    count = sum(found[1] is not None for found in NUMBER.finditer(cell))
    assert count == len(wanted), f"{CONSTANTS.name}: '{cell}' has {count} numbers, but gets '{constants}'"

    def present(found: re.Match[str]) -> str:
        unit = found[1]
        name, place = ("-", "") if unit is None else wanted.pop(0)
        if name == "-":
            return found[0]
        per_second = 10**3 if re.search(r"_ms(_|$)", name) else 10**6 if re.search(r"_us(_|$)", name) else 1
        return f"{value_of(name, place) / (SIZES.get(unit) or SECONDS[unit] * per_second):,.10g}{unit}"

    return NUMBER.sub(present, cell)


def with_present_limits(page: str) -> str:
    rows = {(section, start): constants for section, table in tomllib.loads(CONSTANTS.read_text()).items()
            for start, constants in table.items()}
    section, lines = "", page.split("\n")
    for number, line in enumerate(lines):
        section = line.removeprefix("## ") if line.startswith("## ") else section
        if row := next((one for one in rows if one[0] == section and line.startswith("| " + one[1])), None):
            cells = line.split("|")
            cells[2] = with_numbers(cells[2], rows.pop(row))
            lines[number] = "|".join(cells)
    assert not rows, f"{CONSTANTS.name}: limits.md has no rows that begin with {list(rows)}"
    return "\n".join(lines)


def named_limits() -> list[str]:
    """What the comments `limit: SECTION: ROW` of all tests name."""
    files = [path for folder, suffix in (("tests/system", "py"), ("tests/unit", "cc"), ("web-ui/test", "mjs"))
             for path in Path(ROOT, folder).rglob(f"*[._]test.{suffix}" if suffix != "py" else "test_*.py")]
    return [name for path in files for name in re.findall(r"^ *(?:#|//) limit: (.+)$", path.read_text(), re.M)]


def faults_of_names(page: str, names: list[str]) -> list[str]:
    """A name is a row's first cell without its links, or a beginning that no other row of the section has."""
    rows, faults, section, has_limits = [], [], "", False
    for line in page.split("\n"):
        section = line.removeprefix("## ") if line.startswith("## ") else section
        if line.startswith("| what |"):
            has_limits = line.startswith("| what | limit |")
        elif line.startswith("| ") and has_limits:
            rows.append(f"{section}: " + re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", line.split("|")[1].strip()))
    untested = dict.fromkeys(rows)
    for name in names:
        found = [name] if name in rows else [row for row in rows if row.startswith(name)]
        if len(found) == 1:
            untested.pop(found[0], None)
        else:
            faults.append(f"a test names the limit '{name}', but {len(found)} rows of limits.md begin so")
    return faults + [f"no test has the comment 'limit: {row}'" for row in untested]
