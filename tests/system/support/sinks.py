"""Scenarios and checks that several kinds of sink must pass."""
import json
import os
import threading
import time

from support.harness import Server, forget_peak_memory, peak_memory, wait_for
from support.targets import STREAM, becomes, events, iceberg_table, settings, workers_of

ROWS = int(os.environ.get("VERIFY_ROWS", 300))
ROWS_STREAM = "CREATE STREAM s (n INTEGER, t TEXT, price DECIMAL(9, 2), ok BOOLEAN, ts TIMESTAMP, EVENT TIME ts) " \
              "PARTITIONS 1"


def private_file(path, text, mode=0o600):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "w") as file:
        file.write(text)
    return path


def connections(**tables):
    def table(keys):
        return "{ " + ", ".join(f"{key} = {json.dumps(value)}" for key, value in keys.items()) + " }"
    return {"WEIR_CONNECTIONS": "{ " + ", ".join(f"{name} = {table(keys)}" for name, keys in tables.items()) + " }"}


def has_written(server, sink, count):
    def written():
        return server.sql(f"SELECT written, error FROM sys.sinks WHERE name = '{sink}'")
    wait_for(lambda: written()[0][0] >= count - 100_000 or threading.Event().wait(0.5), "most rows", 600)
    becomes(written, [[count, None]], sink)


def verify(server, sink):
    """The counts that are not 0, without those of all rows, and the differences. It leaves out the notes."""
    done = server.cli("sink", "verify", sink, "-o", "json")
    assert done.returncode in (0, 7), done.stdout + done.stderr
    found = json.loads(done.stdout)
    assert (done.returncode == 7) == bool(found["differences"] or found["unchecked"])
    return {name: value for name, value in found.items() if value and "rows" not in name and name != "notes"}


def send_rows(server):
    for first in range(0, ROWS, 20_000):
        body = "".join(f'{{"n":{n},"t":"row {n}","price":{n % 999}.5,"ok":true,"ts":{1_700_000_000_000 + n}}}\n'
                       for n in range(first, min(first + 20_000, ROWS)))
        wait_for(lambda: server.post("s", body)[0] == 200, "events are accepted")


def measured_verify(server, sink):
    """The sink is the only one that runs."""
    wait_for(lambda: len(workers_of(server.pid())) == 1, "one process")
    worker, began = workers_of(server.pid())[0], time.monotonic()
    forget_peak_memory(worker)
    found = verify(server, sink)
    assert server.sql(f"SELECT rows FROM sys.sink_verifications WHERE sink = '{sink}'") == [[ROWS]]
    if "VERIFY_ROWS" in os.environ:
        print(f"{sink}: {ROWS} rows, {time.monotonic() - began:.1f} s, peak {peak_memory(worker) >> 20} MiB: {found}")
    return found


def verifies_after_restarts(target):
    """No event arrives in between, so only a verification can notice that the connection is gone."""
    with Server(env=settings(None, out=target.url)) as server:
        def are_equal():
            assert (verify(server, "a"), verify(server, "b")) == ({}, {})
        server.sql("CREATE STREAM s (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM s GROUP BY n")
        server.sql("INSERT INTO s VALUES (1), (2)")
        for sink, relation in ("a", "s"), ("b", "v"):
            server.sql(f"CREATE SINK {sink} FROM {relation} INTO out('{sink}')")
            has_written(server, sink, 2)
        are_equal()
        target.stop()
        target.start()
        are_equal()

        target.stop()
        assert server.cli("sink", "verify", "a").returncode == 6
        target.start()
        are_equal()
        server.sql("INSERT INTO s VALUES (3)")
        for sink in "ab":
            has_written(server, sink, 3)
        are_equal()


