"""`weir archive undo` takes the last removal or refuses, knows all readers, and works under a running sender."""
import concurrent.futures
import contextlib
import json
import os
import pty
import random
import re
import subprocess
import threading

import pytest

from support.archives import Vault, wait_for_state
from support.harness import PATIENCE, Server, wait_for
from support.kafka import batch, delete_records, produce, retried
from support.kafka_port import Wire, kafka_address
from support.keys import Client, keys_variable
from support.networks import Listener
from support.postgres import PostgresServer, connect
from support.services import Service
from support.targets import becomes, settings
from support.three_nodes import Cluster
from support.undoing import START, Gate, assert_sound, run, send

WITH_KAFKA = {"WEIR_KAFKA_LISTEN": "127.0.0.1:0"}
CUSTOMERS = ["CREATE TABLE customers (id INTEGER PRIMARY KEY)",
             "INSERT INTO customers VALUES (1), (2), (3), (4), (5), (6)", "DELETE FROM customers WHERE id = 1"]


def kafka_of(server):
    with open(server.log.name) as log:
        return kafka_address(log.read())


def ids(server):
    return [one for one, in server.sql("SELECT id FROM customers ORDER BY id")]


class Relation:
    """A stream or a table with a view, beside a model of its rows. `remove` returns what the undo has to name."""

    def __init__(self, server, session, chance, name, is_table):
        self.server, self.session, self.chance, self.name, self.is_table = server, session, chance, name, is_table
        self.kind, self.kafka = "TABLE" if is_table else "STREAM", kafka_of(server)
        self.rows, self.count = {}, 0
        key = "FROM KEY PRIMARY KEY" if name.endswith("tombstone") else "PRIMARY KEY" if is_table else ""
        self.ports = ["kafka"] if "FROM" in key else ["http", "kafka", "postgres"]
        run(server, f"CREATE {self.kind} {name} (id TEXT {key}, n INTEGER, spare TEXT) PARTITIONS 1")
        if is_table:
            server.sql(f"CREATE MATERIALIZED VIEW {name}_sum AS SELECT sum(n) AS n FROM {name}")

    def write(self, count, keys=()):
        self.count += count
        rows = {f"k{n}": n for n in range(self.count - count, self.count)} | dict.fromkeys(keys, 100 + self.count)
        events = {key: json.dumps({"id": key, "n": n}) for key, n in rows.items()}
        port = self.chance.choice(self.ports)
        if port == "http":
            send(self.server, self.name, events.values())
        elif port == "kafka":
            Wire(self.kafka).metadata(self.name, create=True)
            self.produce([(key.encode(), event.encode()) for key, event in events.items()])
        else:
            verb = "INSERT OR REPLACE" if self.is_table else "INSERT"
            self.session.execute(f"{verb} INTO {self.name} (id, n) VALUES {', '.join(map(repr, rows.items()))}")
        self.rows |= rows
        return rows

    def produce(self, records):
        assert retried(lambda: produce(self.kafka, self.name, batch(records)))[0] == 0

    def remove(self, way):
        name, keys = self.name, self.chance.sample(sorted(self.rows), 2)
        delete, named = f"DELETE FROM {name} WHERE id IN {tuple(keys)}", "DELETE FROM"
        self.last_delete = delete
        if way in ("erase", "keep_history", "returning"):
            self.server.sql(delete + {"erase": "", "keep_history": " KEEP HISTORY", "returning": " RETURNING n"}[way])
        elif way in ("postgres", "transaction"):
            self.session.execute(f"BEGIN; {delete}; COMMIT" if way == "transaction" else delete)
        elif way in ("truncate", "truncate_in_transaction"):
            keys, named = list(self.rows), f"TRUNCATE {name}"
            self.session.execute(named if way == "truncate" else f"BEGIN; {named}; COMMIT")
        elif way == "event":
            named = "the deletion of 2 rows"
            send(self.server, name, [json.dumps({"id": key, "_deleted": True}) for key in keys])
        elif way == "tombstone":
            named = "the deletion of 2 rows"
            self.produce([(key.encode(), None) for key in keys])
        elif way == "delete_records":
            oldest = self.server.sql(f"SELECT id, _offset FROM {name} ORDER BY _offset LIMIT 2")
            keys, named = [key for key, _ in oldest], "DeleteRecords"
            assert delete_records(self.kafka, name, oldest[-1][1] + 1)[1] == 0
        elif way in ("column", "retain", "max"):
            action = {"column": "DROP COLUMN spare", "retain": "SET RETAIN 1h", "max": "SET RETAIN 7d MAX 1GB"}[way]
            keys, named = [], f"ALTER {self.kind} {name} {action}"
            self.chance.choice([self.server.sql, self.session.execute])(named)
        else:
            keys, named = list(self.rows), f"DROP {self.kind} {name}"
            self.ports = [self.chance.choice(["http", "kafka"])]
            if way == "delete_topic":
                assert Wire(self.kafka).delete(name) == 0
            else:
                self.chance.choice([self.server.sql, self.session.execute])(named + " CASCADE")
        self.rows = {key: n for key, n in self.rows.items() if key not in keys}
        return named

    def blur(self, way):
        """Sends a statement after which the last removal is in doubt. Returns what the undo has to say."""
        if way == "update":
            update = self.chance.choice(["UPDATE", "update"]) + f" {self.name} SET spare = 'x'"
            self.chance.choice([self.server.sql, self.session.execute, self.in_transaction])(update)
            return "an UPDATE has followed"
        delete = self.last_delete if way == "repeat" else f"DELETE FROM {self.name} WHERE id = 'none'"
        send_it = self.chance.choice([self.server.sql, self.in_transaction][:1 + self.is_table])
        send_it(delete + self.chance.choice(["", " KEEP HISTORY"][:1 + self.is_table]))
        return "has removed nothing"

    def in_transaction(self, statement):
        self.session.execute(f"BEGIN; {statement}; COMMIT")

    def assert_has(self, rows):
        assert self.server.sql(f"SELECT id, n FROM {self.name} ORDER BY id") == sorted(map(list, rows.items()))
        if self.is_table:
            assert self.server.sql(f"SELECT n FROM {self.name}_sum") == [[sum(rows.values())]]


