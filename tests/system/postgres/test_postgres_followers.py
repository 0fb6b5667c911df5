"""Changes that a client sends to the PostgreSQL port of a follower."""
from pathlib import Path

from support.harness import wait_for
from support.postgres import connect, port_in, rows, state
from support.three_nodes import Cluster


def test_postgres_followers_check_keys_and_selected_rows_and_agree_on_defaults() -> None:
    with Cluster(env={"WEIR_POSTGRES_LISTEN": "127.0.0.1:0", "TZ": "Asia/Kolkata"}) as cluster:
        cluster.start()
        leader, *followers = cluster.roles()
        ports = [port_in(Path(node.log_path).read_text()) for node in followers]
        with connect(ports[0]) as one, connect(ports[1]) as other:
            one.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER DEFAULT 7, at TIMESTAMP DEFAULT now())")
            one.execute("INSERT INTO t (id, n) VALUES (1, DEFAULT), (2, NULL)")
            assert state(one, "INSERT INTO t (id) VALUES (2)") == "23505"
            times = rows(one, "SELECT at FROM t ORDER BY id")
            assert (None,) not in times

            for changed_id, failure in (1, "40001"), (3, None):
                one.execute("BEGIN; SELECT n FROM t WHERE id = 1 FOR UPDATE")
                other.execute(f"INSERT INTO t (id, n) VALUES ({changed_id}, 0) ON CONFLICT (id) DO UPDATE SET n = 8")
                one.execute("UPDATE t SET n = coalesce(n, 0) + 1 WHERE id = 2")
                assert rows(one, "SELECT n FROM t WHERE id = 2") == [(1,)]
                assert state(one, "COMMIT") == failure

            wait_for(lambda: rows(other, "SELECT n FROM t ORDER BY id") == [(8,), (1,), (0,)], "the rows")
            leader.kill()
            for session in one, other:
                assert rows(session, "SELECT at FROM t WHERE id < 3 ORDER BY id") == times
