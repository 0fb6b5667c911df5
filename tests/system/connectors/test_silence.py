"""Connectors behind a relay that goes silent. These tests mostly wait, so their cases run side by side."""
import contextlib
import json
import subprocess
import tempfile

import pytest

from support.archives import wait_for_state
from support.databases import LogicalPostgres
from support.harness import Server
from support.kafka_port import KafkaServer
from support.networks import Store
from support.silence import CONNECTORS, RECOVERY_WITHIN, SilentRelay, outlives_silence, wait_for_each
from support.targets import Receiver, Redis, becomes, settings


def postgres_relay(postgres: LogicalPostgres, bytes_per_second: int | None = None) -> SilentRelay:
    return SilentRelay(postgres.folder + "/.s.PGSQL.5432", bytes_per_second)


def postgres_url(relay: SilentRelay, user: str = "postgres") -> str:
    return f"postgresql://{user}@{relay.address}/postgres?sslmode=disable&gssencmode=disable"


def count_in(postgres: LogicalPostgres, table: str) -> int:
    exists = postgres.rows(f"SELECT to_regclass('{table}')") == [table]
    return int(postgres.rows(f"SELECT count(*) FROM {table}")[0]) if exists else 0


@pytest.mark.slow
def test_silence_shows_as_lag_and_each_kind_of_connector_recovers() -> None:
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        folder = enter(tempfile.TemporaryDirectory(prefix="weir-test-"))
        postgres, redis, hook, store = enter(LogicalPostgres()), enter(Redis()), enter(Receiver()), enter(Store())
        to_postgres, to_open, to_wal = (enter(postgres_relay(postgres)) for _ in range(3))
        to_redis, to_hook, to_store = (enter(SilentRelay(target.port)) for target in (redis, hook, store))
        to_kafka, to_leader = enter(SilentRelay()), enter(SilentRelay())
        kafka = enter(KafkaServer(env={"WEIR_KAFKA_ADVERTISE": to_leader.address}))
        to_kafka.upstream = to_leader.upstream = int(kafka.kafka.split(":")[1])
        s3 = f"s3://weir@lake/%s?region=us-east-1&endpoint={to_store.url}"
        server = enter(Server(env={"WEIR_ARCHIVE_TO": "vault", "WEIR_ALERTS_LAG": "5s", **settings(
            folder, pg=postgres_url(to_postgres), pg_open=postgres_url(to_open), pg_wal=postgres_url(to_wal),
            redis=f"redis://{to_redis.address}", hook=(to_hook.url, hook.url[1]), kafka=f"kafka://{to_kafka.address}",
            lake=(s3 % "lake", store.secrets["weir"]), vault=(s3 % "vault", store.secrets["weir"]))}))

        postgres.rows("CREATE TABLE t (n int PRIMARY KEY)")
        for topic in "given", "taken":
            kafka.sql(f"CREATE STREAM {topic} (n INTEGER) PARTITIONS 1")
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS events FROM s GROUP BY n")
        # The lag of a stream's sink follows from its position, so most of these read the view.
        sinks = {
            "to_pg": ("s INTO pg('events')", lambda: count_in(postgres, "events")),
            "to_pg_open": ("v INTO pg_open('counts')", lambda: count_in(postgres, "counts")),
            "to_redis": ("v INTO redis('counts')", lambda: len(redis.counts())),
            "to_hook": ("v INTO hook", lambda: len({change["key"]["n"] for _, body in list(hook.messages)
                                                    for change in json.loads(body)})),
            "to_kafka": ("v INTO kafka('taken')", lambda: kafka.sql("SELECT count(DISTINCT n) FROM taken")[0][0]),
            "to_s3": ("s INTO lake('out') FORMAT NDJSON EVERY 100ms", lambda: len(store.under("lake/out/"))),
        }
        counts = {name: count for name, (_, count) in sinks.items()}
        for name, (text, _) in sinks.items():
            server.sql(f"CREATE SINK {name} FROM {text}")
        for name, text in {"pg": "pg('t')", "pg_open": "pg_open('t')", "pg_wal": "pg_wal('t')",
                           "kafka": "kafka('given')", "s3": "lake('in/*.ndjson')"}.items():
            server.sql(f"CREATE TABLE of_{name} (n INTEGER PRIMARY KEY)" if name.startswith("pg") else
                       f"CREATE STREAM of_{name} (n INTEGER)")
            server.sql(f"CREATE SOURCE from_{name} FROM {text} INTO of_{name}")
            counts["from_" + name] = lambda name=name: server.sql(f"SELECT count(*) FROM of_{name}")[0][0]

        def write(n: int) -> None:
            line = json.dumps({"n": n}) + "\n"
            assert server.post("s", line)[0] == kafka.post("given", line)[0] == 200
            postgres.rows(f"INSERT INTO t VALUES ({n})")
            with store.lock:
                store.files[f"lake/in/{n}.ndjson"] = line.encode()

        def silence_some() -> None:
            to_open.silence()
            to_wal.silence(containing=b"replication")

        def is_behind() -> bool:
            return server.sql("SELECT DISTINCT health FROM sys.health WHERE name IN ('of_pg', 'of_s3')") == [["behind"]]

        # Kafka's bootstrap address goes on answering. Only the partition's leader is silent.
        outlives_silence(server, [to_postgres, to_redis, to_hook, to_store, to_leader], write, counts, silence_some,
                         also={"health": is_behind})
        wait_for_state(server, "running")
        assert server.sql("SELECT name FROM sys.health WHERE health <> 'current'") == []
        becomes(lambda: server.sql("SELECT lag_ms FROM sys.archive"), [[0]], "the archive's lag")


