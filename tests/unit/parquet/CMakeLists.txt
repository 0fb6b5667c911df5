room_test(parquet_test
  SOURCES writer_test.cc
  USES parquet record base)
