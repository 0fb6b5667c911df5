"""Health: rows that cannot be trusted say so wherever they are read, and only while that is true."""
import json

from support.databases import LogicalPostgres
from support.harness import Server, wait_for, wait_live
from support.health import ORDERS, PAIRS, answer, mirror_with_views, stop_mirror, too_many_pairs, unhealthy, warnings
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.mirrors import Case
from support.postgres import FLAG, PostgresServer, connect, port_in, state
from support.sharded import Sharded
from support.targets import becomes, settings
from support.three_nodes import Cluster

EVERYTHING = "SELECT name, health, since, cause, message FROM sys.health ORDER BY name"


def notices(session, statement):
    heard = []
    session.add_notice_handler(lambda notice: heard.append(notice.message_primary))
    session.execute(statement)
    return heard[:]


def next_health(tail):
    while True:
        event, data = tail.next()
        if event == "health":
            return data


def resume_mirror(t):
    t.there("ALTER TABLE away RENAME TO orders")
    t.here("RESUME SOURCE orders")


def test_health_a_stopped_mirror_is_named_wherever_its_rows_are_read():
    with LogicalPostgres() as postgres, PostgresServer(env=settings(None, pg=postgres.url)) as server:
        t = mirror_with_views(postgres, server)
        server.sql("CREATE TABLE other (id INTEGER PRIMARY KEY)")
        server.sql("CREATE VIEW plain AS SELECT total FROM doubled")
        server.sql("CREATE SINK copy FROM revenue INTO pg('revenue_copy')")
        server.sql("CREATE ALERT low AS SELECT total FROM revenue WHERE total < 5 EVERY 1s")
        board = {"title": "Shop", "tiles": [{"title": "Total", "sql": "SELECT * FROM plain"}]}
        server.request("PUT", "/v1/dashboards/shop", json.dumps(board), {"Content-Type": "application/json"})
        link = json.loads(server.request("POST", "/v1/dashboards/shop/link")[2])["link"]
        page = "SELECT total FROM doubled LIMIT 10"
        tail = Tail(server, "/v1/views/doubled/tail")
        assert [event for event, _ in tail.until_live()] == [""]
        assert unhealthy(server) == {} and server.sql(page, require_current=True) == [[60]]

        stop_mirror(t)
        assert unhealthy(server) == {"orders": "stopped", "revenue": "stopped", "doubled": "stopped"}
        (since, cause, message), = server.sql("SELECT since, cause, message FROM sys.health WHERE name = 'doubled'")
        assert cause == "orders" and message.startswith(
            f"doubled has been out of date since {since}, because the mirror orders of source orders has stopped: ")
        assert "RESUME SOURCE orders" in message
        for query in page, "SELECT * FROM plain", "SELECT count(*) FROM other, (SELECT * FROM DOUBLED)":
            got = answer(server, query)
            assert (got["health"], got["warnings"]) == ("stopped", [message]) and "behind" not in got, query
        for query in ("SELECT * FROM other LIMIT 1", "WITH doubled AS (SELECT 1) SELECT * FROM doubled",
                      "DESCRIBE doubled"):
            assert warnings(server, query) == [], query
        streamed = "SELECT value FROM doubled, generate_series(1, 300000)"
        for form, query in ("csv", page), ("ndjson", page), ("parquet", page), ("csv&max_rows=300000", streamed):
            _, headers, _ = server.request("POST", f"/v1/sql?allow_stale=true&format={form}", query)
            assert [headers[name] for name in ("x-warning", "weir-health", "weir-health-since")] == [
                message, "stopped", since], form
        for form in "table", "csv":
            ran = server.cli("sql", "--allow-stale", "-o", form, page)
            assert ran.returncode == 0 and ran.stderr.decode().count(message) == 1, ran
        assert notices(connect(server.postgres), page + " ALLOW STALE") == [message]
        assert warnings(server, "INSERT INTO other SELECT total FROM doubled") == [message]
        assert "the mirror orders" in server.request("GET", "/v1/streams/orders/events")[1]["x-warning"]
        assert b"the mirror orders" in server.cli("tail", "orders").stderr
        told = {"health": "stopped", "since": since, "message": message}
        assert next_health(tail) == told and Tail(server, "/v1/views/doubled/tail").next() == ("health", told)
        assert server.sql("SELECT state, health, health_since FROM sys.sinks") == [["running", "stopped", since]]
        status = server.cli("status").stdout.decode()
        assert f"orders has been out of date since {since}" in status and "also stopped: doubled, revenue\n" in status
        assert server.metric('weir_unhealthy_relations{health="stopped"}') == 3
        becomes(lambda: server.sql("SELECT state, instr(message, 'the mirror orders') > 0 FROM sys.alerts "
                                   "WHERE name = 'low'"), [["firing", 1]], "the alert")
        shared = server.request("GET", f"/v1/dashboards/shop/shared?link={link}&tile=0")[2].decode()
        assert json.loads(shared)["health"] == "stopped" and since in shared
        assert "orders" not in shared and "doubled" not in shared

        for code, _, body in (server.sql_answer(page, require_current=True),
                              server.request("POST", "/v1/sql?require_current=true", page)):
            assert (code, json.loads(body)["code"], json.loads(body)["detail"]) == (409, "not_current", message)
        assert server.sql_answer(page, require_current="yes")[0] == 400
        assert server.cli("sql", "--require-current", page).returncode == 6
        strict = connect(server.postgres, options="-c weir.require_current=on")
        assert state(strict, page) == "55000" and state(strict, "SELECT * FROM other") is None
        strict.execute("SET weir.require_current = off")
        assert state(strict, page + " ALLOW STALE") is None

        resume_mirror(t)
        while next_health(tail)["health"] != "current":
            pass
        assert unhealthy(server) == {} and warnings(server, page) == []
        becomes(lambda: server.sql("SELECT state FROM sys.alerts WHERE name = 'low'"), [["ok"]], "the alert")


