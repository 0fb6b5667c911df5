#!/usr/bin/env python3
"""Moves Apache Kafka into a cluster of three nodes, while producers and two consumer groups run.

usage: moving.py path/to/weir [name-part ...]

It needs confluent-kafka from PyPI, and Maven fetches Kafka. The old registry is a server of ours.
"""
import concurrent.futures
import contextlib
import glob
import itertools
import os
import struct
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import Kafka, module  # noqa: E402
from support import harness  # noqa: E402
from support.harness import Server, wait_for  # noqa: E402
from support.kafka import TOPIC, varint  # noqa: E402
from support.kafka_port import KafkaServer, kafka_address, kcat  # noqa: E402
from support.registry import avro, register  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.targets import becomes, settings  # noqa: E402
from support.three_nodes import Cluster  # noqa: E402
from support.topic_mirrors import definition, records, refusal, shows, verified, warnings  # noqa: E402

PATIENCE = 120
PAYMENTS, STOCK, ORDERS = "shop.payments", "shop.stock", "shop.orders"


class OldKafka(Kafka):
    def command(self):
        more = ["transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
                "transaction.state.log.num.partitions=1", "log.cleaner.backoff.ms=500",
                "group.initial.rebalance.delay.ms=0"]
        return super().command() + [word for one in more for word in ("--override", one)]

    def create(self, topic, partitions=2, **configs):
        admin = module("confluent_kafka.admin")
        client = admin.AdminClient({"bootstrap.servers": self.address, "log_level": 0})
        config = {name.replace("_", "."): value for name, value in configs.items()}
        client.create_topics([admin.NewTopic(topic, partitions, 1, config=config)])[topic].result(PATIENCE)


def producer(address, **more):
    options = {"bootstrap.servers": address, "enable.idempotence": True, "log_level": 0}
    return module("confluent_kafka").Producer(options | {name.replace("_", "."): more[name] for name in more})


@contextlib.contextmanager
def running(work, *arguments):
    """Runs work(stop, *arguments) on a thread while the block lasts."""
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(work, stop, *arguments)
        try:
            yield
        finally:
            stop.set()
            future.result()


def produce(stop, address, schema_ids, rounds):
    """Each round commits two payments of 100, aborts one of 99,999, and sends an order and five counts."""
    payments, others = producer(address, transactional_id="payments"), producer(address, compression_type="lz4")
    payments.init_transactions(PATIENCE)
    while not stop.wait(0.05):
        n = len(rounds)
        for amounts, end in ((100, 100), payments.commit_transaction), ((99_999,), payments.abort_transaction):
            payments.begin_transaction()
            for amount in amounts:
                payments.produce(PAYMENTS, b'{"amount":%d}' % amount, b"%d" % n, headers={"round": str(n), "no": None})
            payments.flush(PATIENCE)
            end(PATIENCE)
        known = list(schema_ids)
        others.produce(ORDERS, struct.pack(">bi", 0, known[-1]) + varint(1) * (len(known) - 1) + varint(n))
        for item in range(5):
            others.produce(STOCK, b'{"n":%d}' % n, b"item%d" % item)
        assert others.flush(PATIENCE) == 0
        rounds.append(n)


def consume(stop, address, group, seen):
    """Commits what it has read, as a program does that is stopped in order."""
    clients = module("confluent_kafka")
    options = {"bootstrap.servers": address, "group.id": group, "auto.offset.reset": "earliest", "log_level": 0,
               "auto.commit.interval.ms": 500}
    if group == "audit" and clients.libversion()[1] >= 0x020c0000:
        options["group.protocol"] = "consumer"
    with contextlib.closing(clients.Consumer(options)) as consumer:
        consumer.subscribe([PAYMENTS, ORDERS])
        while not stop.is_set():
            for one in consumer.consume(100, 0.2):
                assert one.error() is None, one.error()
                seen.append([one.topic(), one.partition(), one.offset()])


def grows(items, count=10):
    wanted = len(items) + count
    wait_for(lambda: len(items) >= wanted, "the clients go on", PATIENCE)


