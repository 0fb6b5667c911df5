"""[limits] memory: many large bodies at once are stored or refused, and the server stays below its number."""
import concurrent.futures
import contextlib
import gzip
import json
import random
import select
import socket
import threading

import pytest

from support.harness import Server, forget_peak_memory, peak_memory, resident_bytes, wait_for, wait_live

pytestmark = pytest.mark.alone

LIMIT = 512 << 20  # [limits] memory by default
STREAM_SQL = "CREATE STREAM t (event_id TEXT, event_type TEXT, n INTEGER, DEDUP KEY (event_id) WITHIN 1h)"


def small_events(sender, count):
    return b"".join(b'{"event_id":"%d-%d","event_type":"t","n":%d,"timestamp":"2026-01-01T00:00:00Z"}\n' % (sender, i, i) for i in range(count))


def large_events(sender, count):
    return b"".join(b'{"event_id":"%d-%d","pad":"%s"}\n' % (sender, i, b"y" * 9_900_000) for i in range(count))


def sent_at_once(server, bodies, headers):
    """The answers, as (status, code), to all bodies, each on its own connection at the same time; each is an answer, no reset."""
    answers, lock = [], threading.Lock()

    def send(body):
        try:
            status, head, text = server.request("POST", "/v1/streams/t/events", body, {"Content-Type": "application/x-ndjson", **headers}, timeout=120)
            answer = json.loads(text)
            told = (status, answer.get("code"), answer.get("accepted", 0), "retry-after" in head)
        except Exception as why:
            told = (type(why).__name__, str(why), 0, False)
        with lock:
            answers.append(told)

    threads = [threading.Thread(target=send, args=(body,)) for body in bodies]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return answers


def check_stays_within(bodies, headers, events):
    with Server() as server:
        server.sql(STREAM_SQL)
        answers = sent_at_once(server, bodies, headers)
        taken = [a for a in answers if a[0] == 200]
        refused = [a for a in answers if a[0] == 503]
        assert len(taken) + len(refused) == len(bodies) and taken, answers
        assert all(code == "overloaded" and says_when for _, code, _, says_when in refused), answers
        assert all(accepted == events for _, _, accepted, _ in taken), answers
        wait_for(lambda: server.sql("SELECT count(*) FROM t")[0][0] >= events * len(taken), "the accepted events")
        # What was refused was not stored.
        assert server.sql("SELECT count(*) FROM t") == [[events * len(taken)]]
        assert server.post("t", '{"event_id":"last"}')[0] == 200
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


@pytest.mark.slow
def test_memory_bodies_of_sixty_megabytes_at_once_are_stored_or_answered_503():
    check_stays_within([small_events(i, 490_000) for i in range(8)], {}, 490_000)


@pytest.mark.slow
def test_memory_an_upload_that_is_refused_gets_its_answer_however_long_it_goes_on():
    head = b"POST /v1/streams/t/events HTTP/1.1\r\nHost: localhost\r\nContent-Length: 59000000\r\n\r\n"
    with Server() as server, contextlib.ExitStack() as stack:
        def begin():
            client = stack.enter_context(socket.create_connection(("127.0.0.1", server.port), timeout=60))
            client.sendall(head)
            return client
        server.sql(STREAM_SQL)
        clients = [begin() for _ in range(8)]
        part = b" " * 1_000_000
        for _ in range(58):
            for client in clients:
                client.sendall(part)
            if len(select.select(clients, [], [], 0)[0]) >= 6:
                break
        refused = select.select(clients, [], [], 0)[0]
        assert len(refused) >= 6
        # A refused client that sends nothing more is closed after some seconds. The others must outlast it.
        silent = refused.pop()
        silent_port = "%04X" % silent.getsockname()[1]

        def is_silent_one_closed():
            for client in refused:
                client.sendall(b" " * 1000)
            with open("/proc/net/tcp") as table:
                rows = [line.split() for line in table]
            return not any(row[2].endswith(":" + silent_port) and row[9] != "0" for row in rows)
        # Without others who wait for memory, the server would allow it 120 seconds.
        wait_for(is_silent_one_closed, "the silent client is closed", 60, backs_off=False)
        for client in refused:
            client.sendall(part * 10)
            answer = client.makefile("rb").read().lower()
            assert answer.startswith(b"http/1.1 503") and b"retry-after:" in answer, answer


