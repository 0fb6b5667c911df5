-- What the server knows to be misread is an error, its advice works, and the right statements beside it still run.
SET CLOCK '2026-03-10 12:00';
CREATE STREAM s (id INTEGER, k TEXT, n INTEGER, country TEXT, day DATE, ts TIMESTAMP, done TIMESTAMP);
INSERT INTO s VALUES
  (1, 'a', 10, 'DE', '2026-01-01', '2026-01-01 10:00', '2026-01-01 10:00:00.300'),
  (2, NULL, 20, 'FR', '2026-03-09', '2026-03-09 10:00', '2026-03-09 10:00:00.100'),
  (3, 'a', 30, 'DE', '2026-03-09', '2026-03-09 11:00', '2026-03-09 11:00:01');
CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, boss INTEGER);
INSERT INTO users VALUES (1, 'ann', 1), (2, 'bob', 1), (3, '7', 2);

-- Numbers beside times.
DELETE FROM s WHERE ts < now() - 30 * 86400;
--> error: INTERVAL '2592000 seconds'
DELETE FROM s WHERE ts < now() - 100 * 3600;
--> error: is milliseconds
DELETE FROM s WHERE ts < now() - n * 86400;
--> error: is milliseconds
DELETE FROM s WHERE ts + n < now();
--> error: n * 1ms
DELETE FROM s WHERE ts < now() - 60000;
--> error: 60000ms
DELETE FROM s WHERE now() - ts > 30;
--> error: is milliseconds
INSERT INTO s (id, ts) VALUES (4, now() - 5000);
--> error: Nothing was changed
SELECT count(*) FROM s WHERE ts > now() - 7;
--> error: INTERVAL '7 days'
SELECT count(*) FROM s WHERE ts + 3600 > done;
--> error: INTERVAL '3600 seconds'
SELECT count(*) AS n FROM s WHERE ts + 1 > ts AND ts + n < now() - 60 * 1000 AND done - ts > 250;
--> n
--> 2
--> no warnings
DELETE FROM s WHERE ts + n * 1ms < now() - 1000d AND done - ts > 250 AND ts < now() - INTERVAL '2592000 seconds';
--> changed: 0

-- Syntax that does not mean what it seems to say.
DELETE FROM s WHERE 0 < id < 2;
--> error: a < b AND b < c
SELECT id FROM s WHERE k = NULL;
--> error: write IS NULL
SELECT id FROM s WHERE k <> NULL;
--> error: write IS NOT NULL
SELECT count(*) AS n FROM s WHERE NULL IS NULL OR k = NULL;
--> n
--> 3
SELECT count(*) FROM s JOIN users;
--> error: CROSS JOIN
SELECT count(*) FROM s JOIN users u ON u.id = u.boss;
--> error: no condition connects u
SELECT (SELECT count(*) FROM s CROSS JOIN users) AS a, (SELECT count(*) FROM s, users) AS b,
  (SELECT count(*) FROM s JOIN users ON true) AS c, (SELECT count(*) FROM s JOIN users u ON u.name = 'ann') AS d,
  (SELECT count(*) FROM s JOIN users u WHERE u.id = s.id) AS e;
--> a | b | c | d | e
--> 9 | 9 | 9 | 3 | 3
SELECT bucket(ts, '1d') AS ts, count(*) FROM s GROUP BY ts;
--> error: GROUP BY 1
SELECT coalesce(k, 'none') AS k, count(*) AS n FROM s GROUP BY k;
--> k    | n
--> a    | 2
--> none | 1
--> no warnings

