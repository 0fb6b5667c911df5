"""UPDATE, upserts that keep old values, and RETURNING."""
import concurrent.futures
import hashlib
import http.client
import json
import threading

from support.databases import LogicalPostgres
from support.harness import Server, wait_for
from support.listeners import Tail
from support.postgres import FLAG, PostgresServer, connect, failure, notices_of, port_in
from support.sharded import Sharded
from support.targets import becomes, settings
from support.three_nodes import Cluster
from support.upserts import check_refused

STOCK = "CREATE TABLE stock (id INTEGER PRIMARY KEY, name TEXT, n INTEGER CHECK (n >= 0))"
FILL = "INSERT INTO stock VALUES (1, 'Mug', 10), (2, 'mug', 20), (3, NULL, 30)"
ALL = "SELECT * FROM stock ORDER BY id"


def test_update_changes_the_rows_that_select_shows():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(STOCK)
        server.sql(FILL)
        for condition in ("name LIKE 'm%'", "name <> 'mug'", "name IS NULL OR n / 20 = 1", "id = 9",
                          "n > (SELECT min(o.n) FROM stock o)", "s.id IN (1, 3)"):
            for ask in server.sql, lambda statement: [list(row) for row in session.execute(statement)]:
                shown = ask(f"SELECT id, n + 1 FROM stock s WHERE {condition} ORDER BY id")
                assert sorted(ask(f"UPDATE stock s SET n = n + 1 WHERE {condition} RETURNING id, s.n AS m")) == shown
        assert server.sql("UPDATE stock SET n = id, name = n * 0") == [[3]]
        assert server.sql("UPDATE stock SET name = ? WHERE id = ?", params=["cup", 2]) == [[1]]
        done = session.execute('UPDATE public.stock SET "n" = %s WHERE stock.id = %s', [7, 3])
        assert done.statusmessage == "UPDATE 1"
        assert server.sql(ALL) == [[1, "0", 1], [2, "cup", 2], [3, "0", 7]]
        assert ["UPDATE stock SET n = id, name = n * ?"] in server.sql("SELECT detail FROM sys.audit")


def test_update_keeps_the_values_of_all_types():
    with PostgresServer() as server, connect(server.postgres, options="-c TimeZone=Asia/Tokyo") as session:
        server.sql("CREATE TABLE t (u UUID, k DECIMAL(6, 2), at TIMESTAMP(6), n INTEGER, r REAL, d DECIMAL(30, 10), "
                   "ok BOOLEAN, j JSON, s JSON, b BLOB, day DATE, clock TIME, span INTERVAL, ms TIMESTAMP, "
                   "city TEXT FROM '$.address.city', share REAL FORMAT 'percent', "
                   "local TIMESTAMP ZONE 'Europe/Berlin', PRIMARY KEY (u, k, at))")
        event = ('{"u": "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", "k": 1.5, "at": "2026-01-01T00:00:00.000001Z", "n": 1, '
                 '"r": 0.1, "d": 12345678901234567890.0123456789, "ok": false, "j": {"a": [1, 2.50]}, "s": "12", '
                 '"b": "AP8=", "day": "2026-03-01", "clock": "23:30:00.250", "span": 1500, "ms": 1700000000123, '
                 '"address": {"city": "Zo\\u00eb\\n"}, "share": "12.5%", "local": "2026-07-01 12:00"}')
        assert server.post("t", event)[1]["accepted"] == 1
        before = session.execute("TABLE t").fetchall()
        assert server.sql("UPDATE t SET n = n + 1 RETURNING *") == server.sql("SELECT * FROM t")
        with session.transaction():
            session.execute("UPDATE t SET n = n + 1")
            server.sql("UPDATE t SET n = n")  # COMMIT must compare the row
            session.execute("UPDATE t SET n = n - 1 WHERE k = 1.5 AND d > 1 AND NOT ok AND j -> 'a' ->> 0 = '1'")
            session.execute("INSERT INTO t (u, k, at) VALUES (%s, 1.50, %s) ON CONFLICT (u, k, at) "
                            "DO UPDATE SET n = t.n - 1", [before[0][0], before[0][2]])
        assert session.execute("TABLE t").fetchall() == before
        session.execute("UPDATE t SET ms = '2026-01-01 09:00', d = d + 0.0000000001, j = '[1]', "
                        "b = '\\x01', ok = NOT ok")
        assert server.sql("SELECT ms, CAST(d AS TEXT), j, hex(b), ok FROM t") == [
            ["2026-01-01T00:00:00.000Z", "12345678901234567890.0123456790", [1], "01", True]]


