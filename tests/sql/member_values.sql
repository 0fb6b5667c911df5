-- Arithmetic is refused for a member that holds no numbers. One odd value fails no reader.
CREATE STREAM e (payload JSON FROM '$');
INSERT INTO e VALUES
  ('{"at":"2026-03-01T11:00:00+02:00","fin":"2026-03-01T11:30:00+02:00","sec":1772355600,"ms":5,"k":"a"}'),
  ('{"at":"2026-03-01T12:00:00+02:00","fin":"2026-03-01T12:05:00+02:00","sec":1772359200,"ms":"2026-03-01","k":"b"}');
SELECT fin - at FROM e;
--> error: fin of e is read as a number, but holds times
SELECT now() - at FROM e;
--> error: holds times
SELECT max(at) - min(at) FROM e;
--> error: holds times
SELECT avg(payload ->> 'at') FROM e;
--> error: holds times
SELECT b - a FROM (SELECT min(at) AS a, max(fin) AS b FROM e GROUP BY k);
--> error: holds times
SELECT count(*) FROM e WHERE fin - at > INTERVAL '10 minutes';
--> error: holds times
CREATE MATERIALIZED VIEW took AS SELECT avg(fin - at) AS ms FROM e;
--> error: holds times
SELECT k * 2 FROM e;
--> error: holds other text
SELECT now() - sec FROM e;
--> error: holds seconds since 1970
SELECT count(*) AS n FROM e WHERE now() - at::timestamp > 30 * 86400;
--> error: give it a unit
SELECT count(*) AS long, max(TRY_CAST(k AS REAL) * 2) IS NULL AS none, min(at::timestamp - sec::timestamp) AS gap FROM e
  WHERE fin::timestamp - at::timestamp > INTERVAL '10 minutes';
--> no warnings
--> long | none | gap
--> 1    | 1    | 0
SELECT ms * 2 AS twice FROM e WHERE k = 'b';
--> warning: left out as NULL

-- 9 and "9" are one value, and "09" is another.
CREATE STREAM a (payload JSON FROM '$') PARTITIONS 1;
CREATE STREAM b (payload JSON FROM '$') PARTITIONS 1;
CREATE MATERIALIZED VIEW kinds AS SELECT DISTINCT u FROM a;
CREATE MATERIALIZED VIEW united AS SELECT u FROM a UNION SELECT u FROM b;
CREATE MATERIALIZED VIEW same AS SELECT count(*) AS n FROM a WHERE u = v;
CREATE MATERIALIZED VIEW paired AS SELECT count(*) AS n FROM (SELECT u FROM a GROUP BY u) x
  JOIN (SELECT u FROM b GROUP BY u) y ON x.u = y.u;
INSERT INTO a VALUES ('{"u":9,"v":"9"}'), ('{"u":"9","v":9}'), ('{"u":"09","v":9}'), ('{"u":5,"v":5}');
INSERT INTO b VALUES ('{"u":"9"}'), ('{"u":"7"}');
SELECT (SELECT count(*) FROM (SELECT u FROM a GROUP BY u)) AS groups, (SELECT count(DISTINCT u) FROM a) AS counted,
  (SELECT count(*) FROM (SELECT DISTINCT u FROM a)) AS listed, (SELECT count(*) FROM kinds) AS view,
  (SELECT count(*) FROM (SELECT DISTINCT * FROM (SELECT u FROM a))) AS star;
--> groups | counted | listed | view | star
--> 3      | 3       | 3      | 3    | 3
SELECT (SELECT count(*) FROM (SELECT u FROM a UNION SELECT u FROM b)) AS either, (SELECT count(*) FROM united) AS view,
  (SELECT count(*) FROM (SELECT u FROM b INTERSECT SELECT 9)) AS shared,
  (SELECT count(*) FROM (SELECT u FROM a EXCEPT SELECT u FROM b)) AS own;
--> either | view | shared | own
--> 4      | 4    | 1      | 2
SELECT (SELECT count(*) FROM a WHERE u = v) AS equal, (SELECT n FROM same) AS view,
  (SELECT count(*) FROM a JOIN b ON a.u = b.u) AS joined, (SELECT n FROM paired) AS paired,
  (SELECT count(*) FROM a WHERE a.u IN (SELECT b.u FROM b)) AS listed;
--> equal | view | joined | paired | listed
--> 3     | 3    | 2      | 1      | 2
-- A member with one spelling keeps it.
SELECT DISTINCT typeof(u) AS type FROM (SELECT DISTINCT u FROM b);
--> type
--> text
SELECT a.u FROM a WHERE a.v = 5 UNION SELECT b.u FROM b ORDER BY a.u;
--> u
--> 5
--> 7
--> 9
-- The column of a subquery is joined as it is spelled.
SELECT count(*) FROM (SELECT u FROM a GROUP BY u) x JOIN (SELECT u FROM b GROUP BY u) y ON x.u = y.u;
--> error: hold both 9 and "9"
SELECT count(*) FROM (SELECT u FROM a) x JOIN (SELECT u FROM b) y USING (u);
--> error: hold both 9 and "9"
SELECT count(*) AS n FROM (SELECT DISTINCT u::text AS u FROM a) x JOIN (SELECT u::text AS u FROM b) y USING (u);
--> n
--> 1
CREATE MATERIALIZED VIEW counted AS SELECT u, count(*) AS n FROM b GROUP BY u;
CREATE STREAM found AS SELECT n FROM a JOIN counted c ON c.u = a.u DISCARD UNMATCHED;
--> no warnings
SELECT count(*) AS n FROM found;
--> n
--> 2
-- A change also finds a spelling that comes after the sample.
CREATE STREAM many (payload JSON FROM '$');
CREATE TABLE matches (n INTEGER PRIMARY KEY);
INSERT INTO many SELECT json_object('u', value) FROM generate_series(1, 1001);
INSERT INTO matches SELECT count(*) FROM (SELECT u FROM many) x JOIN (SELECT u FROM many) y USING (u);
INSERT INTO many VALUES ('{"u": "9"}');
INSERT INTO matches SELECT count(*) FROM (SELECT u FROM many) x JOIN (SELECT u FROM many) y USING (u);
--> error: hold both 9 and "9"
