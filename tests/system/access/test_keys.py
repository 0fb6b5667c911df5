"""API keys as teams use them: senders, keys limited to some streams, and the record of who changed what."""
import json
import os
import subprocess
import tempfile
import urllib.parse

from support import harness
from support.harness import Server, wait_for
from support.kafka_port import DELETE_TOPICS, KafkaServer, Wire, pack
from support.keys import Client, keys_variable
from support.three_nodes import Cluster

VIEW = "CREATE {} MATERIALIZED VIEW {} AS SELECT window_start, count(*) AS n FROM TUMBLE({}, 1h) GROUP BY window_start"


def two_teams():
    """The shop's streams, and those of a team whose every name and value contains `secret`."""
    server = Server(env=keys_variable())
    ops = Client(server, "ops")
    for stream in ("shop_orders", "returns", "secret_pay", "shopsecret"):
        ops.sql(f"CREATE STREAM {stream} (id TEXT NOT NULL)")
    # A view belongs to its stream, whatever its name is.
    for view, stream in (("hourly", "shop_orders"), ("secret_1h", "secret_pay"), ("shop_trap", "secret_pay")):
        ops.sql(VIEW.format("", view, stream))
    for stream, value in (("shop_orders", "a"), ("secret_pay", "secret")):
        assert ops.send(stream, json.dumps([{"id": value}, {"broken": value}]))[0] == 200
    assert ops.ask("PUT", "/v1/queries/secret_sum", '{"sql":"SELECT * FROM secret_pay"}')[0] == 200
    return server


def test_keys_a_sender_can_only_send():
    with two_teams() as server:
        till, shop_till = Client(server, "till"), Client(server, "shop_till")
        assert [till.send(name)[0] for name in ("shop_orders", "secret_pay", "fresh")] == [200, 200, 200]
        assert [shop_till.send(name)[0] for name in ("shop_orders", "shop_fresh")] == [200, 200]
        assert [shop_till.send(name)[0] for name in ("secret_pay", "shopsecret", "absent")] == [404, 404, 404]
        assert "secret" not in shop_till.send("shop_trap")[1]
        for sender in (till, shop_till):
            for path in ("/v1/streams", "/v1/streams/shop_orders", "/v1/streams/shop_orders/events", "/v1/views",
                         "/v1/streams/shop_orders/tail", "/v1/ws", "/v1/cluster", "/v1/queries", "/metrics"):
                assert sender.ask("GET", path)[0] == 403, path
            assert sender.attempt("SELECT 1")[0] == 403
            assert sender.ask("PUT", "/v1/queries/q", '{"sql":"SELECT 1"}')[0] == 403
        assert Client(server, "analyst").send("shop_orders")[0] == 403
        assert "stream_id" in shop_till.get("/v1/streams/shop_orders/identity")
        assert [shop_till.ask("GET", f"/v1/streams/{name}/identity")[0] for name in ("secret_pay", "no")] == [404, 404]
        done = server.cli("produce", "shop_orders", "--api-key", "shop_till", input=b'{"id":"b"}\n')
        assert done.returncode == 0, done.stderr
        done = server.cli("produce", "shop_orders", "--api-key", "shop_till", "--format", "csv", input=b"id,n\nc,1\n")
        assert done.returncode == 0 and b"1 accepted" in done.stdout + done.stderr, done
        assert Client(server, "ops").sql("SELECT name FROM sys.streams WHERE name IN ('absent', 'shop_fresh')") == [
            ["shop_fresh"]]


