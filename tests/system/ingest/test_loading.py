"""A user's own files on the first day: proposed columns, Parquet and workbooks, envelopes, stack traces, positions."""

import json
import os
import shutil
import tempfile

from support import harness
from support.commands import append, following
from support.connectors import put_file
from support.file_formats import workbook
from support.harness import Server, children_of
from support.targets import Folder, becomes, settings

FILES = os.path.join(harness.ROOT, "tests", "system", "files")


def produce(server, stream, text, *words):
    done = server.cli("produce", stream, *words, input=text.encode())
    return done.returncode, done.stderr.decode()


def proposal(server, text, query="", stream="orders"):
    status, _, body = server.request("POST", f"/v1/streams/{stream}/proposal?{query}", text.encode())
    assert status == 200, body
    return json.loads(body)


SALES = workbook(
    '<row r="1"><c r="A1" t="inlineStr"><is><t>Sales</t></is></c></row>'
    '<row r="3"><c t="s"><v>0</v></c><c t="s"><v>1</v></c><c t="s"><v>2</v></c></row>'
    '<row r="4"><c r="A4" s="1"><v>43895</v></c><c r="B4" t="s"><v>3</v></c><c r="C4"><f>1+1</f><v>1.234</v></c></row>'
    '<row r="5"><c r="A5" s="1"><v>43896.5</v></c><c r="C5" t="e"><v>#DIV/0!</v></c></row>'
    '<row r="6"><c r="A6" s="1"><v>43897</v></c><c r="B6" t="str"><v>=1+1</v></c><c r="C6"><f>2+2</f></c></row>',
    [
        "<t>Sold on</t>",
        "<t>Shop</t>",
        "<t>Amount</t>",
        '<r><t>A, "B"</t></r><r><t>\n&amp; C\\</t></r><rPh><t>no</t></rPh>',
    ],
)
SALES_ROWS = [
    ["2020-03-05T00:00:00.000Z", 'A, "B"\n& C\\', 1.234],
    ["2020-03-06T12:00:00.000Z", None, None],
    ["2020-03-07T00:00:00.000Z", "=1+1", None],
]


