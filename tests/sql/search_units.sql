-- search() compares durations and sizes by their amounts, in a TEXT column and in the pairs of a message.
CREATE STREAM calls (n INTEGER, spent TEXT, message TEXT);
INSERT INTO calls VALUES
  (1, '12ms', 'took=12ms size=900B load=80%'),
  (2, '9ms', 'took=9ms size=2KiB load=9.5%'),
  (3, '1.1 s', 'took=1.1s size=1.5mb'),
  (4, '1m30s', 'took=1m30s size=12ms'),
  (5, '800µs', 'took=800µs load=99abc');
CREATE QUERY found (:q TEXT) AS SELECT coalesce(string_agg(n, '' ORDER BY n), 'none') AS n FROM calls WHERE search(:q, calls);
RUN QUERY found (q = 'took:>10');
--> n
--> 15
RUN QUERY found (q = 'spent:>10');
--> n
--> 15
RUN QUERY found (q = 'took:>10ms');
--> n
--> 134
RUN QUERY found (q = 'spent:>10ms');
--> n
--> 134
RUN QUERY found (q = 'spent:[9ms TO 1100ms]');
--> n
--> 123
RUN QUERY found (q = 'took:{9ms TO 1100ms}');
--> n
--> 1
RUN QUERY found (q = 'took:>=90s');
--> n
--> 4
RUN QUERY found (q = 'size:>2kB');
--> n
--> 23
RUN QUERY found (q = 'load:>10');
--> n
--> 1
RUN QUERY found (q = 'load:<10%');
--> n
--> 2
RUN QUERY found (q = 'took:[1s TO 1d]');
--> n
--> 34