def test_keys_a_limited_key_reads_its_streams_and_learns_nothing_of_others():
    with two_teams() as server:
        shop, ops = Client(server, "shop_reader"), Client(server, "ops")
        for table, count in (("shop_orders", 1), ("SHOP_ORDERS", 1), ("shop_orders_dead_letters", 1), ("hourly", 1),
                             ("hourly_late", 0), ("returns", 0)):
            assert shop.sql(f"SELECT count(*) FROM {table}") == [[count]], table
        assert [s["name"] for s in shop.get("/v1/streams")["streams"]] == ["returns", "shop_orders"]
        assert [v["name"] for v in shop.get("/v1/views")["views"]] == ["hourly"]
        assert len(shop.get("/v1/streams/shop_orders/events?where=id%3D'a'")["events"]) == 1
        assert shop.get("/v1/queries") == {"queries": []}

        def hides(ask, name, status=404):
            """The answer about another team's name is that about a name that does not exist."""
            unused = name[:-1] + "q"
            got, want = ask(name), ask(unused)
            assert (got[0], got[1].replace(name, unused)) == want and got[0] == status, (got, want)

        for name in ("secret_pay", "SECRET_PAY", "shopsecret", "secret_1h", "shop_trap"):
            for form in ("SELECT * FROM {} LIMIT 5", "SELECT count(*) FROM {}", "EXPLAIN SELECT * FROM {}",
                         "SELECT * FROM {}_dead_letters", "SELECT * FROM {}_late", "EXPLAIN VIEW {}",
                         "SELECT 1 WHERE 'x' IN (SELECT 1 FROM shop_orders, {})", "SELECT * FROM temp.{}"):
                ops.attempt(form.format(name))  # the worker that answers next has just seen the name
                hides(lambda one: shop.attempt(form.format(one)), name)
            for form in ("/v1/streams/{}", "/v1/streams/{}/events", "/v1/streams/{}/event?partition=0&offset=0",
                         "/v1/streams/{}/fields", "/v1/streams/{}/search?q=a",
                         "/v1/streams/{}/histogram", "/v1/streams/{}/tail", "/v1/views/{}/tail"):
                hides(lambda one: shop.ask("GET", form.format(one)), name)
            for route in ("events", "tail"):
                path = f"/v1/streams/shop_orders/{route}?where=" + urllib.parse.quote("id IN ")
                hides(lambda one: shop.ask("GET", path + one), name, 400)
        hides(lambda one: shop.ask("GET", f"/v1/queries/{one}"), "secret_sum")

        for table in ("streams", "counters", "views", "watermarks", "open_windows", "changes"):
            own = [row for row in ops.sql(f"SELECT * FROM sys.{table}") if "secret" not in str(row)
                   and "shop_trap" not in row]
            assert own and shop.sql(f"SELECT * FROM sys.{table}") == own, table
        for table in ("queries", "config", "metrics", "history", "history_day", "nodes"):
            assert shop.sql(f"SELECT * FROM sys.{table}") == [], table
        assert shop.attempt("SELECT count(*) FROM _objects, sys.streams")[0] == 404
        assert shop.attempt("SELECT name FROM (SELECT NULL AS name) FULL JOIN _objects USING (name)")[0] == 404
        assert shop.sql("SELECT stream FROM hourly, sys.views JOIN sys.counters USING (stream)") == [["shop_orders"]]
        assert [row[0] for row in shop.sql("SHOW STREAMS")] == ["returns", "shop_orders"]
        assert {row[0] for row in shop.sql("SELECT key FROM sys.query_log")} == {"shop_reader"}
        assert "secret" not in str(shop.get("/v1/cluster"))

        with shop.socket() as socket:
            def subscribe(number, topic):
                socket.say(op="sub", id=number, topic=topic)
                while (heard := socket.hear())["id"] != number:
                    pass
                return heard.get("code", heard["op"])
            topics = ("streams/secret_pay", "views/secret_1h", "views/shop_trap", "metrics", "streams/shop_orders",
                      "views/hourly")
            assert [subscribe(*topic) for topic in enumerate(topics)] == [
                "not_found", "not_found", "not_found", "forbidden", "subscribed", "subscribed"]
            # The name passes to a view of another team: the subscription does not go along.
            ops.sql(VIEW.format("OR REPLACE", "hourly", "secret_pay"))
            while (heard := socket.hear())["op"] == "rows":
                pass
            assert (heard["op"], heard["id"], heard["code"]) == ("end", 5, "not_found"), heard


