#!/usr/bin/env python3
"""clang-tidy over src/ and over the C++ tests that exempt.txt does not list: what .clang-tidy asks for, as a test. Prints each finding with its place.

  tests/tidy/clang_tidy.py [--build DIR] [--all] [FILE ...]

Needs a configured build (compile_commands.json), not a built one. A file that passed is not looked at again until one of its
inputs changes: the file, the headers of this project that it includes, its flags, the checks, the tool, or the libraries of this machine. As a
compiler cache it serves every checkout of this user (~/.cache/weirhouse). --all looks again at everything.

All files of a room are read as one: most of the time goes into what they include, the checks over the system's headers above all.
"""
import argparse
import concurrent.futures
import glob
import hashlib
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
CPU_SECONDS_MAX = 600  # not wall-clock time: tests/run.sh runs this at idle priority


def read(path):
    with open(path, "rb") as f:
        return f.read()


def sources(endings=(".cc", ".c")):
    return [os.path.join(ROOT, name) for name in project_files() if name.startswith(("src/", "tests/")) and name.endswith(endings)]


def wanted(inputs, commands):
    """The sources that are not exempt, and an exempt one for each header that none of those includes."""
    files = [p for p in sources() if shown(p) not in EXEMPT]
    reached = set().union(*map(inputs.reached, files))
    for header in sources((".h",)):
        if shown(header) not in EXEMPT and header not in reached:
            files += [p for p in sources() if p in commands and header in inputs.reached(p)][:1]
    return sorted(set(files))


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


class Inputs:
    """The key of a file: a hash over everything that the tool's answer depends on."""

    def __init__(self):
        self.includes = {}  # file -> the files of this project that it includes
        self.digests = {}
        version = subprocess.run([TOOL, "--version"], capture_output=True).stdout
        # These stand for the headers of libraries. Installing any other package must not make every file be checked again.
        packages = subprocess.run(["dpkg-query", "-W", "-f", "${Package} ${Version}\n", "*-dev", "catch2", TOOL], capture_output=True).stdout
        packages = b"\n".join(line for line in packages.split(b"\n") if not line.endswith(b" "))  # without a version: not installed
        self.common = [version, read(os.path.join(ROOT, ".clang-tidy")), read(os.path.abspath(__file__)), packages]

    def look(self, path):
        text = read(path)
        self.digests[path] = hashlib.sha256(text).digest()
        here = os.path.dirname(path)
        found = []
        for name in re.findall(rb'^\s*#\s*include\s*"([^"]+)"', text, re.M):
            name = name.decode()
            for candidate in (os.path.join(folder, name) for folder in (*GROUPS, here, TESTS)):
                if os.path.exists(candidate):
                    found.append(os.path.realpath(candidate))
                    break
        self.includes[path] = found

    def reached(self, path):
        seen = set()
        waiting = [path]
        while waiting:
            file = waiting.pop()
            if file in seen:
                continue
            seen.add(file)
            if file not in self.includes:
                self.look(file)
            waiting += self.includes[file]
        return seen

    def key(self, path, flags):
        total = hashlib.sha256()
        for part in self.common + [repr(flags).encode()]:
            total.update(hashlib.sha256(part).digest())
        for file in sorted(self.reached(path)):
            total.update(f"{shown(file)}\0{shown(file) in EXEMPT}".encode() + self.digests[file])
        return total.hexdigest()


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


KEYS_MAX = 8  # a file: as many checkouts, or edits taken back, are remembered


def load(record):
    """What passed before: file -> its last keys. A few a file, and only files that are there, so it cannot grow."""
    try:
        with open(record, encoding="utf-8") as f:
            passed = json.load(f)
        present = {shown(p) for p in sources()}
        return {name: [str(key) for key in keys] for name, keys in passed.items() if name in present}
    except (OSError, ValueError, AttributeError, TypeError):
        return {}


def save(record, passed):
    os.makedirs(os.path.dirname(record), exist_ok=True)
    with open(record + ".new", "w", encoding="utf-8") as f:
        json.dump(passed, f, indent=0, sort_keys=True)
    os.replace(record + ".new", record)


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
    parser.add_argument("--build", default=None, help="a configured build directory (default: fuzz, asan or release of build/)")
    parser.add_argument("--all", action="store_true", help="look again at what passed before")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("files", nargs="*")
    arguments = parser.parse_args()

    if shutil.which(TOOL) is None:
        print(f"SKIPPED clang-tidy: {TOOL} is not installed (packaging/install-deps.sh --tests installs it)")
        print("0 passed, 0 failed, 1 skipped")
        return 0
    builds = [arguments.build] if arguments.build else [os.path.join(ROOT, "build", p) for p in ("fuzz", "asan", "release")]
    build = next((b for b in builds if os.path.exists(os.path.join(b, "compile_commands.json"))), None)
    if build is None:
        print(f"no compile_commands.json in {', '.join(builds)}: run cmake --preset release first")
        print("0 passed, 1 failed")
        return 1

    commands = compile_commands(build)
    inputs = Inputs()
    files = [os.path.realpath(f) for f in arguments.files] or wanted(inputs, commands)
    absent = [f for f in files if not os.path.isfile(f)]
    if absent:
        print(f"no such file: {', '.join(absent)}", file=sys.stderr)
        return 2
    # Which build it was does not matter, what its flags say does.
    keys = {p: inputs.key(p, [flag.replace(os.path.abspath(build), "BUILD").replace(ROOT, "ROOT") for flag in commands[p][1]])
            for p in files if p in commands}
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.join(os.path.expanduser("~"), ".cache")
    record = os.path.join(cache, "weirhouse", "clang-tidy.json")
    passed_before = load(record)
    todo = [p for p in keys if arguments.all or keys[p] not in passed_before.get(shown(p), [])]
    print(f"{len(todo)} of {len(files)} files to check, {arguments.jobs} at a time", flush=True)

    failed = {p: [f"{shown(p)}:1: is not built: {os.path.relpath(build, ROOT)}/compile_commands.json does not know it"]
              for p in files if p not in commands}
    seconds_of = {}

    def on_result(paths, findings, seconds):
        seconds_of[shown(paths[0]) + (f" and {len(paths) - 1} more" if len(paths) > 1 else "")] = seconds
        for path in paths:
            others = [key for key in passed_before.get(shown(path), []) if key != keys[path]]
            passed_before[shown(path)] = others if findings else [keys[path], *others][:KEYS_MAX]
        for finding in findings:  # in a header: the first that includes it is to blame
            name = finding.split(":", 1)[0]
            failed.setdefault(next((p for p in paths if shown(p) == name), paths[0]), []).append(finding)
        save(record, passed_before)  # at once: an interrupted run is not lost

    check_all(todo, commands, arguments.jobs, on_result)
    for finding in sorted({f for findings in failed.values() for f in findings}, key=place):
        print(finding)
    if seconds_of:
        slowest = sorted(seconds_of, key=seconds_of.get, reverse=True)[:3]
        print("slowest: " + ", ".join(f"{name} {seconds_of[name]:.1f} s" for name in slowest))
    print(f"{len(files) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
