room_test(target_test SOURCES postgres_values_test.cc target_test.cc USES target connection store parquet schemas os record base LIBS json)
