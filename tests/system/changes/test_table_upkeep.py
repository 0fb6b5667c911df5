"""Work on a table costs what it touches: ADD and DROP COLUMN, DELETE, DROP TABLE, and the size of rows."""
import json
import os
import random
import tempfile

import pytest

from support.applying import apply
from support.archives import Vault
from support.deletions import ANN, check_doctor, files_with, log_of, send, wait_until_done
from support.disks import fill, is_allocated, small_disk, turned_away
from support.harness import Server, noise, preloaded, wait_for
from support.released import WITH_STORED_TABLES, unpack
from support.three_nodes import FAULTS_SOURCE, Cluster

MIB = 1 << 20
TABLE = "CREATE TABLE t (mail TEXT, id INTEGER PRIMARY KEY, note TEXT)"
SUMS = "SELECT count(*), sum(id), sum(length(note)), sum(n) FROM t"
NO_CHECKPOINT_SOURCE = r"""
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) {
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    while (strcmp(name, "weir-checkpoint") == 0) pause();
    return syscall(SYS_fdatasync, fd);
}
"""
# Stops apply in the last slice of a compaction, which renames the old table.
NO_SWAP_SOURCE = r"""
#define _GNU_SOURCE
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t pwrite64(int fd, const void* bytes, size_t size, off64_t at) {
    while (memmem(bytes, size, "sparse_", 7) != NULL && write(2, "swap_held\n", 10) > 0) pause();
    return syscall(SYS_pwrite64, fd, bytes, size, at);
}
"""


def load(server, rows, size):
    server.sql(TABLE)
    for first in range(0, rows, 2000):
        batch = [{"mail": ANN, "id": k, "note": "x" * size} for k in range(first, first + 2000)]
        wait_for(lambda: send(server, "t", batch).get("accepted") == 2000, "a batch that is not turned away")
    wait_for(lambda: server.sql("SELECT count(*) FROM t") == [[rows]], "the rows")


def file_bytes(server):
    return os.path.getsize(server.data + "/d/shards/0/view.db")


def written_bytes(server):
    with open(f"/proc/{server.pid()}/io") as file:
        return int(dict(line.split(": ") for line in file)["wchar"])


def in_view_db(server):
    return [name for name in files_with(server) if "view.db" in name]


def purge(server):
    """A DELETE that does not go by whole keys begins the cleanup that otherwise waits for a quiet time."""
    server.sql("DELETE FROM t WHERE id = -1 AND true")
    wait_until_done(server)


def test_table_upkeep_small_statements_write_little():
    with Server() as server:
        load(server, 30_000, 700)
        server.sql("CREATE TABLE tiny (k TEXT PRIMARY KEY)")
        server.sql("INSERT INTO tiny VALUES ('first-secret'), ('second-secret'), ('c'), ('d')")
        server.sql("DELETE FROM tiny WHERE k = 'first-secret' AND true")
        state = server.data + "/d/shards/0/state/data.mdb"
        with open(state) as old_state:
            before = written_bytes(server)
            server.sql("ALTER TABLE t ADD COLUMN n INTEGER DEFAULT 7")
            server.sql("DELETE FROM tiny WHERE k = 'second-secret' AND true")
            assert written_bytes(server) - before < file_bytes(server) / 2
            assert os.fstat(old_state.fileno()).st_ino == os.stat(state).st_ino
        assert files_with(server, "-secret") == []
        assert server.sql("SELECT sum(n) FROM t") == [[210_000]]


