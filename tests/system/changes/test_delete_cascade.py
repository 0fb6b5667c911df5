"""DELETE ... CASCADE follows what a column means, and not only its name."""
import json
from concurrent.futures import ThreadPoolExecutor

from support.harness import Server, wait_for, wait_live
from support.health import ELEMENTS, STOPPING, too_many_pairs
from support.row_joins import reason_for_stop

FLOWS = {
    "named": "STREAM {} AS SELECT o.id, o.total, c.name FROM orders o JOIN people c ON c.id = o.person",
    "by_order": "MATERIALIZED VIEW {} AS SELECT id, count(*) AS n FROM named GROUP BY id",
    "by_buyer": "MATERIALIZED VIEW {} AS SELECT o.person AS id, count(*) AS n FROM orders o "
                "JOIN people FOR SYSTEM_TIME AS OF PROCTIME() c ON c.id = o.person GROUP BY o.person",
    "spent": "MATERIALIZED VIEW {} AS SELECT person, sum(total) AS total FROM orders GROUP BY person",
    "nested": "MATERIALIZED VIEW {} AS SELECT total, person FROM "
              "(SELECT person, sum(total) AS total FROM orders GROUP BY person) WHERE total > 0",
    "joined": "MATERIALIZED VIEW {} AS SELECT c.name, s.n, s.person FROM "
              "(SELECT person, count(*) AS n FROM orders GROUP BY person) s JOIN people c ON c.id = s.person",
    "halves": "STREAM {} AS SELECT person, total / 2 AS total FROM orders",
    "copies": "STREAM {} AS SELECT * FROM orders",
    "moves": "STREAM {} AS SELECT id, total FROM orders UNION ALL SELECT id, total FROM refunds",
}


def deleted(server: Server, statement: str) -> dict[str, int]:
    return {name: count for name, _, count, _ in server.sql(statement) if count is not None}


def test_cascade_leaves_flows_in_which_a_name_means_something_else() -> None:
    with Server() as server:
        server.sql("CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT)")
        server.sql("CREATE STREAM orders (id INTEGER, person INTEGER, total REAL)")
        server.sql("CREATE STREAM refunds (id INTEGER, total REAL)")
        for name, flow in FLOWS.items():
            server.sql("CREATE " + flow.format(name))
            wait_live(server, name)
        server.sql("INSERT INTO public.people VALUES (1, 'ann'), (2, 'bob')")
        server.sql("INSERT INTO orders VALUES (1, 2, 600), (2, 1, 5), (3, 2, 600), (4, 1, 2000)")
        server.sql("INSERT INTO refunds VALUES (1, 5000)")

        # The subquery's total is its own. by_buyer has the person under another name. Derived streams go by origin.
        large = "person IN (SELECT person FROM orders WHERE total > 1000)"
        assert deleted(server, f"EXPLAIN DELETE FROM orders WHERE {large} CASCADE") == \
            {"orders": 2, "by_buyer": 1, "spent": 1, "nested": 1, "joined": 1, "halves": 2, "copies": 2,
             "moves": 2, "named": 2}
        assert deleted(server, "EXPLAIN DELETE FROM orders WHERE _append_time > '2000-01-01' CASCADE") == \
            {"orders": 4, "named": 4, "halves": 4, "copies": 4, "moves": 4}
        assert deleted(server, "DELETE FROM public.people WHERE id = 1 CASCADE") == \
            {"people": 1, "by_buyer": 1, "joined": 1}
        assert deleted(server, "DELETE FROM orders WHERE total > 1000 CASCADE") == \
            {"orders": 1, "named": 1, "copies": 1, "halves": 1, "moves": 1}
        assert server.sql("SELECT total FROM moves ORDER BY 1") == [[5], [600], [600], [5000]]
        # The trace knows nothing of events that have left the stream before.
        notes = {row[0]: row[3] for row in server.sql("EXPLAIN DELETE FROM orders WHERE id = 1 CASCADE")}
        assert "it has no column id," in notes["halves"] and "DELETE FROM halves by" in notes["halves"], notes
        assert server.sql("SELECT id FROM named ORDER BY id") == [[1], [2], [3]]
        assert server.sql("SELECT total FROM spent WHERE person = 2") == [[1200]]


