"""COPY FROM STDIN and RETURNING on the PostgreSQL port, and what a ROLLBACK cannot undo."""
import concurrent.futures
import datetime
import decimal
import hashlib
import struct
import subprocess
from typing import Any

from support.harness import PATIENCE, wait_for
from support.neighbours import program
from support.postgres import (AT, CHECKED, FLAG, KINDS, NAME, PostgresServer, Wire, connect, driver, failure,
                              notices_of, numbers, port_in)
from support.sharded import Sharded

WIDE = "CREATE STREAM wide (n INTEGER, t TEXT)"
WIDE_ROWS = "".join(f"{n}\t{'x' * 10_000}\n" for n in range(300))  # a batch and a half


def copy(session: Any, statement: str, data: str) -> int | str:
    """Returns the count, or the error."""
    cursor = session.cursor()
    try:
        with cursor.copy(statement) as stream:
            stream.write(data)
    except driver().Error as error:
        return f"{error.sqlstate} {error.diag.message_primary}"
    return int(cursor.rowcount)


def test_postgres_copy_reads_back_what_copy_to_writes() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Asia/Kolkata") as session:
        more = ", exact DECIMAL(22, 2), day DATE, span INTERVAL) PARTITIONS 1"
        server.sql(KINDS[:-1] + more)
        rows = [(1, NAME, 0.1, True, AT, {"a": [1]}, b"\0\xff", decimal.Decimal("12345678901234567890.12"), AT.date(),
                 datetime.timedelta(hours=26)), (2, "") + (None,) * 8, (3, "\\.") + (None,) * 8]
        session.cursor().executemany(f"INSERT INTO kinds VALUES ({', '.join(['%s'] * 10)})",
                                     [(*row[:5], row[5] and '{"a": [1]}', *row[6:]) for row in rows])
        odd = "(FORMAT csv, DELIMITER ';', ESCAPE '!', NULL 'nil')"
        for i, options in enumerate(("", "CSV HEADER", odd, "BINARY")):
            server.sql(KINDS[:-1].replace("kinds", f"k{i}") + more)
            with session.cursor().copy(f"COPY kinds TO STDOUT {options}") as out:
                data = b"".join(out)
            with session.cursor().copy(f'COPY weir."public".k{i} FROM STDIN {options}') as stream:
                for at in range(0, len(data), 3):
                    stream.write(data[at:at + 3])
            assert session.execute(f"SELECT * FROM k{i} ORDER BY id").fetchall() == rows, options
        assert server.sql("SELECT _value FROM k0 WHERE id = 1")[0][0].startswith('{"id":1,')
        done = subprocess.run([program("psql", "postgresql-client"), "-X", "-c",
                               r"\copy kinds (at, id, paid) FROM pstdin CSV",
                               f"postgresql://ann@127.0.0.1:{server.postgres}/weir?options=-cTimeZone%3DAsia/Tokyo"],
                              input="2026-01-01 09:00,4,yes\r\n", capture_output=True, text=True, timeout=PATIENCE)
        assert done.stdout == "COPY 1\n", done
        assert server.sql("SELECT at, paid FROM kinds WHERE id = 4") == [["2026-01-01T00:00:00.000Z", True]]


def test_postgres_copy_has_the_checks_of_insert() -> None:
    keys = ",".join(f"{name}:{role}:{hashlib.sha256(name.upper().encode()).hexdigest()}{streams}"
                    for name, role, streams in (("ops", "admin", ""), ("till", "writer", ":s"), ("ann", "reader", "")))
    with PostgresServer(env={"WEIR_AUTH_KEYS": keys}) as server, connect(server.postgres, "ops") as ops, \
            connect(server.postgres, "till") as till, connect(server.postgres) as ann:
        ops.execute("CREATE STREAM s (n INTEGER CHECK (n > 0), DEDUP KEY (n) WITHIN 1d);"
                    "CREATE VIEW v AS SELECT 1 AS n;"
                    "CREATE STREAM strict (n INTEGER NOT NULL) ON ERROR REJECT;"
                    "CREATE TABLE t (n INTEGER, name TEXT, PRIMARY KEY (n))")
        notices = notices_of(till)
        assert copy(till, "COPY s FROM STDIN", "1\n1\n2") == 2
        assert notices == ["dropped as duplicates: 1 row"], notices
        for session, target, data, want in (
                (till, "s", "3\n-1\n", "23514 row 2 does not fit s"), (ops, "t", "3\ta\nx\tb\n", "22P02 row 2"),
                (till, "strict", "1\n", "42P01"), (ann, "s", "3\n", "42501"),
                (ops, "strict", "1\n\\N\n", "23502 row 2 does not fit strict"),
                (ops, "v", "1\n", "42P01"),
                (ops, "s (m)", "1\n", "42703"), (ops, "s", "3\n4\t5\n", "22P04 row 2 of COPY: extra data")):
            assert str(copy(session, f"COPY {target} FROM STDIN", data)).startswith(want), (target, data)
        assert copy(ops, "COPY t FROM STDIN (ON_CONFLICT replace)", "1\ta\n2\tb\n1\tc\n") == 3
        assert copy(ops, "COPY t (n, _deleted) FROM STDIN", "2\tt\n") == 1
        assert ops.execute("TABLE t").fetchall() == [(1, "c")]
        assert ops.execute("TABLE s_dead_letters").fetchall() == ops.execute("TABLE t_dead_letters").fetchall() == []
        assert ops.execute("SELECT n FROM s UNION ALL SELECT n FROM strict ORDER BY 1").fetchall() == [(1,), (2,)]
        assert set(ops.execute("SELECT key FROM sys.audit WHERE detail = 'COPY s FROM STDIN'")) == {("till",)}
        ops.execute("BEGIN READ ONLY")
        assert str(copy(ops, "COPY s FROM STDIN", "3\n")).startswith("25006")