def test_table_upkeep_stores_wide_rows_compactly_and_shows_sizes():
    with Server() as server:
        load(server, 6000, 1000)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT id, mail FROM t")
        wait_for(lambda: "table_compacted" in log_of(server), "the compaction")
        purge(server)
        wait_for(lambda: file_bytes(server) < 12_000_000, "a smaller file")
        sizes = ("SELECT count(*) FROM sys.views WHERE name = 't' AND bytes BETWEEN 6e6 AND 12e6 "
                 "OR name = 'v' AND bytes BETWEEN 1e5 AND 2e6")
        wait_for(lambda: server.sql(sizes) == [[2]], "the sizes")
        assert server.sql("SELECT stored_bytes > 6e6 FROM sys.streams WHERE name = 't'") == [[True]]
        assert server.sql("SELECT length(note) FROM t WHERE id = 77") == [[1000]]
        check_doctor(server)


@pytest.mark.costly
def test_table_upkeep_compacts_views_while_their_rows_change():
    chance, notes = random.Random(1), {}
    views = {"each_group": "SELECT k, last(note) AS note FROM s GROUP BY k",
             "some_groups": "SELECT k, last(note) AS note FROM s GROUP BY k HAVING last(note) <> ''",
             "of_rows": "SELECT k, note FROM each_group WHERE note <> ''"}

    def change(keys):
        notes.update({k: chance.choice(["", *"abcdefghi"]) for k in keys})
        send(server, "s", ({"k": k, "note": notes[k] * 1000} for k in keys))

    def check():
        for name in views:
            rows = [[k, note] for k, note in sorted(notes.items()) if note or name == "each_group"]
            query = f"SELECT k, left(note, 1) FROM {name} ORDER BY k"
            wait_for(lambda query=query, rows=rows: server.sql(query) == rows, name)

    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, note TEXT) PARTITIONS 1")
        for name, query in views.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        change(range(0, 6000, 2))
        wait_for(lambda: change(chance.sample(range(6000), 20)) or log_of(server).count("view_compacted") == 3,
                 "the compactions")
        check()
        change(range(50))
        server.kill()
        server.start()
        check()
        wait_for(lambda: server.sql("SELECT max(bytes / rows) < 4500 FROM sys.views") == [[True]], "sizes")
        server.sql("DELETE FROM s WHERE note LIKE 'a%' CASCADE")
        for name in ("each_group", "some_groups"):
            server.sql(f"DELETE FROM {name} WHERE note LIKE 'a%'")
        wait_until_done(server)
        assert files_with(server, "a" * 100) == []
        check_doctor(server)


def test_table_upkeep_loses_nothing_by_a_kill_while_it_compacts_a_view():
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, note TEXT) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n, last(note) AS note FROM s GROUP BY k")
        assert server.stop() == 0
        server.env["LD_PRELOAD"] = preloaded(server.data, NO_SWAP_SOURCE)
        server.start()
        send(server, "s", ({"k": k, "note": "a" * 1000} for k in range(3000)))
        wait_for(lambda: "swap_held" in log_of(server), "the last slice")
        server.kill()
        del server.env["LD_PRELOAD"]
        server.start()
        send(server, "s", ({"k": k, "note": "b" * 1000} for k in range(0, 3000, 2)))
        rows = [[k, 1, "a" * 1000] if k % 2 else [k, 2, "b" * 1000] for k in range(3000)]
        wait_for(lambda: server.sql("SELECT rows, bytes < 12e6 FROM sys.views") == [[3000, True]], "its size")
        wait_for(lambda: server.sql("SELECT * FROM v ORDER BY k") == rows, "the rows")
        check_doctor(server)


def test_table_upkeep_erases_the_expired_keys_of_a_derived_table():
    """The table forgets a deleted key after seven days, which leaves it in free pages of the state store."""
    def restart(days_ahead):
        assert server.stop() == 0
        server.env["WEIR_TEST_SECONDS_AHEAD"] = str(days_ahead * 86_400)
        server.start()

    with Server() as server:
        server.env["LD_PRELOAD"] = preloaded(server.data, FAULTS_SOURCE)
        server.sql("CREATE STREAM s (k TEXT, op TEXT) PARTITIONS 1 RETAIN 30d")
        server.sql("CREATE TABLE t AS SELECT k FROM s PRIMARY KEY (k) DELETE WHEN op = 'd'")
        send(server, "s", ({"k": f"{ANN} {k}", "op": op} for op in "cd" for k in range(2000)))
        restart(8)
        server.sql("INSERT INTO s VALUES ('kept', 'c')")
        restart(8)
        assert "d/shards/0/state/data.mdb" in files_with(server)
        server.sql("DELETE FROM s WHERE k <> 'kept' CASCADE")
        wait_until_done(server)
        assert files_with(server) == [] and server.sql("SELECT * FROM t") == [["kept"]]


