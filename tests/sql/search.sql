-- How search() reads each form of a term, and what flows and DELETE make of it.
CREATE STREAM app (n INTEGER, code INTEGER FROM '$.res.statusCode', path TEXT, ok BOOLEAN, price DECIMAL(6, 2),
                   at TIMESTAMP, tags JSON, more JSON, msg TEXT);
INSERT INTO app VALUES
  (1, 404, '/Cart', true, 9.5, '2026-03-01 10:00', '["web","eu"]', '{"ip":"10.1.2.3","items":[{"sku":"a"},{"sku":"b"}]}',
   'WARN it''s not found: web-1 plug=A_PLUG took=12'),
  (2, 500, '/cart/', false, 120, '2026-03-02 10:00', '[200,600]', '{"ip":"2001:db8::1","a b":"Äpfel"}',
   'ERROR timed   out at main.go:42 why="no \"route\" x=1"'),
  (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'see http://shop/a List<String> --force cause: timeout');
CREATE QUERY found (:q TEXT) AS SELECT coalesce(string_agg(n, '' ORDER BY n), 'none') AS n FROM app WHERE search(:q, app);
RUN QUERY found (q = '');
--> n
--> 123
RUN QUERY found (q = 'res.statusCode:[400 TO 499]');
--> n
--> 1
RUN QUERY found (q = 'code:(404 OR 500)');
--> n
--> 12
RUN QUERY found (q = 'code:(>404 AND <=500)');
--> n
--> 2
RUN QUERY found (q = '-code:5*');
--> n
--> 13
RUN QUERY found (q = 'code >= 500 ok:false');
--> n
--> 2
RUN QUERY found (q = 'price:{9.5 TO *]');
--> n
--> 2
RUN QUERY found (q = 'at:>2026-03-01T12:00:00Z');
--> n
--> 2
RUN QUERY found (q = 'path:/cart');
--> n
--> 1
RUN QUERY found (q = 'path=/cart');
--> n
--> none
RUN QUERY found (q = 'path:/cart/');
--> n
--> 2
RUN QUERY found (q = '-_exists_:path');
--> n
--> 3
RUN QUERY found (q = 'tags:EU');
--> n
--> 1
RUN QUERY found (q = 'tags:[400 TO 499]');
--> n
--> none
RUN QUERY found (q = 'more.items.sku:b -more.items[0].sku:b');
--> n
--> 1
RUN QUERY found (q = 'more.ip:10.0.0.0/8 || more.ip:2001:db8::/32');
--> n
--> 12
RUN QUERY found (q = '"more.a b":äPFEL');
--> n
--> 2
RUN QUERY found (q = 'it''s not found web\-1');
--> n
--> 1
RUN QUERY found (q = '“timed out” /time(d)?\s+out/ message:TIM*D');
--> n
--> 2
RUN QUERY found (q = 'plug:a_plug took:>9');
--> n
--> 1
RUN QUERY found (q = 'why:"no \"route\" x=1"');
--> n
--> 2
RUN QUERY found (q = 'level:>=warn');
--> n
--> 12
RUN QUERY found (q = 'http://shop List<String> --force cause: timeout');
--> n
--> 3
RUN QUERY found (q = ''') OR 1=1 --');
--> n
--> 1
RUN QUERY found (q = 'statusCode');
--> n
--> none
RUN QUERY found (q = '(warn OR (see');
--> n
--> 13
RUN QUERY found (q = 'main.go:42');
--> n
--> 2
--> warning: has a field main.go
RUN QUERY found (q = 'plgu:A_PLUG');
--> n
--> none
--> warning: did you mean plug?
RUN QUERY found (q = '/a(b/');
--> error: missing )
RUN QUERY found (q = 'code:>many');
--> error: code is a number

SELECT n, search('code:500') AS hit FROM app WHERE NOT search('code:404') ORDER BY n;
--> n | hit
--> 2 | 1
--> 3 | 0

-- A parameter reads only the columns that the call names.
CREATE QUERY open (:q TEXT) AS SELECT n FROM app WHERE search(:q);
RUN QUERY open (q = 'cart');
--> error: must name the columns
CREATE QUERY narrow (:q TEXT) AS SELECT count(*) AS n FROM app WHERE search(:q, path, msg);
RUN QUERY narrow (q = 'cart level:error');
--> n
--> 1
RUN QUERY narrow (q = '404 OR code:404 OR res.statusCode:* OR _value:* OR more.ip:*');
--> error: is not among the searched columns

CREATE TABLE owners (n INTEGER PRIMARY KEY, name TEXT);
INSERT INTO owners VALUES (1, 'Ada'), (2, 'Bo');
SELECT name FROM app JOIN owners USING (n) WHERE search('cart');
--> error: must name its relation
SELECT name FROM app a JOIN owners USING (n) WHERE search('cart', a) AND search('ad', owners);
--> name
--> Ada

-- Each kind of flow reads the whole event, also after the stream's columns have changed.
CREATE STREAM jobs (spare TEXT, n INTEGER, sev INTEGER LOG LEVEL SCALE 'python', what TEXT LOG MESSAGE, ts TIMESTAMP,
                    EVENT TIME ts);
INSERT INTO jobs (n, sev, what, ts) VALUES (1, 50, 'disk full host=a', '2026-01-01'), (2, 40, 'disk slow host=b', '2026-01-01');
CREATE STREAM fatal AS SELECT n FROM jobs WHERE search('level:fatal disk');
CREATE STREAM owned AS SELECT o.*, search('host:a', j) AS on_a FROM jobs j JOIN owners o ON o.n = j.n;
CREATE STREAM twins AS SELECT a.n FROM jobs a JOIN jobs b ON a.n = b.n AND b.ts BETWEEN a.ts AND a.ts + 1m
  WHERE search('disk', a) AND search('full', b) LATENESS 1d;
CREATE MATERIALIZED VIEW counts AS SELECT count(*) AS n, count(*) FILTER (WHERE search('message:full')) AS filled
  FROM jobs j WHERE search('disk');
CREATE MATERIALIZED VIEW steps AS SELECT max(c) AS c FROM (SELECT n, count(*) AS c FROM jobs WHERE search('full') GROUP BY n);
ALTER STREAM jobs DROP COLUMN spare;
ALTER STREAM jobs ADD COLUMN host TEXT FROM '$.what' PAIR 'host';
ALTER STREAM jobs ALTER COLUMN sev SET LOG LEVEL SCALE 'pino';
INSERT INTO jobs (n, sev, what, ts) VALUES (1, 50, 'disk full host=a', '2026-01-01 01:00'), (2, 30, 'fine', '2026-01-01 01:00');
SELECT (SELECT count(*) FROM fatal) AS fatal, (SELECT count(*) FROM owned WHERE on_a) AS on_a,
       (SELECT count(*) FROM twins) AS twins, * FROM counts, steps;
--> fatal | on_a | twins | n | filled | c
--> 2     | 2    | 2     | 3 | 2      | 2
SELECT host FROM jobs WHERE search('level:warn');
--> host
--> b
ALTER STREAM jobs ADD COLUMN second TEXT LOG MESSAGE;
--> error: already the LOG MESSAGE

-- A star leaves out the parts of the record that a search reads.
CREATE STREAM notes (n INTEGER, note TEXT);
INSERT INTO notes VALUES (1, 'kept'), (2, 'other');
CREATE MATERIALIZED VIEW owned_notes AS SELECT DISTINCT * FROM notes JOIN owners USING (n) WHERE search('kept', notes) FOLLOW TABLES;
SELECT * FROM owned_notes;
--> n | note | name
--> 1 | kept | Ada

-- A pair of another type rejects no line, and is still found. A wrapped JSON line keeps its level.
CREATE STREAM lines (message TEXT, took INTEGER FROM '$.message' PAIR 'took');
INSERT INTO lines (message) VALUES ('took=12'), ('web-1 | {"level":"warn","msg":"no ERROR"} took=long');
SELECT count(*) AS n, count(took) AS timed FROM lines WHERE search('took:long level:warn');
--> n | timed
--> 1 | 0

SELECT id FROM lines_dead_letters WHERE search('took', raw, _key, _headers);
--> no rows

DELETE FROM app WHERE search('-stauts:500');
--> error: no event of app has a field stauts
DELETE FROM app WHERE search('cart -plug:*');
SELECT n FROM app ORDER BY n;
--> n
--> 1
--> 3
