room_test(store_test
  SOURCES checks_test.cc function_table_test.cc database_test.cc exact_sum_test.cc expression_test.cc functions_test.cc hll_test.cc json_functions_test.cc known_members_test.cc long_patterns_test.cc native_condition_test.cc reader_test.cc real_round_test.cc real_text_test.cc
          simulated_disk_test.cc spill_test.cc table_source_test.cc text_functions_test.cc ../../support/sim_vfs.cc
  USES store types record os base
  LIBS sqlite3)
