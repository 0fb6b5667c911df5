"""CREATE INDEX: queries use it, it follows every change of its table, and it never changes an answer."""
import json
import os
import random
import shutil
import sqlite3
import tempfile
from typing import Any

import pytest

from support.applying import applies, change, definitions, matches_its_definitions, refuses
from support.deletions import ANN, check_doctor, files_with, send
from support.harness import Server, wait_for
from support.keys import Client, keys_variable
from support.postgres import PostgresServer, connect, rows, state
from support.sharded import Sharded
from support.statements import refusal, settled
from support.three_nodes import Cluster

TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT, owner INTEGER, kind TEXT)"
VIEW = "CREATE MATERIALIZED VIEW v AS SELECT owner, count(*) AS n, max(kind) AS kind FROM t GROUP BY owner"


def fill(server: Any, count: int, name: str = "t") -> None:
    send(server, name, ({"id": n, "note": f"n{n}", "owner": n % 500, "kind": "ab"[n % 2]} for n in range(count)))


def uses(server: Any, query: str) -> str:
    """Returns the name of the index that the query's plan has, or an empty text."""
    plan = " ".join(line for line, in server.sql("EXPLAIN " + query))
    return plan.partition("#")[0].rpartition(" ")[2] if "#" in plan else ""


def wait_ready(server: Any) -> None:
    wait_for(lambda: not server.sql("SELECT 1 FROM sys.indexes WHERE state <> 'ready'"), "all indexes")


def statements(server: Any) -> list[str]:
    return [text for text, in server.sql("SELECT statement FROM sys.indexes ORDER BY name")]


def check_trees(server: Server) -> None:
    """SQLite compares each index with its table. The server must not run."""
    with tempfile.TemporaryDirectory() as folder:
        for name in os.listdir(server.data + "/d/shards/0"):
            if name.startswith("view.db"):
                shutil.copy(f"{server.data}/d/shards/0/{name}", folder)
        database = sqlite3.connect(folder + "/view.db")
        assert database.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        database.close()


def test_indexes_serve_queries_and_changes_of_tables_and_views() -> None:
    with Server() as server:
        server.sql(TABLE)
        fill(server, 3000)
        change(server, VIEW)
        for statement in "CREATE INDEX by_kind ON t (kind)", "CREATE INDEX ON t (owner)", "CREATE INDEX ON v (n, kind)":
            assert change(server, statement) == ("", "")
        assert server.sql("SELECT name, relation, state FROM sys.indexes ORDER BY 1") == [
            ["by_kind", "t", "ready"], ["t_owner_idx", "t", "ready"], ["v_n_kind_idx", "v", "ready"]]
        assert uses(server, "SELECT note FROM t WHERE owner = 7") == "t_owner_idx"
        assert uses(server, "SELECT note FROM t WHERE kind = 'b' AND owner = 7") == "t_owner_idx"
        assert uses(server, "SELECT sum(id) FROM t WHERE owner IN (7, 8)") == "t_owner_idx"
        assert uses(server, "SELECT note FROM t WHERE id = 7 AND kind = 'b'") == ""
        assert uses(server, "SELECT owner FROM v WHERE n = 5") == "v_n_kind_idx"
        assert server.sql("UPDATE t SET owner = 600 WHERE owner = 7 AND id > 10") == [[5]]
        assert server.sql("SELECT owner FROM v WHERE n = 5") == [[600]]
        assert server.sql("DELETE FROM t WHERE owner = 600")[0][2] == 5
        assert server.sql("SELECT id FROM t WHERE owner IN (7, 600)") == [[7]]
        server.sql("DROP INDEX t_owner_idx, BY_KIND")
        wait_for(lambda: uses(server, "SELECT note FROM t WHERE kind = 'b' AND owner = 7") == "", "the drop")
        check_doctor(server)
        check_trees(server)


def test_indexes_follow_their_relations_and_block_nothing() -> None:
    with Server() as server:
        server.sql(TABLE)
        fill(server, 1000)
        change(server, VIEW)
        for statement in "CREATE INDEX a ON t (owner)", "CREATE INDEX b ON t (kind, note)", "CREATE INDEX c ON v (n)":
            server.sql(statement)
        for statement in ("ALTER TABLE t DROP COLUMN note", "ALTER TABLE t RENAME COLUMN owner TO who",
                          "ALTER TABLE t ADD COLUMN more INTEGER DEFAULT 3", "CREATE INDEX d ON t (more, id)",
                          "ALTER MATERIALIZED VIEW v RENAME COLUMN n TO total", "ALTER MATERIALIZED VIEW v REBUILD",
                          "ALTER MATERIALIZED VIEW v RENAME TO w", "ALTER TABLE t ALTER COLUMN more TYPE REAL"):
            change(server, statement)
        wanted = ["CREATE INDEX a ON t (who)", "CREATE INDEX c ON w (total)", "CREATE INDEX d ON t (more, id)"]
        for _ in range(2):
            assert statements(server) == wanted
            wait_for(lambda: [uses(server, query) for query in (
                "SELECT * FROM t WHERE who = 7", "SELECT * FROM w WHERE total = 9",
                "SELECT * FROM t WHERE more = 4")] == ["a", "c", "d"], "the indexes")
            assert server.sql("SELECT id FROM t WHERE who = 7 ORDER BY id") == [[7], [507]]
            server.kill()
            check_trees(server)
            server.start()
        change(server, "CREATE OR REPLACE MATERIALIZED VIEW w AS SELECT who, count(*) AS n FROM t GROUP BY who")
        assert statements(server) == [wanted[0], wanted[2]]
        server.sql("DROP TABLE t CASCADE")
        server.sql(TABLE)
        assert statements(server) == []


