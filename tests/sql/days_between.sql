-- date - date is a number of days. Beside a length of time, it is compared as so many days.
CREATE TABLE loans (id INTEGER PRIMARY KEY, lent DATE, due DATE);
INSERT INTO loans VALUES (1, '2026-01-01', '2026-01-11'), (2, '2026-01-01', '2026-01-31'), (3, '2020-01-01', '2026-01-01');
CREATE MATERIALIZED VIEW short_loans AS SELECT id FROM loans WHERE due - lent < INTERVAL '30 days';
CREATE MATERIALIZED VIEW old_rules AS SELECT id FROM loans WHERE due - lent < INTERVAL '30 days' SEMANTICS 7;
SELECT id, due - lent AS days, due - lent <= INTERVAL '30 days' AS a, due - lent > '2 weeks' AS b,
       abs(lent - due) + 1 = INTERVAL '31 days' AS c, due - lent > '20' AS d, (due - lent) * 86400000 > INTERVAL '20 days' AS e
FROM loans ORDER BY id;
--> id | days | a | b | c | d | e
--> 1  | 10   | 1 | 0 | 0 | 0 | 0
--> 2  | 30   | 1 | 1 | 1 | 1 | 1
--> 3  | 2192 | 0 | 1 | 0 | 1 | 1
SELECT avg(due - lent) > INTERVAL '365 days' AS mean, min(due - lent) BETWEEN INTERVAL '9 days' AND INTERVAL '11 days' AS least
FROM loans;
--> mean | least
--> 1    | 1
SELECT id FROM (SELECT id, due - lent AS days FROM loans) WHERE days >= INTERVAL '30 days';
--> id
--> 2
--> 3
SELECT id FROM short_loans;
--> id
--> 1
-- A view keeps the rules that it was created with.
SELECT count(*) AS n FROM old_rules;
--> n
--> 3
CREATE STREAM requests (lent DATE, due DATE CHECK (due - lent < INTERVAL '30 days'));
CREATE STREAM long_requests AS SELECT due FROM requests WHERE due - lent > INTERVAL '20 days';
INSERT INTO requests VALUES ('2026-01-01', '2026-01-11'), ('2026-01-01', '2026-01-26');
INSERT INTO requests VALUES ('2026-01-01', '2026-03-01');
--> error: does not hold
SELECT due FROM long_requests;
--> due
--> 2026-01-26
DELETE FROM loans WHERE due - lent < INTERVAL '30 days' KEEP HISTORY;
SELECT id FROM loans;
--> id
--> 2
--> 3

-- It stays a number of days behind aggregates, subqueries and views, and becomes so many days as an INTERVAL.
CREATE MATERIALIZED VIEW lengths AS SELECT id, due - lent AS days FROM loans;
CREATE MATERIALIZED VIEW long_loans AS SELECT id FROM lengths WHERE days > INTERVAL '31 days';
CREATE MATERIALIZED VIEW longest AS
  SELECT max(due - lent) AS days, avg(due - lent) AS mean, max(due - lent) > INTERVAL '20 days' AS is_long FROM requests;
CREATE MATERIALIZED VIEW refreshed AS SELECT id, due - lent AS days FROM loans REFRESH EVERY 1h;
SELECT id, l.days, l.days > INTERVAL '31 days' AS a, r.days > INTERVAL '31 days' AS b, id IN (SELECT id FROM long_loans) AS c
FROM lengths l JOIN refreshed r USING (id);
--> id | days | a | b | c
--> 2  | 30   | 0 | 0 | 0
--> 3  | 2192 | 1 | 1 | 1
SELECT days, is_long, days > INTERVAL '20 days' AS a, mean > INTERVAL '17 days' AS b FROM longest;
--> days | is_long | a | b
--> 25   | true    | 1 | 1
CREATE TABLE terms (id INTEGER PRIMARY KEY, days INTEGER, length INTERVAL, lent DATE);
INSERT INTO terms SELECT id, days, days, '2026-01-01' FROM lengths WHERE id = 2;
INSERT INTO terms VALUES (4, 0, DATE '2026-01-03' - DATE '2026-01-01', NULL), (5, 0, INTERVAL '1 second', '2026-01-01');
UPDATE terms SET length = DATE '2026-01-02' - lent WHERE id = 5;
SELECT id, days, length FROM terms;
--> id | days | length
--> 2  | 30   | 2592000000
--> 4  | 0    | 172800000
--> 5  | 0    | 86400000
SELECT (due - lent)::interval AS a, TIMESTAMP '2026-01-01' + (due - lent) AS b FROM loans WHERE id = 2;
--> a          | b
--> 2592000000 | 2026-01-31 00:00
