"""A per-customer key on every route, statement and port, and the warnings for keys and sessions that lack one."""
import contextlib
import json
import os
import re
import tempfile
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from support import kafka_port, postgres
from support.customers import answer
from support.harness import ROOT, Server, wait_for
from support.kafka import PRODUCE, batch
from support.kafka_port import KafkaServer, Wire, one_partition, pack
from support.serving import KEYS, ask, bearer, mint, refusal, rows, sql
from support.sharded import Sharded

OTHERS = "of customer 8"  # in every row that customer 7 must not see
DEFINITIONS = [
    "CREATE STREAM events (org INTEGER CHECK (org > 0), page TEXT) PARTITIONS 1 PER CUSTOMER (org){}",
    "CREATE TABLE notes (org INTEGER, id INTEGER, body TEXT, PRIMARY KEY (org, id)) PER CUSTOMER (org){}",
    "CREATE MATERIALIZED VIEW pages AS SELECT org, page, count(*) AS n FROM events GROUP BY 1, 2",
    "CREATE QUERY top MAX AGE 5m AS SELECT org, page FROM pages ORDER BY org, page LIMIT 9",  # it has a fast path
    "CREATE QUERY checked (:n INTEGER DEFAULT 1 CHECK (:n > 0)) AS SELECT org, page FROM events LIMIT :n",
    """CREATE DASHBOARD board AS '{{"title": "B", "tiles": [{{"title": "A", "sql": "SELECT page FROM events"}}]}}'""",
    f"INSERT INTO events VALUES (7, 'own'), (8, '{OTHERS}'), (-8, '{OTHERS}')",
    f"INSERT INTO notes VALUES (7, 1, 'own'), (8, 1, '{OTHERS}')"]
OWN = [[7, "own"]]
PAGE_OF_VIEW = "SELECT org, page FROM pages ORDER BY org, page LIMIT 9"

# Each operation of /openapi.json must be in one of these lists. A route that ends in * is listed by its path.
FOR_CUSTOMERS = "runStatement runQuery runSavedQuery makeToken".split()
AS_A_SENDER = """sendEvents getStreamIdentity sendOtlpLogs sendOtlpTraces sendOtlpMetrics sendInfluxPoints
    sendInfluxPointsV1 getInfluxQuery postInfluxQuery sendPrometheusSamples sendLokiLines /es /registry""".split()
WITHOUT_A_KEY = """deliverWebhook sendPublicEvents preflightPublicEvents openSharedDashboard embedDashboard makeFirstKey
    getLoginWays logOut beginSignOn finishSignOn leaveSignOn checkLive checkReady getDescription getHome pingInflux
    getInfluxHealth""".split()
REFUSED = """readEvents readEvent followStream openWebSocket listFields explainSearch countEventsOverTime
    resendDeadLetters proposeColumns unpackFile getDefinitions makePlan listStreams getStream listViews followView
    listQueries getQuery saveQuery deleteQuery listDashboards getDashboard saveDashboard deleteDashboard shareDashboard
    unshareDashboard openEmbeddedDashboard listGroups getGroup deleteGroup resetGroup getCluster addNode removeNode
    replaceNode makeLeader addShard removeShard startScrub readBackup sendUndoStep resumeShard reloadSettings
    setConnection removeConnection testConnection addKey removeKey findFirstKeyToken logIn getMetrics getMetricsHistory
    /iceberg""".split()

