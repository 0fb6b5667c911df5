"""`weir definitions` and `weir apply`: a pipeline as one SQL file."""
import hashlib
import json
import os
import re
import tempfile

import pytest

from support.applying import applies, apply, definitions, edited, in_lower_case, matches_its_definitions, refuses
from support.databases import LogicalPostgres
from support.evolving import send
from support.harness import ROOT, Server, free_ports, wait_for
from support.sharded import Sharded
from support.targets import settings

# Readers come before what they read, so that the order is the plan's work.
SHOP = """
CREATE ALERT quiet AS SELECT n FROM overall WHERE n = 0 EVERY 1h;
CREATE VIEW large AS SELECT id, cents FROM orders WHERE cents > 100;
CREATE MATERIALIZED VIEW overall AS SELECT sum(n) AS n FROM hourly;
CREATE MATERIALIZED VIEW hourly AS  -- by the hour; and by country
  SELECT window_start, country, count(*) AS n FROM TUMBLE(sales, 1h) GROUP BY window_start, country;
CREATE STREAM sales AS SELECT o.id, o.ts, o.cents, c.country FROM orders o LEFT JOIN customers c ON c.id = o.customer;
CREATE TABLE customers (id INTEGER PRIMARY KEY, country TEXT NOT NULL, age INTEGER);
CREATE STREAM orders (
  id TEXT, customer INTEGER, cents INTEGER CHECK (cents >= 0), note TEXT, ts TIMESTAMP,
  EVENT TIME ts DELAY 1m, DEDUP KEY (id) WITHIN 1d
) RETAIN 30d MASK ('$.card' AS HASH);
"""


def open_shop(server):
    assert applies(server, SHOP) == ["create " + name for name in
                                     ("customers", "orders", "sales", "hourly", "overall", "large", "quiet")]
    server.sql("INSERT INTO customers VALUES (1, 'DE', 30), (2, 'FR', 40)")
    server.sql("INSERT INTO orders VALUES ('a', 1, 50, 'x', now()), ('b', 2, 500, 'y', now())")


def test_apply_creates_a_pipeline_once_and_a_dry_run_changes_nothing():
    with Server() as server:
        code, changes, _ = apply(server, SHOP, "--dry-run")
        assert code == 7 and len(changes) == 7 and definitions(server) == ""
        assert server.sql("SELECT count(*) FROM sys.audit WHERE action IN ('statement', 'plan')") == [[0]]
        open_shop(server)
        assert server.sql("SELECT n FROM overall") == [[2]]
        assert apply(server, SHOP, "--dry-run")[:2] == (0, [])
        reformatted = edited(SHOP, "SELECT", "select\n", "count(*)", "COUNT( * )", "CREATE STREAM orders",
                             'CREATE STREAM IF NOT EXISTS "orders"', " RETAIN 30d", "", "cents >= 0", "cents>=0")
        assert apply(server, reformatted, "--dry-run")[:2] == (0, [])
        table = server.cli("apply", "-", input=SHOP.encode()).stdout.decode()
        assert table.split()[:3] == ["name", "action", "statement"], table
        for wrong, says in (("CREATE STREAM a (x TEXT);\n\nCREATE STREAM b (x TXET)", "3 | CREATE STREAM b"),
                            ("CREATE STREAM a (x TEXT); DROP STREAM orders", "only CREATE statements"),
                            ("CREATE STREAM a (x TEXT); CREATE TABLE A (x TEXT PRIMARY KEY)", "defines A twice")):
            ran = server.cli("apply", "-", input=wrong.encode())
            assert ran.returncode == 1 and says in ran.stderr.decode(), ran
        assert server.cli("apply", "-", "--shard", "1", input=b"").returncode == 5
        assert os.listdir(os.path.join(server.data, "d", "shards", "0", "trials")) == []


