fuzz_target(clickhouse_type SOURCE clickhouse_type.cc USES adapters connection store parquet schemas os record base LIBS json)
