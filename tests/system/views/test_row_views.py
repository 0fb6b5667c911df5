"""Views over tables and views, top-N, and joins that follow both sides, each against its own SELECT run as a query."""
import random

import pytest

from support.harness import Server, wait_for
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.row_views import START, create, refusal, send
from support.targets import Receiver, becomes, settings
from support.three_nodes import Cluster

SOURCES = [
    "CREATE TABLE items (id INTEGER PRIMARY KEY, kind TEXT, qty INTEGER, price REAL, owner INTEGER, at TIMESTAMP)",
    "CREATE STREAM edits (op TEXT, after JSON) PARTITIONS 1",
    "CREATE TABLE owners AS SELECT after ->> 'id' AS id, after ->> 'tier' AS tier, after ->> 'score' AS score "
    "FROM edits PRIMARY KEY (id) DELETE WHEN op = 'd'",
    "CREATE STREAM sales (n INTEGER, item INTEGER, qty INTEGER, payload JSON FROM '$', ts TIMESTAMP, EVENT TIME ts) "
    "PARTITIONS 2 BY n",
    "CREATE MATERIALIZED VIEW sold AS SELECT window_start, item, sum(qty) AS qty, count(*) AS n "
    "FROM TUMBLE(sales, 10s) GROUP BY 1, 2 HAVING sum(qty) % 4 <> 0 LATENESS 5s",
    "CREATE MATERIALIZED VIEW visits AS SELECT window_start, item, count(*) AS n FROM SESSION(sales, 4s) GROUP BY 1, 2"]
# A view leaves out what stands in {braces}: how ties are broken, which a query has to say.
VIEWS = {
    "open": "SELECT * FROM items WHERE qty > 3",
    "kinds": "SELECT DISTINCT kind, qty > 4 AS many FROM Open",
    "total": "SELECT count(*) AS n, sum(price) AS price, max(at) AS latest FROM items WHERE kind = 'a'",
    "by_kind": "SELECT kind, count(*) AS n, count(qty) AS known, sum(qty) AS qty, sum(price) AS price, "
               "avg(price) AS mean, min(price) AS low, max(qty) AS high, count(DISTINCT owner) AS owners, "
               "median(qty) AS middle, percentile_disc(price, 0.9) AS p90, round(stddev(price), 6) AS spread, "
               "arg_max(id, price + id / 1e6) AS best, last(qty ORDER BY id) AS latest, "
               "last(qty) AS newest, "
               "string_agg(owner, '+' ORDER BY qty DESC{, id}) AS list, array_agg(qty ORDER BY id) || '' AS qtys, "
               "sum(qty) FILTER (WHERE price > 50) AS dear FROM items GROUP BY kind HAVING count(*) > 1",
    "hourly": "SELECT bucket(window_start, '1m') AS minute, sum(qty) AS qty, max(n) AS n FROM sold GROUP BY 1",
    "lengths": "SELECT n, count(*) AS sessions FROM visits GROUP BY n",
    "cheapest": "SELECT id, price FROM items ORDER BY price NULLS LAST, kind DESC{, id} LIMIT 4",
    "edited": "SELECT after.tier, max(after.score) AS score FROM (SELECT * FROM edits) GROUP BY 1",
    "scores": "SELECT id, score FROM owners ORDER BY score DESC{, id} LIMIT 3",
    "ranked": "SELECT * FROM (SELECT kind, id, row_number() OVER (PARTITION BY kind ORDER BY qty DESC{, id}) AS place "
              "FROM items) WHERE place <= 3",
    "best_sold": "SELECT window_start, item FROM sold "
                 "QUALIFY row_number() OVER (PARTITION BY window_start ORDER BY qty DESC{, item}) = 1",
    "reranked": "SELECT id, row_number() OVER (ORDER BY place DESC, id) AS place FROM ranked QUALIFY place <= 2",
    "largest": "SELECT n, qty FROM sales ORDER BY qty DESC{, ts, _partition, _offset} LIMIT 5",
    "latest": "SELECT item, n, note FROM (SELECT item, n, note, row_number() OVER (PARTITION BY item ORDER BY n DESC) "
              "AS r FROM sales) s WHERE s.r < 3",
    "owned": "SELECT i.id, i.qty, o.tier FROM items i JOIN owners o ON o.id = i.owner AND o.score > 1",
    "maybe": "SELECT i.id, o.tier, p.kind FROM items i LEFT JOIN owners o ON i.owner = o.id AND o.score < i.qty "
             "LEFT JOIN items p ON p.id = i.id + 1",
    "tiers": "SELECT tier, sum(qty) AS qty FROM owned GROUP BY tier ORDER BY 2 DESC{, tier} LIMIT 2",
    "shares": "WITH each_item AS (SELECT item, sum(qty) AS qty, min(qty) AS low FROM sales GROUP BY item), "
              "everything AS (SELECT sum(qty) AS qty FROM each_item) "
              "SELECT e.item, low, 100.0 * e.qty / a.qty AS share FROM each_item e, everything a",
    "hot": "SELECT s.window_start, s.item FROM sold s JOIN (SELECT window_start, max(qty) AS qty FROM sold GROUP BY 1)"
           " m ON m.window_start = s.window_start AND s.qty >= m.qty",
}
WINDOWED = "SELECT window_start, item, count(*) AS n FROM TUMBLE(sales, 20s) GROUP BY 1, 2 ORDER BY n DESC LIMIT 6"
BUCKETED = "SELECT bucket(ts, '20s'), item, count(*) AS n FROM sales GROUP BY 1, 2 ORDER BY n DESC, 1, 2 LIMIT 6"


