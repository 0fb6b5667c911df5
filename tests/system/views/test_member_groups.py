"""A member's 9 and "9" are one group and one partition, in a new flow as in its query."""
import random
from collections import Counter
from typing import Any

import pytest

from support.harness import Server
from support.row_views import START, create, send
from support.statements import settled

STREAM = "CREATE STREAM s (id INTEGER, j JSON, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, j JSON)"
VALUES = (9, "9", 9.0, "09", "9.0", 1.5, "1.5", "12", 7, "x", None, -3, "-3")
U = "j ->> 'u'"
OVER_STREAM = (
    f"SELECT {U} AS u, count(*) AS n FROM s GROUP BY 1",
    f"SELECT window_start, {U} AS u, j ->> 'v' AS v, count(DISTINCT id) AS n FROM TUMBLE(s, 1h) GROUP BY 1, 2, 3",
    f"SELECT s.{U} AS u, count(*) AS n FROM s JOIN t ON t.id = s.id % 5 GROUP BY 1",
    f"SELECT DISTINCT ON ({U}) {U} AS u, id FROM s ORDER BY {U}, id DESC")
OVER_TABLE = (
    f"SELECT {U} AS u, j ->> 'v' AS v, count(*) AS n, min(id) AS least FROM t GROUP BY 1, 2",
    f"SELECT DISTINCT {U} AS u FROM t",
    f"SELECT id, count(*) OVER (PARTITION BY {U}) AS n FROM t",
    f"SELECT id FROM t QUALIFY row_number() OVER (PARTITION BY {U} ORDER BY id) <= 2")


def by_value(rows: Any) -> Counter[tuple[str, ...]]:
    """A group may show either spelling."""
    return Counter(tuple(str(int(cell) if isinstance(cell, float) and cell % 1 == 0 else cell) for cell in row)
                   for row in rows)


def events_of(*values: Any) -> list[dict[str, Any]]:
    return [{"id": n, "j": {"u": value}, "ts": START + n} for n, value in enumerate(values)]


@pytest.mark.costly
def test_member_groups_of_views_equal_their_queries() -> None:
    chance = random.Random(9)
    queries = OVER_STREAM + OVER_TABLE
    with Server() as server:
        server.sql(STREAM)
        server.sql(TABLE)
        for number, query in enumerate(queries):
            create(server, f"v{number}", query)
        for step in range(8):
            for relation, ids in ("s", range(step * 9, step * 9 + 9)), ("t", chance.sample(range(16), 7)):
                send(server, relation, [{"id": n, "j": {"u": chance.choice(VALUES), "v": chance.choice((1, "1"))},
                                         "ts": START + n * 200_000} for n in ids])
            if step == 3:
                server.stop()
                server.start()
            if step > 4:
                server.sql(f"DELETE FROM s WHERE id % 7 = {step - 5} REBUILD")
                server.sql(f"DELETE FROM t WHERE id % 4 = {step - 5}")
            settled(server)
            for number, query in enumerate(queries):
                asked = query.replace("window_start", "bucket(ts, '1h')").replace("TUMBLE(s, 1h)", "s")
                assert by_value(server.sql(f"SELECT * FROM v{number}")) == by_value(server.sql(asked)), (step, query)


def test_member_groups_keep_the_spelling_of_their_first_event() -> None:
    with Server() as server:
        server.sql(STREAM)
        create(server, "totals", OVER_STREAM[0])
        create(server, "old", OVER_STREAM[0] + " SEMANTICS 11")
        create(server, "visits", f"SELECT {U} AS u, count(*) AS n FROM SESSION(s, 1h) GROUP BY window_start, 1")
        create(server, "counted", f"SELECT id, count(*) OVER (PARTITION BY {U} ORDER BY ts) AS n FROM s LATENESS 1s",
               "STREAM")
        send(server, "s", events_of("9", 9, 7, "7", "12", "09", 9.0))
        server.sql("FLUSH counted")
        settled(server)
        for query in OVER_STREAM[0], "SELECT * FROM totals", "SELECT * FROM visits":
            assert sorted(server.sql(query), key=str) == [["09", 1], ["12", 1], ["9", 3], [7, 2]], query
        assert server.sql("SELECT n FROM counted ORDER BY id") == [[1], [2], [1], [2], [1], [1], [3]]
        assert server.sql("SELECT count(*) FROM old") == [[7]]


def test_member_groups_merge_in_a_key_of_many_members() -> None:
    names = "abcdefgh"
    terms = ", ".join(f"j ->> '{name}'" for name in names)
    with Server() as server:
        server.sql(STREAM)
        create(server, "v", f"SELECT count(*) AS n FROM s GROUP BY {terms}")
        send(server, "s", [{"j": {name: "1" if n >> bit & 1 else 1 for bit, name in enumerate(names)}, "ts": START}
                           for n in range(255, -1, -1)])
        assert server.sql("SELECT n FROM v") == [[256]]
