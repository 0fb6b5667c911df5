#!/usr/bin/env python3
"""Upgrades from the last release, with the real program of that release.

  tests/interop/upgrade.py NEW_WEIR [OLD_WEIR [NAME ...]]

Without OLD_WEIR it is built from the git history, once, into build/released/. With names, only the tests whose
names contain one of them run.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "system"))

from support import harness  # noqa: E402
from support.archives import Vault, wait_for_state  # noqa: E402
from support.databases import LogicalPostgres  # noqa: E402
from support.harness import FORMAT, SERVED_FORMAT, Server, wait_for  # noqa: E402
from support.last_release import build_last_release  # noqa: E402
from support.manual import MANUAL  # noqa: E402
from support.mirrors import CHANGES, Case  # noqa: E402
from support.postgres import FLAG, connect, port_in  # noqa: E402
from support.released import WITH_CUSTOMERS, unpack_cluster  # noqa: E402
from support.scripts import run_all  # noqa: E402
from support.serving import KEYS, ask, bearer, mint  # noqa: E402
from support.sharded import Sharded  # noqa: E402
from support.targets import settings  # noqa: E402
from support.three_nodes import PATIENCE, Cluster, Load, Node  # noqa: E402

HOLD = "WEIR_STORAGE_HOLD_FORMAT"
WAITS = f"needs data format {FORMAT}".encode()

# Both programs accept these, and must give the same rows for them. {} is a prefix for the names.
SHARED_STATEMENTS = [
    "CREATE STREAM {}typed (id TEXT, n INTEGER CHECK (n >= 0), price REAL, ok BOOLEAN, note TEXT, ts TIMESTAMP,"
    " EVENT TIME ts, DEDUP KEY (id) WITHIN 1d)",
    "CREATE MATERIALIZED VIEW {}sums AS SELECT window_start, ok, count(*) AS events, sum(n / 4) AS part,"
    " avg(price) AS mean, count(DISTINCT note) AS notes, approx_quantile(price, 0.5) AS median"
    " FROM TUMBLE({}typed, 1h) WHERE note NOT LIKE 'X%' GROUP BY window_start, ok HAVING events > 0",
    "CREATE MATERIALIZED VIEW {}hops AS SELECT window_start, sum(n) / 4 AS part, max(ts) AS latest"
    " FROM HOP({}typed, 1h, 30m) GROUP BY window_start",
    "CREATE STREAM {}derived AS SELECT id, n > 1 AS large, least(price, 3) / 2 AS half, ts + INTERVAL '1 day' AS due,"
    " json_object('ok', ok) AS details FROM {}typed",
    "CREATE TABLE {}latest AS SELECT ok, id, price FROM {}typed WHERE ok IS NOT NULL PRIMARY KEY (ok)",
    "ALTER STREAM {}typed ADD COLUMN later TEXT DEFAULT 'none'",
    "CREATE STREAM {}stock (sku TEXT FROM KEY, pieces INTEGER)",
    "CREATE STREAM {}prices (price REAL FORMAT 'money')",
    "CREATE STREAM {}exact (amount DECIMAL(30, 2), at TIMESTAMP(6))",
    "CREATE STREAM {}hashed AS SELECT md5(id) AS hash, ln(price) AS scale FROM {}typed",
    "CREATE VIEW {}dear AS SELECT * FROM {}typed WHERE price > 2",
    "ALTER TABLE {}latest SET RETAIN 30d",
    "ALTER STREAM {}typed ALTER COLUMN later SET DEFAULT 'new' FROM NOW",
    "ALTER MATERIALIZED VIEW IF EXISTS {}absent REBUILD KEEP HISTORY",
    "ALTER STREAM {}typed RENAME COLUMN later TO afterwards",
    "CREATE TABLE {}by_key FROM TOPIC {}typed",
    "CREATE TABLE {}rates (id TEXT PRIMARY KEY, rate REAL)",
    "CREATE STREAM {}uuids (id UUID EXACT)",
    "CREATE MATERIALIZED VIEW {}dearest AS SELECT last(n ORDER BY price) AS n FROM {}typed",
    "CREATE STREAM {}ledger (amount DECIMAL(12, 2) EXACT)",
    "CREATE STREAM {}trades (at TIMESTAMP(6) EXACT)",
    "ALTER STREAM {}exact SET DEDUP KEY (at) WITHIN 1h",
    "DELETE FROM {}exact WHERE amount = 123456 FORGET IDS",
    "CREATE MATERIALIZED VIEW {}paired AS SELECT count(*) AS n FROM {}latest a FULL JOIN {}latest b ON true",
    "CREATE MATERIALIZED VIEW {}recent AS SELECT count(*) AS n FROM {}typed WHERE ts > now() - 1h",
    "CREATE MATERIALIZED VIEW {}days AS SELECT sum(events) AS n FROM {}sums GROUP BY bucket(window_start, '1d') "
    "KEEP FOREVER",
    "CREATE MATERIALIZED VIEW {}ranks AS SELECT id, rank() OVER (ORDER BY price) AS place FROM {}latest",
    "CREATE MATERIALIZED VIEW {}twice AS SELECT id FROM {}latest UNION ALL SELECT id FROM {}latest",
    "CREATE TABLE {}owed (id TEXT PRIMARY KEY, amount DECIMAL(10, 2))",
    "CREATE STREAM {}paid (amount DECIMAL(10, 2))",
    "CREATE MATERIALIZED VIEW {}income AS SELECT sum(amount) AS total FROM {}paid",
    "CREATE MATERIALIZED VIEW {}hourly AS SELECT time_bucket('1h', ts) AS hour, sum(n) AS n FROM {}typed GROUP BY hour",
    "CREATE STREAM {}dated (d DATE, t TIME, EVENT TIME (d, t) ZONE 'Europe/Berlin')",
    "ALTER STREAM {}prices ADD COLUMN day DATE FORMAT '%d/%m/%Y'",
    "CREATE STREAM {}later AS SELECT to_timestamp(price) AS due FROM {}prices EVENT TIME due",
    "UPDATE {}rates SET rate = rate + 1",
    "INSERT INTO {}rates SELECT * FROM {}rates WHERE false ON CONFLICT DO NOTHING",
    "CREATE STREAM {}stamped (n INTEGER, at TIMESTAMP DEFAULT now())",
    "ALTER STREAM {}prices ADD COLUMN initial TEXT FROM '$.note' MATCH '^(.)'",
    "ALTER STREAM {}prices ADD COLUMN owner INTEGER FROM KEY '$.id'",
    "CREATE TABLE {}mirrored (id INTEGER PRIMARY KEY) FOLLOW MIGRATIONS ON",
    "CREATE MATERIALIZED VIEW {}either AS SELECT ok FROM {}sums UNION SELECT ok FROM {}sums",
    "CREATE MATERIALIZED VIEW {}priciest AS SELECT ok, max_by(id, price) AS top FROM {}typed GROUP BY ok",
    "ALTER MATERIALIZED VIEW {}sums ADD COLUMN largest AS max(n)",
    "ALTER MATERIALIZED VIEW {}hops RENAME COLUMN part TO quarter",
    "ALTER STREAM {}prices ALTER COLUMN price ADD FROM '$.cost'",
    "CREATE STREAM {}brief (id TEXT, DEDUP KEY (id) WITHIN 1d) RETAIN 1h LENIENT",
    "CREATE QUERY {}typed (:n INTEGER) MAX AGE 5s AS SELECT :n",
    "CREATE ALERT {}quiet AS SELECT ok FROM {}sums GROUP BY ok HAVING count(*) > 9 EACH (ok)",
    "CREATE MATERIALIZED VIEW {}cheaper AS SELECT a.id FROM {}latest a ASOF JOIN {}latest b ON b.price < a.price",
    "ALTER STREAM {}stock ADD COLUMN at TIMESTAMP DEFAULT now()",
    "CREATE STREAM {}frame (n INTEGER) RETAIN FOREVER WITH ('keyless.table' = 'true')",
    "ALTER TABLE {}owed ALTER COLUMN amount TYPE DECIMAL(12, 4)",
    "ALTER STREAM {}paid ALTER COLUMN amount TYPE DECIMAL(12, 4)",
    "ALTER MATERIALIZED VIEW {}hourly REBUILD KEEP HISTORY",
    "CREATE MATERIALIZED VIEW {}refreshed AS SELECT id FROM {}latest EXCEPT SELECT 1 REFRESH EVERY 1h",
    "ALTER MATERIALIZED VIEW {}sums ACCEPT DELETED EVENTS",
    "ALTER STREAM {}prices ACCEPT SCHEMA CHANGES",
    "CREATE MATERIALIZED VIEW {}listed AS SELECT json_agg(id ORDER BY id) AS ids FROM {}latest",
    "CREATE ALERT {}formed AS SELECT 1 WHERE false FORM '{ }'",
    '''CREATE DASHBOARD {}formed AS '{"title": "a", "tiles": [{"title": "a", "sql": "SELECT 1", "form": { }}]}' ''',
    "CREATE TABLE {}small (id INTEGER BITS 32 PRIMARY KEY)",
    "ALTER STREAM {}prices ADD COLUMN pieces INTEGER BITS 16",
    "CREATE STREAM {}visits (ts TIMESTAMP, EVENT TIME ts CLOCKS UNTRUSTED)",
    "ALTER STREAM {}typed SET CLOCKS UNTRUSTED",
    "CREATE STREAM {}guarded (n INTEGER) PROTECTED",
    "CREATE MATERIALIZED VIEW {}guarded_count PROTECTED AS SELECT count(*) AS n FROM {}typed",
    "ALTER STREAM {}typed SET PROTECTED OFF",
    "ALTER MATERIALIZED VIEW {}sums SET PROTECTED OFF",
    "CREATE STREAM {}roomy (n INTEGER) WITH ('max.message.bytes' = '10485760')",
    "CREATE STREAM {}unwrapped AS SELECT connect_payload('1') AS one FROM {}typed",
    "CREATE STREAM {}leveled (sev INTEGER LOG LEVEL SCALE 'python', what TEXT LOG MESSAGE)",
    "ALTER STREAM {}prices ADD COLUMN plug TEXT FROM '$.message' PAIR 'plug'",
    "CREATE MATERIALIZED VIEW {}searched AS SELECT count(*) AS n FROM {}prices WHERE search('word')",
    "CREATE STREAM {}yearless (ts TIMESTAMP FORMAT '%b %d %T', EVENT TIME ts)",
    "CREATE STREAM {}sheet (ratio REAL FORMAT 'spreadsheet')",
    "CREATE QUERY {}of_day (:day DATE) AS SELECT :day AS day",
    "CREATE QUERY {}checked (:n INTEGER CHECK (:n > 0)) AS SELECT :n AS n",
    "CREATE QUERY {}hurried TIMEOUT 1s AS SELECT 1 AS n",
    """CREATE QUERY {}searched DISPLAY '{"stream":"typed","search":"q=x"}' AS SELECT 1 AS n""",
    "CREATE MATERIALIZED VIEW {}few_pairs AS SELECT count(*) AS n FROM {}latest a JOIN {}latest b ON a.id = b.id "
    "MAX 100 PAIRS PER KEY",
    "CREATE STREAM {}ninth (n INTEGER CHECK (abs(n) > 0) SEMANTICS 9)",
    "CREATE STREAM {}by_disk (n INTEGER) RETAIN 30d MIN 3d",
    "CREATE STREAM {}tenth (n INTEGER CHECK (abs(n) > 0) SEMANTICS 10)",
    "CREATE STREAM {}shared (tenant TEXT) PER CUSTOMER (tenant)",
    "ALTER STREAM {}typed SET FOR ALL CUSTOMERS",
    "CREATE QUERY {}lately (:age INTERVAL) AS SELECT now() - :age AS since",
    "CREATE STREAM {}bare (value REAL FROM '$.value' OR '$') ON ERROR KEEP",
    "CREATE STREAM {}eleventh (n INTEGER CHECK (abs(n) > 0) SEMANTICS 11)",
]
# Only the new program knows these. They must wait for the new format.
NEW_STATEMENTS: list[str] = [
    '''CREATE DASHBOARD {}sized AS '{"title": "a", "variables": [{"name": "größe"}], "tiles": []}' ''',
    "CREATE TABLE {}owned (id INTEGER PRIMARY KEY, tenant TEXT) PER CUSTOMER (tenant) KEY UNIQUE ACROSS CUSTOMERS",
    "CREATE STREAM {}twelfth (n INTEGER CHECK (abs(n) > 0) SEMANTICS 12)",
    "CREATE MATERIALIZED VIEW {}uniques AS SELECT ok, hll(id) AS ids, uniq(n) AS ns FROM {}typed GROUP BY ok",
    "CREATE STREAM {}timely (ts TIMESTAMP DEFAULT now(), EVENT TIME ts)",
]

JSON_EVENTS = """\
{"id":"a","n":1,"price":1.5,"ok":true,"note":"x","ts":"2024-05-01T10:00:00Z"}
{"id":"b","n":"2","price":"2.5","ok":"false","note":7,"ts":1714557600000}
{"id":"c","n":3.0,"price":3,"ok":1,"note":"","ts":"2024-05-01 10:30:00"}
{"id":"d","n":-1,"ts":"2024-05-01T10:00:00Z"}
{"ID":"e","N":5,"ts":1714557600}
not json
"""
CSV_EVENTS = 'id,n,price,ok,note,ts\nf,6,0.5,true,"a,b",2024-05-01T11:00:00Z\n007,08,1e3,FALSE,,1714561200000\n'
LOOSE_EVENTS = """\
{"event_id":"1","event_type":"t","timestamp":"2024-05-01T10:00:00Z","key":"k"}
{"id":"2","type":"t","time":"2024-05-01T10:00:00Z","@timestamp":"2024-05-01T10:00:00Z"}
{"event_id":3,"timestamp":1714557600}
"""


class Programs:
    old = new = ""


@contextmanager
def running(program: str) -> Iterator[None]:
    """Servers that are started inside run this program."""
    harness.WEIR = program
    try:
        yield
    finally:
        harness.WEIR = Programs.new


def old_program(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([Programs.old, *words], capture_output=True, text=True, timeout=PATIENCE)


def check_health(directory: str, *programs: str) -> None:
    for program in programs:
        ran = subprocess.run([program, "doctor", "--data", directory], capture_output=True, text=True)
        assert ran.returncode == 0, ran


def use_everything(server: Server, prefix: str) -> list[str]:
    """Uses the features that both programs have. Returns queries for what that has stored."""
    for statement in SHARED_STATEMENTS:
        server.sql(statement.replace("{}", prefix))
    for stream, body, kind in (("typed", JSON_EVENTS, "application/x-ndjson"), ("typed", CSV_EVENTS, "text/csv"),
                               ("loose", LOOSE_EVENTS, "application/x-ndjson"), ("table", CSV_EVENTS, "text/csv")):
        status, answer = server.post(prefix + stream, body, kind, {"Idempotency-Key": f'"{prefix}{stream}{kind}"'})
        assert status == 200 and answer["accepted"] > 0, (stream, answer)
    for name in "kept", "dropped":
        query = json.dumps({"sql": f"SELECT * FROM {prefix}sums", "description": name})
        assert server.request("PUT", f"/v1/queries/{prefix}{name}", query)[0] == 200
    assert server.request("DELETE", f"/v1/queries/{prefix}dropped")[0] == 200
    for flow in "sums", "hops", "derived", "latest":
        harness.wait_live(server, prefix + flow)
    return [*(f"SELECT *, _value FROM {prefix}{name} ORDER BY _partition, _offset"
              for name in ("typed", "loose", "table")),
            f"SELECT reason, raw FROM {prefix}typed_dead_letters ORDER BY 2",
            *(f"SELECT * FROM {prefix}{flow} ORDER BY 1, 2" for flow in ("sums", "hops", "derived", "latest")),
            f"SELECT name, sql, description, created_at FROM sys.queries WHERE name LIKE '{prefix}%'"]


def use_new_features(server: Server, prefix: str) -> Iterator[tuple[int, dict[str, str], bytes]]:
    for statement in NEW_STATEMENTS:
        yield server.request("POST", "/v1/sql", statement.replace("{}", prefix).encode())


def new_features_wait(server: Server, prefix: str) -> None:
    for status, headers, body in use_new_features(server, prefix):
        assert status == 503 and "retry-after" in headers and WAITS in body, (status, body)


def new_features_work(server: Server, prefix: str) -> None:
    for status, _, body in use_new_features(server, prefix):
        assert status == 200, (status, body)


def old_program_refuses(data: str, backup: str) -> None:
    """It neither starts on the data nor restores the backup, and it changes no file."""
    def files() -> dict[Path, int]:
        return {path: path.stat().st_mtime_ns for path in Path(data).rglob("*") if path.name != "LOCK"}
    before = files()
    ran = old_program("serve", "--data", data, "--http", "127.0.0.1:0")
    assert ran.returncode != 0 and f"has data format {FORMAT}" in ran.stderr, ran
    assert files() == before
    ran = old_program("backup", "restore", backup, "--data", backup + ".restored")
    assert ran.returncode != 0 and f"has format {FORMAT}" in ran.stderr, ran


def test_a_single_node_can_go_back_while_it_holds_the_format() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        rows: dict[str, object] = {}

        def check_and_use(server: Server, prefix: str) -> None:
            for query, wanted in rows.items():
                assert server.sql(query) == wanted, (prefix, query, server.sql(query), wanted)
            rows.update({query: server.sql(query) for query in use_everything(server, prefix)})

        with running(Programs.old), Server(data) as old:
            check_and_use(old, "a_")
            old.kill()
        with Server(data, env={HOLD: "true"}) as new:
            check_and_use(new, "b_")
            new_features_wait(new, "b_")
            assert new.cli("backup", "create", data + "/held").returncode == 0
            check_and_use(new, "c_")
            new.kill()  # b_ is in a checkpoint, and c_ only in the log
        assert old_program("backup", "restore", data + "/held", "--data", data + "/restored").returncode == 0
        check_health(data + "/restored", Programs.old)
        with running(Programs.old), Server(data) as old:
            check_and_use(old, "d_")
        check_health(data + "/d", Programs.old, Programs.new)
        with Server(data) as new:
            check_and_use(new, "e_")
            new_features_work(new, "b_")
            assert new.cli("backup", "create", data + "/raised").returncode == 0
        old_program_refuses(data + "/d", data + "/raised")
        check_health(data + "/d", Programs.new)


def test_a_cluster_is_upgraded_under_load_one_node_at_a_time() -> None:
    with Cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        with running(Programs.old):
            cluster.start()
        load = Load(cluster).start()
        queries = use_everything(n1, "a_")

        def restart(node: Node, program: str) -> None:
            with load.undisturbed(cluster.others(node)), running(program):
                node.stop()
                check_health(node.dir, program)
                cluster.start()

        def replace(node: Node, program: str) -> None:
            node.wipe()
            other = cluster.others(node)[0]
            wait_for(lambda: other.cli("node", "replace", node.name).returncode == 0, "its removal", PATIENCE)
            with running(program):
                cluster.start()

        def use(through: Node, leader: Node, prefix: str) -> None:
            cluster.make_leader(leader)
            queries.extend(use_everything(through, prefix))
            for query in queries:
                cluster.same_rows(query)

        restart(n1, Programs.new)
        use(through=n1, leader=n2, prefix="b_")
        use(through=n2, leader=n1, prefix="c_")
        replace(n1, Programs.new)  # a copy from the old program
        restart(n2, Programs.new)
        use(through=n1, leader=n1, prefix="d_")
        new_features_wait(n2, "d_")
        replace(n3, Programs.old)  # a copy from the new program
        assert n1.get("/v1/cluster")["format_waits_for"] == "n3 runs an older version"
        n3.env[HOLD] = "true"
        restart(n3, Programs.new)
        wait_for(lambda: n1.get("/v1/cluster")["format_waits_for"] == "n3 has storage.hold_format set", "the reason")
        restart(n1, Programs.old)  # it goes back, although all nodes have run the new program
        use(through=n1, leader=n1, prefix="e_")
        restart(n1, Programs.new)
        del n3.env[HOLD]
        restart(n3, Programs.new)

        wait_for(lambda: n1.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format", PATIENCE)
        use(through=n3, leader=n2, prefix="f_")
        new_features_work(n2, "d_")
        load.check()
        backup = os.path.join(cluster.folder, "backup")
        n2.command("backup", "create", backup)
        n3.stop()
        old_program_refuses(n3.dir, backup)
        check_health(n3.dir, Programs.new)

        n3.wipe()  # not even with an empty directory does the old program get in
        with running(Programs.old):
            n3.start()
        wait_for(lambda: f"up to format {FORMAT - 1}" in n1.view_of(n3)["problem"], "its refusal", PATIENCE)


def test_a_node_waits_behind_an_old_leader_that_holds_an_older_format() -> None:
    with Cluster(with_faults=True) as cluster:
        unpack_cluster(WITH_CUSTOMERS, cluster)
        n1, n2, n3 = cluster.nodes
        n1.env[HOLD] = "true"
        with running(Programs.old):
            cluster.start()
        cluster.make_leader(n1)
        load = Load(cluster).start([n1, n2])
        with load.undisturbed([n1, n2]):
            n3.stop()
            n3.start()
            n3.wait_for_output("The leader n1 runs version 0.9, and storage.hold_format is set on n1. Remove")
            status, _, body = n3.sql_answer("SELECT 1")
            assert status == 503 and b"raised from format 9 to format 10" in body, body
            assert "it serves no clients" in n1.view_of(n3)["problem"]
            n3.stop()
            with running(Programs.old):  # It has raised nothing, so it can go back.
                cluster.start()
            assert n3.view_of(n3)["format"] == 9
            n3.stop()
            n3.start()
        n1.stop()
        del n1.env[HOLD]
        with running(Programs.old):
            cluster.start()
        assert n3.view_of(n3)["format"] == SERVED_FORMAT
        load.check()


def test_the_format_waits_for_the_old_nodes_of_another_shard() -> None:
    with Sharded() as cluster:
        with running(Programs.old):
            cluster.start()
        first, second = cluster.nodes
        first.sql("CREATE STREAM far (n INTEGER) SHARD 1")
        first.stop()
        cluster.start()
        reason = f"{second.name} runs an older version"
        wait_for(lambda: first.get("/v1/cluster").get("format_waits_for") == reason, reason, PATIENCE)
        assert first.post("far", '{"n":1}')[1]["accepted"] == 1
        second.stop()
        cluster.start()
        wait_for(lambda: first.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format", PATIENCE)
        assert first.sql("SELECT n FROM far") == [[1]]


def test_keys_that_read_all_customers_are_never_refused_during_an_upgrade() -> None:
    """`app` is a key of the settings, and `bi` a stored one. Each node gets the setting with its new program."""
    queries = {"SELECT count(*) FROM near": 2, "SELECT n FROM total": 2, "SELECT count(*) FROM near, far": 4,
               "SELECT count(*) FROM sys.streams": 3}
    with tempfile.NamedTemporaryFile("w") as secret:
        secret.write(os.urandom(32).hex())
        secret.flush()
        env = {**KEYS, "WEIR_AUTH_TOKEN_SECRET_FILE": secret.name}
        with Sharded((3, 1), env=env, headers=bearer("ops")) as cluster:
            with running(Programs.old):
                cluster.start()
            first = cluster.nodes[0]
            for statement in ("CREATE TABLE near (id INTEGER PRIMARY KEY, org INTEGER) PER CUSTOMER (org) SHARD 0",
                              "CREATE STREAM far (org INTEGER) PER CUSTOMER (org) SHARD 1",
                              "CREATE STREAM plain (n INTEGER) SHARD 1",
                              "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM far",
                              "CREATE QUERY q AS SELECT count(*) AS n FROM near",
                              "INSERT INTO near VALUES (1, 7), (2, 8)", "INSERT INTO far VALUES (7), (8)"):
                first.sql(statement)
            harness.wait_live(first, "total")
            bi, other = (json.loads(first.request("POST", f"/v1/keys/{name}?role=reader")[2])["key"]
                         for name in ("bi", "forgotten"))
            token = json.loads(mint(first, queries=["q"], parameters="none")[2])["token"]

            def result(node: Node, key: str, query: str, url: str = "") -> object:
                status, _, body = node.request("POST", "/v1/sql" + url, query, bearer(key))
                return json.loads(body)["rows"][0][0] if status == 200 else status

            def check() -> None:
                for node in cluster.nodes:
                    wait_for(lambda: result(node, bi, "SELECT 1") != 503, "the stored keys", PATIENCE)
                    for key in "app", bi:
                        assert {query: result(node, key, query) for query in queries} == queries, node.name
                        assert node.request("GET", "/v1/streams/far/events", None, bearer(key))[0] == 200
                    assert result(node, other, "SELECT count(*) FROM plain") == 0, node.name
                    assert result(node, other, "SELECT count(*) FROM sys.streams") == 3, node.name
                    assert result(node, other, "SELECT count(*) FROM near, far", "?customer=7") == 1, node.name

            check()
            for node in cluster.nodes:
                node.stop()
                node.env["WEIR_AUTH_ALL_CUSTOMERS"] = "app,bi"
                cluster.start()
                check()
            wait_for(lambda: first.sql("SELECT min(format) FROM sys.nodes") == [[FORMAT]], "the format", PATIENCE)
            check()
            for node in cluster.nodes:
                assert [result(node, other, query) for query in queries] == [403, 403, 403, 3], node.name
                assert ask(node, token, "q")[0] == 403
            first.sql("ALTER TABLE near ADD COLUMN note TEXT")  # its key needs no consent


def test_changes_of_rows_pass_between_an_old_and_a_new_shard() -> None:
    with Sharded(extra=FLAG) as cluster:
        with running(Programs.old):
            cluster.start()
        new, old = cluster.nodes
        new.stop()
        cluster.start()
        pairs = "(VALUES (1, 10), (2, 20)) v (k, m) WHERE k = id"
        for node, table, shard in (new, "on_old", 1), (old, "on_new", 0):
            log = node.output()
            with connect(port_in(log[log.rindex("PostgreSQL 127"):])) as session:
                session.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, n int DEFAULT 5, t text) SHARD {shard}")
                for statement, want in (
                        ("INSERT INTO @ (id, n) VALUES (1, DEFAULT), (2, NULL) RETURNING n", [(5,), (None,)]),
                        (f"UPDATE @ SET n = n + m, t = 'x' FROM {pairs} AND k = 1 RETURNING -n, t", [(-15, "x")]),
                        ("BEGIN", None),
                        ("SELECT id FROM @ ORDER BY id DESC LIMIT 1 FOR UPDATE", [(2,)]),
                        (f"DELETE FROM @ USING {pairs} AND m = 20 RETURNING id, m", [(2, 20)]),
                        ("COMMIT", None),
                        (f"DELETE FROM @ USING {pairs} CASCADE", None),
                        ("ALTER TABLE @ ALTER t SET DEFAULT 'y'", None),
                        ("SELECT * FROM @", [])):
                    done = session.execute(statement.replace("@", table))
                    assert want is None or done.fetchall() == want, statement


class CaseOfBothPrograms(Case):
    def here(self, statement):
        """The old program does not know allow_stale."""
        return self.server.sql(self.own(statement))


def test_sources_of_postgres_run_on_without_a_copy_also_after_going_back() -> None:
    with LogicalPostgres() as postgres, tempfile.TemporaryDirectory(prefix="weir-test-") as data:
        env, copies = settings(None, pg=postgres.url), "SELECT state, copies FROM sys.source_tables"
        postgres.rows("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (0, 'x')")

        def add_row(server: Server, number: int) -> None:
            postgres.rows(f"INSERT INTO t VALUES ({number}, 'x')")
            for name in "t", "s":
                source = CaseOfBothPrograms(postgres, server, name)
                wait_for(lambda: source.source("state, written") == ["running", number + 1], name, PATIENCE)
            CaseOfBothPrograms(postgres, server, "t").agrees()

        with running(Programs.old), Server(data, env=env) as old:
            old.sql("CREATE STREAM s " + CHANGES)
            for name in "t", "s":
                old.sql(f"CREATE SOURCE {name} FROM pg('public.t') INTO {name}")
                CaseOfBothPrograms(postgres, old, name).is_in("running")
            add_row(old, 1)
            assert old.sql(copies) == [["running", 1]] * 2
        with Server(data, env={**env, HOLD: "true"}) as held:
            add_row(held, 2)
        with running(Programs.old), Server(data, env=env) as old:
            add_row(old, 3)
        with Server(data, env=env) as new:
            add_row(new, 4)
            assert new.sql(copies) == [["running", 1]] * 2, new.sql(copies)


def test_the_old_program_reads_marks_and_an_undo_while_the_format_is_held() -> None:
    with Vault() as vault:
        with running(Programs.old), Server(vault.folder, env=vault.env) as old:
            wait_for_state(old, "running")
        with Server(vault.folder, env=vault.env | {HOLD: "true"}) as new:
            for statement in ("CREATE TABLE t (id INTEGER PRIMARY KEY, spare TEXT)", "ALTER TABLE t DROP COLUMN spare",
                              "INSERT INTO t VALUES (1), (2)", "DELETE FROM t WHERE id = 1 KEEP HISTORY"):
                new.sql(statement)
            vault.wait_for(new)
            vault.undo(new, "t", "--yes")
            vault.wait_for(new)
        with running(Programs.old):
            assert "is intact" in vault.run("verify")
            with Server(vault.folder, env=vault.env) as old:
                assert old.sql("SELECT * FROM t ORDER BY id") == [[1], [2]]


# Objects and statements that lines of the checklist concern.
AFFECTED = [
    "CREATE STREAM s (id TEXT, k TEXT, note TEXT DEFAULT 'none', ts TIMESTAMP, DEDUP KEY (id) WITHIN 1d)",
    "CREATE STREAM logs (n DECIMAL)",
    "CREATE STREAM owned (org INTEGER) PER CUSTOMER (org)",
    "CREATE TABLE t (k TEXT PRIMARY KEY, n INTEGER BITS 32)",
    "CREATE STREAM joined AS SELECT n FROM s JOIN t ON t.k = s.k",
    "CREATE MATERIALIZED VIEW old AS SELECT count(*) AS n FROM s WHERE ts < now() - 86400 REFRESH EVERY 1h",
    "CREATE TABLE lists (id INTEGER PRIMARY KEY, a JSON)",
    "CREATE MATERIALIZED VIEW stopped AS SELECT count(*) AS n FROM lists, json_each(lists.a)",
    "INSERT INTO lists SELECT 1, ('[' || repeat('0,', 100000) || '0]')::json",
    """CREATE ALERT quiet AS SELECT 1 WHERE false FORM '{"test": "absent"}' """,
    """CREATE DASHBOARD board AS '{"title": "a", "tiles": [{"title": "a", "sql": "SELECT /* auto */ 1"}]}' """,
    "CREATE SINK files FROM s INTO lake('s') FORMAT PARQUET",
    "RESUME SINK files FROM BEGINNING",
    "PAUSE SINK files",
    "DELETE FROM s WHERE search('word')",
    "SELECT * FROM generate_series(1, 10001)",
]
# The queries with these words must only run, because they need a database, a source or a failure to find something.
UNAFFECTED = ("LIKE '%KEY%'", "sys.source_errors", "%MODIFY SETTING%", "%refresh of%")


def queries_of_the_checklist() -> list[str]:
    """A fix is for the new program, and the queries for other databases are left out too."""
    page = Path(MANUAL, "changes.md").read_text().partition("## New features")[0]
    page = re.sub(r"\*Fix:\*.*|\*Find:\* in (ClickHouse|MySQL|PostgreSQL).*|^\|.*", "", page, flags=re.M)
    return [code for code in re.findall(r"`([^`\n]+)`", page) if re.match(r"SHOW |SELECT (?!.*\.\.\.).* FROM ", code)]


def test_the_queries_of_the_checklist_find_what_is_affected() -> None:
    with tempfile.TemporaryDirectory(prefix="weir-test-") as lake, running(Programs.old), \
            Server(env=KEYS | settings(None, lake="file://" + lake)) as old:
        def post(path: str, body: str = "") -> dict[str, object]:
            status, _, answer = old.request("POST", path, body, bearer("ops"))
            assert status == 200, (path, body, answer)
            return dict(json.loads(answer))

        for statement in AFFECTED:
            post("/v1/sql", statement)
        post("/v1/streams/s/events", '{"id": "a", "k": "a", "user": []}\n' * 2)
        post("/v1/streams/logs/events", '{"source": "a", "encoding": "latin1"}')
        post("/v1/dashboards/board/link")
        post("/v1/keys/site?role=public&streams=logs&origins=https://shop.example")
        post("/v1/keys/backend?role=writer&per_customer=true")
        queries = queries_of_the_checklist()
        assert len(queries) > 25, queries
        for query in queries:
            wait_for(lambda: post("/v1/sql", query)["rows"] not in ([], [[0]])
                     or any(words in query for words in UNAFFECTED), query)


def main() -> int:
    if len(sys.argv) < 2:
        print(__doc__, file=sys.stderr)
        return 2
    harness.WEIR = Programs.new = os.path.abspath(sys.argv[1])
    Programs.old = os.path.abspath(sys.argv[2]) if len(sys.argv) > 2 else build_last_release()
    return run_all([(name, test) for name, test in globals().items() if name.startswith("test_")], sys.argv[3:])


if __name__ == "__main__":
    sys.exit(main())
