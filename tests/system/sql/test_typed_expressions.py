"""Generated expressions give what PostgreSQL gives, keep their meaning on any way, and keep their values in old flows.

WEIR_TEST_QUERIES sets how many are generated.
"""
import json
import math
import os
import random
import re

from support import harness
from support.databases import Postgres
from support.harness import Server, wait_live
from support.typed_expressions import COLUMNS, EVENTS, PLACE, load_events, typed, uses_of

WANTED = int(os.environ.get("WEIR_TEST_QUERIES", "200"))
RELEASED_VALUES = os.path.join(harness.ROOT, "tests", "system", "released", "flow_values.jsonl")

# How PostgreSQL shows a value as our HTTP results do.
AS_OURS = {"S": "to_char({}, 'YYYY-MM-DD\"T\"HH24:MI:SS.MS\"Z\"')", "V": "extract(epoch FROM {}) * 1000",
           "B": "{}::int"}
ANSWERS = """
SET timezone = 'UTC';
CREATE FUNCTION answer(value text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE found text;
BEGIN
  EXECUTE 'SELECT jsonb_agg(' || value || ' ORDER BY id) FROM s' INTO found;
  RETURN found;
EXCEPTION WHEN others THEN RETURN 'null';
END $$;
"""


def answer_of(server, query):
    status, _, body = server.sql_answer(query)
    return json.loads(body) if status == 200 else {"error": json.loads(body).get("detail")}


def is_equal(kind, ours, theirs):
    if ours is None or theirs is None:
        return ours is None and theirs is None
    if kind == "M":  # a member keeps its JSON type, where PostgreSQL gives text
        return str(ours) == theirs
    if kind == "J":
        return ours == theirs or (isinstance(ours, str) and json.loads(ours) == theirs)
    if isinstance(theirs, (int, float)):
        return isinstance(ours, (int, float)) and math.isclose(ours, theirs, rel_tol=1e-11, abs_tol=1e-9)
    return ours == theirs


def test_typed_expressions_have_postgresqls_values():
    chance = random.Random(1)
    cases = [(kind, typed(chance, kind, 1 + i % 3)) for i, kind in enumerate(chance.choices("IRTBBBSSDCVJM", k=WANTED))]
    with Server() as server, Postgres() as postgres:
        load_events(server)
        postgres.rows(f"CREATE TABLE s ({COLUMNS.format(real='float8', time='timestamptz', json='jsonb')}); INSERT "
                      f"INTO s SELECT * FROM json_populate_recordset(NULL::s, '{json.dumps(EVENTS)}'); {ANSWERS}")
        wrong, compared = [], 0
        for first in range(0, len(cases), 200):
            some = cases[first:first + 200]
            calls = "".join(f"SELECT answer($q${AS_OURS.get(kind, '{}').format(text)}$q$);" for kind, text in some)
            for (kind, text), line in zip(some, postgres.rows("SET timezone = 'UTC';" + calls), strict=True):
                theirs, ours = json.loads(line), answer_of(server, f"SELECT {text} FROM s ORDER BY id")
                if theirs is None or "error" in ours or "warnings" in ours:
                    continue
                compared += 1
                values = [value for value, in ours["rows"]]
                if not all(is_equal(kind, *pair) for pair in zip(values, theirs, strict=True)):
                    wrong.append(f"{text}: {values}, not {theirs}")
        assert not wrong, f"{len(wrong)} of {compared}:\n" + "\n".join(sorted(wrong, key=len)[:40])
        assert compared > 0.9 * len(cases), compared


def ways_of(value, column):
    """(what reads the value, FROM, what stands before SELECT) for each way."""
    inner = f"SELECT *, {value} AS v FROM s"
    return {
        "coalesce": (f"coalesce({value}, NULL)", "s", ""),
        "CASE": (f"(CASE WHEN id > 0 THEN {value} END)", "s", ""),
        "a scalar subquery": (f"(SELECT {value})", "s", ""),
        "a subquery": ("v", f"({inner})", ""),
        "WITH": ("v", "w", f"WITH w AS MATERIALIZED ({inner}) "),
        "UNION": ("v", f"({inner} WHERE id < 3 UNION ALL {inner} WHERE id >= 3)", ""),
        "a named view": (column, "named", ""),
        "a materialized view": (column, "s JOIN grouped USING (id)", ""),
        "a derived stream": (column, "derived", ""),
    }


