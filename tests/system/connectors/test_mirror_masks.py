"""The masks of mirrors through migrations, against a real PostgreSQL and a real MariaDB."""

import contextlib
import re
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from support.databases import LogicalPostgres
from support.deletions import files_having
from support.harness import Server
from support.mysql import MariaDb
from support.statements import refusal
from support.targets import becomes, settings, stepped_worker

ADD = "ALTER TABLE a ADD email_new varchar(99)"
FILL = "UPDATE a SET email_new = email"
DROP = "ALTER TABLE a DROP COLUMN email"
RENAME = "ALTER TABLE a RENAME COLUMN email_new TO email"
RETIRE = "ALTER TABLE a RENAME COLUMN email TO email_old"


class Users:
    """The table `a` in a schema of the case's name, and its source. `#` stands for that name."""

    def __init__(self, database: Any, server: Any, name: str) -> None:
        self.database, self.server, self.name = database, server, name
        self.is_mysql = isinstance(database, MariaDb)
        self.next_id = 3

    def there(self, statements: str) -> Any:
        if self.is_mysql:
            return self.database.rows(f"USE {self.name}; {statements}")
        return self.database.rows(f"SET search_path = {self.name}; {statements}")

    def here(self, statement: str) -> Any:
        return self.server.sql(statement.replace("#", self.name), allow_stale=True)

    def begin(self, mask: str = "'$.email' AS HASH", follows: str = "ON") -> None:
        if self.is_mysql:
            self.database.create_database(self.name)
        else:
            self.database.rows(f"CREATE SCHEMA {self.name}")
        self.there(
            "CREATE TABLE a (id int PRIMARY KEY, email varchar(99), n int);"
            "INSERT INTO a VALUES (1, 'ann@example.com', 1), (2, 'bob@example.com', 2)"
        )
        self.here(f"CREATE TABLE #_a (id INTEGER PRIMARY KEY, email TEXT, n INTEGER) MASK ({mask})")
        self.here(f"ALTER TABLE #_a SET FOLLOW MIGRATIONS {follows}")
        self.here("CREATE SOURCE # FROM db('#.a') PREFIX #_ ON REPLACE COPY")
        self.is_in("running")

    def state(self, column: str) -> Any:
        return self.here(f"SELECT {column} FROM sys.source_tables WHERE source = '#'")[0][0]

    def is_in(self, state: str) -> None:
        becomes(lambda: self.state("state") == state or self.state("state || coalesce(error, '')"), True, state)

    def warns(self, *words: str) -> None:
        def read() -> Any:
            warning = self.here("SELECT coalesce(warning, '') FROM sys.sources WHERE name = '#'")[0][0]
            return all(word in warning for word in words) or warning

        becomes(read, True, f"a warning with {words}")

    def columns(self) -> list[str]:
        return [row[0] for row in self.here("DESCRIBE #_a")]

    def accept_new_columns(self) -> None:
        """Follows the advice for clear text, if the table has stopped at a new column."""
        if advice := re.search(r"For clear text, run (.*)\. Then (.*)", self.state("error") or ""):
            self.here(advice[1])
            self.here(advice[2])

    def migrate(self, *steps: str) -> None:
        """The source sees each step before the next one, and the user accepts each new column."""
        for step in steps:
            self.there(step + "; UPDATE a SET n = n + 1 WHERE id = 1")
            want = [[int(self.values("n")[0])]]
            becomes(lambda: self.accept_new_columns() or self.here("SELECT n FROM #_a WHERE id = 1"), want, step)
            self.is_in("running")

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self.here("PAUSE SOURCE #")
        if not self.is_mysql:
            becomes(lambda: self.there("SELECT count(*) FROM pg_replication_slots WHERE active"), ["0"], "the slot")
        yield
        self.here("RESUME SOURCE #")

    def values(self, column: str) -> list[str]:
        rows = self.there(f"SELECT {column} FROM a ORDER BY id")
        return [row[0] for row in rows] if self.is_mysql else list(rows)

    def is_hashed(self, column: str = "email") -> None:
        """Checks the present rows, and then a new one."""

        def read() -> Any:
            return self.here(f"SELECT {column} FROM #_a ORDER BY id") if column in self.columns() else None

        for adds_row in False, True:
            if adds_row:
                self.there(f"INSERT INTO a (id, {column}) VALUES ({self.next_id}, '{self.next_id}000')")
                self.next_id += 1
            want = [self.here(f"SELECT mask_hash('{value}')")[0] for value in self.values(column)]
            becomes(read, want, f"the column {column} of {self.name}")
            self.is_in("running")

    def clear_changes(self) -> int:
        return int(self.here("""SELECT count(*) FROM "#_a (changes)" WHERE _value LIKE '%@example.com%'""")[0][0])

    def swap(self, change: str) -> None:
        """As pt-online-schema-change does it."""
        like = "LIKE a" if self.is_mysql else "(LIKE a INCLUDING ALL)"
        swap = "ALTER TABLE a RENAME TO _a_old; ALTER TABLE _a_new RENAME TO a"
        self.there(
            f"CREATE TABLE _a_new {like}; ALTER TABLE _a_new {change}; INSERT INTO _a_new SELECT * FROM a;"
            f"{'RENAME TABLE a TO _a_old, _a_new TO a' if self.is_mysql else swap}; DROP TABLE _a_old"
        )


