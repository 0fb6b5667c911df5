room_test(kafka_test SOURCES coordinator_test.cc pipelines_test.cc wire_test.cc
  USES kafka log record base)
