"""Lines of text get their own time and level, through columns with MATCH."""
import json

from support.commands import declare
from support.harness import Server, wait_for, wait_live

# A line as each program writes it, its time in UTC, and its level.
LAYOUTS = {
    "spring": ("2026-03-05T09:15:00.123+01:00  WARN 71 --- [main] c.e.Shop : slow", "08:15:00.123", "WARN"),
    "log4j": ("2026-03-05 08:15:00,123 [pool-1] ERROR shop.Cart - no INFO", "08:15:00.123", "ERROR"),
    "python": ("2026-03-05 08:15:00,123 - shop - WARNING - low stock", "08:15:00.123", "WARNING"),
    "level_first": ("INFO  2026-03-05 08:15:00.123 shop: due 2027-01-01 00:00:00", "08:15:00.123", "INFO"),
    "go": ("2026/03/05 08:15:00 -12 degrees", "08:15:00.000", None),
    "slog": ('time=2026-03-05T08:15:00.123Z level=INFO msg="no ERROR"', "08:15:00.123", "INFO"),
    "rails": ("E, [2026-03-05T08:15:00.123000 #71] ERROR -- : failed", "08:15:00.123", "ERROR"),
    "postgres": ("2026-03-05 09:15:00.123 CET [71] LOG:  checkpoint starting: time", "08:15:00.123", "LOG"),
    "nginx": ("2026/03/05 08:15:00 [error] 71#71: *1 open() failed", "08:15:00.000", "error"),
    "apache": ("[Thu Mar 05 08:15:00.123000 2026] [core:notice] [pid 71] AH00094", "08:15:00.123", "notice"),
    "tomcat": ("05-Mar-2026 08:15:00.123 SEVERE [main] org.apache.Startup failed", "08:15:00.123", "SEVERE"),
    "mysql": ("2026-03-05T08:15:00.123000Z 0 [Warning] [MY-010068] [Server] slow", "08:15:00.123", "Warning"),
    "laravel": ("[2026-03-05 08:15:00] shop.EMERGENCY: no disk", "08:15:00.000", "EMERGENCY"),
    "gin": ('[GIN] 2026/03/05 - 08:15:00 | 200 | 1.2ms | ::1 | GET "/cart"', "08:15:00.000", None),
    "compose": ("shop-payments-worker-europe-west-1  | 2026-03-05 08:15:00 INFO paid", "08:15:00.000", "INFO"),
    "evening": ("2026-03-05 08:15:00 PM INFO closed", "20:15:00.000", "INFO"),
    "short_date": ("05/Mar/26 08:15:00 [INFO] [shop] due 2027-01-01 00:00:00", "08:15:00.000", "INFO"),
    "java": ("Mar 5, 2026 8:15:00 AM shop.Cart add", "08:15:00.000", None),
    "dotted": ("2026.03.05 08:15:00 WARN  web[] slow", "08:15:00.000", "WARN"),
    "compact": ("20260305 08:15:00.123 INFO paid", "08:15:00.123", "INFO"),
    "node": ("Thu Mar 05 2026 09:15:00 GMT+0100 (Central European Time) INFO paid", "08:15:00.000", "INFO"),
    "named_offset": ("2026-03-05 10:15:00 UTC+02:00 INFO paid", "08:15:00.000", "INFO"),
    "short_offset": ("2026-03-05 03:15:00 GMT-5 INFO paid", "08:15:00.000", "INFO"),
    "request": ('Started GET "/cart" for 192.0.2.7 at 2026-03-05 09:15:00 +0100', "08:15:00.000", None),
}


def test_text_logs_of_the_usual_layouts_get_their_time_and_level():
    with Server() as server:
        for name, (line, clock, level) in LAYOUTS.items():
            other = line.replace("-12 degrees", "started")
            declare(server, name, f"{line}\n\tat shop.Cart.add(Cart.java:7)\n{other}\n", "--multiline")
            rows = server.sql(f"SELECT time, {'level' if level else 'NULL'}, message FROM {name} ORDER BY _offset")
            want = [f"2026-03-05T{clock}Z", level]
            assert rows == [[*want, line + "\n\tat shop.Cart.add(Cart.java:7)"], [*want, other]], (name, rows)


