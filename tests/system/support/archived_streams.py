"""A stream that is filled and archived, and a start that must be refused."""
import os
import subprocess

from support import harness
from support.archives import wait_for_state
from support.harness import PATIENCE
from support.three_nodes import FAULTS_SOURCE, STREAM, VIEW, events

COUNT = "SELECT count(*) FROM s"
DAY = 86_400


def begin(vault, server, count=10):
    """The stream s and its view get into the log after the first base."""
    wait_for_state(server, "running")
    server.sql(STREAM)
    server.sql(VIEW.format("v"))
    send(server, range(count))
    vault.wait_for(server)


def send(server, numbers, compressible=True):
    status, answer = server.post("s", events(numbers, compressible))
    assert (status, answer.get("accepted")) == (200, len(numbers)), answer


def ahead(vault, days):
    return {"LD_PRELOAD": harness.preloaded(vault.folder, FAULTS_SOURCE), "WEIR_TEST_SECONDS_AHEAD": str(days * DAY)}


def refused_start(data, env=None):
    done = subprocess.run([harness.WEIR, "serve", "--data", data + "/d", "--http", "127.0.0.1:0"], text=True,
                          capture_output=True, timeout=PATIENCE, env=dict(os.environ, **(env or {})))
    assert done.returncode != 0, done
    return done.stderr
