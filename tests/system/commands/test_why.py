"""`weir why` and EXPLAIN EVENTS: what they say of an event, to whom, and on which node."""
import json
import re
from pathlib import Path

import pytest

from support import keys, postgres
from support.databases import LogicalPostgres
from support.harness import Server, problem, wait_for, wait_live
from support.sinks import connections
from support.targets import becomes
from support.three_nodes import Cluster
from support.three_shards import three_shards

SHOP = Path(__file__).parents[3] / "examples/pipeline/shop.sql"
NOON = "2024-03-05T12:00:00Z"


def why(server, *words):
    """By relation, the outcome and the detail."""
    done = server.cli("why", *words, "-n", "1", "--timeout", "60s", "-o", "json")
    assert done.returncode in (0, 5), done.stderr
    return {row["relation"]: f"{row['outcome']}: {row['detail']}" for row in json.loads(done.stdout)}


def says(server, words, **patterns):
    """Waits, because a follower or a sink may be behind."""
    def mismatches():
        answer = why(server, *words.split())
        return {name: answer.get(name) for name in patterns if not re.match(patterns[name], answer.get(name, ""))}
    becomes(mismatches, {}, words)


def send(server, stream, *events):
    server.post(stream, "\n".join(map(json.dumps, events)))


def create(server, *statements):
    for statement in statements:
        server.sql(statement)
    becomes(lambda: server.sql("SELECT name FROM sys.views WHERE state <> 'live'"), [], "the builds")


@pytest.mark.costly
def test_why_names_five_mistakes_in_the_example_pipeline_on_any_node():
    text = re.sub(r"--.*| SCHEMA 'orders-value'", "", SHOP.read_text())
    shop = [one for one in text.split(";") if one.strip() and not re.search(r"mongodb|redis|lake|ALERT", one)]
    with LogicalPostgres() as database, Cluster(connections(postgres={"url": database.url})) as cluster:
        database.rows("CREATE TABLE customers (id int PRIMARY KEY, country text);"
                      "INSERT INTO customers VALUES (1, 'DE'), (2, 'de'), (3, 'Germany');"
                      "CREATE TABLE countries (code text PRIMARY KEY, region text);"
                      "INSERT INTO countries VALUES ('DE', 'east');"
                      "CREATE TABLE revenue (window_start timestamptz, country varchar(2), orders bigint, "
                      "cents bigint, PRIMARY KEY (window_start, country))")
        cluster.start()
        leader = cluster.leader()
        create(leader, *shop, "CREATE STREAM german AS SELECT * FROM sales WHERE country = 'DE'",
               "CREATE MATERIALIZED VIEW closed AS SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1m) "
               "GROUP BY window_start EMIT FINAL", "CREATE SINK export FROM german INTO postgres('german')")
        becomes(lambda: leader.sql("SELECT count(*) FROM customers"), [[3]], "the mirror")
        send(leader, "orders", *({"id": f"o{n}", "customer_id": n, "cents": 100, "ts": NOON} for n in (1, 2, 3, 4)),
             {"id": "o5", "customer_id": 1, "cents": "1,50", "ts": NOON})
        database.rows("INSERT INTO customers VALUES (4, 'DE')")
        becomes(lambda: leader.sql("SELECT count(*) FROM customers"), [[4]], "the late customer")
        send(leader, "orders", {"id": "o6", "customer_id": 1, "cents": 1, "ts": "2024-03-05T13:00:00Z"})
        leader.sql("FLUSH closed")
        send(leader, "orders", {"id": "o7", "customer_id": 1, "cents": 1, "ts": NOON})
        says(leader, "orders o1", export="delivered")
        for node in cluster.nodes:
            says(node, "orders o1", revenue_1m=r"counted: row \('2024-03-05T12:00:.*, 'DE'\), whose orders is now 2",
                 revenue="row found", revenue_by_region="not explained", revenue_to_postgres="unknown")
            says(node, "orders o2", german="filtered: country = 'DE' is false: country is 'de'")
            says(node, "orders o3", revenue_to_postgres="refused: .*too long.*weir sink resend revenue_to_postgres")
            says(node, "orders o4", sales="stored: .*no partner, because customers got id 4 only .* later")
            says(node, "orders o5", orders="dead letter: .*cents")
            says(node, "orders o7", closed="late", revenue_1m="counted")


