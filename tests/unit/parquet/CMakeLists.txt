room_test(parquet_test
  SOURCES json_rows_test.cc writer_test.cc
  USES parquet record base)
