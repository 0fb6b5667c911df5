room_test(flow_test
  SOURCES ticks_test.cc waiting_rows_test.cc
  USES flow base record log store stream)