def test_why_goes_by_the_row_that_a_table_had_when_the_event_arrived():
    with Server() as server:
        create(server, "CREATE STREAM s (id INTEGER, who INTEGER, DEDUP KEY (id) WITHIN 1d)",
               "CREATE TABLE t (id INTEGER PRIMARY KEY, tier TEXT)", "INSERT INTO t VALUES (1, 'tin'), (2, 'gold')",
               "CREATE STREAM gold AS SELECT s.id FROM s JOIN t ON t.id = s.who AND t.tier = 'gold'",
               "CREATE MATERIALIZED VIEW tiers AS SELECT t.tier, count(*) AS n FROM s "
               "JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON t.id = s.who GROUP BY 1")
        send(server, "s", *({"id": n, "who": n} for n in (1, 2, 3, 4)), {"id": 5})
        send(server, "t", {"id": 1, "tier": "gold"}, {"id": 2, "_deleted": True}, {"id": 3, "tier": "gold"})
        says(server, "s 1", gold="no partner: for its row in t, t.tier = 'gold' is false: t.tier is 'tin'",
             tiers=r"counted: row \('tin'\)")
        says(server, "s 2", gold="stored", tiers=r"counted: row \('gold'\)")
        says(server, "s 3", gold="no partner: t got id 3 only", tiers="no partner: t got id 3 only")
        says(server, "s 4", gold="no partner: t has no row with id 4$")
        says(server, "s 5", gold="no partner: s.who is NULL")
        send(server, "s", {"id": 6, "who": 77})
        says(server, "s --search 77", s="stored")
        says(server, "s who:77", s="stored")
        for absent in ("s", "77"), ("t", "tin"):
            done = server.cli("why", *absent)
            assert done.returncode == 5 and b"not found" in done.stdout and b"add --search" in done.stderr, done
        says(server, "t 2", t="stored: .*no row with its key now", gold="not explained")
        create(server, "CREATE STREAM newer AS SELECT s.id FROM s JOIN t ON t.id = s.who")
        says(server, "s 2", newer="no partner: t has no row with id 2")
        says(server, "s 3", newer="stored")


def test_why_says_what_holds_an_event_back_and_what_it_cannot_know():
    with Server() as server:
        create(server, "CREATE STREAM s (id INTEGER, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1",
               "CREATE STREAM copied AS SELECT id FROM s",
               "CREATE STREAM squares AS SELECT n * n AS square FROM s WHERE n <> 3",
               "CREATE MATERIALIZED VIEW big AS SELECT id, sum(n) AS n FROM s GROUP BY id HAVING sum(n) > 2",
               "CREATE MATERIALIZED VIEW brief AS SELECT window_start, count(*) FROM TUMBLE(s, 1m) GROUP BY 1 KEEP 1h",
               "CREATE MATERIALIZED VIEW nightly AS SELECT count(*) AS n FROM s REFRESH EVERY 1d",
               "REFRESH MATERIALIZED VIEW nightly")
        send(server, "s", *({"id": number, "n": n, "ts": NOON} for number, n in enumerate((2, 3, 4))))
        send(server, "s", {"id": 3, "n": 2 ** 62, "ts": "2024-03-06T12:00:00Z"})
        create(server, "CREATE STREAM later AS SELECT * FROM s FROM NOW", "DELETE FROM copied WHERE id = 0")
        says(server, "s 0:0", big=r"no row: .*HAVING sum\(n\) > 2", brief="no row: .*KEEP 1h",
             later="not reached: .*NOW", nightly="not reached: .*REFRESH", copied="unknown: .*deleted")
        says(server, "s 0:1", squares="filtered: n <> 3 is false: n is 3; other events")
        says(server, "s 0:2", squares="stored: 0:1 .*by its order")
        says(server, "s 0:3", squares="dead letter: .*64 bits")
        says(server, "s id:9", s="not found: .*the oldest stored event arrived at")
        server.sql("CREATE OR REPLACE STREAM copied AS SELECT id, n FROM s WHERE n > 9 FROM NOW")
        says(server, "s 0:1", copied="stored: 0:1")
        says(server, "s 0:0", copied="unknown: .*its definition has changed since.*as of now, n > 9 is false")

        def applied_after(statement):
            return json.loads(server.sql_answer(statement)[2])["applied_index"]
        wait_for(lambda: len(set(map(applied_after, ["SELECT 1", "EXPLAIN EVENTS FROM s", "SELECT 1"]))) == 1,
                 "an explanation during which nothing is logged")
        assert [row[6][:3] for row in server.sql("EXPLAIN EVENTS FROM s LIMIT 2") if row[1] == 0] == ["0:3", "0:2"]
        assert server.cli("why", "s", "nothing").returncode == 5
        tree = server.cli("why", "s", "0:2").stdout.decode()
        assert re.search(r"\n  big +counted +recomputed +row \(2\), whose n is now 4\n", tree), tree
        assert problem(server.sql_answer("EXPLAIN EVENTS FROM s WHERE nope = 1"))[2] == 28
        for rest, status in ("big", 400), ("nope", 404), ("s LIMIT 21", 400):
            assert server.sql_answer(f"EXPLAIN EVENTS FROM {rest}")[0] == status, rest