def replaced(t: Users) -> None:
    """It also follows the advice of the warning."""
    t.begin()
    t.here("CREATE MATERIALIZED VIEW #_sum AS SELECT sum(n) AS n FROM #_a")
    t.migrate(ADD, FILL)
    assert t.state("warning") is None
    t.migrate(DROP)
    t.warns("the masked column email was dropped", "since the MASK: email_new.", "history, flows, sinks and backups")
    t.migrate(RENAME)
    t.is_hashed()
    becomes(lambda: t.here("SELECT DISTINCT health FROM sys.health WHERE name LIKE '#%'"), [["current"]], "the health")
    assert t.clear_changes() > 0
    t.here("DELETE FROM #_a WHERE true")
    t.here("RESUME SOURCE # FROM BEGINNING")
    t.is_hashed()
    assert t.clear_changes() == 0
    t.warns("column email got its MASK after it had values", f"ALTER SOURCE {t.name} ACCEPT ERRORS")
    t.here("ALTER SOURCE # ACCEPT ERRORS")
    assert t.state("warning") is None


def twice(t: Users) -> None:
    t.begin()
    t.migrate(ADD, FILL, DROP, RENAME)
    t.is_hashed()
    for _ in range(2):
        t.here("ALTER SOURCE # ACCEPT ERRORS")
        before = t.clear_changes()
        t.migrate(ADD, FILL, DROP, RENAME)
        t.is_hashed()
        t.warns("the masked column email was dropped")
        assert t.clear_changes() == before, "email_new is the name of a masked column by now"


def renamed_first(t: Users) -> None:
    t.begin()
    t.migrate(RETIRE, "ALTER TABLE a ADD email varchar(99)", "UPDATE a SET email = email_old")
    t.is_hashed()
    assert t.state("warning") is None
    t.here("ALTER TABLE #_a DROP MASK '$.column_4'")  # the path that the source has added
    t.warns("got its MASK")
    t.migrate("ALTER TABLE a DROP COLUMN email_old", "ALTER TABLE a ADD email_old int DEFAULT 7")
    t.is_hashed("email_old")
    assert t.clear_changes() == 0


def in_a_circle(t: Users) -> None:
    t.begin()
    t.migrate(ADD, FILL, RETIRE, RENAME)
    t.is_hashed()
    t.migrate("ALTER TABLE a RENAME COLUMN email TO email_new", "ALTER TABLE a RENAME COLUMN email_old TO email")
    t.migrate("UPDATE a SET email = email_new", "ALTER TABLE a DROP COLUMN email_new")
    t.is_hashed()
    assert t.columns() == ["id", "email", "n"]


def while_paused(t: Users) -> None:
    t.begin()
    for steps in [ADD, FILL, DROP, RENAME], [ADD, FILL, RETIRE, RENAME]:
        with t.paused():
            for step in steps:
                t.there(step)
        becomes(lambda: "email_old" in t.columns(), RETIRE in steps, "the columns")
        t.warns("the masked column email was dropped")
        t.is_hashed()
    assert t.clear_changes() == 0


def half_paused(t: Users) -> None:
    t.begin()
    t.here("CREATE MATERIALIZED VIEW #_each AS SELECT email, count(*) AS n FROM #_a GROUP BY email")
    t.migrate(ADD, FILL)
    with t.paused():
        t.there(f"{DROP}; {RENAME}")
    t.warns("the masked column email was dropped", "email_new")
    t.is_hashed()
    assert t.here("SELECT count(*) FROM #_each WHERE email LIKE '%@%'") == [[0]]


