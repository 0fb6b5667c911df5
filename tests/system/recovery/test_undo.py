"""`weir archive undo`: afterwards each query gives what it gave before, except for what the command has listed."""
import glob
import json
import os
import random
import subprocess

import pytest

from support.archived_streams import ahead
from support.archives import Vault, acknowledged, stored_numbers, wait_for_state
from support.harness import PATIENCE, Server, wait_for, wait_live
from support.kafka import batch, delete_records, produce, retried
from support.kafka_port import KafkaServer, Wire, kafka_address
from support.sharded import Sharded
from support.targets import becomes, settings
from support.three_nodes import Cluster, Load
from support.undoing import HOUR, START, Gate, assert_sound, run, send

SHOP = [
    "CREATE STREAM orders (id TEXT, mail TEXT, n INTEGER CHECK (n >= 0), ts TIMESTAMP, EVENT TIME ts, "
    "DEDUP KEY (id) WITHIN 1d) MASK ('$.mail' AS HASH) PARTITIONS 2",
    "CREATE STREAM large AS SELECT id, n, ts FROM orders WHERE n > 2",
    "CREATE STREAM running AS SELECT id, ts, sum(n) OVER (ORDER BY ts) AS so_far FROM large LATENESS 1d",
    "CREATE MATERIALIZED VIEW hourly AS SELECT window_start, count(*) AS orders, sum(n) AS total "
    "FROM TUMBLE(orders, 1h) GROUP BY window_start",
    "CREATE MATERIALIZED VIEW best AS SELECT max(total) AS total FROM hourly",
]
EVENTS = "SELECT *, _partition, _offset, _append_time, _key, _headers, _value FROM {} ORDER BY _partition, _offset"
SHOP_QUERIES = [EVENTS.format("orders"), EVENTS.format("large"), EVENTS.format("running"),
                "SELECT * FROM hourly ORDER BY 1", "SELECT * FROM best", "SELECT * FROM orders_dead_letters",
                "SELECT count(*) FROM orders",
                "SELECT * FROM sys.counters WHERE stream IN ('orders', 'large') ORDER BY 1",
                "DESCRIBE orders", "SELECT * FROM sys.lineage ORDER BY 1, 2",
                "SELECT * FROM sys.changes WHERE statement NOT LIKE '-- restored%' ORDER BY stream, time, statement"]