def test_kafka_moves_in_while_clients_run_and_the_leader_is_killed():
    with OldKafka() as kafka, Server() as registry, contextlib.ExitStack() as stack:
        def start(*work):
            own = stack.enter_context(contextlib.ExitStack())
            own.enter_context(running(*work))
            return own
        kafka.create(PAYMENTS)
        kafka.create(ORDERS, retention_ms=86_400_000, max_message_bytes=50_000_000)
        kafka.create(ORDERS + "_dead_letters")
        kafka.create(STOCK, cleanup_policy="compact", segment_ms=500, min_cleanable_dirty_ratio=0.01)
        register(registry, "other-value", avro(("x", "string")))
        ids, rounds = [register(registry, ORDERS + "-value", avro(("n", "long")))], []
        connection = {"url": kafka.url, "registry": f"http://127.0.0.1:{registry.port}/registry"}
        cluster = stack.enter_context(Cluster({"WEIR_KAFKA_LISTEN": "127.0.0.1:0", **settings(None, kafka=connection)}))
        cluster.start()
        seen = {"billing": [], "audit": []}
        producers = start(produce, kafka.address, ids, rounds)
        old = {group: start(consume, kafka.address, group, seen[group]) for group in seen}
        grows(rounds, 30)
        wait_for(lambda: 5 * len(rounds) > len(records(kafka.address, STOCK)), "Kafka has compacted", PATIENCE)

        leader = cluster.leader()
        node = cluster.others(leader)[0]
        said = warnings(node, "CREATE SOURCE old FROM kafka('shop.*') WITH GROUPS")
        assert "shop.orders_dead_letters is skipped" in said and "max.message.bytes=50000000" in said, said
        node.sql("ALTER SOURCE old ADD EXCEPT '*_dead_letters'")
        node.sql("CREATE MATERIALIZED VIEW paid AS "
                 f"""SELECT sum(CAST(payload->>'amount' AS INTEGER)) AS total FROM "{PAYMENTS}" """)
        grows(rounds)
        leader.kill()
        ids.append(register(registry, ORDERS + "-value", avro(("m", "long", 0), ("n", "long"))))
        cluster.leader(cluster.others(leader))
        leader.start()
        cluster.wait_until_whole()
        address = ",".join(kafka_address(one.output()) for one in cluster.others(leader))

        # One group is stopped and started. The other starts here too early, as in a rolling deployment.
        old["billing"].close()
        for group in seen:
            start(consume, address, group, seen[group])
        shows(node, "SELECT name, state FROM sys.source_groups", [["audit", "waiting"], ["billing", "moved"]])
        assert "Stop the producers" in refusal(node, "ALTER SOURCE old PROMOTE ALL")
        old["audit"].close()
        grows(seen["audit"])
        producers.close()
        for topic in PAYMENTS, ORDERS:
            becomes(lambda topic=topic: records(address, topic), records(kafka.address, topic), topic)
        before = len(rounds)
        producers = start(produce, address, ids, rounds)
        assert verified(node)[0] in ("equal", "unchecked") and len(rounds) == before
        node.sql("ALTER SOURCE old PROMOTE ALL")
        grows(rounds)
        producers.close()

        shows(node, "SELECT total FROM paid", [[200 * len(rounds)]])
        assert cluster.same_rows(f"""SELECT count(*), sum(payload->>'amount') FROM "{PAYMENTS}" """) == [
            [2 * len(rounds), 200 * len(rounds)]]
        assert node.sql(f'SELECT n FROM "{ORDERS}" ORDER BY n') == [[n] for n in rounds]
        assert node.sql(f"""SELECT max(payload->>'n') FROM "{STOCK}" GROUP BY key""") == [[rounds[-1]]] * 5
        assert "FOREVER" in definition(node, PAYMENTS)
        stored = sorted(itertools.chain(*(node.sql(f"""SELECT '{topic}', _partition, _offset FROM "{topic}" """)
                                          for topic in (PAYMENTS, ORDERS))))
        for group in seen:
            becomes(lambda group=group: sorted(seen[group]), stored, f"{group} has read each record once")
        assert warnings(node, "DROP SOURCE old") == "[]"


