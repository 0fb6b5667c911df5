-- Each kind of flow counts months in the zone of each customer.
CREATE TABLE c (id INTEGER PRIMARY KEY, zone TEXT);
CREATE STREAM calls (id INTEGER, ts TIMESTAMP, EVENT TIME ts);
INSERT INTO c VALUES (1, 'Asia/Tokyo'), (2, 'America/New_York'), (3, 'Nowhere');
CREATE MATERIALIZED VIEW on_arrival AS
  SELECT c.id, bucket(ts, '1mo', c.zone) AS m, count(*) AS n FROM calls JOIN c FOR SYSTEM_TIME AS OF PROCTIME() ON c.id = calls.id GROUP BY 1, 2;
CREATE MATERIALIZED VIEW followed AS
  SELECT c.id, bucket(ts, '1mo', c.zone) AS m, count(*) AS n FROM c JOIN calls ON c.id = calls.id GROUP BY 1, 2;
CREATE STREAM dated AS SELECT c.id, (ts AT TIME ZONE c.zone)::date AS d FROM calls JOIN c ON c.id = calls.id;
INSERT INTO calls VALUES (1, '2024-03-31 20:00'), (2, '2024-03-31 20:00'), (3, '2024-03-31 20:00');
SELECT id, a.m, f.m AS followed, d FROM on_arrival a JOIN followed f USING (id) JOIN dated USING (id) ORDER BY id;
--> id | m                | followed         | d
--> 1  | 2024-03-31 15:00 | 2024-03-31 15:00 | 2024-04-01
--> 2  | 2024-03-01 05:00 | 2024-03-01 05:00 | 2024-03-31
--> 3  | NULL             | NULL             | NULL

SELECT id FROM on_arrival;
--> warning: on_arrival may have wrong values: it has computed NULL for an unknown time zone
SELECT id FROM followed;
--> warning: followed may have wrong values: it has computed NULL for an unknown time zone
SELECT id FROM dated;
--> warning: dated may have wrong values: it has computed NULL for an unknown time zone

UPDATE c SET zone = 'Europe/Berlin' WHERE id = 3;
SELECT m FROM followed WHERE id = 3;
--> m
--> 2024-02-29 23:00

CREATE STREAM misspelt AS SELECT bucket(ts, '1d', 'Europe/Berln') AS d FROM calls;
--> error: there is no time zone 'Europe/Berln'
CREATE STREAM older AS SELECT bucket(ts, '1d', zone) AS d FROM calls JOIN c ON c.id = calls.id SEMANTICS 7;
--> error: needs SEMANTICS 8