def order(n):
    return json.dumps({"id": f"o{n}", "mail": f"m{n}@example.org", "n": n, "ts": START + n * HOUR // 2})


def answers(server, queries):
    return {query: server.sql(query, max_rows=100_000) for query in queries}


def assert_same(server, before):
    for query, rows in before.items():
        assert server.sql(query, max_rows=100_000) == rows, (query, server.sql(query), rows)


def open_shop(server, kafka):
    """The first hours of orders have lost their events, and one later event is deleted."""
    run(server, *SHOP)
    records = batch([(f"k{n}".encode(), order(n).encode()) for n in range(6)])
    assert retried(lambda: produce(kafka(), "orders", records))[0] == 0
    assert retried(lambda: delete_records(kafka(), "orders", 4)[::-1])[0] == 0
    send(server, "orders", [order(n) for n in range(6, 12)] + ['{"id":"bad","n":-1,"ts":1700000000000}'])
    send(server, "orders", [order(12)])
    run(server, "ALTER STREAM orders RENAME COLUMN mail TO address", "FLUSH running")


def test_undo_a_drop_with_cascade():
    with Vault() as vault, KafkaServer(env=vault.env) as server:
        wait_for_state(server, "running")
        open_shop(server, lambda: server.kafka)
        assert Wire(server.kafka).commit("readers", "orders", 5, note="mine") == 0
        before = answers(server, SHOP_QUERIES)
        assert '"h"' in json.dumps(before[EVENTS.format("orders")]) and before["SELECT count(*) FROM orders"] == [[9]]
        server.sql("DROP STREAM orders CASCADE")
        said, planned = vault.undo(server, "orders", "--dry-run")
        assert "dry run" in said and server.sql("SELECT count(*) FROM sys.streams") == [[0]]
        assert planned == vault.undo(server, "orders")[1]
        assert planned["orders"] == [9, None] and planned["large"] == [10, None] and planned["best"] == [1, None]
        assert planned["hourly"][0] == 7 and "have their saved rows" in planned["hourly"][1]
        assert_same(server, before)
        assert Wire(server.kafka).committed("readers") == {"orders": (5, "mine")}
        assert server.sql("SELECT DISTINCT state FROM sys.undos") == [["restored"]]
        assert server.sql("SELECT count(*) FROM sys.audit WHERE action = 'undo'") == [[5]]
        assert all("restored before" in note for _, note in vault.undo(server, "orders")[1].values())
        server.kill()
        server.start()
        assert_same(server, before)
        answer = send(server, "orders", [order(0), order(12), order(13)])
        assert (answer["accepted"], answer["duplicates"]) == (1, 2)
        assert server.sql("SELECT (SELECT total FROM best), count(*) FROM large") == [[25, 11]]
        assert server.sql("SELECT n FROM orders WHERE id = 'o7'") == [[7]]
        assert_sound(server)


def test_undo_a_dropped_table_and_what_reads_it():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE items (id TEXT PRIMARY KEY, stock INTEGER DEFAULT 0, price DECIMAL(9, 2), more JSON, "
            "at TIMESTAMP(6), photo BLOB, ok BOOLEAN, weight REAL)",
            "CREATE MATERIALIZED VIEW stocks AS SELECT sum(stock) AS total FROM items",
            "CREATE STREAM seen (id TEXT, state TEXT, ts TIMESTAMP, EVENT TIME ts)",
            "CREATE TABLE states AS SELECT id, state FROM seen PRIMARY KEY (id) DELETE WHEN state = 'gone'")
        send(server, "items", ['{"id":"a","stock":7,"price":1.10,"more":{"x":[1]},"at":"2024-01-01T00:00:00.000001Z",'
                               '"photo":"AP8=","ok":true,"weight":2}', '{"id":"b","more":5}', '{"id":"c"}',
                               '{"id":"c","_deleted":true}'])
        send(server, "seen", ['{"id":"a","state":"new","ts":1700000002000}',
                              '{"id":"b","state":"gone","ts":1700000002000}'])
        server.sql("ALTER TABLE items RENAME COLUMN stock TO left_over")
        before = answers(server, ["SELECT * FROM items ORDER BY id", "SELECT * FROM stocks", "SELECT * FROM states",
                                  EVENTS.format('"items (changes)"')])
        run(server, "DROP TABLE items CASCADE", "DROP TABLE states")
        assert vault.undo(server, "items")[1] == {"items": [2, None], "stocks": [1, None]}
        assert vault.undo(server, "states")[1] == {"states": [1, None]}
        assert_same(server, before)
        server.kill()
        server.start()
        send(server, "seen", ['{"id":"a","state":"old","ts":1700000001000}',
                              '{"id":"b","state":"old","ts":1700000001000}'])
        assert_same(server, before)
        send(server, "items", ['{"id":"b","stock":3}'])
        assert server.sql("SELECT total FROM stocks") == [[10]]
        assert_sound(server)


def test_undo_a_flow_alone_catches_up_and_lists_what_differs():
    with Vault() as vault, KafkaServer(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (n INTEGER) PARTITIONS 1",
            "CREATE MATERIALIZED VIEW arrivals AS SELECT window_start, sum(n) AS n FROM TUMBLE(s, 1s) GROUP BY 1",
            "CREATE MATERIALIZED VIEW totals AS SELECT n % 2 AS odd, sum(n) AS n FROM s GROUP BY 1",
            "CREATE STREAM copy AS SELECT n FROM s")
        send(server, "s", ['{"n":1}', '{"n":2}'])
        server.sql("CREATE MATERIALIZED VIEW later AS SELECT sum(n) AS n FROM s FROM NOW")
        send(server, "s", ['{"n":4}'])
        arrivals = server.sql("SELECT * FROM arrivals ORDER BY 1")
        run(server, "DROP MATERIALIZED VIEW arrivals", "DROP MATERIALIZED VIEW later", "DROP STREAM copy")
        assert vault.undo(server, "arrivals")[1] == {"arrivals": [len(arrivals), None]}
        assert server.sql("SELECT * FROM arrivals ORDER BY 1") == arrivals
        send(server, "s", ['{"n":8}'])
        assert vault.undo(server, "later")[1] == {"later": [1, None]} and server.sql("SELECT n FROM later") == [[12]]
        assert delete_records(server.kafka, "s", 2) == (2, 0)
        assert vault.undo(server, "copy")[1] == {"copy": [3, None]}
        assert server.sql("SELECT n FROM copy") == [[1], [2], [4], [8]]

        server.sql("DROP MATERIALIZED VIEW totals")
        note = vault.undo(server, "totals")[1]["totals"][1]
        assert "it has 1 row instead of 2, because the oldest events of s have expired" in note and "--old-rows" in note
        assert vault.undo(server, "totals", "--old-rows")[1]["totals_before_undo"][0] == 2
        assert server.sql("SELECT odd, n FROM totals_before_undo ORDER BY 1") == [[0, 14], [1, 1]]
        assert server.sql("SELECT * FROM totals") == [[0, 12]]
        assert_sound(server)


def test_undo_a_delete_brings_back_only_what_is_missing():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1d) PARTITIONS 2",
            "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS events FROM s",
            "CREATE MATERIALIZED VIEW by_n AS SELECT n, count(*) AS events FROM s GROUP BY n")
        send(server, "s", [json.dumps({"id": f"e{n}", "n": n}) for n in range(10)])
        before = answers(server, ["SELECT *, _partition, _key, _value FROM s ORDER BY n",
                                  "SELECT * FROM by_n ORDER BY n"])
        server.sql("DELETE FROM s WHERE n < 3 CASCADE")
        said, _ = vault.undo(server, "s", code=6)
        assert "a second time: total\n" in said and server.sql("SELECT count(*) FROM s") == [[7]]
        lines = vault.undo(server, "s", "--yes")[1]
        assert lines["s"][0] == 3 and "second time" in lines["total"][1] and "second time" not in lines["by_n"][1]
        assert vault.undo(server, "s")[1]["s"][0] == 0
        assert_same(server, before)
        assert server.sql("SELECT events FROM total") == [[13]]
        answer = send(server, "s", ['{"id":"e1"}', '{"id":"x","n":20}', '{"id":"y","n":21}', '{"id":"z","n":22}'])
        assert (answer["accepted"], answer["duplicates"]) == (3, 1)
        first, = vault.rows("delete")
        assert "twice" in vault.undo(server, "s", "--to", f"0:{int(first['index'][2:]) - 1}", "--yes", code=6)[0]

        # The gaps of the DELETE survive a DROP and its undo.
        before = answers(server, [EVENTS.format("s"), "SELECT count(*) FROM s", "SELECT events FROM sys.streams"])
        server.sql("DROP STREAM s CASCADE")
        assert "events of s were deleted" in vault.undo(server, "s")[1]["total"][1]
        assert_same(server, before)
        server.kill()
        server.start()
        assert_same(server, before)
        assert_sound(server)


