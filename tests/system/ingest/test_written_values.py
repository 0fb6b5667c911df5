"""Files whose amounts, durations, times and JSON are written as text."""
import os

from support import harness
from support.harness import Server


def declare(server, stream, text, *options):
    told = server.cli("produce", stream, "--declare", *(options or ("--format", "csv")), input=text.encode())
    assert told.returncode == 0, told.stderr
    return (told.stdout + told.stderr).decode()


def refused(server, statement):
    told = server.cli("sql", statement)
    assert told.returncode == 1, told
    return told.stderr.decode()


def said(server, statement):
    told = server.cli("sql", statement)
    assert told.returncode == 0, told.stderr
    return (told.stdout + told.stderr).decode()


def test_written_values_amounts_with_other_minus_signs():
    with Server() as server:
        declare(server, "bank",
                "n;behind;before;grade\n1;2.100,25-;\u22127,50;1-\n2;40,00;3,00;2\n3;1.000;\u22121,00;3\n")
        assert server.sql("SELECT behind, before, grade FROM bank ORDER BY n") == [
            [-2100.25, -7.5, "1-"], [40, 3, "2"], [1000, -1, "3"]]


def test_written_values_warnings_name_the_way_to_a_number():
    with Server() as server:
        notes = declare(server, "jobs", "fee,worked\n$40,08:30:00\nopen,31:00:00\n")
        advice = "extract(epoch FROM x::interval)"
        assert "31:00:00" in notes and advice in notes, notes
        assert advice in refused(server, "SELECT sum(worked) FROM jobs")
        assert server.sql("SELECT sum(extract(epoch FROM worked::interval)) / 3600 FROM jobs") == [[39.5]]
        assert advice in said(server, "ALTER STREAM jobs ALTER COLUMN worked TYPE INTERVAL ACCEPT LOSS")
        assert "TYPE REAL FORMAT 'money'" in refused(server, "SELECT sum(fee) FROM jobs")
        change = "TYPE DECIMAL(9, 2)"
        assert f"{change} FORMAT 'money'" in said(server, f"ALTER STREAM jobs ALTER COLUMN fee {change} ACCEPT LOSS")
        assert "FORMAT" not in said(server, f"ALTER STREAM jobs ALTER COLUMN fee {change} FORMAT 'money'")
        assert server.sql("SELECT count(*) FROM jobs WHERE fee = 40") == [[1]]


def test_written_values_json_in_a_table():
    with Server() as server:
        declare(server, "calls", 'n\targs\ttag\n1\t{"to": "a"}\t[1]\n2\t\t[new]\n')
        assert "warning" not in said(server, "ALTER STREAM calls ADD COLUMN callee TEXT FROM '$.args.to'")
        assert server.sql("SELECT args ->> 'to', callee, tag FROM calls ORDER BY n") == [
            ["a", "a", "[1]"], [None, None, "[new]"]]
        declare(server, "quoted", '{"args": "{\\"to\\": \\"a\\"}"}\n', "--format", "ndjson")
        for change in "ADD COLUMN callee TEXT FROM '$.args.to'", "ALTER COLUMN args TYPE JSON":
            assert "a string at $.args whose text is JSON" in said(server, f"ALTER STREAM quoted {change}")


def test_written_values_times_of_logs():
    with Server() as server:
        for n, time in enumerate(["21.04.2025-08:15:30.250", "2025-04-21_08:15:30,250", "2025-04-21, 08:15:30.250",
                                  "2025.04.21-08:15:30.250", "2025-Apr-21 08:15:30.250000",
                                  "21/04/2025, 08:15:30.250"]):
            declare(server, f"log{n}", f"{time} INFO started\n", "--multiline")
            assert server.sql(f"SELECT time FROM log{n}") == [["2025-04-21T08:15:30.250Z"]], time


LAYOUTS = [
    "2025-04-21-20.15.30", "21-APR-25 08.15.30 PM", "Apr 21 2025 08:15:30:000PM", "Mon Apr 21 22:15:30 CEST 2025",
    "April 21, 2025 at 8:15:30 PM", "4/21/2025, 8:15:30\u202fPM", "04/21/25 20:15:30", "2025年4月21日 20時15分30秒",
    "20250421_201530", "13:15:30 Apr 21, 2025 PDT", "2025-04-21 21:15:30+01", "21/04/2025 21:15:30.0 +0100"]


def test_written_values_the_layout_of_a_time_is_inferred():
    with Server() as server:
        header = ";".join(f"time_{n}" for n in range(len(LAYOUTS)))
        declare(server, "sheet", f"{header}\n{';'.join(LAYOUTS)}\n")
        assert server.sql("SELECT * FROM sheet") == [["2025-04-21T20:15:30.000Z"] * len(LAYOUTS)]
        for n, time in enumerate(LAYOUTS):
            declare(server, f"log{n}", f"web-1.2 {time} 12 jobs started\n", "--multiline")
            assert server.sql(f"SELECT time FROM log{n}") == [["2025-04-21T20:15:30.000Z"]], time


def test_written_values_with_two_readings_stay_text_or_get_a_note():
    with Server() as server:
        kept = {"invoice": "INV-2025-04-21", "batch": "20250421_201530", "peer_at": "10.1.12.3:22",
                "slot_time": "21/04/2025 10:00-11:00", "sent_at": "21/04/2025 20:15 IST", "took": "1h 30m",
                "weight": "12.5 kg"}
        notes = declare(server, "s", f"{';'.join(kept)};paid\n{';'.join(kept.values())};25/04/21\n")
        assert server.sql(f"SELECT {', '.join(kept)} FROM s") == [list(kept.values())]
        for part in 'IST" looks like a time', "1h 30m; for the seconds", '"12.5 kg"', "FORMAT '%y/%m/%d'":
            assert part in notes, notes
        assert server.sql("SELECT extract(epoch FROM took::interval) FROM s") == [[5400]]


def test_written_values_durations_of_parquet_name_their_unit():
    with Server() as server:
        path = os.path.join(harness.ROOT, "tests", "system", "files", "durations.parquet")
        told = server.cli("produce", "s", path, "--declare")
        notes = [line for line in told.stderr.decode().splitlines() if "has durations" in line]
        assert len(notes) == 2 and "took" in notes[0] and "microseconds" in notes[0], told.stderr
        assert "waited" in notes[1] and "milliseconds" in notes[1], notes
        assert server.sql("SELECT took, waited FROM s") == [[90_000_000, 90_000]]