def create_views(server, suffix=""):
    for name, select in VIEWS.items():
        create(server, name + suffix, "".join(part.split("}")[-1] for part in select.split("{")))
    create(server, "windowed" + suffix, WINDOWED)


def random_changes(seed, count=150):
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None
    return {
        "items": [{"id": rng.randrange(30), "kind": maybe(rng.choice("abc")), "qty": maybe(rng.randrange(9)),
                   "price": maybe(rng.randrange(999) / 10), "owner": maybe(rng.randrange(14)),
                   "at": START + 1000 * rng.randrange(99), "_deleted": rng.random() < 0.25} for _ in range(count)],
        "edits": [{"op": rng.choice("uuud"), "after": {"id": rng.randrange(12), "tier": rng.choice("xyz"),
                                                       "score": rng.randrange(6)}} for _ in range(count)],
        "sales": [{"n": n, "item": rng.randrange(6), "qty": rng.randrange(1, 9), "note": f"#{n}",
                   "ts": START + 1000 * (n - rng.randrange(9))} for n in range(count)]}


def check_views(ask, suffix=""):
    for name, select in [*VIEWS.items(), ("windowed", BUCKETED)]:
        got, wanted = ask(f"SELECT * FROM {name}{suffix}"), ask(select.replace("{", "").replace("}", ""))
        assert sorted(got, key=repr) == sorted(wanted, key=repr), (name, got, wanted)


def test_row_views_equal_their_queries_for_any_request_size_over_kills_and_when_created_later():
    for size in (6, 75):
        changes = random_changes(size)
        with Server() as server:
            for statement in SOURCES:
                server.sql(statement)
            create_views(server)
            check_views(server.sql)
            for i, at in enumerate(range(0, 150, size)):
                for stream in changes:
                    send(server, stream, changes[stream][at:at + size])
                if i == (8 if size == 6 else 0):
                    create_views(server, "_later")
                    server.kill()
                    server.start()
                if i == 16:
                    server.stop()
                    server.start()
                if i % 8 == 1:
                    check_views(server.sql)
            check_views(server.sql)
            check_views(server.sql, "_later")
            assert server.sql("SELECT name FROM sys.views WHERE rows = 0 OR state <> 'live'") == []
            server.stop()
            doctor = server.cli("doctor", "--data", server.data + "/d")
            assert doctor.returncode == 0 and b"not compared" not in doctor.stdout, doctor.stdout + doctor.stderr


@pytest.mark.costly
def test_row_views_are_the_same_on_three_nodes_over_a_leader_change():
    changes = random_changes(3)
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        for statement in SOURCES:
            follower.sql(statement)
        for stream in changes:
            send(leader, stream, changes[stream][:50])
        create_views(follower)
        for stream in changes:
            send(leader, stream, changes[stream][50:100])
        leader.kill()
        cluster.start()
        for stream in changes:
            send(follower, stream, changes[stream][100:])
        check_views(cluster.same_rows)