def test_apply_orders_the_changes_of_columns_and_of_their_readers():
    with Server() as server:
        open_shop(server)
        script = edited(SHOP, "customer INTEGER,", "buyer INTEGER FROM '$.customer', coupon TEXT DEFAULT 'none',",
                        "o.customer", "o.buyer FROM NOW", "c.country FROM", "c.country, o.coupon FROM",
                        "count(*) AS n FROM", "count(*) AS n, max(coupon) AS coupon FROM",
                        "note TEXT", "note TEXT DEFAULT 'z'",
                        "age INTEGER", "years REAL FROM '$.age'", "RETAIN 30d", "RETAIN 60d", "EVERY 1h", "EVERY 2h")
        assert applies(server, script) == [
            "ALTER TABLE customers RENAME COLUMN age TO years", "ALTER TABLE customers ALTER COLUMN years TYPE REAL",
            "ALTER STREAM orders RENAME COLUMN customer TO buyer",
            "ALTER STREAM orders ADD COLUMN coupon TEXT DEFAULT ('none')",
            "ALTER STREAM orders ALTER COLUMN note SET DEFAULT ('z')", "ALTER STREAM orders SET RETAIN 60d",
            "alter sales", "ALTER MATERIALIZED VIEW hourly ADD COLUMN coupon AS max(coupon)", "alter quiet"]
        server.post("orders", '{"id":"c","customer":1,"cents":1,"coupon":"vip","ts":"2026-01-01T00:00:00Z"}')
        assert server.sql("SELECT n, (SELECT max(coupon) FROM hourly) FROM overall") == [[3, "vip"]]
        assert server.sql("SELECT years FROM customers ORDER BY id") == [[30.0], [40.0]]

        # Two columns change places, and a column goes once its reader has stopped reading it.
        server.sql("CREATE STREAM pair (a TEXT, b TEXT, c TEXT)")
        server.sql("CREATE MATERIALIZED VIEW pairs AS SELECT c, count(*) AS n FROM pair GROUP BY c")
        server.post("pair", '{"a":"1","b":"2","c":"3"}')
        pair = ("CREATE STREAM pair (a TEXT FROM '$.b', b TEXT FROM '$.a');"
                "CREATE MATERIALIZED VIEW pairs AS SELECT a, count(*) AS n FROM pair GROUP BY a")
        assert applies(server, pair, "--allow-drop", "pair")[2:] == ["rebuild pairs", "ALTER STREAM pair DROP COLUMN c"]
        assert server.sql("SELECT a, b FROM pair") == [["2", "1"]] and server.sql("SELECT * FROM pairs") == [["2", 1]]
        matches_its_definitions(server)


def test_apply_widens_a_type_under_flows_and_changes_a_dedup_key():
    with Server() as server:
        script = ("CREATE STREAM pay (id TEXT, shop TEXT, amount INTEGER, DEDUP KEY (id) WITHIN 1d) RETAIN 7d;"
                  "CREATE STREAM paid AS SELECT shop, amount FROM pay;"
                  "CREATE MATERIALIZED VIEW sums AS SELECT shop, sum(amount) AS amount FROM paid GROUP BY shop;")
        applies(server, script)
        server.post("pay", '{"id":"1","shop":"a","amount":2}')
        script = edited(script, "amount INTEGER", "amount REAL CHECK (amount > 0)",
                        "KEY (id) WITHIN 1d) RETAIN 7d",
                        "KEY (shop, id) WITHIN 2d) RETAIN 9d MASK ('$.card' AS NULL)")
        assert applies(server, script) == [
            "ALTER STREAM pay ALTER COLUMN amount TYPE REAL, ALTER COLUMN amount SET CHECK (amount > 0)",
            "ALTER STREAM pay SET RETAIN 9d", "ALTER STREAM pay SET DEDUP KEY (shop, id) WITHIN 2d",
            "ALTER STREAM pay SET MASK ('$.card' AS NULL)"]
        again = '{"id":"1","shop":"a","amount":2}\n{"id":"1","shop":"b","amount":0.5}'
        wait_for(lambda: server.post("pay", again)[0] == 200, "the new ids")
        assert server.sql("SELECT * FROM sums ORDER BY shop") == [["a", 2.0], ["b", 0.5]]


def test_apply_loses_something_only_in_the_objects_that_are_named():
    with Server() as server:
        open_shop(server)
        for old, new, why in (("note TEXT, ", "", "column note would be dropped"),
                              ("note TEXT", "remark TEXT", "give the new column FROM '$.note'"),
                              ("RETAIN 30d", "RETAIN 7d", "RETAIN would become shorter"),
                              ("RETAIN 30d", "RETAIN 30d MAX 1GB", "MAX would become"),
                              (" MASK ('$.card' AS HASH)", "", "MASK of $.card")):
            refuses(server, edited(SHOP, old, new, "EVERY 1h", "EVERY 2h"), "orders", why, "--allow-drop", "sales")
        smaller = edited(SHOP, "note TEXT, ", "", "RETAIN 30d", "RETAIN 7d")
        assert applies(server, smaller, "--allow-drop", "orders") == [
            "ALTER STREAM orders SET RETAIN 7d", "ALTER STREAM orders DROP COLUMN note"]

        server.sql("CREATE STREAM other (x TEXT)")
        sources = edited(SHOP[SHOP.index("CREATE STREAM sales"):], "note TEXT, ", "", " RETAIN 30d", "")
        code, changes, steps = apply(server, sources)
        assert (code, changes) == (0, [])
        unlisted = {step["name"] for step in steps if step["action"] == "unlisted"}
        assert unlisted == {"hourly", "overall", "large", "quiet"}
        said = server.cli("apply", "-", input=sources.encode()).stderr.decode()
        assert set(re.search(r"not in the file: (.*)\. To drop one", said)[1].split(", ")) == unlisted
        refuses(server, sources, "overall", "it is read by quiet", "--allow-drop", "overall")
        refuses(server, sources, "other", "never drops a stream", "--allow-drop", "other")
        assert applies(server, sources, "--allow-drop", "hourly,overall", "--allow-drop", "quiet,long_gone") == [
            "DROP ALERT quiet", "DROP MATERIALIZED VIEW overall", "DROP MATERIALIZED VIEW hourly"]
        assert server.sql("SELECT id FROM large") == [["b"]]


