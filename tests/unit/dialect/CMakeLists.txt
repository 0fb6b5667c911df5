room_test(dialect_test SOURCES bulk_test.cc envelope_test.cc influx_test.cc loki_test.cc otlp_test.cc prometheus_test.cc
  USES dialect record base)