def test_table_upkeep_copies_the_state_only_if_it_may_have_the_values():
    def copies_state(*statements):
        with open(server.data + "/d/shards/0/state/data.mdb") as old:
            for statement in statements:
                server.sql(statement)
            wait_until_done(server)
            return os.fstat(old.fileno()).st_nlink == 0

    def restart():
        assert server.stop() == 0
        server.start()

    with Server() as server:
        for statement in ["CREATE TABLE t (k INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1), (2), (3), (4)",
                          "CREATE STREAM s (k TEXT)", "CREATE STREAM copied AS SELECT k FROM s",
                          "CREATE STREAM counted (k TEXT NOT NULL)",
                          "CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM counted GROUP BY k",
                          "INSERT INTO s VALUES ('s-secret')", "INSERT INTO counted VALUES ('v-secret')",
                          "CREATE VIEW plain AS SELECT 'plain-text' AS k"]:
            server.sql(statement)
        server.post("counted", '{"other": "dead-secret"}')
        restart()
        assert not copies_state("DELETE FROM t WHERE k = 1 AND true")
        assert not copies_state("DELETE FROM s WHERE k = 's-secret' CASCADE")
        assert not copies_state("DELETE FROM counted_dead_letters WHERE raw LIKE '%secret%'")
        assert not copies_state("DROP STREAM s CASCADE", "DELETE FROM t WHERE k = 2 AND true")
        assert copies_state("DELETE FROM counted WHERE k = 'v-secret' CASCADE")
        assert files_with(server, "-secret") == []
        server.sql("DROP VIEW plain")
        restart()
        assert copies_state("DELETE FROM t WHERE k = 3 AND true")
        assert not copies_state("DELETE FROM t WHERE k = 4 AND true")


def test_table_upkeep_erases_the_logged_keys_on_every_node():
    with Cluster() as cluster:
        cluster.start()
        leader, _, away = cluster.roles()
        leader.sql("CREATE TABLE t (mail TEXT PRIMARY KEY)")
        send(leader, "t", [{"mail": ANN}, {"mail": "kept"}])
        assert cluster.same_rows("SELECT count(*) FROM t") == [[2]]
        away.kill()
        leader.sql("DELETE FROM t WHERE mail <> 'kept'")
        cluster.start()
        assert cluster.same_rows("SELECT * FROM t") == [["kept"]]
        wait_until_done(leader)
        for node in cluster.nodes:
            assert files_with(node) == files_with(node, ANN.encode().hex().upper()) == []


@pytest.mark.costly
def test_table_upkeep_drop_frees_a_full_disk():
    with small_disk("480m") as point, Server(data=point, env={"WEIR_ALERTS_EVERY": "100ms"}) as server:
        server.sql("CREATE STREAM kept (text TEXT)")
        load(server, 16_000, 8000)  # its changes compress to nearly nothing, so only view.db can give enough room back
        assert server.stop() == 0
        server.start()
        wait_for(lambda: is_allocated(point + "/d/weir.reserve"), "the reserve")
        wait_for(lambda: server.sql("SELECT bytes > 1e8 FROM sys.views") == [[True]], "its size")
        wait_for(lambda: "Largest: table t (" in str(server.sql("SELECT * FROM sys.alerts")), "the alert")
        fill(point)
        wait_for(lambda: turned_away(server, "kept"), "503 disk_full")
        server.sql("DROP TABLE t")
        wait_for(lambda: file_bytes(server) < MIB, "the room")
        wait_for(lambda: server.post("kept", '{"text": "again"}')[0] == 200, "writes")
        check_doctor(server)


