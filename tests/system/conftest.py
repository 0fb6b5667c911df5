"""How pytest runs the system tests: which program they test, in which order, and how many at a time."""
import contextlib
import fcntl
import gc
import os
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from xdist.scheduler import LoadScopeScheduling

pytest.register_assert_rewrite("support")

from support import harness  # noqa: E402
from support.caps import cap_all_servers  # noqa: E402
from support.hurry import hurry  # noqa: E402

DURATIONS = Path(__file__).with_name("durations.txt")
LONG_SECONDS = 10  # The order of shorter tests does not matter.


def pytest_addoption(parser):
    parser.addoption("--write-durations", action="store_true", help="update durations.txt with the tests of this run")


def pytest_configure(config):
    harness.WEIR = os.path.abspath(os.environ.get("WEIR") or os.path.join(harness.ROOT, "build", "release", "weir"))
    if not config.option.collectonly and not config.option.help and not os.access(harness.WEIR, os.X_OK):
        raise pytest.UsageError(f"{harness.WEIR} is no program. Build it, or name another one with WEIR=path/to/weir")
    harness.PAUSE_MAX = 0.1
    if hasattr(config, "workerinput"):
        harness.RUN_FOLDER = config.workerinput["run_folder"]
    else:
        folder = tempfile.TemporaryDirectory(prefix="weir-run-")
        config.add_cleanup(folder.cleanup)
        harness.RUN_FOLDER = folder.name
    # Under nohup the programs would inherit that this signal is ignored. A handler is not inherited.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_configure_node(node):
    node.workerinput["run_folder"] = harness.RUN_FOLDER


def pytest_xdist_auto_num_workers():
    return int(subprocess.check_output([os.path.join(harness.ROOT, "packaging", "compile.sh"), "--test-jobs"]))


class OneAtATime(LoadScopeScheduling):
    """xdist's own scheduler hands out long runs of tests, so one worker would get all the longest."""

    def _split_scope(self, nodeid):
        return nodeid


def pytest_xdist_make_scheduler(config, log):
    return OneAtATime(config, log)


def known_durations():
    """For each name, the seconds and the CPU seconds."""
    lines = (line.split() for line in DURATIONS.read_text().splitlines() if not line.startswith("#"))
    return {name: (int(seconds), int(cpu_seconds)) for seconds, cpu_seconds, name in lines}


def pytest_collection_modifyitems(items):
    """The longest come first, so that no core waits for one at the end."""
    known = known_durations()
    items.sort(key=lambda item: (not item.get_closest_marker("alone"), known.get(item.name, ())), reverse=True)


def pytest_collection_finish():
    with contextlib.suppress(ImportError):  # Many tests need it, and its import takes longer than they do.
        import psycopg  # noqa: F401
    gc.freeze()  # Otherwise each test's process would copy the memory of all collected tests.


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    with open(os.path.join(harness.RUN_FOLDER, "machine"), "a+") as machine:
        # Unlike flock(), this lock does not pass to the test's process, so nothing that a test leaves can hold it.
        fcntl.lockf(machine, fcntl.LOCK_EX if item.get_closest_marker("alone") else fcntl.LOCK_SH)
        yield


def pytest_runtest_setup(item):
    if item.get_closest_marker("hurried"):
        hurry()
    if item.get_closest_marker("capped"):
        cap_all_servers()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    report.cpu_seconds = sum(os.times()[:4])  # of the test's process, and of the servers that it has waited for


def name_of(report):
    return report.nodeid.rpartition("::")[2]


def write_durations(reports):
    known = known_durations() | {name_of(one): (round(one.duration), round(one.cpu_seconds)) for one in reports}
    rows = sorted(((*times, name) for name, times in known.items() if times[0] >= LONG_SECONDS), reverse=True)
    head = "# Seconds and CPU seconds of the longest tests, which run first. `pytest --write-durations` updates them.\n"
    DURATIONS.write_text(head + "".join("{:3} {:3} {}\n".format(*row) for row in rows))


def pytest_sessionfinish(session):
    """xdist can report success although an error of its own has swallowed the last tests."""
    config = session.config
    if hasattr(config, "workerinput") or config.option.collectonly or session.exitstatus != pytest.ExitCode.OK:
        return
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    ended = {one.nodeid for outcome in ("passed", "skipped", "xfailed") for one in reporter.getreports(outcome)}
    if len(ended) < session.testscollected:
        reporter.write_line(f"\nFAILED only {len(ended)} of {session.testscollected} tests have reported a result")
        session.exitstatus = pytest.ExitCode.INTERNAL_ERROR


def pytest_terminal_summary(terminalreporter, config):
    for report in terminalreporter.getreports("skipped"):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        terminalreporter.write_line(f"SKIPPED {name_of(report)}: {reason}")
    if config.option.write_durations:
        write_durations(terminalreporter.getreports("passed"))
