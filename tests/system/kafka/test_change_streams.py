"""CREATE STREAM ... AS CHANGES OF: a real consumer that folds the records has exactly the rows of the source."""
import json
import random
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from support.applying import applies, edited, matches_its_definitions, refuses
from support.archives import Vault, wait_for_state
from support.calendars import DAY, Calendar
from support.customers import access, answer, token_of
from support.deletions import ANN, ERASE, ORDERS, TOTALS, check_doctor, files_with, order, send, wait_until_done
from support.harness import FORMAT, PATIENCE, Server, wait_for
from support.kafka import confluent_kafka
from support.kafka_port import KafkaServer, Wire, kafka_address
from support.serving import KEYS, ask, sql
from support.statements import refusal, settled
from support.targets import PostgresTarget, Receiver, becomes, settings
from support.three_nodes import Cluster

CHANGES = "CREATE STREAM s AS CHANGES OF v"
NO_COMPACTION = "ALTER STREAM s SET ('min.compaction.lag.ms' = '3600000')"


class Fold:
    """What a consumer has made of a topic. It goes on where it stopped, and checks that each record is news."""

    def __init__(self, address: Callable[[], str], topic: str = "s") -> None:
        self.address, self.topic = address, topic
        self.rows: dict[bytes, Any] = {}
        self.offset = 0

    def consumer(self, **more: Any) -> Any:
        return confluent_kafka().Consumer({"bootstrap.servers": self.address(), "group.id": "fold", "check.crcs": True,
                                           "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20, **more})

    def take(self, record: Any) -> tuple[Any, Any]:
        key, row = json.loads(record.key()), record.value() and json.loads(record.value())
        assert record.offset() >= self.offset
        self.offset = record.offset() + 1
        if row is None:
            self.rows.pop(record.key(), None)
        else:
            assert key.items() - {("_row", key.get("_row"))} <= row.items(), (key, row)
            self.rows[record.key()] = row
        return key, row

    def read(self) -> list[tuple[Any, Any]]:
        """Returns the new records."""
        kafka, records = confluent_kafka(), []
        consumer = self.consumer(**{"enable.auto.commit": False, "enable.partition.eof": True})
        consumer.assign([kafka.TopicPartition(self.topic, 0, self.offset)])
        while not (record := consumer.poll(PATIENCE)).error():
            records.append(self.take(record))
        assert record.error().code() == kafka.KafkaError._PARTITION_EOF, record.error()
        consumer.close()
        return records

    def values(self) -> list[str]:
        return sorted(json.dumps(row, sort_keys=True) for row in list(self.rows.values()))

    def check(self, server: Any, source: str = "v") -> list[tuple[Any, Any]]:
        """Reads on, and compares. Returns the new records, of which none may repeat what the consumer had."""
        want, had = rows_of(server, source), dict(self.rows)
        records = self.read()
        assert self.values() == want
        for key, row in records:
            name = json.dumps(key, separators=(",", ":")).encode()
            assert had.pop(name, None) != row, (key, row)
            if row is not None:
                had[name] = row
        return records


def rows_of(server: Any, source: str) -> list[str]:
    body = json.loads(server.sql_answer(f"SELECT * FROM {source}")[2])
    names = [column["name"] for column in body["columns"]]
    return sorted(json.dumps(dict(zip(names, row)), sort_keys=True) for row in body["rows"])


def notes(server: Any, statement: str) -> dict[str, Any]:
    return {name: (count, note) for name, _, count, note in server.sql(statement)}


def test_a_fold_of_the_changes_equals_the_view_through_kills_a_repair_and_replacements() -> None:
    view = "MATERIALIZED VIEW v AS SELECT customer, sum(n) AS n{} FROM orders GROUP BY customer HAVING sum(n) < {}"
    with KafkaServer() as server:
        server.sql(ORDERS)
        server.sql("CREATE " + view.format("", 300))
        send(server, "orders", map(order, range(1, 20)))
        server.sql(CHANGES)
        fold = Fold(lambda: server.kafka)
        assert len(fold.check(server)) == 4
        for first in 20, 35:
            send(server, "orders", map(order, range(first, first + 15)))
            fold.check(server)
            server.kill()
            server.start()
            assert fold.check(server) == []
        assert [row["customer"] for row in fold.rows.values()] == [ANN]  # the others have left with a tombstone

        server.sql("CREATE OR REPLACE " + view.format("", 1000))
        settled(server)
        assert [key["customer"] for key, _ in fold.check(server)] == ["c0", "c1", "c2"]
        assert notes(server, "DELETE FROM orders WHERE id = 4 REBUILD")["s"] == (None, "it gets the rows that change")
        assert [key for key, _ in fold.check(server)] == [{"customer": "c1"}]
        server.sql("ALTER MATERIALIZED VIEW v REBUILD")
        settled(server)
        assert fold.check(server) == []
        server.sql("CREATE OR REPLACE " + view.format(", count(*) AS orders", 1000))
        settled(server)
        server.kill()
        server.start()
        assert len(fold.check(server)) == 4
        assert server.sql("SELECT count(orders) FROM s") == [[4]]

        server.sql("ALTER STREAM s COMPACT")
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[4]], "the compaction")
        Fold(lambda: server.kafka).check(server)
        check_doctor(server)


