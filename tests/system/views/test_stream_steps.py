"""UNION ALL, OVER and ASOF on ordered keys in flows, each against its own SELECT run as a query."""
import ipaddress
import json
import random

import pytest

from support.harness import Server, problem, wait_for
from support.keys import Client, keys_variable
from support.listeners import Tail
from support.row_views import send
from support.targets import Receiver, settings
from support.three_nodes import Cluster

START, DELAY, LATENESS = 1_711_497_600_000, 1000, 20_000
STREAMS = [
    "CREATE STREAM a (id INTEGER, k TEXT, v INTEGER, r REAL, payload JSON FROM '$', ts TIMESTAMP, "
    "EVENT TIME ts DELAY 1s) PARTITIONS 2 BY id",
    "CREATE STREAM b (id INTEGER, v TEXT, r INTEGER, at TIMESTAMP, EVENT TIME at DELAY 5s) PARTITIONS 1"]
UNITED = ("SELECT id, v || '' AS v, r, NULL AS k, ts FROM a WHERE v > 0 "
          "UNION ALL SELECT id, v || '', r, 'b', at FROM b UNION ALL SELECT -id, NULL, r * 2, k, ts FROM a WHERE v > 3")
# In a query, BY_TIME also says how ties are broken. RANGE takes all events of a time, so it has no ties.
CALLS = [
    "v - lag(v) OVER (PARTITION BY k ORDER BY BY_TIME)", "lag(r, 3, 0) OVER (PARTITION BY k ORDER BY BY_TIME)",
    "ts - lag(ts) OVER (PARTITION BY k, id % 2 ORDER BY BY_TIME)", "lag(extra) OVER (ORDER BY BY_TIME)",
    "row_number() OVER (PARTITION BY k ORDER BY BY_TIME)", "first_value(k) OVER (ORDER BY BY_TIME ROWS 2 PRECEDING)",
    "first_value(v) OVER (PARTITION BY k ORDER BY BY_TIME)", "sum(v) OVER (PARTITION BY k ORDER BY ts)",
    "sum(r) OVER (PARTITION BY k ORDER BY ts RANGE 5s PRECEDING)", "sum(extra) OVER (ORDER BY ts RANGE CURRENT ROW)",
    "avg(v) OVER (PARTITION BY k ORDER BY BY_TIME ROWS BETWEEN 4 PRECEDING AND CURRENT ROW)",
    "count(*) FILTER (WHERE v > 2) OVER (PARTITION BY k ORDER BY ts RANGE INTERVAL '9 seconds' PRECEDING)",
    "min(r) OVER (PARTITION BY k ORDER BY ts RANGE 12s PRECEDING)", "max(k) OVER (ORDER BY BY_TIME ROWS 2 PRECEDING)",
    "max(v * id) OVER (PARTITION BY k ORDER BY ts)", "count(v) OVER w"]
FRAMED = ("SELECT id, ts, " + ", ".join(f"{call} AS c{i}" for i, call in enumerate(CALLS)) +
          " FROM a WHERE id % 7 <> 3 AND_IN_TIME WINDOW w AS (PARTITION BY k ORDER BY ts RANGE 3s PRECEDING)")
FLOWS = {"united": UNITED, "framed": FRAMED.replace("BY_TIME", "ts").replace("AND_IN_TIME", "") + " LATENESS 20s"}


def create(server, name, select, kind="STREAM"):
    server.sql(f"CREATE {kind} {name} AS {select}")
    wait_for(lambda: server.sql(f"SELECT state FROM sys.views WHERE name = '{name}'") == [["live"]], "it is live")


def check_doctor(server):
    server.stop()
    doctor = server.cli("doctor", "--data", server.data + "/d")
    assert doctor.returncode == 0 and b"not compared" not in doctor.stdout, doctor.stdout + doctor.stderr


