-- test: port only
-- A search reads a time without an offset in the session's zone.
CREATE STREAM beats (n INTEGER, at TIMESTAMPTZ);
INSERT INTO beats VALUES (1, '2026-03-01T02:00:00Z'), (2, '2026-03-01T04:00:00Z'), (3, '2026-03-01T13:00:00Z');
SET TIME ZONE 'Asia/Tokyo';
SELECT n FROM beats WHERE search('at:>"2026-03-01 12:00" at:<2026-03-01T12:00:00Z');
--> n
--> 2
DELETE FROM beats b WHERE search('at:>"2026-03-01 12:00"', b);
SELECT n FROM beats;
--> n
--> 1
CREATE TABLE shifts (n INTEGER PRIMARY KEY, at TIMESTAMPTZ, note TEXT);
INSERT INTO shifts VALUES (1, '2026-03-01T02:00:00Z', 'early'), (2, '2026-03-01T04:00:00Z', 'late');
UPDATE shifts SET note = 'gone' WHERE search('at:>"2026-03-01 12:00"');
DELETE FROM shifts WHERE search('gone', note);
SELECT n FROM shifts;
--> n
--> 1