def follows_restores_of_an_older_and_a_newer_backup(target, back_up):
    """back_up() returns a function that restores the table `counts` and the sink's position."""
    with Server(env=settings(None, out=target.url)) as server:
        want = {}

        def put(groups, count):
            want.update(dict.fromkeys(groups, count))
            server.sql("INSERT OR REPLACE INTO t VALUES " + ", ".join(f"({g}, {count})" for g in groups))
            becomes(target.counts, want, f"the rows after change {count}")
            assert verify(server, "a") == {}  # after it, the sink has also stored its position
        server.sql("CREATE TABLE t (g INTEGER PRIMARY KEY, events INTEGER)")
        server.sql("CREATE SINK a FROM t INTO out('counts')")
        put(range(5), 1)
        restore_older = back_up()
        for count in 2, 3, 4:
            put(range(5), count)
        restore_newer = back_up()
        restore_older()
        put([0], 5)
        # This backup has counted more written rows than the sink has now.
        restore_newer()
        put([1], 6)


def three_differences(changed, extra, missing):
    return {"missing": 1, "extra": 1, "changed": 1,
            "differences": [f"changed {changed}", f"extra {extra}", f"missing {missing}"]}


def iceberg_summaries(path):
    return [snapshot["summary"] for snapshot in iceberg_table(path)["snapshots"]]


def send_scattered_days(server, commits, days):
    for commit in range(commits):
        server.post("s", "".join(json.dumps({"n": commit * days + day, "t": "é" * day, "price": day / 4, "ok": day > 1,
                                             "ts": 1_700_000_000_000 + day * 86_400_000}) + "\n"
                                 for day in range(days)))
        has_written(server, "lake", (commit + 1) * days)


def sink_says(server, column, part, name="a"):
    becomes(lambda: part in (text := server.sql(f"SELECT {column} FROM sys.sinks WHERE name = '{name}'")[0][0] or "")
            or text, True, f"{column} of {name}")


def respects_its_table(target, table):
    with Server(env=settings(getattr(target, "folder", None), out=target.url)) as server:
        def has(*ranges):
            becomes(lambda: sorted(table.rows()), [(n, n // 40, None) for part in ranges for n in part], "the rows")
            becomes(lambda: server.sql("SELECT state, lag FROM sys.sinks"), [["running", 0]], "the sink")

        def warns(of_loss):
            becomes(lambda: "a RESEND MISSING EVENTS" in str(server.sql("SELECT warning FROM sys.sinks")), of_loss,
                    "the warning")
        columns = table.columns()
        server.sql(STREAM)
        server.post("s", events(range(50)))
        target.stop()
        server.sql("CREATE SINK a FROM s INTO out" + target.into("theirs"))
        target.start()
        if table.allow_owner:
            sink_says(server, "state || error", "requires a value in the column owner, which s does not have")
            assert (table.columns(), table.rows()) == (columns, [])
            table.allow_owner()
            columns = table.columns()
            server.sql("RESUME SINK a")
        has(range(50))

        server.post("s", events([-1], n=2**31) + events([-2], n=None))
        becomes(lambda: server.sql("SELECT dead_letters, lag FROM sys.sinks"), [[2, 0]], "too wide, and NULL")
        restore = table.backup()
        server.post("s", events(range(50, 70)))
        has(range(70))
        warns(False)

        # The sink may go on without a look, so the gap is in the middle. The next start finds it.
        restore()
        server.post("s", events(range(70, 90)))
        has(range(50), range(70, 90))
        server.kill()
        server.start()
        server.post("s", events(range(90, 100)))
        has(range(50), range(70, 100))
        warns(True)
        for _ in range(2):
            server.sql("ALTER SINK a RESEND MISSING EVENTS")
            has(range(100))
            warns(False)
        server.post("s", events([100]))
        has(range(101))
        assert verify(server, "a")["missing"] == 2

        # A start notices it without any new event. This time the rows are meant to be gone.
        server.sql("PAUSE SINK a")
        restore()
        server.sql("RESUME SINK a")
        warns(True)
        server.sql("ALTER SINK a DISCARD MISSING EVENTS")
        warns(False)
        server.sql("RESUME SINK a")
        server.post("s", events([101]))
        has(range(50), [101])
        warns(False)
        assert columns.items() <= table.columns().items()
