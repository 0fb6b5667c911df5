-- What a DELETE has removed only from a flow does not come back while the flow's source still has it.
CREATE STREAM visits (who TEXT, shop TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE TABLE shops (shop TEXT PRIMARY KEY, city TEXT);
INSERT INTO shops VALUES ('s1', 'Oslo');
CREATE MATERIALIZED VIEW people AS SELECT lower(who) AS name, sum(n) AS n FROM visits GROUP BY 1;
CREATE MATERIALIZED VIEW hours AS
SELECT window_start, who, sum(n) AS n FROM TUMBLE(visits, 1h) GROUP BY window_start, who KEEP 2d;
CREATE MATERIALIZED VIEW months AS
SELECT bucket(window_start, '1mo') AS month, who, sum(n) AS n FROM hours GROUP BY 1, 2 KEEP FOREVER;
CREATE MATERIALIZED VIEW stays AS SELECT window_start, who, sum(n) AS n FROM SESSION(visits, 1h) GROUP BY 1, 2;
CREATE MATERIALIZED VIEW middle AS SELECT who, median(n) AS n FROM visits GROUP BY who;
INSERT INTO visits VALUES ('Ann', 's1', 1, '2026-01-01 10:00'), ('Bob', 's1', 2, '2026-01-01 10:00'),
    ('Bob', 's2', 4, '2026-01-01 10:10');

DELETE FROM people WHERE name = 'bob';
ALTER MATERIALIZED VIEW people REBUILD FROM RETAINED;
--> error: those would come back, because visits still has their events
CREATE OR REPLACE MATERIALIZED VIEW people AS SELECT who AS name, count(*) AS n FROM visits GROUP BY 1 FROM RETAINED;
--> error: those would come back
ALTER MATERIALIZED VIEW people ADD COLUMN most AS max(n);
ALTER MATERIALIZED VIEW people REBUILD;
--> error: those would come back
SELECT * FROM people;
--> name | n | most
--> ann  | 1 | 1

DELETE FROM stays WHERE who = 'Bob';
ALTER MATERIALIZED VIEW stays REBUILD FROM RETAINED;
--> error: those would come back
DELETE FROM middle WHERE who = 'Bob';
ALTER MATERIALIZED VIEW middle REBUILD FROM RETAINED;
--> error: those would come back

-- A rollup would get the rows from its source.
DELETE FROM months WHERE who = 'Bob';
ALTER MATERIALIZED VIEW months REBUILD FROM RETAINED;
--> error: those would come back
ALTER MATERIALIZED VIEW hours REBUILD KEEP HISTORY;
--> error: a DELETE has removed rows of months
DELETE FROM visits WHERE n = 4 REBUILD KEEP RESULTS OF people, stays, middle;
--> error: only from a rollup behind it

-- An event without a partner would be joined later.
CREATE STREAM placed AS SELECT v.who AS guest, s.city FROM visits v JOIN shops s ON s.shop = v.shop WAIT 1h;
DELETE FROM placed WHERE guest = 'Bob' CASCADE;
--> error: joining them would bring such rows back
DELETE FROM placed WHERE guest = 'Bob' CASCADE ALLOW STALE;
--> error: joining them would bring such rows back
DELETE FROM placed WHERE city = 'Oslo' AND guest = 'Ann' CASCADE;
--> error: ALLOW STALE
DELETE FROM placed WHERE city = 'Bern' AND guest = 'Ann' CASCADE ALLOW STALE;
DELETE FROM placed WHERE guest = 'Ann' CASCADE;
DROP STREAM placed;

-- A group that has started again would get the old events in a new column.
INSERT INTO visits VALUES ('Bob', 's1', 1, '2026-01-01 10:20');
ALTER MATERIALIZED VIEW people ADD COLUMN least AS min(n);
--> error: those would come back

-- The advice works, and later events do not stand in the way.
DELETE FROM visits WHERE who = 'Bob' CASCADE;
ADVANCE CLOCK 1s;
INSERT INTO visits VALUES ('BOB', 's1', 8, '2026-01-01 10:30');
ALTER MATERIALIZED VIEW people REBUILD;
ALTER MATERIALIZED VIEW stays REBUILD;
ALTER MATERIALIZED VIEW middle REBUILD;
ALTER MATERIALIZED VIEW months REBUILD;
ALTER MATERIALIZED VIEW hours REBUILD;
SELECT name, n FROM people UNION ALL SELECT who, n FROM months ORDER BY 1;
--> name | n
--> Ann  | 1
--> BOB  | 8
--> ann  | 1
--> bob  | 8