@pytest.mark.costly
def test_undo_of_generated_removals_on_every_port():
    chance = random.Random(int(os.environ.get("SEED", 1)))
    of_some = {True: ["erase", "keep_history", "returning", "postgres", "transaction", "event"],
               False: ["erase", "postgres", "delete_records"]}
    others = {True: ["tombstone", "truncate", "truncate_in_transaction", "column", "drop"],
              False: ["column", "retain", "max", "drop", "delete_topic"]}
    cases = [(is_table, way) for is_table in (True, False) for way in of_some[is_table] + others[is_table]]
    with Vault() as vault, PostgresServer(env=vault.env | WITH_KAFKA) as server, connect(server.postgres) as session:
        wait_for_state(server, "running")
        for is_table, way in chance.sample(cases, len(cases)):
            one = Relation(server, session, chance, f"{'t' if is_table else 's'}_{way}", is_table)
            one.write(6)
            for _ in range(chance.randint(1, 2)):
                one.remove(chance.choice(["erase", way] if way == "tombstone" else of_some[is_table]))
                one.write(2)
            before = dict(one.rows)
            named = one.remove(way)
            # The undo of an erasure refuses if a row was replaced after it.
            replaces = is_table and way not in ("erase", "postgres", "truncate")
            later = one.write(2, chance.sample(sorted(before), 1) if replaces else ())
            is_refused = way in ("column", "retain", "max")
            # A stream's undo warns that it makes the DELETE before it final.
            said, _ = vault.undo(server, one.name, *([] if is_table else ["--yes"]), code=6 if is_refused else 0)
            assert named in said.split("The last removal was at ")[1].splitlines()[0], (one.name, said)
            one.assert_has(one.rows if is_refused else before | later)
        assert "is intact" in vault.run("verify")


