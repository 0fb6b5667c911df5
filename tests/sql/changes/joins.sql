-- test: standard
-- UPDATE ... FROM and DELETE ... USING.
CREATE TABLE acct (id INTEGER PRIMARY KEY, name TEXT, cents INTEGER);
CREATE TABLE pay (id INTEGER PRIMARY KEY, acct INTEGER, cents INTEGER);
INSERT INTO acct VALUES (1, 'ann', 100), (2, 'bob', 200), (3, NULL, 300);
INSERT INTO pay VALUES (77, 1, 30), (78, 2, 5), (79, 2, 5), (80, 9, 1);
UPDATE acct a SET cents = a.cents - p.cents FROM pay p WHERE p.acct = a.id AND a.id = 1 RETURNING p.id, p.cents;
--> id | cents
--> 77 | 30

-- Two payments match bob, and only one counts.
UPDATE acct a SET cents = a.cents - p.cents FROM pay p WHERE p.acct = a.id RETURNING name, a.cents + p.cents AS was;
--> name | was
--> ann  | 70
--> bob  | 200

UPDATE acct SET name = v.word FROM (VALUES (3, 'cy'), (4, 'di')) AS v (k, word) WHERE id = k RETURNING *;
--> id | name | cents | k | word
--> 3  | cy   | 300   | 3 | cy

UPDATE acct a SET cents = 7 FROM pay p WHERE p.id = 77 AND p.acct = a.id RETURNING p.*, a.cents AS own;
--> id | acct | cents | own
--> 77 | 1    | 30    | 7

UPDATE acct SET cents = o.cents FROM acct o WHERE o.id = acct.id + 1 RETURNING acct.id, o.name, acct.cents;
--> id | name | cents
--> 2  | cy   | 300
--> 1  | bob  | 195

-- The target is no part of the joins in FROM.
UPDATE acct a SET cents = q.cents FROM pay p JOIN pay q USING (id) WHERE p.acct = a.id RETURNING a.*;
--> id | name | cents
--> 1  | ann  | 30
--> 2  | bob  | 5

UPDATE acct a SET cents = coalesce(p.cents, -1) FROM pay p RIGHT JOIN acct o ON o.id = p.acct WHERE o.id = a.id;
--> changed: 3

UPDATE acct SET cents = 0 FROM pay WHERE pay.acct = acct.id RETURNING pay.absent;
--> error: absent
--> sqlstate: 42703

DELETE FROM acct USING pay WHERE id = pay.id;
--> error: ambiguous
--> sqlstate: 42702

SELECT * FROM acct ORDER BY id;
--> id | name | cents
--> 1  | ann  | 30
--> 2  | bob  | 5
--> 3  | cy   | -1

DELETE FROM acct a USING pay p WHERE p.acct = a.id AND p.cents > 10 RETURNING p.id, a.name;
--> id | name
--> 77 | ann

DELETE FROM acct AS a USING pay p WHERE p.acct = a.id;
--> changed: 1

SELECT * FROM acct ORDER BY id;
--> id | name | cents
--> 3  | cy   | -1
