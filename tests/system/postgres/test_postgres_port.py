"""The PostgreSQL port, with Debian's psql and psycopg, and with single messages."""
import datetime
import decimal
import hashlib
import os
import signal
import socket
import struct
import subprocess
import tempfile
import threading

from support.harness import PATIENCE, resident_bytes, wait_for
from support.neighbours import certificate, program
from support.postgres import AT, ENDLESS, FLAG, NAME, PostgresServer, Wire, connect, driver, port_in, refusal, state
from support.sharded import Sharded

MANY = "SELECT a.id * 150 + b.id, '" + "x" * 80 + "' FROM numbers a, numbers b"  # 22,500 rows, 2 MB


def test_postgres_port_gives_values_to_psql_and_psycopg() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        server.fill()
        commands = ["SET TIME ZONE 'Asia/Kolkata'; SELECT price, paid, at, raw FROM kinds ORDER BY id", r"\dt",
                    r"\copy (SELECT id, name FROM kinds ORDER BY id) TO STDOUT CSV HEADER"]
        done = subprocess.run([program("psql", "postgresql-client"), "-XAtq", "-v", "ON_ERROR_STOP=1",
                               f"postgresql://ann@127.0.0.1:{server.postgres}/weir", *(f"-c{one}" for one in commands)],
                              capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 0, done
        assert done.stdout.startswith("0.1|t|2026-03-29 06:00:00.123+05:30|\\x00ff10\n|||\npublic|kinds|table|"), done
        assert done.stdout.endswith('id,name\n1,"Zoë ""x"" \\ \t,\n"\n2,\n'), done

        rows = [(1, NAME, 0.1, True, AT, {"a": [1]}, b"\0\xff\x10"), (2,) + (None,) * 6]
        for binary in (False, True):
            for prepare in (False, True, True):
                found = session.execute("SELECT * FROM kinds WHERE id = ANY(%b) ORDER BY id", [[1, 2]], binary=binary,
                                        prepare=prepare)
                assert found.fetchall() == rows
            values = [-7, decimal.Decimal("-12345.0067"), AT, AT.date(), datetime.timedelta(days=1, seconds=1.5),
                      b"\0\1", [1, None], NAME]
            found = session.execute("SELECT " + ", ".join(["%b"] * len(values)), values, binary=binary)
            assert list(found.fetchone()) == values
        for options in ("", "(FORMAT binary)"):
            with session.cursor().copy(f"COPY kinds (id, name) TO STDOUT {options}") as copy:
                copy.set_types(["int8", "text"])
                assert sorted(copy.rows()) == [(1, NAME), (2, None)]
        try:
            session.execute("SELECT 'é'; SELECT nothing FROM kinds")
            raise AssertionError("an unknown column was accepted")
        except driver().Error as error:
            assert (error.sqlstate, error.diag.statement_position) == ("42703", "20")
        assert server.sql("SELECT count(*) FROM sys.query_log WHERE sql LIKE '%id = ANY($1)%' AND rows = 2") == [[6]]


def test_postgres_port_has_transactions_as_a_state() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c statement_timeout=50s") as session:
        for statement, want in [
                ("BEGIN", None), ("CREATE STREAM s (id INTEGER)", None), ("SET application_name = kept", None),
                ("SAVEPOINT p", None), ("SET application_name = lost", None), ("DROP STREAM s", "25001"),
                ("SELECT 1", "25P02"), ("ROLLBACK TO q", "3B001"), ("ROLLBACK TO p", None),
                ("SET LOCAL statement_timeout = '40s'", None), ("COMMIT", None),
                ("BEGIN READ ONLY", None), ("CREATE STREAM t (id INTEGER)", "25006"), ("COMMIT", None),
                ("DECLARE c CURSOR FOR SELECT 1", "25P01"), ("FETCH c", "34000"), ("UPDATE s SET id = 1", "0A000"),
                ("COPY s FROM '/s.csv'", "0A000"), ("SET nothing = 1", "42704"), ("SET DateStyle = German", "22023"),
                ("SET client_encoding = LATIN1", "22023"), ("CREATE STREAM s (id INTEGER)", "42P07"), (";", None)]:
            assert state(session, statement) == want, statement
        assert session.info.parameter_status("application_name") == "kept"
        assert session.execute("SHOW statement_timeout").fetchall() == [("50s",)]
        for prepare in (False, True):
            assert [row[0] for row in session.execute("SHOW STREAMS", prepare=prepare)] == ["s"]
        session.execute("SELECT * FROM s", prepare=True)
        server.sql("ALTER STREAM s ADD COLUMN more TEXT")
        assert state(session, "SELECT * FROM s") == "0A000"  # the prepared statement has other columns now
        try:
            session.execute("SELECT * FROM s")
            raise AssertionError("the statement ran with other columns")
        except driver().Error as error:
            assert error.diag.source_function == "RevalidateCachedQuery"  # asyncpg prepares again if it sees this
        assert len(session.execute("SELECT id, more FROM s").description) == 2

        wire = Wire(server.postgres)
        wire.send("P", b"\0VALUES (1), (2), (3)\0\0\0")
        wire.send("B", b"\0\0\0\0\0\0\0\0")
        for portal in (b"", b"", b"none", b""):
            wire.send("E", portal + b"\0" + struct.pack(">i", 2))
        wire.send("S")
        assert wire.read() == "12DDsDCEZ"
        wire.send("B", b"\0")
        assert wire.read() == "E"
        wire.close()


def test_postgres_port_spools_whole_results_and_holds_no_worker() -> None:
    with PostgresServer(env={"WEIR_POSTGRES_SPOOL_BYTES": "8MiB"}) as server:
        server.fill()
        with connect(server.postgres, autocommit=False) as session, connect(server.postgres) as other:
            cursors = [session.cursor(f"c{i}") for i in range(5)]  # more than there are threads
            for cursor in cursors:
                assert len(cursor.execute(MANY).fetchmany(10)) == 10
            assert state(other, MANY.replace("x", "x" * 10)) == "53400"
            assert len({row[0] for row in cursors[0].fetchall()}) == 150 * 150 - 10
            wait_for(lambda: server.sql("SELECT state, cursors FROM sys.postgres_sessions ORDER BY pid") == [
                ["idle in transaction", 5], ["idle", 0]], "both sessions in their table")
            assert not [name for name in os.listdir(server.data + "/d") if "spool" in name]
            for cursor in cursors:
                cursor.close()
            wait_for(lambda: server.metric("weir_postgres_spool_bytes") == 0, "an empty spool")

            states: list[str | None] = []
            thread = threading.Thread(target=lambda: states.append(state(other, ENDLESS)))
            thread.start()
            wait_for(lambda: any("numbers e" in str(row) and "running" in row for row in server.sql("SHOW QUERIES")),
                     "the query to run")
            other.cancel()
            thread.join(PATIENCE)
            assert states == ["57014"] and state(other, "SELECT 1") is None
            other.execute("SET statement_timeout = 100")
            assert state(other, ENDLESS) == "57014"

        before = resident_bytes(server)
        idle = [Wire(server.postgres) for _ in range(500)]
        assert resident_bytes(server) - before < 64 << 20
        assert server.stop() == 0 and idle[0].read() == "E"
        for wire in idle:
            wire.close()


def test_postgres_port_respects_keys_and_requires_tls() -> None:
    keys = {"ops": 'role = "admin"', "till": 'role = "sender"', "shop": 'role = "reader", streams = ["shop*"]'}
    with tempfile.TemporaryDirectory() as folder:
        cert, cert_key = certificate(folder)

        def configure() -> None:
            rows = [f'{{ name = "{name}", sha256 = "{hashlib.sha256(name.upper().encode()).hexdigest()}", {rest} }}'
                    for name, rest in keys.items()]
            with open(folder + "/weir.toml", "w") as file:
                file.write(f'[auth]\nkeys = [{", ".join(rows)}]\n')
                file.write(f'[tls]\ncert_file = "{cert}"\nkey_file = "{cert_key}"\n')
        configure()
        with PostgresServer(["--config", folder + "/weir.toml"]) as server:
            port = server.postgres
            assert "requires TLS" in refusal(port, "ops", sslmode="disable")
            for password in ("wrong", "SHOP"):
                assert "password authentication failed" in refusal(port, "ops", password=password)
            assert "reader" in refusal(port, "till")
            with socket.create_connection(("127.0.0.1", port), PATIENCE) as early:
                early.sendall(struct.pack(">ii", 8, 80877103) + b"before the handshake")
                assert early.recv(1) == b"E"
            with connect(port, "ops", sslmode="verify-full", sslrootcert=cert) as ops, connect(port, "shop") as shop:
                ops.execute("CREATE STREAM shop1 (id INTEGER); CREATE STREAM pay (id INTEGER)")
                assert [state(ops, "TABLE pay"), state(shop, "TABLE pay"), state(shop, "TABLE shop1")] == [
                    None, "42P01", None]
                for statement in ("DROP STREAM shop1", "CREATE STREAM shop2 (id INTEGER)", "TABLE sys.audit"):
                    assert state(shop, statement) == "42501", statement
                assert shop.execute("SELECT * FROM sys.postgres_sessions").fetchall() == []
                assert ops.execute("SELECT key FROM sys.audit WHERE object = 'pay'").fetchall() == [("ops",)]
                del keys["shop"]
                configure()
                server.process.send_signal(signal.SIGHUP)
                wait_for(lambda: state(shop, "SHOW TimeZone") is not None, "the end of the session")
                assert shop.closed and state(ops, "SELECT 1") is None


def test_postgres_port_serves_every_node_and_shard() -> None:
    with Sharded((3, 1), extra=FLAG) as cluster:
        cluster.start()
        first, second = cluster.shards
        follower = next(node for node in first if node is not cluster.leader(first))
        with connect(port_in(follower.output())) as near, connect(port_in(second[0].output())) as far:
            near.execute("CREATE STREAM here (id INTEGER) SHARD 0; CREATE STREAM there (id INTEGER) SHARD 1")
            for name in ("here", "there"):
                assert follower.post(name, '{"id": 7}')[0] == 200
                for session in (near, far):
                    assert session.execute(f"SELECT id FROM {name} WHERE id > %s", [1]).fetchall() == [(7,)]
            near.execute("CREATE VIEW odd AS SELECT id % 2 = 1 AS is_odd FROM there")
            assert far.execute("SELECT * FROM odd WHERE is_odd").fetchone()[0] is True
            many = [f"{i:040}" for i in range(3000)]
            assert near.execute("SELECT FROM there WHERE lpad(id::text, 40, '0') = ANY(%s)", [many]).rowcount == 1
            far.execute("ALTER STREAM here ADD COLUMN more TEXT")
            assert near.execute("TABLE here").fetchall() == [(7, None)]
            cluster.kill(1)
            assert near.execute("SELECT id FROM here").fetchall() == [(7,)]
            assert state(near, "SELECT id FROM there") == "57P03"
