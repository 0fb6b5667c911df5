"""The manual's limits on definitions: the largest ones give right results, and beyond them an error names the limit."""
import concurrent.futures
import contextlib
import json
import pathlib
import select
from collections.abc import Callable
from typing import Any

import pytest

from support import serving
from support.caps import capped
from support.harness import Server, preloaded, wait_for, wait_live
from support.kafka import batch, logged_in, produce
from support.kafka_port import CREATE_TOPICS, KafkaServer, Wire, pack
from support.released import CLOCK_SOURCE
from support.serving import KEYS, bearer

DAY = 86_400


def listed(item: str, count: int, between: str = ", ") -> str:
    return between.join(item.replace("#", str(n)) for n in range(count))


def refusals(server: Server, key: str, statement: Callable[[int], str], numbers: range) -> list[str]:
    """Runs the statements, several at a time."""
    def run(number: int) -> str:
        status, _, answer = server.request("POST", "/v1/sql", statement(number), bearer(key))
        return "" if status == 200 else f"{status} {json.loads(answer)['detail']}"
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return [said for said in pool.map(run, numbers) if said]


def assert_limit(server: Server, key: str, statement: Callable[[int], str], fitting: range, named: str) -> None:
    assert refusals(server, key, statement, fitting) == []
    beyond = refusals(server, key, statement, range(fitting.stop, fitting.stop + 100))
    assert len(beyond) > 95 and all(said.startswith("413") and named in said for said in beyond), beyond[:1]


@pytest.mark.costly
def test_the_largest_definitions_give_right_results() -> None:
    """test_query_limits.py has the errors beyond them."""
    name, text = "n" * 249, "x" * 99_000
    with Server() as server, capped(server):
        server.sql(f"CREATE STREAM {name} ({listed('c# INTEGER', 200)}) PARTITIONS 256 BY c0")
        server.post(name, "".join(json.dumps({"c0": n, "c199": 2}) + "\n" for n in range(5000)))
        assert server.sql(f"SELECT sum(c199), count(DISTINCT _partition) FROM {name}") == [[10_000, 256]]
        server.sql(f"CREATE STREAM f0 (k INTEGER FROM '${'.a' * 16}', long TEXT DEFAULT '{text}')")
        server.sql("CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER)")
        server.sql("INSERT INTO t VALUES (7, 3)")
        server.sql(f"CREATE VIEW v0 AS SELECT k, length('{text[:32_000]}') AS size FROM f0")
        server.sql(f"CREATE STREAM joined AS SELECT {listed('t#.n', 8, ' + ')} AS n FROM f0 "
                   + listed("JOIN t AS t# ON t#.k = f0.k", 8, " "))
        for n in range(8):
            server.sql(f"CREATE STREAM f{n + 1} AS SELECT k + 1 AS k FROM f{n}")
            wait_live(server, f"f{n + 1}")
        for n in range(7):
            server.sql(f"CREATE VIEW v{n + 1} AS SELECT k + 1 AS k, size FROM v{n}")
        wait_live(server, "joined")
        server.post("f0", '{"a":' * 16 + "7" + "}" * 16)
        assert server.sql("SELECT length(long), f8.k, v7.k, size, n FROM f0, f8, v7, joined") == [
            [99_000, 15, 14, 32_000, 24]]
        for query, address, want in [
                (f"AS SELECT length('{text[:65_000]}') AS n", "", 65_000),
                (f"AS SELECT length({listed(':p#', 64, ' || ')}) AS n", listed("p#=a", 64, "&"), 64),
                (f"({listed(':p# INTEGER', 32)}) AS SELECT {listed(':p#', 32, ' + ')} AS n",
                 listed("p#=#", 32, "&"), 496),
                ("(:a TEXT) AS SELECT length(:a) AS n", "a=" + text[:4096], 4096),
                ("(:a INTEGER[]) AS SELECT count(*) AS n FROM generate_series(0, 5000) i WHERE i IN (:a)",
                 "a=" + listed("#", 1000, ","), 1000)]:
            server.sql("CREATE OR REPLACE QUERY q " + query)
            assert json.loads(server.request("GET", "/v1/queries/q/rows?" + address)[2])["rows"] == [[want]]


