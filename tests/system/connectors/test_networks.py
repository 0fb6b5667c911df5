"""Sinks, sources and alerts meet networks that fail, receivers that limit them, proxies, and a cloud's keys."""
import collections
import json
import os
import signal
import tempfile
import threading
import time

import pytest

from support.alerts import alert_row
from support.databases import LogicalPostgres
from support.harness import Server, wait_for
from support.kafka_port import KafkaServer
from support.listeners import Chat
from support.neighbours import certificate, free_port, nginx
from support.networks import FlakyHttp, FlakyTcp, ForwardProxy, Metadata, Store
from support.sinks import ROWS_STREAM, connections, has_written, private_file, send_scattered_days, verify
from support.targets import STREAM, Folder, PostgresTarget, Receiver, Redis, becomes, events, settings, workers_of

COUNTS = "CREATE MATERIALIZED VIEW v AS SELECT g, count(*) AS events FROM s GROUP BY g HAVING count(*) < 3"


def shown(server, sink, columns):
    return server.sql(f"SELECT {columns} FROM sys.sinks WHERE name = '{sink}'")[0]


def says(server, sink, column, words):
    becomes(lambda: words in shown(server, sink, column)[0] or shown(server, sink, column), True, f"{sink}: {words}")


def tested(server, connection):
    done = server.cli("connection", "test", connection)
    return (done.stdout + done.stderr).decode()


def send_groups(server, groups):
    assert server.post("s", "".join(json.dumps({"g": g}) + "\n" for g in groups))[0] == 200


def create_counts(server, groups):
    server.sql("CREATE STREAM s (g INTEGER)")
    server.sql(COUNTS)
    send_groups(server, range(groups))
    becomes(lambda: server.sql("SELECT count(*) FROM v"), [[groups]], "the view")


def rows_of(hook, sink):
    return [row for headers, body in list(hook.messages) if headers["weir-sink"] == sink for row in json.loads(body)]


def passes_of(hook):
    return {headers["weir-pass"] for headers, _ in list(hook.messages) if "weir-pass" in headers}


def hook_at(hook, origin, **more):
    return {"url": origin + "/a-token", "secret_file": private_file(hook.folder + "/secret", hook.url[1]), **more}


def bucket_at(store, folder, endpoint=None, **more):
    return {"url": f"s3://weir@lake?region=us-east-1&endpoint={endpoint or store.url}",
            "secret_file": private_file(folder + "/s3.secret", store.secrets["weir"] + "\n"), **more}


def test_networks_webhooks_and_alerts_pass_a_flaky_proxy():
    with Receiver() as hook, Chat() as chat, FlakyHttp(hook.port) as to_hook, FlakyHttp(chat.port) as to_chat, \
            Server(env=connections(hook=hook_at(hook, to_hook.url), ops=hook_at(chat, to_chat.url))) as server:
        create_counts(server, 3500)
        server.sql("CREATE SINK counts FROM v INTO hook")
        server.sql("CREATE SINK events FROM s INTO hook FROM BEGINNING")
        want = dict.fromkeys(range(3500), 1)
        while len(to_hook.met) < len(FlakyHttp.FAULTS) + 1:
            want[len(want)] = 1
            send_groups(server, [len(want) - 1])
            becomes(hook.counts, want, "the view's rows")
        becomes(lambda: sorted(event["g"] for event in hook.events()), sorted(want), "each event under one id")
        assert len(passes_of(hook)) == 1
        assert len(hook.messages) - len({headers["webhook-id"] for headers, _ in hook.messages}) <= to_hook.failures
        # A row that is added during the pass can come both with the pass and as a change.
        repeats_max = 1000 * to_hook.failures + len(want) - 3500
        assert len(rows_of(hook, "counts") + rows_of(hook, "events")) <= 2 * len(want) + repeats_max
        becomes(lambda: sum(server.metric(f'weir_sink_retries_total{{sink="{name}"}}')
                            for name in ("counts", "events")) >= 2, True, "the metric")
        for n in range(8):
            server.sql(f"CREATE ALERT a{n} AS SELECT 1 TO ops")
        for n in range(8):
            chat.hears(f"a{n}", "firing")
        assert to_chat.met


