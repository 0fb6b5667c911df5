"""Correcting a stream: changing its columns, INSERT, RENAME TO and SWAP WITH."""
import contextlib
import datetime
import json
import tempfile
from typing import Any

import pytest

from support.connectors import stops
from support.harness import Server, wait_for, wait_live
from support.kafka import TOPIC, batch, new_producer, produce
from support.kafka_port import DELETE_GROUPS, KafkaServer, Wire, pack
from support.keys import Client, keys_variable
from support.postgres import PostgresServer, connect, state
from support.scans import files, send
from support.sharded import Sharded
from support.statements import refusal, sender
from support.targets import Folder, PostgresTarget, becomes, settings
from support.three_nodes import Cluster


def test_alter_a_wrong_type_takes_one_statement_and_one_resend() -> None:
    with Server() as server:
        for number, (wrong, value, want) in enumerate([
                ("INTEGER", 12.5, 12.5), ("INTEGER", "12 EUR", 12.0), ("REAL", "n/a", "n/a"), ("REAL", "15%", 0.15),
                ("INTEGER", {"a": 1}, {"a": 1}), ("BOOLEAN", "perhaps", "perhaps")]):
            name = f"pay{number}"
            server.sql(f"CREATE STREAM {name} (id TEXT, amount {wrong})")
            with sender(server, name) as sent:
                error, = server.post(name, json.dumps({"id": "odd", "amount": value}))[1]["errors"]
                server.sql(error["message"].partition(", run ")[2])
                done = server.cli("dead-letters", "resend", name)
                assert done.returncode == 0, done
            assert server.sql(f"SELECT amount FROM {name} WHERE id = 'odd'") == [[want]], error
            assert server.sql(f"SELECT count(amount) FROM {name}") == [[len(sent) + 1]]


def test_alter_changes_how_stored_events_are_read() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (note TEXT, id TEXT, v TEXT NOT NULL CHECK (v <> '0'), w INTEGER, "
                   "DEDUP KEY (id) WITHIN 1h) PARTITIONS 1")
        server.post("s", '{"id":"a","v":"7","deep":{"w":5}}\n{"id":"b","v":"x","w":1}\n{"id":"c","v":"1","w":"?"}')
        server.sql("ALTER STREAM s ALTER COLUMN v TYPE INTEGER, DROP COLUMN note, RENAME COLUMN id TO ident "
                   "ACCEPT LOSS")
        server.sql("ALTER STREAM s RENAME COLUMN v TO n, ALTER w SET FROM '$.deep.w', "
                   "ALTER w SET DEFAULT 9 FROM BEGINNING")
        server.kill()
        server.start()
        assert server.sql("SELECT * FROM s") == [["a", 7, 5], ["b", None, 9]]
        assert server.sql("SELECT column_name FROM s_dead_letters") == [["w"]]
        answer = server.post("s", '{"id":"a","v":1}\n{"id":"d","v":0}\n{"id":"e"}')[1]
        assert (answer["duplicates"], [e["code"] for e in answer["errors"]]) == (1, ["check_failed", "not_null"])
        server.sql("ALTER STREAM s ALTER n DROP CHECK, ALTER n DROP NOT NULL, ALTER w SET CHECK (w > 6)")
        assert server.post("s", '{"id":"d","v":0}\n{"id":"e"}\n{"id":"f","deep":{"w":6}}')[1]["accepted"] == 2
        assert server.sql("SELECT w FROM s WHERE ident = 'a'") == [[5]]
        assert "SET DEDUP KEY" in refusal(server, "ALTER STREAM s ALTER ident TYPE INTEGER")
        refusal(server, "ALTER STREAM s ALTER w TYPE DATE ACCEPT LOSS", 400)  # its DEFAULT is none
        assert server.sql("SELECT count(*) FROM sys.changes WHERE stream = 's'") == [[4]]


def test_alter_leaves_no_answer_to_old_column_files() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-alter-") as folder, Server(folder) as server:
        server.sql("CREATE STREAM s (a INTEGER FROM '$.n', b TEXT FROM '$.kind') PARTITIONS 1")
        send(server, 0, 6000)

        def has_files(columns: int, query: str, want: Any) -> bool:
            assert server.sql(query) == [want]
            return bool(files(folder, f"columns/*/p0/*-{columns}.*parquet"))
        wait_for(lambda: has_files(2, "SELECT max(a), max(b) FROM s", [5999, "c"]), "column files")
        server.sql("ALTER STREAM s RENAME a TO c, RENAME b TO a, RENAME c TO b, ALTER b TYPE TEXT")
        wait_for(lambda: has_files(1002, "SELECT max(a), max(b) FROM s WHERE a > 'a'", ["c", "998"]), "new files")
        assert has_files(1002, "SELECT max(a), max(b) FROM s", ["c", "999"])


