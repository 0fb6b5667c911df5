#!/usr/bin/env python3
"""clang-tidy over src/ and over the C++ tests that exempt.txt does not list: what .clang-tidy asks for, as a test. Prints each finding with its place.

  tests/tidy/clang_tidy.py [--build DIR] [--all] [FILE ...]

Needs a configured build (compile_commands.json), not a built one. It checks the files that have changed since the commit in
last-clean-pass.txt, and writes the present commit there if nothing is found. Commit that file now and then, so that later
runs are short. All files are checked with --all, without that commit, and after a change of .clang-tidy.

All files of a room are read as one: most of the time goes into what they include, the checks over the system's headers above all.
"""
import argparse
import concurrent.futures
import functools
import glob
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time

from lint import exempt_files, project_files

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
GROUPS = sorted(glob.glob(os.path.join(ROOT, "src", "*", "")))
TESTS = os.path.join(ROOT, "tests")
EXEMPT = exempt_files()
TOOL = "clang-tidy-14"
CPU_SECONDS_MAX = 600
LAST_CLEAN_PASS = os.path.join(TESTS, "tidy", "last-clean-pass.txt")


def read(path):
    with open(path, "rb") as f:
        return f.read()


def sources(endings=(".cc", ".c")):
    return [os.path.join(ROOT, name) for name in project_files() if name.startswith(("src/", "tests/")) and name.endswith(endings)]


def git(*words):
    """Returns the lines that git prints, or None if it fails."""
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True)
    return done.stdout.splitlines() if done.returncode == 0 else None


def changed_since(commit):
    """Returns the names of the C++ files that differ from that commit's. None stands for all."""
    names = git("diff", "--name-only", commit, "--")
    if names is None or ".clang-tidy" in names:
        return None
    return {name for name in names + git("ls-files", "--others", "--exclude-standard") if name.endswith((".cc", ".c", ".h"))}


def wanted(changed, commands):
    """Returns the changed sources that are not exempt, and another source for each such header that none of those includes."""
    def is_due(path):
        return shown(path) not in EXEMPT and (changed is None or shown(path) in changed)
    files = list(filter(is_due, sources()))
    covered = set().union(*map(reached, files))
    built = [p for p in sources() if p in commands]
    for header in filter(is_due, sources((".h",))):
        if header not in covered:
            for path in [p for p in built if header in reached(p)][:1]:
                files.append(path)
                covered |= reached(path)
    return sorted(files)


def own_flags(command):
    """What decides how the file is read: g++'s own options, warnings (their build judges them) and code generation go."""
    words = shlex.split(command)
    while words and not re.search(r"(\+\+|cc|clang)(-\d+)?$", words[0]):
        words.pop(0)  # a launcher such as ccache
    kept = [words[0]]
    skip = False
    for word in words[1:]:
        if skip or word in ("-o", "-MF", "-MT", "-MQ", "-c"):
            skip = not skip  # each has a word after it; of -c it is the file, which main() names again
        elif not re.match(r"-(W|fsanitize|fno-sanitize|M|g\d?$)", word):
            kept.append(word)
    return kept


def compile_commands(build):
    """file -> (folder, flags, unit) that the build compiles it with, by itself or included with its neighbours"""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        entries = json.load(f)
    found = {}
    for entry in entries:
        unit = os.path.realpath(os.path.join(entry["directory"], entry["file"]))
        members = [unit]
        if os.path.basename(os.path.dirname(unit)) == "Unity":
            members = [os.path.realpath(m.decode()) for m in re.findall(rb'#include "([^"]+)"', read(unit))]
        for file in members:
            found.setdefault(file, (entry["directory"], own_flags(entry["command"]), unit))
    return found


@functools.cache
def included(path):
    """Returns the files of this project that the file includes."""
    found = []
    for name in re.findall(rb'^\s*#\s*include\s*"([^"]+)"', read(path), re.M):
        candidates = (os.path.join(folder, name.decode()) for folder in (*GROUPS, os.path.dirname(path), TESTS))
        found += [os.path.realpath(candidate) for candidate in candidates if os.path.exists(candidate)][:1]
    return found


def reached(path):
    seen = set()
    waiting = [path]
    while waiting:
        file = waiting.pop()
        if file not in seen:
            seen.add(file)
            waiting += included(file)
    return seen


def shown(path):
    """A place of the source: a room's header is reached through a symlink in the build directory."""
    return os.path.relpath(os.path.realpath(path), ROOT)


def unit_file(paths, database):
    """What the tool reads: the file, or one made here that includes all of them."""
    if len(paths) == 1:
        return paths[0]
    name, ending = os.path.splitext(shown(paths[0]).replace("/", "_"))
    return os.path.join(database, f"{name}_and_more{ending}")


