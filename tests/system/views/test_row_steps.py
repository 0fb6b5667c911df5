"""Window functions, UNION ALL, json_each and the clock in views, each against its own SELECT run as a query."""
import pytest

from support import row_joins
from support.harness import Server, wait_for, wait_live
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.row_steps import HOUR, change, define, now_ms, warnings_of
from support.row_views import create, refusal, send
from support.targets import Receiver, becomes, settings
from support.three_nodes import Cluster

# Forms that the grammar in laws/ does not make.
SPELLINGS = {
    "named": "SELECT id, rank() OVER w AS r, sum(m) OVER (p ORDER BY id) AS running, median(n) OVER p AS middle FROM a "
             "WINDOW p AS (PARTITION BY k), w AS (p ORDER BY n)",
    "first_named": "SELECT id FROM a WINDOW w AS (ORDER BY n DESC, id) QUALIFY row_number() OVER w <= 2",
    "of_groups": "SELECT k, rank() OVER (ORDER BY sum(m) DESC) AS r, sum(count(*)) OVER () AS events FROM s GROUP BY k",
    "two_numbers": "SELECT id, row_number() OVER (ORDER BY id) AS up, row_number() OVER (ORDER BY id DESC) AS down "
                   "FROM a QUALIFY up <= 3",
    "sorted": "SELECT id, at - lag(at) OVER (ORDER BY id) AS gap FROM a "
              "ORDER BY rank() OVER (ORDER BY id DESC) LIMIT 5",
    "mixed": "SELECT id, at, n FROM a UNION ALL SELECT id, fine, n / 2.0 FROM b",
    "with_union": "WITH w AS (SELECT k, m FROM a) SELECT * FROM w UNION ALL SELECT k, sum(m) FROM w GROUP BY k",
    "in_union": "SELECT id FROM a WHERE n IN (SELECT k FROM b UNION ALL SELECT id FROM b WHERE n = 1)",
    "of_events": "SELECT e.type, count(*) AS n FROM (SELECT j FROM s) x, json_each(x.j) e GROUP BY 1",
    "last_day": "SELECT id FROM a WHERE at > ago('1d') AND at < current_timestamp + 1d",
    "near_now": "SELECT id, d FROM a WHERE at BETWEEN now() - 1h AND now() + 1h AND fine <= now()",
    "by_member": "SELECT k, count(*) AS many FROM s WHERE j ->> 'at' > now() - 2h GROUP BY k",
    "this_hour": "SELECT k, sum(m) AS total FROM s WHERE at >= date_trunc('hour', now()) GROUP BY k",
    "whole_days": "SELECT k, d, count(*) AS many FROM s WHERE d > now()::date - 2 GROUP BY k, d",
    "ahead": "SELECT k, max(at) AS latest FROM s GROUP BY k HAVING max(at) > now() + 2h",
    "no_later": "SELECT id FROM a WHERE NOT EXISTS (SELECT 1 FROM s WHERE s.k = a.id AND s.at > now() + 1h)",
}


def check(ask, views):
    """Compares each view with its SELECT at the view's own clock. Returns how many of them have rows."""
    filled = 0
    for name, select in views.items():
        with_clock = ask(f"SELECT c.clock, v.* FROM sys.views c LEFT JOIN (SELECT 1 AS is_row, * FROM {name}) v "
                         f"ON true WHERE c.name = '{name}'")
        got = [row[2:] for row in with_clock if row[1]]
        wanted = ask(select.replace("now()", f"TIMESTAMP '{with_clock[0][0]}'"))
        assert sorted(got, key=repr) == sorted(wanted, key=repr), (select, with_clock[0][0], got, wanted)
        filled += bool(got)
    return filled


def follow_changes(views):
    row_joins.follow_changes(views, define, change, check, first_changes=25)


def test_row_steps_other_spellings_equal_their_queries():
    follow_changes(SPELLINGS)


@pytest.mark.costly
def test_row_steps_are_the_same_on_three_nodes_over_a_leader_change():
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        define(follower, SPELLINGS | {"soon": "SELECT id FROM a WHERE id = 99 AND at > now()"})
        change(leader, 1, 20)
        send(leader, "a", [{"id": 99, "at": now_ms(leader) + 2000}])
        leader.kill()
        cluster.start()
        change(follower, 2, 20)
        wait_for(lambda: follower.sql("SELECT * FROM soon") == [], "the next leader moves the clock")
        # The clocks stand still once no row is due any more.
        settled_ms = now_ms(follower) + 2000
        wait_for(lambda: now_ms(follower) > settled_ms, "all rows have passed their limits")
        for name, in follower.sql("SELECT name FROM sys.views WHERE clock IS NOT NULL"):
            follower.sql("FLUSH " + name)
        assert check(cluster.same_rows, SPELLINGS) > 4


