#!/usr/bin/env python3
"""Sinks and sources against MongoDB, S3 and Apache Kafka, read back by other people's clients.

usage: connectors.py path/to/weir [name-part ...]

It needs `mongod` and SeaweedFS's `weed` in PATH (conda-forge: mongodb, seaweedfs), and from PyPI pymongo, boto3,
confluent-kafka, pyiceberg[pyarrow], duckdb, duckdb-extension-avro, duckdb-extension-iceberg, duckdb-extensions and
pytz. Maven fetches Apache Kafka and Spark. What is missing is skipped. All servers are started here, on loopback.
"""
import contextlib
import datetime
import glob
import gzip
import importlib
import io
import json
import os
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from jars import java  # noqa: E402
from support import harness  # noqa: E402
from support.databases import LogicalPostgres  # noqa: E402
from support.harness import Server, Skip, free_ports  # noqa: E402
from support.kafka import batch, produce  # noqa: E402
from support.kafka_port import KafkaServer  # noqa: E402
from support.manual import block_with  # noqa: E402
from support.neighbours import certificate, program  # noqa: E402
from support.networks import FlakyHttp, FlakyTcp  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.silence import SilentRelay, outlives_silence  # noqa: E402
from support.sinks import (ROWS, ROWS_STREAM, follows_restores_of_an_older_and_a_newer_backup,  # noqa: E402
                           has_written, iceberg_summaries, measured_verify, send_rows, send_scattered_days,
                           three_differences, verify)
from support.targets import (REFUSED, STREAM, Folder, Program, Redis, Target, becomes, events, settings,  # noqa: E402
                             survives_faults)


def module(name):
    try:
        return importlib.import_module(name)
    except ImportError:
        raise Skip(f"the Python module {name} is not installed") from None


class Mongo(Program):
    """`url` has the user that the manual creates."""

    def __init__(self):
        self.path, client = program("mongod", "none; conda-forge has mongodb"), module("pymongo").MongoClient
        super().__init__()
        self.url = self.url_at(f"127.0.0.1:{self.port}")
        self.start()
        with client("127.0.0.1", self.port) as first:
            first.admin.command("createUser", "root", pwd="root", roles=["root"])
        self.database = client("127.0.0.1", self.port, username="root", password="root").shop
        user = json.loads(block_with("sinks.md", "db.createUser").strip().removeprefix("db.createUser(")[:-1])
        self.database.command("createUser", user["user"], pwd="sesame", roles=user["roles"])
        self.database.create_collection("events", validator={"n": {"$ne": REFUSED}})

    def url_at(self, address):
        return f"mongodb://weir@{address}/shop", "sesame"

    def command(self):
        return [self.path, "--dbpath", self.folder, "--port", str(self.port), "--bind_ip", "127.0.0.1",
                "--nounixsocket", "--auth"]

    def events(self):
        return list(self.database.events.find())

    numbers = Redis.numbers
    notes = Redis.notes

    def counts(self):
        return {row["_id"]: row["events"] for row in self.database.counts.find({"_weir.deleted": None})}


class S3(Program):
    """Its own sink writes Parquet files."""
    refuses = has_views = False
    clauses = " EVERY 100ms"
    key, secret = "weir", "a-secret-for-this-test"
    reader_key, reader_secret = "reads", "a-secret-that-only-reads"

    def __init__(self):
        self.path, boto3 = program("weed", "none; conda-forge has seaweedfs"), module("boto3")
        super().__init__()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.url = (f"s3://{self.key}@lake/weir?endpoint={self.endpoint}", self.secret)
        with open(self.folder + "/s3.json", "w") as file:
            json.dump({"identities": [
                {"name": key, "actions": ["Read", "List", *more],
                 "credentials": [{"accessKey": key, "secretKey": secret}]}
                for key, secret, more in ((self.key, self.secret, ["Admin", "Write"]),
                                          (self.reader_key, self.reader_secret, []))]}, file)
        names = [f"{part}.port{grpc}" for part in ("master", "volume", "filer") for grpc in ("", ".grpc")]
        self.ports = [f"-{name}={port}" for name, port in zip([*names, "s3.port.grpc"], free_ports(7))]
        self.start()
        self.client = boto3.client("s3", endpoint_url=self.endpoint, aws_access_key_id=self.key,
                                   aws_secret_access_key=self.secret, region_name="us-east-1")
        becomes(lambda: bool(self.client.create_bucket(Bucket="lake")), True, "the bucket")

    def command(self):
        return [self.path, "server", "-s3", f"-s3.port={self.port}", "-s3.config=s3.json", "-dir=.", "-ip=127.0.0.1",
                "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=40", "-s3.port.iceberg=0",
                *self.ports]

    def events(self):
        files = self.client.list_objects_v2(Bucket="lake", Prefix="weir/events/")["Contents"]
        bodies = (self.client.get_object(Bucket="lake", Key=file["Key"])["Body"].read() for file in files)
        return [row for body in bodies for row in module("pyarrow.parquet").read_table(io.BytesIO(body)).to_pylist()]

    numbers = Redis.numbers

    def notes(self):
        return [event["note"] for event in self.events() if event.get("note")]


