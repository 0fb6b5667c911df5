"""Each event of a signed batch is stored once, although all of them have the id of one delivery."""

import http.client
import http.server
import itertools
import json
import pathlib
import threading

from support.archives import Vault, wait_for_state
from support.harness import Server, counters, wait_for
from support.hooks import KEYS, OPS, STANDARD_SECRET, beacon, deliver, hook_table, public_key, rows, signed

HOOK = {"WEIR_HOOKS": f"{{ h = {hook_table('standard')} }}"}
EVENTS = "CREATE STREAM events (n INTEGER, id TEXT FROM '$._request.webhook_id', DEDUP KEY (id) WITHIN 1h)"


def send_signed(server, body):
    return deliver(server, "h", body.encode(), signed("standard", body.encode()) | {"Batch-Position": "7"})


def numbered(numbers):
    return json.dumps([{"n": n} for n in numbers])


def test_hook_batches_positions_count_in_the_key_and_in_look_ups():
    with Server(env=HOOK) as server:
        server.sql(EVENTS.replace("n INTEGER", "n INTEGER, place INTEGER FROM '$._request.batch_position'"))
        forged = '{"n":0}\n\n{"n":1,"_request":{"batch_position":5000}}\n'
        for body in '{"n":0}', forged, numbered(range(600)), numbered(range(600)), numbered(range(3, 600)):
            assert send_signed(server, body) == 200
        server.stop()  # the ids are in files from here on
        server.start()
        assert send_signed(server, numbered(range(600))) == 200
        assert server.sql("SELECT n, place FROM events WHERE id = 'm1' ORDER BY n") == [[n, n] for n in range(600)]
        server.sql("DELETE FROM events WHERE n = 5 FORGET IDS")
        server.sql("DELETE FROM events WHERE n = 6")
        assert send_signed(server, numbered(range(600))) == 200
        assert server.sql("SELECT n FROM events ORDER BY n") == [[n] for n in range(600) if n != 6]


def test_hook_batches_with_invalid_events_may_lack_any_when_repeated():
    with Server(env=HOOK) as server:
        server.sql(EVENTS.replace("webhook_id", "delivery").replace(
            "n INTEGER", "n INTEGER CHECK (n > 0), seen TIMESTAMP DEFAULT now()"))

        def send(delivery, numbers):
            body = json.dumps([{"n": n, "seen": None} for n in numbers]).encode()
            assert deliver(server, "h", body, signed("standard", body) | {"Delivery": str(delivery)}) == 200

        def stored():
            return server.sql("SELECT id, n FROM events ORDER BY 1, 2")

        batches = [[1, -1, 2, 3], [-1, 1, -2], [1, -1, 1, 1], [-1, *[5] * 600]]
        for delivery, batch in enumerate(batches):
            send(delivery, batch)
        server.kill()
        server.start()
        for delivery, batch in enumerate(batches):
            for size in range(1, 5):
                for kept in itertools.combinations(batch[:4], size):
                    send(delivery, kept)
        everything = sorted([str(delivery), n] for delivery, batch in enumerate(batches) for n in batch)
        assert stored() == [row for row in everything if row[1] > 0]
        for change in "DROP CHECK", "SET CHECK (n <> 1)":  # other events are invalid now
            server.sql("ALTER STREAM events ALTER COLUMN n " + change)
            for delivery, batch in enumerate(batches):
                send(delivery, batch)
            assert stored() == everything


def test_hook_batches_a_new_key_finds_the_positions_of_stored_events():
    with Server(env=HOOK) as server:
        server.sql(EVENTS.replace("KEY (id)", "KEY (n)") + " PARTITIONS 1")
        assert send_signed(server, numbered([1, 1, 2])) == 200
        server.sql("ALTER STREAM events SET DEDUP KEY (id) WITHIN 1h")
        assert send_signed(server, numbered([7, 8, 9])) == 200
        assert server.sql("SELECT n FROM events ORDER BY n") == [[1], [2], [8]]


def test_hook_batches_an_undo_brings_back_one_event_of_a_delivery():
    with Vault() as vault, Server(env=vault.env | HOOK) as server:
        wait_for_state(server, "running")
        server.sql(EVENTS)
        assert send_signed(server, numbered(range(3))) == 200
        server.sql("DELETE FROM events WHERE n > 0 FORGET IDS")
        assert send_signed(server, numbered(range(2))) == 200
        assert vault.undo(server, "events")[1]["events"][0] == 1
        assert send_signed(server, numbered(range(3))) == 200
        assert server.sql("SELECT n FROM events ORDER BY n") == [[0], [1], [2]]


def test_hook_batches_of_public_keys_and_api_keys_have_no_positions():
    with Server(env=KEYS) as server:
        rows(server, "CREATE STREAM visits (ip TEXT FROM '$._request.address', DEDUP KEY (ip) WITHIN 1h) MIN 1d")
        assert beacon(server, public_key(server), '[{}, {"_request":{"batch_position":1}}]')[0] == 200
        assert server.post("visits", '{"_request":{"address":"a"}}\n' * 2, headers=OPS)[0] == 200
        assert rows(server, "SELECT ip FROM visits ORDER BY 1") == [["127.0.0.1"], ["a"]]


class Relay(http.server.ThreadingHTTPServer):
    """Passes requests to the receiver's present port. It can lose the answers, so that a batch stays in doubt."""

    def __init__(self, receiver):
        super().__init__(("127.0.0.1", 0), RelayedRequest)
        self.receiver, self.loses_answers = receiver, False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class RelayedRequest(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            status = self.server.receiver.request("POST", self.path, body, dict(self.headers), timeout=10)[0]
            if not self.server.loses_answers:
                self.wfile.write(b"HTTP/1.1 %d Relayed\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % status)
        except (OSError, http.client.HTTPException):
            pass  # one side was killed


def test_hook_batches_of_our_own_sink_are_stored_once_through_kills():
    with Server(env=HOOK) as receiver, Relay(receiver) as relay:
        url = f"http://127.0.0.1:{relay.server_port}/v1/hooks/h"
        secret = pathlib.Path(receiver.data, "secret")
        secret.touch(0o600)
        secret.write_text(STANDARD_SECRET)
        connections = f'{{ there = {{ url = "{url}", secret_file = "{secret}" }} }}'
        with Server(env={"WEIR_CONNECTIONS": connections}) as sender:
            receiver.sql(EVENTS)
            sender.sql("CREATE STREAM sent (n INTEGER)")
            sender.sql("CREATE SINK out FROM sent INTO there")

            def wait_for_events(count):
                wait_for(lambda: receiver.sql("SELECT count(DISTINCT n) FROM events") == [[count]], "the events")

            for first, killed in zip(range(0, 1000, 200), (sender, receiver, sender, receiver, sender), strict=True):
                wait_for(lambda: sender.sql("SELECT lag FROM sys.sinks") == [[0]], "the last answer")
                relay.loses_answers = True
                assert sender.post("sent", numbered(range(first, first + 100)), "application/json")[0] == 200
                wait_for_events(first + 100)
                # The repeated batch must not gain these events, and lacks the deleted ones.
                assert sender.post("sent", numbered(range(first + 100, first + 200)), "application/json")[0] == 200
                if first == 400:
                    sender.sql("DELETE FROM sent WHERE n IN (400, 450, 499)")
                killed.kill()
                relay.loses_answers = False
                killed.start()
                wait_for_events(first + 200)
            assert receiver.sql("SELECT n FROM events ORDER BY n") == [[n] for n in range(1000)]
            assert counters(receiver, "events")["duplicate"] >= 400