def test_row_views_a_stream_joins_a_view_as_it_is_and_readers_follow_keep():
    with Server() as server:
        server.sql("CREATE STREAM hits (k TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 0) PARTITIONS 1")
        server.sql("CREATE STREAM asks (n INTEGER, k TEXT, ts TIMESTAMP) PARTITIONS 1")
        create(server, "counts", "SELECT window_start, k, count(*) AS hits FROM TUMBLE(hits, 1m) GROUP BY 1, 2 KEEP 5m")
        send(server, "asks", [{"n": 1, "k": "a", "ts": START}])
        send(server, "hits", [{"k": "a", "ts": START}] * 2)
        on = "c.k = a.k AND c.window_start = bucket(a.ts, '1m')"
        create(server, "answers", f"SELECT n, hits FROM asks a LEFT JOIN counts c ON {on}", "STREAM")
        create(server, "summed", "SELECT sum(c.hits) AS hits FROM asks a "
                                 f"JOIN counts FOR SYSTEM_TIME AS OF PROCTIME() c ON {on}")
        create(server, "kept", "SELECT k, sum(hits) AS hits FROM counts GROUP BY k, window_start")
        send(server, "hits", [{"k": "a", "ts": START}])
        server.kill()
        server.start()
        send(server, "asks", [{"n": 2, "k": "a", "ts": START}, {"n": 3, "k": "b", "ts": START}])
        assert server.sql("SELECT * FROM kept") == [["a", 3]]
        send(server, "hits", [{"k": "b", "ts": START + 3_600_000}])
        wait_for(lambda: server.sql("SELECT * FROM kept") == [["b", 1]], "KEEP has removed the first window")
        send(server, "asks", [{"n": 4, "k": "a", "ts": START}])
        assert server.sql("SELECT * FROM answers ORDER BY n") == [[1, 2], [2, 3], [3, None], [4, None]]
        assert server.sql("SELECT * FROM summed") == [[5]]
        sources = server.sql("SELECT source FROM sys.lineage WHERE target = 'answers' ORDER BY 1")
        assert sources == [["asks"], ["counts"]]

        assert "is read by" in refusal(server, "DROP MATERIALIZED VIEW counts")[0]
        assert "kept reads the column" in refusal(
            server, "CREATE OR REPLACE MATERIALIZED VIEW counts AS SELECT count(*) AS n FROM hits")[0]
        server.sql("CREATE OR REPLACE MATERIALIZED VIEW kept AS SELECT max(hits) AS most FROM counts "
                   "GROUP BY window_start")
        assert server.sql("SELECT * FROM kept") == [[1]]
        plan = "\n".join(row[0] for row in server.sql("EXPLAIN VIEW kept"))
        assert "follows the rows of view counts" in plan and "rows that go are subtracted" in plan, plan
        server.sql("CREATE OR REPLACE MATERIALIZED VIEW kept AS SELECT k, max(hits) AS most FROM counts "
                   "GROUP BY k, window_start")
        assert any("groups step 2 by k, window_start;" in row[0] for row in server.sql("EXPLAIN VIEW kept"))
        server.sql("DROP MATERIALIZED VIEW counts CASCADE")
        assert server.sql("SELECT name FROM sys.views") == []


