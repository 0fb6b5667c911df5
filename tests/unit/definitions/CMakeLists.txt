room_test(definitions_test
  SOURCES customer_rows_test.cc erased_keys_test.cc flow_state_test.cc
  USES definitions base record log store stream)
