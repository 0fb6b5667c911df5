room(store LEVEL 3
  SOURCES checks.cc database.cc exact_sum.cc expression.cc functions.cc guard_functions.cc guards.cc json_functions.cc kept_rows.cc known_functions.cc
          lexer.cc patient_vfs.cc pattern.cc reader.cc real_round.cc real_text.cc sqlite.cc sum_functions.cc table_source.cc text_functions.cc
  USES base record
  LIBS sqlite3)
