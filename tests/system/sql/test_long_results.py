"""A result has all of its rows, or its client fails. No request here names a row limit unless it tests one."""
import concurrent.futures
import http.client
import json
import os
import pty
import socket
import subprocess
import urllib.parse
from typing import Any

import pytest

from support import harness
from support.harness import PATIENCE, Server, wait_for
from support.serving import ask, bearer, refusal, rows, serving, sql, token
from support.sharded import Sharded

COUNT = 12_000
NUMBERS = f"SELECT n FROM generate_series(1, {COUNT}) n"
TEXT = "x" * 2000
# Each 1,000 rows are 2 MB. The row :bad overflows.
WIDE = ("SELECT CASE n WHEN :bad THEN abs(n - :bad - 1 - 9223372036854775807) ELSE n END AS n, "
        "printf('%.2000c', 'x') AS t FROM generate_series(1, :count) n")
SAVED = f"CREATE QUERY wide (:count INTEGER, :bad INTEGER DEFAULT 0) AS {WIDE}"


def wide(count: int, bad: int = 0) -> str:
    return WIDE.replace(":count", str(count)).replace(":bad", str(bad))


def wide_csv(count: int) -> bytes:
    return "".join(["n,t\n", *(f"{n},{TEXT}\n" for n in range(1, count + 1))]).encode()


def path_of(query: str, form: str = "csv") -> str:
    return "/v1/sql?" + urllib.parse.urlencode({"query": query, "format": form})


def begin_slowly(port: int, path: str) -> http.client.HTTPResponse:
    """Reads the head of the response, over a socket with a small buffer."""
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.sock = socket.socket()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65_536)
    connection.sock.settimeout(PATIENCE)
    connection.sock.connect(("127.0.0.1", port))
    connection.request("GET", path)
    response = connection.getresponse()
    assert response.status == 200
    return response


def states(server: Any) -> list[str]:
    return [state for state, in server.sql("SELECT state FROM sys.query_log WHERE sql LIKE 'SELECT CASE%' ORDER BY id")]


# limit: Queries: rows of a result
def test_long_results_reach_a_reader_in_every_format() -> None:
    with serving() as server:
        def get(form: str, more: str = "") -> Any:
            status, headers, body = server.request("GET", path_of(NUMBERS, form) + more, None, bearer("limited"))
            assert status == 200, body
            return headers, body

        numbers = list(range(1, COUNT + 1))
        assert [n for n, in json.loads(get("")[1])["rows"]] == numbers
        assert [row["n"] for row in json.loads(get("JSON")[1])["data"]] == numbers
        assert [json.loads(line)["n"] for line in get("ndjson")[1].splitlines()] == numbers
        for form in "csv", "excel":
            assert [int(line) for line in get(form)[1].splitlines()[1:]] == numbers
        headers, whole = get("parquet")
        assert headers["x-truncated"] == "false" and whole == get("parquet", f"&max_rows={COUNT}")[1]
        headers, cut = get("csv", "&max_rows=11000")
        assert headers["x-truncated"] == "true" and cut.count(b"\n") == 11_001


# limit: Queries: rows of a result
def test_long_results_are_cut_in_a_tile_and_say_so() -> None:
    with Server() as server:
        answer = json.loads(server.sql_answer(NUMBERS, tile=True)[2])
        assert (len(answer["rows"]), answer["truncated"]) == (10_000, True)


def test_long_results_a_row_limit_does_not_cut_what_a_change_reads() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (a INTEGER, b INTEGER, c INTEGER)")
        server.sql(f"INSERT INTO s SELECT n, n, n FROM ({NUMBERS})", max_rows=1)
        server.sql("CREATE VIEW v AS SELECT * FROM s", max_rows=1)
        assert server.sql("SELECT * FROM v ORDER BY 1 DESC LIMIT 1") == [[COUNT] * 3]


def test_long_results_are_cut_by_the_command_line_only_on_a_terminal() -> None:
    def on_terminal(*words: str) -> tuple[int, bytes, bytes]:
        screen, terminal = pty.openpty()
        with subprocess.Popen([str(harness.WEIR), *words, "--server", f"http://127.0.0.1:{server.port}"],
                              stdout=terminal, stderr=subprocess.PIPE) as process:
            os.close(terminal)
            shown = b""
            try:
                while piece := os.read(screen, 1 << 16):
                    shown += piece
            except OSError:  # the command has closed the terminal
                pass
            os.close(screen)
            said = process.communicate()[1]
            return process.returncode, shown, said

    with Server() as server:
        server.sql("CREATE QUERY numbers (:count INTEGER) AS SELECT n FROM generate_series(1, :count) n")
        for words in ("sql", NUMBERS), ("query", "run", "numbers", f"count={COUNT}"):
            for form, other_lines in ("table", 2), ("csv", 1), ("ndjson", 0):
                piped = server.cli(*words, "-o", form)
                assert (piped.returncode, piped.stdout.count(b"\n")) == (0, COUNT + other_lines), piped.stderr
            assert len(json.loads(server.cli(*words, "-o", "json").stdout)["rows"]) == COUNT
            code, shown, said = on_terminal(*words)
            assert code == 7 and shown.split()[-1] == b"10000" and b"a file or a pipe gets all rows" in said, said
            code, shown, said = on_terminal(*words, "--max-rows", "20000")
            assert code == 0 and shown.split()[-1] == b"%d" % COUNT, said


