"""Sinks and sources, against real servers. tests/interop/connectors.py has MongoDB, S3, Iceberg and Apache Kafka."""
import glob
import gzip
import hashlib
import json
import os
import signal
import tempfile
import threading

from support.connectors import put_file, state_of, stops
from support.harness import PATIENCE, Server, problem, wait_for
from support.kafka_port import KafkaServer
from support.neighbours import certificate
from support.targets import (STREAM, VIEW, Folder, PostgresTarget, Receiver, Redis, becomes, events, settings,
                             survives_faults, workers_of)
from support.three_nodes import Cluster


def test_connectors_sinks_survive_faults():
    """rule: a sink writes each event once: while targets fail, the leader is killed and an old one wakes up"""
    with PostgresTarget() as postgres, Redis() as redis, Receiver() as hook, Folder() as files:
        survives_faults({"postgres": postgres, "redis": redis, "hook": hook, "files": files})


def test_connectors_postgres_gets_types_names_and_kept_rows():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql('CREATE STREAM s (ts TIMESTAMP, n INTEGER, r REAL, ok BOOLEAN, "a""b%" TEXT, j JSON, b BLOB, '
                   "EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS events, count(*) / 2.0 AS half "
                   "FROM TUMBLE(s, 1h) GROUP BY window_start, ok LATENESS 0 KEEP 1h")
        server.post("s", '{"ts":"2020-01-01T00:00:00.123Z","n":9223372036854775807,"r":0.1,"ok":true,"a\\"b%":"\\\\N",'
                         '"j":{"x":[1]},"b":"AP8="}\n{"ts":"2020-01-01T00:10:00Z"}')
        server.sql("CREATE SINK rows FROM s INTO pg('x\"; --')")
        server.sql("CREATE SINK hours FROM v INTO pg('public.hours')")
        server.sql("CREATE SINK fresh FROM s INTO pg('fresh') FROM NOW")
        becomes(lambda: postgres.rows("SELECT extract(epoch FROM ts), n, r, ok, \"a\"\"b%\", j, b, _offset "
                                      'FROM "x""; --" ORDER BY ts'),
                ['1577836800.123000|9223372036854775807|0.1|t|\\N|{"x": [1]}|\\x00ff|0',
                 "1577837400.000000|||||||1"], "rows")
        hours = "SELECT extract(day FROM window_start), ok, events, half * 2 FROM hours ORDER BY 1, 2"
        becomes(lambda: len(postgres.rows(hours)), 2, "a group that is NULL")

        for day in 2, 3:  # KEEP removes rows while the sink runs, and then while it is paused
            server.post("s", f'{{"ts":"2020-01-0{day}T00:00:00Z"}}')
            becomes(lambda: server.sql("SELECT count(*) FROM v"), [[1]], "KEEP")
            server.sql("RESUME SINK hours" if day == 3 else "SELECT 1")
            becomes(lambda: len(postgres.rows(hours)), day + 1, "rows that KEEP removed")
            server.sql("PAUSE SINK hours")
        assert [line.split("|")[0] for line in postgres.rows(hours)] == ["1", "1", "2", "3"]
        assert state_of(server, "hours") == ["paused", None]
        becomes(lambda: postgres.rows("SELECT _offset FROM fresh ORDER BY 1"), ["2", "3"], "FROM NOW")

        server.post("s", '{"ts":"2020-01-03T00:00:00Z","a\\"b%":"\\u0000"}')
        becomes(lambda: server.sql("SELECT offset FROM sys.sink_errors WHERE sink = 'rows'"), [[4]], "a NUL")
        server.sql("DROP STREAM s CASCADE")
        assert "was dropped" in stops(server, "rows")
        for name in "rows", "hours", "fresh":
            server.sql(f"DROP SINK {name}")
        wait_for(lambda: not workers_of(server.pid()), "the processes end")


