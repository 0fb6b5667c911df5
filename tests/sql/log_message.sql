-- A line that was cut off is not JSON, so it is its own message.
SELECT log_message('{"level":"error","msg":"disk is fu') AS message;
--> message
--> {"level":"error","msg":"disk is fu

SELECT log_message('{"msg":"disk is full","lev') AS message;
--> message
--> disk is full

SELECT log_message('{"level":"error"}') AS message;
--> message
--> NULL

-- A column that is read from the message cannot be written, and the error says what to do instead.
CREATE STREAM app (message TEXT, took_ms INTEGER FROM '$.message' MATCH 'took=(\d+)ms');
INSERT INTO app (took_ms) VALUES (12);
--> error: insert the whole text that it is read from
INSERT INTO app (message) VALUES ('done took=12ms');
SELECT took_ms FROM app;
--> took_ms
--> 12
