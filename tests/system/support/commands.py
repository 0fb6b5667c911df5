"""Runs `weir demo`, and `weir produce` with --follow or --declare."""
import contextlib
import json
import os
import re
import signal
import subprocess
import tempfile

from support import harness
from support.harness import WEIR, wait_for


class Demo:
    """`weir demo` with its standard error in a file."""

    def __init__(self, *words, env=None, prefix=()):
        self.folder = tempfile.mkdtemp(prefix="weir-test-")
        self.log_path = os.path.join(self.folder, "log")
        with open(self.log_path, "w") as log:
            self.process = subprocess.Popen([*prefix, WEIR, "demo", "--http", "127.0.0.1:0", *words],
                                            stdout=subprocess.PIPE, stderr=log,
                                            env=dict(os.environ, TMPDIR=self.folder, **(env or {})))
        try:
            wait_for(lambda: "Ctrl-C to stop" in self.log() or self.process.poll() is not None, "the demo's banner")
        except AssertionError:
            self.process.kill()  # or it would load the machine during all later tests
            raise

    def log(self):
        with open(self.log_path) as file:
            return file.read()

    def server(self):
        return re.search(r"http://127\.0\.0\.1:\d+", self.log()).group(0)

    def sql(self, statement):
        ran = subprocess.run([WEIR, "sql", "--server", self.server(), "-o", "json", statement], capture_output=True,
                             text=True, timeout=60)
        assert ran.returncode == 0, ran.stderr
        return json.loads(ran.stdout)["rows"]

    def processes(self):
        """Of the demo and all below it."""
        found = [self.process.pid]
        for pid in found:
            below = subprocess.run(["ps", "-o", "pid=", "--ppid", str(pid)], capture_output=True,
                                   text=True).stdout.split()
            found += [int(p) for p in below]
        return found

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(timeout=60)
        self.process.stdout.close()
        subprocess.run(["rm", "-rf", self.folder])


def append(path, text):
    with open(path, "ab") as file:
        file.write(text)


@contextlib.contextmanager
def following(url, folder, *words):
    """It ends with SIGKILL."""
    process = subprocess.Popen([harness.WEIR, "produce", "s", "--follow", *words, "--server", url],
                               env=dict(os.environ, XDG_STATE_HOME=folder), stderr=subprocess.PIPE, text=True)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def declare(server, stream, text, *options):
    told = server.cli("produce", stream, "--declare", *options, input=text.encode())
    assert told.returncode == 0, told.stderr
    return told.stderr.decode()
