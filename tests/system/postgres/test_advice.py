"""The SQL that a refusal advises runs on the port that gave it, and gives PostgreSQL's result."""
import contextlib
import dataclasses
import datetime
import decimal
import json
import pathlib
import re
from typing import Any

import pytest
from support.databases import Postgres
from support.foreign import series, snappy
from support.postgres import PostgresServer, connect, driver, failure
from support.senders import PROTOBUF

TABLE = pathlib.Path(__file__).resolve().parents[3] / "src/language/syntax/advice.cc"
COLUMNS = ("id INTEGER, x INTEGER, y INTEGER, s TEXT, price TEXT, day TEXT, list TEXT, doc JSONB, ts TIMESTAMPTZ, "
           "a TIMESTAMPTZ, b TIMESTAMPTZ")
ROWS = """INSERT INTO t VALUES
  (1, 1, 3, 'ab1,cd2', '$1,234.50', '2026-03-01', '{1,2}', '{"a":1,"items":[1,2],"rows":[{"n":1},{"n":2}]}',
   '2026-03-04 10:20:00Z', '2026-03-01 00:00:00Z', '2026-03-04 12:00:00Z'),
  (2, 3, 1, 'xyz,7', '$0,012.00', '2026-03-02', '{3}', '{"a":5,"items":[3],"rows":[{"n":3}]}',
   '2026-03-04 12:40:00Z', '2026-03-02 00:00:00Z', '2026-03-03 05:06:07Z'),
  (3, 3, 3, 'cdefg', '$9,000.25', '2026-03-03', '{}', '{"a":7,"items":[],"rows":[]}',
   '2026-03-04 12:50:00Z', '2026-03-06 00:00:00Z', '2026-03-09 00:00:00Z')"""
KEYED = "CREATE TABLE u (id INTEGER PRIMARY KEY); INSERT INTO u VALUES (1), (2)"
OWN, PORT, BOTH = ("own",), ("port",), ("own", "port")
VALUE = "SELECT {} FROM t"
PERIODS = "SELECT {} FROM (SELECT a AS start1, b AS end1, ts AS start2, ts + INTERVAL '1 day' AS end2 FROM t) p"
METRICS = "FROM prometheus_metrics"
GAPS = "FROM t WHERE ts >= '2026-03-04 10:00Z' AND ts < '2026-03-04 13:00Z' GROUP BY"
HOURS = "generate_series(timestamptz '2026-03-04 10:00Z', '2026-03-04 12:00Z', '1 hour')"


@dataclasses.dataclass(frozen=True)
class Case:
    refused: str
    meant: str | None = ""  # for PostgreSQL, unless that is `refused`. None: it has no such result
    around: str = VALUE  # the statement in which the advice is run
    ports: tuple[str, ...] = BOTH


def value(refused: str, meant: str = "", ports: tuple[str, ...] = BOTH) -> Case:
    return Case(VALUE.format(refused), meant and VALUE.format(meant), ports=ports)


