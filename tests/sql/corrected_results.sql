-- The results that SEMANTICS 12 corrects, in queries and in new flows.
CREATE STREAM s (k TEXT, n INTEGER, r REAL, day DATE, ts TIMESTAMP, paid_at TIMESTAMP, doc JSON, EVENT TIME ts);
INSERT INTO s VALUES
  ('a', 3, 5.5, '2026-03-01', '2026-03-01 10:00', '2026-03-09', '{"v":3,"u":9,"ok":true}'),
  ('a', 4, -5.5, '2026-03-11', '2026-03-01 10:20', '2026-03-08', '{"v":3.0,"u":"9","ok":7}'),
  ('b', 7, 4, '2026-03-30', '2026-03-01 11:40', '2026-03-07', '{"v":"3","u":"09","ok":"true"}');

-- Division
SELECT sum(n) / count(*) AS mean, (sum(n) + 1) / 2 AS more, count(*) / 2 AS counted, max(n) / 2 AS top, 7 / 2 AS plain,
  CAST(sum(n) AS INTEGER) / count(*) AS whole FROM s WHERE k = 'a';
--> mean | more | counted | top | plain | whole
--> 3.5  | 4    | 1       | 2   | 3     | 3
SELECT total / events AS mean FROM (SELECT sum(n) AS total, count(*) AS events FROM s WHERE k = 'a');
--> mean
--> 3.5
SELECT extract(epoch FROM max(ts) - min(ts)) / 4800 AS part, extract(minute FROM max(ts)) / 15 AS quarter,
  unixepoch(max(ts)) / 3600 % 24 AS hour FROM s;
--> part | quarter | hour
--> 1.25 | 2       | 11
SELECT DISTINCT doc.v / 2 AS half FROM s;
--> half
--> 1.5
CREATE MATERIALIZED VIEW means AS SELECT k, sum(n) / count(*) AS mean, sum(n) AS total, max(doc.v / 2) AS half FROM s GROUP BY k;
CREATE MATERIALIZED VIEW nested AS
  SELECT k, total / events AS mean, total FROM (SELECT k, sum(n) AS total, count(*) AS events FROM s GROUP BY k);
CREATE MATERIALIZED VIEW older AS SELECT k, sum(n) / count(*) AS mean FROM s GROUP BY k SEMANTICS 11;
SELECT m.mean, m.half, m.total / 2 AS of_column, n.mean AS nested, n.total, o.mean AS older
  FROM means m JOIN nested n USING (k) JOIN older o USING (k) WHERE k = 'a';
--> mean | half | of_column | nested | total | older
--> 3.5  | 1.5  | 3.5       | 3.5    | 7     | 3
CREATE MATERIALIZED VIEW refreshed AS SELECT k, sum(n) AS total FROM s GROUP BY k REFRESH EVERY 1h;
CREATE MATERIALIZED VIEW halved AS SELECT min(total / 2) AS half FROM means WHERE k = 'a';
SELECT r.total / 2 AS refreshed, n.total / 2 AS nested, (SELECT half FROM halved) AS in_flow
  FROM refreshed r JOIN nested n USING (k) WHERE k = 'a';
--> refreshed | nested | in_flow
--> 3.5       | 3.5    | 3.5
DESCRIBE refreshed;
--> name  | type
--> k     | TEXT
--> total | INTEGER
SELECT kind, name, problem FROM sys.outdated_sql;
--> kind | name  | problem
--> view | older | old result

-- The remainder
SELECT r % 2 AS rest, n % 2 AS whole, doc.v % 2 AS member, r % 0 AS none FROM s ORDER BY ts;
--> rest | whole | member | none
--> 1.5  | 1     | 1      | NULL
--> -1.5 | 0     | 1      | NULL
--> 0    | 1     | 1      | NULL

-- random()
SELECT min(x) >= 0 AND max(x) < 1 AND count(*) FILTER (WHERE x < 0.01) BETWEEN 1 AND 200 AS fits
  FROM (SELECT random() AS x FROM generate_series(1, 4000));
--> fits
--> 1
SELECT random() % 10;
--> error: CAST(random() * n AS INTEGER)
SELECT abs(random());
--> error: random() < 0.1