class IcebergOnS3(Target):
    refuses = has_views = False

    def __init__(self, s3):
        self.s3, self.url, self.tables = s3, s3.url, module("pyiceberg.table")

    def stop(self):
        pass  # with the server

    start = stop

    def into(self, name):
        return "('table') FORMAT ICEBERG EVERY 100ms"

    def events(self):
        access = {"s3.endpoint": self.s3.endpoint, "s3.access-key-id": self.s3.key, "s3.region": "us-east-1",
                  "s3.secret-access-key": self.s3.secret}
        return self.tables.StaticTable.from_metadata("s3://lake/weir/table", access).scan().to_arrow().to_pylist()

    numbers = Redis.numbers
    notes = S3.notes


class Kafka(Program):
    refuses = False

    def __init__(self):
        self.java, self.clients = java("kafka"), module("confluent_kafka")
        super().__init__()
        self.address, controller = f"127.0.0.1:{self.port}", f"127.0.0.1:{free_ports(1)[0]}"
        self.url = "kafka://" + self.address
        with open(self.folder + "/properties", "w") as file:
            file.write(f"process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@{controller}\n"
                       f"listeners=PLAINTEXT://{self.address},CONTROLLER://{controller}\nlog.retention.ms=-1\n"
                       f"controller.listener.names=CONTROLLER\nlog.dirs={self.folder}/log\nnum.partitions=2\n"
                       "offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\n"
                       + self.more_properties(controller))
        subprocess.run([*self.java, "kafka.tools.StorageTool", "format", "-t", "A" * 21 + "g", "-c", "properties"],
                       cwd=self.folder, check=True, capture_output=True)
        self.start()

    def more_properties(self, controller):
        return ""

    def command(self):
        return [*self.java, "kafka.Kafka", "properties"]

    def latest(self, topic):
        """The last value of each key. Delivery is at least once."""
        options = {"bootstrap.servers": self.address, "group.id": "g", "enable.partition.eof": True, "log_level": 0,
                   "enable.auto.commit": False}
        with contextlib.closing(self.clients.Consumer(options)) as consumer:
            consumer.assign([self.clients.TopicPartition(topic, p, self.clients.OFFSET_BEGINNING) for p in (0, 1)])
            values, ends = {}, 0
            while ends < 2:
                record = consumer.poll(10)
                ends += record.error() is not None
                values[record.key()] = None if record.error() else record.value()
        return [json.loads(value) for value in values.values() if value]

    def events(self):
        return self.latest("events")

    numbers = Redis.numbers
    notes = Redis.notes

    def counts(self):
        return {row["g"]: row["events"] for row in self.latest("counts")}


