"""Rows that a sink's target refuses, and targets that are not as the sink would have made them."""
import hashlib
import json
import subprocess
import time

import pytest

from support import harness
from support.connectors import state_of, stops
from support.harness import Server, wait_for
from support.kafka import TOPIC, batch, produce
from support.kafka_port import KafkaServer, kcat
from support.services import Service
from support.targets import STREAM, Folder, PostgresTarget, Receiver, Redis, becomes, events, settings
from support.three_nodes import Cluster


def letters(server, sink, column="data ->> '$.n'"):
    return sorted(value for value, in server.sql(f"SELECT {column} FROM sys.sink_dead_letters WHERE sink = '{sink}'"))


def waits(server, sink, *words):
    def says_so():
        state, error = state_of(server, sink)
        return (state == "retrying" and all(word in error for word in words)) or [state, error]
    becomes(says_so, True, f"{sink} waits")


def resend(server, sink):
    done = server.cli("sink", "resend", sink, "-o", "json")
    return done.returncode, json.loads(done.stdout)


def numbers(postgres, table):
    return [int(n) for n in postgres.rows(f"SELECT n FROM {table} ORDER BY 1")]


@pytest.mark.costly
def test_sink_refusals_are_kept_through_kills_and_written_again_once():
    """rule: a sink skips no row unless it keeps it: the leader is killed while it keeps rows, and while it resends"""
    with PostgresTarget() as postgres, Cluster(env=settings(None, pg=postgres.url)) as cluster:
        cluster.start()
        leader, follower, _ = cluster.roles()
        postgres.rows("CREATE TABLE t (n int CONSTRAINT odd CHECK (n % 5 <> 0) CONSTRAINT last CHECK (n <> 295))")
        follower.sql(STREAM)
        follower.post("s", events(range(300)))
        follower.sql("CREATE SINK k FROM s INTO pg('t')")
        wait_for(lambda: letters(follower, "k"), "the first dead letter")
        leader.kill()
        cluster.start()
        becomes(lambda: numbers(postgres, "t"), [n for n in range(300) if n % 5], "accepted rows")
        becomes(lambda: letters(follower, "k"), list(range(0, 300, 5)), "dead letters")
        becomes(lambda: state_of(follower, "k", "state, written, refused, dead_letters"), ["running", 240, 60, 60], "k")
        assert "violates check constraint" in letters(follower, "k", "error")[0]
        assert follower.metric('weir_sink_dead_letters{sink="k"}') == 60
        assert b"sink k is incomplete: 60 refused rows" in follower.cli("status").stdout

        postgres.rows("ALTER TABLE t DROP CONSTRAINT odd")
        follower.sql("ALTER SINK k RESEND DEAD LETTERS")
        wait_for(lambda: 0 in numbers(postgres, "t"), "the first row is written again")
        cluster.leader().kill()
        cluster.start()
        becomes(lambda: letters(follower, "k", "(data ->> '$.n') || ' ' || resending"), ["295 0"], "what is left")
        assert numbers(postgres, "t") == [n for n in range(300) if n != 295]
        assert resend(follower, "k") == (7, {"written": 0, "refused": 1, "waiting": 0})
        assert follower.cli("sink", "discard", "k").returncode == 0 and letters(follower, "k") == []


