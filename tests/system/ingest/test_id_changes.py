"""SET DEDUP KEY and DELETE ... FORGET IDS."""
import glob
import json
import os
import threading

from support.evolving import doctor, warnings_of
from support.harness import Server, wait_for, wait_live
from support.kafka_port import KafkaServer, kcat
from support.keys import Client, keys_variable
from support.postgres import PostgresServer, connect
from support.statements import refusal
from support.three_nodes import Cluster

ORDERS = "CREATE STREAM s (shop TEXT, id INTEGER, serial INTEGER, DEDUP KEY (serial) WITHIN 1d) PARTITIONS 2"


def orders(ids, first_serial=0, shop="a"):
    return "\n".join(json.dumps({"shop": shop, "id": n, "serial": first_serial + n}) for n in ids)


def counts(server, body):
    """Sends the events until they are taken, and returns how many were accepted and how many were duplicates."""
    answers = []

    def is_taken():
        answers.append(server.post("s", body))
        assert answers[-1][0] in (200, 503), answers[-1]
        return answers[-1][0] == 200
    wait_for(is_taken, "the stream takes events")
    return answers[-1][1]["accepted"], answers[-1][1]["duplicates"]


def test_ids_a_new_key_knows_the_stored_events():
    with Server() as server:
        server.sql(ORDERS)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT shop, count(*) AS n FROM s GROUP BY shop")
        assert counts(server, orders(range(400))) == (400, 0)
        doctor(server)  # their ids are in files now
        assert counts(server, orders(range(390, 410), 1000)) == (20, 0)
        assert "has no BY" in warnings_of(server, "ALTER STREAM s SET DEDUP KEY (shop, id) WITHIN 1h")
        assert server.post("s", orders(range(411), 2000))[1]["accepted"] == 1  # the statement has waited
        assert counts(server, orders(range(5), shop="b")) == (5, 0)
        for restart in server.kill, server.stop:
            restart()
            server.start()
            assert counts(server, orders(range(411), 3000) + "\n" + orders(range(5), shop="b")) == (0, 416)
            for shop, number, found in ("a", 395, 2), ("a", 410, 1), ("b", 1, 1):
                assert server.sql(f"SELECT count(*) FROM s WHERE shop = '{shop}' AND id = {number}") == [[found]]
        assert server.sql("SELECT * FROM v ORDER BY shop") == [["a", 421], ["b", 5]]
        server.sql("ALTER STREAM s SET DEDUP KEY (id) WITHIN 1h FROM NOW")
        assert counts(server, orders([1, 1])) == (1, 1)
        assert server.metric("weir_dedup_changes_waiting") == 0
        doctor(server)


def test_ids_a_rebuilt_file_hides_no_event_behind_one_from_before_the_key():
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER) PARTITIONS 1 RETAIN 30d")
        assert counts(server, orders(range(400))) == (400, 0)
        server.sql("ALTER STREAM s SET DEDUP KEY (id) WITHIN 30d FROM NOW")
        assert counts(server, orders(range(400))) == (400, 0)
        server.stop()
        runs = glob.glob(server.data + "/d/shards/0/streams/*/dedup/*.dd")
        assert runs
        for run in runs:
            os.truncate(run, 10)
        server.start()
        assert counts(server, orders(range(400))) == (0, 400)
        server.stop()
        server.start()
        assert server.sql("SELECT _offset FROM s WHERE id = 7 ORDER BY 1") == [[7], [407]]


def test_ids_forgotten_events_can_be_sent_again():
    with Server() as server:
        server.sql(ORDERS)
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM s")
        counts(server, orders(range(400)))
        doctor(server)
        counts(server, orders(range(400, 450)))
        server.sql("DELETE FROM s WHERE id = 7 KEEP RESULTS")
        server.sql("EXPLAIN DELETE FROM s WHERE id = 8 CASCADE FORGET IDS")
        notes = {row[0]: row[3] for row
                 in server.sql("DELETE FROM s WHERE id >= 300 AND id % 2 = 0 KEEP RESULTS FORGET IDS")}
        assert "ALTER MATERIALIZED VIEW v REBUILD" in notes["v"], notes
        assert counts(server, orders(range(380))) == (40, 340)
        server.kill()
        server.start()
        assert counts(server, orders(range(450))) == (35, 415)
        doctor(server)
        assert counts(server, orders(range(450))) == (0, 450)
        assert server.sql("SELECT count(*) FROM s WHERE serial = 302") == [[1]]
        assert "no id is forgotten" in warnings_of(server, "DELETE FROM s WHERE id = 7 FORGET IDS")
        server.sql("DELETE FROM s WHERE id = 9 KEEP RESULTS")
        server.sql("ALTER STREAM s SET DEDUP KEY (id) WITHIN 1d")
        assert counts(server, orders(range(450))) == (2, 448)  # a new key does not know deleted events


