"""`--declare` with several tables, a spreadsheet's errors, and times without a zone or a year."""
import pathlib
import tempfile

from support.commands import declare
from support.harness import Server

YEARLESS = {
    "syslog": ("Dec  9 06:55:46 host sshd[1]: Invalid user", "000"),
    "haproxy": ("Dec  9 06:55:46 localhost haproxy[14389]: Proxy web started.", "000"),
    "glog": ("E1209 06:55:46.123456    2015 server.go:71] failed", "123"),
    "android": ("12-09 06:55:46.123  2015  2395 D WindowManager: focus", "123"),
    "redis": ("71:M 09 Dec 06:55:46.123 * Ready", "123"),
}
LOG = "CREATE STREAM log (at TIMESTAMP FORMAT '%b %d %T' ZONE 'Europe/Berlin', EVENT TIME at MAX FUTURE 1d)"


def test_declared_files_unite_their_columns_by_name():
    tables = ["Order ID,amount\n", "Order ID,amount\nA,1", "note;order_id;amount\nlate;B;2,5\n", "",
              *["Order ID,amount\n"] * 40, "amount,units\n3,4\n", "Order ID,amount\n"]
    with Server() as server, tempfile.TemporaryDirectory() as folder:
        paths = [f"{folder}/{n}.csv" for n in range(len(tables))]
        for path, table in zip(paths, tables, strict=True):
            pathlib.Path(path).write_text(table)
        declare(server, "sales", "", *paths)
        assert server.sql("SELECT * FROM sales ORDER BY amount") == [
            ["A", 1, None, None], ["B", 2.5, "late", None], [None, 3, None, 4]]
        said = server.cli("produce", "empty", "--declare", paths[3], paths[3]).stderr
        assert b"has no rows" in said and b"--format" not in said, said
        for files in "9", "1", "x", "4,,", "-4", "0," * 256 + "4":
            path = "/v1/streams/s/proposal?files=" + files
            assert server.request("POST", path, "a\n1\n", {"Content-Type": "text/csv"})[0] == 400, files


def test_declared_files_read_spreadsheet_errors_as_missing():
    table = "ratio,n\n9.5,1\n120.25,2\n#DIV/0!,3\n30,4\n7,5\n"
    with Server() as server:
        assert "1 error value, such as #DIV/0!" in declare(server, "sheet", table, "--format", "csv")
        assert server.sql("SELECT max(ratio), count(ratio), count(*) FROM sheet") == [[120.25, 4, 5]]
        answer = server.post("sheet", "ratio,n\n#WERT!,6\n1,#REF!\n#12,7\n", "text/csv")[1]
        assert answer["accepted"] == 1, answer
        said = declare(server, "words", table.replace("#DIV/0!", "soon"), "--format", "csv")
        assert "REAL would reject 1 of its 5 values" in said, said
        declare(server, "large", '{"n": 9007199254740993}\n{"n": "#REF!"}\n')
        assert server.sql("SELECT CAST(max(n) AS TEXT), count(*) FROM large") == [["9007199254740993", 2]]


def test_declared_files_tell_of_times_without_a_zone():
    with Server() as server:
        for time, lacks_zone in [("2020-03-05 08:15:00", True), ("3/25/2020 8:15 AM", True), ("2020-03-05", False),
                                 ("2020-03-05T08:15:00Z", False), ("1583396100", False)]:
            for kind, text in ("csv", f"ts,n\n{time},1\n"), ("ndjson", f'{{"ts": "{time}"}}\n'):
                assert ("name no zone" in declare(server, "s", text, "--dry-run", "--format", kind)) == lacks_zone, text
        assert "no zone" not in declare(server, "s", '{"ts": "2020-03-05 08:15:00"}', "--time-zone", "Asia/Tokyo")


def test_declared_files_give_log_times_a_year():
    with Server() as server:
        for name, (line, fraction) in YEARLESS.items():
            assert "lack the year" in declare(server, name, line + "\n", "--multiline", "--year", "2019"), name
            assert server.sql(f"SELECT time FROM {name}") == [[f"2019-12-09T06:55:46.{fraction}Z"]], name
        server.sql(LOG)
        server.sql("CREATE STREAM copy AS SELECT * FROM log")
        events = '{"at": "Dec 31 23:30:00"}\n{"at": "Jan  1 01:30:00"}\n'
        declare(server, "log", events, "--year", "2019-12")
        assert server.post("log", events + '{"at": "Feb 29 01:00:00", "_year": 2019}\n{"at": {}}')[1]["accepted"] == 2
        for _ in range(2):
            for stream in "log", "copy":
                assert server.sql(f"SELECT at FROM {stream} ORDER BY 1 LIMIT 2") == [
                    ["2019-12-31T22:30:00.000Z"], ["2020-01-01T00:30:00.000Z"]]
                assert server.sql(f"SELECT count(*) FROM {stream} WHERE at BETWEEN _append_time - INTERVAL '366 days' "
                                  "AND _append_time + INTERVAL '1 day'") == [[2]]
            server.kill()
            server.start()
        server.post("log", '{"at": "Mar  5 08:15:00", "_year": 2018}\n' * 3000)  # enough for a scan of columns
        assert server.sql("SELECT count(at), min(at) FROM log") == [[3004, "2018-03-05T07:15:00.000Z"]]
        assert b"needs a year" in server.sql_answer("ALTER STREAM log ADD COLUMN due TIMESTAMP FORMAT '%b %d'")[2]
        assert b"--year takes" in server.cli("produce", "log", "--year", "19", input=b"").stderr