-- Types and casts.
SELECT id FROM s WHERE n = 'ten';
--> error: not a number
SELECT count(*) AS n FROM s WHERE n <> '';
--> n
--> 3
DELETE FROM s WHERE n < '';
--> error: not a number
SELECT CAST('1,5' AS REAL);
--> error: TRY_CAST
SELECT CAST('maybe' AS BOOLEAN);
--> error: cannot be cast to BOOLEAN
SELECT TRY_CAST('1,5' AS REAL) AS a, CAST(' .5' AS REAL) AS b, CAST('+7' AS INTEGER) AS c, 'yes'::boolean AS d;
--> a    | b   | c | d
--> NULL | 0.5 | 7 | true
SELECT n * 9223372036854775807 FROM s;
--> error: integer overflow
SELECT CAST(1e30 AS INTEGER);
--> error: integer overflow
SELECT n::numeric * 9223372036854775807 AS n FROM s WHERE id = 1;
--> n
--> 92233720368547758070
SELECT sum(CAST(name AS INTEGER)) AS n FROM users;
--> n
--> 7
--> warning: left out as NULL
UPDATE users SET boss = CAST(name AS INTEGER);
--> error: TRY_CAST
INSERT INTO s (id, day) VALUES (4, '04/03/2026');
--> error: FORMAT '%d/%m/%Y' or '%m/%d/%Y'

-- Groups, and subqueries for one value.
SELECT k, id, count(*) FROM s GROUP BY k;
--> error: any_value(id)
SELECT strftime('%H', ts), count(*) FROM s GROUP BY date(ts);
--> error: neither in GROUP BY
SELECT date(ts), count(*) FROM s GROUP BY strftime('%Y-%m', ts);
--> error: neither in GROUP BY
SELECT ts::date AS day, to_char(ts, 'Dy') AS name, extract(month FROM ts) AS month, count(*) AS n FROM s GROUP BY date(ts);
--> day        | name | month | n
--> 2026-01-01 | Thu  | 1     | 1
--> 2026-03-09 | Mon  | 3     | 2
SELECT u.name, count(*) AS n FROM (SELECT * FROM users WHERE id < 2) u JOIN s ON s.id = u.id GROUP BY u.id;
--> name | n
--> ann  | 1
WITH totals AS (SELECT country, sum(n) AS total FROM s GROUP BY country), everything AS (SELECT count(*) AS events FROM s)
SELECT t.total, events, count(*) AS n FROM totals t JOIN s USING (country), everything GROUP BY t.country;
--> total | events | n
--> 40    | 3      | 2
--> 20    | 3      | 1
SELECT x.id, count(*) FROM (SELECT s.id, u.id AS boss FROM users u CROSS JOIN s) x GROUP BY x.boss;
--> error: neither in GROUP BY
SELECT id, MAX (n) AS n FROM s HAVING max(s.n) > 0;
--> id | n
--> 3  | 30
SELECT (SELECT id FROM s);
--> error: several rows
SELECT (SELECT id FROM s ORDER BY n DESC) AS id;
--> id
--> 3
--> no warnings

-- Nothing with such a doubt is stored.
CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM s WHERE 0 < id < 2 GROUP BY k;
--> error: Nothing was changed
CREATE VIEW v AS SELECT k, id, count(*) AS n FROM s GROUP BY k;
--> error: Nothing was changed
CREATE MATERIALIZED VIEW v AS SELECT k, id, count(*) AS n FROM s GROUP BY k REFRESH EVERY 1h;
--> error: Nothing was changed
CREATE STREAM v AS SELECT id FROM s WHERE ts + 3600 > done;
--> error: Nothing was changed
CREATE STREAM v (n INTEGER CHECK (0 < n < 2));
--> error: Nothing was changed
CREATE TABLE v (doc JSON PRIMARY KEY);
--> error: make the column TEXT
CREATE MATERIALIZED VIEW v AS SELECT s.id, u.id AS other FROM s JOIN users u ON u.name = s.n;
--> error: CAST one side
CREATE QUERY v AS SELECT id FROM s WHERE k = NULL;
--> error: Nothing was changed
ALTER STREAM s ADD COLUMN extra INTEGER CHECK (0 < extra < 2);
--> error: Nothing was changed
CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM s GROUP BY k;
ALTER MATERIALIZED VIEW v ADD COLUMN few AS count(*) FILTER (WHERE 0 < id < 2);
--> error: Nothing was changed
SELECT v.n, count(*) AS events FROM v JOIN s ON s.k = v.k GROUP BY v.k;
--> n | events
--> 2 | 2

