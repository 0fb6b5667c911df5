"""No flow leaves out an event or a value in silence. Python computes which events must be listed or rejected."""
import json
import random
from typing import Any

import pytest

from support.harness import Server, wait_for
from support.row_views import START, create, send
from support.statements import settled
from support.stream_joins import DAY, rows, warnings_of
from support.three_nodes import Cluster

SALES = "CREATE STREAM sales (id INTEGER, kind TEXT, amount TEXT, doc TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
AMOUNT = "CAST(amount AS INTEGER)"
NOT_A_NUMBER = "a text is not a number and was left out as NULL"


def some_sales(seed: int, first: int = 0) -> list[dict[str, Any]]:
    chance = random.Random(seed)
    return [{"id": first + i, "kind": chance.choice(["sale", "note"]), "ts": START + 1000 * i,
             "amount": chance.choice(["5", "12", "1,200", None]), "doc": chance.choice(['{"a": 1}', "{oops", None])}
            for i in range(30)]


def listed(server: Any, view: str, reason: str) -> list[int]:
    """Returns the ids of the listed events."""
    return [row[0] for row in server.sql(
        "SELECT s.id FROM sys.omissions o JOIN sales s ON s._partition = o.partition AND s._offset = o.\"offset\" "
        f"WHERE o.view = '{view}' AND o.reason = '{reason}' AND o.stream = 'sales' ORDER BY 1")]


def rejected(ask: Any, flow: str) -> list[int]:
    letters = ask(f"SELECT raw FROM {flow}_dead_letters WHERE reason = 'failed_expression' ORDER BY id")
    return [json.loads(raw)["id"] for raw, in letters]


def test_a_view_lists_the_events_that_it_cannot_read_and_warns_its_readers() -> None:
    sales = some_sales(1)
    bad = [sale["id"] for sale in sales if sale["kind"] == "sale" and sale["amount"] == "1,200"]
    views = {"total": f"SELECT sum({AMOUNT}) AS n FROM sales WHERE kind = 'sale'",
             "large": f"SELECT count(*) AS n FROM sales WHERE {AMOUNT} > 9 AND kind = 'sale'",
             "hops": f"SELECT window_start, sum({AMOUNT}) AS n FROM HOP(sales, 10s, 5s) WHERE kind = 'sale' GROUP BY 1",
             "steps": f"SELECT kind, sum({AMOUNT}) AS n FROM sales WHERE kind = 'sale' GROUP BY 1 ORDER BY 2 LIMIT 1",
             "stored": f"SELECT sum({AMOUNT}) AS n FROM sales WHERE kind = 'sale' SEMANTICS 11"}
    with Server() as server:
        server.sql(SALES)
        send(server, "sales", sales[:10])
        for name, select in views.items():
            create(server, name, select)
        create(server, "reader", "SELECT n FROM total")
        create(server, "broken", "SELECT count(json_extract(doc, '$.a')) AS n FROM sales")
        for name, clause in ("tried", ""), ("tried_earlier", "SEMANTICS 11"):
            create(server, name, f"SELECT sum(TRY_{AMOUNT}) AS n FROM sales {clause}")
        send(server, "sales", sales[10:])
        server.kill()
        server.start()
        assert rows(server, "total") == [[sum(int(sale["amount"]) for sale in sales
                                              if sale["kind"] == "sale" and sale["amount"] in ("5", "12"))]]
        for name in views:
            assert listed(server, name, "not_a_number") == bad, name
        for name in *views, "reader":
            assert NOT_A_NUMBER in warnings_of(server, f"SELECT * FROM {name}"), name
        assert listed(server, "broken", "failed") == [sale["id"] for sale in sales if sale["doc"] == "{oops"]
        assert warnings_of(server, "SELECT * FROM tried, tried_earlier") == ""
        server.sql("ALTER MATERIALIZED VIEW total ADD COLUMN events AS count(*)")
        settled(server)
        assert listed(server, "total", "not_a_number") == bad
        server.sql("DELETE FROM sales WHERE amount = '1,200' KEEP RESULTS")
        assert warnings_of(server, "SELECT * FROM reader, large, hops, steps, stored") == ""
        server.sql("DROP STREAM sales CASCADE")
        assert server.sql("SELECT * FROM sys.omissions") == []