# Statements that the key may never run, for each type in sql::Statement.
STATEMENTS = {
    "Select": ["SELECT * FROM events_dead_letters", "SELECT * FROM pages_late", 'SELECT * FROM "notes (changes)"',
               "SELECT * FROM sys.fields", "SELECT * FROM sys.query_log", "EXPLAIN SELECT * FROM events",
               "EXPLAIN VIEW pages"],
    "Insert": ["INSERT INTO events SELECT 7, page FROM events", "INSERT INTO events SELECT * FROM events",
               "INSERT INTO events VALUES (7, (SELECT max(page) FROM events))",
               "INSERT INTO events VALUES (7, 'a') UNION ALL SELECT 7, page FROM events",
               "INSERT INTO events WITH e AS (SELECT page FROM events) VALUES (7, 'a')",
               f"INSERT INTO events VALUES (7, (8, 1, '{OTHERS[:3]}') IN notes)",
               "INSERT INTO notes VALUES (8, 1, 'a') ON CONFLICT (org, id) DO UPDATE SET body = notes.body || 'a'",
               "INSERT INTO notes VALUES (8, 1, 'a') ON CONFLICT DO NOTHING",
               "INSERT INTO notes VALUES (7, 2, 'a') RETURNING *"],
    "Update": ["UPDATE notes SET body = body RETURNING body", "UPDATE notes SET body = 'a'"],
    "DeleteRows": ["DELETE FROM notes WHERE id = 1 KEEP HISTORY", "DELETE FROM events WHERE org = 8",
                   "EXPLAIN DELETE FROM events WHERE org = 8"],
    "ExplainEvents": ["EXPLAIN EVENTS FROM events WHERE org = 8"],
    "Show": ["SHOW STREAMS", "SHOW QUERIES"],
    "CancelQuery": ["CANCEL QUERY 1"],
    "CreateStream": ["CREATE STREAM copied AS SELECT page FROM events"],
    "CreateView": ["CREATE MATERIALIZED VIEW v AS SELECT page, count(*) AS n FROM events GROUP BY 1"],
    "CreatePlainView": ["CREATE VIEW v AS SELECT page FROM events"],
    "AlterStream": ["ALTER STREAM events SET FOR ALL CUSTOMERS"],
    "AlterView": ["ALTER MATERIALIZED VIEW pages SET PER CUSTOMER NONE"],
    "RebuildView": ["ALTER MATERIALIZED VIEW pages REBUILD"],
    "RefreshView": ["REFRESH MATERIALIZED VIEW pages"],
    "FlushView": ["FLUSH pages"],
    "DropObject": ["DROP TABLE notes"],
    "ChangeConnector": ["CREATE SINK k FROM events INTO out"],
    "ChangeAlert": ["CREATE ALERT a AS SELECT page FROM events"],
    "ChangeSaved": ["CREATE QUERY q AS SELECT page FROM events"]}


def add_key(server: Any, name: str, options: str) -> str:
    status, _, body = server.request("POST", f"/v1/keys/{name}?{options}", "", bearer("ops"))
    assert status == 200, body
    return str(json.loads(body)["key"])


def define(server: Any, shard: str = "") -> None:
    for statement in DEFINITIONS:
        sql(server, statement.format(shard))
    wait_for(lambda: len(sql(server, PAGE_OF_VIEW)) == 2, "the view")


@contextlib.contextmanager
def with_keys(server: Any) -> Iterator[tuple[Any, str, str]]:
    """Yields the server, and the secrets of a per-customer reader and writer."""
    with server:
        define(server)
        yield server, *(add_key(server, role, f"role={role}&per_customer=true") for role in ("reader", "writer"))


def notices(body: Any) -> list[str]:
    return [text for text, code in zip(body.get("warnings", []), body.get("warning_codes", []))
            if code == {"code": "customers", "class": "notice"}]


def reads_only_for_a_customer(server: Any, key: str) -> None:
    for query in "top", "checked":
        assert rows(server, key, query, "weir.customer=7") == OWN
        status, detail = refusal(ask(server, key, query))
        assert status == 403 and "weir.customer=ID" in detail, detail
        assert ask(server, key, query, "weir.customer=")[0] == 400
        assert rows(server, key, query, "weir.customer=null") == []
    for query in PAGE_OF_VIEW, "SELECT org, page FROM events", "SELECT org, body FROM notes":
        assert answer(server, query, "?customer=7", key)[1]["rows"] == OWN
        assert [answer(server, query, url, key)[0] for url in ("", "?customer=", "?format=parquet")] == [403, 400, 403]
        path = "/v1/sql?query=" + urllib.parse.quote(query)
        assert server.request("GET", path, None, bearer(key))[0] == 403
        assert json.loads(server.request("GET", path + "&customer=7", None, bearer(key))[2])["rows"] == OWN
    for parameters in None, "none", {"n": 1}:
        assert mint(server, key, queries=["checked"], parameters=parameters)[0] == 403
    made = json.loads(mint(server, key, queries=["top", "checked"], customers=[7], parameters=None)[2])
    assert rows(server, made["token"], "top") == rows(server, made["token"], "checked") == OWN


