// What a door hands to a shard, and what it gets back.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "log/offset_range.h"
#include "record/batch.h"
#include "record/events_pool.h"
#include "record/stream.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::log {
struct TransactionPart;
}

namespace weir::replica {

struct DuplicateOf {
    std::uint32_t index = 0;  // of the event in the request
    PartitionNo partition = 0;
    std::int64_t offset = 0;  // of the first one
};

struct PartitionRange {
    PartitionNo partition = 0;
    std::int64_t base_offset = 0;
    std::uint32_t count = 0;
};

struct IngestError {
    std::uint32_t index = 0;
    record::Reject reason = record::Reject::none;
    std::string message;
};

// What would become of one event.
struct Verdict {
    enum class Kind : std::uint8_t { accepted, duplicate, rejected } kind = Kind::accepted;
    std::uint32_t index = 0;  // of the event in the request
    record::Reject reason = record::Reject::none;
    std::string message = {};
    // Of a duplicate: the place of the first one in the log or, where the first one came with it, its index.
    bool of_log = false;
    DuplicateOf of = {};
    std::uint32_t of_index = 0;
};

struct IngestOutcome;

// A request that another node took and sent on to the leader of `term`. In another term it is refused: its node, which
// looks for it in the log, may have sent it again.
struct Relay {
    std::uint64_t start = 0;  // log::Relayed
    std::uint64_t number = 0;
    Term term;
};

// What makes a whole request retriable: its answer is kept in the log under its key.
struct RequestKey {
    record::Fingerprint id;    // of the stream, the principal and the key
    record::Fingerprint body;  // of the request's bytes
    // What is kept of an outcome that is not an error: bytes that the door reads back. Called on a thread of the shard.
    std::function<std::string(const IngestOutcome&)> answer;
};

// An undo adds this to the name of a stream that a sender has created after a DROP. It then takes no more events.
inline constexpr const char* set_aside_suffix = ".set-aside-by-undo";

// What events are told while the disk is full.
inline constexpr const char* disk_full_detail = "the disk is full; nothing was stored: free space, then send again";

// Why a Kafka client's batch was refused, where the status does not say enough.
enum class BatchFault : std::uint8_t {
    none,
    bad_crc,
    invalid_record,
    invalid_timestamp,
    out_of_order,
    old_epoch,
    outside_transaction
};

// The base offset of a batch that lost records. Clients add each record's position to it, and the sum must not look
// like an offset.
constexpr std::int64_t no_base_offset = INT32_MIN;

// How a request ended. `status` in error: nothing was stored (overloaded, disk_full, not_found, recovering,
// shutting_down) or the fate is unknown (timed_out).
struct IngestOutcome {
    Status status;
    std::uint32_t accepted = 0;
    std::uint32_t duplicates = 0;
    std::uint32_t rejected = 0;  // dead-lettered or refused
    // Of the accepted, in an undeclared stream: they count as of their append time, as their own cannot be read or is
    // further ahead than MAX FUTURE.
    std::uint32_t unreadable_times = 0, future_times = 0;
    std::vector<IngestError> errors;        // the first limits::answer_list_max
    std::vector<DuplicateOf> duplicate_of;  // likewise
    bool errors_truncated = false, duplicate_of_truncated = false;
    std::vector<PartitionRange> partitions;  // of the accepted
    ShardId shard;
    LogIndex applied_index;  // wait for this index to read your own write
    // Of a request whose key is known already: nothing was done, as the first one with it ...
    std::int64_t answered_at = -1;  // >= 0: has its answer at this offset of the answers, once applied_index is visible
    bool in_progress = false;       // or has none yet
    // Of a request with `rows_read`, which was refused: one of its rows may have changed, in `applied_index` or before.
    bool is_outdated = false;
    // Of a dry run: the counts say what would be, and these are the verdicts on the first limits::answer_list_max
    // events. Nothing is in `partitions`.
    bool dry_run = false;
    std::vector<Verdict> verdicts;
    std::vector<std::string> warnings;  // of the decoder, for an INSERT
    // Of a ClientBatch.
    BatchFault fault = BatchFault::none;
    std::int64_t base_offset = no_base_offset;
    std::int64_t append_time_ms = -1;  // if its records have that instead of their own time
};

inline IngestOutcome outcome_of(ShardId shard, Status status = {}) {
    IngestOutcome outcome;
    outcome.shard = shard;
    outcome.status = std::move(status);
    return outcome;
}

// A record batch from a Kafka client. Only the leader takes it, and it is stored as it came unless records are removed
// or get another time. The request's body is the batch, after record::adopt_batch().
struct ClientBatch {
    PartitionNo partition = 0;
    std::int32_t count = 0;
    std::int64_t min_time_ms = INT64_MAX, max_time_ms = INT64_MIN;
    std::int64_t producer = -1;  // -1: it is not idempotent
    std::int16_t epoch = 0;
    std::int32_t first_sequence = 0;
    bool follows_unstored = false;  // the producer's batch before it was refused, or has no outcome yet
    std::shared_ptr<const log::TransactionPart> transaction;  // null: it is neither staged nor released
    // Of a mirrored topic: the batch covers these offsets, and may have gaps. It is refused unless
    // the partition ends where they begin. An empty range gives a new partition its first offset.
    std::optional<log::OffsetRange> offsets = std::nullopt;
    // By DecodedEvents::index. Empty: the stream takes any record as it is, and the request has no events.
    std::vector<record::Record> records;
    record::RecordIterator reader;  // has the bytes that they point into, if the body is compressed
    bool has_schema_ids = false;