@pytest.mark.costly
def test_memory_events_of_ten_megabytes_at_once_are_stored_or_answered_503():
    check_stays_within([large_events(i, 6) for i in range(8)], {}, 6)


@pytest.mark.slow
def test_memory_compressed_bodies_take_turns():
    check_stays_within([gzip.compress(small_events(i, 490_000), 1) for i in range(8)], {"Content-Encoding": "gzip"}, 490_000)


def test_memory_many_bodies_of_garbage_cost_no_more_than_events():
    body = b"".join(b'{"event_id":%d\n' % i for i in range(400_000))
    with Server() as server:
        server.sql(STREAM_SQL)
        answers = sent_at_once(server, [body] * 12, {})
        assert all((status, code) == (413, "too_large") for status, code, _, _ in answers), answers
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


def test_memory_answers_that_nobody_reads_have_a_bound_together():
    with Server() as server:
        assert server.post("t", large_events(0, 1))[0] == 200
        before = resident_bytes(server)
        clients = [socket.create_connection(("127.0.0.1", server.port)) for _ in range(100)]
        for client in clients:
            client.sendall(b"GET /v1/streams/t/events?limit=1 HTTP/1.1\r\nHost: localhost\r\n\r\n")
        refused = 'weir_http_refused_total{reason="answer_memory"}'
        wait_for(lambda: server.metric(refused) > 80, "most of them are refused")
        assert server.post("t", '{"event_id":"small"}')[0] == 200
        assert json.loads(server.request("GET", "/v1/streams")[2])["streams"]
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"
        for client in clients:
            client.close()
        wait_for(lambda: resident_bytes(server) < before + (128 << 20), "their memory is the system's again")


@pytest.mark.slow
def test_memory_rows_that_are_six_times_as_large_as_json_leave_in_parts():
    """Control characters: a row of 32 MB is 190 as JSON. Five queries run at a time, from three callers at least."""
    query = b"WITH x AS MATERIALIZED (SELECT replace(hex(zeroblob(7900000)), '0', char(1)) AS t) SELECT t, t AS u FROM x"
    with Server() as server:
        before = resident_bytes(server)

        def ask(caller):
            with socket.create_connection(("127.0.0.1", server.port), timeout=120, source_address=(f"127.0.0.{caller}", 0)) as raw:
                raw.sendall(b"POST /v1/sql?timeout_ms=60000 HTTP/1.0\r\nContent-Length: %d\r\n\r\n" % len(query) + query)
                head, size = raw.recv(12), 0
                while part := raw.recv(1 << 20):
                    size += len(part)
                return head[9:], size

        with concurrent.futures.ThreadPoolExecutor(5) as clients:
            answers = list(clients.map(ask, range(2, 7)))
        assert {status for status, _ in answers} <= {b"200", b"503"}, answers
        assert any(status == b"200" and size > 180_000_000 for status, size in answers), answers
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"
        wait_for(lambda: resident_bytes(server) < before + (64 << 20), "their memory is the system's again")