def test_text_logs_give_a_line_without_a_usable_time_that_of_its_neighbour():
    with Server() as server:
        said = declare(server, "app", "2026-03-05 08:15:00 INFO a\n2026-03-05 09:15:00 ERROR b\n", "--multiline")
        assert "name no zone" in said, said
        server.sql("CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) FROM TUMBLE(app, 1h) GROUP BY 1")
        server.sql("CREATE MATERIALIZED VIEW closed AS SELECT window_start, count(*) FROM TUMBLE(app, 1h) GROUP BY 1 "
                   "EMIT FINAL")
        for view in "hours", "closed":
            wait_live(server, view)
        lines = ["banner", "2026-03-05 09:30:00 INFO c", "2026-13-45 08:15:00 INFO d", "2026-03-05 10:30:00 INFO e",
                 "2999-01-01 00:00:00 INFO f"]
        status, answer = server.post("app", "".join(json.dumps({"message": line}) + "\n" for line in lines))
        counts = {warning["code"]: warning["count"] for warning in answer["warnings"]}
        assert (status, answer["accepted"], counts) == (200, 5, {"unreadable_time": 2, "future_time": 1}), answer
        server.post("app", '{"message": "alone"}')
        for _ in range(2):
            assert server.sql("SELECT message FROM app WHERE time = _append_time") == [["alone"]]
            assert server.sql("SELECT count(*) FROM closed_late") == [[0]]
            assert server.sql("SELECT * FROM hours ORDER BY 1 LIMIT 3") == [
                ["2026-03-05T08:00:00.000Z", 1], ["2026-03-05T09:00:00.000Z", 4], ["2026-03-05T10:00:00.000Z", 2]]
            server.kill()
            server.start()


def test_text_logs_say_when_their_times_are_not_used():
    with Server() as server:
        told = server.cli("produce", "plain", "--multiline", input=b"2026-03-05 08:15:00 INFO a\n")
        assert b"has a time in its message" in told.stderr, told.stderr
        said = declare(server, "clock", "08:15:00.123 [main] INFO  shop.Cart - a\n", "--multiline")
        assert "lack the day or the year" in said and "EVENT TIME" not in said, said
        assert server.sql("SELECT level FROM clock") == [["INFO"]]
        for name, line in [("short_year", "26/03/05 08:15:00 INFO Executor: a"), ("late", "INFO a, at 1772698500"),
                           ("address", "10.1.77.3:22 a"), ("week", "2026-W10-4 08:15:00 a")]:
            said = declare(server, name, line + "\n", "--multiline")
            assert "no time in a known layout" in said and "lack the day" not in said, said
        request = LAYOUTS["request"][0] + "\nProcessing by CartController#show\nRedirected\nCompleted 302 Found\n"
        assert "only the Started line" in declare(server, "rails", request, "--multiline")
        assert server.sql("SELECT count(*), count(DISTINCT time) FROM rails") == [[4, 1]]


def test_text_logs_match_works_with_alter_delete_and_derived_streams():
    with Server() as server:
        server.sql("CREATE STREAM app (message TEXT, ms INTEGER FROM '$.message' MATCH 'took=(\\S+)')")
        lines = ['by "Ann\\" took=12', 'by "Bob" took=30', 'by "Bob" took=long', "idle"]
        answer = server.post("app", "".join(json.dumps({"message": line}) + "\n" for line in lines))[1]
        assert (answer["accepted"], answer["errors"][0]["code"]) == (3, "wrong_type"), answer
        server.sql("""ALTER STREAM app ADD COLUMN who TEXT FROM '$.message' MATCH 'by "([^"]*)"'""")
        assert server.sql("SELECT who, ms FROM app ORDER BY ms NULLS LAST") == [
            ["Ann\\", 12], ["Bob", 30], [None, None]]
        server.sql("CREATE STREAM slow AS SELECT * FROM app WHERE ms > 20")
        wait_live(server, "slow")
        server.sql("INSERT INTO app (message) VALUES ('by \"Cy\" took=99')")
        wait_for(lambda: server.sql("SELECT who FROM slow ORDER BY 1") == [["Bob"], ["Cy"]], "the derived stream")
        server.sql("DELETE FROM app WHERE who = 'Bob' CASCADE")
        assert server.sql("SELECT who FROM slow") == [["Cy"]]
        assert server.sql("SELECT count(*) FROM app_dead_letters") == [[0]]
        for pattern, why in [("(a", "invalid"), ("a", "exactly one pair"), ("(a)(b)", "exactly one pair")]:
            answer = server.sql_answer(f"CREATE STREAM bad (a TEXT FROM '$.m' MATCH '{pattern}')")
            assert why in str(answer), answer


