room(connect LEVEL 9
  SOURCES connectors.cc source_faults.cc worker.cc detail/channel.cc detail/copies.cc detail/dead_letter.cc detail/declared.cc detail/mirrors.cc detail/model.cc detail/restored.cc detail/runner.cc detail/runner_tables.cc detail/statements.cc detail/status.cc
          worker/job.cc worker/sink.cc worker/comparison.cc worker/verifier.cc worker/missing_events.cc worker/stream_reader.cc worker/view_reader.cc worker/file_source.cc worker/kafka_source.cc
          archiver.cc detail/archive_folder_check.cc detail/archive_process.cc detail/archive_task.cc worker/archive_job.cc
          follower.cc follow/file_content.cc follow/file_names.cc worker/follow_source.cc worker/postgres_source.cc
          worker/change_events.cc worker/mirror.cc worker/mirror_columns.cc worker/mirror_copy.cc worker/mirror_rows.cc worker/slot_source.cc worker/slot_store.cc
          worker/source_tables.cc worker/migration_plan.cc detail/change_keys.cc detail/source_lists.cc detail/source_readers.cc detail/renamed_columns.cc
          detail/calls.cc worker/call.cc worker/call_queue.cc worker/call_sink.cc worker/webhook_batches.cc
          detail/topic_mirrors.cc detail/runner_topics.cc worker/topic_mirror.cc worker/topic_batches.cc worker/topic_schemas.cc worker/topic_groups.cc worker/topic_comparison.cc
  USES base record schemas obs os log dedup store syntax sql stream replica apply query shard catalog feed intake connection adapters auth consensus cluster statement archive
  LIBS json)
