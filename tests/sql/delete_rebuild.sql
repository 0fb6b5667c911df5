-- A DELETE of events that flows have read says what becomes of their results.
CREATE STREAM usage (id TEXT, account TEXT, units INTEGER, ts TIMESTAMP, EVENT TIME ts, DEDUP KEY (id) WITHIN 7d);
CREATE STREAM billable AS SELECT account, units, ts FROM usage WHERE units > 0;
CREATE MATERIALIZED VIEW hours AS
SELECT window_start, account, sum(units) AS units FROM TUMBLE(billable, 1h) GROUP BY window_start, account;
CREATE MATERIALIZED VIEW months AS
SELECT date_trunc('month', window_start) AS month, sum(units) AS units FROM hours GROUP BY 1;
CREATE TABLE last_use AS SELECT account, units, ts FROM usage PRIMARY KEY (account);
INSERT INTO usage VALUES ('a', 'x', 1, '2026-01-01 10:00'), ('free', 'x', 0, '2026-01-01 10:10'),
    ('b', 'x', 7, '2026-01-01 10:20'), ('c', 'x', 100, '2026-01-02 10:00');
DELETE FROM usage WHERE id = 'c';
--> error: DELETE FROM usage WHERE id = 'c' REBUILD
DELETE FROM usage WHERE id = 'c' FORGET IDS;
--> error: must say what becomes of their results
DELETE FROM usage WHERE id = 'nothing';
DELETE FROM usage WHERE id = 'c' REBUILD CASCADE;
--> error: choose one of
DELETE FROM usage WHERE id = 'c' KEEP RESULTS OF hours;
--> error: add REBUILD
DELETE FROM usage WHERE id = 'c' REBUILD KEEP RESULTS OF weeks;
--> error: not a flow behind usage
DELETE FROM usage WHERE id = 'c' REBUILD KEEP RESULTS OF months;
--> error: name its sources
DELETE FROM last_use WHERE account = 'x' REBUILD;
--> error: leave REBUILD out
SELECT units FROM months;
--> units
--> 108

-- REBUILD reaches the whole chain, and frees the id.
DELETE FROM usage WHERE id = 'c' REBUILD;
SELECT (SELECT count(*) FROM billable) AS events, (SELECT count(*) FROM hours) AS hours,
    (SELECT units FROM months) AS month, (SELECT units FROM last_use) AS last;
--> events | hours | month | last
--> 2 | 1 | 8 | 7
INSERT INTO usage VALUES ('c', 'x', 10, '2026-01-02 10:00');
SELECT units FROM months;
--> units
--> 18

-- A window that has kept the results of deleted events is not computed again. Other windows are.
DELETE FROM billable WHERE units = 1 KEEP RESULTS;
DELETE FROM usage WHERE id = 'b' REBUILD;
--> error: REBUILD KEEP RESULTS OF hours
DELETE FROM usage WHERE id = 'c' REBUILD;
DELETE FROM usage WHERE id = 'b' REBUILD KEEP RESULTS OF hours;
SELECT units FROM months;
--> error: counts them twice
ALTER MATERIALIZED VIEW hours ACCEPT DELETED EVENTS;
SELECT (SELECT count(*) FROM billable) AS events, (SELECT units FROM months) AS month,
    (SELECT units FROM last_use) AS last;
--> events | month | last
--> 0 | 8 | 0

-- CASCADE reaches a derived stream and a table that lack the column.
INSERT INTO usage VALUES ('d', 'y', 5, '2026-01-03 10:00');
DELETE FROM usage WHERE id = 'd' CASCADE;
SELECT (SELECT count(*) FROM billable) AS events, (SELECT units FROM months) AS month;
--> events | month
--> 0 | 13
SELECT account FROM last_use;
--> account
--> x

