room_test(postgres_test SOURCES command_test.cc copy_reader_test.cc values_test.cc
  USES postgres statement pgsql store syntax record base)