def test_update_keeps_times_that_have_a_format():
    times = (("TIMESTAMP FORMAT '%m/%d/%y %I:%M %p' ZONE 'America/New_York'", "03/08/26 01:30 AM"),
             ("TIMESTAMP FORMAT '%a, %e %b %Y %T %Z' ZONE 'Europe/Berlin'", "Sun, 26 Oct 2025 02:30:00 CET"),
             ("TIMESTAMP(6) FORMAT '%Y-%d-%mT%T.%f%z'", "1969-05-03T01:02:03.000456+0200"),
             ("TIMESTAMP FORMAT '%Y %j' ZONE 'Asia/Tokyo'", "2026 064"),
             ("TIMESTAMP FORMAT 'excel'", "46086.3437501"),
             ("TIMESTAMP(6) FORMAT '%s' ZONE 'Asia/Tokyo'", "1700000000"))
    with Server() as server:
        columns = ", ".join(f"t{i} {declared}" for i, (declared, _) in enumerate(times))
        server.sql(f"CREATE TABLE t (n INTEGER, {columns}, PRIMARY KEY (t0))")
        assert server.post("t", json.dumps({f"t{i}": text for i, (_, text) in enumerate(times)}))[1]["accepted"] == 1
        kept = server.sql("SELECT * FROM t")[0][1:]
        server.sql("UPDATE t SET n = 1")
        assert server.sql("SELECT * FROM t") == [[1, *kept]]
        assert b"does not fit" in server.sql_answer("UPDATE t SET t3 = t0")[2]  # the format has no hours
        assert server.sql("UPDATE t SET t4 = t0 RETURNING t4") == [["2026-03-08T06:30:00.000Z"]]
        assert server.sql("DELETE FROM t WHERE n = 1 RETURNING n") == [[1]] and server.sql("SELECT * FROM t") == []


def test_update_keeps_a_default_under_a_mask():
    with PostgresServer() as server, connect(server.postgres) as session:
        notices = notices_of(session)
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, mail TEXT DEFAULT 'it''s unknown', "
                   "j JSON DEFAULT '{\"pin\": \"1\"}', card TEXT) MASK ('$.mail' AS HASH, '$.j.pin' AS NULL)")
        server.sql("INSERT INTO t (id, card) VALUES (1, '1234')")
        assert session.execute("UPDATE t SET n = 1 RETURNING mail, j").fetchall() == [("it's unknown", {"pin": "1"})]
        assert notices == []
        server.sql("ALTER TABLE t DROP MASK '$.j.pin', ADD MASK '$.card' AS LAST 2")
        assert session.execute("UPDATE t SET n = 2 RETURNING mail, card").fetchall() == [("it's unknown", "****34")]
        assert len(notices) == 1 and "column card had values from before its MASK" in notices[0]


def test_update_follows_columns_that_read_a_part_of_another():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, ms INTEGER FROM '$.m' MATCH 'took ([0-9]+)', "
                   "m TEXT, city TEXT FROM '$.geo.places[0]', places JSON FROM '$.geo.places', geo JSON)")
        server.post("t", '{"id": 1, "m": "took 12", "geo": {"places": ["Bonn"], "zip": 53}}')
        assert server.sql("UPDATE t SET n = 1 RETURNING ms, city") == [[12, "Bonn"]]
        assert server.sql("UPDATE t SET m = 'took 7' RETURNING ms, city") == [[7, "Bonn"]]
        assert b"a part of column geo" in server.sql_answer("UPDATE t SET city = 'Ulm'")[2]
        server.sql("ALTER TABLE t ADD COLUMN zip INTEGER FROM '$.geo.zip'")
        assert b"set geo to itself" in server.sql_answer("UPDATE t SET n = 2")[2]
        assert server.sql("UPDATE t SET n = 2, geo = geo RETURNING zip") == [[53]]


