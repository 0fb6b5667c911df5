"""Views that group a stream's events before a join or the clock, each against its own SELECT run as a query."""
import random
import time

from support import row_joins
from support.applying import apply, matches_its_definitions
from support.harness import Server, wait_for
from support.row_joins import check, follow_changes
from support.row_views import START, create, refusal, send
from support.stream_joins import DAY, SPELLINGS, rows, warnings_of, with_clause

SHOP = ["CREATE STREAM o (cust INTEGER, sku TEXT, amt DECIMAL(9, 2), ts TIMESTAMP, EVENT TIME ts)",
        "CREATE TABLE c (id INTEGER PRIMARY KEY, region TEXT)",
        "INSERT INTO c VALUES (1, 'north'), (2, 'north'), (3, 'south'), (4, 'west')"]
TOTALS = "SELECT c.region, sum(o.amt) AS amt FROM o JOIN c ON c.id = o.cust GROUP BY 1"
STREAMS = ("e", "f")
SOURCES = [
    f"CREATE STREAM {name} (id INTEGER, k INTEGER, n INTEGER, t TEXT, d DATE, m DECIMAL(9, 2), r REAL, j JSON, "
    "at TIMESTAMP, EVENT TIME at) PARTITIONS 2 BY id" for name in STREAMS]


