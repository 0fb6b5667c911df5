"""Readings of a thousand sensors, a few of which are wild. A moving aggregate must equal the same aggregate of the rows
in its frame, and a view of all sensors must equal its query."""
import dataclasses
import itertools
import random

from laws.comparisons import Comparison
from laws.relations import ID, NUMBER, Column, Relation
from laws.steps import Create, Declare, InSubject, Read, Send, Sql
from laws.twins import twins
from laws.verdicts import FRAMES, VIEW

READINGS = Relation("readings", "STREAM", (ID, Column("sensor", NUMBER, "INTEGER"), Column("x", NUMBER, "REAL"),
                                           Column("y", NUMBER, "INTEGER")))
WILD = (4294967295, -10 ** 15, 2 ** 53)
SENSORS = 1100
IN_VIEWS = ("sum(x)", "avg(x)", "sum(y)", "min(x)", "max(y)", "count(x)", "stddev(x)", "var_pop(y)")
AGGREGATES = (*IN_VIEWS, "stddev_pop(y)", "variance(x)", "corr(x, y)", "covar_pop(x, y)", "covar_samp(y, x)",
              "median(x)", "percentile_disc(y, 0.5)", "mode(y)", "sum(CAST(x AS DECIMAL))")
# Beside a wild value, a REAL may be whole in one result, and differ in its last bit in the other.
REAL_VIEW = dataclasses.replace(VIEW, cell=lambda cell: float(f"{cell:.9g}") if isinstance(cell, float) else cell)
BOUNDS = ((-2, 0), (-1, 1), (1, 3), (-5, -2))  # counted from the current row


def readings(rng):
    """Sensor 0 has the first 60 events, and often repeats a value."""
    def value(usual):
        return rng.choices((rng.choice(usual), rng.choice(WILD), None), (0.88, 0.06, 0.06))[0]
    sensors = itertools.chain([0] * 60, range(SENSORS), rng.choices(range(1, SENSORS), k=SENSORS))
    return tuple({"id": number, "sensor": sensor, "x": value((20.5, 20.5, 20.5, 21.25)), "y": value((7, 7, 8))}
                 for number, sensor in enumerate(sensors))


def bound(rows):
    return f"{abs(rows)} {'PRECEDING' if rows < 0 else 'FOLLOWING'}"


def check_readings(tally, seed):
    rng = random.Random(seed)
    history = (Declare(READINGS), Send(READINGS.name, readings(rng)))
    with twins() as (subject, reference):
        for step in history:
            step.run(subject), step.run(reference)
        first = "WITH r AS MATERIALIZED (SELECT * FROM readings WHERE id < 60) SELECT id,"
        for call, (low, high) in itertools.product(AGGREGATES, rng.sample(BOUNDS, 2)):
            frame = f"ORDER BY id {rng.choice(('ROWS', 'RANGE'))} BETWEEN {bound(low)} AND {bound(high)}"
            moving = Sql(f"SELECT id, {call} OVER ({frame}) AS c FROM readings WHERE id < 60")
            plain = Sql(f"{first} (SELECT {call} FROM r WHERE id BETWEEN o.id + {low} AND o.id + {high}) AS c FROM r o")
            tally.add(Comparison(FRAMES, f"seed {seed}, {call}", history, moving, plain).ask(subject, reference))
        for number, call in enumerate(IN_VIEWS):
            select = f"SELECT sensor, {call} AS c FROM readings GROUP BY 1"
            create = InSubject(Create(f"v{number}", f"CREATE MATERIALIZED VIEW v{number} AS {select}"))
            create.run(subject)
            law = REAL_VIEW if call.startswith(("stddev", "var")) else VIEW
            tally.add(Comparison(law, f"seed {seed}, {call}", (*history, create), Read(f"v{number}"),
                                 Sql(select)).ask(subject, reference))