def test_update_takes_what_orms_write():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE t (a INTEGER DEFAULT 5, id INTEGER PRIMARY KEY, b INTEGER DEFAULT 6 IF ABSENT, "
                   "y BLOB)")
        upsert = ("INSERT INTO t (a, id, b, y) VALUES (DEFAULT, %s, DEFAULT, %s) ON CONFLICT (id) "
                  "DO UPDATE SET id = t.id, a = t.a + 1 RETURNING a, b")
        for a in 5, 6:
            assert session.execute(upsert, [1, b"\0\xff"]).fetchall() == [(a, 6)]
        assert failure(session, "INSERT INTO t (id, c) VALUES (2, DEFAULT)").startswith("42703")
        assert session.execute("UPDATE t SET id = %s, y = y || '\\x00' || %s WHERE id = 1 RETURNING y",
                               ["1", b"\x80"]).fetchall() == [(b"\0\xff\0\x80",)]
        assert session.execute("SELECT y || y, y || NULL FROM t").fetchall() == [(b"\0\xff\0\x80" * 2, None)]
        assert "PRIMARY KEY" in failure(session, upsert.replace("t.id", "2") % (1, "NULL"))
        assert server.sql("SELECT id, a FROM t") == [[1, 6]]


def test_update_changes_all_rows_or_none():
    with PostgresServer() as server, connect(server.postgres) as session:
        for statement in (STOCK, FILL, "CREATE STREAM events (id INTEGER)",
                          "CREATE TABLE other (k INTEGER PRIMARY KEY)", "INSERT INTO other VALUES (1)",
                          "CREATE TABLE latest AS SELECT id FROM events PRIMARY KEY (id)",
                          "CREATE TABLE keyed (k TEXT FROM KEY PRIMARY KEY, n INTEGER)"):
            server.sql(statement)
        before = server.sql(ALL)
        for statement, sqlstate, advice in (
                ("UPDATE stock SET n = n - 15", "23514", "CHECK (n >= 0)"),
                ("UPDATE stock SET n = 'many'", "22P02", "nothing was changed"),
                ("UPDATE stock SET id = 4 WHERE id = 1", "0A000", "PRIMARY KEY"),
                ("UPDATE stock SET m = 1", "42703", "no column m"),
                ("UPDATE stock SET _deleted = true", "42703", "no column _deleted"),
                ("UPDATE stock SET n = 1, n = 2", "42601", "twice"),
                ("UPDATE stock SET n = max(n)", "42803", "subquery"),
                ("UPDATE stock SET n = 0 WHERE id IN (SELECT id FROM other)", "42702", "subquery selects id"),
                ("UPDATE stock SET n = (SELECT n FROM other)", "42702", "subquery selects n"),
                ("UPDATE stock SET n = (SELECT max(n) FROM other)", "42803", "subquery's own table"),
                ("DELETE FROM stock WHERE id = (SELECT id FROM other)", "42702", "write stock.id"),
                ("UPDATE events SET id = 1", "0A000", "is a stream"),
                ("DELETE FROM events WHERE id = 1 RETURNING id", "0A000", "declared table"),
                ("UPDATE keyed SET n = 1", "0A000", "Send the row again")):
            check_refused(server, session, statement, sqlstate, advice)
        assert failure(session, "UPDATE latest SET id = 1") == failure(session, "INSERT INTO latest VALUES (1)")
        assert failure(session, "UPDATE stock SET n = 0 WHERE id = 2 OR 3").startswith("42804")
        assert failure(session, 'UPDATE stock SET n = 0 WHERE "nme" <> \'x\'').startswith("42703")
        assert "cannot have a subquery" in failure(session, "UPDATE stock SET n = 1 RETURNING (SELECT 1)")
        merged = "ARRAY[1] || ARRAY[2]"
        for statement in "UPDATE stock", "INSERT INTO stock VALUES (1, '', 1) ON CONFLICT (id) DO UPDATE":
            assert "|| of arrays or of JSON" in failure(session, f"{statement} SET name = {merged}")
        assert json.loads(server.sql_answer("UPDATE stock SET n = 1 + nn")[2])["position"] == 25
        assert server.sql(ALL) == before and server.sql("SELECT count(*) FROM stock_dead_letters") == [[0]]


