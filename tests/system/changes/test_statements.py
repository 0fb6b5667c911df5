"""A statement removes or changes no more than was meant: DELETE, copies, SWAP, RENAME TO and scripts of `weir sql`."""
import concurrent.futures
import json
import random
from typing import Any

from support.harness import Server, wait_for, wait_live
from support.keys import Client, keys_variable
from support.postgres import PostgresServer, connect, notices_of
from support.statements import answer_of, refusal
from support.targets import Folder, settings

ZONES = ("UTC", "America/Los_Angeles", "Asia/Kolkata")
NAMES = ("test1", "Test2", "TEST_3", "te*st", "a%b", "", "7", "1.5x", None)
# Each has a meaning on both ports, though not always the same one.
TERMS = ("name LIKE '{pattern}'", "name NOT ILIKE '{pattern}'", "name ~ '^t'", "name IN ('test1', 'Test2')",
         "name IS NULL", "name::int > {n}", "at >= '{day}'", "at < '{day} 12:00'", "at::date = '{day}'",
         "extract(hour FROM at) < {n}", "date_trunc('day', at) = '{day}'", "at + INTERVAL '1 day' > '{day}'",
         "n / 2 = {n}", "(n / 3.0)::int = {n}", "n BETWEEN 2 AND {n}", "n = ANY (ARRAY[1, {n}])", "t1.n <> {n}",
         "payload->>'ok' = 'true'", "(payload->>'size')::int > {n}", "substr(name, 0, 3) = 'te'",
         "n IN (SELECT max(n) - {n} FROM t1)", "EXISTS (SELECT 1 FROM t1 b WHERE b.n = t1.n + {n} AND b.name = '7')")
OUR_TERMS = ("size > {n}", "sise IS NULL", "n <> ''")


def condition(chance: random.Random, terms: tuple[str, ...]) -> str:
    parts = [chance.choice(("", "", "NOT ")) + "(" + chance.choice(terms).format(
        pattern=chance.choice(("test%", "%ST_", "te*%", "a\\%b", "_")), n=chance.randrange(10),
        day=chance.choice(("2025-12-31", "2026-01-01", "2026-01-02"))) + ")" for _ in range(chance.randint(1, 3))]
    return chance.choice((" AND ", " OR ")).join(parts)


def warnings_of(server: Any, statement: str) -> str:
    return "\n".join(answer_of(server, statement)[1])


def test_statements_explain_delete_counts_and_warns_as_select_does() -> None:
    chance = random.Random(73)
    with PostgresServer() as server:
        # The translation calls its own tables t1, t2 and so on.
        server.sql("CREATE STREAM t1 (n INTEGER, name TEXT, at TIMESTAMP, payload JSON FROM '$')")
        assert server.post("t1", "\n".join(json.dumps({
            "n": n % 12, "name": chance.choice(NAMES), "at": 1_767_139_200_000 + n * 7_000_000,
            "ok": chance.choice((True, False, "true", 1)), "size": chance.choice((3, 8, "5", "big"))})
            for n in range(40)))[0] == 200
        counts, warned = set(), 0
        for _ in range(50):
            where = " FROM t1 WHERE " + condition(chance, TERMS + OUR_TERMS * 2)
            rows, warnings = answer_of(server, "SELECT *" + where)
            reach, same = answer_of(server, "EXPLAIN DELETE" + where)
            if "sise" in where:
                assert same.pop().startswith("this DELETE would be refused: sise is no column"), where
            if "left out as NULL" in str(warnings):
                assert same.pop().startswith("this DELETE would be refused: text that is not a number"), where
            assert (reach[0][2], same) == (len(rows), warnings), where
            counts.add(len(rows))
            warned += bool(warnings)
        assert len(counts) > 8 and warned > 8, (counts, warned)
        conditions = [condition(chance, TERMS) for _ in range(30)]
        by_zone, warned = set(), 0
        for zone in ZONES:
            with connect(server.postgres, options=f"-c TimeZone={zone}") as session:
                notices, found = notices_of(session), []
                for one in conditions:
                    found.append(len(session.execute("SELECT * FROM t1 WHERE " + one).fetchall()))
                    warnings = notices[:]
                    notices.clear()
                    session.execute("EXPLAIN DELETE FROM t1 WHERE " + one)
                    if warnings:  # of a failed cast
                        assert notices.pop(len(warnings)).startswith("this DELETE would be refused: "), notices
                        notices[-2] = notices[-2].removesuffix("; this DELETE would be refused: see the warning")
                    assert notices[:-1] == [*warnings, f"t1 (stream): {found[-1]}"], (zone, one, warnings, notices)
                    notices.clear()
                    warned += bool(warnings)
                by_zone.add(tuple(found))
        assert len(by_zone) == 3 and warned > 0, (by_zone, warned)


