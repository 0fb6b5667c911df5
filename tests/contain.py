#!/usr/bin/env python3
"""Runs one step of run.sh, and leaves none of its processes behind.

usage: contain.py TIMES NAME SECONDS COMMAND ...

The command is ended by SIGTERM, SIGINT or SIGHUP, and after SECONDS unless that is 0. The exit code is 124 at that
deadline, and otherwise the command's. The file TIMES gets a line with the seconds, the CPU seconds and NAME.

A command with a deadline gets its own TMPDIR, because a test that is ended cannot unmount or delete its disks.
"""
import contextlib
import ctypes
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
OUT_OF_TIME = 124
GRACE_SECONDS = 5
SIGNALS = {signal.SIGCHLD, signal.SIGALRM, signal.SIGTERM, signal.SIGINT, signal.SIGHUP}


def descendants() -> list[int]:
    """Parents come first, so a test is ended before it can report that its server has gone."""
    children: dict[int, list[int]] = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            parent = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1]
            children.setdefault(int(parent), []).append(int(pid))
    found = [os.getpid()]
    for one in found:
        found += children.pop(one, [])
    return found[1:]


def reap() -> dict[int, int]:
    """Returns the exit codes of the children that have ended, as a shell would give them."""
    codes = {}
    with contextlib.suppress(ChildProcessError):
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            code = os.waitstatus_to_exitcode(ended[1])
            codes[ended[0]] = code if code >= 0 else 128 - code
    return codes


def send(number: int) -> None:
    for pid in descendants():
        with contextlib.suppress(OSError):
            os.kill(pid, number)


def end_all() -> None:
    """SIGTERM comes first and only once: some processes clean up, such as the one that thaws a frozen disk."""
    send(signal.SIGTERM)
    began = time.monotonic()
    while left := descendants():
        waited = time.monotonic() - began
        if waited > 4 * GRACE_SECONDS:
            print(f"contain.py: these processes cannot be ended: {left}", file=sys.stderr)
            return
        if waited > GRACE_SECONDS:
            send(signal.SIGKILL)
        signal.sigtimedwait({signal.SIGCHLD}, 0.1)
        reap()


def mounts_below(folder: str) -> list[str]:
    points = [line.split()[1] for line in Path("/proc/self/mounts").read_text(errors="replace").splitlines()]
    return [point for line in points if (point := line.replace("\\040", " ")).startswith(folder + "/")]


@contextlib.contextmanager
def own_tmpdir() -> Iterator[None]:
    folder = os.environ["TMPDIR"] = os.path.realpath(tempfile.mkdtemp(prefix="weir"))
    os.chmod(folder, 0o1777)  # Some servers run as other users.
    yield
    for point in reversed(mounts_below(folder)):
        subprocess.run(["umount", "--lazy", point])
    if not mounts_below(folder):
        shutil.rmtree(folder, ignore_errors=True)


def run(command: list[str], seconds: int) -> int:
    # Orphans become children of this process, including servers that have left their session.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    awaited = {one for one in SIGNALS if signal.getsignal(one) != signal.SIG_IGN}  # nohup ignores SIGHUP
    signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
    child = os.posix_spawnp(command[0], command, os.environ, setsigmask=(), setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    signal.alarm(seconds)
    try:
        while (number := signal.sigwait(awaited)) == signal.SIGCHLD:
            if (code := reap().get(child)) is not None:
                return code
        return OUT_OF_TIME if number == signal.SIGALRM else 128 + number
    finally:
        end_all()


def main() -> int:
    if len(sys.argv) < 5:
        print(__doc__, file=sys.stderr)
        return 2
    times, name, seconds, *command = sys.argv[1:]
    began = time.monotonic()
    with own_tmpdir() if int(seconds) else contextlib.nullcontext():
        code = run(command, int(seconds))
    used = os.times()
    with open(times, "a") as file:
        print(f"{time.monotonic() - began:.1f}\t{used.children_user + used.children_system:.1f}\t{name}", file=file)
    return code


if __name__ == "__main__":
    sys.exit(main())