@pytest.mark.slow
def test_memory_large_rows_of_a_view_reach_all_who_follow_it_in_turn():
    """Rows of 15 MB, 23 as JSON, for eight readers; two more take nothing, and the others wait until these are let go."""
    pad = "x" * 9 + "#"
    text = pad * 740_000
    with Server() as server:
        server.sql("CREATE STREAM t (k INTEGER, p TEXT)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, k, first(replace(p || p, '#', char(1))) AS f FROM TUMBLE(t, 1h) GROUP BY window_start, k")
        checkpoints = server.metric("weir_checkpoints_total")
        for k in range(3):
            assert server.post("t", json.dumps({"k": k, "p": text}))[1]["accepted"] == 1
        wait_for(lambda: server.sql("SELECT count(*) FROM v") == [[3]], "all rows are there")
        wait_for(lambda: server.metric("weir_checkpoints_total") > checkpoints, "and in the state")
        forget_peak_memory(server.pid())
        before = resident_bytes(server)

        def follow(_):
            rows, line = {}, b""
            with socket.create_connection(("127.0.0.1", server.port), timeout=120) as raw:
                raw.sendall(b"GET /v1/views/v/tail HTTP/1.0\r\n\r\n")
                for line in raw.makefile("rb"):
                    if line.startswith(b"event: "):
                        return line, rows
                    if line.startswith(b"data: "):
                        row = json.loads(line[6:])["row"]
                        rows[row["k"]] = row["f"] == (text * 2).replace("#", "\x01")
            return line, rows

        stuck = [socket.create_connection(("127.0.0.1", server.port)) for _ in range(2)]
        for one in stuck:
            one.sendall(b"GET /v1/views/v/tail HTTP/1.0\r\n\r\n")
        with concurrent.futures.ThreadPoolExecutor(8) as readers:
            for last, rows in readers.map(follow, range(8)):
                assert last == b"event: live\n" and rows == {0: True, 1: True, 2: True}, (last, rows)
        peak = peak_memory(server.pid())
        assert peak < min(LIMIT, before + (64 << 20)), f"{before >> 20} MiB, then {peak >> 20}"


@pytest.mark.costly
def test_memory_groups_of_many_views_stay_within_what_all_views_have():
    with Server() as server:
        server.sql("CREATE STREAM t (event_id TEXT, u TEXT, DEDUP KEY (event_id) WITHIN 1h)")
        for i in range(10):
            server.sql(f"CREATE MATERIALIZED VIEW v{i} AS SELECT window_start, u, count(*) AS n FROM TUMBLE(t, 1h) GROUP BY window_start, u HAVING count(*) > 1000")
        for part in range(10):
            body = "\n".join('{"event_id":"%d","u":"user-%032d"}' % (i, i) for i in range(part * 20_000, (part + 1) * 20_000))
            assert server.post("t", body)[1]["accepted"] == 20_000
        wait_for(lambda: server.sql("SELECT min(windowed) FROM sys.views") == [[200_000]], "all groups are counted", 300)
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


@pytest.mark.costly
def test_memory_a_view_of_many_wide_groups_is_made_and_dropped_within_the_limit():
    count, body_events = 400_000, 40_000
    order = list(range(count))
    random.Random(1).shuffle(order)  # neighbours in time are none in the state
    with Server() as server:
        server.sql("CREATE STREAM t (u TEXT, a TEXT)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, u, min(a) AS least, first(a) AS one, last(a) AS other FROM TUMBLE(t, 1h) GROUP BY window_start, u")
        for part in range(0, count, body_events):
            body = "\n".join('{"u":"user-%032d","a":"text-%040d"}' % (i, i) for i in order[part:part + body_events])
            assert server.post("t", body)[1]["accepted"] == body_events
        wait_for(lambda: server.sql("SELECT windowed FROM sys.views") == [[count]], "all groups are counted", 300)
        assert server.sql("SELECT count(*), min(least) = min(other) FROM v") == [[count, 1]]
        server.sql("DROP MATERIALIZED VIEW v")
        checkpoints = server.metric("weir_checkpoints_total")
        assert server.post("t", "{}")[0] == 200  # The DROP's checkpoint may be over, and an idle server makes no other.
        wait_for(lambda: server.metric("weir_checkpoints_total") > checkpoints, "what it kept is gone")
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


