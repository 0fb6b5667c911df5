-- A change does not store NULL for an empty text or for a division by the constant 0.
CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, price DECIMAL(6, 2), day DATE, note TEXT);
INSERT INTO t (id, n, note) VALUES (1, 4, '');
INSERT INTO t (id, n) VALUES (2, '');
--> error: column n is INTEGER, and cannot take an empty text
INSERT INTO t (id, price) SELECT 2, note FROM t;
--> error: nullif(x, '')
UPDATE t SET day = note;
--> error: column day is DATE
INSERT INTO t (id, n) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = '';
--> error: cannot take an empty text
INSERT INTO t (id, n) VALUES (2, 1 / 0);
--> error: division by zero
UPDATE t SET n = n % 0;
--> error: division by zero
INSERT INTO t (id, price, n) SELECT 2, nullif(note, ''), n / nullif(0, 0) FROM t;
SELECT id, n, price, n / 0 AS quotient FROM t ORDER BY id;
--> id | n    | price | quotient
--> 1  | 4    | NULL  | NULL
--> 2  | NULL | NULL  | NULL
