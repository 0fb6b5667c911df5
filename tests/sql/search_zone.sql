-- test: port only
-- A search reads a time without an offset in the session's zone.
CREATE STREAM beats (n INTEGER, at TIMESTAMP);
INSERT INTO beats VALUES (1, '2026-03-01T02:00:00Z'), (2, '2026-03-01T04:00:00Z'), (3, '2026-03-01T13:00:00Z');
SET TIME ZONE 'Asia/Tokyo';
SELECT n FROM beats WHERE search('at:>"2026-03-01 12:00" at:<2026-03-01T12:00:00Z');
--> n
--> 2