def test_statements_delete_samples_the_members_of_the_events_that_stay() -> None:
    with Server() as server:
        events = [{"event_id": str(n), "plan": "free"} for n in range(20)]
        events += [{"event_id": f"x{n}", "plan": "paid", "ann@example.com": 1} for n in range(600)]
        for part in events[:20], events[20:]:
            server.post("logs", "\n".join(json.dumps(event) for event in part))
        assert server.sql("DELETE FROM logs WHERE plan = 'paid'")[0][2] == 600
        wait_for(lambda: server.sql("SELECT 1 FROM sys.fields"), "a new sample")
        fields = server.sql("SELECT field, share FROM sys.fields ORDER BY 1")
        assert fields == [["$.event_id", 1], ["$.plan", 1]], fields
        assert answer_of(server, "SELECT count(*) FROM logs WHERE plan = 'free'") == ([[20]], [])


def test_statements_delete_refuses_to_match_by_a_member_that_no_event_has() -> None:
    with Server() as server:
        server.post("users", "\n".join(json.dumps({"user_id": n, "note": None}) for n in range(12)))
        server.sql("CREATE MATERIALIZED VIEW totals AS SELECT user_id, count(*) AS n FROM users GROUP BY user_id")
        for where in ("gone IS NULL", 'users."gone" ISNULL AND user_id = 1', "NOT (gone IS NOT NULL) CASCADE",
                      "gone IS DISTINCT FROM 'x'", "(gone = 1) IS NOT TRUE", "coalesce(gone, user_id) = 1",
                      "coalesce(note, gone) IS NULL", "typeof(gone) = 'null'", "CASE WHEN gone THEN 0 ELSE 1 END",
                      "NOT EXISTS (SELECT 1 FROM users AS u WHERE u.gone = users.user_id)",
                      "user_id IN (SELECT count(*) FROM users WHERE gone = 1)",
                      "user_id IN (SELECT user_id FROM totals WHERE gone IS NULL)"):
            said = refusal(server, "DELETE FROM users WHERE " + where, 400)
            assert "Nothing was changed. If the name is right, write payload ->> '$.gone'" in said, (where, said)
        assert server.sql("EXPLAIN DELETE FROM users WHERE gone IS NULL")[0][2] == 12
        assert server.sql("DELETE FROM users WHERE gone IS NULL AND user_id = 99")[0][2] == 0
        for n, where in enumerate(("gone = 'x' OR user_id = ?", "gone IS NOT NULL OR user_id = ?",
                                   "NOT (gone IS NULL) OR gone IS TRUE OR user_id = ?", "coalesce(user_id, gone) = ?",
                                   "lower(gone) NOT LIKE 'a%' OR user_id = ?", "note IS NULL AND user_id = ?",
                                   "user_id IN (SELECT user_id FROM users WHERE gone = 1 OR user_id = ?)",
                                   "payload ->> '$.gone' IS NULL AND user_id = ?")):
            assert server.sql(f"DELETE FROM users WHERE {where.replace('?', str(n))} KEEP RESULTS")[0][2] == 1, where
        assert server.sql("SELECT count(*) FROM users") == [[4]]