def test_ids_what_cannot_get_a_key_is_refused():
    with Server(env=keys_variable()) as server:
        ops = Client(server, "ops")

        def says(statement, status, why):
            got, said = ops.attempt(statement)[:2]
            assert got == status and why in str(said), (statement, got, said)
        ops.sql("CREATE STREAM shop_s (id TEXT, mail TEXT, c TEXT DEFAULT 'c', d DECIMAL(9, 2)) "
                "RETAIN 7d MASK ('$.mail' AS HASH)")
        ops.sql("CREATE STREAM derived AS SELECT id, d FROM shop_s")
        ops.sql("CREATE STREAM topic (id TEXT) WITH ('cleanup.policy' = 'compact')")
        ops.sql("CREATE TABLE t (id TEXT PRIMARY KEY)")
        for name, key, status, why in [("shop_s", "mail", 409, "MASK"), ("shop_s", "c", 400, "DEFAULT"),
                                       ("shop_s", "id, id", 400, "twice"), ("shop_s", "d", 409, "derived reads"),
                                       ("derived", "id", 409, "SELECT"), ("topic", "id", 409, "compacted"),
                                       ("t", "id", 409, "PRIMARY KEY")]:
            says(f"ALTER STREAM {name} SET DEDUP KEY ({key}) WITHIN 1h", status, why)
        says("ALTER STREAM shop_s SET DEDUP KEY (id) WITHIN 8d", 400, "RETAIN")
        for name in "shop_s", "t":
            says(f"DELETE FROM {name} WHERE id = 'a' FORGET IDS", 400, "has no DEDUP KEY")
        assert Client(server, "shop_admin").attempt("ALTER STREAM topic SET DEDUP KEY (id) WITHIN 1h")[0] == 404


def test_ids_change_on_the_postgres_port():
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (id INTEGER, ids TEXT)")
        session.execute("INSERT INTO s VALUES (1, 'a'), (2, 'b')")
        session.execute('ALTER STREAM s SET DEDUP KEY ("id") WITHIN 1h')
        assert session.execute("DELETE FROM s WHERE ids = 'b' CASCADE FORGET IDS").rowcount == 1
        session.execute("INSERT INTO s VALUES (1, 'again'), (2, 'again')")
        assert session.execute("SELECT * FROM s ORDER BY id").fetchall() == [(1, "a"), (2, "again")]
        assert "SET DEDUP KEY" in refusal(server, "ALTER STREAM s DROP id")


def test_ids_change_under_kafka_clients_and_extra_places_are_logged():
    with KafkaServer() as server:
        def produce(*amounts):
            path = server.data + "/lines"
            with open(path, "w") as file:
                file.writelines(f'{{"amount":{amount}}}\n' for amount in amounts)
            kcat(server.kafka, "-P", "-t", "s", "-l", path)
        server.sql("CREATE STREAM s (amount DECIMAL(10, 2)) PARTITIONS 1")
        produce("1.5", "1.5")
        server.sql("ALTER STREAM s SET DEDUP KEY (amount) WITHIN 1h")
        produce("1.50", "1.005")
        assert kcat(server.kafka, "-C", "-t", "s", "-e", "-f", "%o %s\n").splitlines()[2:] == [b'2 {"amount":1.005}']

        def is_logged():
            with open(server.log.name) as log:
                return any("decimal_digits" in line and "kept them all" in line for line in log)
        wait_for(is_logged, "the warning in the log")


def test_ids_a_new_decimal_key_says_that_it_does_not_round():
    with Server() as server:
        said = ("column amount is a key, so it does not round to the scale of DECIMAL(10, 2). "
                "A value with more places keeps them all")
        assert warnings_of(server, "CREATE STREAM s (amount DECIMAL(10, 2), DEDUP KEY (amount) WITHIN 1h)") == said
        assert warnings_of(server, "CREATE TABLE t (amount DECIMAL(10, 2) PRIMARY KEY)") == said
        assert warnings_of(server, "CREATE TABLE whole (id NUMERIC(10) PRIMARY KEY, amount DECIMAL(10, 2))") == ""


def test_ids_change_on_three_nodes_while_a_sender_goes_on():
    with Cluster() as cluster:
        cluster.start()
        first = cluster.leader()
        through, away = cluster.others(first)
        first.sql(ORDERS)
        first.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM s")
        wait_live(through, "v")
        counts(first, orders(range(400)))
        away.stop()
        sent, done = [], threading.Event()

        def sender():
            while not done.is_set() or len(sent) < 3:
                sent.append(counts(through, orders(range(400 + len(sent), 402 + len(sent)))))
        thread = threading.Thread(target=sender)
        thread.start()
        try:
            through.sql("ALTER STREAM s SET DEDUP KEY (shop, id) WITHIN 1d")
        finally:
            done.set()
            thread.join()
        assert sent == [(2, 0)] + [(1, 1)] * (len(sent) - 1), sent
        total = 401 + len(sent)
        away.start()
        through.sql("DELETE FROM s WHERE id < 100 KEEP RESULTS FORGET IDS")
        first.kill()
        cluster.leader([through, away])
        assert counts(through, orders(range(total), 5000)) == (100, total - 100)
        first.start()
        cluster.wait_until_whole()
        for node in first, away:
            cluster.make_leader(node)
            assert counts(node, orders(range(total), 9000)) == (0, total)
        assert cluster.same_rows("SELECT count(*), count(DISTINCT id), (SELECT n FROM v) FROM s ALLOW STALE") == \
            [[total, total, total + 100]]
