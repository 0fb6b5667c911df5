""".ci/run and tests/run.sh: the deadline, the order of the parts, and the build beside the tests."""
import os
import re
import shutil
import subprocess
import sys

import pytest

from support import harness
from support.harness import ROOT, Skip
from support.stand_ins import PASSES, Checkout

# Stays until it is ended, with a server that has its own session, no environment and no parent.
HANGS = """
mkfifo "$TOP/never"
(setsid env -i cat "$TOP/never" & echo $! >>"$TOP/pids")
echo $$ >>"$TOP/pids"
"""
WAITS = 'exec cat "$TOP/never"'
# Brings the deadline forward to this moment, so that the test does not depend on the speed of the machine.
DEADLINE_PASSES = """
pid=$$
until tr '\\0' '\\n' </proc/$pid/cmdline | grep -qx tests/contain.py; do pid=$(ps -o ppid= $pid | tr -d ' '); done
kill -ALRM $pid
"""
CTEST = """
mkdir -p "$2/Testing/Temporary" && touch "$2/Testing/Temporary/LastTest.log"
echo "100% tests passed, 0 tests failed out of 20"
"""
COLLECTS = '[ "$2" != --collect-only ] || { echo "a.py::test_one"; echo "b.py::test_two"; exit; }\n'
REQUIRED = 24  # tidy, lint, the system tests, the page's tests and ctest's 20
WITH_DEADLINE = ("tests/run.sh", "--ci", "--part", "slow", "--deadline", "4800")


def checkout(slow=PASSES):
    """All parts pass."""
    tree = Checkout()
    for name in "tests/tidy/tidy.py", "tests/tidy/lint.py", "tests/tidy/clang_tidy.py", "bin/node":
        tree.stand_in(name, PASSES)
    tree.stand_in("bin/pytest", COLLECTS + f'[ "${{*: -1}}" = slow ] || {{ {PASSES}; exit; }}\n{slow}')
    tree.env["PYTEST"] = tree.path("bin/pytest")
    tree.stand_in("bin/npm")
    tree.stand_in("bin/ctest", CTEST)
    tree.write("web-ui/package.json", "")
    for room in "platform/base", "platform/os", "engine/apply":
        tree.write(f"src/{room}/CMakeLists.txt", "")
    return tree


def alive(tree):
    return [pid for pid in tree.read("pids").split() if os.path.exists(f"/proc/{pid}")]


def summary(said):
    return re.findall(r"^ *\d+ s +\d+ CPU s  (.*)$", said, re.M)


@pytest.mark.costly
def test_ci_runs_all_and_the_linters_and_times_the_builds_apart():
    with checkout() as tree:
        code, said = tree.run(".ci/run")
        assert code == 0 and said.endswith(f"\n{REQUIRED + 1} passed, 0 failed\n") and "Left out" not in said, said
        assert "build of the unit tests" in summary(said), said
        assert [name for name in summary(said) if name != "build of the unit tests"] == [
            "lint", "build of weir", "system", "page", "unit", "clang-tidy"], said
        assert tree.calls("pytest")[-1].endswith(" -m not slow")


@pytest.mark.costly
def test_ci_plain_run_installs_less_and_says_what_it_left_out():
    with checkout() as tree:
        code, said = tree.run("tests/run.sh")
        assert code == 0 and tree.calls("install-deps.sh") == ["--basic-tests"] and not tree.calls("node"), said
        assert tree.calls("pytest")[-1].endswith(" -m not costly and not slow")
        assert "It left out 2 costly system tests and the page's tests. To run those too: tests/run.sh --all\n" in said
        assert said.endswith(" tests/run.sh --deep\n21 passed, 0 failed\n"), said
        code, said = tree.run("tests/run.sh", "--all")
        assert code == 0 and tree.calls("install-deps.sh")[-1] == "--tests" and tree.calls("node"), said
        assert tree.calls("pytest")[-1].endswith(" -m not slow") and "left out" not in said, said


def test_ci_and_the_weekly_workflow_together_run_all_of_deep():
    def words(path, pattern):
        with open(os.path.join(ROOT, path)) as file:
            return set(re.findall(r"[\w-]+", re.search(pattern, file.read(), re.M)[1]))

    weekly = words(".github/workflows/weekly.yml", r"part: \[(.*)\]")
    assert words("tests/run.sh", r"^deep=\((.*)\)") == words("tests/run.sh", r"--ci\) wanted=\((.*)\)") | weekly


@pytest.mark.costly
def test_ci_fails_if_a_test_ends_without_a_result():
    bodies = ['raise AssertionError(os.fsdecode(b"\\xff"))', "os._exit(0)", "os.kill(os.getppid(), 9)"]
    for body in bodies:
        with Checkout() as tree:
            for name in "conftest.py", "pytest.ini", "durations.txt":
                shutil.copy(os.path.join(ROOT, "tests", "system", name), tree.root)
            tree.write("test_it.py", f"import os\ndef test_first(): pass\ndef test_last(): {body}\n")
            code, said = tree.run(sys.executable, "-m", "pytest", "-n", "1", WEIR=harness.WEIR,
                                  PYTHONPATH=os.path.join(ROOT, "tests", "system"))
            assert code != 0 and "2 passed" not in said and re.search("^FAILED|crashed", said, re.M), said


