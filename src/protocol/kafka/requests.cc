#include "kafka/requests.h"

#include "kafka/requests/readers.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int16_t never_flexible = INT16_MAX;
constexpr bool all_shards = true;  // Api::needs_survey

// No version that finds topics by id is offered for Produce, and none of the second protocol of transactions (KIP-890).
constexpr auto api_table = std::to_array<Api>({
    {Key::produce, "Produce", 0, 9, 9, read_produce},
    {Key{1}, "Fetch", 4, 13, 12, read_fetch},
    {Key{2}, "ListOffsets", 1, 7, 6, read_list_offsets},
    {Key{3}, "Metadata", 0, 12, 9, read_metadata, all_shards},
    {Key{8}, "OffsetCommit", 2, 9, 8, read_offset_commit, all_shards},
    {Key{9}, "OffsetFetch", 1, 9, 6, read_offset_fetch, all_shards},
    {Key{10}, "FindCoordinator", 0, 4, 3, read_find_coordinator, all_shards},
    {Key{11}, "JoinGroup", 0, 9, 6, read_join_group},
    {Key{12}, "Heartbeat", 0, 4, 4, read_heartbeat},
    {Key{13}, "LeaveGroup", 0, 5, 4, read_leave_group},
    {Key{14}, "SyncGroup", 0, 5, 4, read_sync_group, all_shards},
    {Key{15}, "DescribeGroups", 0, 5, 5, read_describe_groups, all_shards},
    {Key{16}, "ListGroups", 0, 5, 3, read_list_groups, all_shards},
    {Key::sasl_handshake, "SaslHandshake", 0, 1, never_flexible, read_sasl_handshake},
    {Key::api_versions, "ApiVersions", 0, 4, 3, read_api_versions},
    {Key{19}, "CreateTopics", 2, 7, 5, read_create_topics, all_shards},
    {Key{20}, "DeleteTopics", 1, 6, 4, read_delete_topics, all_shards},
    {Key{21}, "DeleteRecords", 0, 2, 2, read_delete_records},
    {Key{22}, "InitProducerId", 0, 4, 2, read_init_producer_id},
    {Key{23}, "OffsetForLeaderEpoch", 2, 4, 4, read_offset_for_leader_epoch},
    {Key{24}, "AddPartitionsToTxn", 0, 3, 3, read_add_partitions_to_txn, all_shards},
    {Key{25}, "AddOffsetsToTxn", 0, 3, 3, read_add_offsets_to_txn},
    {Key{26}, "EndTxn", 0, 3, 3, read_end_txn},
    {Key::txn_offset_commit, "TxnOffsetCommit", 0, 3, 3, read_txn_offset_commit, all_shards},
    {Key{29}, "DescribeAcls", 1, 3, 2, read_describe_acls},
    {Key{30}, "CreateAcls", 1, 3, 2, read_create_acls},
    {Key{31}, "DeleteAcls", 1, 3, 2, read_delete_acls},
    {Key{32}, "DescribeConfigs", 1, 4, 4, read_describe_configs, all_shards},
    {Key{33}, "AlterConfigs", 0, 2, 2, read_alter_configs, all_shards},
    {Key{35}, "DescribeLogDirs", 1, 4, 2, read_describe_log_dirs},
    {Key::sasl_authenticate, "SaslAuthenticate", 0, 2, 2, read_sasl_authenticate},
    {Key{37}, "CreatePartitions", 0, 3, 2, read_create_partitions, all_shards},
    {Key{42}, "DeleteGroups", 0, 2, 2, read_delete_groups, all_shards},
    {Key::incremental_alter_configs, "IncrementalAlterConfigs", 0, 1, 1, read_incremental_alter_configs, all_shards},
    {Key{45}, "AlterPartitionReassignments", 0, 0, 0, read_alter_partition_reassignments, all_shards},
    {Key{46}, "ListPartitionReassignments", 0, 0, 0, read_list_partition_reassignments},
    {Key{47}, "OffsetDelete", 0, 0, never_flexible, read_offset_delete, all_shards},
    {Key{60}, "DescribeCluster", 0, 1, 0, read_describe_cluster, all_shards},
    {Key{61}, "DescribeProducers", 0, 0, 0, read_describe_producers},
    {Key{65}, "DescribeTransactions", 0, 0, 0, read_describe_transactions, all_shards},
    {Key{66}, "ListTransactions", 0, 1, 0, read_list_transactions},
    {Key{68}, "ConsumerGroupHeartbeat", 0, 1, 0, read_consumer_group_heartbeat},
    {Key{69}, "ConsumerGroupDescribe", 0, 1, 0, read_consumer_group_describe, all_shards},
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
    if (row == api_table.end()) return make_error(Errc::unsupported, "request ", key, " is not offered");
    header.api = &*row;
    const auto what = [&header] { return concat(header.api->name, " ", header.version); };
    // Clients begin with the newest ApiVersions that they know, and learn from the answer (KIP-511).
    if (!header.is_offered() && row->key != Key::api_versions)
        return make_error(Errc::unsupported, what(), " is not offered");
    header.client_id = head.string();
    Reader in(head.rest(), header.version, header.is_flexible());
    in.tags();
    Action action = row->read(in);
    if (!head.ok() || !in.ok())
        return make_error(Errc::invalid_argument, what(), " is malformed, or has too many elements");
    return Request{header, std::move(action)};
}

}  // namespace weir::kafka