CASES = [
    value("date_format(ts, '%Y')", "to_char(ts, 'YYYY-MM-DD HH24:MI')"),
    value("parseDateTimeBestEffort(day)", "day::timestamp"),
    value("make_date(2026, x, y)", ports=OWN),
    value("toStartOfWeek(ts)", "date_trunc('week', ts)"),
    value("date_bin('15 minutes', ts, a)", ports=OWN),
    value("age(a, b)", "extract(epoch FROM age(a, b)) * 1000", OWN),
    value("addDays(ts, 1)", "ts + '1 day'"),
    value("timestampdiff('second', b, a)", "extract(epoch FROM a - b)"),
    Case("SELECT mz_now()", "SELECT true", "SELECT {} > TIMESTAMP '2026-01-01'"),
    Case(PERIODS.format("(start1, end1) OVERLAPS (start2, end2)"), around=PERIODS),
    Case(VALUE.format("ts + INTERVAL '1 2' DAY TO HOUR"), around=VALUE.format("ts + {}")),
    value("earliest(x)", "(array_agg(x ORDER BY ts))[1]"),
    value("latest(x)", "(array_agg(x ORDER BY ts DESC))[1]"),
    value("earliest_by_offset(x)", "(array_agg(x ORDER BY id))[1]"),
    value("latest_by_offset(x)", "(array_agg(x ORDER BY id DESC))[1]"),
    Case("CREATE MATERIALIZED VIEW v AS SELECT time_bucket_gapfill('1h', ts) AS h, count(*) AS n FROM t GROUP BY 1",
         f"SELECT {HOURS}", f"SELECT {{}} {GAPS} 1"),
    Case(VALUE.format("locf(x)"), "VALUES (1), (1), (3)", f"SELECT {{}} {GAPS} time_bucket_gapfill('1h', ts)", OWN),
    Case(f"SELECT rate(value) {METRICS}", None, f"SELECT {{}} {METRICS} GROUP BY bucket(event_time, '1m')"),
    Case(f"SELECT increase(value) {METRICS}", None, f"SELECT {{}} {METRICS}"),
    Case(f"SELECT histogram_quantile(0.99, 1) {METRICS}", None, f"SELECT {{}} {METRICS}"),
    Case("SELECT count(*) FROM t SAMPLE BY 1h", "SELECT count(*) FROM t GROUP BY date_trunc('hour', ts)",
         "SELECT count(*) FROM t {}"),
    Case("SELECT y, x FROM t LATEST ON ts PARTITION BY y", "SELECT DISTINCT ON (y) y, x FROM t ORDER BY y, ts DESC",
         "{}"),
    value("to_number(price, 'L9,999.99')"),
    value("regexp_match(s, '([a-z]+)')", "(regexp_match(s, '([a-z]+)'))[1]", OWN),
    value("(regexp_match(s, '([a-z]+)'))[1]", ports=OWN),
    Case("SELECT * FROM t, regexp_matches(s, '[a-z]+', 'g') m",
         "SELECT m[1] FROM t, regexp_matches(s, '[a-z]+', 'g') m", "SELECT value {}", OWN),
    Case(VALUE.format("regexp_split_to_table(s, ',')"), around="SELECT part {}"),
    Case("SELECT part FROM t, regexp_split_to_table(s, ',') AS part", around="SELECT part {}"),
    value("regexp_split_to_array(s, ',')"),
    value("s SIMILAR TO '(ab|cd)%'"),
    value("overlay(s PLACING 'new' FROM 2 FOR 3)"),
    value("multiIf(x > 1, 'many', 'one')", "CASE WHEN x > 1 THEN 'many' ELSE 'one' END"),
    value("ts BETWEEN SYMMETRIC b AND a"),
    value("ts BETWEEN ASYMMETRIC a AND b"),
    value("any(x)", "x = ANY (ARRAY[1, 2])", OWN),
    Case("CREATE STREAM d AS SELECT x FROM t WHERE arrayJoin(doc) > 1",
         "SELECT jsonb_array_elements(doc -> 'items') FROM t", "SELECT value {}", OWN),
    value("json_build_object('name', x)", ports=OWN),
    value("array_append(doc -> 'items', x)", "(doc -> 'items') || to_jsonb(x)", OWN),
    value("string_to_array(s, ',')", ports=OWN),
    value("list::int[]", ports=PORT),
    value("jsonb_set(doc, '{a}', 'true')"),
    value("doc - 'a'"),
    Case("SELECT gen_random_uuid()", "SELECT 32", "SELECT length({})"),
    value("concat(x, y)::int[]::text[]", "json_build_array(x, y)", OWN),
    value("array_append(ARRAY[1], x)", "(doc -> 'items') || to_jsonb(x)", OWN),
    Case("SELECT n FROM t, jsonb_to_recordset(doc -> 'rows') AS r(n int)", around="{}"),
    value("concat(VARIADIC ARRAY[x, y])"),
    Case("SELECT (t).* FROM (SELECT x, y FROM t) t", around="SELECT {} FROM (SELECT x, y FROM t) t", ports=PORT),
    Case("SELECT * FROM ROWS FROM (unnest(ARRAY[1, 2]), unnest(ARRAY[3]))", around="SELECT * {}", ports=PORT),
    value("public.group_concat(s)", "string_agg(s, ', ' ORDER BY s)"),
    value("percentile_cont(ARRAY[0.5]) WITHIN GROUP (ORDER BY x)",
          "percentile_cont(0.5) WITHIN GROUP (ORDER BY x)", OWN),
    Case("SELECT rollup(y) FROM t", "SELECT y, count(*) FROM t GROUP BY ROLLUP (y)", "{}", OWN),
    Case("SELECT y, x, count(*) FROM t GROUP BY GROUPING SETS ((y, x), (y), ())",
         around="SELECT y, x, count(*) FROM t {}"),
    Case("SELECT count(*) FROM t GROUP BY ()", around="{}"),
    Case("SELECT x FROM t EXCEPT ALL SELECT y FROM t WHERE id < 3",
         around="SELECT x FROM ({} WHERE id < 3) AS numbered"),
    Case("SELECT x FROM t ORDER BY x USING > LIMIT 1", around="SELECT x FROM t {} LIMIT 1"),
    Case("SELECT x FROM t FETCH FIRST 10 ROWS ONLY", around="SELECT x FROM t {}", ports=OWN),
    Case("SELECT count(*) FROM t TABLESAMPLE BERNOULLI (10)", "SELECT true",
         "SELECT count(*) BETWEEN 700 AND 1300 FROM generate_series(1, 10000) {}"),
    Case("WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n % 3 + 1 FROM r) CYCLE n SET again USING path "
         "SELECT n FROM r WHERE NOT again", around="{}"),
    Case("WITH gone AS (DELETE FROM u WHERE id = 1) SELECT 2", around="{}; SELECT id FROM u"),
    Case("CREATE TEMP TABLE recent AS SELECT * FROM t WHERE x > 1", "SELECT count(*) FROM t WHERE x > 1", "{}"),
    Case("SELECT * INTO TEMPORARY recent FROM t WHERE x > 1", "SELECT count(*) FROM t WHERE x > 1", "{}"),
    Case("SELECT id, x INTO kept FROM t", "SELECT id, x FROM t", "DROP TABLE IF EXISTS kept; {}; SELECT * FROM kept"),
]

