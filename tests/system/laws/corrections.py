"""Random chains of flows, a history of deletions, and a model in Python of what each flow must then hold."""
import collections
import contextlib
import dataclasses
import http.client
import json
import random
import re
from collections.abc import Callable, Iterable
from typing import Any

from support.calendars import DAY, Calendar
from support.deletions import files_with
from support.harness import wait_for
from support.statements import settled

HOUR = 3_600_000
START = 472_000 * HOUR
SOURCE = ("CREATE STREAM s (id INTEGER, who TEXT, k INTEGER, n INTEGER, ts TIMESTAMP, EVENT TIME ts, "
          "DEDUP KEY (id) WITHIN 1d) PARTITIONS 3 BY k")
Row = dict[str, Any]
Rows = list[list[Any]]


def grouped(rows: Iterable[Row], keys_of: Callable[[Row], Iterable[tuple[Any, ...]]],
            values_of: Callable[[list[Row]], list[Any]]) -> Rows:
    groups = collections.defaultdict(list)
    for row in rows:
        for key in keys_of(row):
            groups[key].append(row)
    return [[*key, *values_of(members)] for key, members in groups.items()]


def total(rows: list[Row]) -> list[Any]:
    return [len(rows), sum(row["n"] for row in rows) if rows else None]


def extremes(rows: list[Row]) -> list[Any]:
    numbers = [row["n"] for row in rows]
    return [min(numbers), max(numbers), len(set(numbers)), max(reversed(rows), key=lambda row: row["ts"])["n"]]