@pytest.mark.costly
def test_undo_of_generated_statements_never_guesses():
    chance = random.Random(int(os.environ.get("SEED", 1)))
    cases = [(True, way, blur) for way in ("erase", "keep_history") for blur in ("update", "repeat", "nothing")]
    cases += [(False, "erase", "repeat"), (False, "postgres", "nothing")]
    with Vault() as vault, PostgresServer(env=vault.env | WITH_KAFKA) as server, connect(server.postgres) as session:
        wait_for_state(server, "running")
        for is_table, way, blur in chance.sample(cases, len(cases)):
            one = Relation(server, session, chance, f"{'t' if is_table else 's'}_{way}_{blur}", is_table)
            one.write(6)
            one.remove("erase")
            before = dict(one.rows)
            one.remove(way)
            later = one.write(chance.randint(1, 2))
            doubt = one.blur(blur)
            said, _ = vault.undo(server, one.name, "--yes", code=6)
            assert doubt in said, said
            one.assert_has(one.rows)
            # The first command that is not for an UPDATE undoes the mistake, and not the erasure before it.
            command = re.search(r", 2 (?:row|event)s: DELETE.*\n.* --object \w+ (.*)", said)
            vault.undo(server, one.name, *command.group(1).split(), "--yes")
            one.assert_has(before | later)
        assert vault.rows("update") and "is intact" in vault.run("verify")


def test_undo_does_not_take_a_delete_that_only_erased_history():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1), (2)",
            "DELETE FROM t WHERE id = 1 KEEP HISTORY", "DELETE FROM t WHERE id = 1")
        assert "has removed nothing" in vault.undo(server, "t", code=6)[0]


def test_undo_finds_the_delete_of_a_transaction_that_also_updates():
    with Vault() as vault, PostgresServer(env=vault.env) as server, connect(server.postgres) as session:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)", "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)",
            "DELETE FROM t WHERE id = 3")
        session.execute("BEGIN; DELETE FROM t WHERE id = 1; UPDATE t SET n = 7; COMMIT")
        vault.undo(server, "t")
        assert server.sql("SELECT * FROM t ORDER BY id") == [[1, 0], [2, 7]]


def test_undo_does_not_pass_an_erasure_by_a_transaction_in_silence():
    with Vault() as vault, PostgresServer(env=vault.env) as server, connect(server.postgres) as session:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1), (2), (3)",
            "DELETE FROM t WHERE id = 1 KEEP HISTORY")
        session.execute("BEGIN; DELETE FROM t WHERE id = 2; COMMIT")
        run(server, "CREATE STREAM closes_the_round (n INTEGER)")
        vault.wait_for(server)
        first = min(vault.rows("delete"), key=lambda row: int(str(row["index"]).split(":")[-1]))["index"]
        assert "a later DELETE" in vault.undo(server, "t", "--to", first, "--only", code=6)[0]
        assert server.sql("SELECT * FROM t") == [[3]]
        vault.undo(server, "t")
        assert server.sql("SELECT * FROM t ORDER BY id") == [[2], [3]]


def test_undo_does_not_pass_an_upsert_to_reach_an_erasure():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, n INTEGER)",
            "INSERT INTO t VALUES (1, 'ann', 1), (2, 'bob', 2)", "DELETE FROM t WHERE id = 2",
            "INSERT INTO t (id, n) VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = EXCLUDED.n")
        said, _ = vault.undo(server, "t", code=6)
        assert "ON CONFLICT" in said and "--as t_before" in said, said
        assert server.sql("SELECT * FROM t") == [[1, "ann", 0]]


def undo_at_a_terminal(vault, server, name, code):
    """Returns what the command said."""
    screen, terminal = pty.openpty()
    with subprocess.Popen(vault.undo_words(server, name, "--yes"), stdout=subprocess.DEVNULL, stderr=terminal,
                          env=dict(os.environ, TMPDIR=vault.folder, **vault.env)) as command:
        os.close(terminal)
        said = b""
        with open(screen, "rb", buffering=0) as lines, contextlib.suppress(OSError):  # EIO follows the last byte.
            while piece := lines.read(4096):
                said += piece
    assert command.returncode == code, said
    return said.decode().replace("\r\n", "\n")


