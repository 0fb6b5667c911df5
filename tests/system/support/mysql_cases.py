"""What must hold for mirrors of both MariaDB and MySQL. Each case gets a Shop, or a kind of server."""
import decimal
import itertools
import subprocess
import tempfile

from support.harness import Server, wait_for
from support.mysql import EQUAL, Shop, shop_on
from support.neighbours import certificate
from support.targets import becomes, settings, stepped_worker

NUMBERS = {"tinyint": "-128", "tinyint unsigned": "255", "smallint": "-32768", "mediumint": "-8388608",
           "mediumint unsigned": "16777215", "int unsigned": "4294967295", "int(6) zerofill": "42",
           "bigint": "-9223372036854775808", "bigint unsigned": "18446744073709551615", "year": "0", "year ": "2155",
           "decimal(65, 30)": "-" + "12345" * 7 + "." + "67891" * 6, "decimal(12, 2)": "-0.05", "decimal(9, 9)": "0.5",
           "decimal(18, 0)": "1000000000", "bit(1)": "1", "bit(13)": "4097", "bit(64)": "18446744073709551615"}
REALS = {"float": "1234567.8", "float(7, 2)": "0.1", "double": "-1.7976931348623157e308", "double ": "1e-7"}
TIMES = {"datetime": "'1000-01-01 23:59:58'", "datetime(6)": "'9999-12-31 23:59:59.999999'", "date": "'1969-12-31'",
         "datetime(1)": "'2026-03-01 10:00:00.5'", "timestamp(4) NULL": "'2038-01-19 03:14:07.0123'",
         "timestamp NULL": "'1970-01-01 05:30:01'"}
BYTES = {"binary(4)": "X'00ff'", "varbinary(300)": "X'5c090a00'", "blob": "X''", "longblob": "REPEAT(X'80', 70000)",
         "point": "POINT(1, 2)", "geometry": "ST_GeomFromText('LINESTRING(0 0, 1 1)')"}
TEXTS = {"char(100)": "'ü😀  '", "varchar(64)": r"'tab\t\\N\n\0'", "tinytext": "''", "mediumtext": "REPEAT('é', 40000)",
         "varchar(9) CHARACTER SET latin1": "'€ÿ'", "char(3) CHARACTER SET cp1251": "'ж'",
         "varchar(9) CHARACTER SET gbk": "'中a'", "varchar(9) CHARACTER SET utf16": "'a😀'",
         "enum('z', 'ä') CHARACTER SET latin1": "'ä'", "set('a', 'b', 'c')": "'c,a'", "time": "'-838:59:59'",
         "time(2)": "'-00:00:00.01'", "time(6)": "'100:00:01.000001'", "time(3)": "'-01:02:03.5'",
         "json": r"""'{"b": [1, -70000, 5000000000, 18446744073709551615, 1.0, 1e100, 1.5e-7, 1e15, true, null, {}],
                      "aa": "q\\"\\u001f\\n😀"}'""".replace("\n", " "),
         "json ": "JSON_ARRAY(REPEAT('x', 70000), 70000, JSON_OBJECT('k', 1))"}
OF_MARIADB = {"uuid": "'123e4567-e89b-12d3-a456-426655440000'", "inet6": "'1:0:2::'", "inet6 ": "'::ffff:1.2.3.4'",
              "inet4": "'10.0.0.0'", "text UNIQUE": "NULL"}
OF_MYSQL = {"json  ": "JSON_ARRAY(1.50, CAST('2026-03-01' AS DATE), CAST('-01:02:03.5' AS TIME(1)), "
                      "CAST('2026-03-01 10:00:00' AS DATETIME), X'00ff')"}


