"""DECIMAL is exact in every engine and output, and its held text never shows. Join keys and parameters convert as in a
query."""
import json
import os
import random
import re
import tempfile
from decimal import Decimal

import pytest

from support.databases import Postgres
from support.decimals import (HELD, answer_to, are_alike, calls_of_all_functions, comes_to, refusal, send, shown,
                              stored_part_of_tail, wait_for_column_files)
from support.disks import diagnosis
from support.harness import FORMAT, Server, wait_for
from support.postgres import PostgresServer, connect
from support.released import WITH_DELETIONS, unpack
from support.sharded import Sharded
from support.targets import PostgresTarget, becomes, settings

LONG = "12345678901234567890.123456789012345678"
NEXT = "12345678901234567890.123456789012345679"
TIME_FROM_ID = "ts TIMESTAMP FORMAT '%s' FROM '$.id', EVENT TIME ts"


# -- Generated expressions --

COLUMNS = {"a": (12, 2), "b": (38, 18), "c": (18, 0), "e": (6, 4)}
DECLARED = "id INTEGER, g INTEGER, n INTEGER, " + ", ".join(f"{c} DECIMAL{digits}" for c, digits in COLUMNS.items())


def random_decimal(rnd, precision, scale):
    if rnd.random() < 0.1:
        return rnd.choice(["null", "0", "1", "-0.5", "0.5"])
    whole = rnd.randrange(10 ** rnd.randint(0, precision - scale) - 1 or 1)
    return f"{rnd.choice(['', '-'])}{whole}.{rnd.randrange(10 ** (scale + 1)):0{scale + 1}}"  # one place too many


def random_expression(rnd, depth):
    """Returns a DECIMAL that is computed without a division."""
    if depth == 0:
        return rnd.choice(list(COLUMNS))

    def exact():
        return random_expression(rnd, rnd.randrange(depth))

    def other():
        return exact() if rnd.random() < 0.6 else rnd.choice(["n", "3", "0.1", "1.50", "(0.06 + 0.01)", LONG])

    def condition():
        return rnd.choice([lambda: f"{exact()} {rnd.choice(['<', '<=', '=', '<>', '>'])} {other()}",
                           lambda: f"{exact()} BETWEEN -0.5 AND {other()}", lambda: f"{exact()} IN (0, 0.5, {other()})",
                           lambda: f"{exact()} IS NULL"])()

    return rnd.choice([
        lambda: f"({exact()} {rnd.choice('+-*')} {other()})",
        lambda: f"({other()} {rnd.choice('+-*')} {exact()})",
        lambda: f"({exact()} - {other()} + {other()})",
        lambda: f"(n * 0.1 * {exact()})",
        lambda: f"({exact()} % nullif({exact()}, 0))",
        lambda: f"(- {exact()})",
        lambda: f"{rnd.choice(['abs', 'floor', 'ceil', 'round', 'trunc'])}({exact()})",
        lambda: f"{rnd.choice(['round', 'trunc'])}({exact()}, {rnd.randint(-2, 5)})",
        lambda: f"{rnd.choice(['coalesce', 'least', 'greatest'])}({exact()}, {other()})",
        lambda: f"CASE WHEN {condition()} THEN {exact()} ELSE {other()} END",
        lambda: f"CAST({exact()} AS DECIMAL)",
    ])()


