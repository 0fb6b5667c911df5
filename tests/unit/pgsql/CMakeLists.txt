room_test(pgsql_test
  SOURCES row_statement_test.cc translate_test.cc
  USES pgsql types syntax record base)
