"""What people send is read as they meant it, or refused with a reason: tables, times and the order of arrival."""
import json
import os
import tempfile

from support.harness import Server, free_ports


def codes(answer):
    return {warning["code"]: warning.get("count") for warning in answer.get("warnings", [])}


def test_reading_skips_a_row_of_totals_with_currencies():
    tables = ('name,amount\na,"$1,115.25"\nb,$(5.00)\nc,$480.00\nTotal,"$1,590.25"\n',
              "name;amount;share\na;1.234,50 €;50%\nb;-12,00 €;47,5%\nc;99,90 €;2,5%\nSumme;1.322,40 €;100%\n")
    with Server() as server:
        server.sql("CREATE STREAM declared (name TEXT, amount REAL FORMAT 'money')")
        for stream in "declared", "undeclared":
            for table in tables:
                answer = server.post(stream, table, "text/csv")[1]
                assert answer["accepted"] == 3 and codes(answer).get("skipped_rows") == 1, answer
            answer = server.post(stream, "name,amount\na,$1.00\nb,$2.00\nTotal,$4.00\n", "text/csv")[1]
            assert answer["accepted"] == 3 and "may be a row of totals" in str(answer), answer
        assert server.sql("SELECT round(sum(amount), 2) FROM declared") == [[2919.65]]


def test_reading_tables_over_http():
    with Server() as server:
        server.sql("CREATE STREAM t (name TEXT, n INTEGER)")
        for stream in "t", "undeclared":
            status, answer = server.post(stream, "ann,30\nbob,41\n", "text/csv")
            assert status == 400 and "header=absent" in answer["detail"], answer
        assert [row[0] for row in server.sql("SHOW STREAMS")] == ["t"]
        russian = "Иван,30\n".encode("cp1251")
        status, answer = server.post("t", russian, "text/csv; header=absent")
        assert status == 400 and "charset" in answer["detail"], answer
        assert server.post("t", russian, "text/csv; header=absent; charset=windows-1251")[0] == 200
        answer = server.post("t", "Report\nname,n\na,1\n,\nb,2\nc\nTotal,3\n", "text/csv")[1]
        assert codes(answer) == {"skipped_rows": 3, "short_rows": 1}, answer
        assert server.sql("SELECT * FROM t ORDER BY 1") == [["a", 1], ["b", 2], ["c", None], ["Иван", 30]]
        body = server.request("POST", "/v1/streams/t/events?dry_run=true", b"", {"Content-Type": "text/csv"})[-1]
        assert [column["name"] for column in json.loads(body)["columns"]] == ["name", "n"], body


def test_reading_the_first_event_chooses_the_time_and_no_shared_id():
    with Server() as server:
        for number, member in enumerate(["@timestamp", "time", "ts", "date"]):
            answer = server.post(f"s{number}", json.dumps({"event_id": "a", member: "2026-03-05"}))[1]
            assert codes(answer) == {}, answer
            assert server.sql(f"SELECT event_time FROM s{number}") == [["2026-03-05T00:00:00.000Z"]]
        for stream, body in ("clicks", '{"user_id":1,"time":12}'), ("sensors", '{"id":1}\n{"id":1}'):
            answer = server.post(stream, body)[1]
            assert set(codes(answer)) == {"no_event_id", "no_event_time"}, answer
            assert "DEDUP KEY (...)" in answer["warnings"][0]["message"], answer


def test_reading_takes_a_letter_for_a_boolean_but_no_compact_time():
    with Server() as server:
        server.sql("CREATE STREAM s (b BOOLEAN, t TIMESTAMP ZONE 'America/Vancouver', c TIMESTAMP)")
        assert server.post("s", '{"b":"t","t":"2026-01-15 12:00"}')[0] == 200
        assert server.post("s", '{"c":202603050830}')[0] == 400
        assert server.sql_answer("CREATE STREAM f (t TIMESTAMP FORMAT '%F %H:%m')")[0] == 400
        assert server.sql("SELECT b, t, c FROM s") == [[True, "2026-01-15T20:00:00.000Z", None]]


def test_reading_alter_adopts_the_newest_time_zones_for_new_events():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, t TIMESTAMP ZONE 'America/Vancouver' VERSION '2025b')")
        server.post("s", '{"n":1,"t":"2027-01-15 12:00"}')
        server.sql("ALTER STREAM s SET ZONE VERSION LATEST")
        server.post("s", '{"n":2,"t":"2027-01-15 12:00"}')
        assert server.sql("SELECT t FROM s ORDER BY n") == [["2027-01-15T20:00:00.000Z"], ["2027-01-15T19:00:00.000Z"]]


def test_reading_tail_has_the_last_events_in_the_order_of_arrival():
    with Server() as server:
        for first in 0, 40:
            server.post("s", "\n".join(json.dumps({"event_id": str(n)}) for n in range(first, first + 40)))
        for count in 5, 50:
            lines = server.cli("tail", "s", "-n", str(count)).stdout.splitlines()
            assert [int(json.loads(line)["event_id"]) for line in lines] == list(range(80 - count, 80))


def test_reading_files_by_their_name_and_results_for_spreadsheets():
    with Server() as server, tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        server.sql("CREATE STREAM t (name TEXT, n INTEGER)")
        path = os.path.join(folder, "x.csv")
        with open(path, "wb") as out:
            out.write("=1+1,-1\n007,2\n東京,3\n".encode("shift_jis"))
        told = server.cli("produce", "t", path, "--no-header")
        assert told.returncode == 1 and b"--encoding" in told.stderr, told
        assert server.cli("produce", "t", path, "--no-header", "--encoding", "Shift_JIS").returncode == 0
        told = server.cli("sql", "SELECT * FROM t ORDER BY n", "-o", "excel")
        assert told.stdout.decode() == "\ufeffname,n\n'=1+1,-1\n'007,2\n東京,3\n", told


def test_reading_clients_turn_to_the_next_server():
    with Server() as server:
        both = f"127.0.0.1:{free_ports(1)[0]},127.0.0.1:{server.port}"
        for words in ("produce", "s"), ("sql", "SELECT 1"), ("tail", "s", "-f", "--from", "beginning", "-n", "1"):
            told = server.cli(*words, "--server", both, input=b'{"a":1}\n')
            assert told.returncode == 0, told