@pytest.mark.costly
def test_silence_of_a_busy_or_quiet_postgresql_is_no_failure() -> None:
    """Each of these takes longer than the ten seconds after which a silent connection is probed."""
    with LogicalPostgres() as postgres, postgres_relay(postgres) as relay, \
            postgres_relay(postgres, bytes_per_second=50_000) as slow_relay, \
            Server(env=settings(None, pg=postgres_url(relay), pg_new=postgres_url(relay),
                                pg_slow=postgres_url(slow_relay), pg_alone=postgres_url(relay, "alone"))) as server:
        postgres.rows("""
            CREATE TABLE t (n int PRIMARY KEY); CREATE TABLE locked (n int); CREATE TABLE busy (n int);
            CREATE TABLE busy_alone (n int); CREATE ROLE alone LOGIN CONNECTION LIMIT 1 IN ROLE postgres;
            GRANT CREATE ON SCHEMA public TO alone;
            CREATE FUNCTION work() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(22); RETURN NEW; END';
            CREATE TRIGGER work BEFORE INSERT ON busy FOR EACH ROW EXECUTE FUNCTION work();
            CREATE TRIGGER work BEFORE INSERT ON busy_alone FOR EACH ROW EXECUTE FUNCTION work()""")
        for statement in ["CREATE STREAM s (n INTEGER)", "CREATE STREAM wide (text TEXT) PARTITIONS 1",
                          "CREATE SOURCE quiet FROM pg('t') PREFIX quiet_",
                          "CREATE SINK locked FROM s INTO pg('locked')", "CREATE SINK busy FROM s INTO pg('busy')",
                          "CREATE SINK busy_alone FROM s INTO pg_alone('busy_alone')",
                          "CREATE SINK large FROM wide INTO pg_slow('large')"]:
            server.sql(statement)
        becomes(lambda: server.sql("SELECT state FROM sys.sources"), [["running"]], "the first source")
        becomes(lambda: count_in(postgres, "weir_sinks") >= 4, True, "the sinks have begun")

        # A new slot waits for this transaction too.
        blocking = "BEGIN; SELECT txid_current(); LOCK locked; SELECT pg_sleep(22); COMMIT"
        with subprocess.Popen([*postgres.psql(), "-c", blocking], stdout=subprocess.DEVNULL):
            becomes(lambda: postgres.rows("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), ["1"],
                    "the lock")
            server.sql("CREATE SOURCE new FROM pg_new('t') PREFIX new_")
            server.sql("INSERT INTO s VALUES (1)")
            assert server.post("wide", (json.dumps({"text": "x" * 10_000}) + "\n") * 100)[0] == 200

            def is_done() -> bool:
                now = {name: (state, lag_ms) for name, state, lag_ms, _ in server.sql(CONNECTORS)}
                assert now["quiet"] == ("running", 0), now
                return all(one == ("running", 0) for one in now.values())
            wait_for_each({"all": is_done}, RECOVERY_WITHIN, lambda: server.sql(CONNECTORS))
        assert [count_in(postgres, table) for table in ("locked", "busy", "busy_alone", "large")] == [1, 1, 1, 100]
        with open(server.log.name) as log:
            assert "_retrying" not in log.read()
