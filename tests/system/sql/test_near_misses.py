"""A search finds the line that it was cut from, or names a spelling that does. Words skip what the server added."""
import json
import random
import zlib
from urllib.parse import quote

from support import serving
from support.decimals import answer_to
from support.harness import Server, wait_for

AGENTS = ["Mozilla/5.0 (compatible; Googlebot/2.1)", "curl/8.5", "Wget/1.21 (linux-gnu)"]
LINES = ["worker {n} error: disk /dev/sd{n} is full", "GET /v{n} status: 200 len: {n} time: 0.0{n}", "main.go:{n} done",
         "exec java -Xmx{n}m -jar a.jar", "user=root rhost=10.0.0.{n}  NOT found (try {n})",
         "jk2_init() child {n} or parent", 'said "hello {n}", then left']


def call(text):
    return "search('" + text.replace("'", "''") + "')"


def searched(server, stream, text):
    """Returns the numbers of the matching events, and the search that the warning offers, if there is one."""
    answer = answer_to(server, f"SELECT n FROM {stream} WHERE {call(text)} ORDER BY 1")
    offered = [code["instead"] for code in answer.get("warning_codes", []) if code["code"] == "near_miss"]
    return [int(row[0]) for row in answer["rows"]], offered[0] if offered else None


def fill(server):
    events = [{"n": n, "time": f"2019-01-{20 + n % 3}T10:{n % 60:02}:07.250Z", "agent": AGENTS[n % 3],
               "status": (200, 404)[n % 2], "message": LINES[n % len(LINES)].format(n=n)} for n in range(100, 142)]
    server.sql("CREATE STREAM web (n INTEGER, time TIMESTAMP, agent TEXT)")
    assert server.post("web", "\n".join(map(json.dumps, events)))[1]["accepted"] == len(events)
    return events


def test_near_misses_of_pasted_text_lead_to_its_line():
    rng = random.Random(1)
    with Server() as server:
        offers = 0
        for event in rng.choices(fill(server), k=60):
            words = event["message"].split(" ")
            start = rng.randrange(len(words) - 1)
            members = json.dumps(event, separators=",:")[1:-1].split(',"')
            text = rng.choice([" ".join(words[start:start + rng.randint(2, 4)]), " ".join(words),
                               f'{members[0]},"{members[1]},', f"agent:{event['agent'][:4]} n:{event['n']}",
                               f"time:{event['time'][:rng.choice([10, 16, 19])]}", f"+status:{event['status']}"])
            status, _, body = server.sql_answer(f"SELECT n FROM web WHERE {call(text)}")
            if text.startswith('"n":'):  # what follows is no number
                assert status == 400 and b"double quotes" in body, body
                continue
            found, instead = searched(server, "web", text)
            if found and text.split()[0].startswith(("-", "NOT")):
                continue  # an exclusion that finds other events is no near miss
            if event["n"] not in found:
                assert instead and event["n"] in searched(server, "web", instead)[0], (text, instead)
                offers += 1
        assert 20 < offers < 60


