"""A comparison is a history and a question for each twin. One that breaks its law can be replayed and shrunk."""
import dataclasses
import json
import re

from laws.relations import Relation
from laws.steps import Create, Declare, During, InSubject, Send
from laws.twins import twins
from laws.verdicts import BROKEN, Law

REPLAYS_MAX = 120  # for shrinking one failure; each starts two servers


@dataclasses.dataclass(frozen=True)
class Comparison:
    law: Law
    name: str  # with its seed
    history: tuple
    question: object  # a step, for the subject
    reference_question: object
    about: str = ""  # what known_failures.toml can match, apart from the question
    nodes: int = 1

    def ask(self, subject, reference):
        """Judges twins that have been through the history."""
        expected = self.reference_question.run(reference)
        found = self.question.run(subject)
        verdict, reason = self.law.judge(found, expected)
        if verdict == BROKEN and not expected.error:
            again = self.reference_question.run(reference)
            if not self.law.agree(again, expected):
                verdict, reason = None, "the result depends on the clock or on chance"
        return Outcome(self, verdict, reason, found, expected)

    def alone(self):
        """Without the relations that the question does not read, and without their events."""
        def is_read(name):
            return name is None or re.search(rf"\b{name}\b", text)
        text = str(self.question)
        for step in map(inner, reversed(self.history)):
            if isinstance(step, Create) and is_read(step.name):
                text += " " + step.sql
        return dataclasses.replace(self, history=tuple(step for step in self.history if is_read(relation_of(step))))

    def replay(self):
        with twins(self.nodes) as (subject, reference):
            for step in self.history:
                step.run(subject), step.run(reference)
            return self.ask(subject, reference)


@dataclasses.dataclass(frozen=True)
class Outcome:
    comparison: Comparison
    verdict: str | None  # None if there is nothing to compare
    reason: str
    found: object
    expected: object

    def is_like(self, failure):
        """Whether this is broken for the same kind of reason."""
        return self.verdict == BROKEN and self.reason.split(":")[0] == failure.reason.split(":")[0]

    def summary(self):
        return "\n".join(filter(None, [self.comparison.about, str(self.comparison.question), self.reason]))

    def as_test(self):
        """In the form of tests/sql: the subject's history, and what the reference has answered."""
        def line(cells):
            return "--> " + " | ".join("NULL" if cell is None else json.dumps(cell) for cell in cells)
        expected = ["--> " + " | ".join(self.expected.columns), *map(line, self.expected.rows[:20])]
        if self.expected.error or not self.expected.rows:
            expected = [f"--> error: {self.expected.error}" if self.expected.error else "--> no rows"]
        return "\n".join([
            f"-- {self.comparison.law.name}, {self.comparison.name}: {self.reason}", *map(str, self.comparison.history),
            str(self.comparison.question), *expected, f"-- The subject gives: {json.dumps(self.found.rows[:20])}"])


def fewest(items, is_enough):
    """Leaves out ever smaller runs of the items, as long as `is_enough` accepts the rest."""
    size = len(items)
    while size := size // 2 if size != 3 else 2:
        for start in reversed(range(0, len(items), size)):
            rest = items[:start] + items[start + size:]
            if is_enough(rest):
                items = rest
    return items


def inner(step):
    return step.inner if isinstance(step, InSubject) else step


def relation_of(step):
    """The name of what the step creates or fills."""
    match inner(step):
        case Create(name) | Send(name) | Declare(Relation(name)):
            return name


def events_of(step):
    step = step.arriving if isinstance(step, During) else inner(step)
    return step.events if isinstance(step, Send) else ()


def with_events(step, events):
    if isinstance(step, During):
        return During(step.changes, with_events(step.arriving, events))
    if isinstance(step, InSubject):
        return InSubject(with_events(step.inner, events))
    return dataclasses.replace(step, events=events)


def shrunk(failure):
    """The same failure with as few steps and events as the replays find."""
    best, replays = failure, 0

    def still_fails(history):
        nonlocal best, replays
        replays += 1
        if replays > REPLAYS_MAX:
            return False
        outcome = dataclasses.replace(failure.comparison, history=history).replay()
        best = outcome if outcome.is_like(failure) else best
        return best is outcome

    def fails_with(place, events):
        history = best.comparison.history
        return events and still_fails((*history[:place], with_events(history[place], events), *history[place + 1:]))

    still_fails(failure.comparison.alone().history)
    changes = [step for step in best.comparison.history if isinstance(step, During)]  # These take longest to replay.
    still_fails(tuple(step for step in best.comparison.history if step not in changes[:-1]))
    fewest(best.comparison.history, still_fails)
    for place, step in enumerate(best.comparison.history):
        fewest(events_of(step), lambda events: fails_with(place, events))
    return best