def test_undo_in_a_script_refuses_if_rows_were_replaced_after_an_erasure():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)", "INSERT INTO t VALUES (1, 1), (2, 2)",
            "DELETE FROM t WHERE id = 2")
        send(server, "t", ['{"id":1,"n":0}'])
        said = vault.undo(server, "t", "--yes", code=6)[0]
        assert "rows were replaced after the last DELETE; nothing was changed" in said, said
        assert server.sql("SELECT * FROM t") == [[1, 0]]
        vault.undo(server, "t", "--to", re.findall(r"--to (\d+:\d+)", said)[0])
        assert server.sql("SELECT * FROM t ORDER BY id") == [[1, 0], [2, 2]]


def test_undo_does_not_pass_an_import_to_reach_an_erasure():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        for name, how, later, code in (("replaced", "", [1], 6), ("twice", "", [3, 3], 6), ("added", "", [3], 0),
                                       ("kept", " KEEP HISTORY", [1], 0)):
            run(server, f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, n INTEGER)",
                f"INSERT INTO {name} VALUES (1, 1), (2, 2)", f"DELETE FROM {name} WHERE id = 2{how}")
            for key in later:
                send(server, name, [json.dumps({"id": key, "n": 0})])
            said = undo_at_a_terminal(vault, server, name, code)
            assert server.sql(f"SELECT count(*) FROM {name} WHERE id = 2") == [[int(code == 0)]], said
            if code != 0:
                assert "rows were replaced" in said and f"--as {name}_before" in said, said
                command = re.search(r"DELETE.*\n.* --object \w+ (.*)", said.split("These are")[1])
                assert vault.undo(server, name, *command.group(1).split())[1][name][0] == 1
        assert vault.undo(server, "added")[1]["added"][0] == 0


def test_undo_to_a_moment_refuses_if_rows_were_only_replaced():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)")
        moment = send(server, "t", ['{"id":1,"n":1}'])["applied_index"]
        send(server, "t", ['{"id":2,"n":2}'])
        assert vault.undo(server, "t", "--to", moment)[1]["t"][0] == 0
        send(server, "t", ['{"id":1,"n":0}'])
        assert "add --as t_before" in vault.undo(server, "t", "--to", moment, code=6)[0]
        vault.undo(server, "t", "--to", moment, "--as", "t_before")
        server.sql("INSERT OR REPLACE INTO t SELECT * FROM t_before")
        assert server.sql("SELECT * FROM t ORDER BY id") == [[1, 1], [2, 2]]


def test_undo_keeps_the_rows_of_customers_in_a_copy_from_ordinary_readers():
    with Vault() as vault, Server(env=vault.env | keys_variable()) as server:
        ops, analyst = Client(server, "ops"), Client(server, "analyst")
        wait_for_state(ops, "running")
        run(ops, "CREATE STREAM s (org INTEGER) PER CUSTOMER (org)", "INSERT INTO s VALUES (7), (8)", "DROP STREAM s")
        vault.env["WEIR_API_KEY"] = "ops"
        vault.undo(server, "s", "--as", "copy")
        assert "auth.all_customers" in str(analyst.attempt("SELECT * FROM copy"))
        [[access, reason]] = ops.sql("SELECT access, reason FROM sys.customer_access WHERE name = 'copy'")
        assert access == "closed" and "a copy from an undo" in reason, reason
        ops.sql("ALTER STREAM copy SET PER CUSTOMER (org)")
        assert ops.sql("SELECT count(*) FROM copy") == [[2]]