# limit: Definitions: earlier DEFAULTs
@pytest.mark.costly
def test_limit_of_the_earlier_names_of_a_column() -> None:
    """Two columns take turns with three names, so each takes a name away from the other."""
    with Server() as server, capped(server):
        server.sql("CREATE STREAM s (m0 INTEGER, m1 INTEGER)")
        for n in range(160):
            old, other, free = (f"m{(n + step) % 3}" for step in range(3))
            server.post("s", json.dumps({old: n % 2, other: 1 - n % 2, free: 1 - n % 2}))
            status, _, answer = server.sql_answer(f"ALTER STREAM s RENAME COLUMN {old} TO {free}")
            if status != 200:
                break
        assert (n, status) == (16, 413) and b"16 earlier names" in answer, answer
        assert server.sql("SELECT * FROM s") == [[0, 1]] * (n + 1)


# limit: Definitions: a file for
@pytest.mark.costly
def test_limit_of_a_file_for_weir_apply(tmp_path: pathlib.Path) -> None:
    def apply(size: int) -> Any:
        path = tmp_path / "all.sql"
        path.write_text("CREATE STREAM s (a TEXT);\n-- ".ljust(size, "x"))
        return server.cli("apply", str(path))
    with Server() as server, capped(server):
        assert apply(16 << 20).returncode == 0 and server.sql("SELECT count(*) FROM s") == [[0]]
        done = apply(100 << 20)
        assert done.returncode != 0 and (b"16777216" in done.stderr or b"16 MiB" in done.stderr), done.stderr


# limit: Definitions: SQL of all streams
@pytest.mark.slow
def test_limit_of_the_sql_of_all_streams_and_a_keys_share() -> None:
    """A key that is no admin's can create topics."""
    configs = [pack("SS", f"{role}.replication.throttled.replicas", listed("0:0", 1024, ","))
               for role in ("leader", "follower")]

    def create(key: str, first: int, count: int) -> list[tuple[int, str]]:
        said = []
        with contextlib.closing(logged_in(server, key)) as wire:
            for begin in range(first, first + count, 20):
                topics = [pack("SihAA", f"s{n}", 1, 1, [], configs) for n in range(begin, first + count)[:20]]
                said += wire.ask(CREATE_TOPICS, 4, pack("Aib", topics, 100_000, False), "i[ShS]")[1]
        return [(code, message) for _, code, message in said if code]
    with KafkaServer(env=KEYS) as server, capped(server, cpu_seconds=300):
        for key, first, count, named in ("app", 0, 485, "4 MiB of SQL"), ("ops", 485, 1455, "16 MiB of SQL"):
            assert create(key, first, count) == []
            beyond = create(key, 10 ** 6 + first, 1000)
            assert len(beyond) > 900 and all(named in message for _, message in beyond), beyond[:1]
        assert server.post("s0", "{}", headers=bearer("app"))[1]["accepted"] == 1


# limit: Definitions: saved queries
# limit: Definitions: SQL of all saved queries
@pytest.mark.parametrize(("count", "size", "named"), [
    pytest.param(1000, 1, "1000", marks=pytest.mark.slow, id="count"),
    pytest.param(128, 65_000, "8 MiB", marks=pytest.mark.costly, id="bytes")])
def test_limits_of_all_saved_queries(count: int, size: int, named: str) -> None:
    with Server(env=KEYS) as server, capped(server):
        assert_limit(server, "ops", lambda n: f"CREATE QUERY q{n} AS SELECT length('{'x' * size}') AS n", range(count),
                     named)
        assert serving.rows(server, "app", f"q{count - 1}") == [[size]]


