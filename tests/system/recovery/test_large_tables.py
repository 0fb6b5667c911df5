"""Kills, DELETE, damage, copies, backups and the archive, with a table that is larger than the caches."""
import contextlib
import hashlib
import http.client
import os
import random
import shutil
import sqlite3
import subprocess
import threading

import pytest

from support.archives import Vault
from support.damage import refusal
from support.deletions import ANN, check_doctor, files_with, send, wait_until_done
from support.disks import flip
from support.harness import PATIENCE, Server, wait_for
from support.three_nodes import Cluster

# The rows have 20 MB. With this setting, apply caches 12 MiB of rows, and SQLite 8 MiB of pages.
SMALL = {"WEIR_LIMITS_MEMORY": "64MiB"}
ROWS, CARDS = 20_000, 2_000
STATEMENTS = [
    "CREATE TABLE people (id INTEGER PRIMARY KEY, mail TEXT, n INTEGER, note TEXT)",
    "CREATE TABLE cards (id INTEGER PRIMARY KEY, person INTEGER)",
    "CREATE STREAM visits (person INTEGER, wanted INTEGER)",
    "CREATE STREAM seen AS SELECT v.wanted, p.n FROM visits v LEFT JOIN people p ON p.id = v.person",
    "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS people, sum(n) AS n FROM people",
    "CREATE MATERIALIZED VIEW holders AS SELECT c.id, p.mail, p.n FROM cards c JOIN people p ON p.id = c.person"]


def note_of(key, n):
    return hashlib.md5(f"{key} {n}".encode()).hexdigest() * 31


