// The events that one entry derives, cut into batches. Batches end with the entry, or after 1 MiB of output, and are
// not compressed. Their bytes must be equal on all nodes, because the ends of segments decide what retention removes.
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "record/batch.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace weir::apply {

struct DerivedBatch {
    PartitionNo partition = 0;
    std::int64_t base_offset = 0;
    std::int32_t count = 0;
    std::int64_t min_time_ms = 0, max_time_ms = 0;
    std::string bytes;
};

class DerivedLog {
  public:
    using EndOffset = std::function<std::int64_t(PartitionNo)>;
    using OnBatch = std::function<Status(DerivedBatch&&)>;

    DerivedLog(std::int64_t append_ms, EndOffset end_offset, OnBatch on_batch)
        : append_ms_(append_ms), end_offset_(std::move(end_offset)), on_batch_(std::move(on_batch)) {}

    // With the time, key and headers of `origin`. Errors, here and below: those of on_batch; corrupt.
    Status add(PartitionNo partition, const record::Record& origin, std::string_view value,
               record::ReaderVersion reader);
    // `origin` would have given too much.
    Status add_dead_letter(const record::Record& origin, std::string_view message);
    Status end_batches();

  private:
    struct Open {
        record::BatchBuilder builder;
        record::ReaderVersion reader = record::ReaderVersion::first;
    };
    Status end_batch(PartitionNo partition, Open& open);
    Status count_bytes(std::size_t bytes);

    std::int64_t append_ms_;
    EndOffset end_offset_;
    OnBatch on_batch_;
    std::map<PartitionNo, Open> open_;
    std::size_t open_bytes_ = 0;
};

}  // namespace weir::apply
