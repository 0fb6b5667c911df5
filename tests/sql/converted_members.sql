-- Functions that choose among their arguments convert a member as a comparison does.
CREATE STREAM jobs (payload JSON FROM '$');
INSERT INTO jobs VALUES
  ('{"id":1,"ended":"2026-03-01T01:00:00Z","qty":"0","paid":"true","message":"{\"status\":503,\"user\":{\"id\":7}}"}'),
  ('{"id":2,"ended":1772330400,"qty":4,"paid":false,"message":{"status":200}}'),
  ('{"id":3,"qty":"many","message":"{not JSON"}');
SELECT id, least(ended, TIMESTAMP '2026-03-01 01:30:00') AS a, greatest(ended, TIMESTAMP '2026-03-01 01:30:00') AS b,
       coalesce(ended, TIMESTAMP '2026-04-01') AS c FROM jobs;
--> no warnings
--> id | a                | b                | c
--> 1  | 2026-03-01 01:00 | 2026-03-01 01:30 | 2026-03-01 01:00
--> 2  | 2026-03-01 01:30 | 2026-03-01 02:00 | 2026-03-01 02:00
--> 3  | 2026-03-01 01:30 | 2026-03-01 01:30 | 2026-04-01 00:00
SELECT id, nullif(qty, 0) AS a, nullif(qty, '4') IS NULL AS b, nullif(paid, true) IS NULL AS c FROM jobs;
--> id | a    | b | c
--> 1  | NULL | 0 | 1
--> 2  | 4    | 1 | 0
--> 3  | many | 0 | 1

-- A member can be text that holds JSON. -> itself gives such text as a string.
SELECT id, message ->> 'status' AS a, message -> 'user' ->> 'id' AS b, message ? 'user' AS c,
       payload -> 'message' ->> 'status' AS d FROM jobs;
--> id | a    | b    | c | d
--> 1  | 503  | 7    | 1 | NULL
--> 2  | 200  | NULL | 0 | 200
--> 3  | NULL | NULL | 0 | NULL

-- A flow stores a bare name as this path, so the path means the same.
CREATE STREAM by_path AS SELECT id, payload -> '$.message' ->> 'status' AS status FROM jobs;
SELECT j.payload -> '$.message' ->> 'status' AS query, p.status AS flow FROM jobs j JOIN by_path p ON p.id = j.id
 WHERE j.id = 1;
--> query | flow
--> 503   | 503

-- UNION compares a member as it came.
SELECT count(*) AS n FROM (SELECT ended FROM jobs WHERE id = 1 UNION SELECT TIMESTAMP '2026-03-01 01:00:00');
--> error: has a member and a TIMESTAMP
SELECT t, count(*) FROM (SELECT ended AS t FROM jobs UNION ALL SELECT TIMESTAMP '2026-03-01 01:00:00') GROUP BY t;
--> error: column 1 of UNION ALL has a member and a TIMESTAMP
SELECT count(*) AS n
  FROM (SELECT CAST(ended AS TIMESTAMP) FROM jobs WHERE id = 1 UNION SELECT TIMESTAMP '2026-03-01 01:00:00');
--> no warnings
--> n
--> 1

-- NATURAL JOIN compares only columns.
SELECT count(*) AS n FROM jobs NATURAL JOIN (SELECT 1 AS id);
--> error: NATURAL JOIN does not compare members

-- Flows compute the same, and an older one keeps its rules.
CREATE STREAM statuses AS SELECT id, message ->> 'status' AS status FROM jobs;
CREATE MATERIALIZED VIEW present AS
  SELECT avg(nullif(qty, 0)) AS qty, max(message ->> 'status') AS status,
         min(least(ended, TIMESTAMP '2026-03-01 01:30:00')) AS ended FROM jobs;
CREATE MATERIALIZED VIEW nested AS SELECT max(status) AS status FROM (SELECT message ->> 'status' AS status FROM jobs);
CREATE MATERIALIZED VIEW older AS
  SELECT avg(nullif(qty, 0)) AS qty, max(message ->> 'status') AS status FROM jobs SEMANTICS 8;
SELECT p.*, n.status AS nested, (SELECT max(status) FROM statuses) AS derived FROM present p, nested n;
--> qty | status | ended            | nested | derived
--> 4   | 503    | 2026-03-01 01:00 | 503    | 503
SELECT * FROM older;
--> qty | status
--> 2   | 200

-- A member that spells a number is ordered as one, also beside text. A cast orders it as text.
CREATE STREAM visits (payload JSON FROM '$');
INSERT INTO visits VALUES ('{"page":"01"}');
CREATE TABLE teams (title TEXT PRIMARY KEY);
INSERT INTO teams VALUES ('1');
SELECT page < title AS a, page::text < title AS b, max(page, '') AS c, max(page::text, '') AS d FROM visits, teams;
--> a | b | c  | d
--> 0 | 1 | "" | "01"

-- A value that may be a member keeps its fraction in a division.
SELECT min(1, price) / 5 AS a, min(1, price::real) / 5 AS b, coalesce(absent, 1) / 5 AS c,
       coalesce(absent::real, 1) / 5 AS d
FROM (SELECT '{"price":2.5}' ->> 'price' AS price, '{}' ->> 'price' AS absent);
--> a   | b   | c   | d
--> 0.2 | 0.2 | 0.2 | 0.2