def test_connectors_computed_numbers_stay_numbers() -> None:
    with PostgresTarget() as postgres, Folder() as files, \
            Server(env=settings(None, pg=postgres.url, out=files.url)) as server:
        server.sql("CREATE STREAM s (price INTEGER, quantity INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        for view, semantics in ("v", " SEMANTICS 3"), ("typed", ""):  # the first does not know its column's type
            server.sql(f"CREATE MATERIALIZED VIEW {view} AS SELECT window_start, sum(price * quantity) AS revenue "
                       "FROM TUMBLE(s, 1d) GROUP BY window_start EMIT FINAL" + semantics)

        def send(day: int, price: int | None) -> None:
            server.post("s", json.dumps({"ts": f"2020-01-0{day}", "price": price, "quantity": 1}))

        send(1, None)  # the first row does not show the type
        send(2, 5)
        postgres.rows("CREATE TABLE old (window_start timestamptz PRIMARY KEY, revenue text)")
        for name, target in ("a", "pg('new')"), ("b", "pg('old')"), ("c", "out('lake') FORMAT ICEBERG EVERY 10ms"):
            server.sql(f"CREATE SINK {name} FROM v INTO {target}")
            becomes(lambda: state_of(server, name, "written"), [1], name)
        send(3, 2**53 + 1)
        send(4, 0)
        becomes(lambda: postgres.rows("SELECT sum(revenue) FROM new"), [str(2**53 + 6)], "an exact numeric")
        becomes(lambda: postgres.rows("SELECT max(revenue) FROM old"), [str(2**53 + 1)], "an existing table")
        becomes(lambda: state_of(server, "c", "written, refused"), [2, 1], "a double would round it")
        with open(files.path + "/lake/metadata/v1.metadata.json") as metadata:
            assert json.load(metadata)["schemas"][0]["fields"][1]["type"] == "double"
        server.sql("CREATE SINK d FROM typed INTO out('typed') FORMAT ICEBERG EVERY 10ms")
        becomes(lambda: state_of(server, "d", "written, refused"), [3, 0], "an INTEGER")
        with open(files.path + "/typed/metadata/v1.metadata.json") as metadata:
            assert json.load(metadata)["schemas"][0]["fields"][1]["type"] == "long"


def test_connectors_write_tables_and_derived_streams():
    with Redis() as redis, Server(env=settings(None, cache=redis.url)) as server:
        for statement in [STREAM, "CREATE STREAM big AS SELECT n FROM s WHERE n > 2",
                          "CREATE TABLE prices (shop TEXT, sku INTEGER, price REAL, PRIMARY KEY (shop, sku))",
                          "CREATE SINK a FROM big INTO cache('events')", "CREATE SINK b FROM prices INTO cache('p')"]:
            server.sql(statement)

        def prices():
            return {key: redis.ask("HGET", key, "price") for key in redis.ask("KEYS", "p:*")}
        server.post("s", events(range(5)))
        server.post("prices", '{"shop":"a:b","sku":-1,"price":1.5}\n{"shop":"c","sku":2,"price":2}')
        becomes(redis.numbers, [3, 4], "the derived stream")
        becomes(prices, {"p:a\\:b:-1": "1.5", "p:c:2": "2.0"}, "the table")
        server.post("prices", '{"shop":"a:b","sku":-1,"_deleted":true}\n{"shop":"c","sku":2,"price":3}')
        becomes(prices, {"p:c:2": "3.0"}, "a deletion and a change")
        server.sql("DROP TABLE prices")
        becomes(lambda: state_of(server, "b"), ["retrying", "prices was dropped. Create it again, or drop this sink"],
                "a dropped table")


def test_connectors_a_webhook_repeats_its_batch_and_a_restore_stops_it():
    class Slow(Receiver):
        gate = threading.Event()

        def status_of(self, headers, body):
            status = super().status_of(headers, body)
            self.gate.wait(PATIENCE)
            return status

    with Slow() as hook, Server(env=settings(hook.folder, hook=hook.url, wrong=(hook.url[0], "other"))) as server:
        server.sql(STREAM)
        server.post("s", events(range(5)))
        server.sql("CREATE SINK a FROM s INTO hook FROM BEGINNING")
        wait_for(lambda: hook.messages, "the first attempt")
        server.post("s", events(range(5, 10)))
        os.kill(workers_of(server.pid())[0], signal.SIGKILL)
        hook.gate.set()
        becomes(hook.numbers, list(range(10)), "events")
        assert hook.messages[0][1] == hook.messages[1][1]

        server.sql("CREATE SINK b FROM s INTO wrong FROM BEGINNING")
        becomes(lambda: state_of(server, "b", "state, refused, lag"), ["retrying", 0, 10], "a wrong signature")
        assert server.metric('weir_sink_up{sink="b"}') == 0 and server.metric('weir_sink_lag{sink="b"}') == 10
        server.sql("DROP SINK b")
        shown = str([server.sql(f"SELECT * FROM sys.{table}") for table in ("config", "connections", "sinks")])
        assert "a-token" not in shown + open(server.log.name).read() and hook.url[1] not in shown

        with tempfile.TemporaryDirectory() as folder:
            assert server.cli("backup", "create", folder + "/b").returncode == 0
            assert server.cli("backup", "restore", "--resume", folder + "/b", "--data", folder + "/d").returncode == 0
            server.sql("DROP SINK a")
            with Server(data=folder, env=server.env) as restored:
                assert "restored" in stops(restored, "a")
                restored.sql("RESUME SINK a FROM NOW")
                restored.post("s", events([10]))
                becomes(hook.numbers, list(range(11)), "events after the restore")


def test_connectors_files_get_final_windows_and_a_sink_notices_what_it_missed():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM TUMBLE(s, 1d) "
                   "GROUP BY window_start EMIT FINAL")
        server.sql("CREATE SINK days FROM v INTO out('events') FORMAT NDJSON EVERY 10ms")
        server.sql("CREATE SINK lake FROM s INTO out('lake') FORMAT ICEBERG EVERY 10ms")
        server.post("s", events(range(200)))
        becomes(files.numbers, [11, 144], "final windows")
        becomes(lambda: state_of(server, "lake", "written"), [200], "Iceberg")
        server.kill()
        server.start()
        server.post("s", events(range(200, 300)))
        becomes(files.numbers, [11, 144, 144], "final windows after a crash")
        becomes(lambda: state_of(server, "lake", "written"), [300], "Iceberg after a crash")
        version = open(files.path + "/lake/metadata/version-hint.text").read()
        table = json.load(open(f"{files.path}/lake/metadata/v{version}.metadata.json"))
        assert table["snapshots"][-1]["summary"]["total-records"] == "300"
        becomes(lambda: len(glob.glob(files.path + "/lake/data/day=*")), 4, "a folder for each day")

        server.sql("PAUSE SINK lake")
        assert len(workers_of(server.pid())) == 1, "PAUSE answers when the sink's process has ended"
        server.post("s", events(range(300, 307)))
        assert state_of(server, "lake", "lag") == [7]
        server.sql("RESUME SINK lake")
        becomes(lambda: state_of(server, "lake", "state, written"), ["running", 307], "after RESUME")


