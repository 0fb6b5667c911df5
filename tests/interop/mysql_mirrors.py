#!/usr/bin/env python3
"""Mirrors of a real MySQL, and the long tests of both MySQL and MariaDB.

usage: mysql_mirrors.py path/to/weir [part of a name]

It needs MariaDB, Django and PyMySQL, and MySQL's server in build/mysql (conda-forge: mysql-server=8.4). MYSQLD can name
the program of another version. One test needs mysql-server=8.0.21 in build/old-mysql, or in OLD_MYSQLD. Those with
mysql_9 in their names need mysql-server=9 in build/new-mysql, or in NEW_MYSQLD.
"""
import itertools
import os
import random
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))

from support import harness, mysql_cases as cases, mysql_settings  # noqa: E402
from support.harness import peak_memory, wait_for  # noqa: E402
from support.mysql import EQUAL, MariaDb, MySql, in_turn, shop_on  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.targets import becomes, workers_of  # noqa: E402

# Runs the migrations of Django's own applications, each in a call of its own.
DJANGO = """
import sys, pymysql
pymysql.version_info = (2, 2, 8)
pymysql.install_as_MySQLdb()
import django
from django.conf import settings
from django.core.management import call_command
settings.configure(SITE_ID=1, INSTALLED_APPS=["django.contrib." + name for name in
                                              "contenttypes auth admin sessions sites flatpages redirects".split()],
                   DATABASES={"default": {"ENGINE": "django.db.backends.mysql", "NAME": "shop", "USER": "root",
                                          "HOST": sys.argv[1]}})
django.setup()
call_command("migrate", *sys.argv[2:], verbosity=0, skip_checks=True)
"""
TABLES = """
CREATE TABLE customers (id int PRIMARY KEY, n int);
CREATE TABLE orders (id int PRIMARY KEY, customer int, helper int, n int,
  FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE ON UPDATE CASCADE,
  FOREIGN KEY (helper) REFERENCES customers (id) ON DELETE SET NULL ON UPDATE CASCADE);
CREATE TABLE items (id int PRIMARY KEY, o int, FOREIGN KEY (o) REFERENCES orders (id) ON DELETE CASCADE);
CREATE TABLE visits (id int PRIMARY KEY, n int); CREATE TABLE rounds (id int PRIMARY KEY)"""
CHANGES = ["INSERT IGNORE INTO customers VALUES ({a}, {n})"] * 3 + [
    "INSERT IGNORE INTO orders VALUES ({c}, {a}, {b}, {n})"] * 6 + [
    "INSERT IGNORE INTO items VALUES ({n}, {c})"] * 8 + [
    "DELETE FROM customers WHERE id = {a}", "UPDATE IGNORE customers SET id = {b} WHERE id = {a}",
    "DELETE FROM orders WHERE id = {c}", "UPDATE IGNORE orders SET customer = {a}, n = {n} WHERE id = {c}",
    "REPLACE INTO visits (id, n) VALUES ({c}, {n})",
    "INSERT IGNORE INTO auth_user (username, password, first_name, last_name, email, is_superuser, is_staff, is_active,"
    " date_joined, last_login) VALUES ('u{n}', 'p', 'f', 'l', 'e', 0, 0, 1, NOW(6), NOW(6))"]
SWAP = ("CREATE TABLE _visits_new LIKE visits; ALTER TABLE _visits_new ADD c{0} int DEFAULT {0};"
        "INSERT INTO _visits_new (id, n) SELECT id, n FROM visits WHERE id % 7;"
        "RENAME TABLE visits TO _visits_old, _visits_new TO visits; DROP TABLE _visits_old")


class MySql9(MySql):
    mysqld = os.environ.get("NEW_MYSQLD", "build/new-mysql/bin/mysqld")


def test_mysql_9_is_mirrored_with_its_types_migrations_and_cascades():
    in_turn(MySql9(), cases.types, cases.zero_dates, cases.keys_and_pieces, cases.migrations, cases.cascades,
            mysql_settings.same_rows, rest="?tls=unverified")


def test_mysql_9_is_told_each_setting_and_grant_that_it_lacks():
    cases.missing_settings(MySql9)


def test_mysql_values_are_the_same_through_a_copy_and_through_the_binlog():
    in_turn(MySql(), cases.types, cases.zero_dates, cases.keys_and_pieces, rest="?tls=unverified")


