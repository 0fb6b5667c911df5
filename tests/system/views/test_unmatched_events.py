"""An inner join on arrival keeps an event without a partner, and counts it once when the partner is there."""
import json
from pathlib import Path
from typing import Any

import pytest

from support.applying import matches_its_definitions
from support.calendars import DAY, Calendar
from support.deletions import check_doctor, files_with, wait_until_done
from support.harness import Server, wait_for
from support.postgres import PostgresServer, connect
from support.row_views import START, create, send
from support.statements import refusal, settled
from support.stream_joins import rows, warnings_of

HOUR = 3_600_000
JOIN = "JOIN customers FOR SYSTEM_TIME AS OF PROCTIME() c ON c.id = o.customer"
FLOWS = {"named": ("STREAM", "SELECT o.id, c.name FROM orders o {join}"),
         "latest": ("TABLE", "SELECT c.name, o.id FROM orders o {join} PRIMARY KEY (name)"),
         "totals": ("MATERIALIZED VIEW", "SELECT c.name, sum(o.id) AS n FROM orders o {join} GROUP BY 1")}
LACKS = "it lacks events whose partner has not been found"


def define(server: Any, clause: str = "") -> None:
    server.sql("CREATE STREAM orders (id INTEGER, customer INTEGER, who TEXT, items JSON, ts TIMESTAMP, EVENT TIME ts) "
               "PARTITIONS 1")
    server.sql("CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT)")
    for name, (kind, select) in FLOWS.items():
        create(server, name, select.format(join=f"{JOIN} {clause}"), kind)


def order(server: Any, *pairs: tuple[int, int]) -> None:
    send(server, "orders", [{"id": one, "customer": customer, "who": f"person-{one}-q7", "ts": START + one}
                            for one, customer in pairs])


def add_customer(server: Any, number: int) -> None:
    send(server, "customers", [{"id": number, "name": f"c{number}"}])


def alter_all(server: Any, verb: str) -> None:
    for name, (kind, _) in FLOWS.items():
        server.sql(f"ALTER {kind} {name} {verb} UNMATCHED EVENTS")


def check(server: Any, joined: list[tuple[int, int]], kept: int) -> None:
    """`joined` has the ids of orders with their customers."""
    names = sorted({f"c{customer}" for _, customer in joined})
    ids = {name: [one for one, customer in joined if f"c{customer}" == name] for name in names}
    assert server.sql("SELECT id, name FROM named ORDER BY 1") == [[one, f"c{key}"] for one, key in sorted(joined)]
    assert rows(server, "latest") == [[name, max(ids[name])] for name in names]
    assert server.sql("SELECT name, n FROM totals ORDER BY 1") == [[name, sum(ids[name])] for name in names]
    for name in FLOWS:
        assert server.sql(f"SELECT coalesce(sum(count), 0) FROM sys.omissions WHERE view = '{name}'") == [[kept]], name
        assert (LACKS in warnings_of(server, f"SELECT * FROM {name}")) == (kept > 0), name


def test_a_resend_counts_each_kept_event_once() -> None:
    with Server() as server:
        define(server)
        create(server, "behind", "SELECT count(*) AS n FROM named")
        add_customer(server, 1)
        order(server, (1, 1), (2, 2), (4, 3), (8, 2))
        add_customer(server, 2)
        order(server, (16, 2))
        check(server, [(1, 1), (16, 2)], 3)
        assert "ALTER STREAM named RESEND UNMATCHED EVENTS" in warnings_of(server, "SELECT * FROM behind")
        assert server.metric('weir_omissions{reason="no_partner"}') == 9
        joined = [(1, 1), (2, 2), (8, 2), (16, 2)]
        for end in server.kill, server.stop:
            alter_all(server, "RESEND")
            end()
            server.start()
            check(server, joined, 1)
        assert server.sql("SELECT seen, filtered FROM sys.views WHERE name IN ('named', 'totals')") == [[5, 1]] * 2
        alter_all(server, "DISCARD")
        add_customer(server, 3)
        alter_all(server, "RESEND")
        check(server, joined, 0)
        assert rows(server, "behind") == [[4]]
        check_doctor(server)


