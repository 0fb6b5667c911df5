"""Runs the functions of a script in tests/interop or tests/packaging, which share what its main() has set up."""
import collections
import time
import traceback

from support.harness import Skip


def run_all(tests, parts):
    """Runs those of (name, function) whose name has one of the parts, or all, one by one. Returns the exit code."""
    counts = collections.Counter()
    for name, test in tests:
        if parts and not any(part in name for part in parts):
            continue
        begin, outcome, reason = time.monotonic(), "ok", ""
        try:
            test()
        except Skip as why:
            counts["SKIPPED"] += 1
            print(f"SKIPPED {name}: {why}", flush=True)
            continue
        except Exception:
            outcome, reason = "FAILED", traceback.format_exc()
        counts[outcome] += 1
        print(f"{outcome:7} {name} ({time.monotonic() - begin:.1f} s)\n{reason}".rstrip(), flush=True)
    skipped = f", {counts['SKIPPED']} skipped" if counts["SKIPPED"] else ""
    print(f"{counts['ok']} passed, {counts['FAILED']} failed{skipped}")
    return 1 if counts["FAILED"] or not counts["ok"] else 0
