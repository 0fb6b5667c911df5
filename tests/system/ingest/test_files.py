"""Files as people have them: tables that other programs saved, JSON of any layout, access logs."""
import json
import os
import tempfile

from support.harness import Server

ORDERS = """CREATE STREAM {} (order_id TEXT, customer TEXT, placed_at TIMESTAMP, total REAL, paid BOOLEAN, note TEXT,
            EVENT TIME placed_at, DEDUP KEY (order_id) WITHIN 7d)"""
HEADER = ["order_id", "customer", "placed_at", "total", "paid", "note"]
ROWS = [["B-1", "Jürgens", "2026-04-01T08:00:00Z", "2150.75", "true", "two parts"],
        ["B-2", "Peña", "2026-04-02T09:30:00Z", "0.50", "false", 'a "large" one'],
        ["B-3", "Lee", "2026-04-02T10:00:00Z", "18.00", "true", ""]]
STORED = [["B-1", "Jürgens", "2026-04-01T08:00:00.000Z", 2150.75, True, "two parts"],
          ["B-2", "Peña", "2026-04-02T09:30:00.000Z", 0.5, False, 'a "large" one'],
          ["B-3", "Lee", "2026-04-02T10:00:00.000Z", 18.0, True, None]]


def table(separator=",", end="\r\n", header=HEADER, rows=ROWS, before=()):
    def field(text):
        return '"%s"' % text.replace('"', '""') if any(c in text for c in (separator, '"', "\n")) else text
    return "".join(separator.join(map(field, row)) + end for row in [*before, header, *rows])


def with_decimal_commas(rows):
    return [[*row[:3], row[3].replace(".", ","), *row[4:]] for row in rows]


# How a program saves it, and the type it has over HTTP.
TABLES = {
    "plain": (table(end="\n").encode(), "text/csv"),
    "german": (table(";", rows=with_decimal_commas(ROWS)).encode("cp1252"), "text/csv; charset=windows-1252"),
    "unicode": (table("\t").encode("utf-16"), "text/csv; charset=utf-16"),
    "mac": (table(end="\r").encode("mac_roman"), "text/csv; charset=macintosh"),
    "quoted": ("".join(",".join('"%s"' % f.replace('"', '""') for f in row) + "\r\n" for row in [HEADER, *ROWS]).encode(), "text/csv"),
    "index": (table(header=["", *HEADER], rows=[[str(i), *row] for i, row in enumerate(ROWS)]).encode(), "text/csv"),
    "spaces": (table(header=[" " + name for name in HEADER], rows=[[" " + f if '"' not in f else f for f in row] for row in ROWS]).encode(), "text/csv"),
    "words": (table(header=["Order ID", "CUSTOMER", "Placed at", "Total ", " paid", "Note"]).encode("utf-8-sig"), "text/csv"),
    "separators": (table(header=[*HEADER, ""], rows=[[*row, ""] for row in [*ROWS, [""] * 6]]).encode(), "text/csv"),
    "titles": (table(before=[["Orders", "", "", "", "", ""], [""] * 6]).encode(), "text/csv"),
    "totals": (table(rows=[*ROWS, ["Total", "", "", "2169.25", "", ""]]).encode("cp1252"), "text/csv; charset=cp1252"),
}


def test_files_a_table_is_the_same_whoever_saved_it():
    with Server() as server, tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        for name, (data, kind) in TABLES.items():
            def stored(stream):
                return server.sql(f"SELECT {', '.join(HEADER)} FROM {stream} ORDER BY 1")
            server.sql(ORDERS.format("p_" + name))
            path = os.path.join(folder, name)
            with open(path, "wb") as out:
                out.write(data)
            named = ["--encoding", kind.partition("charset=")[2]] if "charset" in kind and name != "unicode" else []
            told = server.cli("produce", "p_" + name, path, "--format", "csv", *named)
            assert told.returncode == 0 and stored("p_" + name) == STORED, (name, told.stderr, stored("p_" + name))
            assert b"fields separated by" in told.stderr, told.stderr
            if kind:
                server.sql(ORDERS.format("h_" + name))
                status, answer = server.post("h_" + name, data, kind)
                assert status == 200 and answer["accepted"] == 3 and stored("h_" + name) == STORED, (name, answer, stored("h_" + name))