@pytest.mark.costly
def test_apply_refuses_what_the_statements_would_refuse_and_sends_nothing():
    with tempfile.TemporaryDirectory() as folder, Server(env=settings(folder, lake=f"file://{folder}/lake")) as server:
        open_shop(server)
        script = SHOP + "CREATE SINK history FROM sales INTO lake('sales') FORMAT NDJSON FROM NOW;"
        assert applies(server, script) == ["create history"]
        assert applies(server, edited(script, " FROM NOW;", " EVERY 1m;")) == []
        for old, new, name, why in (
                ("lake('sales')", "lake('other')", "history", "lose its position"),
                ("SINK history FROM sales INTO lake", "SINK later FROM sales INTO pond", "later", "pond"),
                ("EVENT TIME ts DELAY 1m, ", "", "orders", "EVENT TIME must remain ts"),
                (", DEDUP KEY (id) WITHIN 1d", "", "orders", "cannot be removed"),
                ("note TEXT", "note TEXT NOT NULL", "orders", "SET NOT NULL is not supported"),
                ("cents INTEGER CHECK (cents >= 0)", "cents BLOB", "orders", "do not fit BLOB"),
                ("age INTEGER", "age BOOLEAN", "customers", "can only become TEXT"),
                ("count(*) AS n FROM", "count(id) AS m FROM", "hourly", "overall"),
                ("SELECT id, cents FROM orders", "SELECT id, euros FROM orders", "large", "euros"),
                ("sum(n) AS n FROM", "sum(n) AS total FROM", "quiet", "no longer work"),
                ("EVERY 1h", "EVERY 1h TO nobody", "quiet", "nobody"),
                ("MATERIALIZED VIEW overall", "VIEW overall", "overall", "the server has a view"),
                ("GROUP BY window_start, country;", "GROUP BY window_start, country FROM NOW;", "hourly", "FROM NOW")):
            refuses(server, edited(script, old, new) + "CREATE STREAM fresh (x TEXT)", name, why)
        refuses(server, edited(script, "cents INTEGER CHECK (cents >= 0)", "cents BLOB"), "orders", "sales",
                "--allow-drop", "orders")


@pytest.mark.hurried
def test_apply_keeps_the_history_of_a_view_if_the_file_says_so():
    with Server() as server:
        script = ("CREATE STREAM hits (ts TIMESTAMP, ms INTEGER, EVENT TIME ts) PARTITIONS 1 RETAIN 1s;"
                  "CREATE MATERIALIZED VIEW hours AS"
                  " SELECT window_start, count(*) AS n FROM TUMBLE(hits, 1h) GROUP BY 1")
        applies(server, script)
        send(server, "hits", {"ts": "2026-01-01T00:00:00Z", "ms": 3})
        wait_for(lambda: server.sql("SELECT count(*) FROM hits") == [[0]], "the event to expire")
        script = edited(script, "RETAIN 1s", "RETAIN 1d")
        applies(server, script)
        server.post("hits", '{"ts":"2026-01-02T00:00:00Z","ms":4}')
        script = edited(script, "AS n FROM", "AS n, sum(ms) AS ms FROM", "GROUP BY", "WHERE ms > 0 GROUP BY")
        refuses(server, script, "hours", "KEEP HISTORY")
        assert applies(server, script + " KEEP HISTORY") == ["rebuild hours"]
        assert server.sql("SELECT n, ms FROM hours ORDER BY window_start") == [[1, None], [1, 4]]
        assert applies(server, script) == []


def test_apply_rebuilds_from_compacted_events_only_if_the_file_says_so():
    with Server() as server:
        script = ("CREATE STREAM stock (item TEXT, n INTEGER) PARTITIONS 1 BY item WITH ('cleanup.policy' = 'compact');"
                  "CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM stock")
        applies(server, edited(script, " WITH ('cleanup.policy' = 'compact')", ""))
        refuses(server, script, "stock", "compaction would remove")
        applies(server, script, "--allow-drop", "stock")
        server.post("stock", '{"item":"a","n":9}\n{"item":"a","n":1}')
        server.sql("ALTER STREAM stock COMPACT")
        wait_for(lambda: server.sql("SELECT count(*) FROM stock") == [[1]], "the compaction")
        script = edited(script, "AS n FROM", "AS n, count(*) AS events FROM")
        refuses(server, script, "total", "ALLOW PARTIAL")
        refuses(server, script + " WHERE n > 0", "total", "FROM RETAINED")
        assert applies(server, script + " FROM RETAINED") == ["rebuild total"]
        assert server.sql("SELECT * FROM total") == [[1, 1]]
        assert applies(server, edited(script, " WITH ('cleanup.policy' = 'compact')", "")) == [
            "ALTER STREAM stock SET ('cleanup.policy' = DEFAULT), SET RETAIN FOREVER, SET MAX NONE"]


