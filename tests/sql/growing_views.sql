-- CREATE warns of state that nothing removes, whatever the columns are called.
CREATE STREAM orders (nr TEXT, id INTEGER, cents INTEGER, ts TIMESTAMP, EVENT TIME ts) RETAIN 1d;
CREATE STREAM payments (nr TEXT, method TEXT, ts TIMESTAMP, EVENT TIME ts) RETAIN 1d;
CREATE TABLE shops (id INTEGER PRIMARY KEY, region TEXT);

CREATE MATERIALIZED VIEW best AS SELECT window_start, max(n) AS n
  FROM (SELECT window_start, id, count(*) AS n FROM HOP(orders, 10s, 2s) GROUP BY 1, 2) GROUP BY 1;
--> warning: each window of orders
CREATE MATERIALIZED VIEW peak AS SELECT max(n) AS n
  FROM (SELECT window_start, count(*) AS n FROM TUMBLE(orders, 1m) GROUP BY 1);
--> warning: group by bucket() instead of TUMBLE or HOP, and end the statement with REFRESH EVERY
CREATE MATERIALIZED VIEW largest AS SELECT nr FROM orders
  QUALIFY row_number() OVER (PARTITION BY bucket(ts, '1m') ORDER BY cents DESC) = 1;
--> warning: each window of orders
CREATE MATERIALIZED VIEW paid AS SELECT method, sum(cents) AS cents FROM orders JOIN payments USING (nr) GROUP BY 1;
--> warning: each key that joins the events of
CREATE MATERIALIZED VIEW unpaid AS SELECT count(*) AS n FROM orders o
  WHERE NOT EXISTS (SELECT 1 FROM payments p WHERE p.nr = o.nr);
--> warning: REFRESH EVERY
CREATE MATERIALIZED VIEW forever AS SELECT window_start, id, count(*) AS n FROM TUMBLE(orders, 1m) GROUP BY 1, 2;
CREATE MATERIALIZED VIEW best_ever AS SELECT window_start, max(n) AS n FROM forever GROUP BY 1;
--> warning: Give forever a KEEP

-- KEEP, the clock and the keys of a table are limits.
CREATE MATERIALIZED VIEW kept AS SELECT window_start, id, count(*) AS n FROM TUMBLE(orders, 1m) GROUP BY 1, 2 KEEP 1d;
CREATE MATERIALIZED VIEW best_kept AS SELECT window_start, max(n) AS n FROM kept GROUP BY 1;
--> no warnings
CREATE MATERIALIZED VIEW this_week AS SELECT bucket(ts, '1h') AS h, count(*) AS n FROM orders
  WHERE ts >= date_trunc('day', now()) - 7d GROUP BY 1;
--> no warnings
CREATE MATERIALIZED VIEW regions AS SELECT region, sum(cents) AS cents FROM shops JOIN orders USING (id) GROUP BY 1;
--> no warnings