def test_keys_a_limited_admin_changes_only_its_own_streams():
    with two_teams() as server:
        shop, ops = Client(server, "shop_admin"), Client(server, "ops")
        before = ops.sql("SELECT * FROM sys.changes WHERE stream LIKE '%secret%'")
        for statement, status in (
                ("CREATE STREAM shop_carts (id TEXT)", 200), ("ALTER STREAM shop_carts ADD COLUMN n INTEGER", 200),
                (VIEW.format("", "shop_carts_1h", "shop_carts"), 200), ("FLUSH hourly", 200),
                (VIEW.format("OR REPLACE", "hourly", "shop_carts"), 200), ("DROP STREAM shop_carts CASCADE", 200),
                ("CREATE STREAM other (id TEXT)", 403), ("CREATE OR REPLACE STREAM secret_pay (id TEXT)", 403),
                (VIEW.format("OR REPLACE", "secret_1h", "shop_orders"), 403),
                (VIEW.format("OR REPLACE", "shop_trap", "shop_orders"), 409),
                (VIEW.format("", "shop_copy", "secret_pay"), 404), (VIEW.format("", "shop_copy", "shop_trap"), 404),
                ("ALTER STREAM secret_pay SET RETAIN 1h", 404), ("DROP STREAM secret_pay CASCADE", 404),
                ("DROP VIEW shop_trap", 404), ("FLUSH secret_1h", 404),
                ("DROP STREAM IF EXISTS secret_pay CASCADE", 200), ("DROP VIEW IF EXISTS shop_trap", 200)):
            got = shop.attempt(statement)
            assert got[0] == status and ("secret" in statement or "secret" not in got[1]), (statement, got)
        assert ops.sql("SELECT * FROM sys.changes WHERE stream LIKE '%secret%'") == before
        for method, path in (("GET", "/metrics"), ("GET", "/v1/metrics/history"), ("POST", "/v1/backup"),
                             ("POST", "/v1/config/reload"), ("POST", "/v1/cluster/nodes/n1/lead"),
                             ("POST", "/v1/cluster/scrub"),
                             ("POST", "/v1/cluster/nodes/n1/replace"), ("PUT", "/v1/queries/q"),
                             ("DELETE", "/v1/queries/secret_sum")):
            status, answer = shop.ask(method, path)
            assert status == 403 and "limited to the streams shop_*" in answer, (path, status, answer)


