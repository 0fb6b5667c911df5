"""A sink without new rows looks at its target now and then."""
import shutil

import pytest

from support.connectors import state_of
from support.harness import Server
from support.sinks import has_written, iceberg_summaries, sink_says
from support.targets import STREAM, Folder, PostgresTarget, Redis, becomes, events, settings

pytestmark = pytest.mark.hurried


def send(server: Server, numbers: range) -> None:
    server.post("s", events(numbers))
    server.sql("INSERT INTO t VALUES " + ", ".join(f"({n}, 1)" for n in numbers))


def fill(server: Server, numbers: range) -> None:
    send(server, numbers)
    has_written(server, "a", numbers.stop)
    has_written(server, "b", numbers.stop)


def create_sinks(server: Server, count: int) -> None:
    """The rows come first, because a row that is added during a sink's first pass can be written twice."""
    server.sql(STREAM)
    server.sql("CREATE TABLE t (g INTEGER PRIMARY KEY, events INTEGER)")
    send(server, range(count))
    for sink, rest in ("a", "s INTO out('events')"), ("b", "t INTO out('counts')"):
        server.sql(f"CREATE SINK {sink} FROM {rest}")
        has_written(server, sink, count)


def has_all(target: PostgresTarget | Redis, count: int) -> None:
    becomes(target.numbers, list(range(count)), "the events")
    becomes(target.counts, dict.fromkeys(range(count), 1), "the rows")


def test_idle_sinks_fill_a_postgresql_that_was_put_back() -> None:
    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        tables = "events", "counts", "weir_sinks"
        postgres.rows("DROP TABLE events")
        create_sinks(server, 3)
        postgres.rows("".join(f"CREATE TABLE saved_{name} AS TABLE {name};" for name in tables))
        fill(server, range(3, 6))
        postgres.rows("".join(f"DELETE FROM {name}; INSERT INTO {name} TABLE saved_{name};" for name in tables))
        postgres.stop()
        postgres.start()
        has_all(postgres, 6)

        # Single tables lose their rows, and the positions stay.
        server.post("s", events([6]))
        has_written(server, "a", 7)
        postgres.rows("TRUNCATE events, counts")
        becomes(postgres.counts, dict.fromkeys(range(6), 1), "the rows")
        sink_says(server, "warning", "RESEND MISSING EVENTS")


def test_idle_sinks_fill_a_redis_that_has_started_empty() -> None:
    with Redis("--appendonly", "no", "--save", "") as redis, Server(env=settings(None, out=redis.url)) as server:
        create_sinks(server, 3)
        redis.stop()
        redis.start()
        has_all(redis, 3)


def test_an_idle_sink_fills_an_iceberg_table_that_was_put_back() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        table, saved = files.path + "/t", files.folder + "/saved"
        server.sql(STREAM)
        server.sql("CREATE SINK a FROM s INTO out('t') FORMAT ICEBERG EVERY 100ms")
        server.post("s", events([0]))
        has_written(server, "a", 1)
        shutil.copytree(table, saved)
        server.post("s", events([1]))
        has_written(server, "a", 2)
        shutil.move(table, files.folder + "/lost")
        shutil.move(saved, table)
        becomes(lambda: iceberg_summaries(table)[-1]["total-records"], "2", "the rows")


def test_an_idle_sink_leaves_a_restore_alone_that_has_dropped_its_tables() -> None:
    def looks() -> int:
        with open(postgres.folder + "/log") as log:
            return log.read().count('relation "weir_sinks" does not exist')

    with PostgresTarget() as postgres, Server(env=settings(None, out=postgres.url)) as server:
        create_sinks(server, 3)
        postgres.rows("DROP TABLE events, counts, weir_sinks")
        becomes(lambda: looks() >= 4, True, "the sinks look again")
        assert postgres.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == []
        assert state_of(server, "a") == state_of(server, "b") == ["running", None]
