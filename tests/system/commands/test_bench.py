"""System tests of `weir bench`: each measurement with a handful of events, on a node of its own."""
import json
import os
import signal
import subprocess
import tempfile

import pytest

from support.harness import WEIR, wait_for

EVERY = {"bench", "ok", "conditions", "bound_by"}
LOAD = EVERY | {"events_per_s", "mb_per_s", "p50_ms", "p99_ms", "cpu_ns_per_event", "rss_mb"}
KINDS = {
    "ingest": (LOAD, ["--events", "3000", "--batch", "100"]),
    "e2e": (LOAD | {"view_lag_p50_ms", "view_lag_p99_ms"}, ["--events", "3000", "--batch", "100"]),
    "sql": (EVERY | {"scans", "pages", "rss_mb"}, ["--events", "3000"]),
    "dedup": (LOAD | {"index_mb", "restart_ms"}, ["--events", "5000", "--batch", "500"]),
    "wal": (EVERY | {"sizes"}, ["--events", "5"]),
    "cluster": (LOAD | {"single_node", "ratio"}, ["--events", "3000", "--batch", "100"]),
    "nexmark": (LOAD | {"views", "scans"}, ["--events", "3000"]),
}


@pytest.mark.slow
def test_bench_of_each_kind_is_one_json_object_and_leaves_nothing():
    for kind, (members, words) in KINDS.items():
        with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
            ran = subprocess.run([WEIR, "bench", kind, "--json", "--dir", folder, *words], capture_output=True, text=True, timeout=120)
            assert ran.returncode == 0, f"{kind}: {ran.returncode} {ran.stderr}"
            read = json.loads(ran.stdout)
            assert read["bench"] == kind and read["ok"] is True, read
            assert members <= read.keys(), f"{kind} lacks {members - read.keys()}"
            assert read["conditions"]["cores"] == os.cpu_count(), read["conditions"]
            if kind == "cluster":
                assert (read["conditions"]["nodes"], read["single_node"]["conditions"]["nodes"]) == (3, 1), read
                assert abs(read["ratio"] - read["events_per_s"] / read["single_node"]["events_per_s"]) < 0.01, read
                assert {process["name"][:2] for process in read["processes"]} == {"n1", "n2", "n3"}, read
            assert os.listdir(folder) == [], f"{kind} left {os.listdir(folder)}"


def test_a_terminal_that_is_closed_ends_a_bench_and_its_folder():
    for words in (["ingest", "--events", "200000", "--rate", "1000"], ["wal", "--events", "20000000"]):
        with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
            bench = subprocess.Popen([WEIR, "bench", *words, "--dir", folder], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            wait_for(lambda: os.listdir(folder), "its folder")
            bench.send_signal(signal.SIGHUP)
            assert bench.wait(timeout=60) == 130, words
            assert os.listdir(folder) == []