# limit: Definitions: indexes of a table or view
@pytest.mark.slow
def test_limit_of_all_indexes() -> None:
    with Server(env=KEYS) as server, capped(server, cpu_seconds=120):
        for table in range(35):
            serving.sql(server, f"CREATE TABLE t{table} (k INTEGER PRIMARY KEY, {listed('c# INTEGER', 32)})")
        assert_limit(server, "ops", lambda n: f"CREATE INDEX ON t{n // 32} (c{n % 32})", range(1000), "1000")
        serving.sql(server, "INSERT INTO t0 (k, c31) VALUES (1, 2)")
        assert serving.sql(server, "SELECT k FROM t0 WHERE c31 = 2") == [[1]]


# limit: Definitions: names or prefixes of streams
def test_limit_of_the_streams_of_a_key() -> None:
    with Server(env=KEYS) as server, capped(server):
        below, beyond = (server.request("POST", f"/v1/keys/k{n}?role=writer&streams={listed('s#', n, ',')}", None,
                                        bearer("ops")) for n in (100, 1000))
        key = bearer(json.loads(below[2])["key"])
        assert [server.post(name, "{}", headers=key)[0] for name in ("s99", "s100")] == [200, 404]
        assert beyond[0] == 400 and b"100 entries" in beyond[2], beyond


# limit: Definitions: a token
# limit: Definitions: buckets of gap filling
# limit: Definitions: size of that result
@pytest.mark.costly
def test_limits_of_a_token_and_of_what_it_reads() -> None:
    with Server(env=KEYS) as server, capped(server):
        serving.sql(server, "CREATE STREAM s (at TIMESTAMP)")
        serving.sql(server, "CREATE QUERY has (:a TEXT[]) AS SELECT repeat('x', 200) IN (:a) AS n")
        below, beyond = (serving.mint(server, queries=["has"], parameters={"a": ["x" * 200] * n}) for n in (28, 75))
        token = json.loads(below[2])["token"]
        assert len(token) > 7600 and serving.rows(server, token, "has") == [[1]]
        assert beyond[0] == 413 and b"8000 bytes" in beyond[2], beyond

        serving.sql(server, "CREATE QUERY gaps (:from TIMESTAMP, :to TIMESTAMP) AS SELECT count(*) AS n FROM ("
                            "SELECT time_bucket_gapfill('1s', at), count(*) FROM s WHERE at >= :from AND at < :to "
                            "GROUP BY 1)")
        token = serving.token(server, queries=["gaps"], parameters="none")
        assert serving.rows(server, token, "gaps", "from=2026-01-01&to=2026-01-02T03:46:40Z") == [[100_000]]
        status, said = serving.refusal(serving.ask(server, token, "gaps", "from=2026-01-01&to=2126-01-01"))
        assert status == 413 and "100000 buckets" in said, said

        # A key's result is not shared above the limit, but it is whole.
        serving.sql(server, "CREATE QUERY wide (:n INTEGER) MAX AGE 1m AS "
                            "SELECT repeat('x', 10000) AS a FROM generate_series(1, :n)")
        assert [len(serving.rows(server, "app", "wide", f"n={n}")) for n in (830, 4000)] == [830, 4000]


# limit: Definitions: size of that result
@pytest.mark.costly
def test_limit_of_a_result_that_requests_share() -> None:
    def runs(count: int) -> int:
        """The key's two workers are busy, so the equal requests all wait."""
        blockers = [serving.begin(server, "app", "endless", f"site={site}") for site in (1, 2)]
        wait_for(lambda: serving.sql(server, running) == [[2]], "the endless queries")
        equal = [serving.begin(server, "app", "wide", f"n={count}") for _ in range(4)]
        serving.sql(server, "SELECT 1")
        for blocker in blockers:
            blocker.close()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = list(pool.map(lambda one: json.loads(one.getresponse().read())["rows"], equal))
        assert {len(rows) for rows in results} == {count}
        return len({rows[0][0] for rows in results})
    running = "SELECT count(*) FROM sys.query_log WHERE state = 'running' AND sql LIKE '/* endless%'"
    with Server(env=KEYS) as server, capped(server):
        serving.sql(server, f"CREATE QUERY endless (:site INTEGER) AS {serving.ENDLESS}")
        serving.sql(server, "CREATE QUERY wide (:n INTEGER) AS "
                            "SELECT random() AS r, repeat('x', 10000) AS a FROM generate_series(1, :n)")
        assert runs(830) < 4 and runs(4000) == 4