def test_loading_proposes_a_type_for_each_kind_of_values():
    cases = [
        (["1", "", "NA", '"61,946"'], "INTEGER"),
        (['"0,25"', "3"], "REAL"),
        (["4.000E+01", "1.5E-03"], "REAL"),
        (["1.0", "2.0"], "REAL"),
        (["4.000E+01"], "REAL"),
        (["0.12345678901234567890123", "1"], "DECIMAL"),
        (["007", "120"], "TEXT"),
        (["5E10", "12"], "TEXT"),
        (["+4930123456"], "TEXT"),
        (["16995394648344596114"], "TEXT"),
        (["10.100.200.100"], "TEXT"),
        (["1.2.10", "1.3.11"], "TEXT"),
        (["TRUE", "false"], "BOOLEAN"),
        (["$-", "$(5.00)", '"$1,200.50"'], "REAL FORMAT 'money'"),
        (["(12.50)", "3.25"], "REAL FORMAT 'money'"),
        (["5%", "1.5%"], "REAL FORMAT 'percent'"),
        (["1583396100"], "INTEGER"),
        (["2020-03-05 08:15"], "TIMESTAMP"),
        (["05.03.2020"], "TIMESTAMP"),
        (["1/2/2020", "13/2/2020"], "TIMESTAMP FORMAT '%d/%m/%Y'"),
        (["2/13/20 1:05 PM"], "TIMESTAMP FORMAT '%m/%d/%y %I:%M %p'"),
        (["13/13/2020"], "TEXT"),
        (["5-Mar-20"], "TIMESTAMP FORMAT '%d-%b-%y'"),
        (["", ""], "TEXT"),
    ]
    with Server() as server:
        for values, want in cases:
            column = proposal(server, "name,v\n" + "".join(f"a,{value}\n" for value in values))["columns"][1]
            assert [choice["sql"] for choice in column["choices"] if choice["type"] == column["type"]] == [want], (
                values,
                column,
            )
        mostly = proposal(server, "name,v\n" + "a,1\n" * 20 + "b,none\n")
        assert {"type": "INTEGER", "sql": "INTEGER", "rejected": 1, "first_rejected": "none"} in mostly["columns"][1][
            "choices"
        ]
        assert "INTEGER would reject 1 of its 21 values" in mostly["notes"][0], mostly
        nested = proposal(server, '{"userId":"7","ts":1583396100,"a":{"b c":[1]}}\nbroken\n{"user_id":2}')
        assert [(c["name"], c["type"], c["path"]) for c in nested["columns"]] == [
            ("user_id_2", "TEXT", "$.userId"),
            ("ts", "TIMESTAMP", "$.ts"),
            ("a_b_c", "JSON", '$.a."b c"'),
            ("user_id", "INTEGER", "$.user_id"),
        ], nested
        assert "event_time" not in nested
        assert "event_time" not in proposal(server, "name,until\na,9999-12-31\n")
        assert [c["label"] for c in proposal(server, "10.0.0.1,2020-01-31 10:00,true\n")["columns"]] == [
            "column1",
            "column2",
            "column3",
        ]
        assert [c["label"] for c in proposal(server, "sep=|\nname|2024|2025\na, b|5%|1,5\n")["columns"]] == [
            "name",
            "2024",
            "2025",
        ]
        assert "are not stored: 3." in proposal(server, "a,a,,\n1,2,3,\n")["notes"][0]
        for text, query, want in [
            ("x7\nb,x8", "", "order_id"),
            ("x7\nb,x7", "", None),
            ("1\nb,2", "", None),
            ("x7\nb,x8\n", "cut=true", None),
        ]:
            assert proposal(server, "name,Order ID\na," + text, query).get("id") == want, text
        assert "id" not in proposal(server, "id,rate\n1001,0.1\n1003,0.2\n")
        assert not proposal(server, "A-1;1,5\nA-2;2,25\nA-3;none\n")["table"]["header"]
        for body in b"", b"\0\0", b"[1]":
            assert server.request("POST", "/v1/streams/s/proposal", body)[0] == 400
        assert server.request("GET", "/v1/streams/orders")[0] == 404


def test_loading_a_proposal_survives_the_year_0_and_very_long_names():
    with Server() as server:
        early = proposal(server, "d,n\n01/01/0000 00:00:00 +0100,1\n02/01/2026 00:00:00 +0100,2\n", "date_order=dmy")
        assert early["columns"][0]["first_dates"][1] == "1 Jan 2026", early
        nested = proposal(server, json.dumps({"n" * 300: {"a": 1, "b": 2}, "user": {"id": 3}}))
        assert [column["type"] for column in nested["columns"]] == ["JSON", "INTEGER"], nested
        status, _, body = server.request("POST", "/v1/streams/s/proposal", "n" * 200_000 + ",b\n" + "1,2\n" * 3_000)
        assert status == 400 and b"shorten the names" in body, body[:300]


