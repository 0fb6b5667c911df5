room(query LEVEL 6
  SOURCES answers.cc append_times.cc catalog_reader.cc column_list.cc dead_letter_table.cc events.cc explain.cc explain_view.cc groups.cc partition_reads.cc histogram.cc id_look_up.cc log_snapshot.cc look_ups.cc pool.cc query_log.cc row_source.cc scan_range.cc sent_rows.cc short_reads.cc shown_values.cc spill_budget.cc
  member_joins.cc member_warnings.cc stored_tables.cc tables.cc stream_table.cc transactions.cc view_db.cc view_joins.cc view_rows.cc where.cc wire.cc worker.cc
  column_batches.cc compactor.cc pushed_query.cc pushed_table.cc scan/blocks.cc scan/column_builder.cc scan/column_file.cc scan/distinct_set.cc scan/first_rows.cc scan/group_rows.cc scan/groups.cc scan/lookup.cc scan/operations.cc scan/partial_groups.cc scan/passed_keys.cc scan/scaled_terms.cc scan/terms.cc scan/vector.cc bindings.cc
  scan/searched_text.cc scan/word_index.cc sampled_fields.cc
  scan/feeds.cc scan/json_terms.cc scan/source_rows.cc scan/window_calls.cc scan/window_sort.cc scan/windows.cc
  scan/derived_values.cc storage_use.cc customer_filter.cc doubts.cc journal_look_up.cc near_misses.cc cut_watch.cc flow_shares.cc
  DECODERS events.cc short_reads.cc wire.cc
  USES base obs os record schemas parquet syntax types binder sql pushdown log dedup store definitions)
