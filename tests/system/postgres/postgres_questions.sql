-- Questions that test_postgres_dialect.py asks of PostgreSQL and of us, in each of three zones. Each ends with a
-- semicolon and an empty line. The answers must be equal, unless a comment before the question says "Not supported", or
-- "Differs:" and then the words with which the manual says so.

SELECT -2 ^ 2, 2 * 3 ^ 2, 1 + 2 || 'a', 1 < 2 IS TRUE, NOT 1 = 2, 1=-1, 5 % 3, 5.5 % 2, 1 << 2 + 1, - -3, 7 / 2.0, -7
  / 2;

SELECT id, name IS NULL, name IS NOT DISTINCT FROM '', paid IS NOT TRUE, paid IS UNKNOWN, n BETWEEN -7 AND 2, n NOT IN
  (2, 3) FROM kinds ORDER BY 1;

SELECT substr('hello', -1, 4), substring('hello' from 2), substring('hello' for 2), substring('hello' from 'l+'),
  position('l' in 'hello'), trim(leading 'h' from 'hello'), trim('  a '), left('hello', -1), lpad('a', 3, 'x'),
  split_part('a,b', ',', 2), concat(1, true, NULL, 1.5), concat_ws('-', 'a', 2), length('é'), octet_length('é'),
  initcap('a b'), md5('a'), ascii('a');

SELECT '{"a":true,"b":null,"c":"x","d":1.5,"e.f":2}'::jsonb ->> 'a', '{"a":[1,2,3]}'::jsonb -> 'a' ->> -1,
  '{"e.f":2}'::jsonb ->> 'e.f', '{"a":{"b":[5]}}'::jsonb #> '{a,b,0}', '{"a":"x"}'::jsonb -> 'a', ('{"a":true}'::jsonb
  ->> 'a')::boolean, '{"a":1}'::jsonb ? 'a', '{"a":1}'::jsonb @> '{"a":1}', jsonb_typeof('1'::jsonb);

SELECT id FROM kinds WHERE doc->>'n' = '10' OR doc->'b'->>'c' = 'y' OR doc->'n' = '9' ORDER BY 1;

SELECT id, doc->>k FROM kinds, (VALUES ('n')) v(k) ORDER BY 1;

SELECT id, key, value FROM kinds, jsonb_each(doc) ORDER BY 1, 2;

SELECT value, ordinality FROM jsonb_array_elements_text('["a",1,true,null]') WITH ORDINALITY;

SELECT jsonb_array_elements('["a",1,true,null,{"a":1}]');

SELECT json_build_object('a', id, 'b', paid, 'c', doc, 'd', name, 'e', true, 'f', id > 1), to_jsonb(name) FROM kinds
  ORDER BY id;

SELECT jsonb_agg(id ORDER BY id DESC), array_agg(name ORDER BY id), array_agg(DISTINCT paid ORDER BY paid),
  array_agg(id) FILTER (WHERE id > 9), string_agg(name, '|' ORDER BY n DESC), array_agg(at ORDER BY at) FROM kinds;

SELECT unnest(ARRAY[1,2]), ARRAY['a','b"c'], (ARRAY[5,6])[2], (ARRAY[5,6])[0], array_length(ARRAY[1],1),
  cardinality('{}'::int[]), array_to_string(ARRAY[1,2], '-'), string_to_array('a,b', ','), 2 = ANY('{1,2}'), 3 >
  ALL(ARRAY[1,2]), 'ab' LIKE ANY(ARRAY['a%']), ARRAY[true], ARRAY[1,2] @> ARRAY[1];

SELECT generate_series(1, 3);

SELECT d::date FROM generate_series('2026-01-31'::date, '2026-04-01', interval '1 month') d;

SELECT x FROM generate_series(0, 1, 0.5) x;

SELECT DATE '2026-03-01' - DATE '2026-02-01', DATE '2026-03-01' + 1, DATE '2026-01-31' + INTERVAL '1 month', TIMESTAMP
  '2026-03-01 10:00' AT TIME ZONE 'Europe/Berlin', TIMESTAMP WITH TIME ZONE '2026-03-01 10:00+05:30',
  '2026-03-01 10:00 Europe/Berlin'::timestamptz, INTERVAL '1' HOUR * 2, INTERVAL '1 day' / 4, - INTERVAL '1 hour',
  TIME '10:30', to_timestamp(1000000000), current_date = now()::date, '2026-03-01T10:00:00Z'::timestamptz AT TIME ZONE
  '+02';