def types(t):
    def as_text(cell):
        return bytes.fromhex(cell).decode()
    kinds = [(NUMBERS, "{} + 0", "CAST({} AS TEXT)", decimal.Decimal), (REALS, "{} * 1e0", "{}", float),
             (TIMES, "DATE_FORMAT({}, '%Y-%m-%d %T.%f')", "to_char({}, 'YYYY-MM-DD HH24:MI:SS.US')", str),
             (BYTES, "HEX({})", "hex({})", str),
             (TEXTS | (OF_MARIADB if t.database.is_mariadb else OF_MYSQL), "HEX(CONVERT({} USING utf8mb4))",
              "CASE WHEN {0} IS NOT NULL THEN hex(CAST({0} AS TEXT)) END", as_text)]
    columns = [(declared, value, *rest) for values, *rest in kinds for declared, value in values.items()]
    listed = ", ".join(f"c{n} {column[0]}" for n, column in enumerate(columns))
    values = ", ".join(column[1] for column in columns)
    t.begin(f"CREATE TABLE a (id int PRIMARY KEY, {listed}, twice int AS (id * 2), kept int AS (id * 3) STORED);"
            f"INSERT INTO a VALUES (1, {values}, DEFAULT, DEFAULT); INSERT INTO a (id) VALUES (2)")
    t.there(f"INSERT INTO a VALUES (3, {values}, DEFAULT, DEFAULT); INSERT INTO a (id) VALUES (4);"
            "UPDATE a SET id = 5 WHERE id = 3")
    t.agrees("a", columns="id, kept")
    there = t.there("SET time_zone = '+00:00'; SELECT " + ", ".join(c[2].format(f"c{n}") for n, c in enumerate(columns))
                    + " FROM a WHERE id = 1")[0]
    read = "SELECT " + ", ".join(c[3].format(f"c{n}") for n, c in enumerate(columns)) + " FROM $_a WHERE id IN (1, 5)"
    for row in t.here(read):
        wrong = [(column[0], str(got)[:200], str(want)[:200]) for column, got, want in zip(columns, row, there)
                 if (got is not None and column[4](got)) != (want is not None and column[4](want))]
        assert not wrong, wrong
    assert t.verified() == EQUAL
    assert t.of_table("a", "copies") == 1 and t.of_table("a", "refused") == 0
    assert "twice is left out" in t.of_table("a", "warning")


def zero_dates(t):
    rows = "SET sql_mode = ''; INSERT INTO a VALUES ({}, '0000-00-00', 0, '2026-00-05 10:00:00', '0000-00-00')"
    t.here("CREATE TABLE $_b (id INTEGER PRIMARY KEY, t TEXT)")
    t.begin("CREATE TABLE a (id int PRIMARY KEY, d date, s timestamp NULL, p datetime, t datetime);" + rows.format(1)
            + "; CREATE TABLE b LIKE a; INSERT INTO b SELECT * FROM a")
    t.there(rows.format(2))
    becomes(lambda: t.here("SELECT d, s, p, t FROM $_a"), [[None] * 4] * 2, "NULL for each zero date")
    becomes(lambda: "column d has NULL where MySQL has a date" in t.of_table("a", "warning"), True, "the warning")
    assert t.of_table("a", "refused") == 0 and t.here("SELECT t FROM $_b") == [["0000-00-00 00:00:00"]]


def keys_and_pieces(t):
    """The first piece has 256 rows."""
    warnings = t.begin(
        "CREATE TABLE a (e enum('z', 'm', 'a'), s varchar(9), n int, PRIMARY KEY (e, s, n));"
        "INSERT INTO a WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 900) "
        r"SELECT n % 3 + 1, ELT(n % 4 + 1, 'B''', 'a\\', 'é', 'Z'), n FROM r;"
        "CREATE TABLE b (k binary(2), f float, d datetime(6), PRIMARY KEY (f, d, k));"
        "INSERT INTO b SELECT UNHEX(HEX(n + 256)), n % 2 + 0.1, '2026-03-01 10:00:00.000001' FROM a;"
        "CREATE TABLE no_key (n int); CREATE TABLE plain (n int PRIMARY KEY) ENGINE = MyISAM;"
        "CREATE TABLE _a_gho LIKE a; CREATE VIEW seen AS SELECT 1 AS one")
    assert all(words in warnings for words in ("no primary key", "needs InnoDB", "ignores case when it compares a.s"))
    assert t.here("SELECT (SELECT count(*) FROM $_a), (SELECT count(*) FROM $_b)") == [[900, 900]]
    assert t.here("SELECT count(*) FROM sys.source_tables WHERE source = '$'") == [[4]]
    t.there("UPDATE a SET s = 'z' WHERE s = 'Z'; DELETE FROM a WHERE n % 4 < 2; ALTER TABLE no_key ADD PRIMARY KEY (n);"
            "INSERT INTO no_key VALUES (1)")
    t.agrees("a", "no_key")
    assert t.verified() == EQUAL
    t.there("SET sql_log_bin = 0; DELETE FROM a WHERE n = 2")
    assert t.verified() == ["different", 0, 1, 0]
    t.here("RESUME SOURCE $ FROM BEGINNING")
    t.agrees("a")