def test_decimal_expressions_equal_postgres_in_queries_scans_views_and_derived_streams():
    rnd = random.Random(int(os.environ.get("SEED", 1)))
    rows = [[str(i), str(i % 5), str(rnd.randint(-9, 9)), *(random_decimal(rnd, *d) for d in COLUMNS.values())]
            for i in range(60)]
    events = ["{" + ",".join(f'"{c}":{x}' for c, x in zip(["id", "g", "n", *COLUMNS], row)) + "}" for row in rows]
    values = [random_expression(rnd, 3) for _ in range(24)]
    # PostgreSQL gives a quotient at least 16 digits, and as many places as the dividend has.
    values += [f"round(({random_expression(rnd, 1)} + 0.{'0' * 20}) / nullif({c}, 0), 6)" for c in COLUMNS]
    items = ", ".join(f"{value} AS x{i}" for i, value in enumerate(values))
    kinds = ["sum({})", "min({})", "max({})", "count(DISTINCT {})", "sum({}) FILTER (WHERE a > 0.5)"]
    totals = ", ".join(f"{kinds[i % len(kinds)].format(value)} AS x{i}" for i, value in enumerate(values))
    totals += ", round(avg(a), 6) AS mean, sum(a * (1 - e)) AS net, sum(b) - sum(c) * 0.5 AS rest"
    frames = "sum(b) OVER w AS running, min(a) OVER w AS low, lag(c) OVER (PARTITION BY g ORDER BY {0}) AS before"
    frames = frames.replace("OVER w", "OVER (PARTITION BY g ORDER BY {0} ROWS BETWEEN 2 PRECEDING AND CURRENT ROW)")

    def numbers(lines):
        return [[x and Decimal(x) for x in line.split("|")] for line in lines]

    with Postgres() as postgres, Server() as server:
        def equal(ours, theirs):
            want = numbers(postgres.rows(theirs))
            wait_for(lambda: len(shown(server, ours)) == len(want), ours)
            for got_row, want_row in zip(numbers(shown(server, ours)), want, strict=True):
                wrong = [(place, got, right) for place, (got, right) in enumerate(zip(got_row, want_row, strict=True))
                         if got != right]
                assert not wrong, (ours, got_row[0], wrong)

        postgres.rows(f"CREATE TABLE s ({DECLARED}); INSERT INTO s VALUES " +
                      ", ".join(f"({', '.join(row)})" for row in rows))
        server.sql(f"CREATE STREAM s ({DECLARED}, {TIME_FROM_ID}) PARTITIONS 1")
        server.sql(f"CREATE TABLE t ({DECLARED}, PRIMARY KEY (id))")
        for flow in (f"STREAM derived AS SELECT id, {items} FROM s WHERE id < 60",
                     f"STREAM framed AS SELECT id, {frames.format('ts')} FROM s WHERE id < 61 LATENESS 0s",
                     f"MATERIALIZED VIEW grouped AS SELECT g, {totals} FROM s WHERE id < 60 GROUP BY g",
                     f"MATERIALIZED VIEW rows_of AS SELECT id, {items} FROM t",
                     f"MATERIALIZED VIEW groups_of AS SELECT g, {totals} FROM t GROUP BY g"):
            server.sql("CREATE " + flow)
        send(server, "s", *events[:30])
        # The views of the table must take these values out again.
        send(server, "t", *(re.sub(r'"id":\d+', f'"id":{59 - i}', event) for i, event in enumerate(events)))
        server.kill()
        server.start()
        send(server, "s", *events[30:], *(f'{{"id":{i},"a":0.01}}' for i in range(100, 2200)))
        send(server, "t", *events)
        wait_for_column_files(server, "SELECT sum(a) FROM s")

        each, grouped = f"SELECT id, {items} FROM s", f"SELECT g, {totals} FROM s"
        for source in "s WHERE id < 60", "s NOT INDEXED WHERE id < 60", "t":
            equal(f"SELECT id, {items} FROM {source} ORDER BY id", f"{each} ORDER BY id")
            equal(f"SELECT g, {totals} FROM {source} GROUP BY g ORDER BY g", f"{grouped} GROUP BY g ORDER BY g")
        for flow in "derived", "rows_of":
            equal(f"SELECT * FROM {flow} ORDER BY id", f"{each} ORDER BY id")
        for flow in "grouped", "groups_of":
            equal(f"SELECT * FROM {flow} ORDER BY g", f"{grouped} GROUP BY g ORDER BY g")
        equal("SELECT * FROM framed ORDER BY id", f"SELECT id, {frames.format('id')} FROM s ORDER BY id")
        for query in [f"SELECT id, {frames.format('id')} FROM s WHERE id < 60 ORDER BY id",
                      "SELECT sum(x.a * y.e), count(*) FROM s x JOIN s y ON y.id = x.g WHERE x.id < 60",
                      "SELECT id, b FROM s WHERE b > -1000.5 ORDER BY b, id LIMIT 9",
                      "SELECT e, count(*) FROM s WHERE e IS NOT NULL GROUP BY e ORDER BY e DESC",
                      *(f"SELECT id FROM s WHERE id < 60 AND {value} > 0.5 ORDER BY id" for value in values[:8])]:
            equal(query, query)


# -- The held text --

