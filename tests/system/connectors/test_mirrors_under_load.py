"""One statement mirrors a whole database while pgbench and migrations run, and the leader and PostgreSQL are killed.

POSTGRES_BIN names the programs of another PostgreSQL, from version 15 on.
"""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import subprocess
import threading

import pytest

from support.databases import Postgres, user_of
from support.harness import wait_for
from support.targets import becomes, settings
from support.three_nodes import Cluster

NUMBERED = 46  # with accounts, branches, history and visits, there are 50 tables
SCHEMA = """
CREATE TYPE mood AS ENUM ('good', 'bad');
CREATE TABLE accounts (id int PRIMARY KEY, balance bigint);
CREATE TABLE branches (id int PRIMARY KEY, balance bigint);
CREATE TABLE history (id bigserial PRIMARY KEY, account int, delta int);
CREATE TABLE visits (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE visits_low PARTITION OF visits FOR VALUES FROM (0) TO (1000);
INSERT INTO accounts SELECT n, 0 FROM generate_series(1, 200) n;
INSERT INTO branches SELECT n, 0 FROM generate_series(1, 5) n;
CREATE SCHEMA staging;
""" + "".join(f"""
CREATE TABLE t{n} (id int PRIMARY KEY, n int, label text DEFAULT 'new', size int DEFAULT 7
                   {", mood mood DEFAULT 'bad'" if n == 7 else ""});
INSERT INTO t{n} SELECT n, n, md5(n::text), n FROM generate_series(1, 20) n;""" for n in range(1, NUMBERED + 1))

# The balances of the accounts and of the branches always have the same sum. Half of the other changes go to the tables
# that are migrated.
LOAD = f"""
\\set account random(1, 200)
\\set branch random(1, 5)
\\set delta random(1, 1000)
\\set table CASE WHEN random(0, 1) = 0 THEN random(1, 10) ELSE random(1, {NUMBERED}) END
\\set id random(1, 30)
\\set gone random(1, 60)
BEGIN;
UPDATE accounts SET balance = balance + :delta WHERE id = :account;
INSERT INTO history (account, delta) VALUES (:account, :delta);
UPDATE branches SET balance = balance + :delta WHERE id = :branch;
COMMIT;
INSERT INTO t:table (id, n) VALUES (:id, :delta) ON CONFLICT (id) DO UPDATE SET n = excluded.n;
DELETE FROM t:table WHERE id = :gone;
INSERT INTO visits VALUES (:id, 1) ON CONFLICT (id) DO UPDATE SET n = visits.n + 1;
"""

# A fault follows each group.
MIGRATIONS = [
    ["ALTER TABLE t1 ADD COLUMN note text; UPDATE t1 SET note = 'added'",
     "ALTER TABLE t2 RENAME COLUMN label TO title"],
    ["ALTER TABLE t3 DROP COLUMN label",
     "ALTER TABLE t4 ADD COLUMN is_open boolean NOT NULL DEFAULT true",
     "ALTER TABLE t5 ALTER COLUMN size TYPE bigint USING size * 10000000000",
     "CREATE TABLE later (id int PRIMARY KEY, word text); INSERT INTO later VALUES (1, 'one')",
     "CREATE INDEX CONCURRENTLY ON accounts (balance)",
     "VACUUM FULL t6"],
    ["ALTER TYPE mood RENAME VALUE 'bad' TO 'poor'",
     "CREATE TABLE staging.visits_high (LIKE visits); INSERT INTO staging.visits_high VALUES (1000, 5)",
     "ALTER TABLE visits ATTACH PARTITION staging.visits_high FOR VALUES FROM (1000) TO (2000)",
     "ALTER TABLE t8 ALTER COLUMN size TYPE text",
     "ALTER TABLE t2 RENAME COLUMN title TO heading"],
    ["TRUNCATE t9",
     "ALTER TABLE t3 ADD COLUMN label int; UPDATE t3 SET label = id WHERE id % 2 = 0",
     "ALTER TABLE t10 RENAME COLUMN size TO old_size; ALTER TABLE t10 ADD COLUMN size text DEFAULT 'large'",
     "ALTER TABLE accounts ALTER COLUMN balance SET DEFAULT 0",
     "INSERT INTO later VALUES (2, 'two')"]]