def test_keys_a_limited_key_learns_nothing_of_hidden_flows_on_its_streams() -> None:
    with KafkaServer(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        joined = "FROM shop_orders o JOIN secret_rates r ON r.id = o.id"
        for statement in ["CREATE STREAM shop_orders (id TEXT)", "CREATE TABLE secret_rates (id TEXT PRIMARY KEY)",
                          f"CREATE STREAM shop_secret AS SELECT o.id {joined}",
                          f"CREATE MATERIALIZED VIEW secret_count AS SELECT count(*) AS n {joined}",
                          f"CREATE MATERIALIZED VIEW shop_gone AS SELECT count(*) AS n {joined}",
                          "DROP VIEW shop_gone", VIEW.format("", "hourly", "shop_orders")]:
            ops.sql(statement)
        wait_for(lambda: ops.sql("SELECT DISTINCT state FROM sys.views") == [["live"]], "the flows are built")
        objects = ["shop_orders", "shop_gone", "hourly"]
        assert [name for name, in shop.sql("SELECT object FROM sys.changes")] == objects
        assert [change["object"] for change in shop.get("/v1/streams/shop_orders")["changes"]] == objects

        theirs, ours = Wire(server.kafka), Wire(server.kafka)
        assert theirs.log_in("ops", "ops") == 0 == ours.log_in("shop_admin", "shop_admin")
        for topic in "shop_orders", "shop_secret":
            assert theirs.commit("shop_group", topic, 0) == 0
        assert list(ours.committed("shop_group")) == ["shop_orders"]
        assert shop.sql("SELECT DISTINCT stream FROM sys.group_offsets") == [["shop_orders"]]
        ours.send(DELETE_TOPICS, 5, b"\0\2\x0cshop_orders" + pack("i", 30_000) + b"\0")  # the first with a message
        refusal = ours.input.read(int.from_bytes(ours.input.read(4), "big"))
        assert b"flows depend" in refusal and b"secret" not in refusal
        status, answer = shop.attempt("ALTER STREAM shop_orders SET PARTITIONS 8")
        assert status == 409 and "secret" not in answer, answer


def test_keys_no_system_table_shows_the_sql_of_a_view_over_something_hidden() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for table in "shop_items", "shop_prices", "secret_rates":
            ops.sql(f"CREATE TABLE {table} (id TEXT PRIMARY KEY, n INTEGER)")
        view = "CREATE OR REPLACE MATERIALIZED VIEW {} AS SELECT i.id, i.n AS {} FROM shop_items i {} o ON o.id = i.id"
        for statement in [
                view.format("shop_b", "secret_n", "JOIN secret_rates"),
                view.format("shop_c", "secret_n", "JOIN (SELECT id FROM secret_rates)"),
                view.format("shop_long", "secret_n", f"/* {'x' * 5000} */ JOIN secret_rates"),
                view.format("shop_gone", "secret_n", "JOIN secret_rates"), "DROP VIEW shop_gone",
                view.format("shop_own", "secret_n", "JOIN shop_b"),
                view.format("shop_own", "own_n", "JOIN shop_prices"),
                "CREATE MATERIALIZED VIEW shop_e AS SELECT i.id FROM shop_items i, secret_rates r WHERE r.id = i.id",
                "DELETE FROM shop_items WHERE id IN (SELECT id FROM secret_rates)",
                "CREATE MATERIALIZED VIEW shop_d AS SELECT count(*) AS secret_count FROM shop_b",
                "CREATE VIEW shop_plain AS SELECT secret_n FROM shop_b",
                "CREATE VIEW shop_open AS SELECT own_n FROM shop_own"]:
            ops.sql(statement)
            wait_for(lambda: ops.sql("SELECT DISTINCT state FROM sys.views") == [["live"]], "the views are built")
        for table, in shop.sql("SELECT name FROM sys.tables"):
            status, answer = shop.attempt(f"SELECT * FROM {table}")
            assert status in (200, 403) and "secret_" not in answer, (table, answer)
        assert "secret_" not in str(shop.get("/v1/streams/shop_items"))
        assert [name for name, in shop.sql("SELECT object FROM sys.changes WHERE stream = 'shop_items'")] == [
            "shop_items", "shop_gone", "shop_own"]
        assert shop.sql("SELECT name FROM sys.plain_views") == [["shop_open"]]


def test_keys_made_by_the_command_and_narrowed_by_a_reload():
    def create(*words):
        return subprocess.run([harness.WEIR, "key", "create", *words], capture_output=True, text=True, timeout=60)
    for wrong in ("", "a*b", "*_shop", "shop orders"):
        assert create("shop", "--role", "reader", "--streams", wrong).returncode == 2, wrong
    ops_key, ops_line = create("ops", "--role", "admin").stdout.splitlines()
    shop_key, shop_line = create("shop", "--role", "writer", "--streams", "shop_*,returns").stdout.splitlines()
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "weir.toml")

        def configure(streams):
            with open(path, "w") as file:
                print("[auth]\nkeys = [", ops_line, shop_line.replace('["shop_*", "returns"]', streams), "]", file=file)
        configure('["shop_*", "returns"]')
        with Server(extra=["--config", path]) as server:
            ops, shop = Client(server, ops_key), Client(server, shop_key)
            assert [shop.send(name)[0] for name in ("shop_a", "returns", "returns2")] == [200, 200, 404]
            for wrong in ("[]", '"shop_*"', "[1]", '["sh*p"]'):
                configure(wrong)
                status, answer = ops.ask("POST", "/v1/config/reload")
                assert status == 400 and "streams" in answer, (wrong, answer)
            with shop.socket() as socket:
                configure('["shop_*"]')
                assert ops.ask("POST", "/v1/config/reload")[0] == 200
                assert socket.hear() == {"op": "close", "code": 1008}
            assert [shop.send(name)[0] for name in ("shop_a", "returns")] == [200, 404]


