"""The typed grammar of expressions. Each rule lists its simplest form first, which is what shrinking falls back on."""
import contextlib
import dataclasses

from laws.functions import SAME
from laws.relations import BOOLEAN, DAY, DAYS, JSON, NUMBER, TEXT, TIME, TIMES

CONSTANTS = {NUMBER: ("1", "0", "2", "4", "2.5"), TEXT: ("'x'", "'north'", "'order'", "'bob@example.com'"),
             TIME: (*(f"TIMESTAMP '{time}'" for time in TIMES[1:3]), "now()"), DAY: (f"DATE '{DAYS[1]}'",),
             BOOLEAN: ("true", "false"), JSON: ("'{\"n\": 1}'",)}
# What programs send: lengths, numbers and times as text, in other spellings, and empty. Some fit no column.
ODD = ("'30 days'", "'1 month'", "'15m'", "'3600000'", "30", "-3600", "86400000", "''", "'1,200.50'", "'2'", "2", "2.5",
       "'2.5'", "'x'", "true", "'true'", "'2024-02-29'", "'2024-02-29 01:00'", "'2024-02'", "2024", "1709168400",
       "'{\"n\": 3}'", "'02'", "'2.0'", "4294967295")
ORDERED = (NUMBER, NUMBER, NUMBER, TEXT, TEXT, TIME, DAY)  # the types that compare, by how often they are drawn


@dataclasses.dataclass(frozen=True)
class Source:
    """One item of a FROM clause."""
    text: str
    alias: str
    columns: tuple
    other_names: tuple = ()  # that it also has, and that are never drawn

    def has(self, name):
        return name in self.other_names or any(column.name == name for column in self.columns)

    def __str__(self):
        return f"{self.text} {self.alias}"