SOURCES = {
    "totals": "SELECT customer, sum(n) AS n FROM orders GROUP BY customer HAVING count(*) % 3 > 0",
    "hours": "SELECT window_start, customer, avg(n) AS n FROM TUMBLE(orders, 1h) GROUP BY window_start, customer",
    "everything": "SELECT count(*) AS orders, max(ts) AS last FROM orders",
    "top": "SELECT customer, sum(n) AS n FROM orders GROUP BY customer ORDER BY 2 DESC, 1 LIMIT 2",
    "named": "SELECT t.customer, t.n, p.tier FROM totals t LEFT JOIN people p ON p.name = t.customer",
    "pairs": "SELECT p.name, q.name AS other FROM people p FULL JOIN people q ON p.tier = q.tier + 1",
    "united": "SELECT name FROM people UNION ALL SELECT customer FROM hours",
    "largest": "SELECT customer, n FROM orders ORDER BY n DESC LIMIT 3",
    "tiers": "SELECT tier, count(*) AS people FROM people GROUP BY tier"}


@pytest.mark.costly
def test_three_nodes_write_the_same_changes_of_each_kind_of_source_while_nodes_are_killed() -> None:
    rng = random.Random(7)
    with Cluster() as cluster:
        for node in cluster.nodes:
            node.extra = ["--kafka", "127.0.0.1:0"]
        cluster.start()
        wait_for(lambda: cluster.nodes[0].sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the raise")
        leader = cluster.leader()
        leader.sql(ORDERS)
        leader.sql("CREATE TABLE people (name TEXT PRIMARY KEY, tier INTEGER)")
        for name, query in SOURCES.items():
            leader.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        send(leader, "orders", map(order, range(20)))
        folds = {name: Fold(lambda: kafka_address(cluster.leader().output()), name + "_changes")
                 for name in (*SOURCES, "people")}
        for name in folds:
            leader.sql(f"CREATE STREAM {name}_changes AS CHANGES OF {name}")
        steps = ["DELETE FROM orders WHERE id IN (3, 21) REBUILD",
                 "ALTER TABLE people ADD COLUMN age INTEGER DEFAULT 5",
                 "CREATE OR REPLACE MATERIALIZED VIEW totals AS " + SOURCES["totals"].replace("% 3", "% 4")]
        for turn, step in enumerate(steps, 1):
            leader = cluster.leader()
            for first in range(20 * turn, 20 * turn + 20, 5):
                wait_for(lambda first=first: "accepted" in send(leader, "orders", map(order, range(first, first + 5))),
                         "the ids are ready")
                send(leader, "people", [{"name": f"c{rng.randrange(3)}", "tier": rng.randrange(3),
                                         "_deleted": rng.random() < 0.2}])
            leader.sql(step)
            settled(leader)
            cluster.roles()[turn % 2].kill()
            cluster.start()
            for name, fold in folds.items():
                cluster.same_rows(f"SELECT _offset, _append_time, _key, _value FROM {name}_changes ORDER BY 1")
                fold.check(cluster.leader(), name)


class LiveFold(Fold):
    """A member of a group, which reads and commits in the background."""

    def __enter__(self) -> "LiveFold":
        self.stops = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()
        return self

    def __exit__(self, *_: Any) -> None:
        self.stops.set()
        self.thread.join()

    def run(self) -> None:
        consumer = self.consumer(**{"auto.commit.interval.ms": 100})
        consumer.subscribe([self.topic])
        while not self.stops.is_set():
            if (record := consumer.poll(0.05)) is not None and not record.error():
                self.take(record)
        consumer.close()

    def reaches(self, server: Any, source: str = "v") -> None:
        want = rows_of(server, source)
        wait_for(lambda: self.values() == want, f"the consumer has the rows of {source}")


def erase(server: Any, statement: str) -> dict[str, Any]:
    """On a busy machine the readers may need longer than one DELETE waits."""
    answers: list[dict[str, Any]] = []

    def is_done() -> bool:
        answers.append(notes(server, statement))
        return not any("tombstones" in (note or "") for _, note in answers[-1].values())
    wait_for(is_done, "the readers pass the tombstones")
    wait_until_done(server)
    return answers[0]


@pytest.mark.costly
def test_an_erasure_reaches_a_consumer_and_leaves_the_person_in_no_file_of_the_stream() -> None:
    with KafkaServer() as server:
        for statement in (ORDERS, TOTALS.format("v"), CHANGES, NO_COMPACTION,
                          "CREATE STREAM amounts AS SELECT n FROM s", "CREATE TABLE copy FROM TOPIC s"):
            server.sql(statement)
        for first in 1, 11, 21:
            send(server, "orders", map(order, range(first, first + 10)))
        with LiveFold(lambda: server.kafka) as fold:
            fold.reaches(server)
            wait_for(lambda: server.sql("SELECT lag FROM sys.group_offsets") == [[0]], "the commit")
            assert notes(server, "EXPLAIN " + ERASE)["s"] == (3, None)
            erase(server, ERASE)
            fold.reaches(server)
        assert len(fold.rows) == 3 and not files_with(server)
        assert server.sql("SELECT (SELECT count(*) FROM s), (SELECT count(*) FROM amounts), count(*) FROM copy") == [
            [9, 9, 3]]
        Fold(lambda: server.kafka).check(server)


@pytest.mark.costly
def test_an_erasure_by_value_takes_the_history_of_its_rows_and_spares_the_rows_that_stay() -> None:
    with KafkaServer() as server:
        for statement in ("CREATE TABLE v (id INTEGER PRIMARY KEY, email TEXT, note TEXT)", CHANGES, NO_COMPACTION,
                          "CREATE MATERIALIZED VIEW notes AS SELECT id, note FROM v",
                          "CREATE STREAM note_changes AS CHANGES OF notes"):
            server.sql(statement)
        for row in ((1, "first.q7@example.com", "private.q7"), (1, ANN, "private.q7"), (2, ANN, "b"), (2, "bob", "b"),
                    (3, "cy", "c"), (3, "cy", "d")):
            send(server, "v", [dict(zip(("id", "email", "note"), row))])
        answer = erase(server, f"DELETE FROM v WHERE email = '{ANN}' CASCADE")
        assert answer["s"] == (4, "not reached: the last records of 1 rows that stay")
        assert not files_with(server, ".q7")
        assert server.sql("SELECT id, note FROM s ORDER BY _offset") == [[2, "b"], [3, "c"], [3, "d"]]
        Fold(lambda: server.kafka).check(server)
        Fold(lambda: server.kafka, "note_changes").check(server, "notes")


@pytest.mark.costly
def test_an_erasure_finds_earlier_values_in_the_changes_of_views_that_it_does_not_follow() -> None:
    with Server() as server:
        for statement in (ORDERS, "CREATE MATERIALIZED VIEW v AS SELECT last(customer) AS customer FROM orders",
                          CHANGES, NO_COMPACTION, TOTALS.format("r") + " HAVING count(*) < 2 REFRESH EVERY 1h",
                          "CREATE STREAM r_changes AS CHANGES OF r"):
            server.sql(statement)
        for numbers in [5], [10, 11]:
            send(server, "orders", map(order, numbers))
            server.sql("REFRESH MATERIALIZED VIEW r")
        assert [server.sql(f"SELECT count(*) FROM {name} WHERE customer = '{ANN}'")[0][0] > 0
                for name in ("v", "r", "s", "r_changes")] == [False, False, True, True]
        erase(server, ERASE)
        assert not [path for path in files_with(server) if "/streams/" in path]
        assert server.sql("SELECT customer FROM s UNION ALL SELECT customer FROM r_changes") == [["c2"], ["c2"]]


@pytest.mark.costly
@pytest.mark.parametrize("condition", ["id = 1", "email = 'new.q7@example.com'"])
def test_an_erasure_takes_the_tombstone_of_an_earlier_address_whose_key_http_readers_get(condition: str) -> None:
    with Server() as server:
        for statement in ("CREATE TABLE p (id INTEGER PRIMARY KEY, email TEXT)",
                          "CREATE MATERIALIZED VIEW v AS SELECT email, count(*) AS n FROM p GROUP BY email", CHANGES,
                          "INSERT INTO p VALUES (1, 'old.q7@example.com'), (2, 'bob')",
                          "UPDATE p SET email = 'new.q7@example.com' WHERE id = 1"):
            server.sql(statement)
        assert server.sql("SELECT count(*) FROM s") == [[4]]
        for target in "events?from=beginning", "events?from=beginning&where=n+IS+NULL":
            last = json.loads(server.request("GET", "/v1/streams/s/" + target)[2])["events"][-1]
            assert (last["key"], last["value"]) == ({"email": "old.q7@example.com"}, None)
        assert b'{"email":"old.q7@example.com","_deleted":true}' in server.cli("tail", "s").stdout
        erase(server, f"DELETE FROM p WHERE {condition} CASCADE")
        assert not files_with(server, ".q7") and server.sql("SELECT * FROM s") == [["bob", 1]]


@pytest.mark.costly
def test_an_erasure_reaches_what_flows_have_made_of_records_that_compaction_has_removed() -> None:
    with Server() as server:
        for statement in ("CREATE TABLE v (id INTEGER PRIMARY KEY, email TEXT)", CHANGES,
                          "CREATE STREAM emails AS SELECT email FROM s",
                          "CREATE STREAM greetings AS SELECT 'hi ' || email AS text FROM emails",
                          "CREATE TABLE seen AS SELECT upper(email) AS email FROM s PRIMARY KEY (email)",
                          "INSERT INTO v VALUES (1, 'old.q7'), (2, 'bob')",
                          "UPDATE v SET email = 'new.q7' WHERE id = 1",
                          "ALTER STREAM s COMPACT"):
            server.sql(statement)
        wait_for(lambda: server.sql("SELECT count(*) FROM s") == [[2]], "the compaction")
        answer = erase(server, "DELETE FROM v WHERE email = 'new.q7' CASCADE")
        assert answer["emails"] == (3, None) and answer["greetings"][0] == 3
        assert server.sql("SELECT * FROM emails, greetings, seen") == [["bob", "hi bob", "BOB"]]
        assert not files_with(server, ".q7") and not files_with(server, ".Q7")


@pytest.mark.costly
def test_a_tombstone_outlasts_an_erasure_until_a_group_that_was_away_has_read_it() -> None:
    with KafkaServer() as server:
        for statement in ORDERS, TOTALS.format("v"), CHANGES, NO_COMPACTION:
            server.sql(statement)
        send(server, "orders", map(order, range(1, 11)))
        fold, wire = Fold(lambda: server.kafka), Wire(server.kafka)
        fold.check(server)
        wire.commit("away", "s", fold.offset)
        count, note = notes(server, ERASE)["s"]
        assert count == 1 and note.startswith("not done yet: 1 tombstones")
        assert fold.check(server) == [({"customer": ANN}, None)]
        wire.commit("away", "s", fold.offset)
        assert erase(server, ERASE)["s"] == (1, None)
        assert not files_with(server)


@pytest.mark.costly
def test_an_erasure_reaches_the_changes_of_a_refreshed_view_and_a_webhook_gets_the_deletion() -> None:
    with Receiver() as hook, Server(env=settings(hook.folder, hook=hook.url)) as server:
        server.sql(ORDERS)
        send(server, "orders", map(order, range(1, 11)))
        for statement in (TOTALS.format("v") + " REFRESH EVERY 1h", "REFRESH MATERIALIZED VIEW v", CHANGES,
                          "CREATE SINK told FROM s INTO hook FROM BEGINNING"):
            server.sql(statement)
        wait_for(lambda: len(hook.events()) == 4, "the rows")
        erase(server, ERASE)
        assert hook.events()[4:] == [{"customer": ANN, "_deleted": True}]
        assert not files_with(server)


@pytest.mark.costly
def test_keep_sends_nothing_and_retention_spares_the_rows_that_the_view_still_has(tmp_path: Path) -> None:
    calendar = Calendar(tmp_path)
    with KafkaServer(env=calendar.env) as server:
        for statement in (
                ORDERS, "CREATE MATERIALIZED VIEW v AS SELECT window_start, customer, sum(n) AS n FROM "
                "TUMBLE(orders, 1h) GROUP BY window_start, customer KEEP 2h", CHANGES,
                "CREATE MATERIALIZED VIEW days AS SELECT customer, bucket(window_start, '1d') AS day, sum(n) AS n "
                "FROM v GROUP BY customer, day KEEP 1d", "CREATE STREAM day_changes AS CHANGES OF days",
                "CREATE STREAM control (n INTEGER) RETAIN 2h"):
            server.sql(statement)

        def let_retention_pass() -> None:
            send(server, "control", [{"n": 1}])
            calendar.skip(DAY // 4)
            wait_for(lambda: server.sql("SELECT count(*) FROM control") == [[0]], "the retention")

        send(server, "orders", [order(5), order(6)])
        let_retention_pass()
        assert len(Fold(lambda: server.kafka).check(server)) == 2
        send(server, "orders", [order(5001)])
        wait_for(lambda: server.sql("SELECT (SELECT count(*) FROM v), count(*) FROM days") == [[1, 1]], "KEEP")
        assert server.sql("SELECT count(*), count(_value) FROM day_changes") == [[3, 3]]
        erase(server, ERASE)  # no view has a row of these records any more
        assert not files_with(server)
        calendar.skip(DAY // 4)
        send(server, "orders", [order(13001)])
        let_retention_pass()
        wait_for(lambda: server.sql("SELECT n FROM s") == [[13001]], "the removed windows expire")
        Fold(lambda: server.kafka).check(server)


@pytest.mark.costly
def test_a_consumer_goes_on_after_the_undo_of_a_drop_and_gets_what_has_changed_meanwhile() -> None:
    with Vault() as vault, KafkaServer(env=vault.env) as server:
        wait_for_state(server, "running")
        for statement in ORDERS, TOTALS.format("v") + " HAVING sum(n) < 30", CHANGES:
            server.sql(statement)
        send(server, "orders", map(order, range(1, 11)))
        fold = Fold(lambda: server.kafka)
        fold.check(server)
        server.sql("DROP STREAM s")
        send(server, "orders", [order(11), order(20)])
        vault.undo(server, "s")
        assert [(key["customer"], row and row["n"]) for key, row in fold.check(server)] == [(ANN, None), ("c2", 21)]
        server.sql("DROP STREAM orders CASCADE")
        vault.undo(server, "orders")
        server.kill()
        server.start()
        assert fold.check(server) == []


@pytest.mark.costly
def test_a_sink_with_the_whole_key_keeps_a_table_of_postgres_equal_to_the_source() -> None:
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        for statement in ("CREATE TABLE v (shop TEXT, id INTEGER, n INTEGER, PRIMARY KEY (shop, id))", CHANGES,
                          "INSERT INTO v VALUES ('a', 1, 1), ('a', 2, 2)"):
            server.sql(statement)
        assert "id also tells the rows" in refusal(server, "CREATE SINK k FROM s INTO pg('copy') KEY (shop)", 400)
        server.sql("CREATE SINK k FROM s INTO pg('copy') KEY (shop, id)")
        becomes(lambda: postgres.rows("SELECT id, n FROM copy ORDER BY 1"), ["1|1", "2|2"], "the rows")
        server.sql("UPDATE v SET n = 5 WHERE id = 2")
        erase(server, "DELETE FROM v WHERE id = 1 CASCADE")
        assert postgres.rows("SELECT id, n FROM copy") == ["2|5"]


def test_a_rebuilt_chain_gives_only_the_rows_that_differ() -> None:
    derived = "STREAM d AS SELECT id, customer, {} AS n FROM orders"
    with KafkaServer() as server:
        for statement in (ORDERS, "CREATE " + derived.format("n"), TOTALS.format("v").replace("orders", "d"), CHANGES,
                          "CREATE TABLE t AS SELECT customer, n FROM d PRIMARY KEY (customer)",
                          "CREATE STREAM t_changes AS CHANGES OF t"):
            server.sql(statement)
        send(server, "orders", map(order, range(1, 11)))
        folds = {"v": Fold(lambda: server.kafka), "t": Fold(lambda: server.kafka, "t_changes")}
        for source, fold in folds.items():
            fold.check(server, source)
        server.sql("CREATE OR REPLACE " + derived.format("iif(id = 9, 0, n)") + " REBUILD")
        settled(server)
        for source, fold in folds.items():
            query, want = f"SELECT n FROM {source} WHERE customer = 'c0'", [[9 if source == "v" else 0]]
            wait_for(lambda query=query, want=want: server.sql(query) == want, "the rebuild")
            assert [key for key, _ in fold.check(server, source)] == [{"customer": "c0"}]
        assert server.sql_answer("ALTER STREAM s REBUILD")[0] in (400, 409)


def test_changes_show_a_customer_only_its_own_rows_and_tombstones_and_nothing_that_is_masked() -> None:
    with Server(env=KEYS) as server:
        for statement in (
                "CREATE TABLE v (org TEXT, id INTEGER, pin TEXT, PRIMARY KEY (org, id)) PER CUSTOMER (org) "
                "MASK ('$.pin' AS NULL)", CHANGES,
                "CREATE TABLE users (id INTEGER PRIMARY KEY, org TEXT) PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS",
                "CREATE STREAM user_changes AS CHANGES OF users",
                "CREATE MATERIALIZED VIEW mixed AS SELECT id, count(*) AS n FROM v GROUP BY id",
                "CREATE STREAM mixed_changes AS CHANGES OF mixed",
                "CREATE QUERY q AS SELECT _key, _value FROM s ORDER BY _offset",
                "INSERT INTO v VALUES ('a', 1, 'secret'), ('b', 2, 'secret')", "DELETE FROM v WHERE true"):
            sql(server, statement)
        names = ("s", "user_changes", "mixed_changes")
        assert [access(server)[name] for name in names] == ["org", "closed", "closed"]
        token = token_of(server, ["a"], queries=["q"])
        rows = json.loads(ask(server, token, "q")[2])["rows"]
        assert rows == [['{"org":"a","id":1}', '{"org":"a","id":1,"pin":null}'], ['{"org":"a","id":1}', None]]
        assert [answer(server, f"SELECT * FROM {name}", key="app")[0] for name in names] == [403] * 3
        status, problem = answer(server, "CREATE STREAM wanted PER CUSTOMER (org) AS CHANGES OF users")
        assert status == 400 and "a tombstone would belong to no customer" in problem["detail"]
        sql(server, "ALTER TABLE v SET PER CUSTOMER NONE")
        assert access(server).get("s", "closed") == "closed" and ask(server, token, "q")[0] != 200


def test_weir_apply_creates_a_stream_of_changes_and_lets_it_follow_its_view() -> None:
    hours = ("CREATE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS n FROM TUMBLE(orders, 1h) "
             "GROUP BY window_start KEEP 2d")
    script = f"{CHANGES}; {hours}; {ORDERS};"
    with Server() as server:
        assert applies(server, script) == ["create orders", "create v", "create s"]
        send(server, "orders", [order(1)])
        assert applies(server, script) == [] and CHANGES in matches_its_definitions(server)
        script = edited(script, "AS n", "AS n, count(*) AS orders", "KEEP 2d", "KEEP 3d")
        assert applies(server, script) == ["rebuild v"]
        settled(server)
        assert server.sql("SELECT n, orders FROM s ORDER BY _offset") == [[1, None], [1, 1]]
        assert " RETAIN 3d " in server.sql("EXPLAIN VIEW s")[1][0]
        assert applies(server, script) == []
        refuses(server, edited(script, "sum(n) AS n, ", ""), "v", "its records have the column n")
        server.sql("ALTER STREAM s SET ('delete.retention.ms' = '5000')")
        assert applies(server, script) == []
        shown = matches_its_definitions(server)
    with Server() as other:
        applies(other, shown)
        assert matches_its_definitions(other) == shown
