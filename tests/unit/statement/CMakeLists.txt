room_test(statement_test SOURCES execute_test.cc
  USES statement auth catalog cluster shard query replica sql store dedup log os obs record base binder definitions)
