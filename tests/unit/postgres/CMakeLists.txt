room_test(postgres_test SOURCES command_test.cc values_test.cc
  USES postgres pgsql store record base)
