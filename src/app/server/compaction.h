// Starts the compactor of a shard, and registers its metrics.
#pragma once

#include "base/clock.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "query/compactor.h"
#include "shard/local_shard.h"

#include <cstdint>
#include <memory>

namespace weir::server {

// All arguments outlive the result, which outlives every scrape.
std::unique_ptr<query::Compactor> start_compactor(const shard::LocalShard& shard, std::uint64_t memory_bytes,
                                                  os::Disk& disk, Clock& clock, obs::Metrics& metrics);

}  // namespace weir::server
