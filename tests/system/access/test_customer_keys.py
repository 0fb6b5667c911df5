"""Every route, statement and port with a per-customer key, and with callers who name no customer."""
import contextlib
import json
import os
import re
import tempfile
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support import kafka_port, postgres
from support.customers import answer
from support.harness import ROOT, Server, wait_for
from support.kafka import PRODUCE, batch
from support.kafka_port import KafkaServer, Wire, one_partition, pack
from support.listeners import Tail, WebSocket
from support.services import Service
from support.serving import KEYS, ask, bearer, mint, refusal, rows, sql
from support.sharded import Sharded
from support.targets import Folder, settings

OTHERS = "of customer 8"  # in every row that customer 7 must not see
DEFINITIONS = [
    "CREATE STREAM events (org INTEGER CHECK (org > 0), page TEXT) PARTITIONS 1 PER CUSTOMER (org){}",
    "CREATE TABLE notes (org INTEGER, id INTEGER, body TEXT, PRIMARY KEY (org, id)) PER CUSTOMER (org){}",
    "CREATE MATERIALIZED VIEW pages AS SELECT org, page, count(*) AS n FROM events GROUP BY 1, 2",
    "CREATE QUERY top MAX AGE 5m AS SELECT org, page FROM pages ORDER BY org, page LIMIT 9",  # it has a fast path
    "CREATE QUERY checked (:n INTEGER DEFAULT 1 CHECK (:n > 0)) AS SELECT org, page FROM events LIMIT :n",
    """CREATE DASHBOARD board AS '{{"title": "B", "tiles": [{{"title": "A", "sql": "SELECT page FROM events"}}]}}'""",
    f"INSERT INTO events VALUES (7, 'own'), (8, '{OTHERS}')",
    f"INSERT INTO notes VALUES (7, 1, 'own'), (8, 1, '{OTHERS}')"]
# The clauses for DEFINITIONS that lack them, and more relations and objects that read those.
COMPUTED = [
    "ALTER STREAM events SET PER CUSTOMER (org)", "ALTER TABLE notes SET PER CUSTOMER (org)",
    "CREATE TABLE plans (id INTEGER PRIMARY KEY) FOR ALL CUSTOMERS", "INSERT INTO plans VALUES (1)",
    "CREATE MATERIALIZED VIEW mixed AS SELECT page, count(*) AS n FROM events GROUP BY 1",
    "CREATE MATERIALIZED VIEW total FOR ALL CUSTOMERS ALLOW MIXING AS SELECT count(*) AS n FROM events",
    "CREATE MATERIALIZED VIEW refreshed AS SELECT DISTINCT page FROM mixed REFRESH EVERY 1h",
    "CREATE STREAM copied PER CUSTOMER NONE AS SELECT org, page FROM events",
    "CREATE VIEW plain AS SELECT page FROM copied",
    "CREATE SINK asking FROM events INTO hook RETURNING INTO answers FROM BEGINNING",
    "CREATE STREAM of_answers AS SELECT input FROM answers",
    "CREATE SINK history FROM events INTO lake('history') FORMAT ICEBERG EVERY 10ms",
    "CREATE ALERT seen AS SELECT page FROM plain EACH (page) EVERY 1s"]
QUOTING = ["copied", "refreshed", "of_answers", "sys.sink_dead_letters", "sys.sink_errors", "sys.alerts",
           "sys.conditions", "sys.fields"]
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
    "ChangeOmissions": ["ALTER MATERIALIZED VIEW pages RESEND UNMATCHED EVENTS",
                        "ALTER MATERIALIZED VIEW pages ACCEPT OMISSIONS"],
    "CreateIndex": ["CREATE INDEX i ON notes (body)"],
    "DropIndex": ["DROP INDEX i"],
    "DropObject": ["DROP TABLE notes"],
    "ChangeConnector": ["CREATE SINK k FROM events INTO out"],
    "ChangeAlert": ["CREATE ALERT a AS SELECT page FROM events"],
    "ChangeSaved": ["CREATE QUERY q AS SELECT page FROM events"]}


def add_key(server: Any, name: str, options: str) -> str:
    status, _, body = server.request("POST", f"/v1/keys/{name}?{options}", "", bearer("ops"))
    assert status == 200, body
    return str(json.loads(body)["key"])


