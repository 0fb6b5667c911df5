-- test: standard, port only
CREATE TABLE acct (id INTEGER PRIMARY KEY, name TEXT, cents INTEGER);
CREATE TABLE pay (id INTEGER PRIMARY KEY, acct INTEGER, cents INTEGER);
INSERT INTO acct VALUES (1, 'ann', 100), (2, 'bob', 200), (3, NULL, 300);
INSERT INTO pay VALUES (77, 1, 30), (78, 2, 5), (79, 2, 5), (80, 9, 1);
BEGIN;
UPDATE acct SET cents = 999 WHERE id = 1;
--> changed: 1

INSERT INTO acct VALUES (9, 'zoe', 250);
SELECT id, cents AS c FROM acct ORDER BY c LIMIT 2 OFFSET 1 FOR UPDATE;
--> id | c
--> 9  | 250
--> 3  | 300

UPDATE acct a SET cents = a.cents - p.cents FROM pay p WHERE p.acct = a.id RETURNING a.id, a.cents, p.cents AS paid;
--> id | cents | paid
--> 1  | 969   | 30
--> 2  | 195   | 5
--> 9  | 249   | 1

SAVEPOINT s;
TRUNCATE acct CASCADE;
ROLLBACK TO s;
DELETE FROM acct a USING pay p WHERE p.acct = a.id AND p.id = 80 RETURNING p.id, a.cents;
--> id | cents
--> 80 | 249

COMMIT;
SELECT * FROM acct ORDER BY id;
--> id | name | cents
--> 1  | ann  | 969
--> 2  | bob  | 195
--> 3  | NULL | 300

-- A UUID ignores letter case, also in a held row and in RETURNING.
CREATE TABLE tokens (id UUID PRIMARY KEY, n INTEGER);
BEGIN;
INSERT INTO tokens VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 1);
UPDATE tokens SET n = 2 WHERE id = 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'
  RETURNING id = 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11' AS same;
--> same
--> true

SELECT n FROM tokens WHERE id = 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11';
--> n
--> 2

COMMIT;
