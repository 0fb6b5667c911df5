// Metrics by stream. They are the counters of sys.counters, so every node of a cluster shows the same values.
#pragma once

#include "base/clock.h"
#include "obs/metrics.h"
#include "shard/handle.h"

namespace weir::server {

// `shard` and `clock` outlive every scrape.
void register_stream_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock);

}  // namespace weir::server