def test_loading_declares_a_stream_or_says_what_it_needs_to_know():
    table = (
        'Budget\n\nMonth,Units,Rate,Cost,Size\n1/2/2020,"1,061,946","0,25", $-   ,4.000E+01\n'
        '1/3/2099,12,"1,5",$(5.00),5.000E+01\n1/4/2020,1,2," $5,29,550.00 ",1.000E+00\n'
    )
    with Server() as server:
        code, said = produce(server, "plan", table, "--format", "csv", "--declare")
        assert code == 1 and "1/2/2020" in said and "--date-order" in said, said
        words = ["--format", "csv", "--declare", "--date-order", "dmy"]
        shown = server.cli("produce", "plan", *words, "--dry-run", input=table.encode()).stdout.decode()
        assert (
            "MAX FUTURE" in shown
            and shown.endswith("RETAIN FOREVER;\n")
            and server.request("GET", "/v1/streams/plan")[0] == 404
        ), shown
        for _ in range(2):
            code, said = produce(server, "plan", table, *words)
            assert code == 0, said
        assert server.sql("SELECT DISTINCT * FROM plan ORDER BY month") == [
            ["2020-02-01T00:00:00.000Z", 1061946, 0.25, 0, 40],
            ["2020-04-01T00:00:00.000Z", 1, 2, 529550, 1],
            ["2099-03-01T00:00:00.000Z", 12, 1.5, -5, 50],
        ]
        server.sql("CREATE STREAM whole (n INTEGER, m INTEGER, rate REAL)")
        assert produce(server, "whole", 'n;m\n61,946;4.000E+01\n', "--format", "csv")[0] == 0
        assert produce(server, "whole", 'n,m,rate\n"61,946",40,"0,25"\n', "--format", "csv")[0] == 0
        assert server.sql("SELECT n, m FROM whole") == [[61946, 40]] * 2
        assert produce(server, "bare", "a,1\nb,2\n", "--format", "csv", "--declare", "--name-file")[0] == 0
        assert server.sql("SELECT * FROM bare") == [["a", 1, "stdin"], ["b", 2, "stdin"]]

        said = produce(server, "plain", '{"a":1}')[1]
        assert "created the stream plain" in said and "deletes" not in said and "--declare" in said, said
        assert "--declare" not in produce(server, "plain", '{"a":1}')[1]
        code, said = produce(server, "plain", '{"a":1}', "--declare")
        assert code != 0 and "nobody declared it" in said and server.sql("SELECT count(*) FROM plain") == [[2]], said


def test_loading_names_a_member_that_a_column_just_misses():
    with Server() as server:
        server.sql("CREATE STREAM s (user_id TEXT, total REAL DEFAULT 0, city TEXT FROM '$.to.city')")
        (warning,) = server.post("s", '{"user_id":"b","total":1,"To":{"City":"x"}}\n{"userId":"a","Total":5}')[1][
            "warnings"
        ]
        assert (
            warning["code"] == "near_member" and "$.userId" in warning["message"] and "$.To.City" in warning["message"]
        ), warning
        assert "$.Total" in server.post("s", '{"Total":5}')[1]["warnings"][0]["message"]
        assert "warnings" not in server.post("s", '{"total":null,"Total":5,"other":1}')[1]

        server.sql("CREATE STREAM sales (region TEXT)")
        produce(server, "sales", "Region,Amount\nNorth,1\n", "--format", "csv")
        (warning,) = json.loads(server.sql_answer("ALTER STREAM sales ADD COLUMN amount REAL")[2])["warnings"]
        assert not json.loads(server.sql_answer(warning.split("run ")[1])[2]).get("warnings")
        produce(server, "sales", "Region,Amount\nSouth,2\n", "--format", "csv")
        assert server.sql("SELECT sum(amount) FROM sales") == [[3]]


def test_loading_takes_the_events_out_of_an_envelope():
    trail = json.dumps({"Records": [{"eventName": "Get", "n": n} for n in range(3)]}, indent=1)
    with Server() as server:
        code, said = produce(server, "one", trail)
        assert code == 0 and "--each '$.Records'" in said and server.sql("SELECT count(*) FROM one") == [[1]], said
        code, said = produce(server, "s", trail, "--declare")
        assert code == 1 and "--each '$.Records'" in said, said
        code, said = produce(server, "s", trail + '\n{"other":1}', "--declare", "--each", "Records")
        assert code == 7 and "no_array" in said, said
        assert server.sql("SELECT event_name, sum(n) FROM s GROUP BY 1") == [["Get", 3]]


