-- Sketches of distinct values in queries and views.
CREATE STREAM s (g TEXT, u TEXT, n INTEGER, r REAL, m DECIMAL(30, 2), us TIMESTAMP(6), j JSON, b BLOB, ts TIMESTAMP,
  EVENT TIME ts DELAY 0) PARTITIONS 1;
CREATE MATERIALIZED VIEW hours AS
  SELECT window_start, g, hll(u) AS us, hll(u) FILTER (WHERE n > 1) AS later, hll_count(hll(n)) AS ns, uniq(u) AS exact
  FROM TUMBLE(s, 1h) GROUP BY 1, 2;
CREATE MATERIALIZED VIEW days AS
  SELECT bucket(window_start, '1d') AS day, hll_merge(us) AS us, hll(g) AS gs, approx_count_distinct(g) AS exact
  FROM hours GROUP BY day KEEP FOREVER;
CREATE MATERIALIZED VIEW by_g AS SELECT g, hll_count(hll_merge(us)) AS n FROM hours GROUP BY g;
CREATE MATERIALIZED VIEW typed AS
  SELECT hll(r) AS r, hll(m) AS m, hll(us) AS us, hll(j) AS j, hll(j ->> 'a') AS a, hll(encode(b, 'hex')) AS b, hll((g, u)) AS pair
  FROM s;
CREATE MATERIALIZED VIEW stepped AS
  SELECT hll(r) AS r, hll(m) AS m, hll(us) AS us, hll(j) AS j, hll(j ->> 'a') AS a, hll(encode(b, 'hex')) AS b, hll((g, u)) AS pair
  FROM (SELECT * FROM s WHERE n > 0);
CREATE MATERIALIZED VIEW visits AS
  SELECT window_start, hll_count(hll(u)) AS n FROM SESSION(s, 2h) GROUP BY window_start;

SELECT hll(u) AS sketch, hll_count(hll(u)) AS n FROM s;
--> sketch | n
--> NULL   | 0

INSERT INTO s VALUES
  ('x', 'ann', 1, 1.0, 12345678901234567890.01, '2026-03-01 00:00:00.000001', '{"a":9,"b":1}', x'01', '2026-03-01 10:00'),
  ('x', 'bob', 2, 2.0, 12345678901234567890.02, '2026-03-01 00:00:00.000002', '{"b":1, "a":9}', x'01', '2026-03-01 10:30'),
  ('y', 'cy', 3, 2.5, 5, '2026-03-01 00:00:00.000002', '{"a":"9"}', x'02', '2026-03-01 13:00'),
  ('x', NULL, 3, NULL, NULL, NULL, NULL, NULL, '2026-03-02 09:00'),
  ('y', 'dee', 3, 2.5, 5.00, NULL, '{"a":"z"}', NULL, '2026-03-02 09:00');
INSERT INTO s (g, u, n, ts) VALUES ('x', 'ann', 1, '2026-03-01 11:30');

SELECT window_start, g, hll_count(us) AS us, hll_count(later) AS later, ns, exact FROM hours;
--> window_start     | g | us | later | ns | exact
--> 2026-03-01 10:00 | x | 2  | 1     | 2  | 2
--> 2026-03-01 11:00 | x | 1  | 0     | 1  | 1
--> 2026-03-01 13:00 | y | 1  | 1     | 1  | 1
--> 2026-03-02 09:00 | x | 0  | 0     | 1  | 0
--> 2026-03-02 09:00 | y | 1  | 1     | 1  | 1

SELECT day, hll_count(us) AS us, hll_count(gs) AS gs, exact FROM days;
--> day        | us | gs | exact
--> 2026-03-01 | 3  | 2  | 2
--> 2026-03-02 | 1  | 2  | 2

SELECT * FROM by_g;
--> g | n
--> x | 2
--> y | 2

SELECT * FROM visits;
--> window_start     | n
--> 2026-03-01 10:00 | 3
--> 2026-03-02 09:00 | 1

-- A query, a view that groups a stream, and a view with steps all hash what count(DISTINCT) compares.
SELECT hll_count(r) AS r, hll_count(m) AS m, hll_count(us) AS us, hll_count(j) AS j, hll_count(a) AS a,
  hll_count(b) AS b, hll_count(pair) AS pair FROM typed;
--> r | m | us | j | a | b | pair
--> 3 | 3 | 2  | 3 | 2 | 2 | 5
SELECT count(*) AS n FROM (SELECT * FROM typed UNION SELECT * FROM stepped
  UNION SELECT hll(r), hll(m), hll(us), hll(j), hll(j ->> 'a'), hll(encode(b, 'hex')), hll((g, u)) FROM s);
