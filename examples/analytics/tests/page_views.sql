-- Visits are counted by the minute. A repeated beacon, a bot and a beacon without a URL do not count.
SET CLOCK '2026-03-01 10:00:30';
LOAD 'visits.ndjson' INTO visits;
--> dead letters: 1

ADVANCE CLOCK 1m;
INSERT INTO visits (id, url, ts, agent) VALUES
  ('5', 'https://shop.example/shoes', now(), 'Mozilla/5.0 (X11; Linux) Firefox/128.0');

SELECT window_start, page, device, views FROM page_views;
--> window_start     | page   | device  | views
--> 2026-03-01 10:00 | /shoes | desktop | 1
--> 2026-03-01 10:00 | /shoes | mobile  | 1
--> 2026-03-01 10:01 | /shoes | desktop | 1
