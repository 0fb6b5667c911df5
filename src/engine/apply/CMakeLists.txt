room(apply LEVEL 5
  SOURCES defining.cc stored_stream.cc claiming.cc kinds/bookkeeping.cc decoding.cc repair_jobs.cc table_key.cc
          activity_tables.cc applier.cc definitions.cc known_ids.cc recompute.cc change_notes.cc checkpoint.cc checkpointing.cc copy.cc stored_files.cc look.cc repair.cc rewrites.cc parts.cc recovery.cc rows.cc ticks.cc view_plan.cc
          detail/dedup_ids.cc detail/view_database.cc detail/waiting_rows.cc flow_state.cc
          field_sampler.cc id_changes.cc purge.cc flows/erase.cc registry.cc stream_schemas.cc
          catalog_kind.cc claims.cc kinds/archive.cc kinds/revised.cc kinds/dashboard.cc kinds/key.cc kinds/plain_view.cc kinds/saved_query.cc group_store.cc object_json.cc object_store.cc sections.cc tables_check.cc topics.cc transaction_store.cc trial.cc
          flow_plan.cc replace_view.cc restate.cc flows/alter.cc flows/build.cc flows/derived_log.cc flows/deriver.cc flows/event_json.cc
          flows/join_plan.cc flows/joins.cc flows/links.cc flows/over_plan.cc
          flows/joined_views.cc flows/readers.cc flows/row_flow.cc flows/row_groups.cc flows/row_values.cc
          flows/deferred_rows.cc flows/row_asof.cc flows/row_oversized.cc flows/row_ranges.cc
          flows/row_erase.cc flows/row_join.cc flows/row_sources.cc flows/row_tables.cc flows/row_top.cc
          flows/json_elements.cc flows/row_clock.cc flows/row_keys.cc flows/row_over.cc flows/row_rollup.cc flows/row_times.cc
          flows/replace.cc flows/replay.cc flows/step.cc flows/stored_events.cc flows/table.cc flows/view.cc
          flows/widen.cc widening.cc flows/gained_paths.cc flows/follow_source.cc schema_columns.cc
          flows/migrate.cc migration.cc
          detail/table_undo.cc flows/row_cache.cc flows/sql_row.cc flows/stored_rows.cc flows/table_storage.cc
          flows/limit_use.cc flows/revive.cc flows/view_columns.cc view_inputs.cc
          undo_step.cc undo.cc undo_resend.cc flows/restored.cc past_shard.cc past_objects.cc past_deletions.cc
          kinds/query_parameters.cc stored_sql.cc
          flows/waits.cc
          upkeep.cc flows/row_layout.cc flows/stored_layout.cc
          refresh.cc flows/refreshed.cc flows/overlong_texts.cc
          protection.cc
          flows/wide_rows.cc
          early_misfits.cc schema_changes.cc undecoded.cc queued_drops.cc lost_offsets.cc disk_space.cc
  DECODERS checkpoint.cc group_store.cc object_store.cc
  USES types base record schemas obs os log dedup store sql stream
  LIBS json)
