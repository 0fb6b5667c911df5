-- test: standard, port only
SET weir.strict = on;
CREATE TABLE t (id integer PRIMARY KEY, small smallint DEFAULT 1, big bigint, u uuid);
ALTER TABLE t ADD COLUMN more int;
SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 't' ORDER BY ordinal_position;
--> column_name | data_type
--> id          | integer
--> small       | smallint
--> big         | bigint
--> u           | uuid
--> more        | integer

INSERT INTO t (id, small, big) VALUES (2147483647, -32768, 2147483648);
INSERT INTO t (id) VALUES (2147483647);
--> error: duplicate key
--> sqlstate: 23505

INSERT INTO t (id) VALUES (1), (2147483648);
--> error: out of range
--> sqlstate: 22003

UPDATE t SET small = small - 1;
--> error: out of range
--> sqlstate: 22003

ALTER TABLE t ALTER COLUMN small TYPE integer;
UPDATE t SET small = small - 1 RETURNING small;
--> small
--> -32769

UPDATE t SET big = 0 FROM t o WHERE o.id = t.id RETURNING big;
--> error: ambiguous
--> sqlstate: 42702

DELETE FROM t;
--> changed: 1

SELECT id FROM t;
--> id
