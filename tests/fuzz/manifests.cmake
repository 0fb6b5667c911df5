fuzz_target(manifests SOURCE manifests.cc USES adapters connection store parquet schemas os record base LIBS json)