def test_undo_keeps_the_answers_about_customers_from_ordinary_readers():
    with Service(lambda request: {}) as service, Vault() as vault:
        both = vault.env["WEIR_CONNECTIONS"].rstrip()[:-1] + f', hook = {{ url = "{service.url}" }} }}'
        with Server(env=vault.env | keys_variable() | {"WEIR_CONNECTIONS": both}) as server:
            ops, analyst = Client(server, "ops"), Client(server, "analyst")
            wait_for_state(ops, "running")
            run(ops, "CREATE STREAM s (org INTEGER) PER CUSTOMER (org)",
                "CREATE SINK asking FROM s INTO hook RETURNING INTO answers", "INSERT INTO s VALUES (7)")
            wait_for(lambda: ops.sql("SELECT 1 FROM answers"), "the answer")
            run(ops, "DROP STREAM answers", "DROP SINK asking")
            vault.env["WEIR_API_KEY"] = "ops"
            vault.undo(server, "answers")
            assert ops.sql("SELECT count(*) FROM answers") == [[1]]
            assert "auth.all_customers" in str(analyst.attempt("SELECT * FROM answers"))


def test_undo_leaves_an_erased_person_erased():
    with Vault(every="1s") as vault, PostgresServer(env=vault.env) as server, connect(server.postgres) as session:
        wait_for_state(server, "running")
        run(server, *CUSTOMERS)
        with session.transaction():
            session.execute("DELETE FROM customers WHERE id > %s", [3])
        said, _ = vault.undo(server, "customers")
        assert '"id" > ?' in said and ids(server) == [2, 3, 4, 5, 6], said
        assert vault.undo(server, "customers")[1]["customers"][0] == 0

        run(server, *(f"DELETE FROM customers WHERE id = {n} KEEP HISTORY" for n in (2, 3, 4)))
        vault.wait_for(server)
        first = vault.rows("delete")[-3]["index"]
        assert "2 later deletions" in vault.undo(server, "customers", "--to", first, code=6)[0]
        vault.undo(server, "customers", "--to", first, "--only")
        assert ids(server) == [2, 5, 6]
        vault.undo(server, "customers", "--to", first, "--yes")
        assert ids(server) == [2, 3, 4, 5, 6]

        for n in range(120):
            send(server, "customers", [f'{{"id":{100 + n},"_deleted":true}}'])
        assert "has removed nothing" in vault.undo(server, "customers", code=6)[0]
        assert len(vault.objects("marks")) == 1 and len(vault.objects("rows")) < 60 and len(vault.rows("delete")) == 101
        os.remove(vault.objects("rows")[0])
        assert "lacks the marks" in vault.run("verify", code=1)


def test_undo_lists_every_reader_and_stops_for_wrong_values():
    with Vault() as vault, Listener(lambda *_: None) as service:
        vault.env |= settings(vault.folder, vault="file://" + vault.path, out="file://" + vault.folder,
                              api=f"http://127.0.0.1:{service.port}/")
        with Server(env=vault.env | WITH_KAFKA) as server:
            wait_for_state(server, "running")
            run(server, "CREATE STREAM s (id INTEGER, status TEXT) PARTITIONS 1",
                "CREATE TABLE latest AS SELECT id, status FROM s PRIMARY KEY (id)",
                "CREATE MATERIALIZED VIEW counts AS SELECT status, count(*) AS n FROM latest GROUP BY 1",
                "CREATE SINK files FROM s INTO out('copy')", "CREATE SINK ask FROM s INTO api RETURNING INTO answers",
                "CREATE MATERIALIZED VIEW asked AS SELECT count(*) AS n FROM answers", "PAUSE SINK ask",
                "INSERT INTO s VALUES (1, 'placed'), (1, 'shipped')")
            for group, offset in ("billing", 2), ("fresh", 0):
                assert Wire(kafka_of(server)).commit(group, "s", offset) == 0
            server.sql("DELETE FROM s WHERE status = 'placed' KEEP RESULTS")
            said, lines = vault.undo(server, "s", code=6)
            harmed = {"latest", "counts", "files", "ask", "answers", "asked", "billing"}
            assert set(lines) == harmed | {"s", "fresh"} and "go back to old values" in lines["latest"][1]
            assert all(name in said for name in harmed) and "fresh" not in said, said
            assert server.sql("SELECT status FROM s") == server.sql("SELECT status FROM latest") == [["shipped"]]

            # With event times, the newer change wins, unless both have the same time.
            for name, later_ms, code in ("timed", 1, 0), ("tied", 0, 6):
                run(server, f"CREATE STREAM {name} (id INTEGER, status TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1",
                    f"CREATE TABLE {name}_now AS SELECT id, status FROM {name} PRIMARY KEY (id)",
                    f"INSERT INTO {name} VALUES (1, 'placed', {START}), (1, 'shipped', {START + later_ms})",
                    f"DELETE FROM {name} WHERE status = 'placed' KEEP RESULTS")
                vault.undo(server, name, code=code)
                assert server.sql(f"SELECT status FROM {name}_now") == [["shipped"]]


