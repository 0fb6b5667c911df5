-- The pairs and levels of lines as loggers write them, and stored searches after ALTER.
CREATE STREAM lines (n INTEGER, message TEXT, at TIMESTAMP);
INSERT INTO lines VALUES
  (1, 'INFO [Peer[id=1]/0:2181] ready=true,policy=3;mode=f(a,b=2) selector=app=web,env=dev', '2026-03-01 10:00'),
  (2, replace('^[2m12:00:01^[0m ^[31mERROR^[0m ^[36muser^[0m=ada ^[36mcode=^[0m^[1m7^[0m', '^', char(27)), '2026-03-01 12:00'),
  (3, 'web | {"level":40,"req":{"user":"ada"},"user": "bo","tags":["a","b"]}', NULL),
  (4, 'GET /health status: 404 name=''Ada L'' done' || char(10) || 'ERROR in the second line', NULL);
CREATE QUERY found (:q TEXT) AS SELECT coalesce(string_agg(n, '' ORDER BY n), 'none') AS n FROM lines WHERE search(:q, lines);
RUN QUERY found (q = 'id:1 ready:true policy:3 mode:"f(a,b=2)" selector:"app=web,env=dev"');
--> n
--> 1
RUN QUERY found (q = 'level:error');
--> n
--> 2
RUN QUERY found (q = 'user:ada');
--> n
--> 2
RUN QUERY found (q = 'code:7');
--> n
--> 2
RUN QUERY found (q = 'level:warn user:bo tags:b');
--> n
--> 3
RUN QUERY found (q = 'req.user:ada');
--> n
--> 3
--> warning: has a field req.user
RUN QUERY found (q = 'name:"Ada L" status:404');
--> n
--> 4
--> warning: has a field status
RUN QUERY found (q = '-/health -*peer*');
--> n
--> 23
RUN QUERY found (q = 'at:["2026-03-01 09:00" TO "2026-03-01 11:00"]');
--> n
--> 1

CREATE STREAM calls (code INTEGER FROM '$.res.status', more JSON FROM '$.m', level TEXT LOG LEVEL, msg TEXT);
INSERT INTO calls VALUES (500, '{"a":1}', 'E', 'it failed host=a'), (200, '{"a":1}', 'E', 'fine host=b');
CREATE QUERY failed AS SELECT count(*) AS n FROM calls WHERE search('-code:(200 OR 204) _exists_:code more.a:1 -"code:1"');
CREATE QUERY errors AS SELECT count(*) AS n FROM calls WHERE search('level:error host:a');
CREATE QUERY worded AS SELECT count(*) AS n FROM calls WHERE search('msg:failed');
ALTER STREAM calls RENAME COLUMN code TO "http code";
ALTER STREAM calls RENAME COLUMN more TO code;
RUN QUERY failed;
--> n
--> 1
ALTER STREAM calls DROP COLUMN "http code";
--> warning: failed
RUN QUERY failed;
--> error: no such column: http code

-- A declared level needs no name, and a field may become a column that reads it.
ALTER STREAM calls RENAME COLUMN level TO sev;
ALTER STREAM calls ADD COLUMN host TEXT FROM '$.msg' PAIR 'host';
RUN QUERY errors;
--> n
--> 1

-- what:failed would compare the whole value.
ALTER STREAM calls RENAME COLUMN msg TO what;
--> warning: worded
RUN QUERY worded;
--> error: no such column: msg

CREATE QUERY regional AS SELECT count(*) AS n FROM calls WHERE search('region:eu');
ALTER STREAM calls ADD COLUMN region TEXT FROM '$.cloud.region';
--> warning: regional
RUN QUERY regional;
--> error: would now mean the column calls.region

CREATE STREAM timed (message TEXT, took_ms INTEGER FROM '$.message' MATCH 'took=(\d+)ms');
INSERT INTO timed (message) VALUES ('done took=90ms'), ('done took=900ms');
SELECT message FROM timed WHERE search('took:>500ms');
--> message
--> done took=900ms
SELECT took_ms FROM timed WHERE search('took_ms:>500');
--> took_ms
--> 900
--> no warnings