def test_connectors_a_file_sink_gets_what_keep_took_and_keeps_its_types() -> None:
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (x JSON, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, last(x ->> '$') AS n FROM TUMBLE(s, 1d) "
                   "GROUP BY window_start KEEP 3d EMIT FINAL")

        def send(*days: tuple[int, object]) -> None:
            server.post("s", "".join(json.dumps({"ts": f"2020-01-{day:02}", "x": x}) + "\n" for day, x in days))

        def pause() -> None:
            server.sql("PAUSE SINK out")
            assert not workers_of(server.pid())

        def keep_leaves(day: int) -> None:
            older = f"SELECT count(*) FROM v WHERE window_start < '2020-01-{day:02}'"
            becomes(lambda: server.sql(older), [[0]], "KEEP")

        send((1, 1), (2, 1))
        server.sql("CREATE SINK out FROM v INTO out('slow') FORMAT ICEBERG EVERY 1h")
        wait_for(lambda: glob.glob(files.path + "/slow/metadata/*.json"), "the sink has begun")
        pause()
        send((8, 2), (10, "ten"))
        keep_leaves(8)
        server.sql("RESUME SINK out")
        server.sql("CREATE SINK all_days FROM v INTO out('all') FORMAT ICEBERG EVERY 10ms")
        becomes(lambda: state_of(server, "all_days", "state, written"), ["running", 3], "the windows that were held")
        server.sql("DROP SINK out")
        server.sql("DROP SINK all_days")
        server.sql("CREATE SINK out FROM v INTO out('lake') FORMAT ICEBERG EVERY 10ms")
        becomes(lambda: state_of(server, "out", "state, written"), ["running", 1], "what the view still has")

        # KEEP removes only what was written, and a new sample would show text.
        pause()
        send((13, 3))
        keep_leaves(10)
        server.sql("RESUME SINK out")
        becomes(lambda: state_of(server, "out", "state, written, refused"), ["running", 1, 1], "the text is refused")