EVERY_KIND = r"""
CREATE STREAM "odd-name" (
  "select" UUID, price DECIMAL(12, 2) DEFAULT 1.5, plain DECIMAL, at TIMESTAMP(6), exact BOOLEAN DEFAULT TRUE,
  day TIMESTAMP FORMAT '%d.%m.%Y' ZONE 'Europe/Berlin', share REAL FORMAT 'percent', born DATE DEFAULT '2020-01-02',
  n INTEGER NOT NULL DEFAULT (1 + 1) CHECK (n BETWEEN 0 AND 9 OR lower(tag) IN ('a;b', 'it''s')),
  tag TEXT FROM '$.x[0]."a b"', took INTEGER FROM '$.message' MATCH 'it''s (\d+)',
  trace TEXT FROM HEADER 'trace', payload JSON FROM '$', EVENT TIME day MAX FUTURE 2d IDLE AFTER 1m CLOCKS UNTRUSTED
) PARTITIONS 2 BY tag RETAIN FOREVER MAX 5GB ON ERROR REJECT;
CREATE STREAM topic (k TEXT FROM KEY, v INTEGER) ON ERROR KEEP
  WITH ('cleanup.policy' = 'compact', 'segment.ms' = '5000');
CREATE TABLE latest PROTECTED FROM TOPIC topic;
CREATE TABLE rates (a TEXT, b INTEGER, rate REAL NOT NULL CHECK (rate > 0), PRIMARY KEY (a, b));
CREATE STREAM copy AS SELECT * FROM "odd-name" WHERE n > 0 RETAIN 2d;
CREATE STREAM united AS SELECT tag, userId FROM "odd-name" UNION ALL SELECT k, NULL FROM topic FROM NOW;
CREATE STREAM steps AS SELECT tag, lag(n) OVER (PARTITION BY tag ORDER BY day) AS before FROM "odd-name" LATENESS 1s;
CREATE TABLE tags AS SELECT tag, price FROM "odd-name" PRIMARY KEY (tag) DELETE WHEN n = 0;
CREATE MATERIALIZED VIEW weeks AS SELECT window_start, userId, sum(price), count(*) FILTER (WHERE exact) / 2 AS half
  FROM TUMBLE("odd-name", 7d) ZONE 'Asia/Tokyo' GROUP BY 1, 2 HAVING count(*) > 1 LATENESS 1d KEEP 90d EMIT FINAL;
CREATE MATERIALIZED VIEW visits AS SELECT window_start, tag, count(*) AS n FROM SESSION(copy, 5m) GROUP BY 1, 2;
CREATE MATERIALIZED VIEW joined AS SELECT t.tag, r.b, r.rate * l.v AS x FROM rates r JOIN tags t ON t.tag = r.a
  JOIN latest l ON l.key_bytes = CAST(t.tag AS BLOB);
CREATE MATERIALIZED VIEW best AS SELECT tag, price FROM tags ORDER BY price DESC LIMIT 3;
CREATE MATERIALIZED VIEW minutes AS SELECT window_start, count(*) AS n FROM TUMBLE(copy, 1m) GROUP BY 1 KEEP 1d;
CREATE MATERIALIZED VIEW days AS SELECT date_trunc('day', window_start) AS day, sum(n) AS n FROM minutes
  GROUP BY 1 KEEP 90d;
CREATE MATERIALIZED VIEW reordered AS SELECT r.b, t.price FROM tags t, rates r WHERE t.tag = r.a;
CREATE VIEW named (x, y) AS SELECT tag, price FROM best;
CREATE VIEW over_named AS SELECT x FROM named;
CREATE ALERT dead AS SELECT * FROM topic_dead_letters EVERY 1h FOR 2h;
CREATE ALERT dear AS SELECT tag AS "the tag", price FROM best WHERE price > 9 EACH ("the tag", price) EVERY 1h;
"""


@pytest.mark.costly
def test_definitions_of_every_kind_change_nothing_and_make_an_equal_server():
    with Server() as server, Server() as other:
        code, changes, _ = apply(server, EVERY_KIND)
        assert code == 0 and not any("sampled" in note for step in changes for note in step["notes"]), changes
        assert applies(server, EVERY_KIND) == []
        other_member = edited(EVERY_KIND, "window_start, userId", "window_start, userid AS userId")
        assert applies(server, other_member) == ["rebuild weeks"]
        longer = edited(other_member, "GROUP BY 1 KEEP 90d", "GROUP BY 1 KEEP FOREVER")
        assert applies(server, longer) == ["rebuild days"]
        assert applies(server, edited(longer, 'EACH ("the tag", price)', 'EACH ("the tag")')) == ["alter dear"]
        server.sql("ALTER STREAM united SET DELAY 3m")
        server.sql('ALTER STREAM "odd-name" ADD COLUMN more TEXT')
        server.sql("ALTER TABLE rates RENAME COLUMN rate TO factor")
        server.post("undeclared", '{"hello":"world"}')
        wait_for(lambda: server.sql("SELECT 1 FROM sys.fields WHERE stream = 'undeclared'"), "the fields")
        fields = "CREATE VIEW fields AS FIELDS OF undeclared"
        assert applies(server, fields) == ["create fields"] and applies(server, fields) == []
        script = matches_its_definitions(server)
        ran = other.cli("sql", "-f", "-", input=script.encode())
        assert ran.returncode == 0, ran
        assert definitions(other) == script