def check(paths, database):
    """-> (findings, seconds) of files that are read together. A finding is 'file:line: what'; a tool that stumbles is one as well."""
    started = time.monotonic()
    words = ["prlimit", f"--cpu={CPU_SECONDS_MAX}", TOOL, "-p", database, "--quiet", f"--config-file={os.path.join(ROOT, '.clang-tidy')}"]
    if len(paths) > 1:
        words.append("--checks=-bugprone-suspicious-include")
    done = subprocess.run([*words, unit_file(paths, database)], capture_output=True, text=True, errors="replace")
    path = paths[0]
    findings = []
    for line in done.stdout.split("\n"):
        match = re.match(r"(/[^:]+):(\d+):\d+: (?:error|warning): (.*?)(?:,-warnings-as-errors)?\]?$", line)
        if match:
            closed = "]" if "[" in match.group(3) else ""
            findings.append(f"{shown(match.group(1))}:{match.group(2)}: {match.group(3)}{closed}")
        elif re.match(r"error:", line):
            findings.append(f"{shown(path)}:1: {line[:300]}")
    if done.returncode != 0 and not findings:
        findings.append(f"{shown(path)}:1: {TOOL} ended with {done.returncode}: {(done.stderr or done.stdout).strip()[-300:]}")
    # An error of the compiler counts in an exempt file too: the checks may not have seen the rest.
    findings = [f for f in findings if f.split(":", 1)[0] not in EXEMPT or "clang-diagnostic-error" in f]
    return findings, time.monotonic() - started


def check_all(todo, commands, jobs, on_result):
    units = {}
    for path in todo:
        _, flags, unit = commands[path]
        # The include paths are a room's own, and the compiler a language's. Tests are read together only if they are compiled together.
        units.setdefault(unit if path.startswith(TESTS) else tuple(flags), []).append(path)
    # The longest first: no core waits for the last one.
    units = sorted(units.values(), key=lambda paths: sum(map(os.path.getsize, paths)), reverse=True)
    with tempfile.TemporaryDirectory() as database, concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        entries = []
        for paths in units:
            folder, flags, _ = commands[paths[0]]
            file = unit_file(paths, database)
            if len(paths) > 1:
                with open(file, "w", encoding="utf-8") as f:
                    f.writelines(f'#include "{path}"\n' for path in paths)
            entries.append({"directory": folder, "file": file, "arguments": flags + ["-c", file]})
        with open(os.path.join(database, "compile_commands.json"), "w", encoding="utf-8") as f:
            json.dump(entries, f)
        running = {pool.submit(check, paths, database): paths for paths in units}
        for future in concurrent.futures.as_completed(running):
            on_result(running[future], *future.result())


def place(finding):
    file, line = finding.split(":", 2)[:2]
    return file, int(line), finding


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=None, help="a configured build directory (default: fuzz, asan or debug of build/)")
    parser.add_argument("--all", action="store_true", help="also check the files that have not changed")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("files", nargs="*")
    arguments = parser.parse_args()

    if shutil.which(TOOL) is None:
        print(f"SKIPPED clang-tidy: {TOOL} is not installed (packaging/install-deps.sh --tests installs it)")
        print("0 passed, 0 failed, 1 skipped")
        return 0
    builds = [arguments.build] if arguments.build else [os.path.join(ROOT, "build", p) for p in ("fuzz", "asan", "debug")]
    build = next((b for b in builds if os.path.exists(os.path.join(b, "compile_commands.json"))), None)
    if build is None:
        print(f"no compile_commands.json in {', '.join(builds)}: run cmake --preset fuzz first")
        print("0 passed, 1 failed")
        return 1

    commands = compile_commands(build)
    last = None if arguments.all or not os.path.exists(LAST_CLEAN_PASS) else read(LAST_CLEAN_PASS).decode().strip()
    files = [os.path.realpath(f) for f in arguments.files] or wanted(changed_since(last) if last else None, commands)
    absent = [f for f in files if not os.path.isfile(f)]
    if absent:
        print(f"no such file: {', '.join(absent)}", file=sys.stderr)
        return 2
    todo = [p for p in files if p in commands]
    print(f"{len(todo)} files to check, {arguments.jobs} at a time", flush=True)

    failed = {p: [f"{shown(p)}:1: is not built: {os.path.relpath(build, ROOT)}/compile_commands.json does not know it"]
              for p in files if p not in commands}
    seconds_of = {}

    def on_result(paths, findings, seconds):
        seconds_of[shown(paths[0]) + (f" and {len(paths) - 1} more" if len(paths) > 1 else "")] = seconds
        for finding in findings:  # in a header: the first that includes it is to blame
            name = finding.split(":", 1)[0]
            failed.setdefault(next((p for p in paths if shown(p) == name), paths[0]), []).append(finding)

    check_all(todo, commands, arguments.jobs, on_result)
    for finding in sorted({f for findings in failed.values() for f in findings}, key=place):
        print(finding)
    if seconds_of:
        slowest = sorted(seconds_of, key=seconds_of.get, reverse=True)[:3]
        print("slowest: " + ", ".join(f"{name} {seconds_of[name]:.1f} s" for name in slowest))
    if files and not failed and not arguments.files and changed_since("HEAD") == set():
        with open(LAST_CLEAN_PASS, "w", encoding="utf-8") as f:
            print(*git("rev-parse", "HEAD"), file=f)
    print(f"{len(files) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
