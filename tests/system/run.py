#!/usr/bin/env python3
"""System tests: the real binary, real sockets, real files, real kills. usage: run.py path/to/weir [name-part ...]

Every test_*.py beside this file is a topic, every function test_* in it a test.
"""
import glob
import importlib
import os
import signal
import sys
import time
import traceback

import harness


def tests_of_all_topics():
    found = []
    for path in sorted(glob.glob(os.path.join(os.path.dirname(os.path.abspath(__file__)), "test_*.py"))):
        topic = importlib.import_module(os.path.basename(path)[:-3])
        found += [(name, test) for name, test in vars(topic).items() if name.startswith("test_") and callable(test)]
    return found


def run_all(tests, parts):
    """Runs those of (name, function) whose name has one of the parts, or all; returns the exit code."""
    passed = failed = skipped = 0
    tests = [(name, test) for name, test in tests if not parts or any(part in name for part in parts)]
    for name, test in tests:
        begin = time.monotonic()
        try:
            test()
            passed += 1
            print(f"ok      {name} ({time.monotonic() - begin:.1f} s)", flush=True)
        except harness.Skip as why:
            skipped += 1
            print(f"SKIPPED {name}: {why}", flush=True)
        except Exception:
            failed += 1
            print(f"FAILED  {name} ({time.monotonic() - begin:.1f} s)", flush=True)
            traceback.print_exc()
            sys.stdout.flush()
    print(f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
    return 1 if failed or not passed else 0


def main():
    if len(sys.argv) < 2:
        print(__doc__.split("\n")[0], file=sys.stderr)
        return 2
    harness.WEIR = os.path.abspath(sys.argv[1])
    # Under nohup the programs would inherit that this signal is ignored. A handler is not inherited.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    return run_all(tests_of_all_topics(), sys.argv[2:])


if __name__ == "__main__":
    code = main()
    sys.stdout.flush()
    os._exit(code)  # a test that failed may have left threads that wait for ever