SELECT id, at + INTERVAL '1 day', at + INTERVAL '24 hours', at::text, at::timestamp,
  at::time, to_char(at, 'HH24:MI'), at::date::timestamptz, extract(epoch from at::date), date_trunc('month', at), at >
  DATE '2026-03-29', date(at), extract(dow from at) FROM kinds ORDER BY 1;

SELECT at::text, date_trunc('hour', at), date_trunc('day', at, 'UTC'), date_trunc('day',
  at AT TIME ZONE 'UTC') FROM kinds ORDER BY id;

SELECT date_bin('7 minutes', at, '2000-01-01 00:01'), date_bin('1 week', at, '2001-01-01') FROM kinds ORDER BY id;

SELECT extract(epoch FROM INTERVAL '1 hour' * 2), date_part('year', DATE '2026-03-01'), extract(second FROM TIMESTAMP
  '2026-01-01 00:00:01.5');

SELECT id, sum(id) OVER w, lag(name) OVER (ORDER BY id), ntile(2) OVER w, count(*) OVER (ORDER BY id ROWS BETWEEN 1
  PRECEDING AND CURRENT ROW), first_value(price) OVER (ORDER BY price DESC) FROM kinds WINDOW w AS (ORDER BY id) ORDER
  BY id;

SELECT id, count(*) OVER (ORDER BY at RANGE BETWEEN INTERVAL '1 day' PRECEDING AND CURRENT ROW) FROM kinds ORDER BY
  id;

WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t WHERE n < 4) SELECT sum(n) FROM t;

WITH RECURSIVE t(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM t WHERE n < 4) SELECT n FROM t ORDER BY n DESC;

SELECT * FROM (VALUES (1, 'a'), (2, 'b')) a(x, y) FULL JOIN (VALUES (2, 'c'), (3, 'd')) b(x, z) USING (x) ORDER BY x;

SELECT * FROM (SELECT 1 a, 2 b) x NATURAL JOIN (SELECT 3 c, 1 a) y;

VALUES (2, 'a'), (1, NULL) ORDER BY 1 LIMIT ALL;

((SELECT 1) UNION (SELECT 2)) EXCEPT SELECT 1;

SELECT ((SELECT 1) + 2), (SELECT max(id) FROM kinds), EXISTS (SELECT FROM kinds), 1 IN ((SELECT 1) UNION SELECT 2),
  ARRAY(SELECT id FROM kinds ORDER BY id DESC), (1, 2) IN (SELECT 1, 2);

SELECT id, name LIKE "userName" || '%', 'a_n' LIKE "userName", 'a*' LIKE 'a*', 'ab' LIKE 'a*', 'a%' NOT LIKE 'a!%'
  ESCAPE '!', name ~* 'ZO', name !~ '^5', "userName" NOT ILIKE 'a%' FROM kinds ORDER BY 1;

SELECT '5'::int + 1, 2.5::int, '1.5'::numeric, 1.239::numeric(5,2), 'abcdef'::varchar(3), true::int, 1::boolean,
  't'::boolean, 8.0::float8::text, 12::text, 'a'::bytea, CAST('1e3' AS double precision), 1e3, 5::float / 2,
  5::numeric / 2, id::float / 2, abs(-2), sign(-2.5), mod(5, 2), floor(5) / 2, trunc(1.29, 1), power(2, 3),
  round(2.5), ceil(1.2), nullif(1, 1), least(1, 2.5) FROM kinds WHERE id = 1;

SELECT raw::text, length(raw), encode(raw, 'hex'), raw = '\x61' FROM kinds ORDER BY id;

SELECT DISTINCT ON (1) paid, id FROM kinds ORDER BY 1, id DESC;

SELECT count(*), 1 AS one, 'a' AS b FROM kinds GROUP BY 2, 3;

SELECT count(*) FROM (SELECT * FROM kinds ORDER BY id LIMIT 2) s WHERE s.paid;

SELECT count(*), max(indexrelid) FROM pg_index WHERE indrelid = 'kinds'::regclass;

SELECT attname, format_type(atttypid, atttypmod), atttypid::regtype::text, attrelid::regclass::text FROM pg_attribute
  WHERE attrelid = 'public.kinds'::regclass AND attnum > 0 ORDER BY attnum;