def shown_alike(rows):
    """A stored BOOLEAN is shown as true and stored JSON as JSON; computed ones are 1 and text."""
    def plain(value):
        if isinstance(value, (dict, list)):
            return json.dumps(value, separators=(",", ":"), sort_keys=True)
        return plain(json.loads(value)) if isinstance(value, str) and re.match(r"\[.*\]$|\{.*\}$", value) else value
    return rows and [[plain(value) for value in row] for row in rows]


def test_typed_expressions_keep_their_meaning_on_every_way():
    chance = random.Random(2)
    wrong = []
    with Server() as server:
        load_events(server)
        for _ in range(max(1, WANTED // 200)):
            values = {}
            for kind in "IRTBSDCVJM" * 2:
                value = typed(chance, kind, 1 + len(values) % 2)
                if "rows" in answer_of(server, f"SELECT {value} FROM s"):
                    values[value] = kind
            items = ", ".join(f"{value} AS v{i}" for i, value in enumerate(values))
            server.sql(f"CREATE VIEW named AS SELECT *, {items} FROM s")
            server.sql(f"CREATE STREAM derived AS SELECT *, {items} FROM s")
            server.sql(f"CREATE MATERIALIZED VIEW grouped AS SELECT id, {items} FROM s GROUP BY id, "
                       + ", ".join(f"v{i}" for i in range(len(values))))
            wait_live(server, "derived")
            wait_live(server, "grouped")
            for i, (value, kind) in enumerate(values.items()):
                uses = ["@@"] + [PLACE.sub(lambda place: typed(chance, place[1], 0), form.replace("$" + kind, "@@", 1))
                                 for form in chance.sample(uses_of(kind), 6)]

                def rows(use, read, source, before):
                    query = f"{before}SELECT {use.replace('@@', read)} FROM {source} ORDER BY id"
                    answer = answer_of(server, query)
                    return shown_alike(answer.get("rows")) or answer["error"]

                want = rows(", ".join(uses), value, "s", "")
                assert isinstance(want, list), (value, uses, want)
                for name, way in ways_of(value, f"v{i}").items():
                    if rows(", ".join(uses), *way) != want:
                        wrong += [f"{use} with {value} through {name}: {got}, not {direct}" for use in uses
                                  if (got := rows(use, *way)) != (direct := rows(use, value, "s", ""))]
            for statement in ("DROP VIEW named", "DROP VIEW grouped", "DROP STREAM derived"):
                server.sql(statement)
    assert not wrong, f"{len(wrong)}:\n" + "\n".join(sorted(wrong, key=len)[:40])


def flow_values(server, flow, expressions):
    """[column type, values] of each expression in a view of SEMANTICS 1, 2 or 3, or in a "stream" of SEMANTICS 3."""
    items = ", ".join(f"{text} AS v{i}" for i, text in enumerate(expressions))
    names = ", ".join(f"v{i}" for i in range(len(expressions)))
    if flow == "stream":
        server.sql(f"CREATE STREAM f AS SELECT id, {items} FROM s SEMANTICS 3")
    else:
        server.sql(f"CREATE MATERIALIZED VIEW f AS SELECT id, {items} FROM TUMBLE(s, 1d) "
                   f"GROUP BY window_start, id, {names} SEMANTICS {flow}")
    wait_live(server, "f")
    answer = answer_of(server, f"SELECT {names} FROM f ORDER BY id")
    server.sql("DROP STREAM f" if flow == "stream" else "DROP VIEW f")
    return [[column["type"], [row[i] for row in answer["rows"]]] for i, column in enumerate(answer["columns"])]


def test_typed_expressions_keep_their_released_values_in_old_flows():
    """Each line of the file is [flow, expression, column type, values], as version 0.2 answered."""
    with open(os.environ.get("WEIR_TEST_FLOW_VALUES", RELEASED_VALUES)) as lines:
        released = [json.loads(line) for line in lines]
    wrong = []
    with Server() as server:
        load_events(server)
        for flow in (1, 2, 3, "stream"):
            cases = [case[1:] for case in released if case[0] == flow]
            assert len(cases) >= 100
            for first in range(0, len(cases), 50):
                some = cases[first:first + 50]
                for (text, kind, values), got in zip(some, flow_values(server, flow, [case[0] for case in some])):
                    if json.dumps(got) != json.dumps([kind or got[0], values]):
                        wrong.append(f"{text} in {flow}: {got}, not {[kind, values]}")
    assert not wrong, f"{len(wrong)}:\n" + "\n".join(sorted(wrong, key=len)[:40])