def test_keys_a_stream_records_who_changed_what():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        made = [(ops, "shop_orders", "create stream shop_orders (id TEXT) -- for the till"),
                (shop, "shop_orders", "ALTER STREAM shop_orders ADD COLUMN price REAL"),
                (shop, "shop_1h", VIEW.format("", "shop_1h", "shop_orders")), (ops, "shop_1h", "DROP VIEW shop_1h")]
        for client, _, statement in made:
            client.sql(statement)
        ops.sql("CREATE STREAM IF NOT EXISTS shop_orders (id TEXT)")  # these two change nothing
        assert ops.attempt("ALTER STREAM shop_orders ADD COLUMN price TEXT")[0] == 400
        stream = ops.get("/v1/streams/shop_orders")
        changes = stream["changes"]
        assert [(c["key"], c["object"], c["statement"]) for c in changes] == [(c.key, o, s) for c, o, s in made]
        assert changes[0]["time"] == stream["created_at"]
        assert ops.sql("SELECT time, key, object, statement FROM sys.changes") == [list(c.values()) for c in changes]
        server.kill()
        server.start()
        assert ops.get("/v1/streams/shop_orders")["changes"] == changes

        alters = [f"ALTER STREAM shop_orders SET RETAIN {hours}h" for hours in range(1, 101)]
        alters[-1] += " -- " + "ü" * 3000
        for statement in alters:
            ops.sql(statement)
        kept = [row[0] for row in ops.sql("SELECT statement FROM sys.changes")]
        assert kept[:-1] == alters[:-1] and kept[-1] == alters[-1].encode()[:4096].decode(errors="ignore")
        ops.sql("DROP STREAM shop_orders")
        assert shop.send("shop_orders")[0] == 200
        assert ops.sql("SELECT key, substr(statement, 1, 13) FROM sys.changes") == [[None, "CREATE STREAM"]]
        assert server.stop() == 0
        doctor = server.cli("doctor", "--data", os.path.join(server.data, "d"))
        assert doctor.returncode == 0, doctor.stdout


def test_keys_three_nodes_agree_on_changes_and_on_the_leader():
    with Cluster(env=keys_variable(), headers={"Authorization": "Bearer ops"}) as cluster:
        cluster.start()
        leader, follower, other = cluster.roles()
        statements = ["CREATE STREAM shop_a (id TEXT)", "ALTER STREAM shop_a ADD COLUMN n INTEGER"]
        for statement in statements:
            Client(follower, "shop_admin").sql(statement)
        lists = [Client(node, "ops").sql("SELECT key, statement, time FROM sys.changes") for node in cluster.nodes]
        assert lists == [lists[0]] * 3 and [row[:2] for row in lists[0]] == [["shop_admin", s] for s in statements]
        for expected in (leader, other):
            cluster.make_leader(expected)
            wait_for(lambda: Client(follower, "ops").sql("SELECT leader FROM sys.streams") == [[expected.name]],
                     f"sys.streams names {expected.name}")
        leader.kill()
        other.kill()
        wait_for(lambda: follower.state()["leader"] == "", "the last node knows that it is alone")
        assert Client(follower, "shop_admin").attempt("DROP STREAM IF EXISTS shop_b")[0] == 503