def test_a_delete_does_not_decide_by_a_flow_that_has_left_an_event_out() -> None:
    with Server() as server:
        server.sql(SALES)
        server.sql("CREATE TABLE kinds (kind TEXT PRIMARY KEY)")
        server.sql("INSERT INTO kinds VALUES ('sale'), ('note')")
        create(server, "sold", f"SELECT kind, sum({AMOUNT}) AS n FROM sales GROUP BY kind")
        send(server, "sales", [{"id": 1, "kind": "sale", "amount": "1,200", "ts": START}])
        unsold = "DELETE FROM kinds WHERE kind NOT IN (SELECT kind FROM sold WHERE n > 0)"
        for clause in "", " KEEP HISTORY":
            status, _, body = server.sql_answer(unsold + clause)
            assert status == 409 and NOT_A_NUMBER.encode() in body and b"ALLOW STALE" in body, body
        assert server.sql("SELECT count(*) FROM kinds") == [[2]]
        server.sql(unsold + " ALLOW STALE")
        assert server.sql("SELECT count(*) FROM kinds") == [[0]]


def test_a_flow_that_has_left_an_event_out_is_incomplete() -> None:
    with Server() as server:
        server.sql(SALES)
        server.sql("CREATE TABLE invoices (id INTEGER PRIMARY KEY, n INTEGER)")
        create(server, "total", f"SELECT sum({AMOUNT}) AS n FROM sales")
        create(server, "reader", "SELECT n FROM total")
        send(server, "sales", [{"amount": amount, "ts": START} for amount in ("5", "1,200")])
        assert server.sql("SELECT name, cause FROM sys.health WHERE health = 'incomplete' ORDER BY 1") == [
            ["reader", "total"], ["total", "total"]]
        answer = json.loads(server.sql_answer("SELECT n FROM reader")[2])
        assert (answer["rows"], answer["health"]) == ([[5]], "incomplete")
        assert server.sql_answer("SELECT n FROM reader", require_current=True)[0] == 409
        for change in "INSERT INTO invoices SELECT 1, n FROM reader", "UPDATE invoices SET n = (SELECT n FROM total)":
            status, _, body = server.sql_answer(change)
            assert status == 409 and NOT_A_NUMBER.encode() in body, body
            assert server.sql(change + " ALLOW STALE") == [[1]]
        server.sql("ALTER MATERIALIZED VIEW total ACCEPT OMISSIONS")
        assert server.sql("SELECT n FROM reader", require_current=True) == [[5]]


def test_only_the_customer_of_a_left_out_event_learns_of_it() -> None:
    with Server() as server:
        server.sql("CREATE STREAM bills (org INTEGER, amount TEXT) PARTITIONS 2 PER CUSTOMER (org)")
        create(server, "total", f"SELECT org, sum({AMOUNT}) AS n FROM bills GROUP BY org")
        send(server, "bills", [{"org": 7, "amount": "5"}, {"org": 8, "amount": "6"}, {"org": 8, "amount": "1,200"}])

        def ask(options: str) -> tuple[int, Any]:
            status, _, body = server.request("POST", "/v1/sql?customer=" + options, "SELECT n FROM total")
            assert b"sys.omissions" not in body, body
            return status, json.loads(body)
        status, answer = ask("7&require_current=true")
        assert (status, answer["rows"], answer.get("warnings")) == (200, [[5]], None)
        status, answer = ask("8")
        assert (status, answer["rows"], answer["health"]) == (200, [[6]], "incomplete")
        assert ask("8&require_current=true")[0] == 409


