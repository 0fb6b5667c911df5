"""What users may ask, and what it costs others when they ask for the worst."""
import http.client
import json
import re
import socket
import sqlite3
import threading
from urllib.parse import quote

import pytest

from support.harness import Server, children_of, is_running, peak_memory, wait_for, wait_live
from support.statements import DEAF

ENDLESS = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"
IS_OLD_SQLITE = sqlite3.sqlite_version_info < (3, 46)   # that of Debian 12
RUNS_OUT = {408: {"deadline"}, 413: {"too_large"}}   # which comes first is the machine's affair
HIDDEN = {400: {"sql_error"}} if IS_OLD_SQLITE else {404: {"not_found"}}

HOSTILE = [
    (ENDLESS, {408: {"deadline"}}),
    (DEAF, {408: {"deadline"}}),
    ("SELECT count(*) FROM hostile a, hostile b, hostile c, hostile d, hostile e", {408: {"deadline"}}),
    ("SELECT count(*) FROM hostile a, hostile b, hostile c CROSS JOIN hostile d ON d.event_id = 'e' || (a.n + b.n * c.n)", {408: {"deadline"}}),
    *[("SELECT length(printf('%.*c', 900000000, 'x'))", RUNS_OUT)] * IS_OLD_SQLITE,   # a newer one gives NULL at once
    ("SELECT zeroblob(1000000000)", {413: {"too_large"}}),
    ("SELECT hex(zeroblob(16000000))", {413: {"too_large"}}),
    ("SELECT randomblob(1000000000)", {413: {"too_large"}}),
    ("WITH RECURSIVE c(x, b) AS (SELECT 1, zeroblob(8000000) UNION ALL SELECT x + 1, zeroblob(8000000) FROM c) "
     "SELECT x FROM c ORDER BY b", RUNS_OUT),
    ("SELECT 'x' LIKE '" + "%a" * 30_000 + "'", {400: {"sql_error"}}),
    ("SELECT 'x' GLOB '" + "*a" * 30_000 + "'", {400: {"sql_error"}}),
    ("SELECT sum(replace(hex(zeroblob(500000 + value)), '00', 'a') LIKE '" + "%a_" * 30 + "b') FROM "
     "json_each('[" + ",".join("1" * 300) + "]'), hostile a, hostile b", {408: {"deadline"}}),
    ("SELECT " + "1+" * 3000 + "1", {400: {"sql_error"}}),
    ("SELECT " + "(" * 3000 + "1" + ")" * 3000, {400: {"sql_error"}}),
    ("SELECT 1" + " UNION ALL SELECT 1" * 500, {400: {"sql_error"}}),
    ("SELECT '" + "x" * 20_000_000 + "'", {413: {"too_large"}}),
    ("SELECT load_extension('/tmp/x.so')", {400: {"sql_error"}}),
    ("SELECT writefile('/tmp/x', 'x')", {404: {"not_found"}}),
    ("SELECT readfile('/etc/passwd')", {404: {"not_found"}}),
    ("SELECT fts3_tokenizer('simple')", {400: {"sql_error"}}),
    ("SELECT sqlite_compileoption_used('THREADSAFE')", {400: {"sql_error"}}),
    ("SELECT * FROM pragma_database_list", HIDDEN),
    ("SELECT * FROM dbstat", HIDDEN),
    ("SELECT * FROM sqlite_schema", {404: {"not_found"}}),
    ("SELECT * FROM temp.sqlite_schema", {404: {"not_found"}}),
    ("SELECT * FROM _objects", {404: {"not_found"}}),
    ("SELECT * FROM main._ends", {404: {"not_found"}}),
    ("WITH v AS (SELECT * FROM _applied) SELECT * FROM v", {404: {"not_found"}}),
    ("ATTACH '/etc/passwd' AS x", {400: {"unsupported"}}),
    ("PRAGMA journal_mode = DELETE", {400: {"unsupported"}}),
    ("PRAGMA query_only = OFF", {400: {"unsupported"}}),
    ("VACUUM INTO '/tmp/x'", {400: {"unsupported"}}),
    ("CREATE TEMP TABLE t (a)", {400: {"unsupported"}}),
    ("REPLACE INTO hostile VALUES (1)", {400: {"unsupported"}}),
    ("WITH x AS (SELECT 1) DELETE FROM hostile", {400: {"sql_error"}}),
    ("BEGIN EXCLUSIVE", {400: {"unsupported"}}),
]