class People:
    """Changes the table, and knows what it and its readers must have."""

    def __init__(self, server):
        self.rows, self.visits, self.chance = {}, 0, random.Random(1)
        for statement in STATEMENTS:
            server.sql(statement)
        send(server, "cards", [{"id": k, "person": k * (ROWS // CARDS)} for k in range(CARDS)])
        for first in range(0, ROWS, 2000):
            self.put(server, range(first, first + 2000))

    def put(self, server, keys):
        changed = {k: (ANN if k % 100 == 0 else f"p{k}", self.chance.randrange(10**6)) for k in keys}
        rows = [{"id": k, "mail": mail, "n": n, "note": note_of(k, n)} for k, (mail, n) in changed.items()]
        assert send(server, "people", rows)["accepted"] == len(rows)
        self.rows.update(changed)

    def change(self, server, rounds=1):
        """Each visit says which row it must join."""
        for _ in range(rounds):
            keys = self.chance.sample(range(ROWS), 1100)
            send(server, "visits", [{"person": k, "wanted": self.rows.get(k, (0, None))[1]} for k in keys[::10]])
            self.visits += 110
            self.put(server, keys[:1000])
            send(server, "people", [{"id": k, "_deleted": True} for k in keys[1000:]])
            for k in keys[1000:]:
                self.rows.pop(k, None)

    def erase(self, server):
        server.sql(f"DELETE FROM people WHERE mail = '{ANN}' CASCADE")
        self.rows = {k: row for k, row in self.rows.items() if row[0] != ANN}

    def check(self, ask):
        rows = sorted(self.rows.items())
        assert ask("SELECT id, mail, n, substr(note, 961) FROM people ORDER BY id") == [
            [k, mail, n, note_of(k, n)[960:]] for k, (mail, n) in rows]
        assert ask("SELECT * FROM total") == [[len(rows), sum(n for _, (_, n) in rows)]]
        step = ROWS // CARDS
        assert ask("SELECT * FROM holders ORDER BY id") == [[k // step, *row] for k, row in rows if k % step == 0]
        assert ask("SELECT count(*), count(*) FILTER (WHERE n IS NOT wanted) FROM seen") == [[self.visits, 0]]


def asking(server):
    def ask(query):
        wait_for(lambda: "x-behind" not in server.sql_answer("SELECT count(*) FROM total")[1], "apply")
        return server.sql(query, max_rows=1_000_000)
    return ask


def wait_for_checkpoint(server):
    before = server.metric("weir_checkpoints_total")
    wait_for(lambda: server.metric("weir_checkpoints_total") > before, "a checkpoint")


@contextlib.contextmanager
def rewriting(server, people):
    """Writes rows as they are, so that each moment has the same rows, and the undo log is never empty."""
    is_over = threading.Event()
    rows = [{"id": k, "mail": mail, "n": n, "note": note_of(k, n)} for k, (mail, n) in list(people.rows.items())[::200]]

    def run():
        while not is_over.wait(0.02):
            send(server, "people", rows)
    sender = threading.Thread(target=run)
    sender.start()
    try:
        yield
    finally:
        is_over.set()
        sender.join()


def flip_all(path, text):
    with open(path, "rb") as file:
        data = file.read()
    at = data.index(text)
    while at >= 0:
        flip(path, at)
        at = data.find(text, at + 4096)


def cut_tail(path):
    os.truncate(path, os.path.getsize(path) * 9 // 10)


@pytest.mark.slow
def test_large_tables_survive_kills_and_keep_no_deleted_value():
    with Server(env=SMALL) as server:
        people = People(server)
        wait_for_checkpoint(server)
        for alters in False, True:
            people.change(server, 3)
            if alters:
                server.sql("ALTER TABLE people ADD COLUMN more INTEGER DEFAULT 7")
            people.change(server)
            server.sql("SELECT * FROM total")
            server.kill()
            server.start()
            people.check(asking(server))
        people.change(server)
        assert files_with(server)
        people.erase(server)
        server.kill()
        server.start()
        wait_until_done(server)
        assert files_with(server) == []
        people.check(asking(server))
        check_doctor(server)


@pytest.mark.slow
def test_large_tables_come_back_from_a_backup_and_from_the_archive():
    with Vault() as vault, Server(env=vault.env | SMALL) as server:
        people = People(server)
        people.change(server, 2)
        with rewriting(server, people):
            assert server.cli("backup", "create", vault.folder + "/backup").returncode == 0
        assert server.cli("backup", "verify", vault.folder + "/backup").returncode == 0
        restored = server.cli("backup", "restore", vault.folder + "/backup", "--data", vault.folder + "/b/d")
        assert restored.returncode == 0, restored
        with Server(vault.folder + "/b", env=SMALL) as copy:
            people.check(asking(copy))
            check_doctor(copy)
        people.change(server, 2)
        people.erase(server)
        vault.wait_for(server)
        server.sql("DROP TABLE people CASCADE")
        vault.wait_for(server)
        with Server(vault.restore("--to", vault.rows("drop")[0]["index"])[0], env=SMALL) as copy:
            people.check(asking(copy))
            wait_until_done(copy)
            assert files_with(copy) == []


def stop_when_shrunk(server):
    """Shrinking view.db moves pages, so it could meet damage and end the server before a query does."""
    path = server.data + "/d/shards/0/view.db"

    def is_idle():
        with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as rows:
            # A start begins an unfinished compaction anew. The compacted table has row ids, and so an index of keys.
            is_compacted = rows.execute("SELECT 1 FROM sqlite_schema WHERE name GLOB 'sqlite_autoindex_v*'").fetchall()
            return is_compacted and rows.execute("SELECT 1 FROM _dropped").fetchall() == []

    for _ in range(20):
        wait_for(is_idle, "the end of the upkeep")
        assert server.stop() == 0  # its checkpoint releases the rows that were kept for a rollback
        if os.path.getsize(path) < 32 << 20:
            return
        server.start()
        server.sql("SELECT sum(n) FROM people")
    raise AssertionError("view.db does not shrink")


@pytest.mark.costly
def test_large_tables_with_damage_give_no_wrong_row():
    with Server(env=SMALL) as server:
        people = People(server)
        people.check(asking(server))
        stop_when_shrunk(server)
        data = server.data + "/d"
        flip_all(data + "/shards/0/view.db", note_of(770, people.rows[770][1])[:64].encode())
        doctor = server.cli("doctor", "--data", data)
        assert doctor.returncode != 0 and b"view.db" in doctor.stdout + doctor.stderr, doctor
        server.start()
        status, _, body = server.sql_answer("SELECT sum(length(note)) FROM people")
        assert status == 500 and b"view.db" in body, body
        assert server.cli("backup", "create", server.data + "/backup").returncode != 0
        # The sum needs the old row, so apply cannot go on.
        with contextlib.suppress(OSError, http.client.HTTPException):
            server.post("people", '{"id":770,"n":1}')
        assert server.process.wait(PATIENCE) == 74
        assert "view.db" in refusal(data)


@pytest.mark.slow
def test_large_tables_are_right_or_refused_after_damage_to_what_a_start_rolls_back():
    with Server(env=SMALL) as server:
        people = People(server)
        wait_for_checkpoint(server)
        people.change(server, 3)
        server.sql("SELECT * FROM total")
        server.kill()
        data, whole, outcomes = server.data + "/d", server.data + "/whole", []
        os.rename(data, whole)
        for name, damage in ("view.db-wal", flip), ("view.db-wal", cut_tail), ("view.db", cut_tail), ("view.db", None):
            subprocess.run(["cp", "-a", "--sparse=always", whole, data], check=True)
            if damage:
                damage(f"{data}/shards/0/{name}")
            try:
                server.start()
                people.check(asking(server))
                outcomes.append("right")
            except AssertionError as error:
                assert "view.db" in str(error), (name, error)
                outcomes.append("refused")
            server.kill()
            shutil.rmtree(data)
        assert outcomes[-1] == "right", outcomes


@pytest.mark.slow
def test_large_tables_are_copied_to_a_wiped_and_a_damaged_node_and_erased_on_all():
    with Cluster(env=SMALL) as cluster:
        cluster.start()
        leader, wiped, damaged = cluster.roles()
        people = People(leader)
        people.change(leader)
        wiped.wipe()
        with rewriting(leader, people):
            wiped.start()
            wiped.wait_for_output("weir node replace")
            leader.command("node", "replace", wiped.name)
            cluster.wait_until_whole()
        assert "copy_installed" in wiped.output()
        people.check(cluster.same_rows)
        damaged.stop()
        key, (_, n) = min(people.rows.items())
        flip_all(os.path.join(damaged.dir, "shards/0/view.db"), note_of(key, n)[:64].encode())
        cluster.start()
        wait_for(lambda: leader.cli("node", "scrub").returncode == 0, "a scrub")
        damaged.wait_for_output("copy_installed")
        cluster.wait_until_whole()
        people.change(leader)
        people.erase(leader)
        wait_until_done(leader)
        people.check(cluster.same_rows)
        assert [files_with(node) for node in cluster.nodes] == [[], [], []]
