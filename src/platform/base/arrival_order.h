// The order of a stream's events that have the same event time. Flows and queries share it.
#pragma once

#include "base/ids.h"
#include "base/limits.h"

#include <cstdint>
#include <string_view>

namespace weir {

// Such events go by this rank, and then by their offsets. Append times would not do, because many entries can have the
// same millisecond. With the entry 0, the rank is the partition.
constexpr std::int64_t arrival_rank(LogIndex entry, PartitionNo partition) {
    return static_cast<std::int64_t>(entry.value * limits::partitions_max) + partition;
}

constexpr PartitionNo partition_of_rank(std::int64_t rank) {
    return static_cast<PartitionNo>(rank % limits::partitions_max);
}

// A stream with several partitions gives queries the rank as its last hidden column.
constexpr std::string_view arrival_rank_column = "_weir_arrival";

}  // namespace weir
