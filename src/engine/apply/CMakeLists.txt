room(apply LEVEL 8
  SOURCES applier.cc checkpoint_schedule.cc checkpointing.cc cut_rules.cc disk_space.cc flow_costs.cc log_position.cc names.cc queued_drops.cc recovery.cc rows.cc
          sections.cc unlinks.cc
          altering/alter.cc altering/follow_source.cc altering/gained_paths.cc altering/migrate.cc altering/replace.cc
          altering/rebuild_chain.cc altering/view_columns.cc altering/widen.cc
          defining/claims.cc defining/decoding.cc defining/define.cc defining/stream_schemas.cc defining/topics.cc defining/trial.cc
          erasing/disk_cuts.cc erasing/erase.cc erasing/erasures.cc erasing/purge.cc erasing/repair.cc erasing/rewrites.cc erasing/upkeep.cc
          erasing/index_upkeep.cc erasing/rounds.cc
          flows/build.cc flows/change_streams.cc flows/column_reads.cc flows/disk_waits.cc flows/limit_use.cc flows/links.cc flows/readers.cc flows/refreshed.cc
          flows/late_events.cc flows/omitted.cc flows/unmatched.cc flows/partial_joins.cc flows/revive.cc flows/rollups.cc flows/row_times.cc
          flows/holding.cc flows/step.cc flows/table_storage.cc flows/view.cc flows/waits.cc
          ids/dedup_ids.cc ids/id_changes.cc ids/known_ids.cc ids/repair_jobs.cc
          undo/past_deletions.cc undo/past_objects.cc undo/past_shard.cc undo/restored.cc undo/undo.cc undo/undo_resend.cc
  USES base obs os record schemas binder sql log dedup store stream definitions planner durable query flow)
