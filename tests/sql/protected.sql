-- What a PROTECTED stream, table or view refuses, and what still works.
CREATE STREAM s (id INTEGER, note TEXT, payload JSON FROM '$') RETAIN 30d MAX 1GB PROTECTED;
CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT);
ALTER TABLE t SET PROTECTED;
INSERT INTO s (id, note) VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'word'), (5, 'e');
INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c');

DROP STREAM s;
--> error: an admin must first run ALTER STREAM s SET PROTECTED OFF
DROP TABLE IF EXISTS T CASCADE;
--> error: t is protected
ALTER STREAM s SET RETAIN 29d;
--> error: RETAIN would become shorter
ALTER STREAM s SET ('retention.ms' = '604800000');
--> error: RETAIN would become shorter
ALTER STREAM s SET MAX 1MB;
--> error: MAX would become lower
ALTER STREAM s SET ('cleanup.policy' = 'compact');
--> error: compaction would remove
ALTER STREAM s DROP COLUMN note;
--> error: column note would be dropped
ALTER TABLE t DROP COLUMN note, ADD COLUMN note TEXT;
--> error: column note would be dropped
DELETE FROM s WHERE true;
--> error: s is protected
DELETE FROM S WHERE 1 = 1 CASCADE;
--> error: s is protected
DELETE FROM s WHERE EXISTS (SELECT 1 FROM s WHERE id = 1);
--> error: s is protected
DELETE FROM s USING t WHERE t.id = 1;
--> error: s is protected
DELETE FROM t WHERE true RETURNING id;
--> error: t is protected
DELETE FROM s_dead_letters WHERE true;
--> error: s is protected

DELETE FROM s_dead_letters WHERE reason = 'wrong_type';
DELETE FROM s USING t WHERE t.id = s.id AND t.note = 'a';
DELETE FROM s WHERE search('word');
DELETE FROM s WHERE _offset > 100;
DELETE FROM t AS x WHERE x.id = 3 KEEP HISTORY;
ALTER STREAM s SET RETAIN 31d MAX NONE;
ALTER TABLE t RENAME COLUMN note TO remark;
SELECT (SELECT sum(id) FROM s) AS events, (SELECT sum(id) FROM t) AS keys;
--> events | keys
--> 10     | 3

-- Only its own statement removes the guard.
CREATE OR REPLACE STREAM s (id INTEGER, note TEXT, payload JSON FROM '$', more TEXT) RETAIN 31d;
ALTER STREAM s RENAME TO kept;
DROP STREAM kept;
--> error: kept is protected
ALTER STREAM kept SET PROTECTED OFF;
DROP STREAM kept;

-- Flows.
CREATE STREAM e (k INTEGER, n INTEGER, spare TEXT, ts TIMESTAMP, EVENT TIME ts);
CREATE STREAM copied AS SELECT * FROM e;
CREATE MATERIALIZED VIEW v PROTECTED AS SELECT window_start, sum(n) AS n FROM TUMBLE(copied, 1h) GROUP BY 1;
INSERT INTO e VALUES (1, 5, 'x', '2026-01-01T00:00:00Z');
DROP STREAM e CASCADE;
--> error: v is protected, and CASCADE would drop it
DROP MATERIALIZED VIEW v;
--> error: ALTER MATERIALIZED VIEW v SET PROTECTED OFF
DELETE FROM e WHERE true CASCADE;
--> error: v is protected
DELETE FROM v WHERE true;
--> error: v is protected
CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS n FROM TUMBLE(copied, 1h) GROUP BY 1 KEEP 1d;
--> error: KEEP would become shorter
CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS n FROM TUMBLE(copied, 1h) WHERE k = 0 GROUP BY 1;
--> error: would replace its rows
CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT window_start, max(n) AS n FROM TUMBLE(copied, 1h) GROUP BY 1;
--> error: column n would be replaced
ALTER MATERIALIZED VIEW v REBUILD FROM RETAINED;
--> error: v is protected
ALTER MATERIALIZED VIEW v REBUILD;
CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT window_start, sum(n) AS n, count(*) AS c FROM TUMBLE(copied, 1h) GROUP BY 1;
ALTER MATERIALIZED VIEW v ADD COLUMN most AS max(n);
ALTER MATERIALIZED VIEW v DROP COLUMN c;
--> error: column c would be dropped
ALTER STREAM copied SET PROTECTED;
CREATE OR REPLACE STREAM copied AS SELECT * FROM e WHERE k > 0 FROM NOW;
SELECT n, c, most FROM v;
--> n | c | most
--> 5 | 1 | 5

CREATE TABLE base (id INTEGER PRIMARY KEY);
CREATE MATERIALIZED VIEW ids (one) PROTECTED AS SELECT id FROM base;
CREATE MATERIALIZED VIEW hourly PROTECTED AS SELECT id FROM t EXCEPT SELECT 1 REFRESH EVERY 1h;
DELETE FROM base WHERE true;
--> error: ids is protected
ALTER TABLE base RENAME COLUMN id TO number;
CREATE STREAM aliased AS SELECT k FROM e PROTECTED;
--> error: PROTECTED is only a name here
SELECT name, kind FROM sys.protected ORDER BY name;
--> name   | kind
--> copied | stream
--> hourly | view
--> ids    | view
--> t      | table
--> v      | view
ALTER MATERIALIZED VIEW hourly SET PROTECTED OFF;
DROP MATERIALIZED VIEW hourly;

-- A derived stream keeps its columns and events under a new SELECT.
CREATE STREAM picked PROTECTED AS SELECT k FROM e;
CREATE OR REPLACE STREAM picked AS SELECT k FROM e WHERE k > 5 FROM NOW;
CREATE OR REPLACE STREAM picked AS SELECT k, k + 1 AS next FROM e FROM NOW;
DROP STREAM picked;
--> error: picked is protected