# limit: Queries: memory of a query
@pytest.mark.costly
def test_sql_a_hostile_query_costs_its_own_process_and_nothing_else():
    """rule: user SQL runs in worker processes: each of the worst answers a clear error, ingest goes on, memory stays"""
    with Server() as server:
        server.sql("CREATE STREAM hostile (event_id TEXT, n INTEGER, DEDUP KEY (event_id) WITHIN 1d)")
        batch = 500
        sent, failures, over, last_answer = [0], [], threading.Event(), {}

        def ingest():
            while not over.is_set():
                body = "\n".join(json.dumps({"event_id": f"e{sent[0] * batch + i}", "n": i}) for i in range(batch))
                status, answer = server.post("hostile", body)
                if status != 200 or answer["accepted"] != batch:
                    failures.append((status, answer))
                    return
                last_answer.update(answer)
                sent[0] += 1

        producer = threading.Thread(target=ingest)
        producer.start()
        try:
            wait_for(lambda: sent[0] > 3, "events come in")
            server.sql("SELECT count(*) FROM hostile")
            largest = 0
            for statement, wanted in HOSTILE:
                batches = sent[0]
                # On a busy machine, a short limit could run out before a query meets its own error.
                status, _, body = server.sql_answer(statement, timeout_ms=400 if 408 in wanted else 30_000)
                problem = json.loads(body)
                shown = f"{statement[:80]}: {status} {problem}"
                assert status in wanted and problem["code"] in wanted[status], shown
                assert len(problem["detail"]) > 10 and "w_" not in problem["detail"], shown
                for worker in children_of(server.process.pid):
                    try:
                        largest = max(largest, peak_memory(worker))
                    except (OSError, AttributeError):
                        pass                                 # it has just been ended
                wait_for(lambda: sent[0] > batches or failures, "ingest goes on")
            assert server.sql("SELECT count(*) > 1000 FROM hostile") == [[1]]
        finally:
            over.set()
            producer.join()
        assert not failures, failures
        # The server itself holds what comes in; what queries hold is their workers', and bounded.
        assert peak_memory(server.process.pid) < 300 << 20, peak_memory(server.process.pid)
        assert largest < 600 << 20, largest
        assert server.sql("SELECT count(*) FROM hostile", min_index=last_answer["applied_index"]) == [[sent[0] * batch]]