class Shop(Postgres):
    """It has the default limits. Its log names the role of each line, and each wait of a second for a lock."""

    def start(self):
        self.run("pg_ctl", "start", "-l", "log", "-o",
                 f"-c listen_addresses= -c fsync=off -k {self.folder} -c wal_level=logical -c log_lock_waits=on "
                 "-c log_connections=on -c log_line_prefix=%u/%p/")

    @contextlib.contextmanager
    def pgbench(self):
        script = os.path.join(self.folder, "load.sql")
        with open(script, "w") as file:
            file.write(LOAD)
        words = ["--no-vacuum", "--rate=20", "--time=900", "--file", script, self.address]
        with subprocess.Popen([os.path.join(self.programs, "pgbench"), *words], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as load:
            try:
                yield load
            finally:
                load.kill()

    def run_for(self, transactions):
        def count():
            return int(self.rows("SELECT count(*) FROM history")[0])
        goal = count() + transactions
        wait_for(lambda: count() >= goal or threading.Event().wait(0.2), "pgbench goes on")

    def migrate(self, statements):
        for statement in statements:
            self.rows(statement)
            self.run_for(5)

    def harm(self):
        """The application's errors, and its long waits for a lock that the role weir holds."""
        with open(os.path.join(self.folder, "log")) as file:
            log = file.read()
        ours = set(re.findall(r"^weir/(\d+)/", log, re.M))
        waits = re.findall(r"^(postgres/\d+/DETAIL: .* holding the lock: ([\d, ]+)\..*(?:\n.*){2})", log, re.M)
        return re.findall(r"^postgres/\d+/ERROR.*", log, re.M) + [
            text for text, holders in waits if ours & set(holders.split(", "))]


@contextlib.contextmanager
def watching_balances(cluster):
    """Reads both sums in one query, again and again, on every node that answers."""
    is_over, seen = threading.Event(), set()

    def watch():
        while not is_over.wait(0.05):
            for node in cluster.nodes:
                with contextlib.suppress(OSError, http.client.HTTPException):
                    status, _, answer = node.sql_answer(
                        "SELECT (SELECT sum(balance) FROM accounts), (SELECT sum(balance) FROM branches)")
                    if status == 200:
                        seen.add(tuple(json.loads(answer)["rows"][0]))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        watcher = pool.submit(watch)
        try:
            yield seen
        finally:
            is_over.set()
        watcher.result()
    assert not [sums for sums in seen if sums[0] != sums[1]], "a transaction was seen half done"


def replace_leader(cluster):
    leader = cluster.leader()
    leader.kill()
    cluster.leader()
    cluster.start()


def differences(node, shop, tables):
    found = {}
    for table in tables:
        there = json.loads("".join(shop.rows(f"SELECT coalesce(json_agg(t ORDER BY id), '[]') FROM {table} t")))
        answer = json.loads(node.sql_answer(f"SELECT * FROM {table} ORDER BY id")[2])
        names = [column["name"] for column in answer.get("columns", [])]
        here = [dict(zip(names, row)) for row in answer.get("rows", [])]
        if here != there:
            found[table] = {"mirror": [row for row in here if row not in there][:2],
                            "PostgreSQL": [row for row in there if row not in here][:2]}
    return found


def mirrors_a_database(rights, clauses):
    with Shop() as shop, Cluster(env=settings(None, db=f"postgresql://weir@/postgres?host={shop.folder}")) as cluster:
        shop.rows(SCHEMA + rights)
        cluster.start()
        node = cluster.nodes[0]

        def not_running(among="true"):
            return node.sql(f"SELECT target, state, error FROM sys.source_tables WHERE state <> 'running' AND {among}")
        with contextlib.ExitStack() as stack:
            with shop.pgbench() as load:
                shop.run_for(5)
                node.sql("CREATE SOURCE shop FROM db('public.*') " + clauses)
                assert node.sql("SELECT count(*) FROM sys.source_tables") == [[50]]
                shop.migrate(MIGRATIONS[0])
                replace_leader(cluster)
                becomes(lambda: not_running("relation IN ('accounts', 'branches')"), [], "the two mirrors of balances")
                for one in cluster.nodes:  # a follower may still be behind
                    becomes(lambda: one.sql("SELECT count(*) FROM sys.source_tables WHERE state = 'running' AND "
                                            "relation IN ('accounts', 'branches')"), [[2]], one.name)
                seen = stack.enter_context(watching_balances(cluster))
                shop.migrate(MIGRATIONS[1])
                assert load.poll() is None
                shop.crash()
            shop.start()
            with shop.pgbench() as load:
                shop.migrate(MIGRATIONS[2])
                replace_leader(cluster)
                shop.migrate(MIGRATIONS[3])
                goal = len(seen) + 10
                wait_for(lambda: len(seen) >= goal, "the balances change in the mirrors")
                assert load.poll() is None
        tables = ["accounts", "branches", "history", "visits", "later", *(f"t{n}" for n in range(1, NUMBERED + 1))]
        becomes(lambda: (not_running(), differences(node, shop, tables)), ([], {}), "the mirrors")
        becomes(lambda: node.sql("SELECT state FROM sys.sources"), [["running"]], "the source")
        verified = node.cli("source", "verify", "shop", "-o", "json")
        assert verified.returncode == 0, verified
        assert shop.rows("SELECT count(*) FROM pg_replication_slots WHERE NOT temporary") == ["1"]
        assert shop.harm() == []

        node.sql("DELETE FROM branches WHERE id = 1")
        verified = node.cli("source", "verify", "shop", "-o", "json")
        assert verified.returncode == 7 and sorted(json.loads(verified.stdout)["differences"]) == [
            'missing public.branches {"id":1}'], verified


@pytest.mark.costly
def test_mirrors_under_load_with_a_role_that_only_reads():
    mirrors_a_database("CREATE ROLE weir LOGIN REPLICATION; GRANT SELECT ON ALL TABLES IN SCHEMA public TO weir;"
                       "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO weir; GRANT USAGE ON SCHEMA staging TO weir;"
                       "CREATE PUBLICATION everything FOR TABLES IN SCHEMA public WITH (publish_via_partition_root)",
                       "PUBLICATION 'everything'")


@pytest.mark.slow
def test_mirrors_under_load_with_a_publication_of_their_own():
    mirrors_a_database("".join(user_of("cdc.md")), "")
