"""Files whose amounts, durations, times and JSON are written as text."""
from harness import Server


def declare(server, stream, text, *options):
    told = server.cli("produce", stream, "--declare", *(options or ("--format", "csv")), input=text.encode())
    assert told.returncode == 0, told.stderr
    return (told.stdout + told.stderr).decode()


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
        assert advice in said(server, "SELECT sum(worked) FROM jobs")
        assert server.sql("SELECT sum(extract(epoch FROM worked::interval)) / 3600 FROM jobs") == [[39.5]]
        assert advice in said(server, "ALTER STREAM jobs ALTER COLUMN worked TYPE INTERVAL")
        assert "TYPE REAL FORMAT 'money'" in said(server, "SELECT sum(fee) FROM jobs")
        change = "TYPE DECIMAL(9, 2)"
        assert f"{change} FORMAT 'money'" in said(server, f"ALTER STREAM jobs ALTER COLUMN fee {change}")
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