def test_sql_a_query_whose_client_has_gone_ends_at_once():
    """rule: user SQL runs in worker processes: nobody computes for a client that has gone, nor waits in line for it"""
    with Server() as server:
        server.post("t", '{"event_id":"1"}')
        assert server.sql("SELECT count(*) FROM t") == [[1]]

        def ask(statement):
            body = json.dumps({"query": statement, "timeout_ms": 600000}).encode()
            client = socket.create_connection(("127.0.0.1", server.port))
            client.sendall(b"POST /v1/sql HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                           b"Content-Length: %d\r\n\r\n" % len(body) + body)
            return client

        clients = [ask(DEAF) for _ in range(2)]
        wait_for(lambda: len(children_of(server.process.pid)) == 2, "two workers compute")
        workers = children_of(server.process.pid)
        clients += [ask(ENDLESS)]                            # waits for its turn: there are two workers
        for client in clients:
            client.close()
        wait_for(lambda: not any(is_running(pid) for pid in workers), "their workers are gone", 5)
        assert server.sql("SELECT count(*) FROM t") == [[1]]


def test_sql_workers_are_held_by_the_kernel():
    """rule: user SQL runs in worker processes: no new privileges, no system call that a query has no use for, no files but the node's"""
    with Server() as server:
        server.post("t", '{"event_id":"1"}')
        assert server.sql("SELECT count(*) FROM t") == [[1]]
        worker = children_of(server.process.pid)[0]
        status = open(f"/proc/{worker}/status").read()
        assert re.search(r"NoNewPrivs:\s+1", status) and re.search(r"Seccomp:\s+2", status), status
        limits = open(f"/proc/{worker}/limits").read()
        for name, want in (("Max file size", "0"), ("Max core file size", "0"), ("Max open files", "4096")):
            assert re.search(name + r"\s+(\S+)", limits).group(1) == want, limits
        assert re.search(r"Max cpu time\s+(\S+)", limits).group(1) != "unlimited", limits
        # What a query may need is still there: time zones, chance, JSON, every kind of table.
        for statement in ("SELECT datetime(1, 'unixepoch', 'localtime') > ''", "SELECT length(randomblob(4)) = 4",
                          "SELECT count(*) = 0 FROM t_dead_letters", "SELECT count(*) > 0 FROM sys.config",
                          "SELECT json_extract(_value, '$.event_id') = '1' FROM t", "SELECT _append_time > 0 FROM t",
                          "SELECT count(*) = 1 FROM sys.streams"):
            assert server.sql(statement) == [[1]], statement


def test_sql_system_tables_show_windows_nodes_and_metrics():
    with Server() as server:
        server.create_access(lateness="1h")
        lines = []
        for hour in (10, 11, 13):
            for i in range(4):                               # a user a partition, so that each has a watermark
                for user in range(40):
                    lines.append(json.dumps({"event_id": f"{hour}-{i}-{user}", "event_type": "x", "user_id": f"u{user}",
                                             "timestamp": f"2025-05-18T{hour}:0{i}:00Z",
                                             "properties": {"status": 200 + i, "bytes": 1, "method": "GET", "path": "/"}}))
        status, answer = server.post("access", "\n".join(lines))
        assert status == 200 and answer["accepted"] == len(lines), answer
        # Watermarks are at 12:33 (DELAY 30m): 10:00 has ended with its lateness, 11:00 is final, 13:00 open.
        wait_for(lambda: server.sql("SELECT window_start, window_end, groups, state FROM sys.open_windows "
                                    "WHERE view = 'access_1h' ORDER BY 1") ==
                 [["2025-05-18T11:00:00.000Z", "2025-05-18T12:00:00.000Z", 4, "final"],
                  ["2025-05-18T13:00:00.000Z", "2025-05-18T14:00:00.000Z", 4, "open"]], "two windows are open")
        plan = "\n".join(row[0] for row in server.sql("EXPLAIN VIEW access_1h"))
        assert "access_1h: live, over stream access" in plan and "LATENESS 1h" in plan, plan
        assert "8 groups in 2 windows, 1 of them final" in plan, plan
        assert "2025-05-18T13:00:00.000Z to 2025-05-18T14:00:00.000Z is not final" in plan, plan
        assert "FLUSH" not in plan, plan     # no event has passed the window's end: it would change nothing
        server.stop()
        server.start()
        assert [row[2] for row in server.sql("SELECT * FROM sys.open_windows ORDER BY 2")] == [
            "2025-05-18T12:00:00.000Z", "2025-05-18T14:00:00.000Z"]
        server.sql("DROP MATERIALIZED VIEW access_1h")
        assert server.sql("SELECT * FROM sys.open_windows") == []
        assert server.sql_answer("EXPLAIN VIEW access_1h")[0] == 404

        name, address, role, version, started = server.sql("SELECT * FROM sys.nodes")[0][:5]
        assert (name, address, role) == ("n1", f"127.0.0.1:{server.port}", "leader") and version and started > "2025", started

        # What /metrics shows: the same names and labels, one row a line.
        text = server.request("GET", "/metrics")[2].decode()
        shown = {re.match(r"[a-zA-Z0-9_:]+", line).group(0) for line in text.splitlines() if line and line[0] != "#"}
        rows = server.sql("SELECT name, labels, value FROM sys.metrics", max_rows=100000)
        assert {row[0] for row in rows} == shown
        assert all(isinstance(json.loads(row[1]) if isinstance(row[1], str) else row[1], dict) for row in rows)
        assert server.sql("SELECT value > 1000000 FROM sys.metrics WHERE name = 'process_resident_memory_bytes'") == [[1]]


def test_sql_explain_tells_what_a_query_would_read():
    with Server() as server:
        server.create_access()

        def explain(query):
            return "\n".join(row[0] for row in server.sql("EXPLAIN " + query))

        assert "counted by their offsets" in explain("SELECT count(*) FROM access")
        cut = explain("SELECT status, count(*) FROM access WHERE ts >= '2025-05-18' AND _partition = 2 GROUP BY status")
        assert cut.startswith("scan access: partitions 2 of 4, batches with event times from 2025-05-18T00:00:00.000Z"), cut
        assert "USE TEMP B-TREE FOR GROUP BY" in cut, cut
        status, _, body = server.sql_answer("EXPLAIN SELECT nowhat FROM access")
        assert status == 404 and json.loads(body)["position"] == 15, body
        assert server.sql_answer("EXPLAIN DROP STREAM access")[0] == 400
        assert server.sql("SELECT count(*) FROM access") == [[0]]


def test_sql_queries_that_take_their_whole_time_hold_up_nothing_but_queries():
    """rule: user SQL runs in worker processes: lists, SHOW and definitions go on, and a query's time runs while it waits"""
    with Server() as server:
        server.post("t", '{"event_id":"1"}')
        body = json.dumps({"query": ENDLESS, "timeout_ms": 600000}).encode()
        head = f"POST /v1/sql HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
        hostile = [socket.create_connection(("127.0.0.1", server.port)) for _ in range(40)]
        for client in hostile:
            client.sendall(head.encode() + body)
        try:
            # Both workers of users' queries compute, as do none of the others.
            wait_for(lambda: len(children_of(server.process.pid)) >= 2, "the workers have work")
            status, _, answer = server.sql_answer("SELECT 1", timeout_ms=300)
            assert status == 408 and "while it waited for its turn" in answer.decode(), (status, answer)
            assert [row[0] for row in server.sql("SHOW STREAMS")] == ["t"]
            assert server.sql("CREATE STREAM made (event_id TEXT)") == []
            assert server.post("undeclared", '{"event_id":"1"}')[0] == 200
            status, _, answer = server.request("GET", "/v1/streams")
            listed = json.loads(answer)
            assert status == 200 and [s["name"] for s in listed["streams"]] == ["made", "t", "undeclared"], listed
            for client in hostile:
                client.setblocking(False)
                try:
                    assert client.recv(1) == b"", "a hostile query was answered: the test showed nothing"
                except BlockingIOError:
                    pass
        finally:
            for client in hostile:
                client.close()
        wait_for(lambda: server.sql_answer("SELECT 1")[0] == 200, "who has gone holds no worker")


def test_sql_the_command_line_shows_events_as_they_were_sent():
    """What JSON allows and a double, an object or a parser's stack does not hold: events are shown, not read."""
    with Server() as server:
        events = ['{"event_id":"0","e":1E400}', '{"event_id":"1","deep":%s}' % ("[" * 63 + "]" * 63),
                  '{"event_id":"2","price":19.90,"big":123456789012345678901,"a":1,"a":2}']
        assert server.post("fid", "\n".join(events))[1]["accepted"] == 3
        ask = "SELECT payload FROM fid ORDER BY event_id"
        for wanted, *options in ([f'{{"payload":{e}}}' for e in events], "-o", "ndjson"), (["payload"] + ['"%s"' % e.replace('"', '""') for e in events], "-o", "csv"):
            told = server.cli("sql", ask, *options)
            assert told.returncode == 0 and told.stdout.decode().splitlines() == wanted, told
        told = server.cli("sql", ask)
        assert told.returncode == 0 and all(e in told.stdout.decode() for e in events), told


@pytest.mark.costly
def test_sql_the_command_line_prints_rows_as_they_come():
    """The server's own bytes, whatever their number; cut and broken results are told."""
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER)")  # a fresh server's first entry would come between two answers
        def many(value):
            return f"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 150000) SELECT {value} AS n, 'a b' AS t FROM c"
        def timeless(answer):
            return re.sub(rb'"elapsed_ms":[0-9.]+', b"", answer)
        for kind in "json", "ndjson", "csv":
            body = json.dumps({"query": many("n"), "max_rows": 1_000_000})
            path = "/v1/sql" if kind == "json" else f"/v1/sql?format={kind}"
            whole = server.request("POST", path, body, {"Content-Type": "application/json"})[2]
            told = server.cli("sql", many("n"), "-o", kind, "--max-rows", "1000000")
            assert told.returncode == 0 and told.stderr == b"" and timeless(told.stdout) == timeless(whole) and whole.count(b"a b") == 150_000
            told = server.cli("sql", many("n"), "-o", kind, "--max-rows", "140000")
            rows = told.stdout.split(b'],"truncated":true')[0]
            assert told.returncode == 7 and whole.startswith(rows) and rows.count(b"a b") == 140_000 and b"--max-rows" in told.stderr, told.stderr
            told = server.cli("sql", many("CASE n WHEN 149000 THEN abs(n - 149001 - 9223372036854775807) ELSE n END"), "-o", kind, "--max-rows", "1000000")
            assert told.returncode == 124 and whole.startswith(told.stdout) and told.stdout and b"result is incomplete" in told.stderr, told.stderr
        table = server.cli("sql", many("n"), "--max-rows", "1000000")
        lines = table.stdout.splitlines()
        assert table.returncode == 0 and len(lines) == 150_002 and lines[-1].split() == [b"150000", b"a", b"b"], lines[-1]
        assert table.stderr.startswith(b"150,000 rows in "), table.stderr