def read_as(address, group, topic, count):
    """Reads up to `count` records, and commits them. Returns their values' first words as numbers."""
    clients = module("confluent_kafka")
    options = {"bootstrap.servers": address, "group.id": group, "auto.offset.reset": "earliest", "log_level": 0,
               "enable.auto.commit": False, "enable.partition.eof": True}
    numbers, last = [], None
    with contextlib.closing(clients.Consumer(options)) as consumer:
        consumer.subscribe([topic])
        while len(numbers) != count:
            one = consumer.poll(PATIENCE)
            if one.error() is not None:
                assert one.error().code() == clients.KafkaError._PARTITION_EOF, one.error()
                break
            numbers.append(int(one.value().split()[0]))
            last = one
        if last is not None:
            consumer.commit(last, asynchronous=False)
    return numbers


def live_keys(address, topic):
    """The keys whose last record in some partition is no tombstone."""
    lines = kcat(address, "-C", "-t", topic, "-e", "-q", "-Z", "-X", "fetch.wait.max.ms=10", "-f", "%p %k %s\n")
    last = {(partition, key): value for partition, key, value in map(str.split, lines.decode().splitlines())}
    return sorted(key for (_, key), value in last.items() if value != "NULL")


def test_kafka_with_size_limits_moves_goes_back_and_moves_again():
    def send(address, numbers, values):
        client = producer(address)  # librdkafka partitions keys by CRC32, and Java by murmur2
        for n in numbers:
            client.produce("big", b"%d " % n + b"x" * 5000)
        for key, value in values.items():
            client.produce("stock", value, key)
        assert client.flush(PATIENCE) == 0

    def reads(address, first, end):
        numbers = read_as(address, "slow", "big", end - first)
        assert numbers == list(range(first, end)), (first, end, numbers)

    def move_in(count):
        server.sql("CREATE SOURCE old FROM kafka('big', 'stock') WITH GROUPS")
        shows(server, "SELECT count(*) FROM big", [[count]])
        server.stop()  # a start applies the limits
        server.start()
        assert verified(server)[2:] == [0, 0, 0]
        said = refusal(server, "ALTER SOURCE old PROMOTE ALL")
        assert "group slow has not read big" in said and "retention.bytes" in said, said

    keys = [f"key{n}" for n in range(9)]
    with OldKafka() as kafka, KafkaServer(env=settings(None, kafka=kafka.url)) as server:
        kafka.create("big", 1, retention_bytes=1_000_000)
        kafka.create("stock", 3, cleanup_policy="compact")
        send(kafka.address, range(1500), dict.fromkeys([*keys, "stays"], "1"))
        reads(kafka.address, 0, 100)
        move_in(1500)

        # In Kafka the group goes on where it last was there, so it repeats records and skips none.
        reads(server.kafka, 100, 200)
        reads(kafka.address, 100, 300)
        reads(server.kafka, 300, 400)
        server.sql("ALTER STREAM big SET ('retention.bytes' = '-1')")
        assert verified(server)[0] == "equal"
        assert warnings(server, "ALTER SOURCE old PROMOTE ALL") == "[]"
        for topic in "big", "stock":
            server.sql(f"CREATE SINK back_{topic} FROM {topic} INTO kafka('{topic}') FORMAT RECORDS FROM NOW")
        send(server.kafka, range(1500, 1600), dict.fromkeys(keys))
        reads(server.kafka, 400, 500)
        shows(server, "SELECT written, lag FROM sys.sinks ORDER BY name", [[100, 0], [9, 0]])

        assert live_keys(kafka.address, "stock") == ["stays"]
        reads(kafka.address, 300, 600)
        send(kafka.address, range(1600, 1700), {"new": "1"})
        for name in "SINK back_big", "SINK back_stock", "SOURCE old", "STREAM big", "STREAM stock":
            server.sql("DROP " + name)
        move_in(1700)
        reads(server.kafka, 600, 1700)
        assert verified(server)[0] in ("equal", "unchecked")  # each side compacts `stock` by itself
        server.sql("ALTER SOURCE old PROMOTE ALL")
        assert live_keys(server.kafka, "stock") == ["new", "stays"]
        send(server.kafka, [1700], {})
        shows(server, "SELECT count(*) <= 200 FROM big", [[1]])