def test_long_results_of_a_saved_query_reach_a_key_and_fail_for_a_token() -> None:
    with serving() as server:
        sql(server, SAVED)
        sql(server, "CREATE QUERY numbers (:count INTEGER) AS SELECT n FROM generate_series(1, :count) n")
        assert len(rows(server, "app", "numbers", f"count={COUNT}")) == COUNT
        with concurrent.futures.ThreadPoolExecutor() as threads:  # the equal ones begin with one run
            answers = list(threads.map(lambda key: ask(server, key, "wide", "count=5000&format=csv"), ["app"] * 3))
        assert [answer[0] for answer in answers] == [200] * 3
        assert all(answer[2] == wide_csv(5000) for answer in answers)
        assert len(rows(server, "app", "wide", "count=5000")) == 5000
        assert server.request("HEAD", "/v1/queries/wide/rows?count=5000", None, bearer("app"))[::2] == (200, b"")
        with pytest.raises(http.client.IncompleteRead):
            ask(server, "app", "wide", "count=6000&bad=5999&format=csv")
        for query, count in ("numbers", 10_001), ("wide", 5000):
            holder = token(server, queries=[query], parameters={"count": count})
            status, detail = refusal(ask(server, holder, query))
            assert status == 413 and "limit for a token" in detail


@pytest.mark.parametrize("form", ["", "JSON", "csv", "excel", "ndjson"])
def test_long_results_break_the_connection_if_their_query_fails(form: str) -> None:
    with Server() as server:
        with pytest.raises(http.client.IncompleteRead):
            server.request("GET", path_of(wide(3000, 2999), form))
        assert states(server) == ["failed"]


def test_long_results_wait_on_disk_for_a_slow_client_and_hold_no_worker() -> None:
    with Server() as server:
        # One caller has two workers, so the third query needs one of the others to have ended.
        slow = [begin_slowly(server.port, path_of(wide(6000))) for _ in range(3)]
        wait_for(lambda: states(server) == ["done"] * 3, "the queries to end")
        assert server.metric("weir_query_spill_bytes") > 0
        slow.pop().close()
        assert all(response.read() == wide_csv(6000) for response in slow)
        wait_for(lambda: server.metric("weir_query_spill_bytes") == 0, "the files to go")


# limit: Queries: HTTP results that wait in files
def test_long_results_wait_for_their_client_once_the_disk_has_no_room_for_them() -> None:
    with Server(env={"WEIR_LIMITS_QUERY_SPILL": "16MiB"}) as server:
        slow = begin_slowly(server.port, path_of(wide(12_000)))
        wait_for(lambda: server.metric("weir_query_spill_bytes") == 8 << 20, "the file to be full")
        assert states(server) == ["running"]
        assert slow.read() == wide_csv(12_000)


@pytest.mark.hurried
def test_long_results_are_given_up_if_their_client_stops_reading() -> None:
    with Server() as server:
        stopped = begin_slowly(server.port, path_of(wide(6000)) + "&timeout_ms=600000")
        wait_for(lambda: server.metric("weir_query_spill_bytes") > 0, "the rows to wait in a file")
        wait_for(lambda: server.metric("weir_query_spill_bytes") == 0, "the file to go")
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            stopped.read()


@pytest.mark.costly
def test_long_results_are_whole_on_a_node_of_another_shard() -> None:
    with Sharded() as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        node.sql("CREATE STREAM far (n INTEGER) SHARD 1")
        node.sql(f"INSERT INTO far {NUMBERS}")
        node.sql("CREATE QUERY numbers AS SELECT n FROM far ORDER BY n")
        query = wide(0).replace("generate_series(1, 0) n", "far ORDER BY far.n")
        slow = begin_slowly(node.port, path_of(query))
        wait_for(lambda: states(cluster.shards[1][0]) == ["done"], "the query to end")
        assert slow.read() == wide_csv(COUNT)
        with pytest.raises(http.client.IncompleteRead):
            node.request("GET", path_of(wide(0, 11_999).replace("generate_series(1, 0) n", "far")))
        for one in cluster.nodes:
            assert json.loads(one.request("GET", "/v1/queries/numbers/rows")[2])["rows"] == node.sql(NUMBERS)
