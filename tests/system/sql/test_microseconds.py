"""A TIMESTAMP(6) keeps its microseconds in every engine and output, and is never taken for milliseconds."""
import datetime
import glob
import json
import os
import random
from decimal import Decimal

import pytest

from support.databases import Postgres
from support.decimals import (answer_to, are_alike, calls_of_all_functions, comes_to, refusal, send, shown,
                              stored_part_of_tail, wait_for_column_files)
from support.harness import Server, wait_for
from support.postgres import PostgresServer, connect
from support.sharded import Sharded
from support.targets import Folder, PostgresTarget, becomes, settings

FIRST, SECOND = "2026-03-05T08:15:00.000001Z", "2026-03-05T08:15:00.000002Z"
WHOLE = "2026-03-05T08:15:00.000Z"

# PostgreSQL reads the same text. a and b are TIMESTAMP(6), and ts is a TIMESTAMP.
TIMES = ["a", "a + INTERVAL '90 minutes'", "a - INTERVAL '1 month'", "INTERVAL '1 day' + b", "b + (a - ts)",
         "coalesce(b, ts)", f"coalesce(b, '{FIRST}')", "greatest(a, b, ts)", "least(a, ts)", "nullif(a, b)",
         f"CASE WHEN a > b THEN a WHEN a = b THEN '{SECOND}' ELSE ts END", "date_trunc('second', a)",
         f"CAST('{FIRST}' AS TIMESTAMP(6))", "CAST(CAST(a AS TEXT) AS TIMESTAMP(6))", "a AT TIME ZONE 'UTC'"]
CONDITIONS = ["a < b", "a = b", "a > ts", "ts >= b", f"a <= '{FIRST}'", f"a = TIMESTAMP '{SECOND}'",
              f"a BETWEEN '{FIRST}' AND '{SECOND}'", f"b IN ('{FIRST}', ts, a)", "a - ts < INTERVAL '1 millisecond'",
              f"a - INTERVAL '1 hour' > TIMESTAMP '{FIRST}' - INTERVAL '1 hour'", "a >= day", "(a, id) > (b, 7)",
              f"a > '{SECOND}'::timestamp", "b IS NOT DISTINCT FROM a", f"date_trunc('hour', a) = '{WHOLE[:13]}:00:00'"]


def as_moments(lines):
    def read(text):
        if ":" not in text:
            return text
        return datetime.datetime.fromisoformat(text).replace(tzinfo=None)
    return [[read(text) for text in line.split("|")] for line in lines]


