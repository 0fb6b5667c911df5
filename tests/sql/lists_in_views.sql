-- A list in a view has the order of its own ORDER BY, and is refused without one where a query would take that of a subquery.
CREATE TABLE scores (name TEXT PRIMARY KEY, n INTEGER);
INSERT INTO scores VALUES ('a', 1), ('b', 2), ('c', 4), ('d', 3);
CREATE MATERIALIZED VIEW by_key AS
  SELECT string_agg(name, ',') AS names FROM (SELECT name FROM scores ORDER BY n DESC LIMIT 3);
--> error: string_agg(name, ',' ORDER BY ...)
CREATE MATERIALIZED VIEW joined AS WITH best AS (SELECT name FROM scores ORDER BY n DESC LIMIT 3)
  SELECT json_agg(s.n) AS points FROM scores s JOIN best USING (name);
--> error: does not keep the order
CREATE MATERIALIZED VIEW best AS
  SELECT string_agg(name, ',' ORDER BY n DESC) AS names, json_agg(json_object(name, n) ORDER BY n) AS points
  FROM (SELECT * FROM scores ORDER BY n DESC LIMIT 3);
--> no warnings
SELECT * FROM best;
--> names | points
--> c,d,b | [{"b":2},{"d":3},{"c":4}]

CREATE STREAM s (k TEXT, n INTEGER);
CREATE MATERIALIZED VIEW of_events AS SELECT k, jsonb_agg(n ORDER BY n DESC) AS ns FROM s GROUP BY k;
INSERT INTO s VALUES ('a', 1), ('a', 2);
SELECT ns FROM of_events;
--> ns
--> [2,1]
CREATE MATERIALIZED VIEW older AS SELECT json_agg(n) AS ns FROM scores SEMANTICS 7;
--> error: json_agg()