def test_statements_delete_refuses_a_likely_typo() -> None:
    with Server() as server:
        server.post("logs", '{"user":"ann","tag":1}\n{"user":"bob"}\n{"user":"cy"}')
        for where in "usr IS NULL", "User IS NULL", "user NOT IN (SELECT coalesce(usr, '') FROM logs)":
            rows, warnings = answer_of(server, "EXPLAIN DELETE FROM logs WHERE " + where)
            assert rows[0][2] == 3 and "did you mean user?" in warnings[0], (rows, warnings)
            assert "did you mean user? Nothing was changed" in refusal(server, "DELETE FROM logs WHERE " + where, 400)
        assert "did you mean user?" in refusal(server, "DELETE FROM logs WHERE usr = 'ann'", 400)
        assert "sys.fields" in warnings_of(server, "DELETE FROM logs WHERE unheard_of = 1 OR user = 'cy'")
        assert server.sql("DELETE FROM logs WHERE payload ->> '$.usr' IS NULL AND user = 'bob'")[0][2] == 1
        # Those have replaced the sample of members.
        assert "did you mean user?" in refusal(server, "DELETE FROM logs WHERE usr IS NULL", 400)
        assert server.sql("SELECT user FROM logs") == [["ann"]]
        # The sample has only some of a large request's events.
        server.post("logs", "\n".join(json.dumps({"usr" if n == 2_777 else "user": "x"}) for n in range(3_000)))
        assert server.sql("DELETE FROM logs WHERE usr = 'x'")[0][2] == 1


def test_statements_cancel_query_stops_the_search_of_a_delete() -> None:
    with Server() as server, concurrent.futures.ThreadPoolExecutor() as pool:
        server.post("logs", '{"n":1}')
        endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c"
        answer = pool.submit(server.sql_answer, f"DELETE FROM logs WHERE n < ({endless})")
        listed = "SELECT id, state FROM sys.query_log WHERE sql LIKE 'DELETE%'"
        wait_for(lambda: server.sql(listed), "the DELETE")
        server.sql(f"CANCEL QUERY {server.sql(listed)[0][0]}")
        status, _, body = answer.result()
        assert status == 409 and b"nothing was deleted" in body, body
        assert server.sql(listed)[0][1] == "cancelled" and server.sql("SELECT count(*) FROM logs") == [[1]]


def test_statements_a_copy_keeps_the_order_of_arrival() -> None:
    with Server() as server:
        server.sql("CREATE STREAM a (n INTEGER, k INTEGER) PARTITIONS 4 BY k")
        total = 6_000  # more than the first page of each partition
        for first in range(0, total, 1_500):
            assert server.post("a", "\n".join(json.dumps({"n": n, "k": n * 7 % 23, "at": 1_767_225_600 + n * 60})
                                              for n in range(first, first + 1_500)))[0] == 200
        server.sql("CREATE STREAM b (n INTEGER, at TIMESTAMP, EVENT TIME at) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM TUMBLE(b, 1h) "
                   "GROUP BY window_start LATENESS 1m")
        wait_live(server, "hours")
        assert server.sql("INSERT INTO b SELECT * FROM a") == [[total]]
        assert server.sql("SELECT count(*) FROM b WHERE n = _offset") == [[total]]
        wait_for(lambda: server.sql("SELECT sum(n) FROM hours") == [[total]], "all events in the view")
        server.sql("CREATE STREAM c (n INTEGER) PARTITIONS 2")
        server.sql("CREATE STREAM d (n INTEGER) PARTITIONS 2")
        for n in range(8):
            server.post("c", json.dumps({"n": n}))
        server.sql("INSERT INTO d SELECT * FROM c")
        places = "SELECT n, _partition, _offset FROM {} ORDER BY n"
        assert server.sql(places.format("d")) == server.sql(places.format("c"))