OPERATORS = [
    "@ + 1", "1 - @", "@ * @", "@ / 2", "-@", "+@", "@ || 'x'", "@ & 5", "@ | 1", "@ << 1", "~@", "NOT @", "@ AND 1",
    "0 OR @", "@ IS TRUE", "@ IS NULL", "@ = 12.5", "@ = '12.5'", "@ < 100", "@ > n", "@ IS 12.5", "@ IS NOT 3",
    "@ BETWEEN 9 AND 100", "@ IN (1, 12.5)", "12.5 IN (@, 1)", "@ NOT IN (12.5)", "@ LIKE '12%'", "'12.5' LIKE @",
    "@ GLOB '1*'", "@ ~ '^12'", "@ ILIKE '12._'", "@ COLLATE NOCASE", "@ = payload->>'$.d'", "@ + (payload->>'$.d')",
    "(@, 1) = (12.5, 1)", "@ = ANY (ARRAY[12.5, 2])", "CASE @ WHEN 12.5 THEN 1 END", "CASE 12.5 WHEN @ THEN 1 END",
    "CASE WHEN @ THEN 1 END", "CASE WHEN n = 2 THEN @ ELSE 'x' END", "coalesce(NULL, @, payload->>'$.x')",
    "ts + @ * INTERVAL '1 second'", "INTERVAL '1 minute' / @", "@::int", "@::text", "@::real",
    "@::boolean", "json_array(@::json)", "CAST(@ AS INTEGER)",
    "CAST(@ AS BLOB)", "TRY_CAST(@ AS INTEGER)", "left('abc', @)",
    "position('2' IN @)", "to_char(@, '999.99')", "printf('%s %d %.2f', @, @, @)",
]
QUERIES = [
    "SELECT * FROM (SELECT @ FROM s)", "SELECT (SELECT @ FROM s)", "SELECT (SELECT max(@) FROM s) + 1",
    "SELECT 1 FROM s WHERE @", "SELECT 12.5 IN (SELECT @ FROM s)", "SELECT @ IN (SELECT 12.5) FROM s",
    "SELECT (12.5, 2) IN (SELECT @, n FROM s)", "SELECT @ FROM s UNION SELECT 12.5",
    "SELECT 3 UNION ALL SELECT @ FROM s",
    "SELECT @ FROM s UNION ALL SELECT 'x'", "SELECT * FROM (SELECT 1.5) UNION ALL SELECT * FROM (SELECT @ FROM s)",
    "SELECT @ FROM s EXCEPT SELECT 12.5", "SELECT DISTINCT @ FROM s", "SELECT DISTINCT ON (@) @ FROM s",
    "WITH a AS (SELECT x + 1 FROM b), b AS (SELECT @ AS x FROM s) SELECT * FROM a",
    "WITH RECURSIVE c(x) AS (SELECT @ FROM s UNION ALL SELECT x + 1 FROM c WHERE x < 14) SELECT x FROM c",
    "SELECT @ AS x FROM s WHERE x > 12 ORDER BY x + 1", "SELECT sum(@) AS x FROM s HAVING x > 12",
    "SELECT @, count(*) FROM s GROUP BY ROLLUP (@) ORDER BY 1", "SELECT @ FROM s QUALIFY sum(@) OVER () > 12",
    "SELECT a.@ FROM s a JOIN s b USING (@)", "SELECT a.@ FROM s a JOIN s b ON a.@ = b.r",
    "SELECT b.@ FROM s a ASOF JOIN s b ON b.@ <= a.r", "SELECT count(*) OVER (ORDER BY @ RANGE 1 PRECEDING) FROM s",
    "SELECT array_agg(@ ORDER BY @), string_agg(@, ',' ORDER BY @), count(DISTINCT (@, n)) FROM s",
    "SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY @), mode() WITHIN GROUP (ORDER BY @) FROM s",
    "SELECT sum(DISTINCT @), sum(n) FILTER (WHERE @) FROM s", "SELECT avg(@) OVER () FROM s",
    "SELECT * FROM (VALUES ((SELECT @ FROM s)))",
    "SELECT x FROM s, generate_series(@, 14) x", "SELECT value FROM s, json_each(json_array(@))", "SELECT @ FROM plain",
]