def test_alter_is_refused_for_what_a_flow_reads_and_keeps_other_flows_right() -> None:
    flows = {
        "v": "MATERIALIZED VIEW v AS SELECT g, sum(n) AS total FROM s GROUP BY g",
        "d": "STREAM d AS SELECT g, n FROM s WHERE n > 1",
        "latest": "TABLE latest AS SELECT g, n FROM s PRIMARY KEY (g)",
        "j": "STREAM j AS SELECT s.g, s.n, o.m FROM s JOIN o ON s.g = o.g AND o.ts BETWEEN s.ts AND s.ts + 1h "
             "LATENESS 1h"}
    with Server() as server:
        server.sql("CREATE STREAM s (x TEXT, y INTEGER, g TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE STREAM o (g TEXT, m INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        for name, flow in flows.items():
            server.sql("CREATE " + flow)
            wait_live(server, name)

        def post(stream: str, **members: Any) -> None:
            event = {"x": "x", "y": 5, "g": "a", "ts": "2020-01-01", **members}
            assert server.post(stream, json.dumps(event))[0] == 200
        post("s", n=1)
        for change in "DROP COLUMN n", "ALTER n TYPE TEXT", "ALTER n SET DEFAULT 1 FROM BEGINNING":
            assert "v reads the column n" in refusal(server, "ALTER STREAM s " + change)
        assert "v, d, latest, j" in refusal(server, "ALTER STREAM s RENAME TO t")
        server.sql("ALTER STREAM s DROP COLUMN x, ALTER y TYPE TEXT")
        post("s", n=2)
        post("o", m=10)
        server.sql("ALTER STREAM s DROP COLUMN y")
        post("s", n=4)
        for end, m in (server.stop, 20), (server.kill, 30):
            end()
            server.start()
            post("o", m=m)
        post("s", n=8)
        assert server.sql("SELECT * FROM v") == [["a", 15]]
        assert server.sql("SELECT n FROM d") == [[2], [4], [8]]
        assert server.sql("SELECT * FROM latest") == [["a", 8]]
        assert server.sql("SELECT n, m FROM j ORDER BY 1, 2") == [[n, m] for n in (1, 2, 4, 8) for m in (10, 20, 30)]
        server.stop()
        done = server.cli("doctor", "--data", server.data + "/d")
        assert done.returncode == 0, done


@pytest.mark.costly
def test_alter_stops_a_sink_only_at_another_type() -> None:
    with PostgresTarget() as postgres, Folder() as folder, \
            Server(env=settings(None, pg=postgres.url, drop=folder.url)) as server:
        server.sql("CREATE STREAM s (old TEXT, n INTEGER) PARTITIONS 1")
        server.sql("CREATE STREAM t (n INTEGER)")
        server.sql("CREATE SINK copy FROM s INTO pg('pay')")
        server.sql("CREATE SOURCE drops FROM drop('*') INTO t")
        assert "sink copy" in refusal(server, "ALTER STREAM s RENAME TO u")
        assert "source drops" in refusal(server, "ALTER STREAM t SWAP WITH s")
        server.post("s", '{"n":1,"old":"a"}')
        becomes(lambda: postgres.rows("SELECT n FROM pay"), ["1"], "the first event")
        server.sql("ALTER STREAM s DROP COLUMN old, ADD COLUMN note TEXT")
        server.post("s", '{"n":2,"old":"b","note":"new"}')
        rows = "SELECT old, n, note FROM pay ORDER BY n"
        becomes(lambda: postgres.rows(rows), ["a|1|", "|2|new"], "the new column")
        server.sql("ALTER STREAM s ALTER n TYPE TEXT")
        server.post("s", '{"n":2.5}')
        assert "from INTEGER to TEXT" in stops(server, "copy") and len(postgres.rows(rows)) == 2
        postgres.rows("ALTER TABLE pay ALTER n TYPE text")
        server.sql("RESUME SINK copy")
        becomes(lambda: postgres.rows(rows), ["a|1|", "|2|new", "|2.5|"], "the new type")


def test_alter_insert_is_checked_like_any_sender() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, n INTEGER CHECK (n > 0) FROM '$.a.n', ok BOOLEAN, at TIMESTAMP, "
                   "doc JSON, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1")
        rows = "('a', 1, true, '2026-03-05 08:15', '{\"x\": [1]}'), ('a', 2, NULL, NULL, NULL)"
        assert "row 3 does not fit" in refusal(server, f"INSERT INTO s VALUES {rows}, ('b', 0, 0, NULL, NULL)", 400)
        answer = json.loads(server.sql_answer("INSERT INTO s VALUES " + rows)[2])
        assert answer["rows"] == [[1]] and "duplicates" in str(answer), answer
        assert server.sql("INSERT INTO s (n, id) VALUES (?, ?)", params=[3, "c"]) == [[1]]
        assert server.sql("INSERT INTO s SELECT id || '2', n, ok, at, doc FROM s WHERE n = 1") == [[1]]
        first = [1, True, "2026-03-05T08:15:00.000Z", {"x": [1]}]
        assert server.sql("SELECT * FROM s") == [["a", *first], ["c", 3, None, None, None], ["a2", *first]]
        for wrong, why in (("(id, n) VALUES ('d', 0)", "CHECK"), ("(nope) VALUES (1)", "no column nope"),
                           ("VALUES ('d')", "5 columns")):
            assert why in refusal(server, "INSERT INTO s " + wrong, 400)
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT)")
        assert server.sql("INSERT OR REPLACE INTO t VALUES (1, 'a'), (2, 'b'), (1, 'c')") == [[3]]
        server.sql("INSERT INTO t (k, _deleted) VALUES (2, true)")
        assert server.sql("SELECT * FROM t") == [[1, "c"]]
        server.sql("CREATE STREAM many (n INTEGER)")
        failing = ("INSERT INTO many WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 40000) "
                   "SELECT CASE WHEN n < 40000 THEN n ELSE abs(-9223372036854775807 - n / 40000) END FROM c")
        assert "overflow" in refusal(server, failing, 400) and server.sql("SELECT count(*) FROM many") == [[0]]