def test_loading_declares_columns_that_fit_all_files():
    with Server() as server, tempfile.TemporaryDirectory() as folder:

        def files(*contents):
            for n, content in enumerate(contents):
                put_file(f"{folder}/{n}", content)
            return [f"{folder}/{n}" for n in range(len(contents))]

        paths = files(b'{"code":7,"n":1}', b"", b'{"code":"x7","n":1.5,"added":true}\n')
        code, said = produce(server, "lines", "", *paths, "--declare")
        assert code == 0 and "added BOOLEAN" in said, said
        assert server.sql("SELECT code, n FROM lines ORDER BY n") == [["7", 1], ["x7", 1.5]]

        code, said = produce(server, "s", "", *files(*[b'{"rows":[{"a":1},{"a":2},{"a":3}]}'] * 2), "--declare")
        assert code == 1 and "--each '$.rows'" in said, said

        queries = "SELECT 7 AS code, 1 AS n", "SELECT '007' AS code, 1.5 AS n"
        paths = files(*(server.cli("sql", query, "-o", "parquet").stdout for query in queries))
        code, said = produce(server, "typed", "", *paths, "--declare", "--format", "parquet")
        assert code == 0, said
        assert server.sql("SELECT code, n FROM typed ORDER BY n") == [["7", 1], ["007", 1.5]]


def test_loading_says_why_huge_integers_are_text():
    with Server() as server:
        code, said = produce(server, "s", '{"n":9}\n{"n":20000000000000000001}\n', "--declare")
        assert code == 0 and "do not fit in 64 bits" in said, said
        server.sql("ALTER STREAM s ALTER COLUMN n TYPE DECIMAL")
        assert server.sql("SELECT CAST(max(n) AS TEXT) FROM s") == [["20000000000000000001"]]


def test_loading_reads_parquet_in_the_client_and_for_the_page():
    rows = [
        {
            "Order ID": "a-1",
            "n": 1,
            "ratio": 0.1,
            "price": 1.234567890123456789e19,
            "placed": "2020-03-05T08:15:00Z",
            "day": "2020-03-05",
            "paid": True,
            "raw": "/wA=",
            "tags": ["x", None],
            "counts": {"1": [2, 3]},
            "to": {"city": "Köln"},
        },
        {
            "Order ID": "a-2",
            "n": None,
            "ratio": 2,
            "price": -0.5,
            "placed": "1969-12-31T23:59:59.25Z",
            "day": None,
            "paid": False,
            "raw": None,
            "tags": [],
            "counts": {},
            "to": None,
        },
        {
            "Order ID": "007",
            "n": -(2**63),
            "ratio": None,
            "price": None,
            "placed": "2020-03-06T00:00:00Z",
            "day": None,
            "paid": None,
            "raw": "YQ==",
            "tags": None,
            "counts": None,
            "to": {"city": None},
        },
    ]
    with Server() as server:
        for name in "dictionary", "deltas":
            code, said = produce(server, name, "", f"{FILES}/{name}.parquet", "--declare")
            assert code == 0 and "price DECIMAL(22, 2)" in said and "raw BLOB" in said and "NaN" in said, said
            assert [json.loads(value) for value, in server.sql(f"SELECT _value FROM {name}")] == rows
            assert server.sql(f"SELECT CAST(max(price) AS TEXT), max(to_city) FROM {name}") == [
                ["12345678901234567890.05", "Köln"]
            ]
        code, said = produce(server, "s", "", f"{FILES}/brotli.parquet")
        assert code == 1 and "Brotli" in said, said
        with open(f"{FILES}/deltas.parquet", "rb") as file:
            content = file.read()
        status, _, body = server.request("POST", "/v1/unpack", content)
        assert status == 200 and [json.loads(line) for line in body.splitlines()[1:]] == rows, body
        for broken in content[:-9], b"", b"a,b\n":
            assert server.request("POST", "/v1/unpack", broken)[0] == 400


