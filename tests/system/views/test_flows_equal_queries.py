"""A new flow gives the result of its query, or is refused with advice that works. Python computes what is expected."""
import random
import statistics
from collections import Counter
from typing import Any

from support.applying import applies, matches_its_definitions, refuses
from support.harness import Server, wait_for
from support.row_views import START, create, refusal, send
from support.statements import settled
from support.stream_joins import DAY, rows, warnings_of

ORDERS = "CREATE STREAM orders (customer INTEGER, k TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1"
CUSTOMERS = "CREATE TABLE customers (id INTEGER PRIMARY KEY, tier TEXT)"
ARRIVAL = "JOIN customers FOR SYSTEM_TIME AS OF PROCTIME()"
BY_TIER = "SELECT tier, sum(n) AS n FROM orders JOIN customers ON id = customer GROUP BY tier"
HOURS = "MATERIALIZED VIEW hours AS SELECT window_start, sum(n) AS n FROM TUMBLE(orders, 1h) GROUP BY 1"
MONTHS = "MATERIALIZED VIEW months AS SELECT bucket(window_start, '1mo') AS month, sum(n) AS n FROM hours GROUP BY 1"


def define(server: Any) -> None:
    server.sql(ORDERS)
    server.sql(CUSTOMERS)


def replace(server: Any, definition: str) -> None:
    server.sql("CREATE OR REPLACE " + definition)
    settled(server)


def total(server: Any, view: str) -> Any:
    return server.sql(f"SELECT sum(n) FROM {view}")[0][0]


def test_a_bare_join_equals_its_query_whichever_side_comes_first() -> None:
    chance = random.Random(4)
    tiers: dict[int, str] = {}
    orders: list[dict[str, int]] = []
    with Server() as server:
        define(server)
        create(server, "by_tier", BY_TIER)
        for step in range(24):
            customer = chance.randrange(4)
            if chance.random() < 0.5:
                orders.append({"customer": customer, "n": chance.randrange(9), "ts": START})
                send(server, "orders", orders[-1:])
            else:
                tiers[customer] = chance.choice("abc")
                send(server, "customers", [{"id": customer, "tier": tiers[customer]}])
            if step == 12:
                server.kill()
                server.start()
            wanted: Counter[str] = Counter()
            for order in orders:
                if order["customer"] in tiers:
                    wanted[tiers[order["customer"]]] += order["n"]
            assert dict(server.sql("SELECT * FROM by_tier")) == dict(wanted), step
        assert applies(server, f"{ORDERS}; {CUSTOMERS}; CREATE MATERIALIZED VIEW by_tier AS {BY_TIER}") == []


def test_a_bare_join_that_cannot_follow_is_refused_with_choices_that_work() -> None:
    windowed = "SELECT window_start, tier, sum(n) AS n FROM TUMBLE(orders, 1h) JOIN customers ON id = customer " \
               "GROUP BY 1, 2"
    with Server() as server:
        define(server)
        for number, (select, can_follow) in enumerate([
                (windowed, True), (windowed + " KEEP 7d", False), (BY_TIER + " FROM NOW", False),
                (windowed.replace("TUMBLE", "SESSION"), False), (BY_TIER.replace("tier, s", "ts, s") + ", ts", True)]):
            detail, rest = refusal(server, f"CREATE MATERIALIZED VIEW v AS {select}")
            assert ARRIVAL in detail and rest.startswith("customers ON"), (select, detail)
            assert ("FOLLOW TABLES" in detail) == can_follow, (select, detail)
            create(server, f"arrival{number}", select.replace("JOIN customers", ARRIVAL))
            if can_follow:
                create(server, f"following{number}", select + " FOLLOW TABLES")
        assert "no such column" in refusal(server, "CREATE MATERIALIZED VIEW v AS " + windowed.replace("(n)", "(m)"))[0]
        matches_its_definitions(server)


def test_a_stored_join_on_arrival_keeps_its_meaning() -> None:
    with Server() as server:
        define(server)
        create(server, "v", BY_TIER + " SEMANTICS 11")
        for tier in "ab":
            send(server, "customers", [{"id": 1, "tier": tier}])
            send(server, "orders", [{"customer": 1, "n": 5, "ts": START}])
        server.sql(f"CREATE MATERIALIZED VIEW IF NOT EXISTS v AS {BY_TIER}")
        detail = refusal(server, f"CREATE OR REPLACE MATERIALIZED VIEW v AS {BY_TIER}")[0]
        assert ARRIVAL in detail and "FOLLOW TABLES" in detail
        file = f"{ORDERS}; {CUSTOMERS}; CREATE MATERIALIZED VIEW v AS {BY_TIER}"
        refuses(server, file, "v", ARRIVAL)
        assert applies(server, file.replace("JOIN customers", ARRIVAL)) == []
        assert ARRIVAL.encode() in server.cli("definitions").stdout
        assert rows(server, "v") == [["a", 5], ["b", 5]]
        replace(server, f"MATERIALIZED VIEW v AS {BY_TIER} FOLLOW TABLES")
        assert rows(server, "v") == [["b", 10]]


