"""What a connection or a clause adds to a sink: headers, templates, roles, KEY, MAXLEN and TTL; and its verification.

VERIFY_ROWS=1000000 verifies that many rows, and prints the time and the peak memory of the sink's process.
"""
import datetime
import glob
import http.server
import json
import os
import shutil
import subprocess
import tempfile
import threading
import urllib.parse

import pytest

from support import harness
from support.harness import Server, problem, wait_for
from support.sinks import (ROWS, ROWS_STREAM, connections, has_written, iceberg_summaries, measured_verify,
                           private_file, send_rows, send_scattered_days, three_differences, verifies_after_restarts,
                           verify)
from support.targets import STREAM, Folder, PostgresTarget, Receiver, Redis, becomes, events, settings
from support.three_nodes import Cluster


def test_verify_finds_a_changed_a_missing_and_an_extra_row():
    with PostgresTarget() as postgres, Redis("--appendonly", "no", "--save", "") as redis, Folder() as files, \
            Server(env=settings(None, pg=postgres.url, cache=redis.url, out=files.url)) as server:
        server.sql(ROWS_STREAM)
        send_rows(server)

        server.sql("CREATE SINK postgres FROM s INTO pg('t')")
        has_written(server, "postgres", ROWS)
        postgres.rows(f"UPDATE t SET price = 0 WHERE n = 7; DELETE FROM t WHERE n = 8; "
                      f"INSERT INTO t (n, _partition, _offset) VALUES (0, 0, {ROWS})")
        assert measured_verify(server, "postgres") == three_differences("0:7", f"0:{ROWS}", "0:8")
        server.sql("PAUSE SINK postgres")
        assert b"is paused" in server.cli("sink", "verify", "postgres").stderr

        # An entry has no key, so a changed one is missing and extra.
        server.sql("CREATE SINK redis FROM s INTO cache('t')")
        has_written(server, "redis", ROWS)
        redis.ask("XDEL", "t", redis.ask("XRANGE", "t", "-", "+", "COUNT", "1")[0][0])
        redis.ask("XADD", "t", "*", "event", "{}")
        extra, missing = measured_verify(server, "redis")["differences"]
        assert extra.startswith("extra {} #") and missing.startswith('missing {"n":0,')
        server.sql("DROP SINK redis")

        server.sql("CREATE SINK iceberg FROM s INTO out('t') FORMAT ICEBERG EVERY 1s")
        has_written(server, "iceberg", ROWS)
        assert measured_verify(server, "iceberg") == {}
        server.sql("CREATE SINK plain FROM s INTO out('plain') FROM NOW")
        assert b"only sinks to PostgreSQL" in server.cli("sink", "verify", "plain").stderr
        assert server.cli("sink", "verify", "nothing").returncode == 5


@pytest.mark.costly
def test_verify_works_after_the_target_of_a_quiet_sink_was_restarted():
    for kind in PostgresTarget, Redis:
        with kind() as target:
            verifies_after_restarts(target)


def test_verify_compares_views_and_upserts_through_a_follower():
    with PostgresTarget() as postgres, Redis() as redis, \
            Cluster(env=settings(None, pg=postgres.url, cache=redis.url)) as cluster:
        cluster.start()
        _, node, _ = cluster.roles()
        postgres.rows("CREATE TABLE bare (n int, ts timestamp(0))")
        for statement in [STREAM + " PARTITIONS 1",
                          "CREATE MATERIALIZED VIEW v AS SELECT g, count(*) AS events FROM s GROUP BY g",
                          "CREATE SINK counts FROM v INTO pg('counts')", "CREATE SINK hashes FROM v INTO cache('h')",
                          "CREATE SINK newest FROM s INTO pg('newest') KEY (g)",
                          "CREATE SINK bare FROM s INTO pg('bare')"]:
            node.sql(statement)
        wait_for(lambda: node.post("s", events(range(120)))[0] == 200, "events are accepted")
        becomes(lambda: postgres.rows("SELECT sum(events) FROM counts"), ["120"], "the view")
        becomes(lambda: redis.ask("HGET", "h:2", "events"), "40", "the hashes")
        for sink in "newest", "bare":
            has_written(node, sink, 120)
        assert verify(node, "counts") == verify(node, "newest") == {}
        postgres.rows("UPDATE counts SET events = 1 WHERE g = 0; DELETE FROM counts WHERE g = 1; "
                      "INSERT INTO counts VALUES (9, 9, 'theirs'); UPDATE newest SET n = 0 WHERE g = 0; "
                      "UPDATE newest SET g = 9 WHERE g = 1; INSERT INTO bare SELECT * FROM bare WHERE n = 5")
        for command in ["HSET", "h:0", "events", "1"], ["RENAME", "h:1", "h:9"]:
            redis.ask(*command)
        assert verify(node, "counts") == three_differences('{"g":0}', "theirs", '{"g":1}')
        assert verify(node, "hashes") == three_differences("h:0", "h:9", "h:1")
        assert verify(node, "newest") == three_differences(0, 9, 1)
        assert [line[:9] for line in verify(node, "bare")["differences"]] == ["extra (5,"]