def test_undo_names_what_to_check_after_a_later_delete_and_where_its_connection_comes_from():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM visits (who TEXT)", "CREATE STREAM mails (who TEXT)",
            "INSERT INTO visits VALUES ('c1')", "INSERT INTO mails VALUES ('c1')", "DROP STREAM visits",
            "DELETE FROM mails WHERE who = 'c1'")
        said, _ = vault.undo(server, "visits", code=6)
        assert "check visits for the same data afterwards: DELETE FROM mails" in said, said
        done = subprocess.run(vault.undo_words(server, "visits"), capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 5 and "--config" in done.stderr and "every node" not in done.stderr, done


def test_undo_a_delete_skips_ids_that_were_sent_again():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (shop INTEGER, id TEXT, n INTEGER, DEDUP KEY (shop, id) WITHIN 1d) PARTITIONS 2")
        send(server, "s", [json.dumps({"shop": n % 2, "id": f"e{n // 2}", "n": n}) for n in range(6)])
        # The statement is too long for the log to keep all of it.
        run(server, f"DELETE FROM s WHERE n IN (0, 1, 2, {', '.join(['99'] * 2000)}) FORGET IDS",
            "ALTER STREAM s RENAME COLUMN id TO code")
        assert send(server, "s", ['{"shop":1,"id":"e0","n":10}'])["accepted"] == 1
        count, note = vault.undo(server, "s")[1]["s"]
        assert count == 2 and "1 event skipped" in note and vault.undo(server, "s")[1]["s"][0] == 0
        assert server.sql("SELECT n FROM s ORDER BY n") == [[0], [2], [3], [4], [5], [10]]
        assert send(server, "s", ['{"shop":0,"id":"e0"}'])["duplicates"] == 1

        # In an undeclared stream, events with one id and other bytes are different events.
        send(server, "loose", ['{"event_id":"a", "n":1}', '{"event_id":"b","n":2}', '{"n":3}'])
        server.sql("DELETE FROM loose WHERE n > 0 FORGET IDS")
        send(server, "loose", ['{"event_id":"a", "n":1}', '{"event_id":"b","n":4}'])
        assert vault.undo(server, "loose")[1]["loose"][0] == 2
        assert server.sql("SELECT n FROM loose ORDER BY n") == [[1], [2], [3], [4]]


def test_undo_a_delete_skips_ids_that_are_sent_while_it_runs():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (id TEXT, n INTEGER, DEDUP KEY (id) WITHIN 1d) PARTITIONS 2")
        send(server, "s", [f'{{"id":"e{n}","n":{n}}}' for n in range(12)])
        (first, _), (second, _) = (
            server.sql(f"SELECT id FROM s WHERE _partition = {p} ORDER BY _offset LIMIT 2") for p in (0, 1))
        server.sql("DELETE FROM s WHERE n >= 0 FORGET IDS")
        waiting = first + second

        def overtake(piece):
            """One id comes just before the step that has it, and one before an earlier step."""
            if waiting and f'"id":"{waiting[0]}"'.encode() in piece:
                assert send(server, "s", [json.dumps({"id": one, "n": 100}) for one in waiting])["accepted"] == 2
                waiting.clear()

        with Gate(server, overtake) as gate:
            count, note = vault.undo(gate, "s")[1]["s"]
        assert not waiting and count == 10 and "2 events skipped" in note, (count, note)
        assert server.sql("SELECT count(*), count(DISTINCT id), sum(n = 100) FROM s") == [[12, 12, 2]]
        server.kill()
        server.start()
        assert server.sql("SELECT count(*) FROM s") == [[12]]


def test_undo_shows_that_it_is_unfinished_and_lists_connectors():
    with Vault() as vault:
        vault.env |= settings(vault.folder, vault="file://" + vault.path, out="file://" + vault.folder)
        with Server(env=vault.env) as server:
            wait_for_state(server, "running")
            run(server, "CREATE STREAM s (n INTEGER)", "CREATE SINK copy FROM s INTO out('copy')",
                "CREATE SOURCE files FROM out('in/*.csv') INTO s")
            send(server, "s", ['{"n":12345}'])
            server.sql("DROP STREAM s CASCADE")
            seen = []

            def look(piece):
                if b'{"n":12345}' in piece:
                    seen.append(server.metric("weir_undos_unfinished"))

            with Gate(server, look) as gate:
                said, lines = vault.undo(gate, "s")
            assert seen == [1] and server.metric("weir_undos_unfinished") == 0
            assert "the sink copy" in lines["s"][1] and "the source files" in lines["s"][1] and "sys.changes" in said


def test_undo_names_the_mistake_before_the_last_one():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        server.sql("CREATE STREAM s (n INTEGER)")
        send(server, "s", ['{"n":1}', '{"n":2}', '{"n":3}'])
        run(server, "DELETE FROM s WHERE n = 1", "DELETE FROM s WHERE n = 2")
        said, _ = vault.undo(server, "s", code=6)
        first = vault.rows("delete")[0]["index"]
        assert f"add --to {first}." in said and vault.undo(server, "s", "--to", first, "--yes")[1]["s"][0] == 2
        server.sql("DROP STREAM s")
        send(server, "s", ['{"n":4}'])
        server.sql("DROP STREAM s")
        said, _ = vault.undo(server, "s", "--dry-run")
        assert f"add --to {vault.rows('drop')[0]['index']}." in said


@pytest.mark.hurried
def test_undo_a_delete_skips_keys_that_were_written_since():
    with Vault() as vault, KafkaServer(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server,
            "CREATE TABLE t (id TEXT PRIMARY KEY, stock INTEGER DEFAULT 0, city TEXT FROM '$.place.city') RETAIN 1s",
            "CREATE MATERIALIZED VIEW stocks AS SELECT sum(stock) AS total FROM t")
        send(server, "t", [json.dumps({"id": key, "stock": 7, "place": {"city": "Rome"}}) for key in "abcd"])
        server.sql("ALTER TABLE t RENAME COLUMN stock TO left_over")
        becomes(lambda: server.sql('SELECT count(*) FROM "t (changes)"'), [[0]], "the expiry of the changes")
        server.sql("ALTER TABLE t SET RETAIN 1d")
        send(server, "t", ['{"id":"e","stock":1,"unread":true}'])
        server.sql("DELETE FROM t WHERE id <> 'd'")
        send(server, "t", ['{"id":"b","stock":100}', '{"id":"c","_deleted":true}'])
        assert "has removed nothing" in vault.undo(server, "t", code=6)[0]
        words = "t", "--to", vault.rows("delete")[0]["index"], "--only"
        assert vault.undo(server, *words)[1]["t"][0] == 2 and vault.undo(server, *words)[1]["t"][0] == 0
        assert server.sql("SELECT * FROM t ORDER BY id") == [["a", 7, "Rome"], ["b", 100, None], ["d", 7, "Rome"],
                                                             ["e", 1, None]]
        assert server.sql("SELECT total FROM stocks") == [[115]]
        assert server.sql("SELECT count(*) FROM \"t (changes)\" WHERE _value LIKE '%unread%'") == [[1]]

        assert Wire(server.kafka).create("latest", cleanup_policy="compact") == 0
        assert produce(server.kafka, "latest", batch([(b"a", b"1"), (b"a", b"2"), (b"\xff", b"3"), (b"c",
                                                                                                    b"4")]))[0] == 0
        server.sql("DELETE FROM latest WHERE _offset < 3")
        assert produce(server.kafka, "latest", batch([(b"\xff", b"5")]))[0] == 0
        count, note = vault.undo(server, "latest")[1]["latest"]
        assert count == 1 and "1 key skipped" in note and vault.undo(server, "latest")[1]["latest"][0] == 0
        assert server.sql("SELECT _value FROM latest ORDER BY _offset") == [["4"], ["5"], ["2"]]


def test_undo_brings_back_a_plain_view():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (n INTEGER)", "CREATE VIEW doubled (d) AS SELECT 2 * n FROM s")
        send(server, "s", ['{"n":4}'])
        moment = ":".join(json.loads(server.sql_answer("SELECT 1")[2])["applied_index"].split(":")[:2])
        run(server, "DROP VIEW doubled")
        assert "DROP of a plain view" in vault.undo(server, "doubled", code=5)[0]
        for options in (["--dry-run"], [], ["--as", "second"]):
            vault.undo(server, "doubled", "--to", moment, *options)
        assert server.sql("SELECT d FROM doubled") == server.sql("SELECT d FROM second") == [[8]]


@pytest.mark.hurried
def test_undo_stops_before_it_loses_or_revives_anything():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (n INTEGER)", "CREATE STREAM other (n INTEGER)")
        send(server, "s", ['{"n":1}', '{"n":2}'])
        backup = vault.folder + "/backup"
        assert server.cli("backup", "create", backup).returncode == 0
        assert "no DROP or DELETE of s" in vault.undo(server, "s", code=5)[0]
        run(server, "DROP STREAM s", "DELETE FROM other WHERE n = 1")
        send(server, "s", ['{"n":3}'])
        assert "--as" in vault.undo(server, "s", code=6)[0]
        assert "DELETE FROM other WHERE n = ?" in vault.undo(server, "s", "--as", "old", code=6)[0]
        assert vault.undo(server, "s", "--as", "old", "--yes")[1] == {"old": [2, None]}
        assert "DELETE FROM other" in vault.undo(server, "s", "--as", "saved", "--backup", backup, "--yes")[0]
        assert server.sql("SELECT n FROM old") == server.sql("SELECT n FROM saved") == [[1], [2]]
        with Server() as stranger:
            assert "not in the past of this cluster" in vault.undo(stranger, "s", "--backup", backup, code=6)[0]
        assert server.request("POST", "/v1/undo", b"\x09 no step")[0] == 400

        server.sql("ALTER STREAM old SET RETAIN 1s")
        becomes(lambda: server.sql("SELECT count(*) FROM old"), [[0]], "the expiry")
        vault.wait_for(server)
        mark, = vault.rows("retain")
        assert mark["what"] == "ALTER STREAM old SET RETAIN 1s"
        server.sql("ALTER STREAM old SET RETAIN 1d")
        assert vault.undo(server, "old", "--to", mark["index"])[1]["old"][0] == 2
        assert server.sql("SELECT n FROM old") == [[1], [2]]

        run(server, "CREATE STREAM brief (n INTEGER) RETAIN 1d", "CREATE STREAM clock (n INTEGER) RETAIN 1d")
        for stream in "brief", "clock":
            send(server, stream, ['{"n":1}'])
        server.sql("DROP STREAM brief")
        assert server.stop() == 0
        server.env |= ahead(vault, 2)
        server.start()
        becomes(lambda: server.sql("SELECT count(*) FROM clock"), [[0]], "the expiry")
        assert "--retain" in vault.undo(server, "brief", "--yes", code=6)[0]
        assert vault.undo(server, "brief", "--retain", "30d")[1] == {"brief": [1, None]}
        assert not glob.glob(vault.folder + "/weir-undo-*")


@pytest.mark.slow
def test_undo_on_three_nodes_through_kills():
    chance = random.Random(int(os.environ.get("SEED", 1)))
    with Vault() as vault, Cluster(env=vault.env | {"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}) as cluster:
        cluster.start()
        wait_for_state(cluster.leader(), "running")
        open_shop(cluster.leader(), lambda: kafka_address(cluster.leader().output()))
        for first in range(100, 400, 100):
            send(cluster.leader(), "orders", [order(n)[:-1] + f',"pad":"{"x" * 15_000}"}}' for n in range(first,
                                                                                                          first + 100)])
        queries = [query.replace("_value", "length(_value)") for query in SHOP_QUERIES]
        load = Load(cluster, pause=0.3, clients=1).start()
        before = {query: cluster.same_rows(query) for query in queries}

        def steps():
            status, _, body = cluster.leader().sql_answer("SELECT sum(steps), max(updated_at) FROM sys.undos")
            return json.loads(body)["rows"] if status == 200 else None

        def undo_with_kills(*words):
            servers = ",".join(f"http://127.0.0.1:{node.port}" for node in cluster.nodes)
            line = [word if not word.startswith("http") else servers for word in vault.undo_words(cluster.leader(),
                                                                                                  *words)]
            for victim in chance.sample(["command", "leader", "both"], 3):
                seen = steps()
                command = subprocess.Popen(line, env=dict(os.environ, TMPDIR=vault.folder, **vault.env),
                                           stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                wait_for(lambda: command.poll() is not None or steps() != seen, "a step", 4 * PATIENCE)
                for _ in range(chance.randrange(3)):
                    steps()
                if victim != "leader":
                    command.kill()
                if victim != "command":
                    cluster.leader().kill()
                    cluster.start()
                assert command.wait(timeout=300) in (0, -9)
            vault.undo(cluster.roles()[1], *words)

        cluster.leader().sql("DROP STREAM orders CASCADE")
        undo_with_kills("orders")
        for query in queries:
            assert cluster.same_rows(query) == before[query], query
        values = "SELECT *, _partition, _key, _headers FROM orders ORDER BY n"
        before = cluster.same_rows(values)
        cluster.leader().sql("DELETE FROM orders WHERE n % 5 > 0 KEEP RESULTS")
        undo_with_kills("orders", "--yes")
        assert cluster.same_rows(values) == before
        load.close()
        assert stored_numbers(cluster.leader()) and not glob.glob(vault.folder + "/weir-undo-*")


@pytest.mark.slow
def test_undo_a_table_a_view_and_a_delete_on_three_nodes_under_load():
    with Vault() as vault, Cluster(env=vault.env) as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        wait_for_state(leader, "running")
        load = Load(cluster, pause=0.2, clients=1).start()
        run(leader, "CREATE TABLE items (id INTEGER PRIMARY KEY, stock INTEGER DEFAULT 0, price DECIMAL(9, 2))",
            "INSERT INTO items VALUES (1, 7, 1.10), (2, 3, NULL), (3, 0, 5)", SHOP[0], SHOP[3],
            "CREATE MATERIALIZED VIEW worth AS SELECT i.id, sum(o.n * i.price) AS total FROM items i "
            "JOIN orders o ON o.n % 4 = i.id GROUP BY 1", "ALTER TABLE items RENAME COLUMN stock TO left_over")
        send(leader, "orders", [order(n) for n in range(12)])
        before = {query: cluster.same_rows(query) for query in [
            "SELECT * FROM items ORDER BY id", "SELECT * FROM worth ORDER BY id", "SELECT * FROM hourly ORDER BY 1",
            "SELECT *, _partition, _key, _value FROM orders ORDER BY n"]}
        assert all(before.values())
        for mistake, name, words, restored in [
                ("DROP TABLE items CASCADE", "items", [], {"items": 3, "worth": 3}),
                ("DROP MATERIALIZED VIEW hourly", "hourly", [], {"hourly": 6}),
                ("DELETE FROM items WHERE id < 3", "items", [], {"items": 2}),
                ("DELETE FROM orders WHERE n > 8 REBUILD", "orders", ["--yes"], {"orders": 3})]:
            leader.sql(mistake)
            with load.undisturbed(cluster.nodes):
                lines = vault.undo(follower, name, *words)[1]
            assert {one: count for one, (count, _) in lines.items() if count is not None} == restored, lines
            for query, rows in before.items():
                is_listed = any(f"FROM {one} " in query and "second time" in (note or "")
                                for one, (_, note) in lines.items())
                assert (cluster.same_rows(query) == rows) != is_listed, (mistake, query, lines)
        load.close()
        assert acknowledged(load) <= set(load.check_tables())


def test_undo_in_another_shard():
    with Vault() as vault, Sharded(env=vault.env) as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        wait_for_state(node, "running")
        run(node, "CREATE STREAM s (n INTEGER) SHARD 1", "CREATE MATERIALIZED VIEW v AS SELECT sum(n) AS n FROM s")
        send(node, "s", ['{"n":1}', '{"n":2}'])
        node.sql("DROP STREAM s CASCADE")
        assert "consumer groups" in vault.undo(node, "s")[1]["s"][1]
        wait_live(node, "v")
        assert node.sql("SELECT n FROM v") == [[3]] and node.sql("SELECT name, shard FROM sys.streams") == [["s", 1]]
        assert node.sql("SELECT name FROM sys.undos ORDER BY 1") == [["s"], ["v"]]
        assert node.sql_answer("CREATE STREAM s (n INTEGER) SHARD 0")[0] == 409
        node.sql("DELETE FROM s WHERE n = 1 KEEP RESULTS")
        assert vault.undo(node, "s", "--yes")[1]["s"][0] == 1 and node.sql("SELECT sum(n) FROM s") == [[3]]
        node.sql("DROP STREAM s CASCADE")
        send(node, "s", ['{"n":4}'])  # creates it in shard 0
        vault.undo(node, "s")
        send(node, "s", ['{"n":8}'])
        assert node.sql("SELECT n FROM v") == [[15]] and node.sql("SELECT name, shard FROM sys.streams") == [["s", 1]]