class GuardedKafka(Kafka):
    """`url` logs in with a client certificate, and its user has the rights that the manual names."""

    def __init__(self):
        super().__init__()
        self.url = self.guarded
        acl, client = module("confluent_kafka.admin"), {"bootstrap.servers": self.address, "log_level": 0}
        words = block_with("sinks.md", "kafka-acls.sh").split()
        operations = [acl.AclOperation[name.upper()] for flag, name in zip(words, words[1:]) if flag == "--operation"]
        topics = {"events": operations, "counts": operations, "in": [acl.AclOperation.READ]}
        admin = acl.AdminClient(client)
        rights = [acl.AclBinding(acl.ResourceType.TOPIC, topic, acl.ResourcePatternType.LITERAL, "User:CN=weir", "*",
                                 operation, acl.AclPermissionType.ALLOW)
                  for topic, allowed in topics.items() for operation in allowed]
        for created in admin.create_acls(rights).values():
            created.result()

    def more_properties(self, controller):
        (cert, key), (own_cert, own_key) = certificate(self.folder), certificate(self.folder, "client", "weir")
        with open(self.folder + "/server.pem", "w") as both, open(key) as first, open(cert) as second:
            both.write(first.read() + second.read())
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.guarded = {"url": "kafka://" + address, "ca_file": cert, "cert_file": own_cert, "key_file": own_key}
        return (f"listeners=PLAINTEXT://{self.address},SSL://{address},CONTROLLER://{controller}\n"
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n"
                f"ssl.keystore.type=PEM\nssl.keystore.location={self.folder}/server.pem\nssl.client.auth=required\n"
                f"ssl.truststore.type=PEM\nssl.truststore.location={own_cert}\nsuper.users=User:ANONYMOUS\n"
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n")


def test_mongodb_survives_faults():
    with Mongo() as mongo:
        survives_faults({"mongo": mongo}, down_seconds=5)


def test_mongodb_passes_a_flaky_proxy():
    with Mongo() as mongo, FlakyTcp(("127.0.0.1", mongo.port)) as proxy, \
            Server(env=settings(None, mongo=mongo.url_at(proxy.address))) as server:
        for statement in [STREAM, "CREATE MATERIALIZED VIEW v AS SELECT g, count(*) AS events FROM s GROUP BY g",
                          "CREATE SINK a FROM s INTO mongo('events')", "CREATE SINK b FROM v INTO mongo('counts')"]:
            server.sql(statement)
        for group in range(1, 9):
            server.post("s", events(range(40 * group, 40 * group + 40)))
            becomes(mongo.numbers, list(range(40, 40 * group + 40)), "the events")
            becomes(mongo.counts, dict.fromkeys(range(1, group + 1), 40), "the view")
            proxy.fail(1)
        assert proxy.failures >= 3 and server.sql("SELECT written FROM sys.sinks WHERE name = 'b'")[0][0] <= 9 + 8


def test_mongodb_and_s3_outlive_a_silent_relay():
    with Mongo() as mongo, S3() as s3, SilentRelay(mongo.port) as to_mongo, SilentRelay(s3.port) as to_s3, \
            Server(env=settings(s3.folder, mongo=mongo.url_at(to_mongo.address),
                                lake=(s3.url[0].replace(s3.endpoint, to_s3.url), s3.secret))) as server:
        for statement in [STREAM, "CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS events FROM s GROUP BY n",
                          "CREATE STREAM files (n INTEGER)", "CREATE SINK to_mongo FROM v INTO mongo('counts')",
                          "CREATE SINK to_s3 FROM s INTO lake('out') FORMAT NDJSON EVERY 100ms",
                          "CREATE SOURCE from_s3 FROM lake('in/*.ndjson') INTO files"]:
            server.sql(statement)

        def write(n):
            server.post("s", events([n]))
            s3.client.put_object(Bucket="lake", Key=f"weir/in/{n}.ndjson", Body=events([n]))
        outlives_silence(server, [to_mongo, to_s3], write, {
            "to_mongo": lambda: len(mongo.counts()),
            "to_s3": lambda: len(s3.client.list_objects_v2(Bucket="lake", Prefix="weir/out/").get("Contents", [])),
            "from_s3": lambda: server.sql("SELECT count(*) FROM files")[0][0]})


def test_s3_passes_a_flaky_proxy():
    with S3() as s3, FlakyHttp(s3.port) as proxy, \
            Server(env=settings(s3.folder, out=(s3.url[0].replace(s3.endpoint, proxy.url), s3.secret))) as server:
        server.sql(ROWS_STREAM)
        server.sql("CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 10ms")
        send_scattered_days(server, 3, 3)
        assert verify(server, "lake") == {} and set(proxy.met) == set(FlakyHttp.FAULTS)
        assert server.sql("SELECT warning FROM sys.sinks") == [[None]]


def test_mongodb_gets_dates_and_a_time_series_has_each_event_once():
    with Mongo() as mongo, Server(env=settings(None, mongo=mongo.url)) as server:
        mongo.database.create_collection("series", timeseries={"timeField": "ts"})
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, seen TIMESTAMP FROM '$.log[1].at')")
        text, date = "2023-11-14T23:13:20.5+01:00", datetime.datetime(2023, 11, 14, 22, 13, 20, 500_000)
        sent = [{"n": n, "ts": text, "log": [{"at": text}, {"at": 1_700_000_000_500}], "at": text} for n in range(20)]
        del sent[7]["ts"]  # so the batch is sent again in halves
        server.post("s", "".join(json.dumps(event) + "\n" for event in sent))
        server.sql("CREATE SINK m FROM s INTO mongo('series')")
        want = [{**event, "ts": date, "log": [{"at": text}, {"at": date}]} for event in sent if "ts" in event]
        for _ in range(2):
            becomes(lambda: len(list(mongo.database.weir_sinks.find({"position": {"$regex": "^20 "}}))), 1, "all rows")
            assert list(mongo.database.series.find({}, {"_id": 0, "_time": 0}).sort("n")) == want
            server.kill()
            mongo.database.weir_sinks.update_many({}, {"$unset": {"position": 1}})  # as if it had not been saved
            server.start()


