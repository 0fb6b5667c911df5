"""Derived streams, tables and lookup joins against a computation in Python."""
import collections
import json
import random
from typing import Any, Callable

from support.harness import Server, problem, wait_for, wait_live
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.three_nodes import Cluster

Event = dict[str, Any]
Request = tuple[str, list[Event]]
Ask = Callable[[str], Any]

T0, MINUTE = 1_700_000_040_000, 60_000
SOURCES = [
    "CREATE STREAM orders (id INTEGER, sku TEXT, customer INTEGER, qty INTEGER, items JSON, ts TIMESTAMP, "
    "EVENT TIME ts DELAY 1h) PARTITIONS 3 BY customer",
    "CREATE STREAM changes (op TEXT, before JSON, after JSON, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1",
    "CREATE TABLE products (sku TEXT PRIMARY KEY, kind TEXT)",
    "CREATE TABLE prices (sku TEXT, since TIMESTAMP, cents INTEGER, PRIMARY KEY (sku, since))"]
# In the order of their creation. % stands for a suffix.
FLOWS = {
    "customers": "TABLE customers% AS SELECT coalesce(after ->> '$.id', before ->> '$.id')::integer AS id, "
                 "after ->> '$.tier' AS tier FROM changes PRIMARY KEY (id) DELETE WHEN op = 'd'",
    "large": "STREAM large% AS SELECT * FROM orders WHERE qty > 5",
    "lines": "STREAM lines% AS SELECT o.id, i.key AS line, i.value ->> '$.sku' AS sku, i.value ->> '$.n' AS n "
             "FROM large% o, json_each(o.items) i WHERE i.value ->> '$.n' > 1",
    "by_kind": "MATERIALIZED VIEW by_kind% AS SELECT p.kind, count(*) AS n, sum(l.n) AS units FROM lines% l "
               "LEFT JOIN products FOR SYSTEM_TIME AS OF PROCTIME() p ON p.sku = l.sku GROUP BY p.kind",
    "priced": "STREAM priced% AS SELECT o.id, c.tier, qty * cents AS total FROM orders o "
              "JOIN customers% c ON c.id = o.customer AND c.tier <> 'banned' "
              "ASOF LEFT JOIN prices p ON p.sku = o.sku AND o.ts >= p.since",
    "hourly": "MATERIALIZED VIEW hourly% AS SELECT epoch_ms(window_start) AS start, kind, sum(qty) AS qty "
              "FROM TUMBLE(orders, 1h) o JOIN products FOR SYSTEM_TIME AS OF PROCTIME() p ON p.sku = o.sku "
              "GROUP BY window_start, p.kind"}


def create_flows(server: Any, suffix: str = "") -> None:
    for name, statement in FLOWS.items():
        server.sql("CREATE " + statement.replace("%", suffix))
        wait_live(server, name + suffix)


def random_requests(seed: int, size: int) -> list[Request]:
    """The same events in the same order for every size."""
    rng = random.Random(seed)

    def sku() -> str:
        return rng.choice("abcde")

    def event(stream: str, i: int) -> Event:
        ts = T0 + (i - rng.randrange(30)) * MINUTE
        gone = {"_deleted": True} if rng.random() < 0.25 else {}
        if stream == "products":
            return {"sku": sku(), "kind": rng.choice(("tool", "toy", None)), **gone}
        if stream == "prices":
            return {"sku": sku(), "since": T0 + rng.randrange(8) * 40 * MINUTE, "cents": rng.randrange(100), **gone}
        if stream == "changes":
            row = {"id": rng.randrange(6), "tier": rng.choice(("gold", "new", "new", "banned"))}
            return {"op": "d", "before": row, "ts": ts} if gone else {"op": "u", "after": row, "ts": ts}
        return {"id": i, "sku": rng.choice((sku(), sku(), sku(), None)), "customer": rng.randrange(7),
                "qty": rng.randrange(10), "ts": ts,
                "items": [{"sku": sku(), "n": rng.randrange(12)} for _ in range(rng.randrange(4))]}

    requests, count = [], 0
    for stream in ["products", "prices", "changes", "orders"] * 4:
        events = [event(stream, count + i) for i in range(40 if stream == "orders" else 12)]
        count += len(events)
        requests += [(stream, events[i:i + size]) for i in range(0, len(events), size)]
    return requests