SELECT quote_ident('user'), quote_ident('aB'), quote_ident('ab'), quote_literal('a''b'), format('%I=%L %s%%', 'A',
  'b', 1), pg_size_pretty(123456789::bigint), to_regclass('none') IS NULL, width_bucket(5.35, 0.024, 10.06, 5);

SELECT to_char(1234.5, 'FM9,999.00'), to_date('01.03.2026', 'DD.MM.YYYY'), to_timestamp('2026-03-01T10:00:00',
  'YYYY-MM-DD"T"HH24:MI:SS');

SELECT max(at) - min(at) > INTERVAL '1 day', min(at)::date < '2000-01-01', coalesce(min(at), now()), sum(n) FILTER
  (WHERE id > 1) / 2, (max(at) - min(at)) / 2, avg(at - '2026-01-01') FILTER (WHERE id = 1) FROM kinds;

SELECT DATE '2026-01-01' UNION ALL SELECT TIMESTAMPTZ '2026-01-01 10:00Z' UNION ALL SELECT '2026-02-02' ORDER BY 1;

SELECT 'a' || NULL, 'x' || id, 'x' || paid, 'x' || at, 'x' || price FROM (SELECT id, paid, at, price, NULL::jsonb AS
  doc FROM kinds) k;

SELECT at = ANY(ARRAY['1999-12-31 23:59:59.5Z'::timestamptz]), at = ANY(SELECT max(at) FROM kinds), name =
  ANY(string_to_array('50%,x', ',')) FROM kinds ORDER BY id;

SELECT id, n FROM kinds ORDER BY n DESC, id;

SELECT 1 AS x UNION SELECT 2 INTERSECT SELECT 3;

SELECT id FROM kinds WHERE "userName" LIKE 'a%' ORDER BY id;

SELECT column_name, data_type, is_nullable FROM information_schema.columns WHERE table_name = 'kinds' ORDER BY
  ordinal_position;

SELECT doc['b']['c'] AS c, doc['b'] ->> 'c' AS text, doc['a'][0] AS first FROM kinds ORDER BY id;

SELECT d #>> '{404,1}', d #> '{404,-2}', d #>> '{404,2}', jsonb_extract_path_text(d, '404', '0', '7') FROM (SELECT
  '{"404": [{"7": true}, "b"]}'::jsonb AS d) k;

SELECT trunc(0.29, 2), trunc(-8.2, 2), trunc(1.159, 2), trunc(1234, -2);

SELECT * FROM generate_series('2026-01-01'::date, '2026-06-01'::date, '1 month');

SELECT d, count(id) FROM generate_series(date_trunc('day', TIMESTAMPTZ '2026-03-27 12:00'), '2026-03-31', '1 day') d
  LEFT JOIN kinds ON date_trunc('day', at) = d GROUP BY d ORDER BY d;

SELECT * FROM generate_series(TIMESTAMPTZ '2026-10-23 02:30', '2026-10-27', '1 day') WITH ORDINALITY;

SELECT * FROM generate_series(TIMESTAMPTZ '2026-03-28', '2026-04-02', '24 hours') a UNION ALL SELECT * FROM
  generate_series(TIMESTAMPTZ '2026-03-28 02:30', '2026-04-02', '1 day 2 hours') UNION ALL SELECT * FROM
  generate_series(TIMESTAMPTZ '2026-04-06', '2026-03-01', '-1 week') UNION ALL SELECT * FROM
  generate_series(TIMESTAMPTZ '2026-01-31', '2026-06-01', INTERVAL '1 month 1 day') UNION ALL SELECT * FROM
  generate_series(TIMESTAMPTZ '2026-01-01', '2027-01-01', 3 * INTERVAL '1 month');

SET TIME ZONE 5.5; SELECT * FROM generate_series('2026-01-01'::date, '2026-06-01'::date, '1 month');

SELECT t, t + INTERVAL '1 day 2 hours', t - INTERVAL '1 month 3 hours', t + INTERVAL '1 w', t + 2 * INTERVAL '1 day', t
  + INTERVAL '1.5 days', t + INTERVAL '1 day ago' FROM (VALUES (TIMESTAMPTZ '2026-03-28 01:30'), ('2026-10-24 02:30'),
  ('2026-10-25 02:30'), ('2026-03-29 02:30')) v(t) ORDER BY 1;

SELECT t::timestamptz, t AT TIME ZONE 'America/New_York' FROM (VALUES (TIMESTAMP '2026-10-25 02:30'),
  ('2026-10-25 01:30'), ('2026-03-29 02:30'), ('2026-03-29 01:30'), ('2026-11-01 01:30')) v(t) ORDER BY t;

