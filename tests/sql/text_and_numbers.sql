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
SELECT k = '007' AS equal, k >= 7 AS ordered, CAST(k AS INTEGER) = n AS converted FROM codes, numbers;
--> no warnings
--> equal | ordered | converted
--> 1     | 1       | 1

-- A TEXT column equals a number only in its shortest spelling. If it writes others, no form of the equality runs.
SELECT k FROM codes WHERE k = 7;
--> error: k of codes is TEXT that spells numbers with more zeros
SELECT k FROM (SELECT * FROM codes) WHERE k IN (7, 8000);
--> error: with more zeros
SELECT CASE k WHEN 7 THEN 1 END FROM codes;
--> error: with more zeros
DELETE FROM codes WHERE k <> 7;
--> error: with more zeros
CREATE MATERIALIZED VIEW found AS SELECT count(*) AS n FROM codes WHERE k = 7;
--> error: with more zeros
SELECT count(*) AS old FROM codes WHERE k = 7 SEMANTICS 11;
--> old
--> 0
-- One odd value fails no reader, and no change guesses whether it is meant.
INSERT INTO codes VALUES ('7'), ('8'), ('120'), ('x');
SELECT k FROM codes WHERE k = 7;
--> warning: with more zeros
--> k
--> 7
DELETE FROM codes WHERE k = 7;
--> error: with more zeros
SELECT k FROM codes WHERE CAST(k AS DECIMAL) = 7 AND k <> 'x' ORDER BY 1;
--> k
--> 007
--> 7
SELECT k FROM codes WHERE k IN (120, 'x') ORDER BY 1;
--> no warnings
--> k
--> 120
--> x
SELECT k FROM codes WHERE k BETWEEN 7 AND '9';
--> error: both a number and a text
SELECT k FROM codes WHERE k = 120.0;
--> error: a number that has several spellings
SELECT k FROM codes WHERE k = 12345678901234567891;
--> error: a number that has several spellings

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