def test_cascade_follows_the_members_of_an_undeclared_stream() -> None:
    with Server() as server:
        server.post("visits", '{"event_id":"1","mail":"ann"}\n{"event_id":"2","mail":"bob"}')
        server.sql("CREATE STREAM copies AS SELECT * FROM visits")
        wait_live(server, "copies")
        server.sql("CREATE MATERIALIZED VIEW seen AS SELECT payload ->> '$.mail' AS mail, count(*) AS n FROM copies "
                   "GROUP BY 1")
        wait_live(server, "seen")
        assert deleted(server, "DELETE FROM visits WHERE mail = 'ann' CASCADE") == {"visits": 1, "copies": 1, "seen": 1}


def test_masks_match_any_letter_case_and_statements_say_what_may_surprise() -> None:
    with Server() as server:
        server.sql("CREATE STREAM signups (mail TEXT) MASK ('$.mail' AS HASH, '$.password' AS NULL)")
        server.post("signups", '{"mail":"ann","Password":"secret"}\nnot JSON')
        assert json.loads(server.sql("SELECT _value FROM signups")[0][0])["Password"] is None
        assert server.sql_answer("CREATE STREAM s (id TEXT, DEDUP KEY (id) WITHIN 1d) MASK ('$.ID' AS NULL)")[0] == 400

        events, letters, _ = server.sql("EXPLAIN DELETE FROM signups WHERE mail = 'ann'")
        assert "mask_hash" in events[3] and letters[3] is None, (events, letters)

        server.sql("ALTER STREAM signups RENAME COLUMN mail TO address")
        server.sql("CREATE STREAM other (address TEXT)")
        assert b"column address would get other values in other" in server.sql_answer(
            "INSERT INTO other SELECT * FROM signups")[2]
        server.sql("CREATE STREAM brief (address TEXT) RETAIN 1d")
        assert b"brief keeps events for a shorter" in server.sql_answer("INSERT INTO brief SELECT * FROM other")[2]
        assert b"shorter" not in server.sql_answer("INSERT INTO other SELECT * FROM brief")[2]


def test_delete_leaves_rows_that_are_replaced_meanwhile() -> None:
    """In either order of a replacement and the DELETE, the row is there afterwards."""
    with Server() as server, ThreadPoolExecutor(1) as pool:
        server.sql("CREATE TABLE jobs (id INTEGER PRIMARY KEY, state TEXT, cost REAL, doc JSON, due TIMESTAMP)")
        rest = {"cost": 0.1, "doc": {"text": "\u00e4" * 20_000}, "due": "2026-01-01"}
        server.post("jobs", json.dumps({"id": -1, "state": "open", **rest}))
        server.post("jobs", "\n".join(json.dumps({"id": number, "state": "open"}) for number in range(200)))
        deleting = pool.submit(deleted, server, "DELETE FROM jobs WHERE state = 'open'")
        done = 0
        while done < 200 and not deleting.done():
            assert server.post("jobs", json.dumps({"id": done, "state": "done"}))[0] == 200
            done += 1
        deleting.result()
        assert server.sql("SELECT id, state FROM jobs ORDER BY id") == [[number, "done"] for number in range(done)]


def test_delete_says_that_no_event_moves_up_among_the_first_rows() -> None:
    with Server() as server:
        server.sql("CREATE STREAM bids (n INTEGER)")
        server.sql("CREATE MATERIALIZED VIEW best AS SELECT n FROM bids ORDER BY n DESC LIMIT 1")
        wait_live(server, "best")
        server.sql("INSERT INTO bids VALUES (1), (2)")
        assert "create the view again" in server.sql("EXPLAIN DELETE FROM bids WHERE n = 2 CASCADE")[1][3]