def test_mysql_mirrors_follow_migrations_and_cascades():
    in_turn(MySql(), cases.migrations, cases.killed_after_a_swap, cases.cascades, cases.unusual_events,
            cases.late_visibility)


def test_mysql_with_another_history_is_followed_or_stops_the_source():
    cases.histories(MySql)


def test_mysql_mirrors_say_what_is_wrong_with_odd_dropped_and_restored_tables():
    in_turn(MySql(), cases.odd_tables, cases.dropped_and_created, cases.restored_weirhouse, cases.hidden_parent)


def test_mysql_statements_that_are_not_logged_cause_a_copy_or_stop_the_source():
    cases.unlogged_changes(MySql)


def test_mysql_is_read_over_verified_tls():
    cases.verified_tls(MySql)


def test_mysql_is_told_each_setting_and_grant_that_it_lacks():
    cases.missing_settings(MySql)


def test_mysql_mirrors_do_not_depend_on_init_connect():
    mysql_settings.odd_sessions(MySql)


def test_mysql_tells_of_merged_keys_and_local_times_and_adds_null_columns_without_a_copy():
    in_turn(MySql(), mysql_settings.merged_keys, mysql_settings.local_times, mysql_settings.null_columns)


def test_mysql_as_a_broken_replica_causes_a_warning():
    mysql_settings.broken_replica(MySql)


def test_signs_after_a_year_are_read_by_the_version_that_wrote_the_binlog():
    class OldMySql(MySql):
        mysqld = os.environ.get("OLD_MYSQLD", "build/old-mysql/bin/mysqld")

    def add(number):
        t.there(f"INSERT INTO a VALUES ({number}, 2026, 200, -56, 4000000000, 2026, -1, 200, 200, -56, 200)")

    with shop_on(OldMySql()) as t:
        t.begin("CREATE TABLE a (id int PRIMARY KEY, y year, u tinyint unsigned, s tinyint, i int unsigned, z year, "
                "j int, a tinyint unsigned, b tinyint unsigned, c tinyint, d tinyint unsigned)")
        add(1)
        t.agrees("a")
        t.here("PAUSE SOURCE $")
        add(2)
        t.database.stop()
        t.database.mysqld = MySql.mysqld
        t.database.start()
        add(3)
        t.here("RESUME SOURCE $")
        t.agrees("a")


def test_the_binlog_is_read_while_cascades_scan_a_large_mirror():
    """The table cascades to itself, and the load reuses the keys of deleted rows."""
    def state():
        return t.here("SELECT (SELECT count(*) FROM $_p WHERE id = 1), count(*) FROM $_c WHERE id = 2000001")[0]

    def is_current_under_inserts():
        t.there(f"INSERT INTO c VALUES ({next(new_keys)}, 0, NULL)")
        return t.here("SELECT lag_ms FROM sys.sources") == [[0]]

    new_keys = itertools.count(4_000_000)
    with shop_on(MariaDb()) as t:
        t.begin("CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p SELECT seq FROM seq_0_to_20;"
                "CREATE TABLE c (id int PRIMARY KEY, p int, above int, FOREIGN KEY (p) REFERENCES p (id) "
                "ON DELETE CASCADE, FOREIGN KEY (above) REFERENCES c (id) ON DELETE CASCADE);"
                "INSERT INTO c SELECT seq, 0, NULL FROM seq_1_to_1000000; INSERT INTO c VALUES (2000001, 1, NULL)")
        t.there("DELETE FROM p WHERE id = 1")
        wait_for(lambda: state()[0] == 0, "the parent's change")
        assert state() == [0, 1], "the scan has not reached the child yet"
        becomes(state, [0, 0], "the child's change")
        dice = random.Random(1)
        keys = [*range(-20, 0), *range(3_000_000, 3_000_020)]  # at both ends of each scan
        changes = ["INSERT IGNORE INTO p VALUES ({p})", "DELETE FROM p WHERE id = {p}",
                   "UPDATE IGNORE c SET p = {p}, above = {1} WHERE id = {0}",
                   *["INSERT IGNORE INTO c VALUES ({0}, {p}, NULL)", "INSERT IGNORE INTO c VALUES ({0}, 0, {1})"] * 3]
        for _ in range(3):
            t.there(";".join(dice.choice(changes).format(*dice.choices(keys, k=2), p=dice.randrange(2, 6))
                             + "; DO SLEEP(0.02)" for _ in range(200)))
            becomes(is_current_under_inserts, True, "the end of the rounds")
            t.agrees("p")
            read = "SELECT id, p, coalesce(above, 0) FROM {} WHERE id < 0 OR id > 1000000 ORDER BY id"
            becomes(lambda text=read: [[str(cell) for cell in row] for row in t.here(text.format("$_c"))],
                    t.there(read.format("c")), "the children")
        assert t.of_table("c", "copies") == 1


