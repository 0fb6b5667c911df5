room_test(kafka_test SOURCES classic_groups_test.cc pipelines_test.cc wire_test.cc
  USES kafka sql log record base)
