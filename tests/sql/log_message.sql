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