# The PostgreSQL port needs no advice for these.
REWRITTEN = [
    "array_append(ARRAY[1], x), array_append(string_to_array(s, ','), 'z'), array_append(NULL::int[], y)",
    "array_append(ARRAY[1], NULL), array_append('{a}', s), array_append(ARRAY[true], x > 1), array_append(ARRAY[a], b)",
    "string_to_array(trim(list, '{}'), ',')::int[], string_to_array(nullif(day, '2026-03-01'), '-')::numeric[]",
    "array_agg(x ORDER BY id)::text[], array_agg(day ORDER BY id)::date[]",
    "date_trunc('hour', b - a), date_trunc('day', a - b), date_trunc('minute', a - b)",
    "ARRAY[s]::varchar(2)[], '{abc}'::varchar(2)[], '{ab}'::varchar(2)[], ARRAY[x / 8.0]::numeric(5, 2)[]",
    "date_trunc('day', age(b, '2024-12-31Z'))::text, date_trunc('year', age(b, '2024-12-31Z'))::text",
    "percentile_cont(ARRAY[0.25, 0.5]) WITHIN GROUP (ORDER BY x)",
    "percentile_disc(ARRAY[0.25, 0.9]) WITHIN GROUP (ORDER BY x DESC)",
    "percentile_cont(ARRAY[0.5]) WITHIN GROUP (ORDER BY x) FILTER (WHERE x > 9)",
]


def plain(one: Any) -> Any:
    """A value of either port, or of PostgreSQL, in a form that they share."""
    if isinstance(one, datetime.datetime):
        return one.replace(tzinfo=None).isoformat(timespec="milliseconds") + "Z"
    if isinstance(one, datetime.date):
        return one.isoformat()
    if isinstance(one, bool | int | decimal.Decimal):
        return float(one)
    if isinstance(one, str) and one.startswith(("{", "[")):
        return plain(json.loads(one))
    if isinstance(one, dict):
        return {name: plain(one[name]) for name in sorted(one)}
    return [plain(each) for each in one] if isinstance(one, list | tuple) else one


def in_order(rows: Any) -> list[Any]:
    return sorted(plain(rows), key=repr)


@contextlib.contextmanager
def both_servers() -> Any:
    with Postgres() as postgres, driver().connect(postgres.address, autocommit=True) as oracle, \
            PostgresServer() as server, connect(server.postgres) as session:
        oracle.execute(f"SET timezone = 'UTC'; CREATE TABLE t ({COLUMNS}); {ROWS}; {KEYED}")
        for statement in (f"CREATE STREAM t ({COLUMNS}, EVENT TIME ts) PARTITIONS 1", ROWS, *KEYED.split("; ")):
            server.sql(statement)
        yield oracle, server, session


