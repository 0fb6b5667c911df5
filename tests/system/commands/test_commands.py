"""System tests of the command line: what a user types, on pipes and on a terminal.."""
import json
import os
import re
import signal
import subprocess
import tempfile

import pytest

from support.commands import Demo
from support.harness import WEIR, Server, is_running, wait_for


@pytest.mark.slow
def test_demo_has_something_to_show_and_leaves_nothing():
    with Demo(env={"WEIR_AUTH_MODE": "keys", "WEIR_CONFIG": "/nonexistent"}) as demo:
        received, stored, duplicate, dead, refused = demo.sql(
            "SELECT received, stored, duplicate, dead_lettered, refused FROM sys.counters WHERE stream = 'requests'")[0]
        assert received == stored + duplicate + dead + refused and duplicate > 0 and dead > 0, (received, stored, duplicate, dead, refused)
        reasons = {row[0] for row in demo.sql("SELECT DISTINCT reason FROM requests_dead_letters")}
        assert reasons == {"malformed_json", "wrong_type", "check_failed", "missing_dedup_key", "bad_event_time", "future_event_time"}, reasons
        # Each thing that it says to try has rows.
        tries = re.findall(r'weir sql --server \S+ "(.*)"', demo.log())
        assert len(tries) >= 5, demo.log()
        for statement in tries:
            assert demo.sql(statement), statement
        assert sorted(row[0] for row in demo.sql("SELECT sql FROM sys.queries")) == sorted(tries)  # the page has them too
        assert demo.sql("SELECT DISTINCT region FROM regions_1m ORDER BY 1") == [["Americas"], ["Asia"], ["Europe"]]
        assert demo.sql("SELECT max(n) > 1 FROM visits") == [[1]]
        assert demo.sql("SELECT count(*), sum(requests = (SELECT sum(n) FROM paths_10m p WHERE p.path IS t.path)) "
                        "FROM top_paths t") == [[10, 10]]
        assert demo.sql("SELECT (SELECT count(*) FROM sys.groups), (SELECT count(*) FROM sys.schemas)") == [[1, 1]]
        assert demo.sql("SELECT count(DISTINCT key) FROM otel_traces WHERE trace_id IN (SELECT payload ->> 'trace_id' FROM otel_logs)") == [[3]]
        assert demo.sql("SELECT DISTINCT level FROM app_log ORDER BY 1") == [[30], [40], [50]]
        assert demo.sql("SELECT count(*) FROM app_log_dead_letters") == [[0]]
        script = subprocess.run([WEIR, "definitions", "--server", demo.server()], capture_output=True, timeout=60).stdout
        plan = subprocess.run([WEIR, "apply", "-", "-o", "json", "--server", demo.server()], input=script, capture_output=True, timeout=60)
        assert plan.returncode == 0 and {step["action"] for step in json.loads(plan.stdout)["steps"]} == {"unchanged"}, plan
        table = re.search(r"Iceberg table in (\S+)", demo.log()).group(1)
        wait_for(lambda: os.path.exists(table + "/metadata/version-hint.text"), "the Iceberg table")
        # It goes on, and orders are of requests that there are.
        wait_for(lambda: demo.sql("SELECT received FROM sys.counters WHERE stream = 'requests'")[0][0] > received, "more events")
        assert demo.sql("SELECT count(*) FROM orders WHERE request_id NOT IN (SELECT event_id FROM requests WHERE event_id IS NOT NULL)") == [[0]]
        below = demo.processes()
        assert len(below) >= 3, below  # the demo, its server, a worker
        demo.process.send_signal(signal.SIGINT)
        assert demo.process.wait(timeout=60) == 0, demo.log()
        wait_for(lambda: not any(is_running(pid) for pid in below), "the end of its processes")
        assert os.listdir(demo.folder) == ["log"], os.listdir(demo.folder)
        assert demo.process.stdout.read() == b""


def test_demo_goes_on_from_its_own_data_and_refuses_that_of_others():
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        data = os.path.join(folder, "d")
        ids = "SELECT DISTINCT event_id FROM requests ORDER BY 1"
        with Demo("--data", data) as demo:
            first = demo.sql("SELECT count(*) FROM requests")[0][0]
            assert first > 30000, first
        with Demo("--data", data) as demo:
            second = demo.sql("SELECT count(*) FROM requests")[0][0]
            assert second >= first
            stored, duplicate = demo.sql("SELECT stored, duplicate FROM sys.counters WHERE stream = 'requests'")[0]
            assert duplicate < stored / 20, "the second run sent what the first had sent"
            assert len(demo.sql(ids + " LIMIT 5")) == 5
        with Server(data=folder) as server:
            server.sql("CREATE STREAM mine (a TEXT)")
        ran = subprocess.run([WEIR, "demo", "--http", "127.0.0.1:0", "--data", data], capture_output=True, text=True, timeout=60)
        assert ran.returncode == 6 and "holds the stream mine" in ran.stderr and "try: weir demo --data" in ran.stderr, ran