SELECT date_trunc('year', at) AS "At", count(*) FROM kinds GROUP BY "At" ORDER BY "At";

SELECT -id AS "Id", id % 2 AS "N" FROM kinds ORDER BY id;

SELECT (SELECT count(*) FROM kinds WHERE id < "Id") FROM (SELECT 3 AS "Id") k;

SELECT a.*, "A".x FROM (SELECT 1 AS x) a, (SELECT 2 AS x) "A";

SELECT t::date, t::timestamp, t::timestamptz, (jsonb_build_object('t', t) ->> 't')::date AS member FROM (VALUES
  ('2026-01-01T08:00:00+09:00'), ('2026-01-01 23:30:00.5-0800'), ('2026-07-01 00:30'), ('2026-07-01'),
  ('2026-07-01T23:30:00.123456Z'), (NULL)) v(t) ORDER BY v.t;

SELECT t::timestamptz(3), t::timestamp(3), t::timestamptz(2) FROM (VALUES ('2026-01-01 10:00:00.1235'),
  ('2026-01-01 10:00:00.1234')) v(t) ORDER BY v.t;

SELECT t::time FROM (VALUES ('2026-01-01 08:00:00+09:00'), ('23:30:00.5'), ('23:30+02')) v(t) ORDER BY 1;

SELECT t + interval '90 minutes', interval '1 day 1 hour' + t, t - interval '1 month 1 second', t - time '9:30', t - '9:30',
  t + '1 hour', date '2026-03-29' + t, t + date '2026-03-29', (date '2026-03-29' + t) AT TIME ZONE 'Asia/Tokyo', t * 2,
  extract(hour from t), extract(epoch from t)::float8, to_char(t, 'HH12:MI AM'), t::interval, t > '1:00 PM'
  FROM (VALUES (time '00:10'), (time '23:30:00.5')) v(t) ORDER BY t;

SELECT at::timestamp(0), at::timestamptz(1), CAST(at AS timestamp(2) with time zone), '2026-01-01 10:00:00.5'::timestamp(0),
  '10:00:00.67'::time(0), '1.5 seconds'::interval(0), name::char, name::varchar(2) FROM kinds WHERE id <> 2 ORDER BY id;

SELECT at::timestamptz(0), at::timestamptz(3), at::timestamp(3) FROM kinds ORDER BY id;

SELECT paid, id % 2, name, count(*) FROM kinds GROUP BY ROLLUP ((paid, id % 2), name);

SELECT E'a\nb' ~ 'a.b', regexp_replace(E'a\nb', 'a.b', 'x'), substring(E'a\nb' from 'a.*'), E'a\nb' ~ ('a' || name ||
  '.b'), regexp_replace(E'a\nb', 'a.b', 'x', 'm') FROM kinds WHERE id = 2;

SELECT id, d ->> 'v', d ->> 'v' IN ('true', '0') FROM (VALUES (1, '{"v": true}'::jsonb), (2, '{"v": 1}'), (3,
  '{"v": 0}')) v(id, d) ORDER BY 1;

SELECT row_to_json(k), to_jsonb(k.*) ->> 'at' FROM kinds k ORDER BY id;

SELECT json_agg(t), array_to_json(array_agg(t)), jsonb_agg(ROW(id, big)), count(t), count(DISTINCT (big, day)) FROM
  (SELECT id, id > 2 AS big, at::date AS day, at::timestamp AS wall, ARRAY[id] AS ids, at - at AS d FROM kinds ORDER BY
  id) t;

SELECT a.id, json_agg(b), count(b), count(b.*), bool_and(b IS NULL) FROM kinds a LEFT JOIN (SELECT id, name FROM kinds)
  b ON b.id = a.id + 2 GROUP BY 1 ORDER BY 1;

SELECT json_build_object('row', t, 'n', 1), row_to_json(t) -> 'r' FROM (SELECT 1 a, 2 b, 3 c, 4 d, 5 e, 6 f, 7 g, 8 h, 9
  i, 10 j, 11 k, 12 l, 13 m, 14 n, 15 o, true p, 'x' "q.1", '[1]'::jsonb r, NULL s) t;

