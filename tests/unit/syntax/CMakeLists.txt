room_test(syntax_test SOURCES flatten_test.cc generated_test.cc parser_test.cc stale_clause_test.cc tokens_test.cc
  USES syntax record base LIBS sqlite3)
