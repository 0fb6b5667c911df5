-- CREATE STREAM ... AS CHANGES OF: its records, the changes of its source's columns, and what is refused.
CREATE TABLE items (shop TEXT, id INTEGER, pieces INTEGER, price DECIMAL(6, 2), PRIMARY KEY (shop, id));
INSERT INTO items VALUES ('a', 1, 5, 1.5), ('b', 2, 7, NULL);
CREATE STREAM s AS CHANGES OF items;
CREATE STREAM low AS SELECT id, pieces FROM s WHERE pieces < 3;
UPDATE items SET pieces = 2 WHERE id = 1;
UPDATE items SET pieces = 7 WHERE id = 2;
DELETE FROM items WHERE id = 2;

SELECT _key, _value, id, price FROM s ORDER BY _offset;
--> _key                | _value                                      | id | price
--> {"shop":"a","id":1} | {"shop":"a","id":1,"pieces":5,"price":1.50} | 1  | 1.50
--> {"shop":"b","id":2} | {"shop":"b","id":2,"pieces":7,"price":null} | 2  | NULL
--> {"shop":"a","id":1} | {"shop":"a","id":1,"pieces":2,"price":1.50} | 1  | 1.50
--> {"shop":"b","id":2} | NULL                                        | 2  | NULL

SELECT * FROM low;
--> id | pieces
--> 1  | 2

ALTER TABLE items ADD COLUMN colour TEXT DEFAULT 'red';
ALTER TABLE items ALTER COLUMN pieces TYPE REAL;
SELECT _value, colour FROM s WHERE _offset > 3 ORDER BY _offset;
--> _value                                                       | colour
--> {"shop":"a","id":1,"pieces":2,"price":1.50,"colour":"red"}   | red
--> {"shop":"a","id":1,"pieces":2.0,"price":1.50,"colour":"red"} | red

CREATE OR REPLACE STREAM s AS CHANGES OF items;
SELECT count(*) AS records FROM s;
--> records
--> 6

ALTER TABLE items DROP COLUMN colour;
--> error: s reads the column colour
ALTER TABLE items RENAME COLUMN colour TO color;
--> error: its records have the old name
ALTER STREAM s ADD COLUMN x TEXT;
--> error: s has the columns of items
DROP TABLE items;
--> error: CASCADE
INSERT INTO s (shop) VALUES ('c');
--> error: defined by
DELETE FROM s WHERE id = 1;
--> error: delete there, with CASCADE
CREATE MATERIALIZED VIEW total AS SELECT sum(pieces) AS pieces FROM s;
--> error: would count a row many times
CREATE MATERIALIZED VIEW total AS SELECT sum(pieces) AS pieces FROM s REFRESH EVERY 1h;
--> error: would count a row many times
CREATE MATERIALIZED VIEW warnings AS SELECT count(*) AS warnings FROM low;
--> error: would count a row many times
CREATE TABLE last_low AS SELECT id, pieces FROM low PRIMARY KEY (id);
CREATE MATERIALIZED VIEW warnings AS SELECT count(*) AS warnings FROM last_low;
ALTER STREAM s SET ('cleanup.policy' = 'delete');
--> error: must keep the last record of each row
CREATE STREAM t AS CHANGES OF low;
--> error: low is a stream
CREATE STREAM t AS CHANGES OF nothing_at_all;
--> error: nothing_at_all
CREATE TABLE t AS CHANGES OF items;
--> error: write CREATE STREAM
CREATE STREAM t AS CHANGES OF items WHERE id = 1;
--> error: create a derived stream over this one
CREATE STREAM t (id TEXT) AS CHANGES OF items;
--> error: leave the list of columns out
CREATE OR REPLACE STREAM low AS CHANGES OF items;
--> error: low

-- A key that the view does not show stays hidden.
CREATE MATERIALIZED VIEW sizes AS SELECT count(*) AS items FROM items GROUP BY shop;
CREATE STREAM size_changes AS CHANGES OF sizes;
INSERT INTO items (shop, id) VALUES ('hidden', 3);
SELECT count(DISTINCT _row) AS shops, min(length(_row)) AS digits, max(_value) AS value, max(_key LIKE '%hidden%') AS shown
FROM size_changes;
--> shops | digits | value       | shown
--> 2     | 32     | {"items":1} | 0
CREATE OR REPLACE MATERIALIZED VIEW sizes AS SELECT count(*) AS items, shop FROM items GROUP BY shop;
--> error: its records have another key
CREATE STREAM clicks (page TEXT);
CREATE MATERIALIZED VIEW ends AS SELECT window_end, count(*) AS clicks FROM TUMBLE(clicks, 1h) GROUP BY window_end;
CREATE STREAM t AS CHANGES OF ends;
--> error: ends must select window_start

-- Each type can be in the key, and reads back as the view has it.
CREATE STREAM events (t TEXT, b BOOLEAN, r REAL, d DATE, at TIMESTAMP(6), m DECIMAL(9, 3), x BLOB, j JSON, u UUID);
CREATE MATERIALIZED VIEW kinds AS
  SELECT t, b, r, d, at, m, x, j, j ->> 'a' AS a, u, count(*) AS "how many" FROM events GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9, 10;
CREATE STREAM kind_changes AS CHANGES OF kinds;
INSERT INTO events VALUES
  ('"é', true, 0.1, '2026-03-01', '2026-03-01 10:00:00.000123', 1.5, x'00ff', '{"a":7}', '0000000a-aaaa-4000-8000-000000000000'),
  (NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
SELECT count(*) AS equal FROM (SELECT * FROM kinds INTERSECT SELECT * FROM kind_changes);
--> equal
--> 2

CREATE OR REPLACE MATERIALIZED VIEW kinds AS
  SELECT t, b, r, d, at, m, x, j, j ->> 'a' AS a, u, count(*) * 1.5 AS "how many" FROM events GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9, 10;
--> error: how many is INTEGER and not REAL

DROP TABLE items CASCADE;
SELECT * FROM s;
--> error: s