def test_loading_reads_a_workbook_and_evaluates_nothing():
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        path = files.path + "/sales.xlsx"
        put_file(path, SALES)
        code, said = produce(server, "s", "", path, "--declare")
        assert code == 0 and "sheet Sales" in said and "C5, #DIV/0!" in said and "without a saved result" in said, said
        assert server.sql("SELECT * FROM s") == SALES_ROWS
        assert "its sheets are Cover, Sales" in produce(server, "s", "", path, "--sheet", "Costs")[1]
        assert json.loads(server.request("POST", "/v1/unpack?sheet=Sales", SALES)[2].splitlines()[0])["sheets"] == [
            "Sales",
            "Cover",
        ]
        server.sql("CREATE STREAM copy (sold_on TIMESTAMP, shop TEXT, amount REAL)")
        assert b"FOLLOW" in server.sql_answer("CREATE SOURCE books FROM drop('*.xlsx') INTO copy FORMAT XLSX FOLLOW")[2]
        os.utime(path, (0, 0))
        server.sql("CREATE SOURCE books FROM drop('*.xlsx') INTO copy FORMAT XLSX")
        becomes(lambda: server.sql("SELECT * FROM copy ORDER BY 1"), SALES_ROWS, "the source's rows")
        wide = '<c t="s"><v>0</v></c>' * 100
        for content, why in [
            (workbook('<row><c t="str"><v>&e;</v></c></row>', prolog='<!DOCTYPE w [<!ENTITY e "text">]>'), b"entities"),
            (workbook(f"<row>{wide}</row>" * 2, ["<t>" + "x" * 400_000 + "</t>"]), b"MiB"),
            (SALES[:-30], b"cut off"),
            (workbook("<row><c><v>1</v></c><c><row><v>1</v></row></c></row>"), b"a row inside a cell"),
        ]:
            status, _, body = server.request("POST", "/v1/unpack", content)
            assert status == 400 and why in body, body[:300]


def sheet_of(*rows):
    def cell(value):
        return f'<c t="str"><v>{value}</v></c>' if isinstance(value, str) else f"<c><v>{value}</v></c>"

    return workbook("".join(f"<row>{''.join(map(cell, row))}</row>" for row in rows))


def test_loading_finds_the_decimal_mark_of_the_text_cells_of_a_workbook():
    book = sheet_of(["units", "price", "weight"], ["1.200", "12,90", 1.234], ["2", "7,50", 2.5], [1.125, 3.5, "4"])
    want = [[1200, 12.9, 1.234], [2, 7.5, 2.5], [1.125, 3.5, 4]]
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        path = files.path + "/a.xlsx"
        put_file(path, book)
        os.utime(path, (0, 0))
        code, said = produce(server, "declared", "", path, "--declare")
        assert code == 0 and server.sql("SELECT * FROM declared") == want, said

        # These are the requests of the page.
        head, rows = server.request("POST", "/v1/unpack", book)[2].split(b"\n", 1)
        content_type = {"Content-Type": json.loads(head)["content_type"]}
        proposed = server.request("POST", "/v1/streams/uploaded/proposal", rows, content_type)[2]
        server.sql(json.loads(proposed)["statement"])
        assert server.request("POST", "/v1/streams/uploaded/events", rows, content_type)[0] == 200
        assert server.sql("SELECT * FROM uploaded") == want

        server.sql("CREATE STREAM copy (units REAL, price REAL, weight REAL)")
        server.sql("CREATE SOURCE books FROM drop('*.xlsx') INTO copy FORMAT XLSX")
        becomes(lambda: server.sql("SELECT * FROM copy ORDER BY _offset"), want, "the source's rows")

        path = files.path + "/c.book"
        put_file(path, sheet_of(["amount", "price"], ["1.200", "12,90"], ["2", "3,10"], ["12,90", "1,50"]))
        assert "--decimal ," in produce(server, "undeclared", "", path)[1]  # the prices may be lists
        assert server.sql("SELECT sum(amount) FROM undeclared") == [[1214.9]]

        path = files.path + "/b.book"
        put_file(path, sheet_of(["units", "weight"], ["1.200", 1.234]))
        assert "1.200 is ambiguous" in produce(server, "unclear", "", path)[1]
        assert "ambiguous" not in produce(server, "unclear", "", path, "--decimal", ",")[1]
        assert server.sql("SELECT units, weight FROM unclear ORDER BY 1") == [[1.2, 1.234], [1200, 1.234]]


