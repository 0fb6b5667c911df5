-- test: standard, port only
CREATE TABLE t (id integer PRIMARY KEY, n smallint NOT NULL DEFAULT 7, price numeric(4, 2), code varchar(3));
INSERT INTO t VALUES (1, 1, 99.994, 'äöü');
INSERT INTO t (id) VALUES (2), (1);
--> error: (id)=(1) already exists
--> sqlstate: 23505
INSERT INTO t (id) VALUES (2), (2);
--> error: duplicate key
--> sqlstate: 23505
INSERT INTO t (id) SELECT n FROM generate_series(0, 5) n;
--> error: duplicate key
--> sqlstate: 23505
INSERT INTO t (id, n) VALUES (2, 2), (3, NULL);
--> error: NOT NULL
--> sqlstate: 23502
INSERT INTO t (id, price) VALUES (2, 1), (3, 99.995);
--> error: out of range
--> sqlstate: 22003
INSERT INTO t (id, code) VALUES (2, 'a'), (3, 'abcd');
--> error: too long
--> sqlstate: 22001
INSERT INTO t (id, n) VALUES (2, 32768);
--> error: out of range
--> sqlstate: 22003
UPDATE t SET code = code || 'x';
--> error: too long
--> sqlstate: 22001
ALTER TABLE t ALTER COLUMN code TYPE varchar(2);
--> error: do not fit
ALTER TABLE t ALTER COLUMN code TYPE varchar(4);

-- A transaction sees its own keys.
BEGIN;
INSERT INTO t (id) VALUES (2);
INSERT INTO t (id) VALUES (2);
--> error: duplicate key
--> sqlstate: 23505
ROLLBACK;
BEGIN;
DELETE FROM t WHERE id = 1;
INSERT INTO t (id, code) VALUES (1, 'abcd'), (2, NULL) RETURNING id, n;
--> id | n
--> 1  | 7
--> 2  | 7
COMMIT;
SELECT id, code FROM t ORDER BY id;
--> id | code
--> 1  | abcd
--> 2  | NULL