def test_per_customer_key_is_decided_on_every_route() -> None:
    names = {"stream": "events", "view": "pages", "query": "top", "dashboard": "board"}
    with with_keys(Server(env=KEYS)) as (server, reader, writer):
        seen = set()
        for pattern, operations in json.loads(server.request("GET", "/openapi.json")[2])["paths"].items():
            path = re.sub(r"{(\w+)}", lambda found: names.get(found[1], "1"), pattern)
            for method, operation in operations.items():
                prefix = "/" + pattern.split("/")[1]
                name = prefix if prefix in AS_A_SENDER + REFUSED else operation["operationId"]
                assert name in FOR_CUSTOMERS + AS_A_SENDER + WITHOUT_A_KEY + REFUSED, \
                    f"decide what a per-customer key may do on {method} {pattern}"
                assert (name in WITHOUT_A_KEY) == ("security" in operation), name
                seen.add(name)
                for url in path, path + "?customer=7", path + "?weir.customer=7":
                    got = {key: server.request(method.upper(), url, None, bearer(key))
                           for key in (reader, writer, "till")}
                    assert all(OTHERS.encode() not in body for _, _, body in got.values()), (url, got)
                    for key in [reader, writer] if name in REFUSED else [reader] if name in AS_A_SENDER else []:
                        assert got[key][0] == 403 and b"is per customer" in got[key][2], (method, url, got[key])
                    if name in AS_A_SENDER + WITHOUT_A_KEY:
                        assert got[writer][0] == got["till"][0], (method, url, got)
        assert seen == {*FOR_CUSTOMERS, *AS_A_SENDER, *WITHOUT_A_KEY, *REFUSED}
        for key in reader, writer:
            reads_only_for_a_customer(server, key)
        described = json.loads(server.request("GET", "/openapi.json", None, bearer(reader))[2])
        operation = described["paths"]["/v1/queries/top/rows"]["get"]
        assert '"page"' in json.dumps(operation["responses"])
        assert [one["name"] for one in operation["parameters"] if one.get("required")] == ["weir.customer"]
        assert "weir.customer" in refusal(ask(server, reader, "top", "customer=7"))[1]
        assert b"--customer ID" in server.cli("query", "run", "top", "--api-key", reader).stderr
        assert server.post("events", '{"org": 9}', headers=bearer(writer))[1]["accepted"] == 1
        ran = server.cli("query", "run", "top", "--customer", "7", "-o", "json", "--api-key", reader)
        assert json.loads(ran.stdout)["rows"] == OWN, ran
        for words in ("why", "events", "org = 8"), ("tail", "events"):
            ran = server.cli(*words, "--api-key", reader)
            assert ran.returncode != 0 and b"is per customer" in ran.stderr, ran


def test_per_customer_key_is_decided_for_every_statement() -> None:
    declared = re.findall(r"using Statement = std::variant<(.*?)>;",
                          Path(ROOT, "src/language/sql/statement.h").read_text(), re.S)[0]
    assert set(re.findall(r"\w+", declared)) == set(STATEMENTS), "decide whether a per-customer key may run it"
    with with_keys(Server(env=KEYS)) as (server, reader, writer):
        stored = [sql(server, f"SELECT * FROM {name}") for name in ("events", "notes")]
        for statement in (one for some in STATEMENTS.values() for one in some):
            for key in reader, writer:
                for url in "", "?customer=7":
                    status, body = answer(server, statement, url, key)
                    assert status in (400, 403) and "customer" in body["detail"], (statement, url, body)
                    assert OTHERS not in body["detail"]
        plain = "INSERT INTO notes VALUES (7, 1 + 1, upper('new'))"
        assert answer(server, plain, key=reader)[0] == 403
        assert [sql(server, f"SELECT * FROM {name}") for name in ("events", "notes")] == stored
        assert answer(server, plain, key=writer)[1]["rows"] == [[1]]
        assert answer(server, "SELECT body FROM notes WHERE id = 2", "?customer=7", writer)[1]["rows"] == [["NEW"]]