def send(server: Any, requests: list[Request]) -> None:
    for stream, events in requests:
        status, answer = server.post(stream, "\n".join(map(json.dumps, events)))
        assert status == 200 and answer["accepted"] == len(events), answer


class Model:
    """What the flows hold if they were created after `created` of the requests."""

    def __init__(self, requests: list[Request], created: int) -> None:
        self.products: dict[str, Any] = {}
        self.prices: dict[tuple[str, int], int] = {}
        self.customers: dict[int, tuple[int, Any]] = {}
        self.large: list[Event] = []
        self.lines: list[list[Any]] = []
        self.priced: list[list[Any]] = []
        self.by_kind: dict[Any, list[int]] = collections.defaultdict(list)
        self.hourly: dict[tuple[int, Any], int] = collections.Counter()
        self.unmatched = 0
        before = sorted(requests[:created], key=lambda request: request[0] == "orders")
        for stream, events in before + requests[created:]:
            for event in events:
                (self.order if stream == "orders" else self.change)(stream, event)

    def change(self, stream: str, event: Event) -> None:
        if stream == "changes":
            row = event.get("after") or event["before"]
            if event["ts"] >= self.customers.get(row["id"], (0, None))[0]:
                self.customers[row["id"]] = event["ts"], None if event["op"] == "d" else row["tier"]
            return
        table: Any = self.products if stream == "products" else self.prices
        key = event["sku"] if stream == "products" else (event["sku"], event["since"])
        table[key] = event.get("kind", event.get("cents"))
        if "_deleted" in event:
            del table[key]

    def order(self, _: str, order: Event) -> None:
        if order["qty"] > 5:
            self.large.append(order)
            for line, item in enumerate(order["items"]):
                if item["n"] > 1:
                    self.lines.append([order["id"], line, item["sku"], item["n"]])
                    self.by_kind[self.products.get(item["sku"])].append(item["n"])
        tier = self.customers.get(order["customer"], (0, None))[1]
        if tier not in (None, "banned"):
            earlier = [key for key in self.prices if key[0] == order["sku"] and key[1] <= order["ts"]]
            self.priced.append([order["id"], tier, order["qty"] * self.prices[max(earlier)] if earlier else None])
        if order["sku"] in self.products:
            self.hourly[order["ts"] // (60 * MINUTE) * 60 * MINUTE, self.products[order["sku"]]] += order["qty"]
        else:
            self.unmatched += 1

    def check(self, ask: Ask, suffix: str = "") -> None:
        def same(query: str, rows: Any) -> None:
            assert rows and sorted(ask(query.replace("%", suffix)), key=repr) == sorted(rows, key=repr), query

        same("SELECT * FROM products", [list(row) for row in self.products.items()])
        same("SELECT sku, epoch_ms(since), cents FROM prices", [[*key, cents] for key, cents in self.prices.items()])
        same("SELECT * FROM customers%", [[key, tier] for key, (_, tier) in self.customers.items() if tier])
        same("SELECT _value FROM large%", [[json.dumps(order)] for order in self.large])
        same("SELECT * FROM lines%", self.lines)
        same("SELECT * FROM priced%", self.priced)
        same("SELECT * FROM by_kind%", [[kind, len(ns), sum(ns)] for kind, ns in self.by_kind.items()])
        same("SELECT * FROM hourly%", [[*key, qty] for key, qty in self.hourly.items()])
        same("SELECT kind, filtered, unmatched FROM sys.views WHERE name = 'hourly%'",
             [["view", self.unmatched, self.unmatched]])
        # An event keeps its partition, key and append time, and offsets count from 0 in the order of the source.
        same("SELECT count(*) FROM (SELECT row_number() OVER (PARTITION BY o._partition ORDER BY o._offset, line) "
             "- 1 AS n, l._offset AS at FROM lines% l JOIN orders o ON o.id = l.id AND o._partition = l._partition "
             "AND o._key = l._key AND o._append_time = l._append_time) WHERE n = at", [[len(self.lines)]])


def check_doctor(server: Any, compared: int) -> None:
    server.stop()
    doctor = server.cli("doctor", "--data", server.data + "/d", "-o", "json")
    assert doctor.stdout, doctor.stderr
    checks = json.loads(doctor.stdout)["checks"]
    assert doctor.returncode == 0, [check for check in checks if check["result"] not in ("ok", "skipped")]
    assert sum("recomputed" in check["found"] for check in checks) == compared, checks


def test_flows_equal_a_computation_for_any_request_size_over_kills_and_when_created_later() -> None:
    for size in (5, 100):
        requests = random_requests(1, size)
        half = len(requests) // 2
        with Server() as server:
            for statement in SOURCES:
                server.sql(statement)
            create_flows(server)
            send(server, requests[:half // 2])
            server.stop()
            server.start()
            send(server, requests[half // 2:half])
            create_flows(server, "_later")
            server.kill()
            server.start()
            send(server, requests[half:])
            server.kill()
            server.start()
            Model(requests, 0).check(server.sql)
            Model(requests, half).check(server.sql, "_later")
            check_doctor(server, 2 + 2 * len(FLOWS))


def test_flows_have_the_same_rows_and_offsets_on_three_nodes_over_a_leader_change() -> None:
    requests = random_requests(2, 20)
    half = len(requests) // 2
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        for statement in SOURCES:
            follower.sql(statement)
        create_flows(follower)
        send(leader, requests[:half])
        create_flows(follower, "_later")
        leader.kill()
        cluster.start()
        send(follower, requests[half:])
        Model(requests, 0).check(cluster.same_rows)
        Model(requests, half).check(cluster.same_rows, "_later")
        assert cluster.same_rows("SELECT _partition, _offset, _append_time, _value FROM priced_later ORDER BY 1, 2")
        assert follower.post("large", '{"id":1}')[0] == 409


def events_of(server: Any, stream: str) -> list[Any]:
    return [json.loads(row[0]) for row in server.sql(f"SELECT _value FROM {stream} ORDER BY _partition, _offset")]


def test_columns_keep_their_types_and_too_much_output_is_a_dead_letter() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (t TEXT, r REAL, b BOOLEAN, at TIMESTAMP, j JSON, x BLOB) PARTITIONS 1")
        server.sql("CREATE STREAM typed AS SELECT *, CAST(t AS INTEGER) AS n, r * 2 AS twice, j -> '$.a' AS a, "
                   "json_object('k', t) AS made, bucket(at, '1d') AS day, t || '\"' AS quoted FROM s")
        server.sql("CREATE STREAM each AS SELECT e.key, e.value, e.type FROM s, json_each(j) e")
        event = {"t": "12", "r": 1.5, "b": True, "at": "2026-03-06T08:15:00.000Z",
                 "j": {"a": [1], "b\"": "x,:]"}, "x": "AP8="}
        send(server, [("s", [event, {"j": list(range(10_001))}, {"j": [None, 2.5]}, {"j": list(range(100_001))}])])
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[4]], "the events are applied")
        assert events_of(server, "typed")[0] == {**event, "n": 12, "twice": 3.0, "a": [1], "made": {"k": "12"},
                                                 "day": "2026-03-06T00:00:00.000Z", "quoted": '12"'}
        answer = json.loads(server.sql_answer("SELECT * FROM typed LIMIT 1")[2])
        assert [column["type"] or None for column in answer["columns"]] == \
            ["TEXT", "REAL", "BOOLEAN", "TIMESTAMP", "JSON", "BLOB", "INTEGER", "REAL", "JSON", "JSON", "TIMESTAMP",
             "TEXT"]
        assert answer["rows"][0][7] == 3.0 and answer["rows"][0][11] == '12"'
        assert [list(e.values()) for e in events_of(server, "each")] == \
            [["a", [1], "array"], ['b"', "x,:]", "text"], [0, None, "null"], [1, 2.5, "real"]]
        assert server.sql("SELECT reason, json_array_length(raw, '$.j') FROM each_dead_letters") == \
            [["too_large", 10_001], ["too_large", 100_001]]
        assert "dead letters: 2" in str(server.sql("EXPLAIN VIEW each"))
        check_doctor(server, 2)


def test_a_derived_stream_is_followed_replaced_and_dropped_with_what_reads_it() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 0s IDLE AFTER 100ms) "
                   "PARTITIONS 1 RETAIN 30d")
        server.sql("CREATE TABLE t (k TEXT PRIMARY KEY, label TEXT NOT NULL)")
        assert server.cli("produce", "t", "--format", "csv", input=b"k,label\na,first\nb,second\n").returncode == 0
        send(server, [("s", [{"k": "old", "n": 1, "ts": T0}])])
        server.sql("CREATE STREAM d AS SELECT k, n FROM s FROM NOW")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c FROM TUMBLE(d, 100ms) "
                   "GROUP BY window_start EMIT FINAL")
        events, rows = Tail(server, "/v1/streams/d/tail"), Tail(server, "/v1/views/t/tail")
        events.until_live()
        assert "second" in str(rows.until_live())
        send(server, [("s", [{"k": "a", "n": 2, "ts": T0}]), ("t", [{"k": "b", "_deleted": True}])])
        assert '"n": 2' in json.dumps(events.next()) and rows.next()[1]["row"] is None
        wait_for(lambda: server.sql("SELECT epoch_ms(window_start), c FROM v") == [[T0, 1]], "a tick closes the window")
        assert server.sql('SELECT _offset, k FROM "t (changes)" WHERE _deleted') == [[2, "b"]]
        assert b"second" in server.request("GET", "/v1/streams/t/events?from=beginning&where=t.k='b'")[2]
        assert server.post("t", '{"k":"c"}')[1]["rejected"] == 1

        server.sql("CREATE OR REPLACE STREAM d AS SELECT s.k, n, label FROM s LEFT JOIN t ON t.k = s.k KEEP RESULTS")
        send(server, [("s", [{"k": "a", "n": 3, "ts": T0 + MINUTE}])])
        server.kill()
        server.start()
        assert server.sql("SELECT _offset, * FROM d") == [[0, "a", 2, None], [1, "a", 3, "first"]]
        stored = json.loads(server.request("GET", "/v1/streams/d")[2])["settings"]["statement"]
        assert "RETAIN 30d" in stored and "IDLE AFTER 100ms" in stored
        server.sql(stored.replace("CREATE STREAM d", "CREATE STREAM copy"))
        assert server.sql("SELECT source, target, kind FROM sys.lineage WHERE target <> 'copy' ORDER BY 2, 1") == \
            [["s", "d", "stream"], ["t", "d", "stream"],
             [None, "s", "stream"], [None, "t", "table"], ["d", "v", "view"]]
        assert server.sql("SELECT name, kind, stream, rows FROM sys.views WHERE name IN ('d', 't') ORDER BY 1") == \
            [["d", "stream", "s", 2], ["t", "table", None, 1]]
        for refused in ("CREATE OR REPLACE STREAM d AS SELECT n FROM s", "ALTER STREAM s ADD COLUMN label TEXT",
                        "ALTER STREAM d SET PARTITIONS 2", "DROP TABLE t", "DROP STREAM s", "FLUSH d"):
            assert server.sql_answer(refused)[0] == 409, refused
        assert [server.sql_answer(wrong)[0] for wrong in ("DROP STREAM t", "DROP VIEW d", "DROP TABLE d")] == [404] * 3
        server.sql("DROP TABLE t CASCADE")
        assert server.sql("SELECT target FROM sys.lineage") == [["s"]]
        server.sql("CREATE STREAM v AS SELECT * FROM s")
        wait_live(server, "v")
        check_doctor(server, 1)


