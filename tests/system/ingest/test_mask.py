"""MASK: whichever way an event comes, no file gets the values."""
import contextlib
import json
from pathlib import Path
from typing import Any

import pytest

from support.connectors import put_file
from support.deletions import files_having
from support.harness import Server, wait_for
from support.kafka import batch, new_producer, produce
from support.kafka_port import KafkaServer, Wire, kcat
from support.kafka_transactions import Producer
from support.sharded import Sharded
from support.statements import refusal, sender
from support.targets import Folder, becomes, settings
from support.tcp import connect, listeners, wait_for_lines

MASK = " MASK ('$.password' AS NULL, '$.email' AS HASH, '$.cards[*].number' AS LAST 4)"
LEADER_NOT_AVAILABLE = 5
COLUMNS = " (id TEXT, email TEXT, n INTEGER) PARTITIONS 1"


def event(name: str, **more: Any) -> str:
    return json.dumps({"id": name, "password": "SECRET", "email": "SECRET@example.com",
                       "cards": [{"number": "SECRET-1234"}], **more})


def masked_ids(server: Any, stream: str) -> list[str]:
    """upper() keeps the value out of the query log."""
    return [row[0] for row in server.sql(
        f"SELECT id FROM {stream} WHERE email = mask_hash(upper('secret') || '@example.com') AND "
        "_value->>'$.cards[0].number' = '****1234' AND _value->>'password' IS NULL ORDER BY 1")]


def test_mask_covers_http_dead_letters_resends_and_insert() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        server.post("s", '{ "id":"bytes", "pass\\u0077ord" : {"a":"SECRET"}, "price":1.10, "password":"SECRET" }')
        assert server.sql("SELECT _value FROM s") == [
            ['{ "id":"bytes", "pass\\u0077ord" : null, "price":1.10, "password":null }']]
        server.post("s", "\n".join([event("line"), event("wrong", n=0.5), event("cut")[:-1], '["SECRET"]']))
        server.post("s", f"[{event('array')}]", "application/json")
        server.post("s", event("large", pad="x" * 100_000), headers={"Idempotency-Key": "k"})
        server.post("s", f"[{event('broken')}", "application/json")
        server.post("s", "id,password\ncsv,SECRET\nlong,SECRET,SECRET\n", "text/csv")
        letters = server.sql("SELECT reason, raw FROM s_dead_letters ORDER BY id")
        assert [(reason, bool(raw)) for reason, raw in letters] == \
            [("wrong_type", True)] + [("malformed_json", False)] * 4, letters
        server.sql("ALTER STREAM s ALTER n TYPE REAL")
        server.cli("dead-letters", "resend", "s")
        server.sql("CREATE STREAM copy" + COLUMNS.replace("INTEGER", "REAL") + " BY email" + MASK)
        server.sql("INSERT INTO copy SELECT * FROM s")
        assert masked_ids(server, "s") == masked_ids(server, "copy") == ["array", "large", "line", "wrong"]
        server.sql("INSERT INTO s (id, email) VALUES ('values', 'SECRET')")
        assert server.sql("SELECT length(email) FROM s WHERE id = 'values'") == [[40]]
        assert "SECRET" not in str(server.sql("SELECT * FROM sys.query_log") + server.sql("SELECT * FROM sys.fields"))
        server.stop()
        assert files_having(b"****1234", server.data) and not files_having(b"SECRET", server.data)