def test_text_logs_are_unpacked_for_the_page():
    with Server() as server:
        log = b"2026-03-05 08:15:00 ERROR a\n\tat b\n"
        body = server.request("POST", "/v1/unpack?log=true", log, {"Content-Type": "application/octet-stream"})[-1]
        assert json.loads(body.splitlines()[1]) == {"message": "2026-03-05 08:15:00 ERROR a\n\tat b"}, body


def test_declare_reads_exports_without_misreading_them():
    with Server() as server:
        def load(name, text):
            return declare(server, name, text, "--format", "csv"), server.sql(f"SELECT * FROM {name} ORDER BY _offset")

        assert load("jira", "key,rank,note\nT-1,0|a,x\nT-2,0|b\nT-3,0|c\nT-4,0|d,y\n")[1] == [
            ["T-1", "0|a", "x"], ["T-2", "0|b", None], ["T-3", "0|c", None], ["T-4", "0|d", "y"]]
        assert load("codes", "a,b,c,d\nR-1001,R101,PHP-123,R 5\nR-1002,R102,PHP-124,R7\n")[1] == [
            ["R-1001", "R101", "PHP-123", 5.0], ["R-1002", "R102", "PHP-124", 7.0]]
        assert load("times", "a,b\n22/Sep/25 9:26 AM,2026/03/25 3:15:07 PM EST\n")[1] == [
            ["2025-09-22T09:26:00.000Z", "2026-03-25T20:15:07.000Z"]]
        assert load("comments", "id,Comment,Comment,Comment\n7,a,b,c\n")[1] == [[7, "a", "b", "c"]]
        assert load("rooms", "name,room\nAnn,R1\nBob,R2\nTotal,R3\n")[1][-1] == ["Total", "R3"]
        assert "looks like a time" in load("odd", "n,due\n5,5 janv 2026 10:30\n")[0]
        assert "If it holds units" in load("units", "speed,load\nm/s,kg\n1.5,2\n2.5,3\n")[0]
        assert "FORMAT 'excel'" in load("serials", "order date,n\n46086,1\n46087,2\n")[0]


def test_declare_tells_ids_from_times_and_says_why_days_stay_text():
    with Server() as server:
        def load(name, text):
            return declare(server, name, text, "--format", "csv"), server.sql(f"SELECT * FROM {name} ORDER BY _offset")

        assert load("ids", "ref,mobile,Created by\n2394000000000000001,0171234567,1583396100\n"
                           "0574000000000000002,0179876543,1583396101\n")[1] == [
            ["2394000000000000001", "0171234567", 1583396100], ["0574000000000000002", "0179876543", 1583396101]]
        said, rows = load("bank", "Buchungstag;Valutadatum;due;order\n22.02.18;23.02.18;24.02.18;112-1635210-7125801\n")
        assert rows == [["2018-02-22T00:00:00.000Z", "2018-02-23T00:00:00.000Z", "24.02.18", "112-1635210-7125801"]]
        assert said.count("looks like a time") == 1 and '"24.02.18" looks like a time' in said, said
        said = load("card", "booked,sent,n\nPending,2026-03-05,1\n12-Dec-2025,open,2\n13-Dec-2025,2026-03-06,3\n")[0]
        for word in "Pending", "open":
            assert f'TIMESTAMP would reject 1 of its 3 values, such as "{word}"' in said, said
        assert load("padded", "who,amount\nAnn,0171234567.50\n")[1] == [["Ann", "0171234567.50"]]
        statement = b"Account:,Main\n\nday,text,out,in\n" + b"2026-03-05,fee,,1\n,,more,\n,,more,\n"
        told = server.cli("produce", "titled", "--declare", "--format", "csv", input=statement)
        assert told.returncode == 1 and b"--title-rows" in told.stderr, told.stderr


def test_json_inside_a_string_gets_a_warning_with_a_way_to_read_it():
    with Server() as server:
        server.sql("CREATE STREAM hooks (body JSON)")
        warning = server.post("hooks", json.dumps({"body": json.dumps({"member": "x"})}))[1]["warnings"][0]
        assert warning["code"] == "json_in_string", warning
        assert server.sql(f"SELECT {warning['message'].split('read it as ')[1]} FROM hooks") == [["x"]]


