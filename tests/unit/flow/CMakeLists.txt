room_test(flow_test
  SOURCES change_writer_test.cc held_rows_test.cc row_indexes_test.cc ticks_test.cc unmatched_events_test.cc waiting_rows_test.cc
  USES flow base os record sql log store stream definitions durable)
