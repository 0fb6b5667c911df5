room_test(target_test SOURCES target_test.cc USES target connection store parquet schemas os record base LIBS json)
