"""EXPLAIN EVENTS never contradicts the rows of the relations in generated pipelines."""
import collections
import random

import pytest

from laws import pipeline
from laws.choices import Choices
from laws.functions import functions_of
from laws.queries import Grammar
from laws.relations import STREAMS, TABLES
from laws.steps import Create, Send
from laws.twins import Twin

ABSENT = {"filtered", "no partner", "late", "waiting", "not reached", "dead letter"}
Step = collections.namedtuple("Step", "event depth relation kind outcome basis detail query")


def rows(twin, sql):
    answer = twin.ask(sql)
    assert not answer.error, (sql, answer.error)
    return answer.rows


def explain(twin, stream, condition):
    steps = [Step(*row) for row in rows(twin, f"EXPLAIN EVENTS FROM {stream} WHERE {condition} LIMIT 1")]
    assert steps[0].outcome == "stored", steps[0]
    for step in steps:
        assert (step.basis == "unknown") == (step.outcome in ("unknown", "not explained")), step
        assert "a query for this step failed" not in step.detail, step
    return steps


def check_shown_row(twin, step):
    if step.outcome in ("stored", "counted", "row found", "no row", "late"):
        assert bool(rows(twin, step.query)) == (step.outcome != "no row"), step


@pytest.mark.costly
def test_why_agrees_with_each_kind_of_flow():
    """The partners change between the clicks, and some accounts come only after their first clicks."""
    traffic, rng, outcomes = pipeline.Traffic(1), random.Random(1), collections.Counter()
    with Twin(True) as twin:
        for step in pipeline.creation():
            step.run(twin)
        clicks = []
        for plans in ("free", "paid"), ("paid", "closed"), ():
            sent = traffic.clicks(pipeline.OURS, 6)
            clicks += rng.sample(sent.events, 2)
            for step in sent, traffic.payments(sent), *(traffic.people(pipeline.OURS, plans) if plans else ()):
                step.run(twin)
        odd = traffic.odd_clicks()
        odd.run(twin)
        with_ids = {flow.name for flow in pipeline.FLOWS if flow.kind == "STREAM" and flow.name != "united"}
        ids = {name: collections.Counter(row[0] for row in rows(twin, f"SELECT id FROM {name}")) for name in with_ids}
        for click in [*clicks, *rng.sample(odd.events, 3), odd.events[-1]]:
            steps = explain(twin, "clicks", f"id = {click['id']}")
            assert with_ids <= {step.relation for step in steps}
            query = {step.relation: step.query for step in steps}
            assert [row[:2] for row in rows(twin, query["totals"])] == [[click["org"], click["page"]]], click
            start = rows(twin, f"SELECT epoch_ms(window_start) FROM ({query['tumbling']})")
            assert start == [[click["at"] - click["at"] % (10 * pipeline.MINUTE)]], click
            for step in steps[1:]:
                outcomes[step.outcome] += 1
                check_shown_row(twin, step)
                if step.relation in with_ids and step.outcome == "stored":
                    assert rows(twin, step.query)[0][0] == click["id"], (click, step)
                elif step.relation in with_ids:
                    assert ids[step.relation][click["id"]] == 0, (click, step)
                    assert step.outcome in ABSENT or "a view" in step.detail or "members changed" in step.detail, step
        for stream, condition in ("payments", "click = 1"), ("signups", "id = 2"), ("accounts", "id = 2"):
            for step in explain(twin, stream, condition):
                check_shown_row(twin, step)
    assert {"stored", "filtered", "no partner", "late", "waiting", "counted", "row found"} <= set(outcomes), outcomes


def test_why_agrees_with_generated_flows():
    """The events of one request share a log entry, and many have the same values. The answers for all of them must
    add up to the rows of each derived stream."""
    rng = random.Random(1)
    with Twin(True) as twin:
        functions = functions_of(twin)
        for relation in TABLES + STREAMS:
            twin.ask(relation.definition())
        derived = []
        for name in (f"v{number}" for number in range(30)):
            flow = Grammar(Choices(f"why {name}"), functions).flow()
            if not Create(name, flow.flow.format(name, flow.sql)).run(twin).error and "STREAM" in flow.flow:
                derived.append(name)
        for relation in TABLES + STREAMS:
            Send(relation.name, relation.rows(rng, range(6))).run(twin)
        found, unsure = collections.defaultdict(list), set()
        for stream in STREAMS:
            for number in range(6):
                for step in explain(twin, stream.name, f"id = {number}")[1:]:
                    check_shown_row(twin, step)
                    if step.outcome == "stored":
                        found[step.relation].append(step.query)
                    elif step.outcome == "unknown":
                        unsure.add(step.relation)
        assert len(set(derived) - unsure) >= 5, (derived, unsure)
        for name in set(derived) - unsure:
            assert len(set(found[name])) == len(found[name]) == rows(twin, f"SELECT count(*) FROM {name}")[0][0], name