@pytest.mark.costly
def test_decimal_passes_through_every_function_and_operator_as_a_real_of_its_value_does():
    with Server() as server:
        def rows_of(query, column):
            status, _, body = server.sql_answer(query.replace("@", column))
            assert column == "r" or status != 200 or "char(" in query or not HELD.search(body), (query, body)
            return json.loads(body)["rows"] if status == 200 else None

        server.sql("CREATE STREAM s (d DECIMAL(12, 1), r REAL FROM '$.d', n INTEGER, ts TIMESTAMP, "
                   "payload JSON FROM '$')")
        server.sql("CREATE VIEW plain AS SELECT * FROM s")
        send(server, "s", '{"d":12.5,"n":2,"ts":"2026-03-05T00:00:00Z"}')
        calls = calls_of_all_functions(server) | dict.fromkeys(OPERATORS, True)
        wrong, in_flows, compared = [], [], 0
        for call, query in [(call, f"SELECT {call} FROM s") for call in calls] + [(None, query) for query in QUERIES]:
            want = rows_of(query, "r")
            assert want is not None or (call is not None and call not in OPERATORS), query
            if want is None:
                continue
            compared += 1
            got = rows_of(query, "d")
            if not are_alike(got, want):
                wrong.append((query, got, want))
            if calls.get(call):
                in_flows.append(call)
        assert not wrong and compared > 300, (compared, wrong)

        def taken_by_flows(part):
            """Leaves out the calls that a flow also refuses for a REAL, such as printf() with a computed format."""
            items = ", ".join(f"{call} AS x{i}" for i, call in enumerate(part)).replace("@", "r")
            if server.sql_answer(f"CREATE STREAM probe AS SELECT {items} FROM s")[0] == 200:
                server.sql("DROP STREAM probe")
                return part
            half = len(part) // 2
            return taken_by_flows(part[:half]) + taken_by_flows(part[half:]) if half else []

        for first in range(0, len(in_flows), 40):
            part = taken_by_flows(in_flows[first:first + 40])
            items = ", ".join(f"{call} AS x{i}" for i, call in enumerate(part))
            for column in "dr":
                server.sql(f"CREATE STREAM {column}{first} AS SELECT {items.replace('@', column)} FROM s")
            wait_for(lambda: all(server.sql(f"SELECT * FROM {column}{first}") for column in "dr"), "events")
            got, want = (server.sql(f"SELECT * FROM {column}{first}")[0] for column in "dr")
            wrong += [(call, a, b) for call, a, b in zip(part, got, want) if not are_alike(a, b)]
        assert not wrong, wrong