def test_mask_covers_kafka_tcp_opentelemetry_and_sources() -> None:
    with Folder() as folder, \
            KafkaServer(env={**listeners("lines", "syslog"), **settings(None, drop=folder.url)}) as server, \
            contextlib.closing(Wire(server.kafka)) as wire:
        for name in "s", "lines":
            server.sql(f"CREATE STREAM {name}" + COLUMNS + MASK)
        for name, member in ("syslog", "message"), ("otel_logs", "body"):
            server.sql(f"CREATE STREAM {name} ({member} TEXT) MASK ('$.{member}' AS LAST 2)")
        server.sql("CREATE STREAM topic (payload JSON FROM '$') ON ERROR KEEP" + MASK)

        records = batch([(b"k", event("kafka").encode()), (None, b"SECRET"), (b"k", None)],
                        (new_producer(server.kafka)[1], 0, 0))
        assert produce(server.kafka, "s", records)[0] == produce(server.kafka, "s", records)[0] == 0
        assert produce(server.kafka, "topic", records)[0] == 87  # INVALID_RECORD: it could not keep the second
        for name, commits in ("aborted", False), ("committed", True):
            producer = Producer(wire, name)
            assert producer.add("s") == producer.send("s", event(name).encode(), b"SECRET")[0] == 0
            assert producer.end(commits) == 0
        for stream, line in ("lines", event("tcp") + "\n{SECRET\n"), ("syslog", "<13>1 - host app - - - SECRET42\n"):
            with connect(server, stream) as connection:
                connection.sendall(line.encode())
            wait_for_lines(server, line.count("\n"), stream)
        logs = {"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": "SECRET42"}}]}]}]}
        assert server.request("POST", "/v1/logs", json.dumps(logs), {"Content-Type": "application/json"})[0] == 200
        put_file(folder.path + "/a.ndjson", event("file").encode() + b"\n{SECRET\n")
        server.sql("CREATE SOURCE drops FROM drop('*.ndjson') INTO s")

        becomes(lambda: masked_ids(server, "s"), ["committed", "file", "kafka"], "all ways in")
        assert masked_ids(server, "lines") == ["tcp"]
        assert server.sql("SELECT * FROM syslog") == server.sql("SELECT * FROM otel_logs") == [["****42"]]
        assert server.sql("SELECT _key, _headers FROM s WHERE id = 'kafka'") == [["k", [["h", "7"]]]]
        assert server.sql("SELECT count(*), sum(length(raw)) FROM s_dead_letters") == [[3, 0]]
        assert kcat(server.kafka, "-C", "-t", "s", "-e", "-q", "-X", "check.crcs=true",
                    "-X", "fetch.wait.max.ms=10").count(b"****1234") == 3
        server.stop()
        assert not files_having(b"SECRET", server.data)


def test_mask_reaches_flat_names_and_json_in_strings() -> None:
    def encoded(value: Any, times: int) -> Any:
        return encoded(json.dumps(value), times - 1) if times else value

    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER) MASK ('$.user.card.pin' AS LAST 1)")
        clear, masked = {"card": {"pin": "SECRET"}, "a": "é"}, {"card": {"pin": "****T"}, "a": "é"}
        kept = {"user.card": "[INFO] {", "user.card.pins": 1, "user_card.pin": 2, "user": '{ "pin": 3 }'}
        cases = [({"User.Card.pin": "SECRET"}, {"User.Card.pin": "****T"}),
                 ({"user": [{"card.pin": "SECRET"}]}, {"user": [{"card.pin": "****T"}]}),
                 ({"user.card": '[{"pin": "SECRET"}]'}, {"user.card": '[{"pin": "****T"}]'}),
                 *(({"user": encoded(clear, times)}, {"user": encoded(masked, times)}) for times in (1, 3)),
                 (kept, kept)]
        server.post("s", "\n".join(json.dumps(sent) for sent, _ in cases))
        assert [json.loads(text) for text, in server.sql("SELECT _value FROM s")] == [want for _, want in cases]
        assert server.post("s", json.dumps({"user": encoded(clear, 4)}))[1]["accepted"] == 1
        server.stop()
        assert not files_having(b"SECRET", server.data)