def test_near_misses_reach_sql_the_command_line_and_alerts():
    with Server() as server:
        fill(server)
        for text, want in {
                "agent:Googlebot status:404": "agent:*Googlebot* status:404",
                "-agent:(Googlebot OR curl/8.5)": "-agent:(*Googlebot* OR curl/8.5)",
                "time:[2019-01-19 TO 2019-01-20]": "time:[2019-01-19 TO 2019-01-21}",
                "!status:200 +agent:wget": "-status:200 agent:*wget*", "!(a OR disk)": "-(a OR disk)",
                "time: 0.0106": '"time: 0.0106"', "child:103": "103",
                "time:0.0106": '"time: 0.0106"', '{"a":{"b":"Wget/1.21","c":null},"n":101}': '"Wget/1.21" 101',
                "time:[2019-01-20 TO 2019-01-21] curl": "time:[2019-01-20 TO 2019-01-22} curl",
                "time:[2019-01-20 TO 2019-01-22]": "time:[2019-01-20 TO 2019-01-23}",
                "time:<=2019-01-21": "time:<2019-01-22", "time:[2019-01-20 TO 2019-01-23]": None,
                "time:[2019-01-20 TO 2019-01-22}": None, "time:<=2019-01-21T10:43": None,
                "disk|java": "(disk OR java)", "status:404,200": "status:(404 OR 200)",
                "status:(404 200) curl": "status:(404 OR 200) curl", "status in (404, 302)": "status:(404 OR 302)",
                "status:(404 AND 200)": None, "status:(1 2)": None,
                "status:40": None, "agent:bingbot": None, '"full disk"': None, "agent:curl/8.5": None}.items():
            instead = searched(server, "web", text)[1]
            assert (instead and " ".join(instead.split())) == want, (text, instead)
        server.post("plain", '{"n":1,"message":"the request for the cart of this user has ended with error: closed"}')
        assert searched(server, "plain", "level:error") == ([], "error")
        assert "warnings" not in answer_to(server, f"SELECT 1 FROM web WHERE {call('main.go:100')}")
        narrow = answer_to(server, "DESCRIBE SELECT 1 FROM web WHERE search('agent:Googlebot', n)")
        assert [code["code"] for code in narrow["warning_codes"]] == ["search_term"]

        warning = "agent:Googlebot matches no sampled event of web, but agent:*Googlebot* matches 14"
        assert warning in server.cli("search", "web", "agent:Googlebot").stderr.decode()
        path = "/v1/streams/web/search?q=" + quote("agent:Googlebot main.go:100")
        explained = json.loads(server.request("GET", path)[2])
        assert explained["warnings"] == [warning], explained
        # The last events are after 10:00 UTC on the 22nd, which is the 23rd on Kiritimati.
        path = "/v1/streams/web/search?q=time:2019-01-23"
        for zone, count in ("", 0), ("&time_zone=Pacific/Kiritimati", 1):
            assert len(json.loads(server.request("GET", path + zone)[2])["warnings"]) == count, zone
        assert server.request("GET", path + "&time_zone=Nowhere")[0] == 400
        made = answer_to(server, "CREATE ALERT bots AS SELECT 1 FROM web WHERE search('agent:Googlebot') EVERY 1s")
        assert made["warnings"] == [warning]
        shown = "SELECT warnings FROM sys.alerts WHERE name = 'bots'"
        wait_for(lambda: server.sql(shown) == [[warning]], "the warning")


def test_near_misses_of_a_large_stream_follow_its_new_events():
    with Server() as server:
        server.sql("CREATE STREAM web (n INTEGER, agent TEXT) PARTITIONS 2")
        server.post("web", '{"n":0,"agent":"curl"}\n' * 5000)
        for agent, want in ("curl", ([], None)), ("a bot", ([], "agent:*bot*")), ("bot", ([1], None)):
            server.post("web", json.dumps({"n": 1, "agent": agent}))
            for _ in range(2):
                assert searched(server, "web", "agent:bot") == want, agent


def test_near_misses_do_not_tell_a_saved_query_of_other_customers():
    with serving.serving() as server:
        serving.sql(server, "CREATE QUERY found (:site INTEGER, :q TEXT) AS "
                            "SELECT page FROM secret_visits WHERE site = :site AND search(:q, page)")
        for secret, url in ("limited", "site=1&"), (serving.token(server, queries=["found"]), ""):
            answer = json.loads(serving.ask(server, secret, "found", url + "q=page:secret")[2])
            assert answer["rows"] == [] and "warnings" not in answer, answer


def push(server, values, **headers):
    streams = [{"stream": {"app": "shop"}, "values": values}]
    body = json.dumps({"streams": streams}, ensure_ascii=False).encode()
    if bits := headers.pop("bits", None):
        packer = zlib.compressobj(wbits=bits)
        body, headers["Content-Encoding"] = packer.compress(body) + packer.flush(), "deflate"
    headers["Content-Type"] = "application/json"
    status, _, answer = server.request("POST", "/loki/api/v1/push", body, headers)
    assert status == 204, answer


