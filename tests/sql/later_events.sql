-- A new DEFAULT, type or name changes no stored value, and an INSERT stores what it says.
CREATE STREAM pay (n INTEGER, currency TEXT, note TEXT DEFAULT 'none');
CREATE MATERIALIZED VIEW notes AS SELECT note, count(*) AS n FROM pay GROUP BY note;
INSERT INTO pay (n) VALUES (1);
ALTER STREAM pay ALTER COLUMN currency SET DEFAULT 'USD';
INSERT INTO pay (n) VALUES (2);
INSERT INTO pay VALUES (3, 'EUR', NULL);
--> error: run ALTER STREAM pay ALTER COLUMN note SET DEFAULT ('none') IF ABSENT
ALTER STREAM pay ALTER COLUMN note SET DEFAULT ('none') IF ABSENT;
INSERT INTO pay VALUES (3, 'EUR', NULL), (4, DEFAULT, DEFAULT);
INSERT INTO pay (n) VALUES (5), ('x');
--> error: row 2 does not fit pay
SELECT * FROM pay;
--> n | currency | note
--> 1 | NULL     | none
--> 2 | USD      | none
--> 3 | EUR      | NULL
--> 4 | USD      | none
SELECT * FROM notes;
--> note | n
--> none | 3
--> NULL | 1

CREATE STREAM codes (code TEXT);
INSERT INTO codes VALUES ('7'), (''), ('n/a'), (NULL);
ALTER STREAM codes ALTER COLUMN code TYPE INTEGER;
--> error: do not fit INTEGER, such as 'n/a'
ALTER STREAM codes ALTER COLUMN code TYPE VARCHAR(2);
--> error: do not fit VARCHAR(2)
ALTER STREAM codes ALTER COLUMN code TYPE INTEGER ACCEPT LOSS;
INSERT INTO codes VALUES (40000);
ALTER STREAM codes ALTER COLUMN code TYPE INTEGER BITS 16 ACCEPT LOSS;
--> error: use BIGINT
ALTER STREAM codes ALTER COLUMN code TYPE DECIMAL(6, 2);
--> error: such as 40000
ALTER STREAM codes ALTER COLUMN code TYPE DECIMAL(7, 2);
SELECT sum(code) AS total FROM codes;
--> total
--> 40007

CREATE TABLE cars (id INTEGER PRIMARY KEY, km INTEGER);
INSERT INTO cars VALUES (1, 10);
INSERT INTO cars VALUES (2, 20), (1, 11);
--> error: use INSERT OR REPLACE
INSERT OR REPLACE INTO cars VALUES (1, 11);
INSERT OR REPLACE INTO pay (n) VALUES (1);
--> error: needs a table
ALTER TABLE cars RENAME COLUMN km TO distance;
ALTER TABLE cars ADD COLUMN km TEXT;
INSERT INTO cars VALUES (2, 20, 'far');
SELECT * FROM cars;
--> id | distance | km
--> 1  | 11       | NULL
--> 2  | 20       | far
SELECT id, distance, km FROM "cars (changes)";
--> id | distance | km
--> 1  | 10       | NULL
--> 1  | 11       | NULL
--> 2  | 20       | far
