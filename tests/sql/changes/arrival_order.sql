-- Of the events with one key, INSERT OR REPLACE keeps the one that arrived last, whatever their partitions.
CREATE STREAM s (id INTEGER, k TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 4 BY id;
CREATE TABLE newest (k TEXT PRIMARY KEY, id INTEGER);
CREATE TABLE oldest (k TEXT PRIMARY KEY, id INTEGER);
INSERT INTO s VALUES (1, 'a', now()), (2, 'b', now()), (3, 'c', now()), (4, 'd', now());
INSERT INTO s VALUES (2, 'a', now() - 1h), (3, 'b', now() - 1h), (4, 'c', now() - 1h), (1, 'd', now() - 1h);
-- Within one request, the event time decides between partitions.
INSERT INTO s VALUES (4, 'e', now() - 4s), (3, 'e', now() - 3s), (2, 'e', now() - 2s), (1, 'e', now() - 1s);
INSERT OR REPLACE INTO newest SELECT k, id FROM s WHERE id > 0 -- a comment
;
INSERT INTO oldest SELECT x.k, x.id FROM s AS x ON CONFLICT DO NOTHING;
SELECT k, newest.id AS last, oldest.id AS first FROM newest JOIN oldest USING (k) ORDER BY k;
--> k | last | first
--> a | 2    | 1
--> b | 3    | 2
--> c | 4    | 3
--> d | 1    | 4
--> e | 1    | 4
INSERT OR REPLACE INTO oldest WITH w AS (SELECT * FROM s) SELECT k, id FROM (SELECT * FROM w WHERE id > 0) WHERE k < 'x';
SELECT count(*) AS same FROM newest JOIN oldest USING (k, id);
--> same
--> 5
INSERT OR REPLACE INTO newest SELECT 'all', count(*) FROM s;
--> changed: 1
INSERT OR REPLACE INTO newest SELECT 'least', id FROM s ORDER BY id DESC;
SELECT id FROM newest WHERE k = 'least';
--> id
--> 1
-- A plain view or a UNION hides the order of arrival. That matters only if rows with one key differ.
CREATE VIEW plain AS SELECT k, id, ts FROM s;
INSERT OR REPLACE INTO newest SELECT k, id FROM plain;
--> error: give the SELECT an ORDER BY
INSERT OR REPLACE INTO newest SELECT k, id FROM s UNION ALL SELECT 'z', 0;
--> error: the partitions of s would decide
INSERT OR REPLACE INTO newest SELECT k, 7 FROM plain;
INSERT OR REPLACE INTO newest SELECT k, max(id) FROM plain GROUP BY k;
INSERT OR REPLACE INTO newest SELECT k, id FROM plain ORDER BY ts;
SELECT id FROM newest WHERE k = 'e';
--> id
--> 1
-- Only an ORDER BY of the rows themselves counts, and a joined stream has no order either.
INSERT OR REPLACE INTO newest SELECT k, id FROM plain WHERE id IN (SELECT id FROM oldest ORDER BY k);
--> error: the partitions of s would decide
INSERT OR REPLACE INTO newest SELECT k, s.id FROM oldest JOIN s USING (k);
--> error: the partitions of s would decide
CREATE VIEW sorted AS SELECT k, id FROM s ORDER BY ts;
INSERT OR REPLACE INTO newest WITH w AS (SELECT * FROM sorted) SELECT * FROM w;
-- The last keys of a long result are checked too.
INSERT OR REPLACE INTO newest SELECT value, 0 FROM generate_series(1, 500000) UNION ALL SELECT k, id FROM s;
--> error: the partitions of s would decide
