// The error codes of the Kafka protocol that this server sends. Clients decide by the code whether to retry.
#pragma once

#include "base/result.h"

#include <cstdint>

namespace weir::kafka {

enum class Code : std::int16_t {
    none = 0,
    offset_out_of_range = 1,
    corrupt_message = 2,
    unknown_topic_or_partition = 3,
    leader_not_available = 5,
    not_leader_or_follower = 6,
    request_timed_out = 7,
    message_too_large = 10,
    offset_metadata_too_large = 12,
    network_exception = 13,
    coordinator_load_in_progress = 14,
    coordinator_not_available = 15,
    not_coordinator = 16,
    invalid_topic = 17,
    invalid_required_acks = 21,
    illegal_generation = 22,
    inconsistent_group_protocol = 23,
    invalid_group_id = 24,
    unknown_member_id = 25,
    invalid_session_timeout = 26,
    rebalance_in_progress = 27,
    invalid_commit_offset_size = 28,
    topic_authorization_failed = 29,
    group_authorization_failed = 30,
    cluster_authorization_failed = 31,
    invalid_timestamp = 32,
    unsupported_sasl_mechanism = 33,
    illegal_sasl_state = 34,
    unsupported_version = 35,
    topic_already_exists = 36,
    invalid_partitions = 37,
    invalid_replication_factor = 38,
    invalid_replica_assignment = 39,
    invalid_config = 40,
    invalid_request = 42,
    policy_violation = 44,
    out_of_order_sequence_number = 45,
    invalid_producer_epoch = 47,
    invalid_txn_state = 48,
    invalid_producer_id_mapping = 49,
    invalid_transaction_timeout = 50,
    concurrent_transactions = 51,
    transactional_id_authorization_failed = 53,
    security_disabled = 54,
    operation_not_attempted = 55,
    kafka_storage_error = 56,
    sasl_authentication_failed = 58,
    unknown_producer_id = 59,
    non_empty_group = 68,
    group_id_not_found = 69,
    fetch_session_id_not_found = 70,
    fenced_leader_epoch = 74,
    unknown_leader_epoch = 75,
    unsupported_compression_type = 76,
    offset_not_available = 78,
    member_id_required = 79,
    group_max_size_reached = 81,
    fenced_instance_id = 82,
    no_reassignment_in_progress = 85,
    group_subscribed_to_topic = 86,
    invalid_record = 87,
    unstable_offset_commit = 88,
    producer_fenced = 90,
    unknown_topic_id = 100,
    transactional_id_not_found = 105,
    fenced_member_epoch = 110,
    unreleased_instance_id = 111,
    unsupported_assignor = 112,
    stale_member_epoch = 113,
    unsupported_endpoint_type = 115,
    transaction_abortable = 120,
    invalid_regular_expression = 128,
};

// Versions of a request from before KIP-588 say that a producer is fenced with another code.
constexpr Code fenced_as(Code code, bool knows_producer_fenced) {
    return code == Code::producer_fenced && !knows_producer_fenced ? Code::invalid_producer_epoch : code;
}

// For an error about a topic or a partition. What can succeed later gets a code that clients retry.
constexpr Code code_of(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
        case Errc::unsupported:
            return Code::invalid_request;
        case Errc::not_found:
            return Code::unknown_topic_or_partition;
        case Errc::already_exists:
            return Code::topic_already_exists;
        case Errc::conflict:
            return Code::policy_violation;
        case Errc::too_large:
            return Code::message_too_large;
        case Errc::disk_full:
        case Errc::corrupt:
        case Errc::io:
            return Code::kafka_storage_error;
        case Errc::not_leader:
        case Errc::shutting_down:
            return Code::not_leader_or_follower;
        case Errc::recovering:
        case Errc::building:
            return Code::leader_not_available;
        case Errc::overloaded:
        case Errc::timed_out:
        case Errc::deadline:
        case Errc::cancelled:
            return Code::request_timed_out;
        case Errc::unauthorised:
            return Code::sasl_authentication_failed;
        case Errc::forbidden:
            return Code::topic_authorization_failed;
    }
    return Code::invalid_request;
}

}  // namespace weir::kafka
