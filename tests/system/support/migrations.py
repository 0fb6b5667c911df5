"""A generator of migrations for one table, which has a chain of two views and two PostgreSQL sinks.

The views read `amount`, so that column only changes its type or is replaced. Nobody acts after a migration. The rule:
once the source has seen a migration, a mirror that says `running` equals its table, and its views are right.
"""
import itertools

from support.targets import becomes

NUMBERS = ["int", "bigint", "numeric(12, 2)", "numeric(14, 4)", "numeric"]
TYPES = [*NUMBERS, "text", "varchar(40)", "float8"]
VIEWS = {"app_parts": "SELECT part, sum(amount) AS amount FROM app_ledger GROUP BY part",
         "app_most": "SELECT max(amount) AS amount FROM app_parts"}
SINKS = ["app_ledger", "app_parts"]


def plain(rows):
    """Each value is a number, whatever type its column has at the moment."""
    return sorted(([None if value is None else round(float(value), 4) for value in row] for row in rows), key=repr)


class Application:
    """`sql` runs a statement in Weirhouse, and returns its rows."""

    def __init__(self, postgres, sql, chance):
        self.postgres, self.sql, self.chance = postgres, sql, chance
        self.numbers = itertools.count(100)
        self.others = ["note"]
        self.history = []
        self.kinds = [self.add, self.add, self.drop, self.rename, self.swap_names, self.retype, self.retype,
                      self.replace_column, self.replace_column, self.change_key, self.retype_key, self.replace_table]

    def there(self, statements):
        self.history.append(statements)
        return self.postgres.rows("SET search_path = app; " + statements)

    def open(self):
        self.there("CREATE SCHEMA app; CREATE SCHEMA app_out; CREATE TABLE ledger (id int CONSTRAINT k PRIMARY KEY, "
                   "code int NOT NULL, part int, amount int, note text); "
                   "INSERT INTO ledger SELECT n, -n, n % 3, n, n FROM generate_series(1, 20) n")
        self.sql("CREATE SOURCE app FROM pg('app.*') PREFIX app_ ON REPLACE COPY")
        for name, query in VIEWS.items():
            self.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        for name in SINKS:
            self.sql(f"CREATE SINK {name}_out FROM {name} INTO pg('app_out.{name}')")

    def close(self):
        for name in SINKS:
            self.sql(f"DROP SINK {name}_out")
        self.sql("DROP SOURCE app")
        self.sql("DROP TABLE app_ledger CASCADE")
        self.there("DROP SCHEMA app, app_out CASCADE")

    def add(self):
        self.others.append(f"c{next(self.numbers)}")
        default = self.chance.choice(["", " DEFAULT 7", " DEFAULT floor(random() * 9)"])
        return [f"ALTER TABLE ledger ADD {self.others[-1]} {self.chance.choice(TYPES)}{default}"]

    def drop(self):
        if not self.others:
            return self.add()
        return [f"ALTER TABLE ledger DROP {self.others.pop(self.chance.randrange(len(self.others)))}"]

    def rename(self):
        if not self.others:
            return self.add()
        self.others.append(f"r{next(self.numbers)}")
        return [f"ALTER TABLE ledger RENAME {self.others.pop(0)} TO {self.others[-1]}"]

    def swap_names(self):
        if len(self.others) < 2:
            return self.add()
        a, b = self.chance.sample(self.others, 2)
        return [f"ALTER TABLE ledger RENAME {old} TO {new}" for old, new in ((a, "swap"), (b, a), ("swap", b))]

    def some_column(self):
        name = self.chance.choice(["amount", self.chance.choice(self.others or ["amount"])])
        return name, self.chance.choice(NUMBERS if name == "amount" else TYPES)

    def retype(self):
        name, kind = self.some_column()
        return [f"ALTER TABLE ledger ALTER {name} DROP DEFAULT, ALTER {name} TYPE {kind} USING {name}::numeric + 1.25"]

    def replace_column(self):
        name, kind = self.some_column()
        return [f"ALTER TABLE ledger ADD next {kind}", f"UPDATE ledger SET next = {name}::numeric + 2.5",
                f"ALTER TABLE ledger DROP {name}", f"ALTER TABLE ledger RENAME next TO {name}"]

    def change_key(self):
        key = self.chance.choice(["id", "code", "code, id"])
        return ["ALTER TABLE ledger DROP CONSTRAINT k", f"ALTER TABLE ledger ADD CONSTRAINT k PRIMARY KEY ({key})"]

    def retype_key(self):
        kind = self.chance.choice(["bigint", "text", "numeric(20, 2)"])
        return [f"ALTER TABLE ledger ALTER id TYPE {kind} USING id::numeric::int"]

    def replace_table(self):
        return ["CREATE TABLE app_out.staging AS TABLE ledger; UPDATE app_out.staging SET amount = amount + 1; "
                "DROP TABLE ledger",
                "ALTER TABLE app_out.staging RENAME TO ledger; ALTER TABLE app_out.ledger SET SCHEMA app; "
                "ALTER TABLE ledger ADD CONSTRAINT k PRIMARY KEY (id)"]

    def write(self):
        number = next(self.numbers)
        self.there(f"INSERT INTO ledger (id, code, part, amount) VALUES ({number}, -{number}, {number % 3}, {number}); "
                   f"UPDATE ledger SET amount = amount + 1 WHERE part = {number % 2}; "
                   f"DELETE FROM ledger WHERE code = -{self.chance.randint(1, 20)}")

    def migrate(self, disturb):
        """`disturb` is called after one of the migration's transactions."""
        statements = self.chance.choice(self.kinds)()
        if self.chance.random() < 0.5:
            statements = ["; ".join(statements)]
        disturbed = self.chance.randrange(len(statements))
        for number, statement in enumerate(statements):
            self.there(statement)
            if number == disturbed:
                disturb()
            elif self.chance.random() < 0.3:
                self.wait_until_seen()
        if self.chance.random() < 0.5:
            self.write()

    def state_of(self, table):
        return self.sql(f"SELECT state, error FROM sys.source_tables WHERE target = 'app.{table}'")

    def wait_until_seen(self):
        """A new table runs only after an inspection, and after all earlier commits are stored."""
        mark = f"mark{next(self.numbers)}"
        self.postgres.rows(f"CREATE TABLE app.{mark} (id int PRIMARY KEY)")
        becomes(lambda: self.state_of(mark), [["running", None]], mark)
        self.postgres.rows(f"DROP TABLE app.{mark}")
        self.sql(f"DROP TABLE app_{mark}")

    def check(self):
        columns = ", ".join(["id", "code", "part", "amount", *self.others])
        parts = "SELECT part, sum(amount) AS amount FROM app.ledger GROUP BY part"
        wanted = {"app_ledger": (columns, f"SELECT {columns} FROM app.ledger"), "app_parts": ("part, amount", parts),
                  "app_most": ("amount", f"SELECT max(amount) FROM ({parts}) p")}
        try:
            self.wait_until_seen()
            becomes(lambda: self.state_of("ledger"), [["running", None]], "the mirror")
            for name, (read, query) in wanted.items():
                rows, got = plain(self.postgres.table(query)), plain(self.sql(f"SELECT {read} FROM {name}"))
                assert got == rows, f"{name} is running with {got}, not {rows}"
                if name in SINKS:
                    written = f"SELECT {read} FROM app_out.{name}"
                    becomes(lambda: plain(self.postgres.table(written)), rows, f"the sink of {name}")
            assert len(self.sql("DESCRIBE app_ledger")) == 4 + len(self.others), self.sql("DESCRIBE app_ledger")
        except AssertionError as error:
            sinks = self.sql("SELECT name, state, error, warning FROM sys.sinks WHERE name LIKE 'app%'")
            raise AssertionError(f"after {self.history[1:]}, with {sinks}") from error
