#!/usr/bin/env python3
"""Lints the Python, shell, TypeScript and JavaScript files that exempt.txt does not list. clang_tidy.py does C++.

  tests/tidy/lint.py

Finds the files with git, so a new file is linted before it is added. Ends with 'N passed, N failed', counting linters.
"""
import functools
import hashlib
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
EXEMPTIONS_CLOSED = "14ec06f6"  # No line is added to exempt.txt after this commit.
INSTALLING = threading.Lock()  # Linters that run side by side share a folder of packages.


@functools.cache
def project_files() -> list[str]:
    """The files that git tracks or would add, relative to the top of the repository."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.split("\0")
    return sorted(name for name in set(names) if (ROOT / name).is_file())


def exempt_files() -> set[str]:
    return {line for line in (HERE / "exempt.txt").read_text().splitlines() if line and not line.startswith("#")}


def added_exemptions() -> set[str]:
    """The lines that exempt.txt has gained, in later commits or in the working tree. A file may change its folder."""
    commands = (["log", "--patch", "--format=%x00", f"{EXEMPTIONS_CLOSED}..HEAD"], ["diff", "HEAD"])
    outputs = (subprocess.run(["git", *words, "--", HERE / "exempt.txt"], cwd=ROOT, capture_output=True, text=True)
               for words in commands)
    added: set[str] = set()
    for patch in (patch.splitlines() for output in outputs for patch in output.stdout.split("\0")):
        moved = {Path(line[1:]).name for line in patch if line[:1] == "-"}
        added |= {line[1:] for line in patch if line[:1] == "+" and Path(line[1:]).name not in moved}
    return added & exempt_files()


def language(name: str) -> str | None:
    """By the file's ending, or by its #! line if it has no ending."""
    path = ROOT / name
    if name.startswith(("web-ui/dist/", "tests/fuzz/corpus/")):  # generated, and test data
        return None
    if path.suffix in (".ts", ".tsx", ".js", ".mjs", ".cjs"):
        return "node"
    if path.suffix:
        return {".py": "python", ".sh": "shell", ".bash": "shell"}.get(path.suffix)
    with path.open("rb") as file:
        first = file.readline(200)
    programs = {b"python": "python", b"node": "node", b"sh": "shell"}
    return next((found for word, found in programs.items() if first.startswith(b"#!") and word in first), None)


def run(*command: str | Path, folder: Path = ROOT) -> str:
    """Returns what the command printed if it failed, and nothing if it succeeded."""
    if shutil.which(command[0]) is None:
        return f"{command[0]} is not installed: run packaging/install-deps.sh --tests"
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return "" if done.returncode == 0 else done.stdout.strip() or f"exit code {done.returncode}"


def npm_install(folder: Path) -> str:
    """Installs what the folder's lock file names, unless that was done before."""
    stamp = folder / "node_modules" / ".installed"
    wanted = hashlib.sha256((folder / "package-lock.json").read_bytes()).hexdigest()
    with INSTALLING:
        if stamp.exists() and stamp.read_text() == wanted:
            return ""
        failure = run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error", folder=folder)
        if not failure:
            stamp.write_text(wanted)
        return failure


def flake8(files: list[str]) -> str:
    return run("flake8", "--jobs=1", *files)


def mypy(files: list[str]) -> str:
    # One at a time: scripts in different folders may have the same name.
    failures = (run("mypy", "--strict", "--cache-dir=.cache/mypy", "--no-error-summary", file) for file in files)
    return "\n".join(filter(None, failures))


def shellcheck(files: list[str]) -> str:
    return run("shellcheck", "--format=gcc", "--external-sources", *files)


def eslint(files: list[str]) -> str:
    program = HERE / "node_modules/eslint/bin/eslint.js"
    return npm_install(HERE) or run("node", program, "--config", HERE / "eslint.config.mjs", "--max-warnings=0", *files)


def prettier(files: list[str]) -> str:
    """Checks the layout of the page's source. No file is exempt from this."""
    program = "tests/tidy/node_modules/prettier/bin/prettier.cjs"
    failure = npm_install(HERE) or run("node", program, "--check", *files)
    return failure and f"{failure}\nTo format them: node {program} --write FILE"


def tsc(_files: list[str]) -> str:
    """Checks the page's source as a whole. No file is exempt from this."""
    page = ROOT / "web-ui"
    return npm_install(page) or run("node", "node_modules/typescript/bin/tsc", "--noEmit", folder=page)


def main() -> int:
    exempt = exempt_files()
    files: dict[str | None, list[str]] = {"python": [], "shell": [], "node": []}
    for name in project_files():
        if name not in exempt:
            files.setdefault(language(name), []).append(name)
    page = [name for name in project_files() if name.startswith("web-ui/src/")]
    work: dict[Callable[[list[str]], str], list[str]] = {
        eslint: files["node"],
        mypy: [name for name in files["python"] if not name.startswith("tests/") or "/tidy/" in name],
        prettier: [name for name in page if name.endswith((".ts", ".tsx", ".css"))],
        tsc: [name for name in page if language(name) == "node"],
        flake8: files["python"],
        shellcheck: files["shell"],
    }
    linters = [linter for linter in work if work[linter]]
    with ThreadPoolExecutor(2) as pool:
        failures = [job.result() for job in [pool.submit(linter, work[linter]) for linter in linters]]
    for linter, failure in zip(linters, failures):
        print(f"{'FAILED' if failure else 'ok'} {linter.__name__}, {len(work[linter])} files\n{failure}".strip())
    # A new file with the name of a deleted one must not be exempt.
    gone = sorted(exempt - set(project_files()))
    if gone:
        print(f"FAILED tests/tidy/exempt.txt lists files that no longer exist; delete their lines: {' '.join(gone)}")
    added = sorted(added_exemptions())
    if added:
        print(f"FAILED tests/tidy/exempt.txt has new lines; delete them, and lint these files: {' '.join(added)}")
    failures += [" ".join(gone), " ".join(added)]
    print(f"{failures.count('')} passed, {len(failures) - failures.count('')} failed")
    return 1 if any(failures) else 0


if __name__ == "__main__":
    sys.exit(main())
