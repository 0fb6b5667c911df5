-- test: standard
-- A view follows each kind of change of its table.
CREATE TABLE stock (id INTEGER PRIMARY KEY, kind TEXT, n INTEGER, price DECIMAL(10, 2));
CREATE MATERIALIZED VIEW kinds AS SELECT kind, count(*) AS items, sum(n * price) AS worth FROM stock GROUP BY kind;

INSERT INTO stock VALUES (1, 'nut', 5, 0.10), (2, 'nut', 7, 0.25), (3, NULL, 1, 9.99), (4, 'bolt', 2, 1);
--> changed: 4

UPDATE stock SET n = n + 1 WHERE kind = 'nut' RETURNING id, n;
--> id | n
--> 1  | 6
--> 2  | 8
--> changed: 2

UPDATE stock SET n = 0 WHERE id = 9;
--> changed: 0

DELETE FROM stock WHERE kind = 'bolt';
--> changed: 1

SELECT kind, items, worth FROM kinds ORDER BY worth;
--> kind | items | worth
--> nut  | 2     | 2.60
--> NULL | 1     | 9.99

SELECT weight FROM stock;
--> error: weight
--> sqlstate: 42703
