"""Declared or not: generated statements read streams that only the reference has declared."""
import itertools
import random

from laws.choices import Choices, simplest
from laws.comparisons import Comparison
from laws.expressions import CONSTANTS
from laws.functions import SAME, functions_of
from laws.queries import Grammar
from laws.relations import ID, ORGS, STREAMS, TABLES, USERS
from laws.steps import Count, Declare, Edit, ReadWithToken, Send, Sql
from laws.tally import LISTS
from laws.twins import twins
from laws.verdicts import DECLARED, EXCUSED

COUNTS = {"query": 500, "customer_query": 120, "erasure": 120, "deletion": 80, "update": 80}  # by rule of the grammar
DRAWS_MAX = 8  # of a function's arguments, while all of its calls are excused


def history_of(seed):
    rng = random.Random(seed)
    return (*(Declare(relation, in_subject=relation in TABLES) for relation in TABLES + STREAMS),
            *(Send(table.name, table.rows(rng, range(6))) for table in TABLES),
            *(Send(stream.name, stream.rows(rng, range(12)), is_undeclared=True) for stream in STREAMS))


def question_of(rule, sql, history):
    if rule == "customer_query":
        return ReadWithToken("q", ORGS[0], f"CREATE OR REPLACE QUERY q (:org TEXT) AS {sql}")
    if rule in ("deletion", "update"):
        return Edit(sql, next(step for step in history if isinstance(step, Send) and step.relation == USERS.name))
    return Count(sql) if rule == "erasure" else Sql(sql)


def arguments_for(function, rng):
    """(stream, column, constant) for some calls of a function, or for all if it finds a common type for them."""
    if function.kind == "table" or function.name == "mask_hash":  # See OWN_HASHES.
        return []
    found = [(stream, column, constant) for stream in STREAMS for column in stream.columns if function.takes(column)
             for constant in CONSTANTS[column.type]] or [(STREAMS[0], ID, "1")]
    return found if function.result == SAME else rng.sample(found, min(len(found), 2))


def colliding_names(statement):
    return f"colliding names: {', '.join(statement.colliding)}" * bool(statement.colliding)


def check_statements(tally, seed):
    history = history_of(seed)
    with twins() as (subject, reference):
        for step in history:
            step.run(subject), step.run(reference)
        functions = functions_of(subject)

        def check(name, rule, *arguments):
            def generate(choices):
                return getattr(Grammar(choices, functions), rule)(*arguments)

            def outcome_of(statement):
                question = question_of(rule, statement.sql, history)
                comparison = Comparison(DECLARED, name, history, question, question, colliding_names(statement))
                return comparison.ask(subject, reference)

            def simplify(failure):
                return outcome_of(simplest(generate, name, lambda shorter: outcome_of(shorter).is_like(failure)))
            outcome = outcome_of(generate(Choices(name)))
            tally.add(outcome, simplify)
            return outcome.verdict

        for function in functions:
            rng, numbers = random.Random(f"{seed} {function.name}"), itertools.count()
            for _ in range(1 if function.name in LISTS["excused_functions"] else DRAWS_MAX):
                verdicts = {check(f"seed {seed}, {function.name} {next(numbers)}", "query_of", function, *arguments)
                            for arguments in arguments_for(function, rng)}
                if verdicts != {EXCUSED}:
                    break
            else:
                tally.refused_functions.add(function.name)
        for rule, count in COUNTS.items():
            for number in range(count):
                check(f"seed {seed}, {rule} {number}", rule)
