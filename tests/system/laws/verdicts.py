"""The laws: when two answers agree, and what excuses a difference."""
import collections
import dataclasses
import datetime
import json
import math
import re

AGREED, EXCUSED, BROKEN = "agreed", "excused", "broken"

# The differences that the manual allows: its page and its words. A test checks that they are still there.
AS_SENT = "sql.md", "each value stays as it was sent"
TELLS_APART = "sql.md", "for one value, and show the spelling that came first"
STORED_TYPES = "sql.md", "a computed condition is 1 or 0, and computed JSON and dates are TEXT"
ROUNDED_SUMS = "flows.md", "A sum of REALs is rounded in each group"
JOINS_ON_ARRIVAL = "flows.md", "An event joins the table as it was when the event arrived"
EXPIRED_EVENTS = "flows.md", "| events that `RETAIN` removes | still count | no longer count |"
OWN_HASHES = "streams.md", "Its key is a random 64-bit secret of the cluster"
SILENT_NULLS = "windows.md", "An expression that fails for an event is NULL"
SINGLE_VALUES = "sql.md", "except those about single values"
NO_INFINITY = "flows.md", "an infinite number becomes NULL"
LAST_RUN = "sql.md", "get the doubts of its last run, with the code `doubtful_input`"
SPELLED_ALIKE = "keys.md", "A parameter equals a text or a JSON member only if both are spelled alike"
NEEDED_TIMES = "doubts.md", "that is no time fails only if a row needs its value"
SENT_WORDS = "doubts.md", "It can be NULL in `x = ?`, and a word in `n = ?`"
SENT_DIGITS = "doubts.md", "subtracted from it, they are a number"
SENT_TO_MEMBERS = "doubts.md", "`\"03\"` also finds the member 3"
SHIFTED_BY_PARAMETERS = "doubts.md", "`t.n < n + ?` is not"
INNER_MEMBERS = "sql.md", "In a subquery that reads an undeclared stream, such a name is a member of that stream"
EXCEPTIONS = (AS_SENT, TELLS_APART, STORED_TYPES, ROUNDED_SUMS, JOINS_ON_ARRIVAL, EXPIRED_EVENTS, OWN_HASHES,
              SILENT_NULLS, SINGLE_VALUES, NO_INFINITY, LAST_RUN, SPELLED_ALIKE, NEEDED_TIMES,
              SENT_WORDS, SENT_DIGITS, SENT_TO_MEMBERS, SHIFTED_BY_PARAMETERS, INNER_MEMBERS)


def exactly(cell):
    return json.dumps(cell, sort_keys=True) if isinstance(cell, (dict, list)) else cell


def by_value(cell):
    """See STORED_TYPES, ROUNDED_SUMS and NO_INFINITY."""
    if cell in (math.inf, -math.inf):
        return None
    if isinstance(cell, str) and cell[:1] in ("[", "{"):
        try:
            cell = json.loads(cell)
        except ValueError:
            pass
    if isinstance(cell, float) and not (cell.is_integer() and abs(cell) < 2 ** 53):
        return float(f"{cell:.9g}")
    return exactly(cell)


def by_meaning(cell):
    """See AS_SENT."""
    if isinstance(cell, str):
        if re.fullmatch(r"-?\d+(\.\d+)?|true|false", cell):
            cell = cell == "true" if cell.isalpha() else float(cell)
        elif re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]+Z", cell):
            cell = round(datetime.datetime.fromisoformat(cell).timestamp() * 1000)
    return by_value(cell)


def roughly(cell):
    return float(f"{cell:.6g}") if isinstance(cell, float) else by_meaning(cell)


def by_size(cell):
    """A sum of products that should be 0 may be a little more."""
    return round(by_value(cell), 6) if isinstance(cell, float) else cell


# What a doubt says about the result, by its code. Any other doubt excuses no difference.
ABOUT_NAMES = {"hidden_member", "outer_name", "outer_result", "self_comparison", "unbound_condition", "unknown_member"}
ABOUT_ONE_VALUE = {"undefined_order", "several_rows", "ungrouped_column", "unlikely_value"}  # not about which rows
ABOUT_ANY_RESULT = {"mixed_types", "unequal_to_numbers", "unreadable_value", "unmatched_key", "doubtful_input",
                    "text_order"}


