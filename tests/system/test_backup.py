"""Backups of a running server: create, verify, restore."""
import glob
import json
import os
import shutil
import tempfile
import threading

import harness
from harness import Server, wait_for

STREAM = "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1d)"
VIEW = "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c FROM TUMBLE(s, 1m) GROUP BY window_start"


def batch(number):
    ids = range(number * 500, (number + 1) * 500)
    return "".join(json.dumps({"id": str(n), "n": n, "ts": 1_700_000_000_000 + n * 100}) + "\n" for n in ids)


def test_backup_under_load_has_what_was_acknowledged_before_it():
    with tempfile.TemporaryDirectory(prefix="weir-backup-") as folder, Server() as server:
        backup, restored = os.path.join(folder, "backup"), os.path.join(folder, "restored")
        server.sql(STREAM)
        server.sql(VIEW)
        stop, answers = threading.Event(), []

        def send():
            while not stop.is_set():
                answers.append(server.post("s", batch(len(answers)))[1]["accepted"])
        sender = threading.Thread(target=send)
        sender.start()
        wait_for(lambda: len(answers) > 20, "load", 30)
        before = sum(answers)
        created = server.cli("backup", "create", backup)
        stop.set()
        sender.join()
        assert created.returncode == 0, created
        assert server.cli("backup", "verify", backup).returncode == 0
        assert server.cli("backup", "create", backup).returncode == 6  # a backup is never overwritten
        assert os.listdir(os.path.join(server.data, "d", "shards", "0.outgoing")) == []

        data = os.path.join(restored, "d")
        done = server.cli("backup", "restore", backup, "--data", data)
        assert done.returncode == 0, done
        doctor = server.cli("doctor", "--data", data)
        assert doctor.returncode == 0, doctor
        with Server(restored) as second:
            [[count, highest]] = second.sql("SELECT count(*), max(n) FROM s")
            assert count >= before and highest == count - 1
            assert second.sql("SELECT sum(c) FROM v") == [[count]]
            assert second.post("s", batch(0))[1]["duplicates"] == 500
            assert second.post("s", batch(1_000_000))[1]["accepted"] == 500
        again = server.cli("backup", "restore", backup, "--data", data)
        assert again.returncode == 6 and b"holds the data of a node" in again.stderr, again
        assert server.cli("backup", "verify", backup).returncode == 0  # the restored node wrote to none of its files


def test_backup_that_is_interrupted_or_damaged_is_recognised():
    with tempfile.TemporaryDirectory(prefix="weir-backup-") as folder, Server() as server:
        backup, data = os.path.join(folder, "backup"), os.path.join(folder, "d")
        server.sql(STREAM)
        server.post("s", batch(0))
        assert server.cli("backup", "verify", backup).returncode == 5
        assert server.cli("backup", "create", backup).returncode == 0
        os.unlink(os.path.join(backup, "complete"))
        for words in (["verify", backup], ["restore", backup, "--data", data]):
            told = server.cli("backup", *words)
            assert told.returncode != 0 and b"was interrupted" in told.stderr, told
        assert server.cli("backup", "create", backup).returncode == 0

        good = shutil.copytree(backup, os.path.join(folder, "good"))
        segment = glob.glob(os.path.join(backup, "files", "streams", "*", "p0", "*.log"))[0]
        with open(segment, "r+b") as file:
            file.seek(100)
            file.write(b"\xff\xff")
        for words in (["verify", backup], ["restore", backup, "--data", data]):
            told = server.cli("backup", *words)
            assert told.returncode != 0 and os.path.basename(segment).encode() in told.stderr, told
        serve = server.cli("serve", "--data", data, "--http", "127.0.0.1:0")
        assert serve.returncode == 6 and b"weir backup restore" in serve.stderr, serve
        assert server.cli("backup", "restore", good, "--data", data).returncode == 0
        with harness.Server(folder) as second:
            assert second.sql("SELECT count(*) FROM s") == [[500]]
