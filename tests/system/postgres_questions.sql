-- Questions that test_postgres_dialect.py asks of PostgreSQL and of us. Each ends with a semicolon and an empty line.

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

SET TIME ZONE 'Europe/Berlin'; SELECT id, at + INTERVAL '1 day', at + INTERVAL '24 hours', at::text, at::timestamp,
  at::time, to_char(at, 'HH24:MI'), at::date::timestamptz, extract(epoch from at::date), date_trunc('month', at), at >
  DATE '2026-03-29', date(at), extract(dow from at) FROM kinds ORDER BY 1;

SET TIME ZONE 'Asia/Kolkata'; SELECT at::text, date_trunc('hour', at), date_trunc('day', at, 'UTC'), date_trunc('day',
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