# limit: Definitions: waiting queries of all tokens
@pytest.mark.slow
def test_limit_of_the_waiting_queries_of_all_tokens() -> None:
    """They must all arrive before the first one reaches its time limit."""
    with serving.serving() as server, capped(server, cpu_seconds=60), contextlib.ExitStack() as stack:
        serving.sql(server, f"CREATE QUERY endless (:site INTEGER) AS {serving.ENDLESS}")
        holders = [serving.token(server, queries=["endless"], parameters={"site": site}) for site in range(600)]
        flood = [stack.enter_context(contextlib.closing(serving.begin(server, one, "endless"))) for one in holders]

        def answered() -> list[Any]:
            return select.select([one.sock for one in flood], [], [], 0)[0]
        wait_for(lambda: len(answered()) >= 600 - 128 - 3, "the refusals")
        assert len(answered()) <= 600 - 128 - 2
        answer = flood[-1].getresponse()
        assert answer.status == 503 and b"128 waiting queries" in answer.read()


@pytest.mark.costly
@pytest.mark.hurried
@pytest.mark.parametrize(("age", "left"), [(7 * DAY - 3600, 1), (25 * DAY, 0)], ids=["below", "beyond"])
def test_what_grows_with_a_stream_goes_in_time(tmp_path: pathlib.Path, age: int, left: int) -> None:
    """The server first runs in the past. The stream `brief` tells when it has looked at the ages."""
    def counts(*relations: str) -> list[int]:
        return [server.sql(f'SELECT count(*) FROM "{name}" ALLOW STALE')[0][0] for name in relations]
    expiring = ("week", "week_dead_letters", "copy", "latest (changes)", "t (changes)", "from_topic (changes)")
    staying = ("forever", "forever_dead_letters", "own (changes)", "t", "latest", "from_topic")
    past = {"LD_PRELOAD": preloaded(str(tmp_path), CLOCK_SOURCE), "WEIR_TEST_SECONDS_BACK": str(age)}
    with KafkaServer(data=str(tmp_path), env=past) as server:
        assert Wire(server.kafka).create("topic", cleanup_policy="compact") == 0
        for statement in ("STREAM forever (k INTEGER)", "STREAM week (k INTEGER) RETAIN 7d",
                          "STREAM copy AS SELECT k FROM week", "TABLE latest AS SELECT k FROM week PRIMARY KEY (k)",
                          "TABLE t (k INTEGER PRIMARY KEY)", "TABLE own (k INTEGER PRIMARY KEY) RETAIN 100d",
                          "TABLE from_topic FROM TOPIC topic", "STREAM brief (k INTEGER) RETAIN 1h"):
            server.sql("CREATE " + statement)
        for name in "copy", "latest", "from_topic":
            wait_live(server, name)
        for name in "forever", "week", "t", "own", "brief":
            assert server.post(name, '{"k": 1}\n' + "{\n" * (name in ("forever", "week")))[1]["accepted"] == 1
        assert produce(server.kafka, "topic", batch([(b"k", b"{}")]))[0] == 0
        wait_for(lambda: counts(*expiring, *staying) == [1] * 12, "all flows")
    with Server(data=str(tmp_path)) as server, capped(server):
        wait_for(lambda: counts("brief", *expiring) == [0] + [left] * 6, "the expiry")
        assert counts(*staying) == [1] * 6
