"""Small disks that fill up, flipped bytes, and what `weir doctor` says of a data directory."""
import contextlib
import fcntl
import functools
import glob
import json
import os
import shutil
import subprocess
import tempfile

from support import harness
from support.harness import Skip, wait_for


@functools.cache
def wait_for_memory():
    """Small disks are in memory, so only one test for each 2 GB may have some. Its turn ends with its process."""
    if harness.RUN_FOLDER is None:
        return
    free_mb = int(subprocess.check_output([os.path.join(harness.ROOT, "packaging", "compile.sh"), "--free-mb"]))
    turns = os.open(os.path.join(harness.RUN_FOLDER, "disks"), os.O_RDWR | os.O_CREAT)
    for turn in range(1, free_mb // 2000):
        with contextlib.suppress(OSError):
            return fcntl.lockf(turns, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, turn)
    fcntl.lockf(turns, fcntl.LOCK_EX, 1, 0)


@contextlib.contextmanager
def small_disk(size):
    if os.geteuid() != 0:
        raise Skip("mounting a small file system needs root")
    wait_for_memory()
    point = tempfile.mkdtemp(prefix="weir-full-")
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=" + size, "tmpfs", point],
                      capture_output=True).returncode != 0:
        os.rmdir(point)
        raise Skip("cannot mount tmpfs here")
    try:
        yield point
    finally:
        subprocess.run(["umount", "-l", point])
        os.rmdir(point)


def fill(point):
    """Leaves no byte free. Returns what fills it."""
    ballast = os.path.join(point, "ballast")
    with open(ballast, "wb", buffering=0) as f:
        for piece in (1 << 20, 4096):
            try:
                while True:
                    f.write(b"\0" * piece)
            except OSError:
                pass
    return ballast


def free_mib(point):
    return shutil.disk_usage(point).free >> 20


def leave_free(point, mib):
    """On a disk of 400 MiB, growth is cut below 196 MiB. Ingest stops at 96, and wants a margin up to 146."""
    with open(os.path.join(point, "ballast"), "ab") as ballast:
        os.posix_fallocate(ballast.fileno(), ballast.tell(), max(free_mib(point) - mib, 1) << 20)


def is_allocated(reserve):
    """The file is empty while its blocks are allocated, and a kill at that moment leaves it so."""
    return os.path.exists(reserve) and os.path.getsize(reserve) == 32 << 20


def turned_away(server, stream):
    status, answer = server.post(stream, '{"event_id":"during"}')
    return status == 503 and answer["code"] == "disk_full"


def wait_until_full(server, stream="t"):
    """A request that does not fit is refused at once; the node as a whole is full at its next look at the disk."""
    wait_for(lambda: turned_away(server, stream) and server.request("GET", "/readyz")[0] == 503, "503 disk_full")


def flip(path, at=None):
    with open(path, "r+b") as file:
        file.seek(os.path.getsize(path) // 2 if at is None else at)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 1]))


def flip_text(path, text):
    with open(path, "rb") as file:
        flip(path, file.read().rindex(text) + 1)


def segments(data):
    """Of a stopped node. Where one has both forms, the plain one is read."""
    paths = sorted(glob.glob(data + "/shards/0/streams/*/p0/*.log*"), reverse=True)
    return sorted({path.removesuffix(".zst"): path for path in paths}.values())


def doctor(data, *words):
    return subprocess.run([harness.WEIR, "doctor", "--data", data, *words], capture_output=True, text=True, timeout=120)


def diagnosis(data):
    ran = doctor(data, "-o", "json")
    document = json.loads(ran.stdout)
    assert ran.returncode == (0 if document["healthy"] else 1), ran
    return {check["check"]: check for check in document["checks"]}