def killed(t: Users) -> None:
    """The run ends right after each ALTER, before it has stored the table's state."""
    t.begin()
    t.migrate("ALTER TABLE a RENAME COLUMN email TO mail", ADD, "UPDATE a SET email_new = mail")
    for step, columns in [
        ("ALTER TABLE a DROP COLUMN mail", ["id", "n", "email_new"]),
        ("ALTER TABLE a RENAME COLUMN email_new TO mail", ["id", "n", "mail"]),
    ]:
        with stepped_worker(t.server) as run_until:
            t.there(step)
            run_until(t.columns, columns, step)
        t.server.kill()
        t.server.start()
        t.warns("the masked column mail was dropped", "email_new")
        t.migrate("SELECT 1")
    t.is_hashed("mail")


def swapped(t: Users) -> None:
    t.begin()
    t.swap("RENAME COLUMN email TO mail")
    t.is_hashed("mail")
    t.warns("the masked column email was dropped", "since the MASK: mail.")
    with t.paused():
        t.swap("RENAME COLUMN mail TO address")
    t.is_hashed("address")
    assert t.clear_changes() == 0


def swapped_and_shifted(t: Users) -> None:
    t.begin()
    swap = "ALTER TABLE a RENAME TO _a_old; ALTER TABLE _a_new RENAME TO a"
    t.there(
        "CREATE TABLE _a_new (id int PRIMARY KEY, t int, mail varchar(99), n int);"
        "INSERT INTO _a_new SELECT id, 0, email, n FROM a;"
        + ("RENAME TABLE a TO _a_old, _a_new TO a" if t.is_mysql else swap)
    )
    t.is_in("stopped")
    t.accept_new_columns()
    t.is_hashed("mail")
    t.warns("since the MASK: t, mail. These still have clear values: t ('$.t').")
    assert t.clear_changes() == 0


def masked_by_hand(t: Users) -> None:
    """It follows only the first advice of the warning."""
    t.begin()
    t.migrate(ADD, FILL, DROP)
    t.warns("These still have clear values: email_new ('$.email_new').")
    t.here("ALTER TABLE #_a ADD MASK ('$.email_new' AS HASH)")
    t.is_hashed("email_new")
    t.warns("No added column is without a mask now")


def another_type(t: Users) -> None:
    t.begin()
    t.migrate("ALTER TABLE a ADD email_new int", "UPDATE a SET email_new = id + 500", DROP)
    t.here("CREATE MATERIALIZED VIEW #_ids AS SELECT id, email_new FROM #_a")
    t.migrate(RENAME)
    t.is_hashed()
    want = t.here("SELECT id, email FROM #_a ORDER BY 1")
    becomes(lambda: t.here("SELECT * FROM #_ids ORDER BY 1"), want, "the view")


def as_a_key(t: Users) -> None:
    t.begin()
    t.migrate(DROP)
    t.there("ALTER TABLE a RENAME COLUMN id TO email")
    t.is_in("stopped")
    assert "the MASK cannot apply because it is part of the key" in t.state("error")
    t.there("ALTER TABLE a RENAME COLUMN email TO id")
    t.here("RESUME SOURCE #")
    t.migrate("SELECT 1")


def as_the_customer(t: Users) -> None:
    t.begin()
    t.here("ALTER TABLE #_a SET PER CUSTOMER (n) KEY UNIQUE ACROSS CUSTOMERS")
    t.migrate(DROP)
    t.there("ALTER TABLE a RENAME COLUMN n TO email")
    t.is_in("stopped")
    assert "it is the column of PER CUSTOMER" in t.state("error") and "'$.email'" in t.state("error")
    t.here("ALTER TABLE #_a DROP MASK '$.email'")
    t.here("RESUME SOURCE #")
    becomes(t.columns, ["id", "email"], "the columns")
    t.is_in("running")