@pytest.mark.costly
def test_memory_one_request_may_bring_any_state_to_any_number_of_views():
    events, views = 15_000, 3
    with Server() as server:
        server.sql("CREATE STREAM t (u TEXT, a TEXT)")
        for i in range(views):
            server.sql(f"CREATE MATERIALIZED VIEW v{i} AS SELECT window_start, u, min(a) AS least, max(a) AS most, first(a) AS one, last(a) AS other FROM TUMBLE(t, 1h) GROUP BY window_start, u")
        body = "\n".join('{"u":"user-%d","a":"%d%s"}' % (i, i, "x" * 4000) for i in range(events))
        assert server.post("t", body)[1]["accepted"] == events
        wait_for(lambda: server.sql("SELECT min(windowed) FROM sys.views") == [[events]], "all groups are counted", 300)
        assert server.sql("SELECT count(*), sum(least = other), sum(length(most)) > 4000 * count(*) FROM v2") == [[events, events, 1]]
        assert server.metric("weir_view_spills_total") > 0
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


def test_memory_views_make_no_more_of_events_than_a_row_may_hold():
    with Server() as server:
        server.sql("CREATE STREAM t (template TEXT, arg TEXT)")
        many = ", ".join(f"first(arg || arg) AS a{i}" for i in range(54))
        server.sql(f"CREATE MATERIALIZED VIEW wide AS SELECT window_start, {many}, count(*) AS n FROM TUMBLE(t, 1h) GROUP BY window_start")
        server.sql("CREATE MATERIALIZED VIEW made AS SELECT window_start, max(replace(template, '{}', arg)) AS line, count(*) AS n FROM TUMBLE(t, 1h) GROUP BY window_start")
        assert server.post("t", json.dumps({"arg": "x" * 9_900_000}))[1]["accepted"] == 1
        body = "\n".join([json.dumps({"template": "{}" * 2500, "arg": "y" * 7000})] * 60)
        assert server.post("t", body)[1]["accepted"] == 60
        wait_for(lambda: server.sql("SELECT min(windowed) FROM sys.views") == [[61]], "all are counted")
        assert server.sql("SELECT sum(n), max(length(a0)), max(length(a53)) FROM wide") == [[61, 14_000, 14_000]]
        assert server.sql("SELECT sum(n), max(length(line)) FROM made") == [[61, None]]  # of 17.5 MB each
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


def test_memory_old_events_share_a_new_default_and_wide_groups_come_in_steps():
    events = 300_000
    with Server() as server:
        server.sql("CREATE STREAM t (a INTEGER) PARTITIONS 1")
        assert server.post("t", '{"a":1}\n' * events)[1]["accepted"] == events
        server.sql(f"ALTER STREAM t ADD COLUMN note TEXT DEFAULT '{'n' * 3000}'")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(note) AS n FROM TUMBLE(t, 1h) GROUP BY window_start")
        wait_live(server, "v")
        wait_for(lambda: server.sql("SELECT sum(n) FROM v") == [[events]], "the view is built")
        # An average has a number for each partition.
        reals = [f"r{i}" for i in range(20)]
        server.sql(f"CREATE STREAM wide (k INTEGER, {', '.join(r + ' REAL' for r in reals)}) PARTITIONS 256")
        server.sql(f"CREATE MATERIALIZED VIEW w AS SELECT window_start, k, {', '.join(f'avg({r}) AS {r}' for r in reals)} FROM TUMBLE(wide, 1h) GROUP BY window_start, k")
        assert server.post("wide", "\n".join('{"k":%d,"r7":%d}' % (i, i) for i in range(20_000)))[1]["accepted"] == 20_000
        wait_for(lambda: server.sql("SELECT count(*), sum(r7) FROM w") == [[20_000, 199_990_000.0]], "all groups are there")
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


@pytest.mark.costly
def test_memory_a_view_over_large_events_keeps_none_of_them_for_each_partition():
    events = 40
    text = "%x" % random.Random(1).getrandbits(39_600_000)  # 9.9 MB, in the log as many
    with Server() as server:
        server.sql("CREATE STREAM t (k INTEGER, p TEXT) PARTITIONS 64 BY k")
        for i in range(events):
            wait_for(lambda: server.post("t", '{"k":%d,"p":"%s"}' % (i, text))[0] == 200, "there is room for it")
        forget_peak_memory(server.pid())
        before = resident_bytes(server)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(p) AS n FROM TUMBLE(t, 1h) GROUP BY window_start")
        wait_for(lambda: server.sql("SELECT windowed FROM sys.views") == [[events]], "the view is built")
        peak = peak_memory(server.pid())
        assert peak < before + (96 << 20), f"{before >> 20} MiB, then {peak >> 20}"