def test_sql_an_event_is_found_by_its_id():
    """By the dedup index, in a declared stream and in one that nobody declared; never with another answer than a scan's."""
    with Server() as server:
        server.sql("CREATE STREAM orders (shop TEXT, number INTEGER, total REAL, DEDUP KEY (shop, number) WITHIN 1h) RETAIN 1d")
        for first in range(0, 3000, 500):
            server.post("web", "\n".join(json.dumps({"event_id": f"e{i}", "n": i}) for i in range(first, first + 500)))
            server.post("orders", "\n".join(json.dumps({"shop": "ab"[i % 2], "number": i, "total": i / 4}) for i in range(first, first + 500)))
        server.stop()          # makes a checkpoint
        server.start()

        def asks(sql, rows, plan):
            """`sql` with ? where a column is looked up by or, as +column, scanned."""
            assert sorted(server.sql(sql.replace("?", ""))) == sorted(server.sql(sql.replace("?", "+"))) == rows, sql
            told = "\n".join(line for line, in server.sql("EXPLAIN " + sql.replace("?", "")))
            assert plan in told, told

        asks("SELECT payload ->> '$.n' FROM web WHERE ?event_id = 'e1234'", [[1234]], "event_id by the dedup index (1 id, 1 run); decodes")
        asks("SELECT payload ->> '$.n' FROM web WHERE ?event_id IN ('e7', 'e2999', 'e3000')", [[7], [2999]], "(3 ids, 1 run)")
        asks("SELECT total FROM orders WHERE ?shop = 'b' AND ?number = 2001", [[500.25]], "shop, number by the dedup index (1 id, 1 run)")
        asks("SELECT total FROM orders WHERE ?shop = 'a' AND ?number = 2001", [], "by the dedup index")
        asks("SELECT o.total FROM web w JOIN orders o ON ?o.shop = 'a' AND ?o.number = w.payload ->> '$.n' WHERE ?w.event_id = 'e8'",
             [[2.0]], "SCAN o BY THE DEDUP INDEX")
        # A resend is a duplicate; an event that only shares its id is stored, and the id finds both.
        server.post("web", '{"event_id": "e1234", "n": 1234}\n{"event_id":"e1234","n":0}\n{"event_id":"late","n":1}')
        asks("SELECT payload ->> '$.n' FROM web WHERE ?event_id IN ('e1234', 'late')", [[0], [1], [1234]], "by the dedup index")