def test_sink_refusals_make_it_wait_where_the_target_may_be_at_fault():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        postgres.rows("""CREATE TABLE months (n int, ts timestamptz) PARTITION BY RANGE (ts);
            CREATE TABLE strict (n int CHECK (n <> 3)); CREATE TABLE closed (n int CHECK (n < 2));
            CREATE TABLE guarded (n int);
            CREATE FUNCTION guard() RETURNS trigger LANGUAGE plpgsql AS
              $$BEGIN IF NEW.n IN (2, 4) THEN RAISE 'not that one'; END IF; RETURN NEW; END$$;
            CREATE TRIGGER guard BEFORE INSERT ON guarded FOR EACH ROW EXECUTE FUNCTION guard()""")
        server.sql(STREAM + " PARTITIONS 1")
        server.post("s", events(range(110)))
        for name, clause in ("months", ""), ("strict", "ON ERROR STOP"), ("closed", ""), ("guarded", ""):
            server.sql(f"CREATE SINK {name} FROM s INTO pg('{name}') {clause}")
        waits(server, "months", "no partition", "offset 0")
        postgres.rows("CREATE TABLE rest PARTITION OF months DEFAULT")
        waits(server, "strict", "ON ERROR STOP", "offset 3")
        waits(server, "guarded", "not that one", "offset 2", "RESUME SINK guarded SKIP")
        assert letters(server, "strict") == letters(server, "guarded") == []
        assert numbers(postgres, "strict") == [0, 1, 2]
        server.sql("RESUME SINK guarded SKIP")
        waits(server, "guarded", "offset 4")
        assert letters(server, "guarded") == [2] and numbers(postgres, "guarded") == [0, 1, 3]
        waits(server, "closed", "100 rows before", "offset 102")
        assert letters(server, "closed") == list(range(2, 102))
        postgres.rows("ALTER TABLE closed DROP CONSTRAINT closed_n_check")
        assert resend(server, "closed") == (0, {"written": 100, "refused": 0, "waiting": 0})
        for table in "months", "closed":
            becomes(lambda: numbers(postgres, table), list(range(110)), table)


def test_sink_refusals_a_child_waits_for_its_parent_and_a_key_has_one_letter():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        postgres.rows("CREATE TABLE parents (n int PRIMARY KEY); CREATE TABLE children (n int REFERENCES parents); "
                      "CREATE TABLE stock (n int PRIMARY KEY, count int CHECK (count >= 0))")
        for statement in [STREAM, "CREATE TABLE t (n INTEGER, count INTEGER, PRIMARY KEY (n))",
                          "CREATE SINK children FROM s INTO pg('children')", "CREATE SINK k FROM t INTO pg('stock')"]:
            server.sql(statement)
        server.post("s", events([1]))

        def put(**counts):
            server.post("t", json.dumps([{"n": int(key[1:]), "count": count, "_deleted": count is None}
                                         for key, count in counts.items()]), "application/json")

        def stock():
            return postgres.rows("SELECT n, count FROM stock ORDER BY 1")
        put(n1=1)
        becomes(stock, ["1|1"], "the first row")
        put(n1=-1, n2=-2, n3=-3, n4=-4)
        becomes(lambda: letters(server, "k", "data ->> '$.count'"), [-4, -3, -2, -1], "refused rows")
        put(n1=-5, n2=2, n3=None)
        becomes(lambda: letters(server, "k", "data ->> '$.count'"), [-5, -4], "later rows take their place")
        server.sql("PAUSE SINK k")
        put(n4=None)
        server.sql("RESUME SINK k")
        becomes(lambda: letters(server, "k"), [1], "a row that was deleted during the pause")
        assert resend(server, "k")[0] == 7 and stock() == ["1|1", "2|2"]
        postgres.rows("ALTER TABLE stock DROP CONSTRAINT stock_count_check")
        assert resend(server, "k")[0] == 0 and stock() == ["1|-5", "2|2"]

        waits(server, "children", "foreign key")
        postgres.rows("INSERT INTO parents VALUES (1)")
        becomes(lambda: numbers(postgres, "children"), [1], "the child")


