-- The alert fires at the eleventh error within five minutes, and resolves when they have passed.
INSERT INTO clicks SELECT 'click ' || value, 1, '/checkout', 500, now() FROM generate_series(1, 10);
CHECK ALERT checkout_fails;
--> no rows

INSERT INTO clicks VALUES ('click 11', 2, '/checkout', 503, now());
CHECK ALERT checkout_fails;
--> errors
--> 11

ADVANCE CLOCK 5m;
CHECK ALERT checkout_fails;
--> no rows
