-- first() and last() go by the event time, however a query reaches the stream.
CREATE STREAM d (dev TEXT, created TIMESTAMP, ts TIMESTAMP, v TEXT, EVENT TIME ts);
INSERT INTO d VALUES ('a', '2026-01-01', '2026-02-03', 'newest'), ('a', '2026-01-05', '2026-02-01', 'oldest');
CREATE VIEW every AS SELECT * FROM d;
CREATE VIEW renamed AS SELECT dev, created, ts AS at, v FROM every WHERE dev = 'a';
SELECT first(v) AS f, last(v) AS l FROM d;
--> f | l
--> "oldest" | "newest"
SELECT first(v) AS f, last(v) AS l FROM every;
--> f | l
--> "oldest" | "newest"
SELECT dev, last(v) AS l FROM renamed GROUP BY dev;
--> dev | l
--> "a" | "newest"
WITH w (a, b, c) AS (SELECT created, ts, v FROM d LIMIT 5) SELECT last(c) AS l FROM w;
--> l
--> "newest"
SELECT last(v ORDER BY created) AS l FROM every;
--> l
--> "oldest"

-- Without the event time, only the old rules let the first TIMESTAMP column decide.
SELECT last(v) AS l FROM (SELECT created, v FROM d);
--> error: last(x ORDER BY
SELECT last(v) AS l FROM (SELECT created, v FROM d) SEMANTICS 11;
--> l
--> "oldest"
