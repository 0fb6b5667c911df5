// The functions that the table of requests names. Each is in the file of its request, or of its family.
#pragma once

#include "kafka/requests.h"

namespace weir::kafka {

ReadRequest read_api_versions, read_sasl_handshake, read_sasl_authenticate;
ReadRequest read_metadata, read_describe_cluster, read_find_coordinator;
ReadRequest read_produce, read_init_producer_id, read_delete_records, read_create_partitions;
ReadRequest read_fetch, read_list_offsets, read_offset_for_leader_epoch;
ReadRequest read_create_topics, read_delete_topics, read_describe_log_dirs;
ReadRequest read_alter_partition_reassignments, read_list_partition_reassignments;
ReadRequest read_describe_configs, read_alter_configs, read_incremental_alter_configs;
ReadRequest read_join_group, read_sync_group, read_heartbeat, read_leave_group;
ReadRequest read_offset_commit, read_offset_fetch, read_offset_delete;
ReadRequest read_list_groups, read_describe_groups, read_delete_groups;
ReadRequest read_consumer_group_heartbeat, read_consumer_group_describe;
ReadRequest read_describe_acls, read_create_acls, read_delete_acls;
ReadRequest read_add_partitions_to_txn, read_add_offsets_to_txn, read_txn_offset_commit, read_end_txn;
ReadRequest read_list_transactions, read_describe_transactions, read_describe_producers;

}  // namespace weir::kafka
