set(kafka_requests
    requests/alter_configs.cc requests/api_versions.cc requests/create_topics.cc requests/delete_groups.cc requests/delete_topics.cc
    requests/describe_configs.cc requests/describe_groups.cc requests/describe_log_dirs.cc requests/fetch.cc
    requests/find_coordinator.cc requests/heartbeat.cc requests/join_group.cc requests/leave_group.cc requests/list_offsets.cc
    requests/list_partition_reassignments.cc requests/metadata.cc requests/offset_commit.cc requests/offset_delete.cc
    requests/offset_fetch.cc requests/offset_for_leader_epoch.cc requests/sasl.cc requests/sync_group.cc
    requests/acls.cc requests/consumer_group_heartbeat.cc requests/create_partitions.cc requests/delete_records.cc requests/init_producer_id.cc requests/produce.cc
    requests/describe_transactions.cc requests/transactions.cc)
room(kafka LEVEL 9
  SOURCES server.cc requests.cc wire.cc ${kafka_requests}
    detail/batches.cc detail/broker.cc detail/call.cc detail/connections.cc detail/coordinator.cc detail/fetches.cc detail/groups.cc detail/look_up.cc
    detail/pipelines.cc detail/shown_groups.cc detail/survey.cc detail/tables.cc detail/topics.cc detail/participant.cc detail/transactions.cc
  DECODERS requests.cc wire.cc detail/groups.cc ${kafka_requests}
  USES base record obs os tls net log consensus store sql replica apply query shard catalog cluster intake auth feed statement)