def test_per_customer_key_only_sends_on_the_other_ports() -> None:
    topic_refused, group_refused = 29, 30
    with with_keys(KafkaServer(env=KEYS, extra=postgres.FLAG)) as (server, reader, writer):
        for name, key, sending in ("reader", reader, topic_refused), ("writer", writer, 0):
            with contextlib.closing(Wire(server.kafka)) as wire:
                assert wire.log_in(name, key) == 0
                records = one_partition("events", pack("iB", 0, batch([(None, b'{"org": 7}')])))
                sent = wire.ask(PRODUCE, 8, pack("ShiA", None, -1, 30_000, records), "[S[ihqqq[iS]S]]i")
                assert sent[0][0][1][0][1] == wire.metadata("events")["codes"]["events"] == sending
                code, _, batches = wire.fetch("events", 0)
                assert (code, batches) == (topic_refused, [])
                assert wire.offset_at("events", -1)[0] == wire.delete("events") == topic_refused
                assert wire.create("more") != 0
                assert wire.heartbeat("g", (1, "m")) == group_refused
                assert wire.ask(kafka_port.OFFSET_FETCH, 2, pack("SA", "g", None), "[S[iqSh]]h")[1] == group_refused
            port = postgres.port_in(Path(server.log.name).read_text())
            for options in "", "-c weir.customer=7":
                assert "is per customer" in postgres.refusal(port, name, password=key, options=options)


def test_per_customer_key_gets_nothing_that_was_cached_for_an_earlier_key_of_its_name() -> None:
    with Server(env=KEYS) as server:
        define(server)
        assert len(rows(server, add_key(server, "backend", "role=reader"), "top")) == 2
        assert server.request("DELETE", "/v1/keys/backend", None, bearer("ops"))[0] == 200
        key = server.cli("key", "add", "backend", "--role", "reader", "--streams", "events,notes", "--per-customer",
                         "--api-key", "ops").stdout.decode().strip()
        assert ask(server, key, "top")[0] == 403
        assert server.request("DELETE", "/v1/keys/backend", None, bearer("ops"))[0] == 200
        key = add_key(server, "backend", "role=reader&per_customer=true")
        assert ask(server, key, "top")[0] == 403
        for role in "sender", "admin", "public":
            assert server.request("POST", f"/v1/keys/k?role={role}&per_customer=true", "", bearer("ops"))[0] == 400
        server.kill()
        server.start()
        assert sql(server, "SELECT name FROM sys.keys WHERE per_customer") == [["backend"]]
        reads_only_for_a_customer(server, key)


def test_per_customer_key_of_the_example_refuses_a_lost_site() -> None:
    with Server(env=KEYS) as server:
        example = Path(ROOT, "examples", "analytics")
        assert server.cli("apply", str(example / "analytics.sql"), "--api-key", "ops").returncode == 0
        assert '"--per-customer"' in (example / "run.py").read_text()
        key = add_key(server, "backend", "role=reader&streams=visits&per_customer=true")
        assert [ask(server, key, "top_pages", url)[0] for url in ("", "weir.customer=", "weir.customer=a")] == \
            [403, 400, 200]
        for lost in {}, {"customers": None}, {"customers": []}, {"customers": [None]}, {"customers": [""]}:
            body = json.dumps({"queries": ["top_pages"], "dashboard": "site_visits", **lost})
            status, detail = refusal(server.request("POST", "/v1/tokens", body, bearer(key)))
            assert status in (400, 403) and "customers" in detail, (lost, detail)