def random_events(seed, count=160):
    """The last events of `a` are far ahead, in both partitions, and end the wait of all others."""
    rng = random.Random(seed)

    def maybe(value):
        return value if rng.random() < 0.85 else None
    a = [{"id": i, "k": maybe(rng.choice("xyz")), "v": maybe(rng.randrange(-2, 9)), "r": maybe(rng.randrange(999) / 10),
          "extra": rng.choice((1, 2.5, "7", "text", None)),
          "ts": START + 1000 * (i // 2 - rng.choice((0, rng.randrange(30))))} for i in range(count)]
    return {"a": a + [{"id": 1000 + i, "ts": START + 3_600_000} for i in range(12)],
            "b": [{"id": i, "v": maybe(f"v{i}"), "r": i, "at": START + 1000 * i} for i in range(count)]}


def check_flows(ask, suffix=""):
    assert ask(f"SELECT * FROM united{suffix} ORDER BY 1, 2, 3") == ask(f"SELECT * FROM ({UNITED}) ORDER BY 1, 2, 3")
    assert ask(f"SELECT DISTINCT _partition, id < 0, k IS 'b' FROM united{suffix} WHERE id <> 0 ORDER BY 1") == \
        [[0, 0, 0], [1, 0, 0], [2, 0, 1], [3, 1, 0], [4, 1, 0]]
    highest, late = {}, []
    for partition, number, ms in ask("SELECT _partition, id, epoch_ms(ts) FROM a ORDER BY _partition, _offset"):
        if ms + LATENESS < highest.get(partition, 0) - DELAY and number % 7 != 3:
            late.append(number)
        highest[partition] = max(ms, highest.get(partition, 0))
    assert late and ask(f"SELECT raw ->> 'id' FROM framed{suffix}_late ORDER BY 1") == [[n] for n in sorted(late)]
    query = FRAMED.replace("BY_TIME", "ts, _weir_arrival, _offset").replace(
        "AND_IN_TIME", f"AND id < 1000 AND id NOT IN ({', '.join(map(str, late))})")
    got, wanted = ask(f"SELECT * FROM framed{suffix} ORDER BY id"), ask(query + " ORDER BY id")
    assert len(got) == len(wanted) > 100
    for row, right in zip(got, wanted):
        assert row == right, [(row[0], call, x, y) for call, x, y in zip(CALLS, row[2:], right[2:]) if x != y]
    times = ask(f"SELECT _partition, ts FROM framed{suffix} ORDER BY _partition, _offset")
    assert times == sorted(times)


@pytest.mark.costly
def test_stream_steps_equal_their_queries_for_any_request_size_over_kills_and_when_built():
    for size in (3, 70):
        events = random_events(size)
        with Server() as server:
            for statement in STREAMS:
                server.sql(statement)
            for name, select in FLOWS.items():
                create(server, name, select)
            for i, at in enumerate(range(0, 180, size)):
                for stream in events:
                    send(server, stream, events[stream][at:at + size])
                if i == (20 if size == 3 else 0):
                    server.stop()
                    server.start()
                if i == (30 if size == 3 else 1):
                    server.kill()
                    server.start()
            check_flows(server.sql)
            for name, select in FLOWS.items():
                create(server, name + "_built", select)
                assert server.sql(f"SELECT _partition, _offset, * FROM {name} ORDER BY 1, 2") == \
                    server.sql(f"SELECT _partition, _offset, * FROM {name}_built ORDER BY 1, 2")
            check_doctor(server)


def test_stream_steps_are_the_same_on_three_nodes_over_a_leader_change():
    events = random_events(5)
    with Cluster() as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        for statement in STREAMS + ["CREATE TABLE tiers (low INTEGER PRIMARY KEY)"]:
            follower.sql(statement)
        send(leader, "tiers", [{"low": 0}, {"low": 5}])
        for name, select in FLOWS.items():
            create(follower, name, select)
        create(follower, "tiered", "SELECT id, v, low FROM a ASOF JOIN tiers ON low <= v")
        for stream in events:
            send(leader, stream, events[stream][:90])
        leader.kill()
        cluster.start()
        for stream in events:
            send(follower, stream, events[stream][90:])
        check_flows(cluster.same_rows)
        assert cluster.same_rows("SELECT * FROM tiered ORDER BY 1") == \
            cluster.same_rows("SELECT id, v, v - v % 5 FROM a WHERE v >= 0 ORDER BY 1")
        for name in FLOWS:
            assert cluster.same_rows(f"SELECT _partition, _offset, _append_time, * FROM {name} ORDER BY 1, 2")


def test_stream_steps_union_keeps_whole_events_and_each_input_has_its_watermarks():
    with Server() as server:
        for name, delay in (("eu", "1s"), ("us", "9s")):
            server.sql(f"CREATE STREAM {name} (k TEXT, ts TIMESTAMP, EVENT TIME ts DELAY {delay}) PARTITIONS 1 BY k")
        create(server, "world", "SELECT * FROM eu UNION ALL SELECT * FROM us")
        create(server, "final", "SELECT window_start, count(*) AS n FROM TUMBLE(world, 1m) GROUP BY 1 EMIT FINAL",
               "MATERIALIZED VIEW")
        send(server, "us", [{"k": "x", "ts": START, "undeclared": 1}])
        send(server, "eu", [{"k": "x", "ts": START}, {"k": "x", "ts": START + 3_600_000}])
        send(server, "us", [{"k": "x", "ts": START + 1}, {"k": "x", "ts": START + 65_000}])
        assert server.sql("SELECT n FROM final") == []
        send(server, "us", [{"k": "x", "ts": START + 70_000}])
        assert server.sql("SELECT n FROM final") == [[3]]
        assert server.sql("SELECT count(*) FROM world WHERE k = 'x'") == [[6]]
        assert server.sql("SELECT sum(_value ->> 'undeclared') FROM world") == [[1]]
        assert "over stream eu and stream us" in str(server.sql("EXPLAIN VIEW world"))
        assert "world" in refusal(server, "DROP STREAM us")[1]
        server.sql("ALTER STREAM us ADD COLUMN more INTEGER")
        send(server, "us", [{"k": "x", "ts": START + 70_000, "more": 1}])
        check_doctor(server)
        server.start()
        server.sql("DROP STREAM us CASCADE")
        assert server.sql("SELECT name FROM sys.views") == []


def test_stream_steps_over_waits_for_idle_after_and_an_overflow_is_a_dead_letter():
    with Server() as server:
        server.sql("CREATE STREAM s (v INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        create(server, "sums", "SELECT sum(v) OVER (ORDER BY ts) AS total FROM s LATENESS 0")
        send(server, "s", [{"v": v, "ts": START + i} for i, v in enumerate((2**62, 2**62, -2**62 - 1))])
        assert server.sql("SELECT total FROM sums") == [[2**62]]
        assert server.sql("SELECT count(*) FROM sums_dead_letters") == [[1]]
        assert "1 events wait" in str(server.sql("EXPLAIN VIEW sums"))
        server.sql("ALTER STREAM s SET IDLE AFTER 100ms")
        wait_for(lambda: server.sql("SELECT total FROM sums") == [[2**62], [2**62 - 1]], "the last event")


def test_stream_steps_asof_on_each_type_of_key_equals_a_computation():
    rng = random.Random(8)
    draws = {"INTEGER": lambda: rng.randrange(-20, 20), "REAL": lambda: rng.randrange(-40, 40) / 4,
             "TEXT": lambda: "".join(rng.choices("ab\0", k=rng.randrange(4)))}
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, g INTEGER, x_integer REAL, x_real REAL, x_text TEXT) PARTITIONS 1")
        rows = {kind: {} for kind in draws}
        wanted = {(kind, op): [] for kind in draws for op in ("<", "<=")}

        def change():
            for kind, draw in draws.items():
                changes = [{"g": rng.randrange(2), "x": draw(), "n": rng.randrange(999), "_deleted": rng.random() < 0.4}
                           for _ in range(25)]
                send(server, "t_" + kind, changes)
                rows[kind].update({(c["g"], c["x"]): None if c["_deleted"] else c["n"] for c in changes})

        def select(kind, op):
            return f"SELECT id, n FROM s ASOF LEFT JOIN t_{kind} t ON t.g = s.g AND t.x {op} x_{kind}"

        def expected(kind, op, event):
            x = event["x_" + kind.lower()]
            found = [(at, n) for (g, at), n in rows[kind].items()
                     if g == event["g"] and n is not None and (at < x or (op == "<=" and at == x))]
            return [event["id"], max(found)[1] if found else None]

        for kind in draws:
            server.sql(f"CREATE TABLE t_{kind} (g INTEGER, x {kind}, n INTEGER, PRIMARY KEY (g, x))")
        change()
        server.stop()  # so that some rows are only on disk when the tables get their indexes
        server.start()
        change()
        for i, (kind, op) in enumerate(wanted):
            create(server, f"j{i}", select(kind, op))
        sent = []
        for turn in range(3):
            events = [{"id": len(sent) + i, "g": rng.randrange(3), "x_integer": rng.randrange(-50, 50) / 2,
                       "x_real": draws["REAL"](), "x_text": draws["TEXT"]()} for i in range(40)]
            send(server, "s", events)
            sent += events
            for (kind, op), found in wanted.items():
                found += [expected(kind, op, event) for event in events]
            change()
            if turn == 0:
                server.kill()
                server.start()
        for i, (kind, op) in enumerate(wanted):
            assert server.sql(f"SELECT * FROM j{i} ORDER BY 1") == wanted[kind, op], (kind, op)
            create(server, f"built{i}", select(kind, op))
            assert server.sql(f"SELECT * FROM built{i} ORDER BY 1") == [expected(kind, op, event) for event in sent]
        check_doctor(server)


def test_stream_steps_a_table_of_address_ranges_gives_each_event_its_country():
    ranges = [("9.0.0.0", "9.255.255.255", "US"), ("10.0.0.0", "10.0.0.127", "DE"),
              ("2001:db8::", "2001:db8::ff", "FR")]
    visits = {"9.1.2.3": "US", "10.0.0.127": "DE", "10.0.0.128": None, "8.0.0.1": None, "2001:DB8::1": "FR",
              "::ffff:9.0.0.1": "US", "2001:db8::100": None, "10.0.0": None}
    with Server() as server:
        assert server.sql("SELECT hex(inet('2001:db8::1')), inet('9.0.0.1') < inet('10.0.0.1'), inet('x')") == \
            [[ipaddress.ip_address("2001:db8::1").packed.hex().upper(), 1, None]]
        server.sql("CREATE STREAM ranges (low TEXT, high TEXT, country TEXT)")
        server.sql("CREATE STREAM visits (ip TEXT)")
        create(server, "geo", "SELECT inet(low) AS low, inet(high) AS high, country FROM ranges PRIMARY KEY (low)",
               "TABLE")
        send(server, "ranges", [dict(zip(("low", "high", "country"), row)) for row in ranges])
        join = "FROM visits ASOF LEFT JOIN geo g ON g.low <= inet(ip) AND g.high >= inet(ip)"
        create(server, "placed", "SELECT ip, country " + join)
        create(server, "counted", f"SELECT country, count(*) AS n {join} GROUP BY country", "MATERIALIZED VIEW")
        send(server, "visits", [{"ip": ip} for ip in visits])
        assert dict(server.sql("SELECT * FROM placed")) == visits
        assert dict(server.sql("SELECT * FROM counted")) == {None: 4, "US": 2, "DE": 1, "FR": 1}
        assert "a BLOB" in refusal(server, "CREATE STREAM x AS SELECT ip FROM visits ASOF JOIN geo ON low <= ip")[1]


def test_stream_steps_reach_tails_sinks_alerts_and_the_drawing():
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        for name in "st":
            server.sql(f"CREATE STREAM {name} (v INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        create(server, "u", "SELECT v, ts FROM s UNION ALL SELECT -v, ts FROM t")
        create(server, "steps", "SELECT v - lag(v, 1, 0) OVER (ORDER BY ts) AS step FROM u LATENESS 0")
        server.sql("CREATE SINK out FROM steps INTO hook")
        server.sql("CREATE ALERT falls AS SELECT step FROM steps WHERE step < 0 EVERY 1s")
        tail = Tail(server, "/v1/streams/steps/tail?from=beginning")
        send(server, "t", [{"v": 30, "ts": START + 1}, {"ts": START + 9}])
        send(server, "s", [{"v": 47, "ts": START}, {"ts": START + 9}])
        values = (data["value"] for _, data in iter(tail.next, None) if "value" in data)
        assert [next(values), next(values)] == [{"step": 47}, {"step": -77}]
        wait_for(lambda: any(b'"step":-77' in body for _, body in list(hook.messages)), "the sink has it")
        wait_for(lambda: server.sql("SELECT state FROM sys.alerts WHERE name = 'falls'") == [["firing"]], "it fires")
        assert server.sql("SELECT source, target FROM sys.lineage WHERE source NOT NULL ORDER BY 1") == \
            [["s", "u"], ["steps", "falls"], ["t", "u"], ["u", "steps"]]


def test_stream_steps_a_limited_key_needs_every_stream_of_a_union():
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        select = "AS SELECT v FROM shop_s UNION ALL SELECT v FROM "
        for statement in ("shop_s (v TEXT)", "secret (v TEXT)", f"shop_mixed {select} secret"):
            ops.sql("CREATE STREAM " + statement)
        shop.sql(f"CREATE STREAM shop_own {select} shop_s")
        assert shop.sql("SELECT name FROM sys.views") == [["shop_own"]]
        for statement in ("SELECT * FROM shop_mixed", f"CREATE STREAM shop_x {select} secret"):
            assert shop.attempt(statement)[0] == 404, statement
        assert shop.ask("GET", "/v1/streams/shop_mixed/events")[0] == 404


def refusal(server, statement):
    """The text from the error's position on, and the error's detail."""
    answer = server.sql_answer(statement)
    assert answer[0] != 200, statement
    status, _, position = problem(answer)
    assert 400 <= status < 500, (statement, answer)
    return statement[position or 0:], json.loads(answer[2])["detail"]


def test_stream_steps_that_cannot_work_are_refused_with_the_place_and_what_works():
    over = "OVER (ORDER BY ts)"
    with Server() as server:
        for statement in STREAMS + ["CREATE STREAM timeless (v INTEGER) PARTITIONS 255"]:
            server.sql(statement)
        for select, place, words in (
                ("id FROM a UNION SELECT id FROM b", "UNION", "write UNION ALL"),
                ("id FROM a UNION ALL SELECT id, v FROM b", "id, v", "first SELECT has 1 columns"),
                ("v FROM a UNION ALL SELECT v FROM b", "v FROM b", "CAST one"),
                ("id FROM a UNION ALL SELECT missing FROM b", "missing", "no such column"),
                ("id FROM a UNION ALL SELECT id FROM absent", "absent", "no stream named"),
                ("v FROM a UNION ALL SELECT v FROM timeless", "timeless", "256 partitions"),
                ("id FROM a UNION ALL SELECT id FROM b, json_each(v)", "json_each", "another derived stream"),
                (f"id FROM a UNION ALL SELECT lag(v) {over} FROM a", "OVER", "another derived stream"),
                (f"lag(v) {over} AS x FROM a", "lag", "needs LATENESS"),
                (f"lead(v) {over} AS x FROM a LATENESS 0", "lead", "use lag()"),
                ("sum(v) OVER (PARTITION BY k) AS x FROM a LATENESS 0", "sum", "MATERIALIZED VIEW"),
                ("sum(v) OVER (ORDER BY id) AS x FROM a LATENESS 0", "sum", "ORDER BY ts"),
                ("sum(v) OVER (ORDER BY v) AS x FROM timeless LATENESS 0", "sum", "no EVENT TIME"),
                ("sum(v) OVER (ORDER BY ts ROWS BETWEEN 1 PRECEDING AND 1 PRECEDING) AS x FROM a", "sum", "current"),
                ("sum(v) OVER (ORDER BY ts ROWS 5m PRECEDING) AS x FROM a LATENESS 0", "sum", "number of rows"),
                (f"lag(v, id) {over} AS x FROM a LATENESS 0", "lag", "number of rows"),
                (f"count(DISTINCT k) {over} AS x FROM a LATENESS 0", "count", "GROUP BY"),
                (f"sum(lag(v) {over}) {over} AS x FROM a LATENESS 0", "sum", "stream of its own"),
                ("sum(v) OVER w AS x FROM a LATENESS 0", "sum", "WINDOW name AS"),
                (f"id FROM a WHERE lag(v) {over} > 0 LATENESS 0", "OVER", "select it in a derived stream")):
            rest, detail = refusal(server, "CREATE STREAM x AS SELECT " + select)
            assert rest.startswith(place) and words in detail, (select, rest, detail)