def test_postgres_copy_that_fails_says_what_stays() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute(WIDE)
        said = copy(session, "COPY wide FROM STDIN", WIDE_ROWS + "300\n")
        stored = numbers(server, "wide")
        assert 0 < len(stored) < 300 and stored == list(range(len(stored)))
        assert said == (f'22P04 row 301 of COPY: missing data for column "t". COPY has stored {len(stored)} rows of '
                        f"the first {len(stored)} of its input, and they stay")

        wire = Wire(server.postgres)  # the extended protocol, and a message above the limit of all others
        for data, end, want in (WIDE_ROWS, "c", "12GCZ"), ("1\n" + WIDE_ROWS, "c", "12GEZ"), ("1\tx\n", "f", "12GEZ"):
            for kind, body in (("P", b"\0COPY wide FROM STDIN\0\0\0"), ("B", bytes(8)), ("E", bytes(5)), ("S", b""),
                               ("d", data.encode()), (end, b"\0" * (end == "f")), ("S", b"")):
                wire.send(kind, body)
            assert wire.read() == want
        assert len(numbers(server, "wide")) == len(stored) + 300

        wire.send("Q", b"COPY wide FROM STDIN\0")
        running = "SELECT id FROM sys.query_log WHERE state = 'running' AND sql = 'COPY wide FROM STDIN'"
        wait_for(lambda: server.sql(running), "the COPY in the query log")
        server.sql(f"CANCEL QUERY {server.sql(running)[0][0]}")
        wire.send("d", b"1\tx\n")
        wire.send("c")
        assert wire.read() == "GEZ"
        wire.send("Q", b"COPY wide FROM STDIN\0")
        wait_for(lambda: server.sql(running), "the next COPY")
        wire.socket.sendall(b"d" + struct.pack(">i", 100) + b"1\tx\n")
        wire.close()
        wait_for(lambda: not server.sql(running), "the end of a COPY whose client has left")
        assert len(numbers(server, "wide")) == len(stored) + 300


def test_postgres_copy_waits_for_its_rate_limit() -> None:
    keys = ",".join(f"{name}:{role}:{hashlib.sha256(name.upper().encode()).hexdigest()}{limit}"
                    for name, role, limit in (("ops", "admin", ""), ("brisk", "writer", ":events_per_second=100"),
                                              ("slow", "writer", ":events_per_second=1")))
    with PostgresServer(env={"WEIR_AUTH_KEYS": keys}) as server, connect(server.postgres, "ops") as ops, \
            connect(server.postgres, "brisk") as brisk, connect(server.postgres, "slow") as slow, \
            concurrent.futures.ThreadPoolExecutor() as threads:
        ops.execute(WIDE)
        assert copy(brisk, "COPY wide FROM STDIN", WIDE_ROWS) == 300
        ended = threads.submit(copy, slow, "COPY wide FROM STDIN", WIDE_ROWS)
        waiting = "SELECT rows FROM sys.query_log WHERE key = 'slow' AND state = 'running' AND rows > 0"
        wait_for(lambda: ops.execute(waiting).fetchall(), "the first batch")
        stored = ops.execute(waiting).fetchone()[0]
        ops.execute("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE usename = 'slow'")
        said = str(ended.result(PATIENCE))
        assert said.startswith("57014") and f"COPY has stored {stored} rows" in said, said
        assert ops.execute("SELECT count(*) FROM wide").fetchall() == [(300 + stored,)]


def test_postgres_copy_and_delete_are_not_rolled_back_in_silence() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute(CHECKED)
        notices = notices_of(session)
        session.execute("BEGIN; INSERT INTO s VALUES (9); SAVEPOINT before")
        assert copy(session, "COPY s FROM STDIN", "1\n2\n3\n") == 3
        session.execute("SAVEPOINT after; ROLLBACK TO after")
        assert notices == []
        for undo in "ROLLBACK TO before", "ROLLBACK":
            assert failure(session, undo).startswith("0A000 ROLLBACK cannot undo this, so it stays: COPY s (3 rows)")
        session.execute("BEGIN; ROLLBACK")
        assert notices == []
        for change in "DELETE FROM s WHERE n = 1", "DROP STREAM s", "INSERT INTO s SELECT * FROM s":
            assert failure(session, f"{change}; SELECT 1; ROLLBACK").startswith("25001 the ROLLBACK in this query")
        assert numbers(server) == [1, 2, 3]
        with session.pipeline():  # its statements arrive one by one
            session.execute("DELETE FROM s WHERE n = 1")
            session.execute("ROLLBACK")
        assert notices[-1] == "ROLLBACK cannot undo this, so it stays: DELETE (1 row)"
        session.execute("DELETE FROM s WHERE n = 2; COMMIT; ROLLBACK")
        assert numbers(server) == [3] and "cannot undo" not in notices[-1]