def test_row_steps_the_clock_moves_rows_without_events_and_reaches_tails_and_sinks():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        server.sql("CREATE TABLE t (g INTEGER PRIMARY KEY, events INTEGER, since TIMESTAMP, until TIMESTAMP)")
        create(server, "all_rows", "SELECT * FROM t")
        create(server, "v", "SELECT g, events FROM all_rows WHERE now() BETWEEN since AND until")
        create(server, "total", "SELECT sum(events) AS events FROM v")
        server.sql("CREATE SINK out FROM v INTO hook")
        now = now_ms(server)
        send(server, "t", [{"g": 1, "events": 1, "since": now, "until": now + HOUR}])
        becomes(hook.counts, {1: 1}, "the first row")
        tail = Tail(server, "/v1/views/v/tail")
        tail.until_live()
        now = now_ms(server)
        send(server, "t", [{"g": 1, "events": 1, "since": now - HOUR, "until": now + 500}])
        assert tail.next()[1]["row"] is None
        now = now_ms(server)
        send(server, "t", [{"g": 2, "events": 2, "since": now + 1500, "until": now + HOUR}])
        server.stop()
        server.start()
        becomes(hook.counts, {2: 2}, "one row has left, and one has entered")
        assert server.sql("SELECT * FROM total") == [[2]]
        assert "comparison with now()" in str(server.sql("EXPLAIN VIEW v"))