@pytest.mark.hurried
def test_undo_a_shorter_retain_of_a_renamed_stream():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM old (n INTEGER)", "INSERT INTO old VALUES (1)", "ALTER STREAM old SET RETAIN 1s",
            "ALTER STREAM old RENAME TO s")
        becomes(lambda: server.sql("SELECT count(*) FROM s"), [[0]], "the expiry")
        server.sql(vault.undo(server, "s", code=6)[0].split("first run ")[1].split(".")[0])
        vault.undo(server, "s")
        assert server.sql("SELECT n FROM s") == [[1]]


@pytest.mark.costly
def test_undo_a_drop_under_a_running_sender_through_a_follower():
    with Vault() as vault, Cluster(env=vault.env) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.start()
        _, node, other = cluster.roles()
        wait_for_state(node, "running")
        run(node, "CREATE STREAM s (n INTEGER, card TEXT) PARTITIONS 1 RETAIN 90d",
            "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM s")
        stored, stop = [], threading.Event()

        def sender():
            while not stop.wait(0.005):
                status, answer = other.post("s", json.dumps({"n": len(stored), "card": "1234"}))
                assert status in (200, 404, 503), answer
                if status == 200:
                    stored.append([len(stored), "1234"])

        def goes_on():
            wanted = len(stored) + 10
            wait_for(lambda: len(stored) >= wanted or sending.done(), "more events")

        sending = pool.submit(sender)
        try:
            goes_on()
            assert b"creates an undeclared stream" in node.sql_answer("DROP STREAM s CASCADE")[2]
            goes_on()
            assert "what came after the DROP" in vault.undo(node, "s")[1]["s"][1]
            goes_on()
        finally:
            stop.set()
        sending.result()
        assert cluster.same_rows("SELECT n, card FROM s ORDER BY _offset") == stored
        assert cluster.same_rows("SELECT n FROM total") == [[len(stored)]]
        assert node.sql("SELECT name FROM sys.streams") == [["s"]]

        run(node, *CUSTOMERS, "DELETE FROM customers WHERE id > 3 KEEP HISTORY")
        assert "id > ?" in vault.undo(node, "customers")[0] and ids(node) == [2, 3, 4, 5, 6]
        send(node, "customers", ['{"id":2,"_deleted":true}'])
        assert vault.undo(node, "customers")[1]["customers"][0] == 1


def test_undo_cancelled_while_appending_frees_senders_and_loses_nothing():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (n INTEGER)", "INSERT INTO s VALUES (1)", "DROP STREAM s")
        send(server, "s", ['{"n":2}'])
        with Gate(server, lambda piece: b"_dead_letters" in piece and command.kill()) as gate:
            command = subprocess.Popen(vault.undo_words(gate, "s"), stderr=subprocess.DEVNULL,
                                       env=dict(os.environ, TMPDIR=vault.folder, **vault.env))
            assert command.wait(4 * PATIENCE) == -9
        status, answer = server.post("s", '{"n":3}')
        assert status == 503 and "run it again" in answer["detail"]
        assert "s.set-aside-by-undo" in vault.undo(server, "s", "--cancel")[0]
        send(server, "s", ['{"n":3}'])
        assert server.sql("SELECT n FROM s ORDER BY n") == [[1], [2], [3]]
        assert server.sql('SELECT n FROM "s.set-aside-by-undo"') == [[2]]


