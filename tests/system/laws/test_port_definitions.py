"""A definition from the PostgreSQL port means what its SELECT means there, or is refused.

A plain view follows the zone of each reader. A flow keeps the zone of the session that created it, and shows the same
values to a reader in another zone. WEIR_PORT_SEED sets the seed, and pytest's -s shows why definitions were refused.
"""
import collections
import datetime
import decimal
import os
import random
import re
from typing import Any

import pytest

from laws.choices import Choices
from laws.functions import functions_of
from laws.relations import STREAMS, TABLES
from laws.saved_views import ZONES, TimeGrammar
from laws.steps import Declare, Send
from laws.twins import Twin
from support.postgres import driver

SEED = int(os.environ.get("WEIR_PORT_SEED", "1"))
COUNT = int(os.environ.get("WEIR_PORT_COUNT", "120"))
REFUSED_PERCENT_MAX = 10
Rows = collections.Counter[tuple[Any, ...]]


def comparable(cell: Any) -> Any:
    """A number counts by its value. An instant never equals a time without a zone."""
    if isinstance(cell, (int, float, decimal.Decimal)) and not isinstance(cell, bool):
        return float(f"{float(cell):.12g}")
    if isinstance(cell, datetime.datetime) and cell.tzinfo:
        return cell.astimezone(datetime.timezone.utc).isoformat()
    return cell if cell is None else str(cell)


class Port:
    def __init__(self, twin: Twin) -> None:
        twin.ask_port("SELECT 1", None)
        self.twin, self.session = twin, twin.session

    def run(self, sql: str, zone: str) -> Rows | str:
        """The rows, or the error."""
        self.session.execute(f"SET TimeZone = '{zone}'", prepare=False)
        try:
            answer = self.session.execute(sql, prepare=False)
        except driver().Error as error:
            assert not (error.sqlstate or "XX").startswith("XX"), (sql, error)
            return str(error.diag.message_primary)
        return collections.Counter(tuple(map(comparable, row)) for row in (answer if answer.description else ()))


def generate(grammar: Any, number: int) -> tuple[str, str]:
    """A query, and the statement that makes a flow of it."""
    if number % 3 > 0:
        flow = grammar.flow()
        return flow.sql, flow.flow.format("flow", flow.sql)
    query = grammar.time_query().sql
    return query, f"CREATE {'STREAM' if ' FROM visits' in query else 'MATERIALIZED VIEW'} flow AS {query}"


@pytest.mark.costly
def test_port_definitions_give_the_rows_of_their_select_to_readers_in_two_zones() -> None:
    rng = random.Random(SEED)
    valid, differences = 0, []
    refused: dict[str, list[str]] = {"plain": [], "flow": []}
    with Twin(True) as twin:
        for relation in TABLES + STREAMS:
            Declare(relation).run(twin)
            Send(relation.name, relation.rows(rng, range(6 if relation.is_table() else 12))).run(twin)
        functions, port = functions_of(twin), Port(twin)
        for number in range(COUNT):
            query, create_flow = generate(TimeGrammar(Choices(f"seed {SEED}, {number}"), functions), number)
            zones = rng.sample(ZONES, 2)
            wanted = {zone: port.run(query, zone) for zone in zones}
            if isinstance(wanted[zones[0]], str) or port.run(query, zones[0]) != wanted[zones[0]]:  # it shows now()
                continue
            valid += 1
            for name, create in ("plain", f"CREATE VIEW plain AS {query}"), ("flow", create_flow):
                if isinstance(error := port.run(create, zones[0]), str):
                    refused[name].append(f"{error}\n    in {zones[0]}: {create}")
                    continue
                twin.wait_for_builds()
                for zone in zones:
                    found, expected = port.run(f"TABLE {name}", zone), wanted[zone if name == "plain" else zones[0]]
                    if found != expected:
                        differences.append(f"{create}\n    created in {zones[0]}, read in {zone}: {found}\n    "
                                           f"{expected}")
                twin.ask(f"DROP {re.split(' (?:plain|flow) ', create)[0].removeprefix('CREATE ')} {name}")
    for name, errors in refused.items():
        print(f"{name}: {len(errors)} of {valid} refused", *errors, sep="\n  ")
    assert not differences, "\n".join(differences)
    assert valid > COUNT / 2
    assert all(100 * len(errors) <= REFUSED_PERCENT_MAX * valid for errors in refused.values())