@dataclasses.dataclass(frozen=True)
class Law:
    name: str
    cell: object  # gives the value by which a cell is compared
    keeps_answering: bool = False  # The subject must answer whatever the reference answers.
    keeps_doubts: bool = False  # The subject must have each doubt of the reference.

    def rows(self, answer, columns):
        """The subject may have more columns than the reference."""
        places = [answer.columns.index(name) for name in columns] if set(columns) < set(answer.columns) else None
        rows = ([row[place] for place in places] for row in answer.rows) if places else answer.rows
        return collections.Counter(tuple(map(self.cell, row)) for row in rows)

    def agree(self, subject, reference):
        return self.rows(subject, reference.columns) == self.rows(reference, reference.columns)

    def excuses(self, subject, reference, names_collide):
        """Returns the codes of the subject's warnings that describe how its rows differ."""
        codes = ABOUT_ANY_RESULT | subject.codes("incomplete")
        if names_collide:
            codes |= ABOUT_NAMES
        if len(subject.rows) == len(reference.rows):
            codes |= ABOUT_ONE_VALUE
        if dataclasses.replace(self, cell=roughly).agree(subject, reference):
            codes |= {"may_round"}
        return codes & subject.codes("doubt", "incomplete")

    def judge(self, subject, reference, names_collide=False):
        """Returns the verdict and its reason."""
        if failed := [answer for answer in (subject, reference) if answer.status >= 500]:
            return BROKEN, f"the server fails with {failed[0].status}: {failed[0].error}"
        if subject.error and self.keeps_answering and not reference.error:
            return BROKEN, f"only the subject refuses: {subject.error}"
        if subject.error:
            return EXCUSED, "a refusal of both" if reference.error else "a refusal of the subject"
        doubts = subject.codes("doubt", "incomplete")
        if reference.error:
            # A name that is ambiguous for the reference is one that the subject has guessed.
            if self is DECLARED and "ambiguous" in reference.error and not doubts:
                return BROKEN, f"only the reference refuses: {reference.error}"
            return EXCUSED, "a refusal of the reference"
        lost = reference.codes("doubt") - subject.codes("doubt")
        lost -= {"unreadable_value", "unlikely_value"}  # See SILENT_NULLS and SINGLE_VALUES.
        if lost and self.keeps_doubts and "doubtful_input" not in doubts:  # See LAST_RUN.
            return BROKEN, f"the subject lacks the warning {', '.join(sorted(lost))}"
        if self.agree(subject, reference):
            return AGREED, ""
        doubts = self.excuses(subject, reference, names_collide)
        # A doubt that both twins have says nothing about a difference that only a change of the subject has caused.
        doubts -= reference.codes("doubt", "incomplete") if self.keeps_answering else set()
        return (EXCUSED, f"the warning {min(doubts)}") if doubts else (BROKEN, "the rows differ")


def counts_nothing(answer):
    """Whether a count is 0. EXPLAIN DELETE has it in the first of its rows, one for each relation."""
    return answer.rows == [[0]] or answer.columns[2:3] == ("deleted",) and answer.rows[0][2] == 0


class SameAnswer(Law):
    """No warning excuses a difference, and the doubts must be the same."""

    def judge(self, subject, reference, names_collide=False):
        if max(subject.status, reference.status) >= 500 or subject.error and not reference.error:
            return BROKEN, f"only the subject refuses, or a server fails: {subject.error or reference.error}"
        if subject.error:
            return EXCUSED, "a refusal of both"
        if reference.error:  # See NEEDED_TIMES, SENT_WORDS and SENT_DIGITS.
            has_doubt = subject.codes("doubt") & {"bare_number", "unreadable_value", "unequal_to_numbers"}
            is_unused = not subject.rows or counts_nothing(subject) and " a time, such as " in reference.error
            is_of_literal = re.search("digits in quotes are|a comparison with NULL|cannot be cast to", reference.error)
            if has_doubt or is_unused or is_of_literal:
                return EXCUSED, "a refusal of the literal"
            return BROKEN, f"only the reference refuses: {reference.error}"
        if not self.agree(subject, reference):
            return BROKEN, "the rows differ"
        lost = reference.codes("doubt") - subject.codes("doubt") - {"self_comparison"}  # See SHIFTED_BY_PARAMETERS.
        if codes := lost | subject.codes("doubt") - reference.codes("doubt"):
            return BROKEN, f"only one has the doubt: {', '.join(sorted(codes))}"
        return AGREED, ""


class SameRows(Law):
    """Only a doubt about the order of the rows excuses a difference, and no warning about a value may be new."""

    def judge(self, subject, reference, names_collide=False):
        if max(subject.status, reference.status) >= 500 or subject.error and not reference.error:
            return BROKEN, f"only the subject refuses, or a server fails: {subject.error or reference.error}"
        if reference.error:
            return EXCUSED, "a refusal of both" if subject.error else "a refusal of the reference"
        if "unreadable_value" in subject.codes("doubt") - reference.codes("doubt"):
            return BROKEN, "only the subject warns of a value"
        if subject.columns == reference.columns and self.agree(subject, reference):
            return AGREED, ""
        doubts = subject.codes("doubt") & reference.codes("doubt") & ABOUT_ONE_VALUE
        if doubts and len(subject.rows) == len(reference.rows):
            return EXCUSED, f"the warning {min(doubts)}"
        return BROKEN, "the rows differ"


class SameIfSaved(SameRows):
    """The subject has saved the query as a view."""

    def judge(self, subject, reference, names_collide=False):
        verdict, reason = super().judge(subject, reference, names_collide)
        # Some doubts about names refuse a definition, and only warn a query.
        if subject.status == 400 and reference.codes("doubt") & ABOUT_NAMES:
            return EXCUSED, "a doubtful name"
        return verdict, reason


def by_digits(cell):
    """The PostgreSQL port gives each cell as text."""
    is_number = isinstance(cell, str) and re.fullmatch(r"-?\d+(\.\d+)?([eE][-+]?\d+)?", cell)
    return by_value(float(cell) if is_number else cell)


SAVED = SameIfSaved("a view means what its SELECT means", by_digits)
COPIED = Law("a copy is its plain view", by_meaning)
WRAPPED = SameRows("a plain view changes nothing", by_value)
PARAMETERS = SameAnswer("a parameter is its literal", exactly)
FRAMES = SameAnswer("a frame is its rows", by_size)
NEIGHBOURS = Law("neighbours", exactly, keeps_answering=True)
DECLARED = Law("declared or not", by_meaning)
VIEW = Law("a view is its query", by_value, keeps_doubts=True)
INTERRUPTIONS = Law("interruptions are invisible", exactly, keeps_answering=True)