def test_per_customer_key_and_warnings_hold_across_shards() -> None:
    with tempfile.NamedTemporaryFile("w") as secret:
        secret.write(os.urandom(32).hex())
        secret.flush()
        with Sharded(env={**KEYS, "WEIR_AUTH_TOKEN_SECRET_FILE": secret.name}, headers=bearer("ops")) as cluster:
            cluster.start()
            first = cluster.nodes[0]
            define(first, " SHARD 1")
            key = add_key(first, "backend", "role=writer&per_customer=true")
            older = add_key(first, "older", "role=reader&needs_customer=true")
            for node in cluster.nodes:
                reads_only_for_a_customer(node, key)
                assert answer(node, "INSERT INTO notes VALUES (9, 1, 'a')", key=key)[0] == 200
                assert answer(node, STATEMENTS["Insert"][0], key=key)[0] == 403
                assert node.request("GET", "/v1/streams/events/events", None, bearer(key))[0] == 403
                assert "all customers in pages" in notices(json.loads(ask(node, older, "top")[2]))[0]
            link = json.loads(first.request("POST", "/v1/dashboards/board/link")[2])
            assert "all customers in events" in notices(link)[0]
            here = "CREATE TABLE rides (driver INTEGER PRIMARY KEY, org INTEGER) PER CUSTOMER (driver) SHARD 0"
            assert "rides is PER CUSTOMER (driver)" in notices(answer(first, here)[1])[0]
            far = "CREATE STREAM named (page TEXT) PER CUSTOMER (page) SHARD 0"
            assert [text.split()[0] for text in notices(answer(first, far)[1])] == ["events"]
            sql(first, "CREATE QUERY drivers AS SELECT driver FROM rides")
            for query, relation in ("drivers", "rides"), ("checked", "events"):
                made = json.loads(mint(first, key, queries=[query], customers=[7], parameters=None)[2])
                assert [text.split()[0] for text in notices(made)] == [relation], made


def test_needs_customer_key_is_warned_of_a_query_without_a_customer() -> None:
    with Server(env=KEYS) as server:
        define(server)
        sql(server, "CREATE VIEW plain AS SELECT page FROM events")
        sql(server, "CREATE TABLE plans (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS")
        key = add_key(server, "older", "role=writer&needs_customer=true&careful=true")
        body = json.loads(ask(server, key, "top")[2])
        assert len(body["rows"]) == 2 and "--per-customer" in notices(body)[0], body
        for query in PAGE_OF_VIEW, "SELECT * FROM plain", "SELECT * FROM events_dead_letters", \
                "UPDATE notes SET body = body":
            status, body = answer(server, query, key=key)
            assert status == 200 and len(notices(body)) == 1, (query, body)
        for query, url, by in (PAGE_OF_VIEW, "?customer=7", key), ("SELECT * FROM plans", "", key), \
                ("INSERT INTO events VALUES (7, 'a')", "", key), (PAGE_OF_VIEW, "", "app"):
            status, body = answer(server, query, url, by)
            assert status == 200 and not notices(body), (query, body)


def test_postgres_warns_of_weir_customer_and_of_unknown_settings() -> None:
    with postgres.PostgresServer(env=KEYS) as server:
        define(server)
        with postgres.connect(server.postgres, "ops", password="ops", options="-c weir.careful=on") as session:
            got: list[str] = []
            session.add_notice_handler(lambda notice: got.append(f"{notice.source_function} {notice.message_primary}"))

            def warnings_of(statement: str) -> str:
                got.clear()
                session.execute(statement)
                return "\n".join(got)

            for statement in "SET weir.customer = 7", "SELECT set_config('weir.customer', '7', false)":
                assert warnings_of(statement).startswith("notice.customers weir.customer filters no rows")
                for query in "SELECT * FROM events", "UPDATE notes SET body = body":
                    assert warnings_of(query).count("notice.customers this query can read the rows of all") == 1, query
                own = "SELECT org, page FROM events WHERE org = current_setting('weir.customer')::int"
                assert session.execute(own).fetchall() == [(7, "own")]
                assert warnings_of("SELECT 1") == warnings_of("RESET weir.customer") == ""
                assert warnings_of("SELECT * FROM events") == ""
            assert warnings_of("SET weir.carefull = on") == "notice.unknown_setting weir.carefull is not a setting " \
                "of Weirhouse, so it has no effect; did you mean weir.careful?"
            assert warnings_of("SET weir.careful = on") == warnings_of("SET app.customer = 7") == ""
        with postgres.connect(server.postgres, "ops", password="ops", options="-c weir.customer=7") as session:
            texts = postgres.notices_of(session)
            session.execute("SELECT * FROM events")
            assert "all customers in events" in texts[-1]