def test_a_view_over_a_table_warns_until_the_row_is_corrected() -> None:
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, amount TEXT)")
        create(server, "total", f"SELECT sum({AMOUNT}) AS n FROM t")
        send(server, "t", [{"id": 1, "amount": "5"}, {"id": 2, "amount": "1,200"}])
        assert NOT_A_NUMBER in warnings_of(server, "SELECT * FROM total")
        send(server, "t", [{"id": 2, "amount": "1200"}])
        assert rows(server, "total") == [[1205]] and warnings_of(server, "SELECT * FROM total") == ""


def test_a_flow_lists_a_thousand_events_and_counts_the_others() -> None:
    with Server() as server:
        server.sql(SALES)
        create(server, "total", f"SELECT sum({AMOUNT}) AS n FROM sales")
        send(server, "sales", [{"amount": "many", "ts": START}] * 1200)
        assert server.sql('SELECT count("offset"), sum("count") FROM sys.omissions') == [[1000, 1200]]


DERIVED = {
    "amounts": (f"SELECT id, {AMOUNT} AS n FROM sales", lambda sale: sale["amount"] == "1,200"),
    "filtered": (f"SELECT * FROM sales WHERE kind = 'sale' AND {AMOUNT} > 9",
                 lambda sale: sale["kind"] == "sale" and sale["amount"] == "1,200"),
    "guarded": ("SELECT id FROM sales WHERE json_valid(doc) AND json_extract(doc, '$.a') = 1", lambda _: False),
    "joined": (f"SELECT s.id, json_extract(doc, '$.a') AS a FROM sales s LEFT JOIN t ON t.id = {AMOUNT}",
               lambda sale: sale["amount"] == "1,200" or sale["doc"] == "{oops"),
    "tried": (f"SELECT id, TRY_{AMOUNT} AS n FROM sales", lambda _: False)}


def define_derived(server: Any, suffix: str = "") -> None:
    for name, (select, _) in DERIVED.items():
        create(server, name + suffix, select, "STREAM")


def check_derived(ask: Any, sales: list[dict[str, Any]], suffix: str = "") -> None:
    for name, (_, fails) in DERIVED.items():
        assert rejected(ask, name + suffix) == [sale["id"] for sale in sales if fails(sale)], name
    assert ask(f"SELECT id, n FROM amounts{suffix} ORDER BY id") == [
        [sale["id"], sale["amount"] and int(sale["amount"])] for sale in sales if sale["amount"] != "1,200"]


def test_a_derived_stream_rejects_an_event_whose_expression_fails() -> None:
    sales = some_sales(2)
    with Server() as server:
        server.sql(SALES)
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY)")
        define_derived(server)
        create(server, "stored", DERIVED["amounts"][0] + " SEMANTICS 11", "STREAM")
        create(server, "latest", f"SELECT {AMOUNT} AS n, id FROM sales PRIMARY KEY (n)", "TABLE")
        send(server, "sales", sales)
        define_derived(server, "_built")
        check_derived(server.sql, sales)
        check_derived(server.sql, sales, "_built")
        bad = [sale["id"] for sale in sales if sale["amount"] == "1,200"]
        assert rejected(server.sql, "latest") == listed(server, "stored", "not_a_number") == bad
        assert len(rows(server, "stored")) == len(sales) and NOT_A_NUMBER in warnings_of(server, "SELECT * FROM stored")
        assert server.sql("SELECT DISTINCT column_name FROM amounts_dead_letters") == [["n"]]
        create(server, "total", "SELECT sum(n) AS n FROM amounts")
        assert listed(server, "amounts", "dead_letter") == listed(server, "amounts_built", "dead_letter") == bad
        assert "amounts may have wrong values: it lacks events" in warnings_of(server, "SELECT * FROM total")
        assert b"DELETE ... REBUILD" in server.cli("dead-letters", "resend", "amounts").stderr
        assert server.metric('weir_omissions{reason="not_a_number"}') == len(bad)
        server.sql("ALTER STREAM amounts ACCEPT OMISSIONS")
        assert warnings_of(server, "SELECT * FROM total") == "" and listed(server, "amounts", "dead_letter") == []
        server.stop()
        doctor = server.cli("doctor", "--data", server.data + "/d")
        assert doctor.returncode == 0, doctor.stdout