@pytest.mark.costly
def test_table_upkeep_erases_what_format_6_and_many_updates_have_left():
    chance = random.Random(1)

    def update(server):
        for _ in range(8):
            send(server, "churned", ({"k": f"{k} {ANN if k % 2 else ''}", "note": noise(chance.choice([9, 90, 400]), k)}
                                     for k in chance.sample(range(2000), 1000)))
            server.sql("SELECT count(*) FROM churned")

    with tempfile.TemporaryDirectory() as folder:
        unpack(WITH_STORED_TABLES, "clean", folder + "/d")
        with open(folder + "/d/shards/0/view.db", "rb") as file:
            assert file.read(56)[52:] == bytes(4)  # it has no pointer maps
        with Server(folder) as server:
            server.sql("CREATE TABLE churned (k TEXT PRIMARY KEY, note TEXT)")
            update(server)
            server.sql("ALTER TABLE churned ADD COLUMN n INTEGER DEFAULT 7")
            update(server)
            kept = server.sql("SELECT * FROM churned WHERE k LIKE '% ' ORDER BY k")
            assert in_view_db(server)
            server.sql("DELETE FROM churned WHERE k NOT LIKE '% '")
            wait_until_done(server)
            assert files_with(server) == [] and server.sql("SELECT * FROM churned ORDER BY k") == kept
            with open(folder + "/d/shards/0/view.db", "rb") as file:
                assert file.read(56)[52:] != bytes(4)  # it has pointer maps


@pytest.mark.costly
def test_table_upkeep_goes_on_after_kills_in_a_backup_and_from_the_archive():
    def check(server):
        assert server.sql(SUMS) == [[40_000, sum(range(40_000)), 400_000, 7 * 39_999]]
        wait_for(lambda: purge(server) or not in_view_db(server), "the dropped values are gone")
        check_doctor(server)

    with Vault() as vault, Server(env=vault.env) as server:
        load(server, 40_000, 10)
        server.sql("ALTER TABLE t ADD COLUMN n INTEGER DEFAULT 7, DROP COLUMN mail")
        assert server.cli("backup", "create", vault.folder + "/backup").returncode == 0
        server.sql("UPDATE t SET n = 0 WHERE id = 39000")
        for _ in range(2):
            server.kill()
            server.start()
        vault.wait_for(server)
        check(server)
        with Server(vault.restore()[0]) as copy:
            check(copy)
        restored = server.cli("backup", "restore", "--resume", vault.folder + "/backup",
                              "--data", vault.folder + "/b/d")
        assert restored.returncode == 0, restored
        with Server(vault.folder + "/b") as copy:
            copy.sql("UPDATE t SET n = 0 WHERE id = 39000")
            check(copy)


def test_table_upkeep_replays_a_join_with_a_dropped_column():
    """The start finds the checkpoint from before DROP COLUMN, and rows that have changed since."""
    with Server() as server:
        load(server, 2000, 10)
        server.sql("CREATE STREAM s (id INTEGER)")
        seen = ("CREATE OR REPLACE STREAM seen AS SELECT s.id, t.{} AS v FROM s JOIN t ON t.id = s.id FROM NOW "
                "KEEP RESULTS")
        server.sql(seen.format("mail"))
        assert server.stop() == 0
        server.env["LD_PRELOAD"] = preloaded(server.data, NO_CHECKPOINT_SOURCE)
        server.start()
        server.sql("INSERT INTO s VALUES (1), (2)")
        server.sql("ALTER TABLE t ADD COLUMN tier TEXT DEFAULT 'gold'")
        server.sql("UPDATE t SET tier = 'iron' WHERE id = 3")
        server.sql(seen.format("tier"))
        server.sql("ALTER TABLE t DROP COLUMN mail")
        server.sql("INSERT INTO s VALUES (3), (4)")
        send(server, "t", [{"id": 1, "_deleted": True}, {"id": 2}, {"id": 4, "tier": "tin"}])
        rows = server.sql("SELECT * FROM t ORDER BY id")
        assert server.metric("weir_checkpoints_total") == 0
        server.kill()
        del server.env["LD_PRELOAD"]
        server.start()
        assert server.sql("SELECT * FROM seen ORDER BY id") == [[1, ANN], [2, ANN], [3, "iron"], [4, "gold"]]
        assert server.sql("SELECT * FROM t ORDER BY id") == rows
        check_doctor(server)