def copied_to_a_new_column(t: Users) -> None:
    t.begin()
    t.there(f"{ADD}; {FILL}")
    t.is_in("stopped")
    t.here("RESUME SOURCE #")
    t.is_in("stopped")
    advice = re.search(r"To mask one, run (.*?)\. For", t.state("error"))
    assert advice, t.state("error")
    t.here(advice[1])
    t.here("RESUME SOURCE #")
    t.is_hashed("email_new")
    t.there("UPDATE a SET email = email_new")
    t.here("DROP TABLE #_a")
    t.is_in("skipped")
    t.here("RESUME SOURCE # FROM BEGINNING")
    becomes(lambda: "had MASK" in (t.state("error") or ""), True, "the refusal")
    t.here("CREATE TABLE #_a (id INTEGER PRIMARY KEY, email TEXT) MASK ('$.email' AS HASH, '$.email_new' AS HASH)")
    t.here("RESUME SOURCE #")
    t.is_hashed()
    assert t.clear_changes() == 0


def fixed_columns(t: Users) -> None:
    t.begin(follows="OFF")
    t.migrate(ADD, FILL, DROP, RENAME)
    t.is_hashed()
    assert t.clear_changes() == 0 and t.state("warning") is None


def in_turn(kind: Any, *cases: Callable[[Users], None]) -> None:
    with kind() as database:
        env = settings(database.folder, db=(database.url(), "secret")) if kind is MariaDb else None
        with Server(env=env or settings(None, db=database.url)) as server:
            for case in cases:
                case(Users(database, server, case.__name__))
                server.sql(f"DROP SOURCE {case.__name__}")


BOTH = pytest.mark.parametrize("kind", [LogicalPostgres, MariaDb])


def test_a_column_that_replaces_a_masked_one_gets_its_mask() -> None:
    in_turn(LogicalPostgres, replaced)


@pytest.mark.costly
def test_a_column_that_replaces_a_masked_one_gets_its_mask_in_mariadb() -> None:
    in_turn(MariaDb, replaced)


@pytest.mark.costly
@BOTH
def test_masks_survive_migrations_in_other_orders(kind: Any) -> None:
    in_turn(kind, twice, renamed_first, in_a_circle, another_type, fixed_columns, masked_by_hand)


@pytest.mark.costly
@BOTH
def test_masks_survive_pauses_kills_and_swaps(kind: Any) -> None:
    in_turn(kind, while_paused, half_paused, swapped, swapped_and_shifted, killed)


@pytest.mark.costly
@BOTH
def test_a_mirror_stops_if_a_mask_cannot_apply(kind: Any) -> None:
    in_turn(kind, as_a_key, as_the_customer, copied_to_a_new_column)


def follow_stop(server: Any, source: str, words: str, *first: str) -> None:
    """Waits for the error, and runs the statements in it after `first`."""
    query = f"SELECT error FROM sys.sources WHERE name = '{source}' UNION " \
        f"SELECT error FROM sys.source_tables WHERE source = '{source}'"
    becomes(lambda: words in str(server.sql(query)) or server.sql(query), True, words)
    error = next(text for text, in server.sql(query) if words in (text or ""))
    for statement in *first, *re.findall(r"ALTER \w+ \w+ \w+ MASK \(.*?\)|RESUME SOURCE \w+", error):
        server.sql(statement)


def count_becomes(server: Any, relation: str, count: int) -> None:
    becomes(lambda: server.sql(f"SELECT count(*) FROM {relation}", allow_stale=True), [[count]], relation)


@pytest.mark.costly
def test_a_source_stops_at_a_mask_that_would_hide_nothing() -> None:
    with LogicalPostgres() as database, Server(env=settings(None, db=database.url)) as server:
        database.rows("CREATE TABLE t (id int PRIMARY KEY, doc text);"
                      """INSERT INTO t VALUES (1, '{"pin": "SECRET"}')""")
        for name, create, mask in (("a", "TABLE a (id INTEGER PRIMARY KEY, doc TEXT)", "dco"),
                                   ("b", "TABLE b (id INTEGER PRIMARY KEY, doc TEXT)", "doc.pin"),
                                   ("c", "STREAM c (op TEXT)", "after.dco"),
                                   ("d", "STREAM d (op TEXT)", "after.doc.pin")):
            server.sql(f"CREATE {create} MASK ('$.{mask}' AS NULL)")
            server.sql(f"CREATE SOURCE of_{name} FROM db('public.t') INTO {name}")
        follow_stop(server, "of_a", "names no column", "ALTER TABLE a ADD MASK ('$.doc' AS NULL)")
        follow_stop(server, "of_b", "not JSON")
        follow_stop(server, "of_c", "names no column", "ALTER STREAM c ADD MASK ('$.after.doc' AS NULL)")
        follow_stop(server, "of_d", "not JSON", "ALTER STREAM d ADD MASK ('$.before.doc' AS NULL)")
        for name in "abcd":
            count_becomes(server, name, 1)
        assert not files_having(b"SECRET", server.data)


