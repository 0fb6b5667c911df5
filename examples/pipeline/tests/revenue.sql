-- An order that is sent twice counts once.
INSERT INTO orders VALUES
  ('a', 1, 1000, '2026-03-01 11:58:10'),
  ('a', 1, 1000, '2026-03-01 11:58:10'),
  ('b', 1, 500, '2026-03-01 11:58:50'),
  ('c', 2, 700, '2026-03-01 11:59:00');

-- When a customer moves, earlier orders stay with the old country.
UPDATE customers SET country = 'FR' WHERE id = 1;
INSERT INTO orders VALUES ('d', 1, 200, '2026-03-01 11:59:30');

SELECT * FROM revenue_1m;
--> window_start     | country | orders | cents
--> 2026-03-01 11:58 | DE      | 2      | 1500
--> 2026-03-01 11:59 | FR      | 1      | 200
--> 2026-03-01 11:59 | US      | 1      | 700

-- When a country moves, all of its revenue moves with it.
UPDATE countries SET region = 'west' WHERE code = 'DE';

SELECT * FROM revenue_by_region;
--> region | orders | cents
--> east   | 1      | 200
--> west   | 3      | 2200
