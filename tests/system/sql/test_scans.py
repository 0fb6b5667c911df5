"""Column files, compressed segments and results as Parquet, on a running server."""
import fcntl
import glob
import json
import os
import shutil
import subprocess
import tempfile
from typing import Any

import pytest

from support.harness import ROOT, Server, wait_for
from support.scans import files, send

# MAX makes segments of 256 KiB.
STREAM = "CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1d) PARTITIONS 1 RETAIN 7d MAX 2MiB"
QUESTION = "SELECT _value->>'kind', count(*), sum(n), median(n) FROM s {} WHERE n >= 10 GROUP BY 1"


def is_compacted(folder: str) -> bool:
    return len(files(folder, "streams/*/p0/*.log")) == 1 and bool(files(folder, "columns/*/p0/*.parquet"))


def test_scans_of_a_topic_ask_for_its_column_files() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-scans-") as folder, Server(folder) as server:
        server.sql("CREATE STREAM s (payload JSON FROM '$') PARTITIONS 1 ON ERROR KEEP")
        send(server, 0, 6000)

        def has_files() -> bool:
            assert server.sql("SELECT sum(payload->>'n') FROM s") == [[sum(range(6000))]]
            return bool(files(folder, "columns/*/p0/*.parquet"))
        wait_for(has_files, "column files")


def test_scans_of_a_compacted_stream_survive_a_kill_damage_and_a_backup() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-scans-") as folder, Server(folder) as server:
        server.sql(STREAM)
        send(server, 0, 6000)
        want = server.sql(QUESTION.format("NOT INDEXED"))
        assert sum(row[1] for row in want) == 5990
        wait_for(lambda: files(folder, "streams/*/p0/*.log.zst"), "the first compressed segment")
        server.kill()
        server.start()
        wait_for(lambda: is_compacted(folder), "all sealed segments are compressed")
        wait_for(lambda: server.sql("SELECT stored_bytes < bytes / 2 FROM sys.streams") == [[1]], "stored bytes")
        assert "column file" in server.sql("EXPLAIN " + QUESTION.format(""))[0][0]
        assert server.sql(QUESTION.format("")) == server.sql(QUESTION.format("NOT INDEXED")) == want
        assert server.sql("SELECT n FROM s WHERE id = '17'") == [[17]]
        assert json.loads(server.request("GET", "/v1/streams/s/event?partition=0&offset=5")[2])["n"] == 5

        os.truncate(files(folder, "columns/*/p0/*.parquet")[0], 100)
        assert server.sql(QUESTION.format("")) == want
        wait_for(lambda: server.metric("weir_column_files_damaged_total") == 1, "the damage is found")

        backup, restored = os.path.join(folder, "backup"), os.path.join(folder, "restored")
        assert server.cli("backup", "create", backup).returncode == 0
        assert not glob.glob(backup + "/**/*.parquet", recursive=True)
        assert server.cli("backup", "restore", backup, "--data", restored + "/d").returncode == 0
        doctor = server.cli("doctor", "--data", restored + "/d")
        assert doctor.returncode == 0 and b"6,000 events" in doctor.stdout, doctor
        assert server.cli("inspect", "segment", files(restored, "streams/*/p0/*.log.zst")[0]).returncode == 0
        with Server(restored) as second:
            assert second.sql(QUESTION.format("")) == want

        shutil.rmtree(os.path.join(folder, "d", "shards", "0", "columns"), ignore_errors=True)
        assert server.sql(QUESTION.format("")) == want


def test_scans_leave_an_aggregate_without_its_argument_to_sqlite() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        assert server.post("s", '{"n":1}\n' * 2_100)[0] == 200
        assert server.sql("SELECT sum(n) FROM (SELECT count() AS n FROM s)") == [[2_100]]
        for call in "sum()", "sum(*)":
            status, _, answer = server.sql_answer(f"SELECT count(*) FROM (SELECT {call} FROM s)")
            assert status == 400 and b"wrong number of arguments to function sum()" in answer, (call, answer)


def test_scans_keep_json_that_is_built_from_json() -> None:
    pushed = ["SELECT json_object('n', n), json_array(n, t), count(*) FROM {} GROUP BY 1, 2",
              "SELECT json_object('in', json_array(n), 'count', count(*)) FROM {} GROUP BY n",
              "SELECT json_array(json_array(n), count(*)) FROM {} GROUP BY json_array(n)",
              "SELECT json_group_array(json_object('t', t)) FROM {} WHERE n = 1",
              "SELECT * FROM (SELECT json_array(n), json_array(t), doc->'a' FROM {} WHERE n = 1)",
              "SELECT log_pattern(t), count(*) FROM {} WHERE search('one word') GROUP BY 1",
              "SELECT mask_hash(t), count(*) FROM {} WHERE json_regexp_like(doc, '1') GROUP BY 1"]
    others = [form.replace("X", value)
              for form in ("SELECT json_array(X) FROM {} WHERE n = 1",
                           "SELECT json_array(X, count(*)) FROM {} GROUP BY X",
                           "SELECT json_array(x) FROM (SELECT X AS x FROM {} WHERE n = 1)",
                           "SELECT json_group_object(t, X) FROM {} WHERE n = 1")
              for value in ("doc->'a'", "json_extract(doc, '$.a')", "iif(n, json_array(n), t)", "json_group_array(n)")
              if "group" not in value or "GROUP" not in form.upper()]
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, t TEXT, doc JSON) PARTITIONS 1")
        server.post("s", "\n".join(json.dumps({"n": n % 3, "t": "one word", "doc": {"a": [n % 2]}})
                                   for n in range(2_001)))
        for query in pushed:
            assert "as it reads" in str(server.sql("EXPLAIN " + query.format("s"))), query
        for query in pushed + others:
            assert server.sql(query.format("s")) == server.sql(query.format("s NOT INDEXED")), query