def test_why_tests_the_conditions_of_every_kind_of_view():
    with Server() as server:
        paid = "FROM s WHERE status = 'paid'"
        create(server, "CREATE STREAM s (id TEXT, status TEXT, shop INTEGER, ts TIMESTAMP, EVENT TIME ts, "
                       "DEDUP KEY (id) WITHIN 1d) PARTITIONS 1",
               "CREATE STREAM p (id TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1",
               "CREATE TABLE shops (id INTEGER PRIMARY KEY)", "INSERT INTO shops VALUES (1)",
               f"CREATE MATERIALIZED VIEW top AS SELECT shop, count(*) AS n {paid} GROUP BY 1 ORDER BY 2 DESC LIMIT 10",
               f"CREATE MATERIALIZED VIEW hour AS SELECT shop, count(*) AS n {paid} AND ts > now() - 1h GROUP BY 1",
               f"CREATE MATERIALIZED VIEW once AS SELECT DISTINCT shop {paid}",
               f"CREATE MATERIALIZED VIEW daily AS SELECT count(*) AS n {paid} REFRESH EVERY 1d",
               f"CREATE MATERIALIZED VIEW either AS SELECT shop {paid} UNION SELECT shop FROM s WHERE shop > 0",
               "CREATE MATERIALIZED VIEW known AS SELECT s.status, count(*) AS n FROM s JOIN shops "
               "ON shops.id = s.shop GROUP BY 1 FOLLOW TABLES",
               "CREATE MATERIALIZED VIEW closed AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY 1 "
               "LATENESS 1m",
               "CREATE STREAM unpaid AS SELECT s.id FROM s LEFT JOIN p ON p.id = s.id "
               "AND p.ts BETWEEN s.ts AND s.ts + 1h WHERE p.id IS NULL LATENESS 10m")
        send(server, "s", {"id": "a", "status": "paid", "shop": 1, "ts": NOON},
             {"id": "12:7", "status": "open", "shop": 1, "ts": NOON},
             {"id": "c", "status": "paid", "shop": 2, "ts": "2024-03-07T12:00:00Z"})
        send(server, "p", {"id": "a", "ts": NOON}, {"id": "12:7", "ts": "2024-03-05T18:00:00Z"})
        dropped = "filtered: status = 'paid' is false: status is 'open'"
        says(server, "s 12:7", top=dropped, hour=dropped, once=dropped, daily=dropped, either="(?!filtered)")
        says(server, "s a", top="row found", hour="filtered: ts > now", once="row found", known="row found")
        says(server, "s c", known="no partner")
        says(server, "p 0:0", unpaid="filtered: p.id IS NULL is false")
        says(server, "p 0:1", unpaid="no partner")
        send(server, "s", {"id": "d", "status": "paid", "shop": 1, "ts": NOON})
        says(server, "s d", closed="late")
        server.sql("DELETE FROM closed_late WHERE true")
        says(server, "s d", closed="unknown: it may have been late")


