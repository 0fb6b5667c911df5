// What the files of Admission share: the state of a stream, and the entry that is being made.
#pragma once

#include "base/limits.h"
#include "replica/admission.h"
#include "replica/detail/batch_compression.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::replica {

constexpr std::size_t dead_letter_bytes = 96;  // of its record and headers, beside the texts
// What an entry has beside the texts, at most: of a record its lengths, times and fingerprint, of a batch its heads.
constexpr std::size_t record_bytes_beside = 44;
constexpr std::size_t batch_bytes_beside = 160;

inline bool is_released(const IngestRequest& request) {
    return request.batch && request.batch->transaction && request.batch->transaction->is_released();
}

// A Kafka producer is not told of dead letters, and nobody chose them for a stream that nobody declared. A source has
// nobody to refuse a record to. A committed record was acknowledged, so it is kept even if the stream has changed.
inline bool refuses_bad_events(const IngestRequest& request) {
    const record::Schema& schema = request.stream->schema;
    if (is_released(request)) return false;
    return schema.on_error == record::OnError::reject || (schema.lenient && request.batch && !request.source);
}

// What the rejected of a request take as dead letters, at most.
inline std::size_t dead_letter_bytes_of(const IngestRequest& request, const record::DecodedEvents& events) {
    if (refuses_bad_events(request)) return 0;
    const record::Schema& schema = request.stream->schema;
    std::size_t bytes = 0;
    for (const auto& rejection : events.rejected) {
        bytes += rejection.raw.size + rejection.message.size() + request.content_type.size() + dead_letter_bytes;
        if (rejection.column >= 0) bytes += schema.columns[static_cast<std::size_t>(rejection.column)].name.size();
    }
    return bytes;
}

// A public key adds dead letters only while all those of the stream stay within this size.
inline std::uint64_t public_dead_bytes_max(const record::Stream& stream) {
    constexpr std::uint64_t most = 16 * limits::mib;
    return stream.retain_bytes < 0 ? most : std::min(most, static_cast<std::uint64_t>(stream.retain_bytes) / 10);
}

// A batch that takes no more records.
struct ClosedBatch {
    std::string bytes;
    std::int64_t base_offset = 0;
    std::uint32_t count = 0;
    std::int64_t min_time_ms = 0, max_time_ms = 0;
    std::shared_ptr<BatchCompression> compression = nullptr;  // if there is one, it has the bytes
};

// A partition's records in the pending entry.
struct Admission::PartitionTail {
    std::int64_t next_offset = 0;  // of the next record, what is in flight counted
    std::vector<ClosedBatch> closed;
    record::BatchBuilder builder;                   // the records after those
    std::vector<record::Fingerprint> fingerprints;  // of both, and so is `carried`
    std::vector<log::CarriedRows> carried;
    bool is_read_again = false;  // by apply: columns of some of it are not carried
    bool has_produced = false;   // the batch that is closed next has records of a Kafka producer
    CompressionPause compression_pause;
};

struct Admission::StreamState {
    record::StreamPtr stream;
    std::vector<PartitionTail> partitions;
    PartitionTail dead;
    std::uint64_t dead_bytes = 0;         // as of the last checkpoint, plus an estimate of the dead letters since then
    std::unique_ptr<dedup::Index> index;  // null: no DEDUP
    std::unique_ptr<FormerIds> former_ids;                    // null: it has none
    std::int64_t former_until_ms = INT64_MIN;                 // append time; INT64_MIN: nobody has asked for them yet
    std::int32_t next_partition = 0;                          // for streams with neither BY nor DEDUP KEY
    std::uint64_t duplicate = 0, refused = 0, bad_times = 0;  // since the last entry that told
    std::uint32_t version = UINT32_MAX;                       // the oldest one that what is pending was validated under
    LogIndex bucket_begun;                                    // the entry for which the index knows the bucket
    record::ReaderVersion reader = record::ReaderVersion::converting;  // of what is pending: a batch names only one
    std::uint8_t follows = 0;                                          // record::Record::follows of the next event
    bool uses_lz4 = false;                                             // see StreamAdmission
    bool touched = false;
    bool batch_partition_chosen = false;  // in the pending entry
    std::int64_t oldest_append_ms = INT64_MAX, oldest_bucket = INT64_MAX;
    std::int64_t asked_before_ms = INT64_MIN, asked_bucket = INT64_MIN;  // what a Retain entry in flight already says
    std::int64_t bytes = 0;
    bool bytes_asked = false;
    std::int64_t tick_due_ms = INT64_MAX;
    bool keep_log = false;
    bool told_unreadable = false;  // its ids, since it has these runs
    // No event may follow an entry that changes its ids, until apply has said what became of them.
    LogIndex ids_changed_at;
    bool awaits_ids = false;
    std::uint32_t key_version = 0;
};

struct Admission::Pending {
    std::int64_t append_ms = 0;
    Followed followed;
    std::vector<std::string> control_sections;
    std::vector<log::Produced> produced;
    std::size_t bytes = 0;      // estimate
    std::size_t bytes_max = 0;  // of the entry, at most
    std::size_t carried_bytes = 0;
    bool closed = false;  // nothing more may join (a catalog entry)
    // It has rows that were checked against rows_read. Apply takes control sections first, so none may change those.
    bool has_checked_rows = false;

    bool keeps_out(const message::Control& control) const {
        return control.alone || (has_checked_rows && log::may_change_tables(control.section));
    }

    void add_section(std::string section) {
        bytes += section.size();
        bytes_max += section.size();
        control_sections.push_back(std::move(section));
    }
};

}  // namespace weir::replica
