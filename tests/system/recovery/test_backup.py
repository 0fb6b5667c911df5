"""Backups of a running server: create, verify, restore."""
import glob
import json
import os
import shutil
import tempfile
import threading

from support import harness
from support.calendars import DAY, Calendar
from support.harness import Server, wait_for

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
        wait_for(lambda: len(answers) > 20, "load")
        before = sum(answers)
        created = server.cli("backup", "create", backup)
        stop.set()
        sender.join()
        assert created.returncode == 0, created
        assert server.cli("backup", "verify", backup).returncode == 0
        assert server.cli("backup", "create", backup).returncode == 6  # a backup is never overwritten
        assert os.listdir(os.path.join(server.data, "d", "shards", "0.outgoing")) == []

        data = os.path.join(restored, "d")
        done = server.cli("backup", "restore", "--resume", backup, "--data", data)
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


def test_backup_that_is_restored_after_its_retain_is_on_hold_with_all_events():
    def restore(backup, name, *more):
        done = server.cli("backup", "restore", f"{folder}/{backup}", "--data", f"{folder}/{name}/d", *more)
        assert done.returncode == 0 and (b"is on hold" in done.stderr) == (not more), done
        return Server(f"{folder}/{name}", env=calendar.env)

    with tempfile.TemporaryDirectory(prefix="weir-backup-") as folder:
        calendar = Calendar(folder)
        with Server(env=calendar.env) as server:
            server.sql(STREAM + " RETAIN 7d")
            server.post("s", batch(0))
            assert server.cli("backup", "create", folder + "/old").returncode == 0
        calendar.skip(8 * DAY)
        with restore("old", "held") as held:
            assert held.cli("backup", "create", folder + "/of_held").returncode == 0
            with restore("of_held", "resumed", "--resume") as resumed:
                wait_for(lambda: resumed.sql("SELECT count(*) FROM s") == [[0]], "the events expire")
                assert resumed.post("s", batch(1))[0] == 200
            assert held.post("s", batch(1))[0] == 503
            listed = held.cli("archive", "resume")
            assert listed.returncode == 6 and b"loses its events" in listed.stdout, listed
            held.sql("ALTER STREAM s SET RETAIN 30d")
            assert held.cli("archive", "resume", "--yes").returncode == 0
            wait_for(lambda: held.post("s", batch(1))[0] == 200, "the end of the hold")
            assert held.sql("SELECT count(*) FROM s") == [[1000]]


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


def test_backup_touches_no_file_that_is_not_its_own():
    with tempfile.TemporaryDirectory(prefix="weir-backup-") as folder, Server() as server:
        server.post("t", '{"event_id":"1"}')
        documents = os.path.join(folder, "documents")
        os.mkdir(documents)
        for name in "report.pdf", "view.db":
            with open(os.path.join(documents, name), "w") as file:
                file.write("mine")
        cases = [("files", shutil.copytree), ("files", os.symlink), ("files/streams/0_9", os.symlink),
                 ("complete.tmp", lambda source, path: os.symlink(source + "/view.db", path))]
        for number, (is_interrupted, (path, put)) in enumerate((way, case) for way in (False, True) for case in cases):
            backup = os.path.join(folder, str(number))
            if is_interrupted:
                assert server.cli("backup", "create", backup).returncode == 0
                os.unlink(os.path.join(backup, "complete"))
                shutil.rmtree(os.path.join(backup, "files"))
            os.makedirs(os.path.dirname(os.path.join(backup, path)), exist_ok=True)
            put(documents, os.path.join(backup, path))
            refused = server.cli("backup", "create", backup)
            assert refused.returncode == 6 and b"choose a new folder" in refused.stderr, (path, refused)
            for place in [documents] + ([os.path.join(backup, path)] if path != "complete.tmp" else []):
                assert [open(name).read() for name in glob.glob(place + "/*")] == ["mine", "mine"]


def test_backup_restored_refuses_cursors_of_lost_events_and_says_where_to_resume():
    def read(server, cursor, more=""):
        status, _, body = server.request("GET", f"/v1/streams/s/events?limit=5000&from={cursor}{more}")
        return status, json.loads(body)

    with tempfile.TemporaryDirectory(prefix="weir-backup-") as folder:
        backup = os.path.join(folder, "backup")
        with Server() as server:
            server.sql(STREAM)
            server.sql(VIEW)
            server.post("s", batch(0))
            server.sql("SELECT count(*) FROM s")
            kept = read(server, "beginning")[1]["events"][-1]["cursor"]
            assert server.cli("backup", "create", backup).returncode == 0
            server.post("s", batch(1))
            server.sql("SELECT count(*) FROM s")
            lost = read(server, "beginning")[1]["next"]
            for name in "one", "two":
                assert server.cli("backup", "restore", "--resume", backup,
                                  "--data", f"{folder}/{name}/d").returncode == 0
        with Server(folder + "/one") as server:
            for number in 2, 3, 4:  # the new log grows past the old cursor
                server.post("s", batch(number))
            server.sql("SELECT count(*) FROM s")
            assert len(read(server, kept)[1]["events"]) == 1 + 1500
            status, refusal = read(server, lost)
            assert (status, refusal["log_changed"]) == (400, True), refusal
            for more in "", "&where=n%3E0":
                page = read(server, refusal["resume_from"], more)[1]
                assert sorted(event["value"]["n"] for event in page["events"]) == list(range(1000, 2500))
                assert page["next"].startswith("0.") and page["events"][0]["cursor"].startswith("0.")
                assert read(server, page["next"])[0] == 200
            for path, place in (f"streams/s/tail?from={lost}", refusal["resume_from"]), \
                               (f"views/v/tail?from={lost.rsplit(':', 1)[0]}", "beginning"):
                status, _, body = server.request("GET", "/v1/" + path)
                assert (status, json.loads(body)["resume_from"]) == (400, place)
        with Server(folder + "/two") as server:  # a log that it has never heard of
            assert read(server, page["next"])[1]["resume_from"] == "beginning"
