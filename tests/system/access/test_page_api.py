"""What the page asks beside streams and SQL: histograms, one event, dry runs, saved queries."""
import json

from support.harness import Server, counters


def test_a_histogram_counts_what_sql_counts():
    """over the API and the command line, before and after a kill"""
    with Server() as server:
        server.sql("CREATE STREAM s (event_id TEXT, DEDUP KEY (event_id) WITHIN 1d) PARTITIONS 3")
        for i in range(40):
            status, answer = server.post("s", "".join(f'{{"event_id":"{i * 10 + j}"}}\n' for j in range(10)))
            assert status == 200, answer
        server.kill()
        server.start()

        def histogram(query=""):
            status, _, answer = server.request("GET", "/v1/streams/s/histogram" + query)
            return status, json.loads(answer)

        status, whole = histogram("?buckets=7")
        assert status == 200 and whole["exact"] and whole["events"] == 400, whole
        for bucket in whole["buckets"]:
            begin = bucket["from_ms"]
            end = min(begin + whole["bucket_ms"], whole["to_ms"])
            count = server.sql(f"SELECT count(*) FROM s WHERE epoch_ms(_append_time) >= {begin} AND epoch_ms(_append_time) < {end}")
            assert count == [[bucket["events"]]], (bucket, count)
        middle = whole["buckets"][len(whole["buckets"]) // 2]["from_ms"]
        assert histogram(f"?from={middle}")[1]["events"] + histogram(f"?to={middle}")[1]["events"] == 400
        assert histogram("?from=9&to=2")[0] == 400
        shown = server.cli("stream", "histogram", "s", "--buckets", "4")
        assert shown.returncode == 0 and b"400 events" in shown.stderr and b"#" in shown.stdout, shown
        assert json.loads(server.cli("stream", "histogram", "s", "-o", "json").stdout)["events"] == 400
        assert server.cli("stream", "histogram", "nowhere").returncode == 5


def test_one_event_comes_byte_for_byte_whole_or_its_beginning():
    """over the API and the command line: digits, the order and doubles of keys, white space"""
    small = '{"z": 1.0,\t"id":1712238412889623552,"a":1,"a":2,"s":"\\u00e9 é"}'
    large = '{"pad":"' + "x" * 9_000_000 + '"}'
    with Server() as server:
        server.sql("CREATE STREAM s (z REAL) PARTITIONS 1")
        assert server.post("s", small + "\n" + large)[0] == 200
        server.kill()
        server.start()

        def event(query):
            return server.request("GET", "/v1/streams/s/event?partition=0&offset=" + query)
        status, headers, answer = event("0")
        assert (status, answer) == (200, small.encode()), (status, answer)
        assert headers["weir-event-bytes"] == str(len(small.encode())) and headers["content-type"] == "application/octet-stream", headers
        assert [[headers["weir-append-time"]]] == server.sql("SELECT _append_time FROM s WHERE _offset = 0"), headers
        assert event("1")[2] == large.encode()
        status, headers, answer = event("1&bytes=65536")
        assert (status, answer, headers["weir-event-bytes"]) == (200, large[:65536].encode(), str(len(large))), headers
        assert event("2")[0] == 404
        assert server.cli("stream", "event", "s", "0:0").stdout == small.encode()
        assert server.cli("stream", "event", "s", "0:2").returncode == 5
        assert server.cli("stream", "event", "s", "last").returncode == 2


def test_a_dry_run_leaves_no_trace_and_tells_what_then_happens():
    """counters, dead letters, streams and the log's end are as before; the same request then does what was said"""
    body = '{"event_id":"1"}\n{"event_id":"2"}\n{"event_id":"2"}\nbroken\n'
    with Server() as server:
        server.sql("CREATE STREAM s (event_id TEXT, DEDUP KEY (event_id) WITHIN 1d)")
        assert server.post("s", '{"event_id":"1"}')[0] == 200

        def trace():
            return (counters(server, "s"), server.sql("SELECT count(*) FROM s"), server.sql("SELECT count(*) FROM s_dead_letters"),
                    server.sql("SHOW STREAMS")[0][0], len(server.sql("SHOW STREAMS")))
        before = trace()
        status, _, answer = server.request("POST", "/v1/streams/s/events?dry_run=true", body, {"Content-Type": "application/x-ndjson"})
        dry = json.loads(answer)
        assert status == 200 and dry["dry_run"], dry
        assert [v["outcome"] for v in dry["verdicts"]] == ["duplicate", "accepted", "duplicate", "rejected"], dry
        place = server.sql("SELECT _partition, _offset FROM s")[0]
        assert [dry["verdicts"][0]["of"][k] for k in ("partition", "offset")] == place, (dry, place)
        assert server.request("POST", "/v1/streams/new/events?dry_run=true", '{"a":1}')[0] == 200
        assert trace() == before
        said = server.cli("produce", "s", "--dry-run", "-o", "json", input=body.encode())
        assert said.returncode == 7 and json.loads(said.stdout)["accepted"] == 1 and b"dry run, nothing was stored" in said.stderr, said
        assert trace() == before
        status, real = server.post("s", body)
        assert [real[k] for k in ("accepted", "duplicates", "rejected")] == [dry[k] for k in ("accepted", "duplicates", "rejected")], real


def test_saved_queries_outlive_kills_and_stops_and_are_tables_too():
    """PUT, GET, DELETE, sys.queries and the command line see the same ones"""
    def put(server, name, **body):
        status, _, answer = server.request("PUT", f"/v1/queries/{name}", json.dumps(body), {"Content-Type": "application/json"})
        return status, json.loads(answer)

    def names(server):
        status, _, answer = server.request("GET", "/v1/queries")
        assert status == 200, answer
        return [q["name"] for q in json.loads(answer)["queries"]]
    with Server() as server:
        assert names(server) == []
        for i in range(20):
            assert put(server, f"q{i:02}", sql=f"SELECT {i}", description="d")[0] == 200
        assert put(server, "q07", sql="SELECT 'seven'")[0] == 200
        assert server.request("DELETE", "/v1/queries/q03")[0] == 200
        assert server.request("DELETE", "/v1/queries/q03")[0] == 404
        assert put(server, "big", sql="x" * 65537)[0] == 413 and put(server, "empty", sql=" ")[0] == 400
        want = [f"q{i:02}" for i in range(20) if i != 3]
        for end in (server.kill, server.stop, server.kill):
            end()
            server.start()
            assert names(server) == want
            assert server.sql("SELECT sql, description FROM sys.queries WHERE name IN ('q07', 'q08') ORDER BY name") == [
                ["SELECT 'seven'", ""], ["SELECT 8", "d"]]
        assert server.cli("query", "save", "mine", "-", "--description", "from stdin", input=b"SELECT 6 * 7 AS n").returncode == 0
        assert server.cli("query", "run", "mine", "-o", "csv").stdout == b"n\n42\n"
        assert server.cli("query", "show", "mine").stdout == b"SELECT 6 * 7 AS n\n"
        assert b"from stdin" in server.cli("query", "ls").stdout
        assert server.cli("query", "rm", "mine").returncode == 0 and server.cli("query", "run", "mine").returncode == 5
        server.stop()
        inspected = server.cli("inspect", "state", "--data", server.data + "/d", "-o", "csv").stdout.decode()
        assert "catalog object" in inspected, inspected
        assert server.cli("doctor", "--data", server.data + "/d").returncode == 0
        server.start()


def test_query_run_takes_the_values_of_parameters():
    with Server() as server:
        server.sql("CREATE STREAM visits (site INTEGER, page TEXT)")
        server.sql("INSERT INTO visits VALUES (1, 'a&b=c'), (2, 'a&b=c'), (3, 'a&b=c'), (1, '/')")
        server.sql("CREATE QUERY sites (:sites INTEGER[], :page TEXT DEFAULT '/') AS "
                   "SELECT site FROM visits WHERE site IN (:sites) AND page = :page ORDER BY 1")
        server.sql("CREATE QUERY warned (:n INTEGER DEFAULT 1) AS SELECT count(*) + :n FROM visits WHERE site <> ''")

        def run(*words):
            return server.cli("query", "run", *words)
        assert run("sites", "sites=1", "sites=3", "page=a&b=c", "-o", "csv").stdout == b"site\n1\n3\n"
        assert json.loads(run("sites", ":sites=1", "-o", "json").stdout)["rows"] == [[1]]
        warned = run("warned")
        assert warned.returncode == 0 and warned.stderr.count(b"warning: a number is compared") == 1, warned
        for words, said in (((), b"sites"), (("sites=x",), b"integer"), (("sites",), b"PARAMETER=VALUE"),
                            (("sites=1", "--time-zone", "Mars"), b"Mars")):
            refused = run("sites", *words)
            assert refused.returncode != 0 and said in refused.stderr and not refused.stdout, refused


def test_query_run_takes_limits_and_a_zone_beside_parameters():
    with Server() as server:
        server.sql("CREATE QUERY hours (:max_rows INTEGER) MAX AGE 5m AS SELECT "
                   "extract(hour FROM TIMESTAMP '2026-01-01T00:00:00Z') + n AS h FROM generate_series(1, :max_rows) n")
        server.sql("CREATE QUERY slow (:n INTEGER) AS SELECT sum(n % 7) FROM generate_series(1, :n) n")

        def run(*words):
            done = server.cli("query", "run", *words, "-o", "csv")
            return done.returncode, done.stdout.split()[1:]
        assert run("hours", "max_rows=2") == (0, [b"1", b"2"])
        assert run("hours", "max_rows=2", "--time-zone", "Asia/Tokyo") == (0, [b"10", b"11"])
        assert run("hours", "max_rows=2", "--max-rows", "1") == (7, [b"1"])
        assert len(run("hours", "max_rows=10001", "--max-rows", "20000", "--timeout", "1m")[1]) == 10001
        slow = server.cli("query", "run", "slow", f"n={10**15}", "--timeout", "50ms")
        assert slow.returncode == 124, slow
        cut = server.request("GET", "/v1/queries/hours/rows?max_rows=2&weir.max_rows=1&format=csv")
        assert cut[1]["x-truncated"] == "true", cut
