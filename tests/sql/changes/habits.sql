-- test: port only
-- What programs for PostgreSQL write from habit.
CREATE TABLE prices (id INTEGER PRIMARY KEY, cents INTEGER);
CREATE STREAM sales (item INTEGER);
CREATE STREAM priced AS SELECT p.cents FROM sales s JOIN prices p ON p.id = s.item;
INSERT INTO prices VALUES (1, 5);
UPDATE prices SET cents = o.cents + 1 FROM prices o WHERE o.id = prices.id RETURNING cents;
--> error: ambiguous

UPDATE prices SET cents = o.cents + 1 FROM prices o WHERE o.id = prices.id RETURNING prices.cents;
--> cents
--> 6
--> no warnings

INSERT INTO sales VALUES (1);
TRUNCATE prices CASCADE;
--> warning: DELETE FROM prices WHERE true CASCADE

SELECT cents FROM priced;
--> cents
--> 6