def test_sql_views_are_joined_on_a_part_of_their_key():
    """A view with a view and with a stream, either way round: by an index, and with the rows that there are."""
    with Server() as server:
        server.sql("CREATE STREAM visits (event_id TEXT, who TEXT, ts TIMESTAMP, EVENT TIME ts)")
        for view in ("a", "b"):
            server.sql(f"CREATE MATERIALIZED VIEW {view} AS SELECT window_start, who, count(*) AS n FROM TUMBLE(visits, 1h) GROUP BY window_start, who")
        events = [json.dumps({"event_id": f"e{i}", "who": f"w{i}", "ts": f"2024-01-01T{i // 125:02d}:00:00Z"}) for i in range(3000)]
        assert server.post("visits", "\n".join(events))[1]["accepted"] == 3000
        for tables in ("a JOIN b", "a LEFT JOIN b", "a x JOIN a y", "visits LEFT JOIN b", "b LEFT JOIN visits"):
            query = f"SELECT count(*), count(DISTINCT who) FROM {tables} USING (who)"
            plan = "\n".join(line for line, in server.sql("EXPLAIN " + query))
            assert "looks up the rows of" in plan or "BY AN INDEX MADE FOR THE QUERY" in plan, (query, plan)
            assert tables != "visits LEFT JOIN b" or "looks up the rows of b" in plan, plan
            assert server.sql(query) == [[3000, 3000]], query
        rows = "SELECT who, n FROM visits LEFT JOIN b USING (who)"
        assert "BY AN INDEX MADE FOR THE QUERY" in str(server.sql("EXPLAIN " + rows))
        assert sorted(server.sql(rows)) == sorted([f"w{i}", 1] for i in range(3000))
        plan = "\n".join(line for line, in server.sql("EXPLAIN SELECT count(*) FROM a JOIN b USING (window_start, who)"))
        assert "_by_key (c0=? AND c1=?)" in plan, plan