-- Precedence
SELECT n * 100 || '%' AS a, 'n' || n + 1 || '!' AS b, n - 1 || n - 2 AS c, n * (1 + 1) || -n AS d, 2 * (n || 0) AS e,
  2 * doc ->> 'v' || 'x' AS f FROM s WHERE n = 3;
--> a    | b   | c    | d   | e  | f
--> 300% | n4! | "21" | 6-3 | 60 | 6x
SELECT 1 AS x UNION SELECT 2 INTERSECT SELECT 3 UNION ALL SELECT 4 INTERSECT SELECT 4 INTERSECT VALUES (4) ORDER BY x;
--> x
--> 1
--> 4
SELECT n FROM s EXCEPT SELECT n FROM s WHERE k = 'a' INTERSECT SELECT 4;
--> n
--> 3
--> 7

-- Members
SELECT count(DISTINCT doc.u) AS users FROM s;
--> users
--> 2
SELECT doc.u AS u, count(*) AS events FROM s GROUP BY u;
--> u    | events
--> 9    | 2
--> "09" | 1
SELECT typeof(doc.v) AS kept FROM s WHERE k = 'b' GROUP BY doc.v;
--> kept
--> text
SELECT n, doc.ok = true AS equal, doc.ok <> true AS other, doc.ok IS TRUE AS holds FROM s;
--> n | equal | other | holds
--> 3 | 1     | 0     | 1
--> 4 | 0     | 1     | 1
--> 7 | 1     | 0     | 1
CREATE MATERIALIZED VIEW users AS SELECT count(DISTINCT doc.u) AS users, count(*) FILTER (WHERE doc.ok = true) AS ok FROM s;
SELECT * FROM users;
--> users | ok
--> 2     | 2

-- Dates and times
SELECT count(*) FILTER (WHERE day < '20260310') AS days, count(*) FILTER (WHERE paid_at >= '20260308') AS times FROM s;
--> days | times
--> 1    | 2
SELECT n, sum(n) OVER (ORDER BY day RANGE 10 PRECEDING) AS recent FROM s;
--> n | recent
--> 3 | 3
--> 4 | 7
--> 7 | 7
CREATE MATERIALIZED VIEW recent AS
  SELECT day, sum(n) OVER (ORDER BY day RANGE 19 PRECEDING) AS recent FROM (SELECT day, sum(n) AS n FROM s GROUP BY day);
SELECT recent FROM recent ORDER BY day;
--> recent
--> 3
--> 7
--> 11
SELECT count(*) OVER (ORDER BY date_trunc('day', ts) RANGE 20 PRECEDING) FROM s;
--> error: INTERVAL '20 days'
SELECT count(*) OVER (ORDER BY ts RANGE BETWEEN 60 * 60 PRECEDING AND CURRENT ROW) FROM s;
--> error: has no unit
SELECT count(*) OVER (ORDER BY t RANGE 3600 PRECEDING) FROM (SELECT date_trunc('hour', ts) AS t FROM s);
--> error: RANGE 3600ms PRECEDING
SELECT count(*) OVER (ORDER BY ts::time RANGE 5 PRECEDING) FROM s;
--> error: has no unit
CREATE MATERIALIZED VIEW unitless AS
  SELECT t, count(*) OVER (ORDER BY t RANGE 20 PRECEDING) AS n FROM (SELECT date_trunc('day', ts) AS t FROM s GROUP BY 1);
--> error: has no unit
SELECT count(*) OVER (ORDER BY ts RANGE '20' PRECEDING) FROM s;
--> error: has no unit
SELECT count(*) OVER (ORDER BY json_object('day', day) ->> 'day' RANGE 20 PRECEDING) FROM s;
--> warning: text that is not a number
SELECT count(*) OVER (ORDER BY strftime('%Y-%m-%d', ts) RANGE 20 PRECEDING) FROM s;
--> error: between texts
SELECT n, sum(n) OVER (w RANGE 10 PRECEDING) AS near, sum(n) OVER (w RANGE 400 PRECEDING) AS far,
  count(*) OVER (ORDER BY n * 1s + now() RANGE 1000ms PRECEDING) AS stated FROM s WINDOW w AS (ORDER BY day) ORDER BY n;
