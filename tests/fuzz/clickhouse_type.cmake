fuzz_target(clickhouse_type SOURCE clickhouse_type.cc USES target connection store parquet schemas os record base LIBS json)
