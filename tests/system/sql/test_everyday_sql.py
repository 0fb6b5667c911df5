"""The SQL that people type from habit: the answer of a real PostgreSQL with the same rows, or a message that helps."""
import json
import random
import tempfile

from support.databases import Postgres
from support.everyday_sql import COLUMNS, load, orders, same
from support.harness import Server, wait_live
from support.released import RELEASED, unpack

# Asked of every row.
VALUES = """
ts::date | CAST(ts AS DATE) | ts::date + 7 | done::date - ts::date | ts::date - DATE '2026-01-01' | qty::text
CAST(qty AS VARCHAR(10)) | price::int | qty::numeric / 4 | qty::double precision / 3 | price::numeric(10, 1)
'2026-03-06'::timestamp | TIMESTAMP '2026-03-06 10:00:00' | (payload->>'score')::int | (payload->>'paid')::boolean
to_timestamp((payload->>'at')::bigint) | ts + interval '1 hour' | ts - interval '90 minutes' | ts + interval '1 month'
ts - interval '1 year 2 days' | ts + qty * interval '1 day' | interval '2 weeks' + ts | ts + '36 hours'::interval
ts + interval '1' day | ts + (qty || ' days')::interval | ts::date + interval '12 hours' | ts + interval '01:30:00'
date_trunc('minute', ts) | date_trunc('hour', ts) | date_trunc('day', ts) | date_trunc('week', ts)
date_trunc('month', ts) | date_trunc('quarter', ts) | date_trunc('year', ts) | date_trunc('day', ts, 'Europe/Berlin')
date_trunc('month', ts) + interval '1 month' - interval '1 day' | ts AT TIME ZONE 'America/New_York'
(ts AT TIME ZONE 'Asia/Tokyo')::date | extract(hour FROM ts AT TIME ZONE 'Europe/Berlin') | extract(year FROM ts)
extract(month FROM ts) | extract(day FROM ts) | extract(hour FROM ts) | extract(minute FROM ts) | extract(dow FROM ts)
extract(second FROM ts) | extract(isodow FROM ts) | extract(doy FROM ts) | extract(week FROM ts)
extract(isoyear FROM ts) | extract(quarter FROM ts) | extract(epoch FROM ts) | date_part('hour', ts)
floor(extract(epoch from ts)/300)*300 | extract(epoch FROM done - ts) | extract(day FROM done - ts) | lower(name)
upper(name) | left(name, 2) | right(name, 3) | lpad(qty::text, 4, '0') | rpad(name, 9, '.') | reverse(name)
split_part(name, '-', 2) | position('-' IN name) | strpos(name, 'a') | substring(name FROM 2 FOR 3) | char_length(name)
substring(name FROM '[0-9]+') | trim(both 'a' FROM name) | concat(name, '/', qty) | concat_ws(',', name, NULL, id)
regexp_replace(name, '[a-e]', '_', 'g') | regexp_replace(name, '(.)-', '\\1+') | greatest(qty, 5) | least(ts, done)
qty ^ 2 | round(qty * 37, -1) | coalesce(done, '2026-01-01') | CASE WHEN paid THEN qty ELSE 0 END::text
'2026-03-06 10:00'::timestamp AT TIME ZONE 'Europe/Berlin' | ts::timestamp AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo'
extract(epoch FROM (done - ts) / 2) | coalesce(done, ts::date) | CASE WHEN paid THEN ts ELSE '2026-01-01' END
substring(name, '[0-9]+') | '[1, 2, 3]'::jsonb->>-1 | sum(qty) OVER (ORDER BY ts RANGE INTERVAL '7 days' PRECEDING)
sum(qty) OVER (ORDER BY ts::date RANGE BETWEEN INTERVAL '6 days' PRECEDING AND CURRENT ROW)
lag(ts, 1, '2026-01-01') OVER (ORDER BY id) | extract(epoch FROM ts - lag(ts, 1, '2025-12-01') OVER (ORDER BY id))
"""
# Asked as the WHERE of a list of ids.
CONDITIONS = """
ts::date = '2026-03-06' | ts::date >= '2026-03-06 12:00' ::timestamp | ts > current_date - 7 | ts < current_date + 3650
ts > now() - interval '100 years' | ts < DATE '2026-03-06' - 7 | ts >= to_timestamp(1772698500) | ts < current_timestamp
ts > '2026-03-20'::timestamptz - interval '10 days' | done - ts > interval '1 day' | done - ts < '12 hours'
ts BETWEEN '2026-02-01T00:00:00Z' AND '2026-03-01T00:00:00Z' | date_trunc('month', ts) = '2026-03-01'
extract(dow FROM ts) IN (0, 6) | extract(hour FROM ts) > '12' | name ILIKE 'ada%' | name NOT ILIKE '%B%'
name ILIKE 'émile%' | name ~ '^[A-Z]' | name ~* '^a' | name !~ '[0-9]' | name !~* 'BO' | regexp_like(name, 'a-')
starts_with(name, 'bo') | paid = 'true' | paid | NOT paid | payload->>'paid' = 'true' | payload->>'user' = '42'
payload->>'user' IN ('41', '43') | payload->>'user' <> '42' | (payload->>'score')::int > 9 | qty = '3'
qty IS DISTINCT FROM 3 | done IS NULL | ts::date BETWEEN '2026-02-01' AND '2026-02-28'
ts::time BETWEEN '9:00' AND '17:00' | ts::time < '9:30'::time | paid::text = 'true' | lower(payload->>'paid') = 'true'
payload->>'paid' ILIKE 'TRUE'
"""
# Asked of all rows, and of each group.
AGGREGATES = """
percentile_cont(0.5) WITHIN GROUP (ORDER BY price) | percentile_disc(0.9) WITHIN GROUP (ORDER BY qty) | stddev(price)
percentile_disc(0.25) WITHIN GROUP (ORDER BY qty DESC) | mode() WITHIN GROUP (ORDER BY qty) | stddev_pop(qty)
variance(price) | var_pop(price) | corr(qty, price) | covar_samp(qty, price) | bool_or(paid) | bool_and(paid)
string_agg(name, ',' ORDER BY ts DESC) | count(*) FILTER (WHERE name ILIKE 'a%') | avg(qty)::int | max(ts)::date
count(DISTINCT ts::date) | sum(qty)::numeric / count(*) | max(ts) + interval '1 day' | sum((payload->>'score')::int)
extract(epoch FROM avg(done - ts))::int | round(avg(price)::numeric, 2)
"""
# Ours, and the same question in PostgreSQL's words.
OWN_WORDS = [
    ("median(price)", "percentile_cont(0.5) WITHIN GROUP (ORDER BY price)"),
    ("approx_quantile(qty, 0.9)", "percentile_disc(0.9) WITHIN GROUP (ORDER BY qty)"),
    ("first(name), last(name)", "(array_agg(name ORDER BY ts))[1], (array_agg(name ORDER BY ts DESC))[1]"),
    ("arg_max(id, price)", "(array_agg(id ORDER BY price DESC, ts))[1]"),
    ("max(payload->>'score')::int", "max((payload->>'score')::int)"),
    ("countIf(ts >= 1772698500)", "count(*) FILTER (WHERE ts >= to_timestamp(1772698500))"),
    ("countIf(strftime('%H', ts) > 12)", "count(*) FILTER (WHERE extract(hour FROM ts) > 12)"),
    ("min(bucket(payload->>'at', '1w'))", "min(date_trunc('week', ts))"),
    ("min(strftime('%G-%V', ts))", "min(to_char(ts, 'IYYY-IW'))"),
    ("min(date(ts, '-1 week'))", "min(ts)::date - 7"),
    ("min(CAST(ts AS STRING)), min(json_object('t', ts)->>'t')", "min(ts), min(ts)"),
    ("min(strftime(ts, '%Y-%m'))", "min(to_char(ts, 'YYYY-MM'))"),
    ("min(date((payload->>'at')::bigint))", "min(ts)::date"),
    ("countIf(payload->>'at' > DATE '2026-03-06' - 7)", "count(*) FILTER (WHERE ts > '2026-02-27')"),
    ("min(payload->>'score' || '/' || payload->>'user')", "min((payload->>'score') || '/' || (payload->>'user'))"),
    ("median(ts), median(ts)::text",
     "to_timestamp(percentile_cont(0.5) WITHIN GROUP (ORDER BY extract(epoch FROM ts))), "
     "to_timestamp(percentile_cont(0.5) WITHIN GROUP (ORDER BY extract(epoch FROM ts)))"),
    ("min(coalesce(done, 'open')), min(format('%s', ts))", "min(done), min(ts)"),
    ("min(date(epoch_ms(ts), 'unixepoch')), min(date(ts / 1000, 'unixepoch'))", "min(ts)::date, min(ts)::date"),
    ("countIf(split_part(name, '-', 2) <> 12)", "count(*) FILTER (WHERE split_part(name, '-', 2) <> '12')"),
    ("countIf(coalesce(qty::text, '0') > 9)", "count(*) FILTER (WHERE qty > 9)"),
]
REFUSED = [
    ("SELECT CAST(qty AS money) FROM o", "money", "INTEGER, REAL"),
    ("SELECT id FROM o WHERE ts > 2027-01-01", "2027", "quotes"),
    ("SELECT id FROM o WHERE ts > 03/06/2026", "03", "quotes"),
    ("CREATE MATERIALIZED VIEW v AS SELECT countIf(paid) AS n FROM o", "countIf", "count(*) FILTER"),
    ("SELECT ts::date, date_format(ts, '%Y') FROM o", "date_format", "strftime"),
    ("SELECT id FROM o FETCH FIRST 3 ROWS ONLY", "FETCH", "LIMIT"),
    ("SELECT strftime('%Q', ts) FROM o", "'%Q'", "%Y"),
    ("SELECT date(ts, 'start of week') FROM o", "'start", "date_trunc"),
    ("SELECT * FROM json_each('[1]') AS t(a, b)", "(a", "AS t(a, b)"),
    ("SELECT ts::date FROM o EXCEPT SELECT date_trunc('day', ts) FROM o", "EXCEPT", "epoch_ms(x)"),
    ("SHOW COLUMNS FROM o", "COLUMNS", "DESCRIBE"),
    ("SELECT ts::date, ts + interval '1 day', nope FROM (SELECT ts FROM o)", "nope", "no such column"),
]