def test_loading_names_values_that_a_file_does_not_hold():
    head = '<row><c t="str"><v>n</v></c><c t="str"><v>twice</v></c></row>'
    row = '<row><c><v>{1}</v></c><c r="B{0}"><f>A{0}*2</f><v>{2}</v></c></row>'.format
    on_load = '<calcPr fullCalcOnLoad="1"/>'
    merges = '<mergeCells><mergeCell ref="C1:D1"/><mergeCell ref="C2:C3"/></mergeCells>'
    with tempfile.TemporaryDirectory() as folder, Server() as server:
        for name, content, rows, note in [
            ("never", workbook(head + row(2, 0, 0) + row(3, 4, 0), calculation=on_load), [[0, None], [4, None]], "B2)"),
            ("given", workbook(head + row(2, 0, 0) + row(3, 4, 8), calculation=on_load), [[0, 0], [4, 8]], None),
            ("zeros", workbook(head + row(2, 0, 0)), [[0, 0]], None),
            ("merged", workbook(head + row(2, 1, 2), merges=merges), [[1, 2]], "1 (the first is C2:C3)"),
        ]:
            put_file(f"{folder}/{name}.xlsx", content)
            code, said = produce(server, name, "", f"{folder}/{name}.xlsx", "--declare")
            assert code == 0 and (note in said if note else "the first is" not in said), said
            assert server.sql(f"SELECT n, twice FROM {name}") == rows, name

        os.mkdir(folder + "/year=2020")
        part = shutil.copy(f"{FILES}/deltas.parquet", folder + "/year=2020")
        assert "such as year=2020, are not stored" in produce(server, "parts", "", part)[1]
        assert "are not stored" not in produce(server, "parts", "", part, "--name-file")[1]


def test_loading_joins_the_stack_traces_of_other_languages():
    events = [
        "2020/03/05 08:15:00 http: panic serving [::1]:5062: no cart\ngoroutine 52 [running]:\n"
        "net/http.(*conn).serve.func1(0xc0)\n\t/go/server.go:17 +0x139\ncreated by net/http.(*Server).Serve",
        "panic: nil map\n[signal SIGSEGV]\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:8 +0x1d\nexit status 2",
        "listening (port 80)",
        "#1 [internal] load build definition",
        "[2020-03-05 08:15:01] local.ERROR: no cart {\n[stacktrace]\n#0 /a.php(12): f()\n#1 {main}\n\"}",
        "F, [2020-03-05T08:15:02 #1] FATAL -- :\nShop::NoCart (user 7):\n  \napp/a.rb:5:in 'index'",
        "thread 'main' panicked at src/main.rs:2:5:\nno cart\nstack backtrace:\n   0: main\nnote: details are omitted",
        "PHP Fatal error:  Uncaught Exception: no cart\nStack trace:\n#0 {main}\n  thrown in /a.php on line 3",
        "Error: no cart\n    at load (a.js:1:45) {\n  code: 1\n}",
        "done",
    ]
    with tempfile.TemporaryDirectory() as folder, Server() as server:
        log = folder + "/app.log"
        append(log, b"")
        with following(f"http://127.0.0.1:{server.port}", folder, log, "--multiline", "--declare", "--batch", "1"):
            becomes(lambda: server.request("GET", "/v1/streams/s")[0], 200, "the stream of an empty log")
            append(log, ("\n".join(events) + "\n").encode())
            becomes(lambda: [message for message, in server.sql("SELECT message FROM s")], events, "the events")


JAVA = (
    "2026-03-05 08:15:01 ERROR checkout failed\njava.lang.IllegalStateException: no cart\n"
    "for user 7\n\tat shop.Cart.load(Cart.java:12)\n"
    "Caused by: java.io.IOException: closed\n\t... 3 more"
)
PYTHON = (
    'ERROR:root:failed\nTraceback (most recent call last):\n  File "a.py", line 1\nKeyError: 1\n\n'
    'During handling of the above exception, another exception occurred:\n\n'
    'Traceback (most recent call last):\n  File "a.py", line 3\nshop.Gone'
)


