// The metrics of a shard: their names, descriptions and sources.
#pragma once

#include "apply/applier.h"
#include "obs/metrics.h"
#include "os/progress.h"
#include "replica/flusher.h"
#include "replica/raft_loop.h"

#include <atomic>
#include <functional>

namespace weir::shard {

struct MetricSources {  // must outlive the last scrape
    const replica::AdmissionBoard& admission;
    const replica::FlusherCounters& flusher;
    const apply::ApplyCounters& apply;
    const replica::RaftLoop& raft;
    const os::Progress& visible;
    const std::atomic<std::uint64_t>& turned_away;            // by queue 1
    std::function<std::size_t()> request_bytes, apply_bytes;  // in queue 1 and queue 2
};

void register_metrics(obs::Metrics& metrics, const MetricSources& of);

}  // namespace weir::shard