@pytest.mark.costly
def test_advice_gives_postgresql_s_result() -> None:
    def own_refusal(statement: str) -> str:
        answer = json.loads(server.sql_answer(statement)[2])
        return str(answer.get("detail") or next(text for text in answer["warnings"] if ": write " in text))

    def on_port(statement: str) -> Any:
        cursor = session.execute(statement)
        return cursor.description and cursor.fetchall()

    followed = set()
    with both_servers() as (oracle, server, session):
        samples = snappy(series("hits", {}, [(1_767_225_600_000, 1), (1_767_225_660_000, 7)]))
        assert server.request("POST", "/api/v1/write", samples, {**PROTOBUF, "Content-Encoding": "snappy"})[0] == 204
        ways = {"own": (own_refusal, server.sql), "port": (lambda refused: failure(session, refused), on_port)}
        for case in CASES:
            meant = case.meant is not None and in_order(oracle.execute(case.meant or case.refused).fetchall())
            for port in case.ports:
                refusal, run = ways[port]
                message = refusal(case.refused)
                assert ": write " in message, (port, case.refused, message)
                advice = message.partition(": write ")[2].partition(". ")[0]
                followed.add(advice)
                rows = [run(statement) for statement in case.around.format(advice).split("; ")][-1]
                assert case.meant is None or in_order(rows) == meant, (port, case.refused, advice, rows, meant)
    table = re.sub(r'"\s+"', "", TABLE.read_text())
    listed = set(re.findall(r'^    \{"[^"]+",\s+(?:a_function|"[^"]+"),\s+"([^"]+)"', table, re.MULTILINE))
    assert followed == listed, followed ^ listed


def test_advice_for_keys_works() -> None:
    with both_servers() as (_, server, session):
        assert "as INTEGER, and send its values" in failure(session, "CREATE TABLE k (id serial PRIMARY KEY)")
        insert = "INSERT INTO u VALUES (2), (3) ON CONFLICT {} DO NOTHING"
        assert "as in ON CONFLICT (id)" in failure(session, insert.format("ON CONSTRAINT u_pkey"))
        assert "fill it with INSERT ... SELECT" in failure(session, "CREATE TABLE copied AS SELECT * FROM u")
        session.execute(insert.format("(id)"))
        assert server.sql("SELECT id FROM u ORDER BY 1") == [[1], [2], [3]]


def test_advice_is_not_needed_for_plain_rewrites() -> None:
    with both_servers() as (oracle, _, session):
        for items in REWRITTEN:
            ours, theirs = (in_order(each.execute(VALUE.format(items)).fetchall()) for each in (session, oracle))
            assert ours == theirs, (items, ours, theirs)


def test_advice_on_two_conversions_of_a_zone() -> None:
    local = "{} AT TIME ZONE 'America/New_York'"
    twice = local.format("{} AT TIME ZONE 'UTC'")
    with both_servers() as (oracle, _, session):
        for item, is_refused in [(twice.format("ts"), True), (twice.format("coalesce(ts, a)"), True),
                                 ("timezone('Asia/Tokyo', timezone('utc', ts))", True), (local.format("ts"), False),
                                 (twice.format("ts::timestamptz"), False), (twice.format("now()"), False),
                                 (twice.format("ts::timestamp"), False),
                                 (local.format("ts AT TIME ZONE 'Asia/Tokyo'"), False)]:
            if is_refused:
                assert "leave out the first conversion" in failure(session, VALUE.format(item)), item
            else:
                session.execute(VALUE.format(item))
        for query in ("SELECT {} FROM (SELECT ts AT TIME ZONE 'UTC' AS u FROM t) s",
                      "WITH a AS (SELECT ts AT TIME ZONE 'UTC' AS v FROM t), b AS (SELECT v AS u FROM a) "
                      "SELECT {} FROM (SELECT * FROM b) s"):
            assert local.format("write x") in failure(session, query.format(local.format("u"))), query
        meant = oracle.execute(VALUE.format(twice.format("ts::timestamp"))).fetchall()
        assert session.execute(VALUE.format(local.format("ts"))).fetchall() == meant


def test_advice_on_the_schema_public() -> None:
    with PostgresServer() as server:
        server.sql("CREATE STREAM sales (n INTEGER)")
        for statement in ("SELECT * FROM public.sales", "CREATE QUERY q AS SELECT * FROM public.sales"):
            status, _, body = server.sql_answer(statement)
            assert status >= 400 and "only the PostgreSQL port has the schema public" in str(body), body
        server.sql('CREATE STREAM "public.sales" (n INTEGER)')
        server.sql("CREATE QUERY q AS SELECT * FROM public.sales")
