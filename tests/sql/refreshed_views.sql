-- Views with REFRESH EVERY.
CREATE TABLE sites (id INTEGER PRIMARY KEY, parent INTEGER, name TEXT);
CREATE STREAM sales (site INTEGER, price DECIMAL(10, 2), ts TIMESTAMP, EVENT TIME ts) RETAIN 7d;
INSERT INTO sites VALUES (1, NULL, 'a'), (2, 1, 'b'), (3, 2, 'b');
INSERT INTO sales VALUES (1, 1.50, '2026-01-01T23:30:00Z'), (NULL, 10.25, '2026-01-02T10:00:00Z');

CREATE MATERIALIZED VIEW idle AS SELECT id FROM sites EXCEPT SELECT site FROM sales;
--> error: end the statement with REFRESH EVERY 1m
CREATE MATERIALIZED VIEW idle AS SELECT id FROM sites EXCEPT SELECT site FROM sales REFRESH EVERY 1m;
--> warning: sales has RETAIN 7d
CREATE MATERIALIZED VIEW idle_count AS SELECT count(*) AS n FROM idle;
CREATE MATERIALIZED VIEW idle_sum AS SELECT sum(id) AS total FROM idle REFRESH EVERY 1m;
SELECT * FROM idle_count, idle_sum;
--> n | total
--> 2 | 5
INSERT INTO sales VALUES (2, 9.00, '2026-01-02T11:00:00Z');
REFRESH MATERIALIZED VIEW idle;
REFRESH MATERIALIZED VIEW idle_sum;
SELECT * FROM idle_count, idle_sum;
--> n | total
--> 1 | 3

-- Equal rows stay, and a key can be NULL.
CREATE MATERIALIZED VIEW names AS SELECT name FROM sites REFRESH EVERY 1m;
SELECT * FROM names ORDER BY 1;
--> name
--> a
--> b
--> b
CREATE MATERIALIZED VIEW totals AS SELECT site, sum(price) AS total FROM sales GROUP BY site REFRESH EVERY 1m;
--> warning: RETAIN
SELECT site, total + 1 AS more FROM totals ORDER BY total;
--> site | more
--> 1    | 2.50
--> 2    | 10.00
--> NULL | 11.25

CREATE MATERIALIZED VIEW depths AS
  WITH RECURSIVE tree(id, depth) AS (
    SELECT id, 0 FROM sites WHERE parent IS NULL
    UNION ALL SELECT s.id, depth + 1 FROM sites s JOIN tree ON s.parent = tree.id)
  SELECT * FROM tree REFRESH EVERY 1m PRIMARY KEY (id);
ALTER TABLE sites RENAME COLUMN parent TO above;
ALTER MATERIALIZED VIEW depths RENAME COLUMN depth TO level;
ALTER MATERIALIZED VIEW depths RENAME TO levels;
INSERT INTO sites VALUES (4, 3, 'c');
REFRESH MATERIALIZED VIEW levels;
SELECT level FROM levels WHERE id = 4;
--> level
--> 3

CREATE MATERIALIZED VIEW days AS SELECT ts::date AS day, count(*) AS n FROM sales GROUP BY 1
  REFRESH EVERY 1m ZONE 'Europe/Berlin';
--> warning: RETAIN
SELECT * FROM days;
--> day        | n
--> 2026-01-02 | 3

CREATE OR REPLACE MATERIALIZED VIEW idle AS SELECT id FROM sites REFRESH EVERY 1m;
SELECT * FROM idle_count;
--> n
--> 4

CREATE MATERIALIZED VIEW bad AS SELECT name FROM sites REFRESH EVERY 1m PRIMARY KEY (name);
--> error: bad was not created
CREATE MATERIALIZED VIEW bad AS SELECT name FROM sys.views REFRESH EVERY 1m;
--> error: cannot read sys.views
CREATE MATERIALIZED VIEW bad AS SELECT nope FROM sites REFRESH EVERY 1m;
--> error: nope
REFRESH MATERIALIZED VIEW idle_count;
--> error: REFRESH is not needed
DROP TABLE sites;
--> error: CASCADE
DROP TABLE sites CASCADE;
SELECT name FROM sys.views ORDER BY 1;
--> name
--> days
--> totals

-- The name of a dropped plain view can go to a reader of the view that read it.
CREATE VIEW one AS SELECT 1 AS n;
CREATE MATERIALIZED VIEW copied AS SELECT n FROM one REFRESH EVERY 1h;
DROP VIEW one;
--> warning: this breaks materialized view copied
CREATE MATERIALIZED VIEW one AS SELECT n FROM copied REFRESH EVERY 1h;
SELECT n FROM one ALLOW STALE;
--> n
--> 1

-- A change of type names the views whose refreshes it stops.
CREATE TABLE stock (id INTEGER PRIMARY KEY, qty INTEGER, price DECIMAL(10, 2), tags JSON, is_new BOOLEAN, day DATE);
INSERT INTO stock (id, qty) VALUES (1, 2);
CREATE MATERIALIZED VIEW doubled AS SELECT *, qty * 2 AS twice FROM stock REFRESH EVERY 1h;
ALTER TABLE stock ALTER COLUMN qty TYPE REAL;
--> warning: this breaks materialized view doubled: the column qty is now REAL
ALTER MATERIALIZED VIEW doubled REBUILD;
REFRESH MATERIALIZED VIEW doubled WITH DATA;

-- A refused view with a window is told what to write in the window's place, if the rest of its query is valid.
CREATE MATERIALIZED VIEW spread AS SELECT window_start, stddev_samp(price), mode(site) FROM TUMBLE(sales, 1h) GROUP BY window_start;
--> error: read FROM sales and write bucket(ts, '1h') for window_start. Then end the statement with REFRESH EVERY 1m
CREATE MATERIALIZED VIEW spread AS SELECT window_start, mode(site) FROM HOP(sales, ts, INTERVAL '1' MINUTE, INTERVAL '10' MINUTE) GROUP BY 1 LATENESS 1h;
--> error: bucket(ts, '1 minute') for window_start, and combine each window's buckets with OVER (ORDER BY ... RANGE ...). Then replace the clauses after it with REFRESH EVERY 1m
CREATE MATERIALIZED VIEW spread AS SELECT site, window_end, mode(price) FROM SESSION(sales, 30m) GROUP BY site, window_end;
--> error: number the sessions with lag() and sum()
CREATE MATERIALIZED VIEW spread AS SELECT window_start, mode(site) FROM TUMBLE(sales, 1d) ZONE 'Europe/Berlin' GROUP BY 1;
--> error: bucket(ts, '1d', 'Europe/Berlin') for window_start
CREATE MATERIALIZED VIEW spread AS SELECT window_start, mode(site) FROM TUMBLE(sales, 1h) OFFSET 15m GROUP BY 1;
--> error: bucket(ts - INTERVAL '15m', '1h') + INTERVAL '15m' for window_start
CREATE MATERIALIZED VIEW spread AS SELECT site, mode(price) FROM sales WINDOW TUMBLING (SIZE 10 SECONDS) GROUP BY site;
--> error: group by bucket(time, size) in the place of WINDOW. Then end the statement with REFRESH EVERY 1m
