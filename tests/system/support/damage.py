"""What a server says of damaged files, in a scrub or when it refuses to start."""
import subprocess

from support import harness
from support.harness import PATIENCE, wait_for


def scrub(node, *words):
    assert node.cli("node", "scrub", *words).returncode == 0
    wait_for(lambda: node.sql("SELECT max(scrubbing) FROM sys.nodes")[0][0] in (0, False), "the scrub ends")


def refusal(data):
    start = subprocess.run([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"], capture_output=True,
                           text=True, timeout=PATIENCE)
    assert start.returncode == 74, start
    return start.stderr
