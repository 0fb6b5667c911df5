-- A refreshed view keeps nothing of its own, so PROTECTED also guards all that it reads.
CREATE STREAM s (a INTEGER) RETAIN 30d;
CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER);
CREATE MATERIALIZED VIEW m AS SELECT count(*) AS events, sum(a) AS total FROM s;
INSERT INTO s VALUES (1);
INSERT INTO t VALUES (1, 5);
CREATE VIEW p AS SELECT a, n, total FROM s JOIN t ON id = a, m;
CREATE VIEW q AS SELECT * FROM p;
CREATE MATERIALIZED VIEW r PROTECTED AS SELECT * FROM q REFRESH EVERY 1h;
SELECT name FROM sys.protected WHERE inputs = '"q"';
--> name
--> r

CREATE OR REPLACE VIEW p AS SELECT 0 AS a, 0 AS n, 0 AS total;
--> error: r is protected, and it reads the view p, which would be replaced
CREATE OR REPLACE VIEW Q (n, a, total) AS SELECT * FROM p;
--> error: r is protected
DROP VIEW P;
--> error: which would be dropped
ALTER VIEW q RENAME TO other;
--> error: which would be renamed
ALTER STREAM s SET RETAIN 1s;
--> error: r is protected, and it reads s, where RETAIN would become shorter
ALTER STREAM s SET MAX 1MB;
--> error: r is protected
ALTER STREAM s ALTER COLUMN a SET FROM '$.x';
--> error: the values of column a would be replaced
ALTER TABLE t DROP COLUMN n, ADD COLUMN n INTEGER;
--> error: r is protected
ALTER MATERIALIZED VIEW m DROP COLUMN total;
--> error: r is protected
DELETE FROM s_dead_letters WHERE true;
--> error: r is protected

-- These remove nothing.
CREATE OR REPLACE VIEW q AS select  *  from p;
ALTER VIEW p RENAME TO joined;
ALTER TABLE t RENAME COLUMN n TO number;
ALTER TABLE t ADD COLUMN more TEXT;
ALTER STREAM s SET RETAIN 60d;
SELECT a, n, total FROM r;
--> a | n | total
--> 1 | 5 | 1

-- A protected reader of the refreshed view guards the same.
CREATE MATERIALIZED VIEW above PROTECTED AS SELECT sum(n) AS n FROM r;
ALTER MATERIALIZED VIEW r SET PROTECTED OFF;
DROP VIEW joined;
--> error: above is protected
ALTER STREAM s SET RETAIN 30d;
--> error: above is protected
ALTER MATERIALIZED VIEW above SET PROTECTED OFF;
ALTER STREAM s SET RETAIN 30d;
CREATE OR REPLACE VIEW q AS SELECT * FROM joined WHERE false;