def listed(text):
    return [item for line in text.strip().splitlines() for item in line.split(" | ")]


def test_everyday_questions_have_postgresqls_answers():
    texts = [f"SELECT {value} FROM o ORDER BY id" for value in listed(VALUES)]
    texts += [f"SELECT id FROM o WHERE {condition} ORDER BY id" for condition in listed(CONDITIONS)]
    for aggregate in listed(AGGREGATES):
        texts += [f"SELECT {aggregate} FROM o", f"SELECT paid, {aggregate} FROM o GROUP BY 1 ORDER BY 1"]
    texts.append("SELECT d + 1, n FROM (SELECT CAST(ts AS DATE) d, count(*) n FROM o GROUP BY 1) x ORDER BY 1")
    texts.append("SELECT stddev(qty) OVER (ORDER BY id ROWS 3 PRECEDING) FROM o ORDER BY id")
    texts.append("SELECT extract(epoch FROM gap) FROM (SELECT id, ts - lag(ts) OVER (ORDER BY id) AS gap FROM o) x "
                 "ORDER BY id")
    texts.append("SELECT extract(epoch FROM wait)::int FROM (SELECT avg(done - ts) AS wait FROM o) x")
    texts += ["VALUES (TIMESTAMP '2026-03-06', 1)", "SELECT NULL UNION ALL SELECT max(ts) FROM o",
              "WITH t(a) AS (VALUES (NULL), (TIMESTAMP '2026-03-06')) SELECT a, a > '2026-01-01' FROM t",
              "SELECT * FROM (SELECT max(ts) FROM o UNION ALL SELECT NULL) x",
              "SELECT extract(epoch FROM column1) FROM (VALUES (INTERVAL '1 hour'), (NULL)) x",
              "WITH l AS (SELECT id, ts AT TIME ZONE 'Asia/Tokyo' AS t FROM o) "
              "SELECT t::timestamp AT TIME ZONE 'Asia/Tokyo' FROM l ORDER BY id"]
    questions = [(text, text) for text in texts] + [(f"SELECT {a} FROM o", f"SELECT {b} FROM o") for a, b in OWN_WORDS]
    questions.append(("SELECT id FROM o ORDER BY payload->>'score' DESC, id",
                      "SELECT id FROM o ORDER BY (payload->>'score')::int DESC, id"))
    questions.append(("SELECT payload->>'score' FROM o ORDER BY qty > 0, 1;",
                      "SELECT (payload->>'score')::int FROM o ORDER BY 1"))
    questions.append(("SELECT strftime('%H', ts) AS h FROM o GROUP BY h HAVING h > 20 ORDER BY 1",
                      "SELECT DISTINCT to_char(ts, 'HH24') FROM o WHERE extract(hour FROM ts) > 20 ORDER BY 1"))
    assert len(questions) >= 150
    with Server() as server, Postgres() as postgres:
        load(server)
        columns = COLUMNS.format(real="float8", time="timestamptz", json="jsonb")
        postgres.rows(f"CREATE TABLE o ({columns}); INSERT INTO o SELECT * FROM "
                      f"json_populate_recordset(NULL::o, '{json.dumps(list(orders()))}')")
        # The database's own collation knows the letter case of ASCII only.
        postgres.rows('ALTER TABLE o ALTER name TYPE text COLLATE "und-x-icu"')
        script = "SET timezone = 'UTC'; " + "".join(f"{text}; SELECT '====';" for _, text in questions)
        lines = postgres.rows(script, "-P", "null=NULL")
        wrong = []
        for (text, _), answer in zip(questions, "\n".join(lines).split("====")[:-1], strict=True):
            want = [line.split("|") for line in answer.split("\n")[0 if text is texts[0] else 1:-1]]
            status, _, body = server.sql_answer(text)
            rows = json.loads(body).get("rows", [])
            agrees = len(rows) == len(want) and all(all(map(same, a, b)) for a, b in zip(rows, want))
            if status != 200 or not agrees or "warnings" in json.loads(body):
                wrong.append(f"{text}: {str(rows or body)[:170]}, not {want[:3]}")
        assert not wrong, "\n".join(wrong)


