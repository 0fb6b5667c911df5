"""weir doctor: a whole directory is found whole, and each kind of damage is found, named, and does not stop the other checks."""
import glob
import json
import os
import re
import shutil
import signal
import sqlite3
import struct
import subprocess
import tempfile

import pytest

from support import harness
from support.disks import diagnosis, doctor
from support.harness import Server

VIEW = "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY window_start LATENESS 0s"


def failed(data):
    return sorted(name for name, check in diagnosis(data).items() if check["result"] == "failed")


def flip(path, at):
    """Turns one bit of a file, `at` of the way through it."""
    with open(path, "r+b") as file:
        place = int(os.path.getsize(path) * at)
        file.seek(place)
        byte = file.read(1)[0]
        file.seek(place)
        file.write(bytes([byte ^ 0x10]))


def change_rows(path, statement):
    """Changes view.db as a bug would: its pages keep valid checksums."""
    database = sqlite3.connect(path)
    database.execute(statement)
    database.commit()
    database.close()
    with open(path, "r+b") as file:
        for number in range(os.path.getsize(path) // 4096):
            first, second = number + 1, 0
            for one, other in struct.iter_unpack("<II", file.read(4088)):
                first = (first + one + second) & 0xffffffff
                second = (second + other + first) & 0xffffffff
            file.seek(number * 4096 + 4088)
            file.write(struct.pack(">II", first, second))


def filled(folder):
    """A data directory with everything in it, of a server that stopped in peace."""
    with Server(data=folder) as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 2 BY id")
        server.sql(VIEW)
        for batch in range(3):
            server.post("s", "".join('{"id":"%d","ts":"2025-01-01T%02d:00:00Z","pad":"%s"}\n' % (n, n % 24, harness.noise(30, n)) for n in range(batch * 900, batch * 900 + 1000)) + "broken\n")
        assert server.stop() == 0
    return os.path.join(folder, "d")


def test_doctor_finds_a_whole_directory_whole_and_leaves_it_so():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        found = diagnosis(data)
        assert all(check["result"] == "ok" and "advice" not in check for check in found.values()), found
        assert set(found) == {"identity", "write-ahead log", "checkpoint", "segments of s", "indexes of s", "journal of s", "dedup runs of s", "database", "parts", "SQLite", "tables",
                              "view v"}, list(found)
        assert found["segments of s"]["found"].startswith("2,800 events, 3 dead letters"), found
        assert found["dedup runs of s"]["found"].startswith("2,800 ids"), found
        assert found["view v"]["found"] == "24 rows recomputed from 2,800 events", found
        ran = doctor(data)
        assert ran.returncode == 0 and ran.stderr == "all is well\n" and "segments of s" in ran.stdout, ran
        with Server(data=folder) as server:
            assert server.sql("SELECT count(*) FROM s") == [[2800]]
            # A server holds it: no check, and says which process.
            ran = doctor(data)
            assert ran.returncode == 6 and str(server.pid()) in ran.stderr and "stop the server first" in ran.stderr, ran
            server.post("s", '{"id":"after","ts":"2025-01-01T00:00:00Z"}\n')
            server.kill()
        # What a server that was killed leaves is whole too.
        assert failed(data) == []


def test_a_directory_that_lost_all_but_its_identity_is_not_taken_for_a_new_one():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with Server(data=folder) as server:
            assert "data_missing" not in open(server.log.name).read()
            server.post("s", '{"id":"1"}')
            assert server.stop() == 0
        data = os.path.join(folder, "d")
        for part in ("wal", "shards"):
            shutil.rmtree(os.path.join(data, part))
        ran = doctor(data)
        assert ran.returncode == 0 and "restore the folder from a backup" in ran.stderr, ran
        with Server(data=folder) as server:
            assert "data_missing" in open(server.log.name).read()


def bytes_below(folder):
    """Every file and folder, with what it holds."""
    paths = glob.glob(folder + "/**", recursive=True, include_hidden=True)
    return {path: open(path, "rb").read() if os.path.isfile(path) else None for path in paths}


def who_looks(data):
    """All commands that only look into a data directory."""
    segment = max(glob.glob(data + "/shards/0/streams/*/p*/*.log"), key=os.path.getsize)
    return [["doctor", "--data", data], *(["inspect", kind, "--data", data] for kind in ("wal", "checkpoint", "state")), ["inspect", "segment", segment]]


@pytest.mark.costly
def test_who_looks_changes_no_byte():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        stopped, killed, temporary = filled(folder), os.path.join(folder, "killed", "d"), os.path.join(folder, "temporary")
        os.mkdir(temporary)
        shutil.copytree(stopped, killed)
        with Server(data=os.path.dirname(killed)) as server:
            server.post("s", '{"id":"after","ts":"2025-01-01T00:00:00Z"}\n')
            assert server.sql("SELECT count(*) FROM s") == [[2801]]
            server.kill()
        for data in (stopped, killed):
            before = bytes_below(data)
            for words in who_looks(data):
                ran = subprocess.run([harness.WEIR, *words], capture_output=True, text=True, timeout=120, env=dict(os.environ, TMPDIR=temporary))
                assert ran.returncode == 0, ran
                after = bytes_below(data)
                assert before == after, (words, [path for path in {**before, **after} if before.get(path, "") != after.get(path, "")])
                assert os.listdir(temporary) == [], words


def test_who_looks_needs_no_disk_that_can_be_written_to():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        mount = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@"', data]
        if subprocess.run([*mount, "true"], capture_output=True).returncode != 0:
            raise harness.Skip("nothing may be mounted here")
        for words in who_looks(data):
            ran = subprocess.run([*mount, harness.WEIR, *words], capture_output=True, text=True, timeout=120)
            assert ran.returncode == 0, ran


def test_who_may_not_look_is_not_told_to_give_up_the_data():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        no_privilege = ["setpriv", "--inh-caps=-all", "--bounding-set=-all"] if os.geteuid() == 0 else []

        def advice(*words, **variables):
            ran = subprocess.run([*no_privilege, harness.WEIR, *words, "--data", data], capture_output=True, text=True, timeout=120, env=dict(os.environ, **variables))
            assert ran.returncode == 1, ran
            return set(re.findall("^  try: (.*)", ran.stderr, re.M))

        for words in (["doctor"], ["inspect", "checkpoint"]):
            assert advice(*words, TMPDIR=folder + "/none") == {"set TMPDIR to a folder that can be written to"}, words
        for path in (data + "/shards/0/state/data.mdb", data):
            os.chmod(path, 0)
            for words in (["doctor"], ["inspect", "checkpoint"]):
                assert advice(*words) == {"run this as the user that owns the data directory"}, (path, words)
        os.chmod(data, 0o700)


def test_a_full_folder_for_copies_is_told_from_damage():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data, temporary = filled(folder), os.path.join(folder, "temporary")
        os.mkdir(temporary)
        mount = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", 'mount -t tmpfs -o size="$0" tmpfs "$TMPDIR" && exec "$@"']
        environment = dict(os.environ, TMPDIR=temporary)
        if subprocess.run([*mount, "4096", "true"], capture_output=True, env=environment).returncode != 0:
            raise harness.Skip("nothing may be mounted here")
        # The page that is missing is the one for LMDB's locks: behind the copied identity, and behind a page of locks, the
        # copied database and SQLite's index, when a view is recomputed.
        for room in (4096, 2 * 4096 + os.path.getsize(data + "/shards/0/view.db") + 32768):
            ran = subprocess.run([*mount, str(room), harness.WEIR, "doctor", "--data", data], capture_output=True, text=True, timeout=120, env=environment)
            assert ran.returncode == 1 and "the state store's lock file: No space left on device" in ran.stderr, ran
            assert set(re.findall("^  try: (.*)", ran.stderr, re.M)) == {"set TMPDIR to a folder with more free space"}, ran


def test_doctor_that_is_ended_leaves_no_copy():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data, temporary = os.path.join(folder, "d"), os.path.join(folder, "temporary")
        os.mkdir(data), os.mkdir(temporary)
        os.mkfifo(data + "/weir.identity")                      # a copy of it comes to no end
        for end in (signal.SIGTERM, signal.SIGKILL):
            looks = subprocess.Popen([harness.WEIR, "doctor", "--data", data], stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=dict(os.environ, TMPDIR=temporary))
            harness.wait_for(lambda: harness.children_of(looks.pid), "who removes its folder")
            assert len(os.listdir(temporary)) == 1
            looks.send_signal(end)
            assert looks.communicate(timeout=60) == (b"", b"") and looks.returncode == -end
            harness.wait_for(lambda: os.listdir(temporary) == [], "the end of its folder")


def test_an_event_that_can_be_saved_stays_where_it_is():
    """A byte of the last event's entry is damaged: neither who looks nor a start that refuses goes over it, so putting it back brings the event back."""
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with Server(data=folder) as server:
            for name in ("e1", "e2", "e3"):
                server.post("s", '{"id":"%s"}' % name)
            assert server.sql("SELECT count(*) FROM s") == [[3]]
            server.kill()
        data = os.path.join(folder, "d")
        path = data + "/wal/0.wal"
        at = open(path, "rb").read().rindex(b'{"id":"e3"}')

        def put(byte):
            with open(path, "r+b") as file:
                file.seek(at)
                file.write(byte)

        put(b"[")
        before = bytes_below(data)
        found = diagnosis(data)
        assert found["parts"]["result"] == "failed" and "which is already applied" in found["parts"]["found"], found
        assert path in found["end of the log"]["found"] and "keep a copy" in found["end of the log"]["advice"], found
        for words in who_looks(data):
            subprocess.run([harness.WEIR, *words], capture_output=True, timeout=120)
        assert bytes_below(data) == before
        start = subprocess.run([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"], capture_output=True, text=True, timeout=60)
        assert start.returncode == 74 and "which is already applied" in start.stderr, start
        after = bytes_below(data)
        before.pop(data + "/LOCK"), after.pop(data + "/LOCK")              # it tells which process had the folder last
        assert after == before, [name for name in {**before, **after} if before.get(name, "") != after.get(name, "")]
        put(b"{")
        with Server(data=folder) as server:
            assert server.sql("SELECT count(*) FROM s") == [[3]]
            server.post("s", '{"id":"e4"}')
            server.kill()                      # at once: perhaps nothing but the log knows of it
        at = open(path, "rb").read().rindex(b'{"id":"e4"}')
        put(b"[")
        end = diagnosis(data)["end of the log"]      # it was synced, so it is not torn
        assert end["result"] == "failed" and path in end["found"] and "keep a copy" in end["advice"], end


@pytest.mark.costly
def test_doctor_compares_the_tables_of_the_database_with_the_checkpoint():
    late = [{"id": str(n), "ts": "2025-01-%02dT00:00:00Z" % day} for n, day in enumerate((1, 2, 20, 1, 2))]
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with Server(data=folder) as server:
            server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1")
            server.sql(VIEW)
            for event in late:
                server.post("s", json.dumps(event))
            assert server.request("PUT", "/v1/queries/q", json.dumps({"sql": "SELECT 1"}))[0] < 300
            assert server.stop() == 0
        whole = os.path.join(folder, "d")
        assert failed(whole) == []
        database = sqlite3.connect(whole + "/shards/0/view.db")
        ids = {name: id for id, name in database.execute("SELECT id, name FROM _objects")}
        late_table = "l%d_%d" % (ids["v"] >> 48, ids["v"] & (1 << 48) - 1)
        assert database.execute(f"SELECT count(*) FROM {late_table}").fetchone()[0] == 2
        database.close()
        data = os.path.join(folder, "damaged")
        for change, wants in ((f"UPDATE _objects SET statement = 'garbage' WHERE id = {ids['s']}", {"tables": "_objects of s: statement is 'garbage', the checkpoint says 'CREATE STREAM"}),
                              (f"UPDATE _objects SET name = 'bccess' WHERE id = {ids['s']}", {"tables": "_objects of s: name is 'bccess', the checkpoint says 's'"}),
                              (f"DELETE FROM _objects WHERE id = {ids['v']}", {"tables": "_objects of v: the row is missing"}),
                              (f"INSERT INTO {late_table} VALUES (0, 1, 0, 0, '{{}}')", {"view v": "1 late row differs from the events: 1 in the view: the events do not produce this row"}),
                              (f"UPDATE {late_table} SET raw = '{{}}' WHERE \"offset\" = 3", {"view v": "partition 0, offset 3: its time or its bytes differ from the event's"}),
                              (f"DELETE FROM {late_table}", {"view v": "2 late rows differ from the events: partition 0, offset 3: the row is missing in the view"}),
                              ("UPDATE _views SET seen = 1, windowed = 1, late = 0", {"tables": "_views of v: seen is 1, the checkpoint says 5", "view v": "counters: seen is 1 in the view, 5 from the events"}),
                              ("UPDATE _counters SET duplicate = 5 WHERE stream > 0", {"tables": "_counters of s: duplicate is 5, the checkpoint says 0"}),
                              ("DELETE FROM _windows", {"view v": "it is not open in the view, but should be"}),
                              ("UPDATE _windows SET groups = 7", {"view v": "7 groups in the view, 1 from the events"}),
                              ("UPDATE _watermarks SET watermark = 7", {"tables": "_watermarks of v, partition 0: watermark is 7"}),
                              ("DELETE FROM _known_ids", {"tables": "_known_ids, s: the row is missing"}),
                              ("DELETE FROM _catalog_objects", {"tables": "name 'q': the row is missing"}),
                              ("UPDATE _journals SET state = x'00' WHERE stream > 0", {"tables": "_journals of s: state is 1 bytes"}),
                              ("UPDATE _ends SET start_offset = 100 WHERE partition = 0", {"tables": "start_offset is 100, the checkpoint says 0"})):
            shutil.copytree(whole, data)
            change_rows(data + "/shards/0/view.db", change)
            found = {name: check["found"] for name, check in diagnosis(data).items() if check["result"] == "failed"}
            assert set(found) == set(wants) and all(want in found[name] for name, want in wants.items()), (change, found)
            shutil.rmtree(data)


def test_doctor_names_what_is_damaged():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        whole = filled(folder)
        stream = [d for d in glob.glob(whole + "/shards/0/streams/*") if glob.glob(d + "/p1/*.log")][0][len(whole):]
        for pattern, want in ((stream + "/p1/*.log", "segments of s"), (stream + "/p0/*.idx", "indexes of s"), (stream + "/journal/*.jnl", "journal of s"),
                              (stream + "/dedup/*.dd", "dedup runs of s"), ("/weir.identity", "identity")):
            data = os.path.join(folder, "damaged")
            shutil.copytree(whole, data)
            path = [p for p in glob.glob(data + pattern) if os.path.getsize(p)][0]
            flip(path, 0.9)
            assert failed(data) == [want], (pattern, failed(data))
            ran = doctor(data)
            advice = {"indexes of s": "  try: remove that file", "dedup runs of s": "  try: leave that file"}.get(want, "  try: restore")
            assert ran.returncode == 1 and f"error: {want}: " in ran.stderr and advice in ran.stderr and "1 check failed" in ran.stderr, ran
            if want == "indexes of s":      # who does so hears that it was right
                os.remove(path)
                found = diagnosis(data)["indexes of s"]
                assert found["result"] == "ok" and "1 missing" in found["found"], found
            shutil.rmtree(data)


def test_advice_about_a_damaged_dedup_run_mends_it():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        resent = "".join('{"id":"%d","ts":"2025-01-01T00:00:00Z"}\n' % n for n in range(2800))
        for advice in ("leave that file: the server rebuilds its ids", "start a server"):
            for run in glob.glob(data + "/shards/0/streams/*/dedup/*.dd"):     # those that are not in use any more, too
                if advice == "start a server":
                    os.remove(run)
                else:
                    flip(run, 0.1)
            assert diagnosis(data)["dedup runs of s"]["advice"].startswith(advice), diagnosis(data)
            with Server(data=folder) as server:
                harness.wait_for(lambda: server.post("s", resent)[0] == 200, "the ids to be there again")
                assert server.post("s", resent)[1]["duplicates"] == 2800
                assert server.sql("SELECT count(*) FROM s") == [[2800]]
                assert server.stop() == 0
            assert failed(data) == []


def test_doctor_finds_what_a_start_refuses():
    """A part that is gone, or of another time, is whole by itself; doctor says what a start says of it."""
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        whole = filled(folder)
        older = os.path.join(folder, "older")
        shutil.copytree(whole, older)
        with Server(data=folder) as server:
            for n in range(20):
                server.post("s", '{"id":"later %d","ts":"2025-01-01T00:00:00Z"}\n' % n)
            assert server.stop() == 0
        data = os.path.join(folder, "damaged")
        for part in ("wal", "shards/0/view.db", "shards/0/state"):
            for is_gone in (True, False):
                shutil.copytree(whole, data)
                path = os.path.join(data, part)
                (shutil.rmtree if os.path.isdir(path) else os.remove)(path)
                if not is_gone:
                    (shutil.copytree if os.path.isdir(os.path.join(older, part)) else shutil.copy)(os.path.join(older, part), path)
                found = diagnosis(data)
                assert [name for name, check in found.items() if check["result"] == "failed"] == ["parts"], (part, is_gone, found)
                assert "lost or replaced by an older copy" in found["parts"]["found"] and "backup" in found["parts"]["advice"], found["parts"]
                start = subprocess.run([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"], capture_output=True, text=True, timeout=60)
                assert start.returncode == 74 and found["parts"]["found"] in start.stderr and found["parts"]["advice"] in start.stderr, (part, is_gone, start)
                shutil.rmtree(data)


def test_doctor_recomputes_views_and_names_the_row_that_differs():
    lines = harness.example_lines()
    views = {"plain": "SELECT window_start, status, count(*) AS n, sum(bytes) AS b, avg(bytes) AS a, count(DISTINCT user_id) AS u, "
                      "arg_max(path, bytes) AS top, approx_quantile(bytes, 0.9) AS p90 FROM TUMBLE(access, 1h) "
                      "WHERE status <> 500 GROUP BY window_start, status LATENESS 7d",
             "late": "SELECT window_start, count(*) AS n FROM TUMBLE(access, 10m) GROUP BY window_start LATENESS 0s",
             "having": "SELECT window_start, path, count(*) AS n FROM TUMBLE(access, 1d) GROUP BY window_start, path HAVING count(*) > 3",
             "final": "SELECT window_start, status, first(path) AS p, max(bytes) AS m, arg_min(user_id, bytes) AS u, "
                      "approx_quantile(bytes, 0.5) AS half FROM TUMBLE(access, 1h) GROUP BY window_start, status LATENESS 1d EMIT FINAL",
             "every": "SELECT window_start, count(*) AS n FROM TUMBLE(access, 1h) GROUP BY window_start EMIT CHANGES EVERY 1d"}
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        with Server(data=folder) as server:
            server.create_access()
            for name, query in list(views.items())[:3]:
                server.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            for at in range(0, len(lines), 997):
                server.post("access", b"\n".join(lines[at:at + 997]))
            for name, query in list(views.items())[3:]:                    # these are built
                server.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            server.sql("FLUSH final")
            server.sql("CREATE MATERIALIZED VIEW now AS SELECT window_start, count(*) AS n FROM TUMBLE(access, 1h) GROUP BY window_start FROM NOW")
            server.post("access", lines[5])
            assert server.stop() == 0
        data = os.path.join(folder, "d")
        found = diagnosis(data)
        assert "too small to have indexes" in found.pop("indexes of access")["found"]  # its batches are compressed
        assert all(check["result"] == "ok" for name, check in found.items() if name != "view now"), found
        assert found["view now"]["result"] == "skipped" and "FROM NOW" in found["view now"]["found"], found
        assert " rows recomputed from " in found["view late"]["found"], found["view late"]
        database = sqlite3.connect(data + "/shards/0/view.db")
        tables = {name: "v%d_%d" % (id >> 48, id & (1 << 48) - 1) for id, name in database.execute("SELECT id, name FROM _objects WHERE kind = 'view'")}
        database.close()
        for name, change, want in (("plain", "UPDATE {} SET c2 = c2 + 1 WHERE _k = (SELECT max(_k) FROM {})", "n is"),
                                   ("final", "UPDATE {} SET c2 = NULL WHERE _k = (SELECT min(_k) FROM {})", "p is NULL in the view"),
                                   ("late", "DELETE FROM {} WHERE _k = (SELECT min(_k) FROM {})", "the row is missing in the view, but the events produce it"),
                                   ("access_1h", "INSERT INTO {} SELECT CAST(_k || x'00' AS BLOB), c0, 999, c2, c3 FROM {} LIMIT 1", "status = 999: the view has the row, but the events do not produce it")):
            change_rows(data + "/shards/0/view.db", change.replace("{}", tables[name]))
            check = diagnosis(data)["view " + name]
            assert check["result"] == "failed" and want in check["found"] and "1 row of" in check["found"] and "window_start = 20" in check["found"], check
            assert "DROP and CREATE it" in check["advice"], check


def test_doctor_compares_views_of_an_altered_stream():
    """Not where DELAY changed under the view: by which one its events were late is nowhere to be read."""
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        filled(folder)

        def after(*statements):
            with Server(data=folder) as server:
                for statement in statements:
                    server.sql(statement)
                    server.post("s", '{"id":"%s","ts":"2025-01-01T03:00:00Z"}\n' % statement)
                assert server.stop() == 0
            return {name: (check["result"], check["found"]) for name, check in diagnosis(os.path.join(folder, "d")).items() if name.startswith("view ")}

        assert after("ALTER STREAM s ADD COLUMN more TEXT", "ALTER STREAM s SET RETAIN 90d") == {"view v": ("ok", "24 rows recomputed from 2,802 events")}
        found = after("ALTER STREAM s SET DELAY 1d", VIEW.replace("VIEW v", "VIEW w"), "ALTER STREAM s ADD COLUMN most TEXT")
        assert found["view v"][0] == "skipped" and "the DELAY that applied" in found["view v"][1], found
        assert found["view w"] == ("ok", "24 rows recomputed from 2,805 events"), found


def test_a_server_that_damage_ends_says_who_knows_more():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        # As a read of a mapped file that is damaged does, and what LMDB does when it understands one no more.
        for end, words in ((signal.SIGBUS, "reading memory that is not there"), (signal.SIGABRT, "a check that failed")):
            with Server(data=folder) as server:
                server.process.send_signal(end)
                assert server.process.wait(timeout=60) == -end
                assert f"error: {words} ended this process" in open(server.log.name).read()
                assert f"\n  try: weir doctor --data {data}\n" in open(server.log.name).read()
        with open(data + "/shards/0/state/data.mdb", "r+b") as file:
            file.write(b"\xa5" * 8192)
        start = subprocess.run([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"], capture_output=True, text=True, timeout=60)
        assert start.returncode == 74 and start.stderr.endswith(f"\n  try: weir doctor --data {data}\n"), start


def test_a_damaged_database_is_named():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        path = data + "/shards/0/view.db"
        with open(path, "r+b") as file:
            file.seek(100)                                      # behind the header, where the list of tables begins
            file.write(b"\xa5" * 3000)
        found = diagnosis(data)["database"]
        assert found["result"] == "failed" and found["found"] == path + ": database disk image is malformed", found
        start = subprocess.run([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"], capture_output=True, text=True, timeout=60)
        assert start.returncode == 74 and start.stderr == f"error: {path}: database disk image is malformed\n  try: weir doctor --data {data}\n", start


def test_a_damaged_state_store_is_named():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        path = data + "/shards/0/state/data.mdb"
        with open(path, "r+b") as file:
            whole = file.read()
            assert b"CREATE STREAM s" in whole
            file.seek(0)
            file.write(whole.replace(b"CREATE STREAM s", b"CREATE STREAM t"))
        found = diagnosis(data)["checkpoint"]
        assert found["result"] == "failed" and found["found"].startswith(path + ": "), found


@pytest.mark.slow
def test_a_database_that_was_cut_within_a_page_gives_no_wrong_answer():
    """After kill -9, when SQLite's log stands beside it and SQLite does not compare the file's length."""
    asked = ("SELECT received, stored FROM sys.counters", "SELECT window_start, n FROM v", "SELECT id, _append_time FROM s ORDER BY _partition, _offset")
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        filled(folder)
        with Server(data=folder) as server:
            server.post("other", '{"event_id":"a"}')
            want = [server.sql(sql) for sql in asked]
            server.kill()
            data = os.path.join(folder, "d")
            whole = os.path.join(folder, "whole")
            shutil.copytree(data, whole)
            path = data + "/shards/0/view.db"
            failures = 0
            for page in range(3, os.path.getsize(path) // 4096, 3):
                os.truncate(path, page * 4096 + 600)
                start = subprocess.Popen([harness.WEIR, "serve", "--data", data, "--http", "127.0.0.1:0"], stderr=subprocess.PIPE, text=True)
                said = ""
                while "ready in" not in said and (line := start.stderr.readline()):
                    said += line
                if "ready in" in said:
                    server.port = int(re.search(server.PORT, said).group(1))
                    for sql, rows in zip(asked, want):
                        status, _, answer = server.sql_answer(sql)
                        assert status == 500 or json.loads(answer)["rows"][:len(rows)] == rows, (page, sql, answer[:300], rows[:3])
                        failures += status == 500
                    start.kill()
                else:
                    failures += 1
                assert start.wait(timeout=60) in (-signal.SIGKILL, 74) and ("ready in" in said or "weir doctor" in said), (page, said)
                start.stderr.close()
                shutil.rmtree(data)
                shutil.copytree(whole, data)
            assert failures > 0


@pytest.mark.slow
def test_doctor_survives_cut_missing_and_foreign_files():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        whole = filled(folder)
        data = os.path.join(folder, "damaged")
        files = [p[len(whole):] for p in glob.glob(whole + "/**", recursive=True) if os.path.isfile(p) and not p.endswith(("LOCK", "lock.mdb", "-shm"))]
        assert len(files) > 8, files
        for path in files:
            for spoil in ("cut", "noise"):
                shutil.copytree(whole, data)
                size = os.path.getsize(data + path)
                with open(data + path, "r+b") as file:
                    if spoil == "cut":
                        file.truncate(size // 3)
                    else:
                        file.write(b"\xa5" * min(size, 8192))
                ran = doctor(data, "-o", "json")
                assert ran.returncode in (0, 1), (path, spoil, ran)
                found = {c["check"]: c["result"] for c in json.loads(ran.stdout)["checks"]}
                if path.endswith("data.mdb"):
                    assert found["checkpoint"] == "failed", (spoil, found)
                if path.endswith("view.db"):
                    assert found["database"] == "failed", (spoil, found)
                for what in [what for what in ("wal", "state", "checkpoint") if what in path or f"/{'state' if what == 'checkpoint' else what}/" in path]:
                    code, _, words = inspect(what, "--data", data)
                    assert code in (0, 1) and (code == 0 or words.startswith("error: ")), (path, spoil, what, code, words)
                shutil.rmtree(data)


def test_doctor_without_a_data_directory():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        for data in (folder, folder + "/none"):
            ran = doctor(data)
            assert ran.returncode == 5 and "is not a Weirhouse data directory" in ran.stderr, ran
        assert os.listdir(folder) == []


def inspect(*words):
    ran = subprocess.run([harness.WEIR, "inspect", *words, "-o", "ndjson"], capture_output=True, text=True, timeout=120)
    return ran.returncode, [json.loads(line) for line in ran.stdout.splitlines()], ran.stderr


def test_inspect_shows_what_is_inside():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = filled(folder)
        code, rows, _ = inspect("checkpoint", "--data", data)
        parts = {row["part"]: row["holds"] for row in rows}
        assert code == 0 and parts["stream"].startswith("s: CREATE STREAM") and "view" in parts and "partition 1" in parts, rows
        assert parts["dead letters"].startswith("offsets 0 to 2 in "), parts
        assert parts["stream"].endswith(" ON ERROR DEAD LETTER"), parts                  # to its end
        table = subprocess.run([harness.WEIR, "inspect", "checkpoint", "--data", data], capture_output=True, text=True, timeout=120)
        assert "s: CREATE STREAM" in table.stdout and "RETAIN" not in table.stdout, table
        code, rows, _ = inspect("state", "--data", data)
        assert code == 0 and {"applied", "stream", "view", "catalog", "operator state"} == {row["kind"] for row in rows}, rows
        with Server(data=folder) as server:
            server.post("s", '{"id":"after","ts":"2025-01-01T00:00:00Z"}\n')
            assert inspect("wal", "--data", data)[0] == 6
            server.kill()
        code, rows, _ = inspect("wal", "--data", data)
        assert code == 0 and any("1 event of" in row["brings"] for row in rows), rows
        indexes = [row["index"] for row in rows]
        assert indexes == sorted(set(indexes))
        segment = max(glob.glob(data + "/shards/0/streams/*/p*/*.log"), key=os.path.getsize)
        code, batches, _ = inspect("segment", segment)
        assert code == 0 and batches[0]["offset"] == 0 and all(b["checksum"] == "ok" for b in batches), batches
        for one, next_one in zip(batches, batches[1:]):
            assert one["offset"] + one["count"] == next_one["offset"] and one["position"] + one["bytes"] == next_one["position"]
        # Cut anywhere it shows the whole batches and says where it stopped.
        copy, size = os.path.join(folder, "cut.log"), os.path.getsize(segment)
        for at in range(0, size, max(1, size // 60)):
            shutil.copy(segment, copy)
            os.truncate(copy, at)
            code, some, words = inspect("segment", copy)
            whole = [b for b in batches if b["position"] + b["bytes"] <= at]
            assert some == whole, (at, some)
            is_end = at == sum(b["bytes"] for b in whole)
            assert code == (0 if is_end else 1) and (is_end or f"of {at}: " in words), (at, code, words)
        shutil.copy(segment, copy)
        flip(copy, 0.99)
        code, some, words = inspect("segment", copy)
        assert len(some) == len(batches) and some[-1]["checksum"] == "does not match", some
        assert code == 1 and f"byte {some[-1]['position']} of {size}: the batch's checksum does not match" in words, (code, words)
        # Of several the first is named, and those behind are shown.
        flip(copy, 0.01)
        code, some, words = inspect("segment", copy)
        assert code == 1 and len(some) == len(batches) and f"byte 0 of {size}: " in words, (code, some, words)
