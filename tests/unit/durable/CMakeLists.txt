room_test(durable_test
  SOURCES group_store_test.cc parts_test.cc stored_events_test.cc transaction_store_test.cc
  USES durable base os record log store stream definitions)