def test_undo_appends_once_although_it_is_interrupted():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM idle (n INTEGER)", "CREATE STREAM s (n INTEGER) PARTITIONS 2 ON ERROR REJECT")
        assert b"senders" not in server.sql_answer("DROP STREAM idle")[2]
        run(server, "INSERT INTO s VALUES (1)", "DROP STREAM s")
        send(server, "s", ['{"n":2}', '{"n":3}'])
        with Gate(server, lambda piece: b"_dead_letters" in piece and command.kill()) as gate:
            command = subprocess.Popen(vault.undo_words(gate, "s"), stderr=subprocess.DEVNULL,
                                       env=dict(os.environ, TMPDIR=vault.folder, **vault.env))
            assert command.wait(4 * PATIENCE) == -9
        server.kill()
        server.start()
        status, answer = server.post("s", '{"n":4}')
        assert status == 503 and "run it again" in answer["detail"] and server.metric("weir_undos_unfinished") == 1
        vault.undo(server, "s")
        send(server, "s", ['{"n":4}'])
        assert server.sql("SELECT n FROM s ORDER BY n") == [[1], [2], [3], [4]]

        # What the definition rejects is not lost.
        server.sql("DROP STREAM s")
        send(server, "s", ['{"n":"five"}'])
        assert "check it and drop it" in vault.undo(server, "s", code=7)[1]["s"][1]
        assert server.sql('SELECT n FROM "s.set-aside-by-undo"') == [["five"]]
        send(server, "s", ['{"n":6}'])
        assert_sound(server)


def test_undo_needs_an_admin_who_is_not_limited():
    with Vault() as vault, Server(env=vault.env | keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        wait_for_state(ops, "running")
        for name in ("shop_orders", "secret"):
            run(ops, f"CREATE STREAM {name} (id TEXT)", f"INSERT INTO {name} VALUES ('a')", f"DROP STREAM {name}")
        for key, name in (("shop_admin", "shop_orders"), ("shop_admin", "secret"), ("analyst", "shop_orders")):
            vault.env["WEIR_API_KEY"] = key
            for words in ([], ["--dry-run"], ["--cancel"], ["--as", "shop_copy"]):
                said, restored = vault.undo(server, name, *words, code=4)
                assert f"({key})" in said and "DROP" not in said and not restored, said
        assert ops.sql("SELECT name FROM sys.streams") == []
        vault.env["WEIR_API_KEY"] = "ops"
        for name in ("shop_orders", "secret"):
            vault.undo(server, name)
        assert shop.sql("SELECT id FROM shop_orders") == [["a"]]
        for table in ("undos", "changes", "streams"):
            assert "secret" not in str(shop.sql(f"SELECT * FROM sys.{table}")), table


def test_undo_restores_no_definition_that_lacks_the_last_mask():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (card TEXT)", "INSERT INTO s VALUES ('old')")
        before = ":".join(json.loads(server.sql_answer("SELECT 1")[2])["applied_index"].split(":")[:2])
        run(server, "ALTER STREAM s ADD MASK '$.card' AS NULL", "DROP STREAM s")
        assert "last had MASK" in vault.undo(server, "s", "--to", before, code=7)[1]["s"][1]
        assert server.post("s", '{"card": "refused"}')[0] == 503
        vault.undo(server, "s")
        assert server.post("s", '{"card": "new"}')[0] == 200
        assert server.sql("SELECT card FROM s ORDER BY _append_time") == [["old"], [None]]


def test_undo_closes_the_copy_of_a_stream_that_has_become_per_customer():
    with Vault() as vault, Server(env=vault.env) as server:
        wait_for_state(server, "running")
        run(server, "CREATE STREAM s (org INTEGER)", "INSERT INTO s VALUES (8)", "DELETE FROM s WHERE org = 8",
            "ALTER STREAM s SET PER CUSTOMER (org)")
        vault.undo(server, "s", "--as", "earlier")
        assert b"PER CUSTOMER (org) SUSPENDED" in server.request("GET", "/v1/definitions?name=earlier")[2]