def test_microseconds_equal_postgres_in_queries_scans_views_and_derived_streams():
    rnd = random.Random(1)

    def moment(step):
        day = rnd.choice(["2026-03-05"] * 4 + ["1969-12-31", "2024-01-31"])
        return f"{day}T08:15:00.{rnd.choice([0, 1, 2, 999, 1000, 1001]) // step * step:06}Z"

    rows = [{"id": i, "g": i % 4, "a": moment(1), "b": moment(1) if i % 7 else None, "ts": moment(1000),
             "day": "2026-03-05"} for i in range(48)]
    columns = "id INTEGER, g INTEGER, a TIMESTAMP(6), b TIMESTAMP(6), ts TIMESTAMP, day DATE"
    values = TIMES + [f"CASE WHEN {condition} THEN 1 ELSE 0 END" for condition in CONDITIONS]
    items = ", ".join(f"{value} AS x{i}" for i, value in enumerate(values))
    totals = ("min(a) AS low, max(coalesce(b, ts)) AS high, count(DISTINCT a) AS n, "
              "min(a) + (max(b) - min(b)) AS later, max(a) FILTER (WHERE a < b) AS below")
    with Postgres() as postgres, Server() as server:
        def equal(ours, theirs):
            want = as_moments(postgres.rows("SET TIME ZONE 'UTC'; " + theirs))
            want = [row for row in want if row != ["SET"]]
            wait_for(lambda: len(shown(server, ours)) == len(want), ours)
            for got_row, want_row in zip(as_moments(shown(server, ours)), want, strict=True):
                wrong = [(place, got, right) for place, (got, right) in enumerate(zip(got_row, want_row, strict=True))
                         if got != right]
                assert not wrong, (ours, got_row[0], wrong)

        postgres.rows(f"CREATE TABLE s ({columns}); INSERT INTO s SELECT * FROM "
                      f"json_populate_recordset(NULL::s, '{json.dumps(rows)}')")
        server.sql(f"CREATE STREAM s ({columns}, EVENT TIME a) PARTITIONS 1")
        server.sql(f"CREATE TABLE t ({columns}, PRIMARY KEY (id))")
        for flow in (f"STREAM derived AS SELECT id, {items} FROM s WHERE id < 48",
                     f"MATERIALIZED VIEW grouped AS SELECT g, {totals} FROM s WHERE id < 48 GROUP BY g",
                     "MATERIALIZED VIEW keyed AS SELECT a, count(*) AS n FROM s WHERE id < 48 GROUP BY a",
                     f"MATERIALIZED VIEW rows_of AS SELECT id, {items} FROM t",
                     f"MATERIALIZED VIEW groups_of AS SELECT g, {totals} FROM t GROUP BY g"):
            server.sql("CREATE " + flow)
        events = list(map(json.dumps, rows))
        send(server, "s", *events[:24])
        send(server, "t", *events)
        server.kill()
        server.start()
        send(server, "s", *events[24:], *(f'{{"id":{i},"a":"2020-01-01T00:00:00Z"}}' for i in range(100, 2200)))
        wait_for_column_files(server, "SELECT max(b) FROM s")

        each, grouped = f"SELECT id, {items} FROM s ORDER BY id", f"SELECT g, {totals} FROM s GROUP BY g ORDER BY g"
        for source in "s WHERE id < 48", "s NOT INDEXED WHERE id < 48", "t":
            equal(f"SELECT id, {items} FROM {source} ORDER BY id", each)
            equal(f"SELECT g, {totals} FROM {source} GROUP BY g ORDER BY g", grouped)
        for flow, theirs in ("derived", each), ("rows_of", each), ("grouped", grouped), ("groups_of", grouped):
            equal(f"SELECT * FROM {flow} ORDER BY 1", theirs)
        equal("SELECT * FROM keyed ORDER BY a", "SELECT a, count(*) FROM s GROUP BY a ORDER BY a")
        some = "(SELECT * FROM s WHERE id < 48)"
        for query in [*(f"SELECT id FROM s WHERE {condition} AND id < 48 ORDER BY id" for condition in CONDITIONS),
                      "SELECT date_trunc('hour', a), date_part('day', a), count(*) FROM s WHERE id < 48 GROUP BY 1, 2 "
                      "ORDER BY 1",
                      f"SELECT a FROM {some} x UNION SELECT ts FROM {some} y ORDER BY 1",
                      f"SELECT ts FROM {some} x EXCEPT SELECT b FROM {some} y ORDER BY 1",
                      f"SELECT id FROM {some} x WHERE ts IN (SELECT b FROM s) AND a IN (SELECT ts FROM s) ORDER BY 1",
                      f"SELECT count(*) FROM {some} x JOIN {some} y ON y.a = x.ts",
                      f"SELECT id, lag(a) OVER (ORDER BY a, id) FROM {some} x ORDER BY id",
                      "WITH RECURSIVE c(x, n) AS (SELECT a + INTERVAL '0 days', 1 FROM s WHERE id = 1 UNION ALL "
                      "SELECT x + INTERVAL '1 day', n + 1 FROM c WHERE n < 3) SELECT x FROM c ORDER BY 1"]:
            equal(query, query)
        for source in "s", "s NOT INDEXED":
            plan = str(server.sql(f"EXPLAIN SELECT id FROM {source} WHERE a BETWEEN '{FIRST}' AND '{SECOND}'"))
            assert f"event times {WHOLE}" in plan or "column file" in plan, plan