def test_offsets_and_gaps_may_be_larger_than_32_bits():
    far = 5_000_000_000
    with OldKafka() as kafka, KafkaServer(env=settings(None, kafka=kafka.url)) as server:
        def send(address, value):
            client = producer(address)
            for topic in "high", "wide":
                client.produce(topic, b'{"n":%d}' % value, b"%d" % value)
            assert client.flush(PATIENCE) == 0
        kafka.create("high", 1)
        kafka.create("wide", 1)
        send(kafka.address, 1)
        kafka.stop()
        for path in glob.glob(kafka.folder + "/log/high-0/0*"):
            os.remove(path)
        for topic in "high", "wide":  # Kafka goes on at the offset in the name of its last segment
            open(f"{kafka.folder}/log/{topic}-0/{far:020}.log", "w").close()
        kafka.start()
        send(kafka.address, 2)
        server.sql("CREATE SOURCE old FROM kafka('*')")
        server.sql("ALTER SOURCE old PROMOTE ALL")
        assert verified(server) == ["equal", 3, 0, 0, 0]
        for topic in "high", "wide":  # the way back
            server.sql(f"CREATE SINK back_{topic} FROM {topic} INTO kafka('{topic}') FROM NOW")
        send(server.kafka, 3)
        for topic, offsets in ("high", [far, far + 1]), ("wide", [0, far, far + 1]):
            assert server.sql(f"SELECT _offset FROM {topic} ORDER BY 1") == [[offset] for offset in offsets]
            assert server.sql(f"SELECT count(*) FROM {topic}") == [[len(offsets)]]
            server.sql(f"CREATE MATERIALIZED VIEW of_{topic} AS SELECT count(*) AS n FROM {topic}")
            shows(server, f"SELECT n FROM of_{topic}", [[len(offsets)]])
            assert server.request("GET", f"/v1/streams/{topic}/events?from=beginning")[2].count(b'"n"') == len(offsets)
            for address in server.kafka, kafka.address:
                becomes(lambda at=(address, topic): [int(one.split()[1]) for one in records(*at)], offsets, topic)
        server.stop()
        assert server.cli("doctor", "--data", server.data + "/d").returncode == 0


def test_no_order_of_the_guide_s_steps_multiplies_a_record():
    """Each order of the steps has a topic of its own. A mirror must exist before it is promoted or dropped."""
    steps = "mirror", "sink", "promote", "drop"
    orders = [order for count in (3, 4) for order in itertools.permutations(steps[:count])
              if [step for step in order if step != "sink"] == ["mirror", "promote", "drop"][:count - 1]]
    orders += [("mirror", "sink", "drop"), ("mirror", "drop", "sink")]
    with OldKafka() as kafka, \
            KafkaServer(env=settings(None, kafka=kafka.url, same=f"kafka://127.1:{kafka.port}")) as server:
        old = producer(kafka.address)
        for number, (order, start) in enumerate(zip(orders, itertools.cycle(("", "FROM NOW")))):
            topic = f"t{number}"
            kafka.create(topic)
            for n in range(100):
                old.produce(topic, b'{"n":%d}' % n, b"%d" % n)
            assert old.flush(PATIENCE) == 0
            if order[0] == "sink":
                server.sql(f"CREATE STREAM {topic} {TOPIC.format(2)}")
            for step in order:
                server.sql({"mirror": f"CREATE SOURCE {topic} FROM kafka('{topic}')",
                            "sink": f"CREATE SINK back FROM {topic} INTO same('{topic}') FORMAT RECORDS {start}",
                            "promote": f"ALTER SOURCE {topic} PROMOTE ALL", "drop": f"DROP SOURCE {topic}"}[step])
                if step == "mirror":
                    shows(server, f"SELECT count(*) FROM {topic}", [[100]])
            wait_for(lambda: server.post(topic, '{"n":100}')[0] == 200, "the topic is open")
            shows(server, "SELECT written, lag FROM sys.sinks", [[1, 0]])
            assert len(records(kafka.address, topic)) == 101, (order, start)
            server.sql("DROP SINK back")
            server.sql(f"DROP SOURCE IF EXISTS {topic}")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
