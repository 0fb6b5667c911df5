set(kafka_requests
    requests/acls.cc requests/change_topics.cc requests/configs.cc requests/consumer_heartbeat.cc
    requests/delete_groups.cc requests/delete_records.cc
    requests/describe_groups.cc requests/describe_log_dirs.cc requests/describe_transactions.cc requests/fetch.cc
    requests/list_offsets.cc requests/members.cc requests/metadata.cc requests/offset_commit.cc requests/offset_fetch.cc
    requests/produce.cc requests/reassignments.cc requests/sasl.cc requests/transactions.cc)
set(kafka_groups
    detail/assignors.cc detail/catalog_topics.cc detail/classic_groups.cc detail/classic_members.cc detail/consumer_bytes.cc
    detail/consumer_groups.cc detail/consumer_writes.cc detail/group_messages.cc)
room(kafka LEVEL 12
  SOURCES server.cc requests.cc wire.cc ${kafka_requests} ${kafka_groups}
    detail/batches.cc detail/broker.cc detail/call.cc detail/connections.cc detail/coordinator.cc detail/fetches.cc detail/groups.cc
    detail/pipelines.cc detail/shown_groups.cc detail/survey.cc detail/tables.cc detail/topics.cc detail/participant.cc detail/transactions.cc
    detail/moving_groups.cc
  DECODERS requests.cc wire.cc detail/consumer_bytes.cc detail/groups.cc ${kafka_requests}
  USES base obs os tls net record binder sql log store definitions planner query replica shard cluster auth catalog feed intake
       statement)
