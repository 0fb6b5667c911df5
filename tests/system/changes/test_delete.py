"""DELETE: what goes, what stays, and that no file keeps the bytes."""
import contextlib
import json
import os
import struct
import threading
import zlib

from support.deletions import ANN, ERASE, ORDERS, TOTALS, check_doctor, delete, files_with, order, send, wait_until_done
from support.harness import Server, becomes_true, wait_for, wait_live
from support.kafka import TOPIC, batch, crc32c, delete_records, produce
from support.kafka_port import KafkaServer, Wire
from support.kafka_transactions import Producer
from support.keys import Client, keys_variable
from support.postgres import FLAG, connect, port_in
from support.sharded import Sharded
from support.targets import REFUSED, Receiver, settings
from support.three_nodes import Cluster

WINDOWED = "MATERIALIZED VIEW {} AS SELECT window_start, customer, "
FLOWS = {
    "totals": "MATERIALIZED VIEW {} AS SELECT customer, sum(n) AS n, count(DISTINCT id) AS ids FROM orders "
              "GROUP BY customer",
    "closed": WINDOWED + "sum(n) AS n FROM TUMBLE(orders, 10m) GROUP BY window_start, customer LATENESS 1m",
    "final": WINDOWED + "sum(n) AS n FROM HOP(orders, 20m, 10m) GROUP BY window_start, customer LATENESS 1m EMIT FINAL",
    "visits": WINDOWED + "count(*) AS n FROM SESSION(orders, 7m) GROUP BY window_start, customer LATENESS 1m",
    "copies": "STREAM {} AS SELECT id, customer, n FROM orders WHERE n > 3",
    "latest": "TABLE {} AS SELECT customer, n FROM orders PRIMARY KEY (customer) DELETE WHEN n = 45",
    "by_id": "TABLE {} AS SELECT id, customer FROM orders PRIMARY KEY (id)",
    "large": "MATERIALIZED VIEW {} AS SELECT customer, n FROM totals WHERE n > 10",
    "counted": "MATERIALIZED VIEW {} AS SELECT customer, count(*) AS n FROM by_id GROUP BY customer",
    "newest": "MATERIALIZED VIEW {} AS SELECT customer, id FROM orders "
              "QUALIFY row_number() OVER (PARTITION BY customer ORDER BY ts DESC) = 1",
    "nested": "MATERIALIZED VIEW {} AS SELECT * FROM (SELECT customer, max(n) AS n FROM orders GROUP BY customer) "
              "WHERE n > 0",
    "running": "STREAM {} AS SELECT id, customer, sum(n) OVER (PARTITION BY customer ORDER BY ts) AS n FROM orders "
               "LATENESS 8m",
    "unpaid": "STREAM {} AS SELECT o.id, o.customer FROM orders o LEFT JOIN payments p ON p.id = o.id "
              "AND p.ts BETWEEN o.ts AND o.ts + 1h LATENESS 1m",
}


