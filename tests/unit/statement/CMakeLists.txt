room_test(statement_test SOURCES execute_test.cc
  USES statement auth catalog cluster shard query apply replica sql store dedup log os obs record base)