def test_delete_says_that_it_does_not_reach_a_stopped_view() -> None:
    with Server() as server:
        server.sql("CREATE TABLE a (id INTEGER PRIMARY KEY, k INTEGER)")
        server.sql("INSERT INTO a VALUES (-1, 0)")
        for name, select in {"pairs": f"SELECT a.id, count(*) AS n FROM {ELEMENTS.format('a')} GROUP BY a.id{STOPPING}",
                             "fine": "SELECT id FROM a WHERE k = 0"}.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS {select}")
            wait_live(server, name)
        server.sql(too_many_pairs("a"))
        reason_for_stop(server, "pairs")
        for statement in ["EXPLAIN DELETE FROM a WHERE id = -1", "DELETE FROM a WHERE id = -1 CASCADE",
                          "DELETE FROM a WHERE id = -1"]:
            rows = {name: (count, note) for name, _, count, note in server.sql(statement)}
            assert not rows["pairs"][0] and rows["pairs"][1].startswith("not reached: it has stopped"), rows
            assert "stopped" not in (rows["fine"][1] or ""), rows
        counts = "SELECT count(*) FROM pairs WHERE id = -1 UNION ALL SELECT count(*) FROM fine ALLOW STALE"
        assert server.sql(counts) == [[1], [0]]
        server.sql("DELETE FROM a WHERE k = 1")
        server.sql("ALTER MATERIALIZED VIEW pairs REBUILD")
        wait_for(lambda: server.sql("SELECT count(*) FROM pairs ALLOW STALE") == [[0]], "the rebuilt view")


def test_cascade_behind_a_join_follows_the_deleted_rows() -> None:
    with Server() as server:
        server.sql("CREATE TABLE accounts (id INTEGER PRIMARY KEY, email TEXT, plan TEXT, age INTEGER)")
        server.sql("CREATE STREAM clicks (n INTEGER, customer INTEGER)")
        joined = "FROM clicks c LEFT JOIN accounts a ON a.id = c.customer"
        server.sql(f"CREATE STREAM keyed AS SELECT c.n, c.customer, a.email, a.plan {joined}")
        server.sql(f"CREATE STREAM keyless AS SELECT c.n, a.email, a.plan, a.age {joined}")
        server.sql("CREATE MATERIALIZED VIEW by_customer AS SELECT customer, count(*) AS n FROM keyed GROUP BY 1")
        server.sql("CREATE STREAM filtered AS SELECT c.* FROM clicks c SEMI JOIN accounts a ON a.id = c.customer")
        server.sql("INSERT INTO accounts VALUES (1, NULL, 'paid', 1), (2, 'bob', 'trial', 2), (3, 'cy', 'trial', 3), "
                   "(4, 'dan', 'paid', 40), (5, 'eve', 'paid', 5), (6, 'fay', 'paid', 6)")
        server.sql("INSERT INTO clicks SELECT u, u FROM generate_series(1, 7) u")
        server.sql("UPDATE accounts SET plan = 'paid' WHERE id = 3")

        def check(condition: str, keyed: list[int], keyless: list[int] | None, *params: str) -> None:
            """The lists have the events that each flow loses. None: the answer says that it is not reached."""
            def numbers() -> list[set[int]]:
                return [{n for n, in server.sql("SELECT n FROM " + flow)} for flow in ("keyed", "keyless")]
            before = numbers()
            answer = server.sql(f"DELETE FROM accounts WHERE {condition} CASCADE", params=list(params))
            assert [sorted(old - new) for old, new in zip(before, numbers())] == [keyed, keyless or []], answer
            assert [count is None for name, _, count, _ in answer if name == "keyless"] == [keyless is None], answer

        check("email IS NULL", [1], None)
        check("coalesce(email, '') = ''", [], None)
        check("plan = ?", [2], None, "trial")
        check("age > 30", [4], None)
        check("email IN (?, ?)", [5], [5], "eve", "nobody")
        server.sql("DELETE FROM accounts WHERE id = 6")
        check("email = 'fay'", [6], [6])
        check("id = 5", [], None)
        assert server.sql("SELECT customer FROM by_customer ORDER BY 1") == [[n] for n in (1, 2, 3, 4, 6, 7)]
        assert server.sql("SELECT count(*) FROM filtered") == [[5]]
        assert "not reached: 1 that match" in str(server.sql("DELETE FROM accounts WHERE plan = 'trial' CASCADE"))


