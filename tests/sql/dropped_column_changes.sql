-- A new column does not show the values of a dropped one with its name, also not in the table's changes.
CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT, n INTEGER);
INSERT INTO t VALUES (1, 'old', 5);
ALTER TABLE t DROP COLUMN mail, DROP COLUMN n;
ALTER TABLE t ADD COLUMN mail TEXT;
ALTER TABLE t ADD COLUMN n INTEGER DEFAULT 7;
INSERT INTO t VALUES (2, 'new', 8);
ALTER TABLE t ALTER COLUMN n SET DEFAULT 9;
INSERT INTO t (id) VALUES (3);
SELECT id, mail, n, _value ->> 'mail' AS sent FROM "t (changes)" ORDER BY id;
--> id | mail | n | sent
--> 1  | NULL | 7 | old
--> 2  | new  | 8 | new
--> 3  | NULL | 9 | NULL
SELECT count(*) AS found FROM "t (changes)" WHERE mail = 'old' OR n = 5;
--> found
--> 0

ALTER TABLE t ALTER COLUMN n TYPE TEXT;
SELECT id, c.n || '!' AS changed, t.n || '!' AS stored FROM "t (changes)" c JOIN t USING (id) WHERE id = 1;
--> id | changed | stored
--> 1  | 7!      | 7!