@pytest.mark.costly
def test_table_upkeep_leaves_the_same_rows_on_a_killed_and_a_copied_node():
    with Cluster() as cluster:
        cluster.start()
        leader, wiped, killed = cluster.roles()
        load(leader, 6000, 1000)
        wiped.wipe()
        wiped.start()
        wiped.wait_for_output("weir node replace")
        leader.sql("ALTER TABLE t ADD COLUMN n INTEGER DEFAULT 7")
        leader.sql("ALTER TABLE t DROP COLUMN mail")
        leader.command("node", "replace", wiped.name)
        cluster.wait_until_whole()
        leader.sql("ALTER TABLE t DROP COLUMN note")
        killed.kill()
        leader.sql("ALTER TABLE t ADD COLUMN note TEXT DEFAULT 'new'")
        cluster.start()
        assert cluster.same_rows(SUMS) == [[6000, sum(range(6000)), 18_000, 42_000]]
        wait_for(lambda: purge(leader) or not any(map(in_view_db, cluster.nodes)), "the values are gone")


def test_table_upkeep_says_how_long_other_flows_wait():
    with Server() as server:
        table = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)"
        server.sql(table)
        for first in range(0, 170_000, 10_000):
            send(server, "t", ({"id": k} for k in range(first, first + 10_000)))
        wait_for(lambda: server.sql("SELECT rows FROM sys.views") == [[170_000]], "the rows")
        warning = "goes through 170,000 rows at once"
        view = "CREATE MATERIALIZED VIEW v AS SELECT count(*) AS c FROM t"
        assert warning in json.dumps(apply(server, table.replace("n INTEGER", "n REAL"), "--dry-run")[1])
        assert warning not in str(server.sql_answer("ALTER TABLE t ADD COLUMN m INTEGER"))
        answer = server.sql_answer(view)
        assert warning in str(answer), answer


@pytest.mark.costly
def test_table_upkeep_says_how_long_a_topic_column_and_a_delete_in_a_view_take():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER) PARTITIONS 1 BY id")
        server.sql("CREATE TABLE t FROM TOPIC s")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT max(n) AS n FROM (SELECT count(*) AS n FROM s GROUP BY id)")
        assert "other flows" not in str(server.sql_answer("EXPLAIN DELETE FROM v WHERE n = 2"))
        for first in range(0, 170_000, 10_000):
            send(server, "s", ({"id": k} for k in range(first, first + 10_000)))
        wait_for(lambda: server.sql("SELECT max(rows) FROM sys.views") == [[170_000]], "the rows")
        for statement, warns in [("EXPLAIN DELETE FROM v WHERE n = 2", True),
                                 ("EXPLAIN DELETE FROM s WHERE id = 1 CASCADE", True),
                                 ("EXPLAIN DELETE FROM s WHERE id = 1", False),
                                 ("ALTER STREAM s SET RETAIN 30d", False),
                                 ("ALTER STREAM s ADD COLUMN n INTEGER", True)]:
            answer = server.sql_answer(statement)
            assert ("other flows about" in str(answer)) == warns, (statement, answer)
