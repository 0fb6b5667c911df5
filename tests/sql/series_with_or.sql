-- test: standard
CREATE TABLE ends (n INTEGER PRIMARY KEY);
INSERT INTO ends VALUES (2), (4);
SELECT u FROM generate_series(1, 100) u WHERE u < 3 OR u > 97;
--> u
--> 1
--> 2
--> 98
--> 99
--> 100
SELECT count(*) AS pairs FROM ends, generate_series(1, n) u WHERE u = 1 OR u = n;
--> pairs
--> 4