def test_a_statement_that_cannot_work_is_refused_with_its_position() -> None:
    with Server() as server:
        for statement in SOURCES:
            server.sql(statement)
        join = "CREATE STREAM x AS SELECT o.id FROM orders o "
        for statement, why in [
                ("CREATE STREAM x AS SELECT id, ^nope FROM orders", "no such column: nope"),
                ("CREATE STREAM x AS SELECT id FROM ^nope", "no stream named nope"),
                ("CREATE STREAM x AS SELECT ^qty + 1 FROM orders", "needs a name"),
                ("CREATE STREAM x AS SELECT id, ^qty AS id FROM orders", "two columns"),
                ("CREATE STREAM x AS SELECT ^count(*) AS n FROM orders", "MATERIALIZED VIEW"),
                ("CREATE STREAM x AS SELECT id FROM orders WHERE ts > ^now()", "only be used in queries"),
                ("CREATE STREAM x AS SELECT id FROM orders ^LATENESS 1m", "two streams"),
                ("CREATE STREAM x AS SELECT * FROM ^products", "is a table"),
                ("CREATE TABLE x AS SELECT id FROM orders PRIMARY KEY (^sku)", "sku is none"),
                ("CREATE TABLE x (a TEXT)^", "needs a key"),
                (join + "JOIN ^nope n ON n.id = o.id", "no table or stream named nope"),
                (join + "JOIN prices p ON ^p.sku = o.sku", "add p.since = a value"),
                (join + "JOIN products p ON ^p.sku = o.sku OR p.kind = 'toy'", "whole PRIMARY KEY"),
                (join + "JOIN products p ON p.sku = ^sku", "ambiguous"),
                (join + "JOIN products p ON p.sku = o.sku ^COLLATE NOCASE", "compared exactly"),
                (join + "JOIN products p ON p.sku = ^o.nope", "no such column: o.nope"),
                (join + "ASOF JOIN products p ON ^p.sku = o.sku", "add p.sku <= a value"),
                (join + "^RIGHT JOIN products p ON p.sku = o.sku", "not supported")]:
            answer = server.sql_answer(statement.replace("^", ""))
            assert problem(answer)[2] == statement.index("^") and why in answer[2].decode(), (statement, answer)
        server.sql("CREATE MATERIALIZED VIEW x AS SELECT count(*) AS n FROM orders, json_each(items)")
        for i in range(9):
            status = server.sql_answer(f"CREATE STREAM c{i} AS SELECT * FROM {f'c{i - 1}' if i else 'orders'}")[0]
            assert (status == 200) == (i < 8)


