-- In: clicks over HTTP, orders as Avro from a Kafka client, and mirrors of two PostgreSQL tables.
CREATE STREAM clicks (
  id TEXT, customer_id INTEGER, page TEXT, status INTEGER, ts TIMESTAMP,
  EVENT TIME ts DELAY 1m, DEDUP KEY (id) WITHIN 1d
);
CREATE STREAM orders (
  id TEXT, customer_id INTEGER, cents INTEGER, ts TIMESTAMP,
  EVENT TIME ts DELAY 1m, DEDUP KEY (id) WITHIN 7d
) SCHEMA 'orders-value';
CREATE SOURCE shop_db FROM postgres('public.customers', 'public.countries');

-- Enrich: an event gets the country that its customer has when it arrives.
CREATE STREAM sales AS
  SELECT o.id, o.ts, o.cents, c.country
  FROM orders o LEFT JOIN customers c ON c.id = o.customer_id;

-- Count by the minute.
CREATE MATERIALIZED VIEW revenue_1m AS
  SELECT window_start, country, count(*) AS orders, sum(cents) AS cents
  FROM TUMBLE(sales, 1m) GROUP BY window_start, country;
CREATE MATERIALIZED VIEW traffic_1m AS
  SELECT window_start, c.country, count(*) AS clicks, count(*) FILTER (WHERE k.status >= 500) AS errors
  FROM TUMBLE(clicks, 1m) k LEFT JOIN customers FOR SYSTEM_TIME AS OF PROCTIME() c ON c.id = k.customer_id
  GROUP BY window_start, c.country;

-- A view over a view: the totals follow every change of the minutes.
CREATE MATERIALIZED VIEW revenue AS
  SELECT country, sum(orders) AS orders, sum(cents) AS cents FROM revenue_1m GROUP BY country;

-- A view that joins a mirror: when a country moves to another region, its revenue moves with it.
CREATE MATERIALIZED VIEW revenue_by_region AS
  SELECT c.region, sum(r.orders) AS orders, sum(r.cents) AS cents
  FROM revenue r JOIN countries c ON c.code = r.country GROUP BY c.region;

-- Out. The connections are in the server's settings.
CREATE SINK revenue_to_postgres FROM revenue_1m INTO postgres('revenue');
CREATE SINK revenue_to_mongodb FROM revenue_1m INTO mongodb('revenue');
CREATE SINK revenue_to_redis FROM revenue_1m INTO redis('revenue');
CREATE SINK traffic_to_postgres FROM traffic_1m INTO postgres('traffic');
CREATE SINK history FROM sales INTO lake('sales') FORMAT ICEBERG EVERY 5s;

CREATE ALERT checkout_fails AS
  SELECT sum(errors) AS errors FROM traffic_1m WHERE window_start > ago('5m') HAVING sum(errors) > 10
  EVERY 10s TO ops;