@pytest.mark.costly
def test_demo_whose_server_dies_says_so():
    with Demo() as demo:
        os.kill(demo.processes()[1], signal.SIGKILL)
        assert demo.process.wait(timeout=60) == 1
        assert "error: the server has ended" in demo.log(), demo.log()
        assert os.listdir(demo.folder) == ["log"]


@pytest.mark.slow
def test_a_terminal_that_is_closed_ends_a_demo_and_its_folder():
    with Demo() as demo:
        demo.process.send_signal(signal.SIGHUP)
        assert demo.process.wait(timeout=60) == 0, demo.log()
        assert os.listdir(demo.folder) == ["log"], os.listdir(demo.folder)
    with Demo(prefix=["nohup"]) as demo:
        received = lambda: demo.sql("SELECT received FROM sys.counters WHERE stream = 'requests'")[0][0]
        demo.process.send_signal(signal.SIGHUP)
        first = received()
        wait_for(lambda: received() > first + 200, "a demo that goes on")


@pytest.mark.costly
def test_the_server_of_a_demo_has_its_port_by_the_name_of_weir():
    with Demo() as demo:
        ran = subprocess.run([WEIR, "serve", "--data", demo.folder + "/d", "--http", demo.server()[len("http://"):]], capture_output=True, text=True, timeout=60)
        assert f" is in use by weir (pid {demo.processes()[1]})" in ran.stderr, ran


@pytest.mark.costly
def test_a_demo_that_is_killed_takes_its_server_with_it():
    with Demo() as demo:
        below = demo.processes()
        demo.process.kill()
        demo.process.wait()
        wait_for(lambda: not any(is_running(pid) for pid in below), "the end of its processes")


def test_produce_sends_csv_lines_and_several_files_at_a_rate():
    with Server() as server, tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        def file(name, text):
            path = os.path.join(folder, name)
            with open(path, "w", newline="") as out:
                out.write(text)
            return path
        server.sql("CREATE STREAM t (id TEXT, n INTEGER, ok BOOLEAN, note TEXT DEFAULT 'none')")
        table = file("a.csv", 'id,n,ok,note\r\n007,1,true,"one, ""two""\nthree"\r\n12e4,2,false,\r\nx,1,true,"",too,many\r\ny,no,true,""\r\n')
        out = server.cli("produce", "t", table, "--format", "csv", "-o", "json")
        assert out.returncode == 7, out
        assert b"line 6: wrong_type" in out.stderr and b"line 5: bad_csv: 6 fields" in out.stderr, out.stderr
        told = json.loads(out.stdout)
        assert (told["accepted"], told["rejected"], told["rejected_by_reason"]) == (2, 2, {"bad_csv": 1, "wrong_type": 1}), told
        assert server.sql("SELECT id, n, ok, note FROM t ORDER BY n") == [["007", 1, True, 'one, "two"\nthree'], ["12e4", 2, False, "none"]]
        out = server.cli("produce", "app", "--format", "raw", input=b'GET "/" 200\n\nlast line')
        assert out.returncode == 0, out
        out = server.cli("tail", "app")
        assert [json.loads(line) for line in out.stdout.splitlines()] == [{"message": 'GET "/" 200'}, {"message": "last line"}], out
        one, two = file("one", '{"id":"a"}\n{"id":'), file("two", '\n{"id":"b"}\nnot json\n')
        out = server.cli("produce", "t", one, two, "--rate", "50")
        assert out.returncode == 7, out
        assert f"{one}, line 2: malformed_json" in out.stderr.decode() and f"{two}, line 3: malformed_json" in out.stderr.decode(), out.stderr
        assert server.sql("SELECT id FROM t WHERE id IN ('a', 'b') ORDER BY 1") == [["a"], ["b"]]
        out = server.cli("produce", "t", one, "/nonexistent")
        assert out.returncode == 2 and b"/nonexistent: No such file" in out.stderr, out


