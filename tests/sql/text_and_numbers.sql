-- Whether the text '007' equals the number 7 would depend on the form, so a join or an IN between the two is refused.
CREATE TABLE codes (k TEXT PRIMARY KEY);
CREATE TABLE numbers (n INTEGER PRIMARY KEY);
CREATE STREAM visits (n INTEGER);
CREATE STREAM joined AS SELECT k FROM visits JOIN codes ON k = n;
--> error: TEXT is matched with a number
CREATE MATERIALIZED VIEW paired AS SELECT k FROM codes JOIN numbers ON k = n;
--> error: TEXT is matched with a number
CREATE STREAM joined AS SELECT k FROM visits JOIN codes ON k = CAST(n AS TEXT);
CREATE MATERIALIZED VIEW paired AS SELECT k FROM codes JOIN numbers ON CAST(k AS INTEGER) = n;
INSERT INTO codes VALUES ('007');
INSERT INTO numbers VALUES (7);
INSERT INTO visits VALUES (7);
SELECT (SELECT count(*) FROM joined) AS stream, (SELECT count(*) FROM paired) AS view;
--> stream | view
--> 0      | 1
SELECT count(*) AS found FROM codes JOIN numbers ON k = n;
--> error: TEXT is matched with a number
SELECT count(*) AS found FROM codes JOIN (SELECT n AS k FROM numbers) USING (k);
--> error: TEXT is matched with a number
SELECT count(*) AS found FROM codes WHERE k IN (SELECT n FROM numbers);
--> error: TEXT is matched with a number
SELECT count(*) AS found FROM codes WHERE EXISTS (SELECT 1 FROM numbers WHERE n = k);
--> error: TEXT is matched with a number
SELECT count(*) AS found FROM codes WHERE k = (SELECT max(n) FROM numbers);
--> error: TEXT is matched with a number
SELECT k = 7 AS equal, k IN (7, 8) AS listed, k >= 7 AS ordered, CAST(k AS INTEGER) = n AS converted FROM codes, numbers;
--> no warnings
--> equal | listed | ordered | converted
--> 1     | 1      | 1       | 1

-- Beside a constant, every form reads the text as a number.
INSERT INTO codes VALUES ('120'), ('0120'), ('120.0'), ('12e1'), ('1.2e2'), ('1200E-1'), ('1200'), ('121'), ('x');
SELECT count(*) FILTER (WHERE k = 120) AS a, count(*) FILTER (WHERE k BETWEEN 120 AND 120) AS b,
  count(*) FILTER (WHERE k = 120.0) AS c, count(*) FILTER (WHERE k IN (120, 5)) AS d,
  count(CASE k WHEN 120 THEN 1 END) AS e, count(*) FILTER (WHERE k IS NOT DISTINCT FROM 120) AS f,
  count(*) FILTER (WHERE trim(k) = 120) AS g, count(*) FILTER (WHERE (k, 1) = (120, 1)) AS h FROM codes;
--> a | b | c | d | e | f | g | h
--> 6 | 6 | 6 | 6 | 6 | 6 | 6 | 6
CREATE MATERIALIZED VIEW found AS SELECT count(*) AS n FROM codes WHERE k = 120;
SELECT (SELECT count(*) FROM codes WHERE k = 120) AS by_key, (SELECT n FROM found) AS view,
  (SELECT count(*) FROM codes WHERE k <> 120) AS others, (SELECT count(*) FROM codes WHERE k IN (120, 'x')) AS listed,
  (SELECT count(*) FROM codes WHERE k = '120') AS spelled, (SELECT count(*) FROM codes WHERE k = 120 SEMANTICS 11) AS old;
--> by_key | view | others | listed | spelled | old
--> 6      | 6    | 4      | 7      | 1       | 1
SELECT k FROM codes WHERE k IN (7, '120');
--> error: both a number and a text
SELECT k FROM codes WHERE k BETWEEN 7 AND '9';
--> error: both a number and a text
INSERT INTO codes VALUES ('12345678901234567890'), ('12345678901234567891');
SELECT k FROM codes WHERE k = 12345678901234567891;
--> k
--> 12345678901234567891

-- Numbers in a TEXT column sort as text. Codes of one length sort alike either way.
CREATE STREAM requests (took TEXT, zip TEXT, path TEXT);
INSERT INTO requests VALUES ('9.120', '10115', '7'), ('60.001', '80331', '/a'), ('120.500', '04109', '10');
SELECT max(took) AS slowest FROM requests;
--> warning: column took of requests is TEXT that holds numbers
--> slowest
--> 9.120
SELECT path FROM (SELECT * FROM requests) ORDER BY took LIMIT 1;
--> warning: TEXT that holds numbers
CREATE MATERIALIZED VIEW slowest AS SELECT path, max(took) AS took FROM requests GROUP BY path;
--> warning: TEXT that holds numbers
SELECT * FROM slowest ORDER BY took LIMIT 1;
--> warning: column took of slowest is TEXT that holds numbers
SELECT max(zip), min(path), max(CAST(took AS REAL)), max(CAST(took AS TEXT)) FROM requests;
--> no warnings