def test_a_limited_key_reads_a_flow_only_if_it_reads_all_its_inputs() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for statement in ("STREAM shop_s (id TEXT)", "STREAM secret (id TEXT)", "TABLE secret_t (id TEXT PRIMARY KEY)",
                          "STREAM shop_own AS SELECT * FROM shop_s", "STREAM shop_d AS SELECT * FROM secret",
                          "STREAM shop_chain AS SELECT * FROM shop_d",
                          "TABLE shop_t AS SELECT * FROM secret PRIMARY KEY (id)",
                          "MATERIALIZED VIEW shop_v AS SELECT count(*) AS n FROM shop_d",
                          "MATERIALIZED VIEW shop_j AS SELECT count(*) AS n FROM shop_s s "
                          "JOIN secret_t t ON t.id = s.id"):
            ops.sql("CREATE " + statement)
        assert [ops.send(stream)[0] for stream in ("secret", "shop_s")] == [200, 200]
        assert shop.sql("SELECT id FROM shop_own") == [["1"]]
        assert shop.sql("SELECT target FROM sys.lineage ORDER BY 1") == [["shop_own"], ["shop_s"]]
        assert shop.sql("SELECT name FROM sys.views") == [["shop_own"]]
        assert [stream["name"] for stream in shop.get("/v1/streams")["streams"]] == ["shop_own", "shop_s"]
        ops.sql("CREATE STREAM secret_copy AS SELECT * FROM shop_own FROM NOW")
        for statement in ("DROP STREAM shop_s CASCADE", "DROP STREAM shop_own CASCADE", "DROP STREAM shop_own"):
            status, answer = shop.attempt(statement)
            assert status == 403 and "secret" not in answer and "shop_j" not in answer, (statement, answer)
        for name in ("shop_d", "shop_chain", "shop_t", "shop_v", "shop_j"):
            assert ops.attempt(f"SELECT * FROM {name}")[0] == 200
            for statement in ("SELECT * FROM %", "SELECT * FROM %_dead_letters", "EXPLAIN VIEW %", "DESCRIBE %",
                              "DROP STREAM %",
                              "CREATE STREAM shop_x AS SELECT * FROM %",
                              "CREATE OR REPLACE STREAM % AS SELECT * FROM shop_s",
                              "CREATE STREAM shop_x AS SELECT s.id FROM shop_s s JOIN % t ON t.id = s.id"):
                status, answer = shop.attempt(statement.replace("%", name))
                assert status >= 400 and "secret" not in answer, (statement, name, answer)
            for path in ("streams/%", "streams/%/events", "streams/%/event?partition=0&offset=0", "streams/%/histogram",
                         "streams/%/tail", "views/%/tail"):
                assert shop.ask("GET", "/v1/" + path.replace("%", name))[0] in (403, 404), (path, name)