def test_tail_of_several_streams_keeps_the_order_in_which_events_were_stored():
    with Server() as server:
        for stream in ("a", "b"):
            server.sql(f"CREATE STREAM {stream} (n INTEGER)")
        for n in range(6):
            assert server.post("ab"[n % 2], json.dumps({"n": n}))[0] == 200
        out = server.cli("tail", "a", "b", "--from", "beginning")
        assert [json.loads(line)["n"] for line in out.stdout.splitlines()] == list(range(6)), out
        out = server.cli("tail", "b", "a", "-n", "1", "-o", "ndjson")
        assert [(e["stream"], e["value"]["n"]) for e in map(json.loads, out.stdout.splitlines())] == [("a", 4), ("b", 5)], out
        out = server.cli("tail", "a", "nobody", "--from", "beginning")
        assert out.returncode == 5 and out.stdout == b"" and b"nobody" in out.stderr, out
        follow = subprocess.Popen([WEIR, "tail", "a", "b", "--follow", "-n", "1", "-o", "ndjson"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                  env=dict(os.environ, WEIR_SERVER=f"http://127.0.0.1:{server.port}"))
        hear = lambda: (lambda e: (e["stream"], e["value"]["n"]))(json.loads(follow.stdout.readline()))
        try:
            assert (hear(), hear()) == (("a", 4), ("b", 5))
            server.post("b", '{"n":6}')
            assert hear() == ("b", 6)
            server.post("a", '{"n":7}')
            assert hear() == ("a", 7)
            server.sql("DROP STREAM a")
            server.post("b", '{"n":8}')
            assert hear() == ("b", 8)
            server.sql("DROP STREAM b")
            assert follow.wait(timeout=30) == 5, follow.stderr.read()
        finally:
            follow.kill()
            follow.wait()
            follow.stdout.close()
            follow.stderr.close()


def test_tail_looks_back_by_age_and_explains_an_offset():
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 2")
        server.post("s", '{"n":1}')
        assert server.cli("tail", "s", "--from", "-5m").stdout == b'{"n":1}\n'
        assert server.cli("tail", "s", "--from", "5m").stdout == b'{"n":1}\n'
        out = server.cli("tail", "s", "--from", "42")
        assert out.returncode == 2 and b"an offset belongs to one partition" in out.stderr, out


def test_json_is_one_document_also_of_what_fails():
    with Server() as server:
        assert server.post("s", '{"n":1}\n{"n":2}\n')[0] == 200
        out = server.cli("tail", "s", "-o", "json")
        assert sorted(e["value"]["n"] for e in json.loads(out.stdout)) == [1, 2], out
        assert json.loads(server.cli("tail", "s", "--from", "end", "-o", "json").stdout) == []
        for words in (("tail", "nope"), ("stream", "info", "nope"), ("stream", "histogram", "nope"), ("query", "run", "nope"), ("sql", "SELECT * FROM nope")):
            out = server.cli(*words, "-o", "json")
            told = json.loads(out.stdout)["error"]
            assert out.returncode != 0 and told["code"] and "nope" in told["detail"] and out.stderr.count(b"error: ") == 1, (words, out)
            assert server.cli(*words, "-o", "csv").stdout == b""
    for words, code, detail in ((("doctor", "--data", "/nope"), "not_found", "/nope is not a Weirhouse data"),
                                (("inspect", "wal", "--data", "/nope"), "not_found", "/nope is not a Weirhouse data"),
                                (("inspect", "segment", "/nope"), "not_found", "/nope"),
                                (("config", "print", "--http", "nope"), "invalid_argument", "--http = ")):
        ran = subprocess.run([WEIR, *words, "-o", "json"], capture_output=True, text=True, timeout=60)
        told = json.loads(ran.stdout)["error"]
        assert ran.returncode != 0 and told["code"] == code and detail in told["detail"] and ran.stderr.count("error: ") == 1, (words, ran)


def test_produce_raw_leaves_out_what_is_too_long_as_json_and_sends_the_rest():
    with Server() as server:
        out = server.cli("produce", "app", "--format", "raw", input=b"one\n" + b"\x01" * 20_000_000 + b"\ntwo\nthree\n")
        assert out.returncode == 7 and b"line 2: too_large: as JSON longer" in out.stderr, out
        assert server.sql("SELECT payload ->> '$.message' FROM app ORDER BY 1") == [["one"], ["three"], ["two"]]


def test_the_banner_ends_its_commands():
    with Server() as server:
        assert f"weir sql 'SELECT * FROM test' --server http://127.0.0.1:{server.port}\n" in open(server.log.name).read()


def test_the_event_of_the_banner_gets_no_warning():
    with Server() as server:
        event = re.search(r"curl -d '(.*)' ", open(server.log.name).read()).group(1)
        answer = json.loads(server.request("POST", "/v1/streams/test/events", event)[2])
        assert answer["accepted"] == 1 and not answer.get("warnings"), answer