def test_apply_goes_on_after_a_rename_under_a_derived_stream_with_a_star():
    script = """CREATE STREAM s (k TEXT, n INTEGER) PARTITIONS 1;
                CREATE STREAM big AS SELECT * FROM s WHERE n > 1;
                CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM big;"""
    with Server() as server, Server() as other:
        applies(server, script)
        script = edited(script, "n INTEGER", "amount INTEGER FROM '$.n'", "n > 1", "amount > 1")
        assert applies(server, script) == ["ALTER STREAM s RENAME COLUMN n TO amount"]
        applies(other, matches_its_definitions(server))
        assert definitions(other) == definitions(server)
        script = edited(script, "'$.n'", "'$.n', z TEXT")
        assert applies(server, script) == ["ALTER STREAM s ADD COLUMN z TEXT", "alter big"]
        script = edited(script, "amount > 1", "amount > 2")
        assert applies(server, script) == ["alter big"] and applies(server, script) == []
        server.post("s", '{"k":"a","n":2,"z":"x"}\n{"k":"b","n":3,"z":"y"}')
        assert server.sql("SELECT k, big.n, z, total.n FROM big, total") == [["b", 3, "y", 3]]
        refuses(server, edited(script, "z TEXT", "z TEXT, n TEXT FROM '$.other'"), "big", "two columns called n")
        refuses(server, edited(script, "SELECT *", "SELECT k"), "big", "Create another stream")


def test_apply_warns_of_a_star_that_lacks_a_column_and_or_replace_adds_it():
    view = "MATERIALIZED VIEW v AS SELECT * FROM t"
    script = f"CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE {view};"
    with Server() as server:
        applies(server, script + "CREATE MATERIALIZED VIEW w AS SELECT count(*) AS n FROM v")
        server.sql("INSERT INTO t VALUES (1)")
        script = edited(script, "KEY)", "KEY, b INTEGER DEFAULT 3)")

        def notes():
            return [note for step in apply(server, script)[2] if step["name"] == "v" for note in step["notes"]]
        assert "added later" in notes()[0] and server.sql("SELECT * FROM v") == [[1]]
        server.sql("CREATE OR REPLACE " + view)
        wait_for(lambda: server.sql("SELECT * FROM v, w") == [[1, 3, 1]], "the new column")
        changes = server.sql("SELECT count(*) FROM sys.changes")
        server.sql("CREATE OR REPLACE " + view)
        assert notes() == [] and server.sql("SELECT count(*) FROM sys.changes") == changes


def test_apply_by_hand_shows_the_warnings_of_a_change_in_every_format():
    with Server() as server:
        server.sql("CREATE STREAM s (k TEXT, n INTEGER)")
        server.post("s", '{"k":"a"}')
        for n, form in enumerate(("table", "csv", "ndjson")):
            ran = server.cli("sql", f"ALTER STREAM s ADD COLUMN n{n} INTEGER FROM '$.k'", "-o", form)
            assert ran.returncode == 0 and b"cannot read some stored values" in ran.stderr, ran


def test_apply_keeps_the_columns_that_a_schema_has_added():
    with Server() as server:
        schema = {"type": "record", "name": "r",
                  "fields": [{"name": "a", "type": "long"}, {"name": "b", "type": "string"}]}
        assert server.request("POST", "/registry/subjects/t-value/versions", json.dumps({"schema": json.dumps(schema)}),
                              {"Content-Type": "application/json"})[0] == 200
        script = ("CREATE STREAM t (k TEXT FROM KEY, own TEXT) ON ERROR KEEP;"
                  "CREATE MATERIALIZED VIEW v AS SELECT b, sum(a) AS a FROM t GROUP BY b")
        assert applies(server, script) == ["create t", "create v"]
        script = edited(script, ", own TEXT", "")
        assert applies(server, script, "--allow-drop", "t") == ["ALTER STREAM t DROP COLUMN own"]
        assert [row[0] for row in server.sql("DESCRIBE t")][:3] == ["k", "a", "b"]


