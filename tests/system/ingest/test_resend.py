"""Correcting dead letters and sending them again: each is stored at most once, whoever asks and however often."""
import json
from concurrent.futures import ThreadPoolExecutor

from support.harness import Server
from support.kafka import batch, produce
from support.kafka_port import KafkaServer
from support.keys import Client, keys_variable
from support.three_nodes import Cluster

CREATE = "CREATE STREAM shop_log (n INTEGER, status INTEGER NOT NULL)"
PATH = "/v1/streams/shop_log/dead-letters/resend"
FIX = {"set": [{"path": "$.status", "value": 200}]}


def wrong(count):
    return "".join(f'{{"n":{n},"status":"OK","price":1.10}}\n' for n in range(count))


def resend(server, *words):
    done = server.cli("dead-letters", "resend", "shop_log", "-o", "json", *words)
    return done.returncode, {name: n for name, n in json.loads(done.stdout).items() if n}


def test_resend_stores_each_letter_once_also_after_a_crash():
    with Server() as server:
        server.sql(CREATE)
        server.post("shop_log", wrong(600) + '{"status":"?"}\n{"broken\n')
        fix = ("--where", "instr(raw, 'OK')", "--set", "status=200", "--set", "a.big=23958446825181076828")
        assert resend(server, *fix, "--dry-run") == (0, {"stored": 600})
        assert server.sql("SELECT count(*) FROM shop_log") == [[0]]
        assert resend(server, *fix) == (0, {"stored": 600})
        assert server.sql("SELECT _value FROM shop_log WHERE n = 7") == [
            ['{"n":7,"status":200,"price":1.10,"a":{"big":23958446825181076828}}']]
        server.kill()
        server.start()
        assert resend(server, *fix) == (0, {})
        assert resend(server) == (7, {"invalid": 2})
        assert server.sql("SELECT stored, dead_lettered FROM sys.counters") == [[600, 602]]
        assert server.sql("SELECT stream, count(*), max(id) FROM sys.resent GROUP BY 1") == [["shop_log", 600, 599]]
        server.sql("DROP STREAM shop_log")
        server.sql(CREATE)
        server.post("shop_log", wrong(1))
        assert resend(server, *fix) == (0, {"stored": 1})


def test_resend_goes_in_order_of_id_whatever_the_condition():
    with Server() as server:
        server.sql(CREATE)
        server.post("shop_log", wrong(10))
        body = json.dumps({**FIX, "where": "id = 7 OR offset < 2 OR id IN (9, 3)", "after": 0})
        page = json.loads(server.request("POST", PATH, body, {"Content-Type": "application/json"})[2])
        assert [letter["id"] for letter in page["letters"]] == [1, 3, 7, 9], page


def test_resend_marks_duplicates_and_refuses_bad_requests():
    with Server() as server:
        server.sql("CREATE STREAM shop_log (n INTEGER, status INTEGER, DEDUP KEY (n) WITHIN 1h)")
        server.post("shop_log", wrong(2) + wrong(2))
        for body in ({"where": "1) OR (1"}, {"where": "nope = 1"}, {"event": "{}"}, {"dryrun": True}, {"set": [1]},
                     {"id": -1}, {"where": ""}, {"where": " "}, {"set": [{"path": "status", "value": 1}]}):
            assert server.request("POST", PATH, json.dumps(body))[0] == 400, body
        empty = server.cli("dead-letters", "resend", "shop_log", "--where", "", "--set", "status=200")
        assert empty.returncode != 0 and b"empty" in empty.stderr, empty
        same_key = ("--set", "status=200", "--set", "n=9")
        several = server.cli("dead-letters", "resend", "shop_log", *same_key)
        assert several.returncode != 0 and b"DEDUP KEY" in several.stderr, several
        assert resend(server, *same_key, "--where", "id = 0", "--dry-run") == (0, {"stored": 1})
        assert server.sql("SELECT count(*) FROM sys.resent") == [[0]]
        for more in (("--dry-run",), ()):
            assert resend(server, "--set", "status=200", *more) == (0, {"stored": 2, "duplicate": 2})
        assert server.sql("SELECT count(*) FROM sys.resent") == [[4]]