def send_history(server: Any) -> None:
    send(server, "orders", [{"n": 100, "ts": START}, {"n": 1, "ts": START + 30 * DAY}])


def test_a_new_keep_shrinks_no_total_of_a_reader() -> None:
    with Server() as server:
        define(server)
        send_history(server)
        replace(server, HOURS)
        advice = warnings_of(server, "CREATE " + MONTHS)
        assert "End this view with KEEP FOREVER, and then give hours a KEEP" in advice
        assert "Give hours a KEEP" in warnings_of(server, "CREATE MATERIALIZED VIEW copied AS SELECT * FROM hours")
        create(server, "far", "SELECT sum(n) AS n FROM copied")
        create(server, "recent", "SELECT sum(n) AS n FROM hours WHERE window_start > now() - 3d")
        assert "totals of months would shrink" in refusal(server, f"CREATE OR REPLACE {HOURS} KEEP 7d")[0]
        replace(server, MONTHS + " KEEP FOREVER")
        assert "totals of far would shrink" in refusal(server, f"CREATE OR REPLACE {HOURS} KEEP 7d")[0]
        server.sql("DROP MATERIALIZED VIEW far")
        replace(server, HOURS + " KEEP 7d")
        wait_for(lambda: total(server, "hours") == 1, "KEEP removes the old hour")
        assert total(server, "months") == 101
        assert "totals of recent would shrink" in refusal(server, f"CREATE OR REPLACE {HOURS} KEEP 2d")[0]
        assert "KEEP of hours" in refusal(server, "CREATE MATERIALIZED VIEW far AS SELECT sum(n) AS n FROM copied")[0]


def test_a_rollup_of_removed_windows_must_accept_their_loss() -> None:
    with Server() as server:
        define(server)
        send_history(server)
        replace(server, HOURS + " KEEP 7d")
        assert "FROM RETAINED" in refusal(server, f"CREATE {MONTHS} KEEP FOREVER")[0]
        refuses(server, f"{ORDERS}; CREATE {HOURS} KEEP 7d; CREATE {MONTHS} KEEP FOREVER", "months", "FROM RETAINED")
        for definition in HOURS, MONTHS + " KEEP FOREVER", HOURS + " KEEP 7d":
            replace(server, definition)
        wait_for(lambda: total(server, "hours") == 1, "KEEP removes the old hour")
        assert total(server, "months") == 101
        replace(server, MONTHS.replace("months", "rest") + " KEEP FOREVER FROM RETAINED")
        assert total(server, "rest") == 1


def test_a_view_refuses_what_would_group_otherwise_than_a_query() -> None:
    with Server() as server:
        define(server)
        send(server, "orders", [{"k": k, "n": 1, "ts": START} for k in "aAb"])
        for select, words in [
                ("SELECT lower(k) AS k, count(*) AS c FROM orders GROUP BY k", "write GROUP BY lower(k)"),
                ("SELECT n % 2 AS n, count(*) AS c FROM TUMBLE(orders, 1h) GROUP BY window_start, n", "GROUP BY n % 2"),
                ("SELECT count(*) AS c FROM orders GROUP BY k COLLATE NOCASE", "lower(x)"),
                ("SELECT count(DISTINCT k COLLATE NOCASE) AS c FROM orders", "lower(x)")]:
            assert words in refusal(server, f"CREATE MATERIALIZED VIEW v AS {select}")[0], select
        create(server, "v", "SELECT lower(k) AS k, count(*) AS c FROM orders GROUP BY lower(k)")
        create(server, "w", "SELECT k = 'a' COLLATE NOCASE AS is_a, count(*) AS c FROM orders GROUP BY is_a")
        assert rows(server, "v") == [["a", 2], ["b", 1]]
        assert [count for _, count in rows(server, "w")] == [1, 2]


def test_a_median_is_exact_beyond_ten_thousand_values_or_refused() -> None:
    values = [1_000_000 + 7 * i for i in range(10_051)]
    with Server() as server:
        define(server)
        create(server, "v", "SELECT median(n) AS middle FROM orders")
        send(server, "orders", [{"n": n, "ts": START} for n in values])
        assert rows(server, "v") == [[statistics.median(values)]]
        windowed = "SELECT window_start, median(n) AS middle FROM TUMBLE(orders, 1h) GROUP BY 1"
        for clause in "", " KEEP 1d":
            detail = refusal(server, f"CREATE MATERIALIZED VIEW w AS {windowed}{clause}")[0]
            assert "approx_quantile(n, 0.5)" in detail and ("parentheses" in detail) == (not clause), detail
        create(server, "w", windowed.replace("median(n)", "approx_quantile(n, 0.5)"))
        assert "approx_quantile" in refusal(server, "ALTER MATERIALIZED VIEW w ADD COLUMN m AS median(n)")[0]


