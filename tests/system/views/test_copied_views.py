"""Materialized views over plain views, of which they hold a copy."""
import json
from typing import Any

import pytest

from support.applying import applies, apply, change, edited, matches_its_definitions, refuses
from support.harness import Server, wait_for
from support.keys import Client, keys_variable
from support.sharded import Sharded
from support.statements import refusal, settled

STREAM = "CREATE STREAM s (org TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
STAGED = "CREATE OR REPLACE VIEW staged (org, amount, ts) AS SELECT org, n * 10, ts FROM s WHERE n > 1"
KEEPING = STAGED.replace(" AS ", " KEEP RESULTS AS ")
OUTER = "CREATE VIEW outer_view AS SELECT * FROM staged"
TOTALS = "CREATE OR REPLACE MATERIALIZED VIEW totals AS SELECT org, sum(amount) AS total FROM outer_view GROUP BY 1"
EVENTS = "INSERT INTO s VALUES ('a', 1, now()), ('a', 2, now()), ('b', 3, now())"


def totals(server: Any) -> Any:
    settled(server)
    return dict(server.sql("SELECT * FROM totals"))


def test_copied_views_keep_their_text_until_they_are_replaced() -> None:
    with Server() as server:
        for statement in STREAM, EVENTS, STAGED, OUTER:
            server.sql(statement)
        assert "its own copy of staged, outer_view" in change(server, TOTALS)[1]
        assert change(server, STAGED) == change(server, TOTALS) == ("", "")
        assert "have the old text of staged: totals" in change(server, KEEPING.replace("> 1", "> 0"))[1]
        assert totals(server) == {"a": 20, "b": 30}
        server.sql(TOTALS)
        assert totals(server) == {"a": 30, "b": 30}
        assert "old text of staged: totals" in change(server, "ALTER VIEW staged RENAME TO renamed")[1]
        for statement in ("DELETE FROM s WHERE org = 'b' CASCADE", "ALTER STREAM s RENAME COLUMN n TO m",
                          "DROP VIEW renamed", "INSERT INTO s VALUES ('c', 4, now())"):
            server.sql(statement)
        assert totals(server) == {"a": 30, "c": 40}
        why = server.cli("why", "s", "--where", "m = 4", "-o", "json")
        assert b"whose total is now 40" in why.stdout, why
        assert "no such table: renamed" in refusal(server, TOTALS, 404)


def test_copied_views_are_refused_with_advice_that_works() -> None:
    with Server() as server:
        for statement in STREAM, EVENTS, STAGED:
            server.sql(statement)
        window = "CREATE MATERIALIZED VIEW m AS SELECT window_start, count(*) FROM TUMBLE(staged, 1h) GROUP BY 1"
        assert "GROUP BY bucket(" in refusal(server, window, 400)
        server.sql("CREATE MATERIALIZED VIEW m AS SELECT bucket(ts, '1h'), count(*) AS n FROM staged GROUP BY 1")
        assert "Write its query into this" in refusal(server, "CREATE STREAM d AS SELECT org FROM staged", 400)
        misspelt = "CREATE MATERIALIZED VIEW x AS WITH w AS (SELECT * FROM staged) SELECT sum(absent) AS n FROM w"
        assert json.loads(server.sql_answer(misspelt)[2])["position"] == misspelt.index("absent")
        server.sql("CREATE VIEW one AS SELECT 1 AS n")
        assert "reads no stream" in refusal(server, "CREATE MATERIALIZED VIEW x AS SELECT * FROM one", 400)
        rows = "CREATE MATERIALIZED VIEW x AS SELECT * FROM staged"
        assert "REFRESH EVERY 1m" in refusal(server, rows, 400)
        server.sql(rows + " REFRESH EVERY 1m")
        assert server.sql("SELECT (SELECT sum(n) FROM m), count(*) FROM x") == [[2, 2]]


