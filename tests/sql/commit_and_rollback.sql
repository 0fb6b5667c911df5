-- test: standard, port only
CREATE TABLE notes (id INTEGER PRIMARY KEY);

BEGIN;
INSERT INTO notes VALUES (1);
ROLLBACK;

BEGIN;
INSERT INTO notes VALUES (2) RETURNING id;
--> id
--> 2
COMMIT;

-- After an error, COMMIT stores nothing.
BEGIN;
INSERT INTO notes VALUES (3);
INSERT INTO absent VALUES (4);
--> sqlstate: 42P01
COMMIT;

SELECT id FROM notes;
--> id
--> 2
