-- Dead letters and late rows are copies of events. A rebuild does not bring back those that a DELETE has removed.
CREATE STREAM pay (who TEXT, amount TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE STREAM typed AS SELECT who, CAST(amount AS INTEGER) AS amount FROM pay;
CREATE STREAM other AS SELECT who, CAST(amount AS INTEGER) AS amount FROM pay;
CREATE TABLE newest AS SELECT who, CAST(amount AS INTEGER) AS amount FROM pay PRIMARY KEY (who);
CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM TUMBLE(pay, 1h) GROUP BY 1 LATENESS 1h;
CREATE MATERIALIZED VIEW stays AS SELECT window_start, count(*) AS n FROM SESSION(pay, 1h) GROUP BY 1 LATENESS 1h;
INSERT INTO pay VALUES ('ann', '1', '2026-01-01 20:00');
INSERT INTO pay VALUES ('bob', 'secret', '2026-01-01 10:00'), ('cy', 'wrong', '2026-01-01 10:00');
--> dead letters: 6

DELETE FROM typed_dead_letters WHERE raw LIKE '%bob%';
ALTER STREAM typed REBUILD;
--> error: those would come back, because pay still has their events
DELETE FROM other WHERE who = 'bob';
ALTER STREAM other REBUILD;
--> error: those would come back
DELETE FROM newest_dead_letters WHERE raw LIKE '%bob%';
ALTER TABLE newest REBUILD;
--> error: those would come back
DELETE FROM hours_late WHERE raw ->> 'who' = 'bob';
ALTER MATERIALIZED VIEW hours REBUILD;
--> error: those would come back
CREATE OR REPLACE MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM TUMBLE(pay, 1d) GROUP BY 1;
--> error: those would come back
DELETE FROM stays_late WHERE raw ->> 'who' = 'bob';
ALTER MATERIALIZED VIEW stays REBUILD;
--> error: those would come back

-- The advice works, and the other copies do not stand in the way.
DELETE FROM pay WHERE who = 'bob' CASCADE;
ALTER STREAM typed REBUILD;
ALTER STREAM other REBUILD;
ALTER TABLE newest REBUILD;
ALTER MATERIALIZED VIEW hours REBUILD;
ALTER MATERIALIZED VIEW stays REBUILD;
SELECT raw ->> 'who' AS who, count(*) AS n FROM (
    SELECT raw FROM typed_dead_letters UNION ALL SELECT raw FROM other_dead_letters
    UNION ALL SELECT raw FROM newest_dead_letters UNION ALL SELECT raw FROM hours_late
    UNION ALL SELECT raw FROM stays_late) GROUP BY 1;
--> who | n
--> cy  | 5

-- A join of two streams has late rows of each.
CREATE STREAM views (who TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE STREAM clicks (who TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 1;
CREATE STREAM pairs AS SELECT v.who, v.ts FROM views v
JOIN clicks c ON c.who = v.who AND c.ts BETWEEN v.ts AND v.ts + 10m LATENESS 1m;
INSERT INTO views VALUES ('ann', '2026-01-01 20:00'), ('cy', '2026-01-01 20:00');
INSERT INTO clicks VALUES ('ann', '2026-01-01 20:00');
INSERT INTO clicks VALUES ('bob', '2026-01-01 10:00');
DELETE FROM pairs_late WHERE raw ->> 'who' = 'bob';
ALTER STREAM pairs REBUILD;
--> error: those would come back
DELETE FROM clicks WHERE who = 'bob' CASCADE;
ALTER STREAM pairs REBUILD;
SELECT who FROM pairs UNION ALL SELECT raw FROM pairs_late;
--> who
--> ann
