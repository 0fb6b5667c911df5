#include "kafka/requests.h"

#include "kafka/requests/readers.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int16_t never_flexible = INT16_MAX;

// No version that finds topics by id is offered for Fetch and Produce, and none of the second protocol of transactions
// (KIP-890).
constexpr auto api_table = std::to_array<Api>({
    {Key::produce, "Produce", 0, 9, 9, read_produce},
    {Key::fetch, "Fetch", 4, 12, 12, read_fetch},
    {Key::list_offsets, "ListOffsets", 1, 7, 6, read_list_offsets},
    {Key::metadata, "Metadata", 0, 12, 9, read_metadata},
    {Key::offset_commit, "OffsetCommit", 2, 8, 8, read_offset_commit},
    {Key::offset_fetch, "OffsetFetch", 1, 8, 6, read_offset_fetch},
    {Key::find_coordinator, "FindCoordinator", 0, 4, 3, read_find_coordinator},
    {Key::join_group, "JoinGroup", 0, 9, 6, read_join_group},
    {Key::heartbeat, "Heartbeat", 0, 4, 4, read_heartbeat},
    {Key::leave_group, "LeaveGroup", 0, 5, 4, read_leave_group},
    {Key::sync_group, "SyncGroup", 0, 5, 4, read_sync_group},
    {Key::describe_groups, "DescribeGroups", 0, 5, 5, read_describe_groups},
    {Key::list_groups, "ListGroups", 0, 4, 3, read_list_groups},
    {Key::sasl_handshake, "SaslHandshake", 0, 1, never_flexible, read_sasl_handshake},
    {Key::api_versions, "ApiVersions", 0, 4, 3, read_api_versions},
    {Key::create_topics, "CreateTopics", 2, 7, 5, read_create_topics},
    {Key::delete_topics, "DeleteTopics", 1, 6, 4, read_delete_topics},
    {Key::delete_records, "DeleteRecords", 0, 2, 2, read_delete_records},
    {Key::init_producer_id, "InitProducerId", 0, 4, 2, read_init_producer_id},
    {Key::offset_for_leader_epoch, "OffsetForLeaderEpoch", 2, 4, 4, read_offset_for_leader_epoch},
    {Key::add_partitions_to_txn, "AddPartitionsToTxn", 0, 3, 3, read_add_partitions_to_txn},
    {Key::add_offsets_to_txn, "AddOffsetsToTxn", 0, 3, 3, read_add_offsets_to_txn},
    {Key::end_txn, "EndTxn", 0, 3, 3, read_end_txn},
    {Key::txn_offset_commit, "TxnOffsetCommit", 0, 3, 3, read_txn_offset_commit},
    {Key::describe_acls, "DescribeAcls", 1, 3, 2, read_describe_acls},
    {Key::create_acls, "CreateAcls", 1, 3, 2, read_create_acls},
    {Key::delete_acls, "DeleteAcls", 1, 3, 2, read_delete_acls},
    {Key::describe_configs, "DescribeConfigs", 1, 4, 4, read_describe_configs},
    {Key::alter_configs, "AlterConfigs", 0, 2, 2, read_alter_configs},
    {Key::describe_log_dirs, "DescribeLogDirs", 1, 4, 2, read_describe_log_dirs},
    {Key::sasl_authenticate, "SaslAuthenticate", 0, 2, 2, read_sasl_authenticate},
    {Key::create_partitions, "CreatePartitions", 0, 3, 2, read_create_partitions},
    {Key::delete_groups, "DeleteGroups", 0, 2, 2, read_delete_groups},
    {Key::incremental_alter_configs, "IncrementalAlterConfigs", 0, 1, 1, read_incremental_alter_configs},
    {Key::list_partition_reassignments, "ListPartitionReassignments", 0, 0, 0, read_list_partition_reassignments},
    {Key::offset_delete, "OffsetDelete", 0, 0, never_flexible, read_offset_delete},
    {Key::describe_cluster, "DescribeCluster", 0, 1, 0, read_describe_cluster},
    {Key::describe_producers, "DescribeProducers", 0, 0, 0, read_describe_producers},
    {Key::describe_transactions, "DescribeTransactions", 0, 0, 0, read_describe_transactions},
    {Key::list_transactions, "ListTransactions", 0, 1, 0, read_list_transactions},
    {Key::consumer_group_heartbeat, "ConsumerGroupHeartbeat", 0, 1, 0, read_consumer_group_heartbeat},
});

}  // namespace

std::span<const Api> apis() {
    return api_table;
}

Result<Request> parse_request(std::string_view frame) {
    Reader head(frame, 0, false);
    const std::int16_t key = head.i16();
    RequestHeader header;
    header.version = head.i16();
    header.correlation_id = head.i32();
    if (!head.ok()) return Error{Errc::invalid_argument, "a request is shorter than its header"};
    const auto row = std::ranges::find(api_table, static_cast<Key>(key), &Api::key);
    if (row == api_table.end()) return Error{Errc::unsupported, "request " + std::to_string(key) + " is not offered"};
    header.api = &*row;
    const auto what = [&header] { return std::string(header.api->name) + " " + std::to_string(header.version); };
    // Clients begin with the newest ApiVersions that they know, and learn from the answer (KIP-511).
    if (!header.is_offered() && row->key != Key::api_versions)
        return Error{Errc::unsupported, what() + " is not offered"};
    header.client_id = head.string();
    Reader in(head.rest(), header.version, header.is_flexible());
    in.tags();
    Action action = row->read(in);
    if (!head.ok() || !in.ok())
        return Error{Errc::invalid_argument, what() + " is malformed, or has too many elements"};
    return Request{header, std::move(action)};
}

}  // namespace weir::kafka
