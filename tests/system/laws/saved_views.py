"""A view means what its SELECT means: the subject saves generated queries as plain views, and the reference runs them.

In a second part, the subject keeps materialized views over such plain views through changes and a kill.
"""
import random
from functools import partial

from laws.choices import Choices, simplest
from laws.comparisons import Comparison
from laws.functions import functions_of
from laws.queries import Grammar
from laws.relations import DAY, STREAMS, TABLES, TIME
from laws.steps import Create, Declare, InSubject, Kill, Read, Send, Sql, step
from laws.twins import twins
from laws.verdicts import AGREED, COPIED, SAVED
from laws.views import Flows

ZONES = ("UTC", "America/New_York", "Asia/Kolkata", "Pacific/Auckland")
NAMED_ZONES = ("'UTC'", "'Europe/Berlin'", "'+02'")
STRIDES, ORIGINS = ("'15 minutes'", "'1 hour'", "'1 day'"), ("'2024-07-01'", "'2024-07-01 00:00Z'")
QUERIES, TIME_QUERIES, COPIES = 200, 250, 80


class TimeGrammar(Grammar):
    """Adds PostgreSQL's ways from instants to local times and back."""

    def instant(self, depth):
        if depth == 0:
            return self.pick(lambda: self.column(TIME), "timestamptz '2024-02-29 01:10'",
                             "timestamptz '2024-02-29 01:10+01'", weights=(6, 1, 1))
        instant, local = partial(self.instant, depth - 1), partial(self.local, depth - 1)
        return self.pick(
            instant, lambda: f"{local()}::timestamptz", lambda: f"date_trunc('day', {instant()})",
            lambda: f"(({local()} + interval '1 hour') AT TIME ZONE {self.pick(*NAMED_ZONES)})",
            lambda: f"date_trunc('month', {instant()}, {self.pick(*NAMED_ZONES)})",
            lambda: f"({instant()} + interval '{self.pick('1 month', '11 days', '300 hours', '11 days 2 hours')}')",
            lambda: f"date_bin({self.pick(*STRIDES)}, {instant()}, {self.pick(*ORIGINS)})",
            lambda: f"time_bucket('1 day', {instant()})", lambda: f"coalesce({instant()}, {local()})")

    def local(self, depth):
        if depth == 0:
            return self.pick(lambda: f"{self.column(TIME)}::timestamp", "timestamp '2024-02-29 01:10'",
                             lambda: f"({self.column(DAY)} + interval '5 hours')",
                             lambda: f"({self.column(TIME)} AT TIME ZONE {self.pick(*NAMED_ZONES)})")
        local = partial(self.local, depth - 1)
        return self.pick(local, lambda: f"date_trunc('day', {local()})", lambda: f"({local()} - interval '1 day')",
                         lambda: f"{self.instant(depth - 1)}::timestamp", lambda: f"greatest({local()}, {local()})")

    def time_query(self):
        def time():
            return self.pick(lambda: self.instant(2), lambda: self.local(2))
        source = self.relation([relation for relation in TABLES + STREAMS if relation.name in ("users", "visits")])
        with self.where(scopes=[[source]]):
            item = self.pick(
                lambda: self.instant(2), lambda: f"{time()}::{self.pick('date', 'time', 'text')}",
                lambda: f"extract({self.pick('hour', 'dow', 'epoch')} FROM {time()})",
                lambda: f"to_char({time()}, 'YYYY-MM-DD HH24:MI')", lambda: f"{time()} < {time()}",
                lambda: f"{time()} >= '2024-02-29 01:10'", lambda: f"{time()} - {time()}",
                lambda: f"{time()} < {self.column(DAY)}", lambda: f"age({time()}, {time()})::text")
            return self.statement(f"SELECT id, {item} AS c0 FROM {source}")


@step
class OnPort:
    sql: str
    zone: str = "UTC"

    def run(self, twin):
        twin.ask_port(f"SET TimeZone = '{self.zone}'", None)
        return twin.ask_port(self.sql, None)

    def __str__(self):
        return f"{self.sql};  -- on the PostgreSQL port, in {self.zone}"


@step
class ThroughView:
    """Saves the query in one zone, and reads it in another. Without zones, it uses HTTP."""
    sql: str
    zones: tuple = ()

    def steps(self):
        texts = f"CREATE OR REPLACE VIEW saved AS {self.sql}", "SELECT * FROM saved"
        return list(map(OnPort, texts, self.zones) if self.zones else map(Sql, texts))

    def run(self, twin):
        create, read = self.steps()
        created = create.run(twin)
        return read.run(twin).after(created)

    def __str__(self):
        return "\n".join(map(str, self.steps()))


def check_saved_views(tally, seed):
    rng = random.Random(seed)
    history = tuple(one for relation in TABLES + STREAMS for one in (
        Declare(relation), Send(relation.name, relation.rows(rng, range(6 if relation.is_table() else 12)))))
    with twins() as (subject, reference):
        for one in history:
            one.run(subject), one.run(reference)
        functions = functions_of(subject)

        def check(name, rule, zones):
            def generate(choices):
                return getattr(TimeGrammar(choices, functions), rule)()

            def outcome_of(statement):
                query = OnPort(statement.sql, zones[1]) if zones else Sql(statement.sql)
                comparison = Comparison(SAVED, name, history, ThroughView(statement.sql, zones), query)
                return comparison.ask(subject, reference)

            def simplify(failure):
                return outcome_of(simplest(generate, name, lambda shorter: outcome_of(shorter).is_like(failure)))
            tally.add(outcome_of(generate(Choices(name))), simplify)

        for rule, count in ("query", QUERIES), ("time_query", TIME_QUERIES):
            for number in range(count):
                is_on_port = rule == "time_query" or number % 5 > 0
                check(f"seed {seed}, {rule} {number}", rule, tuple(rng.choices(ZONES, k=2)) if is_on_port else ())


def check_copied_views(tally, seed):
    with twins() as (subject, reference):
        flows = Flows(tally, seed, True, subject, reference)
        flows.change(6)
        queries = {}
        for number in range(COPIES):
            grammar = Grammar(Choices(f"seed {seed}, copy {number}"), flows.functions)
            with grammar.where(relations=grammar.pick(TABLES, TABLES + STREAMS)):
                create = f"CREATE VIEW p{number} AS {grammar.select()}"
            flows.run(OnPort(create) if number % 3 else Sql(create))
            if columns := ", ".join(reference.ask(f"SELECT * FROM p{number}").columns):
                queries[f"m{number}"] = query = f"SELECT {columns}, count(*) AS times FROM p{number} GROUP BY {columns}"
                flows.run(InSubject(Create(f"m{number}", f"CREATE MATERIALIZED VIEW m{number} AS {query}")))
        for change in range(4):
            flows.run(*[InSubject(Kill())] * (change == 2))
            flows.change(3 * bool(change))
            for name, query in list(queries.items()):
                comparison = Comparison(COPIED, f"seed {seed}, {name}", flows.history, Read(name), Sql(query))
                outcome = comparison.ask(subject, reference)
                tally.add(outcome)
                if outcome.verdict != AGREED:
                    del queries[name]