class Expressions:
    """A subclass adds `subquery_test()` and `subquery_value(type)`."""

    def __init__(self, choices, functions):
        self.pick, self.maybe = choices.pick, choices.maybe
        self.functions = functions
        self.scopes = []  # the sources of each query, with the innermost last
        self.depth = 2  # how much deeper expressions may nest
        self.subqueries = 2  # the same for subqueries
        self.converts = True  # whether this place converts a value that was sent in quotes
        self.mixes_types = False  # whether text or a time may meet a number, which the server should doubt
        self.spells_alike = False  # whether an equality avoids what SPELLED_ALIKE in verdicts.py allows to differ
        self.colliding = set()  # the unqualified names that more than one source or alias may have

    @contextlib.contextmanager
    def where(self, **changed):
        """Changes those attributes for a part of the statement."""
        before = {name: getattr(self, name) for name in changed}
        vars(self).update(changed)
        yield
        vars(self).update(before)

    def as_sent(self):
        """For places in which "4" is not 4. See AS_SENT and TELLS_APART in verdicts.py."""
        return self.where(converts=False)

    def collides(self, column):
        return sum(source.has(column.name) for scope in self.scopes for source in scope) > 1

    def name(self, source, column):
        """A name that two relations of one query have is usually refused, so it is seldom left unqualified."""
        def unqualified():
            if self.collides(column) or source not in self.scopes[-1]:  # See INNER_MEMBERS in verdicts.py.
                self.colliding.add(column.name)
            return column.name
        is_ambiguous = any(sum(column in other.columns for other in scope) > 1 for scope in self.scopes)
        return self.maybe(0.08 if is_ambiguous else 0.4, unqualified, f"{source.alias}.{column.name}")

    def column(self, type, sources=None):
        """A column of these sources or of the innermost query, or a constant if they have none of that type."""
        found = [(source, column) for source in sources or self.scopes[-1] for column in source.columns
                 if column.type == type and (self.converts or not column.is_quoted)]
        weights = [3 if self.collides(column) else 1 for _, column in found]
        return self.name(*self.pick(*found, weights=weights)) if found else self.constant(type)

    def constant(self, type):
        return self.pick(*CONSTANTS[type])

    def value(self, type):
        if self.depth == 0 or type == JSON:
            return self.pick(lambda: self.column(type), lambda: self.constant(type), weights=(4, 1))
        if type == BOOLEAN:
            return f"({self.condition()})"
        with self.where(depth=self.depth - 1):
            return self.pick(lambda: self.column(type), lambda: self.constant(type), lambda: self.operation(type),
                             lambda: self.function(type, type), lambda: self.function(SAME, type),
                             lambda: self.subquery_value(type), weights=(9, 1, 3, 2, 3, self.subqueries / 2))

    def operation(self, type):
        def text_of(type):
            with self.as_sent():
                return self.value(type)
        forms = {
            NUMBER: (lambda: f"({self.value(NUMBER)} {self.pick('+', '-', '*', '/')} {self.value(NUMBER)})",
                     lambda: f"({self.column(JSON)} ->> {self.pick(repr('n'), 0)})",
                     lambda: f"CAST({self.value(NUMBER)} AS {self.pick('INTEGER', 'REAL', 'DECIMAL')})"),
            TEXT: (lambda: f"({self.value(TEXT)} || {text_of(self.pick(TEXT, NUMBER))})",
                   lambda: f"({self.column(JSON)} ->> 'tag')"),
            TIME: (lambda: f"({self.value(TIME)} {self.pick('+', '-')} INTERVAL '1 hour')",),
            DAY: (lambda: f"CAST({self.value(TIME)} AS DATE)",)}
        return self.pick(*forms[type], lambda: f"CASE WHEN {self.condition()} THEN {self.value(type)} "
                                               f"ELSE {self.value(type)} END")

    def function(self, result, type):
        """A call of a scalar function with that result, which is `type` or SAME."""
        found = [one for one in self.functions if one.kind == "scalar" and one.result == result and one.in_flows]
        return self.call(self.pick(*found), type if result == SAME else self.pick(NUMBER, TEXT), self.value)

    def call(self, function, type, value):
        """`type` is that of the parameters that take any. The rule `value` gives each argument that is no constant."""
        def argument(wanted):
            return self.pick(*wanted) if isinstance(wanted, tuple) else value(type if wanted == SAME else wanted)
        count = self.pick(function.required, len(function.parameters))
        tells_apart = function.shows_spelling() or function.name == "nullif"  # See TELLS_APART in verdicts.py.
        with self.where(converts=self.converts and not tells_apart):
            return f"{function.name}({', '.join(map(argument, function.parameters[:count]))})"

    def comparison(self, left=None, right=None):
        """Compares a column of the sources `left` with one of `right`, or else any two values."""
        type, operator = self.pick(*ORDERED), self.pick("=", "<", ">=", "<>")
        with self.where(converts=operator in ("<", ">=")):
            if left:
                return f"{self.column(type, left)} {operator} {self.column(type, right)}"
            return f"{self.value(type)} {operator} {self.value(type)}"

    def equality(self, left, right):
        with self.as_sent():
            type = self.pick(NUMBER, NUMBER, TEXT)
            return f"{self.column(type, left)} = {self.column(type, right)}"

    def simple_condition(self):
        type = self.pick(*ORDERED)
        with self.where(converts=True):
            return self.pick(
                lambda: f"{self.value(type)} IS {self.pick('NOT ', '')}NULL",
                lambda: f"{self.value(type)} {self.pick('=', '<', '>=', '<>')} {self.constant(type)}",
                self.comparison,
                lambda: f"{self.value(type)} {self.pick('', 'NOT ')}IN ({self.constant(type)}, {self.constant(type)})",
                lambda: f"{self.value(NUMBER)} BETWEEN 1 AND {self.value(NUMBER)}",
                lambda: f"{self.value(TEXT)} LIKE '%o%'",
                lambda: f"{self.column(TIME)} {self.pick('>', '<=')} now() - INTERVAL '1 hour'",
                lambda: self.column(BOOLEAN),
                lambda: f"{self.column(NUMBER)} <> 'x'",
                lambda: f"{self.column(TIME)} + 30 > {CONSTANTS[TIME][0]}",
                weights=(2, 6, 3, 1, 1, 1, 1, 1, self.mixes_types / 3, self.mixes_types / 3))

    def odd_value(self):
        """A column that meets a constant of any type."""
        column, odd = self.column(self.pick(*ORDERED[2:], BOOLEAN)), self.pick(*ODD)
        return self.pick(f"{column} + {odd}", f"{column} - {odd}", f"{column} * {odd}", f"coalesce({column}, {odd})",
                         f"greatest({column}, {odd})", f"{self.column(JSON)} || {odd}", f"json_array({odd})",
                         lambda: f"CASE WHEN {self.odd_condition()} THEN {odd} END",
                         lambda: f"bucket({self.column(TIME)}, {odd})", weights=(3, 3, 1, 1, 1, 0.5, 0.5, 1, 0.5))

    def odd_condition(self):
        type, odd = self.pick(*ORDERED[2:], BOOLEAN), self.pick(*ODD)
        column, time = self.column(type), self.column(TIME)
        equals = not self.spells_alike or type in (TIME, DAY) and odd.startswith("'")
        return self.pick(f"{column} < {odd}", f"{column} >= {odd}", f"{column} = {odd}",
                         lambda: f"{column} NOT IN ({odd}, {self.constant(type)})",
                         lambda: f"{column} BETWEEN {self.constant(type)} AND {odd}",
                         f"{time} < {CONSTANTS[TIME][0]} + {odd}", f"{time} < now() - {odd}",
                         weights=(2, 2, equals, equals, 1, 1, 1))

    def condition(self):
        if self.depth == 0:
            return self.simple_condition()
        with self.where(depth=self.depth - 1):
            return self.pick(self.simple_condition,
                             lambda: f"({self.condition()} {self.pick('OR', 'AND')} {self.condition()})",
                             lambda: f"NOT ({self.condition()})", lambda: self.function(BOOLEAN, BOOLEAN),
                             self.subquery_test, weights=(8, 2, 1, 0.5, 2 * self.subqueries))

    def aggregate(self, type, may_be_distinct=True):
        """One whose result does not depend on the order of the rows."""
        def distinct():
            with self.as_sent():
                return f"count(DISTINCT {self.value(self.pick(*ORDERED))})"
        forms = [lambda: f"{self.pick('max', 'min')}({self.value(type)})"]
        if type == NUMBER:
            forms = ["count(*)", *forms, *[distinct] * may_be_distinct,
                     lambda: f"{self.pick('sum', 'avg', 'count', 'median')}({self.value(NUMBER)})",
                     lambda: f"{self.pick('sum', 'avg')}({self.value(NUMBER)})"]
        with self.where(subqueries=0):
            return self.pick(*forms) + self.maybe(0.15, lambda: f" FILTER (WHERE {self.simple_condition()})")