--> n
--> 1
SELECT (SELECT hll_merge(us) FROM days) = (SELECT hll(u) FROM s) AS is_same;
--> is_same
--> true

-- Equal values count once, whatever their types.
SELECT hll_count(hll_merge(k)) AS n FROM (SELECT hll(7) AS k UNION ALL SELECT hll(7.0)
  UNION ALL SELECT hll(CAST('7.00' AS DECIMAL)) UNION ALL SELECT hll(2.5) UNION ALL SELECT hll(CAST('2.50' AS DECIMAL)));
--> n
--> 2
SELECT hll(ts) = hll(CAST(ts AS TIMESTAMP(6))) AS is_same FROM s;
--> is_same
--> true

SELECT window_start, hll_count(hll_merge(us) OVER (ORDER BY window_start, g ROWS 1 PRECEDING)) AS moving,
  hll_count(hll_merge(us) OVER (ORDER BY window_start, g)) AS so_far,
  hll_count(hll(g) FILTER (WHERE exact > 0) OVER (ORDER BY window_start, g ROWS 1 PRECEDING)) AS gs
  FROM hours ORDER BY window_start, g;
--> window_start     | moving | so_far | gs
--> 2026-03-01 10:00 | 2      | 2      | 1
--> 2026-03-01 11:00 | 2      | 2      | 1
--> 2026-03-01 13:00 | 2      | 3      | 2
--> 2026-03-02 09:00 | 1      | 3      | 1
--> 2026-03-02 09:00 | 1      | 4      | 1

-- A window that shrinks takes its values out of the views above it, unless another window has them.
DROP MATERIALIZED VIEW visits;
DELETE FROM s WHERE ts < '2026-03-01 11:00' REBUILD;
SELECT day, hll_count(us) AS us FROM days;
--> day        | us
--> 2026-03-01 | 2
--> 2026-03-02 | 1
SELECT * FROM by_g;
--> g | n
--> x | 1
--> y | 2
SELECT (SELECT hll_merge(us) FROM days) = (SELECT hll(u) FROM s) AS is_same;
--> is_same
--> true

-- What is no sketch.
SELECT hll_count(x'0102');
--> error: take a sketch that hll() has made, and got a BLOB that is not one
SELECT hll_count(x'');
--> error: a BLOB that is not one
SELECT g, hll_merge(b) FROM s GROUP BY g;
--> error: a BLOB that is not one
SELECT hll_merge(b) OVER () FROM s;
--> error: a BLOB that is not one
SELECT hll_count(n) FROM s;
--> error: hll(x)
CREATE MATERIALIZED VIEW wrong AS SELECT hll_merge(u) AS us FROM s;
--> error: it takes a sketch
SELECT hll_count(hll(us)) FROM hours;
--> error: write hll_merge(x)
CREATE MATERIALIZED VIEW wrong AS SELECT bucket(window_start, '1d') AS day, hll(us) AS us FROM hours GROUP BY day;
--> error: write hll_merge(x)
SELECT hll_count(max(us)) FROM hours;
--> error: max(hll_count(x))
SELECT hll(u COLLATE NOCASE) FROM s;
--> error: use lower(x)

-- Rows that change.
CREATE TABLE t (id INTEGER PRIMARY KEY, u TEXT);
CREATE MATERIALIZED VIEW wrong AS SELECT hll(u) AS us FROM t;
--> error: a sketch cannot subtract
CREATE MATERIALIZED VIEW wrong AS SELECT hll_merge(us) AS us FROM hours WHERE window_start > now() - 30d;
--> error: a sketch cannot subtract
CREATE MATERIALIZED VIEW wrong AS SELECT day, hll_merge(us) OVER (ORDER BY day) AS us FROM days;
--> error: REFRESH EVERY
CREATE MATERIALIZED VIEW wrong AS SELECT hll(u) AS us FROM s SEMANTICS 11;
--> error: SEMANTICS 12
CREATE MATERIALIZED VIEW refreshed AS SELECT hll(u) AS us FROM t REFRESH EVERY 1m;
CREATE MATERIALIZED VIEW exact AS SELECT uniq(u) AS n FROM t;
INSERT INTO t VALUES (1, 'ann'), (2, 'ann'), (3, 'bob');
DELETE FROM t WHERE id = 3;
SELECT hll_count(us) AS sketched, n FROM refreshed, exact;
--> sketched | n
--> 1        | 1

ALTER STREAM s ALTER COLUMN n TYPE REAL;
--> error: in hll()
