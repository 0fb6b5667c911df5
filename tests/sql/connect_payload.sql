-- The logical types in the envelope of Kafka Connect's JsonConverter.
CREATE TABLE cases (id INTEGER PRIMARY KEY, name TEXT, value TEXT);
INSERT INTO cases VALUES
  (1, 'org.apache.kafka.connect.data.Decimal', '"/w=="'),
  (2, 'org.apache.kafka.connect.data.Decimal', '"f/////////8="'),
  (3, 'org.apache.kafka.connect.data.Decimal', '12.50'),
  (4, 'io.debezium.data.VariableScaleDecimal', '{"scale": 1, "value": "BNI="}'),
  (5, 'io.debezium.time.Date', '-1'),
  (6, 'io.debezium.time.MicroTimestamp', '-1'),
  (7, 'org.apache.kafka.connect.data.Timestamp', '86400001'),
  (8, 'io.debezium.time.MicroTime', '-90000500000'),
  (9, 'io.debezium.time.Date', 'null'),
  (10, 'io.debezium.time.Date', '"soon"'),
  (11, 'another.Type', '7');
SELECT '' || (connect_payload('{"schema": {"fields": [{"field": "a", "items": {"name": "' || name ||
  '", "parameters": {"scale": "2"}}}]}, "payload": {"a": [' || value || ']}}') -> 'a') AS a FROM cases ORDER BY id;
--> a
--> ["-0.01"]
--> ["92233720368547758.07"]
--> ["12.50"]
--> ["123.4"]
--> ["1969-12-31"]
--> ["1969-12-31T23:59:59.999999Z"]
--> ["1970-01-02T00:00:00.001Z"]
--> ["-25:00:00.500000"]
--> [null]
--> ["soon"]
--> [7]
SELECT connect_payload('{"a": 1}') ->> 'a' AS bare, connect_payload(NULL) AS absent;
--> bare | absent
--> 1    | NULL
