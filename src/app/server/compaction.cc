#include "server/compaction.h"

#include "base/limits.h"
#include "os/priority.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::server {

std::unique_ptr<query::Compactor> start_compactor(const shard::LocalShard& shard, std::uint64_t memory_bytes,
                                                  os::Disk& disk, Clock& clock, obs::Metrics& metrics) {
    query::CompactorOptions options;
    options.shard_dir = shard.data_dir();
    // Each may take 64 MiB.
    options.threads = std::max<std::size_t>(1, std::min(os::usable_cores() / 4, memory_bytes / (512 * limits::mib)));
    options.shard = [&shard] {
        const bool has_time = shard.can_read() && shard.backlog_bytes() < limits::apply_queue_bytes_max / 2;
        return query::CompactorOptions::Shard{has_time, shard.visible(), shard.checkpointed(), shard.format(),
                                              shard.logged_bytes()};
    };
    auto compactor = query::Compactor::make(std::move(options), disk, clock);
    const auto count = [&metrics](const char* name, const char* help, const std::atomic<std::uint64_t>& counter) {
        metrics.on_scrape(name, help, true, [&counter] {
            return std::vector<obs::Metrics::Sample>{{{}, static_cast<double>(counter.load())}};
        });
    };
    const query::Compactor::Counters& counters = compactor->counters();
    count("weir_column_files_written_total", "Column files written since the start.", counters.column_files);
    count("weir_column_files_damaged_total", "Column files that were found damaged, and removed.",
          counters.damaged_column_files);
    count("weir_segments_compressed_total", "Segments compressed since the start.", counters.compressed_segments);
    compactor->start();
    return compactor;
}

}  // namespace weir::server