def test_mask_hashes_a_key_or_header_that_repeats_a_value(tmp_path: Path) -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        server.sql("CREATE TABLE t (who TEXT FROM KEY PRIMARY KEY)" + MASK)
        for name, key in ("plain", "SECRET@example.com"), ("json", '{"k":"SECRET@example.com"}'), ("other", "user-17"):
            (tmp_path / name).write_text(event(name))
            kcat(server.kafka, "-P", "-t", "s", "-k", key, "-H", "who=SECRET@example.com", "-H", "null", "-H", "n=1",
                 str(tmp_path / name))
        hashed = server.sql("SELECT email FROM s")[0][0]
        assert server.sql("SELECT _key, _headers FROM s") == [
            [key, [["who", hashed], ["null", None], ["n", "1"]]] for key in (hashed, f'{{"k":"{hashed}"}}', "user-17")]
        assert produce(server.kafka, "t", batch([(b"SECRET@example.com", event("a").encode())]))[0] == 87
        assert produce(server.kafka, "t", batch([(b"user-17", event("a").encode())]))[0] == 0
        server.stop()
        assert not files_having(b"SECRET", server.data)


def test_mask_changes_for_later_events_and_refuses_what_it_cannot_do() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (id TEXT, email TEXT, DEDUP KEY (id) WITHIN 1h) PARTITIONS 1 MASK ('$.id' AS HASH)")
        for number, change in enumerate(["ADD MASK ('$.email' AS LAST 3)", "DROP MASK '$.email'"]):
            server.post("s", event(str(number)))
            server.sql(f"ALTER STREAM s {change}")
        assert server.post("s", event("0"))[1]["duplicates"] == 1
        assert server.sql("SELECT email FROM s") == [["SECRET@example.com"], ["****com"]]
        assert server.sql("SELECT email FROM s WHERE id = mask_hash('1')") == [["****com"]]
        assert "part of a key" in refusal(server, "ALTER STREAM s DROP MASK '$.id'")
        assert "mask_hash" in refusal(server, "CREATE STREAM d AS SELECT mask_hash(email) AS h FROM s", 400)
        schema = json.dumps({"schema": json.dumps({"type": "record", "name": "r", "fields": []})})
        headers = {"Content-Type": "application/json"}
        assert server.request("POST", "/registry/subjects/a-value/versions", schema, headers)[0] == 200
        assert "Avro" in refusal(server, "CREATE STREAM a (id TEXT)" + MASK, 400)


@pytest.mark.costly
def test_mask_is_the_same_on_every_node_and_shard() -> None:
    with Sharded((3, 1)) as cluster:
        cluster.start()
        leader = cluster.leader(among=cluster.shards[0])
        follower, other = next(node for node in cluster.shards[0] if node is not leader), cluster.shards[1][0]
        for shard in 0, 1:
            follower.sql(f"CREATE STREAM s{shard}{COLUMNS} SHARD {shard}{MASK}")
            for node in follower, other:
                wait_for(lambda: node.post(f"s{shard}", event(node.name))[0] == 200, "an event")
        with sender(follower, "s0"):
            leader.sql("ALTER STREAM s0 ADD COLUMN note TEXT")
        for node in cluster.nodes:
            for stream in "s0", "s1":
                becomes(lambda: masked_ids(node, stream), sorted([follower.name, other.name]), stream)
        assert other.sql("SELECT max(email) FROM s0") == other.sql("SELECT max(email) FROM s1")
        assert not files_having(b"SECRET", cluster.folder)


def advice_in(detail: str, start: str) -> str:
    """Returns the statement or clause that an error gives."""
    return detail[detail.index(start):].split(". ")[0]


