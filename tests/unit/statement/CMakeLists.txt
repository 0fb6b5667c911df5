room_test(statement_test SOURCES copied_values_test.cc customers_test.cc deleting_test.cc execute_test.cc tokens_test.cc write_turns_test.cc
  USES statement auth catalog cluster shard query replica sql store dedup log os obs record base binder definitions planner stream
       consensus schemas syntax)