def test_update_never_turns_null_into_the_default():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER DEFAULT 5, b INTEGER DEFAULT 6 IF ABSENT, "
                   "c INTEGER, card TEXT, mail TEXT) MASK ('$.card' AS LAST 2, '$.mail' AS HASH)")
        server.sql("INSERT INTO t VALUES (1, 1, 1, NULL, '1234', 'a@b')")
        masked = server.sql("SELECT card, mail FROM t")[0]
        assert server.sql("UPDATE t SET b = NULL RETURNING a, b, card, mail") == [[1, None, *masked]]
        assert server.sql("UPDATE t SET a = DEFAULT, b = DEFAULT RETURNING a, b") == [[5, 6]]
        assert server.sql("UPDATE t SET card = '9934' RETURNING card") == [masked[:1]]
        assert "would replace its NULL" in json.loads(server.sql_answer("UPDATE t SET a = NULL")[2])["detail"]
        server.sql("ALTER TABLE t ALTER COLUMN c SET DEFAULT 7")
        advice = json.loads(server.sql_answer("UPDATE t SET a = 2")[2])["detail"]
        server.sql(advice[advice.index("ALTER TABLE"):])
        assert server.sql("UPDATE t SET a = 2 RETURNING a, c") == [[2, None]]


def test_update_by_upserts_keeps_the_other_columns():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(STOCK)
        server.sql(FILL)
        add = "ON CONFLICT (id) DO UPDATE SET n = s.n + excluded.n"
        assert sorted(server.sql(f"INSERT INTO stock AS s VALUES (1, 'x', 1), (4, 'pot', ?) {add} + ? RETURNING *",
                                 params=[4, 100])) == [[1, "Mug", 111], [4, "pot", 4]]
        assert session.execute(f"INSERT INTO stock AS s (id, n) SELECT * FROM unnest(%s::int[], %s::int[]) {add} "
                               "WHERE s.n > %s RETURNING id, n", [[2, 3], [1, 1], 25]).fetchall() == [(3, 31)]
        assert server.sql("INSERT INTO stock VALUES (1, 'no', 0), (5, 'a', 5), (5, 'b', 6) "
                          "ON CONFLICT DO NOTHING") == [[1]]
        session.cursor().executemany(f"INSERT INTO stock AS s VALUES (%s, 'new', %s) {add}", [(6, 1), (6, 2)])
        session.execute(f"INSERT INTO stock VALUES (7, 'held', 1); INSERT INTO stock AS s VALUES (7, 'x', 1) {add}")
        check_refused(server, session, f"INSERT INTO stock AS s VALUES (1, '', 1), (1, '', 1) {add}",
                      "21000", "same key")
        assert failure(session, f"INSERT INTO stock AS s VALUES (8, '', 1), (1, '', 1) {add} - 999").startswith("23514")
        assert server.sql(ALL) == [[1, "Mug", 111], [2, "mug", 20], [3, None, 31], [4, "pot", 4], [5, "a", 5],
                                   [6, "new", 3], [7, "held", 2]]
        assert server.sql("INSERT INTO stock (id) SELECT max(id) + 1 FROM stock RETURNING id AS made, n") == [[8, None]]
        for one, two in ("?1", "?2"), ("$1", "$2"), (":id", ":n"):
            assert server.sql(f"INSERT INTO stock (id, n) VALUES ({one}, {two}) ON CONFLICT (id) DO UPDATE SET "
                              f"n = stock.n * 0 + {two} + (SELECT 0) RETURNING n", params=[2, 9]) == [[9]]
        assert server.sql("DELETE FROM stock WHERE id > 6 AND n > 0 RETURNING name") == [["held"]]
        assert server.sql("SELECT id FROM stock WHERE id > 6") == [[8]]


def test_update_changes_keys_only_in_a_table_without_other_columns():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE k (a INTEGER PRIMARY KEY)")
        server.sql("INSERT INTO k VALUES (1), (2), (5)")
        for statement in "UPDATE k SET a = 5 WHERE a = 1", "UPDATE k SET a = 9":
            check_refused(server, session, statement, "21000", "same key")
        assert server.sql("UPDATE k SET a = a + ? WHERE a < 5", params=[1]) == [[2]]
        session.execute("BEGIN; INSERT INTO k VALUES (6); SAVEPOINT p")
        assert failure(session, "UPDATE k SET a = 6 WHERE a = 5").startswith("21000")
        session.execute("ROLLBACK TO p; UPDATE k SET a = 7 WHERE a = 6; UPDATE k SET a = 6 WHERE a = 5; COMMIT")
        session.execute("BEGIN; UPDATE k SET a = 8 WHERE a = 7")
        server.sql("INSERT INTO k VALUES (8)")
        assert failure(session, "COMMIT").startswith("40001")
        assert server.sql("SELECT a FROM k ORDER BY a") == [[2], [3], [6], [7], [8]]