OPERATORS = [
    "@ + INTERVAL '1 hour'", "@ - INTERVAL '1 month'", "@ - ts", "@ - '2026-03-05'", "@ / 1000", "+@",
    "@ || 'x'", "@ IS NULL", "@ = ts", "@ > 1772698500", "@ > 1772698499999", "@ > payload->>'$.at'",
    "@ LIKE '2026-03%'", "@ ~ 'T08'", "@ COLLATE NOCASE", "@ IN (ts, 1)", "CASE @ WHEN ts THEN 1 END",
    "CASE WHEN n = 2 THEN @ ELSE 'never' END", "coalesce(@, ts)", "@::date", "@::text", "@::bigint", "@::real",
    "@::timestamp", "@::time", "@::numeric", "@ AT TIME ZONE 'Asia/Tokyo'", "extract(epoch FROM @)",
    "date_trunc('hour', @)", "strftime('%H:%M:%f', @)", "to_char(@, 'HH24:MI:SS')", "printf('%s %d', @, @)",
    "date_diff('second', @, ts)", "json_object('at', @)",
]
QUERIES = [
    "SELECT * FROM (SELECT @ FROM s)", "SELECT (SELECT @ FROM s)", "SELECT @ FROM s UNION SELECT ts FROM s",
    "SELECT 'total' UNION ALL SELECT @ FROM s", "SELECT ts IN (SELECT @ FROM s) FROM s",
    "SELECT a.@ FROM s a JOIN s b USING (@)",
    "SELECT b.@ FROM s a ASOF JOIN s b ON b.@ <= a.ts", "SELECT @, count(*) FROM s GROUP BY ROLLUP (@) ORDER BY 1",
    "SELECT count(*) OVER (ORDER BY @ RANGE INTERVAL '1 second' PRECEDING) FROM s",
    "SELECT array_agg(@ ORDER BY @), string_agg(@, ',' ORDER BY @), count(DISTINCT (@, n)), first(n ORDER BY @) FROM s",
    "SELECT x FROM s, generate_series(@, ts, INTERVAL '1 hour') x", "SELECT @ FROM plain",
]
# These show how a value is held, which is milliseconds for a TIMESTAMP. A TIMESTAMP(6) gives them its text.
SHOW_THE_FORM = ("typeof(", "quote(", "hex(")
CHOOSE = "coalesce greatest if ifnull iif lag lead least max min nullif"


@pytest.mark.costly
def test_microseconds_pass_through_every_function_and_operator_as_a_timestamp_does():
    with Server() as server:
        def rows_of(query, column):
            status, _, body = server.sql_answer(query.replace("@", column))
            return json.loads(body)["rows"] if status == 200 else None

        server.sql("CREATE STREAM s (at TIMESTAMP(6), ts TIMESTAMP FROM '$.at', n INTEGER, payload JSON FROM '$')")
        server.sql("CREATE VIEW plain AS SELECT * FROM s")
        send(server, "s", '{"at":"2026-03-05T08:15:00.250Z","n":2}')
        calls = [call for call in calls_of_all_functions(server) if not call.startswith(SHOW_THE_FORM)]
        # Among branches, a number makes a number of a TIMESTAMP, but becomes a TIMESTAMP(6) itself.
        calls = [call for call in calls if "2" not in call or call.partition("(")[0] not in CHOOSE.split()]
        assert shown(server, "SELECT least(at, 2), coalesce(at, 0) FROM s") == [
            "1970-01-01T00:00:00.002Z|2026-03-05T08:15:00.250Z"]
        wrong, compared = [], 0
        for query in [f"SELECT {call} FROM s" for call in calls + OPERATORS] + QUERIES:
            want = rows_of(query, "ts")
            assert want is not None or query[7:-7] in calls, query
            if want is not None:
                compared += 1
                wrong += [(query, got, want) for got in [rows_of(query, "at")] if not are_alike(got, want)]
        assert not wrong and compared > 300, (compared, wrong)