def test_loading_joins_stack_traces_also_across_requests_and_restarts():
    events = [
        "2026-03-05 08:15:00 INFO started",
        "a plain line",
        JAVA,
        "2026-03-05 08:15:02 INFO done",
        PYTHON,
        "INFO:root:next",
    ]
    with tempfile.TemporaryDirectory() as folder, Server() as server:
        assert produce(server, "piped", "\n".join(events), "--multiline", "--declare")[0] == 0
        assert [message for message, in server.sql("SELECT message FROM piped")] == events
        log = folder + "/app.log"
        for count, more in (5, events[:5]), (6, events[5:]):
            append(log, ("\n".join(more) + "\n").encode())
            with following(
                f"http://127.0.0.1:{server.port}",
                folder,
                log,
                "--multiline",
                "--name-file",
                "--declare",
                "--batch",
                "1",
            ):
                becomes(
                    lambda: server.request("GET", "/v1/streams/s")[0] == 200
                    and server.sql("SELECT message, source_file FROM s"),
                    [[event, log] for event in events[:count]],
                    "the events",
                )


def test_loading_a_followed_position_belongs_to_one_stream_of_one_cluster():
    with tempfile.TemporaryDirectory() as folder, Server() as first, Server() as second:
        log, lines = folder + "/a.log", []

        def follow(server, since):
            """Appends a line. The stream must then have the lines from `since` on."""
            lines.append([f"line {len(lines)}"])
            append(log, lines[-1][0].encode() + b"\n")
            with following(
                f"http://127.0.0.1:{server.port}", folder, log, "--format", "raw", "--state", folder + "/state"
            ) as process:
                becomes(lambda: server.sql("SELECT message FROM s ORDER BY 1"), lines[since:], "the lines")
                process.terminate()
                assert process.wait(30) == 0

        for server in first, second:
            server.sql("CREATE STREAM s (message TEXT)")
        follow(first, 0)
        follow(second, 0)
        follow(first, 0)
        first.sql("DROP STREAM s")
        first.sql("CREATE STREAM s (message TEXT)")
        follow(first, 0)
        for swap in "s SWAP WITH other", "other SWAP WITH s":
            for statement in "CREATE STREAM other (message TEXT)", "ALTER STREAM " + swap, "DROP STREAM other":
                first.sql(statement)
            follow(first, len(lines))
        with open(folder + "/state/state", "r+") as file:  # as version 0.3 wrote it
            head, rest = file.read().split("\n", 1)
            file.seek(0)
            file.truncate(
                file.write(
                    json.dumps({name: value for name, value in json.loads(head).items() if not name.endswith("_id")})
                    + "\n"
                    + rest
                )
            )
        follow(first, 5)


def test_loading_notes_numbers_in_quotes():
    lines = "".join(json.dumps({"took": took, "version": version}) + "\n"
                    for took, version in (("9.120", "1.10"), ("60.001", "1.1"), ("120.500", "2.0")))
    with Server() as server:
        code, said = produce(server, "s", lines, "--declare")
        assert code == 0 and said.count("numbers are in quotes") == 1 and "declare took REAL" in said, said
        assert server.sql("SELECT DISTINCT typeof(took) FROM s") == [["text"]]
        server.sql("CREATE STREAM numeric (took REAL)")
        assert server.post("numeric", lines)[0] == 200 and server.sql("SELECT max(took) FROM numeric") == [[120.5]]


def test_loading_keeps_versions_and_short_birthdays_as_text():
    table = "app,version,price,birthday,due\n1.10,2.1,1.10,1/15/65,1/15/68\n1.1,2.2,1.1,2/20/80,2/20/24\n"
    with Server() as server:
        code, said = produce(server, "s", table, "--format", "csv", "--declare")
        assert code == 0 and "birthday is TEXT" in said and "due has years of two digits" in said, said
        assert server.sql("SELECT * FROM s ORDER BY version")[0] == [
            "1.10", "2.1", 1.1, "1/15/65", "2068-01-15T00:00:00.000Z"
        ]


def test_loading_workers_get_no_secrets_from_the_environment():
    with Server(env={"SHOP_PASSWORD": "a secret", "TZ": "UTC"}) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("SELECT count(*) FROM s")
        environments = []
        for pid in children_of(server.pid()):
            with open(f"/proc/{pid}/environ", "rb") as file:
                environments.append(file.read())
        assert environments and all(b"TZ=UTC" in one and b"a secret" not in one for one in environments)
