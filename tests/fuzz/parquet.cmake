fuzz_target(parquet SOURCE parquet.cc USES parquet record base)