def define(server: Any, shard: str = "", clause: str = " PER CUSTOMER (org)") -> None:
    for statement in DEFINITIONS:
        sql(server, statement.format(shard).replace(" PER CUSTOMER (org)", clause))
    dead_letter = json.dumps({"org": -8, "page": OTHERS})
    server.request("POST", "/v1/streams/events/events", dead_letter, bearer("ops"))
    assert sql(server, "SELECT count(*) FROM events_dead_letters") == [[1]]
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


def path_of(pattern: str, stream: str, view: str) -> str:
    names = {"stream": stream, "view": view, "query": "top", "dashboard": "board"}
    return re.sub(r"{(\w+)}", lambda found: names.get(found[1], "1"), pattern)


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
    with with_keys(Server(env=KEYS)) as (server, reader, writer):
        seen = set()
        for pattern, operations in json.loads(server.request("GET", "/openapi.json")[2])["paths"].items():
            path = path_of(pattern, "events", "pages")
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
    declared = re.findall(r"using Statement =\s+std::variant<(.*?)>;",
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


def test_per_customer_key_replaces_no_row_of_another_customer() -> None:
    first, second = (f"00000000-0000-4000-8000-00000000000{n}" for n in (1, 2))
    with with_keys(KafkaServer(env=KEYS)) as (server, _, writer), contextlib.closing(Wire(server.kafka)) as wire:
        assert wire.log_in("writer", writer) == 0

        def write(name: str, row: str) -> list[int]:
            """Returns the outcome of each way in."""
            event = json.dumps({"id": row, "org": 7})
            records = one_partition(name, pack("iB", 0, batch([(row.encode(), event.encode())])))
            sent = wire.ask(PRODUCE, 8, pack("ShiA", None, -1, 30_000, records), "[S[ihqqq[iS]S]]i")
            return [sent[0][0][1][0][1], server.post(name, event, headers=bearer(writer))[0],
                    server.request("POST", f"/es/{name}/_doc", event, bearer(writer))[0] // 100,
                    answer(server, f"INSERT {'' if name == 'latest' else 'OR REPLACE'} INTO {name} "
                                   f"VALUES ('{row}', 7)", key=writer)[0]]

        for statement in (
                "CREATE TABLE docs (id UUID PRIMARY KEY, org INTEGER) PER CUSTOMER (org)",
                "CREATE TABLE serial (id TEXT PRIMARY KEY, org INTEGER) PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS",
                "CREATE STREAM latest (id UUID, org INTEGER) PARTITIONS 1 BY id "
                "WITH ('cleanup.policy' = 'compact') PER CUSTOMER (org)",
                "CREATE TABLE apart (id UUID, org INTEGER, PRIMARY KEY (org, id)) PER CUSTOMER (org)"):
            sql(server, statement)
        for name in "docs", "serial", "latest", "apart":
            sql(server, f"INSERT INTO {name} VALUES ('{first}', 8)")
            assert write(name, first) == ([0, 200, 2, 200] if name == "apart" else [29, 403, 4, 403]), name
        status, body = answer(server, f"INSERT INTO DOCS (id, _deleted) VALUES ('{first}', true)", key=writer)
        assert status == 403 and "PRIMARY KEY of docs lacks org" in body["detail"], body
        bulk = "".join(f'{{"index": {{"_index": "{name}"}}}}\n{{"id": "{first}", "org": 7}}\n'
                       for name in ("docs", "events", "serial"))
        items = json.loads(server.request("POST", "/es/_bulk", bulk, bearer(writer))[2])["items"]
        assert [item["index"]["status"] for item in items] == [400, 201, 400], items
        assert [answer(server, f"INSERT INTO docs VALUES ('{row}', 7)", key=writer)[0] for row in (first, second)] \
            == [409, 200]
        assert [sql(server, f"SELECT org FROM {name} WHERE id = '{first}' ORDER BY 1")
                for name in ("docs", "serial", "latest", "apart")] == [[[8]], [[8]], [[8]], [[7], [8]]]


def test_per_customer_key_gets_nothing_that_was_cached_for_an_earlier_key_of_its_name() -> None:
    with Server(env=KEYS) as server:
        define(server)
        assert len(rows(server, add_key(server, "backend", "role=reader&all_customers=true"), "top")) == 2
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
            sql(first, "CREATE TABLE docs (id INTEGER PRIMARY KEY, org INTEGER) SHARD 1 "
                       "PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS")
            key = add_key(first, "backend", "role=writer&per_customer=true")
            plain, bi = add_key(first, "plain", "role=reader"), add_key(first, "bi", "role=reader&all_customers=true")
            sql(first, "CREATE MATERIALIZED VIEW mixed AS SELECT page, count(*) AS n FROM events GROUP BY 1")
            sql(first, "CREATE STREAM near (page TEXT) SHARD 0")
            sql(first, "CREATE QUERY of_mixed AS SELECT page FROM mixed")
            for node in cluster.nodes:
                reads_only_for_a_customer(node, key)
                assert answer(node, "INSERT OR REPLACE INTO docs VALUES (1, 7)", key=key)[0] == 403
                for path in "/v1/streams/docs/events", "/es/docs/_doc":
                    assert node.request("POST", path, '{"id": 1, "org": 7}', bearer(key))[0] == 403, path
                assert answer(node, f"INSERT INTO notes VALUES (9, {node.port}, 'a')", key=key)[0] == 200
                assert answer(node, STATEMENTS["Insert"][0], key=key)[0] == 403
                assert node.request("GET", "/v1/streams/events/events", None, bearer(key))[0] == 403
                for query in PAGE_OF_VIEW, "SELECT * FROM mixed", "SELECT * FROM near JOIN notes ON body = page", \
                        "EXPLAIN EVENTS FROM events WHERE org = 8":
                    got = [answer(node, query, key=one) for one in (plain, bi)]
                    assert [status for status, _ in got] == [403, 200], (query, got)
                for path in "/v1/streams/events/events", "/v1/queries/top/rows":
                    assert [node.request("GET", path, None, bearer(one))[0] for one in (plain, bi)] == [403, 200], path
                assert node.request("GET", "/v1/views/pages/tail", None, bearer(plain))[0] == 403
                assert answer(node, "SELECT * FROM sys.fields", key=plain)[1]["rows"] == []
                assert answer(node, PAGE_OF_VIEW, "?customer=7", plain)[1]["rows"] == OWN
            assert "all customers in mixed" in refusal(mint(first, bi, queries=["of_mixed"], parameters="none"))[1]
            assert "all customers in events" in refusal(first.request("POST", "/v1/dashboards/board/link"))[1]
            here = "CREATE TABLE rides (driver INTEGER PRIMARY KEY, org INTEGER) PER CUSTOMER (driver){} SHARD 0"
            assert "rides is PER CUSTOMER (driver)" in answer(first, here.format(""))[1]["detail"]
            sql(first, here.format(" IGNORING (org)"))
            far = "CREATE STREAM named (page TEXT) PER CUSTOMER (page) SHARD 0"
            assert [text.split()[0] for text in notices(answer(first, far)[1])] == ["events"]
            made = json.loads(mint(first, key, queries=["checked"], customers=[7], parameters=None)[2])
            assert [text.split()[0] for text in notices(made)] == ["events"], made


@contextlib.contextmanager
def with_older_callers() -> Iterator[tuple[Any, dict[str, str], str]]:
    """Yields a server, the secrets of callers who name no customer, and a link. All are older than the clauses.

    Customer 8's text is also in flows, late rows, dead letters, errors, an alert, and what sinks have written."""
    def answer_call(request: Any) -> Any:
        return (400, request.body, {}) if request.json["page"].endswith("!") else {}

    with Service(answer_call) as service, Folder() as files:
        env = KEYS | settings(None, hook=service.url, lake=files.url) | {"WEIR_ALERTS_EVERY": "200ms"}
        with KafkaServer(env=env, extra=postgres.FLAG) as server:
            define(server, clause="")
            secrets = {role: add_key(server, role, "role=" + role) for role in ("reader", "writer")}
            secrets["limited"] = add_key(server, "some", "role=reader&streams=*")
            made = mint(server, "ops", queries=["top", "checked"], dashboard="board", parameters="none")
            secrets["token"] = json.loads(made[2])["token"]
            link = json.loads(server.request("POST", "/v1/dashboards/board/link", None, bearer("ops"))[2])["link"]
            for secret in secrets["reader"], secrets["token"]:  # these results are cached
                assert len(rows(server, secret, "top")) == 2
            for statement in COMPUTED:
                sql(server, statement)
            assert server.post("events", json.dumps({"org": 8, "page": OTHERS + "!", OTHERS: 1}),
                               headers=bearer("ops"))[0] == 200
            for table in QUOTING:
                wait_for(lambda: OTHERS in str(sql(server, f"SELECT * FROM {table}")), table)
            wait_for(lambda: sql(server, "SELECT 1 FROM sys.sinks WHERE name = 'history' AND written > 0"), "the sink")
            yield server, secrets, link


def test_no_route_gives_rows_of_customers_to_a_caller_who_names_none() -> None:
    """rule: rows of customers need a customer: no route gives them to a reader, a writer, an old token or a link"""
    with with_older_callers() as (server, secrets, link):
        # These would end the keys, or remove what later requests read.
        skipped = "deleteQuery deleteDashboard logIn logOut".split()
        ends = ["", "?partition=0&offset=1", "?where=org%3D8", "?q=page:x", "?tile=0", f"?tile=0&link={link}",
                "?from=beginning", "?query=SELECT+*+FROM+events"]
        shown_to_admin = set()
        for pattern, operations in json.loads(server.request("GET", "/openapi.json")[2])["paths"].items():
            paths = {path_of(pattern, *names) for names in zip(("events", "notes", "copied", "answers"),
                                                               ("pages", "notes", "mixed", "refreshed"))}
            for method, operation in operations.items():
                name = operation.get("operationId", pattern)
                for url in (path + end for path in paths for end in (ends if method == "get" else [""])):
                    for who, secret in secrets.items() if name not in skipped else []:
                        status, _, body = server.request(method.upper(), url, "{}" if method == "post" else None,
                                                         bearer(secret))
                        assert OTHERS.encode() not in body, (who, method, url, status, body)
                    if method == "get" and not name.startswith("follow") and \
                            OTHERS.encode() in server.request("GET", url, None, bearer("ops"))[2]:
                        shown_to_admin.add(name)
        assert shown_to_admin >= {"readEvents", "readEvent", "listFields", "runQuery", "runSavedQuery"}, shown_to_admin
        for path in "/v1/streams/events/tail", "/v1/streams/answers/tail", "/v1/views/mixed/tail", \
                "/v1/queries/top/rows", "/iceberg/v1/namespaces/lake/tables/history":
            status, _, body = server.request("GET", path, None, bearer(secrets["reader"]))
            assert status == 403 and b"auth.all_customers" in body, (path, body)
        assert server.request("GET", "/iceberg/v1/namespaces/lake/tables/history", None, bearer("ops"))[0] == 200
        for path in "/v1/queries/top/rows", "/v1/dashboards/board/embedded?tile=0", \
                f"/v1/dashboards/board/shared?tile=0&link={link}":
            status, detail = refusal(server.request("GET", path, None, bearer(secrets["token"])))
            assert status == 403 and "are per customer" in detail and "events" not in detail, (path, detail)
        for key in "ops", secrets["reader"]:
            status, detail = refusal(mint(server, key, queries=["top"], parameters="none"))
            assert status == 403 and 'add "customers"' in detail, detail
        with WebSocket(server, ["Authorization: Bearer " + secrets["reader"]]) as socket:
            for topic in "streams/events", "streams/copied", "views/pages":
                socket.say(op="sub", id=1, topic=topic)
                assert "auth.all_customers" in json.dumps(socket.hear()), topic
        for words in ("why", "events", "org = 8"), ("tail", "events"), \
                ("dead-letters", "resend", "events", "--dry-run"):
            ran = server.cli(*words, "--api-key", secrets["writer"])
            assert ran.returncode != 0 and b"auth.all_customers" in ran.stderr, ran


def test_no_statement_or_port_gives_rows_of_customers_to_a_caller_who_names_none() -> None:
    """rule: rows of customers need a customer: no statement, system table or other port gives them"""
    with with_older_callers() as (server, secrets, _):
        stored = [sql(server, f"SELECT * FROM {name}") for name in ("events", "notes")]
        refused = [f"SELECT * FROM {name}" for name in (
            "events", "EVENTS", "notes", "pages", "mixed", "copied", "refreshed", "plain", "answers", "of_answers",
            "events_dead_letters", "total_late", '"notes (changes)"', '"pages (keys)"')]
        refused += [PAGE_OF_VIEW, "SELECT count(*) FROM events", "SELECT json(page) FROM events",
                    "SELECT 1 FROM plans WHERE (8, 1, 'a') IN notes", "EXPLAIN VIEW pages"]
        listed = [f"SELECT * FROM {name}" for name, in sql(server, "SELECT name FROM sys.tables")]
        assert len(listed) > 40
        # What is left out reads no stored row, so a writer may run it.
        changes = [one for kind, some in STATEMENTS.items() for one in some
                   if kind != "ChangeSaved" and "RETURNING *" not in one and "WITH e AS" not in one]
        port = postgres.port_in(Path(server.log.name).read_text())
        for name, key in ("reader", secrets["reader"]), ("writer", secrets["writer"]), ("some", secrets["limited"]):
            with postgres.connect(port, name, password=key) as session:
                for statement in refused + listed + changes:
                    status, body = answer(server, statement, key=key)
                    assert OTHERS not in json.dumps(body), (name, statement, body)
                    if statement in refused:
                        assert status == 403 and "auth.all_customers" in body["detail"], (statement, body)
                for statement in refused[:12]:
                    assert postgres.state(session, statement) == "42501", statement
                for statement in changes:
                    with contextlib.suppress(postgres.driver().Error):
                        assert OTHERS not in str(session.execute(statement).fetchall()), statement
                assert postgres.rows(session, "SELECT n > 0 FROM total") == [(True,)]
            with contextlib.closing(Wire(server.kafka)) as wire:
                assert wire.log_in(name, key) == 0
                assert [wire.fetch(topic, 0)[0] for topic in ("events", "notes", "copied", "answers", "plans")] == \
                    [29] * 4 + [0]
            for query in "SELECT * FROM plans", "DESCRIBE SELECT * FROM events", "SHOW STREAMS":
                assert answer(server, query, key=key)[0] == 200, query
            assert answer(server, PAGE_OF_VIEW, "?customer=7", key)[1]["rows"] == OWN
        assert [sql(server, f"SELECT * FROM {name}") for name in ("events", "notes")] == stored
        assert answer(server, "INSERT INTO notes VALUES (7, 2, 'a') RETURNING body", key=secrets["writer"])[1]["rows"] \
            == [["a"]]
        with postgres.connect(port, "writer", password=secrets["writer"]) as session:
            session.cursor().executemany("INSERT INTO notes VALUES (7, %s, 'b')", [[3], [4]])
            with session.transaction():
                session.execute("INSERT INTO notes VALUES (7, 5, 'b')")
                sql(server, "INSERT INTO notes VALUES (9, 1, 'b')")  # so that COMMIT checks the key again
        assert sql(server, "SELECT count(*) FROM notes WHERE body = 'b'") == [[4]]
        bi = add_key(server, "bi", "role=reader&all_customers=true")
        for table in "events", "mixed", *QUOTING:
            assert OTHERS in str(answer(server, f"SELECT * FROM {table}", key=bi)), table
        with contextlib.closing(Wire(server.kafka)) as wire:
            assert wire.log_in("bi", bi) == 0 and wire.fetch("events", 0)[0] == 0


def test_a_tail_ends_when_its_stream_becomes_per_customer() -> None:
    with Server(env=KEYS) as server:
        sql(server, "CREATE STREAM s (org INTEGER)")
        with Tail(server, "/v1/streams/s/tail", headers=bearer("app")) as tail:
            tail.until_live()
            sql(server, "ALTER STREAM s SET PER CUSTOMER (org)")
            sql(server, "INSERT INTO s VALUES (8)")
            event, data = tail.next()
            assert event == "end" and "auth.all_customers" in data["detail"], (event, data)


def test_the_setting_gives_keys_the_right_to_read_all_customers(tmp_path: Path) -> None:
    config = tmp_path / "weir.toml"
    config.write_text("")
    with Server(env=KEYS, extra=["--config", str(config)]) as server:
        define(server)
        stored = add_key(server, "stored", "role=reader")
        backend = add_key(server, "backend", "role=reader&per_customer=true")
        flagged = server.cli("key", "add", "bi", "--role", "reader", "--all-customers", "--api-key", "ops")
        keys = ["app", stored, backend, flagged.stdout.decode().strip()]
        for names, want in ([], [403, 403, 403, 200]), (["app", "stored", "backend"], [200, 200, 403, 200]), \
                (["stored"], [403, 200, 403, 200]):
            config.write_text("auth.all_customers = " + json.dumps(names))
            assert server.request("POST", "/v1/config/reload", None, bearer("ops"))[0] == 200
            assert [ask(server, key, "top")[0] for key in keys] == want, names
            assert [answer(server, PAGE_OF_VIEW, key=key)[0] for key in keys] == want, names
        assert sql(server, "SELECT name FROM sys.keys WHERE all_customers ORDER BY 1") == [["bi"], ["ops"], ["stored"]]
        for wrong in "sender&all_customers=true", "reader&all_customers=true&per_customer=true":
            assert server.request("POST", "/v1/keys/k?role=" + wrong, "", bearer("ops"))[0] == 400


def test_postgres_filters_by_weir_customer() -> None:
    own, query = [(7, "own")], "SELECT org, page FROM events ORDER BY 1"
    with postgres.PostgresServer(env=KEYS) as server:
        define(server)
        sql(server, "CREATE VIEW plain AS SELECT org, page FROM events")
        for user in "ops", "app":
            with postgres.connect(server.postgres, user, password=user) as session:
                def is_unfiltered() -> bool:
                    return len(postgres.rows(session, query)) == 2 if user == "ops" else \
                        postgres.state(session, query) == "42501"

                for setting, values in ("SET weir.customer = 7", None), \
                        ("SELECT set_config('weir.customer', %s, false)", ["7"]):
                    assert is_unfiltered()
                    session.execute(setting, values)
                    for one in query, PAGE_OF_VIEW, "SELECT * FROM plain", "SELECT org, body FROM notes", \
                            "SELECT org, page FROM events QUALIFY row_number() OVER (ORDER BY org DESC) = 1":
                        assert postgres.rows(session, one) == own, one
                    assert postgres.rows(session, "SELECT 1 FROM pg_class WHERE relname = 'notes'") == [(1,)]
                    for one in "INSERT INTO events VALUES (7, 'a')", "UPDATE notes SET id = 2", "DROP TABLE notes", \
                            "DELETE FROM notes WHERE id = 1", "COPY events FROM STDIN", "SELECT * FROM sys.streams", \
                            "SELECT * FROM events_dead_letters", "EXPLAIN " + query:
                        assert postgres.state(session, one) == "42501", one
                    for lost in "SET weir.customer = ''", "SELECT set_config('weir.customer', NULL, false)":
                        assert postgres.state(session, lost) == "22023", lost
                    session.execute("RESET weir.customer")
                for setting, values in ("SET LOCAL weir.customer = '7'", None), \
                        ("SELECT set_config('weir.customer', '7', true)", None), \
                        ("SELECT set_config(%s, %s::text, %s)", ["weir.customer", 7, True]):
                    with session.transaction():
                        session.execute(setting, values)
                        assert postgres.rows(session, query) == own, setting
                    assert is_unfiltered(), setting
                    with pytest.raises(postgres.driver().errors.NoActiveSqlTransaction):
                        session.execute(setting, values)
                script = session.execute("SET LOCAL weir.customer = '7'; " + query)
                assert script.nextset() and script.fetchall() == own
                for customer, want in ("7", own), ("8", [(8, OTHERS)]):
                    session.execute(f"SET weir.customer = {customer}")
                    assert session.execute(query, prepare=True).fetchall() == want
                session.execute("RESET ALL")
                assert postgres.state(session, "SET weir.customers = 7") == "42704"
                at_once = "SELECT set_config('weir.customer', '7', true), * FROM events"
                assert postgres.state(session, at_once) == "0A000"
        with postgres.connect(server.postgres, "ops", password="ops", options="-c weir.customer=7") as session:
            assert postgres.rows(session, query) == own
        assert "weir.customer" in postgres.refusal(server.postgres, "ops", password="ops", options="-c weir.customer=")


def test_postgres_warns_of_unknown_settings() -> None:
    with postgres.PostgresServer() as server, postgres.connect(server.postgres) as session:
        notices = postgres.notices_of(session)
        for statement in "SET weir.carefull = on", "SET weir.careful = on", "SET app.customer = 7":
            session.execute(statement)
        assert notices == ["weir.carefull is not a setting of Weirhouse, so it has no effect; "
                           "did you mean weir.careful?"]