def test_sink_refusals_values_fit_the_table_and_policies_apply():
    with PostgresTarget() as postgres, \
            Server(env=settings(None, pg=postgres.database.url_of("app"))) as server:
        postgres.rows("""CREATE USER app; GRANT CREATE ON SCHEMA public TO app; CREATE DOMAIN count AS int;
            CREATE TABLE plain (n count, tags text[], status text NOT NULL DEFAULT 'new');
            CREATE TABLE own (LIKE plain INCLUDING ALL); ALTER TABLE own ENABLE ROW LEVEL SECURITY;
            CREATE POLICY small ON own USING (n < 10); GRANT ALL ON plain, own TO app""")
        server.sql("CREATE STREAM s (n REAL, tags JSON, status TEXT, userId TEXT) PARTITIONS 1")
        server.post("s", '{"n":5,"tags":["a","b,\\"c"]}\n{"n":5.5}\n{"n":6,"status":"paid"}\n{"n":11}')
        for name in "plain", "own":
            server.sql(f"CREATE SINK {name} FROM s INTO pg('{name}')")
        rows = ['5|b,"c|new', "6||paid", "11||new"]
        becomes(lambda: postgres.rows("SELECT n, tags[2], status FROM plain ORDER BY 1"), rows, "values")
        waits(server, "own", "row-level security", "offset 3")
        assert postgres.rows("SELECT n, tags[2], status FROM own ORDER BY 1") == rows[:2]
        becomes(lambda: [letters(server, "plain"), letters(server, "own")], [[5.5], [5.5]], "the dead letters")
        assert "no column for userId" in state_of(server, "own", "warning")[0]
        assert "63 bytes" in server.sql_answer(f"CREATE SINK long FROM s INTO pg('{'x' * 64}')")[2].decode()


# limit: Connectors: a row for Kafka
def test_sink_refusals_of_kafka_repeat_no_record_and_the_target_limits_the_size():
    with KafkaServer() as other, KafkaServer(env=settings(None, kafka="kafka://" + other.kafka)) as server:
        other.sql("CREATE STREAM strict (n INTEGER NOT NULL CHECK (n % 10 <> 5)) PARTITIONS 4 ON ERROR REJECT")
        other.sql("CREATE STREAM roomy " + TOPIC.format(1))
        other.sql("CREATE STREAM tight " + TOPIC.format(1) + " WITH ('max.message.bytes' = '1000')")
        server.sql("CREATE STREAM t " + TOPIC.format(1))
        assert produce(server.kafka, "t", batch([(b"%d" % n, b'{"n":%d}' % n) for n in range(20)]))[0] == 0
        server.sql("CREATE STREAM big (n INTEGER) PARTITIONS 1")
        large = json.dumps({"n": 1, "text": "x" * 1_200_000})
        server.post("big", '{"n":0}\n' + large)
        for name, stream in ("strict", "t"), ("roomy", "big"), ("tight", "big"):
            server.sql(f"CREATE SINK {name} FROM {stream} INTO kafka('{name}')")
        for name, counts in ("strict", [18, 2]), ("roomy", [2, 0]), ("tight", [1, 1]):
            becomes(lambda: state_of(server, name, "written, refused"), counts, name)
        assert other.sql("SELECT n FROM strict ORDER BY n") == [[n] for n in range(20) if n % 10 != 5]
        assert kcat(other.kafka, "-C", "-e", "-q", "-t", "roomy", "-f", "%S ").split() == [b"7", b"%d" % len(large)]


def test_sink_refusals_rows_of_others_need_overwrite():
    with PostgresTarget() as postgres, Redis() as redis, \
            Server(env=settings(None, pg=postgres.url, cache=redis.url)) as server:
        postgres.rows("CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (7)")
        redis.ask("HSET", "t:1", "n", "7")
        server.sql("CREATE TABLE t (n INTEGER, PRIMARY KEY (n))")
        server.post("t", '{"n":1}')

        def rows():
            return numbers(postgres, "t") + [int(redis.ask("HGET", "t:1", "n"))]
        for name in "pg", "cache":
            server.sql(f"CREATE SINK {name} FROM t INTO {name}('t')")
            assert f"RESUME SINK {name} OVERWRITE" in stops(server, name)
        assert rows() == [7, 7]
        server.sql("RESUME SINK pg OVERWRITE")
        server.sql("DROP SINK cache")
        server.sql("CREATE SINK cache FROM t INTO cache('t') OVERWRITE")
        becomes(rows, [1, 1], "with OVERWRITE")
        for name in "pg", "cache":
            server.sql(f"DROP SINK {name}")
            server.sql(f"CREATE SINK {name} FROM t INTO {name}('t')")
            becomes(lambda: state_of(server, name, "state, written"), ["running", 1], "rows of an earlier sink")


class Moody(Receiver):
    """`mood` gives the status for a body, or None."""
    def __init__(self, mood):
        self.mood, self.times = mood, []
        super().__init__()

    def status_of(self, headers, body):
        self.times.append(time.monotonic())
        return self.mood(body) or super().status_of(headers, body)


