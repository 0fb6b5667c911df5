room(statement LEVEL 11 SOURCES detail/column_warnings.cc copy_in.cc execute.cc freshness.cc groups.cc held_query.cc held_rows.cc other_shards.cc schemas.cc visible.cc
  detail/column_changes.cc detail/gather.cc detail/placement.cc detail/plain_views.cc detail/account.cc detail/change.cc detail/delete.cc detail/delete_guard.cc detail/delete_search.cc detail/insert.cc detail/lineage.cc detail/missing_member.cc detail/read.cc detail/query_health.cc
  detail/arrival_order.cc detail/field_view.cc detail/replacing.cc detail/returning.cc detail/row_events.cc
  detail/table_edit.cc detail/table_rows.cc detail/update.cc detail/view_renames.cc
  detail/id_changes.cc detail/keyless_records.cc detail/path_changes.cc detail/stored_members.cc detail/untyped_columns.cc
  definitions.cc plan.cc row_fate.cc detail/pipeline.cc detail/saved.cc detail/retyping.cc
  detail/composed_query.cc detail/older_shards.cc
  stored_sql.cc detail/sql_check.cc detail/sql_steps.cc
  detail/wait_warning.cc
  refresher.cc detail/refresh_run.cc detail/refreshed_views.cc detail/outdated_views.cc detail/cascade.cc
  detail/protection.cc
  detail/schema_steps.cc
  doubts.cc detail/definition_doubts.cc detail/name_doubts.cc
  detail/full_disk.cc detail/token_conditions.cc detail/token_readers.cc
  explain/consumers.cc explain/derived.cc explain/explain_events.cc explain/inquiry.cc explain/recompute.cc explain/views.cc
  USES base obs os record schemas syntax binder sql log dedup store stream definitions planner query consensus replica shard cluster
       auth catalog
  LIBS json)
