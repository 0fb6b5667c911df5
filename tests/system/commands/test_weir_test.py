"""The command `weir test`. tests/sql has the files that show its clock and its waiting."""
import contextlib
import os
import select
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from support import harness
from support.health import STOPPING

PIPELINE = """CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM s GROUP BY k;
CREATE STREAM s (k TEXT, n INTEGER CHECK (n > 0));
"""
FILL = "INSERT INTO s VALUES ('a', 1), ('a', 2), ('<b>', 5);\n"
GOOD = FILL + "SELECT * FROM totals;\n--> k | n\n--> a | 3\n--> <b> | 5\n"


@contextlib.contextmanager
def project(files: dict[str, str], pipeline: str = PIPELINE) -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for part in "t", "tmp":
            (folder / part).mkdir()
        (folder / "pipeline.sql").write_text(pipeline)
        for file, text in files.items():
            (folder / "t" / file).write_text(text)
        yield folder
        assert not os.listdir(folder / "tmp")


def begin(folder: Path, *words: str, **variables: str) -> subprocess.Popen[str]:
    return subprocess.Popen([harness.WEIR, "test", "pipeline.sql", "t", *words], cwd=folder, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            env=dict(os.environ, TMPDIR=str(folder / "tmp"), **variables))


def said(folder: Path, code: int, *words: str, **variables: str) -> str:
    process = begin(folder, *words, **variables)
    text = process.communicate(timeout=300)[0]
    assert process.returncode == code, text
    return text


def test_weir_test_passes_for_the_examples() -> None:
    for example, pipeline in ("analytics", "analytics.sql"), ("pipeline", "shop.sql"):
        done = subprocess.run([harness.WEIR, "test", pipeline, "tests", "--careful"],
                              cwd=Path(harness.ROOT, "examples", example),
                              capture_output=True, text=True, timeout=300)
        assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr


def test_weir_test_shows_the_line_and_the_rows_that_differ() -> None:
    with project({"a.sql": GOOD.replace("| 5", "| 6"), "b.sql": GOOD}) as folder:
        failure = "t/a.sql:2: the rows differ (- expected, + actual)\n      k   | n\n    - <b> | 6\n    + <b> | 5\n"
        assert said(folder, 1, "--junit", "r.xml") == f"FAILED  t/a.sql\n{failure}ok      t/b.sql\n1 passed, 1 failed\n"
        suite = ElementTree.parse(folder / "r.xml").getroot()[0]
        assert (suite.get("tests"), suite.get("failures")) == ("2", "1")
        assert [(case.get("name"), case.findtext("failure")) for case in suite] == \
            [("t/a.sql", failure), ("t/b.sql", None)]


def test_weir_test_fails_for_each_kind_of_mistake() -> None:
    cases = [("SELECT absent FROM s;", "no such column"),
             ("SELECT 1; --> error: x", "but there was none"),
             ("SELECT absent FROM s; --> error: other words", "but got: no such column"),
             ("SELECT 1; --> warning: x", "but there was none"),
             ("SELECT 1;", "the expected rows are missing"),
             ("INSERT INTO s VALUES ('a', 1); --> changed: 2", "expected 2 changed rows, but got 1"),
             ("INSERT INTO s VALUES ('a', 1); --> dead letters: 1", "expected 1 dead letter, but got 0"),
             ("LOAD 'bad.ndjson' INTO s;", "expected 0 dead letters, but got 1"),
             ("CHECK ALERT absent; --> no rows", "there is no alert named absent"),
             ("RUN QUERY absent; --> no rows", "absent"),
             ("LOAD 'absent.csv' INTO s; --> error: other words", "absent.csv"),
             ("LOAD 'bad.ndjson' INTO s (follow = true); --> error: other words", "there is no option follow"),
             ("SET CLOCK '2001-01-01';", "cannot go back")]
    files = {"a.sql": "\n".join(case for case, _ in cases), "bad.ndjson": '{"n": -1}\n', "b.sql": FILL,
             "c.sql": "\nSELECT 1 AS n\n--> n\nSELECT 2;"}
    with project(files) as folder:
        text = said(folder, 1)
    for number, (_, part) in enumerate(cases, 1):
        assert any(line.startswith(f"t/a.sql:{number}: ") and part in line for line in text.splitlines()), (part, text)
    for part in "s_dead_letters: check_failed", "b.sql: the file has no expectation", "c.sql:3: the statement above":
        assert part in text, text


