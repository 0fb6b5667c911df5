"""Copies, new types and dropped columns: each keeps the values, or says that it does not."""
import json

import pytest

from support.applying import applies, apply, edited, matches_its_definitions, refuses
from support.connectors import stops
from support.evolving import send, warnings_of
from support.harness import Server
from support.keys import Client, keys_variable
from support.replacing import expire_all
from support.statements import settled
from support.targets import PostgresTarget, becomes, settings

SALES = """
CREATE STREAM s (shop TEXT, code TEXT, price REAL);
CREATE MATERIALIZED VIEW shops AS SELECT shop, max(code) AS code, sum(price) AS total FROM s GROUP BY shop;
CREATE MATERIALIZED VIEW best AS SELECT max(code) AS code FROM shops;
CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM s;
CREATE VIEW shown AS SELECT code FROM best;
"""


def open_sales(server, script=SALES):
    applies(server, script)
    send(server, "s", {"shop": "a", "code": "9", "price": 0.1}, {"shop": "a", "code": "10", "price": 0.2})


def test_small_changes_a_member_with_the_columns_name_gets_a_warning():
    with Server() as server:
        server.sql("CREATE STREAM s (lat REAL FROM '$.geo.lat', lon REAL DEFAULT 0 FROM '$.geo.lon',"
                   " who TEXT FROM '$.who.name', id TEXT FROM '$.who.id', serial TEXT FROM '$.id')")
        for quiet in {"geo": {"lat": 1, "lon": 2}, "lat": 3}, {"lat": None}, {"who": {}, "id": "x"}:
            assert "warnings" not in server.post("s", json.dumps(quiet))[1], quiet
        (warning,) = server.post("s", '{"lat":5,"lon":6}')[1]["warnings"]
        message = warning["message"]
        assert warning["code"] == "near_member" and "$.geo.lon" in message, warning
        assert "column lat reads $.geo.lat, but an event has $.lat" in message, warning
        server.sql(message.split("run ")[1])
        assert server.sql("SELECT lat FROM s WHERE lat NOTNULL ORDER BY 1") == [[1], [5]]
        assert "warnings" not in server.post("s", '{"lat":7}')[1]


def test_small_changes_apply_builds_views_again_for_a_new_type():
    with Server() as server:
        open_sales(server)
        assert server.sql("SELECT code FROM shown") == [["9"]]
        script = edited(SALES, "code TEXT", "code INTEGER", "price REAL", "price DECIMAL(12, 2)")
        drops = [step for step in apply(server, script, "--dry-run")[1] if step["action"] == "drop"]
        assert [step["rows"] for step in drops] == ["may_differ"] * 2, drops
        assert applies(server, script) == [
            "DROP MATERIALIZED VIEW best", "DROP MATERIALIZED VIEW shops",
            "ALTER STREAM s ALTER COLUMN code TYPE INTEGER", "ALTER STREAM s ALTER COLUMN price TYPE DECIMAL(12, 2)",
            "create shops", "create best"]
        assert server.sql("SELECT code, (SELECT CAST(total AS TEXT) FROM shops) FROM shown") == [[10, "0.30"]]
        assert applies(server, script) == []
        matches_its_definitions(server)


@pytest.mark.hurried
def test_small_changes_apply_drops_no_view_that_would_lose_something():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        open_sales(server)
        script = edited(SALES, "code TEXT", "code INTEGER")

        def is_refused(text, why):
            refuses(server, text, "s", "reads the column code")
            (step,) = apply(server, text)[1]
            assert step["notes"][1].endswith(why), step
        is_refused(script[:script.index("CREATE MATERIALIZED VIEW best")], "best is not in the file")
        server.sql("CREATE SINK out FROM best INTO pg('best')")
        is_refused(script, "sink out would lose its position in best")
        server.sql("DROP SINK out")
        server.sql("CREATE STREAM codes AS SELECT code FROM s")
        is_refused(script, "codes is not a view")
        server.sql("DROP STREAM codes")
        expire_all(server, "s")
        is_refused(script, "the oldest events of s have expired")


def test_small_changes_apply_makes_a_plain_view_materialized():
    plain = SALES + ("CREATE VIEW top AS SELECT shop, count(*) AS n FROM s GROUP BY shop;"
                     "CREATE VIEW n AS SELECT n FROM top")
    with Server() as server:
        open_sales(server, plain)
        script = edited(plain, "VIEW top", "MATERIALIZED VIEW top")
        refuses(server, edited(script, "top AS SELECT shop,", "top AS SELECT shop, sum(random()),"), "top", "random")
        assert applies(server, script) == ["DROP VIEW top", "create top"]
        assert server.sql("SELECT n FROM n") == [[2]] and applies(server, script) == []
        assert server.sql("SELECT state FROM sys.views WHERE name = 'top'") == [["live"]]