def under_load(database):
    """After each round, a mirror that says that it is current must equal its table."""
    def migrate(*words):
        subprocess.run([sys.executable, "-c", DJANGO, database.folder + "/socket", *words], check=True)

    def load(seed):
        dice = random.Random(seed)
        while not has_ended.is_set():
            text = ";\n".join(dice.choice(CHANGES).format(a=dice.randrange(12), b=dice.randrange(12),
                                                          c=dice.randrange(40), n=dice.randrange(2000))
                              for _ in range(300))
            # It goes on after deadlocks, and while the database is down.
            subprocess.run([*database.client(), "--force", "shop"], input=text, text=True, capture_output=True)
            has_ended.wait(0.05)

    def kill_database():
        database.stop(kills=True)
        database.start()

    def kill_server():
        t.server.kill()
        t.server.start()

    def is_current():
        return t.here(f"SELECT (SELECT max(id) FROM $_rounds) = {number} AND lag_ms = 0 AND state = 'running' "
                      "FROM sys.sources")[0][0]

    steps = [lambda: migrate("auth", "0004"), lambda: t.there(SWAP.format(1)), lambda: migrate("auth", "0008"),
             kill_server, lambda: migrate(), kill_database, lambda: t.there(SWAP.format(2)),
             lambda: migrate("auth", "0005"), kill_server, lambda: migrate()]
    with shop_on(database) as t:
        t.begin(TABLES)
        migrate("auth", "0001")
        for number, step in enumerate(steps):
            has_ended = threading.Event()
            writers = [threading.Thread(target=load, args=(2 * number + k,)) for k in range(2)]
            for writer in writers:
                writer.start()
            try:
                written = t.here("SELECT written FROM sys.sources")[0][0]
                wait_for(lambda least=written + 300: t.here("SELECT written FROM sys.sources")[0][0] > least, "load")
                step()
            finally:
                has_ended.set()
                for writer in writers:
                    writer.join()
            t.there(f"INSERT INTO rounds VALUES ({number})")
            wait_for(is_current, f"round {number}")
            assert t.verified() == EQUAL, (number, t.here("SELECT differences FROM sys.source_verifications"))
            t.agrees("customers", "orders", "items")
        assert len(t.here("SELECT 1 FROM sys.source_tables WHERE state = 'running'")) == len(t.there("SHOW TABLES"))
        assert t.of_table("items", "copies") <= 5, "only the kills may cause a copy"


def test_mysql_mirrors_stay_equal_under_migrations_cascades_and_kills():
    # MySQL's online ALTER TABLE fails if another session meets a duplicate key meanwhile.
    under_load(MySql([*MySql.ready, "--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1", "--old-alter-table"]))


def test_mariadb_mirrors_stay_equal_under_migrations_cascades_and_kills():
    under_load(MariaDb([*MariaDb.ready, "--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1"]))


def test_a_transaction_of_a_million_rows_takes_little_memory():
    with shop_on(MariaDb()) as t:
        t.begin("CREATE TABLE a (id int PRIMARY KEY, v varchar(40))")
        t.there("INSERT INTO a SELECT seq, MD5(seq) FROM seq_1_to_1000000")
        for count in range(100_000, 1_000_001, 100_000):
            becomes(lambda least=count: t.here("SELECT written FROM sys.sources")[0][0] >= least, True, "more rows")
        becomes(lambda: t.here("SELECT count(*) FROM $_a"), [[1_000_000]], "all rows")
        worker, = workers_of(t.server.pid())
        print("peak memory of the source's process:", peak_memory(worker))
        assert peak_memory(worker) < 150 << 20


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
