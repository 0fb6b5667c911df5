-- Queries, defaults, views and idle streams all follow the test's clock.
SET CLOCK '2020-03-01 10:00:00';
CREATE STREAM beats (id INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 0s IDLE AFTER 1m);
CREATE MATERIALIZED VIEW recent AS SELECT count(*) AS n FROM beats WHERE ts > now() - INTERVAL '1 hour';
CREATE MATERIALIZED VIEW finished AS SELECT window_start, count(*) AS n FROM TUMBLE(beats, 10m) GROUP BY 1 EMIT FINAL;
INSERT INTO beats VALUES (1, now());

ADVANCE CLOCK 5m;
ALTER STREAM beats ADD COLUMN added TIMESTAMP DEFAULT now();
SELECT ts, _append_time, added, now() AS now FROM beats;
--> ts               | _append_time     | added            | now
--> 2020-03-01 10:00 | 2020-03-01 10:00 | 2020-03-01 10:05 | 2020-03-01 10:05
SELECT n FROM finished;
--> no rows

SET CLOCK '2020-03-01 10:59:59.999';
SELECT r.n AS recent, f.n AS finished FROM recent r, finished f;
--> recent | finished
--> 1      | 1

ADVANCE CLOCK 1ms;
SELECT n FROM recent;
--> n
--> 0

SET CLOCK '2020-03-01 10:00:00';
--> error: cannot go back