def test_weir_test_says_why_a_result_may_be_empty() -> None:
    pipeline = """CREATE STREAM s (k TEXT, t TIMESTAMP, EVENT TIME t);
        CREATE MATERIALIZED VIEW v AS SELECT window_start, k, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY 1, 2 EMIT FINAL;
        CREATE QUERY q (:k TEXT) AS SELECT n FROM v WHERE k = :k;"""
    fill, query = "INSERT INTO s VALUES ('a', '2026-03-01 10:00');", "RUN QUERY q (:k = 'a');\n--> n\n--> 1"
    with project({"a.sql": fill + query, "b.sql": fill + "CLOSE WINDOWS;" + query}, pipeline) as folder:
        assert "write CLOSE WINDOWS before the query.\nok      t/b.sql" in said(folder, 1)


def test_weir_test_explains_a_broken_pipeline_once() -> None:
    with project({"a.sql": GOOD, "b.sql": GOOD}, PIPELINE.replace("sum(n)", "sum(m)")) as folder:
        text = said(folder, 1)
    assert text.count("no such column: m") == 1 and text.endswith("as above\n0 passed, 2 failed\n"), text


def test_weir_test_overlooks_no_expectation() -> None:
    cases = [("/* open\nSELECT 1; --> no rows", "hides the rest of the file"),
             ("DELETE FROM s WHERE true; -- > changed: 9", "exactly `-->`"),
             ("DELETE FROM s WHERE true; --> sqlstate: 23505", "needs an `error:` line"),
             ("(SELECT n FROM totals ORDER BY n);\n--> n\n--> 5\n--> 3", "the order differs")]
    with project({f"{number}.sql": GOOD + case for number, (case, _) in enumerate(cases)}) as folder:
        text = said(folder, 1)
    assert all(part in text for _, part in cases), text


def test_weir_test_overlooks_no_empty_first_file() -> None:
    time = "SELECT '2026-03-01 10:00'::timestamp AS t; -- > 0\n--> t\n--> 2026-03-01T11:00+01:00"
    with project({"a.sql": time}, "-- Nothing yet.") as folder:
        text = said(folder, 1)
    assert "pipeline.sql: the file has no expectation" in text and "ok      t/a.sql" in text, text


def test_weir_test_overlooks_no_dead_letter_of_a_build() -> None:
    files = {"setup.sql": "CREATE STREAM s (n INTEGER); INSERT INTO s VALUES (5000000000);",
             "a.sql": "SELECT n FROM squares; --> no rows"}
    with project(files, "CREATE STREAM squares AS SELECT n * n AS n FROM s;") as folder:
        assert "squares_dead_letters" in said(folder, 1)


def test_weir_test_updates_rows_and_counts_but_hides_no_error() -> None:
    kept = "-- Right as it is.\nSELECT 1.5 AS x;\n-->x\n-->  1.50\n"
    before = FILL + "--> changed: 1\n" + kept + "SELECT * FROM totals; -- all\n" \
        "\nSELECT k FROM s WHERE n > 9;\n--> k\n--> a"
    after = FILL + "--> changed: 3\n" + kept + "SELECT * FROM totals; -- all\n--> k   | n\n--> <b> | 5\n--> a   | 3\n" \
        "\nSELECT k FROM s WHERE n > 9;\n--> no rows\n"
    with project({"a.sql": before, "b.sql": "SELECT absent;"}) as folder:
        assert said(folder, 1, "--update").startswith("updated t/a.sql\nFAILED  t/b.sql\n")
        assert [(folder / "t" / name).read_text() for name in ("a.sql", "b.sql")] == [after, "SELECT absent;"]
        assert said(folder, 1).startswith("ok      t/a.sql\n")


def test_weir_test_keeps_the_permissions_of_an_updated_file() -> None:
    with project({"a.sql": "SELECT 1 AS x;"}) as folder:
        (folder / "t" / "a.sql").chmod(0o664)
        assert said(folder, 0, "--update").startswith("updated")
        assert (folder / "t" / "a.sql").stat().st_mode & 0o777 == 0o664


def test_weir_test_loads_an_old_log_with_its_year() -> None:
    files = {"a.sql": "LOAD 'e.ndjson' INTO log (year = 2019);\nSELECT at FROM log;\n--> at\n--> 2019-12-09 06:55:46\n",
             "e.ndjson": '{"at": "Dec  9 06:55:46"}\n'}
    with project(files, "CREATE STREAM log (at TIMESTAMP FORMAT '%b %d %T', EVENT TIME at);") as folder:
        assert said(folder, 0).endswith("1 passed, 0 failed\n")