def test_row_views_refusals_say_where_why_and_what_works():
    with Server() as server:
        for statement in SOURCES:
            server.sql(statement)
        for select, where, words in [
                ("SELECT n FROM sales", "SELECT n", "CREATE STREAM"),
                ("SELECT id FROM items ORDER BY qty SEMANTICS 5", "ORDER BY", "add LIMIT"),
                ("SELECT id FROM items ORDER BY qty LIMIT 10001", "10001", "1 to 10000"),
                ("SELECT id, row_number() OVER (ORDER BY qty) AS r FROM sales", "row_number", "REFRESH EVERY"),
                ("SELECT id FROM items WINDOW w AS (ORDER BY qty) QUALIFY row_number() OVER w = 1 SEMANTICS 5",
                 "row_number", "SEMANTICS 6"),
                ("SELECT id FROM items WHERE qty > 1 kind = 'a'", "kind", "syntax error"),
                ("SELECT id, rank() OVER (ORDER BY qty) AS r FROM items SEMANTICS 5", "rank()", "row_number()"),
                ("SELECT o.id FROM owners o JOIN items i ON i.owner = o.id SEMANTICS 5", "JOIN", "add i.id = a value"),
                ("SELECT i.id FROM items i JOIN sales s ON s.item = i.id", "JOIN", "CREATE STREAM"),
                ("SELECT i.id FROM items i FULL JOIN owners o ON o.id = i.owner SEMANTICS 5", "FULL", "LEFT JOIN"),
                ("SELECT id FROM items WHERE owner IN (SELECT id FROM owners) SEMANTICS 5", "IN (", "JOIN it"),
                ("SELECT id FROM items UNION ALL SELECT n FROM sales", "SELECT n", "CREATE STREAM"),
                ("SELECT count(*) AS n FROM TUMBLE(sold, 1h) GROUP BY window_start", "TUMBLE", "name a column"),
                ("SELECT max(n) AS n FROM (SELECT count(*) AS n FROM TUMBLE(sales, 1m) GROUP BY window_start KEEP 1h)",
                 "KEEP", "create that view first"),
                ("SELECT kind, qty FROM items GROUP BY kind", "qty", "neither an aggregate"),
                ("SELECT sum(qty) + n AS x FROM sales", "n AS", "nor in GROUP BY"),
                ("SELECT percentile_cont(qty) AS x FROM sales", "qty)", "percentile_cont(x, 0.99)"),
                ("SELECT id FROM items WHERE at = now()", "now", "REFRESH EVERY"),
                ("SELECT id, nothing_here FROM items", "nothing_here", "no such column"),
                ("SELECT * FROM items i JOIN owners o ON o.id = i.owner", "SELECT", "two columns")]:
            detail, rest = refusal(server, "CREATE MATERIALIZED VIEW v AS " + select)
            assert words in detail and rest.startswith(where), (select, detail, rest)
        assert "MATERIALIZED VIEW" in refusal(server, "CREATE STREAM s AS SELECT * FROM sold")[0]
        create(server, "open", "SELECT * FROM items WHERE qty > 0")
        assert "open" in refusal(server, "DROP TABLE items")[0]
        filtered = "CREATE TABLE t AS SELECT item, qty FROM sales WHERE qty > 1 PRIMARY KEY (item)"
        assert "DELETE WHEN (qty > 1) IS NOT TRUE" in refusal(server, filtered)[0]


def test_row_views_reach_tails_sinks_and_alerts():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        server.sql("CREATE TABLE t (g INTEGER PRIMARY KEY, events INTEGER)")
        create(server, "v", "SELECT events, g FROM t ORDER BY events DESC LIMIT 2")
        server.sql("CREATE SINK out FROM v INTO hook")
        server.sql("CREATE ALERT high AS SELECT g FROM v WHERE events > 8 EVERY 1s")
        send(server, "t", [{"g": g, "events": g} for g in (1, 2, 3)])
        becomes(hook.counts, {2: 2, 3: 3}, "the first two")
        tail = Tail(server, "/v1/views/v/tail")
        tail.until_live()
        send(server, "t", [{"g": 1, "events": 8}, {"g": 1, "events": 9}])
        assert [tail.next()[1]["row"] for _ in range(2)] == [{"events": 9, "g": 1}, None]
        becomes(hook.counts, {1: 9, 3: 3}, "one has left")
        wait_for(lambda: server.sql("SELECT state FROM sys.alerts WHERE name = 'high'") == [["firing"]], "it fires")


def test_row_views_a_limited_key_needs_all_that_they_come_from():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for statement in ("TABLE shop_t (id TEXT PRIMARY KEY)", "TABLE secret (id TEXT PRIMARY KEY)",
                          "MATERIALIZED VIEW shop_own AS SELECT * FROM shop_t",
                          "MATERIALIZED VIEW shop_mixed AS SELECT a.id FROM shop_own a JOIN secret b ON b.id = a.id",
                          "MATERIALIZED VIEW shop_chain AS SELECT count(*) AS n FROM shop_mixed"):
            ops.sql("CREATE " + statement)
        shop.sql("CREATE MATERIALIZED VIEW shop_n AS WITH secret AS (SELECT * FROM shop_own) SELECT * FROM secret")
        assert shop.sql("SELECT name FROM sys.views ORDER BY 1") == [["shop_n"], ["shop_own"], ["shop_t"]]
        for statement in ("SELECT * FROM shop_chain", "DROP MATERIALIZED VIEW shop_own CASCADE",
                          "CREATE OR REPLACE MATERIALIZED VIEW shop_own AS SELECT 1 AS n FROM shop_t",
                          "CREATE MATERIALIZED VIEW shop_x AS SELECT * FROM shop_chain",
                          "CREATE MATERIALIZED VIEW shop_x AS WITH secret AS (SELECT * FROM secret) "
                          "SELECT * FROM secret"):
            status, answer = shop.attempt(statement)
            assert status in (400, 403, 404) and "shop_mixed" not in answer, (statement, answer)
        assert shop.ask("GET", "/v1/views/shop_chain/tail")[0] == 404