def test_an_event_waits_for_its_row_until_its_time_is_over(tmp_path: Path) -> None:
    calendar = Calendar(tmp_path)
    with Server(env=calendar.env) as server:
        define(server, "WAIT 1h")
        matches_its_definitions(server)
        order(server, (1, 1), (2, 2), (4, 1))
        assert server.sql("SELECT DISTINCT epoch_ms(waits_until) - epoch_ms(time) FROM sys.omissions") == [[HOUR]]
        server.stop()
        server.start()
        for _ in range(2):
            add_customer(server, 1)
            check(server, [(1, 1), (4, 1)], 1)
        said = str(server.sql("EXPLAIN EVENTS FROM orders WHERE id = 4"))
        assert "no partner" not in said, said
        server.stop()
        calendar.skip(DAY)
        server.start()
        add_customer(server, 2)
        check(server, [(1, 1), (4, 1)], 1)
        alter_all(server, "RESEND")
        check(server, [(1, 1), (2, 2), (4, 1)], 0)


def test_a_join_can_drop_such_events_on_purpose() -> None:
    with Server() as server:
        define(server, "DISCARD UNMATCHED")
        matches_its_definitions(server)
        order(server, (1, 1))
        add_customer(server, 1)
        order(server, (2, 1))
        alter_all(server, "RESEND")
        check(server, [(2, 1)], 0)
        for select, why in [(f"o.id FROM orders o LEFT {JOIN} WAIT 1h", "WAIT needs an inner JOIN"),
                            (f"o.id FROM orders o {JOIN} WAIT 0s", "above zero"),
                            ("o.id FROM orders o JOIN orders p ON p.id = o.id WAIT 1h", "need a table")]:
            assert why in str(server.sql_answer(f"CREATE STREAM bad AS SELECT {select}")), select
        assert "WAIT belongs to a view that only groups" in str(server.sql_answer(
            "CREATE MATERIALIZED VIEW bad AS SELECT c.name FROM orders o JOIN customers c ON c.id = o.id WAIT 1h"))
        create(server, "stored", FLOWS["named"][1].format(join=JOIN) + " SEMANTICS 11", "STREAM")
        assert "only lists its events" in refusal(server, "ALTER STREAM stored RESEND UNMATCHED EVENTS")


def test_the_postgresql_port_takes_the_clauses_of_a_join() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        define(server)
        select = "AS SELECT c.name, count(*) AS n FROM orders o JOIN customers c"
        session.execute(f"CREATE MATERIALIZED VIEW waits {select} ON (c.id = o.customer) WAIT 1 HOUR GROUP BY 1")
        session.execute(f"CREATE MATERIALIZED VIEW drops {select} USING (id) DISCARD UNMATCHED GROUP BY 1")
        order(server, (1, 1))
        add_customer(server, 1)
        session.execute("ALTER MATERIALIZED VIEW drops RESEND UNMATCHED EVENTS")
        assert (rows(server, "waits"), rows(server, "drops")) == ([["c1", 1]], [])


def test_only_the_elements_without_a_partner_are_tried_again() -> None:
    with Server() as server:
        define(server)
        server.sql("CREATE TABLE prices (item INTEGER, since TIMESTAMP, cents INTEGER, PRIMARY KEY (item, since))")
        create(server, "known", "SELECT id, max(name) AS name FROM customers GROUP BY id")
        create(server, "lines", "SELECT i.key AS line, p.cents, k.name FROM orders o JOIN known k ON k.id = o.customer "
               "WAIT 1h, json_each(o.items) i ASOF JOIN prices p ON p.item = i.value AND p.since <= o.ts WAIT 1h",
               "STREAM")
        send(server, "orders", [{"id": 1, "customer": 1, "items": [7, 8, 7, 9], "ts": START}])
        lines: list[list[Any]] = []
        add_customer(server, 1)
        for item, ahead, found in (7, 0, [0, 2]), (8, 1, []), (8, -1, [1]), (9, 0, [3]), (7, -1, []):
            send(server, "prices", [{"item": item, "since": START + ahead, "cents": item * 10}])
            lines += [[line, item * 10, "c1"] for line in found]
            assert server.sql("SELECT line, cents, name FROM lines ORDER BY _offset") == lines
        assert warnings_of(server, "SELECT * FROM lines") == ""


