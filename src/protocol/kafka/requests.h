// The one table of requests: which there are, in which versions, and what reads each. ApiVersions, the encodings and
// the metrics all come from it. A new request is a Key, a row, and a file in requests/.
//
//   request:    size i32 | key i16 | version i16 | correlation id i32 | client id, a classic string | tags | body
//   response:   size i32 | correlation id i32 | tags, except for ApiVersions | body
#pragma once

#include "base/result.h"
#include "kafka/wire.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

namespace weir::kafka {

enum class Key : std::int16_t {
    produce = 0,
    fetch = 1,
    list_offsets = 2,
    metadata = 3,
    offset_commit = 8,
    offset_fetch = 9,
    find_coordinator = 10,
    join_group = 11,
    heartbeat = 12,
    leave_group = 13,
    sync_group = 14,
    describe_groups = 15,
    list_groups = 16,
    sasl_handshake = 17,
    api_versions = 18,
    create_topics = 19,
    delete_topics = 20,
    delete_records = 21,
    init_producer_id = 22,
    offset_for_leader_epoch = 23,
    add_partitions_to_txn = 24,
    add_offsets_to_txn = 25,
    end_txn = 26,
    txn_offset_commit = 28,
    describe_acls = 29,
    create_acls = 30,
    delete_acls = 31,
    describe_configs = 32,
    alter_configs = 33,
    describe_log_dirs = 35,
    sasl_authenticate = 36,
    create_partitions = 37,
    delete_groups = 42,
    incremental_alter_configs = 44,
    list_partition_reassignments = 46,
    offset_delete = 47,
    describe_cluster = 60,
    describe_producers = 61,
    describe_transactions = 65,
    list_transactions = 66,
    consumer_group_heartbeat = 68,
};

class Call;
using CallPtr = std::shared_ptr<Call>;
// Serves a request that was read without a mistake. Runs once, on the loop.
using Action = std::function<void(const CallPtr& call)>;
// Only parses, so that nothing acts on half a request.
using ReadRequest = Action(Reader& in);

struct Api {
    Key key;
    const char* name;
    std::int16_t version_min, version_max;
    std::int16_t flexible_from;
    ReadRequest* read;
};
std::span<const Api> apis();

struct RequestHeader {
    const Api* api = nullptr;
    std::int16_t version = 0;  // only that of ApiVersions can be one that is not offered
    std::int32_t correlation_id = 0;
    std::string_view client_id;
    bool is_offered() const { return api->version_min <= version && version <= api->version_max; }
    bool is_flexible() const { return is_offered() && version >= api->flexible_from; }
};

struct Request {
    RequestHeader header;
    Action action;
};

// `frame`: without its size; it must outlive the result. Bytes after the last field are ignored, as Kafka does, and
// librdkafka relies on it. Errors: invalid_argument, unsupported; the connection cannot go on after either.
Result<Request> parse_request(std::string_view frame);

}  // namespace weir::kafka
