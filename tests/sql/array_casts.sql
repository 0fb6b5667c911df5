-- test: standard, port only
-- A cast of an array converts each element, as a cast of one value does.
CREATE TABLE t (id bigint PRIMARY KEY, n numeric, k text);
INSERT INTO t VALUES (1, 1.5, 'apple'), (2, 2.25, 'fig');
SELECT array_to_string(array_agg(n ORDER BY id)::int[], ' ') AS rounded FROM t;
--> rounded
--> 2 2

-- The elements of a list are still known after the cast.
SELECT id FROM t WHERE n > ALL (ARRAY[1.45, 0]::numeric(4, 1)[]) AND 'fig' LIKE ANY (ARRAY[k || 's']::varchar(3)[]);
--> id
--> 2

SELECT array_to_string(a, ' ') AS cut FROM (SELECT ARRAY[count(*)::text, 'abc']::varchar(2)[] AS a FROM t) s;
--> cut
--> 2 ab

SELECT array_to_string(a, ' ') AS so_far
FROM (SELECT id, (array_agg(k) OVER (ORDER BY id))::varchar(2)[] AS a FROM t) s WHERE id = 2;
--> so_far
--> ap fi
