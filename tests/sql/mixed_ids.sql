-- An id from JSON has several spellings, and a join with a number finds them all.
CREATE TABLE cu (id INTEGER PRIMARY KEY, g TEXT);
CREATE TABLE codes (code TEXT PRIMARY KEY, q INTEGER);
CREATE STREAM o (j JSON);
INSERT INTO cu VALUES (3, 'a');
INSERT INTO codes VALUES ('3', 10), ('03', 1);
INSERT INTO o VALUES ('{"c":"3","q":10}'), ('{"c":3,"q":1}');
CREATE MATERIALIZED VIEW joined AS SELECT g, sum(o.j ->> 'q') AS q FROM cu JOIN o ON cu.id = o.j ->> 'c' GROUP BY g;
--> no warnings
CREATE MATERIALIZED VIEW by_text AS SELECT g, sum(q) AS q FROM cu LEFT JOIN codes ON CAST(code AS INTEGER) = id GROUP BY g;
CREATE MATERIALIZED VIEW correlated AS SELECT g, (SELECT sum(j ->> 'q') FROM o WHERE j ->> 'c' = cu.id) AS q FROM cu;
SELECT a.q AS joined, b.q AS by_text, c.q AS correlated FROM joined a, by_text b, correlated c;
--> joined | by_text | correlated
--> 11     | 11      | 11

-- An older view keeps its plan, and names the cure.
CREATE MATERIALIZED VIEW older AS SELECT g, sum(j ->> 'q') AS q FROM cu JOIN o ON j ->> 'c' = id GROUP BY g SEMANTICS 7;
--> warning: SEMANTICS 8 at its end
SELECT count(*) AS n FROM older;
--> warning: older may have wrong values: with SEMANTICS 7, the join on
CREATE OR REPLACE MATERIALIZED VIEW older AS
  SELECT g, sum(j ->> 'q') AS q FROM cu JOIN o ON j ->> 'c' = id GROUP BY g SEMANTICS 8;
SELECT q FROM older;
--> no warnings
--> q
--> 11

-- A derived stream looks up one row for each event.
CREATE MATERIALIZED VIEW by_id AS SELECT j ->> 'c' AS c, count(*) AS n FROM o GROUP BY 1;
CREATE STREAM visits (id INTEGER);
CREATE STREAM enriched AS SELECT id, n FROM visits JOIN by_id ON c = id;
--> error: 3 and '3' are two keys
CREATE MATERIALIZED VIEW by_number AS SELECT CAST(j ->> 'c' AS INTEGER) AS c, count(*) AS n FROM o GROUP BY 1;
CREATE STREAM enriched AS SELECT id, n FROM visits JOIN by_number ON c = id;

-- A fraction from JSON equals itself, and a computed number joins as it does in a query.
INSERT INTO o VALUES ('{"c":1.5,"q":3}');
CREATE MATERIALIZED VIEW paired AS SELECT count(a.j) AS n FROM o a RIGHT JOIN o b ON a.j ->> 'c' = b.j ->> 'c';
CREATE MATERIALIZED VIEW computed AS SELECT sum(q) AS q FROM codes JOIN o ON CAST(code AS INTEGER) = (j ->> 'q') % 4;
CREATE MATERIALIZED VIEW large AS SELECT count(*) AS n FROM (SELECT sum(j ->> 'q') AS s FROM o) WHERE s > 1.5;
SELECT p.n, q, (SELECT sum(q) FROM codes JOIN o ON CAST(code AS INTEGER) = (j ->> 'q') % 4) AS asked, l.n AS large
  FROM paired p, computed, large l;
--> n | q  | asked | large
--> 5 | 11 | 11    | 1
CREATE MATERIALIZED VIEW older_large AS SELECT s FROM (SELECT sum(j ->> 'q') AS s FROM o) WHERE s > 1.5 SEMANTICS 7;
--> warning: comparing a REAL