def test_networks_files_and_iceberg_pass_a_flaky_proxy():
    with Store() as store, FlakyHttp(store.port) as proxy, tempfile.TemporaryDirectory() as folder, \
            Server(env=connections(out=bucket_at(store, folder, proxy.url, list_every="100ms"))) as server:
        for statement in [ROWS_STREAM, "CREATE STREAM back (n INTEGER)",
                          "CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 10ms",
                          "CREATE SINK files FROM s INTO out('f') FORMAT NDJSON EVERY 10ms",
                          "CREATE SOURCE again FROM out('f/**/*.ndjson') INTO back"]:
            server.sql(statement)
        send_scattered_days(server, 3, 3)
        becomes(lambda: store.summaries("t")[-1]["total-data-files"], "3", "one file a day")
        assert store.summaries("t")[-1]["total-records"] == "9" and verify(server, "lake") == {}
        becomes(lambda: server.sql("SELECT n FROM back ORDER BY n"), [[n] for n in range(9)], "each event once")
        assert set(proxy.met) == set(FlakyHttp.FAULTS) and "_retrying" not in open(server.log.name).read()
        assert shown(server, "lake", "warning") == [None]


def test_networks_changing_rows_pass_a_flaky_proxy_into_iceberg():
    with Store() as store, FlakyHttp(store.port) as proxy, tempfile.TemporaryDirectory() as folder, \
            Server(env=connections(out=bucket_at(store, folder, proxy.url))) as server:
        create_counts(server, 3)
        server.sql("CREATE SINK lake FROM v INTO out('t') FORMAT ICEBERG EVERY 10ms")
        for group in range(3):
            becomes(lambda: store.summaries("t")[-1]["total-records"], str(3 - group), "the view's rows")
            assert verify(server, "lake") == {}
            send_groups(server, [group, group])
        becomes(lambda: store.summaries("t")[-1]["total-data-files"], "0", "the last file goes")
        assert proxy.met and shown(server, "lake", "warning") == [None]