def test_words_skip_added_digits_in_a_query_and_in_a_delete():
    with Server() as server:
        push(server, [[f"1772698500{n * 1009:09}", "status 503" if n < 3 else "fine"] for n in range(600)])
        server.post("own", '{"timestamp":"2026-03-05T08:15:00.000503000Z","event_id":"a"}')
        server.sql("CREATE STREAM failed AS SELECT * FROM loki_logs WHERE search('503')")
        server.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM loki_logs WHERE search('503')")
        server.sql("CREATE VIEW failures AS SELECT event_id FROM loki_logs WHERE search('503')")
        wait_for(lambda: server.sql("SELECT state FROM sys.views") == [["live"]] * 2, "the flows are built")
        assert server.sql("SELECT count(*) FROM failed UNION ALL SELECT * FROM counted") == [[3], [3]]
        [[event_id, time]] = server.sql("SELECT event_id, payload ->> 'timestamp' FROM loki_logs WHERE _offset = 7")
        for text, want in {"503": 3, "NOT 503": 597, event_id: 1, f'"{time[11:]}"': 1, "2026": 600, "/^$/": 0}.items():
            assert server.sql(f"SELECT count(*) FROM loki_logs WHERE {call(text)}") == [[want]], text
        assert server.sql("SELECT count(*) FROM own WHERE search('503')") == [[1]]
        assert server.sql("SELECT count(*) FROM loki_logs WHERE _value NOT LIKE '%503%'")[0][0] < 597
        inner = "(SELECT event_id FROM loki_logs WHERE search('503'))"
        for condition, want in (("search('503')", 3), (f"event_id IN {inner}", 3), ("search('NOT 503')", 597),
                                ("NOT search('503')", 597), (f"event_id NOT IN {inner}", 597),
                                ("event_id IN (SELECT event_id FROM failures)", 3),
                                ("event_id NOT IN (SELECT event_id FROM failures)", 597)):
            notice = answer_to(server, "EXPLAIN DELETE FROM loki_logs WHERE " + condition)["notice"]
            assert f" {want} of 600 " in notice, (condition, notice)
        server.sql("CREATE TABLE ids (id TEXT PRIMARY KEY)")
        server.sql("INSERT INTO ids SELECT event_id FROM loki_logs")
        assert len(server.sql(f"DELETE FROM ids WHERE id IN {inner} RETURNING id")) == 3
        assert len(server.sql(f"DELETE FROM ids WHERE id NOT IN {inner} RETURNING id")) == 597
        server.sql("DELETE FROM loki_logs USING failures f WHERE f.event_id = loki_logs.event_id AND ? = 1 "
                   "KEEP RESULTS", params=[1])
        assert server.sql("SELECT count(*) FROM loki_logs") == [[597]]


def test_loki_keeps_tenants_apart_and_reads_deflate():
    with Server() as server:
        for tenant, bits in ("a", -15), ("b", 15), ("a", None):
            push(server, [["1772698500000000000", "grün"]], bits=bits, **{"X-Scope-OrgID": tenant})
        assert server.sql("SELECT _tenant, message FROM loki_logs ORDER BY 1") == [["a", "grün"], ["b", "grün"]]
        headers = {"Content-Type": "application/json", "Content-Encoding": "deflate"}
        status, _, answer = server.request("POST", "/loki/api/v1/push", zlib.compress(b'{"streams":[]}')[:-6], headers)
        assert status == 400 and b"deflate is cut off" in answer, answer


def test_files_with_bare_returns_dated_names_and_serial_dates():
    with Server() as server:
        for stream, text, want in ("mac", b"a\rb\r", ["a", "b"]), ("bar", b"1%\r2%\nb\n", ["1%\r2%", "b"]):
            assert server.cli("produce", stream, "--format", "raw", input=text).returncode == 0
            assert [row[0] for row in server.sql(f"SELECT message FROM {stream} ORDER BY 1")] == want
        for n, name in enumerate(["pg-2026-03-01_000000.log:", "/logs/a-2026-03-01T00:00:00.log:17:"]):
            text = "".join(f"{name}2026-03-05 08:15:0{s} INFO up\n" for s in range(3)).encode()
            assert server.cli("produce", f"grep{n}", "--format", "raw", "--declare", input=text).returncode == 0
            assert server.sql(f"SELECT max(time) FROM grep{n}") == [["2026-03-05T08:15:02.000Z"]]
        text = "".join(f"2026-03-05T08:15:0{s}Z:app.log: up\n" for s in range(3)).encode()
        assert server.cli("produce", "ahead", "--format", "raw", "--declare", input=text).returncode == 0
        assert server.sql("SELECT max(time) FROM ahead") == [["2026-03-05T08:15:02.000Z"]]
        table = b"due,order_date,amount\n45123,45100,45000\n45130,NULL,46000\n45131,45101,47000\n"
        notes = server.cli("produce", "t", "--format", "csv", "--declare", "--dry-run", input=table).stderr.decode()
        assert [line.split()[2] for line in notes.splitlines() if "'excel'" in line] == ["due", "order_date"], notes