@pytest.mark.costly
def test_scans_for_a_word_ask_for_an_index_that_forgets_deleted_events() -> None:
    search = "SELECT n FROM s WHERE search('zeppelin')"
    with tempfile.TemporaryDirectory(prefix="weir-scans-") as folder, Server(folder) as server:
        def indexed_words() -> set[str]:
            wait_for(lambda: "word index covers 2100 events" in str(server.sql("EXPLAIN " + search)), "the index")
            (path,) = files(folder, "columns/*/p0/*")
            with open(path, "rb") as file:
                first_row = read_parquet(file.read())["rows"][0]
            return {word for name, value in first_row.items() if name.startswith("words") for word in value.split()}

        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        server.post("s", "\n".join(json.dumps({"n": n, "text": "Zeppelins" if n == 7 else "kept"})
                                   for n in range(2_100)))
        assert "word index covers 0 events" in str(server.sql("EXPLAIN " + search))
        assert server.sql(search) == [[7]]
        assert indexed_words() == {"text", "kept", "zeppelins"}
        assert server.sql(search) == [[7]]
        server.sql("DELETE FROM s WHERE n = 7")
        wait_for(lambda: server.sql(search) == [], "the event is erased")
        assert indexed_words() == {"text", "kept"}


def read_parquet(file: bytes) -> Any:
    """With an implementation that shares no code with ours."""
    folder = os.path.join(ROOT, "tests", "system", "parquet")
    with open(os.path.join(folder, "package.json"), "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another test may be installing
        if not os.path.isdir(os.path.join(folder, "node_modules")):
            subprocess.check_call(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--silent"], cwd=folder)
    return json.loads(subprocess.check_output(["node", "read.mjs"], input=file, cwd=folder))


@pytest.mark.costly
def test_result_as_parquet() -> None:
    with Server() as server:
        server.sql("CREATE STREAM t (n INTEGER, ok BOOLEAN, ts TIMESTAMP)")
        server.post("t", '{"n":1,"ok":true,"ts":"2026-03-01T00:00:00Z","x":1,"y":1}\n{"n":2,"x":2.5,"y":"a"}')
        done = server.cli("sql", "-o", "parquet", "SELECT *, n, _value->>'x' AS x, _value->>'y' AS y FROM t ORDER BY n")
        assert done.returncode == 0 and done.stdout[:4] == done.stdout[-4:] == b"PAR1", done
        assert server.cli("sql", "-o", "parquet", "SELECT 1; SELECT 2").returncode == 2
        late_text = ("WITH RECURSIVE c(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM c LIMIT 2000) "
                     f"SELECT iif(i < 2000, i, 'x') AS v, '{'x' * 5000}' AS filler FROM c")
        status, _, answer = server.request("POST", "/v1/sql?format=parquet", late_text)
        assert status == 400 and b"column v changes its type in row 2000" in answer, answer
        read = read_parquet(done.stdout)
        assert [column["type"] for column in read["columns"]] == "INT64 BOOLEAN INT64 INT64 DOUBLE BYTE_ARRAY".split()
        assert read["columns"][2]["logical_type"] == {"type": "TIMESTAMP", "isAdjustedToUTC": True, "unit": "MILLIS"}
        assert read["rows"] == [{"n": 1, "ok": True, "ts": "2026-03-01T00:00:00.000Z", "n_4": 1, "x": 1.0, "y": "1"},
                                {"n": 2, "ok": None, "ts": None, "n_4": 2, "x": 2.5, "y": "a"}]


@pytest.mark.costly
def test_scans_group_a_number_with_its_text_and_keep_fractions() -> None:
    values = [9, "9", "09", 1.5, "1.5", 9.0, "x", None, "-0", 0, "0", "12"]
    with Server() as server:
        events = (json.dumps({"u": values[n % len(values)], "n": n, "r": n + 0.5}) for n in range(33_000))
        assert server.post("s", "\n".join(events))[0] == 200
        groups = "SELECT u, count(*) / 2750 FROM s {} GROUP BY u"
        assert server.sql(groups.format("")) == [[None, 1], [0, 2], [1.5, 2], [9, 3], ["12", 1], ["-0", 1], ["09", 1],
                                                 ["x", 1]]
        for query in groups, "SELECT count(DISTINCT u), sum(n % 7), sum(r % 7), sum(n / 2) FROM s {} GROUP BY n > 99":
            assert "groups them as it reads" in str(server.sql("EXPLAIN " + query.format("")))
            scanned, read = server.sql(query.format("")), server.sql(query.format("NOT INDEXED"))
            assert sorted(scanned, key=str) == sorted(read, key=str), query