def test_health_a_paused_source_is_behind_and_a_dropped_column_concerns_only_its_readers():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        t = mirror_with_views(postgres, server)
        server.sql("CREATE MATERIALIZED VIEW rebates AS SELECT count(*) AS n FROM orders WHERE discount > 0")
        wait_live(server, "rebates")
        server.sql("PAUSE SOURCE orders")
        assert set(unhealthy(server).values()) == {"behind"}
        assert warnings(server, "SELECT * FROM doubled")[0].endswith("is paused. To continue: RESUME SOURCE orders")
        server.sql("RESUME SOURCE orders")
        assert unhealthy(server) == {}

        t.there("ALTER TABLE orders DROP COLUMN discount; INSERT INTO orders VALUES (3, 30)")
        becomes(lambda: unhealthy(server), {"orders": "incomplete", "rebates": "incomplete"}, "the dropped column")
        for query in ("SELECT n FROM rebates", "SELECT * FROM orders LIMIT 1",
                      'SELECT discount FROM "orders (changes)"', "SELECT o.id FROM orders o ORDER BY o.Discount"):
            warning, = warnings(server, query)
            assert "has been incomplete since 2" in warning and "dropped the column discount" in warning, query
        for query in ("SELECT * FROM doubled", "SELECT total AS discount FROM orders LIMIT 1",
                      "SELECT count(*) FROM orders", "SELECT id, total FROM orders LIMIT 1"):
            assert server.sql_answer(query, require_current=True)[0] == 200, query
        before = server.sql(EVERYTHING)
        server.kill()
        server.start()
        assert server.sql(EVERYTHING) == before
        server.sql("DROP VIEW rebates")
        server.sql("ALTER TABLE orders DROP COLUMN discount")
        assert unhealthy(server) == {}