def test_copied_views_respect_keys_and_customers() -> None:
    with Server(env=keys_variable()) as server:
        ops, limited = Client(server, "ops"), Client(server, "shop_admin")
        for statement in (STREAM, "CREATE STREAM shop_s (org TEXT, n INTEGER) PER CUSTOMER (org)",
                          "CREATE VIEW shop_secret AS SELECT org FROM s",
                          "CREATE VIEW shop_open AS SELECT * FROM shop_s"):
            ops.sql(statement)
        create = "CREATE MATERIALIZED VIEW shop_m AS SELECT org, count(*) AS n FROM {} GROUP BY 1"
        hidden, absent = (str(limited.attempt(create.format(name))) for name in ("shop_secret", "shop_absent"))
        assert hidden.replace("secret", "absent") == absent
        limited.sql(create.format("shop_open"))
        assert ops.sql("SELECT customer_column FROM sys.customer_access WHERE name = 'shop_m'") == [["org"]]


@pytest.mark.hurried
def test_copied_views_follow_their_plain_views_in_a_plan() -> None:
    script = ";\n".join((TOTALS + " FROM RETAINED", OUTER, STAGED, STREAM))
    with Server() as server:
        assert applies(server, script) == ["create s", "create staged", "create outer_view", "create totals"]
        server.sql(EVENTS)
        assert applies(server, script) == []
        matches_its_definitions(server)
        without_outer = edited(script, OUTER + ";", "")
        refuses(server, without_outer, "outer_view", "it is read by totals", "--allow-drop", "outer_view")
        assert applies(server, edited(script, "> 1", "> 0")) == ["alter staged", "rebuild totals"]
        assert totals(server) == {"a": 30, "b": 30}
        server.sql("ALTER STREAM s SET RETAIN 1ms")
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[0]], "the expiry")
        refuses(server, script, "totals", "the plain view staged has changed")
        assert applies(server, script, "--allow-drop", "totals") == ["alter staged", "rebuild totals"]
        assert totals(server) == {}


def test_every_plan_warns_of_a_copy_that_differs_from_its_plain_view() -> None:
    with Server() as server:
        def notes(script: str) -> str:
            return " ".join(note for step in apply(server, script)[2] if step["name"] == "totals"
                            for note in step["notes"])

        for statement in STREAM, EVENTS, STAGED, OUTER, TOTALS:
            server.sql(statement)
        script = matches_its_definitions(server)
        assert notes(script) == ""
        before, after = script.split("CREATE VIEW staged")
        script = before + "CREATE VIEW staged" + edited(after, "> 1", "> 0")
        for _ in "the plan that changes it", "the next plan":
            assert "its copy of the plain view staged differs" in notes(script)
        assert totals(server) == {"a": 20, "b": 30}
        assert "differs from" not in notes(TOTALS)
        assert totals(server) == {"a": 30, "b": 30}


@pytest.mark.costly
def test_copied_views_run_in_the_shard_of_their_streams() -> None:
    with Sharded() as cluster:
        cluster.start()
        first, second = (nodes[0] for nodes in cluster.shards)
        for statement in STREAM + " SHARD 1", EVENTS, STAGED, OUTER, TOTALS:
            first.sql(statement)
        assert totals(second) == {"a": 20, "b": 30}
        assert "have the old text of staged: totals" in change(second, KEEPING.replace("> 1", "> 0"))[1]
        second.sql(TOTALS)
        assert totals(first) == {"a": 30, "b": 30}


def test_copied_views_name_the_plain_view_when_they_refuse_a_change() -> None:
    with Server() as server:
        for statement in STREAM, EVENTS, STAGED, OUTER, TOTALS:
            change(server, statement)
        status, _, answer = server.sql_answer("ALTER STREAM s ALTER COLUMN n TYPE REAL")
        assert status == 409 and b"through a plain view" in answer and b"Add a column" in answer, answer
        change(server, "DELETE FROM s WHERE n = 2 KEEP RESULTS")
        status, _, answer = server.sql_answer("ALTER MATERIALIZED VIEW totals ADD COLUMN n AS count(*) ALLOW PARTIAL")
        assert status == 409 and b"without a plain view" in answer and b"a second view" in answer, answer