def test_indexes_lose_what_a_delete_erases() -> None:
    with Server() as server:
        server.sql(TABLE)
        server.sql("CREATE INDEX ON t (note)")
        fill(server, 2000)
        server.sql(f"UPDATE t SET note = '{ANN}' || id WHERE owner < 100")
        assert server.sql(f"DELETE FROM t WHERE note LIKE '{ANN}%'")[0][2] == 400
        wait_for(lambda: files_with(server) == [], "the erasure")


def test_indexes_that_cannot_be_built_succeed_and_unique_ones_must_be_true() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        notices: list[str] = []
        session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for statement in TABLE, "CREATE STREAM s (n INTEGER)", "CREATE VIEW p AS SELECT n FROM s":
            server.sql(statement)
        for statement in ("CREATE INDEX ON t (lower(note))", "CREATE INDEX g ON t USING gin (note gin_trgm_ops)",
                          "CREATE INDEX ON t (((note::jsonb #>> '{a,0}')::int)) WHERE note::jsonb @> '{}'",
                          'CREATE INDEX ON t (note COLLATE "C")', "CREATE INDEX ON s (n)", "CREATE INDEX ON p (n)",
                          "DROP INDEX public.g", "DROP INDEX CONCURRENTLY IF EXISTS g CASCADE"):
            notices.clear()
            session.execute(statement)
            assert len(notices) == 1 and "has no effect, because" in notices[0], (statement, notices)
        session.execute('CREATE INDEX CONCURRENTLY IF NOT EXISTS "By Note" ON ONLY public.t USING btree ("note" '
                        "text_pattern_ops DESC NULLS LAST, owner) INCLUDE (kind) WITH (fillfactor = 70) WHERE id > 0")
        session.execute("CREATE UNIQUE INDEX u ON t (kind, id)")
        for statement, want in (("CREATE UNIQUE INDEX ON t (note)", "0A000"), ("CREATE INDEX ON t (absent)", "42703"),
                                ("CREATE UNIQUE INDEX ON t (lower(note))", "0A000"),
                                ("CREATE UNIQUE INDEX ON s (n)", "0A000"), ("CREATE INDEX ON absent (n)", "42P01"),
                                ("CREATE INDEX u ON t (note)", "42P07"), ("CREATE INDEX ON t ()", "42601"),
                                ("CREATE INDEX IF NOT EXISTS u ON t (note)", None)):
            assert state(session, statement) == want, statement
        assert rows(session, "SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY indexname") == [
            ('CREATE INDEX "By Note" ON public.t USING btree (note, owner)',),
            ("CREATE UNIQUE INDEX t_pkey ON public.t USING btree (id)",),
            ("CREATE UNIQUE INDEX u ON public.t USING btree (kind, id)",)]
        assert rows(session, "SELECT relname, indisunique, indkey[1], pg_get_indexdef(indexrelid, 1, true) FROM "
                    "pg_index JOIN pg_class c ON c.oid = indexrelid WHERE indrelid = 't'::regclass AND NOT "
                    "indisprimary ORDER BY 1") == [("By Note", False, 3, "note"), ("u", True, 1, "kind")]


def test_indexes_are_definitions_that_a_plan_and_a_backup_have() -> None:
    with Server() as server, tempfile.TemporaryDirectory() as folder:
        script = f"CREATE INDEX a ON v (n); CREATE INDEX ON t (note); CREATE INDEX ON t (lower(note)); {TABLE}; {VIEW};"
        assert applies(server, script) == ["create t", "create v", "create a", "create t_note_idx"]
        server.sql("CREATE INDEX unlisted ON t (kind)")
        assert applies(server, script) == []
        assert applies(server, script.replace("v (n)", "v (kind)")) == ["DROP INDEX a", "create a"]
        refuses(server, script.replace("v (n)", "v (absent)"), "a", "has no column absent")
        assert "CREATE INDEX unlisted ON t (kind);" in matches_its_definitions(server)
        fill(server, 100)
        assert server.cli("backup", "create", folder + "/b").returncode == 0
        assert server.cli("backup", "restore", folder + "/b", "--data", folder + "/r/d").returncode == 0
        with Server(folder + "/r") as restored:
            assert definitions(restored) == definitions(server)
            wait_for(lambda: uses(restored, "SELECT * FROM t WHERE note = 'n7'") == "t_note_idx", "the index")


