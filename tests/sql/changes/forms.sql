-- test: standard
-- Aliases, subqueries, upserts, DEFAULT and the items of RETURNING.
CREATE TABLE acct (id INTEGER PRIMARY KEY, name TEXT, cents INTEGER);
CREATE TABLE pay (id INTEGER PRIMARY KEY, acct INTEGER, cents INTEGER);
INSERT INTO acct VALUES (1, 'ann', 100), (2, 'bob', 200), (3, NULL, 300);
INSERT INTO pay VALUES (77, 1, 30), (78, 2, 5), (79, 2, 5), (80, 9, 1);
UPDATE acct a SET (name, cents) = (upper(name), cents + 1) WHERE a.id < 3 RETURNING name || '!' AS loud, -cents AS n;
--> loud | n
--> ANN! | -101
--> BOB! | -201

UPDATE acct SET cents = (SELECT sum(p.cents) FROM pay p WHERE p.acct = acct.id) RETURNING id, cents IS NULL AS idle;
--> id | idle
--> 3  | true
--> 1  | false
--> 2  | false

UPDATE acct SET cents = 0 WHERE id = 9 RETURNING id + 1 AS n;
--> n

UPDATE acct SET cents = 0 RETURNING sum(cents);
--> error: aggregate
--> sqlstate: 42803

UPDATE acct SET cents = 0 RETURNING other.cents;
--> error: cents

INSERT INTO acct AS a VALUES (1, 'x', 1), (4, 'di', 4) ON CONFLICT (id) DO UPDATE SET cents = a.cents + excluded.cents
  RETURNING a.id * 10 AS n, cents;
--> n  | cents
--> 10 | 31
--> 40 | 4

INSERT INTO acct SELECT DISTINCT acct, 'new', 0 FROM pay ON CONFLICT DO NOTHING RETURNING id;
--> id
--> 9

DELETE FROM acct a WHERE NOT EXISTS (SELECT 1 FROM pay p WHERE p.acct = a.id);
--> changed: 2

SELECT * FROM acct ORDER BY id;
--> id | name | cents
--> 1  | ANN  | 31
--> 2  | BOB  | 10
--> 9  | new  | 0

CREATE TABLE opts (id INTEGER PRIMARY KEY, n INTEGER DEFAULT 5);
INSERT INTO opts VALUES (1, DEFAULT), (2, 7) RETURNING *;
--> id | n
--> 1  | 5
--> 2  | 7

INSERT INTO opts VALUES (1, 8), (2, DEFAULT) ON CONFLICT (id) DO UPDATE SET n = excluded.n RETURNING *;
--> id | n
--> 1  | 8
--> 2  | 5
