fuzz_target(pgoutput SOURCE pgoutput.cc USES adapters connection store parquet schemas os record base LIBS json)