def test_why_tests_aliases_outer_queries_and_partners():
    with Server() as server:
        top = "GROUP BY 1 ORDER BY 2 DESC LIMIT 5"
        views = {
            "aliased": f"SELECT upper(status) AS st, count(*) AS n FROM s WHERE st = 'PAID' {top}",
            "around": f"SELECT shop, count(*) AS n FROM (SELECT shop, status FROM s) x WHERE x.status = 'paid' {top}",
            "common": "WITH w AS (SELECT shop, upper(status) AS st FROM s) "
                      f"SELECT shop, count(*) AS n FROM (SELECT * FROM w) WHERE st = 'PAID' {top}",
            "twice": "WITH w AS (SELECT shop, status FROM s) SELECT shop FROM w WHERE status = 'paid' "
                     "UNION SELECT shop FROM w",
            "total": "SELECT n FROM (SELECT count(*) AS n FROM s) x WHERE n > 1 REFRESH EVERY 1d",
            "gold": f"SELECT c.tier, count(*) AS n FROM s JOIN shops c ON c.id = s.shop WHERE c.tier = 'gold' {top}"}
        create(server, "CREATE STREAM s (id TEXT, status TEXT, shop INTEGER, DEDUP KEY (id) WITHIN 1d) PARTITIONS 1",
               "CREATE TABLE shops (id INTEGER PRIMARY KEY, tier TEXT)",
               "INSERT INTO shops VALUES (1, 'gold'), (2, 'tin')",
               *(f"CREATE MATERIALIZED VIEW {name} AS {query}" for name, query in views.items()))
        send(server, "s", {"id": "a", "status": "paid", "shop": 1}, {"id": "b", "status": "open", "shop": 2})
        says(server, "s a", **dict.fromkeys(views, "(?!filtered|no partner)"))
        says(server, "s b", aliased="filtered: .*status is 'open'", around="filtered: x.status = 'paid' is false",
             common="filtered: st = 'PAID' is false: st is 'OPEN'", twice="(?!filtered)", total="(?!filtered)",
             gold="filtered: c.tier = 'gold' is false: c.tier is 'tin'")


def test_why_does_not_take_another_event_for_this_one_after_a_change():
    with Server() as server:
        create(server, "CREATE STREAM s (id INTEGER, k TEXT, n INTEGER) PARTITIONS 1",
               "CREATE STREAM wider AS SELECT k FROM s WHERE id > 1", "CREATE STREAM keys AS SELECT k FROM s",
               "CREATE STREAM other AS SELECT id FROM s", "CREATE STREAM copied AS SELECT id, n FROM s",
               "CREATE MATERIALIZED VIEW totals AS SELECT k, count(*) AS c FROM s GROUP BY k",
               "CREATE MATERIALIZED VIEW positive AS SELECT count(*) AS c FROM s WHERE n > 0",
               "CREATE MATERIALIZED VIEW by_n AS SELECT n, count(*) AS c FROM s GROUP BY n")
        send(server, "s", {"id": 1, "k": "x", "n": 5}, {"id": 2, "k": "x", "amount": 5}, {"id": 3, "k": "y"})
        send(server, "s", {"id": 4, "k": "z", "n": 7})
        create(server, "CREATE OR REPLACE STREAM wider AS SELECT k, id FROM s WHERE id > 1 FROM NOW",
               "CREATE OR REPLACE STREAM other AS SELECT n AS id FROM s FROM NOW",
               "ALTER STREAM s ALTER COLUMN n ADD FROM '$.amount'")
        says(server, "s 0:0", wider="unknown", positive="counted", by_n="counted", copied="stored: 0:0")
        says(server, "s 0:1", positive="unknown: the path from which n", by_n="unknown", copied="stored: 0:1")
        says(server, "s 0:2", wider="stored: 0:1", positive="filtered", totals="counted")
        says(server, "s 0:3", other="stored: 0:3")

        create(server, "DELETE FROM totals WHERE k = 'x'", "DELETE FROM s WHERE id = 2 KEEP RESULTS")
        send(server, "s", {"id": 5, "k": "x"})
        says(server, "s 0:0", totals="row found: .*c is now 1; a later DELETE[^;]*$", keys="unknown: .*other events")
        says(server, "s 0:4", totals="counted", keys="stored: 0:4")


@pytest.mark.hurried
def test_why_finds_a_masked_id_and_a_row_whose_changes_have_expired():
    with Server() as server:
        create(server, "CREATE TABLE t (id INTEGER PRIMARY KEY) RETAIN 1s", "INSERT INTO t VALUES (1)",
               "CREATE STREAM s (email TEXT, DEDUP KEY (email) WITHIN 1d) MASK ('$.email' AS HASH)")
        send(server, "s", {"email": "ann@example.com"})
        says(server, "s ann@example.com", s="stored")
        says(server, "s bob@example.com", s="not found: .*mask_hash")
        becomes(lambda: server.sql('SELECT count(*) FROM "t (changes)"'), [[0]], "RETAIN 1s")
        says(server, "t 1", t="row found")
        says(server, "t 2", t="not found")
        says(server, "t 0:0", t="not found")