    std::size_t memory_bytes() const {
        return records.capacity() * sizeof(record::Record) + (reader.inflated() ? reader.bytes().size() : 0);
    }
};

// A request that is only tried out: nothing of it is stored or counted.
struct DryRun {
    // Of each good event: the first of the request that has its id; its own row where that is itself, or where it has
    // no id.
    std::vector<std::uint32_t> first_row;
};

struct IngestRequest;

// How far sources have read (connect/). It goes into the same entry as the events, so that each is stored once. Such a
// request is given only to this node's own shard, and is never relayed.
struct SourcePosition {
    LogIndex run;  // the entry with which the source began. Under a later leadership the request is refused
    std::vector<std::string> sections;  // encoded
    // Events for other streams or partitions, which go into that entry too, or are refused with the request.
    // They have no `done`. Damaged ids can end a request halfway, so streams with a DEDUP KEY must come first.
    std::vector<IngestRequest> others;
};

// Columns of a request that travel on to apply. It reads larger ones again, in parts: an entry of 500,000 events would
// hold twice its bytes until the views have it.
constexpr std::size_t carried_bytes_max = 8 * limits::mib;

// A request's events are rows of a table that were computed from its rows as of the index `at`. The leader stores them
// only if no later entry changes a row with one of their keys.
struct RowsRead {
    LogIndex at = {};
    bool is_whole_table = false;  // a later change of any other row refuses them too
    std::string deletion = {};    // a DELETE or UPDATE for the archive. The intake copies it into IngestRequest::mark
    // A DELETE without its values, and the name of its key. With it, each deletion among the events also erases the
    // history of its row (definitions/erased_keys.h). Needs format 11.
    std::string erasure = {}, erased_by = {};
};

// Values for IngestRequest::hold_ms. Both are below the timeouts of the doors (30 s) and of a node that relays a
// request (25 s). The short hold is for senders that may give up after ten seconds. It is no longer than the throttle
// may delay an answer anyway.
constexpr std::uint16_t long_hold_ms = 20'000, short_hold_ms = 5'000;

struct IngestRequest {
    record::StreamPtr stream;                          // as validated; an ALTER may come before admission does
    std::string body;                                  // what the slices of `events` point into
    record::EventsPtr events;                          // columns travel on to the apply thread
    std::string content_type;                          // kept with dead letters
    std::unique_ptr<RequestKey> key;                   // null: the request has none
    std::unique_ptr<DryRun> dry_run;                   // null: it is meant
    std::unique_ptr<SourcePosition> source = nullptr;  // null: a client sent it
    std::optional<Relay> relay = std::nullopt;         // of another node
    std::function<void(IngestOutcome&&)> done;         // exactly once, on a thread of the shard: must only hand over
    std::unique_ptr<ClientBatch> batch = nullptr;
    std::int64_t arrived_us = 0;  // at the shard; monotonic
    std::optional<RowsRead> rows_read = std::nullopt;
    bool is_public = false;     // sent with a public key
    std::string mark = {};      // the statement of its log::Mark, if it edits rows of an archived table
    std::uint16_t hold_ms = 0;  // how long admission may hold it (held_requests.h)
};

}  // namespace weir::replica
