-- A year or a month in a search, and in a comparison with a DATE.
CREATE TABLE flights (id INTEGER PRIMARY KEY, day DATE, at TIMESTAMP, more JSON);
INSERT INTO flights VALUES
  (1, '1994-12-31', '1994-12-31 23:59', '{"day":"1994-12-31"}'), (2, '1995-01-01', '1995-01-01', '{"day":"1995-01-01"}'),
  (3, '1995-03-01', '1995-03-01', '{"day":"1995-03"}'), (4, '1995-03-31', '1995-03-31 23:59', '{"day":"1995-03-31"}'),
  (5, '1995-04-01', '1995-04-01', '{"day":"1995-04-01"}'), (6, '1996-01-01', '1996-01-01', '{"day":1996}');
CREATE QUERY found (:q TEXT) AS SELECT string_agg(id, '' ORDER BY id) AS ids FROM flights WHERE search(:q, flights);
RUN QUERY found (q = 'day:[1995-01 TO 1995-03]');
--> ids
--> 234
--> no warnings
RUN QUERY found (q = 'at:[1995-01 TO 1995-03]');
--> ids
--> 234
--> no warnings
RUN QUERY found (q = 'more.day:[1995-01 TO 1995-03]');
--> ids
--> 234
--> no warnings
RUN QUERY found (q = 'day:{1994 TO 1995-04}');
--> ids
--> 234
--> no warnings
RUN QUERY found (q = 'day:>1995');
--> ids
--> 6
--> no warnings
RUN QUERY found (q = 'at:<=1995');
--> ids
--> 12345
--> no warnings
RUN QUERY found (q = 'day:1995-03');
--> ids
--> 34
--> no warnings
RUN QUERY found (q = 'more.day:1995-03');
--> ids
--> 34
--> no warnings
RUN QUERY found (q = '-day:1995');
--> ids
--> 16
--> no warnings
RUN QUERY found (q = 'day!=1995-03');
--> ids
--> 1256
--> no warnings
RUN QUERY found (q = 'more.day:>1995');
--> ids
--> 6
--> no warnings

-- SQL would compare the text.
SELECT count(*) AS n FROM flights WHERE day <= '1995-03';
--> error: write x < '1995-04-01'
SELECT count(*) AS n FROM flights WHERE '1995' < day;
--> error: write x >= '1996-01-01'
SELECT count(*) AS n FROM flights WHERE day BETWEEN '1995-01' AND '1995-12';
--> error: write x < '1996-01-01'
SELECT count(*) AS n FROM flights WHERE day = '1995';
--> error: write x >= '1995-01-01' AND x < '1996-01-01'
SELECT count(*) AS n FROM flights WHERE day >= '1995' AND day < '1995-04' AND day BETWEEN '1995' AND '1995-03-31';
--> n
--> 3
--> no warnings

-- A change takes the rows that its SELECT shows.
CREATE VIEW spring AS SELECT id FROM flights WHERE search('day:[1995-01 TO 1995-03]');
UPDATE flights SET more = NULL WHERE search('day:[1995-01 TO 1995-03]');
--> changed: 3
--> no warnings
UPDATE flights SET more = NULL WHERE NOT search('day:[1995-01 TO 1995-03]');
--> changed: 3
--> no warnings
UPDATE flights SET more = NULL WHERE search('at:<=1995-02');
--> changed: 2
--> no warnings
UPDATE flights SET more = NULL FROM spring WHERE spring.id = flights.id;
--> changed: 3
DELETE FROM flights WHERE search('day:1995-03');
--> changed: 2
DELETE FROM flights WHERE id IN (SELECT id FROM spring);
--> changed: 1
DELETE FROM flights WHERE search('day:>1995');
--> changed: 1
SELECT string_agg(id, '' ORDER BY id) AS ids FROM flights;
--> ids
--> 15
