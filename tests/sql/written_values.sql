-- test: standard
-- One spelling of an expected value serves all runners.
CREATE STREAM things (id INTEGER, note TEXT, ratio DOUBLE PRECISION, is_new BOOLEAN, at TIMESTAMP, day DATE, doc JSONB);
INSERT INTO things VALUES
  (1, 'a|b', 0.1, true, '2026-03-01 10:00:00.25', '2026-03-01', '{"b": [1], "a": null}'),
  (2, '', 0.2, false, NULL, NULL, NULL),
  (4, 'NULL', NULL, NULL, NULL, NULL, NULL);

SELECT id, note, is_new, at, day, doc FROM things;
--> id | note   | is_new | at                     | day        | doc
--> 4  | "NULL" | NULL   | NULL                   | NULL       | NULL
--> 2  | ""     | false  | NULL                   | NULL       | NULL
--> 1  | "a|b"  | true   | 2026-03-01 10:00:00.25 | 2026-03-01 | {"a": null, "b": [1]}

SELECT sum(ratio) AS total, avg(id) AS mean, count(*) > 2 AS are_many, max(at) AS latest FROM things;
--> total | mean            | are_many | latest
--> 0.3   | 2.3333333333333 | true     | 2026-03-01T10:00:00.250Z