def test_postgres_copy_takes_an_empty_text_only_for_text() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM s (n INTEGER, k TEXT)")
        assert "cannot take an empty text" in str(copy(session, "COPY s FROM STDIN (FORMAT csv)", '1,a\n"",b\n'))
        assert copy(session, "COPY s FROM STDIN (FORMAT csv)", ',""\n') == 1
        assert copy(session, "COPY s FROM STDIN (NULL '')", "\t\n") == 1
        assert server.sql("SELECT n, k FROM s ORDER BY k") == [[None, None], [None, ""]]


def test_postgres_returning_gives_what_the_columns_read() -> None:
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Asia/Tokyo") as session:
        session.execute("CREATE STREAM s (n INTEGER CHECK (n > 0), via TEXT DEFAULT 'web', price DECIMAL(6, 2), "
                        "at TIMESTAMP, card TEXT, doc JSON, raw BLOB, ok BOOLEAN, DEDUP KEY (n) WITHIN 1d) "
                        "MASK ('$.card' AS LAST 2)")
        insert = ("INSERT INTO s VALUES (%s, DEFAULT, 1.005, '2026-01-01 09:00', '1234', '[1]', '\\x00', 'yes') "
                  "RETURNING *")
        for n, binary in (1, False), (2, True):
            returned = session.execute(insert, [n], binary=binary).fetchall()
            assert returned == session.execute("SELECT * FROM s WHERE n = %s", [n]).fetchall()
            assert returned[0][1:3] == ("web", decimal.Decimal("1.01")) and returned[0][4] != "1234", returned
        found = session.execute('INSERT INTO s AS x (n) VALUES (1), (3), (3), (4) RETURNING x.n AS "N", "via" v')
        assert (found.statusmessage, [one.name for one in found.description]) == ("INSERT 0 2", ["N", "v"])
        assert found.fetchall() == [(3, "web"), (4, "web")]
        many = "INSERT INTO s (n) VALUES " + ", ".join(f"({n})" for n in range(1, 251))
        session.execute(many)
        with session.transaction(force_rollback=True):
            assert session.execute(many + ", (251) RETURNING n").fetchall() == [(251,)]
        for rest, want in (("VALUES (300) RETURNING (SELECT 1)", "0A000"), ("SELECT 0 RETURNING n", "23514"),
                           ("VALUES (300) RETURNING m", "42703"), ("VALUES (0) RETURNING n", "23514")):
            assert failure(session, "INSERT INTO s (n) " + rest).startswith(want), rest
        assert numbers(server) == list(range(1, 251))


def test_postgres_copy_and_returning_work_on_a_follower_and_in_another_shard() -> None:
    with Sharded((3, 1), extra=FLAG) as cluster:
        cluster.start()
        follower = next(node for node in cluster.shards[0] if node is not cluster.leader(cluster.shards[0]))
        with connect(port_in(follower.output()), options="-c TimeZone=Asia/Tokyo") as session:
            for shard, name in enumerate(("here", "there")):
                session.execute(f"CREATE STREAM {name} (n INTEGER CHECK (n > 0), at TIMESTAMPTZ) SHARD {shard}")
                assert copy(session, f"COPY {name} FROM STDIN CSV", "1,2026-01-01 09:00\n") == 1
                assert str(copy(session, f"COPY {name} FROM STDIN CSV", "3,\n0,\n")).startswith("23514 row 2")
                assert session.execute(f"INSERT INTO {name} (n) VALUES ('2') RETURNING *").fetchall() == [(2, None)]
                assert follower.sql(f"SELECT * FROM {name} ORDER BY n") == [[1, "2026-01-01T00:00:00.000Z"], [2, None]]
            assert session.execute("SELECT count(*) FROM pg_stat_activity, there").fetchall() == [(2,)]


def test_postgres_copy_and_parameters_take_sql_numbers_and_drop_takes_public() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        session.execute("CREATE STREAM t (n INTEGER, r REAL, d DECIMAL(12, 2), said TEXT)")
        assert copy(session, "COPY t FROM STDIN", "+1\t-.5\t.5\t+1\n") == 1
        session.execute("INSERT INTO t VALUES (%s, %s, %s, %s)", ["+1", "-.5", ".5", "+1"])
        assert session.execute("TABLE t").fetchall() == [(1, -0.5, decimal.Decimal("0.5"), "+1")] * 2
        assert session.execute("DESCRIBE public.t").fetchall() == session.execute("DESCRIBE t").fetchall()
        for drop in "DROP VIEW public.x", 'DROP VIEW IF EXISTS "public"."x"':
            session.execute("CREATE VIEW x AS SELECT n FROM t")
            session.execute(drop)
            assert server.sql("SELECT name FROM sys.views") == []