def test_update_has_a_limit():
    with Server() as server:
        server.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)")
        server.sql("INSERT INTO t SELECT value, '' FROM generate_series(1, 40)")
        status, _, body = server.sql_answer("UPDATE t SET v = printf('%.*c', 500000, 'x')")
        assert status == 413 and b"at most 100,000 rows or 16" in body, body
        assert server.sql("SELECT max(length(v)) FROM t") == [[0]]


def check_transactions(server, session):
    session.execute("BEGIN; INSERT INTO stock SELECT * FROM unnest('{4}'::int[], '{pot}'::text[], '{40}'::int[])")
    assert session.execute("UPDATE stock SET n = n + 1 WHERE id IN (1, 4)").rowcount == 2
    assert session.execute("DELETE FROM stock WHERE n = 20 RETURNING name").fetchall() == [("mug",)]
    session.execute("SAVEPOINT p; UPDATE stock SET n = 0; ROLLBACK TO p")
    assert sorted(session.execute("UPDATE stock SET n = n * 2 WHERE id <> 3 RETURNING n")) == [(22,), (82,)]
    assert server.sql("SELECT sum(n) FROM stock") == [[60]]
    server.sql("UPDATE stock SET n = 33 WHERE id = 3")
    server.sql("UPDATE stock SET n = n WHERE id = 1")
    session.execute("COMMIT")
    rows = [[1, "Mug", 22], [3, None, 33], [4, "pot", 82]]
    assert server.sql(ALL) == rows
    session.execute("BEGIN; DELETE FROM stock WHERE true; ROLLBACK")
    for own, other in (("UPDATE stock SET name = 'lost' WHERE id = 1", "UPDATE stock SET n = 1 WHERE id = 1"),
                       ("DELETE FROM stock WHERE id = 1", "INSERT OR REPLACE INTO stock VALUES (1, 'Mug', 22)"),
                       ("INSERT INTO stock VALUES (5, 'lost', 0) ON CONFLICT DO NOTHING",
                        "INSERT INTO stock (id) VALUES (5)"),
                       ("UPDATE stock SET n = 1 WHERE id = 5", "DELETE FROM stock WHERE id = 5"),
                       ("UPDATE stock SET n = 1", "ALTER TABLE stock RENAME COLUMN name TO title")):
        session.execute(f"BEGIN; {own}; INSERT INTO stock (id) VALUES (9)")
        server.sql(other)
        assert failure(session, "COMMIT").startswith("40001"), own
        assert server.sql("SELECT count(*) FROM stock WHERE id = 9") == [[0]]
    assert server.sql(ALL) == rows


def test_update_waits_for_commit():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql(STOCK)
        server.sql(FILL)
        check_transactions(server, session)
        session.execute("BEGIN")
        assert failure(session, "DELETE FROM stock WHERE id = 1 CASCADE").startswith("25001")


def test_update_reaches_another_shard():
    with Sharded(extra=FLAG) as cluster:
        cluster.start()
        node = cluster.shards[0][0]
        node.sql(STOCK + " SHARD 1")
        node.sql(FILL)
        with connect(port_in(node.output())) as session:
            check_transactions(node, session)
            assert session.execute("UPDATE stock SET n = 5 WHERE id = 1 RETURNING title").fetchall() == [("Mug",)]
            assert session.execute("UPDATE stock SET n = n + 1").rowcount == 3
        assert node.sql("UPDATE stock SET n = n + 1 WHERE id = ? RETURNING n", params=[1]) == [[7]]
        assert node.sql('SELECT count(*) FROM "stock (changes)" WHERE n = 20') == [[0]]


def test_update_respects_keys():
    keys = ",".join(f"{name}:{role}:{hashlib.sha256(name.upper().encode()).hexdigest()}{streams}"
                    for name, role, streams in (("ops", "admin", ""), ("till", "writer", ":sto*"),
                                                ("ann", "reader", "")))
    with PostgresServer(env={"WEIR_AUTH_KEYS": keys}) as server, connect(server.postgres, "ops") as ops, \
            connect(server.postgres, "till") as till, connect(server.postgres) as ann:
        ops.execute(f"{STOCK}; {FILL}; CREATE TABLE pay (id INTEGER PRIMARY KEY, n INTEGER)")
        till.execute("UPDATE stock SET n = 1; BEGIN; DELETE FROM stock WHERE id = 3; COMMIT")
        till.execute("INSERT INTO stock VALUES (1, '', 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n")
        for session, statement, want in ((till, "UPDATE {} SET n = 1", "42P01"),
                                         (ann, "UPDATE stock SET n = 1", "42501"),
                                         (till, "UPDATE stock SET n = (SELECT max(n) FROM {})", "42P01"),
                                         (till, "DELETE FROM {} WHERE true RETURNING id", "42P01"),
                                         (till, "DELETE FROM stock WHERE true", "42501")):
            said = failure(session, statement.format("pay"))
            assert said.startswith(want), said
            assert said.replace("pay", "nil") == failure(session, statement.format("nil"))
        assert ops.execute(ALL).fetchall() == [(1, "Mug", 2), (2, "mug", 1)]