def test_weir_test_contacts_no_other_system() -> None:
    pipeline = PIPELINE + """CREATE SINK out FROM s INTO ops;
        CREATE ALERT any_event AS SELECT k FROM s EVERY 100ms TO ops;
        CREATE SOURCE db FROM shop('public.people');
        CREATE MATERIALIZED VIEW heads AS SELECT count(*) AS n FROM people;"""
    files = {"a.sql": "LOAD 'e.txt' INTO s (format = 'csv', no_header = true);\nCHECK ALERT any_event;\n--> k\n--> a\n",
             "e.txt": "a,1\n"}
    with project(files, pipeline) as folder, socket.create_server(("127.0.0.1", 0)) as other:
        url = f"http://127.0.0.1:{other.getsockname()[1]}"
        (folder / "weir.toml").write_text(f'[connections]\nops = {{ url = "{url}" }}\n')
        text = said(folder, 1, WEIR_SERVER=url)
        assert "people" in text and "create that in t/setup.sql" in text, text
        (folder / "t" / "setup.sql").write_text("CREATE TABLE people (id INTEGER PRIMARY KEY);")
        assert said(folder, 0, WEIR_SERVER=url, WEIR_CONFIG="weir.toml") == "ok      t/a.sql\n1 passed, 0 failed\n"
        assert select.select([other], [], [], 0)[0] == []


def test_weir_test_doubts_misspelt_streams_and_stopped_views() -> None:
    parts = f"""CREATE TABLE t (id INTEGER PRIMARY KEY, a JSON);
        CREATE MATERIALIZED VIEW parts AS SELECT count(*) AS n FROM t, json_each(t.a){STOPPING};"""
    stops = "INSERT INTO t SELECT 1, ('[' || repeat('0,', 100000) || '0]')::json;\n--> changed: 1\n"
    for pipeline, test, doubt in (
            (PIPELINE, "LOAD 'e.txt' INTO z;\n--> changed: 1\n", "t/a.sql:1: there is no stream z"),
            (PIPELINE + "CREATE SINK out FROM totls INTO ops;", GOOD, "sink out reads totls"),
            (parts, stops, "parts has stopped: ")):
        with project({"a.sql": test, "e.txt": '{"k":"a"}\n'}, pipeline) as folder:
            assert doubt in said(folder, 0) and doubt in said(folder, 1, "--careful")


def test_weir_test_counts_the_dead_letters_of_schemas_and_flows() -> None:
    pipeline = """CREATE STREAM s (n INTEGER) SCHEMA 'checked';
        CREATE STREAM unchecked (n INTEGER) SCHEMA 'absent';
        CREATE STREAM squares AS SELECT n * n AS n FROM s;"""
    files = {"setup.sql": "REGISTER SCHEMA 'n.json' AS checked;", "n.json": '{"properties": {"n": {"minimum": 0}}}',
             "s.ndjson": '{"n": 1}\n{"n": -1}\n',
             "a.sql": """LOAD 's.ndjson' INTO s; --> dead letters: 1
                         INSERT INTO s VALUES (5000000000); --> dead letters: 1
                         INSERT INTO unchecked VALUES (-1); --> changed: 1"""}
    with project(files, pipeline) as folder:
        said(folder, 0)


def test_weir_test_needs_files_and_removes_its_data_when_interrupted() -> None:
    with project({}) as folder:
        assert "there is no test file" in said(folder, 2)
        (folder / "t" / "a.sql").write_text(FILL * 5000 + GOOD)
        assert "absent.sql: No such file" in said(folder, 2, "absent.sql")
        process = begin(folder)
        harness.wait_for(lambda: os.listdir(folder / "tmp"), "the test has begun")
        process.send_signal(signal.SIGTERM)
        assert (process.communicate(timeout=60)[0], process.returncode) == ("", 130)


def test_weir_test_statements_are_unknown_to_an_ordinary_server() -> None:
    with harness.Server() as server:
        for statement in "SET CLOCK '2100-01-01'", "ADVANCE CLOCK 1d", "CLOSE WINDOWS":
            assert server.sql_answer(statement)[0] >= 400, statement