def test_decimal_has_its_digits_in_every_output():
    with PostgresTarget() as postgres, PostgresServer(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM s (k DECIMAL(38, 18), amount DECIMAL(12, 2), ts TIMESTAMP, EVENT TIME ts)")
        flows = {"d": "STREAM d AS SELECT k, amount FROM s", "e": "STREAM e AS SELECT * FROM s",
                 "t": "TABLE t AS SELECT k, amount FROM s PRIMARY KEY (k)",
                 "v": "MATERIALIZED VIEW v AS SELECT k, sum(amount) AS amount FROM s GROUP BY k",
                 "w": "MATERIALIZED VIEW w AS SELECT k, max(amount) AS amount FROM v GROUP BY k"}
        for flow in flows.values():
            server.sql("CREATE " + flow)
        send(server, "s", f'{{"k":{LONG},"amount":25,"ts":"2026-03-05T00:00:00Z"}}')
        for name in "s", *flows:
            comes_to(server, f"SELECT k, amount FROM {name}", [f"{LONG}|25.00"])
            assert shown(server, f"SELECT k, amount FROM {name} WHERE k = {LONG}") == [f"{LONG}|25.00"]
            assert shown(server, f"SELECT amount FROM {name} WHERE k = ?", NEXT) == []
            server.sql(f"CREATE SINK into_{name} FROM {name} INTO pg('{name}')")
            becomes(lambda: postgres.rows(f"SELECT k, amount, pg_typeof(amount) FROM {name}"),
                    [f"{LONG}|25.00|numeric"], f"the sink of {name}")
            server.sql(f"DROP SINK into_{name}")
        for path in ("streams/d/tail?from=beginning", "streams/e/tail?from=beginning&where=amount%3D25", "views/t/tail",
                     "views/v/tail", "views/w/tail"):
            events = stored_part_of_tail(server, path)
            assert LONG.encode() in events and not HELD.search(events), (path, events)
        assert shown(server, "SELECT _value FROM d") == [f'{{"k":{LONG},"amount":25.00}}']
        server.sql("DROP VIEW w")

        assert answer_to(server, "SELECT amount, amount * amount AS p, amount / 3 AS q FROM s")["columns"] == [
            {"name": "amount", "type": "REAL", "declared": "DECIMAL(12, 2)"},
            {"name": "p", "type": "REAL", "declared": "DECIMAL(*, 4)"},
            {"name": "q", "type": "REAL", "declared": "DECIMAL"}]
        assert shown(server, "SELECT type FROM sys.columns WHERE \"table\" = 's' AND position < 3") == [
            "DECIMAL(38, 18)", "DECIMAL(12, 2)"]
        assert shown(server, "SELECT json_object('k', k), k || '', amount / 3 FROM s") == [
            f'{{"k":{LONG}}}|{LONG}|8.33333333333333333333']

        def body_as(form, query="SELECT k, -amount AS a FROM s"):
            status, headers, body = server.request("POST", f"/v1/sql?format={form}", query)
            assert status == 200, body
            return body, headers.get("x-warning", "")
        assert body_as("csv")[0].split() == [b"k,a", f"{LONG},-25.00".encode()]
        assert body_as("ndjson")[0].strip() == f'{{"k":{LONG},"a":-25.00}}'.encode()
        assert "CAST" in body_as("parquet", "SELECT amount / 3 AS third FROM s")[1] and not body_as("parquet")[1]
        assert LONG.encode() in server.cli("sql", "SELECT k FROM s").stdout

        server.sql("CREATE STREAM copied (k DECIMAL(38, 18), digits TEXT, near REAL)")
        server.sql("INSERT INTO copied SELECT k, k, amount FROM s")
        server.sql(f"INSERT INTO copied VALUES ({NEXT}, NULL, 0.1)")
        assert shown(server, "SELECT * FROM copied ORDER BY k") == [f"{LONG}|{LONG}|25.0", f"{NEXT}||0.1"]
        server.sql(f"DELETE FROM copied WHERE k = {NEXT}")
        comes_to(server, "SELECT k FROM copied", [LONG])

        with connect(server.postgres) as session:
            for binary in False, True:
                query = "SELECT k, amount, amount::text, amount * 0.1::float8, k - %s FROM s WHERE k = %s"
                cursor = session.execute(query, [Decimal(NEXT), Decimal(LONG)], binary=binary)
                assert list(map(str, cursor.fetchone())) == [LONG, "25.00", "25.00", "2.5", "-1E-18"]
            session.execute("INSERT INTO copied (k) VALUES (%s)", [Decimal(NEXT)])
            assert session.execute("SELECT max(k) FROM copied").fetchall() == [(Decimal(NEXT),)]
            cursor = session.execute("SELECT amount, x.k, 1::numeric(5, 1), amount + 1 FROM (SELECT * FROM s) x")
            assert [(c.precision, c.scale) for c in cursor.description] == [(12, 2), (38, 18), (5, 1), (None, None)]
            assert session.execute("SELECT amount FROM s UNION SELECT k FROM s").description[0].scale is None
            query = "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 's'::regclass"
            assert session.execute(query + " AND attname = 'amount'").fetchall() == [("numeric(12,2)",)]


def test_decimal_sums_of_two_shards_are_exact():
    with Sharded() as cluster:
        cluster.start()
        node = cluster.nodes[0]
        for shard, amount in enumerate([LONG, "-" + NEXT]):
            node.sql(f"CREATE STREAM s{shard} (amount DECIMAL(38, 18)) SHARD {shard}")
            node.sql(f"CREATE MATERIALIZED VIEW v{shard} AS SELECT sum(amount) AS amount FROM s{shard}")
            send(node, f"s{shard}", f'{{"amount":{amount}}}')
        for node in cluster.nodes:
            comes_to(node, "SELECT sum(amount), max(amount) FROM (SELECT * FROM v0 UNION ALL SELECT * FROM v1)",
                     [f"-0.000000000000000001|{LONG}"])
            comes_to(node, "SELECT amount FROM s1", ["-" + NEXT])


# -- Columns --

def test_decimal_columns_round_with_a_warning_and_keys_keep_all_digits():
    with Server() as server:
        server.sql("CREATE STREAM s (id DECIMAL(20, 2), amount DECIMAL(5, 2) DEFAULT 0.5 CHECK (amount * 3 <> 0.9), "
                   "DEDUP KEY (id) WITHIN 1d)")
        assert send(server, "s", '{"id":123456789012345678,"amount":19.99}',
                    '{"id":123456789012345679,"amount":"5.01"}',
                    '{"id":"123456789012345679.0","amount":7}', '{"id":1,"amount":-2.5e1}') == []
        assert shown(server, "SELECT count(*), sum(amount) FROM s") == ["3|0.00"]
        assert send(server, "s", '{"id":1.001,"amount":-1.005}', '{"id":1.002,"amount":123}', '{"id":2}') == [
            "extra_places", "rounded"]
        assert shown(server, "SELECT * FROM s WHERE id BETWEEN 1.0001 AND 2 ORDER BY id") == [
            "1.001|-1.01", "1.002|123.00", "2.00|0.50"]
        for amount in "0.3", '"x"', "12345", "1e2000", "true":
            assert server.post("s", f'{{"id":9,"amount":{amount}}}')[1]["rejected"] == 1, amount
        assert "were rounded" in str(answer_to(server, "INSERT INTO s VALUES (3, 0.125)")["warnings"])

        huge = "CAST('1e600' AS DECIMAL)"
        assert "numeric overflow" in refusal(server, f"SELECT {huge} * {huge}")
        assert shown(server, "SELECT amount / 0, amount % 0 FROM s WHERE id = 3") == ["|"]
        assert "SEMANTICS 5" in refusal(server, "CREATE STREAM d AS SELECT amount + 1 AS x FROM s SEMANTICS 4")
        assert "DECIMAL on only one side" in refusal(server, "SELECT * FROM s JOIN (SELECT 1 AS id) USING (id)")


def test_decimal_overflows_in_flows_are_null_and_counted_once():
    counts = "SELECT name, overflows FROM sys.views ORDER BY name"
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, d DECIMAL)")
        server.sql("CREATE STREAM squares AS SELECT id, d * d AS x FROM s")
        server.sql("CREATE MATERIALIZED VIEW highest AS SELECT id, max(d) AS d FROM s GROUP BY id")
        server.sql("CREATE MATERIALIZED VIEW products AS SELECT id, d * d AS x FROM highest")
        server.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(d) AS x FROM s")
        comes_to(server, "SELECT DISTINCT state FROM sys.views", ["live"])
        send(server, "s", '{"id":1,"d":9e999}', '{"id":2,"d":9e999}', '{"id":3,"d":3}')
        want = ["highest|0", "products|2", "squares|2", "total|1"]
        comes_to(server, counts, want)
        assert shown(server, "SELECT x FROM products ORDER BY id") == ["", "", "9"]
        assert shown(server, "SELECT x FROM squares") == ["9"]
        assert shown(server, "SELECT reason FROM squares_dead_letters") == ["failed_expression"] * 2
        assert shown(server, "SELECT x FROM total") == [""]
        server.kill()
        server.start()
        comes_to(server, counts, want)
        server.stop()
        assert diagnosis(server.data + "/d")["overflows of squares"]["found"].startswith("2 DECIMAL results")