def odd_tables(t):
    """Names that no mirror can have, and keys whose values have the same text."""
    warnings = t.begin("CREATE TABLE `order items` (id int PRIMARY KEY); CREATE TABLE bücher (id int PRIMARY KEY);"
                       "CREATE TABLE a (e enum('x', '') PRIMARY KEY); CREATE TABLE b (s set('', 'x') PRIMARY KEY);"
                       "CREATE TABLE c (e enum('x,'',y', '''') PRIMARY KEY, v enum('', 'x')); SET sql_mode = '';"
                       "INSERT INTO a VALUES ('invalid'), (''); INSERT INTO c VALUES ('invalid', ''), ('''', 'x')")
    assert f"FROM db('{t.name}.order items') INTO name" in warnings, warnings
    for table in "a", "b":
        t.table_is(table, "skipped", "has the member ''", "make the column VARCHAR")
    t.there("ALTER TABLE a MODIFY e enum('x', 'none', ''); UPDATE a SET e = 'none' WHERE e = 3;"
            "ALTER TABLE a MODIFY e varchar(9)")
    t.agrees("a", "c")
    for table in "order items", "bücher":
        t.table_is(table, "skipped", "a source of its own")
        t.here(f"CREATE SOURCE $_own FROM db('$.{table}') INTO $_{len(table)}")
        t.shows("SELECT state, error FROM sys.sources WHERE name = '$_own'", "running", ())
        t.there(f"INSERT INTO `{table}` VALUES (1); TRUNCATE `{table}`; INSERT INTO `{table}` VALUES (2)")
        becomes(lambda name=table: t.here(f"SELECT id FROM $_{len(name)}"), [[2]], table)
        t.here("DROP SOURCE $_own")


