room(connect LEVEL 12
  SOURCES archiver.cc connectors.cc follower.cc source_faults.cc worker.cc
          detail/archive_folder_check.cc detail/archive_process.cc detail/archive_task.cc detail/calls.cc detail/change_keys.cc
          detail/channel.cc detail/copies.cc detail/dead_letter.cc detail/declared.cc detail/left_out.cc detail/lossless.cc
          detail/circles.cc detail/kinds.cc detail/mirrors.cc detail/model.cc
          detail/mqtt_filter.cc detail/mqtt_notes.cc detail/mqtt_statements.cc
          detail/renamed_columns.cc detail/restored.cc detail/runner.cc detail/runner_tables.cc detail/runner_topics.cc
          detail/sink_keys.cc detail/source_lists.cc detail/source_readers.cc detail/statements.cc detail/status.cc detail/topic_mirrors.cc
          follow/file_content.cc follow/file_names.cc
          worker/archive_job.cc worker/job.cc
          worker/calls/call.cc worker/calls/call_queue.cc worker/calls/call_sink.cc worker/calls/webhook_batches.cc
          worker/mirrors/change_events.cc worker/mirrors/migration_plan.cc worker/mirrors/mirror.cc worker/mirrors/mirror_columns.cc
          worker/mirrors/mirror_copy.cc worker/mirrors/mirror_masks.cc worker/mirrors/mirror_rows.cc worker/mirrors/database_source.cc
          worker/mirrors/change_masks.cc worker/mirrors/change_store.cc worker/mirrors/source_tables.cc
          worker/mirrors/mysql/cascades.cc worker/mirrors/mysql/database.cc worker/mirrors/mysql/source.cc
          worker/mirrors/mysql/columns.cc worker/mirrors/mysql/unlogged_changes.cc
          worker/mirrors/postgres/database.cc worker/mirrors/postgres/source.cc
          worker/sinks/comparison.cc worker/sinks/missing_events.cc worker/sinks/sink.cc worker/sinks/stream_reader.cc
          worker/sinks/file_check.cc worker/sinks/verifier.cc worker/sinks/view_reader.cc
          worker/sources/file_source.cc worker/sources/follow_source.cc worker/sources/kafka_source.cc worker/sources/mqtt_source.cc
          worker/sources/record_files.cc
          worker/topics/topic_batches.cc worker/topics/topic_comparison.cc worker/topics/topic_groups.cc worker/topics/topic_mirror.cc
          worker/topics/topic_schemas.cc worker/topics/move_check.cc
  USES base obs os record schemas syntax binder sql pushdown log dedup store stream definitions planner query consensus replica shard
       cluster auth connection catalog feed intake statement adapters archive
  LIBS json)