def test_row_steps_delete_reaches_the_events_that_the_clock_keeps():
    with Server() as server:
        define(server, {"recent": "SELECT t, count(*) AS n FROM s WHERE at BETWEEN now() - 1h AND now() GROUP BY t",
                        "hourly": "SELECT count(*) AS n FROM TUMBLE(s, 1d) WHERE at > now() - 1h "
                                  "GROUP BY window_start"})
        before = now_ms(server) - 60_000
        send(server, "s", [{"id": i, "t": "xyz"[i % 3], "at": before + i // 9 * HOUR} for i in range(10)])
        answer = server.sql("DELETE FROM s WHERE id = 1")
        assert [row[-1] for row in answer if row[0] == "recent"] == ["it follows what it reads"], answer
        assert server.sql("SELECT * FROM recent ORDER BY t") == [["x", 3], ["y", 2], ["z", 3]]
        assert server.sql("SELECT * FROM hourly") == [[9]]
        server.sql("DELETE FROM recent WHERE t = 'x'")
        server.sql("DELETE FROM s WHERE t = 'z' CASCADE")
        server.kill()
        server.start()
        assert server.sql("SELECT * FROM recent") == [["y", 2]]
        # Its clock, two events, and the two items of their group. The event that had not entered yet is gone too.
        assert "its steps keep 5 rows and values" in str(server.sql("EXPLAIN VIEW recent"))


def test_row_steps_create_warns_of_expensive_changes_and_sys_views_counts_them():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)")
        send(server, "t", [{"id": i, "n": 1} for i in range(1200)])
        for name, select, words in [
                ("shares", "SELECT id, 1.0 * n / total AS share FROM t, (SELECT sum(n) AS total FROM t) x",
                 "no equality"),
                ("ranks", "SELECT id, rank() OVER (ORDER BY n) AS r FROM t", "no PARTITION BY"),
                ("small", "SELECT id, rank() OVER (PARTITION BY id / 9 ORDER BY n) AS r FROM t", "whole partition"),
                ("totals", "SELECT * FROM (SELECT sum(n) AS a FROM t), (SELECT max(n) AS b FROM t)", None),
                ("listed", "SELECT id FROM t WHERE id NOT IN (SELECT n FROM t)", None)]:
            said = warnings_of(server, f"CREATE MATERIALIZED VIEW {name} AS {select}")
            assert words in said and "expensive_changes" in said if words else not said, (name, said)
            wait_live(server, name)
        costs = "SELECT name, expensive_changes, expensive_rows FROM sys.views"
        before = {name: cost for name, *cost in server.sql(costs)}
        send(server, "t", [{"id": 5, "n": 1}, {"id": 6, "n": 0}])
        grown = {name: [a - b for a, b in zip(cost, before[name])] for name, *cost in server.sql(costs)}
        assert [grown[name] for name in ("shares", "ranks", "small")] == [[1, 1200], [1, 1200], [0, 0]], grown
        assert "expensive changes: " in str(server.sql("EXPLAIN VIEW ranks"))


# limit: Derived streams and tables: the results of those functions
def test_row_steps_a_view_stops_at_its_limits():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT, j JSON)")
        create(server, "each_one", "SELECT t.id, t.note FROM t, json_each(t.j) e SEMANTICS 11")
        create(server, "no_copies", "SELECT count(*) AS n FROM t, json_each(t.j) e")
        create(server, "firsts", "SELECT 1 AS one, first_value(t.note) OVER (ORDER BY t.id) AS note FROM t")
        send(server, "t",
             [{"id": 0, "note": "x" * 60_000, "j": ["y" * 100] * 1000}] + [{"id": i} for i in range(1, 1200)])
        states = dict(server.sql("SELECT name, state FROM sys.views"))
        assert "json_each makes more than" in states["each_one"], states
        assert server.sql("SELECT count(*), count(note) FROM firsts") == [[1200, 0]]
        assert b"too large" in server.sql_answer("SELECT note FROM firsts")[2]
        assert server.sql("SELECT * FROM no_copies") == [[1000]]


def test_row_steps_refusals_say_where_why_and_what_works():
    with Server() as server:
        define(server, {})
        server.sql("CREATE STREAM loose (payload JSON FROM '$')")
        create(server, "no_clock", "SELECT count(*) AS n FROM loose WHERE payload.current_timestamp > 1 FROM NOW")
        for select, where, words in [
                ("SELECT id FROM a WHERE at = now()", "now", "can only compare"),
                ("SELECT id FROM a WHERE at > now() OR n = 1", "now", "joined by AND"),
                ("SELECT id FROM a WHERE at > now() - INTERVAL '1 month'", "now", "fixed interval"),
                ("SELECT id FROM a WHERE d <> current_date", "current_date", "can only compare"),
                ("SELECT id, now() AS t FROM a", "now", "queries"),
                ("SELECT count(*) AS n FROM s WHERE at > now() FROM NOW", "FROM NOW", "reads the clock"),
                ("SELECT id, rank() OVER (ORDER BY n) AS r FROM s", "rank", "all events"),
                ("SELECT id, ntile(2) OVER (ORDER BY n) AS r FROM a", "ntile", "dense_rank"),
                ("SELECT id, sum(n) OVER (ORDER BY n GROUPS 2 PRECEDING) AS r FROM a", "sum", "or RANGE"),
                ("SELECT id, median(n) OVER (ORDER BY n) AS r FROM a", "median", "whole partition"),
                ("SELECT id, lag(n, k) OVER (ORDER BY n) AS r FROM a", "k)", "whole number"),
                ("SELECT " + " + ".join(f"rank() OVER (ORDER BY n + {i})" for i in range(60)) + " AS r FROM a",
                 "rank() OVER (ORDER BY n + 50)", "at most 100 steps"),
                ("SELECT id, rank() OVER w AS r FROM a", "rank", "no such window"),
                ("SELECT id FROM a WHERE rank() OVER (ORDER BY n) = 1", "rank", "QUALIFY"),
                ("SELECT max(n) OVER (ROWS UNBOUNDED FOLLOWING) AS r FROM a", "max", "cannot begin"),
                ("SELECT id FROM a WHERE EXISTS (SELECT 1 FROM json_each(a.j))", "json_each", "follows the table"),
                ("(SELECT id FROM a) UNION ALL (SELECT id FROM b)", "(SELECT id FROM a", "without its parentheses"),
                ("SELECT id FROM a EXCEPT SELECT id FROM b", "EXCEPT", "SELECT DISTINCT"),
                ("SELECT id FROM a UNION ALL SELECT id, n FROM b", "SELECT id, n", "has 2"),
                ("SELECT id FROM a UNION ALL SELECT d FROM b", "CREATE", "CAST"),
                ("SELECT id FROM a UNION ALL SELECT id FROM s", "SELECT id FROM s", "CREATE STREAM"),
                ("SELECT id FROM a UNION ALL SELECT id FROM b ORDER BY 1 LIMIT 3", "3", "SELECT * FROM (")]:
            detail, rest = refusal(server, "CREATE MATERIALIZED VIEW v AS " + select)
            assert words in detail and rest.startswith(where), (select, detail, rest)


def test_row_steps_go_on_after_their_columns_are_renamed():
    with Server() as server:
        define(server, SPELLINGS)
        change(server, 1, 20)
        for before, after in (("at", "moment"), ("j", "document"), ("moment", "at"), ("document", "j")):
            for source in ("TABLE a", "TABLE b", "STREAM s"):
                server.sql(f"ALTER {source} RENAME COLUMN {before} TO {after}")
            if after == "document":
                server.stop()
                server.start()
                change(server, 2, 20)
        assert check(server.sql, SPELLINGS) > 4


def test_row_steps_a_limited_key_needs_each_select_of_a_union():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        union = "AS SELECT id FROM shop_t UNION ALL SELECT id FROM secret"
        for statement in ("TABLE shop_t (id TEXT PRIMARY KEY)", "TABLE secret (id TEXT PRIMARY KEY)",
                          "MATERIALIZED VIEW shop_both " + union):
            ops.sql("CREATE " + statement)
        for statement in ("SELECT * FROM shop_both", "CREATE MATERIALIZED VIEW shop_x " + union):
            assert shop.attempt(statement)[0] in (400, 403, 404), statement