def test_connectors_a_source_reads_each_file_once():
    """rule: a source's position is in the entry of its events: a killed leader or process repeats none"""
    with Folder() as files, Cluster(env=settings(None, drop=files.url)) as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        os.makedirs(files.path + "/in/deep")
        table = b"n;t\r\n" + b"".join(b"%d;x\r\n" % n for n in range(60_000))
        put_file(files.path + "/in/a.csv.gz", gzip.compress(table))
        follower.sql("CREATE STREAM s (n INTEGER, t TEXT)")
        follower.sql("CREATE SOURCE drops FROM drop('in/**/*.gz') INTO s")

        def stored():
            return follower.sql("SELECT events FROM sys.streams")[0][0]
        wait_for(stored, "the first events")
        leader.kill()
        put_file(files.path + "/in/deep/b.ndjson.gz", gzip.compress(b'{"n":-1}\n{"n":"x"}\n'))
        put_file(files.path + "/in/broken.gz", gzip.compress(b'{"n":-2}\n')[:-4])
        put_file(files.path + "/in/other.txt", b'{"n":-3}\n')
        becomes(lambda: follower.sql("SELECT key FROM sys.source_errors"), [["in/broken.gz"]], "a damaged file")
        becomes(lambda: state_of(follower, "drops", "refused, lag", "sources"), [1, 0], "all files")
        put_file(files.path + "/in/deep/b.ndjson.gz", gzip.compress(b'{"n":-4}\n' * 100))
        for pid in workers_of(cluster.leader().process.pid):
            os.kill(pid, signal.SIGKILL)
        becomes(lambda: follower.sql("SELECT key FROM sys.source_errors WHERE error LIKE '%changed%'"),
                [["in/deep/b.ndjson.gz"]], "a changed file")
        assert follower.sql("SELECT count(*), count(DISTINCT n) FROM s WHERE n <> -2") == [[60_001, 60_001]]


def test_connectors_a_source_reports_an_ambiguous_number():
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        put_file(files.path + "/a.csv", b"temp;lat\n7,5;52.520\n")
        server.sql("CREATE STREAM s (temp REAL, lat REAL)")
        server.sql("CREATE SOURCE drops FROM drop('*.csv') INTO s")
        becomes(lambda: server.sql("SELECT key FROM sys.source_errors WHERE error LIKE '%52.520 is ambiguous%'"),
                [["a.csv"]], "the note")


def test_connectors_warnings_hide_neither_a_damaged_file_nor_each_other():
    with Folder() as files, Server(env=settings(None, drop=files.url)) as server:
        put_file(files.path + "/a.gz", gzip.compress(b'{"temp":1}\n')[:-4])
        for n in range(101):
            put_file(files.path + f"/b{n:03}.csv", b"temp;lat;lon\n7,5;52.520;13.405\n")
        server.sql("CREATE STREAM s (temp REAL, lat REAL, lon REAL)")
        server.sql("CREATE SOURCE drops FROM drop('*') INTO s")
        becomes(lambda: server.sql("SELECT key FROM sys.source_errors WHERE key = 'b100.csv'") != [], True, "all files")
        assert server.sql("SELECT count(*) FROM sys.source_errors WHERE key = 'a.gz'") == [[1]]
        whole = "SELECT count(*) FROM sys.source_errors WHERE key = 'b100.csv' AND error LIKE 'warning: %sets the mark'"
        becomes(lambda: server.sql(whole), [[2]], "both warnings")


def test_connectors_write_to_and_read_from_another_kafka_cluster():
    with KafkaServer() as other, Server(env=settings(None, kafka="kafka://" + other.kafka)) as server:
        for statement in [STREAM, VIEW, "CREATE STREAM back (n INTEGER)", "CREATE SINK a FROM s INTO kafka('events')",
                          "CREATE SINK b FROM v INTO kafka('counts')"]:
            server.sql(statement)

        def counts():
            last = dict(other.sql("SELECT _key, _value FROM counts ORDER BY _partition, _offset"))
            return {key: json.loads(value)["events"] for key, value in last.items() if value}
        server.post("s", events(range(50)))
        becomes(counts, {'{"g":1}': 10}, "the view's rows")
        server.sql("CREATE SOURCE c FROM kafka('events') INTO back")
        becomes(lambda: server.sql("SELECT count(DISTINCT n) FROM back"), [[50]], "the source")

        # The row leaves the view while its sink is paused, so the sink has to find it in the topic.
        server.sql("PAUSE SINK b")
        wait_for(lambda: len(workers_of(server.pid())) == 2, "the sink pauses")
        server.post("s", events(range(50, 85)))
        server.kill()
        server.start()
        server.sql("RESUME SINK b")
        becomes(counts, {'{"g":2}': 5}, "the view's rows after a gap")
        becomes(lambda: other.sql("SELECT count(DISTINCT _key), min(_key) FROM events"), [[85, "e0"]], "the topic")
        becomes(lambda: server.sql("SELECT count(*) FROM back") == other.sql("SELECT count(*) FROM events"), True,
                "each record once")


