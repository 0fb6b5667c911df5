room(statement LEVEL 11 SOURCES
  copy_in.cc customers.cc dashboard_link.cc definitions.cc doubts.cc execute.cc freshness.cc groups.cc held_query.cc held_rows.cc
  other_shards.cc outdated_sql.cc plan.cc refresher.cc row_fate.cc row_plan.cc schemas.cc stored_sql.cc visible.cc write_turns.cc
  postgres_definitions.cc public_keys.cc read_versions.cc
  detail/account.cc
  reading/gather.cc reading/placement.cc reading/plain_views.cc reading/query_health.cc reading/read.cc
  writing/arrival_order.cc writing/composed_query.cc writing/copied_values.cc writing/insert.cc writing/held_keys.cc writing/new_keys.cc
  writing/returning.cc writing/row_events.cc writing/table_edit.cc writing/table_rows.cc writing/update.cc
  writing/customer_copies.cc
  deleting/cascade.cc deleting/delete.cc deleting/delete_guard.cc deleting/delete_search.cc deleting/full_disk.cc
  deleting/change_records.cc deleting/lineage.cc deleting/missing_member.cc deleting/reach.cc deleting/rebuild.cc
  deleting/whole_keys.cc
  defining/chain_consumers.cc defining/change.cc defining/column_changes.cc defining/copied_views.cc defining/field_view.cc
  defining/id_changes.cc defining/indexes.cc defining/path_changes.cc defining/type_changes.cc
  defining/protection.cc defining/replacing.cc defining/rollup_sources.cc defining/schema_steps.cc defining/view_renames.cc
  refreshing/refresh_run.cc refreshing/refreshed_views.cc
  warnings/column_warnings.cc warnings/definition_doubts.cc warnings/keyless_records.cc warnings/name_doubts.cc warnings/near_names.cc warnings/new_flow_doubts.cc
  warnings/outdated_views.cc warnings/stored_members.cc warnings/untyped_columns.cc warnings/wait_warning.cc
  tokens/token_conditions.cc tokens/token_readers.cc
  plans/pipeline.cc plans/retyping.cc plans/saved.cc plans/sql_check.cc plans/sql_steps.cc plans/translations.cc
  explain/consumers.cc explain/derived.cc explain/event_terms.cc
  explain/explain_events.cc explain/inquiry.cc explain/recompute.cc explain/views.cc
  USES base obs os record schemas syntax types binder sql pgsql log dedup store stream definitions planner query consensus replica shard cluster
       auth catalog
  LIBS json)
