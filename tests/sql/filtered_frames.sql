-- test: standard
-- In a moving frame, min() and max() never give a value that FILTER leaves out.
CREATE TABLE readings (id INTEGER PRIMARY KEY, x INTEGER, ok BOOLEAN);
INSERT INTO readings VALUES (1, 5, true), (2, 9, false), (3, 1, false), (4, 7, false), (5, 3, true);
SELECT id, max(x) FILTER (WHERE ok) OVER w AS most, min(x) FILTER (WHERE (ok OR x > 8)) OVER w AS fewest
FROM readings WINDOW w AS (ORDER BY id ROWS 1 PRECEDING) ORDER BY id;
--> id | most | fewest
--> 1  | 5    | 5
--> 2  | 5    | 5
--> 3  | NULL | 9
--> 4  | NULL | NULL
--> 5  | 3    | 3