def test_files_a_row_that_is_rejected_is_kept_as_json_under_its_number():
    with Server() as server:
        server.sql("CREATE STREAM t (n INTEGER NOT NULL, note TEXT)")
        status, answer = server.post("t", "n,note\n1,a\n\nx,b\n2,c,d\n", "text/csv")
        assert status == 200 and [(e["index"], e["code"]) for e in answer["errors"]] == [(3, "wrong_type"), (4, "not_an_object")], answer
        assert server.sql("SELECT raw FROM t_dead_letters ORDER BY offset") == [['{"n":"x","note":"b"}'], ['["2","c","d"]']]


def test_files_json_of_any_layout_and_access_logs():
    with Server() as server:
        events = [{"event_id": str(i), "items": [{"sku": "a"}, {"sku": "}{"}]} for i in range(3)]
        lines = "".join(json.dumps(e) + "\n" for e in events)
        for name, text in {"lines": lines, "pretty": "\n".join(json.dumps(e, indent=2) for e in events), "flat": "\n".join(json.dumps(e, indent=0) for e in events),
                           "array": json.dumps(events), "array_of_lines": json.dumps(events, indent=1), "joined": lines.replace("\n", "")}.items():
            told = server.cli("produce", name, input=text.encode())
            assert told.returncode == 0, (name, told.stderr)
            told = [json.loads(line) for line in server.cli("tail", name, "--from", "beginning").stdout.splitlines()]
            assert sorted(told, key=lambda e: e["event_id"]) == events, (name, told)
        log = (b'198.51.100.4 - - [01/Apr/2026:10:00:00 +0200] "GET /a?b=c HTTP/1.1" 200 512 "-" "curl/8.0"\n'
               b'198.51.100.5 - - [01/Apr/2026:10:00:01 +0200] "\\x16\\x03" 400 157 "-" "-"\n')
        told = server.cli("produce", "requests", "--format", "combined", input=log)
        assert told.returncode == 0, told
        assert server.sql("SELECT payload->>'$.path', payload->>'$.status' FROM requests ORDER BY 2") == [["/a?b=c", 200], [None, 400]]
        for name, end in ("cr", b"\r"), ("crlf", b"\r\n"):
            told = server.cli("produce", name, "--format", "combined", input=(log + b"no log\n").replace(b"\n", end))
            assert b"2 accepted" in told.stderr and b"line 3: bad_line" in told.stderr, told.stderr


def test_files_produce_shows_the_servers_warnings():
    with Server() as server:
        events = b'{"id":1,"timestamp":"3/5/2026"}\n' * 3 + b'{"id":2,"timestamp":"2999-01-01"}\n'
        told = server.cli("produce", "s", "--batch", "1", "-o", "json", input=events)
        assert told.returncode == 0 and json.loads(told.stdout)["warnings"] == {"no_event_id": 0, "unreadable_time": 3, "future_time": 1}, told
        assert told.stderr.count(b"warning: unreadable_time") == 1 and b"DEDUP KEY (id)" in told.stderr, told.stderr
        assert b"3 accepted with the warning unreadable_time" in told.stderr, told.stderr
        told = server.cli("produce", "t", input=b"a,b\n1,2\n")
        assert told.returncode == 1 and b"--format csv" in told.stderr, told


def test_files_a_quote_after_a_backslash_is_an_error_that_names_the_line():
    with Server() as server:
        text = 'id,note\n1,x\n2,"said \\"yes\\""\n'
        told = server.cli("produce", "t", "--format", "csv", input=text.encode())
        assert told.returncode == 1 and b"line 3: a quote after a backslash" in told.stderr, told
        status, answer = server.post("u", text, "text/csv")
        assert status == 400 and "line 3" in answer["detail"], answer


def test_files_an_export_that_lacks_rows_is_no_success():
    with Server() as server:
        many = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 12345) SELECT n FROM c"
        for kind in ("csv", "ndjson", "json", "table"):
            told = server.cli("sql", many, "-o", kind, "--max-rows", "12344")
            assert told.returncode == 7 and b"more rows than were returned" in told.stderr, (kind, told.stderr)
        told = server.cli("sql", many, "-o", "csv", "--max-rows", "12345")
        assert told.returncode == 0 and told.stdout.count(b"\n") == 12346, told.stderr