-- An unknown name leads to the right one.
SELECT contry FROM s;
--> error: no such column: contry; did you mean country?
SELECT id FROM s WHERE country = "DE";
--> error: single quotes: 'DE'
SELECT * FROM usrs;
--> error: did you mean users?
DELETE FROM usrs WHERE true;
--> error: did you mean users?
CREATE MATERIALIZED VIEW w AS SELECT count(*) AS n FROM usrs;
--> error: did you mean users?
SELECT lenght(k) FROM s;
--> error: did you mean length()?
DELETE FROM s WHERE contry = 'DE';
--> error: did you mean country?
CREATE MATERIALIZED VIEW w AS SELECT contry, count(*) AS n FROM s GROUP BY 1;
--> error: did you mean country?

-- A misspelt member only warns a query, because senders decide which members exist.
CREATE STREAM raw (payload JSON FROM '$');
INSERT INTO raw VALUES ('{"country": "DE", "id": 1}');
SELECT count(contry) AS n FROM raw;
--> n
--> 0
--> warning: did you mean country?
CREATE MATERIALIZED VIEW w AS SELECT contry, count(*) AS n FROM raw GROUP BY 1;
--> error: did you mean country?
INSERT INTO s (country) SELECT contry FROM raw;
--> error: did you mean country?
DELETE FROM raw WHERE contry = 'DE';
--> error: did you mean country?
CREATE MATERIALIZED VIEW w AS SELECT payload ->> '$.contry' AS a, coupon, count(*) AS n FROM raw GROUP BY 1, 2;
CREATE VIEW x AS SELECT id FROM raw JOIN users ON users.name = raw.country;
--> error: is ambiguous

-- Times in members, and other ways to ask for an age.
CREATE STREAM loose (payload JSON FROM '$');
INSERT INTO loose VALUES ('{"day": "2026-01-01", "packed": "20260101"}'), ('{"day": "2026-03-09", "packed": "20260309"}');
SELECT count_if(day < '20260301') AS days, count_if(packed < '20260301') AS packed,
  count_if(substr(day, 1, 10) BETWEEN '20260301' AND '20260331') AS texts FROM loose;
--> days | packed | texts
--> 1    | 1      | 1
DELETE FROM loose WHERE day < 'yesterday';
--> error: would be compared as text
DELETE FROM loose WHERE day > '03/01/2026';
--> error: would be compared as text
DELETE FROM loose WHERE now() - day > 3000d;
--> error: now() - x::timestamp
DELETE FROM loose WHERE now() - day::timestamp > 3000d;
--> changed: 0
DELETE FROM s WHERE current_date - ts > 30;
--> error: is milliseconds
DELETE FROM s WHERE now() - ts > '30';
--> error: is milliseconds
DELETE FROM s WHERE (now() - ts) / 86400 > 30;
--> error: is milliseconds
DELETE FROM s WHERE ts < now() - CAST(30 AS INTERVAL);
--> error: is milliseconds
DELETE FROM s WHERE ts < 20260301000000;
--> error: write a date as
DELETE FROM s WHERE day < 'null';
--> error: write a date as
DELETE FROM s WHERE EXISTS (SELECT 1 FROM users WHERE id = id);
--> error: compared with itself
SELECT date_trunc('month', day) AS day, count(*) FROM s GROUP BY day;
--> error: GROUP BY 1
SELECT date(ts) AS day, count(*) FROM s GROUP BY day;
--> error: GROUP BY 1

SELECT count(*) AS n FROM s WHERE (id > 0) = 'yes';
--> n
--> 3