def test_mongodb_gets_all_digits_of_a_decimal():
    with Mongo() as mongo, Server(env=settings(None, mongo=mongo.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER, amount DECIMAL(38, 2))")
        amounts = ["12345678901234567.89", "-0.05", "0", "9" * 32 + ".99", "9" * 35, "null"]
        server.post("s", "".join(f'{{"n":{n},"amount":{amount}}}\n' for n, amount in enumerate(amounts)))
        server.sql("CREATE SINK m FROM s INTO mongo('t')")
        becomes(lambda: mongo.database.t.count_documents({}), len(amounts), "all rows")
        assert [repr(row["amount"]) for row in mongo.database.t.find().sort("n")] == [
            *(f"Decimal128('{amount}')" for amount in (*amounts[:2], "0.00", amounts[3])),
            repr(amounts[4] + ".00"), "None"]


def back_up(mongo, name):
    """Returns a function that restores the collection and the sinks' positions."""
    backup = {one: list(mongo.database[one].find()) for one in (name, "weir_sinks")}

    def restore():
        for one, documents in backup.items():
            mongo.database[one].delete_many({})
            mongo.database[one].insert_many(documents)
    return restore


def fills_restored_mongodb(mongo, name, relation, clause="", lost=5):
    with Server(env=settings(None, db=mongo.url)) as server:
        def send(first, end):
            assert server.post("s", "".join(f'{{"n":{n}}}\n' for n in range(first, end)))[0] == 200
            becomes(lambda: mongo.database[name].count_documents({}), end, name)
            assert verify(server, "a") == {}
        server.sql("CREATE STREAM s (n INTEGER) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM s GROUP BY n")
        server.sql(f"CREATE SINK a FROM {relation} INTO db('{name}') {clause}")
        send(0, 5)
        restore = back_up(mongo, name)
        send(5, 5 + lost)
        restore()
        send(5 + lost, 6 + lost)


def test_mongodb_is_filled_again_after_a_restore_between_two_writes():
    with Mongo() as mongo:
        fills_restored_mongodb(mongo, "plain", "s")
        fills_restored_mongodb(mongo, "upserts", "s", "KEY (n)")
        fills_restored_mongodb(mongo, "counts", "v")
        mongo.database.create_collection("series", timeseries={"timeField": "_time"})
        fills_restored_mongodb(mongo, "series", "s", lost=12_000)  # a new run looks up only its first 10,000 events


def test_mongodb_is_filled_again_by_an_idle_sink():
    with Mongo() as mongo, Server(env=settings(None, db=mongo.url)) as server:
        server.sql(STREAM)
        server.sql("CREATE SINK a FROM s INTO db('events')")
        server.post("s", events([0]))
        has_written(server, "a", 1)
        restore = back_up(mongo, "events")
        server.post("s", events([1]))
        has_written(server, "a", 2)
        restore()
        becomes(mongo.numbers, [0, 1], "the events")


def test_mongodb_follows_restores_of_an_older_and_a_newer_backup():
    with Mongo() as mongo:
        follows_restores_of_an_older_and_a_newer_backup(mongo, lambda: back_up(mongo, "counts"))


def test_mongodb_takes_upserts_and_is_verified():
    with Mongo() as mongo, Server(env=settings(None, db=mongo.url)) as server:
        server.sql(ROWS_STREAM)
        send_rows(server)
        server.sql("CREATE SINK mongodb FROM s INTO db('t')")
        has_written(server, "mongodb", ROWS)
        mongo.database.t.update_one({"n": 7}, {"$set": {"ok": False}})
        mongo.database.t.delete_one({"n": 8})
        mongo.database.t.insert_one({"_id": "theirs"})
        assert measured_verify(server, "mongodb") == three_differences("0:7", '"theirs"', "0:8")

        for statement in ["CREATE STREAM u (id INTEGER, n INTEGER) PARTITIONS 1",
                          "CREATE MATERIALIZED VIEW v AS SELECT id, max(n) AS n FROM u WHERE id >= 0 GROUP BY id",
                          "CREATE SINK upserts FROM u INTO db('upserts') KEY (id)",
                          "CREATE SINK counts FROM v INTO db('counts')"]:
            server.sql(statement)
        server.post("u", "".join(json.dumps({"id": n % 25, "n": n}) + "\n" for n in range(30)) + "{}")
        has_written(server, "upserts", 30)
        server.kill()
        server.start()
        server.post("u", '{"id": 1, "n": 5000}')
        for name in "upserts", "counts":
            collection = mongo.database[name]
            becomes(lambda: [row["n"] for row in collection.find({"_id": {"$lt": 3}})], [25, 5000, 27], name)
            assert verify(server, name) == ({} if name == "counts" else {"missing": 1,
                                                                         "differences": ['missing {"id":null}']})
        collection.update_one({"_id": 0}, {"$inc": {"n": 1}})
        collection.delete_one({"_id": 1})
        collection.insert_one({"_id": -1})
        assert verify(server, "counts") == three_differences(0, -1, 1)


def test_mongodb_replaces_documents_by_their_object_ids():
    with Mongo() as mongo, Server(env=settings(None, db=mongo.url)) as server:
        def documents(name):
            return {row["_id"]: row["n"] for row in mongo.database[name].find()}

        oid, old, new = module("bson").ObjectId, "0a" * 12, "0b" * 12
        mongo.database.theirs.insert_one({"_id": oid(old), "n": 0})
        server.sql("CREATE STREAM s (id TEXT, wrapped JSON, n INTEGER)")
        for name, key in ("theirs", "id"), ("texts", "id"), ("wrapped", "wrapped"):
            server.sql(f"CREATE SINK {name} FROM s INTO db('{name}') KEY ({key})")
        server.post("s", json.dumps({"id": old, "wrapped": {"$oid": old}, "n": 1}))
        server.post("s", json.dumps({"id": "x", "wrapped": {"$oid": "0c" * 12}, "n": 2}))
        becomes(lambda: documents("theirs"), {oid(old): 1, "x": 2}, "the existing document")
        becomes(lambda: documents("texts"), {old: 1, "x": 2}, "a new collection")
        server.kill()
        mongo.database.theirs.delete_one({"_id": oid(old)})
        mongo.database.texts.update_one({"_id": oid(old)}, {"$set": {"n": 0}}, upsert=True)
        server.start()
        server.post("s", json.dumps({"id": new, "wrapped": {"$oid": new}, "n": 3}))
        becomes(lambda: [documents("theirs").get(oid(new)), documents("texts").get(new)], [3, 3], "the first choice")
        becomes(lambda: documents("wrapped"), {oid(old): 1, oid("0c" * 12): 2, oid(new): 3}, "extended JSON")
        assert verify(server, "wrapped") == {}


def test_mongodb_deletes_the_document_of_a_tombstone():
    with Mongo() as mongo, KafkaServer(env=settings(None, db=mongo.url)) as server:
        def documents(**query):
            return {row["_id"]: row.get("n") for row in mongo.database.t.find(query)}
        server.sql("CREATE STREAM s (sku TEXT FROM KEY, n INTEGER) PARTITIONS 1 WITH ('cleanup.policy' = 'compact')")
        server.sql("CREATE SINK k FROM s INTO db('t') KEY (sku)")
        one, two = b'{"n":1}', b'{"n":2}'
        produce(server.kafka, "s", batch([(b"a", one), (b"b", one), (b"c", None), (b"c", one), (b"b", None)]))
        has_written(server, "k", 5)
        assert documents() == {"a": 1, "c": 1} and verify(server, "k") == {}
        server.kill()
        server.start()
        produce(server.kafka, "s", batch([(b"a", None), (b"c", None), (b"c", two)]))
        becomes(lambda: documents(**{"_weir.deleted": None}), {"c": 2}, "a deletion after a restart")
        assert verify(server, "k") == {}


def duckdb_with_iceberg(folder):
    """Its extensions come from their wheels, so that DuckDB downloads nothing."""
    reader = module("duckdb").connect(config={"extension_directory": folder, "autoinstall_known_extensions": False})
    for name in "avro", "iceberg":
        module("duckdb_extensions").import_extension(name, con=reader)
        reader.execute("LOAD " + name)
    return reader


def mirror_in_iceberg(files, server, postgres):
    """Changes a mirrored table step by step. Yields its rows as PostgreSQL has them, whenever Iceberg has them too."""
    def commits():
        return len(glob.glob(files.path + "/db/t/metadata/snap-*"))
    postgres.rows("CREATE TABLE t (id bigint PRIMARY KEY, name text, price numeric(12, 2), ok boolean, day date, "
                  "at timestamptz, size int); INSERT INTO t SELECT n, 'é' || n, n / 4.0, n % 2 = 0, "
                  "date '2024-01-01' + n % 400, timestamptz '2024-01-01Z' + n * interval '1.000001 s', "
                  "nullif(n % 5, 0) FROM generate_series(1, 50100) n")
    server.sql("CREATE SOURCE t FROM pg('t') INTO t")
    becomes(lambda: server.sql("SELECT state, error FROM sys.sources"), [["running", None]], "the copy")
    server.sql("CREATE SINK lake FROM t INTO out('db/t') FORMAT ICEBERG EVERY 100ms")
    for change in ["SELECT 1", "UPDATE t SET price = -price, name = NULL WHERE id % 1000 = 7",
                   "DELETE FROM t WHERE id BETWEEN 20000 AND 30000; UPDATE t SET id = -id WHERE id = 5",
                   "DELETE FROM t WHERE id > 100", "TRUNCATE t"]:
        before = 0 if change == "SELECT 1" else commits()
        postgres.rows(change)
        with module("psycopg").connect(postgres.address, options="-c datestyle=ISO") as database:
            rows = database.execute("SELECT * FROM t ORDER BY id").fetchall()
        # The sink rests four times as long as its last commit took.
        harness.wait_for(lambda: time.sleep(0.2) or commits() > before, "a commit", 600)
        table = module("pyiceberg.table").StaticTable
        becomes(lambda: [tuple(row.values()) for row in
                         table.from_metadata(files.url + "/db/t").scan().to_arrow().sort_by("id").to_pylist()] == rows,
                True, "PyIceberg after " + change)
        yield rows


def test_pyiceberg_and_duckdb_read_a_mirror_as_postgresql_has_it():
    with Folder() as files, LogicalPostgres() as postgres, \
            Server(env=settings(None, out=files.url, pg=postgres.url)) as server:
        reader, scan = duckdb_with_iceberg(files.folder + "/extensions"), f"iceberg_scan('{files.path}/db/t')"
        for rows in mirror_in_iceberg(files, server, postgres):
            assert reader.sql(f"SELECT * FROM {scan} ORDER BY id").fetchall() == rows
            table = module("pyiceberg.table").StaticTable.from_metadata(files.url + "/db/t")
            assert len(table.scan(row_filter="id = 50").plan_files()) == min(len(rows), 1)

        server.sql("DROP SOURCE t")
        server.sql("INSERT INTO t (id, name, size) VALUES (1, 'a', 5)")
        becomes(lambda: reader.sql(f"SELECT size FROM {scan}").fetchall(), [(5,)], "the row")
        for change in "RENAME COLUMN name TO title", "ALTER COLUMN size TYPE TEXT", "DROP COLUMN price":
            server.sql("ALTER TABLE t " + change)
        row = {"id": 1, "title": "a", "ok": None, "day": None, "at": None, "size": "5"}
        becomes(lambda: reader.sql(f"SELECT * FROM {scan}").to_arrow_table().to_pylist(), [row], "the new columns")
        catalog = module("pyiceberg.catalog.rest").RestCatalog("weir", uri=f"http://127.0.0.1:{server.port}/iceberg")
        becomes(lambda: catalog.load_table("out.lake").scan().to_arrow().to_pylist(), [row], "the catalog")


def test_pyiceberg_reads_every_snapshot_of_a_table_whose_days_are_merged():
    tables = module("pyiceberg.table")
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(ROWS_STREAM)
        server.sql("CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 10ms")
        send_scattered_days(server, 3, 10)
        becomes(lambda: iceberg_summaries(files.path + "/t")[-1]["total-data-files"], "10", "one file a day")
        table = tables.StaticTable.from_metadata(files.url + "/t")
        for snapshot in table.snapshots():
            rows = table.scan(snapshot_id=snapshot.snapshot_id).to_arrow().sort_by("n").to_pylist()
            assert [(row["n"], row["t"], row["price"], row["ok"]) for row in rows] == [
                (n, "é" * (n % 10), n % 10 / 4, n % 10 > 1) for n in range(int(snapshot.summary["total-records"]))]
            late = table.scan(snapshot_id=snapshot.snapshot_id, row_filter="ts > '2023-11-23T00:00:00+00:00'")
            assert len(late.to_arrow()) == len(rows) // 10
        assert len(late.plan_files()) == 1


def test_iceberg_is_verified_after_pyarrow_has_rewritten_a_file():
    arrow, parquet = module("pyarrow"), module("pyarrow.parquet")
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(ROWS_STREAM)
        send_rows(server)
        server.sql("CREATE SINK iceberg FROM s INTO out('t') FORMAT ICEBERG EVERY 1h")
        becomes(lambda: verify(server, "iceberg") or server.sql("SELECT written FROM sys.sinks"), [[ROWS]], "a commit")
        path = max(glob.glob(files.path + "/t/data/*/*"), key=os.path.getsize)
        table = parquet.ParquetFile(path).read()
        changed, missing = table.slice(7, 2).to_pylist()
        others = arrow.Table.from_pylist([{**changed, "t": None}, {**missing, "_offset": ROWS}], table.schema)
        table = arrow.concat_tables([table.slice(0, 7), others, table.slice(9)])
        for codec, pages in ("snappy", "1.0"), ("zstd", "2.0"), ("gzip", "1.0"), ("none", "2.0"):
            parquet.write_table(table, path, compression=codec, data_page_version=pages, data_page_size=500,
                                write_batch_size=50)
            assert measured_verify(server, "iceberg") == three_differences(
                f"0:{changed['_offset']}", f"0:{ROWS}", f"0:{missing['_offset']}")
        parquet.write_table(table, path, use_dictionary=False, column_encoding={"n": "DELTA_BINARY_PACKED"})
        assert measured_verify(server, "iceberg") == three_differences(
            f"0:{changed['_offset']}", f"0:{ROWS}", f"0:{missing['_offset']}")


def test_a_column_named_day_keeps_its_values_in_parquet_files():
    duckdb, parquet = module("duckdb"), module("pyarrow.parquet")
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (day TEXT)")
        server.sql("CREATE SINK p FROM s INTO out('t') EVERY 1ms")
        server.post("s", '{"day": "Monday"}')
        becomes(lambda: duckdb.sql(f"SELECT day FROM '{files.path}/t/*/*.parquet'").fetchall(), [("Monday",)], "DuckDB")
        assert parquet.read_table(files.path + "/t")["day"].to_pylist() == ["Monday"]


def test_s3_survives_faults_and_its_files_are_read_once():
    with S3() as s3:
        survives_faults({"parquet": s3, "iceberg": IcebergOnS3(s3)}, down_seconds=5)
        with Server(env=settings(s3.folder, lake=s3.url, wrong=(s3.url[0], "another-secret"))) as server:
            assert b"written and removed\n" in server.cli("connection", "test", "lake").stdout
            assert b"SignatureDoesNotMatch" in server.cli("connection", "test", "wrong").stderr
            for n, name in enumerate(["a b+c&d", "ü%41", "x=1,'y'"]):
                s3.client.put_object(Bucket="lake", Key=f"weir/in/{name}.gz", Body=gzip.compress(events([n]).encode()))
            server.sql(STREAM)
            server.sql("CREATE SOURCE drops FROM lake('in/*.gz') INTO s")
            becomes(lambda: server.sql("SELECT n FROM s ORDER BY n"), [[0], [1], [2]], "the files")


def test_kafka_survives_faults_and_its_topic_is_read_once():
    with GuardedKafka() as kafka:
        survives_faults({"kafka": kafka}, down_seconds=5)
        producer = kafka.clients.Producer({"bootstrap.servers": kafka.address, "compression.codec": "zstd",
                                           "log_level": 0})
        with Server(env=settings(None, kafka=kafka.url)) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            server.sql("CREATE SOURCE topic FROM kafka('in') INTO s")
            for begin in range(0, 60_000, 20_000):
                for n in range(begin, begin + 20_000):
                    producer.produce("in", json.dumps({"n": n}, indent=1))
                producer.flush()
                becomes(lambda: server.sql("SELECT events FROM sys.streams")[0][0] > begin, True, "some events")
                server.kill()
                server.start()
            becomes(lambda: server.sql("SELECT count(*), count(DISTINCT n) FROM s"), [[60_000, 60_000]], "the topic")


SPARK_PROGRAM = """
public class Count {
    public static void main(String[] words) {
        var spark = org.apache.spark.sql.SparkSession.builder().master("local[1]").config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1").config("spark.sql.shuffle.partitions", "1")
            .config("spark.sql.catalog.default_iceberg", "org.apache.iceberg.spark.SparkCatalog")
            .config("spark.sql.catalog.default_iceberg.type", "hadoop")
            .config("spark.sql.catalog.default_iceberg.warehouse", "unused").getOrCreate();
        spark.read().format("iceberg").load(words[0]).createOrReplaceTempView("t");
        System.out.println(spark.sql("SELECT count(DISTINCT n), sum(n), count(note) FROM t").first());
        System.out.println(spark.sql("SELECT count(id) FROM t WHERE ts < TIMESTAMP '2023-11-16 00:00:00Z'").first());
        spark.stop();
    }
}
"""


def test_pyiceberg_and_spark_read_a_table_after_1000_commits():
    tables, commits = module("pyiceberg.table"), int(os.environ.get("COMMITS", 1000))
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(STREAM)
        server.sql("CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 1ms")
        for n in range(commits):
            if n == commits - 1:
                server.sql("ALTER STREAM s ADD COLUMN note TEXT")
            server.post("s", events([n], **({"note": "x"} if n == commits - 1 else {})))
            harness.wait_for(lambda: glob.glob(f"{files.path}/t/data/*/*-{n}-{n + 1}-*"), "a commit")
        becomes(lambda: server.sql("SELECT written FROM sys.sinks"), [[commits]], "the last commit")
        table = tables.StaticTable.from_metadata(files.url + "/t")
        assert sorted(table.scan().to_arrow()["n"].to_pylist()) == list(range(commits))
        early = min(commits, 155)
        planned = table.scan(row_filter="ts < '2023-11-16T00:00:00+00:00'").plan_files()
        assert sum(task.file.record_count for task in planned) == early
        assert len(table.snapshots()) <= 50 and len(table.current_snapshot().manifests(table.io)) <= 17
        with tempfile.TemporaryDirectory() as folder:
            with open(folder + "/Count.java", "w") as file:
                file.write(SPARK_PROGRAM)
            opens = [f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in ("java.lang", "java.nio", "sun.nio.ch")]
            done = subprocess.run([*java("spark"), *opens, "Count.java", files.url + "/t"], cwd=folder, text=True,
                                  capture_output=True, env=dict(os.environ, SPARK_LOCAL_IP="127.0.0.1"))
            want = [f"[{commits},{sum(range(commits))},1]", f"[{early}]"]
            assert done.stdout.split()[-2:] == want, done.stdout[-1000:] + done.stderr[-3000:]


SPARK_SHELL = """
public class Shell {
    public static void main(String[] words) {
        var spark = org.apache.spark.sql.SparkSession.builder().master("local[1]").config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1").config("spark.sql.shuffle.partitions", "1")
            .config("spark.sql.extensions", "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions")
            .config("spark.sql.catalog.lake", "org.apache.iceberg.spark.SparkCatalog")
            .config("spark.sql.catalog.lake.type", "hadoop").config("spark.sql.catalog.lake.cache-enabled", "false")
            .config("spark.sql.catalog.lake.warehouse", words[0]).getOrCreate();
        for (var in = new java.util.Scanner(System.in); in.hasNextLine();)
            System.out.println("rows " + spark.sql(in.nextLine()).toJSON().collectAsList());
        spark.stop();
    }
}
"""


@contextlib.contextmanager
def spark_shell(warehouse):
    """A function from a statement to its rows. The catalog `lake` has the tables in that folder."""
    opens = [f"--add-opens=java.base/{name}=ALL-UNNAMED"
             for name in ("java.lang", "java.nio", "sun.nio.ch", "sun.util.calendar")]
    with tempfile.TemporaryDirectory() as folder, open(folder + "/log", "w+") as log:
        with open(folder + "/Shell.java", "w") as file:
            file.write(SPARK_SHELL)
        with subprocess.Popen([*java("spark"), *opens, "Shell.java", warehouse], cwd=folder, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                              env=dict(os.environ, SPARK_LOCAL_IP="127.0.0.1")) as spark:
            def run(statement):
                print(statement, file=spark.stdin, flush=True)
                for line in spark.stdout:
                    if line.startswith("rows "):
                        return json.loads(line[5:])
                log.seek(0)
                raise AssertionError(f"{statement}: {log.read().partition('Exception in thread')[2][:3000]}")
            try:
                yield run
            finally:
                spark.kill()


def test_spark_reads_and_maintains_a_table_while_its_sink_goes_on():
    tables, sent = module("pyiceberg.table"), []
    with Folder() as files, Server(env=settings(None, out=files.url)) as server, spark_shell(files.url) as spark:
        def commit(count):
            for _ in range(count):
                sent.append(len(sent))
                server.post("s", events(sent[-1:]))
                # Once the table has other partitions, the sink writes into data/ itself, and numbers a commit's files.
                data = files.path + "/db/t/data"
                patterns = f"{data}/day=*/*-{len(sent)}-*.parquet", f"{data}/*-{len(sent)}-*-0.parquet"
                becomes(lambda: sum(len(glob.glob(pattern)) for pattern in patterns), 1, "a file")
            becomes(lambda: server.sql("SELECT state, error, written FROM sys.sinks"), [["running", None, len(sent)]],
                    "the sink")

        def numbers():
            return sorted(tables.StaticTable.from_metadata(files.url + "/db/t").scan().to_arrow()["n"].to_pylist())

        server.sql(STREAM)
        server.sql("CREATE SINK lake FROM s INTO out('db/t') FORMAT ICEBERG EVERY 1ms")
        harness.wait_for(lambda: glob.glob(files.path + "/db/t/metadata/version-hint.text"), "the table")
        spark("ALTER TABLE lake.db.t SET TBLPROPERTIES ('weir.merge-files' = 'false')")
        commit(20)
        rows = spark("SELECT * FROM lake.db.t ORDER BY n")
        assert [row["n"] for row in rows] == sent
        assert list(rows[0]) == ["id", "n", "g", "ts", "_stream_partition", "_offset"]
        assert spark("CALL lake.system.rewrite_data_files('db.t')")[0]["rewritten_data_files_count"] == 20
        for statement in ["ALTER TABLE lake.db.t CREATE TAG compacted",
                          "CALL lake.system.rewrite_manifests('db.t')",
                          "CALL lake.system.expire_snapshots('db.t', TIMESTAMP '2999-01-01 00:00:00', 1)",
                          "ALTER TABLE lake.db.t RENAME COLUMN _stream_partition TO _partition",
                          "ALTER TABLE lake.db.t RENAME COLUMN _partition TO _stream_partition",
                          "ALTER TABLE lake.db.t ADD COLUMN theirs STRING",
                          "ALTER TABLE lake.db.t ADD PARTITION FIELD g",
                          "ALTER TABLE lake.db.t SET TBLPROPERTIES ('write.metadata.compression-codec' = 'gzip', "
                          "'write.delete.mode' = 'merge-on-read')"]:
            commit(2)
            assert numbers() == sent, statement
            spark(statement)
        spark("DELETE FROM lake.db.t WHERE n = 3")
        server.kill()
        server.start()
        commit(52)
        assert numbers() == [n for n in sent if n != 3]
        assert spark("CALL lake.system.rewrite_data_files('db.t')")[0]["rewritten_data_files_count"] > 0
        commit(1)
        assert [row["n"] for row in spark("SELECT * FROM lake.db.t ORDER BY n")] == [n for n in sent if n != 3]
        assert len(spark("SELECT * FROM lake.db.t VERSION AS OF 'compacted'")) == 22


def test_spark_reads_a_mirror_and_the_sink_undoes_its_changes():
    with Folder() as files, spark_shell(files.url) as spark, LogicalPostgres() as postgres, \
            Server(env=settings(None, out=files.url, pg=postgres.url)) as server:
        for rows in mirror_in_iceberg(files, server, postgres):
            assert spark("SELECT count(*) AS n, coalesce(sum(id), 0) AS ids, count(name) AS names FROM lake.db.t") == [
                {"n": len(rows), "ids": sum(row[0] for row in rows), "names": sum(bool(row[1]) for row in rows)}]
        spark("INSERT INTO lake.db.t VALUES (1, NULL, NULL, NULL, NULL, NULL, NULL)")
        becomes(lambda: spark("SELECT id FROM lake.db.t"), [], "the sink has written its own rows again")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # the S3 clients ask only the server that the test starts
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