@pytest.mark.costly
def test_apply_takes_the_examples_and_leaves_mirrors_to_their_source():
    with LogicalPostgres() as postgres, tempfile.TemporaryDirectory() as folder:
        postgres.rows("CREATE TABLE customers (id int PRIMARY KEY, country text);"
                      "INSERT INTO customers VALUES (1, 'DE');"
                      "CREATE TABLE countries (code text PRIMARY KEY, region text);"
                      "CREATE SCHEMA crm; CREATE TABLE crm.leads (id int PRIMARY KEY)")
        nowhere = f"127.0.0.1:{free_ports(1)[0]}"  # the sinks and the alert have nothing to send
        urls = {"postgres": postgres.url, "lake": f"file://{folder}/lake", "mongodb": f"mongodb://{nowhere}/shop",
                "redis": f"redis://{nowhere}", "ops": f"http://{nowhere}/hook"}
        with Server(env=settings(folder, **urls)) as server:
            examples = os.path.join(ROOT, "examples")
            assert server.cli("schema", "register", "orders-value", examples + "/pipeline/order.avsc").returncode == 0
            script = "".join(open(f"{examples}/{name}").read() for name in ("access.sql", "pipeline/shop.sql"))
            script += ("CREATE SOURCE crm FROM postgres('crm.*') PREFIX crm_;"
                       "CREATE MATERIALIZED VIEW leads AS SELECT count(*) AS n FROM crm_leads;")
            code, changes, _ = apply(server, script, "--dry-run")
            assert code == 7, changes
            assert postgres.table("SELECT 1 FROM pg_replication_slots UNION SELECT 1 FROM pg_publication") == []
            applies(server, script)
            wait_for(lambda: server.sql("SELECT country FROM customers") == [["DE"]], "the mirror")
            assert applies(server, script) == []
            assert "CREATE TABLE" not in matches_its_definitions(server)
            # The trial of a DROP SOURCE must not reach PostgreSQL.
            lone = "CREATE TABLE visits (id INTEGER PRIMARY KEY);"
            postgres.rows("CREATE TABLE visits (id int PRIMARY KEY); INSERT INTO visits VALUES (1)")
            applies(server, lone + "CREATE SOURCE visits_cdc FROM postgres('public.visits') INTO visits")
            wait_for(lambda: server.sql("SELECT id FROM visits") == [[1]], "the copy")
            assert apply(server, lone, "--dry-run", "--allow-drop", "visits_cdc")[0] == 7
            assert postgres.table("SELECT 1 FROM pg_publication_tables WHERE tablename = 'visits'") == [[1]]
            refuses(server, script + "CREATE TABLE crm_leads (id INTEGER PRIMARY KEY)", "crm_leads", "crm has created")


@pytest.mark.costly
def test_definitions_carry_the_mask_and_customers_of_a_mirror_that_a_source_has_created():
    with LogicalPostgres() as postgres, tempfile.TemporaryDirectory() as folder:
        postgres.rows("CREATE TABLE people (id int PRIMARY KEY, org int, email text);"
                      "INSERT INTO people VALUES (1, 7, 'a@example.org'); CREATE TABLE plain (id int PRIMARY KEY)")
        env = settings(folder, postgres=postgres.url)
        with Server(env=env) as server, Server(env=env) as fresh:
            server.sql("CREATE SOURCE shop FROM postgres('public.*')")
            wait_for(lambda: server.sql("SELECT id FROM people") == [[1]], "the copy")
            older = definitions(server)
            server.sql("ALTER TABLE people SET MASK ('$.email' AS NULL)")
            server.sql("ALTER TABLE people SET PER CUSTOMER (org) KEY UNIQUE ACROSS CUSTOMERS")
            script = matches_its_definitions(server)
            assert script.count("CREATE TABLE") == 1 and applies(server, older) == []
            assert [step["notes"] for step in apply(server, script)[2]] == [[], []]
            assert applies(fresh, script, "--careful") == ["create people", "create shop"]
            wait_for(lambda: fresh.sql("SELECT id, email FROM people") == [[1, None]], "the masked copy")
            assert "PER CUSTOMER (org)" in script and definitions(fresh) == script

            refuses(server, edited(script, "AS NULL", "AS HASH"), "people", "would be removed or weakened")
            stricter = edited(script, "AS NULL", "AS NULL, '$.phone' AS NULL")
            assert applies(server, stricter) == ["ALTER TABLE people SET MASK ('$.email' AS NULL, '$.phone' AS NULL)"]
            postgres.rows("ALTER TABLE people ADD city text; INSERT INTO people VALUES (2, 7, 'b@example.org', 'Ulm')")
            for one in server, fresh:
                wait_for(lambda one=one: one.sql("SELECT 1 FROM sys.source_tables WHERE state = 'stopped'"), "the stop")
                one.sql("ALTER TABLE people ADD COLUMN city TEXT")
                one.sql("RESUME SOURCE shop")
                wait_for(lambda one=one: one.sql("SELECT * FROM people WHERE id = 2") == [[2, 7, None, "Ulm"]], "city")
            code, changes, steps = apply(server, stricter)
            assert (code, changes) == (0, []) and "are not applied" in steps[0]["notes"][0], steps

            assert server.cli("definitions").stderr == b""
            postgres.rows("ALTER TABLE people RENAME TO persons; INSERT INTO persons (id) VALUES (3)")
            wait_for(lambda: b"rename people to persons" in server.cli("definitions").stderr, "the warning")
            assert "-- Warning: people mirrors" in definitions(server) and applies(server, definitions(server)) == []


