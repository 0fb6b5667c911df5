"""Thousands of streams on one node: made, written to, listed, found again."""
import http.client
import json
import os
import threading
from urllib.parse import quote

import pytest

from support.harness import Server, wait_for


def by_all(count, work, threads=8):
    """work(connection-like request function, i) for every i, by several clients at once."""
    failed = []

    def run(first):
        connection = http.client.HTTPConnection("127.0.0.1", work.port, timeout=60)
        for i in range(first, count, threads):
            method, path, body, headers = work(i)
            connection.request(method, path, body, headers)
            answer = connection.getresponse()
            told = answer.read()
            if answer.status != 200:
                failed.append((i, answer.status, told))
        connection.close()

    clients = [threading.Thread(target=run, args=(k,)) for k in range(threads)]
    for client in clients:
        client.start()
    for client in clients:
        client.join()
    assert not failed, failed[:3]


def one_event(port, kind="application/json"):
    def work(i):
        event = {"event_id": f"e{i}", "n": i}
        return "POST", f"/v1/streams/s{i:04d}/events", json.dumps(event), {"Content-Type": kind}
    work.port = port
    return work


def names(server, query):
    told = json.loads(server.request("GET", f"/v1/streams?{query}")[2])
    return [s["name"] for s in told["streams"]], told["next"]


@pytest.mark.costly
def test_many_streams_cost_no_open_files_and_are_all_there_after_a_crash():
    """Each stream has files of its own; how many may be open is the system's to say, and less than there are streams."""
    count = 800
    with Server(open_files=700) as server:
        by_all(count, one_event(server.port))
        for life in range(2):
            wait_for(lambda: server.sql("SELECT count(*), sum(events) FROM sys.streams") == [[count, count]], "all events to be seen")
            assert len(os.listdir(f"/proc/{server.pid()}/fd")) < 600
            status, answer = server.post("s0700", '{"event_id": "e700", "n": 700}')
            assert (status, answer["duplicates"]) == (200, 1), answer
            assert server.sql("SELECT payload ->> '$.n' FROM s0456") == [["456"]] or server.sql("SELECT payload ->> '$.n' FROM s0456") == [[456]]
            server.kill()
            server.start()
        all_names = [f"s{i:04d}" for i in range(count)]
        assert names(server, "limit=10000") == (all_names, None)
        assert names(server, "limit=10000&sort=-name")[0] == all_names[::-1]
        assert names(server, "prefix=s07&limit=1000") == (all_names[700:800], None)
        # Pages follow each other without a gap, in any order.
        server.post("s0003", '{"event_id":"more"}')
        wait_for(lambda: server.sql("SELECT events FROM s0003, sys.streams WHERE name = 's0003' LIMIT 1") == [[2]], "the event to be seen")
        for sort, want in (("name", all_names), ("-events", ["s0003"] + [n for n in all_names if n != "s0003"])):
            got, after = [], ""
            while after is not None:
                page, after = names(server, f"sort={sort}&limit=300&after={quote(after)}")
                got += page
            assert got == want, sort


def test_several_first_events_at_once_are_all_stored():
    """Each sender finds no stream; one of them makes it, and the others' events go to it too."""
    cloud = {"specversion": "1.0", "source": "/x", "type": "t"}
    with Server() as server:
        for kind in ("application/json", "application/cloudevents+json"):
            for round in range(10):
                name = f"{kind[12]}{round}"
                told = []
                together = threading.Barrier(8)

                def send(i):
                    body = json.dumps({**cloud, "id": str(i)} if "cloud" in kind else {"event_id": str(i)})
                    together.wait()
                    told.append(server.post(name, body, kind))

                senders = [threading.Thread(target=send, args=(i,)) for i in range(8)]
                for sender in senders:
                    sender.start()
                for sender in senders:
                    sender.join()
                assert [status for status, _ in told] == [200] * 8, told
                assert sum(answer["accepted"] for _, answer in told) == 8
                assert server.sql(f"SELECT count(*) FROM {name}") == [[8]]


def test_a_wrong_expression_is_shown_where_it_stands_in_the_statement():
    with Server() as server:
        server.sql("CREATE STREAM a (id TEXT, n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(a, 1h) GROUP BY window_start")
        view = "CREATE MATERIALIZED VIEW w AS\n  SELECT window_start, {} FROM TUMBLE({}, 1h)\n  {} GROUP BY window_start {}"
        for statement, at, why in (
                (view.format("count(*) AS c", "a", "WHERE n > 1 AND  nope = 2", ""), "nope", "no such column: nope"),
                (view.format("sum( n + nope ) AS c", "a", "", ""), "nope", "no such column: nope"),
                (view.format("count(*) AS c", "a", "", "HAVING c > 1 AND  nope(c) = 2"), "nope", "no such function: nope"),
                (view.format("count(*) AS c", "a", "WHERE _partition = 1", ""), "_partition", "cannot be read here"),
                (view.format("count(*) AS c", "v", "", ""), "TUMBLE(v", "its window must name a column"),
                ("CREATE STREAM x (a INTEGER,\n  b INTEGER CHECK (a > 1 AND  nope < 3))", "nope", "no such column: nope"),
                ("CREATE STREAM x (a INTEGER,\n  b INTEGER DEFAULT (1 +  nope(2)))", "nope", "no such function: nope"),
                ("ALTER STREAM a ADD COLUMN b INTEGER CHECK (n > 1 OR  nope)", "nope", "no such column: nope")):
            status, _, body = server.sql_answer(statement)
            told = json.loads(body)
            assert status == 400, told
            assert told["position"] == statement.index(at) and why in told["detail"], (statement, told)
            shown = server.cli("sql", statement)
            lines = shown.stderr.decode().splitlines()
            caret = next(i for i, line in enumerate(lines) if line.endswith(" ^"))
            assert lines[caret - 1][lines[caret].index("^"):].startswith(at), shown.stderr.decode()


def test_a_view_where_a_stream_is_expected_says_so():
    with Server() as server:
        server.sql("CREATE STREAM a (id TEXT, n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(a, 1h) GROUP BY window_start")
        status, told = server.post("v", '{"id":"1"}')
        assert status == 409 and told["detail"] == "v is a view; send events to the stream that it reads", told
        for path in ("streams/v/tail", "streams/v/events", "streams/v/histogram", "streams/v"):
            status, _, body = server.request("GET", f"/v1/{path}")
            assert status == 404 and "v is a view, not a stream" in json.loads(body)["detail"], (path, body)
        status, _, body = server.request("GET", "/v1/views/a/tail")
        assert status == 404 and "a is a stream, not a view" in json.loads(body)["detail"], body
        for words in (("tail", "v"), ("produce", "v")):
            shown = server.cli(*words, input=b'{"id":"1"}\n')
            assert shown.returncode != 0 and b"v is a view" in shown.stderr, (words, shown)
        assert "FLUSH" in json.loads(server.sql_answer("FLUSCH v")[2])["detail"]