def test_alter_swap_and_copy_keep_records_while_a_producer_goes_on() -> None:
    with KafkaServer() as server, contextlib.closing(Wire(server.kafka)) as wire:
        for name in "t", "t2":
            server.sql(f"CREATE STREAM {name} " + TOPIC.format(1))
        producer = new_producer(server.kafka)[1]
        records = [(b"k", b'{ "a" : 1.10 }'), (None, b"\xff\0"), (b"gone", None), (b"", b"")]
        assert produce(server.kafka, "t", batch(records, (producer, 0, 0))) == (0, 0)
        assert wire.commit("g", "t", 1) == 0
        wait_for(lambda: server.sql("SELECT * FROM sys.group_offsets"), "the offset")
        assert "consumer group g" in refusal(server, "ALTER STREAM t2 SWAP WITH t")
        assert wire.ask(DELETE_GROUPS, 0, pack("A", [pack("S", "g")]), "i[Sh]")[1][0][1] == 0
        server.sql("ALTER STREAM t SWAP WITH t2")
        assert server.sql("INSERT INTO t SELECT * FROM t2") == [[4]]
        everything = "SELECT hex(_key), _key IS NULL, hex(_value), _value IS NULL, _headers, at FROM "
        assert server.sql(everything + "t") == server.sql(everything + "t2")
        assert produce(server.kafka, "t", batch(records[:1], (producer, 0, 4))) == (0, 4)
        assert "already exists" in refusal(server, "ALTER STREAM t2 RENAME TO t")
        server.sql("ALTER STREAM t2 RENAME TO old")
        server.sql("CREATE STREAM t2 (n INTEGER)")
        for end in server.kill, server.stop:
            end()
            server.start()
            assert server.sql("SELECT name, events FROM sys.streams ORDER BY 1") == [["old", 4], ["t", 5], ["t2", 0]]


def test_alter_and_insert_stay_within_a_keys_scope() -> None:
    with Server(env=keys_variable()) as server:
        ops, admin, reader = (Client(server, key) for key in ("ops", "shop_admin", "shop_reader"))
        for name in "shop_a", "secret":
            ops.sql(f"CREATE STREAM {name} (id TEXT, n INTEGER)")
            ops.sql(f"INSERT INTO {name} (id) VALUES ('{name}')")
        for statement, status in (
                ("INSERT INTO secret (id) VALUES ('x')", 404), ("INSERT INTO shop_a SELECT * FROM secret", 404),
                ("INSERT INTO shop_a (id) SELECT id FROM secret", 404), ("ALTER STREAM secret DROP n", 404),
                ("ALTER STREAM shop_a SWAP WITH secret", 404), ("ALTER STREAM secret RENAME TO shop_c", 404),
                ("ALTER STREAM shop_a RENAME TO other", 403), ("ALTER STREAM shop_a RENAME TO secret", 403)):
            assert admin.attempt(statement)[0] == status, (statement, admin.attempt(statement))
        for key in "shop_reader", "shop_till":
            assert Client(server, key).attempt("INSERT INTO shop_a (id) VALUES ('x')")[0] == 403
        admin.sql("ALTER STREAM shop_a RENAME TO shop_c")
        assert reader.sql("SELECT id FROM shop_c") == [["shop_a"]]
        ops.sql("ALTER STREAM shop_c SWAP WITH secret")  # scopes go by names
        assert reader.sql("SELECT id FROM shop_c") == [["secret"]]