def test_indexes_need_an_admin_who_sees_the_table() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for name in "shop_t", "secret":
            ops.sql(TABLE.replace(" t ", f" {name} "))
        ops.sql("CREATE INDEX hidden ON secret (note)")
        assert Client(server, "analyst").attempt("CREATE INDEX ON shop_t (note)")[0] == 403
        assert Client(server, "analyst").attempt("DROP INDEX hidden")[0] == 403
        assert shop.attempt("CREATE INDEX ON secret (kind)")[0] == 404
        shop.sql("CREATE INDEX own ON shop_t (note)")
        assert "there is no index named hidden" in shop.attempt("DROP INDEX hidden")[1]
        assert shop.sql("SELECT name FROM sys.indexes") == [["own"]]
        assert ops.sql("SELECT name FROM sys.indexes ORDER BY 1") == [["hidden"], ["own"]]


@pytest.mark.costly
def test_indexes_have_limits() -> None:
    with Server() as server:
        columns = [f"c{number}" for number in range(60)]
        server.sql(f"CREATE TABLE t (id INTEGER PRIMARY KEY, {' TEXT, '.join(columns)} TEXT)")
        # limit: Definitions: columns of an index
        server.sql(f"CREATE INDEX wide ON t ({', '.join(columns[:32])})")
        assert "at most 32 columns" in refusal(server, f"CREATE INDEX ON t ({', '.join(columns)})", 413)
        # limit: Definitions: indexes of a table or view
        for column in columns[:31]:
            server.sql(f"CREATE INDEX ON t ({column})")
        assert "32 indexes, which is the limit" in refusal(server, "CREATE INDEX ON t (c59)", 413)


@pytest.mark.costly
def test_indexes_are_built_on_every_node() -> None:
    with Cluster() as cluster:
        cluster.start()
        leader, follower, down = cluster.roles()
        leader.sql(TABLE)
        fill(leader, 1000)
        down.kill()
        follower.sql("CREATE INDEX a ON t (owner)")
        cluster.start()
        for node in cluster.nodes:
            wait_for(lambda node=node: node.sql("SELECT state FROM sys.indexes") == [["ready"]], "the index")
            assert uses(node, "SELECT * FROM t WHERE owner = 7") == "a"


@pytest.mark.costly
def test_indexes_live_in_the_shard_of_their_table() -> None:
    with Sharded() as cluster:
        cluster.start()
        node = cluster.nodes[0]
        node.sql(TABLE + " SHARD 1")
        node.sql(TABLE.replace(" t ", " u ") + " SHARD 0")
        for statement in "CREATE INDEX a ON t (note)", "CREATE INDEX b ON u (note)", "CREATE INDEX c ON t (kind)":
            node.sql(statement)
        assert node.sql_answer("CREATE INDEX a ON u (kind)")[0] == 409
        node.sql("DROP INDEX b, a")
        assert statements(node) == ["CREATE INDEX c ON t (kind)"]


@pytest.mark.costly
def test_indexes_change_no_answer_in_a_generated_history() -> None:
    """Two tables get the same changes, and only one has indexes. The first build takes several slices."""
    chance = random.Random(int(os.environ.get("WEIR_TEST_SEED", "1")))

    def value(column: str) -> Any:
        return chance.choice([None, chance.randrange(500) if column == "owner" else f"n{chance.randrange(500)}"])

    def condition(column: str) -> str:
        low, high = (json.dumps(value(column) or value(column) or 0).replace('"', "'") for _ in range(2))
        if column != "owner":
            low, high = (f"'{text}'" if text == "0" else text for text in (low, high))
        return column + chance.choice([f" = {low}", f" IN ({low}, {high})", " IS NULL", f" BETWEEN {low} AND {high}"])

    with Server() as server:
        for name in "t", "plain":
            server.sql(TABLE.replace(" t ", f" {name} "))
            fill(server, 40_000, name)
        server.sql("CREATE INDEX ON t (owner)", timeout_ms=1)  # it answers before the index is ready
        for turn in range(12):
            events = [{"id": chance.randrange(41_000), "owner": value("owner"), "note": value("note"),
                       "_deleted": chance.random() < 0.2} for _ in range(200)]
            step = chance.choice([f"ALTER TABLE {{}} ADD COLUMN c{turn} INTEGER DEFAULT 1",
                                  "ALTER TABLE {} DROP COLUMN IF EXISTS kind",
                                  f"UPDATE {{}} SET note = 'n1' WHERE owner = {chance.randrange(500)}",
                                  f"DELETE FROM {{}} WHERE id = {chance.randrange(41_000)}"])
            for name in "t", "plain":
                send(server, name, events)
                server.sql(step.format(name))
            server.sql(chance.choice(["CREATE INDEX IF NOT EXISTS x ON t (note, owner)", "DROP INDEX x"]), timeout_ms=1)
            if turn % 4 == 1:
                server.kill()
                check_trees(server)
                server.start()
            query = f"SELECT count(*), sum(id) FROM {{}} WHERE {condition(chance.choice(['owner', 'note']))}"
            assert server.sql(query.format("t")) == server.sql(query.format("plain")), query
        wait_ready(server)
        settled(server)
        assert uses(server, "SELECT * FROM t WHERE owner = 7") == "t_owner_idx"
        assert server.stop() == 0
        check_trees(server)