def test_mask_ends_only_if_a_statement_names_it() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        server.sql("CREATE STREAM bare" + COLUMNS)
        for statement in ("ALTER STREAM s SET MASK NONE", "CREATE OR REPLACE STREAM s" + COLUMNS,
                          "ALTER STREAM s SWAP WITH bare", "ALTER STREAM bare SWAP WITH s"):
            assert "MASK" in refusal(server, statement)
        assert b"--allow-drop s" in server.cli("apply", "-", input=b"CREATE STREAM s" + COLUMNS.encode()).stderr
        server.sql("ALTER STREAM s ALTER COLUMN email SET FROM '$.mail'")
        assert server.post("s", event("1", mail="SECRET", cards=[[{"number": "SECRET"}]]))[0] == 200
        assert server.post("s", event("2", cards={"number": "SECRET"}))[0] == 200
        server.sql(advice_in(refusal(server, "ALTER STREAM s SWAP WITH bare"), "ALTER STREAM bare"))
        server.sql("ALTER STREAM s SWAP WITH bare")
        assert server.post("s", event("3", mail="SECRET"))[0] == 200
        assert not files_having(b"SECRET", server.data)

        only_email = "ALTER STREAM s SET MASK ('$.email' AS HASH)"
        server.sql(advice_in(refusal(server, only_email), "ALTER STREAM s DROP"))
        server.sql(only_email)
        swap = "ALTER STREAM s SWAP WITH bare"
        server.sql(swap + advice_in(refusal(server, swap), ", DROP MASK"))
        done = server.cli("apply", "-", "--allow-drop", "bare", input=b"CREATE STREAM bare" + COLUMNS.encode())
        assert done.returncode == 0 and b"DROP MASK ('$.email')" in done.stdout + done.stderr, done
        server.post("bare", event("4"))
        assert server.sql("SELECT email FROM bare WHERE id = '4'") == [["SECRET@example.com"]]


def test_mask_keeps_senders_from_creating_its_stream_again() -> None:
    with KafkaServer() as server:
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        server.sql("CREATE STREAM bare" + COLUMNS)
        for removal in "ALTER STREAM s RENAME TO old", "DROP STREAM s":
            server.sql(removal)
            server.kill()
            server.start()
            status, answer = server.post("S", event("refused"))
            assert status == 503 and "had a MASK" in answer["detail"], answer
            wire = Wire(server.kafka)
            assert wire.create("s") == wire.metadata("s", create=True)["codes"]["s"] == LEADER_NOT_AVAILABLE
            assert b"had MASK" in server.cli("produce", "s", "-", "--declare", input=b'{"id":"a"}').stderr
            for statement in ("CREATE STREAM IF NOT EXISTS s" + COLUMNS, "CREATE OR REPLACE STREAM s" + COLUMNS,
                              "CREATE STREAM s" + COLUMNS, "ALTER STREAM bare RENAME TO s"):
                assert "had MASK" in refusal(server, statement)
            server.sql("ALTER STREAM old RENAME TO s" if "RENAME" in removal else
                       "CREATE STREAM IF NOT EXISTS s" + COLUMNS + MASK)
            assert server.post("s", event("stored"))[0] == 200
        assert not files_having(b"SECRET", server.data)

        server.sql("DROP STREAM s")
        rename = "ALTER STREAM bare RENAME TO s"
        server.sql(rename + advice_in(refusal(server, rename), ", DROP MASK"))
        server.sql("DROP STREAM s")
        assert server.post("s", "{}")[0] == 200
        server.sql("DROP STREAM s")
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        server.sql("DROP STREAM s")
        done = server.cli("apply", "-", "--dry-run", input=b"CREATE STREAM s" + COLUMNS.encode())
        assert done.returncode == 6 and b"had MASK" in done.stdout + done.stderr, done
        detail = refusal(server, "CREATE STREAM s" + COLUMNS + " MASK ('$.password' AS NULL)")
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        server.post("s", event("again"))
        assert masked_ids(server, "s") == ["again"]
        server.sql(advice_in(detail, "ALTER STREAM"))
        server.post("s", event("clear"))
        assert server.sql("SELECT email FROM s WHERE id = 'clear'") == [["SECRET@example.com"]]


