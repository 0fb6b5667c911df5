-- Of events with the same time, the one from the later request is the later one, whatever their partitions are.
-- The clock stands still here, so append times cannot tell. Five requests go once round the four partitions.
CREATE STREAM s (id INTEGER, state TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 4;
CREATE TABLE states AS SELECT id, state FROM s PRIMARY KEY (id);
CREATE STREAM copied AS SELECT id, state, ts FROM s;
CREATE MATERIALIZED VIEW ends AS SELECT id, first(state) AS f, last(state) AS l FROM s GROUP BY id;
CREATE MATERIALIZED VIEW stepped AS SELECT id, last(state) AS l FROM (SELECT id, state FROM s) GROUP BY id;
INSERT INTO s VALUES (2, 'other', '2026-01-01');
INSERT INTO s VALUES (1, 'new', '2026-01-01');
INSERT INTO s VALUES (1, 'paid', '2026-01-01');
INSERT INTO s VALUES (1, 'packed', '2026-01-01');
INSERT INTO s VALUES (1, 'sent', '2026-01-01');
SELECT state, _partition AS p FROM s WHERE id = 1 ORDER BY _partition LIMIT 1;
--> state | p
--> "sent" | 0
SELECT first(state) AS f, last(state) AS l, last(state ORDER BY id) AS by_id, arg_max(state, id) AS m FROM s WHERE id = 1;
--> f | l | by_id | m
--> "new" | "sent" | "sent" | "new"
SELECT first(state) AS f, last(state) AS l FROM s NOT INDEXED WHERE id = 1;
--> f | l
--> "new" | "sent"
CREATE VIEW plain AS SELECT * FROM s;
CREATE VIEW named (k, v, at) AS SELECT * FROM plain;
SELECT first(state) AS f, last(state) AS l FROM (SELECT ts, state FROM s WHERE id = 1);
--> f | l
--> "new" | "sent"
SELECT k, first(v) AS f, last(v) AS l FROM named WHERE k = 1 GROUP BY k;
--> k | f | l
--> 1 | "new" | "sent"
WITH x AS (SELECT id + 1, p.state, ts FROM plain p JOIN states USING (id) WHERE id = 1) SELECT * FROM (SELECT last(state) AS l FROM x);
--> l
--> "sent"
-- The columns that break those ties never show.
SELECT * FROM named WHERE v = (SELECT last(v) FROM named WHERE k = 2);
--> k | v | at
--> 2 | "other" | "2026-01-01T00:00:00.000Z"
SELECT last(state) AS l FROM copied WHERE id = 1;
--> l
--> "sent"
SELECT state, f, e.l, p.l AS stepped FROM states JOIN ends e USING (id) JOIN stepped p USING (id) WHERE id = 1;
--> state | f | l | stepped
--> "sent" | "new" | "sent" | "sent"

-- A flow that is built from the history agrees. One of the last release keeps its rule.
CREATE TABLE built AS SELECT id, state FROM s PRIMARY KEY (id);
CREATE TABLE early AS SELECT id, state FROM s PRIMARY KEY (id) SEMANTICS 11;
CREATE MATERIALIZED VIEW early_ends AS SELECT id, last(state) AS l FROM s GROUP BY id SEMANTICS 11;
SELECT b.state AS built, e.state AS early, l FROM built b JOIN early e USING (id) JOIN early_ends USING (id) WHERE id = 1;
--> built | early | l
--> "sent" | "packed" | "packed"

-- An earlier time still loses.
INSERT INTO s VALUES (1, 'stale', '2025-12-31');
SELECT state FROM states WHERE id = 1;
--> state
--> "sent"