def test_apply_needs_an_unlimited_admin():
    keys = ",".join(f"{name}:{role}:{hashlib.sha256(name.encode()).hexdigest()}{scope}"
                    for name, role, scope in (("boss", "admin", ""), ("team", "admin", ":a*"), ("look", "reader", "")))
    with Server(env={"WEIR_AUTH_KEYS": keys}) as server:
        def code(key, *words):
            return server.cli(*words, "--api-key", key, input=b"CREATE STREAM a (x TEXT)").returncode

        assert [code(key, "apply", "-") for key in ("team", "look", "boss")] == [4, 4, 0]
        assert [code(key, "definitions") for key in ("team", "look", "boss")] == [4, 0, 0]


def test_apply_describes_one_shard_through_any_node():
    with Sharded() as cluster:
        cluster.start()
        first, second = cluster.nodes
        flows = SHOP[SHOP.index("CREATE MATERIALIZED VIEW overall"):]
        applies(first, flows, "--shard", "1")
        assert first.sql("SELECT DISTINCT shard FROM sys.streams") == [[1]]
        assert applies(second, flows, "--shard", "1") == [] and definitions(second) == ""
        assert applies(first, definitions(first, "--shard", "1"), "--shard", "1") == []
        refuses(second, flows, "orders", "belongs to shard 1")
        view = "CREATE VIEW large AS SELECT id FROM orders"
        refuses(first, view, "large", "belongs to shard 0", "--shard", "1")
        assert applies(second, view) == ["create large"]


def test_keep_history_accepts_a_group_by_that_was_only_reformatted():
    view = "MATERIALIZED VIEW v AS SELECT window_start, {} AS k, count(*) AS n FROM TUMBLE(s, 1h) GROUP BY 1, 2"
    with Server() as server:
        server.sql("CREATE STREAM s (a INTEGER, b INTEGER)")
        server.sql("CREATE " + view.format("a - b - 1"))
        status, _, answer = server.sql_answer(f"CREATE OR REPLACE {view.format('a - (b - 1)')} KEEP HISTORY")
        assert status == 409 and b"the same GROUP BY" in answer, answer
        server.sql(f"CREATE OR REPLACE {view.format('(a - b) - 1')} KEEP HISTORY")


def test_apply_finds_nothing_to_do_after_an_sql_formatter():
    script = SHOP + EVERY_KIND + """
        CREATE MATERIALIZED VIEW live AS SELECT note, sum(CAST(cents AS REAL)), count(*) AS n FROM orders
          WHERE cents > 0 AND note IS NOT NULL AND extract(YEAR FROM ts) > 2000 GROUP BY note FROM NOW;
        CREATE MATERIALIZED VIEW ranked AS SELECT id, rank() OVER (ORDER BY age NULLS LAST ROWS UNBOUNDED PRECEDING)
          AS place, TRUE AS known FROM customers;"""
    with Server() as server:
        applies(server, script)
        server.sql("INSERT INTO orders VALUES ('a', 1, 50, 'x', now())")
        formatted = edited(script, "sum(CAST(cents AS REAL))", 'SUM( "cents"::float8 /* all */ )',
                           "count(*) AS n", "COUNT(*) n", "cents > 0 AND note IS NOT NULL",
                           "((cents > 0) AND (note IS NOT NULL))", "LEFT JOIN customers c",
                           'LEFT OUTER JOIN "customers" AS c', "r.rate * l.v AS x", "(r.rate * l.v) x",
                           "WHEN n = 0", "WHEN (n == 0)", "(cents >= 0)", "((cents) >= 0)", "SELECT x FROM named",
                           "(SELECT x AS x FROM named)", "SELECT window_start, tag,", "(SELECT window_start, tag,",
                           "5m) GROUP BY 1, 2", "5m) GROUP BY 1, 2)")
        for same in (in_lower_case(script), formatted):
            assert apply(server, same, "--dry-run")[:2] == (0, [])
        changed = edited(formatted, ") AND (note", ") OR (note", "NULLS LAST", "NULLS FIRST", "n > 0", "n >= 0")
        changes = apply(server, changed, "--dry-run")[1]
        assert {step["name"]: step["action"] for step in changes} == {
            "live": "refused", "ranked": "rebuild", "copy": "alter"}, changes


