"""CREATE VIEW: queries with a name, on one node, with limited keys, and in several shards."""
import json
from typing import Any

from support.harness import Server
from support.keys import Client, keys_variable
from support.sharded import Sharded


def refusal(server: Any, statement: str) -> tuple[int, str, str]:
    """The status, the message, and the statement from the error's position on."""
    status, _, body = server.sql_answer(statement)
    error = json.loads(body)
    return status, error.get("detail", ""), statement[error["position"]:] if "position" in error else ""


def test_a_plain_view_is_read_like_a_table() -> None:
    with Server() as server:
        server.sql("CREATE STREAM s (n INTEGER, ts TIMESTAMP)")
        server.post("s", '{"n":1,"ts":"2026-03-01T00:00:00Z"}\n{"n":7,"ts":"2026-03-02T00:00:00Z"}')
        server.sql("CREATE VIEW Large AS SELECT n, ts FROM s WHERE n > 5 -- a comment")
        server.sql('CREATE VIEW "sum-up" (total, latest) AS SELECT sum(n), max(ts) FROM large')
        assert server.sql("SELECT * FROM sum-up") == [[7, "2026-03-02T00:00:00.000Z"]]
        assert server.sql("SELECT n FROM large WHERE ts > ?", params=["2026-03-01"]) == [[7]]
        assert server.sql("WITH RECURSIVE w AS (SELECT n FROM large) SELECT w.n + l.n FROM w, LARGE l") == [[14]]
        assert server.sql("WITH large AS (SELECT 2 AS n) SELECT n FROM large") == [[2]]
        assert server.sql("DESCRIBE large") == [["n", "INTEGER"], ["ts", "TIMESTAMP"]]
        assert server.sql("EXPLAIN SELECT * FROM large")
        assert server.sql("SHOW TABLES") == [["Large", "plain view"], ["s", "stream"], ["sum-up", "plain view"]]

        for statement, status, said, place in [
                ("SELECT nope FROM large", 400, "no such column", "nope"),
                ("CREATE VIEW v AS SELECT n, nope FROM large", 400, "no such column", "nope"),
                ("CREATE VIEW v AS SELECT 1), w AS (SELECT 2", 400, "')' without '('", ")"),
                ("CREATE VIEW v AS SELECT ?", 400, "parameters", "?"),
                ("WITH s AS (SELECT 9 AS n, 0 AS ts) SELECT * FROM large", 400, "hides", ""),
                ('CREATE OR REPLACE VIEW large AS SELECT * FROM "sum-up"', 400, "itself", ""),
                ("CREATE STREAM d AS SELECT * FROM large", 400, "plain view", ""),
                ("CREATE VIEW LARGE AS SELECT 1", 409, "already exists", ""),
                ("CREATE VIEW S AS SELECT 1", 409, "", ""),
                ("CREATE STREAM IF NOT EXISTS large (n INTEGER)", 409, "plain view", ""),
                ("CREATE MATERIALIZED VIEW large AS SELECT count(*) AS n FROM s", 409, "plain view", "")]:
            got = refusal(server, statement)
            assert got[0] in (status, 404) and said in got[1] and got[2].startswith(place), (statement, got)
        assert server.post("large", "{}")[0] == 409

        server.sql("CREATE VIEW IF NOT EXISTS large AS SELECT 1")
        server.sql("CREATE OR REPLACE VIEW large AS SELECT n, ts FROM s")
        server.kill()
        server.start()
        assert server.sql('SELECT total FROM "sum-up"') == [[8]]
        server.sql("DROP VIEW large")
        server.sql("DROP VIEW IF EXISTS large")
        assert refusal(server, 'SELECT * FROM "sum-up"')[1].startswith("in view sum-up: no such table: large")
        server.sql("CREATE VIEW v0 AS SELECT n FROM s")
        for number in range(1, 8):
            server.sql(f"CREATE VIEW v{number} AS SELECT n FROM v{number - 1}")
        assert "chain" in refusal(server, "CREATE VIEW v8 AS SELECT n FROM v7")[1]


def test_a_plain_view_runs_with_the_key_of_its_reader() -> None:
    with Server(env=keys_variable()) as server:
        ops, shop = Client(server, "ops"), Client(server, "shop_admin")
        for statement in ("STREAM shop_s (id TEXT)", "STREAM secret (id TEXT)", "VIEW ids AS SELECT id FROM shop_s",
                          "VIEW more AS SELECT * FROM ids", "VIEW shop_far AS SELECT id FROM secret",
                          "VIEW shop_chain AS SELECT * FROM shop_far"):
            ops.sql("CREATE " + statement)
        assert [ops.send(stream)[0] for stream in ("secret", "shop_s")] == [200, 200]
        assert shop.sql("SELECT * FROM more") == ops.sql("SELECT * FROM shop_chain") == [["1"]]
        assert [name for name, _ in shop.sql("SHOW TABLES")] == ["ids", "more", "shop_s"]
        for statement in ("SELECT count(*) FROM shop_chain", "DESCRIBE shop_far", "EXPLAIN SELECT * FROM shop_far",
                          "CREATE VIEW shop_v AS SELECT * FROM shop_far", "DROP VIEW ids", "DROP VIEW shop_far",
                          "CREATE OR REPLACE VIEW shop_far AS SELECT 1", "CREATE OR REPLACE VIEW ids AS SELECT 1"):
            status, answer = shop.attempt(statement)
            assert status in (400, 403, 404, 409) and "secret" not in answer, (statement, status, answer)
        hiding = [shop.attempt(f"WITH {own} AS (SELECT 1) SELECT * FROM shop_far") for own in ("secret", "public")]
        assert hiding[0] == hiding[1] and hiding[0][0] == 404, hiding
        shop.sql("CREATE VIEW shop_own AS SELECT * FROM ids")
        shop.sql("DROP VIEW shop_own")


def test_plain_views_are_read_and_changed_through_any_shard() -> None:
    with Sharded((1, 1)) as cluster:
        cluster.start()
        first, second = cluster.nodes
        for number, node in enumerate(cluster.nodes):
            node.sql(f"CREATE STREAM s{number} (n INTEGER) SHARD {number}")
            assert node.post(f"s{number}", f'{{"n":{number + 5}}}')[0] == 200
            second.sql(f"CREATE VIEW v{number} AS SELECT n FROM s{number}")
        first.sql("CREATE VIEW above AS SELECT n + 1 AS n FROM v1")
        for node in cluster.nodes:
            assert [node.sql(f"SELECT n FROM {view}") for view in ("v0", "v1", "above")] == [[[5]], [[6]], [[7]]]
            assert node.sql("SELECT a.n - s1.n FROM above a, s1") == [[1]]
            assert node.sql("DESCRIBE v1") == [["n", "INTEGER"]]
            assert ["above", "plain view"] in node.sql("SHOW TABLES")
            assert refusal(node, "CREATE STREAM above (n INTEGER) SHARD 1")[0] == 409
            assert refusal(node, "CREATE VIEW s1 AS SELECT 1")[0] == 409
        second.sql("DROP VIEW above")
        assert "no such table" in refusal(second, "SELECT * FROM above")[1]
