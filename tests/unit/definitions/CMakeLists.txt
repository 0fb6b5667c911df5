room_test(definitions_test
  SOURCES flow_state_test.cc
  USES definitions base)
