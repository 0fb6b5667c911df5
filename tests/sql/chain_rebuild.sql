-- REBUILD computes a derived stream or table again, with all flows behind it.
CREATE STREAM usage (id TEXT, account TEXT, units INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 2 BY account;
CREATE TABLE prices (account TEXT PRIMARY KEY, price INTEGER);
INSERT INTO prices VALUES ('x', 10), ('y', 100);
CREATE STREAM billable AS SELECT id, account, units, ts FROM usage WHERE units > 0;
CREATE STREAM priced AS SELECT b.id, b.units * p.price AS due FROM billable b JOIN prices p ON p.account = b.account;
CREATE MATERIALIZED VIEW owed AS SELECT count(*) AS events, sum(due) AS due FROM priced;
CREATE MATERIALIZED VIEW hours AS
SELECT window_start, account, sum(units) AS units FROM TUMBLE(billable, 1h) GROUP BY window_start, account;
CREATE MATERIALIZED VIEW accounts AS SELECT account, sum(units) AS units FROM hours GROUP BY account;
CREATE TABLE last_use AS SELECT account, units, ts FROM billable PRIMARY KEY (account);
INSERT INTO usage VALUES ('a', 'x', 1, '2026-01-01 10:00'), ('b', 'y', 7, '2026-01-01 10:20'),
    ('c', 'x', -2, '2026-01-02 10:00');

CREATE OR REPLACE STREAM billable AS SELECT id, account, units, ts FROM usage WHERE units < 5;
--> error: add REBUILD at the end
CREATE OR REPLACE STREAM billable AS SELECT id, account, units, ts FROM usage WHERE units < 5 FROM NOW REBUILD;
--> error: leave one out
ALTER STREAM usage REBUILD;
--> error: has no SELECT

-- The table has changed since the events were joined with it.
INSERT OR REPLACE INTO prices VALUES ('x', 20);
CREATE OR REPLACE STREAM billable AS SELECT id, account, units, ts FROM usage WHERE units < 5 REBUILD;
--> error: add WITH CURRENT TABLES
SELECT * FROM owed;
--> events | due
--> 2      | 710
CREATE OR REPLACE STREAM billable AS SELECT id, account, units, ts FROM usage WHERE units < 5
REBUILD WITH CURRENT TABLES;
SELECT * FROM owed;
--> events | due
--> 2      | -20
SELECT a.account, a.units, l.units AS last FROM accounts a FULL JOIN last_use l USING (account);
--> account | units | last
--> x       | -1    | -2

-- Later events and deletions reach the rebuilt flows.
INSERT INTO usage VALUES ('d', 'y', 3, '2026-01-02 11:00');
DELETE FROM usage WHERE id = 'c' REBUILD KEEP RESULTS OF priced;
SELECT a.account, a.units, l.units AS last FROM accounts a FULL JOIN last_use l USING (account) ORDER BY 1;
--> account | units | last
--> x       | 1     | 1
--> y       | 3     | 3

-- A table can get any other SELECT with the same columns.
CREATE OR REPLACE TABLE last_use AS SELECT account, units * 2 AS units, ts FROM billable PRIMARY KEY (account) REBUILD;
SELECT account, units FROM last_use ORDER BY 1;
--> account | units
--> x       | 2
--> y       | 6

-- What was deleted only in a flow does not come back.
DELETE FROM priced WHERE id = 'a' CASCADE;
ALTER STREAM billable REBUILD WITH CURRENT TABLES;
--> error: a DELETE has removed events of priced
DELETE FROM usage WHERE id = 'a' CASCADE;
DELETE FROM hours WHERE account = 'y';
ALTER STREAM billable REBUILD WITH CURRENT TABLES;
--> error: a DELETE has removed rows of hours
ALTER MATERIALIZED VIEW hours REBUILD FROM RETAINED;
--> error: those would come back
DROP MATERIALIZED VIEW hours CASCADE;
DELETE FROM last_use WHERE account = 'y';
ALTER TABLE last_use REBUILD;
--> error: last_use has lost events to a DELETE
DROP TABLE last_use;
ALTER STREAM billable REBUILD WITH CURRENT TABLES;
SELECT * FROM owed;
--> events | due
--> 1      | 300

-- Results that a DELETE has kept go only if the statement says so.
DELETE FROM usage WHERE id = 'd' KEEP RESULTS;
ALTER STREAM billable REBUILD;
--> error: add FROM RETAINED
ALTER STREAM billable REBUILD FROM RETAINED WITH CURRENT TABLES;
SELECT events FROM owed;
--> events
--> 0

-- The FROM NOW of a definition says nothing about a change, and a rebuild keeps to it.
CREATE STREAM recent AS SELECT units FROM usage FROM NOW;
INSERT INTO usage VALUES ('e', 'x', 4, '2026-01-03 10:00');
CREATE OR REPLACE STREAM recent AS SELECT units + 1 AS units FROM usage FROM NOW;
--> error: add KEEP RESULTS
CREATE OR REPLACE STREAM recent AS SELECT units + 1 AS units FROM usage FROM NOW KEEP RESULTS;
SELECT units FROM recent;
--> units
--> 4
ALTER STREAM recent REBUILD;
SELECT units FROM recent;
--> units
--> 5
CREATE OR REPLACE STREAM recent AS SELECT units + 1 AS units FROM usage REBUILD;
SELECT units FROM recent ORDER BY 1;
--> units
--> 5
--> 8

-- OVER, and a view whose windows a FLUSH has closed.
CREATE STREAM ticks (n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE STREAM steps AS SELECT n - lag(n) OVER (ORDER BY ts) AS step, ts FROM ticks LATENESS 10s;
INSERT INTO ticks VALUES (1, '2026-01-01 10:00'), (4, '2026-01-01 11:00'), (9, '2026-01-01 12:00');
FLUSH steps;
CREATE OR REPLACE STREAM steps AS SELECT n + lag(n) OVER (ORDER BY ts) AS step, ts FROM ticks LATENESS 10s REBUILD;
SELECT step FROM steps WHERE step < 13;
--> step
--> 5
