"""Makes views with window functions, UNION ALL, json_each and the clock from a seed, and changes of their tables."""
import datetime
import random

SOURCES = [
    f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, {places}), "
    "at TIMESTAMP, fine TIMESTAMP(6), j JSON)" for name, places in (("a", 2), ("b", 3))] + [
    "CREATE STREAM s (id INTEGER, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2), at TIMESTAMP, "
    "fine TIMESTAMP(6), j JSON) PARTITIONS 2 BY id"]
HOUR = 3_600_000


def text_of(ms):
    second = datetime.datetime.fromtimestamp(ms // 1000, datetime.timezone.utc)
    return f"{second:%Y-%m-%dT%H:%M:%S}.{ms % 1000:03}Z"


def changes(seed, count, now_ms):
    """Returns `count` changes for each source. Many times lie within two seconds of a limit that views have."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None

    def time():
        return text_of(now_ms + HOUR * rng.randrange(-2, 3) + rng.randrange(-500, 2000))

    def row():
        document = rng.choice([[], [1, "x", None], [2.5, [1], {"a": 1}, True], {"a": 1, "b": "y"}, {"b": [2]}, 7,
                               {"at": time()}])
        return {"id": rng.randrange(14), "k": maybe(rng.randrange(3)), "n": maybe(rng.randrange(6)),
                "t": maybe(rng.choice("xyz")),
                "d": maybe(text_of(now_ms + 24 * HOUR * rng.randrange(-3, 3))[:10]), "at": maybe(time()),
                "fine": maybe(time()[:-1] + rng.choice(["000Z", "001Z", "999Z"])), "j": maybe(document),
                "m": maybe(rng.choice(["0.1", "0.30", "2", "2.5", "-1.25"]))}
    return {name: [row() | ({} if name == "s" else {"_deleted": rng.random() < 0.2}) for _ in range(count)]
            for name in "abs"}


class Windowed(str):
    """The SELECT of a view that a query cannot run. `query` gives the same rows."""
    query: str

    def __new__(cls, select, query):
        made = super().__new__(cls, select)
        made.query = query
        return made


class Generator:
    def __init__(self, seed):
        self.rng = random.Random(seed)

    def pick(self, *choices):
        choice = self.rng.choice(choices)
        return choice() if callable(choice) else choice

    def condition(self):
        return self.pick("n > 1", "t <> 'x'", "m < 2.5", "k IS NOT NULL", "d IS NOT NULL")

    def clock(self):
        def limit():
            return self.pick("now()", "now() - INTERVAL '1 hour'", "now() - 2h", "now() + INTERVAL 60 minute",
                             "(1h + now())")
        value = self.pick("at", "at", "fine", "d", "at + INTERVAL '1 hour'", "j ->> 'at'")
        op = self.pick("<", "<=", ">", ">=")
        test = self.pick(f"{value} {op} {limit()}", f"{limit()} {op} {value}",
                         f"{value} BETWEEN now() - 1h AND now() + 1h",
                         f"now() BETWEEN at AND {value} + 1h" if value in ("at", "fine") else f"{value} > now() - 2d",
                         "fine BETWEEN at AND now()")
        return self.pick(test, f"{test} AND {self.condition()}", f"at > now() - 2h AND {test}")

    def call(self):
        """Returns a window function. Where the order of equal rows matters, `id` decides it."""
        partition = self.pick("", "PARTITION BY k ", "PARTITION BY d ", "PARTITION BY t, m > 1 ")
        order = "ORDER BY " + self.pick("n", "m DESC", "d NULLS LAST", "t DESC, n", "fine")
        x = self.pick("n", "m", "d", "t")
        rows = self.pick("ROWS 2 PRECEDING", "ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING",
                         "ROWS BETWEEN 3 PRECEDING AND 2 PRECEDING",
                         "ROWS BETWEEN 1 FOLLOWING AND 3 FOLLOWING")
        frame = self.pick(order, "", f"{order}, id {rows}", f"{order}, id ROWS UNBOUNDED PRECEDING",
                          f"{order} RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING")
        aggregate = self.pick("count(*)", f"count({x})", "sum(n)", "sum(m)", "avg(m)", "avg(n)", f"min({x})",
                              f"max({x})",
                              "sum(n) FILTER (WHERE t = 'x')")
        return self.pick(
            f"{self.pick('rank', 'dense_rank')}() OVER ({partition}{order})",
            f"row_number() OVER ({partition}{order}, id)",
            f"{self.pick('lag', 'lead')}({self.pick(x, f'{x}, 2', 'n, 1, -1', 'm, 3, 0', 'n, 0, k')}) "
            f"OVER ({partition}{order}, id)",
            f"{self.pick('first', 'last')}_value({x}) OVER ({partition}{order}, id {self.pick('', rows)})",
            f"group_concat(t, '') OVER ({partition}{order}, id {rows})",
            f"{aggregate} OVER ({partition}{frame})", f"{aggregate} OVER ({partition}{frame})")

    def windows(self):
        calls = ", ".join(f"{self.call()} AS w{i}" for i in range(self.pick(1, 2, 3)))
        where = self.pick("", "", lambda: " WHERE " + self.condition(), lambda: " WHERE " + self.clock())
        select = f"SELECT id, k, {calls} FROM {self.pick('a', 'b')}{where}"
        return self.pick(select, select, select + " QUALIFY w0 IS NOT NULL",
                         f"SELECT k, max(w0) AS w FROM ({select}) GROUP BY k")

    def measured(self):
        """Returns a view with RANGE and a distance."""
        value, near, far = self.pick(("n", "1", "2.5"), ("m", "0.2", "2"), ("n / 4.0", "0.25", "1"),
                                     ("at", "INTERVAL '1 second'", "INTERVAL '1 hour'"), ("fine", "500ms", "2h"),
                                     ("d", "INTERVAL '1 day'", "INTERVAL '3' DAY"))
        frame = self.pick(f"{far} PRECEDING", f"BETWEEN {near} PRECEDING AND {far} FOLLOWING",
                          f"BETWEEN {far} PRECEDING AND {near} PRECEDING", f"BETWEEN CURRENT ROW AND {near} FOLLOWING",
                          f"BETWEEN UNBOUNDED PRECEDING AND {near} PRECEDING",
                          f"BETWEEN {near} FOLLOWING AND UNBOUNDED FOLLOWING")
        return (f"SELECT id, {self.pick('count(*)', 'sum(m)', 'max(t)', 'avg(n)')} OVER "
                f"({self.pick('', 'PARTITION BY k ')}ORDER BY {value}{self.pick('', ' DESC', ' NULLS LAST')} "
                f"RANGE {frame}) AS w FROM {self.pick('a', 'b')}")

    def windowed(self):
        """Returns a view with a window over a table, and a query with the same rows."""
        table, time = self.pick("a", "b"), self.pick("at", "at", "fine", "d")
        start = f"bucket(CAST({time} AS TIMESTAMP), '1h')"
        window, rows = self.pick(
            (f"TUMBLE({table}, {time}, 1h)",
             f"(SELECT *, {start} AS window_start, {start} + 1h AS window_end FROM {table})"),
            (f"HOP({table}, {time}, INTERVAL '1' HOUR, INTERVAL '2' HOUR)",
             f"(SELECT *, {start} AS window_start, {start} + 2h AS window_end FROM {table} UNION ALL "
             f"SELECT *, {start} - 1h, {start} + 1h FROM {table} WHERE {time} IS NOT NULL)"))
        select = self.pick("SELECT window_start, k, count(*) AS many, sum(m) AS total FROM {} GROUP BY window_start, k",
                           "SELECT id, window_start, window_end FROM {} WHERE " + self.condition(),
                           "SELECT w.window_end, max(y.d) AS d FROM {} w JOIN b y ON y.id = w.k GROUP BY 1")
        return Windowed(select.format(window), select.format(rows))

    def union(self):
        x = self.pick("n", "m", "d", "t")

        def select():
            table = self.pick("a", "b")
            return self.pick(f"SELECT id, {x} FROM {table}", f"SELECT id, {x} FROM {table} WHERE {self.condition()}",
                             f"SELECT k, max({x}) AS {x} FROM {self.pick(table, 's')} GROUP BY k",
                             f"SELECT id, NULL AS {x} FROM {table}",
                             f"SELECT id, {x} FROM s WHERE {self.clock()}",
                             f"SELECT id, {'n' if x == 'm' else x} FROM {table}")
        united = " UNION ALL ".join([f"SELECT id, {x} FROM a"] + [select() for _ in range(self.pick(1, 2))])
        return self.pick(united, united, f"SELECT {x}, count(*) AS many FROM ({united}) GROUP BY 1",
                         f"SELECT DISTINCT * FROM ({united})")

    def elements(self):
        table = self.pick("a", "b")
        return self.pick(
            f"SELECT x.id, e.key, e.value, e.type FROM {table} x, json_each(x.j) e WHERE x.{self.condition()}",
            f"SELECT x.id, x.j ->> 'a' AS a, e.key FROM {table} x JOIN json_each(x.j) e ON e.type <> 'text'",
            "SELECT e.type, count(*) AS many, sum(x.m) AS m FROM (SELECT m, j FROM s "
            f"WHERE {self.clock()}) x, json_each(x.j) e GROUP BY 1",
            f"SELECT x.id, y.d FROM {table} x, json_each(x.j) e, b y WHERE e.type = 'integer' AND y.id = e.value",
            f"SELECT x.id, f.value FROM {table} x, json_each(x.j) e, json_each(e.value) f "
            "WHERE e.type IN ('array', 'object')")

    def recent(self):
        source = self.pick("a", "s", "s")
        return self.pick(
            f"SELECT id, d, m FROM {source} WHERE {self.clock()}",
            f"SELECT k, count(*) AS many, sum(m) AS total, min(d) AS day FROM {source} WHERE {self.clock()} GROUP BY k",
            f"SELECT count(*) AS many, max(n) AS most FROM {source} WHERE {self.clock()}",
            f"SELECT y.t, count(*) AS many FROM {source} x JOIN b y ON y.id = x.k "
            "WHERE x.at > now() - 1h AND y.at <= now() GROUP BY 1",
            f"SELECT id, n FROM {source} WHERE {self.clock()} AND k IN (SELECT k FROM b WHERE n > 2)")

    def whole_days(self):
        """Returns a view that compares whole days or months with the clock."""
        test = self.pick("d > now()::date - 2", "d <= now()::date", "at >= date_trunc('day', now())",
                         "at::date = now()::date", "fine >= date_trunc('month', now())",
                         "date_trunc('hour', at) > now() - 2h", "at < date_trunc('hour', now())")
        return self.pick(
            f"SELECT k, d, count(*) AS many, sum(m) AS total FROM s WHERE {test} GROUP BY k, d",
            f"SELECT count(*) AS many, avg(n) AS mean, max(m) AS most FROM s WHERE {test}",
            f"SELECT y.t, sum(x.m) AS total FROM (SELECT * FROM s WHERE {test}) x JOIN b y ON y.id = x.k GROUP BY 1",
            f"SELECT id, d FROM a WHERE {test}",
            f"SELECT k, max(at) AS latest FROM s GROUP BY k HAVING max(at) > now() + {self.pick(1, 2)}h")


def views(seed, count):
    forms = (Generator.windows, Generator.recent, Generator.union, Generator.windows, Generator.elements)
    return {f"v{seed}_{i}": forms[i % len(forms)](Generator(1000 * seed + i)) for i in range(count)}


def time_views(seed, count):
    forms = (Generator.measured, Generator.windowed)
    return {f"t{seed}_{i}": forms[i % len(forms)](Generator(1000 * seed + i)) for i in range(count)}


def day_views(seed, count):
    return {f"d{seed}_{i}": Generator(1000 * seed + i).whole_days() for i in range(count)}