def test_connectors_statements_and_tests_say_what_is_wrong():
    with tempfile.TemporaryDirectory() as folder, Receiver() as hook:
        cert, key = certificate(folder)
        with Redis("--port", "0", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no",
                   "--requirepass", "right-password") as redis:
            url = redis.url.replace("redis:", "rediss:")
            env = settings(folder, out="file://" + folder, hook=hook.url, good=(url, "right-password"),
                           password=(url, "wrong-password"), missing=f"file://{folder}/missing", untrusted=url)
            env = {name: text.replace(f'{url}", ', f'{url}", ca_file = "{cert}", ') for name, text in env.items()}
            with Server(env=env) as server:
                for name, code, words in [("out", 0, "written"), ("hook", 0, "accepted"), ("good", 0, "Redis"),
                                          ("password", 6, "WRONGPASS"), ("untrusted", 6, "TLS"),
                                          ("missing", 6, "No such file"), ("other", 5, "[connections.other]")]:
                    done = server.cli("connection", "test", name)
                    assert done.returncode == code and words in (done.stdout + done.stderr).decode(), done
                assert b"rediss://127.0.0.1" in server.cli("connection", "ls").stdout

                server.sql(STREAM)
                server.sql("CREATE MATERIALIZED VIEW v AS SELECT g, count(*) FROM s GROUP BY g")
                server.sql("CREATE SINK a FROM v INTO good('a')")
                server.sql("CREATE SINK IF NOT EXISTS a FROM s INTO hook")
                server.sql("DROP SOURCE IF EXISTS a")
                for statement, code in [("CREATE SINK a FROM s INTO hook", "already_exists"),
                                        ("CREATE SINK b FROM s INTO good('a')", "conflict"),
                                        ("CREATE SINK b FROM s INTO other('a')", "not_found"),
                                        ("CREATE SINK b FROM none INTO hook", "not_found"),
                                        ("CREATE SINK b FROM s INTO hook('/other')", "sql_error"),
                                        ("CREATE SINK b FROM s INTO out('../a')", "sql_error"),
                                        ("CREATE SINK b FROM s INTO out('a') FORMAT CSV", "sql_error"),
                                        ("CREATE SINK b FROM v INTO out('a')", "sql_error"),
                                        ("CREATE SOURCE b FROM good('a') INTO s", "sql_error"),
                                        ("PAUSE SOURCE a", "not_found")]:
                    assert problem(server.sql_answer(statement))[1] == code, statement


def test_connectors_a_key_for_some_streams_changes_none_and_sees_only_its_sinks():
    keys = ",".join(f"{name}:admin:{hashlib.sha256(name.encode()).hexdigest()}{scope}"
                    for name, scope in [("ops", ""), ("shop", ":s")])
    with Folder() as files, Server(env={"WEIR_AUTH_KEYS": keys, **settings(None, out=files.url)}) as server:
        def ask(key, body, path="/v1/sql"):
            status, _, answer = server.request("POST", path, body, {"Authorization": "Bearer " + key})
            return status, json.loads(answer).get("rows")
        assert ask("shop", STREAM)[0] == ask("ops", "CREATE SINK a FROM s INTO out('a')")[0] == 200
        for statement in "CREATE SINK b FROM s INTO out('b')", "CREATE SOURCE b FROM out('*') INTO s", "DROP SINK a":
            assert ask("shop", statement)[0] == 403
        assert ask("shop", "", "/v1/connections/out/test")[0] == 403
        assert ask("shop", "SELECT name FROM sys.sinks UNION ALL SELECT name FROM sys.connections") == (200, [["a"]])
        assert ask("ops", "SELECT name FROM sys.sinks") == (200, [["a"]])


def test_connectors_a_reload_moves_a_sink_and_doctor_accepts_its_state():
    with Folder() as first, Folder() as second:
        def configure(target):
            with open(first.folder + "/weir.toml", "w") as file:
                file.write(f'[connections.out]\nurl = "{target.url}"\n' if target else "")
            return ["--config", file.name]
        with Server(extra=configure(first)) as server:
            server.sql(STREAM)
            server.sql("CREATE SINK a FROM s INTO out" + first.into("events"))
            server.post("s", events([0]))
            becomes(lambda: state_of(server, "a", "written"), [1], "the first folder")
            configure(None)
            assert server.cli("config", "reload").returncode == 0
            becomes(lambda: state_of(server, "a")[1].split(":")[0], "there is no connection named out", "no connection")
            server.post("s", events([1]))
            configure(second)
            assert server.cli("config", "reload").returncode == 0
            becomes(lambda: [first.numbers(), second.numbers()], [[0], [1]], "the second folder")
            assert server.stop() == 0
            done = server.cli("doctor", "--data", server.data + "/d")
            assert done.returncode == 0, done