def test_mask_makes_a_drop_wait_for_its_format() -> None:
    with Server(env={"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
        server.sql("CREATE STREAM s" + COLUMNS + MASK)
        for statement in "DROP STREAM s", "ALTER STREAM s RENAME TO t":
            assert "needs data format 11" in refusal(server, statement, 503)
        assert server.post("first", "{}")[0] == 200
        server.sql("DROP STREAM first")


@pytest.mark.costly
def test_mask_reserves_its_name_in_all_shards() -> None:
    with Sharded((1, 1)) as cluster:
        cluster.start()
        nodes = [shard[0] for shard in cluster.shards]
        for shard in 0, 1:
            name = f"s{shard}"
            nodes[0].sql(f"CREATE STREAM {name}{COLUMNS} SHARD {shard}{MASK}")
            nodes[0].sql(f"DROP STREAM {name}")
            for node in nodes:
                becomes(lambda: "had a MASK" in node.post(name, event("refused"))[1]["detail"], True, "the refusal")
                for wish in 0, 1:
                    assert "had MASK" in refusal(node, f"CREATE STREAM IF NOT EXISTS {name}{COLUMNS} SHARD {wish}")
            nodes[0].sql(f"CREATE STREAM IF NOT EXISTS {name}{COLUMNS} SHARD {1 - shard}{MASK}")
            for node in nodes:
                wait_for(lambda: node.post(name, event(node.name))[0] == 200, "an event")
        assert not files_having(b"SECRET", cluster.folder)
        nodes[0].sql("ALTER STREAM s0 DROP MASK ('$.password', '$.email', '$.cards[*].number')")
        nodes[0].sql("DROP STREAM s0")
        wait_for(lambda: nodes[1].post("s0", "{}")[0] == 200, "a new stream")


def test_mask_and_customers_are_not_skipped_by_if_not_exists() -> None:
    create = "CREATE STREAM IF NOT EXISTS s (org INTEGER)"
    with Server() as server:
        server.sql(create)
        for clause in MASK, " PER CUSTOMER (org)":
            advice = refusal(server, create + clause)
            server.sql(advice[advice.index("ALTER STREAM"):advice.index(", or leave")])
            server.sql(create + clause)
        server.post("s", event("a"))
        assert not files_having(b"SECRET", server.data)


def test_mask_with_a_misspelt_path_is_refused() -> None:
    create = "CREATE STREAM s (id INTEGER, email TEXT, phone2 TEXT, tokens INTEGER)"
    with Server() as server:
        assert "'$.email' would be stored in clear" in refusal(server, create + " MASK ('$.emial' AS HASH)", 400)
        server.sql(create + " MASK ('$.ip' AS HASH, '$.phone' AS NULL, '$.email' AS HASH, '$.emails' AS HASH)")
        add = "ALTER STREAM s ADD MASK ('$.token' AS NULL)"
        assert "first add the column token TEXT" in refusal(server, add, 400)
        server.sql("ALTER STREAM s ADD COLUMN token TEXT")
        server.sql(add)
        nested = "CREATE STREAM t (email TEXT FROM '$.contact.email') MASK ('$.{}' AS HASH)"
        for path in "contact.emial", "contacts.email":
            assert "'$.contact.email' would be stored in clear" in refusal(server, nested.format(path), 400)


def test_mask_that_names_a_column_must_reach_it() -> None:
    create = "CREATE STREAM s (email TEXT FROM '$.contact.email')"
    with Server() as server:
        assert "Write MASK ('$.contact.email' AS HASH)" in refusal(server, create + " MASK ('$.email' AS HASH)", 400)
        server.sql(create)
        assert "does not reach column email" in refusal(server, "ALTER STREAM s ADD MASK ('$.EMAIL' AS NULL)", 400)
        server.sql("ALTER STREAM s ADD MASK ('$.email' AS HASH, '$.contact.email' AS HASH)")
        server.sql("CREATE STREAM t (name TEXT FROM '$.item.name', who TEXT FROM '$.name') MASK ('$.name' AS NULL)")
