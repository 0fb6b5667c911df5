"""Each aggregate gives the same value as a query, a scan of column files, a view, a row view and with OVER."""
import json
import math
import random

import pytest

from support.decimals import wait_for_column_files
from support.harness import Server, wait_for, wait_live

GROUPS, EVENTS, FILLERS = 6, 90, 6000
STREAM = ("CREATE STREAM s (id INTEGER, g INTEGER, n INTEGER, r REAL, d DECIMAL(12, 2), t TEXT, j JSON, ok BOOLEAN, "
          "ts TIMESTAMP FORMAT '%s' FROM '$.id', payload JSON FROM '$', EVENT TIME ts) PARTITIONS 1")
# `t` and `j` hold numbers in text. `ms` is a member with those and with numbers, and `word` is one with words too.
NUMBERS = ["n", "r", "d", "t", "j", "ms", "payload ->> 'ms'", "json_extract(payload, '$.ms')", "ok"]
OF_ANY = ["count({})", "min({})", "max({})", "count(DISTINCT {})", "first({})", "last({})", "arg_max({}, id)",
          "arg_min(id, {})", "arg_max(id, {})"]
OF_NUMBERS = ["sum({})", "avg({})", "stddev({})", "var_pop({})", "median({})", "percentile_disc({}, 0.25)"]
WITH_OVER = ("count({})", "min({})", "max({})", "sum({})", "avg({})")


def events(rnd):
    """The numbers of a member differ from each other, so that arg_min and arg_max have no ties."""
    numbers = {member: rnd.sample(range(-20, 1200), EVENTS) for member in ("n", "r", "d", "t", "j", "ms", "word")}
    for i in range(EVENTS):
        n, r, d, t, j, ms, word = (column[i] for column in numbers.values())
        event = {"n": n, "r": r / 8, "d": d / 4, "t": str(t), "j": str(j), "ms": rnd.choice([ms, str(ms), ms + 0.5]),
                 "word": rnd.choice([word, str(word), f"w{word}"]), "ok": rnd.random() < 0.5}
        kept = {member: value for member, value in event.items() if rnd.random() < 0.9}
        yield json.dumps({"id": i + 1, "g": i % GROUPS, **kept})


def is_same(a, b):
    if isinstance(a, (int, float)) and isinstance(b, (int, float)):
        return math.isclose(a, b, rel_tol=1e-9)
    return a == b


def as_shown(value, argument):
    """A query shows a JSON column that it has computed with as its text, and a view shows the document."""
    return json.loads(value) if argument == "j" and isinstance(value, str) else value


@pytest.mark.costly
def test_aggregates_are_the_same_in_all_five_engines():
    with Server() as server:
        server.sql(STREAM)
        lines = list(events(random.Random(76)))
        assert server.post("s", "\n".join(lines))[1]["accepted"] == EVENTS
        calls, as_query = {}, {}
        for argument in NUMBERS + ["word"]:
            forms = OF_ANY + (OF_NUMBERS if argument != "word" else [])
            calls[argument] = [form for form in forms if argument != "ok" or not form.endswith("(id, {})")]

        def items(argument, forms, tail=""):
            return ", ".join(f"{form.format(argument)}{tail} AS a{calls[argument].index(form)}" for form in forms)

        def grouped(argument):
            return f"SELECT g, {items(argument, calls[argument])} FROM s WHERE g < {GROUPS} GROUP BY g"
        differences = []

        def compare(engine, argument, forms, rows):
            assert len(rows) == GROUPS, (engine, argument, rows)
            for want, row in zip(as_query[argument], sorted(rows, key=lambda one: one[0])):
                for form, value in zip(forms, row[1:]):
                    wanted = want[1 + calls[argument].index(form)]
                    if not is_same(*(as_shown(as_shown(x, argument), argument) for x in (wanted, value))):
                        differences.append((engine, form.format(argument), wanted, value))

        for argument in calls:  # a scan does not look through the subquery
            rows = "(SELECT * FROM s ORDER BY id LIMIT 1000)"
            as_query[argument] = server.sql(grouped(argument).replace("FROM s", "FROM " + rows) + " ORDER BY g")
        greatest = max(float(event["ms"]) for event in map(json.loads, lines) if event["g"] == 0 and "ms" in event)
        assert float(as_query["ms"][0][1 + calls["ms"].index("max({})")]) == greatest
        for number, (argument, forms) in enumerate(calls.items()):
            framed = [form for form in forms if form in WITH_OVER]
            server.sql(f"CREATE MATERIALIZED VIEW v{number} AS {grouped(argument)}")
            server.sql(f"CREATE MATERIALIZED VIEW r{number} AS SELECT * FROM ({grouped(argument)})")
            server.sql(f"CREATE STREAM o{number} AS SELECT g, id, {items(argument, framed, ' OVER w')} FROM s "
                       "WINDOW w AS (PARTITION BY g ORDER BY ts) LATENESS 0")
            for name in f"v{number}", f"r{number}", f"o{number}":
                wait_live(server, name)
            server.sql(f"FLUSH o{number}")
            compare("view", argument, forms, server.sql(f"SELECT * FROM v{number}"))
            compare("row view", argument, forms, server.sql(f"SELECT * FROM r{number}"))
            wait_for(lambda: server.sql(f"SELECT count(*) FROM o{number}")[0][0] >= EVENTS - 1, "OVER")
            server.post("s", json.dumps({"id": EVENTS + 1 + number, "g": GROUPS}))  # the last event comes out
            last = server.sql(f"SELECT * FROM o{number} WHERE id BETWEEN {EVENTS - GROUPS + 1} AND {EVENTS}")
            compare("OVER", argument, framed, [[row[0], *row[2:]] for row in last])
            for flow in f"MATERIALIZED VIEW v{number}", f"MATERIALIZED VIEW r{number}", f"STREAM o{number}":
                server.sql("DROP " + flow)
        server.post("s", "\n".join(f'{{"id":{1000 + i},"g":{GROUPS}}}' for i in range(FILLERS)))
        for argument, forms in calls.items():
            wait_for_column_files(server, grouped(argument))
            compare("scan", argument, forms, server.sql(grouped(argument)))
        assert not differences, sorted({one[:2]: one for one in differences}.values(), key=str)


def test_aggregates_with_over_keep_the_order_of_earlier_semantics():
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, payload JSON FROM '$', EVENT TIME ts) PARTITIONS 1")
        for name, semantics in ("old", " SEMANTICS 4"), ("new", ""):
            server.sql(f"CREATE STREAM {name} AS SELECT max(ms) OVER (ORDER BY ts ROWS 1 PRECEDING) AS most FROM s "
                       "LATENESS 0" + semantics)
        for second, ms in enumerate(["9", "100", "20", "3", "0"]):
            server.post("s", json.dumps({"ts": f"2026-01-01T00:00:0{second}Z", "ms": ms}))
            if second == 1:
                server.stop()
                server.start()
        assert server.sql("SELECT most FROM old") == [["9"], ["9"], ["20"], ["3"]]
        assert server.sql("SELECT most FROM new") == [["9"], ["100"], ["100"], ["20"]]
