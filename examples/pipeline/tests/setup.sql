-- Runs before shop.sql in each test. The tables stand in for the mirrors of the source shop_db.
SET CLOCK '2026-03-01 12:00:00';

CREATE TABLE customers (id INTEGER PRIMARY KEY, country TEXT);
CREATE TABLE countries (code TEXT PRIMARY KEY, region TEXT);
INSERT INTO customers VALUES (1, 'DE'), (2, 'US');
INSERT INTO countries VALUES ('DE', 'east'), ('FR', 'east'), ('US', 'west');
