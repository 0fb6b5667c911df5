"""The laws of README.md, and that their checks can fail. run_laws.py runs other seeds."""
import math
import subprocess
import tempfile
from pathlib import Path

import pytest

from laws import kinds
from laws.choices import Choices, simplest
from laws.comparisons import Comparison, shrunk
from laws.followers import Follower, ReadCopy
from laws.parts import PARTS
from laws.queries import Grammar
from laws.relations import USERS
from laws.steps import Create, Declare, InSubject, Read, Send, Sql
from laws.tally import Tally
from laws.twins import Answer, twins
from laws.verdicts import AGREED, BROKEN, DECLARED, EXCEPTIONS, EXCUSED, NEIGHBOURS, PARAMETERS, VIEW, WRAPPED
from support import harness
from support.manual import MANUAL


def holds(*parts, seed=1):
    tally = Tally()
    for part in parts:
        PARTS[part](tally, seed)
    print(tally.figures())
    faults = tally.faults()
    assert not faults, "\n\n".join(faults)


@pytest.mark.costly
def test_laws_declared_or_not():
    holds("statements")


@pytest.mark.costly
def test_laws_a_view_is_its_query():
    holds("views", "undeclared-views", "cluster-views")


@pytest.mark.costly
def test_laws_a_parameter_is_its_literal():
    holds("parameters")


def test_laws_hold_for_wild_values_and_many_groups():
    holds("readings")


def test_laws_a_plain_view_changes_nothing():
    holds("wrapping")


@pytest.mark.costly
def test_laws_a_view_means_what_its_select_means():
    holds("saved-views", "copied-views")


@pytest.mark.costly
def test_laws_neighbours():
    holds("neighbours")


@pytest.mark.costly
def test_laws_interruptions_are_invisible():
    holds("interruptions", "leaders")


@pytest.mark.slow
def test_laws_hold_for_another_seed():
    holds(*PARTS, seed=2)


def test_laws_list_each_kind_of_flow_and_change():
    assert not kinds.gaps(), "\n".join(kinds.gaps())

    def with_new_kinds(file):
        return (kinds.source_of(file).replace("none, tumble,", "none, cumulate, tumble,")
                .replace("struct AlterView {", "struct AlterView { std::optional<bool> pauses = {};")
                .replace("std::variant<CreateStream,", "std::variant<Merge, CreateStream,"))
    assert {gap.split()[0] for gap in kinds.gaps(with_new_kinds)} == {
        "Statement::Merge", "WindowKind::cumulate", "AlterView::pauses"}


def test_laws_cite_sentences_that_the_manual_has():
    for page, words in EXCEPTIONS:
        assert words in Path(MANUAL, page).read_text(), (page, words)


def test_laws_are_excused_only_by_a_refusal_or_a_warning_about_meaning():
    def answer(value, *warnings):
        return Answer(("n",), [[value]], frozenset(warnings))
    doubt, refusal = ("doubt", "mixed_types"), Answer(status=400, error="no")
    for law, subject, reference, verdict in [
            (DECLARED, answer("4"), answer(4), AGREED),
            (DECLARED, answer(5), answer(4), BROKEN),
            (DECLARED, answer(5, doubt), answer(4), EXCUSED),
            (DECLARED, answer(5, ("incomplete", "left_out")), answer(4), EXCUSED),
            (DECLARED, answer(5, ("cost", "slow_flow"), ("notice", "outcome")), answer(4), BROKEN),
            (DECLARED, answer(5), answer(4, doubt), BROKEN),
            (DECLARED, answer(5, ("doubt", "unknown_member")), answer(4), BROKEN),
            (DECLARED, answer(5, ("doubt", "hidden_member")), answer(4), BROKEN),
            (DECLARED, answer(5.0, ("doubt", "may_round")), answer(4.0), BROKEN),
            (DECLARED, answer(4.0000001, ("doubt", "may_round")), answer(4.0), EXCUSED),
            (PARAMETERS, answer(4), answer(4, doubt), BROKEN),
            (PARAMETERS, answer(5, doubt), answer(4, doubt), BROKEN),
            (PARAMETERS, answer(4), refusal, BROKEN),
            (PARAMETERS, refusal, answer(4), BROKEN),
            (DECLARED, refusal, answer(4), EXCUSED),
            (DECLARED, Answer(status=500, error="bug"), answer(4), BROKEN),
            (DECLARED, answer(4), Answer(status=400, error="ambiguous column name: id"), BROKEN),
            (VIEW, answer("4"), answer(4), BROKEN),
            (VIEW, answer(4), answer(4, doubt), BROKEN),
            (WRAPPED, answer(5, doubt), answer(4, doubt), BROKEN),
            (WRAPPED, answer(4, ("doubt", "unreadable_value")), answer(4), BROKEN),
            (WRAPPED, refusal, answer(4), BROKEN),
            (NEIGHBOURS, refusal, answer(4), BROKEN),
            (NEIGHBOURS, answer(5, doubt), answer(4, doubt), BROKEN)]:
        assert law.judge(subject, reference)[0] == verdict, (law.name, subject, reference)


def test_laws_shrink_a_statement():
    def generate(choices):
        return Grammar(choices, functions=[]).asof()
    seed = max(range(20), key=lambda seed: len(generate(Choices(seed))))
    shortest = simplest(generate, seed, lambda sql: "LEFT" in sql)
    assert " AND " in generate(Choices(seed)) and "LEFT" in shortest and " AND " not in shortest, shortest


def test_laws_shrink_a_history_only_for_a_limited_time():
    history = (Declare(USERS), InSubject(Send("users", ({"id": 1}, {"id": 2}))))
    failure = Comparison(NEIGHBOURS, "by hand", history, Read("users"), Read("users")).replay()
    assert failure.verdict == BROKEN and shrunk(failure, seconds=-1) == failure


def test_laws_notice_a_row_that_a_sink_has_lost_for_a_while():
    sink = Follower("sink", "users", ("id",))
    row = Send("users", ({"id": 1},))
    with twins(sinks=[sink.name]) as (subject, reference):
        for step in Declare(USERS), InSubject(Create(sink.name, sink.definition())), row:
            step.run(subject), step.run(reference)
        comparison = Comparison(NEIGHBOURS, "by hand", (), ReadCopy(sink), ReadCopy(sink))
        assert comparison.ask(subject, reference).verdict == AGREED
        Send("users", ({"id": 1, "_deleted": True},)).run(subject)
        ReadCopy(sink).run(subject)
        row.run(subject)
        assert comparison.ask(subject, reference).verdict == BROKEN


@pytest.mark.costly
def test_laws_shrink_a_history_to_a_file_that_fails():
    rows = tuple({"id": number, "n": number} for number in range(4))
    history = (Declare(USERS), Sql("SELECT 1"), Send("users", rows),
               InSubject(Sql("UPDATE users SET n = 0 WHERE id = 2")), Send("users", ({"id": 9},)))
    failure = shrunk(Comparison(NEIGHBOURS, "by hand", history, Read("users"), Read("users")).replay(), math.inf)
    assert failure.comparison.history == (history[0], Send("users", rows[2:3]), history[3])
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "shrunk.sql")
        path.write_text(failure.as_test())
        done = subprocess.run([harness.WEIR, "test", path], capture_output=True, text=True)
    assert done.returncode == 1 and "the rows differ" in done.stdout, done.stdout + done.stderr
