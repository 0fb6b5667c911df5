-- WITH belongs to a query, so a change takes it only in its SELECT or in a subquery.
CREATE TABLE t (id INTEGER PRIMARY KEY);
WITH s AS (SELECT 1 AS id) INSERT INTO t SELECT id FROM s;
--> error: move it into the SELECT

INSERT INTO t WITH s AS (SELECT 1 AS id) SELECT id FROM s;
WITH s AS (SELECT 1 AS id) DELETE FROM t USING s WHERE s.id = t.id;
--> error: move it into the SELECT

DELETE FROM t WHERE id IN (WITH s AS (SELECT 1 AS id) SELECT id FROM s) RETURNING id;
--> id
--> 1
