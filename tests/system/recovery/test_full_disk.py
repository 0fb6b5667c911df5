"""A full disk always has a way out."""
import itertools
import json
import os
import signal
import subprocess

import pytest

from support.disks import fill, is_allocated, small_disk, turned_away, wait_until_full
from support.harness import Server, noise, wait_for

MIB = 1 << 20
EVENTS = "\n".join(json.dumps({"text": noise(65_000, n)}) for n in range(64))  # 4 MiB


def free_bytes(point: str) -> int:
    info = os.statvfs(point)
    return info.f_bavail * info.f_frsize


def spare_bytes(point: str) -> int:
    """The free bytes, and those of the reserve and the log, which can take freed space at once."""
    used = subprocess.run(["du", "-cB1", "weir.reserve", "wal"], cwd=point + "/d", capture_output=True).stdout
    return free_bytes(point) + int(used.split()[-2])


def prepare(server: Server, point: str, *names: str) -> None:
    for name in names:
        server.sql(f"CREATE STREAM {name} (text TEXT)")
        for _ in range(2):
            assert server.post(name, EVENTS)[0] == 200
        # A query waits only a few seconds for apply, and then answers with a warning.
        wait_for(lambda query=f"SELECT count(*) FROM {name}": server.sql(query) == [[128]], "its events")
    wait_for(lambda: is_allocated(os.path.join(point, "d", "weir.reserve")), "the reserve")


def test_full_disk_drop_and_retain_work_while_others_take_every_free_byte() -> None:
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "short", "gone", "kept")
        for statement in "DROP STREAM gone", "ALTER STREAM short SET RETAIN 1s":
            os.rename(fill(point), os.path.join(point, statement))
            wait_for(lambda: turned_away(server, "kept"), "503 disk_full")
            server.sql(statement)
            wait_for(lambda: free_bytes(point) >= 7 * MIB, "the room that it makes")
        server.kill()
        server.start()
        assert server.sql("SELECT name FROM sys.streams ORDER BY name") == [["kept"], ["short"]]
        assert server.sql("SELECT count(text) FROM kept UNION ALL SELECT count(*) FROM short") == [[128], [0]]


@pytest.mark.costly
@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_full_disk_drop_works_when_others_have_taken_what_the_reserve_gave_up(restarts: bool) -> None:
    def take_all() -> None:
        os.rename(fill(point), os.path.join(point, f"taken{next(numbers)}"))
    numbers = itertools.count()
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "gone", "kept")
        reserve = os.path.join(point, "d", "weir.reserve")
        for _ in range(2):  # each start gives up the reserve
            assert server.post("kept", '{"text": "to replay"}')[0] in (200, 503)
            server.kill()
            take_all()
            server.start()
            wait_for(lambda: os.path.exists(reserve) and os.path.getsize(reserve) >= 6 * MIB, "a part of the reserve")
            if not restarts:
                break
        take_all()
        folders = len(os.listdir(point + "/d/shards/0/streams"))
        server.sql("DROP STREAM gone")
        wait_for(lambda: len(os.listdir(point + "/d/shards/0/streams")) < folders, "the files of the stream to go")
        assert server.sql("SELECT count(text) FROM kept") == [[129]]


def test_full_disk_max_frees_the_open_segment() -> None:
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "before", "after", "kept")
        server.sql("ALTER STREAM before SET RETAIN 30d MAX 1MB")
        assert server.sql("SELECT count(*) FROM before") == [[128]]
        fill(point)
        wait_for(lambda: turned_away(server, "kept"), "503 disk_full")
        server.sql("ALTER STREAM after SET RETAIN 30d MAX 1MB")
        wait_for(lambda: free_bytes(point) >= 14 * MIB, "the room that it makes")
        server.kill()
        server.start()
        assert server.sql("SELECT name, events FROM sys.streams WHERE events > 0") == [["kept", 128]]


