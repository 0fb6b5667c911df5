// How a node's disk answers (disk_watch.h). Reports between nodes have these numbers.
#pragma once

#include <cstdint>

namespace weir::shard {

// From best to worst.
enum class DiskHealth : std::uint8_t {
    healthy,
    busy,  // a recent sync was slow
    slow,  // every sync has been slow for disk_patience_us
    hung,  // a write has not returned for disk_patience_us
};

inline constexpr std::int64_t disk_patience_us = 15'000'000;
inline constexpr std::int64_t slow_sync_us = 300'000;

}  // namespace weir::shard