-- Closed windows are refused, and an open one of EMIT FINAL is corrected before its row appears.
CREATE STREAM e (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE MATERIALIZED VIEW final AS SELECT window_start, sum(n) AS n FROM TUMBLE(e, 1h) GROUP BY window_start EMIT FINAL;
CREATE MATERIALIZED VIEW everything AS SELECT count(*) AS events, max(n) AS n FROM e;
INSERT INTO e VALUES (1, '2026-01-01 10:00'), (2, '2026-01-01 12:00'), (4, '2026-01-01 12:30');
DELETE FROM e WHERE n = 1 REBUILD;
--> error: final cannot be computed again, because its window that starts at 2026-01-01T10:00:00
DELETE FROM e WHERE n = 4 REBUILD;
SELECT n FROM final;
--> n
--> 1
INSERT INTO e VALUES (8, '2026-01-01 15:00');
SELECT n FROM final ORDER BY window_start;
--> n
--> 1
--> 2
DELETE FROM e WHERE n > 0 REBUILD KEEP RESULTS OF final;
SELECT events, n FROM everything;
--> events | n
--> 0 | NULL

-- A join on arrival is repeated only while its table is as it was.
CREATE TABLE prices (item TEXT PRIMARY KEY, price INTEGER);
INSERT INTO prices VALUES ('a', 10), ('b', 20);
ADVANCE CLOCK 1s;
CREATE STREAM sales (id INTEGER, item TEXT);
CREATE MATERIALIZED VIEW revenue AS
SELECT sum(p.price) AS total FROM sales s JOIN prices FOR SYSTEM_TIME AS OF PROCTIME() p ON p.item = s.item;
CREATE MATERIALIZED VIEW worth AS SELECT sum(p.price) AS total FROM sales s JOIN prices p ON p.item = s.item;
CREATE STREAM priced AS SELECT s.id, p.price FROM sales s JOIN prices p ON p.item = s.item;
INSERT INTO sales VALUES (1, 'a'), (2, 'a'), (3, 'b'), (4, 'b');
DELETE FROM sales WHERE id = 1 REBUILD;
SELECT total FROM revenue;
--> total
--> 50
DELETE FROM prices WHERE item = 'b';
DELETE FROM sales WHERE id = 3 REBUILD;
--> error: KEEP RESULTS OF revenue
UPDATE prices SET price = 11;
DELETE FROM sales WHERE id = 3 REBUILD KEEP RESULTS OF revenue;
ALTER MATERIALIZED VIEW revenue ACCEPT DELETED EVENTS;
SELECT (SELECT total FROM revenue) AS revenue, (SELECT total FROM worth) AS worth,
    (SELECT sum(price) FROM priced) AS priced;
--> revenue | worth | priced
--> 50 | 11 | 30
ALTER MATERIALIZED VIEW revenue REBUILD;
--> error: add WITH CURRENT TABLES
ALTER MATERIALIZED VIEW revenue REBUILD WITH CURRENT TABLES;
SELECT total FROM revenue;
--> total
--> 11

-- A group that was deleted does not come back, and events that depend on one another are not taken apart.
CREATE STREAM visits (who TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE MATERIALIZED VIEW by_who AS SELECT who, sum(n) AS n FROM visits GROUP BY who;
CREATE STREAM steps AS SELECT who, lag(n) OVER (PARTITION BY who ORDER BY ts) AS before FROM visits LATENESS 1m;
INSERT INTO visits VALUES ('ann', 1, '2026-01-01 10:00');
DELETE FROM by_who WHERE who = 'ann';
INSERT INTO visits VALUES ('ann', 2, '2026-01-01 11:00'), ('ann', 4, '2026-01-01 12:00');
DELETE FROM visits WHERE n = 4 REBUILD;
--> error: KEEP RESULTS OF steps, by_who

-- Another SELECT for a derived stream says what becomes of the stored events.
CREATE OR REPLACE STREAM billable AS SELECT account, units, ts FROM usage WHERE units > 1;
--> error: add FROM NOW
CREATE OR REPLACE STREAM billable AS SELECT account, units, ts FROM usage WHERE units > 0;
CREATE OR REPLACE STREAM billable AS SELECT account, units, ts FROM usage WHERE units > 1 FROM NOW;