# limit: Definitions: SQL of all streams
@pytest.mark.costly
def test_memory_definitions_have_a_bound_together():
    columns = ", ".join("c%03d_%s TEXT" % (i, "x" * 230) for i in range(195))
    with Server() as server:
        made = 0
        while True:
            status, _, body = server.sql_answer(f"CREATE STREAM s{made} ({columns})")
            if status != 200:
                break
            made += 1
        problem = json.loads(body)
        assert problem["code"] == "too_large" and "16 MiB of SQL together" in problem["detail"] and made > 300, (made, problem)
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"
        for statement in ("DROP STREAM s0", f"CREATE STREAM again ({columns})"):
            assert server.sql_answer(statement)[0] == 200, statement


@pytest.mark.costly
def test_memory_everything_at_once_stays_below_it_and_each_body_gets_in():
    events = [300_000, 490_000, 5, 5]  # of each body
    bodies = [(small_events(0, events[0]), {}), (gzip.compress(small_events(1, events[1]), 1), {"Content-Encoding": "gzip"}),
              (large_events(2, events[2]), {}), (large_events(3, events[3]), {})]
    pad = b"".join(b"X-%d: %s\r\n" % (i, b"z" * 7000) for i in range(7))
    readers = [(400, b"GET /v1/streams HTTP/1.1\r\nHost: localhost\r\n" + pad),  # a head without an end
               (300, b"GET /v1/streams/t/tail?from=beginning HTTP/1.1\r\nHost: localhost\r\n\r\n"),
               (100, b"GET /v1/streams/large/events?limit=1 HTTP/1.1\r\nHost: localhost\r\n\r\n")]
    with Server() as server:
        server.sql(STREAM_SQL)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, event_id, max(event_type) AS kind, count(*) AS n FROM TUMBLE(t, 1h) GROUP BY window_start, event_id")
        assert server.post("large", large_events(0, 1))[0] == 200
        clients = []
        for count, request in readers:
            for _ in range(count):
                clients.append(socket.create_connection(("127.0.0.1", server.port)))
                clients[-1].sendall(request)  # and nothing is read

        def send(body, headers):
            wait_for(lambda: sent_at_once(server, [body], headers)[0][0] == 200, "there is room for it", 300)

        with concurrent.futures.ThreadPoolExecutor(len(bodies)) as pool:
            list(pool.map(lambda one: send(*one), bodies))
        wait_for(lambda: server.sql("SELECT windowed FROM sys.views") == [[sum(events)]], "all groups are counted", 300)
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"
        for client in clients:
            client.close()


