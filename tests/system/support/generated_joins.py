"""Makes views with joins and subqueries from a seed, and changes of the tables that they read."""
import random

TABLES = ("a", "b", "c")
SOURCES = [
    "CREATE TABLE a (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2))",
    "CREATE TABLE b (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 3))",
    "CREATE TABLE c (id INTEGER, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2), PRIMARY KEY (id, k))"]


def changes(seed, count):
    """Returns `count` inserts, updates and deletions for each table. Values repeat often, and some are NULL."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None

    def row(table):
        return {"id": rng.randrange(4 if table == "c" else 9), "k": rng.randrange(3) if table == "c"
                else maybe(rng.randrange(5)),
                "n": maybe(rng.randrange(6)), "t": maybe(rng.choice("xyz")),
                "d": maybe(f"2024-02-{rng.randrange(26, 30)}"),
                "m": maybe(rng.choice(["0.1", "0.30", "2", "2.5", "-1.25"])), "_deleted": rng.random() < 0.25}
    return {table: [row(table) for _ in range(count)] for table in TABLES}


class Generator:
    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.aliases = 0

    def pick(self, *choices):
        choice = self.rng.choice(choices)
        return choice() if callable(choice) else choice

    def source(self):
        self.aliases += 1
        table = self.pick(*TABLES)
        return self.pick(table, table, table, f"(SELECT * FROM {table} WHERE n IS NOT 2)"), f"x{self.aliases}"

    def alone(self, x):
        return self.pick(f"{x}.n > 1", f"{x}.t <> 'x'", f"{x}.d >= DATE '2024-02-27'", f"{x}.m < 2.5", f"{x}.n IS NULL",
                         f"coalesce({x}.k, 0) < 3", f"{x}.k = 1")

    def equal(self, x, y):
        return self.pick(f"{x}.id = {y}.k", f"{x}.k = {y}.id", f"{x}.k = {y}.k", f"{x}.d = {y}.d", f"{x}.m = {y}.m",
                         f"{y}.t = {x}.t",
                         f"{x}.n + 1 = {y}.id", f"{x}.m = {y}.n", f"{x}.id = {y}.id AND {x}.k = {y}.k")

    def between(self, x, y):
        def unequal():
            return self.pick(f"{x}.n < {y}.n", f"{x}.d <> {y}.d", f"{x}.m + {y}.m > 2.2", f"{x}.t IS {y}.t")
        equal = self.equal(x, y)
        return self.pick(equal, equal, unequal, f"{equal} AND {unequal()}",
                         f"{equal} AND {self.alone(self.pick(x, y))}",
                         f"({equal} AND {self.alone(x)} OR {equal} AND {self.alone(y)})")

    def scalar(self, x):
        (table, y), column = self.source(), self.pick("n", "d", "m")
        inner = f"FROM {table} {y} WHERE {self.pick(self.equal(x, y), self.equal(x, y), self.alone(y))}"
        return self.pick(
            ("n", f"(SELECT count({self.pick('*', y + '.t')}) + 1 {inner})"),
            (column, f"(SELECT max({y}.{column}) {inner}{self.pick('', ' HAVING count(*) <> 2')})"),
            ("m", f"(SELECT coalesce(sum({y}.m), 2) {inner})"),
            (column, f"(SELECT {y}.{column} {inner} ORDER BY {y}.id DESC, {y}.k LIMIT 1)"),
            (column, f"(SELECT {y}.{column} FROM c {y} WHERE {y}.id = {x}.n AND {y}.k = {self.pick('1', x + '.k')})"),
            (column, f"(SELECT {y}.{column} FROM b {y} WHERE {y}.id = {x}.k AND {self.between(x, y)})"))

    def test(self, x, depth=0):
        """Returns a condition with a subquery."""
        (table, y), column, negation = self.source(), self.pick("n", "d", "m", "t"), self.pick("", "NOT ")
        where = self.pick(self.between(x, y), self.between(x, y), self.alone(y))
        if depth == 0 and self.rng.random() < 0.15:
            where += " AND " + self.test(y, 1)
        inner = f"FROM {table} {y} WHERE {where}"
        return self.pick(
            f"{negation}EXISTS (SELECT * {inner})", f"{negation}EXISTS (SELECT 1 {inner} LIMIT 1)",
            f"{x}.{column} {negation}IN (SELECT {y}.{column} {inner})",
            f"{x}.{column} {negation}IN (SELECT DISTINCT {y}.{column} {inner})",
            f"({x}.n, {x}.t) {negation}IN (SELECT {y}.k, {y}.t {inner})",
            f"{x}.n {negation}IN (SELECT count(*) FROM {table} {y} WHERE "
            f"{self.equal(x, y)}{self.pick('', f' GROUP BY {y}.t')})",
            lambda: "{}.{} >= {}".format(x, *self.scalar(x)))

    def ranged(self, x, y):
        """Returns comparisons that put a value of x into a range of y, or make two ranges overlap."""
        below, above = self.pick("<", "<="), self.pick(">", ">=")
        return self.pick(
            f"{x}.n {above} {y}.k AND {x}.n {below} {y}.n", f"{x}.m BETWEEN {y}.m - 0.2 AND {y}.n",
            f"{y}.n / 2.0 {below} {x}.m AND {x}.m {below} {y}.id", f"{x}.n BETWEEN {y}.n - 1 AND {y}.n + 1",
            f"{x}.d {above} {y}.d AND {x}.d {below} {y}.d + INTERVAL '2 days'",
            f"{x}.d {above} {y}.d AND {x}.d {below} coalesce(date({y}.d, '+' || {y}.k || ' days'), '9999-12-31')",
            f"{x}.n {above} {y}.k AND ({y}.n IS NULL OR {x}.n {below} {y}.n)",
            f"({x}.m {above} {y}.k OR {y}.k IS NULL) AND ({y}.t IS NULL OR {x}.m {below} {y}.n)",
            f"{x}.k {below} {y}.n AND {y}.k {below} {x}.n", f"{x}.t BETWEEN {y}.t AND {y}.t || 'z'",
            f"{x}.n {above} '0' || {y}.k AND {x}.d {below} {y}.d", f"{x}.{self.pick('n', 'm')} {below} {y}.m")

    def range_view(self):
        (left, x), (right, y) = self.source(), self.source()
        ranged = self.pick(self.ranged(x, y), self.ranged(y, x))
        on = self.pick(ranged, ranged, f"{x}.t = {y}.t AND {ranged}", f"{ranged} AND {x}.id <> {y}.id")
        if self.rng.random() < 0.2:
            negation = self.pick("", "NOT ")
            return f"SELECT * FROM {left} {x} WHERE {negation}EXISTS (SELECT 1 FROM {right} {y} WHERE {on})"
        kind = self.pick("JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
        return f"SELECT {x}.id, {x}.m, {y}.id AS other, {y}.d FROM {left} {x} {kind} {right} {y} ON {on}"

    def asof_view(self):
        """Of right rows with one time, a query takes any. So the view shows only the time, unless that is the id."""
        (left, x), y = self.source(), "y"
        time, value = self.pick(("id", "n"), ("id", "m"), ("d", "d"), ("m", "m"), ("n", "m"), ("t", "t"),
                                ("d", "d + INTERVAL '12 hours'"))
        on = [f"{y}.{time} {self.pick('<', '<=', '<=', '>', '>=')} {x}.{value}"]
        on += self.pick([], [f"{y}.k = {x}.k"], [f"{x}.t = {y}.t"], [f"{y}.k = 1"])
        on += self.pick([], [f"{y}.n <> 2"], [f"{x}.n <> 2"]) if time == "id" else []
        self.rng.shuffle(on)
        return (f"SELECT {x}.id, {y}.{time} AS found{f', {y}.m' if time == 'id' else ''} FROM {left} {x} "
                f"ASOF {self.pick('', 'LEFT ')}JOIN {self.pick('a', 'b')} {y} ON {' AND '.join(on)}"
                + self.pick("", "", f" WHERE {y}.{time} IS NULL OR {x}.n > 1"))

    def view(self):
        table, first = self.source()
        names, tables, where = [first], f"{table} {first}", []
        for _ in range(self.pick(0, 1, 1, 2, 3)):
            (table, y), x = self.source(), self.pick(*names)
            kind = self.pick(",", ",", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "SEMI JOIN",
                             "ANTI JOIN")
            if kind in ("RIGHT JOIN", "FULL JOIN") and ("SEMI" in tables or "ANTI" in tables):
                kind = "LEFT JOIN"  # a query cannot have the others there
            on = self.between(x, y)
            if kind == ",":
                where.append(on)
            elif self.rng.random() < 0.15:
                on += " AND " + self.test(self.pick(x, y), 1)
            tables += f" {kind} {table} {y}" + ("" if kind == "," else f" ON {on}")
            names += [] if kind in ("SEMI JOIN", "ANTI JOIN") else [y]

        def any_name():
            return self.pick(*names)
        where += self.pick([], lambda: [self.alone(any_name())], lambda: [self.test(any_name())],
                           lambda: [f"({self.test(any_name())} OR {self.alone(any_name())})"])
        rest = f"FROM {tables}" + (" WHERE " + " AND ".join(where) if where else "")
        x = any_name()
        if self.rng.random() < 0.25:
            having = self.pick("", " HAVING count(*) >= (SELECT min(n) FROM a)",
                               f" HAVING {x}.d NOT IN (SELECT d FROM b WHERE n = 1)",
                               f" HAVING count(*) > (SELECT count(*) FROM c WHERE c.d = {x}.d)")
            return f"SELECT {x}.d, count(*) AS n, sum({any_name()}.m) AS m {rest} GROUP BY {x}.d{having}"
        items = [f"{name}.{column} AS {name}_{column}" for name in names
                 for column in ("id", self.pick("n", "t", "d", "m"))]
        items += self.pick([], lambda: [self.scalar(x)[1] + " AS s"],
                           lambda: [f"CAST(({self.test(x)}) AS INTEGER) AS s"])
        return f"SELECT {', '.join(items)} {rest}"


def views(seed, count):
    return {f"v{seed}_{i}": Generator(1000 * seed + i).view() for i in range(count)}


def range_views(seed, count):
    forms = (Generator.range_view, Generator.asof_view, Generator.range_view)
    return {f"r{seed}_{i}": forms[i % len(forms)](Generator(1000 * seed + i)) for i in range(count)}