def test_errors_and_warnings_name_our_spelling():
    with Server() as server:
        load(server)
        for text, place, hint in REFUSED:
            status, _, body = server.sql_answer(text)
            fault = json.loads(body)
            assert status >= 400 and hint in fault["detail"] and fault["position"] == text.index(place), (text, fault)
        mixed = "SELECT sum(value) FROM json_each('[\"1,200.50\", 300]')"
        answer = json.loads(server.sql_answer(mixed)[2])
        assert answer["rows"] == [[300]] and "'1,200.50'" in answer["warnings"][0], answer
        for text, warning in [
            ("SELECT date_trunc('day', ts) AS ts FROM o GROUP BY ts", "GROUP BY 1"),
            ("SELECT id FROM o WHERE ts > now() - 100 * 86400", "milliseconds"),
            ("SELECT t AT TIME ZONE 'Asia/Tokyo' FROM (SELECT ts AT TIME ZONE 'Asia/Tokyo' AS t FROM o)",
             "t::timestamp"),
            ("SELECT format('{} of {}', id, name) FROM o", "take %s"),
            ("SELECT format('%s %L', id, name) FROM o", "take %s"),
            ("SELECT strftime(ts, '%H:%M:%S.%f') FROM o", "write %f"),
            ("SELECT done::time - 2 FROM o", "INTERVAL"),
            ("SELECT id FROM o WHERE ts::date > '03/01/2026'", "'2026-03-01'"),
            ("SELECT id FROM o WHERE ts::time > 'noon'", "'17:00'"),
            ("SELECT date_trunc('hour', done - ts) FROM o", "/ 3600000"),
            ("CREATE ALERT recent AS SELECT id FROM o WHERE ts > now() - 300", "INTERVAL '300 seconds'"),
        ]:
            assert warning in json.loads(server.sql_answer(text)[2])["detail"], text
        assert b"'1,200.50'" in server.sql_answer("SELECT -value FROM json_each('[\"1,200.50\"]')")[2]
        for output in ("table", "csv"):
            done = server.cli("sql", "SELECT count(*) FROM o WHERE ts > now() - 1200", "-o", output)
            assert done.returncode == 0 and "INTERVAL '1200 seconds'" in str(done.stderr), done