def test_full_disk_dead_letters_can_be_deleted() -> None:
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "kept")
        server.sql("CREATE STREAM strict (text INTEGER)")
        for _ in range(3):
            assert server.post("strict", EVENTS)[0] == 400
        wait_for(lambda: server.sql("SELECT count(*) FROM strict_dead_letters") == [[192]], "the dead letters")
        ballast = fill(point)
        os.truncate(ballast, os.path.getsize(ballast) - 80 * MIB)  # too little for events, enough for a rewrite
        wait_until_full(server, "kept")
        assert b"disk_full" in server.sql_answer("DELETE FROM kept WHERE true")[2]
        server.sql("DELETE FROM strict_dead_letters WHERE id = 7")
        wait_for(lambda: server.sql("SELECT count(*) FROM strict_dead_letters") == [[191]], "the rewrite")
        os.rename(ballast, ballast + ".first")
        fill(point)
        wait_until_full(server, "kept")  # the log has shrunk since the first time, so the node may have had room again
        before = spare_bytes(point)
        # On a full disk it waits for its purge until its time is up, and then says that this is not done yet.
        server.sql("DELETE FROM strict_dead_letters WHERE true", timeout_ms=10_000)
        wait_for(lambda: spare_bytes(point) - before >= 10 * MIB, "the room that it makes")
        server.kill()
        server.start()
        assert server.sql("SELECT count(*) FROM strict_dead_letters") == [[0]]


def test_full_disk_delete_works_or_says_why_not_after_the_alert() -> None:
    """The alert is an entry that queries cannot see while no byte is free."""
    with small_disk("320m") as point, Server(data=point, env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        for statement in ("CREATE STREAM strict (text INTEGER)", "CREATE TABLE t (k INTEGER PRIMARY KEY)",
                          "INSERT INTO t VALUES (1)"):
            server.sql(statement)
        assert server.post("strict", EVENTS)[0] == 400
        prepare(server, point, "kept")
        os.kill(server.pid(), signal.SIGSTOP)  # so that the alert comes after the last byte has gone
        fill(point)
        os.kill(server.pid(), signal.SIGCONT)
        wait_until_full(server, "kept")
        wait_for(lambda: b"is behind" in server.sql_answer("SELECT count(*) FROM t")[2], "an entry that waits")
        assert b"needs 16 MiB of free disk space" in server.sql_answer("DELETE FROM t WHERE k = 1")[2]
        server.sql("DELETE FROM strict_dead_letters WHERE true", timeout_ms=10_000)
        counts = "SELECT count(*) FROM strict_dead_letters UNION ALL SELECT count(*) FROM t"
        wait_for(lambda: server.sql(counts) == [[0], [1]], "the rewrite")


def test_full_disk_refuses_to_write_the_rows_of_a_table_again() -> None:
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "kept")
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)")
        fill(point)
        wait_until_full(server, "kept")
        for change in "ADD m INTEGER", "ALTER n TYPE TEXT":
            assert b"disk_full" in server.sql_answer("ALTER TABLE t " + change)[2]
        server.sql("ALTER TABLE t SET RETAIN 1d")


def test_full_disk_drop_works_without_inodes() -> None:
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "gone", "kept")
        info = os.statvfs(point)
        subprocess.run(["mount", "-o", f"remount,nr_inodes={info.f_files - info.f_ffree + 50}", point], check=True)
        with pytest.raises(OSError, match="No space left"):  # the server also creates and removes files
            for number in itertools.count():
                os.mkdir(os.path.join(point, str(number)))
        wait_for(lambda: turned_away(server, "kept"), "503 disk_full")
        before = free_bytes(point)
        server.sql("DROP STREAM gone")
        wait_for(lambda: free_bytes(point) >= before + 7 * MIB and os.statvfs(point).f_ffree > 0, "room")
        assert server.sql("SELECT count(text) FROM kept") == [[128]]


def test_full_disk_admission_counts_derived_streams() -> None:
    with small_disk("320m") as point, Server(data=point) as server:
        prepare(server, point, "s")
        for number in range(5):
            server.sql(f"CREATE STREAM d{number} AS SELECT text FROM {'d0' if number > 2 else 's'}")
            wait_for(lambda: server.sql_answer(f"SELECT 1 FROM d{number} LIMIT 1")[0] == 200, "its build")
        stored = 128
        while (answer := server.post("s", "\n".join([EVENTS] * 3)))[0] == 200:
            stored += answer[1]["accepted"]
        assert answer[1]["code"] == "disk_full" and stored > 128, answer
        wait_for(lambda: server.sql("SELECT count(*) FROM d4") == [[stored]], "all that was accepted")
        assert free_bytes(point) >= 16 * MIB
        server.sql("DROP STREAM d0 CASCADE")