def test_decimal_columns_of_version_0_3_keep_their_values_until_they_are_altered():
    def price_type():
        return shown(server, "SELECT type FROM sys.columns WHERE \"table\" = 'people' AND \"column\" = 'price'")[0]

    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        unpack(WITH_DELETIONS, "clean", os.path.join(folder, "d"))
        with Server(folder) as server:
            wait_for(lambda: server.sql("SELECT format FROM sys.nodes") == [[FORMAT]], "the format")
            stated = json.loads(server.request("GET", "/v1/streams/people")[2])["settings"]["statement"]
            server.sql(stated.replace("CREATE STREAM", "CREATE OR REPLACE STREAM"))
            assert send(server, "people", '{"id":"new","price":0.205}') == []
            some = "FROM people WHERE id IN ('p0', 'new')"
            assert price_type() == "REAL" and shown(server, f"SELECT price {some} ORDER BY 1") == ["0.1", "0.205"]
            assert shown(server, f"SELECT sum(price), min(price * 3) {some}") == ["0.305|0.30"]
            server.sql(f"CREATE MATERIALIZED VIEW total AS SELECT sum(price) AS price {some}")
            comes_to(server, "SELECT price FROM total", ["0.305"])
            server.sql("DROP VIEW total")
            server.sql("ALTER STREAM people ALTER COLUMN price TYPE DECIMAL(12, 2)")
            server.kill()
            server.start()
            assert price_type() == "DECIMAL(12, 2)"
            assert shown(server, f"SELECT price {some} ORDER BY 1") == ["0.10", "0.21"]