@pytest.mark.costly
def test_memory_a_view_of_wide_rows_beside_everything_else():
    """Its rows have 15 MB of text. Who follows it, queries, pages and uploads are there at once, and come again."""
    query = b"WITH x AS MATERIALIZED (SELECT replace(hex(zeroblob(7900000)), '0', char(1)) AS t) SELECT t, t AS u FROM x"

    def get(path):
        return b"GET %s HTTP/1.0\r\n\r\n" % path

    def post(path, kind, body):
        return b"POST %s HTTP/1.0\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n" % (path, kind, len(body)) + body

    def upload(sender):
        return post(b"/v1/streams/t/events", b"application/x-ndjson", b"".join(b'{"event_id":"%d-%d","n":%d,"pad":"%s"}\n' % (sender, i, i, b"w" * 150) for i in range(230_000)))

    with Server() as server:
        server.sql("CREATE STREAM t (event_id TEXT, pad TEXT, n INTEGER, DEDUP KEY (event_id) WITHIN 1h)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, n % 7 AS k, first(pad || substr(pad, 1, 5700000)) AS wide FROM TUMBLE(t, 1h) GROUP BY window_start, k")
        assert server.post("t", large_events(0, 1).replace(b"}", b',"n":0}'))[0] == 200
        for i in range(1, 3):
            assert server.post("t", large_events(i, 1).replace(b"}", b',"n":%d}' % i))[0] == 200

        def ask(caller, request, patience, times):
            """Each caller has an address of its own, and so its own share. A tail that has nothing more to say ends by patience."""
            seen = []
            for _ in range(times):
                with socket.create_connection(("127.0.0.1", server.port), timeout=120, source_address=(f"127.0.1.{caller}", 0)) as raw:
                    raw.sendall(request)
                    seen.append(raw.recv(12)[9:])
                    raw.settimeout(patience)
                    try:
                        while raw.recv(1 << 20):
                            pass
                    except (TimeoutError, ConnectionResetError):  # a slow reader is closed while others wait for memory
                        pass
            return seen

        clients = [(post(b"/v1/sql?timeout_ms=60000", b"text/plain", query), 120, 2)] * 5
        clients += [(upload(i), 120, 3) for i in range(4)] + [(get(b"/v1/streams/t/events?limit=10"), 120, 10)] * 3
        clients += [(get(b"/v1/streams/t/tail?from=beginning"), 1, 2)] * 3 + [(get(b"/v1/views/v/tail"), 1, 2)] * 2
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            answers = list(pool.map(lambda one: ask(one[0] + 2, *one[1]), enumerate(clients)))
        assert all(set(seen) <= {b"200", b"503"} for seen in answers), answers
        assert sum(seen.count(b"200") for seen in answers[5:9]) > 0 and all(b"200" in seen for seen in answers[9:]), answers
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"


@pytest.mark.costly
def test_memory_ids_beyond_their_budget_are_still_found_and_the_log_names_the_size_needed():
    def ids(part):
        return b"".join(b'{"event_id":"%d-%d"}\n' % (part, i) for i in range(10_000))

    with Server(env={"WEIR_LIMITS_DEDUP_MEMORY": "4MiB"}) as server:
        server.sql(STREAM_SQL)
        for part in range(90):
            assert server.post("t", ids(part))[1]["accepted"] == 10_000
        wait_for(lambda: "set limits.dedup_memory to" in open(server.log.name).read(), "the warning")
        assert server.metric("weir_dedup_memory_needed_bytes") > 4 << 20
        assert [server.post("t", ids(part))[1]["duplicates"] for part in (0, 45, 89)] == [10_000] * 3


@pytest.mark.costly
def test_memory_sessions_and_joins_may_hold_more_than_it():
    events = 15_000
    with Server() as server:
        server.sql("CREATE STREAM t (u TEXT, a TEXT, ts TIMESTAMP, EVENT TIME ts DELAY 0) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT u, length(min(a) || max(a) || first(a) || last(a)) AS n FROM SESSION(t, 1m) GROUP BY window_start, u LATENESS 0 EMIT FINAL")
        for i in range(3):
            server.sql(f"CREATE STREAM j{i} AS SELECT l.u, l.a = r.a AS same FROM t l JOIN t r ON r.u = l.u AND r.ts BETWEEN l.ts AND l.ts + 1m LATENESS 0")
        body = "\n".join('{"u":"user-%d","a":"%05d%s","ts":"2024-01-01T00:00:00Z"}' % (i, i, "x" * 3995) for i in range(events))
        assert server.post("t", body)[1]["accepted"] == events
        assert server.post("t", '{"ts":"2024-01-02T00:00:00Z"}')[1]["accepted"] == 1  # closes them all at once
        wait_for(lambda: server.sql("SELECT min(seen) FROM sys.views") == [[events + 1]], "all events are counted", 300)
        assert server.sql("SELECT count(*), min(n) FROM v") == [[events, 16_000]]
        assert server.sql("SELECT sum(same) FROM j2") == [[events]]
        peak = peak_memory(server.pid())
        assert peak < LIMIT, f"{peak >> 20} MiB"