--> n | near | far | stated
--> 3 | 3    | 3   | 1
--> 4 | 7    | 7   | 2
--> 7 | 7    | 14  | 1
SELECT CASE n WHEN NULL THEN 'none' ELSE 'some' END FROM s;
--> error: CASE WHEN x IS NULL
SELECT extract(day FROM DATE '2026-03-01' - DATE '2026-01-01') AS days,
  date_part('epoch', DATE '2026-01-02' - DATE '2026-01-01') = 86400 AS has_seconds;
--> days | has_seconds
--> 59   | 1
SELECT to_char(DATE '2026-03-01' - DATE '2026-01-01', 'DD') AS days;
--> days
--> 59
SELECT strftime('%d', current_date - day) FROM s;
--> error: a number of days
SELECT n FROM s WHERE ts::text > '2026-03-01 10:00';
--> error: write T for the space
SELECT n FROM s WHERE ts LIKE '2026-03-01 %';
--> error: write T for the space
SELECT n FROM s WHERE ts::timestamp(6)::text > '2026-03-01 10:00';
--> error: write T for the space
SELECT now() - (json_object('at', '2026-03-01T10:00:00Z') ->> 'at') AS age;
--> warning: x::timestamp
SELECT DISTINCT n > 3 FROM s ORDER BY ts DESC LIMIT 1;
--> error: ORDER BY max(ts)
SELECT DISTINCT s.n / 4 AS part, date(ts) AS d FROM s ORDER BY -part, n / 4, ts, 2;
--> no warnings
SELECT DISTINCT n FROM s QUALIFY row_number() OVER (ORDER BY ts) < 9 ORDER BY s.n;
--> no warnings
SELECT avg(ts) AS middle FROM s;
--> middle
--> 2026-03-01 10:40
SELECT last(n) FROM (SELECT n, paid_at FROM s);
--> error: last(x ORDER BY
SELECT last(n ORDER BY paid_at) AS paid, (SELECT last(n) FROM (SELECT n, paid_at, ts FROM s)) AS latest
  FROM (SELECT n, paid_at FROM s);
--> paid | latest
--> 3    | 7
SELECT last(n) AS latest FROM (SELECT bucket(paid_at, '1d') AS paid, sum(n) AS n FROM s GROUP BY 1);
--> latest
--> 3

-- Documents and derived streams
CREATE STREAM derived AS SELECT n * 100 || '%' AS share, r % 2 AS rest, doc || '{"u":0}' AS doc FROM s WHERE n = 3;
SELECT * FROM derived;
--> share | rest | doc
--> 300%  | 1.5  | {"v":3,"u":0,"ok":true}
SELECT doc || '{"u":0}' AS merged, 'x' || doc -> 'v' AS text FROM s WHERE n = 3;
--> merged                  | text
--> {"v":3,"u":0,"ok":true} | x3
CREATE STREAM running AS
  SELECT n, sum(n) OVER (PARTITION BY k ORDER BY ts) / count(*) OVER (PARTITION BY k ORDER BY ts) AS mean FROM s LATENESS 0s;
INSERT INTO s (k, n, ts) VALUES ('z', 0, '2026-04-01');
SELECT mean FROM running WHERE n = 4;
--> mean
--> 3.5

-- Each query and each plain view has its own rules.
CREATE VIEW old_mean AS SELECT sum(n) / count(*) AS mean FROM s WHERE k = 'a' SEMANTICS 11;
CREATE VIEW new_mean AS SELECT sum(n) / count(*) AS mean FROM s WHERE k = 'a';
SELECT o.mean AS old, n.mean AS new, 5.5 % 2 AS own FROM old_mean o CROSS JOIN new_mean n;
--> old | new | own
--> 3   | 3.5 | 1.5
SELECT o.mean AS old, n.mean AS new, 5.5 % 2 AS own FROM old_mean o CROSS JOIN new_mean n SEMANTICS 11;
--> old | new | own
--> 3   | 3.5 | 1
SELECT DISTINCT ON (k) k, r % 2 AS rest FROM s WHERE k < 'z' ORDER BY k, ts SEMANTICS 11;
--> k | rest
--> a | 1
--> b | 0
SELECT 1 SEMANTICS 10;
--> error: must be from 11 to 12
CREATE MATERIALIZED VIEW copied AS SELECT mean FROM old_mean;
--> error: this query has SEMANTICS 11
CREATE MATERIALIZED VIEW copied AS SELECT mean FROM old_mean SEMANTICS 11;
SELECT * FROM copied;
--> mean
--> 3