# -- Only the binder converts --

@pytest.mark.costly
def test_join_keys_of_two_types_match_in_flows_as_in_a_query():
    values = {"DATE": ['"2026-03-05"', '"2026-03-06"'],
              "TIMESTAMP": ['"2026-03-05T00:00:00Z"', '"2026-03-06T00:00:01Z"'],
              "INTEGER": ["7", "9007199254740993"], "REAL": ["7", "0.1"],
              "DECIMAL(20, 2)": ["7", "0.1", "9007199254740993"],
              "DECIMAL": ["7.000", "7.5", "0.10", "9007199254740992"],
              "TIMESTAMP(6)": ['"2026-03-05T00:00:00Z"', '"2026-03-05T00:00:00.000001Z"',
                               '"2026-03-06T00:00:00.999999Z"']}
    groups = [["DATE", "TIMESTAMP"], ["INTEGER", "REAL"], ["INTEGER", "DECIMAL(20, 2)"], ["REAL", "DECIMAL"],
              ["DECIMAL", "DECIMAL(20, 2)"], ["INTEGER", "DECIMAL"], ["TIMESTAMP(6)", "TIMESTAMP"],
              ["TIMESTAMP(6)", "DATE"]]
    with Server() as server:
        for n, (kind, sent) in enumerate(values.items()):
            server.sql(f"CREATE TABLE t{n} (id INTEGER, k {kind}, PRIMARY KEY (k))")
            server.sql(f"CREATE STREAM s{n} (id INTEGER, k {kind}, {TIME_FROM_ID})")
            for name in f"t{n}", f"s{n}":
                send(server, name, *(f'{{"id":{i},"k":{k}}}' for i, k in enumerate(sent)))
        pairs = [[list(values).index(kind) for kind in pair] for group in groups for pair in (group, group[::-1])]
        for a, b in pairs:
            for kind, query, end in [
                    ("STREAM", f"FROM s{a} x JOIN t{b} y ON y.k = x.k", ""),
                    ("STREAM", f"FROM s{a} x ASOF JOIN t{b} y ON y.k <= x.k", ""),
                    ("STREAM", f"FROM s{a} x ASOF JOIN t{b} y ON y.k < x.k", ""),
                    ("STREAM", f"FROM s{a} x JOIN s{b} y ON y.k = x.k",
                     " AND y.ts BETWEEN x.ts - 1h AND x.ts + 1h LATENESS 1h"),
                    ("MATERIALIZED VIEW", f"FROM t{a} x JOIN t{b} y ON y.k = x.k", "")]:
                query = f"SELECT x.id AS a, y.id AS b {query}"
                want = shown(server, query + " ORDER BY 1, 2")
                assert want or "<" in query, query
                server.sql(f"CREATE {kind} f AS {query}{end}")
                becomes(lambda: shown(server, "SELECT * FROM f ORDER BY 1, 2"), want, query)
                server.sql(f"DROP {kind.split()[-1]} f")
        server.sql("CREATE TABLE names (k TEXT, PRIMARY KEY (k))")
        status, _, body = server.sql_answer("CREATE STREAM f AS SELECT x.id FROM s2 x JOIN names y ON y.k = x.k")
        assert status == 400 and b"TEXT is matched with a number" in body, body


def test_parameters_convert_as_their_literals_do_and_views_keep_computed_json():
    with Server() as server:
        server.sql("CREATE STREAM s (day DATE, opens TIME, amount DECIMAL, n INTEGER, j JSON)")
        send(server, "s", f'{{"day":"2026-03-05","opens":"08:15","amount":{LONG},"n":7,"j":{{"a":[1]}}}}')
        for column, value in [("day", '"2026-03-05T00:00:00Z"'), ("opens", '"08:15"'), ("amount", LONG),
                              ("amount", f'"{LONG}"'), ("n", '"7"')]:
            literal = value.replace('"', "'")
            assert shown(server, f"SELECT count(*) FROM s WHERE {column} = {literal}") == ["1"], literal
            query = f"SELECT count(*), ? FROM s WHERE {column} = ? AND n = ?"
            assert shown(server, query, f"5,{value},7") == ["1|5"], value
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT j -> 'a' AS a, count(*) AS n FROM s GROUP BY 1")
        becomes(lambda: server.sql("SELECT a FROM v"), [[[1]]], "the array")
