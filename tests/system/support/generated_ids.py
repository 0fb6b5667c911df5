"""Makes views that join ids of mixed types from a seed, over undeclared streams and tables, and their inputs."""
import random

from support import generated_joins

STREAMS = ("u", "w")  # undeclared
SOURCES = ["CREATE TABLE numbered (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT)",
           "CREATE TABLE coded (id TEXT PRIMARY KEY, k TEXT, n INTEGER, t TEXT)",
           "CREATE TABLE priced (id DECIMAL(9, 2) PRIMARY KEY, k REAL, n INTEGER, t TEXT)"]


def changes(seed, count):
    """Returns `count` events or changes for each source. Each id has several spellings."""
    rng = random.Random(seed)

    def number():
        return rng.randrange(4)

    def text():
        return rng.choice(["{}", "{}", "0{}", "x"]).format(number())

    def either():
        return rng.choice([number(), number(), text(), text(), None, 1.5])

    def rows(draw, is_table):
        return [{"id": draw(), "k": draw(), "n": rng.randrange(9), "t": rng.choice("xy")}
                | ({"_deleted": rng.random() < 0.2} if is_table else {}) for _ in range(count)]
    return {"numbered": rows(number, True), "coded": rows(text, True), "priced": rows(number, True),
            "u": rows(either, False), "w": rows(either, False)}


class Generator(generated_joins.Generator):
    def source(self):
        self.aliases += 1
        stream = self.pick(*STREAMS)
        return self.pick(
            "numbered", "numbered", "coded", "coded", "priced", stream, stream, stream,
            f"(SELECT * FROM {stream} s WHERE s.n > 1)",
            f"(SELECT payload ->> 'id' AS id, count(*) AS k, sum(s.n) AS n, max(s.t) AS t FROM {stream} s GROUP BY 1)",
            "(SELECT n % 4 AS id, min(k) AS k, count(*) AS n, min(t) AS t FROM coded GROUP BY 1)"), f"x{self.aliases}"

    def equal(self, x, y):
        return self.pick(f"{x}.id = {y}.id", f"{x}.k = {y}.id", f"{y}.k = {x}.id", f"{x}.n % 4 = {y}.id",
                         f"{y}.id = {x}.id AND {x}.t = {y}.t")

    def view(self):
        table, x = self.source()
        names, tables = [x], f"{table} {x}"
        for _ in range(self.pick(0, 1, 1, 2)):
            table, y = self.source()
            kind = self.pick("JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
            tables += f" {kind} {table} {y} ON {self.equal(self.pick(*names), y)}"
            names.append(y)
        if len(names) == 1 or self.rng.random() < 0.2:
            (table, y), negation = self.source(), self.pick("", "NOT ")
            inner = f"FROM {table} {y} WHERE {self.equal(x, y)}"
            tables += " WHERE " + self.pick(
                f"{negation}EXISTS (SELECT 1 {inner} AND {y}.n > 4)", f"(SELECT count(*) {inner}) % 2 = 1",
                f"{x}.id {negation}IN (SELECT {y}.id FROM {table} {y} WHERE {y}.n > 4)",
                f"(SELECT sum({y}.n) {inner}) % 2 = 1", f"(SELECT {y}.n {inner} ORDER BY {y}.n DESC LIMIT 1) % 2 = 0")
        return (f"SELECT {self.pick(*names)}.t AS g, count(*) AS c, sum({self.pick(*names)}.n) AS s "
                f"FROM {tables} GROUP BY 1")


def views(seed, count):
    return {f"i{seed}_{i}": Generator(1000 * seed + i).view() for i in range(count)}
