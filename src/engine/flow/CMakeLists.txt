room(flow LEVEL 7
  SOURCES change_writer.cc deferred_rows.cc derived_log.cc deriver.cc event_json.cc joined_views.cc joins.cc held_rows.cc omissions.cc overlong_texts.cc row_cache.cc
          row_changes.cc row_flow.cc row_indexes.cc row_layout.cc row_oversized.cc sql_row.cc stored_layout.cc stored_rows.cc table.cc ticks.cc
          unmatched_events.cc waiting_rows.cc wide_rows.cc
          detail/json_elements.cc
          steps/row_asof.cc steps/row_clock.cc steps/row_erase.cc steps/row_groups.cc steps/row_join.cc steps/row_keys.cc
          steps/row_over.cc steps/row_ranges.cc steps/row_rollup.cc steps/row_sources.cc steps/row_tables.cc steps/row_top.cc
  USES base os record binder sql log dedup store stream definitions planner durable)