def test_upserts_keep_the_last_event_of_each_key():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        def send(*rows):
            server.post("s", "".join(json.dumps(dict(zip(["shop", "id", "n"], row))) + "\n" for row in rows))

        server.sql("CREATE STREAM s (shop TEXT, id INTEGER, n INTEGER) PARTITIONS 1")
        for clause, why in ("KEY (nothing)", "no column nothing"), ("KEY (id, ID)", "twice"), ("TTL 1m", "for Redis"):
            assert why in server.sql_answer("CREATE SINK k FROM s INTO pg('t') " + clause)[-1].decode()
        postgres.rows("CREATE TABLE mine (id int, n int CHECK (n <> 13), note text DEFAULT 'kept')")
        server.sql("CREATE SINK k FROM s INTO pg('t') KEY (SHOP, id)")
        server.sql("CREATE SINK mine FROM s INTO pg('mine') KEY (id)")
        assert problem(server.sql_answer("CREATE SINK again FROM s INTO pg('t')"))[0] == 409
        assert server.sql("SELECT statement FROM sys.sinks WHERE name = 'k'")[0][0].endswith("KEY (shop, id)")
        becomes(lambda: server.sql("SELECT count(*) FROM sys.sinks WHERE error LIKE '%needs a unique index%'"), [[1]],
                "a table without an index")
        postgres.rows("CREATE UNIQUE INDEX ON mine (id)")
        send(("a", 1, 1), ("a", 2, 2), ("a", 1, 3), ("a", None, 4), ("a", None, 5), ("a", 2, 13))
        letters = "SELECT key FROM sys.sink_dead_letters WHERE sink = 'mine' ORDER BY key"
        becomes(lambda: server.sql(letters), [['{"id":2}'], ['{"id":null}'], ['{"id":null}']], "dead letters")
        server.kill()
        server.start()
        send(("b", 2, 6))
        becomes(lambda: postgres.rows("SELECT shop, id, n FROM t ORDER BY 1, 2"), ["a|1|3", "a|2|13", "b|2|6"], "t")
        becomes(lambda: postgres.rows("SELECT * FROM mine ORDER BY 1"), ["1|3|kept", "2|6|kept"], "mine")
        becomes(lambda: len(server.sql(letters)), 2, "a later event ends the dead letter of its key")

        send(("a", 2, 13))
        becomes(lambda: len(server.sql(letters)), 3, "another dead letter")
        with subprocess.Popen(postgres.database.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            holder.stdin.write(b"BEGIN; LOCK mine; SELECT 1;\n")
            holder.stdin.flush()
            holder.stdout.readline()
            send(("a", 2, 7))
            becomes(lambda: len(server.sql(letters)), 2, "it ends before that event is written, so no crash leaves it")
        becomes(lambda: postgres.rows("SELECT n FROM mine WHERE id = 2"), ["7"], "mine")


def test_redis_trims_streams_and_expires_hashes():
    with Redis() as redis, Server(env=settings(None, cache=redis.url)) as server:
        redis.ask("XADD", "recent", "1-1", "event", "of 1970")
        for statement in [STREAM + " PARTITIONS 1",
                          "CREATE MATERIALIZED VIEW v AS SELECT g, count(*) AS events FROM s GROUP BY g",
                          "CREATE SINK last FROM s INTO cache('events') MAXLEN 5",
                          "CREATE SINK recent FROM s INTO cache('recent') TTL 1h",
                          "CREATE SINK hashes FROM v INTO cache('h') TTL 1h"]:
            server.sql(statement)
        assert problem(server.sql_answer("CREATE SINK k FROM v INTO cache('k') MAXLEN 5"))[0] == 400
        becomes(lambda: redis.ask("XLEN", "recent"), 0, "an old entry goes while no event arrives")
        server.post("s", events(range(20)))
        becomes(redis.numbers, [15, 16, 17, 18, 19], "the last five")
        becomes(lambda: redis.ask("XLEN", "recent"), 20, "young entries stay")
        becomes(lambda: 3000 < redis.ask("TTL", "h:0") <= 3600, True, "the hash expires")
        assert verify(server, "last") == {}


def test_verify_expects_only_what_the_sink_began_with_and_the_view_keeps():
    with Redis() as redis, Folder() as files, Server(env=settings(None, cache=redis.url, out=files.url)) as server:
        server.sql(STREAM + " PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS events FROM TUMBLE(s, 1h) "
                   "GROUP BY window_start EMIT FINAL KEEP 3h")
        server.sql("CREATE SINK hashes FROM v INTO cache('h')")
        server.sql("CREATE SINK lake FROM v INTO out('v') FORMAT ICEBERG EVERY 10ms")
        server.post("s", events(range(12)))
        becomes(lambda: server.sql("SELECT min(written) FROM sys.sinks")[0][0] > 0, True, "final windows")
        server.sql("CREATE SINK late FROM s INTO out('s') FORMAT ICEBERG EVERY 10ms FROM NOW")
        server.post("s", events(range(12, 18)))
        has_written(server, "late", 6)
        for sink in "hashes", "lake", "late":
            assert "differences" not in verify(server, sink), sink
        assert server.sql("SELECT min(rows) > 0 FROM sys.sink_verifications")[0][0]


class Gate(Receiver):
    """Wants a token. Every third request fails."""
    token, count = 'a"token-of-the-gate', 0

    def status_of(self, headers, body):
        self.count += 1
        if headers["Authorization"] != "Bearer " + self.token or headers["X-Team"] != "shop":
            return 401
        if self.count % 3 == 0 or b'"n": 13,' in body:
            return 503 if self.count % 3 == 0 else 400
        self.messages.append((headers, json.loads(body)))
        return 204


def test_webhook_gets_headers_single_events_and_an_alert_template():
    with Gate() as gate:
        hook = {"url": gate.url[0], "token_file": private_file(gate.folder + "/token", gate.token),
                "headers": ["Authorization: Bearer {{token}}", "X-Team: shop"], "batch": False}
        body = """{"key": "{{token}}", "action": "{{action}}", "about": "{{alert}}{{object}}: {{message}}",
                   "rows": {{rows}}}"""
        with Server(env=connections(hook=hook, pager={**hook, "alert_body": body})) as server:
            server.sql(STREAM + " PARTITIONS 1")
            server.post("s", events(range(10, 16)))
            server.sql("CREATE SINK k FROM s INTO hook FROM BEGINNING")
            becomes(lambda: [event["n"] for _, event in gate.messages], [10, 11, 12, 14, 15], "each event once")
            assert len({headers["webhook-id"] for headers, _ in gate.messages}) == 5
            gate.messages.clear()
            server.sql("""CREATE ALERT a AS SELECT '", "x": "{{token}}' AS t TO pager""")
            becomes(lambda: len(gate.messages), 1, "it fires")
            shown = [server.sql(f"SELECT * FROM sys.{table}")
                     for table in ("alerts", "config", "connections", "sinks", "sink_dead_letters")]
            assert "of-the-gate" not in json.dumps(shown)
            server.sql("DROP ALERT a")
            becomes(lambda: [sent["action"] for _, sent in gate.messages], ["trigger", "resolve"], "it resolves")
            assert gate.messages[0][1] == {"key": gate.token, "action": "trigger", "about": 'a: t=", "x": "{{token}}',
                                           "rows": [{"t": '", "x": "{{token}}'}]}


class Bucket:
    """Stands in for STS and S3. Keys last `lifetime` seconds; `used` has the key of each file that was stored."""

    def __init__(self):
        self.used, self.tokens, self.lifetime = [], [], 2
        bucket = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def answer(self, status, text=""):
                self.send_response(status)
                self.send_header("ETag", '"1"')
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text.encode())

            def do_POST(self):
                form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
                token = form["WebIdentityToken"]
                if "bad" in token or (form["Action"], form["RoleArn"]) != ("AssumeRoleWithWebIdentity", "a:b/c"):
                    return self.answer(400, f"<Code>InvalidIdentityToken</Code><Message>not {token}</Message>")
                bucket.tokens.append(token)
                key = f"role{len(bucket.tokens)}"
                end = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=bucket.lifetime)
                self.answer(200, f"<AccessKeyId>{key}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>"
                                 f"of-{key}</SessionToken><Expiration>{end.isoformat()}</Expiration>")

            def do_PUT(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                key = self.headers["Authorization"].split("Credential=")[1].split("/")[0]
                if self.headers["x-amz-security-token"] != "of-" + key:
                    return self.answer(403, f"<Message>not {self.headers['x-amz-security-token']}</Message>")
                bucket.used.append(key)
                self.answer(200)

            def log_message(self, *_):
                pass
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()


def test_s3_keys_of_a_role_or_a_program_are_renewed():
    with Bucket() as bucket, tempfile.TemporaryDirectory() as folder:
        def error_has(sink, text):
            becomes(lambda: text in server.sql(f"SELECT error FROM sys.sinks WHERE name = '{sink}'")[0][0], True, text)

        def is_used(token):
            server.post("s", "{}")
            return any(f"role{at + 1}" in bucket.used for at, one in enumerate(bucket.tokens) if one == token)

        def prints(token):
            keys = {"Version": 1, "AccessKeyId": "program", "SecretAccessKey": "its-secret", "SessionToken": token}
            private_file(folder + "/keys.json", json.dumps(keys))

        url = f"s3://lake?endpoint={bucket.url}"
        env = {**connections(role={"url": url},
                             program={"url": url, "credential_process": [shutil.which("cat"), folder + "/keys.json"]}),
               "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_ENDPOINT_URL_STS": bucket.url,
               "AWS_ROLE_ARN": "a:b/c", "AWS_WEB_IDENTITY_TOKEN_FILE": private_file(folder + "/token", "bad+token\n")}
        with Server(env=env) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            server.post("s", "{}")
            for name in "role", "program":
                server.sql(f"CREATE SINK {name} FROM s INTO {name}('{name}') FORMAT NDJSON EVERY 10ms")
            error_has("role", "InvalidIdentityToken: not (hidden)")
            error_has("program", "cat failed")
            prints("a-wrong-token")
            error_has("program", "not (hidden)")
            prints("of-program")
            private_file(folder + "/token", "first")
            becomes(lambda: is_used("first") and "program" in bucket.used, True, "both have keys")
            private_file(folder + "/next", "rotated")
            os.rename(folder + "/next", folder + "/token")
            becomes(lambda: is_used("rotated"), True, "the keys are renewed")


def test_aws_variables_can_end_with_a_line_break():
    with Bucket() as bucket, tempfile.TemporaryDirectory() as folder:
        lake = {"url": f"s3://lake?endpoint={bucket.url}"}
        keys = {"AWS_ACCESS_KEY_ID": "mine\n", "AWS_SECRET_ACCESS_KEY": "secret\n", "AWS_SESSION_TOKEN": "of-mine\r\n"}
        with Server(env={**connections(lake=lake), **keys}) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            server.post("s", "{}")
            server.sql("CREATE SINK files FROM s INTO lake('s') FORMAT NDJSON EVERY 10ms")
            becomes(lambda: set(bucket.used), {"mine"}, "a file is stored")
        lake.update(reader_key_id="reader", reader_secret_file=private_file(folder + "/reader", "secret"))
        checked = subprocess.run([harness.WEIR, "config", "check"], env={**connections(lake=lake), **keys},
                                 capture_output=True, text=True)
        assert "has a secret that sinks write with" in checked.stderr, checked


def test_the_variable_of_connections_can_have_several_lines():
    text = """{
      first = { url = "http://127.0.0.1:1/a" },
      second = { url = "http://127.0.0.1:1/b",
                 batch = false }
    }
    """
    with Server(env={"WEIR_CONNECTIONS": text}) as server:
        assert server.sql("SELECT name FROM sys.connections ORDER BY name") == [["first"], ["second"]]


def test_retry_after_can_have_a_fraction():
    with Receiver() as hook:
        hook.headers, hook.status_of = {"Retry-After": "600.5"}, lambda *_: 429
        with Server(env=connections(hook={"url": hook.url[0]})) as server:
            server.sql("CREATE STREAM s (n INTEGER)")
            server.post("s", "{}")
            server.sql("CREATE SINK out FROM s INTO hook FROM BEGINNING")
            becomes(lambda: "Retry-After" in str(server.sql("SELECT error FROM sys.sinks")), True, "the sink pauses")


def test_iceberg_merges_the_files_of_finished_days():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql(ROWS_STREAM)
        server.sql("CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 10ms")
        send_scattered_days(server, 2, 10)
        becomes(lambda: iceberg_summaries(files.path + "/t")[-1]["total-data-files"], "10", "one file a day")
        appends = [one for one in iceberg_summaries(files.path + "/t") if one["operation"] == "append"]
        assert [one["added-data-files"] for one in appends] == ["2", "2"]
        assert verify(server, "lake") == {}
        first, second = (max(glob.glob(day + "/*"), key=os.path.getsize)
                         for day in sorted(glob.glob(files.path + "/t/data/day=*"))[:2])
        shutil.copy(first, second)
        assert verify(server, "lake")["differences"] == ["extra 0:0", "extra 0:10", "missing 0:1", "missing 0:11"]