def test_an_event_whose_window_has_closed_is_late() -> None:
    with Server() as server:
        define(server)
        create(server, "hours", f"SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1h) o {JOIN} WAIT 1h "
                                "GROUP BY 1 LATENESS 1h")
        order(server, (1, 1), (5 * HOUR, 1))
        add_customer(server, 1)
        assert server.sql("SELECT epoch_ms(window_start), n FROM hours") == [[(START + 5 * HOUR) // HOUR * HOUR, 1]]
        assert [json.loads(raw)["id"] for raw, in server.sql("SELECT raw FROM hours_late")] == [1]


def test_delete_reaches_kept_and_resent_events() -> None:
    with Server() as server:
        define(server)
        order(server, (1, 1), (2, 1), (4, 1), (8, 1))
        create(server, "behind", "SELECT name, count(*) AS n FROM named GROUP BY 1")
        for name in "named", "behind":
            server.sql(f"DELETE FROM {name} WHERE name = 'c1' CASCADE")
        for clause in "CASCADE", "CASCADE ALLOW STALE":
            assert "First run DELETE FROM orders" in refusal(server, f"DELETE FROM named WHERE id = 2 {clause}")
        server.sql("DROP MATERIALIZED VIEW behind")
        server.sql("DELETE FROM orders WHERE id = 1 REBUILD")
        server.sql("DELETE FROM orders WHERE who = 'person-2-q7' CASCADE")
        check(server, [], 2)
        add_customer(server, 1)
        alter_all(server, "RESEND")
        check(server, [(4, 1), (8, 1)], 0)
        server.sql("DELETE FROM orders WHERE id = 8 REBUILD KEEP RESULTS OF totals")
        assert rows(server, "named") == [[4, "c1"]] and rows(server, "latest") == [["c1", 4]]
        wait_until_done(server)
        assert files_with(server, "person-2-q7") == []


def test_kept_events_last_through_changes_of_their_flows() -> None:
    with Server() as server:
        define(server)
        order(server, (1, 1), (2, 2))
        server.sql("ALTER MATERIALIZED VIEW totals ADD COLUMN events AS count(*)")
        settled(server)
        waiting = FLOWS["named"][1].format(join=JOIN + " WAIT 1h")
        server.sql(f"CREATE OR REPLACE STREAM named AS {waiting} FROM NOW")
        server.sql("ALTER STREAM orders DROP COLUMN items")
        server.sql("ALTER TABLE latest REBUILD")
        check(server, [], 2)
        add_customer(server, 1)
        alter_all(server, "RESEND")
        server.kill()
        server.start()
        check(server, [(1, 1)], 1)
        assert server.sql("SELECT events FROM totals") == [[1]]
        add_customer(server, 2)
        server.sql("ALTER MATERIALIZED VIEW totals REBUILD WITH CURRENT TABLES")
        settled(server)
        server.sql("ALTER TABLE latest REBUILD WITH CURRENT TABLES")
        for _ in range(2):
            check(server, [(1, 1), (2, 2)], 0)
            alter_all(server, "RESEND")


def test_an_expired_event_is_given_up(tmp_path: Path) -> None:
    calendar = Calendar(tmp_path)
    with Server(env=calendar.env) as server:
        define(server)
        order(server, (1, 1))
        server.sql("ALTER STREAM orders SET RETAIN 1d")
        calendar.skip(2 * DAY)
        wait_for(lambda: server.sql("SELECT count(*) FROM orders") == [[0]], "the expiry")
        add_customer(server, 1)
        alter_all(server, "RESEND")
        assert server.sql("SELECT DISTINCT reason, count FROM sys.omissions") == [["given_up", 1]]
        assert "had expired" in warnings_of(server, "SELECT * FROM totals")
        alter_all(server, "DISCARD")
        check(server, [], 0)


# limit: Derived streams and tables: events without a partner
@pytest.mark.costly
def test_a_flow_keeps_its_newest_hundred_thousand_events() -> None:
    with Server() as server:
        server.sql("CREATE STREAM orders (id INTEGER, customer INTEGER) PARTITIONS 1")
        server.sql("CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT)")
        create(server, "v", f"SELECT min(o.id) AS first, count(*) AS n FROM orders o {JOIN} WAIT 1h")
        send(server, "orders", [{"id": one, "customer": 1 if one < 10 else 2} for one in range(100_007)])
        assert server.sql('SELECT reason, sum(count), count("offset") FROM sys.omissions GROUP BY 1') == [
            ["given_up", 7, 0], ["no_partner", 100_000, 1000]]
        add_customer(server, 1)
        assert rows(server, "v") == [[7, 3]]


def test_the_alert_ignores_an_event_that_still_waits() -> None:
    with Server(env={"WEIR_ALERTS_EVERY": "50ms"}) as server:
        define(server, "WAIT 1h")
        create(server, "hurried", FLOWS["named"][1].format(join=JOIN), "STREAM")

        def firing() -> Any:
            order(server, (1, 1))
            objects = server.sql("SELECT object FROM sys.conditions WHERE name = 'sys.omissions'")
            assert objects in ([], [["hurried"]])
            return objects
        wait_for(firing, "the alert")