@pytest.mark.costly
def test_three_nodes_reject_the_same_events_over_a_leader_change() -> None:
    sales = some_sales(3) + some_sales(4, 30)
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        leader.sql(SALES)
        leader.sql("CREATE TABLE t (id INTEGER PRIMARY KEY)")
        define_derived(leader)
        send(leader, "sales", sales[:30])
        leader.kill()
        cluster.start()
        send(follower, "sales", sales[30:])
        check_derived(cluster.same_rows, sales)


def test_an_inner_join_on_arrival_lists_the_events_without_a_partner() -> None:
    join = "FROM sales s {} t FOR SYSTEM_TIME AS OF PROCTIME() ON t.id = s.id {} WHERE kind = 'sale'"
    with Server() as server:
        server.sql(SALES)
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, is_open BOOLEAN)")
        send(server, "t", [{"id": 1, "is_open": True}, {"id": 2, "is_open": False}])
        create(server, "counted", "SELECT count(*) AS n " + join.format("JOIN", "AND is_open"))
        for name, kind in ("inner_join", "JOIN"), ("semi_join", "SEMI JOIN"), ("left_join", "LEFT JOIN"):
            create(server, name, "SELECT s.id " + join.format(kind, ""), "STREAM")
        send(server, "sales", [{"id": key, "kind": kind, "ts": START}
                               for key, kind in [(1, "sale"), (2, "sale"), (3, "sale"), (4, "note"), (None, "sale")]])
        assert server.sql("SELECT view, reason FROM sys.omissions ORDER BY 1") == [
            ["counted", "no_partner"], ["inner_join", "no_partner"]]
        assert listed(server, "counted", "no_partner") == listed(server, "inner_join", "no_partner") == [3]


def test_a_rollup_warns_of_an_event_for_a_removed_window() -> None:
    hours = "MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM TUMBLE(sales, 1h) GROUP BY 1"
    with Server() as server:
        server.sql(SALES)
        server.sql(f"CREATE {hours} KEEP 7d")
        create(server, "months", "SELECT bucket(window_start, '1mo') AS m, max(n) AS n FROM hours GROUP BY 1 "
                                 "KEEP FOREVER")
        send(server, "sales", [{"id": 1, "ts": START}, {"id": 2, "ts": START + 30 * DAY}])
        wait_for(lambda: len(rows(server, "hours")) == 1, "KEEP removes the old hour")
        send(server, "sales", [{"id": 3, "ts": START}])
        assert listed(server, "months", "removed_window") == [3]
        assert "KEEP had removed their windows" in warnings_of(server, "SELECT * FROM months")
        assert warnings_of(server, "SELECT * FROM hours") == ""
        for statement in f"CREATE OR REPLACE {hours}", "ALTER MATERIALIZED VIEW months REBUILD FROM RETAINED":
            server.sql(statement)
            settled(server)
        assert server.sql("SELECT max(n) FROM months") == [[2]] and warnings_of(server, "SELECT * FROM months") == ""


def test_an_alert_fires_when_a_flow_leaves_something_out() -> None:
    with Server(env={"WEIR_ALERTS_EVERY": "50ms"}) as server:
        server.sql(SALES)
        create(server, "v", f"SELECT sum({AMOUNT}) AS n FROM sales")

        def fires() -> Any:
            send(server, "sales", [{"amount": "1,200", "ts": START}])
            return server.sql("SELECT 1 FROM sys.conditions WHERE name = 'sys.omissions' AND object = 'v'")
        wait_for(fires, "the alert")
