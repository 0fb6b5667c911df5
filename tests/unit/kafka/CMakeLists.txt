room_test(kafka_test SOURCES assignors_test.cc classic_groups_test.cc coordinator_test.cc pipelines_test.cc tables_test.cc wire_test.cc
  USES kafka query store sql log os record base)
