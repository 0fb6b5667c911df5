-- CLOSE WINDOWS ends every kind of waiting, also along a chain of flows. FLUSH leaves the last window open.
SET CLOCK '2020-03-01 12:00:00';
CREATE STREAM orders (id INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 1m) PARTITIONS 4;
CREATE STREAM payments (id INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 1m);
CREATE MATERIALIZED VIEW hours AS
  SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1h) GROUP BY 1 LATENESS 1h KEEP 2h EMIT FINAL;
CREATE MATERIALIZED VIEW hops AS SELECT window_start, count(*) AS n FROM HOP(orders, 2h, 1h) GROUP BY 1 EMIT FINAL;
CREATE MATERIALIZED VIEW months AS
  SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1mo) ZONE 'Europe/Berlin' GROUP BY 1 EMIT FINAL;
CREATE MATERIALIZED VIEW visits AS
  SELECT window_start, count(*) AS n FROM SESSION(orders, 10m) GROUP BY 1 LATENESS 5m EMIT FINAL;
CREATE MATERIALIZED VIEW slowly AS
  SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1d) GROUP BY 1 EMIT CHANGES EVERY 10s;
CREATE STREAM unpaid AS
  SELECT o.id, o.ts FROM orders o
  LEFT JOIN payments p ON p.id = o.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '1 day'
  WHERE p.id IS NULL LATENESS 10m;
CREATE STREAM steps AS SELECT id, ts, lag(id) OVER (ORDER BY ts) AS previous FROM orders LATENESS 10s;
CREATE MATERIALIZED VIEW step_days AS SELECT window_start, count(*) AS n FROM TUMBLE(steps, 1d) GROUP BY 1 EMIT FINAL;

INSERT INTO orders VALUES (1, '2020-03-01 10:00:00'), (2, '2020-03-01 10:05:00'), (3, '2020-03-01 11:30:00');
INSERT INTO payments VALUES (2, '2020-03-01 10:06:00');

FLUSH hours;
SELECT * FROM hours;
--> window_start     | n
--> 2020-03-01 10:00 | 2
SELECT id FROM unpaid;
--> no rows

CLOSE WINDOWS;

SELECT * FROM hours;
--> window_start     | n
--> 2020-03-01 10:00 | 2
--> 2020-03-01 11:00 | 1
SELECT * FROM hops;
--> window_start     | n
--> 2020-03-01 09:00 | 2
--> 2020-03-01 10:00 | 3
--> 2020-03-01 11:00 | 1
SELECT * FROM months;
--> window_start     | n
--> 2020-02-29 23:00 | 3
SELECT * FROM visits;
--> window_start     | n
--> 2020-03-01 10:00 | 2
--> 2020-03-01 11:30 | 1
SELECT s.n AS orders, d.n AS steps FROM slowly s, step_days d;
--> orders | steps
--> 3      | 3
SELECT id FROM unpaid;
--> id
--> 1
--> 3
SELECT id, previous FROM steps;
--> id | previous
--> 1  | NULL
--> 2  | 1
--> 3  | 2

-- It also closes the window of an event that was ahead of the clock, and so has not moved the watermark.
CREATE STREAM beacons (ts TIMESTAMP, EVENT TIME ts DELAY 1m CLOCKS UNTRUSTED);
CREATE MATERIALIZED VIEW minutes AS SELECT window_start, count(*) AS n FROM TUMBLE(beacons, 1m) GROUP BY 1 EMIT FINAL;
INSERT INTO beacons VALUES ('2020-03-01 12:30:00');
CLOSE WINDOWS;
SELECT * FROM minutes;
--> window_start     | n
--> 2020-03-01 12:30 | 1
