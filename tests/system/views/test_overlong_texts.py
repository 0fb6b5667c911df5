"""A view that has taken a text as NULL says so for as long as it may have that row."""
import json

from support.harness import Server, wait_for

OTHERS = ", ".join(f"max(short || '{n}') AS s{n}" for n in range(60))  # they leave each text about 250 KB


def create(server, name, item, rest="1"):
    server.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT window_start, {item} AS v, {OTHERS} "
               f"FROM TUMBLE(notes, 1h) GROUP BY {rest}")


def incomplete(server):
    wait_for(lambda: server.sql("SELECT count(*) FROM sys.views WHERE state <> 'live'") == [[0]], "the views")
    return {name for name, in server.sql("SELECT name FROM sys.views")
            if b"some texts are too long" in server.sql_answer(f"SELECT v FROM {name}")[2]}


# limit: Views: texts of a row
def test_overlong_texts_make_a_view_incomplete():
    with Server() as server:
        server.sql("CREATE STREAM notes (ts TIMESTAMP, body TEXT, short TEXT, EVENT TIME ts) PARTITIONS 1")
        create(server, "keyed", "body", "1, 2")
        create(server, "largest", "max(body)")
        create(server, "cut", "max(left(body, 10))")
        server.post("notes", json.dumps({"ts": "2020-03-05T08:00:00Z", "body": "a"}))
        assert incomplete(server) == set()
        server.post("notes", json.dumps({"ts": "2020-03-05T08:15:00Z", "body": "x" * 300_000}))
        create(server, "built", "max(lower(body))")
        for end in server.kill, server.stop:
            assert incomplete(server) == {"keyed", "largest", "built"}
            end()
            server.start()
        server.sql("DELETE FROM notes WHERE length(body) > 1 KEEP RESULTS ALLOW STALE")
        server.sql("ALTER MATERIALIZED VIEW largest ADD COLUMN n AS count(*)")
        server.sql("ALTER MATERIALIZED VIEW keyed REBUILD")
        wait_for(lambda: incomplete(server) == {"largest", "built"}, "the rebuilt view")


def test_overlong_texts_go_with_their_window():
    with Server() as server:
        server.sql("CREATE STREAM notes (ts TIMESTAMP, body TEXT, short TEXT, EVENT TIME ts CLOCKS TRUSTED)")
        create(server, "kept", "max(body)", "1 KEEP 1d")
        server.post("notes", json.dumps({"ts": "2020-03-05T08:15:00Z", "body": "x" * 300_000}))
        assert incomplete(server) == {"kept"}
        server.post("notes", json.dumps({"ts": "2020-03-09T08:15:00Z", "body": "a"}))
        wait_for(lambda: not incomplete(server), "KEEP")