def test_a_view_gives_the_rows_of_the_same_query():
    items = "ts::date AS day, extract(dow FROM ts + interval '1 day') AS next, count(*) AS n"
    items += ", max(payload->>'score') AS best, sum(qty) / 2 AS half"
    rest = "WHERE name ~* '^a' OR name ILIKE 'é%' GROUP BY {}day, next"
    with Server() as server:
        load(server)
        made = server.sql_answer(f"CREATE MATERIALIZED VIEW v AS SELECT {items} FROM TUMBLE(o, 1d) "
                                 f"{rest.format('window_start, ')} SEMANTICS 3")
        assert made[0] < 300, made
        wait_live(server, "v")
        want = server.sql(f"SELECT {items} FROM o {rest.format('')} ORDER BY 1 SEMANTICS 11")
        assert len(want) > 5 and server.sql("SELECT * FROM v ORDER BY 1") == want


def test_everyday_views_know_their_days_durations_and_texts() -> None:
    items = ("strftime('%H', ts) AS h, max(ts::date) - min(ts::date) AS days, max(done - ts) AS longest, "
             "extract(epoch FROM avg(done - ts)) AS seconds, avg(done - ts) AS wait")
    query = f"SELECT {items} FROM o GROUP BY h HAVING h > 9 AND max((payload->>'at')::timestamp) > '2026-02-01'"
    outer = "SELECT h, days, longest, seconds, extract(epoch FROM wait) FROM {} WHERE h < 22 ORDER BY 1"
    with Server() as server:
        load(server)
        server.sql(f"CREATE MATERIALIZED VIEW v AS {query}")
        wait_live(server, "v")
        rows = server.sql(outer.format("v"))
        assert len(rows) == 5 and rows == server.sql(outer.format(f"({query})")), rows
        assert all(9 < int(h) < 22 and (seconds or 0) < 300_000 and seconds == wait for h, _, _, seconds, wait in rows)
        ends = "SELECT id, coalesce(done, ts::date) AS ended FROM o"
        server.sql(f"CREATE STREAM d AS {ends}")
        wait_live(server, "d")
        assert server.sql("SELECT * FROM d ORDER BY id") == server.sql(f"{ends} ORDER BY id")