def events(seed, count):
    """Returns `count` events for each stream. No two have the same time, and each REAL is a sum of powers of two."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None

    def event(number):
        return {"id": rng.randrange(5), "k": maybe(rng.randrange(4)), "n": maybe(rng.randrange(4)),
                "t": maybe(rng.choice("xy")), "d": maybe(f"2024-02-{rng.randrange(26, 29)}"),
                "m": maybe(rng.choice(["0.1", "2", "-1.25"])), "r": maybe(rng.randrange(9) / 4),
                "j": maybe({"v": rng.choice([1, 3, 3.0, 2.5, None]), "list": rng.choice([[], [1, 1], [2, 3]])}),
                "at": 1_709_000_000_000 + 3_600_000 * number + seed}
    return {name: [event(number) for number in range(count)] for name in STREAMS}


def define(server, views):
    for statement in row_joins.SOURCES + SOURCES:
        server.sql(statement)
    for name, select in views.items():
        create(server, name, select)


def change(server, seed, count):
    for name, sent in (row_joins.changes(seed, count) | events(seed, count)).items():
        send(server, name, sent)


def shop(server, *orders):
    for statement in SHOP:
        server.sql(statement)
    send(server, "o", [{"cust": cust, "amt": amt, "sku": "A", "ts": START} for cust, amt in orders])


def kept(server, view):
    """Returns how many rows and values its state has."""
    return int(str(server.sql(f"EXPLAIN VIEW {view}")).split("its steps keep ")[1].split()[0])


def follow(views):
    follow_changes(with_clause(views), define, change, lambda ask, _: check(ask, views))


def test_stream_joins_other_spellings_equal_their_queries():
    follow(SPELLINGS)


def test_stream_joins_say_which_meaning_they_have():
    with Server() as server:
        shop(server, (1, 1), (3, 2))
        create(server, "arrived", TOTALS + " SEMANTICS 11")
        said = TOTALS.replace("JOIN c", "JOIN c FOR SYSTEM_TIME AS OF PROCTIME()")
        assert warnings_of(server, f"CREATE MATERIALIZED VIEW said AS {said}") == ""
        assert warnings_of(server, f"CREATE MATERIALIZED VIEW following AS {TOTALS} FOLLOW TABLES") == ""
        server.sql("INSERT OR REPLACE INTO c VALUES (3, 'north')")
        assert rows(server, "arrived") == rows(server, "said") == [["north", 1], ["south", 2]]
        assert rows(server, "following") == [["north", 3]]
        create(server, "no_key", TOTALS.replace("c.id = o.cust", "c.region = o.sku"))
        script = matches_its_definitions(server)
        assert script.count("FOLLOW TABLES") == 2, script
        assert apply(server, script.replace("FOLLOW TABLES", ""), "--dry-run")[1] == []
        changes = apply(server, f"CREATE MATERIALIZED VIEW arrived AS {TOTALS} FOLLOW TABLES", "--dry-run")[1]
        assert [step["name"] for step in changes] == ["arrived"], changes
        assert "meaning of arrived changes" in warnings_of(
            server, f"CREATE OR REPLACE MATERIALIZED VIEW arrived AS {TOTALS} FOLLOW TABLES")
        wait_for(lambda: rows(server, "arrived") == [["north", 3]], "the new view is live")
        assert "for each value of ts" in warnings_of(
            server, "CREATE MATERIALIZED VIEW each AS SELECT o.ts, count(*) AS n FROM c, o WHERE id = cust GROUP BY 1")


def test_stream_joins_refusals_give_a_form_that_works():
    with Server() as server:
        shop(server)
        for number, select in enumerate(["SELECT sku FROM o WHERE amt > 5",
                                         "SELECT sku FROM o UNION ALL SELECT sku FROM o",
                                         "SELECT o.sku, c.region FROM o JOIN c ON c.id = o.cust",
                                         "SELECT o.sku FROM o JOIN c FOR SYSTEM_TIME AS OF PROCTIME() ON id = cust"]):
            detail, _ = refusal(server, f"CREATE MATERIALIZED VIEW v{number} AS {select}")
            server.sql(detail[detail.index("CREATE STREAM"):].split(". To run this query")[0])
        for select, words in [
                ("SELECT stddev(amt) AS s FROM c JOIN o ON id = cust", "needs each event"),
                ("SELECT last(amt) AS s FROM c JOIN o ON id = cust", "ORDER BY ts"),
                ("SELECT amt FROM c JOIN o ON id = cust ORDER BY amt LIMIT 3", "unless it groups"),
                ("SELECT count(*) AS n FROM o WHERE EXISTS (SELECT 1 FROM c WHERE id = cust)", "write o.cust"),
                ("SELECT count(*) AS n FROM o, LATERAL (SELECT * FROM c WHERE id = cust) x", "row_number()"),
                ("SELECT any(cust) AS n FROM o", "min(x)"),
                ("SELECT id FROM c UNION SELECT id FROM c UNION ALL SELECT id FROM c", "subquery"),
                ("SELECT count(*) AS n FROM c JOIN o ON id = cust SEMANTICS 6", "cannot join")]:
            assert words in refusal(server, f"CREATE MATERIALIZED VIEW v AS {select}")[0], select


def test_stream_joins_advised_forms_mean_what_was_refused():
    with Server() as server:
        shop(server, (1, 1), (3, 2), (3, 7), (9, -1))
        send(server, "o", [{"cust": 2, "sku": "#a and #b, #a", "amt": 4, "ts": START}])
        pairs = "o.amt, p.amt AS other FROM o JOIN o p ON p.cust = o.cust"
        tags = "SELECT value AS tag, count(*) AS n FROM o, json_each({}) GROUP BY 1"
        for number, (refused, words, advised, meant) in enumerate([
                (f"SELECT {pairs}", "SELECT DISTINCT", f"SELECT DISTINCT {pairs}", None),
                ("SELECT id, (SELECT count(*) FROM c d WHERE d.id > c.id) AS n FROM c", "only by =",
                 "SELECT c.id, count(d.id) AS n FROM c LEFT JOIN c d ON d.id > c.id GROUP BY 1", None),
                ("SELECT region, max(amt) AS m FROM o, LATERAL (SELECT * FROM c WHERE id = cust) x GROUP BY 1",
                 "JOIN t ON", "SELECT region, max(amt) AS m FROM o JOIN c ON id = cust GROUP BY 1",
                 "VALUES ('north', 4), ('south', 7)"),
                ("SELECT time_bucket('5', cust) AS b, count(*) AS n FROM o GROUP BY 1", "floor(x / 500.0) * 500",
                 "SELECT floor(cust / 5.0) * 5 AS b, count(*) AS n FROM o GROUP BY 1", "VALUES (0, 4), (5, 1)"),
                (tags.format("regexp_matches(sku, '#[a-z]+', 'g')"), "json_each(regexp_extract_all(",
                 tags.format("regexp_extract_all(sku, '#[a-z]+')"), "VALUES ('#a', 2), ('#b', 1)")]):
            assert words in refusal(server, f"CREATE MATERIALIZED VIEW v AS {refused}")[0], refused
            create(server, f"v{number}", advised)
            assert sorted(rows(server, f"v{number}")) == sorted(server.sql(meant or refused)), advised
        assert server.sql("SELECT json_array_length(regexp_extract_all('ab', 'x*')), regexp_extract_all(NULL, 'a'), "
                          "json_array_length(regexp_extract_all('', 'a'))") == [[3, None, 0]]


def test_stream_joins_keep_groups_and_not_events():
    with Server() as server:
        shop(server, (1, 1), (3, 2))
        now = int(time.time() * 1000)
        create(server, "top", "SELECT region, sum(amt * id) AS amt FROM c JOIN o ON id = cust GROUP BY 1 "
                              "ORDER BY 2 DESC LIMIT 10")
        create(server, "recent", "SELECT sku, ts::date AS day, sum(amt) AS amt FROM o "
                                 "WHERE ts::date > current_date - 30 GROUP BY 1, 2")

        def state_after(count):
            send(server, "o", [{"cust": 1 + 2 * (i % 2), "amt": i, "sku": "A", "ts": now - i % 2 * DAY - i % 2}
                               for i in range(count)] + [{"cust": 1, "amt": 1, "ts": now - (40 + count) * DAY}])
            return kept(server, "top"), kept(server, "recent")
        assert state_after(2) == state_after(500) != (0, 0)


def test_stream_joins_delete_erases_the_groups_that_the_planner_added():
    with Server() as server:
        shop(server, (1, 1), (2, 10), (3, 100))
        create(server, "totals", TOTALS + " FOLLOW TABLES")
        create(server, "by_id", "SELECT c.id AS cust, count(o.amt) AS n FROM c LEFT JOIN o ON o.cust = c.id GROUP BY 1")
        send(server, "raw", [{"user": {"id": 2}}, {"user": {"id": 3}}])
        create(server, "members", "SELECT region, count(*) AS n FROM c JOIN raw ON raw.user.id = c.id GROUP BY 1")
        assert "not reached" not in str(server.sql("EXPLAIN DELETE FROM o WHERE cust = 2 CASCADE")[:3])
        answer = {row[0]: row[2:] for row in server.sql("DELETE FROM o WHERE cust = 2 CASCADE")}
        assert answer["totals"][0] == 1, answer
        assert rows(server, "totals") == [["north", 1], ["south", 100]]
        assert rows(server, "by_id") == [[1, 1], [2, 0], [3, 1], [4, 0]]
        answer = {row[0]: row[2:] for row in server.sql("DELETE FROM o WHERE cust = 1 AND sku IS NOT NULL CASCADE")}
        assert answer["totals"][1].startswith("not reached"), answer
        server.sql("DELETE FROM raw WHERE user.id = 3 CASCADE")
        server.sql("DELETE FROM c WHERE id = 3 KEEP RESULTS")
        server.kill()
        server.start()
        assert rows(server, "members") == rows(server, "totals") == [["north", 1]]


def test_stream_joins_count_expired_events_and_follow_renamed_columns():
    with Server() as server:
        shop(server, (1, 1), (3, 2))
        create(server, "totals", TOTALS + " FOLLOW TABLES")
        server.sql("ALTER STREAM o RENAME COLUMN cust TO buyer")
        server.sql("ALTER TABLE c RENAME COLUMN region TO area")
        server.sql("ALTER STREAM o RETAIN 1ms")
        wait_for(lambda: server.sql("SELECT count(*) FROM o") == [[0]], "the events expire")
        server.kill()
        server.start()
        server.sql("INSERT OR REPLACE INTO c VALUES (3, 'north')")
        assert rows(server, "totals") == [["north", 3]]


WHOLE_UNITS = [
    "ts >= current_date", "ts > current_date - 1", "ts < current_date", "ts <= current_date - INTERVAL '1 day'",
    "ts::date = current_date", "ts::date > current_date - 30", "ts >= date_trunc('month', now())",
    "ts BETWEEN date_trunc('month', current_date) - INTERVAL '1 month' AND date_trunc('month', now())",
    "fine > now()::date", "fine <= today()", "day >= date_trunc('week', now() - 7d)",
    "date_trunc('day', ts) > now() - 3d",
    "ts >= date_trunc('day', now(), 'Pacific/Auckland')", "ts < date_trunc('month', now(), 'America/New_York')",
    "j ->> 'at' >= current_date AND k > 0"]


def test_stream_joins_whole_days_and_months_equal_their_queries():
    with Server() as server:
        columns = "k INTEGER, ts TIMESTAMP, fine TIMESTAMP(6), day DATE, j JSON"
        server.sql(f"CREATE STREAM s ({columns})")
        server.sql(f"CREATE TABLE t (id INTEGER PRIMARY KEY, {columns})")
        starts = server.sql(
            "SELECT epoch_ms(date_trunc('day', now())), epoch_ms(date_trunc('month', now())), "
            "epoch_ms(date_trunc('month', now()) - INTERVAL '1 month'), epoch_ms(date_trunc('week', now())), "
            "epoch_ms(date_trunc('day', now(), 'Pacific/Auckland')), "
            "epoch_ms(date_trunc('month', now(), 'America/New_York'))")[0]
        times = [start + days * DAY + ms for start in starts for days in (-30, -7, -1, 0, 1) for ms in (-1, 0, 1)]
        texts = [time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ms // 1000)) + f".{ms % 1000:03}" for ms in times]
        events = [{"id": i, "k": i % 2, "ts": text + "Z", "fine": f"{text}00{i % 2}Z", "day": text[:10],
                   "j": {"at": text + "Z"}} for i, text in enumerate(texts)] + [{"id": -1}]
        views = {}
        for i, condition in enumerate(WHOLE_UNITS):
            views[f"s{i}"] = f"SELECT k, count(*), min(ts), max(ts) FROM s WHERE {condition} GROUP BY k"
            views[f"t{i}"] = f"SELECT id FROM t WHERE {condition}"
        for name, select in views.items():
            create(server, name, select)
        send(server, "s", events)
        send(server, "t", events)
        assert check(server.sql, views) == len(views)


def test_stream_joins_groups_leave_with_the_clock():
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, ts TIMESTAMP)")
        create(server, "v", "SELECT k, max(ts) AS ts FROM s WHERE ts >= date_trunc('second', now()) - 2s GROUP BY k")
        server.sql("INSERT INTO s VALUES (1, now()), (2, now() + 1h)")
        assert [2] in server.sql("SELECT k FROM v")
        wait_for(lambda: server.sql("SELECT k FROM v") == [[2]], "the first group leaves")
        server.sql("INSERT INTO s VALUES (3, now() - 1h)")
        create(server, "second", "SELECT k, max(ts) AS ts FROM s WHERE k = 2 "
                                 "AND ts >= date_trunc('second', now()) - 2s GROUP BY k")
        assert kept(server, "v") == kept(server, "second")


def test_stream_joins_a_condition_on_the_raw_time_names_its_limit():
    with Server() as server:
        shop(server)
        said = warnings_of(server, "CREATE MATERIALIZED VIEW v AS SELECT sku, sum(amt) AS amt FROM o "
                                   "WHERE ts > now() - INTERVAL '30 days' GROUP BY 1")
        assert "about 16 events a second" in said and said.endswith("WHERE ts::date > current_date - 30"), said
        assert warnings_of(server, "CREATE MATERIALIZED VIEW w AS SELECT sku, sum(amt) AS amt FROM o "
                                   "WHERE ts::date > current_date - 30 GROUP BY 1") == ""
        send(server, "raw", [{"level": 1, "at": START}])
        wait_for(lambda: server.sql("SELECT 1 FROM sys.fields WHERE stream = 'raw'"), "the members are sampled")
        assert "tier" in warnings_of(server, "CREATE MATERIALIZED VIEW x AS SELECT tier, count(*) AS n FROM raw "
                                             "WHERE at > now() - 1m GROUP BY 1")