@pytest.mark.costly
def test_a_stream_of_changes_masks_a_column_in_both_rows() -> None:
    with LogicalPostgres() as database, Server(env=settings(None, db=database.url)) as server:
        database.rows("CREATE TABLE t (id int PRIMARY KEY, email text, phone text); "
                      "ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 'SECRET', 'SECRET')")
        server.sql("CREATE STREAM s (op TEXT) MASK ('$.after.email' AS HASH, '$.phone' AS NULL)")
        server.sql("CREATE SOURCE changes FROM db('public.t') INTO s")
        count_becomes(server, "s", 1)
        database.rows("UPDATE t SET email = 'SECRET2'")
        count_becomes(server, "s", 2)
        assert not files_having(b"SECRET", server.data)


@pytest.mark.costly
def test_a_source_makes_no_unmasked_mirror_beside_a_masked_table() -> None:
    with LogicalPostgres() as database, Server(env=settings(None, db=database.url)) as server:
        database.rows("CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (1, 'SECRET');"
                      "CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1)")
        server.sql("CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT) MASK ('$.email' AS HASH)")
        assert "INTO users" in refusal(server, "CREATE SOURCE shop FROM db('public.users') PREFIX shop_")
        server.sql("CREATE SOURCE shop FROM db('public.*') PREFIX shop_")
        count_becomes(server, "shop_items", 1)
        state = "SELECT state FROM sys.source_tables WHERE target = 'public.users'"
        becomes(lambda: server.sql(state), [["skipped"]], "the masked table")
        server.sql("CREATE SOURCE own FROM db('public.users') INTO users")
        count_becomes(server, "users", 1)
        server.sql("RESUME SOURCE shop")
        database.rows("INSERT INTO items VALUES (2)")
        count_becomes(server, "shop_items", 2)
        assert not files_having(b"SECRET", server.data)


def test_a_source_that_is_created_again_skips_a_backup_of_a_masked_table() -> None:
    with LogicalPostgres() as database, Server(env=settings(None, db=database.url)) as server:
        database.rows("CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (1, 'SECRET')")
        server.sql("CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT) MASK ('$.email' AS HASH)")
        server.sql("CREATE SOURCE shop FROM db('public.*')")
        count_becomes(server, "users", 1)
        server.sql("DROP SOURCE shop")
        database.rows("CREATE TABLE backup (LIKE users INCLUDING ALL); INSERT INTO backup TABLE users")
        server.sql("CREATE SOURCE shop FROM db('public.*') OVERWRITE")
        database.rows("INSERT INTO users VALUES (2, 'SECRET')")
        count_becomes(server, "users", 2)
        becomes(lambda: server.sql("SELECT state, error LIKE '%masked values of users%' FROM sys.source_tables "
                                   "WHERE target = 'public.backup'"), [["skipped", True]], "the backup")
        assert not files_having(b"SECRET", server.data)


def test_a_source_skips_a_backup_that_is_older_than_its_masked_mirror() -> None:
    with LogicalPostgres() as database, Server(env=settings(None, db=database.url)) as server:
        database.rows("CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (1, 'SECRET');"
                      "CREATE TABLE backup (LIKE users INCLUDING ALL); INSERT INTO backup TABLE users;"
                      "ALTER TABLE users ADD n int; CREATE TABLE items (id int PRIMARY KEY);"
                      "INSERT INTO items VALUES (1)")
        server.sql("CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, n INTEGER) MASK ('$.email' AS HASH)")
        server.sql("CREATE SOURCE shop FROM db('public.*')")
        for table in "users", "items":
            count_becomes(server, table, 1)
        skipped = "SELECT error FROM sys.source_tables WHERE target = 'public.backup' AND state = 'skipped'"
        becomes(lambda: "masked values of users" in str(server.sql(skipped)), True, "the backup is skipped")
        (error,), = server.sql(skipped)
        server.sql(error[error.index("CREATE TABLE"):] + " MASK ('$.email' AS HASH)")
        server.sql("RESUME SOURCE shop")
        count_becomes(server, "backup", 1)
        assert not files_having(b"SECRET", server.data)
