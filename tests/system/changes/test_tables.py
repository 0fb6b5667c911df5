"""How a table's rows are stored: kills between checkpoints, and what DELETE leaves."""
import json
import subprocess

from support import harness
from support.deletions import ANN, check_doctor, files_with, send, wait_until_done
from support.harness import Server, wait_live

PEOPLE = "CREATE TABLE people (id INTEGER PRIMARY KEY, mail TEXT, n INTEGER)"
TOTAL = "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS people, sum(n) AS n FROM people"


def people(ids, n):
    return [{"id": k, "mail": ANN if k % 10 == 0 else f"p{k}", "n": n} for k in ids]


def restart(server):
    server.kill()
    server.start()


def test_tables_replay_joins_as_before_through_alter_and_kills():
    with Server() as server:
        server.sql(PEOPLE)
        send(server, "people", people(range(500), 0))
        assert server.stop() == 0
        server.start()
        server.sql("CREATE STREAM visits (id INTEGER, round INTEGER) PARTITIONS 1")
        server.sql("CREATE STREAM seen AS SELECT v.round, p.n FROM visits v JOIN people p ON p.id = v.id")
        server.sql(TOTAL)
        for number in range(6):
            send(server, "visits", [{"id": k, "round": number} for k in range(0, 500, 50)])
            send(server, "people", people(range(500), number + 1))
            if number in (1, 2):
                server.sql(f"ALTER TABLE people ADD COLUMN c{number} INTEGER DEFAULT 7")
            assert server.sql("SELECT * FROM total") == [[500, 500 * (number + 1)]]
            if number >= 2:
                restart(server)
        assert server.sql("SELECT round, n, count(*) FROM seen GROUP BY 1, 2") == [[n, n, 10] for n in range(6)]
        assert server.sql("SELECT * FROM people WHERE id = 7") == [[7, "p7", 6, 7, 7]]
        assert server.sql("SELECT * FROM total") == [[500, 3000]]
        assert server.stop() == 0
        checked = subprocess.run([harness.WEIR, "doctor", "--data", f"{server.data}/d"], capture_output=True)
        assert checked.returncode == 0, checked


KEYS = {"INTEGER": [1, -2, 2**53 + 1], "REAL": [1, -0.0, 2.5], "TEXT": ["", "a\0b", "1"], "BOOLEAN": [True, False],
        "TIMESTAMP": [1_700_000_000_000, "1960-01-01T00:00:00Z"], "DECIMAL(10, 2)": [1.5, -3],
        "DATE": ["2024-02-29", "1999-01-01"], "UUID": ["A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"]}


def test_tables_joins_look_up_keys_of_all_types_through_alter_and_a_kill():
    def check():
        for name, select in views.items():
            rows = server.sql(f"SELECT * FROM {name} ORDER BY 1, 2")
            assert rows == server.sql(select + " ORDER BY 1, 2") and any(row[1] for row in rows), (select, rows)

    def change(n):
        for number, keys in enumerate(KEYS.values()):
            send(server, f"l{number}", [{"part": 1, "k": key, "id": 10 * n + i} for i, key in enumerate(keys)])
            send(server, f"r{number}", [{"part": 1, "k": key, "n": n, "_deleted": n == 3 and i == 1}
                                        for i, key in enumerate(keys)])

    with Server() as server:
        views = {}
        for number, kind in enumerate(KEYS):
            for side, column in ("l", "id"), ("r", "n"):
                server.sql(f"CREATE TABLE {side}{number} (unread TEXT, part INTEGER, k {kind}, {column} INTEGER, "
                           f"PRIMARY KEY ({'id' if side == 'l' and number % 2 else 'part, k'}))")
            views[f"v{number}"] = (f"SELECT l.id, r.n FROM l{number} l LEFT JOIN r{number} r "
                                   "ON r.k = l.k AND r.part = l.part")
        change(1)
        for name, select in views.items():
            server.sql(f"CREATE MATERIALIZED VIEW {name} AS {select}")
            wait_live(server, name)
        check()
        for statement in "r0 DROP COLUMN unread", "l0 DROP COLUMN unread", "r1 ALTER COLUMN n TYPE REAL":
            server.sql("ALTER TABLE " + statement)
        change(2)
        check()
        restart(server)
        change(3)
        check()
        check_doctor(server)


def test_tables_keep_no_deleted_value_in_their_undo_log_or_in_earlier_columns():
    with Server() as server:
        server.sql(PEOPLE)
        server.sql(TOTAL)
        for n in (1, 2):
            send(server, "people", people(range(2000), n))
            assert server.sql("SELECT * FROM total") == [[2000, 2000 * n]]
        server.sql("ALTER TABLE people ADD COLUMN note TEXT")
        assert files_with(server)
        server.sql(f"DELETE FROM people WHERE mail = '{ANN}' CASCADE")
        restart(server)
        wait_until_done(server)
        assert files_with(server) == []
        assert server.sql("SELECT * FROM total") == [[1800, 3600]]
        assert server.sql("SELECT count(*) FROM people") == [[1800]]


def test_tables_answer_a_delete_completely_in_ndjson():
    with Server() as server:
        server.sql(PEOPLE)
        server.sql(TOTAL)
        send(server, "people", people(range(20), 1))
        statement = f"DELETE FROM people WHERE mail = '{ANN}'"
        status, headers, body = server.request("POST", "/v1/sql?format=ndjson", statement)
        assert status == 200 and "content-length" in headers, (status, headers)
        rows = [json.loads(line) for line in body.splitlines()]
        assert [(row["relation"], row["deleted"]) for row in rows[:2]] == [("people", 2), ("total", None)], rows