def test_statements_a_copy_names_the_columns_that_read_something_else() -> None:
    with Server() as server:
        server.sql("CREATE STREAM a (uid TEXT, amt REAL, at TIMESTAMP)")
        server.post("a", '{"uid":"u","amt":1.5}')
        server.post("loose", '{"user_id":"u","amount":1.5}')
        for name, columns in (("b", "user_id TEXT, amount REAL, at TIMESTAMP ZONE 'Europe/Berlin'"),
                              ("turned", "amt TEXT, uid TEXT, at TIMESTAMP"), ("named", "who TEXT FROM '$.uid'"),
                              ("typed", "user_id TEXT, amount REAL")):
            server.sql(f"CREATE STREAM {name} ({columns})")
        assert "user_id of b would get no values" in refusal(server, "INSERT INTO b SELECT * FROM a", 409)
        said = warnings_of(server, "INSERT INTO b SELECT * FROM a WHERE false")
        assert "user_id (FROM $.user_id), amount (FROM $.amount)" in said and "at has another FORMAT or ZONE" in said
        for harmless in "turned SELECT * FROM a", "named SELECT * FROM a", "typed SELECT * FROM loose":
            assert warnings_of(server, "INSERT INTO " + harmless) == "", harmless
        assert "amt gets uid, uid gets amt" in refusal(server, "INSERT INTO turned SELECT * FROM a LIMIT 5", 400)
        server.sql("INSERT INTO turned (uid, amt, at) SELECT * FROM a LIMIT 5")
        assert "members that are no column" in warnings_of(server, "INSERT INTO a SELECT * FROM a other WHERE false")
        where = "SELECT * FROM loose WHERE coupon IS NULL"
        assert warnings_of(server, "INSERT INTO typed " + where) == warnings_of(server, where) != ""


def test_statements_swap_and_copy_warn_of_compaction_masks_and_sinks() -> None:
    with Folder() as folder, Server(env=settings(None, disk=folder.url)) as server:
        def swap(name: str, old: str, new: str, more: str = "") -> str:
            server.sql(f"CREATE STREAM {name} (k TEXT, password TEXT) PARTITIONS 1 BY k {old}")
            server.sql(f"CREATE STREAM {name}2 (k TEXT, password TEXT) PARTITIONS 1 BY k {new}")
            server.sql(f"INSERT INTO {name} VALUES ('a', 'old')")
            return warnings_of(server, f"ALTER STREAM {name} SWAP WITH {name}2{more}")

        def copy(name: str) -> str:
            return warnings_of(server, f"INSERT INTO {name} SELECT * FROM {name}2")
        mask, compact = "MASK ('$.password' AS NULL)", "WITH ('cleanup.policy' = 'compact')"
        drop = ", DROP MASK '$.password'"
        assert swap("safer", "", mask, drop) == copy("safer") == ""
        assert swap("users", mask, "", drop) == "" and "$.password" in copy("users")
        assert "compacted" in swap("prices", compact, compact) and copy("prices") == ""
        assert "the copied value wins" in copy("prices")
        server.sql("CREATE SINK out FROM safer INTO disk('safer')" + folder.clauses)
        assert "the sinks of safer (out)" in copy("safer")
        server.sql("DROP SINK out")
        assert "within a day: out" in warnings_of(server, "ALTER STREAM safer SWAP WITH safer2" + drop)


def test_statements_rename_warns_of_plain_views() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for name in "shop_a", "shop_ab", "shop_c", "pay":
            ops.sql(f"CREATE STREAM {name} (n INTEGER)")
        ops.sql("CREATE VIEW recent AS SELECT * FROM Shop_A")
        ops.sql("CREATE VIEW secret AS SELECT * FROM shop_c JOIN pay USING (n)")
        assert "warnings" not in ops.attempt("ALTER STREAM shop_ab RENAME TO shop_x")[1]
        assert "plain view recent: no such table: shop_a" in ops.attempt("ALTER STREAM shop_a RENAME TO shop_y")[1]
        ops.sql("CREATE STREAM shop_a (n INTEGER)")
        ops.sql("INSERT INTO shop_a VALUES (7)")
        assert ops.sql("SELECT n FROM recent") == [[7]]
        said = shop.attempt("ALTER STREAM shop_c RENAME TO shop_z")[1]
        assert "breaks stored SQL" in said and "secret" not in said, said


def test_statements_weir_sql_parses_a_script_before_it_changes_anything() -> None:
    with Server() as server:
        server.sql("CREATE STREAM orders (n INTEGER)")
        for typo in "CREAT STREAM orders (n REAL)", "SELECT * FORM orders", "INSERT INTO orders VALUES (1,)":
            alone, ran = server.cli("sql", typo), server.cli("sql", "-o", "json", f"DROP STREAM orders;\n{typo}")
            assert ran.returncode == alone.returncode != 0 and b"no statement of the script has run" in ran.stderr, ran
            assert [one["error"]["code"] for one in json.loads(ran.stdout)] == ["sql_error"]
        assert server.sql("SELECT count(*) FROM orders") == [[0]]
