room(store LEVEL 3
  SOURCES canonical_forms.cc checks.cc database.cc exact_functions.cc exact_sum.cc expression.cc functions.cc guard_functions.cc guards.cc join_hash.cc json_functions.cc kept_rows.cc known_functions.cc known_members.cc
          checked_vfs.cc patient_vfs.cc pattern.cc reader.cc real_round.cc real_text.cc sqlite.cc sqlite_reasons.cc table_source.cc text_functions.cc
          aggregate_functions.cc function_table.cc json_predicates.cc letter_case.cc log_functions.cc native_functions.cc regex_functions.cc string_functions.cc time_functions.cc value_functions.cc
          byte_functions.cc kept_numbers.cc math_functions.cc metric_functions.cc postgres_functions.cc series_table.cc spill.cc spill_vfs.cc to_char.cc value_ranges.cc web_functions.cc
          regex_literals.cc regex_reach.cc search_functions.cc metric_series.cc native_condition.cc once_table.cc hll.cc
  USES base record schemas syntax types
  LIBS sqlite3 re2 mpfr libmd)
