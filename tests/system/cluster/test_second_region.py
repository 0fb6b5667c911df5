"""The manual's second region: a cluster that reads another one through Kafka sources, takes over, and hands back."""
import json
import os
import shutil
import signal

from support.harness import wait_live
from support.kafka_port import KafkaServer
from support.targets import becomes, settings, workers_of

PIPELINE = """
CREATE STREAM orders (id TEXT, shop TEXT, total DECIMAL(10, 2), ts TIMESTAMP, EVENT TIME ts DELAY 1h,
  DEDUP KEY (id) WITHIN 7d) PARTITIONS 3 BY shop MASK ('$.card' AS LAST 4);
CREATE TABLE shops (id TEXT PRIMARY KEY, name TEXT);
CREATE MATERIALIZED VIEW hourly AS SELECT window_start, shop, count(*) AS orders, sum(total) AS total
  FROM TUMBLE(orders, ts, 1h) GROUP BY window_start, shop;
"""
QUESTIONS = ["SELECT id, _partition, _key, total, ts, _value FROM orders ORDER BY id",
             "SELECT * FROM hourly ORDER BY window_start, shop", "SELECT * FROM shops ORDER BY id"]


def send(server, numbers):
    """Returns how many were duplicates."""
    orders = ({"id": f"o{n}", "shop": f"s{n % 5}", "total": f"{n}.10", "card": f"4111 1111 1111 {n:04}",
               "ts": 1_700_000_000_000 + 60_000 * n} for n in numbers)
    status, answer = server.post("orders", "".join(json.dumps(order) + "\n" for order in orders))
    assert status == 200, answer
    return answer["duplicates"]


def prepare(server):
    applied = server.cli("apply", "-", input=PIPELINE.encode())
    assert applied.returncode == 0, applied
    wait_live(server, "hourly")


def follow(server):
    for name in "orders", "shops":
        server.sql(f"CREATE SOURCE copy_{name} FROM other('{name}') INTO {name}")


def take_over(server):
    for name in "orders", "shops":
        server.sql(f"DROP SOURCE copy_{name}")


def equals(server, original):
    for question in QUESTIONS:
        becomes(lambda: server.sql(question), original.sql(question), question)


def test_a_second_region_takes_over_and_hands_back():
    with KafkaServer() as first, KafkaServer(env=settings(None, other="kafka://" + first.kafka)) as second, \
            KafkaServer() as unharmed:
        for server in first, second, unharmed:
            prepare(server)
        follow(second)
        for server in first, unharmed:
            send(server, range(200))
            server.sql("INSERT INTO shops VALUES ('s0', 'Old'), ('s1', 'Closed'), ('s2', 'Corner')")
            server.sql("UPDATE shops SET name = 'New' WHERE id = 's0'")
            server.post("shops", '{"id": "s1", "_deleted": true}')
        equals(second, unharmed)

        second.sql("PAUSE SOURCE copy_orders")  # the last minute does not get there
        send(first, range(200, 230))
        first.kill()
        take_over(second)
        assert send(second, range(180, 300)) == 20
        send(unharmed, range(200, 300))
        equals(second, unharmed)
        assert second.sql("SELECT DISTINCT health FROM sys.health") == [["current"]]

        with KafkaServer(env=settings(None, other="kafka://" + second.kafka)) as rebuilt:
            prepare(rebuilt)
            follow(rebuilt)
            equals(rebuilt, unharmed)
            take_over(rebuilt)
            assert send(rebuilt, range(290, 310)) == 10


def test_a_second_region_notices_a_stream_that_was_recreated():
    create, numbers = "CREATE STREAM s (n INTEGER) PARTITIONS 1", "SELECT n FROM s ORDER BY n"
    with KafkaServer() as first, KafkaServer(env=settings(None, other="kafka://" + first.kafka)) as second:
        for server in first, second:
            server.sql(create)
        first.sql("INSERT INTO s VALUES (1)")
        second.sql("CREATE SOURCE copy FROM other('s') INTO s")
        becomes(lambda: second.sql(numbers), [[1]], "the copy")

        # The last copied record is not stored again, and it may be gone.
        for n, change in (2, "SELECT 1"), (3, "DELETE FROM s WHERE n = 2"):
            second.sql("PAUSE SOURCE copy")
            first.sql(change)
            first.sql(f"INSERT INTO s VALUES ({n})")
            second.sql("RESUME SOURCE copy")
            becomes(lambda: second.sql(numbers), [[k + 1] for k in range(n)], "the copy")

        second.sql("PAUSE SOURCE copy")
        for statement in "DROP STREAM s", create, "INSERT INTO s VALUES (4), (5), (6), (7)":
            first.sql(statement)
        second.sql("RESUME SOURCE copy")
        becomes(lambda: second.sql("SELECT state, error LIKE '%recreated%' FROM sys.sources"), [["stopped", 1]],
                "the source")
        second.sql("RESUME SOURCE copy FROM BEGINNING")
        becomes(lambda: second.sql(numbers), [[n] for n in range(1, 8)], "the copy")


def test_a_second_region_notices_a_stream_that_was_recreated_between_two_fetches():
    create = "CREATE STREAM s (n INTEGER) PARTITIONS 1"
    with KafkaServer() as first, KafkaServer(env=settings(None, other="kafka://" + first.kafka)) as second:
        for server in first, second:
            server.sql(create)
        first.sql("INSERT INTO s VALUES (1)")
        second.sql("CREATE SOURCE copy FROM other('s') INTO s")
        becomes(lambda: second.sql("SELECT n FROM s"), [[1]], "the copy")
        [worker] = workers_of(second.pid())
        os.kill(worker, signal.SIGSTOP)
        try:
            # The first statement answers the fetch that is waiting, so no fetch finds the topic missing.
            for statement in "INSERT INTO s VALUES (2)", "DROP STREAM s", create, "INSERT INTO s VALUES (3), (4), (5)":
                first.sql(statement)
        finally:
            os.kill(worker, signal.SIGCONT)
        becomes(lambda: second.sql("SELECT state, error LIKE '%recreated%' FROM sys.sources"), [["stopped", 1]],
                "the source")


def test_a_second_region_goes_on_after_a_restart_of_the_first_and_stops_after_its_restore():
    numbers = "SELECT n FROM s ORDER BY n"
    with KafkaServer() as first, KafkaServer(env=settings(None, other="kafka://" + first.kafka)) as second:
        first.extra = ["--kafka", first.kafka]
        backup, data = os.path.join(first.data, "backup"), os.path.join(first.data, "d")
        for server in first, second:
            server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        assert first.cli("backup", "create", backup).returncode == 0
        first.sql("INSERT INTO s VALUES (1)")
        second.sql("CREATE SOURCE copy FROM other('s') INTO s")
        becomes(lambda: second.sql(numbers), [[1]], "the copy")
        first.kill()
        first.start()
        first.sql("INSERT INTO s VALUES (2)")
        becomes(lambda: second.sql(numbers), [[1], [2]], "the copy")

        first.kill()
        shutil.rmtree(data)
        assert first.cli("backup", "restore", "--resume", backup, "--data", data).returncode == 0
        first.start()
        first.sql("INSERT INTO s VALUES (3), (4), (5)")
        becomes(lambda: second.sql("SELECT state FROM sys.sources"), [["stopped"]], "the source")
        assert second.sql(numbers, allow_stale=True) == [[1], [2]]