def test_small_changes_alter_warns_of_a_sink_that_has_written_the_name_with_another_type():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM s (id INTEGER, x INTEGER, y INTEGER, z INTEGER) PARTITIONS 1")
        server.sql("CREATE SINK out FROM s INTO pg('out')")
        send(server, "s", {"id": 1, "x": 1})
        becomes(lambda: postgres.rows("SELECT x FROM out"), ["1"], "the first event")
        server.sql("ALTER STREAM s DROP x, DROP y, RENAME z TO w")
        assert "sink" not in warnings_of(server, "ALTER STREAM s ADD y INTEGER, ADD z TEXT FROM '$.other'")
        said = warnings_of(server, "ALTER STREAM s ADD x TEXT")
        assert "sink out stops" in said and "x as INTEGER" in said, said
        send(server, "s", {"id": 2, "x": "two"})
        assert "from INTEGER to TEXT" in stops(server, "out")
        postgres.rows("ALTER TABLE out DROP x")
        server.sql("RESUME SINK out")
        becomes(lambda: postgres.rows("SELECT x FROM out ORDER BY id"), ["", "two"], "the new column")


def test_small_changes_a_sinks_table_gets_a_column_with_a_name_that_it_once_had():
    with PostgresTarget() as postgres, Server(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM s (id INTEGER, note TEXT, tag TEXT) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT id, count(*) AS n, max(tag) AS note FROM s GROUP BY id")
        for name in "s", "v":
            server.sql(f"CREATE SINK {name}_out FROM {name} INTO pg('{name}')")
        for n, (of_stream, of_view) in enumerate([
                ("", ""), ("RENAME COLUMN note TO memo",) * 2, ("DROP COLUMN memo",) * 2,
                ("ADD COLUMN note TEXT", "ADD COLUMN note AS max(tag)")]):
            if of_stream:
                server.sql("ALTER MATERIALIZED VIEW v " + of_view)
                settled(server)
                server.sql("ALTER STREAM s " + of_stream)
            send(server, "s", {"id": n, "note": f"n{n}", "tag": f"t{n}"})
            becomes(lambda: server.sql("SELECT count(*) FROM sys.sinks WHERE written > 0"), [[2]], "the tables")
            for name in "s", "v":
                becomes(lambda: postgres.rows(f"SELECT count(*) FROM {name}"), [str(n + 1)], "the sink of " + name)
        assert postgres.rows("SELECT memo, note FROM s ORDER BY id") == ["n0|", "n1|", "|", "|n3"]
        becomes(lambda: postgres.rows("SELECT note FROM v ORDER BY id"), ["t0", "t1", "t2", "t3"], "the view's column")
        verified = server.cli("sink", "verify", "s_out")
        assert verified.returncode == 7 and b"no difference was found" in verified.stderr, verified


def test_small_changes_a_limited_key_drops_no_column_that_a_hidden_view_reads():
    with Server(env=keys_variable()) as server:
        ops, admin = Client(server, "ops"), Client(server, "shop_admin")
        for name in "shop_s", "secret":
            ops.sql(f"CREATE STREAM {name} (k TEXT, n INTEGER, m INTEGER, unread TEXT)")
        ops.sql("CREATE MATERIALIZED VIEW shop_v AS SELECT k, count(*) AS n FROM shop_s GROUP BY k")
        ops.sql("CREATE VIEW shop_m AS SELECT k, m FROM shop_s")
        for source, column in ("shop_s", "n"), ("shop_m", "m"), ("shop_v", "n"):
            ops.sql(f"CREATE VIEW hidden_{source} AS SELECT a.{column} FROM {source} a JOIN secret b ON a.k = b.k")
        for change in "STREAM shop_s DROP n", "STREAM shop_s DROP M", "MATERIALIZED VIEW shop_v DROP COLUMN n":
            status, said = admin.attempt("ALTER " + change)[:2]
            assert status == 403 and "hidden" not in str(said), (change, said)
        admin.sql("ALTER STREAM shop_s DROP unread")
        assert ops.sql("SELECT * FROM hidden_shop_s") == []
