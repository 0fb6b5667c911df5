"""Makes views that join streams and tables in any form from a seed, and events for those streams."""
import random

from support import generated_joins

STREAMS = ("e", "f")
SOURCES = [
    f"CREATE STREAM {name} (id INTEGER, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2), r REAL, j JSON, "
    "at TIMESTAMP, EVENT TIME at) PARTITIONS 2 BY id" for name in STREAMS]
START = 1_709_000_000_000


def events(seed, count):
    """Returns `count` events for each stream. No two have the same time, and each REAL is a sum of powers of two."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None

    def event(number):
        return {"id": rng.randrange(5), "k": maybe(rng.randrange(4)), "n": maybe(rng.randrange(4)),
                "t": maybe(rng.choice("xy")), "d": maybe(f"2024-02-{rng.randrange(26, 29)}"),
                "m": maybe(rng.choice(["0.1", "2", "-1.25"])), "r": maybe(rng.randrange(9) / 4),
                "j": maybe({"v": rng.choice([1, 3, 3.0, 2.5, None]), "list": rng.choice([[], [1, 1], [2, 3]])}),
                "at": START + 3_600_000 * number + seed}
    return {name: [event(number) for number in range(count)] for name in STREAMS}


class Generator(generated_joins.Generator):
    def stream(self):
        self.aliases += 1
        name = self.pick(*STREAMS)
        return self.pick(name, name, name, f"(SELECT * FROM {name} WHERE n IS NOT 1)"), f"x{self.aliases}"

    def aggregate(self, s, x):
        """`s` is a stream, and `x` any source."""
        call = self.pick(
            "count(*)", f"count({s}.t)", f"count({x}.n)", f"count(DISTINCT {s}.n)", f"sum({s}.m)", f"sum({s}.r)",
            f"sum({x}.m)", f"avg({s}.n)", f"avg({s}.m)", f"avg({x}.n)", f"min({s}.d)", f"max({s}.m)", f"max({x}.t)",
            f"sum({s}.n * {x}.m)", f"sum({x}.n * {s}.m * {s}.k)", f"sum({s}.n + {x}.n)", f"avg({s}.n * {x}.n)",
            f"sum(CASE WHEN {x}.t = 'x' THEN {s}.m ELSE 0 END)", f"sum(CASE WHEN {s}.id IS NULL THEN 1 ELSE 0 END)",
            f"sum(coalesce({s}.n, 5))", f"sum({s}.j ->> 'v')", f"max({s}.j ->> 'v') + 0", f"median({s}.n)",
            f"sum(({s}.j ->> 'v') / (coalesce({x}.n, 0) * 0 + 2))", f"last({s}.n, {s}.at)",
            f"first({s}.t ORDER BY {s}.at)", f"arg_max({s}.m, {s}.at)", f"max({s}.n - {x}.n)")
        has_filter = call.endswith(")") and self.rng.random() < 0.2
        return call + (f" FILTER (WHERE {self.alone(self.pick(s, x))})" if has_filter else "")

    def joined(self):
        """Returns FROM and WHERE, the names of the sources, and that of a stream among them."""
        sources = [self.stream()] + [self.pick(self.source, self.source, self.source, self.stream)
                                     for _ in range(self.pick(0, 1, 1, 1, 2))]
        s = sources[0][1]
        self.rng.shuffle(sources)
        names, tables, where = [sources[0][1]], " ".join(sources[0]), []
        for table, y in sources[1:]:
            kind = self.pick(",", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
            on = self.between(self.pick(*names), y)
            if kind == ",":
                where.append(on)
            tables += f" {kind} {table} {y}" + ("" if kind == "," else f" ON {on}")
            names.append(y)
        if self.rng.random() < 0.4:
            where.append(self.alone(self.pick(*names)))
        if len(sources) == 1 or self.rng.random() < 0.15:
            where.append(self.test(s, 1))
        return f"FROM {tables}" + (" WHERE " + " AND ".join(where) if where else ""), names, s

    def view(self):
        rest, names, s = self.joined()
        x = self.pick(*names)
        key = self.pick(f"{x}.t", f"{x}.d", f"coalesce({s}.k, 9)", f"{s}.at::date", f"{s}.k + {x}.n", f"{x}.m")
        calls = ", ".join(f"{self.aggregate(s, self.pick(*names))} AS a{i}" for i in range(3))
        grouped = f"SELECT {key} AS g, {calls} {rest} GROUP BY 1"
        return self.pick(
            grouped, grouped, grouped, f"SELECT {calls} {rest}", f"{grouped} HAVING count(*) > 1",
            f"SELECT {key} AS g, count(*) AS many, many * 2 AS twice {rest} GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 3",
            f"SELECT DISTINCT {key} AS g, {s}.t {rest}",
            f"WITH w AS (SELECT {key} AS g, {s}.m AS m, {x}.n AS n {rest}) "
            "SELECT g, count(*) AS c, sum(m) AS m, avg(n) AS n FROM w GROUP BY g",
            f"SELECT id, t FROM a WHERE n IN (SELECT {s}.n {rest})",
            f"SELECT {s}.k {rest} GROUP BY 1 UNION SELECT n FROM b",
            f"SELECT DISTINCT ON (a.t) a.t, w.g, w.c FROM a JOIN (SELECT {s}.k AS g, count(*) AS c {rest} GROUP BY 1) "
            "w ON w.g = a.k ORDER BY a.t, w.c DESC, w.g")


def views(seed, count):
    return {f"j{seed}_{i}": Generator(1000 * seed + i).view() for i in range(count)}