@pytest.mark.costly
def test_networks_databases_and_kafka_pass_a_flaky_proxy():
    with LogicalPostgres() as postgres, Redis() as redis, FlakyTcp(("127.0.0.1", redis.port)) as to_redis, \
            FlakyTcp(postgres.folder + "/.s.PGSQL.5432") as to_postgres, \
            FlakyTcp(to_postgres.upstream) as from_postgres, FlakyTcp() as to_kafka, \
            KafkaServer(env={"WEIR_KAFKA_ADVERTISE": to_kafka.address}) as kafka:
        to_kafka.upstream = ("127.0.0.1", int(kafka.kafka.split(":")[1]))
        proxies = [to_redis, to_postgres, from_postgres, to_kafka]
        postgres.rows("CREATE TABLE theirs (n int PRIMARY KEY)")
        with Server(env=settings(None, cache=f"redis://{to_redis.address}", kafka=f"kafka://{to_kafka.address}",
                                 pg=f"postgresql://postgres@{to_postgres.address}/postgres",
                                 shop=f"postgresql://postgres@{from_postgres.address}/postgres")) as server:
            server.sql(STREAM + " PARTITIONS 1")
            server.sql("CREATE MATERIALIZED VIEW v AS SELECT g, count(*) AS events FROM s GROUP BY g")
            server.sql("CREATE STREAM back (n INTEGER)")
            server.sql("CREATE SOURCE mirror FROM shop('public.theirs') INTO mirror")
            for name in "pg", "cache", "kafka":
                server.sql(f"CREATE SINK {name} FROM s INTO {name}('events')")
                server.sql(f"CREATE SINK {name}_view FROM v INTO {name}('counts')")
            sent = 0
            while sent < 160 or not all(proxy.failures >= 2 for proxy in proxies):
                server.post("s", events(range(sent, sent + 40)))
                postgres.rows(f"INSERT INTO theirs SELECT generate_series({sent}, {sent + 39})")
                sent += 40
                counts = dict.fromkeys(range(sent // 40), 40)
                becomes(redis.numbers, list(range(sent)), "Redis's events")
                becomes(redis.counts, counts, "Redis's hashes")
                becomes(lambda: postgres.table("SELECT n FROM events ORDER BY n"), [[n] for n in range(sent)], "rows")
                becomes(lambda: dict(postgres.table("SELECT g, events FROM counts")), counts, "PostgreSQL's view")
                becomes(lambda: server.sql("SELECT count(*) FROM mirror"), [[sent]], "the mirror")
                becomes(lambda: kafka.sql("SELECT count(DISTINCT _key) FROM events"), [[sent]], "the topic")
                becomes(lambda: kafka.sql("SELECT count(DISTINCT _key) FROM counts"), [[len(counts)]], "Kafka's view")
                server.sql("CREATE SOURCE IF NOT EXISTS topic FROM kafka('events') INTO back")
                for proxy in proxies:
                    proxy.fail(proxy.failures + len(proxy.countdowns) < 3)
            assert kafka.sql("SELECT count(*) FROM events")[0][0] <= sent + 40 * to_kafka.failures
            becomes(lambda: server.sql("SELECT count(*) FROM back") == kafka.sql("SELECT count(*) FROM events"), True,
                    "each record once")
            for name, proxy in ("pg", to_postgres), ("cache", to_redis), ("kafka", to_kafka):
                assert shown(server, name + "_view", "written")[0] <= len(counts) + 1 + proxy.failures


class Limited(Receiver):
    """Takes single rows. `refusal` gives a status for the number of a request, or None."""

    def __init__(self, refusal):
        self.refusal, self.count = refusal, 0
        super().__init__()

    def status_of(self, headers, body):
        self.count += 1
        return self.refusal(self.count) or super().status_of(headers, body)

    def rows(self):
        return [json.loads(body) for _, body in list(self.messages) if body != b"[]"]


def test_networks_a_view_reaches_a_receiver_that_limits_its_rate():
    with Limited(lambda count: 429 if count % 101 == 0 else None) as hook, \
            Server(env=connections(hook=hook_at(hook, f"http://127.0.0.1:{hook.port}", batch=False))) as server:
        create_counts(server, 300)
        server.sql("CREATE SINK k FROM v INTO hook")
        wait_for(lambda: any("weir-pass-complete" in headers for headers, _ in list(hook.messages)), "all")
        assert [row["key"]["g"] for row in hook.rows()] == list(range(300))
        has_written(server, "k", 300)


def test_networks_a_new_run_continues_the_pass_and_misses_no_change():
    with Limited(lambda count: 403 if count > 100 else None) as hook, \
            Server(env=connections(hook=hook_at(hook, f"http://127.0.0.1:{hook.port}", batch=False))) as server:
        create_counts(server, 200)
        server.sql("CREATE SINK k FROM v INTO hook")
        says(server, "k", "error", "403")
        send_groups(server, [5, 6, 6])
        becomes(lambda: server.sql("SELECT count(*) FROM v"), [[199]], "a row leaves the view")
        hook.refusal = lambda count: None
        has_written(server, "k", 202)
        assert [row["key"]["g"] for row in hook.rows()] == [*range(200), 5, 6]
        assert [row["row"] for row in hook.rows()[-2:]] == [{"g": 5, "events": 2}, None]

        # A process that is killed in the middle of a change leaves that change to the next one.
        hook.refusal = lambda count: os.kill(workers.pop(), signal.SIGKILL) or 403 if workers else None
        workers = workers_of(server.pid())
        send_groups(server, [7])
        becomes(lambda: hook.rows()[202:], [{"key": {"g": 7}, "row": {"g": 7, "events": 2}}], "only that change")
        hook.refusal = lambda count: 403 if count % 4 == 0 else None
        send_groups(server, range(10, 20))
        becomes(lambda: [row["key"]["g"] for row in hook.rows()[203:]], list(range(10, 20)), "each change once")
        assert len(passes_of(hook)) == 1
        hook.refusal = lambda count: None
        server.sql("RESUME SINK k")
        becomes(lambda: len(hook.rows()), 213 + 199, "RESUME writes all rows")


def test_networks_postgres_keeps_the_rows_of_a_continued_pass_and_a_new_table_gets_all():
    with PostgresTarget() as postgres, Redis() as redis, \
            Server(env=settings(None, pg=postgres.url, cache=redis.url)) as server:
        create_counts(server, 100)
        postgres.rows("""CREATE TABLE counts (g int UNIQUE, events int); INSERT INTO counts VALUES (999, 1);
                         CREATE FUNCTION no() RETURNS trigger AS 'BEGIN RAISE ''not yet''; END' LANGUAGE plpgsql;
                         CREATE TRIGGER no BEFORE INSERT ON counts FOR EACH ROW WHEN (new.g = 60)
                         EXECUTE FUNCTION no()""")
        server.sql("CREATE SINK k FROM v INTO pg('counts') OVERWRITE")
        says(server, "k", "error", "not yet")
        send_groups(server, [5, 6, 6, -2 ** 40])  # The last key does not fit the table.
        becomes(lambda: server.sql("SELECT min(g) FROM v"), [[-2 ** 40]], "the view")
        postgres.rows("DROP TRIGGER no ON counts")
        want = {**{g: 1 for g in range(100) if g != 6}, 5: 2}
        becomes(postgres.counts, want, "the table")
        becomes(lambda: shown(server, "k", "state, written, dead_letters"), ["running", 102, 1], "no row twice")

        server.sql("CREATE SINK hashes FROM v INTO cache('counts')")
        has_written(server, "hashes", 100)
        postgres.rows("TRUNCATE counts")
        redis.ask("FLUSHALL")
        for worker in workers_of(server.pid()):
            os.kill(worker, signal.SIGKILL)
        becomes(postgres.counts, want, "a table that was emptied")
        becomes(redis.counts, {**want, -2 ** 40: 1}, "a database that was emptied")


def behind_nginx(folder, upstreams):
    """HTTPS for each port, with connections that nginx closes after 100 ms. Returns nginx, its ports and the CA."""
    cert, key = certificate(folder)
    ports = [free_port() for _ in upstreams]
    servers = "".join(f"server {{ listen 127.0.0.1:{port} ssl; location / {{ proxy_pass http://127.0.0.1:{upstream}; "
                      "proxy_set_header Host $http_host; } }" for port, upstream in zip(ports, upstreams))
    http = f"ssl_certificate {cert}; ssl_certificate_key {key}; keepalive_timeout 100ms; {servers}"
    return nginx(folder, http, ports[-1]), ports, cert


def test_networks_idle_connections_to_nginx_are_opened_again():
    with Receiver() as hook, Store() as store:
        proxy, (to_hook, to_store), cert = behind_nginx(hook.folder, [hook.port, store.port])
        env = connections(hook=hook_at(hook, f"https://127.0.0.1:{to_hook}", ca_file=cert),
                          out=bucket_at(store, hook.folder, f"https://127.0.0.1:{to_store}", ca_file=cert))
        with proxy, Server(env=env) as server:
            create_counts(server, 50)
            server.sql("CREATE SINK k FROM v INTO hook")
            server.sql("CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 10ms")
            for change in range(5):
                has_written(server, "k", 50 + change)
                has_written(server, "lake", 50 + change)
                threading.Event().wait(0.2)  # Nothing shows when nginx has closed the connections.
                send_groups(server, [change])
            has_written(server, "lake", 55)
            becomes(lambda: len(rows_of(hook, "k")), 55, "each change once")
            assert "sink_retrying" not in open(server.log.name).read()
            assert [server.metric(f'weir_sink_retries_total{{sink="{name}"}}') for name in ("k", "lake")] == [0, 0]


def test_networks_alerts_drop_a_refused_message_and_obey_retry_after():
    class Timed(Chat):
        times = []

        def status_of(self, headers, body):
            self.times.append(time.monotonic())
            return super().status_of(headers, body)

    with Timed() as chat, Server(env=chat.env()) as server:
        chat.status = 422
        server.sql("CREATE ALERT refused AS SELECT 1 TO ops")
        becomes(lambda: server.metric('weir_alert_messages_total{result="dropped"}'), 1, "it is dropped")
        becomes(lambda: alert_row(server, "refused", "undelivered"), [0], "nothing waits")
        chat.status, chat.headers = 503, {"Retry-After": "1"}
        for name in "a", "b":
            server.sql(f"CREATE ALERT {name} AS SELECT 1 TO ops")
        wait_for(lambda: len(chat.times) >= 3, "two attempts")
        assert chat.times[2] - chat.times[1] >= 1 and len(chat.attempts("refused")) == 1


def test_networks_a_connection_says_which_statuses_count_as_delivered():
    with Limited(lambda count: 409) as hook:
        url = f"http://127.0.0.1:{hook.port}"
        with Server(env=connections(plain=hook_at(hook, url, batch=False),
                                    knowing=hook_at(hook, url, batch=False, delivered=[409]))) as server:
            server.sql(STREAM)
            server.post("s", events(range(3)))
            for name in "plain", "knowing":
                server.sql(f"CREATE SINK {name} FROM s INTO {name} FROM BEGINNING")
            has_written(server, "knowing", 3)
            says(server, "plain", "error", "delivered = [409]")
            hook.refusal = lambda count: 410
            says(server, "plain", "error", "gone for good")
            assert shown(server, "plain", "state, written, refused") == ["retrying", 0, 0]
            for wrong, words in [({"url": url, "delivered": [503]}, "from 300 to 499"),
                                 ({"url": "redis://a", "use_environment": True}, "only a webhook or"),
                                 ({"url": "s3://a", "list_every": "0s"}, "list_every must"),
                                 ({"url": "s3://a", "kms_key_id": "k"}, "needs use_environment"),
                                 ({"url": url, "secret_file": private_file(hook.folder + "/two", "a\nb")}, "one line")]:
                os.environ.update(connections(wrong=wrong), AWS_EC2_METADATA_DISABLED="true")
                assert words in server.cli("config", "check").stderr.decode(), wrong


def test_networks_stores_that_differ_are_named():
    with Store("ignores") as ignores, Store("refuses") as refuses, Store(region="eu-west-3") as far, \
            tempfile.TemporaryDirectory() as folder, \
            Server(env=connections(ignores=bucket_at(ignores, folder), refuses=bucket_at(refuses, folder),
                                   far=bucket_at(far, folder))) as server:
        assert "region=eu-west-3" in tested(server, "far")
        server.sql(STREAM)
        server.post("s", events(range(3)))
        for name in "ignores", "refuses":
            assert f"the server {name} If-None-Match" in tested(server, name)
            server.sql(f"CREATE SINK {name} FROM s INTO {name}('t') FORMAT ICEBERG EVERY 10ms")
            says(server, name, "warning", f"the store {name} If-None-Match")
            has_written(server, name, 3)


def test_networks_a_source_lists_a_quiet_bucket_less_often():
    class Timed(Store):
        asked_at = []

        def answer(self, request):
            self.asked_at.append(time.monotonic())
            return super().answer(request)

    with Timed() as store, tempfile.TemporaryDirectory() as folder, \
            Server(env=connections(lake=bucket_at(store, folder, list_every="100ms"))) as server:
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE SOURCE drops FROM lake('in/*') INTO s")
        wait_for(lambda: store.listings >= 13, "listings")
        assert store.asked_at[12] - store.asked_at[11] > 0.4
        with store.lock:
            store.files["in/a"] = b'{"n": 1}\n'
        becomes(lambda: server.sql("SELECT n FROM s"), [[1]], "a new file")


def test_networks_verify_compares_a_column_that_was_added_later():
    with PostgresTarget() as postgres, Folder() as files, \
            Server(env=settings(None, pg=postgres.url, out=files.url)) as server:
        postgres.rows("CREATE TABLE bare (n int)")
        server.sql(STREAM + " PARTITIONS 1")
        sinks = {"t": "pg('t')", "bare": "pg('bare')", "lake": "out('t') FORMAT ICEBERG EVERY 10ms"}
        for name, target in sinks.items():
            server.sql(f"CREATE SINK {name} FROM s INTO {target}")
        server.post("s", events(range(2)) + events([2], note="before the column"))
        for name in sinks:
            has_written(server, name, 3)
        server.sql("ALTER STREAM s ADD COLUMN note TEXT")
        server.post("s", events(range(3, 6), note="after"))
        for name in sinks:
            has_written(server, name, 6)
            assert verify(server, name) == {"unchecked": 1}, name
        for table in "t", "bare":
            postgres.rows(f"UPDATE {table} SET note = 'other' WHERE n IN (0, 2, 3); "
                          f"UPDATE {table} SET note = NULL WHERE n = 4")
        assert verify(server, "t") == {"changed": 4, "differences": [f"changed 0:{n}" for n in (0, 2, 3, 4)]}
        assert verify(server, "bare")["changed"] == 4


def test_networks_only_a_connection_that_says_so_uses_the_proxy():
    with Receiver() as hook, Receiver() as near, Store() as store, Metadata(store) as cloud:
        tls, (to_hook, to_store), cert = behind_nginx(hook.folder, [hook.port, store.port])
        with tls, ForwardProxy(to_hook, to_store, hook.port) as proxy:
            uses = {"use_environment": True, "ca_file": cert}
            tables = connections(
                direct=hook_at(hook, f"https://127.0.0.1:{to_hook}", ca_file=cert),
                hook=hook_at(hook, f"https://127.0.0.1:{to_hook}", **uses),
                plain=hook_at(hook, f"http://127.0.0.1:{hook.port}", **uses),
                near=hook_at(near, f"http://127.0.0.1:{near.port}", **uses),
                closed=hook_at(hook, f"https://127.0.0.1:{store.port}", **uses),
                untrusted=hook_at(hook, f"https://127.0.0.1:{to_hook}", use_environment=True),
                lake={"url": f"s3://lake?endpoint=https://127.0.0.1:{to_store}", **uses})
            env = cloud.variables(hook.folder, HTTPS_PROXY=proxy.login_url, HTTP_PROXY=proxy.login_url,
                                  NO_PROXY=f"a.example, 127.0.0.1:{near.port}", **tables)
            with Server(env=env) as server:
                for name, words, ports in [("direct", "accepted", []), ("near", "accepted", []),
                                           ("hook", "accepted", [to_hook]), ("plain", "accepted", [hook.port]),
                                           ("untrusted", "not trusted", [to_hook]),
                                           ("closed", "answered 403", [store.port]),
                                           ("lake", "written and removed\n", [to_store])]:
                    proxy.asked.clear()
                    assert words in tested(server, name) and set(proxy.asked) == set(ports), name
                assert cloud.asked
                proxy.asked.clear()
                server.sql(STREAM)
                server.sql("CREATE SINK k FROM s INTO hook")
                server.post("s", events(range(3)))
                becomes(hook.numbers, [0, 1, 2], "events through a tunnel")
                server.sql("TEST ALERT TO hook")
                assert len(proxy.asked) >= 2 and not any("Proxy-Authorization" in sent for sent, _ in hook.messages)
                server.kill()
                server.env["HTTPS_PROXY"] = proxy.login_url.replace("word", "wrong")
                server.start()
                said = tested(server, "hook")
                assert "answered 407" in said and "wrong" not in said


def test_networks_keys_come_from_an_instance_a_pod_or_a_profile():
    with Store(region="eu-west-3") as store, Metadata(store) as cloud, tempfile.TemporaryDirectory() as folder:
        def writer(connection="lake"):
            store.writers.clear()
            said = tested(server, connection)
            return next(iter(store.writers.values()))[0] if store.writers else said

        def restart(**variables):
            server.kill()
            server.env.update(variables)
            server.start()

        tables = connections(lake={"url": "s3://lake", "use_environment": True, "kms_key_id": "alias/lake"},
                             old={"url": f"s3://lake?endpoint={store.url}"})
        with Server(env=cloud.variables(folder, AWS_DEFAULT_REGION="eu-west-3", **tables)) as server:
            assert "set use_environment = true" in writer("old") and not cloud.asked
            assert writer() == "instance"
            server.sql(STREAM)
            server.post("s", events(range(3)))
            server.sql("CREATE SINK k FROM s INTO lake('t') FORMAT ICEBERG EVERY 10ms")
            has_written(server, "k", 3)
            server.sql("DROP SINK k")
            wait_for(lambda: not workers_of(server.pid()), "the sink ends")
            sent = collections.Counter(tuple(headers["x-amz-" + name] for name in (
                "security-token", "server-side-encryption", "server-side-encryption-aws-kms-key-id"))
                for _, headers in store.writers.values())
            assert list(sent) == [("of-instance", "aws:kms", "alias/lake")]

            restart(AWS_EC2_METADATA_DISABLED="true", AWS_DEFAULT_REGION="")
            cloud.asked.clear()
            assert "AWS_EC2_METADATA_DISABLED" in writer() and not cloud.asked

            restart(AWS_CONTAINER_CREDENTIALS_FULL_URI=cloud.url + "/v1/credentials",
                    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=private_file(folder + "/token", "expired"))
            assert "answered 401" in writer()
            private_file(folder + "/token", "token-of-the-pod\n")
            assert "region=eu-west-3" in writer()
            config = "[default]\nregion = eu-west-3\n"
            private_file(folder + "/config", config)
            assert writer() == "pod"

            keys = private_file(folder + "/keys", json.dumps({"Version": 1, **cloud.keys("program")}))
            store.secrets["person"] = "own"
            private_file(folder + "/credentials", "[me]\naws_access_key_id = person\naws_secret_access_key=own\n")
            for more, want in [(f"credential_process = cat '{keys}'", "program"),
                               ("role_arn = writer\nsource_profile = me", "writer-by-person"),
                               ("role_arn = writer\ncredential_source = EcsContainer", "writer-by-pod"),
                               ("role_arn = writer\nsource_profile = default", "circle"),
                               ("sso_session = work", "not supported")]:
                private_file(folder + "/config", config + more)
                assert want in writer(), more
            restart(AWS_PROFILE="me", AWS_REGION="eu-west-3")
            assert writer() == "person"
            os.unlink(folder + "/credentials")
            assert "the AWS profile me is neither" in writer()