def test_alter_insert_takes_parameters_on_the_postgres_port() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (t TEXT, n INTEGER, r REAL, ok BOOLEAN, at TIMESTAMPTZ, raw BLOB) "
                        "PARTITIONS 1")
        at = datetime.datetime(2026, 3, 5, 8, 15, tzinfo=datetime.timezone.utc)
        rows = [("it's $2 \\ --", -7, 0.5, True, at, b"\0\xff"), (None,) * 6]
        for mark in "%t", "%b":
            for row in rows:
                assert session.execute(f"INSERT INTO s VALUES ({', '.join([mark] * 6)})", row).rowcount == 1
        assert session.execute("SELECT * FROM s").fetchall() == rows * 2
        assert session.execute("INSERT INTO s SELECT * FROM s WHERE n = 0-%s", [7]).rowcount == 2
        assert state(session, "INSERT INTO s (n) VALUES ($1)") == "42P02"
        session.execute("BEGIN")
        assert state(session, "INSERT INTO s (n) SELECT n FROM s") == "25001"


@pytest.mark.costly
def test_alter_works_through_a_follower_and_another_shard() -> None:
    with Sharded((1, 3)) as cluster:
        cluster.start()
        home, nodes = cluster.shards[0][0], cluster.shards[1]
        leader = cluster.leader(among=nodes)
        follower = next(node for node in nodes if node is not leader)
        home.sql("CREATE STREAM pay (id TEXT, amount INTEGER) PARTITIONS 2 SHARD 1")
        home.sql("CREATE STREAM pay2 (id TEXT, amount REAL, DEDUP KEY (id) WITHIN 1h) PARTITIONS 3 SHARD OF pay")
        home.sql("CREATE STREAM near (id TEXT, amount REAL) SHARD 0")
        assert follower.sql("INSERT INTO pay VALUES ('twice', 1), ('twice', 1)") == [[2]]
        with sender(follower, "pay") as sent:
            home.sql("ALTER STREAM pay ALTER amount TYPE REAL")
            follower.sql("ALTER STREAM pay SWAP WITH pay2")
        follower.sql("INSERT INTO pay SELECT * FROM pay2")
        want = [[len(sent) + 1, len(sent) + 1]]
        question = "SELECT count(*), sum(amount) FROM "
        assert cluster.same_rows(question + "pay") == want
        assert follower.sql("INSERT INTO near SELECT * FROM pay") == [want[0][:1]]
        assert follower.sql("INSERT INTO pay2 SELECT * FROM near WHERE id = ?", params=["twice"]) == [[1]]
        assert "SHARD OF" in refusal(home, "ALTER STREAM pay SWAP WITH near", 404)
        assert "near" in refusal(home, "ALTER STREAM pay RENAME TO near")
        home.sql("CREATE VIEW plain AS SELECT count(*) AS n FROM pay")
        home.sql("ALTER TABLE pay RENAME TO paid")
        follower.sql("ALTER VIEW plain RENAME TO counted")
        assert home.sql("SELECT n FROM counted") == home.sql("SELECT count(*) FROM paid")
        follower.sql("ALTER STREAM near RENAME TO nearer")
        wait_for(lambda: home.sql_answer("CREATE STREAM pay (n INTEGER) SHARD 0")[0] == 200, "the old name")
        assert cluster.same_rows(question + "paid") == cluster.same_rows(question + "nearer") == want


@pytest.mark.costly
def test_alter_and_drop_count_on_every_node_once_they_are_answered() -> None:
    with Cluster() as cluster:
        cluster.start()
        leader = cluster.leader()
        one, other = cluster.others(leader)

        def accepted(node: Any, event: dict[str, Any]) -> int:
            _, answer = node.post("s", json.dumps(event))
            assert "accepted" in answer, answer
            return int(answer["accepted"])

        for changer, receiver in [(leader, one), (one, leader), (one, other)] * 8:
            changer.sql("CREATE STREAM s (n INTEGER)")
            assert accepted(receiver, {"n": 0.5}) == 0
            changer.sql("ALTER STREAM s ALTER n TYPE REAL")
            assert accepted(receiver, {"n": 0.5}) == 1
            changer.sql("DROP STREAM s")
        with other.suspended():
            leader.sql("CREATE STREAM s (n INTEGER)")
            leader.sql("ALTER STREAM s ALTER n TYPE REAL")
            assert accepted(one, {"n": 0.5}) == 1