def test_everyday_views_streams_and_checks_have_the_rules_of_queries() -> None:
    values = ["printf('%s %d', ts, ts)", "coalesce(done, 'open')", "date(ms, 'unixepoch')", "substr(name, 3) <> 12",
              "upper(coalesce(nullif(done, ts), 'open'))"]
    shown, ms = "2026-03-06T00:00:00.000Z", 1772755200000
    items = ", ".join(f"{value} AS c{i}" for i, value in enumerate(values))
    least = ", ".join(f"min({value}) AS c{i}" for i, value in enumerate(values))
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, done TIMESTAMP, name TEXT, "
                   "ms INTEGER CHECK (date(ms, 'unixepoch') IS NOT NULL))")
        server.sql(f"CREATE STREAM d AS SELECT {items} FROM s")
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT {least} FROM s")
        server.sql(f"CREATE MATERIALIZED VIEW old AS SELECT {least}, approx_quantile(ts, 1) AS q "
                   "FROM TUMBLE(s, 1d) GROUP BY window_start SEMANTICS 2")
        server.sql("CREATE MATERIALIZED VIEW w AS SELECT percentile_disc(ts, 0.5) AS t, coalesce(max(done), 'open') "
                   "AS ended FROM s")
        server.sql("CREATE MATERIALIZED VIEW numbers AS SELECT median(ts) AS m, approx_quantile(ts, 1) AS q FROM s")
        server.post("s", json.dumps({"ts": shown, "done": shown, "ms": ms, "name": "a-x"}))
        want = [[f"{shown} {ms}", shown, "2026-03-06", 1, "OPEN"]]
        for name in "d", "v", "old", "w", "numbers":
            wait_live(server, name)
        for text in f"SELECT {items} FROM s", "SELECT * FROM d", "SELECT * FROM v":
            assert server.sql(text) == want, text
        assert server.sql("SELECT c0, c1, c2, c3, c4 FROM old") == [[f"{ms} {ms}", ms, None, 1, None]]
        assert server.sql("SELECT * FROM w") == [[shown, shown]]
        assert server.sql("SELECT * FROM numbers") == [[shown, shown]]