def test_why_compares_with_the_positions_of_sinks_and_groups():
    with LogicalPostgres() as database, Server(env=connections(db={"url": database.url})) as server:
        database.rows("CREATE TABLE out (n int CHECK (n <> 2))")
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        send(server, "s", {"n": 0})
        server.sql("CREATE SINK out FROM s INTO db('out') FROM NOW")
        send(server, "s", {"n": 1}, {"n": 2}, {"n": 3})
        says(server, "s 0:3", out="delivered")
        says(server, "s 0:0", out="not reached")
        server.sql("PAUSE SINK out")
        assert server.cli("group", "reset", "billing", "--stream", "s", "--to", "end").returncode == 0
        says(server, "s 0:1", out="delivered", billing="committed")
        says(server, "s 0:2", out="refused: .*check constraint")
        server.sql("ALTER SINK out DISCARD DEAD LETTERS")
        says(server, "s 0:2", out="unknown: .*discarded")
        server.sql("CREATE SINK stuck FROM s INTO db('nowhere.out')")
        send(server, "s", {"n": 4})
        says(server, "s 0:4", stuck="waiting", billing="not read: the group has committed offset 4")
        server.sql("RESUME SINK out FROM NOW")
        says(server, "s 0:1", out="unknown: .*may have written it before")


def test_why_tells_a_limited_key_only_how_many_readers_are_hidden():
    with Server(env=keys.keys_variable()) as server:
        ops, reader = keys.Client(server, "ops"), keys.Client(server, "shop_reader")
        for statement in ("CREATE STREAM shop_orders (id INTEGER)",
                          "CREATE TABLE secret (id INTEGER PRIMARY KEY, v TEXT)",
                          "INSERT INTO secret VALUES (1, 'secret')",
                          "CREATE STREAM secret_copy AS SELECT * FROM shop_orders",
                          "CREATE STREAM shop_secret AS SELECT s.v FROM shop_orders o JOIN secret s ON s.id = o.id",
                          "CREATE MATERIALIZED VIEW secret_count AS SELECT count(*) FROM secret_copy",
                          "CREATE STREAM shop_copy AS SELECT * FROM shop_orders", "INSERT INTO shop_orders VALUES (1)"):
            ops.sql(statement)
        becomes(lambda: ops.sql("SELECT name FROM sys.views WHERE state <> 'live'"), [], "the builds")
        assert len(ops.sql("EXPLAIN EVENTS FROM shop_orders")) == 5
        status, answer = reader.attempt("EXPLAIN EVENTS FROM shop_orders")
        assert status == 200 and "secret" not in answer, answer
        assert [row[2:5:2] for row in json.loads(answer)["rows"]] == [
            ["shop_orders", "stored"], ["shop_copy", "stored"], [None, "hidden"]]
        assert "hides 2 readers" in answer
        for text in "{}", "{}_dead_letters", "shop_orders WHERE id IN (SELECT id FROM {})":
            for hidden in "secret", "secret_count", "shop_secret":
                absent = hidden[:-1] + "x"
                status, answer = reader.attempt("EXPLAIN EVENTS FROM " + text.format(hidden))
                assert status == 404
                assert reader.attempt("EXPLAIN EVENTS FROM " + text.format(absent)) == (
                    404, answer.replace(hidden, absent))


def test_why_works_on_the_postgres_port():
    with postgres.PostgresServer() as server, postgres.connect(server.postgres) as session:
        create(server, "CREATE STREAM s (id INTEGER)", "CREATE STREAM odd AS SELECT * FROM s WHERE id % 2 = 1")
        send(server, "s", {"id": 2})
        for prepare in False, True:
            found = session.execute("EXPLAIN EVENTS FROM s WHERE id = 2", prepare=prepare).fetchall()
            assert [row[:5] for row in found] == [(1, 0, "s", "stream", "stored"), (1, 1, "odd", "stream", "filtered")]


def test_why_follows_a_stream_of_another_shard():
    with three_shards() as (_, nodes):
        wait_live(nodes[1], "v1")
        for node in nodes:
            says(node, "s1 e4", s1="stored", v1=r"counted: row \('g1'\), whose events is now 10")