def dropped_and_created(t):
    t.begin("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
    t.here("CREATE MATERIALIZED VIEW $_count AS SELECT count(*) AS n FROM $_a")
    t.there("DROP TABLE a; CREATE TABLE later (id int PRIMARY KEY)")
    wait_for(lambda: t.here("SELECT 1 FROM sys.source_tables WHERE target = '$.later'"), "a listing without the table")
    assert t.of_table("a", "state") == "copying"
    t.there("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (2)")
    t.agrees("a")


def altered_during_a_copy(t):
    """The labels of the key sort in another order as text."""
    t.begin("CREATE TABLE ten (n int); INSERT INTO ten VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)")
    t.there("CREATE TABLE _a_new (e enum('z', 'm', 'a'), id int, org int, PRIMARY KEY (e, id)); INSERT INTO _a_new "
            "SELECT 1 + (a.n > 1) + (a.n > 7), b.n * 100 + c.n * 10 + d.n + a.n * 1000, 1 "
            "FROM ten a, ten b, ten c, ten d; RENAME TABLE _a_new TO a")
    clauses = itertools.cycle(["(org) KEY UNIQUE ACROSS CUSTOMERS", "NONE"])

    def state_after_a_change():
        t.here(f"ALTER TABLE $_a SET PER CUSTOMER {next(clauses)}")
        return t.of_table("a", "state")
    becomes(state_after_a_change, "running", "the end of the copy")
    assert t.here("SELECT count(*) FROM $_a") == [[10000]]


def large_transaction(t):
    """It has three parts, and seems to be a day old."""
    t.begin("CREATE TABLE a (id int PRIMARY KEY, v mediumtext)")
    rows = ", ".join(f"({n}, REPEAT('x', 100000))" for n in range(100))
    t.there(f"SET timestamp = UNIX_TIMESTAMP() - 86400; INSERT INTO a VALUES {rows}")
    lags = []

    def is_whole():
        before = t.here("SELECT count(*) FROM $_a")[0][0]
        lag = t.here("SELECT lag_ms FROM sys.sources WHERE name = '$'")[0][0]
        after = t.here("SELECT count(*) FROM $_a")[0][0]
        if before > 0 and after < 100:
            lags.append(lag)
        return after == 100
    wait_for(is_whole, "all parts")
    assert all(lag > 3_600_000 for lag in lags[1:]), lags  # the first may be from just before the first part


def migrations(t):
    t.begin("CREATE TABLE a (id int PRIMARY KEY, x int, y int); INSERT INTO a VALUES (1, 10, 100), (2, 20, 200)")
    t.here("CREATE MATERIALIZED VIEW $_sum AS SELECT sum(x) AS total FROM $_a")
    t.there("CREATE INDEX i ON a (x); ALTER TABLE a ADD INDEX j (y), DROP INDEX i; ANALYZE TABLE a; FLUSH LOGS;"
            "CREATE TABLE IF NOT EXISTS a (id int); TRUNCATE a; INSERT INTO a VALUES (3, 30, 300)")
    t.agrees("a")
    assert t.of_table("a", "copies") == 1
    t.here("PAUSE SOURCE $")  # it then reads these while the table has its last shape
    t.there("ALTER TABLE a RENAME COLUMN x TO w; INSERT INTO a VALUES (4, 40, 400); ALTER TABLE a CHANGE w z bigint,"
            "ADD v varchar(9) DEFAULT 'new', DROP y; INSERT INTO a VALUES (5, 50, 'five'); RENAME TABLE a TO b")
    t.here("RESUME SOURCE $")
    becomes(lambda: t.here("SELECT * FROM $_a ORDER BY id"), [[3, 30, "new"], [4, 40, "new"], [5, 50, "five"]], "rows")
    t.there("RENAME TABLE b TO a; UPDATE a SET z = z + 1")
    t.agrees("a")
    becomes(lambda: t.here("SELECT total FROM $_sum"), [[123]], "the view follows the renamed column")
    t.there("CREATE TABLE _a_gho (v varchar(9), id int PRIMARY KEY, z bigint, more int DEFAULT 7);"
            "INSERT INTO _a_gho (v, id, z) SELECT v, id, z FROM a WHERE id > 3;"
            "RENAME /* gh-ost */ TABLE a TO _a_del, _a_gho TO a; DROP TABLE _a_del; UPDATE a SET z = 1;"
            "CREATE TABLE later (id int PRIMARY KEY) AS SELECT id FROM a")
    t.agrees("a", columns="id, z, v, more")
    t.agrees("later")
    t.there("SET sql_log_bin = 0; ALTER TABLE a ADD hidden int DEFAULT 1; SET sql_log_bin = 1; UPDATE a SET z = 2;"
            "DROP TABLE later")
    t.agrees("a", columns="id, z, hidden")
    t.table_is("later", "retired")
    t.there("CREATE TABLE next LIKE a; INSERT INTO next (id) VALUES (8); CREATE TABLE later (id int PRIMARY KEY)")
    t.agrees("next", "later", columns="id")
    for swap in "RENAME TABLE a TO old, next TO a", "DROP TABLE later; RENAME TABLE old TO later":
        t.there(swap)
        t.agrees("a", "later", columns="id")
        t.there("UPDATE a SET id = id + 10; UPDATE later SET id = id + 10")
        t.agrees("a", "later", columns="id")
    t.table_is("next", "retired")
    t.here("ALTER SOURCE $ ON REPLACE STOP")
    t.there("CREATE TABLE _a_new LIKE a; RENAME TABLE a TO _a_old, _a_new TO a")
    t.table_is("a", "stopped", "was replaced")
    t.here("RESUME SOURCE $")
    t.agrees("a")


def killed_after_a_swap(t):
    """If the next run read the swap from the binlog again, the view would end up with the other column."""
    def columns():
        return [row[0] for row in t.here("DESCRIBE $_a")]
    t.begin("CREATE TABLE a (id int PRIMARY KEY, x int, y int); INSERT INTO a VALUES (1, 10, 100)")
    t.here("CREATE MATERIALIZED VIEW $_sum AS SELECT sum(x) AS total FROM $_a")
    becomes(lambda: t.here("SELECT state FROM sys.views WHERE name = '$_sum'"), [["live"]], "the view")
    t.agrees("a")
    with stepped_worker(t.server) as run_until:
        t.there("ALTER TABLE a RENAME COLUMN x TO y, RENAME COLUMN y TO x, ADD next int")
        run_until(columns, ["id", "y", "x", "next"], "the swap")
        t.there("ALTER TABLE a RENAME COLUMN next TO z; UPDATE a SET y = 11, z = 1")
    becomes(columns, ["id", "y", "x", "z"], "the columns")
    t.agrees("a")
    becomes(lambda: t.here("SELECT total FROM $_sum"), [[11]], "the view")


def cascades(t):
    warnings = t.begin(
        "CREATE TABLE users (id int PRIMARY KEY, code varchar(9) UNIQUE);"
        "CREATE TABLE orders (id int PRIMARY KEY, user int, FOREIGN KEY (user) REFERENCES users (id) "
        "  ON DELETE CASCADE ON UPDATE CASCADE);"
        "CREATE TABLE items (o int, at datetime(6), day date, k binary(2), u bigint unsigned, "
        "  PRIMARY KEY (o, at, day, k, u), FOREIGN KEY (o) REFERENCES orders (id) ON DELETE CASCADE);"
        "CREATE TABLE notes (id int PRIMARY KEY, code varchar(9), above int, "
        "  FOREIGN KEY (code) REFERENCES users (code) ON DELETE SET NULL ON UPDATE CASCADE,"
        "  FOREIGN KEY (above) REFERENCES notes (id) ON DELETE CASCADE);"
        "INSERT INTO users VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd');"
        "INSERT INTO orders VALUES (10, 1), (11, 1), (20, 2), (30, 3), (40, 4);"
        "INSERT INTO items SELECT id, '2026-03-01 10:00:00.00012', '2026-03-01', X'ff', 18446744073709551615 "
        "FROM orders;"
        "INSERT INTO notes VALUES (1, 'A', NULL), (2, 'b', NULL), (3, NULL, 2), (4, NULL, 3)", "EXCEPT ('$.users')")
    assert "foreign keys cascade to" in warnings
    for change in ("DELETE FROM users WHERE id = 1", "UPDATE users SET id = 9, code = 'x' WHERE id = 2",
                   "DELETE FROM notes WHERE id = 2", "SET foreign_key_checks = 0; DELETE FROM users WHERE id = 4",
                   "BEGIN; DELETE FROM users WHERE id = 3; INSERT INTO orders VALUES (30, 9); COMMIT"):
        t.there(change)
        t.agrees("orders", "notes")
        t.agrees("items", columns="o")
    assert [t.of_table(table, "copies") for table in ("orders", "items", "notes")] == [1, 1, 1]
    t.here("ALTER SOURCE $ ADD EXCEPT ('$.orders')")
    t.there("DELETE FROM users WHERE id = 9")  # which passes through a table without a mirror
    t.agrees("items", columns="o")
    assert t.verified() == EQUAL


def unusual_events(t):
    t.begin("CREATE TABLE a (id int PRIMARY KEY, v text, j json); INSERT INTO a VALUES (1, 'one', '[1, 2]');"
            "CREATE TABLE other (id int) ENGINE = MyISAM")
    long = "INSERT INTO a VALUES (2, REPEAT('x', 999), NULL); UPDATE a SET v = REPEAT('y', 999) WHERE id = 2;"
    if t.database.is_mariadb:
        t.there(f"SET GLOBAL log_bin_compress = ON; {long} SET GLOBAL log_bin_compress = OFF")
        own = ["BEGIN; INSERT INTO a (id) VALUES (7); SAVEPOINT s; INSERT INTO a (id) VALUES (8);"
               "INSERT INTO other VALUES (1); ROLLBACK TO s; COMMIT"]
    else:
        t.there("SET binlog_transaction_compression = ON;" + long)
        if t.there("SELECT VERSION() NOT LIKE '8.0%'") == [["1"]]:
            t.there("SET gtid_next = 'AUTOMATIC:tagged'; INSERT INTO a (id) VALUES (9)")
        own = ["SET binlog_row_value_options = PARTIAL_JSON; UPDATE a SET j = JSON_SET(j, '$[0]', 5)"]
    t.there("SET GLOBAL binlog_checksum = NONE; INSERT INTO a (id) VALUES (10); SET GLOBAL binlog_checksum = CRC32;"
            "XA START 'no'; INSERT INTO a (id) VALUES (3); XA END 'no'; XA PREPARE 'no'; XA ROLLBACK 'no';"
            "INSERT INTO a (id) VALUES (11)")
    t.agrees("a")
    assert t.of_table("a", "copies") == 1
    t.there("XA START 'yes'; INSERT INTO a (id) VALUES (4); XA END 'yes'; XA PREPARE 'yes'")
    t.there("INSERT INTO a (id) VALUES (12)")
    t.agrees("a")
    t.server.kill()
    t.server.start()
    for change in ("XA COMMIT 'yes'", "XA START 'one'; INSERT INTO a (id) VALUES (5); XA END 'one';"
                   "XA COMMIT 'one' ONE PHASE", "SET binlog_format = STATEMENT; UPDATE a SET v = 'text'",
                   "SET binlog_row_image = MINIMAL; UPDATE a SET v = 'minimal'", *own):
        t.there(change)
        t.agrees("a")
    with subprocess.Popen(t.database.client(), stdin=subprocess.PIPE, text=True) as session:
        session.stdin.write(f"SET binlog_format = STATEMENT; USE {t.name}; LOCK TABLES a WRITE;"
                            "UPDATE a SET v = 'locked';\n")  # the lock holds the copy up
        session.stdin.flush()
        becomes(lambda: t.here("SELECT warning FROM sys.sources WHERE name = '$'")[0][0].split(";")[0],
                "it copies because of a write that was logged as a statement", "the cause")
    t.agrees("a")
    t.there("SET GLOBAL binlog_row_metadata = MINIMAL; INSERT INTO a (id) VALUES (6)")
    t.is_in("stopped", "binlog_row_metadata = FULL")
    assert "binlog_row_metadata" not in t.here("SELECT coalesce(warning, '') FROM sys.sources WHERE name = '$'")[0][0]
    t.there("INSERT INTO a (id) VALUES (13); SET GLOBAL binlog_row_metadata = FULL")
    t.here("RESUME SOURCE $")
    t.agrees("a")


def histories(kind):
    """A restart, a purged binlog, two kinds of restore, and a failover."""
    def add(*ids):
        t.there("".join(f"INSERT INTO a VALUES ({n});" for n in ids))

    def purge():
        def is_purged():
            t.there(f"PURGE BINARY LOGS TO '{t.there('SHOW BINARY LOGS')[-1][0]}'")
            return len(t.there("SHOW BINARY LOGS"))
        t.there("FLUSH LOGS")
        becomes(is_purged, 1, "the purge")

    def starts_again(*words):
        t.here("RESUME SOURCE $")
        t.is_in("stopped", *words, "RESUME SOURCE shop FROM BEGINNING")
        t.here("RESUME SOURCE $ FROM BEGINNING")
        t.agrees("a")

    with shop_on(kind()) as t:
        t.begin("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
        backup = t.database.backup()
        add(2)
        t.agrees("a")
        t.here("PAUSE SOURCE $")
        purge()  # of transactions that it has
        add(3)
        t.here("RESUME SOURCE $")
        t.agrees("a")
        assert t.of_table("a", "copies") == 1
        t.here("PAUSE SOURCE $")
        add(4)
        purge()
        starts_again("no longer has the source's position")
        for later, words in ((), "lacks transactions"), (range(20, 30), "another transaction under the last GTID"):
            add(5, 6)
            t.agrees("a")
            t.here("PAUSE SOURCE $")
            t.database.restore(backup)
            add(*later)
            starts_again(words)
        with kind(copy_of=backup, server_id=2) as replica:
            replica.follow(t.database)
            add(7)
            t.agrees("a")
            copies = t.of_table("a", "copies")
            t.here("PAUSE SOURCE $")
            add(8)
            becomes(lambda: replica.rows("SELECT id FROM shop.a WHERE id = 8"), [["8"]], "the replica")
            t.database.stop(kills=True)
            replica.rows("STOP REPLICA; RESET REPLICA ALL; INSERT INTO shop.a VALUES (9)")
            replica.stop()
            replica.port = t.database.port
            replica.start()
            t.here("RESUME SOURCE $")
            Shop(replica, t.server).agrees("a")
            assert t.of_table("a", "copies") == copies


def unlogged_changes(kind):
    def await_next_second():  # creation times are in seconds
        now = t.there("SELECT UNIX_TIMESTAMP()")[0][0]
        wait_for(lambda: t.there(f"SELECT UNIX_TIMESTAMP() > {now}") == [["1"]], "the server's clock")

    def load_dump(table, value):
        await_next_second()
        t.there(f"SET sql_log_bin = 0; DROP TABLE IF EXISTS {table}; CREATE TABLE {table} (id int PRIMARY KEY, v int);"
                f"LOCK TABLES {table} WRITE; INSERT INTO {table} VALUES (1, {value}), (2, {value})")

    with shop_on(kind([*kind.ready, "--binlog-ignore-db=mysql"])) as t:
        warnings = t.begin("CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b LIKE a; CREATE TABLE c LIKE a;"
                           "INSERT INTO a VALUES (1, 0), (2, 0); INSERT INTO b SELECT * FROM a;"
                           "INSERT INTO c SELECT * FROM a")
        assert "binlog_ignore_db is set" in warnings
        assert b"binlog_ignore_db is set" in t.server.cli("connection", "test", "db").stdout
        await_next_second()
        t.there("CREATE INDEX i ON c (v); OPTIMIZE TABLE c; ALTER TABLE c DROP INDEX i; DELETE FROM c WHERE id = 1")
        load_dump("a", 1)
        load_dump("new", 1)
        t.agrees("a", "new")
        t.there("USE mysql; TRUNCATE shop.b; INSERT INTO shop.b VALUES (1, 1)")
        t.agrees("b")
        t.here("PAUSE SOURCE $")
        load_dump("a", 2)
        t.there("SET sql_log_bin = 0; TRUNCATE b; DROP TABLE new")
        t.here("RESUME SOURCE $")
        t.agrees("a", "b", "c")
        t.table_is("new", "retired")
        assert t.of_table("c", "copies") == 1, "the binlog explains its creation times"
        if not kind.is_mariadb:
            t.there("SET GLOBAL gtid_purged = '+aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1-5';"
                    "SET sql_log_bin = 0; UPDATE a SET v = 3")
            t.is_in("stopped", "a dump is loaded", "RESUME SOURCE shop FROM BEGINNING")
            t.here("RESUME SOURCE $ FROM BEGINNING")
            t.agrees("a")


def hidden_parent(t):
    t.database.rows("CREATE DATABASE hidden; USE hidden; CREATE TABLE top (id int PRIMARY KEY);"
                    "CREATE TABLE p (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES top (id) ON DELETE CASCADE);"
                    "INSERT INTO top VALUES (1); INSERT INTO p VALUES (1)")
    t.begin("CREATE TABLE a (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES hidden.p (id) ON DELETE CASCADE);"
            "INSERT INTO a VALUES (1)")
    assert "GRANT SELECT ON `hidden`.`p`" in t.of_table("a", "warning")
    t.there("DELETE FROM hidden.top; GRANT SELECT ON hidden.p TO weir; GRANT SELECT ON hidden.top TO weir")
    t.agrees("a")
    assert t.of_table("a", "warning") is None


def restored_weirhouse(t):
    def is_caught_up():
        status, _, body = copy.request("POST", "/v1/sql?require_current=true", f"SELECT id FROM {t.name}_a")
        assert status == 409 or (status == 200 and b"4711" in body), (status, body)
        return status == 200

    t.begin("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        assert t.server.cli("backup", "create", folder + "/backup").returncode == 0
        assert t.server.cli("backup", "restore", "--resume", folder + "/backup",
                            "--data", folder + "/d").returncode == 0
        t.there("UPDATE a SET id = 4711")
        with Server(data=folder, env=settings(folder, db=(t.database.url(), "secret"))) as copy:
            wait_for(is_caught_up, "the restored source")


def verified_tls(kind):
    """The user cannot log in without TLS."""
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        cert, key = certificate(folder)
        with kind([*kind.ready, f"--ssl-cert={cert}", f"--ssl-key={key}"]) as database:
            def trusting(ca_file, rest="?tls=true"):
                return {"url": database.url(rest), "secret_file": "secret", "ca_file": ca_file}
            database.rows("ALTER USER weir REQUIRE SSL")
            env = settings(folder, db=trusting(cert), implied=trusting(cert, ""),
                           other=trusting(certificate(folder, "other")[0], ""),
                           system=(database.url("?tls=true"), "secret"), offered=(database.url(), "secret"),
                           plain=(database.url("?tls=false"), "secret"))
            with Server(env=env) as server:
                for name, works in {"implied": True, "other": False, "system": False, "offered": True}.items():
                    done = server.cli("connection", "test", name)
                    assert done.returncode == 0 if works else b"certificate" in done.stdout + done.stderr, done
                assert server.cli("connection", "test", "plain").returncode != 0
                t = Shop(database, server)
                t.begin("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
                t.there("INSERT INTO a VALUES (2)")
                t.agrees("a")


def missing_settings(kind):
    def tested(name="db"):
        done = server.cli("connection", "test", name)
        return done.returncode, (done.stdout + done.stderr).decode()

    words = ["--log-bin=binlog", "--binlog-format=MIXED", "--binlog-row-image=MINIMAL"]
    with kind(words=words + ([] if kind.is_mariadb else ["--gtid-mode=OFF"])) as database, \
            Server(env=settings(database.folder, db=(database.url("/shop"), "secret"),
                                wrong=(database.url(), "another"),
                                # This is the same server, under a name that does not count as loopback.
                                remote=(database.url().replace("127.0.0.1", "127.1"), "secret"),
                                trusted=(database.url("?tls=false").replace("127.0.0.1", "127.1"), "secret"),
                                checked=(database.url("?tls=true"), "secret"))) as server:
        database.rows("CREATE DATABASE shop; CREATE TABLE shop.a (id int PRIMARY KEY);"
                      "REVOKE ALL PRIVILEGES, GRANT OPTION FROM weir")
        code, said = tested()
        cures = ["binlog_format = ROW", "binlog_row_image = FULL", "binlog_row_metadata = FULL",
                 "GRANT REPLICATION CLIENT ON *.* TO 'weir'@'%'", "GRANT REPLICATION SLAVE ON *.* TO 'weir'@'%'",
                 "GRANT SELECT ON `shop`.* TO 'weir'@'%'"]
        assert code != 0 and all(cure in said for cure in cures), said
        assert ("gtid_mode is OFF" in said) != database.is_mariadb, said
        assert "binlog_format = ROW" in tested("trusted")[1]
        assert ("would travel in clear text" in tested("remote")[1]) == database.is_mariadb  # MySQL makes a certificate
        t = Shop(database, server)
        t.is_refused("CREATE SOURCE $ FROM db('a') INTO a", "binlog_format = ROW")
        modes = ["enforce_gtid_consistency = ON", "gtid_mode = OFF_PERMISSIVE", "gtid_mode = ON_PERMISSIVE",
                 "gtid_mode = ON"]
        database.rows(";".join(cure if cure.startswith("GRANT") else "SET GLOBAL " + cure for cure in
                               cures + ([] if database.is_mariadb else modes) + ["binlog_expire_logs_seconds = 4"]))
        code, said = tested()
        assert code == 0 and "keeps its binlog for only 4s" in said, said
        assert tested("wrong")[0] != 0 and tested("checked")[0] != 0  # the server has no certificate that is trusted
        t.here("CREATE STREAM s (id INTEGER)")
        t.is_refused("CREATE SOURCE $ FROM db('a') INTO s", "only keeps mirrors")
        t.is_refused("CREATE SOURCE $ FROM db('a') INTO a FROM NOW", "FROM BEGINNING")
        t.is_refused("CREATE SOURCE $ FROM db('shop.*') PUBLICATION 'p'", "PUBLICATION")
        t.is_refused("CREATE SOURCE $ FROM db('none') INTO a", "has no table none")
        t.is_refused("CREATE SINK $ FROM s INTO db('a')", "only be read by a source")
        t.here("CREATE SOURCE $ FROM db('a') INTO $_a")
        t.there("INSERT INTO a VALUES (1)")
        t.agrees("a")
        t.here("PAUSE SOURCE $")
        alerted = "SELECT object FROM sys.conditions WHERE name = 'sys.source_retention' AND object <> ''"
        becomes(lambda: t.here(alerted), [["shop"]], "the alert")


def late_visibility(t):
    """A commit that waits for a replica is in the binlog before SELECT sees it."""
    t.begin("CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE a (id int PRIMARY KEY, p int, FOREIGN KEY (p) "
            "REFERENCES p (id) ON DELETE CASCADE); INSERT INTO p VALUES (1), (2); INSERT INTO a VALUES (1, 1), (2, 2)")
    if t.database.is_mariadb:
        switch = "SET GLOBAL rpl_semi_sync_master_enabled = "
        t.there("SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC, rpl_semi_sync_master_timeout = 600000")
    else:
        switch = "SET GLOBAL rpl_semi_sync_source_enabled = "
        t.there("INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so';"
                "SET GLOBAL rpl_semi_sync_source_timeout = 600000; INSERT INTO p VALUES (3)")
        t.agrees("p")
        t.is_in("running")
    t.there(switch + "ON")
    with subprocess.Popen([*t.database.client(), t.name, "-e", "DELETE FROM p WHERE id = 1"]):
        try:
            becomes(lambda: t.here("SELECT count(*) FROM $_p WHERE id = 1"), [[0]], "the parent's change")
            assert t.there("SELECT count(*) FROM a") == [["2"]]
            lags = "SELECT lag_ms > 0 OR (SELECT count(*) FROM $_a) = 1 FROM sys.sources WHERE name = '$'"
            becomes(lambda: t.here(lags)[0][0], 1, "a lag, unless the server logs cascades as MySQL 9.6 does")
        finally:
            t.there(switch + "OFF")
    t.agrees("a")
