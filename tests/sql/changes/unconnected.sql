-- UPDATE ... FROM and DELETE ... USING need a condition that connects each table with the changed one.
CREATE TABLE orders (id INTEGER PRIMARY KEY, buyer INTEGER, rate INTEGER);
CREATE TABLE users (id INTEGER PRIMARY KEY, banned BOOLEAN, rate INTEGER);
CREATE TABLE config (name TEXT PRIMARY KEY, rate INTEGER);
CREATE STREAM clicks (buyer INTEGER);
INSERT INTO orders VALUES (1, 1, 0), (2, 2, 0), (3, 2, 0);
INSERT INTO users VALUES (1, true, 10), (2, false, 20);
INSERT INTO config VALUES ('vat', 19);
INSERT INTO clicks VALUES (1), (2);
DELETE FROM orders USING users WHERE users.banned;
--> error: no condition connects users with orders
DELETE FROM clicks c USING users u WHERE u.banned AND c.buyer > 0;
--> error: no condition connects u with c
DELETE FROM orders USING orders o JOIN users u ON u.id = o.buyer WHERE u.banned;
--> error: no condition connects o with orders
DELETE FROM orders o USING users a, users b WHERE a.id = o.buyer AND b.banned;
--> error: no condition connects b with o
DELETE FROM orders USING (SELECT id FROM users WHERE banned) doomed WHERE true;
--> error: no condition connects doomed with orders
UPDATE orders SET rate = 1 FROM users WHERE users.banned;
--> error: write EXISTS
UPDATE orders SET rate = users.rate FROM users;
--> error: any of its rows could give the values
UPDATE orders SET rate = u.rate FROM orders o JOIN users u ON u.id = o.buyer;
--> error: no condition connects o with orders
SELECT count(*) AS n, sum(rate) AS rates, (SELECT count(*) FROM clicks) AS clicks FROM orders;
--> n | rates | clicks
--> 3 | 0     | 2

-- One row may give its values to all.
UPDATE orders SET rate = c.rate FROM config c;
--> changed: 3
UPDATE orders o SET rate = u.rate * c.rate FROM users u, config c WHERE u.id = o.buyer AND c.name = 'vat';
--> changed: 3
UPDATE orders SET rate = m.top FROM (SELECT max(rate) AS top FROM users) m WHERE buyer = 2;
--> changed: 2
UPDATE orders SET rate = 5 FROM config old WHERE buyer = 1 RETURNING old.rate;
--> rate
--> 19

-- The key chooses one row, so the other table can only be a test.
DELETE FROM orders USING users WHERE orders.id = 3 AND users.banned;
--> changed: 1
DELETE FROM orders WHERE buyer = 2 AND EXISTS (SELECT 1 FROM users WHERE users.banned);
--> changed: 1
DELETE FROM clicks c USING users u WHERE u.banned AND u.id = c.buyer;
--> changed: 1
