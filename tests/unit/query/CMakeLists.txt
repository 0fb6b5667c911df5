# What the pool starts in place of `weir sql-worker`: the real worker, and ones that misbehave.
add_executable(query_test_worker worker_program.cc)
use_rooms(query_test_worker USES query pushdown sql binder store record base)

room_test(query_test SHARDS 6
  SOURCES append_times_test.cc catalog_reader_test.cc dead_letter_table_test.cc events_test.cc explain_test.cc column_builder_test.cc compactor_test.cc pushed_table_test.cc gaps_test.cc histogram_test.cc id_look_up_test.cc lookup_test.cc pool_rules_test.cc pool_test.cc
          query_log_test.cc row_source_test.cc scan_range_test.cc sent_rows_test.cc server_tables_test.cc short_reads_test.cc stream_table_test.cc view_joins_test.cc view_rows_test.cc where_test.cc wire_test.cc word_index_test.cc
          merged_subqueries_test.cc query_shapes_test.cc time_grain_test.cc windows_test.cc
  USES query parquet sql store log os record apply dedup stream obs base binder pushdown definitions planner durable)
add_dependencies(engine_test query_test_worker)