def test_sql_a_timestamp_is_compared_in_time_however_the_time_is_written():
    """A literal in parentheses, a sign, a row value, a subquery, a join: the same rows, or an error."""
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, ts TIMESTAMP, other TEXT)")
        for minute in range(60):
            server.post("s", json.dumps({"id": str(minute), "ts": "2024-01-01T00:%02d:00Z" % minute, "other": "x"}))
        half, end = "'2024-01-01T00:30:00Z'", "'2024-01-01T00:59:00Z'"
        for where in [f"ts >= {half}", f"ts >= ({half})", f"NOT (ts < ({half}))", f"ts BETWEEN ({half}) AND (({end}))",
                      f"ts >= +{half}", f"ts >= {half} COLLATE NOCASE", f"(ts, id) >= ({half}, '')",
                      f"coalesce(ts, 0) >= {half}", f"ts >= (SELECT {half})", f"ts >= {half} || ''",
                      f"ts + 60000 > {half}", f"ts - {half} >= 0",
                      "ts LIKE '2024-01-01T00:3%' OR ts LIKE '%T00:_0:%' OR ts >= ('2024-01-01T00:40:00Z')",
                      "ts >= datetime('2024-01-01', '+30 minutes')"]:
            got = server.sql("SELECT count(*) FROM s WHERE " + where)[0][0]
            assert got == (33 if "LIKE" in where else 30), (where, got)
        one = [f"ts IN (({half}))", f"ts IN (SELECT {half})", f"(ts, 1) IN (({half}, 1))", f"CASE ts WHEN ({half}) THEN 1 END"]
        for where in one:
            assert server.sql("SELECT count(*) FROM s WHERE " + where) == [[1]], where
        joined = server.sql(f"SELECT count(*) FROM s JOIN (SELECT {half} AS t) q ON s.ts = q.t")
        assert joined == [[1]]
        assert server.sql("SELECT date(ts), count(*) FROM s GROUP BY 1") == [["2024-01-01", 60]]
        # What is no time is an error and not an answer.
        for where, parameters in [("ts >= ?", ["nonsense"]), ("ts > other", []), ("ts > ('nonsense')", [])]:
            status, _, body = server.sql_answer("SELECT count(*) FROM s WHERE " + where, params=parameters)
            assert status == 400 and "time" in json.loads(body)["detail"], body
        named = server.sql_answer(f"SELECT max(ts) > ({half}) FROM s")
        assert json.loads(named[2])["columns"][0]["name"] == f"max(ts) > ({half})", named
        # Where the log keeps the statement.
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1h) "
                   f"WHERE (ts) >= ({half}) GROUP BY window_start")
        wait_live(server, "v")
        assert server.sql("SELECT n FROM v") == [[30]]
        server.sql(f"CREATE STREAM c (ts TIMESTAMP CHECK ((ts) >= ({half})))")
        assert server.post("c", '{"ts":"2025-01-01T00:00:00Z"}')[0] == 200
        told = server.post("c", '{"ts":"2023-01-01T00:00:00Z"}')[1]
        assert f"CHECK ((ts) >= ({half})) does not hold for" in told["errors"][0]["message"], told
        answer = server.request("GET", "/v1/streams/s/events?limit=100&where=" + quote(f"(ts) >= ({half})"))
        assert len(json.loads(answer[2])["events"]) == 30