SELECT id, (at, id) > ('2026-03-29T00:30:00.123Z', 0), (paid, n, id) <= (true, 2, 4), ROW(n, name) = ROW(2, '50%'), (n,
  id) <> (2, 3), (n, id) IS DISTINCT FROM (NULL, 3), (n, id) IS NULL, (n, id) IS NOT NULL, (id, n) BETWEEN (1, 0) AND
  (4, 1) FROM kinds ORDER BY id;

SELECT id, (id, name) IN ((2, ''), (3, 'x')), (at::date, n) NOT IN (('2026-03-30', 2), ('2026-03-29', 2)), (price, at)
  IN ((0.1, '2026-03-29T00:30:00.123Z')), (price::numeric, id) IN ((-2.50, 4)) FROM kinds ORDER BY id;

SELECT age(a, b)::text, age(b, a)::text, extract(year FROM age(a, b)), date_part('month', age(a, b)), extract(day FROM
  age(a, b)), extract(epoch FROM age(a, b)), age(a, b) > INTERVAL '18 years', age(a, b) < '40 days', b + age(a, b) FROM
  (VALUES (TIMESTAMPTZ '2026-03-01', TIMESTAMPTZ '2026-01-31 10:00'), ('2026-07-15 08:00:00.25', '1990-02-28 09:00'),
  ('2026-03-30', '2026-03-28'), (NULL, '2026-01-01')) v(a, b) ORDER BY age(a, b);

SELECT min(a)::text, max(a)::text, sum(a)::text, avg(a)::text, (max(a) * 2 - INTERVAL '1 day')::text, (-max(a))::text,
  age(current_date)::text FROM (SELECT age(DATE '2026-06-10', d) AS a FROM (VALUES (DATE '2026-01-01'), ('2024-06-08'))
  v(d)) t;

SELECT make_date(2026, id::int, 28), make_date(2026, NULL, 1), make_time(8, id::int, 1.5), make_timestamp(2026, 3, 29,
  id::int, 30, 0), make_timestamptz(2026, 3, 29, id::int, 30, 0), make_timestamptz(2026, 7, 1, 0, 0, 0, 'Asia/Tokyo'),
  make_timestamptz(2026, 7, 1, 0, 0, 0, '+02') FROM kinds ORDER BY id;

SELECT make_interval(days => 10), make_interval(mins => id::int, secs => 1.5), make_interval(1, id::int, 0, 3)::text, at
  + make_interval(days => id::int), at - make_interval(months => id::int, hours => 3), make_interval(),
  (CASE WHEN paid THEN INTERVAL '1 month' ELSE '2 days' END)::text FROM kinds ORDER BY id;

SELECT regexp_match('foobarbaz', '(b..)(x)?'), regexp_match(name, '[A-Z]\w'), (regexp_match('a=1', '(\w)=(\d)'))[2],
  regexp_match('Ab', 'a', 'i'), regexp_match(name, '"(.)"') IS NULL FROM kinds ORDER BY id;

SELECT m, m[1], n FROM regexp_matches('a=1 b=2', '(\w)=(\d)', 'g') WITH ORDINALITY t(m, n);

SELECT encode(raw, 'escape'), encode('a\\b', 'escape'), convert_from('\xc3a9', 'UTF8'), convert_from('\xe9', 'LATIN1'),
  convert_to('é', 'utf-8'), decode(encode(raw, 'base64'), 'base64'), decode('00ff', 'hex'), decode('a\000\\', 'escape')
  FROM kinds ORDER BY id;

SELECT * FROM unnest(ARRAY[1, 2, 3], ARRAY['a', 'b']) WITH ORDINALITY AS t(x, y, ord) ORDER BY ord;

SELECT x, ord FROM unnest(ARRAY['a', 'b']) WITH ORDINALITY AS t(x, ord) ORDER BY ord;

SELECT ARRAY[1.5, NULL], ARRAY[DATE '2026-01-01'], ARRAY[TIMESTAMPTZ '2026-01-01 10:00'], ARRAY[-1, 2], ARRAY[E'\n', 'é'];

SELECT regr_slope(price, id), regr_intercept(price, id), regr_r2(price, id), regr_count(price, id), regr_avgx(price,
  id), regr_avgy(price, id), regr_sxx(price, id), regr_syy(price, id), regr_sxy(price, id), regr_slope(id, 1),
  regr_r2(1, id), regr_slope(price, id) FILTER (WHERE id < 3), regr_count(price, id) FILTER (WHERE false) FROM kinds;