def hour_of(row: Row) -> int:
    return int(row["ts"] // HOUR * HOUR)


def by_k(rows: list[Row]) -> Rows:
    return grouped(rows, lambda row: [(row["k"],)], total)


def latest(rows: list[Row]) -> Rows:
    last = grouped(rows, lambda row: [(row["k"],)], lambda all_of: [max(all_of, key=lambda row: row["ts"])["n"]])
    return [row for row in last if row[1] != 0]


@dataclasses.dataclass(frozen=True)
class Kind:
    """`derive` makes the events of a stream, and `result` the rows of anything else."""
    create: str
    columns: str
    result: Callable[[list[Row]], Rows] | None = None
    derive: Callable[[Row], list[Row]] | None = None
    needs_who: bool = False
    keeps_who: bool = False
    over: str = ""  # A second view reads the first with this query.
    result_over: Callable[[Rows], Rows] | None = None


STREAM, VIEW = "CREATE STREAM {name} AS SELECT ", "CREATE MATERIALIZED VIEW {name} AS SELECT "
TOTAL = "count(*) AS events, sum(n) AS n"
STREAMS = [
    Kind(STREAM + "id, who, k, n, ts FROM {source} WHERE n % 3 > 0", "id, k, n", needs_who=True, keeps_who=True,
         derive=lambda row: [row] if row["n"] % 3 > 0 else []),
    Kind(STREAM + "id, k, n * 2 AS n, ts FROM {source}", "id, k, n", derive=lambda row: [row | {"n": row["n"] * 2}]),
    Kind(STREAM + "id, k, n, ts FROM {source} WHERE k < 3 UNION ALL SELECT id, k, n + 1 AS n, ts FROM {source} "
         "WHERE k >= 3", "id, k, n",
         derive=lambda row: [row] if row["k"] < 3 else [row | {"n": row["n"] + 1}]),
    Kind(STREAM + "e.id, e.k, e.n + CAST(j.value AS INTEGER) AS n, e.ts FROM {source} e, json_each('[0, 5]') j",
         "id, k, n", derive=lambda row: [row, row | {"n": row["n"] + 5}])]
# What a replacement changes in each of those, and the events that it then makes.
OTHER_SELECTS: list[tuple[str, str, Callable[[Row], list[Row]]]] = [
    ("n % 3 > 0", "n % 2 = 0", lambda row: [row] if row["n"] % 2 == 0 else []),
    ("n * 2", "n * 3", lambda row: [row | {"n": row["n"] * 3}]),
    ("n + 1", "n + 2", lambda row: [row] if row["k"] < 3 else [row | {"n": row["n"] + 2}]),
    ("[0, 5]", "[1, 2, 7]", lambda row: [row | {"n": row["n"] + more} for more in (1, 2, 7)])]
BY_K = Kind(VIEW + f"k, {TOTAL} FROM {{source}} GROUP BY k", "k, events, n", by_k,
            over="count(*) AS a, sum(n) AS b FROM {}",
            result_over=lambda rows: [[len(rows), sum(row[2] for row in rows) if rows else None]])
RESULTS = [
    BY_K,
    Kind(VIEW + f"{TOTAL} FROM {{source}}", "events, n", lambda rows: [total(rows)]),
    Kind(VIEW + f"who, {TOTAL} FROM {{source}} GROUP BY who", "who, events, n", needs_who=True, keeps_who=True,
         result=lambda rows: grouped(rows, lambda row: [(row["who"],)], total)),
    Kind(VIEW + f"window_start, k, {TOTAL} FROM TUMBLE({{source}}, 1h) GROUP BY window_start, k",
         "epoch_ms(window_start), k, events, n",
         lambda rows: grouped(rows, lambda row: [(hour_of(row), row["k"])], total),
         over="k AS a, sum(n) AS b FROM {} GROUP BY k",
         result_over=lambda rows: grouped(({"k": row[1], "n": row[3]} for row in rows), lambda row: [(row["k"],)],
                                          lambda all_of: total(all_of)[1:])),
    Kind(VIEW + f"window_start, {TOTAL} FROM HOP({{source}}, 2h, 1h) GROUP BY window_start",
         "epoch_ms(window_start), events, n",
         lambda rows: grouped(rows, lambda row: [(hour_of(row),), (hour_of(row) - HOUR,)], total)),
    Kind(VIEW + "bucket(ts, '1h') AS hour, min(n) AS a, max(n) AS b, count(DISTINCT n) AS c, last(n) AS d "
         "FROM {source} GROUP BY 1", "epoch_ms(hour), a, b, c, d",
         lambda rows: grouped(rows, lambda row: [(hour_of(row),)], extremes)),
    Kind(VIEW + f"k, {TOTAL} FROM {{source}} GROUP BY k HAVING count(*) % 2 = 0", "k, events, n",
         lambda rows: [row for row in by_k(rows) if row[1] % 2 == 0]),
    Kind(VIEW + f"k, {TOTAL} FROM {{source}} GROUP BY k ORDER BY n DESC, k LIMIT 2", "k, events, n",
         lambda rows: sorted(by_k(rows), key=lambda row: (-row[2], row[0]))[:2])]
# Its source has one event for each time, so that the last change of a key is certain.
TABLE = Kind("CREATE TABLE {name} AS SELECT k, n, ts FROM {source} PRIMARY KEY (k) DELETE WHEN n = 0", "k, n", latest,
             over="count(*) AS a, sum(n) AS b FROM {}",
             result_over=lambda rows: [[len(rows), sum(row[1] for row in rows) if rows else None]])


@dataclasses.dataclass
class Relation:
    """`rows` are the events of a stream, or those that any other flow counts. Each has the `origin` that was sent."""
    name: str
    kind: Kind
    source: "Relation | None"
    rows: list[Row]
    may_be_refused: bool = False
    is_purged: bool = False

    def is_stream(self) -> bool:
        return self.kind.result is None

    def has_who(self) -> bool:
        return self.source is None or self.kind.keeps_who

    def made_of(self, rows: list[Row]) -> list[Row]:
        return [made for row in rows for made in self.kind.derive(row)] if self.kind.derive else list(rows)

    def expected(self) -> Rows:
        return self.kind.result(self.rows) if self.kind.result \
            else [[row["id"], row["k"], row["n"]] for row in self.rows]


def is_erased(flow: Relation) -> bool:
    """Whether CASCADE takes a person's events out of it."""
    return flow.is_stream() or flow.has_who() or flow.kind is TABLE


class History:
    """`node` gives a server that answers. `during` runs a deletion, and may disturb it."""

    def __init__(self, seed: int, node: Callable[[], Any]) -> None:
        self.rng, self.node = random.Random(seed), node
        self.during: Callable[[Callable[[], Any]], None] = lambda deletion: None
        self.root = Relation("s", Kind(SOURCE, "id, k, n"), None, [])
        self.relations = [self.root]
        self.people = [f"person-{number}-q7" for number in range(6)]
        self.erased: list[str] = []
        self.free_ids: list[int] = []
        self.kept_ids: list[int] = []
        self.times = self.rng.sample(range(START, START + 6 * HOUR, 1000), 2000)
        self.has_expired = False
        self.consumers = ""
        self.log: list[str] = []
        self.tally: collections.Counter[str] = collections.Counter()
        self.run(SOURCE)

    def run(self, statement: str) -> Any:
        self.log.append(statement)
        return self.node().sql(statement)

    def add_flow(self, kind: Kind | None = None) -> Relation:
        kind = kind or self.rng.choice(STREAMS + RESULTS + [TABLE])
        sources = [one for one in self.relations if one.is_stream() and (one.has_who() or not kind.needs_who)
                   and (kind is not TABLE or one.source is None or one.kind.keeps_who)]
        source = self.rng.choice(sources[-3:])
        flow = Relation(f"f{len(self.relations)}", kind, source, [])
        flow.rows = flow.made_of(source.rows)
        flow.may_be_refused = self.has_expired and source is self.root and not flow.is_stream()
        self.run(kind.create.format(name=flow.name, source=source.name))
        settled(self.node())
        if kind.over:
            self.run(VIEW.format(name=flow.name + "_over") + kind.over.format(flow.name))
            settled(self.node())
        self.relations.append(flow)
        return flow

    def send(self) -> None:
        """New events, corrections under freed ids, and retries of deleted events, which must stay out."""
        ids = [self.free_ids.pop() if self.free_ids else len(self.times) * 100 + number for number in range(12)]
        events = [{"id": one, "who": self.rng.choice(self.people), "k": self.rng.randrange(5),
                   "n": self.rng.randrange(9), "ts": self.times.pop()} for one in ids]
        retries = [events[0] | {"id": one} for one in self.kept_ids[-2:]]
        body = "\n".join(map(json.dumps, events + retries))
        self.log.append(body)
        wait_for(lambda: self.node().post("s", body)[0] == 200, "the events are accepted")
        made = {"s": [event | {"origin": event["ts"]} for event in events]}
        for relation in self.relations:
            if relation.source:
                made[relation.name] = relation.made_of(made[relation.source.name])
            relation.rows += made[relation.name]

    def pick(self) -> tuple[str, list[Row]]:
        k, hour = self.rng.randrange(5), START + self.rng.randrange(6) * HOUR
        condition, test = self.rng.choice([
            (f"k = {k}", lambda row: row["k"] == k), (f"n % 4 = {k % 4}", lambda row: row["n"] % 4 == k % 4),
            (f"epoch_ms(ts) BETWEEN {hour} AND {hour + HOUR - 1}", lambda row: hour_of(row) == hour)])
        return f"DELETE FROM s WHERE {condition}", [row for row in self.root.rows if test(row)]

    def delete(self, statement: str) -> None:
        """A statement that was cut off is sent again, as the manual says."""
        def attempt() -> bool:
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, _, answer = self.node().sql_answer(statement)
                assert status != 400, (statement, answer)
                assert b"has changed nothing" not in answer, (statement, answer)
                return bool(status == 200)
            return False
        self.log.append(statement)
        self.during(attempt)
        wait_for(attempt, statement)

    def refusal(self, statement: str) -> str:
        said = json.loads(self.node().sql_answer("EXPLAIN " + statement)[2])
        if "would be refused" not in str(said["warnings"] if "warnings" in said else said.get("detail", "")):
            assert "rows" in said, said
            return ""
        status, _, answer = self.node().sql_answer(statement)
        assert status == 400, (statement, answer)
        self.check()
        return str(json.loads(answer)["detail"])

    def take_out(self, gone: list[Row], is_reached: Callable[[Relation], bool], first: str = "s") -> None:
        lost: dict[str, set[int]] = {}
        for one in self.relations:
            origins = lost[one.source.name] if one.source else set()
            if one.name == first:
                origins = {row["origin"] for row in gone}
            elif not is_reached(one):
                one.may_be_refused |= bool(origins) and not one.is_stream()
                origins = set()
            lost[one.name] = origins & {row["origin"] for row in one.rows}
            one.rows = [row for row in one.rows if row["origin"] not in origins]

    def rebuild(self) -> None:
        statement, gone = next((one for one in (self.pick() for _ in range(9)) if one[1]), self.pick())
        statement += " REBUILD"
        spared = []
        if said := self.refusal(statement):
            statement = said.splitlines()[-1].strip()
            spared = re.split(r", ", statement.split("KEEP RESULTS OF ")[1])
            assert all(one.may_be_refused for one in self.relations if one.name in spared), said
        self.delete(statement)
        for one in self.relations:
            if one.name in spared and not one.is_stream() and one.kind is not TABLE:
                self.run(f"ALTER MATERIALIZED VIEW {one.name} ACCEPT DELETED EVENTS")
        self.take_out(gone, lambda flow: flow.name not in spared)
        self.free_ids += [row["id"] for row in gone]
        self.tally["spared" if spared else "rebuilt"] += bool(gone)

    def keep_results(self) -> None:
        statement, gone = self.pick()
        assert bool(self.refusal(statement)) == bool(gone), statement
        self.delete(statement + " KEEP RESULTS")
        self.take_out(gone, lambda flow: False)
        for one in self.relations:
            one.is_purged |= bool(gone) and one.source is self.root
        self.kept_ids += [row["id"] for row in gone]

    def erase(self) -> None:
        who = self.people.pop(0)
        self.people.append(f"person-{len(self.times)}-{len(self.erased)}-q7")
        gone = [row for row in self.root.rows if row["who"] == who]
        self.delete(f"DELETE FROM s WHERE who = '{who}' CASCADE")
        self.take_out(gone, is_erased)
        for one in self.relations:
            if one.has_who():
                one.rows = [row for row in one.rows if row["who"] != who]
            elif one.source and one.source.has_who() and not one.is_stream() and one.kind is not TABLE:
                one.may_be_refused = True
        self.kept_ids += [row["id"] for row in gone]
        self.erased.append(who)

    def erase_in_flow(self) -> None:
        """Nothing computes a flow again from which alone a person was deleted, until the stream has lost them too."""
        who = self.people[0]
        flows = [one for one in self.relations[1:] if one.has_who() and one.source and not self.is_waited_for(one, who)
                 and any(row["who"] == who and row in one.rows for row in one.source.rows)]
        for flow in self.rng.sample(flows, min(len(flows), 1)):
            self.delete(f"DELETE FROM {flow.name} WHERE who = '{who}' CASCADE")
            self.take_out([row for row in flow.rows if row["who"] == who], is_erased, flow.name)
            for one in self.relations:
                one.may_be_refused |= (one is flow or one.source is flow) and not one.is_stream()
            rebuild = f"ALTER {'STREAM' if flow.is_stream() else 'MATERIALIZED VIEW'} {flow.name} REBUILD FROM RETAINED"
            status, _, answer = self.node().sql_answer(rebuild + self.consumers * flow.is_stream())
            assert (status, b"would come back" in answer) == (409, True), (rebuild, answer)
            self.tally["erased in a flow"] += 1
        self.erase()

    def is_waited_for(self, _flow: Relation, _who: str) -> bool:
        """Whether the flow keeps events of the person without a partner."""
        return False

    def rebuild_chain(self, first: Relation | None = None) -> None:
        """Computes a derived stream or table again, often with another SELECT. Each refusal must change nothing."""
        first = first or self.rng.choice([one for one in self.relations[1:] if one.is_stream() or one.kind is TABLE])
        assert first.source is not None
        kind, statement = first.kind, f"ALTER {'TABLE' if first.kind is TABLE else 'STREAM'} {first.name} REBUILD"
        if kind in STREAMS and self.rng.random() < 0.7:
            old, new, derive = OTHER_SELECTS[STREAMS.index(kind)]
            kind = dataclasses.replace(kind, create=kind.create.replace(old, new), derive=derive)
            create = kind.create.format(name=first.name, source=first.source.name)
            statement = create.replace("CREATE", "CREATE OR REPLACE") + " REBUILD"
        if first.source is self.root and (self.has_expired or first.is_purged):
            status, _, answer = self.node().sql_answer(statement + self.consumers)
            assert (status, b"add FROM RETAINED" in answer) == (409, True), (statement, answer)
            self.check()
            statement += " FROM RETAINED"
        self.delete(statement + self.consumers)
        first.kind = kind
        chain = {first.name}
        for one in self.relations:
            if one.source and (one is first or one.source.name in chain):
                chain.add(one.name)
                one.rows, one.is_purged = one.made_of(one.source.rows), False
                one.may_be_refused = one.may_be_refused and one.source is self.root
        self.tally["chains"] += 1

    def expire(self, calendar: Calendar) -> None:
        self.run("ALTER STREAM s SET RETAIN 1d")
        calendar.skip(2 * DAY)
        wait_for(lambda: self.node().sql("SELECT count(*) FROM s") == [[0]], "the expiry")
        self.run("ALTER STREAM s SET RETAIN FOREVER")
        self.root.rows, self.kept_ids, self.has_expired = [], [], True
        for one in self.relations:
            one.may_be_refused |= one.source is self.root and not one.is_stream()

    def check(self) -> None:
        wait_for(lambda: "x-behind" not in self.node().sql_answer("SELECT 1")[1], "the node has caught up")
        for one in self.relations:
            wanted = {f"SELECT {one.kind.columns} FROM {one.name}": one.expected()}
            if one.kind.result_over:
                wanted[f"SELECT a, b FROM {one.name}_over"] = one.kind.result_over(one.expected())
            for query, rows in wanted.items():
                got = self.node().sql(query)
                assert sorted(got, key=str) == sorted(rows, key=str), "\n".join([*self.log, f"{query}: {got} {rows}"])

    def check_erased(self, servers: list[Any]) -> None:
        wait_for(lambda: self.node().sql("SELECT min(done) FROM sys.deletions") == [[True]], "all nodes are done")
        assert not [path for server in servers for who in self.erased for path in files_with(server, who)]