def test_microseconds_are_in_every_output():
    with PostgresTarget() as postgres, PostgresServer(env=settings(None, pg=postgres.url)) as server:
        server.sql("CREATE STREAM s (at TIMESTAMP(6), n INTEGER, EVENT TIME at, DEDUP KEY (at) WITHIN 1d)")
        flows = {"d": "STREAM d AS SELECT at, n FROM s", "e": "STREAM e AS SELECT * FROM s",
                 "t": "TABLE t AS SELECT at, n FROM s PRIMARY KEY (at)",
                 "v": "MATERIALIZED VIEW v AS SELECT at, sum(n) AS n FROM s GROUP BY at",
                 "w": "MATERIALIZED VIEW w AS SELECT at, max(n) AS n FROM t GROUP BY at"}
        for flow in flows.values():
            server.sql("CREATE " + flow)
        send(server, "s", f'{{"at":"{FIRST}","n":1}}', '{"at":1772698500000002,"n":2}', f'{{"at":"{SECOND}","n":3}}')
        for name in "s", *flows:
            comes_to(server, f"SELECT at, n FROM {name} ORDER BY at", [f"{FIRST}|1", f"{SECOND}|2"])
            assert shown(server, f"SELECT * FROM {name} WHERE at = '{SECOND}' LIMIT 5") == [f"{SECOND}|2"]
            assert shown(server, f"SELECT n FROM {name} WHERE at = ?", f'"{FIRST}"') == ["1"]
            server.sql(f"CREATE SINK into_{name} FROM {name} INTO pg('{name}')")
            becomes(lambda: postgres.rows(f"SELECT extract(epoch FROM at) FROM {name} ORDER BY at"),
                    ["1772698500.000001", "1772698500.000002"], f"the sink of {name}")
            server.sql(f"DROP SINK into_{name}")
        for path in "streams/d/tail?from=beginning", "views/t/tail", "views/v/tail", "views/w/tail":
            assert SECOND.encode() in stored_part_of_tail(server, path), path
        assert shown(server, "SELECT _key FROM s ORDER BY at") == [FIRST, SECOND]
        assert answer_to(server, "SELECT at FROM s")["columns"] == [
            {"name": "at", "type": "TIMESTAMP", "declared": "TIMESTAMP(6)"}]
        assert shown(server, "SELECT type FROM sys.columns WHERE \"column\" = 'at' GROUP BY 1") == ["TIMESTAMP(6)"]
        assert shown(server, "SELECT max(at) - min(at), max(at)::timestamp, json_array(min(at)) FROM s") == [
            f'0.001|{WHOLE}|["{FIRST}"]']
        assert FIRST.encode() in server.request("POST", "/v1/sql?format=csv", "SELECT min(at) AS a FROM s")[2]
        parquet = server.request("POST", "/v1/sql?format=parquet", "SELECT min(at) AS a FROM s")[2]
        assert (1772698500000001).to_bytes(8, "little") in parquet
        assert "on only one side" in refusal(server, "SELECT * FROM s JOIN (SELECT now() AS at) USING (at)")
        assert "SEMANTICS 5" in refusal(server, "CREATE STREAM old AS SELECT at FROM s SEMANTICS 4")

        server.sql(f"CREATE STREAM copied (at TIMESTAMP(6) DEFAULT '{SECOND}' CHECK (at <> '{WHOLE}'), ts TIMESTAMP)")
        server.sql("INSERT INTO copied SELECT at, at FROM s WHERE n = 1")
        assert server.post("copied", f'{{}}\n{{"at":"{WHOLE}"}}')[1]["rejected"] == 1
        assert shown(server, "SELECT * FROM copied ORDER BY at") == [f"{FIRST}|{WHOLE}", f"{SECOND}|"]
        server.sql(f"DELETE FROM copied WHERE at = '{SECOND}'")
        comes_to(server, "SELECT at FROM copied", [FIRST])

        second, step = datetime.datetime.fromisoformat(SECOND), datetime.timedelta(microseconds=1)
        with connect(server.postgres) as session:
            session.execute("SET TIME ZONE 'America/New_York'")
            for binary in False, True:
                query = "SELECT at, at::text, at + interval '1 day', at - %s FROM s WHERE at = %s"
                assert session.execute(query, [second - step, second], binary=binary).fetchall() == [
                    (second, "2026-03-05 03:15:00.000002-05", second + datetime.timedelta(days=1), step)]
            assert session.execute("SELECT n FROM s WHERE at > %s", [datetime.datetime(2026, 3, 5, 3, 15, 0, 1)]
                                   ).fetchall() == [(2,)]
            session.execute("INSERT INTO copied (at) VALUES (%s), ('2026-03-05 03:15:00.000004')", [second + step])
            assert session.execute("SELECT at FROM copied ORDER BY 1").fetchall() == [
                (second + n * step,) for n in (-1, 1, 2)]


