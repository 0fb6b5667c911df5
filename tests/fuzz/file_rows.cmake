fuzz_target(file_rows SOURCE file_rows.cc USES parquet xlsx record base)
