room_test(pgsql_test
  SOURCES translate_test.cc
  USES pgsql types syntax record base)