@pytest.mark.costly
def test_sql_a_page_of_a_view_is_the_same_in_the_server_and_in_a_worker():
    """Whatever its columns, literals and order are: status, fields, rows and errors are a worker's."""
    with Server() as server:
        server.sql("CREATE STREAM visits (ts TIMESTAMP, who TEXT, bytes INTEGER, ratio REAL, EVENT TIME ts)")
        server.sql("CREATE MATERIALIZED VIEW people AS SELECT window_start, who, count(*) AS n, sum(bytes) AS bytes, min(ts) AS first, avg(ratio) AS mean "
                   "FROM TUMBLE(visits, 1h) GROUP BY window_start, who")
        whos = ["ann", "O'Neil", "bär", "1", "10", "", "2024-01-01", None]
        events = [json.dumps({"ts": "2024-01-01T0%d:%02d:00Z" % (i % 3, i % 60), "who": whos[i % 8], "bytes": 2**53 + i, "ratio": i / 7}) for i in range(400)]
        wait_live(server, "people")
        sent = server.post("visits", "\n".join(events))[1]
        assert sent["accepted"] == 400
        server.sql("SELECT 1", min_index=sent["applied_index"])
        conditions = ["", "window_start = '2024-01-01'", "window_start >= '2024-01-01T01:00:00Z'", "window_start > 1704067200000", "window_start = 'soon'", "who = 'O''Neil'",
                      "who > 'a'", "who = 1", "who = '1'", "who < 10", "n = 17", "n = '17'", "n >= 17 AND who > ''", "bytes > 9007199254740993", "first < '2024-01-01T00:30:00+01:00'",
                      "mean > 1.5", "mean > 28", "absent = 1", "WHO = 'bär'"]
        orders = ["", "ORDER BY who", "ORDER BY window_start DESC, who ASC", "ORDER BY n DESC, who, window_start"]
        asked = [f"SELECT {columns} FROM {view} {'WHERE ' + condition if condition else ''} {order} LIMIT {limit}"
                 for columns, view in (("*", "people"), ('who, "n", first', "PEOPLE"), ("mean, window_start", '"people"'))
                 for condition in conditions for order in orders for limit in ("5", "1000", "0")]
        asked += ["SELECT who FROM people LIMIT 'x'", "SELECT who FROM people LIMIT 99999999999999999999", "SELECT who FROM absent LIMIT 1", "SELECT null FROM people LIMIT 1"]
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=60)

        def answer(statement, form):
            connection.request("POST", f"/v1/sql?format={form}", statement)
            told = connection.getresponse()
            body = re.sub(rb'"(elapsed|elapsed_ms)":[0-9.]+', b"", told.read())
            return told.status, body, {name: value for name, value in told.getheaders() if name not in ("Date", "Content-Length")}

        def applied_index():
            return json.loads(server.sql_answer("SELECT 1")[2])["applied_index"]

        index = applied_index()
        for i, statement in enumerate(asked):
            form = ("", "ndjson", "csv", "JSON")[i % 4]
            while True:
                *here, fields = answer(statement, form)
                *in_a_worker, worker_fields = answer(statement + " " * 5000, form)  # so long ones are for workers
                # Rows that take their time are sent before their end is known, and what is said of them behind them.
                trailers = ", ".join((fields.get("Trailer", ""), worker_fields.get("Trailer", ""))).split(", ")
                late = {"Transfer-Encoding", "Trailer", *trailers}
                differing = {name for name, _ in fields.items() ^ worker_fields.items()} - late
                if here == in_a_worker and not differing:
                    break
                # An answer has the log's index, which the server's own entries can move between the two.
                earlier, index = index, applied_index()
                assert index != earlier, (statement, form, here, fields, in_a_worker, worker_fields)
        connection.close()