def test_sink_refusals_of_a_webhook_and_who_sees_them():
    keys = ",".join(f"{name}:admin:{hashlib.sha256(name.encode()).hexdigest()}{scope}"
                    for name, scope in [("shop", ":s"), ("other", ":t")])
    with Moody(lambda body: 429) as hook, \
            Server(env={**settings(hook.folder, hook=hook.url), "WEIR_ALERTS_EVERY": "100ms"}) as server:
        hook.headers = {"Retry-After": "1"}
        server.sql(STREAM + " PARTITIONS 1")
        server.post("s", events(range(4)))
        server.sql("CREATE SINK k FROM s INTO hook FROM BEGINNING")
        wait_for(lambda: len(hook.times) > 1, "the second attempt")
        assert hook.times[1] - hook.times[0] >= 1
        hook.headers, hook.mood = {}, lambda body: 422
        waits(server, "k", "422", "offset 0")
        assert letters(server, "k") == []
        hook.mood = lambda body: 422 if b'"e1"' in body else 500 if b'"e2"' in body else None
        server.sql("RESUME SINK k")
        waits(server, "k", "500")
        server.sql("RESUME SINK k SKIP")
        becomes(hook.numbers, [0, 3], "the other rows")
        becomes(lambda: letters(server, "k"), [1, 2], "the dead letters")
        firing = "SELECT object FROM sys.alerts WHERE name = 'sys.sink_dead_letters' AND state = 'firing'"
        becomes(lambda: server.sql(firing), [["k"]], "the alert")

        server.kill()
        server.env["WEIR_AUTH_KEYS"] = keys
        server.start()
        for key, count in ("shop", 2), ("other", 0):
            answer = server.request("POST", "/v1/sql", "SELECT count(*) FROM sys.sink_dead_letters",
                                    {"Authorization": "Bearer " + key})
            assert json.loads(answer[2])["rows"] == [[count]]
        server.kill()
        del server.env["WEIR_AUTH_KEYS"]
        server.start()
        hook.mood = lambda body: None
        assert resend(server, "k")[0] == 0 and hook.numbers() == [0, 1, 2, 3]
        becomes(lambda: server.sql(firing), [], "the alert resolves")


def test_sink_refusals_resend_ignores_counts_that_were_read_while_the_sink_finished():
    kept_and_waiting = iter([(2, 0), (2, 2), (2, 0)])  # before the ALTER, during the resend, and across its end

    def answer(request):
        if request.body.startswith(b"ALTER"):
            return {"columns": [], "rows": []}
        return {"columns": [{"name": name, "type": "ANY"} for name in ("kept", "waiting", "state", "error", "refusal")],
                "rows": [[*next(kept_and_waiting, (0, 0)), "running", None, None]]}
    with Service(answer) as stand_in:
        done = subprocess.run([harness.WEIR, "sink", "resend", "k", "-o", "json", "--server", stand_in.url],
                              capture_output=True, timeout=harness.PATIENCE)
    assert (done.returncode, json.loads(done.stdout)) == (0, {"written": 2, "refused": 0, "waiting": 0}), done


def test_sink_refusals_of_files_come_after_the_rows_before_them():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, sum(n * 1) AS n FROM TUMBLE(s, 1d) "
                   "GROUP BY window_start EMIT FINAL SEMANTICS 3")  # its sum has no type, and becomes a double
        server.post("s", "\n".join(json.dumps({"ts": f"2020-01-0{day + 1}", "n": n})
                                   for day, n in enumerate([1, 2**53 + 1, 3, 4])))
        server.sql("CREATE SINK k FROM v INTO out('lake') FORMAT ICEBERG EVERY 10ms ON ERROR STOP")
        waits(server, "k", "does not fit", "2020-01-02")
        assert state_of(server, "k", "written") == [1]
        server.sql("RESUME SINK k SKIP")
        becomes(lambda: state_of(server, "k", "state, written, refused"), ["running", 2, 1], "after SKIP")
        assert resend(server, "k")[0] == 7 and letters(server, "k") == [2**53 + 1]
