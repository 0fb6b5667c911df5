fuzz_target(manifests SOURCE manifests.cc USES target connection store parquet schemas os record base LIBS json)