def test_apply_finds_nothing_to_do_after_a_formatter_has_rewritten_conditions():
    script = SHOP + """
        CREATE STREAM paid (id TEXT, ts TIMESTAMP, EVENT TIME ts);
        CREATE STREAM j AS SELECT o.id FROM orders o JOIN paid p
          ON p.id = o.id AND p.ts >= o.ts AND p.ts <= o.ts + interval '1' hour LATENESS 1m;
        CREATE MATERIALIZED VIEW joined AS SELECT c.country, count(*) AS n
          FROM orders o JOIN customers FOR SYSTEM_TIME AS OF PROCTIME() c ON c.id = o.customer GROUP BY c.country;
        CREATE MATERIALIZED VIEW live AS SELECT sum(ifnull(cents, 0)) AS n FROM orders
          WHERE note NOT IN ('x') AND id IS NOT NULL AND id NOT LIKE 't%' AND cents != 7 FROM NOW;"""
    with Server() as server:
        applies(server, script)
        server.sql("INSERT INTO orders VALUES ('a', 1, 50, 'y', now())")
        formatted = edited(script, "c.id = o.customer", "o.customer = c.id", "p.ts >= o.ts", "o.ts <= p.ts",
                           "ifnull", "COALESCE", "note NOT IN", "NOT note IN", "id IS NOT NULL", "NOT id IS NULL",
                           "id NOT LIKE", "NOT id LIKE", "!=", "<>")
        for hour in ("interval '1 hour'", "1h"):
            assert apply(server, edited(formatted, "interval '1' hour", hour), "--dry-run")[:2] == (0, [])
        refuses(server, edited(formatted, "interval '1' hour", "2h"), "j", "add REBUILD")
        refuses(server, edited(formatted, "NOT note IN", "note IN"), "live", "FROM NOW")


def test_apply_counts_the_sides_of_a_comparison_if_a_plain_view_has_a_collation():
    script = """CREATE TABLE t (a TEXT PRIMARY KEY, b TEXT);
        CREATE VIEW loose AS SELECT a COLLATE NOCASE AS a, b FROM t;
        CREATE VIEW pairs AS SELECT count(*) AS n FROM loose WHERE a = b"""
    with Server() as server:
        applies(server, script)
        server.sql("INSERT INTO t VALUES ('x', 'X')")
        assert server.sql("SELECT n FROM pairs") == [[1]]
        assert applies(server, edited(script, "a = b", "b = a")) == ["alter pairs"]
        assert server.sql("SELECT n FROM pairs") == [[0]]


def test_apply_says_when_a_formatter_has_changed_the_case_of_a_column():
    script = """CREATE STREAM s (k TEXT, n INTEGER); CREATE STREAM ds AS SELECT n AS size FROM s;
        CREATE TABLE dt AS SELECT k, n AS depth FROM s PRIMARY KEY (k)"""
    with Server() as server:
        applies(server, script)
        refuses(server, edited(script, "size", "SIZE"), "ds", "size is now written SIZE, and the case of")
        refuses(server, edited(script, "depth", "DEPTH"), "dt", 'Write AS "depth" with the quotes')
        assert applies(server, edited(script, "size", '"size"', "depth", '"depth"')) == []


def test_apply_ignores_the_qualifier_that_a_formatter_adds_for_the_only_source():
    script = """CREATE STREAM s (a TEXT, n INTEGER, doc JSON); CREATE STREAM loose (payload JSON FROM '$');
        CREATE MATERIALIZED VIEW m AS SELECT s.a, count(*) n, sum(s.doc ->> 'x') AS x FROM s
          GROUP BY s.a HAVING max(s.n) > 0;
        CREATE MATERIALIZED VIEW members AS SELECT loose.geo.k AS k, count(*) n FROM loose GROUP BY 1;
        CREATE MATERIALIZED VIEW above AS SELECT m.a, sum(m.n) AS n FROM m WHERE m.n > 0 GROUP BY m.a;
        CREATE STREAM d AS SELECT s.a FROM s WHERE s.n > 1"""
    bare = re.sub(r"\b(s|m|loose)\.", "", script)
    for first, second in ((script, bare), (bare, script)):
        with Server() as server:
            applies(server, first)
            server.post("s", '{"a":"x","n":2,"doc":{"x":5}}')
            server.post("loose", '{"geo":{"k":"y"}}')
            server.stop()
            server.start()
            wait_for(lambda: server.sql("SELECT a, n, x FROM m") == [["x", 1, 5]], "the view")
            wait_for(lambda: server.sql("SELECT k, n FROM members") == [["y", 1]], "the view of members")
            assert applies(server, second) == []
            matches_its_definitions(server)
            assert applies(server, edited(script, " AS x FROM", " AS x, min(s.n) AS least FROM"))[0].startswith(
                "ALTER MATERIALIZED VIEW m ADD COLUMN least")


def test_the_plan_says_that_a_view_would_read_another_stream():
    script = "CREATE STREAM visits (url TEXT); CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM visits"
    with Server() as server:
        applies(server, script)
        _, changes, _ = apply(server, script.replace("visits", "hits"), "--dry-run")
        assert [step["action"] for step in changes] == ["create", "rebuild"]
        assert changes[1]["notice"].endswith("because it now reads hits instead of visits")