def test_everyday_a_computed_modifier_can_say_unixepoch() -> None:
    with Server() as server:
        assert server.sql("SELECT date(n, m), strftime('%Y', n, 'unix' || 'epoch'), time(3600, m), "
                          "date(n, 1 || ' day') FROM (SELECT 1772755200 AS n, 'unixepoch' AS m)") == [
            ["2026-03-06", "2026", "01:00:00", "2026-03-07"]]


def test_everyday_times_are_shown_as_times() -> None:
    shown, ms = "2026-03-06T00:00:00.000Z", 1772755200000
    with Server() as server:
        server.sql("CREATE STREAM s (ts TIMESTAMP, done TIMESTAMP)")
        server.sql("CREATE MATERIALIZED VIEW v AS SELECT avg(done - ts) AS wait FROM s")
        server.post("s", json.dumps({"ts": shown, "done": shown}))
        wait_live(server, "v")
        assert server.sql("SELECT median(ts), median(DISTINCT ts), min(DISTINCT ts), avg(ts)::timestamp FROM s") == [
            [shown] * 4]
        assert server.sql("SELECT c - ts, c / 1000, c = ts FROM (SELECT ts, coalesce(done, '') AS c FROM s)") == [
            [0, ms // 1000, 1]]
        assert server.sql("SELECT upper(coalesce(nullif(done, ts), 'open')) || '!' FROM s") == [["OPEN!"]]
        assert server.sql("SELECT 'total' UNION ALL SELECT ts FROM s") == [["total"], [shown]]
        assert server.sql("SELECT date(253402300799, 'unixepoch')") == [["9999-12-31"]]
        assert server.sql("DESCRIBE v") == [["wait", "REAL"]]  # a sink makes its column from this type


def test_everyday_show_tables_and_describe() -> None:
    with Server() as server:
        server.sql('CREATE STREAM "my-s" (n INTEGER, ts TIMESTAMP)')
        server.sql("CREATE TABLE t (k TEXT, PRIMARY KEY (k))")
        server.sql('CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM "my-s"')
        assert server.sql("SHOW TABLES") == [["my-s", "stream"], ["t", "table"], ["v", "view"]]
        assert server.sql("SHOW CONNECTIONS") == []
        for text in "DESCRIBE my-s", 'describe stream "my-s";':
            assert server.sql(text) == [["n", "INTEGER"], ["ts", "TIMESTAMP"]]
        assert server.sql("DESCRIBE TABLE t") == [["k", "TEXT"]]
        assert server.sql("DESCRIBE sys.connections")[0] == ["name", "TEXT"]
        assert server.sql_answer("DESCRIBE nope")[0] == 404


def test_everyday_json_values_are_ordered_and_tested_by_what_they_say():
    values = ["01234", 300, "9", -2.5, "-10", None]
    flags = ["true", True, "false", False, "true", None]
    x, paid = "payload->>'x'", "payload->>'paid'"
    with Server() as server:
        server.sql("CREATE STREAM s (id INTEGER, payload JSON)")
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT min({x}) AS low, max({x}) AS high, "
                   f"max({x}) FILTER (WHERE id > 0) AS rest FROM TUMBLE(s, 1d) GROUP BY window_start SEMANTICS 3")
        body = json.dumps([{"id": i, "payload": {"x": v, "paid": flags[i]}} for i, v in enumerate(values)])
        assert server.request("POST", "/v1/streams/s/events", body, {"Content-Type": "application/json"})[0] == 200
        wait_live(server, "v")
        for text, want in [
            (f"SELECT min({x}), max({x}), max({x}) FILTER (WHERE id > 0), max({x}) + 1 FROM s",
             [["-10", "01234", 300, 1235]]),
            ("SELECT low, high, rest FROM v", [["-10", "01234", 300]]),
            (f"SELECT id, min({x}) FROM s", [[4, "-10"]]),
            (f"SELECT greatest({x}, 10), min({x}, 10) FROM s WHERE id IN (0, 3)", [["01234", 10], [10, -2.5]]),
            (f"SELECT max({x}) OVER (ORDER BY id ROWS 1 PRECEDING) FROM s ORDER BY id",
             [["01234"], ["01234"], [300], ["9"], [-2.5], ["-10"]]),
            (f"SELECT max({x}) AS m FROM s GROUP BY id % 3 ORDER BY m", [["9"], [300], ["01234"]]),
            (f"SELECT id FROM s WHERE {paid}", [[0], [1], [4]]),
            (f"SELECT id FROM s WHERE NOT {paid}", [[2], [3]]),
            (f"SELECT countIf({paid}), sum(iif({paid}, 1, 0)) FROM s WHERE ({paid} OR id = 2) AND id > 0", [[2, 2]]),
            (f"SELECT CASE 300 WHEN {x} THEN id END FROM s WHERE 200 BETWEEN 0 AND {x} AND id > 0", [[1]]),
        ]:
            assert json.loads(server.sql_answer(text)[2]).get("rows") == want, (text, server.sql_answer(text))


def test_everyday_casts_keep_digits_and_doubtful_values_warn():
    big = 9007199254740993
    with Server() as server:
        text = f"SELECT CAST({big} AS NUMERIC), '{big}'::decimal(20, 0), CAST('7' AS UNSIGNED BIG INT), "
        text += "'7'::unsigned big int, CAST(7 AS VARYING CHARACTER(9)), CAST(7 AS NCHAR(5)), '1.5'::real"
        assert json.loads(server.sql_answer(text)[2])["rows"] == [[big, big, 7, 7, "7", "7", 1.5]]
        assert "'1,5'" in json.loads(server.sql_answer("SELECT '1,5'::real")[2])["detail"]
        assert "milliseconds" in json.loads(server.sql_answer("SELECT now() - 1")[2])["detail"]
        for text, rows, warning in [
            ("SELECT abs('ada'), abs('-2'), round(json('{\"x\":\"1,5\"}') ->> 'x')", [[None, 2, None]], "'ada'"),
            ("SELECT rfc3339(1772698500)", [["1970-01-21T12:24:58.500Z"]], "CAST(x AS TIMESTAMP)"),
            ("SELECT rfc3339(value + 0) FROM json_each('[1772698500]')", [["1970-01-21T12:24:58.500Z"]], "1772698500"),
            ("SELECT value AS v FROM json_each('[\"9\"]') UNION SELECT value FROM json_each('[\"10\"]') ORDER BY v",
             [["10"], ["9"]], "CAST(x AS REAL)"),
        ]:
            answer = json.loads(server.sql_answer(text)[2])
            assert answer["rows"] == rows and warning in " ".join(answer["warnings"]), answer


def test_everyday_percentiles_in_views_are_those_of_queries() -> None:
    items = ("median(x) AS a, percentile_cont(0.9) WITHIN GROUP (ORDER BY x) AS b, percentile_disc(n, 0.25) AS c, "
             "percentile_disc(0.5) WITHIN GROUP (ORDER BY n ASC) FILTER (WHERE n > 3) + 1 AS d")
    rng = random.Random(1)
    events = [{"k": i % 3, "n": rng.randrange(-5, 900), "x": rng.choice((None, 0.5, rng.random() * 1e6)),
               "ts": 1_700_000_000_000 + 1000 * i} for i in range(300)]
    rng.shuffle(events)  # so that sessions are merged
    with Server() as server:
        server.sql("CREATE STREAM s (k INTEGER, n INTEGER, x REAL, ts TIMESTAMP, EVENT TIME ts)")
        server.sql(f"CREATE MATERIALIZED VIEW exact AS SELECT k, {items} FROM s GROUP BY k")
        # Stored views of version 0.9 still estimate beyond 10,000 values.
        server.sql(f"CREATE MATERIALIZED VIEW v AS SELECT k, {items} FROM s GROUP BY k SEMANTICS 11")
        server.sql(f"CREATE MATERIALIZED VIEW w AS SELECT k, {items} FROM SESSION(s, 3s) GROUP BY window_start, k "
                   "SEMANTICS 11")
        for view in "exact", "v", "w":
            wait_live(server, view)
        for at in range(0, len(events), 60):
            server.post("s", json.dumps(events[at:at + 60]), "application/json")
        server.stop()
        server.start()
        want = server.sql(f"SELECT k, {items} FROM s GROUP BY k ORDER BY k")
        for view in "exact", "v", "w":
            assert json.dumps(server.sql(f"SELECT * FROM {view} ORDER BY k")) == json.dumps(want)

        def median_after(numbers: range) -> float:
            sent = server.post("s", "\n".join(json.dumps({"k": 9, "x": x, "ts": 1_700_000_000_000}) for x in numbers))
            query = "SELECT a FROM v WHERE k = 9 UNION SELECT a FROM w WHERE k = 9"
            (median,), = server.sql(query, min_index=sent[1]["applied_index"])
            return float(median)
        assert median_after(range(10_000)) == 4999.5
        assert median_after(range(10_000, 10_400)) == 5216  # the middle of a bucket of the sketch
        assert server.sql("SELECT a FROM exact WHERE k = 9") == [[5199.5]]


def test_everyday_new_checks_mean_what_queries_do_and_old_ones_keep_their_rules() -> None:
    old = "a TEXT CHECK (lower(a) <> 'é'), n INTEGER CHECK (n > 0)"
    with tempfile.TemporaryDirectory(prefix="weir-test-") as folder:
        unpack(RELEASED, "clean", folder + "/d")
        with Server(folder) as server:
            stored = json.loads(server.request("GET", "/v1/streams/access")[2])["settings"]["statement"]
            server.sql(stored.replace("CREATE STREAM", "CREATE OR REPLACE STREAM"))
            server.sql("ALTER STREAM access ADD COLUMN b TEXT CHECK (lower(b) <> 'é')")
            stored = json.loads(server.request("GET", "/v1/streams/access")[2])["settings"]["statement"]
            assert "CHECK (bytes >= 0) FROM" in stored and "CHECK (lower(b) <> 'é') SEMANTICS" in stored, stored
    with Server() as server:
        new = (f"CREATE OR REPLACE STREAM new ({old}, ts TIMESTAMP CHECK (ts::date <> '2026-03-06'), "
               "c TEXT CHECK (c ~ '^x'))")
        server.sql(new)
        server.stop()
        server.start()
        stated = json.loads(server.request("GET", "/v1/streams/new")[2])["settings"]["statement"]
        assert "CHECK (c ~ '^x') SEMANTICS 12" in stated and "CHECK (n > 0)," in stated, stated
        for again in new, stated.replace("CREATE STREAM", "CREATE OR REPLACE STREAM"):
            server.sql(again)
        for stream, event, accepted in [("new", {"a": "É"}, 0), ("new", {"c": "yx"}, 0),
                                        ("new", {"ts": "2026-03-06T10:00:00Z"}, 0),
                                        ("new", {"ts": "2026-03-07T10:00:00Z", "c": "xy", "a": "e", "n": 1}, 1)]:
            assert server.post(stream, json.dumps(event))[1]["accepted"] == accepted, (stream, event)
        assert "CHECK (c ~ '^x')" in str(server.sql("SELECT message FROM new_dead_letters"))
