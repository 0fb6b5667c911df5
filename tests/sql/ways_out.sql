-- Doubts and errors say what to write instead, and what they advise works.
CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, credit DECIMAL(6, 2), doc JSON);
INSERT INTO users VALUES (1, 'a@x', 1, '{"a":1}'), (2, 'b@x', 2, '{"a":1}'), (3, 'c@x', 3, '{"a":1}'), (4, 'd@x', 4, NULL);

-- A word beside a number is refused.
DELETE FROM users WHERE id = 'a@x' OR email = 'a@x';
--> error: not a number
DELETE FROM users AS u USING users AS o WHERE o.id = u.id AND (o.id IN ('d@x', 9) OR o.email = 'd@x');
--> error: not a number
DELETE FROM users WHERE CAST(id AS TEXT) = 'a@x' OR email IN ('a@x', 'd@x');
--> changed: 2
DELETE FROM users WHERE NOT (id = 'a@x');
--> error: not a number
DELETE FROM users WHERE id NOT IN ('a@x');
--> error: not a number
DELETE FROM users WHERE (id = 'a@x') = false;
--> error: not a number
DELETE FROM users WHERE id = 'a@x' OR id <> 'a@x';
--> error: not a number
DELETE FROM users WHERE id NOT IN (SELECT id FROM users WHERE id = 'a@x');
--> error: not a number
DELETE FROM users AS u USING users AS o WHERE o.id = u.id AND o.id < 'x';
--> error: not a number

UPDATE users SET doc = doc || '{"b":2}' WHERE id = 2;
--> no warnings
UPDATE users SET doc = json_patch(doc, '{"b":2}') WHERE id = 3;
--> no warnings
SELECT '[' || doc || ']' AS list, id + '1' AS n FROM users WHERE id = 3;
--> no warnings
SELECT id + '1,200.50' AS n FROM users;
--> error: text that is not a number

SELECT TRY_CAST(email AS INTEGER) AS a, TRY_CAST(email AS REAL) AS b, TRY_CAST(email AS DECIMAL(4, 1)) AS c,
       TRY_CAST(email AS BOOLEAN) AS d, TRY_CAST(email AS DATE) AS e, TRY_CAST(email AS TIMESTAMP) AS f,
       TRY_CAST(email AS TIMESTAMP(6)) AS g, TRY_CAST(email AS TIME) AS h, TRY_CAST(email AS INTERVAL) AS i,
       TRY_CAST('x' AS DATE) AS j, TRY_CAST(doc ->> '$' AS DECIMAL) AS k FROM users WHERE id = 3;
--> a    | b    | c    | d    | e    | f    | g    | h    | i    | j    | k
--> NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
--> no warnings
SELECT TRY_CAST(email AS UUID) AS a, TRY_CAST(email AS JSON) AS b, TRY_CAST(' [1]' AS JSON) ->> 0 AS c,
       TRY_CAST('{0123456789ABCDEF0123456789abcdef}' AS UUID) AS d FROM users WHERE id = 3;
--> a    | b    | c | d
--> NULL | NULL | 1 | 01234567-89ab-cdef-0123-456789abcdef
--> no warnings
CREATE MATERIALIZED VIEW tried AS
  SELECT count(TRY_CAST(email AS UUID)) + count(TRY_CAST(email AS JSON)) AS bad, count(TRY_CAST(id AS JSON)) AS good,
         count(*) FILTER (WHERE id IS DISTINCT FROM true) AS other FROM users;
SELECT * FROM tried;
--> bad | good | other
--> 0   | 2    | 2
SELECT id IS DISTINCT FROM true AS a, id IS NOT DISTINCT FROM (true) AS b, id IS TRUE AS c FROM users WHERE id = 3;
--> a | b | c
--> 1 | 0 | 1
SELECT TRY_CAST(id AS REAL) + CAST(email AS REAL) AS n FROM users;
--> warning: left out as NULL

CREATE STREAM "order" (n INTEGER, a TIMESTAMP, b TIMESTAMP);
INSERT INTO "order" VALUES (1, '2026-03-01 10:00', '2026-03-01 10:01');
SELECT n FROM order;
--> error: it needs quotes: "order"
SELECT coupon FROM "order";
--> error: write _value ->> 'coupon'
SELECT DATEDIFF(SECOND, a, b) FROM "order";
--> error: date_diff('second', a, b)
SELECT count(DISTINCT n) OVER () FROM "order";
--> error: GROUP BY in a subquery
SELECT rate(n) FROM "order";
--> error: counter_rate(value)
SELECT histogram_quantile(0.9, n) FROM "order";
--> error: histogram_percentile(0.99)

CREATE STREAM raw (payload JSON FROM '$');
INSERT INTO raw VALUES ('{"amount": 1, "event_time": "2026-03-01T10:00:00Z", "value": 1, "attributes": {"le": "1"}}');
SELECT payload ->> '$.attributes.le' AS le, histogram_percentile(0.5) AS p FROM raw WHERE amount > 1 GROUP BY 1;
--> error: leave le out of GROUP BY
CREATE MATERIALIZED VIEW misspelt AS SELECT sum(amout) AS n FROM raw;
--> error: did you mean amount?
CREATE MATERIALIZED VIEW misspelt AS SELECT sum(totl) AS n FROM raw;
CREATE STREAM copied AS SELECT totl AS n FROM raw;
CREATE MATERIALIZED VIEW optional AS SELECT sum(payload ->> '$.tip') AS n, sum(amount) AS m FROM raw;
SELECT name FROM sys.views WHERE doubts LIKE '%totl is no column%' OR doubts LIKE '%tip%' ORDER BY 1;
--> name
--> copied
--> misspelt