def test_delete_reaches_every_kind_of_flow_and_leaves_the_rest_as_it_was() -> None:
    """Its twin gets the same statements and events, but no DELETE."""
    def fill(one: Server) -> None:
        one.sql(ORDERS)
        one.sql("CREATE STREAM payments (id INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        for name, flow in {**FLOWS, "whole": "MATERIALIZED VIEW {} AS SELECT sum(n) AS n FROM orders"}.items():
            one.sql("CREATE " + flow.format(name))
            wait_live(one, name)
        send(one, "payments", [{"id": 5, "ts": order(6)["ts"]}])
        send(one, "orders", map(order, range(50)))
        send(one, "orders", [order(number, ts=order(1)["ts"]) for number in (100, 101)])  # late
        assert send(one, "orders", [order(200, n=ANN), order(201, n="x")], **{"Idempotency-Key": "a"})["rejected"] == 2

    def compare() -> None:
        for name in ["orders", *FLOWS, "closed_late", "running_late", "unpaid_late"]:
            rows = [sorted(map(json.dumps, one.sql(f"SELECT * FROM {name}"))) for one in (server, twin)]
            assert rows[0] == [row for row in rows[1] if ANN not in row], name
        assert server.sql("SELECT * FROM whole") == twin.sql("SELECT * FROM whole")

    with Server() as server, Server() as twin:
        fill(server)
        assert server.stop() == 0  # now the state store has it too
        server.start()
        fill(twin)
        assert {"data.mdb", "view.db"} <= set(map(os.path.basename, files_with(server)))
        assert "add CASCADE" in delete(server, "EXPLAIN " + ERASE.replace(" CASCADE", ""))["totals"]
        explained = delete(server, "EXPLAIN " + ERASE)
        assert server.sql("SELECT count(*) FROM orders") == [[52]] and server.sql("SELECT * FROM sys.deletions") == []
        answer = delete(server)
        assert files_with(server) == []
        assert answer == explained
        assert [answer[name] for name in ("orders", "orders_dead_letters", "totals", "copies")] == [11, 1, 1, 10]
        assert "not reached" in answer["whole"] and "not reached" in answer["backups"]
        compare()
        assert server.sql("SELECT raw ->> 'id' FROM orders_dead_letters") == [[201]]
        assert server.sql("SELECT rows FROM sys.views WHERE name = 'totals'") == [[3]]
        for column, table in ("detail", "audit"), ("statement", "changes"), ("sql", "query_log"):
            kept = server.sql(f"SELECT {column} FROM sys.{table} WHERE {column} LIKE 'DELETE%'")
            assert kept == [["DELETE FROM orders WHERE customer = ? CASCADE"]], table

        server.kill()
        server.start()
        assert send(server, "orders", map(order, range(50)))["duplicates"] == 50
        retried = server.post("orders", json.dumps(order(200, n=ANN)), headers={"Idempotency-Key": "a"})
        assert retried[0] == 409 and ANN not in str(retried)
        for one in server, twin:
            send(one, "orders", (order(number) for number in range(300, 320) if number % 5))
            send(one, "payments", [{"id": 0, "ts": order(400)["ts"]}])
        compare()
        check_doctor(server)
        assert files_with(server) == []


def test_delete_from_a_table_a_view_dead_letters_and_late_rows() -> None:
    with Server() as server:
        server.sql(ORDERS)
        server.sql("CREATE TABLE people (id INTEGER PRIMARY KEY, mail TEXT)")
        server.sql("CREATE " + FLOWS["closed"].format("closed"))
        wait_live(server, "closed")
        send(server, "people", [{"id": 1, "mail": "old-" + ANN}, {"id": 1, "mail": ANN}, {"id": 2, "mail": "b"}])
        assert server.sql("DELETE FROM people WHERE mail = ?", params=[ANN])[0] == ["people", "table", 1, None]
        assert server.sql("SELECT * FROM people") == [[2, "b"]] and files_with(server) == []

        server.post("orders", "not JSON: " + ANN)
        note = server.sql(ERASE)[1][3]
        assert "1 that are not JSON" in note, note
        assert delete(server, f"DELETE FROM orders_dead_letters WHERE raw LIKE '%{ANN}%'")["orders_dead_letters"] == 1
        assert files_with(server) == []

        send(server, "orders", map(order, range(30)))
        send(server, "orders", [order(number, ts=order(1)["ts"]) for number in (100, 101)])
        assert delete(server, "DELETE FROM closed_late WHERE raw ->> 'id' = 100")["closed_late"] == 1
        assert server.sql("SELECT raw ->> 'id' FROM closed_late") == [[101]]
        assert delete(server, "DELETE FROM closed WHERE customer = 'c1'")["closed"] > 0
        assert server.sql("SELECT DISTINCT customer FROM closed ORDER BY 1") == [[ANN], ["c0"], ["c2"]]
        assert server.sql("SELECT count(*) FROM orders") == [[32]]
        for statement, want, words in (("DELETE FROM orders", 400, "needs WHERE"),
                                       ("DELETE FROM orders WHERE n = 1) OR (1", 400, "has no '('"),
                                       ("DELETE FROM orders WHERE nobody = 1", 404, "nobody"),
                                       ("DELETE FROM orders_late WHERE n = 1", 404, "named orders_late")):
            status, _, body = server.sql_answer(statement)
            assert status == want and words in body.decode(), (statement, status, body)
        check_doctor(server)


def gzipped(plain: bytes) -> bytes:
    checked = b"\0\1" + plain[23:61] + zlib.compress(plain[61:], wbits=31)
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def test_delete_reaches_packed_files_and_what_no_query_sees() -> None:
    with Receiver() as hook, KafkaServer(env=settings(hook.folder, hook=hook.url)) as server:
        server.sql(ORDERS + " RETAIN 7d MAX 2MiB")  # MAX makes small segments
        server.sql("CREATE SINK k FROM orders INTO hook")
        send(server, "orders", [order(5000, n=REFUSED)])
        wait_for(lambda: server.sql("SELECT 1 FROM sys.sink_dead_letters"), "the sink's dead letter")
        server.sql("PAUSE SINK k")
        # Small batches are compressed with their segment, and large ones before the log.
        for first, count in (*((n, 32) for n in range(0, 1600, 32)), (1600, 400), (2000, 400)):
            send(server, "orders", (order(number, n=0, text="x" * 100) for number in range(first, first + count)))
        wait_for(lambda: {".parquet", ".zst"} <= {os.path.splitext(name)[1] for name in files_with(server)}
                 or threading.Event().wait(0.3), "column files and a compressed segment")
        answer = delete(server)
        assert (answer["orders"], answer["k"]) == (481, 1) and files_with(server) == []
        assert server.sql("SELECT count(*), sum(id) FROM orders") == [[1920, sum(n for n in range(2400) if n % 5)]]

        server.sql("CREATE STREAM t " + TOPIC.format(1))
        mine, other = (json.dumps(order(number)).encode() for number in (0, 1))
        assert produce(server.kafka, "t", batch([(None, mine), (None, other)])) == (0, 0)
        assert delete_records(server.kafka, "t", 1) == (1, 0)
        with contextlib.closing(Wire(server.kafka)) as wire:
            producer = Producer(wire, "p")
            assert producer.add("t") == 0 and producer.send("t", mine)[0] == 0
            erase = f"DELETE FROM t WHERE payload ->> 'customer' = '{ANN}'"
            assert "not reached" in delete(server, erase)["sys.transactions"]
            assert len(files_with(server)) == 1  # the staged batch
            assert producer.end(False) == 0
        wait_for(lambda: server.sql("SELECT * FROM sys.transactions") == [], "the abort")
        assert produce(server.kafka, "t", gzipped(batch([(None, other), (None, mine), (None, other)]))) == (0, 2)
        assert delete(server, erase)["t"] == 1 and files_with(server) == []
        assert server.sql("SELECT _offset FROM t") == [[1], [2], [4]]


def test_delete_a_kill_at_any_step_loses_no_other_event() -> None:
    """DELETE_KILLS=50 kills at that many moments, instead of 3."""
    with Server() as server:
        server.sql(ORDERS)
        server.sql(TOTALS.format("totals"))
        wait_live(server, "totals")
        kills = int(os.environ.get("DELETE_KILLS", 3))
        for turn in range(kills):
            send(server, "orders", map(order, range(turn * 20, turn * 20 + 20)))

            def try_to_delete() -> None:
                with contextlib.suppress(OSError):
                    server.sql_answer(ERASE)
            deleting = threading.Thread(target=try_to_delete)
            deleting.start()
            becomes_true(lambda: not deleting.is_alive(), 0.01 * 1.6 ** (turn * 3 % 11))  # any moment is right
            server.kill()
            deleting.join()
            server.start()
            if server.sql("SELECT count(*) FROM sys.deletions") == [[turn]]:
                delete(server)  # else its last entry is in the log, and the node goes on by itself
            wait_until_done(server)
            others = [number for number in range(turn * 20 + 20) if number % 5]
            assert server.sql("SELECT id FROM orders ORDER BY 1") == [[number] for number in others]
            assert server.sql("SELECT count(*), sum(n) FROM totals") == [[3, sum(others)]]
            assert files_with(server) == []
        check_doctor(server)


def test_delete_reaches_a_node_that_was_down() -> None:
    with Cluster() as cluster:
        cluster.start()
        leader, follower, down = cluster.roles()
        leader.sql(ORDERS)
        leader.sql(TOTALS.format("totals"))
        wait_live(follower, "totals")
        send(leader, "orders", map(order, range(50)))
        cluster.same_rows("SELECT * FROM totals")
        down.kill()
        answer = delete(follower)
        assert answer["orders"] == 10 and "not done yet" in answer[down.name], answer
        assert files_with(leader) == files_with(follower) == [] and files_with(down) != []
        assert follower.sql("SELECT node FROM sys.deletions WHERE NOT done") == [[down.name]]
        follower.sql(TOTALS.format("later"))
        cluster.start()
        wait_until_done(follower)
        assert files_with(down) == []
        assert send(down, "orders", map(order, range(50)))["duplicates"] == 50
        assert cluster.same_rows("SELECT id FROM orders ORDER BY 1") == [[n] for n in range(50) if n % 5]
        for node in cluster.nodes:
            wait_live(node, "later")
        totals = [[f"c{c}", sum(n for n in range(c, 50, 3) if n % 5)] for c in range(3)]
        for view in "totals", "later":
            assert cluster.same_rows(f"SELECT * FROM {view} ORDER BY 1") == totals


def test_delete_in_another_shard_by_http_and_postgres() -> None:
    with Sharded(extra=FLAG) as cluster:
        cluster.start()
        first, second = cluster.nodes
        first.sql(ORDERS + " SHARD 1")
        send(first, "orders", map(order, range(50)))
        assert delete(first)["orders"] == 10
        assert files_with(first) == files_with(second) == []
        with connect(port_in(first.output())) as session:
            notices: list[str] = []
            session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
            assert session.execute("DELETE FROM orders WHERE id < 5").statusmessage == "DELETE 4"
            assert "not reached" in notices[-1], notices
            assert session.execute("DELETE FROM orders WHERE customer = %s AND id < %s", ["c0", 10]).rowcount == 2
        assert first.sql("SELECT node, deleted, done FROM sys.deletions ORDER BY time") == [
            [second.name, 10, True], [second.name, 4, True], [second.name, 2, True]]


def test_delete_needs_an_admin_and_stays_within_its_scope() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for stream in "shop_orders", "secret_pay":
            ops.sql(ORDERS.replace("orders", stream))
            ops.send(stream, json.dumps(order(0)))
        ops.sql("CREATE STREAM secret_copy AS SELECT * FROM shop_orders")
        wait_for(lambda: ops.sql("SELECT state FROM sys.views") == [["live"]], "the derived stream")
        erase = ERASE.replace("orders", "shop_orders")
        for key in "analyst", "till", "shop_reader":
            assert [Client(server, key).attempt(how + erase)[0] for how in ("", "EXPLAIN ")] == [403, 403]
        for statement in ("DELETE FROM secret_pay WHERE id = 0", "DELETE FROM secret_pay_dead_letters WHERE id = 0",
                          "DELETE FROM shop_orders WHERE id IN (SELECT id FROM secret_pay)"):
            assert shop.attempt(statement)[0] == 404, statement
        answer = shop.sql(erase)
        assert answer[0][2] == 1 and "secret" not in str(answer) and "does not see" in str(answer), answer
        assert ops.sql("SELECT (SELECT count(*) FROM secret_pay), (SELECT count(*) FROM secret_copy)") == [[1, 1]]
        ops.sql("DELETE FROM secret_pay WHERE id = 0")
        assert "secret" not in shop.attempt("SELECT * FROM sys.deletions")[1]
        assert shop.sql("SELECT count(done) > 0, count(statement) FROM sys.deletions") == [[1, 0]]