def test_update_reaches_views_sinks_and_tails_but_no_mirror():
    with LogicalPostgres() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        for statement in (STOCK, FILL, "CREATE SINK copy FROM stock INTO pg('copied')",
                          "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS c, sum(n) AS n FROM stock"):
            server.sql(statement)
        with Tail(server, "/v1/views/stock/tail") as tail:
            tail.until_live()
            for n in 11, 12:
                server.sql("UPDATE stock SET n = n + 1 WHERE id = 1")
                assert tail.next()[1]["row"] == {"id": 1, "name": "Mug", "n": n}
        assert server.sql('SELECT n FROM "stock (changes)" ORDER BY _offset') == [[10], [20], [30], [11], [12]]
        server.sql("DELETE FROM stock WHERE id = 2 RETURNING id")
        becomes(lambda: server.sql("SELECT * FROM total"), [[2, 42]], "the view")
        wait_for(lambda: postgres.rows("SELECT 1 FROM pg_tables WHERE tablename = 'copied'"), "the sink's table")
        becomes(lambda: postgres.table("SELECT id, n FROM copied ORDER BY id"), [[1, 12], [3, 30]], "the sink")
        postgres.rows("CREATE TABLE people (id int PRIMARY KEY, n int); INSERT INTO people VALUES (1, 1)")
        server.sql("CREATE SOURCE people FROM pg('public.people') INTO people")
        becomes(lambda: server.sql("SELECT * FROM people"), [[1, 1]], "the mirror")
        for statement in "UPDATE people SET n = 2", "DELETE FROM people WHERE true RETURNING id":
            assert b"is a mirror" in server.sql_answer(statement)[2]


def test_update_loses_no_increment_in_a_failover():
    with Cluster() as cluster:
        cluster.start()
        leader, *followers = cluster.roles()
        leader.sql(STOCK)
        leader.sql("INSERT INTO stock VALUES (1, 'count', 0)")
        acknowledged, unanswered, is_over = [], [], threading.Event()
        statements = ("UPDATE stock SET n = n + 1 WHERE id = 1 RETURNING n",
                      "INSERT INTO stock VALUES (1, '', 1) ON CONFLICT (id) DO UPDATE SET n = stock.n + 1 RETURNING n")

        def add(node, statement):
            while not is_over.is_set():
                try:
                    status, _, body = node.sql_answer(statement)
                except (OSError, http.client.HTTPException):
                    return unanswered.append(node)
                if status == 200:
                    acknowledged.append(json.loads(body)["rows"][0][0])
                elif json.loads(body)["code"] == "timed_out":
                    unanswered.append(node)
                else:
                    assert status in (409, 503), body

        def send_other_rows():
            while not is_over.is_set():
                followers[0].post("stock", '{"id": 2, "n": 0}')

        with concurrent.futures.ThreadPoolExecutor(5) as pool:
            clients = [pool.submit(add, node, statements[i % 2]) for i, node in enumerate([leader, *followers, leader])]
            clients.append(pool.submit(send_other_rows))
            try:
                wait_for(lambda: len(acknowledged) >= 15, "increments")
                leader.kill()
                enough = len(acknowledged) + 15
                wait_for(lambda: len(acknowledged) >= enough, "increments after the failover")
            finally:
                is_over.set()
            for client in clients:
                client.result()
        total = followers[0].sql("SELECT n FROM stock WHERE id = 1")[0][0]
        assert len(set(acknowledged)) == len(acknowledged) <= total <= len(acknowledged) + len(unanswered)
        assert followers[1].sql('SELECT n FROM "stock (changes)" WHERE id = 1 ORDER BY _offset') == [
            [n] for n in range(total + 1)]