@pytest.mark.costly
def test_ci_counts_what_pytest_reports():
    for script, want in [('echo "7 passed, 3 deselected in 61.20s (0:01:01)"', "7 passed, 0 failed"),
                         ('echo "2 failed, 7 passed, 1 skipped, 1 error in 0.50s"; exit 1', "7 passed, 3 failed"),
                         ('echo "7 passed in 0.50s"; exit 2', "7 passed, 1 failed"),
                         ('echo "no tests ran in 0.50s"; exit 5', "0 passed, 1 failed")]:
        with checkout(slow=script) as tree:
            code, said = tree.run("tests/run.sh", "--part", "slow")
            assert said.endswith(f"\n{want}\n") and (code == 0) == want.endswith(" 0 failed"), said


@pytest.mark.costly
def test_ci_ends_a_hanging_part_at_the_deadline_with_all_its_processes():
    with checkout(slow=HANGS + 'echo "ok      test_one"; echo "5 passed, 0 failed"' + DEADLINE_PASSES + WAITS) as tree:
        code, said = tree.run(*WITH_DEADLINE)
        assert code == 0 and "Left out: slow." in said, said
        assert said.endswith(f"\n{REQUIRED + 1} passed, 0 failed\n"), said
        assert not alive(tree) and not os.listdir(tree.path("tmp"))


def test_ci_deadline_comes_by_itself():
    with checkout(slow=HANGS + WAITS) as tree:
        code, said = tree.run("tests/run.sh", "--part", "slow", "--deadline", "2")
        assert code == 0 and "Left out: slow." in said and said.endswith("\n0 passed, 0 failed\n"), said


def test_ci_unmounts_the_disks_of_a_part_that_it_ends():
    if os.geteuid() != 0:
        raise Skip("mounting a small file system needs root")
    mounts = 'point=$(mktemp -d); mount -t tmpfs tmpfs "$point" && echo "$point" >"$TOP/mounted"; cd "$point"'
    with checkout(slow=HANGS + mounts + DEADLINE_PASSES + WAITS) as tree:
        _, said = tree.run("tests/run.sh", "--part", "slow", "--deadline", "4800")
        if not os.path.exists(tree.path("mounted")):
            raise Skip("cannot mount tmpfs here")
        point = tree.read("mounted").strip()
        lingers = subprocess.run(["umount", "--lazy", point], capture_output=True).returncode == 0
        assert not lingers and not os.path.exists(point), said


@pytest.mark.costly
def test_ci_counts_what_a_part_had_failed_before_the_deadline():
    # The deadline passes only once the run has the line.
    reports = 'echo "FAILED  test_one"; until grep -qs test_one "$TOP"/tmp/*/running; do :; done'
    with checkout(slow=HANGS + reports + DEADLINE_PASSES + WAITS) as tree:
        code, said = tree.run(*WITH_DEADLINE)
        assert code == 1 and "Left out: slow." in said and "slow: FAILED  test_one" in said, said
        assert said.endswith(f"\n{REQUIRED + 1} passed, 1 failed\n"), said


@pytest.mark.costly
def test_ci_fails_if_an_optional_part_fails():
    for script in 'echo "0 passed, 1 failed"; exit 1', "exit 124":
        with checkout(slow=script) as tree:
            code, said = tree.run("tests/run.sh", "--part", "slow", "--deadline", "4800")
            assert code == 1 and "Left out" not in said and said.endswith(" passed, 1 failed\n"), said


@pytest.mark.costly
def test_ci_runs_only_the_required_parts_after_the_deadline():
    with checkout() as tree:
        code, said = tree.run("tests/run.sh", "--ci", "--part", "asan-sim", "--deadline", "0")
        assert code == 0 and "Left out: clang-tidy asan-sim." in said, said
        assert said.endswith(f"\n{REQUIRED} passed, 0 failed\n"), said


def test_ci_stops_after_a_failed_linter():
    with checkout() as tree:
        tree.stand_in("tests/tidy/lint.py", 'echo "0 passed, 1 failed"; exit 1')
        code, said = tree.run(".ci/run")
        assert code == 1 and "Left out: system page unit clang-tidy." in said and not tree.calls("cmake"), said


def test_ci_compiles_the_unit_tests_beside_the_system_tests_and_never_twice_at_once():
    with checkout() as tree:
        os.mkfifo(tree.path("compiling"))
        tree.ninja(f"""
            [[ "$*" == *sim_test* ]] || exit 0
            exec 9>"$TOP/lock"
            flock -n 9 || exit 1
            [ ! -e "$TOP/pids" ] || exit 0
            {HANGS}
            nice >"$TOP/compiling"
            {WAITS}""")
        tree.stand_in("bin/pytest", COLLECTS + f'echo "priority $(cat "$TOP/compiling")"; {PASSES}')
        code, said = tree.run("tests/run.sh")
        assert code == 0 and "priority 19" in said and not alive(tree), said


def test_ci_finds_the_unit_tests_of_a_new_group():
    with checkout() as tree:
        tree.write("src/fresh/room/CMakeLists.txt", "")
        code, said = tree.run("tests/run.sh", "--part", "unit", "--part", "asan-storage")
        assert code == 0, said
        assert [re.findall(r"(\w+)_test", call) for call in tree.calls("ctest")] == [
            ["apply", "room", "base", "os", "sim"], ["room", "base", "os"]]
        assert tree.calls("ninja")[1].endswith(" engine_test fresh_test platform_test sim_test")