def test_a_repeated_cascade_spares_the_events_of_rows_that_no_longer_match() -> None:
    with Server() as server:
        server.sql("CREATE TABLE accounts (id INTEGER PRIMARY KEY, email TEXT, plan TEXT)")
        server.sql("CREATE STREAM clicks (n INTEGER)")
        for name, shown in ("mails", "a.email AS address, a.plan"), ("plans", "a.plan"):
            server.sql(f"CREATE STREAM {name} AS SELECT c.n + 0 AS n, {shown} FROM clicks c "
                       "JOIN accounts a ON a.id = c.n")
        server.sql("INSERT INTO accounts VALUES (1, 'ann', 'trial'), (2, 'bob', 'trial'), (3, 'cy', 'paid'), "
                   "(4, 'dan', 'closed'), (5, 'eve', 'closed')")
        server.sql("INSERT INTO clicks VALUES (1), (2), (3), (4), (5)")
        server.sql("UPDATE accounts SET plan = 'paid' WHERE id = 1")

        def delete(plan: str) -> list[str]:
            body = server.sql_answer("DELETE FROM accounts WHERE plan = ? CASCADE", params=[plan])[2]
            return [one["code"] for one in json.loads(body).get("warning_codes", []) if one["class"] == "doubt"]

        assert delete("closed") == []
        assert server.sql("SELECT n FROM mails ORDER BY n") == [[1], [2], [3]]
        assert delete("trial") == []  # It erases the history's proof that ann had a trial.
        assert server.sql("SELECT n FROM plans ORDER BY n") == [[1], [2], [3]]
        status, _, body = server.sql_answer("DELETE FROM accounts WHERE plan = 'trial' CASCADE")
        assert status == 400, body
        assert b"select the key in plans" in body, body
        assert server.sql("SELECT n FROM plans ORDER BY n") == [[1], [2], [3]]
        assert server.sql("SELECT n FROM mails ORDER BY n") == [[1], [2], [3]]


def test_cascade_says_that_a_flow_without_the_key_keeps_earlier_values() -> None:
    with Server() as server:
        server.sql("CREATE TABLE accounts (id INTEGER PRIMARY KEY, email TEXT)")
        server.sql("CREATE STREAM clicks (customer INTEGER)")
        server.sql("CREATE STREAM mails AS SELECT a.email FROM clicks c JOIN accounts a ON a.id = c.customer")
        for rows in "(1, 'old'), (2, 'bob')", "(1, 'new')":
            server.sql("INSERT OR REPLACE INTO accounts VALUES " + rows)
            server.sql("INSERT INTO clicks VALUES (1), (2)")
        assert "had earlier" not in str(server.sql("DELETE FROM accounts WHERE email = 'bob' CASCADE"))
        assert "had earlier" in str(server.sql("DELETE FROM accounts WHERE email = ? CASCADE", params=["new"]))
        assert server.sql("SELECT email FROM mails") == [["old"]]


def test_cascade_behind_a_join_of_streams_leaves_events_without_a_partner() -> None:
    with Server() as server:
        for stream in "asks", "replies":
            server.sql(f"CREATE STREAM {stream} (id INTEGER, who TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1")
        server.sql("CREATE STREAM pairs AS SELECT a.id, r.who FROM asks a LEFT JOIN replies r ON r.id = a.id "
                   "AND r.ts BETWEEN a.ts AND a.ts + 1m LATENESS 1m")
        server.sql("INSERT INTO asks VALUES (1, 'x', '2026-01-01'), (2, 'x', '2026-01-01'), (3, 'x', '2026-01-02')")
        server.sql("INSERT INTO replies VALUES (1, 'ann', '2026-01-01'), (4, 'bob', '2026-01-02')")
        wait_for(lambda: server.sql("SELECT id FROM pairs ORDER BY id") == [[1], [2]], "the pairs")
        assert deleted(server, "DELETE FROM replies WHERE who IS NULL CASCADE") == {"replies": 0}
        assert deleted(server, "DELETE FROM replies WHERE who = 'ann' CASCADE") == {"replies": 1, "pairs": 1}