def test_a_derived_table_says_what_becomes_of_a_key_that_stops_matching() -> None:
    table = "CREATE TABLE {} AS SELECT customer, k FROM orders {} PRIMARY KEY (customer) {}"
    with Server() as server:
        define(server)
        detail = refusal(server, table.format("t", "WHERE k = 'open'", ""))[0]
        assert "DELETE WHEN (k = 'open') IS NOT TRUE" in detail and "DELETE WHEN false" in detail
        server.sql(table.format("matching", "", "DELETE WHEN (k = 'open') IS NOT TRUE"))
        server.sql(table.format("last_match", "WHERE k = 'open'", "DELETE WHEN false"))
        server.sql(table.format("by_key", "WHERE customer > 1", ""))
        send(server, "orders", [{"customer": customer, "k": k, "ts": START + i}
                                for i, (customer, k) in enumerate([(1, "open"), (2, "open"), (1, "closed")])])
        assert rows(server, "matching") == rows(server, "by_key") == [[2, "open"]]
        assert rows(server, "last_match") == [[1, "open"], [2, "open"]]


def test_a_plain_view_is_replaced_with_its_copies_or_without() -> None:
    plain = "CREATE OR REPLACE VIEW big {} AS SELECT k, n FROM orders WHERE n > {}"
    with Server() as server:
        define(server)
        send(server, "orders", [{"k": "a", "n": n, "ts": START} for n in (1, 2, 4)])
        server.sql(plain.format("", 3))
        server.sql("CREATE VIEW outer_view AS SELECT * FROM big")
        create(server, "direct", "SELECT k, sum(n) AS n FROM big GROUP BY k")
        create(server, "nested", "WITH own AS (SELECT n FROM outer_view) SELECT sum(n) AS n FROM own")
        detail = refusal(server, plain.format("", 1))[0]
        assert "direct, nested" in detail and "big REBUILD AS" in detail and "big KEEP RESULTS AS" in detail
        assert "cannot be replaced" in refusal(server, plain.format("REBUILD", 1).replace("k, n", "n"))[0]
        for clause, least, wanted in ("REBUILD", 1, 6), ("KEEP RESULTS", 0, 6), ("REBUILD", 0, 7):
            server.sql(plain.format(clause, least))
            settled(server)
            assert total(server, "direct") == total(server, "nested") == wanted, (clause, least)


def test_a_rollup_that_adds_up_counts_a_backfill_of_removed_windows() -> None:
    chance = random.Random(7)
    events: list[dict[str, Any]] = []
    hours = ("MATERIALIZED VIEW hours AS SELECT window_start, k, count(*) AS events, sum(n) AS n, min(n) AS low, "
             "max(n) AS high, sum(CAST(n AS DECIMAL(9, 2))) AS exact FROM TUMBLE(orders, 1h) WHERE n <> 3 GROUP BY 1, "
             "2")
    with Server() as server:
        define(server)
        replace(server, hours + " KEEP 2h")
        create(server, "days", "SELECT k, bucket(window_start, '1d') AS day, sum(events) AS events, sum(n) AS n, "
                               "min(low) AS low, max(high) AS high, sum(exact) AS exact FROM hours WHERE k <> 'c' "
                               "GROUP BY 1, 2 KEEP FOREVER")
        create(server, "overall", "SELECT sum(n) AS n FROM days")
        for step in range(8):
            newest = START + (3 + step) * DAY
            some = [{"k": chance.choice("abc"), "n": chance.randrange(50), "ts": ts}
                    for ts in [newest] + [START + chance.randrange(6) * DAY // 2 for _ in range(12)]]
            send(server, "orders", some)
            events += some
            if step <= 5:
                wait_for(lambda: not server.sql(f"SELECT 1 FROM hours WHERE window_start < {START + 2 * DAY}"), "KEEP")
            if step == 3:
                server.kill()
                server.start()
            if step == 5:
                replace(server, hours + " KEEP 400d")
            groups: dict[tuple[str, int], list[int]] = {}
            for event in events:
                if event["k"] != "c" and event["n"] != 3:
                    groups.setdefault((event["k"], (event["ts"] - START) // DAY), []).append(event["n"])
            assert server.sql("SELECT k, events, n, low, high, CAST(exact AS INTEGER) FROM days ORDER BY k, day") == [
                [key[0], len(ns), sum(ns), min(ns), max(ns), sum(ns)] for key, ns in sorted(groups.items())], step
            assert total(server, "overall") == sum(map(sum, groups.values()))
        assert warnings_of(server, "SELECT * FROM days") == ""
        server.sql(f"DELETE FROM orders WHERE ts < {START + DAY} REBUILD")
        assert total(server, "overall") == sum(sum(ns) for (_, day), ns in groups.items() if day > 0)


def test_equal_numbers_of_a_member_are_one_group() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (j JSON, r REAL)")
        send(server, "s", [{"j": {"x": x}, "r": 2} for x in (1, 1.0, 1.5)])
        for name, term in ("member", "j ->> 'x'"), ("added", "(j ->> 'x') + 0"):
            create(server, name, f"SELECT {term} AS x, count(*) AS n FROM s GROUP BY 1")
            assert rows(server, name) == [[1, 2], [1.5, 1]], term
        create(server, "typed", "SELECT r * 2 AS x FROM s GROUP BY 1")
        assert server.sql("SELECT typeof(x) FROM typed") == [["real"]]