def test_microseconds_are_in_seconds_and_in_formatted_times():
    items = ("extract(epoch FROM b) AS epoch, extract(second FROM b) AS second, extract(epoch FROM b - a) AS took, "
             "date_part('second', a - b) AS back, to_char(b, 'SS.US FF4 MS') AS clock, "
             "CAST(to_timestamp(x) AS TIMESTAMP(6)) AS sent, to_timestamp(x) = b AS same")
    names = "epoch, second, took, back, clock, sent, same + 0"
    rows = ["-0.25|59.75|60.000001|-1e-06|59.750000 7500 750|1969-12-31T23:59:59.750Z|1",
            "1772698501.123456|1.123456|1.123455|-1.123455|01.123456 1234 123|2026-03-05T08:15:01.123456Z|1"]
    with Server() as server:
        server.sql("CREATE STREAM s (a TIMESTAMP(6), b TIMESTAMP(6), x REAL)")
        server.sql(f"CREATE STREAM d AS SELECT {items} FROM s")
        send(server, "s", f'{{"a":"{FIRST}","b":"2026-03-05T08:15:01.123456Z","x":1772698501.123456}}',
             '{"a":"1969-12-31T23:58:59.749999Z","b":"1969-12-31T23:59:59.75Z","x":-0.25}')
        for source in "d", f"(SELECT {items} FROM s)":
            comes_to(server, f"SELECT {names} FROM {source} ORDER BY 1", rows)


def test_microseconds_and_long_decimals_pass_through_values_and_arrays():
    at, amount = datetime.datetime.fromisoformat(SECOND), Decimal("-12345678901234567890.12")
    sources = [("(VALUES (%s, %s), (NULL, 1.5)) v (at, amount) WHERE at IS NOT NULL", [at, amount]),
               ("(SELECT %s AS at, %s AS amount) v", [at, amount]),
               ("unnest(%s::timestamptz[], %s::numeric[]) v (at, amount)", [[at], [amount]]),
               ("unnest(%s::timestamptz[]) a (at), unnest(%s::numeric[]) b (amount)", [[at], [amount]])]
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE STREAM s (at TIMESTAMP(6), amount DECIMAL(30, 2))")
        for source, values in sources:
            session.execute(f"INSERT INTO s SELECT at, amount FROM {source}", values)
        assert session.execute("SELECT at, amount, at::time FROM s").fetchall() == [(at, amount, at.time())] * 4
        for source, values in sources:
            query = f"SELECT count(*) FROM s JOIN (SELECT at, amount FROM {source}) k USING (at, amount)"
            assert session.execute(query, values).fetchall() == [(4,)], source
        many = [amount + n for n in range(2000)]
        assert session.execute("SELECT count(*) FROM s WHERE amount = ANY(%s)", [many]).fetchall() == [(4,)]
        assert shown(server, f"SELECT count(*) FROM s WHERE amount IN (VALUES ({amount}), (1))") == ["4"]


def test_microseconds_of_an_event_time_count_as_milliseconds_in_windows():
    with Server() as server:
        server.sql("CREATE STREAM s (at TIMESTAMP(6), n INTEGER, EVENT TIME at) PARTITIONS 1")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT window_start, last(at) AS at, median(at) AS middle, "
                   "avg(at) AS mean, count(*) AS n FROM TUMBLE(s, 1m) GROUP BY window_start SEMANTICS 11")
        server.sql("CREATE STREAM o AS SELECT n, lag(at) OVER (ORDER BY at) AS before FROM s LATENESS 0s")
        send(server, "s", f'{{"at":"{FIRST}","n":1}}', f'{{"at":"{SECOND}","n":2}}', '{"at":"2026-03-05T09:00Z","n":3}')
        comes_to(server, "SELECT * FROM v WHERE n = 2", [f"{WHOLE}|{SECOND}|{WHOLE}|{WHOLE}|2"])
        comes_to(server, "SELECT * FROM o WHERE n < 3 ORDER BY n", ["1|", f"2|{FIRST}"])
        assert shown(server, "SELECT first(n), last(n) FROM s") == ["1|3"]
        assert server.post("s", '{"at":"2999-01-01T00:00:00.000001Z"}\n{"at":-99999999999999999}')[1]["rejected"] == 2
        server.sql("CREATE STREAM copied (at TIMESTAMP(6), stamped TIMESTAMP(6) FROM TIMESTAMP, EVENT TIME at)")
        server.sql("INSERT INTO copied SELECT * FROM s")
        assert shown(server, "SELECT * FROM copied ORDER BY at LIMIT 1") == [f"{FIRST}|{WHOLE}"]