def test_senders_get_a_time_a_level_and_one_stream_for_dated_indexes():
    as_json = {"Content-Type": "application/json"}
    with Server() as server:
        assert server.request("POST", "/write?db=points", b"cpu idle=1")[0] == 204
        assert server.sql("SELECT count(*) FROM points WHERE event_time > now() - INTERVAL '1 day'") == [[1]]
        records = [{"timeUnixNano": "1772698500000000000", "severityNumber": 17, "severityText": text}
                   for text in ("ERROR", "error", "SEVERE")]
        body = json.dumps({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]})
        assert server.request("POST", "/v1/logs", body, as_json)[0] == 200
        assert server.sql("SELECT count(*) FROM otel_logs WHERE level = 'ERROR'") == [[3]]
        server.sql('CREATE STREAM "old.2026.03.04" (n INTEGER)')
        for index in ("app-2026.03.05.17", "app-2026.03.05.18", "fluentd.2026.03.05", "old.2026.03.05"):
            assert server.request("POST", f"/es/{index}/_doc", '{"n":1}', as_json)[0] == 201
        assert server.sql("SELECT name FROM sys.streams WHERE name NOT IN ('points', 'otel_logs') ORDER BY 1") == [
            ["app"], ["fluentd"], ["old.2026.03.04"], ["old.2026.03.05"]]


def test_log_pattern_keeps_the_words_and_hides_the_values():
    cases = [
        ("order 4711 of 'ann' took 12.5ms", "order <*> of '<*>' took <*>"),
        ("connect ECONNREFUSED 10.0.0.1:5432.", "connect ECONNREFUSED <*>."),
        ("session a02fb8ed-16ff-4607-a3c1-91ead272d202 of ann@example.org", "session <*> of <*>"),
        ("GET /orders/17?page=2 left -3", "GET /orders/<*>?page=<*> left <*>"),
        ("can't find 'the 3 keys' in \"/etc/app\"", "can't find 'the <*> keys' in \"<*>\""),
        ("\n INFO   pool\tclosed \r\n  at run (Pool.java:41)", "INFO pool closed"),
        ("Größe 5 überschritten", "Größe <*> überschritten"),
        ("x" + "ü" * 5000, "x" + "ü" * 149), ("'", "'"), ("-", "-"), ("", ""), (None, None)]
    with Server() as server:
        for message, pattern in cases:
            assert server.sql("SELECT log_pattern(?1)", params=[message]) == [[pattern]], message


def test_text_logs_lose_their_colours_and_keep_the_first_level():
    with Server() as server:
        declare(server, "app", "\x1b[31m[Shop] 7  - \x1b[39m03/25/2026, 9:15:00 PM \x1b[31mERROR\x1b[39m [Cart] a\n"
                "\x1b[90m    at add\x1b[0m\n", "--multiline")
        assert server.sql("SELECT time, level, message FROM app") == [
            ["2026-03-25T21:15:00.000Z", "ERROR", "[Shop] 7  - 03/25/2026, 9:15:00 PM ERROR [Cart] a\n    at add"]]
        lines = ["INFO no error", "[info] retry after ERROR 503", "ERROR full", 'level=warn msg="ERROR gone"']
        declare(server, "mixed", "".join(f"2026-03-05 08:15:00 {line}\n" for line in lines), "--multiline")
        assert server.sql("SELECT level FROM mixed ORDER BY _offset") == [["INFO"], ["info"], ["ERROR"], ["warn"]]


def test_text_logs_in_the_w3c_format_are_access_logs():
    head = "#Version: 1.0\n#Fields: date time cs-uri-stem sc-status time-taken x-cache\n"
    with Server() as server:
        for name, separator in ("tabs", "\t"), ("spaces", " "):
            text = head + "2026-03-05 08:15:00 /a 200 0.5 Hit\n".replace(" ", separator)
            text += "#Fields: date time sc-status x-cache\n" + "2026-03-05 08:16:00 404 -\n".replace(" ", separator)
            declare(server, name, text, "--format", "combined")
            assert server.sql(f"SELECT timestamp, path, status, time_taken, x_cache FROM {name} ORDER BY 1") == [
                ["2026-03-05T08:15:00.000Z", "/a", 200, 0.5, "Hit"],
                ["2026-03-05T08:16:00.000Z", None, 404, None, None]]
        for kind, said in ("csv", b"--format combined"), ("combined", b"#Fields names"):
            told = server.cli("produce", "tabs", "--format", kind, input=(head + "2026-03-05 08:17\n").encode())
            assert told.returncode != 0 and said in told.stderr, told.stderr
