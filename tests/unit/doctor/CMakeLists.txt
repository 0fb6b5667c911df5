room_test(doctor_test
  SOURCES recompute_test.cc tables_check_test.cc ../../support/sim_state_store.cc
  USES doctor base os record binder sql log dedup store stream definitions planner durable apply
  LIBS sqlite3)
