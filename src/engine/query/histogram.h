// How many events a stream holds per slice of append time: GET /v1/streams/{s}/histogram. From the journal, which
// says which entry brought how many events when. Segments are read only where offsets may have gaps.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "os/disk.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::query {

struct HistogramQuery {
    std::string shard_dir;
    ObjectId stream;
    // Append time, [from, to). nullopt: from the first event that is there, to behind the last one.
    std::optional<std::int64_t> from_ms, to_ms;
    std::uint32_t buckets = 100;  // at most; > 0
    // A journal that is longer in this range is not read whole. 1.2 million entries.
    std::uint64_t read_bytes_max = 64ull << 20;
    // With more events among gaps the log is not read, so removed events count too, and the result is not exact.
    std::int64_t read_events_max = 500'000;
};

struct Histogram {
    std::int64_t from_ms = 0, to_ms = 0;  // equal: nothing to show
    std::int64_t bucket_ms = 1;           // the last bucket may be shorter
    std::vector<std::uint64_t> events;    // of bucket i: appended in [from + i * bucket, from + (i + 1) * bucket)
    // False: places of the journal were looked at, at most `granularity_ms` of append time apart, and what came between
    // two of them is spread evenly. The sum is right but for the two ends.
    bool exact = true;
    std::int64_t granularity_ms = 0;
    // Events that are still there, and whose append time went with the front of the journal: before all others, and in
    // no bucket. More than 0 only where the range goes back to them.
    std::uint64_t untimed = 0;
    LogIndex applied;
};

// Errors: not_found (no such stream; or a file was unlinked while it was read: once more helps), corrupt, io.
Result<Histogram> read_histogram(os::Disk& disk, const HistogramQuery& query);

}  // namespace weir::query