SELECT id, regr_slope(price, id) OVER (ORDER BY id) FROM kinds ORDER BY id;

SELECT to_timestamp(t, 'DD.MM.YYYY HH24:MI'), to_date(t, 'DD.MM.YYYY HH24:MI'), to_timestamp(t || ' +02',
  'DD.MM.YYYY HH24:MI TZH'), to_date('5 Mar 2026', 'DD Mon YYYY'), to_timestamp('2026-03-01 10 +02',
  'YYYY-MM-DD HH24 TZH') FROM (VALUES ('01.07.2026 23:30'), ('25.10.2026 02:30'), (NULL)) v(t) ORDER BY t;

SELECT paid, id % 2, grouping(paid), count(*) FROM kinds GROUP BY CUBE (paid, id % 2);

SELECT id, doc = '{"n": 9.0, "a": []}', doc IS DISTINCT FROM '{"n":100}', doc -> 'b' IN ('{"c": "x"}', '1'), doc -> 'n'
  <> '10', doc -> 'b' -> 'c' = '"x"', '"1"'::jsonb = '1' FROM kinds ORDER BY id;

SELECT '{"gr\u00fcn": true}'::jsonb ->> 'grün';

-- Differs: `\w` and classes such as `[[:alpha:]]` know only ASCII
SELECT 'ü' COLLATE "C.utf8" ~ '[[:alnum:]]';

-- Differs: `'26 hours'` is one day and two hours
SELECT extract(day FROM INTERVAL '26 hours');

SELECT ceil(q * 1.1), floor(q * 0.57), (q * 1.15)::int, q * 0.1 > 0.3, q * -0.07, q / 0.3, q % 0.7, (q * 1.10)::text, 0.1
  + 0.2 = 0.3 FROM (VALUES (50), (100), (3)) v (q);

SELECT x::float8::int, x::real::bigint, round(x::float8) + 1, x::int, round(x), (x::float8 + 1e15)::bigint FROM (VALUES
  (2.5), (3.5), (0.5), (-0.5), (-1.5), (-2.5), (2.51), (NULL)) v (x);

SELECT (array_agg(id) OVER w)::text[], (array_agg(id * 0.5::float8) OVER w)::int[], (array_agg(name) OVER
  w)::varchar(2)[] FROM kinds WINDOW w AS (ORDER BY id) ORDER BY id;

SELECT array_agg(1)::text[], array_agg(id ORDER BY id)::text, array_agg(name ORDER BY id)::text, array_agg(paid ORDER BY
  id)::text, (array_agg(id) FILTER (WHERE false))::text, ARRAY['a b', 'Null', '', 'q"\', '{', NULL]::text,
  '{}'::int[]::text FROM kinds;

SELECT j #- '{a,b}', j #- '{a,c,-1}', j #- '{0}', j #- '{}', j #- '{x,y}', j#-'{a,b}' #- ARRAY['a', 'c', '0'] -> 'a' FROM
  (VALUES ('{"0":1,"a":{"b":1,"c":[1,2,3]}}'::jsonb), (NULL)) v (j);

-- Not supported
SELECT * FROM kinds k JOIN LATERAL (SELECT k.id + 1 AS next) n ON true;

-- Not supported
SELECT k FROM kinds k;

-- Not supported
SELECT 1 INTERSECT ALL SELECT 1;

-- Not supported
SELECT * FROM kinds TABLESAMPLE SYSTEM (100);

-- Not supported
SELECT (DATE '2026-01-01', DATE '2026-02-01') OVERLAPS (DATE '2026-01-15', DATE '2026-03-01');

-- Not supported
SELECT 2 BETWEEN SYMMETRIC 3 AND 1;

-- Not supported
SELECT 'a' NOT SIMILAR TO 'b';

-- Not supported
SELECT * FROM jsonb_to_recordset('[{"a": 1}]') AS x(a int, b text);

-- Not supported
SELECT * FROM ROWS FROM (generate_series(1, 2));

-- Not supported
SELECT INTERVAL '1-2' YEAR TO MONTH;

-- Not supported
SELECT (ARRAY[1, 2])[:1];

-- Not supported
SELECT id FROM kinds ORDER BY id USING >;

-- Not supported
SELECT count(*) FROM kinds GROUP BY ();

-- Not supported
SELECT overlay('abc' PLACING 'x' FROM 2);

-- Not supported
SELECT jsonb_set('{}', '{a}', '1', create_if_missing => true);