def test_resend_needs_a_writer_of_the_stream():
    with Server(env=keys_variable()) as server:
        ops = Client(server, "ops")
        for stream in ("shop_log", "secret"):
            ops.sql(CREATE.replace("shop_log", stream))
            ops.send(stream, wrong(1))
        body = json.dumps(FIX)
        assert [Client(server, key).ask("POST", PATH, body)[0] for key in ("analyst", "till")] == [403, 403]
        shop = Client(server, "shop_admin")
        assert shop.ask("POST", PATH.replace("shop_log", "secret"), body)[0] == 404
        assert shop.ask("POST", PATH, json.dumps({"where": "(SELECT count(*) FROM secret_dead_letters)"}))[0] == 400
        assert shop.ask("POST", PATH, body)[0] == ops.ask("POST", PATH.replace("shop_log", "secret"), body)[0] == 200
        assert shop.sql("SELECT stream, id FROM sys.resent") == [["shop_log", 0]]


def test_resend_on_three_nodes_at_once_stores_nothing_twice():
    with Cluster() as cluster:
        cluster.start()
        cluster.leader().sql(CREATE)
        cluster.leader().post("shop_log", wrong(100))
        with ThreadPoolExecutor(3) as threads:
            answers = list(threads.map(lambda node: node.request("POST", PATH, json.dumps(FIX)), cluster.nodes))
        assert [status for status, _, _ in answers] == [200] * 3, answers
        stored = [e["id"] for _, _, body in answers for e in json.loads(body)["letters"] if e["outcome"] == "stored"]
        assert sorted(stored) == list(range(100))
        for node in cluster.nodes:
            assert node.sql("SELECT count(*), (SELECT count(*) FROM sys.resent) FROM shop_log") == [[100, 100]]


def test_resend_and_erase_on_three_nodes_reach_only_the_streams_of_a_limited_key():
    with Cluster(env=keys_variable(), headers={"Authorization": "Bearer ops"}) as cluster:
        cluster.start()
        leader, follower, other = cluster.roles()
        for stream in ("shop_log", "secret"):
            leader.sql(CREATE.replace("shop_log", stream))
            leader.post(stream, wrong(4) + '{"n":1,"status":200}')
        body = json.dumps({**FIX, "where": "id < 2"})
        for node in cluster.nodes:
            shop, reader = Client(node, "shop_admin"), Client(node, "shop_reader")
            assert shop.ask("POST", PATH.replace("shop_log", "secret"), body)[0] == 404
            assert shop.attempt("DELETE FROM secret WHERE n = 1")[0] == 404
            assert shop.attempt("DELETE FROM secret_dead_letters WHERE id = 1")[0] == 404
            assert reader.ask("POST", PATH, body)[0] == reader.attempt("DELETE FROM shop_log WHERE n = 1")[0] == 403
        assert Client(follower, "shop_admin").ask("POST", PATH, body)[0] == 200
        assert Client(other, "shop_admin").sql("SELECT n FROM shop_log ORDER BY n") == [[0], [1], [1]]
        Client(other, "shop_admin").sql("DELETE FROM shop_log WHERE n = 1")
        Client(follower, "shop_admin").sql("DELETE FROM shop_log_dead_letters WHERE id = 3")
        # Neither the erased event nor the erased dead letter comes back with the rest.
        assert Client(leader, "shop_admin").ask("POST", PATH, json.dumps(FIX))[0] == 200
        for node in cluster.nodes:
            shop = Client(node, "shop_admin")
            assert shop.sql("SELECT n FROM shop_log ORDER BY n") == [[0], [2]]
            assert shop.sql("SELECT id FROM shop_log_dead_letters ORDER BY id") == [[0], [2]]
            assert node.sql("SELECT count(*), (SELECT count(*) FROM secret_dead_letters) FROM secret") == [[1, 4]]


def test_resend_keeps_the_key_and_the_headers_of_a_record():
    with KafkaServer() as server:
        server.sql("CREATE STREAM shop_log (who TEXT FROM KEY NOT NULL, status INTEGER NOT NULL)")
        assert produce(server.kafka, "shop_log", batch([(b"ann", b'{"status":"OK"}'), (b"bob", b"{")]))[0] == 0
        assert resend(server, "--set", "status=200", "--dry-run")[1] == {"stored": 1, "invalid": 1}
        assert resend(server, "--set", "status=200")[1] == {"stored": 1, "invalid": 1}
        assert resend(server, "--set", "status=200")[1] == {"invalid": 1}
        assert server.sql("SELECT who, status, _headers FROM shop_log") == [["ann", 200, [["h", "7"]]]]
