"""DELETE ... REBUILD with keys, on the PostgreSQL port, after an upgrade, and with an undo."""
import json

import pytest

from support.archives import Vault, wait_for_state
from support.deletions import ORDERS, TOTALS, files_with, order, send
from support.harness import Server, wait_for
from support.keys import Client, keys_variable
from support.postgres import FLAG, connect, failure, port_in
from support.statements import refusal, settled
from support.undoing import run

COPY = "CREATE STREAM copied AS SELECT customer, n FROM orders"
SUM = "CREATE MATERIALIZED VIEW everything AS SELECT sum(n) AS n FROM copied"
SUMS = "SELECT (SELECT sum(n) FROM orders), (SELECT sum(n) FROM copied), n FROM everything"


def test_rebuild_on_the_postgresql_port_leaves_no_bytes() -> None:
    with Server(extra=FLAG) as server:
        run(server, ORDERS, COPY, SUM, TOTALS.format("totals"), TOTALS.format("best") + " ORDER BY n DESC LIMIT 9")
        send(server, "orders", map(order, range(10)))
        with open(server.log.name) as log, connect(port_in(log.read())) as session:
            advice = failure(session, "DELETE FROM orders WHERE n % 5 = 0").splitlines()[1]
            assert advice.startswith("  DELETE ... REBUILD"), advice
            assert session.execute(advice.replace("...", "FROM orders WHERE n % 5 = 0")).rowcount == 2
            assert server.sql(SUMS) == [[40, 40, 40]]
            assert files_with(server) == []
            session.execute("DELETE FROM orders WHERE n = %s REBUILD KEEP RESULTS OF everything, totals", [1])
            session.execute("ALTER MATERIALIZED VIEW everything ACCEPT DELETED EVENTS")
            assert server.sql(SUMS) == [[39, 39, 40]]
            session.execute("DELETE FROM orders WHERE true KEEP RESULTS")
            assert server.sql(SUMS) == [[None, 39, 40]]
            for statement in ("CREATE TABLE loads (n integer)", "INSERT INTO loads VALUES (1)",
                              "CREATE MATERIALIZED VIEW loaded AS SELECT count(*) AS n FROM loads"):
                session.execute(statement)
            assert "DELETE FROM loads WHERE true REBUILD" in failure(session, "TRUNCATE loads")
            session.execute("TRUNCATE loads REBUILD")
            assert server.sql("SELECT n FROM loaded") == [[0]]


def test_rebuild_changes_no_flow_that_its_key_does_not_see() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        ops.sql(ORDERS.replace("orders", "shop_orders"))
        ops.sql("CREATE STREAM secret_copy AS SELECT * FROM shop_orders")
        ops.send("shop_orders", json.dumps(order(1)))
        for clause in "", " REBUILD", " REBUILD KEEP RESULTS OF secret_copy":
            status, said = shop.attempt("DELETE FROM shop_orders WHERE n = 1" + clause)
            assert status == 400, said
            assert "secret" in clause or "secret" not in str(said), said
            assert "n = 1 REBUILD" not in str(said), said
        assert ops.sql("SELECT count(*) FROM shop_orders") == [[1]]


@pytest.mark.costly
def test_rebuild_knows_what_an_older_format_has_left() -> None:
    with Server(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as old:
        run(old, ORDERS, COPY, SUM, TOTALS.format("totals"))
        send(old, "orders", map(order, range(1, 5)))
        assert "REBUILD" not in refusal(old, "DELETE FROM orders WHERE n = 1", 400)
        old.sql("DELETE FROM orders WHERE n = 1 KEEP RESULTS")
        old.sql(TOTALS.format("younger"))
        settled(old)
        assert old.stop() == 0
        with Server(data=old.data) as server:
            wait_for(lambda: server.sql("SELECT format > 10 FROM sys.nodes") == [[True]], "the new format")
            said = refusal(server, "DELETE FROM orders WHERE n = 2 REBUILD", 400)
            assert "left no trace" in said, said
            assert said.endswith("KEEP RESULTS OF copied, totals"), said
            send(server, "orders", [order(100)])
            server.sql("DELETE FROM orders WHERE n = 100 REBUILD KEEP RESULTS OF totals")
            assert server.sql(SUMS + " UNION ALL SELECT sum(n), 0, 0 FROM younger") == [[9, 10, 10], [9, 0, 0]]


@pytest.mark.costly
def test_undo_after_a_rebuild_counts_each_event_once() -> None:
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, ORDERS, COPY, SUM)
        send(server, "orders", map(order, range(1, 5)))
        server.sql("DELETE FROM orders WHERE n > 2 REBUILD")
        send(server, "orders", [order(4, n=40)])
        assert vault.undo(server, "orders")[1]["orders"][0] == 1
        assert server.sql(SUMS) == [[46, 46, 46]]