def test_health_of_stopped_views_outlasts_a_restart_and_hides_its_cause_from_limited_keys():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_reader")
        for table in "shop_t", "secret_t":
            ops.sql(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, k INTEGER)")
            ops.sql(f"CREATE MATERIALIZED VIEW {table}_pairs AS {PAIRS.format(table)}")
        ops.sql("CREATE MATERIALIZED VIEW shop_reads AS SELECT n + 1 AS n FROM shop_t_pairs")
        for table in "shop_t", "secret_t":
            ops.sql(too_many_pairs(table))
        wait_for(lambda: len(ops.sql("SHOW HEALTH")) == 3, "the views stop")
        stopped = "SELECT object FROM sys.conditions WHERE name = 'sys.view_stopped' ORDER BY 1"
        assert ops.sql(stopped) == [["secret_t_pairs"], ["shop_reads"], ["shop_t_pairs"]]
        assert shop.sql(stopped) == [["shop_reads"], ["shop_t_pairs"]]
        created = json.loads(ops.attempt(f"CREATE MATERIALIZED VIEW shop_never AS {PAIRS.format('shop_t')}")[1])
        assert "shop_never has no rows to show" in created["warnings"][0], created
        before = ops.sql(EVERYTHING)
        for restart in server.kill, server.stop, None:
            assert ops.sql(EVERYTHING) == before
            warning, = json.loads(ops.attempt("SELECT * FROM shop_reads LIMIT 1 ALLOW STALE")[1])["warnings"]
            assert "since 2" in warning and "the view shop_t_pairs has stopped: json_each makes" in warning
            for status, body in (ops.attempt("SELECT * FROM shop_never LIMIT 1"),
                                 ops.ask("GET", "/v1/views/shop_never/tail")):
                assert status == 409 and "json_each makes" in body, body
            if restart:
                restart()
                server.start()

        for status, body in (shop.attempt("SELECT * FROM shop_reads"), shop.attempt("SELECT * FROM shop_never"),
                             shop.attempt("SELECT * FROM shop_reads", "?require_current=true")):
            assert "'stopped' since 2" in body and "pairs" not in body, (status, body)
        hidden, absent = (shop.attempt(f"SELECT * FROM {name}", "?require_current=true")
                          for name in ("secret_t_pairs", "secret_t_other"))
        assert hidden[0] == absent[0] == 404 and "stopped" not in hidden[1]
        assert [(name, cause, message) for name, _, _, _, cause, message in shop.sql("SHOW HEALTH")] == [
            (name, None, None) for name in ("shop_never", "shop_reads", "shop_t_pairs")]
        socket = shop.socket()
        socket.say(op="sub", id=1, topic="views/shop_reads")
        assert socket.hear()["op"] == "subscribed"
        told = socket.hear()
        assert (told["op"], told["health"]) == ("health", "stopped") and told["since"] and "pairs" not in str(told)
        ops.sql("DROP VIEW shop_never")
        server.stop()
        assert server.cli("doctor", "--data", server.data + "/d").returncode == 0


def test_health_is_the_same_on_all_nodes_and_a_failover_causes_no_warning():
    with LogicalPostgres() as postgres, Cluster(env=settings(None, pg=postgres.url)) as cluster:
        cluster.start()
        first = cluster.leader()
        t = mirror_with_views(postgres, first)
        first.kill()
        t.server = cluster.leader(cluster.others(first))
        t.there("INSERT INTO orders VALUES (3, 30, 0)")

        def has_the_new_row():
            got = answer(t.server, "SELECT total FROM doubled")
            assert "health" not in got, got
            return got["rows"] == [[120]]
        wait_for(has_the_new_row, "the new leader mirrors")
        stop_mirror(t)
        stopped = t.here(EVERYTHING)
        cluster.start()
        cluster.make_leader(first)
        for node in cluster.nodes:
            assert node.sql(EVERYTHING) == stopped
            assert warnings(node, "SELECT * FROM doubled LIMIT 1") == [stopped[0][4]]
        resume_mirror(t)
        for node in cluster.nodes:
            becomes(lambda: unhealthy(node), {}, f"the health on {node.name}")


def test_health_comes_along_with_the_rows_of_another_shard():
    with LogicalPostgres() as postgres, Sharded(extra=FLAG, env=settings(None, pg=postgres.url)) as cluster:
        cluster.start()
        (here,), (there,) = cluster.shards
        here.sql("CREATE STREAM clicks (id INTEGER) SHARD 0")
        here.sql("CREATE STREAM visits (id INTEGER) SHARD 1")
        here.sql("CREATE TABLE orders (id INTEGER PRIMARY KEY, total INTEGER, discount INTEGER) SHARD 1")
        t = Case(postgres, there, "orders")
        t.there(ORDERS)
        t.begin()
        t.there("ALTER TABLE orders DROP COLUMN discount; INSERT INTO orders VALUES (3, 30)")
        for node in here, there:
            becomes(lambda: unhealthy(node), {"orders": "incomplete"}, f"the health on {node.name}")
            for tables in "orders", "orders JOIN clicks USING (id)", "orders JOIN visits USING (id)":
                for column, count in ("total", 0), ("discount", 1):
                    query = f"SELECT {column} FROM {tables}"
                    assert node.sql_answer(query)[0] == (409 if count else 200), query
                    query += " ALLOW STALE"
                    said = warnings(node, query)
                    assert len(said) == count and notices(connect(port_in(node.output())), query) == said, (query, said)
        here.sql("PAUSE SOURCE orders")
        status, _, body = here.sql_answer("SELECT total FROM orders JOIN clicks USING (id)", require_current=True)
        assert status == 409 and b"the mirror orders of source orders is paused" in body, body
        assert next_health(Tail(here, "/v1/views/orders/tail"))["health"] == "incomplete"