def test_microseconds_of_an_event_time_reach_an_iceberg_table():
    with Folder() as files, Server(env=settings(None, out=files.url)) as server:
        server.sql("CREATE STREAM s (at TIMESTAMP(6), amount DECIMAL(12, 2), EVENT TIME at) PARTITIONS 1")
        server.sql("CREATE SINK lake FROM s INTO out('t') FORMAT ICEBERG EVERY 10ms")
        send(server, "s", f'{{"at":"{FIRST}","amount":0.5}}', '{"at":"1969-12-31T23:59:59.999999Z"}')
        comes_to(server, "SELECT state, lag, refused FROM sys.sinks", ["running|0|0"])
        becomes(lambda: sorted(os.path.basename(day) for day in glob.glob(files.path + "/t/data/*")),
                ["day=1969-12-31", "day=2026-03-05"], "a folder for each day")
        [path] = glob.glob(files.path + "/t/data/day=2026-03-05/*")
        with open(path, "rb") as file:
            assert (1772698500000001).to_bytes(8, "little") in file.read()


def test_microseconds_of_two_shards_are_gathered():
    with Sharded() as cluster:
        cluster.start()
        node = cluster.nodes[0]
        for shard, at in enumerate([FIRST, SECOND]):
            node.sql(f"CREATE STREAM s{shard} (at TIMESTAMP(6)) SHARD {shard}")
            node.sql(f"CREATE MATERIALIZED VIEW v{shard} AS SELECT max(at) AS at FROM s{shard}")
            send(node, f"s{shard}", f'{{"at":"{at}"}}')
        comes_to(node, "SELECT max(at), max(at) - min(at) FROM (SELECT * FROM v0 UNION ALL SELECT * FROM v1)",
                 [f"{SECOND}|0.001"])


def test_microseconds_survive_insert_and_percentile_disc_and_rounding_warns():
    at = "2023-11-14T22:13:20.000251Z"
    with PostgresServer() as server, connect(server.postgres) as session:
        def warnings(statement, params=""):
            return str(answer_to(server, "DESCRIBE " + statement, params).get("warnings"))

        server.sql("CREATE STREAM s (n INTEGER, at TIMESTAMP(6), long DECIMAL(30, 2), short DECIMAL(12, 2))")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT percentile_disc(at, 0.5) AS p FROM s")
        server.sql(f"INSERT INTO s (n, at) VALUES (1, to_timestamp(1700000000.000251)), (2, '{at}'), (3, NULL)")
        server.sql("INSERT INTO s (at, n) SELECT to_timestamp(1699999999.000251) + INTERVAL '1 second', 4")
        session.execute("INSERT INTO s (n, at) VALUES (5, to_timestamp(1700000000.000251)), (6, to_timestamp(%s))",
                        [1700000000.000251])
        assert shown(server, "SELECT at, count(*) FROM s WHERE n <> 3 GROUP BY 1") == [f"{at}|5"]
        assert shown(server, "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY at) FROM s") == [at]
        comes_to(server, "SELECT p FROM v", [at])
        assert "15 digits" in warnings("SELECT percentile_disc(long, 0.5) FROM s")
        assert "15 digits" not in warnings("SELECT percentile_disc(short, 0.5) FROM s")
        assert "rounded" in warnings("SELECT at + INTERVAL '0.000251 seconds' FROM s")
        assert "rounded" in warnings("SELECT at + CAST(? AS INTERVAL) FROM s", '"1.5 ms"')
        assert "rounded" not in warnings("SELECT at + INTERVAL '400 days 0.251 seconds' FROM s")
        notices = []
        session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for us in 2000, 2251:
            span = datetime.timedelta(days=1, microseconds=us)
            moved = session.execute("SELECT at, at + %b FROM s WHERE n = 1", [span]).fetchone()
            assert moved[1] - moved[0] == datetime.timedelta(days=1, milliseconds=2)
            assert ("rounded" in str(notices)) == (us == 2251), notices
