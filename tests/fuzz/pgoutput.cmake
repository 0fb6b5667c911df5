fuzz_target(pgoutput SOURCE pgoutput.cc USES target connection store parquet schemas os record base LIBS json)
