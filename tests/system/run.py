#!/usr/bin/env python3
"""System tests: the real binary, real sockets, real files, real kills.

usage: run.py path/to/weir [--quick | --slow] [name-part ...]

Every test_*.py below this folder is a topic, every function test_* in it a test. --slow runs only the tests that
slow.txt lists, and --quick all others. Three tests run at a time, each in a process of its own.
"""
import collections
import glob
import importlib.util
import os
import signal
import sys
import tempfile
import time
import traceback

from support import harness

HERE = os.path.dirname(os.path.abspath(__file__))
AT_ONCE = 3  # A test waits for three quarters of its time.
ALONE = ("test_memory",)  # Topics whose tests need the machine to themselves.
OUTCOMES = ("ok", "FAILED", "SKIPPED")  # A test's process exits with the index of its outcome.


def load_topic(path):
    """The folders are not packages, because one named `kafka` would hide an installed package of that name."""
    spec = importlib.util.spec_from_file_location(os.path.basename(path)[:-3], path)
    topic = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(topic)
    return topic


def tests_of_all_topics():
    found = []
    for path in sorted(glob.glob(os.path.join(glob.escape(HERE), "**", "test_*.py"), recursive=True)):
        topic = load_topic(path)
        found += [(name, test) for name, test in vars(topic).items() if name.startswith("test_") and callable(test)]
    return found


def slow_names():
    with open(os.path.join(HERE, "slow.txt")) as lines:
        return {line.strip() for line in lines if line.strip() and not line.startswith("#")}


def named(tests, parts):
    return [(name, test) for name, test in tests if not parts or any(part in name for part in parts)]


def outcome_of(test):
    """Runs a test. Returns its outcome, and the reason if it did not pass."""
    try:
        test()
        return "ok", ""
    except harness.Skip as why:
        return "SKIPPED", str(why)
    except Exception:
        return "FAILED", traceback.format_exc()


def report(name, outcome, said, times):
    if outcome == "SKIPPED":
        print(f"SKIPPED {name}: {said.strip()}", flush=True)
    else:
        print(f"{outcome:7} {name} ({times})\n{said}".rstrip(), flush=True)


def summary(counts):
    """Prints the last line, and returns the exit code."""
    skipped = f", {counts['SKIPPED']} skipped" if counts["SKIPPED"] else ""
    print(f"{counts['ok']} passed, {counts['FAILED']} failed{skipped}")
    return 1 if counts["FAILED"] or not counts["ok"] else 0


def run_all(tests, parts):
    """Runs those of (name, function) whose name has one of the parts, or all, one by one. Returns the exit code."""
    counts = collections.Counter()
    for name, test in named(tests, parts):
        begin = time.monotonic()
        outcome, said = outcome_of(test)
        counts[outcome] += 1
        report(name, outcome, said, f"{time.monotonic() - begin:.1f} s")
    return summary(counts)


def start(test, output, reason):
    """Starts a process that runs the test. It prints to `output`, and writes to `reason` why the test did not pass.

    Returns its id.
    """
    pid = os.fork()
    if pid != 0:
        return pid
    outcome = "FAILED"
    try:
        for stream in sys.stdout, sys.stderr:
            os.dup2(output.fileno(), stream.fileno())
        outcome, said = outcome_of(test)
        print(said, file=reason, flush=True)
        sys.stdout.flush()
    finally:
        os._exit(OUTCOMES.index(outcome))  # A test that failed may have left threads that wait for ever.


def run_in_processes(tests, at_once):
    """Returns how many tests had each outcome. A test's CPU time includes that of the servers that it waited for."""
    counts = collections.Counter()
    waiting, running = collections.deque(tests), {}
    while waiting or running:
        while waiting and len(running) < at_once:
            name, test = waiting.popleft()
            output, reason = (tempfile.TemporaryFile("w+", errors="replace") for _ in range(2))
            running[start(test, output, reason)] = name, output, reason, time.monotonic()
        pid, status, used = os.wait4(-1, 0)
        name, output, reason, begin = running.pop(pid)
        outcome = dict(enumerate(OUTCOMES)).get(os.waitstatus_to_exitcode(status), "FAILED")
        counts[outcome] += 1
        with output, reason:
            output.seek(0)
            reason.seek(0)
            times = f"{time.monotonic() - begin:.1f} s, {used.ru_utime + used.ru_stime:.1f} CPU s"
            # The reason comes first, because the logs of three nodes would push it out of an excerpt.
            report(name, outcome, reason.read().lstrip() + output.read(), times)
    return counts


def main():
    words = [word for word in sys.argv[1:] if word not in ("--quick", "--slow")]
    if not words or any(word.startswith("-") for word in words):
        print(__doc__, file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(words[0])
    harness.PAUSE_MAX = 0.1
    # Under nohup the programs would inherit that this signal is ignored. A handler is not inherited.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    tests, slow = tests_of_all_topics(), slow_names()
    if gone := slow - {name for name, _ in tests}:
        print(f"slow.txt lists tests that do not exist: {' '.join(sorted(gone))}", file=sys.stderr)
        return 2
    tests = [(name, test) for name, test in named(tests, words[1:])
             if ("--quick" if name in slow else "--slow") not in sys.argv]
    alone = [(name, test) for name, test in tests if test.__module__ in ALONE]
    others = [one for one in tests if one not in alone]
    with tempfile.TemporaryDirectory(prefix="weir-run-") as harness.RUN_FOLDER:
        return summary(run_in_processes(others, AT_ONCE) + run_in_processes(alone, 1))


if __name__ == "__main__":
    sys.exit(main())
